/*
 * net, Sessions streams: each lane is a stream of its own to the replica, what several lanes say
 * travels together, and what is wrong with one harms no other.
 */
#include "net_fixture.h"
#include "support/limit_report.h"

#include "net/clients/stream_internal.h"
#include "wire/lanes.h"

#define SESSIONS "/chubby.v1.Chubby/Sessions"

static const struct request question = {.kind = MESSAGE_FIND_MASTER};

/* Parts are gathered in f->out. */
static void add(struct fixture *f, uint64_t lane, uint64_t call_id)
{
	assert_int_equal(wire_lane_add_request(lane, call_id, &question, &f->out), ERROR_OK);
}

static void send_parts(struct fixture *f, struct raw_call *k, bool first)
{
	raw_until(&f->client, f->net, &k->sending, false);
	raw_send(k, buffer_view(&f->out), first);
	buffer_clear(&f->out);
}

static void open_parts(struct fixture *f, struct raw_call *k)
{
	raw_begin(&f->client, k, SESSIONS);
	send_parts(f, k, true);
	raw_read(k, true);
}

/* A part of the message that has arrived; the envelope's answer in *ret_reply. */
struct heard {
	struct lane_part part;
	uint64_t call_id;
	struct reply reply;
};

/* The parts of the next message, and a new read behind it. */
static uint32_t hear(struct fixture *f, struct raw_call *k, struct heard *heard, uint32_t most)
{
	const char *trouble = NULL;
	struct bytes rest;
	uint32_t count = 0;

	raw_until(&f->client, f->net, &k->reading, false);
	assert_true(raw_take(k, &f->in));
	arena_release(&f->arena);
	for (rest = buffer_view(&f->in); rest.size > 0; count++) {
		struct heard *h = &heard[count];

		assert_true(count < most);
		*h = (struct heard){.call_id = 0};
		assert_int_equal(wire_lane_next(&rest, &h->part, &trouble), ERROR_OK);
		if (h->part.envelope.size > 0)
			assert_int_equal(wire_decode_server_envelope(h->part.envelope, &f->arena,
								     &h->call_id, &h->reply,
								     &trouble),
					 ERROR_OK);
	}
	raw_read(k, false);
	return count;
}

static void leave(struct fixture *f, struct raw_call *k, uint32_t lanes)
{
	grpc_call_cancel(k->call, NULL);
	for (uint32_t i = 0; i < lanes; i++)
		raw_expect(&f->client, f->net, NET_STREAM_CLOSED);
	raw_until(&f->client, f->net, &k->ended, true);
	raw_until(&f->client, f->net, &k->reading, false);
	raw_until(&f->client, f->net, &k->sending, false);
	raw_end(k);
}

/* Calls of three lanes come in one message, in order, as calls of three streams; answers and pushes
 * of one turn leave in one message, in order. */
static void test_lanes_are_streams(void **state)
{
	struct fixture *f = *state;
	const struct reply push = {.kind = MESSAGE_WAIT_ENDED,
				   .wait_ended = {.ticket = 9, .grant = {.present = true}}};
	struct raw_call *k = &f->calls[0];
	struct net_event events[4];
	struct net_counters counters;
	struct heard heard[8];

	add(f, 1, 11);
	add(f, 2, 11);
	add(f, 5, 12);
	add(f, 1, 12);
	open_parts(f, k);
	for (uint32_t i = 0; i < 4; i++)
		events[i] = raw_expect(&f->client, f->net, NET_REQUEST);
	assert_int_equal(events[0].stream.n, events[3].stream.n);
	assert_int_not_equal(events[0].stream.n, events[1].stream.n);
	assert_int_not_equal(events[1].stream.n, events[2].stream.n);
	for (uint32_t i = 0; i < 4; i++) {
		const struct reply answer = master_is("a:1", i + 1);

		net_reply(f->net, events[i].call, &answer);
	}
	net_push(f->net, events[2].stream, &push);
	assert_int_equal(hear(f, k, heard, 8), 5);
	for (uint32_t i = 0; i < 4; i++) {
		static const uint64_t lanes[] = {1, 2, 5, 1}, ids[] = {11, 11, 12, 12};

		assert_int_equal(heard[i].part.lane, lanes[i]);
		assert_int_equal(heard[i].call_id, ids[i]);
		assert_int_equal(heard[i].reply.epoch.n, i + 1);
	}
	assert_int_equal(heard[4].part.lane, 5);
	assert_int_equal(heard[4].call_id, 0);
	assert_int_equal(heard[4].reply.wait_ended.ticket, 9);
	net_counters(f->net, &counters);
	assert_int_equal(counters.streams_open, 3);
	leave(f, k, 3);
	net_counters(f->net, &counters);
	assert_int_equal(counters.streams_open, 0);
	assert_int_equal(counters.calls_open, 0);
}

