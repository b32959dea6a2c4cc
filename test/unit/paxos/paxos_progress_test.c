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

/* On a very thin link, each large value would otherwise cause an election. */
static void test_timeout_follows_slow_large_values(void **state)
{
	static const uint8_t large[100000];
	struct net *n = started(3, 1);
	const uint32_t master = net_master(n);
	struct paxos *p = n->nodes[master].p;
	uint32_t all = ~0u;

	n->context = &all;
	for (int64_t takes_ms = 1800; takes_ms <= 3000; takes_ms += 1200) {
		n->lose = loses_accepts;
		assert_int_equal(paxos_propose(p, net_local_ns(n, master),
					       (struct bytes){large, sizeof(large)}),
				 ERROR_OK);
		net_collect(n, master);
		net_run(n, takes_ms * NS_PER_MS);
		n->lose = NULL;
		paxos_peer_connected(p, net_local_ns(n, master),
				     (struct replica_id){master % 3 + 1});
		net_collect(n, master);
		net_run(n, NS_PER_S);
		assert_int_equal(n->nodes[master].depositions, 0);
		assert_int_equal(paxos_stall(p).count, 0);
	}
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

static size_t first_window_bytes(size_t recovered_bytes, int64_t write_ns)
{
	struct flow f;

	flow_start(&f, 60 * NS_PER_S, recovered_bytes, write_ns);
	flow_sent(&f, 60 * NS_PER_S, FLOW_BULK, (struct slot){1}, 1000);
	return flow_window_bytes(&f);
}

static void test_only_recovery_on_slow_disks_widens_the_first_window(void **state)
{
	const size_t usual_bytes = flow_window_bytes(&(struct flow){0});

	assert_int_equal(first_window_bytes(0, NS_PER_S), usual_bytes);
	assert_int_equal(first_window_bytes(3000000, 10 * NS_PER_MS), usual_bytes);
	assert_int_equal(first_window_bytes(3000000, 80 * NS_PER_MS), 1000000);
	assert_int_equal(first_window_bytes(3000000, NS_PER_S), 3000000);
}

static bool loses_answers(struct net *n, uint32_t from, uint32_t to, const struct paxos_message *m)
{
	return m->kind == PAXOS_ACCEPTED;
}

/* The masters take turns, because none can commit the value. */
static void test_master_sends_the_same_burst_only_once(void **state)
{
	static const uint8_t large[600000];
	struct net *n = started(3, 1);
	uint32_t master = net_master(n), terms[4] = {0};

	terms[master] = 1;
	n->disk_low_ns = n->disk_high_ns = 100 * NS_PER_MS;
	n->lose = loses_answers;
	assert_int_equal(paxos_propose(n->nodes[master].p, net_local_ns(n, master),
				       (struct bytes){large, sizeof(large)}),
			 ERROR_OK);
	net_collect(n, master);
	for (int changes = 0; changes < 4;) {
		assert_true(n->now_ns < 600 * NS_PER_S);
		for (uint32_t i = 0; i < 9; i++)
			paxos_set_peer_write(n->nodes[i / 3 + 1].p, (struct replica_id){i % 3 + 1},
					     n->disk_low_ns, 0);
		net_run(n, NET_HEARTBEAT_NS);
		if (net_master(n) == 0 || net_master(n) == master)
			continue;
		master = net_master(n);
		changes++;
		terms[master]++;
		assert_int_equal(paxos_window_bytes(n->nodes[master].p) >= sizeof(large),
				 terms[master] == 1);
	}
	net_free(n);
}

/* Returns the master's window after a burst on slow disks, which so many followers miss. */
static size_t window_after_burst(uint32_t missing)
{
	static const uint8_t large[400000];
	struct net *n = started(5, 1);
	const uint32_t master = net_master(n);
	struct paxos *p = n->nodes[master].p;

	n->disk_low_ns = n->disk_high_ns = 50 * NS_PER_MS;
	n->latency_high_ns = n->latency_low_ns;
	for (uint32_t i = 0; i < missing; i++)
		net_isolate(n, (master + i) % 5 + 1, true);
	for (int i = 0; i < 30; i++)
		assert_int_equal(paxos_propose(p, net_local_ns(n, master),
					       (struct bytes){large, sizeof(large)}),
				 ERROR_OK);
	net_collect(n, master);
	net_run(n, 2 * NS_PER_S);

	const size_t size_bytes = paxos_window_bytes(p);
	net_free(n);
	return size_bytes;
}

static void test_open_slots_fit_the_quorum_of_a_successor(void **state)
{
	assert_int_equal(window_after_burst(1), 4 << 20);
	assert_int_equal(window_after_burst(2), 1 << 20);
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
		cmocka_unit_test(test_timeout_follows_slow_large_values),
		cmocka_unit_test(test_stalled_master_without_a_successor_stays),
		cmocka_unit_test(test_slow_disks_elect_once),
		cmocka_unit_test(test_absent_snapshot_sender_is_not_waited_for),
		cmocka_unit_test(test_candidate_fetches_from_a_peer_that_promised),
		cmocka_unit_test(test_only_small_commands_travel_with_heartbeats),
		cmocka_unit_test(test_window_follows_the_bandwidth),
		cmocka_unit_test(test_only_recovery_on_slow_disks_widens_the_first_window),
		cmocka_unit_test(test_master_sends_the_same_burst_only_once),
		cmocka_unit_test(test_open_slots_fit_the_quorum_of_a_successor),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
