/*
 * Races connections: gives race/race.h the facts about them, and performs its decisions.
 */
#include "transport/transport_internal.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>

#include "base/clock.h"
#include "base/os/tcp.h"

_Static_assert(RACE_HEAD_START_NS > TCP_BACKOFF_CAP_MS * NS_PER_MS, "a retransmission comes first");

bool connection_has_unacknowledged(const struct connection *c)
{
	int bytes = 0;

	return ioctl(c->source.fd, SIOCOUTQ, &bytes) != 0 || bytes > 0;
}

static struct race_facts facts_of(const struct connection *c)
{
	return (struct race_facts){
		.pace = c->pace,
		.contact = connection_contact(c),
		.has_link = c->mux != NULL,
		.has_unacknowledged = c->source.fd < 0 || connection_has_unacknowledged(c),
		.created_ns = c->created_ns,
		.reached_ns = c->dial != NULL ? c->dial->reached_ns : 0,
		.connected_ns = c->connected_ns,
		.heard_ns = c->heard_ns,
		.sent_ns = c->sent_ns,
		.kept_until_ns = c->kept_until_ns,
	};
}

bool racing_call_off(struct connection *c)
{
	const struct race_facts facts = facts_of(c);

	if (!race_call_off(&c->race, &facts))
		return false;
	if (c->challenger != NULL)
		connection_free(c->challenger);
	return true;
}

bool racing_handshake_is_overdue(const struct connection *c, int64_t now_ns)
{
	const struct race_facts facts = facts_of(c);

	return race_handshake_is_overdue(&facts, now_ns);
}

/* See struct race_field. */
static struct connection *rival_of(const struct connection *c)
{
	struct connection *other = *c->list;

	while (other != NULL && (other->incumbent == NULL || other->incumbent == c ||
				 other->incumbent->mux != NULL || other->dial == NULL))
		other = other->next;
	return other;
}

static const struct race_facts *facts_if_any(const struct connection *c, struct race_facts *room)
{
	if (c == NULL)
		return NULL;
	*room = facts_of(c);
	return room;
}

void racing_begin(struct connection *c, struct transport_user *u)
{
	struct connection *rival = rival_of(c);
	struct race_facts facts[3];
	const struct race_field field = {facts_if_any(c, &facts[0]),
					 facts_if_any(c->challenger, &facts[1]),
					 facts_if_any(rival, &facts[2])};
	const struct race_actions a = race_begin(&c->race, &field, &u->pace, clock_now_ns());

	if (a.is_racing)
		c->pace = u->pace;
	if (a.closes_challenger)
		connection_free(c->challenger);
	if (a.closes_rival)
		connection_free(rival);
	if (!a.opens_challenger)
		return;
	c->challenger = connection_new(u, c->address, c->place);
	c->challenger->incumbent = c;
}

int64_t racing_handshake_at(const struct connection *c)
{
	struct race_facts incumbent, challenger;

	if (c->incumbent == NULL)
		return 0;
	incumbent = facts_of(c->incumbent);
	challenger = facts_of(c);
	return race_handshake_at(&c->incumbent->race, &incumbent, &challenger);
}

void racing_leave(struct connection *c)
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

static void replace(struct connection *incumbent, struct connection *winner)
{
	const struct race_facts lost = facts_of(incumbent);

	for (struct connection *c = *incumbent->list; c != NULL; c = c->next) {
		const struct race_facts other = facts_of(c);

		c->retired = c->retired || race_retires(&lost, &other);
	}
	winner->kept_until_ns = incumbent->kept_until_ns;
	winner->served = incumbent->served;
	incumbent->retired = incumbent->is_replaced = true;
	incumbent->cause = ERROR_DEADLINE_EXCEEDED;
	connection_fail(incumbent, "a connection to it stopped responding, and was replaced");
}

void racing_heard(struct connection *c)
{
	struct connection *incumbent = c->incumbent;
	struct race_facts challenger;

	race_heard(&c->race);
	if (c->challenger != NULL)
		connection_free(c->challenger);
	if (incumbent == NULL || connection_contact(c) != CONTACT_ESTABLISHED)
		return;
	racing_leave(c);
	challenger = facts_of(c);
	if (race_is_won(&challenger, connection_progress_ns(incumbent)))
		replace(incumbent, c);
	else
		c->retired = true;
}
