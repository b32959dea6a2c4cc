/*
 * Races a silent connection against a new one to the same address.
 *
 * Silence may mean a network outage, a slow replica, or a firewall that has forgotten the
 * connection. Only the last needs a new connection, and in the other cases the handshakes of a
 * fleet would outlast its leases. So the calls stay on the old connection, the incumbent. The
 * challenger carries no calls, and replaces the incumbent only if the server answers it first.
 */
#include "transport/transport_internal.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>

#include "base/clock.h"
#include "base/os/tcp.h"

/* Once the network works again, both ends of the incumbent retransmit within this time. */
#define HEAD_START_NS ((TCP_BACKOFF_CAP_MS + 250) * NS_PER_MS)
/* The time that a replica gets for its answer after an outage, if the lease allows. Its own
 * direction may still be in TCP's backoff. */
#define RECOVERY_NS (3 * NS_PER_S)
#define HANDSHAKE_MIN_NS (1 * NS_PER_S)
/* How long one challenger of a large cell keeps the others waiting, if the lease allows. */
#define TURN_NS (4 * NS_PER_S)
/* An incumbent that has made progress within this time is slow, not dead. */
#define PROGRESS_NS (400 * NS_PER_MS)
/* This much of the lease is enough for a new connection with a round trip of 0.3 seconds. */
#define LAST_RESORT_NS (3500 * NS_PER_MS)

static int64_t turn_ns(const struct connection *c, int64_t now_ns)
{
	return reconnect_bound_ns(TURN_NS, c->pace.lease_end_ns, now_ns);
}

bool connection_has_unacknowledged(const struct connection *c)
{
	int bytes = 0;

	return ioctl(c->source.fd, SIOCOUTQ, &bytes) != 0 || bytes > 0;
}

/* A replica holds a question until there is a master, so after an outage only TCP's acknowledgement
 * shows that the connection works. A prompt acknowledgement proves nothing: it may come from a
 * proxy that has lost the replica. */
bool race_has_recovered(const struct connection *c)
{
	return c->was_stalled && c->pace.is_large_cell && !connection_has_unacknowledged(c);
}

bool race_call_off(struct connection *c)
{
	if (!race_has_recovered(c))
		return false;
	c->recovered_ns = clock_now_ns();
	race_heard(c);
	return true;
}

bool race_handshake_is_overdue(const struct connection *c, int64_t now_ns)
{
	const int64_t left_ns = c->pace.lease_end_ns - now_ns;

	return connection_contact(c) == CONTACT_HANDSHAKE && left_ns > 0 &&
	       now_ns - c->connected_ns >=
		       time_later(left_ns / (c->pace.is_large_cell ? 2 : 4), HANDSHAKE_MIN_NS);
}

/* In a large cell, the connections without a link take turns. Returns whether it is this one's
 * turn. If so, a predecessor that has not reached its server gives up. */
static bool turn_take(const struct connection *c, int64_t now_ns)
{
	for (struct connection *other = *c->list; other != NULL; other = other->next) {
		if (other->incumbent == NULL || other->incumbent->mux != NULL ||
		    other->dial == NULL)
			continue;
		if (other->dial->reached_ns != 0 || now_ns - other->created_ns < turn_ns(c, now_ns))
			return false;
		connection_free(other);
		break;
	}
	return true;
}

/* The server's kernel has acknowledged all requests, so the server is slow, and a new connection
 * would only add to its work. A proxy that has lost the server acknowledges too, so the connection
 * is still raced before the lease ends. The session may not ask again within its least pause. */
static bool is_only_slow(const struct connection *c, const struct reconnect_pace *pace,
			 int64_t now_ns)
{
	return pace->is_large_cell && !pace->may_use_balancer &&
	       pace->lease_end_ns - now_ns > LAST_RESORT_NS + pace->least_pause_ns &&
	       !connection_has_unacknowledged(c);
}

void race_begin(struct connection *c, struct transport_user *u)
{
	const int64_t now_ns = clock_now_ns();

	if (race_call_off(c) || is_only_slow(c, &u->pace, now_ns) ||
	    (c->heard_ns < c->recovered_ns &&
	     now_ns < c->recovered_ns + reconnect_bound_ns(RECOVERY_NS, u->pace.lease_end_ns,
							   c->recovered_ns)))
		return;
	c->is_silent = true;
	c->was_stalled = connection_has_unacknowledged(c);
	if (c->challenger != NULL && race_handshake_is_overdue(c->challenger, now_ns))
		connection_free(c->challenger);
	c->pace = u->pace;
	if (c->challenger != NULL ||
	    (u->pace.is_large_cell && c->mux == NULL && !turn_take(c, now_ns)))
		return;
	c->challenger = connection_new(u, c->address, c->place);
	c->challenger->incumbent = c;
}

int64_t race_handshake_at(const struct connection *c, int64_t reached_ns)
{
	const int64_t left_ns = c->pace.lease_end_ns - reached_ns;
	const bool follows_outage = c->incumbent != NULL && c->incumbent->was_stalled &&
				    reached_ns - c->incumbent->sent_ns > HEAD_START_NS;
	int64_t at_ns = reached_ns;

	/* Behind a balancer, the incumbent may be the only connection that leads to the master. */
	if (c->incumbent == NULL ||
	    !(c->pace.is_large_cell || (c->pace.may_use_balancer && follows_outage)))
		return at_ns;
	if (c->incumbent->is_backoff_capped)
		at_ns += left_ns > 0 ? time_earlier(HEAD_START_NS, left_ns / 2) : HEAD_START_NS;
	for (const struct connection *other = *c->list; other != NULL; other = other->next) {
		if (connection_contact(other) == CONTACT_HANDSHAKE)
			at_ns = time_later(at_ns, other->connected_ns + turn_ns(c, reached_ns));
	}
	return at_ns;
}

void race_leave(struct connection *c)
{
	struct connection *challenger = c->challenger;

	if (c->incumbent != NULL)
		c->incumbent->challenger = NULL;
	c->incumbent = c->challenger = NULL;
	if (challenger == NULL)
		return;
	/* The challenger becomes an ordinary connection, whose handshake need not wait. */
	challenger->incumbent = NULL;
	if (challenger->dial != NULL)
		timers_set(&c->transport->timers, &challenger->timer, clock_now_ns());
}

/* A firewall that has forgotten one idle connection has probably forgotten the others too. Racing
 * them one after the other would take too long. */
static void standbys_retire(const struct connection *lost)
{
	for (struct connection *c = *lost->list; c != NULL; c = c->next) {
		if (c->kept_until_ns > lost->sent_ns && c->mux == NULL && c->heard_ns != 0 &&
		    c->heard_ns < lost->sent_ns)
			c->retired = true;
	}
}

void race_heard(struct connection *c)
{
	struct connection *incumbent = c->incumbent;

	c->is_silent = c->was_stalled = false;
	if (c->challenger != NULL)
		connection_free(c->challenger);
	if (incumbent == NULL || connection_contact(c) != CONTACT_ESTABLISHED)
		return;
	race_leave(c);
	if (connection_progress_ns(incumbent) >
	    time_later(c->created_ns, c->heard_ns - PROGRESS_NS)) {
		c->retired = true;
		return;
	}
	if (incumbent->mux == NULL)
		standbys_retire(incumbent);
	c->kept_until_ns = incumbent->kept_until_ns;
	c->served = incumbent->served;
	incumbent->retired = incumbent->is_replaced = true;
	incumbent->cause = ERROR_DEADLINE_EXCEEDED;
	connection_fail(incumbent, "a connection to it stopped responding, and was replaced");
}
