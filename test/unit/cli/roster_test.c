/* Vanished members are kept only after most of them vanish together, and for a bounded time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include <ctype.h>
#include <string.h>

#include "discovery/roster.h"

/* Each letter is a member's name. Its value is that letter in lower case. */
struct step {
	int64_t at_s;
	const char *exact, *shown;
};

#define FOLLOW(keep_s, ...) follow(keep_s, (const struct step[]){__VA_ARGS__, {0}})

/* Returns the second until which changes are delayed. */
static int64_t follow(int64_t keep_s, const struct step *s)
{
	struct roster r = {.keep_ns = keep_s * NS_PER_S};

	for (const char *before = ""; s->shown != NULL; before = s->shown, s++) {
		struct roster_list exact = {0};
		char shown[32] = "";
		bool has_changed;

		for (const char *c = s->exact; c != NULL && *c != '\0'; c++)
			roster_list_add(&exact, (char[]){*c, 0}, (char[]){(char)tolower(*c), 0});
		has_changed = roster_update(&r, s->exact ? &exact : NULL, s->at_s * NS_PER_S);
		for (size_t i = 0; i < r.shown.count; i++)
			shown[i] = r.shown.items[i].name[0];
		assert_string_equal(shown, s->shown);
		assert_int_equal(has_changed, strcmp(before, shown) != 0);
	}
	roster_release(&r);
	return r.settled_ns / NS_PER_S;
}

static void ordinary_changes_are_exact(void **state)
{
	(void)state;
	FOLLOW(0, {0, "abc", "abc"}, {1, "", ""});
	FOLLOW(60, {0, "ab", "ab"}, {1, "b", "b"}, {2, "bc", "bc"}, {3, "c", "c"}, {4, "de", "de"});
	FOLLOW(60, {0, "abcd", "abcd"}, {1, "ab", "ab"}, {17, "a", "a"});
}

static void keeps_until_the_peak_returns(void **state)
{
	(void)state;
	FOLLOW(60, {0, "abcde", "abcde"}, {1, "abcd", "abcd"}, {100, "cd", "cd"},
	       {114, "d", "abcd"}, {140, "", "abcd"}, {141, "bxy", "abcdxy"}, {142, "bxyz", "bxyz"},
	       {143, "", "bxyz"});
}

static void keeps_for_a_bounded_time(void **state)
{
	(void)state;
	FOLLOW(5, {0, "abcde", "abcde"}, {1, "ab", "abcde"}, {4, "a", "abcde"}, {5, NULL, "abcde"},
	       {6, NULL, "a"}, {7, "ab", "ab"});
}

static void a_listed_value_replaces_a_kept_member(void **state)
{
	(void)state;
	FOLLOW(60, {0, "abc", "abc"}, {1, "", "abc"}, {2, "Ab", "Abc"}, {3, "", "Abc"});
}

static void only_a_sudden_loss_is_delayed(void **state)
{
	(void)state;
	assert_int_equal(FOLLOW(60, {0, "abcd", "abcd"}, {1, "ab", "ab"}), 4);
	assert_int_equal(FOLLOW(0, {0, "abcd", "abcd"}, {1, "ab", "ab"}), 0);
	assert_int_equal(FOLLOW(60, {0, "ab", "ab"}, {1, "a", "a"}), 0);
	assert_int_equal(FOLLOW(60, {0, "abcdefgh", "abcdefgh"}, {1, "abcdef", "abcdef"}), 0);
	assert_int_equal(FOLLOW(5, {0, "ab", "ab"}, {1, "", "ab"}, {6, NULL, ""}), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(ordinary_changes_are_exact),
		cmocka_unit_test(keeps_until_the_peak_returns),
		cmocka_unit_test(keeps_for_a_bounded_time),
		cmocka_unit_test(a_listed_value_replaces_a_kept_member),
		cmocka_unit_test(only_a_sudden_loss_is_delayed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
