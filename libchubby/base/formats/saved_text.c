#include "saved_text.h"

#include <string.h>

#include "base/check.h"
#include "base/utf8.h"

static uint32_t unit_at(struct bytes b, size_t at, bool big)
{
	return big ? (uint32_t)b.data[at] << 8 | b.data[at + 1]
		   : (uint32_t)b.data[at + 1] << 8 | b.data[at];
}

/* Converts UTF-16 to UTF-8, which takes at most three bytes for two. */
static size_t utf16_decode(struct bytes b, bool big, char *text, bool *ret_damaged)
{
	size_t used = 0;

	*ret_damaged = b.size % 2 != 0;
	for (size_t at = 0; at + 1 < b.size; at += 2) {
		uint32_t point = unit_at(b, at, big), low;

		if (point >= 0xd800 && point < 0xdc00 && at + 3 < b.size) {
			low = unit_at(b, at + 2, big);
			if (low >= 0xdc00 && low < 0xe000) {
				point = 0x10000 + ((point - 0xd800) << 10) + (low - 0xdc00);
				at += 2;
			}
		}
		if (point >= 0xd800 && point < 0xe000)
			*ret_damaged = true;
		used += utf8_write(point, text + used);
	}
	return used;
}

char *saved_text_decode(struct bytes b, size_t *ret_size, bool *ret_damaged)
{
	const uint8_t *d = b.data;
	/* A NUL beside the first byte shows UTF-16 if there is no byte-order mark. */
	bool little = b.size >= 2 && ((d[0] == 0xff && d[1] == 0xfe) || (d[0] != 0 && d[1] == 0));
	bool big = b.size >= 2 && ((d[0] == 0xfe && d[1] == 0xff) || (d[0] == 0 && d[1] != 0));
	char *text = mem_alloc(b.size / 2 * 3 + 2);
	bool is_damaged = false;

	if (little || big) {
		*ret_size = utf16_decode(b, big, text, &is_damaged);
	} else {
		if (b.size > 0)
			memcpy(text, d, b.size);
		*ret_size = b.size;
	}
	text[*ret_size] = '\0';
	if (ret_damaged != NULL)
		*ret_damaged = is_damaged;
	return text;
}
