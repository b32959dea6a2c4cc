/* chubby history and chubby who --at: who has held a lock, and how that ended. */
#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "inspect.h"

#define PAGE 256
#define REPLY_ARENA_BYTES ((size_t)4 << 20)

static struct {
	struct moment since; /* 0: not given */
} options;

static const struct option_row option_rows[] = {
	OPTION_MOMENT(options.since, "since", "omit holders that finished before WHEN"),
	{0},
};

/* ---- one hold ------------------------------------------------------------------------------- */

static const struct end {
	const char *name, *text;
} ends[] = {
	[WIRE_HOLD_RUNNING] = {"running", "still held"},
	[WIRE_HOLD_RELEASED] = {"released", "released"},
	[WIRE_HOLD_SESSION_CLOSED] = {"session_closed", "released: the holder closed its session"},
	[WIRE_HOLD_SESSION_EXPIRED] = {"session_expired", "lost: the holder's session expired"},
	[WIRE_HOLD_SESSION_ENDED] = {"session_ended", "lost: an operator ended the session"},
	[WIRE_HOLD_REVOKED] = {"revoked", "revoked"},
	[WIRE_HOLD_NODE_DELETED] = {"node_deleted", "the node was deleted"},
	[WIRE_HOLD_RESTORED] = {"restored", "lost: the cell was restored from a backup"},
	[WIRE_HOLD_TIMED_OUT] = {"timed_out", "timed out: the claim was not extended or released"},
	[WIRE_HOLD_DIED] = {"died", "died: the holder's process was reported dead"},
};

static const struct end *end_of(const struct wire_hold *h)
{
	static const struct end unknown = {"unknown", "in a way that this version does not know"};

	return h->end <= WIRE_HOLD_DIED ? &ends[h->end] : &unknown;
}

static bool is_skipped(const struct wire_hold *h)
{
	static const char name[] = "chubby " ONCE_PER_SHOWN;

	return h->end == WIRE_HOLD_RELEASED && h->who.command.size >= strlen(name) &&
	       memcmp(h->who.command.data, name, strlen(name)) == 0;
}

static int64_t lasted_until(const struct wire_hold *h, int64_t now_unix_ms)
{
	return h->end == WIRE_HOLD_RUNNING ? now_unix_ms : h->ended_unix_ms;
}

static json_t *json_of_hold(const struct wire_hold *h, int64_t now_unix_ms)
{
	json_t *j = json_of_party(&h->who, lasted_until(h, now_unix_ms), true);

	json_object_set_new(j, "ended_unix_ms", json_integer(h->ended_unix_ms));
	json_object_set_new(j, "end", json_string(end_of(h)->name));
	json_object_set_new(j, "skipped", json_boolean(is_skipped(h)));
	json_object_set_new(j, "reason", json_of_bytes(h->reason));
	json_object_set_new(j, "waiter_count", json_integer(h->waiter_count));
	json_object_set_new(j, "longest_wait_ms", json_integer(h->longest_wait_ms));
	return j;
}

static void print_hold(const char *role, const struct wire_hold *h, int64_t now_unix_ms)
{
	const bool runs = h->end == WIRE_HOLD_RUNNING;
	char from[MOMENT_TEXT_BYTES], to[MOMENT_TEXT_BYTES], wait[MOMENT_TEXT_BYTES];

	moment_format(h->who.since_unix_ms, from);
	moment_format(h->ended_unix_ms, to);
	span_format(h->longest_wait_ms, wait);
	print_party(role, &h->who, lasted_until(h, now_unix_ms));
	printf("    from   %s\n    until  %s, ", from, runs ? "now" : to);
	/* A reason is a whole message: "anna revoked it: wrong input". */
	if (is_skipped(h))
		printf("skipped: the command was not run");
	else
		print_bytes(h->reason.size > 0 ? h->reason : bytes_of_text(end_of(h)->text));
	printf("\n");
	if (h->waiter_count > 0)
		printf("    queue  %" PRIu32 " %s, the first for %s\n", h->waiter_count,
		       runs ? "waiting now" : "waiting at the end", wait);
}

/* ---- asking --------------------------------------------------------------------------------- */

int history_ask(const struct cli *c, struct chubby_operator *o, const struct request *r,
		struct arena *ret_arena, struct reply *ret_reply)
{
	struct chubby_error e;

