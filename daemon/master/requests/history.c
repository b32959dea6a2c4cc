/* Answers who has held a lock, and sets the limits of that history. The cell keeps it. */
#include "master/master_internal.h"
#include "master/requests/history_search.h"
#include "master/inspect/since.h"
#include "master/access/handle.h"

#define PAGE_MAX 256u
#define RUNNING_MAX 256u

_Static_assert((PAGE_MAX + RUNNING_MAX) *
			       (160 + 4ul * CELL_TEXT_MAX_BYTES + CELL_REASON_MAX_BYTES) <
		       WIRE_MESSAGE_MAX_BYTES,
	       "a page is bounded by its count");
_Static_assert((int)HOLD_RELEASED == WIRE_HOLD_RELEASED &&
		       (int)HOLD_RESTORED == WIRE_HOLD_RESTORED &&
		       (int)HOLD_TIMED_OUT == WIRE_HOLD_TIMED_OUT &&
		       (int)HOLD_DIED == WIRE_HOLD_DIED,
	       "the ends of holds have the same numbers");

static bool has_history(struct master *m, const struct inbound *in)
{
	if (cell_meta(m->cell)->format >= CELL_FORMAT_HISTORY)
		return true;
	reply_error(m, in->call, in->r->kind, ERROR_UNIMPLEMENTED,
		    "this cell keeps a history only after `chubby upgrade finish`");
	return false;
}

/* ---- reading ------------------------------------------------------------------------------- */

/* Adds the holds that are running, the latest first. */
static void add_running(struct master *m, const struct lock *l, const struct history_query *q,
			struct wire_hold *holds, struct reply *out)
{
	const int64_t now_unix_ms = out->history.now_unix_ms;
	struct wire_hold running = {.waiter_count = l->waiter_count};

	if (l->waiter_count > 0 && l->waiters[0].since_unix_ms < now_unix_ms)
		running.longest_wait_ms = now_unix_ms - l->waiters[0].since_unix_ms;
	for (uint32_t i = l->holder_count; i > 0; i--) {
		if (lock_holder_at(l, i - 1)->since_unix_ms > q->until_unix_ms)
			continue;
		if (out->history.count == RUNNING_MAX) {
			out->history.more_running++;
			continue;
		}
		running.who = lock_party_at(m, l, i - 1);
		holds[out->history.count++] = running;
	}
}

static void add_holds(struct master *m, const struct request *r, const struct history_query *q,
		      const struct node *n, struct reply *out)
{
	const uint32_t limit = r->history.limit == 0 || r->history.limit > PAGE_MAX
				       ? PAGE_MAX
				       : r->history.limit;
	struct wire_hold *holds = output_alloc(m, (RUNNING_MAX + limit) * sizeof(*holds));
	struct past_hold *past = output_alloc(m, (limit + 1) * sizeof(*past));
	const uint32_t found = cell_history_find(m->cell, q, limit + 1, past);

	if (n != NULL && n->lock != NULL && r->history.before == 0 &&
	    r->history.before_revision == 0)
		add_running(m, n->lock, q, holds, out);
	for (uint32_t i = 0; i < found && i < limit; i++)
		holds[out->history.count++] = hold_shown(m, &past[i]);
	out->history.holds = holds;
	out->history.next = found > limit ? past[limit - 1].number : 0;
	out->history.complete_after_unix_ms = cell_history_complete_after(m->cell, q->path);
}

/*
 * Restricts the query to what a caller without the role may see; returns false if that is nothing.
 * An earlier node of the path may have had a stricter ACL. So its holds are shown only if it was
 * ephemeral, and had the ACLs that admit the caller now: those of the node `n`, or, if there is
 * none, those that a new node would inherit.
 */
static bool query_restrict(struct master *m, const struct inbound *in, const struct node *n,
			   struct history_query *q, int64_t *ret_visible_after_unix_ms)
{
	const struct bytes principal = in->r->principal;
	const int64_t created_unix_ms = n != NULL ? n->created_unix_ms : in->at->wall_unix_ms;
	struct history_reach reach;

	if (q->path.size == 0 || (!path_allowed(m, principal, q->path, HANDLE_READ, NULL) &&
				  !path_allowed(m, principal, q->path, HANDLE_WRITE, NULL)))
		return false;
	q->instance = n != NULL ? n->instance : UINT64_MAX;
	q->acl_hash = history_acl_hash(cell_node_nearest(m->cell, q->path));
	reach = cell_history_reach(m->cell, q);
	if (n == NULL && !reach.adds_holds)
		return false;
	*ret_visible_after_unix_ms = reach.adds_holds &&
						     reach.complete_after_unix_ms < created_unix_ms
					     ? reach.complete_after_unix_ms
					     : created_unix_ms;
	return true;
}

