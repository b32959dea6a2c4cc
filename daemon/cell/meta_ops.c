/* Applies the entries that change only the cell's own record: its epoch, leases and cache terms. */
#include "cell/cell_internal.h"

enum error apply_epoch(struct cell *c, const struct entry *e, struct result *r)
{
	const struct revision least = cell_revision_at(c, e->epoch.clock_unix_ms);
	const uint64_t skipped = least.n > c->meta.revision.n ? least.n - c->meta.revision.n : 0;
	struct effect *f;

	(void)r;
	c->meta.revision.n += skipped;
	c->meta.epoch.n++;
	c->meta.master = e->epoch.master;
	c->meta.master_ballot = e->epoch.ballot;
	if (c->meta.format >= CELL_FORMAT_EPOCH_BEGAN)
		c->meta.epoch_began = c->meta.revision;
	f = effect_add(c, EFFECT_EPOCH);
	f->revision = c->meta.revision;
	f->skipped = skipped;
	return ERROR_OK;
}

enum error apply_lease_raise(struct cell *c, const struct entry *e, struct result *r)
{
	int64_t lease_ns = session_clamp_lease(e->lease_raise.lease_ns);

	(void)r;
	if (e->lease_raise.lease_ns <= 0)
		return ERROR_MALFORMED;
	if (lease_ns > c->meta.longest_lease_ns)
		c->meta.longest_lease_ns = lease_ns;
	return ERROR_OK;
}

uint32_t cached_names_bit(struct bytes directory)
{
	return (uint32_t)(bytes_hash(directory) % (8 * (uint64_t)CELL_CACHED_NAMES_BYTES));
}

bool cache_terms_are_sound(const struct cache_terms *t)
{
	return t->lease_ns >= 0 && t->lease_ns <= CELL_CACHE_LEASE_MAX_NS &&
	       (t->names.size == 0 || t->names.size == CELL_CACHED_NAMES_BYTES);
}

enum error apply_cache_terms(struct cell *c, const struct entry *e, struct result *r)
{
	(void)r;
	if (!cache_terms_are_sound(&e->cache_terms))
		return ERROR_MALFORMED;
	c->meta.cache.lease_ns = e->cache_terms.lease_ns;
	owned_free(&c->meta.cache.names);
	c->meta.cache.names = owned_copy(e->cache_terms.names);
	return ERROR_OK;
}
