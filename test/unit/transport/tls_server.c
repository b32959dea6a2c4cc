/* See tls_server.h. */
#include "tls_server.h"

/* ---- certificates --------------------------------------------------------------------------- */

static void certificate_extend(X509 *c, X509 *issuer, int what, const char *value)
{
	X509V3_CTX context;
	X509_EXTENSION *e;

	X509V3_set_ctx(&context, issuer, c, NULL, NULL, 0);
	e = X509V3_EXT_conf_nid(NULL, &context, what, value);
	CHECK(e != NULL && X509_add_ext(c, e, -1) == 1);
	X509_EXTENSION_free(e);
}

struct certificate certificate_new(const char *common_name, const char *names,
				   const struct certificate *by, long from_s, long to_s)
{
	static long serial;
	struct certificate c = {X509_new(), EVP_EC_gen("P-256")};
	X509 *issuer = by != NULL ? by->x509 : c.x509;
	X509_NAME *subject = X509_NAME_new();

	CHECK(X509_set_version(c.x509, 2) == 1 &&
	      ASN1_INTEGER_set(X509_get_serialNumber(c.x509), ++serial) == 1);
	CHECK(X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_ASC,
					 (const unsigned char *)common_name, -1, -1, 0) == 1);
	CHECK(X509_set_subject_name(c.x509, subject) == 1);
	X509_NAME_free(subject);
	CHECK(X509_gmtime_adj(X509_getm_notBefore(c.x509), from_s) != NULL &&
	      X509_gmtime_adj(X509_getm_notAfter(c.x509), to_s) != NULL);
	CHECK(X509_set_issuer_name(c.x509, X509_get_subject_name(issuer)) == 1 &&
	      X509_set_pubkey(c.x509, c.key) == 1);
	if (by == NULL)
		certificate_extend(c.x509, issuer, NID_basic_constraints, "critical,CA:TRUE");
	if (names != NULL)
		certificate_extend(c.x509, issuer, NID_subject_alt_name, names);
	CHECK(X509_sign(c.x509, by != NULL ? by->key : c.key, EVP_sha256()) > 0);
	return c;
}

void certificate_free(struct certificate *c)
{
	X509_free(c->x509);
	EVP_PKEY_free(c->key);
}

FILE *certificate_file(const char *directory, const char *name)
{
	char path[300];
	FILE *f;

	snprintf(path, sizeof(path), "%s/%s", directory, name);
	f = fopen(path, "w");
	CHECK(f != NULL);
	return f;
}

void certificate_write(const struct certificate *c, const char *directory, const char *name)
{
	FILE *f = certificate_file(directory, name);

	CHECK(PEM_write_X509(f, c->x509) == 1 && fclose(f) == 0);
}

void certificate_write_key(const struct certificate *c, const char *directory)
{
	FILE *f = certificate_file(directory, "tls.key");

	CHECK(PEM_write_PrivateKey(f, c->key, NULL, NULL, 0, NULL, NULL) == 1 && fclose(f) == 0);
}

/* ---- the server ----------------------------------------------------------------------------- */

static int tls_server_choose(SSL *ssl, const unsigned char **chosen, unsigned char *size,
			     const unsigned char *offered, unsigned offered_size, void *context)
{
	const struct tls_server *s = context;

	*chosen = (const unsigned char *)"h2";
	*size = 2;
	return s->no_http2 != 0 ? s->no_http2 : SSL_TLSEXT_ERR_OK;
}

/* As the daemon does: it is judged later. */
static int tls_server_accept_any(int good, X509_STORE_CTX *chain)
{
	return 1;
}

static SSL *tls_server_greet(struct tls_server *s, int fd)
{
	SSL_CTX *context = SSL_CTX_new(TLS_server_method());
	X509 *client;
	SSL *ssl;

	CHECK(SSL_CTX_use_certificate(context, s->certificate->x509) == 1 &&
	      SSL_CTX_use_PrivateKey(context, s->certificate->key) == 1);
	SSL_CTX_set_verify(context, SSL_VERIFY_PEER, tls_server_accept_any);
	SSL_CTX_set_alpn_select_cb(context, tls_server_choose, s);
	if (s->newest != 0) {
		SSL_CTX_set_security_level(context, 0);
		CHECK(SSL_CTX_set_min_proto_version(context, s->newest) == 1 &&
		      SSL_CTX_set_max_proto_version(context, s->newest) == 1);
	}
	ssl = SSL_new(context);
	SSL_CTX_free(context);
	CHECK(SSL_set_fd(ssl, fd) == 1);
	if (SSL_accept(ssl) != 1) {
		SSL_free(ssl);
		return NULL;
	}
	client = SSL_get0_peer_certificate(ssl);
	atomic_store(&s->client_serial,
		     client != NULL ? ASN1_INTEGER_get(X509_get0_serialNumber(client)) : 0);
	return ssl;
}

