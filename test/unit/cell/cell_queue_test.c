/*
 * cell: a long queue, in which many places belong to one session. They go with the session, the
 * others stay in order, and move once for all that left.
 *
 * The linker sends the cell's memmove() here (--wrap), so that what moves can be counted.
 */
#include "cell_fixture.h"

#include "base/rng.h"
#include "cell/gaps.h"

#define CROWD 20000u

void *__real_memmove(void *to, const void *from, size_t size);
void *__wrap_memmove(void *to, const void *from, size_t size);
static size_t moved_bytes;

void *__wrap_memmove(void *to, const void *from, size_t size)
{
	moved_bytes += size;
	return __real_memmove(to, from, size);
}

/* Without the invariants, which cost as much as the cell is large. */
static void join(struct fixture *f, struct session_id s, uint64_t node, uint64_t handle)
{
	struct entry e = acquire_entry(s, node, handle, LOCK_EXCLUSIVE);

	cell_apply(f->cell, &e, &f->outcome);
	assert_int_equal(f->outcome.result.error, ERROR_OK);
}

/* Property: wherever the places of a session are in a queue (first, last, alone, side by side, all
 * of them), its end takes just these. */
static void the_places_of_a_session_go_with_it(void **state)
{
	enum { PLACES = 7 };
	struct fixture *f = *state;
	struct session_id holder = make_session(f), stays = make_session(f);

	for (uint32_t places = 0; places < 1u << PLACES; places++) {
		struct session_id goes = make_session(f);
		const struct lock *lock;
		uint32_t left = 0;
		uint64_t node;
		char path[16];

		snprintf(path, sizeof(path), "/%u", places);
		node = make_file(f, path);
		acquire(f, holder, node, 1, LOCK_EXCLUSIVE);
		/* The later a place, the smaller its handle: the session's order is another. */
		for (uint32_t i = 0; i < PLACES; i++)
			acquire(f, places >> i & 1 ? goes : stays, node, PLACES - i,
				LOCK_EXCLUSIVE);
		end_session(f, goes, SESSION_END_EXPIRED);
		assert_int_equal(count_effects(f, EFFECT_WAIT_ENDED), __builtin_popcount(places));
		lock = cell_node(f->cell, node)->lock;
		for (uint32_t i = 0; i < PLACES; i++)
			if ((places >> i & 1) == 0)
				assert_int_equal(lock_waiter_at(lock, left++)->handle.n,
						 PLACES - i);
		assert_int_equal(lock->waiter_count, left);
	}
}

/* Property: the end of a session moves the queue less than twice, however many places it had. */
static void a_long_queue_moves_once(void **state)
{
	struct fixture *f = *state;
	struct session_id stays = make_session(f), goes = make_session(f);
	uint64_t node = make_file(f, "/f");
	size_t queue_bytes;

	for (uint64_t handle = 1; handle <= CROWD; handle++)
		join(f, handle % 4 == 0 ? goes : stays, node, handle);
	queue_bytes = CROWD * sizeof(struct lock_waiter);
	moved_bytes = 0;
	end_session(f, goes, SESSION_END_CLOSED);
	assert_int_equal(count_effects(f, EFFECT_WAIT_ENDED), CROWD / 4);
	assert_int_equal(cell_node(f->cell, node)->lock->waiter_count, CROWD - 1 - CROWD / 4);
	assert_true(moved_bytes < 2 * queue_bytes);
}

/* Property: the same of those who share a lock, and the lock-delay is the longest of those that
 * went. */
static void holders_move_once(void **state)
{
	struct fixture *f = *state;
	struct session_id stays = make_session(f), goes = make_session(f);
	uint64_t node = make_file(f, "/f");
	const struct lock *lock;

	for (uint64_t handle = 1; handle <= CROWD; handle++) {
		struct entry e = acquire_entry(handle % 4 == 0 ? goes : stays, node, handle,
					       LOCK_SHARED);

		e.acquire.lock_delay_ns = (int64_t)(CROWD - handle);
		cell_apply(f->cell, &e, &f->outcome);
	}
	lock = cell_node(f->cell, node)->lock;
	assert_int_equal(lock->holder_count, CROWD);
	moved_bytes = 0;
	end_session(f, goes, SESSION_END_EXPIRED);
	assert_int_equal(count_effects(f, EFFECT_HOLD_ENDED), CROWD / 4);
	assert_int_equal(lock->holder_count, CROWD - CROWD / 4);
	assert_int_equal(lock->delay_ns, CROWD - 4);
	assert_int_equal(lock->delay_after, LOCK_SHARED);
	assert_true(moved_bytes < 2 * CROWD * sizeof(struct lock_holder));
	end_session(f, stays, SESSION_END_EXPIRED);
	assert_int_equal(lock->mode, LOCK_FREE);
}

