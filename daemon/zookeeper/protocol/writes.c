/* The requests that one Change answers. The cell judges them; the gateway only checks their
 * form. */
#include "zookeeper/protocol/zookeeper_internal.h"

#include <stdio.h>
#include <string.h>

enum flags { EPHEMERAL = 1, NUMBERED = 2, CONTAINER = 4, WITH_TTL = 5, NUMBERED_WITH_TTL = 6 };

/* ---- reading -------------------------------------------------------------------------------- */

static bool ends_with(struct bytes b, const char *end)
{
	const size_t size = strlen(end);

	return b.size >= size && memcmp(b.data + b.size - size, end, size) == 0;
}

/* Returns the mode in which the lock recipes of Curator, kazoo and others ask with this name. */
static enum wire_lock_mode mode_of(struct bytes path)
{
	struct bytes name = {path.data + path.size, 0};

	while (name.data[-1] != '/')
		name = (struct bytes){name.data - 1, name.size + 1};
	if (ends_with(name, "__READ__") || ends_with(name, "__rlock__"))
		return WIRE_LOCK_SHARED;
	if (ends_with(name, "__WRIT__") || ends_with(name, "__lock__") || ends_with(name, "latch-"))
		return WIRE_LOCK_EXCLUSIVE;
	/* Names such as "block-" are no locks. */
	if (ends_with(name, "lock-") && (name.size == 5 || memcmp(name.data, "_c_", 3) == 0))
		return WIRE_LOCK_EXCLUSIVE;
	return WIRE_LOCK_FREE;
}

static enum zk_error flags_take(int32_t opcode, int32_t flags, struct znode_op *op)
{
	if (flags < 0 || flags > NUMBERED_WITH_TTL)
		return ZK_BAD_ARGUMENTS;
	if (flags >= WITH_TTL || opcode == ZK_CREATE_TTL)
		return ZK_UNIMPLEMENTED;
	op->ephemeral = (flags & EPHEMERAL) != 0;
	op->numbered = (flags & NUMBERED) != 0;
	op->container = flags == CONTAINER;
	return ZK_OK;
}

/* Returns 0 for an opcode that changes no node. */
static enum znode_op_kind kind_of(int32_t opcode)
{
	switch (opcode) {
	case ZK_CREATE:
	case ZK_CREATE_2:
	case ZK_CREATE_CONTAINER:
	case ZK_CREATE_TTL:
		return ZNODE_CREATE;
	case ZK_DELETE:
		return ZNODE_DELETE;
	case ZK_SET_DATA:
		return ZNODE_WRITE;
	case ZK_CHECK:
		return ZNODE_CHECK;
	case ZK_SET_ACL:
		return ZNODE_SET_RIGHTS;
	default:
		return 0;
	}
}

/* The frame size bounds the contents, unless the cell has the limits of data format 7. */
static bool contents_fit(const struct zookeeper_client *c, const struct znode_op *op)
{
	if (c->z->takes_parts || op->contents.size <= ZNODE_CONTENTS_MAX_BYTES)
		return true;
	zk_limit_hit(c, "bytes of data, until `chubby upgrade finish`", ZNODE_CONTENTS_MAX_BYTES,
		     op->path);
	return false;
}

/* Reads the whole operation, also if it is refused. Its rights are in `z->rights`. */
static enum zk_error op_read(struct zookeeper_client *c, int32_t opcode, struct zk_reader *record,
			     struct znode_op *ret_op)
{
	struct znode_op op = {.kind = kind_of(opcode), .path = zk_read_text(record)};
	enum zk_error error = ZK_OK, acl_error = ZK_OK;

	if (op.kind == ZNODE_CREATE || op.kind == ZNODE_WRITE) {
		op.contents = zk_read_text(record);
		op.is_null = op.contents.data == NULL;
	}
	if (op.kind == ZNODE_CREATE || op.kind == ZNODE_SET_RIGHTS) {
		acl_error = zk_read_acl(record, buffer_view(&c->identities), &c->z->rights);
		op.rights = buffer_view(&c->z->rights);
		if (op.rights.size > 0)
			acl_error = zk_acl_admit(c, op.rights, op.path);
	}
	if (op.kind == ZNODE_CREATE)
		error = flags_take(opcode, zk_read_int(record), &op);
	else
		op.version = (uint32_t)zk_read_int(record);
	if (opcode == ZK_CREATE_TTL)
		(void)zk_read_long(record);
	*ret_op = op;
	if (acl_error == ZK_BAD_ARGUMENTS)
		zk_limit_hit(c, "bytes in an ACL, or 255 in one entry", ZNODE_RIGHTS_MAX_BYTES,
			     op.path);
	if (error == ZK_UNIMPLEMENTED)
		zk_refusal_note(c, "TTL nodes are not supported", op.path);
	if (error != ZK_OK)
		return error;
	if (!zk_path_admit(c, op.path, op.numbered) || !contents_fit(c, &op) ||
	    (!op.numbered && zk_root_reserves(op.path, op.kind)))
		return ZK_BAD_ARGUMENTS;
	return acl_error;
}

