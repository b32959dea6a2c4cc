/*
 * What a client may make the master keep has a maximum, and beyond it the client is told to come
 * back; what gives something back, or is owed to others, is never turned away.
 */
#include "master_fixture.h"

#include "cases.h"

#include <stdio.h>
#include <time.h>

#include "cell/cell_internal.h"
#include "master/master_internal.h"

/* One call whose proposals are lost; its answer's error, OK when there is none yet. */
static enum error call_alone(struct world *w, const struct request *r)
{
	const struct master_output *out;
	enum error error;

	master_request(w->master, &w->at, (struct call_id){w->next_call++}, (struct stream_id){0},
		       r);
	out = master_output(w->master);
	error = out->reply_count > 0 ? out->replies[0].reply.error : ERROR_OK;
	master_output_done(w->master);
	return error;
}

/* The same, and what it proposes is refused. */
static enum error call_refused(struct world *w, const struct request *r)
{
	const struct master_output *out;
	enum error error = ERROR_OK;
	struct entry e;

	master_request(w->master, &w->at, (struct call_id){w->next_call++}, (struct stream_id){0},
		       r);
	out = master_output(w->master);
	assert_int_equal(out->proposal_count, 1);
	e = out->proposals[0];
	master_output_done(w->master);
	master_proposal_refused(w->master, &w->at, &e, ERROR_RESOURCE_EXHAUSTED);
	out = master_output(w->master);
	if (out->reply_count > 0)
		error = out->replies[0].reply.error;
	master_output_done(w->master);
	return error;
}

static void sessions(void **state)
{
	struct request r = {.kind = MESSAGE_CREATE_SESSION};
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	w.cell->session_count = MASTER_SESSIONS_MAX;
	assert_int_equal(call_alone(&w, &r), ERROR_RESOURCE_EXHAUSTED);
	w.cell->session_count = 0;
	assert_int_equal(world_call(&w, 0, &r)->error, ERROR_OK);
	r.create_session.lease_ns = CELL_SESSION_LEASE_MAX_NS + 1;
	assert_int_equal(world_call(&w, 0, &r)->error, ERROR_INVALID_ARGUMENT);
	world_free(&w);
}

/* Property: with as many operations under way as there may be, a caller's further ones are turned
 * away, whatever their kind; a release, a close, and the end of a session are not. */
static void operations_under_way(void **state)
{
	struct request release = {.kind = MESSAGE_RELEASE}, r;
	struct session_id s;
	struct world w;
	const struct wire_multi_op write = {.kind = MULTI_WRITE,
					    .path = bytes_of_text("/ls/local/x")};

	(void)state;
	world_new(&w);
	world_begin(&w);
	release.session = s = world_session(&w, 1);
	release.handle = world_open(&w, s, "/ls/local/x", 1);
	r = (struct request){.kind = MESSAGE_OPEN, .session = s};
	r.open.path = bytes_of_text("/ls/local/e");
	r.open.handle_number.n = 2;
	r.open.ephemeral = true;
	r.open.create = WIRE_CREATE_MAY;
	assert_int_equal(world_call(&w, 1, &r)->error, ERROR_OK);
	world_acquire(&w, 1, s, release.handle, 1);
	for (uint32_t i = 0; i < MASTER_PENDING_MAX; i++)
		assert_int_equal(call_refused(&w, &release), ERROR_OK);
	/* So many are to be tried again; the next is told. */
	assert_int_equal(call_refused(&w, &release), ERROR_RESOURCE_EXHAUSTED);
	assert_int_equal(call_alone(&w, &release), ERROR_OK);

	r.open.handle_number.n = 3;
	assert_int_equal(call_alone(&w, &r), ERROR_RESOURCE_EXHAUSTED);
	r.open.create = WIRE_CREATE_NEVER;
	assert_int_equal(call_alone(&w, &r), ERROR_RESOURCE_EXHAUSTED);
	r.open.path = bytes_of_text("/ls/local/new");
	r.open.create = WIRE_CREATE_MAY;
	assert_int_equal(call_alone(&w, &r), ERROR_RESOURCE_EXHAUSTED);
	r = (struct request){.kind = MESSAGE_MULTI, .session = s};
	r.multi.count = 1;
	r.multi.ops = &write;
	assert_int_equal(call_alone(&w, &r), ERROR_RESOURCE_EXHAUSTED);
	r = (struct request){.kind = MESSAGE_REVOKE_LOCK};
	r.revoke_lock.path = bytes_of_text("/ls/local/x");
	assert_int_equal(call_alone(&w, &r), ERROR_OK); /* the operator's first one */
	assert_int_equal(call_alone(&w, &r), ERROR_RESOURCE_EXHAUSTED);
	r = (struct request){.kind = MESSAGE_CLOSE, .session = s, .handle = release.handle};
	assert_int_equal(call_alone(&w, &r), ERROR_OK);
	r = (struct request){.kind = MESSAGE_END_SESSION, .session = s};
	assert_int_equal(call_alone(&w, &r), ERROR_OK);
	world_free(&w);
}

