/*
 * Judges the ends of guests, and what their clients believe.
 *
 * A client that believes in its session is right, and no two believe in one lock. No session ends
 * earlier than its timeout after a request that was answered. While the master stays, none ends
 * more than two seconds later than its timeout after the client's last bytes, unless a gateway has
 * extended its lease in order to send. Extensions add at most two thirds of the timeout.
 */
#include "checks/convergence.h"
#include "gateways/internal.h"

#include <stdio.h>

#define LEASE_BEYOND_TIMEOUT_NS NS_PER_S
#define LATE_MAX_NS (2 * NS_PER_S)
/* A Visit, a Renew that waits for another, and an end cross the longest distance so many times. */
#define CROSSINGS 10

struct zk_guest *zk_guest_find(const struct world *w, uint64_t id)
{
	struct zk_guest *g;

	HASH_FIND(hh, w->gateways->guests, &id, sizeof(id), g);
	return g;
}

static int64_t later(int64_t a_ns, int64_t b_ns)
{
	return a_ns > b_ns ? a_ns : b_ns;
}

/* ---- beliefs -------------------------------------------------------------------------------- */

static bool believes_in_lock(const struct world *w, const struct zk_client *c)
{
	return c->lock.step == LOCK_STEP_HOLDS && zk_client_believes(w, c);
}

/* The master's clock may be fast, and the gateway's slow. */
static int64_t drift_ns(const struct world *w, const struct zk_guest *g)
{
	return (g->timeout_ns + 2 * NS_PER_S) / 1000000 * w->options->profile->drift_ppm;
}

/* Checks what would happen if nothing got through from now on, which is rare in a run. */
static void lease_check(struct world *w, const struct zk_client *c)
{
	const struct zk_guest *g = c->guest;
	const int64_t until_ns = g->renewed_ns + g->timeout_ns + LEASE_BEYOND_TIMEOUT_NS;

	if (g->closes)
		return;
	if (until_ns < g->asked_ns + g->timeout_ns - drift_ns(w, g))
		sim_fail(w, "z%u gets an answer, and its lease is shorter than its timeout",
			 c->index);
	if (until_ns < w->now_ns + 2 * g->timeout_ns / 3)
		sim_fail(w, "z%u gets bytes that it trusts beyond its lease", c->index);
}

static void end_check(struct world *w, const struct zk_guest *g)
{
	/* A gateway has a guest of its own for a moment, which no client knows. */
	if (g->ended_ns == 0 || g->closes || g->last_connection == 0)
		return;
	if (g->client != NULL && zk_client_believes(w, g->client))
		sim_fail(w, "z%u believes in session %llu, which has ended", g->client->index,
			 (unsigned long long)g->id);
	if (g->ended_ns < g->asked_ns + g->timeout_ns - drift_ns(w, g))
		sim_fail(w,
			 "session %llu has a timeout of %lld ms, and ends %lld ms after a request",
			 (unsigned long long)g->id, (long long)(g->timeout_ns / NS_PER_MS),
			 (long long)((g->ended_ns - g->asked_ns) / NS_PER_MS));
}

void zk_check_belief(struct world *w, struct zk_client *c, int64_t asked_ns)
{
	c->guest->asked_ns = later(c->guest->asked_ns, asked_ns);
	end_check(w, c->guest);
	lease_check(w, c);
	for (uint32_t i = 0; i < SIM_ZK_CLIENTS && believes_in_lock(w, c); i++) {
		const struct zk_client *other = &w->gateways->clients[i];

		if (other != c && believes_in_lock(w, other) &&
		    other->lock.parent == c->lock.parent)
			sim_fail(w, "z%u and z%u both believe that they hold %s", c->index, i,
				 c->lock.parent->path);
	}
}

/* Checks that operators see the holder of a recipe's lock. */
static void shown_check(struct world *w, const struct cell *cell, const struct zk_client *c)
{
	char path[APP_PATH_BYTES];
	const struct node *n;

	snprintf(path, sizeof(path), SIM_ZK_ROOT "%.3s", c->lock.parent->path);
	n = cell_node_at(cell, bytes_of_text(path));
	if (n == NULL || n->lock == NULL || n->lock->holder_count != 1 ||
	    n->lock->holders[0].session.n != c->guest->id)
		sim_fail(w, "z%u holds %s, and the cell does not show that", c->index, path);
}

/* ---- the canon ------------------------------------------------------------------------------ */

void sim_gateways_request(struct world *w, const struct request *r)
{
	for (uint32_t i = 0; r->kind == MESSAGE_RENEW && i < r->renew.count; i++) {
		struct zk_guest *g = zk_guest_find(w, r->renew.guests[i].guest);
		const int64_t date_ns = w->now_ns - r->renew.guests[i].backdate_ns;

		if (g == NULL)
			continue;
		g->renewed_ns = later(g->renewed_ns, date_ns);
		if (date_ns < w->now_ns)
			g->extended_ns = later(g->extended_ns, date_ns);
	}
}

static void guest_add(struct world *w, const struct session *s)
{
	struct zk_guest *g = mem_zalloc(sizeof(*g));

	g->id = s->id.n;
	g->timeout_ns = s->lease_ns - LEASE_BEYOND_TIMEOUT_NS;
	g->heard_ns = w->now_ns;
	HASH_ADD(hh, w->gateways->guests, id, sizeof(g->id), g);
	w->gateways->tally.sessions++;
}

