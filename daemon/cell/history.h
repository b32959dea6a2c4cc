/*
 * The history of locks: the holds that have ended, for each path (docs/design.md, 4).
 *
 *   history.c        notes a hold, and keeps the limits
 *   history_pages.c  the pages and their indexes; loads and checks them
 *   history_series.c which holds outlive their page
 *   history_shares.c which page is removed when the history is too large
 *   history_crowds.c which paths are one-off names
 *   history_holds.c  the bytes of a hold in a page
 *   history_find.c   answers questions about one path
 *   history_search.c searches many paths
 *
 * A page is one row, with up to HISTORY_PAGE_HOLDS_MAX holds of one path. A row for each hold would
 * cost a busy lock two statements of SQLite for each release. Only the last page of a path grows,
 * and pages are removed as a whole.
 *
 * All recent pages stand in one list, in the order of their last holds. So the page that is too old
 * next is the first one of that list, and it is also the first one of its path. The pages of the
 * other series receive their holds in another order, so a tree sorts them.
 */
#ifndef CHUBBY_CELL_HISTORY_H
#define CHUBBY_CELL_HISTORY_H

#include "cell/cell_internal.h"

#include <sys/queue.h>

/* The beginning of a history that is as old as its cell. */
#define HISTORY_SINCE_EVER 1

/* Values of history_page.crowd. */
#define CROWD_NONE 0u  /* an ordinary path */
#define CROWD_LEFT 1u  /* a path that began in a crowd, and has proved to be long-lived */
#define CROWD_FIRST 2u /* this and all higher values each identify a crowd of one-off names */

RB_HEAD(group_tree, name_group);
TAILQ_HEAD(page_list, page_entry);
RB_HEAD(page_tree, page_entry);
RB_HEAD(retained_tree, page_entry);
RB_HEAD(path_tree, path_history);
RB_HEAD(share_path_tree, path_history);
RB_HEAD(share_name_tree, history_share);
RB_HEAD(share_size_tree, history_share);

/* The numbers of a hold from which the next one in its page is counted; zero before the first. */
struct hold_base {
	uint64_t number;
	struct revision ended;
	int64_t ended_unix_ms;
	struct session_id session;
};

struct page_entry {
	struct history_page page; /* its path is borrowed from `of` */
	RB_ENTRY(page_entry) by_first;
	union {
		TAILQ_ENTRY(page_entry) by_age; /* in SERIES_RECENT */
		RB_ENTRY(page_entry) retained_by_age;
	};
	TAILQ_ENTRY(page_entry) in_path;
	struct path_history *of;
	struct tracked row;
	/* These are derived from the holds. */
	uint32_t count, abnormal_count;
	struct hold_base last;
	int64_t first_ended_unix_ms;
	int64_t from_unix_ms, to_unix_ms; /* all times of the holds lie between these */
};

/* One series of a path, which has at least one page. */
struct path_history {
	RB_ENTRY(path_history) link;
	struct bytes path; /* follows in the same memory */
	enum history_series series;
	struct page_list pages;
	uint32_t holds, abnormal_holds;
	uint64_t size_bytes; /* of its pages */
	RB_ENTRY(path_history) in_share;
	struct name_group *group; /* the narrowest one that counts it; NULL unless it is ordinary */
	/* What its share knows of it. */
	struct {
		struct history_share *share; /* NULL: none yet */
		uint64_t size_bytes;
		uint64_t oldest; /* number of the last hold in its first page */
	} counted;
};

/* The latest group key of a text. Consecutive holds mostly share their groups. */
struct key_cache {
	size_t size;
	uint64_t seed, key; /* the key is 0 before the first use */
	uint8_t text[CELL_PATH_MAX_BYTES];
};

