/*
 * Decides whether a handle holds its lock, as far as this client can know. The code is pure, so
 * that the simulator runs it as the library does.
 *
 * A request that may end a hold (RELEASE, DELETE, a MULTI with either) may take effect as soon as
 * it is sent. So the handle counts as holding nothing until the answer comes. After that, a grant
 * counts if it is younger than every request that may have ended a hold: the grant was asked for
 * after that request or together with it, and was told after its answer. A refusal which proves
 * that nothing was ended is forgotten. When the end of a request stays unknown, the handle counts
 * as holding nothing. Its application releases the lock once more, or closes the handle.
 *
 * Requests must be noted in the order in which the session gets them, and answers in the order in
 * which they come.
 */
#ifndef CHUBBY_HOLD_H
#define CHUBBY_HOLD_H

#include "wire/message.h"

/* A request, as a hold counts requests and answers. */
struct hold_mark {
	bool held;         /* the handle was believed to hold the lock when this was asked */
	bool may_end;      /* this may end the hold */
	uint64_t asked;    /* requests and answers that were counted when this was asked */
	uint64_t answered; /* the same; 0: not yet */
};

struct hold {
	bool held;
	uint64_t count;          /* of requests and answers */
	uint32_t undecided;      /* requests that may end it, and are not answered */
	struct hold_mark grant;  /* of the request that got the latest grant */
	uint64_t ended_asked;    /* the latest request that may have ended a hold, */
	uint64_t ended_answered; /* and its answer */
};

enum hold_fate {
	HOLD_STANDS, /* the request certainly did not change the hold */
	HOLD_MISSED, /* there was no hold at that time; a later one counts */
	HOLD_OVER,   /* the handle holds nothing, or what the request itself got it */
	HOLD_UNSURE,
};

/* Note a request: hold_leave() if it may end the hold, and hold_look() if it may begin one or
 * changes nothing. */
struct hold_mark hold_leave(struct hold *h);
struct hold_mark hold_look(const struct hold *h);
/* Notes the answer. `fate` matters only if the request may have ended the hold. */
void hold_answered(struct hold *h, struct hold_mark *asked, enum hold_fate fate);
/* Notes that the answer brought a grant. False: there was no answer, or a younger grant was told
 * before. */
bool hold_begin(struct hold *h, struct hold_mark asked);

/* Returns the meaning of the answer `e` for the hold of this handle. `failed_op` is the number of
 * the operation for which a MULTI was refused, or -1. The request must be one that may have ended
 * the hold: a RELEASE or a DELETE that names the handle or its node, or a MULTI, whose
 * operations are examined. */
enum hold_fate hold_fate(const struct request *r, struct bytes handle, enum error e,
			 int64_t failed_op);

#endif
