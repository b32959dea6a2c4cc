/*
 * cell: the history. It has every ended hold with its true end, stays within its limits, and says
 * from when on it is complete.
 */
#include "cell_fixture.h"

#define FOUND_MAX 2048
#define DAY_MS (INT64_C(86400) * 1000)

static struct past_hold found[FOUND_MAX];

static int setup(void **state)
{
	fixture_setup(state);
	cell_raise_format(((struct fixture *)*state)->cell, CELL_FORMAT);
	return 0;
}

static void at_time(struct fixture *f, int64_t unix_ms)
{
	apply(f, &(struct entry){.kind = ENTRY_DIGEST, .wall_unix_ms = unix_ms});
}

static enum error set_limits(struct fixture *f, struct history_limits limits)
{
	return apply(f, &(struct entry){.kind = ENTRY_HISTORY_LIMITS,
					.history_limits = {true, limits}})
		.error;
}

static uint32_t find_between(const struct cell *c, const char *path, int64_t since, int64_t until)
{
	const struct history_query q = {.path = bytes_of_text(path),
					.before = UINT64_MAX,
					.ended_before = {UINT64_MAX},
					.since_unix_ms = since,
					.until_unix_ms = until};

	return cell_history_find(c, &q, FOUND_MAX, found);
}

static uint32_t find(const struct fixture *f, const char *path)
{
	return find_between(f->cell, path, 0, INT64_MAX);
}

static int64_t complete_after(const struct fixture *f, const char *path)
{
	return cell_history_complete_after(f->cell, bytes_of_text(path));
}

/* Holds the lock from that time on, for 5 ms. */
static void hold_at(struct fixture *f, struct session_id s, uint64_t lock, int64_t unix_ms)
{
	at_time(f, unix_ms);
	assert_int_equal(try_acquire(f, s, lock, 1, LOCK_EXCLUSIVE).error, ERROR_OK);
	at_time(f, unix_ms + 5);
	assert_int_equal(release(f, s, lock, 1).error, ERROR_OK);
}

static void assert_text(struct bytes b, const char *text)
{
	assert_true(bytes_equal(b, bytes_of_text(text)));
}

static void a_hold_is_told_with_all_that_is_known(void **state)
{
	struct fixture *f = *state;
	const uint64_t lock = make_file(f, "/l");
	struct entry e = {.kind = ENTRY_SESSION_CREATE,
			  .session_create = {bytes_of_text("ann"), bytes_of_text("web3"),
					     bytes_of_text("backup"), 77}};
	const struct session_id s = apply(f, &e).session;
	struct result got, revoked;
	struct cell *copy;

	e = acquire_entry(s, lock, 4, LOCK_EXCLUSIVE);
	e.acquire.owner = bytes_of_text("order 9");
	e.wall_unix_ms = 2000;
	got = apply(f, &e);
	for (int64_t ms = 2500; ms <= 2600; ms += 100) {
		at_time(f, ms);
		acquire(f, make_session(f), lock, 1, LOCK_SHARED);
	}
	revoked = apply(f, &(struct entry){.kind = ENTRY_REVOKE,
					   .wall_unix_ms = 9000,
					   .revoke = {lock, got.grant, bytes_of_text("it hangs")}});
	end_session(f, s, SESSION_END_CLOSED);
	copy = reload(f->cell);
	assert_int_equal(find_between(copy, "/l", 0, INT64_MAX), 1);
	assert_true(found[0].end == HOLD_REVOKED && found[0].mode == LOCK_EXCLUSIVE);
	assert_true(found[0].session.n == s.n && found[0].handle.n == 4 && found[0].pid == 77);
	assert_true(found[0].token.n == got.token.n && found[0].ended.n == revoked.revision.n);
	assert_true(found[0].since_unix_ms == 2000 && found[0].ended_unix_ms == 9000);
	assert_true(found[0].waiter_count == 2 && found[0].longest_wait_ms == 6500);
	assert_text(found[0].principal, "ann");
	assert_text(found[0].host, "web3");
	assert_text(found[0].command, "backup");
	assert_text(found[0].owner, "order 9");
	assert_text(found[0].reason, "it hangs");
	cell_free(copy);
}

