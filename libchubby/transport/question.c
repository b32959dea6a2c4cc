/*
 * Questions: single requests with one answer each, which are unary calls of gRPC.
 */
#include "transport/transport_internal.h"

#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "base/clock.h"
#include "wire/codec.h"

#define GRPC_UNIMPLEMENTED 12
#define HTTP_OK 200

static void question_news(struct http2_call *c);

static const struct http2_sort question_sort = {
	.one_message = true,
	.message_max = WIRE_MESSAGE_MAX_BYTES * 2,
	.news = question_news,
};

/* ---- decided -------------------------------------------------------------------------------- */

void question_over(struct question *q)
{
	struct transport *t = q->user->transport;

	if (q->over)
		return;
	q->over = true;
	timers_cancel(&t->timers, &q->timer);
	DL_APPEND2(t->answered, q, previous_answered, next_answered);
}

static void question_news(struct http2_call *c)
{
	struct question *q = CONTAINER_OF(c, struct question, call);

	if (!c->over)
		return;
	if (q->connection != NULL && c->status == 0)
		q->connection->served = true;
	question_over(q);
}

static void trouble_of(struct question *q, const struct connection *c)
{
	snprintf(q->trouble, sizeof(q->trouble), "%s", c->trouble);
	q->cause = c->shortage != SHORTAGE_NONE ? ERROR_RESOURCE_EXHAUSTED : c->cause;
	q->shortage = c->shortage;
}

/* Removes the question from its connection. */
static void question_detach(struct question *q)
{
	struct connection *c = q->connection;

	if (c == NULL)
		return;
	q->connection = NULL;
	http2_call_reset(c->http2, &q->call);
	DL_DELETE2(c->questions, q, previous, next);
	connection_due(c); /* this tells the server, if it still works on it */
	connection_settle(c);
}

void question_fail(struct question *q, const struct connection *why)
{
	/* An answer that has already arrived counts. */
	if (!q->over)
		trouble_of(q, why);
	http2_call_lose(&q->call);
	question_over(q);
	question_detach(q);
}

/* Ends a question whose time is over. If nothing arrived on its connection since, something in
 * between may have forgotten the connection. While the lease lasts, the question then awaits the
 * outcome of a race: repeated questions would all arrive together after an outage. */
void question_tick(struct question *q)
{
	struct connection *c = q->connection;
	bool connected = c->source.fd >= 0;
	int64_t now_ns = clock_now_ns(), late_ns = now_ns - c->transport->looked_ns;
	int64_t since_ns = connected ? c->connected_ns : dial_began(c->dial);

	(void)racing_call_off(c);
	/* The server had less time than that: it is far away, or this process was late. */
	if (since_ns > q->asked_ns && since_ns + q->timeout_ns > c->transport->looked_ns) {
		timers_set(&c->transport->timers, &q->timer, since_ns + q->timeout_ns + late_ns);
		return;
	}
	if (connected && c->heard_ns < q->asked_ns)
		connection_doubt(c, q->user);
	if (c->race.is_silent && !c->retired && now_ns < q->lease_end_ns) {
		racing_begin(c, q->user);
		timers_set(&c->transport->timers, &q->timer,
			   now_ns + reconnect_bound_ns(q->timeout_ns, q->lease_end_ns, now_ns));
		return;
	}
	q->cause = connected && c->heard_ns != 0 ? ERROR_DEADLINE_EXCEEDED : ERROR_OK;
	snprintf(q->trouble, sizeof(q->trouble), "%s",
		 connected ? "the server accepted the connection, but did not respond in time: a "
			     "replica that is suspended or busy, or another program"
			   : c->dial->trouble);
	question_over(q);
	question_detach(q);
}

/* ---- asked ---------------------------------------------------------------------------------- */

void question_send(struct question *q, struct connection *c, struct buffer *message,
		   int64_t timeout_ns)
{
	if (c->failed) {
		trouble_of(q, c);
		question_over(q);
		return;
	}
	if (!http2_call_begin(c->http2, &q->call, &question_sort, wire_method_path(q->kind))) {
		snprintf(q->trouble, sizeof(q->trouble), "it is not accepting new calls");
		question_over(q);
		return;
	}
	http2_call_send(c->http2, &q->call, message);
	q->connection = c;
	q->timeout_ns = timeout_ns;
	DL_APPEND2(c->questions, q, previous, next);
	timers_set(&c->transport->timers, &q->timer, q->asked_ns + timeout_ns);
	if (c->race.is_silent)
		racing_begin(c, q->user);
	connection_due(c);
}

