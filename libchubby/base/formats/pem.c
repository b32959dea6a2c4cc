#include "base/formats/pem.h"

#include <string.h>

#include "base/check.h"

#define DASHES 5

/* Returns how much of the line belongs to it, if the next line follows without a line break. */
static size_t own_size(struct bytes line)
{
	static const char end[] = "-----END ", seam[] = "----------BEGIN ";
	const uint8_t *at;

	if (line.size < strlen(end) || memcmp(line.data, end, strlen(end)) != 0)
		return line.size;
	at = memmem(line.data, line.size, seam, strlen(seam));
	return at != NULL ? (size_t)(at - line.data) + DASHES : line.size;
}

char *pem_separate(struct bytes text)
{
	struct buffer separate;

	buffer_init(&separate, 2 * text.size + 1);
	while (text.size > 0) {
		const uint8_t *end = memchr(text.data, '\n', text.size);
		struct bytes line = {text.data,
				     end != NULL ? (size_t)(end - text.data) + 1 : text.size};
		size_t size = own_size(line);

		CHECK(buffer_append(&separate, (struct bytes){line.data, size}));
		if (size < line.size)
			CHECK(buffer_append(&separate, bytes_of_text("\n")));
		text.data += size;
		text.size -= size;
	}
	CHECK(buffer_append(&separate, (struct bytes){(const uint8_t *)"", 1}));
	return (char *)separate.data;
}
