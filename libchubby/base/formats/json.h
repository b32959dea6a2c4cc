/*
 * json: writes JSON piece by piece into a buffer. Texts of users (paths, names, commands) stay
 * texts: nothing in them can end the string or the line, or move a terminal's cursor.
 */
#ifndef CHUBBY_BASE_JSON_H
#define CHUBBY_BASE_JSON_H

#include "base/bytes.h"

/* Both return false when the buffer is full; then its contents cannot be used. */

/* Appends numbers, names and punctuation of the program itself; at most 255 bytes. */
__attribute__((format(printf, 2, 3))) bool json_add(struct buffer *b, const char *format, ...);
/* Appends a string with its quotes. Bytes that are no valid text become the code points with the
 * same numbers. */
bool json_text(struct buffer *b, struct bytes text);
/* Whether a string must have this character by its number, since a terminal would act on it. */
bool json_hides(uint32_t point);

#endif
