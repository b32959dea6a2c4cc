/*
 * Decides which holds outlive their page, so that a busy lock does not forget its failures.
 *
 * Every hold enters the recent series of its path. That series has no gaps, so it alone determines
 * from when on the history is complete. When its first page is removed, some of the page's holds
 * are retained: they move to the path's abnormal or normal series.
 *
 * Half of the limit on holds is reserved for a path's newest abnormal holds, and a quarter for its
 * newest normal ones. Holds are retained only if the recent series has too few of their kind. So a
 * lock without failures retains nothing, and a crash loop does not erase the last successes.
 *
 * Only abnormal holds are retained when the history lacks space, and none when they are too old.
 * Claims of one-off names are then not retained, because many programs let them expire by design.
 */
#include "cell/history.h"

#include <string.h>

#define ABNORMAL_DIVISOR 2
#define NORMAL_DIVISOR 4
/* Pages are removed as a whole, so a retained page must be a small part of the limit. */
#define PAGE_DIVISOR 16
/* Retaining this many holds is about as much work as removing a page. */
#define HOLDS_PER_WORK 2

uint32_t series_page_holds(const struct cell *c, enum history_series series)
{
	const uint32_t holds = cell_history_limits(c).holds / PAGE_DIVISOR;

	if (series == SERIES_RECENT || holds > HISTORY_PAGE_HOLDS_MAX)
		return HISTORY_PAGE_HOLDS_MAX;
	return holds > 0 ? holds : 1;
}

/* Returns how many holds the series may have beside so many recent holds of its kind. */
static uint32_t room_of(const struct cell *c, enum history_series series, uint32_t recent)
{
	const uint32_t limit = cell_history_limits(c).holds;
	const uint32_t reserved = limit /
				  (series == SERIES_ABNORMAL ? ABNORMAL_DIVISOR : NORMAL_DIVISOR);

	return c->meta.format >= CELL_FORMAT_SERIES && reserved > recent ? reserved - recent : 0;
}

/* Removes a recent page, and retains those of its holds for which there is room. */
static int32_t page_thin(struct cell *c, struct page_entry *p, bool retains_normal)
{
	const struct path_history *of = p->of;
	const uint32_t later_abnormal = of->abnormal_holds - p->abnormal_count;
	const uint32_t later_normal = of->holds - p->count - later_abnormal;
	const uint32_t room[SERIES_END] = {
		[SERIES_ABNORMAL] = room_of(c, SERIES_ABNORMAL, later_abnormal),
		[SERIES_NORMAL] = retains_normal ? room_of(c, SERIES_NORMAL, later_normal) : 0};
	uint32_t left[SERIES_END] = {[SERIES_ABNORMAL] = p->abnormal_count,
				     [SERIES_NORMAL] = p->count - p->abnormal_count};
	uint8_t path[CELL_PATH_MAX_BYTES], bytes[HISTORY_PAGE_MAX_BYTES];
	struct past_hold holds[HISTORY_PAGE_HOLDS_MAX];
	struct history_page page = p->page;
	uint32_t count = 0;
	int32_t retained = 0;

	if ((room[SERIES_ABNORMAL] > 0 && left[SERIES_ABNORMAL] > 0) ||
	    (room[SERIES_NORMAL] > 0 && left[SERIES_NORMAL] > 0)) {
		page.path.data = memcpy(path, page.path.data, page.path.size);
		page.holds.data = memcpy(bytes, page.holds.data, page.holds.size);
		count = holds_read(page.holds, holds);
	}
	/* A retained page may get the key of this one, so this one goes first. */
	page_remove(c, p);
	for (uint32_t i = 0; i < count; i++) {
		const enum history_series to = hold_is_normal(&holds[i]) ? SERIES_NORMAL
									 : SERIES_ABNORMAL;

		if (left[to]-- > room[to])
			continue;
		if (!retains_normal && page.crowd >= CROWD_FIRST && holds[i].end == HOLD_TIMED_OUT)
			continue;
		pages_append(c, page.path, to, page.acl_hash, &holds[i], i == 0);
		retained++;
	}
	return 1 + retained / HOLDS_PER_WORK;
}

int32_t series_yield(struct cell *c, struct page_entry *p)
{
	if (p->page.series == SERIES_RECENT)
		return page_thin(c, p, false);
	page_remove(c, p);
	return 1;
}

/* Returns the page that the path loses next, and adds up the holds of all its series. */
static struct page_entry *page_to_trim(const struct cell *c, const struct path_history *recent,
				       uint32_t *ret_holds)
{
	struct page_entry *p = TAILQ_FIRST(&recent->pages);

	*ret_holds = recent->holds;
	if (RB_EMPTY(&c->history->retained_by_age))
		return p;
	for (enum history_series s = SERIES_ABNORMAL; s < SERIES_END; s++) {
		const struct path_history *of = path_history_find(c, recent->path, s);
		const uint32_t of_kind = s == SERIES_ABNORMAL
						 ? recent->abnormal_holds
						 : recent->holds - recent->abnormal_holds;

		if (of == NULL)
			continue;
		*ret_holds += of->holds;
		if (of->holds > room_of(c, s, of_kind))
			p = TAILQ_FIRST(&of->pages);
	}
	return p;
}

void series_trim(struct cell *c, struct path_history *recent, int32_t work)
{
	const uint32_t limit = cell_history_limits(c).holds;

	while (work > 0) {
		uint32_t holds;
		struct page_entry *p = page_to_trim(c, recent, &holds);

		if (holds - p->count < limit || p == TAILQ_LAST(&recent->pages, page_list))
			return;
		work -= p->of == recent ? page_thin(c, p, true) : series_yield(c, p);
	}
}
