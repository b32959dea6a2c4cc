/*
 * common: what the loop, the reports and the backups all use.
 *
 *   threads.c      threads, their jobs, and the events that they post to the loop
 *   state.c        the replica's own addresses, and the save of its state
 *   clock_watch.c  checks the clock of this machine
 */
#ifndef CHUBBY_REPLICA_COMMON_H
#define CHUBBY_REPLICA_COMMON_H

#include "base/os/thread.h"
#include "engine/engine.h"
#include "store/store.h"

struct posted_event;
struct replica;

/* A thread that does jobs of the engine, one after the other. */
struct worker {
	pthread_t thread;
	pthread_mutex_t mutex;
	pthread_cond_t condition; /* on CLOCK_MONOTONIC */
	bool stop;
	uint32_t job_count; /* at most one of a kind for each peer, and one to receive */
	struct worker_job {
		struct engine_job job; /* the snapshot's data is not used */
		struct buffer data;    /* TAKE_SNAPSHOT: owned */
	} jobs[MEMBERS_MAX + 1];
};

/* ---- threads.c */
void worker_start(struct worker *w, void *(*run)(void *), struct replica *r);
void worker_stop(struct worker *w);
void worker_give(struct worker *w, const struct engine_job *job);
/* Takes a job, with the mutex held. False: there is none. */
bool worker_take(struct worker *w, struct worker_job *ret_job);
void replica_post(struct replica *r, struct posted_event p);

/* ---- state.c */
/* Returns the addresses with which the cell was made, or this replica joined. */
const struct store_member *replica_own_member(const struct replica *r);
/* Returns where the others reach this replica, by its settings, or as the members expect it. */
const char *replica_peer_address(const struct replica *r);
/* Returns where clients are told to reach it. */
const char *replica_client_address(const struct replica *r);
/* Returns where this replica listens for others, in a form that they can use,
 * as far as it can tell. */
const char *replica_listens_at(const struct replica *r);
/* Begins to save the state, or goes on with it. */
void replica_save(struct replica *r);

#endif
