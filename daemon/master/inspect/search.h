/*
 * inspect: the queries that cover many locks. Each call does one step of cell/history_search.h, and
 * returns a cursor. The master keeps nothing between calls, so the client merges the pages.
 *
 *   search.c     cursors, and what the caller may see
 *   summaries.c  the statistics of each lock, for ListLocks
 *
 * requests/history_search.c uses the same search for History.
 */
#ifndef CHUBBY_MASTER_INSPECT_SEARCH_H
#define CHUBBY_MASTER_INSPECT_SEARCH_H

#include "master/master_internal.h"

/* Locks come before the history, so that a hold that ends during the search is not missed. */
enum search_phase { PHASE_SEMAPHORES, PHASE_QUEUES, PHASE_LOCKS, PHASE_HISTORY, PHASE_END };

struct search {
	struct hold_search query; /* first, so that callbacks can find the rest */
	struct master *master;
	const struct inbound *in;
	enum search_phase phase;
	uint64_t position;
	const struct node *checked; /* the latest node whose ACLs were checked */
	bool is_allowed;            /* the result of that check */
};

/* Continues at the cursor, if any. If it is invalid, answers the call and returns false. */
bool search_begin(struct search *s, struct bytes cursor);
/* Takes the result of a step. 0 begins the next phase. */
void search_advance(struct search *s, uint64_t position);
/* Spends the remaining work on locks and the history. Returns the next cursor; empty at the end. */
struct bytes search_continue(struct search *s);

/* Answers a ListLocks request for summaries. The caller has checked the access to `path`. */
void summaries_reply(struct master *m, const struct inbound *in, struct bytes path);

#endif
