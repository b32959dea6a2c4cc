/*
 * master: work that is too long for one entry is done in batches. Clients see the same outcome,
 * also if the master changes in the middle.
 */
#include "master_fixture.h"

#include <stdio.h>

#define MANY (CELL_BATCH_MAX + 500)
#define STREAM 1

static struct world world;

static struct result apply_beside(struct world *w, struct entry e)
{
	struct outcome o;

	cell_apply(w->cell, &e, &o);
	master_applied(w->master, &w->at, &e, &o);
	assert_int_equal(o.result.error, ERROR_OK);
	return o.result;
}

static int setup(void **state)
{
	world_new(&world);
	world_begin(&world);
	*state = &world;
	return 0;
}

static int teardown(void **state)
{
	struct world *w = *state;

	assert_null(cell_invariants(w->cell));
	assert_null(master_invariants(w->master));
	world_free(w);
	return 0;
}

static void acquire_beside(struct world *w, struct session_id s, uint64_t instance, uint64_t handle,
			   enum lock_mode mode)
{
	apply_beside(w, (struct entry){.kind = ENTRY_ACQUIRE,
				       .session = s,
				       .acquire = {instance, {handle}, mode}});
}

/* Returns a session with more locks than one batch frees. */
static struct session_id session_with_many_locks(struct world *w)
{
	const struct session_id s = world_session(w, STREAM);

	for (uint64_t i = 1; i <= MANY; i++) {
		char path[32];
		struct entry create = {.kind = ENTRY_NODE_CREATE, .node_create.kind = NODE_FILE};

		snprintf(path, sizeof(path), "/%llu", (unsigned long long)i);
		create.node_create.path = bytes_of_text(path);
		acquire_beside(w, s, apply_beside(w, create).instance, i, LOCK_EXCLUSIVE);
	}
	return s;
}

/* Lets a session take "/l", and many shared waiters queue behind it. Returns the holder's
 * handle. */
static struct bytes lock_with_many_waiters(struct world *w, struct session_id holder)
{
	const struct bytes handle = world_open(w, holder, "/ls/local/l", 1);
	const struct session_id crowd = world_session(w, 0);

	world_acquire(w, STREAM, holder, handle, 0);
	for (uint64_t i = 1; i <= MANY; i++)
		acquire_beside(w, crowd, cell_node_at(w->cell, bytes_of_text("/l"))->instance, i,
			       LOCK_SHARED);
	return handle;
}

/* Sends the request, and applies only its own entry. */
static struct call_id first_batch(struct world *w, uint64_t stream, struct request r)
{
	struct call_id call;

	if (!w->hold)
		world_take(w);
	w->hold = true;
	call = world_send(w, stream, &r);
	world_apply_next(w);
	assert_true(cell_has_unfinished(w->cell));
	assert_null(cell_invariants(w->cell));
	assert_null(master_invariants(w->master));
	return call;
}

static void finish(struct world *w)
{
	w->hold = false;
	world_take(w);
	assert_false(cell_has_unfinished(w->cell));
}

static void a_close_is_answered_when_the_locks_are_free(void **state)
{
	struct world *w = *state;
	const struct request end = {.kind = MESSAGE_END_SESSION,
				    .session = session_with_many_locks(w)};
	const struct call_id call = first_batch(w, STREAM, end);
	struct request open = {.kind = MESSAGE_OPEN,
			       .session = end.session,
			       .open = {bytes_of_text("/ls/local/1"), {MANY + 1}, true}};

	assert_null(world_answer(w, call));
	assert_int_equal(cell_lock_totals(w->cell).held, MANY - CELL_BATCH_MAX);
	assert_int_equal(world_call(w, STREAM, &open)->error, ERROR_SESSION_EXPIRED);
	finish(w);
	assert_int_equal(world_answer(w, call)->reply.error, ERROR_OK);
	assert_true(cell_lock_totals(w->cell).held == 0 && cell_session_count(w->cell) == 0);
}

static void a_close_that_is_sent_again_waits_too(void **state)
{
	struct world *w = *state;
	struct request end = {.kind = MESSAGE_END_SESSION, .session = session_with_many_locks(w)};
	const struct call_id first = first_batch(w, STREAM, end);
	const struct call_id second = world_send(w, 0, &end);

	/* The continuation is in the log before the second close. */
	world_refuse_next(w, ERROR_RESOURCE_EXHAUSTED);
	world_apply_next(w);
	assert_int_equal(world_answer(w, first)->reply.error, ERROR_OK);
	assert_null(world_answer(w, second));
	w->hold = false;
	world_pass(w, NS_PER_S);
	assert_int_equal(world_answer(w, second)->reply.error, ERROR_OK);
	assert_int_equal(cell_session_count(w->cell), 0);
}

static void an_ended_session_does_not_come_back_with_a_new_master(void **state)
{
	struct world *w = *state;
	const struct session_id s = session_with_many_locks(w);
	struct request close = {.kind = MESSAGE_END_SESSION, .session = s};

	first_batch(w, 0, (struct request){.kind = MESSAGE_END_SESSION_OF, .end_session_of = {s}});
	assert_non_null(world_push(w, STREAM, MESSAGE_SESSION_ENDED));
	world_lose_log(w);
	world_fail_over(w);
	assert_int_equal(world_answer(w, world_keep_alive(w, 2, s))->reply.error,
			 ERROR_SESSION_EXPIRED);
	assert_int_equal(world_call(w, 2, &close)->error, ERROR_SESSION_EXPIRED);
	finish(w);
	assert_true(cell_lock_totals(w->cell).held == 0 && cell_session_count(w->cell) == 0);
}

