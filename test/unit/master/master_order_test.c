/* A request that names the change before it takes effect only after that one. */
#include "master_fixture.h"

/* A session that holds the lock of a file, by its request 1. Entries wait in the log. */
struct scene {
	struct world w;
	struct session_id session;
	struct bytes file, lock;
};

static void scene_begin(struct scene *s)
{
	world_new(&s->w);
	world_begin(&s->w);
	s->session = world_session(&s->w, 1);
	s->file = world_open(&s->w, s->session, "/ls/local/file", 1);
	s->lock = world_open(&s->w, s->session, "/ls/local/lock", 2);
	(void)world_acquire(&s->w, 1, s->session, s->lock, 1);
	s->w.hold = true;
}

static struct call_id change(struct scene *s, enum message_kind kind, uint64_t number,
			     uint64_t after)
{
	struct request r = {.kind = kind, .session = s->session, .number = number, .after = after};

	r.lowest_unanswered = 2;
	if (kind == MESSAGE_OPEN) {
		r.open.path = bytes_of_text("/ls/local/file");
		r.open.handle_number.n = 3;
		r.open.create = WIRE_CREATE_MAY;
	} else {
		r.handle = kind == MESSAGE_SET_CONTENTS ? s->file : s->lock;
	}
	return world_send(&s->w, 1, &r);
}

static enum error result_of(struct scene *s, struct call_id call)
{
	while (s->w.log_count > 0)
		(void)world_apply_next(&s->w);
	return world_answer(&s->w, call)->reply.error;
}

static bool is_held(const struct scene *s)
{
	const struct lock *lock = cell_node_at(s->w.cell, bytes_of_text("/lock"))->lock;

	return lock != NULL && lock->holder_count > 0;
}

/* The stream may refuse a request, which the master then never sees. */
static void a_request_behind_a_missing_one_is_refused(void **state)
{
	struct scene s;

	scene_begin(&s);
	(void)change(&s, MESSAGE_SET_CONTENTS, 2, 0);
	assert_int_equal(result_of(&s, change(&s, MESSAGE_RELEASE, 4, 3)), ERROR_UNAVAILABLE);
	assert_int_equal(result_of(&s, change(&s, MESSAGE_CLOSE, 0, 4)), ERROR_UNAVAILABLE);
	assert_true(is_held(&s));
	world_free(&s.w);
}

/* Rights may have changed when the request comes again, after its answer was lost. */
static void a_request_behind_a_refusal_that_may_not_last_is_refused(void **state)
{
	struct scene s;

	scene_begin(&s);
	assert_int_equal(result_of(&s, change(&s, MESSAGE_SET_ACL, 2, 0)), ERROR_PERMISSION_DENIED);
	assert_int_equal(result_of(&s, change(&s, MESSAGE_RELEASE, 3, 2)), ERROR_UNAVAILABLE);
	assert_int_equal(result_of(&s, change(&s, MESSAGE_RELEASE, 3, 0)), ERROR_OK);
	world_free(&s.w);
}

static void an_entry_behind_one_that_the_log_refuses_changes_nothing(void **state)
{
	static const enum message_kind kinds[] = {MESSAGE_RELEASE, MESSAGE_CLOSE};

	for (int i = 0; i < 2; i++) {
		const uint64_t number = kinds[i] == MESSAGE_RELEASE ? 4 : 0;
		struct call_id write, end;
		struct scene s;

		scene_begin(&s);
		write = change(&s, MESSAGE_SET_CONTENTS, 2, 0);
		/* This one needs no entry, so the next entry has to name the write. */
		(void)change(&s, MESSAGE_OPEN, 3, 2);
		end = change(&s, kinds[i], number, 3);
		world_refuse_next(&s.w, ERROR_RESOURCE_EXHAUSTED);
		assert_int_equal(result_of(&s, write), ERROR_RESOURCE_EXHAUSTED);
		assert_int_equal(result_of(&s, end), ERROR_UNAVAILABLE);
		assert_true(is_held(&s));
		write = change(&s, MESSAGE_SET_CONTENTS, 2, 0);
		assert_int_equal(result_of(&s, change(&s, kinds[i], number, 2)), ERROR_OK);
		assert_int_equal(result_of(&s, write), ERROR_OK);
		assert_false(is_held(&s));
		world_free(&s.w);
	}
}

/* A client that does not ask for ordering expects no such refusal. */
static void entries_name_nothing_unless_the_client_does(void **state)
{
	struct call_id release;
	struct scene s;

	scene_begin(&s);
	(void)change(&s, MESSAGE_SET_CONTENTS, 2, 0);
	release = change(&s, MESSAGE_RELEASE, 3, 0);
	world_refuse_next(&s.w, ERROR_RESOURCE_EXHAUSTED);
	assert_int_equal(result_of(&s, release), ERROR_OK);
	world_free(&s.w);
}

/* A client may give up after RESOURCE_EXHAUSTED, and tells its caller that nothing happened. */
static void a_repetition_of_an_undecided_change_is_not_refused_for_room(void **state)
{
	struct call_id again;
	struct scene s;

	scene_begin(&s);
	(void)change(&s, MESSAGE_SET_CONTENTS, 2, 0);
	again = change(&s, MESSAGE_SET_CONTENTS, 2, 0);
	(void)world_apply_next(&s.w);
	world_refuse_next(&s.w, ERROR_RESOURCE_EXHAUSTED);
	assert_int_equal(result_of(&s, again), ERROR_UNAVAILABLE);
	assert_int_equal(result_of(&s, change(&s, MESSAGE_SET_CONTENTS, 2, 0)), ERROR_OK);
	world_free(&s.w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_request_behind_a_missing_one_is_refused),
		cmocka_unit_test(a_request_behind_a_refusal_that_may_not_last_is_refused),
		cmocka_unit_test(an_entry_behind_one_that_the_log_refuses_changes_nothing),
		cmocka_unit_test(a_repetition_of_an_undecided_change_is_not_refused_for_room),
		cmocka_unit_test(entries_name_nothing_unless_the_client_does),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
