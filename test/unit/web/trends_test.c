/* Each point of the status page's graphs describes only its own interval. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <jansson.h>

#include "web/trends.h"

static const struct trend_point *next_point(struct trends *t, struct web_snapshot *s)
{
	for (int i = 0; i < 10; i++) {
		s->published_ns += TRENDS_INTERVAL_NS / 10;
		trends_observe(t, s);
	}
	return &t->points[(t->count - 1) % TRENDS_POINTS];
}

static void latencies(void **state)
{
	struct web_snapshot s = {.published_ns = 1, .times.commit.least_ns = 100 * NS_PER_US};
	struct trends t = {0};
	struct trend_latency l;

	(void)state;
	trends_observe(&t, &s);
	histogram_add(&s.times.commit, 60 * NS_PER_S); /* beyond the last bucket */
	assert_int_equal(next_point(&t, &s)->commit.p99_ns, 60 * NS_PER_S);
	assert_int_equal(next_point(&t, &s)->commit.count, 0);
	for (int i = 0; i < 100; i++)
		histogram_add(&s.times.commit, (i == 0 ? 103 : 3) * NS_PER_MS);
	l = next_point(&t, &s)->commit;
	assert_int_equal(l.mean_ns, 4 * NS_PER_MS);
	assert_int_equal(l.p99_ns, 5 * NS_PER_MS);
	s.times.commit = (struct histogram){0};
	assert_int_equal(next_point(&t, &s)->commit.count, 0);
}

static void only_the_newest_points(void **state)
{
	struct web_snapshot s = {.published_ns = 1, .requests = 1000};
	struct trends t = {0};
	struct buffer b;
	json_t *points;

	(void)state;
	trends_observe(&t, &s);
	for (uint64_t i = 0; i < TRENDS_POINTS + 7; i++) {
		s.requests += i;
		assert_int_equal(next_point(&t, &s)->requests, i);
	}
	buffer_init(&b, 1 << 16);
	assert_true(trends_add_json(&t, s.published_ns, &b));
	points = json_loadb((const char *)b.data, b.size, 0, NULL);
	assert_int_equal(json_array_size(points), TRENDS_POINTS);
	for (size_t i = 0; i < TRENDS_POINTS; i++)
		assert_int_equal(json_integer_value(
					 json_object_get(json_array_get(points, i), "requests")),
				 i + 7);
	json_decref(points);
	buffer_release(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(latencies),
		cmocka_unit_test(only_the_newest_points),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
