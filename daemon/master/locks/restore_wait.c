/* The master's side of the wait after a restore (cell/restore_wait.c). claims/expiry.c ends it. */
#include "master/master_internal.h"

#include "znode/packed_ops.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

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

static bool creates_ephemeral(const struct znode_op *op)
{
	return op->kind == ZNODE_CREATE && op->ephemeral;
}

/* An operation may span parts, so the last part is decoded together with the staged ones. */
static bool parts_create_ephemeral(struct bytes staged, struct bytes last)
{
	uint8_t *whole = mem_alloc(staged.size + last.size);
	struct bytes rest = {whole, staged.size + last.size};
	struct znode_op op;
	bool is_found = false;

	if (staged.size > 0)
		memcpy(whole, staged.data, staged.size);
	memcpy(whole + staged.size, last.data, last.size);
	while (!is_found && packed_ops_next(&rest, &op))
		is_found = creates_ephemeral(&op);
	free(whole);
	return is_found;
}

bool restore_wait_delays_change(const struct master *m, const struct guest *g,
				const struct entry *e)
{
	const struct change_part *part = &e->change.part;

	if (master_restore_wait_ns(m) == 0)
		return false;
	/* The staged parts are complete only when the guest's earlier Changes are applied. */
	if (part->is_last)
		return e->change.ordinal != g->ordinal + 1 ||
		       parts_create_ephemeral(part->offset_bytes > 0 ? g->staged : BYTES_NONE,
					      part->data);
	for (uint32_t i = 0; i < e->change.count; i++) {
		if (creates_ephemeral(&e->change.ops[i]))
			return true;
	}
	return false;
}
