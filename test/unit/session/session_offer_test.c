/* An Offer keeps its place in the line across a failover, and leaves it when it is cancelled. */
#include "session_fixture.h"

static uint64_t wait_for_offer(struct client *c)
{
	const struct request r = {.kind = MESSAGE_OFFER,
				  .offer = {.path = bytes_of_text("/ls/local/s"),
					    .slots = 1,
					    .wait_ns = 30 * NS_PER_S,
					    .waited_ns = 5 * NS_PER_S}};
	const uint64_t id = session_call(c->s, c->now,
					 &(struct session_request){.request = &r,
								   .deadline_ns = TIME_NEVER,
								   .wait_until_ns = c->now +
										    r.offer.wait_ns,
								   .context = c});

	look(c);
	return id;
}

static void a_resent_offer_carries_the_time_waited(void **state)
{
	const struct session_action *copy;
	struct connected at_link;
	struct client c;
	int64_t began_ns;
	uint64_t id;

	(void)state;
	begin(&c);
	at_link = client_connect(&c);
	began_ns = c.now;
	id = wait_for_offer(&c);
	assert_int_equal(sent(&c, MESSAGE_OFFER)->request.offer.waited_ns, 5 * NS_PER_S);
	c.now += NS_PER_S;
	at_link = fail_over(&c, at_link, "b:1", 20);
	kept_alive(&c, &at_link, 0, LEASE, 20);
	copy = sent(&c, MESSAGE_OFFER);
	assert_int_equal(copy->request.offer.waiter, id);
	assert_int_equal(copy->request.offer.waited_ns, 5 * NS_PER_S + c.now - began_ns);
	assert_int_equal(copy->request.offer.wait_ns, 30 * NS_PER_S - (c.now - began_ns));
	message(&c, at_link.link, copy->call_id,
		&(struct reply){.kind = MESSAGE_OFFER, .offer.number = 1});
	assert_int_equal(done(&c, &c)->reply.offer.number, 1);
	end(&c);
}

static void cancelling_sends_a_withdrawal(void **state)
{
	struct client c;
	uint64_t id;

	(void)state;
	begin(&c);
	(void)client_connect(&c);
	id = wait_for_offer(&c);
	session_cancel(c.s, c.now, id);
	look(&c);
	assert_int_equal(done(&c, &c)->reply.error, ERROR_CANCELLED);
	assert_true(sent(&c, MESSAGE_OFFER)->request.offer.withdraws);
	assert_int_equal(sent(&c, MESSAGE_OFFER)->request.offer.waiter, id);
	end(&c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_resent_offer_carries_the_time_waited),
		cmocka_unit_test(cancelling_sends_a_withdrawal),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
