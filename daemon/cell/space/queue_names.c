/* Recognizes the nodes that workers create to drain a queue (docs/recipes/node-layouts.md). */
#include "cell/space/space.h"

#include <string.h>

#include "base/formats/recipe_nodes.h"

#define RECORD_MAX_BYTES 32 /* a number and a newline */

static bool skip_text(struct bytes *name, const char *text)
{
	const size_t size = strlen(text);

	if (name->size < size || memcmp(name->data, text, size) != 0)
		return false;
	*name = (struct bytes){name->data + size, name->size - size};
	return true;
}

static size_t skip_digits(struct bytes *name)
{
	size_t count = 0;

	while (count < name->size && name->data[count] >= '0' && name->data[count] <= '9')
		count++;
	*name = (struct bytes){name->data + count, name->size - count};
	return count;
}

enum queue_part queue_part_of(const struct growth *g)
{
	size_t at = g->path.size;
	struct bytes name;

	if (g->contents_bytes > RECORD_MAX_BYTES)
		return QUEUE_NONE;
	while (at > 0 && g->path.data[at - 1] != '/')
		at--;
	name = (struct bytes){g->path.data + at, g->path.size - at};
	if (skip_text(&name, TAKEN_NAME) || skip_text(&name, DEAD_NAME) ||
	    skip_text(&name, QUEUE_CLOCK_NAME))
		return name.size == 0 && g->contents_bytes == 0 ? QUEUE_SHARED : QUEUE_NONE;
	if (!skip_text(&name, JOB_PREFIX) || skip_digits(&name) != CELL_NUMBER_DIGITS)
		return QUEUE_NONE;
	if (g->ephemeral)
		return name.size == 0 ? QUEUE_CLAIM : QUEUE_NONE;
	if (skip_text(&name, TRIES_SUFFIX) ||
	    (skip_text(&name, FAILED_SUFFIX) && skip_digits(&name) > 0))
		return name.size == 0 ? QUEUE_RECORD : QUEUE_NONE;
	return QUEUE_NONE;
}
