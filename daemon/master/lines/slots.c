/* Finds the free slots of a semaphore. There are few, so each search reads them from the cell. */
#include "master/lines/line.h"

#include <inttypes.h>

/* Names that only look like slots cannot make a search long. */
#define NAMES_MAX (4 * SLOTS_MAX)

/* Returns the file with the count, or NULL if there is no valid one. */
static const struct node *count_read(const struct cell *cell, struct bytes path,
				     struct slot_count *ret_count)
{
	char text[LINE_PATH_BYTES];
	const struct node *n = cell_node_at(cell, path_below(text, path, SLOTS_NAME));

	return n != NULL && n->kind == NODE_FILE && slot_count_parse(n->contents, ret_count) ? n
											     : NULL;
}

bool slots_fit(const struct cell *cell, struct bytes path, uint32_t slots)
{
	struct slot_count count;
	const struct node *n = count_read(cell, path, &count);

	/* After a resize, the stored count overrides the one that a client names. */
	return n != NULL &&
	       (slots == 0 || slots == count.slots || n->contents_generation != n->instance);
}

/* Returns how many slots are neither locked nor offered. That is negative if more are than the
 * count allows, or if there is no valid count. */
static int64_t slots_left(const struct cell *cell, const struct line *l, struct line_search *s,
			  struct job_id *ret_node)
{
	const struct node *directory = cell_node_at(cell, l->path), *n;
	bool is_taken[SLOTS_MAX + 1] = {false};
	struct bytes after = BYTES_NONE;
	struct slot_count count;
	uint32_t taken = 0, first = 0;

	if (count_read(cell, l->path, &count) == NULL)
		return -1;
	for (uint32_t i = 0;
	     i < NAMES_MAX && (n = child_with_prefix(cell, directory, SLOT_PREFIX, after)) != NULL;
	     i++) {
		after = node_name(n);
		is_taken[slot_of_name(after)] |= node_is_locked(n);
		s->steps_left--;
	}
	for (const struct offer *o = l->offers; o != NULL; o = o->hh.next)
		is_taken[o->node.number] = true;
	for (uint32_t slot = SLOTS_MAX; slot > 0; slot--) {
		taken += is_taken[slot];
		first = is_taken[slot] ? first : slot;
	}
	*ret_node = (struct job_id){.number = first};
	return (int64_t)count.slots - taken;
}

bool slots_find(const struct cell *cell, const struct line *l, struct line_search *s,
		struct job_id *ret_node)
{
	return slots_left(cell, l, s, ret_node) > 0;
}

bool slots_cover_offers(const struct cell *cell, const struct line *l, struct line_search *s)
{
	struct job_id unused;

	return slots_left(cell, l, s, &unused) >= 0;
}

bool slot_is_free(const struct cell *cell, const struct line *l, struct job_id node)
{
	char text[LINE_PATH_BYTES];

	return !node_is_locked(
		cell_node_at(cell, path_below(text, l->path, SLOT_PREFIX "%" PRIu64, node.number)));
}
