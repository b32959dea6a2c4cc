/* Applications that take their events slowly, or with many threads. */
#include "events.h"

#define QUEUE_MAX 8192 /* as chubby_watch(3) says */
#define FILES CHUBBY_MULTI_MAX_OPS

/* Makes one change of this kind for each of FILES files in a directory, at one revision. */
static uint64_t change_all(struct chubby *cell, const char *directory, enum chubby_op_kind kind)
{
	char paths[FILES][1040];
	struct chubby_op ops[FILES];
	uint64_t revision;

	for (int i = 0; i < FILES; i++) {
		snprintf(paths[i], sizeof(paths[i]), "%.1020s/%d", directory, i);
		ops[i] = (struct chubby_op){.kind = kind, .path = paths[i]};
	}
	WANT_OK(chubby_multi(cell, ops, FILES, &revision, NULL, &error));
	return revision;
}

/* ---- too many events ------------------------------------------------------------------------ */

/* Checks the events of a handle that was behind when its lock and then its node went. */
static void behind_check(const struct heard *heard, int first)
{
	const struct chubby_event *events = heard->events + first;
	const int count = heard->count - first;

	WANT(count > 3 && count <= QUEUE_MAX);
	WANT(events[0].kind == CHUBBY_EVENT_LOST && events[1].kind == CHUBBY_EVENT_LOCK_LOST);
	WANT(events[2].kind == CHUBBY_EVENT_LOST);
	WANT(events[count - 1].kind == CHUBBY_EVENT_HANDLE_INVALID);
	for (int i = 1; i < count; i++)
		WANT(events[i].revision >= events[i - 1].revision);
}

static void overflow(struct chubby *cell)
{
	struct heard *called = heard_new(true), *taken = heard_new(false);
	struct chubby_acquire_options shared = no_delay;
	struct chubby_handle *h[2];
	struct chubby_event *e;

	shared.mode = CHUBBY_SHARED;
	for (int i = 0; i < 2; i++) {
		h[i] = directory_at(cell, ROOT "flood");
		WANT_OK(chubby_acquire(h[i], &shared, &error));
		WANT_OK(chubby_watch(h[i], CHUBBY_WATCH_BELOW, i == 0 ? heard_note : NULL, called,
				     &error));
	}
	(void)change_all(cell, ROOT "flood", CHUBBY_OP_CREATE);
	await(&called->entered);
	ask("chubby revoke --yes " ROOT "flood");
	/* These calls are answered although the callback of the connection is blocked. */
	for (int i = 0; i < QUEUE_MAX / FILES + 2; i++)
		(void)change_all(cell, ROOT "flood", CHUBBY_OP_WRITE);
	(void)change_all(cell, ROOT "flood", CHUBBY_OP_DELETE);
	WANT_OK(chubby_delete(h[0], &error));
	settle(cell);
	heard_unblock(called);
	callbacks_settle(cell);
	behind_check(called, 1);
	while (chubby_next_event(h[1], 0, &e, &error) == CHUBBY_OK) {
		heard_note(taken, h[1], e);
		chubby_event_free(e);
	}
	behind_check(taken, 0);
	chubby_close(h[0]);
	chubby_close(h[1]);
	free(called);
	free(taken);
}

/* Many handles with long names exceed the bytes of a connection. Only they lose events. */
static void neglected(struct chubby *cell)
{
	struct chubby_handle *quiet = file_at(cell, ROOT "quiet"), *h[8];
	char path[1024] = ROOT "long";

	for (int i = 0; i < 8; i++)
		h[i] = directory_at(cell, path);
	for (int i = 0; i < 4; i++) {
		snprintf(path + strlen(path), 250, "/%0240d", i);
		chubby_close(directory_at(cell, path));
	}
	(void)change_all(cell, path, CHUBBY_OP_CREATE);
	for (int i = 0; i < 8; i++)
		WANT_OK(chubby_watch(h[i], CHUBBY_WATCH_BELOW, NULL, NULL, &error));
	WANT_OK(chubby_watch(quiet, 0, NULL, NULL, &error));
	(void)written(quiet);
	for (int i = 0; i < 36; i++) /* 18 MB of names */
		(void)change_all(cell, path, CHUBBY_OP_WRITE);
	settle(cell);
	for (int i = 0; i < 8; i++) {
		WANT_EVENT(h[i], LOST, "");
		chubby_close(h[i]);
	}
	WANT_EVENT(quiet, CONTENTS_MODIFIED, "");
}

