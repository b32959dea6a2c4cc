/*
 * The store of copies: a table with linear probing, which threads read without a lock.
 */
#include "driver/copies.h"

#include <stdatomic.h>
#include <string.h>

#include "base/check.h"

#define LINE_BYTES 64
/* With more threads than these, some share a line. They are then slower, and still right. */
#define LINES 32
#define SLOTS_LEAST 8u

/* The beginning of each allocation that readers may still use after it has left the store. */
struct retired {
	struct retired *next;
	size_t size_bytes;
};

struct kept {
	struct retired retired;
	uint64_t hash; /* of the path */
	atomic_bool was_read;
	struct copy copy; /* points into `bytes` */
	uint8_t bytes[];
};

/* At most half of the slots are not NULL, so every search ends. */
struct table {
	struct retired retired;
	uint32_t mask;
	_Atomic(struct kept *) slots[];
};

struct line {
	_Alignas(LINE_BYTES) atomic_uint readers[2]; /* by the phase in which they entered */
	atomic_uint_fast64_t hits;
};

struct copies {
	struct line lines[LINES];
	_Atomic(struct table *) table; /* owned, with its copies */
	atomic_uint phase;
	/* Only the owner writes the rest, and readers do not need it. */
	_Alignas(LINE_BYTES) size_t limit_bytes;
	uint32_t used_slots;          /* with those of dropped copies */
	uint32_t hand;                /* the slot at which eviction goes on */
	struct retired *fresh, *aged; /* owned; retired in this phase, and in the one before */
	size_t retired_bytes;
	atomic_uint_fast64_t size_bytes, count, invalidations, evictions;
};

/* Stands in the slot of a dropped copy, so that searches go on behind it. It has no kind. */
static struct kept gap;

/* ---- readers -------------------------------------------------------------------------------- */

static uint32_t own_line(void)
{
	static atomic_uint threads;
	static _Thread_local uint32_t line; /* from 1 */

	if (line == 0)
		line = atomic_fetch_add(&threads, 1) % LINES + 1;
	return line - 1;
}

struct copies_visit copies_enter(struct copies *c)
{
	const struct copies_visit v = {c, own_line(), atomic_load(&c->phase)};

	atomic_fetch_add(&c->lines[v.line].readers[v.phase], 1);
	return v;
}

void copies_leave(struct copies_visit v)
{
	atomic_fetch_sub(&v.store->lines[v.line].readers[v.phase], 1);
}

void copies_count_hit(struct copies_visit v)
{
	atomic_fetch_add_explicit(&v.store->lines[v.line].hits, 1, memory_order_relaxed);
}

static struct kept *table_find(struct table *t, struct bytes path, uint32_t kinds,
			       uint32_t *ret_slot)
{
	const uint64_t hash = bytes_hash(path);

	for (uint32_t i = (uint32_t)hash & t->mask;; i = (i + 1) & t->mask) {
		struct kept *k = atomic_load(&t->slots[i]);

		if (k == NULL)
			return NULL;
		if (k->hash == hash && (k->copy.kind & kinds) != 0 &&
		    bytes_equal(k->copy.path, path)) {
			*ret_slot = i;
			return k;
		}
	}
}

const struct copy *copies_find(struct copies_visit v, struct bytes path, uint32_t kinds)
{
	uint32_t slot;
	struct kept *k = table_find(atomic_load(&v.store->table), path, kinds, &slot);

	if (k == NULL)
		return NULL;
	/* To write the mark with each read would take the line away from the other readers. */
	if (!atomic_load_explicit(&k->was_read, memory_order_relaxed))
		atomic_store_explicit(&k->was_read, true, memory_order_relaxed);
	return &k->copy;
}

static bool phase_has_readers(const struct copies *c, uint32_t phase)
{
	for (uint32_t i = 0; i < LINES; i++) {
		if (atomic_load(&c->lines[i].readers[phase]) != 0)
			return true;
	}
	return false;
}

bool copies_have_readers(const struct copies *c)
{
	return phase_has_readers(c, 0) || phase_has_readers(c, 1);
}

uint64_t copies_statistic(const struct copies *c, enum chubby_cache_statistic which)
{
	uint64_t hits = 0;

	switch (which) {
	case CHUBBY_CACHE_HITS:
		for (uint32_t i = 0; i < LINES; i++)
			hits += atomic_load_explicit(&c->lines[i].hits, memory_order_relaxed);
		return hits;
	case CHUBBY_CACHE_BYTES:
		return atomic_load(&c->size_bytes);
	case CHUBBY_CACHE_COPIES:
		return atomic_load(&c->count);
	case CHUBBY_CACHE_INVALIDATIONS:
		return atomic_load(&c->invalidations);
	case CHUBBY_CACHE_EVICTIONS:
		return atomic_load(&c->evictions);
	default:
		return 0;
	}
}

/* ---- freeing -------------------------------------------------------------------------------- */

static void retire(struct copies *c, struct retired *r)
{
	r->next = c->fresh;
	c->fresh = r;
	c->retired_bytes += r->size_bytes;
}

/* A reader that found something stays counted in one of the two phases. So that thing is freed when
 * each phase was seen without readers after it was retired. New readers enter the present phase,
 * which lets the other one become empty. */
void copies_collect(struct copies *c)
{
	while (c->fresh != NULL || c->aged != NULL) {
		const uint32_t other = 1 - atomic_load(&c->phase);

		if (phase_has_readers(c, other))
			return;
		while (c->aged != NULL) {
			struct retired *r = c->aged;

			c->aged = r->next;
			c->retired_bytes -= r->size_bytes;
			free(r);
		}
		c->aged = c->fresh;
		c->fresh = NULL;
		atomic_store(&c->phase, other);
	}
}