/* Property: while one session fills the master, each other caller gets one change at a time. */
static void admission_is_fair(void **state)
{
	struct request flood = {.kind = MESSAGE_SET_CONTENTS}, modest = flood;
	struct request create = {.kind = MESSAGE_CREATE_SESSION};
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	flood.session = world_session(&w, 1);
	flood.handle = world_open(&w, flood.session, "/ls/local/x", 1);
	modest.session = world_session(&w, 2);
	modest.handle = world_open(&w, modest.session, "/ls/local/y", 1);
	for (uint32_t i = 0; i < MASTER_PENDING_MAX; i++)
		assert_int_equal(call_alone(&w, &flood), ERROR_OK);
	for (uint32_t i = 0; i < 3; i++) {
		assert_int_equal(call_alone(&w, &flood), ERROR_RESOURCE_EXHAUSTED);
		assert_int_equal(world_call(&w, 2, &modest)->error, ERROR_OK);
		assert_int_equal(world_call(&w, 0, &create)->error, ERROR_OK);
	}
	assert_int_equal(call_alone(&w, &modest), ERROR_OK);
	assert_int_equal(call_alone(&w, &modest), ERROR_RESOURCE_EXHAUSTED);
	assert_int_equal(call_alone(&w, &create), ERROR_OK);
	assert_int_equal(call_alone(&w, &create), ERROR_RESOURCE_EXHAUSTED);
	world_free(&w);
}

/* Property: the reserve is bounded however many callers come, and gateways get only half of it. */
static void reserve_is_bounded(void **state)
{
	struct request create = {.kind = MESSAGE_CREATE_SESSION};
	const struct admission guest = {0};
	struct world w;
	char from[32];

	(void)state;
	world_new(&w);
	world_begin(&w);
	for (uint32_t i = 0; i < MASTER_PENDING_MAX; i++)
		assert_int_equal(call_alone(&w, &create), ERROR_OK);
	for (uint32_t i = 0; i <= MASTER_PENDING_RESERVE; i++) {
		snprintf(from, sizeof(from), "10.0.%u.%u:1", i / 256, i % 256);
		create.from = bytes_of_text(from);
		assert_int_equal(admission_has_room(&guest, &w.master->calls, MASTER_PENDING_MAX,
						    true),
				 i < MASTER_PENDING_RESERVE / 2);
		assert_int_equal(call_alone(&w, &create),
				 i < MASTER_PENDING_RESERVE ? ERROR_OK : ERROR_RESOURCE_EXHAUSTED);
	}
	world_free(&w);
}

/* Property: a session has so many handles; those of a former mastership count as well. */
static void handles(void **state)
{
	struct request r = {.kind = MESSAGE_OPEN}, get = {.kind = MESSAGE_GET_STAT};
	struct world w;
	struct bytes old;
	uint8_t token[WIRE_HANDLE_MAX_BYTES];

	(void)state;
	world_new(&w);
	world_begin(&w);
	get.session = r.session = world_session(&w, 1);
	old = world_open(&w, r.session, "/ls/local/x", 1);
	memcpy(token, old.data, old.size);
	get.handle = (struct bytes){token, old.size};
	world_fail_over(&w);
	world_keep_alive(&w, 1, r.session);
	r.open.path = bytes_of_text("/ls/local/x");
	r.open.read = true;
	for (uint32_t i = 0; i < MASTER_HANDLES_PER_SESSION_MAX; i++) {
		r.open.handle_number.n = 100 + i;
		assert_int_equal(call_alone(&w, &r), ERROR_OK);
	}
	r.open.handle_number.n++;
	assert_int_equal(call_alone(&w, &r), ERROR_RESOURCE_EXHAUSTED);
	assert_int_equal(call_alone(&w, &get), ERROR_RESOURCE_EXHAUSTED);
	world_free(&w);
}

