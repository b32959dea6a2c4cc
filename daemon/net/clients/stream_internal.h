/*
 * What stream.c (a stream of gRPC: reading, sending, its end) and lane.c (what the replica knows as
 * a stream, and the calls in its envelopes) share.
 */
#ifndef CHUBBY_NET_STREAM_INTERNAL_H
#define CHUBBY_NET_STREAM_INTERNAL_H

#include "base/table.h"
#include "net/clients/clients.h"
#include "net/accept/connections.h"
#include "net/queue/payload.h"

/* The most lanes of one Sessions stream. */
#define NET_LANES_MAX 1024
/* The size, about, of the messages in which answers for a Sessions stream leave. */
#define NET_GATHER_BYTES ((size_t)64 << 10)
/* Leaves room for the largest answer behind them. */
#define NET_GATHER_MAX_BYTES (NET_GATHER_BYTES + 2 * WIRE_MESSAGE_MAX_BYTES)
/* The most that an idle stream keeps. */
#define NET_GATHER_KEPT_BYTES ((size_t)2 << 10)
/* The same as NET_STREAM_QUEUE_MAX_BYTES, for all lanes of a stream together. */
#define NET_LANES_QUEUE_MAX_BYTES ((size_t)32 << 20)

struct envelope;

/* A lane, which the replica sees as a stream. A Session stream has one, with number 0; a Sessions
 * stream has those that its client opened. */
struct lane {
	uint64_t id;     /* the replica's net_stream */
	uint64_t number; /* the client's */
	struct stream *stream;
	bool announced; /* the replica knows of it */
	struct connection_hold hold;
	struct envelope *calls;
	uint32_t call_count;
	uint32_t claim_count;   /* those of the calls that are about claims */
	struct lane *next_over; /* in streams->lanes_over */
	UT_hash_handle hh;      /* in stream->lanes, by number */
};

/*
 *   armed --> open --> ending --> ended --> gone --> back to the pool
 *               |                            ^
 *               +----- client vanishes ------+
 *
 * `open` takes envelopes; `ending` only sends what is queued; `ended` has sent its status; `gone`
 * has lost its lanes. One receive and one send are under way at most; the close is awaited from
 * the beginning, and is what makes a stream gone.
 */
enum stream_state { STREAM_OPEN = 1, STREAM_ENDING, STREAM_ENDED, STREAM_GONE };

struct stream {
	enum stream_state state;
	struct method *method;
	struct op arrived, received, sent, closed;
	grpc_call *call;
	struct client_identity *client; /* owned; NULL: the client is refused, or not known yet */
	uint32_t identities;            /* connections_changes() when that was found */
	struct client_usage *usage;     /* NULL: the client is anonymous, or as above */
	int connection;                 /* its number, once the client is known */
	gpr_timespec deadline;
	grpc_metadata_array metadata;
	grpc_byte_buffer *incoming;
	int cancelled;
	uint32_t batches; /* under way, apart from `arrived` */
	bool headers_sent, sending, reading, put_off, input_ended;
	bool heard, silent; /* its first message came; is awaited */
	bool shared;        /* a Sessions stream */
	bool has_refusal;
	bool counted;        /* among the streams of its client */
	uint32_t call_count; /* of all lanes */
	struct slice_queue queue;
	size_t unread;              /* bytes on their way, besides those in the queue */
	struct backlog backlog;     /* of these bytes and the queue */
	bool buffered;              /* gRPC may have kept the last of them */
	struct refusal refusal;     /* the status when `ending`; else OK */
	struct stream *prev, *next; /* in streams->all, or in the pool */
	struct stream *unread_prev, *unread_next; /* in streams->unread while put_off */
	struct stream *silent_prev, *silent_next; /* in streams->silent while silent */

	struct lane *lanes;
	uint64_t last_lane;   /* the largest number that was opened */
	struct buffer gather; /* parts that leave with the turn */
	bool due;             /* in streams->due */
	struct stream *next_due;
	/* The message whose parts are handed to the replica one by one; unfolding: in
	 * streams->unfolding. Both are held until `rest` is empty. */
	grpc_slice message;
	struct bytes rest;
	uint32_t parts;
	bool unfolding;
	struct stream *unfold_prev, *unfold_next;
};

/* All streams of clients, and what is being done with them. */
struct streams {
	struct stream *all;
	struct stream *unread; /* reads put off to the next turn */
	struct stream *silent; /* without a message; oldest first */
	struct stream *pool;
	uint32_t silent_count, pooled, live;

	struct id_table lanes; /* struct lane */
	struct envelope *envelope_pool;
	struct lane *lanes_over;  /* not yet reported to the replica */
	struct stream *due;       /* with something gathered */
	struct stream *unfolding; /* whose messages are being handed out in turns */
	uint32_t in_a_row; /* parts that were handed out, then completions taken in between */
};

/* ---- stream.c ---- */
/* Sends what is due, or ends a stream that has nothing left to do. */
void stream_advance(struct net *n, struct stream *s);
/* Takes no further envelopes, and sends what is queued, then the refusal. */
void stream_refuse(struct net *n, struct stream *s, const struct reply *r);
/* Queues a message behind the others. A client that does not read is cut off: the close that
 * follows makes the stream gone. */
void stream_queue(struct net *n, struct stream *s, grpc_slice slice);
void stream_read_again(struct net *n, struct stream *s);

/* Whether its client is served, still; else the stream is refused with the reason. */
bool stream_check_client(struct net *n, struct stream *s);

/* ---- lane.c ---- */
void lanes_free(struct streams *all);
/* Returns NULL when the table of lanes is full, or the client has too many. */
struct lane *lane_open(struct net *n, struct stream *s, uint64_t number);
/* Forgets the lane and its calls. The replica will be notified. */
void lane_over(struct net *n, struct lane *l);
void lanes_over(struct net *n, struct stream *s);
/* Forgets the calls of all lanes; the lanes stay. */
void lanes_end_calls(struct net *n, struct stream *s);
/* Queues what has gathered as one message. */
void lanes_gathered(struct net *n, struct stream *s);
/* Forgets what lane.c has of a stream that ends. */
void stream_lanes_forget(struct net *n, struct stream *s);
/* Decodes an envelope and hands it to the replica. */
void lane_deliver(struct net *n, struct lane *l, struct bytes input);
/* Takes a message of a Sessions stream, whose parts are then handed out by lanes_unfold(). */
void lanes_take(struct net *n, struct stream *s, grpc_byte_buffer *message);
#endif
