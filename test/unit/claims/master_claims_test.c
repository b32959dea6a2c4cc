/* The master's handling of claims: their clock, held calls, expiry, rights and audit records. */
#include "claims_world.h"

#include <stdio.h>

static void expect_end_after(struct world *w, int64_t ns, int64_t slack_ns)
{
	run_for(w, ns);
	assert_int_equal(cell_claim_count(w->cell), 1);
	run_for(w, slack_ns);
	assert_int_equal(cell_claim_count(w->cell), 0);
}

static uint64_t revision(const struct world *w)
{
	return cell_meta(w->cell)->revision.n;
}

static void the_clock_is_slowed_by_the_drift_bound(void **state)
{
	const struct claim_clock c = {.began_ms = 500, .began_session_ns = 7, .drift_ppm = 10000};

	assert_int_equal(claim_clock_reaches(&c, 100500), 7 + 101 * NS_PER_S);
	assert_int_equal(claim_clock_ms(&c, 7 + 101 * NS_PER_S), 100500);
	assert_int_equal(claim_clock_ms(&c, 6 + 101 * NS_PER_S), 100499);
}

static void each_request_is_one_entry_and_may_be_repeated(void **state)
{
	struct world *w = *state;
	const uint64_t before = revision(w);
	struct request r = request_of(MESSAGE_CLAIM, "a");
	const struct reply *first, *again;

	r.claim.ephemeral = true;
	first = world_call(w, 0, &r);
	again = world_call(w, 0, &r);
	assert_true(first->claim.grant.present && !first->claim.already_held);
	assert_int_equal(first->claim.left_ns, LIFE_NS);
	assert_true(again->claim.already_held);
	assert_int_equal(again->claim.grant.fencing_token, first->claim.grant.fencing_token);
	assert_true(done(w, MESSAGE_UNCLAIM, "a")->unclaim.released);
	assert_null(cell_node_at(w->cell, bytes_of_text("/lock")));
	assert_false(done(w, MESSAGE_UNCLAIM, "a")->unclaim.released);
	expect(w, start(w, MESSAGE_EXTEND, "a"), ERROR_LOCK_LOST);
	run_for(w, LIFE_NS);
	assert_int_equal(revision(w), before + 5);
}

static void rounding_does_not_shorten_a_life(void **state)
{
	struct world *w = *state;
	uint64_t before;

	run_for(w, NS_PER_MS - 1);
	done(w, MESSAGE_CLAIM, "a");
	before = revision(w);
	expect_end_after(w, LIFE_NS, STEP_NS);
	assert_int_equal(revision(w) - before, LIFE_NS / NS_PER_S);
}

static void a_failover_adds_at_most_a_second(void **state)
{
	struct world *w = *state;

	done(w, MESSAGE_CLAIM, "a");
	for (int i = 0; i < 3; i++) {
		run_for(w, 4900 * NS_PER_MS);
		w->at.wall_unix_ms += 3600000;
		world_fail_over(w);
	}
	expect_end_after(w, LIFE_NS - 14700 * NS_PER_MS, 3 * NS_PER_S);
}

static void an_extension_beats_a_proposed_expiry(void **state)
{
	struct world *w = *state;
	struct call_id extension;

	done(w, MESSAGE_CLAIM, "a");
	run_for(w, LIFE_NS);
	w->hold = true;
	extension = start(w, MESSAGE_EXTEND, "a");
	run_for(w, NS_PER_S);
	assert_int_equal(w->log_count, 2);
	w->hold = false;
	world_take(w);
	assert_int_equal(expect(w, extension, ERROR_OK)->claim.held_ns, NS_PER_S);
	assert_int_equal(expect(w, extension, ERROR_OK)->claim.left_ns, LIFE_NS - NS_PER_S);
	expect_end_after(w, LIFE_NS - NS_PER_S, 2 * STEP_NS);
}

static void entries_that_the_log_refuses_are_repeated(void **state)
{
	struct world *w = *state;
	struct call_id release;

	done(w, MESSAGE_CLAIM, "a");
	w->hold = true;
	release = start(w, MESSAGE_UNCLAIM, "a");
	run_for(w, LIFE_NS);
	while (w->log_count > 0)
		world_refuse_next(w, ERROR_RESOURCE_EXHAUSTED);
	expect(w, release, ERROR_UNAVAILABLE);
	w->hold = false;
	expect_end_after(w, 0, NS_PER_S);
}

