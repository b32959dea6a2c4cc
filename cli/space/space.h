/* The commands that show where space goes, and that limit it. */
#ifndef CHUBBY_CLI_SPACE_H
#define CHUBBY_CLI_SPACE_H

#include "common/cli.h"

#define SPACE_LIMIT_MAX (UINT64_C(1) << 50) /* of a capacity or a quota */

extern const struct command command_du, command_quota, command_capacity;

/* ---- usage.c -------------------------------------------------------------------------------- */

/* Does what operator_ask() does, and explains the refusal of a cell that is too old. */
int space_ask(const struct cli *c, struct chubby_operator *o, const struct request *r,
	      struct arena *ret_arena, struct reply *ret_reply);
/* Sends `change` unless it is NULL. Then asks for the usage of the path, or of the cell if the path
 * is empty, and passes the answer to `show`. Returns the exit code. */
int space_change_and_show(const struct cli *c, const struct request *change, struct bytes path,
			  int (*show)(const struct cli *c, const struct reply *r));
/* Returns null for 0, which means that there is no limit. */
json_t *json_of_limit(uint64_t limit);
json_t *json_of_usage(const struct wire_usage *u);
void usage_table_begin(struct table *t);
void usage_table_add(struct table *t, const struct wire_usage *u);

#endif
