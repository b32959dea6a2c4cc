/*
 * copies: the answers that one session keeps, by path, with a limit in bytes.
 *
 * One thread at a time, the owner, adds and drops copies. Any thread may read them between
 * copies_enter() and copies_leave(). Readers and the owner never wait for each other: a copy does
 * not change, and one that was dropped is freed only when all readers that could have found it have
 * left. Each thread counts itself in a cache line of its own, so readers do not slow each other.
 *
 * This file does not know when a copy may be read; cache.h does.
 */
#ifndef CHUBBY_COPIES_H
#define CHUBBY_COPIES_H

#include "base/bytes.h"
#include "chubby.h"

/* Most copies in a store. The master notes no more paths for one session. */
#define COPIES_MAX 8192

/* A path has at most one copy of each kind. */
enum copy_kind {
	COPY_CONTENTS = 1, /* with the metadata */
	COPY_STAT = 2,
	COPY_NAMES = 4,
	/* A read says that there is no such node only to a client that may know it. An open says
	 * so to every client. */
	COPY_ABSENT_FOR_READ = 8,
	COPY_ABSENT_FOR_OPEN = 16,
};

struct copy {
	enum copy_kind kind;
	struct bytes path;       /* inside the cell */
	struct bytes cell;       /* the name by which the cell was asked */
	struct chubby_stat stat; /* of CONTENTS and STAT */
	struct bytes data;
};

struct copies;

/* A reader's stay in the store. */
struct copies_visit {
	struct copies *store;
	uint32_t line, phase;
};

/* ---- for the owner --------------------------------------------------------------------------- */

struct copies *copies_new(size_t limit_bytes);
/* Frees the store, which has no readers any more. NULL is allowed. */
void copies_free(struct copies *c);
/* Returns how much of the limit the copy takes. */
size_t copy_cost_bytes(const struct copy *copy);
/* Keeps the copy in place of that of the same path and kind, and evicts others that were not read
 * for long. False: there is no room for it, and the former one is gone as well. */
bool copies_put(struct copies *c, const struct copy *copy);
/* Drop the copies of a path, and all copies. */
void copies_drop(struct copies *c, struct bytes path);
void copies_drop_all(struct copies *c);
/* Frees what readers still had in use when it was dropped. */
void copies_collect(struct copies *c);

/* ---- for any thread -------------------------------------------------------------------------- */

struct copies_visit copies_enter(struct copies *c);
/* Returns a copy of one of these kinds, which is valid until the reader leaves; or NULL. */
const struct copy *copies_find(struct copies_visit v, struct bytes path, uint32_t kinds);
void copies_count_hit(struct copies_visit v);
void copies_leave(struct copies_visit v);
bool copies_have_readers(const struct copies *c);
/* The store does not know the misses: they are 0. */
uint64_t copies_statistic(const struct copies *c, enum chubby_cache_statistic which);

#endif
