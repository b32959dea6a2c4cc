/*
 * codec: plain structs of paxos and cell to bytes and back. Only this layer and wire/ use nanopb.
 *
 * Input from a peer or a disk is never trusted. It is MALFORMED if the encoder cannot have made it,
 * and limits are checked before memory is taken. Unknown fields in peer frames are skipped, since a
 * newer peer may send them. In records they are refused, since a command that is half understood
 * would split the replicas. The functions are pure and thread-safe.
 */
#ifndef CHUBBY_CODEC_CODEC_H
#define CHUBBY_CODEC_CODEC_H

#include "base/arena.h"
#include "cell/cell.h"
#include "paxos/paxos.h"
#include "wire/message.h"

#define CODEC_FRAME_MAX_BYTES ((size_t)4 << 20) /* one peer frame */
#define CODEC_PROTOCOL 1
#define CODEC_FRAME_MESSAGES_MAX 4096 /* messages in one frame: the sender has to count */
/* Accepted slots in one message, and in one chunk of learning. */
#define CODEC_FRAME_ACCEPTED_MAX 4096
#define CODEC_MARKS_MAX 65536         /* sessions marked by one entry */
#define CODEC_ROW_LIST_MAX (1u << 20) /* holders, keepers of one row */

struct codec_hello {
	uint32_t protocol;
	uint64_t cell_id_high;
	uint64_t cell_id_low;
	struct replica_id replica;
	struct incarnation incarnation;
	struct replica_id to;
	uint32_t format;  /* newest format that it can read; 0: the first */
	uint64_t process; /* random number of the process; 0: an older version */
	/* Address at which it listens for other replicas; empty: not told. */
	struct bytes peer_address;
	bool reads_short_seen; /* see codec_frame_short_message() */
};

/* Where a replica's state stands in its history (engine/lineage.h). All zero: not told. */
struct codec_position {
	struct slot applied;
	struct slot mark;               /* newest marked slot */
	uint64_t checksum;              /* of the value in that slot */
	struct incarnation incarnation; /* of its disk */
};

/* Facts for engine/health/diagnosis.h; peer.proto explains them. All are zero from older
 * versions. */
struct codec_health {
	int64_t disk_ns, waited_ns, failed_ago_ns, failed_before_ago_ns, behind_ns;
	uint64_t waiting_bytes;
	struct replica_id awaited;
	bool disk_hung, hears_master, too_far, congested;
};

struct codec_gossip {
	uint64_t revision;
	uint64_t chosen;
	uint32_t state; /* enum wire_replica_state */
	struct bytes trouble;
	struct bytes version;
	struct bytes address; /* address for clients; empty: as the identity says */
	uint32_t format;      /* newest format that it can read; 0: the first */
	/* The digest of its state after that slot; 0: not told. */
	uint64_t digest_slot, digest_high, digest_low;
	/* Clients that do not reach the master search it at this replica. */
	bool master_sought;
	bool referred; /* this and the next two: see master/referrals.h */
	uint32_t moves;
	int64_t moves_left_ns;
	struct codec_health health;
	struct wire_resources resources;
	uint64_t contradiction;         /* slot for which it found two chosen values; 0: none */
	struct incarnation incarnation; /* incarnation of its disk, if it found such a slot */
	int64_t sent_ns, echo_ns;       /* see engine/distance.h; 0: not told */
	int64_t write_ns;               /* its paxos_write_ns(); 0: not told */
	int64_t quorum_write_ns;        /* its paxos_quorum_write_ns(); 0: not known */
	int64_t quorum_round_trip_ns;   /* to its nearest quorum; 0: not known */
	struct codec_position position;
	int64_t wall_unix_ms; /* its wall clock; 0: not told */
	/* See engine/clock/clock_trust.h; 0: its wall clock is trusted. */
	int64_t wall_jump_ms, wall_distrust_ms;
	bool stop_asked, stop_claimed, needs_receiver, settling; /* see engine/health/stop_wait.c */
	bool awaits_standbys;                                    /* likewise */
	bool serves, tells_serves;                               /* see engine/horizon.c */
	/* The members that it does not hear, with one replica id in each nonzero byte. */
	uint64_t unheard;
	bool quorum_prompt; /* this and the next: see engine/placement.c */
	uint32_t suspect_handovers;
};

/* The chosen log for a peer that is behind. The owner of the struct holds a reference to each
 * value. */
struct codec_learn {
	uint32_t entry_count;
	struct paxos_accepted *entries;
	struct slot chosen;
	struct slot trimmed;
};

