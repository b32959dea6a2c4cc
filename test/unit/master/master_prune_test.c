/* Prune, and Delete with handle_if_unused, delete only unused files (master/requests/prune.h). */
#include "master_fixture.h"

#define PATH "/ls/local/key"

static struct world w;
static struct session_id s;
static uint64_t number;

static const struct node *node(void)
{
	return cell_node_at(w.cell, bytes_of_text("/key"));
}

/* Applies an entry that overtakes those which the master has proposed. */
static void overtake(struct entry e)
{
	struct outcome o;

	e.session = s;
	cell_apply(w.cell, &e, &o);
	assert_int_equal(o.result.error, ERROR_OK);
}

static void lock(void)
{
	overtake((struct entry){
		.kind = ENTRY_ACQUIRE,
		.acquire = {node()->instance, {99}, LOCK_EXCLUSIVE, .lock_delay_ns = NS_PER_S}});
}

static void lock_and_release(void)
{
	lock();
	overtake((struct entry){.kind = ENTRY_RELEASE, .release = {node()->instance, {99}}});
}

static void make_unused_lock(void)
{
	overtake((struct entry){.kind = ENTRY_NODE_CREATE,
				.node_create = {bytes_of_text("/key"), NODE_FILE}});
	lock_and_release();
}

static void cell_begin(void)
{
	world_new(&w);
	world_begin(&w);
	s = world_session(&w, 1);
	number = 0;
	make_unused_lock();
}

static void cell_end(void)
{
	assert_null(cell_invariants(w.cell));
	world_free(&w);
}

static struct call_id send_prune(bool ignore_older_sessions)
{
	return world_send(
		&w, 0,
		&(struct request){.kind = MESSAGE_PRUNE,
				  .prune = {.path = bytes_of_text("/ls/local"),
					    .ignore_older_sessions = ignore_older_sessions}});
}

static struct call_id send_delete(struct bytes handle, uint64_t request_number)
{
	return world_send(&w, 0,
			  &(struct request){.kind = MESSAGE_DELETE,
					    .session = s,
					    .number = request_number,
					    .lowest_unanswered = 1,
					    .delete_node.handle_if_unused = handle});
}

static struct call_id send_open(void)
{
	number++;
	return world_send(&w, 0,
			  &(struct request){.kind = MESSAGE_OPEN,
					    .session = s,
					    .number = number,
					    .lowest_unanswered = 1,
					    .open = {.path = bytes_of_text(PATH),
						     .handle_number = {number},
						     .write = true,
						     .create = WIRE_CREATE_MAY}});
}

static const struct reply *finish(struct call_id call)
{
	w.hold = false;
	world_take(&w);
	return &world_answer(&w, call)->reply;
}

static void close_handle(struct bytes handle)
{
	world_call(&w, 0, &(struct request){.kind = MESSAGE_CLOSE, .session = s, .handle = handle});
}

static void expect(struct call_id prune, enum prune_verdict verdict)
{
	const struct reply *r = finish(prune);

	assert_int_equal(r->error, ERROR_OK);
	for (enum prune_verdict v = PRUNE_REMOVED; v < PRUNE_VERDICTS; v++)
		assert_int_equal(r->prune.batch.counts[v], v == verdict);
	assert_int_equal(node() == NULL, verdict == PRUNE_REMOVED);
}

static void write_contents(void)
{
	overtake((struct entry){.kind = ENTRY_NODE_WRITE,
				.node_write = {node()->instance, 0, bytes_of_text("x")}});
}

static void change_parents_acl(void)
{
	overtake((struct entry){
		.kind = ENTRY_NODE_SET_ACL,
		.node_set_acl = {node()->parent, 0, {[ACL_CHANGE] = bytes_of_text("few")}}});
}

static void begin_lock_delay(void)
{
	lock();
	overtake((struct entry){.kind = ENTRY_REVOKE,
				.revoke = {node()->instance, node()->lock->holders[0].grant}});
}

