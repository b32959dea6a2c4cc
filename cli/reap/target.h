/* The cells that a reaper may report to, and the blocking calls that it makes to them. Addresses
 * come only from the configuration, never from a session file. */
#ifndef CHUBBY_CLI_REAP_TARGET_H
#define CHUBBY_CLI_REAP_TARGET_H

#include "common/cli.h"
#include "support/cell_route.h"

struct dead_session {
	uint8_t cell_id[WIRE_CELL_ID_BYTES];
	uint64_t session;
	uint64_t nonce;
};

/* Calls `visit` with the borrowed route of each configured cell. */
void targets_list(const struct cli *c, void (*visit)(void *context, const struct cell_route *route),
		  void *context);
bool targets_equal(const struct cell_route *a, const struct cell_route *b);

/* One thread's connections to one cell. */
struct target {
	const struct cli *cli;
	const struct cell_route *route; /* borrowed */
	struct chubby_operator *calls;  /* owned; NULL until it is needed, and after a failure */
	uint8_t cell_id[WIRE_CELL_ID_BYTES];
	int64_t identified_ns; /* when the cell was last asked for its id; 0: never */
};

/* Checks that the session belongs to this cell, or else returns WRONG_CELL. A restored cell has a
 * new id, so a different id that was learned before `since_ns` is asked for again. */
MUST_USE enum error target_match(struct target *t, const struct dead_session *dead,
				 int64_t since_ns, int64_t until_ns,
				 struct chubby_error *ret_error);
MUST_USE enum error target_report(struct target *t, const struct dead_session *dead,
				  bool skip_lock_delay, int64_t until_ns, bool *ret_ended,
				  struct chubby_error *ret_error);
void target_disconnect(struct target *t);

#endif
