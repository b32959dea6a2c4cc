/*
 * The invariants of daemon/zookeeper, one by one, and its limits. What each opcode answers is
 * compared with a real ZooKeeper in test/cell/zookeeper.
 */
#include "zookeeper_fixture.h"
#include "zookeeper/protocol/zookeeper_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define assert_end(c, end) assert_int_equal(zookeeper_client_end(c), ZOOKEEPER_END_##end)
#define assert_calls(g, kind, count) assert_int_equal(calls_of(g, MESSAGE_##kind), count)

static void ping(struct gateway *g, struct zookeeper_client *c)
{
	(void)request_begin(g, -2, ZK_PING);
	request_send(g, c);
}

static void get(struct gateway *g, struct zookeeper_client *c, int32_t xid, const char *path,
		bool watches)
{
	zk_write_text(request_begin(g, xid, ZK_GET_DATA), bytes_of_text(path));
	zk_write_bool(&g->w, watches);
	request_send(g, c);
}

static void set(struct gateway *g, struct zookeeper_client *c, int32_t xid)
{
	zk_write_text(request_begin(g, xid, ZK_SET_DATA), bytes_of_text("/a"));
	zk_write_text(&g->w, bytes_of_text("contents"));
	zk_write_int(&g->w, -1);
	request_send(g, c);
}

static void watch_add(struct gateway *g, struct zookeeper_client *c, const char *path,
		      bool is_recursive)
{
	zk_write_text(request_begin(g, 1, ZK_ADD_WATCH), bytes_of_text(path));
	zk_write_int(&g->w, is_recursive);
	request_send(g, c);
	(void)client_get(g, c);
}

static void gets_answer(struct gateway *g, struct zookeeper_client *c, int32_t xid,
			enum zk_error error)
{
	const struct got got = client_get(g, c);

	assert_true(got.is_there);
	assert_int_equal(got.xid, xid);
	assert_int_equal(got.error, error);
}

static void gets_event(struct gateway *g, struct zookeeper_client *c, int32_t kind,
		       const char *path)
{
	struct got got = client_get(g, c);

	assert_int_equal(got.xid, ZK_EVENT_XID);
	assert_int_equal(zk_read_int(&got.body), kind);
	(void)zk_read_int(&got.body);
	assert_true(bytes_equal(zk_read_text(&got.body), bytes_of_text(path)));
}

static void gets_nothing(struct gateway *g, struct zookeeper_client *c)
{
	assert_false(client_get(g, c).is_there);
}

/* ---- leases --------------------------------------------------------------------------------- */

static void greeting_waits_for_visit_and_renewal(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_new(g);

	(void)state;
	client_greet(g, c, 77, 0);
	assert_int_equal(call_of(g, MESSAGE_VISIT, 0)->visit.guest, 77);
	assert_int_equal(call_of(g, MESSAGE_VISIT, 0)->visit.lease_ns, TIMEOUT_NS + NS_PER_S);
	set(g, c, 1);
	call_ok(g, MESSAGE_VISIT);
	gets_nothing(g, c);
	assert_calls(g, CHANGE, 0);
	call_ok(g, MESSAGE_RENEW);
	assert_true(client_get(g, c).is_there);
	assert_int_equal(call_of(g, MESSAGE_CHANGE, 0)->change.ordinal, 1);
	gateway_end(g);
}

/* The session core closes the handle of an Open that it has given up, so that number is used. */
static void root_is_opened_again_under_another_number(void **state)
{
	struct gateway *g = gateway_new(NULL);
	const uint64_t first = call_of(g, MESSAGE_OPEN, 0)->open.handle_number.n;

	(void)state;
	call_answer(g, MESSAGE_OPEN, 0, (struct reply){.error = ERROR_OUTCOME_UNKNOWN});
	gateway_wait(g, NS_PER_S);
	assert_int_not_equal(call_of(g, MESSAGE_OPEN, 0)->open.handle_number.n, first);
	gateway_end(g);
}

static void only_a_visit_says_expired(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g), *back = client_new(g);
	struct wire_guest refused;

	(void)state;
	gateway_wait(g, 2 * NS_PER_S);
	ping(g, c);
	refused = call_of(g, MESSAGE_RENEW, 0)->renew.guests[0];
	call_answer(g, MESSAGE_RENEW, 0, (struct reply){.renew = {1, &refused}});
	assert_end(c, MOVED);
	gets_nothing(g, c);
	client_greet(g, back, refused.guest, 0);
	call_answer(g, MESSAGE_VISIT, 0, (struct reply){0});
	assert_end(back, EXPIRED);
	assert_int_equal(client_get(g, back).zxid, 0); /* the timeout, and half of the session */
	gateway_end(g);
}