static void every_end_has_its_name(void **state)
{
	static const enum hold_end ends[] = {HOLD_RELEASED, HOLD_SESSION_CLOSED,
					     HOLD_SESSION_EXPIRED, HOLD_SESSION_ENDED,
					     HOLD_RESTORED};
	struct fixture *f = *state;
	const uint64_t lock = make_file(f, "/l"), gone = make_file(f, "/gone");
	struct session_id s[5];

	for (int i = 0; i < 5; i++) {
		s[i] = make_session(f);
		acquire(f, s[i], lock, 0, LOCK_SHARED);
	}
	acquire(f, s[0], gone, 2, LOCK_EXCLUSIVE);
	assert_int_equal(delete_node(f, s[0], gone).error, ERROR_OK);
	assert_true(find(f, "/gone") == 1 && found[0].end == HOLD_NODE_DELETED);
	keep_entry(f, ENTRY_CLOSE, s[0], lock);
	end_session(f, s[1], SESSION_END_CLOSED);
	end_session(f, s[2], SESSION_END_EXPIRED);
	end_session(f, s[3], SESSION_END_REVOKED);
	cell_become_successor(f->cell,
			      &(struct cell_genesis){.wall_unix_ms = 5000, .format = CELL_FORMAT},
			      (struct revision){1000}, (struct epoch){9});
	assert_int_equal(find(f, "/l"), 5);
	for (int i = 0; i < 5; i++)
		assert_true(found[4 - i].end == ends[i] && found[4 - i].session.n == s[i].n);
	assert_int_equal(complete_after(f, "/l"), 5000);
}

static void a_multi_that_is_undone_leaves_nothing(void **state)
{
	struct fixture *f = *state;
	const struct session_id s = make_session(f);
	const struct multi_op ops[] = {
		{.kind = MULTI_RELEASE, .path = bytes_of_text("/l"), .handle = {1}},
		{.kind = MULTI_DELETE, .path = bytes_of_text("/none")},
	};
	struct entry e = {.kind = ENTRY_MULTI, .session = s, .multi = {2, ops}};

	acquire(f, s, make_file(f, "/l"), 1, LOCK_EXCLUSIVE);
	assert_int_equal(apply(f, &e).error, ERROR_NOT_FOUND);
	assert_int_equal(find(f, "/l"), 0);
	e.multi.count = 1;
	assert_int_equal(apply(f, &e).error, ERROR_OK);
	assert_int_equal(find(f, "/l"), 1);
}

/* Makes "/l", with a holder without a lock-delay and two waiters. Returns the holder. */
static struct session_id holder_with_waiters(struct fixture *f)
{
	const uint64_t lock = make_file(f, "/l");
	struct entry e = acquire_entry(make_session(f), lock, 1, LOCK_EXCLUSIVE);

	e.acquire.lock_delay_ns = 0;
	apply(f, &e);
	for (int i = 0; i < 2; i++)
		acquire(f, make_session(f), lock, 1, LOCK_EXCLUSIVE);
	return e.session;
}

static void a_restore_makes_no_waiter_a_holder(void **state)
{
	struct fixture *f = *state;
	const struct session_id holder = holder_with_waiters(f);

	cell_become_successor(f->cell, &(struct cell_genesis){.format = CELL_FORMAT},
			      (struct revision){1000}, (struct epoch){9});
	assert_sound(f->cell);
	assert_int_equal(find(f, "/l"), 1);
	assert_true(found[0].session.n == holder.n && found[0].end == HOLD_RESTORED);
}

static void release_and_delete(struct fixture *f)
{
	const struct multi_op ops[] = {
		{.kind = MULTI_RELEASE, .path = bytes_of_text("/l"), .handle = {1}},
		{.kind = MULTI_DELETE, .path = bytes_of_text("/l")},
	};
	const struct entry e = {.kind = ENTRY_MULTI,
				.session = holder_with_waiters(f),
				.multi = {2, ops}};

	assert_int_equal(apply(f, &e).error, ERROR_OK);
}

