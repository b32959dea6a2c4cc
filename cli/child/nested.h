/*
 * Notices a lock that is taken again below itself: it would wait for itself.
 *
 * CHUBBY_SEQUENCER names the lock that the command was started under, and the lines of
 * CHUBBY_OUTER_SEQUENCERS those around it, the innermost first. The master knows whether they are
 * still held: the process that started this one may have given them back since.
 */
#ifndef CHUBBY_CLI_NESTED_H
#define CHUBBY_CLI_NESTED_H

#include <stdbool.h>
#include <stddef.h>

#define OUTER_VARIABLE "CHUBBY_OUTER_SEQUENCERS"

struct nested {
	char *sequencer; /* owned */
	size_t depth;    /* how many `chubby lock` are between this process and that one */
};

/* Finds the first lock of the node `path`, from `*from` on, that keeps this process from taking it.
 * Returns false if there is none. *from is where to go on; 0 at the beginning. */
bool nested_next(const char *path, bool shared, size_t *from, struct nested *ret_nested);
void nested_release(struct nested *n);
/* Tells whether it is certain that no process between this one and that `chubby lock` goes on
 * before this one has ended. */
bool nested_waits_for_us(const struct nested *n);
/* Returns the sequencers of all locks that this process is under, one in each line, for the
 * environment of a command. NULL if there are none; the caller frees it. */
char *nested_outer(void);

#endif
