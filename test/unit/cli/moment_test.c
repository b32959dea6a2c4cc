/* Times mean what the manual says, also where summer time begins and ends. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include <stdlib.h>

#include "common/moment.h"

#define NOW_UNIX_MS INT64_C(1792922400000) /* 2026-10-25T10:00Z, hours after summer time ended */

static void times(void **state)
{
	static const struct {
		const char *text, *first;
		int64_t length_ms;
	} cases[] = {
		{"03:12", "2026-10-25 03:12:00.000+01:00", 60000},
		{"2:30:45", "2026-10-25 02:30:45.000+01:00", 1000},
		{"01:59:45.25", "2026-10-25 01:59:45.250+02:00", 10},
		{"11:00", "2026-10-25 11:00:00.000+01:00", 60000},
		{"11:01", "2026-10-24 11:01:00.000+02:00", 60000},
		{"2026-10-25", "2026-10-25 00:00:00.000+02:00", 25 * 3600000},
		{"2026-10-25T00:30Z", "2026-10-25 02:30:00.000+02:00", 60000},
		{"2026-10-25 02:30:00.123456+02:00", "2026-10-25 02:30:00.123+02:00", 1},
		{"2026-01-01T00:00:00-0330", "2026-01-01 04:30:00.000+01:00", 1000},
		{"@1792922399.5", "2026-10-25 10:59:59.500+01:00", 100},
		{"2h ago", "2026-10-25 09:00:00.000+01:00", 1},
		{"1.5d", "2026-10-24 00:00:00.000+02:00", 1},
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		char text[MOMENT_TEXT_BYTES];
		struct moment m;

		assert_true(moment_parse(cases[i].text, NOW_UNIX_MS, &m));
		moment_format(m.first_unix_ms, text);
		assert_string_equal(text, cases[i].first);
		assert_int_equal(m.last_unix_ms - m.first_unix_ms + 1, cases[i].length_ms);
	}
}

static void no_times(void **state)
{
	static const char *const texts[] = {"",
					    "3",
					    "24:00",
					    "03:60",
					    "03:12:",
					    "03:12:45.",
					    "03:12x",
					    "2026-02-30",
					    "2026-00-10T01:00Z",
					    "2026-03-29 02:30",
					    "2026-01-01T",
					    "2026-01-01T01:00+1",
					    "1960-01-01",
					    "@",
					    "@-1",
					    "@0",
					    "@1792922400000",
					    "2h hence",
					    "-2h",
					    "d",
					    "99999d"};
	struct moment m;

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		if (moment_parse(texts[i], NOW_UNIX_MS, &m))
			fail_msg("\"%s\" was taken for a time", texts[i]);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(times), cmocka_unit_test(no_times)};

	if (setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1) != 0)
		return 1;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
