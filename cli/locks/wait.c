/* chubby wait: waits once until a node is there, has a value, or is gone. */
#include "locks.h"

#include <string.h>

#include "base/clock.h"

static struct {
	struct holder_options holder;
	const char *value; /* NULL: not given */
	bool absent;
} options = {.holder = HOLDER_DEFAULTS};

static const struct option_row option_rows[] = {
	OPTION_TEXT(options.value, "value", "TEXT", "wait until the file has these contents"),
	OPTION_FLAG(options.absent, "absent", "wait until the node does not exist"),
	OPTION_FLAG(options.holder.quiet, "quiet", "print nothing, even if the wait times out"),
	{0},
};

struct waiting {
	struct holding *holding;
	uint64_t after;              /* the node was read after this revision */
	struct chubby_contents file; /* owned; data NULL: there is no file */
	bool is_there;
	bool was_read; /* the two members above are known */
};

/* Leaves out the newlines at the end, which `echo` adds and a shell removes. */
static struct bytes without_newlines(struct bytes b)
{
	while (b.size > 0 && (b.data[b.size - 1] == '\n' || b.data[b.size - 1] == '\r'))
		b.size--;
	return b;
}

static bool is_over(const struct waiting *w)
{
	if (options.value == NULL)
		return w->was_read && w->is_there != options.absent;
	return w->file.data != NULL &&
	       bytes_equal(without_newlines((struct bytes){w->file.data, w->file.size_bytes}),
			   without_newlines(bytes_of_text(options.value)));
}

/* Waits for a call that has begun with `code`. One that is left open ends with the session. */
static enum chubby_code await(struct holding *h, enum chubby_code code,
			      struct chubby_call *const *call, int64_t until_ns)
{
	if (code != CHUBBY_OK)
		return code;
	(void)holder_await_until(h, *call, until_ns);
	return chubby_call_is_done(*call) ? CHUBBY_OK : CHUBBY_DEADLINE_EXCEEDED;
}

static enum chubby_code node_read(struct waiting *w, int64_t until_ns,
				  struct chubby_error *ret_error)
{
	struct holding *h = w->holding;
	struct chubby_contents file = {0};
	struct chubby_call *call;
	enum chubby_code code = await(h,
				      chubby_read_start(h->cell, h->path, holder_on_done, h, &call,
							ret_error),
				      &call, until_ns);

	if (code == CHUBBY_OK)
		code = chubby_read_finish(call, &file, NULL, ret_error);
	if (code != CHUBBY_OK && code != CHUBBY_NOT_FOUND && code != CHUBBY_NOT_DIRECTORY &&
	    (code != CHUBBY_IS_DIRECTORY || options.value != NULL))
		return code;
	chubby_contents_free(&w->file);
	w->file = file;
	w->is_there = code == CHUBBY_OK || code == CHUBBY_IS_DIRECTORY;
	w->was_read = true;
	return CHUBBY_OK;
}

/* The first call only finds out where the cell is now. */
static enum chubby_code change_await(struct waiting *w, int64_t until_ns,
				     struct chubby_error *ret_error)
{
	struct holding *h = w->holding;
	struct chubby_changes changes;
	struct chubby_call *call;
	enum chubby_code code = chubby_changes_start(h->cell, h->path, 0, w->after, holder_on_done,
						     h, &call, ret_error);

	code = await(h, code, &call, until_ns);
	if (code == CHUBBY_OK)
		code = chubby_changes_finish(call, &changes, ret_error);
	if (code != CHUBBY_OK)
		return code;
	w->after = changes.revision;
	chubby_changes_free(&changes);
	return CHUBBY_OK;
}

static int result_show(const struct waiting *w)
{
	const struct holding *h = w->holding;
	const struct bytes contents = {w->file.data, w->file.size_bytes};
	json_t *j;

	if (h->cli->json) {
		j = json_pack("{s:o, s:b, s:b}", "path", json_of_bytes(bytes_of_text(h->path)),
			      "timed_out", !is_over(w), "exists", w->is_there);
		if (w->file.data != NULL)
			json_set_exact(j, "contents", contents);
		return print_json(j);
	}
	if (options.holder.quiet || options.value != NULL || !is_over(w) || contents.size == 0)
		return 0;
	return fwrite(contents.data, 1, contents.size, stdout) != contents.size ? output_failed()
										: 0;
}

static int wait_for_node(struct waiting *w)
{
	struct holding *h = w->holding;
	/* The session fails by itself if it finds no master, but not if it loses one. */
	const int64_t first_until_ns = clock_now_ns() + 2 * holder_connect_ms(h) * NS_PER_MS;
	const int64_t until_ns = h->cli->settings.timeout_ms == 0 ? 0 : holder_wait_until_ns(h);
	struct chubby_error e;
	/* However short the timeout is, the node is read once. */
	enum chubby_code code = node_read(w, first_until_ns, &e);

	if (code == CHUBBY_DEADLINE_EXCEEDED) {
		say("%s: no master answered in time", h->path);
		return error_exit_code(ERROR_UNAVAILABLE);
	}
	if (code != CHUBBY_OK)
		return holder_failure(h, &e);
	while (!is_over(w) && clock_now_ns() < until_ns) {
		code = change_await(w, until_ns, &e);
		if (code == CHUBBY_OK)
			code = node_read(w, until_ns, &e);
		/* This session has no handle, so it outlasts any time without a master. */
		if (code == CHUBBY_UNAVAILABLE && !chubby_session_is_expired(h->cell))
			w->after = 0; /* read again, even if nothing changes any more */
		else if (code != CHUBBY_OK && code != CHUBBY_DEADLINE_EXCEEDED)
			return failure(&e);
	}
	if (result_show(w) != 0)
		return 1;
	if (is_over(w))
		return 0;
	if (!options.holder.quiet)
		say("%s: the wait timed out: %s", h->path,
		    options.absent ? "it is still there"
		    : w->is_there  ? "it has other contents"
				   : "there is no such node");
	return EXIT_BUSY;
}

static int wait_main(const struct cli *c)
{
	static char *const no_command[] = {NULL};
	struct holding h;
	struct waiting w = {.holding = &h};
	int status;

	if (options.absent && options.value != NULL) {
		say("wait: --absent cannot be combined with --value");
		return EXIT_USAGE;
	}
	status = holder_begin(&h, c, &options.holder, c->arguments[0], no_command, false);
	if (status == 0)
		status = wait_for_node(&w);
	chubby_contents_free(&w.file);
	return holder_end(&h, status);
}

const struct command command_wait = {
	.name = "wait",
	.group = "Nodes",
	.synopsis = "PATH",
	.summary = "wait for a node to exist, match a value or be deleted",
	.details = "Waits until PATH exists, then prints its contents. Prints nothing with\n"
		   "--value or --absent. --value ignores trailing newlines, and may miss a\n"
		   "value that is overwritten immediately. The exit status is 75 if\n"
		   "--timeout expires; --timeout 0 checks once without waiting.\n",
	.options = option_rows,
	.timeout_help = "maximum wait for the node (default: no limit) and the cell (10s)",
	.least = 1,
	.most = 1,
	.completes = {ARGUMENT_PATH},
	.run = wait_main,
};