static void client_from_the_future_is_disconnected(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_new(g);

	(void)state;
	client_greet(g, c, 77, (int64_t)g->revision + 2);
	call_ok(g, MESSAGE_VISIT);
	assert_end(c, AHEAD);
	gets_nothing(g, c);
	gateway_end(g);
}

/* A Renew counts from the time at which it was sent, however late its answer comes. */
static void request_waits_for_a_renewal_of_its_time(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	gateway_wait(g, NS_PER_S + 1);
	ping(g, c);
	gets_nothing(g, c);
	gateway_wait(g, NS_PER_S + 1);
	get(g, c, 1, "/a", false);
	assert_calls(g, RENEW, 1);
	call_ok(g, MESSAGE_RENEW);
	gets_answer(g, c, -2, ZK_OK);
	assert_calls(g, LOOK, 0);
	call_ok(g, MESSAGE_RENEW);
	assert_calls(g, LOOK, 1);
	gateway_end(g);
}

static void silent_client_is_neither_renewed_nor_ended(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g), *mute = client_new(g);

	(void)state;
	gateway_wait(g, TIMEOUT_NS - 1);
	assert_end(c, NONE);
	gateway_wait(g, 1);
	assert_end(c, SILENT);
	zookeeper_client_free(c);
	gateway_run(g);
	gateway_wait(g, ZOOKEEPER_FIRST_FRAME_NS);
	assert_end(mute, SILENT);
	assert_int_equal(g->call_count, 0);
	gateway_end(g);
}

static void late_event_waits_for_the_next_renewal(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	watch_add(g, c, "/a", false);
	gateway_wait(g, TIMEOUT_NS / 3 + NS_PER_S / 2);
	event_push(g, WIRE_EVENT_CHILD_MODIFIED, "a", BYTES_NONE);
	gets_event(g, c, 3, "/a");
	gateway_wait(g, 1);
	event_push(g, WIRE_EVENT_CHILD_REMOVED, "a", BYTES_NONE);
	gets_nothing(g, c);
	gateway_run(g);
	gets_nothing(g, c);
	call_ok(g, MESSAGE_RENEW);
	gets_event(g, c, 2, "/a");
	gateway_end(g);
}

static void client_is_not_blamed_for_bytes_that_were_held(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	watch_add(g, c, "/a", false);
	gateway_wait(g, TIMEOUT_NS / 2 + NS_PER_S);
	event_push(g, WIRE_EVENT_CHILD_MODIFIED, "a", BYTES_NONE);
	/* The gateway stands still. */
	g->now_ns += TIMEOUT_NS;
	gateway_run(g);
	assert_end(c, SILENT);
	gateway_end(g);
}

static void long_timeout_leaves_room_for_drift(void **state)
{
	const int64_t timeout_ns = 90 * NS_PER_S;
	struct gateway *g = gateway_start(&(struct zookeeper_config){.timeout_min_ns = timeout_ns,
								     .timeout_max_ns = timeout_ns});
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	watch_add(g, c, "/a", false);
	gateway_wait(g, timeout_ns / 3 + NS_PER_S - timeout_ns / 50);
	event_push(g, WIRE_EVENT_CHILD_MODIFIED, "a", BYTES_NONE);
	gets_nothing(g, c);
	ping(g, c);
	call_ok(g, MESSAGE_RENEW);
	gets_event(g, c, 3, "/a");
	gateway_end(g);
}

/* ---- order ---------------------------------------------------------------------------------- */

static void reads_and_writes_take_turns(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	set(g, c, 1);
	set(g, c, 2);
	get(g, c, 3, "/a", false);
	get(g, c, 4, "no path", false);
	set(g, c, 5);
	assert_calls(g, CHANGE, 2);
	call_ok(g, MESSAGE_CHANGE);
	assert_calls(g, LOOK, 0);
	call_answer(g, MESSAGE_CHANGE, 0,
		    (struct reply){.znodes.refusal = ERROR_GENERATION_MISMATCH});
	assert_calls(g, CHANGE, 0);
	call_ok(g, MESSAGE_LOOK);
	assert_int_equal(call_of(g, MESSAGE_CHANGE, 0)->change.ordinal, 3);
	gets_answer(g, c, 1, ZK_OK);
	gets_answer(g, c, 2, ZK_BAD_VERSION);
	gets_answer(g, c, 3, ZK_OK);
	gets_answer(g, c, 4, ZK_NO_NODE);
	gateway_end(g);
}

