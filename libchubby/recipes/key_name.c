/*
 * Turns keys into the names of nodes, as docs/per-key-locks.md specifies. The mapping must never
 * change, because two versions of an application would no longer exclude each other.
 */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "recipes/sha256.h"
#include "base/utf8.h"
#include "chubby.h"

#define PREFIX_CODE_POINTS 40
#define ESCAPE_MAX_BYTES 4 /* per byte of the key */

static size_t escape(const uint8_t *key, size_t size_bytes, char *text)
{
	char *end = text;

	if (size_bytes == 0 || (size_bytes <= 2 && memcmp(key, "..", size_bytes) == 0))
		*end++ = '%';
	for (size_t at = 0; at < size_bytes;) {
		uint32_t c = 0;
		const size_t size = utf8_read(key + at, size_bytes - at, &c);

		if (size == 0)
			end += snprintf(end, ESCAPE_MAX_BYTES + 1, "%%x%02X", key[at++]);
		else if (c <= ' ' || c == '%' || c == '/' || (c >= 0x7f && c < 0xa0))
			end += snprintf(end, ESCAPE_MAX_BYTES + 1, "%%%02X", (uint8_t)c);
		else
			end = (char *)memcpy(end, key + at, size) + size;
		at += size;
	}
	return (size_t)(end - text);
}

/* An escaped key never contains "%%", so a short key cannot imitate a long one. */
static void abbreviate(struct bytes text, char *name)
{
	uint8_t digest[SHA256_BYTES];
	size_t size = 0;
	uint32_t c;

	for (int i = 0; i < PREFIX_CODE_POINTS; i++)
		size += utf8_read(text.data + size, text.size - size, &c);
	memcpy(name, text.data, size);
	name[size++] = '%';
	name[size++] = '%';
	sha256(text, digest);
	for (size_t i = 0; i < SHA256_BYTES; i++)
		snprintf(name + size + 2 * i, 3, "%02X", digest[i]);
}

char *chubby_key_name(const void *key, size_t size_bytes, char ret_name[CHUBBY_NAME_MAX_BYTES + 1])
{
	char *text = mem_realloc_array(NULL, size_bytes + 1, ESCAPE_MAX_BYTES);
	const size_t size = escape(key, size_bytes, text);

	if (size > CHUBBY_NAME_MAX_BYTES) {
		abbreviate((struct bytes){(const uint8_t *)text, size}, ret_name);
	} else {
		memcpy(ret_name, text, size);
		ret_name[size] = '\0';
	}
	free(text);
	return ret_name;
}
