/* The calls of `chubby cell init` to the replicas that it names. Functions that return an int
 * return 0, or else the exit status after they have printed a message. */
#ifndef CHUBBY_CLI_CELL_CALLS_H
#define CHUBBY_CLI_CELL_CALLS_H

#include "admin.h"

#define CELL_REPLY_MAX_BYTES ((size_t)2 << 20)
/* This status means that a call became unnecessary, because the cell exists and has a quorum. */
#define CELL_SERVES (-1)

struct cell_calls {
	const struct cli *cli;
	uint32_t count;
	char names[MEMBERS_MAX][WIRE_ADDRESS_MAX_BYTES];
	int64_t timeout_ns, until_ns;
	bool is_restore;     /* A call may take long, and each reply restarts the timeout. */
	bool accepts_quorum; /* A call that fails may return CELL_SERVES. */
	/* These owned connections stay open between the pieces of an upload. */
	struct chubby_operator *kept[MEMBERS_MAX];
	/* These identify the cell, once it is known to exist. */
	char cell[WIRE_NAME_MAX_BYTES + 1];
	uint8_t cell_id[WIRE_CELL_ID_BYTES];
};

/* Sends a request to the replica at `position` until it replies or the timeout expires. */
int cell_call(struct cell_calls *c, uint32_t position, const struct request *r, struct arena *arena,
	      struct reply *ret_reply);
/* Closes the connections that STAGE and READ requests have left open. */
void cell_hang_up(struct cell_calls *c);
/* Waits until each replica knows a master. */
int cell_await_master(struct cell_calls *c);
/* Returns whether the cell has a master, and every replica that responds is a distinct member of
 * that cell or is about to join it. If so, it warns about the replicas that are not members. */
bool cell_serves(struct cell_calls *c);

#endif
