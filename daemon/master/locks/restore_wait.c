/* The master's side of the wait after a restore (cell/restore_wait.c). claims/expiry.c ends it. */
#include "master/master_internal.h"

#include <inttypes.h>
#include <stdio.h>

int64_t master_restore_wait_ns(const struct master *m)
{
	const int64_t until_ms = cell_meta(m->cell)->restore_wait.until_ms;

	/* The wait lasts until the log has ended it. */
	return until_ms == 0 ? 0 : time_later(until_ms - master_claim_clock_ms(m), 1) * NS_PER_MS;
}

const char *restore_wait_explain(struct master *m)
{
	const int64_t left_ns = master_restore_wait_ns(m);
	const size_t size = 128;
	char *text;

	if (left_ns == 0)
		return NULL;
	text = output_alloc(m, size);
	snprintf(text, size,
		 "the cell was restored, and grants no locks for another %" PRId64
		 " s, so that earlier holders can stop",
		 (left_ns + NS_PER_S - 1) / NS_PER_S);
	return text;
}

bool restore_wait_delays_change(const struct master *m, const struct entry *e)
{
	for (uint32_t i = 0; master_restore_wait_ns(m) > 0 && i < e->change.count; i++) {
		if (e->change.ops[i].kind == ZNODE_CREATE && e->change.ops[i].ephemeral)
			return true;
	}
	return false;
}
