/* engine/capacity: a capacity fits the replica, and no minority decides that of the cell. */
#include "engine/capacity.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MIB (UINT64_C(1) << 20)
#define QUORUM(...)                                                                                \
	capacity_of_quorum((uint64_t[]){__VA_ARGS__},                                              \
			   sizeof((uint64_t[]){__VA_ARGS__}) / sizeof(uint64_t))

static void no_minority_decides(void **state)
{
	assert_int_equal(QUORUM(7), 7);
	assert_int_equal(QUORUM(1, 50, 60), 50);
	assert_int_equal(QUORUM(900, 50, 50), 50);
	assert_int_equal(QUORUM(1, 70, 2, 50, 60), 50);
	assert_int_equal(QUORUM(1, 2, 50, 60), 2);
}

static void absent_voters_support_nothing(void **state)
{
	assert_int_equal(QUORUM(0, 50, 60), 50);
	assert_int_equal(QUORUM(0, 1, 60), 1);
	assert_int_equal(QUORUM(0, 0, 60), 0);
}

static void copies_fit_at_every_size(void **state)
{
	struct wire_resources before = capacity_of_replica(0, 0, 0);

	assert_int_equal(wire_resources_capacity(&before), MIB);
	for (uint64_t bytes = 64 * MIB; bytes < UINT64_MAX / 9 * 8; bytes += bytes / 8) {
		const struct wire_resources r = capacity_of_replica(bytes, bytes, 0);

		assert_in_range(r.memory_capacity_bytes, before.memory_capacity_bytes, bytes / 4);
		assert_in_range(r.disk_capacity_bytes, before.disk_capacity_bytes, bytes / 9);
		assert_true(capacity_of_replica(bytes, bytes, 8).disk_capacity_bytes <= bytes / 48);
		before = r;
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_minority_decides),
		cmocka_unit_test(absent_voters_support_nothing),
		cmocka_unit_test(copies_fit_at_every_size),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
