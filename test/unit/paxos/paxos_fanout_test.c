/*
 * paxos: whom an accept goes to first. While all is well exactly as many as make a majority with
 * this replica get a new accept at once, and they are those that answer fastest; the others get
 * it within PAXOS_DEFER_NS, several together, with the watermark that covers them. Whoever is
 * late is passed over until it answers. Nothing is chosen by an accept that was not sent, and
 * nobody's lease suffers.
 */
#include "paxos_led.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

/* At once to the two fastest; to the others together within the bound, with the watermark. */
static void test_two_first_rest_together(void **state)
{
	struct led l;

	led_start(&l, 5);
	for (int i = 0; i < 4; i++)
		led_choose(&l);
	assert_int_equal(l.accepts[2], 4);
	assert_int_equal(l.accepts[3], 4);
	assert_int_equal(l.accepts[4] + l.accepts[5], 0);

	int64_t due_ns = paxos_next_tick(l.o->p);
	assert_int_equal(due_ns, l.o->now_ns - 4 * 3 * NS_PER_MS / 10 + PAXOS_DEFER_NS);
	led_passes(&l, due_ns - 1 - l.o->now_ns);
	assert_int_equal(l.accepts[4] + l.accepts[5], 0);
	led_passes(&l, 1);
	for (uint32_t id = 4; id <= 5; id++) {
		assert_int_equal(l.accepts[id], 4);
		assert_int_equal(l.groups[id], 1);
	}
	/* Each may choose its own slot, the last all: nothing is left to ask for. */
	uint64_t slot = 1;
	for (uint32_t i = 0; i < l.o->out->message_count; i++) {
		const struct paxos_envelope *e = &l.o->out->messages[i];
		if (e->to.n != 5)
			continue;
		assert_int_equal(e->message.slot.n, ++slot);
		assert_int_equal(e->message.chosen.n, slot);
		assert_int_equal(e->message.sequence, l.o->now_ns);
		/* What others acknowledged is told once. */
		assert_int_equal(e->message.seen_count > 0, slot == 5);
	}
	assert_int_equal(slot, 5);
	/* All that is left is the heartbeat. */
	assert_true(paxos_next_tick(l.o->p) - l.o->now_ns > PAXOS_DEFER_NS);
	one_free(l.o);
}

/* A value is chosen by those that say that they have it: who was not sent it counts for nothing,
 * and neither does an answer to what was sent to others only. */
static void test_unsent_does_not_count(void **state)
{
	struct led l;

	led_start(&l, 5);
	led_propose(&l, "x");
	assert_int_equal(paxos_chosen(l.o->p).n, 1);
	led_persists(&l);
	assert_int_equal(paxos_chosen(l.o->p).n, 1);
	led_answers(&l, 2);
	assert_int_equal(paxos_chosen(l.o->p).n, 1);
	/* 4 and 5 repeat what they said about the slot before. */
	led_answers(&l, 4);
	led_answers(&l, 5);
	assert_int_equal(paxos_chosen(l.o->p).n, 1);
	led_answers(&l, 3);
	assert_int_equal(paxos_chosen(l.o->p).n, 2);
	one_free(l.o);
}

/* What is seen of each acceptor is what it said, also when it said so after the value was chosen:
 * "you forgot" covers late accepts. */
static void test_late_answers_are_seen(void **state)
{
	struct led l;

	led_start(&l, 5);
	led_choose(&l);
	led_passes(&l, PAXOS_DEFER_NS);
	assert_int_equal(l.through[5], 2);
	for (int said = 0; said < 2; said++) {
		const struct paxos_durable *d = paxos_durable(l.o->p);
		for (uint32_t i = 0; i < d->seen_count; i++)
			if (d->seen[i].replica.n == 5)
				assert_int_equal(d->seen[i].through.n, said == 0 ? 1 : 2);
		led_answers(&l, 5);
	}
	one_free(l.o);
}

/* A first one that does not answer delays a value by 2 ms: then everybody has it. It is passed
 * over until it answers, and the next value is not delayed at all. */
