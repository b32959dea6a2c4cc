/*
 * Delays a requested shutdown while the quorum needs this replica (the setting stop-wait).
 *
 *   WAITING ──a quorum of other voters is healthy──► CLAIMED ──that quorum confirms──► RELEASED
 *      ▲                                                │
 *      └──a voter fails, or a lower id claims too───────┘
 *
 * admin/replicas/quorum.h defines a healthy quorum.
 *
 * A claim is gossiped, and nobody counts on a replica that has claimed. A peer confirms with any
 * gossip that it sent after the claim began. Among replicas that stop concurrently, the last one to
 * claim therefore sees all other claims, and leaves a quorum. test/model/stop.c checks this.
 *
 * In a large cell, a stop also waits while clients are connecting to a replica that has just
 * started or been elected. Another failover would otherwise add to their handshakes. That wait is
 * limited to a minute, unless stop-wait-standbys is set.
 *
 * Only availability depends on these rules: consensus is safe whenever a replica stops.
 */
#include "engine_internal.h"

#include <stdio.h>
#include <string.h>

#include "wire/renewal.h"

#define CHECK_EVERY_NS (20 * NS_PER_MS)
/* A shorter silence of a peer, or a shorter outage, is no reason to give up on the quorum. */
#define OUTAGE_NS (10 * NS_PER_S)
/* A peer's echo of this replica's clock may be ahead by this much, because clocks drift. */
#define ECHO_ERROR_NS (50 * NS_PER_MS)

/* The replicas as a stop sees them. The sets are those of admin/replicas/quorum.h. */
struct tally {
	struct quorum_view view; /* only a peer that has claimed a stop is `stopping` */
	uint32_t unconfirmed;    /* have not gossiped since this replica's claim */
	uint32_t yielding;       /* have a claim of lower priority */
};

static bool is_voter(const struct paxos_membership *m, struct replica_id replica)
{
	for (uint32_t i = 0; i < m->count; i++) {
		if (replica_equal(m->members[i].replica, replica))
			return m->members[i].voting;
	}
	return false;
}

static bool has_confirmed(const struct stop_wait *s, const struct engine_peer *p)
{
	/* The oldest versions do not echo the clock, but they never claim a stop either. */
	if (p->gossip.sent_ns == 0)
		return p->heard_ns > s->claimed_ns + GOSSIP_EVERY_NS;
	return p->gossip.echo_ns > s->claimed_ns + ECHO_ERROR_NS;
}

static struct tally tally_of(struct engine *e, int64_t now_ns)
{
	const struct stop_wait *s = &e->stop_wait;
	struct tally t = {.view = quorum_view_of(e, now_ns)};

	for (uint32_t i = 0; i < t.view.count; i++) {
		struct quorum_replica *r = &t.view.replicas[i];
		const struct engine_peer *p = engine_peer(e, r->id);

		if (p == NULL)
			continue;
		r->unreachable |= !p->told;
		r->behind |= p->gossip.chosen < s->goal.n;
		r->stopping = p->gossip.stop_claimed;
		t.unconfirmed |= has_confirmed(s, p) ? 0 : 1u << i;
		t.yielding |= r->stopping && r->id.n > e->config.self.n ? 1u << i : 0;
	}
	return t;
}

/* Returns whether a quorum would remain if the claims of lower priority were withdrawn. */
static bool holds_if_others_yield(const struct tally *t, uint32_t voters, uint32_t self)
{
	struct quorum_view view = t->view;

	for (uint32_t i = 0; i < view.count; i++)
		view.replicas[i].stopping &= (t->yielding >> i & 1) == 0;
	return quorum_judge(&view, voters, self).holds;
}

bool engine_is_settling(const struct engine *e, int64_t now_ns)
{
	return e->master != NULL && master_clients_settle(e->master, now_ns);
}

/* Returns a voter to which clients are still connecting, or 0. The standby connections to this
 * replica do not matter, since it is about to stop. */
static uint32_t settling_voter(const struct engine *e, const struct paxos_membership *m,
			       int64_t now_ns)
{
	const struct stop_wait *s = &e->stop_wait;

	if (!s->waits_for_standbys && now_ns - s->asked_ns >= RENEWAL_SETTLE_MAX_NS)
		return 0;
	for (uint32_t i = 0; i < e->peer_count; i++) {
		const struct engine_peer *p = &e->peers[i];

		if (is_voter(m, p->replica) && engine_peer_is_alive(p, now_ns) && p->told &&
		    (p->gossip.settling || (s->waits_for_standbys && p->gossip.awaits_standbys)) &&
		    !p->gossip.stop_claimed)
			return p->replica.n;
	}
	return e->epoch.n != 0 && engine_is_settling(e, now_ns) ? e->config.self.n : 0;
}

/* Returns the phase that this membership allows next. For WAITING it also writes the reason. */
static enum stop_phase phase_allowed(struct engine *e, const struct paxos_membership *m,
				     int64_t now_ns, char ret_why[TROUBLE_BYTES])
{
	const bool has_claimed = e->stop_wait.phase == STOP_CLAIMED;
	const struct tally t = tally_of(e, now_ns);
	const uint32_t voters = quorum_view_voters(&t.view, m);
	const uint32_t self = quorum_set_of(&t.view, e->config.self);
	const struct quorum_verdict v = quorum_judge(&t.view, voters, self);
	const uint32_t settling = settling_voter(e, m, now_ns);

	if (!is_voter(m, e->config.self) ||
	    (has_claimed && quorum_judge(&t.view, voters, self | t.unconfirmed).holds))
		return STOP_RELEASED;
	if (!has_claimed && v.holds && settling != 0) {
		(void)snprintf(ret_why, TROUBLE_BYTES,
			       "shutdown is delayed while clients are connecting to replica %u",
			       settling);
		return STOP_WAITING;
	}
	if (v.holds || (has_claimed && holds_if_others_yield(&t, voters, self)))
		return STOP_CLAIMED;
	(void)snprintf(ret_why, TROUBLE_BYTES,
		       "shutdown is delayed because the quorum needs this replica: %s",
		       v.links_matter        ? "the other voters do not reach each other"
		       : v.reason[0] != '\0' ? v.reason
					     : "the cell has too few voters");
	return STOP_WAITING;
}

