/*
 * sim: whole cells in one process and one thread, made from one seed (docs/design.md, 9).
 *
 * It is the second host of the pure libraries paxos and cell. The same seed and profile give the
 * same run, byte for byte, on every machine and in every build: all decisions use integers from
 * seeded generators, never addresses, hash order, floating point or the real clock.
 *
 * Folders
 *   world/     hosts, their disks and clocks, the network, and the faults
 *   capacity/  a writer that keeps the cell full, and the bystanders that must be served
 *   claims/    jobs that hold locks for a stated time, and their invariants
 *   lines/     apps that wait for offers of slots and jobs, and their invariants
 *   gray/      lasting gray faults, and the bystander whose progress is checked during them
 *   members/   the operator who changes the members
 *   apps/      the clients, and what they ask
 *   gateways/  gateways, ZooKeeper's clients, and what must hold of these
 *   checks/    what must hold of the replicas, and of what clients are told
 *   scenario/  the interpreter of the scripts in scenarios/
 *
 * Vocabulary
 *   world      everything of one run: the queue of events, the generators, hosts, clients, checker
 *   host       one replica: its process (paxos, cell, pending calls), its clock and its disk
 *   process    one life of a host, from start to crash; numbered
 *   spare      a host without a disk of the cell: it may join (members.h)
 *   true time  the world's time; each host sees it through a clock with its own rate and offset
 *   canon      the one history of chosen slots and applied commands, as first seen at any replica
 *
 * Invariants, checked after each step (checker.c): each slot has one value for ever, which is on a
 * majority of disks before any replica acts on it; every replica goes through the canon with equal
 * results and digests; at any true instant at most one master has a lease; a read under the lease
 * sees every command that was acknowledged before; an acknowledged command is in the canon, once;
 * locks are granted to one holder at a time, in the order of their tickets, with growing tokens;
 * each write of a counter adds one; and the invariants of paxos and cell themselves hold. At the
 * end, the world must converge (checks/convergence.h).
 */
#ifndef CHUBBY_TEST_SIM_SIM_H
#define CHUBBY_TEST_SIM_SIM_H

#include "base/arena.h"
#include "base/check.h"
#include "base/rng.h"
#include "cell/cell.h"
#include "checks/checker.h"
#include "codec/codec.h"
#include "engine/engine.h"
#include "paxos/paxos.h"
#include "world/disk.h"
#include "world/distance.h"
#include "world/work.h"

#define SIM_CLIENTS_MAX 64
#define SIM_LOCKS 4    /* "/l0".. are locked */
#define SIM_COUNTERS 3 /* "/c0".. are incremented by compare and set */
#define SIM_FILES 3    /* "/f0".. are created and deleted */
#define SIM_LANES 2    /* calls that a client may have under way: one of each kind */
#define SIM_PATH_BYTES 8
#define SIM_FAILOVERS_MAX 1024 /* measured in a run */

/* ---- profiles and options ------------------------------------------------------------------- */

/* The fault that a fleet meets: see fleet/fleet.h. */
enum sim_fleet {
	FLEET_NONE,
	FLEET_FAILOVER,
	FLEET_RESTART,
	FLEET_OUTAGE,
	FLEET_STARVED,
	FLEET_LATE,
	FLEET_DROPPED
};

