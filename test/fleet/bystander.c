/*
 * bystander COUNT: acquires a free lock COUNT times, and prints each latency in microseconds. The
 * pauses vary, so that the samples fall into every phase of the master's periodic work.
 */
#include <chubby.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define PAUSE_MAX_US 40000
#define PAUSE_STRIDE_US 24721

static long now_us(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

static int fail(const struct chubby_error *error)
{
	fprintf(stderr, "bystander: %s\n", error->message);
	return 1;
}

int main(int argc, char **argv)
{
	struct chubby_error error;
	struct chubby_lock *lock;
	struct chubby *cell;

	if (argc != 2)
		return 64;
	if (chubby_connect(NULL, &cell, &error) != CHUBBY_OK)
		return fail(&error);
	for (long left = strtol(argv[1], NULL, 10); left > 0; left--) {
		const long began_us = now_us();

		if (chubby_lock(cell, "/ls/local/bystander", NULL, &lock, &error) != CHUBBY_OK)
			return fail(&error);
		printf("%ld\n", now_us() - began_us);
		chubby_unlock(lock);
		usleep((useconds_t)(left * PAUSE_STRIDE_US % PAUSE_MAX_US));
	}
	chubby_disconnect(cell);
	return 0;
}
