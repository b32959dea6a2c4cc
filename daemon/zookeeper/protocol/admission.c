/*
 * Limits the sessions that one address begins (G13).
 *
 * A guest outlives its connection by a lease. So a program that connects in a loop, and closes no
 * session, stays below every limit of connections, and would still use up the guests of the cell.
 * A session that a client resumes is neither counted nor refused, because it exists already.
 */
#include "zookeeper/protocol/zookeeper_internal.h"

#include <string.h>

struct zk_origin {
	UT_hash_handle hh;
	uint32_t session_count;
	char address[];
};

/* A session that counts for its origin. Its client owns it, and after that `z->abandoned`. */
struct zk_admission {
	struct zk_origin *origin;
	int64_t lease_ns;
	struct timer timer;
};

void zookeeper_limit_sessions(struct zookeeper *z, uint32_t of_one_address)
{
	z->address_sessions_max = of_one_address;
}

static void admission_free(struct zookeeper *z, struct zk_admission *a)
{
	if (--a->origin->session_count == 0) {
		HASH_DEL(z->origins, a->origin);
		free(a->origin);
	}
	free(a);
}

void zk_admissions_expire(struct zookeeper *z, int64_t now_ns)
{
	struct timer *timer;

	while ((timer = timers_expire(&z->abandoned, now_ns)) != NULL)
		admission_free(z, timer->owner);
}

void zk_admission_ask(struct zookeeper_client *c, int64_t lease_ns)
{
	struct zookeeper *z = c->z;
	const size_t size = strlen(c->address);
	struct zk_origin *origin;

	if (z->address_sessions_max == 0)
		return;
	HASH_FIND(hh, z->origins, c->address, size, origin);
	if (origin != NULL && origin->session_count >= z->address_sessions_max) {
		zk_client_end(c, ZOOKEEPER_END_SESSIONS,
			      bytes_of_text("its address has as many open sessions as "
					    "--max-connections-per-address allows; "
					    "a program there may not close its sessions"));
		return;
	}
	if (origin == NULL) {
		origin = mem_zalloc(sizeof(*origin) + size);
		memcpy(origin->address, c->address, size);
		HASH_ADD_KEYPTR(hh, z->origins, origin->address, size, origin);
	}
	origin->session_count++;
	c->admission = mem_alloc(sizeof(*c->admission));
	*c->admission = (struct zk_admission){origin, lease_ns, {.owner = c->admission}};
}

void zk_admission_leave(struct zookeeper_client *c)
{
	struct zk_admission *a = c->admission;

	if (a == NULL)
		return;
	/* Even a Visit without an answer may have made a guest. */
	if (c->end == ZOOKEEPER_END_CLOSED)
		admission_free(c->z, a);
	else
		timers_set(&c->z->abandoned, &a->timer, c->z->now_ns + a->lease_ns);
}
