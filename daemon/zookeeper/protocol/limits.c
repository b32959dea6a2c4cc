/* ZooKeeper's errors have no text, so the gateway logs which of its limits refused a request. */
#include "zookeeper/protocol/zookeeper_internal.h"

#include <inttypes.h>
#include <stdio.h>

#define WHY_BYTES 256

void zk_limit_hit(const struct zookeeper_client *c, const char *what, uint64_t limit,
		  struct bytes path)
{
	char why[WHY_BYTES];

	snprintf(why, sizeof(why), "it exceeds the limit of %" PRIu64 " %s", limit, what);
	zk_refusal_note(c, why, path);
}

bool zk_path_admit(const struct zookeeper_client *c, struct bytes path, bool numbered)
{
	if (path.size > ZNODE_PATH_MAX_BYTES)
		zk_limit_hit(c, "bytes in a path", ZNODE_PATH_MAX_BYTES, path);
	return zk_path_fits(path, numbered);
}

void zk_limit_of_change(const struct zookeeper_client *c, const struct zk_request *q,
			const struct reply *r)
{
	const struct bytes path = q->ops[r->znodes.failed_op].path;
	const enum error refusal = r->znodes.refusal;
	char what[WHY_BYTES / 2];

	if (refusal == ERROR_STORAGE_FULL) {
		zk_refusal_note(
			c, "it exceeds the cell's capacity or a directory quota: see `chubby du`",
			path);
	} else if (refusal == ERROR_RESOURCE_EXHAUSTED) {
		snprintf(what, sizeof(what),
			 "ephemeral nodes per session, or %d bytes in their paths",
			 GUEST_EPHEMERAL_PATHS_MAX_BYTES);
		zk_limit_hit(c, what, GUEST_EPHEMERALS_MAX, path);
	} else if (refusal == ERROR_INVALID_PATH && c->z->takes_parts) {
		snprintf(what, sizeof(what), "bytes or %d components in a path", ZNODE_DEPTH_MAX);
		zk_limit_hit(c, what, ZNODE_PATH_MAX_BYTES, path);
	} else if (refusal == ERROR_INVALID_PATH) {
		zk_limit_hit(c,
			     "bytes in a name, or 1024 bytes or 128 components in a path, "
			     "until `chubby upgrade finish`",
			     ZNODE_NAME_MAX_BYTES, path);
	}
}

void zk_limit_of_read(const struct zookeeper_client *c, const struct zk_request *q)
{
	/* The masters that backdate leases are those that have snapshot reads. */
	zk_limit_hit(c, "bytes in a response",
		     c->z->renewal.may_backdate ? WIRE_SNAPSHOT_MAX_BYTES : ZNODE_ROOM_MAX_BYTES,
		     q->count > 0 ? q->items[0].path : BYTES_NONE);
}

void zk_limit_of_frame(const struct zookeeper_client *c, struct bytes beginning)
{
	struct zk_reader r = {beginning, false};
	struct bytes path;
	int32_t opcode;

	(void)zk_read_int(&r);
	opcode = zk_read_int(&r);
	if (opcode == ZK_MULTI || opcode == ZK_MULTI_READ)
		(void)zk_read_part(&r, &opcode);
	path = zk_read_text(&r);
	/* The requests from ZK_AUTH on do not begin with a path, and some contain secrets. */
	if (r.failed || opcode >= ZK_AUTH || !zk_path_fits(path, true))
		path = BYTES_NONE;
	zk_limit_hit(c, "bytes in a request, set by --max-frame-bytes",
		     c->z->config.frame_max_bytes, path);
}
