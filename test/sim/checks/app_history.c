/*
 * Records what apps were told of each lock and each counter, as histories for test/lin: at the end
 * of a run they are judged by rules that know nothing of cells.
 *
 * What happened without an answer to any app (the answer was lost, a session ended, a lock-delay
 * began) comes from the canon, as operations of which only the revision is known.
 */
#include "checks/app_history.h"

#include <string.h>

#include "wire/sequencer.h"
#include "world/restored.h"

/* Numbers for the grants of one revision: what ends comes before what it makes room for. */
#define GRANT_PLACE 1000

struct sim_history *sim_history_new(const struct world *w)
{
	struct sim_history *k = mem_zalloc(sizeof(*k));

	/* A restored cell begins with the locks of its backup. */
	for (uint32_t i = 0; w->options->origin != NULL && i < APP_LOCKS; i++) {
		const char path[] = {'/', 'l', (char)('0' + i), '\0'};
		const struct node *n = cell_node_at(w->options->origin->cell, bytes_of_text(path));

		k->instances[i] = n != NULL ? n->instance : 0;
	}
	return k;
}

void sim_history_free(struct sim_history *k)
{
	struct party *p, *next;

	if (k == NULL)
		return;
	HASH_ITER(hh, k->parties, p, next) {
		HASH_DEL(k->parties, p);
		free(p);
	}
	lin_release(&k->told);
	lin_release(&k->canon);
	free(k);
}

static struct party *party(struct sim_history *k, struct session_id session, uint64_t handle)
{
	struct party key, *p;

	memset(&key, 0, sizeof(key));
	key.key.session = session.n;
	key.key.handle = handle;
	HASH_FIND(hh, k->parties, &key.key, sizeof(key.key), p);
	if (p != NULL)
		return p;
	p = mem_zalloc(sizeof(*p));
	p->key = key.key;
	p->number = HASH_COUNT(k->parties);
	HASH_ADD(hh, k->parties, key, sizeof(p->key), p);
	return p;
}

static uint64_t grant_number(uint64_t revision, uint64_t index)
{
	return revision * GRANT_PLACE + index;
}

/* ---- what apps were told -------------------------------------------------------------------- */

/* Returns the revision of the whole entry: a multi has one, whatever revisions of their own its
 * grants took. */
static uint64_t applied_at(const struct world *w, const struct wire_grant *g)
{
	struct grant grant = {.revision = {g->revision}, .index = g->index};
	struct sim_grant canon;

	return sim_checker_grant(w->checker, &grant, &canon) ? canon.applied : g->revision;
}

static void grant_record(const struct world *w, const struct wire_grant *g, struct lin_op *t)
{
	t->verb = LIN_ACQUIRE;
	t->revision = applied_at(w, g);
	t->place = GRANT_PLACE + g->index;
	t->token = g->fencing_token;
	t->grant = grant_number(g->revision, g->index);
}

static bool acquire_record(const struct world *w, const struct app_op *op, const struct reply *r,
			   struct lin_op *t)
{
	const struct wire_grant *g = &r->acquire.grant;

	t->verb = LIN_ACQUIRE;
	t->shared = op->request.acquire.mode == WIRE_LOCK_SHARED;
	t->outcome = r->error == ERROR_OK ? LIN_OK : LIN_NO;
	if (r->error != ERROR_OK)
		return r->error == ERROR_BUSY && op->request.acquire.try_only;
	grant_record(w, g, t);
	/* Without a sequencer the answer is a repeat, and the grant is gone by now. */
	return g->sequencer.size > 0;
}

static bool check_record(const struct app_op *op, const struct reply *r, struct lin_op *t)
{
	struct sequencer s;

	if (r->error != ERROR_OK ||
	    sequencer_parse(op->request.check_sequencer.sequencer, &s) != ERROR_OK)
		return false;
	t->verb = LIN_CHECK;
	t->outcome = r->check_sequencer.valid ? LIN_OK : LIN_NO;
	t->of = t->who;
	t->token = s.fencing_token;
	t->grant = grant_number(s.revision, s.index);
	return true;
}

static bool set_record(const struct app_op *op, const struct reply *r, struct lin_op *t)
{
	t->verb = LIN_CAS;
	t->outcome = r->error == ERROR_OK ? LIN_OK : LIN_NO;
	t->expected = op->request.set_contents.expected_generation;
	t->generation = r->generation;
	t->revision = r->error == ERROR_OK ? r->revision : 0;
	memcpy(&t->value, op->contents, sizeof(t->value));
	return r->error == ERROR_OK || r->error == ERROR_GENERATION_MISMATCH;
}

static bool get_record(const struct reply *r, struct lin_op *t)
{
	if (r->error != ERROR_OK)
		return false;
	t->verb = LIN_READ;
	if (r->get_contents_and_stat.contents.size == sizeof(t->value))
		memcpy(&t->value, r->get_contents_and_stat.contents.data, sizeof(t->value));
	t->generation = r->get_contents_and_stat.stat.contents_generation;
	t->revision = r->revision;
	return true;
}

