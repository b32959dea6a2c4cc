/*
 * Decides when a request begins, and keeps the answers of each client in order (G4, G10, G11).
 *
 * Only the oldest request of a client is ever answered. An answer that comes out of turn is
 * dropped, and its call is made again behind the earlier ones: a read must not be older than the
 * one before it, and the cell repeats the answer to a change. The exception is a paged read from
 * before a gap in the feed, which may finish ahead of the resynchronization (resync.c).
 */
#include "zookeeper/protocol/zookeeper_internal.h"

#include <string.h>

#define CALLS_MAX 448 /* of the session core's 512, so that a Renew never waits */
#define CALLS_OF_CLIENT_MAX 64
#define PING_XID (-2)
#define ROOM_MAX_BYTES ((size_t)24 << 20) /* the master cuts a stream off at 32 MiB */

/* ---- requests ------------------------------------------------------------------------------- */

/* Brings the request's share of its client's memory up to date. */
static void request_count(struct zk_request *q)
{
	const size_t bytes = sizeof(*q) + q->frame_bytes + q->arena.used_bytes + q->paths.capacity;

	q->client->request_bytes += bytes - q->held_bytes;
	q->held_bytes = bytes;
}

void zk_request_arrived(struct zookeeper_client *c, struct bytes frame)
{
	struct zookeeper *z = c->z;
	struct zk_request *q;

	c->frames_received++;
	z->figures->frames_received++;
	if (z->state != ZOOKEEPER_SERVING) {
		zk_client_end(c, ZOOKEEPER_END_NOT_READY, bytes_of_text(z->root.trouble_text));
		return;
	}
	q = mem_alloc(sizeof(*q) + frame.size);
	*q = (struct zk_request){.client = c, .arrived_ns = z->now_ns, .frame_bytes = frame.size};
	memcpy(q->frame, frame.data, frame.size);
	arena_init(&q->arena, SIZE_MAX); /* each use is bounded by the frame or by a limit */
	q->is_greeting = !c->has_begun;
	c->has_begun = true;
	DL_APPEND(c->requests, q);
	c->request_count++;
	request_count(q);
	z->figures->open_requests++;
	if (c->unbegun == NULL)
		c->unbegun = q;
	zk_list_add(c, ZK_AWAKE);
}

struct zk_request *zk_request_prepend(struct zookeeper_client *c)
{
	struct zk_request *q = mem_alloc(sizeof(*q));

	/* The request answers nothing, so it need not wait for a renewal (G1). */
	*q = (struct zk_request){.client = c,
				 .arrived_ns = ZK_LONG_AGO_NS,
				 .has_steps = true,
				 .is_internal = true};
	arena_init(&q->arena, SIZE_MAX);
	/* A read whose revision is already fixed continues, and holds later events back. */
	if (!zk_snapshot_is_paging(c->reader) || c->requests->has_steps)
		zk_snapshot_leave(c);
	DL_PREPEND(c->requests, q);
	c->request_count++;
	request_count(q);
	c->z->figures->open_requests++;
	zk_turn_leave(c);
	zk_list_remove(c, ZK_BATCHED);
	/* The calls under way are out of turn now, and begin again behind this request. */
	c->repeats = c->call_count > 0;
	c->unbegun = q;
	zk_list_add(c, ZK_AWAKE);
	return q;
}

void *zk_request_alloc(struct zk_request *q, size_t count, size_t size_bytes)
{
	void *memory = arena_alloc(&q->arena, count * size_bytes);

	CHECK(memory != NULL);
	return memory;
}

struct bytes zk_request_copy(struct zk_request *q, struct bytes b)
{
	if (b.size == 0)
		return BYTES_NONE;
	return (struct bytes){memcpy(zk_request_alloc(q, b.size, 1), b.data, b.size), b.size};
}

static void request_free(struct zk_request *q)
{
	arena_release(&q->arena);
	buffer_release(&q->paths);
	free(q);
}

