/*
 * Checks how long a master holds a request before it proposes it. The bound comes from what the
 * master has told clients and from the log, not from the master's own notes.
 */
#include "apps/cacher.h"
#include "gray/gray.h"

#include <string.h>

/* A tick comes late if the clock changes its rate meanwhile, or the host has much to do. */
#define SLACK_NS (100 * NS_PER_MS)
#define BUSY_SLACK_NS (500 * NS_PER_MS)
/* A change with many readers invalidates their copies in several consecutive ticks. */
#define INVALIDATED_WITHIN_NS (10 * NS_PER_MS)

static bool creation_may_wait(const struct cell *c, struct bytes path)
{
	const struct bytes names = cell_meta(c)->cache.names;
	const struct bytes inner = {path.data + strlen(CACHER_CELL),
				    path.size - strlen(CACHER_CELL)};
	uint32_t bit = cached_names_bit(path_directory(inner));

	return cell_node_at(c, inner) != NULL ||
	       (names.size > 0 && (names.data[bit / 8] >> bit % 8 & 1) != 0);
}

static bool op_may_wait(const struct cell *c, const struct wire_multi_op *op)
{
	if (op->kind == MULTI_CREATE || op->kind >= WIRE_MULTI_CREATE_NUMBERED)
		return creation_may_wait(c, op->path);
	return op->kind == MULTI_WRITE || op->kind == MULTI_DELETE;
}

static bool may_wait(const struct cell *c, const struct request *r)
{
	for (uint32_t i = 0; r->kind == MESSAGE_MULTI && i < r->multi.count; i++) {
		if (op_may_wait(c, &r->multi.ops[i]))
			return true;
	}
	if (r->kind == MESSAGE_OPEN)
		return creation_may_wait(c, r->open.path);
	return r->kind == MESSAGE_SET_CONTENTS || r->kind == MESSAGE_SET_ACL ||
	       r->kind == MESSAGE_DELETE;
}

static int64_t later(int64_t a_ns, int64_t b_ns)
{
	return a_ns > b_ns ? a_ns : b_ns;
}

void sim_waits_request(struct host *h, struct sim_waits *k, uint32_t app, const struct request *r)
{
	const struct world *w = h->world;
	int64_t due_ns;

	/* Among thousands of visitors a request also waits for its session to be taken over. */
	if (r->number == 0 || w->apps->count > w->options->clients || app >= w->options->clients)
		return;
	/* The large writes of a burst also wait for room in the log. */
	if (sim_is_gray_app(w, app) && app == GRAY_NEIGHBOUR)
		return;
	due_ns = later(sim_host_now(h), k->apps[app].due_ns);
	if (may_wait(h->cell, r)) {
		due_ns = later(due_ns, later(k->leases_until_ns, k->former_until_ns));
		k->apps[app].change_true_ns = w->now_ns;
	}
	k->apps[app].due_ns = due_ns;
	k->apps[app].requests[r->number % WAITS_OF_APP] = (struct sim_wait){
		sim_host_serves(h) ? r->session.n : 0, r->number, w->now_ns, due_ns};
}

/* A reader whose copy is not invalidated yet can still extend its lease, and the change must wait
 * for that lease too. */
static void lease_given(const struct world *w, struct sim_waits *k, int64_t until_ns)
{
	k->leases_until_ns = later(k->leases_until_ns, until_ns);
	for (uint32_t i = 0; i < w->options->clients; i++) {
		if (w->now_ns - k->apps[i].change_true_ns > INVALIDATED_WITHIN_NS)
			continue;
		k->apps[i].due_ns = later(k->apps[i].due_ns, until_ns);
		for (uint32_t j = 0; j < WAITS_OF_APP; j++) {
			struct sim_wait *r = &k->apps[i].requests[j];

			if (r->arrived_true_ns >= k->apps[i].change_true_ns)
				r->due_ns = later(r->due_ns, until_ns);
		}
	}
}

static void proposed(struct host *h, struct sim_waits *k, const struct entry *e)
{
	struct world *w = h->world;

	for (uint32_t i = 0; e->number != 0 && i < w->options->clients; i++) {
		const struct sim_wait *r = &k->apps[i].requests[e->number % WAITS_OF_APP];
		int64_t late_ns = sim_host_now(h) - r->due_ns;

		/* After a pause a request shares its turn with KeepAlives, and may wait for leases
		 * that this check sees only in the output of that turn. */
		if (r->session != e->session.n || r->number != e->number ||
		    h->resumed_ns >= r->arrived_true_ns)
			continue;
		w->apps->cache_waits += w->now_ns > r->arrived_true_ns && h->work.slowness == 0;
		if (late_ns > (h->work.slowness > 0 ? BUSY_SLACK_NS : SLACK_NS))
			sim_fail_bound(
				w,
				"cache: r%u holds request %llu of a%u for %lld ms longer than any "
				"cache lease explains",
				h->id.n, (unsigned long long)e->number, i,
				(long long)(late_ns / NS_PER_MS));
	}
}

void sim_waits_output(struct host *h, struct sim_waits *k, const struct engine_output *out)
{
	const struct entry *applied = out->applied.slot.n != 0 ? out->applied.entry : NULL;

	if (applied != NULL && applied->kind == ENTRY_EPOCH) {
		memset(k, 0, sizeof(*k));
		k->former_until_ns = sim_host_now(h) + cell_meta(h->cell)->cache.lease_ns;
	}
	for (uint32_t i = 0; i < out->answer_count; i++) {
		const struct reply *r = out->answers[i].reply;

		/* A master without its own lease withholds an answer, and counts it as given. */
		if (r->kind == MESSAGE_KEEP_ALIVE && r->error == ERROR_NOT_MASTER)
			k->leases_until_ns = sim_host_now(h) + h->world->cache_terms_ns[h->index];
		if (r->kind != MESSAGE_KEEP_ALIVE || r->error != ERROR_OK)
			continue;
		if (r->keep_alive.cache_ns > h->world->cache_terms_ns[h->index])
			sim_fail(h->world, "cache: r%u gives a cache lease beyond its term",
				 h->id.n);
		lease_given(h->world, k, sim_host_now(h) + r->keep_alive.cache_ns);
	}
	for (uint32_t i = 0; i < out->proposal_count; i++)
		proposed(h, k, &out->proposals[i]);
}
