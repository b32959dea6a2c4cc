/*
 * Declarations that the files of paxos/ share. No file outside this directory includes it.
 *
 *   core.c           life, roles and their moves, ticks and news from the disk
 *   step.c           dispatch of messages
 *   output.c         outputs writes, messages, chosen values and notes for the host
 *   message.c        ownership and names of messages
 *   tail.c           accepted values above the watermark
 *   membership.c     members, their places in all tables, majorities, changes
 *   member_log.c     changes of members as the log has them
 *   acceptor.c       promises and acceptances
 *   lease.c          both sides of the lease: grants to a master, and the master's own belief
 *   timescale.c      lengthens the lease and the election timeouts while replicas answer late
 *   proposer.c       commands into values, values into slots, acknowledgements into choices
 *   fanout.c         which members an accept goes to first, and which get it later
 *   flow.c           flow control for the accepts to one member
 *   disks.c          how long writes take, here and at the other voters
 *   stall.c          a master that cannot commit steps down
 *   lead.c           heartbeats, retransmission, stepping down, handing over
 *   election.c       probing and phase 1
 *   reports.c        the values that phase 1 reported
 *   learner.c        the watermark, and chosen values from and for peers
 *   fetch.c          which peer is asked for what was missed, and when
 *   seen.c           what acceptors were seen to acknowledge
 *   invariants.c     what holds after every call
 *
 * In recovery/:
 *   contradiction.c  two values known as chosen in one slot: the replicas stop
 *   vetting.c        after a start: others confirm this replica's memory, or say "you forgot"
 *   recall.c         after a torn write, or with a disk that went back: others tell what this
 *                    replica may have accepted
 *
 * Roles
 *
 *   UNVETTED --majority says whole--> FOLLOWER --lease ran out--> CANDIDATE --phase 1--> MASTER
 *                                        ^---------refused, or follows another---'         |
 *                                        ^-------------lease lapsed, disk stalled,---------'
 *                                                      higher ballot, handed over
 *   UNVETTED --"you forgot"--> UNVETTED, until all voters have told what it forgot
 *   any --"you forgot", or memory contradicts itself--> LOST
 *   any but LOST --the store failed--> UNVETTED, silent until the host creates it again
 */
#ifndef CHUBBY_PAXOS_INTERNAL_H
#define CHUBBY_PAXOS_INTERNAL_H

#include "base/check.h"
#include "base/rng.h"
#include "flow.h"
#include "paxos.h"

/* How far above its own watermark an acceptor accepts. This bounds the tail in memory and on disk.
 * A replica that is further behind catches up from a peer's log first. */
#define TAIL_WINDOW 1024u

/* Commands that make a slot full. A replica applies a slot in one go, and reads no messages
 * meanwhile. */
#define BATCH_COMMANDS 128u

/* Most bytes of open slots, however fast the links are. HTTP/2 carries no more in a round trip, and
 * the next master gets them all in each promise. */
#define OPEN_MAX_BYTES ((size_t)1 << 20)
/* Slower disks need more bytes in each write for the same throughput: once more for each such time
 * that a write takes, up to that factor. */
#define OPEN_WRITE_NS (10 * NS_PER_MS)
#define OPEN_FACTOR_MAX 4

/* Most bytes of values in one answer to LEARN. */
#define CHUNK_MAX_BYTES (UINT32_C(1) << 20)

/* Bytes of values in one part of a promise. */
#define PROMISE_PART_BYTES ((size_t)1 << 20)

/* Most writes that the disk may still have to finish; beyond, nothing new is promised, accepted or
 * proposed. */
#define WRITES_MAX 1024u

/* Most answers that may wait for the disk; beyond, the oldest count as lost on the way. */
#define HELD_MAX 4096u

/* Greatest lag at which a candidate still gets a yes to its probe: others are better placed
 * then. */
#define PROBE_LAG_MAX 1000u

/* Longest lease that a message may ask for, and the highest round and slot that make sense. */
#define LEASE_MAX_NS (60 * NS_PER_S)
#define ROUND_MAX (UINT64_C(1) << 62)
#define SLOT_MAX (UINT64_C(1) << 62)

/* Most values that may be kept back from some member; beyond, it gets them at once. */
#define DEFER_MAX_SLOTS 64u

/* The timeouts below are those of replicas in one place: see paxos_after(). */

/* Elections. */
#define STAGGER_NS (50 * NS_PER_MS)       /* spread of candidacies after a lease ended */
#define HANDOVER_RETRY_NS (3 * NS_PER_MS) /* pause of the named successor after a refusal */
#define STAND_BACK_NS (5 * NS_PER_S)      /* no candidacy after a storage stall */
/* After this many leases without another master, a replica stands in spite of that stall. */
#define STAND_BACK_LEASES 4