static void request_remove(struct zookeeper_client *c, struct zk_request *q)
{
	const bool wanted_bytes = zookeeper_client_wants_bytes(c);

	if (c->unbegun == q)
		c->unbegun = q->next;
	DL_DELETE(c->requests, q);
	c->request_count--;
	c->request_bytes -= q->held_bytes;
	c->z->figures->open_requests--;
	zk_client_count(c);
	if (!wanted_bytes)
		zk_list_add(c, ZK_READY);
}

static void request_done(struct zookeeper_client *c, struct zk_request *q)
{
	struct zookeeper_figures *figures = c->z->figures;
	const uint64_t took_ns = (uint64_t)(c->z->now_ns - q->arrived_ns);

	if (q->is_internal) {
		request_remove(c, q);
		request_free(q);
		return;
	}
	figures->answered++;
	figures->latency_sum_ns += took_ns;
	if (took_ns > figures->latency_max_ns)
		figures->latency_max_ns = took_ns;
	figures->reads += q->way == ZK_LOOK;
	figures->writes += q->way == ZK_CHANGE;
	request_remove(c, q);
	request_free(q);
}

void zk_requests_drop(struct zookeeper_client *c)
{
	while (c->requests != NULL) {
		struct zk_request *q = c->requests;

		request_remove(c, q);
		if (q->call == 0) {
			request_free(q);
			continue;
		}
		q->client = NULL;
		q->is_harmful = q->way == ZK_VISIT ||
				(q->way == ZK_CHANGE && c->end == ZOOKEEPER_END_FAILED);
		DL_APPEND(c->z->orphans, q);
		c->z->has_new_orphans = true;
	}
}

void zk_orphans_free(struct zookeeper *z)
{
	struct zk_request *q, *next;

	DL_FOREACH_SAFE(z->orphans, q, next)
		request_free(q);
	z->orphans = NULL;
}

/* A late Visit would end the client's next connection, and a Change behind a failed one would be
 * sent again and again. Other calls run to their end, since they still take room at the
 * master. */
static void orphans_cancel(struct zookeeper *z)
{
	for (struct zk_request *q = z->orphans; z->has_new_orphans && q != NULL; q = q->next) {
		if (q->is_harmful)
			session_cancel(z->session, z->now_ns, q->call);
	}
	z->has_new_orphans = false;
}

/* ---- plans ---------------------------------------------------------------------------------- */

static zk_plan *plan_of(int32_t opcode)
{
	switch (opcode) {
	case ZK_CREATE:
	case ZK_CREATE_2:
	case ZK_CREATE_CONTAINER:
	case ZK_DELETE:
	case ZK_CHECK:
	case ZK_SET_DATA:
	case ZK_SET_ACL:
		return zk_plan_write;
	case ZK_MULTI:
		return zk_plan_multi;
	case ZK_CLOSE:
		return zk_plan_close;
	case ZK_EXISTS:
	case ZK_GET_DATA:
	case ZK_GET_ACL:
	case ZK_GET_CHILDREN:
	case ZK_GET_CHILDREN_2:
		return zk_plan_read;
	case ZK_MULTI_READ:
		return zk_plan_multi_read;
	case ZK_SYNC:
		return zk_plan_sync;
	case ZK_GET_EPHEMERALS:
		return zk_plan_ephemerals;
	case ZK_COUNT_ALL:
		return zk_plan_count_all;
	case ZK_SET_WATCHES:
	case ZK_SET_WATCHES_2:
		return zk_plan_set_watches;
	case ZK_ADD_WATCH:
		return zk_plan_add_watch;
	case ZK_CHECK_WATCHES:
	case ZK_REMOVE_WATCHES:
		return zk_plan_find_watches;
	case ZK_PING:
		return zk_plan_ping;
	case ZK_AUTH:
		return zk_plan_auth;
	case ZK_SASL:
		return zk_plan_sasl;
	case ZK_WHO_AM_I:
		return zk_plan_who_am_i;
	default:
		return NULL;
	}
}

enum zk_error zk_plan_local(struct zk_request *q, zk_finish *finish)
{
	q->way = ZK_LOCAL;
	q->finish = finish;
	return ZK_OK;
}

static bool refuse(struct zookeeper_client *c, struct zk_request *q, const struct reply *r)
{
	(void)r;
	return zk_answer(c, q, q->error);
}

