/*
 * Declarations that the files of engine/ share. No file outside this directory includes it.
 *
 *   engine.c         its life, events, timers
 *   output.c         passes the output of the layers on, one step at a time; applies chosen slots
 *   peers.c          frames and gossip of peers; the log for peers that are behind
 *   retention.c      keeps the log within reach of lagging peers
 *   snapshot.c       the state for peers whose missing log is trimmed
 *   lineage.c        compares their histories
 *   clock_trust.c    distrusts a wall clock that has jumped
 *   epoch_clock.c    the time by which a new epoch raises the revision
 *   distance.c       the round trip to a peer
 *   placement.c      a master that is too distant for its lease hands over
 *   capacity.c       derives the cell's capacity from the replicas' memory and disks
 *   consistency.c    compares the states of the replicas
 *   member_list.c    the members of the cell, and their addresses
 *   members.c        calls about members, and changes that the master makes by itself
 *   member_change.c  changes that operators and new replicas ask for
 *   transfer.c       moves the master to another replica, as an operator asks
 *   save_schedule.c  when the state is saved
 *   turn.c           how long the host's loop does one thing
 *   wall_clock.c     the time of day, as most replicas have it
 *
 * In health/:
 *   status.c         the answer to `chubby status`
 *   notice.c         problems that a person should look at
 *   health.c         whether this replica is healthy and ready
 *   diagnosis.c      whether the cell is committing, and why not
 *   quorum_view.c    the facts from which admin/replicas/quorum.h judges the quorum
 *   stop_wait.c      delays a shutdown while the quorum needs this replica
 */
#ifndef CHUBBY_ENGINE_ENGINE_INTERNAL_H
#define CHUBBY_ENGINE_ENGINE_INTERNAL_H

#include "base/arena.h"
#include "base/check.h"
#include "engine/clock/clock_trust.h"
#include "engine/distance.h"
#include "engine/engine.h"
#include "engine/member_list.h"
#include "engine/save_schedule.h"
#include "engine/clock/wall_clock.h"
#include "admin/replicas/quorum.h"

#define GOSSIP_EVERY_NS (500 * NS_PER_MS)
#define ENTRY_ARENA_MAX_BYTES ((size_t)4 << 20)
#define TROUBLE_BYTES 512
/* Most messages and jobs between two outputs: gossip to all peers, and what one event asks for. */
#define PEER_MESSAGES_MAX (MEMBERS_MAX + 3)
#define JOBS_MAX (MEMBERS_MAX + 3)

/* The digests of a replica's state after some slots. Each level keeps the newest slot whose number
 * can be halved that many times. Slot 0: there is none. */
#define CHECKPOINT_LEVELS 24
struct checkpoint {
	struct slot slot;
	struct digest digest;
};
struct checkpoints {
	struct checkpoint newest[CHECKPOINT_LEVELS];
};
#define TOLD_APPLIED 4 /* number of gossips in two seconds */

struct engine_peer {
	struct replica_id replica;
	bool connected;
	bool reading;          /* a job reads the log for this peer */
	bool snapshot_reading; /* a job reads a snapshot for this peer */
	bool told;             /* `gossip` came on this connection */
	bool gone;             /* gone for ever, as an operator said who finishes an upgrade */
	bool has_left;         /* it is not in the member list any more */
	int64_t heard_ns;      /* last frame; 0: never */
	int64_t returned_ns;   /* first frame after it was not alive */
	int64_t wall_unix_ms;  /* the last trusted time of its wall clock; 0: not told */
	/* When it was last admitted again by itself, with a new disk; 0: never. */
	int64_t readmitted_ns;
	struct codec_gossip gossip; /* its texts are empty: they are below */
	int64_t wall_offset_ms;     /* see wall_clock.h; known if `gossip` has a time */
	struct checkpoints checkpoints;
	struct distance distance;
	int64_t nearest_ns; /* the shortest round trip so far; 0: not measured */
	int64_t delayed_ns; /* when its gossip last arrived late; see placement.c */
	char trouble[TROUBLE_BYTES];
	char version[64];
	/* Address for clients; empty: as the configuration says. */
	char address[WIRE_ADDRESS_MAX_BYTES + 1];
	/* Address at which it was found; empty: that of the member list. */
	char found_at[WIRE_ADDRESS_MAX_BYTES + 1];
};