/* Mastership. */
#define RESIGN_WAIT_NS (200 * NS_PER_MS) /* wait for values under way, before the release */
#define PROBE_WRITE_NS NS_PER_S          /* an idle master tests its disk this often */

/* Vetting. */
#define GREET_RETRY_NS (100 * NS_PER_MS)
/* Longest search for a newer change of members that some peer knew. */
#define NEWER_CHANGE_WAIT_NS (5 * NS_PER_S)
/* Longest wait for all voters while others have a master. */
#define ALL_VOTERS_WAIT_NS (10 * NS_PER_S)
/* Rounds that a replica skips when its disk may have forgotten its own ballots. */
#define ROUNDS_SKIPPED (UINT64_C(1) << 20)

#define LEASE_NONE INT64_MIN

/* One slot above the watermark. */
struct tail_entry {
	bool present;
	struct slot slot;
	struct ballot ballot;
	struct value *value; /* one reference, owned */
	uint64_t own_write;  /* the write that makes it durable here */
	uint32_t acks;       /* as its master: member bits that acknowledged it durably */
	uint32_t withheld;   /* as its master: member bits whose window had no room for it */
	int64_t sent_ns;     /* as its master: when it was last sent */
};

enum verdict { VERDICT_NONE, VERDICT_WHOLE };

/* The answer of a peer about slots that this replica may have forgotten (recall.c). */
struct recalled {
	bool offered; /* it can tell; older versions cannot */
	bool told;    /* all that the peer accepted is known */
	bool whole;   /* the peer takes part itself */
	/* Newest ballot in which the peer proposed again what phase 1 had reported. */
	struct ballot led;
	struct slot chosen; /* slots up to here are learnt from the peer's log instead */
};

/* The newest news of a member. The place in the array is that of the member. */
struct peer {
	int64_t heard_ns; /* 0: never in this life */
	enum paxos_presence presence;
	int64_t write_ns;        /* how long its disk takes, as it last said */
	int64_t quorum_write_ns; /* likewise for the fastest quorum that it reaches; 0: not known */
	struct slot chosen;
	/* The peer's log begins after this slot, as it last said; 0: not known. */
	struct slot trimmed;
	struct slot durable_chosen; /* the peer's watermark on its disk, as it told this master */
	struct slot changed;        /* newest change of members that the peer knew at its verdict */
	/* Until then it is passed over: it did not answer when asked for its log. */
	int64_t avoid_until_ns;
	int64_t acked_sent_ns;    /* as master: sending time of the newest message it answered */
	int64_t leased_until_ns;  /* as master: the end of its grant, as the master counts it */
	int64_t refused_since_ns; /* as master: TIME_NEVER, or since when it refuses our ballot */
	int64_t refused_last_ns;
	/* As master: sending time of the newest heartbeat that it answered, and that answer. */
	int64_t heartbeat_sent_ns;
	bool declines;
	/* As candidate: sending time of the newest probe that it answered, and that answer. */
	int64_t probed_ns;
	bool would_promise;

	/* Used by a master. Our own disk's answers are counted here as well (`durable_ns`). */
	struct slot unsent;      /* accepts from here on have not been sent to it; 0: all have */
	struct slot newest_sent; /* newest slot of which an accept was sent to it */
	/* Sending time of the oldest accept that it has not answered, or later. */
	int64_t unanswered_ns;
	int64_t durable_ns; /* smoothed time from an accept to its durable answer; 0: unknown */
	int64_t sample_ns;  /* sending time of the accept that was measured last */
	struct flow flow;
	int64_t discards_ns; /* when it last showed that it discards accepts; 0: it takes them */

	/* The tail that was sent to it last: for which request, and until when it may be under
	 * way. */
	struct ballot tail_ballot;
	uint64_t tail_sequence;
	int64_t tail_until_ns;
	uint64_t tail_write; /* it leaves when this write is durable */

	bool compared;        /* its log was compared with the newest slot that was known here */
	enum verdict verdict; /* about us */
	struct paxos_serve wants; /* chosen slots to send it once they are durable; from 0: none */

	/* Our open question to a peer that greeted: its state will be compared with
	 * `question_seen`. */
	uint64_t question_life; /* 0: none */
	uint64_t question_nonce;
	struct paxos_seen question_seen;

