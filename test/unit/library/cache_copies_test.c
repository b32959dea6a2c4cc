/*
 * The store of copies: it returns what was put last, stays within its limits, and frees nothing
 * that a reader has in use.
 */
#include "driver/copies.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define ROOMY_BYTES ((size_t)64 << 20)
#define PATHS 200
#define READERS 3

#define STATISTIC(c, which) copies_statistic(c, CHUBBY_CACHE_##which)

/* Returns a path of a fixed length, which is valid until the next call on this thread. */
static struct bytes path_of(uint32_t number)
{
	static _Thread_local char text[16];

	snprintf(text, sizeof(text), "/%05u", number);
	return bytes_of_text(text);
}

/* The data of a copy are its path, so that a reader can see damage. */
static struct copy copy_of(uint32_t path, enum copy_kind kind, uint64_t value)
{
	return (struct copy){
		.kind = kind,
		.path = path_of(path),
		.cell = bytes_of_text("local"),
		.stat.instance = value,
		.data = path_of(path),
	};
}

static bool put(struct copies *c, uint32_t path, enum copy_kind kind, uint64_t value)
{
	const struct copy copy = copy_of(path, kind, value);

	return copies_put(c, &copy);
}

static size_t room_for(size_t count)
{
	const struct copy copy = copy_of(0, COPY_CONTENTS, 0);

	return count * copy_cost_bytes(&copy);
}

/* 0: there is no copy. UINT64_MAX: it is damaged. */
static uint64_t value_of(struct copies *c, uint32_t path, uint32_t kinds)
{
	const struct copies_visit v = copies_enter(c);
	const struct copy *copy = copies_find(v, path_of(path), kinds);
	uint64_t value = 0;

	if (copy != NULL) {
		value = bytes_equal(copy->data, path_of(path)) ? copy->stat.instance : UINT64_MAX;
		copies_count_hit(v);
	}
	copies_leave(v);
	return value;
}

static void a_drop_takes_all_kinds_of_one_path(void **state)
{
	struct copies *c = copies_new(ROOMY_BYTES);

	assert_true(put(c, 1, COPY_STAT, 5) && put(c, 1, COPY_NAMES, 6) && put(c, 2, COPY_STAT, 7));
	assert_int_equal(value_of(c, 1, COPY_CONTENTS), 0);
	assert_int_equal(value_of(c, 1, COPY_CONTENTS | COPY_STAT), 5);
	assert_int_equal(value_of(c, 1, COPY_NAMES), 6);
	copies_drop(c, path_of(1));
	copies_drop(c, path_of(3));
	assert_int_equal(value_of(c, 1, UINT32_MAX), 0);
	assert_int_equal(value_of(c, 2, COPY_STAT), 7);
	assert_int_equal(STATISTIC(c, HITS), 3);
	assert_int_equal(STATISTIC(c, INVALIDATIONS), 2);
	assert_int_equal(STATISTIC(c, BYTES), room_for(1));
	copies_free(c);
}

static void it_agrees_with_an_array(void **state)
{
	struct copies *c = copies_new(ROOMY_BYTES);
	uint64_t values[PATHS] = {0}, random = 1;

	for (uint64_t step = 1; step <= 50000; step++) {
		uint32_t path, count = 0;

		random = random * 6364136223846793005u + 1442695040888963407u;
		path = (uint32_t)(random >> 33) % PATHS;
		if (step % 9000 == 0) {
			copies_drop_all(c);
			memset(values, 0, sizeof(values));
		} else if (random >> 63 != 0) {
			copies_drop(c, path_of(path));
			values[path] = 0;
		} else {
			assert_true(put(c, path, COPY_CONTENTS, step));
			values[path] = step;
		}
		if (step % 100 != 0)
			continue;
		for (uint32_t i = 0; i < PATHS; i++) {
			assert_int_equal(value_of(c, i, COPY_CONTENTS), values[i]);
			count += values[i] != 0;
		}
		assert_int_equal(STATISTIC(c, COPIES), count);
		assert_int_equal(STATISTIC(c, BYTES), room_for(count));
	}
	copies_free(c);
}

