/*
 * blank: the rule by which a replica without a store becomes a member of a new cell. It is pure;
 * admin/cell_init.h is the administrator's side, and test/model/init.c the model of both.
 *
 *   BLANK ──RESERVE, with a plan that names its incarnation──► RESERVED ──MAKE──► MEMBER
 *
 * A blank disk draws its incarnation, and the host stores it before anybody hears it. A disk is
 * reserved once, for one plan, and nothing releases it. MAKE is sent only when all disks of the
 * plan are reserved. So two cells never share a disk, and a cell exists only if all its members
 * have agreed.
 *
 * The host deletes the stored record after it has made the store, and before the replica runs. So
 * a member that loses its store comes back with another incarnation, for which no plan gives it a
 * second empty store: it would have forgotten its promises.
 *
 * A plan may name a backup to restore. A disk is reserved for such a plan only when it has staged
 * that backup, and it stages no other backup afterwards. Every reserved disk can therefore create
 * its store without the administrator's file.
 */
#ifndef CHUBBY_BLANK_BLANK_H
#define CHUBBY_BLANK_BLANK_H

#include "admin/replicas/cell_plan.h"

struct blank {
	uint32_t format; /* the newest that this program writes; it is not stored */
	uint8_t incarnation[WIRE_INCARNATION_BYTES];
	uint64_t staged_digest; /* The host reads it from the staged backup; 0: there is none. */
	bool is_reserved;
	struct cell_plan plan; /* if it is reserved */
};

enum blank_action {
	BLANK_STAY,
	BLANK_SAVE,   /* store the next state durably, and only then let it replace this one */
	BLANK_MAKE,   /* make the store of the plan, delete the record, and run */
	BLANK_STAGE,  /* accept a piece of the backup that the request names */
	BLANK_REJOIN, /* ask the running cell for admission, as after a lost disk */
};

/* Decides on an administrator's InitCell. *ret_next is set for BLANK_SAVE. */
enum blank_action blank_request(const struct blank *b, const struct request *r,
				struct blank *ret_next);
/* Decides what to do when a cell with this id runs at the addresses of `join`. */
enum blank_action blank_sees_cell(const struct blank *b, const uint8_t cell_id[WIRE_CELL_ID_BYTES]);

/* Returns the answer that tells the state. It points into `b` and `room`. The host adds the cell's
 * name, the addresses and the time. */
struct reply blank_reply(const struct blank *b, struct wire_planned_member room[MEMBERS_MAX]);

/* Appends the record that the host stores. */
void blank_encode(const struct blank *b, struct buffer *ret_record);
/* Reads such a record; `format` stays as it is. False: it is none. */
MUST_USE bool blank_decode(struct bytes record, struct blank *b);

#endif
