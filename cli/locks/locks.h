/* The commands that wait for a lock or a change, and may run another program then. child/
 * supervises that program. */
#ifndef CHUBBY_CLI_LOCKS_H
#define CHUBBY_CLI_LOCKS_H

#include "child/child.h"

extern const struct command command_lock, command_watch, command_elect, command_leader,
	command_queue, command_barrier;

/* ---- watch.c finds the changes, and watch_show.c shows them --------------------------------- */

enum change_kind {
	CHANGE_PRESENT, /* no change: the node is there at the start, or after changes were lost */
	CHANGE_CREATED,
	CHANGE_WRITTEN,
	CHANGE_DELETED,
	CHANGE_LOST, /* the cell does not know all changes up to this revision */
};

/* A change that is still to be shown. */
struct change {
	char *path; /* owned */
	enum change_kind kind;
	uint64_t revision;
	uint64_t missed; /* earlier changes of this node for which it stands too */
	struct change *prev, *next;
};

/* Prints the change, or runs the command for it if that is not empty. `file` is NULL if there are
 * no contents. Returns 0 if the watch is to go on, or else the exit status. */
int change_show(struct holding *h, char *const command[], const struct change *c,
		const struct chubby_contents *file, uint64_t generation);

#endif
