/* See slot_groups.h. */
#include "cell/slot_groups.h"
#include "cell/nodes.h"

#include "base/formats/recipe_nodes.h"
#include "base/units.h"

#include <string.h>

struct bytes path_base_name(struct bytes path)
{
	size_t at = path.size;

	while (at > 0 && path.data[at - 1] != '/')
		at--;
	return (struct bytes){path.data + at, path.size - at};
}

static bool is_number(struct bytes text)
{
	uint64_t number;

	return text.size > 0 && text.size <= CELL_NUMBER_DIGITS &&
	       number_scan(text, UINT32_MAX, &number) == text.size;
}

enum slot_group slot_group_by_name(struct bytes path)
{
	const struct bytes name = path_base_name(path), shard = bytes_of_text(SHARD_PREFIX);

	if (name.size > shard.size && memcmp(name.data, shard.data, shard.size) == 0 &&
	    is_number((struct bytes){name.data + shard.size, name.size - shard.size}))
		return SLOT_GROUP_SHARDS;
	return slot_of_name(name) != 0 ? SLOT_GROUP_SEMAPHORE : SLOT_GROUP_NONE;
}

static struct bytes child_contents(const struct node_entry *directory, const char *name)
{
	const struct node_entry *n = node_child(directory, bytes_of_text(name));

	return n != NULL ? n->node.contents : BYTES_NONE;
}

enum slot_group cell_slot_group(const struct cell *c, struct bytes directory)
{
	const struct node_entry *n = node_at(c, directory);
	struct slot_count count;
	struct bytes text;

	if (n == NULL || n->node.kind != NODE_DIRECTORY || n->node.parent == 0)
		return SLOT_GROUP_NONE;
	text = child_contents(n, SLOTS_NAME);
	if (text.size > 0 && slot_count_parse(text, &count))
		return SLOT_GROUP_SEMAPHORE;
	text = child_contents(n, SHARDS_NUMBER_FILE);
	if (text.size > 0 && text.data[text.size - 1] == '\n')
		text.size--;
	return is_number(text) ? SLOT_GROUP_SHARDS : SLOT_GROUP_NONE;
}

bool slot_group_lock_is_internal(const struct cell *c, struct bytes path)
{
	const struct bytes name = path_base_name(path);

	if (bytes_equal(name, bytes_of_text(SLOTS_NAME)))
		return cell_slot_group(c, path_directory(path)) == SLOT_GROUP_SEMAPHORE;
	return (bytes_equal(name, bytes_of_text(SHARDS_NUMBER_FILE)) ||
		bytes_equal(name, bytes_of_text(SHARDS_GATE))) &&
	       cell_slot_group(c, path_directory(path)) == SLOT_GROUP_SHARDS;
}
