/*
 * What the files of this layer share.
 *
 *   zookeeper.c  the loop over the session core's actions and over what is due
 *   root.c       opens the root, follows its feed, and says whether clients are served
 *   private_root.c   keeps other principals of the cell out of the root
 *   client.c     a connection: frames in, bytes out, and its end
 *   memory.c     delays large reads, or disconnects clients, when their memory is scarce (G14)
 *   renewals.c   the guests' leases (G1, G2, G8)
 *   presence.c   closes connections whose visit is over, or cannot begin (G3)
 *   order.c      when a request begins, and what becomes of its answer (G4, G10, G11)
 *   turns.c      whose call begins next, and how many bytes are in flight (G11)
 *   batches.c    lets the changes of many clients leave together (G12)
 *   greeting.c   the first frame, and who the client is
 *   login.c      its SASL login
 *   admission.c  whether its address may begin another session (G13)
 *   reads.c, writes.c, watch_requests.c, count_all.c   what each opcode asks and answers
 *   snapshots.c  reads that exceed one message
 *   large_writes.c   sends a change in parts
 *   watches.c    who watches which path, and the events
 *   resync.c  restores the watches after a gap in the feed (G9)
 *   words.c      the four-letter words
 *   limits.c     logs which limit has refused a request
 */
#ifndef CHUBBY_ZOOKEEPER_INTERNAL_H
#define CHUBBY_ZOOKEEPER_INTERNAL_H

#include "zookeeper/protocol/flow/leases.h"
#include "zookeeper/protocol/memory.h"
#include "zookeeper/protocol/records/records.h"
#include "zookeeper/protocol/turns.h"
#include "zookeeper/protocol/snapshots.h"
#include "zookeeper/protocol/watches.h"
#include "zookeeper/protocol/zookeeper.h"

#include "base/table.h"
#include "base/timers.h"

#include <utlist.h>

#define ZK_SLACK_NS NS_PER_S /* by which a guest's lease exceeds its client's timeout */
#define ZK_LONG_AGO_NS (INT64_MIN / 2)

/* A client is in each of these lists at most once. */
enum zk_list {
	ZK_ALL,
	ZK_AWAKE,    /* a request of it may be able to begin */
	ZK_IN_LINE,  /* its next request is small, and waits for its turn */
	ZK_BATCHED,  /* its next request is a change that waits for those of others */
	ZK_WRITING,  /* changes of it are under way */
	ZK_EXPECTED, /* they were answered a moment ago */
	ZK_DUE,      /* it waits for the next Renew */
	ZK_DUMPING,  /* it has sent the word dump, and waits for the master's list */
	ZK_READY,    /* the host has to look at it */
	ZK_LIST_COUNT,
};

struct zk_link {
	struct zk_link *prev, *next; /* prev is NULL outside the list */
	struct zookeeper_client *client;
};

enum zk_way {
	ZK_UNREAD, /* its record is read when all earlier requests have begun */
	ZK_LOCAL,  /* the gateway answers it, after all earlier ones */
	ZK_VISIT,
	ZK_LOOK,
	ZK_CHANGE,
};

struct zk_request;

/*
 * Answers a request; `r` is NULL for a local one. Returns false if it has prepared a further step
 * instead. The request is the oldest one of its client.
 */
typedef bool zk_finish(struct zookeeper_client *c, struct zk_request *q, const struct reply *r);
/* Reads the record, and sets `way`, `finish` and what the call needs. An error is the answer. */
typedef enum zk_error zk_plan(struct zookeeper_client *c, struct zk_request *q,
			      struct zk_reader *record);

struct zk_large_write {
	struct bytes packed;
	struct change_part part; /* the current one */
	zk_finish *finish;       /* of the whole request */
};

struct zk_request {
	struct zk_request *prev, *next;
	struct zookeeper_client *client; /* NULL: it is gone, and the call is not done yet */
	int64_t arrived_ns;
	int32_t xid, opcode;
	enum zk_way way;
	zk_finish *finish;
	enum zk_error error; /* found by the gateway; in a multi, of the part `failed_part` */
	uint32_t failed_part;
	bool has_steps; /* no later request begins before this one is answered */
	bool is_greeting, begins_session;
	bool is_internal; /* the gateway has made it, and the client gets no answer */
	bool watches;
	bool needs_snapshot; /* its items or their result exceed one message */
	bool is_harmful;     /* its client is gone, and its call must not be sent again */

	uint64_t call; /* 0: none is under way */
	uint64_t ordinal;
	size_t room_bytes; /* that its call and the answer may need */
	uint32_t count;    /* of `ops` or `items` */
	struct znode_op *ops;
	struct wire_look_item *items;
	uint32_t part_count;
	int8_t *parts; /* the opcode of each part of a multi */
	struct bytes identities;
	struct arena arena; /* has those four */

