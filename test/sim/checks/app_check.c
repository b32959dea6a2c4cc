/* Checks what apps believe and are told, against the canon. */
#include "apps/watcher.h"

#include <string.h>

/* A minute (MASTER_IDLE_NS) by any clock, however fast. */
#define IDLE_NS (50 * NS_PER_S)

/* ---- beliefs -------------------------------------------------------------------------------- */

/* Checks that the lock is in use, or is being given back: otherwise all others wait for ever. */
static void check_forgotten(struct world *w, const struct sim_app *a, const struct cell *c,
			    uint32_t node)
{
	const struct app_handle *h = &a->handles[node];

	if (h->busy || h->acquires || h->unsure || h->gives_back || h->dead)
		return;
	if (cell_node(c, h->instance) != NULL &&
	    cell_holder(c, h->instance, session_identity(a->session), h->number) != NULL)
		sim_fail(w, "a%u holds l%u, and does not know it", a->index, node);
}

static void check_holds(struct world *w, const struct sim_app *a, const struct cell *c,
			struct session_id id)
{
	for (uint32_t node = 0; node < APP_LOCKS; node++) {
		const struct app_handle *h = &a->handles[node];
		const struct node *n;

		if (h->state == APP_OPEN && !h->hold.held)
			check_forgotten(w, a, c, node);
		if (h->state != APP_OPEN || !h->hold.held)
			continue;
		n = cell_node(c, h->instance);
		if (n == NULL || cell_holder(c, h->instance, id, h->number) == NULL)
			sim_fail(w, "a%u believes that it holds l%u, and does not", a->index, node);
		else if ((n->lock->mode == LOCK_SHARED) != (h->mode == WIRE_LOCK_SHARED))
			sim_fail(w, "a%u holds l%u in another mode than it believes", a->index,
				 node);
	}
}

static void check_ephemerals(struct world *w, const struct sim_app *a, const struct cell *c)
{
	for (uint32_t node = APP_LOCKS + APP_COUNTERS; node < APP_NODES; node++) {
		const struct app_handle *h = &a->handles[node];

		if (h->state == APP_OPEN && cell_node(c, h->instance) == NULL)
			sim_fail(w, "a%u has e%u open, which is gone", a->index,
				 sim_node_index(node));
	}
}

/* Returns whether the session is idle: the cell may end it although its lease runs, since the app
 * loses nothing. */
static bool is_idle(const struct world *w, const struct sim_app *a)
{
	for (uint32_t node = 0; node < APP_NODES; node++) {
		if (a->handles[node].state == APP_OPEN)
			return false;
	}
	if (a->watcher != NULL && a->watcher->kept != 0)
		return false;
	return w->now_ns - a->answered_ns >= IDLE_NS;
}

void sim_check_beliefs(struct world *w, const struct cell *c)
{
	if (w->apps == NULL || w->options->profile->leases_void)
		return;
	for (uint32_t i = 0; i < w->options->clients; i++) {
		const struct sim_app *a = &w->apps->apps[i];
		const struct session *s;
		struct session_id id;

		if (!sim_app_leased(w, a))
			continue;
		id = session_identity(a->session);
		s = cell_session(c, id);
		if (s == NULL && is_idle(w, a))
			continue;
		if (s == NULL || s->ended) {
			sim_fail(w, "a%u believes in session %llu, which has ended", i,
				 (unsigned long long)id.n);
			return;
		}
		check_holds(w, a, c, id);
		check_ephemerals(w, a, c);
		sim_check_kept(w, a, c);
	}
}

/* ---- answers -------------------------------------------------------------------------------- */

void sim_check_revision(struct world *w, const struct sim_app *a, uint64_t revision, uint64_t above,
			const char *what)
{
	if (revision > sim_checker_head(w->checker))
		sim_fail(w, "a%u is told of revision %llu by %s, the canon ends at %llu", a->index,
			 (unsigned long long)revision, what,
			 (unsigned long long)sim_checker_head(w->checker));
	if (revision <= above)
		sim_fail(w, "a%u: %s is answered at revision %llu; before it began %llu was known",
			 a->index, what, (unsigned long long)revision, (unsigned long long)above);
	if (revision > w->apps->floor)
		w->apps->floor = revision;
}

/* Checks a read: it tells what the counter was at its revision, and that is no older than its
 * call. */
static void check_counter(struct world *w, struct sim_app *a, const struct app_op *op,
			  const struct reply *r)
{
	uint64_t value, generation, seen = 0;

	if (op->floor > 0)
		sim_check_revision(w, a, r->revision, op->floor - 1, "a read");
	if (r->get_contents_and_stat.contents.size == sizeof(seen))
		memcpy(&seen, r->get_contents_and_stat.contents.data, sizeof(seen));
	if (!sim_checker_counter_at(w->checker, sim_node_index(op->node), r->revision, &value,
				    &generation)) {
		sim_fail(w, "a%u reads a counter before it was made", a->index);
		return;
	}
	if (seen != value || r->get_contents_and_stat.stat.contents_generation != generation)
		sim_fail(w,
			 "a%u reads %llu of generation %llu at revision %llu, where the canon has "
			 "%llu of %llu",
			 a->index, (unsigned long long)seen,
			 (unsigned long long)r->get_contents_and_stat.stat.contents_generation,
			 (unsigned long long)r->revision, (unsigned long long)value,
			 (unsigned long long)generation);
}

