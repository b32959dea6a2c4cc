/*
 * engine: one replica without its clocks, its disk and its network (docs/design.md, 2).
 *
 * It owns paxos, cell and master, and passes the output of each to the next:
 *
 *   request ──► master ──► entry ──► paxos ──► messages to peers, writes
 *                 ▲                    │ chosen
 *     answer ◄────┴──── cell_apply ◄───┘
 *
 * It is a pure state machine with two hosts, the daemon (daemon/replica/) and the simulator
 * (test/sim), which hold no rule of the protocol. A host reports each event with the time, and does
 * what comes back.
 *
 *   start    engine_new(); engine_load() with the stored state, engine_replay() with each slot of
 *            the log above it; engine_start() with what the store remembers
 *   event    call the function that is named after it; right after it, engine_answers() until NULL.
 *            What the event pointed to stays valid until then
 *   turn     when no event is waiting: engine_tick() if engine_next_tick() has come, then
 *            engine_output() until NULL. So commands that come together share one write. A turn
 *            that lasts long ends with engine_pause() instead: other replicas must be heard
 *   time     read the clock again for each call, engine_answers() and engine_output() included: an
 *            answer that rests on the master's lease leaves only if the lease still runs after the
 *            answer was made
 */
#ifndef CHUBBY_ENGINE_ENGINE_H
#define CHUBBY_ENGINE_ENGINE_H

#include "cell/cell.h"
#include "codec/codec.h"
#include "engine/capacity.h"
#include "engine/turn.h"
#include "engine/health/diagnosis.h"
#include "master/master.h"
#include "paxos/paxos.h"

/* The newest format of the log and of peer messages that this version can read: 2 has changes of
 * members; cell.h says what the later ones have. */
#define ENGINE_FORMAT CELL_FORMAT
#define ENGINE_FORMAT_MEMBERS 2

/* Longest wait of a replica that stops for a successor, beside the round trips to its peers. */
#define ENGINE_HANDOVER_NS (500 * NS_PER_MS)

struct engine_time {
	int64_t now_ns;       /* the host's clock, which NTP does not steer */
	int64_t wall_unix_ms; /* for display, and for the first revision of an epoch */
};

struct engine_member {
	struct replica_id replica;
	struct incarnation incarnation;
	const char *address; /* address for clients */
	const char *peer_address;
	/* Not used at genesis, where all members vote. */
	bool voting;
	bool stays_learner;         /* otherwise the master gives it a vote when it has caught up */
	struct replica_id replaces; /* member that leaves when this one has its vote; 0: none */
};

/* Texts are borrowed for the life of the engine. */
struct engine_config {
	struct replica_id self;
	struct cell_genesis cell;
	struct master_access access;
	struct master_limits limits;
	struct master_watch_limits watch_limits;
	struct master_cache_limits cache_limits;
	uint32_t batch_max;               /* see struct master_config */
	uint32_t visits_max;              /* likewise */
	uint32_t part_bytes, chunk_bytes; /* see struct paxos_config */
	bool audit;                       /* make audit records: see `audit_records` */
	const char *version;
	/* Address at which clients reach this replica; NULL: as `members` says. */
	const char *advertise;
	int64_t lease_ns;
	int64_t heartbeat_ns;
	int32_t drift_ppm;
	/* This start follows a storage error: others lead for a while, if they can. */
	bool stand_back;
	/* Without a master: the host serves its own clients, as the simulator does where it checks
	 * log and cell alone. */
	bool bare;
	uint32_t member_count; /* the members with which the cell was made */
	struct engine_member members[MEMBERS_MAX];
	bool first_format; /* older versions may still belong to the cell */
};

struct engine;

/* ---- start ---------------------------------------------------------------------------------- */

struct engine *engine_new(const struct engine_config *config);
void engine_free(struct engine *e);
/* Takes over the stored state, complete up to `applied`; the cell passes to the engine. */
void engine_load(struct engine *e, struct cell *cell, struct slot applied);
/* Starts without a state, since the stored one is damaged, for the reason `why`, while the log up
 * to `chosen` is whole. The engine then votes, never leads, and fetches a snapshot. It knows the
 * voters by `members`, as store_members() has them, and by engine_read_change() for each slot of
 * the log. */
void engine_load_without_state(struct engine *e, struct slot chosen, struct bytes members,
			       const char *why);
void engine_read_change(struct engine *e, struct slot slot, const struct value *value);
/* Replays the next slot of the log, which is known as chosen; take engine_output() until NULL. */
void engine_replay(struct engine *e, struct slot slot, struct value *value);
/*
 * Starts. `recovered` is as the store gives it, except `applied`, which is the engine's; references
 * in its tail pass to the engine. A replica whose memory is lost starts without state, to say so,
 * and `trouble` is the reason (NULL: unknown). `seed` drives jitter and nonces only.
 */
