/* Monitoring tools know the gateways of one root as an ensemble. No guarantee depends on it. */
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
