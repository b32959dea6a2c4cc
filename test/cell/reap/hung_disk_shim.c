/*
 * Simulates a hung disk (LD_PRELOAD). While the file $HUNG_DISK exists, it blocks one call that
 * libchubby makes to create a session file, and one that it makes to remove that file.
 */
#include <poll.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define SHIM __attribute__((visibility("default")))

static void hang(void)
{
	const char *path = getenv("HUNG_DISK");

	while (path != NULL && access(path, F_OK) == 0)
		(void)poll(NULL, 0, 10);
}

SHIM int fchmod(int fd, mode_t mode)
{
	hang();
	return (int)syscall(SYS_fchmod, fd, mode);
}

SHIM int ftruncate(int fd, off_t length)
{
	hang();
	return (int)syscall(SYS_ftruncate, fd, length);
}
