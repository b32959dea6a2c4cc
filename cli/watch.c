/*
 * chubby watch: shows what changes, or runs a command for it.
 *
 * The cell tells the changes of a path since the last revision that is known here, whatever
 * happened to the master, to the connection or to this process meanwhile. Then each file that
 * changed is read. Its contents may be newer than the last change that was told, so the changes up
 * to these contents are fetched too. So it is known how many contents were never seen, and no
 * contents are shown twice.
 */
#include <errno.h>
#include <inttypes.h>
#include <semaphore.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "wire/path.h"
#include "cli.h"

#include <uthash.h>

#define PREVIEW_MAX_BYTES 200

/* The event of a node that is shown as it is, without a change. */
static const char present[] = "present";

/* A node with changes that were not shown yet. */
struct item {
	char *path;        /* owned; key */
	const char *event; /* such as "written" */
	bool queued;       /* false: it waits for the change that deleted it */
	uint64_t changes;
	uint64_t revision; /* of the latest change */
	struct item *next; /* in the queue */
	UT_hash_handle hh;
};

struct watching {
	const struct cli *cli;
	struct chubby *cell;
	const char *path;
	char *const *command; /* NULL: none */
	uint64_t after;       /* all changes up to this revision are noted */
	uint64_t generation;  /* of the contents of `path` itself that were shown last */
	bool lost;            /* the cell does not know all changes, which is still to be shown */
	bool complained;      /* it is known that the cell does not answer */
	struct item *items;   /* owned */
	struct item *first, *last; /* queue of the items, in the order of their first changes */
	struct chubby_call *call;  /* NULL: the queue is being shown */
	sem_t *done;
};

/* A line of the output, or a run of the command. */
struct change {
	const char *event, *path;
	uint64_t revision, missed, generation;
	const struct chubby_contents *contents; /* NULL: it has none */
};

/* ---- showing -------------------------------------------------------------------------------- */

/* Prints contents that fit on a line, and the size of others. */
static void print_preview(const struct chubby_contents *c)
{
	const struct bytes b = {c->data, c->size_bytes};
	size_t size = b.size;

	while (size > 0 && b.data[size - 1] == '\n')
		size--;
	if (size <= PREVIEW_MAX_BYTES && text_valid(b) &&
	    (size == 0 || memchr(b.data, '\n', size) == NULL))
		print_bytes((struct bytes){b.data, size});
	else
		printf("(%zu bytes)", b.size);
}

static int print_change(const struct watching *w, const struct change *c)
{
	const struct chubby_contents *contents = c->contents;
	const uint64_t missed = c->missed;
	json_t *j;

	if (w->cli->json) {
		j = json_pack("{s:s, s:o, s:I, s:I}", "event", c->event, "path",
			      json_of_bytes(bytes_of_text(c->path)), "revision",
			      (json_int_t)c->revision, "missed", (json_int_t)missed);
		if (contents != NULL) {
			json_object_set_new(j, "generation",
					    json_integer((json_int_t)c->generation));
			json_object_set_new(j, "contents",
					    json_of_bytes((struct bytes){contents->data,
									 contents->size_bytes}));
		}
		return print_json_line(j);
	}
	if (missed > 0) {
		printf("missed   ");
		print_bytes(bytes_of_text(c->path));
		printf("  %" PRIu64 " earlier change%s\n", missed, missed == 1 ? "" : "s");
	}
	printf("%-8s ", c->event);
	print_bytes(bytes_of_text(c->path));
	if (contents != NULL) {
		printf("  ");
		print_preview(contents);
	}
	putchar('\n');
	return fflush(stdout) != 0 ? output_failed() : 0;
}

static void environment_set(const char *name, uint64_t number)
{
	char text[24];

	snprintf(text, sizeof(text), "%" PRIu64, number);
	CHECK(setenv(name, text, 1) == 0);
}

/* Runs the command for a change, with the contents on its standard input. */
static int run_command(const struct watching *w, const struct change *c)
{
	const struct chubby_contents *contents = c->contents;
	int input = memfd_create("contents", MFD_CLOEXEC), status = 0, error;
	posix_spawn_file_actions_t actions;
	pid_t pid;

	CHECK(setenv("CHUBBY_EVENT", c->event, 1) == 0 && setenv("CHUBBY_PATH", c->path, 1) == 0);
	environment_set("CHUBBY_REVISION", c->revision);
	environment_set("CHUBBY_MISSED", c->missed);
	if (input < 0 ||
	    (contents != NULL &&
	     write(input, contents->data, contents->size_bytes) != (ssize_t)contents->size_bytes) ||
	    lseek(input, 0, SEEK_SET) != 0) {
		say("no memory for the contents of %s: %s", c->path, strerror(errno));
		return 1;
	}
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO);
	error = posix_spawnp(&pid, w->command[0], &actions, NULL, w->command, environ);
	posix_spawn_file_actions_destroy(&actions);
	close(input);
	if (error != 0) {
		say("%s: %s", w->command[0], strerror(error));
		return error == ENOENT ? 127 : 126;
	}
	while (waitpid(pid, &status, 0) < 0)
		CHECK(errno == EINTR);
	if (WIFSIGNALED(status))
		say("%s: signal %d ended the command; the next change runs it again", c->path,
		    WTERMSIG(status));
	else if (WEXITSTATUS(status) != 0)
		say("%s: the command ended with status %d; the next change runs it again", c->path,
		    WEXITSTATUS(status));
	return 0;
}

