/* The state machine of a hold. An election has the nodes that recipes/election.c describes. */
#include "holds/holds.h"

#include <string.h>

#include "api/api.h"
#include "base/check.h"
#include "base/clock.h"
#include "holds/errand.h"

static void on_done(void *hold, struct chubby_call *call)
{
	(void)call;
	hold_notify(hold);
}

static void on_lost(void *hold, struct chubby_handle *handle, const struct chubby_event *event)
{
	struct chubby_hold *h = hold;

	(void)handle;
	if (event->kind == CHUBBY_EVENT_LOCK_LOST && atomic_load(&h->cause) == NULL)
		atomic_store(&h->cause, mem_strdup(event->message));
	hold_notify(h);
}

/* This equals chubby_watch(), without a round trip to the library thread: the cell reports a loss
 * unasked. A loss that has preceded the watch is reported too. */
static void loss_watch(struct chubby_hold *h)
{
	struct chubby_handle *handle = chubby_lock_handle(h->lock);

	callback_threads_lock();
	event_queue_direct(handle, &(struct watch_wish){CHUBBY_WATCH_LOST, on_lost, h});
	callback_threads_unlock();
	grant_loss_report(handle);
}

static void address_withdraw(struct chubby_hold *h)
{
	chubby_close_start(h->announced);
	h->announced = NULL;
}

void hold_drop(struct chubby_hold *h, struct chubby_call **ret_call)
{
	chubby_call_discard(h->call);
	address_withdraw(h);
	if (h->lock != NULL)
		CHECK(chubby_unlock_start(h->lock, NULL, NULL, ret_call, NULL) == CHUBBY_OK);
	if (h->connection != NULL)
		hold_connection_put(h->connection);
	h->call = NULL;
	h->lock = NULL;
	h->connection = NULL;
	h->due_ns = TIME_NEVER;
}

/* ---- requests: each function starts one, and leaves a failure in h->error ------------------- */

/* A request may be queued behind those of other holds, so their answers extend its time. */
static int64_t answer_deadline(const struct chubby_hold *h)
{
	return time_later(h->answer_until_ns, h->client->answered_ns + CLIENT_TRY_NS);
}

static void step_begin(struct chubby_hold *h, enum hold_step step)
{
	const bool has_own_limit = step == HOLD_STEP_LOCK || step == HOLD_STEP_CAMPAIGN;

	h->step = step;
	hold_timer_set(h, has_own_limit ? TIME_NEVER : answer_deadline(h));
}

/* A free lock is taken even if no time is left to wait for it. */
static struct chubby_acquire_options options_now(const struct chubby_hold *h)
{
	struct chubby_acquire_options o = h->options;

	if (o.wait_ms > 0)
		o.wait_ms = time_later(h->wait_until_ns - clock_now_ns() - 1, 0) / NS_PER_MS + 1;
	return o;
}

static enum chubby_code lock_start(struct chubby_hold *h)
{
	const struct chubby_acquire_options o = options_now(h);
	const struct wanted_lock w = {.cell = h->connection->cell,
				      .path = h->path,
				      .owner = h->owner,
				      .keeps_node = !h->is_ephemeral};

	step_begin(h, h->address != NULL ? HOLD_STEP_OPEN : HOLD_STEP_LOCK);
	if (h->address != NULL)
		return chubby_open_start(w.cell, h->path,
					 CHUBBY_WRITE | CHUBBY_CREATE | CHUBBY_DIRECTORY, NULL, 0,
					 on_done, h, &h->call, &h->error);
	return open_lock_start(&w, &o, form_callback(on_done, h, &h->call), &h->error);
}

/* Creates the part of the path before `end`. If that is NULL, all parents exist. */
static enum chubby_code mkdir_start(struct chubby_hold *h, const char *end)
{
	struct chubby_op op = {.kind = CHUBBY_OP_CREATE, .node_kind = CHUBBY_DIR};
	enum chubby_code code;
	char *parent;

	if (end == NULL)
		return lock_start(h);
	h->parent_bytes = (size_t)(end - h->path);
	op.path = parent = mem_format("%.*s", (int)h->parent_bytes, h->path);
	step_begin(h, HOLD_STEP_MKDIR);
	code = chubby_multi_start(h->connection->cell, &op, 1, on_done, h, &h->call, &h->error);
	free(parent);
	return code;
}

static enum chubby_code campaign_start(struct chubby_hold *h, struct chubby_handle *directory)
{
	const struct chubby_acquire_options o = options_now(h);
	const enum chubby_code code = chubby_set_owner(directory, h->owner, &h->error);

	h->lock = lock_of_handle(directory);
	step_begin(h, HOLD_STEP_CAMPAIGN);
	if (code != CHUBBY_OK)
		return code;
	return chubby_acquire_start(directory, &o, on_done, h, &h->call, &h->error);
}

static enum chubby_code lost_at_once(struct chubby_hold *h)
{
	return error_report(&h->error, CHUBBY_LOCK_LOST, "lock %.100s: it was lost after its grant",
			    h->path);
}

