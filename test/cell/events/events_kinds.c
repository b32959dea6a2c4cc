/* Each kind of event reaches the watches that ask for it, and no others. */
#include "events.h"

/* ---- nodes ---------------------------------------------------------------------------------- */

static void contents(struct chubby *cell, struct chubby *other)
{
	struct chubby_handle *w = file_at(other, ROOT "file"), *h = file_at(cell, ROOT "file");
	struct chubby_handle *only_contents = file_at(cell, ROOT "file");
	struct chubby_contents read;
	struct chubby_call *call;
	struct chubby_stat stat;
	uint64_t revision;

	(void)written(w);
	WANT_OK(chubby_watch(h, 0, NULL, NULL, &error));
	WANT_OK(chubby_watch_start(only_contents, CHUBBY_WATCH_CONTENTS, NULL, NULL, NULL, NULL,
				   &call, &error));
	WANT_OK(chubby_watch_finish(call, &error));
	WANT_NO_EVENT(h);
	revision = written(w);
	WANT(WANT_EVENT(h, CONTENTS_MODIFIED, "") == revision);
	WANT_OK(chubby_read_start(cell, ROOT "file", NULL, NULL, &call, &error));
	WANT_OK(chubby_read_finish(call, &read, &stat, &error));
	WANT(strcmp(read.data, "new") == 0 && stat.contents_generation == revision);
	chubby_contents_free(&read);

	WANT_OK(chubby_delete(w, &error));
	WANT(WANT_EVENT(h, HANDLE_INVALID, "") > revision);
	/* A new node of the same name is not that of the handles. */
	(void)written(file_at(other, ROOT "file"));
	settle(cell);
	WANT_CODE(event_skip(h, -1), CHUBBY_HANDLE_STALE);
	WANT(WANT_EVENT(only_contents, CONTENTS_MODIFIED, "") == revision);
	WANT_CODE(event_skip(only_contents, -1), CHUBBY_HANDLE_STALE);
}

static void children(struct chubby *cell, struct chubby *other)
{
	struct chubby_handle *near = directory_at(cell, ROOT "tree");
	struct chubby_handle *all = directory_at(cell, ROOT "tree"), *child, *deep;
	uint64_t of_child, of_deep;

	WANT_OK(chubby_watch(near, CHUBBY_WATCH_CHILDREN, NULL, NULL, &error));
	WANT_OK(chubby_watch(all, CHUBBY_WATCH_BELOW, NULL, NULL, &error));
	child = file_at(other, ROOT "tree/a");
	of_child = written(child);
	(void)directory_at(other, ROOT "tree/b");
	deep = file_at(other, ROOT "tree/b/c");
	of_deep = written(deep);
	(void)written(file_at(other, ROOT "tree2"));
	WANT_OK(chubby_delete(deep, &error));
	WANT_OK(chubby_delete(child, &error));
	settle(cell);
	for (int i = 0; i < 2; i++) {
		struct chubby_handle *h = i == 0 ? near : all;

		WANT_EVENT(h, CHILD_ADDED, "a");
		WANT(WANT_EVENT(h, CHILD_MODIFIED, "a") == of_child);
		WANT_EVENT(h, CHILD_ADDED, "b");
		if (h == all) {
			WANT_EVENT(h, CHILD_ADDED, "b/c");
			WANT(WANT_EVENT(h, CHILD_MODIFIED, "b/c") == of_deep);
			WANT_EVENT(h, CHILD_REMOVED, "b/c");
		}
		WANT_EVENT(h, CHILD_REMOVED, "a");
		WANT_NO_EVENT(h);
	}
}

static void locks(struct chubby *cell, struct chubby *other)
{
	struct chubby_acquire_options at_once = chubby_acquire_options_default();
	struct chubby_handle *holder = file_at(cell, ROOT "lock"), *h = file_at(cell, ROOT "lock");
	struct chubby_handle *rival = file_at(other, ROOT "lock");
	struct heard *heard = heard_new(false);
	struct chubby_call *waits;

	at_once.wait_ms = -1;
	WANT_OK(chubby_watch(h, CHUBBY_WATCH_ACQUIRED | CHUBBY_WATCH_WANTED, NULL, NULL, &error));
	WANT_OK(chubby_acquire(holder, NULL, &error));
	WANT_EVENT(h, LOCK_ACQUIRED, "");
	/* A client that waited before the watch began is told with the answer. */
	WANT_OK(chubby_acquire_start(rival, NULL, NULL, NULL, &waits, &error));
	(void)written(rival);
	WANT_OK(chubby_watch(holder, CHUBBY_WATCH_WANTED, heard_note, heard, &error));
	callbacks_settle(cell);
	WANT(heard->count == 1 && heard->events[0].kind == CHUBBY_EVENT_LOCK_WANTED);
	WANT_CODE(chubby_acquire(file_at(other, ROOT "lock"), &at_once, &error), CHUBBY_BUSY);
	callbacks_settle(cell);
	WANT(heard->count == 2 && heard->events[1].kind == CHUBBY_EVENT_LOCK_WANTED);
	WANT_NO_EVENT(h);
	chubby_close(holder);
	WANT_OK(chubby_acquire_finish(waits, &error));
	WANT_EVENT(h, LOCK_ACQUIRED, "");
	free(heard);
}

