/*
 * Walks through all rows in order of (kind, key), for a snapshot or a check. dirty.c has the rows
 * that changed.
 */
#include "cell/history.h"
#include "cell/locks.h"

static bool first_node(const struct cell *c, uint64_t from, struct row *ret_row)
{
	const struct node_entry *n = node_from(c, from);

	if (n != NULL)
		*ret_row = (struct row){.kind = ROW_NODE,
					.key = n->node.instance,
					.node = &n->node};
	return n != NULL;
}

static bool first_lock(const struct cell *c, uint64_t from, struct row *ret_row)
{
	const struct node_entry *n = locked_node_from(c, from);

	if (n != NULL)
		*ret_row = (struct row){.kind = ROW_LOCK,
					.key = n->node.instance,
					.lock = lock_for_row(c, &n->node)};
	return n != NULL;
}

static bool first_session(const struct cell *c, uint64_t from, struct row *ret_row)
{
	const struct session_id after = {from > 0 ? from - 1 : 0};
	const struct session *s = cell_session_after(c, after), *claim = cell_claim_after(c, after);

	if (claim != NULL && (s == NULL || claim->id.n < s->id.n))
		s = claim;
	if (s != NULL)
		*ret_row = (struct row){.kind = ROW_SESSION, .key = s->id.n, .session = s};
	return s != NULL;
}

static bool first_page(const struct cell *c, uint64_t from, struct row *ret_row)
{
	const struct page_entry *p = page_from(c, from);

	if (p != NULL)
		*ret_row = (struct row){.kind = ROW_PAGE, .key = p->page.first, .page = &p->page};
	return p != NULL;
}

bool cell_row_after(const struct cell *c, const struct row *after, struct row *ret_row)
{
	unsigned kind = after->kind;
	uint64_t from = after->key + 1;

	if (kind == 0) {
		*ret_row = (struct row){.kind = ROW_META, .meta = &c->meta};
		return true;
	}
	/* After the last row of a kind comes the first one of the next kind. */
	if (kind == ROW_NODE && first_node(c, from, ret_row))
		return true;
	if (kind < ROW_NODE && first_node(c, 0, ret_row))
		return true;
	if (kind == ROW_LOCK && first_lock(c, from, ret_row))
		return true;
	if (kind < ROW_LOCK && first_lock(c, 0, ret_row))
		return true;
	if (kind <= ROW_SESSION && first_session(c, kind == ROW_SESSION ? from : 0, ret_row))
		return true;
	return first_page(c, kind == ROW_PAGE ? from : 0, ret_row);
}
