/*
 * outcomes: the answers to the latest Changes, for those that are sent again.
 *
 * Every replica notes them, so that a failover disconnects no client of a gateway. They are in RAM
 * only, in one ring of bytes, which is allocated for the first Change.
 */
#ifndef CHUBBY_MASTER_OUTCOMES_H
#define CHUBBY_MASTER_OUTCOMES_H

#include "cell/cell.h"

/* Every ring has room for the outcome of ZNODE_OPS_MAX operations. */
#define OUTCOMES_MIN_BYTES ((uint32_t)128 << 10)
/* This size holds 20 of the largest outcomes, as many as one gateway can await. */
#define OUTCOMES_LARGE_BYTES ((uint32_t)16 << 20)

struct change_name {
	uint64_t root, guest, visit, ordinal;
};

struct change_outcome {
	struct change_name name;
	uint64_t revision;
	uint64_t previous; /* position of the one before it in its bucket; 0: none */
	enum error refusal;
	uint16_t failed_op;
	uint16_t count; /* of the views that follow it */
};

/* A position counts bytes from the first Change on. */
struct outcomes {
	uint8_t *ring;     /* owned */
	uint64_t *buckets; /* owned; the position of the newest outcome with each hash */
	uint32_t size_bytes;
	uint64_t end;
};

void outcomes_init(struct outcomes *all, uint32_t size_bytes);
void outcomes_release(struct outcomes *all);
/* Allocates the ring if it has no memory yet. Its pages stay untouched until they are needed. */
void outcomes_reserve(struct outcomes *all);
/* Notes an applied Change, if it has used its ordinal. The oldest outcomes make room. */
void outcomes_add(struct outcomes *all, const struct entry *e, const struct outcome *o);
/* Returns NULL if it is not known. The outcome is valid until the next one is added. */
const struct change_outcome *outcomes_find(const struct outcomes *all,
					   const struct change_name *name);
/* Fills in `count` zeroed views. */
void outcome_views(const struct change_outcome *o, struct znode_view *ret_views);

#endif
