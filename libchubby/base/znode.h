/*
 * Znodes and guests as plain structs and limits, which the protocol, the cell and gateways share
 * (docs/zookeeper.md). chubby.proto explains each field, in Znode and ZnodeOp.
 */
#ifndef CHUBBY_BASE_ZNODE_H
#define CHUBBY_BASE_ZNODE_H

#include "bytes.h"

#define ZNODE_PATH_MAX_BYTES 8192 /* as clients see it, with the number of a numbered node */
#define ZNODE_DEPTH_MAX 1024      /* components of such a path */
#define ZNODE_NAME_MAX_BYTES 255  /* before data format 8; later, only the path has a limit */
#define ZNODE_CONTENTS_MAX_BYTES 1024000
#define ZNODE_RIGHTS_MAX_BYTES 1024 /* of a node's rights */
#define ZNODE_OPS_MAX 1024          /* in a Change; also the items of a Look */
/* Most bytes of a Change, as znode_op_bytes() counts them, and of the answer to a Look. */
#define ZNODE_ROOM_MAX_BYTES 1040000
/* Room that each item of a Look takes, beside its rights, its contents and its names. */
#define ZNODE_VIEW_BYTES 128
#define ZNODE_ANY_VERSION UINT32_MAX

/* A Change beyond the limits above is packed (packed_ops.h) and sent in parts, with these limits.
 * The answer to its operations must fit into one message. */
#define ZNODE_LARGE_CONTENTS_MAX_BYTES ((size_t)4 << 20)
#define ZNODE_LARGE_OPS_MAX 10000
#define ZNODE_PACKED_MAX_BYTES ((size_t)6 << 20)
#define ZNODE_PART_MAX_BYTES ((size_t)512 << 10)

/* A client's identities. Before data format 8 their limit is ZNODE_RIGHTS_MAX_BYTES. */
#define ZNODE_IDENTITIES_MAX_BYTES 4096
#define ZNODE_IDENTITIES_MAX 512

#define GUEST_PASSWORD_BYTES 16
#define GUEST_EPHEMERALS_MAX 10000
/* One entry deletes all ephemeral nodes of a guest, so the sum of their paths is limited too. */
#define GUEST_EPHEMERAL_PATHS_MAX_BYTES 10240000
#define GUESTS_RENEWED_MAX 4096 /* in one Renew */

enum znode_op_kind {
	ZNODE_CREATE = 1,
	ZNODE_WRITE,
	ZNODE_DELETE,
	ZNODE_CHECK,
	ZNODE_SET_RIGHTS,
	ZNODE_END_GUEST,
	ZNODE_SET_COUNTERS,
};

struct znode_counters {
	int64_t created_unix_ms, modified_unix_ms;
	uint32_t writes, children_made, rights_writes;
};

struct znode_op {
	enum znode_op_kind kind;
	uint32_t version;
	uint32_t mode; /* chubby.v1.LockMode */
	bool is_null, numbered, ephemeral, container;
	struct bytes path, contents, rights;
	struct znode_counters counters; /* SET_COUNTERS */
};

struct change_part {
	struct bytes data; /* empty: the Change is not sent in parts */
	uint32_t offset_bytes;
	bool is_last;
};

struct znode_view {
	uint64_t instance; /* 0: there is no such node */
	uint64_t contents_generation, children_generation;
	uint64_t owner;
	struct znode_counters counters;
	uint32_t size_bytes, child_count;
	uint32_t number;
	bool is_null, container;
	struct bytes rights, contents, names;
};

#endif
