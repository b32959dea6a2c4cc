/* With 90,000 sessions, a planned stop waits for a minute, or on request for all standbys. */
#include "simulated_cell.h"

uint64_t __wrap_own_session_count(const struct master *m);

uint64_t __wrap_own_session_count(const struct master *m)
{
	return 90000;
}

/* Asks a follower of a new cell to stop, and checks when it is released. */
static void expect_delay(int64_t stop_wait_s, bool waits_for_standbys, int64_t delay_s,
			 const char *note)
{
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	struct replica *r;

	make(c, 3);
	run(c, 3 * NS_PER_S);
	r = &c->replicas[(master_of(c) + 1) % 3];
	engine_stop_ask(r->engine, now(r), stop_wait_s * NS_PER_S, waits_for_standbys);
	run(c, (delay_s - 6) * NS_PER_S);
	assert_non_null(strstr(r->notes, "while clients are connecting"));
	assert_null(strstr(r->notes, note));
	run(c, 9 * NS_PER_S);
	assert_non_null(strstr(r->notes, note));
	release(c);
}

static void the_default_wait_is_a_minute(void **state)
{
	expect_delay(3600, false, 60, "the quorum does not need this replica");
}

static void standbys_get_their_whole_period(void **state)
{
	expect_delay(3600, true, 422, "the quorum does not need this replica");
}

static void stop_wait_limits_the_wait_for_standbys(void **state)
{
	expect_delay(90, true, 90, "stop-wait has expired");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_default_wait_is_a_minute),
		cmocka_unit_test(standbys_get_their_whole_period),
		cmocka_unit_test(stop_wait_limits_the_wait_for_standbys),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