static void large_read_is_repeated_with_those_behind_it(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	get(g, c, 1, "/large", false);
	get(g, c, 2, "/small", true);
	call_answer(g, MESSAGE_LOOK, 0, (struct reply){.error = ERROR_TOO_LARGE});
	call_ok(g, MESSAGE_LOOK);
	gets_nothing(g, c);
	assert_int_equal(g->figures.watches, 0);
	assert_int_equal(call_of(g, MESSAGE_LOOK, 0)->look.room_bytes, ZNODE_ROOM_MAX_BYTES);
	call_answer(g, MESSAGE_LOOK, 0, (struct reply){.error = ERROR_TOO_LARGE});
	call_ok(g, MESSAGE_LOOK);
	assert_int_not_equal(call_of(g, MESSAGE_LOOK, 0)->look.snapshot, 0);
	call_answer(g, MESSAGE_LOOK, 0, (struct reply){.error = ERROR_TOO_LARGE});
	call_ok(g, MESSAGE_LOOK);
	gets_answer(g, c, 1, ZK_MARSHALLING);
	gets_answer(g, c, 2, ZK_OK);
	gateway_end(g);
}

static void write_out_of_turn_comes_again_with_its_ordinal(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	set(g, c, 1);
	set(g, c, 2);
	call_answer(g, MESSAGE_CHANGE, 1, (struct reply){0});
	gets_nothing(g, c);
	call_ok(g, MESSAGE_CHANGE);
	assert_int_equal(call_of(g, MESSAGE_CHANGE, 0)->change.ordinal, 2);
	call_ok(g, MESSAGE_CHANGE);
	gets_answer(g, c, 1, ZK_OK);
	gets_answer(g, c, 2, ZK_OK);
	gateway_end(g);
}

/* A late Visit may have taken the guest away, and then its ephemeral nodes are still there. */
static void close_with_an_unknown_outcome_is_not_acknowledged(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	(void)request_begin(g, 1, ZK_CLOSE);
	request_send(g, c);
	call_answer(g, MESSAGE_CHANGE, 0, (struct reply){.error = ERROR_OUTCOME_UNKNOWN});
	assert_end(c, FAILED);
	gets_nothing(g, c);
	gateway_end(g);
}

static void unknown_outcome_is_no_answer(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	set(g, c, 1);
	set(g, c, 2);
	call_answer(g, MESSAGE_CHANGE, 0, (struct reply){.error = ERROR_OUTCOME_UNKNOWN});
	assert_end(c, FAILED);
	gets_nothing(g, c);
	zookeeper_client_free(c);
	gateway_run(g);
	/* The cell would refuse the second one for ever, so it is not sent again. */
	call_answer(g, MESSAGE_CHANGE, 0, (struct reply){.error = ERROR_UNAVAILABLE});
	gateway_wait(g, NS_PER_S);
	assert_calls(g, CHANGE, 0);
	gateway_end(g);
}

/* ---- events --------------------------------------------------------------------------------- */

static void watch_begins_with_its_answer_and_fires_once(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	get(g, c, 1, "/a", true);
	event_push(g, WIRE_EVENT_CHILD_MODIFIED, "a", BYTES_NONE);
	call_ok(g, MESSAGE_LOOK);
	set(g, c, 2);
	event_push(g, WIRE_EVENT_CHILD_MODIFIED, "a", BYTES_NONE);
	event_push(g, WIRE_EVENT_CHILD_MODIFIED, "a", BYTES_NONE);
	call_ok(g, MESSAGE_CHANGE);
	gets_answer(g, c, 1, ZK_OK);
	gets_event(g, c, 3, "/a");
	assert_int_equal(client_get(g, c).zxid, g->revision);
	gets_nothing(g, c);
	gateway_end(g);
}

static void event_comes_once_and_only_to_readers(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	watch_add(g, c, "/", true);
	watch_add(g, c, "/a", true);
	watch_add(g, c, "/a", false);
	event_push(g, WIRE_EVENT_CHILD_ADDED, "a/b", BYTES_NONE);
	gets_event(g, c, 1, "/a/b");
	gets_event(g, c, 4, "/a");
	event_push(g, WIRE_EVENT_CHILD_MODIFIED, "a/b", bytes_of_text("\x01\x0bip:10.0.0.2"));
	gets_nothing(g, c);
	event_push(g, WIRE_EVENT_CHILD_MODIFIED, "a/b", bytes_of_text("\x01\x0bip:10.0.0.1"));
	gets_event(g, c, 3, "/a/b");
	gateway_end(g);
}

