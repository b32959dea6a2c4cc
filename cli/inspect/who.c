/* chubby who: shows who holds one lock, and who waits for it. */
#include "inspect.h"

#include <inttypes.h>

#include "base/check.h"
#include "base/clock.h"
#include "line.h"

static struct {
	struct moment at; /* 0: not given */
} options;

static const struct option_row option_rows[] = {
	OPTION_MOMENT(options.at, "at", "show who held the lock at this time"),
	{0},
};

int node_there(const struct cli *c)
{
	struct chubby_handle *h;
	struct chubby_error e;
	struct chubby *cell;
	int status = cell_connect(c, &cell);

	if (status != 0)
		return status;
	if (chubby_open(cell, c->arguments[0], CHUBBY_READ, NULL, 0, &h, NULL, &e) != CHUBBY_OK)
		status = failure(&e);
	chubby_disconnect(cell);
	return status;
}

static json_t *json_of_view(const struct lock_view *v)
{
	const struct wire_lock_status *l = &v->lock.status;
	json_t *j = json_of_lock(l, v->lock.now_unix_ms);

	if (v->users->found) {
		for (uint32_t i = 0; i < l->holder_count; i++)
			json_object_set_new(json_array_get(json_object_get(j, "holders"), i),
					    "slot", json_integer(v->users->slots[i]));
		json_object_set_new(j, "semaphore", json_true());
		json_object_set_new(j, "slots_in_lock_delay", json_integer(v->users->delayed));
	}
	json_object_set_new(j, "held", json_boolean(l->holder_count > 0));
	json_object_set_new(j, "now_unix_ms", json_integer(v->lock.now_unix_ms));
	return j;
}

static int who_show(const struct lock_view *v)
{
	json_t *j = NULL;

	if (v->cli->json)
		j = json_of_view(v);
	else if (v->users->found)
		print_semaphore(v, true);
	else
		print_lock(&v->lock.status, v->lock.now_unix_ms);
	lock_view_explain(v, j);
	if (j != NULL && print_json(j) != 0)
		return 1;
	return v->lock.status.holder_count > 0 ? 0 : EXIT_NOBODY;
}

static void hint_if_parent(const struct cli *c, const struct chubby_stat *s, bool also_free)
{
	/* A znode's past holds are those of its children, which have no locks of their own. */
	if (s->child_count == 0 || (also_free && s->kind == CHUBBY_ZNODE && s->lock_generation > 0))
		return;
	line_say("%s %s: `chubby locks %s%s` shows the locks below it%s", c->arguments[0],
		 s->kind == CHUBBY_DIR ? "is a directory" : "has children",
		 also_free ? "--all " : "", c->arguments[0],
		 s->kind == CHUBBY_DIR ? ", such as slots and jobs" : "");
	if (also_free)
		line_say("`chubby history --recursive %s` shows their history", c->arguments[0]);
}

/* The contents are not printed, because they may be large, binary or secret. */
static void hint_if_contents(const struct cli *c, const struct chubby_stat *s)
{
	if (s->size_bytes > 0)
		line_say("the node has contents (%" PRIu32
			 " byte%s), which a library such as ShedLock "
			 "may use as its own lock; `chubby cat %s` shows them",
			 s->size_bytes, s->size_bytes == 1 ? "" : "s", c->arguments[0]);
}

/* Shows a free directory with the workers that wait for its jobs, whom only a session can list. */
static int who_show_line(struct chubby_handle *h, struct lock_view v)
{
	struct chubby_contenders line = {0};
	struct wire_lock_party *waiters;
	int status;

	if (chubby_contenders(h, &line, NULL) != CHUBBY_OK)
		return who_show(&v);
	v.lock.status.waiters = waiters = mem_alloc((line.count + 1) * sizeof(*waiters));
	for (size_t i = 0; i < line.count; i++) {
		const struct chubby_contender *p = line.items[i];

		if (p->token == 0)
			waiters[v.lock.status.waiter_count++] =
				(struct wire_lock_party){.session = {p->session},
							 .mode = WIRE_LOCK_EXCLUSIVE,
							 .principal = bytes_of_text(p->principal),
							 .host = bytes_of_text(p->host),
							 .pid = p->pid,
							 .command = bytes_of_text(p->command),
							 .owner = bytes_of_text(p->owner),
							 .since_unix_ms = p->since_unix_ms};
	}
	v.lock.status.shown_waiter_count = v.lock.status.waiter_count;
	status = who_show(&v);
	free(waiters);
	chubby_contenders_free(&line);
	return status;
}

