/*
 * chubby lock: takes a lock, runs a command under it or holds it until interrupted, and gives it
 * back.
 *
 *   OBTAINING ──granted──► HOLDING ──the command ended, or a signal──► over
 *       │                   │     │                                     ▲
 *       │                   │     └─stopped, and left something─► WAITING for all to end
 *       └─signal, refused   └─lease over─► LOSING ──all stopped──► over, with status 76
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "common/cli.h"
#include "child/holder.h"
#include "child/outer_locks.h"

/* ---- obtaining ------------------------------------------------------------------------------ */

/* Returns how long to wait for the node. The session fails by itself if no master is found. But if
 * the master is lost after that, the call would wait as long as the session lives. */
static int64_t open_until_ns(const struct holding *h)
{
	return lock_is_tried(h->cli) ? clock_now_ns() + 2 * connect_timeout_ms(h->cli) * NS_PER_MS
				     : TIME_NEVER;
}

static int open_node(struct holding *h)
{
	struct chubby_call *call;
	struct chubby_error e;

	if (chubby_open_start(h->cell, h->path, lock_node_flags(h->cli), NULL, 0, holder_on_done, h,
			      &call, &e) != CHUBBY_OK)
		return failure(&e);
	/* A call that is left open ends with the session. */
	if (!holder_await_until(h, call, open_until_ns(h)))
		return 128 + h->ended_by;
	if (!chubby_call_is_done(call)) {
		say("%s: no master answered in time", h->path);
		return error_exit_code(ERROR_UNAVAILABLE);
	}
	if (chubby_open_finish(call, &h->handle, NULL, &e) == CHUBBY_OK)
		return 0;
	return holder_failure(h, &e);
}

/* Returns how long to wait; 0: there is no limit. */
static int64_t wait_left_ms(int64_t until_ns)
{
	int64_t left_ns = until_ns - clock_now_ns();

	if (until_ns == TIME_NEVER)
		return 0;
	return left_ns > NS_PER_MS ? (left_ns + NS_PER_MS - 1) / NS_PER_MS : 1;
}

/* Takes the lock. If it is not `held` afterwards, the exit status tells why; it may be 0, if that
 * was asked for. *ret_removed: somebody removed the node. */
static int acquire(struct holding *h, int64_t until_ns, bool *ret_removed)
{
	struct chubby_acquire_options o = chubby_acquire_options_default();
	const struct cli *c = h->cli;
	struct chubby_call *call;
	struct chubby_error e;
	bool is_busy;
	int status;

	*ret_removed = false;
	o.mode = c->shared ? CHUBBY_SHARED : CHUBBY_EXCLUSIVE_MODE;
	o.wait_ms = lock_is_tried(c) ? -1 : wait_left_ms(until_ns);
	o.lock_delay_ms = c->lock_delay_ms;
	if (chubby_set_owner(h->handle, c->owner, &e) != CHUBBY_OK ||
	    chubby_set_wait_flags(h->handle, c->no_deadlock ? CHUBBY_REFUSE_DEADLOCK : 0, &e) !=
		    CHUBBY_OK ||
	    chubby_acquire_start(h->handle, &o, holder_on_done, h, &call, &e) != CHUBBY_OK)
		return failure(&e);
	if (!holder_await(h, call))
		return 128 + h->ended_by;
	if (chubby_acquire_finish(call, &e) == CHUBBY_OK) {
		h->held = true;
		return 0;
	}
	*ret_removed = e.code == CHUBBY_HANDLE_STALE;
	if (*ret_removed)
		return 0;
	/* If the cell fell silent, nothing is known about the lock. */
	is_busy = e.code == CHUBBY_BUSY ||
		  (e.code == CHUBBY_DEADLINE_EXCEEDED && chubby_session_lease_left_ms(h->cell) > 0);
	if (is_busy && c->quiet)
		return c->conflict_status;
	status = failure(&e);
	return is_busy ? c->conflict_status : status;
}

/* Opens the node and takes its lock. Some programs remove the node when they are done with the
 * lock: then it is made anew. */
static int obtain(struct holding *h)
{
	int64_t wait_ms = h->cli->settings.timeout_ms, until_ns = TIME_NEVER;
	int status = open_node(h);
	bool removed = true;

	if (wait_ms > 0)
		until_ns = clock_now_ns() + wait_ms * NS_PER_MS;
	if (status == 0)
		status = outer_locks_check(h);
	while (status == 0 && removed) {
		status = acquire(h, until_ns, &removed);
		if (removed) {
			chubby_close_start(h->handle);
			status = open_node(h);
		}
	}
	return status;
}

/* ---- one run for all machines --------------------------------------------------------------- */

/* Returns true if the command is not to run; then *ret_status is the exit status. */
static bool run_is_over(struct holding *h, int *ret_status)
{
	struct chubby_contents contents;
	struct chubby_call *call;
	struct chubby_error e;
	bool over;

	if (h->asked_unix_ms == 0)
		return false;
	if (chubby_get_start(h->handle, holder_on_done, h, &call, &e) != CHUBBY_OK) {
		*ret_status = failure(&e);
		return true;
	}
	if (!holder_await(h, call)) {
		*ret_status = 128 + h->ended_by;
		return true;
	}
	if (chubby_get_finish(call, &contents, NULL, &e) != CHUBBY_OK) {
		*ret_status = failure(&e);
		return true;
	}
	over = once_is_over(h->cli, &contents, h->asked_unix_ms, ret_status);
	chubby_contents_free(&contents);
	return over;
}

/* Notes the run, while the lock is still held. */
static void run_note(struct holding *h)
{
	char *stamp = once_stamp(h->asked_unix_ms);
	struct chubby_call *call;
	struct chubby_error e;

	if (chubby_set_start(h->handle, stamp, strlen(stamp), 0, holder_on_done, h, &call, &e) !=
		    CHUBBY_OK ||
	    (holder_await(h, call) && chubby_set_finish(call, NULL, &e) != CHUBBY_OK))
		say("the command succeeded, but the cell could not note it, so it may run once "
		    "more: %s",
		    e.message);
	free(stamp);
}

/* ---- the command ---------------------------------------------------------------------------- */

static int obtain_lock(struct holding *h, void *context)
{
	h->asked_unix_ms = *(const int64_t *)context;
	return obtain(h);
}

static int use_lock(struct holding *h, void *context, char *const command[])
{
	int status = 0;

	(void)context;
	if (command[0] == NULL)
		return hold_alone(h);
	if (run_is_over(h, &status))
		return status;
	status = hold_for_command(h, command, -1);
	if (status == 0 && !h->lost && h->asked_unix_ms != 0)
		run_note(h);
	return status;
}

int command_lock(const struct cli *c)
{
	static const struct holder plain = {.obtain = obtain_lock, .use = use_lock};
	int64_t asked_unix_ms = 0;
	int status;

	if (c->slots != 0)
		return lock_slot(c);
	status = once_begin(c, &asked_unix_ms);
	if (status != 0)
		return status;
	return holder_run(c, c->arguments[0], &c->arguments[1], &plain, &asked_unix_ms);
}