	/* The progress of a request with steps. */
	struct zk_large_write *large_write; /* in the arena; NULL: it is sent whole */
	struct zk_reader rest;
	int64_t since_zxid;
	uint32_t list, left, step_most;
	uint64_t total;
	struct buffer paths;

	struct zk_lane_charge charge;
	size_t reserved_bytes;     /* for its answer, in memory.c */
	uint32_t shortfalls;       /* how often the answer did not fit into its room */
	struct zk_request *sharer; /* the next request that gets the answer to the same call */

	size_t held_bytes; /* as its client counts it */
	size_t frame_bytes;
	uint8_t frame[];
};

struct zookeeper_client {
	struct zookeeper *z;
	void *context;
	struct zk_link links[ZK_LIST_COUNT];
	enum zookeeper_end end;
	char *why;     /* owned */
	char *address; /* owned */
	uint16_t port;
	bool has_begun; /* its first frame has come */
	bool has_word;  /* it has sent a four-letter word instead, and ends after the answer */
	bool closes;    /* it has asked to end its guest */
	struct buffer identities;
	enum zk_login { ZK_LOGIN_NONE, ZK_LOGIN_CHALLENGED, ZK_LOGIN_DONE } login;
	uint8_t nonce[SASL_NONCE_BYTES];

	struct zk_admission *admission; /* owned; NULL: its session does not count */
	struct wire_guest guest;
	uint8_t password[GUEST_PASSWORD_BYTES];
	uint64_t ordinal;
	int64_t timeout_ns;
	int64_t asked_ns,
		renewed_ns; /* the dates of its latest Renew, and its latest answered one */
	int64_t heard_ns;
	int64_t waits_ns;        /* since when it needs a Renew; TIME_NEVER: it needs none */
	UT_hash_handle by_visit; /* it is in the table as soon as it has a guest */
	uint32_t renewal_place;  /* in the Renew that is under way, from 1; 0: none */
	struct timer timer;

	struct buffer in; /* the beginning of a frame */
	struct buffer out;
	size_t sent_bytes; /* of `out` */
	int64_t moved_ns;  /* when `out` was empty last, or became shorter */

	struct zk_request *requests; /* owned, oldest first */
	struct zk_request *unbegun;  /* the first one that has not begun */
	uint32_t request_count, call_count;
	bool repeats; /* an answer was of no use: when all calls are done, they begin again */
	size_t request_bytes;
	int64_t batch_ns; /* since when it is in its list of batches.c */
	struct zk_turn turn;

	struct zk_snapshot_reader *reader; /* owned; NULL: it has no snapshot read */

	struct zk_watch *watches; /* owned */
	uint32_t watch_count;
	size_t watch_bytes;
	struct zk_request *resync; /* its first request while its watches are restored, or NULL */
	uint64_t told_event;       /* number of the last event that it got */
	uint64_t frames_received, frames_sent;
	size_t counted_bytes; /* its share of the figure `buffered_bytes` */
	size_t output_bytes;  /* the part of that which it frees by reading */
};

struct zk_root {
	enum zk_step {
		ZK_STEP_OPEN,
		ZK_STEP_WATCH,
		ZK_STEP_LOOK,
		ZK_STEP_VISIT,
		ZK_STEP_MAKE,
		ZK_STEP_LEAVE,
	} step;
	int64_t step_ns;        /* when the step is taken; TIME_NEVER: none is due */
	bool is_asking;         /* the step is under way */
	bool was_refused;       /* the last attempt to make nodes */
	uint64_t handle_number; /* each attempt to open has another */
	uint8_t handle[WIRE_HANDLE_MAX_BYTES];
	size_t handle_bytes;
	struct wire_look_item items[4];
	struct znode_op ops[3];
	uint32_t missing_count; /* of `ops` */
	struct wire_guest guest;
	uint8_t password[GUEST_PASSWORD_BYTES];
	uint64_t told_revision;  /* the feed has delivered all changes up to this one */
	uint64_t entry_revision; /* of the latest event */
	/* The events of that revision that were handled, and that came on the current link. */
	uint32_t handled_count, link_count;
	enum error trouble;
	char trouble_text[1024];
};

struct zk_private_root {
	enum { ZK_PRIVATE_FIRST, ZK_PRIVATE_OPEN, ZK_PRIVATE_SET, ZK_PRIVATE_LAST } stage;
	uint64_t acl_generation;
	char cause[512]; /* of the cell's refusal to change the ACLs */
	char warning[2048];
};

struct zk_renewal {
	uint64_t call;
	bool is_under_way, is_withdrawn;
	bool is_owed;       /* to a new master, which counts gateways, even without guests */
	bool may_backdate;  /* the master supports it */
	bool checks_all;    /* the link is new, so the ends of visits may have gone unreported */
	int64_t latency_ns; /* of the last Renew */
	int64_t at_ns; /* when it was sent; if none is under way, the earliest time of the next */
	uint32_t count;
	struct wire_guest guests[GUESTS_RENEWED_MAX];
	struct zookeeper_client *clients[GUESTS_RENEWED_MAX]; /* NULL: it is gone */
};

