#include "inspect.h"

#include <string.h>

#include "base/check.h"

#define PAGE 256
#define HOLDERS_LISTED_MAX 256
/* Enough for a lock with as many holders and waiters as there may be. */
#define PARTY_PAGES_MAX 1024

/* ---- many locks ----------------------------------------------------------------------------- */

static int page_visit(struct lock_walk *w, const struct reply *page, struct bytes after_path)
{
	int status = 0;

	w->now_unix_ms = page->list_locks.now_unix_ms;
	w->has_details = page->list_locks.inspection_version > 0;
	for (uint32_t i = 0; status == 0 && i < page->list_locks.count; i++) {
		const struct wire_lock_status *l = &page->list_locks.locks[i];

		/* An older master knows neither `awaited` nor `after_path`, and it may have taken
		 * over since the first page. */
		if ((w->awaited && l->waiter_count == 0) || bytes_compare(l->path, after_path) <= 0)
			continue;
		w->count++;
		status = w->visit(w, l);
	}
	return status;
}

int locks_walk(const struct cli *c, struct chubby_operator *o, struct lock_walk *w)
{
	struct request r = {.kind = MESSAGE_LIST_LOCKS,
			    .list_locks = {.path = bytes_of_text(w->path != NULL ? w->path : ""),
					   .all = w->all,
					   .awaited = w->awaited,
					   .session = w->session,
					   .limit = PAGE}};
	char *after_path = NULL, *cursor = NULL;
	bool goes_on = true;
	int status = 0;

	while (status == 0 && goes_on) {
		struct reply page = {0};
		struct arena arena;

		r.list_locks.by_path = r.list_locks.after == 0;
		status = operator_ask(c, o, &r, &arena, &page);
		if (status == 0)
			status = page_visit(w, &page, r.list_locks.after_path);
		goes_on = page.list_locks.next != 0 || page.list_locks.next_path.size > 0 ||
			  page.list_locks.next_cursor.size > 0;
		free(cursor);
		cursor = bytes_to_text(page.list_locks.next_cursor);
		r.list_locks.cursor = (struct bytes){(const uint8_t *)cursor,
						     page.list_locks.next_cursor.size};
		r.list_locks.after = page.list_locks.next;
		if (page.list_locks.next_path.size > 0) {
			free(after_path);
			after_path = bytes_to_text(page.list_locks.next_path);
			r.list_locks.after_path = bytes_of_text(after_path);
		}
		arena_release(&arena);
	}
	free(after_path);
	free(cursor);
	return status;
}

/* ---- one whole lock ------------------------------------------------------------------------- */

/* The pages of one lock so far. */
struct gathering {
	struct arena *arena;
	struct whole_lock lock;
	struct wire_lock_party *parties; /* owned; the holders, then the waiters */
	uint32_t count, holder_count, pages;
};

void lock_arena_init(struct arena *a)
{
	arena_init(a, SIZE_MAX / 2);
}

static void *kept(struct arena *a, const void *data, size_t size_bytes)
{
	void *copy;

	if (size_bytes == 0)
		return NULL;
	copy = arena_alloc(a, size_bytes);
	CHECK(copy != NULL);
	return memcpy(copy, data, size_bytes);
}

static struct bytes text_kept(struct arena *a, struct bytes text)
{
	return (struct bytes){kept(a, text.data, text.size), text.size};
}

static void parties_add(struct gathering *g, const struct wire_lock_party *more, uint32_t count)
{
	g->parties = mem_realloc_array(g->parties, g->count + count, sizeof(*g->parties));
	for (uint32_t i = 0; i < count; i++) {
		struct wire_lock_party *p = &g->parties[g->count++];

		*p = more[i];
		p->principal = text_kept(g->arena, p->principal);
		p->host = text_kept(g->arena, p->host);
		p->command = text_kept(g->arena, p->command);
		p->owner = text_kept(g->arena, p->owner);
		p->awaited_path = text_kept(g->arena, p->awaited_path);
		p->within = kept(g->arena, p->within, p->within_count * sizeof(*p->within));
	}
}

static void page_add(struct gathering *g, const struct wire_lock_status *page)
{
	if (g->pages++ == 0) {
		g->lock.found = true;
		g->lock.status = *page;
		g->lock.status.path = text_kept(g->arena, page->path);
		g->lock.status.next_parties = BYTES_NONE;
	}
	parties_add(g, page->holders, page->holder_count);
	parties_add(g, page->waiters, page->shown_waiter_count);
	g->holder_count += page->holder_count;
}

static struct whole_lock gathering_end(struct gathering *g)
{
	struct wire_lock_status *l = &g->lock.status;

	l->holders = kept(g->arena, g->parties, g->count * sizeof(*g->parties));
	l->holder_count = g->holder_count;
	l->waiters = g->count > 0 ? l->holders + g->holder_count : NULL;
	l->shown_waiter_count = g->count - g->holder_count;
	/* The queue may have changed between the pages. */
	if (g->pages > 1 && g->pages < PARTY_PAGES_MAX)
		l->waiter_count = l->shown_waiter_count;
	free(g->parties);
	return g->lock;
}

/* Takes the lock from an answer, and prepares the next request. Returns false if there is none. A
 * master of an earlier version does not know `one`, and lists all that is below the node too. */
static bool answer_take(struct gathering *g, const struct reply *answer, struct request *r)
{
	g->lock.revision = answer->revision;
	g->lock.has_details = answer->list_locks.inspection_version > 0;
	g->lock.master_since_unix_ms = answer->list_locks.master_since_unix_ms;
	for (uint32_t i = 0; i < answer->list_locks.count; i++) {
		const struct wire_lock_status *l = &answer->list_locks.locks[i];

		if (!same_node(l->path, r->list_locks.path))
			continue;
		page_add(g, l);
		g->lock.now_unix_ms = answer->list_locks.now_unix_ms;
		r->list_locks.after_parties = text_kept(g->arena, l->next_parties);
		return l->next_parties.size > 0 && g->pages < PARTY_PAGES_MAX;
	}
	r->list_locks.after = answer->list_locks.next;
	return r->list_locks.after != 0 && !g->lock.found;
}

int lock_fetch(const struct cli *c, struct chubby_operator *o, struct bytes path,
	       struct arena *arena, struct whole_lock *ret_lock)
{
	struct request r = {.kind = MESSAGE_LIST_LOCKS,
			    .list_locks = {.path = path, .all = true, .one = true, .limit = PAGE}};
	struct gathering g = {.arena = arena};
	bool goes_on = true;
	int status = 0;

	while (goes_on) {
		struct reply answer = {0};
		struct arena of_answer;

		status = operator_ask(c, o, &r, &of_answer, &answer);
		goes_on = status == 0 && answer_take(&g, &answer, &r);
		arena_release(&of_answer);
	}
	*ret_lock = gathering_end(&g);
	return status;
}

int lock_complete(const struct cli *c, struct chubby_operator *o, const struct wire_lock_status *l,
		  struct arena *arena, struct whole_lock *ret_lock)
{
	struct gathering g = {.arena = arena};

	if (l->shown_waiter_count < l->waiter_count || l->holder_count >= HOLDERS_LISTED_MAX)
		return lock_fetch(c, o, l->path, arena, ret_lock);
	page_add(&g, l);
	*ret_lock = gathering_end(&g);
	return 0;
}
