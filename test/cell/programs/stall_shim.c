/*
 * A busy machine, to find races in tests: loaded before the C library (LD_PRELOAD) into a test and
 * all that it starts. Programs begin late, and their threads stand still now and then.
 *
 * A thread stands still for at most STALL_MS, which is less than the lease of a master, and then
 * runs for a while. So a cell keeps its master, but things happen in an unusual order.
 *
 * With STALL_SHIM_MACHINE=FILE nothing is random. The file holds a `struct machine`, which the test
 * changes while the program runs (lib/gray.py).
 *
 * The functions make their system calls themselves: signal handlers call them, and may not ask the
 * dynamic linker for those of the C library.
 */
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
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

struct machine {
	uint32_t sync_ms;       /* duration of each sync */
	struct in_addr address; /* source of its connections, by which a relay recognizes it */
};

static const volatile struct machine *machine; /* NULL: stalls are random */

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

	if (machine != NULL)
		return;
	clock_gettime(CLOCK_MONOTONIC, &now);
	now_ms = (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
	if (now_ms >= runs_until_ms && below(8) == 0) {
		stand_still(STALL_MS);
		runs_until_ms = now_ms + STALL_MS + below(RUN_MS);
	}
	errno = before;
}

static void machine_map(const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	machine = mmap(NULL, sizeof(*machine), PROT_READ, MAP_SHARED, fd, 0);
	if (machine == MAP_FAILED)
		abort();
	close(fd);
}

/* The real disk is left out, so that other programs do not change the duration. */
static int machine_sync(void)
{
	const uint32_t ms = machine->sync_ms;
	struct timespec left = {ms / 1000, ms % 1000 * 1000000L};

	while (ms > 0 && nanosleep(&left, &left) < 0 && errno == EINTR)
		continue;
	return 0;
}

/* gRPC reaches IPv4 addresses through IPv6 sockets where it can. */
static int machine_bind(int fd, const struct sockaddr_in6 *to)
{
	const struct sockaddr_in four = {.sin_family = AF_INET, .sin_addr = machine->address};
	struct sockaddr_in6 six = {.sin6_family = AF_INET6};

	if (to->sin6_family == AF_INET)
		return bind(fd, (const struct sockaddr *)&four, sizeof(four));
	if (to->sin6_family != AF_INET6 || !IN6_IS_ADDR_V4MAPPED(&to->sin6_addr))
		return 0;
	six.sin6_addr = to->sin6_addr;
	six.sin6_addr.s6_addr32[3] = four.sin_addr.s_addr;
	return bind(fd, (const struct sockaddr *)&six, sizeof(six));
}

__attribute__((constructor)) static void begin(void)
{
	const char *path = getenv("STALL_SHIM_MACHINE");

	if (path != NULL)
		machine_map(path);
	else if (below(6) == 0)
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
	return machine != NULL ? machine_sync() : (int)syscall(SYS_fdatasync, fildes);
}

SHIM int fsync(int fd)
{
	return machine != NULL ? machine_sync() : (int)syscall(SYS_fsync, fd);
}

/* The name is given to the linker only, because C libraries differ in the type of the address. */
SHIM int shim_connect(int fd, const void *to, socklen_t size) __asm__("connect");

int shim_connect(int fd, const void *to, socklen_t size)
{
	if (machine != NULL && machine_bind(fd, to) < 0)
		return -1;
	return (int)syscall(SYS_connect, fd, to, size);
}
