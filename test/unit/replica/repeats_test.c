/*
 * A note of the engine about a message of a peer is written once a minute, and every other note is
 * always written.
 */
#include "support/log_limit.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

static void test_once_a_minute(void **state)
{
	struct log_limit l = {0};
	int said = 0;

	(void)state;
	for (int64_t now_ns = NS_PER_S; now_ns < 181 * NS_PER_S; now_ns += NS_PER_S / 10) {
		said += log_limit_allows_note(&l,
					      "replica 3 speaks for another incarnation; ignored",
					      now_ns);
		/* Others that come in between do not make it new. */
		(void)log_limit_allows_note(&l, "replica 2 speaks for another incarnation; ignored",
					    now_ns);
	}
	assert_int_equal(said, 3);
}

static void test_each_note_counts_alone(void **state)
{
	struct log_limit l = {0};

	(void)state;
	for (int i = 0; i < 2 * LOG_LIMIT_REMEMBERED; i++) {
		char note[32];

		snprintf(note, sizeof(note), "replica %d; ignored", i);
		assert_true(log_limit_allows_note(&l, note, NS_PER_S + i));
		assert_false(log_limit_allows_note(&l, note, NS_PER_S + i));
	}
}

static void test_other_notes_are_always_written(void **state)
{
	struct log_limit l = {0};

	(void)state;
	for (int i = 0; i < 3; i++) {
		assert_true(log_limit_allows_note(&l, "mastership ended: no lease", NS_PER_S));
		assert_true(log_limit_allows_note(&l, "", NS_PER_S));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_once_a_minute),
		cmocka_unit_test(test_each_note_counts_alone),
		cmocka_unit_test(test_other_notes_are_always_written),
	};

	return cmocka_run_group_tests_name("repeats", tests, NULL, NULL);
}