/* Says what can happen in a run. Rates are in parts per million; a mean time of 0 means never. */
struct sim_profile {
	const char *name;
	uint32_t loss_ppm, duplicate_ppm, slow_ppm; /* upper bounds: each seed draws its own */
	int64_t delay_max_ns;                       /* of an ordinary message */
	int64_t slow_max_ns;                        /* of a message that is very late */
	int64_t sync_max_ns;                        /* of an ordinary write */
	int64_t crash_mean_ns, pause_mean_ns, cut_mean_ns, slow_disk_mean_ns, disk_error_mean_ns;
	int64_t resign_mean_ns, expire_mean_ns, rollback_mean_ns, restart_others_mean_ns;
	int64_t flip_mean_ns, unreadable_mean_ns, full_mean_ns, wrong_state_mean_ns,
		unreached_mean_ns, transfer_mean_ns;
	int32_t drift_ppm;         /* real bound of the clocks' rates */
	int64_t think_max_ns;      /* between two calls of a lane; 0: the default */
	uint32_t multi_ppm;        /* share of an app's actions that are a multi */
	uint32_t delete_ppm;       /* share of its actions on a lock that delete the lock's file */
	uint32_t bulk_ppm;         /* share of a client's file writes that are large */
	int64_t masterless_max_ns; /* longest time without a master; 0: no limit */
	uint32_t cut_shapes;       /* how many of the shapes in net.c are used; 0: all */
	/* Share of the crashes in which power fails: the disk is then distrusted. */
	uint32_t power_cut_ppm;
	uint32_t works_ppm;     /* share of the seeds in which the work of replicas takes time */
	uint32_t visitors;      /* at most so many; visitors.c */
	uint32_t visitor_locks; /* that each visitor takes */
	enum sim_fleet fleet;   /* the visitors are a fleet, and meet this fault */
	int64_t handshake_ns;   /* what a connection of that fleet costs its replica */
	uint32_t gateways;      /* gateways.h */
	uint32_t pending_max;   /* the master's limit of pending calls; 0: drawn from the seed */
	bool masters_only;      /* each crash hits the master, and no other host */
	bool replaces;          /* all members are replaced, one after the other: replace.c */
	bool gray;              /* lasting gray faults: gray.h */
	bool bystander;         /* they are the only faults, and progress is checked during them */
	bool neighbours;        /* bystanders and bulk clients: gateways/neighbours.c */
	bool lockers;           /* ephemeral locks: locker.h */
	bool claims;            /* locks with a time to live: claims.h */
	bool lines;             /* offers of slots and jobs: lines.h */
	bool reaper;            /* crashed apps are reported dead: reaper.h */
	bool fills;             /* a writer keeps the cell full: capacity.h */
	bool restores;          /* each seed is restored, and then waits: restored.h */
	bool restores_twice;    /* from the newer of two backups, then from the older: restored.h */
	bool ages_backup;       /* its claim clock is far ahead of zero: restored.h */
	bool guarded_writes;    /* also under locks that are lost: guarded_writes.h */
	bool tiny_limits;       /* tiny_limits.h */
	bool trims;
	bool rolls_all_back; /* rollback.h */
	bool full;           /* daemon/master and libchubby's session core as well: full.h */
	/* Clocks run beyond the bound: only what depends on no clock is checked. */
	bool leases_void;
};

const struct sim_profile *sim_profile_find(const char *name);

/* Bugs planted in the host, to show that the checker finds them: what its disk, clock and network
 * do wrong. Bugs of the code that it hosts are in mutants.txt. */
enum sim_mutant {
	MUTANT_NONE,
	MUTANT_PERSISTED_EARLY = 1, /* reports writes as durable before they are */
	MUTANT_PROMISE_FORGOTTEN,   /* a restart forgets promise and lease */
	MUTANT_NO_RESTART_WAIT,     /* a restart forgets the lease that it promised */
	/* Saved state names a slot too early, so that one is replayed twice. */
	MUTANT_STATE_AHEAD = 6,
	MUTANT_EMPTY_PROMISE,      /* promises are sent without the accepted values */
	MUTANT_ACCEPTS_LOST = 9,   /* a restart finds its promise, but not its last acceptances */
	MUTANT_WILD_CLOCK,         /* clocks run 20 % wrong */
	MUTANT_ACCEPTS_OLD,        /* acknowledges an acceptance of a ballot that has lost */
	MUTANT_COUNTS_TWICE,       /* counts an acceptance for two acceptors */
	MUTANT_LEASE_FROM_RECEIPT, /* an answer renews the lease as of the newest message */
	MUTANT_SERVES_DAMAGE,      /* sends a damaged row as if it were whole */
	MUTANT_DAMAGE_UNSEEN,      /* a start does not look for damage */
	MUTANT_COUNT,
};

const char *sim_mutant_name(enum sim_mutant m);

struct sim_origin;

struct sim_options {
	const struct sim_profile *profile;
	uint32_t replicas, clients; /* members at the beginning */
	uint32_t spares;            /* hosts that may join them; 0: the members stay */
	int64_t until_ns;
	bool draws_limits;      /* the seed may make the master's limits small */
	bool tiny_parts;        /* tiny_limits.h */
	bool distance_is_given; /* otherwise the seed decides */
	int64_t distance_ns;    /* between any two hosts, in each direction */
	int64_t lease_ns;       /* 0: as the distance needs */
	enum sim_mutant mutant;
	/* Returns whether the run continues past this violation. NULL: the first one ends it. */
	bool (*tolerates)(const char *violation);
	bool bounds; /* sim_fail_bound() fails the run; what happens in it is the same */
	bool trace;
	bool old_cell; /* an older version made the cell, so its state has no format */
	const struct sim_origin *origin; /* NULL: the cell is a new one (restored.h) */
};

