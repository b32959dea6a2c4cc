/* Clients stay connected across a gap in the change feed, and miss no change silently (G9). */
#include "zookeeper_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define assert_end(c, end) assert_int_equal(zookeeper_client_end(c), ZOOKEEPER_END_##end)

enum { CREATED = 1, DELETED, WRITTEN, CHILDREN_CHANGED };
enum { LATER = 5000 }; /* a revision in the gap */

static const struct znode_view absent = {0}, old = {.instance = 1};
static const struct znode_view written = {.instance = 1, .contents_generation = LATER};
static const struct znode_view refilled = {.instance = 1, .children_generation = LATER};
static const struct znode_view created = {.instance = LATER, .contents_generation = LATER};

static void look_answer(struct gateway *g, const char *path, const struct znode_view *nodes)
{
	uint32_t n = 0, count;

	/* The request for a further page has no items. */
	while (call_of(g, MESSAGE_LOOK, n)->look.count == 0 ||
	       !bytes_equal(call_of(g, MESSAGE_LOOK, n)->look.items[0].path, bytes_of_text(path)))
		n++;
	count = call_of(g, MESSAGE_LOOK, n)->look.count;
	call_answer(g, MESSAGE_LOOK, n, (struct reply){.znodes = {.count = count, .nodes = nodes}});
}

static void feed_lose(struct gateway *g)
{
	const struct znode_view first[4] = {old, old, old, absent};

	g->revision += LATER;
	event_push(g, WIRE_EVENT_LOST, "", BYTES_NONE);
	look_answer(g, "/zookeeper", first);
}

static void read_send(struct gateway *g, struct zookeeper_client *c, int opcode, const char *path)
{
	zk_write_text(request_begin(g, 1, opcode), bytes_of_text(path));
	zk_write_bool(&g->w, true);
	request_send(g, c);
}

static struct zookeeper_client *follower(struct gateway *g)
{
	struct zookeeper_client *c = client_connected(g);

	zk_write_text(request_begin(g, 1, ZK_ADD_WATCH), bytes_of_text("/a"));
	zk_write_int(&g->w, 1);
	request_send(g, c);
	assert_true(client_get(g, c).is_there);
	return c;
}

static void gets_event(struct gateway *g, struct zookeeper_client *c, int32_t kind)
{
	struct got got = client_get(g, c);

	assert_int_equal(got.xid, ZK_EVENT_XID);
	assert_int_equal(zk_read_int(&got.body), kind);
}

static void one_time_watches_fire_before_the_next_answer(void **state)
{
	static const struct {
		const struct znode_view *before, *after;
		int opcode, event;
	} cases[] = {
		{&old, &refilled, ZK_GET_DATA, 0},
		{&old, &written, ZK_GET_DATA, WRITTEN},
		{&old, &absent, ZK_EXISTS, DELETED},
		{&old, &created, ZK_EXISTS, DELETED},
		{&absent, &absent, ZK_EXISTS, 0},
		{&absent, &created, ZK_EXISTS, CREATED},
		{&old, &written, ZK_GET_CHILDREN, 0},
		{&old, &refilled, ZK_GET_CHILDREN, CHILDREN_CHANGED},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct gateway *g = gateway_start(NULL);
		struct zookeeper_client *c = client_connected(g);

		read_send(g, c, cases[i].opcode, "/a");
		look_answer(g, "/a", cases[i].before);
		assert_true(client_get(g, c).is_there);
		read_send(g, c, ZK_GET_DATA, "/b");
		feed_lose(g);
		look_answer(g, "/b", &absent);
		assert_false(client_get(g, c).is_there);
		look_answer(g, "/a", cases[i].after);
		look_answer(g, "/b", &absent);
		if (cases[i].event != 0)
			gets_event(g, c, cases[i].event);
		assert_int_equal(client_get(g, c).xid, 1);
		assert_int_equal(g->figures.watches, cases[i].event == 0);
		assert_end(c, NONE);
		gateway_end(g);
	}
}

