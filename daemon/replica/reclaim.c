/*
 * glibc keeps freed memory unless it is at the end of the heap. malloc_trim() returns the rest, but
 * locks the heap meanwhile, so a thread would not spare the loop. Instead, the loop calls it after
 * every few megabytes of a deletion, when there is still little to return.
 */
#include "replica/reclaim.h"

#include <malloc.h>

#include "base/clock.h"

#define CHECK_EVERY_NS (20 * NS_PER_MS)
#define STEP_BYTES (UINT64_C(4) << 20)
/* By then the rest of a deletion has been saved, and the buffers of that save are free. */
#define SETTLED_NS (3 * NS_PER_S)
/* For memory outside the state, such as the buffers of a burst of requests. */
#define ROUTINE_NS (60 * NS_PER_S)
/* After each call, the loop runs for at least this many times as long as the call took. */
#define PAUSE_FACTOR 20

static void return_memory(struct reclaim *r, uint64_t usage_bytes, int64_t now_ns)
{
	const bool has_shrunk = r->peak_bytes >= usage_bytes + STEP_BYTES;

	if (r->peak_bytes < usage_bytes)
		r->peak_bytes = usage_bytes;
	if (now_ns < r->not_before_ns || (!has_shrunk && now_ns < r->return_at_ns))
		return;
#ifdef __GLIBC__
	(void)malloc_trim(0);
#endif
	r->peak_bytes = usage_bytes;
	r->return_at_ns = now_ns + (has_shrunk ? SETTLED_NS : ROUTINE_NS);
	r->not_before_ns = now_ns + PAUSE_FACTOR * (clock_now_ns() - now_ns);
}

void reclaim_turn(struct reclaim *r, struct engine *engine, struct store *store, int64_t now_ns)
{
	if (now_ns < r->check_at_ns)
		return;
	r->check_at_ns = now_ns + CHECK_EVERY_NS;
	store_set_replicated(store, engine_replicated_slot(engine));
	engine_log_room_set(engine, now_ns, store_log_room_bytes(store));
	return_memory(r, cell_space(engine_cell(engine)).usage_bytes, now_ns);
}
