/*
 * Finds the sessions of ZooKeeper gateways. Only the master sees a gateway's requests, so this goes
 * by the command that a session reports, which every replica knows. The result is only for display.
 */
#ifndef CHUBBY_REPLICA_BOARD_GATEWAYS_H
#define CHUBBY_REPLICA_BOARD_GATEWAYS_H

#include "cell/cell.h"

#define BOARD_GATEWAYS_MAX 32

/* A zeroed struct begins the first round. */
struct gateway_survey {
	struct session_id after;
	bool searched_all; /* at least once */
	struct gateway_list {
		uint32_t count; /* may exceed the array */
		struct session_id sessions[BOARD_GATEWAYS_MAX];
	} this_round, last_round;
};

/* Visits one session. True: a round is complete, and the next call begins another. */
bool gateway_survey_search(struct gateway_survey *s, const struct cell *cell);
/* Adds an object with the results of the last round. False: the buffer is full. */
bool board_add_gateways(struct buffer *b, const struct cell *cell, const struct gateway_survey *s);

#endif
