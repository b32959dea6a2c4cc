/*
 * chubby watch: finds what changes, and reads the new contents.
 *
 * The cell reports the changes of a path after a revision, and they wait in a list. The contents of
 * a file are read when its change is shown, so they may be newer than that change. Then the changes
 * up to these contents are fetched, taken out of the list, and counted as missed. Later ones stay
 * in the list. So each change is shown or counted, and the last line of a file is its newest state,
 * whatever happened to the master, to the connection or to this process meanwhile.
 */
#include "locks.h"

#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "base/check.h"
#include "base/clock.h"

#define PATHS_MAX 1000
/* Most changes of a path that wait to be shown. Beyond that they are dropped, and shown as lost. */
#define CHANGES_MAX 100000u
/* Answers without news after which a deletion is not expected any more. */
#define IDLE_ANSWERS_MAX 3

static struct {
	struct holder_options holder;
	bool recursive, now;
	int64_t debounce_ms; /* 0: not given */
} options = {.holder = HOLDER_DEFAULTS};

static const struct option_row option_rows[] = {
	OPTION_FLAG(options.recursive, "recursive", "watch all descendants", .letter = 'r'),
	OPTION_FLAG(options.now, "now", "report existing nodes first"),
	OPTION_TIME(options.debounce_ms, "debounce", 1, 86400000,
		    "run COMMAND once after changes have stopped for TIME",
		    .want = "a time from 1ms to 1d, such as 500ms"),
	{0},
};

struct watching {
	struct holding *holding;
	char *const *command;
	struct burst *burst; /* borrowed; all paths share it */
	const char *path;
	uint64_t cut;   /* an overdue burst has the changes up to this revision; 0: none is */
	uint64_t after; /* all changes up to this revision were fetched */
	struct chubby_call *call; /* owned; asks for the next ones; NULL: none is under way */
	struct change *changes;   /* owned */
	uint32_t count;           /* of those that the cell has reported */
	uint64_t generation;      /* of the contents of `path` itself that were shown last */
	bool is_gone;             /* `path` is known to be missing */
	bool complained;          /* it is known that the cell does not answer */
};

/* ---- the list ------------------------------------------------------------------------------- */

static struct change *change_new(const char *directory, const char *name, enum change_kind kind,
				 uint64_t revision)
{
	struct change *c = mem_alloc(sizeof(*c));

	*c = (struct change){
		.path = name[0] == '\0' ? mem_strdup(directory)
					: mem_format("%s/%s", directory, name),
		.kind = kind,
		.revision = revision,
	};
	return c;
}

static void change_free(struct change *c)
{
	free(c->path);
	free(c);
}

static void change_unlink(struct watching *w, struct change *c)
{
	DL_DELETE(w->changes, c);
	w->count -= c->kind != CHANGE_PRESENT ? 1 : 0;
}

static void changes_drop(struct watching *w)
{
	struct change *c, *next;

	DL_FOREACH_SAFE(w->changes, c, next) {
		change_free(c);
	}
	w->changes = NULL;
	w->count = 0;
}

/* Returns CHANGE_PRESENT for an event that is no change. */
static enum change_kind kind_of(enum chubby_event_kind kind)
{
	switch (kind) {
	case CHUBBY_EVENT_CONTENTS_MODIFIED:
	case CHUBBY_EVENT_CHILD_MODIFIED:
		return CHANGE_WRITTEN;
	case CHUBBY_EVENT_CHILD_ADDED:
	case CHUBBY_EVENT_NODE_CREATED:
		return CHANGE_CREATED;
	case CHUBBY_EVENT_CHILD_REMOVED:
	case CHUBBY_EVENT_NODE_DELETED:
		return CHANGE_DELETED;
	case CHUBBY_EVENT_LOST:
		return CHANGE_LOST;
	default:
		return CHANGE_PRESENT;
	}
}

