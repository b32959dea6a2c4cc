/* The master refuses a request about a claim unless its stamp or stream shows that it is not
 * late. */
#include "claims_world.h"

#include <stdio.h>

static const struct reply *stamped(struct world *w, uint64_t stream, enum message_kind kind,
				   const char *id, struct wire_stamp stamp)
{
	struct request r = request_of(kind, id);

	r.claim.try_only = true;
	r.claim.stamp = stamp;
	r.claim.stamp.present = true;
	return world_call(w, stream, &r);
}

/* Returns the new stamp. */
static struct wire_stamp expect_stale(struct world *w, uint64_t stream, enum message_kind kind,
				      const char *id, struct wire_stamp stamp)
{
	const uint64_t before = cell_meta(w->cell)->revision.n;
	const struct reply *r = stamped(w, stream, kind, id, stamp);

	assert_int_equal(r->error, ERROR_UNAVAILABLE);
	assert_true(r->stamp.present);
	assert_int_equal(cell_meta(w->cell)->revision.n, before);
	return r->stamp;
}

static struct wire_stamp current(struct world *w)
{
	return expect_stale(w, 0, MESSAGE_CLAIM, "any", (struct wire_stamp){0});
}

static void a_stamp_serves_one_connection(void **state)
{
	struct world *w = *state;
	const struct wire_stamp first = current(w);
	struct wire_stamp next;

	assert_true(stamped(w, 2, MESSAGE_CLAIM, "a", first)->claim.grant.present);
	expect_stale(w, 1, MESSAGE_UNCLAIM, "a", first);
	expect_stale(w, 0, MESSAGE_EXTEND, "a", first);
	assert_true(stamped(w, 2, MESSAGE_UNCLAIM, "a", first)->unclaim.released);
	next = expect_stale(w, 1, MESSAGE_CLAIM, "a", first);
	assert_true(stamped(w, 0, MESSAGE_CLAIM, "b", first)->claim.grant.present);
	assert_true(stamped(w, 0, MESSAGE_UNCLAIM, "b", current(w))->unclaim.released);
	assert_true(stamped(w, 1, MESSAGE_CLAIM, "a", next)->claim.grant.present);
}

static void a_request_without_a_stamp_counts_before_it_is_applied(void **state)
{
	struct world *w = *state;
	const struct wire_stamp before = current(w);

	w->hold = true;
	start(w, MESSAGE_UNCLAIM, "a");
	expect_stale(w, 2, MESSAGE_CLAIM, "a", before);
}

static void only_a_recent_stamp_passes_extensions(void **state)
{
	struct world *w = *state;
	const struct wire_stamp earlier = current(w), held = done(w, MESSAGE_CLAIM, "a")->stamp;

	done(w, MESSAGE_EXTEND, "a");
	expect_stale(w, 2, MESSAGE_EXTEND, "a", earlier);
	assert_int_equal(stamped(w, 0, MESSAGE_EXTEND, "a", held)->error, ERROR_OK);
	world_pass(w, CLAIM_STAMP_RECENT_NS + NS_PER_MS);
	expect_stale(w, 2, MESSAGE_EXTEND, "a", held);
	expect_stale(w, 2, MESSAGE_UNCLAIM, "a", held);
	done(w, MESSAGE_EXTEND, "a");
}

static void extensions_pause_for_a_release_that_they_have_overtaken(void **state)
{
	struct world *w = *state;
	struct wire_stamp stamp = done(w, MESSAGE_CLAIM, "a")->stamp;

	/* Nobody repeats the first release in time, so its pause ends by itself. */
	for (int round = 0; round < 2; round++) {
		world_pass(w, 500 * NS_PER_MS);
		done(w, MESSAGE_EXTEND, "a");
		stamp = expect_stale(w, 2, MESSAGE_UNCLAIM, "a", stamp);
		world_pass(w, 500 * NS_PER_MS);
		assert_int_equal(stamped(w, 1, MESSAGE_EXTEND, "a", stamp)->error,
				 ERROR_UNAVAILABLE);
	}
	assert_true(stamped(w, 2, MESSAGE_UNCLAIM, "a", stamp)->unclaim.released);
	assert_int_equal(stamped(w, 1, MESSAGE_EXTEND, "a", current(w))->error, ERROR_LOCK_LOST);
}

static void repeated_claims_pause_only_for_a_release(void **state)
{
	struct world *w = *state;
	const struct wire_stamp first = done(w, MESSAGE_CLAIM, "a")->stamp;
	struct wire_stamp stamp;

	world_pass(w, 150 * NS_PER_MS);
	done(w, MESSAGE_CLAIM, "a");
	expect_stale(w, 2, MESSAGE_CLAIM, "a", first);
	expect_stale(w, 2, MESSAGE_EXTEND, "a", first);
	done(w, MESSAGE_EXTEND, "a");
	done(w, MESSAGE_CLAIM, "a");
	stamp = expect_stale(w, 2, MESSAGE_UNCLAIM, "a", first);
	world_pass(w, 150 * NS_PER_MS);
	assert_int_equal(stamped(w, 1, MESSAGE_CLAIM, "a", stamp)->error, ERROR_UNAVAILABLE);
	assert_true(stamped(w, 2, MESSAGE_UNCLAIM, "a", stamp)->unclaim.released);
	done(w, MESSAGE_CLAIM, "a");
	expect_stale(w, 2, MESSAGE_UNCLAIM, "a", stamp);
	done(w, MESSAGE_CLAIM, "a");
}

