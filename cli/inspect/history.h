/* The commands that ask for the history of locks share these functions. */
#ifndef CHUBBY_CLI_HISTORY_H
#define CHUBBY_CLI_HISTORY_H

#include "common/cli.h"

/* Does the same as operator_ask(). Returns EXIT_NO_HISTORY for a cell that is too old for one. */
int history_ask(const struct cli *c, struct chubby_operator *o, const struct request *r,
		struct arena *ret_arena, struct reply *ret_reply);

#endif
