/* heap: returns freed memory to the operating system. */
#ifndef CHUBBY_SUPPORT_HEAP_H
#define CHUBBY_SUPPORT_HEAP_H

#include <stdint.h>

/* All zero is the state at the start. */
struct heap {
	uint64_t peak_bytes; /* the highest usage since memory was last returned */
	int64_t return_at_ns, not_before_ns;
};

/* Returns memory once a minute, and whenever `usage_bytes` has fallen by a few megabytes. A caller
 * that does not track its usage passes 0. */
void heap_turn(struct heap *h, uint64_t usage_bytes, int64_t now_ns);
/* glibc does not trim the end of its additional arenas, so each can keep up to 64 MiB. A process
 * with few threads avoids them by calling this before it starts the first thread. */
void heap_use_one_arena(void);

#endif
