/*
 * The disk of a host: the identity of the replica, its log, its state, and what a sync covers
 * (disk.c).
 */
#ifndef CHUBBY_TEST_SIM_DISK_H
#define CHUBBY_TEST_SIM_DISK_H

#include "cell/cell.h"
#include "paxos/paxos.h"

struct host;
struct world;

struct sim_row {
	enum row_kind kind;
	uint64_t key;
	bool deleted;        /* only in a delta */
	bool damaged;        /* a bit of it flipped */
	struct bytes stored; /* owned */
};

/* state.db: the rows at one slot. */
struct sim_state {
	struct slot slot;
	uint32_t count, capacity;
	struct sim_row *rows; /* owned; in order of (kind, key) */
};

struct sim_log_row {
	struct ballot ballot;
	struct value *value; /* one reference; NULL: no row */
	bool damaged;        /* a bit of it flipped */
};

struct sim_write {
	uint64_t number;
	struct paxos_durable durable;
	bool unsure;
	uint32_t accepted_count;
	struct paxos_accepted *accepted; /* owned, with references */
};

/* What a commit replaced: a lying disk can take the commit back. */
struct sim_undo {
	int64_t at_ns;
	struct paxos_durable durable;
	struct slot newest;
	uint32_t count;
	struct paxos_accepted *rows; /* owned; value NULL: there was no row */
};

/* The identity of the replica: written once, before all else. */
struct sim_identity {
	struct incarnation incarnation;
	uint32_t member_count; /* when the cell was made, or when it joined */
	struct paxos_member members[MEMBERS_MAX];
	/* Owned; what the master told about them; empty: a member since genesis. */
	struct bytes joined;
};

struct sim_disk {
	struct sim_identity identity;
	struct paxos_durable durable;
	struct sim_log_row *log; /* owned; indexed by slot */
	uint64_t log_capacity;
	struct slot newest, trimmed;
	struct sim_write *queue; /* owned; the first `under_way` are in the running sync */
	uint32_t queued, queue_capacity, under_way;
	/* Numbers of this process's writes: queued, durable, reported to paxos. */
	uint64_t submitted, synced, reported;
	int64_t slow_until_ns;
	int64_t delay_ns; /* that a scenario adds to each write */
	uint64_t ends;    /* number of the event that ends the running sync */
	/* The log ended in a torn write, and others have not made up for it yet. */
	bool doubtful;
	bool unsure;           /* power failed, so that any write may be gone; likewise */
	bool blank;            /* nothing is left of the former disk */
	bool log_bad;          /* a bit flipped where it damages the log as a whole */
	bool promise_bad[2];   /* likewise, for the slots of the promise file */
	uint32_t promise_slot; /* the one with the newest promise */
	int64_t unreadable_until_ns;
	struct sim_undo *undo; /* owned; only where a profile rolls back */
	uint32_t undo_count, undo_capacity;
	struct sim_state state;
	struct sim_state delta; /* rows of the save under way */
	bool saving;
	struct sim_state ready; /* a snapshot that the next start installs; slot 0: none */
	uint64_t save_after;    /* the write that must be durable before the save may be */
};

void sim_disk_init(struct sim_disk *d);
void sim_disk_release(struct sim_disk *d);
/* Queues a copy; starts a sync if none runs. */
void sim_disk_write(struct host *h, const struct paxos_write *w);
/* Ends the running sync; returns the number up to which all is durable. */
uint64_t sim_disk_synced(struct host *h);
/* Ends all faults of the disk: writes that hang complete. */
void sim_disk_calm(struct host *h);
/* Handles a power failure: writes that no sync covered are lost; the running sync may have
 * completed or not. */
void sim_disk_crash(struct host *h);
/* Takes back what was committed after `since_ns`; false if there was nothing. */
bool sim_disk_rollback(struct sim_disk *d, int64_t since_ns);
/* Takes back the rows of the last commit, and leaves a doubtful log; returns false if the commit
 * changed the promise, whose second copy would reveal the loss. */
bool sim_disk_tear(struct sim_disk *d);
/* Drops the saved state, and the save under way. */
void sim_disk_state_clear(struct sim_disk *d);
void sim_disk_trim(struct sim_disk *d, struct slot through);
/* Puts a cell's dirty rows, or all its rows, into the delta. */
void sim_disk_save_begin(struct sim_disk *d, struct cell *c, struct slot slot);
void sim_disk_save_end(struct sim_disk *d);
/* Writes to the log, before the state is written, that all of the state is chosen. */
void sim_disk_watermark(struct host *h);
/* Trims the log up to a state that is ahead of its watermark; returns false if the state is not. */
bool sim_disk_trim_below_state(struct sim_disk *d);
/* Replaces the state by a snapshot's rows; the log begins after it. */
void sim_disk_install(struct sim_disk *d, const struct sim_state *state);
void sim_state_copy(struct sim_state *to, const struct sim_state *from);
void sim_state_release(struct sim_state *s);
struct cell *sim_disk_load(struct world *w, const struct sim_disk *d);

#endif
