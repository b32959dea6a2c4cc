/* Chooses what an app's next call asks, and applies what the answer tells it. */
#include "apps/guarded_writes.h"

#include <stdio.h>
#include <string.h>

char sim_node_letter(uint32_t node)
{
	return node < APP_LOCKS ? 'l' : node < APP_LOCKS + APP_COUNTERS ? 'c' : 'e';
}

uint32_t sim_node_index(uint32_t node)
{
	return node < APP_LOCKS                  ? node
	       : node < APP_LOCKS + APP_COUNTERS ? node - APP_LOCKS
						 : node - APP_LOCKS - APP_COUNTERS;
}

/* ---- asking --------------------------------------------------------------------------------- */

struct app_op *sim_app_op(struct sim_app *a, uint32_t node, enum app_verb verb,
			  enum message_kind kind)
{
	struct app_handle *h = &a->handles[node];

	for (uint32_t i = 0; i < APP_OPS_MAX; i++) {
		struct app_op *op = &a->ops[i];

		if (op->used)
			continue;
		memset(op, 0, sizeof(*op));
		op->used = true;
		op->verb = verb;
		op->node = node;
		op->request.kind = kind;
		op->request.handle = (struct bytes){h->token, h->token_size};
		op->asked = hold_look(&h->hold);
		h->busy = true;
		return op;
	}
	return NULL;
}

static struct app_op *ask_open(struct sim_app *a, uint32_t node)
{
	struct app_handle *h = &a->handles[node];
	struct app_op *op;

	h->token_size = 0;
	h->closed_behind = 0;
	h->sequencer_size = 0;
	h->number.n = a->last_handle + 1;
	op = sim_app_op(a, node, VERB_OPEN, MESSAGE_OPEN);
	if (op == NULL)
		return NULL;
	a->last_handle++;
	h->state = APP_OPENING;
	snprintf(op->path, sizeof(op->path), "/ls/sim/%c%u", sim_node_letter(node),
		 sim_node_index(node));
	op->request.open.path = bytes_of_text(op->path);
	op->request.open.handle_number = h->number;
	op->request.open.read = op->request.open.write = true;
	op->request.open.create = WIRE_CREATE_MAY;
	op->request.open.ephemeral = sim_node_letter(node) == 'e';
	if (sim_node_letter(node) == 'c')
		op->request.open.contents = (struct bytes){op->contents, sizeof(op->contents)};
	return op;
}

static struct app_op *ask_close(struct sim_app *a, uint32_t node)
{
	struct app_handle *h = &a->handles[node];
	struct app_op *op = sim_app_op(a, node, VERB_CLOSE, MESSAGE_CLOSE);

	if (op == NULL)
		return NULL;
	h->state = APP_CLOSING;
	op->asked = hold_leave(&h->hold);
	h->acquires = false;
	return op;
}

static struct app_op *ask_acquire(struct world *w, struct sim_app *a, uint32_t node)
{
	struct app_op *op = sim_app_op(a, node, VERB_ACQUIRE, MESSAGE_ACQUIRE);

	if (op == NULL)
		return NULL;
	op->request.acquire.mode = rng_chance(&w->client_rng, 400000) ? WIRE_LOCK_SHARED
								      : WIRE_LOCK_EXCLUSIVE;
	op->request.acquire.try_only = rng_chance(&w->client_rng, 150000);
	op->request.acquire.owner = bytes_of_text(op->request.acquire.try_only ? "" : "an owner");
	op->request.acquire.lock_delay_ns = rng_between(&w->client_rng, 0, 2) * NS_PER_S;
	op->request.acquire.refuse_deadlock = op->request.acquire.lock_delay_ns == NS_PER_S &&
					      !w->options->old_cell;
	a->handles[node].acquires = true;
	return op;
}

static struct app_op *ask_release(struct sim_app *a, uint32_t node)
{
	struct app_op *op = sim_app_op(a, node, VERB_RELEASE, MESSAGE_RELEASE);

	if (op != NULL)
		op->asked = hold_leave(&a->handles[node].hold);
	return op;
}

/* Deletes a lock: the app's own, another app's, or one that others wait for. */
static struct app_op *ask_delete(struct sim_app *a, uint32_t node)
{
	struct app_op *op = sim_app_op(a, node, VERB_DELETE, MESSAGE_DELETE);

	if (op != NULL)
		op->asked = hold_leave(&a->handles[node].hold);
	return op;
}