	arena_init(ret_arena, REPLY_ARENA_BYTES);
	if (operator_call(o, r, false, timeout_ms(c) * NS_PER_MS, ret_arena, ret_reply, &e) ==
	    ERROR_OK)
		return 0;
	if (e.code != CHUBBY_UNIMPLEMENTED)
		return failure(&e);
	say("this cell keeps no history yet: it begins one when all replicas run this version, and "
	    "`chubby upgrade finish` has been run");
	return EXIT_NO_HISTORY;
}

/* A question about the holds of the first argument, and what the answers have said so far. */
struct inquiry {
	const struct cli *cli;
	struct chubby_operator *master;
	struct moment when; /* 0 at either end: no limit */
	bool wants_one;     /* only the latest hold */
	const char *role;   /* the word before each hold in the text; NULL: they are only counted */
	json_t *holds;      /* owned */
	uint64_t count;
	uint32_t more_running;
	bool is_off;
	int64_t complete_after_unix_ms, now_unix_ms;
};

static void page_take(struct inquiry *q, const struct reply *page)
{
	q->now_unix_ms = page->history.now_unix_ms;
	q->is_off = page->history.limits.holds == 0;
	q->more_running += page->history.more_running;
	/* The cell may forget old holds between two pages. */
	if (page->history.complete_after_unix_ms > q->complete_after_unix_ms)
		q->complete_after_unix_ms = page->history.complete_after_unix_ms;
	for (uint32_t i = 0; i < page->history.count && !(q->wants_one && q->count > 0); i++) {
		const struct wire_hold *h = &page->history.holds[i];

		q->count++;
		if (q->cli->json)
			json_array_append_new(q->holds, json_of_hold(h, q->now_unix_ms));
		else if (q->role != NULL)
			print_hold(q->role, h, q->now_unix_ms);
	}
}

/* Refuses a time that is in the future by the clock of this machine and by that of the master. */
static int future_refuse(const struct inquiry *q, int64_t master_unix_ms)
{
	char text[MOMENT_TEXT_BYTES];

	if (q->when.first_unix_ms <= master_unix_ms ||
	    q->when.first_unix_ms <= clock_wall_unix_ms())
		return 0;
	moment_format(q->when.first_unix_ms, text);
	say("%s is in the future: name a time that has been", text);
	return EXIT_USAGE;
}

/* Asks for all pages. The caller releases `holds`, also after a failure. */
static int inquire(struct inquiry *q)
{
	struct request r = {.kind = MESSAGE_HISTORY,
			    .history = {.path = bytes_of_text(q->cli->arguments[0]),
					.limit = q->wants_one ? 1 : PAGE,
					.since_unix_ms = q->when.first_unix_ms,
					.until_unix_ms = q->when.last_unix_ms}};
	int status;

	q->holds = json_array();
	do {
		struct reply page = {0};
		struct arena arena;

		status = history_ask(q->cli, q->master, &r, &arena, &page);
		if (status == 0 && r.history.before == 0)
			status = future_refuse(q, page.history.now_unix_ms);
		if (status == 0)
			page_take(q, &page);
		r.history.before = page.history.next;
		arena_release(&arena);
		if (status == 0 && fflush(stdout) != 0)
			status = output_failed();
	} while (status == 0 && r.history.before != 0 && !(q->wants_one && q->count > 0));
	return status;
}

/* Fails for a path of which neither the history nor the cell knows: it is most likely mistyped. */
static int path_known(const struct inquiry *empty)
{
	struct inquiry any = {.cli = empty->cli, .master = empty->master, .wants_one = true};
	int status = inquire(&any);

	json_decref(any.holds);
	return status == 0 && any.count == 0 ? node_there(any.cli) : status;
}

/* ---- what both commands show ---------------------------------------------------------------- */

static bool is_complete(const struct inquiry *q)
{
	return !q->is_off && (q->complete_after_unix_ms == 0 ||
			      q->when.first_unix_ms > q->complete_after_unix_ms);
}

static void say_what_is_missing(const struct inquiry *q)
{
	char text[MOMENT_TEXT_BYTES];

	(void)fflush(stdout); /* the messages are to stand behind the answer */
	moment_format(q->complete_after_unix_ms, text);
	if (q->more_running > 0)
		say("%" PRIu32 " more hold this lock now: `chubby who` shows all", q->more_running);
	if (q->is_off)
		say("the history of this cell is off: `chubby history-limits --holds N` turns "
		    "it on");
	else if (!is_complete(q))
		say("the history of this lock reaches back to %s; holds that ended earlier may be "
		    "missing (`chubby history-limits` shows the limits)",
		    text);
}

