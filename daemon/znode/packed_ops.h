/*
 * The operations of a large Change as one byte string, which may be split at any position.
 *
 * This encoding is part of the protocol and of data format 8. The replicated state machine decodes
 * it, and that layer cannot use Protocol Buffers. Each operation has these fields, with numbers in
 * little-endian order:
 *
 *   1 byte   kind: CREATE, WRITE, DELETE or CHECK
 *   1 byte   flags: 1 is_null, 2 numbered, 4 ephemeral, 8 container; plus 16 times the mode
 *   4 bytes  version
 *   2 bytes  size of the path
 *   2 bytes  size of the rights
 *   4 bytes  size of the contents
 *   the path, the rights and the contents
 */
#ifndef CHUBBY_ZNODE_PACKED_OPS_H
#define CHUBBY_ZNODE_PACKED_OPS_H

#include "znode/znode.h"

size_t packed_ops_bytes(const struct znode_op *ops, uint32_t count);
/* `ret_packed` must have room for packed_ops_bytes(). */
void packed_ops_write(const struct znode_op *ops, uint32_t count, uint8_t *ret_packed);
/* Takes the first operation, which borrows from the string. Returns false, and takes nothing, if
 * the string is empty, truncated, or begins with an invalid kind. */
bool packed_ops_next(struct bytes *packed, struct znode_op *ret_op);
/* Returns the part that begins at an offset within the string. */
struct change_part packed_ops_part(struct bytes packed, size_t offset_bytes, size_t max_bytes);

#endif
