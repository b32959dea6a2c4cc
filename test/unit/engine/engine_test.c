/*
 * The engine as its hosts see it, in a cell of the simulator. What the engine's layers do is theirs
 * to test, and the simulator's.
 */
#include "simulated_cell.h"

#include <malloc.h>

#include "engine/engine_internal.h"

/* ---- properties ----------------------------------------------------------------------------- */

/* Commands that come in one turn share one write. */
static void one_turn_one_write(void **state)
{
	struct request r = {.kind = MESSAGE_CREATE_SESSION};
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	struct replica *m;
	uint64_t before;

	(void)state;
	make(c, 1);
	run(c, 3 * NS_PER_S);
	m = &c->replicas[master_of(c)];
	before = m->writes;
	for (uint64_t call = 1; call <= 20; call++) {
		ask(c, 0, call, &r);
		answers(c, 0);
	}
	run(c, 0);
	assert_int_equal(m->writes, before + 1);
	assert_int_equal(m->said_count, 0);
	run(c, 10 * NS_PER_MS);
	assert_int_equal(m->said_count, 20);
	for (uint32_t i = 0; i < 20; i++)
		assert_int_equal(m->said[i].error, ERROR_OK);
	release(c);
}

/* Three replicas, of which one is master. */
static struct replica *led_by(struct simulated_cell *c, uint32_t *ret_master)
{
	make(c, 3);
	run(c, 3 * NS_PER_S);
	*ret_master = master_of(c);
	return &c->replicas[*ret_master];
}

/* An answer that was made in time does not leave after the lease: the process may have stood still
 * between the two. */
static void answer_after_the_lease(void **state)
{
	struct request create = {.kind = MESSAGE_CREATE_SESSION};
	struct request list = {.kind = MESSAGE_LIST_SESSIONS};
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	struct replica *r;
	uint32_t m;

	(void)state;
	r = led_by(c, &m);
	ask(c, m, 1, &create);
	answers(c, m);
	run(c, 100 * NS_PER_MS);
	assert_int_equal(r->said_count, 1);
	assert_int_equal(r->said[0].error, ERROR_OK);

	ask(c, m, 2, &list);
	answers(c, m);
	assert_int_equal(r->said_count, 2);
	assert_int_equal(r->said[1].error, ERROR_OK);
	ask(c, m, 3, &list);
	c->world->now_ns += LEASE_NS;
	answers(c, m);
	assert_int_equal(r->said_count, 3);
	assert_int_equal(r->said[2].error, ERROR_NOT_MASTER);
	assert_int_equal(r->said[2].kind, MESSAGE_LIST_SESSIONS);
	release(c);
}

/* A master that stops hands over at once, and answers everybody before. */
static void resign(void **state)
{
	struct request r = {.kind = MESSAGE_CREATE_SESSION};
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	uint32_t m, next;
	int64_t before_ns;

	(void)state;
	make(c, 3);
	run(c, 3 * NS_PER_S);
	m = master_of(c);
	ask(c, m, 1, &r);
	answers(c, m);
	before_ns = c->world->now_ns;
	engine_resign(c->replicas[m].engine, now(&c->replicas[m]));
	answers(c, m);
	assert_int_equal(c->replicas[m].said_count, 1);
	assert_int_equal(c->replicas[m].said[0].error, ERROR_NOT_MASTER);
	while (!engine_handed_over(c->replicas[m].engine, now(&c->replicas[m])))
		run(c, NS_PER_MS);
	assert_true(c->world->now_ns - before_ns < LEASE_NS);
	run(c, 100 * NS_PER_MS);
	next = master_of(c);
	assert_int_not_equal(next, m);
	assert_non_null(strstr(c->replicas[m].notes, "stopping, handing mastership over"));
	release(c);
}

