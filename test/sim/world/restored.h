/*
 * Restored cells. In some seeds a state that a replica saved is backed up, at a random instant.
 * When such a seed is over, all its disks count as lost, and another cell begins with the backup,
 * as `chubbyd restore` makes it: in a world of its own, under faults, with the checker on. What the
 * former cell did after the backup is gone; but no token that it ever gave may be given again.
 *
 * In the profile `restore-twice` the restored cell is lost too, and a third one begins with an
 * older backup of the first. There the code of `chubbyd restore` chooses the first revision.
 *
 * In `restore-aged` the backup's claim clock is advanced first, as if the cell had had claims for
 * months. The wait of the restored cell is measured on that clock.
 */
#ifndef CHUBBY_TEST_SIM_RESTORED_H
#define CHUBBY_TEST_SIM_RESTORED_H

#include "sim.h"

/* What a restored cell begins with. */
struct sim_origin {
	struct sim_state state;     /* owned; the same on all disks */
	struct cell *cell;          /* owned */
	uint64_t tokens[SIM_LOCKS]; /* the newest ones of the former cell */
	int64_t restored_unix_ms;
	int64_t wait_ms; /* for which it must grant no lock, in true time */
};

/* Returns the identity of this world's cell: a restored cell has an id of its own. */
struct cell_genesis sim_cell(const struct world *w);

void sim_backup_schedule(struct world *w);
void sim_backup_take(struct world *w);
/* Returns false if the world that is over has no backup. */
bool sim_origin_make(struct world *over, struct sim_origin *ret_origin);
/* Lets `restored` be restored in turn, from the older backup of `former`, if there is one. */
void sim_backup_pass_on(struct world *former, struct world *restored);
void sim_origin_release(struct sim_origin *o);

#endif