/* A snapshot that this replica fetches. */
struct snapshot_fetch {
	struct replica_id from;      /* 0: none */
	struct codec_snapshot about; /* id 0: the first piece has not come */
	uint64_t size_bytes;         /* taken so far */
	bool taking;                 /* the host stores a piece, perhaps of an earlier fetch */
	uint32_t piece_bytes;        /* size of the pieces that it asks for */
	int64_t began_ns;
	int64_t asked_ns;
	int64_t ask_at_ns;
	int64_t give_up_ns;
};

/* A proposal that the log refused. The texts of the entry are gone when the master hears of it,
 * except for the reason of a revocation. */
struct refusal {
	struct entry entry;
	uint8_t *reason; /* owned; the entry points to it */
	enum error error;
};

/* Chosen slots that are not applied yet: one value after the other, command by command. */
struct chosen_queue {
	uint32_t count, next, capacity;
	struct paxos_accepted *slots; /* owned; from `next` on with one reference each */
	size_t cursor;                /* position in the value of `next`; 0: not begun */
	struct value *done;           /* owned; applied, and part of the current output */
};

/* The members as they will be after a change. */
struct member_plan {
	uint32_t count;
	struct engine_member members[MEMBERS_MAX];
	bool raises_format; /* to ENGINE_FORMAT */
	/* New addresses of one member, until the change is encoded. */
	char address[WIRE_ADDRESS_MAX_BYTES + 1];
	char peer_address[WIRE_ADDRESS_MAX_BYTES + 1];
};

/* A call about members, which is answered when its change is complete. */
struct member_call {
	struct call_id call; /* 0: none */
	enum message_kind kind;
	struct replica_id replica;
	struct incarnation incarnation; /* JOIN: incarnation of the new member */
	struct slot before;             /* the change before it */
	bool answered;                  /* `reply` waits to be given out */
	struct call_id answer_to;
	struct reply reply;
	struct buffer members;         /* JOIN: part of the reply */
	char why[WIRE_TEXT_MAX_BYTES]; /* likewise */
	int64_t check_at_ns;
};

/* Most calls that wait for one transfer. */
#define TRANSFER_CALLS_MAX 8

/* The move of the master that an operator has asked for; transfer.c shows the phases. */
struct transfer {
	enum { TRANSFER_NONE, TRANSFER_CHECKING, TRANSFER_PREPARING, TRANSFER_YIELDED } phase;
	struct request request; /* for the audit log; its principal and address are owned */
	struct epoch epoch;     /* of the mastership that is to end */
	bool prepares;          /* the master gives no cache leases, because of this transfer */
	int64_t since_ns;       /* CHECKING: when it began, */
	struct slot chosen;     /* and the watermark then */
	struct replica_id successor; /* YIELDED */
	bool yield_now;              /* clients have their answers; now paxos yields */
	int64_t check_at_ns, give_up_ns;
	uint32_t call_count;
	struct call_id calls[TRANSFER_CALLS_MAX];
	uint32_t answer_count; /* these wait to be given out, all with `reply` */
	struct engine_answer answers[TRANSFER_CALLS_MAX];
	struct reply reply;
	char why[WIRE_TEXT_MAX_BYTES];
};

/* A requested shutdown; stop_wait.c shows the phases. */
struct stop_wait {
	enum stop_phase { STOP_NONE, STOP_WAITING, STOP_CLAIMED, STOP_RELEASED } phase;
	int64_t asked_ns, check_at_ns, claimed_ns, until_ns;
	bool waits_for_standbys;
	struct slot goal;        /* a peer that has this slot counts as caught up */
	char why[TROUBLE_BYTES]; /* why the shutdown is delayed; empty: it is not */
};