static struct app_op *ask_check(struct sim_app *a, uint32_t node)
{
	const struct app_handle *h = &a->handles[node];
	struct app_op *op = sim_app_op(a, node, VERB_CHECK, MESSAGE_CHECK_SEQUENCER);

	if (op == NULL)
		return NULL;
	memcpy(op->sequencer, h->sequencer, h->sequencer_size);
	op->request.handle.size = 0;
	op->request.check_sequencer.sequencer = (struct bytes){op->sequencer, h->sequencer_size};
	return op;
}

/* Writes to the storage under the lock; the write may be on its way for much longer than the lock
 * is held. */
static void write_to_storage(struct world *w, struct sim_app *a, uint32_t node)
{
	const struct app_handle *h = &a->handles[node];
	struct app_write write = {
		.lock = sim_node_index(node),
		.token = h->fencing_token,
		.session = session_identity(a->session).n,
		.mode = h->mode,
	};

	sim_push(w, &(struct sim_event){.at_ns = w->now_ns +
						 rng_between(&w->client_rng, 0, 10 * NS_PER_S),
					.kind = EVENT_STORAGE,
					.target = a->index,
					.payload = mem_dup(&write, sizeof(write))});
}

static struct app_op *choose_lock(struct world *w, struct sim_app *a, uint32_t node)
{
	struct rng *rng = &w->client_rng;
	struct app_handle *h = &a->handles[node];

	if (sim_winding_down(w) || (h->dead && rng_chance(rng, 700000)))
		return ask_close(a, node);
	if (h->unsure)
		return rng_chance(rng, 600000) ? ask_release(a, node) : ask_close(a, node);
	if (rng_chance(rng, w->options->profile->delete_ppm))
		return ask_delete(a, node);
	if (h->hold.held) {
		uint64_t draw = rng_below(rng, 10);

		if (draw < 4) {
			if (sim_app_leased(w, a))
				write_to_storage(w, a, node);
			return NULL;
		}
		if (draw < 5)
			return ask_check(a, node);
		return draw < 9 ? ask_release(a, node) : ask_close(a, node);
	}
	switch (rng_below(rng, 20)) {
	case 0:
		return ask_close(a, node);
	case 1:
		/* Checks the sequencer of a hold that is over. */
		if (h->sequencer_size > 0)
			return ask_check(a, node);
		return ask_acquire(w, a, node);
	default:
		return ask_acquire(w, a, node);
	}
}

struct app_op *sim_app_count(struct sim_app *a, uint32_t node)
{
	struct app_handle *h = &a->handles[node];
	struct app_op *op;

	if (h->dead)
		return ask_close(a, node);
	if (!h->counter_read)
		return sim_app_op(a, node, VERB_GET, MESSAGE_GET_CONTENTS_AND_STAT);
	op = sim_app_op(a, node, VERB_SET, MESSAGE_SET_CONTENTS);
	if (op == NULL)
		return NULL;
	h->counter_read = false;
	h->counter_value++;
	memcpy(op->contents, &h->counter_value, sizeof(op->contents));
	op->request.set_contents.contents = (struct bytes){op->contents, sizeof(op->contents)};
	op->request.set_contents.expected_generation = h->counter_generation;
	return op;
}

/* Chooses a node, most often a lock. There are enough ephemerals that most have one keeper or
 * none. */
static uint32_t choose_node(struct world *w)
{
	uint64_t draw = rng_below(&w->client_rng, 10);

	if (draw < 5)
		return (uint32_t)rng_below(&w->client_rng, APP_LOCKS);
	if (draw < 7)
		return APP_LOCKS + (uint32_t)rng_below(&w->client_rng, APP_COUNTERS);
	return APP_LOCKS + APP_COUNTERS + (uint32_t)rng_below(&w->client_rng, APP_EPHEMERALS);
}

struct app_op *sim_app_choose(struct world *w, struct sim_app *a)
{
	struct app_handle *h;
	struct app_op *op;
	uint32_t node;