static void a_late_copy_from_before_the_claim_pauses_nothing(void **state)
{
	struct world *w = *state;
	const struct wire_stamp before = current(w);

	done(w, MESSAGE_CLAIM, "a");
	expect_stale(w, 2, MESSAGE_CLAIM, "a", before);
	expect_stale(w, 2, MESSAGE_UNCLAIM, "a", before);
	done(w, MESSAGE_EXTEND, "a");
}

static void a_failover_voids_all_stamps(void **state)
{
	struct world *w = *state;
	const struct wire_stamp before = stamped(w, 1, MESSAGE_CLAIM, "a", current(w))->stamp;

	world_fail_over(w);
	done(w, MESSAGE_UNCLAIM, "b");
	expect_stale(w, 1, MESSAGE_UNCLAIM, "a", before);
}

static void undo(struct world *w, struct wire_stamp grant)
{
	struct request r = request_of(MESSAGE_EXTEND, "a");

	r.claim.fencing_token = WIRE_CLAIM_LEAVE_TOKEN;
	assert_int_equal(world_call(w, 1, &r)->error, ERROR_LOCK_LOST);
	r.claim.undoes = grant;
	assert_int_equal(world_call(w, 1, &r)->error, ERROR_LOCK_LOST);
}

static void a_grant_is_undone_unless_another_request_has_followed(void **state)
{
	struct world *w = *state;
	struct call_id first;

	undo(w, done(w, MESSAGE_CLAIM, "a")->stamp);
	assert_int_equal(cell_claim_count(w->cell), 0);
	w->hold = true;
	first = start(w, MESSAGE_CLAIM, "a");
	start(w, MESSAGE_CLAIM, "a");
	w->hold = false;
	world_take(w);
	undo(w, expect(w, first, ERROR_OK)->stamp);
	assert_int_equal(cell_claim_count(w->cell), 1);
}

/* The sender of any later request may rely on the claim, also before the log has that request. */
static void every_kind_of_later_request_prevents_an_undo(void **state)
{
	enum { EXTENSION, REPETITION, NEW_CLAIM, FAILOVER, FOLLOWERS };
	struct world *w = *state;

	for (int i = 0; i < 2 * FOLLOWERS; i++) {
		struct request late = request_of(MESSAGE_EXTEND, "a");
		const int follower = i / 2;
		struct call_id later;

		late.claim.fencing_token = WIRE_CLAIM_LEAVE_TOKEN;
		late.claim.undoes = done(w, MESSAGE_CLAIM, "a")->stamp;
		if (follower == NEW_CLAIM)
			done(w, MESSAGE_UNCLAIM, "a");
		if (follower == FAILOVER)
			world_fail_over(w);
		w->hold = i % 2 == 1;
		later = start(w, follower == EXTENSION ? MESSAGE_EXTEND : MESSAGE_CLAIM, "a");
		assert_int_equal(world_call(w, 1, &late)->error, ERROR_LOCK_LOST);
		w->hold = false;
		world_take(w);
		expect(w, later, ERROR_OK);
		assert_true(done(w, MESSAGE_UNCLAIM, "a")->unclaim.released);
	}
}

static void a_master_undoes_no_grant_of_its_predecessor(void **state)
{
	struct world *w = *state;
	const struct wire_stamp grant = done(w, MESSAGE_CLAIM, "a")->stamp;

	done(w, MESSAGE_EXTEND, "a");
	world_fail_over(w);
	undo(w, grant);
	assert_int_equal(cell_claim_count(w->cell), 1);
}

static void a_forgotten_claim_stays_protected(void **state)
{
	struct claim_change claim = {.id = bytes_of_text("a")}, other = {0};
	struct claim_stamps s = {0};
	struct wire_stamp before;
	char id[16];

	claim_stamps_reset(&s, (struct epoch){1});
	before = claim_stamp_now(&s);
	claim_stamps_note(&s, ENTRY_UNCLAIM, &claim, (struct stream_id){2});
	for (uint32_t i = 0; i < 10 * CLAIM_STAMP_SETS * CLAIM_STAMP_WAYS; i++) {
		snprintf(id, sizeof(id), "%u", i);
		other.id = bytes_of_text(id);
		claim_stamps_note(&s, ENTRY_CLAIM, &other, (struct stream_id){1});
		assert_false(claim_stamp_is_current(&s, &claim, (struct stream_id){1}, before));
	}
	claim_stamps_note(&s, ENTRY_EXTEND, &claim, (struct stream_id){2});
	assert_false(claim_stamp_trails_extensions(&s, &claim, before));
	assert_true(claim_stamp_is_current(&s, &claim, (struct stream_id){1}, claim_stamp_now(&s)));
	claim_stamps_reset(&s, (struct epoch){0});
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_stamp_serves_one_connection),
		TEST(a_request_without_a_stamp_counts_before_it_is_applied),
		TEST(only_a_recent_stamp_passes_extensions),
		TEST(extensions_pause_for_a_release_that_they_have_overtaken),
		TEST(repeated_claims_pause_only_for_a_release),
		TEST(a_late_copy_from_before_the_claim_pauses_nothing),
		TEST(a_failover_voids_all_stamps),
		TEST(a_grant_is_undone_unless_another_request_has_followed),
		TEST(every_kind_of_later_request_prevents_an_undo),
		TEST(a_master_undoes_no_grant_of_its_predecessor),
		cmocka_unit_test(a_forgotten_claim_stays_protected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
