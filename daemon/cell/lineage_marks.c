/*
 * The stored form: for each mark, the oldest first, its slot and its checksum; then a hash of all
 * that. Each number has eight bytes, the lowest first. The hash keeps a flipped bit in RAM from
 * stopping the cell: a lineage with a wrong hash counts as empty.
 */
#include "cell/cell.h"

#include "base/check.h"

#include <endian.h>
#include <string.h>

#define NUMBER_BYTES sizeof(uint64_t)
#define MARK_BYTES (2 * NUMBER_BYTES)

_Static_assert(LINEAGE_MARKS_MAX *MARK_BYTES + NUMBER_BYTES <= CELL_LINEAGE_MAX_BYTES,
	       "the state has room for all marks");

static uint64_t number_at(struct bytes b, size_t offset)
{
	uint64_t number;

	memcpy(&number, b.data + offset, sizeof(number));
	return le64toh(number);
}

static void number_append(struct buffer *b, uint64_t number)
{
	number = htole64(number);
	CHECK(buffer_append(b, (struct bytes){(const uint8_t *)&number, sizeof(number)}));
}

/* Returns the marks without the hash. */
static struct bytes marks_of(struct bytes lineage)
{
	struct bytes marks = {lineage.data, lineage.size / MARK_BYTES * MARK_BYTES};

	if (lineage.size != marks.size + NUMBER_BYTES ||
	    number_at(lineage, marks.size) != bytes_hash(marks))
		return BYTES_NONE;
	return marks;
}

void lineage_add(struct bytes lineage, struct slot slot, uint64_t checksum,
		 struct buffer *ret_lineage)
{
	const size_t kept_bytes = (LINEAGE_MARKS_MAX - 1) * MARK_BYTES;
	struct bytes marks = marks_of(lineage);

	if (marks.size > kept_bytes)
		marks = (struct bytes){marks.data + marks.size - kept_bytes, kept_bytes};
	CHECK(buffer_append(ret_lineage, marks));
	number_append(ret_lineage, slot.n);
	number_append(ret_lineage, checksum);
	number_append(ret_lineage, bytes_hash(buffer_view(ret_lineage)));
}

struct lineage_mark lineage_mark_at(struct bytes lineage, struct slot applied)
{
	const struct bytes marks = marks_of(lineage);

	for (size_t end = marks.size; end > 0; end -= MARK_BYTES) {
		struct slot slot = {number_at(marks, end - MARK_BYTES)};

		if (slot.n <= applied.n)
			return (struct lineage_mark){slot, number_at(marks, end - NUMBER_BYTES)};
	}
	return (struct lineage_mark){0};
}
