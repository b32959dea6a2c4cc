#include "znode/abbreviation.h"

#include <string.h>

#define HASH_DIGITS 16
/* Only this many bytes before the limit can differ from the text: the suffix, and the part of a
 * UTF-8 character that the cut removes. */
#define TAIL_BYTES (ABBREVIATION_SUFFIX_BYTES + 3)

/* Returns the abbreviation from the offset `max_bytes - TAIL_BYTES` on, which the text reaches. */
static struct bytes tail_of(struct bytes text, size_t max_bytes, uint8_t ret_tail[TAIL_BYTES])
{
	const size_t start = max_bytes - TAIL_BYTES;
	size_t kept = TAIL_BYTES - ABBREVIATION_SUFFIX_BYTES, size;
	uint64_t hash;

	if (text.size <= max_bytes)
		return (struct bytes){text.data + start, text.size - start};
	while (kept > 0 && (text.data[start + kept] & 0xc0) == 0x80)
		kept--;
	size = kept + ABBREVIATION_SUFFIX_BYTES;
	memcpy(ret_tail, text.data + start, kept);
	memset(ret_tail + kept, '.', ABBREVIATION_SUFFIX_BYTES - HASH_DIGITS);
	hash = bytes_hash(text);
	for (size_t i = 1; i <= HASH_DIGITS; i++, hash >>= 4)
		ret_tail[size - i] = (uint8_t)("0123456789abcdef"[hash & 15]);
	return (struct bytes){ret_tail, size};
}

struct bytes abbreviate(struct bytes text, size_t max_bytes, uint8_t *ret_text)
{
	const size_t start = max_bytes - TAIL_BYTES;

	if (text.size <= max_bytes)
		return text;
	memcpy(ret_text, text.data, start);
	return (struct bytes){ret_text, start + tail_of(text, max_bytes, ret_text + start).size};
}

static int compare_abbreviated(struct bytes a, struct bytes b, size_t max_bytes)
{
	const size_t start = max_bytes - TAIL_BYTES;
	uint8_t tail_a[TAIL_BYTES], tail_b[TAIL_BYTES];
	int order;

	if (a.size < start || b.size < start)
		return bytes_compare(a, b);
	order = memcmp(a.data, b.data, start);
	if (order != 0)
		return order;
	return bytes_compare(tail_of(a, max_bytes, tail_a), tail_of(b, max_bytes, tail_b));
}

bool abbreviation_matches(struct bytes shown, struct bytes text, size_t max_bytes)
{
	return shown.size <= max_bytes && text.size > max_bytes &&
	       compare_abbreviated(shown, text, max_bytes) == 0;
}

int abbreviation_compare_long(struct bytes a, struct bytes b, size_t max_bytes)
{
	const int order = compare_abbreviated(a, b, max_bytes);

	if (order != 0)
		return order;
	if (a.size != b.size)
		return a.size > b.size ? -1 : 1;
	return bytes_compare(a, b);
}
