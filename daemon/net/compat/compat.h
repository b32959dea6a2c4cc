/*
 * compat: the differences between the supported versions of gRPC, from 1.51 on.
 *
 * The feature checks in daemon/net/meson.build define the HAVE_ macros. No other file tests for a
 * version, except that GRPC_IS_OLD adds the workarounds for versions before 1.60.
 */
#ifndef CHUBBY_NET_COMPAT_H
#define CHUBBY_NET_COMPAT_H

#include <grpc/grpc.h>
#include <grpc/grpc_security.h>
#ifdef HAVE_GRPC_CREDENTIALS_H
#include <grpc/credentials.h>
#endif

/* Each version ignores the channel arguments that it does not know. */
#define COMPAT_ARG_DEADLINE_CHECKS "grpc.enable_deadline_checking"
#define COMPAT_ARG_ABSOLUTE_MAX_METADATA_SIZE "grpc.absolute_max_metadata_size"
#define COMPAT_ARG_MAX_PENDING_REQUESTS "grpc.server.max_pending_requests"
#define COMPAT_ARG_MAX_PENDING_REQUESTS_HARD_LIMIT "grpc.server.max_pending_requests_hard_limit"
/* Newer versions ignore GRPC_ARG_KEEPALIVE_TIMEOUT_MS, and wait a minute for the answer to a ping
 * unless this is set too. */
#define COMPAT_ARG_PING_TIMEOUT_MS "grpc.http2.ping_timeout_ms"

/* Configures gRPC's log and threads. Call it before grpc_init(). With versions before 1.60, it
 * arranges for `handshake_failed` to be called, on any thread, when a TLS handshake fails. */
void compat_configure(void (*handshake_failed)(const char *reason));

/* Returns a provider that reads these PEM files every second. */
grpc_tls_certificate_provider *compat_provider_new(const char *key, const char *certificates,
						   const char *authorities);
/* Takes the own certificate and the authorities from the provider. */
void compat_provider_use(grpc_tls_credentials_options *options,
			 grpc_tls_certificate_provider *provider);

/* abseil.c: disables the deadlock detector of Debian's Abseil. Elsewhere it does nothing. */
void abseil_detect_no_deadlocks(void);

#endif
