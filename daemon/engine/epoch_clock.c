/*
 * The time by which a new epoch raises the revision (cell_revision_at()).
 *
 * A revision never goes back, so one clock that is far ahead must not decide: no successor of the
 * cell could begin above its tokens. One clock that is behind should not decide either: tokens that
 * the cell has forgotten would be given again. So the time is the second latest that the clocks of
 * the replicas show. Some right clock has reached that time, unless two are wrong. Of two clocks
 * the one that is behind does decide, and a cell of one replica raises nothing.
 *
 * A peer's reading is that of its last gossip or promise, so a new master has those of a majority.
 * A reading is not moved on by the time since: it was taken after the disks were put back, and that
 * is late enough.
 */
#include "engine_internal.h"

int64_t epoch_clock_unix_ms(const struct engine *e, int64_t own_unix_ms)
{
	int64_t latest_ms = own_unix_ms, second_ms = 0;

	if (cell_meta(e->cell)->format < CELL_FORMAT_CLOCK)
		return 0;
	for (uint32_t i = 0; i < e->peer_count; i++) {
		int64_t reading_ms = e->peers[i].wall_unix_ms;

		if (reading_ms > second_ms)
			second_ms = time_earlier(reading_ms, latest_ms);
		if (reading_ms > latest_ms)
			latest_ms = reading_ms;
	}
	return second_ms > 0 ? second_ms : 0;
}
