/* The master offers each free slot to one waiter, in order of arrival, and for a limited time. */
#include "lines_world.h"

#define SLOT SEMAPHORE "/slot-1"

static void waiters_are_served_in_order(void **state)
{
	struct world *w = *state;
	struct session_id holder = hold(w, SLOT);
	const struct waiter *line[3] = {NULL};
	struct request returning = offer_request_for(w, SEMAPHORE);

	line[1] = join(w, SEMAPHORE);
	line[2] = join(w, SEMAPHORE);
	returning.offer.waited_ns = NS_PER_S;
	line[0] = join_with(w, returning);
	/* Each release ends the open offer, long before its time is over. */
	for (int i = 0; i < 3; i++) {
		for (int j = i; j < 3; j++)
			assert_int_equal(offered(line[j]), HELD);
		leave(w, holder);
		assert_int_equal(offered(line[i]), 1);
		holder = hold(w, SLOT);
	}
}

static void open_offers_are_distinct(void **state)
{
	struct world *w = *state;
	const struct waiter *last;

	make_node(w, SEMAPHORE "/slots", "3");
	(void)hold(w, SEMAPHORE "/slot-2");
	assert_int_equal(offered(join(w, SEMAPHORE)), 1);
	assert_int_equal(offered(join(w, SEMAPHORE)), 3);
	last = join(w, SEMAPHORE);
	assert_int_equal(offered(last), HELD);
	make_node(w, SEMAPHORE "/slots", "4");
	pass_ms(w, 0);
	assert_int_equal(offered(last), 4);
}

static void a_missed_offer_goes_to_more_and_more_waiters(void **state)
{
	static const int served[] = {1, 2, 6, 22, 86, 150};
	struct world *w = *state;
	const struct session_id holder = hold(w, SLOT);
	const struct waiter *line[160];

	for (int i = 0; i < 160; i++)
		line[i] = join(w, SEMAPHORE);
	leave(w, holder);
	for (size_t round = 0; round < sizeof(served) / sizeof(served[0]); round++) {
		pass_ms(w, OFFER_MS - 1);
		for (int i = 0; i < 160; i++)
			assert_int_equal(offered(line[i]), i < served[round] ? 1 : HELD);
		pass_ms(w, 1);
	}
}

static void an_offer_that_was_taken_is_not_passed_on(void **state)
{
	struct world *w = *state;
	const struct waiter *second;

	assert_int_equal(offered(join(w, SEMAPHORE)), 1);
	second = join(w, SEMAPHORE);
	(void)hold(w, SLOT);
	pass_ms(w, 2 * OFFER_MS);
	assert_int_equal(offered(second), HELD);
	pass_ms(w, 10000);
	assert_int_equal(offered(second), 0);
}

static void the_time_of_an_offer_is_limited(void **state)
{
	struct world *w = *state;
	struct request r = offer_request_for(w, SEMAPHORE);
	const struct waiter *second;

	r.offer.take_ns = 3600 * NS_PER_S;
	assert_int_equal(offered(join_with(w, r)), 1);
	second = join(w, SEMAPHORE);
	pass_ms(w, LINE_OFFER_MAX_NS / MS - 3);
	assert_int_equal(offered(second), HELD);
	pass_ms(w, 1);
	assert_int_equal(offered(second), 1);
}

static void a_try_shares_an_open_offer(void **state)
{
	struct world *w = *state;

	assert_int_equal(offered(join(w, SEMAPHORE)), 1);
	assert_int_equal(offered(try_once(w, SEMAPHORE)), 1);
	(void)hold(w, SLOT);
	assert_int_equal(offered(try_once(w, SEMAPHORE)), 0);
}

