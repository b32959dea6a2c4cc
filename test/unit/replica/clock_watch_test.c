/*
 * What a replica makes of its host's clocks: no lease is measured with one that is known to be
 * wrong, and no healthy host is refused, however loaded it is.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/time.h"
#include "replica/common/clock_watch.h"

#define LIMIT_PPM 10000
#define NOVEMBER_2026_MS INT64_C(1795000000000)
#define DAY_MS INT64_C(86400000)

static struct clock_sample healthy(void)
{
	return (struct clock_sample){
		.now_ns = 900 * NS_PER_S,
		.steered_ns = 800 * NS_PER_S,
		.raw_ns = 790 * NS_PER_S,
		.gap_ns = 100,
		.wall_unix_ms = NOVEMBER_2026_MS,
	};
}

/* `passed`, `steered` and `raw` nanoseconds later. */
static struct clock_sample later(int64_t passed, int64_t steered, int64_t raw)
{
	struct clock_sample s = healthy();

	s.now_ns += passed;
	s.steered_ns += steered;
	s.raw_ns += raw;
	return s;
}

static void assert_trouble(char *trouble, const char *word)
{
	assert_non_null(trouble);
	if (strstr(trouble, word) == NULL)
		fail_msg("no \"%s\" in: %s", word, trouble);
	free(trouble);
}

static void a_healthy_host_passes(void **state)
{
	struct clock_sample s = healthy();

	(void)state;
	assert_null(clock_sample_trouble(&s, 0));
	assert_null(clock_sample_trouble(&s, NOVEMBER_2026_MS));
	/* Machines of one cell need not agree to the minute. */
	s.wall_unix_ms -= DAY_MS / 24;
	assert_null(clock_sample_trouble(&s, NOVEMBER_2026_MS));
	assert_null(clock_start_trouble(0)); /* this very host */
}

static void a_wall_clock_that_is_unset_or_absurd_is_refused(void **state)
{
	struct clock_sample s = healthy();

	(void)state;
	s.wall_unix_ms = 5000;
	assert_trouble(clock_sample_trouble(&s, 0), "1970-01-01");
	s.wall_unix_ms = INT64_C(9000000000000);
	assert_trouble(clock_sample_trouble(&s, 0), "2255");
	s.wall_unix_ms = INT64_MAX;
	assert_trouble(clock_sample_trouble(&s, 0), "set the clock");
	s.wall_unix_ms = NOVEMBER_2026_MS - 2 * DAY_MS;
	assert_trouble(clock_sample_trouble(&s, NOVEMBER_2026_MS), "was made on");
}

static void a_clock_without_time_is_refused(void **state)
{
	struct clock_sample s = healthy();

	(void)state;
	s.now_ns = 0;
	assert_trouble(clock_sample_trouble(&s, 0), "shows no time");
}

/* NTP steers by a tenth at most: beyond that something is broken, within it nothing is. */
static void only_what_no_steering_explains_is_refused(void **state)
{
	struct clock_sample from = healthy();
	const int64_t t = 10 * NS_PER_S;
	const struct {
		int64_t ahead_ppm;
		const char *word; /* NULL: fine */
	} cases[] = {{0, NULL},          {100500, NULL},      {-100500, NULL},    {83333, NULL},
		     {120000, "slower"}, {-120000, "faster"}, {1000000, "slower"}};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct clock_sample to = later(t, t + t / 1000000 * cases[i].ahead_ppm, t);
		char *trouble = clock_interval_trouble(&from, &to);

		if (cases[i].word == NULL)
			assert_null(trouble);
		else
			assert_trouble(trouble, cases[i].word);
	}
}

static void a_steered_clock_is_doubted_in_the_end(void **state)
{
	struct clock_sample from = healthy();
	const int64_t t = 3600 * NS_PER_S;
	struct clock_sample to = later(t, t + t / 1000 * 9, t);

	(void)state;
	assert_null(clock_rate_doubt(&from, &to, LIMIT_PPM));
	to = later(t, t + t / 1000 * 80, t);
	assert_trouble(clock_rate_doubt(&from, &to, LIMIT_PPM), "60 minutes");
	assert_trouble(clock_rate_doubt(&from, &to, LIMIT_PPM), "79999 ppm faster");
	to = later(t, t - t / 1000 * 80, t);
	assert_trouble(clock_rate_doubt(&from, &to, LIMIT_PPM), "slower");
}