/* ---- the table ------------------------------------------------------------------------------ */

static struct kept *slot_copy(struct table *t, uint32_t slot)
{
	struct kept *k = atomic_load(&t->slots[slot]);

	return k == &gap ? NULL : k;
}

static void table_add(struct copies *c, struct table *t, struct kept *k)
{
	uint32_t i = (uint32_t)k->hash & t->mask;

	while (slot_copy(t, i) != NULL)
		i = (i + 1) & t->mask;
	if (atomic_exchange(&t->slots[i], k) == NULL)
		c->used_slots++;
}

/* Replaces the table by one without gaps, and with room to grow. A reader that is still in the
 * former one finds the copies as they were at this moment, which lies within its read. */
static void table_renew(struct copies *c)
{
	struct table *former = atomic_load(&c->table), *t;
	uint32_t slots = SLOTS_LEAST;
	size_t size_bytes;

	while (slots < 4 * atomic_load(&c->count))
		slots *= 2;
	size_bytes = sizeof(*t) + slots * sizeof(t->slots[0]);
	t = mem_zalloc(size_bytes);
	t->retired.size_bytes = size_bytes;
	t->mask = slots - 1;
	c->used_slots = 0;
	for (uint32_t i = 0; former != NULL && i <= former->mask; i++) {
		if (slot_copy(former, i) != NULL)
			table_add(c, t, slot_copy(former, i));
	}
	atomic_store(&c->table, t);
	if (former != NULL)
		retire(c, &former->retired);
}

static void slot_clear(struct copies *c, struct table *t, uint32_t slot)
{
	struct kept *k = atomic_exchange(&t->slots[slot], &gap);

	atomic_fetch_sub(&c->size_bytes, k->retired.size_bytes);
	atomic_fetch_sub(&c->count, 1);
	retire(c, &k->retired);
}

/* Evicts the next copy that was not read since the hand last passed it. Readers could mark copies
 * for ever, so after one round any copy will do. */
static void evict(struct copies *c)
{
	struct table *t = atomic_load(&c->table);

	for (uint32_t passed = 0;; passed++) {
		const uint32_t slot = c->hand++ & t->mask;
		struct kept *k = slot_copy(t, slot);

		if (k != NULL && (!atomic_exchange(&k->was_read, false) || passed > t->mask)) {
			slot_clear(c, t, slot);
			atomic_fetch_add(&c->evictions, 1);
			return;
		}
	}
}

/* ---- the owner ------------------------------------------------------------------------------ */

struct copies *copies_new(size_t limit_bytes)
{
	struct copies *c = aligned_alloc(LINE_BYTES, sizeof(*c));

	CHECK(c != NULL);
	memset(c, 0, sizeof(*c));
	c->limit_bytes = limit_bytes;
	table_renew(c);
	return c;
}

void copies_free(struct copies *c)
{
	if (c == NULL)
		return;
	copies_drop_all(c);
	CHECK(c->retired_bytes == 0);
	free(atomic_load(&c->table));
	free(c);
}

size_t copy_cost_bytes(const struct copy *copy)
{
	return sizeof(struct kept) + copy->path.size + copy->cell.size + copy->data.size;
}

/* Copies the bytes to `to`, and lets them point there. Returns the position behind them. */
static uint8_t *bytes_move(struct bytes *b, uint8_t *to)
{
	if (b->size > 0)
		memcpy(to, b->data, b->size);
	b->data = to;
	return to + b->size;
}

static struct kept *kept_new(const struct copy *copy)
{
	struct kept *k = mem_alloc(copy_cost_bytes(copy));
	uint8_t *next = k->bytes;

	k->retired.size_bytes = copy_cost_bytes(copy);
	k->hash = bytes_hash(copy->path);
	atomic_init(&k->was_read, false);
	k->copy = *copy;
	next = bytes_move(&k->copy.path, next);
	next = bytes_move(&k->copy.cell, next);
	(void)bytes_move(&k->copy.data, next);
	return k;
}

bool copies_put(struct copies *c, const struct copy *copy)
{
	const size_t cost_bytes = copy_cost_bytes(copy);
	struct table *t = atomic_load(&c->table);
	uint32_t slot;

	if (table_find(t, copy->path, copy->kind, &slot) != NULL)
		slot_clear(c, t, slot);
	copies_collect(c);
	/* A reader that stands still keeps all that is retired, which must not grow for ever. */
	if (cost_bytes > c->limit_bytes || c->retired_bytes > c->limit_bytes)
		return false;
	while (atomic_load(&c->size_bytes) > c->limit_bytes - cost_bytes ||
	       atomic_load(&c->count) >= COPIES_MAX)
		evict(c);
	if (2 * c->used_slots > t->mask)
		table_renew(c);
	table_add(c, atomic_load(&c->table), kept_new(copy));
	atomic_fetch_add(&c->size_bytes, cost_bytes);
	atomic_fetch_add(&c->count, 1);
	copies_collect(c);
	return true;
}

void copies_drop(struct copies *c, struct bytes path)
{
	struct table *t = atomic_load(&c->table);
	uint32_t slot;

	while (table_find(t, path, UINT32_MAX, &slot) != NULL) {
		slot_clear(c, t, slot);
		atomic_fetch_add(&c->invalidations, 1);
	}
	copies_collect(c);
}

void copies_drop_all(struct copies *c)
{
	struct table *t = atomic_load(&c->table);

	atomic_fetch_add(&c->invalidations, atomic_load(&c->count));
	for (uint32_t i = 0; i <= t->mask; i++) {
		if (slot_copy(t, i) != NULL)
			slot_clear(c, t, i);
	}
	table_renew(c);
	copies_collect(c);
}