static void a_recursive_watch_survives_only_in_an_unchanged_subtree(void **state)
{
	static const struct znode_view top = {.instance = 1, .names = {(const uint8_t *)"b", 2}};
	static const struct {
		const struct znode_view *watched;
		const char *next_path;
		const struct znode_view *next;
		bool stays;
	} cases[] = {
		{&top, "/a/b", &old, true},       {&top, "/a/b", &written, false},
		{&top, "/a/b", &refilled, false}, {&absent, "/", &written, true},
		{&absent, "/", &refilled, false},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct gateway *g = gateway_start(NULL);
		struct zookeeper_client *c = follower(g), *bystander = client_connected(g);

		feed_lose(g);
		look_answer(g, "/a", cases[i].watched);
		look_answer(g, cases[i].next_path, cases[i].next);
		assert_int_equal(zookeeper_client_end(c) == ZOOKEEPER_END_NONE, cases[i].stays);
		assert_int_equal(calls_of(g, MESSAGE_LOOK), 0);
		assert_end(bystander, NONE);
		gateway_end(g);
	}
}

static void a_second_gap_does_not_hide_the_first(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = follower(g);

	(void)state;
	feed_lose(g);
	feed_lose(g);
	look_answer(g, "/a", &written);
	assert_end(c, NOT_READY);
	gateway_end(g);
}

/* Answers a step of a resynchronization. The first gap writes the nodes whose names end in an even
 * digit, and the second gap the others. */
static void step_answer(struct gateway *g, int gaps)
{
	const struct request *r = call_of(g, MESSAGE_LOOK, 0);
	struct znode_view *nodes = mem_zalloc(r->look.count * sizeof(*nodes));

	for (uint32_t i = 0; i < r->look.count; i++) {
		const struct bytes path = r->look.items[i].path;
		const int gap = 1 + path.data[path.size - 1] % 2;

		nodes[i] = old;
		if (gap <= gaps)
			nodes[i].contents_generation = (uint64_t)gap * LATER;
	}
	call_answer(g, MESSAGE_LOOK, 0,
		    (struct reply){.znodes = {.count = r->look.count, .nodes = nodes}});
	free(nodes);
}

static void a_second_gap_in_any_step_fires_every_watch_once(void **state)
{
	enum { WATCHES = 2100, STEPS = 3 };

	(void)state;
	for (int step = 0; step < STEPS; step++) {
		struct gateway *g = gateway_start(NULL);
		struct zookeeper_client *c = client_connected(g);
		char path[16];

		for (int i = 0; i < WATCHES; i++) {
			snprintf(path, sizeof(path), "/%d", i);
			read_send(g, c, ZK_GET_DATA, path);
			look_answer(g, path, &old);
			assert_true(client_get(g, c).is_there);
		}
		feed_lose(g);
		for (int i = 0; i < step; i++)
			step_answer(g, 1);
		assert_int_equal(call_of(g, MESSAGE_LOOK, 0)->look.count < 100, step == STEPS - 1);
		feed_lose(g);
		while (calls_of(g, MESSAGE_LOOK) > 0)
			step_answer(g, 2);
		assert_int_equal(g->figures.watches, 0);
		for (int i = 0; i < WATCHES; i++)
			gets_event(g, c, WRITTEN);
		assert_false(client_get(g, c).is_there);
		assert_end(c, NONE);
		gateway_end(g);
	}
}

static void a_second_gap_repeats_the_walk_of_a_subtree(void **state)
{
	static const struct znode_view top = {.instance = 1, .names = {(const uint8_t *)"b", 2}};
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = follower(g);

	(void)state;
	feed_lose(g);
	look_answer(g, "/a", &top);
	feed_lose(g);
	look_answer(g, "/a/b", &old);
	assert_int_equal(calls_of(g, MESSAGE_LOOK), 1);
	look_answer(g, "/a", &written);
	assert_end(c, NOT_READY);
	gateway_end(g);
}

static void repeated_gaps_do_not_starve_a_request(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	read_send(g, c, ZK_GET_DATA, "/a");
	look_answer(g, "/a", &old);
	assert_true(client_get(g, c).is_there);
	feed_lose(g);
	read_send(g, c, ZK_GET_DATA, "/b");
	assert_int_equal(calls_of(g, MESSAGE_LOOK), 2);
	feed_lose(g);
	look_answer(g, "/a", &written);
	look_answer(g, "/b", &absent);
	gets_event(g, c, WRITTEN);
	assert_int_equal(client_get(g, c).error, ZK_NO_NODE);
	assert_int_equal(calls_of(g, MESSAGE_LOOK), 0);
	gateway_end(g);
}

