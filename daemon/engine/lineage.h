/*
 * lineage: tells whether another replica's state comes from the same history as this one.
 *
 * If a majority of the disks goes back unnoticed, the cell goes on with a second history. The logs
 * show that only while they reach back far enough (paxos/recovery/contradiction.c). But the second
 * history begins with an election. So the state keeps a mark for each of the newest slots that
 * began an epoch: its number, and the checksum of its value. The slot that raises the format is
 * marked too.
 *
 *   this state   mark 5 ... mark 40 ........ mark 90 ... slot 120
 *   a peer's     mark 5 ......... slot 70                  contradicts: it lacks mark 40
 *
 * A replica tells its position: the slot that it has applied, and its newest mark. A replica that
 * has applied the slot of that mark must have the same mark, and no other one up to that position.
 * Of two replicas at least one is far enough to compare.
 */
#ifndef CHUBBY_ENGINE_LINEAGE_H
#define CHUBBY_ENGINE_LINEAGE_H

#include "cell/cell.h"
#include "codec/codec.h"

/* Returns the position of a state; all zero if it has no mark. */
struct codec_position lineage_position(struct bytes lineage, struct slot applied);
/* Returns a slot in which the two histories differ; 0: there is none, or that cannot be told. */
struct slot lineage_contradiction(struct bytes lineage, struct slot applied,
				  const struct codec_position *other);

#endif
