/*
 * paxos: "you forgot". A replica whose disk went back, or was lost, is told so by whoever saw it
 * acknowledge more, and takes no part; one that only restarted is never accused.
 */
#include "paxos_net.h"
#include "paxos_one.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"

static struct net *working(uint32_t count, uint64_t seed, uint32_t *ret_master)
{
	struct net *n = net_new(count, seed);

	n->quiet = getenv("PAXOS_NOTES") == NULL;
	net_start_all(n);
	*ret_master = net_wait_master(n, 2 * NS_PER_S);
	assert_true(*ret_master != 0);
	return n;
}

static void propose_some(struct net *n, uint32_t master, int count)
{
	for (int i = 0; i < count; i++) {
		assert_int_equal(net_propose(n, master), ERROR_OK);
		net_run(n, 10 * NS_PER_MS);
	}
	net_run(n, 200 * NS_PER_MS);
}

/* wal_rollback: acknowledged acceptances are gone; the others remember, and say so, though what is
 * gone may come back from a peer before they are asked. Then everybody tells what it was. Where the
 * disk itself told of a torn write, all that was accepted under the last promise is asked for
 * again. Nothing is lost. */
static void test_rolled_back_is_told(void **state)
{
	for (uint64_t seed = 0; seed < 10; seed++) {
		uint32_t master;
		struct net *n = working(5, seed, &master);
		uint32_t victim = master == 2 ? 3 : 2;

		propose_some(n, master, 10);
		struct net_disk *old = net_disk_copy(n, victim);
		propose_some(n, master, 3);
		net_crash(n, victim);
		net_disk_restore(n, victim, old);
		net_disk_free(old);
		net_start(n, victim, seed % 2 == 0 ? PAXOS_MEMORY_WHOLE : PAXOS_MEMORY_DOUBTFUL);
		net_run(n, NS_PER_S);
		assert_int_equal(paxos_memory(n->nodes[victim].p),
				 seed % 2 == 0 ? PAXOS_MEMORY_UNSURE : PAXOS_MEMORY_DOUBTFUL);
		assert_int_not_equal(paxos_role(n->nodes[victim].p), PAXOS_UNVETTED);
		assert_true(net_wait_equal(n, 13, NS_PER_S));
		assert_int_equal(net_master(n), master);
		net_free(n);
	}
}

/* The same where the promise itself went back: catching up heals no promise. */
static void test_forgotten_promise_is_told(void **state)
{
	uint32_t first;
	struct net *n = working(5, 3, &first);
	uint32_t victim = first == 2 ? 3 : 2;

	propose_some(n, first, 5);
	struct net_disk *old = net_disk_copy(n, victim);
	net_crash(n, first);
	uint32_t second = net_wait_master(n, 3 * NS_PER_S);
	if (second == victim) {
		/* It must not be the master that forgets, who ships what it saw. */
		victim = second == 2 ? 3 : 2;
		net_disk_free(old);
		net_free(n);
		return;
	}
	propose_some(n, second, 2);
	net_crash(n, victim);
	net_disk_restore(n, victim, old);
	net_disk_free(old);
	net_start(n, victim, PAXOS_MEMORY_WHOLE);
	net_run(n, NS_PER_S);
	/* The first master is away, and it alone knows what it was promised. */
	assert_int_equal(paxos_role(n->nodes[victim].p), PAXOS_UNVETTED);
	assert_non_null(paxos_trouble(n->nodes[victim].p));
	assert_false(paxos_is_given_up(n->nodes[victim].p));
	net_run(n, 10 * NS_PER_S);
	/* The others do without it, and can make it a new member. It waits for nobody any more. */
	assert_true(paxos_is_given_up(n->nodes[victim].p));
	net_start(n, first, PAXOS_MEMORY_WHOLE);
	net_run(n, 5 * NS_PER_S);
	assert_int_equal(paxos_role(n->nodes[victim].p), PAXOS_UNVETTED);
	assert_int_equal(net_master(n), second);
	net_free(n);
}