static void imports_end_all_connections_but_lost_events_do_not(void **state)
{
	const struct znode_view first[4] = {{.instance = 1}, {.instance = 2}, {.instance = 3}};
	const struct reply looked = {.znodes = {.count = 4, .nodes = first}};
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	event_push(g, WIRE_EVENT_LOST, "", BYTES_NONE);
	assert_end(c, NONE);
	call_answer(g, MESSAGE_LOOK, 0, looked);
	call_ok(g, MESSAGE_RENEW);
	c = client_connected(g);
	event_push(g, WIRE_EVENT_CHILD_ADDED, "zookeeper/import", BYTES_NONE);
	assert_end(c, NOT_READY);
	c = client_new(g);
	client_greet(g, c, 0, 0);
	assert_end(c, NOT_READY);
	assert_int_equal(g->call_count, 0);
	event_push(g, WIRE_EVENT_CHILD_REMOVED, "zookeeper/import", BYTES_NONE);
	call_answer(g, MESSAGE_LOOK, 0, looked);
	assert_int_equal(zookeeper_state(g->z), ZOOKEEPER_SERVING);
	gateway_end(g);
}

/* ---- batches -------------------------------------------------------------------------------- */

/* Connects the clients, and lets each make one change, which is answered. */
static void writers_connect(struct gateway *g, struct zookeeper_client **clients, int count)
{
	for (int i = 0; i < count; i++)
		clients[i] = client_connected(g);
	for (int i = 0; i < count; i++)
		set(g, clients[i], 1);
	gateway_wait(g, ZOOKEEPER_BATCH_DELAY_NS);
	for (int i = 0; i < count; i++)
		call_ok(g, MESSAGE_CHANGE);
}

static void few_writers_wait_for_nobody(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *clients[ZOOKEEPER_BATCH_WRITERS - 1];

	(void)state;
	writers_connect(g, clients, ZOOKEEPER_BATCH_WRITERS - 1);
	for (int i = 0; i < ZOOKEEPER_BATCH_WRITERS - 1; i++) {
		set(g, clients[i], 2);
		assert_calls(g, CHANGE, i + 1);
	}
	gateway_end(g);
}

static void many_writers_leave_in_halves(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *clients[12], *reader = client_connected(g);

	(void)state;
	writers_connect(g, clients, 12);
	for (int i = 0; i < 12; i++) {
		set(g, clients[i], 2);
		assert_calls(g, CHANGE, (i + 1) / 6 * 6);
		get(g, reader, i + 1, "/a", false);
		assert_calls(g, LOOK, i + 1);
	}
	set(g, clients[0], 3);
	assert_calls(g, CHANGE, 13);
	gateway_end(g);
}

static void batch_waits_no_longer_than_its_delay(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *clients[12];

	(void)state;
	writers_connect(g, clients, 12);
	for (int i = 2; i < 12; i++)
		set(g, clients[i], 2);
	gateway_wait(g, ZOOKEEPER_BATCH_DELAY_NS);
	assert_calls(g, CHANGE, 10);
	set(g, clients[0], 2);
	assert_int_equal(zookeeper_next_tick(g->z), g->now_ns + ZOOKEEPER_BATCH_DELAY_NS);
	gateway_wait(g, ZOOKEEPER_BATCH_DELAY_NS - 1);
	set(g, clients[1], 2);
	assert_calls(g, CHANGE, 10);
	gateway_wait(g, 1);
	assert_calls(g, CHANGE, 12);
	gateway_end(g);
}

/* A client that closes its socket behind its close must not leave its ephemeral nodes. */
static void close_and_pipelined_change_wait_for_no_batch(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *clients[12];

	(void)state;
	writers_connect(g, clients, 12);
	get(g, clients[0], 2, "/a", false);
	(void)request_begin(g, 3, ZK_CLOSE);
	request_send(g, clients[0]);
	call_ok(g, MESSAGE_LOOK);
	zookeeper_client_free(clients[0]);
	assert_calls(g, CHANGE, 1);
	set(g, clients[1], 2);
	assert_calls(g, CHANGE, 1);
	get(g, clients[1], 3, "/a", false);
	assert_calls(g, CHANGE, 2);
	gateway_end(g);
}