static bool call_record(const struct world *w, const struct app_op *op, const struct reply *r,
			struct lin_op *t)
{
	switch (op->verb) {
	case VERB_ACQUIRE:
		return acquire_record(w, op, r, t);
	case VERB_RELEASE:
		t->verb = LIN_RELEASE;
		t->revision = r->revision;
		return r->error == ERROR_OK;
	case VERB_CHECK:
		return check_record(op, r, t);
	case VERB_SET:
		return set_record(op, r, t);
	case VERB_GET:
		return get_record(r, t);
	case VERB_OPEN:
	case VERB_CLOSE:
	case VERB_STAT:
	case VERB_DELETE: /* of a lock: its hold ends, as the canon tells */
	case VERB_MULTI:
	case VERB_COUNT:
		break;
	}
	return false;
}

/* Records a multi, for each lock and counter as what it did there. If it did nothing, no app was
 * told what each operation would have done. */
static void multi_record(struct world *w, const struct sim_app *a, const struct app_op *op,
			 const struct reply *r)
{
	const struct lin_op blank = {.asked_ns = op->asked_ns, .answered_ns = w->now_ns};
	struct sim_history *k = w->apps->history;
	const struct wire_grant *g = r->multi.grants;

	for (uint32_t i = 0; r->error == ERROR_OK && i < op->request.multi.count; i++) {
		const struct wire_multi_op *m = &op->ops[i];
		struct lin_op t = blank;

		t.object = op->parts[i].node;
		t.who = party(k, session_identity(a->session), a->handles[t.object].number.n)
				->number;
		t.revision = r->revision;
		if (m->kind == MULTI_ACQUIRE) {
			t.shared = m->mode == WIRE_LOCK_SHARED;
			grant_record(w, g, &t);
			if (g++->sequencer.size == 0)
				continue;
		} else if (m->kind == MULTI_RELEASE) {
			t.verb = LIN_RELEASE;
		} else if (m->kind == MULTI_WRITE) {
			t.verb = LIN_CAS;
			t.expected = m->number;
			memcpy(&t.value, op->parts[i].contents, sizeof(t.value));
		} else {
			continue;
		}
		lin_add(&k->told, &t);
	}
}

void sim_history_replied(struct world *w, const struct sim_app *a, const struct app_op *op,
			 const struct reply *r)
{
	struct sim_history *k = w->apps->history;
	struct lin_op t = {.object = op->node, .asked_ns = op->asked_ns, .answered_ns = w->now_ns};

	if (op->verb == VERB_MULTI) {
		multi_record(w, a, op, r);
		return;
	}
	if (op->node >= HISTORY_OBJECTS)
		return;
	t.who = party(k, session_identity(a->session), a->handles[op->node].number.n)->number;
	if (call_record(w, op, r, &t))
		lin_add(&k->told, &t);
}

/* ---- what the canon knows ------------------------------------------------------------------- */

static uint32_t object_of(const struct sim_history *k, uint64_t instance)
{
	uint32_t i = 0;

	while (i < HISTORY_OBJECTS && (instance == 0 || k->instances[i] != instance))
		i++;
	return i;
}

/* Records the time in the queue: meanwhile others may have been refused. */
static void queue_left(struct world *w, struct party *p)
{
	if (p->queued_ns == 0)
		return;
	lin_add(&w->apps->history->told, &(struct lin_op){.verb = LIN_ACQUIRE,
							  .outcome = LIN_NO,
							  .waits = true,
							  .object = p->queue,
							  .who = p->number,
							  .asked_ns = p->queued_ns,
							  .answered_ns = w->now_ns});
	p->queued_ns = 0;
}

static void granted(struct world *w, struct lin_op *t, struct party *p, const struct grant *g,
		    struct revision token, enum lock_mode mode)
{
	queue_left(w, p);
	t->verb = LIN_ACQUIRE;
	t->who = p->number;
	t->place = GRANT_PLACE + g->index;
	t->token = token.n;
	t->grant = grant_number(g->revision.n, g->index);
	t->shared = mode == LOCK_SHARED;
	lin_add(&w->apps->history->canon, t);
}

