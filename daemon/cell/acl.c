/*
 * Names of ACLs. A cell has few of them, and each node has three, which are mostly inherited. So
 * each name is stored once, with a count of its uses, and so is each combination of three.
 *
 * The cell keeps names and generations only. The master judges who is on a list, and what that
 * allows, before it proposes.
 */
#include "cell/cell_internal.h"
#include "cell/nodes.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>

struct bytes acl_name_ref(struct cell *c, struct bytes name)
{
	struct acl_name key = {.name = name};
	struct acl_name *found;
	uint8_t *text;

	if (name.size == 0)
		return BYTES_NONE;
	found = RB_FIND(acl_tree, &c->index->acl_names, &key);
	if (found == NULL) {
		found = mem_zalloc(sizeof(*found) + name.size);
		text = (uint8_t *)(found + 1);
		memcpy(text, name.data, name.size);
		found->name = (struct bytes){text, name.size};
		RB_INSERT(acl_tree, &c->index->acl_names, found);
	}
	found->uses++;
	return found->name;
}

void acl_name_unref(struct cell *c, struct bytes *name)
{
	struct acl_name key = {.name = *name};
	struct acl_name *found;

	if (name->size == 0)
		return;
	found = RB_FIND(acl_tree, &c->index->acl_names, &key);
	CHECK(found != NULL && found->uses > 0);
	*name = BYTES_NONE;
	if (--found->uses > 0)
		return;
	RB_REMOVE(acl_tree, &c->index->acl_names, found);
	free(found);
}

const struct bytes acl_none[CELL_ACL_NAMES];

struct shared_acl {
	struct bytes names[CELL_ACL_NAMES]; /* first member: node.acl points to it */
	RB_ENTRY(shared_acl) link;
	uint64_t uses;
};

static int shared_acl_compare(const struct shared_acl *a, const struct shared_acl *b)
{
	int order = 0;

	for (int i = 0; i < CELL_ACL_NAMES && order == 0; i++)
		order = bytes_compare(a->names[i], b->names[i]);
	return order;
}

RB_PROTOTYPE(shared_acl_tree, shared_acl, link, shared_acl_compare)
RB_GENERATE(shared_acl_tree, shared_acl, link, shared_acl_compare)

static const struct bytes *acl_ref(struct cell *c, const struct bytes names[CELL_ACL_NAMES])
{
	struct shared_acl key, *found;

	if (names[ACL_READ].size + names[ACL_WRITE].size + names[ACL_CHANGE].size == 0)
		return acl_none;
	memcpy(key.names, names, sizeof(key.names));
	found = RB_FIND(shared_acl_tree, &c->index->shared_acls, &key);
	if (found == NULL) {
		found = mem_zalloc(sizeof(*found));
		for (int i = 0; i < CELL_ACL_NAMES; i++)
			found->names[i] = acl_name_ref(c, names[i]);
		RB_INSERT(shared_acl_tree, &c->index->shared_acls, found);
	}
	found->uses++;
	return found->names;
}

void acl_set(struct cell *c, struct node *n, const struct bytes names[CELL_ACL_NAMES])
{
	/* References are taken before the old ones are dropped: they may be the same. */
	const struct bytes *taken = acl_ref(c, names);

	acl_clear(c, n);
	n->acl = taken;
}

void acl_clear(struct cell *c, struct node *n)
{
	struct shared_acl *shared = (struct shared_acl *)(uintptr_t)n->acl;

	if (n->acl == acl_none)
		return;
	n->acl = acl_none;
	if (--shared->uses > 0)
		return;
	RB_REMOVE(shared_acl_tree, &c->index->shared_acls, shared);
	for (int i = 0; i < CELL_ACL_NAMES; i++)
		acl_name_unref(c, &shared->names[i]);
	free(shared);
}

enum error acl_check(const struct bytes names[CELL_ACL_NAMES])
{
	for (int i = 0; i < CELL_ACL_NAMES; i++)
		if (names[i].size > CELL_NAME_MAX_BYTES)
			return ERROR_TOO_LARGE;
	return ERROR_OK;
}
