/*
 * A disk that does not answer, for a test: loaded before the C library (LD_PRELOAD) into a program.
 * While the directory that SHELF_SHIM names has a file "no-list", whoever lists it waits; with
 * "no-sync" whoever syncs a file in it does. With "no-names" the directory itself cannot be synced.
 */
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Seen by the dynamic linker before the C library's own. */
#define SHIM __attribute__((visibility("default")))
#define LOOK_AGAIN_MS 10

static void answer(const char *path, const char *unless)
{
	const char *shelf = getenv("SHELF_SHIM");
	char hangs[4096];

	if (shelf == NULL || strncmp(path, shelf, strlen(shelf)) != 0)
		return;
	snprintf(hangs, sizeof(hangs), "%s/%s", shelf, unless);
	while (access(hangs, F_OK) == 0)
		poll(NULL, 0, LOOK_AGAIN_MS);
}

/* The sync of this directory. */
static bool fails(const char *path)
{
	const char *shelf = getenv("SHELF_SHIM");
	char names[4096];

	if (shelf == NULL || strcmp(path, shelf) != 0)
		return false;
	snprintf(names, sizeof(names), "%s/no-names", shelf);
	return access(names, F_OK) == 0;
}

SHIM DIR *opendir(const char *path)
{
	DIR *(*next)(const char *) = (DIR * (*)(const char *)) dlsym(RTLD_NEXT, "opendir");

	answer(path, "no-list");
	return next(path);
}

SHIM int fsync(int fd)
{
	int (*next)(int) = (int (*)(int))dlsym(RTLD_NEXT, "fsync");
	char link[64], path[4096] = "";

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	if (readlink(link, path, sizeof(path) - 1) > 0)
		answer(path, "no-sync");
	if (fails(path)) {
		errno = EIO;
		return -1;
	}
	return next(fd);
}
