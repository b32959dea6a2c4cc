/* The master's history and deadlocks: pages and rights. */
#include "lock_scene.h"

#include <stdio.h>
#include <stdlib.h>

static const struct reply *history(struct world *w, const char *principal, uint64_t before,
				   uint32_t limit)
{
	return peek(w, principal,
		    &(struct request){.kind = MESSAGE_HISTORY,
				      .history = {.path = bytes_of_text(PATH),
						  .before = before,
						  .limit = limit}});
}

static void pages_have_each_hold_once(void **state)
{
	struct world *w = scene_new();
	struct client holder;
	uint64_t before = 0, token = UINT64_MAX;
	uint32_t count = 0;

	for (int i = 0; i < 70; i++)
		hold_and_leave(w, PATH);
	holder = client_new(w, USER);
	take(w, &holder, PATH, false);
	do {
		const struct reply *r = history(w, USER, before, 7);

		assert_int_equal(r->history.count, before == 0 ? 8 : 7);
		for (uint32_t i = 0; i < r->history.count; i++, count++) {
			assert_int_equal(r->history.holds[i].end,
					 count == 0 ? WIRE_HOLD_RUNNING : WIRE_HOLD_SESSION_CLOSED);
			assert_true(r->history.holds[i].who.fencing_token < token);
			token = r->history.holds[i].who.fencing_token;
		}
		before = r->history.next;
	} while (before != 0);
	assert_int_equal(count, 71);
	world_collect(w);
	scene_free(w);
}

static void a_user_sees_no_hold_of_an_earlier_node(void **state)
{
	struct world *w = scene_new();
	const struct wire_multi_op op = {.kind = WIRE_MULTI_DELETE, .path = bytes_of_text(PATH)};
	struct request r = {.kind = MESSAGE_MULTI, .multi = {1, &op}};

	hold_and_leave(w, PATH);
	r.session = session_of(w, ADMINISTRATOR);
	assert_int_equal(ask(w, ADMINISTRATOR, &r)->error, ERROR_OK);
	make_node(w, PATH, "");
	hold_and_leave(w, PATH);
	assert_int_equal(history(w, ADMINISTRATOR, 0, 0)->history.count, 2);
	assert_int_equal(history(w, USER, 0, 0)->history.count, 1);
	assert_int_equal(history(w, USER, 0, 0)->history.total_holds, 0);
	world_collect(w);
	scene_free(w);
}

/* Holds an ephemeral lock at PATH. An empty name of an ACL is inherited. */
static void hold_ephemeral(struct world *w, const char *acl)
{
	struct entry e = {.kind = ENTRY_NODE_CREATE,
			  .session = session_of(w, ADMINISTRATOR),
			  .wall_unix_ms = w->at.wall_unix_ms += 10,
			  .node_create = {.path = bytes_of_text("/l"),
					  .kind = NODE_FILE,
					  .ephemeral = true,
					  .acl = {bytes_of_text(acl), bytes_of_text(acl)},
					  .acquires = true,
					  .acquire.mode = LOCK_EXCLUSIVE}};
	struct outcome o;

	cell_apply(w->cell, &e, &o);
	assert_true(o.result.created);
	e = (struct entry){.kind = ENTRY_CLOSE,
			   .session = e.session,
			   .keep = {.instance = o.result.instance, .reaps = true}};
	cell_apply(w->cell, &e, &o);
}

static void a_user_sees_earlier_ephemeral_nodes_unless_they_were_private(void **state)
{
	struct world *w = scene_new();
	const struct wire_multi_op op = {.kind = WIRE_MULTI_DELETE, .path = bytes_of_text(PATH)};
	struct request r = {.kind = MESSAGE_MULTI, .multi = {1, &op}};
	int64_t public_unix_ms;

	r.session = session_of(w, ADMINISTRATOR);
	assert_int_equal(ask(w, ADMINISTRATOR, &r)->error, ERROR_OK);
	make_node(w, "/ls/local/acl/few", ADMINISTRATOR);
	hold_ephemeral(w, "few");
	assert_int_equal(history(w, USER, 0, 0)->error, ERROR_PERMISSION_DENIED);
	world_collect(w);
	hold_ephemeral(w, "");
	hold_ephemeral(w, "few");
	hold_ephemeral(w, "");
	public_unix_ms = w->at.wall_unix_ms;
	hold_ephemeral(w, "");
	assert_int_equal(history(w, ADMINISTRATOR, 0, 0)->history.count, 5);
	assert_int_equal(history(w, USER, 0, 0)->history.count, 3);
	assert_int_equal(history(w, USER, 0, 0)->history.complete_after_unix_ms, public_unix_ms);
	world_collect(w);
	set_acl(w, "/ls/local", "few", "few", "few");
	assert_int_equal(history(w, USER, 0, 0)->error, ERROR_PERMISSION_DENIED);
	world_collect(w);
	scene_free(w);
}

