/*
 * Renews the guests of clients that were heard (G1, G2). One Renew is under way at a time, for all
 * that need one. Its time is that at which the session core got it: the lease began no earlier.
 *
 * A client trusts any bytes that it receives, so sending to a silent client needs a longer lease
 * (G8). That Renew is backdated: it extends the lease only as far as sending requires, and delays
 * the expiry of a dead client as little as possible. A Renew that is backdated by a whole lease
 * extends nothing. It only asks whether the visit is over, and subscribes to its end.
 */
#include "zookeeper/protocol/zookeeper_internal.h"

/* A client that is heard this long after its last Renew gets another. That is well within the
 * slack, so the requests of a busy client never wait, and no event waits for a punctual ping
 * (G8). */
#define RENEW_AFTER_NS (ZK_SLACK_NS / 4)
#define AGAIN_NS (50 * NS_PER_MS)
/* An extension allows sending for this long, beyond the time that it takes itself. */
#define EXTENSION_NS NS_PER_S

static int64_t later(int64_t a_ns, int64_t b_ns)
{
	return a_ns > b_ns ? a_ns : b_ns;
}

/* Returns for how long after a renewal bytes may be sent. The margin is for the network, and for
 * two clocks that drift apart by 1 % each. */
static int64_t window_ns(const struct zookeeper_client *c)
{
	const int64_t margin_ns = later(ZK_SLACK_NS / 5 + c->timeout_ns / 50, ZK_SLACK_NS / 2);

	return c->timeout_ns / 3 + ZK_SLACK_NS - margin_ns;
}

/* Returns the latest date that G2 allows for a Renew. */
static int64_t date_max_ns(const struct zookeeper_client *c)
{
	return c->heard_ns + c->timeout_ns * 2 / 3;
}

static bool is_heard_since_renewal(const struct zookeeper_client *c)
{
	return c->heard_ns > c->renewed_ns + RENEW_AFTER_NS;
}

static void renewal_need(struct zookeeper_client *c)
{
	c->waits_ns = time_earlier(c->waits_ns, c->z->now_ns);
	zk_list_add(c, ZK_DUE);
}

void zk_renewal_heard(struct zookeeper_client *c)
{
	c->heard_ns = c->z->now_ns;
	if (c->guest.guest != 0 && c->heard_ns > c->asked_ns + RENEW_AFTER_NS)
		renewal_need(c);
}

bool zk_renewal_covers(struct zookeeper_client *c)
{
	const struct zookeeper *z = c->z;

	if (z->now_ns <= c->renewed_ns + window_ns(c))
		return true;
	/* An older master counts every lease from now. */
	if (c->renewal_place == 0 &&
	    z->now_ns <= date_max_ns(c) + (z->renewal.may_backdate ? window_ns(c) : 0))
		renewal_need(c);
	return false;
}

/* A client that pings on time keeps a third of its timeout to find another gateway. One that is
 * late may wait as long for its Renew, but is disconnected before its lease ends. */
int64_t zk_renewal_overdue_ns(const struct zookeeper_client *c)
{
	const int64_t since_ns = later(time_earlier(c->waits_ns, c->z->now_ns),
				       c->renewed_ns + c->timeout_ns / 3);

	return time_earlier(since_ns + c->timeout_ns / 3 + ZK_SLACK_NS,
			    c->renewed_ns + c->timeout_ns + ZK_SLACK_NS / 2);
}

void zk_renewal_leave(struct zookeeper_client *c)
{
	if (c->renewal_place != 0)
		c->z->renewal.clients[c->renewal_place - 1] = NULL;
	c->renewal_place = 0;
}

static int64_t backdate_ns(const struct zookeeper_client *c)
{
	if (is_heard_since_renewal(c))
		return 0;
	if (c->waits_ns == TIME_NEVER)
		return c->timeout_ns + ZK_SLACK_NS;
	return later(window_ns(c) - EXTENSION_NS - 2 * c->z->renewal.latency_ns, RENEW_AFTER_NS);
}

/* Returns the client's part of the Renew that is sent now. */
static struct wire_guest renewal_ask(struct zookeeper_client *c)
{
	struct wire_guest guest = c->guest;

