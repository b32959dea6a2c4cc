/*
 * Roots of znodes as operators see them: their gateways, their size, and their removal.
 *
 * Monitoring tools know the gateways of one root as an ensemble. No guarantee depends on it.
 */
#include "master/master_internal.h"

/* A gateway that was killed loses its stream long before its session expires. */
static bool serves(const struct lease *l, const struct node *root)
{
	return l->gateway_root == root->instance && l->stream.n != 0;
}

void ensemble_join(struct master *m, struct lease *l, const struct node *root)
{
	l->gateway_root = root->instance;
	if (l->is_gateway)
		return;
	for (const struct lease *g = m->sessions.gateways; g != NULL; g = g->next_gateway) {
		if (serves(g, root))
			push_to(m, g->stream, &(struct reply){.kind = MESSAGE_RENEW});
	}
	l->is_gateway = true;
	LL_PREPEND2(m->sessions.gateways, l, next_gateway);
	m->sessions.gateway_count++;
}

void ensemble_leave(struct master *m, struct lease *l)
{
	LL_DELETE2(m->sessions.gateways, l, next_gateway);
	m->sessions.gateway_count--;
}

struct wire_ensemble ensemble_of(const struct master *m, const struct node *root, uint64_t session)
{
	const struct space_use below = cell_use_below(m->cell, root);
	struct wire_ensemble e = {.guest_count = root->znode->guest_count,
				  .ephemeral_count = root->znode->ephemeral_count,
				  .root_nodes = 1 + below.nodes,
				  .root_bytes = cell_node_charge(root) + below.bytes};

	for (const struct lease *g = m->sessions.gateways; g != NULL; g = g->next_gateway) {
		e.gateway_count += serves(g, root);
		e.gateway_rank += serves(g, root) && g->session < session;
	}
	return e;
}

uint32_t master_znode_roots(const struct master *m, struct bytes principal,
			    struct wire_znode_root ret_roots[WIRE_ZNODE_ROOTS_MAX])
{
	const struct node *n = cell_znode_root_after(m->cell, 0);
	uint32_t count = 0;

	if (n == NULL || !may_look(m, principal))
		return 0;
	while (n != NULL && count < WIRE_ZNODE_ROOTS_MAX) {
		ret_roots[count++] = (struct wire_znode_root){
			.path = n->path,
			.guest_count = n->znode->guest_count,
			.gateway_count = ensemble_of(m, n, 0).gateway_count,
			.is_open = n->acl[ACL_READ].size == 0 || n->acl[ACL_WRITE].size == 0 ||
				   n->acl[ACL_CHANGE].size == 0,
		};
		n = cell_znode_root_after(m->cell, n->instance);
	}
	return count;
}

static enum error purge_refusal(const struct master *m, const struct request *r,
				const struct node *root, const char **ret_why)
{
	const struct access access = access_of(m);

	*ret_why = only_gateways;
	if (!node_is_znode_root(root))
		return ERROR_WRONG_KIND;
	*ret_why = "the removal of znodes has no dry run";
	if (r->prune.dry_run)
		return ERROR_INVALID_ARGUMENT;
	*ret_why = "removing a root of znodes needs the role administer";
	if (access_role(&access, r->principal, NULL) < ROLE_ADMINISTER)
		return ERROR_PERMISSION_DENIED;
	*ret_why = "stop the gateways of this root first";
	if (ensemble_of(m, root, 0).gateway_count > 0)
		return ERROR_BUSY;
	*ret_why = "wait until the ZooKeeper sessions of this root have expired";
	return root->znode->guest_count > 0 ? ERROR_BUSY : ERROR_OK;
}

void root_purge_request(struct master *m, struct inbound *in, const struct node *root)
{
	struct entry e = {.kind = ENTRY_PRUNE, .prune.znode_root = root->instance};
	const char *why = NULL;
	const enum error error = purge_refusal(m, in->r, root, &why);
	struct open_call *c;

	if (error != ERROR_OK) {
		reply_error(m, in->call, MESSAGE_PRUNE, error, why);
		return;
	}
	c = propose_for(m, in, &e);
	if (c != NULL)
		c->prune = (struct wire_prune_batch){0};
}