/* After a failed write it says nothing that would rest on its disk, and why. */
static void storage_failed(void **state)
{
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	struct replica *r;
	struct engine *e;
	uint32_t m;

	(void)state;
	r = led_by(c, &m);
	e = r->engine;
	r->host->storage_failed = true;
	engine_storage_failed(e, now(r), ERROR_STORAGE_FULL, "no space left");
	answers(c, m);
	assert_false(engine_serves(e, now(r).now_ns));
	assert_false(engine_takes_part(e));
	assert_false(engine_memory_is_good(e));
	assert_string_equal(engine_trouble(e), "storage: no space left");
	/* The host has found out more. */
	engine_storage_failed(e, now(r), ERROR_STORAGE_IO, "a quota");
	answers(c, m);
	assert_string_equal(engine_trouble(e), "storage: a quota");
	run(c, 2 * NS_PER_S);
	assert_int_not_equal(master_of(c), m);
	release(c);
}

/* What a replica is told of the others, and how many more may fail. */
static void status(void **state)
{
	struct request r = {.kind = MESSAGE_STATUS};
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	struct engine_status s;
	uint32_t m, other;

	(void)state;
	make(c, 3);
	run(c, 3 * NS_PER_S);
	m = master_of(c);
	other = (m + 1) % 3;
	engine_status(c->replicas[other].engine, now(&c->replicas[other]), &r, &s);
	assert_int_equal(s.reply.error, ERROR_OK);
	assert_int_equal(s.reply.status.master.n, m + 1);
	assert_int_equal(s.reply.status.tolerates, 1);
	assert_int_equal(s.replicas[m].state, WIRE_REPLICA_MASTER);
	assert_true(bytes_equal(s.replicas[m].version, bytes_of_text("simulated")));

	cut(c, other);
	run(c, 2 * NS_PER_S);
	engine_status(c->replicas[m].engine, now(&c->replicas[m]), &r, &s);
	assert_int_equal(s.reply.status.tolerates, 0);
	assert_int_equal(s.replicas[other].state, WIRE_REPLICA_UNKNOWN);

	r.cell = bytes_of_text("stone");
	engine_status(c->replicas[m].engine, now(&c->replicas[m]), &r, &s);
	assert_int_equal(s.reply.error, ERROR_WRONG_CELL);
	assert_true(bytes_equal(s.reply.message, bytes_of_text("this is cell sim, not stone")));
	release(c);
}

/* One job of a kind for each peer is under way, however often the peer asks. */
static void one_job_for_each_peer(void **state)
{
	struct codec_frame frame = {.has_snapshot_request = true};
	struct codec_snapshot none = {0};
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	struct replica *r;
	uint32_t before;

	(void)state;
	make(c, 3);
	run(c, 3 * NS_PER_S);
	r = &c->replicas[0];
	before = r->job_count;
	for (int i = 0; i < 5; i++) {
		engine_peer_frame(r->engine, now(r), (struct replica_id){2}, &frame);
		answers(c, 0);
	}
	assert_int_equal(r->job_count, before + 1);
	assert_int_equal(r->jobs[before].kind, JOB_READ_SNAPSHOT);
	assert_int_equal(r->jobs[before].peer.n, 2);
	engine_snapshot_read(r->engine, now(r), (struct replica_id){2}, ERROR_STORAGE_FULL, "full",
			     &none);
	answers(c, 0);
	assert_non_null(strstr(r->notes, "no snapshot for replica 2: full"));
	engine_peer_frame(r->engine, now(r), (struct replica_id){2}, &frame);
	answers(c, 0);
	assert_int_equal(r->job_count, before + 2);
	release(c);
}

/* State is saved when there is something new, and then not at once again. */
static void saves(void **state)
{
	struct simulated_cell *c = mem_zalloc(sizeof(*c));

	(void)state;
	make(c, 1);
	run(c, 3 * NS_PER_S);
	assert_in_range(c->replicas[0].saves, 1, 3);
	release(c);
}

