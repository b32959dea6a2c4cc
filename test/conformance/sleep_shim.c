/*
 * A machine that has slept, for a program into which this is preloaded (LD_PRELOAD).
 *
 * SLEEP_SHIM_FILE names a file with an int64_t, which the test changes while the program runs. The
 * clocks that go on during a sleep are ahead by so many seconds. If SLEEP_SHIM_UPTIME is set,
 * so is /proc/uptime, by which Java tells a sleep from a step of the wall clock.
 */
#include <fcntl.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static const volatile int64_t *slept_s;

__attribute__((constructor)) static void begin(void)
{
	const char *path = getenv("SLEEP_SHIM_FILE");
	int fd = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	void *map = mmap(NULL, sizeof(*slept_s), PROT_READ, MAP_SHARED, fd, 0);

	if (map == MAP_FAILED)
		abort();
	slept_s = map;
	close(fd);
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int clock_gettime(clockid_t which, struct timespec *ret_time)
{
	int result = (int)syscall(SYS_clock_gettime, which, ret_time);

	if (result == 0 && slept_s != NULL && (which == CLOCK_REALTIME || which == CLOCK_BOOTTIME))
		ret_time->tv_sec += *slept_s;
	return result;
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int gettimeofday(struct timeval *restrict ret_time, void *restrict zone)
{
	struct timespec t;
	int result = clock_gettime(CLOCK_REALTIME, &t);

	(void)zone;
	*ret_time = (struct timeval){.tv_sec = t.tv_sec, .tv_usec = t.tv_nsec / 1000};
	return result;
}

static int uptime_open(void)
{
	const int fd = memfd_create("uptime", MFD_CLOEXEC);
	struct timespec t;

	if (clock_gettime(CLOCK_BOOTTIME, &t) != 0 ||
	    dprintf(fd, "%ld.%02ld 0.00\n", (long)t.tv_sec, t.tv_nsec / 10000000) < 0 ||
	    lseek(fd, 0, SEEK_SET) != 0)
		abort();
	return fd;
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int open64(const char *path, int flags, ...)
{
	mode_t mode = 0;
	va_list rest;

	if (strcmp(path, "/proc/uptime") == 0 && getenv("SLEEP_SHIM_UPTIME") != NULL)
		return uptime_open();
	va_start(rest, flags);
	if ((flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE)
		mode = va_arg(rest, mode_t);
	va_end(rest);
	return openat64(AT_FDCWD, path, flags, mode);
}
