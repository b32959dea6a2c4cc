/* ReportDeath ends only the caller's own sessions, and keeps the lock-delay by default. */
#include "lock_scene.h"

static struct request report_of(const struct world *w, struct session_id session, bool skips)
{
	static uint8_t id[WIRE_CELL_ID_BYTES];

	master_cell_id(cell_meta(w->cell), id);
	return (struct request){.kind = MESSAGE_REPORT_DEATH,
				.principal = bytes_of_text(USER),
				.cell_id = {id, sizeof(id)},
				.report_death = {.session = session, .skip_lock_delay = skips}};
}

static void assert_reported(const struct reply *r, bool ended)
{
	assert_int_equal(r->error, ERROR_OK);
	assert_int_equal(r->report_death.ended, ended);
}

static void check_takeover(bool skips)
{
	struct world *w = scene_new();
	struct client holder = client_new(w, USER), waiter = client_new(w, USER);
	struct request r = {.kind = MESSAGE_ACQUIRE,
			    .session = holder.session,
			    .acquire = {.mode = WIRE_LOCK_EXCLUSIVE, .lock_delay_ns = NS_PER_S}};
	const struct lock *lock;

	r.handle =
		open_as(w, USER, r.session, PATH, 1, HANDLE_WRITE, WIRE_CREATE_NEVER)->open.handle;
	assert_true(ask(w, USER, &r)->acquire.grant.present);
	take(w, &waiter, PATH, false);
	lock = cell_node_at(w->cell, bytes_of_text("/l"))->lock;
	world_fail_over(w);
	r = report_of(w, holder.session, skips);
	assert_reported(ask(w, USER, &r), true);
	/* A later report cannot shorten a lock-delay that has begun. */
	r = report_of(w, holder.session, true);
	assert_reported(ask(w, USER, &r), false);
	if (!skips) {
		world_pass(w, NS_PER_S - 1);
		assert_int_equal(lock->holder_count, 0);
		world_pass(w, NS_PER_S / 10);
	}
	assert_int_equal(lock->holder_count, 1);
	assert_int_equal(lock->holders[0].session.n, waiter.session.n);
	r = (struct request){.kind = MESSAGE_HISTORY, .history.path = bytes_of_text(PATH)};
	assert_int_equal(peek(w, USER, &r)->history.holds[1].end, WIRE_HOLD_DIED);
	world_collect(w);
	scene_free(w);
}

static void the_lock_delay_is_kept_unless_it_is_skipped(void **state)
{
	check_takeover(false);
	check_takeover(true);
}

static void other_principals_and_cells_are_refused(void **state)
{
	struct world *w = scene_new();
	struct request r = report_of(w, session_of(w, USER), false);

	assert_int_equal(ask(w, ADMINISTRATOR, &r)->error, ERROR_PERMISSION_DENIED);
	r.cell_id.size--;
	assert_int_equal(ask(w, USER, &r)->error, ERROR_WRONG_CELL);
	r.cell_id = bytes_of_text("0123456789abcdef");
	assert_int_equal(ask(w, USER, &r)->error, ERROR_WRONG_CELL);
	r.cell_id = BYTES_NONE;
	assert_int_equal(ask(w, USER, &r)->error, ERROR_INVALID_ARGUMENT);
	assert_non_null(cell_session(w->cell, r.report_death.session));
	scene_free(w);
}

static void check_nonce(uint64_t own, uint64_t reported, enum error error, bool ends)
{
	struct world *w = scene_new();
	struct request r = {.kind = MESSAGE_CREATE_SESSION, .create_session.nonce = own};
	const struct session_id session = ask(w, USER, &r)->create_session.session;

	world_fail_over(w);
	r = report_of(w, session, true);
	r.report_death.nonce = reported;
	assert_int_equal(ask(w, USER, &r)->error, error);
	assert_int_equal(cell_session(w->cell, session) == NULL, ends);
	scene_free(w);
}

static void a_report_must_repeat_the_stored_nonce(void **state)
{
	check_nonce(7, 7, ERROR_OK, true);
	check_nonce(7, 8, ERROR_OK, false);
	check_nonce(7, 0, ERROR_INVALID_ARGUMENT, false);
	check_nonce(0, 7, ERROR_INVALID_ARGUMENT, false);
}

static void concurrent_reports_succeed_despite_a_full_log(void **state)
{
	struct world *w = scene_new();
	struct request r = report_of(w, session_of(w, USER), false);
	struct call_id first, second;

	w->hold = true;
	first = world_send(w, 0, &r);
	second = world_send(w, 0, &r);
	world_refuse_next(w, ERROR_RESOURCE_EXHAUSTED);
	assert_null(world_answer(w, first));
	w->hold = false;
	world_take(w);
	world_pass(w, NS_PER_S);
	assert_reported(&world_answer(w, second)->reply, true);
	assert_reported(&world_answer(w, first)->reply, false);
	scene_free(w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_lock_delay_is_kept_unless_it_is_skipped),
		cmocka_unit_test(other_principals_and_cells_are_refused),
		cmocka_unit_test(a_report_must_repeat_the_stored_nonce),
		cmocka_unit_test(concurrent_reports_succeed_despite_a_full_log),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
