/*
 * Streams of clients, as gRPC has them: reading, sending, and their end.
 */
#include "net/clients/stream_internal.h"

#include <utlist.h>

/* The most streams whose client has sent nothing yet. When there is another one the oldest is cut
 * off, as with calls (call.c): a message comes right behind its stream, and each costs memory. */
#define SILENT_MAX 4096

static void stream_free(struct stream *s)
{
	grpc_metadata_array_destroy(&s->metadata);
	if (s->call != NULL)
		grpc_call_unref(s->call);
	client_identity_unref(s->client);
	buffer_release(&s->gather);
	s->call = NULL;
	s->client = NULL;
}

static void stream_recycle(struct net *n, struct stream *s)
{
	client_usage_end(n, s->usage);
	s->usage = NULL;
	stream_free(s);
	if (n->streams->pooled == NET_POOL_MAX) {
		free(s);
		return;
	}
	n->streams->pooled++;
	s->next = n->streams->pool;
	n->streams->pool = s;
}

struct streams *streams_new(void)
{
	return mem_zalloc(sizeof(struct streams));
}

void streams_free(struct streams *all)
{
	while (all->pool != NULL) {
		struct stream *s = all->pool;

		all->pool = s->next;
		free(s);
	}
	lanes_free(all);
	free(all);
}

bool streams_all_ended(const struct net *n)
{
	return n->streams->live == 0;
}

bool streams_need_turn(const struct net *n)
{
	return n->streams->unread != NULL || n->streams->due != NULL;
}

/* ---- sending -------------------------------------------------------------------------------- */

/* The most that gRPC still has for the client when it says that all is sent. */
#define BUFFERED_MAX_BYTES ((size_t)64 << 10)

static void stream_drop_queue(struct net *n, struct stream *s)
{
	client_usage_read(n, s->usage, s->queue.bytes);
	slice_queue_release(&s->queue);
	backlog_shrank(n, &s->backlog, 0);
}

static void stream_cut_off(struct net *n, struct stream *s, const char *why)
{
	s->state = STREAM_ENDED;
	stream_drop_queue(n, s);
	(void)grpc_call_cancel_with_status(s->call, GRPC_STATUS_RESOURCE_EXHAUSTED, why, NULL);
}

static void stream_stalled(struct net *n, struct backlog *b)
{
	struct stream *s = CONTAINER_OF(b, struct stream, backlog);

	if (s->state < STREAM_ENDED)
		client_report_limit(n, s->call, HIT_UNREAD_RESPONSES, 0);
	stream_cut_off(n, s, "the client does not read");
}

void stream_queue(struct net *n, struct stream *s, grpc_slice slice)
{
	size_t most = s->shared ? NET_LANES_QUEUE_MAX_BYTES : NET_STREAM_QUEUE_MAX_BYTES;
	bool reads = client_usage_send(n, s->usage, GRPC_SLICE_LENGTH(slice),
				       s->queue.bytes + s->unread);

	slice_queue_push(&s->queue, slice);
	/* Counting the response may have cut off this stream itself. */
	if (!reads || s->queue.bytes > most || s->state >= STREAM_ENDED)
		stream_stalled(n, &s->backlog);
	else
		backlog_grew(n, &s->backlog, s->queue.bytes + s->unread);
}

static void stream_send_next(struct net *n, struct stream *s)
{
	grpc_slice slice = slice_queue_pop(&s->queue);
	grpc_byte_buffer *message = grpc_raw_byte_buffer_create(&slice, 1);
	grpc_op ops[2] = {0};
	size_t count = 0;

	if (!s->headers_sent)
		ops[count++].op = GRPC_OP_SEND_INITIAL_METADATA;
	s->headers_sent = true;
	ops[count].op = GRPC_OP_SEND_MESSAGE;
	/* If there is more behind it, both may leave in one write. */
	s->buffered = s->queue.count > 0;
	s->unread += GRPC_SLICE_LENGTH(slice);
	ops[count].flags = s->buffered ? GRPC_WRITE_BUFFER_HINT : 0;
	ops[count++].data.send_message.send_message = message;
	s->sending = true;
	s->batches++;
	net_batch(n, s->call, ops, count, &s->sent);
	grpc_byte_buffer_destroy(message);
	grpc_slice_unref(slice);
}

static void stream_send_status(struct net *n, struct stream *s)
{
	grpc_op ops[2] = {0};
	size_t count = 0;

	if (!s->headers_sent)
		ops[count++].op = GRPC_OP_SEND_INITIAL_METADATA;
	s->headers_sent = true;
	if (s->has_refusal)
		refusal_op(&s->refusal, &ops[count++]);
	else
		ops[count++].op = GRPC_OP_SEND_STATUS_FROM_SERVER;
	s->state = STREAM_ENDED;
	s->sending = true;
	s->batches++;
	net_batch(n, s->call, ops, count, &s->sent);
}

