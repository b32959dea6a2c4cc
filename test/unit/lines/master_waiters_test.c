/* Who may wait in a line, how its waiters are listed, and how they leave it. */
#include "lines_world.h"

#define SLOT SEMAPHORE "/slot-1"

static void a_waiter_is_replaced_and_withdrawn_by_its_id(void **state)
{
	struct world *w = *state;
	const struct session_id holder = hold(w, SLOT);
	struct request r = offer_request_for(w, SEMAPHORE), other = offer_request_for(w, SEMAPHORE);
	const struct waiter *first, *copy, *neighbour;

	r.offer.waiter = other.offer.waiter = 7;
	first = join_with(w, r);
	copy = join_with(w, r);
	neighbour = join_with(w, other);
	assert_int_equal(first->error, ERROR_CANCELLED);
	assert_int_equal(offered(copy), HELD);
	r.offer.withdraws = true;
	assert_int_equal(offered(join_with(w, r)), 0);
	assert_int_equal(copy->error, ERROR_CANCELLED);
	assert_int_equal(offered(join_with(w, r)), 0);
	leave(w, holder);
	assert_int_equal(offered(neighbour), 1);
}

static void waiters_that_are_gone_get_no_offer(void **state)
{
	struct world *w = *state;
	const struct session_id holder = hold(w, SLOT);
	const struct waiter *closed = join(w, SEMAPHORE), *ended = join(w, SEMAPHORE);
	const struct waiter *healthy = join(w, SEMAPHORE);

	master_stream_closed(w->master, (struct stream_id){closed->stream});
	leave(w, ended->session);
	leave(w, holder);
	assert_false(closed->is_answered);
	assert_int_equal(ended->error, ERROR_SESSION_EXPIRED);
	assert_int_equal(offered(healthy), 1);
}

static void the_end_of_a_mastership_refuses_the_waiters(void **state)
{
	struct world *w = *state;
	const struct waiter *of_slot, *of_job = join(w, QUEUE);

	assert_int_equal(offered(join(w, SEMAPHORE)), 1);
	of_slot = join(w, SEMAPHORE);
	master_end(w->master, &w->at);
	pass_ms(w, 0);
	assert_int_equal(of_slot->error, ERROR_NOT_MASTER);
	assert_int_equal(of_job->error, ERROR_NOT_MASTER);
	assert_int_equal(master_next_tick(w->master, &w->at), TIME_NEVER);
}

static void only_recipes_have_lines(void **state)
{
	struct world *w = *state;
	struct request r = offer_request_for(w, SEMAPHORE);
	const struct waiter *waiter;

	assert_int_equal(join(w, PATH)->error, ERROR_NOT_FOUND);
	assert_int_equal(join(w, "/ls/local")->error, ERROR_NOT_FOUND);
	assert_int_equal(join(w, "/ls/local/missing")->error, ERROR_NOT_FOUND);
	(void)hold(w, SLOT);
	waiter = join(w, SEMAPHORE);
	make_node(w, SEMAPHORE "/slots", "many");
	pass_ms(w, 0);
	assert_int_equal(waiter->error, ERROR_NOT_FOUND);
	assert_int_equal(join_with(w, r)->error, ERROR_NOT_FOUND);
}

static void a_queue_stays_while_workers_wait(void **state)
{
	struct world *w = *state;
	struct request r = {.kind = MESSAGE_DELETE, .session = session_of(w, ADMINISTRATOR)};

	(void)join(w, QUEUE);
	remove_node(w, QUEUE "/batch-00000000000000000001");
	r.handle = open_as(w, ADMINISTRATOR, r.session, QUEUE, 1, HANDLE_WRITE, WIRE_CREATE_NEVER)
			   ->open.handle;
	assert_int_equal(ask(w, ADMINISTRATOR, &r)->error, ERROR_LOCK_HELD);
}

static void rights_are_checked_before_and_after_the_wait(void **state)
{
	struct world *w = *state;
	const struct session_id holder = hold(w, SLOT);
	const struct waiter *waiter = join(w, SEMAPHORE);

	make_node(w, "/ls/local/acl/few", ADMINISTRATOR);
	set_acl(w, QUEUE, "", "few", "");
	assert_int_equal(join(w, QUEUE)->error, ERROR_PERMISSION_DENIED);
	set_acl(w, SEMAPHORE, "few", "", "");
	assert_int_equal(join(w, SEMAPHORE)->error, ERROR_PERMISSION_DENIED);
	leave(w, holder);
	assert_int_equal(waiter->error, ERROR_PERMISSION_DENIED);
}

/* The waiters arrive at the same instant, and listing the first ones must not reorder them. */
static void contenders_lists_the_first_waiters(void **state)
{
	struct world *w = *state;
	const struct session_id holder = hold(w, SLOT);
	const struct waiter *line[LINE_SHOWN_MAX + 8];
	struct request list = {.kind = MESSAGE_CONTENDERS,
			       .session = holder,
			       .contenders.path = bytes_of_text(SEMAPHORE)};

	w->unchecked = true;
	for (uint32_t i = 0; i < LINE_SHOWN_MAX + 8; i++) {
		struct request r = offer_request_for(w, SEMAPHORE);

		r.offer.waited_ns = i * MS;
		r.offer.owner = bytes_of_text("label");
		line[i] = join_with(w, r);
	}
	for (int round = 0; round < 2; round++) {
		const struct reply *r = peek(w, ADMINISTRATOR, &list);

		assert_int_equal(r->error, ERROR_OK);
		assert_int_equal(r->contenders.count, LINE_SHOWN_MAX);
		for (uint32_t i = 0; i < LINE_SHOWN_MAX; i++)
			assert_int_equal(r->contenders.parties[i].session.n, line[i]->session.n);
		assert_true(bytes_equal(r->contenders.parties[0].owner, bytes_of_text("label")));
	}
	leave(w, holder);
	assert_int_equal(offered(line[0]), 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		LINES_TEST(a_waiter_is_replaced_and_withdrawn_by_its_id),
		LINES_TEST(waiters_that_are_gone_get_no_offer),
		LINES_TEST(the_end_of_a_mastership_refuses_the_waiters),
		LINES_TEST(only_recipes_have_lines),
		LINES_TEST(a_queue_stays_while_workers_wait),
		LINES_TEST(rights_are_checked_before_and_after_the_wait),
		LINES_TEST(contenders_lists_the_first_waiters),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