static json_t *json_of_inquiry(const struct inquiry *q)
{
	return json_pack("{s:o, s:I, s:I, s:b, s:I, s:O}", "path",
			 json_of_bytes(bytes_of_text(q->cli->arguments[0])), "now_unix_ms",
			 (json_int_t)q->now_unix_ms, "complete_after_unix_ms",
			 (json_int_t)q->complete_after_unix_ms, "complete", is_complete(q),
			 "more_running", (json_int_t)q->more_running, "holds", q->holds);
}

/* Asks for the holds that reach into `when`, shows them, and lets `finish` say the rest. */
static int inquiry_run(const struct cli *c, struct moment when, int (*finish)(struct inquiry *q))
{
	struct inquiry q = {.cli = c, .when = when, .role = "holder"};
	int status;

	/* The master takes an empty path for a question about the limits. */
	if (c->arguments[0][0] == '\0') {
		say("the path is empty: want /ls/CELL/NAME");
		return EXIT_USAGE;
	}
	status = operator_connect(c, &q.master);
	if (status != 0)
		return status;
	status = inquire(&q);
	if (status == 0)
		status = finish(&q);
	/* A user of a slot holds the directory only for a moment. So its holds mislead too. */
	if (!c->json && (status == 0 || status == EXIT_NOBODY))
		hint_at_locks_below(c, true);
	json_decref(q.holds);
	operator_close(q.master);
	return status;
}

/* ---- history -------------------------------------------------------------------------------- */

static int history_finish(struct inquiry *q)
{
	int status = q->count == 0 ? path_known(q) : 0;

	if (status == 0 && q->cli->json)
		return print_json(json_of_inquiry(q));
	if (status == 0 && q->count == 0)
		say("%s: the history has no hold%s", q->cli->arguments[0],
		    q->when.first_unix_ms != 0 ? " since then" : "");
	say_what_is_missing(q);
	return status;
}

static int history_main(const struct cli *c)
{
	return inquiry_run(c, (struct moment){.first_unix_ms = options.since.first_unix_ms},
			   history_finish);
}

/* ---- who --at ------------------------------------------------------------------------------- */

/* Says that nobody held the lock, and finds the hold before. */
static int nobody_show(const struct inquiry *q, struct inquiry *before)
{
	char text[MOMENT_TEXT_BYTES];
	int status = path_known(q);

	if (status != 0)
		return status;
	moment_format(q->when.first_unix_ms, text);
	if (!q->cli->json) {
		print_bytes(bytes_of_text(q->cli->arguments[0]));
		printf("  free at %s\n", text);
	}
	return inquire(before);
}

static int who_at_finish(struct inquiry *q)
{
	const int answer = q->count > 0 ? 0 : is_complete(q) ? EXIT_NOBODY : EXIT_NO_HISTORY;
	struct inquiry before = {.cli = q->cli,
				 .master = q->master,
				 .when.last_unix_ms = q->when.first_unix_ms,
				 .wants_one = true,
				 .role = "before"};
	int status = answer == EXIT_NOBODY ? nobody_show(q, &before) : 0;

	if (status == 0 && q->cli->json) {
		json_t *j = json_of_inquiry(q);

		json_object_set_new(j, "held",
				    answer == EXIT_NO_HISTORY ? json_null()
							      : json_boolean(answer == 0));
		json_object_set_new(j, "from_unix_ms", json_integer(q->when.first_unix_ms));
		json_object_set_new(j, "to_unix_ms", json_integer(q->when.last_unix_ms));
		json_object_set(j, "before",
				before.count > 0 ? json_array_get(before.holds, 0) : json_null());
		status = print_json(j);
	} else if (status == 0) {
		if (answer == EXIT_NO_HISTORY)
			say("%s: the cell does not know who held it then", q->cli->arguments[0]);
		say_what_is_missing(q);
	}
	json_decref(before.holds);
	return status != 0 ? status : answer;
}

int who_at(const struct cli *c, struct moment when)
{
	return inquiry_run(c, when, who_at_finish);
}

const struct command command_history = {
	.name = "history",
	.group = "Locks",
	.synopsis = "PATH",
	.summary = "show a lock's current and past holders",
	.details = "Lists acquisitions, newest first, and how each ended, even if the node\n"
		   "has been deleted. A message reports how far back the history goes.\n"
		   "\n"
		   "Exit status: 2 if the path is in neither the cell nor its history, 4 if\n"
		   "the cell needs `chubby upgrade finish`.\n" WHEN_DETAILS,
	.options = option_rows,
	.least = 1,
	.most = 1,
	.completes = {ARGUMENT_PATH},
	.run = history_main,
};
