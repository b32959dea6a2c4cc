/* The pages of the history: their indexes, how they grow and go, and how they are loaded. */
#include "cell/history.h"
#include "cell/nodes.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>

/* SQLite gives a row of more than about 1,000 bytes a further block of the file. A page stays below
 * that, unless its first hold is larger. */
#define SMALL_PAGE_BYTES 900
#define BLOCK_BYTES 4096
#define STEP_BYTES 64
/* The holds of a page end within this time, so that none stays long beyond the limit of age. */
#define PAGE_SPAN_MS (UINT64_C(3600) * 1000)

static int page_compare(const struct page_entry *a, const struct page_entry *b)
{
	return a->page.first < b->page.first ? -1 : a->page.first > b->page.first;
}

static int path_compare(const struct path_history *a, const struct path_history *b)
{
	const int order = bytes_compare(a->path, b->path);

	return order != 0 ? order : (int)a->series - (int)b->series;
}

static int age_compare(const struct page_entry *a, const struct page_entry *b)
{
	return a->last.number < b->last.number ? -1 : a->last.number > b->last.number;
}

RB_PROTOTYPE(page_tree, page_entry, by_first, page_compare)
RB_PROTOTYPE(path_tree, path_history, link, path_compare)
RB_PROTOTYPE(retained_tree, page_entry, retained_by_age, age_compare)
RB_GENERATE(retained_tree, page_entry, retained_by_age, age_compare)
RB_GENERATE(page_tree, page_entry, by_first, page_compare)
RB_GENERATE(path_tree, path_history, link, path_compare)

struct history *history_new(void)
{
	struct history *h = mem_zalloc(sizeof(*h));

	TAILQ_INIT(&h->by_age);
	return h;
}

void history_free(struct history *h)
{
	struct path_history *of;
	struct page_entry *p;

	while ((p = RB_ROOT(&h->pages)) != NULL) {
		RB_REMOVE(page_tree, &h->pages, p);
		owned_free(&p->page.holds);
		free(p);
	}
	while ((of = RB_ROOT(&h->paths)) != NULL) {
		RB_REMOVE(path_tree, &h->paths, of);
		share_leave(h, of);
		groups_leave(h, of);
		free(of);
	}
	free(h);
}

struct path_history *path_history_find(const struct cell *c, struct bytes path,
				       enum history_series series)
{
	struct path_history key;

	key.path = path;
	key.series = series;
	return RB_FIND(path_tree, &c->history->paths, &key);
}

struct page_entry *page_from(const struct cell *c, uint64_t first)
{
	struct page_entry key;

	key.page.first = first;
	return RB_NFIND(page_tree, &c->history->pages, &key);
}

struct page_entry *page_before(const struct cell *c, uint64_t first)
{
	struct page_entry *p = page_from(c, first);

	return p != NULL ? RB_PREV(page_tree, &c->history->pages, p)
			 : RB_MAX(page_tree, &c->history->pages);
}

struct page_entry *page_oldest(const struct cell *c)
{
	struct page_entry *recent = TAILQ_FIRST(&c->history->by_age), *retained;

	if (RB_EMPTY(&c->history->retained_by_age))
		return recent;
	retained = RB_MIN(retained_tree, &c->history->retained_by_age);
	return recent != NULL && age_compare(recent, retained) < 0 ? recent : retained;
}

struct path_history *path_history_from(const struct cell *c, struct bytes path, uint32_t series)
{
	struct path_history key;

	key.path = path;
	key.series = (enum history_series)series;
	return RB_NFIND(path_tree, &c->history->paths, &key);
}

struct page_entry *page_find(const struct cell *c, uint64_t first)
{
	struct page_entry *p = page_from(c, first);

	return p != NULL && p->page.first == first ? p : NULL;
}

/* ---- growing and going --------------------------------------------------------------------- */

/* Returns what the page counts for in the limit of size. That is no less than it takes in RAM, or
 * in a file whose blocks are half full. */
static uint64_t page_cost_bytes(const struct page_entry *p)
{
	const uint64_t size = p->page.path.size + p->page.holds.size;

	return 320 + 2 * size + (size > SMALL_PAGE_BYTES ? BLOCK_BYTES : 0);
}

static void page_size_add(struct cell *c, const struct page_entry *p)
{
	c->history->totals.size_bytes += page_cost_bytes(p);
	p->of->size_bytes += page_cost_bytes(p);
}

static void page_size_subtract(struct cell *c, const struct page_entry *p)
{
	c->history->totals.size_bytes -= page_cost_bytes(p);
	p->of->size_bytes -= page_cost_bytes(p);
}

/* A recent page must be the newest one. */
static void age_insert(struct history *h, struct page_entry *p)
{
	if (p->page.series == SERIES_RECENT)
		TAILQ_INSERT_TAIL(&h->by_age, p, by_age);
	else
		RB_INSERT(retained_tree, &h->retained_by_age, p);
}

