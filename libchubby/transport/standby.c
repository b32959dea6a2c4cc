/*
 * Standby connections: idle connections that a user keeps for a failover (session/standby.c).
 */
#include "transport/transport_internal.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"

/* A standby connection is tested after this long without a message from its server. */
#define TEST_AFTER_NS (30 * NS_PER_S)
/* The test may have to wait for its turn among many handshakes. */
#define TEST_TIMEOUT_NS (20 * NS_PER_S)

void transport_standby(struct transport_user *u, const char *address, const struct request *r,
		       int64_t until_ns)
{
	struct connection *c = connection_to(u, address, 0, false);

	c->kept_until_ns = time_later(c->kept_until_ns, until_ns);
	if (c->failed || c->questions != NULL)
		return;
	if (c->heard_ns == 0 || clock_now_ns() - c->heard_ns >= TEST_AFTER_NS)
		CHECK(transport_ask(u, address, 0, 0, r, TEST_TIMEOUT_NS));
	else
		connection_settle(c);
}

void standby_was_silent(const struct connection *c, int64_t asked_ns)
{
	struct transport *t = c->transport;

	if (c->kept_until_ns <= asked_ns || c->connected_ns > asked_ns || c->heard_ns == 0)
		return;
	snprintf(t->silent_address, sizeof(t->silent_address), "%s", c->address);
	t->silent_since_ns = asked_ns;
}

/*
 * If a server answers on a new connection but not on the old one, a firewall has probably forgotten
 * the other idle connections too. Silence alone proves nothing: the server may be overloaded, and
 * replacing all standby connections would then make that worse.
 */
void standby_note_answer(const struct connection *c)
{
	struct transport *t = c->transport;

	if (c->connected_ns <= t->silent_since_ns || strcmp(c->address, t->silent_address) != 0)
		return;
	t->silent_address[0] = '\0';
	for (struct connection *other = *c->list; other != NULL; other = other->next) {
		if (other->kept_until_ns > t->silent_since_ns && other->mux == NULL &&
		    other->heard_ns != 0 && other->heard_ns < t->silent_since_ns &&
		    clock_now_ns() - t->silent_since_ns < TEST_TIMEOUT_NS)
			other->retired = true;
	}
}