/* Only the present holder can delete the file, so a former one cannot replace its successor's. */
static enum chubby_code announce_start(struct chubby_hold *h, enum hold_step step)
{
	const int flags = CHUBBY_WRITE | CHUBBY_CREATE | CHUBBY_EXCLUSIVE | CHUBBY_EPHEMERAL;
	const char *sequencer = chubby_lock_sequencer(h->lock);
	char *path = mem_format("%s/leader", h->path);
	char *text = sequencer != NULL ? mem_format("%s\n%s", sequencer, h->address) : NULL;
	const struct chubby_op clear[] = {
		{.kind = CHUBBY_GUARD_HOLDER, .handle = chubby_lock_handle(h->lock)},
		{.kind = CHUBBY_OP_DELETE, .path = path},
	};
	struct chubby *cell = h->connection->cell;
	enum chubby_code code;

	step_begin(h, step);
	if (text == NULL)
		code = lost_at_once(h);
	else if (step == HOLD_STEP_CLEAR)
		code = chubby_multi_start(cell, clear, 2, on_done, h, &h->call, &h->error);
	else
		code = chubby_open_start(cell, path, flags, text, strlen(text), on_done, h,
					 &h->call, &h->error);
	free(path);
	free(text);
	return code;
}

static enum chubby_code master_missing(struct chubby_hold *h)
{
	if (h->connection != NULL && chubby_session_is_refused(h->connection->cell, &h->error))
		return h->error.code;
	return error_report(&h->error, CHUBBY_UNAVAILABLE, "lock %.100s: %s", h->path,
			    hold_client_cause(h->client,
					      "no master answered in time; check `chubby status`"));
}

/* Hands the grant to the application. After an outage, it can arrive before the new lease. */
static enum chubby_code grant_confirm(struct chubby_hold *h)
{
	struct hold_connection *k = h->connection;
	const unsigned lapses = atomic_load(&k->lapses);
	const bool was_safe = chubby_session_is_safe(k->cell);
	const char *sequencer = chubby_lock_sequencer(h->lock);
	const uint64_t token = chubby_lock_token(h->lock);

	h->step = HOLD_STEP_CONFIRM;
	if (token == 0 || !chubby_lock_is_held(h->lock)) {
		if (was_safe || token == 0)
			return lost_at_once(h);
		hold_timer_set(h, clock_now_ns() + HOLD_BACKOFF_MIN_NS);
		return clock_now_ns() < answer_deadline(h) ? CHUBBY_OK : master_missing(h);
	}
	loss_watch(h);
	h->fence_name = mem_strdup(chubby_lock_fence_name(h->lock));
	h->sequencer = mem_strdup(sequencer);
	atomic_store(&h->token, token);
	h->step = HOLD_STEP_HELD;
	h->due_ns = TIME_NEVER;
	h->lapses = lapses;
	h->is_grant_news = true;
	k->silent_until_ns = 0;
	h->client->has_warned = false;
	return CHUBBY_OK;
}

/* ---- answers -------------------------------------------------------------------------------- */

/* Missing parents are tried from the deepest one, because upper ones may be inaccessible. */
static enum chubby_code parent_start(struct chubby_hold *h, enum chubby_code code, size_t bytes)
{
	return code == CHUBBY_NOT_FOUND ? mkdir_start(h, memrchr(h->path, '/', bytes)) : code;
}

/* Finishes the call of the current step, and begins the next step. */
static enum chubby_code step_finish(struct chubby_hold *h)
{
	struct chubby_call *call = h->call;
	struct chubby_handle *directory;
	enum chubby_code code;

	h->call = NULL;
	if (call->error == ERROR_OK || call->error == ERROR_BUSY ||
	    call->error == ERROR_NOT_FOUND || call->error == ERROR_EXISTS)
		h->client->answered_ns = clock_now_ns();
	switch (h->step) {
	case HOLD_STEP_LOCK:
		code = chubby_open_locked_finish(call, &h->lock, &h->error);
		return code == CHUBBY_OK ? grant_confirm(h)
					 : parent_start(h, code, strlen(h->path));
	case HOLD_STEP_MKDIR:
		code = chubby_multi_finish(call, NULL, NULL, &h->error);
		if (code == CHUBBY_OK || code == CHUBBY_EXISTS)
			return mkdir_start(h, strchr(h->path + h->parent_bytes + 1, '/'));
		return parent_start(h, code, h->parent_bytes);
	case HOLD_STEP_OPEN:
		code = chubby_open_finish(call, &directory, NULL, &h->error);
		if (code == CHUBBY_NOT_DIRECTORY)
			error_report(&h->error, code,
				     "lock %.100s: this or a parent is a file, but the option "
				     "`address` needs a directory: choose another path",
				     h->path);
		return code == CHUBBY_OK ? campaign_start(h, directory)
					 : parent_start(h, code, strlen(h->path));
	case HOLD_STEP_CAMPAIGN:
		code = chubby_acquire_finish(call, &h->error);
		if (code != CHUBBY_OK)
			return code;
		return announce_start(h, HOLD_STEP_ANNOUNCE);
	case HOLD_STEP_ANNOUNCE:
		code = chubby_open_finish(call, &h->announced, NULL, &h->error);
		if (code == CHUBBY_EXISTS)
			return announce_start(h, HOLD_STEP_CLEAR);
		if (code == CHUBBY_NOT_FOUND)
			return lost_at_once(h);
		return code == CHUBBY_OK ? grant_confirm(h) : code;
	default:
		CHECK(h->step == HOLD_STEP_CLEAR);
		code = chubby_multi_finish(call, NULL, NULL, &h->error);
		if (code == CHUBBY_OK || code == CHUBBY_NOT_FOUND)
			return announce_start(h, HOLD_STEP_ANNOUNCE);
		return code == CHUBBY_GUARD_FAILED ? lost_at_once(h) : code;
	}
}

