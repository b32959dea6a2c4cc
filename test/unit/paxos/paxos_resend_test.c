/* A follower that has just restarted discards accepts. If the quorum needs it, a large value must
 * not wait for the timeout of flow control, which assumes the slowest link. */
#include "paxos_net.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void propose_large(struct net *n, uint32_t master)
{
	static const uint8_t large[700000];

	assert_int_equal(paxos_propose(n->nodes[master].p, net_local_ns(n, master),
				       (struct bytes){large, sizeof(large)}),
			 ERROR_OK);
	net_collect(n, master);
}

static struct net *cell(void)
{
	struct net *n = net_new(3, 1);

	net_start_all(n);
	assert_int_not_equal(net_wait_master(n, 5 * NS_PER_S), 0);
	net_run(n, 2 * NS_PER_S);
	return n;
}

static void test_follower_was_not_yet_vetted(void **state)
{
	struct net *n = cell();
	const uint32_t master = net_master(n), restarted = master % 3 + 1;
	const uint64_t before = n->history_newest;

	(void)state;
	net_crash(n, restarted % 3 + 1);
	net_crash(n, restarted);
	propose_large(n, master);
	net_start(n, restarted, PAXOS_MEMORY_WHOLE);
	net_run(n, NET_LEASE_NS);
	assert_true(n->history_newest > before);
	assert_int_equal(n->nodes[master].depositions, 0);
	net_free(n);
}

static void test_follower_still_refused_a_new_master(void **state)
{
	struct net *n = cell();
	const uint32_t old = net_master(n), master = old % 3 + 1, restarted = master % 3 + 1;
	uint64_t before;

	(void)state;
	net_crash(n, restarted);
	net_start(n, restarted, PAXOS_MEMORY_WHOLE);
	net_run(n, NET_HEARTBEAT_NS);
	paxos_transfer(n->nodes[old].p, net_local_ns(n, old), (struct replica_id){master});
	net_collect(n, old);
	assert_int_equal(net_wait_master(n, NET_HEARTBEAT_NS), master);
	net_crash(n, old);
	before = n->history_newest;
	propose_large(n, master);
	net_run(n, 2 * NET_LEASE_NS);
	assert_true(n->history_newest > before);
	net_free(n);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_follower_was_not_yet_vetted),
		cmocka_unit_test(test_follower_still_refused_a_new_master),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
