/* The memory limit is the smallest on the path to the root cgroup, however cgroups are mounted. */
#include "replica/resources/memory_limit.h"

#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define V2 "30 20 0:26 / c\\040g rw shared:4 - cgroup2 cgroup2 rw\n"
#define V1 "31 20 0:27 / c\\040g rw - cgroup cgroup rw,cpu,memory\n"

static void put(const char *path, const char *text)
{
	FILE *f = fopen(path, "we");

	assert_non_null(f);
	assert_true(fputs(text, f) >= 0 && fclose(f) == 0);
}

static uint64_t limit(const char *cgroup, const char *mountinfo)
{
	put("cgroup", cgroup);
	put("mountinfo", mountinfo);
	return memory_limit_of_cgroups("cgroup", "mountinfo");
}

static void version_2(void **state)
{
	put("c g/a/b/memory.max", "max\n");
	assert_int_equal(limit("0::/a/b\n", V2), UINT64_MAX);
	put("c g/memory.max", "9000\n");
	put("c g/a/memory.max", "5000\n");
	assert_int_equal(limit("0::/a/b\n", V1 V2), 5000);
	put("c g/a/b/memory.high", "4000\n");
	assert_int_equal(limit("0::/a/b\n", V2), 4000);
	assert_int_equal(limit("0::/\n", V2), 9000);
}

static void version_1(void **state)
{
	const char *container = "31 20 0:27 /pod/x c\\040g/a ro - cgroup cgroup rw,memory\n";

	put("c g/a/b/memory.limit_in_bytes", "9223372036854771712\n");
	put("c g/a/memory.limit_in_bytes", "700\n");
	assert_int_equal(limit("5:pids:/\n4:cpu,memory:/a/b\n0::/\n", V2 V1), 700);
	assert_int_equal(limit("5:pids:/a/b\n", V1), UINT64_MAX);
	assert_int_equal(limit("4:memory:/pod/x\n", container), 700);
	assert_int_equal(limit("4:memory:/pod/xy\n", container), UINT64_MAX);
	put("c g/a/memory.stat", "cache 1\nhierarchical_memory_limit 600\nrss 2\n");
	assert_int_equal(limit("4:memory:/pod/x/b\n", container), 600);
}

static void malformed_files_set_no_limit(void **state)
{
	assert_int_equal(memory_limit_of_cgroups("missing", "missing"), UINT64_MAX);
	assert_int_equal(limit("\n0\n0:\n:::\n", V1 V2), UINT64_MAX);
	assert_int_equal(limit("0::/\n4:memory:\n",
			       "\n - cgroup2 \n1 - cgroup \n1 2 3 \\ \\7 - cgroup2 x"),
			 UINT64_MAX);
}

static int remove_one(const char *path, const struct stat *st, int kind, struct FTW *walk)
{
	return remove(path);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(version_2),
		cmocka_unit_test(version_1),
		cmocka_unit_test(malformed_files_set_no_limit),
	};
	char directory[] = "/tmp/chubby-cgroups-XXXXXX";
	int failures;

	if (mkdtemp(directory) == NULL || chdir(directory) != 0 || mkdir("c g", 0700) != 0 ||
	    mkdir("c g/a", 0700) != 0 || mkdir("c g/a/b", 0700) != 0)
		return 1;
	failures = cmocka_run_group_tests(tests, NULL, NULL);
	return nftw(directory, remove_one, 8, FTW_DEPTH | FTW_PHYS) != 0 || failures != 0;
}
