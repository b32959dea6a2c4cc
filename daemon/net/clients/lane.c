/*
 * Lanes, and the calls in their envelopes.
 */
#include "net/clients/stream_internal.h"

#include "wire/lanes.h"

#include <grpc/byte_buffer_reader.h>
#include <utlist.h>

/* A call that came in an envelope; its answer goes back with the client's number. */
struct envelope {
	struct call head;
	struct lane *lane;
	uint64_t client_call_id;
	struct envelope *prev, *next; /* in lane->calls, or in the pool */
};

void lanes_free(struct streams *all)
{
	while (all->envelope_pool != NULL) {
		struct envelope *e = all->envelope_pool;

		all->envelope_pool = e->next;
		free(e);
	}
	while (all->lanes_over != NULL) {
		struct lane *l = all->lanes_over;

		LL_DELETE2(all->lanes_over, l, next_over);
		free(l);
	}
	id_table_release(&all->lanes);
}

static bool counts_as_claim(enum message_kind kind)
{
	return kind == MESSAGE_CLAIM || kind == MESSAGE_EXTEND || kind == MESSAGE_UNCLAIM;
}

/* Calls about claims have their own limit, so that they never displace a KeepAlive. Part of it is
 * reserved for extensions and releases, which must not be refused because other claims wait. The
 * limit exceeds the client's, because a call that the client has abandoned stays open here. */
static bool lane_has_room(const struct lane *l, enum message_kind kind)
{
	if (!counts_as_claim(kind))
		return l->call_count - l->claim_count < NET_CALLS_PER_STREAM_MAX;
	return l->claim_count < (kind == MESSAGE_CLAIM ? 2u : 3u) * WIRE_CLAIMS_PER_STREAM_MAX;
}

/* Forgets a call that was answered or lost its lane. */
static void envelope_end(struct net *n, struct envelope *e)
{
	id_table_remove(&n->calls, e->head.id);
	DL_DELETE(e->lane->calls, e);
	e->lane->call_count--;
	e->lane->claim_count -= counts_as_claim(e->head.kind);
	e->lane->stream->call_count--;
	e->next = n->streams->envelope_pool;
	n->streams->envelope_pool = e;
}

/* Returns NULL when the table of calls is full. */
static struct envelope *envelope_begin(struct net *n, struct lane *l, uint64_t client_call_id)
{
	struct envelope *e = n->streams->envelope_pool;
	uint64_t id;

	if (e == NULL) {
		e = mem_zalloc(sizeof(*e));
		n->streams->envelope_pool = e;
		e->next = NULL;
	}
	id = id_table_add(&n->calls, &e->head);
	if (id == 0)
		return NULL;
	n->streams->envelope_pool = e->next;
	*e = (struct envelope){
		.head = {.id = id, .kind = n->request.kind, .on_stream = true},
		.lane = l,
		.client_call_id = client_call_id,
	};
	DL_APPEND(l->calls, e);
	l->call_count++;
	l->claim_count += counts_as_claim(e->head.kind);
	l->stream->call_count++;
	return e;
}

/* ---- life ----------------------------------------------------------------------------------- */

struct lane *lane_open(struct net *n, struct stream *s, uint64_t number)
{
	struct lane *l = mem_zalloc(sizeof(*l));

	if (client_usage_open_stream(s->usage)) {
		l->id = id_table_add(&n->streams->lanes, l);
		if (l->id == 0) {
			client_report_limit(n, s->call, HIT_REPLICA_STREAMS, ID_TABLE_MAX);
			client_usage_close_stream(s->usage);
		}
	}
	if (l->id == 0) {
		free(l);
		return NULL;
	}
	l->number = number;
	l->stream = s;
	HASH_ADD(hh, s->lanes, number, sizeof(l->number), l);
	return l;
}

void lane_over(struct net *n, struct lane *l)
{
	while (l->calls != NULL)
		envelope_end(n, l->calls);
	descriptors_release(n->descriptors, &l->hold);
	id_table_remove(&n->streams->lanes, l->id);
	HASH_DEL(l->stream->lanes, l);
	client_usage_close_stream(l->stream->usage);
	l->stream = NULL;
	if (l->announced)
		LL_PREPEND2(n->streams->lanes_over, l, next_over);
	else
		free(l);
}

