/*
 * paxos: one replicated log (docs/design.md, 3; Paxos Made Live; Chubby section 2.2).
 *
 * A pure state machine. Its host, the engine, feeds it messages, ticks, commands, and news from the
 * disk, each with the current time, and after each call takes what paxos_output() returns: it must
 * do all of it, in the order that the fields' comments give. Nothing here reads a clock, sends, or
 * writes.
 *
 * Vocabulary
 *   acceptor     a replica in one incarnation; promises ballots and accepts values
 *   ballot       (round, replica, incarnation); never used by two masterships
 *   slot         a position of the log; holds one value, which holds many commands
 *   chosen       accepted by a durable majority in one ballot; never changes again
 *   watermark    the slot up to which, included, all slots are chosen (or trimmed)
 *   master       the leader of a ballot that a majority promised; `leased` while a majority's
 *                promise to follow no other replica is known to run
 *   vetted       after a start: a majority has confirmed that this replica's memory is whole
 *
 * Messages (struct paxos_message)
 *   kind           from        to          durable before it leaves / effect
 *   PROBE          candidate   all         would you promise? (raises nothing); with a ballot: wait
 *                                          for my PREPARE, which my disk delays
 *   PROBE_REPLY    acceptor    candidate   yes, or no and the lease that remains
 *   PREPARE        candidate   all         its own promise is durable in both copies first
 *   PROMISE        acceptor    candidate   its promise is durable first; accepted values in parts
 *   REFUSAL        acceptor    sender      a higher ballot, or a lease: never costs a write
 *   ACCEPT         master      acceptors   one slot; carries watermark (no further than its slot),
 *                                          lease and `seen`; first to a majority, see fanout.c
 *   ACCEPTED       acceptor    master      the acceptance is durable first
 *   HEARTBEAT      master      all         lease renewal, watermark, `seen`
 *   HEARTBEAT_ACK  acceptor    master      renews the lease; tells its own watermark; also the
 *                                          answer to an ACCEPT too far ahead to be held
 *   RELEASE        master      all         the master leaves: your lease promise is void
 *   LEARN          any         any         send me what is chosen from this slot on
 *   GREET          restarted   all         vet me
 *   CHALLENGE      peer        restarted   a nonce: what I see later is not held against you
 *   GREET_STATE    restarted   peer        promise and accepted tail as its disk had them at the
 *                                          start, for the nonce
 *   VERDICT        peer        restarted   whole, or: you forgot this
 *   RECALL         peer        restarted   to one whose last write may be torn, or whose disk may
 *                                          have gone back: what I accepted, in parts like those of
 *                                          PROMISE; see recall.c
 *
 * Chosen values for a replica that is behind do not come through paxos: `serve_log` asks the host
 * to read them from its store and send them to that peer over a connection of their own; the
 * receiver's host gives them to paxos_learned().
 *
 * Invariants (checked by paxos_invariants)
 *   I1  promised >= the ballot of every acceptance
 *   I2  nothing leaves that says "promised" or "accepted" before that is durable
 *   I3  slots are handed to apply in order, without gaps, once in a life of the process
 *   I4  a master proposes nothing at or below a watermark that it was told, nothing above
 *       watermark + alpha, and only one value for a slot in its ballot
 *   I5  leased implies: a majority granted a lease for this ballot, counted from *sending*
 *   I6  before it is vetted a replica neither promises, accepts nor stands for election
 *   I7  every member whose window has room (flow.h) was sent every accept within PAXOS_DEFER_NS,
 *       as paxos_output() leaves it
 *   I8  a master was elected by the voters that govern all slots that it may propose
 */
#ifndef CHUBBY_PAXOS_PAXOS_H
#define CHUBBY_PAXOS_PAXOS_H

#include "base/bytes.h"
#include "base/error.h"
#include "base/ids.h"
#include "base/time.h"
#include "paxos/value.h"
#include "paxos/member_log.h"

/*
 * Longest delay before members outside the first majority are sent an accept (fanout.c). It bounds
 * how far such a member is behind when the master dies: little beside an election. It is about ten
 * times as long as a commit on a busy machine, so accepts that are sent together gain most of what
 * there is to gain.
 */
#define PAXOS_DEFER_NS (25 * NS_PER_MS)

/* Most values under way before commands wait for one of them to be chosen, unless a batch is full.
 * Behind the first value commands may wait for a while as well: see PAXOS_BATCH_DELAY_NS. Among
 * distant replicas, PAXOS_DISTANT_WINDOW values may leave in each round trip, evenly spaced. */
