#include "tls/certificates/credentials.h"

#include "base/check.h"
#include "base/formats/pem.h"
#include "tls/certificates/chain.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Returns the text of a file, or NULL with a sentence. */
static char *read_text(const char *directory, const char *name, char **ret_trouble)
{
	char *path = mem_format("%s/%s", directory, name);
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	char *text = fd >= 0 ? mem_alloc(CREDENTIALS_FILE_MAX_BYTES + 1) : NULL;
	size_t size = 0;
	ssize_t n = fd >= 0 ? 1 : -1;

	while (n > 0 && size <= CREDENTIALS_FILE_MAX_BYTES) {
		n = read(fd, text + size, CREDENTIALS_FILE_MAX_BYTES + 1 - size);
		size += n > 0 ? (size_t)n : 0;
	}
	if (n < 0)
		*ret_trouble = mem_format("cannot read %s: %s", path, strerror(errno));
	else if (size > CREDENTIALS_FILE_MAX_BYTES || memchr(text, '\0', size) != NULL)
		*ret_trouble = mem_format("%s is no PEM file", path);
	if (fd >= 0)
		close(fd);
	free(path);
	if (n < 0 || size > CREDENTIALS_FILE_MAX_BYTES || memchr(text, '\0', size) != NULL) {
		free(text);
		return NULL;
	}
	text[size] = '\0';
	return mem_realloc(text, size + 1);
}

char *credentials_read_certificates(const char *directory, const char *name, char **ret_trouble)
{
	char *text = read_text(directory, name, ret_trouble);
	char *separate = text != NULL ? pem_separate(bytes_of_text(text)) : NULL;

	free(text);
	return separate;
}

/* Keeps OpenSSL from asking for a passphrase on a terminal. */
static int no_passphrase(char *buffer, int size, int writing, void *context)
{
	return -1;
}

/* Returns NULL, or what is wrong with tls.key. */
static const char *key_trouble(const struct credentials *c)
{
	BIO *in = BIO_new_mem_buf(c->key, -1);
	EVP_PKEY *key;
	const char *trouble = NULL;

	key = in != NULL ? PEM_read_bio_PrivateKey(in, NULL, no_passphrase, NULL) : NULL;
	if (key == NULL)
		trouble = "tls.key holds no private key, or one that asks for a passphrase";
	else if (X509_get0_pubkey(c->own) == NULL)
		trouble = "OpenSSL cannot use the key in tls.crt on this machine: see its "
			  "openssl.cnf";
	else if (X509_check_private_key(c->own, key) != 1)
		trouble = "tls.key does not belong to the first certificate of tls.crt";
	EVP_PKEY_free(key);
	BIO_free(in);
	ERR_clear_error();
	return trouble;
}

/* Reads the certificates and the key. Returns NULL, or what is wrong with the files. */
static const char *parse(struct credentials *c)
{
	c->own_chain = certificates_of(bytes_of_text(c->certificates));
	if (c->own_chain == NULL || sk_X509_num(c->own_chain) == 0)
		return "tls.crt holds no certificate in PEM form, or a damaged one";
	c->own = sk_X509_value(c->own_chain, 0);
	if (c->is_server_only)
		return key_trouble(c);
	c->authority_stack = certificates_of(bytes_of_text(c->authorities));
	if (c->authority_stack == NULL || sk_X509_num(c->authority_stack) == 0)
		return "ca.crt holds no certificate in PEM form, or a damaged one";
	c->store = X509_STORE_new();
	for (int i = 0; i < sk_X509_num(c->authority_stack); i++) {
		if (c->store == NULL ||
		    X509_STORE_add_cert(c->store, sk_X509_value(c->authority_stack, i)) != 1)
			return "ca.crt holds a certificate that OpenSSL refuses on this machine";
	}
	return key_trouble(c);
}

static void credentials_free(struct credentials *c)
{
	if (c->key != NULL)
		OPENSSL_cleanse(c->key, strlen(c->key));
	free(c->directory);
	free(c->certificates);
	free(c->key);
	free(c->authorities);
	sk_X509_pop_free(c->own_chain, X509_free);
	sk_X509_pop_free(c->authority_stack, X509_free);
	X509_STORE_free(c->store);
	free(c);
}

enum error credentials_load(const char *directory, struct credentials **ret_credentials,
			    char **ret_trouble)
{
	return credentials_load_as(directory, false, ret_credentials, ret_trouble);
}