/* A replica without memory comes up to say so, and does not take part. */
static void memory_lost(void **state)
{
	struct engine_config config = {.self = {1},
				       .cell = {.name = bytes_of_text("paper")},
				       .version = "1",
				       .lease_ns = LEASE_NS,
				       .heartbeat_ns = LEASE_NS / 4,
				       .member_count = 1,
				       .members = {{{1}, {7, 1}, "a:1", "peer:1"}}};
	struct paxos_recovered recovered = {.memory = PAXOS_MEMORY_LOST};
	struct engine *e = engine_new(&config);
	struct engine_time at = {NS_PER_S, 0};

	(void)state;
	engine_start(e, at, &recovered, "a row is damaged", 1);
	assert_int_equal(engine_state(e), WIRE_REPLICA_LOST);
	assert_string_equal(engine_trouble(e), "a row is damaged");
	assert_false(engine_takes_part(e));
	engine_free(e);
}

/* A value of 64 KiB whose one command means nothing. */
static struct value *large_value(void)
{
	size_t size = (size_t)64 << 10;
	uint8_t *framed = mem_zalloc(VALUE_FRAME_BYTES + size);
	struct bytes bytes = {framed, VALUE_FRAME_BYTES + size};
	struct value *v;

	framed[2] = 1;
	v = value_parse_checked(bytes, bytes_hash(bytes));
	free(framed);
	assert_non_null(v);
	return v;
}

/* What is applied is let go of: else memory would grow with the log. */
static void applied_values_are_freed(void **state)
{
	struct engine_config config = {.cell = {.name = bytes_of_text("paper")}};
	struct engine *e = engine_new(&config);
	struct engine_time at = {NS_PER_S, 0};
	size_t before = mallinfo2().uordblks + mallinfo2().hblkhd;

	(void)state;
	for (uint64_t n = 1; n <= 100; n++) {
		struct value *v = large_value();

		engine_replay(e, (struct slot){n}, v);
		value_unref(v);
		while (engine_output(e, at) != NULL)
			;
	}
	assert_int_equal(engine_applied(e).n, 100);
	/* With the address sanitizer these figures are 0, and it tells of leaks itself. */
	assert_true(mallinfo2().uordblks + mallinfo2().hblkhd < before + ((size_t)1 << 20));
	engine_free(e);
}

/* The master's answer to a change of members. */
static enum error change(struct simulated_cell *c, uint32_t m, enum wire_member_change which,
			 uint32_t whom)
{
	static uint64_t call = 100;
	struct replica *r = &c->replicas[m];
	struct request request = {.kind = MESSAGE_CHANGE_MEMBER};
	uint32_t before = r->said_count;

	request.change_member.change = which;
	request.change_member.replica.n = whom;
	ask(c, m, ++call, &request);
	answers(c, m);
	for (int i = 0; i < 1000 && r->said_count == before; i++)
		run(c, NS_PER_MS);
	assert_int_equal(r->said_count, before + 1);
	assert_int_equal(r->said[before].call, call);
	return r->said[before].error;
}

/* The cell uses a new format when an operator says so, and only while each replica is there and has
 * told that it can read it. Whoever comes back has to tell again. */
