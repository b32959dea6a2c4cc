/*
 * What the simulator checks while it runs: the invariants that sim.h lists.
 */
#ifndef CHUBBY_TEST_SIM_CHECKER_H
#define CHUBBY_TEST_SIM_CHECKER_H

#include "paxos/value.h"
#include "cell/cell.h"
#include "paxos/paxos.h"

struct checker;
struct host;
struct sim_request;
struct world;

/* What the checker remembers of a host: what its disk held at the last crash, or at the one before
 * it went back in time, and what its life began with. */
struct sim_memory {
	int64_t ended_ns, started_ns;
	/* What it sent to others, or led by: a promise that only the replica itself knew may be
	 * forgotten. */
	struct ballot sent_promised;
	struct slot sent_newest;
	/* The part of it that another replica can have relied on. */
	struct ballot heard_promised;
	struct slot heard_newest;
	struct ballot ended_promised;
	struct slot ended_from, ended_newest; /* the newest slots that it had without a gap */
	struct paxos_recovered found;         /* rows owned, without values */
};

/* The horizon that a host is waiting for, as a scheduled backup would. */
struct sim_horizon {
	uint32_t process;  /* that asked */
	int64_t since_ns;  /* on its own clock */
	struct slot owed;  /* the last slot that a master may have acknowledged by then */
	int64_t booted_ns; /* the true time at which its clock last began anew; 0: never */
};

struct checker *sim_checker_new(struct world *w);
void sim_checker_free(struct checker *k);
/* Checks a slot that is applied at a host. */
void sim_check_chosen(struct host *h, struct slot slot, const struct value *v);
/* Checks a command that was applied there. */
void sim_check_applied(struct host *h, const struct entry *e, const struct outcome *o);
/* Checks the state that a host loaded: its revision and digest must be in the canon. */
void sim_check_loaded(struct host *h);
/* Makes the checks that follow each step of a host. */
void sim_check_step(struct host *h);
/* checker_horizon.c: checks the horizon that the host has learned, and asks for the next one. */
void sim_check_horizon(struct host *h);
/* checker_memory.c: notes what the disk held when a host's process ended. */
void sim_memory_ended(struct host *h);
/* Notes a message that it sends. */
void sim_memory_sent(struct host *h, const struct paxos_message *m);
/* Notes that a message of `h` is about to be handled by `receiver`. */
void sim_memory_delivered(struct host *h, const struct host *receiver,
			  const struct paxos_message *m);
/* Notes what the disk holds when the next process begins; takes the rows, whose values are gone. */
void sim_memory_found(struct host *h, const struct paxos_recovered *found);
/* Checks that the replica may take part with that memory. */
void sim_check_memory(struct host *h);
/* Check a command that is acknowledged, and a read that is answered. */
void sim_check_acked(struct host *h, const struct sim_request *r, const struct result *result);
void sim_check_read(struct host *h, uint64_t acked_before);
void sim_check_answered(struct world *w, uint64_t attempt);
uint64_t sim_checker_acked_revision(const struct checker *k);
uint64_t sim_checker_acked_count(const struct checker *k);
uint64_t sim_checker_head(const struct checker *k);
/* A grant, as the canon has it. */
struct sim_grant {
	struct session_id session;
	struct handle_id handle;
	uint64_t instance;
	struct revision token;
	enum lock_mode mode;
	uint64_t applied; /* revision of the whole entry: a multi may have taken several */
	uint64_t ended;   /* likewise, of the entry that ended the hold; 0: it is held */
};
/* Look up a grant, or a counter at a revision (below); false: the canon has none. */
bool sim_checker_grant(const struct checker *k, const struct grant *g, struct sim_grant *ret_grant);
/* Returns the revision at which a lock's or counter's node was deleted; 0: it exists, or never
 * did. */
uint64_t sim_checker_gone_at(const struct checker *k, uint64_t instance);
bool sim_checker_counter_at(const struct checker *k, uint32_t counter, uint64_t revision,
			    uint64_t *ret_value, uint64_t *ret_generation);
/* Returns the host that serves as master; NULL: none does. */
struct host *sim_serving(struct world *w);
/* If the master's note announces a new voter, that replica must not need a snapshot. */
void sim_check_promotion(struct host *master, const char *note);
/* The wait for a master restarts if the note ends a candidacy that did not know the distance. */
void sim_check_candidacy(const struct host *h, const char *note);
/* checker_clock.c: notes what the host's wall clock shows; checks an entry that was just
 * applied. */
void sim_wall_clock_note(struct host *h);
void sim_check_epoch_clock(struct host *h, const struct entry *e);
/* checker_model.c: what locks and counters must look like, by the canon alone. */
struct model;
struct model *sim_model_new(void);
/* Begins with the nodes of a restored cell, and with the tokens that the former cell gave. */
struct sim_origin;
void sim_model_origin(struct model *m, const struct sim_origin *origin);
/* Returns the newest token of the lock, of whichever node it was. */
uint64_t sim_checker_last_token(const struct checker *k, uint32_t lock);
uint64_t sim_model_last_token(const struct model *m, uint32_t lock);
void sim_model_free(struct model *m);
void sim_model_apply(struct world *w, struct model *m, const struct cell *c, const struct entry *e,
		     const struct outcome *o);
bool sim_model_grant(const struct model *m, const struct grant *g, struct sim_grant *ret_grant);
uint64_t sim_model_gone_at(const struct model *m, uint64_t instance);
bool sim_model_counter_at(const struct model *m, uint32_t counter, uint64_t revision,
			  uint64_t *ret_value, uint64_t *ret_generation);

#endif