static void request_plan(struct zookeeper_client *c, struct zk_request *q)
{
	struct zk_reader record = {{q->frame, q->frame_bytes}, false};
	zk_plan *plan = zk_plan_greeting;
	enum zk_error error;

	if (!q->is_greeting) {
		q->xid = zk_read_int(&record);
		q->opcode = zk_read_int(&record);
		plan = plan_of(q->opcode);
	}
	error = plan != NULL ? plan(c, q, &record) : ZK_UNIMPLEMENTED;
	if (record.failed && q->is_greeting)
		zk_client_end(c, ZOOKEEPER_END_MALFORMED,
			      bytes_of_text("its first frame is malformed"));
	if (record.failed || error != ZK_OK) {
		q->error = record.failed ? ZK_MARSHALLING : error;
		(void)zk_plan_local(q, refuse);
	}
	request_count(q);
}

/* ---- beginning ------------------------------------------------------------------------------ */

static void call_begin(struct zookeeper_client *c, struct zk_request *q)
{
	struct request r = {.kind = q->way == ZK_LOOK ? MESSAGE_LOOK : MESSAGE_CHANGE};

	if (q->way == ZK_VISIT) {
		zk_visit_call(c, q, &r);
	} else if (q->way == ZK_LOOK) {
		r.look.count = q->count;
		r.look.items = q->items;
		r.look.room_bytes = (uint32_t)q->room_bytes;
		r.look.guest = c->guest.guest;
	} else {
		if (q->ordinal == 0)
			q->ordinal = ++c->ordinal;
		c->closes |= q->opcode == ZK_CLOSE;
		r.change.guest = c->guest;
		r.change.ordinal = q->ordinal;
		r.change.identities = q->identities;
		if (q->large_write != NULL) {
			r.change.part = q->large_write->part;
		} else {
			r.change.count = q->count;
			r.change.ops = q->ops;
		}
		zk_batch_writes(c);
	}
	c->unbegun = q->next;
	c->call_count++;
	c->z->call_count++;
	c->z->room_bytes += q->room_bytes;
	q->call = zk_call(c->z, &r, q);
}

/*
 * Clients wait about a third of their timeout for the answer to a ping. If that is too short for a
 * failover, the answer does not wait for its Renew. Like an event, it is still subject to G8.
 */
static bool ping_is_urgent(const struct zookeeper_client *c)
{
	return c->timeout_ns < ZOOKEEPER_SHORT_TIMEOUT_NS;
}

/*
 * Returns whether a request may be sent directly behind the last step of a resynchronization. The
 * two answers then arrive together. If the request waited for the first answer, the next gap could
 * invalidate its own, and frequent gaps would starve the client.
 */
static bool may_follow_resync(const struct zookeeper_client *c, const struct zk_request *q)
{
	return c->resync->paths.size == 0 &&
	       (q->way == ZK_CHANGE || (q->way == ZK_LOOK && !(q->needs_snapshot && q->has_steps)));
}

/* Returns the request that may begin now, as far as its own client decides that. */
static struct zk_request *request_next(struct zookeeper_client *c)
{
	struct zk_request *q = c->unbegun;
	const struct zk_request *last = q != NULL && q != c->requests ? q->prev : NULL;
	const bool follows_resync = last != NULL && last == c->resync;

	if (follows_resync)
		last = NULL;
	if (q == NULL || c->repeats || zk_client_is_behind(c) || (last != NULL && last->has_steps))
		return NULL;
	if (q->way == ZK_UNREAD)
		request_plan(c, q);
	if (c->end != ZOOKEEPER_END_NONE)
		return NULL;
	/* Behind a resynchronization, ping_overtake() answers instead, without a zxid. */
	if (q == c->requests && !q->is_greeting && q->opcode == ZK_PING && ping_is_urgent(c))
		return q;
	if (q->way != ZK_VISIT && q->arrived_ns > c->renewed_ns + ZK_SLACK_NS)
		return NULL; /* G1 */
	if (last != NULL && (last->way != q->way || c->call_count >= CALLS_OF_CLIENT_MAX))
		return NULL; /* G4 */
	if (follows_resync && !may_follow_resync(c, q))
		return NULL;
	/* The comparison could mistake a new change for one that a persistent watch has missed. */
	if (c->resync != NULL && q->way == ZK_CHANGE && q->ordinal == 0)
		return NULL;
	if (q->needs_snapshot && last == NULL && c->reader == NULL)
		zk_snapshot_join(c, q);
	return q->needs_snapshot ? NULL : q;
}

