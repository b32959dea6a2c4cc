/*
 * Links of sessions, multiplexed over one Sessions stream to their server. Each link is a lane of
 * the stream.
 *
 *   a mux     is such a stream; it exists while it has links, unless it breaks before
 *   a link    belongs to its user; it is reported lost if its mux breaks, or the server ends it
 */
#include "transport/transport_internal.h"

#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "wire/codec.h"
#include "wire/lanes.h"

#define SESSIONS_METHOD "/chubby.v1.Chubby/Sessions"
/* Size at which a message is full. It has at most WIRE_LANE_PARTS_MAX parts, too. The server
 * would refuse a larger message, and the whole stream with it. */
#define MESSAGE_MAX_BYTES (WIRE_LANES_MAX_BYTES / 2)
#define GATHER_MAX_BYTES (HTTP2_PREFIX_BYTES + MESSAGE_MAX_BYTES + WIRE_LANES_MAX_BYTES)
/* Most bytes that wait to be sent, more than the sessions have under way. A server that reads no
 * more has a master that is stuck, and the stream is given up. */
#define WAITING_MAX_BYTES ((size_t)64 << 20)

static void mux_news(struct http2_call *c);

static const struct http2_sort mux_sort = {
	.message_max = WIRE_LANES_MAX_BYTES * 2,
	.news = mux_news,
};

struct lane {
	uint64_t link;   /* the number that the user gave */
	uint64_t number; /* the number of the lane */
	struct transport_user *user;
	struct mux *mux;
	bool answered;
	struct lane *previous, *next; /* in user->lanes */
	UT_hash_handle hh;            /* in mux->lanes, by number */
};

struct message {
	struct buffer bytes;
	struct message *next;
};

/* One Sessions stream. Each message, also the one that is being gathered, begins with
 * HTTP2_PREFIX_BYTES of room. */
struct mux {
	struct http2_call call;
	struct connection *connection; /* NULL: it broke */
	struct buffer gather;          /* parts of the next message */
	uint32_t parts;                /* in `gather` */
	struct message *messages;      /* owned; to be sent before that one */
	size_t waiting_bytes;
	struct lane *lanes;
	uint64_t last_lane;
	struct bytes rest; /* the unread part of the received message */
	bool unfolding, breaking;
	bool is_replaced;            /* its connection has lost a race */
	bool is_outdated;            /* it was refused, and the certificate files have changed */
	enum shortage shortage;      /* of its connection, when it broke */
	char trouble[TROUBLE_BYTES]; /* why it broke, if no replica said so */
	struct mux *previous_unfolding, *next_unfolding, *previous_breaking, *next_breaking;
};

uint32_t connection_links(const struct connection *c)
{
	return c->mux != NULL ? HASH_CNT(hh, c->mux->lanes) : 0;
}

/* ---- life ----------------------------------------------------------------------------------- */

static struct mux *mux_open(struct connection *c)
{
	struct mux *k = mem_zalloc(sizeof(*k));

	k->connection = c;
	buffer_init(&k->gather, GATHER_MAX_BYTES);
	if (!c->failed)
		CHECK(http2_call_begin(c->http2, &k->call, &mux_sort, SESSIONS_METHOD));
	c->mux = k;
	return k;
}

static void unfold_begin(struct transport *t, struct mux *k)
{
	if (k->unfolding)
		return;
	k->unfolding = true;
	DL_APPEND2(t->unfolding, k, previous_unfolding, next_unfolding);
}

static void unfold_end(struct transport *t, struct mux *k)
{
	if (!k->unfolding)
		return;
	k->unfolding = false;
	DL_DELETE2(t->unfolding, k, previous_unfolding, next_unfolding);
}

static void mux_free(struct transport *t, struct mux *k)
{
	struct connection *c = k->connection;

	CHECK(k->lanes == NULL);
	unfold_end(t, k);
	if (k->breaking)
		DL_DELETE2(t->breaking, k, previous_breaking, next_breaking);
	while (k->messages != NULL) {
		struct message *m = k->messages;

		LL_DELETE(k->messages, m);
		buffer_release(&m->bytes);
		free(m);
	}
	buffer_release(&k->gather);
	if (c != NULL)
		http2_call_reset(c->http2, &k->call);
	http2_call_release(&k->call);
	free(k);
	if (c == NULL)
		return;
	c->mux = NULL;
	connection_due(c); /* this tells the server that the stream is over */
	connection_settle(c);
}

/* Ends the stream. Its links are reported as lost, after all that it has received. New links get
 * another stream. */
static void mux_break(struct transport *t, struct mux *k, const char *trouble)
{
	struct connection *c = k->connection;

	if (k->breaking)
		return;
	snprintf(k->trouble, sizeof(k->trouble), "%s", trouble);
	k->shortage = c->shortage;
	k->is_replaced = c->is_replaced;
	k->breaking = true;
	DL_APPEND2(t->breaking, k, previous_breaking, next_breaking);
	if (k->call.status == GRPC_UNAUTHENTICATED)
		k->is_outdated = connection_refused(c);
	http2_call_reset(c->http2, &k->call);
	k->connection = NULL;
	c->mux = NULL;
	connection_due(c);
	connection_settle(c);
}