/* A new master visits its sessions in batches, and the continuation may be faster. */
static void a_session_is_finished_before_the_new_master_has_visited_it(void **state)
{
	struct world *w = *state;
	struct request end = {.kind = MESSAGE_END_SESSION};
	struct session_id holder = world_session(w, 0);
	uint64_t instance;

	world_acquire(w, 0, holder, world_open(w, holder, "/ls/local/l", 1), 0);
	instance = cell_node_at(w->cell, bytes_of_text("/l"))->instance;
	for (uint32_t i = 0; i < 3000; i++)
		apply_beside(w, (struct entry){.kind = ENTRY_SESSION_CREATE,
					       .session_create.lease_ns = 12 * NS_PER_S});
	end.session = world_session(w, 0);
	for (uint64_t i = 1; i <= MANY; i++)
		acquire_beside(w, end.session, instance, i, LOCK_SHARED);
	first_batch(w, 0, end);
	world_lose_log(w);
	world_fail_over(w);
	finish(w);
	assert_null(cell_session(w->cell, end.session));
	assert_int_equal(cell_lock_totals(w->cell).waiters, 0);
}

static void shared_waiters_get_one_token_in_batches(void **state)
{
	struct world *w = *state;
	struct request release = {.kind = MESSAGE_RELEASE, .session = world_session(w, STREAM)};
	const struct lock *l;
	uint64_t token;

	release.handle = lock_with_many_waiters(w, release.session);
	assert_int_equal(world_answer(w, first_batch(w, STREAM, release))->reply.error, ERROR_OK);
	l = cell_node_at(w->cell, bytes_of_text("/l"))->lock;
	token = l->period.n;
	assert_int_equal(l->holder_count, CELL_BATCH_MAX);
	finish(w);
	assert_true(l->holder_count == MANY && l->period.n == token);
	for (uint32_t i = 0; i < MANY; i++)
		assert_int_equal(lock_holder_at(l, i)->handle.n, i + 1);
}

static void a_deleted_node_is_gone_before_its_waiters(void **state)
{
	struct world *w = *state;
	struct request delete = {.kind = MESSAGE_DELETE, .session = world_session(w, STREAM)};

	delete.handle = lock_with_many_waiters(w, delete.session);
	assert_int_equal(world_answer(w, first_batch(w, STREAM, delete))->reply.error, ERROR_OK);
	assert_null(cell_node_at(w->cell, bytes_of_text("/l")));
	assert_true(cell_node_count(w->cell) == 1 && cell_locked_after(w->cell, 0) == NULL);
	assert_int_equal(cell_lock_totals(w->cell).waiters, MANY - CELL_BATCH_MAX);
	finish(w);
	assert_int_equal(cell_lock_totals(w->cell).waiters, 0);
}

static void a_backup_with_unfinished_work_is_restored(void **state)
{
	struct world *w = *state;
	struct request delete = {.kind = MESSAGE_DELETE, .session = world_session(w, STREAM)};
	const struct request end = {.kind = MESSAGE_END_SESSION,
				    .session = session_with_many_locks(w)};

	delete.handle = lock_with_many_waiters(w, delete.session);
	first_batch(w, STREAM, delete);
	world_lose_log(w);
	first_batch(w, STREAM, end);
	master_end(w->master, &w->at);
	cell_become_successor(w->cell, &(struct cell_genesis){.name = bytes_of_text("local")},
			      (struct revision){0}, (struct epoch){0});
	assert_true(!cell_has_unfinished(w->cell) && cell_session_count(w->cell) == 0);
	assert_int_equal(cell_node_count(w->cell), 1 + MANY);
}

static void many_waits_for_one_ticket_are_answered_by_ticks(void **state)
{
	struct world *w = *state;
	const struct session_id holder = world_session(w, 0), waiter = world_session(w, 0);
	struct request release = {.kind = MESSAGE_RELEASE,
				  .session = holder,
				  .handle = world_open(w, holder, "/ls/local/l", 1)};
	struct request wait = {.kind = MESSAGE_WAIT,
			       .session = waiter,
			       .handle = world_open(w, waiter, "/ls/local/l", 1)};
	struct call_id calls[MASTER_WAITS_AT_ONCE + 5], *late = calls + MASTER_WAITS_AT_ONCE;

	world_acquire(w, 0, holder, release.handle, 0);
	world_acquire(w, 0, waiter, wait.handle, 0);
	for (uint32_t i = 0; i < MASTER_WAITS_AT_ONCE + 5; i++)
		calls[i] = world_send(w, 0, &wait);
	world_call(w, 0, &release);
	assert_null(world_answer(w, late[0]));
	master_call_gone(w->master, late[0]);
	master_call_gone(w->master, late[3]);
	assert_null(master_invariants(w->master));
	world_pass(w, 0);
	for (const struct call_id *c = calls; c < late + 5; c++) {
		if (c == &late[0] || c == &late[3])
			assert_null(world_answer(w, *c));
		else
			assert_true(world_answer(w, *c)->reply.wait.grant.present);
	}
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		CASE(a_close_is_answered_when_the_locks_are_free),
		CASE(a_close_that_is_sent_again_waits_too),
		CASE(an_ended_session_does_not_come_back_with_a_new_master),
		CASE(a_session_is_finished_before_the_new_master_has_visited_it),
		CASE(shared_waiters_get_one_token_in_batches),
		CASE(a_deleted_node_is_gone_before_its_waiters),
		CASE(a_backup_with_unfinished_work_is_restored),
		CASE(many_waits_for_one_ticket_are_answered_by_ticks),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
