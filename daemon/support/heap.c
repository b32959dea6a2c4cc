/*
 * glibc keeps freed memory unless it is at the end of the heap. malloc_trim() returns the rest, but
 * locks the heap meanwhile, so a thread would not spare the loop. Instead, the loop calls it after
 * every few megabytes of a deletion, when there is still little to return.
 */
#include "support/heap.h"

#include <malloc.h>
#include <stdbool.h>

#include "base/clock.h"
#include "base/time.h"

#define STEP_BYTES (UINT64_C(4) << 20)
/* By then the rest of a deletion has been saved, and the buffers of that save are free. */
#define SETTLED_NS (3 * NS_PER_S)
/* For memory outside the state, such as the buffers of a burst of requests. */
#define ROUTINE_NS (60 * NS_PER_S)
/* After each call, the loop runs for at least this many times as long as the call took. */
#define PAUSE_FACTOR 20

void heap_turn(struct heap *h, uint64_t usage_bytes, int64_t now_ns)
{
	const bool has_shrunk = h->peak_bytes >= usage_bytes + STEP_BYTES;

	if (h->peak_bytes < usage_bytes)
		h->peak_bytes = usage_bytes;
	if (now_ns < h->not_before_ns || (!has_shrunk && now_ns < h->return_at_ns))
		return;
#ifdef __GLIBC__
	(void)malloc_trim(0);
#endif
	h->peak_bytes = usage_bytes;
	h->return_at_ns = now_ns + (has_shrunk ? SETTLED_NS : ROUTINE_NS);
	h->not_before_ns = now_ns + PAUSE_FACTOR * (clock_now_ns() - now_ns);
}

void heap_use_one_arena(void)
{
#ifdef M_ARENA_MAX
	mallopt(M_ARENA_MAX, 1);
#endif
}
