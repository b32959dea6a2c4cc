/* chubby deadlocks and chubby locks --graph: ask the master who waits for whom. */
#include <poll.h>

#include "base/check.h"
#include "inspect.h"
#include "waits.h"

#define EXIT_DEADLOCK 1

struct listing {
	const struct cli *cli;
	struct chubby_operator *master;
	struct waits *waits;
	size_t room;
};

static int lock_keep(const struct lock_walk *walk, const struct wire_lock_status *l)
{
	struct listing *in = walk->context;
	struct waits *w = in->waits;
	struct whole_lock whole;
	int status = lock_complete(in->cli, in->master, l, &w->arena, &whole);

	if (status != 0 || !whole.found)
		return status;
	GROW(w->locks, w->lock_count, in->room);
	w->locks[w->lock_count++] = whole.status;
	return 0;
}

/* Lists the locks once. The caller releases the result, also after a failure. */
static int waits_list(const struct cli *c, struct chubby_operator *o, struct waits *w)
{
	struct listing in = {.cli = c, .master = o, .waits = w};
	struct lock_walk walk = {.path = c->argument_count > 0 ? c->arguments[0] : NULL,
				 .awaited = true,
				 .visit = lock_keep,
				 .context = &in};
	int status;

	*w = (struct waits){0};
	lock_arena_init(&w->arena);
	status = locks_walk(c, o, &walk);
	w->now_unix_ms = walk.now_unix_ms;
	wait_graph_init(&w->graph, w->locks, w->lock_count);
	return status;
}

static void waits_release(struct waits *w)
{
	wait_graph_release(&w->graph);
	arena_release(&w->arena);
	free(w->locks);
}

static void cycles_find(struct wait_graph *g)
{
	wait_graph_find_cycles(g);
	wait_graph_find_own_cycles(g);
}

/* Finds the waits and their cycles. Pages are no snapshot, so a cycle needs a second listing. That
 * listing is late enough to show whether the cycle persists. */
static int waits_find(const struct cli *c, struct chubby_operator *o, struct waits *w)
{
	int status = waits_list(c, o, w);
	struct waits second;

	cycles_find(&w->graph);
	if (status != 0 || w->graph.cycle_count + w->graph.own_cycle_count == 0)
		return status;
	(void)poll(NULL, 0, (int)wait_graph_persist_in_ms(&w->graph, w->now_unix_ms));
	status = waits_list(c, o, &second);
	wait_graph_confirm(&second.graph, &w->graph);
	cycles_find(&second.graph);
	waits_release(w);
	*w = second;
	return status;
}

static int with_waits(const struct cli *c, int (*show)(const struct cli *c, const struct waits *w))
{
	struct chubby_operator *o;
	struct waits w;
	int status = operator_connect(c, &o);

	if (status != 0)
		return status;
	status = waits_find(c, o, &w);
	operator_close(o);
	if (status == 0)
		status = show(c, &w);
	waits_release(&w);
	return status;
}

static json_t *json_of_waits(const struct waits *w)
{
	return json_pack("{s:I, s:o, s:o}", "now_unix_ms", (json_int_t)w->now_unix_ms, "deadlocks",
			 json_of_circles(w), "possible_deadlocks", json_of_own_cycles(w));
}

static int deadlocks_show(const struct cli *c, const struct waits *w)
{
	int status = 0;

	if (c->json)
		status = print_json(json_of_waits(w));
	else if (w->graph.cycle_count == 0)
		printf("no deadlock\n");
	else
		print_circles(w);
	if (!c->json)
		print_own_cycles(w);
	return w->graph.cycle_count > 0 ? EXIT_DEADLOCK : status;
}

static int deadlocks_main(const struct cli *c)
{
	return with_waits(c, deadlocks_show);
}

static int graph_show(const struct cli *c, const struct waits *w)
{
	int status = w->lock_count == 0 && c->argument_count > 0 ? node_there(c) : 0;
	struct json_list list = {.name = "locks"};

	if (status != 0)
		return status;
	if (c->json) {
		json_list_begin(&list, json_of_waits(w));
		for (size_t i = 0; i < w->lock_count; i++)
			json_list_add(&list, json_of_lock(&w->locks[i], w->now_unix_ms));
		return json_list_end(&list);
	}
	print_graph(w);
	return 0;
}

static int dot_show(const struct cli *c, const struct waits *w)
{
	int status = w->lock_count == 0 && c->argument_count > 0 ? node_there(c) : 0;

	if (status == 0)
		print_dot(w);
	return status;
}

int locks_graph(const struct cli *c, bool as_dot)
{
	return with_waits(c, as_dot ? dot_show : graph_show);
}

const struct command command_deadlocks = {
	.name = "deadlocks",
	.group = "Locks",
	.synopsis = "",
	.summary = "find sessions that are deadlocked",
	.details = "Shows the hosts, processes and locks in each cycle, and how to break it.\n"
		   "A cycle must last for 1.5 seconds, so the command may wait that long.\n"
		   "Possible deadlocks among the threads of one process are listed separately.\n"
		   "The exit status is 1 if there is a deadlock between sessions, and 0 if\n"
		   "there is none. Use `chubby locks --graph` to see all waiting sessions.\n",
	.run = deadlocks_main,
};