static void a_waiter_keeps_its_place_and_collects_by_repeating(void **state)
{
	struct world *w = *state;
	struct call_id first, second;

	done(w, MESSAGE_CLAIM, "holder");
	for (int i = 0; i < 4; i++) {
		first = start(w, MESSAGE_CLAIM, "first");
		run_for(w, WIRE_CLAIM_WAIT_MAX_NS - 1);
		assert_null(world_answer(w, first));
		run_for(w, 1);
		assert_false(expect(w, first, ERROR_OK)->claim.grant.present);
	}
	second = start(w, MESSAGE_CLAIM, "second");
	first = start(w, MESSAGE_CLAIM, "first");
	done(w, MESSAGE_UNCLAIM, "holder");
	run_for(w, 0);
	assert_false(expect(w, first, ERROR_OK)->claim.grant.present);
	first = start(w, MESSAGE_CLAIM, "first");
	assert_true(expect(w, first, ERROR_OK)->claim.grant.present);
	assert_false(expect(w, first, ERROR_OK)->claim.already_held);
	assert_int_equal(expect(w, first, ERROR_OK)->claim.left_ns, LIFE_NS);
	assert_null(world_answer(w, second));
}

static void an_abandoned_call_does_not_get_a_full_life(void **state)
{
	struct world *w = *state;

	done(w, MESSAGE_CLAIM, "holder");
	start(w, MESSAGE_CLAIM, "abandoned");
	done(w, MESSAGE_UNCLAIM, "holder");
	expect_end_after(w, CLAIM_WAIT_MS * NS_PER_MS, STEP_NS);
}

static void a_refused_extension_ends_the_held_call_but_not_the_wait(void **state)
{
	struct world *w = *state;
	struct call_id held;

	done(w, MESSAGE_CLAIM, "holder");
	held = start(w, MESSAGE_CLAIM, "a");
	expect(w, start(w, MESSAGE_EXTEND, "a"), ERROR_LOCK_LOST);
	run_for(w, 0);
	assert_false(expect(w, held, ERROR_OK)->claim.grant.present);
	assert_int_equal(cell_claim_count(w->cell), 2);
}

static void held_calls_are_limited_and_always_end(void **state)
{
	struct world *w = *state;
	struct call_id calls[CLAIM_HELD_CALLS_MAX];

	done(w, MESSAGE_CLAIM, "holder");
	for (int i = 0; i < CLAIM_HELD_CALLS_MAX; i++)
		calls[i] = start(w, MESSAGE_CLAIM, "a");
	expect(w, start(w, MESSAGE_CLAIM, "a"), ERROR_UNAVAILABLE);
	assert_true(done(w, MESSAGE_UNCLAIM, "a")->unclaim.released);
	master_call_gone(w->master, calls[0]);
	run_for(w, 0);
	assert_null(world_answer(w, calls[0]));
	for (int i = 1; i < CLAIM_HELD_CALLS_MAX; i++)
		expect(w, calls[i], ERROR_CANCELLED);

	calls[0] = start(w, MESSAGE_CLAIM, "b");
	world_fail_over(w);
	expect(w, calls[0], ERROR_NOT_MASTER);
	calls[0] = start(w, MESSAGE_CLAIM, "b");
	master_stream_closed(w->master, (struct stream_id){1});
	run_for(w, WIRE_CLAIM_WAIT_MAX_NS);
	assert_null(world_answer(w, calls[0]));
}

static void bad_requests_are_refused(void **state)
{
	struct world *w = *state;
	struct request r = request_of(MESSAGE_CLAIM, "a");

	expect(w, start(w, MESSAGE_CLAIM, ""), ERROR_INVALID_ARGUMENT);
	r.claim.life_ns = WIRE_CLAIM_LIFE_MIN_NS - 1;
	assert_int_equal(world_call(w, 0, &r)->error, ERROR_INVALID_ARGUMENT);
	r.claim.life_ns = WIRE_CLAIM_LIFE_MAX_NS + 1;
	assert_int_equal(world_call(w, 0, &r)->error, ERROR_INVALID_ARGUMENT);
	r.claim.life_ns = WIRE_CLAIM_LIFE_MAX_NS;
	assert_int_equal(world_call(w, 0, &r)->claim.left_ns, WIRE_CLAIM_LIFE_MAX_NS);
	r.claim.mode = WIRE_LOCK_SHARED;
	assert_int_equal(world_call(w, 0, &r)->error, ERROR_INVALID_ARGUMENT);
	r.claim.path = bytes_of_text("/ls/local/missing/lock");
	assert_int_equal(world_call(w, 0, &r)->error, ERROR_NOT_FOUND);
	r.claim.path = bytes_of_text("/ls/local/acl/operate");
	assert_int_equal(world_call(w, 0, &r)->error, ERROR_PERMISSION_DENIED);
}

