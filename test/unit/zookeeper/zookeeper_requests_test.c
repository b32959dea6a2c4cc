/* What requests mean, where the comparison with Debian's ZooKeeper cannot show it. */
#include "zookeeper_fixture.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* Returns whether the cell is asked for a container. */
static bool makes_container(int32_t opcode, int32_t flags)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);
	bool is_container;

	zk_write_text(request_begin(g, 1, opcode), bytes_of_text("/a"));
	zk_write_text(&g->w, BYTES_NONE);
	zk_write_acl(&g->w, BYTES_NONE, false);
	zk_write_int(&g->w, flags);
	request_send(g, c);
	is_container = call_of(g, MESSAGE_CHANGE, 0)->change.ops[0].container;
	gateway_end(g);
	return is_container;
}

/* A node that ZooKeeper would keep must not be reaped. */
static void opcode_decides_about_a_container(void **state)
{
	(void)state;
	assert_false(makes_container(ZK_CREATE, 4));
	assert_false(makes_container(ZK_CREATE_2, 4));
	assert_true(makes_container(ZK_CREATE_CONTAINER, 4));
	assert_true(makes_container(ZK_CREATE_CONTAINER, 0));
}

static void missed_events_come_only_to_readers(void **state)
{
	const struct bytes secret = bytes_of_text("\x1f\x0a"
						  "digest:a:b");
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);
	struct znode_view nodes[4];
	struct got got;

	(void)state;
	zk_write_long(request_begin(g, -8, ZK_SET_WATCHES), 1);
	for (int list = 0; list < 3; list++) {
		zk_write_int(&g->w, list == 2 ? 2 : 1);
		zk_write_text(&g->w, bytes_of_text("/secret"));
	}
	zk_write_text(&g->w, bytes_of_text("/open"));
	request_send(g, c);
	for (int i = 0; i < 4; i++)
		nodes[i] = (struct znode_view){2, 2, 2, .rights = i < 3 ? secret : BYTES_NONE};
	call_answer(g, MESSAGE_LOOK, 0, (struct reply){.znodes = {.count = 4, .nodes = nodes}});

	got = client_get(g, c);
	assert_int_equal(got.xid, ZK_EVENT_XID);
	(void)zk_read_long(&got.body);
	assert_true(bytes_equal(zk_read_text(&got.body), bytes_of_text("/open")));
	assert_int_equal(client_get(g, c).xid, -8);
	assert_int_equal(g->figures.watches, 0);
	gateway_end(g);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(opcode_decides_about_a_container),
		cmocka_unit_test(missed_events_come_only_to_readers),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