/* ---- events --------------------------------------------------------------------------------- */

enum sim_event_kind {
	EVENT_MESSAGE = 1, /* host `target`, from host `source`; payload: paxos_message */
	EVENT_PEER_FRAME,  /* the same; payload: sim_peer_frame */
	EVENT_CONNECTED,   /* a connection to `source` was made */
	EVENT_STRANGER,    /* `source` connects, perhaps a replica that the target does not know */
	EVENT_TICK,
	EVENT_WORK,      /* work.h */
	EVENT_PERSISTED, /* tells the process that writes up to `number` are durable */
	EVENT_DISK,      /* the running sync ends, if `number` is still the number of its end */
	EVENT_JOB,       /* payload: engine_job */
	EVENT_SAVED,
	EVENT_MASTER_TIMERS, /* what daemon/master does by timers: expiry, ends of lock-delays */
	EVENT_REQUEST,       /* payload: sim_request */
	EVENT_REPLY,         /* client `target`; payload: sim_reply */
	EVENT_CLIENT,        /* client `target` may act */
	EVENT_START,         /* host `target` starts again */
	EVENT_RESUME,
	EVENT_HANDOVER, /* the host looks whether it may resign now */
	EVENT_STOP,     /* the end of a graceful stop */
	EVENT_FAULT,    /* `number`: enum sim_fault */
	EVENT_HEAL,     /* `number`: which cut ends */
	EVENT_CALM,     /* faults end */
	EVENT_PROBE,    /* checks every host at a random instant */
	EVENT_BACKUP,   /* restored.h */
	/* members.h */
	EVENT_OPERATOR,    /* the operator may change something */
	EVENT_MEMBER_CALL, /* the call `target` is to be repeated, if `number` is its attempt */
	EVENT_MEMBER_CALL_TO_HOST,  /* payload: sim_member_packet, as for the next event */
	EVENT_MEMBER_CALL_ANSWERED, /* of the call `target` */
	/* Host `target`: no caller waits for the answer to `number` any more. */
	EVENT_MEMBER_CALL_GONE,
	EVENT_DISK_BACK, /* host `target` gets the member's own disk back */
	/* full.h: the whole stack. The payload is a sim_packet. */
	EVENT_PACKET_TO_HOST,
	EVENT_PIPE_CLOSED, /* host `target`: the pipe `number` was closed by its app */
	EVENT_PACKET_TO_APP,
	EVENT_PIPE_LOST, /* app `target` */
	EVENT_ANSWER,
	EVENT_APP_TICK,
	EVENT_APP_ACT,     /* the app may act */
	EVENT_WATCHER_ACT, /* watcher.h */
	EVENT_CACHER_ACT,  /* cacher.h */
	EVENT_LOCKER_ACT,  /* locker.h */
	EVENT_APP_START,   /* the next life of app `target` */
	EVENT_APP_RESUME,  /* its pause ends */
	EVENT_EXODUS,      /* many apps vanish at once */
	EVENT_STORAGE,     /* payload: app_write */
	/* gateways.h. The payload of bytes is a sim_packet, whose `pipe` names the connection. */
	EVENT_BYTES_TO_GATEWAY, /* app `target` */
	EVENT_BYTES_TO_ZK_CLIENT,
	EVENT_ZK_CLIENT, /* the client `target` may act */
	EVENT_FLEET,     /* fleet.h */
	EVENT_RACE,      /* app `target`, link `number`: racing.h */
};

struct sim_event {
	int64_t at_ns;
	uint64_t sequence; /* events of one instant happen in the order in which they were made */
	enum sim_event_kind kind;
	uint32_t target, source;
	uint32_t process; /* the life of the target that it is meant for; 0: any */
	uint64_t number;
	void *payload; /* owned */
};

struct sim_queue {
	struct sim_event *heap; /* owned; the earliest first */
	uint32_t count, capacity;
	uint64_t sequence;
};

/* ---- clocks --------------------------------------------------------------------------------- */

struct sim_clock {
	int64_t base_true_ns, base_local_ns;
	int32_t rate_ppm; /* how much too fast */
};

