/*
 * Wrong clocks for a test: loaded before the C library (LD_PRELOAD) into a program.
 *
 *   CLOCK_SHIM_WALL_S         the wall clock, in seconds since 1970
 *   CLOCK_SHIM_AHEAD_FILE     a file with the seconds by which the wall clock is ahead, as an
 *                             int32_t. A test overwrites it to make the clock jump
 *   CLOCK_SHIM_STILL          if set, all clocks but the wall's stand still
 *   CLOCK_SHIM_STEER_PPM      how much faster than the hardware's counter the system's clock runs,
 *                             its timers too, as when NTP steers it
 *   CLOCK_SHIM_STEER_AFTER_S  from so many seconds after the program's start on (0)
 *   CLOCK_SHIM_SUSPEND_AFTER_S  then the machine seems to have been suspended for an hour: its
 *                             timers that go on meanwhile ring
 */
#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

/* Seen by the dynamic linker before the C library's own. */
#define SHIM __attribute__((visibility("default")))

#define NS_PER_S INT64_C(1000000000)
#define NS_PER_MS INT64_C(1000000)
#define SUSPENDED_NS (3600 * NS_PER_S)
#define DESCRIPTORS_MAX 4096
#define WAITING_SEGMENTS_MAX 256

static int64_t started_ns, wall_s = -1, steer_ppm, steer_from_ns, suspend_at_ns = INT64_MAX;
static int still;
static const volatile int32_t *wall_ahead_s;
static char goes_on[DESCRIPTORS_MAX]; /* a timer on a clock that goes on in a suspension */

static int64_t real_ns(clockid_t which)
{
	struct timespec t;

	syscall(SYS_clock_gettime, which, &t);
	return t.tv_sec * NS_PER_S + t.tv_nsec;
}

static int64_t number(const char *name, int64_t otherwise)
{
	const char *text = getenv(name);

	return text != NULL ? strtoll(text, NULL, 10) : otherwise;
}

static void ahead_file_map(const char *path)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC);

	wall_ahead_s = mmap(NULL, sizeof(*wall_ahead_s), PROT_READ, MAP_SHARED, fd, 0);
	if (wall_ahead_s == MAP_FAILED)
		abort();
	close(fd);
}

/* gRPC's threads wait until a time of the wall clock. If their clock were behind the kernel's,
 * every wait would end at once, and they would spin. So the code of these libraries is noted. */
static struct {
	uintptr_t first, size;
} waiting[WAITING_SEGMENTS_MAX];
static size_t waiting_count;

static int waiting_note(struct dl_phdr_info *library, size_t size, void *context)
{
	const char *name = library->dlpi_name;

	if (!strstr(name, "/libgpr") && !strstr(name, "/libabsl") && !strstr(name, "/libstdc++"))
		return 0;
	for (size_t i = 0; i < library->dlpi_phnum && waiting_count < WAITING_SEGMENTS_MAX; i++) {
		if ((library->dlpi_phdr[i].p_flags & PF_X) == 0)
			continue;
		waiting[waiting_count].first = library->dlpi_addr + library->dlpi_phdr[i].p_vaddr;
		waiting[waiting_count++].size = library->dlpi_phdr[i].p_memsz;
	}
	return 0;
}

static bool is_waiting(const void *caller)
{
	for (size_t i = 0; i < waiting_count; i++) {
		if ((uintptr_t)caller - waiting[i].first < waiting[i].size)
			return true;
	}
	return false;
}

__attribute__((constructor)) static void begin(void)
{
	int64_t after_s = number("CLOCK_SHIM_SUSPEND_AFTER_S", -1);
	const char *ahead_file = getenv("CLOCK_SHIM_AHEAD_FILE");

	if (ahead_file != NULL)
		ahead_file_map(ahead_file);
	dl_iterate_phdr(waiting_note, NULL);
	started_ns = real_ns(CLOCK_MONOTONIC_RAW);
	wall_s = number("CLOCK_SHIM_WALL_S", -1);
	still = getenv("CLOCK_SHIM_STILL") != NULL;
	steer_ppm = number("CLOCK_SHIM_STEER_PPM", 0);
	steer_from_ns = started_ns + number("CLOCK_SHIM_STEER_AFTER_S", 0) * NS_PER_S;
	if (after_s >= 0)
		suspend_at_ns = started_ns + after_s * NS_PER_S;
}

