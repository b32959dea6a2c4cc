/*
 * znode: the rules and encodings of ZooKeeper nodes that the cell and the gateways share. This
 * layer is pure. The structs are in base/znode.h, because the protocol's messages contain them.
 *
 *   znode.h          operation sizes and access rights
 *   abbreviation.h   short forms of long paths
 *   guest_dump.h     the listing of a root's sessions
 *   ip_range.h       address ranges in access rights
 *   packed_ops.h     the encoding of large transactions
 */
#ifndef CHUBBY_ZNODE_H
#define CHUBBY_ZNODE_H

#include "base/znode.h"

/* Returns an upper bound of the operation's size in a request and in the log. */
size_t znode_op_bytes(const struct znode_op *op);

/* ---- rights: a list of entries, each a byte of bits, a byte of length, and "scheme:id" ------ */

enum znode_right {
	ZNODE_MAY_READ = 1,
	ZNODE_MAY_WRITE = 2,
	ZNODE_MAY_CREATE = 4,
	ZNODE_MAY_DELETE = 8,
	ZNODE_MAY_ADMINISTER = 16,
	ZNODE_MAY_ALL = 31,
};

#define ZNODE_ANYONE "world:anyone"
#define ZNODE_SUPER "super:" /* the identity that has all rights */

/* Takes the first entry off the list. False at its end, and where it is cut short. */
bool znode_rights_next(struct bytes *list, uint8_t *ret_bits, struct bytes *ret_who);
/* Whether the bytes are whole entries. */
bool znode_rights_are_whole(struct bytes list);
/* Whether an entry of the list names `who`. */
bool znode_rights_name(struct bytes list, struct bytes who);
/* Whether a client with these identities has one of the `wanted` bits. An empty list of rights
 * gives everything to everybody. Identities have the form of rights, and their bits do not
 * count. */
bool znode_rights_allow(struct bytes rights, struct bytes identities, unsigned wanted);

#endif
