#include "transport/descriptors.h"

#include <errno.h>
#include <pthread.h>
#include <stdint.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/check.h"

#define BITS 64

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
/* Guarded by the mutex. */
static uint64_t *opened; /* owned: a bit for each descriptor */
static size_t words;

void descriptor_open_begin(void)
{
	pthread_mutex_lock(&mutex);
}

void descriptor_open_end(int fd)
{
	size_t word = fd < 0 ? 0 : (size_t)fd / BITS;

	if (fd >= 0 && word >= words) {
		size_t wanted = word + 1 > 2 * words ? word + 1 : 2 * words;

		opened = mem_realloc_array(opened, wanted, sizeof(*opened));
		memset(opened + words, 0, (wanted - words) * sizeof(*opened));
		words = wanted;
	}
	if (fd >= 0)
		opened[word] |= UINT64_C(1) << (fd % BITS);
	pthread_mutex_unlock(&mutex);
}

void descriptor_close(int fd)
{
	pthread_mutex_lock(&mutex);
	CHECK((size_t)fd / BITS < words);
	opened[fd / BITS] &= ~(UINT64_C(1) << (fd % BITS));
	close(fd);
	pthread_mutex_unlock(&mutex);
}

int descriptor_open_error(void)
{
	int fd, error;

	pthread_mutex_lock(&mutex);
	fd = eventfd(0, EFD_CLOEXEC);
	error = fd < 0 ? errno : 0;
	if (fd >= 0)
		close(fd);
	pthread_mutex_unlock(&mutex);
	return error;
}

void descriptors_fork_begin(void)
{
	pthread_mutex_lock(&mutex);
}

void descriptors_fork_end(void)
{
	pthread_mutex_unlock(&mutex);
}

void descriptors_forked(void)
{
	for (size_t word = 0; word < words; word++) {
		for (int bit = 0; opened[word] != 0 && bit < BITS; bit++) {
			if ((opened[word] >> bit & 1) != 0)
				close((int)word * BITS + bit);
		}
		opened[word] = 0;
	}
	pthread_mutex_unlock(&mutex);
}
