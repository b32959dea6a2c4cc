/* Parses the setting wait-alert-directories: full paths, separated by commas or blanks. */
#ifndef CHUBBY_CONFIG_DIRECTORY_LIST_H
#define CHUBBY_CONFIG_DIRECTORY_LIST_H

#include "base/bytes.h"

#define DIRECTORY_LIST_MAX 16

struct directory_list {
	uint32_t count;
	struct bytes paths[DIRECTORY_LIST_MAX]; /* without /ls/CELL; borrowed from the text */
};

/* Returns NULL, or a constant error message. An empty text is an empty list. */
const char *directory_list_parse(const char *text, struct directory_list *ret_list);

#endif
