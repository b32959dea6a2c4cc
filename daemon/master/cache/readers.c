/*
 * Notes which session may have a copy of which path.
 *
 * A note is made with each cachable answer. A change turns the notes of its paths into
 * invalidations, which stay until they are acknowledged, also if the change did not wait for them
 * (rule 3). The master forgets a reader in no other way (rule 11).
 */
#include "master/master_internal.h"

#define NO_BIT UINT16_MAX
/* Beyond these bytes of paths no answer is cachable. Clients can make up paths without nodes. */
#define PATHS_MAX_BYTES ((size_t)64 << 20)
/* A session that has too many notes loses this part of them at once. */
#define FORGOTTEN_PART 16u
/* With more bytes of paths than these, one invalidation of everything stands for them. */
#define INVALIDATIONS_MAX_BYTES ((size_t)32 << 10)

/* Rests that one change ends. */
#define RESTS_ENDED_MAX 64u

struct cache_note {
	struct cached_path *path; /* key in reader->copies */
	struct lease *lease;
	uint64_t number; /* of its invalidation; 0: the copy is valid */
	uint32_t round;  /* in which the path counts it as unacknowledged; 0: none */
	uint16_t bit;    /* of the directory whose names the copy tells; or NO_BIT */
	/* Links among the readers of the path; later among the invalidations of the session. */
	struct cache_note *prev, *next;
	UT_hash_handle hh;
};

/* ---- paths ---------------------------------------------------------------------------------- */

struct cached_path *cached_path_find(const struct master_cache *cache, struct bytes path)
{
	struct cached_path *p;

	HASH_FIND(hh, cache->paths, path.size > 0 ? path.data : (const uint8_t *)"", path.size, p);
	return p;
}

static struct cached_path *path_use(struct master_cache *cache, struct bytes path)
{
	struct cached_path *p = cached_path_find(cache, path);

	if (p == NULL) {
		p = mem_zalloc(sizeof(*p) + path.size);
		p->size = (uint32_t)path.size;
		if (path.size > 0)
			memcpy(p->text, path.data, path.size);
		HASH_ADD_KEYPTR(hh, cache->paths, p->text, p->size, p);
		cache->path_bytes += p->size;
	}
	p->users++;
	return p;
}

static void path_leave(struct master *m, struct cached_path *p)
{
	if (--p->users > 0)
		return;
	HASH_DEL(m->cache.paths, p);
	m->cache.path_bytes -= p->size;
	free(p);
}

void cache_rests_end(struct master *m, int64_t now_ns)
{
	uint32_t left = now_ns == TIME_NEVER ? UINT32_MAX : RESTS_ENDED_MAX;

	while (m->cache.resting != NULL && m->cache.resting->rest_until_ns <= now_ns &&
	       left-- > 0) {
		struct cached_path *p = m->cache.resting;

		DL_DELETE(m->cache.resting, p);
		p->rest_until_ns = 0;
		p->is_read = p->is_read && p->changes > 0;
		path_leave(m, p);
	}
}

/* A steady writer waits for readers once, not for each change (rule 21). */
static void rest_begin(struct master *m, const struct moment *at, struct cached_path *p)
{
	if (p->rest_until_ns != 0)
		DL_DELETE(m->cache.resting, p);
	else
		p->users++;
	p->rest_until_ns = at->now_ns + m->config.cache_limits.rest_ns;
	DL_APPEND(m->cache.resting, p);
}

int64_t cached_path_read_until(const struct cached_path *p)
{
	return p->unacked > 0 ? p->unacked_until_ns : 0;
}

/* ---- invalidations -------------------------------------------------------------------------- */

/* Turns the note into an invalidation. Returns whether its reader has a cache lease. Only that
 * lease is waited for: a later one comes with the invalidation (rule 4). */
static bool invalidate(struct master *m, const struct moment *at, struct cache_note *note)
{
	struct cache_reader *reader = &note->lease->cache;
	struct cached_path *p = note->path;

	CHECK(reader->copies != NULL);
	DL_DELETE(p->readers, note);
	HASH_DEL(reader->copies, note);
	note->number = ++m->cache.last_invalidation;
	DL_APPEND(reader->invalid, note);
	reader->invalid_count++;
	if (reader->until_ns <= at->now_ns)
		return false;
	if (cached_path_read_until(p) <= at->now_ns) {
		/* Readers that were silent for their whole lease are not waited for again. */
		p->round = p->round == UINT32_MAX ? 1 : p->round + 1;
		p->unacked = 0;
		p->unacked_until_ns = 0;
	}
	note->round = p->round;
	p->unacked++;
	if (p->unacked_until_ns < reader->until_ns)
		p->unacked_until_ns = reader->until_ns;
	return true;
}