#define PAXOS_WINDOW 2
#define PAXOS_DISTANT_WINDOW 16

/* Longest time that commands wait in order to share a value with later ones. Commands with
 * the hint `may_wait` always may wait. While a value is under way all commands wait, until they
 * are as many as that value has. */
#define PAXOS_BATCH_DELAY_NS (1 * NS_PER_MS)

/* A master is busy if at least PAXOS_BUSY_COMMANDS were queued or under way when each of the last
 * PAXOS_BUSY_VALUES values was chosen. Commands may then wait up to PAXOS_BUSY_DELAY_NS for a
 * larger batch, except among distant replicas. */
#define PAXOS_BUSY_COMMANDS 8
#define PAXOS_BUSY_VALUES 8
#define PAXOS_BUSY_DELAY_NS (3 * NS_PER_MS)

/* After a pause TCP sends only a few packets in a round trip, and then twice as many in each
 * further one. So more than PAXOS_BULK_BYTES may need PAXOS_BULK_ROUND_TRIPS. That matters from a
 * round trip of PAXOS_DISTANT_NS on. */
#define PAXOS_BULK_BYTES ((size_t)8 << 10)
#define PAXOS_BULK_ROUND_TRIPS 10
#define PAXOS_DISTANT_NS (16 * NS_PER_MS)

/* Time for which a replica that has failed as master leaves mastership to others. It is long enough
 * for all of them to get their turn. */
#define PAXOS_ROTATION_NS (30 * NS_PER_S)

/* Most weight of the commands in one slot. A heavier command gets a slot of its own. */
#define PAXOS_SLOT_WEIGHT 1280u

/* Most bytes of commands that wait to be proposed; beyond, paxos_propose() refuses. */
#define PAXOS_QUEUE_MAX_BYTES ((size_t)32 << 20)

struct paxos_config {
	struct replica_id self;
	struct incarnation incarnation;
	int64_t lease_ns;     /* the shortest L; default 400 ms */
	int64_t lease_cap_ns; /* L grows up to this while replicas answer late: see timescale.c */
	int64_t heartbeat_ns; /* default 100 ms; at most lease_ns / 3 */
	int32_t drift_ppm;    /* bound of each clock's rate error */
	/* A master steps down when its oldest write is older, and other disks are faster; 1 s. */
	int64_t stall_ns;
	/* Time after the start in which this replica leaves mastership to others, if they can lead:
	 * 0, or some seconds after a storage error. */
	int64_t stand_back_ns;
	/* For the simulator: most bytes of values in a part of a promise or a recall, and in an
	 * answer to LEARN. Each has one value at least. 0: the usual size. */
	uint32_t part_bytes, chunk_bytes;
	/* The members as of the newest slot that is known as chosen. A replica that is no member
	 * learns what is chosen, and waits. */
	struct paxos_history history;
};

/* A slot as an acceptor stores it. The holder of the struct owns one reference to `value`. */
struct paxos_accepted {
	struct slot slot;
	struct ballot ballot;
	struct value *value;
};

/*
 * What one acceptor was seen to acknowledge (see vetting.c): it promised `promised`, and accepted
 * every slot of `from`..`through` in `accepted` (`from` 0: no slot).
 */
struct paxos_seen {
	struct replica_id replica;
	struct incarnation incarnation;
	struct ballot promised;
	struct ballot accepted;
	struct slot from;
	struct slot through;
};

/* Durable state: what the store returns at start, and what each write changes. */
struct paxos_durable {
	struct ballot promised;
	int64_t longest_lease_ns; /* the restart wait, which covers every outstanding grant */
	struct slot chosen;       /* watermark; may lag behind the truth */
	struct slot trimmed;      /* slots up to here are gone from the log */
	uint32_t seen_count;
	struct paxos_seen seen[MEMBERS_MAX];
};

/* How complete a replica's memory is after a start. Only a whole memory may take part at once. */
enum paxos_memory {
	PAXOS_MEMORY_WHOLE, /* as far as this replica can tell by itself */
	/* The write-ahead log ended doubtfully: its own word does not count. */
	PAXOS_MEMORY_DOUBTFUL,
	/* The disk may have gone back, with the promise: all voters must tell. */
	PAXOS_MEMORY_UNSURE,
	PAXOS_MEMORY_LOST, /* blank, rolled back or damaged: never votes in this incarnation */
};

