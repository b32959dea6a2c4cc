/* Asks the master about locks:
 * who holds them, who waits, and whether a sequencer is still valid. */
#include "cli.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "party.h"
#include "wire/path.h"

#define PAGE 256
/* Enough for a lock with as many holders and waiters as there may be. */
#define WHO_PAGES_MAX 1024
#define CHECK_ARENA_BYTES ((size_t)1 << 20)

/* ---- one lock ------------------------------------------------------------------------------- */

static json_t *json_of_lock(const struct wire_lock_status *l, int64_t now_unix_ms)
{
	json_t *holders = json_array(), *waiters = json_array();

	for (uint32_t i = 0; i < l->holder_count; i++)
		json_array_append_new(holders, json_of_party(&l->holders[i], now_unix_ms, true));
	for (uint32_t i = 0; i < l->shown_waiter_count; i++)
		json_array_append_new(waiters, json_of_party(&l->waiters[i], now_unix_ms, false));
	return json_pack("{s:o, s:s, s:I, s:I, s:o, s:o, s:I, s:I, s:I}", "path",
			 json_of_bytes(l->path), "mode", mode_name(l->mode), "instance",
			 (json_int_t)l->instance, "lock_generation", (json_int_t)l->lock_generation,
			 "holders", holders, "waiters", waiters, "waiter_count",
			 (json_int_t)l->waiter_count, "lock_delay_ms",
			 (json_int_t)(l->lock_delay_ns / NS_PER_MS), "lock_delay_left_ms",
			 (json_int_t)(l->lock_delay_left_ns / NS_PER_MS));
}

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