	/* Slots up to here, included, are reported: to a candidate, of the prepared range; to a
	 * replica whose own last write is in doubt, of what the peer tells for its memory. */
	struct slot covered;
	struct recalled recalled;
};

enum candidate_phase { CANDIDATE_PROBING, CANDIDATE_PREPARING, CANDIDATE_CATCHING_UP };

/* The value of the highest ballot reported for a slot. */
struct report {
	struct slot slot; /* 0: nothing reported */
	struct ballot ballot;
	struct value *value; /* one reference, owned */
};

struct candidate {
	enum candidate_phase phase;
	int64_t began_ns;            /* answers to earlier probes do not count */
	uint64_t voters_version;     /* the voters that are counted */
	struct ballot ballot;        /* once preparing */
	uint64_t own_write;          /* the write that makes our own promise durable */
	struct slot from;            /* first slot of the prepared range */
	uint32_t promised;           /* member bits: promise complete */
	uint32_t refused;            /* member bits: promised a higher ballot */
	struct slot reported_chosen; /* highest watermark in the promises */
	int64_t due_ns;              /* time to ask again */
	int64_t asks_again_ns;       /* earliest time of the second PREPARE */
	int64_t deadline_ns;         /* time to give up, without the time for disks and network */
	size_t expected_bytes;       /* from each peer in this phase */
	int64_t handover_until_ns; /* as the named successor: retries refusals at once until then */
};

/* Values reported in phase 1; the candidate fills them, the master proposes them again. */
struct reports {
	struct slot base; /* slot of rows[0] */
	uint32_t count;
	uint32_t capacity;
	struct report *rows; /* owned */
	struct slot highest; /* highest slot with a row; 0: none */
};

#define REPORTS_MAX 8192u

struct command {
	struct command *next;
	uint32_t size_bytes;
	uint32_t weight;
	uint8_t data[];
};

struct master {
	struct ballot ballot;
	uint64_t voters_version;     /* the voters that elected it */
	struct slot next;            /* the slot of the next value */
	struct slot reported_chosen; /* nothing is proposed up to here */
	int64_t elected_ns;
	int64_t heartbeat_due_ns;
	int64_t sent_ns;      /* when anything was last sent under the lease */
	int64_t confirmed_ns; /* sending time of the newest message that a majority answered */
	int64_t lease_until_ns;
	bool leaving;               /* resigned, or yields; waits for values under way */
	struct replica_id yield_to; /* the replica that it yields to; 0: the most up-to-date one */
	int64_t leave_by_ns;
	uint32_t stalls; /* it steps down as the last of so many stalled masters in a row */
	struct command *queue_head; /* owned */
	struct command **queue_end;
	uint32_t queue_count;
	size_t queue_bytes;
	uint64_t queue_weight;
	int64_t queue_since_ns; /* when the oldest waiting command came */
	/* When the first command may wait no longer for others to share its value. */
	int64_t queue_due_ns;
	uint32_t open_peak;   /* most commands that were recently queued or under way at once */
	uint32_t busy_values; /* chosen in a row under load, up to PAXOS_BUSY_VALUES */
	bool has_proposed;    /* a command, as opposed to a recovered value */

	struct value *change;    /* change of members to be proposed next; owned */
	struct slot change_slot; /* slot in which it was proposed; 0: not yet, or it is chosen */

	uint32_t first;   /* member bits: accepts go to these at once; 0: not selected yet */
	int64_t first_ns; /* when they were selected */
	/* Values of consecutive slots that some member has not been sent. */
	struct slot deferred_from; /* 0: nothing */
	struct slot deferred_through;
	int64_t deferred_ns; /* when the first of them was proposed */
	size_t deferred_bytes;
	struct value *deferred[DEFER_MAX_SLOTS]; /* by slot; one reference each, owned */
};

/* The newest ACCEPT or HEARTBEAT, as far as the learner needs it. */
struct told {
	struct ballot ballot;
	uint64_t sequence;
	struct slot chosen, bound;
};

/* The one request for missed slots that may be under way. */
struct fetch {
	bool asked;
	uint32_t asked_member;
	struct slot asked_slot;
	int64_t asked_ns;
	int64_t deadline_ns;
	bool asked_log;           /* for its log, not for a snapshot */
	uint32_t chunk_bytes;     /* size of the answers that it asks for */
	int64_t timeout_ns;       /* for an answer, without round trips and disks */
	bool timed_out;           /* a request timed out since the last answer */
	uint32_t avoid_member;    /* it did not answer last time; MEMBERS_MAX: none */
	int64_t check_due_ns;     /* time to look again, since a peer is ahead */
	struct slot check_chosen; /* our watermark when that was noticed */
};