int64_t sim_clock_local(const struct sim_clock *c, int64_t true_ns);
/* Returns the first true instant at which the clock shows at least `local_ns`. */
int64_t sim_clock_true(const struct sim_clock *c, int64_t local_ns);
void sim_clock_change_rate(struct sim_clock *c, int64_t true_ns, int32_t rate_ppm);

/* ---- hosts ---------------------------------------------------------------------------------- */

struct sim_request {
	uint32_t client, lane;
	uint64_t attempt; /* unique in the world */
	bool read;        /* a leased read of entry.acquire.instance or the path */
	/* Newest revision that was acknowledged anywhere before this request began. */
	uint64_t acked_revision;
	struct entry entry; /* bytes point into the fields below */
	char path[SIM_PATH_BYTES];
	uint8_t contents[8];
	uint32_t path_size, contents_size;
	uint32_t bulk_size; /* not 0: the contents are so many zeros */
};

struct sim_reply {
	uint32_t client, lane;
	uint64_t attempt, number;
	struct session_id session;
	enum error error; /* OK: `result` is the command's */
	struct result result;
	struct replica_id leader;
	/* reads */
	bool read, holds, waits;
	uint64_t generation, counter;
};

struct sim_pending {
	uint64_t origin_number;
	struct sim_request request;
};

enum sim_host_state { HOST_DOWN, HOST_UP, HOST_PAUSED };

struct host {
	struct world *world;
	struct replica_id id;
	char address[8];
	uint32_t index;
	enum sim_host_state state;
	uint32_t process;
	struct sim_clock clock;
	struct sim_disk disk;
	uint64_t peak_chosen;         /* the highest watermark that it has ever had */
	int64_t started_ns;           /* start of its process */
	int64_t resumed_ns;           /* end of its last pause */
	bool spare;                   /* has no disk, so it cannot start */
	struct sim_disk removed_disk; /* the disk that was taken out last */
	bool removed_disk_lost;       /* its memory was already known as lost then */
	bool swapped;                 /* a disk of a former life is plugged in, for a while */
	uint32_t peers;               /* bits of the hosts that its engine speaks with */
	int64_t tick_at_ns;           /* true time of the tick that is in the queue */
	/* Its disk went back in time: it may, and must, find its memory lost. */
	bool rolled_back;
	/* Its disk could not be read when it started: its memory is lost for this life. */
	bool unread;
	bool resigned, stopping;
	bool storage_failed;
	bool stands_back; /* this life follows a storage error */
	int64_t wall_offset_ms;
	int64_t wall_latest_ms;   /* the latest time that its wall clock ever showed */
	uint64_t newest_sequence; /* newest one that it sent as a master; for a mutant */
	/* unreached.c: true times */
	int64_t unreached_until_ns; /* no client reaches it until then */
	int64_t serves_since_ns;    /* since when it serves as the master */
	int64_t searched_ns;        /* since when, besides, clients search for a master elsewhere */
	int64_t wanted_ns;          /* likewise for clients without a session */
	int64_t asked_ns, asked_until_ns; /* by a misconfigured client */
	/* wrong_state.c */
	bool wrong;             /* its state may be wrong, in memory or on its disk, */
	struct slot wrong_slot; /* since that slot */
	/* Since when it serves although a majority could tell; 0: it does not. */
	int64_t wrong_serving_ns;
	int64_t handshakes_until_ns; /* fleet.c: it is busy with handshakes until then */
	bool gives_up;               /* its next life begins without its state */
	struct sim_memory memory;
	struct sim_horizon horizon;

	/* The process; gone after a crash. */
	int64_t granted_until_ns; /* the end of its extended grants, on its own clock */
	struct engine *engine;    /* owned */
	struct paxos *paxos;      /* owned by the engine, as is the cell */
	struct cell *cell;
	struct slot applied;      /* as the engine reports it; after a crash, its last report */
	struct revision revision; /* after the last command that it applied */
	struct epoch epoch;       /* of its own mastership, once that entry is applied; 0: none */
	struct sim_image *image;  /* owned; the snapshot that it reads for others */
	struct sim_receipt *receipt; /* owned; what it received of another replica's snapshot */
	uint64_t next_origin;
	struct sim_pending *pending; /* owned; in order of proposal */
	uint32_t pending_count, pending_capacity;
	struct sim_event *backlog; /* owned; events that came while it was paused */
	uint32_t backlog_count, backlog_capacity;
	struct sim_server *server; /* owned; full profiles only */
	struct sim_work work;
};

