/*
 * A cell of the simulator (test/sim) in the hands of a test of engine. Nothing happens in it but
 * what the test does, and what its engines put out is kept. The simulator's checker looks on: what
 * must hold in each of its runs holds in these tests too.
 */
#ifndef CHUBBY_TEST_SIMULATED_CELL_H
#define CHUBBY_TEST_SIMULATED_CELL_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "sim.h"

#define LEASE_NS SIM_LEASE_NS
#define SAID_MAX 64

/* An answer to a call of the test. */
struct said {
	uint64_t call;
	enum message_kind kind;
	enum error error;
	struct session_id session;
	bool cachable;
	int64_t cache_ns; /* of a KeepAlive */
};

struct replica {
	struct host *host;
	struct engine *engine; /* of its process, as of the last run() */
	uint64_t writes;       /* that its engine asked for */
	uint32_t said_count, saves, job_count;
	struct said said[SAID_MAX];
	struct engine_job jobs[SAID_MAX]; /* without the bytes that they point to */
	char notes[8192];

	/* Set by the test: before make(), how the replica finds its disk when it starts. */
	bool stateless, lost; /* its state is damaged; its memory is gone */
	bool older;           /* at any time: it does not tell the digest of its state */
};

struct simulated_cell {
	struct sim_profile profile;
	struct sim_options options;
	struct world *world; /* owned */
	uint32_t count;
	struct replica replicas[3];

	/* Set by the test before make(). */
	int64_t distance_ns; /* between the replicas, in each direction; the lease is LEASE_NS */
	bool first_format;   /* older versions may belong to the cell */
	bool snapshots_hang; /* nobody is given the state of another replica */
};

void make(struct simulated_cell *c, uint32_t count);
/* Frees what make() made. Fails if something did not hold that must hold in every run. */
void release(struct simulated_cell *c);
/* Each replica does what it has to do, and time passes. */
void run(struct simulated_cell *c, int64_t for_ns);
/* The index of the replica that serves; fails if there is none. */
uint32_t master_of(const struct simulated_cell *c);
/* By the replica's own clock. */
struct engine_time now(const struct replica *r);
/* Nothing comes from the replica or to it, until all cuts heal. */
void cut(struct simulated_cell *c, uint32_t i);
void heal(struct simulated_cell *c);
/* An administrator's request, whose answer comes into `said`. */
void ask(struct simulated_cell *c, uint32_t i, uint64_t call, const struct request *r);
/* Right after an event: what comes of it at once. */
void answers(struct simulated_cell *c, uint32_t i);
/* The replica's state goes wrong in memory. The host does nothing about it: that is left to the
 * engine. The next command makes the difference show. */
void spoil(struct simulated_cell *c, uint32_t i);

#endif