static void effect_known(struct world *w, const struct effect *f, struct lin_op *t)
{
	struct sim_history *k = w->apps->history;
	struct party *p;

	t->object = object_of(k, f->instance);
	if (t->object >= APP_LOCKS)
		return;
	switch (f->kind) {
	case EFFECT_GRANTED:
		granted(w, t, party(k, f->session, f->handle.n), &f->grant, f->token, f->mode);
		return;
	case EFFECT_WAIT_ENDED:
		p = party(k, f->session, f->handle.n);
		queue_left(w, p);
		return;
	case EFFECT_HOLD_ENDED:
		t->verb = LIN_RELEASE;
		p = party(k, f->session, f->handle.n);
		t->who = p->number;
		if (f->ticket.n != 0) {
			p->queued_ns = w->now_ns;
			p->queue = t->object;
		}
		break;
	case EFFECT_LOCK_DELAY_BEGAN:
		t->verb = LIN_BAR;
		t->shared = f->mode == LOCK_SHARED;
		break;
	case EFFECT_LOCK_DELAY_ENDED:
		t->verb = LIN_UNBAR;
		break;
	default:
		return;
	}
	lin_add(&k->canon, t);
}

static void created(struct sim_history *k, const struct node *n, struct lin_op *t)
{
	/* A watcher may make a node and delete it by one multi. */
	uint8_t letter = n != NULL ? n->path.data[1] : 0;

	if (letter != 'l' && letter != 'c')
		return;
	t->object = n->path.data[2] - (uint32_t)'0' + (letter == 'c' ? APP_LOCKS : 0);
	k->instances[t->object] = n->instance;
	t->verb = LIN_CREATE;
	t->generation = n->contents_generation;
	if (letter == 'c')
		lin_add(&k->canon, t);
}

static void written(struct sim_history *k, const struct cell *c, uint64_t instance,
		    struct lin_op *t)
{
	const struct node *n = cell_node(c, instance);

	t->object = object_of(k, instance);
	if (t->object < APP_LOCKS || t->object >= HISTORY_OBJECTS || n == NULL ||
	    n->contents.size != sizeof(t->value))
		return;
	t->verb = LIN_WRITE;
	t->generation = n->contents_generation;
	memcpy(&t->value, n->contents.data, sizeof(t->value));
	lin_add(&k->canon, t);
}

static void acquired(struct world *w, const struct entry *e, const struct result *r,
		     struct lin_op *t)
{
	struct party *p = party(w->apps->history, e->session, e->acquire.handle.n);

	t->object = object_of(w->apps->history, e->acquire.instance);
	if (t->object >= APP_LOCKS)
		return;
	if (r->grant.revision.n != 0) {
		granted(w, t, p, &r->grant, r->token, e->acquire.mode);
	} else if (r->ticket.n != 0) {
		p->queued_ns = w->now_ns;
		p->queue = t->object;
	}
}

/* Records the locks that a multi took, and its counters; its effects tell the rest. */
static void multi_known(struct world *w, const struct cell *c, const struct entry *e,
			const struct lin_op *blank)
{
	struct sim_history *k = w->apps->history;

	for (uint32_t i = 0; i < e->multi.count; i++) {
		const struct multi_op *op = &e->multi.ops[i];
		const struct lock_holder *h;
		struct lin_op t = *blank;

		if (op->kind == MULTI_WRITE)
			written(k, c, op->instance, &t);
		if (op->kind != MULTI_ACQUIRE)
			continue;
		h = cell_holder(c, op->instance, e->session, op->handle);
		t.object = object_of(k, op->instance);
		if (h != NULL && t.object < APP_LOCKS)
			granted(w, &t, party(k, e->session, op->handle.n), &h->grant,
				cell_node(c, op->instance)->lock->period, op->mode);
	}
}

void sim_history_applied(struct world *w, const struct cell *c, const struct entry *e,
			 const struct outcome *o)
{
	const struct lin_op blank = {.outcome = LIN_UNKNOWN,
				     .answered_ns = LIN_NEVER,
				     .revision = cell_meta(c)->revision.n};
	struct sim_history *k;
	struct lin_op t = blank;

	if (w->apps == NULL || o->repeated)
		return;
	k = w->apps->history;
	/* A claim may create the node that it acquires. */
	if (e->kind == ENTRY_ACQUIRE && o->effect_count > 0 &&
	    o->effects[0].kind == EFFECT_NODE_CREATED)
		created(k, cell_node(c, e->acquire.instance), &(struct lin_op){0});
	if (o->result.error == ERROR_OK && e->kind == ENTRY_NODE_WRITE)
		written(k, c, e->node_write.instance, &t);
	else if (o->result.error == ERROR_OK && e->kind == ENTRY_ACQUIRE)
		acquired(w, e, &o->result, &t);
	else if (o->result.error == ERROR_OK && e->kind == ENTRY_MULTI)
		multi_known(w, c, e, &blank);
	for (uint32_t i = 0; i < o->effect_count; i++) {
		t = blank;
		t.place = i + 1;
		if (o->effects[i].kind == EFFECT_NODE_CREATED)
			created(k, cell_node(c, o->effects[i].instance), &t);
		else
			effect_known(w, &o->effects[i], &t);
	}
}

void sim_history_queues_end(struct world *w)
{
	struct party *p, *next;

	HASH_ITER(hh, w->apps->history->parties, p, next)
		queue_left(w, p);
}
