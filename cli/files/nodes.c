/* Commands for files and directories. */
#include "common/cli.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "child/stdin_owner.h"

/* Status of `work` if somebody removed the node since it was opened: then it is opened anew. */
#define STATUS_REMOVED (-1)

typedef int node_work(const struct cli *c, struct chubby_handle *h, const void *context);

/* Opens a handle, and calls `work` with it. The end of the session closes the handle. */
static int with_handle_in(const struct cli *c, struct chubby *cell, const char *path, int flags,
			  const void *context, node_work *work)
{
	struct chubby_error e;
	struct chubby_handle *h;
	int status;

	do {
		if (chubby_open(cell, path, flags, NULL, 0, &h, NULL, &e) == CHUBBY_OK)
			status = work(c, h, context);
		else
			status = failure_at(&e, path, flags);
	} while (status == STATUS_REMOVED);
	return status;
}

/* Does the same in a session of its own. */
static int with_handle(const struct cli *c, const char *path, int flags, const void *context,
		       node_work *work)
{
	struct chubby *cell;
	int status = cell_connect(c, NULL, NULL, NULL, &cell);

	if (status != 0)
		return status;
	status = with_handle_in(c, cell, path, flags, context, work);
	chubby_disconnect(cell);
	return status;
}

/* Returns the status of a failed call. If the caller names a generation, that of a removed node is
 * meant: then no new node takes its place. */
static int refused(const struct cli *c, const struct chubby_error *e)
{
	return e->code == CHUBBY_HANDLE_STALE && c->generation == 0 ? STATUS_REMOVED : failure(e);
}

static const char *kind_name(const struct chubby_stat *s)
{
	return s->kind == CHUBBY_DIR ? "directory" : "file";
}

static json_t *json_of_stat(const struct chubby_stat *s)
{
	char checksum[24];

	snprintf(checksum, sizeof(checksum), "%016" PRIx64, s->checksum);
	return json_pack("{s:s, s:b, s:I, s:I, s:I, s:I, s:s, s:I, s:I, s:s, s:I, s:I, s:I, s:I}",
			 "kind", kind_name(s), "ephemeral", s->ephemeral, "instance",
			 (json_int_t)s->instance, "contents_generation",
			 (json_int_t)s->contents_generation, "lock_generation",
			 (json_int_t)s->lock_generation, "acl_generation",
			 (json_int_t)s->acl_generation, "checksum", checksum, "size_bytes",
			 (json_int_t)s->size_bytes, "child_count", (json_int_t)s->child_count,
			 "lock_mode", mode_name((enum wire_lock_mode)s->lock_mode), "lock_holders",
			 (json_int_t)s->lock_holders, "lock_waiters", (json_int_t)s->lock_waiters,
			 "created_unix_ms", (json_int_t)s->created_unix_ms, "modified_unix_ms",
			 (json_int_t)s->modified_unix_ms);
}

/* ---- ls ------------------------------------------------------------------------------------- */

/* Prints a name. Programs get it as it is. On a terminal, characters that turn the direction of
 * writing are left out: what stands behind them would look like another name. */
static void print_name(const char *name)
{
	if (isatty(STDOUT_FILENO))
		print_bytes(bytes_of_text(name));
	else
		fputs(name, stdout);
}

static void print_entry_long(const struct chubby_dir_entry *e)
{
	char modified[32];

	time_format(e->stat.modified_unix_ms, modified, sizeof(modified));
	printf("%-9s %8" PRIu32 "  gen %-6" PRIu64 " %-9s %s  ", kind_name(&e->stat),
	       e->stat.kind == CHUBBY_DIR ? e->stat.child_count : e->stat.size_bytes,
	       e->stat.contents_generation, mode_name((enum wire_lock_mode)e->stat.lock_mode),
	       modified);
}

static void entries_show(const struct cli *c, const struct chubby_dir *page, struct json_list *list)
{
	for (size_t i = 0; i < page->count; i++) {
		const struct chubby_dir_entry *e = &page->entries[i];

		if (c->json) {
			json_t *j = json_of_stat(&e->stat);

			json_object_set_new(j, "name", json_of_bytes(bytes_of_text(e->name)));
			json_list_add(list, j);
			continue;
		}
		if (c->long_format)
			print_entry_long(e);
		print_name(e->name);
		puts(e->stat.kind == CHUBBY_DIR ? "/" : "");
	}
}

static int list_refused(const struct cli *c, const struct chubby_error *e)
{
	if (e->code != CHUBBY_NOT_DIRECTORY)
		return refused(c, e);
	say("%s (`chubby cat` and `chubby stat` show files)", e->message);
	return error_exit_code((enum error)e->code);
}

static int list(const struct cli *c, struct chubby_handle *h, const void *context)
{
	struct json_list entries = {.name = "entries"};
	struct dir_cursor at = {.after = ""};
	int status = 0;

	while (status == 0 && !at.is_over) {
		const bool is_first = at.after[0] == '\0';
		struct chubby_error e;
		struct chubby_dir page;

		if (operator_read_dir_page(h, &at, &page, &e) != CHUBBY_OK)
			return is_first ? list_refused(c, &e) : failure(&e);
		if (c->json && is_first)
			json_list_begin(&entries, json_pack("{s:s}", "path", chubby_path(h)));
		entries_show(c, &page, &entries);
		chubby_dir_free(&page);
		status = output_status();
	}
	return c->json && status == 0 ? json_list_end(&entries) : status;
}

