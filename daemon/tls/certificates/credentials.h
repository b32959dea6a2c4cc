/*
 * credentials: what this replica shows, and which authorities it believes: one state of a directory
 * with `tls.crt`, `tls.key` and `ca.crt`. Nothing here has a clock.
 */
#ifndef CHUBBY_TLS_CREDENTIALS_H
#define CHUBBY_TLS_CREDENTIALS_H

#include "tls/certificates/certificate.h"
#include "tls/tls.h"

#define CREDENTIALS_FILE_MAX_BYTES ((size_t)1 << 20)

struct credentials {
	atomic_uint references;
	char *directory;                        /* owned */
	char *certificates, *key, *authorities; /* owned; the files */
	X509 *own;
	STACK_OF(X509) * own_chain;       /* all of tls.crt */
	STACK_OF(X509) * authority_stack; /* all of ca.crt */
	X509_STORE *store;
	bool is_server_only; /* ca.crt is not read, and no authority is trusted */
	/* For each age, the certificate of the own chain that reaches it first. */
	struct credentials_stage {
		int64_t begins_unix_s, expires_unix_s;
		char what[NAME_TEXT_BYTES + 32]; /* names it and its file */
	} stages[CREDENTIALS_EXPIRED + 1];
	int64_t expires_unix_s; /* of the chain */
	struct tls_trust trust;
};

/* Reads the directory, and checks that its files fit together: the key belongs to the certificate,
 * and there is an authority. A certificate that has expired is taken. INVALID_ARGUMENT with a
 * sentence that the caller frees. */
MUST_USE enum error credentials_load(const char *directory, struct credentials **ret_credentials,
				     char **ret_trouble);
/* As credentials_load(), but a server that verifies no client certificates needs no ca.crt. */
MUST_USE enum error credentials_load_as(const char *directory, bool is_server_only,
					struct credentials **ret_credentials, char **ret_trouble);
/* Returns the PEM text of one file, or NULL with a message. The caller frees either. */
char *credentials_read_certificates(const char *directory, const char *name, char **ret_trouble);
bool credentials_equal(const struct credentials *a, const struct credentials *b);
/* Returns whether the directory still has the same files. This is much cheaper than loading it. */
bool credentials_are_current(const struct credentials *c);

/* Returns how long before the expiry CREDENTIALS_LAST_DAYS begins. */
int64_t credentials_warning_s(const struct credentials *c);
enum credentials_age credentials_age(const struct credentials *c, int64_t now_unix_s);
/* Returns what to do about it; NULL: nothing yet. The caller frees it. `purpose`: "clients",
 * "peers". */
char *credentials_age_notice(const struct credentials *c, int64_t now_unix_s, const char *purpose);

/* Returns the name of an authority that both believe; NULL: there is none. The caller frees it. */
char *credentials_common_authority(const struct credentials *a, const struct credentials *b);
/* Returns NULL, or a sentence, which the caller frees, that says why the own certificate cannot be
 * used: it is not made for a server, and for a client too if `both`; or OpenSSL does not show it to
 * any client. Takes some milliseconds. */
char *credentials_own_trouble(const struct credentials *c, bool both);
/* Returns NULL, or a sentence, which the caller frees, that warns of a certificate which is not
 * made for a client: a replica that lost its disk asks the others for a new start, by their port
 * for clients. */
char *credentials_client_notice(const struct credentials *c);
/* Returns whether `chubby pki` made this authority for clients. */
bool authority_is_by_pki(const X509 *authority);
/* Looks for a mistake of an operator, in authorities that `chubby pki` made: they are those of the
 * other port, or of a cell with another name than `cell`. Returns NULL, or a sentence that the
 * caller frees. */
char *credentials_pki_mistake(const struct credentials *clients, const struct credentials *peers,
			      struct bytes cell);

/* Tries a handshake (self_test.c). Returns NULL, or a sentence, which the caller frees, that says
 * why no client could connect. */
char *credentials_self_test(const struct credentials *c);

#endif
