/*
 * Work that takes time: a host of such a world takes its events one after the other, fires its
 * timers and gives its outputs in turns, as daemon/replica does, and each step keeps it busy for a
 * while.
 *
 * Vocabulary
 *   step          one event, or the timers, or one output: it happens at one instant, and the next
 *                 step waits until its cost is over
 *   accept queue  holds what opens a connection: the daemon admits only so many at a time
 *   slowness      of a host: how many times more its steps cost than on a machine of their own
 */
#ifndef CHUBBY_TEST_SIM_WORK_H
#define CHUBBY_TEST_SIM_WORK_H

#include "engine/engine.h"
#include "engine/turn.h"

struct host;
struct sim_event;

enum sim_step { STEP_IDLE, STEP_EVENTS, STEP_TIMERS, STEP_OUTPUTS };

#define SIM_HEARTBEATS 4 /* number of heartbeats that are remembered */

struct sim_ring {
	struct sim_event *events; /* owned */
	uint32_t first, count, capacity;
};

struct sim_work {
	uint32_t slowness; /* 0: work takes no time */
	enum sim_step step;
	struct turn turn;
	int64_t began_ns;        /* start of the turn, by its own clock */
	bool progressed;         /* this part of the turn has done something */
	int64_t cost_ns;         /* of the present step */
	struct sim_ring waiting; /* events that came and are not taken yet */
	struct sim_ring accept_queue;
	int64_t accept_queue_since_ns;         /* since when it was never empty; 0: it is empty */
	uint32_t admitted;                     /* events in `waiting` that left the accept queue */
	int64_t admitted_ns;                   /* when the last one did */
	int64_t heartbeats_ns[SIM_HEARTBEATS]; /* by its own clock; 0: none */
	struct ballot heartbeats_ballot;
};

/* Tell that a process begins, or is gone. */
void sim_work_begin(struct host *h);
void sim_work_end(struct host *h);
/* Returns true if the event waits for its turn; its payload is then taken. */
bool sim_work_takes(struct host *h, struct sim_event *e);
/* Gives the answers at once; the other outputs follow at the end of the turn. */
void sim_work_drain(struct host *h);
/* Handles EVENT_WORK: the step before is over. */
void sim_work_step(struct host *h);
/* Forgets the last heartbeats: the host stood still, so that they say nothing about its pace. */
void sim_work_resumed(struct host *h);
/* Checks a message that leaves: a replica that leads sends several heartbeats in each lease. */
void sim_work_sent(struct host *h, const struct paxos_message *m);

#endif
