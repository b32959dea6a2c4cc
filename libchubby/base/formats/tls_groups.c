#include "base/formats/tls_groups.h"

#include <stdio.h>
#include <string.h>

/* The headers of the record and of the message, the version, and the random number (RFC 8446). */
#define FIXED_BYTES (5 + 4 + 2 + 32)
#define SUPPORTED_GROUPS 10

/* These two take less if the input is too short. */
static struct bytes take(struct bytes *in, size_t size)
{
	const struct bytes taken = {in->data, size < in->size ? size : in->size};

	*in = (struct bytes){in->data + taken.size, in->size - taken.size};
	return taken;
}

static size_t take_number(struct bytes *in, size_t size)
{
	const struct bytes digits = take(in, size);
	size_t number = 0;

	for (size_t i = 0; i < digits.size; i++)
		number = number << 8 | digits.data[i];
	return number;
}

static struct bytes take_vector(struct bytes *in, size_t length_bytes)
{
	const size_t size = take_number(in, length_bytes);

	return take(in, size);
}

static bool offers(struct bytes record, size_t group)
{
	take(&record, FIXED_BYTES);
	take_vector(&record, 1); /* the session ID */
	take_vector(&record, 2); /* the ciphers */
	take_vector(&record, 1); /* the compression methods */
	for (struct bytes extensions = take_vector(&record, 2); extensions.size > 0;) {
		const size_t type = take_number(&extensions, 2);
		struct bytes data = take_vector(&extensions, 2);

		for (data = take_vector(&data, 2); type == SUPPORTED_GROUPS && data.size > 0;) {
			if (take_number(&data, 2) == group)
				return true;
		}
	}
	return false;
}

bool tls_groups_offered(struct bytes record, char ret_list[sizeof(TLS_GROUPS)])
{
	static const struct {
		size_t id;
		const char *name;
	} groups[] = {{29, "X25519"}, {23, "P-256"}, {24, "P-384"}};
	size_t size = 0;

	for (size_t i = 0; i < sizeof(groups) / sizeof(groups[0]); i++) {
		if (offers(record, groups[i].id))
			size += (size_t)snprintf(ret_list + size, sizeof(TLS_GROUPS) - size, "%s%s",
						 size > 0 ? ":" : "", groups[i].name);
	}
	if (size == 0)
		memcpy(ret_list, TLS_GROUPS, sizeof(TLS_GROUPS));
	return size > 0;
}