static void event_note(struct watching *w, const struct chubby_event *e)
{
	enum change_kind kind = kind_of(e->kind);
	struct change *c;

	if (kind == CHANGE_PRESENT || (!options.recursive && strchr(e->name, '/') != NULL))
		return;
	if (w->count >= CHANGES_MAX) {
		changes_drop(w);
		kind = CHANGE_LOST;
	}
	c = change_new(w->path, kind == CHANGE_LOST ? "" : e->name, kind, e->revision);
	c->missed = e->merged;
	DL_APPEND(w->changes, c);
	w->count++;
}

static void events_note(struct watching *w, struct chubby_changes *changes)
{
	for (size_t i = 0; i < changes->count; i++)
		event_note(w, changes->events[i]);
	/* It goes back if the cell has gone back. */
	w->after = changes->revision;
	chubby_changes_free(changes);
}

static bool changes_were_lost(const struct watching *w)
{
	const struct change *lost;

	DL_SEARCH_SCALAR(w->changes, lost, kind, CHANGE_LOST);
	return lost != NULL;
}

/* Returns the next change of a node; NULL if there is none before changes were lost. */
static struct change *change_of(struct change *from, const char *path)
{
	while (from != NULL && from->kind != CHANGE_LOST && strcmp(from->path, path) != 0)
		from = from->next;
	return from != NULL && from->kind != CHANGE_LOST ? from : NULL;
}

/* ---- asking the cell ------------------------------------------------------------------------ */

/* Waits for a call that has begun with `code`. CANCELLED: a signal ends this process. */
static enum chubby_code await(struct watching *w, enum chubby_code code,
			      struct chubby_call *const *call)
{
	return code != CHUBBY_OK || holder_await(w->holding, *call) ? code : CHUBBY_CANCELLED;
}

/* Tells whether to ask again: the cell is away, and the session goes on. */
static bool is_away(struct watching *w, enum chubby_code code, const struct chubby_error *e)
{
	const bool away = code == CHUBBY_UNAVAILABLE && !atomic_load(&w->holding->expired);

	if (away && !w->complained)
		say("%s; still watching", e->message);
	w->complained = away;
	return away;
}

/* Returns the exit status for the end of a call; 0 for OK. */
static int status_of(const struct watching *w, enum chubby_code code, const struct chubby_error *e)
{
	if (w->holding->ended_by != 0)
		return 128 + w->holding->ended_by;
	return code == CHUBBY_OK ? 0 : failure(e);
}

/* Asks for all that is below, also without --recursive: then the cell merges no changes. */
static enum chubby_code changes_ask(struct watching *w, struct chubby_error *ret_error)
{
	struct holding *h = w->holding;

	if (w->call != NULL)
		return CHUBBY_OK;
	return chubby_changes_start(h->cell, w->path, CHUBBY_WATCH_BELOW, w->after, holder_on_done,
				    h, &w->call, ret_error);
}

/* Waits for the next answer, and adds its changes to the list. */
static int changes_fetch(struct watching *w)
{
	struct chubby_changes changes;
	struct chubby_error e;
	enum chubby_code code = await(w, changes_ask(w, &e), &w->call);

	if (code == CHUBBY_OK) {
		code = chubby_changes_finish(w->call, &changes, &e);
		w->call = NULL;
	}
	if (code == CHUBBY_OK)
		events_note(w, &changes);
	return is_away(w, code, &e) ? 0 : status_of(w, code, &e);
}

static enum chubby_code file_read(struct watching *w, const char *path,
				  struct chubby_contents *ret_contents,
				  struct chubby_stat *ret_stat, struct chubby_error *ret_error)
{
	struct holding *h = w->holding;
	struct chubby_call *call;
	enum chubby_code code;

	do {
		code = await(w,
			     chubby_read_start(h->cell, path, holder_on_done, h, &call, ret_error),
			     &call);
		if (code == CHUBBY_OK)
			code = chubby_read_finish(call, ret_contents, ret_stat, ret_error);
	} while (is_away(w, code, ret_error));
	return code;
}

static enum chubby_code directory_read(struct watching *w, const char *path,
				       struct chubby_dir *ret_dir, struct chubby_error *ret_error)
{
	struct chubby_handle *handle = NULL;
	struct holding *h = w->holding;
	struct chubby_call *call;
	enum chubby_code code = chubby_open_start(h->cell, path, CHUBBY_READ, NULL, 0,
						  holder_on_done, h, &call, ret_error);