/* See health.c. Times are on the host's clock; 0: never. */
struct health {
	struct diagnosis_memory memory;
	int64_t disk_ns; /* this and the next: engine_disk_set() */
	bool disk_hung;
	bool partitioned;
	bool was_master;
	/* When it lost the mastership with a large open slot, the latest first, and that slot. */
	int64_t failed_ns[2];
	struct codec_health failed_slot;
	int64_t connected_ns; /* when it last heard a master, or could help to elect one */
	struct slot goal;     /* the cell's watermark at `goal_ns` */
	int64_t goal_ns;
	int64_t caught_up_ns;    /* it has applied all that was known to be chosen at that time */
	struct slot known;       /* the highest watermark that it has heard of */
	int64_t behind_since_ns; /* 0: it is not behind */
	int64_t committing_ns;   /* when it last heard the master of a committing cell */
};

/* See placement.c. */
struct placement {
	/* Since when this master has been slow while another replica is better; 0: it is not. */
	int64_t distant_since_ns, late_since_ns;
	int64_t followed_ns;  /* when this replica was last not the master */
	int64_t cell_slow_ns; /* when the cell last had no master, or a slow one */
	/* Why this replica handed over, until it recovers. */
	enum slowness { SLOWNESS_NONE, SLOWNESS_DISTANT, SLOWNESS_LATE } left_as;
	uint32_t suspect_handovers;
	struct slot applied[2]; /* sampled a lease apart, the older first */
	int64_t sampled_ns;
};

struct engine {
	struct engine_config config;
	struct cell *cell;     /* owned */
	struct paxos *paxos;   /* owned; NULL before the start */
	struct master *master; /* owned; NULL before the start, or bare */

	struct slot applied;
	struct chosen_queue chosen;
	struct entry entry; /* last applied entry, and its result */
	struct outcome outcome;
	char evicted[256];        /* see struct engine_applied */
	struct arena entry_arena; /* texts of that entry */
	struct buffer entry_bytes;
	struct epoch epoch; /* epoch of its own mastership; 0: none */
	struct replica_id told_leader;
	int64_t told_heard_ns; /* when that leader was heard, as the master knows */

	bool elected, deposed;                    /* wait for their turn */
	int64_t behind_since_ns, unread_since_ns; /* engine_set_backlog() */
	bool moved;                               /* a slot was applied since the last pause */
	bool paused;                              /* the last turn left something over */
	bool resigned;                            /* the process is about to end */
	bool stops;                               /* it prepares for that */
	int64_t prepared_at_ns;                   /* latest end of the preparation for a handover */
	bool resign_now;             /* clients have their answers; now paxos resigns */
	struct replica_id yields_to; /* likewise, paxos yields to this replica; 0: to none */
	bool vetted;
	bool diverged; /* its state differs from that of the others */
	bool outvoted; /* a majority says so */
	struct checkpoints checkpoints;
	/* `applied` at the last gossips, the oldest first. */
	struct slot told_applied[TOLD_APPLIED];
	/* When it began that states differ and no majority has one; 0: they do not. */
	int64_t split_since_ns;
	char split[TROUBLE_BYTES]; /* sentence about that; empty: nothing */
	bool storage_failed;
	/* The log is whole, and the state is still to come: engine_load_without_state(). */
	bool stateless;
	bool restart;
	char trouble[TROUBLE_BYTES]; /* why it takes no part; empty: paxos knows */
	enum wire_trouble trouble_kind, notice_kind;
	char notice[TROUBLE_BYTES];   /* set by the host; empty: nothing */
	char hidden[TROUBLE_BYTES];   /* why the others do not find it; empty: they may */
	bool majority_lost;           /* a majority of the replicas lost its memory, as they say */
	char too_far[TROUBLE_BYTES];  /* why its lease is too short for the distance; or empty */
	int64_t lease_needed_ns;      /* ... the lease that would do */
	int64_t round_trip_ns;        /* the longest one to a peer; at most the lease */
	int64_t quorum_round_trip_ns; /* to its nearest quorum; 0: not known */
	struct placement placement;
	int64_t started_ns;
	int64_t stop_at_ns;
	struct save_schedule save_schedule;
	int64_t throttled_until_ns; /* a peer is probably fetching or installing a snapshot */
	int64_t gossip_at_ns;
	enum wire_replica_state gossip_state; /* state that the others were told last */

