/*
 * The digest: the sum of one 128-bit hash for each element of the state (docs/design.md, 4).
 *
 * A sum does not depend on order. When an element changes, its old hash is subtracted and its new
 * one added. The bytes that are hashed are the element's kind, then its fields in a fixed order as
 * little-endian numbers, texts after their lengths. Contents are represented by their checksum.
 *
 * The elements are: META, each NODE, LOCK and SESSION row without its lists, and each KEEPER,
 * HOLDER, WAITER, RESULT and PAGE by itself. What is derived (counts, indexes) is no part of the
 * digest.
 */
#include "cell/history.h"
#include "cell/locks.h"

#include "base/check.h"

#include <endian.h>
#include <string.h>
#include <xxhash.h>

enum element_kind {
	ELEMENT_META = 1,
	ELEMENT_NODE,
	ELEMENT_LOCK,
	ELEMENT_SESSION,
	ELEMENT_KEEPER,
	ELEMENT_HOLDER,
	ELEMENT_WAITER,
	ELEMENT_RESULT,
	ELEMENT_PAGE,
	ELEMENT_PROBE, /* a waiter that is one */
	ELEMENT_ABSENT_WAITER,
};

/* Largest element: a node, with its path, its ACL names, and less than 256 bytes of numbers. */
#define IMAGE_MAX_BYTES (CELL_PATH_MAX_BYTES + CELL_ACL_NAMES * CELL_NAME_MAX_BYTES + 256)

struct image {
	uint8_t data[IMAGE_MAX_BYTES];
	size_t size;
};

static inline void put_u64(struct image *i, uint64_t value)
{
	const size_t at = i->size;

	CHECK(at <= sizeof(i->data) - sizeof(value));
	value = htole64(value);
	memcpy(i->data + at, &value, sizeof(value));
	i->size = at + sizeof(value);
}

static void put_bytes(struct image *i, struct bytes b)
{
	put_u64(i, b.size);
	CHECK(i->size + b.size <= sizeof(i->data));
	if (b.size > 0)
		memcpy(i->data + i->size, b.data, b.size);
	i->size += b.size;
}

static void image_begin(struct image *i, enum element_kind kind)
{
	i->size = 0;
	put_u64(i, kind);
}

static void put_grant(struct image *i, struct grant grant)
{
	put_u64(i, grant.revision.n);
	put_u64(i, grant.index);
}

static struct digest image_hash(const struct image *i)
{
	XXH128_hash_t hash = XXH3_128bits(i->data, i->size);

	return (struct digest){.high = hash.high64, .low = hash.low64};
}

/* ---- elements ------------------------------------------------------------------------------ */

/* A state without a history has the digest that it has in earlier formats. */
static void put_history(struct image *i, const struct history_meta *h)
{
	const uint64_t numbers[] = {
		h->limits.holds, (uint64_t)h->limits.age_ms, h->limits.size_bytes,
		h->last_number,  (uint64_t)h->began_unix_ms, (uint64_t)h->forgotten_unix_ms,
	};
	const size_t before = i->size;
	uint64_t any = 0;

	for (size_t n = 0; n < sizeof(numbers) / sizeof(numbers[0]); n++) {
		put_u64(i, numbers[n]);
		any |= numbers[n];
	}
	if (any == 0)
		i->size = before;
}

/* A state without a capacity and quotas has the digest that it has in earlier formats. */
static void put_space(struct image *i, const struct space_meta *s)
{
	if ((s->derived_bytes | s->override_bytes | s->excess_bytes | s->quota_count) == 0)
		return;
	put_u64(i, s->derived_bytes);
	put_u64(i, s->override_bytes);
	put_u64(i, s->excess_bytes);
	put_u64(i, s->quotas_checksum);
	if (s->history_kept_bytes != 0)
		put_u64(i, s->history_kept_bytes);
}

