/*
 * diagnosis: decides whether the cell is committing, and names the likely cause if it is not.
 *
 * The result is only reported; no rule of the protocol depends on it. A cell is not committing if
 *
 *   - a proposed slot has waited much longer than the disks and round trips explain,
 *   - one master after the other fails over a large slot, and commits little but its election,
 *   - there has been no master for longer than an election may take, or
 *   - so many disks hang that no quorum can write, even if nothing waits yet.
 *
 * An election does not restart the clock while a slot waits: only a commit does.
 */
#ifndef CHUBBY_ENGINE_DIAGNOSIS_H
#define CHUBBY_ENGINE_DIAGNOSIS_H

#include "codec/codec.h"
#include "wire/stall.h"

/* Wait from which a replica gossips about its oldest open slot. */
#define DIAGNOSIS_WAIT_TOLD_NS (500 * NS_PER_MS)
/* A smaller value fits into one packet on any usual path. */
#define DIAGNOSIS_LARGE_BYTES 1024u

/* The known state of one voter, which may be this replica. */
struct diagnosis_voter {
	struct replica_id replica;
	bool participates; /* and is heard now */
	int64_t silent_ns; /* TIME_NEVER: it was never heard, or does not participate */
	uint64_t chosen;
	struct codec_health health; /* as it was told last */
};

struct diagnosis_facts {
	int64_t now_ns, lease_ns, round_trip_ns;
	struct epoch epoch;
	struct replica_id leader; /* the master that this replica hears; 0: none */
	bool has_master;          /* as this replica or a peer knows */
	uint64_t chosen; /* the highest watermark of this replica and the peers that it hears */
	uint32_t voter_count;
	struct diagnosis_voter voters[MEMBERS_MAX];
};

/* State that is kept from one diagnosis to the next. Times are on the host's clock; 0: never. */
struct diagnosis_memory {
	uint64_t chosen;
	int64_t chosen_ns;        /* when that watermark was first seen */
	int64_t waiting_since_ns; /* for a slot or a master; 0: nothing waits */
	int64_t no_quorum_ns;     /* when a quorum was last missing */
	int64_t stuck_ns;         /* when a slot was last reported as stuck */
	/* Its proposer, until the next commit, since elections pass slots on. Replica 0: none. */
	struct diagnosis_voter stuck;
	struct epoch epoch;
	struct replica_id leader;
	int64_t disturbed_ns; /* the last change of these two, or long wait */
	int64_t steady_ns;    /* when one master had last worked for a while */
};

struct diagnosis {
	enum wire_stall_cause cause; /* NONE: the cell is committing */
	struct replica_id suspect;
	int64_t lasted_ns;
	char message[256];
};

void diagnose(struct diagnosis_memory *memory, const struct diagnosis_facts *f,
	      struct diagnosis *ret_diagnosis);
bool diagnosis_has_quorum(const struct diagnosis_facts *f);
/* Returns the longest time that an election should take with these disks and distances. */
int64_t diagnosis_election_ns(const struct diagnosis_facts *f);

#endif