/* A lane that its client ends is closed, with its calls; the others go on, and what comes for it
 * later is ignored: a number is never used again. */
static void test_lane_ended_by_client(void **state)
{
	struct fixture *f = *state;
	const struct reply answer = master_is("a:1", 1);
	struct raw_call *k = &f->calls[0];
	struct net_event one, two, event;
	struct heard heard[2];

	add(f, 1, 1);
	add(f, 2, 1);
	assert_int_equal(wire_lane_add_end(1, NULL, &f->out), ERROR_OK);
	add(f, 1, 2);
	add(f, 2, 2);
	open_parts(f, k);
	one = raw_expect(&f->client, f->net, NET_REQUEST);
	two = raw_expect(&f->client, f->net, NET_REQUEST);
	assert_int_equal(raw_expect(&f->client, f->net, NET_STREAM_CLOSED).stream.n, one.stream.n);
	event = raw_expect(&f->client, f->net, NET_REQUEST);
	assert_int_equal(event.stream.n, two.stream.n);
	net_reply(f->net, one.call, &answer);
	net_push(f->net, one.stream, &answer);
	net_reply(f->net, event.call, &answer);
	assert_int_equal(hear(f, k, heard, 2), 1);
	assert_int_equal(heard[0].part.lane, 2);
	assert_int_equal(heard[0].call_id, 2);
	leave(f, k, 1);
}

/* A lane that the replica closes hears what was said before, and why; the others go on. */
static void test_lane_closed_with_reason(void **state)
{
	struct fixture *f = *state;
	const struct reply refusal = {.error = ERROR_SESSION_EXPIRED,
				      .message = bytes_of_text("the session expired")};
	const struct reply answer = master_is("a:1", 1);
	struct raw_call *k = &f->calls[0];
	struct net_event one, two;
	struct heard heard[4];

	add(f, 1, 1);
	add(f, 2, 1);
	open_parts(f, k);
	one = raw_expect(&f->client, f->net, NET_REQUEST);
	two = raw_expect(&f->client, f->net, NET_REQUEST);
	net_reply(f->net, one.call, &answer);
	net_stream_close(f->net, one.stream, &refusal);
	net_push(f->net, one.stream, &answer);
	assert_int_equal(raw_expect(&f->client, f->net, NET_STREAM_CLOSED).stream.n, one.stream.n);
	net_reply(f->net, two.call, &answer);
	assert_int_equal(hear(f, k, heard, 4), 2);
	assert_int_equal(heard[0].call_id, 1);
	assert_false(heard[0].part.end);
	assert_true(heard[1].part.end);
	assert_int_equal(heard[1].part.lane, 1);
	assert_int_equal(heard[1].reply.error, ERROR_SESSION_EXPIRED);
	expect_text(heard[1].reply.message, "the session expired");
	assert_int_equal(hear(f, k, heard, 4), 1);
	assert_int_equal(heard[0].part.lane, 2);
	leave(f, k, 1);
}

/* An envelope that cannot be read ends its lane and no other; one that cannot be carried out is
 * answered. What is no message of lanes at all ends the stream. */