/* What the master saw outlives it: it is stored by those to whom it was shipped. */
static void test_remembered_after_the_master_died(void **state)
{
	uint32_t master;
	struct net *n = working(5, 4, &master);
	uint32_t victim = master == 2 ? 3 : 2;
	struct net_disk *blank = net_disk_copy(n, victim);

	rng_init(&n->rng, 99);
	memset(&blank->durable, 0, sizeof(blank->durable));
	propose_some(n, master, 10);
	for (uint32_t id = 1; id <= 5; id++)
		net_crash(n, id);
	net_disk_restore(n, victim, blank);
	net_disk_free(blank);
	for (uint32_t id = 1; id <= 5; id++) {
		if (id != master)
			net_start(n, id, PAXOS_MEMORY_WHOLE);
	}
	net_run(n, 100 * NS_PER_MS);
	assert_int_equal(paxos_role(n->nodes[victim].p), PAXOS_UNVETTED);
	assert_int_equal(paxos_memory(n->nodes[victim].p), PAXOS_MEMORY_UNSURE);
	uint64_t before = n->history_newest;
	uint32_t next = net_wait_master(n, 3 * NS_PER_S);
	assert_true(next != 0 && next != victim);
	assert_int_equal(net_propose(n, next), ERROR_OK);
	net_run(n, NS_PER_S);
	assert_true(n->history_newest > before);
	net_free(n);
}

/* blank_disk_amnesia: whoever knows itself that its memory is lost says nothing at all. */
static void test_blank_disk_amnesia(void **state)
{
	struct one_start start = {.count = 3, .memory = PAXOS_MEMORY_LOST};
	struct one *o = one_new(&start);

	assert_int_equal(paxos_role(o->p), PAXOS_LOST);
	assert_non_null(paxos_trouble(o->p));
	assert_int_equal(o->out->message_count, 0);
	for (int kind = PAXOS_PROBE; kind < PAXOS_KIND_END; kind++) {
		struct paxos_message m = one_message((enum paxos_kind)kind, 2);
		m.ballot = one_ballot(5, 2);
		m.slot = (struct slot){1};
		m.lease_ns = NS_PER_MS;
		one_step(o, 2, &m);
		assert_int_equal(o->out->message_count, 0);
		assert_int_equal(o->out->write_count, 0);
	}
	one_tick(o, 10 * NS_PER_S);
	assert_int_equal(o->out->message_count, 0);
	assert_int_equal(paxos_propose(o->p, o->now_ns, bytes_of_text("x")), ERROR_NOT_MASTER);
	one_free(o);
}

/* All five killed and started again: they vet each other, and nobody is accused. */
static void test_all_restart(void **state)
{
	for (uint64_t seed = 0; seed < 10; seed++) {
		uint32_t master;
		struct net *n = working(5, seed, &master);
		propose_some(n, master, 20);
		for (uint32_t id = 1; id <= 5; id++)
			net_crash(n, id);
		for (uint32_t id = 1; id <= 5; id++)
			net_start(n, id,
				  seed % 2 == 0 ? PAXOS_MEMORY_WHOLE : PAXOS_MEMORY_DOUBTFUL);
		assert_true(net_wait_master(n, 3 * NS_PER_S) != 0);
		assert_true(net_wait_equal(n, 20, NS_PER_S));
		net_run(n, NS_PER_S);
		for (uint32_t id = 1; id <= 5; id++)
			assert_null(paxos_trouble(n->nodes[id].p));
		net_free(n);
	}
}

/* Before the verdicts are in, nothing is promised, accepted or stood for. A doubtful memory needs
 * one voice more than a whole one: its own does not count. */
static void test_unvetted_takes_no_part(void **state)
{
	for (int doubtful = 0; doubtful < 2; doubtful++) {
		struct one_start start = {.count = 5};
		start.memory = doubtful ? PAXOS_MEMORY_DOUBTFUL : PAXOS_MEMORY_WHOLE;
		struct one *o = one_new(&start);
		const struct paxos_message *greet = one_sent(o, PAXOS_GREET, 2);
		assert_non_null(greet);
		struct slot life = greet->slot;
		for (uint32_t id = 2; id <= 5; id++) {
			bool vetted = paxos_role(o->p) != PAXOS_UNVETTED;
			assert_int_equal(vetted, id > 3u + (uint32_t)doubtful);
			if (vetted)
				break;
			struct paxos_message m = one_accept(one_ballot(3, id), 1, "x");
			one_step(o, id, &m);
			assert_int_equal(o->out->message_count, 0);
			assert_int_equal(o->out->write_count, 0);
			/* Another life's verdict counts for nothing. */
			for (uint32_t other = 2; other <= 5; other++) {
				m = one_message(PAXOS_VERDICT, other);
				m.slot = (struct slot){life.n + 1};
				m.granted = true;
				one_step(o, other, &m);
			}
			assert_int_equal(paxos_role(o->p), PAXOS_UNVETTED);
			m = one_message(PAXOS_VERDICT, id);
			m.slot = life;
			m.granted = true;
			one_step(o, id, &m);
			one_step(o, id, &m);
		}
		one_free(o);
	}
}