/* The time that this replica's disk needs for a write. */
struct disk {
	int64_t done_ns;  /* when it last finished one */
	int64_t last_ns;  /* what that one took */
	int64_t usual_ns; /* a maximum that decays */
};

struct stall {
	int64_t since_ns; /* see struct paxos_stall */
	/* A decaying maximum of the commit times of large slots, and when the last one ended. */
	int64_t large_ns, large_at_ns;
	/* How many masters in a row stepped down because of a stall, and when the last one did. */
	uint32_t inherited;
	int64_t inherited_ns;
};

struct timescale {
	uint32_t doublings;
	int64_t period_ns;    /* when the current period began */
	int64_t slowest_ns;   /* the longest that the lease had to last in that period */
	int64_t needed_at_ns; /* see paxos_extension_needed_at() */
};

/* The progress of `durable.longest_lease_ns` on its way to the disk. */
struct restart_wait {
	int64_t durable_ns; /* a restart would wait at least this long */
	uint64_t write;     /* the write of the latest change */
};

/* A message that waits for the disk. */
struct held {
	uint64_t number; /* the write that must be durable before it leaves */
	struct paxos_envelope envelope;
};

/* One output: being filled, or lent to the host. */
struct output_buffer {
	struct paxos_output view;
	struct paxos_write write;
	bool write_open;
	uint32_t row_capacity;
	struct paxos_envelope *messages; /* owned */
	uint32_t message_count, message_capacity;
	struct paxos_accepted *chosen; /* owned */
	uint32_t chosen_count, chosen_capacity;
	char note[240];
};

/* A write that was given to the host. */
struct issued {
	int64_t issued_ns;
	struct slot chosen;
};

struct paxos {
	struct paxos_config config;
	struct rng rng;
	int64_t now_ns;
	int64_t round_trip_ns; /* the longest one to a peer; at most the lease */
	int64_t wall_unix_ms;
	uint64_t life; /* random number of this start, never 0 */

	struct paxos_history history;
	struct paxos_membership
		places; /* members that this replica speaks with; they vote if they do now */
	uint32_t self;  /* own place */
	uint64_t voters_version; /* how often the voters changed, in this life */

	enum paxos_role role;
	bool resigned;
	bool declines; /* paxos_set_declines() */
	bool storage_failed;
	enum paxos_memory memory;
	struct paxos_message memory_state; /* what the disk held at the start; kept until vetted */
	/* Values that this replica may have forgotten, as others told them; not accepted yet. */
	struct reports recalled;
	struct ballot recalled_promise; /* highest ballot that they promised */
	bool gave_up;                   /* it is to become a new member, and waits no longer */
	bool asked_twice;               /* all voters have told once, and were asked again */
	/* The voters that were asked then, as `voters_version`. */
	uint64_t asked_version;
	/* The write that makes durable what was recalled; 0: not all is accepted yet. */
	uint64_t recall_write;
	/* Newest ballot that this life led, with all of phase 1 proposed again. */
	struct ballot led;
	char trouble[240];
	struct slot contradiction; /* two values are known as chosen there; 0: no such slot */
	bool found_contradiction;  /* this replica found that itself */
	/* Why it takes no part while its last write is in doubt, for a person. */
	char doubt[320];

	/* The acceptor. `durable` is the state as the next write will store it. */
	struct paxos_durable durable;
	/* The newest chosen entry, of the slot `durable.chosen`; its value is NULL while it is not
	 * known. The ballot that chose the value may be older or newer than that of the entry. */
	struct paxos_accepted newest;
	/* The last ACCEPT that had another value than the chosen one, without that value; slot 0:
	 * there was none. */
	struct paxos_accepted disputed;
	struct tail_entry tail[TAIL_WINDOW];
	uint32_t tail_count;    /* entries that are present */
	size_t tail_bytes;      /* of their values */
	uint64_t promise_write; /* the write that makes `promised` and the longest lease durable */
	int64_t started_ns, restart_until_ns;
	struct restart_wait restart_wait;
	struct timescale timescale;
	struct ballot grant_ballot;
	int64_t grant_until_ns;
	int64_t granted_ns; /* the length of the latest grant */
	/* Promised lately: probes of others are refused until `hold_until_ns`. */
	struct ballot hold_ballot;
	int64_t hold_until_ns;
	struct ballot following;
	int64_t contact_ns; /* 0: never */
	uint64_t highest_round;

