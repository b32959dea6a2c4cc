/* chubby top: ranks locks by their waiters and their recent use. */
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "history_search.h"
#include "inspect.h"
#include "line.h"

#define PERIOD_DEFAULT_MS (INT64_C(5) * 60 * 1000)
#define REFRESH_MS 2000
#define REFRESH_MAX_MS 10000
/* A refresh waits this many times as long as the query took, to limit the load on the master. */
#define PAUSE_FACTOR 10
#define LIMIT_DEFAULT 20
#define LIMIT_NOT_GIVEN UINT64_MAX
#define OTHER_LINES 11 /* of a screen: the headings and the notes */
#define PATH_COLUMN 48
/* The waiters of semaphores and queues normally return to a new master within this time. */
#define RETURN_MS 12000

enum sort_key { BY_WAITERS, BY_WAIT, BY_HOLDS, BY_TIME, BY_LONGEST, SORT_KEYS };
static const char *const sort_names[SORT_KEYS] = {"waiters", "wait", "holds", "time", "longest"};

static struct {
	enum sort_key sort;
	struct moment since; /* 0: not given */
	uint64_t limit;
	bool once;
} options = {.limit = LIMIT_NOT_GIVEN};

static int sort_take(const char *value)
{
	for (options.sort = 0; options.sort < SORT_KEYS; options.sort++) {
		if (strcmp(value, sort_names[options.sort]) == 0)
			return 0;
	}
	say("top: --sort must be waiters, wait, holds, time or longest");
	return EXIT_USAGE;
}

static const struct option_row option_rows[] = {
	OPTION(TYPE_OTHER, "sort", "KEY", .take = sort_take,
	       .help = "waiters (default), wait, holds, time or longest"),
	OPTION_MOMENT(options.since, "since", "count holds since WHEN (default: the last 5m)"),
	OPTION_NUMBER(options.limit, "limit", 0, UINT32_MAX,
		      "show N rows, 0 for all (default: 20, or one screen)"),
	OPTION_FLAG(options.once, "once", "print once, even on a terminal"),
	{0},
};

struct row {
	struct wire_lock_summary sum; /* owns its path and its key */
	uint32_t key_waiters;         /* of the key that ranks highest in a directory */
	int64_t key_wait_ms;
};

struct ranking {
	const char *path;
	bool is_restricted;
	struct row *rows; /* owned */
	size_t count, capacity;
	int64_t since_unix_ms, now_unix_ms, complete_after_unix_ms, master_since_unix_ms;
};

/* ---- ranking -------------------------------------------------------------------------------- */

static int by_path(const void *left, const void *right)
{
	const struct wire_lock_summary *a = &((const struct row *)left)->sum;
	const struct wire_lock_summary *b = &((const struct row *)right)->sum;
	const int order = bytes_compare(a->path, b->path);

	return order != 0 ? order : (int)a->kind - (int)b->kind;
}

/* Standbys and idle workers are not a sign of contention, and neither is a leader's long hold. */
static int64_t rank_of(const struct row *row, enum sort_key key)
{
	const struct wire_lock_summary *r = &row->sum;

	if (key == BY_WAITERS)
		return r->waiters - r->standbys;
	if (key == BY_WAIT)
		return r->longest_blocked_ms;
	if (key == BY_HOLDS)
		return r->election && options.sort != BY_HOLDS ? 0 : (int64_t)r->holds;
	if (key == BY_TIME)
		return r->election ? 0 : r->held_ms;
	return r->election || r->kind == WIRE_KIND_SHARDS ? 0 : r->longest_hold_ms;
}

static int by_rank(const void *a, const void *b)
{
	enum sort_key key = options.sort;

	for (enum sort_key next = 0; next < SORT_KEYS && rank_of(a, key) == rank_of(b, key); next++)
		key = next;
	return rank_of(a, key) == rank_of(b, key)  ? by_path(a, b)
	       : rank_of(a, key) > rank_of(b, key) ? -1
						   : 1;
}

static void row_release(struct row *row)
{
	free((void *)(uintptr_t)row->sum.path.data);
	free((void *)(uintptr_t)row->sum.key.data);
}

static bool has_hotter_key(const struct row *a, const struct row *b)
{
	if (a->key_waiters == b->key_waiters ||
	    (options.sort == BY_WAIT && a->key_wait_ms != b->key_wait_ms))
		return a->key_wait_ms > b->key_wait_ms;
	return a->key_waiters > b->key_waiters;
}