static void plan_change(struct zookeeper_client *c, struct zk_request *q, uint32_t count,
			zk_finish *finish)
{
	q->way = ZK_CHANGE;
	q->finish = finish;
	q->count = count;
	q->ops = zk_request_alloc(q, count, sizeof(*q->ops));
	q->identities = zk_request_copy(q, buffer_view(&c->identities));
	q->room_bytes = q->frame_bytes + (size_t)count * ZNODE_VIEW_BYTES;
}

/* ---- answering ------------------------------------------------------------------------------ */

static enum zk_error error_of(const struct zookeeper_client *c, enum error refusal)
{
	switch (refusal) {
	case ERROR_OK:
		return ZK_OK;
	case ERROR_NOT_FOUND:
		return ZK_NO_NODE;
	case ERROR_PERMISSION_DENIED:
		return ZK_NO_AUTH;
	case ERROR_GENERATION_MISMATCH:
		return ZK_BAD_VERSION;
	case ERROR_NOT_DIRECTORY:
		return ZK_EPHEMERAL_PARENT;
	case ERROR_EXISTS:
		return ZK_NODE_EXISTS;
	case ERROR_NOT_EMPTY:
		return ZK_NOT_EMPTY;
	case ERROR_STORAGE_FULL:
		return c->z->config.quota_errors ? ZK_QUOTA_EXCEEDED : ZK_BAD_ARGUMENTS;
	default:
		return ZK_BAD_ARGUMENTS;
	}
}

static void outcome_write(struct zk_writer *w, int32_t opcode, const struct znode_op *op,
			  const struct znode_view *v)
{
	if (op->kind == ZNODE_CREATE) {
		const size_t place = zk_write_later(w);
		char digits[16];

		zk_write_bytes(w, op->path);
		if (op->numbered) {
			snprintf(digits, sizeof(digits), "%010d", (int)(int32_t)v->number);
			zk_write_bytes(w, bytes_of_text(digits));
		}
		zk_write_length(w, place);
	}
	if (opcode != ZK_CREATE && opcode != ZK_DELETE && opcode != ZK_CHECK)
		zk_write_stat(w, v);
}

/* ---- one operation -------------------------------------------------------------------------- */

static bool written(struct zookeeper_client *c, struct zk_request *q, const struct reply *r)
{
	struct zk_frame f = zk_answer_begin(c, q, error_of(c, r->znodes.refusal));

	if (r->znodes.refusal == ERROR_OK)
		outcome_write(&f.w, q->opcode, &q->ops[0], &r->znodes.nodes[0]);
	else
		zk_limit_of_change(c, q, r);
	return zk_frame_end(c, &f);
}

enum zk_error zk_plan_write(struct zookeeper_client *c, struct zk_request *q,
			    struct zk_reader *record)
{
	struct znode_op op;
	const enum zk_error error = op_read(c, q->opcode, record, &op);

	if (error != ZK_OK)
		return error;
	/* Outside a multi ZooKeeper knows a container by the opcode, whatever the flags say. */
	op.container = q->opcode == ZK_CREATE_CONTAINER;
	op.ephemeral = op.ephemeral && !op.container;
	if (op.ephemeral && op.numbered)
		op.mode = mode_of(op.path);
	op.rights = zk_request_copy(q, op.rights);
	plan_change(c, q, 1, written);
	q->ops[0] = op;
	zk_large_write_plan(c, q);
	return ZK_OK;
}

static bool closed(struct zookeeper_client *c, struct zk_request *q, const struct reply *r)
{
	(void)r;
	(void)zk_answer(c, q, ZK_OK);
	zk_client_end(c, ZOOKEEPER_END_CLOSED, BYTES_NONE);
	return true;
}

enum zk_error zk_plan_close(struct zookeeper_client *c, struct zk_request *q,
			    struct zk_reader *record)
{
	(void)record;
	plan_change(c, q, 1, closed);
	q->ops[0].kind = ZNODE_END_GUEST;
	q->has_steps = true; /* nothing follows it */
	return ZK_OK;
}

