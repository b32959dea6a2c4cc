/* Cache leases, invalidations, and changes that wait for them. */
#include <stdio.h>

#include "access_world.h"

#define TERM MASTER_CACHE_LEASE_NS

struct reader {
	struct session_id session;
	struct call_id held;
	uint64_t acked;
	bool reads;
};

/* A cell with the files a and b, a session that writes them, and one that has cached a. */
struct scene {
	struct world w;
	struct session_id writer;
	struct bytes a, b;
	struct reader reader;
};

static struct master_counters counters(const struct world *w)
{
	struct master_counters c;

	master_counters(w->master, &c);
	return c;
}

static void keep_alive(struct world *w, struct reader *s)
{
	struct request r = {.kind = MESSAGE_KEEP_ALIVE, .session = s->session};

	r.epoch = cell_meta(w->cell)->epoch;
	r.keep_alive.reads_cache = s->reads;
	r.keep_alive.acked_invalidation_count = 1;
	r.keep_alive.acked_invalidations = &s->acked;
	s->held = world_send(w, 0, &r);
}

/* Takes the answer to the KeepAlive, and sends the next one. */
static struct answer *go_on(struct world *w, struct reader *s)
{
	struct answer *a;

	world_pass(w, 0);
	a = world_answer(w, s->held);
	assert_non_null(a);
	if (a->invalidation.number != 0)
		s->acked = a->invalidation.number;
	keep_alive(w, s);
	world_pass(w, 0);
	return a;
}

/* Returns whether the answer is cachable. */
static bool read_path(struct world *w, const struct reader *s, const char *path)
{
	struct request r = {.kind = MESSAGE_READ, .session = s->session, .cache = true};
	bool cachable;

	r.epoch = cell_meta(w->cell)->epoch;
	r.read.path = bytes_of_text(path);
	cachable = world_call(w, 0, &r)->cachable;
	w->answer_count -= w->answers[w->answer_count - 1].reply.kind == MESSAGE_READ;
	return cachable;
}

/* Does the same with an Open, which also works for a directory. */
static bool stat_path(struct world *w, const struct reader *s, const char *path)
{
	struct request r = {.kind = MESSAGE_OPEN, .session = s->session, .cache = true};

	r.epoch = cell_meta(w->cell)->epoch;
	r.open.path = bytes_of_text(path);
	r.open.handle_number.n = 1;
	r.open.read = true;
	r.open.create = WIRE_CREATE_NEVER;
	/* The first request makes the master log that the directory's names may be cached. */
	world_call(w, 0, &r);
	world_pass(w, 0);
	r.open.handle_number.n = 2;
	return world_call(w, 0, &r)->cachable;
}

static struct call_id write_file(struct scene *s, struct bytes handle, uint64_t expected)
{
	struct request r = {.kind = MESSAGE_SET_CONTENTS, .session = s->writer, .handle = handle};

	r.set_contents.contents = bytes_of_text("new");
	r.set_contents.expected_generation = expected;
	return world_send(&s->w, 0, &r);
}

static struct call_id create(struct world *w, const char *path)
{
	struct request r = {.kind = MESSAGE_OPEN, .session = world_session(w, 0)};

	r.open.path = bytes_of_text(path);
	r.open.handle_number.n = 1;
	r.open.create = WIRE_CREATE_MUST;
	r.open.kind = WIRE_NODE_DIRECTORY;
	return world_send(w, 0, &r);
}

static bool is_done(struct scene *s, struct call_id call)
{
	return world_answer(&s->w, call) != NULL;
}

static void assert_waits(struct scene *s, struct call_id call, int64_t ns)
{
	world_pass(&s->w, ns - 1);
	assert_false(is_done(s, call));
	assert_int_equal(master_next_tick(s->w.master, &s->w.at), s->w.at.now_ns + 1);
	world_pass(&s->w, 1);
	assert_int_equal(world_answer(&s->w, call)->reply.error, ERROR_OK);
}

