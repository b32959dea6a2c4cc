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

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_follower_waits_for_fresh_news),
		cmocka_unit_test(a_partitioned_master_has_none),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
