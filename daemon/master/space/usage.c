/* Answers Usage. The cell keeps a total for each directory, so no request walks a subtree. */
#include "master/master_internal.h"

#define PAGE_MAX 256u
#define VISITED_MAX 4096u /* children that one request looks at */

/* `n` is NULL for a quota whose directory has been deleted. */
static struct wire_usage usage_of(struct master *m, struct bytes path, const struct node *n)
{
	const struct directory_quota *q = cell_quota(m->cell, path);
	const struct space_use below = cell_use_below(m->cell, n);

	return (struct wire_usage){
		.path = output_path(m, n != NULL ? output_alias(m, path, n->instance) : path),
		.own_bytes = n != NULL ? cell_node_charge(n) : 0,
		.bytes = below.bytes,
		.nodes = below.nodes,
		.quota_bytes = q != NULL ? q->limit.bytes : 0,
		.quota_nodes = q != NULL ? q->limit.nodes : 0,
	};
}

static void add_cell(struct master *m, struct reply *out)
{
	const struct space_meta *meta = &cell_meta(m->cell)->space;
	const struct cell_space space = cell_space(m->cell);
	struct wire_usage *entries = output_alloc(m, meta->quota_count * sizeof(*entries));

	for (uint32_t i = 0; i < meta->quota_count; i++)
		entries[i] = usage_of(m, meta->quotas[i].path,
				      cell_node_at(m->cell, meta->quotas[i].path));
	out->usage.entries = entries;
	out->usage.count = meta->quota_count;
	out->usage.capacity_bytes = space.capacity_bytes;
	out->usage.derived_bytes = meta->derived_bytes;
	out->usage.reserve_bytes = space.reserve_bytes;
	out->usage.is_overridden = space.is_overridden;
	out->usage.node_bytes = space.node_bytes;
	out->usage.session_bytes = space.session_bytes;
	out->usage.history_bytes = space.history_bytes;
}

struct viewer {
	struct read_check check;
	bool is_operator; /* sets quotas, and therefore sees the totals of all directories */
};

static bool is_directory(const struct node *n)
{
	return n->kind == NODE_DIRECTORY || n->child_count > 0 || node_is_znode_root(n);
}

static bool may_see(struct master *m, struct viewer *v, const struct node *n)
{
	return (v->is_operator && is_directory(n)) || read_check_allows(m, &v->check, n);
}

static void add_children(struct master *m, const struct request *r, struct viewer *v,
			 const struct node *parent, struct reply *out)
{
	const bool with_files = r->usage.files && read_check_allows(m, &v->check, parent);
	const uint64_t work_end = rights_work(m) + RIGHTS_WORK_MAX;
	struct wire_usage *entries = output_alloc(m, PAGE_MAX * sizeof(*entries));
	const struct node *n = cell_child_after(m->cell, parent->instance, r->usage.after);

	out->usage.entries = entries;
	for (uint32_t visited = 1; n != NULL; n = znode_child_after(parent, n), visited++) {
		if (with_files || is_directory(n)) {
			if (may_see(m, v, n))
				entries[out->usage.count++] = usage_of(m, n->path, n);
			else
				out->usage.hidden++;
		}
		if (visited == VISITED_MAX || out->usage.count == PAGE_MAX ||
		    rights_work(m) >= work_end) {
			out->usage.next = output_copy(m, output_abbreviated(m, node_name(n),
									    WIRE_NAME_MAX_BYTES));
			return;
		}
	}
}

/* Returns false if it has answered the call. */
static bool add_node(struct master *m, struct inbound *in, struct reply *out)
{
	const struct request *r = in->r;
	const struct access access = access_of(m);
	struct viewer v = {.check.principal = r->principal,
			   .is_operator = access_role(&access, r->principal, NULL) >= ROLE_OPERATE};
	const struct node *n;
	struct bytes path;

	if (!path_resolve_shown(m, in, r->usage.path, &path))
		return false;
	n = cell_node_nearest(m->cell, path);
	if (!may_see(m, &v, n)) {
		reply_error(m, in->call, r->kind, ERROR_PERMISSION_DENIED,
			    "to see the usage of a node, you need the right to read it");
		return false;
	}
	if (n->path.size != path.size)
		n = NULL;
	if (n == NULL && cell_quota(m->cell, path) == NULL) {
		reply_error(m, in->call, r->kind, ERROR_NOT_FOUND, NULL);
		return false;
	}
	out->usage.node = usage_of(m, path, n);
	if (n != NULL && r->usage.children)
		add_children(m, r, &v, n, out);
	return true;
}

void usage_request(struct master *m, struct inbound *in)
{
	struct reply out = {.kind = MESSAGE_USAGE, .revision = cell_meta(m->cell)->revision.n};

	if (in->r->usage.path.size == 0)
		add_cell(m, &out);
	else if (!add_node(m, in, &out))
		return;
	reply_with(m, in->call, true, &out);
}