/* Creates so many idle sessions between those of the writer and the reader. */
static void scene_begin_among(struct scene *s, uint32_t idle_sessions)
{
	world_new(&s->w);
	world_begin(&s->w);
	s->writer = world_session(&s->w, 0);
	s->a = world_open(&s->w, s->writer, "/ls/local/a", 1);
	s->b = world_open(&s->w, s->writer, "/ls/local/b", 2);
	s->w.unchecked = idle_sessions > 0;
	for (uint32_t i = 0; i < idle_sessions; i++) {
		(void)world_session(&s->w, 0);
		s->w.answer_count--;
	}
	s->reader = (struct reader){.session = world_session(&s->w, 0), .reads = true};
	assert_true(read_path(&s->w, &s->reader, "/ls/local/a"));
	keep_alive(&s->w, &s->reader);
	assert_int_equal(go_on(&s->w, &s->reader)->reply.keep_alive.cache_ns, TERM);
}

static void scene_begin(struct scene *s)
{
	scene_begin_among(s, 0);
}

static void a_write_waits_for_the_acknowledgement(void **state)
{
	struct scene s;
	struct call_id write;

	scene_begin(&s);
	assert_true(is_done(&s, write_file(&s, s.b, 0)));
	write = write_file(&s, s.a, 0);
	assert_false(is_done(&s, write));
	assert_false(read_path(&s.w, &s.reader, "/ls/local/a"));
	assert_string_equal(go_on(&s.w, &s.reader)->invalid, "/ls/local/a");
	assert_true(is_done(&s, write));
	assert_false(read_path(&s.w, &s.reader, "/ls/local/a"));
	world_pass(&s.w, MASTER_CACHE_REST_NS);
	assert_true(read_path(&s.w, &s.reader, "/ls/local/a"));
	world_free(&s.w);
}

/* The simulator prunes only in a scenario, which has no cache. */
static void a_prune_waits_for_readers_of_the_file_and_of_its_directory(void **state)
{
	static const char *const cached[] = {"/ls/local/unused", "/ls/local"};

	for (size_t i = 0; i < sizeof(cached) / sizeof(cached[0]); i++) {
		struct request prune = {.kind = MESSAGE_PRUNE,
					.prune.path = bytes_of_text("/ls/local")};
		struct request end = {.kind = MESSAGE_END_SESSION};
		struct call_id call;
		struct scene s;

		scene_begin(&s);
		end.session = world_session(&s.w, 0);
		world_acquire(&s.w, 0, end.session, world_open(&s.w, end.session, cached[0], 1), 1);
		assert_int_equal(world_call(&s.w, 0, &end)->error, ERROR_OK);
		assert_true((i == 0 ? read_path : stat_path)(&s.w, &s.reader, cached[i]));
		call = world_send(&s.w, 0, &prune);
		assert_non_null(cell_node_at(s.w.cell, bytes_of_text("/unused")));
		assert_string_equal(go_on(&s.w, &s.reader)->invalid, cached[i]);
		assert_true(is_done(&s, call));
		assert_null(cell_node_at(s.w.cell, bytes_of_text("/unused")));
		world_free(&s.w);
	}
}

static void a_stopped_reader_delays_one_write(void **state)
{
	struct call_id write;
	struct scene s;

	scene_begin(&s);
	assert_true(read_path(&s.w, &s.reader, "/ls/local/b"));
	world_pass(&s.w, TERM / 4);
	write = write_file(&s, s.a, 0);
	world_pass(&s.w, 0);
	assert_waits(&s, write, TERM - TERM / 4);
	assert_true(is_done(&s, write_file(&s, s.a, 0)));
	assert_true(is_done(&s, write_file(&s, s.b, 0)));
	/* Its next lease comes with both invalidations. */
	keep_alive(&s.w, &s.reader);
	assert_int_equal(go_on(&s.w, &s.reader)->reply.keep_alive.invalidation_count, 2);
	world_free(&s.w);
}

