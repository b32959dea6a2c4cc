/* chubby locks: shows who holds which lock, and who waits. */
#include "inspect.h"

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

/* The context is the list of --json, or NULL. */
static int lock_show(const struct lock_walk *w, const struct wire_lock_status *l)
{
	struct json_list *list = w->context;

	if (list != NULL && !list->has_begun)
		json_list_begin(list, json_of_moment(w));
	if (list != NULL)
		json_list_add(list, json_of_lock(l, w->now_unix_ms));
	else
		print_lock(l, w->now_unix_ms);
	return output_status();
}

static int graph(const struct cli *c)
{
	if (options.all || (options.dot && c->json)) {
		say("%s", options.all ? "the graph has only locks with waiters: leave out --all"
				      : "--dot and --json are two forms of the graph: choose one");
		return EXIT_USAGE;
	}
	return locks_graph(c, options.dot);
}

static int locks_main(const struct cli *c)
{
	struct json_list list = {.name = "locks"};
	struct lock_walk w = {.path = c->argument_count > 0 ? c->arguments[0] : NULL,
			      .all = options.all,
			      .visit = lock_show,
			      .context = c->json ? &list : NULL};
	struct chubby_operator *o;
	int status;

	if (options.graph || options.dot)
		return graph(c);
	status = operator_connect(c, &o);
	if (status != 0)
		return status;
	status = locks_walk(c, o, &w);
	operator_close(o);
	if (status == 0 && w.count == 0 && c->argument_count > 0)
		status = node_there(c);
	if (!c->json || status != 0)
		return status;
	if (!list.has_begun)
		json_list_begin(&list, json_of_moment(&w));
	return json_list_end(&list);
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
