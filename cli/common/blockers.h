/* Tells the user on standard error who holds the lock that a command waits for, or did not get. */
#ifndef CHUBBY_CLI_BLOCKERS_H
#define CHUBBY_CLI_BLOCKERS_H

#include "cli.h"

/* On a terminal, a wait is explained after this time. */
#define BLOCKERS_AFTER_MS 1000

enum blockers_of { BLOCKERS_OF_NOTHING, BLOCKERS_OF_LOCK, BLOCKERS_OF_SLOTS };

/* This prints nothing if the master does not answer promptly, or the caller may not see the lock.
 * With `is_waiting`, it also says how many waiters are ahead of this process. */
void blockers_report(struct chubby_operator *o, const char *path, enum blockers_of of,
		     bool is_waiting);
/* Does the same as say(), but wraps the text to the width of a terminal. */
void say_wrapped(const char *text);

#endif
