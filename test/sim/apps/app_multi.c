/*
 * Several operations at once (multi): what an app asks. A multi does all or nothing, so apps also
 * ask for what must be refused.
 */
#include "full.h"

#include <stdio.h>
#include <string.h>

static bool is_usable(const struct app_handle *h)
{
	return h->state == APP_OPEN && !h->busy && !h->dead && !h->unsure;
}

/* Marks that the multi may end a hold: once, however many of its operations do. */
static struct hold_mark leave(const struct app_op *op, struct app_handle *h, uint32_t at)
{
	for (uint32_t i = 0; i < at; i++)
		if ((op->ops[i].kind == MULTI_RELEASE || op->ops[i].kind == MULTI_DELETE) &&
		    op->parts[i].node == op->parts[at].node)
			return op->parts[i].asked;
	return hold_leave(&h->hold);
}

/* Adds a guard or an operation on the node; NULL: there are enough. */
static struct wire_multi_op *part(struct sim_app *a, struct app_op *op, uint32_t node,
				  enum multi_kind kind)
{
	struct app_handle *h = &a->handles[node];
	uint32_t i = op->request.multi.count;

	if (i == APP_MULTI_MAX)
		return NULL;
	op->request.multi.count++;
	op->request.multi.ops = op->ops;
	op->parts[i].node = node;
	op->parts[i].asked = hold_look(&h->hold);
	op->ops[i] = (struct wire_multi_op){.kind = kind};
	if (kind == MULTI_CREATE || kind == MULTI_GUARD_ABSENT) {
		snprintf(op->parts[i].path, APP_PATH_BYTES, "/ls/sim/%c%u", sim_node_letter(node),
			 sim_node_index(node));
		op->ops[i].path = bytes_of_text(op->parts[i].path);
		return &op->ops[i];
	}
	h->busy = true;
	op->ops[i].handle = (struct bytes){h->token, h->token_size};
	if (kind == MULTI_RELEASE || kind == MULTI_DELETE)
		op->parts[i].asked = leave(op, h, i);
	return &op->ops[i];
}

static struct app_op *multi_new(struct sim_app *a, uint32_t node)
{
	struct app_op *op = sim_app_op(a, node, VERB_MULTI, MESSAGE_MULTI);

	if (op == NULL)
		return NULL;
	op->request.handle = BYTES_NONE;
	a->handles[op->node].busy = false; /* its parts say which handles are busy */
	return op;
}

struct app_op *sim_app_take(struct sim_app *a, const uint32_t *nodes, uint32_t count)
{
	struct app_op *op = multi_new(a, nodes[0]);

	for (uint32_t i = 0; op != NULL && i < count; i++) {
		struct wire_multi_op *p = part(a, op, nodes[i], MULTI_ACQUIRE);

		if (p != NULL)
			p->mode = WIRE_LOCK_EXCLUSIVE;
	}
	return op;
}

static void acquire(struct world *w, struct sim_app *a, struct app_op *op, uint32_t node)
{
	struct wire_multi_op *p = part(a, op, node, MULTI_ACQUIRE);

	if (p != NULL)
		p->mode = rng_chance(&w->client_rng, 400000) ? WIRE_LOCK_SHARED
							     : WIRE_LOCK_EXCLUSIVE;
}

/* Adds one to the counter, if no other app was faster. */
static void count_up(struct sim_app *a, struct app_op *op, uint32_t node)
{
	struct app_handle *h = &a->handles[node];
	struct wire_multi_op *p = part(a, op, node, MULTI_WRITE);
	struct app_part *own;

	if (p == NULL)
		return;
	own = &op->parts[p - op->ops];
	h->counter_read = false;
	h->counter_value++;
	memcpy(own->contents, &h->counter_value, sizeof(own->contents));
	p->contents = (struct bytes){own->contents, sizeof(own->contents)};
	p->number = h->counter_generation;
}

struct app_op *sim_app_count_if(struct sim_app *a, uint32_t counter, uint32_t lock,
				enum multi_kind guard, uint64_t number)
{
	struct app_op *op = multi_new(a, counter);
	struct wire_multi_op *p;

	if (op == NULL)
		return NULL;
	/* The guard counts as a part on the counter, since it does not use the lock's handle. */
	p = part(a, op, counter, guard);
	snprintf(op->parts[0].path, APP_PATH_BYTES, "/ls/sim/l%u", lock);
	p->path = bytes_of_text(op->parts[0].path);
	p->handle = BYTES_NONE;
	p->number = number;
	if (a->handles[counter].counter_read)
		count_up(a, op, counter);
	return op;
}