static ssize_t tls_server_read(SSL *ssl, int fd, uint8_t *to, size_t room)
{
	return ssl != NULL ? SSL_read(ssl, to, (int)room) : recv(fd, to, room, 0);
}

static bool tls_server_say(SSL *ssl, int fd, struct peer *p)
{
	const uint8_t *data;
	ssize_t size;

	while ((size = nghttp2_session_mem_send(p->session, &data)) > 0) {
		ssize_t sent = ssl != NULL ? SSL_write(ssl, data, (int)size)
					   : send(fd, data, (size_t)size, MSG_NOSIGNAL);
		if (sent != size)
			return false;
	}
	return true;
}

/* Once a request is whole. */
static int tls_server_on_frame(nghttp2_session *session, const nghttp2_frame *f, void *user)
{
	struct peer *p = user;

	if ((f->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0 ||
	    (f->hd.type != NGHTTP2_DATA && f->hd.type != NGHTTP2_HEADERS))
		return 0;
	peer_answer(p, "200", BYTES_NONE, &p->status, 1);
	return 0;
}

static void tls_server_serve(struct tls_server *s, int fd)
{
	SSL *ssl = s->certificate != NULL ? tls_server_greet(s, fd) : NULL;
	uint8_t part[20000];
	struct peer p;
	ssize_t size;

	if (ssl == NULL && s->certificate != NULL)
		return;
	peer_begin(&p, tls_server_on_frame);
	p.status = peer_header("grpc-status", s->status != NULL ? s->status : "12");
	atomic_fetch_add(&s->connections, 1);
	while (tls_server_say(ssl, fd, &p) &&
	       (size = tls_server_read(ssl, fd, part, sizeof(part))) > 0) {
		if (nghttp2_session_mem_recv(p.session, part, (size_t)size) != size)
			break;
		atomic_store(&s->heard_bytes, p.heard.size);
	}
	peer_end(&p);
	SSL_free(ssl);
}

static void *tls_server_main(void *argument)
{
	struct tls_server *s = argument;
	sigset_t pipe;
	int fd;

	/* Of this thread alone: the client must not need that. */
	sigemptyset(&pipe);
	sigaddset(&pipe, SIGPIPE);
	pthread_sigmask(SIG_BLOCK, &pipe, NULL);
	while (!atomic_load(&s->stop) && (fd = accept(s->listener, NULL, NULL)) >= 0) {
		tls_server_serve(s, fd);
		close(fd);
	}
	ERR_clear_error();
	return NULL;
}

void tls_server_start(struct tls_server *s, const char *path)
{
	struct sockaddr_in in = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	struct sockaddr_un un = {.sun_family = AF_UNIX};
	socklen_t size = sizeof(in);

	s->listener = socket(path != NULL ? AF_UNIX : AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	CHECK(s->listener >= 0);
	if (path != NULL) {
		snprintf(un.sun_path, sizeof(un.sun_path), "%s", path);
		snprintf(s->address, sizeof(s->address), "unix:%s", path);
		CHECK(bind(s->listener, (struct sockaddr *)&un, sizeof(un)) == 0);
	} else {
		CHECK(bind(s->listener, (struct sockaddr *)&in, sizeof(in)) == 0 &&
		      getsockname(s->listener, (struct sockaddr *)&in, &size) == 0);
		snprintf(s->address, sizeof(s->address), "127.0.0.1:%d", ntohs(in.sin_port));
	}
	CHECK(listen(s->listener, 16) == 0 &&
	      pthread_create(&s->thread, NULL, tls_server_main, s) == 0);
}

void tls_server_stop(struct tls_server *s)
{
	atomic_store(&s->stop, true);
	CHECK(shutdown(s->listener, SHUT_RDWR) == 0);
	CHECK(pthread_join(s->thread, NULL) == 0);
	close(s->listener);
}