	if (sim_winding_down(w)) {
		/* Closes what is open, the locks first. */
		for (node = 0; node < APP_NODES; node++)
			if (a->handles[node].state == APP_OPEN && !a->handles[node].busy)
				return ask_close(a, node);
		return NULL;
	}
	op = sim_guarded_choose(w, a);
	if (op != NULL)
		return op;
	if (rng_chance(&w->client_rng, w->options->profile->multi_ppm)) {
		op = sim_app_multi(w, a);
		if (op != NULL)
			return op;
	}
	node = choose_node(w);
	h = &a->handles[node];
	if (h->busy)
		return NULL;
	if (h->state == APP_CLOSED)
		return ask_open(a, node);
	CHECK(h->state == APP_OPEN);
	switch (sim_node_letter(node)) {
	case 'l':
		return choose_lock(w, a, node);
	case 'c':
		return sim_app_count(a, node);
	default:
		return h->dead || rng_chance(&w->client_rng, 600000)
			       ? ask_close(a, node)
			       : sim_app_op(a, node, VERB_STAT, MESSAGE_GET_STAT);
	}
}

struct app_op *sim_app_ask(struct sim_app *a, uint32_t node, enum app_verb verb)
{
	switch (verb) {
	case VERB_OPEN:
		return ask_open(a, node);
	case VERB_CLOSE:
		return ask_close(a, node);
	case VERB_ACQUIRE:
		return sim_app_op(a, node, verb, MESSAGE_ACQUIRE);
	case VERB_RELEASE:
		return ask_release(a, node);
	case VERB_DELETE:
		return ask_delete(a, node);
	case VERB_CHECK:
		return ask_check(a, node);
	case VERB_GET:
		return sim_app_op(a, node, verb, MESSAGE_GET_CONTENTS_AND_STAT);
	case VERB_SET:
		return sim_app_op(a, node, verb, MESSAGE_SET_CONTENTS);
	case VERB_STAT:
		return sim_app_op(a, node, verb, MESSAGE_GET_STAT);
	default:
		return NULL;
	}
}

bool sim_app_holds(const struct sim_app *a, uint32_t node)
{
	return a->handles[node].state == APP_OPEN && a->handles[node].hold.held;
}

/* ---- answers -------------------------------------------------------------------------------- */

static void opened(struct world *w, struct app_handle *h, const struct reply *r)
{
	const uint64_t count = h->hold.count;

	if (r->error != ERROR_OK) {
		h->state = APP_CLOSED;
		return;
	}
	if (r->open.handle.size > sizeof(h->token)) {
		sim_fail(w, "a handle is longer than handles are");
		return;
	}
	h->state = APP_OPEN;
	h->token_size = r->open.handle.size;
	memcpy(h->token, r->open.handle.data, h->token_size);
	h->instance = r->open.stat.instance;
	h->hold = (struct hold){.count = count};
	h->dead = h->unsure = h->gives_back = h->acquires = h->counter_read = false;
}

void sim_app_granted(struct world *w, struct sim_app *a, struct app_handle *h,
		     struct hold_mark asked, const struct wire_grant *g)
{
	if (g->sequencer.size > sizeof(h->sequencer)) {
		sim_fail(w, "a%u: a sequencer is longer than sequencers are", a->index);
		return;
	}
	w->apps->granted++;
	h->gives_back = false;
	h->sequencer_size = g->sequencer.size;
	/* A repeated answer about a grant that is gone by now names no lock, and is no grant. */
	if (g->sequencer.size == 0 || !hold_begin(&h->hold, asked))
		return;
	h->mode = g->mode;
	h->fencing_token = g->fencing_token;
	memcpy(h->sequencer, g->sequencer.data, g->sequencer.size);
	sim_guard_remember(w, a, (uint32_t)(h - a->handles), g);
}

/* Handles the answer to a call that may have ended the hold. */
static void left(struct app_handle *h, struct app_op *op, const struct reply *r)
{
	enum hold_fate fate = hold_fate(&op->request, op->request.handle, r->error, -1);

	hold_answered(&h->hold, &op->asked, fate);
	switch (fate) {
	case HOLD_STANDS:
		break;
	case HOLD_MISSED:
	case HOLD_OVER:
		h->unsure = h->gives_back = false;
		break;
	case HOLD_UNSURE:
		h->unsure = h->unsure || op->asked.held;
		break;
	}
}

static void deleted(struct app_handle *h, struct app_op *op, const struct reply *r)
{
	left(h, op, r);
	h->dead = h->dead || r->error == ERROR_OK;
}