static void what_is_read_often_is_seldom_evicted(void **state)
{
	struct copies *c = copies_new(room_for(50));
	uint32_t losses = 0;

	assert_true(put(c, 0, COPY_CONTENTS, 1));
	for (uint32_t i = 1; i < 5000; i++) {
		if (value_of(c, 0, COPY_CONTENTS) == 0)
			losses += put(c, 0, COPY_CONTENTS, 1);
		assert_true(put(c, i, COPY_CONTENTS, 1));
		assert_true(STATISTIC(c, BYTES) <= room_for(50));
	}
	assert_in_range(losses, 0, 5);
	assert_int_equal(STATISTIC(c, EVICTIONS), 5000 + losses - 50);
	copies_free(c);
}

static void the_number_of_copies_has_a_limit(void **state)
{
	struct copies *c = copies_new(ROOMY_BYTES);

	for (uint32_t i = 0; i < 3 * COPIES_MAX; i++)
		assert_true(put(c, i, COPY_ABSENT_FOR_READ, 1));
	assert_int_equal(STATISTIC(c, COPIES), COPIES_MAX);
	copies_free(c);
}

static void a_copy_that_does_not_fit_still_ends_the_former_one(void **state)
{
	struct copies *c = copies_new(room_for(1));
	struct copy large = copy_of(1, COPY_CONTENTS, 2);

	assert_true(put(c, 1, COPY_CONTENTS, 1));
	large.data = bytes_of_text("more than a path");
	assert_false(copies_put(c, &large));
	assert_int_equal(value_of(c, 1, COPY_CONTENTS), 0);
	copies_free(c);
}

static void a_reader_that_stands_still_keeps_its_copy_and_little_more(void **state)
{
	struct copies *c = copies_new(room_for(10));
	const struct copy *held;
	struct copies_visit v;
	uint32_t taken = 0;

	assert_true(put(c, 1, COPY_CONTENTS, 7));
	v = copies_enter(c);
	held = copies_find(v, path_of(1), COPY_CONTENTS);
	copies_drop_all(c);
	for (uint32_t i = 0; i < 1000; i++)
		taken += put(c, 2, COPY_CONTENTS, 8);
	assert_in_range(taken, 1, 12);
	assert_true(held->stat.instance == 7 && bytes_equal(held->data, path_of(1)));
	assert_true(copies_have_readers(c));
	copies_leave(v);
	assert_false(copies_have_readers(c));
	assert_true(put(c, 2, COPY_CONTENTS, 9));
	copies_free(c);
}

static _Atomic(uint64_t) dropped[PATHS]; /* the latest value of each path that was dropped */
static atomic_bool is_over, saw_wrong;

static void *reader_run(void *c)
{
	for (uint32_t i = 0; !is_over; i++) {
		const uint64_t old = dropped[i % PATHS];
		const uint64_t value = value_of(c, i % PATHS, COPY_CONTENTS);

		if (value == UINT64_MAX || (value != 0 && value <= old))
			saw_wrong = true;
	}
	return NULL;
}

static void no_thread_finds_what_was_dropped_before(void **state)
{
	struct copies *c = copies_new(room_for(PATHS / 2));
	pthread_t readers[READERS];

	for (int i = 0; i < READERS; i++)
		assert_int_equal(pthread_create(&readers[i], NULL, reader_run, c), 0);
	for (uint64_t step = 1; step <= 200000; step++) {
		const uint32_t path = (uint32_t)(step * 7 % PATHS);

		copies_drop(c, path_of(path));
		dropped[path] = step - 1;
		(void)put(c, path, COPY_CONTENTS, step);
	}
	is_over = true;
	for (int i = 0; i < READERS; i++)
		assert_int_equal(pthread_join(readers[i], NULL), 0);
	assert_false(saw_wrong);
	copies_free(c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_drop_takes_all_kinds_of_one_path),
		cmocka_unit_test(it_agrees_with_an_array),
		cmocka_unit_test(what_is_read_often_is_seldom_evicted),
		cmocka_unit_test(the_number_of_copies_has_a_limit),
		cmocka_unit_test(a_copy_that_does_not_fit_still_ends_the_former_one),
		cmocka_unit_test(a_reader_that_stands_still_keeps_its_copy_and_little_more),
		cmocka_unit_test(no_thread_finds_what_was_dropped_before),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
