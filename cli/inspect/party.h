/* Shows a holder or a waiter of a lock. */
#ifndef CHUBBY_CLI_PARTY_H
#define CHUBBY_CLI_PARTY_H

#include "common/cli.h"

/* Its `age_ms` counts up to `now_unix_ms`. */
json_t *json_of_party(const struct wire_lock_party *p, int64_t now_unix_ms, bool holds);
/* Describes a lock with its parties. */
json_t *json_of_lock(const struct wire_lock_status *l, int64_t now_unix_ms);
/* Prints "anna at db1, pid 12 (backup)". */
void print_process(const struct wire_lock_party *p);
/* Prints a line with all that is known of the party. */
void print_party(const char *role, const struct wire_lock_party *p, int64_t now_unix_ms);

#endif
