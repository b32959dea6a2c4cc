/* cell: a restored cell grants no lock before its wait is over on the claim clock. */
#include "cell/claims/claims.h"
#include "cell_fixture.h"

#include <stdio.h>

#define WAIT_MS INT64_C(27000)
/* One entry opens fewer locks than this. */
#define LOCKS 2100

static int setup(void **state)
{
	struct fixture *f;

	fixture_setup(state);
	f = *state;
	cell_raise_format(f->cell, CELL_FORMAT);
	cell_restore_wait_begin(f->cell, WAIT_MS);
	return 0;
}

/* The fixture would check the whole state after each entry, so only holders_at() does that. */
static struct result claim(struct fixture *f, int number, bool try_only)
{
	char path[16];
	struct outcome outcome;
	struct entry e = {
		.kind = ENTRY_CLAIM,
		.guard_epoch = now_epoch(f),
		.claim = {.principal = bytes_of_text("alice"),
			  .id = bytes_of_text("a"),
			  .life_ms = 2 * WAIT_MS,
			  .mode = LOCK_EXCLUSIVE,
			  .try_only = try_only,
			  .creates = true},
	};

	snprintf(path, sizeof(path), "/%d", number);
	e.claim.path = bytes_of_text(path);
	cell_apply(f->cell, &e, &outcome);
	return outcome.result;
}

/* Advances the clock, and counts the holders. A reloaded state must behave alike. */
static uint32_t holders_at(struct fixture *f, int64_t clock_ms)
{
	struct entry e = {.kind = ENTRY_CLAIM_CLOCK, .guard_epoch = now_epoch(f)};
	const struct node *n = NULL;
	struct outcome outcome;
	uint32_t count = 0;
	struct cell *copy;

	e.claim.clock_ms = clock_ms;
	cell_apply(f->cell, &e, &outcome);
	assert_null(cell_invariants(f->cell));
	copy = reload(f->cell);
	cell_apply(f->cell, &(struct entry){.kind = ENTRY_CONTINUE}, &outcome);
	cell_apply(copy, &(struct entry){.kind = ENTRY_CONTINUE}, &outcome);
	assert_true(digests_equal(cell_digest(copy), cell_digest(f->cell)));
	cell_free(copy);
	while ((n = cell_used_lock_after(f->cell, n != NULL ? n->path : BYTES_NONE, false)) != NULL)
		count += n->lock->holder_count;
	return count;
}

static void a_try_is_busy_and_leaves_no_node(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(claim(f, 0, true).error, ERROR_BUSY);
	assert_null(cell_node_at(f->cell, bytes_of_text("/0")));
	assert_int_equal(holders_at(f, WAIT_MS), 0);
	assert_int_equal(claim(f, 0, true).error, ERROR_OK);
}

static void waiters_are_granted_in_batches(void **state)
{
	struct fixture *f = *state;

	for (int i = 0; i < LOCKS; i++)
		assert_int_equal(claim(f, i, false).error, ERROR_OK);
	assert_int_equal(holders_at(f, WAIT_MS - 1), 0);
	assert_in_range(holders_at(f, WAIT_MS), 1, LOCKS - 1);
	assert_int_equal(holders_at(f, WAIT_MS), LOCKS);
	assert_false(cell_restore_wait_bars(f->cell, NULL));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_try_is_busy_and_leaves_no_node, setup,
						fixture_teardown),
		cmocka_unit_test_setup_teardown(waiters_are_granted_in_batches, setup,
						fixture_teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
