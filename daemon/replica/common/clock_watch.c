#include "replica/common/clock_watch.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/units.h"
#include "base/check.h"
#include "base/clock.h"
#include "support/log.h"
#include "base/time.h"

#define PPM INT64_C(1000000)
#define MS_PER_DAY INT64_C(86400000)
/* 2026-01-01: this program did not exist before. */
#define WALL_LEAST_UNIX_MS INT64_C(1767225600000)
/* 2200-01-01: times are kept below 2^53 and shown with four digits of the year. */
#define WALL_MOST_UNIX_MS INT64_C(7258118400000)
/* The kernel steers a clock by a tenth of its tick at most, and a little by frequency. */
#define STEERED_MOST_PPM 110000
/* No correction of the frequency is larger than this. So either the clock makes up for an offset,
 * or one of the two clocks is wrong. */
#define RUNS_AWAY_PPM 10000
#define READINGS 5
/* A clock that does not move in this time stands still. */
#define STILL_NS (20 * NS_PER_MS)

/* ---- judging -------------------------------------------------------------------------------- */

static char *wall_trouble(int64_t wall_unix_ms, int64_t made_unix_ms)
{
	char now[32], made[32];

	utc_format(wall_unix_ms, UTC_MINUTES, now, sizeof(now));
	utc_format(made_unix_ms, UTC_MINUTES, made, sizeof(made));
	if (wall_unix_ms < WALL_LEAST_UNIX_MS || wall_unix_ms > WALL_MOST_UNIX_MS)
		return mem_format("the wall clock says %s: set the clock, and let NTP keep it",
				  now);
	/* Machines of one cell may disagree a little on what time it is. */
	if (wall_unix_ms < made_unix_ms - MS_PER_DAY)
		return mem_format("the wall clock says %s, but this cell was made on %s: set "
				  "the clock, and let NTP keep it",
				  now, made);
	return NULL;
}

char *clock_sample_trouble(const struct clock_sample *s, int64_t made_unix_ms)
{
	if (s->now_ns <= 0 || s->steered_ns <= 0 || s->raw_ns <= 0)
		return mem_format("the monotonic clock shows no time: leases cannot be "
				  "measured on this host");
	return wall_trouble(s->wall_unix_ms, made_unix_ms);
}

/* Returns how much faster than the counter the steered clock ran, at least; below zero: slower. A
 * difference that the gaps between the readings may explain counts as none. */
static int64_t ahead_ppm(const struct clock_sample *from, const struct clock_sample *to)
{
	int64_t raw = to->raw_ns - from->raw_ns;
	int64_t unsure = from->gap_ns + to->gap_ns;
	int64_t ahead = to->steered_ns - from->steered_ns - raw;

	if (raw <= 0 || (ahead <= unsure && ahead >= -unsure))
		return 0;
	ahead += ahead > 0 ? -unsure : unsure;
	return (int64_t)((double)ahead * (double)PPM / (double)raw);
}

char *clock_interval_trouble(const struct clock_sample *from, const struct clock_sample *to)
{
	int64_t passed = to->now_ns - from->now_ns;
	int64_t steered = to->steered_ns - from->steered_ns;
	int64_t raw = to->raw_ns - from->raw_ns;
	int64_t ppm = ahead_ppm(from, to);

	if (passed < 0 || raw < 0)
		return mem_format("the monotonic clock went back by %lld ms: leases cannot be "
				  "measured on this host",
				  (long long)(-(passed < 0 ? passed : raw) / NS_PER_MS));
	if (raw < NS_PER_S && steered < NS_PER_S)
		return NULL;
	if (raw == 0)
		return mem_format("the hardware's counter stands still: leases cannot be "
				  "measured on this host");
	if (ppm > STEERED_MOST_PPM || ppm < -STEERED_MOST_PPM)
		return mem_format("the hardware's counter ran %lld ppm %s than the system's "
				  "clock, more than any correction explains: leases cannot be "
				  "measured on this host",
				  (long long)(ppm < 0 ? -ppm : ppm), ppm < 0 ? "faster" : "slower");
	return NULL;
}