static void upgrade(void **state)
{
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	struct codec_frame older = {.has_gossip = true, .gossip = {.version = bytes_of_text("0")}};
	struct replica_id other;
	struct engine *e;
	uint32_t m;

	(void)state;
	c->first_format = true;
	make(c, 3);
	run(c, 3 * NS_PER_S);
	m = master_of(c);
	e = c->replicas[m].engine;
	other.n = (m + 1) % 3 + 1;
	assert_int_equal(engine_format(e), 0);
	assert_int_equal(change(c, m, WIRE_MEMBER_REMOVE, m + 1), ERROR_GUARD_FAILED);

	engine_peer_frame(e, now(&c->replicas[m]), other, &older);
	assert_int_equal(change(c, m, WIRE_MEMBER_FINISH_UPGRADE, 0), ERROR_GUARD_FAILED);
	run(c, NS_PER_S);
	engine_peer_lost(e, other);
	assert_int_equal(change(c, m, WIRE_MEMBER_FINISH_UPGRADE, 0), ERROR_GUARD_FAILED);
	engine_peer_connected(e, now(&c->replicas[m]), other);
	assert_int_equal(change(c, m, WIRE_MEMBER_FINISH_UPGRADE, 0), ERROR_BUSY);
	assert_int_equal(engine_format(e), 0);

	run(c, NS_PER_S);
	assert_int_equal(change(c, m, WIRE_MEMBER_FINISH_UPGRADE, 0), ERROR_OK);
	assert_int_equal(change(c, m, WIRE_MEMBER_FINISH_UPGRADE, 0), ERROR_OK);
	run(c, NS_PER_S);
	for (uint32_t i = 0; i < 3; i++)
		assert_int_equal(engine_format(c->replicas[i].engine), ENGINE_FORMAT);
	release(c);
}

static void a_new_entry_type_is_refused_until_the_upgrade(void **state)
{
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	const struct entry entry = {.kind = ENTRY_CAPACITY};
	struct replica *r;

	(void)state;
	c->first_format = true;
	make(c, 3);
	run(c, 3 * NS_PER_S);
	r = &c->replicas[master_of(c)];
	assert_int_equal(engine_propose(r->engine, now(r), &entry), ERROR_UNIMPLEMENTED);
	assert_int_equal(change(c, master_of(c), WIRE_MEMBER_FINISH_UPGRADE, 0), ERROR_OK);
	run(c, NS_PER_S);
	assert_non_null(strstr(r->notes, "needs a newer data format"));
	assert_int_equal(engine_propose(r->engine, now(r), &entry), ERROR_OK);
	release(c);
}

/* Asks, and waits for the answer. */
static struct said call_of(struct simulated_cell *c, uint32_t m, struct request request)
{
	struct replica *r = &c->replicas[m];

	r->said_count = 0;
	request.epoch = engine_epoch(r->engine);
	ask(c, m, 1, &request);
	answers(c, m);
	for (int i = 0; i < 1000 && r->said_count == 0; i++)
		run(c, NS_PER_MS);
	assert_int_equal(r->said_count, 1);
	assert_int_equal(r->said[0].error, ERROR_OK);
	return r->said[0];
}

static struct request multi_of(struct session_id session, const struct wire_multi_op *op)
{
	return (struct request){.kind = MESSAGE_MULTI, .session = session, .multi = {1, op}};
}

/* Waits for a master other than this one. */
static uint32_t master_after(struct simulated_cell *c, uint32_t old)
{
	for (int i = 0; i < 3000; i++) {
		run(c, NS_PER_MS);
		for (uint32_t k = 0; k < c->count; k++) {
			if (k != old && sim_host_serves(c->replicas[k].host))
				return k;
		}
	}
	fail_msg("there is no new master");
	return 0;
}

/* A write waits in the master's queue behind `chubby upgrade finish`, so it has no guard_epoch.
 * Only that master accepts it. The next one lets a client cache the file, and a third one finds the
 * write. The file must not change while the client's cache lease runs. */