static int show(const struct watching *w, const struct change *c)
{
	return w->command != NULL ? run_command(w, c) : print_change(w, c);
}

/* ---- changes that were told ----------------------------------------------------------------- */

static struct item *item_of(struct watching *w, const char *name)
{
	char *path = name[0] == '\0' ? mem_strdup(w->path) : mem_format("%s/%s", w->path, name);
	struct item *i;

	HASH_FIND_STR(w->items, path, i);
	if (i != NULL) {
		free(path);
		return i;
	}
	i = mem_zalloc(sizeof(*i));
	i->path = path;
	HASH_ADD_KEYPTR(hh, w->items, i->path, strlen(i->path), i);
	return i;
}

static const char *event_word(enum chubby_event_kind kind)
{
	switch (kind) {
	case CHUBBY_EVENT_CONTENTS_MODIFIED:
	case CHUBBY_EVENT_CHILD_MODIFIED:
		return "written";
	case CHUBBY_EVENT_CHILD_ADDED:
	case CHUBBY_EVENT_NODE_CREATED:
		return "created";
	case CHUBBY_EVENT_CHILD_REMOVED:
	case CHUBBY_EVENT_NODE_DELETED:
		return "deleted";
	default:
		return NULL;
	}
}

static void item_free(struct watching *w, struct item *i)
{
	HASH_DEL(w->items, i);
	free(i->path);
	free(i);
}

static struct item *item_queue(struct watching *w, const char *name, const char *event,
			       uint64_t revision)
{
	struct item *i = item_of(w, name);

	if (!i->queued) {
		i->next = NULL;
		if (w->last != NULL)
			w->last->next = i;
		else
			w->first = i;
		w->last = i;
	}
	i->queued = true;
	i->event = event;
	i->revision = revision;
	return i;
}

static void note_event(struct watching *w, const struct chubby_event *e)
{
	const char *word = event_word(e->kind);

	if (e->kind == CHUBBY_EVENT_LOST) {
		w->lost = true;
		(void)item_queue(w, "", present, e->revision);
	} else if (word != NULL && (w->cli->recursive || strchr(e->name, '/') == NULL)) {
		item_queue(w, e->name, word, e->revision)->changes += 1 + e->merged;
	}
}

/* Notes the changes up to the entry of the log that has revision `until`. Later ones are fetched
 * again. */
static void note_changes(struct watching *w, struct chubby_changes *changes, uint64_t until)
{
	uint64_t end = changes->revision;

	for (size_t n = 0; n < changes->count && changes->events[n]->revision <= end; n++) {
		note_event(w, changes->events[n]);
		if (changes->events[n]->revision >= until)
			end = changes->events[n]->revision;
	}
	if (end > w->after)
		w->after = end;
	chubby_changes_free(changes);
}

/* Returns 0 if the call is to be made again since the cell is away; otherwise an exit code. */
static int call_failed(struct watching *w, const struct chubby_error *e)
{
	if (e->code != CHUBBY_UNAVAILABLE && e->code != CHUBBY_DEADLINE_EXCEEDED)
		return failure(e);
	if (!w->complained)
		say("%s; still watching", e->message);
	w->complained = true;
	return 0;
}

/* ---- the queue ------------------------------------------------------------------------------ */

/* Reads a file, and notes what has changed up to these contents. */
static enum chubby_code read_item(struct watching *w, const struct item *i,
				  struct chubby_contents *ret_contents, uint64_t *ret_generation,
				  struct chubby_error *ret_error)
{
	struct chubby_changes changes;
	struct chubby_stat s;
	enum chubby_code code = chubby_read(w->cell, i->path, ret_contents, &s, ret_error);

	while (code == CHUBBY_OK && w->after < s.contents_generation) {
		code = chubby_changes(w->cell, w->path, CHUBBY_WATCH_BELOW, w->after, 0, &changes,
				      ret_error);
		if (code == CHUBBY_OK)
			note_changes(w, &changes, s.contents_generation);
		else
			chubby_contents_free(ret_contents);
	}
	if (code == CHUBBY_OK)
		*ret_generation = s.contents_generation;
	return code;
}

static int show_lost(struct watching *w)
{
	const struct change lost = {.event = "lost", .path = w->path, .revision = w->after};

	w->lost = false;
	if (w->command == NULL)
		return print_change(w, &lost);
	say("%s: the cell does not know all changes any more; some were missed", w->path);
	return 0;
}

/* Shows an item whose file was read with this result. */
static int show_item(struct watching *w, const struct item *i, enum chubby_code code,
		     struct change *c)
{
	const bool is_own = strcmp(i->path, w->path) == 0;
	const uint64_t shown = w->generation;

