/* Answers questions about the history of one path. */
#include "cell/history.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>

static const struct page_entry *last_page(const struct cell *c, struct bytes path,
					  enum history_series series)
{
	const struct path_history *of = path_history_find(c, path, series);

	return of != NULL ? TAILQ_LAST(&of->pages, page_list) : NULL;
}

static bool has_same_acl(const struct page_entry *p, const struct history_query *q)
{
	return q->acl_hash != 0 && p->page.acl_hash == q->acl_hash;
}

static bool page_may_match(const struct page_entry *p, const struct history_query *q)
{
	return p->page.first < q->before && p->to_unix_ms >= q->since_unix_ms &&
	       p->from_unix_ms <= q->until_unix_ms &&
	       (p->last.ended.n >= q->instance || has_same_acl(p, q));
}

static bool matches(const struct past_hold *hold, const struct history_query *q)
{
	return hold->number < q->before && hold->ended.n < q->ended_before.n &&
	       hold->ended_unix_ms >= q->since_unix_ms && hold->since_unix_ms <= q->until_unix_ms;
}

/* Searches one series backwards from its last page. */
static uint32_t series_find(const struct page_entry *p, const struct history_query *q,
			    uint32_t limit, struct past_hold *ret_holds)
{
	uint32_t count = 0;

	for (; p != NULL && count < limit; p = TAILQ_PREV(p, page_list, in_path)) {
		const struct page_entry *earlier = TAILQ_PREV(p, page_list, in_path);
		struct past_hold holds[HISTORY_PAGE_HOLDS_MAX];

		if (!page_may_match(p, q) ||
		    (earlier != NULL && earlier->last.ended.n >= q->ended_before.n))
			continue;
		for (uint32_t i = holds_read(p->page.holds, holds); i > 0 && count < limit; i--) {
			if (matches(&holds[i - 1], q) &&
			    (holds[i - 1].token.n >= q->instance || has_same_acl(p, q)))
				ret_holds[count++] = holds[i - 1];
		}
	}
	return count;
}

static int newest_first(const void *left, const void *right)
{
	const struct past_hold *a = left, *b = right;

	return a->number > b->number ? -1 : a->number < b->number;
}

uint32_t cell_history_find(const struct cell *c, const struct history_query *q, uint32_t limit,
			   struct past_hold *ret_holds)
{
	struct past_hold *retained;
	uint32_t count, room, more = 0;

	if (!history_is_kept(c))
		return 0;
	count = series_find(last_page(c, q->path, SERIES_RECENT), q, limit, ret_holds);
	room = limit - count;
	if (room == 0 || RB_EMPTY(&c->history->retained_by_age))
		return count;
	/* Retained holds are older than all recent ones, but their two series interleave. */
	retained = mem_realloc_array(NULL, (size_t)2 * room, sizeof(*retained));
	for (enum history_series s = SERIES_ABNORMAL; s < SERIES_END; s++)
		more += series_find(last_page(c, q->path, s), q, room, retained + more);
	qsort(retained, more, sizeof(*retained), newest_first);
	more = more < room ? more : room;
	memcpy(ret_holds + count, retained, more * sizeof(*retained));
	free(retained);
	return count + more;
}

struct history_reach cell_history_reach(const struct cell *c, const struct history_query *q)
{
	const struct page_entry *p = last_page(c, q->path, SERIES_RECENT);
	struct history_reach reach = {0};
	int64_t admitted_unix_ms = INT64_MAX;

	for (; p != NULL; p = TAILQ_PREV(p, page_list, in_path)) {
		if (has_same_acl(p, q)) {
			reach.adds_holds = true;
			admitted_unix_ms = p->from_unix_ms;
		} else if (reach.complete_after_unix_ms == 0) {
			/* Shared holds can overlap a change of the ACL. */
			reach.complete_after_unix_ms = admitted_unix_ms > p->to_unix_ms
							       ? admitted_unix_ms
							       : p->to_unix_ms;
		}
	}
	for (p = last_page(c, q->path, SERIES_ABNORMAL); p != NULL && !reach.adds_holds;
	     p = TAILQ_PREV(p, page_list, in_path))
		reach.adds_holds = has_same_acl(p, q);
	return reach;
}

int64_t cell_history_complete_after(const struct cell *c, struct bytes path)
{
	const struct history_meta *h = &c->meta.history;
	const struct path_history *of = path_history_find(c, path, SERIES_RECENT);
	const int64_t after_unix_ms = of != NULL
					      ? TAILQ_FIRST(&of->pages)->page.complete_after_unix_ms
					      : h->forgotten_unix_ms;

	/* No hold has ended since the last entry. */
	if (!history_is_kept(c) || h->began_unix_ms == 0)
		return c->meta.wall_unix_ms;
	return after_unix_ms > h->began_unix_ms || h->began_unix_ms == HISTORY_SINCE_EVER
		       ? after_unix_ms
		       : h->began_unix_ms;
}