static bool is_transient(const struct chubby_hold *h, enum chubby_code code)
{
	/* The cell also cancels a wait whose position in the queue was lost. */
	if (code == CHUBBY_CANCELLED)
		return !hold_is_cancelled(h);
	return hold_client_retries(h->client, code, h->wait_until_ns);
}

static void attempt_failed(struct chubby_hold *h, enum chubby_code code)
{
	/* Some programs delete a lock's node after each use, which must not delay its waiters. */
	const int64_t next_ns = clock_now_ns() + (code == CHUBBY_HANDLE_STALE ? 0 : h->backoff_ns);

	hold_drop(h, NULL);
	h->step = HOLD_STEP_ENDED;
	if (!is_transient(h, code))
		return;
	if (next_ns >= answer_deadline(h)) {
		h->error.code = CHUBBY_UNAVAILABLE;
		return;
	}
	hold_client_warn(h->client, &h->error, h->wait_until_ns);
	h->step = HOLD_STEP_PAUSE;
	h->backoff_ns = hold_backoff_next(h->backoff_ns);
	hold_timer_set(h, next_ns);
}

static enum chubby_code attempt_advance(struct chubby_hold *h)
{
	enum chubby_code code;

	if (hold_is_cancelled(h))
		return error_report(&h->error, CHUBBY_CANCELLED,
				    "lock %.100s: the wait was cancelled", h->path);
	if (h->call != NULL && chubby_call_is_done(h->call))
		return step_finish(h);
	if (h->step == HOLD_STEP_CONFIRM)
		return grant_confirm(h);
	if (clock_now_ns() < h->due_ns)
		return CHUBBY_OK;
	if (h->step != HOLD_STEP_PAUSE) {
		hold_timer_set(h, answer_deadline(h));
		return clock_now_ns() < h->due_ns ? CHUBBY_OK : master_missing(h);
	}
	code = hold_connection_get(h->client, &h->connection, &h->error);
	return code == CHUBBY_OK ? lock_start(h) : code;
}

/* ---- holding -------------------------------------------------------------------------------- */

static void loss_check(struct chubby_hold *h)
{
	struct hold_connection *k = h->connection;
	const char *why = "an operator revoked it, or its node was deleted";
	struct chubby_error refusal;

	if (chubby_lock_is_held(h->lock) && atomic_load(&k->lapses) == h->lapses)
		return;
	if (chubby_session_is_refused(k->cell, &refusal))
		why = refusal.message;
	else if (chubby_session_is_expired(k->cell))
		why = "its session has ended";
	else if (!atomic_load(&chubby_lock_handle(h->lock)->taken_away))
		why = "its lease ran out, because the cell was unreachable or this process "
		      "was paused";
	error_report(&h->error, CHUBBY_LOCK_LOST, "the lock %.100s was lost: %s", h->path, why);
	h->step = HOLD_STEP_ENDED;
	chubby_mark_lost(chubby_lock_handle(h->lock));
	address_withdraw(h);
	/* The session may survive. A release would then admit a successor at once, so the work gets
	 * as much time to stop as after an expiry. */
	hold_timer_set(h, clock_now_ns() + h->options.lock_delay_ms * NS_PER_MS);
}

bool hold_is_cancelled(const struct chubby_hold *h)
{
	return atomic_load(&h->is_cancelled) || atomic_load(&h->client->is_cancelled);
}

bool hold_has_news(const struct chubby_hold *h)
{
	return h->step == HOLD_STEP_ENDED || h->is_grant_news || hold_is_cancelled(h);
}

void hold_advance(struct chubby_hold *h)
{
	if (h->is_awaited)
		return;
	if (h->step < HOLD_STEP_HELD) {
		const enum chubby_code code = attempt_advance(h);

		if (code != CHUBBY_OK)
			attempt_failed(h, code);
	}
	if (h->step == HOLD_STEP_HELD)
		loss_check(h);
	else if (h->step == HOLD_STEP_ENDED && clock_now_ns() >= h->due_ns)
		hold_drop(h, NULL);
	if (h->step == HOLD_STEP_ENDED)
		errands_cancel(h->writes, true);
	hold_signal_set(&h->signal, hold_has_news(h));
}
