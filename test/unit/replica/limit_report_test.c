/* Every hit of a limit is counted, and each limit is logged once a minute. */
#include "support/limit_report.h"

#include "base/time.h"
#include "support/log.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static char line[1024];
static int lines;

__attribute__((format(printf, 2, 3))) void __wrap_log_write(enum log_level level,
							    const char *format, ...);

void __wrap_log_write(enum log_level level, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(line, sizeof(line), format, arguments);
	va_end(arguments);
	lines++;
}

static void report(enum limit_kind kind, struct limit_hit hit, int64_t now_s)
{
	static struct limit_hits hits;

	hits.any = true;
	hits.of[kind] = hit;
	limit_report_hits(&hits, now_s * NS_PER_S);
}

static void each_limit_has_its_own_count_and_pause(void **state)
{
	for (enum limit_kind kind = 0; kind < LIMIT_KINDS; kind++) {
		lines = 0;
		report(kind, (struct limit_hit){3, 77, "dns:a"}, 1);
		report(kind, (struct limit_hit){1, 77, "dns:b"}, 60);
		assert_int_equal(lines, 1);
		assert_non_null(strstr(line, "dns:a reached"));
		assert_non_null(strstr(line, limit_label(kind)));
		assert_non_null(strstr(line, "(77 "));
		report(kind, (struct limit_hit){1, 0, ""}, 61);
		assert_int_equal(lines, 2);
		assert_non_null(strstr(line, "a client reached"));
		assert_null(strstr(line, "(0"));
	}
	for (enum limit_kind kind = 0; kind < LIMIT_KINDS; kind++)
		assert_int_equal(limit_total(kind), 5);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_limit_has_its_own_count_and_pause),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
