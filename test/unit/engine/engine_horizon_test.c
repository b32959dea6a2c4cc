/* engine: a horizon covers all that was chosen before its time, and needs a serving master. */
#include "simulated_cell.h"

static bool horizon_of(struct simulated_cell *c, uint32_t i, int64_t since_ns,
		       struct slot *ret_slot)
{
	const struct replica *r = &c->replicas[i];

	return engine_horizon(r->engine, since_ns, now(r).now_ns, ret_slot);
}

static void a_follower_waits_for_fresh_news(void **state)
{
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	struct slot chosen, horizon;
	uint32_t master, follower;
	int64_t since_ns;

	(void)state;
	c->distance_ns = 10 * NS_PER_MS;
	make(c, 3);
	run(c, 3 * NS_PER_S);
	master = master_of(c);
	follower = (master + 1) % 3;
	assert_true(horizon_of(c, master, now(&c->replicas[master]).now_ns, &chosen));
	assert_true(chosen.n > 0);
	cut(c, follower);
	run(c, NS_PER_MS);
	since_ns = now(&c->replicas[follower]).now_ns;
	for (int i = 0; i < 300; i++) {
		assert_false(horizon_of(c, follower, since_ns, &horizon));
		run(c, 10 * NS_PER_MS);
	}
	heal(c);
	run(c, 3 * NS_PER_S);
	assert_true(horizon_of(c, follower, since_ns, &horizon));
	assert_true(horizon.n >= chosen.n);
	release(c);
}

static void a_partitioned_master_has_none(void **state)
{
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	struct slot horizon;
	int64_t since_ns;
	uint32_t old;

	(void)state;
	make(c, 3);
	run(c, 3 * NS_PER_S);
	old = master_of(c);
	since_ns = now(&c->replicas[old]).now_ns;
	cut(c, old);
	run(c, 3 * NS_PER_S);
	assert_int_not_equal(master_of(c), old);
	assert_false(horizon_of(c, old, since_ns, &horizon));
	release(c);
}

/* The master does not hear the follower, so its fast clock moves the echo ahead. */
static void a_fast_master_cannot_postdate_its_gossip(void **state)
{
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	uint32_t master, follower;
	struct slot horizon;

	(void)state;
	c->distance_ns = 50 * NS_PER_MS;
	make(c, 3);
	run(c, 3 * NS_PER_S);
	master = master_of(c);
	follower = (master + 1) % 3;
	sim_clock_change_rate(&c->replicas[master].host->clock, c->world->now_ns,
			      DRIFT_PPM_DEFAULT);
	c->world->net.cut[follower][master]++;
	for (int i = 0; i < 3000; i++) {
		const int64_t since_ns = now(&c->replicas[follower]).now_ns;

		/* Whatever arrives in this time was sent before it. */
		run(c, 20 * NS_PER_MS);
		assert_false(horizon_of(c, follower, since_ns, &horizon));
	}
	assert_int_equal(master_of(c), master);
	release(c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_follower_waits_for_fresh_news),
		cmocka_unit_test(a_partitioned_master_has_none),
		cmocka_unit_test(a_fast_master_cannot_postdate_its_gossip),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