struct paxos_recovered {
	struct paxos_durable durable;
	enum paxos_memory memory;
	/* The state is complete up to here. The host itself applies what lies between this and
	 * `durable.chosen` from its log; paxos hands out what follows the greater of the two. */
	struct slot applied;
	struct slot newest; /* newest slot in the log */
	/* Accepted slots above `durable.chosen`, ascending. Before them comes that slot itself, if
	 * the log has it and knows it as chosen. Each reference passes to paxos. */
	uint32_t tail_count;
	struct paxos_accepted *tail; /* borrowed during paxos_new() */
};

enum paxos_kind {
	PAXOS_PROBE = 1,
	PAXOS_PROBE_REPLY,
	PAXOS_PREPARE,
	PAXOS_PROMISE,
	PAXOS_REFUSAL,
	PAXOS_ACCEPT,
	PAXOS_ACCEPTED,
	PAXOS_HEARTBEAT,
	PAXOS_HEARTBEAT_ACK,
	PAXOS_RELEASE,
	PAXOS_LEARN,
	PAXOS_GREET,
	PAXOS_CHALLENGE,
	PAXOS_GREET_STATE,
	PAXOS_VERDICT,
	PAXOS_RECALL,
	PAXOS_KIND_END,
};

/*
 * One message. Fields that a kind does not use are zero. `accepted[].value` may be NULL where the
 * message names only (slot, ballot), as in GREET_STATE.
 */
struct paxos_message {
	enum paxos_kind kind;
	struct ballot ballot;   /* the ballot that the message is about */
	struct ballot promised; /* REFUSAL, PROBE_REPLY, GREET_STATE: the sender's promise */
	struct incarnation incarnation; /* of the sender's memory; set on every message */
	/* ACCEPT, ACCEPTED: the slot; LEARN: first slot wanted; PREPARE: first slot that the
	 * candidate does not know; PROMISE: first slot that this part covers; HEARTBEAT_ACK: the
	 * sender's watermark on its disk; GREET…VERDICT: random number of the greeter's start. */
	struct slot slot;
	/* The sender's watermark, on every message; GREET_STATE: as its disk had it at the
	 * start. */
	struct slot chosen;
	/* The sender's trim point: PROMISE, PROBE_REPLY, GREET_STATE; VERDICT: the newest change of
	 * members that it knows. */
	struct slot trimmed;
	/* ACCEPT, HEARTBEAT: the lowest slot that is in transit to the receiver, which need not
	 * fetch it; LEARN: the first slot that is not wanted. 0: none. */
	struct slot bound;
	int64_t write_ns; /* HEARTBEAT, HEARTBEAT_ACK, PROBE: the sender's paxos_write_ns() */
	/* ACCEPT, HEARTBEAT: the shortest L; their answers: the granted L, or 0 for the shortest;
	 * REFUSAL, PROBE_REPLY: what remains. */
	int64_t lease_ns;
	/* ACCEPT, HEARTBEAT: a longer L that the master asks for, or 0; VERDICT: the sender's
	 * restart wait. */
	int64_t wanted_ns;
	uint64_t checksum; /* HEARTBEAT: of the value in the slot `chosen`; 0: not told */
	/* HEARTBEAT, ACCEPT, PROBE: the time of sending, which the answer repeats;
	 * CHALLENGE…VERDICT: nonce. */
	uint64_t sequence;
	int64_t wall_unix_ms; /* PROMISE: see paxos_set_wall_clock() */
	/* PROMISE: number of this part, from 0; LEARN: bytes wanted, or 0 for a whole chunk;
	 * RELEASE: how many masters in a row have stepped down because of a stall. */
	uint32_t part;
	/* PROMISE, RECALL: no further part; covers all slots that follow; GREET_STATE: my last
	 * write may be torn; VERDICT: RECALL follows. */
	bool last;
	/* PROBE_REPLY: yes; VERDICT: memory is whole; RECALL: the sender takes part itself;
	 * GREET_STATE: do not judge, but tell me all, since my disk may have gone back. */
	bool granted;
	bool declines;                   /* HEARTBEAT_ACK: the sender should not lead now */
	struct replica_id successor;     /* RELEASE: the replica that the master prefers */
	struct value *value;             /* ACCEPT; one reference, owned by the message */
	uint32_t accepted_count;         /* PROMISE, GREET_STATE, RECALL */
	struct paxos_accepted *accepted; /* owned by the message, each with its reference */
	uint32_t seen_count;             /* ACCEPT, HEARTBEAT: what the master saw acknowledged */
	struct paxos_seen seen[MEMBERS_MAX];
};