	struct peer peers[MEMBERS_MAX];
	struct candidate candidate;
	struct reports reports;
	struct slot led_from; /* the first slot of this replica's latest mastership */
	struct master master;
	struct told told;
	struct fetch fetch;
	struct disk disk;
	struct stall stall;
	int64_t peer_returned_ns; /* when a peer last connected or became active */
	int64_t greet_due_ns;
	int64_t asked_again_ns;
	int64_t unsure_ns; /* when this replica began to wait for all voters */
	int64_t election_due_ns;
	int64_t stand_back_since_ns, stand_back_until_ns;
	bool stands_back_once;      /* only until another replica has led */
	int64_t others_led_ns;      /* when another master was last heard; 0: never */
	int64_t stand_again_due_ns; /* earliest time for a new ballot because of refusing peers */
	int64_t late_until_ns;      /* the loop was late: no timeout fires before */

	/* Writes. */
	uint64_t sealed;    /* number of the newest write given to the host */
	uint64_t persisted; /* all writes up to here are durable */
	struct slot persisted_chosen;
	int64_t written_ns;
	struct issued issued[WRITES_MAX];
	struct held *held; /* owned */
	uint32_t held_count, held_capacity;

	struct output_buffer outputs[2];
	uint32_t filling; /* index of the output that is filled; the other one is lent */
};

/* core.c */
void paxos_move(struct paxos *p, enum paxos_role to);
void paxos_mark_lost(struct paxos *p, const char *why);
bool paxos_takes_part(const struct paxos *p);
bool paxos_late(const struct paxos *p);
int64_t paxos_jitter(struct paxos *p, int64_t bound_ns);
/* Returns the time at which a timeout ends that begins now, and includes so many round trips. */
int64_t paxos_after(const struct paxos *p, int64_t timeout_ns, int round_trips);
/* Begins every call that brings the time: sets it, and notices a loop that was late. */
void paxos_begin_call(struct paxos *p, int64_t now_ns);
void paxos_note_round(struct paxos *p, struct ballot ballot);

/* output.c */
struct output_buffer *output_current(struct paxos *p);
struct paxos_message *send_now(struct paxos *p, uint32_t member, enum paxos_kind kind);
struct paxos_message *send_after(struct paxos *p, uint64_t number, uint32_t member,
				 enum paxos_kind kind);
/* Sends a message that send_now() or send_after() returned over the bulk connection. */
void send_as_bulk(struct paxos_message *m);
uint64_t write_touch(struct paxos *p);
uint64_t write_row(struct paxos *p, struct slot slot, struct ballot ballot, struct value *value);
uint64_t write_promise(struct paxos *p);
/* Writes down that the disk lacks what this replica had acknowledged. */
void write_unsure(struct paxos *p);
bool write_room(const struct paxos *p);
/* Returns when the oldest write that is not durable was issued; TIME_NEVER if all are durable. */
int64_t write_oldest_ns(const struct paxos *p);
void output_choose(struct paxos *p, struct slot slot, struct ballot ballot, struct value *value);
void output_serve(struct paxos *p, struct paxos_serve serve);
void output_release_held(struct paxos *p);
void output_drop_unwritten(struct paxos *p);
void output_buffer_release(struct output_buffer *g);
__attribute__((format(printf, 2, 3))) void output_note(struct paxos *p, const char *format, ...);
/* Does the same, but only if there is no note yet. */
__attribute__((format(printf, 2, 3))) void output_note_minor(struct paxos *p, const char *format,
							     ...);

/* message.c */
struct paxos_accepted *message_add_accepted(struct paxos_message *m, uint32_t *capacity);

/* tail.c */
struct tail_entry *tail_get(struct paxos *p, struct slot slot);
const struct tail_entry *tail_peek(const struct paxos *p, struct slot slot);
struct tail_entry *tail_put(struct paxos *p, struct slot slot, struct ballot ballot,
			    struct value *value);
void tail_clear(struct paxos *p, struct tail_entry *e);
void tail_release(struct paxos *p);
/* Returns the size of the values from that slot on. */
size_t tail_bytes_from(const struct paxos *p, struct slot first);
/* Returns how much longer than a round trip so many bytes may need to reach a peer. */
int64_t tail_transfer_ns(const struct paxos *p, size_t size_bytes);
/* Returns NULL, or why what the disk returned contradicts itself. */
const char *tail_load(struct paxos *p, struct paxos_recovered *recovered);

/* membership.c */
#define MEMBER_NONE UINT32_MAX
void membership_init(struct paxos *p);
/* Tells that the watermark reached this slot. */
void membership_chosen(struct paxos *p, struct slot slot, const struct value *value);
/* Returns the first slot that is governed by other voters than those of now; SLOT_NONE: none is
 * known. */
