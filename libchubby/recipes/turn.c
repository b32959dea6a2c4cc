/*
 * Waits for any one of several locks: a slot of a semaphore, or a job of a queue.
 *
 * Waiters stand in a line (line.h), and only the first one tries to lock a node, so they are served
 * in FIFO order. No waiter queues for the lock of a node: the cell would grant it even if the
 * waiter were stopped or dead.
 *
 * The other waiters supervise the first. If a node stays available for a timeout while the same
 * waiter is first, they evict that waiter. The further back a waiter is, the less often it checks,
 * so the rate of checks hardly grows with the length of the line.
 *
 * No event reports that a lock became free. Holders therefore keep an ephemeral file, whose
 * deletion is an event. Polling with backoff covers lock-delays, revocations and older clients.
 *
 * python/chubby/_turn.py implements the same rules.
 */
#include "recipes/line.h"

#include "base/check.h"
#include "base/clock.h"

/* The long timeout preserves the order on a busy machine. The short one applies while an evicted
 * waiter has not returned, so that a crash loop does not cost the long one at every restart. */
#define TIMEOUT_LONG_NS (200 * NS_PER_MS)
#define TIMEOUT_SHORT_NS (10 * NS_PER_MS)
/* Each eviction doubles a waiter's timeout up to this limit, so a slow client does not starve. */
#define TIMEOUT_MAX_NS (2 * NS_PER_S)
/* On a slow cell, each delay is extended by the duration of a few writes. */
#define TIMEOUT_WRITES 4
#define WRITE_MAX_NS (100 * NS_PER_MS)
#define EVICTION_GROWTH 4

#define CHECK_DELAY_NS (10 * NS_PER_MS)
#define CHECK_QUADRATIC_RANKS 10
#define POLL_MIN_NS (10 * NS_PER_MS)
#define POLL_MAX_NS (500 * NS_PER_MS)

struct waiter {
	struct attempt *attempt;
	struct chubby_handle *directory;
	const struct search *search;
	struct line line;
	struct busy busy;    /* of the latest search */
	enum line_news news; /* of the latest wait */
	int64_t news_ns;     /* when something last happened */
	bool is_served;
	bool suspects_crashes; /* on arrival, some waiter had no ticket */
};

/* ---- searching ------------------------------------------------------------------------------ */

static enum chubby_code take(struct waiter *w)
{
	enum chubby_code code;

	w->busy = (struct busy){0};
	code = w->search->look(w->search->context, w->attempt, w->directory, &w->busy);
	w->is_served = code == CHUBBY_OK;
	return code == CHUBBY_BUSY ? CHUBBY_OK : code;
}

/* Finds out whether take() would try to lock a node. */
static enum chubby_code peek(struct waiter *w, bool *ret_is_available)
{
	enum chubby_code code;

	w->attempt->dry_run = DRY_RUN_ON;
	code = take(w);
	CHECK(!w->is_served);
	*ret_is_available = w->attempt->dry_run == DRY_RUN_STOPPED;
	w->attempt->dry_run = DRY_RUN_OFF;
	return *ret_is_available ? CHUBBY_OK : code;
}

/* Waits for a reason to repeat a search that has found nothing. */
static enum chubby_code change_await(struct waiter *w)
{
	const int64_t now_ns = clock_now_ns();
	const int64_t poll_ns = time_earlier(POLL_MIN_NS + (now_ns - w->news_ns) / 2, POLL_MAX_NS);
	int64_t until_ns = w->busy.again_ns != 0 ? w->busy.again_ns : TIME_NEVER;
	enum chubby_code code;

	if (w->busy.needs_polling)
		until_ns = time_earlier(until_ns,
					now_ns + poll_ns * (1 + 2 * (int64_t)w->line.rank));
	code = line_await(&w->line, true, until_ns, &w->news);
	if (w->news != LINE_QUIET)
		w->news_ns = clock_now_ns();
	return code;
}

/* ---- supervising the first waiter ----------------------------------------------------------- */

static int64_t slack_ns(const struct line *l)
{
	return TIMEOUT_WRITES * time_earlier(l->write_ns, WRITE_MAX_NS);
}

static int64_t timeout_ns(const struct line *l, int64_t base_ns)
{
	for (uint64_t i = 0; i < l->first_evictions && base_ns < TIMEOUT_MAX_NS; i++)
		base_ns *= 2;
	return time_earlier(base_ns, TIMEOUT_MAX_NS) + slack_ns(l);
}

/* Waits until `until_ns`, and tells whether the same waiter has been first all the time. */
static enum chubby_code first_observe(struct waiter *w, int64_t until_ns, bool *ret_remains)
{
	enum chubby_code code = line_await(&w->line, false, until_ns, &w->news);

	*ret_remains = false;
	if (code != CHUBBY_OK || w->news == LINE_MOVED)
		return code;
	return line_first_remains(&w->line, ret_remains);
}