char *clock_rate_doubt(const struct clock_sample *from, const struct clock_sample *to,
		       int32_t drift_ppm)
{
	int64_t ppm = ahead_ppm(from, to);

	if (ppm <= drift_ppm && ppm >= -drift_ppm)
		return NULL;
	return mem_format("for %lld minutes the system's clock has been steered %lld ppm %s "
			  "than the hardware's counter, by which leases are measured. That is "
			  "normal while NTP makes up for a long pause; if it goes on, the "
			  "counter is wrong by more than leases allow for (drift-ppm, %d)",
			  (long long)((to->raw_ns - from->raw_ns) / NS_PER_S / 60),
			  (long long)(ppm < 0 ? -ppm : ppm), ppm < 0 ? "slower" : "faster",
			  drift_ppm);
}

/* ---- looking -------------------------------------------------------------------------------- */

/* Returns 0 for a clock that this kernel does not have. */
static int64_t read_clock(clockid_t which)
{
	struct timespec t;

	return clock_gettime(which, &t) == 0 ? t.tv_sec * NS_PER_S + t.tv_nsec : 0;
}

struct clock_sample clock_sample_take(void)
{
	struct clock_sample s = {.now_ns = clock_now_ns(), .wall_unix_ms = clock_wall_unix_ms()};

	s.gap_ns = INT64_MAX;
	/* This thread may be stopped between two readings, for any time: take the closest ones. */
	for (int i = 0; i < READINGS; i++) {
		int64_t before = read_clock(CLOCK_MONOTONIC_RAW);
		int64_t steered = read_clock(CLOCK_MONOTONIC);
		int64_t gap = read_clock(CLOCK_MONOTONIC_RAW) - before;

		if (gap >= s.gap_ns)
			continue;
		s.gap_ns = gap;
		s.steered_ns = steered;
		s.raw_ns = before;
	}
	return s;
}

char *clock_start_trouble(int64_t made_unix_ms)
{
	struct clock_sample first = clock_sample_take(), second;
	const struct timespec pause = {.tv_nsec = STILL_NS};
	char *trouble = clock_sample_trouble(&first, made_unix_ms);

	if (trouble != NULL)
		return trouble;
	nanosleep(&pause, NULL);
	second = clock_sample_take();
	if (second.now_ns == first.now_ns)
		return mem_format("the monotonic clock stands still: leases cannot be "
				  "measured on this host");
	return clock_interval_trouble(&first, &second);
}

void clock_watch_init(struct clock_watch *w)
{
	w->last = w->long_ago = clock_sample_take();
	w->next_ns = w->last.now_ns + CLOCK_WATCH_EVERY_NS;
}

/* Warns once an hour at most of something that an administrator should look at. */
static void watch_rate(struct clock_watch *w, const struct clock_sample *now, int32_t drift_ppm)
{
	char *doubt;

	if (now->raw_ns - w->long_ago.raw_ns < CLOCK_DOUBT_AFTER_NS)
		return;
	doubt = clock_rate_doubt(&w->long_ago, now, drift_ppm);
	w->long_ago = w->last; /* nothing is known yet about the time from `now` on */
	if (doubt != NULL)
		log_warning("%s", doubt);
	free(doubt);
}

int64_t clock_watch_rate_ppm(const struct clock_watch *w)
{
	return ahead_ppm(&w->long_ago, &w->last);
}

char *clock_watch_notice(const struct clock_watch *w)
{
	int64_t ppm = clock_watch_rate_ppm(w);

	if (ppm <= RUNS_AWAY_PPM && ppm >= -RUNS_AWAY_PPM)
		return NULL;
	return mem_format("this machine's clock runs %lld %% %s than its hardware counter, which "
			  "measures leases: unless NTP makes up for a large offset, move the "
			  "replica to another machine",
			  (long long)(((ppm < 0 ? -ppm : ppm) + PPM / 200) / (PPM / 100)),
			  ppm < 0 ? "slower" : "faster");
}

char *clock_watch_tick(struct clock_watch *w, int64_t now_ns, int32_t drift_ppm)
{
	struct clock_sample now;
	char *trouble;

	/* The loop takes its time from the same clock,
	 * so a clock that went back is noticed at once. */
	if (now_ns < w->next_ns && now_ns >= w->last.now_ns)
		return NULL;
	now = clock_sample_take();
	trouble = clock_interval_trouble(&w->last, &now);
	watch_rate(w, &now, drift_ppm);
	w->last = now;
	w->next_ns = now.now_ns + CLOCK_WATCH_EVERY_NS;
	return trouble;
}
