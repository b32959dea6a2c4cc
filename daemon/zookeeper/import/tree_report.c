#include "zookeeper/import/tree_report.h"

#include <inttypes.h>

#include "base/formats/json.h"
#include "base/os/complain.h"

#define SHOWN_PATH_MAX_BYTES 2048

static struct bytes shown(struct bytes path)
{
	path.size = path.size < SHOWN_PATH_MAX_BYTES ? path.size : SHOWN_PATH_MAX_BYTES;
	return path;
}

void tree_complain(const struct tree *t, const char *program)
{
	const struct tree_figures *f = tree_figures(t);
	size_t count;
	const struct tree_refusal *r = tree_refusals(t, &count);

	for (size_t i = 0; i < count; i++)
		complain(program, "%.*s: %s", (int)shown(r[i].path).size,
			 (const char *)r[i].path.data, r[i].message);
	if (f->refused > count)
		complain(program, "and %zu more nodes", f->refused - count);
	if (f->ephemerals > 0)
		complain(program,
			 "%zu ephemeral %s left out: clients of the source still run, or their "
			 "sessions have not expired yet",
			 f->ephemerals, f->ephemerals == 1 ? "node is" : "nodes are");
}

bool tree_json(const struct tree *t, struct buffer *b)
{
	const struct tree_figures *f = tree_figures(t);
	size_t count;
	const struct tree_refusal *r = tree_refusals(t, &count);
	bool ok = json_add(b,
			   ", \"nodes\": %zu, \"contents_bytes\": %" PRIu64
			   ", \"ephemeral_nodes\": %zu, \"zxid\": %" PRIu64
			   ", \"refused_nodes\": %zu, \"refusals\": [",
			   f->nodes, f->contents_bytes, f->ephemerals, f->zxid, f->refused);

	for (size_t i = 0; i < count; i++)
		ok = ok && json_add(b, "%s{\"path\": ", i > 0 ? ", " : "") &&
		     json_text(b, shown(r[i].path)) &&
		     json_add(b, ", \"reason\": \"%s\", \"message\": ",
			      tree_reason_name(r[i].reason)) &&
		     json_text(b, bytes_of_text(r[i].message)) && json_add(b, "}");
	return ok && json_add(b, "]");
}