static void a_revocation_keeps_its_reason_when_it_is_proposed_again(void **state)
{
	struct world *w = scene_new();
	struct client holder = client_new(w, USER);
	struct request r = {.kind = MESSAGE_REVOKE_LOCK,
			    .principal = bytes_of_text(ADMINISTRATOR),
			    .revoke_lock = {.path = bytes_of_text(PATH),
					    .reason = bytes_of_text("why")}};

	take(w, &holder, PATH, false);
	w->hold = true;
	world_send(w, 0, &r);
	world_refuse_next(w, ERROR_RESOURCE_EXHAUSTED);
	w->hold = false;
	world_pass(w, NS_PER_S);
	assert_true(bytes_equal(history(w, USER, 0, 0)->history.holds[0].reason,
				bytes_of_text(ADMINISTRATOR " revoked it: why")));
	world_collect(w);
	scene_free(w);
}

/* An operator revokes a lock with the most holders again and again, while the log takes nothing. */
static void the_reasons_of_many_revocations_fit_into_the_output(void **state)
{
	struct world *w = scene_new();
	struct entry e = {
		.kind = ENTRY_ACQUIRE,
		.session = session_of(w, USER),
		.acquire = {.instance = cell_node_at(w->cell, bytes_of_text("/l"))->instance,
			    .mode = LOCK_SHARED}};
	uint8_t why[WIRE_NAME_MAX_BYTES];
	struct request r = {.kind = MESSAGE_REVOKE_LOCK,
			    .principal = bytes_of_text(ADMINISTRATOR),
			    .revoke_lock = {.path = bytes_of_text(PATH),
					    .reason = {why, sizeof(why)}}};
	const struct master_output *out;
	struct outcome outcome;
	uint32_t with_reason = 0;

	memset(why, 'x', sizeof(why));
	for (e.acquire.handle.n = 1; e.acquire.handle.n <= CELL_HOLDERS_MAX; e.acquire.handle.n++)
		cell_apply(w->cell, &e, &outcome);
	for (int round = 0; round < 600; round++) {
		master_request(w->master, &w->at, (struct call_id){w->next_call++},
			       (struct stream_id){0}, &r);
		out = master_output(w->master);
		for (uint32_t i = 0; i < out->proposal_count; i++)
			master_proposal_refused(w->master, &w->at, &out->proposals[i],
						ERROR_RESOURCE_EXHAUSTED);
		master_output_done(w->master);
	}
	w->at.now_ns += NS_PER_S;
	master_tick(w->master, &w->at);
	out = master_output(w->master);
	for (uint32_t i = 0; i < out->proposal_count; i++)
		with_reason += out->proposals[i].kind == ENTRY_REVOKE &&
			       out->proposals[i].revoke.reason.size > sizeof(why);
	assert_true(with_reason >= 3 * (CELL_HOLDERS_MAX - 1));
	master_output_done(w->master);
	scene_free(w);
}

static void an_idle_cell_forgets_too(void **state)
{
	struct world *w = scene_new();
	struct request r = {.kind = MESSAGE_SET_HISTORY_LIMITS};

	r.set_history_limits.limits.age_ms = HISTORY_AGE_MIN_MS - 1;
	assert_int_equal(ask(w, ADMINISTRATOR, &r)->error, ERROR_INVALID_ARGUMENT);
	r.set_history_limits.limits.age_ms = HISTORY_AGE_MIN_MS;
	assert_int_equal(ask(w, ADMINISTRATOR, &r)->error, ERROR_OK);
	hold_and_leave(w, PATH);
	assert_int_equal(cell_history_totals(w->cell).holds, 1);
	w->at.wall_unix_ms += 2 * HISTORY_AGE_MIN_MS;
	world_pass(w, MASTER_MARK_EVERY_NS);
	assert_int_equal(cell_history_totals(w->cell).holds, 0);
	scene_free(w);
}

