/*
 * chubby lock: takes a lock, runs a command under it or holds it until interrupted, and gives it
 * back. child/child.h shows the states, and what happens to each signal.
 */
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "inspect/inspect.h"
#include "wire/path.h"
#include "locks.h"

/* The least time for the master's first answer, however short --timeout is. Creating a node waits
 * for the clients that have cached its directory. */
#define OPEN_LOCK_MIN_NS (6 * NS_PER_S)

static struct {
	struct holder_options holder;
	bool shared, no_deadlock, ephemeral;
	uint64_t slots;      /* 0: not given */
	const char *owner;   /* NULL: not given */
	int64_t once_per_ms; /* 0: not given */
} options = {.holder = HOLDER_DEFAULTS};

static int owner_take(const char *text)
{
	options.owner = text;
	if (strlen(text) <= CHUBBY_OWNER_MAX_BYTES && text_valid(bytes_of_text(text)))
		return 0;
	say("--owner needs a text in UTF-8 of at most %d bytes", CHUBBY_OWNER_MAX_BYTES);
	return EXIT_USAGE;
}

static const struct option_row option_rows[] = {
	OPTION_FLAG(options.holder.try_only, "try",
		    "do not wait; exit with status 75 if the lock is busy"),
	OPTION_FLAG(options.shared, "shared",
		    "acquire a shared (read) lock instead of an exclusive lock"),
	OPTION_NUMBER(options.slots, "slots", 1, CHUBBY_SEMAPHORE_MAX_SLOTS,
		      "act as a semaphore with up to N holders, 1 to 256"),
	OPTION(TYPE_OTHER, "owner", "TEXT", .take = owner_take,
	       .help = "label that `chubby who` shows, such as an order number"),
	OPTION_FLAG(options.no_deadlock, "no-deadlock",
		    "exit with status 75 if waiting would cause a deadlock"),
	HOLDER_TIME_OPTIONS(options.holder),
	OPTION_TIME(options.once_per_ms, "once-per", 1, INT64_MAX,
		    "skip COMMAND if a successful run began anywhere within TIME",
		    .want = "a time above 0, such as 12h or 1h30m"),
	OPTION_FLAG(options.ephemeral, "ephemeral",
		    "delete a newly created node once it has no holders or waiters"),
	OPTION_PARENTS(options.holder.parents),
	HOLDER_COMMAND_OPTIONS(options.holder),
	{0},
};

/* ---- obtaining ------------------------------------------------------------------------------ */

/* Returns how long to wait for the node. The session fails by itself if no master is found. But if
 * the master is lost after that, the call would wait as long as the session lives. */
static int64_t open_until_ns(const struct holding *h)
{
	const bool has_limit = holder_only_tries(h) || h->cli->settings.timeout_ms > 0;

	return has_limit ? clock_now_ns() + 2 * holder_connect_ms(h) * NS_PER_MS : TIME_NEVER;
}

static int open_node(struct holding *h)
{
	const int flags = CHUBBY_WRITE | CHUBBY_CREATE |
			  (options.once_per_ms > 0 ? CHUBBY_READ : 0);
	struct chubby_call *call;
	struct chubby_error e;

	if (chubby_open_start(h->cell, h->path, flags, NULL, 0, holder_on_done, h, &call, &e) !=
	    CHUBBY_OK)
		return holder_failure(h, &e);
	/* A call that is left open ends with the session. */
	if (!holder_await_until(h, call, open_until_ns(h)))
		return 128 + h->ended_by;
	if (!chubby_call_is_done(call)) {
		const char *why = operator_trouble(h->cell);

		say("%s: %s", h->path, why != NULL ? why : "no master answered in time");
		return error_exit_code(ERROR_UNAVAILABLE);
	}
	if (chubby_open_finish(call, &h->handle, NULL, &e) == CHUBBY_OK)
		return 0;
	return holder_failure(h, &e);
}

