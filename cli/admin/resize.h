/* `chubby cell resize`: adds and removes members until the cell consists of the listed replicas. */
#ifndef CHUBBY_CLI_RESIZE_H
#define CHUBBY_CLI_RESIZE_H

#include "common/cli.h"

struct resize_target {
	uint32_t count;
	const char *names[MEMBERS_MAX]; /* client addresses; borrowed */
	bool is_numbered;               /* names[i] is replica i + 1, even if it does not answer */
	int64_t until_ns;
};

/* Returns the exit status. */
int resize_run(const struct cli *c, const struct resize_target *target);

#endif
