/*
 * paxos: what has a maximum, and what cannot go on. A disk that owes too many writes stops what
 * would need another one, and nothing else; when it has caught up everything goes on. What waits
 * is bounded. What comes after the store failed, or memory was lost, changes nothing.
 */
#include "paxos_one.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "paxos/paxos_internal.h"

#define L (400 * NS_PER_MS)

static struct paxos_message heartbeat(uint64_t round, uint32_t from, uint64_t sequence)
{
	struct paxos_message m = one_message(PAXOS_HEARTBEAT, from);

	m.ballot = one_ballot(round, from);
	m.lease_ns = L;
	m.sequence = sequence;
	return m;
}

/* Accepts, none of them durable, until the disk owes all that it may. */
static void owe_writes(struct one *o)
{
	uint64_t slot = 1;

	while (write_room(o->p)) {
		struct paxos_message m = one_accept(one_ballot(1, 2), slot++, "x");

		one_step(o, 2, &m);
		assert_int_equal(o->out->write_count, 1);
		assert_true(slot < WRITES_MAX);
	}
}

/* Property: an acceptor whose disk owes too much answers nothing that needs a write. */
static void test_disk_owes_too_much(void **state)
{
	struct one *o = one_simple(3);
	struct value *value = one_value("learned");
	struct paxos_accepted row = {{1}, one_ballot(1, 2), value};

	(void)state;
	owe_writes(o);
	uint64_t sealed = o->written;
	struct paxos_message m = heartbeat(1, 2, 3);
	one_step(o, 2, &m);
	m = one_message(PAXOS_PREPARE, 2);
	m.ballot = one_ballot(2, 2);
	m.slot.n = 1;
	one_step(o, 2, &m);
	assert_int_equal(paxos_durable(o->p)->promised.round, 1);
	paxos_learned(o->p, o->now_ns, (struct replica_id){2}, &row, 1, row.slot, (struct slot){0});
	assert_int_equal(paxos_chosen(o->p).n, 0);
	/* The lease is over, and the probe of another finds nobody who could promise. */
	one_tick(o, L);
	m = one_message(PAXOS_PROBE, 3);
	one_step(o, 3, &m);
	assert_false(one_sent(o, PAXOS_PROBE_REPLY, 3)->granted);
	/* Nor does it stand itself, while its disk is not known to hang yet. */
	one_tick(o, 60 * NS_PER_MS);
	assert_int_equal(paxos_role(o->p), PAXOS_FOLLOWER);
	assert_int_equal(o->written, sealed);

	one_persist(o);
	m = one_message(PAXOS_PROBE, 3);
	one_step(o, 3, &m);
	assert_true(one_sent(o, PAXOS_PROBE_REPLY, 3)->granted);
	value_unref(value);
	one_free(o);
}

/* Property: whoever asks for slots that are not durable as chosen costs no write more than the
 * disk can bear; the question is answered when it comes again. */
static void test_learning_from_a_full_disk(void **state)
{
	struct one *o = one_simple(3);
	struct paxos_message m;

	(void)state;
	owe_writes(o);
	m = heartbeat(1, 2, 3);
	m.chosen.n = 2;
	one_step(o, 2, &m);
	assert_int_equal(paxos_chosen(o->p).n, 2);
	uint64_t sealed = o->written;
	m = one_message(PAXOS_LEARN, 3);
	m.slot.n = 1;
	one_step(o, 3, &m);
	assert_int_equal(o->written, sealed);
	assert_int_equal(o->out->serve_count, 0);
	one_persist(o);
	/* Asked twice in one turn, it answers once, with what was asked last. */
	for (uint64_t slot = 2; slot > 0; slot--) {
		m = one_message(PAXOS_LEARN, 3);
		m.slot.n = slot;
		paxos_step(o->p, o->now_ns, (struct replica_id){3}, &m);
	}
	one_tick(o, 0);
	one_persist(o);
	assert_int_equal(o->out->serve_count, 1);
	assert_int_equal(o->out->serve_log[0].from.n, 1);
	one_free(o);
}

