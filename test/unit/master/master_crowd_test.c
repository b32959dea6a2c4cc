/*
 * master: what thousands of clients do at once keeps nobody waiting who has nothing to do with it.
 * The ends of sessions and of lock-delays take turns with everything else, and none is forgotten.
 */
#include "master_fixture.h"

#include <stdio.h>

static struct world w; /* it is large */

struct opened {
	struct session_id session;
	struct bytes handle;
	uint8_t token[WIRE_HANDLE_MAX_BYTES];
};

static void lock_open(struct opened *l, struct session_id s, const char *path, uint64_t number)
{
	struct bytes handle = world_open(&w, s, path, number);

	l->session = s;
	memcpy(l->token, handle.data, handle.size);
	l->handle = (struct bytes){l->token, handle.size};
}

/* Sessions without a connection, which hold so many locks that nobody else wants. */
static void the_dead(uint32_t sessions, uint32_t each)
{
	for (uint32_t s = 0; s < sessions; s++) {
		struct session_id id = world_session(&w, 0);

		for (uint32_t i = 0; i < each; i++) {
			struct opened l;
			char path[32];

			snprintf(path, sizeof(path), "/ls/local/l%u_%u", s, i);
			w.answer_count = 0;
			lock_open(&l, id, path, i + 1);
			world_acquire(&w, 0, id, l.handle, i + 1);
		}
	}
	w.answer_count = 0;
}

/* What the replica saves of the state does not hold up the ends of sessions here. */
static void pass(struct world_client *client, int64_t ns)
{
	struct row changed;

	world_pass(&w, ns);
	while (cell_dirty_next(w.cell, &changed))
		;
	world_client_act(&w, client);
	if (w.answer_count > ANSWERS_MAX / 2)
		w.answer_count = 0;
}

/* The refusal of an acquire tells when the lock-delay is over, and so clients come just then: one
 * of them asks a moment too early. */
static void asked_at_the_last_moment(void **state)
{
	struct world_client client = {.stream = 9};
	const struct node *n;
	struct opened l;
	int64_t due_ns;

	(void)state;
	world_new(&w);
	world_begin(&w);
	the_dead(4, 5000);
	client.session = world_session(&w, 9);
	lock_open(&l, client.session, "/ls/local/l0_0", 1);
	n = cell_node_at(w.cell, bytes_of_text("/l0_0"));
	while (n->lock->delay_ns == 0)
		pass(&client, 10 * NS_PER_MS);
	due_ns = w.at.now_ns + n->lock->delay_ns;
	while (w.at.now_ns < due_ns - 2 * NS_PER_MS)
		pass(&client, time_earlier(due_ns - NS_PER_MS - w.at.now_ns, 50 * NS_PER_MS));
	assert_int_equal(n->lock->holder_count, 0);
	w.hold = true;
	world_acquire(&w, 9, l.session, l.handle, 1);
	for (int i = 0; i < 5; i++)
		world_pass(&w, NS_PER_MS);
	w.hold = false;
	world_take(&w);
	while (n->lock->holder_count == 0 && w.at.now_ns < due_ns + 10 * NS_PER_S)
		pass(&client, NS_PER_MS);
	assert_true(w.at.now_ns - due_ns < 200 * NS_PER_MS);
	world_free(&w);
}

/* Clients die one after the other, faster than the log decides: the next one whose time is over
 * ends then, however long that went on. */
static void one_dies_after_the_other(void **state)
{
	const int64_t every_ns = 30 * NS_PER_MS, log_ns = 50 * NS_PER_MS, wave_ns = 20 * NS_PER_S;
	static int64_t proposed_ns[LOG_MAX];
	const struct request create = {.kind = MESSAGE_CREATE_SESSION};
	int64_t began_ns, last_ns = 0, next_ns;
	uint32_t known = 0;

	(void)state;
	world_new(&w);
	world_begin(&w);
	w.hold = true;
	began_ns = next_ns = w.at.now_ns;
	while (last_ns == 0 || cell_session_count(w.cell) > 0 || w.log_count > 0) {
		struct request r = create;

		w.answer_count = 0;
		w.at.now_ns += 10 * NS_PER_MS;
		master_tick(w.master, &w.at);
		world_collect(&w);
		if (w.at.now_ns >= next_ns) {
			last_ns = w.at.now_ns;
			next_ns += last_ns - began_ns < wave_ns ? every_ns : 1000 * NS_PER_S;
			world_send(&w, 0, &r);
		}
		while (known < w.log_count)
			proposed_ns[(w.log_first + known++) % LOG_MAX] = w.at.now_ns;
		for (; w.log_count > 0 && w.at.now_ns - proposed_ns[w.log_first] >= log_ns; known--)
			world_apply_next(&w);
		assert_true(w.at.now_ns - last_ns < MASTER_LEASE_DEFAULT_NS + NS_PER_S);
	}
	world_free(&w);
}

