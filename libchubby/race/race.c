#include "race/race.h"

#include <stddef.h>

#define HANDSHAKE_MIN_NS (1 * NS_PER_S)
/* How long one challenger of a large cell keeps the others waiting, if the lease allows. */
#define TURN_NS (4 * NS_PER_S)
/* An incumbent that has made progress within this time is slow, not dead. */
#define PROGRESS_NS (400 * NS_PER_MS)
/* This much of the lease is enough for a new connection with a round trip of 0.3 seconds. */
#define LAST_RESORT_NS (3500 * NS_PER_MS)
/* A standby connection that is silent for longer is not merely slow. Its session may never run
 * short of lease. A link is exempt, because the master holds its KeepAlives on purpose. */
#define SLOW_MOST_NS (10 * NS_PER_S)

void race_doubt(struct race *r)
{
	r->is_silent = true;
}

void race_heard(struct race *r)
{
	r->is_silent = r->was_stalled = false;
}

/* A replica holds a question until there is a master, so after an outage only TCP's acknowledgement
 * shows that the connection works. A prompt acknowledgement proves nothing: it may come from a
 * proxy that has lost the replica. */
bool race_call_off(struct race *r, const struct race_facts *incumbent)
{
	if (!r->was_stalled || !incumbent->pace.is_large_cell || incumbent->has_unacknowledged)
		return false;
	race_heard(r);
	return true;
}

bool race_handshake_is_overdue(const struct race_facts *c, int64_t now_ns)
{
	const int64_t left_ns = c->pace.lease_end_ns - now_ns;

	return c->contact == CONTACT_HANDSHAKE && left_ns > 0 &&
	       now_ns - c->connected_ns >= time_later(left_ns / 4, HANDSHAKE_MIN_NS);
}

/* The server's kernel has acknowledged all requests, so the server is slow, and a new connection
 * would only add to its work. A proxy that has lost the server acknowledges too, so the connection
 * is still raced in the end. The session may not ask again within its least pause. */
static bool is_only_slow(const struct race_facts *c, const struct reconnect_pace *pace,
			 int64_t now_ns)
{
	return pace->is_large_cell && !pace->may_use_balancer && !c->has_unacknowledged &&
	       (c->has_link || c->sent_ns <= c->heard_ns ||
		now_ns - c->sent_ns < SLOW_MOST_NS + pace->least_pause_ns) &&
	       pace->lease_end_ns - now_ns > LAST_RESORT_NS + pace->least_pause_ns;
}

struct race_actions race_begin(struct race *r, const struct race_field *field,
			       const struct reconnect_pace *pace, int64_t now_ns)
{
	const struct race_facts *c = field->incumbent, *rival = field->rival;
	struct race_actions a = {.is_racing = true};

	if (race_call_off(r, c))
		return (struct race_actions){.closes_challenger = field->challenger != NULL};
	if (is_only_slow(c, pace, now_ns))
		return (struct race_actions){0};
	r->is_silent = true;
	r->was_stalled = c->has_unacknowledged;
	if (field->challenger != NULL) {
		if (!race_handshake_is_overdue(field->challenger, now_ns))
			return a;
		a.closes_challenger = true;
	}
	/* In a large cell, the connections without a link take turns. A predecessor that has not
	 * reached its server in its turn gives up. */
	if (pace->is_large_cell && !c->has_link && rival != NULL) {
		if (rival->reached_ns != 0 ||
		    now_ns - rival->created_ns <
			    reconnect_bound_ns(TURN_NS, pace->lease_end_ns, now_ns))
			return a;
		a.closes_rival = true;
	}
	a.opens_challenger = true;
	return a;
}

int64_t race_handshake_at(const struct race *r, const struct race_facts *incumbent,
			  const struct race_facts *challenger)
{
	const struct reconnect_pace *pace = &challenger->pace;
	const int64_t reached_ns = challenger->reached_ns;
	const int64_t left_ns = pace->lease_end_ns - reached_ns;
	const bool follows_outage = r->was_stalled &&
				    reached_ns - incumbent->sent_ns > RACE_HEAD_START_NS;

	/* Behind a balancer, the incumbent may be the only connection that leads to the master. */
	if (!pace->is_large_cell && !(pace->may_use_balancer && follows_outage))
		return reached_ns;
	return reached_ns +
	       (left_ns > 0 ? time_earlier(RACE_HEAD_START_NS, left_ns / 2) : RACE_HEAD_START_NS);
}

bool race_is_won(const struct race_facts *challenger, int64_t progress_ns)
{
	return progress_ns <=
	       time_later(challenger->created_ns, challenger->heard_ns - PROGRESS_NS);
}

/* A firewall that has forgotten one idle connection has probably forgotten the others too. Racing
 * them one after the other would take too long. */
bool race_retires(const struct race_facts *lost, const struct race_facts *other)
{
	return !lost->has_link && !other->has_link && other->kept_until_ns > lost->sent_ns &&
	       other->heard_ns != 0 && other->heard_ns < lost->sent_ns;
}
