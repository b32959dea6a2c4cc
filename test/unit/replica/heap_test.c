/* Freed memory returns to the system, also if another thread allocated it. */
#include "support/heap.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/clock.h"

#define LARGE_BYTES ((size_t)8 << 20)

/* The compiler must not remove the allocations. */
static void *volatile block;

static size_t resident_bytes(void)
{
	FILE *f = fopen("/proc/self/statm", "r");
	char line[128];

	CHECK(f != NULL && fgets(line, sizeof(line), f) != NULL);
	fclose(f);
	return strtoul(line + strcspn(line, " "), NULL, 10) * (size_t)sysconf(_SC_PAGESIZE);
}

static void *allocate(void *unused)
{
	block = memset(mem_alloc(LARGE_BYTES), 1, LARGE_BYTES);
	return unused;
}

static void test_memory_of_other_threads_returns(void **state)
{
	struct heap heap = {0};
	pthread_t thread;
	size_t peak_bytes;

	(void)state;
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
	skip(); /* Sanitizers replace the allocator. */
#endif
	heap_use_one_arena();
	/* After this, glibc no longer maps blocks of LARGE_BYTES separately. */
	block = mem_alloc(2 * LARGE_BYTES);
	free(block);
	assert_int_equal(pthread_create(&thread, NULL, allocate, NULL), 0);
	assert_int_equal(pthread_join(thread, NULL), 0);
	peak_bytes = resident_bytes();
	free(block);
	heap_turn(&heap, 0, clock_now_ns());
	assert_true(resident_bytes() + LARGE_BYTES / 2 < peak_bytes);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_memory_of_other_threads_returns),
	};

	return cmocka_run_group_tests_name("heap", tests, NULL, NULL);
}