static struct paxos_message state_of(uint32_t from, uint64_t life, uint64_t nonce,
				     struct ballot promised, uint64_t chosen)
{
	struct paxos_message m = one_message(PAXOS_GREET_STATE, from);

	m.slot = (struct slot){life};
	m.sequence = nonce;
	m.promised = promised;
	m.chosen = (struct slot){chosen};
	return m;
}

static void add_row(struct paxos_message *m, uint64_t slot, struct ballot ballot)
{
	m->accepted = mem_realloc(m->accepted, (m->accepted_count + 1) * sizeof(*m->accepted));
	m->accepted[m->accepted_count++] = (struct paxos_accepted){.slot = {slot},
								   .ballot = ballot};
}

static uint64_t greet(struct one *o, uint32_t from, uint64_t life)
{
	struct paxos_message m = one_message(PAXOS_GREET, from);

	m.slot = (struct slot){life};
	one_step(o, from, &m);
	const struct paxos_message *challenge = one_sent(o, PAXOS_CHALLENGE, from);
	assert_non_null(challenge);
	assert_int_equal(challenge->slot.n, life);
	return challenge->sequence;
}

static int verdict(struct one *o, struct paxos_message m)
{
	one_step(o, 2, &m);
	const struct paxos_message *v = one_sent(o, PAXOS_VERDICT, 2);
	return v == NULL ? -1 : v->granted;
}

/* The comparison: the promise not lower; each slot seen accepted at no lower ballot, or below the
 * watermark. */
static void test_comparison(void **state)
{
	struct one_start start = {.count = 3};
	struct ballot b3 = one_ballot(3, 3), b4 = one_ballot(4, 3), b2 = one_ballot(2, 3);
	start.durable.promised = b4;
	start.durable.seen_count = 1;
	start.durable.seen[0] = (struct paxos_seen){
		.replica = {2},
		.incarnation = one_incarnation(2),
		.promised = b4,
		.accepted = b3,
		.from = {5},
		.through = {7},
	};
	struct one *o = one_new(&start);
	uint64_t nonce = greet(o, 2, 77);
	assert_int_equal(greet(o, 2, 77), nonce);

	assert_int_equal(verdict(o, state_of(2, 77, nonce, b4, 7)), true);
	assert_int_equal(verdict(o, state_of(2, 77, nonce, b3, 7)), false);
	assert_int_equal(verdict(o, state_of(2, 77, nonce, b4, 6)), false);
	struct paxos_message m = state_of(2, 77, nonce, b4, 5);
	add_row(&m, 6, b3);
	add_row(&m, 7, b4);
	assert_int_equal(verdict(o, m), true);
	m = state_of(2, 77, nonce, b4, 5);
	add_row(&m, 6, b2);
	add_row(&m, 7, b3);
	assert_int_equal(verdict(o, m), false);
	m = state_of(2, 77, nonce, b4, 4);
	add_row(&m, 5, b3);
	add_row(&m, 7, b3);
	add_row(&m, 8, b3);
	assert_int_equal(verdict(o, m), false);
	m = state_of(2, 77, nonce, b4, 0);
	for (uint64_t slot = 5; slot <= 9; slot++)
		add_row(&m, slot, b3);
	assert_int_equal(verdict(o, m), true);
	/* What everybody was asked about since is not missed again; a round or two later it is. */
	const uint64_t leap = UINT64_C(1) << 20;
	assert_int_equal(verdict(o, state_of(2, 77, nonce, one_ballot(4 + leap, 2), 5)), true);
	assert_int_equal(verdict(o, state_of(2, 77, nonce, one_ballot(9, 2), 5)), false);
	/* Another nonce, another life: no answer at all. */
	assert_int_equal(verdict(o, state_of(2, 77, nonce + 1, b4, 7)), -1);
	assert_int_equal(verdict(o, state_of(2, 78, nonce, b4, 7)), -1);
	one_free(o);
}

/* What came back from a peer is not memory. A replica tells what its disk held when it started,
 * however much it caught up since: whoever heard of only a part of what was lost would otherwise
 * find that part, and vouch for the rest. */
