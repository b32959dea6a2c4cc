/* Copies the strings of a message into an arena, by the same table that encodes it. */
#include "wire/fields.h"

#include "base/check.h"

static bool strings_copy(struct bytes *strings, size_t count, struct arena *arena)
{
	for (size_t i = 0; i < count; i++) {
		if (strings[i].size > 0 && !arena_copy(arena, strings[i], &strings[i]))
			return false;
	}
	return true;
}

static bool row_copy(const struct field *f, uint8_t *target, struct arena *arena)
{
	void *member = target + f->offset;

	switch ((enum field_type)f->type) {
	case FIELD_BYTES:
	case FIELD_TEXT:
		return strings_copy(member, 1, arena);
	case FIELD_NAMES:
		return strings_copy(member, FIELD_NAMES_COUNT, arena);
	case FIELD_MESSAGE:
		CHECK(!(f->flags & FIELD_IF_CASE));
		return fields_copy(f->message, member, arena);
	case FIELD_TEXTS:
	case FIELD_U64S:
	case FIELD_MESSAGES:
		CHECK(*(const uint32_t *)(void *)(target + f->aux) == 0);
		break;
	case FIELD_BOOL:
	case FIELD_U32:
	case FIELD_U64:
	case FIELD_I64:
	case FIELD_FIXED64:
	case FIELD_ENUM:
	case FIELD_ERROR:
	case FIELD_MS:
	case FIELD_MS64:
	case FIELD_MASK:
		break;
	}
	return true;
}

bool fields_copy(const struct fields *table, void *target, struct arena *arena)
{
	for (size_t i = 0; i < table->count; i++) {
		if (!row_copy(&table->rows[i], target, arena))
			return false;
	}
	return true;
}
