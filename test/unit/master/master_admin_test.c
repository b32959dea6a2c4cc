/*
 * What operators ask: lists in pages that have an end, of a part of the tree or all of it; and
 * what they end.
 */
#include "master_fixture.h"

#include <stdio.h>

static struct reply *list_locks(struct world *w, const char *path, uint64_t after, uint32_t limit,
				bool all)
{
	struct request r = {
		.kind = MESSAGE_LIST_LOCKS,
		.list_locks = {.after = after, .limit = limit, .all = all},
	};

	if (path != NULL)
		r.list_locks.path = bytes_of_text(path);
	return world_call(w, 0, &r);
}

/* Property: however many locks are elsewhere, one call for all locks looks at a bounded number, and
 * the next ones find the rest. */
static void long_lists_take_turns(void **state)
{
	struct request acquire = {.kind = MESSAGE_ACQUIRE, .acquire.mode = WIRE_LOCK_EXCLUSIVE};
	uint64_t after = 0;
	uint32_t found = 0, calls = 0;
	char path[32];
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	acquire.session = world_session(&w, 0);
	for (uint64_t i = 1; i <= 5000; i++) {
		w.answer_count = 0;
		snprintf(path, sizeof(path), "/ls/local/%s%d", i < 5000 ? "n" : "last", (int)i);
		acquire.handle = world_open(&w, acquire.session, path, i);
		assert_int_equal(world_call(&w, 0, &acquire)->error, ERROR_OK);
	}
	do {
		const struct reply *a = list_locks(&w, "/ls/local/last5000", after, 0, true);

		found += a->list_locks.count;
		after = a->list_locks.next;
		calls++;
	} while (after != 0);
	assert_int_equal(found, 1);
	assert_int_equal(calls, 2);
	world_free(&w);
}

/* Property: a path means the node itself and what is below it, and no name that begins alike. */
static void locks_below_a_path(void **state)
{
	static const char *const names[] = {"/ls/local/d/a", "/ls/local/d/b", "/ls/local/da",
					    "/ls/local/e"};
	struct request mkdir = {
		.kind = MESSAGE_OPEN,
		.open =
			{
				.path = bytes_of_text("/ls/local/d"),
				.handle_number = {99},
				.kind = WIRE_NODE_DIRECTORY,
				.create = WIRE_CREATE_MAY,
			},
	};
	struct session_id s;
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	mkdir.session = s = world_session(&w, 1);
	assert_int_equal(world_call(&w, 1, &mkdir)->error, ERROR_OK);
	for (uint64_t i = 0; i < 4; i++)
		world_acquire(&w, 1, s, world_open(&w, s, names[i], i + 1), i + 1);
	assert_int_equal(list_locks(&w, NULL, 0, 0, false)->list_locks.count, 4);
	assert_int_equal(list_locks(&w, "/ls/local", 0, 1000, false)->list_locks.count, 4);
	assert_int_equal(list_locks(&w, "/ls/local/d", 0, 0, false)->list_locks.count, 2);
	assert_int_equal(list_locks(&w, "/ls/local/d/a", 0, 0, false)->list_locks.count, 1);
	assert_int_equal(list_locks(&w, "/ls/local/nothing/of/it", 0, 0, false)->list_locks.count,
			 0);
	assert_int_equal(list_locks(&w, "/ls/other", 0, 0, false)->error, ERROR_WRONG_CELL);
	assert_int_equal(list_locks(&w, "no path", 0, 0, false)->error, ERROR_INVALID_PATH);
	world_free(&w);
}

/* Property: a free lock is listed when all are asked for; a page ends where its limit says, and
 * the next begins there. */
