/* cell: claims follow the rules of claims.h, and survive a reload and a restore. */
#include "cell/claims/claims.h"
#include "cell_fixture.h"

#define LIFE_MS 30000
#define NOBODY ((struct session_id){0})

static int setup(void **state)
{
	fixture_setup(state);
	cell_raise_format(((struct fixture *)*state)->cell, CELL_FORMAT);
	return 0;
}

static struct entry entry_of(const struct fixture *f, enum entry_kind kind, const char *id,
			     int64_t clock_ms)
{
	return (struct entry){
		.kind = kind,
		.guard_epoch = now_epoch(f),
		.claim = {.clock_ms = clock_ms,
			  .path = bytes_of_text("/l"),
			  .principal = bytes_of_text("alice"),
			  .id = bytes_of_text(id),
			  .life_ms = LIFE_MS,
			  .mode = LOCK_EXCLUSIVE,
			  .creates = true,
			  .expire_count = 100},
	};
}

/* Applies the entry, and also checks that the state can be stored and loaded. */
static struct result expect(struct fixture *f, struct entry e, enum error error)
{
	const struct result r = apply(f, &e);
	struct cell *copy = reload(f->cell);

	assert_int_equal(r.error, error);
	assert_true(digests_equal(cell_digest(copy), cell_digest(f->cell)));
	cell_free(copy);
	return r;
}

static struct result claim(struct fixture *f, const char *id, int64_t clock_ms)
{
	return expect(f, entry_of(f, ENTRY_CLAIM, id, clock_ms), ERROR_OK);
}

static bool unclaim(struct fixture *f, const char *id)
{
	return expect(f, entry_of(f, ENTRY_UNCLAIM, id, 0), ERROR_OK).session.n != 0;
}

static uint64_t expire(struct fixture *f, int64_t clock_ms)
{
	return expect(f, entry_of(f, ENTRY_CLAIM_CLOCK, "", clock_ms), ERROR_OK).generation;
}

static void assert_last_hold(const struct fixture *f, enum hold_end end, bool is_claim)
{
	const struct history_query q = {.path = bytes_of_text("/l"),
					.before = UINT64_MAX,
					.ended_before = {UINT64_MAX},
					.until_unix_ms = INT64_MAX};
	struct past_hold hold;

	assert_int_equal(cell_history_find(f->cell, &q, 1, &hold), 1);
	assert_int_equal(hold.end, end);
	assert_int_equal(hold.is_claim, is_claim);
}

static void a_claim_ends_at_its_deadline_without_a_lock_delay(void **state)
{
	struct fixture *f = *state;
	const struct result a = claim(f, "a", 500);
	const struct session_id s = make_session(f);

	assert_int_equal(a.generation, 500 + LIFE_MS);
	assert_int_not_equal(acquire(f, s, a.instance, 1, LOCK_EXCLUSIVE).ticket.n, 0);
	assert_int_equal(cell_claims_overdue(f->cell, 499 + LIFE_MS, 9), 0);
	assert_int_equal(cell_claims_overdue(f->cell, 500 + LIFE_MS, 9), 1);
	assert_int_equal(expire(f, 499 + LIFE_MS), 0);
	assert_int_equal(expire(f, 500 + LIFE_MS), 1);
	assert_true(effect_at(f, EFFECT_HOLD_ENDED, 0)->of_claim);
	assert_false(effect_at(f, EFFECT_GRANTED, 0)->of_claim);
	assert_true(holds(f, a.instance, s, 1));
	assert_null(cell_session(f->cell, a.session));
	assert_last_hold(f, HOLD_TIMED_OUT, true);
	release(f, s, a.instance, 1);
	assert_last_hold(f, HOLD_RELEASED, false);
}