/* Property: whatever a session has, handles of a former mastership give back; and once they are
 * closed they count no more. */
static void old_handles_give_back(void **state)
{
	enum { OLD = MASTER_HANDLES_PER_SESSION_MAX };
	struct request open = {.kind = MESSAGE_OPEN}, release = {.kind = MESSAGE_RELEASE};
	struct request close = {.kind = MESSAGE_CLOSE};
	uint8_t(*tokens)[WIRE_HANDLE_MAX_BYTES] = mem_zalloc(OLD * sizeof(*tokens));
	struct session_id s;
	struct bytes h;
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	s = open.session = release.session = close.session = world_session(&w, 1);
	for (uint32_t i = 0; i < OLD; i++) {
		w.answer_count = 0;
		h = world_open(&w, s, "/ls/local/x", 1 + i);
		memcpy(tokens[i], h.data, h.size);
	}
	release.handle = close.handle = (struct bytes){tokens[0], h.size};
	world_acquire(&w, 1, s, release.handle, 1);
	world_fail_over(&w);
	open.open.path = bytes_of_text("/ls/local/x");
	open.open.read = true;
	for (uint32_t i = 0; i < OLD; i++) {
		open.open.handle_number.n = 1 + OLD + i;
		assert_int_equal(call_alone(&w, &open), ERROR_OK);
	}
	assert_int_equal(world_call(&w, 1, &release)->error, ERROR_OK);
	assert_int_equal(world_call(&w, 1, &close)->error, ERROR_OK);

	world_fail_over(&w);
	for (uint32_t i = 0; i < OLD; i++) {
		close.handle.data = tokens[i];
		assert_int_equal(call_alone(&w, &close), ERROR_OK);
	}
	open.open.handle_number.n++;
	assert_int_equal(call_alone(&w, &open), ERROR_OK);
	world_free(&w);
	free(tokens);
}

/* Property: when a master is known, all who asked for it are told, some of them in each tick: the
 * replicas must hear each other in between. */
static void all_who_seek_are_answered(void **state)
{
	struct request find = {.kind = MESSAGE_FIND_MASTER,
			       .find_master = {.wait_ns = 5 * NS_PER_S}};
	struct master_server servers[5];
	const uint32_t count = 1000;
	const struct master_output *out;
	uint32_t told = 0;
	struct world w;

	(void)state;
	world_new(&w);
	for (uint32_t i = 0; i < 5; i++)
		servers[i] = (struct master_server){{i + 1},
						    bytes_of_text("chubby.example.com:7400")};
	master_set_servers(w.master, servers, 5);
	for (uint32_t i = 0; i < count; i++)
		call_alone(&w, &find);
	master_set_leader(w.master, &w.at, (struct replica_id){2});
	while (told < count) {
		out = master_output(w.master);
		assert_in_range(out->reply_count, 1, MASTER_BATCH);
		assert_true(bytes_equal(out->replies[0].reply.find_master.address,
					bytes_of_text("chubby.example.com:7400")));
		told += out->reply_count;
		assert_true(w.master->out.arena.used_bytes * (MASTER_HELD_MAX / count) <=
			    OUTPUT_ARENA_MAX_BYTES);
		master_output_done(w.master);
		assert_int_equal(master_next_tick(w.master, &w.at),
				 told < count ? w.at.now_ns : TIME_NEVER);
		master_tick(w.master, &w.at);
	}
	assert_int_equal(told, count);
	world_free(&w);
}

/* Property: a client that goes with all the calls that it may have held costs the master a moment,
 * and not a walk through all others for each. */