void sim_host_init(struct host *h, struct world *w, uint32_t index);
void sim_host_release(struct host *h);
void sim_host_start(struct host *h);
void sim_host_crash(struct host *h);
/* Handles an event for a living process, at once or later; takes the payload. */
void sim_host_event(struct host *h, struct sim_event *e);
/* Handles the event when its turn has come. */
void sim_host_handle(struct host *h, struct sim_event *e);
void sim_host_resume(struct host *h);
void sim_host_resign(struct host *h);
/* Begins a planned stop: the host resigns when the cache leases of its clients are over. */
void sim_host_hand_over(struct host *h);
/* Handles EVENT_HANDOVER. */
void sim_host_handover_check(struct host *h);
void sim_host_storage_failed(struct host *h);
/* Replaces its disk by an empty one. */
void sim_host_blank(struct host *h);
/* Takes its disk out and keeps it as `removed_disk`; the host is then a spare. */
void sim_host_take_out(struct host *h);
/* Exchanges its disk for the one that was removed; the host must be down. */
void sim_host_swap(struct host *h);
/* Gives a spare a disk of its own, with what the master told it about the cell, and starts it. */
void sim_host_join(struct host *h, const struct reply *r, struct incarnation life);
/* Sets its saved state back to what genesis wrote; the log has the rest. */
void sim_host_state_reset(struct host *h);
int64_t sim_host_now(const struct host *h);
/* Returns true while it may answer reads: it leads, its epoch is applied, its lease runs. */
bool sim_host_serves(const struct host *h);
bool sim_host_leased(const struct host *h);

struct engine_time sim_host_time(const struct host *h);
/* Do what the engine asks for, after each event, and the checks that follow every step. */
void sim_host_outputs(struct host *h);
void sim_host_drain(struct host *h);
/* Does what one output asks for. */
void sim_host_carry_out(struct host *h, const struct engine_output *out);
/* Called when nothing is left to do until the next tick. */
void sim_host_idle(struct host *h);
/* Restarts the host, since its next life is to install a snapshot that is ready. */
void sim_host_restart(struct host *h);

/* snapshot.c: does what the thread for snapshots does. */
struct engine_job *sim_job_copy(const struct engine_job *job);
void sim_snapshot_read(struct host *h, const struct engine_job *job);
void sim_snapshot_take(struct host *h, const struct engine_job *job);
/* Installs a snapshot that is ready, before a life begins. */
void sim_snapshot_install(struct host *h);
/* Releases what the process had in memory. */
void sim_snapshot_release(struct host *h);

/* host_serve.c: the calls of clients. */
void sim_serve_request(struct host *h, const struct sim_request *r);
void sim_serve_applied(struct host *h, const struct entry *e, const struct outcome *o);
void sim_serve_deposed(struct host *h);
void sim_serve_timers(struct host *h);
/* Proposes an entry of the master itself, bound to its epoch. */
void sim_serve_propose(struct host *h, struct entry *e);
/* mutant.c: changes passing messages, as the planted bug wants it. */
void sim_mutate_sent(struct host *h, struct paxos_message *m);
void sim_mutate_received(struct host *h, uint32_t source, struct paxos_message *m);

/* ---- network -------------------------------------------------------------------------------- */

/* A lasting delay that a scenario has set. */
struct sim_slowness {
	uint32_t hosts;      /* bits */
	bool follows_master; /* it affects whichever host is master instead */
	int64_t delay_ns, since_ns;
};

struct sim_net {
	uint32_t loss_ppm, duplicate_ppm, slow_ppm;
	uint16_t cut[MEMBERS_MAX][MEMBERS_MAX]; /* [from][to]: how many cuts block the link */
	uint64_t cuts;
	uint32_t thin; /* bits of the hosts whose links a scenario has limited */
	struct sim_slowness congested, starved;
	/* When each connection has sent all that it was given: [from][to][is bulk]. */
	int64_t free_ns[MEMBERS_MAX][MEMBERS_MAX][2];
	int64_t part_ns[MEMBERS_MAX][MEMBERS_MAX]; /* when the latest tiny part arrives */
};