struct slot membership_border(const struct paxos *p);
uint32_t place_find(const struct paxos *p, struct replica_id replica);
/* Returns the place of the sender. A replica that was away while others were replaced does not know
 * them. So a sender that knows more of the log than this replica gets a place, and this replica
 * learns the members from it. Returns MEMBER_NONE, or the place of another incarnation, if
 * there is none for the sender. */
uint32_t place_of_sender(struct paxos *p, struct replica_id from, const struct paxos_message *m);
bool membership_votes(const struct paxos *p, uint32_t member);
/* Returns whether the members of `mask` make a majority for the slots that may be open. */
bool membership_quorum(const struct paxos *p, uint32_t mask);
/* Returns the bits of the other voters that are PAXOS_ACTIVE. */
uint32_t membership_active(const struct paxos *p);
/* Returns the least of the values, which are by place, that a quorum of the members of `mask` does
 * not exceed; INT64_MAX if these members are no quorum. */
int64_t membership_quorum_within(const struct paxos *p, uint32_t mask,
				 const int64_t values[MEMBERS_MAX]);
struct replica_id member_id(const struct paxos *p, uint32_t member);
/* Returns NULL, or why a replica that is well is no member. */
const char *membership_trouble(const struct paxos *p);
static inline uint32_t member_bit(uint32_t member)
{
	return UINT32_C(1) << member;
}

/* acceptor.c */
bool ballot_same_owner(struct ballot a, struct ballot b);
void acceptor_promise(struct paxos *p, struct ballot ballot);
/* Gives the candidate of that ballot the time to finish phase 1, and to send its first heartbeat,
 * before others stand. */
void acceptor_hold(struct paxos *p, struct ballot ballot);
/* Sends what was accepted from `first` on, in parts. The parts are contiguous: each covers every
 * slot from its `slot` to its last entry, and the last part covers all that follow. So parts of
 * different sendings may be combined. `like` is a message with all other fields. */
void acceptor_send_tail(struct paxos *p, uint32_t to, uint64_t after, struct slot first,
			const struct paxos_message *like);
void acceptor_on_probe(struct paxos *p, uint32_t from, const struct paxos_message *m);
void acceptor_on_prepare(struct paxos *p, uint32_t from, const struct paxos_message *m);
void acceptor_on_accept(struct paxos *p, uint32_t from, const struct paxos_message *m);
void acceptor_on_heartbeat(struct paxos *p, uint32_t from, const struct paxos_message *m);
void acceptor_on_release(struct paxos *p, uint32_t from, const struct paxos_message *m);

/* lease.c */
int64_t lease_bar_ns(const struct paxos *p, struct ballot ballot);
/* Binds this acceptor to the ballot's owner, and returns for how long. */
int64_t lease_grant(struct paxos *p, struct ballot ballot, int64_t lease_ns, int64_t wanted_ns);
/* Makes all answers wait until the restart wait covers that lease. */
void lease_note_longest(struct paxos *p, int64_t lease_ns);
/* Waits for a lease that this replica may have granted up to `since_ns`, and then forgotten. */
void lease_may_be_forgotten(struct paxos *p, int64_t since_ns, int64_t lease_ns);
void lease_persisted(struct paxos *p);
void lease_renew_own(struct paxos *p);
/* Fills in what an accept or a heartbeat says about the lease. */
void lease_ask(const struct paxos *p, struct paxos_message *m);
/* Takes the answer to such a message. Returns false if none was ever sent at that time. */
bool lease_acknowledged(struct paxos *p, uint32_t from, const struct paxos_message *m);
/* Returns the end of the lease that the answers prove; LEASE_NONE without a majority. */
int64_t lease_computed(const struct paxos *p);
void lease_refresh(struct paxos *p);

/* timescale.c */
int64_t timescale_longest_lease_ns(const struct paxos_config *config);
/* Returns how long a master tolerates a stalled slot or a refusing peer, without the time for
 * disks and the network. */
int64_t timescale_patience_ns(const struct paxos *p);
/* Returns whether a peer whose last message came at that time is still answering. */
bool timescale_is_recent(const struct paxos *p, int64_t at_ns);
void timescale_begin_period(struct timescale *t, int64_t now_ns);
void timescale_double(struct paxos *p);
/* Follows a master that asks for this lease; 0: for the shortest. */
void timescale_adopt(struct paxos *p, int64_t lease_ns);
/* Tells that a lease had to last so long to reach the next answer. */
void timescale_answered(struct paxos *p, int64_t waited_ns);
void timescale_decay(struct paxos *p);

