/* The feed of a directory; and watches while the cell loses its master, restarts or is upgraded. */
#include "events.h"

#include <inttypes.h>

/* Reads the feed of a path from a revision on, and returns its events as text: "2 a;4 a;". */
static const char *feed_of(struct chubby *cell, const char *path, uint64_t *after)
{
	static char text[1024];
	struct chubby_changes changes;
	uint64_t last = *after;

	text[0] = '\0';
	WANT_OK(chubby_changes(cell, path, CHUBBY_WATCH_BELOW, *after, 0, &changes, &error));
	for (size_t i = 0; i < changes.count; i++) {
		const struct chubby_event *e = changes.events[i];

		WANT(e->kind == CHUBBY_EVENT_LOST || e->revision > last);
		WANT(e->revision <= changes.revision);
		last = e->revision;
		snprintf(text + strlen(text), sizeof(text) - strlen(text), "%d %s;", e->kind,
			 e->name);
	}
	*after = changes.revision;
	chubby_changes_free(&changes);
	return text;
}

#define WANT_FEED(cell, path, after, wanted)                                                       \
	do {                                                                                       \
		const char *got = feed_of(cell, path, after);                                      \
		want(__FILE__, __LINE__, strcmp(got, wanted) == 0, got);                           \
	} while (0)

/* Waits without a revision until the file ROOT "late" is made. */
static enum chubby_code wait_for_late(void *cell)
{
	struct chubby_changes changes;

	WANT_OK(chubby_changes(cell, ROOT "late", 0, 0, PATIENCE_MS, &changes, &error));
	WANT(changes.count > 0 && changes.events[0]->kind == CHUBBY_EVENT_NODE_CREATED);
	chubby_changes_free(&changes);
	return CHUBBY_OK;
}

static void late_await(struct chubby *cell, struct waiter *w)
{
	waiter_begin(w, wait_for_late, cell);
	/* The cell answers these in order, so the waiter has its first answer afterwards. */
	(void)present_revision(cell);
}

/* ---- the feed ------------------------------------------------------------------------------- */

/* More changes than one answer holds: each comes once, and in order. */
static void long_feed(struct chubby *cell, uint64_t after, struct chubby_handle *h)
{
	static struct chubby_call *calls[1200];
	const size_t count = sizeof(calls) / sizeof(calls[0]);
	uint64_t revisions[sizeof(calls) / sizeof(calls[0])];
	struct chubby_changes changes;
	struct chubby_call *call;

	for (size_t i = 0; i < count; i++)
		WANT_OK(chubby_set_start(h, "x", 1, 0, NULL, NULL, &calls[i], &error));
	for (size_t i = 0; i < count; i++)
		WANT_OK(chubby_set_finish(calls[i], &revisions[i], &error));
	for (size_t seen = 0; seen < count;) {
		WANT_OK(chubby_changes_start(cell, ROOT "feed", CHUBBY_WATCH_BELOW, after, NULL,
					     NULL, &call, &error));
		WANT_OK(chubby_changes_finish(call, &changes, &error));
		WANT(changes.count > 0 && changes.count < count && seen + changes.count <= count);
		for (size_t i = 0; i < changes.count; i++)
			WANT(changes.events[i]->revision == revisions[seen++]);
		after = changes.revision;
		chubby_changes_free(&changes);
	}
}