static uint64_t delay_marks_checksum(const struct cell_meta *m)
{
	uint64_t sum = 0;

	for (uint32_t k = 0; k < m->delay_mark_count; k++) {
		struct image i;

		image_begin(&i, ELEMENT_META);
		put_u64(&i, m->delay_marks[k].through.n);
		put_u64(&i, (uint64_t)m->delay_marks[k].clock_ms);
		sum += image_hash(&i).low;
	}
	return sum;
}

struct digest digest_of_meta(const struct cell_meta *m)
{
	struct image i;

	image_begin(&i, ELEMENT_META);
	put_u64(&i, m->cell_id_high);
	put_u64(&i, m->cell_id_low);
	put_bytes(&i, m->name);
	put_u64(&i, m->revision.n);
	put_u64(&i, m->epoch.n);
	put_u64(&i, m->master.n);
	put_u64(&i, m->master_ballot.round);
	put_u64(&i, m->master_ballot.replica.n);
	put_u64(&i, m->master_ballot.incarnation.high);
	put_u64(&i, m->master_ballot.incarnation.low);
	put_bytes(&i, (struct bytes){m->handle_key, sizeof(m->handle_key)});
	put_u64(&i, (uint64_t)m->longest_lease_ns);
	put_u64(&i, (uint64_t)m->wall_unix_ms);
	/* A state without these has the digest that it has in earlier formats. */
	if (m->cache.lease_ns != 0 || m->cache.names.size != 0) {
		put_u64(&i, (uint64_t)m->cache.lease_ns);
		put_bytes(&i, m->cache.names);
	}
	put_history(&i, &m->history);
	if (m->epoch_began.n != 0)
		put_u64(&i, m->epoch_began.n);
	put_space(&i, &m->space);
	if (m->claim_clock_ms != 0)
		put_u64(&i, (uint64_t)m->claim_clock_ms);
	if (m->delay_mark_count > 0)
		put_u64(&i, delay_marks_checksum(m));
	if (m->restore_wait.until_ms != 0) {
		put_u64(&i, (uint64_t)m->restore_wait.until_ms);
		put_u64(&i, m->restore_wait.open_below);
	}
	return image_hash(&i);
}

static void put_znode(struct image *i, const struct znode *z)
{
	put_u64(i, z->children_generation);
	put_u64(i, (uint64_t)z->children_made << 32 | z->writes);
	put_u64(i, (uint64_t)z->rights_writes << 32 | (uint64_t)z->container << 1 | z->is_null);
	put_u64(i, z->rights.size > 0 ? bytes_hash(z->rights) : 0);
}

struct digest digest_of_node(const struct node *n)
{
	struct image i;

	image_begin(&i, ELEMENT_NODE);
	put_u64(&i, n->instance);
	put_u64(&i, n->parent);
	if (n->path.size <= CELL_PATH_MAX_BYTES)
		put_bytes(&i, n->path);
	else
		put_u64(&i, bytes_hash(n->path));
	put_u64(&i, n->kind);
	put_u64(&i, n->ephemeral);
	put_u64(&i, n->contents.size);
	put_u64(&i, n->checksum);
	put_u64(&i, n->contents_generation);
	put_u64(&i, n->acl_generation);
	for (int use = 0; use < CELL_ACL_NAMES; use++)
		put_bytes(&i, n->acl[use]);
	put_u64(&i, (uint64_t)n->created_unix_ms);
	put_u64(&i, (uint64_t)n->modified_unix_ms);
	if (n->deleted)
		put_u64(&i, n->deleted);
	if (n->znode != NULL)
		put_znode(&i, n->znode);
	return image_hash(&i);
}

struct digest digest_of_lock(const struct lock *l)
{
	struct image i;

	image_begin(&i, ELEMENT_LOCK);
	put_u64(&i, l->instance);
	put_u64(&i, l->mode);
	put_u64(&i, l->generation);
	put_u64(&i, l->period.n);
	put_u64(&i, (uint64_t)l->delay_ns);
	put_u64(&i, l->delay_began.n);
	put_u64(&i, l->delay_after);
	return image_hash(&i);
}