void stream_advance(struct net *n, struct stream *s)
{
	if (s->sending || s->state >= STREAM_ENDED)
		return;
	if (s->queue.count > 0) {
		stream_send_next(n, s);
		return;
	}
	if (s->state == STREAM_OPEN && s->call_count == 0 && s->gather.size == 0) {
		if (s->input_ended) {
			s->state = STREAM_ENDING;
		} else if (n->draining) {
			const struct reply r = reply_refusing(ERROR_UNAVAILABLE,
							      "this replica is shutting down");

			refusal_init(n, &r, &s->refusal);
			s->has_refusal = true;
			s->state = STREAM_ENDING;
		}
	}
	if (s->state == STREAM_ENDING)
		stream_send_status(n, s);
}

void stream_refuse(struct net *n, struct stream *s, const struct reply *r)
{
	if (s->state != STREAM_OPEN)
		return;
	lanes_end_calls(n, s);
	lanes_gathered(n, s);
	if (s->state != STREAM_OPEN)
		return;
	s->state = STREAM_ENDING;
	if (r->error != ERROR_OK) {
		refusal_init(n, r, &s->refusal);
		s->has_refusal = true;
	}
	stream_advance(n, s);
}

/* ---- who the client is ---------------------------------------------------------------------- */

bool stream_check_client(struct net *n, struct stream *s)
{
	uint32_t identities = connections_changes(n->connections);
	struct client_identity *client;
	const char *refusal;

	if (s->client != NULL && s->identities == identities)
		return true;
	client = client_of_call(n, s->call, &s->connection);
	refusal = client_refusal(n, client);
	if (refusal != NULL) {
		const struct reply r = reply_refusing(ERROR_UNAUTHENTICATED, refusal);

		stream_refuse(n, s, &r);
		client_identity_unref(client);
		return false;
	}
	if (s->client == NULL)
		s->usage = client_usage_begin(n, client->principal);
	client_identity_unref(s->client);
	s->client = client;
	s->identities = identities;
	return true;
}

/* ---- receiving ------------------------------------------------------------------------------ */

static void stream_silent_end(struct net *n, struct stream *s)
{
	if (!s->silent)
		return;
	s->silent = false;
	n->streams->silent_count--;
	DL_DELETE2(n->streams->silent, s, silent_prev, silent_next);
}

static void stream_silent_begin(struct net *n, struct stream *s)
{
	struct stream *oldest = n->streams->silent;

	if (n->streams->silent_count == SILENT_MAX) {
		client_report_limit(n, oldest->call, HIT_SILENT_CALLS, SILENT_MAX);
		stream_silent_end(n, oldest);
		stream_cut_off(n, oldest, "the stream carried no message for too long");
	}
	s->silent = true;
	n->streams->silent_count++;
	DL_APPEND2(n->streams->silent, s, silent_prev, silent_next);
}

static void stream_read(struct net *n, struct stream *s)
{
	grpc_op op = {.op = GRPC_OP_RECV_MESSAGE};

	/* A stream counts as silent only from now on: the client may have sent something long ago,
	 * which waits for this read. */
	if (!s->heard)
		stream_silent_begin(n, s);
	op.data.recv_message.recv_message = &s->incoming;
	s->reading = true;
	s->batches++;
	net_batch(n, s->call, &op, 1, &s->received);
}

/* Arms the next read when the turn ends, after what this one caused was sent: gRPC tells the client
 * at once that there is room again, which costs both of them a wake-up. */
void stream_read_again(struct net *n, struct stream *s)
{
	if (s->state != STREAM_OPEN || s->input_ended || s->put_off)
		return;
	s->put_off = true;
	DL_APPEND2(n->streams->unread, s, unread_prev, unread_next);
}

static void stream_forget_read(struct net *n, struct stream *s)
{
	if (!s->put_off)
		return;
	s->put_off = false;
	DL_DELETE2(n->streams->unread, s, unread_prev, unread_next);
}

void stream_turn(struct net *n)
{
	while (n->streams->unread != NULL && n->budget > 0) {
		struct stream *s = n->streams->unread;

		stream_forget_read(n, s);
		n->budget--;
		stream_read(n, s);
	}
}

/* Counts all that was sent as read, but for the last `left` bytes. */
static void stream_taken(struct net *n, struct stream *s, size_t left)
{
	if (s->unread <= left)
		return;
	client_usage_read(n, s->usage, s->unread - left);
	s->unread = left;
	backlog_shrank(n, &s->backlog, s->queue.bytes + left);
}