static void test_lane_malformed(void **state)
{
	struct fixture *f = *state;
	/* lane 3 with three bytes that are no envelope; lane 0; a field that is not known. */
	static const uint8_t junk[] = {0x0a, 0x07, 0x08, 0x03, 0x1a, 0x03, 0xff, 0xff,
				       0xff, 0x0a, 0x02, 0x10, 0x01, 0x78, 0x01};
	static const uint8_t worse[] = {0x0a, 0x7f, 0x08};
	struct raw_call *k = &f->calls[0];
	struct heard heard[2];

	add(f, 1, 1);
	assert_true(buffer_append(&f->out, (struct bytes){junk, sizeof(junk)}));
	add(f, 4, 1);
	open_parts(f, k);
	raw_expect(&f->client, f->net, NET_REQUEST);
	raw_expect(&f->client, f->net, NET_REQUEST);
	assert_int_equal(hear(f, k, heard, 2), 1);
	assert_true(heard[0].part.end);
	assert_int_equal(heard[0].part.lane, 3);
	assert_int_equal(heard[0].reply.error, ERROR_MALFORMED);
	assert_true(buffer_append(&f->out, (struct bytes){worse, sizeof(worse)}));
	send_parts(f, k, false);
	raw_expect(&f->client, f->net, NET_STREAM_CLOSED);
	raw_expect(&f->client, f->net, NET_STREAM_CLOSED);
	raw_until(&f->client, f->net, &k->ended, true);
	raw_until(&f->client, f->net, &k->reading, false);
	assert_int_equal(k->status, GRPC_STATUS_INVALID_ARGUMENT);
	raw_end(k);
}

/* There are so many lanes on a stream, and the next is refused alone. So many parts are in a
 * message, and a larger one is refused with its stream. */
static void test_lane_limits(void **state)
{
	struct fixture *f = *state;
	struct raw_call *k = &f->calls[0];
	struct heard heard[2];

	for (uint64_t i = 1; i <= NET_LANES_MAX + 1; i++)
		add(f, i, 1);
	open_parts(f, k);
	for (uint32_t i = 0; i < NET_LANES_MAX; i++)
		raw_expect(&f->client, f->net, NET_REQUEST);
	assert_int_equal(hear(f, k, heard, 2), 1);
	assert_true(heard[0].part.end);
	assert_int_equal(heard[0].part.lane, NET_LANES_MAX + 1);
	assert_int_equal(heard[0].reply.error, ERROR_RESOURCE_EXHAUSTED);
	assert_true(limit_total(HIT_STREAM_SESSIONS) > 0);
	for (uint32_t i = 0; i <= WIRE_LANE_PARTS_MAX; i++)
		assert_int_equal(wire_lane_add_end(NET_LANES_MAX + 1, NULL, &f->out), ERROR_OK);
	send_parts(f, k, false);
	for (uint32_t i = 0; i < NET_LANES_MAX; i++)
		raw_expect(&f->client, f->net, NET_STREAM_CLOSED);
	raw_until(&f->client, f->net, &k->ended, true);
	raw_until(&f->client, f->net, &k->reading, false);
	assert_int_equal(k->status, GRPC_STATUS_INVALID_ARGUMENT);
	raw_end(k);
}

/* A message with many parts keeps nobody waiting until its end: others are heard in between. */
static void test_lanes_let_others_in(void **state)
{
	struct fixture *f = *state;
	struct raw_call *many = &f->calls[0], *one = &f->calls[1];
	struct net_event event, of_many;
	uint32_t parts = 1;

	add(f, 1, 1);
	open_parts(f, one);
	raw_expect(&f->client, f->net, NET_REQUEST);
	add(f, 1, 1);
	open_parts(f, many);
	of_many = raw_expect(&f->client, f->net, NET_REQUEST);
	/* On one connection, so that both are there once the second is. */
	for (uint64_t i = 2; i < WIRE_LANE_PARTS_MAX / 4; i++)
		add(f, 1, i);
	send_parts(f, many, false);
	add(f, 1, 2);
	send_parts(f, one, false);
	for (event = raw_expect(&f->client, f->net, NET_REQUEST);
	     event.stream.n == of_many.stream.n;
	     event = raw_expect(&f->client, f->net, NET_REQUEST))
		parts++;
	assert_true(parts < WIRE_LANE_PARTS_MAX / 4 - 1);
	while (++parts < WIRE_LANE_PARTS_MAX / 4)
		raw_expect(&f->client, f->net, NET_REQUEST);
	leave(f, many, 1);
	leave(f, one, 1);
}

