#include "support/signal_mask.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/os/thread.h"
#include "base/time.h"
#include "transport/descriptors.h"

/* Time for which the mask is remembered. There may be many callbacks, and reading the mask takes
 * some time. */
#define LOOK_AGAIN_NS (10 * NS_PER_MS)
/* Room for /proc/self/status, which may have long lists of groups before the mask. */
#define STATUS_MAX_BYTES 16384
#define BLOCKED "\nSigBlk:\t"
#define SIGNAL_MAX 64
/* libc blocks this signal while it makes a thread or a process. Programs cannot block it. */
#define SIGNAL_OF_LIBC 32

/* The mask, with a bit for each signal, from 1 on. */
static atomic_uint_fast64_t blocked;
static atomic_int_fast64_t looked_ns;

static uint64_t bit_of(int number)
{
	return UINT64_C(1) << (number - 1);
}

void signal_mask_note(void)
{
	uint64_t bits = 0;
	sigset_t own;

	if (atomic_load(&looked_ns) != 0)
		return;
	pthread_sigmask(SIG_SETMASK, NULL, &own);
	for (int number = 1; number <= SIGNAL_MAX; number++)
		bits |= sigismember(&own, number) == 1 ? bit_of(number) : 0;
	atomic_store(&blocked, bits);
}

/* Reads the mask of the process, which is the one of its first thread. */
static bool look(uint64_t *ret_bits)
{
	char text[STATUS_MAX_BYTES];
	const char *line;
	size_t size = 0;
	ssize_t n = 0;
	int fd;

	descriptor_open_begin();
	fd = open("/proc/self/status", O_RDONLY | O_CLOEXEC);
	descriptor_open_end(fd);
	if (fd < 0)
		return false;
	do {
		size += (size_t)n;
		n = read(fd, text + size, sizeof(text) - 1 - size);
	} while (n > 0);
	descriptor_close(fd);
	text[size] = '\0';
	line = strstr(text, BLOCKED);
	if (line == NULL)
		return false;
	*ret_bits = strtoull(line + strlen(BLOCKED), NULL, 16);
	return (*ret_bits & bit_of(SIGNAL_OF_LIBC)) == 0;
}

static uint64_t blocked_now(void)
{
	int64_t now_ns = clock_now_ns();
	uint64_t bits;

	if (now_ns - atomic_load(&looked_ns) >= LOOK_AGAIN_NS && look(&bits)) {
		atomic_store(&blocked, bits);
		atomic_store(&looked_ns, now_ns);
	}
	return atomic_load(&blocked);
}

void signal_mask_adopt(sigset_t *ret_former)
{
	uint64_t bits;
	sigset_t mask;

	if (!thread_is_own()) {
		pthread_sigmask(SIG_SETMASK, NULL, ret_former);
		return;
	}
	bits = blocked_now();
	sigemptyset(&mask);
	for (int number = 1; number <= SIGNAL_MAX; number++) {
		if ((bits & bit_of(number)) != 0)
			(void)sigaddset(&mask, number);
	}
	pthread_sigmask(SIG_SETMASK, &mask, ret_former);
}

void signal_mask_restore(const sigset_t *former)
{
	pthread_sigmask(SIG_SETMASK, former, NULL);
}
