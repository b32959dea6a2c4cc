/* chubby sessions: lists the sessions of the cell. */
#include "inspect.h"

#include <inttypes.h>
#include <unistd.h>

#include "base/clock.h"
#include "line.h"

#define PAGE 256
#define WHO_COLUMN 74
#define WIDE_COLUMNS 120 /* A terminal of this width has room for the column WHO. */

/* The hits and misses are what a client says, and may be any number. */
static json_int_t json_count(uint64_t count)
{
	return count > INT64_MAX ? INT64_MAX : (json_int_t)count;
}

static json_t *json_of_cache(const struct wire_session_status *s)
{
	return json_pack("{s:I, s:I, s:I, s:I}", "copies", (json_int_t)s->cached_count, "left_ms",
			 (json_int_t)(s->cache_left_ns / NS_PER_MS), "hits",
			 json_count(s->cache_hits), "misses", json_count(s->cache_misses));
}

json_t *json_of_session(const struct reply *page, uint32_t index)
{
	const struct wire_session_status *s = &page->list_sessions.sessions[index];
	const int64_t now_unix_ms = page->list_sessions.now_unix_ms;
	json_t *j = json_pack(
		"{s:I, s:o, s:o, s:I, s:o, s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:b, s:b}", "session",
		(json_int_t)s->session.n, "principal", json_of_bytes(s->principal), "host",
		json_of_bytes(s->host), "pid", (json_int_t)s->pid, "command",
		json_of_bytes(s->command), "lease_ms", (json_int_t)(s->lease_ns / NS_PER_MS),
		"left_ms", (json_int_t)(s->left_ns / NS_PER_MS), "created_unix_ms",
		(json_int_t)s->created_unix_ms, "age_ms",
		(json_int_t)(now_unix_ms > s->created_unix_ms ? now_unix_ms - s->created_unix_ms
							      : 0),
		"locks", (json_int_t)s->lock_count, "handles", (json_int_t)s->handle_count, "cache",
		json_of_cache(s), "guest", s->guest, "claim", s->claim);

	if (page->list_sessions.inspection_version > 0) {
		json_object_set_new(j, "held_count", json_integer(s->held_count));
		json_object_set_new(j, "awaited_count", json_integer(s->awaited_count));
		json_object_set_new(j, "overdue_ms", json_integer(s->overdue_ns / NS_PER_MS));
	}
	return j;
}

static const struct column columns[] = {
	{"SESSION", 10, false, 0}, {"LOCKS", 5, true, 0}, {"HANDLES", 7, true, 0},
	{"LEASE", 7, true, 0},     {"LEFT", 7, true, 0},  {"AGE", 7, true, 0},
	{"PID", 8, true, 0},       {"WHO", 0, false, 1},
};

static void print_session(FILE *f, const struct wire_session_status *s, int64_t now_unix_ms)
{
	char age[32];

	age_format(now_unix_ms - s->created_unix_ms, age, sizeof(age));
	fprintf(f, "%" PRIu64 "\t%" PRIu32 "\t%" PRIu32 "\t%.1fs\t%.1fs\t%s\t", s->session.n,
		s->lock_count, s->handle_count, (double)s->lease_ns / NS_PER_S,
		(double)s->left_ns / NS_PER_S, age);
	if (s->guest || s->claim)
		fprintf(f, "%s\t", s->claim ? "claim" : "guest");
	else
		fprintf(f, "%" PRIu32 "\t", s->pid);
	fprint_bytes(f, s->principal);
	fprintf(f, " at ");
	fprint_bytes(f, s->host);
	fprintf(f, ": ");
	fprint_bytes(f, s->command);
	if (s->cached_count > 0 || s->cache_hits > 0)
		fprintf(f, "  (cache: %" PRIu32 " %s, %" PRIu64 " hits, %" PRIu64 " misses%s)",
			s->cached_count, s->cached_count == 1 ? "copy" : "copies", s->cache_hits,
			s->cache_misses, s->cache_left_ns > 0 ? ", in use" : "");
	/* Scripts rely on the columns, so these counts come last. */
	if (s->held_count > 0 || s->awaited_count > 0)
		fprintf(f, "  (holds %" PRIu32 ", waits for %" PRIu32 ")", s->held_count,
			s->awaited_count);
	fprintf(f, "\n");
}

static bool terminal_is_wide(void)
{
	return terminal_columns(STDOUT_FILENO) >= WIDE_COLUMNS;
}