static bool are_all_stopping(const struct engine *e, int64_t now_ns)
{
	for (uint32_t i = 0; i < e->peer_count; i++) {
		const struct engine_peer *p = &e->peers[i];

		if (is_voter(&e->member_list.history.now, p->replica) && p->heard_ns != 0 &&
		    now_ns - p->heard_ns < OUTAGE_NS && !(p->told && p->gossip.stop_asked))
			return false;
	}
	return true;
}

/* Returns why the replica stops regardless of the quorum, or NULL. */
static const char *why_not_wait(const struct engine *e, int64_t now_ns)
{
	const enum paxos_role role = paxos_role(e->paxos);

	if (role == PAXOS_LOST || role == PAXOS_UNVETTED || e->diverged ||
	    engine_state(e) == WIRE_REPLICA_FAILED || members_self_removed(e))
		return "this replica does not participate in the cell";
	if (now_ns - time_later(e->health.committing_ns, e->started_ns) >
	    OUTAGE_NS + 2 * e->config.lease_ns)
		return "this replica is not part of a working quorum";
	if (are_all_stopping(e, now_ns))
		return "all reachable voters are stopping";
	return now_ns >= e->stop_wait.until_ns ? "stop-wait has expired" : NULL;
}

static void phase_set(struct engine *e, enum stop_phase phase, int64_t now_ns)
{
	struct stop_wait *s = &e->stop_wait;

	if (phase > s->phase)
		e->gossip_at_ns = now_ns;
	if (phase == STOP_CLAIMED && s->phase != STOP_CLAIMED)
		s->claimed_ns = now_ns;
	if (phase != STOP_WAITING)
		s->why[0] = '\0';
	s->phase = phase;
}

void stop_wait_tick(struct engine *e, int64_t now_ns)
{
	const struct paxos_history *h = &e->member_list.history;
	struct stop_wait *s = &e->stop_wait;
	enum stop_phase phase, next;
	char why[TROUBLE_BYTES];
	const char *reason;

	if (now_ns < stop_wait_next_tick(s))
		return;
	s->check_at_ns = now_ns + CHECK_EVERY_NS;
	if (s->phase == STOP_WAITING)
		s->goal = e->told_applied[0];
	next = phase_allowed(e, &h->next, now_ns, why);
	phase = phase_allowed(e, &h->now, now_ns, why);
	phase = next < phase ? next : phase;
	reason = why_not_wait(e, now_ns);
	if (phase == STOP_RELEASED) {
		engine_note(e, ENGINE_INFO, "the quorum does not need this replica");
	} else if (reason != NULL) {
		engine_note(e, ENGINE_WARNING, "shutdown proceeds: %s", reason);
		phase = STOP_RELEASED;
	} else if (phase == STOP_WAITING && strcmp(why, s->why) != 0) {
		(void)snprintf(s->why, sizeof(s->why), "%s", why);
		engine_note(e, ENGINE_WARNING,
			    "%s. It stops in at most %lld s, or on SIGINT or a second SIGTERM", why,
			    (long long)((s->until_ns - now_ns) / NS_PER_S) + 1);
	}
	phase_set(e, phase, now_ns);
}

int64_t stop_wait_next_tick(const struct stop_wait *s)
{
	return s->phase == STOP_WAITING || s->phase == STOP_CLAIMED ? s->check_at_ns : TIME_NEVER;
}

void stop_wait_tell(const struct engine *e, const struct engine_peer *to, int64_t now_ns,
		    struct codec_gossip *g)
{
	const struct paxos_membership *m = &e->member_list.history.now;
	uint32_t reached = 1;

	for (uint32_t i = 0; i < e->peer_count; i++) {
		const struct engine_peer *p = &e->peers[i];

		reached += p != to && is_voter(m, p->replica) && engine_peer_is_alive(p, now_ns);
	}
	g->stop_asked = e->stop_wait.phase != STOP_NONE;
	g->stop_claimed = e->stop_wait.phase >= STOP_CLAIMED;
	g->settling = engine_is_settling(e, now_ns);
	g->awaits_standbys = e->master != NULL && master_awaits_standbys(e->master, now_ns);
	/* Older versions read this instead of `unheard`. */
	g->needs_receiver = reached < membership_majority(m);
}

void engine_stop_ask(struct engine *e, struct engine_time at, int64_t wait_ns,
		     bool waits_for_standbys)
{
	const bool waits = wait_ns > 0 && e->stop_wait.phase == STOP_NONE;

	e->stop_wait.waits_for_standbys = waits_for_standbys;
	e->stop_wait.until_ns = at.now_ns + wait_ns;
	e->stop_wait.check_at_ns = e->stop_wait.asked_ns = at.now_ns;
	phase_set(e, waits ? STOP_WAITING : STOP_RELEASED, at.now_ns);
}

bool engine_stop_is_delayed(const struct engine *e)
{
	return stop_wait_next_tick(&e->stop_wait) != TIME_NEVER;
}

bool engine_may_stop(const struct engine *e)
{
	return e->stop_wait.phase == STOP_RELEASED;
}
