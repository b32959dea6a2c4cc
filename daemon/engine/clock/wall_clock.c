#include "engine/clock/wall_clock.h"

#include <stdlib.h>

static int ascending(const void *left, const void *right)
{
	const int64_t a = *(const int64_t *)left, b = *(const int64_t *)right;

	return a < b ? -1 : a > b;
}

void wall_clock_set(struct wall_clock *w, int64_t *offsets_ms, uint32_t count)
{
	/* The own clock is one of the known ones. */
	const uint32_t majority = (count + 1) / 2 + 1;

	*w = (struct wall_clock){.has_majority = majority <= count};
	if (!w->has_majority)
		return;
	qsort(offsets_ms, count, sizeof(offsets_ms[0]), ascending);
	w->least_ms = offsets_ms[count - majority];
	w->most_ms = offsets_ms[majority - 1];
}