void engine_start(struct engine *e, struct engine_time at, struct paxos_recovered *recovered,
		  const char *trouble, uint64_t seed);
/* Sets what status shows about a replica that takes part, such as damage that was repaired. Copied;
 * NULL: nothing. */
void engine_notice_set(struct engine *e, enum wire_trouble kind, const char *notice);
/* Sets why the other replicas do not find this one, or may not: status shows that instead of saying
 * that it waits for them. Copied; NULL: they may find it. */
void engine_hidden_set(struct engine *e, const char *why);

/* ---- events --------------------------------------------------------------------------------- */

/* Handles a client's request; never STATUS, which engine_status() answers. */
void engine_request(struct engine *e, struct engine_time at, struct call_id call,
		    struct stream_id stream, const struct request *r);
/* Returns whether the caller may not make that request. Meant for requests that the host answers
 * itself, STATUS and BACKUP. Then `ret_refusal` is the answer, with its sentence in `ret_why`. */
bool engine_refuses(struct engine *e, const struct request *r, struct reply *ret_refusal,
		    char ret_why[WIRE_TEXT_MAX_BYTES]);
/* Tell that the call's client is gone, or the stream with all its calls. */
void engine_call_gone(struct engine *e, struct call_id call);
void engine_stream_closed(struct engine *e, struct stream_id stream);

/*
 * Tells that a replica of this cell, which no list here names, is at this address: perhaps the
 * members changed while this replica was away. The engine speaks with it there from now on, unless
 * it is connected to the master. It may learn from it what is chosen; the replica has no vote here.
 */
void engine_peer_found_at(struct engine *e, struct engine_time at, struct replica_id who,
			  struct bytes peer_address);
void engine_peer_connected(struct engine *e, struct engine_time at, struct replica_id peer);
void engine_peer_lost(struct engine *e, struct replica_id peer);
void engine_peer_frame(struct engine *e, struct engine_time at, struct replica_id from,
		       const struct codec_frame *frame);

/* Tells that all writes up to `number` are durable. */
void engine_persisted(struct engine *e, struct engine_time at, uint64_t number);
/* Tells that the store failed, for the reason `trouble`: this engine takes no part any more. The
 * host reads the disk again, and makes a new engine of what it finds. If it learns more about the
 * reason, it calls this again. */
void engine_storage_failed(struct engine *e, struct engine_time at, enum error error,
			   const char *trouble);
void engine_trimmed(struct engine *e, struct slot slot);
/* Returns the slot up to which no other member needs this replica's log, as far as it has heard. */
struct slot engine_replicated_slot(const struct engine *e);
/* Tells how much log the volume can retain. Call it several times per second. */
void engine_log_room_set(struct engine *e, int64_t now_ns, uint64_t room_bytes);
/* Gives the result of the `save` of an output: false while the save before is still under way. May
 * be called while that output is carried out. */
void engine_saved(struct engine *e, struct engine_time at, bool accepted, size_t written_bytes);

/* These give the results of the jobs of an output; `trouble` may be NULL. */
void engine_log_read(struct engine *e, struct engine_time at, struct replica_id peer,
		     enum error error, struct paxos_accepted *entries, uint32_t count);
void engine_snapshot_read(struct engine *e, struct engine_time at, struct replica_id peer,
			  enum error error, const char *trouble,
			  const struct codec_snapshot *piece);
/* Tells that `size_bytes` of the snapshot are stored; `ready`: it is complete, and whole. */
void engine_snapshot_taken(struct engine *e, struct engine_time at,
			   const struct codec_snapshot *piece, uint64_t size_bytes, bool ready,
			   enum error error, const char *trouble);

/* Sets since when events wait to be read, and since when clients wait outside; 0: none do. The host
 * calls it before each tick, so that a replica or client whose message waits is not taken for
 * silent. */
void engine_set_backlog(struct engine *e, int64_t since_ns, int64_t outside_since_ns);
/* Returns whether new clients are welcome. They are not while the engine is behind, nor during an
 * election: all clients of the former master would ask who the new one is, and cannot be told
 * yet. */
bool engine_accepts_clients(const struct engine *e, struct engine_time at);
void engine_tick(struct engine *e, struct engine_time at);
int64_t engine_next_tick(const struct engine *e, struct engine_time at);

