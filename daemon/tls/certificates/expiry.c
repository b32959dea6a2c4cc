/*
 * Tracks the connected client whose certificate expires first. The connections are searched only
 * after that client has left or expired, and at most once per sweep.
 */
#include "tls/acceptor.h"

#include "base/clock.h"

#include <utlist.h>

static bool expires_before(const struct client_identity *i, const struct client_identity *other)
{
	return i->refusal == NULL &&
	       (other == NULL || i->valid_until_unix_s < other->valid_until_unix_s);
}

static void set_first(struct tls_acceptor *a, struct client_identity *i)
{
	struct client_identity *before = a->first_to_expire;

	pthread_mutex_lock(&a->counting);
	a->first_to_expire = i != NULL ? client_identity_ref(i) : NULL;
	pthread_mutex_unlock(&a->counting);
	client_identity_unref(before);
	a->has_first_left = false;
}

void expiry_add(struct tls_acceptor *a, struct client_identity *i)
{
	if (expires_before(i, a->first_to_expire))
		set_first(a, i);
}

void expiry_remove(struct tls_acceptor *a, const struct client_identity *i)
{
	if (i == a->first_to_expire)
		a->has_first_left = true;
}

void expiry_sweep(struct tls_acceptor *a)
{
	const int64_t now_unix_s = clock_wall_unix_ms() / 1000;
	struct client_identity *first = NULL;
	const struct tls_connection *c;

	if (a->first_to_expire == NULL ||
	    (!a->has_first_left && now_unix_s <= a->first_to_expire->valid_until_unix_s))
		return;
	/* An idle connection keeps its expired identity, although its client may have a new one. */
	DL_FOREACH(a->connections[CONNECTION_OPEN], c)
		if (now_unix_s <= c->identity->valid_until_unix_s &&
		    expires_before(c->identity, first))
			first = c->identity;
	set_first(a, first);
}

struct client_identity *tls_acceptor_first_to_expire(struct tls_acceptor *a)
{
	struct client_identity *i;

	pthread_mutex_lock(&a->counting);
	i = a->first_to_expire != NULL ? client_identity_ref(a->first_to_expire) : NULL;
	pthread_mutex_unlock(&a->counting);
	return i;
}
