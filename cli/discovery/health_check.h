/* health_check: runs the shell command of `chubby register --check` periodically. */
#ifndef CHUBBY_CLI_HEALTH_CHECK_H
#define CHUBBY_CLI_HEALTH_CHECK_H

#include "discovery.h"

/* The caller sets the first two fields, and zeroes the others. */
struct health_check {
	const char *command; /* borrowed */
	int64_t every_ns;
	bool is_healthy;
	struct run run; /* its pid is 0 between checks */
	int64_t timeout_at_ns, next_at_ns;
	uint64_t failures; /* in a row */
};

/* Does not block. Returns when to call it again, unless a child ends first. */
int64_t health_check_step(struct health_check *c, struct holding *h);
/* Kills the running check, if there is one, and its process group. */
void health_check_kill(struct health_check *c, struct holding *h);

#endif
