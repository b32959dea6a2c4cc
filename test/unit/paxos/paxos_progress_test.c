/*
 * paxos: progress under gray faults. A master that cannot commit is replaced, a slow cell holds no
 * series of elections, and no replica waits for a peer that is gone.
 */
#include "paxos/flow.h"
#include "paxos_net.h"
#include "paxos_one.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct net *started(uint32_t count, uint64_t seed)
{
	struct net *n = net_new(count, seed);

	n->quiet = true;
	net_start_all(n);
	net_run(n, 5 * NS_PER_S);
	assert_int_not_equal(net_master(n), 0);
	return n;
}

/* Loses the accepts of the replicas whose bits the context has. */
static bool loses_accepts(struct net *n, uint32_t from, uint32_t to, const struct paxos_message *m)
{
	return m->kind == PAXOS_ACCEPT && (*(const uint32_t *)n->context >> from & 1) != 0;
}

static void stall(struct net *n, uint32_t *replicas)
{
	n->context = replicas;
	n->lose = loses_accepts;
	assert_int_equal(net_propose(n, net_master(n)), ERROR_OK);
}

static void test_stalled_master_is_replaced_and_stands_back(void **state)
{
	for (uint64_t seed = 1; seed <= 20; seed++) {
		struct net *n = started(5, seed);
		uint32_t old = net_master(n), faulty = 1u << old;

		stall(n, &faulty);
		net_run(n, NS_PER_S);
		assert_int_equal(paxos_stall(n->nodes[old].p).count, 4);
		net_run(n, 2 * NS_PER_S);
		assert_true(net_master(n) != 0 && net_master(n) != old);
		net_crash(n, net_master(n));
		net_run(n, 2 * NS_PER_S);
		assert_true(net_master(n) != 0 && net_master(n) != old);
		net_free(n);
	}
}

/* Without backoff there would be an election every two seconds. */
static void test_successors_that_stall_back_off(void **state)
{
	struct net *n = started(3, 1);
	uint32_t all = ~0u, depositions = 0;

	stall(n, &all);
	for (int i = 0; i < 120; i++) {
		net_run(n, NS_PER_S / 2);
		if (net_master(n) != 0)
			assert_int_equal(net_propose(n, net_master(n)), ERROR_OK);
	}
	for (uint32_t id = 1; id <= 3; id++)
		depositions += n->nodes[id].depositions;
	assert_in_range(depositions, 3, 5);
	net_free(n);
}

static void test_stalled_master_without_a_successor_stays(void **state)
{
	struct net *n = started(3, 1);
	uint32_t master = net_master(n), faulty = 1u << master, dead = master % 3 + 1;

	net_crash(n, dead);
	paxos_set_presence(n->nodes[master].p, (struct replica_id){dead}, PAXOS_ABSENT);
	stall(n, &faulty);
	net_run(n, 30 * NS_PER_S);
	assert_int_equal(n->nodes[master].depositions, 0);
	net_free(n);
}

/* The disks become slow when the master dies, so nobody has measured them. */
static void test_slow_disks_elect_once(void **state)
{
	for (uint64_t seed = 1; seed <= 20; seed++) {
		struct net *n = started(5, seed);
		uint32_t next;

		n->disk_low_ns = n->disk_high_ns = 900 * NS_PER_MS;
		net_crash(n, net_master(n));
		next = net_wait_master(n, 3 * NS_PER_S);
		assert_int_not_equal(next, 0);
		net_run(n, 60 * NS_PER_S);
		assert_int_equal(n->nodes[next].depositions, 0);
		net_free(n);
	}
}

/* Returns a replica that waits for a snapshot from replica 2, although 3 has the log. */
static struct one *waiting_for_snapshot(void)
{
	struct one *o = one_simple(3);

	paxos_learned(o->p, o->now_ns, (struct replica_id){2}, NULL, 0, (struct slot){9},
		      (struct slot){8});
	assert_int_equal(paxos_output(o->p)->snapshot_from.n, 2);
	return o;
}

static void test_absent_snapshot_sender_is_not_waited_for(void **state)
{
	struct one *o = waiting_for_snapshot();

	paxos_set_presence(o->p, (struct replica_id){2}, PAXOS_ABSENT);
	paxos_peer_knows(o->p, o->now_ns, (struct replica_id){3}, (struct slot){9});
	one_tick(o, NET_HEARTBEAT_NS);
	assert_non_null(one_sent(o, PAXOS_LEARN, 3));
	one_free(o);
}

static void test_candidate_fetches_from_a_peer_that_promised(void **state)
{
	struct one *o = waiting_for_snapshot();
	struct paxos_message promise = one_message(PAXOS_PROMISE, 3);

	one_prepare(o);
	o->now_ns += NET_HEARTBEAT_NS;
	promise.ballot = paxos_durable(o->p)->promised;
	promise.slot.n = promise.chosen.n = 1;
	promise.last = true;
	one_step(o, 3, &promise);
	assert_non_null(one_sent(o, PAXOS_LEARN, 3));
	one_free(o);
}

/* Keeps a link of that speed busy with values of 50 kB, and returns the last queueing delay. */
static int64_t queue_on_link(struct flow *f, int64_t *now_ns, int64_t byte_ns)
{
	const struct flow_path path = {.queue_ns = 100 * NS_PER_MS};
	const size_t size_bytes = 50000;
	int64_t queued_ns = 0;

	for (uint64_t n = 1; n < 1000;) {
		enum flow_route route = flow_route(f, 0, size_bytes, 1);

		if (route != FLOW_FULL) {
			flow_sent(f, *now_ns, route, (struct slot){n++}, size_bytes);
			continue;
		}
		*now_ns += (int64_t)f->transfers[0].size_bytes * byte_ns;
		flow_expire(f, &path, *now_ns);
		assert_false(f->is_suspect);
		queued_ns = *now_ns - f->transfers[0].sent_ns;
		flow_accepted(f, &path, *now_ns, f->transfers[0].last, f->transfers[0].sent_ns);
	}
	return queued_ns;
}

static void test_window_follows_the_bandwidth(void **state)
{
	struct flow f = {0};
	int64_t now_ns = 1;

	(void)queue_on_link(&f, &now_ns, 8);
	assert_int_equal(flow_window_bytes(&f), FLOW_WINDOW_MAX_BYTES);
	assert_in_range(queue_on_link(&f, &now_ns, 800), 1, 200 * NS_PER_MS);
	(void)queue_on_link(&f, &now_ns, 8);
	assert_int_equal(flow_window_bytes(&f), FLOW_WINDOW_MAX_BYTES);
}

static void test_only_small_commands_travel_with_heartbeats(void **state)
{
	const struct flow f = {0};

	assert_int_equal(flow_route(&f, 0, 2000, 20), FLOW_CONTROL);
	assert_int_equal(flow_route(&f, 0, 2000, 1), FLOW_BULK);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_stalled_master_is_replaced_and_stands_back),
		cmocka_unit_test(test_successors_that_stall_back_off),
		cmocka_unit_test(test_stalled_master_without_a_successor_stays),
		cmocka_unit_test(test_slow_disks_elect_once),
		cmocka_unit_test(test_absent_snapshot_sender_is_not_waited_for),
		cmocka_unit_test(test_candidate_fetches_from_a_peer_that_promised),
		cmocka_unit_test(test_only_small_commands_travel_with_heartbeats),
		cmocka_unit_test(test_window_follows_the_bandwidth),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
