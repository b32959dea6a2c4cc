/*
 * The administrator's side of making a cell of blank replicas; daemon/blank/blank.h has the rule.
 * It is pure: it says which request goes to which replica, and is given the answer.
 *
 *   ask all ──► reserve each, in the order of their incarnations ──► make each
 *      ▲──────────── any unexpected answer ──────────┴──────────────────┘
 *
 * The order lets two commands with the same replicas meet at the first one, where one wins. The
 * other then finishes the winner's plan, as does a command that is repeated.
 *
 * A restore stages the backup on all replicas before it reserves the first one. The caller sends a
 * STAGE request once for each piece, and passes on only the last answer.
 */
#ifndef CHUBBY_ADMIN_CELL_INIT_H
#define CHUBBY_ADMIN_CELL_INIT_H

#include "admin/replicas/cell_plan.h"

/* The file in which a blank replica keeps its state. The messages name it. */
#define CELL_INIT_FILE "new-cell"
/* A blank replica's refusal of all other requests. `chubby status` recognizes it. */
#define CELL_INIT_WAITS "this replica is blank, and waits for `chubby cell init`"
#define CELL_INIT_BACKUPS_ADVICE                                                                   \
	"To restore the newest one, run `chubby cell init --from-backup latest`. To create an "    \
	"empty cell instead, run `chubby cell init --empty`"
#define CELL_INIT_WHY_BYTES 4096
#define CELL_INIT_RANDOM_BYTES (WIRE_CELL_ID_BYTES + WIRE_HANDLE_KEY_BYTES)
/* By how much the replicas' clocks may differ. */
#define CELL_INIT_CLOCKS_MS 60000

enum cell_init_result {
	CELL_INIT_RUNNING,
	CELL_INIT_MADE,           /* this command made the cell, or finished it */
	CELL_INIT_EXISTED,        /* all are members of one cell, and nothing was changed */
	CELL_INIT_TWICE,          /* one replica has two of the names */
	CELL_INIT_DISAGREE,       /* on the name, the format, the time, or the addresses */
	CELL_INIT_BESIDE_CELL,    /* `culprit` is not a member of the cell of another replica */
	CELL_INIT_RESERVED,       /* `culprit` is reserved for a cell of other disks */
	CELL_INIT_BESIDE_BACKUPS, /* `culprit` has backups, and no source was chosen */
	CELL_INIT_NO_BACKUP,      /* no replica has a backup to restore */
	CELL_INIT_OTHER_SOURCE,   /* the cell or plan of `culprit` has other contents */
	CELL_INIT_CHANGED,        /* the replicas changed meanwhile: repeat the command */
};

/* A replica that the command names, and its last answer. */
struct cell_init_replica {
	const char *name; /* borrowed: host:port */
	enum wire_init_state state;
	char cell[WIRE_NAME_MAX_BYTES + 1];
	uint8_t cell_id[WIRE_CELL_ID_BYTES]; /* of a member, or of the plan */
	struct planned_member as;            /* of a member: its number alone */
	struct cell_plan plan;               /* if it is reserved */
	int64_t ahead_ms;                    /* of its clock, against the caller's */
	uint32_t format;
	char misfit[WIRE_TEXT_MAX_BYTES + 1];
	bool can_restore, will_join, has_backups;
	bool is_certified; /* its number comes from its certificate */
	uint64_t staged_digest;
	struct wire_stored_backup latest;
};

/* The contents with which the cell is to begin. */
struct cell_init_source {
	enum wire_init_source kind;
	uint64_t digest; /* For LATEST, this is set when the backup is chosen. */
	uint64_t tokens_above;
	int64_t lock_wait_ms; /* A plan that is already reserved keeps its own. */
};

struct cell_init {
	struct cell_init_source source;
	struct wire_stored_backup latest; /* the choice for LATEST */
	uint32_t supplier;                /* position of the replica that has it */
	enum cell_init_result result;
	char why[CELL_INIT_WHY_BYTES]; /* of a refusal: what is wrong, and what to do */
	uint32_t culprit;              /* position of the replica that `why` is about */
	uint32_t count;
	struct cell_init_replica replicas[MEMBERS_MAX];

	enum wire_init_step step;
	uint32_t queue[MEMBERS_MAX], queued, done; /* the positions that get this step */
	uint32_t rounds;                           /* how often all were asked */
	bool has_drawn, has_made;
	int64_t now_unix_ms;
	uint8_t random[CELL_INIT_RANDOM_BYTES];
	struct cell_plan plan;
	struct wire_planned_member room[MEMBERS_MAX];
};

/* Begins a command. `names` are an odd number of addresses, at most MEMBERS_MAX; the first is that
 * of replica 1, unless the command restores and the replica's certificate has a number. */
void cell_init_begin(struct cell_init *c, uint32_t count, const char *const names[],
		     struct cell_init_source source, const uint8_t random[CELL_INIT_RANDOM_BYTES]);
/* Returns the next request, which points into `c`, and the position of its replica. Send it until
 * there is an answer, or give the command up. False: `result` is set. */
bool cell_init_next(struct cell_init *c, uint32_t *ret_position, struct request *ret_request);
/* Takes the answer to that request, which is no refusal, and the caller's time. */
void cell_init_answer(struct cell_init *c, const struct reply *r, int64_t now_unix_ms);

#endif
