/* Copies what an entry points to, so that the entry can wait before it is proposed. */
#include "cell/entries/entries.h"

#include <string.h>

static void *block_add(struct entry_block *b, const void *data, size_t size)
{
	uint8_t *at = b->data != NULL ? b->data + b->size : NULL;

	if (at != NULL && size > 0)
		memcpy(at, data, size);
	b->size += size;
	return at;
}

static void bytes_move(struct entry_block *b, struct bytes *bytes)
{
	bytes->data = block_add(b, bytes->data, bytes->size);
}

static void acl_move(struct entry_block *b, struct bytes acl[CELL_ACL_NAMES])
{
	for (int i = 0; i < CELL_ACL_NAMES; i++)
		bytes_move(b, &acl[i]);
}

void copy_session_create(struct entry_block *b, struct entry *e)
{
	bytes_move(b, &e->session_create.principal);
	bytes_move(b, &e->session_create.host);
	bytes_move(b, &e->session_create.command);
}

void copy_node_create(struct entry_block *b, struct entry *e)
{
	bytes_move(b, &e->node_create.path);
	bytes_move(b, &e->node_create.contents);
	bytes_move(b, &e->node_create.acquire.owner);
	acl_move(b, e->node_create.acl);
}

void copy_node_write(struct entry_block *b, struct entry *e)
{
	bytes_move(b, &e->node_write.contents);
}

void copy_set_acl(struct entry_block *b, struct entry *e)
{
	acl_move(b, e->node_set_acl.acl);
}

void copy_acquire(struct entry_block *b, struct entry *e)
{
	bytes_move(b, &e->acquire.owner);
}

void copy_revoke(struct entry_block *b, struct entry *e)
{
	bytes_move(b, &e->revoke.reason);
}

void copy_multi(struct entry_block *b, struct entry *e)
{
	struct multi_op *ops = block_add(b, e->multi.ops, e->multi.count * sizeof(*ops));

	for (uint32_t i = 0; i < e->multi.count; i++) {
		struct multi_op op = e->multi.ops[i];

		bytes_move(b, &op.path);
		bytes_move(b, &op.contents);
		if (ops != NULL)
			ops[i] = op;
	}
	e->multi.ops = ops;
}

void copy_session_mark(struct entry_block *b, struct entry *e)
{
	e->session_mark.marks = block_add(b, e->session_mark.marks,
					  e->session_mark.count * sizeof(struct session_mark));
}

void copy_cache_terms(struct entry_block *b, struct entry *e)
{
	bytes_move(b, &e->cache_terms.names);
}

void copy_visit(struct entry_block *b, struct entry *e)
{
	bytes_move(b, &e->visit.password);
	bytes_move(b, &e->visit.principal);
	bytes_move(b, &e->visit.host);
	bytes_move(b, &e->visit.command);
}

void copy_change(struct entry_block *b, struct entry *e)
{
	struct znode_op *ops = block_add(b, e->change.ops, e->change.count * sizeof(*ops));

	for (uint32_t i = 0; i < e->change.count; i++) {
		struct znode_op op = e->change.ops[i];

		bytes_move(b, &op.path);
		bytes_move(b, &op.contents);
		bytes_move(b, &op.rights);
		if (ops != NULL)
			ops[i] = op;
	}
	e->change.ops = ops;
	bytes_move(b, &e->change.identities);
	bytes_move(b, &e->change.part.data);
}

void copy_quota(struct entry_block *b, struct entry *e)
{
	bytes_move(b, &e->quota.path);
}

void copy_prune(struct entry_block *b, struct entry *e)
{
	e->prune.instances = block_add(b, e->prune.instances, e->prune.count * sizeof(uint64_t));
}

void copy_claim(struct entry_block *b, struct entry *e)
{
	e->claim.absent = block_add(b, e->claim.absent, e->claim.absent_count * sizeof(uint64_t));
	bytes_move(b, &e->claim.path);
	bytes_move(b, &e->claim.principal);
	bytes_move(b, &e->claim.realm);
	bytes_move(b, &e->claim.id);
	bytes_move(b, &e->claim.host);
	bytes_move(b, &e->claim.command);
	bytes_move(b, &e->claim.owner);
}