static void only_the_owner_releases_even_without_the_right(void **state)
{
	struct world *w = *state;
	struct request r = request_of(MESSAGE_UNCLAIM, "a");

	done(w, MESSAGE_CLAIM, "a");
	assert_false(ask(w, OTHER, &r)->unclaim.released);
	r.claim.realm = bytes_of_text("realm");
	assert_false(ask(w, USER, &r)->unclaim.released);
	set_acl(w, PATH, "administer", "administer", "administer");
	expect(w, start(w, MESSAGE_CLAIM, "a"), ERROR_PERMISSION_DENIED);
	expect(w, start(w, MESSAGE_EXTEND, "a"), ERROR_PERMISSION_DENIED);
	assert_true(done(w, MESSAGE_UNCLAIM, "a")->unclaim.released);
}

static void only_operators_can_use_the_number_of_a_claim(void **state)
{
	struct world *w = *state;
	struct request r = {.kind = MESSAGE_LIST_SESSIONS};
	struct wire_session_status listed;

	done(w, MESSAGE_CLAIM, "a");
	run_for(w, NS_PER_S);
	listed = ask(w, ADMINISTRATOR, &r)->list_sessions.sessions[0];
	assert_true(listed.claim);
	assert_int_equal(listed.left_ns, LIFE_NS - NS_PER_S);
	world_fail_over(w);
	for (enum message_kind kind = MESSAGE_FIND_MASTER; kind <= MESSAGE_MULTI; kind++) {
		r = (struct request){.kind = kind, .session = listed.session};
		if (method_of(kind)->in_session || method_of(kind)->may_be_in_session)
			assert_int_equal(ask(w, USER, &r)->error, ERROR_SESSION_EXPIRED);
	}
	r = (struct request){.kind = MESSAGE_END_SESSION_OF, .end_session_of = {listed.session}};
	assert_int_equal(ask(w, ADMINISTRATOR, &r)->error, ERROR_OK);
	expect(w, start(w, MESSAGE_EXTEND, "a"), ERROR_LOCK_LOST);
}

static void a_mass_expiry_proceeds_in_batches(void **state)
{
	struct world *w = *state;
	const uint32_t count = 2500;

	w->unchecked = true;
	for (uint32_t i = 0; i < count; i++) {
		struct request r = request_of(MESSAGE_CLAIM, "a");
		char path[32];

		snprintf(path, sizeof(path), PATH "%u", i);
		r.claim.path = bytes_of_text(path);
		assert_true(world_call(w, 0, &r)->claim.grant.present);
		w->answer_count = 0;
	}
	run_for(w, LIFE_NS);
	w->hold = true;
	run_for(w, NS_PER_S);
	assert_int_equal(w->log_count, 1);
	world_apply_next(w);
	assert_in_range(cell_claim_count(w->cell), count / 2, count - 1);
	run_for(w, STEP_NS);
	assert_int_equal(w->log_count, 0);
	w->hold = false;
	run_for(w, 2 * NS_PER_S);
	assert_int_equal(cell_claim_count(w->cell), 0);
}

static void a_flood_of_new_claims_starves_nobody(void **state)
{
	struct world *w = *state;
	struct request other = request_of(MESSAGE_CLAIM, "a");

	done(w, MESSAGE_CLAIM, "a");
	w->hold = true;
	for (uint32_t i = 0; i < MASTER_PENDING_OF_ONE_MAX / 2; i++) {
		assert_null(world_answer(w, start(w, MESSAGE_CLAIM, "new")));
		world_lose_log(w);
	}
	expect(w, start(w, MESSAGE_CLAIM, "new"), ERROR_UNAVAILABLE);
	w->hold = false;
	other.claim.try_only = true;
	assert_int_equal(ask(w, OTHER, &other)->error, ERROR_BUSY);
	done(w, MESSAGE_EXTEND, "a");
}

