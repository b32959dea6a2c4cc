/*
 * The table of directory quotas, in the cell's own row.
 *
 * A quota belongs to a path, not to a node. So an application cannot get rid of its quota by
 * deleting and recreating its directory, and nodes need no memory for quotas.
 */
#include "cell/nodes.h"
#include "cell/space/space.h"

#include "base/check.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

/* Returns the position of the first quota at or after the path. */
static uint32_t position_of(const struct space_meta *m, struct bytes path)
{
	uint32_t low = 0, high = m->quota_count;

	while (low < high) {
		const uint32_t middle = low + (high - low) / 2;

		if (bytes_compare(m->quotas[middle].path, path) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

const struct directory_quota *cell_quota(const struct cell *c, struct bytes path)
{
	const struct space_meta *m = &c->meta.space;
	const uint32_t at = position_of(m, path);

	return at < m->quota_count && bytes_equal(m->quotas[at].path, path) ? &m->quotas[at] : NULL;
}

const struct directory_quota *quota_with_prefix(const struct space_meta *m, struct bytes prefix)
{
	const uint32_t at = position_of(m, prefix);

	if (at == m->quota_count || m->quotas[at].path.size < prefix.size ||
	    memcmp(m->quotas[at].path.data, prefix.data, prefix.size) != 0)
		return NULL;
	return &m->quotas[at];
}

static uint64_t checksum_of(const struct directory_quota *q)
{
	const uint64_t image[] = {htole64(bytes_hash(q->path)), htole64(q->limit.bytes),
				  htole64(q->limit.nodes), htole64(q->initial.bytes),
				  htole64(q->initial.nodes)};

	return bytes_hash((struct bytes){(const uint8_t *)image, sizeof(image)});
}

static bool is_in_range(struct space_use use)
{
	return use.bytes <= CELL_SPACE_MAX && use.nodes <= CELL_SPACE_MAX;
}

static size_t path_bytes_of(const struct space_meta *m)
{
	size_t bytes = 0;

	for (uint32_t i = 0; i < m->quota_count; i++)
		bytes += m->quotas[i].path.size;
	return bytes;
}

bool space_meta_is_sound(const struct space_meta *m)
{
	for (uint32_t i = 0; i < m->quota_count; i++) {
		const struct directory_quota *q = &m->quotas[i];

		if (path_check(q->path) != ERROR_OK || !is_in_range(q->limit) ||
		    !is_in_range(q->initial) || (i > 0 && bytes_compare(q[-1].path, q->path) >= 0))
			return false;
	}
	return m->quota_count <= CELL_QUOTAS_MAX && capacity_is_sound(m->derived_bytes) &&
	       capacity_is_sound(m->override_bytes) && m->excess_bytes <= CELL_SPACE_MAX;
}

void space_meta_own(struct space_meta *m)
{
	m->quotas_checksum = 0;
	m->quotas = m->quota_count > 0 ? mem_dup(m->quotas, m->quota_count * sizeof(m->quotas[0]))
				       : NULL;
	for (uint32_t i = 0; i < m->quota_count; i++) {
		m->quotas[i].path = owned_copy(m->quotas[i].path);
		m->quotas_checksum += checksum_of(&m->quotas[i]);
	}
}

void space_meta_release(struct space_meta *m)
{
	for (uint32_t i = 0; i < m->quota_count; i++)
		owned_free(&m->quotas[i].path);
	free(m->quotas);
}

/* Returns those parts of the directory's usage that exceed the quota; the others are 0. */
static struct space_use use_if_above(const struct cell *c, const struct directory_quota *q)
{
	const struct space_use use = cell_use_below(c, cell_node_at(c, q->path));

	return (struct space_use){q->limit.bytes != 0 && use.bytes > q->limit.bytes ? use.bytes : 0,
				  q->limit.nodes != 0 && use.nodes > q->limit.nodes ? use.nodes
										    : 0};
}

static bool is_zero(struct space_use use)
{
	return use.bytes == 0 && use.nodes == 0;
}

void quotas_tend(struct cell *c)
{
	struct space_meta *m = &c->meta.space;
	struct directory_quota *q;

	if (m->quota_count == 0)
		return;
	q = &m->quotas[c->meta.revision.n % m->quota_count];
	if (is_zero(q->initial) || !is_zero(use_if_above(c, q)))
		return;
	m->quotas_checksum -= checksum_of(q);
	q->initial = (struct space_use){0};
	m->quotas_checksum += checksum_of(q);
}

static void table_remove(struct space_meta *m, uint32_t at)
{
	m->quotas_checksum -= checksum_of(&m->quotas[at]);
	owned_free(&m->quotas[at].path);
	m->quota_count--;
	memmove(m->quotas + at, m->quotas + at + 1, (m->quota_count - at) * sizeof(m->quotas[0]));
}

static void table_insert(struct space_meta *m, struct directory_quota q)
{
	const uint32_t at = position_of(m, q.path);

	m->quotas = mem_realloc_array(m->quotas, m->quota_count + 1, sizeof(q));
	memmove(m->quotas + at + 1, m->quotas + at, (m->quota_count - at) * sizeof(q));
	q.path = owned_copy(q.path);
	m->quotas[at] = q;
	m->quota_count++;
	m->quotas_checksum += checksum_of(&q);
}

static enum error new_quota_check(const struct cell *c, struct bytes path)
{
	const struct space_meta *m = &c->meta.space;
	const struct node *n = cell_node_at(c, path);

	if (n == NULL)
		return ERROR_NOT_FOUND;
	if (n->kind == NODE_FILE)
		return ERROR_NOT_DIRECTORY;
	if (m->quota_count == CELL_QUOTAS_MAX ||
	    path_bytes_of(m) + path.size > CELL_QUOTA_PATHS_MAX_BYTES)
		return ERROR_TOO_LARGE;
	return ERROR_OK;
}

enum error apply_quota(struct cell *c, const struct entry *e, struct result *r)
{
	struct space_meta *m = &c->meta.space;
	struct directory_quota q = {.path = e->quota.path};
	const struct directory_quota *old = cell_quota(c, q.path);
	enum error error;

	(void)r;
	if (c->meta.format < CELL_FORMAT_SPACE || path_check(q.path) != ERROR_OK ||
	    !is_in_range(e->quota.limit))
		return ERROR_MALFORMED;
	if (old != NULL)
		q.limit = old->limit;
	if (e->quota.has_bytes)
		q.limit.bytes = e->quota.limit.bytes;
	if (e->quota.has_nodes)
		q.limit.nodes = e->quota.limit.nodes;
	error = old == NULL && !is_zero(q.limit) ? new_quota_check(c, q.path) : ERROR_OK;
	if (error != ERROR_OK)
		return error;
	if (old != NULL)
		table_remove(m, position_of(m, q.path));
	q.initial = use_if_above(c, &q);
	if (!is_zero(q.limit))
		table_insert(m, q);
	return ERROR_OK;
}