static void test_silent_one_is_passed_over(void **state)
{
	struct led l;

	led_start(&l, 5);
	led_choose(&l);
	led_propose(&l, "x");
	l.o->now_ns += 3 * NS_PER_MS / 10;
	led_persists(&l);
	led_answers(&l, 2);
	assert_int_equal(paxos_chosen(l.o->p).n, 2);
	assert_int_equal(l.through[4], 1);
	assert_int_equal(paxos_next_tick(l.o->p), l.sent_ns[3] + 2 * NS_PER_MS);
	led_passes(&l, paxos_next_tick(l.o->p) - l.o->now_ns);
	assert_int_equal(l.through[4], 3);
	assert_int_equal(l.through[5], 3);
	led_answers(&l, 4);
	assert_int_equal(paxos_chosen(l.o->p).n, 3);
	led_answers(&l, 5);

	led_forget(&l);
	for (int i = 0; i < 3; i++)
		led_choose(&l);
	assert_int_equal(l.accepts[2], 3);
	assert_int_equal(l.accepts[3], 0);
	assert_int_equal(l.accepts[4], 3);
	assert_int_equal(l.accepts[5], 0);
	/* It gets them late, as one that is well would. */
	led_passes(&l, PAXOS_DEFER_NS);
	assert_int_equal(l.accepts[3], 3);

	/* It answers, and after a while it is among the fast ones again: not at once. */
	led_answers(&l, 3);
	led_answers(&l, 5);
	led_forget(&l);
	led_choose(&l);
	assert_int_equal(l.accepts[3], 0);
	one_free(l.o);
}

/* Our own disk is one of those that may be slow: three others get it then. */
static void test_own_disk_is_passed_over(void **state)
{
	struct led l;

	led_start(&l, 5);
	led_propose(&l, "x");
	l.o->now_ns += 3 * NS_PER_MS / 10;
	led_answers(&l, 2);
	led_answers(&l, 3);
	assert_int_equal(paxos_chosen(l.o->p).n, 1);
	led_passes(&l, paxos_next_tick(l.o->p) - l.o->now_ns);
	assert_int_equal(l.through[4], 2);
	led_answers(&l, 4);
	led_answers(&l, 5);
	assert_int_equal(paxos_chosen(l.o->p).n, 2);
	led_forget(&l);
	led_propose(&l, "y");
	assert_int_equal(l.accepts[2] + l.accepts[3] + l.accepts[4], 3);
	assert_int_equal(l.accepts[5], 0);
	l.o->now_ns += NS_PER_MS;
	led_answers(&l, 2);
	led_answers(&l, 3);
	led_answers(&l, 4);
	assert_int_equal(paxos_chosen(l.o->p).n, 3);
	one_free(l.o);
}

/* Values for a second, of which replica `id` makes durable what it is sent after `durable_ns`. */
static void second(struct led *l, const int64_t *durable_ns)
{
	int64_t end_ns = l->o->now_ns + NS_PER_S;

	while (l->o->now_ns < end_ns) {
		int64_t start_ns = l->o->now_ns;
		uint64_t before[MEMBERS_MAX + 1];

		memcpy(before, l->through, sizeof(before));
		led_propose(l, "x");
		for (uint32_t step = 1; step <= 70; step++) {
			l->o->now_ns = start_ns + step * NS_PER_MS / 10;
			if (l->o->now_ns >= paxos_next_tick(l->o->p))
				led_passes(l, 0);
			if (step == 2)
				led_persists(l);
			for (uint32_t id = 2; id <= 5; id++) {
				if (l->through[id] > before[id] &&
				    l->o->now_ns - l->sent_ns[id] == durable_ns[id]) {
					led_answers(l, id);
					before[id] = l->through[id];
				}
			}
		}
		l->o->now_ns = start_ns + 8 * NS_PER_MS;
		led_passes(l, 0);
		for (uint32_t id = 2; id <= 5; id++)
			if (l->through[id] > before[id])
				led_answers(l, id);
	}
}