static void row_add(struct row *to, struct row *row)
{
	struct wire_lock_summary *sum = &to->sum, *r = &row->sum;

	sum->locks += r->locks;
	sum->holders += r->holders;
	sum->waiters += r->waiters;
	sum->standbys += r->standbys;
	sum->holds += r->holds;
	sum->held_ms += r->held_ms;
	sum->election |= r->election;
	sum->longest_wait_ms = time_later(sum->longest_wait_ms, r->longest_wait_ms);
	sum->longest_blocked_ms = time_later(sum->longest_blocked_ms, r->longest_blocked_ms);
	sum->longest_hold_ms = time_later(sum->longest_hold_ms, r->longest_hold_ms);
	if (has_hotter_key(row, to)) {
		const struct bytes former = sum->key;

		sum->key = r->key;
		r->key = former;
		to->key_waiters = row->key_waiters;
		to->key_wait_ms = row->key_wait_ms;
	}
	row_release(row);
}

/* Adds up the rows of each lock or group. */
static void rows_merge(struct ranking *k)
{
	struct row *sum = k->rows;

	qsort(k->rows, k->count, sizeof(*k->rows), by_path);
	for (struct row *row = sum + 1; row < k->rows + k->count; row++) {
		if (by_path(sum, row) != 0)
			*++sum = *row;
		else
			row_add(sum, row);
	}
	k->count = (size_t)(sum - k->rows) + 1;
}

static struct row row_copy(const struct wire_lock_summary *r)
{
	struct row row = {.sum = *r};

	row.sum.path.data = (const uint8_t *)bytes_to_text(r->path);
	row.sum.key.data = r->key.size > 0 ? (const uint8_t *)bytes_to_text(r->key) : NULL;
	if (r->key.size > 0) {
		row.key_waiters = r->waiters;
		row.key_wait_ms = r->longest_wait_ms;
	}
	/* A master of 0.7.0 does not report standbys. */
	if (r->kind == WIRE_KIND_QUEUE)
		row.sum.standbys = r->waiters;
	else if (r->standbys == 0)
		row.sum.longest_blocked_ms = r->longest_wait_ms;
	return row;
}

static int page_take(struct ranking *k, const struct reply *page)
{
	if (page->list_locks.inspection_version == 0) {
		line_say("top needs an upgrade of the cell: its master runs 0.6.0 or earlier");
		return EXIT_NO_HISTORY;
	}
	k->now_unix_ms = page->list_locks.now_unix_ms;
	if (k->since_unix_ms > time_later(k->now_unix_ms, clock_wall_unix_ms())) {
		say("top: --since is in the future");
		return EXIT_USAGE;
	}
	k->master_since_unix_ms = page->list_locks.master_since_unix_ms;
	k->complete_after_unix_ms = time_later(k->complete_after_unix_ms,
					       page->list_locks.complete_after_unix_ms);
	for (uint32_t i = 0; i < page->list_locks.summary_count; i++) {
		if (k->count == k->capacity) {
			k->capacity = 2 * k->capacity + 64;
			k->rows = mem_realloc_array(k->rows, k->capacity, sizeof(*k->rows));
		}
		k->rows[k->count++] = row_copy(&page->list_locks.summaries[i]);
	}
	return 0;
}

static int ranking_fetch(const struct cli *c, struct chubby_operator *o, struct ranking *k)
{
	struct request r = {.kind = MESSAGE_LIST_LOCKS,
			    .list_locks = {.path = bytes_of_text(k->path),
					   .summary = true,
					   .since_unix_ms = k->since_unix_ms}};
	uint8_t cursor[WIRE_CURSOR_MAX_BYTES];
	int status;

	do {
		struct reply page = {0};
		struct arena arena;

		status = operator_ask(c, o, &r, &arena, &page);
		if (status == 0) {
			status = page_take(k, &page);
			r.list_locks.cursor = cursor_keep(page.list_locks.next_cursor, cursor);
		}
		arena_release(&arena);
	} while (status == 0 && r.list_locks.cursor.size > 0);
	if (status == 0 && k->count > 0) {
		rows_merge(k);
		qsort(k->rows, k->count, sizeof(*k->rows), by_rank);
	}
	return status;
}

/* ---- output --------------------------------------------------------------------------------- */

static const char *kind_name(enum wire_lock_kind kind)
{
	static const char *const names[] = {"lock", "per-key", "semaphore", "queue", "shards"};

	return kind <= WIRE_KIND_SHARDS ? names[kind] : "unknown";
}