/* proposer.c */
void proposer_pump(struct paxos *p);
/* Returns when commands stop waiting for others to share their value; TIME_NEVER: there are
 * none. */
int64_t proposer_due_ns(const struct paxos *p);
struct flow_path proposer_path(const struct paxos *p, uint32_t member);
/* Sends an accept, or returns NULL if the member's window is full. The caller attaches `seen` to
 * the last one of those that go together. */
struct paxos_message *proposer_send_accept(struct paxos *p, struct slot slot, struct value *value,
					   uint32_t member);
/* Hands over what a majority acknowledged, in the order of the slots. */
void proposer_advance(struct paxos *p);
void proposer_on_accepted(struct paxos *p, uint32_t from, const struct paxos_message *m);
/* Tells that the watermark moved by what a peer knew as chosen. */
void proposer_learned(struct paxos *p);
void proposer_own_durable(struct paxos *p);
void proposer_drop_queue(struct paxos *p);
uint64_t proposer_in_flight(const struct paxos *p);

/* fanout.c */
void fanout_start(struct paxos *p);
/* Forgets the accepts that were put off. */
void fanout_release(struct paxos *p);
/* Sends an accept to the members that get it first, and keeps it for the others. */
void fanout_propose(struct paxos *p, struct slot slot, struct value *value);
/* Returns when the others are to be sent what they have not got; TIME_NEVER: they have
 * everything. */
int64_t fanout_due_ns(const struct paxos *p);
void fanout_send_all(struct paxos *p);
void fanout_sent(struct paxos *p, uint32_t member, struct slot slot);
/* Measures how long a member, or our own disk, took to make durable what was sent at that time. */
void fanout_durable(struct paxos *p, uint32_t member, int64_t sent_ns);
void fanout_accepted(struct paxos *p, uint32_t member, struct slot slot, int64_t sent_ns);

/* lead.c */
void lead_start(struct paxos *p, struct ballot ballot, struct slot reported_chosen);
void lead_tick(struct paxos *p);
int64_t lead_next_tick(const struct paxos *p);
void lead_heartbeat(struct paxos *p);
void lead_heartbeat_one(struct paxos *p, uint32_t member);
/* Must be called before anything leaves that asks for the lease: binds our own acceptor as well. */
void lead_mark_sent(struct paxos *p);
void lead_leave(struct paxos *p);
void lead_on_heartbeat_ack(struct paxos *p, uint32_t from, const struct paxos_message *m);
void lead_on_refusal(struct paxos *p, uint32_t from, const struct paxos_message *m);
void lead_retransmit(struct paxos *p, uint32_t member, bool all);
/* Sends all open slots again, to a member that has lost or discarded those in transit. */
void lead_resend(struct paxos *p, uint32_t member);
void lead_step_down(struct paxos *p, const char *why);
/* Steps down and releases the followers from their lease promise. */
void lead_release(struct paxos *p, const char *why);
void lead_progress(struct paxos *p);
/* Stands for election again, since other voters govern the next slot. */
void lead_cross_border(struct paxos *p);

/* disks.c */
/* Measures the write that has just become durable, before `persisted` moves. */
void disk_measure(struct paxos *p);
void disk_reported(struct peer *peer, int64_t write_ns);
void disk_test_if_suspect(struct paxos *p, int64_t master_write_ns);
/* Returns the longest write time of the voters that have not `answered`. A quorum may need any of
 * them, because a replica with a fast disk may have a faulty network. */
int64_t disks_slowest_ns(const struct paxos *p, uint32_t answered);
/* Returns whether a write is overdue here, while a quorum of other disks is much faster. */
bool storage_stalled(const struct paxos *p);

/* stall.c */
void stall_proposed(struct paxos *p, struct slot slot);
/* Tells that the watermark has moved over this value. */
void stall_chosen(struct paxos *p, const struct value *value);
/* Notes that a master stepped down as the last of so many stalled ones in a row. */
void stall_released(struct stall *s, int64_t now_ns, uint32_t stalls);
/* Steps down if the oldest open slot has timed out, and returns whether it did. */
bool stall_step_down(struct paxos *p);

