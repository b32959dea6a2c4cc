/*
 * Does a struct say what the bytes say, and no more than its table allows? A second reader of
 * protobuf, which knows nothing of arenas, modes and presence, and counts.
 */
#ifndef CHUBBY_TEST_FUZZ_AGREES_H
#define CHUBBY_TEST_FUZZ_AGREES_H

#include "fuzz.h"

#include "wire/fields.h"
#include "wire/path.h"

/* The next field: a varint or a fixed number in `number`, the rest in `bytes`. The message was
 * read without complaint, so that it is whole. */
struct field_said {
	uint32_t field;
	uint64_t number;
	struct bytes bytes;
	bool is_bytes;
};

/* However long it is: of unknown fields nobody minds. */
static inline uint64_t said_varint(struct feed *f)
{
	uint64_t n = 0;
	uint8_t byte = 0x80;

	for (unsigned shift = 0; (byte & 0x80) != 0; shift += 7) {
		CHECK(f->left > 0);
		byte = feed_byte(f);
		n |= shift < 64 ? (uint64_t)(byte & 0x7f) << shift : 0;
	}
	return n;
}

static inline struct field_said said_next(struct feed *f)
{
	uint64_t tag = said_varint(f), size;
	struct field_said s = {.field = (uint32_t)(tag >> 3), .is_bytes = (tag & 7) == 2};

	switch (tag & 7) {
	case 0:
		s.number = said_varint(f);
		break;
	case 1:
		s.number = feed_number(f, 8);
		break;
	case 2:
		size = said_varint(f);
		CHECK(size <= f->left);
		s.bytes = feed_bytes(f, (size_t)size);
		break;
	default:
		CHECK((tag & 7) == 5);
		s.number = feed_number(f, 4);
	}
	return s;
}

static inline uint64_t member_number(const uint8_t *at, size_t width)
{
	uint32_t small;
	uint64_t n;

	if (width == 8) {
		memcpy(&n, at, sizeof(n));
		return n;
	}
	memcpy(&small, at, sizeof(small));
	return width == 1 ? *at : small;
}

/* The last one counts, so that all before it may differ. */
static inline void number_agrees(const struct field *f, uint64_t n, const uint8_t *member)
{
	uint64_t ns = member_number(member, 8);

	switch (f->type) {
	case FIELD_BOOL:
		CHECK(n <= 1 && member_number(member, 1) == n);
		break;
	case FIELD_U32:
		CHECK(member_number(member, 4) == n);
		break;
	case FIELD_ENUM:
		CHECK(n >= f->min && member_number(member, 4) == (n > f->max ? f->unknown : n));
		break;
	case FIELD_MS:
	case FIELD_MS64:
		CHECK(f->type == FIELD_MS64 || n <= UINT32_MAX);
		CHECK(ns / (uint64_t)NS_PER_MS == n && ns % (uint64_t)NS_PER_MS == 0);
		break;
	case FIELD_U64:
	case FIELD_I64:
	case FIELD_FIXED64:
		CHECK(ns == n);
		break;
	default:
		break; /* a mask, an error: more than one number may be the same */
	}
}

static inline void message_agrees(const struct fields *t, struct bytes b, const uint8_t *target);

/* One of a field's occurrences, of which `index` came before. Returns how many elements it was. */
static inline uint32_t bytes_agree(const struct field *f, struct bytes b, uint32_t index,
				   const uint8_t *target)
{
	const uint8_t *element = target + f->offset;
	struct bytes text;
	uint32_t count = 0;

	if (f->type == FIELD_MESSAGE) {
		CHECK(index == 0);
		message_agrees(f->message, b, element);
		return 1;
	}
	if ((f->type == FIELD_MESSAGES && !(f->flags & FIELD_INLINE)) || f->type == FIELD_TEXTS ||
	    f->type == FIELD_U64S)
		memcpy(&element, target + f->offset, sizeof(element));
	if (f->type == FIELD_U64S) {
		for (struct feed run = {b.data, b.size}; run.left > 0; count++)
			CHECK(said_varint(&run) == member_number(element + 8 * (index + count), 8));
		return count;
	}
	if (f->type == FIELD_MESSAGES) {
		message_agrees(f->message, b, element + (size_t)index * f->element_bytes);
	} else if (f->type == FIELD_TEXTS || f->type == FIELD_NAMES) {
		memcpy(&text, element + index * sizeof(text), sizeof(text));
		CHECK(bytes_equal(text, b));
		CHECK(b.size <= (f->type == FIELD_TEXTS ? FIELD_TEXTS_MAX_BYTES : f->max));
	} else if (f->type == FIELD_BYTES || f->type == FIELD_TEXT) {
		memcpy(&text, element, sizeof(text));
		CHECK((b.size <= f->max || f->flags & FIELD_SHOWN) && text.size <= f->max);
	}
	return 1;
}

static inline void row_agrees(const struct field *f, struct bytes b, const uint8_t *target)
{
	struct field_said last = {.field = 0};
	bool counts = f->type == FIELD_MESSAGES || f->type == FIELD_TEXTS || f->type == FIELD_U64S;
	struct bytes text;
	uint32_t count = 0;

	for (struct feed rest = {b.data, b.size}; rest.left > 0;) {
		struct field_said s = said_next(&rest);
		const uint8_t *elements;

		if (s.field != f->number)
			continue;
		last = s;
		if (s.is_bytes) {
			count += bytes_agree(f, s.bytes, count, target);
		} else if (f->type == FIELD_U64S) {
			memcpy(&elements, target + f->offset, sizeof(elements));
			CHECK(member_number(elements + 8 * (size_t)count++, 8) == s.number);
		}
	}
	if (counts)
		CHECK(count <= f->max && member_number(target + f->aux, 4) == count);
	if (f->type == FIELD_NAMES)
		CHECK(count <= FIELD_NAMES_COUNT);
	if (last.field != 0 && !last.is_bytes) {
		number_agrees(f, last.number, target + f->offset);
	} else if (last.field != 0 && (f->type == FIELD_BYTES || f->type == FIELD_TEXT)) {
		memcpy(&text, target + f->offset, sizeof(text));
		if (f->flags & FIELD_SHOWN)
			last.bytes = text_shown(last.bytes, f->max);
		CHECK(bytes_equal(text, last.bytes));
	}
}

/* TEXT_SHORT and TEXT_LONG share a member, so the field that comes last decides its value. */
static inline bool is_overwritten(const struct fields *t, const struct field *f, struct bytes b)
{
	uint64_t last = f->number;

	if (f->type != FIELD_TEXT || (f->min == 0 && !(f->flags & FIELD_SHORT)))
		return false;
	for (struct feed rest = {b.data, b.size}; rest.left > 0;) {
		const struct field_said s = said_next(&rest);

		for (size_t i = 0; i < t->count; i++) {
			if (t->rows[i].number == s.field && t->rows[i].offset == f->offset)
				last = s.field;
		}
	}
	return last != f->number;
}

static inline void message_agrees(const struct fields *t, struct bytes b, const uint8_t *target)
{
	for (size_t i = 0; i < t->count; i++) {
		if (!is_overwritten(t, &t->rows[i], b))
			row_agrees(&t->rows[i], b, target);
	}
}

#endif