static int acquire_failure(struct holding *h, struct chubby_error *e)
{
	/* If the cell fell silent, nothing is known about the lock. */
	const bool is_busy = e->code == CHUBBY_BUSY || (e->code == CHUBBY_DEADLINE_EXCEEDED &&
							chubby_session_lease_left_ms(h->cell) > 0);
	int status = 0;

	if (is_busy && options.holder.quiet)
		return (int)options.holder.conflict_status;
	if (is_busy && isatty(STDERR_FILENO))
		say_wrapped(e->message);
	else
		status = holder_failure(h, e);
	if (is_busy)
		holder_name_blockers(h, false);
	return is_busy ? (int)options.holder.conflict_status : status;
}

/* Takes the lock. If it is not `held` afterwards, the exit status tells why; it may be 0, if that
 * was asked for. *ret_removed: somebody removed the node. */
static int acquire(struct holding *h, bool *ret_removed)
{
	struct chubby_acquire_options o = holder_acquire_options(h);
	struct chubby_call *call;
	struct chubby_error e;

	*ret_removed = false;
	o.mode = options.shared ? CHUBBY_SHARED : CHUBBY_EXCLUSIVE_MODE;
	if (chubby_set_owner(h->handle, options.owner, &e) != CHUBBY_OK ||
	    chubby_set_wait_flags(h->handle, options.no_deadlock ? CHUBBY_REFUSE_DEADLOCK : 0,
				  &e) != CHUBBY_OK ||
	    chubby_acquire_start(h->handle, &o, holder_on_done, h, &call, &e) != CHUBBY_OK)
		return holder_failure(h, &e);
	holder_explain_wait(h, BLOCKERS_OF_LOCK);
	if (!holder_await(h, call))
		return 128 + h->ended_by;
	if (chubby_acquire_finish(call, &e) == CHUBBY_OK) {
		h->held = true;
		return 0;
	}
	*ret_removed = e.code == CHUBBY_HANDLE_STALE;
	if (*ret_removed || holder_waits_again(h))
		return 0;
	return acquire_failure(h, &e);
}

/* Opens the node and takes its lock. Some programs remove the node when they are done with the
 * lock: then it is made anew. --once-per reads the node between the two steps. */
static int obtain(struct holding *h, void *once)
{
	int status = open_node(h);
	bool removed = true;

	/* Most starts that are skipped need no lock, and so stay out of its history. */
	if (status == 0 && !once_is_due(h, once, open_until_ns(h), &status))
		return status;
	if (status == 0)
		status = outer_locks_check(h, options.shared);
	while (status == 0 && removed) {
		status = acquire(h, &removed);
		if (removed) {
			chubby_close_start(h->handle);
			status = open_node(h);
		}
	}
	if (h->held)
		(void)once_is_due(h, once, open_until_ns(h), &status);
	return status;
}

static bool is_path(const char *text)
{
	struct bytes cell, inner;
	const char *why;

	return path_parse(bytes_of_text(text), &cell, &inner, &why) == ERROR_OK;
}

/* Reports errors about the node as "open PATH: …", as obtain() and the other commands do. */
static int open_lock_failure(struct holding *h, struct chubby_error *e)
{
	const size_t verb_bytes = strlen("lock ");
	const bool is_about_node = e->code == CHUBBY_NOT_FOUND || e->code == CHUBBY_NOT_DIRECTORY ||
				   e->code == CHUBBY_WRONG_CELL || e->code == CHUBBY_INVALID_PATH ||
				   e->code == CHUBBY_PERMISSION_DENIED ||
				   e->code == CHUBBY_STORAGE_FULL;

	if (is_about_node && strncmp(e->message, "lock ", verb_bytes) == 0)
		memcpy(e->message, "open ", verb_bytes);
	return acquire_failure(h, e);
}

