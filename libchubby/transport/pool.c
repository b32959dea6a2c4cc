/*
 * Pools: the connections that users share. There is one pool for each TLS directory, because users
 * with different certificates share no connection. Finding a connection thus takes the same time,
 * however many certificates the process uses.
 */
#include "transport/transport_internal.h"

#include <string.h>

struct pool *pool_join(struct transport *t, const char *tls_directory)
{
	const char *name = tls_directory != NULL ? tls_directory : "";
	struct pool *p;

	HASH_FIND(hh, t->pools, name, strlen(name), p);
	if (p == NULL) {
		p = mem_zalloc(sizeof(*p));
		p->name = mem_strdup(name);
		HASH_ADD_KEYPTR(hh, t->pools, p->name, strlen(p->name), p);
	}
	p->references++;
	return p;
}

void pool_leave(struct transport *t, struct pool *p)
{
	if (p == NULL || --p->references > 0)
		return;
	HASH_DEL(t->pools, p);
	free(p->name);
	free(p);
}

struct connection *user_connections(const struct transport_user *u)
{
	return u->pool != NULL ? u->pool->connections : u->connections;
}
