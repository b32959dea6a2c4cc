/*
 * A Look with one item, `ephemerals` and this guest lists the guests of the whole root. Its `names`
 * has each guest as "0x" and its number, followed by the paths of its ephemeral nodes. A list that
 * was cut ends with GUEST_DUMP_CUT. An older master knows no such guest, and lists nothing.
 */
#ifndef CHUBBY_ZNODE_GUEST_DUMP_H
#define CHUBBY_ZNODE_GUEST_DUMP_H

#include <stddef.h>
#include <stdint.h>

#define GUEST_DUMP_ALL UINT64_MAX
#define GUEST_DUMP_MAX_BYTES ((size_t)256 << 10)
#define GUEST_DUMP_STEPS 10000 /* sessions and nodes that the master examines */
#define GUEST_DUMP_CUT "(truncated)"

#endif
