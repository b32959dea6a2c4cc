/*
 * Gives the cache leases of the process back when it exits without chubby_disconnect(). Otherwise
 * the next change of what it has read would wait until these leases are over.
 *
 * The sessions go on, and keep their locks: other threads may still be at work, and from now on
 * their reads ask the master. exit() may be called from a callback, or from a signal handler that
 * has interrupted the library. So the handler waits for no mutex and allocates nothing. It leaves
 * the work to the library thread, and waits for that only so long.
 */
#include "driver/driver.h"

#include <stdlib.h>
#include <time.h>
#include <utlist.h>

#include "base/clock.h"
#include "support/cancellation.h"

#define EXIT_WAIT_NS (1 * NS_PER_S)
#define EXIT_POLL_NS (100 * NS_PER_US)

static pthread_once_t watched = PTHREAD_ONCE_INIT;
static atomic_bool exiting;
static atomic_uint out_count; /* sessions whose caches are out */
static struct chubby *to_end; /* a list of them, until the exit; the library thread's */

static void process_exits(void)
{
	const struct timespec moment = {.tv_nsec = EXIT_POLL_NS};
	const int64_t until_ns = clock_now_ns() + EXIT_WAIT_NS;
	bool is_woken = false;

	if (library_thread_is_inherited())
		return;
	atomic_store(&exiting, true);
	cancellation_disable();
	while (atomic_load(&out_count) > 0 && clock_now_ns() < until_ns) {
		is_woken = is_woken || library_thread_try_wake();
		(void)nanosleep(&moment, NULL);
	}
	cancellation_restore();
}

static void watch(void)
{
	(void)atexit(process_exits); /* without it the leases end by themselves */
}

void cache_exit_watch(void)
{
	pthread_once(&watched, watch);
}

static void list_leave(struct chubby *cell)
{
	DL_DELETE2(to_end, cell, cache.exit_previous, cache.exit_next);
	cell->cache.exit_previous = NULL;
}

void cache_exit_note(struct chubby *cell)
{
	if (cell->cache.is_out == session_cache_is_out(cell->session))
		return;
	cell->cache.is_out = !cell->cache.is_out;
	if (cell->cache.is_out) {
		DL_APPEND2(to_end, cell, cache.exit_previous, cache.exit_next);
		atomic_fetch_add(&out_count, 1);
		return;
	}
	if (cell->cache.exit_previous != NULL)
		list_leave(cell);
	atomic_fetch_sub(&out_count, 1);
}

struct chubby *cache_exit_next(void)
{
	struct chubby *cell = to_end;

	if (cell == NULL || !atomic_load(&exiting))
		return NULL;
	list_leave(cell);
	return cell;
}

void cache_exit_forked(void)
{
	to_end = NULL;
	atomic_store(&out_count, 0);
}
