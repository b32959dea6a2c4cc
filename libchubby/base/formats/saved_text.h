/* Text as editors save it: UTF-8, or UTF-16 as Windows writes it. */
#ifndef CHUBBY_BASE_SAVED_TEXT_H
#define CHUBBY_BASE_SAVED_TEXT_H

#include "base/bytes.h"

/* Returns a copy with a NUL behind it, which the caller frees. UTF-16 becomes UTF-8, and all other
 * bytes stay. A byte-order mark stays too, as one of the blanks of utf8.h. Without it, the text
 * must begin with an ASCII character. *ret_damaged: the UTF-16 has incomplete characters, which
 * became U+FFFD or were left out. `ret_damaged` may be NULL. */
char *saved_text_decode(struct bytes b, size_t *ret_size, bool *ret_damaged);

#endif