bool cached_path_invalidate(struct master *m, const struct moment *at, struct cached_path *p)
{
	for (; p->readers != NULL && m->cache.invalidated < m->config.cache_limits.invalidated;
	     m->cache.invalidated++) {
		struct lease *l = p->readers->lease;

		/* To wake thousands would take as long as to wait for their next answers. */
		if (invalidate(m, at, p->readers) && p->woken++ < m->config.cache_limits.woken)
			cache_wake(m, l);
	}
	return p->readers == NULL;
}

struct cached_path *cached_path_will_change(struct master *m, const struct moment *at,
					    struct bytes path)
{
	struct cached_path *p;

	cache_rests_end(m, at->now_ns);
	p = path_use(&m->cache, path);
	if (p->changes++ == 0)
		p->woken = 0;
	p->is_read = p->is_read || p->readers != NULL;
	return p;
}

void cached_path_changed(struct master *m, const struct moment *at, struct cached_path *p)
{
	p->changes--;
	if (p->is_read)
		rest_begin(m, at, p);
	path_leave(m, p);
}

static void note_free(struct master *m, struct cache_note *note)
{
	struct cached_path *p = note->path;

	if (note->round != 0 && note->round == p->round && --p->unacked == 0 && p->changes > 0)
		changes_may_go_on(m);
	if (note->bit != NO_BIT)
		m->cache.name_notes[note->bit]--;
	m->cache.note_count--;
	path_leave(m, p);
	free(note);
}

void cache_acknowledged(struct master *m, struct lease *l, uint64_t number)
{
	if (number >= l->cache.doubted_number)
		l->cache.doubted_number = 0;
	while (l->cache.invalid != NULL && l->cache.invalid->number <= number) {
		struct cache_note *note = l->cache.invalid;

		DL_DELETE(l->cache.invalid, note);
		l->cache.invalid_count--;
		note_free(m, note);
	}
}

static bool needs_everything_dropped(const struct master *m, const struct lease *l)
{
	size_t bytes = 0;

	if (l->cache.invalid_count > m->config.cache_limits.invalidations || output_is_full(m))
		return true;
	for (const struct cache_note *note = l->cache.invalid; note != NULL; note = note->next) {
		bytes += note->path->size;
		if (note->path->size == 0 || bytes > INVALIDATIONS_MAX_BYTES)
			return true;
	}
	return false;
}

void cache_invalidations_add(struct master *m, const struct lease *l, struct reply *r)
{
	const struct cache_note *note = l->cache.invalid;
	struct wire_invalidation *all;
	uint32_t count = 0;

	if (note == NULL && (l->cache.doubted_number == 0 || !l->cache.wants_lease))
		return;
	if (note == NULL || l->cache.doubted_number != 0 || needs_everything_dropped(m, l)) {
		all = output_alloc(m, sizeof(*all));
		all[count++] = (struct wire_invalidation){
			.number = note != NULL ? note->prev->number : l->cache.doubted_number,
			.everything = true};
	} else {
		all = output_alloc(m, l->cache.invalid_count * sizeof(*all));
		for (; note != NULL; note = note->next) {
			struct bytes path = {note->path->text, note->path->size};

			all[count++] = (struct wire_invalidation){.number = note->number,
								  .path = output_path(m, path)};
		}
	}
	r->keep_alive.invalidation_count = count;
	r->keep_alive.invalidations = all;
}

uint32_t cache_copy_count(const struct master_cache *cache, const struct lease *l)
{
	const struct cached_path *rights = cached_path_find(cache, BYTES_NONE);
	const struct cache_note *note;

	HASH_FIND_PTR(l->cache.copies, &rights, note);
	return HASH_COUNT(l->cache.copies) - (note != NULL);
}

uint32_t cache_notes_free(struct master *m, struct lease *l)
{
	uint32_t count = HASH_COUNT(l->cache.copies) + l->cache.invalid_count;

	cache_acknowledged(m, l, UINT64_MAX);
	while (l->cache.copies != NULL) {
		struct cache_note *note = l->cache.copies;

		HASH_DEL(l->cache.copies, note);
		DL_DELETE(note->path->readers, note);
		note_free(m, note);
	}
	return count;
}

