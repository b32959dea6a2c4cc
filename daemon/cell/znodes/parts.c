/*
 * Assembles a Change that is too large for one entry.
 *
 * Each part is a Change with its own ordinal, so it is applied once and in order. The parts are
 * staged in the guest's row, where they survive failovers and restarts. No node changes before the
 * last part. Whatever else happens to the guest discards them: a visit, another Change, or its end.
 */
#include "cell/znodes/znodes.h"
#include "cell/space/space.h"

#include "base/check.h"
#include "znode/packed_ops.h"

#include <string.h>

struct assembly {
	struct entry entry;
	struct znode_op ops[];
};

void parts_discard(struct cell *c, struct guest *g)
{
	if (g->staged.size == 0)
		return;
	c->staged_bytes -= g->staged.size;
	deleted_path_keep(c, &g->staged); /* the assembled entry points into it */
}

static enum error part_stage(struct cell *c, struct guest *g, const struct change_part *part)
{
	const size_t size = g->staged.size + part->data.size;
	uint8_t *data;

	if (part->offset_bytes != g->staged.size)
		return ERROR_INVALID_ARGUMENT;
	if (!part->is_last && space_admit_part(c, part->data.size) != ERROR_OK)
		return ERROR_STORAGE_FULL;
	data = mem_realloc_array((void *)(uintptr_t)g->staged.data, size, 1);
	memcpy(data + g->staged.size, part->data.data, part->data.size);
	g->staged = (struct bytes){data, size};
	c->staged_bytes += part->data.size;
	return ERROR_OK;
}

static enum error assemble(struct cell *c, const struct entry *last, struct bytes packed)
{
	struct bytes rest = packed;
	struct assembly *a;
	struct znode_op op;
	uint32_t count = 0;
	size_t size;

	while (rest.size > 0) {
		if (++count > ZNODE_LARGE_OPS_MAX || !packed_ops_next(&rest, &op) ||
		    znode_op_trouble(&op) != NULL ||
		    op.contents.size > ZNODE_LARGE_CONTENTS_MAX_BYTES)
			return ERROR_INVALID_ARGUMENT;
	}
	size = sizeof(*a) + count * sizeof(op);
	a = mem_alloc(size);
	for (uint32_t i = 0; i < count; i++)
		CHECK(packed_ops_next(&packed, &a->ops[i]));
	a->entry = *last;
	a->entry.change.count = count;
	a->entry.change.ops = a->ops;
	c->assembled = &a->entry;
	deleted_path_keep(c, &(struct bytes){(const uint8_t *)a, size});
	return ERROR_OK;
}

enum error parts_take(struct cell *c, struct guest *g, const struct entry *e)
{
	const struct change_part *part = &e->change.part;
	enum error error;

	if (part->offset_bytes == 0)
		parts_discard(c, g);
	if (part->data.size == 0)
		return ERROR_OK;
	error = part_stage(c, g, part);
	if (error == ERROR_OK && part->is_last)
		error = assemble(c, e, g->staged);
	if (error != ERROR_OK || part->is_last)
		parts_discard(c, g);
	return error;
}