static void a_new_master_gathers_the_waiters(void **state)
{
	struct world *w = *state;
	struct request early = offer_request_for(w, SEMAPHORE);
	const struct waiter *first, *second;

	world_fail_over(w);
	/* The offer to this try expires while the master still gathers. */
	assert_int_equal(offered(try_once(w, SEMAPHORE)), 1);
	second = join(w, SEMAPHORE);
	pass_ms(w, LINE_GATHER_NS / MS - 10);
	early.offer.waited_ns = NS_PER_S;
	first = join_with(w, early);
	assert_int_equal(offered(first), HELD);
	pass_ms(w, 10);
	assert_int_equal(offered(first), 1);
	assert_int_equal(offered(second), HELD);
}

static void an_older_client_has_its_turn(void **state)
{
	struct world *w = *state;
	struct session_id holder = hold(w, SLOT), older;
	const struct waiter *before = join(w, SEMAPHORE), *behind;

	older = hold(w, SEMAPHORE);
	behind = join(w, SEMAPHORE);
	leave(w, holder);
	assert_int_equal(offered(before), 1);
	assert_true(before->offer.has_older_waiters);
	leave(w, hold(w, SLOT));
	pass_ms(w, 900);
	assert_int_equal(offered(behind), HELD);
	leave(w, older);
	assert_int_equal(offered(behind), 1);
	assert_false(behind->offer.has_older_waiters);
}

static void a_stalled_older_client_is_passed(void **state)
{
	struct world *w = *state;
	const struct waiter *waiter;

	(void)hold(w, SEMAPHORE);
	waiter = join(w, SEMAPHORE);
	assert_int_equal(offered(waiter), HELD);
	pass_ms(w, 1000);
	assert_int_equal(offered(waiter), 1);
	leave(w, hold(w, SLOT));
	assert_int_equal(offered(join(w, SEMAPHORE)), 1);
}

static void missed_offers_do_not_starve_an_older_client(void **state)
{
	struct world *w = *state;
	const struct waiter *behind;

	assert_int_equal(offered(join(w, SEMAPHORE)), 1);
	(void)hold(w, SEMAPHORE);
	behind = join(w, SEMAPHORE);
	pass_ms(w, OFFER_MS);
	assert_int_equal(offered(behind), HELD);
	pass_ms(w, 1000);
	assert_int_equal(offered(behind), 1);
}

static void a_missed_offer_respects_a_smaller_count(void **state)
{
	struct world *w = *state;
	const struct waiter *waiter;

	make_node(w, SEMAPHORE "/slots", "2");
	(void)hold(w, SLOT);
	assert_int_equal(offered(join(w, SEMAPHORE)), 2);
	waiter = join(w, SEMAPHORE);
	make_node(w, SEMAPHORE "/slots", "1");
	pass_ms(w, OFFER_MS);
	assert_int_equal(offered(waiter), HELD);
}

static void other_nodes_do_not_disturb_a_line(void **state)
{
	struct world *w = *state;
	const struct waiter *waiter;

	(void)hold(w, SLOT);
	waiter = join(w, SEMAPHORE);
	leave(w, hold(w, "/ls/local"));
	leave(w, hold(w, "/ls/local/slot-1"));
	leave(w, hold(w, "/ls/local/job-00000000000000000001"));
	leave(w, hold(w, SEMAPHORE "/slot-257"));
	assert_int_equal(offered(waiter), HELD);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		LINES_TEST(waiters_are_served_in_order),
		LINES_TEST(open_offers_are_distinct),
		LINES_TEST(a_missed_offer_goes_to_more_and_more_waiters),
		LINES_TEST(an_offer_that_was_taken_is_not_passed_on),
		LINES_TEST(the_time_of_an_offer_is_limited),
		LINES_TEST(a_try_shares_an_open_offer),
		LINES_TEST(a_new_master_gathers_the_waiters),
		LINES_TEST(an_older_client_has_its_turn),
		LINES_TEST(a_stalled_older_client_is_passed),
		LINES_TEST(missed_offers_do_not_starve_an_older_client),
		LINES_TEST(a_missed_offer_respects_a_smaller_count),
		LINES_TEST(other_nodes_do_not_disturb_a_line),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
