/* The value of a slot: framed commands. */
#include "fuzz.h"

#include "paxos/value.h"

/* The commands, or the change, framed again, are the same bytes. */
static void check_again(const struct value *v, struct bytes b)
{
	struct value_builder builder;
	struct bytes command, change;
	struct value *again;
	size_t cursor = 0;
	uint32_t count = 0;

	CHECK(bytes_equal(value_bytes(v), b) && value_checksum(v) == bytes_hash(b));
	if (value_is_change(v, &change)) {
		CHECK(!value_next(v, &cursor, &command) && value_command_count(v) == 0);
		again = value_change(change);
		CHECK(value_equal(v, again));
		value_unref(again);
		return;
	}
	value_builder_init(&builder);
	for (; value_next(v, &cursor, &command); count++) {
		bool fits = value_builder_add(&builder, command);

		CHECK(fits);
	}
	CHECK(count == value_command_count(v));
	again = value_builder_finish(&builder);
	CHECK(value_equal(v, again));
	value_unref(again);
	value_builder_release(&builder);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes b = {data, size};
	struct value *v = value_parse_checked(b, bytes_hash(b));
	struct value *wrong = value_parse_checked(b, bytes_hash(b) ^ 1);

	CHECK(wrong == NULL);
	if (v != NULL)
		check_again(v, b);
	value_unref(v);
	return 0;
}
