#include "child.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"

#define NESTED_LOOKS 6
#define NESTED_PAUSE_NS (50 * NS_PER_MS)

/* Tells whether the master still knows the sequencer. */
static bool stands(struct holding *h, const char *sequencer)
{
	struct chubby_call *call;
	struct chubby_error e;

	return chubby_check_sequencer_start(h->cell, sequencer, holder_on_done, h, &call, &e) ==
		       CHUBBY_OK &&
	       holder_await(h, call) && chubby_check_sequencer_finish(call, NULL, &e) == CHUBBY_OK;
}

/* Looks several times: the processes in between may have begun just now, and not sleep yet. */
static bool waits_for_us(struct holding *h, const struct nested *n)
{
	bool waits = nested_waits_for_us(n);

	for (int i = 1; i < NESTED_LOOKS && !waits && h->ended_by == 0; i++) {
		int64_t until_ns = clock_now_ns() + NESTED_PAUSE_NS;

		while (h->ended_by == 0 && clock_now_ns() < until_ns) {
			holding_wait(h, until_ns);
			holding_take_signals(h);
		}
		waits = nested_waits_for_us(n);
	}
	return waits;
}

/* Says that `what` is held around this process. Returns the exit status if the holder `n` waits for
 * this process, or 0. */
static int report(struct holding *h, const struct nested *n, const char *what)
{
	if (h->cli->settings.timeout_ms < 0 && waits_for_us(h, n)) {
		say("%s: this runs under a `chubby` that holds %s and waits for this one to exit, "
		    "so neither would ever go on. Take the lock once, or take another one here",
		    h->path, what);
		return EXIT_USAGE;
	}
	say("%s: the `chubby` that this was started under holds %s: it is free only "
	    "when that one has exited",
	    h->path, what);
	return 0;
}

int outer_locks_check(struct holding *h, bool shared)
{
	struct nested n;
	size_t from = 0;
	int status = 0;

	while (status == 0 && !holder_only_tries(h) && nested_next(h->path, shared, &from, &n)) {
		if (stands(h, n.sequencer))
			status = report(h, &n, "the same lock");
		nested_release(&n);
	}
	return h->ended_by == 0 ? status : 128 + h->ended_by;
}

/* Tells whether this process runs under the slot, and raises `*depth` to that of its holder. */
static bool is_under_slot(struct holding *h, uint32_t slot, size_t *depth)
{
	char *path = mem_format("%s/slot-%" PRIu32, h->path, slot);
	bool is_held = false;
	struct nested n;
	size_t from = 0;

	while (!is_held && nested_next(path, false, &from, &n)) {
		is_held = stands(h, n.sequencer);
		if (is_held && n.depth > *depth)
			*depth = n.depth;
		nested_release(&n);
	}
	free(path);
	return is_held;
}

bool outer_slots_exist(const struct holding *h)
{
	bool found = false;

	for (uint32_t slot = 1; slot <= CHUBBY_SEMAPHORE_MAX_SLOTS && !found; slot++) {
		char *path = mem_format("%s/slot-%" PRIu32, h->path, slot);
		struct nested n;
		size_t from = 0;

		found = nested_next(path, false, &from, &n);
		if (found)
			nested_release(&n);
		free(path);
	}
	return found && !holder_only_tries(h);
}

int outer_slots_check(struct holding *h, uint32_t slots)
{
	struct nested outermost = {0};
	uint32_t held = 0;
	int status = 0;

	/* After a reduction the outer slots may be beyond the count. */
	for (uint32_t slot = 1; slot <= CHUBBY_SEMAPHORE_MAX_SLOTS; slot++)
		held += is_under_slot(h, slot, &outermost.depth) ? 1 : 0;
	if (held >= slots)
		status = report(h, &outermost, "the last slot");
	return h->ended_by == 0 ? status : 128 + h->ended_by;
}
