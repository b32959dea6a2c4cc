/* units: the forms of numbers, times and sizes that all programs read and write. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include <string.h>

#include "base/units.h"

#define REFUSED (-1)
#define COUNT(rows) (sizeof(rows) / sizeof((rows)[0]))

struct row {
	const char *text;
	int64_t want;
};

static void expect(const struct row *r, bool taken, int64_t got)
{
	if (taken != (r->want != REFUSED) || got != r->want)
		fail_msg("\"%s\": %lld", r->text, (long long)got);
}

static void durations(void **state)
{
	static const struct row rows[] = {
		{"5", 5000},
		{"5s", 5000},
		{"250ms", 250},
		{"2m", 120000},
		{"1h", 3600000},
		{"1.5", 1500},
		{"0", 0},
		{"1d", 86400000},
		{"0.5d", 43200000},
		{"365d", DURATION_MAX_MS},
		{"366d", REFUSED},
		{"", REFUSED},
		{"-1", REFUSED},
		{"5x", REFUSED},
		{"5 s", 5000},
		{".5s", 500},
		{"2w", 1209600000},
		{"1h30m", 5400000},
		{"1H30M", 5400000},
		{"1m05s", 65000},
		{"3d04h", 273600000},
		{"30min", 1800000},
		{" 2\u00a0Hours ", 7200000},
		{"1 day, 2 hours and 1.5 seconds", 93601500},
		{"PT30M", 1800000},
		{"P1DT12H", 129600000},
		{"365d1s", REFUSED},
		{"1h,", REFUSED},
		{"1h and", REFUSED},
		{"PT", REFUSED},
		{"P5", REFUSED},
		{"1millisecondsss", REFUSED},
		{"1e3", REFUSED},
		{"0x10", REFUSED},
		{"inf", REFUSED},
		{"99999999999h", REFUSED},
		{"s", REFUSED},
	};

	for (size_t i = 0; i < COUNT(rows); i++) {
		int64_t ms = REFUSED;
		const bool taken = duration_parse(rows[i].text, &ms);

		expect(&rows[i], taken, ms);
	}
}

/* What has two meanings is refused with its cause. */
static void ambiguous_durations(void **state)
{
	static const char *const rows[][2] = {
		{"1M", "months or minutes"}, {"P1M", "months or minutes"},
		{"2 months", "differ"},      {"1y", "differ"},
		{"1,5h", "comma"},           {"1,500", "comma"},
		{"1:30", "colon"},           {"1h30", "its unit"},
		{"1 500", "its unit"},       {"1m1m", "once"},
	};
	int64_t ms;

	for (size_t i = 0; i < COUNT(rows); i++) {
		const char *cause = duration_cause(rows[i][0]);

		if (duration_parse(rows[i][0], &ms) || cause == NULL ||
		    strstr(cause, rows[i][1]) == NULL)
			fail_msg("\"%s\": %s", rows[i][0], cause != NULL ? cause : "no cause");
	}
	assert_null(duration_cause("1h30m"));
	assert_null(duration_cause("soon"));
}

static void sizes(void **state)
{
	static const struct row rows[] = {
		{"0", 0},
		{"65536", 65536},
		{"64K", 65536},
		{"64KiB", 65536},
		{"16M", 16 << 20},
		{"16MiB", 16 << 20},
		{"1G", 1 << 30},
		{"1GiB", 1 << 30},
		{"1025M", REFUSED},
		{"M", REFUSED},
		{"1.5M", REFUSED},
		{"16MB", REFUSED},
		{"17179869184G", REFUSED},
	};

	for (size_t i = 0; i < COUNT(rows); i++) {
		uint64_t bytes = (uint64_t)REFUSED;
		const bool taken = size_parse(rows[i].text, 1 << 30, &bytes);

		expect(&rows[i], taken, (int64_t)bytes);
	}
}

static void numbers(void **state)
{
	static const char *const wrong[] = {"", "+1", "-1", " 1", "1 ", "18446744073709551616"};
	uint64_t n = 7;
	int64_t i = 7;

	for (size_t k = 0; k < COUNT(wrong); k++)
		assert_true(!number_parse(wrong[k], &n) && n == 7);
	assert_true(number_parse("018446744073709551615", &n) && n == UINT64_MAX);
	assert_int_equal(number_scan(bytes_of_text("256:"), 255, &n), 0);
	assert_true(number_scan(bytes_of_text("255:"), 255, &n) == 3 && n == 255);
	assert_true(!integer_parse("-1", 0, 9, &i) && !integer_parse("10", 0, 9, &i) && i == 7);
	assert_true(integer_parse(" +9", 0, 9, &i) && i == 9);
}

static void times_are_written(void **state)
{
	static const char *const want[] = {
		[UTC_ISO] = "2026-11-21T04:05:06Z",     [UTC_ISO_MS] = "2026-11-21T04:05:06.025Z",
		[UTC_FILE_NAME] = "20261121T040506Z",   [UTC_SECONDS] = "2026-11-21 04:05:06",
		[UTC_MINUTES] = "2026-11-21 04:05 UTC",
	};
	char text[UTC_TEXT_BYTES];

	for (enum utc_form form = UTC_ISO; form <= UTC_MINUTES; form++)
		assert_string_equal(utc_format(1795233906025, form, text, sizeof(text)),
				    want[form]);
	assert_string_equal(utc_format(1795233906025, UTC_ISO, text, 8), "-");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(durations),
		cmocka_unit_test(ambiguous_durations),
		cmocka_unit_test(sizes),
		cmocka_unit_test(numbers),
		cmocka_unit_test(times_are_written),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
