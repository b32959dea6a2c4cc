/*
 * paxos: two values for one slot. A replica that knows another history than its peers gives in to
 * nobody: it stops, and so does whoever hears of it.
 */
#include "paxos_one.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static void look(struct one *o)
{
	o->out = paxos_output(o->p);
	if (o->out->write_count > 0)
		o->written = o->out->writes[0].number;
	assert_null(paxos_invariants(o->p));
}

/* A replica that was away begins with slots 1 to 3 known as chosen, and "ours" in the third one. */
static struct one *back_again(void)
{
	struct paxos_accepted row = {{3}, one_ballot(5, 2), one_value("ours")};
	struct one_start start = {.count = 3, .tail = &row, .tail_count = 1};

	start.durable.promised = one_ballot(2, 2);
	start.durable.chosen = start.applied = (struct slot){3};
	return one_vetted(&start);
}

static void learn(struct one *o, const char *third, uint64_t through)
{
	struct paxos_accepted rows[] = {{{3}, one_ballot(9, 3), one_value(third)},
					{{4}, one_ballot(9, 3), one_value("next")}};

	paxos_learned(o->p, o->now_ns, (struct replica_id){3}, rows, 2, (struct slot){through},
		      (struct slot){0});
	value_unref(rows[0].value);
	value_unref(rows[1].value);
	look(o);
}

static void assert_stopped(struct one *o, bool witness)
{
	assert_int_equal(paxos_role(o->p), PAXOS_LOST);
	assert_int_equal(paxos_contradiction(o->p).n, 3);
	assert_int_equal(paxos_found_contradiction(o->p), witness);
	assert_non_null(strstr(paxos_trouble(o->p), "two histories"));
	one_free(o);
}

/* A log that it learns from has to agree with the newest slot that it knows. */
static void test_another_log(void **state)
{
	struct one *o = back_again();
	struct paxos_message m = one_message(PAXOS_HEARTBEAT, 3);

	m.ballot = one_ballot(9, 3);
	m.lease_ns = 400 * NS_PER_MS;
	m.chosen = (struct slot){4};
	one_step(o, 3, &m);
	assert_int_equal(one_sent(o, PAXOS_LEARN, 3)->slot.n, 3);
	learn(o, "theirs", 4);
	assert_int_equal(o->out->chosen_count, 0);
	assert_stopped(o, true);
}

static void test_the_same_log(void **state)
{
	struct one *o = back_again();

	learn(o, "ours", 4);
	assert_int_equal(o->out->chosen_count, 1);
	assert_int_equal(paxos_chosen(o->p).n, 4);
	/* What is compared from now on is the slot that it has learnt. */
	learn(o, "whatever the third slot holds", 4);
	assert_int_equal(paxos_contradiction(o->p).n, 0);
	one_free(o);
}

/* What a peer does not know as chosen yet may lose. */
static void test_not_chosen_there(void **state)
{
	struct one *o = back_again();

	learn(o, "a value that will lose", 2);
	assert_int_equal(paxos_contradiction(o->p).n, 0);
	one_free(o);
}

static struct paxos_message heartbeat(const char *third)
{
	struct paxos_message m = one_message(PAXOS_HEARTBEAT, 3);
	struct value *v = one_value(third);

	m.ballot = one_ballot(9, 3);
	m.lease_ns = 400 * NS_PER_MS;
	m.chosen = (struct slot){3};
	m.checksum = value_checksum(v);
	value_unref(v);
	return m;
}

/* Nobody is ahead, so that nobody learns: the master's heartbeats tell. */
static void test_histories_of_one_length(void **state)
{
	struct one *o = back_again();
	struct paxos_message m = heartbeat("ours");

	one_step(o, 3, &m);
	one_persist(o);
	assert_non_null(one_sent(o, PAXOS_HEARTBEAT_ACK, 3));
	m = heartbeat("theirs");
	one_step(o, 3, &m);
	assert_null(one_sent(o, PAXOS_HEARTBEAT_ACK, 3));
	assert_stopped(o, true);
}

/* One bit of this replica's memory is wrong: it stops, and accuses nobody. */
static void test_flipped_bit(void **state)
{
	struct value *kept = one_value("ours");
	struct paxos_accepted row = {{3}, one_ballot(5, 2), value_ref(kept)};
	struct one_start start = {.count = 3, .tail = &row, .tail_count = 1};
	struct one *o;

	start.durable.promised = one_ballot(5, 2);
	start.durable.chosen = start.applied = (struct slot){3};
	o = one_vetted(&start);
	((uint8_t *)(uintptr_t)value_bytes(kept).data)[5] ^= 4;
	learn(o, "ours", 4);
	assert_int_equal(paxos_role(o->p), PAXOS_LOST);
	assert_int_equal(paxos_contradiction(o->p).n, 0);
	assert_false(paxos_found_contradiction(o->p));
	one_free(o);
	value_unref(kept);
}

/* Its master proposes something else for a slot that is decided, and has that chosen. */
static void test_another_master(void **state)
{
	struct one *o = back_again();
	struct paxos_message m = one_accept(one_ballot(9, 3), 3, "ours");

	one_step(o, 3, &m);
	m = one_accept(one_ballot(9, 3), 3, "theirs");
	m.chosen = (struct slot){2};
	one_step(o, 3, &m);
	one_persist(o);
	assert_int_equal(paxos_contradiction(o->p).n, 0);
	m = one_accept(one_ballot(9, 3), 4, "next");
	m.chosen = (struct slot){3};
	one_step(o, 3, &m);
	one_persist(o);
	assert_null(one_sent(o, PAXOS_ACCEPTED, 3));
	assert_stopped(o, true);
}

/* The row has ballot 5, and ballot 12 chose its value. Ballot 9 has lost, and its ACCEPT is
 * late. */
static void test_late_accept_of_a_loser(void **state)
{
	struct one *o = back_again();
	struct paxos_message m = one_accept(one_ballot(9, 3), 3, "a value that has lost");

	m.chosen = (struct slot){2};
	one_step(o, 3, &m);
	one_persist(o);
	assert_null(one_sent(o, PAXOS_ACCEPTED, 3));
	m = heartbeat("ours");
	m.ballot = one_ballot(12, 3);
	one_step(o, 3, &m);
	assert_int_equal(paxos_role(o->p), PAXOS_FOLLOWER);
	one_free(o);
}

/* Members believe whoever found it, and do not spread it: after a new start they may go on. */
static void test_told_by_a_witness(void **state)
{
	struct one *o = back_again();

	paxos_contradicted(o->p, o->now_ns, (struct replica_id){9}, one_incarnation(9),
			   (struct slot){3});
	/* An old disk of replica 2, which has another one now. */
	paxos_contradicted(o->p, o->now_ns, (struct replica_id){2}, one_incarnation(9),
			   (struct slot){3});
	assert_int_equal(paxos_contradiction(o->p).n, 0);
	paxos_contradicted(o->p, o->now_ns, (struct replica_id){2}, one_incarnation(2),
			   (struct slot){3});
	look(o);
	assert_stopped(o, false);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_another_log),
		cmocka_unit_test(test_the_same_log),
		cmocka_unit_test(test_not_chosen_there),
		cmocka_unit_test(test_another_master),
		cmocka_unit_test(test_late_accept_of_a_loser),
		cmocka_unit_test(test_told_by_a_witness),
		cmocka_unit_test(test_histories_of_one_length),
		cmocka_unit_test(test_flipped_bit),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
