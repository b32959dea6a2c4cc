/*
 * Abbreviates the names and paths of znodes for native clients, which reject long ones.
 *
 * A text within the limit is its own abbreviation. A longer one is cut at a character boundary, and
 * gets "..." and 16 hexadecimal digits of its hash. Abbreviations are stored in the lock history,
 * so their form is a part of the data format.
 */
#ifndef CHUBBY_ZNODE_ABBREVIATION_H
#define CHUBBY_ZNODE_ABBREVIATION_H

#include "base/bytes.h"

#define ABBREVIATION_SUFFIX_BYTES 19

/* Returns the text itself, or its abbreviation in `ret_text`, which has room for `max_bytes`. */
struct bytes abbreviate(struct bytes text, size_t max_bytes, uint8_t *ret_text);
/* Returns whether `shown` is the abbreviation of a text that exceeds the limit. */
bool abbreviation_matches(struct bytes shown, struct bytes text, size_t max_bytes);

int abbreviation_compare_long(struct bytes a, struct bytes b, size_t max_bytes);

/*
 * Orders texts by their abbreviations; a long text stands directly before its own abbreviation. A
 * listing in this order can continue after an abbreviation, even if that node has been deleted.
 * Only equal texts compare as equal.
 */
static inline int abbreviation_compare(struct bytes a, struct bytes b, size_t max_bytes)
{
	return a.size <= max_bytes && b.size <= max_bytes
		       ? bytes_compare(a, b)
		       : abbreviation_compare_long(a, b, max_bytes);
}

#endif
