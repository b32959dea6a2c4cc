/* Answers questions about the history of one path. */
#include "cell/history.h"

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

uint32_t cell_history_find(const struct cell *c, const struct history_query *q, uint32_t limit,
			   struct past_hold *ret_holds)
{
	const struct path_history *of = history_is_kept(c) ? path_history_find(c, q->path) : NULL;
	const struct page_entry *p = of != NULL ? TAILQ_LAST(&of->pages, page_list) : NULL;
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

struct history_reach cell_history_reach(const struct cell *c, const struct history_query *q)
{
	const struct path_history *of = path_history_find(c, q->path);
	const struct page_entry *p = of != NULL ? TAILQ_LAST(&of->pages, page_list) : NULL;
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
	return reach;
}

int64_t cell_history_complete_after(const struct cell *c, struct bytes path)
{
	const struct history_meta *h = &c->meta.history;
	const struct path_history *of = path_history_find(c, path);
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
