/* The client's part of a search over many locks, whose pages arrive in no particular order. */
#ifndef CHUBBY_CLI_HISTORY_SEARCH_H
#define CHUBBY_CLI_HISTORY_SEARCH_H

#include "common/cli.h"

/* Collects the newest holds. It needs memory for about twice its limit. */
struct newest_holds {
	uint64_t limit;           /* 0: none */
	struct wire_hold **holds; /* owned */
	size_t count, capacity;
	int64_t oldest_unix_ms; /* `limit` holds are at least this new; 0: not known yet */
};

/* Returns the time by which holds are ordered: the end, or the beginning of a running hold. */
int64_t hold_latest_unix_ms(const struct wire_hold *h);
void newest_holds_add(struct newest_holds *n, const struct wire_hold *h);
/* Sorts the holds, newest first, and applies the limit. */
void newest_holds_sort(struct newest_holds *n);
void newest_holds_release(struct newest_holds *n);

/* Copies a reply's cursor for the next request. */
struct bytes cursor_keep(struct bytes cursor, uint8_t ret_bytes[WIRE_CURSOR_MAX_BYTES]);

struct path_access {
	bool exists;
	bool is_restricted; /* the caller lacks the role `look` */
};
/* Needs no session, and no right to the node. After a failure, both members are false. */
struct path_access path_access_fetch(const struct cli *c, struct chubby_operator *o,
				     const char *path);
#define RESTRICTED_NOTE                                                                            \
	"without the role look, this omits locks that you may not access, and deleted locks "      \
	"that were not ephemeral"

#endif