enum error credentials_load_as(const char *directory, bool is_server_only,
			       struct credentials **ret_credentials, char **ret_trouble)
{
	struct credentials *c = mem_zalloc(sizeof(*c));
	const char *trouble = NULL;

	c->directory = mem_strdup(directory);
	c->is_server_only = is_server_only;
	c->certificates = credentials_read_certificates(directory, "tls.crt", ret_trouble);
	if (c->certificates != NULL)
		c->key = read_text(directory, "tls.key", ret_trouble);
	if (c->key != NULL && is_server_only)
		c->authorities = mem_strdup("");
	else if (c->key != NULL)
		c->authorities = credentials_read_certificates(directory, "ca.crt", ret_trouble);
	if (c->authorities != NULL) {
		trouble = parse(c);
		if (trouble != NULL)
			*ret_trouble = mem_format("%s: %s", directory, trouble);
	}
	if (c->authorities == NULL || trouble != NULL) {
		credentials_free(c);
		return ERROR_INVALID_ARGUMENT;
	}
	chain_find_expiry(c);
	chain_describe_trust(c);
	atomic_init(&c->references, 1);
	*ret_credentials = c;
	return ERROR_OK;
}

struct credentials *credentials_ref(struct credentials *c)
{
	atomic_fetch_add(&c->references, 1);
	return c;
}

void credentials_unref(struct credentials *c)
{
	if (c != NULL && atomic_fetch_sub(&c->references, 1) == 1)
		credentials_free(c);
}

const char *credentials_certificates(const struct credentials *c)
{
	return c->certificates;
}

const char *credentials_key(const struct credentials *c)
{
	return c->key;
}

const char *credentials_authorities(const struct credentials *c)
{
	return c->authorities;
}

bool credentials_equal(const struct credentials *a, const struct credentials *b)
{
	return strcmp(a->certificates, b->certificates) == 0 && strcmp(a->key, b->key) == 0 &&
	       strcmp(a->authorities, b->authorities) == 0;
}

static bool file_has(const char *directory, const char *name, const char *text, bool is_key)
{
	char *trouble = NULL;
	char *now = is_key ? read_text(directory, name, &trouble)
			   : credentials_read_certificates(directory, name, &trouble);
	const bool has = now != NULL && strcmp(now, text) == 0;

	if (now != NULL && is_key)
		OPENSSL_cleanse(now, strlen(now));
	free(now);
	free(trouble);
	return has;
}

bool credentials_are_current(const struct credentials *c)
{
	return file_has(c->directory, "tls.crt", c->certificates, false) &&
	       file_has(c->directory, "tls.key", c->key, true) &&
	       (c->is_server_only || file_has(c->directory, "ca.crt", c->authorities, false));
}

int64_t credentials_warning_s(const struct credentials *c)
{
	return c->expires_unix_s - c->stages[CREDENTIALS_LAST_DAYS].begins_unix_s;
}

enum credentials_age credentials_age(const struct credentials *c, int64_t now_unix_s)
{
	enum credentials_age age = CREDENTIALS_EXPIRED;

	while (age > CREDENTIALS_FRESH && now_unix_s < c->stages[age].begins_unix_s)
		age--;
	return age;
}

char *credentials_age_notice(const struct credentials *c, int64_t now_unix_s, const char *purpose)
{
	enum credentials_age age = credentials_age(c, now_unix_s);
	char when[TIME_TEXT_BYTES];

	if (age == CREDENTIALS_FRESH)
		return NULL;
	text_of_time(c->stages[age].expires_unix_s, when);
	return mem_format("the certificate for %s expire%s on %s (%s): replace the files in %s, "
			  "which needs no restart",
			  purpose, age == CREDENTIALS_EXPIRED ? "d" : "s", when,
			  c->stages[age].what, c->directory);
}

/* Compares keys: the same authority may have several certificates. */
char *credentials_common_authority(const struct credentials *a, const struct credentials *b)
{
	char text[NAME_TEXT_BYTES];

	for (int i = 0; i < sk_X509_num(a->authority_stack); i++) {
		const X509 *one = sk_X509_value(a->authority_stack, i);

		for (int k = 0; k < sk_X509_num(b->authority_stack); k++) {
			const X509 *other = sk_X509_value(b->authority_stack, k);

			if (EVP_PKEY_eq(X509_get0_pubkey(one), X509_get0_pubkey(other)) != 1)
				continue;
			text_of_name(X509_get_subject_name(one), text);
			return mem_strdup(text);
		}
	}
	return NULL;
}