/* An older format keeps the grant, since replicas of the older version make it. */
static void a_multi_that_deletes_makes_no_waiter_a_holder(void **state)
{
	struct fixture *f = *state;

	cell_raise_format(f->cell, CELL_FORMAT_NO_LAST_GRANT - 1);
	release_and_delete(f);
	assert_int_equal(count_effects(f, EFFECT_GRANTED), 1);
	assert_int_equal(find(f, "/l"), 2);
	cell_raise_format(f->cell, CELL_FORMAT_NO_LAST_GRANT);
	release_and_delete(f);
	assert_int_equal(count_effects(f, EFFECT_GRANTED), 0);
	assert_int_equal(count_effects(f, EFFECT_WAIT_ENDED), 2);
	assert_true(find(f, "/l") == 3 && found[0].end == HOLD_RELEASED);
}

static void a_busy_lock_loses_only_its_own_holds(void **state)
{
	struct fixture *f = *state;
	const struct session_id s = make_session(f);
	const uint64_t busy = make_file(f, "/busy");
	uint32_t count;

	set_limits(f, (struct history_limits){.holds = 100});
	hold_at(f, s, make_file(f, "/quiet"), 2000);
	for (int64_t i = 1; i <= 500; i++) {
		hold_at(f, s, busy, 2000 + 10 * i);
		count = find(f, "/busy");
		assert_in_range(count, i < 100 ? i : 100, 100 + HISTORY_PAGE_HOLDS_MAX - 1);
		assert_int_equal(complete_after(f, "/busy"),
				 count == i ? 0 : found[count - 1].since_unix_ms - 5);
	}
	assert_true(find(f, "/quiet") == 1 && complete_after(f, "/quiet") == 0);
	for (int64_t ms = 6500; ms <= 7005; ms++) {
		assert_int_equal(find_between(f->cell, "/busy", ms, ms), ms % 10 <= 5);
		assert_true(ms % 10 > 5 || found[0].since_unix_ms == ms - ms % 10);
	}
}

/* Ends a hold of 5 ms, with a revocation if it `fails`. Returns when it has ended. */
static int64_t hold_next(struct fixture *f, struct session_id s, uint64_t lock, bool fails)
{
	const int64_t unix_ms = cell_meta(f->cell)->wall_unix_ms + 5;
	struct entry e = acquire_entry(s, lock, 1, LOCK_EXCLUSIVE);
	struct result got;

	e.wall_unix_ms = unix_ms;
	e.acquire.lock_delay_ns = 0;
	got = apply(f, &e);
	assert_int_not_equal(got.grant.revision.n, 0);
	at_time(f, unix_ms + 5);
	if (fails)
		apply(f, &(struct entry){.kind = ENTRY_REVOKE, .revoke = {lock, got.grant}});
	else
		release(f, s, lock, 1);
	return unix_ms + 5;
}

static uint32_t count_abnormal(uint32_t count)
{
	uint32_t abnormal = 0;

	for (uint32_t i = 0; i < count; i++)
		abnormal += !hold_is_normal(&found[i]);
	return abnormal;
}

/* Checks the history of /l against all `count` holds that it has had, the oldest first. */
static void assert_retention(struct fixture *f, uint32_t limit, const int64_t *ends,
			     const bool *fails, uint32_t count)
{
	const uint32_t kept = find(f, "/l"), page = limit < 32 ? 0 : limit / 16 - 1;
	const uint32_t reserved[2] = {limit / 4, limit / 2};
	uint32_t at = 0, newer[2] = {0};

	assert_in_range(kept, count < limit ? count : limit, limit + HISTORY_PAGE_HOLDS_MAX - 1);
	for (uint32_t i = count; i-- > 0; newer[fails[i]]++) {
		if (at < kept && found[at].ended_unix_ms == ends[i]) {
			assert_int_equal(!hold_is_normal(&found[at++]), fails[i]);
			continue;
		}
		assert_true(ends[i] <= complete_after(f, "/l"));
		assert_true(newer[fails[i]] + page >= reserved[fails[i]]);
	}
	assert_int_equal(at, kept);
}