/* Queues a message on a link that takes byte_ns per byte. Returns the time until it is sent. */
int64_t sim_net_queue(struct host *from, struct host *to, bool is_bulk, size_t size_bytes,
		      int64_t byte_ns);
void sim_net_send(struct host *from, struct replica_id to, const struct paxos_message *m,
		  bool is_long);
struct sim_peer_frame {
	struct codec_frame frame;
	struct arena arena;
	struct buffer bytes; /* both hold what the frame points to */
};
void sim_peer_frame_free(struct sim_peer_frame *l);
void sim_net_send_peer_message(struct host *from, const struct engine_peer_message *l);
void sim_net_started(struct host *h);
/* Tells that its engine speaks with other replicas than before. */
void sim_net_peers_changed(struct host *h);
void sim_net_stranger(struct host *h, struct host *caller);
void sim_net_fault(struct world *w);
void sim_net_heal(struct world *w, uint64_t cut);
void sim_net_calm(struct world *w);
void sim_net_to_host(struct world *w, uint32_t target, const struct sim_request *r);
void sim_net_to_client(struct world *w, const struct sim_reply *r);
struct paxos_message *sim_message_copy(const struct paxos_message *m);
/* Returns when an ordinary message that is sent now arrives. The ends are the indexes of two hosts,
 * or of a host and a client. */
int64_t sim_net_arrival(struct world *w, uint32_t from, uint32_t to);

/* ---- clients -------------------------------------------------------------------------------- */

enum sim_goal {
	GOAL_NONE,
	GOAL_SESSION,
	GOAL_OPEN,
	GOAL_ACQUIRE,
	GOAL_RELEASE,
	GOAL_CANCEL,
	GOAL_POLL,
	GOAL_END,
	GOAL_FILE_CREATE,
	GOAL_FILE_DELETE,
	GOAL_FILE_WRITE,
	GOAL_COUNTER_OPEN,
	GOAL_COUNTER_READ,
	GOAL_COUNTER_WRITE,
};

struct sim_lane {
	enum sim_goal goal; /* NONE: no call is under way */
	struct sim_request request;
	int64_t retry_at_ns;
	int64_t next_ns; /* when the next call may begin */
};

struct sim_client {
	uint32_t index;
	struct session_id session; /* 0: none yet */
	uint64_t next_number;
	uint32_t target;
	struct sim_lane lanes[SIM_LANES];
	uint64_t lock_instance[SIM_LOCKS];
	uint64_t counter_instance[SIM_COUNTERS];
	uint64_t file_instance[SIM_FILES];
	uint32_t lock; /* the one that it holds or waits for */
	bool holds, waits;
	struct revision ticket;
	uint32_t polls;
	uint32_t counter;
	uint64_t counter_value, counter_generation;
	bool counter_read;
};

void sim_client_init(struct world *w, uint32_t index);
void sim_client_act(struct world *w, uint32_t index);
void sim_client_reply(struct world *w, const struct sim_reply *r);
bool sim_client_idle(const struct sim_client *c);
/* client_calls.c: chooses what a call asks, and applies what its answer changes. */
void sim_call_choose(struct world *w, struct sim_client *c, uint32_t lane);
void sim_call_done(struct world *w, struct sim_client *c, uint32_t lane, const struct sim_reply *r);

/* ---- the world ------------------------------------------------------------------------------ */