/* election.c */
void election_schedule(struct paxos *p, int64_t due_ns);
void election_prepare(struct paxos *p);
void election_tick(struct paxos *p);
int64_t election_next_tick(const struct paxos *p);
void election_on_announcement(struct paxos *p, const struct paxos_message *m);
void election_on_probe_reply(struct paxos *p, uint32_t from, const struct paxos_message *m);
void election_on_promise(struct paxos *p, uint32_t from, const struct paxos_message *m);
void election_on_refusal(struct paxos *p, uint32_t from, const struct paxos_message *m);
/* Checks whether phase 1 is complete: our own promise became durable, or the watermark moved. */
void election_check(struct paxos *p);
void election_resend(struct paxos *p, uint32_t member);
void election_step_back(struct paxos *p, int64_t due_ns);
/* Leaves mastership to others for so long, since this replica's disk or network is in trouble. */
void election_stand_back(struct paxos *p, int64_t duration_ns);
/* Returns whether this replica would become a candidate, if no lease barred it. */
bool election_is_willing(const struct paxos *p);
struct ballot election_next_ballot(const struct paxos *p);

/* reports.c */
void reports_reset(struct reports *r, struct slot base);
/* Returns false if the slot lies too far ahead. */
MUST_USE bool reports_add(struct reports *r, struct slot slot, struct ballot ballot,
			  struct value *value);
const struct report *reports_get(const struct reports *r, struct slot slot);
size_t reports_bytes_from(const struct reports *r, struct slot first);
void reports_release(struct reports *r);

/* contradiction.c */
/* Compares a value that another replica has for a slot with what was chosen there. Returns true if
 * they differ: then this replica takes no part any more. */
bool contradiction_found(struct paxos *p, uint32_t from, struct slot slot,
			 const struct value *value);
/* Compares the watermark of an ACCEPT or HEARTBEAT, and its checksum, in the same way. */
bool contradiction_in_watermark(struct paxos *p, uint32_t from, const struct paxos_message *m);
/* Returns whether an ACCEPT has another value than the one that is known as chosen in its slot. */
bool contradiction_disputes(struct paxos *p, const struct paxos_message *m);

/* learner.c */
/* Makes chosen what the watermark of an ACCEPT or HEARTBEAT covers, and fetches what is missing. */
void learner_on_watermark(struct paxos *p, const struct paxos_message *m);
void learner_choose_next(struct paxos *p);
/* Sends slots to the peers that asked for them before they were durable as chosen. */
void learner_serve_durable(struct paxos *p);
void learner_on_learn(struct paxos *p, uint32_t from, const struct paxos_message *m);

/* fetch.c */
void fetch_init(struct fetch *f);
/* Asks a peer that is ahead, unless a request is under way or the slots are in transit. */
void fetch_want(struct paxos *p, bool urgent);
void fetch_notice_lag(struct paxos *p);
/* Takes a peer's answer. `helped`: it had something new. */
void fetch_answered(struct paxos *p, uint32_t member, const struct paxos_accepted *entries,
		    uint32_t count, bool helped);
void fetch_tick(struct paxos *p);
int64_t fetch_next_tick(const struct paxos *p);

/* seen.c */
void seen_note(struct paxos *p, const struct paxos_seen *news);
void seen_promised(struct paxos *p, uint32_t member, struct ballot ballot);
void seen_accepted(struct paxos *p, uint32_t member, struct ballot ballot, struct slot slot);
void seen_attach(const struct paxos *p, struct paxos_message *m);
void seen_merge(struct paxos *p, const struct paxos_message *m);
struct paxos_seen seen_of(const struct paxos *p, uint32_t member);
/* Returns whether the state in a GREET_STATE holds all that was seen. */
bool seen_holds(const struct paxos_seen *seen, const struct paxos_message *state);

/* vetting.c */
void vetting_start(struct paxos *p);
void vetting_tick(struct paxos *p);
void vetting_ask(struct paxos *p, uint32_t member);
/* Forgets all earlier answers but those of the member `but`, and asks the other members as after
 * another start. MEMBER_NONE: asks all members. */
void vetting_ask_again(struct paxos *p, uint32_t but);
void vetting_check(struct paxos *p);
void vetting_on_greet(struct paxos *p, uint32_t from, const struct paxos_message *m);
void vetting_on_challenge(struct paxos *p, uint32_t from, const struct paxos_message *m);
void vetting_on_state(struct paxos *p, uint32_t from, const struct paxos_message *m);
void vetting_on_verdict(struct paxos *p, uint32_t from, const struct paxos_message *m);

/* recall.c */
void recall_answer(struct paxos *p, uint32_t from, const struct paxos_message *state);
void recall_on_recall(struct paxos *p, uint32_t from, const struct paxos_message *m);
/* Returns whether all that this replica may have forgotten is back, and durable. */
bool recall_done(struct paxos *p);
/* Writes `doubt`: which replicas it waits for, as a sentence for a person. */
void recall_tell_trouble(struct paxos *p);

#endif