void lanes_end_calls(struct net *n, struct stream *s)
{
	struct lane *l, *later;

	HASH_ITER(hh, s->lanes, l, later) {
		while (l->calls != NULL)
			envelope_end(n, l->calls);
	}
}

void lanes_over(struct net *n, struct stream *s)
{
	struct lane *l, *later;

	HASH_ITER(hh, s->lanes, l, later)
		lane_over(n, l);
}

bool lanes_emit_over(struct net *n)
{
	struct lane *l = n->streams->lanes_over;

	if (l == NULL)
		return false;
	LL_DELETE2(n->streams->lanes_over, l, next_over);
	net_emit(n, NET_STREAM_CLOSED)->stream.n = l->id;
	free(l);
	return true;
}

uint32_t lanes_open(const struct net *n)
{
	return n->streams->lanes.used;
}

/* ---- sending -------------------------------------------------------------------------------- */

void lanes_gathered(struct net *n, struct stream *s)
{
	if (s->gather.size == 0)
		return;
	stream_queue(n, s, net_slice_take(&s->gather));
	if (s->gather.capacity > NET_GATHER_KEPT_BYTES)
		buffer_release(&s->gather);
}

/* Notes that a part was added. It leaves when the turn ends, with what else is there by then. */
static void gather_grew(struct net *n, struct stream *s)
{
	if (!s->due) {
		s->due = true;
		LL_PREPEND2(n->streams->due, s, next_due);
	}
	if (s->gather.size >= NET_GATHER_BYTES)
		lanes_gathered(n, s);
}

void lanes_flush(struct net *n)
{
	while (n->streams->due != NULL) {
		struct stream *s = n->streams->due;

		LL_DELETE2(n->streams->due, s, next_due);
		s->due = false;
		if (s->state >= STREAM_ENDED)
			continue;
		lanes_gathered(n, s);
		stream_advance(n, s);
	}
}

/* Sends on a Session stream: an answer leaves at once, or right behind what is on its way. */
static void single_send(struct net *n, struct stream *s, uint64_t client_call_id,
			const struct reply *r)
{
	buffer_clear(&n->scratch);
	if (wire_encode_server_envelope(client_call_id, r, &n->scratch) != ERROR_OK) {
		const struct reply too_large =
			reply_refusing(ERROR_TOO_LARGE, "the answer is too large; ask for less");

		buffer_clear(&n->scratch);
		CHECK(wire_encode_server_envelope(client_call_id, &too_large, &n->scratch) ==
		      ERROR_OK);
	}
	stream_queue(n, s, net_scratch_slice(n));
	stream_advance(n, s);
}

static void lane_send(struct net *n, struct lane *l, uint64_t client_call_id, const struct reply *r)
{
	struct stream *s = l->stream;

	if (s->state != STREAM_OPEN)
		return;
	if (!s->shared) {
		single_send(n, s, client_call_id, r);
		return;
	}
	if (wire_lane_add_reply(l->number, client_call_id, r, &s->gather) != ERROR_OK) {
		const struct reply too_large =
			reply_refusing(ERROR_TOO_LARGE, "the answer is too large; ask for less");

		/* The reply may fit once the others are sent. */
		lanes_gathered(n, s);
		if (wire_lane_add_reply(l->number, client_call_id, r, &s->gather) != ERROR_OK)
			CHECK(wire_lane_add_reply(l->number, client_call_id, &too_large,
						  &s->gather) == ERROR_OK);
	}
	gather_grew(n, s);
}

void envelope_reply(struct net *n, struct call *c, const struct reply *r)
{
	struct envelope *e = CONTAINER_OF(c, struct envelope, head);
	struct lane *l = e->lane;
	uint64_t client_call_id = e->client_call_id;

	CHECK(c->on_stream);
	client_answered(n, l->stream->client, c->kind, r->error);
	envelope_end(n, e);
	n->counters.replies++;
	lane_send(n, l, client_call_id, r);
}