void run_feed(void)
{
	struct chubby *cell = connected(), *other = connected();
	uint64_t first = present_revision(cell), after = first;
	struct chubby_handle *top = directory_at(other, ROOT "feed");
	struct chubby_handle *h = file_at(other, ROOT "feed/a");
	struct chubby_changes changes;
	struct waiter w;

	(void)written(h);
	(void)written(h);
	WANT_FEED(cell, ROOT "feed", &after, "11 ;2 a;4 a;4 a;");
	WANT_FEED(cell, ROOT "feed", &after, "");
	WANT_FEED(other, ROOT "feed", &first, "11 ;2 a;4 a;4 a;");
	long_feed(cell, after, h);
	after = present_revision(cell);
	WANT_OK(chubby_delete(h, &error));
	WANT_OK(chubby_delete(top, &error));
	WANT_FEED(cell, ROOT "feed", &after, "3 a;12 ;");
	/* A revision that the cell has not reached is one of another cell. */
	after += 1000000;
	WANT_FEED(cell, ROOT "feed", &after, "9 ;");
	WANT_CODE(chubby_changes(cell, "feed", 0, 0, 0, &changes, &error), CHUBBY_INVALID_PATH);
	WANT_CODE(chubby_changes(cell, ROOT "feed", CHUBBY_WATCH_END, 0, 0, &changes, &error),
		  CHUBBY_INVALID_ARGUMENT);
	WANT_CODE(chubby_changes(NULL, ROOT "feed", 0, 0, 0, &changes, &error),
		  CHUBBY_INVALID_ARGUMENT);

	/* The cell ends a session without handles when it is idle. The next session goes on. */
	late_await(cell, &w);
	ask("away chubby session end %" PRIu64 " ; chubby put " ROOT "late 1",
	    chubby_session_id(cell));
	WANT_OK(waiter_end(&w));
	chubby_disconnect(other);
	chubby_disconnect(cell);
}

/* ---- faults of the cell --------------------------------------------------------------------- */

void run_failover(void)
{
	struct chubby *cell = connected();
	struct chubby_handle *tree = directory_at(cell, ROOT "tree");
	struct chubby_handle *master = directory_at(cell, ROOT "tree");
	struct chubby_handle *lock = file_at(cell, ROOT "lock");
	struct chubby_handle *kept = file_at(cell, ROOT "kept");
	struct chubby_handle *unfinished = file_at(cell, ROOT "unfinished");
	struct chubby_handle *gone = file_at(cell, ROOT "gone");
	struct chubby_handle *emptied = directory_at(cell, ROOT "emptied");
	uint64_t after = present_revision(cell);
	struct chubby_call *call;
	struct waiter w;

	WANT_OK(chubby_acquire_start(unfinished, NULL, NULL, NULL, &call, &error));
	WANT_OK(chubby_watch(tree, CHUBBY_WATCH_BELOW, NULL, NULL, &error));
	WANT_OK(chubby_watch(master, CHUBBY_WATCH_FAILOVERS, NULL, NULL, &error));
	WANT_OK(chubby_watch(gone, 0, NULL, NULL, &error));
	WANT_OK(chubby_delete(gone, &error));
	(void)file_at(cell, ROOT "emptied/a");
	WANT_OK(chubby_watch(emptied, CHUBBY_WATCH_CHILDREN, NULL, NULL, &error));
	WANT_OK(chubby_acquire(lock, NULL, &error));
	WANT_OK(chubby_acquire(kept, NULL, &error));
	WANT_OK(chubby_watch(lock, CHUBBY_WATCH_LOST, NULL, NULL, &error));
	(void)directory_at(cell, ROOT "tree/a");
	late_await(cell, &w);
	ask("away failover ; chubby mkdir " ROOT "tree/a/b ; chubby rm " ROOT "tree/a/b ; "
	    "chubby put " ROOT "late 1 ; chubby revoke --yes " ROOT "lock ; "
	    "chubby revoke --yes " ROOT "unfinished ; chubby rm " ROOT "emptied/a ; "
	    "chubby rm " ROOT "emptied");
	WANT_OK(waiter_end(&w));
	WANT_EVENT(master, MASTER_FAILED_OVER, "");
	WANT_EVENT(lock, LOCK_LOST, "");
	(void)file_at(cell, ROOT "tree/c");
	WANT(!chubby_is_held(lock) && chubby_is_held(kept));
	WANT_OK(chubby_acquire_finish(call, &error));
	WANT(!chubby_is_held(unfinished));
	WANT_EVENT(tree, CHILD_ADDED, "a");
	WANT_EVENT(tree, CHILD_ADDED, "a/b");
	WANT_EVENT(tree, CHILD_REMOVED, "a/b");
	WANT_EVENT(tree, CHILD_ADDED, "c");
	settle(cell);
	WANT_NO_EVENT(tree);
	WANT_FEED(cell, ROOT "tree", &after, "2 a;2 a/b;3 a/b;2 c;");
	/* The new master says it again, and the application hears it once. */
	WANT_EVENT(gone, HANDLE_INVALID, "");
	WANT_CODE(event_skip(gone, 0), CHUBBY_HANDLE_STALE);
	WANT_EVENT(emptied, LOST, "");
	WANT_CODE(event_skip(emptied, 0), CHUBBY_HANDLE_STALE);
	chubby_disconnect(cell);
}