/* Phases with no, few, many and only failures follow each other. A replica restarts in each. */
static void each_kind_of_hold_keeps_its_part(void **state)
{
	static const uint32_t limits[] = {1, 3, 10, 100};
	static const uint32_t percents[] = {100, 0, 2, 50, 0, 100, 97, 0};
	static int64_t ends[8 * 160];
	static bool fails[8 * 160];
	uint64_t random = 1;

	for (size_t l = 0; l < sizeof(limits) / sizeof(limits[0]); l++) {
		struct fixture *f, copy = {0};
		struct session_id s;
		uint64_t lock;

		fixture_teardown(state);
		setup(state);
		f = *state;
		s = make_session(f);
		lock = make_file(f, "/l");
		set_limits(f, (struct history_limits){.holds = limits[l]});
		for (uint32_t i = 0; i < 8 * 160; i++) {
			if (i % 160 == 0) {
				cell_free(copy.cell);
				copy.cell = reload(f->cell);
			}
			random = random * UINT64_C(6364136223846793005) + 1;
			fails[i] = (random >> 33) % 100 < percents[i / 160];
			ends[i] = hold_next(f, s, lock, fails[i]);
			hold_next(&copy, s, lock, fails[i]);
			assert_true(digest_equal(cell_digest(copy.cell), cell_digest(f->cell)));
			assert_retention(f, limits[l], ends, fails, i + 1);
		}
		cell_free(copy.cell);
	}
}

/* Returns how many failures remain of one that 200 normal holds have followed. */
static uint32_t fail_and_go_on(struct fixture *f)
{
	const struct session_id s = make_session(f);
	const uint64_t lock = make_file(f, "/l");

	set_limits(f, (struct history_limits){.holds = 100});
	for (int i = 0; i <= 200; i++)
		hold_next(f, s, lock, i == 0);
	return count_abnormal(find(f, "/l"));
}

static void a_cell_of_format_9_retains_nothing(void **state)
{
	cell_raise_format(((struct fixture *)*state)->cell, CELL_FORMAT_SERIES - 1);
	assert_int_equal(fail_and_go_on(*state), 0);
}

static void age_erases_retained_holds(void **state)
{
	struct fixture *f = *state;
	uint32_t count;

	assert_int_equal(fail_and_go_on(f), 1);
	count = find(f, "/l");
	at_time(f, found[count - 1].ended_unix_ms + HISTORY_AGE_DEFAULT_MS + 1);
	assert_int_equal(find(f, "/l"), count - 1);
	assert_int_equal(count_abnormal(count - 1), 0);
}

static void disabling_erases_retained_holds(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(fail_and_go_on(f), 1);
	set_limits(f, (struct history_limits){.holds = 0});
	assert_int_equal(cell_history_totals(f->cell).size_bytes, 0);
}

/* Ends one hold on each of 300 new paths, which exceed the least size three times. */
static void use_keys(struct fixture *f, const char *principal, bool fails)
{
	const struct entry create = {.kind = ENTRY_SESSION_CREATE,
				     .session_create.principal = bytes_of_text(principal)};
	const struct session_id s = apply(f, &create).session;

	for (int i = 0; i < 300; i++) {
		char path[32];

		snprintf(path, sizeof(path), "/%llu",
			 (unsigned long long)cell_meta(f->cell)->revision.n);
		hold_next(f, s, make_file(f, path), fails);
		assert_true(cell_history_totals(f->cell).size_bytes <= HISTORY_SIZE_MIN_BYTES);
	}
}

static void a_full_history_retains_failures(void **state)
{
	struct fixture *f = *state, copy;
	const struct session_id s = make_session(f);
	int64_t ended_unix_ms;

	set_limits(f, (struct history_limits){.holds = 100, .size_bytes = HISTORY_SIZE_MIN_BYTES});
	hold_next(f, s, make_file(f, "/nightly"), false);
	use_keys(f, "alice", false);
	ended_unix_ms = hold_next(f, s, make_file(f, "/1"), true);
	use_keys(f, "alice", false);
	assert_true(find(f, "/1") == 1 && complete_after(f, "/1") >= ended_unix_ms);
	copy = (struct fixture){.cell = reload(f->cell)};
	use_keys(f, "mallory", true);
	use_keys(&copy, "mallory", true);
	assert_true(digest_equal(cell_digest(copy.cell), cell_digest(f->cell)));
	cell_free(copy.cell);
	assert_true(find(f, "/1") == 1 && find(f, "/nightly") == 1);
}

