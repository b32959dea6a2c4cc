#include "gateways/jute.h"

#include "base/check.h"

#define FRAME_MAX_BYTES ((size_t)1 << 20)
#define STAT_REST_BYTES 52 /* after czxid and mzxid */

static void number_write(uint8_t *to, uint64_t value, size_t size)
{
	for (size_t i = 0; i < size; i++)
		to[i] = (uint8_t)(value >> 8 * (size - 1 - i));
}

static void put(struct buffer *b, uint64_t value, size_t size)
{
	uint8_t *to = buffer_extend(b, size);

	CHECK(to != NULL);
	number_write(to, value, size);
}

void jute_begin(struct buffer *b)
{
	buffer_init(b, FRAME_MAX_BYTES);
	jute_put_int(b, 0);
}

void jute_end(struct buffer *b)
{
	number_write(b->data, b->size - sizeof(int32_t), sizeof(int32_t));
}

void jute_put_bool(struct buffer *b, bool value)
{
	put(b, value, 1);
}

void jute_put_int(struct buffer *b, int32_t value)
{
	put(b, (uint32_t)value, sizeof(value));
}

void jute_put_long(struct buffer *b, uint64_t value)
{
	put(b, value, sizeof(value));
}

void jute_put_bytes(struct buffer *b, struct bytes value)
{
	bool fits;

	jute_put_int(b, (int32_t)value.size);
	fits = buffer_append(b, value);
	CHECK(fits);
}

void jute_put_text(struct buffer *b, const char *text)
{
	jute_put_bytes(b, bytes_of_text(text));
}

static struct bytes take(struct jute_reader *r, size_t size)
{
	const struct bytes taken = {r->left.data, size};

	r->cut_short = r->cut_short || size > r->left.size;
	if (r->cut_short || size == 0)
		return BYTES_NONE;
	r->left = (struct bytes){r->left.data + size, r->left.size - size};
	return taken;
}

static uint64_t number_take(struct jute_reader *r, size_t size)
{
	const struct bytes b = take(r, size);
	uint64_t value = 0;

	for (size_t i = 0; i < b.size; i++)
		value = value << 8 | b.data[i];
	return value;
}

bool jute_bool(struct jute_reader *r)
{
	return number_take(r, 1) != 0;
}

int32_t jute_int(struct jute_reader *r)
{
	return (int32_t)(uint32_t)number_take(r, sizeof(int32_t));
}

uint64_t jute_long(struct jute_reader *r)
{
	return number_take(r, sizeof(uint64_t));
}

struct bytes jute_bytes(struct jute_reader *r)
{
	const int32_t size = jute_int(r);

	return size < 0 ? BYTES_NONE : take(r, (size_t)size);
}

uint64_t jute_stat(struct jute_reader *r)
{
	uint64_t mzxid;

	(void)jute_long(r);
	mzxid = jute_long(r);
	(void)take(r, STAT_REST_BYTES);
	return mzxid;
}
