/*
 * Fills the cache and empties it, on the library thread and in the order of the core's actions. So
 * an invalidation never waits for the application (rule 25).
 *
 * A session with a cache lease delays changes when it is stopped, and after a failover. That is
 * worth it only for what is read often. So a call asks for a copy only if the same was read a
 * moment ago. The paper's clients keep everything.
 */
#include "driver/call.h"

#include "base/clock.h"
#include "base/table.h"

/* A read asks for a copy if the same one was answered within this time. */
#define RECENT_NS (2 * NS_PER_S)
#define RECENT_MAX (2 * COPIES_MAX)

struct recent_read {
	uint64_t key; /* two reads with the same key only cost a copy that is not needed */
	int64_t at_ns;
	UT_hash_handle hh;
};

/* ---- what was read a moment ago ------------------------------------------------------------- */

/* Returns a copy without data, for the path of the call. Such a call blocks, so its handle
 * stays. */
static struct copy copy_for(const struct chubby_call *call)
{
	const struct request *r = &call->request;
	const struct bytes path = call->handle != NULL      ? bytes_of_text(call->handle->path)
				  : r->kind == MESSAGE_OPEN ? r->open.path
							    : r->read.path;
	struct copy copy = {0};
	const char *why = NULL;

	CHECK(path_parse(path, &copy.cell, &copy.path, &why) == ERROR_OK);
	return copy;
}

/* To open a file, and to read it once, is no repetition. So the kind of the request counts. */
static uint64_t recent_key(const struct chubby_call *call, struct bytes path)
{
	return bytes_hash(path) + call->request.kind;
}

static void recent_note(struct cache *cache, uint64_t key, bool is_worth_a_copy)
{
	const int64_t now_ns = clock_now_ns();
	struct recent_read *read, *next;

	HASH_FIND(hh, cache->recent, &key, sizeof(key), read);
	if (read != NULL) {
		HASH_DEL(cache->recent, read);
		free(read);
	}
	if (!is_worth_a_copy)
		return;
	HASH_ITER(hh, cache->recent, read, next) {
		if (now_ns - read->at_ns < RECENT_NS && HASH_COUNT(cache->recent) < RECENT_MAX)
			break;
		HASH_DEL(cache->recent, read);
		free(read);
	}
	read = mem_alloc(sizeof(*read));
	read->key = key;
	read->at_ns = now_ns;
	HASH_ADD(hh, cache->recent, key, sizeof(key), read);
}

void cache_call_begins(struct chubby_call *call, int64_t now_ns)
{
	struct cache *cache = &call->cell->cache;
	const struct recent_read *read;
	uint64_t key;

	if (!call->cache.may_keep || call->cache.has_begun)
		return;
	key = recent_key(call, copy_for(call).path);
	HASH_FIND(hh, cache->recent, &key, sizeof(key), read);
	call->request.cache = read != NULL && now_ns - read->at_ns < RECENT_NS;
	call->cache.has_begun = true;
	call->cache.drops = cache->drops;
	if (call->request.kind != MESSAGE_OPEN)
		atomic_fetch_add(&cache->misses, 1);
}

/* ---- keeping -------------------------------------------------------------------------------- */

/* Notes the read, and keeps its answer if that is allowed. A copy without a kind stands for an
 * answer that is never kept. */
static void answer_take(struct chubby_call *call, const struct copy *copy, bool is_cachable)
{
	struct cache *cache = &call->cell->cache;
	const bool fits = copy->kind != 0 && copy_cost_bytes(copy) <= cache->limit_bytes;

	recent_note(cache, recent_key(call, copy->path), fits);
	if (!fits || !is_cachable)
		return;
	if (atomic_load(&cache->copies) == NULL)
		atomic_store(&cache->copies, copies_new(cache->limit_bytes));
	(void)copies_put(atomic_load(&cache->copies), copy);
}

void cache_call_answered(struct chubby_call *call, const struct reply *r)
{
	const enum message_kind kind = call->request.kind;
	struct copy copy;

	if (!call->cache.has_begun)
		return;
	/* A new handle might not be refused. */
	if (call->handle != NULL && r->error != ERROR_OK)
		atomic_store(&call->handle->is_as_new, false);
	if (kind == MESSAGE_READ_DIR) {
		/* One page that may not be kept spoils the listing. */
		call->request.cache = call->request.cache && r->cachable;
		return;
	}
	copy = copy_for(call);
	if (r->error == ERROR_NOT_FOUND && call->handle == NULL) {
		copy.kind = kind == MESSAGE_OPEN ? COPY_ABSENT_FOR_OPEN : COPY_ABSENT_FOR_READ;
	} else if (r->error == ERROR_OK && kind != MESSAGE_OPEN) {
		copy.kind = kind == MESSAGE_GET_STAT ? COPY_STAT : COPY_CONTENTS;
		copy.data = r->get_contents_and_stat.contents;
		stat_from_wire(&r->get_contents_and_stat.stat, &copy.stat);
		stat_forget_lock(&copy.stat);
	}
	answer_take(call, &copy, r->cachable);
}

void cache_listing_ended(struct chubby_call *call)
{
	struct copy copy;

	if (!call->cache.has_begun || call->reply.read_dir.more)
		return;
	copy = copy_for(call);
	copy.kind = COPY_NAMES;
	copy.data = cache_names_pack(&call->dir);
	/* The core knows each page alone. The listing counts from its first question (rule 8). */
	answer_take(call, &copy,
		    call->request.cache && call->cache.drops == call->cell->cache.drops);
	free((void *)(uintptr_t)copy.data.data);
}

/* ---- dropping, and the lease ---------------------------------------------------------------- */

void cache_drop(struct chubby *cell, struct bytes full_path)
{
	struct copies *copies = atomic_load(&cell->cache.copies);
	struct bytes name, path;
	const char *why = NULL;

	cell->cache.drops++;
	if (copies == NULL)
		return;
	/* A path that cannot be understood may mean any copy. */
	if (path_parse(full_path, &name, &path, &why) == ERROR_OK)
		copies_drop(copies, path);
	else
		copies_drop_all(copies);
}

void cache_lease_set(struct chubby *cell, int64_t until_ns)
{
	if (until_ns != 0)
		spare_handles_allow(cell);
	atomic_store(&cell->cache.until_ns, until_ns);
}

void cache_use_report(struct chubby *cell, int64_t now_ns)
{
	struct cache *cache = &cell->cache;
	struct copies *copies = atomic_load(&cache->copies);
	uint64_t hits;

	if (copies == NULL)
		return;
	copies_collect(copies);
	hits = copies_statistic(copies, CHUBBY_CACHE_HITS);
	if (hits != cache->reported_hits)
		session_cache_used(cell->session, now_ns, hits, atomic_load(&cache->misses));
	cache->reported_hits = hits;
}

void cache_release(struct cache *cache)
{
	struct recent_read *read, *next;

	HASH_ITER(hh, cache->recent, read, next) {
		HASH_DEL(cache->recent, read);
		free(read);
	}
	copies_free(atomic_load(&cache->copies));
}
