/*
 * Standby connections: idle connections that a user keeps for a failover (session/standby.c).
 */
#include "transport/transport_internal.h"

#include "base/clock.h"

/* A standby connection is tested after this long without a message from its server. */
#define TEST_AFTER_NS (30 * NS_PER_S)
/* The test may have to wait for its turn among many handshakes. */
#define TEST_TIMEOUT_NS (20 * NS_PER_S)

/* Such a name is left to the background lookups, because each dial would query DNS again. */
static bool lacks_address(const char *address)
{
	const struct bytes text = bytes_of_text(address);
	struct names_found found;
	struct address a;

	return address_unix_path(text) == NULL && address_parse(text, &a) == NULL &&
	       !address_is_number(&a) && !names_remembered(&a, &found);
}

void transport_standby(struct transport_user *u, const char *address, const struct request *r,
		       int64_t until_ns)
{
	struct connection *c;

	if (lacks_address(address))
		return;
	c = connection_to(u, address, 0, false);
	c->kept_until_ns = time_later(c->kept_until_ns, until_ns);
	if (c->failed || c->questions != NULL)
		return;
	if (c->heard_ns == 0 || clock_now_ns() - c->heard_ns >= TEST_AFTER_NS)
		CHECK(transport_ask(u, address, 0, 0, r, TEST_TIMEOUT_NS));
	else
		connection_settle(c);
}
