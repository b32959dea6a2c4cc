/* The commands that read and change files and directories. */
#ifndef CHUBBY_CLI_FILES_H
#define CHUBBY_CLI_FILES_H

#include "common/cli.h"

extern const struct command command_ls, command_cat, command_put, command_mkdir, command_rm,
	command_stat, command_acl, command_multi, command_prune;

/* Runs `chubby acl init` (acl_init.c), and returns the exit status. `principal` may be NULL. */
int acl_init(const struct cli *c, const char *path, const struct chubby_acl *names,
	     const char *principal, bool protects_existing);

/* ---- nodes.c -------------------------------------------------------------------------------- */

/* Status of `work` if somebody removed the node since it was opened: then it is opened anew. */
#define STATUS_REMOVED (-1)

typedef int node_work(const struct cli *c, struct chubby_handle *h, const void *context);

/* Opens a handle, and calls `work` with it. The end of the session closes the handle. */
int with_handle_in(const struct cli *c, struct chubby *cell, const char *path, int flags,
		   const void *context, node_work *work);
/* Does the same in a session of its own. */
int with_handle(const struct cli *c, const char *path, int flags, const void *context,
		node_work *work);
/* Returns the status of a failed call. */
int node_refused(const struct chubby_error *e);
const char *kind_name(const struct chubby_stat *s);
json_t *json_of_stat(const struct chubby_stat *s);

#endif