bool transport_ask(struct transport_user *u, const char *address, uint32_t place, uint64_t number,
		   const struct request *r, int64_t timeout_ns)
{
	struct connection *c;
	struct buffer message;
	struct question *q;

	buffer_init(&message, WIRE_MESSAGE_MAX_BYTES + HTTP2_PREFIX_BYTES);
	CHECK(buffer_extend(&message, HTTP2_PREFIX_BYTES) != NULL);
	if (wire_encode_request(r, &message) != ERROR_OK) {
		buffer_release(&message);
		return false;
	}
	q = mem_zalloc(sizeof(*q));
	q->user = u;
	q->number = number;
	q->kind = r->kind;
	q->knows_cell = r->cell_id.size > 0;
	q->asked_ns = clock_now_ns();
	q->lease_end_ns = u->pace.lease_end_ns;
	q->timer = (struct timer){.kind = TIMER_QUESTION, .owner = q};
	DL_APPEND2(u->questions, q, previous_of_user, next_of_user);
	c = connection_to(u, address, place, false);
	if (!question_joins(q, c, r,
			    (struct bytes){message.data + HTTP2_PREFIX_BYTES,
					   message.size - HTTP2_PREFIX_BYTES}))
		question_send(q, c, &message, timeout_ns);
	buffer_release(&message);
	return true;
}

/* ---- told ----------------------------------------------------------------------------------- */

static bool is_rejected(struct question *q, const struct reply *r)
{
	if (q->kind != MESSAGE_FIND_MASTER || q->connection == NULL ||
	    !old_address_rejects(q->connection, q->knows_cell, r))
		return false;
	snprintf(q->trouble, sizeof(q->trouble), "%s", old_address_trouble);
	return true;
}

/* Reads the answer. False: no replica has answered. */
static bool answer_take(struct question *q, struct arena *arena, struct reply *ret_reply)
{
	struct http2_call *c = &q->call;
	struct bytes message = buffer_view(&q->answer);
	const char *trouble = NULL;
	enum error e;

	if (message.size > 0 || (c->status == 0 && http2_call_take(c, &message))) {
		e = wire_decode_reply(q->kind, message, arena, ret_reply, &trouble);
		if (e != ERROR_OK)
			*ret_reply = (struct reply){.error = e};
		else if (is_rejected(q, ret_reply))
			return false;
		else
			question_remember(q, message, ret_reply);
		question_share(q, message);
		return true;
	}
	if (c->details.size > 0 &&
	    wire_decode_status(buffer_view(&c->details), arena, ret_reply) == ERROR_OK)
		return !is_rejected(q, ret_reply);
	*ret_reply = (struct reply){.error = ERROR_UNIMPLEMENTED};
	return c->status == GRPC_UNIMPLEMENTED;
}

/* Reports the answer of a server that is no replica, or of a proxy. */
static void trouble_take(struct question *q)
{
	const struct http2_call *c = &q->call;

	if (q->trouble[0] != '\0')
		return;
	if (c->http_status != 0 && c->http_status != HTTP_OK)
		snprintf(q->trouble, sizeof(q->trouble),
			 "another program answers there, with HTTP status %d", c->http_status);
	else if (c->status > 0)
		snprintf(q->trouble, sizeof(q->trouble), "gRPC status %d came from there: %.100s",
			 c->status, c->text);
	else
		snprintf(q->trouble, sizeof(q->trouble), "it disconnected before it responded");
}

static void question_free(struct question *q)
{
	struct transport_user *u = q->user;

	question_leave(q);
	if (q->over)
		DL_DELETE2(u->transport->answered, q, previous_answered, next_answered);
	timers_cancel(&u->transport->timers, &q->timer);
	question_detach(q);
	http2_call_release(&q->call);
	DL_DELETE2(u->questions, q, previous_of_user, next_of_user);
	free(q);
}

bool questions_take(struct transport *t, struct transport_event *ret)
{
	struct question *q = t->answered;
	struct bytes text;

	if (q == NULL)
		return false;
	ret->kind = TRANSPORT_ANSWER;
	ret->owner = q->user->owner;
	ret->question = q->number;
	ret->places = question_places(q);
	ret->answered = q->trouble[0] == '\0' && answer_take(q, &ret->arena, &ret->reply);
	if (q->call.status == GRPC_UNAUTHENTICATED && q->connection != NULL)
		(void)connection_refused(q->connection);
	if (ret->answered)
		connection_check_cell(q->connection, &ret->reply);
	if (!ret->answered) {
		trouble_take(q);
		ret->reply = (struct reply){.error = q->cause != ERROR_OK ? q->cause
									  : ERROR_UNAVAILABLE};
		ret->shortage = q->shortage;
		text = bytes_of_text(q->shortage ? shortage_message(q->shortage) : q->trouble);
		if (arena_copy(&ret->arena, text, &text))
			ret->reply.message = text;
	}
	ret->reply.kind = q->kind;
	question_share(q, BYTES_NONE);
	question_free(q);
	return true;
}

void questions_forget(struct transport_user *u)
{
	while (u->questions != NULL)
		question_free(u->questions);
}
