/*
 * cell: another cell made of one, as a restore does it.
 */
#include "cell_fixture.h"

static const struct cell_genesis other = {
	.cell_id_high = 70,
	.cell_id_low = 110,
	.name = {(const uint8_t *)"other", 5},
	.handle_key = {9, 9},
	.wall_unix_ms = 5000,
};

static void begin_anew(struct fixture *f, uint64_t revision, uint64_t epoch)
{
	struct cell *copy;

	cell_become_successor(f->cell, &other, (struct revision){revision}, (struct epoch){epoch});
	assert_sound(f->cell);
	copy = reload(f->cell);
	assert_true(digests_equal(cell_digest(copy), cell_digest(f->cell)));
	cell_free(copy);
}

static void it_is_another_cell_with_the_same_nodes(void **state)
{
	struct fixture *f = *state;
	uint64_t node = make_file(f, "/f");
	const struct cell_meta *m = cell_meta(f->cell);
	uint64_t generation = write_node(f, node, "kept", 0).generation;

	begin_anew(f, 1000000, 500);
	assert_int_equal(m->cell_id_high, 70);
	assert_int_equal(m->cell_id_low, 110);
	assert_true(bytes_equal(m->name, bytes_of_text("other")));
	assert_int_equal(m->handle_key[0], 9);
	assert_int_equal(m->wall_unix_ms, 5000);
	assert_int_equal(m->master.n, 0);
	assert_int_equal(m->revision.n, 1000000);
	assert_int_equal(m->epoch.n, 500);
	assert_true(bytes_equal(cell_node(f->cell, node)->contents, bytes_of_text("kept")));
	assert_int_equal(cell_node(f->cell, node)->contents_generation, generation);
	assert_int_equal(make_file(f, "/g"), 1000001);
}

/* Whoever belonged to the former cell is nobody here: the new replicas would wait for them for
 * ever. */
static void members_are_those_it_is_made_with(void **state)
{
	struct fixture *f = *state;

	cell_set_members(f->cell, bytes_of_text("replicas 1, 2, 6"));
	begin_anew(f, 1000000, 500);
	assert_int_equal(cell_meta(f->cell)->members.size, 0);
}

static void numbers_never_go_back(void **state)
{
	struct fixture *f = *state;
	uint64_t revision, epoch = now_epoch(f).n;

	make_file(f, "/f");
	revision = cell_meta(f->cell)->revision.n;
	begin_anew(f, 1, 0);
	assert_int_equal(cell_meta(f->cell)->revision.n, revision);
	assert_int_equal(cell_meta(f->cell)->epoch.n, epoch);
}

/* A holder of the former cell may not know yet: lock-delay. Then the next token is larger. */
static void sessions_end_as_if_they_had_failed(void **state)
{
	struct fixture *f = *state;
	struct session_id a = make_session(f), b = make_session(f), c;
	uint64_t node = make_file(f, "/f");
	struct result held = acquire(f, a, node, 1, LOCK_EXCLUSIVE), next;
	const struct lock *lock;

	acquire(f, b, node, 1, LOCK_EXCLUSIVE);
	begin_anew(f, 1000000, 0);
	lock = cell_node(f->cell, node)->lock;
	assert_int_equal(cell_session_count(f->cell), 0);
	assert_int_equal(lock->holder_count + lock->waiter_count, 0);
	assert_int_equal(lock->delay_ns, CELL_LOCK_DELAY_DEFAULT_NS);
	assert_int_equal(end_delay(f, node, lock->delay_began).error, ERROR_OK);
	c = make_session(f);
	next = acquire(f, c, node, 1, LOCK_EXCLUSIVE);
	assert_true(next.token.n > 1000000 && held.token.n < 1000000);
}

static void ephemeral_nodes_go_with_their_parents(void **state)
{
	struct fixture *f = *state;
	struct session_id s = make_session(f);
	const struct node_options directory = {.kind = NODE_DIRECTORY, .ephemeral = true};
	const struct node_options file = {.ephemeral = true};
	uint64_t locked;

	assert_int_equal(create(f, s, "/d", directory).error, ERROR_OK);
	assert_int_equal(create(f, s, "/d/e", directory).error, ERROR_OK);
	assert_int_equal(create(f, s, "/d/e/f", file).error, ERROR_OK);
	locked = create(f, s, "/locked", file).instance;
	acquire(f, s, locked, 1, LOCK_EXCLUSIVE);
	begin_anew(f, 0, 0);
	assert_null(cell_node_at(f->cell, bytes_of_text("/d")));
	/* One whose lock-delay runs goes after it, as it always does. */
	assert_int_equal(cell_node_count(f->cell), 2);
	end_delay(f, locked, cell_node(f->cell, locked)->lock->delay_began);
	assert_non_null(cell_reapable_after(f->cell, 0));
}

