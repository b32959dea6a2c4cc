#include "master/calls/storage_full.h"

#include "base/units.h"
#include "master/master_internal.h"
#include "wire/path.h"

#include <inttypes.h>
#include <stdio.h>

#define TEXT_BYTES 512
#define PATH_SHOWN_BYTES 200

static const char *cleanup_advice(const struct cell *c, const struct cell_space *space)
{
	if (space->session_bytes <= space->node_bytes)
		return "delete nodes (see `chubby du`)";
	if (cell_claim_count(c) > cell_session_count(c))
		return "release claims (see `chubby locks`)";
	return "close sessions (see `chubby sessions`)";
}

static void describe_cell(const struct cell *c, char text[TEXT_BYTES])
{
	const struct cell_space space = cell_space(c);
	char used[32], capacity[32];

	size_format(space.usage_bytes, used, sizeof(used));
	size_format(space.capacity_bytes, capacity, sizeof(capacity));
	snprintf(text, TEXT_BYTES, "the cell would exceed its capacity (%s of %s used): %s, or %s",
		 used, capacity, cleanup_advice(c, &space),
		 space.is_overridden ? "raise it with `chubby capacity`"
				     : "give the replicas more memory or disk space");
}

static void describe_quota(struct master *m, const struct node *n, char text[TEXT_BYTES])
{
	static const char remedy[] =
		"delete nodes (see `chubby du`), or raise it with `chubby quota`";
	const struct directory_quota *q = n != NULL ? cell_quota(m->cell, n->path) : NULL;
	const struct space_use use = cell_use_below(m->cell, n);
	char used[32], limit[32], bytes[72] = "", nodes[64] = "";
	struct bytes path;

	/* A repeated request may be answered after its directory or its quota was removed. */
	if (q == NULL) {
		snprintf(text, TEXT_BYTES, "a directory would exceed its quota: %s", remedy);
		return;
	}
	size_format(use.bytes, used, sizeof(used));
	size_format(q->limit.bytes, limit, sizeof(limit));
	if (q->limit.bytes != 0)
		snprintf(bytes, sizeof(bytes), "%s of %s", used, limit);
	if (q->limit.nodes != 0)
		snprintf(nodes, sizeof(nodes), "%s%" PRIu64 " of %" PRIu64 " nodes",
			 q->limit.bytes != 0 ? " and " : "", use.nodes, q->limit.nodes);
	path = text_shown(output_path(m, n->path), PATH_SHOWN_BYTES);
	snprintf(text, TEXT_BYTES, "%.*s would exceed its quota (%s%s used): %s", (int)path.size,
		 (const char *)path.data, bytes, nodes, remedy);
}

void reply_storage_full(struct master *m, const struct open_call *c, const struct result *r)
{
	struct reply out = {.kind = c->kind, .error = ERROR_STORAGE_FULL};
	char text[TEXT_BYTES];

	if (r->instance == 0)
		describe_cell(m->cell, text);
	else
		describe_quota(m, cell_node(m->cell, r->instance), text);
	out.message = output_copy(m, bytes_of_text(text));
	if (c->kind == MESSAGE_MULTI) {
		out.has_failed_op = true;
		out.failed_op = (uint32_t)r->generation;
	}
	reply_with(m, c->call, false, &out);
}
