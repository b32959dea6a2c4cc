/*
 * The processes of this machine, as /proc shows them.
 */
#ifndef CHUBBY_CLI_PROCESSES_H
#define CHUBBY_CLI_PROCESSES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define PROCESSES_MAX ((size_t)1 << 18)

struct process {
	pid_t pid, parent;
	uint64_t started_at; /* in a unit that only serves to compare */
	uint32_t threads;
	bool ended;       /* its parent has not collected it yet */
	bool only_forked; /* it still runs the program of its parent */
	char name[17];
	uint32_t depth; /* for the user of the list; 0 at first */
};

/* Reads one process. False if there is no such process, or no /proc. */
bool process_read(pid_t pid, struct process *ret_process);

struct processes {
	struct process *list; /* owned, by number */
	size_t count;
};

/* Reads all processes; none without /proc, or with that of another process namespace. */
void processes_read(struct processes *ret_processes);
void processes_release(struct processes *p);
/* Returns NULL if the process is not in the list. */
const struct process *process_find(const struct processes *p, pid_t pid);

/* Tells whether /proc is there, and shows the processes as this one sees them. */
bool processes_can_be_found(void);

#endif