/* A peer that becomes faster by far is preferred within seconds; one that is faster by little is
 * not, so that the choice does not flap. */
static void test_ranking_follows_with_hysteresis(void **state)
{
	static const int64_t little[] = {0,
					 0,
					 5 * NS_PER_MS / 10,
					 5 * NS_PER_MS / 10,
					 4 * NS_PER_MS / 10,
					 4 * NS_PER_MS / 10};
	static const int64_t much[] = {0,
				       0,
				       15 * NS_PER_MS / 10,
				       5 * NS_PER_MS / 10,
				       4 * NS_PER_MS / 10,
				       4 * NS_PER_MS / 10};
	struct led l;

	led_start(&l, 5);
	for (int i = 0; i < 4; i++)
		second(&l, little);
	led_forget(&l);
	led_choose(&l);
	assert_int_equal(l.accepts[2] + l.accepts[3], 2);
	assert_int_equal(l.accepts[4] + l.accepts[5], 0);
	for (int i = 0; i < 4; i++)
		second(&l, much);
	led_forget(&l);
	led_propose(&l, "x");
	assert_int_equal(l.accepts[2] + l.accepts[5], 0);
	assert_int_equal(l.accepts[3], 1);
	assert_int_equal(l.accepts[4], 1);
	one_free(l.o);
}

/* Who waits for accepts is renewed its lease as before: it is sent something each heartbeat. A
 * heartbeat's watermark comes after the accepts that it covers. */
static void test_heartbeats_bring_the_rest(void **state)
{
	struct led l;

	led_start(&l, 5);
	/* Just before the heartbeat, so that it comes before the bound. */
	led_passes(&l, paxos_next_tick(l.o->p) - 2 * NS_PER_MS - l.o->now_ns);
	led_choose(&l);
	assert_int_equal(l.through[5], 1);
	led_passes(&l, 17 * NS_PER_MS / 10);
	bool beaten = false;
	for (uint32_t i = 0; i < l.o->out->message_count; i++) {
		const struct paxos_envelope *e = &l.o->out->messages[i];
		if (e->to.n != 5)
			continue;
		assert_int_equal(e->message.kind == PAXOS_HEARTBEAT,
				 l.through[5] == 2 && i > 0 &&
					 one_sent(l.o, PAXOS_ACCEPT, 5) < &e->message);
		beaten = beaten || e->message.kind == PAXOS_HEARTBEAT;
	}
	assert_true(beaten);
	assert_int_equal(l.through[5], 2);
	/* The lease counts from those answers, whoever gives them. */
	int64_t before_ns = paxos_lease_until(l.o->p);
	led_answers(&l, 4);
	led_answers(&l, 5);
	assert_true(paxos_lease_until(l.o->p) > before_ns);
	one_free(l.o);
}

/* Much to send is not put off, however little time has passed: bytes, or slots. */
static void test_much_is_not_put_off(void **state)
{
	static char big[50 * 1024];
	struct led l;

	memset(big, 'x', sizeof(big) - 1);
	led_start(&l, 5);
	led_propose(&l, big);
	led_answers(&l, 2);
	led_persists(&l);
	led_answers(&l, 3);
	led_propose(&l, big);
	assert_int_equal(l.accepts[4] + l.accepts[5], 0);
	led_answers(&l, 2);
	led_persists(&l);
	led_answers(&l, 3);
	led_propose(&l, big);
	assert_int_equal(l.accepts[4], 3);
	assert_int_equal(l.accepts[5], 3);
	led_answers(&l, 2);
	led_persists(&l);
	led_answers(&l, 3);

	led_forget(&l);
	for (int i = 0; i < 63; i++) {
		led_propose(&l, "x");
		led_persists(&l);
		led_answers(&l, 2);
		led_answers(&l, 3);
	}
	assert_int_equal(l.accepts[4] + l.accepts[5], 0);
	led_propose(&l, "x");
	assert_int_equal(l.accepts[4], 64);
	assert_int_equal(l.groups[4], 1);
	one_free(l.o);
}

