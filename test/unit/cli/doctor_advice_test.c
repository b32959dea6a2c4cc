/* The doctor recognises a trouble by its kind, and by its words only if the daemon is older. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include <string.h>

#include "admin/doctor/doctor.h"

static void old_and_new_words(void **state)
{
	static const struct {
		const char *trouble, *advice;
	} cases[] = {
		{"a majority of the replicas lost its memory, so the cell stops", "keep a copy"},
		{"a majority of the replicas lost its Paxos state, so the cell stops",
		 "keep a copy"},
		{"two histories: replica 2 knows other values", "Diverged logs"},
		{"diverged logs (two histories): replica 2 knows other values", "Diverged logs"},
		{"words of a later version", "read its log"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const struct wire_replica_status s = {.state = WIRE_REPLICA_CANDIDATE,
						      .trouble = bytes_of_text(cases[i].trouble)};
		const char *advice = doctor_advice(&s, false);

		if (strstr(advice, cases[i].advice) == NULL)
			fail_msg("\"%s\" gets the advice \"%s\"", cases[i].trouble, advice);
	}
}

static void the_kind_decides(void **state)
{
	struct wire_replica_status s = {.state = WIRE_REPLICA_FOLLOWER,
					.trouble_kind = WIRE_TROUBLE_OTHER,
					.trouble = bytes_of_text("/srv/it was removed: a path")};
	const char *general = doctor_advice(&s, true);

	(void)state;
	assert_non_null(strstr(general, "read its log"));
	while (s.trouble_kind++ < WIRE_TROUBLE_STATE_DIFFERS) {
		assert_string_not_equal(doctor_advice(&s, true), general);
		assert_int_equal(strstr(doctor_advice(&s, true), "permanently") != NULL,
				 s.trouble_kind == WIRE_TROUBLE_REMOVED);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(old_and_new_words),
					   cmocka_unit_test(the_kind_decides)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
