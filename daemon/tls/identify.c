/* Finds out who the client of a connection is, and again when the answer may have changed. */
#include "tls/acceptor.h"

#include "base/clock.h"
#include "tls/certificates/verify.h"

#include <string.h>

/* Accepted certificates that are remembered: to verify one takes as long as to encrypt a thousand
 * answers, and many connections show the same. With one of 1 kB each, a megabyte. */
#define ACCEPTED_MAX 1024
/* A refused certificate that is not valid yet may be so soon. */
#define REFUSED_AGAIN_S 10

struct accepted_certificate {
	char *certificate; /* owned; PEM */
	char *principal;   /* owned */
	int64_t until_unix_s;
	UT_hash_handle hh; /* in a->accepted, by certificate */
};

/* A connection that has ended, and whose identity net still knows. */
struct ended_connection {
	int number;
	struct client_identity *identity; /* owned */
	struct ended_connection *next;    /* in a->ended */
};

/* ---- certificates that were accepted -------------------------------------------------------- */

static void accepted_free(struct tls_acceptor *a, struct accepted_certificate *one)
{
	HASH_DEL(a->accepted, one);
	free(one->certificate);
	free(one->principal);
	free(one);
}

void accepted_certificates_free(struct tls_acceptor *a)
{
	struct accepted_certificate *one, *next;

	HASH_ITER(hh, a->accepted, one, next)
		accepted_free(a, one);
}

static void accepted_add(struct tls_acceptor *a, const char *certificate,
			 const struct client_verdict *v)
{
	struct accepted_certificate *one = mem_zalloc(sizeof(*one));

	if (HASH_COUNT(a->accepted) >= ACCEPTED_MAX)
		accepted_certificates_free(a);
	one->certificate = mem_strdup(certificate);
	one->principal = mem_strdup(v->principal);
	one->until_unix_s = v->until_unix_s;
	HASH_ADD_KEYPTR(hh, a->accepted, one->certificate, strlen(one->certificate), one);
}

/* Finds a certificate that was accepted. NULL: it was not yet, or has ended since. */
static const struct accepted_certificate *accepted_find(struct tls_acceptor *a,
							const char *certificate, int64_t now_unix_s)
{
	struct accepted_certificate *one;

	HASH_FIND_STR(a->accepted, certificate, one);
	if (one == NULL || now_unix_s <= one->until_unix_s)
		return one;
	accepted_free(a, one);
	return NULL;
}

/* ---- identities ----------------------------------------------------------------------------- */

struct client_identity *tls_connection_identity(struct tls_acceptor *a,
						const struct tls_connection *c, X509 *own,
						STACK_OF(X509) * chain)
{
	int64_t now_unix_s = clock_wall_unix_ms() / 1000;
	char *certificate, *others;
	const struct accepted_certificate *known;
	struct client_identity *i;
	struct client_verdict v;

	tls_certificates_text(own, chain, &certificate, &others);
	known = accepted_find(a, certificate, now_unix_s);
	if (known != NULL) {
		i = client_identity_new(known->principal, c->address, NULL, known->until_unix_s);
	} else {
		const struct certificate_chain shown = {bytes_of_text(certificate),
							bytes_of_text(others)};

		verify_client(a->credentials, &shown, now_unix_s, &v);
		if (v.refusal == NULL)
			accepted_add(a, certificate, &v);
		else
			v.until_unix_s = now_unix_s + REFUSED_AGAIN_S;
		i = client_identity_new(v.principal != NULL ? v.principal : "", c->address,
					v.refusal, v.until_unix_s);
		client_verdict_release(&v);
	}
	free(certificate);
	free(others);
	return i;
}

bool tls_connection_identify(struct tls_acceptor *a, struct tls_connection *c)
{
	struct client_identity *before = c->identity;

	if (c->authorities == a->authorities &&
	    clock_wall_unix_ms() / 1000 <= before->valid_until_unix_s)
		return true;
	c->identity = tls_connection_identity(a, c, SSL_get0_peer_certificate(c->ssl),
					      SSL_get_peer_cert_chain(c->ssl));
	c->authorities = a->authorities;
	expiry_remove(a, before);
	expiry_add(a, c->identity);
	a->callbacks.identified(a->callbacks.context, c->number, before, c->identity);
	client_identity_unref(before);
	if (c->identity->refusal == NULL || !a->refuses_in_handshake)
		return true;
	tls_connection_log_refusal(a, c, c->identity->refusal);
	return false;
}

static void forget(struct tls_acceptor *a, int number, struct client_identity *i)
{
	a->callbacks.identified(a->callbacks.context, number, i, NULL);
	client_identity_unref(i);
}

/* Anybody can show certificates that are refused, in any number, so nothing is kept of those. */
void tls_connection_forget(struct tls_acceptor *a, struct tls_connection *c)
{
	struct ended_connection *ended;

	if (c->identity == NULL)
		return;
	expiry_remove(a, c->identity);
	if (c->identity->refusal != NULL) {
		forget(a, c->number, c->identity);
	} else {
		ended = mem_zalloc(sizeof(*ended));
		*ended = (struct ended_connection){c->number, c->identity, a->ended[0]};
		a->ended[0] = ended;
	}
	c->identity = NULL;
}

void tls_ended_connections_forget(struct tls_acceptor *a)
{
	while (a->ended[1] != NULL) {
		struct ended_connection *ended = a->ended[1];

		a->ended[1] = ended->next;
		forget(a, ended->number, ended->identity);
		free(ended);
	}
	a->ended[1] = a->ended[0];
	a->ended[0] = NULL;
}