char *credentials_own_trouble(const struct credentials *c, bool both)
{
	if (X509_check_purpose(c->own, X509_PURPOSE_SSL_SERVER, 0) != 1)
		return mem_strdup("its certificate is not valid for a server (extended key usage "
				  "serverAuth)");
	if (both && X509_check_purpose(c->own, X509_PURPOSE_SSL_CLIENT, 0) != 1)
		return mem_strdup(
			"its certificate is not valid for a client, although replicas connect to "
			"each other as clients (extended key usage clientAuth)");
	return credentials_self_test(c);
}

char *credentials_client_notice(const struct credentials *c)
{
	if (X509_check_purpose(c->own, X509_PURPOSE_SSL_CLIENT, 0) == 1)
		return NULL;
	return mem_format(
		"the certificate in %s is valid only for a server: if this replica loses "
		"its disk, the others will not let it come back by itself. Use one that is also "
		"valid for a client (extended key usage clientAuth)",
		c->directory);
}

/* ---- authorities that `chubby pki` made ------------------------------------------------------ */

static bool common_name_starts_with(const X509 *certificate, const char *prefix)
{
	const X509_NAME *subject = X509_get_subject_name(certificate);
	const int index = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
	const ASN1_STRING *name;

	if (index < 0)
		return false;
	name = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index));
	return (size_t)ASN1_STRING_length(name) >= strlen(prefix) &&
	       memcmp(ASN1_STRING_get0_data(name), prefix, strlen(prefix)) == 0;
}

/* Whether `chubby pki` made an authority: its name is "clients of CELL (DATE)" or "peers of …", and
 * its URI "spiffe://CELL". `purpose`: "clients of ", "peers of ". */
static bool is_by_pki(const X509 *authority, const char *purpose, char ret_cell[NAME_TEXT_BYTES])
{
	static const char scheme[] = "spiffe://";
	GENERAL_NAMES *names = names_of(authority);
	struct bytes uri = BYTES_NONE;
	bool is = name_at(names, GEN_URI, 0, &uri) && uri.size > strlen(scheme) &&
		  uri.size < NAME_TEXT_BYTES && memcmp(uri.data, scheme, strlen(scheme)) == 0 &&
		  common_name_starts_with(authority, purpose);

	if (is)
		snprintf(ret_cell, NAME_TEXT_BYTES, "%.*s", (int)(uri.size - strlen(scheme)),
			 (const char *)uri.data + strlen(scheme));
	GENERAL_NAMES_free(names);
	return is;
}

bool authority_is_by_pki(const X509 *authority)
{
	char cell[NAME_TEXT_BYTES];

	return is_by_pki(authority, "clients of ", cell);
}

/* Whether `chubby pki` made all authorities. *ret_cell is the cell of one, and `cell` if there is
 * one of that. */
static bool are_by_pki(const struct credentials *c, const char *purpose, struct bytes cell,
		       char ret_cell[NAME_TEXT_BYTES])
{
	bool found = false;

	for (int i = 0; i < sk_X509_num(c->authority_stack); i++) {
		char one[NAME_TEXT_BYTES];

		if (!is_by_pki(sk_X509_value(c->authority_stack, i), purpose, one))
			return false;
		if (!found)
			memcpy(ret_cell, one, sizeof(one));
		found = found || bytes_equal(bytes_of_text(one), cell);
	}
	return true;
}

char *credentials_pki_mistake(const struct credentials *clients, const struct credentials *peers,
			      struct bytes cell)
{
	char named[NAME_TEXT_BYTES];

	if (are_by_pki(clients, "peers of ", cell, named) &&
	    are_by_pki(peers, "clients of ", cell, named))
		return mem_format(
			"the directories of tls and tls-peer are swapped, so no client can "
			"authenticate: set tls = %s, and tls-peer = %s",
			peers->directory, clients->directory);
	if (!are_by_pki(clients, "clients of ", cell, named) ||
	    bytes_equal(bytes_of_text(named), cell))
		return NULL;
	return mem_format("the certificates in %s were made for the cell %s, and this is %.*s, so "
			  "that nobody is an administrator by a certificate: make others with "
			  "`chubby pki init DIR --cell %.*s`",
			  clients->directory, named, (int)cell.size, (const char *)cell.data,
			  (int)cell.size, (const char *)cell.data);
}