void run_restart(void)
{
	struct chubby *cell = connected();
	struct chubby_handle *tree = directory_at(cell, ROOT "restarted");
	struct chubby_handle *same = file_at(cell, ROOT "same");
	uint64_t after = present_revision(cell);

	WANT_OK(chubby_watch(tree, 0, NULL, NULL, &error));
	/* The first restart ends the connection, on which the event would arrive. */
	ask("away restart ; chubby mkdir " ROOT "restarted/a ; restart");
	WANT(WANT_EVENT(tree, LOST, "") > after);
	WANT_FEED(cell, ROOT "restarted", &after, "9 ;");
	(void)file_at(cell, ROOT "restarted/b");
	WANT_EVENT(tree, CHILD_ADDED, "b");
	WANT_FEED(cell, ROOT "restarted", &after, "2 b;");
	/* A file shows by itself that it has not changed. */
	WANT_OK(chubby_watch(same, 0, NULL, NULL, &error));
	ask("away chubby mkdir " ROOT "elsewhere ; restart");
	WANT_FEED(cell, ROOT "same", &after, "");
	WANT_NO_EVENT(same);
	chubby_disconnect(cell);
}

/* What a data watch was told last. */
struct data_told {
	sem_t called;
	enum chubby_code code;
	char text[16];
};

static void data_note(void *context, const struct chubby_contents *contents,
		      const struct chubby_stat *stat, const struct chubby_error *trouble)
{
	struct data_told *told = context;

	/* While the session lives, the watch goes on by itself. */
	if (trouble != NULL && trouble->code == CHUBBY_UNAVAILABLE)
		return;
	told->code = trouble != NULL ? trouble->code : CHUBBY_OK;
	snprintf(told->text, sizeof(told->text), "%s",
		 contents != NULL ? (char *)contents->data : "");
	sem_post(&told->called);
}

static struct chubby_data_watch *data_watched(struct chubby *cell, struct data_told *told)
{
	struct chubby_data_watch *watch;

	sem_init(&told->called, 0, 0);
	WANT_OK(chubby_data_watch_new(cell, ROOT "data", data_note, told, &watch, &error));
	await(&told->called);
	return watch;
}

void run_restore(void)
{
	struct chubby *cell = connected();
	struct chubby_data_watch *watch;
	struct data_told told;
	uint64_t after;

	ask("chubby put " ROOT "data good ; backup ; chubby put " ROOT "data bad");
	watch = data_watched(cell, &told);
	after = present_revision(cell);
	ask("restore");
	WANT_FEED(cell, ROOT "data", &after, "9 ;");
	await(&told.called);
	WANT(strcmp(told.text, "good") == 0);
	WANT_FEED(cell, ROOT "data", &after, "");
	chubby_data_watch_free(watch);
	chubby_disconnect(cell);
}

