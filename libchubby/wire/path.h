/*
 * Names of nodes: /ls/<cell>/a/b (Chubby section 2.3).
 *
 * A cell's name is 1..63 bytes of a-z, 0-9, '-', '.', '_'. Components are 1..255 bytes of UTF-8
 * without NUL, '/' and control characters, and neither "." nor ".."; what follows the cell is at
 * most 1024 bytes and 128 components. One name has one spelling: doubled or trailing slashes are
 * refused. "/ls/<cell>" names the root directory.
 */
#ifndef CHUBBY_WIRE_PATH_H
#define CHUBBY_WIRE_PATH_H

#include "base/bytes.h"
#include "base/error.h"

#define PATH_INNER_MAX_BYTES 1024
#define PATH_NAME_MAX_BYTES 255
#define PATH_DEPTH_MAX 128
#define PATH_CELL_MAX_BYTES 63

/* Splits a full path: the cell, and the path inside it ("/" for the root). Both point into `full`
 * (the root into a constant). INVALID_PATH; *ret_trouble is a constant sentence saying why. */
MUST_USE enum error path_parse(struct bytes full, struct bytes *ret_cell, struct bytes *ret_inner,
			       const char **ret_trouble);
/* Splits a full path of more than PATH_NAME_MAX_BYTES, such as that of a znode, without checking
 * the part inside the cell. Returns false for shorter paths. */
bool path_split_long(struct bytes full, struct bytes *ret_cell, struct bytes *ret_inner);
/* Checks a path inside a cell: "/" or "/a/b". */
MUST_USE enum error path_check_inner(struct bytes inner, const char **ret_trouble);
bool path_cell_name_valid(struct bytes cell);
/* True for valid UTF-8 without NUL. */
bool text_valid(struct bytes b);
/* Returns the part of a text that people can be shown: its first `max_bytes` at most, up to the end
 * of a character, and only what is valid text. */
struct bytes text_shown(struct bytes b, size_t max_bytes);

#endif
