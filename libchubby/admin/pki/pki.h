/*
 * pki: makes authorities and certificates for cells whose operators have none.
 *
 * An authority's directory has four files. clients-ca.{crt,key} signs for clients and for the port
 * that they dial, peers-ca.{crt,key} for the port between replicas. The two never trust each other.
 * The first certificate in a .crt file is the one that signs. Others behind it are trusted as well,
 * so that a new authority can replace an old one.
 *
 * An identity is a directory with tls.crt, tls.key and ca.crt, as cert-manager makes them. It
 * appears and changes as a whole: a reader that finds a key and a certificate that do not match
 * reads once more.
 *
 * The tool and the daemon use it. It needs libcrypto, so libchubby does not link it.
 */
#ifndef CHUBBY_PKI_H
#define CHUBBY_PKI_H

#include <stdint.h>

#include "base/error.h"

#define PKI_DAYS_DEFAULT 90
#define PKI_AUTHORITY_DAYS_DEFAULT 3650
#define PKI_DAYS_MAX 36500
#define PKI_CELL_BYTES 64
#define PKI_URI_BYTES 160

enum pki_kind {
	PKI_REPLICA,       /* makes two identities, OUT/client-port and OUT/peer-port */
	PKI_CLIENT,        /* may dial and not serve, as the next */
	PKI_ADMINISTRATOR, /* may do everything in the cell */
};

/* The subject of a new certificate. */
struct pki_subject {
	enum pki_kind kind;
	const char *name;  /* a replica's number; else 1 to 64 of A-Z a-z 0-9 . _ - and / */
	const char *hosts; /* of a replica: "name,address"; else NULL */
	int days;          /* 0: the default; never longer than the authority */
};

struct pki_made {
	char cell[PKI_CELL_BYTES];
	char uri[PKI_URI_BYTES]; /* the principal: "spiffe://CELL/client/NAME" */
	int64_t until_unix_ms;
};

/* Each returns an error with a sentence that the caller frees. Then nothing has changed, except
 * that one identity of a replica may be renewed when the other cannot be. */

/* Makes the two authorities of a cell in a directory that is empty or not there yet. */
MUST_USE enum error pki_init(const char *directory, const char *cell, int days,
			     struct pki_made *ret_made, char **ret_trouble);
/* Makes an identity where nothing is yet, with its parent directories. */
MUST_USE enum error pki_issue(const char *authority, const struct pki_subject *subject,
			      const char *out, struct pki_made *ret_made, char **ret_trouble);
/* Gives an identity of this authority, or both of a replica, a new key and certificate with the
 * names of the old one, and the authorities that are trusted now. Owner and mode stay. If `days` is
 * 0, the lifetime is the longer of PKI_DAYS_DEFAULT and that of the old certificate. */
MUST_USE enum error pki_renew(const char *authority, const char *out, int days,
			      struct pki_made *ret_made, char **ret_trouble);

#endif