static void late_write_from_before_an_upgrade(void **state)
{
	static const uint8_t large[CELL_CONTENTS_MAX_BYTES];
	const struct request create = {.kind = MESSAGE_CREATE_SESSION};
	const struct request finish = {.kind = MESSAGE_CHANGE_MEMBER,
				       .change_member.change = WIRE_MEMBER_FINISH_UPGRADE};
	struct wire_multi_op a = {.kind = MULTI_CREATE,
				  .path = bytes_of_text("/ls/local/k/a"),
				  .contents = bytes_of_text("0"),
				  .node_kind = WIRE_NODE_FILE};
	struct wire_multi_op b = a;
	const struct wire_multi_op directory = {.kind = MULTI_CREATE,
						.path = bytes_of_text("/ls/local/k"),
						.node_kind = WIRE_NODE_DIRECTORY};
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	struct session_id writer, reader;
	struct request r;
	uint32_t m, n, p;
	int64_t until_ns;

	(void)state;
	c->first_format = true;
	led_by(c, &m);
	/* Messages keep their order, or a promise of ten parts would hardly ever be whole. */
	c->profile.delay_max_ns = 20 * NS_PER_US;
	writer = call_of(c, m, create).session;
	reader = call_of(c, m, create).session;
	b.path = bytes_of_text("/ls/local/k/b");
	call_of(c, m, multi_of(writer, &directory));
	call_of(c, m, multi_of(writer, &a));
	call_of(c, m, multi_of(writer, &b));

	a.kind = b.kind = MULTI_WRITE;
	a.contents = bytes_of_text("1");
	b.contents = (struct bytes){large, sizeof(large)};
	ask(c, m, 2, &finish);
	answers(c, m);
	for (uint32_t i = 0; i < 46; i++) { /* each large write fills a slot */
		r = multi_of(writer, i == 40 ? &a : &b);
		ask(c, m, 10 + i, &r);
		answers(c, m);
	}
	run(c, 0);
	for (uint32_t k = 0; k < 3; k++)
		c->world->net.cut[m][k]++; /* it still hears the answers for the first 32 slots */
	n = master_after(c, m);
	assert_int_equal(engine_format(c->replicas[n].engine), ENGINE_FORMAT);
	cut(c, m);

	r = (struct request){.kind = MESSAGE_KEEP_ALIVE, .session = reader};
	r.keep_alive.reads_cache = true;
	until_ns = c->world->now_ns;
	for (int i = 0; i < 3 && until_ns <= c->world->now_ns; i++) {
		until_ns = c->world->now_ns;
		until_ns += call_of(c, n, r).cache_ns;
	}
	r = (struct request){.kind = MESSAGE_READ, .session = reader, .cache = true};
	r.read.path = a.path;
	assert_true(call_of(c, n, r).cachable);
	assert_int_equal(cell_node_at(engine_cell(c->replicas[n].engine), bytes_of_text("/k/a"))
				 ->contents.data[0],
			 '0');

	heal(c);
	cut(c, n);
	p = master_after(c, n);
	assert_true(c->world->now_ns < until_ns);
	assert_int_equal(cell_node_at(engine_cell(c->replicas[p].engine), bytes_of_text("/k/a"))
				 ->contents.data[0],
			 '0');
	release(c);
}

/* A replica that is gone for ever does not keep the others from it. */
static void upgrade_without_one(void **state)
{
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	struct engine *e;
	uint32_t m, gone;

	(void)state;
	c->first_format = true;
	make(c, 3);
	run(c, 3 * NS_PER_S);
	m = master_of(c);
	e = c->replicas[m].engine;
	gone = (m + 1) % 3 + 1;
	assert_int_equal(change(c, m, WIRE_MEMBER_FINISH_UPGRADE, gone), ERROR_INVALID_ARGUMENT);
	assert_int_equal(change(c, m, WIRE_MEMBER_FINISH_UPGRADE, 77), ERROR_INVALID_ARGUMENT);
	cut(c, gone - 1);
	engine_peer_lost(e, (struct replica_id){gone});
	assert_int_equal(change(c, m, WIRE_MEMBER_FINISH_UPGRADE, 0), ERROR_GUARD_FAILED);
	assert_int_equal(engine_format(e), 0);
	assert_int_equal(change(c, m, WIRE_MEMBER_FINISH_UPGRADE, gone), ERROR_OK);
	assert_int_equal(engine_format(e), ENGINE_FORMAT);
	release(c);
}

