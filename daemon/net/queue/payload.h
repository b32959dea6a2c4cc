/* payload: bytes in and out, and refusals as statuses. */
#ifndef CHUBBY_NET_PAYLOAD_H
#define CHUBBY_NET_PAYLOAD_H

#include "net/queue/queue.h"

/* Slices to be sent, in order. */
struct slice_queue {
	grpc_slice *slices; /* owned ring */
	uint32_t head, count, capacity;
	size_t bytes;
};

void slice_queue_release(struct slice_queue *q);
void slice_queue_push(struct slice_queue *q, grpc_slice s);
/* The queue must not be empty; the caller owns the slice. */
grpc_slice slice_queue_pop(struct slice_queue *q);
/* Returns the bytes at the head, valid until the queue is touched. */
struct bytes slice_queue_peek(const struct slice_queue *q);

/* A refusal as gRPC wants it; holds slices until refusal_release(). */
struct refusal {
	grpc_status_code code;
	grpc_slice text;
	grpc_metadata trailer;
	size_t trailer_count;
};

void refusal_init(struct net *n, const struct reply *r, struct refusal *ret_refusal);
void refusal_release(struct refusal *f);
/* Fills a SEND_STATUS_FROM_SERVER; `f` must live until the batch is started. */
void refusal_op(struct refusal *f, grpc_op *ret_op);

/* Makes a reply of net itself; `message` must outlive it. */
struct reply reply_refusing(enum error e, const char *message);
/* Returns the bytes of a received message, owned by `n` until the next event. Takes the buffer. */
struct bytes net_borrow(struct net *n, grpc_byte_buffer *buffer);
/* Makes a slice of what is in the buffer, and empties it. */
grpc_slice net_slice_take(struct buffer *b);
/* Does the same with n->scratch. */
grpc_slice net_scratch_slice(struct net *n);

#endif
