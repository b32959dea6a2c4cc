/*
 * clients: the calls and streams of clients.
 *
 *   methods.c  keeps receives armed for each kind of call, within the budget of a turn
 *   clients.c  who calls, and what each client uses of its limits (client_limits[] in tls.h)
 *   call.c     unary calls: two completions each (arrived, answered)
 *   stream.c   Session and Sessions streams
 *   lane.c     what the replica knows as a stream, and the calls in its envelopes
 *   probe.c    health and reflection, as every gRPC server has them
 */
#ifndef CHUBBY_NET_CLIENTS_H
#define CHUBBY_NET_CLIENTS_H

#include "base/table.h"
#include "net/accept/accept.h"
#include "principals/principals.h"
#include "support/limit_report.h"
#include "tls/tls.h"

/* ---- methods.c ------------------------------------------------------------------------------ */

/*
 * How calls of clients come in: one way for all unary methods, and one for each kind of stream.
 * gRPC keeps room in each connection for every method that is registered (160 bytes): only the
 * streams are.
 */
enum method_use { METHOD_UNARY, METHOD_SESSION, METHOD_SESSIONS, METHOD_USES };

struct method {
	enum method_use use;
	void *registration; /* NULL for METHOD_UNARY */
	uint32_t owed;      /* receives to be armed again */
};

/* The methods of clients. */
struct methods {
	struct method all[METHOD_USES];
	uint32_t owed;  /* of all */
	uint32_t first; /* in this turn */
};

void method_arm(struct net *n, struct method *m);
/* Arms the method again: now, or in the next turn when the budget is spent. */
void method_rearm(struct net *n, struct method *m);
void methods_turn(struct net *n);
bool methods_need_turn(const struct net *n);

/* ---- clients.c ------------------------------------------------------------------------------ */

/* The message for a newcomer that descriptors_admit() refuses. */
#define CLIENT_NO_ROOM "the master's limit of open files allows no further clients"

/* Returns who makes the call, whose reference the caller gives up. Never NULL. The number of its
 * connection is returned too, or -1. */
struct client_identity *client_of_call(struct net *n, grpc_call *call, int *ret_number);
/* Returns why the client is refused, and writes that to the log; NULL: it is served. */
const char *client_refusal(struct net *n, const struct client_identity *i);
/* Records an answer in the table of principals. `i` may be NULL. */
void client_answered(struct net *n, const struct client_identity *i, enum message_kind kind,
		     enum error e);
/* Reports that the client of a call has reached a limit: see limit_report(). */
void client_report_limit(struct net *n, grpc_call *call, enum limit_kind kind, int64_t max);

/* One client, as long as it has a call or stream open. NULL stands for anonymous clients, which
 * have no limits: all clients of a machine would be one. */
struct client_usage {
	uint32_t calls;
	int64_t streams, unread_bytes;
	UT_hash_handle hh; /* in n->usages, by principal */
	char principal[];  /* ends with a NUL */
};

/* The unread responses of one stream or call. Unless they are few, it is in n->backlogs. */
struct backlog {
	void (*cut_off)(struct net *n, struct backlog *b);
	int64_t moved_ns; /* when the client last took a response, or when the backlog arose */
	struct backlog *prev, *next;
};

/* These report the backlog's new size. It must shrink to 0 before it is freed. */
void backlog_grew(struct net *n, struct backlog *b, size_t size_bytes);
void backlog_shrank(struct net *n, struct backlog *b, size_t size_bytes);

/* Begins a call or stream. */
struct client_usage *client_usage_begin(struct net *n, struct bytes principal);
void client_usage_end(struct net *n, struct client_usage *u);
/* Counts a stream, or a lane in one; false: the client has too many. */
bool client_usage_open_stream(struct client_usage *u);
void client_usage_close_stream(struct client_usage *u);
/* Counts an answer, until the client has read it; false: the client does not read.
 * `earlier_bytes` are still unread on the same stream. This may cut off stalled backlogs. */
bool client_usage_send(struct net *n, struct client_usage *u, size_t bytes, size_t earlier_bytes);
void client_usage_read(struct net *n, struct client_usage *u, size_t bytes);

/* The call of an id: the head of a struct unary (call.c) or a struct envelope (lane.c). */
struct call {
	uint64_t id; /* 0: answered or gone */
	enum message_kind kind;
	bool on_stream;
};

/* ---- call.c --------------------------------------------------------------------------------- */

struct unary_calls *unary_calls_new(void);
void unary_calls_free(struct unary_calls *all);
void unary_arm(struct net *n, struct method *m);
void unary_reply(struct net *n, struct call *c, const struct reply *r);
/* Watches the clients of calls that stayed unanswered. Returns when the next one is due. */
int64_t unary_watch(struct net *n, int64_t now_ns);
bool unary_all_answered(const struct net *n);
/* Drops calls that no batch will bring back. For net_close(). */
void unary_abandon(struct net *n);

/* ---- stream.c ------------------------------------------------------------------------------- */

struct streams *streams_new(void);
void streams_free(struct streams *all);
void stream_arm(struct net *n, struct method *m);
/* Arms the reads that were put off, as far as the budget goes. */
void stream_turn(struct net *n);
bool streams_need_turn(const struct net *n);
/* Ends the streams that have no call open. For the drain. */
void stream_drain(struct net *n);
bool streams_all_ended(const struct net *n);

/* ---- lane.c --------------------------------------------------------------------------------- */

void envelope_reply(struct net *n, struct call *c, const struct reply *r);
/* Sends what has gathered on Sessions streams. */
void lanes_flush(struct net *n);
/* Emits that a lane is over; false: there is none of which the replica does not know. */
bool lanes_emit_over(struct net *n);
uint32_t lanes_open(const struct net *n);

/* Messages of Sessions streams are handed out part by part. So many parts come in a row, and then
 * as many completions: peers above all must be heard. */
#define LANES_PARTS_IN_A_ROW 64
/* Whether there are parts to be handed out. */
bool lanes_have_parts(const struct net *n);
/* Whether one is to be handed out now, by lanes_unfold(); else a completion is to be taken. */
bool lanes_part_is_next(struct net *n);
void lanes_unfold(struct net *n);
/* There was no completion: parts go on. */
void lanes_go_on(struct net *n);

/* ---- probe.c -------------------------------------------------------------------------------- */

struct probes *probes_new(void); /* freed with free(), when there are no calls any more */
/* Takes the call if its path is one of those; else false, and the call is the caller's. */
bool probe_take(struct net *n, struct bytes path, grpc_call *call);
/* Reports to watchers that this replica is shutting down. */
void probes_drain(struct net *n);

#endif