/* Opens the node and takes its lock with one request, and again if the node is removed. */
static int open_and_lock(struct holding *h, void *context)
{
	const int flags = options.no_deadlock ? CHUBBY_REFUSE_DEADLOCK : 0;
	int status;

	(void)context;
	if (!is_path(h->path))
		return open_node(h); /* this says what is wrong, without a session */
	holder_await_session(h);
	status = outer_locks_check(h, options.shared);
	while (status == 0 && !h->held) {
		const int64_t answer_by_ns = time_later(holder_only_tries(h) ? open_until_ns(h) : 0,
							clock_now_ns() + OPEN_LOCK_MIN_NS);
		struct chubby_acquire_options o = holder_acquire_options(h);
		struct chubby_lock *lock; /* freed with the connection */
		struct chubby_call *call;
		struct chubby_error e;

		o.mode = options.shared ? CHUBBY_SHARED : CHUBBY_EXCLUSIVE_MODE;
		if (operator_lock_start(h->cell, h->path, options.owner, flags, &o, answer_by_ns,
					holder_on_done, h, &call, &e) != CHUBBY_OK)
			return holder_failure(h, &e);
		holder_explain_wait(h, BLOCKERS_OF_LOCK);
		if (!holder_await(h, call))
			return 128 + h->ended_by;
		h->held = chubby_open_locked_finish(call, &lock, &e) == CHUBBY_OK;
		if (h->held)
			h->handle = chubby_lock_handle(lock);
		else if (e.code != CHUBBY_HANDLE_STALE)
			return holder_waits_again(h) ? 0 : open_lock_failure(h, &e);
	}
	return status;
}

/* ---- an ephemeral lock ---------------------------------------------------------------------- */

static int ephemeral_obtain(struct holding *h, void *context)
{
	const int flags = options.no_deadlock ? CHUBBY_REFUSE_DEADLOCK : 0;
	struct chubby_lock **lock = context;
	int status;

	/* The library refuses an invalid path without a session. */
	if (is_path(h->path))
		holder_await_session(h);
	status = outer_locks_check(h, options.shared);
	while (status == 0 && !h->held) {
		struct chubby_acquire_options o = holder_acquire_options(h);
		struct chubby_call *call;
		struct chubby_error e;

		o.mode = options.shared ? CHUBBY_SHARED : CHUBBY_EXCLUSIVE_MODE;
		if (chubby_lock_ephemeral_start(h->cell, h->path, options.owner, flags, &o,
						holder_on_done, h, &call, &e) != CHUBBY_OK)
			return holder_failure(h, &e);
		holder_explain_wait(h, BLOCKERS_OF_LOCK);
		if (!holder_await(h, call))
			return 128 + h->ended_by;
		h->held = chubby_lock_ephemeral_finish(call, lock, &e) == CHUBBY_OK;
		if (h->held)
			h->handle = chubby_lock_handle(*lock);
		else if (e.code != CHUBBY_HANDLE_STALE)
			return acquire_failure(h, &e);
	}
	return status;
}

/* Deletes the node together with the release. The end of the session follows, and confirms both. */
static void ephemeral_release(void *context)
{
	struct chubby_lock **lock = context;
	struct chubby_call *call;

	if (*lock != NULL)
		(void)!chubby_unlock_start(*lock, NULL, NULL, &call, NULL);
	*lock = NULL;
}

static int lock_ephemeral(const struct cli *c)
{
	static const struct holder kind = {.obtain = ephemeral_obtain,
					   .release = ephemeral_release};
	struct chubby_lock *lock = NULL;

	return holder_run(c, &options.holder, c->arguments[0], &c->arguments[1], &kind, &lock);
}

/* ---- a slot of a semaphore ------------------------------------------------------------------ */

struct entering {
	struct chubby_semaphore *semaphore; /* owned */
	uint32_t slots;
	struct chubby_acquire_options options;
};

static enum chubby_code slot_await(void *entering, struct chubby_error *ret_error)
{
	struct entering *e = entering;

	return chubby_semaphore_acquire(e->semaphore, &e->options, ret_error);
}

static void slot_cancel(void *entering)
{
	chubby_semaphore_cancel(((struct entering *)entering)->semaphore);
}

static enum chubby_code slots_read(void *entering, struct chubby_error *ret_error)
{
	struct entering *e = entering;
	uint32_t taken;

	return chubby_semaphore_get_usage(e->semaphore, &e->slots, &taken, ret_error);
}

