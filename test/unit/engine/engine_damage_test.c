/*
 * Replicas whose files were damaged: one without a state votes until it has another one's; of one
 * without memory the others know, and where it is a majority they say what to do.
 */
#include "simulated_cell.h"

/* Returns what the replica's status says of itself. */
static enum wire_trouble kind_of(struct simulated_cell *c, uint32_t i)
{
	const struct request r = {.kind = MESSAGE_STATUS};
	struct engine_status s;

	engine_status(c->replicas[i].engine, now(&c->replicas[i]), &r, &s);
	return s.replicas[i].trouble_kind;
}

/* Its vote counts, and it never leads, whoever else is gone. */
static void without_state_it_votes(void **state)
{
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	const struct engine *e;
	uint32_t m;

	(void)state;
	c->replicas[2].stateless = c->snapshots_hang = true;
	make(c, 3);
	run(c, 3 * NS_PER_S);
	e = c->replicas[2].engine;
	m = master_of(c);
	assert_int_not_equal(m, 2);
	assert_int_equal(engine_state(e), WIRE_REPLICA_STARTING);
	assert_false(engine_takes_part(e));
	assert_false(engine_memory_is_good(e));
	assert_non_null(strstr(engine_notice(e), "a row is bad"));
	cut(c, 1 - m);
	run(c, 3 * NS_PER_S);
	assert_int_equal(master_of(c), m);
	heal(c);
	cut(c, m);
	run(c, 3 * NS_PER_S);
	assert_int_equal(master_of(c), 1 - m);
	cut(c, 1 - m);
	run(c, 5 * NS_PER_S);
	assert_int_equal(engine_state(e), WIRE_REPLICA_STARTING);
	assert_int_equal(c->replicas[2].saves, 0);
	release(c);
}

/* It asks a replica that has a state, and starts anew when all of that is there. */
static void state_is_fetched(void **state)
{
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	const struct engine_job *job = NULL;
	struct replica *r = &c->replicas[2];

	(void)state;
	r->stateless = true;
	make(c, 3);
	for (int i = 0; i < 100 && r->host->process == 1; i++)
		run(c, 100 * NS_PER_MS);
	assert_int_equal(r->host->process, 2);
	for (uint32_t i = 0; i < 2 && job == NULL; i++)
		job = c->replicas[i].job_count > 0 ? &c->replicas[i].jobs[0] : NULL;
	assert_non_null(job);
	assert_int_equal(job->kind, JOB_READ_SNAPSHOT);
	assert_int_equal(job->peer.n, 3);
	assert_in_range(r->job_count, 1, SAID_MAX);
	assert_int_equal(r->jobs[0].kind, JOB_TAKE_SNAPSHOT);
	run(c, NS_PER_S);
	assert_true(engine_takes_part(r->engine));
	release(c);
}

/* Where nobody has a state they wait for one, and say what helps; once, not in each turn. */
static void nobody_has_a_state(void **state)
{
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	const char *said;

	(void)state;
	for (uint32_t i = 0; i < 3; i++)
		c->replicas[i].stateless = true;
	make(c, 3);
	run(c, 5 * NS_PER_S);
	assert_null(strstr(c->replicas[0].notes, "restore a backup"));
	run(c, 20 * NS_PER_S);
	for (uint32_t i = 0; i < 3; i++) {
		assert_int_equal(engine_state(c->replicas[i].engine), WIRE_REPLICA_STARTING);
		assert_int_equal(c->replicas[i].job_count, 0);
		said = strstr(c->replicas[i].notes, "restore a backup");
		assert_non_null(said);
		assert_null(strstr(said + 1, "restore a backup"));
		assert_non_null(strstr(engine_notice(c->replicas[i].engine), "restore a backup"));
		assert_int_equal(kind_of(c, i), WIRE_TROUBLE_NO_STATE);
	}
	release(c);
}

/* A minority without memory stops nobody; a majority stops the cell, and each replica says so. */
static void majority_without_memory(void **state)
{
	for (uint32_t lost = 1; lost <= 2; lost++) {
		struct simulated_cell *c = mem_zalloc(sizeof(*c));
		const struct engine *whole;

		c->replicas[2].lost = true;
		c->replicas[1].lost = lost == 2;
		make(c, 3);
		run(c, 3 * NS_PER_S);
		whole = c->replicas[0].engine;
		if (lost == 1) {
			assert_in_range(master_of(c), 0, 1);
			assert_null(engine_notice(whole));
		} else {
			assert_false(engine_serves(whole, now(&c->replicas[0]).now_ns));
			assert_non_null(strstr(engine_notice(whole), "majority"));
			assert_non_null(strstr(c->replicas[0].notes, "2 of 3: a majority"));
			assert_non_null(strstr(c->replicas[2].notes, "restore a backup"));
		}
		release(c);
	}
	(void)state;
}