static void later_entries_of_the_session_wait_and_others_do_not(void **state)
{
	struct scene s;
	struct session_id other;
	struct call_id write, acquire;

	scene_begin(&s);
	other = world_session(&s.w, 0);
	write = write_file(&s, s.a, 0);
	acquire = world_acquire(&s.w, 0, s.writer, s.b, 1);
	assert_true(is_done(&s, world_acquire(&s.w, 0, other,
					      world_open(&s.w, other, "/ls/local/a", 1), 1)));
	assert_false(is_done(&s, acquire));
	(void)go_on(&s.w, &s.reader);
	assert_true(world_answer(&s.w, write)->reply.revision <
		    world_answer(&s.w, acquire)->reply.acquire.grant.revision);
	world_free(&s.w);
}

static void a_write_that_cannot_succeed_invalidates_nothing(void **state)
{
	struct scene s;

	scene_begin(&s);
	assert_int_equal(world_answer(&s.w, write_file(&s, s.a, 1))->reply.error,
			 ERROR_GENERATION_MISMATCH);
	assert_int_equal(counters(&s.w).invalidations, 0);
	world_free(&s.w);
}

static void a_new_master_holds_data_and_cached_names(void **state)
{
	struct scene s;
	struct call_id write, name;

	scene_begin(&s);
	assert_true(is_done(&s, create(&s.w, "/ls/local/d")));
	assert_false(read_path(&s.w, &s.reader, "/ls/local/d/x"));
	assert_true(read_path(&s.w, &s.reader, "/ls/local/d/x"));
	assert_false(read_path(&s.w, &s.reader, "/ls/local/d/job-00000000000000000099"));
	world_fail_over(&s.w);
	world_pass(&s.w, TERM / 2);
	/* The third master waits as long again, though the second one gave no lease. */
	world_fail_over(&s.w);
	assert_true(is_done(&s, create(&s.w, "/ls/local/lock")));
	name = create(&s.w, "/ls/local/d/x");
	write = write_file(&s, s.b, 0);
	assert_false(is_done(&s, name));
	assert_waits(&s, write, TERM);
	assert_true(is_done(&s, name));
	world_free(&s.w);
}

static void the_wait_ends_when_all_readers_name_the_epoch(void **state)
{
	struct scene s;
	struct call_id write;

	scene_begin(&s);
	world_fail_over(&s.w);
	write = write_file(&s, s.b, 0);
	(void)world_keep_alive(&s.w, 0, s.reader.session);
	world_pass(&s.w, 0);
	assert_false(is_done(&s, write));
	keep_alive(&s.w, &s.reader);
	world_pass(&s.w, 0);
	assert_true(is_done(&s, write));
	world_free(&s.w);
}

static void the_log_forgets_leases_that_nobody_has(void **state)
{
	struct scene s;

	scene_begin(&s);
	s.reader.reads = false;
	keep_alive(&s.w, &s.reader);
	world_pass(&s.w, MASTER_CACHE_REVIEW_NS);
	world_pass(&s.w, MASTER_CACHE_REVIEW_NS);
	assert_int_equal(cell_meta(s.w.cell)->cache.lease_ns, 0);
	world_fail_over(&s.w);
	assert_true(is_done(&s, write_file(&s, s.a, 0)));
	world_free(&s.w);
}

static void a_handover_lets_the_leases_end(void **state)
{
	struct scene s;

	scene_begin(&s);
	master_handover_prepare(s.w.master, &s.w.at);
	world_pass(&s.w, TERM - 1);
	assert_int_equal(go_on(&s.w, &s.reader)->reply.keep_alive.cache_ns, 0);
	assert_false(master_handover_is_prepared(s.w.master));
	world_pass(&s.w, 1);
	assert_true(master_handover_is_prepared(s.w.master));
	assert_int_equal(cell_meta(s.w.cell)->cache.lease_ns, 0);
	world_free(&s.w);
}

static void an_operator_waits_for_the_lease(void **state)
{
	struct request end = {.kind = MESSAGE_END_SESSION_OF};
	struct call_id call;
	struct scene s;

	scene_begin(&s);
	end.end_session_of.session = s.reader.session;
	call = world_send(&s.w, 0, &end);
	world_pass(&s.w, TERM * 3 / 4);
	assert_int_equal(go_on(&s.w, &s.reader)->reply.keep_alive.cache_ns, 0);
	assert_waits(&s, call, TERM / 4);
	assert_int_equal(counters(&s.w).cached_copies, 0);
	world_free(&s.w);
}

