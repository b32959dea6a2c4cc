/* Bulk traffic delays neither renewals nor other clients, and identical reads share a call. */
#include "zookeeper_fixture.h"

#include "zookeeper/protocol/flow/lane.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define assert_calls(g, kind, count) assert_int_equal(calls_of(g, MESSAGE_##kind), count)

static const uint8_t zeros[2097100];

static void get(struct gateway *g, struct zookeeper_client *c, const char *path)
{
	zk_write_text(request_begin(g, 1, ZK_GET_DATA), bytes_of_text(path));
	zk_write_bool(&g->w, true);
	request_send(g, c);
}

static void set(struct gateway *g, struct zookeeper_client *c, size_t size)
{
	zk_write_text(request_begin(g, 1, ZK_SET_DATA), bytes_of_text("/a"));
	zk_write_text(&g->w, (struct bytes){zeros, size});
	zk_write_int(&g->w, -1);
	request_send(g, c);
}

/* Returns a new client whose read has turned out to be large. */
static struct zookeeper_client *large_reader(struct gateway *g, const char *path)
{
	struct zookeeper_client *c = client_connected(g);

	get(g, c, path);
	call_answer(g, MESSAGE_LOOK, calls_of(g, MESSAGE_LOOK) - 1,
		    (struct reply){.error = ERROR_TOO_LARGE});
	return c;
}

static void look_answer(struct gateway *g, size_t size, const char *rights)
{
	const struct znode_view v = {.instance = 1,
				     .contents = {zeros, size},
				     .rights = bytes_of_text(rights)};

	call_answer(g, MESSAGE_LOOK, 0, (struct reply){.znodes = {.count = 1, .nodes = &v}});
}

static int32_t size_read(struct gateway *g, struct zookeeper_client *c)
{
	struct got got = client_get(g, c);

	assert_true(got.is_there);
	return zk_read_int(&got.body);
}

/* Keeps a lane full of 100 KB calls on a link with a round trip of 30 ms. Returns the latency of
 * the last call that had a full window ahead of it. */
static int64_t saturated_latency_ns(struct zk_lane *lane, int64_t ns_per_byte)
{
	enum { CALLS = 1000, BYTES = 100000 };
	struct zk_lane_charge charges[CALLS] = {0};
	struct zk_lane_place place = {0};
	int64_t now_ns = 0;

	for (int begun = 0, done = 0; done < CALLS; done++) {
		for (bool fits = true; fits && begun < CALLS;) {
			zk_lane_join(lane, &place, BYTES, &place);
			fits = zk_lane_first(lane) != NULL;
			zk_lane_leave(&place);
			if (fits)
				charges[begun++] = zk_lane_begin(&place, now_ns);
		}
		if (now_ns < charges[done].began_ns + 30 * NS_PER_MS)
			now_ns = charges[done].began_ns + 30 * NS_PER_MS;
		now_ns += BYTES * ns_per_byte;
		zk_lane_end(&charges[done], BYTES, now_ns);
	}
	return now_ns - charges[CALLS - 1].began_ns;
}

static void window_follows_the_speed_of_the_link(void **state)
{
	struct zk_lane lane = {0};

	(void)state;
	assert_in_range(saturated_latency_ns(&lane, 1), 0, ZK_LANE_DELAY_NS);
	assert_int_equal(lane.window_bytes, ZK_LANE_WINDOW_MAX_BYTES);
	assert_in_range(saturated_latency_ns(&lane, 80), 100 * NS_PER_MS, 200 * NS_PER_MS);
	assert_in_range(saturated_latency_ns(&lane, 800), 100 * NS_PER_MS, 300 * NS_PER_MS);
	assert_int_equal(lane.flight_bytes, 0);
	timers_release(&lane.waiting);
}

