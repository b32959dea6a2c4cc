#include "master/census.h"

#include "master/inspect/since.h"
#include "master/lines/by_session.h"
#include "master/lines/line.h"
#include "master/requests/activity.h"

static struct census_line describe(const struct master *m, const struct line *l)
{
	return (struct census_line){
		.path = l->path,
		.is_queue = l->kind == LINE_OF_JOBS,
		.waiter_count = (uint32_t)l->waiters.count,
		.longest_wait_ms = (m->session_now_ns - timers_next(&l->waiters)) / NS_PER_MS,
	};
}

/* The position is a hash bucket, because any line may be freed between two calls. When a table of N
 * buckets grows, the lines of bucket B move only to the buckets B + N, B + 2N, and so on. */
bool master_census(const struct master *m, struct census *c, uint32_t steps,
		   void (*visit)(void *context, const struct census_line *line), void *context)
{
	for (uint32_t done = 0; c->kind < LINE_KINDS && done < steps; done++) {
		const struct line *head = m->lines.by_path[c->kind];
		const UT_hash_table *table = head != NULL ? head->hh.tbl : NULL;

		if (table != NULL && c->bucket == 0)
			c->bucket_count = table->num_buckets;
		if (table == NULL || c->bucket == c->bucket_count) {
			*c = (struct census){.kind = c->kind + 1};
			continue;
		}
		for (uint32_t b = c->bucket++; b < table->num_buckets; b += c->bucket_count) {
			for (UT_hash_handle *h = table->buckets[b].hh_head; h != NULL;
			     h = h->hh_next, done++) {
				const struct line *l = ELMT_FROM_HH(table, h);
				struct census_line line;

				if (l->waiters.count == 0)
					continue;
				line = describe(m, l);
				visit(context, &line);
			}
		}
	}
	return c->kind == LINE_KINDS;
}

uint32_t master_line_waiters(struct master *m, const struct moment *at, struct bytes path,
			     bool is_queue, uint32_t first, uint32_t limit,
			     struct census_waiter *ret_waiters)
{
	const struct line *l = line_find(&m->lines, is_queue ? LINE_OF_JOBS : LINE_OF_SLOTS, path);
	const struct line_waiter *all[LINE_SHOWN_MAX];
	/* The session clock was last advanced at the previous event. */
	const int64_t lag_ms = (at->now_ns - m->last_now_ns) / NS_PER_MS;
	uint32_t count;

	if (l == NULL || l->waiters.count > LINE_SHOWN_MAX)
		return 0;
	count = line_waiters_list(m, path, all);
	for (uint32_t i = first; i < count && i - first < limit; i++)
		ret_waiters[i - first] = (struct census_waiter){
			.session = {all[i]->key.session},
			.owner = all[i]->owner,
			.since_unix_ms = line_waiter_since_unix_ms(m, at, all[i]) - lag_ms,
		};
	return count;
}

uint32_t master_line_waits_of(struct master *m, struct session_id session)
{
	uint32_t count = 0;

	for (struct line_waiter *w = line_waiter_first(&m->lines, session); w != NULL;
	     w = line_waiter_next(w))
		count++;
	return count;
}

bool master_lease_of(const struct master *m, struct session_id session,
		     struct census_lease *ret_lease)
{
	const struct lease *l;

	/* lease_find() may load the lease, but the master must change only during an event. */
	HASH_FIND(hh, m->sessions.leases, &session.n, sizeof(session.n), l);
	if (l == NULL)
		return false;
	*ret_lease = (struct census_lease){lease_overdue_ns(m, l),
					   time_later(lease_ends_at(l) - m->session_now_ns, 0)};
	return true;
}

int64_t master_lock_delay_left_ns(const struct master *m, const struct node *n)
{
	return lock_delay_left_ns(m, n);
}

const struct node *master_holder_awaits(struct master *m, const struct node *n,
					struct session_id holder, uint32_t steps)
{
	struct viewer v = {.sees_all = true,
			   .steps = ACTIVITY_STEPS_MAX - steps,
			   .rights_until = UINT64_MAX};

	return holder_awaited(m, &v, n, holder);
}

int64_t master_age_ms(const struct master *m, const struct moment *at)
{
	return at->wall_unix_ms - master_since_unix_ms(m, at);
}