void sim_check_grant(struct world *w, struct sim_app *a, uint64_t floor, uint32_t node,
		     const struct wire_grant *g)
{
	struct grant grant = {.revision = {g->revision}, .index = g->index};
	struct sim_grant canon;

	sim_check_revision(w, a, g->revision, floor, "a grant");
	if (!sim_checker_grant(w->checker, &grant, &canon)) {
		sim_fail(w, "a%u is told of a grant that is not in the canon", a->index);
		return;
	}
	if (canon.session.n != session_identity(a->session).n ||
	    canon.handle.n != a->handles[node].number.n ||
	    canon.instance != a->handles[node].instance)
		sim_fail(w, "a%u is told of a grant that is another's", a->index);
	if (canon.token.n != g->fencing_token ||
	    (canon.mode == LOCK_SHARED) != (g->mode == WIRE_LOCK_SHARED))
		sim_fail(w, "a%u is told token %llu, and the canon has %llu", a->index,
			 (unsigned long long)g->fencing_token, (unsigned long long)canon.token.n);
}

/* Checks the sequencer of the app's own lock: while it believes to hold the lock, the sequencer
 * must be valid. */
static void check_valid(struct world *w, const struct sim_app *a, const struct app_op *op,
			const struct reply *r)
{
	const struct app_handle *h = &a->handles[op->node];

	if (!r->check_sequencer.valid && h->hold.held && sim_app_leased(w, a) &&
	    !w->options->profile->leases_void)
		sim_fail(w, "a%u holds l%u, and its sequencer is refused", a->index, op->node);
	if (r->check_sequencer.valid && r->check_sequencer.fencing_token != h->fencing_token)
		sim_fail(w, "a%u: its sequencer stands for another token", a->index);
}

void sim_check_alive(struct world *w, const struct sim_app *a, uint64_t floor, uint32_t node)
{
	uint64_t gone = sim_checker_gone_at(w->checker, a->handles[node].instance);

	if (gone != 0 && gone <= floor)
		sim_fail(w, "a%u: its handle on %c%u works, whose node went at %llu", a->index,
			 sim_node_letter(node), sim_node_index(node), (unsigned long long)gone);
}

void sim_check_gone(struct world *w, const struct sim_app *a, uint32_t node)
{
	if (sim_checker_gone_at(w->checker, a->handles[node].instance) == 0)
		sim_fail(w, "a%u is told that it deleted l%u, which stands", a->index, node);
}

void sim_check_reply(struct world *w, struct sim_app *a, const struct app_op *op,
		     const struct reply *r)
{
	if (op->verb != VERB_OPEN && op->verb != VERB_CLOSE && op->verb != VERB_CHECK &&
	    op->verb != VERB_MULTI)
		sim_check_alive(w, a, op->floor, op->node);
	switch (op->verb) {
	case VERB_ACQUIRE:
		if (r->acquire.grant.sequencer.size > 0)
			sim_check_grant(w, a, op->floor, op->node, &r->acquire.grant);
		break;
	case VERB_SET:
		sim_check_revision(w, a, r->revision, op->floor, "a write");
		break;
	case VERB_RELEASE:
		sim_check_revision(w, a, r->revision, op->floor, "a release");
		break;
	case VERB_GET:
		check_counter(w, a, op, r);
		break;
	case VERB_CHECK:
		check_valid(w, a, op, r);
		break;
	case VERB_DELETE:
		sim_check_revision(w, a, r->revision, op->floor, "a deletion");
		sim_check_gone(w, a, op->node);
		break;
	case VERB_MULTI:
		sim_check_multi(w, a, op, r);
		break;
	case VERB_OPEN:
	case VERB_CLOSE:
	case VERB_STAT:
	case VERB_COUNT:
		break;
	}
}

/* ---- the storage ---------------------------------------------------------------------------- */

void sim_check_storage(struct world *w, const struct app_write *write)
{
	struct sim_storage *s = &w->apps->storage[write->lock];

	if (write->token < s->token) {
		s->refused++;
		return;
	}
	if (write->token == s->token && write->session != s->session &&
	    (write->mode != WIRE_LOCK_SHARED || s->mode != WIRE_LOCK_SHARED))
		sim_fail(w, "fencing: sessions %llu and %llu write under token %llu of l%u",
			 (unsigned long long)write->session, (unsigned long long)s->session,
			 (unsigned long long)write->token, write->lock);
	s->accepted++;
	s->token = write->token;
	s->session = write->session;
	s->mode = write->mode;
}
