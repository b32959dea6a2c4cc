/* engine/clock_trust: a jump of the wall clock is distrusted, and only for a bounded time. */
#include "engine/clock/clock_trust.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define RIGHT_MS INT64_C(1800000000000)
#define DAY_S INT64_C(86400)
#define PERIOD_S (CLOCK_DISTRUST_NS / NS_PER_S)

static struct clock_trust started(int64_t error_s, bool expects_correction)
{
	struct clock_trust t;

	clock_trust_init(&t, 0, RIGHT_MS + error_s * 1000, expects_correction);
	t.has_seen_master = true;
	return t;
}

/* Reads a clock that has this error, and returns the error of the trusted time. */
static int64_t trusted(struct clock_trust *t, int64_t at_s, int64_t error_s)
{
	const int64_t right_ms = RIGHT_MS + at_s * 1000;

	return (clock_trust_read(t, at_s * NS_PER_S, right_ms + error_s * 1000) - right_ms) / 1000;
}

static void jumps_add_up_and_are_trusted_after_the_period(void **state)
{
	struct clock_trust t = started(0, false);

	assert_int_equal(trusted(&t, 1, 3), 0);
	assert_int_equal(trusted(&t, 2, DAY_S), 0);
	assert_int_equal(trusted(&t, PERIOD_S + 1, DAY_S), 0);
	assert_int_equal(trusted(&t, PERIOD_S + 2, DAY_S), DAY_S);
}

static void a_clock_that_returns_is_trusted_at_once(void **state)
{
	struct clock_trust t = started(0, false);

	assert_int_equal(trusted(&t, 1, -DAY_S), -DAY_S);
	assert_int_equal(trusted(&t, 2, 0), 0);
	assert_int_equal(trusted(&t, 3, DAY_S), 0);
	assert_int_equal(trusted(&t, 4, 0), 0);
	assert_int_equal(t.jump_ms, 0);
}

static void slewing_is_not_a_jump(void **state)
{
	struct clock_trust t = started(0, false);

	assert_int_equal(trusted(&t, 1000, 100), 100);
}

static void a_correction_after_a_rollback_is_trusted(void **state)
{
	struct clock_trust t = started(-DAY_S, false), copy = started(-DAY_S, true);

	t.has_seen_master = false;
	assert_int_equal(trusted(&t, 1, 0), 0);
	assert_int_equal(trusted(&copy, 1, 0), 0);
	assert_int_equal(trusted(&copy, PERIOD_S, DAY_S), 0);
}

static void distrust_is_inherited_only_once(void **state)
{
	struct clock_trust t = started(DAY_S, false);

	clock_trust_inherit(&t, RIGHT_MS, 10 * NS_PER_S);
	assert_int_equal(trusted(&t, 9, DAY_S), 0);
	assert_int_equal(trusted(&t, 10, DAY_S), DAY_S);
	clock_trust_inherit(&t, RIGHT_MS, 10 * NS_PER_S);
	assert_int_equal(trusted(&t, 11, DAY_S), DAY_S);
}

static void a_steady_clock_ignores_the_correction_of_a_peer(void **state)
{
	struct clock_trust t = started(0, false);

	assert_int_equal(trusted(&t, 60, 0), 0);
	clock_trust_inherit(&t, RIGHT_MS - DAY_S * 1000, CLOCK_DISTRUST_NS);
	assert_int_equal(trusted(&t, 61, 0), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(jumps_add_up_and_are_trusted_after_the_period),
		cmocka_unit_test(a_clock_that_returns_is_trusted_at_once),
		cmocka_unit_test(slewing_is_not_a_jump),
		cmocka_unit_test(a_correction_after_a_rollback_is_trusted),
		cmocka_unit_test(distrust_is_inherited_only_once),
		cmocka_unit_test(a_steady_clock_ignores_the_correction_of_a_peer),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
