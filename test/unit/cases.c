/*
 * Single cases of a unit test: `NAME_test CASE...` runs these, and `NAME_test` all of them.
 *
 * Every unit test links this file. Its main() calls cmocka_run_group_tests(), and the linker leads
 * that call here first (--wrap in meson.build).
 */
#include "cases.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define EXIT_USAGE 64

int __real__cmocka_run_group_tests(const char *group, const struct CMUnitTest *tests, size_t count,
				   CMFixtureFunction setup, CMFixtureFunction teardown);
int __wrap__cmocka_run_group_tests(const char *group, const struct CMUnitTest *tests, size_t count,
				   CMFixtureFunction setup, CMFixtureFunction teardown);

/* The program's arguments, with a NULL at the end; borrowed. */
static char **wanted;
static bool is_late;

/* glibc calls constructors with the arguments of main(), which most tests do not take. */
__attribute__((constructor)) static void wanted_take(int count, char **arguments)
{
	wanted = arguments + (count > 0 ? 1 : 0);
}

static bool is_set(const char *variable)
{
	const char *value = getenv(variable);

	return value != NULL && strcmp(value, "1") == 0;
}

void cases_check_time(bool holds, const char *condition)
{
	if (holds || !is_set("CHUBBY_TEST_TIMED"))
		return;
	printf("not ok %s [late]\n", condition);
	is_late = true;
}

static bool is_wanted(const char *name)
{
	for (char **w = wanted; *w != NULL; w++) {
		if (strcmp(*w, name) == 0)
			return true;
	}
	return false;
}

int __wrap__cmocka_run_group_tests(const char *group, const struct CMUnitTest *tests, size_t count,
				   CMFixtureFunction setup, CMFixtureFunction teardown)
{
	struct CMUnitTest *chosen;
	size_t chosen_count = 0, wanted_count = 0;
	int failed;

	while (wanted[wanted_count] != NULL)
		wanted_count++;
	if (wanted_count == 0)
		return __real__cmocka_run_group_tests(group, tests, count, setup, teardown) +
		       is_late;
	chosen = calloc(count, sizeof(*chosen));
	for (size_t i = 0; i < count && chosen != NULL; i++) {
		if (is_wanted(tests[i].name))
			chosen[chosen_count++] = tests[i];
	}
	if (chosen_count != wanted_count) {
		fprintf(stderr, "the cases of this test are:\n");
		for (size_t i = 0; i < count; i++)
			fprintf(stderr, "  %s\n", tests[i].name);
		free(chosen);
		return EXIT_USAGE;
	}
	failed = __real__cmocka_run_group_tests(group, chosen, chosen_count, setup, teardown);
	free(chosen);
	return failed + is_late;
}