/* Shows a lock without a holder. A node that was never locked is in no list, so it is read. */
static int who_free(const struct cli *c, struct lock_view v)
{
	struct chubby_handle *h;
	struct chubby_error e;
	struct chubby_stat s;
	struct chubby *cell;
	int status = cell_connect(c, &cell);

	if (status != 0)
		return v.lock.found ? who_show(&v) : status;
	if (chubby_open(cell, c->arguments[0], CHUBBY_READ, NULL, 0, &h, NULL, &e) != CHUBBY_OK ||
	    chubby_stat(h, &s, &e) != CHUBBY_OK) {
		status = v.lock.found ? who_show(&v) : failure(&e);
	} else {
		if (!v.lock.found) {
			v.lock.status =
				(struct wire_lock_status){.path = bytes_of_text(chubby_path(h)),
							  .instance = s.instance,
							  .lock_generation = s.lock_generation};
			v.lock.now_unix_ms = clock_wall_unix_ms();
		}
		status = s.kind == CHUBBY_DIR && v.lock.status.waiter_count == 0
				 ? who_show_line(h, v)
				 : who_show(&v);
		hint_if_parent(c, &s, false);
		hint_if_contents(c, &s);
	}
	chubby_disconnect(cell);
	return status;
}

void hint_at_locks_below(const struct cli *c, bool also_free)
{
	struct chubby_handle *h;
	struct chubby_stat s;
	struct chubby *cell;

	if (cell_connect(c, &cell) != 0)
		return;
	if (chubby_open(cell, c->arguments[0], CHUBBY_READ, NULL, 0, &h, NULL, NULL) == CHUBBY_OK &&
	    chubby_stat(h, &s, NULL) == CHUBBY_OK)
		hint_if_parent(c, &s, also_free);
	chubby_disconnect(cell);
}

static int who_main(const struct cli *c)
{
	struct arena arena;
	struct lock_view v = {.cli = c, .arena = &arena};
	int status;

	if (options.at.first_unix_ms != 0)
		return who_at(c, options.at);
	status = operator_connect(c, &v.master);
	if (status != 0)
		return status;
	lock_arena_init(&arena);
	status = lock_view_fetch(&v, bytes_of_text(c->arguments[0]));
	if (status == 0)
		status = v.users->found || v.lock.status.holder_count > 0 ? who_show(&v)
									  : who_free(c, v);
	operator_close(v.master);
	arena_release(&arena);
	return status;
}

const struct command command_who = {
	.name = "who",
	.group = "Locks",
	.synopsis = "PATH",
	.summary = "show the holders and waiters of one lock",
	.details = "Also shows overdue renewals, what the holders wait for, and the cause of\n"
		   "a lock-delay.\n"
		   "For a semaphore, shows the holders of its slots, and its waiters.\n"
		   "For a queue, shows the workers that wait for a job.\n"
		   "\n"
		   "With --at, shows everyone who held the lock at that time, or the\n"
		   "previous holder if it was free. 03:12 covers the whole minute.\n"
		   "\n"
		   "Exit status: 0 if the lock is held, 1 if it is not, 2 if the node does\n"
		   "not exist, 4 if --at predates the history, 69 if the cell is\n"
		   "unreachable.\n" WHEN_DETAILS,
	.options = option_rows,
	.least = 1,
	.allows_slash = true,
	.most = 1,
	.completes = {ARGUMENT_PATH},
	.run = who_main,
};