enum incident { NO_INCIDENT, OPERATOR_ENDS_IT, OTHER_READER_RETURNS, OTHER_READER_ENDS, INCIDENTS };

static void silent_reader_check(uint32_t idle_sessions, int failovers, enum incident incident)
{
	struct request end = {.kind = MESSAGE_END_SESSION_OF};
	struct reader other = {.reads = true};
	struct call_id write;
	struct scene s;

	scene_begin_among(&s, idle_sessions);
	if (incident == OTHER_READER_RETURNS || incident == OTHER_READER_ENDS) {
		other.session = world_session(&s.w, 0);
		keep_alive(&s.w, &other);
		assert_int_equal(go_on(&s.w, &other)->reply.keep_alive.cache_ns, TERM);
	}
	for (int i = 0; i < failovers; i++)
		world_fail_over(&s.w);
	if (incident == OPERATOR_ENDS_IT)
		end.end_session_of.session = s.reader.session;
	else if (incident == OTHER_READER_ENDS)
		end = (struct request){.kind = MESSAGE_END_SESSION, .session = other.session};
	if (incident == OTHER_READER_RETURNS)
		keep_alive(&s.w, &other);
	else if (incident != NO_INCIDENT)
		(void)world_send(&s.w, 0, &end);
	write = write_file(&s, s.a, 0);
	for (int i = 0; i < 9; i++)
		world_pass(&s.w, TERM / 10);
	assert_waits(&s, write, TERM / 10);
	world_free(&s.w);
}

/* A new master needs three ticks to visit 5,000 sessions, and finds the reader in the last. */
static void no_write_overtakes_the_lease_of_a_silent_reader(void **state)
{
	for (uint32_t idle_sessions = 0; idle_sessions <= 5000; idle_sessions += 5000) {
		for (int failovers = 0; failovers <= 2; failovers++) {
			for (enum incident i = NO_INCIDENT; i < INCIDENTS; i++)
				silent_reader_check(idle_sessions, failovers, i);
		}
	}
}

static void a_log_that_went_back_may_lack_leases_and_names(void **state)
{
	struct master_config config = {.self = {1},
				       .access.open = true,
				       .may_be_rolled_back = true,
				       .server_count = 1,
				       .servers = {{{1}, bytes_of_text("127.0.0.1:7401")}}};
	struct call_id name;
	struct scene s;

	world_new(&s.w);
	world_begin(&s.w);
	s.writer = world_session(&s.w, 0);
	s.a = world_open(&s.w, s.writer, "/ls/local/a", 1);
	master_free(s.w.master);
	config.started_ns = s.w.at.now_ns;
	s.w.master = master_new(&config, s.w.cell);
	world_begin(&s.w);
	world_pass(&s.w, TERM / 2);
	name = create(&s.w, "/ls/local/d");
	assert_false(is_done(&s, name));
	assert_waits(&s, write_file(&s, s.a, 0), TERM / 2);
	assert_true(is_done(&s, name));
	world_free(&s.w);
}

static void a_death_report_ends_the_wait_for_a_reader(void **state)
{
	for (int fails_over = 0; fails_over <= 1; fails_over++) {
		uint8_t id[WIRE_CELL_ID_BYTES];
		struct request r = {.kind = MESSAGE_REPORT_DEATH, .cell_id = {id, sizeof(id)}};
		struct call_id write;
		struct scene s;

		scene_begin(&s);
		if (fails_over)
			world_fail_over(&s.w);
		write = write_file(&s, s.a, 0);
		assert_false(is_done(&s, write));
		master_cell_id(cell_meta(s.w.cell), id);
		r.report_death.session = s.reader.session;
		assert_true(world_call(&s.w, 0, &r)->report_death.ended);
		world_pass(&s.w, 0);
		assert_true(is_done(&s, write));
		world_free(&s.w);
	}
}