static void late_and_repeated_requests_never_shorten_a_claim(void **state)
{
	struct fixture *f = *state;
	const struct result a = claim(f, "a", 500), again = claim(f, "a", 0);
	struct entry e = entry_of(f, ENTRY_EXTEND, "a", 600);

	assert_true(a.created && !again.created);
	assert_true(again.token.n == a.token.n && again.generation == a.generation);
	assert_int_equal(cell_meta(f->cell)->claim_clock_ms, 500);
	e.claim.life_ms = CLAIM_LIFE_MIN_MS;
	assert_int_equal(expect(f, e, ERROR_OK).generation, a.generation);
	e.claim.life_ms = CLAIM_LIFE_MAX_MS;
	e.claim.token.n = a.token.n + 1;
	expect(f, e, ERROR_LOCK_LOST);
	e.claim.token = a.token;
	assert_int_equal(expect(f, e, ERROR_OK).generation, 600 + CLAIM_LIFE_MAX_MS);
	assert_int_equal(expire(f, (int64_t)a.generation), 0);
	e = entry_of(f, ENTRY_CLAIM_CLOCK, "", CLAIM_CLOCK_MAX_MS);
	apply(f, &(struct entry){.kind = ENTRY_EPOCH});
	expect(f, e, ERROR_EPOCH_CHANGED);
	assert_int_equal(cell_meta(f->cell)->claim_clock_ms, a.generation);
}

static void another_identity_cannot_affect_a_claim(void **state)
{
	struct fixture *f = *state;
	struct entry e;
	struct bytes *const parts[] = {&e.claim.id, &e.claim.realm, &e.claim.principal};

	claim(f, "a", 0);
	for (int i = 0; i < 3; i++) {
		e = entry_of(f, ENTRY_UNCLAIM, "a", 0);
		*parts[i] = bytes_of_text("other");
		assert_int_equal(expect(f, e, ERROR_OK).session.n, 0);
		e.kind = ENTRY_EXTEND;
		expect(f, e, ERROR_LOCK_LOST);
		e.kind = ENTRY_CLAIM;
		e.claim.try_only = true;
		expect(f, e, ERROR_BUSY);
		assert_int_equal(cell_claim_count(f->cell), 1);
	}
	e = entry_of(f, ENTRY_CLAIM, "a", 0);
	e.claim.mode = LOCK_SHARED;
	expect(f, e, ERROR_ALREADY_HELD);
	assert_true(unclaim(f, "a"));
	assert_false(unclaim(f, "a"));
	assert_last_hold(f, HOLD_RELEASED, true);
}

static void a_waiter_gets_its_life_only_by_collecting_the_grant(void **state)
{
	struct fixture *f = *state;
	const struct result a = claim(f, "a", 0), b = claim(f, "b", 0), c = claim(f, "c", 0);
	struct entry e = entry_of(f, ENTRY_CLAIM, "c", CLAIM_WAIT_MS);
	struct result r;

	expect(f, entry_of(f, ENTRY_EXTEND, "b", 0), ERROR_LOCK_LOST);
	assert_int_equal(claim(f, "c", 5000).ticket.n, c.ticket.n);
	unclaim(f, "a");
	assert_true(effect_at(f, EFFECT_GRANTED, 0)->of_claim);
	assert_true(holds(f, a.instance, b.session, 1));
	assert_int_equal(expire(f, CLAIM_WAIT_MS), 1);
	e.claim.life_ms = CLAIM_LIFE_MIN_MS;
	r = expect(f, e, ERROR_OK);
	assert_true(r.created && r.session.n == c.session.n && r.token.n > a.token.n);
	assert_int_equal(r.generation, CLAIM_WAIT_MS + CLAIM_LIFE_MIN_MS);
}

static void an_expiry_is_bounded_and_grants_nothing_to_claims_that_it_ends(void **state)
{
	struct fixture *f = *state;
	struct entry e = entry_of(f, ENTRY_CLAIM_CLOCK, "", CLAIM_LIFE_MAX_MS);

	claim(f, "a", 0);
	claim(f, "b", 0);
	claim(f, "c", LIFE_MS);
	e.claim.expire_count = 0;
	assert_int_equal(expect(f, e, ERROR_OK).generation, 0);
	e.claim.expire_count = 3;
	e.batch = 1;
	assert_int_equal(expect(f, e, ERROR_OK).generation, 1);
	assert_int_equal(expire(f, CLAIM_LIFE_MAX_MS), 2);
	assert_int_equal(count_effects(f, EFFECT_GRANTED), 0);
}

