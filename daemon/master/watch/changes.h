/*
 * changes: the latest changes of the state, for clients that watch nodes (watches.c).
 *
 * Every replica notes them, so that a new master can go on where the former one stopped. They are
 * in RAM only. A replica that has just started, and one that was behind, does not know the earlier
 * ones. Changes of locks are noted only by a master whose clients watch locks.
 */
#ifndef CHUBBY_MASTER_CHANGES_H
#define CHUBBY_MASTER_CHANGES_H

#include "base/bytes.h"

#include <stdbool.h>

#define CHANGES_GAPS_MAX 32u
#define CHANGES_PATHS_MAX_BYTES ((size_t)8 << 20)
/* With znodes: the slots that may be under way at a failover have up to 32 MiB of paths. */
#define CHANGES_PATHS_OF_ZNODES_MAX_BYTES ((size_t)40 << 20)

enum change_kind {
	CHANGE_CREATED = 1,
	CHANGE_WRITTEN,
	CHANGE_DELETED,
	CHANGE_LOCKED,    /* a free lock is held now */
	CHANGE_CONTENDED, /* a client asked for a lock that is held */
};

struct change {
	enum change_kind kind;
	bool is_znode, is_below_root;
	uint16_t rights_bytes; /* of a znode; they follow the path */
	uint64_t revision;     /* revision of the cell after the entry that made it */
	uint64_t instance;     /* node that changed, */
	uint64_t parent;    /* and the directory whose ACL counts: its own, or its root of znodes */
	uint64_t hash;      /* path_hash() of its path, */
	uint64_t directory; /* and of the directory that it is in; 0: the root is in none */
	/* Numbers of the previous changes at these two paths, while they are watched; 0: none. */
	uint64_t previous_at_path, previous_at_directory;
	struct bytes path; /* inside the cell; owned by the ring */
};

static inline struct bytes change_rights(const struct change *c)
{
	return (struct bytes){c->path.data + c->path.size, c->rights_bytes};
}

/* The changes have numbers from 1 on: `first` is the oldest one that is kept, `end` the next. */
struct changes {
	struct change *ring; /* owned */
	uint32_t capacity, most;
	uint64_t first, end;
	size_t path_bytes, path_bytes_most; /* rights count too */
	uint64_t since;                     /* revision; all changes of nodes above it are there */
	uint64_t znodes_since;              /* likewise for znodes; it may be much earlier */
	uint64_t locks_since; /* likewise for changes of locks; UINT64_MAX: none are noted */
	uint64_t own_since;   /* revision; see changes_had_revision() */
	/* The latest ranges of revisions that an epoch has skipped; a ring. */
	struct changes_gap {
		uint64_t first, end;
	} gaps[CHANGES_GAPS_MAX];
	uint32_t gap_count;
};

/* Begins at that revision of the cell, which has had all revisions from `own_since` up to it. Keeps
 * `most` changes. */
void changes_init(struct changes *c, uint64_t own_since, uint64_t revision, uint32_t most);
void changes_release(struct changes *c);
/* Adds a change, whose path and rights are copied. The oldest ones make room. */
void changes_add(struct changes *c, const struct change *change, struct bytes rights);
/* Keeps `most` changes from now on, and more bytes of paths. */
void changes_widen(struct changes *c, uint32_t most);
/* Notes that the cell never had the revisions from `first` up to `end`, which it has now. */
void changes_skip(struct changes *c, uint64_t first, uint64_t end);
const struct change *change_at(const struct changes *c, uint64_t number);
/* Returns whether the cell is known to have had a revision that is not above its present one. A
 * client that names another one may have seen a past that this cell never had: that of the cell
 * from whose backup it was restored, or its own before all its disks went back. */
bool changes_had_revision(const struct changes *c, uint64_t revision);
/* Returns whether an election is known to have skipped the revision. */
bool changes_skipped(const struct changes *c, uint64_t revision);
/* Returns the number of the first change above that revision. */
uint64_t changes_after(const struct changes *c, uint64_t revision);
/* Returns a revision all of whose changes stand before that number; 0: none is known. It is the
 * last revision of an entry, which may take several. */
uint64_t changes_revision_before(const struct changes *c, uint64_t number);

/* Returns a hash that stands for a path. Two paths may share one. */
uint64_t path_hash(struct bytes path);

#endif
