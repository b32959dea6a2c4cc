/*
 * peer_provider: gives gRPC the peer certificates of this replica, and later their replacements.
 *
 * The only provider that can change its certificates in every version of gRPC reads files. It is
 * given copies in memory, so that it sees only certificates that the layer tls has accepted, and
 * never a directory that is half rewritten. gRPC uses new certificates within a second.
 */
#ifndef CHUBBY_NET_PEER_PROVIDER_H
#define CHUBBY_NET_PEER_PROVIDER_H

#include "net/compat/compat.h"
#include "tls/tls.h"

enum peer_file { PEER_FILE_KEY, PEER_FILE_CERTIFICATES, PEER_FILE_AUTHORITIES, PEER_FILES };

struct peer_provider {
	grpc_tls_certificate_provider *grpc; /* owned */
	bool has_copies;
	int copies[PEER_FILES];
};

/* Creates the provider from `c`, which was loaded from `directory`. If /proc is not mounted, gRPC
 * reads that directory itself. */
void peer_provider_init(struct peer_provider *p, const struct credentials *c,
			const char *directory);
/* Returns false if the copies cannot be written now, as when descriptors have run out. */
MUST_USE bool peer_provider_update(const struct peer_provider *p, const struct credentials *c);
void peer_provider_release(struct peer_provider *p);

#endif
