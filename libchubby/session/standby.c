/*
 * Keeps a holder connected to every replica, so that a failover costs no handshake.
 *
 * When a master fails, all its clients need its successor within their leases. Thousands of TLS
 * handshakes take longer than that. In a large cell, a holder therefore opens those connections in
 * advance, one at a time. They carry nothing but questions for the master, so they cannot affect a
 * lease, a lock or a cache. Every replica must be able to serve all clients anyway.
 */
#include "session/search.h"

#include "wire/renewal.h"

/* Processes that hold a lock only for a moment open no further connections. */
#define STANDBY_AFTER_NS (1 * NS_PER_S)

bool session_is_holder(const struct session *s)
{
	return s->waiting.count > 0 || s->keeps_nodes || s->may_hold;
}

static uint32_t standby_count(const struct session *s)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < s->server_count; i++)
		count += s->servers[i].member && !find_is_linked(s, i);
	return count;
}

static void standby_schedule(struct session *s, int64_t least_ns)
{
	const uint32_t count = standby_count(s);
	const int64_t step_ns = renewal_standby_period_ns(s->return_within_ns) /
				(count > 0 ? count : 1);

	s->standby.at_ns = s->now_ns + least_ns + rng_between(&s->rng, step_ns / 2, step_ns);
}

/* Asks the driver to keep a connection to the next member. That lasts for three rounds, because a
 * failover interrupts one round, and the next begins after a pause. */
static void standby_visit(struct session *s)
{
	for (uint32_t i = 0; i < s->server_count; i++) {
		const uint32_t server = s->standby.next++ % s->server_count;
		struct session_action *a;

		if (!s->servers[server].member || find_is_linked(s, server))
			continue;
		a = action_add(s, SESSION_STANDBY);
		a->server = server;
		a->until_ns = s->now_ns + 3 * renewal_standby_period_ns(s->return_within_ns);
		a->request.kind = MESSAGE_FIND_MASTER;
		a->request.cell = s->config.cell;
		a->request.cell_id = cell_known(s);
		return;
	}
}

/* A client on a UNIX socket may have no certificate for the other replicas. */
static bool standby_is_useful(const struct session *s)
{
	return crowd_is_there(s) && s->link_state == LINK_LIVE && !s->seeking && !s->closing &&
	       !s->by_socket;
}

/* After a restart of the whole cell, every client needs a handshake for its session first. */
static bool has_lost_all(const struct session *s)
{
	if (s->link_state != LINK_NONE || !s->standby.has_visited)
		return false;
	for (uint32_t i = 0; i < s->server_count; i++)
		if (server_contact(s, &s->servers[i]) == CONTACT_ESTABLISHED)
			return false;
	return true;
}

void standby_tick(struct session *s)
{
	struct standby *b = &s->standby;

	b->has_held = b->has_held || session_is_holder(s);
	if (!standby_is_useful(s) || !b->has_held) {
		b->at_ns = 0;
		/* After a failover, the other clients still need the replicas' time, and more of it
		 * if this one has missed its lease, or lost all its connections. */
		if (s->state == SESSION_JEOPARDY || has_lost_all(s))
			b->pause_ns = renewal_standby_period_ns(s->return_within_ns);
	} else if (b->at_ns == 0) {
		b->next = (uint32_t)rng_below(&s->rng, s->server_count);
		standby_schedule(s, STANDBY_AFTER_NS + b->pause_ns);
		b->pause_ns = s->return_within_ns;
	} else if (s->now_ns >= b->at_ns) {
		b->pause_ns = s->return_within_ns;
		b->has_visited = true;
		standby_visit(s);
		standby_schedule(s, 0);
		b->has_held = session_is_holder(s);
	}
}

int64_t standby_next_tick(const struct session *s)
{
	return s->standby.at_ns != 0 && standby_is_useful(s) ? s->standby.at_ns : TIME_NEVER;
}
