/* Files of settings: names and values come out clean, and the same text in UTF-16 says the same. */
#include "fuzz.h"

#include "base/formats/ini.h"
#include "base/utf8.h"

static void note(struct buffer *seen, const char *part)
{
	/* With its NUL, so that parts cannot run into each other. */
	bool fits = buffer_append(seen, (struct bytes){(const uint8_t *)part, strlen(part) + 1});

	CHECK(fits);
}

static char *take(void *context, const struct ini_setting *given)
{
	size_t size = strlen(given->name);

	CHECK(size > 0 && utf8_blank_at(given->name) == 0);
	CHECK(utf8_blank_before(given->name, given->name + size) == 0);
	CHECK(strpbrk(given->name, "ABCXYZ_=:\r\n") == NULL);
	CHECK(strpbrk(given->value, "\r\n") == NULL);
	note(context, given->section);
	note(context, given->name);
	note(context, given->value);
	return strcmp(given->name, "bad") == 0 ? mem_format("refused") : NULL;
}

static void read_all(struct buffer *seen, struct bytes text)
{
	char *trouble = ini_read_text("file", text, NULL, take, seen);

	if (trouble != NULL)
		note(seen, trouble);
	free(trouble);
}

/* False if the text is no UTF-8, or has what reads as UTF-16 already. */
static bool to_utf16(struct bytes text, struct buffer *out)
{
	bool fits = buffer_append(out, (struct bytes){(const uint8_t *)"\xff\xfe", 2});

	for (size_t i = 0, size; i < text.size && fits; i += size) {
		uint32_t point = 0, units[2];
		int count = 1;

		size = utf8_read(text.data + i, text.size - i, &point);
		if (size == 0 || point == 0)
			return false;
		units[0] = point;
		if (point >= 0x10000) {
			units[0] = 0xd800 + ((point - 0x10000) >> 10);
			units[1] = 0xdc00 + ((point - 0x10000) & 0x3ff);
			count = 2;
		}
		for (int k = 0; k < count && fits; k++) {
			const uint8_t unit[2] = {(uint8_t)units[k], (uint8_t)(units[k] >> 8)};

			fits = buffer_append(out, (struct bytes){unit, 2});
		}
	}
	return fits;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes text = {data, size};
	struct buffer plain, wide, other;

	buffer_init(&plain, (size_t)8 << 20);
	buffer_init(&wide, (size_t)8 << 20);
	buffer_init(&other, INI_FILE_MAX_BYTES);
	read_all(&plain, text);
	if (to_utf16(text, &other)) {
		read_all(&wide, buffer_view(&other));
		CHECK(bytes_equal(buffer_view(&plain), buffer_view(&wide)));
	}
	buffer_release(&plain);
	buffer_release(&wide);
	buffer_release(&other);
	return 0;
}