	guest.backdate_ns = later(backdate_ns(c), c->z->now_ns - date_max_ns(c));
	c->asked_ns = later(c->renewed_ns, c->z->now_ns - guest.backdate_ns);
	return guest;
}

int64_t zk_renewal_next_tick(const struct zookeeper *z)
{
	const bool is_wanted = z->lists[ZK_DUE] != NULL || z->renewal.is_owed;

	return is_wanted && !z->renewal.is_under_way && z->state == ZOOKEEPER_SERVING
		       ? z->renewal.at_ns
		       : TIME_NEVER;
}

/* A Renew that waits for a new master is replaced by one that includes the clients heard since.
 * They would otherwise need a second Renew, behind all the bulk calls that are sent again. */
static void stale_renewal_withdraw(struct zookeeper *z)
{
	struct zk_renewal *renewal = &z->renewal;

	if (!renewal->is_under_way || renewal->is_withdrawn || z->lists[ZK_DUE] == NULL ||
	    renewal->count == GUESTS_RENEWED_MAX || z->now_ns < renewal->at_ns + AGAIN_NS ||
	    session_calls_sent(z->session) > 0)
		return;
	renewal->is_withdrawn = renewal->is_owed = true;
	session_cancel(z->session, z->now_ns, renewal->call);
}

void zk_renewal_run(struct zookeeper *z)
{
	struct zk_renewal *renewal = &z->renewal;
	struct zookeeper_client *c;
	struct request r;

	stale_renewal_withdraw(z);
	if (z->now_ns < zk_renewal_next_tick(z))
		return;
	renewal->count = 0;
	while (renewal->count < GUESTS_RENEWED_MAX && (c = zk_list_first(z, ZK_DUE)) != NULL) {
		zk_list_remove(c, ZK_DUE);
		renewal->guests[renewal->count] = renewal_ask(c);
		renewal->clients[renewal->count++] = c;
		c->renewal_place = renewal->count;
	}
	renewal->is_under_way = true;
	renewal->is_owed = renewal->is_withdrawn = false;
	renewal->at_ns = z->now_ns;
	z->figures->renewals++;
	r = (struct request){.kind = MESSAGE_RENEW, .renew = {renewal->count, renewal->guests}};
	renewal->call = zk_call(z, &r, renewal);
}

/* A new master does not know which gateway to tell about the end of a visit, and pushes on a former
 * link may have been lost. */
static void visits_check(struct zookeeper *z)
{
	z->renewal.checks_all = false;
	if (!z->renewal.may_backdate)
		return;
	for (struct zk_link *l = z->lists[ZK_ALL]; l != NULL; l = l->next) {
		if (l->client->guest.guest != 0)
			zk_list_add(l->client, ZK_DUE);
	}
}

static void renewed(struct zookeeper_client *c, int64_t at_ns)
{
	const bool is_first = c->renewed_ns == ZK_LONG_AGO_NS;

	c->renewed_ns = later(c->renewed_ns, at_ns);
	c->waits_ns = is_heard_since_renewal(c) ? c->z->now_ns : TIME_NEVER;
	if (is_first && c->end == ZOOKEEPER_END_NONE)
		timers_set(&c->z->timers, &c->timer, at_ns + c->timeout_ns * 2 / 3);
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
		z->takes_parts = r->renew.takes_parts;
		z->ensemble = r->renew.ensemble;
		renewal->may_backdate = r->renew.backdates;
		renewal->latency_ns = z->now_ns - renewal->at_ns;
		zk_presence_revoke(z, r);
	}
	for (uint32_t i = 0; i < renewal->count; i++) {
		struct zookeeper_client *c = renewal->clients[i];

		if (c == NULL)
			continue;
		c->renewal_place = 0;
		if (r->error == ERROR_OK)
			renewed(c, renewal->at_ns - renewal->guests[i].backdate_ns);
		else
			zk_list_add(c, ZK_DUE);
	}
	if (r->error == ERROR_OK && renewal->checks_all)
		visits_check(z);
	if (r->error == ERROR_RESOURCE_EXHAUSTED)
		renewal->at_ns = z->now_ns + AGAIN_NS;
	else if (r->error != ERROR_OK && !renewal->is_withdrawn)
		zk_root_stop(z, ZOOKEEPER_ENDED, r->error, "the cell renews no sessions: %s",
			     error_text(r->error));
}