	code = await(w, code, &call);
	if (code == CHUBBY_OK)
		code = chubby_open_finish(call, &handle, NULL, ret_error);
	if (code == CHUBBY_OK)
		code = await(w, chubby_read_dir_start(handle, holder_on_done, h, &call, ret_error),
			     &call);
	if (code == CHUBBY_OK)
		code = chubby_read_dir_finish(call, ret_dir, ret_error);
	chubby_close_start(handle);
	return code;
}

/* ---- one change ----------------------------------------------------------------------------- */

/* Puts the children of a directory that is present at the head of the list. */
static int children_note(struct watching *w, const struct change *c)
{
	struct chubby_error e;
	struct chubby_dir dir;
	enum chubby_code code;

	do
		code = directory_read(w, c->path, &dir, &e);
	while (is_away(w, code, &e));
	if (code == CHUBBY_NOT_FOUND || code == CHUBBY_HANDLE_STALE || code == CHUBBY_NOT_DIRECTORY)
		return 0; /* its deletion will be reported */
	if (code != CHUBBY_OK)
		return status_of(w, code, &e);
	for (size_t i = dir.count; i > 0; i--) {
		struct change *child = change_new(c->path, dir.entries[i - 1].name, CHANGE_PRESENT,
						  c->revision);

		DL_PREPEND(w->changes, child);
	}
	chubby_dir_free(&dir);
	return 0;
}

/* Takes the later changes out of the list that the contents of this generation show already. */
static int catch_up(struct watching *w, struct change *c, uint64_t generation)
{
	const uint64_t began = w->after;
	struct change *later;
	int status = 0;

	/* A cell that has gone back may never reach the generation. */
	while (status == 0 && w->after >= began && w->after < generation)
		status = changes_fetch(w);
	later = w->changes;
	while (c->revision < generation && (later = change_of(later, c->path)) != NULL) {
		struct change *shown = later;

		later = later->next;
		c->revision = shown->revision;
		c->missed += shown->missed + 1;
		change_unlink(w, shown);
		change_free(shown);
	}
	return status;
}

/* The node is gone since this change, so its next change counts it. That change has been made
 * already, so the cell reports it at once, unless it was lost or an ACL hides it. */
static int pass_on(struct watching *w, const struct change *c)
{
	struct change *next;
	int status = 0, idle = 0;

	while (status == 0 && (next = change_of(w->changes, c->path)) == NULL) {
		const uint32_t count = w->count;

		if (changes_were_lost(w) || idle == IDLE_ANSWERS_MAX)
			return 0;
		status = changes_fetch(w);
		idle = w->count == count ? idle + 1 : 0;
	}
	if (status == 0)
		next->missed += c->missed + 1;
	return status;
}

/* Shows a change, unless it only repeats what is known of the watched path, as after a loss. */
static int show(struct watching *w, const struct change *c, const struct chubby_contents *file,
		uint64_t generation)
{
	if (c->kind != CHANGE_LOST && strcmp(c->path, w->path) == 0) {
		if (file != NULL ? generation == w->generation
				 : c->kind == CHANGE_DELETED && w->is_gone)
			return 0;
		w->generation = generation;
		w->is_gone = c->kind == CHANGE_DELETED;
	}
	if (options.debounce_ms == 0 || c->kind == CHANGE_LOST)
		return change_show(w->holding, w->command, c, file, generation);
	burst_add(w->burst, c, file);
	return 0;
}

static int show_gone(struct watching *w, struct change *c)
{
	if (c->kind != CHANGE_PRESENT)
		return pass_on(w, c);
	if (c->missed == 0) {
		w->is_gone = w->is_gone || strcmp(c->path, w->path) == 0;
		return 0;
	}
	/* The node may have been deleted among the changes that were lost. */
	c->kind = CHANGE_DELETED;
	return show(w, c, NULL, 0);
}