static void clients_get_equal_bytes(void **state)
{
	const size_t costs[] = {10000, 100000, 1000000};
	struct zk_lane_place places[3] = {0};
	struct zk_lane lane = {0};
	size_t served[3] = {0};

	(void)state;
	for (int i = 0; i < 3; i++)
		zk_lane_join(&lane, &places[i], costs[i], &places[i]);
	while (served[0] < 50000000) {
		struct zk_lane_place *first = zk_lane_first(&lane);
		struct zk_lane_charge charge;

		zk_lane_leave(first);
		charge = zk_lane_begin(first, 0);
		zk_lane_end(&charge, 0, 0);
		served[first - places] += first->cost_bytes;
		zk_lane_join(&lane, first, first->cost_bytes, first);
	}
	assert_in_range(served[1], 40000000, 70000000);
	assert_in_range(served[2], 40000000, 70000000);
	timers_release(&lane.waiting);
}

static void smaller_requests_overtake_bulk_traffic(void **state)
{
	struct gateway *g = gateway_start(&(struct zookeeper_config){.batch_writers = 100});

	(void)state;
	for (int i = 0; i < 10; i++) {
		(void)large_reader(g, "/large");
		set(g, client_connected(g), 300000);
	}
	assert_calls(g, LOOK, 1);
	assert_calls(g, CHANGE, 1);
	set(g, client_connected(g), 10000);
	call_ok(g, MESSAGE_CHANGE);
	assert_int_equal(call_of(g, MESSAGE_CHANGE, 0)->change.ops[0].contents.size, 10000);
	assert_calls(g, CHANGE, 5);
	get(g, client_connected(g), "/small");
	set(g, client_connected(g), 100);
	assert_calls(g, LOOK, 2);
	assert_calls(g, CHANGE, 6);
	gateway_end(g);
}

static void reads_share_only_a_call_that_begins_after_them(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *early = large_reader(g, "/a"), *herd[20], *other;

	(void)state;
	for (int i = 0; i < 20; i++)
		herd[i] = large_reader(g, "/a");
	other = large_reader(g, "/b");
	look_answer(g, 50001, "");
	assert_int_equal(size_read(g, early), 50001);
	/* The call outlives the client that made it, and any that shares it. */
	zookeeper_client_free(herd[0]);
	zookeeper_client_free(herd[1]);
	look_answer(g, 50002, "");
	for (int i = 2; i < 20; i++)
		assert_int_equal(size_read(g, herd[i]), 50002);
	look_answer(g, 50003, "");
	assert_int_equal(size_read(g, other), 50003);
	assert_calls(g, LOOK, 0);
	assert_int_equal(g->figures.watches, 20);
	gateway_end(g);
}

static void shared_reply_is_checked_against_the_acl_for_each_client(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *owner = client_connected(g), *stranger;

	(void)state;
	zk_write_int(request_begin(g, -4, ZK_AUTH), 0);
	zk_write_text(&g->w, bytes_of_text("digest"));
	zk_write_text(&g->w, bytes_of_text("u:x"));
	request_send(g, owner);
	assert_true(client_get(g, owner).is_there);
	(void)large_reader(g, "/other");
	get(g, owner, "/a");
	call_answer(g, MESSAGE_LOOK, 1, (struct reply){.error = ERROR_TOO_LARGE});
	stranger = large_reader(g, "/a");
	look_answer(g, 50000, "");
	look_answer(g, 50000, "\001\045digest:u:xxxxxxxxxxxxxxxxxxxxxxxxxxxx");
	assert_int_equal(size_read(g, owner), 50000);
	assert_int_equal(client_get(g, stranger).error, ZK_NO_AUTH);
	gateway_end(g);
}

static void scan_of_medium_nodes_is_limited_by_its_bytes(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	get(g, c, "/a");
	look_answer(g, 30000, "");
	for (int i = 0; i < 64; i++)
		get(g, c, "/a");
	assert_calls(g, LOOK, ZK_LANE_WINDOW_MIN_BYTES / 30000 + 1);
	gateway_end(g);
}

static void ping_overtakes_a_delayed_request_once_it_is_renewed(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = large_reader(g, "/a");

	(void)state;
	for (int i = 0; i < 5; i++) {
		struct got got;

		gateway_wait(g, TIMEOUT_NS / 3);
		(void)request_begin(g, -2, ZK_PING);
		request_send(g, c);
		assert_false(client_get(g, c).is_there);
		call_ok(g, MESSAGE_RENEW);
		got = client_get(g, c);
		assert_int_equal(got.xid, -2);
		assert_int_equal(got.zxid, 0);
	}
	look_answer(g, 50000, "");
	assert_int_equal(size_read(g, c), 50000);
	assert_false(client_get(g, c).is_there);
	gateway_end(g);
}

