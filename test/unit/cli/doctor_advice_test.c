/* The doctor recognises a trouble in the words of this daemon and in those of older ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include <string.h>

#include "admin/doctor.h"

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
		{"words of a later version", "see its log"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const char *advice = doctor_advice(WIRE_REPLICA_CANDIDATE,
						   bytes_of_text(cases[i].trouble), false);

		if (strstr(advice, cases[i].advice) == NULL)
			fail_msg("\"%s\" gets the advice \"%s\"", cases[i].trouble, advice);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(old_and_new_words)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
