#include "cell/gaps.h"
#include "cell/cell_internal.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>

/* Capacity up to which an empty array is kept, since a lock in use goes back and forth between none
 * and one. */
#define KEPT_CAPACITY 8

struct gaps {
	uint32_t count, capacity;
	/* Is added to each index, so that removing the first element changes only this number. */
	uint32_t origin;
	uint32_t indexes[]; /* ascending, after subtracting `origin` modulo 2^32 */
};

uint32_t gaps_count(const struct gaps *g)
{
	return g != NULL ? g->count : 0;
}

static uint32_t gap_index(const struct gaps *g, uint32_t number)
{
	return g->indexes[number] - g->origin;
}

uint32_t gaps_before(const struct gaps *g, uint32_t position)
{
	uint32_t low = 0, high = gaps_count(g);

	while (low < high) {
		const uint32_t middle = low + (high - low) / 2;

		if (gap_index(g, middle) - middle <= position)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

uint32_t gaps_position(const struct gaps *g, uint32_t index)
{
	uint32_t low = 0, high = gaps_count(g);

	while (low < high) {
		const uint32_t middle = low + (high - low) / 2;

		if (gap_index(g, middle) < index)
			low = middle + 1;
		else
			high = middle;
	}
	return index - low;
}

static void gap_add(struct gapped_array *a, uint32_t number, uint32_t index)
{
	struct gaps *g = a->gaps != NULL ? a->gaps : mem_zalloc(sizeof(*g));

	if (g->count == g->capacity) {
		g->capacity = grown_capacity(g->capacity, g->count + 1);
		g = mem_realloc_array(g, 1, sizeof(*g) + g->capacity * sizeof(g->indexes[0]));
	}
	memmove(g->indexes + number + 1, g->indexes + number,
		(g->count - number) * sizeof(g->indexes[0]));
	g->indexes[number] = index + g->origin;
	g->count++;
	a->gaps = g;
}

/* Forgets the gaps with the numbers from `from` up to, but not including, `to`. */
static void gaps_forget(struct gapped_array *a, uint32_t from, uint32_t to)
{
	struct gaps *g = a->gaps;

	if (g == NULL || from == to)
		return;
	memmove(g->indexes + from, g->indexes + to, (g->count - to) * sizeof(g->indexes[0]));
	g->count -= to - from;
	if (g->count == 0) {
		free(g);
		a->gaps = NULL;
	}
}

static uint8_t *element(const struct gapped_array *a, uint32_t index)
{
	return (uint8_t *)a->first + index * a->element_size;
}

/* Makes room at the end. A queue moves forward in its memory as its head is granted the lock. */
static void make_room(struct gapped_array *a)
{
	const uint32_t length = a->count + gaps_count(a->gaps);
	const size_t head_bytes = a->base != NULL ? (size_t)(element(a, 0) - (uint8_t *)a->base)
						  : 0;
	const uint32_t head = (uint32_t)(head_bytes / a->element_size);

	if (head + length < a->capacity)
		return;
	if (head >= a->capacity / 2 && head > 0) {
		a->first = memmove(a->base, a->first, length * a->element_size);
		return;
	}
	a->capacity = grown_capacity(a->capacity, head + length + 1);
	a->base = mem_realloc_array(a->base, a->capacity, a->element_size);
	a->first = (uint8_t *)a->base + head_bytes;
}

void *gapped_insert(struct gapped_array *a, uint32_t position)
{
	const uint32_t before = gaps_before(a->gaps, position), index = position + before;

	CHECK(position <= a->count);
	if (before > 0 && gap_index(a->gaps, before - 1) == index - 1) {
		gaps_forget(a, before - 1, before);
		a->count++;
		return element(a, index - 1);
	}
	/* The shorter side moves, if it has room. */
	if (position < a->count / 2 && a->first != a->base) {
		a->first = element(a, 0) - a->element_size;
		memmove(a->first, element(a, 1), index * a->element_size);
	} else {
		make_room(a);
		memmove(element(a, index + 1), element(a, index),
			(a->count + gaps_count(a->gaps) - index) * a->element_size);
	}
	for (uint32_t i = before; i < gaps_count(a->gaps); i++)
		a->gaps->indexes[i]++;
	a->count++;
	return element(a, index);
}

void gapped_truncate(struct gapped_array *a, uint32_t position)
{
	CHECK(position <= a->count);
	gaps_forget(a, position > 0 ? gaps_before(a->gaps, position - 1) : 0, gaps_count(a->gaps));
	a->count = position;
	if (a->count > 0)
		return;
	if (a->capacity > KEPT_CAPACITY) {
		free(a->base);
		a->base = NULL;
		a->capacity = 0;
	}
	a->first = a->base;
}

static void remove_first(struct gapped_array *a)
{
	const uint32_t leading = gaps_before(a->gaps, 1);

	gaps_forget(a, 0, leading);
	if (a->gaps != NULL)
		a->gaps->origin += 1 + leading;
	a->first = element(a, 1 + leading);
	a->count--;
}

void gapped_remove(struct gapped_array *a, uint32_t position)
{
	CHECK(position < a->count);
	if (position == a->count - 1) {
		gapped_truncate(a, position);
	} else if (position == 0) {
		remove_first(a);
	} else {
		const uint32_t before = gaps_before(a->gaps, position);

		memset(element(a, position + before), 0, a->element_size);
		gap_add(a, before, position + before);
		a->count--;
		if (gaps_count(a->gaps) * gaps_count(a->gaps) > 16 * a->count)
			gapped_close_from(a, 0);
	}
}

void gapped_close_from(struct gapped_array *a, uint32_t position)
{
	const uint32_t kept = gaps_before(a->gaps, position), count = gaps_count(a->gaps);

	for (uint32_t i = kept; i < count; i++) {
		const uint32_t from = gap_index(a->gaps, i) + 1;
		const uint32_t end = i + 1 < count ? gap_index(a->gaps, i + 1) : a->count + count;

		memmove(element(a, from - (i + 1 - kept)), element(a, from),
			(end - from) * a->element_size);
	}
	gaps_forget(a, kept, count);
}