/* Drops what the message owns (values, the array). The struct itself belongs to the caller. */
void paxos_message_release(struct paxos_message *m);
/* Returns the size of the values that the message carries. */
size_t paxos_message_value_bytes(const struct paxos_message *m);
const char *paxos_kind_name(enum paxos_kind kind);

struct paxos_envelope {
	struct replica_id to;
	bool is_bulk; /* for the bulk connection, since it would delay heartbeats */
	struct paxos_message message;
};

/*
 * One durable write: all of it in one transaction and one sync. Writes are numbered from 1 and
 * made in order; the host reports with paxos_persisted(n) that all up to n are durable.
 */
struct paxos_write {
	uint64_t number;
	/* The promise file must be synced after the database, before the write is reported. */
	bool promise_changed;
	/* Tells that this disk lacks what it had acknowledged, as other replicas found. Until the
	 * replica is vetted, its memory is UNSURE after each start. */
	bool unsure;
	struct paxos_durable durable; /* the whole small state as of this write */
	uint32_t accepted_count;
	/* Rows to insert or replace; references held by the write; of two rows for one slot the
	 * later one counts. */
	struct paxos_accepted *accepted;
};

enum paxos_role {
	PAXOS_LOST,     /* memory lost: takes no part */
	PAXOS_UNVETTED, /* waits for a majority to confirm its memory */
	PAXOS_FOLLOWER,
	PAXOS_CANDIDATE, /* probing or preparing */
	PAXOS_MASTER,
};

/*
 * What the host must do after a call. Everything is borrowed until the next call into this paxos.
 * Order: send the messages, start the writes (the core has already held back what must wait for the
 * disk, so neither waits for the other), then apply what is chosen, then look at the role.
 */
struct paxos_output {
	uint32_t write_count;
	const struct paxos_write *writes;
	uint32_t message_count;
	const struct paxos_envelope *messages;

	/* Newly chosen values, ascending, without gaps: apply each. `value` is borrowed: reference
	 * it. */
	uint32_t chosen_count;
	const struct paxos_accepted *chosen;

	/* Asks to send the chosen log from `from` on, at most a chunk, to `to` over the bulk
	 * connection. All these slots are durable as chosen. Leave out slots at or below the trim
	 * point of paxos_durable(), as it is now: a row below an installed snapshot may hold a
	 * value that was never chosen. Send the watermark and the trim point even if there are no
	 * entries. */
	struct paxos_serve {
		struct replica_id to;
		struct slot from;
		struct slot through; /* not beyond this slot */
		size_t size_bytes;   /* of the chunk, which has at least one slot */
	} serve_log[MEMBERS_MAX];
	uint32_t serve_count;

	/* Asks to fetch a snapshot from this peer, since every log begins above what this replica
	 * needs. `replica` 0: none. Once it is installed, make a new paxos that begins there:
	 * paxos_new(). */
	struct replica_id snapshot_from;

	/* Mastership was won or lost since the last output; on `elected`, propose the epoch entry.
	 * If both are set, the old mastership is over and a new one has begun. */
	bool elected;
	bool deposed;

	/* Sentence for the log, or NULL: what happened and what this replica does next. */
	const char *note;
};

struct paxos;

/* Creates the state machine from what the disk returned. References in `recovered->tail` pass to
 * the result. `seed` drives jitter and nonces only. */
struct paxos *paxos_new(const struct paxos_config *config, struct paxos_recovered *recovered,
			uint64_t seed, int64_t now_ns);
void paxos_free(struct paxos *p);

/*
 * Handles a message from a configured peer. The message is borrowed: paxos takes references to what
 * it keeps. What a message says is never trusted beyond the protocol; nonsense is dropped with a
 * note.
 */
void paxos_step(struct paxos *p, int64_t now_ns, struct replica_id from,
		const struct paxos_message *m);

/* Does what is due. The host calls it when paxos_next_tick() has come, after it has read what peers
 * sent before that instant. */
void paxos_tick(struct paxos *p, int64_t now_ns);
/* Time at which paxos_tick() must be called next. */
int64_t paxos_next_tick(const struct paxos *p);

/* Tells that all writes up to `number` are durable. */
void paxos_persisted(struct paxos *p, int64_t now_ns, uint64_t number);

/* Tells that the store failed. This instance then says nothing any more, since its writes that are
 * not persisted count as lost. The host reads the disk again and makes a new instance of what it
 * finds. */
void paxos_storage_failed(struct paxos *p, int64_t now_ns);

