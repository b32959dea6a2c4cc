/* Returns one page of the holds at or below a path. With a small limit, a page has only the newest
 * holds of its step, because the others cannot be among the newest of the whole search. */
#include "master/requests/history_search.h"

#include <stdlib.h>

#include "base/formats/recipe_nodes.h"
#include "master/access/handle.h"

#define ROWS_ENOUGH 256u
#define HOLDERS_MAX 64u /* of one shared lock */
#define ROWS_MAX (ROWS_ENOUGH + HOLDERS_MAX)
#define ROW_WORK 4

_Static_assert(HISTORY_PAGE_HOLDS_MAX <= HOLDERS_MAX, "a step ends only between history pages");
_Static_assert((320 + 4ul * CELL_TEXT_MAX_BYTES + CELL_REASON_MAX_BYTES + CELL_PATH_MAX_BYTES) *
			       ROWS_MAX <
		       WIRE_MESSAGE_MAX_BYTES,
	       "a page is bounded by its count");

struct found_hold {
	/* The end of the hold, or its beginning if it is running. */
	int64_t unix_ms;
	uint64_t revision;
	const struct node *node; /* NULL: the hold has ended */
	uint32_t holder;
	struct bytes path;
	struct past_hold past;
};

struct found_holds {
	struct found_hold *rows;
	uint32_t count, more_running;
	uint32_t limit;         /* 0: all holds are returned */
	int64_t oldest_unix_ms; /* `limit` rows are at least this new */
};

struct wire_hold hold_shown(struct master *m, const struct past_hold *h)
{
	return (struct wire_hold){
		.ended_revision = h->ended.n,
		.ended_unix_ms = h->ended_unix_ms,
		.who =
			{
				.session = h->session,
				.handle = h->handle,
				.mode = wire_mode(h->mode),
				.principal = output_copy(m, h->principal),
				.host = output_copy(m, h->host),
				.pid = h->pid,
				.claim = h->is_claim,
				.command = output_copy(m, h->command),
				.since_unix_ms = h->since_unix_ms,
				.fencing_token = h->token.n,
				.owner = output_copy(m, h->owner),
			},
		.reason = output_copy(m, h->reason),
		.end = (enum wire_hold_end)h->end,
		.report = hold_report_unpack(h->report),
		.waiter_count = h->waiter_count,
		.longest_wait_ms = h->longest_wait_ms,
	};
}

static int newest_first(const void *left, const void *right)
{
	const struct found_hold *a = left, *b = right;

	if (a->unix_ms != b->unix_ms)
		return a->unix_ms > b->unix_ms ? -1 : 1;
	return a->revision > b->revision ? -1 : a->revision < b->revision;
}

static void keep_newest(struct found_holds *f)
{
	qsort(f->rows, f->count, sizeof(*f->rows), newest_first);
	if (f->limit > 0 && f->count >= f->limit) {
		f->count = f->limit;
		f->oldest_unix_ms = f->rows[f->count - 1].unix_ms;
	}
}

static void row_add(struct hold_search *query, const struct found_hold *row)
{
	struct found_holds *f = query->context;

	if (row->unix_ms < f->oldest_unix_ms)
		return;
	CHECK(f->count < ROWS_MAX);
	f->rows[f->count++] = *row;
	if (f->limit == 0 && f->count >= ROWS_ENOUGH) {
		query->work = SEARCH_WORK_MAX;
	} else if (f->count == ROWS_MAX) {
		query->work += (uint64_t)ROWS_MAX * ROW_WORK;
		keep_newest(f);
	}
}

static void take_lock(struct hold_search *query, const struct node *n)
{
	struct found_holds *f = query->context;
	uint32_t taken = 0;

	query->work += n->lock->holder_count / 8;
	for (uint32_t i = n->lock->holder_count; i > 0; i--) {
		const int64_t since_unix_ms = lock_holder_at(n->lock, i - 1)->since_unix_ms;

		if (since_unix_ms > query->until_unix_ms)
			continue;
		if (taken++ >= HOLDERS_MAX)
			f->more_running++;
		else
			row_add(query, &(struct found_hold){since_unix_ms, n->lock->period.n,
							    .node = n, .holder = i - 1});
	}
}

/* A caller that may lock in a directory, but not list it, must not learn the names of past keys. */
static bool may_name(struct search *s, struct bytes path)
{
	const uint64_t before = rights_work(s->master);
	bool may;

	if (s->query.may_see == NULL || s->query.scope != SEARCH_BELOW ||
	    path.size == s->query.path.size)
		return true;
	may = cell_node_at(s->master->cell, path) != NULL ||
	      path_allowed(s->master, s->in->r->principal, path, HANDLE_READ, NULL);
	s->query.work += ROW_WORK + path.size / 4 +
			 (rights_work(s->master) - before) * (SEARCH_WORK_MAX / RIGHTS_WORK_MAX);
	return may;
}

/* The slots of a semaphore can have stricter ACLs than its directory. */
static bool has_hidden_slots(struct search *s)
{
	const struct node *n;
	char *path;

	if (s->query.may_see == NULL || s->query.scope != SEARCH_SLOTS)
		return false;
	path = mem_format("%.*s/" SLOTS_NAME, (int)s->query.path.size,
			  (const char *)s->query.path.data);
	n = cell_node_at(s->master->cell, bytes_of_text(path));
	free(path);
	return n != NULL && !s->query.may_see(&s->query, n);
}

static void take_hold(struct hold_search *query, const struct history_page *page,
		      const struct past_hold *hold)
{
	if (may_name((struct search *)query, page->path))
		row_add(query, &(struct found_hold){hold->ended_unix_ms, hold->ended.n,
						    .path = page->path, .past = *hold});
}

static struct wire_hold row_shown(const struct search *s, const struct found_hold *row)
{
	struct master *m = s->master;
	const struct node *n = row->node;
	struct wire_hold h;

	if (n == NULL) {
		h = hold_shown(m, &row->past);
		h.path = output_path(m, row->path);
		return h;
	}
	h = (struct wire_hold){.who = lock_party_at(m, n->lock, row->holder),
			       .waiter_count = n->lock->waiter_count,
			       .path = output_path(m, output_alias(m, n->path, n->instance))};
	if (h.waiter_count > 0)
		h.longest_wait_ms = time_later(s->in->at->wall_unix_ms -
						       n->lock->waiters[0].since_unix_ms,
					       0);
	return h;
}

bool holds_search(struct master *m, const struct inbound *in, const struct hold_search *query,
		  struct reply *out)
{
	const uint32_t limit = in->r->history.limit;
	struct found_holds f = {.limit = limit <= ROWS_ENOUGH ? limit : 0};
	struct search s = {*query, m, in,
			   .phase = query->abnormal || query->failed ? PHASE_HISTORY : PHASE_LOCKS};
	struct wire_hold *holds;

	s.query.take_lock = take_lock;
	s.query.take_hold = take_hold;
	s.query.context = &f;
	if (!search_begin(&s, in->r->history.cursor))
		return false;
	f.rows = mem_alloc(ROWS_MAX * sizeof(*f.rows));
	out->history.next_cursor = search_continue(&s);
	keep_newest(&f);
	holds = output_alloc(m, f.count * sizeof(*holds));
	for (uint32_t i = 0; i < f.count; i++)
		holds[i] = row_shown(&s, &f.rows[i]);
	free(f.rows);
	out->history.holds = holds;
	out->history.count = f.count;
	out->history.more_running = f.more_running;
	out->history.complete_after_unix_ms = has_hidden_slots(&s) ? in->at->wall_unix_ms
								   : s.query.complete_after_unix_ms;
	return true;
}
