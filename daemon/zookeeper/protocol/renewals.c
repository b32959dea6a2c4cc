/*
 * Renews the guests of clients that were heard (G1, G2). One Renew is under way at a time, for all
 * that need one. Its time is that at which the session core got it: the lease began no earlier.
 */
#include "zookeeper/protocol/zookeeper_internal.h"

/* A client that is heard this long after its last Renew gets another. That is well within the
 * slack, so the requests of a busy client never wait, and no event waits for a punctual ping
 * (G8). */
#define RENEW_AFTER_NS (ZK_SLACK_NS / 4)
#define AGAIN_NS (50 * NS_PER_MS)

void zk_renewal_heard(struct zookeeper_client *c)
{
	if (c->guest.guest != 0 && c->z->now_ns > c->asked_ns + RENEW_AFTER_NS)
		zk_list_add(c, ZK_DUE);
}

int64_t zk_renewal_next_tick(const struct zookeeper *z)
{
	const bool is_wanted = z->lists[ZK_DUE] != NULL || z->renewal.is_owed;

	return is_wanted && !z->renewal.is_under_way && z->state == ZOOKEEPER_SERVING
		       ? z->renewal.at_ns
		       : TIME_NEVER;
}

void zk_renewal_run(struct zookeeper *z)
{
	struct zk_renewal *renewal = &z->renewal;
	struct zookeeper_client *c;
	struct request r;

	if (z->now_ns < zk_renewal_next_tick(z))
		return;
	renewal->count = 0;
	while (renewal->count < GUESTS_RENEWED_MAX && (c = zk_list_first(z, ZK_DUE)) != NULL) {
		zk_list_remove(c, ZK_DUE);
		renewal->guests[renewal->count] = c->guest;
		renewal->clients[renewal->count++] = c;
		c->renewal_place = renewal->count;
		c->asked_ns = z->now_ns;
	}
	renewal->is_under_way = true;
	renewal->is_owed = false;
	renewal->at_ns = z->now_ns;
	z->figures->renewals++;
	r = (struct request){.kind = MESSAGE_RENEW, .renew = {renewal->count, renewal->guests}};
	(void)zk_call(z, &r, renewal);
}

/* The master names them in the order of the request, so the search mostly ends at once. */
static void refused_end(struct zk_renewal *renewal, const struct reply *r)
{
	uint32_t at = 0;

	for (uint32_t i = 0; i < r->renew.count; i++) {
		const struct wire_guest *refused = &r->renew.refused[i];

		for (uint32_t tried = 0; tried < renewal->count;
		     tried++, at = (at + 1) % renewal->count) {
			struct zookeeper_client *c = renewal->clients[at];

			if (renewal->guests[at].guest != refused->guest ||
			    renewal->guests[at].visit != refused->visit)
				continue;
			if (c == NULL)
				break;
			c->renewal_place = 0;
			renewal->clients[at] = NULL;
			/* The answer to its close is still to come. */
			if (!c->closes)
				zk_client_end(c, ZOOKEEPER_END_MOVED,
					      bytes_of_text("its session has moved or ended"));
			break;
		}
	}
}

static void renewed(struct zookeeper_client *c, int64_t at_ns)
{
	const bool is_first = c->renewed_ns == ZK_LONG_AGO_NS;

	c->renewed_ns = at_ns;
	if (is_first && c->end == ZOOKEEPER_END_NONE)
		timers_set(&c->z->timers, &c->timer, at_ns + ZK_SLACK_NS + c->timeout_ns * 2 / 3);
	if (c->unbegun != NULL)
		zk_list_add(c, ZK_AWAKE);
	if (c->out.size > 0)
		zk_list_add(c, ZK_READY);
}

void zk_renewal_answered(struct zookeeper *z, const struct reply *r)
{
	struct zk_renewal *renewal = &z->renewal;

	renewal->is_under_way = false;
	if (r->error == ERROR_OK) {
		z->znode_count = r->renew.znode_count;
		refused_end(renewal, r);
	}
	for (uint32_t i = 0; i < renewal->count; i++) {
		struct zookeeper_client *c = renewal->clients[i];

		if (c == NULL)
			continue;
		c->renewal_place = 0;
		if (r->error == ERROR_OK)
			renewed(c, renewal->at_ns);
		else
			zk_list_add(c, ZK_DUE);
	}
	if (r->error == ERROR_RESOURCE_EXHAUSTED)
		renewal->at_ns = z->now_ns + AGAIN_NS;
	else if (r->error != ERROR_OK)
		zk_root_stop(z, ZOOKEEPER_ENDED, r->error, "the cell renews no sessions: %s",
			     error_text(r->error));
}
