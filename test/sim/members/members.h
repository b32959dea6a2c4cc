/*
 * Changes of members: which hosts belong to the cell, which are to join it, and an operator who
 * changes it. Most seeds have one; test/sim/scenarios/README.md tells what happens then.
 *
 * Vocabulary
 *   era           the slots that the same list of members governs. It comes from the canon, by a
 *                 rule of its own: what paxos/member_log.c makes of the log is compared with it
 *   member call   a call about members that is repeated until it is answered, as the tools do: by
 *                 the operator (`chubby member`), or by a spare that wants to join (`chubbyd join`)
 *   removed disk  the disk that was taken out of a host last. It may be plugged in again
 */
#ifndef CHUBBY_TEST_SIM_MEMBERS_H
#define CHUBBY_TEST_SIM_MEMBERS_H

#include "sim.h"

#include "engine/member_list.h"

struct sim_era {
	uint64_t from; /* its first slot */
	struct paxos_membership members;
};

struct sim_member_call {
	bool open;
	bool asked;             /* a replica still owes an answer to `attempt` */
	struct request request; /* its texts are the next two fields, and addresses of hosts */
	uint8_t token[WIRE_INCARNATION_BYTES];
	uint8_t life[WIRE_INCARNATION_BYTES];
	uint64_t attempt;
	uint32_t target;            /* the host that is asked */
	int64_t began_ns, until_ns; /* during faults, the caller gives up at `until_ns` */
};

#define CALL_OF_OPERATOR MEMBERS_MAX            /* those before it belong to hosts, by index */
#define CALL_OF_TRANSFER (CALL_OF_OPERATOR + 1) /* two more operators move the master */
#define MEMBER_CALLS_MAX (CALL_OF_TRANSFER + 2)

struct sim_members {
	uint32_t era_count, era_capacity;
	struct sim_era *eras;     /* owned; ascending */
	uint64_t known;           /* the newest slot of the canon */
	struct member_list plans; /* tells which member replaces which one; no check rests on it */
	struct sim_member_call calls[MEMBER_CALLS_MAX];
	uint64_t attempts;
	uint64_t changes; /* that came into force */
	/* replace.c */
	struct paxos_membership round; /* the members when this round began */
	uint32_t rounds, kills;
	/* Hosts in the present step: the newcomer, and the member that it replaces. */
	uint32_t involved[2];
	int64_t kill_at_ns;
};

/* ---- members.c: the members of the cell ----------------------------------------------------- */

void sim_members_begin(struct world *w);
void sim_members_release(struct world *w);
/* Notes a slot that the canon has grown by. */
void sim_members_chosen(struct world *w, struct slot slot, const struct value *v);
/* Returns the members that govern the slot, which is known or the next one. */
const struct paxos_membership *sim_members_of(const struct world *w, uint64_t slot);
/* Gives the members of the next slot, and, from ret_lists[1] on, those that are to follow; returns
 * the number of lists. */
uint32_t sim_members_now(const struct world *w, const struct paxos_membership *ret_lists[2]);
/* Returns the disk of that life, plugged in or taken out; NULL: it is gone. */
const struct sim_disk *sim_member_disk(const struct world *w, const struct paxos_member *m);
/* Returns whether the host has this member's disk, and not another one in its place. */
bool sim_member_is_there(const struct world *w, const struct paxos_member *m);
/* Returns the member that is at this host, in whichever life; NULL: none is. */
const struct paxos_member *sim_member_at(const struct paxos_membership *m, const struct host *h);
/* Returns whether the master will remove another voter of `among` once this member has its vote. */
bool sim_member_replaces_one(const struct world *w, const struct paxos_member *m,
			     const struct paxos_membership *among);
/* Returns whether so many voters are up that a majority is left without any one of them. */
bool sim_members_can_spare_one(const struct world *w);
/* Checks, after a step, that the host counts the members that the canon names. */
void sim_check_members(struct host *h);

/* ---- operator.c: changes them --------------------------------------------------------------- */

void sim_operator_begin(struct world *w);
void sim_operator_act(struct world *w);
/* Gives a host its own disk back, after one of the member's former life was plugged in. */
void sim_operator_disk_back(struct world *w, struct host *h);

/* replace.c: replaces one member after the other, in place of the acts above. */
void sim_replace_act(struct world *w);
/* Checks, when the faults stop, that all members have been replaced once. */
void sim_replace_check(struct world *w);

/* ---- transfers.c: moves the master ---------------------------------------------------------- */

/* Lets an operator ask for a move; false: both wait for an answer. 0: the replica is not named. */
bool sim_transfer_begin(struct world *w, struct replica_id to, struct replica_id from);
void sim_transfer_at_random(struct world *w);
/* Checks an answer as it leaves the host, and handles it when it has arrived. */
void sim_transfer_check(struct host *h, const struct request *r, const struct reply *reply);
void sim_transfer_answered(struct world *w, const struct request *r, enum error error);

/* ---- member_calls.c ------------------------------------------------------------------------- */

struct sim_member_packet {
	uint32_t caller;
	uint64_t attempt;
	enum message_kind kind;
	enum error error;         /* of an answer */
	struct replica_id master; /* that a refusal names; 0: none */
	size_t size;
	uint8_t data[];
};

/* Begins a call whose request is filled in, except token and life. `who`: the index in calls[]. */
void sim_member_call_begin(struct world *w, uint32_t who, const struct request *r);
/* Lets a spare ask to be a member; `token` NULL: it has none, since it lost its disk. */
void sim_member_call_join(struct world *w, struct host *h, const uint8_t *token);
void sim_member_call_event(struct world *w, struct sim_event *e);
/* Handle, at a host, a call that arrives, and send the answer. */
void sim_member_call_arrives(struct host *h, const struct sim_member_packet *p);
bool sim_is_member_call(struct call_id call);
void sim_member_call_answer(struct host *h, const struct engine_answer *a);
/* operator.c: handles the answer to the operator's call. */
void sim_operator_answered(struct world *w, const struct sim_member_call *e, enum error error);

#endif