static void test_catching_up_hides_nothing(void **state)
{
	struct ballot b4 = one_ballot(4, 3);
	struct paxos_accepted held = {.slot = {3}, .ballot = b4, .value = one_value("3")};
	struct one_start start = {.count = 5, .tail = &held, .tail_count = 1};
	struct paxos_accepted learned[4];
	start.durable.promised = b4;
	start.durable.chosen = (struct slot){2};
	start.applied = (struct slot){2};
	struct one *o = one_new(&start);
	struct paxos_message m = one_message(PAXOS_CHALLENGE, 2);
	m.slot = one_sent(o, PAXOS_GREET, 2)->slot;
	m.sequence = 1002;

	for (uint64_t i = 0; i < 4; i++)
		learned[i] = (struct paxos_accepted){{3 + i}, b4, one_value(i == 0 ? "3" : "n")};
	paxos_learned(o->p, o->now_ns, (struct replica_id){3}, learned, 4, (struct slot){6},
		      (struct slot){0});
	for (uint64_t i = 0; i < 4; i++)
		value_unref(learned[i].value);
	assert_int_equal(paxos_chosen(o->p).n, 6);
	/* Durable or not. */
	for (int again = 0; again < 2; again++) {
		one_step(o, 2, &m);
		const struct paxos_message *told = one_sent(o, PAXOS_GREET_STATE, 2);
		assert_non_null(told);
		assert_int_equal(told->chosen.n, 2);
		assert_true(ballot_equal(told->promised, b4));
		assert_int_equal(told->accepted_count, 1);
		assert_int_equal(told->accepted[0].slot.n, 3);
		assert_true(ballot_equal(told->accepted[0].ballot, b4));
		one_persist(o);
	}
	one_free(o);
}

/* A replica that was away and lost nothing is vetted, though others went on without it. */
static void test_away_is_not_forgetful(void **state)
{
	for (uint64_t seed = 0; seed < 10; seed++) {
		uint32_t master;
		struct net *n = working(5, seed, &master);
		uint32_t away = master == 2 ? 3 : 2;

		propose_some(n, master, 10);
		net_crash(n, away);
		propose_some(n, master, 5);
		net_start(n, away, seed % 2 == 0 ? PAXOS_MEMORY_WHOLE : PAXOS_MEMORY_DOUBTFUL);
		net_run(n, NS_PER_S);
		assert_int_equal(paxos_role(n->nodes[away].p), PAXOS_FOLLOWER);
		assert_true(net_wait_equal(n, 15, NS_PER_S));
		net_free(n);
	}
}

/* A peer vouches for the memory, and tells one slot that it accepted. */
static void vouch_and_tell_part(struct one *o, uint32_t from, uint64_t life, struct ballot accepted,
				uint64_t slot, bool is_last)
{
	struct paxos_message m = one_message(PAXOS_VERDICT, from);

	m.slot.n = life;
	m.granted = m.last = true;
	one_step(o, from, &m);
	m = one_message(PAXOS_RECALL, from);
	m.sequence = life;
	m.slot.n = slot;
	m.granted = true;
	m.last = is_last;
	m.promised = accepted;
	m.accepted = mem_zalloc(sizeof(*m.accepted));
	m.accepted[m.accepted_count++] = (struct paxos_accepted){{slot}, accepted, one_value("x")};
	one_step(o, from, &m);
}

static void vouch_and_tell(struct one *o, uint32_t from, uint64_t life, struct ballot accepted)
{
	vouch_and_tell_part(o, from, life, accepted, 1, true);
}

/* A peer may accept more between two questions, so each answer needs all of its own parts. */
static void test_recall_needs_all_parts(void **state)
{
	struct one_start start = {
		.count = 5,
		.memory = PAXOS_MEMORY_DOUBTFUL,
		.durable.promised = one_ballot(3, 2),
	};
	struct one *o = one_new(&start);
	uint64_t life = one_sent(o, PAXOS_GREET, 2)->slot.n;

	(void)state;
	vouch_and_tell_part(o, 3, life, one_ballot(3, 2), 1, false);
	vouch_and_tell(o, 2, life, one_ballot(3, 2));
	one_tick(o, 0);
	life = one_sent(o, PAXOS_GREET, 3)->slot.n;
	vouch_and_tell(o, 5, life, one_ballot(3, 2));
	vouch_and_tell_part(o, 3, life, one_ballot(4, 4), 2, true);
	assert_int_equal(o->written, 0);
	vouch_and_tell_part(o, 3, life, one_ballot(4, 4), 1, false);
	vouch_and_tell_part(o, 3, life, one_ballot(4, 4), 2, true);
	assert_int_equal(o->written, 1);
	assert_int_equal(o->out->writes[0].accepted_count, 2);
	assert_int_equal(o->out->writes[0].accepted[0].ballot.round, 4);
	one_free(o);
}

