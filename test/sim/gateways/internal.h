/*
 * What the files of this folder share.
 *
 * Clients have the true time. What a gateway sends takes a few milliseconds, or is lost: a client
 * trusts its session after any bytes, so no server can protect one that gets them late. What a
 * client sends may take any time.
 */
#ifndef CHUBBY_TEST_SIM_GATEWAYS_INTERNAL_H
#define CHUBBY_TEST_SIM_GATEWAYS_INTERNAL_H

#include "gateways/gateways.h"
#include "gateways/jute.h"
#include "gateways/past.h"

#define ZK_PENDING_MAX 48
#define ZK_WATCHES_MAX 48
#define ZK_FOLLOWED "/d" /* its children come and go */

enum zk_opcode {
	ZK_CLOSE = -11,
	ZK_CREATE = 1,
	ZK_DELETE = 2,
	ZK_EXISTS = 3,
	ZK_GET_DATA = 4,
	ZK_SET_DATA = 5,
	ZK_GET_CHILDREN = 8,
	ZK_PING = 11,
	ZK_CHECK = 13,
	ZK_MULTI = 14,
	ZK_CREATE_CONTAINER = 19,
	ZK_AUTH = 100,
	ZK_SET_WATCHES = 101,
	ZK_SET_WATCHES2 = 105,
	ZK_ADD_WATCH = 106,
};

enum zk_error {
	ZK_OK = 0,
	ZK_NO_NODE = -101,
	ZK_NO_AUTH = -102,
	ZK_BAD_VERSION = -103,
	ZK_NODE_EXISTS = -110
};

struct sim_gateway {
	struct zookeeper *layer; /* owned; NULL between lives */
	struct zookeeper_figures figures;
	struct world *world;
	int64_t troubled_ns; /* until when it stood still, or its calls were delayed */
	/* It queues all reads, or reads them in the smallest pages. */
	bool reads_are_large;
};

struct zk_connection {
	uint64_t id;
	struct zk_client *client;            /* NULL: it has closed its end */
	struct sim_app *gateway;             /* NULL: likewise */
	struct zookeeper_client *served;     /* NULL: no bytes have arrived yet */
	struct zk_guest *guest;              /* NULL: the client has no session yet */
	int64_t to_gateway_ns, to_client_ns; /* when the last bytes arrive */
	int64_t opened_ns;
	uint32_t visits_before; /* of its guest */
	uint64_t gap_revision;  /* of the cell when its gateway last missed events; 0: never */
	bool missed_change; /* it was closed because its recursive watch could not be restored */
	bool is_orphaned;   /* its gateway has died */
	const struct sim_gateway *peer; /* unlike `gateway`, this stays after a close */
	bool loses_requests, loses_answers, loses_close;
	UT_hash_handle hh;
};

/* A session of a client, as the canon has it. */
struct zk_guest {
	uint64_t id;
	struct zk_client *client; /* NULL: none has learnt of it, or that one is gone */
	int64_t timeout_ns;
	int64_t asked_ns;    /* when its client sent the last request that was answered */
	int64_t pinged_ns;   /* the same for a ping that G1 exempts */
	int64_t heard_ns;    /* when a gateway last got bytes from its client */
	int64_t renewed_ns;  /* when a Renew of it last reached a replica, less its backdating */
	int64_t extended_ns; /* the same, for backdated ones only */
	int64_t excused_ns;  /* when a gateway in trouble last renewed it */
	int64_t ended_ns;    /* 0: it lives */
	bool closes;         /* its client has asked for its end */
	uint32_t visits;
	uint32_t last_write;      /* that took effect */
	uint64_t last_connection; /* on which its client got the answer to connect */
	UT_hash_handle hh;
};

/* A request that creates or writes nodes. Their contents begin with its number, from 1. */
struct zk_write {
	struct zk_guest *guest;
	uint64_t connection;
	uint32_t after;    /* the last write before it on that connection that cannot be refused */
	uint32_t nodes;    /* that it gives contents */
	uint64_t revision; /* 0: it has not taken effect */
	bool is_refused;
};

