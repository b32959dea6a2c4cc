/* Searches the holds of many paths. history_search.h has the design. */
#include "cell/history_search.h"
#include "cell/history.h"
#include "cell/nodes.h"

#include "base/check.h"
#include "base/units.h"

#include <stdlib.h>
#include <string.h>

/* With more locks or pages than this, a search scans the cell instead of sorting them. */
#define INDEXED_MAX 2048
#define LOOKUP_WORK 4
#define HOLD_WORK 2

/* ---- paths ---------------------------------------------------------------------------------- */

static bool has_prefix(struct bytes text, struct bytes prefix)
{
	return text.size >= prefix.size && memcmp(text.data, prefix.data, prefix.size) == 0;
}

bool search_covers(const struct hold_search *s, struct bytes path)
{
	if (!has_prefix(path, s->path))
		return false;
	if (path.size == s->path.size)
		return true;
	if (s->scope == SEARCH_BELOW)
		return s->path.size == 1 || path.data[s->path.size] == '/';
	return s->scope == SEARCH_SLOTS && path_directory(path).size == s->path.size &&
	       slot_group_by_name(path) != SLOT_GROUP_NONE;
}

static bool is_internal(const struct cell *c, const struct hold_search *s, struct bytes path)
{
	return path.size != s->path.size && slot_group_lock_is_internal(c, path);
}

/* Returns the prefix of all paths below the searched one. */
static struct bytes prefix_below(const struct hold_search *s,
				 uint8_t ret_text[CELL_PATH_MAX_BYTES + 1])
{
	CHECK(s->path.size > 0 && s->path.size <= CELL_PATH_MAX_BYTES);
	memcpy(ret_text, s->path.data, s->path.size);
	ret_text[s->path.size] = '/';
	return (struct bytes){ret_text, s->path.size + (s->path.size > 1)};
}

/* The visible locks or pages that an index has yielded. Hidden ones never become a position. */
struct candidates {
	uint32_t count;
	struct candidate {
		uint64_t position;
		const void *item;
	} all[INDEXED_MAX];
};

static int by_position(const void *left, const void *right)
{
	const struct candidate *a = left, *b = right;

	return a->position < b->position ? -1 : a->position > b->position;
}

static bool has_room(const struct hold_search *s, const struct candidates *found)
{
	return found->count < INDEXED_MAX && s->work < SEARCH_WORK_MAX;
}

/* ---- locks in use --------------------------------------------------------------------------- */

static bool lock_matches(const struct cell *c, struct hold_search *s, const struct node *n)
{
	uint8_t text[CELL_PATH_MAX_BYTES];
	struct bytes path;

	s->work += LOOKUP_WORK;
	if (n == NULL || n->lock == NULL || !lock_is_in_use(n->lock))
		return false;
	s->work += n->path.size / 4;
	path = path_alias(n->path, n->instance, text);
	return search_covers(s, path) && !is_internal(c, s, path) &&
	       (s->may_see == NULL || s->may_see(s, n));
}

static bool locks_gather(const struct cell *c, struct hold_search *s, struct candidates *found)
{
	uint8_t text[CELL_PATH_MAX_BYTES + 1];
	const struct bytes below = prefix_below(s, text);
	const struct node *n = cell_node_shown_at(c, s->path);

	if (lock_matches(c, s, n))
		found->all[found->count++] = (struct candidate){n->instance, n};
	for (n = cell_used_lock_after(c, below, false); n != NULL && has_prefix(n->path, below);
	     n = cell_used_lock_after(c, n->path, false)) {
		if (!has_room(s, found))
			return false;
		if (lock_matches(c, s, n))
			found->all[found->count++] = (struct candidate){n->instance, n};
	}
	qsort(found->all, found->count, sizeof(found->all[0]), by_position);
	return true;
}

uint64_t cell_search_locks(const struct cell *c, struct hold_search *s, uint64_t position)
{
	struct candidates found = {0};
	const struct node *n;

	if (position == 0 && locks_gather(c, s, &found)) {
		for (uint32_t i = 0; i < found.count; i++) {
			s->take_lock(s, found.all[i].item);
			if (s->work >= SEARCH_WORK_MAX && i + 1 < found.count)
				return found.all[i].position;
		}
		return 0;
	}
	while ((n = cell_locked_after(c, position)) != NULL) {
		position = n->instance;
		if (lock_matches(c, s, n))
			s->take_lock(s, n);
		if (s->work >= SEARCH_WORK_MAX)
			return position;
	}
	return 0;
}

/* ---- the history ---------------------------------------------------------------------------- */

static void note_gap(struct hold_search *s, int64_t until_unix_ms)
{
	s->complete_after_unix_ms = time_later(s->complete_after_unix_ms, until_unix_ms);
}

/* Returns the lowest token that the caller may see in this page; UINT64_MAX: none. As in a query
 * for one path, the holds of an earlier node are visible only if it had the same ACLs. */