/* Requests a shutdown. The replica keeps serving while the quorum needs it, for at most `wait_ns`.
 * With `waits_for_standbys`, it also waits for all standby connections to the other voters.
 * A second request ends the wait. Once engine_may_stop() is true, the host hands over. */
void engine_stop_ask(struct engine *e, struct engine_time at, int64_t wait_ns,
		     bool waits_for_standbys);
bool engine_stop_is_delayed(const struct engine *e);
bool engine_may_stop(const struct engine *e);
/* Hands mastership over, since the process is about to end. */
void engine_resign(struct engine *e, struct engine_time at);
/* Prepares that: a master serves on until the cache leases of its clients are over, so that the
 * next one need not wait for them. Without such leases it is prepared at once. */
void engine_handover_prepare(struct engine *e, struct engine_time at);
bool engine_handover_is_prepared(const struct engine *e, struct engine_time at);
/* Returns whether another replica leads, or none will in time. */
bool engine_handed_over(const struct engine *e, struct engine_time at);

/* ---- what the host is to do ----------------------------------------------------------------- */

enum engine_weight { ENGINE_INFO, ENGINE_WARNING, ENGINE_ERROR };

/* A sentence for the log. */
struct engine_note {
	enum engine_weight weight;
	char *text;
};

struct engine_answer {
	struct call_id call;
	const struct reply *reply;
};

/* A message to a peer beside the messages of paxos. All but PEER_GOSSIP are long: they go over a
 * connection of their own, and may be dropped while there is none. */
struct engine_peer_message {
	struct replica_id to;
	enum engine_peer_message_kind {
		PEER_GOSSIP,
		PEER_LEARN,
		PEER_SNAPSHOT_REQUEST,
		PEER_SNAPSHOT,
	} kind;
	union {
		struct codec_gossip gossip;
		struct codec_learn learn;
		struct codec_snapshot_request snapshot_request;
		struct codec_snapshot snapshot;
	};
};

/* Work that may take long, to be done on another thread. At most one job of a kind is under way for
 * each peer, and one JOB_TAKE_SNAPSHOT. */
struct engine_job {
	enum engine_job_kind {
		JOB_READ_LOG, /* reads `from`..`through` for `peer`: engine_log_read() */
		/* Reads the piece at snapshot.offset for `peer`. Id 0: of a snapshot that is newer
		 * than `above` and reaches as far as the log, which begins after `trimmed`:
		 * engine_snapshot_read(). */
		JOB_READ_SNAPSHOT,
		/* Stores a piece that came; at offset 0 a new snapshot begins:
		 * engine_snapshot_taken(). */
		JOB_TAKE_SNAPSHOT,
	} kind;
	struct replica_id peer;
	struct slot from, through;
	struct slot above, trimmed;
	size_t size_bytes;              /* READ_LOG, READ_SNAPSHOT: how much to read */
	struct codec_snapshot snapshot; /* TAKE: the piece with its data */
};

/*
 * What the host must do, in the order of the fields. Borrowed until the next call. Messages and
 * writes need not wait for each other.
 */
struct engine_output {
	uint32_t note_count;
	const struct engine_note *notes;

	uint32_t answer_count;
	const struct engine_answer *answers;
	uint32_t push_count;
	const struct master_push *pushes; /* but those that are early leave before the answers */
	uint32_t audit_record_count;
	const struct master_audit_record *audit_records;

	uint32_t message_count;
	const struct paxos_envelope *messages;
	uint32_t peer_message_count;
	const struct engine_peer_message *peer_messages;

	uint32_t write_count;
	const struct paxos_write *writes;
	uint32_t job_count;
	const struct engine_job *jobs;
	bool vetted; /* set once: a majority has confirmed this replica's memory */
	bool save;   /* store what is new in engine_cell(); then call engine_saved() */

	bool status_changed; /* engine_status() has something new to show */
	bool peers_changed;  /* engine_peers() or engine_format() has changed */

	/* Events for a host that watches, such as the simulator. */
	bool elected, deposed;
	uint32_t proposal_count;
	const struct entry *proposals; /* entries that the master has proposed */
	struct engine_applied {
		struct slot slot; /* 0: nothing */
		const struct value *value;
		bool first;                    /* first command of this slot */
		const struct entry *entry;     /* NULL: the slot has none */
		const struct outcome *outcome; /* result of the entry */
		/* The program whose session the entry ends by force, or whose lock it revokes. */
		const char *evicted;
	} applied;
};

/* Takes the output after each event: answers, and what else follows at once. NULL: nothing is
 * left. */