struct zk_presence {
	struct zookeeper_client *visitors; /* by visit */
	int64_t gives_up_ns; /* when the search for a master fails; TIME_NEVER: none runs */
	bool is_partitioned;
};

struct zookeeper {
	struct zookeeper_config config;
	struct zookeeper_figures *figures;
	struct session *session;
	enum zookeeper_state state;
	int64_t now_ns;
	uint64_t zxid;
	uint64_t znode_count;          /* of the cell, as the last Renew said */
	bool takes_parts;              /* likewise */
	struct wire_ensemble ensemble; /* likewise */
	struct zk_link *lists[ZK_LIST_COUNT];
	uint32_t list_counts[ZK_LIST_COUNT];
	struct timers timers;
	struct zk_root root;
	struct zk_private_root private_root;
	struct zk_renewal renewal;
	struct zk_presence presence;

	struct zk_origin *origins; /* owned: the addresses whose sessions count */
	struct timers abandoned;   /* owns the admissions of sessions that were not closed */
	uint32_t address_sessions_max;

	uint32_t call_count; /* of clients */
	size_t room_bytes;
	struct zk_turns turns;
	struct zk_memory memory;
	struct zk_request *orphans; /* owned: calls of clients that are gone */
	bool has_new_orphans;
	struct buffer rights; /* of the ACL that is being read */

	struct zk_path *paths;    /* owned: those that are watched */
	struct zk_watch *watches; /* all of them, by client, path and kind */
	uint64_t recursive_count;
	uint32_t recursive_of_size[ZNODE_PATH_MAX_BYTES + 1]; /* by the size of their paths */
	uint64_t event_number;

	struct zk_snapshots snapshots;

	struct wire_look_item dump_item;
	bool is_dumping;
};

/* ---- zookeeper.c ---- */
/* Begins a call with the root's handle. Its answer comes with `context`. */
uint64_t zk_call(struct zookeeper *z, struct request *r, void *context);

/* ---- root.c ---- */
void zk_root_run(struct zookeeper *z);
void zk_root_answered(struct zookeeper *z, const struct reply *r);
void zk_root_told(struct zookeeper *z, const struct wire_event *e, enum error reason);
/* Takes the events of one message. */
void zk_root_fed(struct zookeeper *z, const struct reply *r);
/* Takes the layer out of SERVING, and ends its clients. */
__attribute__((format(printf, 4, 5))) void zk_root_stop(struct zookeeper *z,
							enum zookeeper_state state, enum error why,
							const char *format, ...);
/* Whether clients may neither make nor delete the node. */
bool zk_root_reserves(struct bytes path, enum znode_op_kind kind);

/* ---- private_root.c ---- */
/* Adds the ACLs to the root's Open. Returns true if it has prepared another call instead. */
bool zk_private_root_prepare(const struct zookeeper *z, struct request *r);
/* Returns true if it has consumed the answer: the step is repeated, or the layer is REFUSED. */
bool zk_private_root_answered(struct zookeeper *z, const struct reply *r);

/* ---- client.c ---- */
void zk_list_add(struct zookeeper_client *c, enum zk_list list);
void zk_list_remove(struct zookeeper_client *c, enum zk_list list);
struct zookeeper_client *zk_list_first(const struct zookeeper *z, enum zk_list list);
/* Marks the client for its host to close; the first reason stays. Nothing is freed. */
void zk_client_end(struct zookeeper_client *c, enum zookeeper_end end, struct bytes why);
/* Whether so much is unsent that no further request of the client begins. */
bool zk_client_is_behind(const struct zookeeper_client *c);
void zk_client_due(struct zookeeper_client *c);

/* A frame for a client. Between the two calls nothing else may be written to that client. */
struct zk_frame {
	struct zk_writer w;
	size_t place;
};
struct zk_frame zk_frame_begin(struct zookeeper_client *c);
struct zk_frame zk_answer_begin(struct zookeeper_client *c, const struct zk_request *q,
				enum zk_error error);
/* Both return true, as a zk_finish does that is done. */
bool zk_frame_end(struct zookeeper_client *c, struct zk_frame *f);
bool zk_answer(struct zookeeper_client *c, const struct zk_request *q, enum zk_error error);