static void pings_are_read_behind_a_write_in_parts(void **state)
{
	struct gateway *g = gateway_start(
		&(struct zookeeper_config){.frame_max_bytes = ZOOKEEPER_FRAME_LIMIT_BYTES});
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	for (int i = 0; i < 5; i++) {
		gateway_wait(g, TIMEOUT_NS / 3);
		assert_true(zookeeper_client_wants_bytes(c));
		(void)request_begin(g, -2, ZK_PING);
		request_send(g, c);
		call_answer(g, MESSAGE_RENEW, 0, (struct reply){.renew.takes_parts = true});
		assert_int_equal(client_get(g, c).xid, -2);
		if (i == 0)
			set(g, c, sizeof(zeros));
		assert_true(call_of(g, MESSAGE_CHANGE, 0)->change.part.data.size > 0);
	}
	/* Further requests still cause back-pressure. */
	set(g, c, sizeof(zeros));
	set(g, c, sizeof(zeros));
	assert_false(zookeeper_client_wants_bytes(c));
	gateway_end(g);
}

static void flood_of_new_sessions_leaves_room_for_existing_ones(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	for (int i = 0; i < 1000; i++)
		client_greet(g, client_new(g), 0, 0);
	call_ok(g, MESSAGE_VISIT);
	assert_calls(g, VISIT, 128);
	get(g, c, "/a");
	assert_calls(g, LOOK, 1);
	client_greet(g, client_new(g), 77, 0);
	assert_int_equal(call_of(g, MESSAGE_VISIT, 128)->visit.guest, 77);
	gateway_end(g);
}

static void new_master_first_gets_one_renewal_for_all_waiting_clients(void **state)
{
	const struct reply master = {.kind = MESSAGE_FIND_MASTER,
				     .epoch = {1},
				     .find_master = {.address = bytes_of_text("a:1"),
						     .self = true}};
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *early = client_connected(g), *late = client_connected(g);
	uint32_t first = 0;

	(void)state;
	(void)large_reader(g, "/a");
	set(g, client_connected(g), 300000);
	gateway_wait(g, TIMEOUT_NS / 3);
	(void)request_begin(g, -2, ZK_PING);
	request_send(g, early);
	session_link_lost(g->session, g->now_ns, g->link, NULL);
	gateway_run(g);
	gateway_wait(g, 300 * NS_PER_MS);
	(void)request_begin(g, -2, ZK_PING);
	request_send(g, late);
	session_answer(g->session, g->now_ns, g->question, true, &master);
	gateway_run(g);
	assert_calls(g, LOOK, 1);
	while (g->calls[first].r.kind == MESSAGE_WATCH)
		first++;
	assert_int_equal(g->calls[first].r.kind, MESSAGE_RENEW);
	call_ok(g, MESSAGE_RENEW);
	assert_int_equal(client_get(g, early).xid, -2);
	assert_int_equal(client_get(g, late).xid, -2);
	gateway_end(g);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(window_follows_the_speed_of_the_link),
		cmocka_unit_test(clients_get_equal_bytes),
		cmocka_unit_test(smaller_requests_overtake_bulk_traffic),
		cmocka_unit_test(reads_share_only_a_call_that_begins_after_them),
		cmocka_unit_test(shared_reply_is_checked_against_the_acl_for_each_client),
		cmocka_unit_test(scan_of_medium_nodes_is_limited_by_its_bytes),
		cmocka_unit_test(ping_overtakes_a_delayed_request_once_it_is_renewed),
		cmocka_unit_test(pings_are_read_behind_a_write_in_parts),
		cmocka_unit_test(flood_of_new_sessions_leaves_room_for_existing_ones),
		cmocka_unit_test(new_master_first_gets_one_renewal_for_all_waiting_clients),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
