/* `chubby member can-stop`: tells whether the quorum survives a stop of some replicas. */
#ifndef CHUBBY_CLI_CAN_STOP_H
#define CHUBBY_CLI_CAN_STOP_H

#include "common/cli.h"

/* Prints the answer for `count` replicas, and returns the exit code. */
int can_stop(const struct cli *c, struct chubby_operator *o, const struct replica_id replicas[],
	     uint32_t count, bool waits);

#endif
