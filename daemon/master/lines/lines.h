/*
 * lines: the clients that wait for a slot of a semaphore or a job of a queue, in order of arrival.
 *
 * A waiter is a held Offer call. The master answers the first waiter with the name of a free node,
 * and for a short time offers that node to nobody else. The waiter then tries the node's lock like
 * any client. So an offer is only a hint: nothing here is in the log, no lock depends on it, and a
 * waiter that is dead or paused never gets one. test/model/offers.c checks the rules:
 *
 *   - An offer ends when its time is over, or when the lock of its node is released. If the node is
 *     still free, it goes to the next waiter, and after further misses to several at once.
 *   - A request says how long its client has waited, so a waiter that asks again keeps its place.
 *     A new master makes no offers for LINE_GATHER_NS, while the waiters return.
 *   - Clients of releases 0.4 and 0.5 wait by locking the directory. When it is the turn of one of
 *     them, a free node is kept for it.
 *
 * line.c keeps the waiters, and offers.c serves them. slots.c and jobs.c find the free nodes.
 */
#ifndef CHUBBY_MASTER_LINES_H
#define CHUBBY_MASTER_LINES_H

#include "cell/cell.h"
#include "master/calls/calls.h"

#include <bsd/sys/tree.h>

#define LINE_GATHER_NS (300 * NS_PER_MS)
/* A waiter asks again after this time, which keeps its session from becoming idle. */
#define LINE_HOLD_MAX_NS (30 * NS_PER_S)
#define LINE_OFFER_DEFAULT_NS (200 * NS_PER_MS)
#define LINE_OFFER_MAX_NS (5 * NS_PER_S)
#define LINE_SHOWN_MAX 512u

enum line_kind { LINE_OF_SLOTS, LINE_OF_JOBS, LINE_KINDS };

struct line;
struct job_index;

RB_HEAD(line_waiter_tree, line_waiter);

struct line_waiter {
	struct line_waiter_key {
		uint64_t session, id;
	} key;
	struct open_call *call;
	struct line *line;
	struct timer place; /* its key is the time of arrival, on the session clock */
	int64_t offer_ns;
	bool is_try;
	struct bytes principal, owner; /* they are stored behind this struct */
	RB_ENTRY(line_waiter) by_session;
	UT_hash_handle hh;
};

struct lines {
	struct line *by_path[LINE_KINDS]; /* owned */
	struct line_waiter *by_key;       /* those with an id */
	struct line_waiter_tree by_session;
	uint32_t waiter_count;
	struct timers timers;      /* of lines and offers, on the session clock */
	struct line *due;          /* a list of those that may be able to make an offer */
	struct job_index *retired; /* owned; a list of indexes that are freed in batches */
};

extern const char line_does_not_fit[];
/* Returns whether the path names a queue (`slots` is 0), or a semaphore that admits this count. */
bool line_fits(const struct cell *cell, struct bytes path, uint32_t slots);
/* Returns whether other sessions wait for the slots or jobs of this directory. */
bool line_has_other_waiters(const struct lines *all, struct bytes path, struct session_id own);
/* Makes a held Offer call a waiter. */
void line_join(struct master *m, const struct inbound *in, struct open_call *c);
/* Cancels the waiter that has this id, if there is one. */
void line_withdraw(struct master *m, struct session_id session, uint64_t id);
/* Takes the timer of a held call. */
void line_call_timeout(struct master *m, struct open_call *c);
/* Forgets a held call, but does not free it. */
void line_call_remove(struct master *m, struct open_call *c);
/* Writes the first waiters of the directory in their order, and returns their number. */
uint32_t line_waiters_list(struct master *m, struct bytes path,
			   const struct line_waiter *ret_waiters[LINE_SHOWN_MAX]);
int64_t line_waiter_since_unix_ms(const struct master *m, const struct moment *at,
				  const struct line_waiter *w);

void lines_applied(struct master *m, const struct outcome *outcome);
/* Returns whether lines_tick() has work to do now. That is possible after a mastership too. */
bool lines_are_due(const struct lines *all);
void lines_tick(struct master *m, const struct moment *at);
/* Forgets all lines and held calls, but does not free the calls. */
void lines_stop(struct master *m);
void lines_release(struct lines *all);

#endif