/* Property: a candidate whose disk fell behind while it was probing raises no ballot. */
static void test_candidate_with_a_full_disk(void **state)
{
	struct one *o = one_simple(3);
	struct value *value = one_value("learned");

	(void)state;
	for (int i = 0; i < 1000 && one_sent(o, PAXOS_PROBE, 2) == NULL; i++)
		one_tick(o, 10 * NS_PER_MS);
	struct paxos_message yes = one_message(PAXOS_PROBE_REPLY, 2);
	yes.sequence = one_sent(o, PAXOS_PROBE, 2)->sequence;
	yes.granted = true;
	while (write_room(o->p)) {
		struct slot slot = {paxos_chosen(o->p).n + 1};
		struct paxos_accepted row = {slot, one_ballot(1, 2), value};

		paxos_learned(o->p, o->now_ns, (struct replica_id){2}, &row, 1, slot,
			      (struct slot){0});
		one_tick(o, 0);
	}
	assert_int_equal(paxos_role(o->p), PAXOS_CANDIDATE);
	yes.chosen = paxos_chosen(o->p);
	one_step(o, 2, &yes);
	assert_int_equal(paxos_role(o->p), PAXOS_FOLLOWER);
	assert_int_equal(paxos_durable(o->p)->promised.round, 0);
	value_unref(value);
	one_free(o);
}

static void acknowledge(struct one *o, enum paxos_kind kind, uint64_t slot)
{
	for (uint32_t id = 2; id <= 3; id++) {
		struct paxos_message m = one_message(kind, id);

		m.ballot = paxos_ballot(o->p);
		m.sequence = (uint64_t)o->p->master.sent_ns;
		m.slot.n = slot;
		one_step(o, id, &m);
	}
}

/* Property: a master whose own disk owes too much proposes no more, though the others are a
 * majority without it, and writes no probe either; commands wait, and go on when it has written. */
static void test_master_with_a_full_disk(void **state)
{
	struct one *o = one_simple(3);

	(void)state;
	one_elect(o);
	while (write_room(o->p)) {
		assert_int_equal(paxos_propose(o->p, o->now_ns, BYTES_NONE), ERROR_OK);
		one_tick(o, 0);
		acknowledge(o, PAXOS_ACCEPTED, paxos_chosen(o->p).n + 1);
	}
	uint64_t sealed = o->written;
	struct slot chosen = paxos_chosen(o->p);
	assert_true(chosen.n > WRITES_MAX / 2);
	assert_int_equal(paxos_propose(o->p, o->now_ns, bytes_of_text("waits")), ERROR_OK);
	for (int i = 0; i < 10; i++) {
		one_tick(o, 100 * NS_PER_MS);
		assert_null(one_sent(o, PAXOS_ACCEPT, 2));
		acknowledge(o, PAXOS_HEARTBEAT_ACK, 0);
	}
	assert_int_equal(paxos_role(o->p), PAXOS_MASTER);
	assert_int_equal(o->written, sealed);
	one_persist(o);
	assert_int_equal(one_sent(o, PAXOS_ACCEPT, 2)->slot.n, chosen.n + 1);
	one_free(o);
}

/* Property: answers that wait for the disk are bounded; the oldest count as lost on the way. */
static void test_held_answers_have_a_maximum(void **state)
{
	struct one *o = one_simple(3);

	(void)state;
	for (uint64_t i = 0; i < HELD_MAX + 10; i++) {
		struct paxos_message m = heartbeat(1, 2, i);

		one_step(o, 2, &m);
		assert_int_equal(o->out->message_count, 0);
	}
	one_persist(o);
	assert_int_equal(o->out->message_count, HELD_MAX);
	assert_int_equal(o->out->messages[0].message.sequence, 10);
	assert_int_equal(o->out->messages[HELD_MAX - 1].message.sequence, HELD_MAX + 9);
	one_free(o);
}

/* Property: whoever is far behind gets no yes; others are better placed. */
static void test_probe_of_one_far_behind(void **state)
{
	struct one_start start = {.count = 3, .durable = {.chosen = {2 * PROBE_LAG_MAX}}};
	struct one *o = one_vetted(&start);

	(void)state;
	for (uint64_t behind = PROBE_LAG_MAX; behind <= PROBE_LAG_MAX + 1; behind++) {
		struct paxos_message m = one_message(PAXOS_PROBE, 3);

		m.chosen.n = 2 * PROBE_LAG_MAX - behind;
		one_step(o, 3, &m);
		assert_int_equal(one_sent(o, PAXOS_PROBE_REPLY, 3)->granted,
				 behind == PROBE_LAG_MAX);
	}
	one_free(o);
}

