#include "znode/packed_ops.h"

#include "base/check.h"

#include <string.h>

#define HEAD_BYTES 14

enum { IS_NULL = 1, NUMBERED = 2, EPHEMERAL = 4, CONTAINER = 8, MODE_UNIT = 16 };

size_t packed_ops_bytes(const struct znode_op *ops, uint32_t count)
{
	size_t size = 0;

	for (uint32_t i = 0; i < count; i++)
		size += HEAD_BYTES + ops[i].path.size + ops[i].rights.size + ops[i].contents.size;
	return size;
}

static uint8_t *put_number(uint8_t *at, uint64_t number, unsigned width)
{
	CHECK(number >> (8 * width) == 0);
	for (unsigned i = 0; i < width; i++)
		at[i] = (uint8_t)(number >> (8 * i));
	return at + width;
}

static uint8_t *put_bytes(uint8_t *at, struct bytes b)
{
	if (b.size > 0)
		memcpy(at, b.data, b.size);
	return at + b.size;
}

void packed_ops_write(const struct znode_op *ops, uint32_t count, uint8_t *ret_packed)
{
	uint8_t *at = ret_packed;

	for (const struct znode_op *op = ops; op < ops + count; op++) {
		const uint32_t flags = (op->is_null ? IS_NULL : 0u) |
				       (op->numbered ? NUMBERED : 0u) |
				       (op->ephemeral ? EPHEMERAL : 0u) |
				       (op->container ? CONTAINER : 0u) | op->mode * MODE_UNIT;

		at = put_number(at, op->kind, 1);
		at = put_number(at, flags, 1);
		at = put_number(at, op->version, 4);
		at = put_number(at, op->path.size, 2);
		at = put_number(at, op->rights.size, 2);
		at = put_number(at, op->contents.size, 4);
		at = put_bytes(at, op->path);
		at = put_bytes(at, op->rights);
		at = put_bytes(at, op->contents);
	}
}

static struct bytes take_bytes(struct bytes *rest, size_t size)
{
	const struct bytes taken = {rest->data, size};

	*rest = (struct bytes){rest->data + size, rest->size - size};
	return taken;
}

static uint32_t take_number(struct bytes *rest, unsigned width)
{
	const struct bytes b = take_bytes(rest, width);
	uint32_t number = 0;

	for (unsigned i = 0; i < width; i++)
		number |= (uint32_t)b.data[i] << (8 * i);
	return number;
}

bool packed_ops_next(struct bytes *packed, struct znode_op *ret_op)
{
	uint32_t kind, flags, version, path_bytes, rights_bytes, contents_bytes;
	struct bytes rest = *packed;

	if (rest.size < HEAD_BYTES)
		return false;
	kind = take_number(&rest, 1);
	flags = take_number(&rest, 1);
	version = take_number(&rest, 4);
	path_bytes = take_number(&rest, 2);
	rights_bytes = take_number(&rest, 2);
	contents_bytes = take_number(&rest, 4);
	if (kind < ZNODE_CREATE || kind > ZNODE_CHECK ||
	    (uint64_t)path_bytes + rights_bytes + contents_bytes > rest.size)
		return false;
	*ret_op = (struct znode_op){.kind = (enum znode_op_kind)kind,
				    .version = version,
				    .mode = flags / MODE_UNIT,
				    .is_null = (flags & IS_NULL) != 0,
				    .numbered = (flags & NUMBERED) != 0,
				    .ephemeral = (flags & EPHEMERAL) != 0,
				    .container = (flags & CONTAINER) != 0};
	ret_op->path = take_bytes(&rest, path_bytes);
	ret_op->rights = take_bytes(&rest, rights_bytes);
	ret_op->contents = take_bytes(&rest, contents_bytes);
	*packed = rest;
	return true;
}

struct change_part packed_ops_part(struct bytes packed, size_t offset_bytes, size_t max_bytes)
{
	const size_t left = packed.size - offset_bytes;

	CHECK(offset_bytes < packed.size);
	return (struct change_part){
		.data = {packed.data + offset_bytes, left < max_bytes ? left : max_bytes},
		.offset_bytes = (uint32_t)offset_bytes,
		.is_last = left <= max_bytes,
	};
}