static void held_calls_go_at_once(void **state)
{
	struct request wait = {.kind = MESSAGE_WAIT};
	struct session_id s, t;
	struct world w;
	clock_t began;

	(void)state;
	world_new(&w);
	world_begin(&w);
	s = world_session(&w, 1);
	t = world_session(&w, 2);
	world_acquire(&w, 1, s, world_open(&w, s, "/ls/local/x", 1), 1);
	wait.session = t;
	wait.handle = world_open(&w, t, "/ls/local/x", 1);
	world_acquire(&w, 2, t, wait.handle, 1);
	for (uint32_t i = 0; i < MASTER_HELD_OF_ONE_MAX; i++) {
		master_request(w.master, &w.at, (struct call_id){w.next_call++},
			       (struct stream_id){2}, &wait);
		master_output_done(w.master);
	}
	assert_int_equal(w.master->calls.count, MASTER_HELD_OF_ONE_MAX);
	began = clock();
	master_stream_closed(w.master, (struct stream_id){2});
	assert_in_time(clock() - began < 2 * CLOCKS_PER_SEC);
	assert_int_equal(w.master->calls.count, 0);
	world_free(&w);
}

/* Property: to close a handle costs the same, however many changes are under way. */
static void closing_is_cheap_under_load(void **state)
{
	struct request set = {.kind = MESSAGE_SET_CONTENTS}, open = {.kind = MESSAGE_OPEN};
	struct request close = {.kind = MESSAGE_CLOSE};
	struct bytes handle;
	struct world w;
	clock_t began;

	(void)state;
	world_new(&w);
	world_begin(&w);
	close.session = open.session = set.session = world_session(&w, 1);
	set.handle = world_open(&w, set.session, "/ls/local/x", 1);
	open.open.path = bytes_of_text("/ls/local/x");
	open.open.read = true;
	for (uint32_t i = 0; i < MASTER_PENDING_MAX; i++)
		call_alone(&w, &set);
	began = clock();
	for (uint32_t i = 0; i < 30000; i++) {
		open.open.handle_number.n = 100 + i;
		master_request(w.master, &w.at, (struct call_id){w.next_call++},
			       (struct stream_id){0}, &open);
		handle = master_output(w.master)->replies[0].reply.open.handle;
		close.handle = handle;
		master_request(w.master, &w.at, (struct call_id){w.next_call++},
			       (struct stream_id){0}, &close);
		assert_int_equal(master_output(w.master)->reply_count, 2);
		master_output_done(w.master);
	}
	assert_in_time(clock() - began < 2 * CLOCKS_PER_SEC);
	world_free(&w);
}

/* Property: nor does a session that ends with all the places in queues that it may have, though it
 * waits for each with several calls. */
static void places_go_at_once(void **state)
{
	struct request wait = {.kind = MESSAGE_WAIT}, acquire = {.kind = MESSAGE_ACQUIRE};
	struct entry end = {.kind = ENTRY_SESSION_END,
			    .session_end = {.reason = SESSION_END_REVOKED}};
	struct session_id s;
	struct outcome o;
	struct world w;
	clock_t began;

	(void)state;
	world_new(&w);
	world_begin(&w);
	s = world_session(&w, 1);
	world_acquire(&w, 1, s, world_open(&w, s, "/ls/local/x", 1), 1);
	end.session = wait.session = acquire.session = world_session(&w, 2);
	acquire.acquire.mode = WIRE_LOCK_SHARED;
	for (uint64_t i = 1; i <= MASTER_HANDLES_PER_SESSION_MAX; i++) {
		w.unchecked = i < MASTER_HANDLES_PER_SESSION_MAX;
		w.answer_count = 0;
		wait.handle = acquire.handle = world_open(&w, wait.session, "/ls/local/x", i);
		assert_int_equal(world_call(&w, 2, &acquire)->error, ERROR_OK);
		for (int calls = 0; calls < 9; calls++)
			call_alone(&w, &wait);
	}
	cell_apply(w.cell, &end, &o);
	began = clock();
	master_applied(w.master, &w.at, &end, &o);
	while (master_next_tick(w.master, &w.at) <= w.at.now_ns) {
		master_output_done(w.master);
		master_tick(w.master, &w.at);
	}
	assert_in_time(clock() - began < 2 * CLOCKS_PER_SEC);
	assert_int_equal(w.master->calls.count, 0);
	master_output_done(w.master);
	world_free(&w);
}