struct history {
	struct page_tree pages; /* owned */
	struct path_tree paths; /* owned */
	struct page_list by_age;
	struct retained_tree retained_by_age;
	struct share_name_tree shares; /* owned; each one is also in one of the next three trees */
	struct share_size_tree shares_by_size, crowds_by_size, retained_by_size;
	uint64_t crowds_size_bytes, retained_size_bytes;
	struct group_tree groups; /* owned; the widest ones */
	struct key_cache latest_principal, latest_program, latest_directory, latest_name;
	struct history_totals totals;
};

/* ---- history_holds.c ----------------------------------------------------------------------- */

/* Writes the hold that follows `base` in a page, and returns its size. */
size_t hold_write(const struct past_hold *hold, const struct hold_base *base,
		  uint8_t ret_bytes[HISTORY_PAGE_MAX_BYTES]);
/* Reads all holds of a page, and returns their number; 0: the bytes make no sense. */
uint32_t holds_read(struct bytes holds, struct past_hold ret_holds[HISTORY_PAGE_HOLDS_MAX]);

/* ---- history_pages.c ----------------------------------------------------------------------- */

struct history *history_new(void);
void history_free(struct history *h);
struct path_history *path_history_find(const struct cell *c, struct bytes path,
				       enum history_series series);
struct page_entry *page_find(const struct cell *c, uint64_t first);
/* Returns the first page at or above `first`. */
struct page_entry *page_from(const struct cell *c, uint64_t first);
/* Returns the nearest page below `first`. */
struct page_entry *page_before(const struct cell *c, uint64_t first);
/* Returns the page whose last hold is the oldest, or NULL. */
struct page_entry *page_oldest(const struct cell *c);
/* Returns the first series at or after the given one, in the order of paths and then of series. */
struct path_history *path_history_from(const struct cell *c, struct bytes path, uint32_t series);
/* Adds the hold to the last page of the series, or begins a page for it. Returns the series.
 * `had_page` is true if the hold was the first one of a page that this entry has removed. */
struct path_history *pages_append(struct cell *c, struct bytes path, enum history_series series,
				  uint64_t acl_hash, const struct past_hold *hold, bool had_page);
/* Removes a page that is the first one of its series, and the series with its last page. */
void page_remove(struct cell *c, struct page_entry *p);

MUST_USE enum error page_load(struct cell *c, const struct history_page *stored);
/* Puts the loaded pages in order. */
void pages_link(struct cell *c);
/* Returns NULL, or what is wrong with the pages (C8). */
const char *pages_check(const struct cell *c);

/* ---- history_series.c ---------------------------------------------------------------------- */

/* Returns how many holds a page of the series may have. */
uint32_t series_page_holds(const struct cell *c, enum history_series series);
/* Discards holds of the path until it is within the limit on holds, or `work` is used up. */
void series_trim(struct cell *c, struct path_history *recent, int32_t work);
/* Removes a page for lack of space, but retains the abnormal holds of a recent one. Returns the
 * work that this took, in which removing a page counts as 1. */
int32_t series_yield(struct cell *c, struct page_entry *p);

/* ---- history_shares.c ---------------------------------------------------------------------- */

/* Counts a path for the share to which its last hold belongs. */
void share_assign(struct history *h, struct path_history *of, const struct past_hold *last);
/* Tell the share that the path has lost a page, or that the path is gone. */
void share_update(struct history *h, struct path_history *of);
void share_leave(struct history *h, struct path_history *of);
/* The tree must not be empty. */
struct page_entry *largest_share_oldest_page(struct share_size_tree *shares);

/* ---- history_crowds.c ---------------------------------------------------------------------- */

/* Returns the crowd that the path has once this hold is added. */
uint32_t crowd_with_hold(const struct cell *c, const struct path_history *of,
			 const struct past_hold *hold);
/* Moves an ordinary path to the groups of `first`, the first hold in its last page. */
void groups_join(struct history *h, struct path_history *of, const struct past_hold *first);
void groups_leave(struct history *h, struct path_history *of);

/* ---- history.c ----------------------------------------------------------------------------- */

bool history_is_kept(const struct cell *c);
bool history_meta_is_sound(const struct cell_meta *m);

#endif