static void the_size_is_never_exceeded(void **state)
{
	static const uint8_t text[CELL_TEXT_MAX_BYTES];
	const struct bytes longest = {text, sizeof(text)};
	struct fixture *f = *state;
	const struct entry create = {.kind = ENTRY_SESSION_CREATE,
				     .session_create = {longest, longest, longest}};
	const struct session_id small = make_session(f);

	set_limits(f, (struct history_limits){1000, 0, HISTORY_SIZE_MIN_BYTES});
	for (int64_t i = 0; i < 1000; i++) {
		const bool large = i % 250 >= 230;
		char path[CELL_NAME_MAX_BYTES];

		snprintf(path, sizeof(path), "/%0*d", large ? 250 : 1, (int)i);
		hold_at(f, large ? apply(f, &create).session : small, make_file(f, path),
			2000 + 10 * i);
		assert_int_equal(find(f, path), 1);
		assert_true(cell_history_totals(f->cell).size_bytes <= HISTORY_SIZE_MIN_BYTES);
	}
	assert_true(cell_history_totals(f->cell).size_bytes > HISTORY_SIZE_MIN_BYTES / 4);
	assert_true(find(f, "/10") == 0 && complete_after(f, "/10") >= 2105);
}

/* Ends a hold on each of 200 new paths, which fill a history of the least size twice. */
static void flood(struct fixture *f, const char *principal, int name_bytes, size_t owner_bytes)
{
	static const uint8_t owner[CELL_TEXT_MAX_BYTES];
	const struct entry create = {.kind = ENTRY_SESSION_CREATE,
				     .session_create.principal = bytes_of_text(principal)};
	const struct session_id s = apply(f, &create).session;

	for (int i = 0; i < 200; i++) {
		char path[CELL_PATH_MAX_BYTES];
		struct entry e;

		snprintf(path, sizeof(path), "/%0*llu", name_bytes,
			 (unsigned long long)cell_meta(f->cell)->revision.n);
		e = acquire_entry(s, make_file(f, path), 1, LOCK_EXCLUSIVE);
		e.acquire.owner = (struct bytes){owner, owner_bytes};
		assert_int_equal(apply(f, &e).error, ERROR_OK);
		release(f, s, e.acquire.instance, 1);
	}
	assert_true(cell_history_totals(f->cell).size_bytes <= HISTORY_SIZE_MIN_BYTES);
}

/* The flood comes from another principal, or has long holds. */
static void a_flood_evicts_its_own_holds(void **state)
{
	struct fixture *f = *state, copy;
	const struct session_id s = make_session(f);
	const uint64_t lock = make_file(f, "/nightly");

	set_limits(f, (struct history_limits){.holds = 100, .size_bytes = HISTORY_SIZE_MIN_BYTES});
	for (int64_t day = 1; day <= 10; day++)
		hold_at(f, s, lock, day * DAY_MS);
	flood(f, "mallory", 150, 0);
	copy = (struct fixture){.cell = reload(f->cell)};
	flood(f, "alice", 200, 200);
	assert_true(find(f, "/nightly") == 10 && complete_after(f, "/nightly") == 0);
	/* A replica that has loaded its state evicts the same pages. */
	flood(&copy, "alice", 200, 200);
	assert_true(digest_equal(cell_digest(copy.cell), cell_digest(f->cell)));
	cell_free(copy.cell);
	flood(f, "alice", 150, 0);
	if (cell_meta(f->cell)->format >= CELL_FORMAT_CROWDS)
		assert_true(find(f, "/nightly") == 10 && complete_after(f, "/nightly") == 0);
	else
		assert_true(find(f, "/nightly") == 0 &&
			    complete_after(f, "/nightly") >= 10 * DAY_MS);
}

static void a_cell_of_format_7_evicts_by_principal_alone(void **state)
{
	cell_raise_format(((struct fixture *)*state)->cell, CELL_FORMAT_CROWDS - 1);
	a_flood_evicts_its_own_holds(state);
}

static void a_cell_of_format_7_fills_its_size(void **state)
{
	struct fixture *f = *state;

	cell_raise_format(f->cell, CELL_FORMAT_CROWDS - 1);
	the_size_is_never_exceeded(state);
	assert_true(cell_history_totals(f->cell).size_bytes > HISTORY_SIZE_MIN_BYTES * 3 / 4);
}