/* ---- order ---------------------------------------------------------------------------------- */

struct place {
	struct heard *heard;
	int events_before;
};

static void place_note(void *context, struct chubby_call *call)
{
	struct place *p = context;

	p->events_before = p->heard->count;
}

/* The callback of a call comes after the earlier events, and does not wait for later ones. */
static void calls_between(struct chubby *cell)
{
	struct chubby_handle *h = file_at(cell, ROOT "between");
	struct place place = {.heard = heard_new(true)};
	struct chubby_call *call;

	WANT_OK(chubby_watch(h, 0, heard_note, place.heard, &error));
	(void)written(h);
	(void)written(h);
	WANT_OK(chubby_stat_start(h, place_note, &place, &call, &error));
	WANT(chubby_call_wait(call, PATIENCE_MS));
	(void)written(h);
	heard_unblock(place.heard);
	callbacks_settle(cell);
	WANT(place.events_before == 2 && place.heard->count == 3);
	chubby_call_discard(call);
	chubby_close(h);
	free(place.heard);
}

void run_slow(void)
{
	struct chubby *cell = connected();

	overflow(cell);
	neglected(cell);
	calls_between(cell);
	chubby_disconnect(cell);
}

/* ---- many threads --------------------------------------------------------------------------- */

#define THREADS 4
#define ROUNDS 30

struct crowd {
	struct chubby *cell;
	struct chubby_handle *shared;
	atomic_int taken[FILES];
};

static enum chubby_code take_events(void *context)
{
	struct crowd *crowd = context;
	struct chubby_event *e;
	enum chubby_code code;

	while ((code = chubby_next_event(crowd->shared, -1, &e, &error)) == CHUBBY_OK) {
		if (e->kind == CHUBBY_EVENT_CHILD_MODIFIED)
			crowd->taken[strtoul(e->name, NULL, 10) % FILES]++;
		chubby_event_free(e);
	}
	return code;
}

/* Begins, replaces and ends watches while events arrive. No event is lost or told twice. */
static enum chubby_code come_and_go(void *context)
{
	struct crowd *crowd = context;

	for (int i = 0; i < ROUNDS; i++) {
		struct chubby_handle *h = directory_at(crowd->cell, ROOT "crowd");
		struct heard *heard = heard_new(false);
		uint64_t revision;
		struct chubby_event *e;
		int count = 0;

		WANT_OK(chubby_watch(h, CHUBBY_WATCH_BELOW, heard_note, heard, &error));
		revision = change_all(crowd->cell, ROOT "crowd", CHUBBY_OP_WRITE);
		WANT_OK(chubby_watch(h, CHUBBY_WATCH_BELOW, NULL, NULL, &error));
		while (chubby_next_event(h, 0, &e, &error) == CHUBBY_OK) {
			heard_note(heard, h, e);
			chubby_event_free(e);
		}
		for (int j = 0; j < heard->count; j++)
			count += heard->events[j].revision == revision;
		WANT(count == FILES);
		WANT_OK(chubby_watch(h, CHUBBY_WATCH_BELOW, heard_note, heard, &error));
		if (i % 2 == 0)
			chubby_close(h);
		else
			chubby_close_start(h);
		free(heard);
	}
	return CHUBBY_OK;
}

void run_threads(void)
{
	struct crowd crowd = {.cell = connected()};
	struct waiter takers[THREADS], writers[THREADS];

	crowd.shared = directory_at(crowd.cell, ROOT "crowd");
	(void)change_all(crowd.cell, ROOT "crowd", CHUBBY_OP_CREATE);
	WANT_OK(chubby_watch(crowd.shared, CHUBBY_WATCH_BELOW, NULL, NULL, &error));
	for (int i = 0; i < THREADS; i++)
		waiter_begin(&takers[i], take_events, &crowd);
	for (int i = 0; i < THREADS; i++)
		waiter_begin(&writers[i], come_and_go, &crowd);
	for (int i = 0; i < THREADS; i++)
		WANT_OK(waiter_end(&writers[i]));
	(void)change_all(crowd.cell, ROOT "crowd", CHUBBY_OP_DELETE);
	WANT_OK(chubby_delete(crowd.shared, &error));
	for (int i = 0; i < THREADS; i++)
		WANT_CODE(waiter_end(&takers[i]), CHUBBY_HANDLE_STALE);
	for (int i = 0; i < FILES; i++)
		WANT(crowd.taken[i] == THREADS * ROUNDS);
	chubby_disconnect(crowd.cell);
}