/* A thread that was stopped between two readings knows that it was, by the gap. */
static void a_loaded_host_is_not_taken_for_a_wrong_clock(void **state)
{
	struct clock_sample from = healthy();
	struct clock_sample to = later(10 * NS_PER_S, 14 * NS_PER_S, 10 * NS_PER_S);

	(void)state;
	assert_trouble(clock_interval_trouble(&from, &to), "slower");
	to.gap_ns = 4 * NS_PER_S;
	assert_null(clock_interval_trouble(&from, &to));
	/* Long sleeps, of the host or of the process, are no error of the clock. */
	to = later(3600 * NS_PER_S, 20 * NS_PER_S, 20 * NS_PER_S);
	assert_null(clock_interval_trouble(&from, &to));
}

static void a_clock_that_goes_back_or_stands_is_refused(void **state)
{
	struct clock_sample from = healthy();
	struct clock_sample to = later(-5 * NS_PER_MS, 10 * NS_PER_S, 10 * NS_PER_S);

	(void)state;
	assert_trouble(clock_interval_trouble(&from, &to), "went back by 5 ms");
	to = later(0, 10 * NS_PER_S, -7 * NS_PER_MS);
	assert_trouble(clock_interval_trouble(&from, &to), "went back by 7 ms");
	to = later(10 * NS_PER_S, 10 * NS_PER_S, 0);
	assert_trouble(clock_interval_trouble(&from, &to), "counter stands still");
}

static void the_watch_looks_now_and_then_and_at_once_when_time_goes_back(void **state)
{
	struct clock_watch w;

	(void)state;
	clock_watch_init(&w);
	assert_int_equal(w.next_ns, w.last.now_ns + CLOCK_WATCH_EVERY_NS);
	assert_null(clock_watch_tick(&w, w.next_ns - 1, LIMIT_PPM));
	w.last.now_ns += 1000 * NS_PER_S;
	assert_trouble(clock_watch_tick(&w, w.last.now_ns - 1, LIMIT_PPM), "went back");
}

/* Each hour a new one begins to be measured: what is told of the rate does not pause for it. */
static void a_clock_that_runs_away_is_told_of_without_a_pause(void **state)
{
	struct clock_watch w;

	(void)state;
	clock_watch_init(&w);
	assert_null(clock_watch_notice(&w));
	w.last.now_ns -= 10 * NS_PER_S;
	w.last.raw_ns -= 10 * NS_PER_S;
	w.last.steered_ns -= 10500 * NS_PER_MS;
	w.long_ago = w.last;
	w.long_ago.raw_ns -= CLOCK_DOUBT_AFTER_NS;
	w.long_ago.steered_ns -= CLOCK_DOUBT_AFTER_NS / 100 * 105;
	assert_trouble(clock_watch_notice(&w), "5 % faster");
	assert_null(clock_watch_tick(&w, w.next_ns, LIMIT_PPM));
	assert_trouble(clock_watch_notice(&w), "5 % faster");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_healthy_host_passes),
		cmocka_unit_test(a_wall_clock_that_is_unset_or_absurd_is_refused),
		cmocka_unit_test(a_clock_without_time_is_refused),
		cmocka_unit_test(only_what_no_steering_explains_is_refused),
		cmocka_unit_test(a_steered_clock_is_doubted_in_the_end),
		cmocka_unit_test(a_loaded_host_is_not_taken_for_a_wrong_clock),
		cmocka_unit_test(a_clock_that_goes_back_or_stands_is_refused),
		cmocka_unit_test(the_watch_looks_now_and_then_and_at_once_when_time_goes_back),
		cmocka_unit_test(a_clock_that_runs_away_is_told_of_without_a_pause),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
