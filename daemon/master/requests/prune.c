#include "master/requests/prune.h"

/* One request passes at most so many locks, and examines at most so many bytes of their paths. */
#define PASSED_MAX 1024u
#define EXAMINED_MAX_BYTES ((size_t)32 << 10)
#define DEFERRED_NS (10 * NS_PER_MS)

static bool cell_can_prune(struct master *m, const struct inbound *in)
{
	if (cell_meta(m->cell)->format >= CELL_FORMAT_PRUNE)
		return true;
	reply_error(m, in->call, in->r->kind, ERROR_UNIMPLEMENTED,
		    "this cell can delete unused nodes only after `chubby upgrade finish`");
	return false;
}

/* ---- handles -------------------------------------------------------------------------------- */

/* P1. `own` may be NULL. */
static bool is_open(struct master *m, const struct node *n, const struct open_handle *own)
{
	const struct cached_path *p = cached_path_find(&m->cache, n->path);

	return (p != NULL && p->changes > 0) ||
	       node_has_handle(&m->sessions.open, n->instance, own);
}

/* P2 */
bool prune_defers(struct master *m, const struct inbound *in, const struct node *n)
{
	const struct cached_path *p = cached_path_find(&m->cache, n->path);

	if (p == NULL || p->prunes == 0)
		return false;
	reply_with(m, in->call, false,
		   &(struct reply){.kind = in->r->kind,
				   .error = ERROR_UNAVAILABLE,
				   .message = bytes_of_text("the node is being pruned; try again"),
				   .retry_after_ns = DEFERRED_NS});
	return true;
}

/* P4: returns a session that may have handles of an earlier master; 0: there is none. Guests have
 * no handles, and gateways have them only on znodes. */
static struct session_id older_session(struct master *m)
{
	const struct session *s;

	while ((s = cell_session_after(m->cell, m->takeover.handles_known_until)) != NULL &&
	       s->id.n <= m->takeover.revision.n) {
		if (s->guest == NULL && !s->ended && !lease_find(m, s->id)->is_gateway)
			return s->id;
		m->takeover.handles_known_until = s->id;
	}
	return (struct session_id){0};
}

static bool may_have_unseen_handle(struct master *m, const struct node *n)
{
	return n->instance <= m->takeover.revision.n && older_session(m).n != 0;
}

/* ---- Prune ---------------------------------------------------------------------------------- */

static bool is_below(struct bytes path, struct bytes directory)
{
	return path.size > directory.size &&
	       memcmp(path.data, directory.data, directory.size) == 0 &&
	       (directory.size == 1 || path.data[directory.size] == '/');
}

static enum prune_verdict verdict_on(struct master *m, const struct request *r,
				     const struct node *n)
{
	static const enum prune_verdict of_use[] = {[USE_ACTIVE] = PRUNE_IN_USE,
						    [USE_DATA] = PRUNE_DATA,
						    [USE_RECIPE] = PRUNE_RECIPE,
						    [USE_OWN_ACL] = PRUNE_OWN_ACL};
	const enum node_use use = cell_node_use(m->cell, n);

	if (use != USE_NONE)
		return of_use[use];
	if (is_open(m, n, NULL))
		return PRUNE_OPEN;
	if (!r->prune.ignore_older_sessions && may_have_unseen_handle(m, n))
		return PRUNE_MAYBE_OPEN;
	return PRUNE_REMOVED;
}

/* Examines the next locks in the order of their creation. That is also the order of their rows, so
 * a batch changes few blocks of state.db. */
static struct wire_prune_batch batch_choose(struct master *m, const struct request *r,
					    struct bytes directory,
					    uint64_t ret_chosen[PRUNE_NODES_MAX])
{
	struct wire_prune_batch b = {.next = r->prune.after,
				     .until = r->prune.until != 0 ? r->prune.until
								  : cell_meta(m->cell)->revision.n};
	size_t examined_bytes = 0;

	for (uint32_t i = 0; i < PASSED_MAX && examined_bytes < EXAMINED_MAX_BYTES &&
			     b.counts[PRUNE_REMOVED] < PRUNE_NODES_MAX;
	     i++) {
		const struct node *n = cell_locked_after(m->cell, b.next);
		enum prune_verdict verdict;

		b.next = n != NULL && n->instance <= b.until ? n->instance : 0;
		if (b.next == 0)
			break;
		if (!is_below(n->path, directory))
			continue;
		examined_bytes += n->path.size;
		verdict = verdict_on(m, r, n);
		if (verdict == PRUNE_REMOVED)
			ret_chosen[b.counts[verdict]] = n->instance;
		b.counts[verdict]++;
	}
	if (b.counts[PRUNE_MAYBE_OPEN] > 0)
		b.older_session = older_session(m);
	return b;
}