static void only_an_operator_can_use_the_number_of_a_claim(void **state)
{
	struct fixture *f = *state;
	const struct result a = claim(f, "a", 0), b = claim(f, "b", 0);

	assert_int_equal(cell_session_count(f->cell), 0);
	assert_null(cell_session_after(f->cell, NOBODY));
	assert_int_equal(release(f, a.session, a.instance, 1).error, ERROR_SESSION_EXPIRED);
	assert_int_equal(end_session(f, a.session, SESSION_END_CLOSED).error,
			 ERROR_SESSION_EXPIRED);
	expect(f,
	       (struct entry){.kind = ENTRY_REVOKE,
			      .revoke = {.instance = a.instance, .grant = a.grant}},
	       ERROR_OK);
	assert_last_hold(f, HOLD_REVOKED, true);
	assert_int_equal(end_session(f, b.session, SESSION_END_REVOKED).error, ERROR_OK);
	assert_last_hold(f, HOLD_SESSION_ENDED, true);
	assert_int_equal(cell_claim_count(f->cell), 0);
}

static void a_deletion_ends_waiters_but_not_holders(void **state)
{
	struct fixture *f = *state;
	const uint64_t instance = claim(f, "a", 0).instance;
	const struct session_id s = make_session(f);

	assert_int_equal(delete_node(f, s, instance).error, ERROR_LOCK_HELD);
	assert_int_equal(cell_node_use(f->cell, cell_node(f->cell, instance)), USE_ACTIVE);
	acquire(f, s, instance, 1, LOCK_EXCLUSIVE);
	claim(f, "b", 0);
	claim(f, "c", 0);
	unclaim(f, "a");
	expect(f,
	       (struct entry){.kind = ENTRY_NODE_DELETE,
			      .session = s,
			      .batch = 1,
			      .node_delete.instance = instance},
	       ERROR_OK);
	/* The same id claims a new node while the old waiter is still unfinished work. */
	assert_true(claim(f, "c", 0).created);
	assert_int_equal(cell_claim_count(f->cell), 2);
	expect(f, (struct entry){.kind = ENTRY_CONTINUE}, ERROR_OK);
	assert_int_equal(cell_claim_count(f->cell), 1);
}

static void an_ephemeral_file_lasts_as_long_as_its_claims(void **state)
{
	struct fixture *f = *state;
	struct entry e = entry_of(f, ENTRY_CLAIM, "a", 0), end = entry_of(f, ENTRY_UNCLAIM, "a", 0);
	struct changed_paths paths;

	e.claim.ephemeral = end.claim.reaps = true;
	cell_changed_paths(f->cell, &e, &paths);
	assert_true(paths.count == 2 && paths.paths[0].change == PATH_CREATED);
	cell_changed_paths(f->cell, &end, &paths);
	assert_true(paths.count == 2 && paths.paths[0].change == PATH_DELETED);
	expect(f, e, ERROR_OK);
	expect(f, end, ERROR_OK);
	assert_null(cell_node_at(f->cell, e.claim.path));
	expect(f, e, ERROR_OK);
	claim(f, "b", 0);
	expect(f, end, ERROR_OK);
	assert_null(cell_reapable_after(f->cell, 0));
	assert_int_equal(expire(f, CLAIM_WAIT_MS), 1);
	assert_int_equal(count_effects(f, EFFECT_NODE_REAPABLE), 1);
}

static void a_node_with_an_unchecked_acl_is_refused(void **state)
{
	struct fixture *f = *state;
	struct entry acl = {.kind = ENTRY_NODE_SET_ACL}, e = entry_of(f, ENTRY_CLAIM, "a", 0);

	acl.node_set_acl.instance = make_file(f, "/l");
	acl.node_set_acl.acl[ACL_WRITE] = bytes_of_text("others");
	expect(f, acl, ERROR_OK);
	expect(f, e, ERROR_HANDLE_STALE);
	e.claim.instance = acl.node_set_acl.instance;
	expect(f, e, ERROR_OK);
}

