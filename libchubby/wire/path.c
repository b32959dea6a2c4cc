#include "wire/path.h"

#include <string.h>

#include "base/utf8.h"

#define PREFIX "/ls/"

/* ---- texts ---- */

/* Most characters are ASCII, and need no call. */
static size_t character_at(struct bytes b, size_t offset, uint32_t *ret_point)
{
	uint32_t point = 0;
	size_t size;

	*ret_point = b.data[offset];
	if (*ret_point < 0x80)
		return 1;
	size = utf8_read(b.data + offset, b.size - offset, &point);
	*ret_point = point;
	return size;
}

/* Returns how many of the first bytes are ASCII without NUL, in whole words of eight. */
static size_t ascii_words(const uint8_t *text, size_t size)
{
	const uint64_t ones = UINT64_C(0x0101010101010101);
	size_t done = 0;

	for (uint64_t word; size - done >= sizeof(word); done += sizeof(word)) {
		memcpy(&word, text + done, sizeof(word));
		if (((word | (word - ones)) & ones << 7) != 0)
			break;
	}
	return done;
}

struct bytes text_shown(struct bytes b, size_t max_bytes)
{
	struct bytes shown = {b.data, ascii_words(b.data, b.size < max_bytes ? b.size : max_bytes)};
	uint32_t point;

	while (shown.size < b.size) {
		size_t size = character_at(b, shown.size, &point);

		if (size == 0 || point == 0 || size > max_bytes - shown.size)
			break;
		shown.size += size;
	}
	return shown;
}

bool text_valid(struct bytes b)
{
	return text_shown(b, b.size).size == b.size;
}

/* ---- names ---- */

static bool is_dots(struct bytes name)
{
	return (name.size == 1 && name.data[0] == '.') ||
	       (name.size == 2 && name.data[0] == '.' && name.data[1] == '.');
}

static const char *name_trouble(struct bytes name)
{
	uint32_t point;
	size_t size;

	if (name.size == 0)
		return "the path has an empty component: a doubled or trailing slash";
	if (name.size > PATH_NAME_MAX_BYTES)
		return "a component of the path is longer than 255 bytes";
	if (is_dots(name))
		return "\".\" and \"..\" are no names";
	for (size_t i = 0; i < name.size; i += size) {
		size = character_at(name, i, &point);
		if (size == 0)
			return "the path is not valid UTF-8";
		if (point < 0x20 || (point >= 0x7f && point < 0xa0))
			return "the path has a control character";
	}
	return NULL;
}

/* Bytes before the next slash, or all. */
static struct bytes until_slash(struct bytes b)
{
	const uint8_t *slash = b.size > 0 ? memchr(b.data, '/', b.size) : NULL;

	return (struct bytes){b.data, slash != NULL ? (size_t)(slash - b.data) : b.size};
}

bool path_cell_name_valid(struct bytes cell)
{
	if (cell.size == 0 || cell.size > PATH_CELL_MAX_BYTES || is_dots(cell))
		return false;
	for (size_t i = 0; i < cell.size; i++) {
		uint8_t c = cell.data[i];

		if (!(c >= 'a' && c <= 'z') && !(c >= '0' && c <= '9') && c != '-' && c != '.' &&
		    c != '_')
			return false;
	}
	return true;
}

/* ---- paths ---- */

static const char *inner_trouble(struct bytes inner)
{
	struct bytes rest = inner;
	size_t depth = 0;

	if (inner.size == 0 || inner.data[0] != '/')
		return "the path does not begin with a slash";
	if (inner.size > PATH_INNER_MAX_BYTES)
		return "the path is longer than 1024 bytes after the cell";
	if (inner.size == 1)
		return NULL;
	while (rest.size > 0) {
		struct bytes name = until_slash((struct bytes){rest.data + 1, rest.size - 1});
		const char *trouble = name_trouble(name);

		if (trouble != NULL)
			return trouble;
		if (++depth > PATH_DEPTH_MAX)
			return "the path has more than 128 components";
		rest.data += 1 + name.size;
		rest.size -= 1 + name.size;
	}
	return NULL;
}

enum error path_check_inner(struct bytes inner, const char **ret_trouble)
{
	const char *trouble = inner_trouble(inner);

	if (trouble == NULL)
		return ERROR_OK;
	*ret_trouble = trouble;
	return ERROR_INVALID_PATH;
}

enum error path_parse(struct bytes full, struct bytes *ret_cell, struct bytes *ret_inner,
		      const char **ret_trouble)
{
	const size_t prefix = strlen(PREFIX);
	struct bytes cell, inner;
	enum error e;

	if (full.size < prefix || memcmp(full.data, PREFIX, prefix) != 0) {
		*ret_trouble = "the path does not begin with /ls/ and a cell";
		return ERROR_INVALID_PATH;
	}
	cell = until_slash((struct bytes){full.data + prefix, full.size - prefix});
	if (!path_cell_name_valid(cell)) {
		*ret_trouble = "the cell's name is not 1 to 63 of a-z, 0-9, '-', '.', '_'";
		return ERROR_INVALID_PATH;
	}
	inner = (struct bytes){cell.data + cell.size, full.size - prefix - cell.size};
	if (inner.size == 0) {
		inner = bytes_of_text("/");
	} else if (inner.size == 1) {
		*ret_trouble = "the path has an empty component: a doubled or trailing slash";
		return ERROR_INVALID_PATH;
	} else {
		e = path_check_inner(inner, ret_trouble);
		if (e != ERROR_OK)
			return e;
	}
	*ret_cell = cell;
	*ret_inner = inner;
	return ERROR_OK;
}

bool path_split_long(struct bytes full, struct bytes *ret_cell, struct bytes *ret_inner)
{
	const size_t prefix = strlen(PREFIX);
	struct bytes cell;

	if (full.size <= PATH_NAME_MAX_BYTES || memcmp(full.data, PREFIX, prefix) != 0)
		return false;
	cell = until_slash((struct bytes){full.data + prefix, full.size - prefix});
	if (!path_cell_name_valid(cell))
		return false;
	*ret_cell = cell;
	*ret_inner = (struct bytes){cell.data + cell.size, full.size - prefix - cell.size};
	return true;
}