struct digest digest_of_session(const struct session *s)
{
	struct image i;

	image_begin(&i, ELEMENT_SESSION);
	put_u64(&i, s->id.n);
	put_bytes(&i, s->principal);
	put_bytes(&i, s->host);
	put_bytes(&i, s->command);
	put_u64(&i, (uint64_t)s->borrowed_bytes << 32 | s->pid);
	put_u64(&i, (uint64_t)s->lease_ns);
	put_u64(&i, s->caches);
	put_u64(&i, s->ended + 2 * (uint64_t)s->end_reason);
	put_u64(&i, (uint64_t)s->created_unix_ms);
	put_u64(&i, (uint64_t)s->mark_left_ns);
	put_u64(&i, s->mark_epoch.n);
	put_u64(&i, s->lowest_unanswered);
	if (s->within.n != 0 || s->nonce != 0)
		put_u64(&i, s->within.n);
	if (s->nonce != 0)
		put_u64(&i, s->nonce);
	if (s->end_report != 0)
		put_u64(&i, s->end_report);
	if (s->claim != NULL) {
		put_u64(&i, s->claim->instance);
		put_bytes(&i, s->claim->realm);
		put_bytes(&i, s->claim->id);
		put_u64(&i, (uint64_t)s->claim->deadline_ms);
		put_u64(&i, s->claim->collected);
	}
	if (s->guest != NULL) {
		put_u64(&i, s->guest->root);
		put_u64(&i, s->guest->visit);
		put_u64(&i, s->guest->ordinal);
		put_bytes(&i, (struct bytes){s->guest->password, GUEST_PASSWORD_BYTES});
		if (s->guest->staged.size > 0)
			put_u64(&i, bytes_hash(s->guest->staged));
	}
	return image_hash(&i);
}

struct digest digest_of_page(const struct history_page *p)
{
	struct image i;

	image_begin(&i, ELEMENT_PAGE);
	put_u64(&i, p->first);
	put_bytes(&i, p->path);
	put_u64(&i, (uint64_t)p->complete_after_unix_ms);
	put_u64(&i, bytes_hash(p->holds));
	if (p->acl_hash != 0 || p->crowd != CROWD_NONE) {
		put_u64(&i, p->acl_hash);
		put_u64(&i, p->crowd);
	}
	if (p->series != SERIES_RECENT)
		put_u64(&i, p->series);
	return image_hash(&i);
}

struct digest digest_of_keeper(uint64_t instance, struct keeper keeper)
{
	struct image i;

	image_begin(&i, ELEMENT_KEEPER);
	put_u64(&i, instance);
	put_u64(&i, keeper.session.n);
	put_u64(&i, keeper.handle.n);
	return image_hash(&i);
}

/* A party without an owner has the digest that it has in earlier formats. */
static void put_owner(struct image *i, struct bytes owner)
{
	if (owner.size > 0)
		put_bytes(i, owner);
}

struct digest digest_of_holder(uint64_t instance, const struct lock_holder *h)
{
	struct image i;

	image_begin(&i, ELEMENT_HOLDER);
	put_u64(&i, instance);
	put_u64(&i, h->session.n);
	put_u64(&i, h->handle.n);
	put_grant(&i, h->grant);
	put_u64(&i, (uint64_t)h->lock_delay_ns);
	put_u64(&i, (uint64_t)h->since_unix_ms);
	put_owner(&i, h->owner);
	return image_hash(&i);
}

struct digest digest_of_waiter(uint64_t instance, const struct lock_waiter *w)
{
	struct image i;

