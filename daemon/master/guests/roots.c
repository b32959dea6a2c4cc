/* Lists the roots of znodes for operators. */
#include "master/master_internal.h"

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