/* Property: more reports than are open at once are all proposed again; what is learnt meanwhile is
 * not proposed any more, and the next command follows behind it. */
static void test_many_reports_learnt_meanwhile(void **state)
{
	struct one *o = one_simple(3);
	struct paxos_message m = one_message(PAXOS_PROBE_REPLY, 3);
	struct paxos_accepted rows[100];
	const uint32_t count = 100;

	(void)state;
	m.promised = one_ballot(5, 3);
	one_step(o, 3, &m);
	one_prepare(o);
	m = one_message(PAXOS_PROMISE, 2);
	m.ballot = one_sent(o, PAXOS_PREPARE, 2)->ballot;
	m.slot.n = 1;
	m.last = true;
	m.accepted_count = count;
	m.accepted = mem_zalloc(sizeof(rows));
	for (uint32_t i = 0; i < count; i++) {
		rows[i] = (struct paxos_accepted){{i + 1}, one_ballot(5, 3), one_value("r")};
		m.accepted[i] = rows[i];
		(void)value_ref(rows[i].value);
	}
	one_step(o, 2, &m);
	assert_int_equal(o->p->master.next.n, PAXOS_ALPHA + 1);
	paxos_learned(o->p, o->now_ns, (struct replica_id){2}, rows, count, rows[count - 1].slot,
		      (struct slot){0});
	assert_int_equal(paxos_role(o->p), PAXOS_MASTER);
	assert_int_equal(paxos_propose(o->p, o->now_ns, bytes_of_text("next")), ERROR_OK);
	one_tick(o, 0);
	assert_int_equal(one_sent(o, PAXOS_ACCEPT, 2)->slot.n, count + 1);
	for (uint32_t i = 0; i < count; i++)
		value_unref(rows[i].value);
	one_free(o);
}

/* Property: a store that fails drops what was not handed to it yet, and a mastership that the
 * host never heard of; whatever comes afterwards changes nothing and says nothing. */
static void test_nothing_after_the_store_failed(void **state)
{
	struct one *o = one_simple(3);
	struct value *value = one_value("x");
	struct paxos_accepted row = {{1}, one_ballot(1, 2), value};

	(void)state;
	one_prepare(o);
	struct paxos_message m = one_message(PAXOS_PROMISE, 2);
	m.ballot = one_sent(o, PAXOS_PREPARE, 2)->ballot;
	m.slot.n = 1;
	m.last = true;
	paxos_step(o->p, o->now_ns, (struct replica_id){2}, &m);
	assert_int_equal(paxos_role(o->p), PAXOS_MASTER);
	assert_int_equal(write_row(o->p, row.slot, m.ballot, value), o->written + 1);
	paxos_storage_failed(o->p, o->now_ns);
	one_tick(o, 0);
	assert_false(o->out->elected);
	assert_false(o->out->deposed);
	assert_int_equal(o->out->write_count, 0);

	paxos_storage_failed(o->p, o->now_ns);
	paxos_peer_connected(o->p, o->now_ns, (struct replica_id){2});
	paxos_learned(o->p, o->now_ns, (struct replica_id){2}, &row, 1, row.slot, (struct slot){0});
	paxos_resign(o->p, o->now_ns);
	paxos_tick(o->p, o->now_ns + NS_PER_S);
	one_step(o, 2, &m);
	assert_int_equal(paxos_next_tick(o->p), TIME_NEVER);
	assert_int_equal(paxos_chosen(o->p).n, 0);
	assert_int_equal(o->out->message_count + o->out->write_count, 0);
	value_unref(value);
	one_free(o);
}

/* Property: the same for one whose memory is lost, a write of which becomes durable late. */
static void test_nothing_after_memory_is_lost(void **state)
{
	struct one *o = one_simple(3);
	struct value *value = one_value("x");
	struct paxos_accepted row = {{1}, one_ballot(1, 2), value};
	struct paxos_message m = one_accept(one_ballot(1, 2), 1, "x");

	(void)state;
	one_step(o, 2, &m);
	m = one_message(PAXOS_VERDICT, 3);
	m.slot.n = o->p->life;
	one_step(o, 3, &m);
	assert_int_equal(paxos_role(o->p), PAXOS_LOST);
	one_persist(o);
	paxos_storage_failed(o->p, o->now_ns);
	paxos_learned(o->p, o->now_ns, (struct replica_id){2}, &row, 1, row.slot, (struct slot){0});
	one_tick(o, NS_PER_S);
	assert_int_equal(paxos_chosen(o->p).n, 0);
	assert_int_equal(o->out->message_count + o->out->write_count, 0);
	assert_non_null(strstr(paxos_trouble(o->p), "Paxos state lost"));
	value_unref(value);
	one_free(o);
}