/* Of two connections of a session the newer one counts, also when the older one came to a master
 * that did not serve yet, and is answered later. */
static void the_newer_stream_counts(void **state)
{
	struct session_id s[3 * MASTER_BATCH];
	struct call_id held;

	(void)state;
	world_new(&w);
	world_begin(&w);
	for (uint32_t i = 0; i < 3 * MASTER_BATCH; i++) {
		s[i] = world_session(&w, 0);
		w.answer_count = 0;
	}
	master_end(w.master, &w.at);
	world_take(&w);
	master_set_leader(w.master, &w.at, (struct replica_id){1});
	for (uint32_t i = 0; i < 3 * MASTER_BATCH; i++)
		world_keep_alive(&w, 100 + i, s[i]);
	world_begin(&w);
	w.answer_count = 0;
	/* The last of them comes again. */
	held = world_keep_alive(&w, 2, s[3 * MASTER_BATCH - 1]);
	for (int i = 0; i < 5; i++) {
		world_pass(&w, NS_PER_MS);
		if (world_answer(&w, held) != NULL)
			break;
		w.answer_count = 0;
	}
	assert_int_equal(world_answer(&w, held)->reply.error, ERROR_OK);
	world_free(&w);
}

/* Clients follow each answer with the next KeepAlive. That one is held until the renewal is due,
 * even while others still wait from before the mastership. */
static void early_keepalives_are_answered_once(void **state)
{
	enum { SESSIONS = 3 * MASTER_BATCH };
	struct session_id s[SESSIONS];
	struct call_id calls[SESSIONS];
	uint32_t answered = 0;

	(void)state;
	world_new(&w);
	world_begin(&w);
	for (uint32_t i = 0; i < SESSIONS; i++) {
		s[i] = world_session(&w, 0);
		w.answer_count = 0;
	}
	master_end(w.master, &w.at);
	world_take(&w);
	master_set_leader(w.master, &w.at, (struct replica_id){1});
	for (uint32_t i = 0; i < SESSIONS; i++)
		calls[i] = world_keep_alive(&w, 100 + i, s[i]);
	world_begin(&w);
	for (int ms = 0; ms < 10; ms++) {
		bool is_answered[SESSIONS];

		for (uint32_t i = 0; i < SESSIONS; i++) {
			is_answered[i] = world_answer(&w, calls[i]) != NULL;
			if (is_answered[i])
				assert_int_equal(world_answer(&w, calls[i])->reply.error, ERROR_OK);
			answered += is_answered[i];
		}
		w.answer_count = 0;
		for (uint32_t i = 0; i < SESSIONS; i++) {
			if (is_answered[i])
				calls[i] = world_keep_alive(&w, 100 + i, s[i]);
		}
		assert_in_range(answered, 0, SESSIONS);
		world_pass(&w, NS_PER_MS);
	}
	assert_int_equal(answered, SESSIONS);
	world_free(&w);
}

/* Sessions that are all due together get their renewals in small groups, by connection. */
static void renewals_are_spread(void **state)
{
	enum { CONNECTIONS = 512, SESSIONS = 2 * CONNECTIONS };
	uint32_t answered = 0;

	world_new(&w);
	world_begin(&w);
	w.unchecked = true;
	for (uint32_t i = 0; i < 2 * SESSIONS; i++) {
		struct request r = {.kind = MESSAGE_KEEP_ALIVE,
				    .session = world_session(&w, i + 1)};
		char address[32];

		snprintf(address, sizeof(address), "192.0.2.1:%u", i % CONNECTIONS);
		r.from = bytes_of_text(address);
		r.epoch = cell_meta(w.cell)->epoch;
		/* The first half only makes the cell large. */
		while (i >= SESSIONS && world_answer(&w, world_send(&w, i + 1, &r)) != NULL)
			continue;
		w.answer_count = 0;
	}
	for (int ms = 0; ms < 7100; ms += 4) {
		world_pass(&w, 4 * NS_PER_MS);
		assert_in_range(w.answer_count, 0, SESSIONS / 9);
		assert_int_equal(w.answer_count % 2, 0);
		answered += w.answer_count;
		w.answer_count = 0;
	}
	assert_int_equal(answered, SESSIONS);
	world_free(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(asked_at_the_last_moment),
		cmocka_unit_test(one_dies_after_the_other),
		cmocka_unit_test(the_newer_stream_counts),
		cmocka_unit_test(early_keepalives_are_answered_once),
		cmocka_unit_test(renewals_are_spread),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