void mux_fail(struct mux *k)
{
	http2_call_lose(&k->call);
	mux_break(k->connection->transport, k, k->connection->trouble);
}

static void mux_news(struct http2_call *call)
{
	struct mux *k = CONTAINER_OF(call, struct mux, call);

	unfold_begin(k->connection->transport, k);
}

static void lane_free(struct lane *l)
{
	struct mux *k = l->mux;

	HASH_DEL(k->lanes, l);
	DL_DELETE2(l->user->lanes, l, previous, next);
	if (k->lanes == NULL)
		mux_free(l->user->transport, k);
	free(l);
}

/* ---- sending -------------------------------------------------------------------------------- */

/* Makes a message of the first `size` bytes that were gathered, which are `parts` parts. */
static void gather_split(struct mux *k, size_t size, uint32_t parts)
{
	struct message *m = mem_zalloc(sizeof(*m));

	buffer_init(&m->bytes, GATHER_MAX_BYTES);
	CHECK(buffer_append(&m->bytes, (struct bytes){k->gather.data, size}));
	LL_APPEND(k->messages, m);
	k->waiting_bytes += size;
	k->parts -= parts;
	memmove(k->gather.data + HTTP2_PREFIX_BYTES, k->gather.data + size, k->gather.size - size);
	k->gather.size -= size - HTTP2_PREFIX_BYTES;
	if (k->parts == 0)
		buffer_release(&k->gather);
	if (k->connection != NULL && k->waiting_bytes > WAITING_MAX_BYTES * HASH_CNT(hh, k->lanes))
		mux_break(k->connection->transport, k, "it has stopped reading");
}

/* Returns the position at which the next part begins. */
static size_t gather_begin(struct mux *k)
{
	if (k->gather.size == 0)
		CHECK(buffer_extend(&k->gather, HTTP2_PREFIX_BYTES) != NULL);
	return k->gather.size;
}

/* Notes that a part was added behind the first `before` bytes. */
static void gather_grew(struct mux *k, size_t before)
{
	k->parts++;
	if (k->gather.size > MESSAGE_MAX_BYTES && k->parts > 1)
		gather_split(k, before, k->parts - 1);
	if (k->gather.size > MESSAGE_MAX_BYTES || k->parts == WIRE_LANE_PARTS_MAX)
		gather_split(k, k->gather.size, k->parts);
	if (k->connection != NULL)
		connection_due(k->connection);
}

bool mux_waits(const struct mux *k)
{
	return k->messages != NULL || k->parts > 0;
}

void mux_send(struct mux *k)
{
	struct message *m = k->messages;

	if (!http2_call_can_send(&k->call) || (m == NULL && k->parts == 0))
		return;
	if (m == NULL) {
		http2_call_send(k->connection->http2, &k->call, &k->gather);
		k->parts = 0;
		return;
	}
	LL_DELETE(k->messages, m);
	k->waiting_bytes -= m->bytes.size;
	http2_call_send(k->connection->http2, &k->call, &m->bytes);
	buffer_release(&m->bytes);
	free(m);
}

/* ---- links ---------------------------------------------------------------------------------- */

static struct lane *lane_find(const struct transport_user *u, uint64_t link)
{
	struct lane *l;

	DL_FOREACH2(u->lanes, l, next)
	{
		if (l->link == link)
			return l;
	}
	return NULL;
}

/* Closes the user's own connections that were only used to find the master. This is done after
 * the master has answered: if it does not, the others are asked again, and handshakes are
 * expensive. In a crowd they stay for a while, since they may become standby connections. */
static void rests_end(struct transport_user *u)
{
	struct connection *c, *next;

	DL_FOREACH_SAFE2(u->connections, c, next, next)
	{
		if (c->mux == NULL && c->questions == NULL && !u->pace.is_large_cell)
			connection_free(c);
	}
}

void transport_connect(struct transport_user *u, const char *address, uint64_t number)
{
	struct connection *c = connection_to(u, address, 0, true);
	struct lane *l = mem_zalloc(sizeof(*l));
	struct mux *k = c->mux != NULL ? c->mux : mux_open(c);

	l->link = number;
	l->number = ++k->last_lane;
	l->user = u;
	l->mux = k;
	HASH_ADD(hh, k->lanes, number, sizeof(l->number), l);
	DL_APPEND2(u->lanes, l, previous, next);
	if (c->failed)
		mux_fail(k);
}

void transport_race(struct transport_user *u, uint64_t number)
{
	const struct lane *l = lane_find(u, number);
	struct connection *c = l != NULL ? l->mux->connection : NULL;

	if (c != NULL && connection_contact(c) == CONTACT_ESTABLISHED)
		racing_begin(c, u);
}

static void lane_end(struct lane *l)
{
	struct mux *k = l->mux;
	size_t before;

	if (k->connection != NULL) {
		before = gather_begin(k);
		CHECK(wire_lane_add_end(l->number, NULL, &k->gather) == ERROR_OK);
		gather_grew(k, before);
	}
	lane_free(l);
}