static bool has_all_holds(const struct ranking *k)
{
	return k->since_unix_ms > k->complete_after_unix_ms;
}

static bool has_all_waiters(const struct ranking *k)
{
	return k->now_unix_ms - k->master_since_unix_ms >= RETURN_MS;
}

static json_t *json_of_row(const struct row *row)
{
	const struct wire_lock_summary *r = &row->sum;
	json_t *key = r->key.size == 0 ? json_null()
				       : json_pack("{s:o, s:I, s:I}", "path", json_of_bytes(r->key),
						   "waiters", (json_int_t)row->key_waiters,
						   "longest_wait_ms", (json_int_t)row->key_wait_ms);

	return json_pack("{s:o, s:s, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:b, s:o}", "path",
			 json_of_bytes(r->path), "kind", kind_name(r->kind), "locks",
			 (json_int_t)r->locks, "holders", (json_int_t)r->holders, "waiters",
			 (json_int_t)r->waiters, "longest_wait_ms", (json_int_t)r->longest_wait_ms,
			 "holds", (json_int_t)r->holds, "held_ms", (json_int_t)r->held_ms,
			 "longest_hold_ms", (json_int_t)r->longest_hold_ms, "standbys",
			 (json_int_t)r->standbys, "election", r->election, "hot_key", key);
}

static int ranking_print_json(const struct ranking *k, size_t shown)
{
	struct json_list list = {.name = "locks"};

	json_list_begin(&list, json_pack("{s:o, s:s, s:I, s:I, s:I, s:b, s:b, s:b, s:I}", "path",
					 json_of_bytes(bytes_of_text(k->path)), "sort",
					 sort_names[options.sort], "now_unix_ms",
					 (json_int_t)k->now_unix_ms, "since_unix_ms",
					 (json_int_t)k->since_unix_ms, "complete_after_unix_ms",
					 (json_int_t)k->complete_after_unix_ms, "complete",
					 has_all_holds(k) && !k->is_restricted, "waiters_complete",
					 has_all_waiters(k), "restricted", k->is_restricted,
					 "total", (json_int_t)k->count));
	for (size_t i = 0; i < shown; i++)
		json_list_add(&list, json_of_row(&k->rows[i]));
	return json_list_end(&list);
}

static void duration_write(int64_t ms, char text[MOMENT_TEXT_BYTES])
{
	if (ms < 1000)
		span_format(ms, text);
	else
		age_format(ms, text, MOMENT_TEXT_BYTES);
}

/* A long path moves to the next line of a terminal, so that it can still be copied. */
static void row_print(const struct row *row)
{
	const struct wire_lock_summary *r = &row->sum;
	char wait[MOMENT_TEXT_BYTES] = "-", held[MOMENT_TEXT_BYTES];

	if (r->waiters > 0)
		duration_write(r->longest_wait_ms, wait);
	duration_write(r->held_ms, held);
	line_add("%7" PRIu32 " %6s %7" PRIu32 " %6" PRIu64 " %7s %-9s ", r->waiters, wait,
		 r->holders, r->holds, held, r->election ? "election" : kind_name(r->kind));
	line_add_path(r->path);
	line_end(PATH_COLUMN);
	if (r->key.size == 0)
		return;
	duration_write(row->key_wait_ms, wait);
	line_add("%7" PRIu32 " %6s %7s %6s %7s %-9s ", row->key_waiters, wait, "-", "-", "-",
		 "hot-key");
	line_add_path(r->key);
	line_end(PATH_COLUMN);
}

static int ranking_print(const struct ranking *k, size_t shown)
{
	char text[MOMENT_TEXT_BYTES];

	if (line_is_for_terminal()) {
		line_add_path(bytes_of_text(k->path));
		line_add(", sorted by %s; HOLDS and TIME cover the last ",
			 sort_names[options.sort]);
		line_add_age(k->now_unix_ms - k->since_unix_ms);
		line_end(0);
	}
	printf("WAITERS   WAIT HOLDERS  HOLDS    TIME KIND      PATH\n");
	for (size_t i = 0; i < shown; i++)
		row_print(&k->rows[i]);
	if (k->count == 0)
		line_say("no locks are in use, and no holds were found in this period");
	if (shown < k->count)
		line_say("showing %zu of %zu rows; --limit 0 shows all", shown, k->count);
	moment_format(k->complete_after_unix_ms, text);
	if (!has_all_holds(k))
		line_say("HOLDS and TIME may omit holds that ended before %s; see "
			 "`chubby history-limits`",
			 text);
	if (!has_all_waiters(k))
		line_say("the master changed recently, so waiters of semaphores and queues may be "
			 "missing");
	if (k->is_restricted)
		line_say(RESTRICTED_NOTE);
	return fflush(stdout) != 0 ? output_failed() : 0;
}

