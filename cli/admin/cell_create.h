/* `chubby cell init` creates a cell from blank replicas. admin/cell_init.h decides each step. */
#ifndef CHUBBY_CLI_CELL_CREATE_H
#define CHUBBY_CLI_CELL_CREATE_H

#include "cell_calls.h"

struct create_options {
	const char *from_backup; /* NULL, a file, "-" or "latest" */
	uint64_t above;
	int64_t lock_wait_ms; /* -1: the default */
	bool empty, rename;
};

/* Runs the command and returns its exit status. The caller sets the addresses and the timeout. */
int cell_create(struct cell_calls *calls, const struct create_options *options);

#endif