/* Returns false if it has answered the call with an error. */
static bool add_page(struct master *m, const struct inbound *in, const struct history_query *q,
		     const struct node *n, struct reply *out)
{
	const struct request *r = in->r;
	struct hold_search search = {.path = q->path,
				     .since_unix_ms = q->since_unix_ms,
				     .until_unix_ms = q->until_unix_ms,
				     .abnormal = r->history.abnormal,
				     .failed = r->history.failed};

	if (r->history.recursive)
		search.scope = SEARCH_BELOW;
	else if (r->history.slots && cell_slot_group(m->cell, q->path) != SLOT_GROUP_NONE)
		search.scope = SEARCH_SLOTS;
	if (search.scope != SEARCH_EXACT || search.abnormal || search.failed ||
	    r->history.cursor.size > 0)
		return holds_search(m, in, &search, out);
	add_holds(m, r, q, n, out);
	return true;
}

void history_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	const struct history_limits limits = cell_history_limits(m->cell);
	struct history_query q = {
		.before = r->history.before != 0 ? r->history.before : UINT64_MAX,
		.ended_before = {r->history.before_revision != 0 ? r->history.before_revision
								 : UINT64_MAX},
		.since_unix_ms = r->history.since_unix_ms,
		.until_unix_ms = r->history.until_unix_ms != 0 ? r->history.until_unix_ms
							       : INT64_MAX,
	};
	struct reply out = {.kind = MESSAGE_HISTORY, .revision = cell_meta(m->cell)->revision.n};
	int64_t visible_after_unix_ms = 0;
	const struct node *n;

	if (!has_history(m, in) ||
	    (r->history.path.size > 0 && !path_resolve_shown(m, in, r->history.path, &q.path)))
		return;
	n = q.path.size > 0 ? cell_node_at(m->cell, q.path) : NULL;
	if (may_look(m, r->principal)) {
		out.history.total_holds = cell_history_totals(m->cell).holds;
		out.history.total_bytes = cell_history_totals(m->cell).size_bytes;
	} else if (!query_restrict(m, in, n, &q, &visible_after_unix_ms)) {
		reply_error(m, in->call, r->kind, ERROR_PERMISSION_DENIED,
			    "a history needs the role look, or a node that you may read or lock; "
			    "without a node, you can see only recorded holds of an ephemeral lock");
		return;
	}
	q.path = output_alias(m, q.path, n != NULL ? n->instance : 0);
	out.history.now_unix_ms = in->at->wall_unix_ms;
	out.history.limits = (struct wire_history_limits){limits.holds, limits.age_ms,
							  limits.size_bytes};
	out.history.inspection_version = WIRE_INSPECTION_VERSION;
	out.history.records_reports = cell_meta(m->cell)->format >= CELL_FORMAT_REPORTS;
	out.history.master_since_unix_ms = master_since_unix_ms(m, in->at);
	if (q.path.size > 0 && !add_page(m, in, &q, n, &out))
		return;
	if (out.history.complete_after_unix_ms < visible_after_unix_ms)
		out.history.complete_after_unix_ms = visible_after_unix_ms;
	if (limits.holds == 0)
		out.history.complete_after_unix_ms = in->at->wall_unix_ms;
	reply_with(m, in->call, true, &out);
}

/* ---- limits -------------------------------------------------------------------------------- */

void set_history_limits_request(struct master *m, struct inbound *in)
{
	const struct wire_history_limits *wanted = &in->r->set_history_limits.limits;
	struct entry e = {
		.kind = ENTRY_HISTORY_LIMITS,
		.history_limits = {in->r->set_history_limits.has_holds,
				   {wanted->holds, wanted->age_ms, wanted->size_bytes}},
	};

	if (!has_history(m, in))
		return;
	if (!history_limits_are_sound(&e.history_limits.limits)) {
		reply_error(
			m, in->call, in->r->kind, ERROR_INVALID_ARGUMENT,
			"the limits are 0 to 100,000 holds of a lock, an age of a second to ten "
			"years, and a size of 64 KiB to 1 GiB");
		return;
	}
	propose_for(m, in, &e);
}

void set_history_limits_applied(struct master *m, const struct moment *at,
				const struct open_call *c, const struct result *r)
{
	struct reply out = plain_reply(m, c, r);

	out.set_history_limits.more = cell_history_has_excess(m->cell,
							      cell_meta(m->cell)->wall_unix_ms);
	reply_with(m, c->call, false, &out);
}

void history_expire(struct master *m, const struct moment *at)
{
	struct entry e = {.kind = ENTRY_HISTORY_LIMITS};

	if (cell_history_has_excess(m->cell, at->wall_unix_ms))
		m->history_batch = propose(m, at, &e);
}

void history_limits_applied(struct master *m, const struct moment *at, const struct entry *e)
{
	/* One batch follows the other, however many requests there are. */
	if (e->origin_epoch.n == m->epoch.n && e->origin_number >= m->history_batch)
		history_expire(m, at);
}
