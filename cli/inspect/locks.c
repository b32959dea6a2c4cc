/* chubby locks: shows who holds which lock, and who waits. */
#include "inspect.h"

#include <string.h>

#include "line.h"

static struct {
	bool all, graph, dot;
} options;

static const struct option_row option_rows[] = {
	OPTION_FLAG(options.all, "all", "include previously held locks that are now free"),
	OPTION_FLAG(options.graph, "graph", "show which sessions are waiting for which"),
	OPTION_FLAG(options.dot, "dot", "print the graph for Graphviz: … | dot -Tsvg >waits.svg"),
	{0},
};

static json_t *json_of_moment(const struct lock_walk *w)
{
	return json_pack("{s:I}", "now_unix_ms", (json_int_t)w->now_unix_ms);
}

struct listing {
	const struct cli *cli;
	struct chubby_operator *master;
	struct json_list *list; /* NULL without --json */
	/* The holders of the slots that were listed last, and a hash of their directory. */
	uint32_t slot_holders;
	uint64_t slots_of;
};

static void slot_holders_count(struct listing *in, const struct wire_lock_status *l)
{
	const uint8_t *slash = memrchr(l->path.data, '/', l->path.size);
	const size_t at = slash != NULL ? (size_t)(slash + 1 - l->path.data) : 0;
	const uint64_t directory = bytes_hash((struct bytes){l->path.data, at});

	if (in->slots_of != directory)
		in->slot_holders = 0;
	in->slots_of = directory;
	if (slot_of_name((struct bytes){l->path.data + at, l->path.size - at}) != 0)
		in->slot_holders += l->holder_count;
}

/* The waiters of a semaphore hold a shared lock on its file "slots", which misleads people. If `l`
 * is such a lock, this prints the waiters instead, and returns true. */
static bool semaphore_show(const struct listing *in, const struct wire_lock_status *l)
{
	const struct bytes suffix = bytes_of_text("/" SLOTS_NAME);
	struct arena arena;
	struct lock_view v = {.cli = in->cli, .master = in->master, .arena = &arena};
	struct bytes directory = l->path;
	bool found;

	if (l->mode != WIRE_LOCK_SHARED || l->waiter_count > 0 || directory.size <= suffix.size)
		return false;
	directory.size -= suffix.size;
	if (!bytes_equal((struct bytes){directory.data + directory.size, suffix.size}, suffix))
		return false;
	if (l->holder_count == in->slot_holders && l->holder_count < SLOTS_MAX)
		return true; /* Nobody waits, so no further request is needed. */
	lock_arena_init(&arena);
	found = lock_view_fetch(&v, directory) == 0 && v.users->found;
	if (found)
		print_semaphore(&v, false);
	arena_release(&arena);
	return found;
}

static int lock_show(const struct lock_walk *w, const struct wire_lock_status *l)
{
	struct listing *in = w->context;
	struct json_list *list = in->list;

	slot_holders_count(in, l);
	if (list != NULL && !list->has_begun)
		json_list_begin(list, json_of_moment(w));
	if (list != NULL)
		json_list_add(list, json_of_lock(l, w->now_unix_ms));
	else if (!line_is_for_terminal() || !semaphore_show(in, l))
		print_lock(l, w->now_unix_ms);
	return output_status();
}

static int graph(const struct cli *c)
{
	if (options.all || (options.dot && c->json)) {
		say("%s", options.all ? "the graph shows only locks with waiters; omit --all"
				      : "--dot and --json cannot be used together");
		return EXIT_USAGE;
	}
	return locks_graph(c, options.dot);
}

static int locks_main(const struct cli *c)
{
	struct json_list list = {.name = "locks"};
	struct listing in = {.cli = c, .list = c->json ? &list : NULL};
	struct lock_walk w = {.path = c->argument_count > 0 ? c->arguments[0] : NULL,
			      .all = options.all,
			      .visit = lock_show,
			      .context = &in};
	int status;

	if (options.graph || options.dot)
		return graph(c);
	status = operator_connect(c, &in.master);
	if (status != 0)
		return status;
	status = locks_walk(c, in.master, &w);
	operator_close(in.master);
	if (status == 0 && w.count == 0 && c->argument_count > 0)
		status = node_there(c);
	if (status == 0 && c->json) {
		if (!list.has_begun)
			json_list_begin(&list, json_of_moment(&w));
		status = json_list_end(&list);
	}
	if (status == 0 && w.count > 0 && !w.has_details)
		say_upgrade_shows("overdue renewals");
	return status;
}

const struct command command_locks = {
	.name = "locks",
	.group = "Locks",
	.synopsis = "[PATH]",
	.summary = "list locks with their holders and waiters",
	.details = "PATH limits the list to that node and its descendants. The exit status\n"
		   "is 2 if the node does not exist.\n",
	.options = option_rows,
	.allows_slash = true,
	.most = 1,
	.completes = {ARGUMENT_PATH},
	.run = locks_main,
};