/* A watch that fails changes nothing. */
static void refusals(struct chubby *cell)
{
	struct chubby_handle *h = file_at(cell, ROOT "refusals"), *blind;
	struct heard *heard = heard_new(false);

	WANT_CODE(chubby_watch(NULL, 0, NULL, NULL, &error), CHUBBY_INVALID_ARGUMENT);
	WANT_CODE(event_skip(NULL, 0), CHUBBY_INVALID_ARGUMENT);
	WANT_CODE(chubby_watch(h, 1 << 20, NULL, NULL, &error), CHUBBY_INVALID_ARGUMENT);
	WANT_CODE(event_skip(h, -1), CHUBBY_INVALID_ARGUMENT);
	WANT_OK(chubby_open(cell, ROOT "refusals", CHUBBY_WRITE, NULL, 0, &blind, NULL, &error));
	WANT_OK(chubby_watch(blind, CHUBBY_WATCH_LOST, NULL, NULL, &error));
	WANT_CODE(chubby_watch(blind, 0, heard_note, heard, &error), CHUBBY_PERMISSION_DENIED);
	WANT_OK(chubby_acquire(blind, NULL, &error));
	ask("chubby revoke --yes " ROOT "refusals");
	WANT_EVENT(blind, LOCK_LOST, "");
	WANT(heard->count == 0);
	free(heard);
}

void run_kinds(void)
{
	struct chubby *cell = connected(), *other = connected();

	contents(cell, other);
	children(cell, other);
	locks(cell, other);
	refusals(cell);
	chubby_disconnect(other);
	chubby_disconnect(cell);
}

/* ---- lost locks ----------------------------------------------------------------------------- */

static void revoke_lock(struct chubby *cell, const struct chubby_handle *h)
{
	ask("chubby revoke --yes --reason maintenance %s", chubby_path(h));
	settle(cell);
}

static void revoked(struct chubby *cell)
{
	struct heard *heard = heard_new(false);
	struct chubby_handle *h;
	struct chubby_lock *lock;
	uint64_t token;

	WANT_OK(chubby_lock(cell, ROOT "revoked", &no_delay, &lock, &error));
	h = chubby_lock_handle(lock);
	token = chubby_token(h);
	WANT_OK(chubby_watch(h, CHUBBY_WATCH_LOST, heard_note, heard, &error));
	revoke_lock(cell, h);
	callbacks_settle(cell);
	WANT(heard->count == 1 && heard->events[0].kind == CHUBBY_EVENT_LOCK_LOST);
	WANT(strstr(heard->message, "revoked it: maintenance") != NULL);
	WANT(!chubby_lock_is_held(lock) && chubby_lock_token(lock) == token);
	/* This is how a leader writes its address. It must not overwrite that of the next one. */
	WANT_OK(chubby_set_sequencer(h, chubby_sequencer(h), &error));
	WANT_CODE(chubby_set(h, "me", 2, 0, NULL, &error), CHUBBY_SEQUENCER_INVALID);
	WANT_OK(chubby_set_sequencer(h, NULL, &error));
	WANT_CODE(chubby_release(h, &error), CHUBBY_LOCK_LOST);
	WANT(chubby_token(h) == 0 && chubby_sequencer(h) == NULL);
	WANT_CODE(chubby_release(h, &error), CHUBBY_NOT_HELD);
	WANT_OK(chubby_acquire(h, &no_delay, &error));
	WANT(chubby_is_held(h) && chubby_token(h) > token);
	callbacks_settle(cell);
	WANT(heard->count == 1);
	chubby_unlock(lock);
	free(heard);
}

/* The news is kept until a watch asks for it, and until the application knows of the grant. */
static void revoked_early(struct chubby *cell)
{
	struct chubby_handle *h = file_at(cell, ROOT "early");
	const struct chubby_op release = {.kind = CHUBBY_OP_RELEASE, .handle = h};
	struct chubby_call *call;

	WANT_OK(chubby_acquire(h, &no_delay, &error));
	revoke_lock(cell, h);
	WANT(!chubby_is_held(h));
	for (int i = 0; i < 2; i++)
		WANT_OK(chubby_watch(h, CHUBBY_WATCH_LOST, NULL, NULL, &error));
	WANT_EVENT(h, LOCK_LOST, "");
	WANT_NO_EVENT(h);
	WANT_CODE(chubby_multi(cell, &release, 1, NULL, NULL, &error), CHUBBY_LOCK_LOST);

	WANT_OK(chubby_acquire_start(h, &no_delay, NULL, NULL, &call, &error));
	WANT(chubby_call_wait(call, PATIENCE_MS));
	revoke_lock(cell, h);
	WANT_OK(chubby_acquire_finish(call, &error));
	WANT(!chubby_is_held(h));
	WANT_EVENT(h, LOCK_LOST, "");
	/* The handle may acquire again without a release. */
	WANT_OK(chubby_acquire(h, &no_delay, &error));
	WANT(chubby_is_held(h));
	WANT_NO_EVENT(h);
}

/* A handle that deletes its own node knows that the lock is gone. Other handles are told. */
static void deleted(struct chubby *cell)
{
	for (int by_itself = 0; by_itself < 2; by_itself++) {
		struct chubby_handle *h = file_at(cell, ROOT "deleted");

		WANT_OK(chubby_acquire(h, &no_delay, &error));
		WANT_OK(chubby_watch(h, CHUBBY_WATCH_LOST, NULL, NULL, &error));
		WANT_OK(chubby_delete(by_itself ? h : file_at(cell, ROOT "deleted"), &error));
		settle(cell);
		WANT(!chubby_is_held(h));
		WANT((chubby_fence_name(h) == NULL) == by_itself);
		if (!by_itself)
			WANT_EVENT(h, LOCK_LOST, "");
		WANT_NO_EVENT(h);
		WANT(chubby_release(h, NULL) != CHUBBY_OK && chubby_fence_name(h) == NULL);
	}
}

void run_lost(void)
{
	struct chubby *cell = connected();

	revoked(cell);
	revoked_early(cell);
	deleted(cell);
	chubby_disconnect(cell);
}
