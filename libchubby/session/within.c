/*
 * Names a session for the processes that run within it: "<id of the cell>:<session>". Numbers of
 * sessions mean nothing in another cell, so a list of such names is searched for that of this cell.
 */
#include "session/session_internal.h"

#include <string.h>

#include "base/units.h"

#define ID_DIGITS ((size_t)2 * WIRE_CELL_ID_BYTES)
#define NUMBER_DIGITS_MAX 19

static void id_write(const struct cell_id *id, char *text)
{
	for (size_t i = 0; i < ID_DIGITS; i++)
		text[i] = "0123456789abcdef"[(id->bytes[i / 2] >> (i % 2 == 0 ? 4 : 0)) & 15];
	text[ID_DIGITS] = ':';
}

bool session_name_prefix(const struct session *s, char ret_text[SESSION_PREFIX_BYTES])
{
	if (s->cell_id.known)
		id_write(&s->cell_id, ret_text);
	return s->cell_id.known;
}

/* Returns 0 for a text that is no number. */
static uint64_t number_read(const uint8_t *text, size_t size)
{
	uint64_t n = 0;

	return size <= NUMBER_DIGITS_MAX &&
			       number_scan((struct bytes){text, size}, UINT64_MAX, &n) == size
		       ? n
		       : 0;
}

struct session_id session_around(const struct session *s)
{
	const struct bytes list = s->config.within;
	char prefix[SESSION_PREFIX_BYTES];
	size_t end;

	if (list.size == 0 || !session_name_prefix(s, prefix))
		return (struct session_id){0};
	for (size_t at = 0; at < list.size; at = end + 1) {
		const size_t digits = at + sizeof(prefix);

		for (end = at; end < list.size && list.data[end] != ',';)
			end++;
		if (end > digits && memcmp(list.data + at, prefix, sizeof(prefix)) == 0)
			return (struct session_id){number_read(list.data + digits, end - digits)};
	}
	return (struct session_id){0};
}
