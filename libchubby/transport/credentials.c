#include "transport/credentials.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/formats/pem.h"
#include "base/formats/tls_groups.h"
#include "transport/descriptors.h"

#define FILE_MAX_BYTES ((size_t)4 << 20)
/* No certificate in PEM is shorter. */
#define CERTIFICATE_MIN_BYTES 64
/* Most attempts to read a file that is replaced meanwhile. The next reading finds the new file
 * whole. */
#define READINGS_MAX 3

enum { OWN, KEY, AUTHORITIES, FILES };
static const char *const names[FILES] = {"tls.crt", "tls.key", "ca.crt"};

/* The state of a file, which shows whether it has changed. */
struct mark {
	dev_t device;
	ino_t inode;
	off_t size;
	struct timespec modified, changed;
};

struct credentials {
	char *directory;          /* owned */
	SSL_CTX *context;         /* owned; NULL: nothing could be used yet */
	struct mark marks[FILES]; /* of the files that it was made from */
	struct credentials *next;
};

/* The credentials of the process. They are kept, since a program has one or two. A thread that
 * holds the mutex is inside OpenSSL as well, so that no fork() finds the mutex taken. */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct credentials *all;

/* ---- files ---------------------------------------------------------------------------------- */

static struct mark mark_of(const struct stat *s)
{
	struct mark m;

	memset(&m, 0, sizeof(m)); /* also the padding: memcmp() compares marks */
	m.device = s->st_dev;
	m.inode = s->st_ino;
	m.size = s->st_size;
	m.modified = s->st_mtim;
	m.changed = s->st_ctim;
	return m;
}

static int read_all(int fd, struct buffer *text)
{
	uint8_t part[4096];
	ssize_t size;

	while ((size = read(fd, part, sizeof(part))) != 0) {
		if (size < 0 && errno == EINTR)
			continue;
		if (size < 0)
			return errno;
		if (!buffer_append(text, (struct bytes){part, (size_t)size}))
			return EFBIG;
	}
	return 0;
}

/* Reads a file. The mark is that of the contents that were read, or older. */
static bool file_read(const char *directory, int which, struct buffer *text, struct mark *ret_mark,
		      char trouble[CREDENTIALS_TROUBLE_BYTES])
{
	char *path = mem_format("%s/%s", directory, names[which]);
	struct stat s;
	int error = 0, fd;

	buffer_clear(text);
	descriptor_open_begin();
	/* Something other than a file, such as a pipe, must not make this thread wait. */
	fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	error = fd < 0 ? errno : 0;
	descriptor_open_end(fd);
	if (fd >= 0) {
		error = fstat(fd, &s) != 0 ? errno : !S_ISREG(s.st_mode) ? EINVAL : 0;
		if (error == 0) {
			*ret_mark = mark_of(&s);
			error = read_all(fd, text);
		}
		descriptor_close(fd);
	}
	if (error != 0)
		snprintf(trouble, CREDENTIALS_TROUBLE_BYTES, "%.150s: %s", path,
			 error == EINVAL ? "it is not a file" : strerror(error));
	free(path);
	return error == 0;
}

static bool is_as_read(const struct credentials *i)
{
	for (int f = 0; f < FILES; f++) {
		char *path = mem_format("%s/%s", i->directory, names[f]);
		struct stat s;
		bool there = stat(path, &s) == 0;
		struct mark m;

		free(path);
		if (!there)
			return false;
		m = mark_of(&s);
		if (memcmp(&m, &i->marks[f], sizeof(m)) != 0)
			return false;
	}
	return true;
}

/* ---- what stands in them -------------------------------------------------------------------- */

/* Refuses keys with a passphrase, since no person can be asked for it. */
static int no_passphrase(char *to, int size, int writing, void *context)
{
	return -1;
}

/* The result of reading a file: all of it is used; it contains nothing to use; OpenSSL refuses
 * its contents, and openssl_reason() says why. */
enum taken { TAKEN, TAKEN_NOTHING, TAKEN_REFUSED };

