/* A full cell and a full directory refuse growth, and nothing else. The fixture checks all totals
 * after each entry. */
#include "cell_fixture.h"

#define MIB (UINT64_C(1) << 20)

static const uint8_t zeros[CELL_CONTENTS_MAX_BYTES];

static int setup(void **state)
{
	fixture_setup(state);
	cell_raise_format(((struct fixture *)*state)->cell, CELL_FORMAT);
	make_directory(*state, "/w");
	return 0;
}

static enum error set_capacity(struct fixture *f, uint64_t bytes, bool is_override)
{
	return apply(f, &(struct entry){.kind = ENTRY_CAPACITY, .capacity = {bytes, is_override}})
		.error;
}

static enum error set_quota(struct fixture *f, const char *path, uint64_t bytes, uint64_t nodes)
{
	return apply(f, &(struct entry){.kind = ENTRY_QUOTA,
					.quota = {bytes_of_text(path), true, true, {bytes, nodes}}})
		.error;
}

static struct result put(struct fixture *f, struct session_id s, const char *path, size_t size,
			 bool ephemeral)
{
	return apply(f, &(struct entry){.kind = ENTRY_NODE_CREATE,
					.session = s,
					.node_create = {bytes_of_text(path),
							NODE_FILE,
							{zeros, size},
							ephemeral}});
}

static enum error resize(struct fixture *f, struct session_id s, uint64_t instance, size_t size)
{
	return apply(f, &(struct entry){.kind = ENTRY_NODE_WRITE,
					.session = s,
					.node_write = {instance, 0, {zeros, size}}})
		.error;
}

/* Creates files in /w until one is refused, and returns their number. */
static uint32_t flood(struct fixture *f, struct session_id s, size_t size, bool ephemeral)
{
	for (uint32_t count = 0;; count++) {
		char path[32];

		assert_true(count < 5000);
		snprintf(path, sizeof(path), "/w/%llu",
			 (unsigned long long)cell_meta(f->cell)->revision.n);
		if (put(f, s, path, size, ephemeral).error == ERROR_STORAGE_FULL)
			return count;
	}
}

static void fill(struct fixture *f, struct session_id s)
{
	flood(f, s, 20000, false);
	flood(f, s, 1, false);
}

static void restart(struct fixture *f)
{
	struct cell *copy = reload(f->cell);

	assert_true(digests_equal(cell_digest(copy), cell_digest(f->cell)));
	assert_int_equal(cell_space(copy).usage_bytes, cell_space(f->cell).usage_bytes);
	cell_free(f->cell);
	f->cell = copy;
}

/* A new session locks a new name, and publishes its address in both ways. */
static void assert_bystander_is_served(struct fixture *f)
{
	const struct session_id s = make_session(f);
	const struct result lock = put(f, s, "/leader", 0, false);

	assert_int_equal(lock.error, ERROR_OK);
	assert_int_equal(acquire(f, s, lock.instance, 1, LOCK_EXCLUSIVE).error, ERROR_OK);
	assert_int_equal(resize(f, s, lock.instance, 1024), ERROR_OK);
	assert_int_equal(put(f, s, "/address", 1024, true).error, ERROR_OK);
	assert_int_equal(delete_node(f, s, f->outcome.result.instance).error, ERROR_OK);
	assert_int_equal(delete_node(f, s, lock.instance).error, ERROR_OK);
	end_session(f, s, SESSION_END_CLOSED);
}

static void only_growth_is_refused(void **state)
{
	struct fixture *f = *state;
	const struct session_id s = make_session(f);
	const uint64_t file = put(f, s, "/file", 50000, false).instance;
	const struct multi_op move[] = {
		{MULTI_CREATE, bytes_of_text("/copy"), .node_kind = NODE_FILE,
		 .contents = {zeros, 50000}},
		{.kind = MULTI_DELETE, .path = bytes_of_text("/file")},
	};
	struct entry multi = {.kind = ENTRY_MULTI, .session = s, .multi = {1, move}};

	set_capacity(f, MIB, false);
	fill(f, s);
	assert_in_range(cell_space(f->cell).usage_bytes, MIB - 500, MIB);
	assert_int_equal(resize(f, s, file, 51000), ERROR_STORAGE_FULL);
	assert_int_equal(resize(f, s, file, 50000), ERROR_OK);
	assert_int_equal(put(f, s, "/large", 9000, true).error, ERROR_STORAGE_FULL);
	assert_int_equal(apply(f, &multi).error, ERROR_STORAGE_FULL);
	multi.multi.count = 2;
	assert_int_equal(apply(f, &multi).error, ERROR_OK);
	delete_node(f, s, cell_node_at(f->cell, move[0].path)->instance);
	assert_int_equal(put(f, s, "/again", 49000, false).error, ERROR_OK);
}