/* On a narrow terminal, the process gets its own line below the numbers. */
static void print_session_on_terminal(const struct wire_session_status *s, const struct reply *page)
{
	const bool is_wide = terminal_is_wide();
	char age[32];

	age_format(page->list_sessions.now_unix_ms - s->created_unix_ms, age, sizeof(age));
	line_add("%-18" PRIu64, s->session.n);
	if (page->list_sessions.inspection_version > 0)
		line_add(" %6" PRIu32 " %7" PRIu32, s->held_count, s->awaited_count);
	else
		line_add(" %6" PRIu32 " %7s", s->lock_count, "?");
	line_add(" %7" PRIu32 " %9.1fs %9.1fs %8s", s->handle_count, (double)s->lease_ns / NS_PER_S,
		 (double)s->left_ns / NS_PER_S, age);
	if (!is_wide)
		line_end(0);
	line_add("  ");
	line_add_process(&(struct wire_lock_party){
		.principal = s->principal, .host = s->host, .pid = s->pid, .command = s->command});
	if (s->guest || s->claim)
		line_add(", %s", s->claim ? "claim" : "guest");
	if (s->overdue_ns > 0) {
		line_add(", renewal overdue by ");
		line_add_age(s->overdue_ns / NS_PER_MS);
	}
	if (s->cached_count > 0 || s->cache_hits > 0)
		line_add("; cache: %" PRIu32 " %s, %" PRIu64 " hits, %" PRIu64 " misses%s",
			 s->cached_count, s->cached_count == 1 ? "copy" : "copies", s->cache_hits,
			 s->cache_misses, s->cache_left_ns > 0 ? ", in use" : "");
	line_end(is_wide ? WHO_COLUMN : 2);
}

static void listing_begin(const struct cli *c, const struct reply *page, struct json_list *list,
			  struct table *table)
{
	const bool has_counts = page->list_sessions.inspection_version > 0;

	if (!has_counts)
		say_upgrade_shows("held and awaited locks counted separately");
	if (c->json)
		json_list_begin(list, json_pack("{s:I}", "now_unix_ms",
						(json_int_t)page->list_sessions.now_unix_ms));
	else if (line_is_for_terminal())
		printf("%-18s %6s %7s %7s %10s %10s %8s%s\n", "SESSION",
		       has_counts ? "HELD" : "LOCKS", "AWAITED", "HANDLES", "LEASE", "LEFT", "AGE",
		       terminal_is_wide() ? "  WHO" : "");
	else
		table_begin(table, columns, sizeof(columns) / sizeof(columns[0]));
}

static int sessions_page(const struct cli *c, struct chubby_operator *o, struct json_list *list,
			 struct table *table, uint64_t *after)
{
	struct request r = {.kind = MESSAGE_LIST_SESSIONS};
	struct reply reply = {0};
	struct arena arena;
	int status;

	r.list_sessions.after = *after;
	r.list_sessions.limit = PAGE;
	status = operator_ask(c, o, &r, &arena, &reply);
	if (status == 0 && *after == 0)
		listing_begin(c, &reply, list, table);
	for (uint32_t i = 0; status == 0 && i < reply.list_sessions.count; i++) {
		const struct wire_session_status *s = &reply.list_sessions.sessions[i];

		if (c->json)
			json_list_add(list, json_of_session(&reply, i));
		else if (line_is_for_terminal())
			print_session_on_terminal(s, &reply);
		else
			print_session(table->rows, s, reply.list_sessions.now_unix_ms);
	}
	if (table->rows != NULL)
		table_flush(table);
	*after = reply.list_sessions.next;
	arena_release(&arena);
	return status != 0 ? status : output_status();
}

static int sessions_main(const struct cli *c)
{
	struct chubby_operator *o;
	struct json_list list = {.name = "sessions"};
	struct table table = {0};
	uint64_t after = 0;
	int status = operator_connect(c, &o);

	if (status != 0)
		return status;
	do {
		status = sessions_page(c, o, &list, &table, &after);
	} while (status == 0 && after != 0);
	if (table.rows != NULL)
		table_end(&table);
	operator_close(o);
	return c->json && status == 0 ? json_list_end(&list) : status;
}

const struct command command_sessions = {
	.name = "sessions",
	.group = "Cell",
	.synopsis = "",
	.summary = "list the sessions of the cell",
	.details = "LEFT is the time until the session expires unless the client renews it.\n"
		   "\"guest\" marks a ZooKeeper client connected through a gateway.\n"
		   "\"claim\" marks a lock with a time to live (see `chubby claim`).\n"
		   "`chubby session show ID` lists the held and awaited locks of a session.\n",
	.run = sessions_main,
};