static size_t lines_of(struct bytes path, size_t width)
{
	const size_t columns = text_columns(path);

	return path.size == 0 ? 0 : PATH_COLUMN + columns <= width ? 1 : 2 + columns / width;
}

static size_t rows_shown(const struct ranking *k, bool refreshes)
{
	const uint64_t limit = options.limit == LIMIT_NOT_GIVEN ? LIMIT_DEFAULT : options.limit;
	const size_t width = terminal_columns(STDOUT_FILENO);
	struct winsize screen = {0};
	size_t count = 0;

	if (!refreshes || options.limit != LIMIT_NOT_GIVEN ||
	    ioctl(STDOUT_FILENO, TIOCGWINSZ, &screen) != 0 || screen.ws_row == 0)
		return limit == 0 || limit > k->count ? k->count : limit;
	for (size_t lines = OTHER_LINES; count < k->count && (count == 0 || lines < screen.ws_row);
	     count++)
		lines += lines_of(k->rows[count].sum.path, width) +
			 lines_of(k->rows[count].sum.key, width);
	return count;
}

static int top_once(const struct cli *c, struct chubby_operator *o, const char *path,
		    bool refreshes)
{
	struct ranking k = {.path = path,
			    .since_unix_ms = options.since.first_unix_ms != 0
						     ? options.since.first_unix_ms
						     : clock_wall_unix_ms() - PERIOD_DEFAULT_MS};
	int status = ranking_fetch(c, o, &k);

	if (status == 0) {
		const struct path_access access = path_access_fetch(c, o, path);

		k.is_restricted = access.is_restricted;
		if (!access.exists && k.count == 0 && c->argument_count > 0)
			status = node_there(c);
	}
	if (status == 0 && refreshes)
		printf("\033[H\033[J"); /* clears the screen */
	if (status == 0) {
		const size_t shown = rows_shown(&k, refreshes);

		CHECK(shown <= k.count);
		status = (c->json ? ranking_print_json : ranking_print)(&k, shown);
	}
	for (size_t i = 0; i < k.count; i++)
		row_release(&k.rows[i]);
	free(k.rows);
	return status;
}

static int top_main(const struct cli *c)
{
	const bool refreshes = line_is_for_terminal() && !c->json && !options.once;
	struct chubby_operator *o;
	int status = operator_connect(c, &o);
	char *root;

	if (status != 0)
		return status;
	root = mem_format("/ls/%s", cell_in_paths(&c->settings));
	for (;;) {
		const int64_t began_ns = clock_now_ns();

		status = top_once(c, o, c->argument_count > 0 ? c->arguments[0] : root, refreshes);
		if (status != 0 || !refreshes)
			break;
		(void)poll(NULL, 0,
			   (int)time_earlier(REFRESH_MAX_MS,
					     time_later(REFRESH_MS,
							PAUSE_FACTOR * (clock_now_ns() - began_ns) /
								NS_PER_MS)));
	}
	free(root);
	operator_close(o);
	return status;
}

const struct command command_top = {
	.name = "top",
	.group = "Locks",
	.synopsis = "[DIR]",
	.summary = "rank locks by their waiters and recent use",
	.details = "WAITERS, WAIT (the longest wait) and HOLDERS describe the present. HOLDS\n"
		   "and TIME are the number and total duration of the holds since --since.\n"
		   "A semaphore, a queue, a shard group, and the ephemeral (per-key) locks\n"
		   "of a directory each get one row. A hot-key row names the directory's most\n"
		   "contended key. Standbys, idle workers and leaders do not raise a rank.\n"
		   "\n"
		   "On a terminal, the list refreshes until you press Ctrl-C.\n"
		   "\n"
		   "Exit status: 2 if DIR does not exist, 4 if the cell needs an "
		   "upgrade.\n" WHEN_DETAILS,
	.options = option_rows,
	.allows_slash = true,
	.most = 1,
	.completes = {ARGUMENT_PATH},
	.run = top_main,
};