/* Property: to open a node that very many handles keep costs no walk through them. */
static void kept_by_a_crowd(void **state)
{
	struct request open = {.kind = MESSAGE_OPEN};
	struct entry e = {.kind = ENTRY_NODE_CREATE,
			  .node_create = {.path = bytes_of_text("/e"),
					  .kind = NODE_FILE,
					  .ephemeral = true,
					  .handle = {1}}};
	struct outcome o;
	struct world w;
	clock_t began;

	(void)state;
	world_new(&w);
	world_begin(&w);
	e.session = world_session(&w, 1);
	open.session = world_session(&w, 1);
	cell_apply(w.cell, &e, &o);
	e = (struct entry){.kind = ENTRY_KEEP,
			   .session = e.session,
			   .keep = {.instance = o.result.instance}};
	for (e.keep.handle.n = 2; e.keep.handle.n < CELL_HOLDERS_MAX; e.keep.handle.n++)
		cell_apply(w.cell, &e, &o);
	e.session = open.session;
	e.keep.handle.n = 1;
	cell_apply(w.cell, &e, &o);
	assert_int_equal(o.result.error, ERROR_OK);
	open.open.path = bytes_of_text("/ls/local/e");
	open.open.handle_number.n = 1;
	open.open.read = true;
	began = clock();
	for (uint32_t i = 0; i < CELL_HOLDERS_MAX; i++)
		assert_int_equal(call_alone(&w, &open), ERROR_OK);
	assert_in_time(clock() - began < 2 * CLOCKS_PER_SEC);
	world_free(&w);
}

/* Property: so many calls are held and no more; the longest of waits is not longer than held calls
 * last. */
static void held_calls(void **state)
{
	struct request find = {.kind = MESSAGE_FIND_MASTER}, wait = {.kind = MESSAGE_WAIT};
	struct session_id s, t;
	struct call_id first, call;
	struct world w;

	(void)state;
	world_new(&w);
	find.find_master.wait_ns = INT64_MAX;
	w.master->find_count += MASTER_HELD_MAX;
	assert_int_equal(call_alone(&w, &find), ERROR_RESOURCE_EXHAUSTED);
	w.master->find_count -= MASTER_HELD_MAX;
	first = world_send(&w, 0, &find);
	call = world_send(&w, 0, &find);
	master_call_gone(w.master, first);
	master_call_gone(w.master, first); /* whoever is gone is gone */
	world_pass(&w, MASTER_FIND_HOLD_MAX_NS);
	assert_int_equal(world_answer(&w, call)->reply.error, ERROR_UNAVAILABLE);
	assert_null(world_answer(&w, first));

	world_begin(&w);
	s = world_session(&w, 1);
	t = world_session(&w, 2);
	world_acquire(&w, 1, s, world_open(&w, s, "/ls/local/x", 1), 1);
	wait.session = t;
	wait.handle = world_open(&w, t, "/ls/local/x", 1);
	world_acquire(&w, 2, t, wait.handle, 1);
	wait.wait.wait_ns = INT64_MAX;
	w.master->calls.count += MASTER_HELD_MAX;
	assert_int_equal(call_alone(&w, &wait), ERROR_RESOURCE_EXHAUSTED);
	w.master->calls.count -= MASTER_HELD_MAX;
	call = world_send(&w, 2, &wait);
	assert_null(world_answer(&w, call));
	world_keep_alive(&w, 1, s);
	world_keep_alive(&w, 2, t);
	for (int64_t passed = 0; passed <= MASTER_WAIT_HOLD_MAX_NS; passed += NS_PER_S) {
		world_pass(&w, NS_PER_S);
		world_keep_alive(&w, 1, s);
		world_keep_alive(&w, 2, t);
	}
	assert_int_equal(world_answer(&w, call)->reply.error, ERROR_DEADLINE_EXCEEDED);
	world_free(&w);
}

/* Property: a grant for which the output has no room is not lost: nothing is pushed, and the held
 * call is told to ask again, which brings it. */