/* Adds a command to the log; it is copied. NOT_MASTER, TOO_LARGE (beyond a value),
 * RESOURCE_EXHAUSTED. */
MUST_USE enum error paxos_propose(struct paxos *p, int64_t now_ns, struct bytes command);
struct paxos_hints {
	/* The command is not urgent. It leaves with the next urgent one, in the order in which they
	 * came, or after PAXOS_BATCH_DELAY_NS. */
	bool may_wait;
	uint32_t weight; /* the work of applying it: see PAXOS_SLOT_WEIGHT */
};
MUST_USE enum error paxos_propose_hinted(struct paxos *p, int64_t now_ns, struct bytes command,
					 struct paxos_hints hints);

/*
 * Proposes other members; paxos_history() tells when they are in force. GUARD_FAILED: the cell
 * would stand still, or two changes would count at once. BUSY: the change before is not complete.
 * Then *ret_why is a sentence. Only a member that has no vote yet, follows this master and has
 * caught up can be given a vote.
 */
MUST_USE enum error paxos_change(struct paxos *p, int64_t now_ns,
				 const struct paxos_membership *members, struct bytes about,
				 const char **ret_why);
/* Returns whether, as this master knows, removed replicas are not needed any more and the next
 * change may come. */
bool paxos_change_complete(const struct paxos *p);
/* Returns the members and their changes. Valid until the next call. */
const struct paxos_history *paxos_history(const struct paxos *p);

/* Takes chosen values that a peer sent in answer to LEARN, ascending from `entries[0].slot`;
 * borrowed. `peer_chosen` is the peer's watermark: the peer has more if it lies above the last
 * entry. */
void paxos_learned(struct paxos *p, int64_t now_ns, struct replica_id from,
		   const struct paxos_accepted *entries, uint32_t count, struct slot peer_chosen,
		   struct slot peer_trimmed);

/* Tells up to which slot a peer knows what is chosen, as it said beside its messages. A replica
 * that missed the change by which the master joined gets no messages of that master: this is how it
 * notices that it is behind. */
void paxos_peer_knows(struct paxos *p, int64_t now_ns, struct replica_id peer, struct slot chosen);

/* Sets the longest round trip to a peer, as the host has measured it. Each timeout that waits for
 * peers grows by as many round trips as their answers need. */
void paxos_set_round_trip(struct paxos *p, int64_t round_trip_ns);

/* Returns how long a log write has taken here lately, or the age of the unfinished one if that is
 * longer. */
int64_t paxos_write_ns(const struct paxos *p, int64_t now_ns);
/* Sets the same time of a peer, and its paxos_quorum_write_ns(), which is 0 if it is not known.
 * Until the first call its disk counts as fast. */
void paxos_set_peer_write(struct paxos *p, struct replica_id peer, int64_t write_ns,
			  int64_t quorum_write_ns);
/* Returns the write time of the fastest quorum of active voters; 0 if they are too few. */
int64_t paxos_quorum_write_ns(const struct paxos *p);
/* Returns whether this replica is the master, and that one has answered it lately. */
bool paxos_is_followed_by(const struct paxos *p, struct replica_id replica);

enum paxos_presence {
	PAXOS_ACTIVE, /* the peer answers and participates; assumed until the host says otherwise */
	PAXOS_PASSIVE, /* it answers, but cannot vote at the moment */
	PAXOS_ABSENT,  /* it is silent, or its connection broke */
};
/* Sets what the host knows about a peer. Only timeouts, and whom to ask, depend on it. */
void paxos_set_presence(struct paxos *p, struct replica_id peer, enum paxos_presence presence);
/* Tells that the snapshot from that peer has failed, so that another source is tried soon. */
void paxos_snapshot_failed(struct paxos *p, struct replica_id peer);

/* Returns how many bytes a master may have in open slots: what the windows of a quorum hold. */
size_t paxos_window_bytes(const struct paxos *p);

/* The oldest open slot that this replica proposed. It outlives the mastership, until the slot is
 * chosen or another master proposes it. */
struct paxos_stall {
	int64_t since_ns; /* since when it is the oldest; TIME_NEVER: there is no such slot */
	size_t size_bytes;
	uint32_t count;
	struct replica_id awaited[MEMBERS_MAX]; /* voters that have not acknowledged it */
};
struct paxos_stall paxos_stall(const struct paxos *p);

/* Sets the time that promises carry from now on. Only the candidate's host reads it. */
void paxos_set_wall_clock(struct paxos *p, int64_t wall_unix_ms);