static bool directory_resolve(struct master *m, struct inbound *in, struct bytes *ret_inner)
{
	const struct node *n;

	if (!path_resolve(m, in, in->r->prune.path, ret_inner))
		return false;
	n = cell_node_at(m->cell, *ret_inner);
	if (n != NULL && n->kind != NODE_FILE)
		return true;
	reply_error(m, in->call, MESSAGE_PRUNE, n == NULL ? ERROR_NOT_FOUND : ERROR_NOT_DIRECTORY,
		    NULL);
	return false;
}

static void reply_with_paths(struct master *m, struct call_id call,
			     const struct wire_prune_batch *b, const uint64_t *chosen)
{
	const uint32_t count = b->counts[PRUNE_REMOVED];
	struct wire_unused_node *nodes = output_alloc(m, PRUNE_NODES_MAX * sizeof(*nodes));

	for (uint32_t i = 0; i < count; i++)
		nodes[i].path = output_path(m, cell_node(m->cell, chosen[i])->path);
	reply_with(m, call, true,
		   &(struct reply){.kind = MESSAGE_PRUNE, .prune = {*b, count, nodes}});
}

void prune_request(struct master *m, struct inbound *in)
{
	uint64_t *chosen = output_alloc(m, PRUNE_NODES_MAX * sizeof(*chosen));
	struct entry e = {.kind = ENTRY_PRUNE,
			  .prune = {.instances = chosen,
				    .unused_since = cell_meta(m->cell)->revision}};
	struct wire_prune_batch batch;
	struct bytes directory;
	struct open_call *c;

	if ((!in->r->prune.dry_run && !cell_can_prune(m, in)) ||
	    !directory_resolve(m, in, &directory))
		return;
	if (in->r->prune.znodes) {
		root_purge_request(m, in, cell_node_at(m->cell, directory));
		return;
	}
	batch = batch_choose(m, in->r, directory, chosen);
	e.prune.count = batch.counts[PRUNE_REMOVED];
	if (in->r->prune.dry_run || e.prune.count == 0) {
		reply_with_paths(m, in->call, &batch, chosen);
		return;
	}
	c = propose_for(m, in, &e);
	if (c != NULL)
		c->prune = batch;
}

void prune_applied(struct master *m, const struct moment *at, const struct open_call *c,
		   const struct result *r)
{
	struct reply out = plain_reply(m, c, r);
	uint32_t *counts = out.prune.batch.counts;

	out.prune.batch = c->prune;
	if (counts[PRUNE_REMOVED] > r->generation)
		counts[PRUNE_IN_USE] += counts[PRUNE_REMOVED] - (uint32_t)r->generation;
	counts[PRUNE_REMOVED] = (uint32_t)r->generation;
	reply_with(m, c->call, false, &out);
}

/* ---- Delete --------------------------------------------------------------------------------- */

static bool unused_handle_resolve(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	struct request plain = *r;
	bool is_resolved;

	if (r->handle.size > 0) {
		reply_error(m, in->call, r->kind, ERROR_INVALID_ARGUMENT,
			    "leave handle empty if you set handle_if_unused: an older cell would "
			    "delete the node unconditionally");
		return false;
	}
	plain.handle = r->delete_node.handle_if_unused;
	in->r = &plain;
	is_resolved = handle_of_method(m, in);
	in->r = r;
	return is_resolved;
}

void delete_unused_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	struct entry e = {
		.kind = ENTRY_NODE_DELETE,
		.session = r->session,
		.number = r->number,
		.lowest_unanswered = r->lowest_unanswered,
		.node_delete = {.expected_generation = r->delete_node.expected_generation,
				.unused_since = cell_meta(m->cell)->revision},
	};

	/* An undecided deletion may be an earlier copy of this request. */
	if (!cell_can_prune(m, in) || request_repeated(m, in) || !unused_handle_resolve(m, in) ||
	    prune_defers(m, in, in->node))
		return;
	e.node_delete.instance = in->node->instance;
	if (is_open(m, in->node, in->handle))
		reply_error(m, in->call, r->kind, ERROR_GUARD_FAILED,
			    "the node has another open handle, or is being changed");
	else if (may_have_unseen_handle(m, in->node))
		reply_error(m, in->call, r->kind, ERROR_GUARD_FAILED,
			    "a session from before the last failover may have the node open; "
			    "try again when all such sessions have ended");
	else
		propose_for(m, in, &e);
}

void delete_applied(struct master *m, const struct moment *at, const struct open_call *c,
		    const struct result *r)
{
	struct reply out = plain_reply(m, c, r);

	if (r->error == ERROR_GUARD_FAILED)
		out.message = bytes_of_text(
			"the node's lock is in use, or the node is not an empty "
			"persistent file, has its own ACL or belongs to a recipe");
	reply_with(m, c->call, false, &out);
}