/* A client that saw the new zxid would not ask for the gap's events at another gateway. */
static void an_urgent_ping_does_not_pass_the_events_of_a_gap(void **state)
{
	struct gateway *g = gateway_start(
		&(struct zookeeper_config){.timeout_max_ns = 4 * NS_PER_S});
	struct zookeeper_client *c = client_connected(g);
	struct got got;

	(void)state;
	read_send(g, c, ZK_GET_DATA, "/a");
	look_answer(g, "/a", &old);
	assert_true(client_get(g, c).is_there);
	feed_lose(g);
	(void)request_begin(g, -2, ZK_PING);
	request_send(g, c);
	got = client_get(g, c);
	assert_int_equal(got.xid, -2);
	assert_int_equal(got.zxid, 0);
	look_answer(g, "/a", &written);
	gets_event(g, c, WRITTEN);
	assert_end(c, NONE);
	gateway_end(g);
}

static void an_import_that_began_in_the_gap_is_noticed(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	event_push(g, WIRE_EVENT_LOST, "", BYTES_NONE);
	call_ok(g, MESSAGE_LOOK);
	assert_end(c, NOT_READY);
	gateway_end(g);
}

static void page_answer(struct gateway *g, enum wire_page kind, const struct znode_view *v)
{
	call_answer(g, MESSAGE_LOOK, 0,
		    (struct reply){.znodes = {.count = 1,
					      .nodes = v,
					      .page = kind,
					      .snapshot_revision = g->revision}});
}

static void a_snapshot_read_keeps_its_revision_across_a_gap(void **state)
{
	struct gateway *g = gateway_start(&(struct zookeeper_config){.pages_all_reads = true});
	struct zookeeper_client *c = client_connected(g);
	const struct znode_view first[4] = {old, old, old, absent};
	struct reply last = {.znodes = {.count = 1, .nodes = &old, .page = WIRE_PAGE_LAST}};
	struct got got;

	(void)state;
	read_send(g, c, ZK_EXISTS, "/a");
	page_answer(g, WIRE_PAGE_LAST, &absent);
	assert_int_equal(client_get(g, c).error, ZK_NO_NODE);
	zk_write_text(request_begin(g, 2, ZK_GET_DATA), bytes_of_text("/b"));
	zk_write_bool(&g->w, false);
	request_send(g, c);
	last.znodes.snapshot_revision = g->revision;
	page_answer(g, WIRE_PAGE_SPLIT, &old);
	g->revision += LATER;
	event_push(g, WIRE_EVENT_LOST, "", BYTES_NONE);
	call_answer(g, MESSAGE_LOOK, 0, last);
	got = client_get(g, c);
	assert_int_equal(got.xid, 2);
	assert_in_range(got.zxid, 1, LATER - 1);
	look_answer(g, "/zookeeper", first);
	assert_false(client_get(g, c).is_there);
	look_answer(g, "/a", &created);
	gets_event(g, c, CREATED);
	assert_end(c, NONE);
	gateway_end(g);
}

/* The pages of a snapshot show the revision of the first one, which precedes the second gap. */
static void a_second_gap_repeats_a_check_that_is_read_in_pages(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = follower(g);
	struct reply last = {.znodes = {.count = 1, .nodes = &old, .page = WIRE_PAGE_LAST}};

	(void)state;
	feed_lose(g);
	for (int i = 0; i < 2; i++)
		call_answer(g, MESSAGE_LOOK, 0, (struct reply){.error = ERROR_TOO_LARGE});
	last.znodes.snapshot_revision = g->revision;
	page_answer(g, WIRE_PAGE_SPLIT, &old);
	feed_lose(g);
	call_answer(g, MESSAGE_LOOK, 0, last);
	assert_end(c, NONE);
	assert_int_equal(calls_of(g, MESSAGE_LOOK), 1);
	look_answer(g, "/a", &written);
	assert_end(c, NOT_READY);
	gateway_end(g);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_time_watches_fire_before_the_next_answer),
		cmocka_unit_test(a_recursive_watch_survives_only_in_an_unchanged_subtree),
		cmocka_unit_test(a_second_gap_does_not_hide_the_first),
		cmocka_unit_test(a_second_gap_in_any_step_fires_every_watch_once),
		cmocka_unit_test(a_second_gap_repeats_the_walk_of_a_subtree),
		cmocka_unit_test(a_second_gap_repeats_a_check_that_is_read_in_pages),
		cmocka_unit_test(a_snapshot_read_keeps_its_revision_across_a_gap),
		cmocka_unit_test(repeated_gaps_do_not_starve_a_request),
		cmocka_unit_test(an_urgent_ping_does_not_pass_the_events_of_a_gap),
		cmocka_unit_test(an_import_that_began_in_the_gap_is_noticed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
