/*
 * Checks whether this host's clock is fit for a lease (docs/design.md, 3).
 *
 * Leases are safe as long as the rate of each replica's clock is within ε (drift-ppm) of true time,
 * and the clock neither stands still nor goes back. They are measured by the hardware's counter,
 * which nothing steers: a system's clock that makes up for a leap second or a long pause harms no
 * lease. A replica cannot know whether the counter is right, but it can notice some signs that it
 * is not: it stands still, goes back, or runs apart from the system's clock by more than that can
 * be steered. Then it refuses to take part and says why: a wrong lease would be worse than one
 * replica less.
 *
 * The wall clock is only for display. But its times are kept for ever and never go back, so a wall
 * clock that is plainly unset or absurd is refused before it writes.
 */
#ifndef CHUBBYD_CLOCK_WATCH_H
#define CHUBBYD_CLOCK_WATCH_H

#include <stdbool.h>
#include <stdint.h>

/* Time between two readings of clock_watch_tick(). The steered clock's error must show in it. */
#define CLOCK_WATCH_EVERY_NS INT64_C(10000000000)
/* Time for which the system's clock must run apart before a
 * replica says that it doubts the counter. */
#define CLOCK_DOUBT_AFTER_NS INT64_C(3600000000000)

/* Readings of all clocks at one moment. */
struct clock_sample {
	int64_t now_ns;     /* clock_now_ns(): what leases are measured with */
	int64_t steered_ns; /* CLOCK_MONOTONIC: the system's clock without steps and suspensions */
	int64_t raw_ns;     /* CLOCK_MONOTONIC_RAW: the counter, which nothing steers */
	int64_t gap_ns;     /* between the readings of the last two: their uncertainty */
	int64_t wall_unix_ms;
};

/* Reads the clocks as close to each other as this host's load allows. Thread-safe. */
struct clock_sample clock_sample_take(void);

/* Returns NULL, or a message on why no lease may be measured on this host, which the caller frees.
 * `made_unix_ms` is when the cell was made; 0: it is about to be. Pure. */
char *clock_sample_trouble(const struct clock_sample *s, int64_t made_unix_ms);
/* Does the same for what happened from one sample to a later one. Pure. */
char *clock_interval_trouble(const struct clock_sample *from, const struct clock_sample *to);
/* Returns NULL, or a message on a counter that may be wrong by
 * more than leases allow for. Pure. */
char *clock_rate_doubt(const struct clock_sample *from, const struct clock_sample *to,
		       int32_t drift_ppm);

/* Checks the clocks at the start of a replica, and of a cell. Returns NULL or a message. Takes a
 * few milliseconds. */
char *clock_start_trouble(int64_t made_unix_ms);

/* Watches the clocks while a replica runs. */
struct clock_watch {
	struct clock_sample last, long_ago;
	int64_t next_ns;
};
void clock_watch_init(struct clock_watch *w);
/* Returns how much faster the system's clock ran than the counter, over an hour at most; 0: not
 * known yet, or too little to be told. */
int64_t clock_watch_rate_ppm(const struct clock_watch *w);
/* Returns what to do about a clock that runs away; NULL: nothing. The caller frees it. */
char *clock_watch_notice(const struct clock_watch *w);
/* Returns NULL while all is well, or while it is too early for another look. */
char *clock_watch_tick(struct clock_watch *w, int64_t now_ns, int32_t drift_ppm);

#endif