/* No time passes here. However many requests there are, the master has one batch under way. */
static void an_erasure_goes_on_at_once_and_says_when_it_is_over(void **state)
{
	struct world *w = scene_new();
	struct request r = {.kind = MESSAGE_SET_HISTORY_LIMITS,
			    .principal = bytes_of_text(ADMINISTRATOR),
			    .set_history_limits.has_holds = true};
	const struct session_id s = session_of(w, USER);
	struct call_id first;

	for (int i = 0; i < 10000; i++) {
		char path[16];
		const int size = snprintf(path, sizeof(path), "/%d", i);
		const struct bytes name = {(uint8_t *)path, (size_t)size};
		const struct multi_op ops[] = {
			{.kind = MULTI_CREATE, .path = name, .node_kind = NODE_FILE},
			{.kind = MULTI_ACQUIRE, .path = name, .mode = LOCK_EXCLUSIVE},
			{.kind = MULTI_DELETE, .path = name},
		};
		struct outcome outcome;

		cell_apply(w->cell,
			   &(struct entry){.kind = ENTRY_MULTI, .session = s, .multi = {3, ops}},
			   &outcome);
	}
	assert_int_equal(cell_history_totals(w->cell).holds, 10000);
	w->hold = true;
	first = world_send(w, 0, &r);
	world_send(w, 0, &r);
	world_apply_next(w);
	world_apply_next(w);
	assert_true(world_answer(w, first)->reply.set_history_limits.more);
	assert_int_equal(w->log_count, 1);
	w->hold = false;
	world_take(w);
	assert_int_equal(cell_history_totals(w->cell).holds, 0);
	assert_false(world_call(w, 0, &r)->set_history_limits.more);
	scene_free(w);
}

static void a_refusal_names_no_lock_that_the_caller_may_not_see(void **state)
{
	struct world *w = scene_new();
	struct client user = client_new(w, USER), first = client_new(w, ADMINISTRATOR),
		      second = client_new(w, ADMINISTRATOR);
	struct request r = {.kind = MESSAGE_ACQUIRE,
			    .principal = bytes_of_text(USER),
			    .session = user.session,
			    .acquire = {.mode = WIRE_LOCK_EXCLUSIVE, .refuse_deadlock = true}};
	const struct reply *answer;
	struct outcome outcome;
	char expected[256];
	struct entry e;

	make_node(w, "/ls/local/own", "");
	make_node(w, "/ls/local/secret", "");
	make_node(w, "/ls/local/acl/few", ADMINISTRATOR);
	set_acl(w, "/ls/local/secret", "few", "few", "few");
	take(w, &user, "/ls/local/own", true);
	take(w, &first, PATH, true);
	take(w, &second, "/ls/local/secret", true);
	take(w, &first, "/ls/local/secret", true);
	take(w, &second, "/ls/local/own", true);
	r.handle = open_as(w, USER, user.session, PATH, 9, HANDLE_WRITE, WIRE_CREATE_NEVER)
			   ->open.handle;
	master_request(w->master, &w->at, (struct call_id){w->next_call++}, (struct stream_id){0},
		       &r);
	e = master_output(w->master)->proposals[0];
	master_output_done(w->master);
	cell_apply(w->cell, &e, &outcome);
	master_applied(w->master, &w->at, &e, &outcome);
	answer = &master_output(w->master)->replies[0].reply;
	snprintf(expected, sizeof(expected),
		 "a deadlock: you would wait for " PATH " behind session %llu, which waits for "
		 "another lock behind session %llu, which waits for /ls/local/own behind you",
		 (unsigned long long)first.session.n, (unsigned long long)second.session.n);
	assert_int_equal(answer->error, ERROR_DEADLOCK);
	assert_int_equal(answer->message.size, strlen(expected));
	assert_memory_equal(answer->message.data, expected, strlen(expected));
	world_collect(w);
	scene_free(w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(pages_have_each_hold_once),
		cmocka_unit_test(a_user_sees_no_hold_of_an_earlier_node),
		cmocka_unit_test(a_user_sees_earlier_ephemeral_nodes_unless_they_were_private),
		cmocka_unit_test(a_revocation_keeps_its_reason_when_it_is_proposed_again),
		cmocka_unit_test(the_reasons_of_many_revocations_fit_into_the_output),
		cmocka_unit_test(an_idle_cell_forgets_too),
		cmocka_unit_test(an_erasure_goes_on_at_once_and_says_when_it_is_over),
		cmocka_unit_test(a_refusal_names_no_lock_that_the_caller_may_not_see),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
