/* Compares a tree with the free capacity of the cell, and with each quota that would cover it. */
#include "zookeeper/import/import.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/units.h"

/* The fixed charge for a znode, which is part of the data format (docs/capacity.md). */
#define CHARGE_BYTES 512
#define REPLY_MAX_BYTES ((size_t)16 << 20)

struct need {
	uint64_t bytes, nodes;
};

struct plan {
	struct bytes root; /* inside the cell */
	struct tree *tree;
	const struct tree_node *const *nodes;
	size_t acl_bytes;
	struct need whole;
	struct wire_usage freed; /* by removing an unfinished import */
};

static bool is_at_or_below(struct bytes path, struct bytes directory)
{
	return directory.size == 0 ||
	       (path.size >= directory.size &&
		memcmp(path.data, directory.data, directory.size) == 0 &&
		(path.size == directory.size || path.data[directory.size] == '/'));
}

/* `directory` is a znode path, or empty for the root. */
static struct need need_below(const struct plan *p, struct bytes directory)
{
	struct need need = {0};

	for (size_t i = 1; i < tree_figures(p->tree)->nodes; i++) {
		const struct tree_node *n = p->nodes[i];

		if (n->path.size == directory.size || !is_at_or_below(n->path, directory))
			continue;
		need.nodes++;
		need.bytes += CHARGE_BYTES + p->root.size + n->path.size + n->contents.size +
			      n->rights.size + p->acl_bytes;
	}
	return need;
}

static uint64_t minus(uint64_t a, uint64_t b)
{
	return a > b ? a - b : 0;
}

/* These functions return NULL if the nodes fit, and otherwise a message that the caller frees. */

static char *bytes_lack(uint64_t need_bytes, uint64_t used_bytes, uint64_t limit_bytes,
			struct bytes name, const char *command)
{
	char need[32], left[32];

	if (limit_bytes == 0 || need_bytes <= minus(limit_bytes, used_bytes))
		return NULL;
	size_format(need_bytes, need, sizeof(need));
	size_format(minus(limit_bytes, used_bytes), left, sizeof(left));
	return mem_format("the nodes need %s, but %.*s has only %s free; delete data, or "
			  "raise the limit with `chubby %s`",
			  need, (int)name.size, (const char *)name.data, left, command);
}

static char *quota_lack(const struct plan *p, const struct wire_usage *q)
{
	const struct bytes path = path_in_cell(q->path);
	struct need need = p->whole, used = {0};

	if (is_at_or_below(p->root, path))
		used = (struct need){minus(q->bytes, p->freed.bytes),
				     minus(q->nodes, p->freed.nodes)};
	else if (is_at_or_below(path, p->root))
		need = need_below(p, (struct bytes){path.data + p->root.size,
						    path.size - p->root.size});
	else
		return NULL;
	if (q->quota_nodes != 0 && need.nodes > minus(q->quota_nodes, used.nodes))
		return mem_format("%" PRIu64
				  " nodes are to be created, but %.*s has room for only %" PRIu64
				  "; delete data, or raise the limit with `chubby quota`",
				  need.nodes, (int)q->path.size, (const char *)q->path.data,
				  minus(q->quota_nodes, used.nodes));
	return bytes_lack(need.bytes, used.bytes, q->quota_bytes, q->path, "quota");
}

static char *cell_lack(const struct plan *p, const struct reply *r)
{
	const uint64_t used_bytes = r->usage.node_bytes + r->usage.session_bytes +
				    r->usage.history_bytes;
	char *lack = bytes_lack(p->whole.bytes, minus(used_bytes, p->freed.bytes),
				r->usage.capacity_bytes, bytes_of_text("the cell"), "capacity");

	for (uint32_t i = 0; lack == NULL && i < r->usage.count; i++)
		lack = quota_lack(p, &r->usage.entries[i]);
	return lack;
}

enum error room_check(struct cell_link *link, const char *root, struct tree *t, size_t acl_bytes,
		      bool replaces, char **ret_trouble)
{
	struct plan p = {.root = path_in_cell(bytes_of_text(root)),
			 .tree = t,
			 .nodes = tree_nodes(t),
			 .acl_bytes = acl_bytes};
	struct request question = {.kind = MESSAGE_USAGE, .usage.path = bytes_of_text(root)};
	enum error e = ERROR_OK;
	struct reply r = {0};
	struct arena arena;
	char *lack = NULL;

	p.whole = need_below(&p, BYTES_NONE);
	arena_init(&arena, REPLY_MAX_BYTES);
	if (replaces)
		e = cell_link_ask(link, &question, &arena, &r, ret_trouble);
	p.freed = r.usage.node;
	question.usage.path = BYTES_NONE;
	if (e == ERROR_OK)
		e = cell_link_ask(link, &question, &arena, &r, ret_trouble);
	if (e == ERROR_OK)
		lack = cell_lack(&p, &r);
	arena_release(&arena);
	if (lack == NULL)
		return e;
	*ret_trouble = lack;
	return ERROR_STORAGE_FULL;
}