const struct engine_output *engine_answers(struct engine *e, struct engine_time at);
/* Takes the output at the end of a turn: everything, one step at a time. NULL: nothing is left. */
const struct engine_output *engine_output(struct engine *e, struct engine_time at);
/* Ends a turn between two outputs, since it has lasted long enough. The rest is left for the next
 * turn, which begins with what the other replicas wait for. Returns false in the middle of a slot:
 * between two turns the state must be that of a whole slot. */
bool engine_pause(struct engine *e, struct engine_time at);

/* ---- what a host may ask -------------------------------------------------------------------- */

/* Adds a command to the log, beside those of the master. */
MUST_USE enum error engine_propose(struct engine *e, struct engine_time at,
				   const struct entry *entry);

/* These return the layers, to look at; the cell also to be saved. Valid until the engine is freed
 * or loaded. */
struct paxos *engine_paxos(const struct engine *e);
struct cell *engine_cell(const struct engine *e);
struct master *engine_master(const struct engine *e);
struct slot engine_applied(const struct engine *e);
/* Returns the epoch of this replica's own mastership, as long as it lasts; 0: it does not lead, or
 * not yet. */
struct epoch engine_epoch(const struct engine *e);
/* Returns whether the replica may answer reads: the lease of its mastership runs. */
bool engine_serves(const struct engine *e, int64_t now_ns);
/* Finds a slot up to which the log has every write that the cell acknowledged before `since_ns`.
 * False: no master has confirmed one since then. A follower learns it within two seconds. */
bool engine_horizon(const struct engine *e, int64_t since_ns, int64_t now_ns,
		    struct slot *ret_slot);
enum wire_replica_state engine_state(const struct engine *e);
/* Says why the replica takes no part, for a person; NULL if it does. Valid until the next event. */
const char *engine_trouble(const struct engine *e);
/* Returns the same, or else what a person should look at although the replica takes part; NULL:
 * nothing. */
const char *engine_notice(const struct engine *e);
bool engine_takes_part(const struct engine *e);
/* Returns a constant message if this replica is partitioned, or its disk hangs; otherwise NULL. */
const char *engine_why_unhealthy(const struct engine *e);
/* Returns NULL if this replica votes, is caught up, and hears from the master of a cell that is
 * committing; otherwise a constant message. */
const char *engine_why_unready(const struct engine *e, int64_t now_ns);
/* Tells how long a durable write takes on this replica's disk. It is only reported. */
void engine_disk_set(struct engine *e, int64_t write_ns, bool hung);
/* Reports this replica's memory and disk space: see capacity.h. */
void engine_resources_set(struct engine *e, const struct wire_resources *resources);
/* Returns the members of the cell by now; this replica may be one of them. */
const struct engine_member *engine_members(const struct engine *e, uint32_t *ret_count);
/* Reads the members that the master names to a replica that joins. `each` is called for every
 * member, with texts that are borrowed for the call. Returns false if the bytes make no sense. */
MUST_USE bool engine_read_members(struct bytes told,
				  void (*each)(void *context, const struct engine_member *m),
				  void *context);
/* Returns the format that peers must be able to read, as ENGINE_FORMAT; 0: older versions may
 * belong to the cell. */
uint32_t engine_format(const struct engine *e);
/* Returns whether messages go to that replica: a member, or one that has just left. Never this
 * replica. */
bool engine_speaks_with(const struct engine *e, struct replica_id replica);
/* Lists the replicas for which engine_speaks_with() is true, with their addresses, and returns
 * their number. */
uint32_t engine_peers(const struct engine *e, struct engine_member ret_peers[MEMBERS_MAX]);
/* Returns whether the state of this replica differs from that of the others: it must not go on. */
bool engine_diverged(const struct engine *e);
/* Returns whether a majority has another state than this replica. Then its stored state must be set
 * aside, and the next start takes the state of the others. */
bool engine_outvoted(const struct engine *e);
/* Returns whether the replicas' states differ, and no majority tells which one is right. */
bool engine_is_split(const struct engine *e);
/* Returns whether a snapshot is ready, which the next start installs. */
bool engine_wants_restart(const struct engine *e);
/* Returns whether the store's content may be saved and given to others. False for a state that
 * differs from that of the others. */
bool engine_memory_is_good(const struct engine *e);

struct engine_status {
	struct reply reply; /* points into the rest, and into the engine until the next event */
	struct wire_replica_status replicas[MEMBERS_MAX];
	uint8_t digest[16];
	uint8_t cell_id[WIRE_CELL_ID_BYTES];
	char why[384];
	struct diagnosis diagnosis;
};
/* Answers a request of the kind STATUS, except `resident_bytes`. */
void engine_status(const struct engine *e, struct engine_time at, const struct request *r,
		   struct engine_status *ret_status);

#endif