int command_ls(const struct cli *c)
{
	char root[128];

	if (c->argument_count > 0)
		return with_handle(c, c->arguments[0], CHUBBY_READ, NULL, list);
	snprintf(root, sizeof(root), "/ls/%s", cell_in_paths(&c->settings));
	return with_handle(c, root, CHUBBY_READ, NULL, list);
}

/* ---- cat, stat ------------------------------------------------------------------------------ */

static int show_contents(const struct cli *c, struct chubby_handle *h, const void *context)
{
	struct chubby_contents contents;
	struct chubby_error e;
	struct chubby_stat st;
	int status = 0;

	if (chubby_get(h, &contents, &st, &e) != CHUBBY_OK)
		return refused(c, &e);
	if (c->json) {
		json_t *j = json_of_stat(&st);

		json_object_set_new(j, "path", json_string(chubby_path(h)));
		json_object_set_new(j, "contents",
				    json_of_bytes(
					    (struct bytes){contents.data, contents.size_bytes}));
		status = print_json(j);
	} else if (fwrite(contents.data, 1, contents.size_bytes, stdout) != contents.size_bytes) {
		status = output_failed();
	}
	chubby_contents_free(&contents);
	return status;
}

int command_cat(const struct cli *c)
{
	return with_handle(c, c->arguments[0], CHUBBY_READ, NULL, show_contents);
}

static int show_stat(const struct cli *c, struct chubby_handle *h, const void *context)
{
	struct chubby_error e;
	struct chubby_stat s;
	char created[32], modified[32];

	if (chubby_stat(h, &s, &e) != CHUBBY_OK)
		return refused(c, &e);
	if (c->json) {
		json_t *j = json_of_stat(&s);

		json_object_set_new(j, "path", json_string(chubby_path(h)));
		return print_json(j);
	}
	time_format(s.created_unix_ms, created, sizeof(created));
	time_format(s.modified_unix_ms, modified, sizeof(modified));
	printf("path                 %s\n"
	       "kind                 %s%s\n"
	       "instance             %" PRIu64 "\n"
	       "contents generation  %" PRIu64 "\n"
	       "lock generation      %" PRIu64 "\n"
	       "ACL generation       %" PRIu64 "\n"
	       "size                 %" PRIu32 "\n"
	       "children             %" PRIu32 "\n"
	       "checksum             %016" PRIx64 "\n"
	       "lock                 %s (%" PRIu32 " holding, %" PRIu32 " waiting)\n"
	       "created              %s\n"
	       "modified             %s\n",
	       chubby_path(h), kind_name(&s), s.ephemeral ? ", ephemeral" : "", s.instance,
	       s.contents_generation, s.lock_generation, s.acl_generation, s.size_bytes,
	       s.child_count, s.checksum, mode_name((enum wire_lock_mode)s.lock_mode),
	       s.lock_holders, s.lock_waiters, created, modified);
	return 0;
}

int command_stat(const struct cli *c)
{
	return with_handle(c, c->arguments[0], CHUBBY_READ, NULL, show_stat);
}

/* ---- put ------------------------------------------------------------------------------------ */

struct value {
	const void *data;
	size_t size;
	bool is_guess; /* from standard input, since no argument names the value */
};

/* Keeps `chubby put PATH $value` from emptying a file when there is no such variable. Returns the
 * status, and the generation by which this was judged. */
static int check_nothing(const struct cli *c, struct chubby_handle *h, uint64_t *ret_generation)
{
	struct chubby_error e;
	struct chubby_stat s;

	if (chubby_stat(h, &s, &e) != CHUBBY_OK)
		return refused(c, &e);
	if (s.size_bytes > 0) {
		say("%s: there is no value, and nothing on standard input: the contents stay. To "
		    "empty the file write '' or \"-\" as the value",
		    c->arguments[0]);
		return EXIT_USAGE;
	}
	*ret_generation = s.contents_generation;
	return 0;
}

static int put_report(const struct cli *c, uint64_t generation)
{
	if (!c->json)
		return 0;
	return print_json(json_pack("{s:s, s:I}", "path", c->arguments[0], "contents_generation",
				    (json_int_t)generation));
}

static int put_value(const struct cli *c, struct chubby_handle *h, const void *context)
{
	const struct value *v = context;
	uint64_t expected = c->generation, generation;
	struct chubby_error e;
	int status = v->is_guess && v->size == 0 ? check_nothing(c, h, &expected) : 0;

	if (status != 0)
		return status;
	if (chubby_set(h, v->data, v->size, expected, &generation, &e) != CHUBBY_OK)
		return refused(c, &e);
	return put_report(c, generation);
}

/* Makes a new file together with its contents, so that no watcher sees it empty. Returns
 * STATUS_REMOVED if the cell refuses: an open then finds the file of a faster client, or says what
 * is wrong. */
