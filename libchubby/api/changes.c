/*
 * Changes of a path: calls that the cell holds until something has changed there.
 */
#include "api/api.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/units.h"

/* Longest time for which the cell holds a question for changes. */
#define HOLD_MS 60000

static enum chubby_code changes_prepare(const struct chubby *cell, const char *path, int flags,
					uint64_t after, int64_t wait_ms,
					struct client_request *ret_request,
					struct chubby_error *ret_error)
{
	enum chubby_code code = path_argument_check("changes of", path, ret_error);
	struct client_request ask = {.request.kind = MESSAGE_WATCH,
				     .verb = "changes of",
				     .path = path};

	if (code != CHUBBY_OK)
		return code;
	if ((flags & ~CHUBBY_WATCH_BELOW) != 0)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "changes of %.100s: flags are 0 or CHUBBY_WATCH_BELOW", path);
	ask.request.watch.path = bytes_of_text(path);
	ask.request.watch.below = flags != 0;
	ask.request.watch.after = after;
	/* A question without a revision is not held: it would be asked again after a failover, and
	 * miss what has changed in between. A time of 0 would be the longest one. */
	ask.request.watch.wait_ns = (wait_ms > 0 && after != 0 ? wait_ms : 1) * NS_PER_MS;
	ask.deadline_ns = TIME_NEVER;
	if (cell != NULL && cell->call_ns != TIME_NEVER)
		ask.deadline_ns = clock_now_ns() + ask.request.watch.wait_ns + cell->call_ns;
	*ret_request = ask;
	return CHUBBY_OK;
}

enum chubby_code chubby_changes_start(struct chubby *cell, const char *path, int flags,
				      uint64_t after, chubby_done_callback *done, void *context,
				      struct chubby_call **ret_call, struct chubby_error *ret_error)
{
	struct client_request ask;
	enum chubby_code code = changes_prepare(cell, path, flags, after, HOLD_MS, &ask, ret_error);

	if (code != CHUBBY_OK)
		return code;
	return client_call_start_in(cell, &ask, form_callback(done, context, ret_call), ret_error);
}

enum chubby_code chubby_changes_finish(struct chubby_call *call, struct chubby_changes *ret_changes,
				       struct chubby_error *ret_error)
{
	const struct reply *r = &call->reply;
	struct chubby_changes changes = {0};
	enum chubby_code code;

	if (!client_call_finish_begin(call, MESSAGE_WATCH, &code, ret_error))
		return code;
	if (code == CHUBBY_OK) {
		changes.revision = r->revision;
		changes.count = r->watch.event_count;
		changes.events = mem_alloc((changes.count + 1) * sizeof(struct chubby_event *));
		for (size_t i = 0; i < changes.count; i++)
			changes.events[i] = &queued_event_new(&r->watch.events[i])->event;
		*ret_changes = changes;
	}
	client_call_finish_end(call);
	return code;
}

/* Asks until there are events, or the time is over. */
static enum chubby_code changes_await(struct chubby *cell, const char *path, int flags,
				      uint64_t after, int64_t wait_ms,
				      struct chubby_changes *ret_changes,
				      struct chubby_error *ret_error)
{
	int64_t until_ns = wait_ms < 0 || wait_ms > DURATION_MAX_MS
				   ? TIME_NEVER
				   : clock_now_ns() + wait_ms * NS_PER_MS;
	struct chubby_changes changes = {0};
	struct client_request ask;
	struct chubby_call call;
	enum chubby_code code;

	for (;;) {
		int64_t left_ms = HOLD_MS;

		if (until_ns != TIME_NEVER && (until_ns - clock_now_ns()) / NS_PER_MS < HOLD_MS)
			left_ms = (until_ns - clock_now_ns()) / NS_PER_MS;
		code = changes_prepare(cell, path, flags, after, left_ms, &ask, ret_error);
		if (code == CHUBBY_OK)
			code = client_call_start_in(cell, &ask, form_blocking(&call), ret_error);
		if (code == CHUBBY_OK)
			code = chubby_changes_finish(&call, &changes, ret_error);
		if (code != CHUBBY_OK)
			return code;
		if (changes.count > 0 || clock_now_ns() >= until_ns)
			break;
		after = changes.revision;
		chubby_changes_free(&changes);
	}
	*ret_changes = changes;
	return CHUBBY_OK;
}

enum chubby_code chubby_changes(struct chubby *cell, const char *path, int flags, uint64_t after,
				int64_t wait_ms, struct chubby_changes *ret_changes,
				struct chubby_error *ret_error)
{
	/* This thread stays inside between its calls, or chubby_disconnect() on another thread
	 * could free the connection there. */
	enum chubby_code code = client_enter(cell, ret_error);

	if (code != CHUBBY_OK)
		return code;
	code = changes_await(cell, path, flags, after, wait_ms, ret_changes, ret_error);
	client_leave(cell);
	return code;
}

void chubby_changes_free(struct chubby_changes *changes)
{
	for (size_t i = 0; i < changes->count; i++)
		chubby_event_free(changes->events[i]);
	free(changes->events);
	*changes = (struct chubby_changes){0};
}