static void age_remove(struct history *h, struct page_entry *p)
{
	if (p->page.series == SERIES_RECENT)
		TAILQ_REMOVE(&h->by_age, p, by_age);
	else
		RB_REMOVE(retained_tree, &h->retained_by_age, p);
}

static struct path_history *path_history_ensure(struct cell *c, struct bytes path,
						enum history_series series)
{
	struct path_history *of = path_history_find(c, path, series);

	if (of != NULL)
		return of;
	of = mem_zalloc(sizeof(*of) + path.size);
	memcpy(of + 1, path.data, path.size);
	of->path = (struct bytes){(const uint8_t *)(of + 1), path.size};
	of->series = series;
	TAILQ_INIT(&of->pages);
	RB_INSERT(path_tree, &c->history->paths, of);
	return of;
}

/* Makes a page without holds, which is in neither list yet. */
static struct page_entry *page_new(struct cell *c, struct path_history *of, uint64_t first,
				   int64_t complete_after_unix_ms)
{
	struct page_entry *p = mem_zalloc(sizeof(*p));

	p->page = (struct history_page){.first = first, .path = of->path, .series = of->series};
	if (of->series == SERIES_RECENT)
		p->page.complete_after_unix_ms = complete_after_unix_ms;
	p->of = of;
	p->from_unix_ms = INT64_MAX;
	p->to_unix_ms = INT64_MIN;
	CHECK(RB_INSERT(page_tree, &c->history->pages, p) == NULL);
	page_size_add(c, p);
	return p;
}

/* The memory of a page grows in steps, so that few releases need the allocator. */
static size_t room_for(size_t size)
{
	return (size + STEP_BYTES - 1) / STEP_BYTES * STEP_BYTES;
}

static void page_add_bytes(struct cell *c, struct page_entry *p, struct bytes more)
{
	struct bytes *holds = &p->page.holds;
	uint8_t *data = (uint8_t *)(uintptr_t)holds->data;

	if (data == NULL || room_for(holds->size + more.size) != room_for(holds->size))
		data = mem_realloc_array(data, room_for(holds->size + more.size), 1);
	page_size_subtract(c, p);
	memcpy(data + holds->size, more.data, more.size);
	*holds = (struct bytes){data, holds->size + more.size};
	page_size_add(c, p);
}

static void page_count_hold(struct cell *c, struct page_entry *p, const struct past_hold *hold)
{
	if (p->count++ == 0)
		p->first_ended_unix_ms = hold->ended_unix_ms;
	p->last = (struct hold_base){hold->number, hold->ended, hold->ended_unix_ms, hold->session};
	if (hold->since_unix_ms < p->from_unix_ms)
		p->from_unix_ms = hold->since_unix_ms;
	if (hold->ended_unix_ms > p->to_unix_ms)
		p->to_unix_ms = hold->ended_unix_ms;
	p->abnormal_count += !hold_is_normal(hold);
	p->of->abnormal_holds += !hold_is_normal(hold);
	p->of->holds++;
	c->history->totals.holds++;
}

/* A clock that has gone back closes the page too. */
static bool page_has_room(const struct page_entry *p, const struct past_hold *hold, size_t size)
{
	return p->page.path.size + p->page.holds.size + size <= SMALL_PAGE_BYTES &&
	       (uint64_t)hold->ended_unix_ms - (uint64_t)p->first_ended_unix_ms <= PAGE_SPAN_MS;
}

struct path_history *pages_append(struct cell *c, struct bytes path, enum history_series series,
				  uint64_t acl_hash, const struct past_hold *hold, bool had_page)
{
	struct path_history *of = path_history_ensure(c, path, series);
	struct page_entry *p = TAILQ_LAST(&of->pages, page_list);
	const uint32_t crowd = crowd_with_hold(c, of, hold);
	uint8_t bytes[HISTORY_PAGE_MAX_BYTES];
	const bool is_open = p != NULL && p->page.acl_hash == acl_hash &&
			     p->count < series_page_holds(c, series) && page_has_room(p, hold, 0);
	size_t size = is_open ? hold_write(hold, &p->last, bytes) : 0;

	if (is_open && page_has_room(p, hold, size)) {
		age_remove(c->history, p);
	} else {
		p = page_new(c, of, hold->number,
			     p != NULL ? p->last.ended_unix_ms : c->meta.history.forgotten_unix_ms);
		if (had_page)
			dirty_inherit(&p->row);
		TAILQ_INSERT_TAIL(&of->pages, p, in_path);
		size = hold_write(hold, &p->last, bytes);
	}
	p->page.acl_hash = acl_hash;
	p->page.crowd = crowd;
	if (p->count == 0)
		groups_join(c->history, of, hold);
	page_add_bytes(c, p, (struct bytes){bytes, size});
	page_count_hold(c, p, hold);
	age_insert(c->history, p);
	page_touch(c, &p->page, &p->row);
	share_assign(c->history, of, hold);
	return of;
}