static int locks_page(const struct cli *c, struct chubby_operator *o, json_t *all, uint64_t *after,
		      uint64_t *count, int64_t *ret_now_unix_ms)
{
	struct request r = {.kind = MESSAGE_LIST_LOCKS};
	struct reply reply = {0};
	struct arena arena;
	int status;

	if (c->argument_count > 0)
		r.list_locks.path = bytes_of_text(c->arguments[0]);
	r.list_locks.all = c->all;
	r.list_locks.after = *after;
	r.list_locks.limit = PAGE;
	status = operator_ask(c, o, &r, &arena, &reply);
	for (uint32_t i = 0; status == 0 && i < reply.list_locks.count; i++) {
		const struct wire_lock_status *l = &reply.list_locks.locks[i];

		if (c->json)
			json_array_append_new(all, json_of_lock(l, reply.list_locks.now_unix_ms));
		else
			print_lock(l, reply.list_locks.now_unix_ms);
	}
	*count += reply.list_locks.count;
	*after = reply.list_locks.next;
	*ret_now_unix_ms = reply.list_locks.now_unix_ms;
	arena_release(&arena);
	return status;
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
	struct chubby_operator *o;
	json_t *all;
	int64_t now_unix_ms = 0;
	uint64_t after = 0, count = 0;
	int status = operator_connect(c, &o);

	if (status != 0)
		return status;
	all = json_array();
	do {
		status = locks_page(c, o, all, &after, &count, &now_unix_ms);
	} while (status == 0 && after != 0);
	operator_close(o);
	if (status == 0 && count == 0 && c->argument_count > 0)
		status = node_there(c);
	if (!c->json || status != 0) {
		json_decref(all);
		return status;
	}
	return print_json(
		json_pack("{s:I, s:o}", "now_unix_ms", (json_int_t)now_unix_ms, "locks", all));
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

bool same_node(struct bytes a, struct bytes b)
{
	struct bytes cell, inner_a, inner_b;
	const char *trouble;

	return path_parse(a, &cell, &inner_a, &trouble) == ERROR_OK &&
	       path_parse(b, &cell, &inner_b, &trouble) == ERROR_OK &&
	       bytes_equal(inner_a, inner_b);
}

static const struct wire_lock_party *parties_join(struct wire_lock_party **all, uint32_t *count,
						  const struct wire_lock_party *more,
						  uint32_t more_count)
{
	*all = mem_realloc_array(*all, *count + more_count, sizeof(**all));
	for (uint32_t i = 0; i < more_count; i++)
		(*all)[(*count)++] = more[i];
	return *all;
}

/* Asks for the further holders and waiters of the lock, and shows it with all of them. */
static int who_whole(const struct cli *c, struct chubby_operator *o, struct request *r,
		     const struct wire_lock_status *first, int64_t now_unix_ms)
{
	struct wire_lock_party *holders = NULL, *waiters = NULL;
	const struct wire_lock_status *page = first;
	struct wire_lock_status whole = *first;
	struct arena *arenas = NULL;
	size_t pages = 0;
	int status = 0;

	whole.holder_count = whole.shown_waiter_count = 0;
	while (page != NULL) {
		struct reply reply = {0};

		whole.holders = parties_join(&holders, &whole.holder_count, page->holders,
					     page->holder_count);
		whole.waiters = parties_join(&waiters, &whole.shown_waiter_count, page->waiters,
					     page->shown_waiter_count);
		if (page->next_parties.size == 0 || pages == WHO_PAGES_MAX)
			break;
		r->list_locks.after_parties = page->next_parties;
		arenas = mem_realloc_array(arenas, pages + 1, sizeof(*arenas));
		status = operator_ask(c, o, r, &arenas[pages++], &reply);
		page = status == 0 && reply.list_locks.count > 0 ? reply.list_locks.locks : NULL;
	}
	/* The queue may have changed between the pages. */
	if (pages > 0 && pages < WHO_PAGES_MAX)
		whole.waiter_count = whole.shown_waiter_count;
	if (status == 0)
		status = who_show(c, &whole, now_unix_ms);
	while (pages > 0)
		arena_release(&arenas[--pages]);
	free(arenas);
	free(holders);
	free(waiters);
	return status;
}

/* Looks through one page; *ret_found: the node was in it, and was shown. A master of an earlier
 * version does not know `one`, and lists all that is below the node too. */
static int who_page(const struct cli *c, struct chubby_operator *o, uint64_t *after,
		    bool *ret_found)
{
	struct request r = {.kind = MESSAGE_LIST_LOCKS};
	struct reply reply = {0};
	struct arena arena;
	int status;

	r.list_locks.path = bytes_of_text(c->arguments[0]);
	r.list_locks.all = r.list_locks.one = true;
	r.list_locks.after = *after;
	r.list_locks.limit = PAGE;
	status = operator_ask(c, o, &r, &arena, &reply);
	for (uint32_t i = 0; status == 0 && i < reply.list_locks.count; i++) {
		const struct wire_lock_status *l = &reply.list_locks.locks[i];

		if (same_node(l->path, r.list_locks.path)) {
			*ret_found = true;
			status = who_whole(c, o, &r, l, reply.list_locks.now_unix_ms);
			break;
		}
	}
	*after = reply.list_locks.next;
	arena_release(&arena);
	return status;
}

static void hint_if_parent(const struct cli *c, const struct chubby_stat *s)
{
	if (s->kind != CHUBBY_DIR || s->child_count == 0)
		return;
	(void)fflush(stdout); /* the hint is to stand behind the answer */
	say("%s is a directory: `chubby locks %s` shows the locks below it, such as slots and jobs",
	    c->arguments[0], c->arguments[0]);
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
		hint_if_parent(c, &s);
	}
	chubby_disconnect(cell);
	return status;
}

void hint_at_locks_below(const struct cli *c)
{
	struct chubby_handle *h;
	struct chubby_stat s;
	struct chubby *cell;

	if (cell_connect(c, NULL, NULL, NULL, &cell) != 0)
		return;
	if (chubby_open(cell, c->arguments[0], CHUBBY_READ, NULL, 0, &h, NULL, NULL) == CHUBBY_OK &&
	    chubby_stat(h, &s, NULL) == CHUBBY_OK)
		hint_if_parent(c, &s);
	chubby_disconnect(cell);
}

int command_who(const struct cli *c)
{
	struct chubby_operator *o;
	uint64_t after = 0;
	bool found = false;
	int status;

	if (c->when.first_unix_ms != 0)
		return who_at(c);
	status = operator_connect(c, &o);
	if (status != 0)
		return status;
	do {
		status = who_page(c, o, &after, &found);
	} while (status == 0 && !found && after != 0);
	operator_close(o);
	if (found && status == EXIT_NOBODY)
		hint_at_locks_below(c);
	return status != 0 || found ? status : who_never(c);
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