/* Clients and storage of an earlier cell know smaller numbers alone, whatever that one did. */
static void numbers_of_a_new_cell_begin_at_its_clock(void **state)
{
	const int64_t made_ms = 1800000000500;
	struct cell_genesis genesis = other;
	struct fixture *f = *state, later = {0};
	uint64_t node;

	genesis.wall_unix_ms = made_ms;
	later.cell = cell_new_by_clock(&genesis);
	assert_sound(later.cell);
	assert_int_equal(cell_meta(later.cell)->revision.n, (UINT64_C(18000000005) << 20) / 10);
	assert_int_equal(cell_meta(later.cell)->epoch.n, (UINT64_C(18000000005) << 10) / 10);
	assert_int_equal(cell_node_count(later.cell), 1);
	assert_true(make_session(&later).n > make_session(f).n);
	node = make_file(&later, "/f");
	assert_true(acquire(&later, make_session(&later), node, 1, LOCK_EXCLUSIVE).token.n >
		    UINT64_C(1800000000) << 20);
	cell_free(later.cell);
}

/* A clock that was never set, and one that is centuries ahead, make a cell that works. */
static void absurd_clocks_make_a_cell(void **state)
{
	static const int64_t clocks_ms[] = {INT64_MIN, -1, 0, 1, INT64_C(1) << 43, INT64_MAX};
	struct cell_genesis genesis = other;

	(void)state;
	for (size_t i = 0; i < sizeof(clocks_ms) / sizeof(clocks_ms[0]); i++) {
		struct fixture f = {0};

		genesis.wall_unix_ms = clocks_ms[i];
		f.cell = cell_new_by_clock(&genesis);
		assert_sound(f.cell);
		assert_true(cell_meta(f.cell)->revision.n >= 1);
		assert_true(cell_meta(f.cell)->revision.n <= CELL_REVISION_START_MAX);
		make_file(&f, "/f");
		cell_free(f.cell);
	}
}

static uint64_t epoch_at(struct cell *c, int64_t clock_unix_ms)
{
	struct entry e = {.kind = ENTRY_EPOCH,
			  .epoch = {.master = {1}, .clock_unix_ms = clock_unix_ms}};
	struct outcome o;

	cell_apply(c, &e, &o);
	assert_sound(c);
	return o.result.revision.n;
}

/* An epoch raises the revision half as fast as new cells begin, and never lowers it. */
static void an_epoch_follows_the_clock(void **state)
{
	const int64_t made_ms = 1800000000000;
	const uint64_t first = UINT64_C(1800000000) << 20;
	struct cell_genesis genesis = other;
	struct cell *c;

	genesis.wall_unix_ms = made_ms;
	genesis.format = CELL_FORMAT_CLOCK - 1;
	c = cell_new_by_clock(&genesis);
	assert_int_equal(epoch_at(c, made_ms + 10000), first + 1);
	assert_int_equal(epoch_at(c, 0), first + 2);
	cell_raise_format(c, CELL_FORMAT_CLOCK);
	assert_int_equal(epoch_at(c, made_ms + 10000), first + 1 + (10 << 19));
	assert_int_equal(epoch_at(c, made_ms), first + 2 + (10 << 19));
	assert_int_equal(epoch_at(c, INT64_MIN), first + 3 + (10 << 19));
	assert_true(epoch_at(c, INT64_MAX) < CELL_REVISION_START_MAX);
	cell_free(c);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(it_is_another_cell_with_the_same_nodes),
		TEST(members_are_those_it_is_made_with),
		TEST(numbers_never_go_back),
		TEST(sessions_end_as_if_they_had_failed),
		TEST(ephemeral_nodes_go_with_their_parents),
		TEST(numbers_of_a_new_cell_begin_at_its_clock),
		TEST(absurd_clocks_make_a_cell),
		TEST(an_epoch_follows_the_clock),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