/*
 * Answers a ping that is stuck behind a delayed request, since the client would otherwise give its
 * connection up. Clients recognise the answer by its fixed xid. The answer has no zxid, because the
 * delayed request may still owe the client events.
 */
static void ping_overtake(struct zookeeper_client *c)
{
	struct zk_request *ping = c->requests->prev;
	struct zk_reader header = {{ping->frame, ping->frame_bytes}, false};
	struct zk_frame f;

	if (c->z->now_ns < c->requests->arrived_ns + c->timeout_ns / 8 ||
	    c->requests->is_greeting || c->closes || c->end != ZOOKEEPER_END_NONE)
		return;
	if (zk_read_int(&header) != PING_XID || zk_read_int(&header) != ZK_PING ||
	    (ping->arrived_ns > c->renewed_ns + ZK_SLACK_NS && !ping_is_urgent(c)) ||
	    zk_client_is_behind(c))
		return;
	f = zk_frame_begin(c);
	zk_write_int(&f.w, PING_XID);
	zk_write_long(&f.w, 0);
	zk_write_int(&f.w, ZK_OK);
	(void)zk_frame_end(c, &f);
	c->z->figures->pings++;
	request_done(c, ping);
}

/* Answers what needs no call, so that a ping does not wait for other clients' turns. */
static void client_advance(struct zookeeper_client *c)
{
	struct zk_request *q;

	while ((q = request_next(c)) != NULL && q->way == ZK_LOCAL) {
		CHECK(q->finish(c, q, NULL));
		request_done(c, q);
	}
	if (c->request_count > 1)
		ping_overtake(c);
	if (q == NULL || c->end != ZOOKEEPER_END_NONE || zk_turn_is_waiting(c))
		return;
	/* The socket may fail right behind a close, which must be under way by then. */
	if (q->way == ZK_CHANGE && c->request_count == 1 && q->opcode != ZK_CLOSE) {
		zk_batch_join(c);
		return;
	}
	zk_list_remove(c, ZK_BATCHED);
	zk_turn_join(c, q);
}

/*
 * Lets identical reads that are waiting share the call of `first`, which has just begun. Each of
 * them could have sent the same call now, so the answer is linearizable for all. A read that
 * arrives later must not join, because it could miss a write that has completed in between.
 */
static void call_share(struct zookeeper *z, struct zk_request *first)
{
	/* Every client gets its own copy of the answer. */
	size_t left_bytes = z->config.buffered_max_bytes / 16;
	struct zookeeper_client *c;

	while (left_bytes >= first->room_bytes && (c = zk_turn_same_read(z, first)) != NULL) {
		struct zk_request *q = request_next(c);

		zk_turn_leave(c);
		if (q == NULL)
			continue;
		left_bytes -= first->room_bytes;
		q->call = first->call;
		q->room_bytes = first->room_bytes;
		zk_memory_reserve(z, q);
		q->shortfalls = first->shortfalls;
		q->sharer = first->sharer;
		first->sharer = q;
		c->unbegun = q->next;
		c->call_count++;
	}
	for (struct zk_request *q = first->sharer; q != NULL; q = q->sharer)
		client_advance(q->client);
}

void zk_requests_run(struct zookeeper *z)
{
	struct zookeeper_client *c;

	orphans_cancel(z);
	while ((c = zk_list_first(z, ZK_AWAKE)) != NULL) {
		zk_list_remove(c, ZK_AWAKE);
		client_advance(c);
	}
	zk_batch_run(z);
	while (z->call_count < CALLS_MAX && (c = zk_turn_first(z)) != NULL) {
		struct zk_request *q = request_next(c);

		if (q == NULL || q->way == ZK_LOCAL) {
			zk_turn_leave(c);
		} else if (z->room_bytes + q->room_bytes > ROOM_MAX_BYTES) {
			return;
		} else {
			zk_turn_take(c, q);
			call_begin(c, q);
			call_share(z, q);
		}
		client_advance(c);
	}
}