/* How old a state the replica takes, when another one has trimmed the log up to slot 400. */
static uint64_t asks_above(struct engine *e, struct engine_time at)
{
	struct codec_frame frame = {.has_learn = true,
				    .learn = {.chosen = {500}, .trimmed = {400}}};
	const struct engine_output *out;
	uint64_t above = UINT64_MAX;

	engine_peer_frame(e, at, (struct replica_id){1}, &frame);
	while ((out = engine_output(e, at)) != NULL) {
		for (uint32_t i = 0; i < out->peer_message_count; i++) {
			if (out->peer_messages[i].kind == PEER_SNAPSHOT_REQUEST)
				above = out->peer_messages[i].snapshot_request.above.n;
		}
	}
	return above;
}

/* A newcomer knows the members by a change that its log does not reach yet. A state from before
 * that change tells of none, and the next start would count by it. */
static void newcomer_takes_no_older_members(void **state)
{
	struct engine_config config = {.self = {3},
				       .cell = {.name = bytes_of_text("paper")},
				       .version = "1",
				       .lease_ns = LEASE_NS,
				       .heartbeat_ns = LEASE_NS / 4,
				       .member_count = 1,
				       .members = {{{3}, {0}, "b:1", "peer:1"}}};
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	struct engine_time at = {NS_PER_S, 0};
	struct paxos_recovered recovered = {0};
	struct cell *first = cell_new(&config.cell);
	uint64_t changed;
	struct engine *e;

	(void)state;
	c->first_format = true;
	make(c, 3);
	run(c, 3 * NS_PER_S);
	assert_int_equal(change(c, master_of(c), WIRE_MEMBER_FINISH_UPGRADE, 0), ERROR_OK);
	changed = paxos_history(engine_paxos(c->replicas[master_of(c)].engine))->now.slot.n;
	assert_true(changed > 1);
	cell_set_members(first, cell_meta(engine_cell(c->replicas[master_of(c)].engine))->members);
	config.members[0].incarnation = c->replicas[2].host->disk.identity.incarnation;
	e = engine_new(&config);
	engine_load(e, first, (struct slot){0});
	engine_start(e, at, &recovered, NULL, 1);
	assert_int_equal(asks_above(e, at), changed - 1);
	engine_free(e);
	release(c);
}

/* A state that is made anew gets the latest members from the log. So it knows the change that
 * raised the format before it applies that change, and must get the format all the same. */
static void format_rises_in_a_state_made_anew(void **state)
{
	struct engine_config config = {.self = {3},
				       .cell = {.name = bytes_of_text("paper")},
				       .version = "1",
				       .member_count = 1,
				       .members = {{{3}, {0}, "b:1", "peer:1"}}};
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	struct cell *first = cell_new(&config.cell);
	struct engine *master, *e;

	(void)state;
	c->first_format = true;
	make(c, 3);
	run(c, 3 * NS_PER_S);
	assert_int_equal(change(c, master_of(c), WIRE_MEMBER_FINISH_UPGRADE, 0), ERROR_OK);
	master = c->replicas[master_of(c)].engine;
	cell_set_members(first, cell_meta(engine_cell(master))->members);
	config.lease_ns = LEASE_NS;
	config.heartbeat_ns = LEASE_NS / 4;
	e = engine_new(&config);
	engine_load(e, first, (struct slot){0});
	members_applied(e, master->member_list.history.now.slot, master->member_list.now);
	assert_int_equal(engine_format(e), ENGINE_FORMAT);
	engine_free(e);
	release(c);
}

/* As it stands in a request. */
static void incarnation_write(const struct replica *r, uint8_t token[WIRE_INCARNATION_BYTES])
{
	struct incarnation i = r->host->disk.identity.incarnation;

	for (uint32_t k = 0; k < 8; k++) {
		token[k] = (uint8_t)(i.high >> (56 - 8 * k));
		token[8 + k] = (uint8_t)(i.low >> (56 - 8 * k));
	}
}

