/*
 * Queues waiters for one lock, cancels them in random order, and prints the CPU time of the
 * cancellations. costs_test.py counts their instructions with callgrind.
 *
 *   cancellations WAITERS
 */
#include "base/check.h"
#include "base/rng.h"
#include "cell/cell.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

static struct result apply(struct cell *c, struct entry e)
{
	struct outcome outcome;

	cell_apply(c, &e, &outcome);
	CHECK(outcome.result.error == ERROR_OK);
	return outcome.result;
}

void cancel_all(struct cell *c, struct entry cancel, uint32_t *handles, uint32_t count);

__attribute__((noinline)) void cancel_all(struct cell *c, struct entry cancel, uint32_t *handles,
					  uint32_t count)
{
	struct rng rng;

	rng_init(&rng, 1);
	for (; count > 0; count--) {
		uint32_t *handle = &handles[rng_below(&rng, count)];

		cancel.cancel.handle.n = *handle;
		*handle = handles[count - 1];
		(void)apply(c, cancel);
	}
}

int main(int argc, char **argv)
{
	const struct cell_genesis genesis = {.cell_id_low = 1, .name = bytes_of_text("test")};
	const uint32_t count = argc == 2 ? (uint32_t)strtoul(argv[1], NULL, 10) : 0;
	struct entry acquire = {.kind = ENTRY_ACQUIRE, .acquire.mode = LOCK_EXCLUSIVE};
	struct entry cancel = {.kind = ENTRY_CANCEL};
	uint32_t *handles;
	struct cell *c;
	clock_t began;

	if (count == 0 || count > CELL_WAITERS_MAX) {
		fprintf(stderr, "usage: cancellations WAITERS (1 to %d)\n", CELL_WAITERS_MAX);
		return 2;
	}
	c = cell_new(&genesis);
	(void)apply(c, (struct entry){.kind = ENTRY_EPOCH, .epoch.master = {1}});
	cancel.session = acquire.session =
		apply(c, (struct entry){.kind = ENTRY_SESSION_CREATE,
					.session_create.lease_ns = 12 * NS_PER_S})
			.session;
	cancel.cancel.instance = acquire.acquire.instance =
		apply(c, (struct entry){.kind = ENTRY_NODE_CREATE,
					.node_create = {.path = bytes_of_text("/lock"),
							.kind = NODE_FILE}})
			.instance;
	handles = mem_realloc_array(NULL, count + 1, sizeof(*handles));
	for (uint32_t i = 0; i <= count; i++) {
		acquire.acquire.handle.n = handles[i] = i + 1;
		(void)apply(c, acquire);
	}
	began = clock();
	cancel_all(c, cancel, handles + 1, count);
	printf("%.1f ms\n", 1e3 * (double)(clock() - began) / CLOCKS_PER_SEC);
	CHECK(cell_lock_totals(c).waiters == 0);
	free(handles);
	cell_free(c);
	return 0;
}
