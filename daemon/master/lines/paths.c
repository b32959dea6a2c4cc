/* Finds the nodes of a recipe by their names. */
#include "master/lines/line.h"

#include <stdarg.h>
#include <stdio.h>

struct bytes path_below(char ret_text[LINE_PATH_BYTES], struct bytes directory, const char *format,
			...)
{
	va_list arguments;

	CHECK(directory.size <= CELL_PATH_MAX_BYTES);
	memcpy(ret_text, directory.data, directory.size);
	ret_text[directory.size] = '/';
	va_start(arguments, format);
	vsnprintf(ret_text + directory.size + 1, LINE_PATH_BYTES - directory.size - 1, format,
		  arguments);
	va_end(arguments);
	return bytes_of_text(ret_text);
}

struct bytes path_last(struct bytes path)
{
	size_t at = path.size;

	while (at > 0 && path.data[at - 1] != '/')
		at--;
	return (struct bytes){path.data + at, path.size - at};
}

const struct node *child_with_prefix(const struct cell *cell, const struct node *directory,
				     const char *prefix, struct bytes after)
{
	const struct bytes first = bytes_of_text(prefix);
	const struct node *n;
	struct bytes name;

	if (directory == NULL || directory->kind != NODE_DIRECTORY)
		return NULL;
	n = cell_child_after(cell, directory->instance,
			     bytes_compare(after, first) > 0 ? after : first);
	if (n == NULL)
		return NULL;
	name = node_name(n);
	return name.size >= first.size && memcmp(name.data, prefix, first.size) == 0 ? n : NULL;
}