struct zk_request {
	enum zk_opcode opcode;
	struct zk_node *node; /* of a multi: the only one that may make it fail */
	bool watches, is_of_lock;
	bool is_forbidden; /* by the node's ACL */
	bool may_lack_parent;
	uint32_t write;
	/* The rest is filled in when it is sent. */
	int32_t xid;
	uint32_t writes_before; /* the number of all writes until then */
	uint64_t floor;
	int64_t sent_ns, arrives_ns;
};

struct zk_answer {
	uint64_t zxid;
	int32_t error; /* of a multi: that of its refused part */
	struct zk_sight sight;
	struct jute_reader body;
};

enum zk_watch_kind { ZK_WATCH_DATA, ZK_WATCH_MISSING, ZK_WATCH_CHILDREN };

struct zk_watch {
	enum zk_watch_kind kind;
	const struct zk_node *node;
	struct zk_match since;
};

enum zk_lock_step {
	LOCK_STEP_NONE,
	LOCK_STEP_CREATES, /* its node may exist */
	LOCK_STEP_WAITS,
	LOCK_STEP_HOLDS,
	LOCK_STEP_RELEASES,
};

struct zk_lock {
	enum zk_lock_step step;
	struct zk_node *parent, *own, *before;
	uint32_t attempt; /* is in the name of its node */
	bool asks;        /* a request of the recipe is under way */
};

struct zk_client {
	uint32_t index;
	int64_t timeout_ns;
	struct zk_guest *guest; /* NULL: it has no session */
	uint8_t password[GUEST_PASSWORD_BYTES];
	uint64_t last_zxid;
	uint64_t seen; /* none of its reads may be older */
	struct zk_watch watches[ZK_WATCHES_MAX];
	uint32_t watch_count;
	int64_t silence_max_ns; /* it pings when it has sent nothing for this long */
	bool pings_when_idle;   /* and also after a third of its timeout without any traffic */
	/* A follower has one recursive watch of ZK_FOLLOWED, and no other watches. */
	bool is_follower, has_added_watch;
	bool has_made_nodes;
	struct zk_lock lock;
	int64_t wake_ns, acts_ns, connects_ns;

	/* Its connection, if it has one. */
	struct zk_connection *connection;
	bool is_connected; /* it has the answer to connect */
	int64_t heard_ns, sent_ns;
	int64_t queued_read_ns; /* when a gateway whose reads are large last answered one */
	struct buffer input;
	int32_t last_xid;
	struct zk_request pending[ZK_PENDING_MAX];
	uint32_t pending_count;
	uint32_t sure_write; /* the last one that cannot be refused */
	bool follows;
	uint64_t follows_after; /* this revision */
	uint32_t next_change;   /* that a follower has not been notified of */
};

struct sim_gateways {
	struct rng rng;
	struct zk_client clients[SIM_ZK_CLIENTS];
	struct zk_connection *connections; /* owned */
	struct zk_guest *guests;           /* owned */
	struct zk_write *writes;           /* owned; by number */
	uint32_t write_count;
	uint32_t lock_attempts;
	struct zk_past past;
	int64_t masterless_ns; /* when no master was last seen */
	struct sim_gateway_tally tally;
};

static inline struct rng *zk_rng(const struct world *w)
{
	return &w->gateways->rng;
}

/* ---- connection.c --------------------------------------------------------------------------- */