static void terms_that_the_log_refuses_come_again(void **state)
{
	struct reader reader = {.reads = true};
	struct world w;

	world_new(&w);
	world_begin(&w);
	reader.session = world_session(&w, 0);
	w.hold = true;
	keep_alive(&w, &reader);
	world_refuse_next(&w, ERROR_RESOURCE_EXHAUSTED);
	w.hold = false;
	world_take(&w);
	assert_null(world_answer(&w, reader.held));
	world_pass(&w, NS_PER_S / 10);
	assert_int_equal(go_on(&w, &reader)->reply.keep_alive.cache_ns, TERM);
	world_free(&w);
}

static void a_session_with_too_many_copies_loses_the_oldest(void **state)
{
	struct call_id write;
	struct scene s;
	char path[32];

	scene_begin(&s);
	for (uint32_t i = 0; i <= MASTER_COPIES_OF_SESSION_MAX; i++) {
		snprintf(path, sizeof(path), "/ls/local/%u", i);
		assert_int_equal(read_path(&s.w, &s.reader, path), i > 0);
	}
	/* The copy of a is among them. Its reader has not heard of that yet. */
	write = write_file(&s, s.a, 0);
	assert_false(is_done(&s, write));
	(void)go_on(&s.w, &s.reader);
	assert_true(is_done(&s, write));
	assert_in_range(counters(&s.w).cached_copies, 1, MASTER_COPIES_OF_SESSION_MAX - 1);
	world_free(&s.w);
}

static void changes_that_wait_have_a_limit(void **state)
{
	const struct reply *refusal;
	struct scene s;

	scene_begin(&s);
	for (uint32_t i = 0; i < MASTER_CHANGES_WAITING_MAX; i++)
		(void)write_file(&s, s.a, 0);
	refusal = &world_answer(&s.w, write_file(&s, s.a, 0))->reply;
	assert_int_equal(refusal->error, ERROR_RESOURCE_EXHAUSTED);
	assert_int_equal(refusal->retry_after_ns, TERM);
	assert_true(is_done(&s, create(&s.w, "/ls/local/elsewhere")));
	/* Another session may still add one write. */
	s.writer = world_session(&s.w, 0);
	s.a = world_open(&s.w, s.writer, "/ls/local/a", 1);
	assert_false(is_done(&s, write_file(&s, s.a, 0)));
	refusal = &world_answer(&s.w, write_file(&s, s.a, 0))->reply;
	assert_int_equal(refusal->error, ERROR_RESOURCE_EXHAUSTED);
	world_free(&s.w);
}

static void a_change_of_an_acl_drops_everything(void **state)
{
	struct request read = {.kind = MESSAGE_READ, .cache = true};
	struct request alive = {.kind = MESSAGE_KEEP_ALIVE, .keep_alive.immediate = true};
	struct world w;

	access_world(&w);
	make_node(&w, "/ls/local/a", "text");
	read.session = alive.session = session_of(&w, ADMINISTRATOR);
	read.epoch = alive.epoch = cell_meta(w.cell)->epoch;
	read.read.path = bytes_of_text("/ls/local/a");
	assert_true(ask(&w, ADMINISTRATOR, &read)->cachable);
	make_node(&w, "/ls/local/acls", "");
	assert_int_equal(ask(&w, ADMINISTRATOR, &alive)->keep_alive.invalidation_count, 0);
	make_node(&w, "/ls/local/acl/readers", "");
	assert_int_equal(ask(&w, ADMINISTRATOR, &alive)->keep_alive.invalidation_count, 1);
	assert_true(w.answers[w.answer_count - 1].invalidation.everything);
	world_free(&w);
}

/* The second master knows nothing of the entry, and the third one finds it in a later slot. */
static void an_operators_end_counts_only_in_its_epoch(void **state)
{
	struct request end = {.kind = MESSAGE_END_SESSION_OF};
	struct buffer late;
	struct scene s;

	scene_begin(&s);
	end.end_session_of.session = s.reader.session;
	s.w.hold = true;
	(void)world_send(&s.w, 0, &end);
	world_pass(&s.w, TERM);
	assert_int_equal(s.w.log_count, 1);
	late = s.w.log[s.w.log_first];
	s.w.log_count = 0;
	s.w.hold = false;
	world_fail_over(&s.w);
	assert_true(read_path(&s.w, &s.reader, "/ls/local/a"));
	keep_alive(&s.w, &s.reader);
	assert_int_equal(go_on(&s.w, &s.reader)->reply.keep_alive.cache_ns, TERM);
	s.w.log[s.w.log_first] = late;
	s.w.log_count = 1;
	world_fail_over(&s.w);
	assert_false(is_done(&s, write_file(&s, s.a, 0)));
	world_free(&s.w);
}