static void guards_hold_when_the_entry_is_applied(void **state)
{
	static const struct {
		void (*happen)(void);
		enum prune_verdict later;
	} cases[] = {{lock, PRUNE_IN_USE},
		     {lock_and_release, PRUNE_REMOVED},
		     {begin_lock_delay, PRUNE_IN_USE},
		     {write_contents, PRUNE_DATA},
		     {change_parents_acl, PRUNE_OWN_ACL}};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct call_id call;
		struct bytes handle;

		cell_begin();
		w.hold = true;
		call = send_prune(false);
		cases[i].happen();
		expect(call, PRUNE_IN_USE);
		expect(send_prune(false), cases[i].later);
		cell_end();

		cell_begin();
		handle = finish(send_open())->open.handle;
		w.hold = true;
		call = send_delete(handle, ++number);
		cases[i].happen();
		assert_int_equal(finish(call)->error, ERROR_GUARD_FAILED);
		assert_non_null(node());
		cell_end();
	}
}

static void no_open_gets_a_handle_of_a_pruned_node(void **state)
{
	struct call_id prune, open;
	struct bytes handle;

	cell_begin();
	w.hold = true;
	prune = send_prune(false);
	assert_int_equal(finish(send_open())->error, ERROR_UNAVAILABLE);
	expect(prune, PRUNE_REMOVED);

	w.hold = true;
	open = send_open();
	make_unused_lock();
	expect(send_prune(false), PRUNE_OPEN);
	handle = finish(open)->open.handle;
	expect(send_prune(false), PRUNE_OPEN);
	close_handle(handle);
	expect(send_prune(false), PRUNE_REMOVED);
	cell_end();
}

static void a_refused_entry_blocks_no_open(void **state)
{
	cell_begin();
	w.hold = true;
	send_prune(false);
	world_refuse_next(&w, ERROR_RESOURCE_EXHAUSTED);
	assert_int_equal(finish(send_open())->error, ERROR_OK);
	cell_end();
}

static void a_new_master_assumes_handles_of_older_sessions(void **state)
{
	cell_begin();
	send_open();
	world_fail_over(&w);
	expect(send_prune(false), PRUNE_MAYBE_OPEN);
	expect(send_prune(true), PRUNE_REMOVED);
	make_unused_lock();
	expect(send_prune(false), PRUNE_REMOVED);
	make_unused_lock();
	world_fail_over(&w);
	world_call(&w, 0, &(struct request){.kind = MESSAGE_END_SESSION, .session = s});
	expect(send_prune(false), PRUNE_REMOVED);
	cell_end();
}

static void a_delete_ignores_only_its_own_handle_and_counts_once(void **state)
{
	struct request both = {.kind = MESSAGE_DELETE};
	struct bytes own, other;

	cell_begin();
	own = finish(send_open())->open.handle;
	other = finish(send_open())->open.handle;
	assert_int_equal(finish(send_delete(own, ++number))->error, ERROR_GUARD_FAILED);
	close_handle(other);
	both.session = s;
	both.handle = both.delete_node.handle_if_unused = own;
	assert_int_equal(world_call(&w, 0, &both)->error, ERROR_INVALID_ARGUMENT);
	w.hold = true;
	send_delete(own, ++number);
	assert_int_equal(finish(send_delete(own, number))->error, ERROR_UNAVAILABLE);
	assert_int_equal(finish(send_delete(own, number))->error, ERROR_OK);
	assert_null(node());
	cell_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(guards_hold_when_the_entry_is_applied),
		cmocka_unit_test(no_open_gets_a_handle_of_a_pruned_node),
		cmocka_unit_test(a_refused_entry_blocks_no_open),
		cmocka_unit_test(a_new_master_assumes_handles_of_older_sessions),
		cmocka_unit_test(a_delete_ignores_only_its_own_handle_and_counts_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
