/* What ends a watch while a thread waits for its events, or while its callback runs. */
#include "events.h"

#include <inttypes.h>
#include <sys/wait.h>
#include <unistd.h>

/* ---- a thread waits ------------------------------------------------------------------------- */

static enum chubby_code wait_for_event(void *h)
{
	return event_skip(h, -1);
}

static enum chubby_code wait_for_changes(void *cell)
{
	struct chubby_changes changes = {.revision = 7};
	enum chubby_code code = chubby_changes(cell, ROOT "nothing", 0, 0, -1, &changes, &error);

	WANT(changes.revision == 7 && changes.events == NULL); /* unchanged on failure */
	return code;
}

static struct chubby_handle *awaited(struct chubby *cell, struct waiter *w)
{
	struct chubby_handle *h = file_at(cell, ROOT "awaited");

	WANT_OK(chubby_watch(h, 0, NULL, NULL, &error));
	waiter_begin(w, wait_for_event, h);
	WANT(!w->is_over);
	return h;
}

static void cancel(struct waiter *w)
{
	void *result;

	WANT(pthread_cancel(w->thread) == 0);
	WANT(pthread_join(w->thread, &result) == 0 && result == PTHREAD_CANCELED);
}

static void in_child(struct chubby_handle *h)
{
	pid_t child = fork();
	int status;

	if (child == 0) {
		WANT_CODE(event_skip(h, -1), CHUBBY_INTERNAL);
		WANT_CODE(chubby_watch(h, 0, NULL, NULL, &error), CHUBBY_INTERNAL);
		chubby_close(h);
		_exit(0);
	}
	WANT(waitpid(child, &status, 0) == child && status == 0);
}

static void waits_end(void)
{
	struct chubby *cell = connected();
	struct chubby_handle *h;
	struct waiter w, feed;

	h = awaited(cell, &w);
	in_child(h);
	cancel(&w);
	(void)written(h);
	(void)written(h);
	WANT_EVENT(h, CONTENTS_MODIFIED, "");
	chubby_poison(h); /* although an event waits */
	WANT_CODE(event_skip(h, -1), CHUBBY_CANCELLED);

	chubby_poison(awaited(cell, &w));
	WANT_CODE(waiter_end(&w), CHUBBY_CANCELLED);
	chubby_close(awaited(cell, &w));
	WANT_CODE(waiter_end(&w), CHUBBY_CANCELLED);
#ifndef __SANITIZE_THREAD__ /* It cannot follow a thread that is cancelled in sem_wait(). */
	waiter_begin(&feed, wait_for_changes, cell);
	cancel(&feed);
#endif

	(void)awaited(cell, &w);
	waiter_begin(&feed, wait_for_changes, cell);
	(void)present_revision(cell);
	chubby_disconnect(cell);
	WANT_CODE(waiter_end(&w), CHUBBY_CANCELLED);
	WANT_CODE(waiter_end(&feed), CHUBBY_CANCELLED);
}

static void session_ends(void)
{
	struct chubby *cell = connected();
	struct chubby_handle *behind = file_at(cell, ROOT "behind");
	struct waiter w;

	WANT_OK(chubby_watch(behind, 0, NULL, NULL, &error));
	(void)written(behind);
	(void)awaited(cell, &w);
	ask("chubby session end %" PRIu64, chubby_session_id(cell));
	WANT_CODE(waiter_end(&w), CHUBBY_SESSION_EXPIRED);
	WANT_EVENT(behind, CONTENTS_MODIFIED, "");
	WANT_CODE(event_skip(behind, -1), CHUBBY_SESSION_EXPIRED);
	chubby_disconnect(cell);
}

/* ---- a callback runs ------------------------------------------------------------------------ */

/* Returns a handle whose callback is blocked in its first event, with two more behind it. */
static struct chubby_handle *blocked(struct chubby *cell, chubby_event_callback *on_event,
				     struct heard *heard)
{
	struct chubby_handle *h = file_at(cell, ROOT "blocked");

	WANT_OK(chubby_watch(h, 0, on_event, heard, &error));
	for (int i = 0; i < 3; i++)
		(void)written(h);
	await(&heard->entered);
	return h;
}

static enum chubby_code close_handle(void *h)
{
	chubby_close_start(h);
	return CHUBBY_OK;
}

static enum chubby_code stop_calling(void *h)
{
	return chubby_watch(h, 0, NULL, NULL, &error);
}

static enum chubby_code disconnect(void *cell)
{
	chubby_disconnect(cell);
	return CHUBBY_OK;
}

/* Each of these waits for the callback that runs, and no callback follows. */
static void ended_by_others(void)
{
	enum chubby_code (*const ends[])(void *) = {close_handle, stop_calling, disconnect};

	for (int i = 0; i < 3; i++) {
		struct chubby *cell = connected();
		struct heard *heard = heard_new(true);
		struct chubby_handle *h = blocked(cell, heard_note, heard);
		struct waiter w;

		waiter_begin(&w, ends[i], ends[i] == disconnect ? (void *)cell : h);
		if (ends[i] != disconnect)
			settle(cell);
		WANT(!w.is_over);
		heard_unblock(heard);
		WANT_OK(waiter_end(&w));
		WANT(heard->returned == 1);
		if (ends[i] == stop_calling) {
			WANT_EVENT(h, CONTENTS_MODIFIED, "");
			WANT_EVENT(h, CONTENTS_MODIFIED, "");
			WANT_NO_EVENT(h);
		}
		if (ends[i] != disconnect) {
			callbacks_settle(cell);
			chubby_disconnect(cell);
		}
		WANT(heard->count == 1);
		free(heard);
	}
}

static void closes_itself(void *heard, struct chubby_handle *h, const struct chubby_event *event)
{
	heard_note(heard, h, event);
	chubby_close(h);
	WANT(event->kind == CHUBBY_EVENT_CONTENTS_MODIFIED && event->name[0] == '\0');
}

static void replaces_itself(void *heard, struct chubby_handle *h, const struct chubby_event *event)
{
	heard_note(heard, h, event);
	WANT_OK(chubby_watch(h, CHUBBY_WATCH_END, heard_note, heard, &error));
}

static void ends_its_thread(void *heard, struct chubby_handle *h, const struct chubby_event *event)
{
	heard_note(heard, h, event);
	pthread_exit(NULL);
}

static void ended_by_itself(chubby_event_callback *on_event, int events_told)
{
	struct chubby *cell = connected();
	struct heard *heard = heard_new(true);

	(void)blocked(cell, on_event, heard);
	heard_unblock(heard);
	callbacks_settle(cell);
	WANT(heard->count == events_told);
	chubby_disconnect(cell);
	free(heard);
}

/* Events that waited go to a new callback, and a thread that waited for them is sent away. */
static void callback_comes_later(void)
{
	struct chubby *cell = connected();
	struct heard *heard = heard_new(false);
	struct waiter w;
	struct chubby_handle *h = awaited(cell, &w);

	WANT_OK(chubby_watch(h, 0, heard_note, heard, &error));
	WANT_CODE(waiter_end(&w), CHUBBY_INVALID_ARGUMENT);
	WANT_OK(stop_calling(h));
	(void)written(h);
	WANT_OK(chubby_watch(h, 0, heard_note, heard, &error));
	callbacks_settle(cell);
	WANT(heard->count == 1);
	chubby_disconnect(cell);
	free(heard);
}

void run_ends(void)
{
	waits_end();
	session_ends();
	ended_by_others();
	ended_by_itself(closes_itself, 1);
	ended_by_itself(replaces_itself, 1);
	ended_by_itself(ends_its_thread, 3);
	callback_comes_later();
}
