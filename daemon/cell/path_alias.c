/*
 * Gives every znode an alias: a path within the native limits, which every client version accepts.
 *
 * Each long name in the path is abbreviated. If the result is still too long or too deep, its last
 * components are replaced by one, which consists of "...#" and the node's instance. The lock
 * history stores aliases, so their form is a part of the data format.
 */
#include "cell/znodes/znodes.h"
#include "cell/nodes.h"

#include <string.h>

#define FOLD_MARK "/...#"
#define MARK_BYTES (sizeof(FOLD_MARK) - 1)
#define FOLD_BYTES (MARK_BYTES + CELL_NUMBER_DIGITS)
#define VECTOR_BYTES 16

struct bytes path_name_after(struct bytes path, size_t slash)
{
	const uint8_t *start = path.data + slash + 1;
	const size_t rest = path.size - slash - 1;
	const uint8_t *end = memchr(start, '/', rest);

	return (struct bytes){start, end != NULL ? (size_t)(end - start) : rest};
}

static struct bytes fold(uint8_t *text, size_t kept, uint64_t instance)
{
	memcpy(text + kept, FOLD_MARK, MARK_BYTES);
	for (size_t i = FOLD_BYTES; i > MARK_BYTES; i--, instance /= 10)
		text[kept + i - 1] = (uint8_t)('0' + instance % 10);
	return (struct bytes){text, kept + FOLD_BYTES};
}

/* The text has at most 255 bytes. Compilers vectorize the inner loop. */
static size_t slash_count(const uint8_t *text, size_t size)
{
	uint8_t lanes[VECTOR_BYTES] = {0}, count = 0;
	size_t at = 0;

	for (; at + VECTOR_BYTES <= size; at += VECTOR_BYTES) {
		for (size_t i = 0; i < VECTOR_BYTES; i++)
			lanes[i] += text[at + i] == '/';
	}
	for (size_t i = 0; i < VECTOR_BYTES; i++)
		count += lanes[i];
	for (; at < size; at++)
		count += text[at] == '/';
	return count;
}

/* Returns whether the path is its own alias, without visiting each of its names. */
static bool is_native(struct bytes path)
{
	size_t at = 1, depth = 1;

	if (path.size > CELL_PATH_MAX_BYTES)
		return false;
	while (path.size - at > CELL_NAME_MAX_BYTES) {
		const uint8_t *start = path.data + at;
		const uint8_t *slash = memrchr(start, '/', CELL_NAME_MAX_BYTES + 1);

		if (slash == NULL)
			return false;
		depth += slash_count(start, (size_t)(slash - start)) + 1;
		at += (size_t)(slash - start) + 1;
	}
	return depth + slash_count(path.data + at, path.size - at) <= NATIVE_DEPTH_MAX;
}

struct bytes path_alias(struct bytes path, uint64_t instance, uint8_t ret_text[CELL_PATH_MAX_BYTES])
{
	size_t size = 0, kept = 0;

	if (path.size <= CELL_NAME_MAX_BYTES || is_native(path))
		return path;
	for (size_t at = 0, depth = 1; at < path.size; depth++) {
		uint8_t text[CELL_NAME_MAX_BYTES];
		const struct bytes name = path_name_after(path, at);
		const struct bytes shown = abbreviate(name, sizeof(text), text);

		if (size + 1 + shown.size > CELL_PATH_MAX_BYTES || depth > NATIVE_DEPTH_MAX)
			return fold(ret_text, kept, instance);
		ret_text[size] = '/';
		memcpy(ret_text + size + 1, shown.data, shown.size);
		size += 1 + shown.size;
		at += 1 + name.size;
		if (size + FOLD_BYTES <= CELL_PATH_MAX_BYTES && depth < NATIVE_DEPTH_MAX)
			kept = size;
	}
	return (struct bytes){ret_text, size};
}
