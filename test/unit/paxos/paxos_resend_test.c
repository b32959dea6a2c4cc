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

struct slow_link {
	uint32_t follower, accepts;
	struct paxos_message acknowledgement;
};

/* Heartbeats pass, but the values are still on their way. */
static bool hold_values(struct net *n, uint32_t from, uint32_t to, const struct paxos_message *m)
{
	struct slow_link *l = n->context;

	if (from == l->follower && m->kind == PAXOS_HEARTBEAT_ACK)
		l->acknowledgement = *m;
	l->accepts += to == l->follower && m->kind == PAXOS_ACCEPT;
	return m->kind == PAXOS_ACCEPT;
}

/* A slow link still delivers accepts of an earlier ballot. If each refusal of those repeated all
 * open slots, the link would never catch up. */
static void test_refusals_of_an_earlier_ballot(void **state)
{
	struct net *n = cell();
	const uint32_t master = net_master(n);
	struct slow_link l = {.follower = master % 3 + 1};

	n->context = &l;
	n->lose = hold_values;
	propose_large(n, master);
	net_run(n, 2 * NET_HEARTBEAT_NS);
	assert_int_equal(l.accepts, 1);
	for (int i = 0; i < 5; i++) {
		struct paxos_message refusal = l.acknowledgement;

		refusal.kind = PAXOS_REFUSAL;
		refusal.promised = refusal.ballot;
		refusal.ballot.round--;
		paxos_step(n->nodes[master].p, net_local_ns(n, master),
			   (struct replica_id){l.follower}, &refusal);
		net_collect(n, master);
		net_run(n, NET_HEARTBEAT_NS);
	}
	assert_int_equal(net_master(n), master);
	assert_int_equal(l.accepts, 1);
	net_free(n);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_follower_was_not_yet_vetted),
		cmocka_unit_test(test_follower_still_refused_a_new_master),
		cmocka_unit_test(test_refusals_of_an_earlier_ballot),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