/* Size of a piece of a snapshot, unless the receiver asks for more; and the largest size. */
#define CODEC_SNAPSHOT_CHUNK_BYTES ((size_t)256 << 10)
#define CODEC_SNAPSHOT_CHUNK_MAX_BYTES ((size_t)2 << 20)

/* Asks for the piece at `offset`. Id 0: of any snapshot, from its beginning. */
struct codec_snapshot_request {
	uint64_t id;
	uint64_t offset;
	struct slot above;              /* a state up to this slot is of no use */
	uint32_t size_bytes;            /* of the piece; 0: CODEC_SNAPSHOT_CHUNK_BYTES */
	struct codec_position position; /* of the state that the snapshot is to replace */
};

/* One piece of a snapshot, which is an SQLite image. The codec makes and verifies its checksum. */
struct codec_snapshot {
	uint64_t id;
	struct slot slot; /* the state is complete up to here */
	struct revision revision;
	uint64_t total_bytes; /* 0: there is no such snapshot */
	uint64_t image_checksum;
	uint64_t offset;
	struct bytes data; /* when read, borrowed from the frame's bytes */
};

/* ---- peer frames ---------------------------------------------------------------------------- */

/* Build a frame by appending parts (protobuf concatenation): messages in any number up to the
 * maximum, the others once each. Each function appends to `frame`, or returns TOO_LARGE and leaves
 * it as it was. */
MUST_USE enum error codec_frame_hello(struct buffer *frame, const struct codec_hello *h);
MUST_USE enum error codec_frame_message(struct buffer *frame, const struct paxos_message *m);
/* Omits the ballots of `seen` rows that only repeat the message's own; decoding restores them. An
 * older replica would lose them, so the receiver's hello must have had `reads_short_seen`. */
MUST_USE enum error codec_frame_short_message(struct buffer *frame, const struct paxos_message *m);
MUST_USE enum error codec_frame_learn(struct buffer *frame, const struct codec_learn *l);
MUST_USE enum error codec_frame_gossip(struct buffer *frame, const struct codec_gossip *g);
MUST_USE enum error codec_frame_snapshot_request(struct buffer *frame,
						 const struct codec_snapshot_request *q);
MUST_USE enum error codec_frame_snapshot(struct buffer *frame, const struct codec_snapshot *s);

/* The parts of a decoded frame. Messages own their values as paxos.h says. */
struct codec_frame {
	bool has_hello, has_learn, has_gossip, has_snapshot, has_snapshot_request;
	struct codec_hello hello;
	uint32_t message_count;
	struct paxos_message *messages; /* owned */
	struct codec_learn learn;       /* entries owned */
	struct codec_gossip gossip;     /* texts borrowed from the arena */
	struct codec_snapshot snapshot;
	struct codec_snapshot_request snapshot_request;
};

/* Decodes a frame. The arena needs room for the decoded arrays, not for the values. 16 MiB are
 * enough for any frame that a sender within the limits made; a smaller arena refuses large
 * frames. */
MUST_USE enum error codec_decode_frame(struct bytes b, struct arena *arena,
				       struct codec_frame *ret_frame);
/* Drops all references and arrays; safe on a zeroed frame. */
void codec_frame_release(struct codec_frame *f);

/* ---- commands ------------------------------------------------------------------------------- */

/* Encodes a command. INVALID_ARGUMENT for an enum out of range, TOO_LARGE beyond a limit: no
 * replica could read it. */
MUST_USE enum error codec_encode_entry(const struct entry *e, struct buffer *ret_bytes);
/* Decodes a command. Bytes in the entry are borrowed from `b` if possible, otherwise from the
 * arena. */
MUST_USE enum error codec_decode_entry(struct bytes b, struct arena *arena,
				       struct entry *ret_entry);

/* ---- rows ----------------------------------------------------------------------------------- */

/* Appends the stored form of a row that is not deleted. */
MUST_USE enum error codec_encode_row(const struct row *row, struct buffer *ret_bytes);
/* Decodes a row: objects are in the arena, and their bytes point into `b`. Pass the row to
 * cell_load_row(). `key` must be the row's own. */
MUST_USE enum error codec_decode_row(enum row_kind kind, uint64_t key, struct bytes b,
				     struct arena *arena, struct row *ret_row);

/* Returns the format to which a change of members raises the cell, from 3 on; otherwise 0. It is
 * the last byte of the change, which in format 2 is the NUL of an address. */
uint32_t codec_change_format(const struct value *change);

#endif
