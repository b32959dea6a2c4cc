/*
 * The records of ZooKeeper's protocol: its numbers, and how they are read and written.
 *
 * Numbers are big-endian. A frame, a text and a list begin with a length of four bytes, and -1
 * stands for null. A reader or a writer remembers its first failure, so callers check once.
 */
#ifndef CHUBBY_ZOOKEEPER_RECORDS_H
#define CHUBBY_ZOOKEEPER_RECORDS_H

#include "znode/znode.h"

enum zk_opcode {
	ZK_CLOSE = -11,
	ZK_REFUSED = -1, /* a part of a multi */
	ZK_CREATE = 1,
	ZK_DELETE = 2,
	ZK_EXISTS = 3,
	ZK_GET_DATA = 4,
	ZK_SET_DATA = 5,
	ZK_GET_ACL = 6,
	ZK_SET_ACL = 7,
	ZK_GET_CHILDREN = 8,
	ZK_SYNC = 9,
	ZK_PING = 11,
	ZK_GET_CHILDREN_2 = 12,
	ZK_CHECK = 13,
	ZK_MULTI = 14,
	ZK_CREATE_2 = 15,
	ZK_CHECK_WATCHES = 17,
	ZK_REMOVE_WATCHES = 18,
	ZK_CREATE_CONTAINER = 19,
	ZK_CREATE_TTL = 21,
	ZK_MULTI_READ = 22,
	ZK_AUTH = 100,
	ZK_SET_WATCHES = 101,
	ZK_SASL = 102,
	ZK_GET_EPHEMERALS = 103,
	ZK_COUNT_ALL = 104,
	ZK_SET_WATCHES_2 = 105,
	ZK_ADD_WATCH = 106,
	ZK_WHO_AM_I = 107,
};

enum zk_error {
	ZK_OK = 0,
	ZK_NOT_TRIED = -2, /* a part of a multi after the refused one */
	ZK_MARSHALLING = -5,
	ZK_UNIMPLEMENTED = -6,
	ZK_BAD_ARGUMENTS = -8,
	ZK_NO_NODE = -101,
	ZK_NO_AUTH = -102,
	ZK_BAD_VERSION = -103,
	ZK_EPHEMERAL_PARENT = -108,
	ZK_NODE_EXISTS = -110,
	ZK_NOT_EMPTY = -111,
	ZK_INVALID_ACL = -114,
	ZK_AUTH_FAILED = -115,
	ZK_NO_WATCHER = -121,
	ZK_QUOTA_EXCEEDED = -125,
};

#define ZK_EVENT_XID (-1)

struct zk_reader {
	struct bytes rest;
	bool failed; /* the record ended early, or has an impossible length */
};

/* After a failure these return zeros. A text is borrowed, and a null one has no `data`. */
int32_t zk_read_int(struct zk_reader *r);
int64_t zk_read_long(struct zk_reader *r);
bool zk_read_bool(struct zk_reader *r);
struct bytes zk_read_text(struct zk_reader *r);
/* Returns the length of a list whose elements have at least `least_bytes` each; 0 for null. */
uint32_t zk_read_count(struct zk_reader *r, size_t least_bytes);
/* Reads a Stat. Its `cversion` and its children give `children_made`. */
struct znode_view zk_read_stat(struct zk_reader *r);

/* Reads the header of a part of a multi. False at the end of the list, and after a failure. */
bool zk_read_part(struct zk_reader *r, int32_t *ret_opcode);

struct zk_writer {
	struct buffer *to;
	bool failed; /* the buffer is full */
};

void zk_write_int(struct zk_writer *w, int32_t n);
void zk_write_long(struct zk_writer *w, int64_t n);
void zk_write_bool(struct zk_writer *w, bool b);
void zk_write_bytes(struct zk_writer *w, struct bytes b); /* without a length */
void zk_write_text(struct zk_writer *w, struct bytes text);
void zk_write_stat(struct zk_writer *w, const struct znode_view *v);
/* Writes the header of a part of a multi. With an error, or as ZK_REFUSED, that is the whole
 * part. */
void zk_write_part(struct zk_writer *w, int32_t opcode, enum zk_error error);
void zk_write_parts_end(struct zk_writer *w);
/* Leaves room for a number that is known later, and returns its place for zk_write_at(). */
size_t zk_write_later(struct zk_writer *w);
void zk_write_at(struct zk_writer *w, size_t place, int32_t n);
/* Writes at `place` the length of all that follows it: that ends a frame or a text. */
void zk_write_length(struct zk_writer *w, size_t place);

/* Whether ZooKeeper allows the path. A numbered one may end with "/", since digits follow. */
bool zk_path_is_valid(struct bytes path, bool numbered);

/* Splits a text at its first colon. Without one, all of it comes before. */
void zk_split(struct bytes text, struct bytes *ret_before, struct bytes *ret_after);
/* Adds an entry to rights or identities, unless it is there. False if it does not fit. */
bool zk_rights_add(struct buffer *list, uint8_t bits, struct bytes scheme, struct bytes id);

/*
 * Reads an ACL, and puts it into `ret_rights` in the form of znode/znode.h: nothing for one that
 * gives everything to everybody. The scheme "auth" stands for those of `identities` that are
 * proved. INVALID_ACL for an empty list and for an entry that a gateway cannot judge, BAD_ARGUMENTS
 * beyond ZNODE_RIGHTS_MAX_BYTES. The whole list is read in any case.
 */
enum zk_error zk_read_acl(struct zk_reader *r, struct bytes identities, struct buffer *ret_rights);
/* The optional features without which some entry of an ACL could never match. */
struct zk_acl_needs {
	bool sasl;
	bool ranges; /* or IPv6 addresses, which have several spellings; both need data format 8 */
};
struct zk_acl_needs zk_acl_needs(struct bytes rights);
/* Writes rights as an ACL. `hidden`: each digest shows "x" in place of its hash. */
void zk_write_acl(struct zk_writer *w, struct bytes rights, bool hidden);

#endif