/* A damaged disk is known by its name, and so is a copy of one that works: nobody may take the
 * place of a voter that does not say that its memory is lost. */
static void copy_replaces_nobody(void **state)
{
	uint8_t token[WIRE_INCARNATION_BYTES], life[WIRE_INCARNATION_BYTES] = {9};
	struct request r = {
		.kind = MESSAGE_JOIN,
		.join = {.token = {token, sizeof(token)}, .incarnation = {life, sizeof(life)}},
	};
	struct codec_frame lost = {.has_gossip = true, .gossip = {.state = WIRE_REPLICA_LOST}};
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	uint32_t m, other;

	(void)state;
	make(c, 3);
	run(c, 3 * NS_PER_S);
	m = master_of(c);
	other = (m + 1) % 3;
	for (uint32_t i = 0; i < 2; i++) {
		incarnation_write(&c->replicas[i == 0 ? m : other], token);
		ask(c, m, 1, &r);
		answers(c, m);
		assert_int_equal(c->replicas[m].said_count, i + 1);
		assert_int_equal(c->replicas[m].said[i].error, ERROR_BUSY);
	}
	engine_peer_frame(c->replicas[m].engine, now(&c->replicas[m]),
			  (struct replica_id){other + 1}, &lost);
	ask(c, m, 2, &r);
	run(c, NS_PER_S);
	assert_int_equal(c->replicas[m].said_count, 3);
	assert_int_equal(c->replicas[m].said[2].error, ERROR_OK);
	release(c);
}

/* Somebody asked a master for a change that came to nothing, since another one took over, which
 * made one of its own. When the former master leads again it does not take that change for its own:
 * who hears that a replica was removed may switch it off. */
static void change_of_another_master(void **state)
{
	struct request r = {
		.kind = MESSAGE_CHANGE_MEMBER,
		.change_member.change = WIRE_MEMBER_REMOVE,
	};
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	uint32_t first, second, third, count;

	(void)state;
	make(c, 3);
	run(c, 3 * NS_PER_S);
	first = master_of(c);
	cut(c, first);
	r.change_member.replica.n = (first + 1) % 3 + 1;
	ask(c, first, 1, &r);
	run(c, 3 * NS_PER_S);
	assert_int_equal(c->replicas[first].said_count, 0);
	second = master_of(c);
	third = 3 - first - second;
	assert_int_equal(change(c, second, WIRE_MEMBER_ADDRESS, third + 1), ERROR_OK);
	heal(c);
	cut(c, second);
	engine_resign(c->replicas[third].engine, now(&c->replicas[third]));
	run(c, 3 * NS_PER_S);
	assert_int_equal(master_of(c), first);
	(void)engine_members(c->replicas[first].engine, &count);
	assert_int_equal(count, 3);
	assert_int_equal(c->replicas[first].said_count, 1);
	assert_int_equal(c->replicas[first].said[0].error, ERROR_NOT_MASTER);
	release(c);
}

/* A turn may end between two outputs. What comes before the next one is answered all the same, and
 * what was left over goes on. */
static void a_pause_loses_no_answer(void **state)
{
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	const struct request create = {.kind = MESSAGE_CREATE_SESSION};
	const struct request find = {.kind = MESSAGE_FIND_MASTER};
	const struct engine_output *out;
	struct replica *r;
	uint32_t m;

	(void)state;
	r = led_by(c, &m);
	for (uint64_t call = 1; call <= 20; call += 2) {
		ask(c, m, call, &create);
		out = engine_output(r->engine, now(r));
		assert_non_null(out);
		sim_host_carry_out(r->host, out);
		assert_true(engine_pause(r->engine, now(r)));
		assert_true(engine_next_tick(r->engine, now(r)) <= now(r).now_ns);
		ask(c, m, call + 1, &find);
		answers(c, m);
		assert_int_equal(r->said[r->said_count - 1].call, call + 1);
		run(c, NS_PER_S);
		assert_int_equal(r->said_count, call + 1);
	}
	release(c);
}

