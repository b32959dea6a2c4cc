/*
 * lines: apps wait for offers of the slots of a semaphore and the jobs of a queue. They lock what
 * they are offered, and put, fail and finish jobs. They also ignore offers, stall, cancel and die.
 * checks.c watches the Offer calls where they enter and leave the master:
 *
 *   L1  While a serving master holds a waiter, no free slot or due job stays unoffered for longer
 *       than its previous offer lasts, or a new master gathers.
 *   L2  During the first offer of a node, no other waiter is told of it, unless it was released.
 *   L3  No waiter is served before a held one that began to wait earlier, under any master. The
 *       master's session clock stops while its lease has lapsed, so the order may be off by that.
 *   L4  A job in backoff is not offered.
 *   L5  A new master serves no waiter during LINE_GATHER_NS, so L3 covers all that return by then.
 *
 * L1 and L3 are checked only with --bounds.
 *
 * Backoffs are counted on the wall clock, so here the wall clocks drift, but never jump.
 */
#ifndef CHUBBY_SIM_LINES_H
#define CHUBBY_SIM_LINES_H

#include "full.h"

#define LINES_CELL "/ls/sim"
#define LINES_SEMAPHORE "/vs"
#define LINES_QUEUE "/vq"
#define LINES_BATCH LINES_QUEUE "/batch-00000000000000000001"
#define LINES_SLOTS 2u
#define LINES_PAUSE_MS 700
/* A job whose number is below its instance would count as restored. */
#define LINES_FIRST_JOB 1000000u
#define LINES_JOBS_MAX 2048u
#define LINES_HELD_MAX 256u

enum lines_step {
	LINES_PREPARES,
	LINES_PUTS,
	LINES_ASKS,
	LINES_LOCKS,
	LINES_ACQUIRES, /* follows an Open that has not acquired the lock */
	LINES_FAILS,
	LINES_FINISHES,
	LINES_CLOSES,
};

struct lines_app {
	enum lines_step step;
	uint32_t prepared;
	uint64_t call;             /* the call that is under way; 0: none */
	int64_t began_ns, sent_ns; /* true times of the wait and its last request; 0: no wait */
	int64_t began_local_ns;
	struct wire_offer offer; /* without its litter */
	struct request request;
	char path[96];
	uint64_t handle_number; /* of the node that it has tried to lock */
	uint8_t handle[WIRE_HANDLE_MAX_BYTES];
	size_t handle_size;
};

/* An Offer call that a host has not answered yet. */
struct lines_held {
	uint32_t host, process;
	uint64_t call;
	bool is_of_jobs, is_try;
	int64_t arrived_ns, take_ns;
	int64_t began_ns;  /* the true time, plus the delay of the request; 0: not known */
	int64_t lapsed_ns; /* of the host's lease, when the call arrived */
};

/* The total time for which a host had no master lease, counted up to `counted_ns`. */
struct lines_lease {
	int64_t lapsed_ns, counted_ns;
};

struct lines_node {
	uint32_t offers; /* since its last release, under this master */
	int64_t offered_ns, take_ns;
	int64_t excused_ns; /* the last time at which it could not be offered */
};

struct sim_lines {
	struct lines_app apps[SIM_CLIENTS_MAX];
	uint32_t job_count, held_count;
	uint64_t slot_offers, job_offers;
	int64_t elected_ns, unserved_ns;
	struct lines_lease leases[MEMBERS_MAX];
	struct lines_held held[LINES_HELD_MAX];
	struct lines_node slots[LINES_SLOTS], jobs[LINES_JOBS_MAX];
};

/* ---- apps.c */
/* Allocates w->lines as a single block, if the profile has lines. */
void sim_lines_begin(struct world *w);
void sim_lines_app_begin(struct world *w, const struct sim_app *a);
void sim_lines_app_act(struct world *w, struct sim_app *a);
void sim_lines_app_sent(struct world *w, const struct sim_app *a, const struct request *r);
void sim_lines_app_done(struct world *w, struct sim_app *a, const struct reply *r);

/* ---- checks.c; these do nothing in other profiles. */
void sim_lines_request(struct host *h, uint64_t call, uint32_t app, uint32_t life,
		       const struct request *r);
/* `r` is NULL if the call is gone without an answer. */
void sim_lines_reply(struct host *h, uint64_t call, const struct reply *r);
void sim_lines_applied(struct world *w, const struct cell *c, const struct entry *e,
		       const struct outcome *o);
void sim_lines_host_idle(const struct host *h);
void sim_lines_probe(struct world *w);

#endif
