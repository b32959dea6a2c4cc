/* The histories of app_history.c, for app_judge.c, which has them judged. */
#ifndef CHUBBY_TEST_SIM_APP_HISTORY_H
#define CHUBBY_TEST_SIM_APP_HISTORY_H

#include "full.h"
#include "lin.h"

#define HISTORY_OBJECTS (APP_LOCKS + APP_COUNTERS)

struct party {
	struct {
		uint64_t session, handle;
	} key;
	uint32_t number;
	int64_t queued_ns; /* 0: not in a queue */
	uint32_t queue;    /* the lock's */
	UT_hash_handle hh;
};

struct sim_history {
	struct lin_history told, canon;
	struct party *parties; /* owned */
	uint64_t instances[HISTORY_OBJECTS];
};

/* Ends all waits: a request that is still in a queue has waited until now. */
void sim_history_queues_end(struct world *w);

#endif
