/* An Open that also acquires, and a Close that also deletes (master/requests/open_lock.h). */
#include "master_fixture.h"

#define PATH "/ls/local/key"

static struct world w;
static struct session_id a, b;

static int new_cell(void **state)
{
	world_new(&w);
	world_begin(&w);
	a = world_session(&w, 1);
	b = world_session(&w, 2);
	return 0;
}

static int cell_end(void **state)
{
	assert_null(cell_invariants(w.cell));
	world_free(&w);
	return 0;
}

static const struct node *node(void)
{
	return cell_node_at(w.cell, bytes_of_text("/key"));
}

static uint64_t revision(void)
{
	return cell_meta(w.cell)->revision.n;
}

static struct request lock_request(struct session_id s, uint64_t number)
{
	return (struct request){
		.kind = MESSAGE_OPEN,
		.session = s,
		.number = number,
		.lowest_unanswered = 1,
		.open = {.path = bytes_of_text(PATH),
			 .handle_number = {number},
			 .write = true,
			 .create = WIRE_CREATE_MAY,
			 .ephemeral = true,
			 .acquires = true,
			 .acquire = {.mode = WIRE_LOCK_EXCLUSIVE, .lock_delay_ns = 30 * NS_PER_S}},
	};
}

static struct reply *lock(struct session_id s, uint64_t number)
{
	struct request r = lock_request(s, number);
	struct reply *reply = world_call(&w, 0, &r);

	assert_int_equal(reply->error, ERROR_OK);
	return reply;
}

static void unlock(struct session_id s, const struct reply *locked)
{
	struct request r = {.kind = MESSAGE_CLOSE, .session = s, .handle = locked->open.handle};

	(void)world_send(&w, 0, &r);
}

static void log_resume(void)
{
	w.hold = false;
	world_take(&w);
}

/* Property: each acquire and each release is one entry, also under contention. */
static void one_entry_each(void **state)
{
	const uint64_t before = revision();
	const struct reply *first = lock(a, 1), *second = lock(b, 1);

	assert_true(first->open.grant.present && second->open.ticket != 0);
	unlock(a, first);
	assert_int_equal(node()->lock->holders[0].session.n, b.n);
	unlock(b, second);
	assert_null(node());
	assert_int_equal(revision(), before + 4);
	assert_int_equal(lock(a, 2)->open.grant.fencing_token, before + 5);
}

/* Property: a failed try leaves no keeper, so the node goes with its holder. */
static void failed_try(void **state)
{
	const struct reply *held = lock(a, 1);
	struct request r = lock_request(b, 1);

	r.open.acquire.try_only = true;
	assert_int_equal(world_call(&w, 0, &r)->error, ERROR_BUSY);
	unlock(a, held);
	assert_null(node());
	assert_int_equal(world_call(&w, 0, &r)->error, ERROR_BUSY); /* the stored result */
}

/* Property: a repeated request gets the same grant and a usable handle, from any master. */
static void repeated(void **state)
{
	const uint64_t token = lock(a, 1)->open.grant.fencing_token;
	const struct reply *again;

	world_fail_over(&w);
	again = lock(a, 1);
	assert_int_equal(again->open.grant.fencing_token, token);
	unlock(a, again);
	assert_null(node());
}

/* Property: a request right behind the release that deletes the node creates it again. */
static void behind_release(void **state)
{
	const struct reply *held = lock(a, 1);
	struct request r = lock_request(b, 1);
	struct call_id call;

	w.hold = true;
	unlock(a, held);
	call = world_send(&w, 0, &r);
	log_resume();
	assert_true(world_answer(&w, call)->reply.open.created);
	assert_int_equal(node()->lock->holders[0].session.n, b.n);
}

/* Property: the last close does not delete a node during its lock-delay. */
static void lock_delay_keeps_node(void **state)
{
	struct world_client alive = {.session = b, .stream = 2};
	const struct reply *waiting;

	(void)lock(a, 1);
	waiting = lock(b, 1);
	world_pass_with(&w, &alive, 20 * NS_PER_S);
	unlock(b, waiting);
	assert_true(node()->lock->delay_ns > 0);
	world_pass_with(&w, &alive, 30 * NS_PER_S);
	assert_null(node());
}

/* Property: a persistent node is locked as it is, and stays. */
static void persistent_node(void **state)
{
	const struct reply *held;

	(void)world_open(&w, b, PATH, 1);
	held = lock(a, 1);
	assert_true(held->open.grant.present);
	unlock(a, held);
	assert_false(lock_is_in_use(node()->lock));
}

static void create_beside_master(enum node_kind kind, const char *writers)
{
	struct entry e = {.kind = ENTRY_NODE_CREATE,
			  .node_create = {.path = bytes_of_text("/key"), .kind = kind}};
	struct outcome outcome;

	e.node_create.acl[ACL_WRITE] = bytes_of_text(writers);
	cell_apply(w.cell, &e, &outcome);
	assert_true(outcome.result.created);
}

/* Property: a node with another ACL, which appeared after the master's check, is not locked. */
static void unchecked_acl(void **state)
{
	struct request r = lock_request(a, 1);

	w.hold = true;
	(void)world_send(&w, 0, &r);
	create_beside_master(NODE_FILE, "others");
	log_resume();
	assert_null(node()->lock);
}

/* Property: a refusal is not final while an earlier copy of the request is undecided. */
static void refusal_beside_copy(void **state)
{
	struct request r = lock_request(a, 1);

	r.open.kind = WIRE_NODE_FILE;
	w.hold = true;
	(void)world_send(&w, 0, &r);
	create_beside_master(NODE_DIRECTORY, "");
	assert_int_equal(world_call(&w, 0, &r)->error, ERROR_UNAVAILABLE);
	log_resume();
	assert_int_equal(world_call(&w, 0, &r)->error, ERROR_IS_DIRECTORY);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(one_entry_each, new_cell, cell_end),
		cmocka_unit_test_setup_teardown(failed_try, new_cell, cell_end),
		cmocka_unit_test_setup_teardown(repeated, new_cell, cell_end),
		cmocka_unit_test_setup_teardown(behind_release, new_cell, cell_end),
		cmocka_unit_test_setup_teardown(lock_delay_keeps_node, new_cell, cell_end),
		cmocka_unit_test_setup_teardown(persistent_node, new_cell, cell_end),
		cmocka_unit_test_setup_teardown(unchecked_acl, new_cell, cell_end),
		cmocka_unit_test_setup_teardown(refusal_beside_copy, new_cell, cell_end),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
