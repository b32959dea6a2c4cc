#include "zookeeper/protocol/records/records.h"

#include "base/utf8.h"

#include <string.h>

/* ---- reading -------------------------------------------------------------------------------- */

static const uint8_t *take(struct zk_reader *r, size_t size)
{
	const uint8_t *at = r->rest.data;

	if (r->failed || size > r->rest.size) {
		r->failed = true;
		return NULL;
	}
	r->rest = (struct bytes){at + size, r->rest.size - size};
	return at;
}

static uint64_t read_number(struct zk_reader *r, size_t size)
{
	const uint8_t *at = take(r, size);
	uint64_t n = 0;

	for (size_t i = 0; at != NULL && i < size; i++)
		n = n << 8 | at[i];
	return n;
}

int32_t zk_read_int(struct zk_reader *r)
{
	return (int32_t)(uint32_t)read_number(r, 4);
}

int64_t zk_read_long(struct zk_reader *r)
{
	return (int64_t)read_number(r, 8);
}

bool zk_read_bool(struct zk_reader *r)
{
	return read_number(r, 1) != 0;
}

struct bytes zk_read_text(struct zk_reader *r)
{
	const int32_t size = zk_read_int(r);
	const uint8_t *at;

	if (size < -1)
		r->failed = true;
	if (size < 0 || (at = take(r, (size_t)size)) == NULL)
		return BYTES_NONE;
	return (struct bytes){at, (size_t)size};
}

uint32_t zk_read_count(struct zk_reader *r, size_t least_bytes)
{
	const int32_t count = zk_read_int(r);

	if (count > 0 && (size_t)count > r->rest.size / least_bytes)
		r->failed = true;
	return count > 0 && !r->failed ? (uint32_t)count : 0;
}

struct znode_view zk_read_stat(struct zk_reader *r)
{
	struct znode_view v = {0};
	int64_t child_changes;

	v.instance = (uint64_t)zk_read_long(r);
	v.contents_generation = (uint64_t)zk_read_long(r);
	v.counters.created_unix_ms = zk_read_long(r);
	v.counters.modified_unix_ms = zk_read_long(r);
	v.counters.writes = (uint32_t)zk_read_int(r);
	child_changes = (uint32_t)zk_read_int(r);
	v.counters.rights_writes = (uint32_t)zk_read_int(r);
	v.owner = (uint64_t)zk_read_long(r);
	v.size_bytes = (uint32_t)zk_read_int(r);
	v.child_count = (uint32_t)zk_read_int(r);
	v.children_generation = (uint64_t)zk_read_long(r);
	/* The root of a new ZooKeeper says -1, for a child that nobody made. */
	v.counters.children_made = (uint32_t)(child_changes + v.child_count) / 2;
	return v;
}

bool zk_read_part(struct zk_reader *r, int32_t *ret_opcode)
{
	bool is_end;

	*ret_opcode = zk_read_int(r);
	is_end = zk_read_bool(r);
	(void)zk_read_int(r);
	return !is_end && !r->failed;
}

/* ---- writing -------------------------------------------------------------------------------- */

static void put(uint8_t *to, uint64_t n, size_t size)
{
	for (size_t i = size; i > 0; i--, n >>= 8)
		to[i - 1] = (uint8_t)n;
}

static uint8_t *extend(struct zk_writer *w, size_t size)
{
	uint8_t *to = w->failed ? NULL : buffer_extend(w->to, size);

	w->failed = to == NULL;
	return to;
}

static void write_number(struct zk_writer *w, uint64_t n, size_t size)
{
	uint8_t *to = extend(w, size);

	if (to != NULL)
		put(to, n, size);
}

void zk_write_int(struct zk_writer *w, int32_t n)
{
	write_number(w, (uint32_t)n, 4);
}

void zk_write_long(struct zk_writer *w, int64_t n)
{
	write_number(w, (uint64_t)n, 8);
}

void zk_write_bool(struct zk_writer *w, bool b)
{
	write_number(w, b, 1);
}

void zk_write_bytes(struct zk_writer *w, struct bytes b)
{
	if (!w->failed && b.size > 0)
		w->failed = !buffer_append(w->to, b);
}

void zk_write_text(struct zk_writer *w, struct bytes text)
{
	zk_write_int(w, (int32_t)text.size);
	zk_write_bytes(w, text);
}

void zk_write_stat(struct zk_writer *w, const struct znode_view *v)
{
	uint8_t *to = extend(w, 68);

	if (to == NULL)
		return;
	put(to, v->instance, 8);
	put(to + 8, v->contents_generation, 8);
	put(to + 16, (uint64_t)v->counters.created_unix_ms, 8);
	put(to + 24, (uint64_t)v->counters.modified_unix_ms, 8);
	put(to + 32, v->counters.writes, 4);
	put(to + 36, 2 * v->counters.children_made - v->child_count, 4);
	put(to + 40, v->counters.rights_writes, 4);
	put(to + 44, v->owner, 8);
	put(to + 52, v->size_bytes, 4);
	put(to + 56, v->child_count, 4);
	put(to + 60, v->children_generation, 8);
}

void zk_write_part(struct zk_writer *w, int32_t opcode, enum zk_error error)
{
	zk_write_int(w, error == ZK_OK ? opcode : ZK_REFUSED);
	zk_write_bool(w, false);
	zk_write_int(w, error);
	if (error != ZK_OK || opcode == ZK_REFUSED)
		zk_write_int(w, error);
}

void zk_write_parts_end(struct zk_writer *w)
{
	zk_write_int(w, -1);
	zk_write_bool(w, true);
	zk_write_int(w, -1);
}

size_t zk_write_later(struct zk_writer *w)
{
	const size_t place = w->to->size;

	zk_write_int(w, 0);
	return place;
}

void zk_write_at(struct zk_writer *w, size_t place, int32_t n)
{
	if (!w->failed)
		put(w->to->data + place, (uint32_t)n, 4);
}

void zk_write_length(struct zk_writer *w, size_t place)
{
	zk_write_at(w, place, (int32_t)(w->to->size - place - 4));
}

/* ---- paths ---------------------------------------------------------------------------------- */

/* ZooKeeper judges Java's characters, so it takes all beyond U+FFFF for surrogates. */
static bool is_allowed(uint32_t point)
{
	return (point >= 0x20 && point < 0x7f) || (point > 0x9f && point < 0xd800) ||
	       (point > 0xf8ff && point < 0xfff0);
}

static bool is_name(const uint8_t *name, size_t size)
{
	return size > 2 || (size > 0 && memcmp(name, "..", size) != 0);
}

bool zk_path_is_valid(struct bytes path, bool numbered)
{
	size_t start = 1, size = 1;

	if (path.size == 0 || path.data[0] != '/')
		return false;
	for (size_t i = 1; i < path.size; i += size) {
		uint32_t point = path.data[i];

		size = point < 0x80 ? 1 : utf8_read(path.data + i, path.size - i, &point);
		if (size == 0 || !is_allowed(point))
			return false;
		if (point != '/')
			continue;
		if (!is_name(path.data + start, i - start))
			return false;
		start = i + 1;
	}
	return numbered || path.size == 1 || is_name(path.data + start, path.size - start);
}