static void pages_of_locks(void **state)
{
	struct request release = {.kind = MESSAGE_RELEASE, .number = 4, .lowest_unanswered = 4};
	struct session_id s;
	struct world w;
	struct reply *r;

	(void)state;
	world_new(&w);
	world_begin(&w);
	release.session = s = world_session(&w, 1);
	for (uint64_t i = 1; i <= 3; i++) {
		char path[32];

		snprintf(path, sizeof(path), "/ls/local/f%u", (unsigned)i);
		release.handle = world_open(&w, s, path, i);
		world_acquire(&w, 1, s, release.handle, i);
	}
	world_call(&w, 1, &release);
	assert_int_equal(list_locks(&w, NULL, 0, 0, false)->list_locks.count, 2);
	r = list_locks(&w, NULL, 0, 2, true);
	assert_int_equal(r->list_locks.count, 2);
	assert_true(r->list_locks.next != 0);
	r = list_locks(&w, NULL, r->list_locks.next, 2, true);
	assert_int_equal(r->list_locks.count, 1);
	assert_int_equal(r->list_locks.locks[0].mode, WIRE_LOCK_FREE);
	assert_int_equal(r->list_locks.next, 0);
	world_free(&w);
}

/* Property: a page ends too when it has become large, however few locks it holds. */
static void pages_of_large_locks(void **state)
{
	static uint8_t text[CELL_TEXT_MAX_BYTES];
	struct entry e = {
		.kind = ENTRY_SESSION_CREATE,
		.session_create = {.host = {text, sizeof(text)}, .command = {text, sizeof(text)}},
	};
	struct outcome o;
	struct session_id s;
	struct world w;
	struct reply *r;
	uint32_t count;

	(void)state;
	memset(text, 'x', sizeof(text));
	world_new(&w);
	cell_apply(w.cell, &e, &o);
	s = o.result.session;
	for (int name = 'a'; name <= 'f'; name++) {
		char path[] = {'/', name, 0};

		e = (struct entry){.kind = ENTRY_NODE_CREATE, .session = s};
		e.node_create.path = bytes_of_text(path);
		e.node_create.kind = NODE_FILE;
		cell_apply(w.cell, &e, &o);
		e = (struct entry){.kind = ENTRY_ACQUIRE, .session = s};
		e.acquire.instance = o.result.instance;
		e.acquire.mode = LOCK_SHARED;
		for (e.acquire.handle.n = 1; e.acquire.handle.n <= 300; e.acquire.handle.n++)
			cell_apply(w.cell, &e, &o);
	}
	world_begin(&w);
	r = list_locks(&w, NULL, 0, 0, false);
	count = r->list_locks.count;
	assert_in_range(count, 1, 5);
	assert_int_equal(r->list_locks.locks[0].holder_count, 256);
	assert_int_equal(list_locks(&w, NULL, r->list_locks.next, 0, false)->list_locks.count,
			 6 - count);
	world_free(&w);
}

static void pages_of_sessions(void **state)
{
	struct request r = {.kind = MESSAGE_LIST_SESSIONS, .list_sessions = {.limit = 2}};
	struct world w;
	struct reply *a;

	(void)state;
	world_new(&w);
	world_begin(&w);
	for (uint64_t i = 1; i <= 3; i++)
		world_session(&w, i);
	a = world_call(&w, 0, &r);
	assert_int_equal(a->list_sessions.count, 2);
	r.list_sessions.after = a->list_sessions.next;
	a = world_call(&w, 0, &r);
	assert_int_equal(a->list_sessions.count, 1);
	assert_int_equal(a->list_sessions.next, 0);
	r.list_sessions = (__typeof__(r.list_sessions)){.limit = 100000};
	assert_int_equal(world_call(&w, 0, &r)->list_sessions.count, 3);
	/* One that is about to end has nothing left. */
	w.hold = true;
	world_pass(&w, 3600 * NS_PER_S);
	assert_int_equal(world_call(&w, 0, &r)->list_sessions.count, 3);
	world_free(&w);
}

/* Property: of a command that an earlier `chubby lock` sent with its arguments, the program's name
 * is stored and shown; of one that is stored with them, the name is shown. */
