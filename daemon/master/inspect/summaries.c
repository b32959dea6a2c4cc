/* Returns one page of lock statistics. A lock or group can have several rows, which the client
 * adds up. */
#include "master/inspect/search.h"
#include "master/lines/line.h"
#include "master/inspect/since.h"

#include <stdlib.h>

/* A row costs this work, and one unit for every four bytes of its path. That bounds the reply. */
#define ROW_WORK 8u
#define ROWS_MAX WIRE_LIST_MAX

_Static_assert(SEARCH_WORK_MAX / ROW_WORK < ROWS_MAX, "the work ends a page before it is full");

struct summaries {
	struct wire_lock_summary *rows; /* their paths are inside the cell */
	uint32_t count;
	const struct history_page *page; /* the one that was last added to the last row */
};

/* A row names at most one awaited key, so that the client can choose the one that it shows. */
static struct wire_lock_summary *row_for(struct search *s, struct bytes path,
					 enum wire_lock_kind kind)
{
	struct summaries *all = s->query.context;

	if (all->count == 0 || all->rows[all->count - 1].kind != kind ||
	    all->rows[all->count - 1].key.size > 0 ||
	    !bytes_equal(all->rows[all->count - 1].path, path)) {
		CHECK(all->count < ROWS_MAX);
		all->rows[all->count++] = (struct wire_lock_summary){.path = path, .kind = kind};
		s->query.work += ROW_WORK + path.size / 4;
	}
	return &all->rows[all->count - 1];
}

static enum wire_lock_kind kind_of(enum slot_group group)
{
	return group == SLOT_GROUP_SEMAPHORE ? WIRE_KIND_SEMAPHORE
	       : group == SLOT_GROUP_SHARDS  ? WIRE_KIND_SHARDS
					     : WIRE_KIND_LOCK;
}

/* Returns the row of the lock's group, unless that group is above the searched path. */
static struct wire_lock_summary *row_of_lock(struct search *s, struct bytes path, bool is_ephemeral)
{
	const struct bytes parent = path_directory(path);
	const enum slot_group group = slot_group_by_name(path);

	if (path.size == s->query.path.size)
		return row_for(s, path, WIRE_KIND_LOCK);
	if (group != SLOT_GROUP_NONE && group == cell_slot_group(s->master->cell, parent))
		return row_for(s, parent, kind_of(group));
	if (parent.size > s->query.path.size && job_of_name(path_base_name(path)) != 0 &&
	    batch_of_name(path_base_name(parent)) != 0)
		return row_for(s, path_directory(parent), WIRE_KIND_QUEUE);
	return is_ephemeral ? row_for(s, parent, WIRE_KIND_KEYS) : row_for(s, path, WIRE_KIND_LOCK);
}

static void count_hold(const struct search *s, struct wire_lock_summary *row, int64_t from_unix_ms,
		       int64_t to_unix_ms)
{
	row->holds++;
	row->held_ms += time_later(to_unix_ms - time_later(from_unix_ms, s->query.since_unix_ms),
				   0);
	row->longest_hold_ms = time_later(row->longest_hold_ms, to_unix_ms - from_unix_ms);
}

static void count_waiters(const struct search *s, struct wire_lock_summary *row, uint32_t count,
			  int64_t since_unix_ms, bool are_standbys)
{
	const int64_t waited_ms = s->in->at->wall_unix_ms - since_unix_ms;

	row->waiters += count;
	row->longest_wait_ms = time_later(row->longest_wait_ms, waited_ms);
	if (are_standbys)
		row->standbys += count;
	else
		row->longest_blocked_ms = time_later(row->longest_blocked_ms, waited_ms);
}

static void take_lock(struct hold_search *query, const struct node *n)
{
	struct search *s = (struct search *)query;
	const struct lock *l = n->lock;
	const struct bytes path = output_alias(s->master, n->path, n->instance);
	struct wire_lock_summary *row = row_of_lock(s, path, n->ephemeral);
	uint32_t steps = 0;
	const uint32_t standbys = cell_standby_count(s->master->cell, n, &steps);

	query->work += l->holder_count / 8 + steps;
	row->election = row->kind == WIRE_KIND_LOCK && cell_lock_has_leader(s->master->cell, n);
	row->directory = row->kind == WIRE_KIND_LOCK && n->kind == NODE_DIRECTORY;
	row->locks++;
	row->holders += l->holder_count;
	for (uint32_t i = 0; i < l->holder_count; i++)
		count_hold(s, row, lock_holder_at(l, i)->since_unix_ms, s->in->at->wall_unix_ms);
	if (standbys > 0)
		count_waiters(s, row, standbys, l->waiters[0].since_unix_ms, true);
	if (standbys < l->waiter_count)
		count_waiters(s, row, l->waiter_count - standbys,
			      lock_waiter_at(l, standbys)->since_unix_ms, false);
	if (row->kind == WIRE_KIND_KEYS && l->waiter_count > 0) {
		row->key = path;
		query->work += path.size / 4;
	}
}