/* Takes all certificates of a file; `b` may be NULL. */
static enum taken certificates_take(SSL_CTX *context, BIO *b)
{
	X509 *c = b != NULL ? openssl.PEM_read_bio_X509(b, NULL, no_passphrase, NULL) : NULL;
	bool taken;

	if (c == NULL)
		return b != NULL ? TAKEN_NOTHING : TAKEN_REFUSED;
	taken = openssl.SSL_CTX_use_certificate(context, c) == 1;
	openssl.X509_free(c);
	while (taken && (c = openssl.PEM_read_bio_X509(b, NULL, no_passphrase, NULL)) != NULL) {
		taken = openssl.SSL_CTX_ctrl(context, SSL_CTRL_CHAIN_CERT, 1, c) == 1;
		openssl.X509_free(c);
	}
	return taken ? TAKEN : TAKEN_REFUSED;
}

static enum taken own_take(SSL_CTX *context, const struct buffer *text)
{
	char *pem = pem_separate(buffer_view(text));
	BIO *b = openssl.BIO_new_mem_buf(pem, (int)strlen(pem));
	enum taken t = certificates_take(context, b);

	openssl.BIO_free(b);
	free(pem);
	return t;
}

/* Whether OpenSSL refused the key because it belongs to another certificate. That is checked
 * later, for all files together. */
static bool is_of_another(void)
{
	unsigned long error = openssl.ERR_peek_last_error();

	return ERR_GET_LIB(error) == ERR_LIB_X509 &&
	       (ERR_GET_REASON(error) == X509_R_KEY_VALUES_MISMATCH ||
		ERR_GET_REASON(error) == X509_R_KEY_TYPE_MISMATCH);
}

static enum taken key_take(SSL_CTX *context, const struct buffer *text)
{
	BIO *b = openssl.BIO_new_mem_buf(text->size > 0 ? (const char *)text->data : "",
					 (int)text->size);
	EVP_PKEY *key = b != NULL ? openssl.PEM_read_bio_PrivateKey(b, NULL, no_passphrase, NULL)
				  : NULL;
	enum taken t = TAKEN;

	if (key == NULL)
		t = b != NULL ? TAKEN_NOTHING : TAKEN_REFUSED;
	else if (openssl.SSL_CTX_use_PrivateKey(context, key) != 1 && !is_of_another())
		t = TAKEN_REFUSED;
	openssl.EVP_PKEY_free(key);
	openssl.BIO_free(b);
	return t;
}

/* Whether the rest of the file contains no further object of the kind that was last read. */
static bool is_at_end(void)
{
	unsigned long error = openssl.ERR_peek_last_error();

	return ERR_GET_LIB(error) == ERR_LIB_PEM && ERR_GET_REASON(error) == PEM_R_NO_START_LINE;
}

static enum taken authorities_take(SSL_CTX *context, const struct buffer *text)
{
	X509_STORE *store = openssl.SSL_CTX_get_cert_store(context);
	char *pem = pem_separate(buffer_view(text));
	size_t left = text->size / CERTIFICATE_MIN_BYTES + 1;
	BIO *b = openssl.BIO_new_mem_buf(pem, (int)strlen(pem));
	uint32_t count = 0;
	X509 *c = NULL;

	do {
		c = b != NULL ? openssl.PEM_read_bio_X509(b, NULL, no_passphrase, NULL) : NULL;
		if (c != NULL && openssl.X509_STORE_add_cert(store, c) == 1)
			count++;
		openssl.X509_free(c);
		/* A damaged certificate does not hide those behind it. */
	} while (b != NULL && left-- > 0 && (c != NULL || !is_at_end()));
	/* An authority in this file is trusted, also if another authority signed it. */
	(void)openssl.X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
	openssl.BIO_free(b);
	free(pem);
	return count > 0 ? TAKEN : b != NULL ? TAKEN_NOTHING : TAKEN_REFUSED;
}

/* Keeps the groups that a client offers with this context, and returns false if it offers none of
 * ours. `max_version` may be 0. */