static int slot_obtain(struct holding *h, void *entering)
{
	const struct blocking wait = {slot_await, slot_cancel, entering};
	const struct blocking count = {slots_read, slot_cancel, entering};
	struct entering *e = entering;
	struct chubby_error error;
	int status = outer_locks_check(h, false);

	if (status != 0)
		return status;
	if (chubby_semaphore_new(h->cell, h->path, (uint32_t)options.slots, &e->semaphore,
				 &error) != CHUBBY_OK ||
	    chubby_semaphore_set_owner(e->semaphore, options.owner, &error) != CHUBBY_OK)
		return failure(&error);
	/* The semaphore may have been resized. If it cannot be read, the wait says why. */
	if (outer_slots_exist(h) && holder_call(h, &count, &error) == CHUBBY_OK)
		status = outer_slots_check(h, e->slots);
	if (status != 0)
		return status;
	e->options = holder_acquire_options(h);
	holder_explain_wait(h, BLOCKERS_OF_SLOTS);
	status = holder_wait_for(h, &wait);
	h->handle = chubby_semaphore_handle(e->semaphore);
	run_set_number("CHUBBY_SLOT", chubby_semaphore_slot(e->semaphore));
	return status;
}

static void slot_release(void *entering)
{
	struct entering *e = entering;

	chubby_semaphore_free(e->semaphore);
	e->semaphore = NULL;
}

static int lock_slot(const struct cli *c)
{
	static const struct holder slot = {.obtain = slot_obtain, .release = slot_release};
	struct entering e = {0};

	if (options.shared || options.ephemeral || options.once_per_ms != 0) {
		say("--slots cannot be combined with --shared, --ephemeral or --once-per");
		return EXIT_USAGE;
	}
	if (options.no_deadlock) {
		say("--slots cannot be combined with --no-deadlock: the cell finds no cycles "
		    "through a wait for any slot. Limit the wait with --timeout");
		return EXIT_USAGE;
	}
	return holder_run(c, &options.holder, c->arguments[0], &c->arguments[1], &slot, &e);
}

/* ---- the command ---------------------------------------------------------------------------- */

static int once_use(struct holding *h, void *once, char *const command[])
{
	return once_run(h, once, command);
}

static int lock_once(const struct cli *c)
{
	static const struct holder job = {.obtain = obtain, .use = once_use};
	struct once once = {.period_ms = options.once_per_ms};
	int status;

	if (c->argument_count < 2 || options.shared || options.ephemeral) {
		say("--once-per wants a command, and neither --shared nor --ephemeral");
		return EXIT_USAGE;
	}
	status = once_begin(c, &once);
	if (status != 0)
		return status;
	options.holder.shown_as = ONCE_PER_SHOWN;
	return holder_run(c, &options.holder, c->arguments[0], &c->arguments[1], &job, &once);
}

static int lock_main(const struct cli *c)
{
	static const struct holder plain = {.obtain = open_and_lock};

	options.holder.offers_parents = true;
	if (options.slots != 0)
		return lock_slot(c);
	if (options.once_per_ms != 0)
		return lock_once(c);
	if (options.ephemeral)
		return lock_ephemeral(c);
	return holder_run(c, &options.holder, c->arguments[0], &c->arguments[1], &plain, NULL);
}

const struct command command_lock = {
	.name = "lock",
	.group = "Locks",
	.synopsis = "PATH [-- COMMAND…]",
	.summary = "run a command while holding a lock",
	.details = "Creates the node if necessary. COMMAND gets CHUBBY_LOCK_PATH,\n"
		   "CHUBBY_SEQUENCER, CHUBBY_FENCE_NAME and CHUBBY_FENCING_TOKEN in its\n"
		   "environment. chubby forwards signals to COMMAND, and exits with the same\n"
		   "status or signal. If COMMAND is terminated, the lock is held until all\n"
		   "its descendant processes have exited.\n"
		   "\n"
		   "If the lock may have been lost, COMMAND and its descendants receive\n"
		   "SIGTERM, then SIGKILL, and the exit status is 76.\n"
		   "\n"
		   "Without COMMAND, chubby holds the lock until it is interrupted or its\n"
		   "parent exits. To outlast the parent, use nohup, setsid or\n"
		   "--outlive-parent.\n"
		   "\n"
		   "With --slots, PATH is a directory of N locks, and CHUBBY_SLOT is the\n"
		   "number of the one acquired. All clients must specify the same N, unless\n"
		   "`chubby semaphore` has changed it.\n",
	.options = option_rows,
	.timeout_help = HOLDER_TIMEOUT_HELP,
	.holds_lock = true,
	.grammar = COMMAND_AFTER_PATH,
	.least = 1,
	.most = -1,
	.completes = {ARGUMENT_PATH},
	.run = lock_main,
};
