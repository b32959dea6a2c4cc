/*
 * Simulates the making of a cell. The two cores that ship, admin/cell_init.h and blank/blank.h,
 * talk through the real codec. Their hosts, the disks, the network and the people are simulated.
 *
 * A seed has two parts. First two administrators run the command among faults (world.c). Then the
 * faults stop, and each repeats the command and follows its advice until it succeeds (advice.c).
 */
#ifndef CHUBBY_TEST_SIM_INIT_WORLD_H
#define CHUBBY_TEST_SIM_INIT_WORLD_H

#include "admin/cell_init.h"
#include "base/rng.h"
#include "blank/blank.h"

enum {
	ADMINS = 2,
	LIST_MAX = 5,
	MACHINES_MAX = 32, /* with those that an administrator takes instead of others */
	PLANS_MAX = 32,
	PACKETS_MAX = 128,
	STEPS = WIRE_INIT_STAGE + 1,
	NAME_BYTES = 32,
};

enum situation {
	EQUAL_LISTS,
	OTHER_ORDER,
	OVERLAP,
	TWO_NAMES,
	BESIDE_CELL,
	MISCONFIGURED,
	RESTORE, /* The lists are equal, but each administrator may want other contents. */
	SITUATIONS,
};

enum mistake {
	MISTAKE_NONE,
	MISTAKE_NAME,
	MISTAKE_CLOCK,
	MISTAKE_FORMAT,
	MISTAKE_PEER_ADDRESS, /* it needs two machines */
	MISTAKE_CERTIFICATE,
	MISTAKES,
};

/* What a replica does next. It takes requests only while it waits or runs. */
enum stage {
	STAGE_DOWN,
	STAGE_SAVE,
	STAGE_CREATE,
	STAGE_DELETE,
	STAGE_ANSWER,
	STAGE_WAIT,
	STAGE_RUN,
	STAGES,
};

/* What the checks know of a plan that was sent, and of its cell. */
struct known_plan {
	struct cell_plan plan;
	uint32_t reserved, ran; /* bits: positions in the plan */
	uint32_t machines;      /* bits: those that have ever had a store of this cell */
};

struct store {
	struct known_plan *cell; /* NULL: there is no store */
	struct replica_id replica;
};

struct call {
	uint32_t admin, machine;
	uint64_t id;
};

struct machine {
	/* On its disk */
	struct buffer record; /* empty: there is no such file */
	struct store store;
	enum mistake mistake;
	/* A backup is one number, which is both its digest and its revision; 0: none. */
	uint64_t staged, stored_backup;
	/* In its memory */
	enum stage stage;
	struct blank blank, next;
	struct store creating;
	bool is_readmitted;
	struct call call; /* that it has to answer; the id 0: none */
	char called[NAME_BYTES];
	/* For the checks: the plan that its incarnation was reserved for */
	const struct known_plan *promised;
};

struct list {
	uint32_t count;
	char names[LIST_MAX][NAME_BYTES];
};

struct admin {
	struct list list;
	struct cell_init_source source;
	struct cell_init command;
	bool is_running;
	uint32_t runs;
	struct call call;
	uint32_t position;
	uint64_t resend_tick;
	bool is_delivered; /* the request of that call */
	uint32_t members;  /* bits: the positions whose last answer was MEMBER */
};

struct packet {
	struct call call;
	bool is_reply;
	uint64_t due_tick;
	struct buffer bytes; /* owned */
};

/* What happened in all seeds. */
struct counts {
	uint64_t situations[SITUATIONS];
	/* By the request, its position among those of its step, and whether it had arrived */
	uint64_t interruptions[STEPS][LIST_MAX][2];
	uint64_t crashes[STAGES];
	uint64_t results[CELL_INIT_CHANGED + 1];
	uint64_t lost_disks, lost_stores, made_by_join, readmissions;
};

struct world {
	struct rng rng;
	struct counts *counts; /* borrowed */
	bool traces;
	const char *failure; /* the first one */

	enum situation situation;
	bool has_faults, has_join;
	uint32_t losses_left;
	bool has_lost; /* a disk, a store or a record */
	uint64_t tick, calls;

	struct admin admins[ADMINS];
	uint32_t machine_count, plan_count, packet_count;
	struct machine machines[MACHINES_MAX];
	struct packet packets[PACKETS_MAX];
	struct known_plan plans[PLANS_MAX];
};

/* world.c */
/* Runs a seed. Returns what went wrong; NULL: nothing. */
const char *world_run(uint64_t seed, bool traces, struct counts *counts);
void world_tick(struct world *w);
bool world_one_in(struct world *w, uint32_t n);
void world_random(struct world *w, uint8_t *ret_bytes, size_t size);
int64_t world_unix_ms(const struct world *w);
__attribute__((format(printf, 2, 3))) void world_trace(const struct world *w, const char *format,
						       ...);
/* Fails the seed unless the condition holds, which it returns. */
bool world_require(struct world *w, bool holds, const char *otherwise);

/* net.c */
void net_send_request(struct world *w, struct call call, const struct request *r);
void net_send_reply(struct world *w, struct call call, const struct reply *r);
void net_tick(struct world *w);

/* machine.c */
/* Adds a machine with an empty disk, and writes its name. */
void machine_add(struct world *w, char ret_name[NAME_BYTES]);
/* Returns the number of the machine that a name leads to. */
uint32_t machine_of(const char *name);
void machine_request(struct world *w, struct call call, const struct request *r);
void machine_tick(struct world *w, uint32_t i);
/* Stops the replica, and deletes its record. */
void machine_delete_record(struct world *w, uint32_t i);
/* Gives a blank disk the place of its machine in a cell. False: the cell cannot do that. */
bool machine_readmit(struct world *w, uint32_t i, struct known_plan *cell);

/* admin.c */
void admin_start(struct world *w, uint32_t who);
void admin_reply(struct world *w, struct call call, const struct reply *r);
void admin_tick(struct world *w, uint32_t who);
/* Runs the command to its end. Returns whether it has succeeded. */
bool admin_run(struct world *w, uint32_t who);

/* advice.c */
void advice_follow_all(struct world *w);

/* checks.c */
/* Returns what is known of a plan that was sent. */
struct known_plan *check_plan(struct world *w, const struct cell_plan *p);
void check_request(struct world *w, const struct admin *a, const struct request *r);
void check_saved(struct world *w, struct machine *m);
void check_created(struct world *w, struct machine *m);
void check_runs(struct machine *m);
void check_result(struct world *w, const struct admin *a);

#endif