static void arguments_stay_unseen(void **state)
{
	static const struct {
		const char *sent, *want;
	} rows[] = {
		{"chubby lock: sh -c dump --password=x", "chubby lock: sh"},
		{"chubby lock: sh", "chubby lock: sh"},
		{"chubby lock", "chubby lock"},
		{"chubby lock: ", "chubby lock: "},
		{"chubby lock -- sh -c asked", "chubby lock -- sh -c asked"},
		{"my chubby lock: a b", "my chubby lock: a b"},
		{"", ""},
	};
	struct request r = {.kind = MESSAGE_LIST_SESSIONS};
	struct request create = {.kind = MESSAGE_CREATE_SESSION};
	struct entry e = {.kind = ENTRY_SESSION_CREATE};
	struct outcome o;
	struct world w;

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct bytes sent = bytes_of_text(rows[i].sent), want = bytes_of_text(rows[i].want);
		const struct wire_session_status *listed;
		struct session_id made;

		world_new(&w);
		e.session_create.command = sent;
		cell_apply(w.cell, &e, &o);
		world_begin(&w);
		create.create_session.command = sent;
		made = world_call(&w, 1, &create)->create_session.session;
		assert_true(bytes_equal(cell_session(w.cell, made)->command, want));
		listed = world_call(&w, 0, &r)->list_sessions.sessions;
		assert_true(bytes_equal(listed[0].command, want));
		assert_true(bytes_equal(listed[1].command, want));
		world_free(&w);
	}
}

/* Property: revoke takes what the named session holds and leaves the others their holds; without a
 * name it takes all; what nobody holds is no error, what is not there is one. */
static void revoke_by_session(void **state)
{
	struct request r = {.kind = MESSAGE_REVOKE_LOCK};
	struct request acquire = {
		.kind = MESSAGE_ACQUIRE,
		.number = 1,
		.lowest_unanswered = 1,
		.acquire = {.mode = WIRE_LOCK_SHARED},
	};
	struct session_id s[3];
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	for (uint64_t i = 0; i < 3; i++) {
		acquire.session = s[i] = world_session(&w, i + 1);
		acquire.handle = world_open(&w, s[i], "/ls/local/x", 1);
		assert_true(world_call(&w, 1, &acquire)->acquire.grant.present);
	}
	r.revoke_lock.path = bytes_of_text("/ls/local/x");
	r.revoke_lock.session = s[1];
	assert_int_equal(world_call(&w, 0, &r)->revoke_lock.revoked, 1);
	assert_int_equal(cell_node_at(w.cell, bytes_of_text("/x"))->lock->holder_count, 2);
	assert_int_equal(world_call(&w, 0, &r)->revoke_lock.revoked, 0);
	r.revoke_lock.session.n = 0;
	assert_int_equal(world_call(&w, 0, &r)->revoke_lock.revoked, 2);
	r.revoke_lock.path = bytes_of_text("/ls/local/y");
	assert_int_equal(world_call(&w, 0, &r)->error, ERROR_NOT_FOUND);
	r.revoke_lock.path = bytes_of_text("/ls/other/x");
	assert_int_equal(world_call(&w, 0, &r)->error, ERROR_WRONG_CELL);
	world_free(&w);
}

/* Property: a session that an operator ends while the log has word of its return ends all the
 * same, once. */
static void ended_while_unmarked(void **state)
{
	struct request r = {.kind = MESSAGE_END_SESSION_OF};
	struct session_id s;
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	r.end_session_of.session = s = world_session(&w, 1);
	for (int i = 0; i < 9 && cell_session(w.cell, s)->mark_left_ns < 0; i++)
		world_pass(&w, NS_PER_S);
	assert_true(cell_session(w.cell, s)->mark_left_ns >= 0);
	w.hold = true;
	world_keep_alive(&w, 1, s);
	world_send(&w, 0, &r);
	w.hold = false;
	world_take(&w);
	assert_null(cell_session(w.cell, s));
	assert_non_null(world_push(&w, 1, MESSAGE_SESSION_ENDED));
	assert_int_equal(world_call(&w, 0, &r)->error, ERROR_NOT_FOUND);
	world_free(&w);
}

