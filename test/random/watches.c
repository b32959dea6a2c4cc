/*
 * Actions that watch. Events come in the order of their revisions, and every later read shows them.
 * When a watch ends, its events are compared with the writes in the ledger: each write between two
 * listings was told once, unless an event has said that some were lost.
 */
#include "client.h"

#include <poll.h>
#include <stdlib.h>

#define EVENTS_MAX 8192
#define ALL_FILES WATCHED_FILES
/* A write that takes effect during a watch has begun at most so many writes before it. */
#define WRITES_BEFORE (WRITES_KEPT / 8)

struct watch {
	uint64_t file; /* or ALL_FILES */
	uint64_t first_write;
	/* Generations: in the ledger before the watch, and in the two listings. */
	uint64_t known[WATCHED_FILES], first[WATCHED_FILES], last[WATCHED_FILES];
	bool has_gaps;
	atomic_bool is_told; /* callbacks have come up to the last listing */
	size_t count;
	struct told {
		uint64_t file, revision;
		uint64_t writes, found; /* for which it stands; of those, in the ledger */
	} events[EVENTS_MAX];
};

static struct watch *watch_new(uint64_t file)
{
	struct watch *watch = calloc(1, sizeof(*watch));

	if (watch == NULL)
		fail("no memory");
	watch->file = file;
	watch->first_write = ledger->last_write > WRITES_BEFORE ? ledger->last_write - WRITES_BEFORE
								: 1;
	for (uint64_t i = 0; i < WATCHED_FILES; i++)
		watch->known[i] = ledger->generations[i];
	return watch;
}

static void event_judge(struct watch *watch, const struct chubby_event *e)
{
	const bool is_below = watch->file == ALL_FILES;
	const uint64_t file = is_below ? strtoull(e->name, NULL, 10) : watch->file;
	const uint64_t before = watch->count > 0 ? watch->events[watch->count - 1].revision : 0;

	ledger->counts[COUNT_EVENTS]++;
	watch->has_gaps |= e->kind == CHUBBY_EVENT_LOST || watch->count == EVENTS_MAX;
	if (e->kind == CHUBBY_EVENT_LOST || watch->count == EVENTS_MAX)
		return;
	if (e->kind != (is_below ? CHUBBY_EVENT_CHILD_MODIFIED : CHUBBY_EVENT_CONTENTS_MODIFIED) ||
	    file >= WATCHED_FILES || is_below != (e->name[0] != '\0') ||
	    (is_below && e->merged != 0))
		wrong("an event of kind %d names \"%s\"", (int)e->kind, e->name);
	if (e->revision <= before || e->revision <= watch->known[file])
		wrong("the event of revision %" PRIu64 " comes twice, or late", e->revision);
	(void)ledger_raise(&ledger->generations[file], e->revision);
	watch->events[watch->count++] = (struct told){file, e->revision, 1 + e->merged, 0};
}

/* Counts the write for the first event of its file that is as new. */
static void write_find(struct watch *watch, uint64_t file, uint64_t generation)
{
	for (struct told *e = watch->events; e < watch->events + watch->count; e++) {
		if (e->file != file || e->revision < generation)
			continue;
		if (e->revision != generation && ++e->found == e->writes)
			break;
		return;
	}
	wrong("no event has told of generation %" PRIu64 " of file %" PRIu64, generation, file);
}

/* Judges the watch, if it has lasted until its last listing, and frees it. */
static void watch_end(struct watch *watch, bool is_whole)
{
	const uint64_t last_write = ledger->last_write;

	is_whole = is_whole && !watch->has_gaps;
	for (uint64_t id = watch->first_write; is_whole && id <= last_write; id++) {
		const struct ledger_write *w = &ledger->writes[id % WRITES_KEPT];
		const uint64_t noted = w->id, file = w->file, generation = w->generation;

		if (noted == id && file < WATCHED_FILES &&
		    (watch->file == ALL_FILES || watch->file == file) &&
		    generation > watch->first[file] && generation <= watch->last[file])
			write_find(watch, file, generation);
	}
	ledger->counts[COUNT_WHOLE_WATCHES] += is_whole && watch->count > 0;
	free(watch);
}

/* ---- listings ------------------------------------------------------------------------------- */

static void on_listed(void *context, struct chubby_call *call)
{
	struct watch *watch = context;

	watch->is_told = true;
}

/* Reads the generations of all files at one instant. Its callback comes after those of the events
 * that the listing shows. */