static bool goes_below(const struct watching *w, const struct change *c)
{
	return c->kind == CHANGE_PRESENT && (options.recursive || strcmp(c->path, w->path) == 0);
}

static int show_directory(struct watching *w, const struct change *c)
{
	int status = show(w, c, NULL, 0);

	return status == 0 && goes_below(w, c) ? children_note(w, c) : status;
}

/* Shows a node without the contents that it has. A command would take its empty input for them. */
static int show_unread(struct watching *w, const struct change *c, const struct chubby_error *e)
{
	say("%s", e->message);
	return w->command[0] != NULL ? 0 : show(w, c, NULL, 0);
}

/* Tells whether a lost change wrote these contents. They are shown after the loss, as present. What
 * is present is always shown, or a watcher that keeps falling behind would show only losses. */
static bool is_behind_loss(const struct watching *w, const struct change *c, uint64_t generation)
{
	return c->kind != CHANGE_PRESENT && c->revision < generation && changes_were_lost(w);
}

static int show_node(struct watching *w, struct change *c)
{
	struct chubby_contents file;
	struct chubby_error e;
	struct chubby_stat s;
	enum chubby_code code = file_read(w, c->path, &file, &s, &e);
	int status;

	if (code == CHUBBY_IS_DIRECTORY && c->kind != CHANGE_WRITTEN)
		return show_directory(w, c);
	if (code == CHUBBY_NOT_FOUND || code == CHUBBY_NOT_DIRECTORY || code == CHUBBY_IS_DIRECTORY)
		return show_gone(w, c);
	if (code == CHUBBY_PERMISSION_DENIED && strcmp(c->path, w->path) != 0)
		return show_unread(w, c, &e);
	/* Only a znode is too large, or has both contents and children. */
	if (code == CHUBBY_TOO_LARGE) {
		status = show_unread(w, c, &e);
		return status == 0 && goes_below(w, c) ? children_note(w, c) : status;
	}
	if (code != CHUBBY_OK)
		return status_of(w, code, &e);
	status = s.child_count > 0 && goes_below(w, c) ? children_note(w, c) : 0;
	if (status == 0)
		status = catch_up(w, c, s.contents_generation);
	if (status == 0 && !is_behind_loss(w, c, s.contents_generation))
		status = show(w, c, &file, s.contents_generation);
	chubby_contents_free(&file);
	return status;
}

static int show_first(struct watching *w)
{
	struct change *c = w->changes;
	int status = 0;

	change_unlink(w, c);
	if (c->kind == CHANGE_DELETED || c->kind == CHANGE_LOST)
		status = show(w, c, NULL, 0);
	if (c->kind == CHANGE_LOST) {
		c->kind = CHANGE_PRESENT;
		c->missed = 1;
	}
	if (status == 0 && c->kind != CHANGE_DELETED)
		status = show_node(w, c);
	change_free(c);
	return status;
}

/* ---- all paths ------------------------------------------------------------------------------ */

/* Finds out where the cell is now. */
static int begin(struct watching *w)
{
	struct holding *h = w->holding;
	struct chubby_changes changes;
	struct chubby_error e;
	struct change *now;

	if (chubby_changes(h->cell, w->path, CHUBBY_WATCH_BELOW, 0, 0, &changes, &e) != CHUBBY_OK)
		return e.code == CHUBBY_INVALID_PATH ? failure(&e) : holder_failure(h, &e);
	events_note(w, &changes);
	if (options.now) {
		changes_drop(w);
		now = change_new(w->path, "", CHANGE_PRESENT, w->after);
		DL_APPEND(w->changes, now);
	}
	return 0;
}

/* Does one thing for a path, so that a busy path does not hold up the others. */
static int step(struct watching *w, bool *is_busy)
{
	struct chubby_error e;

	if (w->changes == NULL && changes_ask(w, &e) != CHUBBY_OK)
		return failure(&e);
	if (w->changes == NULL && !chubby_call_is_done(w->call))
		return 0;
	*is_busy = true;
	return w->changes != NULL ? show_first(w) : changes_fetch(w);
}

