/*
 * Closes connections that this gateway cannot serve, so that their clients move on at once: those
 * whose session was moved or ended elsewhere, and new ones while the cell is unreachable (G3).
 */
#include "zookeeper/protocol/zookeeper_internal.h"

/* Most leader elections are shorter, so new clients wait them out. */
#define SEARCH_MAX_NS (1500 * NS_PER_MS)
#define UNREACHABLE "the gateway cannot reach the cell's master"

void zk_presence_begin(struct zookeeper_client *c)
{
	HASH_ADD(by_visit, c->z->presence.visitors, guest.visit, sizeof(c->guest.visit), c);
}

void zk_presence_leave(struct zookeeper_client *c)
{
	if (c->guest.guest != 0)
		HASH_DELETE(by_visit, c->z->presence.visitors, c);
}

void zk_presence_revoke(struct zookeeper *z, const struct reply *r)
{
	for (uint32_t i = 0; i < r->renew.count; i++) {
		const struct wire_guest *over = &r->renew.refused[i];
		struct zookeeper_client *c;

		HASH_FIND(by_visit, z->presence.visitors, &over->visit, sizeof(over->visit), c);
		if (c == NULL || c->guest.guest != over->guest)
			continue;
		zk_renewal_leave(c);
		/* A client that is closing its session still waits for the answer. */
		if (!c->closes)
			zk_client_end(c, ZOOKEEPER_END_MOVED,
				      bytes_of_text("its session has moved or ended"));
	}
}

bool zk_presence_admits(struct zookeeper_client *c)
{
	if (c->z->presence.is_partitioned)
		zk_client_end(c, ZOOKEEPER_END_NOT_READY, bytes_of_text(UNREACHABLE));
	return !c->z->presence.is_partitioned;
}

void zk_presence_run(struct zookeeper *z)
{
	struct zk_presence *p = &z->presence;
	const bool was_partitioned = p->is_partitioned;

	if (!session_is_searching(z->session))
		p->gives_up_ns = TIME_NEVER;
	else if (p->gives_up_ns == TIME_NEVER)
		p->gives_up_ns = z->now_ns + SEARCH_MAX_NS;
	p->is_partitioned = z->now_ns >= p->gives_up_ns ||
			    session_state(z->session) == SESSION_JEOPARDY;
	if (was_partitioned || !p->is_partitioned)
		return;
	for (struct zk_link *l = z->lists[ZK_ALL]; l != NULL; l = l->next) {
		if (l->client->has_begun && l->client->renewed_ns == ZK_LONG_AGO_NS)
			(void)zk_presence_admits(l->client);
	}
}

int64_t zk_presence_next_tick(const struct zk_presence *p)
{
	return p->is_partitioned ? TIME_NEVER : p->gives_up_ns;
}