static void hold_ephemeral(struct fixture *f, struct session_id s, const char *path, int times)
{
	const struct multi_op ops[] = {
		{.kind = MULTI_CREATE,
		 .path = bytes_of_text(path),
		 .node_kind = NODE_FILE,
		 .ephemeral = true},
		{.kind = MULTI_ACQUIRE, .path = bytes_of_text(path), .mode = LOCK_EXCLUSIVE},
		{.kind = MULTI_DELETE, .path = bytes_of_text(path)},
	};
	const struct entry e = {.kind = ENTRY_MULTI, .session = s, .multi = {3, ops}};

	while (times-- > 0)
		assert_int_equal(apply(f, &e).error, ERROR_OK);
}

/* Uses 400 names one to three times. Each `?` of the form becomes a character of the alphabet. */
static void use_names(struct fixture *f, struct session_id s, const char *form,
		      const char *alphabet)
{
	uint64_t random = cell_meta(f->cell)->revision.n;

	for (int i = 0; i < 400; i++) {
		char path[64];

		snprintf(path, sizeof(path), "%s", form);
		for (char *at = path; (at = strchr(at, '?')) != NULL;) {
			random = random * UINT64_C(6364136223846793005) + 1;
			*at = alphabet[(random >> 33) % strlen(alphabet)];
		}
		hold_ephemeral(f, s, path, 1 + i % 3);
		assert_int_equal(find(f, path), 1 + i % 3);
	}
}

/* All locks have the same session and directory, and the jobs have run only once. */
static void one_off_names_evict_no_job(void **state)
{
	struct fixture *f = *state, copy;
	const struct session_id s = make_session(f);

	set_limits(f, (struct history_limits){.holds = 100, .size_bytes = HISTORY_SIZE_MIN_BYTES});
	hold_at(f, s, make_file(f, "/before"), 2000);
	use_names(f, s, "/order?????????", "0123456789");
	use_names(f, s, "/????????_????_????", "0123456789abcdef");
	hold_ephemeral(f, s, "/between2", 1);
	hold_ephemeral(f, s, "/order1", 1);
	hold_ephemeral(f, s, "/order2", 1);
	hold_ephemeral(f, s, "/order3", 20);
	at_time(f, DAY_MS);
	hold_ephemeral(f, s, "/order2", 1);
	copy = (struct fixture){.cell = reload(f->cell)};
	for (int i = 0; i < 2; i++) {
		use_names(i == 0 ? f : &copy, s, "/order?????????", "0123456789");
		use_names(i == 0 ? f : &copy, s, "/??????", "abcdefghijklmnopqrstuvwxyz");
	}
	assert_true(digest_equal(cell_digest(copy.cell), cell_digest(f->cell)));
	cell_free(copy.cell);
	assert_true(find(f, "/before") == 1 && find(f, "/between2") == 1);
	assert_true(find(f, "/order2") == 2 && find(f, "/order3") == 20);
	assert_true(find(f, "/order1") == 0 && complete_after(f, "/order1") >= 2005);
	assert_true(cell_history_totals(f->cell).size_bytes < HISTORY_SIZE_MIN_BYTES / 2);
}

static void one_off_names_evict_no_job_of_a_small_cell(void **state)
{
	struct fixture *f = *state;
	const struct session_id s = make_session(f);

	apply(f,
	      &(struct entry){.kind = ENTRY_CAPACITY, .capacity.bytes = CELL_CAPACITY_MIN_BYTES});
	hold_ephemeral(f, s, "/nightly", 1);
	use_names(f, s, "/order?????????", "0123456789");
	assert_int_equal(find(f, "/nightly"), 1);
}

static void one_off_names_yield_in_a_full_history(void **state)
{
	struct fixture *f = *state;
	const struct session_id s = make_session(f);
	uint32_t holds = 0;

	set_limits(f, (struct history_limits){HISTORY_HOLDS_MAX, 0, HISTORY_SIZE_MIN_BYTES});
	for (; cell_history_totals(f->cell).size_bytes < HISTORY_SIZE_MIN_BYTES * 7 / 8; holds++)
		hold_ephemeral(f, s, "/busy", 1);
	use_names(f, s, "/order?????????", "0123456789");
	assert_int_equal(find(f, "/busy"), holds);
}