static void grants_in_masses(void **state)
{
	struct request release = {.kind = MESSAGE_RELEASE, .number = 2, .lowest_unanswered = 2};
	struct request wait = {.kind = MESSAGE_WAIT};
	struct call_id call;
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	release.session = world_session(&w, 1);
	release.handle = world_open(&w, release.session, "/ls/local/x", 1);
	world_acquire(&w, 1, release.session, release.handle, 1);
	wait.session = world_session(&w, 2);
	wait.handle = world_open(&w, wait.session, "/ls/local/x", 1);
	world_acquire(&w, 2, wait.session, wait.handle, 1);
	call = world_send(&w, 2, &wait);
	w.hold = true;
	world_send(&w, 1, &release);
	(void)output_alloc(w.master, OUTPUT_ARENA_MAX_BYTES / 2 + 1);
	world_apply_next(&w);
	assert_null(world_push(&w, 2, MESSAGE_WAIT_ENDED));
	assert_int_equal(world_answer(&w, call)->reply.error, ERROR_RESOURCE_EXHAUSTED);
	assert_true(world_answer(&w, call)->reply.retry_after_ns > 0);
	assert_true(world_call(&w, 2, &wait)->wait.grant.present);
	world_free(&w);
}

/* Property: when more sessions fall silent than an entry marks, further entries mark the others;
 * but none before the time is over in which thousands come back. */
static void marks_in_masses(void **state)
{
	const uint32_t count = 4096 + 10;
	struct entry e = {.kind = ENTRY_SESSION_CREATE,
			  .session_create = {.lease_ns = 12 * NS_PER_S}};
	const struct session *s = NULL;
	struct outcome o;
	struct world w;
	uint32_t marked = 0;

	(void)state;
	world_new(&w);
	for (uint32_t i = 0; i < count; i++)
		cell_apply(w.cell, &e, &o);
	world_begin(&w);
	for (int i = 0; i < 5; i++)
		world_pass(&w, NS_PER_S);
	assert_true(cell_session_after(w.cell, (struct session_id){0})->mark_left_ns < 0);
	for (int i = 0; i < 5; i++)
		world_pass(&w, NS_PER_S);
	while ((s = cell_session_after(w.cell, s == NULL ? (struct session_id){0} : s->id)) != NULL)
		marked += s->mark_left_ns >= 0 ? 1 : 0;
	assert_int_equal(marked, count);
	world_free(&w);
}

/* Property: a longer lease that the log refused is asked for again by whoever wants one next. */
static void refused_raise_comes_again(void **state)
{
	struct world w;
	struct session_id s;

	(void)state;
	world_new_stretching(&w, 1);
	world_begin(&w);
	s = world_session(&w, 1);
	w.hold = true;
	world_send(&w, 2, &(struct request){.kind = MESSAGE_CREATE_SESSION});
	world_apply_next(&w);
	assert_int_equal(w.log_count, 1);
	world_refuse_next(&w, ERROR_RESOURCE_EXHAUSTED);
	assert_true(cell_meta(w.cell)->longest_lease_ns < CELL_SESSION_LEASE_MAX_NS);
	w.hold = false;
	world_pass(&w, NS_PER_S);
	world_send(&w, 1,
		   &(struct request){
			   .kind = MESSAGE_KEEP_ALIVE,
			   .session = s,
			   .keep_alive = {.immediate = true},
		   });
	assert_int_equal(cell_meta(w.cell)->longest_lease_ns, CELL_SESSION_LEASE_MAX_NS);
	world_free(&w);
}

/* Property: now and then the digest of the state is put into the log. */
static void digests(void **state)
{
	struct request set = {.kind = MESSAGE_SET_CONTENTS};
	uint32_t before = 0;
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	set.session = world_session(&w, 1);
	set.handle = world_open(&w, set.session, "/ls/local/x", 1);
	w.hold = true;
	for (uint32_t i = 0; i < MASTER_DIGEST_EVERY && before == 0; i++) {
		w.answer_count = 0;
		world_send(&w, 1, &set);
		world_apply_next(&w);
		before = w.log_count;
	}
	assert_int_equal(before, 1);
	assert_int_equal(world_apply_next(&w).error, ERROR_OK);
	world_free(&w);
}