/* Tells whether to run the command for the burst. One that is overdue still takes the changes that
 * were fetched by then, so that it does not end in the middle of a multi. */
static bool burst_is_over(struct watching *all, int count, bool is_busy)
{
	bool is_over = true;

	if (!burst_is_overdue(all->burst))
		return !is_busy && clock_now_ns() >= burst_quiet_at_ns(all->burst);
	for (struct watching *w = all; w < all + count; w++) {
		if (w->cut == 0)
			w->cut = w->after;
		if (w->changes != NULL && w->changes->revision <= w->cut)
			is_over = false;
	}
	for (int i = 0; i < count && is_over; i++)
		all[i].cut = 0;
	return is_over;
}

static int watch_all(struct holding *h, struct watching *all, int count)
{
	int status = 0;
	sigset_t taken;

	/* These calls block, and there is no command yet that a signal could be meant for. */
	holding_let_signals_act(h, &taken);
	for (int i = 0; i < count && status == 0; i++)
		status = begin(&all[i]);
	pthread_sigmask(SIG_SETMASK, &taken, NULL);
	while (status == 0) {
		bool is_busy = false;

		for (int i = 0; i < count && status == 0; i++)
			status = step(&all[i], &is_busy);
		if (status == 0 && burst_is_over(all, count, is_busy))
			status = burst_run(all->burst, h, all->command);
		else if (status == 0 && !is_busy)
			holding_wait(h, burst_quiet_at_ns(all->burst));
		holding_take_signals(h);
		if (h->ended_by != 0)
			status = 128 + h->ended_by;
	}
	return status;
}

static int watch_main(const struct cli *c)
{
	const int count = c->separated ? c->before_separator : c->argument_count;
	char *const *command = &c->arguments[count];
	struct burst burst = {.quiet_ms = options.debounce_ms};
	struct watching *all;
	struct holding h;
	int status;

	if (count > PATHS_MAX) {
		say("watch: expected at most %d paths; with --recursive one directory is enough",
		    PATHS_MAX);
		return EXIT_USAGE;
	}
	if (options.debounce_ms != 0 && command[0] == NULL) {
		say("watch: --debounce wants a command behind \"--\"");
		return EXIT_USAGE;
	}
	all = mem_zalloc((size_t)count * sizeof(*all));
	for (int i = 0; i < count; i++)
		all[i] = (struct watching){.holding = &h,
					   .command = command,
					   .burst = &burst,
					   .path = c->arguments[i]};
	status = holder_begin(&h, c, &options.holder, c->arguments[0], command, command[0] != NULL);
	h.needs_reader = command[0] == NULL;
	if (status == 0)
		status = watch_all(&h, all, count);
	burst_release(&burst);
	for (int i = 0; i < count; i++)
		changes_drop(&all[i]);
	free(all);
	return holder_end(&h, status);
}

const struct command command_watch = {
	.name = "watch",
	.group = "Nodes",
	.synopsis = "PATH… [-- COMMAND…]",
	.summary = "show each change, or run a command for it",
	.details = "Prints a line when PATH or one of its children is created, written or\n"
		   "deleted, including the new contents if they fit. PATH need not exist\n"
		   "yet. Changes that are overwritten before they can be read are reported\n"
		   "as missed. The watch survives master failover and runs until\n"
		   "interrupted; to wait for a single change, use `chubby wait`.\n"
		   "\n"
		   "With COMMAND, runs it for each change, with the new contents on standard\n"
		   "input and CHUBBY_EVENT, CHUBBY_PATH, CHUBBY_REVISION and CHUBBY_MISSED\n"
		   "in the environment. Add --now to load a configuration at startup as\n"
		   "well. With --debounce, COMMAND receives only the last change of a burst,\n"
		   "and CHUBBY_CHANGES is the number of changes.\n",
	.options = option_rows,
	.json_help = "a JSON object on each line of standard output",
	.grammar = COMMAND_AFTER_DASHES,
	.least = 1,
	.most = -1,
	.completes = {ARGUMENT_PATH, ARGUMENT_PATH, ARGUMENT_PATH},
	.run = watch_main,
};