/* Replicas of the former version evict by age alone, so all others must do the same. */
static void a_cell_of_format_5_evicts_by_age(void **state)
{
	struct fixture *f = *state;

	cell_raise_format(f->cell, CELL_FORMAT_HISTORY);
	set_limits(f, (struct history_limits){.holds = 100, .size_bytes = HISTORY_SIZE_MIN_BYTES});
	hold_at(f, make_session(f), make_file(f, "/nightly"), DAY_MS);
	flood(f, "mallory", 150, 0);
	assert_int_equal(find(f, "/nightly"), 0);
}

static void old_holds_go_in_portions(void **state)
{
	struct fixture *f = *state;
	const struct session_id s = make_session(f);
	const uint64_t lock = make_file(f, "/l");

	for (int64_t day = 1; day <= 20; day++)
		hold_at(f, s, lock, day * DAY_MS);
	assert_false(cell_history_has_excess(f->cell, 31 * DAY_MS));
	assert_true(cell_history_has_excess(f->cell, 32 * DAY_MS));
	at_time(f, 45 * DAY_MS);
	assert_in_range(find(f, "/l"), 7, 19);
	apply(f, &(struct entry){.kind = ENTRY_HISTORY_LIMITS});
	assert_int_equal(find(f, "/l"), 6);
	assert_int_equal(complete_after(f, "/l"), 14 * DAY_MS + 5);
}

static void the_history_knows_when_it_was_not_kept(void **state)
{
	struct fixture *f = *state;
	const struct session_id s = make_session(f);
	const uint64_t lock = make_file(f, "/l");

	hold_at(f, s, lock, 2000);
	assert_int_equal(set_limits(f, (struct history_limits){.holds = 5}), ERROR_MALFORMED);
	cell_raise_format(f->cell, CELL_FORMAT);
	assert_true(find(f, "/l") == 0 && complete_after(f, "/l") == 2005);
	hold_at(f, s, lock, 3000);
	assert_true(find(f, "/l") == 1 && complete_after(f, "/l") == 2005);
	set_limits(f, (struct history_limits){.holds = 0});
	hold_at(f, s, lock, 4000);
	assert_int_equal(cell_history_totals(f->cell).size_bytes, 0);
	assert_int_equal(set_limits(f, (struct history_limits){.holds = HISTORY_HOLDS_MAX + 1}),
			 ERROR_MALFORMED);
	set_limits(f, (struct history_limits){.holds = 5});
	hold_at(f, s, lock, 5000);
	assert_true(find(f, "/l") == 1 && complete_after(f, "/l") == 4005);
}

static void a_clock_that_was_far_ahead_spoils_no_later_hold(void **state)
{
	struct fixture *f = *state;
	const struct session_id s = make_session(f);
	const uint64_t lock = make_file(f, "/l");

	hold_at(f, s, lock, 5 * DAY_MS);
	hold_at(f, s, lock, DAY_MS);
	assert_int_equal(find_between(f->cell, "/l", DAY_MS, DAY_MS), 1);
	hold_at(f, s, lock, DAY_MS - 1000);
	assert_true(find(f, "/l") == 3 && found[0].since_unix_ms == DAY_MS + 5);
}

/* An entry of a former master may be chosen long after it was made. */
static void a_late_entry_does_not_set_the_clock_back(void **state)
{
	struct fixture *f = *state;
	const struct session_id s = make_session(f);
	const struct entry late = {.kind = ENTRY_DIGEST,
				   .origin_epoch = now_epoch(f),
				   .wall_unix_ms = 2000};

	set_limits(f, (struct history_limits){.holds = 5, .age_ms = HISTORY_AGE_MIN_MS});
	apply(f, &(struct entry){.kind = ENTRY_EPOCH, .epoch = {.master = {2}}});
	hold_at(f, s, make_file(f, "/l"), DAY_MS);
	at_time(f, DAY_MS + 2 * HISTORY_AGE_MIN_MS);
	apply(f, &late);
	apply(f, &(struct entry){.kind = ENTRY_EPOCH, .wall_unix_ms = 2000});
	at_time(f, DAY_MS + 3 * HISTORY_AGE_MIN_MS);
	assert_int_equal(find(f, "/l"), 0);
	assert_int_equal(complete_after(f, "/l"), DAY_MS + 5);
}

