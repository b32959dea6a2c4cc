/*
 * A busy machine, to find races in tests: loaded before the C library (LD_PRELOAD) into a test and
 * all that it starts. Programs begin late, and their threads stand still now and then.
 *
 * A thread stands still for at most STALL_MS, which is less than the lease of a master, and then
 * runs for a while. So a cell keeps its master, but things happen in an unusual order.
 *
 * The functions make their system calls themselves: signal handlers call them, and may not ask the
 * dynamic linker for those of the C library.
 */
#include <errno.h>
#include <poll.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* Seen by the dynamic linker before the C library's own. */
#define SHIM __attribute__((visibility("default")))
#define START_MS 250
#define STALL_MS 120
#define RUN_MS 2000

static uint32_t below(uint32_t limit)
{
	uint32_t number = 0;

	return getrandom(&number, sizeof(number), 0) < 0 ? 0 : number % limit;
}

static int plain_poll(struct pollfd *fds, nfds_t count, int timeout_ms)
{
	struct timespec timeout = {timeout_ms / 1000, timeout_ms % 1000 * 1000000L};

	return ppoll(fds, count, timeout_ms < 0 ? NULL : &timeout, NULL);
}

static void stand_still(uint32_t limit_ms)
{
	plain_poll(NULL, 0, (int)below(limit_ms));
}

static void perhaps_stall(void)
{
	static _Thread_local int64_t runs_until_ms;
	int before = errno;
	struct timespec now;
	int64_t now_ms;

	clock_gettime(CLOCK_MONOTONIC, &now);
	now_ms = (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
	if (now_ms >= runs_until_ms && below(8) == 0) {
		stand_still(STALL_MS);
		runs_until_ms = now_ms + STALL_MS + below(RUN_MS);
	}
	errno = before;
}

__attribute__((constructor)) static void perhaps_begin_late(void)
{
	if (below(6) == 0)
		stand_still(START_MS);
}

/* The parameters have the names that they have in the headers of the C library. */
SHIM int poll(struct pollfd *fds, nfds_t nfds, int timeout)
{
	int result = plain_poll(fds, nfds, timeout);

	perhaps_stall();
	return result;
}

SHIM int epoll_wait(int fd, struct epoll_event *events, int maxevents, int timeout)
{
	int result = epoll_pwait(fd, events, maxevents, timeout, NULL);

	perhaps_stall();
	return result;
}

SHIM ssize_t write(int fd, const void *buf, size_t n)
{
	perhaps_stall();
	return syscall(SYS_write, fd, buf, n);
}

SHIM ssize_t sendmsg(int fd, const struct msghdr *message, int flags)
{
	perhaps_stall();
	return syscall(SYS_sendmsg, fd, message, flags);
}

SHIM int fdatasync(int fildes)
{
	perhaps_stall();
	return (int)syscall(SYS_fdatasync, fildes);
}
