/* One line, and the functions that find its free nodes. Only this folder uses them. */
#ifndef CHUBBY_MASTER_LINE_H
#define CHUBBY_MASTER_LINE_H

#include "base/formats/recipe_nodes.h"
#include "master/master_internal.h"

#define LINE_PATH_BYTES (CELL_PATH_MAX_BYTES + 2 * (CELL_NAME_MAX_BYTES + 1))

enum line_timer_kind { LINE_TIMER_LINE, LINE_TIMER_OFFER };

/* A free node that is kept for the waiters that were told of it. */
struct offer {
	struct job_id node; /* key; a slot has the batch 0 */
	struct line *line;
	struct timer timer;
	uint32_t misses; /* how often it has expired in a row */
	UT_hash_handle hh;
};

struct line {
	enum line_kind kind;
	struct bytes path;            /* key; it is stored behind this struct */
	struct timers waiters, tries; /* heaps of struct line_waiter */
	struct offer *offers;         /* owned */
	struct job_index *jobs;       /* owned; NULL for a semaphore */
	struct timer timer;           /* wakes the line, or ends it when it is unused */
	int64_t used_ns;
	/* The clients of older releases up to this grant of the directory have had their turn. */
	struct grant passed;
	struct offer *kept_for_older;
	int64_t passed_until_ns;
	struct line *prev, *next; /* link it while it is due; otherwise NULL */
	UT_hash_handle hh;
};

/* One search for a free node that has no offer. */
struct line_search {
	int64_t now_unix_ms;
	int64_t steps_left;
	int64_t again_in_ms; /* set if nothing was found: a node becomes due then; 0: none does */
	bool is_unfinished;  /* set if the steps did not suffice */
};

static inline struct offer *offer_find(const struct line *l, struct job_id node)
{
	struct offer *o;

	HASH_FIND(hh, l->offers, &node, sizeof(node), o);
	return o;
}

static inline struct line_waiter *line_first(const struct timers *heap)
{
	return heap->count > 0 ? heap->heap[1]->owner : NULL;
}

static inline bool node_is_locked(const struct node *n)
{
	return n != NULL && n->lock != NULL && lock_is_in_use(n->lock);
}

/* ---- paths.c */
/* Writes the path of a node below the directory, and returns it. */
__attribute__((format(printf, 3, 4))) struct bytes path_below(char ret_text[LINE_PATH_BYTES],
							      struct bytes directory,
							      const char *format, ...);
struct bytes path_last(struct bytes path);
/* Returns the next child after `after` whose name begins with the prefix, or NULL. */
const struct node *child_with_prefix(const struct cell *cell, const struct node *directory,
				     const char *prefix, struct bytes after);

/* ---- slots.c */
/* `slots` is the count that a client names, or 0 for any. */
bool slots_fit(const struct cell *cell, struct bytes path, uint32_t slots);
bool slots_find(const struct cell *cell, const struct line *l, struct line_search *s,
		struct job_id *ret_node);
/* Returns false if the count has fallen below the slots that are locked or offered. */
bool slots_cover_offers(const struct cell *cell, const struct line *l, struct line_search *s);
bool slot_is_free(const struct cell *cell, const struct line *l, struct job_id node);

/* ---- jobs.c */
struct job_index *job_index_new(void);
void job_index_retire(struct lines *all, struct job_index *x);
void job_indexes_free_some(struct lines *all);
/* Reads all jobs again, after the retry policy has changed. */
void job_index_restart(struct lines *all, struct line *l);
/* Reads one job again, after it has changed or its offer has ended. */
void job_index_update(const struct cell *cell, struct line *l, struct job_id id);
/* Notes that a batch may have become empty, or may no longer be the last one. */
void job_index_note_batches(struct job_index *x);
bool jobs_find(const struct cell *cell, struct line *l, struct line_search *s,
	       struct job_id *ret_node);
bool job_is_free(const struct cell *cell, const struct line *l, struct job_id id,
		 int64_t now_unix_ms);
/* Adds the records of the offered job, if there is one, and the queue's litter to a reply. */
void jobs_describe(struct master *m, struct line *l, struct wire_offer *offer);

/* ---- line.c */
struct line *line_find(const struct lines *all, enum line_kind kind, struct bytes path);
/* The line must have no waiters, unless the mastership ends. */
void line_free(struct master *m, struct line *l);
/* Has the line served in the next tick, if it has waiters. */
void line_wake(struct lines *all, struct line *l);
/* Answers the waiter with an error, and frees it. */
void line_waiter_refuse(struct master *m, struct line_waiter *w, enum error error, const char *why);
/* Returns the time that the cell would give to a node that is written now. */
int64_t line_now_unix_ms(const struct master *m, const struct moment *at);

/* ---- offers.c */
/* `o` may be NULL. */
void offer_end(struct master *m, struct offer *o);

#endif