static void new_sessions_do_not_use_up_the_reserve(void **state)
{
	struct fixture *f = *state;
	struct session_id s = make_session(f);

	set_capacity(f, MIB, false);
	fill(f, s);
	assert_in_range(flood(f, s, 0, false), 30, 50);
	restart(f);
	assert_int_equal(flood(f, s, 0, false), 0);
	for (int i = 0; i < 20; i++) {
		end_session(f, s, SESSION_END_CLOSED);
		s = make_session(f);
		flood(f, s, 0, false);
	}
	flood(f, s, 8000, true);
	flood(f, s, 0, true);
	for (uint64_t h = 1; acquire(f, s, 1, h, LOCK_SHARED).error != ERROR_STORAGE_FULL; h++)
		assert_true(h < 100);
	assert_bystander_is_served(f);
}

static void sessions_are_bounded_and_each_gets_one_lock(void **state)
{
	struct fixture *f = *state;
	const struct session_id s = make_session(f);

	set_capacity(f, MIB, false);
	fill(f, s);
	while (apply(f, &(struct entry){.kind = ENTRY_SESSION_CREATE}).error == ERROR_OK)
		assert_true(cell_space(f->cell).usage_bytes <= MIB + MIB / CELL_RESERVE_DIVISOR);
	assert_int_equal(f->outcome.result.error, ERROR_STORAGE_FULL);
	assert_int_equal(acquire(f, s, 1, 1, LOCK_SHARED).error, ERROR_OK);
	assert_int_equal(acquire(f, s, 1, 1, LOCK_SHARED).error, ERROR_ALREADY_HELD);
	assert_int_equal(acquire(f, s, 1, 2, LOCK_SHARED).error, ERROR_STORAGE_FULL);
}

static void a_process_that_leaks_sessions_leaves_room(void **state)
{
	struct fixture *f = *state;
	struct entry e = {.kind = ENTRY_SESSION_CREATE, .session_create.pid = 4711};

	set_capacity(f, MIB, false);
	fill(f, make_session(f));
	for (int i = 0; apply(f, &e).error != ERROR_STORAGE_FULL; i++)
		assert_true(i < 200);
	restart(f);
	assert_int_equal(apply(f, &e).error, ERROR_STORAGE_FULL);
	assert_bystander_is_served(f);
	e.session_create.host = bytes_of_text("another");
	assert_int_equal(apply(f, &e).error, ERROR_OK);
}

static void a_cell_far_above_its_capacity_serves_locks(void **state)
{
	struct fixture *f = *state;
	const struct session_id s = make_session(f);
	const uint64_t w = cell_node_at(f->cell, bytes_of_text("/w"))->instance;
	const struct node *n;

	set_capacity(f, 8 * MIB, false);
	fill(f, s);
	set_capacity(f, MIB, true);
	restart(f);
	assert_int_equal(flood(f, s, 1, false), 0);
	assert_bystander_is_served(f);
	while ((n = cell_child_after(f->cell, w, BYTES_NONE)) != NULL)
		assert_int_equal(delete_node(f, s, n->instance).error, ERROR_OK);
	assert_int_equal(cell_space(f->cell).reserve_from_bytes, MIB);
	set_capacity(f, 0, true);
	assert_int_equal(cell_space(f->cell).capacity_bytes, 8 * MIB);
}

static void a_changing_capacity_does_not_renew_the_reserve(void **state)
{
	struct fixture *f = *state;

	for (uint64_t i = 0; i < 100; i++) {
		const struct session_id s = make_session(f);

		set_capacity(f, MIB + i % 2 * MIB / 2, false);
		fill(f, s);
		flood(f, s, 0, false);
		end_session(f, s, SESSION_END_CLOSED);
	}
	assert_true(cell_space(f->cell).reserve_from_bytes < MIB * 3 / 2 + 10000);
}

static void history_does_not_add_to_the_usage(void **state)
{
	struct fixture *f = *state;
	const struct session_id s = make_session(f);
	struct entry e = acquire_entry(s, 1, 1, LOCK_EXCLUSIVE);
	uint64_t before;

	set_capacity(f, MIB, false);
	before = cell_space(f->cell).usage_bytes;
	e.acquire.owner = (struct bytes){zeros, CELL_TEXT_MAX_BYTES};
	for (int i = 0; i < 1000; i++) {
		apply(f, &e);
		release(f, s, 1, 1);
		assert_int_equal(cell_space(f->cell).usage_bytes, before);
	}
	assert_in_range(cell_history_totals(f->cell).size_bytes, MIB / 10, MIB / 8);
}