/* A connection made anew, and a master that leaves, wait for nothing. */
static void test_sent_at_once_on_news(void **state)
{
	struct led l;

	led_start(&l, 5);
	led_choose(&l);
	paxos_peer_connected(l.o->p, l.o->now_ns, (struct replica_id){5});
	led_flush(&l);
	assert_int_equal(l.through[5], 2);
	led_choose(&l);
	assert_int_equal(l.through[5], 2);
	paxos_resign(l.o->p, l.o->now_ns);
	led_flush(&l);
	assert_int_equal(l.through[4], 3);
	assert_int_equal(l.through[5], 3);
	assert_int_equal(paxos_role(l.o->p), PAXOS_FOLLOWER);
	one_free(l.o);
}

/* What an ended mastership had put off is forgotten, not sent in another's time. */
static void test_forgotten_with_mastership(void **state)
{
	struct led l;

	led_start(&l, 5);
	led_choose(&l);
	assert_int_equal(l.through[5], 1);
	led_forget(&l);
	paxos_storage_failed(l.o->p, l.o->now_ns);
	led_flush(&l);
	l.o->now_ns += PAXOS_DEFER_NS;
	led_flush(&l);
	assert_int_equal(l.messages, 0);
	one_free(l.o);
}

/* Cells of one, two and three: none, the only, and the faster of two at once. */
static void test_small_cells(void **state)
{
	for (uint32_t count = 1; count <= 3; count++) {
		struct led l;

		led_start(&l, count);
		for (int i = 0; i < 3; i++)
			led_choose(&l);
		assert_int_equal(l.accepts[2], count > 1 ? 3 : 0);
		assert_int_equal(l.accepts[3], 0);
		if (count == 3) {
			led_passes(&l, PAXOS_DEFER_NS);
			assert_int_equal(l.accepts[3], 3);
			assert_int_equal(l.groups[3], 1);
		}
		one_free(l.o);
	}
}

/* The guard of what a value costs. One client that waits for each answer, half a millisecond a
 * value: two frames at once, and for each of the others a tenth of one. */
static void test_messages_for_a_value(void **state)
{
	enum { VALUES = 1000 };
	struct led l;
	uint32_t frames = 0, accepts = 0;

	led_start(&l, 5);
	for (int i = 0; i < VALUES; i++) {
		led_choose(&l);
		l.o->now_ns += 2 * NS_PER_MS / 10;
		if (l.o->now_ns >= paxos_next_tick(l.o->p))
			led_passes(&l, 0);
		for (uint32_t id = 4; id <= 5; id++)
			if (l.sent_ns[id] == l.o->now_ns)
				led_answers(&l, id);
	}
	for (uint32_t id = 2; id <= 5; id++) {
		frames += l.groups[id];
		accepts += l.accepts[id];
	}
	/* At most ten values wait, the newest of which were not sent yet. */
	assert_in_range(accepts, 4 * VALUES - 20, 4 * VALUES);
	assert_in_range(frames, 2 * VALUES, 2 * VALUES + 2 * VALUES / 10 + 20);
	/* Half a second: five heartbeats for each, and no other message. */
	assert_in_range(l.messages - accepts, 4 * 4, 6 * 4);
	one_free(l.o);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_two_first_rest_together),
		cmocka_unit_test(test_unsent_does_not_count),
		cmocka_unit_test(test_late_answers_are_seen),
		cmocka_unit_test(test_silent_one_is_passed_over),
		cmocka_unit_test(test_own_disk_is_passed_over),
		cmocka_unit_test(test_ranking_follows_with_hysteresis),
		cmocka_unit_test(test_heartbeats_bring_the_rest),
		cmocka_unit_test(test_much_is_not_put_off),
		cmocka_unit_test(test_sent_at_once_on_news),
		cmocka_unit_test(test_forgotten_with_mastership),
		cmocka_unit_test(test_small_cells),
		cmocka_unit_test(test_messages_for_a_value),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