static bool list(struct worker *w, struct watch *watch, struct chubby_handle *directory,
		 uint64_t ret_generations[WATCHED_FILES])
{
	uint64_t known[WATCHED_FILES];
	struct chubby_call *call = NULL;
	struct chubby_dir dir;

	for (uint64_t i = 0; i < WATCHED_FILES; i++)
		known[i] = ledger->generations[i];
	watch->is_told = false;
	started(w, chubby_read_dir_start(directory, on_listed, watch, &call, &w->error));
	while (!watch->is_told)
		(void)poll(NULL, 0, 2);
	if (!read_ok(w, chubby_read_dir_finish(call, &dir, &w->error), 0))
		return false;
	if (dir.count != WATCHED_FILES)
		wrong("the directory has %zu files", dir.count);
	for (size_t i = 0; i < dir.count; i++) {
		const uint64_t file = strtoull(dir.entries[i].name, NULL, 10) % WATCHED_FILES;

		ret_generations[file] = dir.entries[i].stat.contents_generation;
		generation_judge(file, known[file], ret_generations[file]);
	}
	chubby_dir_free(&dir);
	return true;
}

/* ---- the three kinds of watch --------------------------------------------------------------- */

/* Takes events until none comes for `wait_ms`, or `most` have come. False: the session is over. */
static bool events_take(struct worker *w, struct watch *watch, struct chubby_handle *h,
			int64_t wait_ms, uint64_t most)
{
	enum chubby_code code = CHUBBY_OK;
	struct chubby_event *e = NULL;

	for (; most > 0 && code == CHUBBY_OK; most--) {
		code = chubby_next_event(h, wait_ms, &e, &w->error);
		if (!read_ok(w, code, CODE(DEADLINE_EXCEEDED)))
			break;
		event_judge(watch, e);
		chubby_event_free(e);
	}
	return code != CHUBBY_SESSION_EXPIRED;
}

void watch_file(struct worker *w)
{
	struct watch *watch = watch_new(draw(w, 4));
	struct chubby_handle *directory = node_open(w, WATCHED_DIRECTORY, CHUBBY_READ);
	struct chubby_handle *h = node_open(w, file_path(watch->file).text, CHUBBY_READ);
	const bool is_whole = directory != NULL && h != NULL &&
			      read_ok(w, chubby_watch(h, 0, NULL, NULL, &w->error), 0) &&
			      list(w, watch, directory, watch->first) &&
			      events_take(w, watch, h, 500, draw(w, 30)) &&
			      list(w, watch, directory, watch->last) &&
			      events_take(w, watch, h, 0, EVENTS_MAX + 1);

	chubby_close(h);
	chubby_close(directory);
	watch_end(watch, is_whole);
}

static void on_event(void *context, struct chubby_handle *handle, const struct chubby_event *e)
{
	event_judge(context, e);
}

void watch_directory(struct worker *w)
{
	struct watch *watch = watch_new(ALL_FILES);
	struct chubby_handle *h = node_open(w, WATCHED_DIRECTORY, CHUBBY_READ);
	bool is_whole = h != NULL &&
			read_ok(w, chubby_watch(h, CHUBBY_WATCH_BELOW, on_event, watch, &w->error),
				0) &&
			list(w, watch, h, watch->first);

	linger(w, 1500);
	is_whole = is_whole && list(w, watch, h, watch->last);
	chubby_close(h);
	watch_end(watch, is_whole);
}

/* Takes the changes after a revision, and moves that on. */
static bool changes_take(struct worker *w, struct watch *watch, uint64_t *after, int64_t wait_ms)
{
	struct chubby_changes changes;

	if (!read_ok(w,
		     chubby_changes(w->cell, WATCHED_DIRECTORY, CHUBBY_WATCH_BELOW, *after, wait_ms,
				    &changes, &w->error),
		     CODE(UNAVAILABLE)))
		return false;
	for (size_t i = 0; i < changes.count; i++)
		event_judge(watch, changes.events[i]);
	if (changes.revision < *after)
		wrong("a feed goes back from revision %" PRIu64 " to %" PRIu64, *after,
		      changes.revision);
	*after = changes.revision;
	chubby_changes_free(&changes);
	return true;
}

void follow_feed(struct worker *w)
{
	struct watch *watch = watch_new(ALL_FILES);
	struct chubby_handle *h = node_open(w, WATCHED_DIRECTORY, CHUBBY_READ);
	uint64_t after = 0;
	bool is_whole = h != NULL && changes_take(w, watch, &after, 0) &&
			list(w, watch, h, watch->first);

	for (uint64_t left = draw(w, 20); is_whole && left > 0; left--) {
		linger(w, 50);
		is_whole = changes_take(w, watch, &after, 200);
	}
	is_whole = is_whole && list(w, watch, h, watch->last);
	for (uint64_t file = 0; file < WATCHED_FILES; file++) {
		while (is_whole && after < watch->last[file])
			is_whole = changes_take(w, watch, &after, 200);
	}
	chubby_close(h);
	watch_end(watch, is_whole);
}