static void a_clock_that_was_far_behind_hides_no_gap(void **state)
{
	struct fixture *f = *state;

	hold_at(f, make_session(f), make_file(f, "/l"), 5 * DAY_MS);
	at_time(f, 40 * DAY_MS);
	at_time(f, DAY_MS);
	at_time(f, 40 * DAY_MS);
	assert_true(find(f, "/l") == 0 && complete_after(f, "/l") == 5 * DAY_MS + 5);
}

static bool loads_with(const struct cell *c, struct bytes holds)
{
	struct cell *copy = cell_load_begin();
	struct row row = {0};
	char *trouble = NULL;
	bool good = true;

	while (good && cell_row_after(c, &row, &row)) {
		struct history_page page = row.kind == ROW_PAGE ? *row.page
								: (struct history_page){0};
		struct row changed = row;

		page.holds = holds;
		changed.page = &page;
		good = cell_load_row(copy, &changed) == ERROR_OK;
	}
	good = good && cell_load_end(copy, &trouble) == ERROR_OK;
	free(trouble);
	cell_free(copy);
	return good;
}

/* These bytes are on disks, so they must never change. */
static void the_stored_form_stays(void **state)
{
	static const uint8_t stored[] = {17, 1, 8, 0xd5, 15,  5,   2,   1,   0,   0, 0,
					 0,  5, 0, 5,    'a', 'l', 'i', 'c', 'e', 0, 0,
					 49, 1, 4, 10,   5,   2,   1,   0,   0,   0, 0};
	struct fixture *f = *state;
	const struct session_id s = make_session(f);
	const uint64_t lock = make_file(f, "/l");
	struct row row = {.kind = ROW_PAGE};

	hold_at(f, s, lock, 2000);
	hold_at(f, s, lock, 2010);
	CHECK(cell_row_after(f->cell, &row, &row) && row.page != NULL);
	assert_true(bytes_equal(row.page->holds, (struct bytes){stored, sizeof(stored)}));
	for (size_t size = 0; size <= sizeof(stored); size++)
		assert_int_equal(loads_with(f->cell, (struct bytes){stored, size}),
				 size == 22 || size == sizeof(stored));
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, setup, fixture_teardown)
	const struct CMUnitTest tests[] = {
		CASE(a_hold_is_told_with_all_that_is_known),
		CASE(every_end_has_its_name),
		CASE(a_multi_that_is_undone_leaves_nothing),
		CASE(a_restore_makes_no_waiter_a_holder),
		cmocka_unit_test_setup_teardown(a_multi_that_deletes_makes_no_waiter_a_holder,
						fixture_setup, fixture_teardown),
		CASE(a_busy_lock_loses_only_its_own_holds),
		CASE(each_kind_of_hold_keeps_its_part),
		cmocka_unit_test_setup_teardown(a_cell_of_format_9_retains_nothing, fixture_setup,
						fixture_teardown),
		CASE(age_erases_retained_holds),
		CASE(disabling_erases_retained_holds),
		CASE(a_full_history_retains_failures),
		CASE(the_size_is_never_exceeded),
		CASE(a_flood_evicts_its_own_holds),
		cmocka_unit_test_setup_teardown(a_cell_of_format_5_evicts_by_age, fixture_setup,
						fixture_teardown),
		cmocka_unit_test_setup_teardown(a_cell_of_format_7_evicts_by_principal_alone,
						fixture_setup, fixture_teardown),
		cmocka_unit_test_setup_teardown(a_cell_of_format_7_fills_its_size, fixture_setup,
						fixture_teardown),
		CASE(one_off_names_evict_no_job),
		CASE(one_off_names_evict_no_job_of_a_small_cell),
		CASE(one_off_names_yield_in_a_full_history),
		CASE(old_holds_go_in_portions),
		cmocka_unit_test_setup_teardown(the_history_knows_when_it_was_not_kept,
						fixture_setup, fixture_teardown),
		CASE(a_clock_that_was_far_ahead_spoils_no_later_hold),
		CASE(a_late_entry_does_not_set_the_clock_back),
		CASE(a_clock_that_was_far_behind_hides_no_gap),
		CASE(the_stored_form_stays),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