/* ---- answers -------------------------------------------------------------------------------- */

static bool has_all_nodes(const struct zk_request *q, const struct reply *r)
{
	if (q->way == ZK_CHANGE && r->znodes.refusal != ERROR_OK)
		return r->znodes.failed_op < q->count;
	if (q->large_write != NULL && !q->large_write->part.is_last)
		return true;
	return q->way == ZK_VISIT || q->opcode == ZK_CLOSE || r->znodes.count == q->count;
}

static bool too_large_tell(struct zookeeper_client *c, const struct zk_request *q)
{
	zk_limit_of_read(c, q);
	return zk_answer(c, q, ZK_MARSHALLING);
}

static void answer_take(struct zookeeper_client *c, struct zk_request *q, const struct reply *r)
{
	const bool lacks_room = q->way == ZK_LOOK && r->error == ERROR_TOO_LARGE;
	const bool is_assembled = c->reader != NULL && c->reader->request == q;

	if (lacks_room && q->room_bytes < ZNODE_ROOM_MAX_BYTES) {
		q->room_bytes = ZNODE_ROOM_MAX_BYTES;
		c->repeats = true;
	} else if (lacks_room && !q->needs_snapshot && (!q->has_steps || q->count == 1)) {
		q->needs_snapshot = true;
		c->repeats = true;
	} else if (r->error != ERROR_OK && !lacks_room) {
		zk_client_end(c, ZOOKEEPER_END_FAILED,
			      r->message.size > 0 ? r->message
						  : bytes_of_text(error_text(r->error)));
	} else if (r->error == ERROR_OK && !has_all_nodes(q, r)) {
		zk_client_end(c, ZOOKEEPER_END_FAILED,
			      bytes_of_text("the cell's answer is malformed"));
	} else if (q != c->requests && !is_assembled) {
		c->repeats = true;
	} else if (lacks_room && !q->has_steps ? too_large_tell(c, q) : q->finish(c, q, r)) {
		request_done(c, q);
	} else {
		c->repeats |= c->call_count > 0;
		c->unbegun = q;
		request_count(q);
	}
}

void zk_request_assembled(struct zookeeper_client *c, const struct reply *r)
{
	struct zk_request *q = c->reader->request;

	q->room_bytes = ZNODE_ROOM_MAX_BYTES; /* more room would not help */
	if (!zookeeper_client_wants_bytes(c))
		zk_renewal_heard(c);
	answer_take(c, q, r);
	zk_list_add(c, ZK_AWAKE);
}

static void request_answered(struct zookeeper *z, struct zk_request *q, const struct reply *r)
{
	struct zookeeper_client *c = q->client;
	const struct zk_request *queued;

	zk_turn_answered(z, q, r);
	q->sharer = NULL;
	q->call = 0;
	if (c == NULL) {
		DL_DELETE(z->orphans, q);
		request_free(q);
		return;
	}
	c->call_count--;
	queued = c->unbegun;
	if (q->way == ZK_CHANGE && c->call_count == 0)
		zk_batch_answered(c);
	/* Its pings are not read now, so the progress of its backlog stands for them. */
	if (!zookeeper_client_wants_bytes(c))
		zk_renewal_heard(c);
	if (c->end == ZOOKEEPER_END_NONE)
		answer_take(c, q, r);
	if (c->repeats && c->call_count == 0) {
		c->repeats = false;
		c->unbegun = c->requests;
	}
	/* A place in a queue is only valid for the request that it was priced for. */
	if (c->unbegun != queued)
		zk_turn_leave(c);
	if (c->unbegun != NULL)
		zk_list_add(c, ZK_AWAKE);
}

void zk_request_answered(struct zookeeper *z, struct zk_request *q, const struct reply *r)
{
	z->call_count--;
	z->room_bytes -= q->room_bytes;
	for (struct zk_request *next; q != NULL; q = next) {
		next = q->sharer;
		request_answered(z, q, r);
	}
}