static void writers_that_rest_or_left_are_not_waited_for(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *clients[12];

	(void)state;
	writers_connect(g, clients, 12);
	gateway_wait(g, ZOOKEEPER_BATCH_DELAY_NS - 1);
	set(g, clients[0], 2);
	assert_calls(g, CHANGE, 0);
	assert_int_equal(zookeeper_next_tick(g->z), g->now_ns + 1);
	gateway_wait(g, 1);
	assert_calls(g, CHANGE, 1);
	call_ok(g, MESSAGE_CHANGE);

	writers_connect(g, clients, 12);
	set(g, clients[0], 2);
	set(g, clients[1], 2);
	assert_calls(g, CHANGE, 0);
	for (int i = 1; i < 12; i++)
		zookeeper_client_free(clients[i]);
	gateway_run(g);
	assert_calls(g, CHANGE, 1);
	gateway_end(g);
}

/* ---- limits --------------------------------------------------------------------------------- */

static void busy_clients_leave_room_for_renewals_and_for_others(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *quiet = client_connected(g);

	(void)state;
	for (int i = 0; i < 8; i++) {
		struct zookeeper_client *c = client_connected(g);

		for (int32_t xid = 1; xid <= (i < 7 ? 63 : 1024); xid++)
			get(g, c, xid, "/a", false);
		assert_int_equal(zookeeper_client_wants_bytes(c), i < 7);
	}
	assert_calls(g, LOOK, 448);
	gateway_wait(g, 2 * NS_PER_S);
	ping(g, quiet);
	call_ok(g, MESSAGE_RENEW);
	gets_answer(g, quiet, -2, ZK_OK);
	set(g, quiet, 1);
	assert_calls(g, CHANGE, 0);
	call_ok(g, MESSAGE_LOOK);
	call_ok(g, MESSAGE_LOOK);
	assert_calls(g, CHANGE, 1);
	gateway_end(g);
}

static void large_answers_are_asked_for_as_the_client_reads(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);
	uint8_t *contents = mem_zalloc(1000000);
	const struct znode_view large = {.instance = 1, .contents = {contents, 1000000}};
	int answered = 0;

	(void)state;
	for (int32_t xid = 1; xid <= 64; xid++)
		get(g, c, xid, "/large", false);
	for (int i = 0; i < 64; i++)
		call_answer(g, MESSAGE_LOOK, 0, (struct reply){.error = ERROR_TOO_LARGE});
	assert_calls(g, LOOK, 1);
	for (; calls_of(g, MESSAGE_LOOK) > 0; answered++)
		call_answer(g, MESSAGE_LOOK, 0,
			    (struct reply){.znodes = {.count = 1, .nodes = &large}});
	assert_in_range(answered, 5, 13);
	assert_end(c, NONE);
	for (int32_t xid = 1; xid <= answered; xid++)
		gets_answer(g, c, xid, ZK_OK);
	assert_calls(g, LOOK, 9);
	free(contents);
	gateway_end(g);
}

/* One read of 64 KiB brings that many requests, and the pings behind them are not read. */
static void client_with_a_long_backlog_is_not_silent(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	for (int32_t xid = 1; xid <= 2000; xid += 2) {
		set(g, c, xid);
		get(g, c, xid + 1, "/a", false);
	}
	for (int32_t xid = 1; xid <= 900; xid++) {
		gateway_wait(g, 10 * NS_PER_MS);
		call_ok(g, xid % 2 == 1 ? MESSAGE_CHANGE : MESSAGE_LOOK);
		if (calls_of(g, MESSAGE_RENEW) > 0)
			call_ok(g, MESSAGE_RENEW);
		gets_answer(g, c, xid, ZK_OK);
	}
	assert_false(zookeeper_client_wants_bytes(c));
	assert_end(c, NONE);
	gateway_end(g);
}