struct world {
	const struct sim_options *options;
	struct sim_options stretched; /* what `options` points to in the run of a seed */
	struct sim_distance distance;
	int64_t keep_slots; /* most slots that a log keeps below its state; -1: it keeps all */
	uint64_t seed;
	int64_t now_ns;
	bool calm;    /* no further faults */
	bool changes; /* there are spares, and members change */
	bool works;   /* the work of replicas takes time (work.h) */
	struct sim_queue queue;
	struct rng net_rng, disk_rng, fault_rng, client_rng, host_rng, member_rng, backup_rng,
		work_rng, watch_rng, cache_rng;
	struct master_limits limits;
	struct master_watch_limits watch_limits;
	struct master_cache_limits cache_limits;
	uint32_t batch_max;
	uint32_t visits_max, part_bytes, chunk_bytes; /* tiny_limits.h; 0: as usual */
	int64_t cache_terms_ns[MEMBERS_MAX];          /* length of the cache leases of each host */
	uint32_t cachers_ppm;                         /* share of the lives of apps that cache */
	uint32_t host_count;                          /* the first members, then spares */
	struct host hosts[MEMBERS_MAX];
	struct sim_members *members; /* owned; members.h */
	struct sim_state backup;     /* slot 0: no backup was taken */
	struct sim_state older_backup;
	struct sim_net net;
	struct sim_client clients[SIM_CLIENTS_MAX];
	uint64_t attempts;
	struct checker *checker;       /* owned */
	struct sim_apps *apps;         /* owned; full profiles only, in place of clients */
	struct sim_gateways *gateways; /* owned; NULL: the profile has none */
	struct sim_capacity *capacity; /* owned; likewise */
	struct sim_gray *gray;         /* owned; likewise */
	struct sim_claims *claims;     /* owned; likewise */
	struct sim_lines *lines;       /* owned; likewise */
	struct sim_reaper *reaper;     /* owned; likewise */
	struct sim_scenario *scenario; /* borrowed; NULL: the seed alone decides */
	uint64_t trace_hash, steps, elections, snapshots;
	int64_t wall_earliest_ms; /* the earliest time that any wall clock showed */
	/* rollback.h; borrowed while its faults last */
	struct sim_rollback *rollback;
	int64_t wall_error_ms;
	struct slot served_slot; /* the last one that a master has applied under its lease */
	/* Times without a master, from a crash of the serving one to the next one's epoch. */
	int64_t served_ns;           /* when a master was last seen */
	int64_t elected_ns;          /* when one was last elected */
	int64_t excused_ns;          /* when there was last a reason to have none */
	int64_t masterless_ns;       /* when there had last been none for a second */
	int64_t young_ns;            /* when one served last that had started shortly before */
	int64_t masterless_since_ns; /* 0: there is a master, or none crashed */
	uint32_t failover_count;
	int64_t failover_ns[SIM_FAILOVERS_MAX];
	uint32_t wrong_states; /* states that became wrong */
	/* Lost memories that no running replica could detect; the first ends the run. */
	uint32_t undetectable;
	uint32_t tolerated; /* violations that did not end the run */
	/* convergence.h */
	int64_t overtime_ns; /* since the end of the workload */
	bool is_pending;
	bool failed;
	char failure[512];
};

/* Runs a seed to its end or first violation. The caller gives it to sim_world_release(). */
void sim_world_run(struct world *w, const struct sim_options *options, uint64_t seed);
/* Do the same by hand: make a world before its first event; handle the next event, or return false
 * if it is later than `limit_ns`. */
void sim_world_begin(struct world *w, const struct sim_options *options, uint64_t seed);
bool sim_world_step(struct world *w, int64_t limit_ns);
/* Makes a world as sim_world_run() does, with its faults scheduled. */
void sim_world_prepare(struct world *w, const struct sim_options *options, uint64_t seed);
/* Stops the faults now; the workload then ends at `options->until_ns`. */
void sim_world_calm_schedule(struct world *w);
void sim_world_release(struct world *w);

/* Queues an event; takes the payload. */
void sim_push(struct world *w, const struct sim_event *e);
bool sim_pop(struct world *w, struct sim_event *ret_event);
void sim_event_release(struct sim_event *e);

/* Adds numbers to the trace hash. */
void sim_hash(struct world *w, uint64_t a, uint64_t b, uint64_t c);
/* Prints a line about what happens, with --trace. */
__attribute__((format(printf, 2, 3))) void sim_trace(struct world *w, const char *format, ...);
/* Reports that an invariant does not hold: the first report is kept and ends the run, unless the
 * options tolerate it. */
__attribute__((format(printf, 2, 3))) void sim_fail(struct world *w, const char *format, ...);
/* Does the same for a bound on latency, cost or fairness, but only with --bounds: correct code
 * exceeds such a bound in rare seeds. */
#define sim_fail_bound(w, ...) ((w)->options->bounds ? sim_fail(w, __VA_ARGS__) : (void)0)

/* faults.c */
void sim_faults_schedule(struct world *w);
void sim_fault(struct world *w, uint64_t fault);
void sim_faults_calm(struct world *w);
/* Tells that a process has ended as planned; it starts again later. */
void sim_fault_stopped(struct world *w, struct host *h);
void sim_fault_clock(struct world *w, struct host *h);

static inline struct host *sim_host(struct world *w, struct replica_id id)
{
	CHECK(id.n >= 1 && id.n <= w->host_count);
	return &w->hosts[id.n - 1];
}

#endif