/* Property: only who queues behind others can wait for company in the log. */
static void who_can_wait(void **state)
{
	static const bool waits[] = {false, false, true};
	struct session_id s;
	struct bytes handle;
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	for (uint64_t i = 0; i < 3; i++) {
		struct request r = {.kind = MESSAGE_ACQUIRE, .number = 2};
		const struct master_output *out;

		s = world_session(&w, i + 1);
		handle = world_open(&w, s, "/ls/local/x", 1);
		r.session = s;
		r.handle = handle;
		r.acquire.mode = WIRE_LOCK_EXCLUSIVE;
		master_request(w.master, &w.at, (struct call_id){1000 + i},
			       (struct stream_id){i + 1}, &r);
		out = master_output(w.master);
		assert_int_equal(out->proposal_count, 1);
		assert_int_equal(master_can_wait(w.master, &out->proposals[0]), waits[i]);
		world_take(&w);
	}
	world_free(&w);
}

/* Property: what another client library says about its process is cut, and never a reason to refuse
 * its session. */
static void long_names_are_cut(void **state)
{
	uint8_t text[WIRE_TEXT_MAX_BYTES];
	struct request create = {.kind = MESSAGE_CREATE_SESSION};
	const struct session *session;
	struct reply *r;
	struct world w;

	(void)state;
	memset(text, 'x', sizeof(text));
	memcpy(text + CELL_TEXT_MAX_BYTES - 1, "\xc3\xa9", 2);
	create.create_session.host = create.create_session.command = (struct bytes){text,
										    sizeof(text)};
	world_new(&w);
	world_begin(&w);
	r = world_call(&w, 1, &create);
	assert_int_equal(r->error, ERROR_OK);
	session = cell_session(w.cell, r->create_session.session);
	assert_int_equal(session->host.size, CELL_TEXT_MAX_BYTES - 1);
	assert_int_equal(session->command.size, CELL_TEXT_MAX_BYTES - 1);
	world_free(&w);
}

/* Property: what this version does not do it refuses, instead of taking it and doing nothing. */
static void nothing_is_only_pretended(void **state)
{
	struct request open = {
		.kind = MESSAGE_OPEN,
		.open = {.path = bytes_of_text("/ls/local/x"),
			 .handle_number = {1},
			 .read = true,
			 .change_acl = true,
			 .create = WIRE_CREATE_MAY},
	};
	struct request set = {.kind = MESSAGE_SET_ACL};
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	set.session = open.session = world_session(&w, 1);
	open.open.acl[1] = bytes_of_text("writers");
	assert_int_equal(world_call(&w, 1, &open)->error, ERROR_INVALID_ARGUMENT);
	assert_null(cell_node_at(w.cell, bytes_of_text("/x")));
	open.open.acl[1] = BYTES_NONE;
	set.handle = world_call(&w, 1, &open)->open.handle;
	assert_int_equal(set.handle.size > 0, true);
	set.set_acl.acl[1] = bytes_of_text("writers");
	assert_int_equal(world_call(&w, 1, &set)->error, ERROR_INVALID_ARGUMENT);
	assert_int_equal(cell_node_at(w.cell, bytes_of_text("/x"))->acl[1].size, 0);
	world_free(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(who_can_wait),
		cmocka_unit_test(sessions),
		cmocka_unit_test(operations_under_way),
		cmocka_unit_test(admission_is_fair),
		cmocka_unit_test(reserve_is_bounded),
		cmocka_unit_test(handles),
		cmocka_unit_test(old_handles_give_back),
		cmocka_unit_test(held_calls),
		cmocka_unit_test(all_who_seek_are_answered),
		cmocka_unit_test(held_calls_go_at_once),
		cmocka_unit_test(places_go_at_once),
		cmocka_unit_test(kept_by_a_crowd),
		cmocka_unit_test(closing_is_cheap_under_load),
		cmocka_unit_test(grants_in_masses),
		cmocka_unit_test(marks_in_masses),
		cmocka_unit_test(refused_raise_comes_again),
		cmocka_unit_test(digests),
		cmocka_unit_test(long_names_are_cut),
		cmocka_unit_test(nothing_is_only_pretended),
	};

	master_free(NULL);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
