/*
 * Whether clients reach the master: it gives up only where other replicas say that clients look for
 * it, and none of its own sessions answers.
 */
#include "master_fixture.h"

#define GOSSIP_NS (500 * NS_PER_MS)

/* Another replica says so twice a second. True: this one is to yield. */
static bool sought_for(struct world *w, struct world_client *alive, int64_t ns)
{
	for (; ns > 0; ns -= GOSSIP_NS) {
		if (alive != NULL)
			world_pass_with(w, alive, GOSSIP_NS);
		else
			world_pass(w, GOSSIP_NS);
		if (master_is_unreachable(w->master, &w->at, 0))
			return true;
		world_take(w);
	}
	return false;
}

/* Property: with a client that answers the master stays, however long others look for it; without
 * one it yields within two seconds. */
static void silence_of_all_counts(void **state)
{
	struct world_client c = {.stream = 1};
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	c.session = world_session(&w, 1);
	world_open(&w, c.session, "/ls/local/x", 1);
	world_open(&w, world_session(&w, 2), "/ls/local/x", 1); /* its client is dead */
	world_client_act(&w, &c);
	world_pass_with(&w, &c, 11 * NS_PER_S);
	assert_false(sought_for(&w, &c, 60 * NS_PER_S));
	assert_true(sought_for(&w, NULL, 13 * NS_PER_S));
	world_free(&w);
}

/* Property: a master that has hardly begun stays. Later it yields, also if it has no session
 * left. */
static void young_or_without_clients(void **state)
{
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	assert_false(sought_for(&w, NULL, 9 * NS_PER_S));
	assert_true(sought_for(&w, NULL, 3 * NS_PER_S));
	world_session(&w, 1);
	master_end(w.master, &w.at);
	world_take(&w);
	world_pass(&w, 2 * NS_PER_S);
	world_begin(&w);
	assert_false(sought_for(&w, NULL, 9 * NS_PER_S));
	world_free(&w);
}

/* Property: with round trips of 600 ms, the questions of a client that has ended its session are
 * still reported for 2.5 s. The master outlasts them, and yields only to questions that go on. */
static void late_news_of_a_client_that_left(void **state)
{
	int64_t silent_ns = 0;
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	world_pass(&w, 11 * NS_PER_S);
	world_open(&w, world_session(&w, 1), "/ls/local/x", 1);
	do {
		world_take(&w);
		world_pass(&w, GOSSIP_NS);
		silent_ns += GOSSIP_NS;
		assert_true(silent_ns <= 5 * NS_PER_S);
	} while (!master_is_unreachable(w.master, &w.at, 600 * NS_PER_MS));
	assert_true(silent_ns > 3 * NS_PER_S);
	world_free(&w);
}

/* Property: a replica says that clients look for the master while they name one that it hears. */
static void who_asks_here(void **state)
{
	struct request r = {.kind = MESSAGE_FIND_MASTER};
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	master_end(w.master, &w.at);
	world_take(&w);
	master_set_leader(w.master, &w.at, (struct replica_id){1});
	assert_false(master_clients_search_it(w.master, w.at.now_ns));
	master_set_leader(w.master, &w.at, (struct replica_id){2});
	world_send(&w, 0, &r); /* it is new */
	assert_false(master_clients_search_it(w.master, w.at.now_ns));
	r.find_master.lost.n = master_epoch(cell_meta(w.cell), (struct replica_id){2}).n;
	world_send(&w, 0, &r);
	assert_true(master_clients_search_it(w.master, w.at.now_ns));
	assert_false(master_clients_search_it(w.master, w.at.now_ns + 2 * NS_PER_S));
	world_free(&w);
}

/* Property: the master stays while its only client waits for a slow log to end its session. */
static void client_waits_for_the_log(void **state)
{
	struct request r = {.kind = MESSAGE_END_SESSION};
	struct call_id call;
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	world_pass(&w, 11 * NS_PER_S);
	r.session = world_session(&w, 1);
	w.hold = true;
	call = world_send(&w, 1, &r);
	assert_false(sought_for(&w, NULL, 8 * NS_PER_S));
	assert_null(world_answer(&w, call));
	w.hold = false;
	assert_true(sought_for(&w, NULL, 4 * NS_PER_S));
	world_free(&w);
}

/* Property: one referral never counts as a failure, nor do referrals whose clients arrive. */
static void only_repeated_referrals_fail(void **state)
{
	struct referrals r = {0};
	int64_t now_ns = 100 * NS_PER_S;

	(void)state;
	for (int i = 0; i < 10; i++, now_ns += 60 * NS_PER_S) {
		assert_false(referrals_fail(&r, now_ns, 0));
		assert_false(referrals_fail(&r, now_ns + NS_PER_S, 0));
	}
	for (int i = 0; i < 100; i++, now_ns += GOSSIP_NS) {
		if (i % 6 == 0)
			r.arrived_ns = now_ns;
		assert_false(referrals_fail(&r, now_ns, 0));
	}
	assert_true(referrals_fail(&r, now_ns + 5 * NS_PER_S, 0));
}

/* Property: the backoff lasts while referrals fail, and ends two hours later although replicas
 * echo it. Absurd gossip does not prolong it. */
static void backoff_ends_after_the_failures(void **state)
{
	struct referral_news news = {.moves = UINT32_MAX, .moves_left_ns = INT64_MAX};
	struct referrals r[2] = {0};
	int64_t s = 100;

	(void)state;
	referrals_merge(&r[0], s * NS_PER_S, &news);
	for (; s < 30000 + 7200; s++) {
		if (s < 30000)
			(void)referrals_fail(&r[0], s * NS_PER_S, 0);
		news = referrals_tell(&r[s % 2], s * NS_PER_S);
		referrals_merge(&r[1 - s % 2], (s + 1) * NS_PER_S, &news);
		if (s < 37000)
			assert_true(referrals_stay_ns(&r[1], s * NS_PER_S, false) >
				    86400 * NS_PER_S);
	}
	for (int i = 0; i < 2; i++)
		assert_int_equal(referrals_stay_ns(&r[i], s * NS_PER_S, false),
				 NEW_MASTER_STAYS_NS);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(silence_of_all_counts),
		cmocka_unit_test(young_or_without_clients),
		cmocka_unit_test(late_news_of_a_client_that_left),
		cmocka_unit_test(who_asks_here),
		cmocka_unit_test(client_waits_for_the_log),
		cmocka_unit_test(only_repeated_referrals_fail),
		cmocka_unit_test(backoff_ends_after_the_failures),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