/* Below the root /ls/CELL/z a path has up to 1,022 bytes. The fixture encodes each call. */
static void count_of_the_longest_paths_fits_into_requests(void **state)
{
	enum { NAME_BYTES = 255, CHILDREN = 1024 };
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);
	char *names = mem_zalloc((size_t)CHILDREN * (NAME_BYTES + 1));
	const struct znode_view parent = {.instance = 1,
					  .names = {(const uint8_t *)names,
						    (size_t)CHILDREN * (NAME_BYTES + 1)}};
	char path[1022 - NAME_BYTES];
	struct got got;

	(void)state;
	for (size_t i = 0; i < CHILDREN; i++)
		snprintf(names + i * (NAME_BYTES + 1), NAME_BYTES + 1, "%0*zu", NAME_BYTES, i);
	snprintf(path, sizeof(path), "/%0255d/%0255d/%0253d", 1, 2, 3);
	zk_write_text(request_begin(g, 1, ZK_COUNT_ALL), bytes_of_text(path));
	request_send(g, c);
	call_answer(g, MESSAGE_LOOK, 0, (struct reply){.error = ERROR_TOO_LARGE});
	call_answer(g, MESSAGE_LOOK, 0, (struct reply){.znodes = {.count = 1, .nodes = &parent}});
	while (calls_of(g, MESSAGE_LOOK) > 0)
		call_ok(g, MESSAGE_LOOK);
	got = client_get(g, c);
	assert_int_equal(zk_read_int(&got.body), CHILDREN);
	free(names);
	gateway_end(g);
}

static void client_that_pings_but_never_reads_is_disconnected(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	for (int i = 0; i < 3; i++) {
		gateway_wait(g, TIMEOUT_NS / 3);
		assert_end(c, NONE);
		ping(g, c);
		call_ok(g, MESSAGE_RENEW);
	}
	gateway_wait(g, TIMEOUT_NS / 3);
	assert_end(c, UNREAD);
	gateway_end(g);
}

/* The master refuses the calls of all clients when 1,024 are open on the gateway's stream. */
static void writes_of_departed_clients_keep_their_room(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *clients[8];

	(void)state;
	for (int i = 0; i < 8; i++)
		clients[i] = client_connected(g);
	for (int i = 0; i < 8; i++) {
		for (int32_t xid = 1; xid <= 64; xid++)
			set(g, clients[i], xid);
		zookeeper_client_free(clients[i]);
		gateway_run(g);
	}
	assert_calls(g, CHANGE, 448);
	call_ok(g, MESSAGE_CHANGE);
	(void)client_connected(g);
	gateway_end(g);
}

/* The cell gets an operation of the gateway's own in place of a part with a bad path. */
static void refused_multi_at_the_limit_makes_no_larger_change(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);
	const size_t empty_bytes = znode_op_bytes(&(struct znode_op){.kind = ZNODE_WRITE});
	const size_t half_bytes = (ZNODE_ROOM_MAX_BYTES - 3 * empty_bytes) / 2 - strlen("/a");
	uint8_t *contents = mem_zalloc(half_bytes);
	struct zk_writer *w = request_begin(g, 1, ZK_MULTI);

	(void)state;
	for (int i = 0; i < 3; i++) {
		zk_write_part(w, ZK_SET_DATA, ZK_OK);
		zk_write_text(w, bytes_of_text(i < 2 ? "/a" : ""));
		zk_write_text(w, (struct bytes){contents, i < 2 ? half_bytes : 0});
		zk_write_int(w, -1);
	}
	zk_write_parts_end(w);
	free(contents);
	request_send(g, c);
	assert_calls(g, CHANGE, 0);
	gets_answer(g, c, 1, ZK_OK); /* its parts have the error */
	gateway_end(g);
}

static void repeated_auth_counts_once_for_each_permission(void **state)
{
	struct buffer acl, rights;
	struct zk_writer w = {&acl, false};

	(void)state;
	buffer_init(&acl, 1024);
	buffer_init(&rights, ZNODE_RIGHTS_MAX_BYTES);
	zk_write_int(&w, 4);
	for (int i = 0; i < 4; i++) {
		zk_write_int(&w, i % 2 == 0 ? ZNODE_MAY_ALL : ZNODE_MAY_READ);
		zk_write_text(&w, bytes_of_text("auth"));
		zk_write_text(&w, BYTES_NONE);
	}
	assert_int_equal(zk_read_acl(&(struct zk_reader){buffer_view(&acl), false},
				     bytes_of_text("\x01\x06x509:u"), &rights),
			 ZK_OK);
	assert_true(
		bytes_equal(buffer_view(&rights), bytes_of_text("\x1f\x06x509:u\x01\x06x509:u")));
	buffer_release(&acl);
	buffer_release(&rights);
}