	struct member_list member_list;
	bool members_unknown; /* the members in the stored state make no sense */
	struct member_call member_call;
	struct transfer transfer;
	struct stop_wait stop_wait;
	struct health health;
	struct wire_resources resources; /* engine_resources_set() */
	bool peers_changed;
	uint32_t peer_count;
	struct engine_peer peers[MEMBERS_MAX];
	struct wall_clock wall_clock;
	struct clock_trust clock_trust;
	/* The last command's bookmark; empty until this process has marked a slot. */
	struct wire_bookmark bookmark;
	uint64_t nonce; /* random for each start */
	struct snapshot_fetch fetch;
	int64_t state_due_ns;      /* without state: when to ask the next peer for a snapshot */
	uint32_t state_from;       /* ... index of that peer */
	int64_t no_state_since_ns; /* ... when it began that no peer has one; 0: some peer has */

	/* The output. What gathers in the arrays is given out with the next output, and dropped at
	 * the call after it. */
	struct engine_output out;
	bool given;
	bool master_given; /* the master's output was given as well */
	uint32_t note_count, note_capacity;
	struct engine_note *notes; /* owned */
	uint32_t peer_message_count;
	struct engine_peer_message peer_messages[PEER_MESSAGES_MAX];
	uint32_t job_count;
	struct engine_job jobs[JOBS_MAX];
	bool vetted_news, save, status_changed;
	uint32_t answer_capacity;
	struct engine_answer *answers; /* owned */
	uint32_t refusal_count, refusal_capacity;
	struct refusal *refusals;                          /* owned */
	struct reply not_master_replies[MESSAGE_KIND_END]; /* for each kind of request */
};

/* ---- engine.c */
struct moment engine_moment(const struct engine *e, struct engine_time at);
/* Lets the master see that its lease expired, before the lease may be won back. A master that stood
 * still counts on its session clock only the time that the lease covered, so it must read the clock
 * while the lease is over. */
void engine_observe_lease_expiry(struct engine *e, struct engine_time at);
__attribute__((format(printf, 3, 4))) void engine_note(struct engine *e, enum engine_weight weight,
						       const char *format, ...);
struct engine_peer_message *engine_peer_message(struct engine *e, struct replica_id to,
						enum engine_peer_message_kind kind);
void engine_job(struct engine *e, const struct engine_job *job);
/* Copies a text, cut to `size` with a NUL, so that it can be shown. */
void engine_keep_text(char *to, size_t size, struct bytes from);
/* Returns the incarnation of this replica's disk. */
struct incarnation engine_incarnation(const struct engine *e);
void engine_trouble_set(struct engine *e, enum wire_trouble kind, const char *trouble);

/* A message for a person, and its kind for a program. */
struct notice {
	enum wire_trouble kind;
	const char *text; /* NULL: there is nothing to report */
};

/* Returns engine_notice() with its kind. */
struct notice notice_of(const struct engine *e);
/* Lets the cache leases end, for a stop or a transfer: see engine_handover_is_prepared(). */
void engine_cache_leases_end(struct engine *e, struct engine_time at);

/* ---- output.c */
void engine_output_init(struct engine *e);
void engine_output_release(struct engine *e);

/* ---- members.c */
void members_init(struct engine *e);
void members_release(struct engine *e);
/* Reads the members that a stored cell kept. */
void members_loaded(struct engine *e);
/* Returns whether this replica, with its disk, neither is a member nor is about to be one: it was
 * removed, or replaced. */