/* How much the steered clocks are ahead by now. */
static int64_t ahead_ns(void)
{
	int64_t since_ns = real_ns(CLOCK_MONOTONIC_RAW) - steer_from_ns;

	return since_ns > 0 ? since_ns / 1000 * steer_ppm / 1000 : 0;
}

SHIM int clock_gettime(clockid_t which, struct timespec *ret_time)
{
	int64_t ns = real_ns(which);

	if (which == CLOCK_REALTIME && wall_s >= 0) {
		*ret_time = (struct timespec){.tv_sec = wall_s}; /* too far for nanoseconds */
		return 0;
	}
	if (which == CLOCK_REALTIME && wall_ahead_s != NULL &&
	    (*wall_ahead_s > 0 || !is_waiting(__builtin_return_address(0))))
		ns += *wall_ahead_s * NS_PER_S;
	if (which == CLOCK_BOOTTIME || which == CLOCK_MONOTONIC)
		ns += ahead_ns();
	if (which == CLOCK_BOOTTIME && real_ns(CLOCK_MONOTONIC_RAW) >= suspend_at_ns)
		ns += SUSPENDED_NS;
	if (still && which != CLOCK_REALTIME)
		ns = 1000 * NS_PER_S;
	ret_time->tv_sec = ns / NS_PER_S;
	ret_time->tv_nsec = ns % NS_PER_S;
	return 0;
}

/* By which OpenSSL goes. */
SHIM time_t time(time_t *ret_time)
{
	struct timespec t;

	(void)clock_gettime(CLOCK_REALTIME, &t);
	if (ret_time != NULL)
		*ret_time = t.tv_sec;
	return t.tv_sec;
}

/* ---- the kernel's timers, which go by the steered clock -------------------------------------- */

static int64_t wait_ns(int64_t ns)
{
	if (ns <= 0 || real_ns(CLOCK_MONOTONIC_RAW) < steer_from_ns)
		return ns;
	return (int64_t)((double)ns * 1e6 / (double)(1000000 + steer_ppm));
}

SHIM int timerfd_create(int which, int flags)
{
	int fd = (int)syscall(SYS_timerfd_create, which, flags);

	if (fd >= 0 && fd < DESCRIPTORS_MAX)
		goes_on[fd] = which == CLOCK_BOOTTIME;
	return fd;
}

SHIM int timerfd_settime(int fd, int flags, const struct itimerspec *new, struct itimerspec *old)
{
	struct itimerspec spec = *new;
	int64_t ns = spec.it_value.tv_sec * NS_PER_S + spec.it_value.tv_nsec;
	int64_t awake_ns = suspend_at_ns - real_ns(CLOCK_MONOTONIC_RAW);

	if (flags != 0 || ns == 0)
		return (int)syscall(SYS_timerfd_settime, fd, flags, new, old);
	ns = wait_ns(ns);
	if (fd < DESCRIPTORS_MAX && goes_on[fd] && awake_ns > 0 && ns > awake_ns)
		ns = ns - SUSPENDED_NS > awake_ns ? ns - SUSPENDED_NS : awake_ns;
	spec.it_value.tv_sec = ns / NS_PER_S;
	spec.it_value.tv_nsec = ns % NS_PER_S + (ns == 0);
	return (int)syscall(SYS_timerfd_settime, fd, flags, &spec, old);
}

static int wait_ms(int ms)
{
	return ms <= 0 ? ms : (int)((wait_ns(ms * NS_PER_MS) + NS_PER_MS - 1) / NS_PER_MS);
}

SHIM int epoll_wait(int epoll, struct epoll_event *events, int most, int ms)
{
	return (int)syscall(SYS_epoll_pwait, epoll, events, most, wait_ms(ms), NULL, 8);
}

SHIM int poll(struct pollfd *fds, nfds_t count, int ms)
{
	struct timespec t = {.tv_sec = wait_ms(ms) / 1000,
			     .tv_nsec = wait_ms(ms) % 1000 * NS_PER_MS};

	return (int)syscall(SYS_ppoll, fds, count, ms < 0 ? NULL : &t, NULL, 8);
}
