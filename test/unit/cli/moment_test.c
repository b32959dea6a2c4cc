/* Times mean what the manual says, also where summer time begins and ends. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "common/moment.h"

#define HOUR_MS INT64_C(3600000)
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
		{"2026-10-25", "2026-10-25 00:00:00.000+02:00", 25 * HOUR_MS},
		{"2026-10-25T00:30Z", "2026-10-25 02:30:00.000+02:00", 60000},
		{"2026-10-25 02:30:00.123456+02:00", "2026-10-25 02:30:00.123+02:00", 1},
		{"2026-01-01T00:00:00-0330", "2026-01-01 04:30:00.000+01:00", 1000},
		{"@1792922399.5", "2026-10-25 10:59:59.500+01:00", 100},
		{"2h ago", "2026-10-25 09:00:00.000+01:00", 1},
		{"1.5d", "2026-10-24 00:00:00.000+02:00", 1},
		{"now", "2026-10-25 11:00:00.000+01:00", 1},
		{"Today", "2026-10-25 00:00:00.000+02:00", 25 * HOUR_MS},
		{"yesterday", "2026-10-24 00:00:00.000+02:00", 24 * HOUR_MS},
		{"yesterday 03:12", "2026-10-24 03:12:00.000+02:00", 60000},
		{"yesterday at 3 pm", "2026-10-24 15:00:00.000+02:00", 3600000},
		{"12:05am today", "2026-10-25 00:05:00.000+02:00", 60000},
		{"Friday 18:00", "2026-10-23 18:00:00.000+02:00", 60000},
		{"10:30 UTC", "2026-10-24 12:30:00.000+02:00", 60000},
		{"02:30 CEST", "2026-10-25 02:30:00.000+02:00", 60000},
		{"2 hours ago", "2026-10-25 09:00:00.000+01:00", 1},
		{"an hour ago", "2026-10-25 10:00:00.000+01:00", 1},
		{"1h30m", "2026-10-25 09:30:00.000+01:00", 1},
		{"-2h", "2026-10-25 09:00:00.000+01:00", 1},
		{"now-30min", "2026-10-25 10:30:00.000+01:00", 1},
		{"1792922399", "2026-10-25 10:59:59.000+01:00", 1000},
		{"1792922399250", "2026-10-25 10:59:59.250+01:00", 1},
		{"Feb 29", "2024-02-29 00:00:00.000+01:00", 24 * HOUR_MS},
		{"Dec 24 18:00", "2025-12-24 18:00:00.000+01:00", 60000},
		{"10/13/2026", "2026-10-13 00:00:00.000+02:00", 24 * HOUR_MS},
		{"13/10/2026", "2026-10-13 00:00:00.000+02:00", 24 * HOUR_MS},
	};
	const char *remark;

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		char text[MOMENT_TEXT_BYTES];
		struct moment m;

		if (!moment_parse(cases[i].text, NOW_UNIX_MS, &m, &remark))
			fail_msg("\"%s\" was refused", cases[i].text);
		/* Only a time that the clocks showed twice comes with a warning. */
		assert_int_equal(remark != NULL, strcmp(cases[i].text, "2:30:45") == 0);
		moment_format(m.first_unix_ms, text);
		assert_string_equal(text, cases[i].first);
		assert_int_equal(m.last_unix_ms - m.first_unix_ms + 1, cases[i].length_ms);
	}
}

/* One second, as `date`, git, journals, servers and browsers print it. */
static void copied_times(void **state)
{
	static const char *const texts[] = {
		"Sat Oct  3 15:04:05 CEST 2026",
		"Sat Oct  3 13:04:05 UTC 2026",
		"Sat Oct  3 03:04:05 PM CEST 2026",
		"Sat 03 Oct 2026 03:04:05 PM CEST",
		"Sat Oct  3 10:04:05 -03 2026",
		"Sat, 03 Oct 2026 15:04:05 +0200",
		"Sat, 03 Oct 2026 13:04:05 GMT",
		"Sat Oct 3 15:04:05 2026 +0200",
		"Oct  3 15:04:05",
		"Sat 2026-10-03 15:04:05 CEST",
		"[03/Oct/2026:13:04:05 +0000]",
		"2026/10/03 15:04:05",
		"2026-10-03 09:04:05 -0400 EDT",
		"2026-10-03 15:04:05+02",
		"20261003T130405Z",
		"3 Oct 2026 15:04:05",
		"03.10.2026 15:04:05",
		"October 3rd, 2026, 3:04:05\u202fPM",
		"Sat Oct 03 2026 15:04:05 GMT+0200 (Central European Summer Time)",
		" 2026-10-03T15:04:05\r",
	};

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		const char *remark;
		struct moment m;

		if (!moment_parse(texts[i], NOW_UNIX_MS, &m, &remark) || remark != NULL ||
		    m.first_unix_ms != INT64_C(1791032645000) ||
		    m.last_unix_ms != m.first_unix_ms + 999)
			fail_msg("\"%s\" was refused or misread", texts[i]);
	}
}

static void causes(void **state)
{
	static const char *const rows[][2] = {
		{"03/10/2026", "month"},
		{"3.10.26", "four digits"},
		{"3 Oct 26", "four digits"},
		{"Sat Oct  3 15:04:05 CST 2026", "zone"},
		{"2026-10-03 15:04 CET", "zone"},
		{"15:04 IST", "zone"},
		{"Mon Oct 3 2026", "day of the week"},
		{"Sa 3. Okt 15:04:05 CEST 2026", "English"},
		{"2026-02-30", "no such day"},
		{"Feb 30", "no such day"},
		{"2026-03-29 02:30", "skipped"},
		{"15:04 PM", "1 to 12"},
		{"03:12-04:00", "range"},
		{"3", "unit"},
		{"2 months ago", "differ"},
		{"1,5h", "comma"},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		const char *remark;
		struct moment m;

		if (moment_parse(rows[i][0], NOW_UNIX_MS, &m, &remark) || remark == NULL ||
		    strstr(remark, rows[i][1]) == NULL)
			fail_msg("\"%s\": %s", rows[i][0], remark != NULL ? remark : "no cause");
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
					    "@179292240000",
					    "today yesterday",
					    "03:12 04:12",
					    "Oct 2026",
					    "ago",
					    "in 2 hours",
					    "2026-10-03 15:04 +02:00 UTC",
					    "2h hence",
					    "d",
					    "99999d"};
	const char *remark;
	struct moment m;

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		if (moment_parse(texts[i], NOW_UNIX_MS, &m, &remark))
			fail_msg("\"%s\" was taken for a time", texts[i]);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(times), cmocka_unit_test(copied_times),
					   cmocka_unit_test(causes), cmocka_unit_test(no_times)};

	if (setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1) != 0)
		return 1;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
