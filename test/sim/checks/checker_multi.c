/*
 * Several operations at once (multi), read a second time: which of them is refused, if any, follows
 * from what locks and counters were before; and if one is refused, nothing at all happened.
 */
#include "checks/checker_model.h"

#include <string.h>

/* What locks and counters should be after the operations so far. */
struct expected {
	struct model_lock locks[SIM_LOCKS];
	struct {
		uint64_t instance, generation;
	} counters[SIM_COUNTERS];
};

/* A node as an operation finds it. */
struct found {
	struct model_lock *lock; /* or a counter */
	uint64_t *instance, *generation;
};

#define MADE_NOW UINT64_MAX /* an instance or a generation that the multi itself makes */

static void expected_begin(const struct model *m, struct expected *f)
{
	memcpy(f->locks, m->locks, sizeof(f->locks));
	for (uint32_t i = 0; i < SIM_COUNTERS; i++) {
		f->counters[i].instance = m->counters[i].instance;
		f->counters[i].generation = model_counter_generation(&m->counters[i]);
	}
}

static struct found find(struct expected *f, struct bytes path)
{
	uint32_t index;

	CHECK(path.size == 3);
	index = path.data[2] - (uint32_t)'0';
	if (path.data[1] == 'l')
		return (struct found){&f->locks[index], &f->locks[index].instance,
				      &f->locks[index].generation};
	return (struct found){NULL, &f->counters[index].instance, &f->counters[index].generation};
}

static uint32_t party_find(const struct model_party *parties, uint32_t count, struct session_id s,
			   struct handle_id h)
{
	uint32_t i = 0;

	while (i < count &&
	       (parties[i].session.n != s.n || (h.n != 0 && parties[i].handle.n != h.n)))
		i++;
	return i;
}

static bool guard_holds(const struct found *n, const struct multi_op *op)
{
	const struct model_lock *l = n->lock;

	if (op->kind == MULTI_GUARD_ABSENT)
		return *n->instance == 0;
	if (*n->instance == 0 || (op->instance != 0 && op->instance != *n->instance))
		return false;
	switch (op->kind) {
	case MULTI_GUARD_GENERATION:
		return *n->generation == op->number;
	case MULTI_GUARD_HOLDER:
		return l != NULL && party_find(l->holders, l->held, (struct session_id){op->number},
					       op->handle) < l->held;
	case MULTI_GUARD_TOKEN:
		return l != NULL && l->held > 0 && l->last_token == op->number;
	default:
		return true;
	}
}

static enum error expect_acquire(struct model_lock *l, const struct entry *e,
				 const struct multi_op *op)
{
	struct model_party *p;

	if (party_find(l->holders, l->held, e->session, op->handle) < l->held ||
	    party_find(l->waiters, l->waiting, e->session, op->handle) < l->waiting)
		return ERROR_ALREADY_HELD;
	if (l->is_barred || model_first_present(l) < l->waiting || !model_lock_admits(l, op->mode))
		return ERROR_BUSY;
	p = &l->holders[l->held++];
	*p = (struct model_party){.session = e->session, .handle = op->handle};
	l->mode = op->mode;
	return ERROR_OK;
}

static enum error expect_release(struct model_lock *l, const struct entry *e,
				 const struct multi_op *op)
{
	uint32_t i = party_find(l->holders, l->held, e->session, op->handle);

	if (i == l->held)
		return ERROR_NOT_HELD;
	l->holders[i] = l->holders[--l->held];
	return ERROR_OK;
}

static enum error expect_delete(const struct found *n, const struct entry *e,
				const struct multi_op *op)
{
	struct model_lock *l = n->lock;

	if (op->number != 0 && op->number != *n->generation)
		return ERROR_GENERATION_MISMATCH;
	if (l != NULL && (l->delayed_after != LOCK_FREE || model_held_by_another(l, e->session)))
		return ERROR_LOCK_HELD;
	*n->instance = 0;
	if (l != NULL)
		l->held = l->waiting = 0;
	return ERROR_OK;
}

static enum error expect_op(struct expected *f, const struct entry *e, const struct multi_op *op)
{
	struct found n = find(f, op->path);

