/* Damaged disks: what a read finds, and which faults there are (disk_damage.c). */
#ifndef CHUBBY_TEST_SIM_DISK_DAMAGE_H
#define CHUBBY_TEST_SIM_DISK_DAMAGE_H

#include "sim.h"

bool sim_disk_is_damaged(const struct sim_disk *d);
bool sim_state_is_damaged(const struct sim_state *s);
/* Checks all of the disk, as a start does; returns true if its memory counts as lost. */
bool sim_damage_found(struct host *h);
bool sim_damage_read_fails(const struct host *h, struct slot from, struct slot through);
/* Returns what a read of the slot gives; borrowed. */
struct value *sim_damage_value(const struct host *h, uint64_t slot);
/* Returns whether the lost, damaged and doubtful memories, without that of `but`, are as many as
 * may be: beyond a minority no replica could ever vouch for them. What is lost stays lost. */
bool sim_damage_at_limit(const struct world *w, const struct host *but);
/* Returns whether the member may leave: without it, few enough memories are bad. */
bool sim_damage_may_leave(const struct world *w, const struct host *h);
void sim_damage_flip_bit(struct world *w);
void sim_damage_unreadable(struct world *w);
void sim_damage_disk_full(struct world *w, struct host *h);

#endif
