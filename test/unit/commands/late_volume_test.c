/*
 * Whether an empty data directory is that of a lost disk, or of a volume that comes late.
 */
#include "blank/volume.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"

static char *at; /* a directory of this test's own */

static char *path_of(const char *name)
{
	return mem_format("%s/%s", at, name);
}

static char *directory_make(const char *name)
{
	char *path = path_of(name);

	assert_int_equal(mkdir(path, 0700), 0);
	return path;
}

static void file_write(const char *path, const char *text)
{
	FILE *f = fopen(path, "we");

	assert_non_null(f);
	assert_true(fputs(text, f) >= 0);
	assert_int_equal(fclose(f), 0);
}

static enum volume judge(const char *data)
{
	char *fstab = path_of("fstab"), *place = NULL;
	enum volume v = volume_check(data, fstab, &place);

	assert_int_equal(place != NULL, v == VOLUME_MISSING);
	free(place);
	free(fstab);
	return v;
}

/* A place for a volume is there before the volume, and holds nothing. */
static void empty_directory_may_wait(void **state)
{
	char *data = directory_make("empty"), *inside = path_of("empty/data");

	(void)state;
	assert_int_equal(judge(data), VOLUME_MAYBE_MISSING);
	assert_int_equal(judge(inside), VOLUME_MAYBE_MISSING);
	rmdir(data);
	free(inside);
	free(data);
}

/* What somebody removed, among other things that are there, was on no volume of its own. Nor does
 * anything come where a volume is mounted already. */
static void lost_disks(void **state)
{
	char *file = path_of("file"), *gone = path_of("gone"), *deep = path_of("no/such/place");

	(void)state;
	file_write(file, "");
	assert_int_equal(judge(gone), VOLUME_LOST);
	assert_int_equal(judge(deep), VOLUME_LOST);
	assert_int_equal(judge("/proc/data"), VOLUME_LOST);
	unlink(file);
	free(deep);
	free(gone);
	free(file);
}

/* The system's own list of volumes decides, whatever lies in the directory below. */
static void volumes_of_fstab(void **state)
{
	char *data = directory_make("volume"), *file = path_of("volume/file");
	char *inside = path_of("volume/data"), *beside = path_of("volume-2");
	char *fstab = path_of("fstab");
	char *line = mem_format("# a comment\nnone none swap sw 0 0\n/dev/x %s ext4 nofail 0 2\n",
				data);

	(void)state;
	file_write(file, "");
	assert_int_equal(judge(data), VOLUME_LOST);
	file_write(fstab, line);
	assert_int_equal(judge(data), VOLUME_MISSING);
	assert_int_equal(judge(inside), VOLUME_MISSING);
	assert_int_equal(judge(beside), VOLUME_LOST);
	/* One that is mounted is not late. */
	file_write(fstab, "proc /proc proc defaults 0 0\n");
	assert_int_equal(judge("/proc/data"), VOLUME_LOST);
	unlink(fstab);
	unlink(file);
	rmdir(data);
	free(line);
	free(fstab);
	free(beside);
	free(inside);
	free(file);
	free(data);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(empty_directory_may_wait),
		cmocka_unit_test(lost_disks),
		cmocka_unit_test(volumes_of_fstab),
	};
	char template[] = "/tmp/chubby-volume-XXXXXX";
	int failed;

	at = mkdtemp(template);
	CHECK(at != NULL);
	failed = cmocka_run_group_tests(tests, NULL, NULL);
	rmdir(at);
	return failed;
}