static void limits_end_only_the_greedy_client(void **state)
{
	struct gateway *g = gateway_start(
		&(struct zookeeper_config){.watches_max = 3, .buffered_max_bytes = 100000});
	struct zookeeper_client *modest = client_connected(g), *c = client_connected(g);
	const uint8_t part[50000] = {0, 1}; /* of a frame of 65,536 bytes */
	char path[16];

	(void)state;
	for (int i = 0; i < 4; i++) {
		assert_end(c, NONE);
		snprintf(path, sizeof(path), "/%d", i);
		watch_add(g, c, path, false);
	}
	assert_end(c, WATCHES);
	watch_add(g, modest, "/a", false);
	for (int i = 0; i < 3; i++) {
		zookeeper_client_received(client_connected(g), g->now_ns,
					  (struct bytes){part, sizeof(part)});
		gateway_run(g);
	}
	assert_int_equal(g->figures.ends[ZOOKEEPER_END_UNREAD], 2);
	assert_end(modest, NONE);
	gateway_end(g);
}

static void stalled_client_is_evicted_before_a_larger_one(void **state)
{
	struct gateway *g = gateway_start(&(struct zookeeper_config){.buffered_max_bytes = 70000});
	struct zookeeper_client *healthy = client_connected(g), *stalled = client_connected(g);
	const uint8_t part[50000] = {0, 1}; /* of a frame of 65,536 bytes */

	(void)state;
	ping(g, stalled);
	zookeeper_client_received(stalled, g->now_ns, (struct bytes){part, sizeof(part) / 2});
	gateway_wait(g, NS_PER_S);
	zookeeper_client_received(healthy, g->now_ns, (struct bytes){part, sizeof(part)});
	gateway_run(g);
	assert_end(stalled, UNREAD);
	assert_end(healthy, NONE);
	gateway_end(g);
}

static void watched_path_counts_once_while_anybody_watches(void **state)
{
	struct gateway *g = gateway_start(&(struct zookeeper_config){0});
	struct zookeeper_client *first = client_connected(g), *second = client_connected(g);
	char path[200] = "/";
	size_t whole_bytes;

	(void)state;
	memset(path + 1, 'a', sizeof(path) - 2);
	watch_add(g, first, path, false);
	watch_add(g, second, path, true);
	whole_bytes = first->watch_bytes;
	assert_true(second->watch_bytes + sizeof(path) < whole_bytes);
	zk_watches_drop(first);
	assert_int_equal(first->watch_bytes, 0);
	assert_int_equal(second->watch_bytes, whole_bytes);
	gateway_end(g);
}

static void client_is_not_evicted_for_bytes_that_are_held(void **state)
{
	struct gateway *g = gateway_start(&(struct zookeeper_config){.buffered_max_bytes = 40000});
	struct zookeeper_client *healthy = client_connected(g), *large = client_connected(g);
	const uint8_t part[50000] = {0, 1}; /* of a frame of 65,536 bytes */

	(void)state;
	watch_add(g, healthy, "/a", false);
	gateway_wait(g, TIMEOUT_NS / 2);
	event_push(g, WIRE_EVENT_CHILD_MODIFIED, "a", BYTES_NONE);
	gets_nothing(g, healthy);
	gateway_wait(g, NS_PER_S);
	zookeeper_client_received(large, g->now_ns, (struct bytes){part, sizeof(part)});
	gateway_run(g);
	assert_end(large, UNREAD);
	assert_end(healthy, NONE);
	gateway_end(g);
}

/* Returns whether the address gets a new session, whose connection is then lost. */
static bool connect_and_vanish(struct gateway *g, const char *address)
{
	struct zookeeper_client *c = zookeeper_client_new(g->z, g->now_ns, bytes_of_text(address),
							  4000, BYTES_NONE, g);
	bool is_admitted;

	client_greet(g, c, 0, 0);
	is_admitted = zookeeper_client_end(c) != ZOOKEEPER_END_SESSIONS;
	assert_calls(g, VISIT, is_admitted);
	if (is_admitted) {
		call_ok(g, MESSAGE_VISIT);
		call_ok(g, MESSAGE_RENEW);
	}
	zookeeper_client_free(c);
	return is_admitted;
}

static void sessions_of_an_address_count_until_their_close_or_lease(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c;

	(void)state;
	zookeeper_limit_sessions(g->z, 2);
	c = client_connected(g);
	assert_true(connect_and_vanish(g, "10.0.0.1"));
	assert_false(connect_and_vanish(g, "10.0.0.1"));
	assert_true(connect_and_vanish(g, "10.0.0.10"));

	(void)request_begin(g, 1, ZK_CLOSE);
	request_send(g, c);
	call_ok(g, MESSAGE_CHANGE);
	zookeeper_client_free(c);
	assert_true(connect_and_vanish(g, "10.0.0.1"));

	c = client_new(g);
	client_greet(g, c, 77, 0);
	call_ok(g, MESSAGE_VISIT);
	call_ok(g, MESSAGE_RENEW);
	assert_end(c, NONE);
	zookeeper_client_free(c);

	gateway_wait(g, TIMEOUT_NS + NS_PER_S - 1);
	assert_false(connect_and_vanish(g, "10.0.0.1"));
	gateway_wait(g, 1);
	assert_true(connect_and_vanish(g, "10.0.0.1"));
	assert_true(connect_and_vanish(g, "10.0.0.1"));
	assert_false(connect_and_vanish(g, "10.0.0.1"));
	gateway_end(g);
}

