/*
 * capacity: a cell that one client keeps full, while its capacity changes and replicas fail.
 *
 *   apps.c    the writer, which fills the cell in every way and from ever new sessions; and the
 *             bystanders, which take locks and publish addresses
 *   checks.c  changes the capacity, and judges each applied entry
 *
 * Invariants
 *   F1  no call of a bystander is refused, and no deletion is refused for lack of space
 *   F2  the usage stays within the reserve, and the beginning of the reserve does not creep upward
 *   F3  large contents are stored only within the capacity
 *   F4  a refusal changes nothing, and happens only if the request does not fit
 *   F5  one session adds only a little persistent data beyond the capacity, and all of the
 *       writer's sessions together leave half of the reserve
 */
#ifndef CHUBBY_TEST_SIM_CAPACITY_H
#define CHUBBY_TEST_SIM_CAPACITY_H

#include "full.h"

#define CAPACITY_LARGE_BYTES 60000

struct capacity_app {
	struct request request;
	struct wire_multi_op ops[8];
	char paths[8][APP_PATH_BYTES];
	uint8_t handles[2][WIRE_HANDLE_MAX_BYTES]; /* by the parity of the handle's number */
	size_t handle_sizes[2];
	uint32_t step;
};

struct sim_capacity {
	uint64_t capacity_bytes; /* that masters are told */
	int64_t next_change_ns;
	struct cell_space last; /* after the previous entry */
	uint64_t highest_bytes; /* capacity so far */
	uint64_t refusals;
	uint64_t borrower, borrowed_bytes; /* the writer's latest session, for F5 */
	uint32_t names;                    /* that the writer has used */
	uint32_t habit;                    /* what its present session mostly does */
	struct capacity_app apps[];
};

/* In these seeds the capacity is constant, and the writer creates empty files in short sessions. */
static inline bool capacity_has_crash_loop(const struct world *w)
{
	return w->seed % 4 == 0;
}

/* In these seeds a bystander releases its lock before it closes the handle. */
static inline bool capacity_has_releases(const struct world *w)
{
	return w->seed % 5 == 0;
}

/* ---- checks.c. These do nothing in other profiles. */
void sim_capacity_begin(struct world *w);
void sim_capacity_probe(struct world *w);
void sim_capacity_applied(struct world *w, const struct cell *c, const struct entry *e,
			  const struct outcome *o);

/* ---- apps.c */
void sim_capacity_app_begin(struct world *w, struct sim_app *a, struct session_config *config);
void sim_capacity_app_act(struct world *w, struct sim_app *a);
void sim_capacity_app_done(struct world *w, struct sim_app *a, const struct reply *r);

#endif