	if (op->kind <= MULTI_GUARD_TOKEN)
		return guard_holds(&n, op) ? ERROR_OK : ERROR_GUARD_FAILED;
	if (op->kind == MULTI_CREATE) {
		if (*n.instance != 0)
			return ERROR_EXISTS;
		*n.instance = *n.generation = MADE_NOW;
		return ERROR_OK;
	}
	if (*n.instance == 0)
		return ERROR_NOT_FOUND;
	if (op->instance != 0 && op->instance != *n.instance)
		return ERROR_HANDLE_STALE;
	switch (op->kind) {
	case MULTI_WRITE:
		if (op->number != 0 && op->number != *n.generation)
			return ERROR_GENERATION_MISMATCH;
		*n.generation = MADE_NOW;
		return ERROR_OK;
	case MULTI_DELETE:
		return expect_delete(&n, e, op);
	case MULTI_ACQUIRE:
		return expect_acquire(n.lock, e, op);
	default:
		return expect_release(n.lock, e, op);
	}
}

/* Returns whether the error is about the multi as a whole, not about one of its operations. */
static bool refused_as_a_whole(enum error e)
{
	return e == ERROR_SEQUENCER_INVALID || e == ERROR_REQUEST_OUT_OF_WINDOW ||
	       e == ERROR_SESSION_EXPIRED || e == ERROR_EPOCH_CHANGED || e == ERROR_UNAVAILABLE;
}

static void judge(struct world *w, const struct model *m, const struct entry *e,
		  const struct result *r)
{
	enum error error = ERROR_OK;
	struct expected f;
	uint32_t i;

	if (refused_as_a_whole(r->error))
		return;
	expected_begin(m, &f);
	for (i = 0; i < e->multi.count && error == ERROR_OK; i++)
		error = expect_op(&f, e, &e->multi.ops[i]);
	if (error != r->error || (error != ERROR_OK && r->generation != i - 1))
		sim_fail(w, "a multi ends with %s at operation %llu, and should with %s at %u",
			 error_name(r->error), (unsigned long long)r->generation, error_name(error),
			 i - 1);
}

/* Checks that a lock that the multi acquired is held by its handle. */
static void acquired(struct world *w, struct model *m, const struct cell *c, const struct entry *e,
		     const struct multi_op *op)
{
	struct model_lock *l = model_lock_find(m, op->instance);
	const struct lock_holder *h = cell_holder(c, op->instance, e->session, op->handle);
	const struct node *n = cell_node(c, op->instance);

	if (l == NULL || h == NULL) {
		sim_fail(w, "a multi succeeds, and has not taken lock %llu",
			 (unsigned long long)op->instance);
		return;
	}
	if (n->lock->mode != op->mode)
		sim_fail(w, "a multi takes lock %llu in another mode",
			 (unsigned long long)op->instance);
	model_granted(w, m, c, l, &h->grant,
		      &(struct sim_grant){e->session, op->handle, l->instance, n->lock->period,
					  op->mode, 0, 0});
}

void model_multi(struct world *w, struct model *m, const struct cell *c, const struct entry *e,
		 const struct outcome *o)
{
	judge(w, m, e, &o->result);
	if (o->result.error != ERROR_OK) {
		if (o->effect_count > 0)
			sim_fail(w, "a multi that is refused has effects");
		return;
	}
	/* What the multi releases makes room for what it takes, and both come before waiting
	 * requests. */
	for (uint32_t i = 0; i < o->effect_count; i++)
		if (o->effects[i].kind == EFFECT_HOLD_ENDED)
			model_effect(w, m, c, &o->effects[i]);
	for (uint32_t i = 0; i < e->multi.count; i++)
		if (e->multi.ops[i].kind == MULTI_ACQUIRE)
			acquired(w, m, c, e, &e->multi.ops[i]);
	for (uint32_t i = 0; i < o->effect_count; i++) {
		const struct effect *f = &o->effects[i];

		if (f->kind == EFFECT_NODE_CREATED)
			model_node_created(w, m, c, cell_node(c, f->instance));
		else if (f->kind != EFFECT_HOLD_ENDED)
			model_effect(w, m, c, f);
	}
	for (uint32_t i = 0; i < e->multi.count; i++)
		if (e->multi.ops[i].kind == MULTI_WRITE)
			model_written(w, m, c, e->multi.ops[i].instance);
}