/* Property: a revocation that names a revision takes no later grant, however often it is sent, and
 * a copy of it that waits beside the first one is no error. */
static void revoke_sent_again(void **state)
{
	struct request r = {.kind = MESSAGE_REVOKE_LOCK};
	struct request acquire = {.kind = MESSAGE_ACQUIRE, .acquire.mode = WIRE_LOCK_EXCLUSIVE};
	struct call_id first, second;
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	for (uint64_t i = 1; i <= 2; i++) {
		acquire.session = world_session(&w, i);
		acquire.handle = world_open(&w, acquire.session, "/ls/local/x", 1);
		assert_int_equal(world_call(&w, i, &acquire)->acquire.grant.present, i == 1);
	}
	r.revoke_lock.path = bytes_of_text("/ls/local/x");
	r.revoke_lock.granted_until = cell_meta(w.cell)->revision.n;
	w.hold = true;
	first = world_send(&w, 0, &r);
	second = world_send(&w, 0, &r);
	w.hold = false;
	world_take(&w);
	assert_int_equal(world_answer(&w, first)->reply.revoke_lock.revoked, 1);
	assert_int_equal(world_answer(&w, second)->reply.error, ERROR_OK);
	assert_int_equal(world_answer(&w, second)->reply.revoke_lock.revoked, 0);
	world_fail_over(&w);
	assert_int_equal(world_call(&w, 0, &r)->revoke_lock.revoked, 0);
	assert_int_equal(cell_node_at(w.cell, bytes_of_text("/x"))->lock->holders[0].session.n,
			 acquire.session.n);
	world_free(&w);
}

/* Property: the reply covers a lease that is stretched after the request arrived, and
 * one that a former master granted. */
static void replies_bound_the_lease(void **state)
{
	struct request revoke = {.kind = MESSAGE_REVOKE_LOCK};
	struct request end = {.kind = MESSAGE_END_SESSION_OF};
	struct request create = {.kind = MESSAGE_CREATE_SESSION};
	struct request acquire = {.kind = MESSAGE_ACQUIRE, .acquire.mode = WIRE_LOCK_EXCLUSIVE};
	struct call_id call;
	struct world w;

	(void)state;
	world_new_stretching(&w, 2);
	world_begin(&w);
	acquire.session = end.end_session_of.session = world_session(&w, 1);
	acquire.handle = world_open(&w, acquire.session, "/ls/local/x", 1);
	assert_true(world_call(&w, 1, &acquire)->acquire.grant.present);
	world_session(&w, 2);
	w.hold = true;
	world_send(&w, 3, &create);
	world_apply_next(&w); /* The third session makes the master propose longer leases. */
	revoke.revoke_lock.path = bytes_of_text("/ls/local/x");
	call = world_send(&w, 0, &revoke);
	w.hold = false;
	world_take(&w);
	assert_int_equal(world_answer(&w, call)->reply.revoke_lock.lease_left_ns, 60 * NS_PER_S);
	assert_int_equal(world_call(&w, 0, &revoke)->revoke_lock.lease_left_ns, 0);
	world_fail_over(&w);
	assert_int_equal(world_call(&w, 0, &end)->end_session_of.lease_left_ns, 60 * NS_PER_S);
	world_free(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(long_lists_take_turns), cmocka_unit_test(locks_below_a_path),
		cmocka_unit_test(pages_of_locks),        cmocka_unit_test(pages_of_large_locks),
		cmocka_unit_test(arguments_stay_unseen), cmocka_unit_test(pages_of_sessions),
		cmocka_unit_test(revoke_by_session),     cmocka_unit_test(ended_while_unmarked),
		cmocka_unit_test(revoke_sent_again),     cmocka_unit_test(replies_bound_the_lease),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