static int put_new(const struct cli *c, struct chubby *cell, const struct value *v)
{
	const struct chubby_op create = {.kind = CHUBBY_OP_CREATE,
					 .path = c->arguments[0],
					 .data = v->data,
					 .size_bytes = v->size};
	struct chubby_error e;
	uint64_t revision;

	if (chubby_multi(cell, &create, 1, &revision, NULL, &e) == CHUBBY_OK)
		return put_report(c, revision);
	if (e.code == CHUBBY_OUTCOME_UNKNOWN || e.code == CHUBBY_UNAVAILABLE ||
	    e.code == CHUBBY_DEADLINE_EXCEEDED)
		return failure(&e);
	return STATUS_REMOVED;
}

static int put_in(const struct cli *c, struct chubby *cell, int flags, const struct value *v)
{
	const char *path = c->arguments[0];
	struct chubby_handle *h;
	struct chubby_error e;
	int status;

	if (chubby_open(cell, path, flags & ~CHUBBY_CREATE, NULL, 0, &h, NULL, &e) == CHUBBY_OK)
		status = put_value(c, h, v);
	else if (e.code == CHUBBY_NOT_FOUND && (flags & CHUBBY_CREATE) != 0)
		status = put_new(c, cell, v);
	else
		status = failure(&e);
	return status == STATUS_REMOVED ? with_handle_in(c, cell, path, flags, v, put_value)
					: status;
}

int command_put(const struct cli *c)
{
	bool is_guess = c->argument_count < 2,
	     from_input = is_guess || strcmp(c->arguments[1], "-") == 0;
	/* Only a file that is there can have a generation. */
	int flags = CHUBBY_WRITE | (c->generation == 0 ? CHUBBY_CREATE : 0), status;
	uint8_t *data = NULL;
	struct value v = {.is_guess = is_guess};
	struct chubby *cell;

	if (is_guess && stdin_belongs_to_caller()) {
		say("%s: there is no value, and standard input is a list that the shell is "
		    "reading. Write \"-\" to take the rest of it, or the variable between "
		    "quotation marks",
		    c->arguments[0]);
		return EXIT_USAGE;
	}
	if (from_input) {
		status = input_read(CONTENTS_MAX_BYTES, &data, &v.size);
		if (status != 0)
			return status;
		v.data = data;
	} else {
		v.data = c->arguments[1];
		v.size = strlen(c->arguments[1]);
	}
	/* Reading shows whether there is anything to lose. */
	if (is_guess && v.size == 0)
		flags |= CHUBBY_READ;
	status = cell_connect(c, NULL, NULL, NULL, &cell);
	if (status == 0) {
		status = put_in(c, cell, flags, &v);
		chubby_disconnect(cell);
	}
	free(data);
	return status;
}

/* ---- mkdir, rm ------------------------------------------------------------------------------ */

static int made(const struct cli *c, struct chubby_handle *h, const void *context)
{
	return c->json ? print_json(json_pack("{s:s}", "path", chubby_path(h))) : 0;
}

/* Makes each directory from below the cell's root on. The library refuses what is no path. */
static int make_parents(const struct cli *c, struct chubby *cell, const char *path)
{
	char *part = mem_strdup(path);
	char *slash = strncmp(part, "/ls/", 4) == 0 ? strchr(part + 4, '/') : NULL;
	int status = 0;

	do {
		struct chubby_handle *h;
		struct chubby_error e;

		slash = slash != NULL ? strchr(slash + 1, '/') : NULL;
		if (slash != NULL)
			*slash = '\0';
		if (chubby_open(cell, part, CHUBBY_READ | CHUBBY_CREATE | CHUBBY_DIRECTORY, NULL, 0,
				&h, NULL, &e) != CHUBBY_OK)
			status = failure(&e);
		else if (slash == NULL)
			status = made(c, h, NULL);
		if (slash != NULL)
			*slash = '/';
	} while (slash != NULL && status == 0);
	free(part);
	return status;
}

int command_mkdir(const struct cli *c)
{
	struct chubby *cell;
	int status;

	if (!c->parents)
		return with_handle(c, c->arguments[0],
				   CHUBBY_READ | CHUBBY_CREATE | CHUBBY_EXCLUSIVE |
					   CHUBBY_DIRECTORY,
				   NULL, made);
	status = cell_connect(c, NULL, NULL, NULL, &cell);
	if (status != 0)
		return status;
	status = make_parents(c, cell, c->arguments[0]);
	chubby_disconnect(cell);
	return status;
}

static int removed(const struct cli *c, struct chubby_handle *h, const void *context)
{
	struct chubby_error e;

	if (chubby_delete(h, &e) != CHUBBY_OK)
		return refused(c, &e);
	return c->json ? print_json(json_pack("{s:s}", "path", chubby_path(h))) : 0;
}

int command_rm(const struct cli *c)
{
	if (c->recursive)
		return remove_tree(c, c->arguments[0]);
	return with_handle(c, c->arguments[0], CHUBBY_WRITE, NULL, removed);
}