static bool groups_restrict(SSL_CTX *context, int max_version, char groups[sizeof(TLS_GROUPS)])
{
	SSL *probe = openssl.SSL_new(context);
	BIO *wire = probe != NULL ? openssl.BIO_new(openssl.BIO_s_mem()) : NULL;
	bool offers = false;

	if (wire != NULL) {
		uint8_t *hello = mem_alloc(TLS_HELLO_MAX_BYTES);
		int size;

		(void)openssl.SSL_ctrl(probe, SSL_CTRL_SET_MAX_PROTO_VERSION, max_version, NULL);
		openssl.SSL_set_bio(probe, openssl.BIO_new_mem_buf("", 0), wire);
		openssl.SSL_set_connect_state(probe);
		(void)openssl.SSL_do_handshake(probe);
		size = openssl.BIO_read(wire, hello, TLS_HELLO_MAX_BYTES);
		offers = tls_groups_offered((struct bytes){hello, size > 0 ? (size_t)size : 0},
					    groups);
		free(hello);
	}
	openssl.SSL_free(probe);
	return offers;
}

/* Makes a context; NULL: OpenSSL refuses. SSL_CTX_new() applies the policy of openssl.cnf, but not
 * its lines about CAs, certificates and keys. SSL_CTX_config() would apply those too. */
static SSL_CTX *context_new(void)
{
	char groups[] = TLS_GROUPS;
	static const unsigned char protocols[] = {2, 'h', '2'};
	SSL_CTX *context = openssl.SSL_CTX_new(openssl.TLS_client_method());

	if (context == NULL)
		return NULL;
	/* A probe with TLS 1.3 costs a millisecond more, so it is only the second choice. */
	if (!groups_restrict(context, TLS1_2_VERSION, groups))
		(void)groups_restrict(context, 0, groups);
	/* The system's policy may want a newer version. */
	if (openssl.SSL_CTX_ctrl(context, SSL_CTRL_GET_MIN_PROTO_VERSION, 0, NULL) < TLS1_2_VERSION)
		(void)openssl.SSL_CTX_ctrl(context, SSL_CTRL_SET_MIN_PROTO_VERSION, TLS1_2_VERSION,
					   NULL);
	(void)openssl.SSL_CTX_ctrl(context, SSL_CTRL_MODE, SSL_MODE_RELEASE_BUFFERS, NULL);
	/* By default OpenSSL 3.0 prepares groups that no server uses, which takes longer than
	 * the rest of a handshake. If it lacks one of these groups, as on a machine for FIPS, the
	 * default stays. */
	(void)openssl.SSL_CTX_ctrl(context, SSL_CTRL_SET_GROUPS_LIST, 0, groups);
	(void)openssl.SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION);
	if (openssl.SSL_CTX_set_alpn_protos(context, protocols, sizeof(protocols)) == 0)
		return context;
	openssl.SSL_CTX_free(context);
	return NULL;
}

/* If tls.crt has no chain, OpenSSL builds one from ca.crt in every handshake, and also sends the
 * root, which the server must decode. An empty chain prevents both. An intermediate CA may expire
 * while ca.crt already has its successor, so such a chain is still built each time. */
static void chain_build(SSL_CTX *context)
{
	OPENSSL_STACK *chain = NULL;

	(void)openssl.SSL_CTX_ctrl(context, SSL_CTRL_GET_CHAIN_CERTS, 0, &chain);
	if (chain != NULL)
		return;
	(void)openssl.SSL_CTX_ctrl(context, SSL_CTRL_BUILD_CERT_CHAIN,
				   SSL_BUILD_CHAIN_FLAG_NO_ROOT | SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR,
				   NULL);
	(void)openssl.SSL_CTX_ctrl(context, SSL_CTRL_GET_CHAIN_CERTS, 0, &chain);
	if (openssl.OPENSSL_sk_num(chain) > 0)
		(void)openssl.SSL_CTX_ctrl(context, SSL_CTRL_CHAIN, 0, NULL);
}