/* Proposes entries without an effect, until the queue of the log takes no more. */
static void fill_queue(struct replica *r)
{
	static const uint8_t contents[CELL_CONTENTS_MAX_BYTES];
	struct entry e = {.kind = ENTRY_NODE_WRITE, .node_write.instance = UINT32_MAX};

	for (size_t size = sizeof(contents); size > 0; size /= 2) {
		e.node_write.contents = (struct bytes){contents, size};
		while (engine_propose(r->engine, now(r), &e) == ERROR_OK)
			;
	}
}

/* The master hears of a refusal after its output was freed, in which the reason stood. */
static void a_refused_revocation_keeps_its_reason(void **state)
{
	const struct request create = {.kind = MESSAGE_CREATE_SESSION};
	const struct request revoke = {.kind = MESSAGE_REVOKE_LOCK,
				       .revoke_lock = {.path = bytes_of_text("/ls/local/l0"),
						       .reason = bytes_of_text("why")}};
	const struct history_query q = {.path = bytes_of_text("/l0"),
					.before = UINT64_MAX,
					.ended_before = {UINT64_MAX},
					.until_unix_ms = INT64_MAX};
	const struct entry node = {.kind = ENTRY_NODE_CREATE,
				   .node_create = {.path = q.path, .kind = NODE_FILE}};
	struct entry acquire = {.kind = ENTRY_ACQUIRE,
				.acquire = {.handle = {1}, .mode = LOCK_EXCLUSIVE}};
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	struct replica *r = &c->replicas[0];
	const struct engine_output *out;
	struct past_hold hold;

	(void)state;
	make(c, 1);
	run(c, 3 * NS_PER_S);
	ask(c, 0, 1, &create);
	assert_int_equal(engine_propose(r->engine, now(r), &node), ERROR_OK);
	run(c, 10 * NS_PER_MS);
	acquire.session = r->said[0].session;
	acquire.acquire.instance = cell_node_at(r->engine->cell, q.path)->instance;
	assert_int_equal(engine_propose(r->engine, now(r), &acquire), ERROR_OK);
	run(c, 10 * NS_PER_MS);
	fill_queue(r);
	ask(c, 0, 2, &revoke);
	out = engine_answers(r->engine, now(r));
	sim_host_carry_out(r->host, out);
	/* Freed memory often keeps its bytes, so the test spoils them. */
	assert_int_equal(out->proposal_count, 1);
	memset((void *)(uintptr_t)out->proposals[0].revoke.reason.data, '?', 1);
	run(c, NS_PER_S);
	assert_int_equal(cell_history_find(r->engine->cell, &q, 1, &hold), 1);
	assert_true(bytes_equal(hold.reason,
				bytes_of_text("spiffe://sim/administrator/test revoked it: why")));
	release(c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_pause_loses_no_answer),
		cmocka_unit_test(one_turn_one_write),
		cmocka_unit_test(answer_after_the_lease),
		cmocka_unit_test(resign),
		cmocka_unit_test(storage_failed),
		cmocka_unit_test(status),
		cmocka_unit_test(one_job_for_each_peer),
		cmocka_unit_test(saves),
		cmocka_unit_test(memory_lost),
		cmocka_unit_test(applied_values_are_freed),
		cmocka_unit_test(upgrade),
		cmocka_unit_test(a_new_entry_type_is_refused_until_the_upgrade),
		cmocka_unit_test(late_write_from_before_an_upgrade),
		cmocka_unit_test(upgrade_without_one),
		cmocka_unit_test(newcomer_takes_no_older_members),
		cmocka_unit_test(format_rises_in_a_state_made_anew),
		cmocka_unit_test(copy_replaces_nobody),
		cmocka_unit_test(change_of_another_master),
		cmocka_unit_test(a_refused_revocation_keeps_its_reason),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
