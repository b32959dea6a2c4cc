/* A lock passes over the claims whose callers the master no longer expects, and only over those. */
#include "claims_world.h"

#include <stdio.h>

#define SHORT_NS (100 * NS_PER_MS)

static struct call_id wait_for(struct world *w, const char *id, int64_t wait_ns, uint64_t place)
{
	struct request r = request_of(MESSAGE_CLAIM, id);

	r.claim.wait_ns = wait_ns;
	r.claim.place = place;
	return world_send(w, 1, &r);
}

static void time_out(struct world *w, const char *id)
{
	const struct call_id call = wait_for(w, id, SHORT_NS, 0);

	run_for(w, SHORT_NS);
	assert_false(expect(w, call, ERROR_OK)->claim.grant.present);
}

static const struct lock *lock_of(const struct world *w)
{
	return cell_node_at(w->cell, bytes_of_text("/lock"))->lock;
}

static void expect_holder(const struct world *w, const char *id)
{
	assert_null(cell_invariants(w->cell));
	assert_int_equal(lock_of(w)->holder_count, 1);
	assert_true(bytes_equal(cell_session(w->cell, lock_of(w)->holders[0].session)->claim->id,
				bytes_of_text(id)));
}

static void a_waiter_that_timed_out_is_passed_and_keeps_its_place(void **state)
{
	struct world *w = *state;

	done(w, MESSAGE_CLAIM, "holder");
	time_out(w, "a");
	start(w, MESSAGE_CLAIM, "b");
	start(w, MESSAGE_CLAIM, "c");
	run_for(w, STEP_NS);
	done(w, MESSAGE_UNCLAIM, "holder");
	expect_holder(w, "b");
	start(w, MESSAGE_CLAIM, "a");
	done(w, MESSAGE_UNCLAIM, "b");
	expect_holder(w, "a");
}

static void a_free_lock_with_absent_waiters_can_be_tried(void **state)
{
	struct world *w = *state;
	struct request r = request_of(MESSAGE_CLAIM, "b");

	done(w, MESSAGE_CLAIM, "holder");
	time_out(w, "a");
	done(w, MESSAGE_UNCLAIM, "holder");
	expect_holder(w, "a");
	run_for(w, STEP_NS);
	assert_int_equal(lock_of(w)->absent_count, 1);
	r.claim.try_only = true;
	assert_true(world_call(w, 0, &r)->claim.grant.present);
	done(w, MESSAGE_UNCLAIM, "b");
	r.claim.id = bytes_of_text("a");
	assert_true(world_call(w, 0, &r)->claim.grant.present);
}

static void the_lock_waits_for_a_caller_that_polls(void **state)
{
	struct world *w = *state;

	done(w, MESSAGE_CLAIM, "holder");
	time_out(w, "a");
	run_for(w, 1500 * NS_PER_MS);
	time_out(w, "a");
	start(w, MESSAGE_CLAIM, "b");
	done(w, MESSAGE_UNCLAIM, "holder");
	run_for(w, 4500 * NS_PER_MS);
	expect_holder(w, "a");
	run_for(w, STEP_NS);
	expect_holder(w, "b");
}

static void silent_waiters_cost_one_delay_together(void **state)
{
	struct world *w = *state;

	done(w, MESSAGE_CLAIM, "holder");
	start(w, MESSAGE_CLAIM, "frozen");
	done(w, MESSAGE_UNCLAIM, "holder");
	run_for(w, NS_PER_S);
	wait_for(w, "gone", 0, 0);
	start(w, MESSAGE_CLAIM, "live");
	run_for(w, CLAIM_RETURN_NS - NS_PER_S - 1);
	expect_holder(w, "frozen");
	run_for(w, 1);
	expect_holder(w, "live");
	assert_int_equal(lock_of(w)->absent_count, 2);
}