/* ---- a multi -------------------------------------------------------------------------------- */

static bool multi_tell(struct zookeeper_client *c, struct zk_request *q, const struct reply *r)
{
	struct zk_frame f = zk_answer_begin(c, q, ZK_OK);

	if (r != NULL && r->znodes.refusal != ERROR_OK &&
	    (q->error == ZK_OK || r->znodes.failed_op < q->failed_part)) {
		q->error = error_of(c, r->znodes.refusal);
		q->failed_part = r->znodes.failed_op;
		zk_limit_of_change(c, q, r);
	}
	for (uint32_t i = 0; i < q->part_count; i++) {
		if (q->error != ZK_OK) {
			zk_write_part(&f.w, ZK_REFUSED,
				      i < q->failed_part    ? ZK_OK
				      : i == q->failed_part ? q->error
							    : ZK_NOT_TRIED);
			continue;
		}
		CHECK(r != NULL);
		zk_write_part(&f.w, q->parts[i] == ZK_CREATE_CONTAINER ? ZK_CREATE_2 : q->parts[i],
			      ZK_OK);
		outcome_write(&f.w, q->parts[i], &q->ops[i], &r->znodes.nodes[i]);
	}
	zk_write_parts_end(&f.w);
	return zk_frame_end(c, &f);
}

static bool multi_fits(const struct zookeeper_client *c, uint32_t count, size_t size_bytes,
		       struct bytes path)
{
	const uint32_t count_max = c->z->takes_parts ? ZNODE_LARGE_OPS_MAX : ZNODE_OPS_MAX;
	const size_t max_bytes = c->z->takes_parts ? ZNODE_PACKED_MAX_BYTES : ZNODE_ROOM_MAX_BYTES;

	if (count > count_max)
		zk_limit_hit(c, "operations in a multi", count_max, path);
	else if (size_bytes > max_bytes)
		zk_limit_hit(c, "bytes in a multi", max_bytes, path);
	return count <= count_max && size_bytes <= max_bytes;
}

/* Counts the parts, and notes the first one that the gateway refuses. Returns whether that is for a
 * limit of the whole multi. */
static bool parts_check(struct zookeeper_client *c, struct zk_request *q, struct zk_reader *record)
{
	size_t size_bytes = 0;
	bool is_too_large = false;
	int32_t opcode;

	for (; zk_read_part(record, &opcode); q->part_count++) {
		struct znode_op op;
		enum zk_error error;

		if (kind_of(opcode) == 0 || opcode == ZK_SET_ACL) {
			record->failed = true;
			break;
		}
		error = op_read(c, opcode, record, &op);
		if (q->error != ZK_OK)
			continue;
		/* The operation that stands for a refused part has a path of one byte. */
		size_bytes += znode_op_bytes(&op) + (error != ZK_OK && op.path.size == 0);
		is_too_large = !multi_fits(c, q->part_count + 1, size_bytes, op.path);
		q->error = is_too_large ? ZK_BAD_ARGUMENTS : error;
		q->failed_part = q->part_count;
	}
	return is_too_large;
}

enum zk_error zk_plan_multi(struct zookeeper_client *c, struct zk_request *q,
			    struct zk_reader *record)
{
	struct zk_reader again = *record;
	const bool is_too_large = parts_check(c, q, record);
	const uint32_t good = q->error != ZK_OK ? q->failed_part : q->part_count;
	int32_t opcode;

	if (record->failed || is_too_large || good == 0)
		return zk_plan_local(q, multi_tell);
	plan_change(c, q, q->error != ZK_OK ? good + 1 : good, multi_tell);
	q->parts = zk_request_alloc(q, good, sizeof(*q->parts));
	for (uint32_t i = 0; i < good && zk_read_part(&again, &opcode); i++) {
		(void)op_read(c, opcode, &again, &q->ops[i]);
		q->ops[i].rights = zk_request_copy(q, q->ops[i].rights);
		q->room_bytes += q->ops[i].rights.size;
		q->parts[i] = (int8_t)opcode;
	}
	/* The client must hear of the first part that fails, which may be an earlier one. So the
	 * cell judges those, with an operation behind them that it always refuses. */
	if (q->error != ZK_OK)
		q->ops[good] = (struct znode_op){.kind = ZNODE_CREATE, .path = bytes_of_text("/")};
	zk_large_write_plan(c, q);
	return ZK_OK;
}