	image_begin(&i, w->is_absent ? ELEMENT_ABSENT_WAITER
			: w->probe   ? ELEMENT_PROBE
				     : ELEMENT_WAITER);
	put_u64(&i, instance);
	put_u64(&i, w->session.n);
	put_u64(&i, w->handle.n);
	put_u64(&i, w->ticket.n);
	put_u64(&i, w->mode);
	put_u64(&i, (uint64_t)w->lock_delay_ns);
	put_u64(&i, (uint64_t)w->wait_ns);
	put_u64(&i, (uint64_t)w->since_unix_ms);
	put_owner(&i, w->owner);
	return image_hash(&i);
}

struct digest digest_of_result(struct session_id session, const struct stored_result *stored)
{
	const struct result *r = &stored->result;
	struct image i;

	image_begin(&i, ELEMENT_RESULT);
	put_u64(&i, session.n);
	put_u64(&i, stored->number);
	put_u64(&i, stored->kind);
	put_u64(&i, r->error);
	put_u64(&i, r->revision.n);
	put_u64(&i, r->instance);
	put_u64(&i, r->generation);
	put_u64(&i, r->session.n);
	put_grant(&i, r->grant);
	put_u64(&i, r->token.n);
	put_u64(&i, r->lock_generation);
	put_u64(&i, r->ticket.n);
	put_u64(&i, r->created);
	put_u64(&i, r->kind);
	return image_hash(&i);
}

/* ---- sums ---------------------------------------------------------------------------------- */

void digest_add(struct digest *sum, struct digest element)
{
	sum->high += element.high;
	sum->low += element.low;
}

void digest_subtract(struct digest *sum, struct digest element)
{
	sum->high -= element.high;
	sum->low -= element.low;
}

bool digest_equal(struct digest a, struct digest b)
{
	return a.high == b.high && a.low == b.low;
}

static void replace(struct cell *c, struct tracked *row, struct digest hash)
{
	digest_subtract(&c->digest, row->hash);
	row->hash = hash;
	digest_add(&c->digest, hash);
}

/* ---- rows that changed --------------------------------------------------------------------- */

void meta_touch(struct cell *c)
{
	replace(c, &c->meta_row, digest_of_meta(&c->meta));
	dirty_mark(c, ROW_META, 0, &c->meta_row, 192, 0);
}

void node_touch(struct cell *c, struct node_entry *n)
{
	const struct node *node = &n->node;
	size_t row_bytes = 128 + node->path.size + node->contents.size +
			   (node->znode != NULL ? node->znode->rights.size : 0);

	replace(c, &n->row, digest_of_node(node));
	dirty_mark(c, ROW_NODE, node->instance, &n->row, row_bytes,
		   node->keeper_count * sizeof(node->keepers[0]));
}

void lock_count(struct cell *c, struct lock_entry *l)
{
	bool held = l->lock.holder_count > 0;

	c->lock_totals.held += held;
	c->lock_totals.held -= l->counted_held;
	c->lock_totals.waiters += l->lock.waiter_count;
	c->lock_totals.waiters -= l->counted_waiters;
	l->counted_held = held;
	l->counted_waiters = l->lock.waiter_count;
}

void lock_touch(struct cell *c, struct lock_entry *l)
{
	size_t list_bytes = l->lock.holder_count * sizeof(struct lock_holder) +
			    l->lock.waiter_count * sizeof(struct lock_waiter) + l->owner_bytes;

	lock_count(c, l);
	replace(c, &l->row, digest_of_lock(&l->lock));
	dirty_mark(c, ROW_LOCK, l->lock.instance, &l->row, 64, list_bytes);
}

void session_touch(struct cell *c, struct session_entry *s)
{
	const struct session *session = &s->session;
	size_t row_bytes = 128 + session->principal.size + session->host.size +
			   session->command.size +
			   (size_t)session->result_count * sizeof(struct stored_result);

	if (session->claim != NULL)
		row_bytes += session->claim->realm.size + session->claim->id.size;
	if (session->guest != NULL)
		row_bytes += session->guest->staged.size;
	replace(c, &s->row, digest_of_session(session));
	dirty_mark(c, ROW_SESSION, session->id.n, &s->row, row_bytes, 0);
}

