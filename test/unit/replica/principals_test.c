/* The table of principals is bounded, and reports and keeps the rows that need attention. */
#include "principals/principals.h"

#include <malloc.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define NOW_S INT64_C(1800000000)
#define DAY_S INT64_C(86400)
#define UNTIL(unix_s) ((struct principal_validity){.until_unix_s = (unix_s)})
#define HOST bytes_of_text("192.0.2.1")

static const struct principals_query query = {14 * DAY_S, true, 10, 10, 10};

static struct principal_summary row(struct principals *t, const char *name)
{
	struct principals_report *r = principals_report(t, &query);
	struct principal_summary found = {0};
	int count = 0;

	for (uint32_t i = 0; i < r->count; i++) {
		if (strcmp(r->rows[i].name, name) == 0) {
			found = r->rows[i];
			count++;
		}
	}
	free(r);
	assert_int_equal(count, 1);
	return found;
}

static void answer(struct principals *t, const char *name, enum principal_outcome o, int times)
{
	for (int i = 0; i < times; i++)
		principals_count(t, bytes_of_text(name), o);
}

static size_t heap_bytes(void)
{
	const struct mallinfo2 heap = mallinfo2();

	return heap.uordblks + heap.hblkhd;
}

static void flood_is_bounded_and_spares_important_rows(void **state)
{
	const size_t before_bytes = heap_bytes();
	struct principals *t = principals_new(NOW_S);
	struct principals_report *r;
	char name[PRINCIPAL_NAME_BYTES];

	principals_connect(t, bytes_of_text("expiring"), HOST, UNTIL(NOW_S + DAY_S));
	principals_census_end(t);
	answer(t, "refused", PRINCIPAL_REFUSED, 10);
	answer(t, "busy", PRINCIPAL_SERVED, 1000);
	principals_tick(t, NOW_S + 1);
	for (int i = 0; i < 100000; i++) {
		snprintf(name, sizeof(name), "%0259d", i);
		principals_connect(t, bytes_of_text(name), HOST,
				   UNTIL(NOW_S + (2 + i % 90) * DAY_S));
		answer(t, name, i % 2 == 0 ? PRINCIPAL_REFUSED : PRINCIPAL_SERVED, 2);
	}
	assert_true(heap_bytes() <= before_bytes + PRINCIPALS_MAX_BYTES);
	assert_true(row(t, "expiring").is_expiring);
	assert_true(row(t, "refused").is_refused);
	assert_int_equal(row(t, "busy").requests, 1000);
	answer(t, "newcomer", PRINCIPAL_REFUSED, 10);
	assert_true(row(t, "newcomer").is_refused);
	principals_census_add(t, bytes_of_text("evicted"), HOST, UNTIL(NOW_S + DAY_S));
	principals_census_end(t);
	r = principals_report(t, &query);
	assert_string_equal(r->first_connected.name, "evicted");
	assert_int_equal(r->tracked, PRINCIPALS_ROWS_MAX);
	assert_int_equal(r->evictions, 100005 - PRINCIPALS_ROWS_MAX);
	free(r);
	principals_free(t);
}

static void only_persistent_refusals_are_reported(void **state)
{
	struct principals *t = principals_new(NOW_S);

	for (int i = 0; i < 100; i++) {
		answer(t, "a", PRINCIPAL_REFUSED, 1);
		assert_false(row(t, "a").is_refused);
		answer(t, "a", PRINCIPAL_SERVED, 3);
	}
	answer(t, "a", PRINCIPAL_REFUSED, 1000);
	answer(t, "a", PRINCIPAL_NEUTRAL, 1000);
	assert_true(row(t, "a").is_refused);
	answer(t, "a", PRINCIPAL_SERVED, 11);
	assert_false(row(t, "a").is_refused);
	answer(t, "a", PRINCIPAL_REFUSED, 10);
	principals_tick(t, NOW_S + 900);
	assert_false(row(t, "a").is_refused);
	assert_int_equal(row(t, "a").recent_requests, 0);
	principals_tick(t, NOW_S + DAY_S);
	answer(t, "a", PRINCIPAL_REFUSED, 1);
	assert_false(row(t, "a").is_refused);
	principals_free(t);
}

static void renewal_counts_once_old_connections_are_closed(void **state)
{
	struct principals *t = principals_new(NOW_S);
	const struct bytes a = bytes_of_text("a");

	principals_connect(t, a, HOST, UNTIL(NOW_S + DAY_S));
	principals_connect(t, a, HOST, UNTIL(NOW_S + 90 * DAY_S));
	principals_connect(t, bytes_of_text("retired"), HOST, UNTIL(NOW_S + DAY_S));
	principals_census_add(t, a, HOST, UNTIL(NOW_S + DAY_S));
	principals_census_end(t);
	assert_true(row(t, "a").is_expiring);
	principals_census_end(t);
	assert_false(row(t, "a").is_expiring);
	assert_true(row(t, "retired").is_expiring);
	principals_tick(t, NOW_S + DAY_S + 1);
	assert_false(row(t, "retired").is_expiring);
	principals_free(t);
}

static void short_warning_ignores_jobs_between_runs(void **state)
{
	struct principals *t = principals_new(NOW_S);
	struct principals_report *r;

	principals_connect(t, bytes_of_text("rotated"), HOST, UNTIL(NOW_S + 3600));
	principals_tick(t, NOW_S + 3300);
	principals_connect(t, bytes_of_text("stuck"), HOST, UNTIL(NOW_S + 3600));
	principals_census_end(t);
	r = principals_report(t, &(struct principals_query){600, true, 0, 10, 0});
	assert_int_equal(r->count, 1);
	assert_string_equal(r->rows[0].name, "stuck");
	free(r);
	principals_free(t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(flood_is_bounded_and_spares_important_rows),
		cmocka_unit_test(only_persistent_refusals_are_reported),
		cmocka_unit_test(renewal_counts_once_old_connections_are_closed),
		cmocka_unit_test(short_warning_ignores_jobs_between_runs),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