/* ---- order.c ---- */
void zk_request_arrived(struct zookeeper_client *c, struct bytes frame);
/* Puts an internal request with steps before all others. The caller plans it. */
struct zk_request *zk_request_prepend(struct zookeeper_client *c);
/* Returns zeroed memory that lives as long as the request. */
void *zk_request_alloc(struct zk_request *q, size_t count, size_t size_bytes);
struct bytes zk_request_copy(struct zk_request *q, struct bytes b);
void zk_requests_run(struct zookeeper *z);
void zk_request_answered(struct zookeeper *z, struct zk_request *q, const struct reply *r);
/* Answers the client's oldest request with the result of a snapshot read. */
void zk_request_assembled(struct zookeeper_client *c, const struct reply *r);
void zk_requests_drop(struct zookeeper_client *c);
void zk_orphans_free(struct zookeeper *z);
/* Plans a request that needs no call. */
enum zk_error zk_plan_local(struct zk_request *q, zk_finish *finish);

/* ---- batches.c ---- */
/* The client's only request is a change that may begin. */
void zk_batch_join(struct zookeeper_client *c);
void zk_batch_writes(struct zookeeper_client *c);
/* The last of the client's changes is done. */
void zk_batch_answered(struct zookeeper_client *c);
void zk_batch_leave(struct zookeeper_client *c);
/* Puts the clients of the batch in line, if it is due. */
void zk_batch_run(struct zookeeper *z);
int64_t zk_batch_next_tick(const struct zookeeper *z);

/* ---- greeting.c ---- */
void zk_visit_call(struct zookeeper_client *c, struct zk_request *q, struct request *ret_call);
zk_plan zk_plan_greeting, zk_plan_auth, zk_plan_who_am_i, zk_plan_ping;
/* Returns NULL, or the reason for which the caller must end the client. */
const char *zk_identity_add(struct zookeeper_client *c, const char *scheme, struct bytes id);
/* Refuses an ACL that needs a feature which this gateway or its cell lacks. */
enum zk_error zk_acl_admit(struct zookeeper_client *c, struct bytes rights, struct bytes path);

/* ---- login.c ---- */
zk_plan zk_plan_sasl;
/* Gives the host the reason for a refusal, for which the protocol has no room. */
void zk_refusal_note(const struct zookeeper_client *c, const char *why, struct bytes path);

/* ---- admission.c ---- */
/* Counts a new session for the client's address, or ends the client. */
void zk_admission_ask(struct zookeeper_client *c, int64_t lease_ns);
/* The client is being freed. */
void zk_admission_leave(struct zookeeper_client *c);
void zk_admissions_expire(struct zookeeper *z, int64_t now_ns);

/* ---- reads.c, writes.c, watch_requests.c, count_all.c ---- */
/* Whether a znode can have the path. */
bool zk_path_fits(struct bytes path, bool numbered);
/* A step of a long read takes no further path at this total, so that it fits into one request. */
#define ZK_STEP_PATHS_BYTES ((size_t)960 << 10)
/* Plans a Look with `count` empty items. */
void zk_plan_look(struct zk_request *q, uint32_t count, zk_finish *finish);
bool zk_may(const struct zookeeper_client *c, struct bytes rights, unsigned wanted);
/* Sets the watch that a read asks for, given the node that it has found. */
void zk_read_watch(struct zookeeper_client *c, const struct zk_request *q,
		   const struct znode_view *v);
/* Takes the first name off the `names` of a view. */
bool zk_name_next(struct bytes *names, struct bytes *ret_name);
zk_plan zk_plan_read, zk_plan_multi_read, zk_plan_sync, zk_plan_ephemerals;
zk_plan zk_plan_write, zk_plan_multi, zk_plan_close;
zk_plan zk_plan_set_watches, zk_plan_add_watch, zk_plan_find_watches;
zk_plan zk_plan_count_all;

/* ---- large_writes.c ---- */
/* Turns a planned change into steps if it is too large for one message. */
void zk_large_write_plan(struct zookeeper_client *c, struct zk_request *q);

/* ---- limits.c ---- */
/* Logs that a request exceeds a limit; `what` is its unit, such as "bytes in a path". */
void zk_limit_hit(const struct zookeeper_client *c, const char *what, uint64_t limit,
		  struct bytes path);
/* Is zk_path_fits(), but logs a path that is too long. */
bool zk_path_admit(const struct zookeeper_client *c, struct bytes path, bool numbered);
/* Logs the cell's refusal of a change, if a limit has caused it. */
void zk_limit_of_change(const struct zookeeper_client *c, const struct zk_request *q,
			const struct reply *r);
void zk_limit_of_read(const struct zookeeper_client *c, const struct zk_request *q);
/* Logs a frame that is too large, given its first bytes after the length. */
void zk_limit_of_frame(const struct zookeeper_client *c, struct bytes beginning);

/* ---- words.c ---- */
/* Returns whether the four bytes are a word. The client then ends after the answer. */
bool zk_word_answer(struct zookeeper_client *c, const uint8_t letters[4]);
void zk_dump_run(struct zookeeper *z);
void zk_dump_answered(struct zookeeper *z, const struct reply *r);

#endif
