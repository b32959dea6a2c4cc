#include "replica/reclaim.h"

#define CHECK_EVERY_NS (20 * NS_PER_MS)

void reclaim_turn(struct reclaim *r, struct engine *engine, struct store *store, int64_t now_ns)
{
	if (now_ns < r->check_at_ns)
		return;
	r->check_at_ns = now_ns + CHECK_EVERY_NS;
	store_set_replicated(store, engine_replicated_slot(engine));
	engine_log_room_set(engine, now_ns, store_log_room_bytes(store));
	heap_turn(&r->heap, cell_space(engine_cell(engine)).usage_bytes, now_ns);
}
