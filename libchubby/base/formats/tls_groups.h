/*
 * Chooses the key exchange groups of TLS. OpenSSL 3.0 cannot report the groups that openssl.cnf
 * allows, but a client with the default settings lists them in its first message.
 */
#ifndef CHUBBY_BASE_FORMATS_TLS_GROUPS_H
#define CHUBBY_BASE_FORMATS_TLS_GROUPS_H

#include "base/bytes.h"

#define TLS_GROUPS "X25519:P-256:P-384"
/* Holds the first record of a handshake. */
#define TLS_HELLO_MAX_BYTES (16384 + 5)

/* Writes those of TLS_GROUPS that this record with a ClientHello offers. If it offers none, writes
 * all of them, and returns false. */
bool tls_groups_offered(struct bytes record, char ret_list[sizeof(TLS_GROUPS)]);

#endif
