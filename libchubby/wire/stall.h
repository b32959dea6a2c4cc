/* stall: why a cell is not committing, as a replica reports it in its status. */
#ifndef CHUBBY_WIRE_STALL_H
#define CHUBBY_WIRE_STALL_H

#include "base/bytes.h"
#include "base/ids.h"
#include "base/time.h"

/* Write time from which a disk is reported as slow. */
#define WIRE_DISK_SLOW_NS (200 * NS_PER_MS)

enum wire_stall_cause {
	WIRE_STALL_NONE,
	WIRE_STALL_UNKNOWN,
	WIRE_STALL_NO_QUORUM,
	WIRE_STALL_DISK_HUNG,
	WIRE_STALL_DISK_SLOW,
	WIRE_STALL_LARGE_MESSAGES,
	WIRE_STALL_LINK_SATURATED,
	WIRE_STALL_DISTANCE,
	WIRE_STALL_NEWER, /* a cause that only a newer version knows; never sent */
};

struct wire_stall {
	enum wire_stall_cause cause;
	struct replica_id suspect; /* 0: none */
	int64_t lasted_ns;
	struct bytes message;
};

/* Returns the name that JSON and metrics use. */
static inline const char *wire_stall_name(enum wire_stall_cause cause)
{
	static const char *const names[] = {
		[WIRE_STALL_NONE] = "none",
		[WIRE_STALL_UNKNOWN] = "unknown",
		[WIRE_STALL_NO_QUORUM] = "no_quorum",
		[WIRE_STALL_DISK_HUNG] = "disk_hung",
		[WIRE_STALL_DISK_SLOW] = "disk_slow",
		[WIRE_STALL_LARGE_MESSAGES] = "large_messages",
		[WIRE_STALL_LINK_SATURATED] = "link_saturated",
		[WIRE_STALL_DISTANCE] = "distance",
		[WIRE_STALL_NEWER] = "unknown",
	};

	return names[cause];
}

#endif