static void a_restore_keeps_holders_and_the_clock(void **state)
{
	struct fixture *f = *state;
	struct entry e = entry_of(f, ENTRY_CLAIM, "a", 700);
	struct result a;

	e.claim.mode = LOCK_SHARED;
	e.claim.ephemeral = true;
	a = expect(f, e, ERROR_OK);
	acquire(f, make_session(f), a.instance, 1, LOCK_SHARED);
	claim(f, "waits", 900);
	cell_become_successor(f->cell, &(struct cell_genesis){.format = CELL_FORMAT},
			      (struct revision){1000000}, (struct epoch){9});
	assert_last_hold(f, HOLD_RESTORED, false);
	assert_int_equal(cell_meta(f->cell)->claim_clock_ms, 900);
	assert_int_equal(cell_claim_count(f->cell), 1);
	assert_int_equal(cell_claim_earliest(f->cell)->claim->deadline_ms, a.generation);
	assert_int_equal(expect(f, entry_of(f, ENTRY_EXTEND, "a", 900), ERROR_OK).token.n,
			 a.token.n);
}

static void refused_claims_leave_no_node(void **state)
{
	struct fixture *f = *state;
	struct entry quota = {.kind = ENTRY_QUOTA}, e = entry_of(f, ENTRY_CLAIM, "a", 0);

	claim(f, "a", 0);
	e.claim.path = bytes_of_text("/other");
	e.claim.principal_max = 1;
	expect(f, e, ERROR_RESOURCE_EXHAUSTED);
	e.claim.principal = bytes_of_text("bob");
	quota.quota.path = bytes_of_text("/");
	quota.quota.has_nodes = true;
	quota.quota.limit.nodes = 1;
	expect(f, quota, ERROR_OK);
	assert_int_not_equal(expect(f, e, ERROR_STORAGE_FULL).instance, 0);
	e.claim.creates = false;
	expect(f, e, ERROR_HANDLE_STALE);
	e.claim.life_ms = CLAIM_LIFE_MAX_MS + 1;
	expect(f, e, ERROR_MALFORMED);
	expect(f, entry_of(f, ENTRY_CLAIM, "", 0), ERROR_MALFORMED);
	expect(f, entry_of(f, ENTRY_CLAIM, "a", INT64_MAX), ERROR_MALFORMED);
	assert_int_equal(cell_node_count(f->cell), 2);
}

/* Returns how many more claims the realm gets, if its principal may have 100. */
static int fill_realm(struct fixture *f, const char *realm)
{
	char id[16];

	for (int count = 0;; count++) {
		struct entry e;

		snprintf(id, sizeof(id), "%d", (int)cell_claim_count(f->cell));
		e = entry_of(f, ENTRY_CLAIM, id, 0);
		e.claim.realm = bytes_of_text(realm);
		e.claim.principal_max = 100;
		if (apply(f, &e).error != ERROR_OK) {
			expect(f, e, ERROR_RESOURCE_EXHAUSTED);
			return count;
		}
	}
}

static void a_realm_leaves_claims_for_the_others(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(fill_realm(f, "a"), 90);
	assert_int_equal(fill_realm(f, "b"), 9);
	assert_int_equal(fill_realm(f, "a"), 0);
	assert_int_equal(fill_realm(f, ""), 1);
	assert_int_equal(fill_realm(f, "c"), 0);
	while (expire(f, LIFE_MS) > 0)
		;
	assert_int_equal(fill_realm(f, "b"), 90);
}

/* Adds claims until one is refused, and returns the error. */
static enum error fill_with_claims(struct fixture *f)
{
	char id[16];