/* ---- what there is to do -------------------------------------------------------------------- */

/* Returns the first usable lock, from a random one on, that is held, or not; APP_NODES: none. */
static uint32_t lock_that(struct world *w, const struct sim_app *a, bool held)
{
	uint32_t first = (uint32_t)rng_below(&w->client_rng, APP_LOCKS);

	for (uint32_t i = 0; i < APP_LOCKS; i++) {
		uint32_t node = (first + i) % APP_LOCKS;

		if (is_usable(&a->handles[node]) && a->handles[node].hold.held == held)
			return node;
	}
	return APP_NODES;
}

static void guard_held(struct world *w, struct sim_app *a, struct app_op *op, uint32_t node)
{
	struct wire_multi_op *p;
	/* Sometimes the guard asks for what cannot be. */
	bool wrong = rng_chance(&w->client_rng, 200000);

	switch (rng_below(&w->client_rng, 4)) {
	case 0:
		p = part(a, op, node, MULTI_GUARD_TOKEN);
		p->number = a->handles[node].fencing_token + wrong;
		break;
	case 1:
		p = part(a, op, node, MULTI_GUARD_HOLDER);
		p->number = wrong ? session_identity(a->session).n + 1 : 0;
		break;
	case 2:
		part(a, op, node, wrong ? MULTI_GUARD_ABSENT : MULTI_GUARD_EXISTS);
		break;
	default:
		break;
	}
}

/* Acquires several free locks: all of them, or none. */
static void take_several(struct world *w, struct sim_app *a, struct app_op *op)
{
	uint32_t wanted = (uint32_t)rng_between(&w->client_rng, 1, 3);

	for (uint32_t i = 0; i < wanted; i++) {
		uint32_t node = lock_that(w, a, false);

		if (node != APP_NODES)
			acquire(w, a, op, node);
	}
}

static void let_go(struct world *w, struct sim_app *a, struct app_op *op, uint32_t node)
{
	guard_held(w, a, op, node);
	part(a, op, node, MULTI_RELEASE);
	/* Sometimes releases twice: the second release finds no hold any more, so that all is
	 * refused. */
	if (rng_chance(&w->client_rng, 200000))
		part(a, op, node, MULTI_RELEASE);
}

/* Exchanges a lock for another one, or for the same one with a new token. */
static void exchange(struct world *w, struct sim_app *a, struct app_op *op, uint32_t held)
{
	uint32_t other = rng_chance(&w->client_rng, 300000) ? held : lock_that(w, a, false);

	guard_held(w, a, op, held);
	part(a, op, held, MULTI_RELEASE);
	if (other != APP_NODES)
		acquire(w, a, op, other);
}

static void replace(struct sim_app *a, struct app_op *op, uint32_t node)
{
	if (a->handles[node].hold.held && a->handles[node].fencing_token % 2 == 0)
		part(a, op, node, MULTI_RELEASE);
	part(a, op, node, MULTI_DELETE);
	part(a, op, node, MULTI_CREATE);
}

/* Adds one to counters that were read: what is done to locks is then done only if the counters are
 * as they were. */
static void count_too(struct world *w, struct sim_app *a, struct app_op *op)
{
	for (uint32_t node = APP_LOCKS; node < APP_LOCKS + APP_COUNTERS; node++)
		if (is_usable(&a->handles[node]) && a->handles[node].counter_read &&
		    rng_chance(&w->client_rng, 400000))
			count_up(a, op, node);
}

struct app_op *sim_app_multi(struct world *w, struct sim_app *a)
{
	uint32_t held = lock_that(w, a, true), any = lock_that(w, a, false);
	uint64_t draw = rng_below(&w->client_rng, 16);
	struct app_op *op;

	if (held == APP_NODES && any == APP_NODES)
		return NULL;
	op = multi_new(a, held != APP_NODES ? held : any);
	if (op == NULL)
		return NULL;
	if (draw == 0)
		replace(a, op, op->node);
	else if (held == APP_NODES || draw < 4)
		take_several(w, a, op);
	else if (draw < 10)
		let_go(w, a, op, held);
	else
		exchange(w, a, op, held);
	count_too(w, a, op);
	if (op->request.multi.count > 0)
		return op;
	op->used = false;
	return NULL;
}