/* When the replica stops, the calls of all lanes are answered before the stream ends. */
static void test_lanes_drain(void **state)
{
	struct fixture *f = *state;
	const struct reply answer = master_is("a:1", 1);
	struct raw_call *k = &f->calls[0];
	struct net_event one, two, event;
	struct heard heard[2];
	int closed = 0;

	add(f, 1, 1);
	add(f, 2, 1);
	open_parts(f, k);
	one = raw_expect(&f->client, f->net, NET_REQUEST);
	two = raw_expect(&f->client, f->net, NET_REQUEST);
	net_shutdown_begin(f->net, 10 * NS_PER_S);
	for (int i = 0; i < 20; i++)
		assert_int_equal(raw_pump(&f->client, f->net).kind, NET_TIMEOUT);
	net_reply(f->net, one.call, &answer);
	net_reply(f->net, two.call, &answer);
	for (event.kind = NET_TIMEOUT; event.kind != NET_DRAINED;
	     event = raw_pump(&f->client, f->net)) {
		assert_int_not_equal(event.kind, NET_REQUEST);
		closed += event.kind == NET_STREAM_CLOSED;
	}
	assert_int_equal(closed, 2);
	assert_int_equal(hear(f, k, heard, 2), 2);
	raw_until(&f->client, f->net, &k->ended, true);
	raw_until(&f->client, f->net, &k->reading, false);
	assert_int_equal(k->status, GRPC_STATUS_UNAVAILABLE);
	raw_end(k);
}

/* A client that does not read is cut off, with all its lanes. */
static void test_lanes_that_do_not_read(void **state)
{
	struct fixture *f = *state;
	static uint8_t contents[200000];
	struct reply push = {.kind = MESSAGE_GET_CONTENTS_AND_STAT};
	struct raw_call *k = &f->calls[0];
	struct net_event event = {0};
	uint64_t call = 1;

	push.get_contents_and_stat.contents = (struct bytes){contents, sizeof(contents)};
	add(f, 1, call);
	raw_begin(&f->client, k, SESSIONS);
	send_parts(f, k, true);
	for (event = raw_expect(&f->client, f->net, NET_REQUEST); event.kind != NET_STREAM_CLOSED;
	     event = raw_pump(&f->client, f->net)) {
		assert_true(++call < 100000);
		net_push(f->net, event.stream, &push);
		if (event.kind == NET_REQUEST)
			continue;
		if (!k->sending) {
			add(f, 1, call);
			send_parts(f, k, false);
		}
	}
	raw_read(k, true);
	while (!k->ended) {
		raw_until(&f->client, f->net, &k->reading, false);
		(void)raw_take(k, &f->in);
		raw_read(k, false);
	}
	raw_until(&f->client, f->net, &k->reading, false);
	raw_until(&f->client, f->net, &k->sending, false);
	assert_int_not_equal(k->status, GRPC_STATUS_OK);
	raw_end(k);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		WITH_NET(test_lanes_are_streams),
		WITH_NET(test_lane_ended_by_client),
		WITH_NET(test_lane_closed_with_reason),
		WITH_NET(test_lane_malformed),
		WITH_NET(test_lane_limits),
		WITH_NET(test_lanes_let_others_in),
		WITH_NET(test_lanes_drain),
		WITH_NET(test_lanes_that_do_not_read),
	};
	int failed;

	grpc_init();
	failed = cmocka_run_group_tests_name("net_lane", tests, NULL, NULL);
	grpc_shutdown();
	return failed;
}