static void counter_read(struct app_handle *h, const struct reply *r)
{
	if (r->error != ERROR_OK)
		return;
	h->counter_read = true;
	h->counter_generation = r->get_contents_and_stat.stat.contents_generation;
	if (r->get_contents_and_stat.contents.size == sizeof(h->counter_value))
		memcpy(&h->counter_value, r->get_contents_and_stat.contents.data,
		       sizeof(h->counter_value));
}

bool sim_is_unexpected(enum error e)
{
	switch (e) {
	case ERROR_NOT_MASTER:
	case ERROR_EPOCH_CHANGED:
	case ERROR_REQUEST_OUT_OF_WINDOW:
	case ERROR_INVALID_ARGUMENT:
	case ERROR_INVALID_PATH:
	case ERROR_WRONG_CELL:
	case ERROR_WRONG_KIND:
	case ERROR_MALFORMED:
	case ERROR_INTERNAL:
	case ERROR_ALREADY_HELD:
		return true;
	default:
		return false;
	}
}

bool sim_handle_is_dead(enum error e)
{
	return e == ERROR_HANDLE_STALE || e == ERROR_HANDLE_CLOSED || e == ERROR_HANDLE_INVALID ||
	       e == ERROR_NOT_FOUND;
}

/* Checks a dead handle: a lock may be deleted by any app, nothing deletes a counter, and an
 * ephemeral lives as long as it is open. */
void sim_app_dead(struct world *w, struct sim_app *a, uint32_t node, enum error e)
{
	struct app_handle *h = &a->handles[node];
	struct hold_mark gone;

	if (sim_app_leased(w, a) && !w->options->profile->leases_void &&
	    sim_checker_gone_at(w->checker, h->instance) == 0)
		sim_fail(w, "a%u: its handle on %c%u is dead, and its node stands: %s", a->index,
			 sim_node_letter(node), sim_node_index(node), error_name(e));
	if (h->hold.held && sim_app_leased(w, a) && !w->options->profile->leases_void)
		sim_fail(w, "a%u holds l%u, which has been deleted", a->index, node);
	h->dead = true;
	h->unsure = false;
	gone = hold_leave(&h->hold);
	hold_answered(&h->hold, &gone, HOLD_OVER);
}

static void refused(struct world *w, struct sim_app *a, const struct app_op *op, enum error e)
{
	const struct app_handle *h = &a->handles[op->node];

	if (w->options->profile->leases_void)
		return;
	if (sim_is_unexpected(e) || (e == ERROR_NOT_HELD && op->verb == VERB_RELEASE && !h->unsure))
		sim_fail(w, "a%u: verb %d on %c%u is refused: %s", a->index, (int)op->verb,
			 sim_node_letter(op->node), sim_node_index(op->node), error_name(e));
}

void sim_app_done(struct world *w, struct sim_app *a, struct app_op *op, const struct reply *r)
{
	struct app_handle *h = &a->handles[op->node];

	sim_trace(w, "a%u: verb %d on %c%u answered: %s", a->index, (int)op->verb,
		  sim_node_letter(op->node), sim_node_index(op->node), error_name(r->error));
	if (op->verb == VERB_MULTI) {
		sim_app_multi_done(w, a, op, r);
		return;
	}
	h->busy = false;
	refused(w, a, op, r->error);
	switch (op->verb) {
	case VERB_OPEN:
		opened(w, h, r);
		return;
	case VERB_CLOSE:
		hold_answered(&h->hold, &op->asked, HOLD_OVER);
		h->state = APP_CLOSED;
		return;
	case VERB_ACQUIRE:
		h->acquires = false;
		h->gives_back = h->gives_back || r->error != ERROR_OK;
		hold_answered(&h->hold, &op->asked, HOLD_STANDS);
		if (r->error == ERROR_OK && !r->acquire.grant.present)
			sim_fail(w, "a%u: an acquire succeeds without a grant", a->index);
		else if (r->error == ERROR_OK)
			sim_app_granted(w, a, h, op->asked, &r->acquire.grant);
		break;
	case VERB_GET:
		counter_read(h, r);
		break;
	case VERB_RELEASE:
		left(h, op, r);
		break;
	case VERB_DELETE:
		deleted(h, op, r);
		break;
	case VERB_CHECK:
	case VERB_SET:
	case VERB_STAT:
	case VERB_MULTI:
	case VERB_COUNT:
		break;
	}
	if (sim_handle_is_dead(r->error) && op->verb != VERB_CHECK)
		sim_app_dead(w, a, op->node, r->error);
}