void transport_disconnect(struct transport_user *u, uint64_t number, bool silent)
{
	struct lane *l = lane_find(u, number);

	if (l == NULL)
		return;
	if (silent && l->mux->connection != NULL)
		connection_doubt(l->mux->connection, u);
	lane_end(l);
}

void lanes_forget(struct transport_user *u)
{
	while (u->lanes != NULL)
		lane_end(u->lanes);
}

int64_t transport_moved(const struct transport_user *u, uint64_t number)
{
	const struct lane *l = lane_find(u, number);

	return l != NULL && l->mux->connection != NULL ? connection_moved(l->mux->connection) : 0;
}

bool transport_send(struct transport_user *u, uint64_t number, uint64_t call_id,
		    const struct request *r)
{
	struct lane *l = lane_find(u, number);
	struct mux *k;
	size_t before;

	if (l == NULL || l->mux->connection == NULL)
		return true;
	k = l->mux;
	before = gather_begin(k);
	if (wire_lane_add_request(l->number, call_id, r, &k->gather) != ERROR_OK)
		return false;
	gather_grew(k, before);
	u->transport->changes = u->transport->changes || r->number != 0;
	return true;
}

/* ---- events --------------------------------------------------------------------------------- */

static void report_lost(struct lane *l, struct transport_event *ret)
{
	ret->kind = TRANSPORT_LINK_LOST;
	ret->owner = l->user->owner;
	ret->link = l->link;
}

static void report_trouble(const char *trouble, struct transport_event *ret)
{
	struct bytes text = bytes_of_text(trouble);

	ret->reply = (struct reply){.error = ERROR_UNAVAILABLE};
	if (arena_copy(&ret->arena, text, &text))
		ret->reply.message = text;
}

/* Reports the next link of a broken stream, with the refusal if a replica ended the stream with
 * one. */
static void break_next(struct mux *k, struct transport_event *ret)
{
	struct lane *l = k->lanes;

	report_lost(l, ret);
	ret->shortage = k->shortage;
	/* Only a link that has worked skips the backoff, so an invalid certificate cannot loop. */
	ret->is_replaced = k->is_replaced || (k->is_outdated && l->answered);
	if (k->call.details.size == 0 ||
	    wire_decode_status(buffer_view(&k->call.details), &ret->arena, &ret->reply) != ERROR_OK)
		report_trouble(k->trouble, ret);
	lane_free(l);
}

static bool part_take(struct lane *l, const struct lane_part *part, struct transport_event *ret)
{
	const char *trouble = NULL;
	enum error e = ERROR_OK;
	bool is_rejected;

	if (part->envelope.size > 0)
		e = wire_decode_server_envelope(part->envelope, &ret->arena, &ret->call_id,
						&ret->reply, &trouble);
	/* After the first answer, WRONG_CELL is about a path. */
	if (!l->answered)
		connection_check_cell(l->mux->connection, &ret->reply);
	is_rejected = !l->answered && ret->reply.error == ERROR_WRONG_CELL &&
		      l->mux->connection != NULL &&
		      old_address_is_possible(l->mux->connection, true);
	if (part->end || e != ERROR_OK || is_rejected) {
		report_lost(l, ret);
		if (is_rejected)
			report_trouble(old_address_trouble, ret);
		else if (e != ERROR_OK || ret->reply.error == ERROR_OK)
			report_trouble(part->end ? "it closed the session's stream"
						 : "its response is malformed",
				       ret);
		if (part->end)
			lane_free(l);
		else
			lane_end(l); /* the client leaves a server that it cannot understand */
		return true;
	}
	if (part->envelope.size == 0)
		return false;
	if (!l->answered)
		rests_end(l->user);
	l->answered = true;
	ret->kind = TRANSPORT_MESSAGE;
	ret->owner = l->user->owner;
	ret->link = l->link;
	return true;
}

/* Takes the next part of the received messages. */
static bool unfold_next(struct transport *t, struct mux *k, struct transport_event *ret)
{
	struct lane_part part = {.lane = 0};
	const char *trouble = NULL;
	struct lane *l;

	if (k->rest.size == 0 && !http2_call_take(&k->call, &k->rest)) {
		unfold_end(t, k);
		if (k->call.over)
			mux_break(t, k, "it closed the stream");
		return false;
	}
	if (k->rest.size == 0)
		return false; /* an empty message */
	if (wire_lane_next(&k->rest, &part, &trouble) != ERROR_OK) {
		k->rest = BYTES_NONE;
		unfold_end(t, k);
		mux_break(t, k, "its response is malformed");
		return false;
	}
	HASH_FIND(hh, k->lanes, &part.lane, sizeof(part.lane), l);
	return l != NULL && part_take(l, &part, ret);
}

bool muxes_take(struct transport *t, struct transport_event *ret)
{
	while (t->unfolding != NULL) {
		if (unfold_next(t, t->unfolding, ret))
			return true;
	}
	if (t->breaking == NULL)
		return false;
	break_next(t->breaking, ret);
	return true;
}