/* Gives the stream back to the pool, once it is gone and nothing is under way. */
static void stream_settle(struct net *n, struct stream *s)
{
	if (s->state != STREAM_GONE || s->batches > 0)
		return;
	stream_taken(n, s, 0);
	n->streams->live--;
	stream_recycle(n, s);
}

static void stream_received(struct net *n, struct op *op, bool ok)
{
	struct stream *s = CONTAINER_OF(op, struct stream, received);
	grpc_byte_buffer *incoming = s->incoming;

	s->batches--;
	s->reading = false;
	s->incoming = NULL;
	s->heard = true;
	stream_silent_end(n, s);
	if (incoming == NULL) {
		s->input_ended = true;
		stream_advance(n, s);
	} else if (s->state != STREAM_OPEN) {
		grpc_byte_buffer_destroy(incoming);
	} else if (s->shared) {
		lanes_take(n, s, incoming);
	} else {
		lane_deliver(n, s->lanes, net_borrow(n, incoming));
		stream_read_again(n, s);
	}
	stream_settle(n, s);
}

static void stream_sent(struct net *n, struct op *op, bool ok)
{
	struct stream *s = CONTAINER_OF(op, struct stream, sent);

	s->batches--;
	s->sending = false;
	stream_taken(n, s, s->buffered ? BUFFERED_MAX_BYTES : 0);
	stream_advance(n, s);
	stream_settle(n, s);
}

static void stream_closed(struct net *n, struct op *op, bool ok)
{
	struct stream *s = CONTAINER_OF(op, struct stream, closed);

	s->batches--;
	lanes_over(n, s);
	stream_lanes_forget(n, s);
	stream_forget_read(n, s);
	stream_silent_end(n, s);
	stream_drop_queue(n, s);
	if (s->counted)
		client_usage_close_stream(s->usage);
	if (s->has_refusal)
		refusal_release(&s->refusal);
	s->has_refusal = false;
	s->state = STREAM_GONE;
	DL_DELETE(n->streams->all, s);
	stream_settle(n, s);
}

static void stream_arrived(struct net *n, struct op *op, bool ok)
{
	struct stream *s = CONTAINER_OF(op, struct stream, arrived);
	grpc_op close = {.op = GRPC_OP_RECV_CLOSE_ON_SERVER};

	if (!ok) {
		stream_recycle(n, s);
		return;
	}
	method_rearm(n, s->method);
	/* The metadata is not needed, and a stream may last for months. */
	grpc_metadata_array_destroy(&s->metadata);
	grpc_metadata_array_init(&s->metadata);
	n->streams->live++;
	s->state = STREAM_OPEN;
	DL_APPEND(n->streams->all, s);
	close.data.recv_close_on_server.cancelled = &s->cancelled;
	s->batches++;
	net_batch(n, s->call, &close, 1, &s->closed);
	if (!stream_check_client(n, s))
		return;
	s->counted = client_usage_open_stream(s->usage);
	if (!s->counted || (!s->shared && lane_open(n, s, 0) == NULL)) {
		const struct reply full = reply_refusing(ERROR_RESOURCE_EXHAUSTED,
							 "this replica has too many streams open");

		stream_refuse(n, s, &full);
		return;
	}
	stream_read_again(n, s);
	/* A stream that slips in during a drain ends at once. */
	stream_advance(n, s);
}

void stream_arm(struct net *n, struct method *m)
{
	struct stream *s = n->streams->pool;

	if (s != NULL) {
		n->streams->pool = s->next;
		n->streams->pooled--;
	} else {
		s = mem_alloc(sizeof(*s));
	}
	*s = (struct stream){
		.method = m,
		.shared = m->use == METHOD_SESSIONS,
		.message = grpc_empty_slice(),
		.backlog.cut_off = stream_stalled,
		.arrived.done = stream_arrived,
		.received.done = stream_received,
		.sent.done = stream_sent,
		.closed.done = stream_closed,
	};
	grpc_metadata_array_init(&s->metadata);
	buffer_init(&s->gather, NET_GATHER_MAX_BYTES);
	CHECK(grpc_server_request_registered_call(n->client_server->grpc, m->registration, &s->call,
						  &s->deadline, &s->metadata, NULL, n->queue,
						  n->queue, &s->arrived) == GRPC_CALL_OK);
	n->outstanding++;
}

void stream_drain(struct net *n)
{
	struct stream *s, *later;

	DL_FOREACH_SAFE(n->streams->all, s, later)
		stream_advance(n, s);
}