/* Reads the files into a new context; NULL: `trouble` says why not. */
static SSL_CTX *context_read(const char *directory, struct mark ret_marks[FILES],
			     char trouble[CREDENTIALS_TROUBLE_BYTES])
{
	static enum taken (*const take[FILES])(SSL_CTX *,
					       const struct buffer *) = {own_take, key_take,
									 authorities_take};
	static const char *const wanted[FILES] = {"it contains no certificate",
						  "it contains no private key without a passphrase",
						  "it contains no certificate"};
	SSL_CTX *context = context_new();
	struct buffer text;
	bool good = true;

	if (context == NULL) {
		snprintf(trouble, CREDENTIALS_TROUBLE_BYTES,
			 "OpenSSL cannot set up TLS in this process: %s: see this machine's "
			 "openssl.cnf, and which providers the program loads",
			 openssl_reason());
		return NULL;
	}
	buffer_init(&text, FILE_MAX_BYTES);
	for (int f = 0; good && f < FILES; f++) {
		enum taken t;

		good = file_read(directory, f, &text, &ret_marks[f], trouble);
		if (!good)
			break;
		t = take[f](context, &text);
		if (t == TAKEN_REFUSED)
			snprintf(trouble, CREDENTIALS_TROUBLE_BYTES,
				 "%.150s/%s: OpenSSL refuses it on this machine: %s", directory,
				 names[f], openssl_reason());
		else if (t == TAKEN_NOTHING)
			snprintf(trouble, CREDENTIALS_TROUBLE_BYTES, "%.150s/%s: %s", directory,
				 names[f], wanted[f]);
		good = t == TAKEN;
	}
	buffer_release(&text);
	if (good && openssl.SSL_CTX_check_private_key(context) != 1) {
		snprintf(trouble, CREDENTIALS_TROUBLE_BYTES,
			 "%.150s: tls.key is not the key of the certificate in tls.crt", directory);
		good = false;
	}
	if (good) {
		chain_build(context);
		return context;
	}
	openssl.SSL_CTX_free(context);
	return NULL;
}

/* ---- all of them ---------------------------------------------------------------------------- */

static struct credentials *credentials_of(const char *directory)
{
	struct credentials *i = all;

	while (i != NULL && strcmp(i->directory, directory) != 0)
		i = i->next;
	if (i != NULL)
		return i;
	i = mem_zalloc(sizeof(*i));
	i->directory = mem_strdup(directory);
	i->next = all;
	all = i;
	return i;
}

static void credentials_refresh(struct credentials *i, char trouble[CREDENTIALS_TROUBLE_BYTES])
{
	for (int reading = 0; reading < READINGS_MAX; reading++) {
		struct mark marks[FILES];
		SSL_CTX *context;

		if (i->context != NULL && is_as_read(i))
			return;
		memset(marks, 0, sizeof(marks));
		context = context_read(i->directory, marks, trouble);
		if (context == NULL)
			continue;
		openssl.SSL_CTX_free(i->context); /* connections that use it keep it */
		i->context = context;
		memcpy(i->marks, marks, sizeof(marks));
	}
}

SSL_CTX *credentials_context(const char *directory, char trouble[CREDENTIALS_TROUBLE_BYTES])
{
	struct credentials *i;
	SSL_CTX *context;

	const char *missing = openssl_load();

	if (missing != NULL || !openssl_enter()) {
		snprintf(trouble, CREDENTIALS_TROUBLE_BYTES, "%s",
			 missing != NULL ? missing : openssl_has_ended);
		return NULL;
	}
	pthread_mutex_lock(&mutex);
	i = credentials_of(directory);
	credentials_refresh(i, trouble);
	context = i->context;
	if (context != NULL && openssl.SSL_CTX_up_ref(context) != 1) {
		context = NULL;
		snprintf(trouble, CREDENTIALS_TROUBLE_BYTES, "OpenSSL refuses: %s",
			 openssl_reason());
	}
	pthread_mutex_unlock(&mutex);
	openssl_leave();
	return context;
}

bool credentials_check(const char *directory, char trouble[CREDENTIALS_TROUBLE_BYTES])
{
	SSL_CTX *context = credentials_context(directory, trouble);

	if (context == NULL)
		return false;
	if (openssl_enter()) {
		openssl.SSL_CTX_free(context);
		openssl_leave();
	}
	return true;
}
