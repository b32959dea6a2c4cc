/*
 * Keeps the changes of a session in their order, although one may be refused for now, or lost with
 * a master, while later ones are under way (test/model/order.c).
 *
 * A request names the change that its client has sent before it. The master takes it only if that
 * change is the last one that it has taken. The log may still refuse or lose an entry, and keep the
 * next one. So each entry names the entry before it, and the cell refuses it without that one. The
 * two differ if a change needs no entry.
 *
 * An Open without an entry leaves no trace. If its answer is lost, it comes again, and may then
 * make its node after later changes.
 */
#ifndef CHUBBY_MASTER_ORDER_H
#define CHUBBY_MASTER_ORDER_H

#include "cell/cell.h"
#include "wire/message.h"

/* A session's part. The first three are numbers of requests; 0: none. */
struct order {
	uint64_t taken;     /* the last one that was not refused for now */
	uint64_t proposed;  /* the last one that has an entry */
	uint64_t highest;   /* the highest one that has had an entry */
	uint32_t undecided; /* how many of these entries wait for the log */
};

/* Takes a request, unless it would overtake an earlier one. */
MUST_USE bool order_takes(struct order *o, const struct request *r);
/* Notes the answer that the request got at once. */
void order_answered(struct order *o, const struct request *r, enum error error);
/* Makes the entry of the request follow the session's previous entry. */
void order_chain(struct order *o, const struct request *r, struct entry *e);
/* Counts the entry of a numbered request, from its proposal until its call is done. */
void order_entry_begins(struct order *o, uint64_t number);
void order_entry_ends(struct order *o);
/* Returns whether an earlier attempt of this request may still be chosen. Such a request is never
 * refused for room: its client would give up at last, and tell its caller that nothing happened. */
bool order_may_repeat(const struct order *o, uint64_t number);

#endif
