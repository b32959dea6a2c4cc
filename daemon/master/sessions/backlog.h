/* How the clients of a large cell return to a new master: see backlog.c. */
#ifndef CHUBBY_MASTER_SESSIONS_BACKLOG_H
#define CHUBBY_MASTER_SESSIONS_BACKLOG_H

#include <stdbool.h>
#include <stdint.h>

struct lease;
struct master;

/* Returns the time over which the clients should spread their return, if this master fails. */
int64_t return_within_ns(const struct master *m);
/* Takes a request of the session, before `has_returned` is set. */
void backlog_note_return(struct master *m, const struct lease *l);
/* Returns whether the session's client may still be queueing for this master. */
bool backlog_excuses(const struct master *m, const struct lease *l);

#endif
