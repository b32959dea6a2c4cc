/* New connections proceed freely while the replica keeps up, and at a minimum rate otherwise. */
#include "support/spare_time.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/time.h"

#define START_NS (100 * NS_PER_S)
#define EVERY_NS (5 * NS_PER_MS)
#define WANTED 1000

/* Asks for a step every millisecond, and returns how many were allowed. */
static int steps_allowed(const struct loop_load *load, int64_t own_delay_ns)
{
	struct spare_time s = {.load = load, .every_ns = EVERY_NS};
	int steps = 0;

	spare_time_woken(&s, own_delay_ns);
	for (int i = 0; i < WANTED; i++) {
		if (spare_time_allows(&s, START_NS + i * NS_PER_MS)) {
			spare_time_take(&s, START_NS + i * NS_PER_MS);
			steps++;
		}
	}
	return steps;
}

static void idle(void **state)
{
	assert_int_equal(steps_allowed(&(struct loop_load){0}, 0), WANTED);
	assert_int_equal(steps_allowed(&(struct loop_load){.due_ns = TIME_NEVER}, 0), WANTED);
}

static void busy(void **state)
{
	assert_in_range(steps_allowed(&(struct loop_load){.is_busy = true}, 0), 200, 208);
}

/* A delay that the accepting thread suffers too is no sign of a backlog. */
static void starved(void **state)
{
	const struct loop_load late = {.due_ns = START_NS - 100 * NS_PER_MS};

	assert_in_range(steps_allowed(&late, 0), 200, 208);
	assert_in_range(steps_allowed(&late, 480 * NS_PER_MS), 515, 525);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(idle),
		cmocka_unit_test(busy),
		cmocka_unit_test(starved),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
