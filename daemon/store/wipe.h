/* Internal header of store/: overwrites deleted data that earlier programs left on the disk. */
#ifndef CHUBBY_STORE_WIPE_H
#define CHUBBY_STORE_WIPE_H

#include "store/store_internal.h"

/* Records that a database has no deleted data left, so that no start rewrites it. */
int wipe_note(sqlite3_stmt *put, const struct store_identity *identity, struct slot slot);
/* Overwrite what earlier programs deleted without overwriting it (wipe.c): at a start, before the
 * write-ahead logs are emptied. */
void wipe_state(struct store *s);
void wipe_log(struct store *s);
/* Stops overwriting when the last old row is trimmed. Called after each trim of the log. */
MUST_USE int wipe_end(struct store *s);

#endif
