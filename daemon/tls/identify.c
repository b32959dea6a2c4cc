/* Finds out who the client of a connection is, and again when the answer may have changed. */
#include "tls/acceptor.h"

#include "base/clock.h"
#include "tls/certificates/verify.h"

#include <utlist.h>

/* A refused certificate that is not valid yet may be so soon. */
#define REFUSED_AGAIN_S 10
/* A census visits every connection, so it skips one sweep for each this many. */
#define CENSUS_CONNECTIONS_PER_SWEEP 1000

/* A connection that has ended, and whose identity net still knows. */
struct ended_connection {
	int number;
	struct client_identity *identity; /* owned */
	struct ended_connection *next;    /* in a->ended */
};

struct client_identity *tls_connection_identity(struct tls_acceptor *a, struct tls_connection *c,
						X509 *own, STACK_OF(X509) * chain)
{
	const int64_t now_unix_s = clock_wall_unix_ms() / 1000;
	struct client_identity *i;
	struct client_verdict v;

	verify_presented(a->credentials, own, chain, now_unix_s, &v);
	COUNT(a, verifications, 1);
	X509_free(c->authority);
	c->authority = NULL;
	c->authorities = a->authorities;
	if (v.refusal == NULL) {
		c->authority = v.authority;
		v.authority = NULL;
	} else {
		v.until_unix_s = now_unix_s + REFUSED_AGAIN_S;
		/* Expiry on an open connection is routine: the client then loads its new files. */
		if (own != NULL && (c->identity == NULL || c->identity->refusal != NULL))
			COUNT(a, rejected, 1);
	}
	i = client_identity_new(v.principal != NULL ? v.principal : "", c->address, v.refusal,
				v.until_unix_s);
	i->life_s = v.life_s;
	client_verdict_release(&v);
	return i;
}

bool tls_connection_is_verified(const struct tls_acceptor *a, struct tls_connection *c,
				const struct client_identity *i)
{
	if (c->authorities != a->authorities && verify_still_trusts(a->credentials, c->authority))
		c->authorities = a->authorities;
	return c->authorities == a->authorities &&
	       clock_wall_unix_ms() / 1000 <= i->valid_until_unix_s;
}

bool tls_connection_identify(struct tls_acceptor *a, struct tls_connection *c)
{
	struct client_identity *before = c->identity;

	if (tls_connection_is_verified(a, c, before))
		return true;
	c->identity = tls_connection_identity(a, c, SSL_get0_peer_certificate(c->ssl),
					      SSL_get_peer_cert_chain(c->ssl));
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

void tls_connections_census(struct tls_acceptor *a)
{
	struct principals *t = a->callbacks.principals;
	const struct tls_connection *c;

	if (t == NULL ||
	    a->sweeps_since_census++ < a->count[CONNECTION_OPEN] / CENSUS_CONNECTIONS_PER_SWEEP)
		return;
	a->sweeps_since_census = 0;
	DL_FOREACH(a->connections[CONNECTION_OPEN], c)
		principals_census_add(t, c->identity->principal, c->identity->host,
				      (struct principal_validity){c->identity->valid_until_unix_s,
								  c->identity->life_s});
	principals_census_end(t);
}
