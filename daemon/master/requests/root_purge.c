/* Removes the znodes below a root that is no longer used. */
#include "master/master_internal.h"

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