/* Returns whether nothing but a change of the master delays the cell's work. */
static bool ends_are_timed(const struct world *w)
{
	return w->options->profile->loss_ppm == 0;
}

static void guest_ended(struct world *w, struct zk_guest *g, bool has_expired)
{
	struct sim_gateways *all = w->gateways;

	if (g == NULL || g->ended_ns != 0)
		return;
	g->ended_ns = w->now_ns;
	all->tally.expired += has_expired;
	all->tally.timed += has_expired && ends_are_timed(w) &&
			    g->heard_ns >= later(g->excused_ns, all->masterless_ns);
	end_check(w, g);
}

/* Checks that the end of a session deletes all its ephemeral nodes in one entry. */
static void atomic_end_check(struct world *w, const struct cell *c, const struct entry *e,
			     const struct outcome *o)
{
	if (!e->ends_guests_atomically || e->kind == ENTRY_CONTINUE ||
	    cell_session(c, e->session) == NULL)
		return;
	for (uint32_t i = 0; i < o->effect_count; i++) {
		if (o->effects[i].kind == EFFECT_NODE_DELETED)
			sim_fail(w, "session %llu ends, and loses only some of its nodes",
				 (unsigned long long)e->session.n);
	}
}

void sim_gateways_applied(struct world *w, const struct cell *c, const struct entry *e,
			  const struct outcome *o)
{
	if (w->gateways == NULL)
		return;
	zk_check_applied(w, c, o);
	atomic_end_check(w, c, e, o);
	for (uint32_t i = 0; i < o->effect_count; i++) {
		const struct effect *f = &o->effects[i];

		if (f->kind == EFFECT_SESSION_CREATED && cell_session(c, f->session)->guest != NULL)
			guest_add(w, cell_session(c, f->session));
		else if (f->kind == EFFECT_SESSION_ENDING || f->kind == EFFECT_SESSION_ENDED)
			guest_ended(w, zk_guest_find(w, f->session.n),
				    f->reason == SESSION_END_EXPIRED);
		else if (f->kind == EFFECT_EPOCH)
			w->gateways->masterless_ns = w->now_ns;
	}
	if (e->kind == ENTRY_VISIT && o->result.error == ERROR_OK)
		zk_guest_find(w, o->result.session.n)->visits++;
	for (uint32_t i = 0; i < SIM_ZK_CLIENTS && !cell_has_unfinished(c); i++) {
		if (believes_in_lock(w, &w->gateways->clients[i]))
			shown_check(w, c, &w->gateways->clients[i]);
	}
}

/* ---- liveness ------------------------------------------------------------------------------- */

/* Neither a new master nor a busy one disconnects a client. But a replica that has just started
 * may not know the answers to the last changes. */
void zk_check_failure(struct world *w, const struct zk_connection *k)
{
	const struct zk_guest *g = k->guest;

	if (g != NULL && (g->ended_ns != 0 || g->visits > k->visits_before + 1))
		return;
	for (uint32_t i = 0; i < w->host_count; i++) {
		const struct host *h = &w->hosts[i];

		if (h->epoch.n != 0 && h->started_ns > 0 && h->started_ns >= k->opened_ns)
			return;
	}
	if (ends_are_timed(w))
		sim_fail(w, "connection %llu is closed for a call that fails without cause",
			 (unsigned long long)k->id);
}

void sim_gateways_probe(struct world *w)
{
	struct sim_gateways *all = w->gateways;

	if (all == NULL || !ends_are_timed(w))
		return;
	if (sim_serving(w) == NULL)
		all->masterless_ns = w->now_ns;
	for (const struct zk_guest *g = all->guests; g != NULL; g = g->hh.next) {
		const int64_t heard_ns = later(later(g->heard_ns, g->excused_ns),
					       all->masterless_ns);
		const int64_t since_ns = time_earlier(later(heard_ns, g->extended_ns),
						      heard_ns + 2 * g->timeout_ns / 3);

		if (g->ended_ns == 0 &&
		    w->now_ns - since_ns >
			    g->timeout_ns + LATE_MAX_NS + CROSSINGS * w->distance.longest_ns)
			sim_fail_bound(
				w, "session %llu has a timeout of %lld ms, and lives after %lld ms",
				(unsigned long long)g->id, (long long)(g->timeout_ns / NS_PER_MS),
				(long long)((w->now_ns - since_ns) / NS_PER_MS));
	}
}

/* A client pings for ever, so it has been served once a request after the workload is answered. */
static bool is_served(const struct world *w, const struct zk_client *c)
{
	return zk_client_believes(w, c) && c->pending_count == 0 &&
	       later(c->guest->asked_ns, c->guest->pinged_ns) > w->options->until_ns;
}

void sim_gateways_pending(struct world *w)
{
	for (uint32_t i = 0; w->gateways != NULL && i < SIM_ZK_CLIENTS; i++) {
		struct zk_client *c = &w->gateways->clients[i];
		const struct zk_node *n;

		if (!is_served(w, c))
			sim_pending(w, "z%u is not served", i);
		else if (zk_owed(w, c, sim_checker_head(w->checker), &n) != NULL)
			sim_pending(w, "z%u is not notified of a change at %s", i, n->path);
	}
}