static void releases_that_wait_have_a_limit(void **state)
{
	struct request release = {.kind = MESSAGE_RELEASE}, close = {.kind = MESSAGE_CLOSE};
	struct scene s;

	scene_begin(&s);
	release.session = close.session = s.writer;
	release.handle = s.a;
	close.handle = s.b;
	(void)world_acquire(&s.w, 0, s.writer, s.b, 1);
	(void)write_file(&s, s.a, 0);
	for (uint32_t i = 1; i < MASTER_CHANGES_WAITING_MAX; i++)
		(void)world_send(&s.w, 0, &release);
	assert_int_equal(world_call(&s.w, 0, &release)->error, ERROR_RESOURCE_EXHAUSTED);
	/* The first close of a handle is never refused. */
	assert_false(is_done(&s, world_send(&s.w, 0, &close)));
	assert_int_equal(world_call(&s.w, 0, &close)->error, ERROR_RESOURCE_EXHAUSTED);
	world_free(&s.w);
}

static void the_paths_of_copies_have_a_limit_in_bytes(void **state)
{
	struct scene s;
	char path[1024];

	scene_begin(&s);
	for (uint32_t i = 0; i < 100000; i++) {
		if (i % MASTER_COPIES_OF_SESSION_MAX == 0)
			s.reader.session = world_session(&s.w, 0);
		snprintf(path, sizeof(path), "/ls/local/%0250d/%0250d/%0250d/%0250ux", 0, 0, 0, i);
		(void)read_path(&s.w, &s.reader, path);
	}
	assert_in_range(counters(&s.w).cached_copies, 60000, 70000);
	world_free(&s.w);
}

/* This case stands for all readers that the master does not wake. */
static void a_reader_that_stops_before_an_extension_delays_one_write(void **state)
{
	struct call_id write;
	struct scene s;

	scene_begin(&s);
	assert_true(read_path(&s.w, &s.reader, "/ls/local/b"));
	write = write_file(&s, s.a, 0);
	world_pass(&s.w, TERM * 3 / 4);
	assert_waits(&s, write, TERM / 4);
	assert_true(is_done(&s, write_file(&s, s.b, 0)));
	world_free(&s.w);
}

static void the_right_to_create_is_checked_again_after_the_wait(void **state)
{
	struct request read = {.kind = MESSAGE_READ, .cache = true};
	struct request alive = {.kind = MESSAGE_KEEP_ALIVE, .keep_alive.reads_cache = true};
	struct request make = {.kind = MESSAGE_OPEN, .principal = bytes_of_text("eve")};
	struct entry shut = {.kind = ENTRY_NODE_SET_ACL};
	struct outcome outcome;
	struct call_id call;
	struct world w;

	access_world(&w);
	make_node(&w, "/ls/local/d", NULL);
	make_node(&w, "/ls/local/acl/nobody", "");
	set_acl(&w, "/ls/local/d", "", "", "");
	make.session = read.session = alive.session = session_of(&w, "eve");
	read.epoch = alive.epoch = cell_meta(w.cell)->epoch;
	make.open.path = read.read.path = bytes_of_text("/ls/local/d/x");
	assert_false(ask(&w, "eve", &read)->cachable);
	assert_true(ask(&w, "eve", &read)->cachable);
	alive.principal = make.principal;
	(void)world_send(&w, 0, &alive);
	world_pass(&w, 0);
	make.open.handle_number.n = 1;
	make.open.create = WIRE_CREATE_MUST;
	call = world_send(&w, 0, &make);
	assert_null(world_answer(&w, call));
	shut.node_set_acl.instance = cell_node_at(w.cell, bytes_of_text("/d"))->instance;
	shut.node_set_acl.acl[ACL_WRITE] = bytes_of_text("nobody");
	cell_apply(w.cell, &shut, &outcome);
	master_applied(w.master, &w.at, &shut, &outcome);
	world_pass(&w, TERM);
	assert_int_equal(world_answer(&w, call)->reply.error, ERROR_PERMISSION_DENIED);
	world_free(&w);
}

