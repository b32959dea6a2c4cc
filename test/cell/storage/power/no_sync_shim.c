/*
 * When preloaded, this skips the syncs of each file whose path contains the text in $NO_SYNC.
 *
 * It does so only once the load has begun. A replica whose log has lost its election would notice
 * that at the next boot and refuse to serve, so the check for lost writes would never run.
 */
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static bool is_skipped(int fd)
{
	const char *text = getenv("NO_SYNC");
	char link[32], path[PATH_MAX] = {0};

	(void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	return text != NULL && access("/run/loaded", F_OK) == 0 &&
	       readlink(link, path, sizeof(path) - 1) > 0 && strstr(path, text) != NULL;
}

__attribute__((visibility("default"))) int fsync(int fd)
{
	return is_skipped(fd) ? 0 : (int)syscall(SYS_fsync, fd);
}

__attribute__((visibility("default"))) int fdatasync(int fildes)
{
	return is_skipped(fildes) ? 0 : (int)syscall(SYS_fdatasync, fildes);
}