static void quotas_nest_and_outlive_their_directories(void **state)
{
	struct fixture *f = *state;
	const struct session_id s = make_session(f);
	const uint64_t outer = make_directory(f, "/a");
	uint64_t inner = make_directory(f, "/a/b");

	assert_int_equal(set_quota(f, "/a", 10000, 0), ERROR_OK);
	assert_int_equal(set_quota(f, "/a/b", 0, 1), ERROR_OK);
	delete_node(f, s, inner);
	restart(f);
	inner = make_directory(f, "/a/b");
	assert_int_equal(put(f, s, "/a/b/1", 10000, false).error, ERROR_STORAGE_FULL);
	assert_int_equal(f->outcome.result.instance, outer);
	assert_int_equal(put(f, s, "/a/b/1", 5000, false).error, ERROR_OK);
	assert_int_equal(put(f, s, "/a/b/2", 0, false).error, ERROR_STORAGE_FULL);
	assert_int_equal(f->outcome.result.instance, inner);
	assert_int_equal(put(f, s, "/a/bb", 0, false).error, ERROR_OK);
	assert_int_equal(put(f, s, "/aa", 20000, false).error, ERROR_OK);
	assert_int_equal(set_quota(f, "/a/b", 0, 0), ERROR_OK);
	assert_int_equal(put(f, s, "/a/b/2", 0, false).error, ERROR_OK);
	assert_int_equal(set_quota(f, "/aa", 1, 0), ERROR_NOT_DIRECTORY);
	assert_int_equal(set_quota(f, "/none", 1, 0), ERROR_NOT_FOUND);
}

static void locks_have_a_bounded_margin_above_a_quota(void **state)
{
	struct fixture *f = *state;
	const struct session_id s = make_session(f);

	set_quota(f, "/w", 0, 80);
	assert_int_equal(flood(f, s, 0, false), 80);
	assert_int_equal(flood(f, s, 0, true), 10 + 16);
	set_quota(f, "/w", 0, 8);
	assert_int_equal(flood(f, s, 0, true), 1 + 16);
}

static void an_older_format_has_no_limits(void **state)
{
	struct fixture *f = *state;

	cell_raise_format(f->cell, CELL_FORMAT_SPACE - 1);
	assert_int_equal(set_capacity(f, MIB, true), ERROR_MALFORMED);
	assert_int_equal(set_quota(f, "/", 1, 1), ERROR_MALFORMED);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, fixture_teardown)

/* Property: an ephemeral node can be opened, and so deleted, even if the reserve is used up. */
static void ephemeral_node_can_be_opened(void **state)
{
	struct fixture *f = *state;
	struct entry session = {.kind = ENTRY_SESSION_CREATE}, keep = {.kind = ENTRY_KEEP};
	struct session_id writer;

	assert_int_equal(set_capacity(f, MIB, true), ERROR_OK);
	writer = apply(f, &session).session;
	keep.session = apply(f, &session).session;
	keep.keep.instance = put(f, writer, "/leader", 10, true).instance;
	fill(f, writer);
	do
		session.session_create.pid++;
	while (apply(f, &session).error == ERROR_OK);
	for (keep.keep.handle.n = 1; keep.keep.handle.n <= 4; keep.keep.handle.n++)
		assert_int_equal(apply(f, &keep).error, ERROR_OK);
	assert_int_equal(apply(f, &keep).error, ERROR_STORAGE_FULL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(only_growth_is_refused),
		TEST(new_sessions_do_not_use_up_the_reserve),
		TEST(sessions_are_bounded_and_each_gets_one_lock),
		TEST(a_process_that_leaks_sessions_leaves_room),
		TEST(a_cell_far_above_its_capacity_serves_locks),
		TEST(a_changing_capacity_does_not_renew_the_reserve),
		TEST(history_does_not_add_to_the_usage),
		TEST(quotas_nest_and_outlive_their_directories),
		TEST(locks_have_a_bounded_margin_above_a_quota),
		cmocka_unit_test_setup_teardown(an_older_format_has_no_limits, fixture_setup,
						fixture_teardown),
		cmocka_unit_test_setup_teardown(ephemeral_node_can_be_opened, setup,
						fixture_teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