void net_push(struct net *n, struct net_stream stream, const struct reply *r)
{
	struct lane *l = stream.n != 0 ? id_table_find(&n->streams->lanes, stream.n) : NULL;

	if (l == NULL || l->stream->state != STREAM_OPEN)
		return;
	n->counters.pushes++;
	lane_send(n, l, 0, r);
}

/* Ends a lane. `r` is the last that its client gets. */
static void lane_refuse(struct net *n, struct lane *l, const struct reply *r)
{
	struct stream *s = l->stream;

	if (!s->shared) {
		stream_refuse(n, s, r);
		return;
	}
	if (s->state == STREAM_OPEN) {
		CHECK(wire_lane_add_end(l->number, r->error != ERROR_OK ? r : NULL, &s->gather) ==
		      ERROR_OK);
		gather_grew(n, s);
	}
	lane_over(n, l);
}

void net_stream_close(struct net *n, struct net_stream stream, const struct reply *r)
{
	struct lane *l = stream.n != 0 ? id_table_find(&n->streams->lanes, stream.n) : NULL;

	if (l != NULL)
		lane_refuse(n, l, r);
}

/* ---- receiving ------------------------------------------------------------------------------ */

static void lane_refuse_call(struct net *n, struct lane *l, uint64_t client_call_id, enum error e,
			     const char *message)
{
	const struct reply r = reply_refusing(e, message);

	client_answered(n, l->stream->client, MESSAGE_NONE, e);
	/* Without a number there is no call to answer, so the lane itself is refused. */
	if (client_call_id == 0)
		lane_refuse(n, l, &r);
	else
		lane_send(n, l, client_call_id, &r);
}

void lane_deliver(struct net *n, struct lane *l, struct bytes input)
{
	const char *trouble = NULL;
	uint64_t client_call_id = 0;
	struct net_event *event;
	struct envelope *call;
	enum error e;

	n->counters.requests++;
	if (!stream_check_client(n, l->stream))
		return;
	e = wire_decode_client_envelope(input, &n->arena, &client_call_id, &n->request, &trouble);
	if (e == ERROR_OK && client_call_id == 0) {
		e = ERROR_MALFORMED;
		trouble = "an envelope needs a call_id other than 0";
	}
	if (e == ERROR_OK && n->request.kind == MESSAGE_NONE)
		e = ERROR_UNIMPLEMENTED;
	if (e != ERROR_OK) {
		n->counters.malformed++;
		lane_refuse_call(n, l, client_call_id, e, trouble);
		return;
	}
	if (l->hold.serial == 0 &&
	    !descriptors_admit(n->descriptors, l->stream->connection, n->request.kind, &l->hold)) {
		client_report_limit(n, l->stream->call, HIT_OPEN_FILES, descriptors_limit());
		lane_refuse_call(n, l, client_call_id, ERROR_RESOURCE_EXHAUSTED, CLIENT_NO_ROOM);
		return;
	}
	call = lane_has_room(l, n->request.kind) ? envelope_begin(n, l, client_call_id) : NULL;
	if (call == NULL) {
		if (lane_has_room(l, n->request.kind))
			client_report_limit(n, l->stream->call, HIT_REPLICA_CALLS, ID_TABLE_MAX);
		else
			client_report_limit(n, l->stream->call, HIT_STREAM_CALLS,
					    counts_as_claim(n->request.kind)
						    ? l->claim_count
						    : NET_CALLS_PER_STREAM_MAX);
		lane_refuse_call(n, l, client_call_id, ERROR_RESOURCE_EXHAUSTED,
				 "too many calls are open on this stream");
		return;
	}
	l->announced = true;
	n->request.principal = l->stream->client->principal;
	n->request.from = l->stream->client->address;
	event = net_emit(n, NET_REQUEST);
	event->call.n = call->head.id;
	event->stream.n = l->id;
	event->request = &n->request;
}

/* Returns the lane of a part; NULL: it is over, or there can be no further one. */
static struct lane *lane_of(struct net *n, struct stream *s, const struct lane_part *part)
{
	struct lane *l;

