/*
 * The plan of a new cell, checked and copied: what `chubby cell init` and blank replicas keep of a
 * struct wire_plan. daemon/blank/blank.h has the rule that uses it.
 */
#ifndef CHUBBY_ADMIN_CELL_PLAN_H
#define CHUBBY_ADMIN_CELL_PLAN_H

#include "wire/message.h"

/* The format of the first version that makes cells of blank replicas. */
#define CELL_PLAN_FORMAT_FIRST 6
#define CELL_PLAN_BACKUP_MAX_BYTES ((uint64_t)256 << 30)
/* How long a restored cell grants no locks. The default is the default session lease plus the
 * default lock-delay. Cells of a format before CELL_PLAN_FORMAT_LOCK_WAIT do not wait. */
#define CELL_PLAN_LOCK_WAIT_DEFAULT_MS 27000
#define CELL_PLAN_LOCK_WAIT_MAX_MS 86400000
#define CELL_PLAN_FORMAT_LOCK_WAIT 9

struct planned_member {
	struct replica_id replica;
	uint8_t incarnation[WIRE_INCARNATION_BYTES];
	char address[WIRE_ADDRESS_MAX_BYTES], peer_address[WIRE_ADDRESS_MAX_BYTES];
};

struct cell_plan {
	uint8_t cell_id[WIRE_CELL_ID_BYTES]; /* no two plans have the same */
	uint8_t handle_key[WIRE_HANDLE_KEY_BYTES];
	int64_t created_unix_ms;
	uint64_t backup_digest; /* 0: the cell begins empty */
	uint64_t tokens_above;
	int64_t lock_wait_ms;
	uint32_t format;
	uint32_t member_count;
	struct planned_member members[MEMBERS_MAX];
};

/* Copies a plan. False: a part is missing or wrong, or two members share a number or a disk. */
MUST_USE bool cell_plan_read(const struct wire_plan *from, struct cell_plan *ret_plan);
/* Copies one member. False: a part is missing or wrong. */
MUST_USE bool planned_member_read(const struct wire_planned_member *from,
				  struct planned_member *ret_member);
/* Returns the plan for a message. It points into `p` and `room`. */
struct wire_plan cell_plan_view(const struct cell_plan *p,
				struct wire_planned_member room[MEMBERS_MAX]);
/* Returns the member that has this disk; NULL: none has. */
const struct planned_member *cell_plan_member(const struct cell_plan *p,
					      const uint8_t incarnation[WIRE_INCARNATION_BYTES]);
bool cell_plan_has_id(const struct cell_plan *p, const uint8_t cell_id[WIRE_CELL_ID_BYTES]);

/* Compares by revision, which also increases across restores, and then by time. */
bool stored_backup_is_newer(const struct wire_stored_backup *a, const struct wire_stored_backup *b);

#endif