/* Property: a candidate that hears that a master leaves to another goes on as it was. */
static void test_release_heard_by_a_candidate(void **state)
{
	struct one *o = one_simple(3);
	struct paxos_message m = heartbeat(1, 2, 3);

	(void)state;
	one_step(o, 2, &m);
	one_persist(o);
	for (int i = 0; i < 1000 && one_sent(o, PAXOS_PROBE, 2) == NULL; i++)
		one_tick(o, 10 * NS_PER_MS);
	m = one_message(PAXOS_RELEASE, 2);
	m.ballot = one_ballot(1, 2);
	m.successor.n = 3;
	one_step(o, 2, &m);
	assert_int_equal(paxos_role(o->p), PAXOS_CANDIDATE);
	one_free(o);
}

/* Property: a named successor whose disk hangs does not stand, even before a tick has noticed. */
static void test_successor_with_a_hung_disk(void **state)
{
	struct one *o = one_simple(3);
	struct paxos_message m = one_accept(one_ballot(1, 2), 1, "x");

	(void)state;
	one_step(o, 2, &m);
	o->now_ns += 2 * NS_PER_S;
	m = one_message(PAXOS_RELEASE, 2);
	m.ballot = one_ballot(1, 2);
	m.successor.n = 1;
	one_step(o, 2, &m);
	assert_int_equal(paxos_role(o->p), PAXOS_FOLLOWER);
	assert_null(one_sent(o, PAXOS_PROBE, 2));
	one_free(o);
}

/* Property: a leaving master waits for what is under way, but not for ever; and a peer that
 * refused long ago and has been silent since is no reason for a new ballot. */
static void test_patience_of_a_master(void **state)
{
	struct one *o = one_simple(3);

	(void)state;
	one_elect(o);
	struct paxos_message m = one_message(PAXOS_REFUSAL, 3);
	m.ballot = paxos_ballot(o->p);
	m.promised = one_ballot(9, 3);
	one_step(o, 3, &m);
	for (int i = 0; i < 50; i++) {
		one_tick(o, 100 * NS_PER_MS);
		m = one_message(PAXOS_HEARTBEAT_ACK, 2);
		m.ballot = paxos_ballot(o->p);
		m.sequence = (uint64_t)o->p->master.sent_ns;
		one_step(o, 2, &m);
		one_persist(o);
	}
	assert_int_equal(paxos_role(o->p), PAXOS_MASTER);

	assert_int_equal(paxos_propose(o->p, o->now_ns, bytes_of_text("x")), ERROR_OK);
	one_tick(o, 0);
	paxos_resign(o->p, o->now_ns);
	one_tick(o, RESIGN_WAIT_NS - 1);
	assert_int_equal(paxos_role(o->p), PAXOS_MASTER);
	one_tick(o, 1);
	assert_int_equal(paxos_role(o->p), PAXOS_FOLLOWER);
	assert_non_null(one_sent(o, PAXOS_RELEASE, 2));
	one_free(o);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_disk_owes_too_much),
		cmocka_unit_test(test_learning_from_a_full_disk),
		cmocka_unit_test(test_candidate_with_a_full_disk),
		cmocka_unit_test(test_master_with_a_full_disk),
		cmocka_unit_test(test_held_answers_have_a_maximum),
		cmocka_unit_test(test_probe_of_one_far_behind),
		cmocka_unit_test(test_many_reports_learnt_meanwhile),
		cmocka_unit_test(test_nothing_after_the_store_failed),
		cmocka_unit_test(test_nothing_after_memory_is_lost),
		cmocka_unit_test(test_release_heard_by_a_candidate),
		cmocka_unit_test(test_successor_with_a_hung_disk),
		cmocka_unit_test(test_patience_of_a_master),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