/* What the host wants to be told is shown of a replica that takes part, here and elsewhere. */
static void notice_is_shown(void **state)
{
	struct request r = {.kind = MESSAGE_STATUS};
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	const struct bytes expected = bytes_of_text("state.db was damaged");
	struct engine_status s;

	(void)state;
	make(c, 3);
	/* One that nobody finds says so, and not that it waits for the others. */
	assert_non_null(strstr(engine_notice(c->replicas[0].engine), "waits for"));
	assert_int_equal(kind_of(c, 0), WIRE_TROUBLE_OTHER);
	engine_hidden_set(c->replicas[0].engine, "it listens on loopback");
	assert_string_equal(engine_notice(c->replicas[0].engine), "it listens on loopback");
	assert_int_equal(kind_of(c, 0), WIRE_TROUBLE_ADDRESS);
	engine_hidden_set(c->replicas[0].engine, NULL);
	engine_notice_set(c->replicas[0].engine, WIRE_TROUBLE_FILES_SET_ASIDE,
			  "state.db was damaged");
	run(c, 3 * NS_PER_S);
	assert_true(engine_takes_part(c->replicas[0].engine));
	assert_null(engine_trouble(c->replicas[0].engine));
	assert_int_equal(kind_of(c, 0), WIRE_TROUBLE_FILES_SET_ASIDE);
	for (uint32_t i = 0; i < 3; i++) {
		engine_status(c->replicas[i].engine, now(&c->replicas[i]), &r, &s);
		assert_true(bytes_equal(s.replicas[0].trouble, expected));
		assert_int_equal(s.replicas[1].trouble.size, 0);
	}
	engine_notice_set(c->replicas[0].engine, WIRE_TROUBLE_FILES_SET_ASIDE, NULL);
	assert_null(engine_notice(c->replicas[0].engine));
	release(c);
}

/* ---- a state that is wrong ------------------------------------------------------------------ */

static const struct request create = {.kind = MESSAGE_CREATE_SESSION};

/* Property: whose state differs from that of a majority gives it up, also if it is the master, and
 * does not save it; the others stay as they are. */
static void majority_is_right(void **state)
{
	(void)state;
	for (uint32_t offset = 0; offset < 3; offset++) {
		struct simulated_cell *c = mem_zalloc(sizeof(*c));
		uint32_t m, wrong, saves;
		struct engine *e;

		make(c, 3);
		run(c, 3 * NS_PER_S);
		m = master_of(c);
		wrong = (m + offset) % 3;
		e = c->replicas[wrong].engine;
		spoil(c, wrong);
		assert_true(engine_memory_is_good(e));
		ask(c, m, 1, &create);
		run(c, 2 * NS_PER_S);
		for (uint32_t i = 0; i < 3; i++) {
			assert_int_equal(engine_diverged(c->replicas[i].engine), i == wrong);
			assert_int_equal(engine_outvoted(c->replicas[i].engine), i == wrong);
			assert_false(engine_is_split(c->replicas[i].engine));
		}
		assert_false(engine_takes_part(e));
		assert_non_null(strstr(engine_notice(e), "differs from the other replicas"));
		assert_int_equal(kind_of(c, wrong), WIRE_TROUBLE_STATE_DIFFERS);
		saves = c->replicas[wrong].saves;
		run(c, 60 * NS_PER_S);
		assert_int_equal(c->replicas[wrong].saves, saves);
		release(c);
	}
}

/* Property: where no majority tells which state is right nobody gives up, and both say so; as soon
 * as one does, the wrong one gives up. */
static void nobody_knows_who_is_right(void **state)
{
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	uint32_t m, other, away;

	(void)state;
	make(c, 3);
	run(c, 3 * NS_PER_S);
	m = master_of(c);
	other = (m + 1) % 3;
	away = (m + 2) % 3;
	cut(c, away);
	spoil(c, m);
	ask(c, m, 1, &create);
	run(c, 3 * NS_PER_S);
	assert_null(engine_notice(c->replicas[m].engine));
	run(c, 10 * NS_PER_S);
	assert_int_equal(master_of(c), m);
	for (uint32_t i = 0; i < 3; i++) {
		const struct engine *e = c->replicas[i].engine;

		assert_false(engine_diverged(e));
		assert_int_equal(engine_is_split(e), i != away);
	}
	assert_non_null(strstr(engine_notice(c->replicas[m].engine), "no majority tells"));
	assert_int_equal(kind_of(c, m), WIRE_TROUBLE_STATES_SPLIT);
	assert_non_null(strstr(c->replicas[other].notes, "no majority tells"));
	heal(c);
	run(c, 3 * NS_PER_S);
	assert_true(engine_outvoted(c->replicas[m].engine));
	assert_false(engine_diverged(c->replicas[other].engine));
	assert_false(engine_is_split(c->replicas[other].engine));
	release(c);
}

/* Property: beside versions that do not tell their digests, whoever differs from the log's digest
 * leads no more, and keeps its state. */
static void master_is_right_beside_older_ones(void **state)
{
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	struct engine *e;
	uint32_t m, wrong;

	(void)state;
	make(c, 3);
	run(c, 3 * NS_PER_S);
	m = master_of(c);
	wrong = (m + 1) % 3;
	for (uint32_t i = 0; i < 3; i++)
		c->replicas[i].older = i != wrong;
	for (uint32_t i = 0; i < 3; i++) {
		if (i != wrong)
			engine_peer_connected(c->replicas[wrong].engine, now(&c->replicas[wrong]),
					      (struct replica_id){i + 1});
		answers(c, wrong);
	}
	run(c, NS_PER_S);
	e = c->replicas[wrong].engine;
	spoil(c, wrong);
	for (uint64_t call = 1; call <= UINT64_C(2) * MASTER_DIGEST_EVERY && !engine_diverged(e);
	     call++) {
		c->replicas[m].said_count = 0;
		ask(c, m, call, &create);
		answers(c, m);
		if (call % 50 == 0)
			run(c, 20 * NS_PER_MS);
	}
	assert_true(engine_diverged(e));
	assert_false(engine_outvoted(e));
	assert_false(engine_memory_is_good(e));
	assert_true(engine_memory_is_good(c->replicas[m].engine));
	release(c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(without_state_it_votes),
		cmocka_unit_test(state_is_fetched),
		cmocka_unit_test(nobody_has_a_state),
		cmocka_unit_test(majority_without_memory),
		cmocka_unit_test(notice_is_shown),
		cmocka_unit_test(majority_is_right),
		cmocka_unit_test(nobody_knows_who_is_right),
		cmocka_unit_test(master_is_right_beside_older_ones),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
