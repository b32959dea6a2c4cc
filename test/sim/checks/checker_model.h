/*
 * A second and simple reading of the canon: who may hold each lock, in which order waiting requests
 * are served, how tokens grow, what counters count, and who was granted what.
 */
#ifndef CHUBBY_TEST_SIM_CHECKER_MODEL_H
#define CHUBBY_TEST_SIM_CHECKER_MODEL_H

#include "base/table.h"
#include "sim.h"

#define MODEL_QUEUE_MAX (SIM_CLIENTS_MAX * 2)

struct model_party {
	struct session_id session;
	struct handle_id handle;
	struct grant grant; /* of a holder */
	int64_t delay_ns;   /* likewise */
	uint64_t ticket;    /* of a waiter */
	bool is_absent;
	enum lock_mode mode;
};

struct model_lock {
	uint64_t instance;
	uint64_t generation; /* of its contents, which no client writes */
	uint64_t last_token; /* of any node that ever existed at this path */
	enum lock_mode mode;
	enum lock_mode delayed_after; /* the mode of the failed hold; FREE: no lock-delay runs */
	int64_t delay_ns;             /* duration, from when it was applied first */
	int64_t delay_began_ns;
	bool is_barred; /* by the wait of a restored cell, at the time of a multi */
	uint32_t held;  /* number of holders */
	struct model_party holders[MODEL_QUEUE_MAX];
	uint32_t waiting;
	struct model_party waiters[MODEL_QUEUE_MAX];
};

/* The value of a counter from a revision on. */
struct model_moment {
	uint64_t revision, value, generation;
};

struct model_counter {
	uint64_t instance;
	uint64_t value;
	struct model_moment *moments; /* owned; in order of revision */
	uint64_t moment_count, moment_capacity;
};

struct model_grant {
	struct {
		uint64_t revision, index;
	} key;
	struct sim_grant grant;
	UT_hash_handle hh;
};

struct model_gone {
	uint64_t instance, revision;
	UT_hash_handle hh;
};

struct model {
	struct model_lock locks[SIM_LOCKS];
	struct model_counter counters[SIM_COUNTERS];
	uint64_t revision; /* of the entry before */
	/* The latest abnormal and the latest normal hold of each lock, as the history had them. */
	struct model_latest {
		uint64_t number;
		int64_t ended_unix_ms;
	} latest[SIM_LOCKS][2];
	uint64_t first_ended[SIM_LOCKS]; /* the revision at which an early hold ended; 0: none */
	struct model_grant *grants;      /* owned */
	struct model_gone *gone;         /* owned; nodes that were deleted */
};

struct model_lock *model_lock_find(struct model *m, uint64_t instance);
/* Returns whether the modes allow one more holder; waiting requests are not looked at. */
bool model_lock_admits(const struct model_lock *l, enum lock_mode mode);
/* Returns the position of the first waiter that is not absent, or the number of waiters. */
uint32_t model_first_present(const struct model_lock *l);
bool model_held_by_another(const struct model_lock *l, struct session_id session);
uint64_t model_counter_generation(const struct model_counter *k);
/* Check what happened, and note it. */
void model_node_created(struct world *w, struct model *m, const struct cell *c,
			const struct node *n);
void model_granted(struct world *w, struct model *m, const struct cell *c, struct model_lock *l,
		   const struct grant *grant, const struct sim_grant *what);
void model_written(struct world *w, struct model *m, const struct cell *c, uint64_t instance);
void model_effect(struct world *w, struct model *m, const struct cell *c, const struct effect *f);

/* checker_circles.c: checks an acquire before the model has noted it. */
void model_circle_check(struct world *w, const struct model *m, const struct model_lock *l,
			const struct entry *e, enum error error);

/* checker_past.c: checks the cell's history of locks after an entry. */
void model_past_check(struct world *w, struct model *m, const struct cell *c, const struct entry *e,
		      const struct outcome *o);
/* Returns how the hold of that effect has ended. */
enum hold_end model_hold_end(const struct cell *c, const struct entry *e, const struct outcome *o,
			     const struct effect *f);

/* checker_ends.c: checks the holds that an entry ends, before the model has noted it. */
void model_ends_check(struct world *w, struct model *m, const struct cell *c, const struct entry *e,
		      const struct outcome *o);

/* checker_multi.c */
void model_multi(struct world *w, struct model *m, const struct cell *c, const struct entry *e,
		 const struct outcome *o);

#endif
