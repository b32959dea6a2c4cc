/*
 * Work that is too long for one entry (docs/design.md, 4).
 *
 * An entry with a `batch` takes about that many steps. Three kinds of work may be left over:
 *
 *   a lock      has waiters at the head of its queue that could hold it now
 *   a session   has ended, and still has holds, waits or keepers
 *   a node      is deleted, and still has waiters or keepers
 *
 * ENTRY_CONTINUE does this work, in that order: clients wait for the grants. The index here is
 * derived from the rows, so every replica continues alike, also after a restart.
 */
#include "cell/cell_internal.h"
#include "cell/locks.h"
#include "cell/nodes.h"

#include "base/check.h"

#include <stdlib.h>

struct unfinished {
	RB_ENTRY(unfinished) link;
	enum unfinished_kind kind;
	uint64_t key;
};

static int compare(const struct unfinished *a, const struct unfinished *b)
{
	if (a->kind != b->kind)
		return a->kind < b->kind ? -1 : 1;
	return a->key < b->key ? -1 : a->key > b->key;
}

RB_PROTOTYPE(unfinished_tree, unfinished, link, compare)
RB_GENERATE(unfinished_tree, unfinished, link, compare)

static struct unfinished *find(const struct cell *c, enum unfinished_kind kind, uint64_t key)
{
	struct unfinished wanted = {.kind = kind, .key = key};

	return RB_FIND(unfinished_tree, &c->index->unfinished, &wanted);
}

void unfinished_set(struct cell *c, enum unfinished_kind kind, uint64_t key, bool is_unfinished)
{
	struct unfinished *u = cell_has_unfinished(c) ? find(c, kind, key) : NULL;

	if (is_unfinished && u == NULL) {
		u = mem_zalloc(sizeof(*u));
		u->kind = kind;
		u->key = key;
		RB_INSERT(unfinished_tree, &c->index->unfinished, u);
	} else if (!is_unfinished && u != NULL) {
		RB_REMOVE(unfinished_tree, &c->index->unfinished, u);
		free(u);
	}
}

void unfinished_clear(struct cell *c)
{
	const struct unfinished *u;

	while ((u = RB_ROOT(&c->index->unfinished)) != NULL)
		unfinished_set(c, u->kind, u->key, false);
}

bool cell_has_unfinished(const struct cell *c)
{
	return !RB_EMPTY(&c->index->unfinished);
}

enum error apply_continue(struct cell *c, const struct entry *e, struct result *r)
{
	(void)e;
	(void)r;
	while (c->steps_left > 0 && cell_has_unfinished(c)) {
		const struct unfinished *u = RB_MIN(unfinished_tree, &c->index->unfinished);

		if (u->kind == UNFINISHED_LOCK)
			lock_settle(c, node_find(c, u->key));
		else if (u->kind == UNFINISHED_SESSION)
			session_end_continue(c, session_find(c, (struct session_id){u->key}));
		else
			node_delete_continue(c, node_find_also_deleted(c, u->key));
	}
	return ERROR_OK;
}

const char *unfinished_check(const struct cell *c)
{
	static const char wrong[] = "C3: the index of unfinished work does not agree with the rows";
	struct unfinished *u;
	struct session_entry *s;
	struct node_entry *n;
	int64_t unlisted = 0;

	RB_FOREACH(s, session_tree, &c->index->sessions) {
		if (s->session.ended != (find(c, UNFINISHED_SESSION, s->session.id.n) != NULL))
			return wrong;
		unlisted += s->session.ended;
	}
	for (n = node_from(c, 0); n != NULL; n = node_next(n)) {
		const bool has_grants_left = lock_has_grants_left(c, n);

		if (n->node.deleted != (find(c, UNFINISHED_NODE, n->node.instance) != NULL) ||
		    has_grants_left != (find(c, UNFINISHED_LOCK, n->node.instance) != NULL))
			return wrong;
		unlisted += n->node.deleted + has_grants_left;
	}
	RB_FOREACH(u, unfinished_tree, &c->index->unfinished)
		unlisted--;
	return unlisted == 0 ? NULL : wrong;
}