static void a_principal_has_a_limit(void **state)
{
	struct world *w = *state;
	struct request r = request_of(MESSAGE_CLAIM, "");
	char id[16];

	r.claim.mode = WIRE_LOCK_SHARED;
	for (uint32_t i = 0; i <= CLAIMS_OF_ONE_MAX; i++) {
		snprintf(id, sizeof(id), "%u", i);
		r.claim.id = bytes_of_text(id);
		assert_int_equal(world_call(w, 0, &r)->error,
				 i < CLAIMS_OF_ONE_MAX ? ERROR_OK : ERROR_RESOURCE_EXHAUSTED);
		w->answer_count = 0;
	}
	assert_int_equal(ask(w, OTHER, &r)->error, ERROR_OK);
	done(w, MESSAGE_EXTEND, "0");
}

static void only_a_new_hold_causes_an_event(void **state)
{
	struct world *w = *state;
	struct request watch = {.kind = MESSAGE_WATCH,
				.principal = bytes_of_text(USER),
				.watch = {.path = bytes_of_text(PATH),
					  .event_mask = 1u << WIRE_EVENT_LOCK_ACQUIRED}};

	make_node(w, PATH, "");
	for (int attempt = 0; attempt < 2; attempt++) {
		const struct call_id call = world_send(w, 0, &watch);

		done(w, MESSAGE_CLAIM, "a");
		run_for(w, NS_PER_S);
		if (attempt == 0)
			assert_int_equal(expect(w, call, ERROR_OK)->watch.event_count, 1);
		else
			assert_null(world_answer(w, call));
	}
}

static void record(void *context, const struct master_audit_record *d)
{
	fprintf(context, "%s(%.*s) ", d->action, (int)d->detail.size, (const char *)d->detail.data);
}

static void the_audit_log_omits_ids_and_repeated_waits(void **state)
{
	struct world *w = *state;
	char text[256];

	w->on_deed = record;
	w->context = fmemopen(text, sizeof(text), "w");
	done(w, MESSAGE_CLAIM, "a");
	start(w, MESSAGE_CLAIM, "b");
	run_for(w, WIRE_CLAIM_WAIT_MAX_NS);
	start(w, MESSAGE_CLAIM, "b");
	done(w, MESSAGE_UNCLAIM, "a");
	run_for(w, 0);
	assert_int_equal(fclose(w->context), 0);
	w->on_deed = NULL;
	assert_string_equal(text, "Claim(exclusive, for 30000 ms) Queue(exclusive, for 30000 ms) "
				  "Unclaim() Acquire(exclusive, after a wait) ");
}

static void a_revocation_reports_an_extension_that_was_ahead_of_it(void **state)
{
	struct world *w = *state;
	struct request extend = request_of(MESSAGE_EXTEND, "a");
	struct request revoke = {.kind = MESSAGE_REVOKE_LOCK,
				 .principal = bytes_of_text(ADMINISTRATOR)};
	struct call_id call;

	done(w, MESSAGE_CLAIM, "a");
	extend.claim.life_ns = 10 * LIFE_NS;
	revoke.revoke_lock.path = bytes_of_text(PATH);
	w->hold = true;
	world_send(w, 1, &extend);
	call = world_send(w, 0, &revoke);
	w->hold = false;
	world_take(w);
	assert_in_range(expect(w, call, ERROR_OK)->revoke_lock.lease_left_ns, 10 * LIFE_NS,
			11 * LIFE_NS);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_clock_is_slowed_by_the_drift_bound),
		TEST(each_request_is_one_entry_and_may_be_repeated),
		TEST(rounding_does_not_shorten_a_life),
		TEST(a_failover_adds_at_most_a_second),
		TEST(an_extension_beats_a_proposed_expiry),
		TEST(a_revocation_reports_an_extension_that_was_ahead_of_it),
		TEST(entries_that_the_log_refuses_are_repeated),
		TEST(a_waiter_keeps_its_place_and_collects_by_repeating),
		TEST(an_abandoned_call_does_not_get_a_full_life),
		TEST(a_refused_extension_ends_the_held_call_but_not_the_wait),
		TEST(held_calls_are_limited_and_always_end),
		TEST(bad_requests_are_refused),
		TEST(only_the_owner_releases_even_without_the_right),
		TEST(only_operators_can_use_the_number_of_a_claim),
		TEST(a_mass_expiry_proceeds_in_batches),
		TEST(a_flood_of_new_claims_starves_nobody),
		TEST(a_principal_has_a_limit),
		TEST(only_a_new_hold_causes_an_event),
		TEST(the_audit_log_omits_ids_and_repeated_waits),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
