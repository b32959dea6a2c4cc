/* The whole answer to chubby_offer_start(), which the recipes need for the jobs of a queue. */
#ifndef CHUBBY_API_OFFER_H
#define CHUBBY_API_OFFER_H

#include "base/formats/recipe_nodes.h"
#include "chubby.h"

#define OFFER_LITTER_MAX 16

struct offer {
	struct job_id node; /* a slot has the batch 0; its number is 0 if nothing is offered */
	struct tries tries; /* of a job; only the names of its records are known */
	bool has_older_waiters;
	/* The paths below the queue of empty batches, and of records that have no job. */
	size_t litter_count;
	char litter[OFFER_LITTER_MAX][96];
};

/* Does the same as chubby_offer_start(), but for the jobs of a queue if `slots` is 0. */
CHUBBY_MUST_USE enum chubby_code offer_start(struct chubby *cell, const char *path, uint32_t slots,
					     const char *owner, int64_t wait_ms, int64_t waited_ms,
					     uint32_t misses, chubby_done_callback *done,
					     void *context, struct chubby_call **ret_call,
					     struct chubby_error *ret_error);
CHUBBY_MUST_USE enum chubby_code offer_finish(struct chubby_call *call, struct offer *ret_offer,
					      struct chubby_error *ret_error);

#endif
