/* chubby history and chubby who --at: who has held a lock, and how that ended. */
#include <inttypes.h>
#include <signal.h>
#include <string.h>

#include "base/clock.h"
#include "base/check.h"
#include "history_search.h"
#include "inspect.h"
#include "line.h"

#define PAGE 256
#define REPLY_ARENA_BYTES ((size_t)4 << 20)
#define RECURSIVE_LIMIT_DEFAULT 100
#define LIMIT_NOT_GIVEN UINT64_MAX

static struct {
	struct moment since, until; /* 0: not given */
	uint64_t limit;
	bool recursive, abnormal, failed;
} options = {.limit = LIMIT_NOT_GIVEN};

static const struct option_row option_rows[] = {
	OPTION_MOMENT(options.since, "since", "omit holders that finished before WHEN"),
	OPTION_MOMENT(options.until, "until", "omit holders that began after WHEN"),
	OPTION_FLAG(options.recursive, "recursive", "include all locks below PATH", .letter = 'r'),
	OPTION_FLAG(options.abnormal, "abnormal",
		    "show only holds that were lost, revoked or timed out"),
	OPTION_FLAG(options.failed, "failed", "show only holds whose command failed"),
	OPTION_NUMBER(options.limit, "limit", 0, UINT32_MAX,
		      "show N holds, 0 for all (default: all; 100 with -r)"),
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
	static const struct end unknown = {"unknown",
					   "ended in a way that this version does not know"};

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

static bool is_abnormal(const struct wire_hold *h)
{
	return h->report.lost ||
	       (h->end != WIRE_HOLD_RUNNING && h->end != WIRE_HOLD_RELEASED &&
		h->end != WIRE_HOLD_SESSION_CLOSED && h->end != WIRE_HOLD_NODE_DELETED);
}

static json_t *json_of_hold(const struct wire_hold *h, const char *path, int64_t now_unix_ms)
{
	json_t *j = json_of_party(&h->who, lasted_until(h, now_unix_ms), true);

	json_object_set_new(j, "ended_unix_ms", json_integer(h->ended_unix_ms));
	json_object_set_new(j, "end", json_string(end_of(h)->name));
	json_object_set_new(j, "abnormal", json_boolean(is_abnormal(h)));
	json_object_set_new(j, "reported_lost", json_boolean(h->report.lost));
	json_object_set_new(j, "exit_status",
			    h->report.has_exit_status ? json_integer(h->report.exit_status)
						      : json_null());
	json_object_set_new(j, "signal",
			    h->report.signal != 0 ? json_integer(h->report.signal) : json_null());
	json_object_set_new(j, "skipped", json_boolean(is_skipped(h)));
	json_object_set_new(j, "reason", json_of_bytes(h->reason));
	json_object_set_new(j, "waiter_count", json_integer(h->waiter_count));
	json_object_set_new(j, "longest_wait_ms", json_integer(h->longest_wait_ms));
	json_object_set_new(j, "path",
			    json_of_bytes(h->path.size > 0 ? h->path : bytes_of_text(path)));
	return j;
}

static void line_add_outcome(const struct hold_report *r)
{
	if (r->signal != 0) {
		line_add("the command was killed by signal %" PRIu32, r->signal);
		if (r->signal < NSIG)
			line_add(" (%s)", strsignal((int)r->signal));
	} else if (r->exit_status != 0) {
		line_add("the command failed with status %" PRIu32, r->exit_status);
	} else {
		/* Many programs exit with 0 when they are told to stop. */
		line_add(r->lost ? "the command exited with status 0" : "the command succeeded");
	}
}

static void line_add_end(const struct wire_hold *h)
{
	const bool has_outcome = h->report.has_exit_status || h->report.signal != 0;

	if (h->report.lost)
		line_add("lost: the holder could not renew its lease in time%s",
			 has_outcome ? "; " : "");
	else if (has_outcome)
		line_add("released: ");
	else if (is_skipped(h))
		line_add("skipped: the command was not run");
	else /* A reason is a whole message: "anna revoked it: wrong input". */
		line_add_text(h->reason.size > 0 ? h->reason : bytes_of_text(end_of(h)->text));
	if (has_outcome)
		line_add_outcome(&h->report);
}

/* The short form, for the history of a directory on a terminal. */
static void print_event(const struct wire_hold *h, int64_t now_unix_ms)
{
	char text[MOMENT_TEXT_BYTES];

	moment_format(hold_latest_unix_ms(h), text);
	line_add("%.*s  ", (int)strcspn(text, "."), text);
	line_add_path(h->path);
	line_end(2);
	span_format(time_later(lasted_until(h, now_unix_ms) - h->who.since_unix_ms, 0), text);
	line_add("  ");
	line_add_end(h);
	line_add("%s %s by ", h->end == WIRE_HOLD_RUNNING ? ", for" : "; held for", text);
	line_add_process(&h->who);
	line_add_owner(&h->who);
	if (h->waiter_count > 0)
		line_add(", %" PRIu32 " waiting", h->waiter_count);
	line_end(2);
}

static void print_hold(const char *role, const struct wire_hold *h, int64_t now_unix_ms)
{
	const bool runs = h->end == WIRE_HOLD_RUNNING;
	char from[MOMENT_TEXT_BYTES], to[MOMENT_TEXT_BYTES], wait[MOMENT_TEXT_BYTES];

	moment_format(h->who.since_unix_ms, from);
	moment_format(h->ended_unix_ms, to);
	span_format(h->longest_wait_ms, wait);
	print_party(role, &h->who, lasted_until(h, now_unix_ms));
	if (h->path.size > 0) {
		line_add("    path   ");
		line_add_path(h->path);
		line_end(PARTY_INDENT);
	}
	printf("    from   %s\n", from);
	line_add("    until  %s, ", runs ? "now" : to);
	line_add_end(h);
	line_end(PARTY_INDENT);
	if (h->waiter_count > 0)
		printf("    queue  %" PRIu32 " %s, the longest for %s\n", h->waiter_count,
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
	line_say("this cell keeps no history yet: recording starts when all replicas run this "
		 "version, and `chubby upgrade finish` has been run");
	return EXIT_NO_HISTORY;
}

/* A question about the holds of the first argument, and what the answers have said so far. */
struct inquiry {
	const struct cli *cli;
	struct chubby_operator *master;
	struct moment when; /* 0 at either end: no limit */
	uint64_t limit;     /* only the newest holds; 0: all */
	bool recursive, abnormal, failed;
	const char *role; /* the word before each hold in the text; NULL: they are only counted */
	json_t *holds;    /* owned */
	uint64_t count;
	uint32_t more_running;
	bool is_off, is_truncated, is_restricted, shows_slots;
	bool is_old;      /* the master runs 0.6.0 or earlier */
	bool lacks_slots; /* such a master was asked about a semaphore or a shard group */
	int64_t complete_after_unix_ms, now_unix_ms;
};

static void hold_show(struct inquiry *q, const struct wire_hold *h)
{
	if (q->limit > 0 && q->count == q->limit) {
		q->is_truncated = true;
		return;
	}
	q->count++;
	q->shows_slots = h->path.size > 0 && !q->recursive && !q->abnormal && !q->failed;
	if (q->cli->json)
		json_array_append_new(q->holds,
				      json_of_hold(h, q->cli->arguments[0], q->now_unix_ms));
	else if (q->recursive && q->role != NULL && line_is_for_terminal())
		print_event(h, q->now_unix_ms);
	else if (q->role != NULL)
		print_hold(q->role, h, q->now_unix_ms);
}

static void page_take(struct inquiry *q, const struct reply *page, struct newest_holds *found)
{
	q->now_unix_ms = page->history.now_unix_ms;
	q->is_off = page->history.limits.holds == 0;
	q->more_running += page->history.more_running;
	/* The cell may forget old holds between two pages. */
	if (page->history.complete_after_unix_ms > q->complete_after_unix_ms)
		q->complete_after_unix_ms = page->history.complete_after_unix_ms;
	for (uint32_t i = 0; i < page->history.count; i++) {
		const struct wire_hold *h = &page->history.holds[i];

		/* Only the results of a search have a path, and they still need sorting. */
		if (h->path.size > 0)
			newest_holds_add(found, h);
		else
			hold_show(q, h);
	}
}

/* An old master ignores what it does not know. It can also take over in the middle of a search. */
static int old_master_refuse(struct inquiry *q, const struct request *r, const struct reply *page)
{
	q->is_old = page->history.inspection_version == 0;
	if (q->failed && !page->history.records_reports) {
		line_say("--failed needs an upgrade of the cell: it records how commands end once "
			 "all replicas run this version, and `chubby upgrade finish` has been run");
		return EXIT_NO_HISTORY;
	}
	if (!q->is_old || !(q->recursive || q->abnormal || r->history.cursor.size > 0))
		return 0;
	line_say("%s needs an upgrade of the cell: its master runs 0.6.0 or earlier",
		 q->recursive  ? "--recursive"
		 : q->abnormal ? "--abnormal"
			       : "the history of slots");
	return EXIT_NO_HISTORY;
}

static bool has_child(const struct inquiry *q, const char *name)
{
	char *path = mem_format("%s/%s", q->cli->arguments[0], name);
	const bool exists = path_access_fetch(q->cli, q->master, path).exists;

	free(path);
	return exists;
}

/* Refuses a time that is in the future by the clock of this machine and by that of the master. */
static int future_refuse(const struct inquiry *q, int64_t master_unix_ms)
{
	char text[MOMENT_TEXT_BYTES];

	if (q->when.first_unix_ms <= master_unix_ms ||
	    q->when.first_unix_ms <= clock_wall_unix_ms())
		return 0;
	moment_format(q->when.first_unix_ms, text);
	line_say("%s is in the future; specify a past time", text);
	return EXIT_USAGE;
}

/* Asks for all pages. The caller releases `holds`, also after a failure. */
static int inquire(struct inquiry *q)
{
	/* Request one hold beyond the limit, to detect that the list is truncated. */
	struct newest_holds found = {.limit = q->limit > 0 ? q->limit + 1 : 0};
	uint8_t cursor[WIRE_CURSOR_MAX_BYTES];
	struct request r = {.kind = MESSAGE_HISTORY,
			    .history = {.path = bytes_of_text(q->cli->arguments[0]),
					.limit = found.limit <= PAGE ? (uint32_t)found.limit : 0,
					.recursive = q->recursive,
					.slots = true,
					.abnormal = q->abnormal,
					.failed = q->failed,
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
			status = old_master_refuse(q, &r, &page);
		if (status == 0) {
			page_take(q, &page, &found);
			r.history.before = page.history.next;
			r.history.cursor = cursor_keep(page.history.next_cursor, cursor);
			r.history.since_unix_ms = time_later(r.history.since_unix_ms,
							     found.oldest_unix_ms);
		}
		arena_release(&arena);
		if (status == 0 && fflush(stdout) != 0)
			status = output_failed();
	} while (status == 0 && (r.history.before != 0 || r.history.cursor.size > 0) &&
		 !q->is_truncated);
	newest_holds_sort(&found);
	for (size_t i = 0; status == 0 && i < found.count; i++) {
		hold_show(q, found.holds[i]);
		status = output_status();
	}
	newest_holds_release(&found);
	return status;
}

/* Fails for a path of which neither the history nor the cell knows: it is most likely mistyped. */
static int path_known(const struct inquiry *empty)
{
	struct inquiry any = {.cli = empty->cli,
			      .master = empty->master,
			      .limit = 1,
			      .recursive = empty->recursive};
	int status = inquire(&any);

	json_decref(any.holds);
	return status == 0 && any.count == 0 ? node_there(any.cli) : status;
}

/* ---- what both commands show ---------------------------------------------------------------- */

static bool is_complete(const struct inquiry *q)
{
	return !q->is_off && !q->lacks_slots &&
	       (q->complete_after_unix_ms == 0 ||
		q->when.first_unix_ms > q->complete_after_unix_ms);
}

static void say_what_is_missing(const struct inquiry *q)
{
	char text[MOMENT_TEXT_BYTES];

	moment_format(q->complete_after_unix_ms, text);
	if (q->is_truncated)
		line_say("older holds are not shown; --limit 0 shows all");
	if (q->more_running > 0)
		line_say("%" PRIu32
			 " more current holders are not shown; `chubby who` lists all of them",
			 q->more_running);
	if (q->is_restricted)
		line_say(RESTRICTED_NOTE);
	if (q->is_off)
		line_say("the history of this cell is off: `chubby history-limits --holds N` turns "
			 "it on");
	else if (!is_complete(q) && !q->lacks_slots)
		line_say("the history of this %s is complete from %s; holds that ended "
			 "earlier may be missing (`chubby history-limits` shows the limits)",
			 q->recursive ? "directory" : "lock", text);
}

static json_t *json_of_inquiry(const struct inquiry *q)
{
	return json_pack("{s:o, s:I, s:I, s:b, s:I, s:b, s:b, s:O}", "path",
			 json_of_bytes(bytes_of_text(q->cli->arguments[0])), "now_unix_ms",
			 (json_int_t)q->now_unix_ms, "complete_after_unix_ms",
			 (json_int_t)q->complete_after_unix_ms, "complete",
			 is_complete(q) && !q->is_restricted, "more_running",
			 (json_int_t)q->more_running, "truncated", q->is_truncated, "restricted",
			 q->is_restricted, "holds", q->holds);
}

/* Asks for the holds that match `q`, shows them, and lets `finish` say the rest. */
static int inquiry_run(struct inquiry q, int (*finish)(struct inquiry *q))
{
	const struct cli *c = q.cli;
	int status;

	/* The master takes an empty path for a question about the limits. */
	if (c->arguments[0][0] == '\0') {
		line_say("the path is empty; expected /ls/CELL/NAME");
		return EXIT_USAGE;
	}
	status = operator_connect(c, &q.master);
	if (status != 0)
		return status;
	q.role = "holder";
	status = inquire(&q);
	q.is_restricted = status == 0 && q.recursive &&
			  path_access_fetch(c, q.master, c->arguments[0]).is_restricted;
	q.lacks_slots = status == 0 && q.is_old &&
			(has_child(&q, SLOTS_NAME) || has_child(&q, SHARDS_NUMBER_FILE));
	if (q.lacks_slots)
		line_say("the history of slots and shards needs an upgrade of the "
			 "cell; until then, query each one by its own path");
	if (status == 0)
		status = finish(&q);
	if (!c->json && status == 0 && q.shows_slots)
		line_say("`chubby locks --all %s` lists its slots", c->arguments[0]);
	else if (!c->json && !q.recursive &&
		 (status == 0 || status == EXIT_NOBODY || q.lacks_slots))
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
		line_say("%s: the history has no %s%s", q->cli->arguments[0],
			 q->abnormal && q->failed ? "abnormal hold and no failed command"
			 : q->abnormal            ? "abnormal hold"
			 : q->failed              ? "failed command"
						  : "hold",
			 q->when.last_unix_ms != 0    ? " in that period"
			 : q->when.first_unix_ms != 0 ? " since then"
						      : "");
	if (status == 0 && q->failed && !q->abnormal)
		line_say("holders that crashed or were revoked report no status; add "
			 "--abnormal to list them");
	say_what_is_missing(q);
	return status;
}

static int history_main(const struct cli *c)
{
	struct inquiry q = {.cli = c,
			    .when = {options.since.first_unix_ms, options.until.last_unix_ms},
			    .limit = options.limit,
			    .recursive = options.recursive,
			    .abnormal = options.abnormal,
			    .failed = options.failed};

	if (q.when.last_unix_ms != 0 && q.when.last_unix_ms < q.when.first_unix_ms) {
		line_say("history: --until is earlier than --since");
		return EXIT_USAGE;
	}
	if (q.limit == LIMIT_NOT_GIVEN)
		q.limit = q.recursive ? RECURSIVE_LIMIT_DEFAULT : 0;
	return inquiry_run(q, history_finish);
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
		line_add_path(bytes_of_text(q->cli->arguments[0]));
		line_add("  free at %s", text);
		line_end(2);
	}
	return inquire(before);
}

static int who_at_finish(struct inquiry *q)
{
	const int answer = q->count > 0 ? 0 : is_complete(q) ? EXIT_NOBODY : EXIT_NO_HISTORY;
	struct inquiry before = {.cli = q->cli,
				 .master = q->master,
				 /* An older hold that was retained need not be the previous one. */
				 .when = {q->complete_after_unix_ms, q->when.first_unix_ms},
				 .limit = 1,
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
			line_say("%s: the history does not show who held this lock at that time",
				 q->cli->arguments[0]);
		say_what_is_missing(q);
	}
	json_decref(before.holds);
	return status != 0 ? status : answer;
}

int who_at(const struct cli *c, struct moment when)
{
	return inquiry_run((struct inquiry){.cli = c, .when = when}, who_at_finish);
}

const struct command command_history = {
	.name = "history",
	.group = "Locks",
	.synopsis = "PATH",
	.summary = "show a lock's current and past holders",
	.details = "Lists acquisitions, newest first, and how each ended, even if the node\n"
		   "has been deleted. A message reports how far back the history goes.\n"
		   "Semaphores and shard groups include their slots. Holds of several locks\n"
		   "are ordered by their end, or by their start if they are still held.\n"
		   "\n"
		   "`chubby lock` and `elect` report how their command ended. To find every\n"
		   "run that did not succeed, combine --failed with --abnormal, because a holder\n"
		   "that crashed or was revoked reports nothing.\n"
		   "\n"
		   "Exit status: 2 if the path is in neither the cell nor its history, 4 if\n"
		   "the cell needs an upgrade or `chubby upgrade finish`.\n" WHEN_DETAILS,
	.options = option_rows,
	.allows_slash = true,
	.least = 1,
	.most = 1,
	.completes = {ARGUMENT_PATH},
	.run = history_main,
};