/* Property: the same of the handles that keep an ephemeral node. */
static void keepers_move_once(void **state)
{
	struct fixture *f = *state;
	struct session_id goes = make_session(f), stays = make_session(f);
	uint64_t node = create(f, stays, "/e", (struct node_options){.ephemeral = true}).instance;

	for (uint64_t handle = 1; handle < CROWD; handle++) {
		struct entry e = {.kind = ENTRY_KEEP,
				  .session = handle % 4 == 0 ? goes : stays,
				  .keep = {.instance = node, .handle = {handle}}};

		cell_apply(f->cell, &e, &f->outcome);
	}
	assert_int_equal(cell_node(f->cell, node)->keeper_count, CROWD);
	moved_bytes = 0;
	end_session(f, goes, SESSION_END_EXPIRED);
	assert_int_equal(cell_node(f->cell, node)->keeper_count, CROWD - (CROWD - 1) / 4);
	assert_int_equal(count_effects(f, EFFECT_NODE_REAPABLE), 0);
	assert_true(moved_bytes < 2 * CROWD * sizeof(struct keeper));
	end_session(f, stays, SESSION_END_EXPIRED);
	assert_int_equal(count_effects(f, EFFECT_NODE_REAPABLE), 1);
}

/* Property: an array with gaps has the same elements as a plain one after the same changes. */
static void gaps_are_invisible(void **state)
{
	enum { MOST = 300 };
	struct gapped_array a = {.element_size = sizeof(uint32_t)};
	uint32_t plain[MOST], count = 0;
	struct rng rng;

	rng_init(&rng, 1);
	for (uint32_t step = 1; step <= 50000; step++) {
		const uint32_t kind = (uint32_t)rng_below(&rng, 1000);
		const uint32_t inserts = step / 2000 % 2 == 0 ? 600 : 400;
		uint32_t at = (uint32_t)rng_below(&rng, count + 1);

		if (kind == 0) {
			gapped_truncate(&a, count = at);
		} else if (kind < 10) {
			gapped_close_from(&a, at);
		} else if (kind < inserts && count < MOST) {
			at = kind % 4 == 0 ? at : count;
			memmove(plain + at + 1, plain + at, (count++ - at) * sizeof(plain[0]));
			plain[at] = *(uint32_t *)gapped_insert(&a, at) = step;
		} else if (at < count) {
			at = kind % 4 == 0 ? 0 : at;
			memmove(plain + at, plain + at + 1, (--count - at) * sizeof(plain[0]));
			gapped_remove(&a, at);
		}
		assert_int_equal(a.count, count);
		assert_int_equal(gaps_before(a.gaps, 0), 0);
		for (uint32_t i = 0; i < count; i++)
			CHECK(((uint32_t *)a.first)[i + gaps_before(a.gaps, i)] == plain[i]);
	}
	gapped_truncate(&a, 0);
	assert_null(a.gaps);
	free(a.base);
}

/* Lets a crowd of one lock leave in random order. Sessions with many places end in between, and
 * the cell is saved. Returns the bytes that the single removals moved. */
static size_t leave_at_random(struct fixture *f, const char *path, enum lock_mode mode)
{
	const struct session_id stays = make_session(f), goes = make_session(f);
	const uint64_t node = make_file(f, path);
	static uint32_t handles[CROWD];
	struct rng rng;
	size_t bytes = 0;

	rng_init(&rng, 2);
	acquire(f, stays, node, CROWD + 1, mode);
	for (uint32_t i = 0; i < CROWD; i++) {
		struct entry e = acquire_entry(stays, node, handles[i] = i + 1, mode);

		cell_apply(f->cell, &e, &f->outcome);
		e.session = goes;
		if (i >= CROWD / 2 && i % 100 == 0)
			cell_apply(f->cell, &e, &f->outcome);
	}
	for (uint32_t left = CROWD; left > 0; left--) {
		uint32_t *handle = &handles[rng_below(&rng, left)];
		struct entry e = {.kind = ENTRY_RELEASE,
				  .session = stays,
				  .release = {.instance = node, .handle = {*handle}}};

		if (mode == LOCK_EXCLUSIVE)
			e = (struct entry){.kind = ENTRY_CANCEL,
					   .session = stays,
					   .cancel = {.instance = node, .handle = {*handle}}};
		*handle = handles[left - 1];
		moved_bytes = 0;
		cell_apply(f->cell, &e, &f->outcome);
		bytes += moved_bytes;
		assert_int_equal(f->outcome.result.error, ERROR_OK);
		if (left == CROWD / 2)
			end_session(f, goes, SESSION_END_CLOSED);
		if (left == CROWD / 4) {
			struct cell *copy = reload(f->cell);

			assert_sound(copy);
			cell_free(copy);
		}
	}
	assert_sound(f->cell);
	assert_int_equal(cell_node(f->cell, node)->lock->holder_count, 1);
	assert_int_equal(cell_node(f->cell, node)->lock->waiter_count, 0);
	return bytes;
}

/* Property: a waiter or a holder that leaves moves a few others, not thousands. */
static void single_removals_move_little(void **state)
{
	assert_in_range(leave_at_random(*state, "/w", LOCK_EXCLUSIVE) / CROWD, 1,
			64 * sizeof(struct lock_waiter));
	assert_in_range(leave_at_random(*state, "/h", LOCK_SHARED) / CROWD, 1,
			64 * sizeof(struct lock_holder));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_places_of_a_session_go_with_it),
		TEST(a_long_queue_moves_once),
		TEST(holders_move_once),
		TEST(keepers_move_once),
		cmocka_unit_test(gaps_are_invisible),
		TEST(single_removals_move_little),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
