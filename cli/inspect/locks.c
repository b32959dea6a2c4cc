/* Asks the master about locks:
 * who holds them, who waits, and whether a sequencer is still valid. */
#include "common/cli.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "lock_list.h"
#include "party.h"
#include "wire/path.h"

#define CHECK_ARENA_BYTES ((size_t)1 << 20)

/* ---- one lock ------------------------------------------------------------------------------- */

static void print_lock(const struct wire_lock_status *l, int64_t now_unix_ms)
{
	print_bytes(l->path);
	printf("  %s", mode_name(l->mode));
	if (l->lock_delay_ns > 0)
		printf(", in lock-delay of %.1f s, %.1f s left",
		       (double)l->lock_delay_ns / NS_PER_S,
		       (double)l->lock_delay_left_ns / NS_PER_S);
	printf("\n");
	for (uint32_t i = 0; i < l->holder_count; i++)
		print_party("holder", &l->holders[i], now_unix_ms);
	for (uint32_t i = 0; i < l->shown_waiter_count; i++)
		print_party("waiting", &l->waiters[i], now_unix_ms);
	if (l->waiter_count > l->shown_waiter_count)
		printf("  … and %" PRIu32 " more waiting: `chubby who` shows all\n",
		       l->waiter_count - l->shown_waiter_count);
}

/* ---- locks ---------------------------------------------------------------------------------- */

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

int node_there(const struct cli *c)
{
	struct chubby_handle *h;
	struct chubby_error e;
	struct chubby *cell;
	int status = cell_connect(c, NULL, NULL, NULL, &cell);

	if (status != 0)
		return status;
	if (chubby_open(cell, c->arguments[0], CHUBBY_READ, NULL, 0, &h, NULL, &e) != CHUBBY_OK)
		status = failure(&e);
	chubby_disconnect(cell);
	return status;
}

int command_locks(const struct cli *c)
{
	struct json_list list = {.name = "locks"};
	struct lock_walk w = {.path = c->argument_count > 0 ? c->arguments[0] : NULL,
			      .all = c->all,
			      .visit = lock_show,
			      .context = c->json ? &list : NULL};
	struct chubby_operator *o;
	int status;

	if (c->graph || c->dot)
		return locks_graph(c);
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

/* ---- who ------------------------------------------------------------------------------------ */

static int who_show(const struct cli *c, const struct wire_lock_status *l, int64_t now_unix_ms)
{
	bool held = l->holder_count > 0;
	json_t *j;

	if (!c->json) {
		print_lock(l, now_unix_ms);
		return held ? 0 : EXIT_NOBODY;
	}
	j = json_of_lock(l, now_unix_ms);
	json_object_set_new(j, "held", json_boolean(held));
	json_object_set_new(j, "now_unix_ms", json_integer((json_int_t)now_unix_ms));
	return print_json(j) != 0 ? 1 : held ? 0 : EXIT_NOBODY;
}

static void hint_if_parent(const struct cli *c, const struct chubby_stat *s, bool also_free)
{
	if (s->kind != CHUBBY_DIR || s->child_count == 0)
		return;
	(void)fflush(stdout); /* the hint is to stand behind the answer */
	say("%s is a directory: `chubby locks %s%s` shows the locks below it, such as slots and "
	    "jobs",
	    c->arguments[0], also_free ? "--all " : "", c->arguments[0]);
}

/* Shows a node that was never locked, and so is in no list. */
static int who_never(const struct cli *c)
{
	struct wire_lock_status l = {.mode = WIRE_LOCK_FREE};
	struct chubby_handle *h;
	struct chubby_error e;
	struct chubby_stat s;
	struct chubby *cell;
	int status = cell_connect(c, NULL, NULL, NULL, &cell);

	if (status != 0)
		return status;
	if (chubby_open(cell, c->arguments[0], CHUBBY_READ, NULL, 0, &h, NULL, &e) != CHUBBY_OK ||
	    chubby_stat(h, &s, &e) != CHUBBY_OK) {
		status = failure(&e);
	} else {
		l.path = bytes_of_text(chubby_path(h));
		l.instance = s.instance;
		l.lock_generation = s.lock_generation;
		status = who_show(c, &l, clock_wall_unix_ms());
		hint_if_parent(c, &s, false);
	}
	chubby_disconnect(cell);
	return status;
}

void hint_at_locks_below(const struct cli *c, bool also_free)
{
	struct chubby_handle *h;
	struct chubby_stat s;
	struct chubby *cell;

	if (cell_connect(c, NULL, NULL, NULL, &cell) != 0)
		return;
	if (chubby_open(cell, c->arguments[0], CHUBBY_READ, NULL, 0, &h, NULL, NULL) == CHUBBY_OK &&
	    chubby_stat(h, &s, NULL) == CHUBBY_OK)
		hint_if_parent(c, &s, also_free);
	chubby_disconnect(cell);
}

int command_who(const struct cli *c)
{
	struct chubby_operator *o;
	struct whole_lock lock;
	struct arena arena;
	int status;

	if (c->when.first_unix_ms != 0)
		return who_at(c);
	status = operator_connect(c, &o);
	if (status != 0)
		return status;
	lock_arena_init(&arena);
	status = lock_fetch(c, o, bytes_of_text(c->arguments[0]), &arena, &lock);
	operator_close(o);
	if (status == 0 && lock.found)
		status = who_show(c, &lock.status, lock.now_unix_ms);
	arena_release(&arena);
	if (lock.found && status == EXIT_NOBODY)
		hint_at_locks_below(c, false);
	return status != 0 || lock.found ? status : who_never(c);
}

/* ---- check ---------------------------------------------------------------------------------- */

static int check_show(const struct cli *c, const struct reply *r)
{
	bool valid = r->check_sequencer.valid;
	int status = valid ? 0 : EXIT_INVALID_SEQUENCER;

	if (c->json) {
		(void)print_json(json_pack("{s:b, s:I, s:o, s:s}", "valid", valid, "token",
					   (json_int_t)r->check_sequencer.fencing_token, "path",
					   json_of_bytes(r->check_sequencer.path), "mode",
					   mode_name(r->check_sequencer.mode)));
		return status;
	}
	printf("%s: ", valid ? "valid" : "invalid");
	print_bytes(r->check_sequencer.path);
	printf(" %s, fencing token %" PRIu64 "%s\n", mode_name(r->check_sequencer.mode),
	       r->check_sequencer.fencing_token,
	       valid ? "" : ": released, lost or taken over since");
	return status;
}

int command_check(const struct cli *c)
{
	struct request r = {.kind = MESSAGE_CHECK_SEQUENCER};
	struct reply reply = {0};
	struct chubby_operator *o;
	struct chubby_error e;
	struct arena arena;
	int status = operator_connect(c, &o);

	if (status != 0)
		return status;
	if (strlen(c->arguments[0]) > WIRE_SEQUENCER_MAX_BYTES) {
		operator_close(o);
		say("this is no sequencer: it is too long");
		return EXIT_INVALID_SEQUENCER;
	}
	r.check_sequencer.sequencer = bytes_of_text(c->arguments[0]);
	arena_init(&arena, CHECK_ARENA_BYTES);
	if (operator_call(o, &r, false, timeout_ms(c) * NS_PER_MS, &arena, &reply, &e) == ERROR_OK)
		status = check_show(c, &reply);
	else
		status = failure(&e);
	/* Our argument is no sequencer. But a wrong --cell says nothing about it. */
	if (status == EXIT_USAGE && e.code != CHUBBY_WRONG_CELL)
		status = EXIT_INVALID_SEQUENCER;
	arena_release(&arena);
	operator_close(o);
	return status;
}