static void take_hold(struct hold_search *query, const struct history_page *page,
		      const struct past_hold *hold)
{
	struct search *s = (struct search *)query;
	struct summaries *all = query->context;
	struct wire_lock_summary *row = page == all->page
						? &all->rows[all->count - 1]
						: row_of_lock(s, page->path, page->acl_hash != 0);

	all->page = page;
	count_hold(s, row, hold->since_unix_ms, hold->ended_unix_ms);
}

static void take_line(struct search *s, const struct line *l)
{
	const struct summaries *all = s->query.context;
	const struct node *n;

	s->query.work += 2 + l->path.size / 4;
	/* Only a bucket with a thousand deliberately colliding paths can fill the page. */
	if (l->waiters.count == 0 || !search_covers(&s->query, l->path) || all->count == ROWS_MAX ||
	    s->query.work > UINT64_C(4) * SEARCH_WORK_MAX)
		return;
	n = cell_node_at(s->master->cell, l->path);
	if (n == NULL || (s->query.may_see != NULL && !s->query.may_see(&s->query, n)))
		return;
	count_waiters(s,
		      row_for(s, l->path,
			      l->kind == LINE_OF_JOBS ? WIRE_KIND_QUEUE : WIRE_KIND_SEMAPHORE),
		      (uint32_t)l->waiters.count,
		      line_waiter_since_unix_ms(s->master, s->in->at, line_first(&l->waiters)),
		      l->kind == LINE_OF_JOBS);
}

/* Counts with the bits reversed. In that order, no entry is skipped or repeated if the hash table
 * doubles between two calls. Returns 0 after the last bucket. */
static uint64_t bucket_after(uint64_t bucket, uint64_t bucket_count)
{
	uint64_t bit = bucket_count / 2;

	for (; (bucket & bit) != 0; bit /= 2)
		bucket ^= bit;
	return bucket | bit;
}

/* Visits the semaphores or queues in one hash bucket, and returns the next position. */
static uint64_t lines_search(struct search *s, enum line_kind kind)
{
	const struct line *first = s->master->lines.by_path[kind];
	const UT_hash_table *table;
	uint64_t bucket;

	if (first == NULL)
		return 0;
	table = first->hh.tbl;
	bucket = s->position % table->num_buckets;
	s->query.work++;
	for (UT_hash_handle *h = table->buckets[bucket].hh_head; h != NULL; h = h->hh_next)
		take_line(s, ELMT_FROM_HH(table, h));
	return bucket_after(bucket, table->num_buckets);
}

void summaries_reply(struct master *m, const struct inbound *in, struct bytes path)
{
	struct reply out = {.kind = MESSAGE_LIST_LOCKS,
			    .revision = cell_meta(m->cell)->revision.n,
			    .list_locks = {.now_unix_ms = in->at->wall_unix_ms,
					   .inspection_version = WIRE_INSPECTION_VERSION,
					   .master_since_unix_ms = master_since_unix_ms(m,
											in->at)}};
	const struct node *n = path.size > 0 ? cell_node_at(m->cell, path) : NULL;
	struct summaries all = {0};
	struct search s = {
		.query = {.path = path.size > 0 ? output_alias(m, path, n != NULL ? n->instance : 0)
						: bytes_of_text("/"),
			  .scope = SEARCH_BELOW,
			  .since_unix_ms = in->r->list_locks.since_unix_ms,
			  .until_unix_ms = INT64_MAX,
			  .take_lock = take_lock,
			  .take_hold = take_hold,
			  .context = &all},
		.master = m,
		.in = in,
	};
	struct wire_lock_summary *rows;

	if (!search_begin(&s, in->r->list_locks.cursor))
		return;
	all.rows = mem_alloc(ROWS_MAX * sizeof(*all.rows));
	while (s.phase < PHASE_LOCKS && s.query.work < SEARCH_WORK_MAX)
		search_advance(&s, lines_search(&s, s.phase == PHASE_QUEUES ? LINE_OF_JOBS
									    : LINE_OF_SLOTS));
	out.list_locks.next_cursor = search_continue(&s);
	rows = output_alloc(m, all.count * sizeof(*rows));
	for (uint32_t i = 0; i < all.count; i++) {
		rows[i] = all.rows[i];
		rows[i].path = output_path(m, rows[i].path);
		if (rows[i].key.size > 0)
			rows[i].key = output_path(m, rows[i].key);
	}
	free(all.rows);
	out.list_locks.summaries = rows;
	out.list_locks.summary_count = all.count;
	out.list_locks.complete_after_unix_ms = cell_history_limits(m->cell).holds == 0
							? in->at->wall_unix_ms
							: s.query.complete_after_unix_ms;
	reply_with(m, in->call, true, &out);
}