/* Tells that the log is trimmed up to `slot`. */
void paxos_trimmed(struct paxos *p, struct slot slot);

/* Leaves mastership at once and for good, and hands it over to the most up-to-date replica. The
 * host must stop reading under the lease before this call. A follower never becomes a candidate
 * again. */
void paxos_resign(struct paxos *p, int64_t now_ns);

/* Hands mastership over to that replica, or to a better one if it is silent or has no vote. Then
 * this replica is a follower that does not become a candidate for a while. The host must stop
 * reading under the lease before this call. */
void paxos_yield(struct paxos *p, int64_t now_ns, struct replica_id successor);
/* Does the same for a master that has no fault: it may lead again once another replica has led. */
void paxos_transfer(struct paxos *p, int64_t now_ns, struct replica_id successor);

/* Whether a replica could take over from this master. That is advice: a handover is safe with any
 * successor, but with a bad one the cell has to wait for an ordinary election. */
enum paxos_fitness { PAXOS_SILENT, PAXOS_DECLINES, PAXOS_BEHIND, PAXOS_FIT };
/* Judges a replica by its answer to a heartbeat that left after `since_ns`, when the watermark was
 * `chosen`. */
enum paxos_fitness paxos_fitness(const struct paxos *p, struct replica_id replica, int64_t since_ns,
				 struct slot chosen);
/* Sets whether the host knows a reason why this replica should not lead. Only the answers to
 * heartbeats say so: elections do not depend on it. */
void paxos_set_declines(struct paxos *p, bool declines);

/* Tells that there is a new connection to `peer`: greets and retransmits at once instead of at a
 * timer. */
void paxos_peer_connected(struct paxos *p, int64_t now_ns, struct replica_id peer);

/* Takes the output that was gathered since the last call; never NULL. */
const struct paxos_output *paxos_output(struct paxos *p);

enum paxos_role paxos_role(const struct paxos *p);
/* Returns whether this process will never take part: its memory is lost, or for too long not all
 * others could tell what is missing in it. The master can admit the replica as a new member. */
bool paxos_is_given_up(const struct paxos *p);
/* Tells how complete the memory was at the start of this process, as the others judged it. */
enum paxos_memory paxos_memory(const struct paxos *p);
/*
 * Returns a slot for which two different values are known as chosen, or 0. The cell has then
 * forgotten what it had acknowledged, and this replica takes no part any more. The replica that
 * found the slot tells the others, which call paxos_contradicted().
 */
struct slot paxos_contradiction(const struct paxos *p);
/* Tells that the host has found such a slot, by the state of that peer. */
void paxos_contradict(struct paxos *p, int64_t now_ns, struct replica_id peer, struct slot slot);
bool paxos_found_contradiction(const struct paxos *p);
void paxos_contradicted(struct paxos *p, int64_t now_ns, struct replica_id witness,
			struct incarnation incarnation, struct slot slot);
/* These return the ballot that this replica follows or leads, and its leader (0: none known). */
struct ballot paxos_ballot(const struct paxos *p);
struct replica_id paxos_leader(const struct paxos *p, int64_t now_ns);
/* Returns when a follower last heard from that leader; 0: never. */
int64_t paxos_leader_heard(const struct paxos *p);
/* Returns the end of the master lease, or a time before now if there is none. Read the state first,
 * then compare the time. */
int64_t paxos_lease_until(const struct paxos *p);
/* Returns the current L: what this replica asks for as master, or has adopted from its master. */
int64_t paxos_lease_ns(const struct paxos *p);
/* Returns when an answer last came too late for the configured lease; 0: never. */
int64_t paxos_extension_needed_at(const struct paxos *p);
/* Returns the timeout, lengthened in the same proportion as L. */
int64_t paxos_scaled_ns(const struct paxos *p, int64_t timeout_ns);
struct slot paxos_chosen(const struct paxos *p);
const struct paxos_durable *paxos_durable(const struct paxos *p);
/* Says why this replica takes no part, for a person; NULL if it takes part. Valid until the next
 * call. */
const char *paxos_trouble(const struct paxos *p);
enum paxos_trouble_kind { PAXOS_OTHER, PAXOS_LOGS_DIVERGED, PAXOS_REPLACED, PAXOS_REMOVED };
/* Says what that text is about. */
enum paxos_trouble_kind paxos_trouble_kind(const struct paxos *p);

/* Returns NULL, or the invariant that does not hold. */
const char *paxos_invariants(const struct paxos *p);

#endif