static void a_closed_stream_or_a_refused_extension_ends_the_expectation(void **state)
{
	struct world *w = *state;
	struct request r = request_of(MESSAGE_CLAIM, "killed");

	done(w, MESSAGE_CLAIM, "holder");
	world_send(w, 2, &r);
	start(w, MESSAGE_CLAIM, "cancelled");
	master_stream_closed(w->master, (struct stream_id){2});
	expect(w, start(w, MESSAGE_EXTEND, "cancelled"), ERROR_LOCK_LOST);
	run_for(w, STEP_NS);
	assert_int_equal(lock_of(w)->absent_count, 2);
}

static void a_new_master_expects_every_caller(void **state)
{
	struct world *w = *state;

	done(w, MESSAGE_CLAIM, "holder");
	start(w, MESSAGE_CLAIM, "slow");
	world_fail_over(w);
	start(w, MESSAGE_CLAIM, "quick");
	done(w, MESSAGE_UNCLAIM, "holder");
	run_for(w, 9 * NS_PER_S);
	expect_holder(w, "slow");
}

static void a_collected_grant_is_not_taken_back(void **state)
{
	struct world *w = *state;

	done(w, MESSAGE_CLAIM, "holder");
	start(w, MESSAGE_CLAIM, "a");
	done(w, MESSAGE_UNCLAIM, "holder");
	w->hold = true;
	start(w, MESSAGE_EXTEND, "a");
	run_for(w, CLAIM_RETURN_NS);
	w->hold = false;
	world_take(w);
	expect_holder(w, "a");
}

static void a_continued_wait_creates_nothing(void **state)
{
	struct world *w = *state;
	struct call_id call;
	uint64_t place;

	done(w, MESSAGE_CLAIM, "holder");
	place = expect(w, wait_for(w, "a", 0, 0), ERROR_OK)->claim.place;
	w->hold = true;
	start(w, MESSAGE_UNCLAIM, "a");
	call = wait_for(w, "a", LIFE_NS, place);
	w->hold = false;
	world_take(w);
	expect(w, call, ERROR_CANCELLED);
	world_fail_over(w);
	expect(w, wait_for(w, "a", LIFE_NS, place), ERROR_CANCELLED);
	run_for(w, CLAIM_WAIT_MS * NS_PER_MS + STEP_NS);
	expect(w, wait_for(w, "a", LIFE_NS, place), ERROR_LOCK_LOST);
	assert_int_equal(cell_claim_count(w->cell), 1);
}

static void many_absences_take_few_entries_and_outlast_a_refusal(void **state)
{
	struct world *w = *state;
	const uint32_t count = 3 * CLAIM_ABSENT_MAX;
	uint64_t before;
	char id[16];

	w->unchecked = true;
	done(w, MESSAGE_CLAIM, "holder");
	for (uint32_t i = 0; i < count; i++) {
		snprintf(id, sizeof(id), "%u", i);
		start(w, MESSAGE_CLAIM, id);
	}
	master_stream_closed(w->master, (struct stream_id){1});
	w->hold = true;
	run_for(w, STEP_NS);
	world_refuse_next(w, ERROR_RESOURCE_EXHAUSTED);
	w->hold = false;
	before = cell_meta(w->cell)->revision.n;
	run_for(w, 2 * SHORT_NS);
	assert_int_equal(lock_of(w)->absent_count, count);
	assert_in_range(cell_meta(w->cell)->revision.n - before, 3, 4);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_waiter_that_timed_out_is_passed_and_keeps_its_place),
		TEST(a_free_lock_with_absent_waiters_can_be_tried),
		TEST(the_lock_waits_for_a_caller_that_polls),
		TEST(silent_waiters_cost_one_delay_together),
		TEST(a_closed_stream_or_a_refused_extension_ends_the_expectation),
		TEST(a_new_master_expects_every_caller),
		TEST(a_collected_grant_is_not_taken_back),
		TEST(a_continued_wait_creates_nothing),
		TEST(many_absences_take_few_entries_and_outlast_a_refusal),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