void page_remove(struct cell *c, struct page_entry *p)
{
	struct history *h = c->history;
	struct path_history *of = p->of;

	CHECK(p == TAILQ_FIRST(&of->pages));
	TAILQ_REMOVE(&of->pages, p, in_path);
	age_remove(h, p);
	RB_REMOVE(page_tree, &h->pages, p);
	row_forget(c, ROW_PAGE, p->page.first, &p->row);
	of->holds -= p->count;
	of->abnormal_holds -= p->abnormal_count;
	h->totals.holds -= p->count;
	page_size_subtract(c, p);
	if (of->holds > 0) {
		share_update(h, of);
	} else {
		if (of->series == SERIES_RECENT &&
		    p->last.ended_unix_ms > c->meta.history.forgotten_unix_ms)
			c->meta.history.forgotten_unix_ms = p->last.ended_unix_ms;
		RB_REMOVE(path_tree, &h->paths, of);
		share_leave(h, of);
		groups_leave(h, of);
		free(of);
	}
	owned_free(&p->page.holds);
	free(p);
}

/* ---- loading and checking ------------------------------------------------------------------ */

enum error page_load(struct cell *c, const struct history_page *stored)
{
	struct past_hold holds[HISTORY_PAGE_HOLDS_MAX];
	struct page_entry *p;
	uint32_t count;

	if (stored == NULL || path_check(stored->path) != ERROR_OK ||
	    stored->series >= SERIES_END || stored->holds.size > HISTORY_PAGE_MAX_BYTES ||
	    page_find(c, stored->first) != NULL)
		return ERROR_STORAGE_CORRUPT;
	count = holds_read(stored->holds, holds);
	if (count == 0 || holds[0].number != stored->first)
		return ERROR_STORAGE_CORRUPT;
	p = page_new(c, path_history_ensure(c, stored->path, (enum history_series)stored->series),
		     stored->first, stored->complete_after_unix_ms);
	p->page.acl_hash = stored->acl_hash;
	p->page.crowd = stored->crowd;
	page_add_bytes(c, p, stored->holds);
	for (uint32_t i = 0; i < count; i++)
		page_count_hold(c, p, &holds[i]);
	p->row.hash = digest_of_page(&p->page);
	return ERROR_OK;
}

static int compare_ages(const void *left, const void *right)
{
	return age_compare(*(struct page_entry *const *)left, *(struct page_entry *const *)right);
}

static void shares_link(struct cell *c)
{
	struct path_history *of;

	RB_FOREACH(of, path_tree, &c->history->paths) {
		struct past_hold holds[HISTORY_PAGE_HOLDS_MAX];
		const uint32_t count = holds_read(TAILQ_LAST(&of->pages, page_list)->page.holds,
						  holds);

		share_assign(c->history, of, &holds[count - 1]);
		groups_join(c->history, of, &holds[0]);
	}
}

void pages_link(struct cell *c)
{
	struct page_entry **all, *p;
	size_t count = 0;

	RB_FOREACH(p, page_tree, &c->history->pages)
		count++;
	all = mem_realloc_array(NULL, count + 1, sizeof(struct page_entry *));
	count = 0;
	RB_FOREACH(p, page_tree, &c->history->pages)
		all[count++] = p;
	qsort(all, count, sizeof(struct page_entry *), compare_ages);
	for (size_t i = 0; i < count; i++) {
		age_insert(c->history, all[i]);
		TAILQ_INSERT_TAIL(&all[i]->of->pages, all[i], in_path);
	}
	free(all);
	shares_link(c);
}

const char *pages_check(const struct cell *c)
{
	struct history *h = c->history;
	struct history_totals totals = {0};
	struct page_entry *p;

	RB_FOREACH(p, page_tree, &h->pages) {
		const struct page_entry *next = TAILQ_NEXT(p, in_path);
		const struct page_entry *newer = p->page.series == SERIES_RECENT
							 ? TAILQ_NEXT(p, by_age)
							 : NULL;

		if ((next != NULL && next->page.first <= p->last.number) ||
		    (newer != NULL && age_compare(p, newer) >= 0) ||
		    (p->page.series != SERIES_RECENT &&
		     RB_FIND(retained_tree, &h->retained_by_age, p) != p))
			return "C8: pages of the history overlap";
		if (p->last.number > c->meta.history.last_number ||
		    p->last.ended.n > c->meta.revision.n)
			return "C8: a hold in the history is newer than the cell";
		totals.holds += p->count;
		totals.size_bytes += page_cost_bytes(p);
	}
	if (totals.holds != h->totals.holds || totals.size_bytes != h->totals.size_bytes)
		return "the totals of the history are not those of its pages";
	return NULL;
}
