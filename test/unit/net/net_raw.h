/*
 * A client of raw gRPC for the tests of net: what any other program on the network could send.
 *
 * Everything runs on the test's one thread: raw_pump() lets the client's queue and the tested
 * net's take turns, so no test waits for more than the event that it is after.
 */
#ifndef CHUBBY_TEST_UNIT_NET_RAW_H
#define CHUBBY_TEST_UNIT_NET_RAW_H

#include "base/check.h"
#include "base/clock.h"
#include "base/time.h"
#include "net/net.h"

#include <errno.h>
#include <grpc/byte_buffer_reader.h>
#include "net/compat/compat.h"
#include <grpc/grpc_security.h>
#include <grpc/support/alloc.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

/* How long a test waits for what must come. */
#define RAW_PATIENCE_NS (10 * NS_PER_S)

struct raw_client {
	grpc_completion_queue *queue;
	grpc_channel *channel;
	uint32_t open;            /* batches under way */
	struct net_stream closed; /* heard of by raw_until() */
	int64_t timeout_ns;       /* of the calls that follow; 0: none */
};

/* One call; a unary one uses all at once, a stream part after part. */
struct raw_call {
	struct raw_client *client;
	grpc_call *call;
	grpc_metadata_array initial, trailing;
	grpc_byte_buffer *incoming;
	grpc_status_code status;
	grpc_slice text;
	uint32_t open; /* batches under way */
	bool ended, sending, reading;
};

struct raw_tag {
	struct raw_call *call;
	enum raw_what { RAW_ENDED = 1, RAW_SENT, RAW_READ } what;
};

/* Takes the credentials. */
void raw_open_at(struct raw_client *c, const char *target, grpc_channel_credentials *credentials);
void raw_open(struct raw_client *c, int port);
/* Takes one completion of the client, if there is one. */
bool raw_poll(struct raw_client *c);
/* Lets the client do what it can; the next event of `n`, or NET_TIMEOUT within a millisecond. */
struct net_event raw_pump(struct raw_client *c, struct net *n);
/* The next event of that kind; any other event fails the test. */
struct net_event raw_expect(struct raw_client *c, struct net *n, enum net_event_kind kind);

/* Pumps until *flag has the value; meanwhile the replica may hear at most that a stream closed,
 * which is kept for raw_expect(). */
void raw_until(struct raw_client *c, struct net *n, const bool *flag, bool value);
void raw_batch(struct raw_call *k, const grpc_op *ops, size_t count, enum raw_what what);
void raw_begin(struct raw_client *c, struct raw_call *k, const char *path);
/* A whole unary call: its answer is in when `ended` and not `reading`. */
void raw_unary(struct raw_client *c, struct raw_call *k, const char *path, struct bytes request);
/* Sends one message of a stream; the first one opens it. */
void raw_send(struct raw_call *k, struct bytes b, bool first);
void raw_half_close(struct raw_call *k);
/* Arms one read of a stream; the answer is in `incoming` when no longer `reading`. */
void raw_read(struct raw_call *k, bool first);
/* Moves what was received into `ret_bytes`; false if nothing was. */
bool raw_take(struct raw_call *k, struct buffer *ret_bytes);
/* The status's text; valid until raw_end(). */
struct bytes raw_text(const struct raw_call *k);
/* A trailer's value, or nothing; valid until raw_end(). */
struct bytes raw_trailer(const struct raw_call *k, const char *name);
/* Frees a call that has ended, once its last batches are back. */
void raw_end(struct raw_call *k);
/* For the end of a test that failed in the middle of a call. */
void raw_abandon(struct raw_call *k);
/* Every call must have ended. */
void raw_close(struct raw_client *c);

#endif
