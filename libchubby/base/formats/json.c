/* Writes JSON into a buffer; json.h describes it. */
#include "base/formats/json.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/utf8.h"

bool json_add(struct buffer *b, const char *format, ...)
{
	char text[256];
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	return buffer_append(b, bytes_of_text(text));
}

/* Control characters, and those that change the direction of writing or end a line in other
 * programs. */
bool json_hides(uint32_t point)
{
	return point < 0x20 || (point >= 0x7f && point < 0xa0) ||
	       (point >= 0x200e && point <= 0x200f) || (point >= 0x2028 && point <= 0x202e) ||
	       (point >= 0x2066 && point <= 0x2069);
}

bool json_text(struct buffer *b, struct bytes text)
{
	bool fits = buffer_append(b, bytes_of_text("\""));

	for (size_t i = 0, size; fits && i < text.size; i += size) {
		uint32_t point;

		size = utf8_read(text.data + i, text.size - i, &point);
		if (size == 0) {
			size = 1;
			fits = json_add(b, "\\u%04x", (unsigned)text.data[i]);
		} else if (json_hides(point)) {
			fits = json_add(b, "\\u%04x", (unsigned)point);
		} else if (point == '"' || point == '\\') {
			fits = json_add(b, "\\%c", (int)point);
		} else {
			fits = buffer_append(b, (struct bytes){text.data + i, size});
		}
	}
	return fits && buffer_append(b, bytes_of_text("\""));
}