void page_touch(struct cell *c, const struct history_page *p, struct tracked *row)
{
	replace(c, row, digest_of_page(p));
	dirty_mark(c, ROW_PAGE, p->first, row, 32 + p->path.size + p->holds.size, 0);
}

void row_forget(struct cell *c, enum row_kind kind, uint64_t key, struct tracked *row)
{
	replace(c, row, (struct digest){0});
	dirty_mark_deleted(c, kind, key, row);
}

/* ---- the whole ----------------------------------------------------------------------------- */

static void add_node(struct digest *sum, const struct node *n, struct digest hash)
{
	digest_add(sum, hash);
	if (lock_is_compact(n)) {
		const struct lock l = node_lock(n);

		digest_add(sum, digest_of_lock(&l));
	}
	for (uint32_t i = 0; i < n->keeper_count; i++)
		digest_add(sum, digest_of_keeper(n->instance, n->keepers[i]));
}

static void add_lock(struct digest *sum, const struct lock *l)
{
	digest_add(sum, digest_of_lock(l));
	for (uint32_t i = 0; i < l->holder_count; i++)
		digest_add(sum, digest_of_holder(l->instance, lock_holder_at(l, i)));
	for (uint32_t i = 0; i < l->waiter_count; i++)
		digest_add(sum, digest_of_waiter(l->instance, lock_waiter_at(l, i)));
}

static void add_session(struct digest *sum, const struct session *s)
{
	digest_add(sum, digest_of_session(s));
	for (uint32_t i = 0; i < s->result_count; i++)
		digest_add(sum, digest_of_result(s->id, &s->results[i]));
}

static struct digest sum_elements(const struct cell *c, bool sets_hashes)
{
	struct digest sum = digest_of_meta(&c->meta);
	struct node_entry *n;
	struct lock_entry *l;
	struct session_entry *s;
	const struct page_entry *p;

	for (n = node_from(c, 0); n != NULL; n = node_next(n)) {
		const struct digest hash = digest_of_node(&n->node);

		if (sets_hashes)
			n->row.hash = hash;
		add_node(&sum, &n->node, hash);
	}
	RB_FOREACH(l, lock_tree, &c->index->locks)
		add_lock(&sum, &l->lock);
	RB_FOREACH(s, session_tree, &c->index->sessions)
		add_session(&sum, &s->session);
	RB_FOREACH(s, session_tree, &c->index->claims)
		add_session(&sum, &s->session);
	for (p = page_from(c, 0); p != NULL; p = page_from(c, p->page.first + 1))
		digest_add(&sum, digest_of_page(&p->page));
	return sum;
}

struct digest digest_recompute(const struct cell *c)
{
	return sum_elements(c, false);
}

void digest_load(struct cell *c)
{
	c->digest = sum_elements(c, true);
}

struct digest cell_digest(const struct cell *c)
{
	return c->digest;
}

/* ---- comparing ----------------------------------------------------------------------------- */

void digest_remember(struct cell *c)
{
	c->ring[c->meta.revision.n % DIGEST_RING] = (struct digest_at){.revision = c->meta.revision,
								       .digest = c->digest};
}

/*
 * Compares the digest in the entry with that of this replica. Other entries may have come between
 * the state that was digested and this entry, so each replica looks up what its own digest was
 * then. If it does not remember (it started since, or the entry was long under way), it has nothing
 * to compare.
 */
enum error apply_digest(struct cell *c, const struct entry *e, struct result *r)
{
	const struct digest_at *ours = &c->ring[e->digest.revision.n % DIGEST_RING];
	struct effect *f;

	(void)r;
	if (ours->revision.n != e->digest.revision.n || ours->revision.n == 0)
		return ERROR_OK;
	if (digest_equal(ours->digest, e->digest.digest))
		return ERROR_OK;
	f = effect_add(c, EFFECT_DIGEST_DIFFERS);
	f->revision = e->digest.revision;
	return ERROR_OK;
}