	for (int i = 0; i <= CLAIMS_MAX && f->outcome.result.error == ERROR_OK; i++) {
		struct entry e;

		snprintf(id, sizeof(id), "%d", i);
		e = entry_of(f, ENTRY_CLAIM, id, 0);
		cell_apply(f->cell, &e, &f->outcome);
	}
	return f->outcome.result.error;
}

static void the_number_of_claims_is_limited(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(fill_with_claims(f), ERROR_RESOURCE_EXHAUSTED);
	assert_int_equal(cell_claim_count(f->cell), CLAIMS_MAX);
}

static void a_principal_that_fills_the_cell_leaves_room_for_others(void **state)
{
	struct fixture *f = *state;
	struct entry e = {.kind = ENTRY_CAPACITY, .capacity.bytes = CELL_CAPACITY_MIN_BYTES};

	expect(f, e, ERROR_OK);
	assert_int_equal(fill_with_claims(f), ERROR_STORAGE_FULL);
	assert_int_equal(claim(f, "0", 5).generation, 5 + LIFE_MS);
	e = entry_of(f, ENTRY_CLAIM, "a", 0);
	e.claim.principal = bytes_of_text("bob");
	expect(f, e, ERROR_OK);
	e.claim.path = bytes_of_text("/new");
	expect(f, e, ERROR_OK);
	while (expire(f, CLAIM_LIFE_MAX_MS) > 0)
		;
	assert_int_equal(cell_space(f->cell).session_bytes, 0);
}

/* Loads a copy of the cell, in which the row of one session is replaced. */
static enum error load_with(const struct cell *c, const struct session *s)
{
	struct cell *copy = cell_load_begin();
	enum error error = ERROR_OK;
	struct row row = {0};
	char *trouble = NULL;

	while (error == ERROR_OK && cell_row_after(c, &row, &row)) {
		if (row.kind == ROW_SESSION && row.key == s->id.n)
			row.session = s;
		error = cell_load_row(copy, &row);
	}
	if (error == ERROR_OK)
		error = cell_load_end(copy, &trouble);
	free(trouble);
	cell_free(copy);
	return error;
}

static void damaged_rows_are_refused(void **state)
{
	struct fixture *f = *state;
	struct cell_claim damaged[5];
	struct session s;

	claim(f, "a", 0);
	s = *cell_session(f->cell, claim(f, "b", 0).session);
	assert_int_equal(load_with(f->cell, &s), ERROR_OK);
	s.caches = true;
	assert_int_equal(load_with(f->cell, &s), ERROR_STORAGE_CORRUPT);
	s.caches = false;
	for (int i = 0; i < 5; i++)
		damaged[i] = *s.claim;
	damaged[0].id = bytes_of_text("a");
	damaged[1].id = BYTES_NONE;
	damaged[2].instance++;
	damaged[3].deadline_ms++;
	damaged[4].collected = true;
	for (int i = 0; i < 5; i++) {
		s.claim = &damaged[i];
		assert_int_equal(load_with(f->cell, &s), ERROR_STORAGE_CORRUPT);
	}
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, fixture_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_claim_ends_at_its_deadline_without_a_lock_delay),
		TEST(late_and_repeated_requests_never_shorten_a_claim),
		TEST(another_identity_cannot_affect_a_claim),
		TEST(a_waiter_gets_its_life_only_by_collecting_the_grant),
		TEST(an_expiry_is_bounded_and_grants_nothing_to_claims_that_it_ends),
		TEST(only_an_operator_can_use_the_number_of_a_claim),
		TEST(a_deletion_ends_waiters_but_not_holders),
		TEST(an_ephemeral_file_lasts_as_long_as_its_claims),
		TEST(a_node_with_an_unchecked_acl_is_refused),
		TEST(a_restore_keeps_holders_and_the_clock),
		TEST(refused_claims_leave_no_node),
		TEST(a_realm_leaves_claims_for_the_others),
		TEST(the_number_of_claims_is_limited),
		TEST(a_principal_that_fills_the_cell_leaves_room_for_others),
		TEST(damaged_rows_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
