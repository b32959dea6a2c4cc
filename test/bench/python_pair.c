/*
 * The part in C of test/bench/python_pair. For each number on its input, it acquires and releases
 * the lock of argv[1] that often, and prints the nanoseconds of each pair in one line.
 */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "chubby.h"

static long long now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec * 1000000000LL + t.tv_nsec;
}

static void require(enum chubby_code code, const struct chubby_error *error)
{
	if (code == CHUBBY_OK)
		return;
	fprintf(stderr, "python_pair: %s\n", error->message);
	exit(1);
}

int main(int argc, char **argv)
{
	struct chubby_handle *handle;
	struct chubby_error error;
	struct chubby *cell;
	char line[32];

	if (argc != 2)
		return 2;
	require(chubby_connect(NULL, &cell, &error), &error);
	require(chubby_open(cell, argv[1], CHUBBY_WRITE | CHUBBY_CREATE, NULL, 0, &handle, NULL,
			    &error),
		&error);
	while (fgets(line, sizeof(line), stdin) != NULL) {
		for (long left = strtol(line, NULL, 10); left > 0; left--) {
			const long long began_ns = now_ns();

			require(chubby_acquire(handle, NULL, &error), &error);
			require(chubby_release(handle, &error), &error);
			printf("%lld ", now_ns() - began_ns);
		}
		printf("\n");
		fflush(stdout);
	}
	chubby_disconnect(cell);
	return 0;
}