bool members_self_removed(const struct engine *e);
/* Tells that a whole slot is applied. */
void members_applied(struct engine *e, struct slot slot, const struct value *value);
/* Returns whether no change of the members is under way. */
bool members_are_settled(const struct engine *e);
/* Answers a request of the engine's own at once. member_refuse() has the message of a refusal. */
void members_reply(struct engine *e, struct call_id call, const struct reply *r);
/* Returns whether this replica serves, and the caller may make this request of it. Otherwise the
 * call is answered. */
bool members_admit(struct engine *e, struct engine_time at, struct call_id call,
		   const struct request *r);
void members_request(struct engine *e, struct engine_time at, struct call_id call,
		     const struct request *r);
void members_call_gone(struct engine *e, struct call_id call);
/* Answers a call that waits, since another replica is or was master: what is complete by now may be
 * a change of that master, so the client has to ask again. */
void members_other_master(struct engine *e, int64_t now_ns);
void members_tick(struct engine *e, struct engine_time at);
int64_t members_next_tick(const struct engine *e);
/* Returns whether there is an answer, which is then in the output. */
bool members_answer(struct engine *e);

/* ---- member_change.c */
/* Changes the plan as the request says. EXISTS: the members are already as the request wants them.
 * Otherwise member_call.why has the reason of a refusal. */
MUST_USE enum error member_plan_change(struct engine *e, int64_t now_ns, const struct request *r,
				       struct member_plan *plan, struct replica_id *ret_who);
__attribute__((format(printf, 3, 4))) enum error member_refuse(struct engine *e, enum error error,
							       const char *format, ...);
struct engine_member *plan_find(struct member_plan *plan, struct replica_id replica);
void plan_remove(struct member_plan *plan, const struct engine_member *m);
struct incarnation incarnation_of_bytes(struct bytes b);

/* ---- transfer.c */
void transfer_release(struct transfer *t);
void transfer_request(struct engine *e, struct engine_time at, struct call_id call,
		      const struct request *r);
void transfer_call_gone(struct transfer *t, struct call_id call);
void transfer_tick(struct engine *e, struct engine_time at);
int64_t transfer_next_tick(const struct transfer *t);
/* Returns whether there are answers, which are then in the output. */
bool transfer_answers(struct transfer *t, struct engine_output *out);
/* Returns whether this replica knows a reason, beside those of paxos, not to become the master. */
bool transfer_is_declined(struct engine *e, int64_t now_ns);

/* ---- quorum_view.c */
struct quorum_view quorum_view_of(const struct engine *e, int64_t now_ns);
/* Returns the voters of a membership, as a set of the view. */
uint32_t quorum_view_voters(const struct quorum_view *view, const struct paxos_membership *m);
/* Returns the value of codec_gossip.unheard. */
uint64_t quorum_view_unheard(const struct engine *e, int64_t now_ns);
/* Refuses a change of voters after which no healthy quorum would remain. BUSY: gossip that is still
 * to come may change the answer. */
enum error quorum_view_check_change(struct engine *e, int64_t now_ns,
				    const struct paxos_membership *next);

/* ---- stop_wait.c */
bool engine_is_settling(const struct engine *e, int64_t now_ns);
void stop_wait_tick(struct engine *e, int64_t now_ns);
int64_t stop_wait_next_tick(const struct stop_wait *s);
void stop_wait_tell(const struct engine *e, const struct engine_peer *to, int64_t now_ns,
		    struct codec_gossip *g);

/* ---- peers.c */
struct engine_peer *engine_peer(struct engine *e, struct replica_id id);
/* Returns whether the peer is connected, and was heard a moment ago. */
bool engine_peer_is_alive(const struct engine_peer *p, int64_t now_ns);
/* Returns the address at which clients reach a member of the cell. */
struct bytes engine_address(const struct engine *e, const struct engine_member *m);
/* Fills in the addresses of all members, and returns their number. */
uint32_t engine_servers(const struct engine *e, struct master_server ret_servers[MEMBERS_MAX]);
/* Updates the peers after the member list changed. */
void engine_peers_update(struct engine *e);
/* Returns whether nothing should wait for the peer: it is disconnected, or has missed a gossip. */
bool engine_peer_is_absent(const struct engine *e, const struct engine_peer *p, int64_t now_ns);
void engine_gossip(struct engine *e, struct engine_time at);
void engine_serve_log(struct engine *e, const struct paxos_serve *serve);

