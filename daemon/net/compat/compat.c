#include "net/compat/compat.h"

#include "base/check.h"
#include "support/log.h"
#include "tls/tls.h"

#include <grpc/support/log.h>
#include <stdlib.h>
#include <string.h>

#define PROVIDER_REFRESH_S 1

#ifdef GRPC_IS_OLD
static void (*handshake_listener)(const char *reason);

/* gRPC has no callback or error code for a failed server handshake, and reports one only in its
 * log. The text selects a diagnostic message, and never affects whether a connection is
 * accepted. */
static void log_of_grpc(gpr_log_func_args *args)
{
	const char *reason, *last_part;

	log_debug("grpc: %s", args->message);
	if (strstr(args->message, "Handshake failed") == NULL)
		return;
	reason = tls_plain_reason(args->message);
	last_part = strrchr(args->message, ':');
	if (reason == NULL)
		reason = last_part != NULL ? last_part + 1 : args->message;
	handshake_listener(reason);
}

void compat_configure(void (*handshake_failed)(const char *reason))
{
	handshake_listener = handshake_failed;
	gpr_set_log_function(log_of_grpc);
	abseil_detect_no_deadlocks();
}
#else
/* An operator's own values of these variables take precedence. */
void compat_configure(void (*handshake_failed)(const char *reason))
{
	/* The EventEngine reads sockets on a thread pool, which adds a thread switch to every
	 * message. Without it, the replica's thread reads them. This only affects speed. */
	static const char without_event_engine[] = "-event_engine_client,-event_engine_listener,"
						   "-event_engine_for_all_other_endpoints";

	CHECK(setenv("GRPC_EXPERIMENTS", without_event_engine, 0) == 0);
	/* gRPC would write to standard error in its own format, once for each failed handshake. */
	CHECK(setenv("GRPC_VERBOSITY", "NONE", 0) == 0);
	abseil_detect_no_deadlocks();
}
#endif

grpc_tls_certificate_provider *compat_provider_new(const char *key, const char *certificates,
						   const char *authorities)
{
	return grpc_tls_certificate_provider_file_watcher_create(key, certificates, authorities,
#ifdef HAVE_GRPC_SPIFFE_BUNDLE_PATH
								 NULL,
#endif
								 PROVIDER_REFRESH_S);
}

void compat_provider_use(grpc_tls_credentials_options *options,
			 grpc_tls_certificate_provider *provider)
{
#ifdef HAVE_GRPC_SEPARATE_PROVIDERS
	grpc_tls_credentials_options_set_root_certificate_provider(options, provider);
	grpc_tls_credentials_options_set_identity_certificate_provider(options, provider);
#else
	grpc_tls_credentials_options_set_certificate_provider(options, provider);
	grpc_tls_credentials_options_watch_root_certs(options);
	grpc_tls_credentials_options_watch_identity_key_cert_pairs(options);
#endif
}