static void frame_is_the_same_in_any_pieces(void **state)
{
	const uint8_t pings[] = {0, 0, 0, 8, 0, 0, 0, 1, 0, 0,  0, 11, 0, 0,
				 0, 8, 0, 0, 0, 2, 0, 0, 0, 11, 0, 16, 0, 0};
	struct gateway *g = gateway_start(NULL);

	(void)state;
	for (size_t piece = 1; piece <= 24; piece++) {
		struct zookeeper_client *c = client_connected(g);

		for (size_t at = 0; at < 24; at += piece)
			zookeeper_client_received(c, g->now_ns,
						  (struct bytes){pings + at, piece < 24 - at
										     ? piece
										     : 24 - at});
		gateway_run(g);
		gets_answer(g, c, 1, ZK_OK);
		gets_answer(g, c, 2, ZK_OK);
		zookeeper_client_received(c, g->now_ns, (struct bytes){pings + 24, piece % 4});
		assert_end(c, NONE);
		zookeeper_client_received(c, g->now_ns,
					  (struct bytes){pings + 24 + piece % 4, 4 - piece % 4});
		assert_end(c, MALFORMED);
	}
	gateway_end(g);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(greeting_waits_for_visit_and_renewal),
		cmocka_unit_test(root_is_opened_again_under_another_number),
		cmocka_unit_test(only_a_visit_says_expired),
		cmocka_unit_test(client_from_the_future_is_disconnected),
		cmocka_unit_test(request_waits_for_a_renewal_of_its_time),
		cmocka_unit_test(silent_client_is_neither_renewed_nor_ended),
		cmocka_unit_test(late_event_waits_for_the_next_renewal),
		cmocka_unit_test(client_is_not_blamed_for_bytes_that_were_held),
		cmocka_unit_test(long_timeout_leaves_room_for_drift),
		cmocka_unit_test(reads_and_writes_take_turns),
		cmocka_unit_test(large_read_is_repeated_with_those_behind_it),
		cmocka_unit_test(write_out_of_turn_comes_again_with_its_ordinal),
		cmocka_unit_test(close_with_an_unknown_outcome_is_not_acknowledged),
		cmocka_unit_test(unknown_outcome_is_no_answer),
		cmocka_unit_test(watch_begins_with_its_answer_and_fires_once),
		cmocka_unit_test(event_comes_once_and_only_to_readers),
		cmocka_unit_test(imports_end_all_connections_but_lost_events_do_not),
		cmocka_unit_test(few_writers_wait_for_nobody),
		cmocka_unit_test(many_writers_leave_in_halves),
		cmocka_unit_test(batch_waits_no_longer_than_its_delay),
		cmocka_unit_test(close_and_pipelined_change_wait_for_no_batch),
		cmocka_unit_test(writers_that_rest_or_left_are_not_waited_for),
		cmocka_unit_test(busy_clients_leave_room_for_renewals_and_for_others),
		cmocka_unit_test(large_answers_are_asked_for_as_the_client_reads),
		cmocka_unit_test(client_with_a_long_backlog_is_not_silent),
		cmocka_unit_test(count_of_the_longest_paths_fits_into_requests),
		cmocka_unit_test(client_that_pings_but_never_reads_is_disconnected),
		cmocka_unit_test(writes_of_departed_clients_keep_their_room),
		cmocka_unit_test(refused_multi_at_the_limit_makes_no_larger_change),
		cmocka_unit_test(repeated_auth_counts_once_for_each_permission),
		cmocka_unit_test(limits_end_only_the_greedy_client),
		cmocka_unit_test(stalled_client_is_evicted_before_a_larger_one),
		cmocka_unit_test(watched_path_counts_once_while_anybody_watches),
		cmocka_unit_test(client_is_not_evicted_for_bytes_that_are_held),
		cmocka_unit_test(sessions_of_an_address_count_until_their_close_or_lease),
		cmocka_unit_test(frame_is_the_same_in_any_pieces),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
