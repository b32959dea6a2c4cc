#include "config/directory_list.h"

#include <string.h>

#include "wire/path.h"

static const char *add(struct directory_list *list, struct bytes full)
{
	const char *error = NULL;
	struct bytes cell, path;

	while (full.size > 1 && strchr(" \t/", full.data[full.size - 1]) != NULL)
		full.size--;
	if (path_parse(full, &cell, &path, &error) != ERROR_OK)
		return error;
	/* Prometheus does not accept two series with the same label. */
	for (uint32_t i = 0; i < list->count; i++) {
		if (bytes_equal(list->paths[i], path))
			return NULL;
	}
	if (list->count == DIRECTORY_LIST_MAX)
		return "at most 16 directories are allowed";
	list->paths[list->count++] = path;
	return NULL;
}

/* A path may contain blanks, so they separate only where another path begins. */
static size_t item_size(const char *text)
{
	const size_t size = strcspn(text, ",");

	for (size_t i = 0; i < size; i++) {
		if ((text[i] == ' ' || text[i] == '\t') && strncmp(text + i + 1, "/ls/", 4) == 0)
			return i;
	}
	return size;
}

const char *directory_list_parse(const char *text, struct directory_list *ret_list)
{
	struct directory_list list = {0};

	for (text += strspn(text, ", \t"); *text != '\0'; text += strspn(text, ", \t")) {
		const size_t size = item_size(text);
		const char *error = add(&list, (struct bytes){(const uint8_t *)text, size});

		if (error != NULL)
			return error;
		text += size;
	}
	*ret_list = list;
	return NULL;
}
