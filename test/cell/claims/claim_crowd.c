/*
 * Creates claims below /ls/local/orders that all end at DEADLINE_MS on CLOCK_MONOTONIC. Any that
 * are too late for the deadline get the minimum time to live. Shared claims use a single lock.
 *
 * usage: claim_crowd COUNT DEADLINE_MS persistent|ephemeral|shared
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "want.h"

/* The default of --drift-ppm slows the claim clock to this rate. */
enum { CLOCK_PERCENT = 99, LIFE_MIN_MS = 1000, IN_FLIGHT = 400 };

static int64_t life_ms(int64_t deadline_ms)
{
	struct timespec now;
	int64_t left_ms;

	clock_gettime(CLOCK_MONOTONIC, &now);
	left_ms = deadline_ms - (int64_t)now.tv_sec * 1000 - now.tv_nsec / 1000000;
	left_ms = left_ms * CLOCK_PERCENT / 100;
	return left_ms > LIFE_MIN_MS ? left_ms : LIFE_MIN_MS;
}

static void start(struct chubby *cell, long order, const char *kind, int64_t deadline_ms,
		  struct chubby_call **ret_call)
{
	struct chubby_acquire_options options = chubby_acquire_options_default();
	char path[64];

	if (strcmp(kind, "shared") == 0) {
		options.mode = CHUBBY_SHARED;
		order = 0;
	}
	snprintf(path, sizeof(path), "/ls/local/orders/%ld", order);
	WANT_OK(chubby_claim_start(cell, path, NULL, life_ms(deadline_ms), NULL,
				   strcmp(kind, "ephemeral") == 0 ? CHUBBY_EPHEMERAL : 0, &options,
				   NULL, NULL, ret_call, &error));
}

static void finish(struct chubby_call *call)
{
	struct chubby_claim *claim;

	WANT(chubby_call_wait(call, -1));
	WANT_OK(chubby_claim_finish(call, &claim, &error));
	chubby_claim_free(claim);
}

int main(int argc, char **argv)
{
	struct chubby_call *calls[IN_FLIGHT] = {0};
	struct chubby *cell;
	int64_t deadline_ms;
	long count;

	WANT(argc == 4);
	count = strtol(argv[1], NULL, 10);
	deadline_ms = strtoll(argv[2], NULL, 10);
	WANT_OK(chubby_connect(NULL, &cell, &error));
	for (long i = 0; i < count + IN_FLIGHT; i++) {
		if (i >= IN_FLIGHT)
			finish(calls[i % IN_FLIGHT]);
		if (i < count)
			start(cell, i, argv[3], deadline_ms, &calls[i % IN_FLIGHT]);
	}
	chubby_disconnect(cell);
	return 0;
}
