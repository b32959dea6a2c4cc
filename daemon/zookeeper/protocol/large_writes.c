/*
 * Sends a change in parts if it does not fit into one message (daemon/cell/znodes/parts.c).
 *
 * Each part is a step of the request, so other clients get their turns between the parts.
 */
#include "zookeeper/protocol/zookeeper_internal.h"

#include "znode/packed_ops.h"

#define PART_BYTES ((size_t)256 << 10)

static void part_plan(const struct zookeeper *z, struct zk_request *q, size_t offset_bytes)
{
	struct zk_large_write *w = q->large_write;
	const bool is_halved = z->config.part_bytes != 0 && w->packed.size <= PART_BYTES;

	w->part = packed_ops_part(w->packed, offset_bytes,
				  is_halved ? (w->packed.size + 1) / 2 : PART_BYTES);
	q->ordinal = 0;
	q->room_bytes = w->part.data.size +
			(w->part.is_last ? (size_t)q->count * ZNODE_VIEW_BYTES : 0);
}

static bool part_answered(struct zookeeper_client *c, struct zk_request *q, const struct reply *r)
{
	const struct zk_large_write *w = q->large_write;

	if (w->part.is_last || r->znodes.refusal != ERROR_OK)
		return w->finish(c, q, r);
	part_plan(c->z, q, w->part.offset_bytes + w->part.data.size);
	return false;
}

static bool fits_one_message(const struct zookeeper *z, const struct zk_request *q)
{
	size_t size = 0;

	for (uint32_t i = 0; i < q->count; i++) {
		if (q->ops[i].contents.size > ZNODE_CONTENTS_MAX_BYTES)
			return false;
		size += znode_op_bytes(&q->ops[i]);
	}
	return q->count <= ZNODE_OPS_MAX &&
	       size <= (z->config.part_bytes != 0 ? z->config.part_bytes : ZNODE_ROOM_MAX_BYTES);
}

void zk_large_write_plan(struct zookeeper_client *c, struct zk_request *q)
{
	uint8_t *packed;
	size_t size;

	if (!c->z->takes_parts || q->opcode == ZK_SET_ACL || fits_one_message(c->z, q))
		return;
	size = packed_ops_bytes(q->ops, q->count);
	packed = zk_request_alloc(q, size, 1);
	packed_ops_write(q->ops, q->count, packed);
	q->large_write = zk_request_alloc(q, 1, sizeof(*q->large_write));
	*q->large_write = (struct zk_large_write){.packed = {packed, size}, .finish = q->finish};
	q->finish = part_answered;
	q->has_steps = true;
	part_plan(c->z, q, 0);
}
