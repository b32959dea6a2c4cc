/* chubby doctor: searches for open nodes below protected directories. */
#include "doctor.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/time.h"
#include "common/acl_walk.h"
#include "common/cli.h"

#define NODES_MAX 100000

const char doctor_open_nodes_advice[] =
	"run `chubby acl init` with --protect-existing on each team's directory, and `chubby acl "
	"set` on what remains open: see docs/teams.md";
const char doctor_unchecked_nodes_advice[] =
	"as an administrator, repeat each team's `chubby acl init`, which checks its whole "
	"directory: see docs/teams.md";

void doctor_open_nodes(const char *master, struct bytes cell_name, int64_t timeout_ns,
		       char **ret_open, char **ret_unchecked)
{
	const struct acl_walk_options limits = {.max_nodes = NODES_MAX, .max_ns = 2 * timeout_ns};
	char *name = bytes_to_text(cell_name), *root = mem_format("/ls/%s", name);
	struct chubby_options o = chubby_options_default();
	struct acl_walk_result r = {.is_incomplete = true};
	struct chubby *cell;

	o.servers = master;
	o.cell = name;
	o.connect_ms = o.call_ms = limits.max_ns / NS_PER_MS;
	if (chubby_connect(&o, &cell, &r.error) == CHUBBY_OK) {
		r = acl_walk(cell, root, limits);
		chubby_disconnect(cell);
	}
	*ret_open = *ret_unchecked = NULL;
	if (r.open > 0)
		*ret_open = mem_format("%" PRIu64 " %s open to every client below a protected "
				       "directory, starting with %s",
				       r.open, r.open == 1 ? "node is" : "nodes are",
				       r.examples[0]);
	if (r.is_incomplete)
		*ret_unchecked = mem_format("not all nodes were checked for missing ACLs (%" PRIu64
					    " listed): %s",
					    r.listed,
					    r.error.code != CHUBBY_OK ? r.error.message
					    : r.listed >= NODES_MAX
						    ? "the search reached its size limit"
						    : "the search needs a longer --timeout");
	acl_walk_result_release(&r);
	free(root);
	free(name);
}