/* Gives the first waiter its timeout to take a node that is available now. */
static enum chubby_code stall_detect(struct waiter *w, bool *ret_is_stalled)
{
	struct line *l = &w->line;
	size_t before = 0, after = 0;
	enum chubby_code code = line_count_waiters(l, &before);
	int64_t start_ns;

	*ret_is_stalled = false;
	if (code == CHUBBY_OK)
		code = line_update(l);
	if (code != CHUBBY_OK || line_is_first(l))
		return code;
	start_ns = clock_now_ns();
	code = first_observe(w, start_ns + timeout_ns(l, TIMEOUT_SHORT_NS), ret_is_stalled);
	/* A waiter that is just arriving or leaving has no ticket either, so count twice. */
	if (code == CHUBBY_OK && *ret_is_stalled && before > l->length)
		code = line_count_evicted(l, &after);
	if (code == CHUBBY_OK && *ret_is_stalled && after == 0)
		code = first_observe(w, start_ns + timeout_ns(l, TIMEOUT_LONG_NS), ret_is_stalled);
	return code == CHUBBY_OK && *ret_is_stalled ? peek(w, ret_is_stalled) : code;
}

/* Evicts stalled waiters until the line moves. A crash loop can leave many in a row, so each round
 * evicts more of them. */
static enum chubby_code stalled_evict(struct waiter *w)
{
	struct line *l = &w->line;
	enum chubby_code code;
	bool is_stalled;
	size_t count = 1;

	while ((code = stall_detect(w, &is_stalled)) == CHUBBY_OK && is_stalled) {
		/* A client of release 0.4 has no ticket, and can only be overtaken. */
		if (l->rank == 0)
			return take(w);
		count = count < l->rank ? count : l->rank;
		code = line_evict(l, count);
		if (code != CHUBBY_OK)
			return code == CHUBBY_NOT_FOUND ? CHUBBY_OK : code;
		/* Only the first has had its timeout. The others get the time to return. */
		if (count > 1)
			(void)recipe_sleep(w->attempt->recipe, NULL, 0,
					   clock_now_ns() + timeout_ns(l, TIMEOUT_SHORT_NS));
		count *= EVICTION_GROWTH;
		count = count < LINE_EVICTED_MAX ? count : LINE_EVICTED_MAX;
	}
	return code;
}

/* A new waiter checks early whatever its rank, because all those ahead of it may be dead. */
static enum chubby_code supervise(struct waiter *w, bool is_new)
{
	const int64_t rank = is_new || w->line.rank == 0 ? 1 : (int64_t)w->line.rank;
	const int64_t factor = rank < CHECK_QUADRATIC_RANKS ? rank : CHECK_QUADRATIC_RANKS;
	const int64_t until_ns = clock_now_ns() + CHECK_DELAY_NS * rank * factor +
				 (w->suspects_crashes ? 0 : slack_ns(&w->line));
	bool is_due = true, is_available = false;
	enum chubby_code code = is_new ? first_observe(w, until_ns, &is_due)
				       : line_await(&w->line, false, until_ns, &w->news);

	if (code != CHUBBY_OK || w->news == LINE_MOVED || !is_due)
		return code;
	code = line_skip_changes(&w->line);
	if (code == CHUBBY_OK)
		code = peek(w, &is_available);
	if (code != CHUBBY_OK)
		return code;
	return is_available ? stalled_evict(w) : change_await(w);
}

/* ---- the whole wait ------------------------------------------------------------------------- */

static enum chubby_code wait_in_line(struct waiter *w)
{
	enum chubby_code code = line_approach(&w->line, w->attempt);
	size_t waiters = 0;

	if (code == CHUBBY_OK && line_is_first(&w->line))
		code = line_count_waiters(&w->line, &waiters);
	/* Without contention, no ticket is needed. */
	if (code == CHUBBY_OK && waiters == 1)
		code = take(w);
	if (code == CHUBBY_OK && !w->is_served)
		code = line_update(&w->line);
	w->suspects_crashes = waiters > w->line.length;
	w->news_ns = clock_now_ns();
	for (bool is_new = true; code == CHUBBY_OK && !w->is_served; is_new = false) {
		if (!line_is_first(&w->line))
			code = supervise(w, is_new);
		else if ((code = take(w)) == CHUBBY_OK && !w->is_served)
			code = change_await(w);
	}
	line_leave(&w->line);
	return code;
}

enum chubby_code turn_search(struct attempt *a, struct chubby_handle *directory,
			     const struct search *s)
{
	struct waiter w = {.attempt = a, .directory = directory, .search = s};
	enum chubby_code code = a->is_try ? CHUBBY_DEADLINE_EXCEEDED : wait_in_line(&w);

	/* A client that has no time left for its turn still takes what is free. */
	if (code == CHUBBY_DEADLINE_EXCEEDED)
		code = take(&w);
	if (code != CHUBBY_OK || w.is_served)
		return code;
	if (a->is_try)
		return attempt_fail(a, CHUBBY_BUSY, "%s", s->nothing);
	return attempt_fail(a, CHUBBY_DEADLINE_EXCEEDED, "%s, and the wait timed out", s->nothing);
}