void run_outage(void)
{
	struct chubby_options options = chubby_options_default();
	struct chubby_data_watch *watch;
	struct data_told told;
	struct chubby *cell;

	options.lease_ms = 3000;
	options.grace_ms = 1000;
	WANT_OK(chubby_connect(&options, &cell, &error));
	(void)file_at(cell, ROOT "data");
	watch = data_watched(cell, &told);
	WANT(!chubby_session_is_expired(cell));
	ask("pause");
	await(&told.called);
	WANT(told.code == CHUBBY_SESSION_EXPIRED && chubby_session_is_expired(cell));
	chubby_data_watch_free(watch);
	chubby_disconnect(cell);
}

/* ---- names ---------------------------------------------------------------------------------- */

/* This client may read ROOT "open", but not ROOT "open/secret". */
void run_names(void)
{
	struct chubby *cell = connected();
	uint64_t first = present_revision(cell), after = first;
	struct chubby_contents contents;
	struct chubby_changes changes;
	struct chubby_handle *h;

	WANT_OK(chubby_open(cell, ROOT "open", CHUBBY_READ, NULL, 0, &h, NULL, &error));
	WANT_OK(chubby_watch(h, CHUBBY_WATCH_BELOW, NULL, NULL, &error));
	ask("chubby put " ROOT "open/secret/plan 1 ; chubby mkdir " ROOT "open/news");
	WANT_EVENT(h, CHILD_ADDED, "news");
	WANT_FEED(cell, ROOT "open", &after, "2 news;");
	WANT_CODE(chubby_read(cell, ROOT "open/secret/plan", &contents, NULL, &error),
		  CHUBBY_PERMISSION_DENIED);
	WANT_CODE(chubby_read(cell, ROOT "open/secret/none", &contents, NULL, &error),
		  CHUBBY_PERMISSION_DENIED);
	WANT_CODE(chubby_changes(cell, ROOT "open/secret", 0, first, 0, &changes, &error),
		  CHUBBY_PERMISSION_DENIED);
	WANT_CODE(chubby_changes(cell, ROOT "open/secret/plan", 0, first, 0, &changes, &error),
		  CHUBBY_PERMISSION_DENIED);
	/* The names stay secret when the directory is gone, with the ACL that it had. */
	ask("chubby rm " ROOT "open/secret/plan ; chubby rm " ROOT "open/secret");
	WANT_EVENT(h, CHILD_REMOVED, "secret");
	after = first;
	WANT_FEED(cell, ROOT "open", &after, "2 news;9 ;3 secret;");
	after = first;
	WANT_FEED(cell, ROOT "open/secret", &after, "9 ;12 ;");
	chubby_disconnect(cell);
}

void run_rights(void)
{
	struct chubby *cell = connected();
	struct chubby_handle *h;

	ask("chubby put " ROOT "file 1 ; chubby mkdir " ROOT "acl ; "
	    "chubby put " ROOT "acl/readers spiffe://local/client/other");
	WANT_OK(chubby_open(cell, ROOT "file", CHUBBY_READ, NULL, 0, &h, NULL, &error));
	WANT_OK(chubby_watch(h, 0, NULL, NULL, &error));
	/* The handle keeps its right as long as the master stays. */
	ask("chubby acl set " ROOT "file --read readers ; chubby put " ROOT "file 2");
	WANT_EVENT(h, CONTENTS_MODIFIED, "");
	ask("restart");
	WANT_EVENT(h, LOST, "");
	WANT_CODE(event_skip(h, PATIENCE_MS), CHUBBY_PERMISSION_DENIED);
	ask("chubby put " ROOT "acl/readers spiffe://local/client/guest ; restart");
	settle(cell);
	WANT_EVENT(h, LOST, "");
	while (event_skip(h, 0) == CHUBBY_OK)
		continue;
	WANT_NO_EVENT(h);
	ask("chubby put " ROOT "file 3");
	WANT_EVENT(h, CONTENTS_MODIFIED, "");
	chubby_disconnect(cell);
}