static struct call_id open_ephemeral(struct world *w, struct session_id session)
{
	struct request r = {.kind = MESSAGE_OPEN, .session = session};

	r.open.path = bytes_of_text("/ls/local/e");
	r.open.handle_number.n = 3;
	r.open.write = r.open.ephemeral = true;
	r.open.create = WIRE_CREATE_MAY;
	return world_send(w, 0, &r);
}

static void an_ephemeral_node_is_opened_at_once_unless_it_is_being_deleted(void **state)
{
	struct request delete = {.kind = MESSAGE_DELETE};
	struct call_id open;
	struct scene s;

	scene_begin(&s);
	delete.session = s.writer;
	delete.handle = world_answer(&s.w, open_ephemeral(&s.w, s.writer))->reply.open.handle;
	assert_true(read_path(&s.w, &s.reader, "/ls/local/e"));
	assert_true(is_done(&s, open_ephemeral(&s.w, world_session(&s.w, 0))));
	assert_false(is_done(&s, write_file(&s, delete.handle, 0)));
	assert_true(is_done(&s, open_ephemeral(&s.w, world_session(&s.w, 0))));
	(void)world_send(&s.w, 0, &delete);
	open = open_ephemeral(&s.w, world_session(&s.w, 0));
	assert_waits(&s, open, TERM);
	assert_true(world_answer(&s.w, open)->reply.open.created);
	world_free(&s.w);
}

/* A deletion that arrives later may overtake an open that waits behind a write. */
static void an_open_behind_a_write_makes_its_ephemeral_node_again(void **state)
{
	struct request delete = {.kind = MESSAGE_DELETE};
	struct call_id open;
	struct scene s;

	scene_begin(&s);
	delete.session = world_session(&s.w, 0);
	delete.handle = world_answer(&s.w, open_ephemeral(&s.w, delete.session))->reply.open.handle;
	(void)write_file(&s, s.a, 0);
	open = open_ephemeral(&s.w, s.writer);
	assert_true(is_done(&s, world_send(&s.w, 0, &delete)));
	assert_waits(&s, open, TERM);
	assert_true(world_answer(&s.w, open)->reply.open.created);
	world_free(&s.w);
}

static void a_reader_that_gives_its_cache_up_lets_changes_go_on(void **state)
{
	struct request r = {.kind = MESSAGE_KEEP_ALIVE};
	struct call_id write;
	struct scene s;

	scene_begin(&s);
	write = write_file(&s, s.a, 0);
	r.session = s.reader.session;
	r.keep_alive.immediate = r.keep_alive.cache_ended = true;
	(void)world_send(&s.w, 0, &r);
	world_pass(&s.w, 0);
	assert_true(is_done(&s, write));
	assert_false(cell_session(s.w.cell, r.session)->caches);
	/* A client that asks again must not cause two entries each time. */
	r.keep_alive.cache_ended = false;
	r.keep_alive.reads_cache = true;
	assert_int_equal(world_call(&s.w, 0, &r)->keep_alive.cache_ns, 0);
	assert_false(cell_session(s.w.cell, r.session)->caches);
	world_free(&s.w);
}