	c->event = i->event;
	c->path = i->path;
	c->revision = i->revision;
	c->missed = i->changes > 0 ? i->changes - 1 : 0;
	if (is_own)
		w->generation = c->generation;
	if (i->event != present)
		return show(w, c);
	/* No change was told: the watch begins, or changes were lost. */
	if (code == CHUBBY_NOT_FOUND)
		c->event = "deleted";
	return code != CHUBBY_IS_DIRECTORY && c->generation == shown ? 0 : show(w, c);
}

/* Shows the first item of the queue, unless the cell is away. */
static int show_first(struct watching *w)
{
	struct item *i = w->first;
	struct chubby_contents contents = {0};
	struct chubby_error e;
	struct change c = {0};
	const bool is_deleted = strcmp(i->event, "deleted") == 0;
	enum chubby_code code = is_deleted ? CHUBBY_NOT_FOUND
					   : read_item(w, i, &contents, &c.generation, &e);
	int status = 0;

	if (code != CHUBBY_OK && code != CHUBBY_NOT_FOUND && code != CHUBBY_IS_DIRECTORY &&
	    code != CHUBBY_PERMISSION_DENIED)
		return call_failed(w, &e);
	w->first = i->next;
	if (w->first == NULL)
		w->last = NULL;
	i->queued = false;
	if (w->lost)
		status = show_lost(w);
	if (code == CHUBBY_NOT_FOUND && !is_deleted && i->event != present)
		return status;
	c.contents = code == CHUBBY_OK ? &contents : NULL;
	/* A command would take an empty input for the contents. */
	if (code == CHUBBY_PERMISSION_DENIED && w->command != NULL)
		say("%s; the command does not run for this change", e.message);
	else if (status == 0)
		status = show_item(w, i, code, &c);
	chubby_contents_free(&contents);
	item_free(w, i);
	return status;
}

/* ---- all paths ------------------------------------------------------------------------------ */

static void on_done(void *context, struct chubby_call *call)
{
	const struct watching *w = context;

	(void)call;
	sem_post(w->done);
}

static int ask(struct watching *w)
{
	struct chubby_error e;

	if (chubby_changes_start(w->cell, w->path, CHUBBY_WATCH_BELOW, w->after, on_done, w,
				 &w->call, &e) != CHUBBY_OK)
		return failure(&e);
	return 0;
}

/* Takes an answer. While the cell is away, the question is asked again. */
static int take(struct watching *w)
{
	struct chubby_changes changes;
	struct chubby_error e;
	enum chubby_code code = chubby_changes_finish(w->call, &changes, &e);

	w->call = NULL;
	if (code != CHUBBY_OK)
		return call_failed(w, &e);
	w->complained = false;
	note_changes(w, &changes, UINT64_MAX);
	return 0;
}

/* Finds out at which revision the cell is now. */
static int begin(struct watching *w)
{
	struct chubby_changes changes;
	struct chubby_error e;

	if (chubby_changes(w->cell, w->path, CHUBBY_WATCH_BELOW, 0, 0, &changes, &e) != CHUBBY_OK)
		return failure(&e);
	if (w->cli->now)
		(void)item_queue(w, "", present, changes.revision);
	note_changes(w, &changes, UINT64_MAX);
	return 0;
}

/* Does the next thing for one path: little enough that a busy path does not keep others waiting. */
static int step(struct watching *w)
{
	if (w->call != NULL)
		return chubby_call_is_done(w->call) ? take(w) : 0;
	return w->first != NULL ? show_first(w) : ask(w);
}

static int watch_all(struct watching *all, int count, sem_t *done)
{
	int status = 0;

	for (int i = 0; i < count && status == 0; i++)
		status = begin(&all[i]);
	while (status == 0) {
		bool all_wait = true;

		/* Each answer that comes from here on posts again. */
		while (sem_trywait(done) == 0)
			continue;
		for (int i = 0; i < count && status == 0; i++) {
			status = step(&all[i]);
			all_wait = all_wait && all[i].call != NULL;
		}
		while (status == 0 && all_wait && sem_wait(done) != 0)
			CHECK(errno == EINTR);
	}
	return status;
}

static void items_free(struct watching *w)
{
	while (w->items != NULL)
		item_free(w, w->items);
}

int command_watch(const struct cli *c)
{
	int count = c->separated ? c->before_separator : c->argument_count, status;
	struct watching *all;
	struct chubby *cell;
	sem_t done;

	if (count == 0) {
		say("watch: say which paths (chubby help watch)");
		return EXIT_USAGE;
	}
	status = cell_connect(c, "chubby watch", NULL, NULL, &cell);
	if (status != 0)
		return status;
	sem_init(&done, 0, 0);
	all = mem_zalloc((size_t)count * sizeof(*all));
	for (int i = 0; i < count; i++) {
		all[i].cli = c;
		all[i].cell = cell;
		all[i].path = c->arguments[i];
		all[i].done = &done;
		if (c->argument_count > count)
			all[i].command = &c->arguments[count];
	}
	status = watch_all(all, count, &done);
	chubby_disconnect(cell);
	for (int i = 0; i < count; i++)
		items_free(&all[i]);
	free(all);
	sem_destroy(&done);
	return status;
}