/* ---- placement.c */
/* Judges the gossip in `p`, before distance_heard() takes it. */
void placement_heard(const struct engine *e, struct engine_peer *p, int64_t now_ns);
void placement_tell(const struct engine *e, int64_t now_ns, struct codec_gossip *g);
void placement_check(struct engine *e, struct engine_time at);

/* ---- consistency.c */
/* Tells that a whole slot is applied. */
void consistency_applied(struct engine *e, const struct value *value);
/* Adds the slot to the lineage of the state. */
void consistency_mark(struct engine *e, struct slot slot, const struct value *value);
struct codec_position consistency_position(const struct engine *e);
/* Stops this replica, and with it the cell, if that peer's state comes from another history. */
void consistency_compare_history(struct engine *e, int64_t now_ns, const struct engine_peer *p,
				 const struct codec_position *position);
void consistency_tell(struct engine *e, struct codec_gossip *g);
void consistency_heard(struct engine_peer *p, const struct codec_gossip *g);
/* Compares the digests that all replicas have told. */
void consistency_check(struct engine *e, int64_t now_ns);
/* Returns false if too many voters have older versions, which do not tell their digests. */
bool consistency_is_known(const struct engine *e);

/* ---- epoch_clock.c */
/* Returns the time for the entry that begins an epoch; 0: the entry gets none. */
int64_t epoch_clock_unix_ms(const struct engine *e, int64_t own_unix_ms);
void epoch_clock_start(struct engine *e, struct engine_time at, bool may_be_rolled_back);
/* Checks the own wall clock for a jump, and returns its time as far as that is trusted. */
int64_t epoch_clock_read(struct engine *e, struct engine_time at);
void epoch_clock_tell(struct engine *e, struct engine_time at, struct codec_gossip *g);
/* Takes the peer's time from its latest gossip. */
void epoch_clock_heard(struct engine *e, struct engine_time at, struct engine_peer *p);

/* ---- status.c */
bool state_takes_part(enum wire_replica_state state);

/* ---- health.c */
/* Called with each round of gossip. */
void health_update(struct engine *e, int64_t now_ns);
struct codec_health health_own(const struct engine *e, int64_t now_ns);
/* Called after a peer's gossip is stored. */
void health_heard(struct engine_peer *p);
void engine_diagnose(const struct engine *e, int64_t now_ns, struct diagnosis *ret_diagnosis);

/* ---- capacity.c */
/* Tells the master the capacity that a quorum supports. Called with each round of gossip. */
void capacity_update(struct engine *e, int64_t now_ns);

/* ---- notice.c */
/* Updates the notice from what the others say of themselves. */
void notice_update(struct engine *e, int64_t now_ns);

/* ---- snapshot.c */
/* Fetches a snapshot, since paxos finds that nothing else helps. */
void snapshot_wanted(struct engine *e, int64_t now_ns, struct replica_id from);
void snapshot_asked(struct engine *e, int64_t now_ns, struct engine_peer *p,
		    const struct codec_snapshot_request *q);
void snapshot_piece(struct engine *e, int64_t now_ns, struct replica_id from,
		    const struct codec_snapshot *s);
void snapshot_peer_connected(struct engine *e, int64_t now_ns, struct replica_id peer);
void snapshot_peer_lost(struct engine *e, struct replica_id peer);
void snapshot_tick(struct engine *e, int64_t now_ns);
int64_t snapshot_next_tick(const struct engine *e);

/* horizon.c: says in a gossip whether its watermark is a horizon for that peer. */
void horizon_tell(const struct engine *e, const struct engine_peer *p, int64_t now_ns,
		  struct codec_gossip *g);

#endif