/* Znodes appear without invalidations, also below the name that a root has taken. */
static void a_new_root_of_znodes_ends_all_cached_absences(void **state)
{
	struct request r = {.kind = MESSAGE_OPEN};
	struct call_id call;
	struct scene s;

	(void)state;
	scene_begin(&s);
	(void)read_path(&s.w, &s.reader, "/ls/local/z/x/y"); /* the log allows its names now */
	assert_true(read_path(&s.w, &s.reader, "/ls/local/z/x/y"));
	r.session = s.writer;
	r.open.path = bytes_of_text("/ls/local/z");
	r.open.handle_number.n = 9;
	r.open.create = WIRE_CREATE_MUST;
	r.open.kind = WIRE_NODE_ZNODE;
	call = world_send(&s.w, 0, &r);
	assert_false(is_done(&s, call));
	assert_false(read_path(&s.w, &s.reader, "/ls/local/z/x/w"));
	assert_true(go_on(&s.w, &s.reader)->invalidation.everything);
	assert_true(is_done(&s, call));
	world_pass(&s.w, MASTER_CACHE_REST_NS);
	assert_false(read_path(&s.w, &s.reader, "/ls/local/z/x/y"));
	assert_false(read_path(&s.w, &s.reader, "/ls/local/z"));
	assert_true(read_path(&s.w, &s.reader, "/ls/local/a"));
	world_free(&s.w);
}

static void a_claim_that_creates_its_file_waits_unless_it_is_released(void **state)
{
	struct request r = {.kind = MESSAGE_CLAIM,
			    .claim = {.path = bytes_of_text("/ls/local/new"),
				      .id = bytes_of_text("released"),
				      .life_ns = NS_PER_S}};
	struct call_id released, kept;
	struct scene s;

	scene_begin(&s);
	(void)read_path(&s.w, &s.reader, "/ls/local/new");
	assert_true(read_path(&s.w, &s.reader, "/ls/local/new"));
	released = world_send(&s.w, 0, &r);
	r.kind = MESSAGE_UNCLAIM;
	assert_true(is_done(&s, world_send(&s.w, 0, &r)));
	assert_int_equal(world_answer(&s.w, released)->reply.error, ERROR_CANCELLED);
	r.kind = MESSAGE_CLAIM;
	r.claim.id = bytes_of_text("kept");
	kept = world_send(&s.w, 0, &r);
	assert_waits(&s, kept, TERM);
	assert_int_equal(world_answer(&s.w, kept)->reply.claim.left_ns, NS_PER_S);
	world_free(&s.w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_new_root_of_znodes_ends_all_cached_absences),
		cmocka_unit_test(a_write_waits_for_the_acknowledgement),
		cmocka_unit_test(a_prune_waits_for_readers_of_the_file_and_of_its_directory),
		cmocka_unit_test(a_stopped_reader_delays_one_write),
		cmocka_unit_test(later_entries_of_the_session_wait_and_others_do_not),
		cmocka_unit_test(a_write_that_cannot_succeed_invalidates_nothing),
		cmocka_unit_test(a_new_master_holds_data_and_cached_names),
		cmocka_unit_test(the_wait_ends_when_all_readers_name_the_epoch),
		cmocka_unit_test(the_log_forgets_leases_that_nobody_has),
		cmocka_unit_test(a_handover_lets_the_leases_end),
		cmocka_unit_test(an_operator_waits_for_the_lease),
		cmocka_unit_test(no_write_overtakes_the_lease_of_a_silent_reader),
		cmocka_unit_test(a_log_that_went_back_may_lack_leases_and_names),
		cmocka_unit_test(a_death_report_ends_the_wait_for_a_reader),
		cmocka_unit_test(terms_that_the_log_refuses_come_again),
		cmocka_unit_test(a_session_with_too_many_copies_loses_the_oldest),
		cmocka_unit_test(changes_that_wait_have_a_limit),
		cmocka_unit_test(a_change_of_an_acl_drops_everything),
		cmocka_unit_test(the_right_to_create_is_checked_again_after_the_wait),
		cmocka_unit_test(an_operators_end_counts_only_in_its_epoch),
		cmocka_unit_test(releases_that_wait_have_a_limit),
		cmocka_unit_test(the_paths_of_copies_have_a_limit_in_bytes),
		cmocka_unit_test(a_reader_that_stops_before_an_extension_delays_one_write),
		cmocka_unit_test(an_ephemeral_node_is_opened_at_once_unless_it_is_being_deleted),
		cmocka_unit_test(an_open_behind_a_write_makes_its_ephemeral_node_again),
		cmocka_unit_test(a_reader_that_gives_its_cache_up_lets_changes_go_on),
		cmocka_unit_test(a_claim_that_creates_its_file_waits_unless_it_is_released),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
