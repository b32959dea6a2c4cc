/* Finds what the command started, through /proc, and signals it. */
#ifndef CHUBBY_CLI_DESCENDANTS_H
#define CHUBBY_CLI_DESCENDANTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define DESCENDANTS_LISTED 8

/* Processes that were found and have not ended. */
struct descendants {
	uint32_t count;
	uint32_t refused; /* of these: this process may not signal them */
	pid_t pid;     /* one of them, a refused one if there is any; 0: not known, without /proc */
	char name[17]; /* its name */
	pid_t listed[DESCENDANTS_LISTED]; /* the first of them; 0 behind the last */
};

/* Tells whether this process has a child. Every process below it is below one. */
bool has_child(void);
/* Tells whether there are processes although descendants_signal() finds none, since there is no
 * /proc, or it hides the processes of other users. Returns false if this process had children
 * before the command: then nobody can tell. */
bool descendants_are_hidden(bool had_siblings);

#define GROUP_ANY (-1)

/* Sends a signal, or none if it is 0, to every process below this one that is not older than the
 * command, which started at `started_at`; except to `except`. `group`: only to processes of this
 * group. It may be 0, if its leader is outside of our process namespace.
 * Finds nothing without /proc. */
struct descendants descendants_signal(pid_t command, uint64_t started_at, pid_t except, pid_t group,
				      int signal_number);

/* Writes "process 12 (sleep) and 2 more":
 * one process with its name, and how many others there are. */
void descendants_format(const struct descendants *d, uint32_t count, char *text, size_t size_bytes);

#endif
