/* calls: what other files need of the calls and streams of clients. */
#ifndef CHUBBY_NET_CALLS_H
#define CHUBBY_NET_CALLS_H

#include "net/queue/queue.h"

struct method;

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

#endif
