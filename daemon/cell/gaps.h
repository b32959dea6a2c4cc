/*
 * gaps: an array from which any element can be removed without moving the others. It stores the
 * holders or the waiters of a lock.
 *
 * A removed element leaves a gap of zeros, and a sorted list records the gaps. A *position* counts
 * only elements, while an *index* also counts gaps. The gaps of an array of n elements are closed
 * when there are more than 4 * sqrt(n). So a removal takes O(sqrt(n)) time on average, and finding
 * a position takes O(log(n)). An array never begins or ends with a gap.
 *
 * Replicas close their gaps at different times: no result, row or digest may depend on them.
 */
#ifndef CHUBBY_CELL_GAPS_H
#define CHUBBY_CELL_GAPS_H

#include "cell/cell.h"

/* Zeroed storage with an `element_size` is an empty array. */
struct gapped_array {
	void *base;  /* owned */
	void *first; /* points into `base` */
	size_t element_size;
	uint32_t count, capacity; /* `count` excludes the gaps */
	struct gaps *gaps;        /* owned; NULL: there are none */
};

uint32_t gaps_count(const struct gaps *g);
/* Returns the number of elements in front of that index. */
uint32_t gaps_position(const struct gaps *g, uint32_t index);

/* Returns the memory for a new element at that position. Except at the end and in a gap, this moves
 * up to all other elements. */
void *gapped_insert(struct gapped_array *a, uint32_t position);
void gapped_remove(struct gapped_array *a, uint32_t position);
/* Removes the elements from that position on. */
void gapped_truncate(struct gapped_array *a, uint32_t position);
/* Makes the elements from that position on contiguous. That element does not move. */
void gapped_close_from(struct gapped_array *a, uint32_t position);

#endif