/* ---- answers that may be kept --------------------------------------------------------------- */

static void note_make(struct master *m, struct lease *l, struct bytes path, uint16_t bit)
{
	struct cached_path *p = path_use(&m->cache, path);
	struct cache_note *note;

	HASH_FIND_PTR(l->cache.copies, &p, note);
	if (note != NULL) {
		path_leave(m, p);
		HASH_DEL(l->cache.copies, note);
	} else {
		note = mem_zalloc(sizeof(*note));
		*note = (struct cache_note){.path = p, .lease = l, .bit = bit};
		DL_APPEND(p->readers, note);
		m->cache.note_count++;
		if (bit != NO_BIT && m->cache.name_notes == NULL)
			m->cache.name_notes = mem_zalloc(sizeof(uint32_t[CACHE_NAME_BITS]));
		if (bit != NO_BIT)
			m->cache.name_notes[bit]++;
	}
	HASH_ADD_PTR(l->cache.copies, path, note);
}

/* Takes the oldest copies away from a session that has too many. */
static void notes_limit(struct master *m, const struct moment *at, struct lease *l)
{
	uint32_t most = m->config.cache_limits.copies_of_session;
	bool reads = false;

	if (HASH_COUNT(l->cache.copies) <= most)
		return;
	hit_by_client(&m->limit_hits, HIT_CACHED_COPIES, most, l->quota);
	while (HASH_COUNT(l->cache.copies) > most - most / FORGOTTEN_PART) {
		struct cache_note *oldest = l->cache.copies;

		/* The note of the empty path would take all copies with it. */
		reads = invalidate(m, at, oldest->path->size > 0 ? oldest : oldest->hh.next);
	}
	if (reads)
		cache_wake(m, l);
}

/* No answer is cachable from the arrival of a change until the last one is decided (rule 6). */
static bool is_barred(const struct master *m, const struct moment *at, struct bytes path)
{
	const struct cached_path *p = cached_path_find(&m->cache, path);

	return p != NULL && (p->changes > 0 || p->rest_until_ns > at->now_ns);
}

static bool asks_for_copy(const struct master *m, const struct inbound *in)
{
	return in->r->cache && in->lease != NULL && in->r->epoch.n == m->epoch.n &&
	       cell_meta(m->cell)->format >= CELL_FORMAT_CACHE;
}

/* `names`: the directory about whose names the answer tells; empty: none. An absence depends on the
 * empty path, since a new root of znodes may stand above it. */
static bool offer(struct master *m, const struct inbound *in, struct bytes path, struct bytes names,
		  bool is_absence)
{
	const struct master_cache_limits *limits = &m->config.cache_limits;
	uint16_t bit = names.size > 0 ? (uint16_t)cached_names_bit(names) : NO_BIT;
	bool depends_on_all = !m->config.access.open || is_absence;

	if (is_barred(m, in->at, path) || (depends_on_all && is_barred(m, in->at, BYTES_NONE)))
		return false;
	if (m->cache.note_count + 2 > limits->copies || m->cache.path_bytes > PATHS_MAX_BYTES ||
	    in->lease->cache.invalid_count >= limits->copies_of_session) {
		hit_by_request(&m->limit_hits, HIT_CACHED_COPIES, 0, in->r);
		return false;
	}
	if (bit != NO_BIT && !terms_allow_names(m, bit)) {
		terms_ask_names(m, in->at, bit);
		return false;
	}
	note_make(m, in->lease, path, bit);
	if (depends_on_all)
		note_make(m, in->lease, BYTES_NONE, NO_BIT);
	notes_limit(m, in->at, in->lease);
	return true;
}

bool cache_offer_node(struct master *m, const struct inbound *in, const struct node *n)
{
	/* Even the metadata of a directory tell how many names it has. */
	return asks_for_copy(m, in) && n->znode == NULL &&
	       offer(m, in, n->path, n->kind == NODE_DIRECTORY ? n->path : BYTES_NONE, false);
}

bool cache_offer_absence(struct master *m, const struct inbound *in, struct bytes path)
{
	/* The name of a numbered node is not known while its creation waits. */
	return asks_for_copy(m, in) && !path_may_be_numbered(path) &&
	       (cell_znode_count(m->cell) == 0 ||
		cell_node_nearest(m->cell, path)->znode == NULL) &&
	       offer(m, in, path, path_directory(path), true);
}
