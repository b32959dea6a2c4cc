/*
 * Records on the claim clock when lock-delays began, so that a new master continues them instead of
 * starting them again. A mark says that every delay up to its revision had begun at its reading.
 */
#include "cell/cell_internal.h"
#include "cell/claims/claims.h"

#include "base/check.h"

#include <stdlib.h>

#define DELAY_MAX_MS (CELL_LOCK_DELAY_MAX_NS / NS_PER_MS)

bool delay_marks_are_sound(const struct cell_meta *m)
{
	struct delay_mark before = {0};

	for (uint32_t i = 0; i < m->delay_mark_count; before = m->delay_marks[i++]) {
		const struct delay_mark *mark = &m->delay_marks[i];

		if (mark->through.n <= before.through.n || mark->through.n > m->revision.n ||
		    mark->clock_ms < before.clock_ms || mark->clock_ms > m->claim_clock_ms)
			return false;
	}
	return m->delay_mark_count <= CELL_DELAY_MARKS_MAX;
}

void delay_marks_set(struct cell_meta *m, const struct delay_mark *marks, uint32_t count)
{
	m->delay_marks = count > 0 ? mem_dup(marks, count * sizeof(*marks)) : NULL;
	m->delay_mark_count = count;
}

/* Dropping a mark is safe, because its delays then count from the next one, which is later. */
void delay_mark_add(struct cell_meta *m, struct revision through)
{
	struct delay_mark kept[CELL_DELAY_MARKS_MAX];
	const struct delay_mark *old = m->delay_marks;
	const uint32_t old_count = m->delay_mark_count;
	uint32_t count = 0;

	if (through.n > m->revision.n || through.n <= cell_delays_marked(m).through.n)
		return;
	for (uint32_t i = 0; i < old_count && count + 1 < CELL_DELAY_MARKS_MAX; i++) {
		if (i + 1 == old_count || m->claim_clock_ms - old[i + 1].clock_ms <= DELAY_MAX_MS)
			kept[count++] = old[i];
	}
	kept[count++] = (struct delay_mark){through, m->claim_clock_ms};
	free(m->delay_marks);
	delay_marks_set(m, kept, count);
}

struct delay_mark cell_delays_marked(const struct cell_meta *m)
{
	return m->delay_mark_count > 0 ? m->delay_marks[m->delay_mark_count - 1]
				       : (struct delay_mark){0};
}

int64_t cell_delay_began_ms(const struct cell_meta *m, struct revision began)
{
	for (uint32_t i = 0; i < m->delay_mark_count; i++) {
		if (began.n <= m->delay_marks[i].through.n)
			return m->delay_marks[i].clock_ms;
	}
	return CLAIM_CLOCK_MAX_MS;
}