struct zk_connection *zk_connection_open(struct world *w, struct zk_client *c, struct sim_app *to);
/* Returns NULL if both ends are closed. */
struct zk_connection *zk_connection_find(const struct world *w, uint64_t id);
/* Send bytes. An empty packet arrives when the other end is closed. */
void zk_connection_to_gateway(struct world *w, struct zk_connection *k, struct bytes b);
void zk_connection_to_client(struct world *w, struct zk_connection *k, struct bytes b);
/* Close one end, and may free the connection. `silently`: the other end is not told. */
void zk_connection_client_closes(struct world *w, struct zk_connection *k, bool silently);
void zk_connection_gateway_closes(struct world *w, struct zk_connection *k, bool silently);
/* Delays what the client sends from now on, by up to that time. */
void zk_connection_delay(struct world *w, struct zk_connection *k, int64_t most_ns);
/* Makes the connection lose or delay bytes. */
void zk_connection_fault(struct world *w, struct zk_connection *k);

/* ---- client.c ------------------------------------------------------------------------------- */

void zk_client_start(struct world *w, struct zk_client *c);
/* Begins the frame of a request; zk_client_send() sends and releases it. */
void zk_client_frame(struct zk_client *c, struct zk_request *r, struct buffer *ret_frame);
void zk_client_send(struct world *w, struct zk_client *c, const struct zk_request *r,
		    struct buffer *frame);
/* Returns whether the client would tell its program that the session is connected. */
bool zk_client_believes(const struct world *w, const struct zk_client *c);

/* ---- requests.c ----------------------------------------------------------------------------- */

void zk_program_connected(struct world *w, struct zk_client *c);
void zk_program_act(struct world *w, struct zk_client *c);
void zk_program_answered(struct world *w, struct zk_client *c, const struct zk_request *r,
			 const struct zk_answer *a);
void zk_program_notified(struct world *w, struct zk_client *c, const struct zk_node *n);

/* ---- neighbours.c --------------------------------------------------------------------------- */

/* Returns whether the client with that index is a bystander, or the gateway serves one. */
bool zk_is_bystander(const struct world *w, uint32_t index);
/* Lets a bulk client send a burst now and then. */
void zk_neighbour_act(struct world *w, struct zk_client *c);
/* Checks a connection that its gateway closes as not ready. */
void zk_check_dropped(struct world *w, struct zk_connection *k);
/* Checks a client that is about to lose its connection. */
void zk_check_bystander(struct world *w, const struct zk_client *c);

/* ---- guarded.c ------------------------------------------------------------------------------ */

struct bytes zk_guarded_address(const struct zk_connection *k);
void zk_guarded_digest(void *context, struct bytes secret, char ret_text[ZOOKEEPER_DIGEST_BYTES]);
void zk_guarded_connected(struct world *w, struct zk_client *c);
/* Sends one request for a node with an ACL, or for a container. */
void zk_guarded_act(struct world *w, struct zk_client *c);
/* Checks that a container is deleted only after its last child. */
void zk_guarded_changed(struct world *w, const struct zk_past_change *change);

/* ---- answers.c ------------------------------------------------------------------------------ */

/* Returns the number of a new write. */
uint32_t zk_write_new(struct world *w, struct zk_client *c, uint32_t nodes, bool may_be_refused);
/* Checks the writes that an entry has made. */
void zk_check_applied(struct world *w, const struct cell *c, const struct outcome *o);
/* Check an answer or an event, and set or remove the client's watches. */
void zk_check_answer(struct world *w, struct zk_client *c, const struct zk_request *r,
		     const struct zk_answer *a);
void zk_check_event(struct world *w, struct zk_client *c, enum zk_change change,
		    const struct zk_node *n, uint64_t zxid);
/* Returns a change up to that revision of which the client has not been notified, or NULL. */
const struct zk_state *zk_owed(struct world *w, struct zk_client *c, uint64_t revision,
			       const struct zk_node **ret_node);

/* ---- guests.c ------------------------------------------------------------------------------- */

/* Returns NULL if the canon has never had that guest. */
struct zk_guest *zk_guest_find(const struct world *w, uint64_t id);
/* Checks a connection that its gateway closes because a call has failed. */
void zk_check_failure(struct world *w, const struct zk_connection *k);
/* Checks what the client believes now, after it has got the answer to a request of that time. */
void zk_check_belief(struct world *w, struct zk_client *c, int64_t asked_ns);

#endif