static uint64_t first_visible_token(const struct cell *c, struct hold_search *s,
				    const struct page_entry *p)
{
	const struct node *n, *nearest;

	if (s->may_see == NULL)
		return 0;
	s->work += LOOKUP_WORK + p->page.path.size / 4;
	n = cell_node_shown_at(c, p->page.path);
	nearest = n != NULL ? n : cell_node_nearest(c, p->page.path);
	if (!s->may_see(s, nearest))
		return UINT64_MAX;
	if (p->page.acl_hash == history_acl_hash(nearest))
		return 0;
	return n != NULL && p->last.ended.n >= n->instance ? n->instance : UINT64_MAX;
}

/* Also notes what the page's path has lost to the retention limits. */
static bool page_matches(const struct cell *c, struct hold_search *s, const struct page_entry *p,
			 uint64_t *ret_first_token)
{
	const int64_t gap_unix_ms = TAILQ_FIRST(&p->of->pages)->page.complete_after_unix_ms;
	const bool overlaps = p->to_unix_ms >= s->since_unix_ms &&
			      p->from_unix_ms <= s->until_unix_ms;

	s->work += LOOKUP_WORK;
	if ((!overlaps && gap_unix_ms <= s->complete_after_unix_ms) ||
	    !search_covers(s, p->page.path))
		return false;
	s->work += p->page.path.size / 4;
	if (is_internal(c, s, p->page.path))
		return false;
	*ret_first_token = first_visible_token(c, s, p);
	if (*ret_first_token == UINT64_MAX)
		return false;
	note_gap(s, gap_unix_ms);
	return overlaps;
}

static bool end_matches(const struct hold_search *s, const struct past_hold *h)
{
	return (!s->abnormal && !s->failed) || (s->abnormal && !hold_is_normal(h)) ||
	       (s->failed && hold_report_is_failure(hold_report_unpack(h->report)));
}

static void page_search(const struct cell *c, struct hold_search *s, const struct page_entry *p)
{
	struct past_hold holds[HISTORY_PAGE_HOLDS_MAX];
	uint64_t first_token;

	if (!page_matches(c, s, p, &first_token) ||
	    (s->abnormal && !s->failed && p->abnormal_count == 0))
		return;
	for (uint32_t i = holds_read(p->page.holds, holds); i > 0; i--) {
		const struct past_hold *h = &holds[i - 1];

		s->work += HOLD_WORK;
		if (h->token.n >= first_token && h->ended_unix_ms >= s->since_unix_ms &&
		    h->since_unix_ms <= s->until_unix_ms && end_matches(s, h))
			s->take_hold(s, &p->page, h);
	}
}

static bool path_gather(const struct cell *c, struct hold_search *s, const struct path_history *of,
			struct candidates *found)
{
	uint64_t first_token;

	for (const struct page_entry *p = TAILQ_FIRST(&of->pages); p != NULL;
	     p = TAILQ_NEXT(p, in_path)) {
		if (!has_room(s, found))
			return false;
		if (page_matches(c, s, p, &first_token))
			found->all[found->count++] = (struct candidate){p->page.first, p};
	}
	return true;
}

static bool pages_gather(const struct cell *c, struct hold_search *s, struct candidates *found)
{
	uint8_t text[CELL_PATH_MAX_BYTES + 1];
	const struct bytes below = prefix_below(s, text);
	const struct path_history *of;

	for (of = path_history_from(c, s->path, SERIES_RECENT);
	     of != NULL && bytes_equal(of->path, s->path);
	     of = path_history_from(c, of->path, of->series + 1)) {
		if (!path_gather(c, s, of, found))
			return false;
	}
	for (of = path_history_from(c, below, SERIES_END);
	     of != NULL && has_prefix(of->path, below);
	     of = path_history_from(c, of->path, of->series + 1)) {
		if (!path_gather(c, s, of, found))
			return false;
	}
	qsort(found->all, found->count, sizeof(found->all[0]), by_position);
	return true;
}

uint64_t cell_search_holds(const struct cell *c, struct hold_search *s, uint64_t position)
{
	struct candidates found = {0};
	const struct page_entry *p;

	/* A path that has lost all its pages may have been anywhere. */
	note_gap(s,
		 cell_history_complete_after(c, s->scope == SEARCH_EXACT ? s->path : BYTES_NONE));
	if (!history_is_kept(c))
		return 0;
	if (position == 0 && pages_gather(c, s, &found)) {
		for (uint32_t i = found.count; i > 0; i--) {
			page_search(c, s, found.all[i - 1].item);
			if (s->work >= SEARCH_WORK_MAX && i > 1)
				return found.all[i - 1].position;
		}
		return 0;
	}
	while ((p = page_before(c, position != 0 ? position : UINT64_MAX)) != NULL) {
		position = p->page.first;
		page_search(c, s, p);
		if (s->work >= SEARCH_WORK_MAX)
			return position;
	}
	return 0;
}