/* After a torn write the disk keeps its last promise until nothing is missing any more, and gets
 * all that was told in one write. The store takes a new promise for the end of the doubt: with an
 * earlier one, a second stop would make a memory pass for whole that is not. */
static void test_recalled_in_one_write(void **state)
{
	struct one_start start = {
		.count = 5,
		.memory = PAXOS_MEMORY_DOUBTFUL,
		.durable.promised = one_ballot(3, 2),
	};
	struct one *o = one_new(&start);
	uint64_t life = one_sent(o, PAXOS_GREET, 2)->slot.n;

	(void)state;
	vouch_and_tell(o, 3, life, one_ballot(4, 4));
	vouch_and_tell(o, 5, life, one_ballot(5, 5));
	assert_int_equal(o->written, 0);
	assert_int_equal(paxos_durable(o->p)->promised.round, 3);
	/* Whoever led last. Then the others are asked anew, and what they say to the first question
	 * counts no more. */
	vouch_and_tell(o, 2, life, one_ballot(3, 2));
	vouch_and_tell(o, 3, life, one_ballot(4, 4));
	vouch_and_tell(o, 5, life, one_ballot(5, 5));
	assert_int_equal(o->written, 0);
	one_tick(o, 0);
	assert_true(one_sent(o, PAXOS_GREET, 3)->slot.n != life);
	life = one_sent(o, PAXOS_GREET, 3)->slot.n;
	vouch_and_tell(o, 3, life, one_ballot(4, 4));
	assert_int_equal(o->written, 0);
	vouch_and_tell(o, 5, life, one_ballot(5, 5));
	assert_int_equal(o->written, 1);
	assert_true(o->promise_written);
	assert_int_equal(o->out->writes[0].durable.promised.round, 5);
	assert_int_equal(o->out->writes[0].accepted_count, 1);
	assert_int_equal(o->out->writes[0].accepted[0].ballot.round, 5);
	assert_int_equal(paxos_role(o->p), PAXOS_UNVETTED);
	one_persist(o);
	assert_int_equal(paxos_role(o->p), PAXOS_FOLLOWER);
	one_free(o);
}

static void configure_newcomer(struct paxos_config *config)
{
	config->history.now.slot.n = 1;
}

/* Replica 4 was removed. */
static void configure_removed(struct paxos_config *config)
{
	struct paxos_membership *before = &config->history.before;

	configure_newcomer(config);
	*before = config->history.now;
	before->slot.n = 0;
	before->members[before->count++] = (struct paxos_member){{4},
								 one_incarnation(4),
								 .voting = true};
}

/* Whoever led last may have been removed since. It proposed nothing in the slots that are open now:
 * nothing is missing, whoever is silent. But one that joined may know of members whose first slot
 * its log has not reached: it waits, whoever tells. And so does one that never knew whoever led: he
 * may have got his vote by a change that it has still to learn, and have led it since. */
static void test_last_leader_left_the_cell(void **state)
{
	static const struct {
		void (*configure)(struct paxos_config *config);
		uint64_t short_of;
		enum paxos_role role;
	} cases[] = {
		{configure_removed, 0, PAXOS_FOLLOWER},
		{configure_removed, 1, PAXOS_UNVETTED},
		{configure_newcomer, 0, PAXOS_UNVETTED},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct one_start start = {
			.count = 3,
			.memory = PAXOS_MEMORY_DOUBTFUL,
			.configure = cases[i].configure,
			.durable = {.promised = one_ballot(3, 4),
				    .chosen = {PAXOS_ALPHA - cases[i].short_of}},
		};
		struct one *o = one_new(&start);
		uint64_t life = one_sent(o, PAXOS_GREET, 2)->slot.n;

		for (uint32_t id = 2; id <= 2 + cases[i].short_of; id++)
			vouch_and_tell(o, id, life, one_ballot(3, 4));
		one_persist(o);
		assert_int_equal(paxos_role(o->p), cases[i].role);
		one_free(o);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_rolled_back_is_told),
		cmocka_unit_test(test_forgotten_promise_is_told),
		cmocka_unit_test(test_remembered_after_the_master_died),
		cmocka_unit_test(test_blank_disk_amnesia),
		cmocka_unit_test(test_all_restart),
		cmocka_unit_test(test_unvetted_takes_no_part),
		cmocka_unit_test(test_comparison),
		cmocka_unit_test(test_catching_up_hides_nothing),
		cmocka_unit_test(test_away_is_not_forgetful),
		cmocka_unit_test(test_recalled_in_one_write),
		cmocka_unit_test(test_recall_needs_all_parts),
		cmocka_unit_test(test_last_leader_left_the_cell),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
