/* See by_session.h. */
#include "master/lines/by_session.h"

#include "master/lines/line.h"

/* A waiter's id outlasts its calls. Only waiters without an id are distinguished by their calls. */
static int compare_waiters(const struct line_waiter *a, const struct line_waiter *b)
{
	if (a->key.session != b->key.session)
		return a->key.session < b->key.session ? -1 : 1;
	if (a->key.id != 0 || b->key.id != 0)
		return a->key.id < b->key.id ? -1 : a->key.id > b->key.id;
	return a->call->call.n < b->call->call.n ? -1 : a->call->call.n > b->call->call.n;
}

RB_PROTOTYPE(line_waiter_tree, line_waiter, by_session, compare_waiters)
RB_GENERATE(line_waiter_tree, line_waiter, by_session, compare_waiters)

void line_index_add(struct lines *all, struct line_waiter *w)
{
	if (!w->is_try)
		CHECK(RB_INSERT(line_waiter_tree, &all->by_session, w) == NULL);
}

void line_index_remove(struct lines *all, struct line_waiter *w)
{
	if (!w->is_try)
		RB_REMOVE(line_waiter_tree, &all->by_session, w);
}

struct line_waiter *line_waiter_after(struct lines *all, struct session_id session, uint64_t id,
				      struct call_id call)
{
	struct open_call c = {.call = call};
	struct line_waiter key = {.key = {session.n, id}, .call = &c};
	struct line_waiter *w = RB_NFIND(line_waiter_tree, &all->by_session, &key);

	if (w == NULL || w->key.session != session.n)
		return NULL;
	return compare_waiters(w, &key) == 0 ? line_waiter_next(w) : w;
}

struct line_waiter *line_waiter_first(struct lines *all, struct session_id session)
{
	return line_waiter_after(all, session, 0, (struct call_id){0});
}

struct line_waiter *line_waiter_next(struct line_waiter *w)
{
	struct line_waiter *next = RB_NEXT(line_waiter_tree, NULL, w);

	return next != NULL && next->key.session == w->key.session ? next : NULL;
}

struct line_view line_view_of(const struct line_waiter *w)
{
	return (struct line_view){w->line->path, w->line->kind, (uint32_t)w->line->waiters.count};
}