	HASH_FIND(hh, s->lanes, &part->lane, sizeof(part->lane), l);
	if (l != NULL || part->lane <= s->last_lane || part->envelope.size == 0)
		return l;
	s->last_lane = part->lane;
	if (HASH_CNT(hh, s->lanes) < NET_LANES_MAX)
		l = lane_open(n, s, part->lane);
	else
		client_report_limit(n, s->call, HIT_STREAM_SESSIONS, NET_LANES_MAX);
	if (l == NULL) {
		const struct reply full = reply_refusing(ERROR_RESOURCE_EXHAUSTED,
							 "too many sessions share this stream, or "
							 "its client has too many open");

		CHECK(wire_lane_add_end(part->lane, &full, &s->gather) == ERROR_OK);
		gather_grew(n, s);
	}
	return l;
}

static void part_deliver(struct net *n, struct stream *s, const struct lane_part *part)
{
	struct lane *l = lane_of(n, s, part);

	if (l == NULL)
		return;
	if (part->end)
		lane_over(n, l);
	else if (part->envelope.size > 0)
		lane_deliver(n, l, part->envelope);
}

void lanes_take(struct net *n, struct stream *s, grpc_byte_buffer *message)
{
	grpc_byte_buffer_reader reader;

	if (grpc_byte_buffer_reader_init(&reader, message)) {
		s->message = grpc_byte_buffer_reader_readall(&reader);
		grpc_byte_buffer_reader_destroy(&reader);
	}
	grpc_byte_buffer_destroy(message);
	s->rest = (struct bytes){GRPC_SLICE_START_PTR(s->message), GRPC_SLICE_LENGTH(s->message)};
	s->parts = 0;
	s->unfolding = true;
	DL_APPEND2(n->streams->unfolding, s, unfold_prev, unfold_next);
}

/* Drops the rest of a message. */
static void message_drop(struct net *n, struct stream *s)
{
	if (!s->unfolding)
		return;
	s->unfolding = false;
	DL_DELETE2(n->streams->unfolding, s, unfold_prev, unfold_next);
	grpc_slice_unref(s->message);
	s->message = grpc_empty_slice();
	s->rest = BYTES_NONE;
}

void stream_lanes_forget(struct net *n, struct stream *s)
{
	message_drop(n, s);
	if (s->due)
		LL_DELETE2(n->streams->due, s, next_due);
	s->due = false;
}

bool lanes_have_parts(const struct net *n)
{
	return n->streams->unfolding != NULL;
}

/* Puts the first message behind the others. */
static void rotate(struct streams *all)
{
	struct stream *s = all->unfolding;

	DL_DELETE2(all->unfolding, s, unfold_prev, unfold_next);
	DL_APPEND2(all->unfolding, s, unfold_prev, unfold_next);
}

bool lanes_part_is_next(struct net *n)
{
	struct streams *all = n->streams;

	if (all->unfolding == NULL) {
		all->in_a_row = 0;
		return false;
	}
	if (all->in_a_row < LANES_PARTS_IN_A_ROW) {
		all->in_a_row++;
		return true;
	}
	if (all->in_a_row++ == LANES_PARTS_IN_A_ROW)
		rotate(all);
	all->in_a_row %= 2 * LANES_PARTS_IN_A_ROW;
	return false;
}

void lanes_go_on(struct net *n)
{
	n->streams->in_a_row = 0;
}

void lanes_unfold(struct net *n)
{
	struct stream *s = n->streams->unfolding;
	struct lane_part part = {.lane = 0};
	const char *trouble = NULL;

	if (s->rest.size == 0 || s->state != STREAM_OPEN) {
		message_drop(n, s);
		stream_read_again(n, s);
		return;
	}
	if (++s->parts > WIRE_LANE_PARTS_MAX ||
	    wire_lane_next(&s->rest, &part, &trouble) != ERROR_OK) {
		const struct reply r = reply_refusing(ERROR_MALFORMED,
						      trouble != NULL && s->parts <=
										 WIRE_LANE_PARTS_MAX
							      ? trouble
							      : "a message has too many parts");

		n->counters.malformed++;
		message_drop(n, s);
		stream_refuse(n, s, &r);
		return;
	}
	if (part.lane != 0)
		part_deliver(n, s, &part);
}
