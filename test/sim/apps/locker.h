/*
 * Lockers: apps that take ephemeral locks, on a few contended keys and on new names. They time out,
 * cancel, and lose their connection just after a request. Cachers read the keys' directories. Some
 * Opens lose their acquire on the way, as if an older cell had ignored it.
 *
 * Invariants (locker_check.c): a locker that believes it holds a lock is right; the tokens of a
 * key rise across all its nodes; no node is deleted in its lock-delay; no grant is delivered after
 * its loss. At the end no node remains, and thus no handle.
 */
#ifndef CHUBBY_TEST_SIM_LOCKER_H
#define CHUBBY_TEST_SIM_LOCKER_H

#include "full.h"

#define LOCKER_CELL "/ls/sim"
#define LOCKER_THREADS 3
#define LOCKER_KEYS 5
#define LOCKER_REVOKED_KEY 0 /* the operator revokes this one */

extern const char *const sim_keys[LOCKER_KEYS]; /* inside the cell */

struct locker_thread {
	enum { LOCKER_IDLE, LOCKER_ASKS, LOCKER_HOLDS, LOCKER_UNLOCKS } state;
	uint32_t key; /* from LOCKER_KEYS on: a new name */
	char path[APP_PATH_BYTES];
	bool is_shared, was_lost;
	uint64_t call, number, floor, fencing_token;
	int64_t upgraded_ns; /* until then the cell ignores the acquire of this Open */
	uint8_t token[WIRE_HANDLE_MAX_BYTES];
	size_t token_size;
};

/* The state of a key after the previous entry. */
struct locker_key {
	uint64_t instance, token, grant;
	bool is_shared, is_delayed;
};

struct sim_lockers {
	struct locker_thread threads[SIM_CLIENTS_MAX][LOCKER_THREADS];
	struct locker_key keys[LOCKER_KEYS];
	uint64_t granted;
};

/* A locker takes none of the locks of ordinary apps. */
bool sim_is_locker(const struct world *w, const struct sim_app *a);
void sim_locker_begin(struct world *w, struct sim_app *a);
void sim_locker_event(struct world *w, struct sim_app *a, const struct sim_event *e);
void sim_locker_sends(const struct world *w, const struct sim_app *a, struct request *r);
void sim_locker_told(struct world *w, const struct sim_app *a, const struct reply *events);
/* Takes the result of a call; false: the call is not the locker's. */
bool sim_locker_done(struct world *w, struct sim_app *a, void *context, const struct reply *r);

/* ---- locker_check.c ------------------------------------------------------------------------- */

bool sim_is_lockers_node(const struct node *n);
/* Called after the canon has grown by one command at this cell. */
void sim_lockers_applied(struct world *w, const struct cell *c, const struct outcome *o);
/* Calls sim_pending() for each node of an ephemeral lock. */
void sim_lockers_pending(struct world *w, const struct cell *c);

#endif
