#include "checks/checker_model.h"

#include "apps/locker.h"
#include "apps/pruner.h"
#include "world/restored.h"

#include <string.h>

struct model *sim_model_new(void)
{
	return mem_zalloc(sizeof(struct model));
}

void sim_model_free(struct model *m)
{
	struct model_gone *n, *next_gone;
	struct model_grant *g, *next;

	HASH_ITER(hh, m->grants, g, next) {
		HASH_DEL(m->grants, g);
		free(g);
	}
	HASH_ITER(hh, m->gone, n, next_gone) {
		HASH_DEL(m->gone, n);
		free(n);
	}
	for (uint32_t i = 0; i < SIM_COUNTERS; i++)
		free(m->counters[i].moments);
	free(m);
}

uint64_t sim_model_last_token(const struct model *m, uint32_t lock)
{
	return m->locks[lock].last_token;
}

/* ---- what was ------------------------------------------------------------------------------- */

static void grant_note(struct model *m, const struct grant *grant, const struct sim_grant *what)
{
	struct model_grant *g = mem_zalloc(sizeof(*g));

	g->key.revision = grant->revision.n;
	g->key.index = grant->index;
	g->grant = *what;
	HASH_ADD(hh, m->grants, key, sizeof(g->key), g);
}

static struct model_grant *grant_find(const struct model *m, const struct grant *g)
{
	struct model_grant key, *found;

	memset(&key, 0, sizeof(key));
	key.key.revision = g->revision.n;
	key.key.index = g->index;
	HASH_FIND(hh, m->grants, &key.key, sizeof(key.key), found);
	return found;
}

bool sim_model_grant(const struct model *m, const struct grant *g, struct sim_grant *ret_grant)
{
	const struct model_grant *found = grant_find(m, g);

	if (found == NULL)
		return false;
	*ret_grant = found->grant;
	return true;
}

uint64_t sim_model_gone_at(const struct model *m, uint64_t instance)
{
	struct model_gone *n;

	HASH_FIND(hh, m->gone, &instance, sizeof(instance), n);
	return n == NULL ? 0 : n->revision;
}

static void gone_note(struct model *m, uint64_t instance, uint64_t revision)
{
	struct model_gone *n = mem_zalloc(sizeof(*n));

	n->instance = instance;
	n->revision = revision;
	HASH_ADD(hh, m->gone, instance, sizeof(n->instance), n);
}

static void moment_note(struct model_counter *c, uint64_t revision, uint64_t generation)
{
	if (c->moment_count == c->moment_capacity) {
		c->moment_capacity = c->moment_capacity * 2 + 64;
		c->moments = mem_realloc_array(c->moments, c->moment_capacity, sizeof(*c->moments));
	}
	c->moments[c->moment_count++] = (struct model_moment){revision, c->value, generation};
}

bool sim_model_counter_at(const struct model *m, uint32_t counter, uint64_t revision,
			  uint64_t *ret_value, uint64_t *ret_generation)
{
	const struct model_counter *c = &m->counters[counter];
	uint64_t i = c->moment_count;

	while (i > 0 && c->moments[i - 1].revision > revision)
		i--;
	if (i == 0)
		return false;
	*ret_value = c->moments[i - 1].value;
	*ret_generation = c->moments[i - 1].generation;
	return true;
}

static void origin_lock(struct model_lock *l, const struct node *n)
{
	l->instance = n->instance;
	l->generation = n->contents_generation;
	if (n->lock == NULL)
		return;
	l->delayed_after = n->lock->delay_ns > 0 ? n->lock->delay_after : LOCK_FREE;
	l->delay_ns = n->lock->delay_ns;
	l->mode = n->lock->mode;
	/* Claims survive a restore, with their token. */
	for (; l->held < n->lock->holder_count; l->held++) {
		const struct lock_holder *h = lock_holder_at(n->lock, l->held);

		l->holders[l->held] = (struct model_party){.session = h->session,
							   .handle = h->handle,
							   .grant = h->grant,
							   .mode = l->mode};
		l->last_token = n->lock->period.n;
	}
}

static void origin_counter(struct model_counter *k, const struct node *n, uint64_t revision)
{
	k->instance = n->instance;
	if (n->contents.size == sizeof(k->value))
		memcpy(&k->value, n->contents.data, sizeof(k->value));
	moment_note(k, revision, n->contents_generation);
}

void sim_model_origin(struct model *m, const struct sim_origin *origin)
{
	char path[] = "/l0";

	m->revision = cell_meta(origin->cell)->revision.n;
	for (uint32_t i = 0; i < SIM_LOCKS + SIM_COUNTERS; i++) {
		bool is_lock = i < SIM_LOCKS;
		const struct node *n;

		path[1] = is_lock ? 'l' : 'c';
		path[2] = (char)('0' + (is_lock ? i : i - SIM_LOCKS));
		n = cell_node_at(origin->cell, bytes_of_text(path));
		if (is_lock)
			m->locks[i].last_token = origin->tokens[i];
		if (n != NULL && is_lock)
			origin_lock(&m->locks[i], n);
		else if (n != NULL)
			origin_counter(&m->counters[i - SIM_LOCKS], n,
				       cell_meta(origin->cell)->revision.n);
	}
}

/* ---- what may be ---------------------------------------------------------------------------- */

struct model_lock *model_lock_find(struct model *m, uint64_t instance)
{
	for (uint32_t i = 0; instance != 0 && i < SIM_LOCKS; i++)
		if (m->locks[i].instance == instance)
			return &m->locks[i];
	return NULL;
}

bool model_lock_admits(const struct model_lock *l, enum lock_mode mode)
{
	if (l->delayed_after == LOCK_EXCLUSIVE ||
	    (l->delayed_after == LOCK_SHARED && mode == LOCK_EXCLUSIVE))
		return false;
	return l->held == 0 || (l->mode == LOCK_SHARED && mode == LOCK_SHARED);
}

bool model_held_by_another(const struct model_lock *l, struct session_id session)
{
	for (uint32_t i = 0; i < l->held; i++)
		if (l->holders[i].session.n != session.n)
			return true;
	return false;
}

uint64_t model_counter_generation(const struct model_counter *k)
{
	return k->moment_count == 0 ? 0 : k->moments[k->moment_count - 1].generation;
}

/* Returns whether the path is one of the cachers, which the model does not have. */
static bool is_of_a_cacher(struct bytes path)
{
	return path.size >= 2 && path.data[1] == 'k';
}

void model_node_created(struct world *w, struct model *m, const struct cell *c,
			const struct node *n)
{
	uint32_t index;

	if (sim_is_visitors_node(c, n->instance) || is_of_a_cacher(n->path) ||
	    n->kind == NODE_ZNODE)
		return;
	CHECK(n != NULL && n->path.size == 3);
	index = n->path.data[2] - (uint32_t)'0';
	if (n->path.data[1] == 'l') {
		struct model_lock *l = &m->locks[index];

		if (l->instance != 0 || l->held > 0 || l->waiting > 0)
			sim_fail(w, "lock %u is created again while it exists", index);
		l->instance = n->instance;
		l->generation = n->contents_generation;
		l->delayed_after = LOCK_FREE;
	} else if (n->path.data[1] == 'c') {
		m->counters[index].instance = n->instance;
		m->counters[index].value = 0;
		moment_note(&m->counters[index], cell_meta(c)->revision.n, n->contents_generation);
	}
}

void model_granted(struct world *w, struct model *m, const struct cell *c, struct model_lock *l,
		   const struct grant *grant, const struct sim_grant *what)
{
	bool joins = l->held > 0 && l->mode == LOCK_SHARED && what->mode == LOCK_SHARED;
	const struct lock_holder *holder = cell_holder(c, l->instance, what->session, what->handle);
	struct sim_grant noted = *what;

	if (cell_session(c, what->session) == NULL || cell_session(c, what->session)->ended)
		sim_fail(w, "lock %llu is granted to a session that has ended",
			 (unsigned long long)l->instance);
	else if (l->held > 0 && !joins)
		sim_fail(w, "lock %llu is granted while it is held",
			 (unsigned long long)l->instance);
	/* After a failed shared hold the lock-delay bars only exclusive ones. */
	else if (!model_lock_admits(l, what->mode))
		sim_fail(w, "lock %llu is granted within its lock-delay",
			 (unsigned long long)l->instance);
	if (w->options->origin != NULL && w->now_ns < w->options->origin->wait_ms * NS_PER_MS)
		sim_fail(w, "lock %llu is granted while holders of the former cell may run",
			 (unsigned long long)l->instance);
	/* Holders that share a lock share its token. */
	if (joins ? what->token.n != l->last_token : what->token.n <= l->last_token)
		sim_fail(w, "lock %llu: token %llu after %llu", (unsigned long long)l->instance,
			 (unsigned long long)what->token.n, (unsigned long long)l->last_token);
	CHECK(l->held < MODEL_QUEUE_MAX);
	l->holders[l->held++] = (struct model_party){.session = what->session,
						     .handle = what->handle,
						     .grant = *grant,
						     .delay_ns = holder != NULL
									 ? holder->lock_delay_ns
									 : 0,
						     .mode = what->mode};
	l->mode = what->mode;
	l->last_token = what->token.n;
	noted.applied = cell_meta(c)->revision.n;
	grant_note(m, grant, &noted);
}

static void hold_ended(struct world *w, struct model *m, const struct cell *c, struct model_lock *l,
		       const struct grant *grant)
{
	struct model_grant *noted = grant_find(m, grant);
	uint32_t i = 0;

	while (i < l->held && (l->holders[i].grant.revision.n != grant->revision.n ||
			       l->holders[i].grant.index != grant->index))
		i++;
	if (i == l->held) {
		sim_fail(w, "a hold ends that was not there");
		return;
	}
	l->holders[i] = l->holders[--l->held];
	if (noted != NULL)
		noted->grant.ended = cell_meta(c)->revision.n;
}

uint32_t model_first_present(const struct model_lock *l)
{
	uint32_t i = 0;

	while (i < l->waiting && l->waiters[i].is_absent)
		i++;
	return i;
}

static void set_absent(struct model *m, uint64_t claim, bool is_absent)
{
	for (struct model_lock *l = m->locks; l < m->locks + SIM_LOCKS; l++) {
		for (uint32_t i = 0; i < l->waiting; i++) {
			if (l->waiters[i].session.n == claim)
				l->waiters[i].is_absent = is_absent;
		}
	}
}

static void absence_note(struct model *m, const struct entry *e, const struct result *r)
{
	if (e->kind == ENTRY_CLAIM)
		set_absent(m, r->session.n, false);
	if (e->kind != ENTRY_CLAIM_CLOCK || e->claim.absent_count == 0)
		return;
	for (uint64_t i = 0; i < r->generation; i++)
		set_absent(m, e->claim.absent[i], true);
}

/* Puts a claim whose grant was taken back where its ticket belongs. */
static void requeued(struct model_lock *l, const struct effect *f)
{
	uint32_t i = l->waiting++;

	CHECK(i < MODEL_QUEUE_MAX);
	for (; i > 0 && l->waiters[i - 1].ticket > f->ticket.n; i--)
		l->waiters[i] = l->waiters[i - 1];
	l->waiters[i] = (struct model_party){.session = f->session,
					     .handle = f->handle,
					     .ticket = f->ticket.n,
					     .mode = f->mode,
					     .is_absent = true};
}

static void acquired(struct world *w, struct model *m, const struct cell *c, const struct entry *e,
		     const struct result *r)
{
	struct model_lock *l = model_lock_find(m, e->acquire.instance);

	if (l == NULL && (sim_is_visitors_node(c, e->acquire.instance) ||
			  sim_is_lockers_node(cell_node(c, e->acquire.instance))))
		return;
	if (l == NULL) {
		sim_fail(w, "a lock that does not exist is granted or awaited");
	} else if (r->grant.revision.n != 0) {
		if (model_first_present(l) < l->waiting)
			sim_fail(w, "lock %llu is granted past those who wait",
				 (unsigned long long)l->instance);
		model_granted(w, m, c, l, &r->grant,
			      &(struct sim_grant){e->session, e->acquire.handle, l->instance,
						  r->token, e->acquire.mode, 0, 0});
	} else if (r->ticket.n != 0) {
		if (l->held == 0 && l->delayed_after == LOCK_FREE &&
		    model_first_present(l) == l->waiting &&
		    !cell_restore_wait_bars(c, cell_node(c, l->instance)))
			sim_fail(w, "lock %llu is free and is not granted",
				 (unsigned long long)l->instance);
		if (l->waiting > 0 && l->waiters[l->waiting - 1].ticket >= r->ticket.n)
			sim_fail(w, "tickets do not grow");
		CHECK(l->waiting < MODEL_QUEUE_MAX);
		l->waiters[l->waiting++] = (struct model_party){.session = e->session,
								.handle = e->acquire.handle,
								.ticket = r->ticket.n,
								.mode = e->acquire.mode};
	}
}

static void waiter_left(struct world *w, struct model_lock *l, const struct effect *f, bool served)
{
	uint32_t i = 0;

	while (i < l->waiting && l->waiters[i].ticket != f->ticket.n)
		i++;
	if (i == l->waiting) {
		sim_fail(w, "ticket %llu was not waiting", (unsigned long long)f->ticket.n);
		return;
	}
	if (served && i != model_first_present(l))
		sim_fail(w, "FIFO: ticket %llu is served before %llu",
			 (unsigned long long)f->ticket.n, (unsigned long long)l->waiters[0].ticket);
	l->waiting--;
	memmove(&l->waiters[i], &l->waiters[i + 1], (l->waiting - i) * sizeof(l->waiters[0]));
}

/* Checks how long a lock-delay lasted. The master that ends it measures it on a clock of its own,
 * which may be fast. Where there is no daemon/master, it may end at any time. */
static void delay_ended(struct world *w, struct model_lock *l)
{
	int64_t lasted_ns = w->now_ns - l->delay_began_ns;
	int64_t slack_ns = l->delay_ns / 1000000 * (2 * (int64_t)w->options->profile->drift_ppm);

	l->delayed_after = LOCK_FREE;
	if (w->options->profile->full && lasted_ns + slack_ns + NS_PER_MS < l->delay_ns)
		sim_fail(w, "a lock-delay of %lld ms ends after %lld ms",
			 (long long)(l->delay_ns / NS_PER_MS), (long long)(lasted_ns / NS_PER_MS));
}

void model_effect(struct world *w, struct model *m, const struct cell *c, const struct effect *f)
{
	struct model_lock *l = model_lock_find(m, f->instance);

	if (l == NULL)
		return;
	switch (f->kind) {
	case EFFECT_HOLD_ENDED:
		hold_ended(w, m, c, l, &f->grant);
		if (f->ticket.n != 0)
			requeued(l, f);
		break;
	case EFFECT_GRANTED:
		waiter_left(w, l, f, true);
		model_granted(w, m, c, l, &f->grant,
			      &(struct sim_grant){f->session, f->handle, f->instance, f->token,
						  f->mode, 0, 0});
		break;
	case EFFECT_WAIT_ENDED:
		waiter_left(w, l, f, false);
		if (cell_node(c, f->instance) == NULL && f->error != ERROR_HANDLE_STALE)
			sim_fail(w, "who waited for a lock that is deleted is told %s",
				 error_name(f->error));
		break;
	case EFFECT_LOCK_DELAY_BEGAN:
		l->delayed_after = f->mode;
		l->delay_ns = f->delay_ns;
		l->delay_began_ns = w->now_ns;
		break;
	case EFFECT_LOCK_DELAY_ENDED:
		delay_ended(w, l);
		break;
	case EFFECT_NODE_DELETED:
		/* Later batches may end the waits. */
		if (l->held > 0 || (l->waiting > 0 && !cell_has_unfinished(c)))
			sim_fail(w, "lock %llu goes while it is held or awaited",
				 (unsigned long long)l->instance);
		gone_note(m, l->instance, cell_meta(c)->revision.n);
		l->instance = l->waiting = 0;
		l->delayed_after = LOCK_FREE;
		break;
	default:
		break;
	}
}

/* Checks a counter: each successful write adds one to what it read, and nothing else changes it. */
void model_written(struct world *w, struct model *m, const struct cell *c, uint64_t instance)
{
	for (uint32_t i = 0; i < SIM_COUNTERS; i++) {
		struct model_counter *counter = &m->counters[i];
		const struct node *n = cell_node(c, counter->instance);
		uint64_t stored;

		if (counter->instance == 0 || counter->instance != instance)
			continue;
		counter->value++;
		if (n == NULL || n->contents.size != sizeof(stored)) {
			sim_fail(w, "counter %u is gone", i);
			return;
		}
		memcpy(&stored, n->contents.data, sizeof(stored));
		if (stored != counter->value)
			sim_fail(w, "counter %u is %llu after %llu writes", i,
				 (unsigned long long)stored, (unsigned long long)counter->value);
		moment_note(counter, cell_meta(c)->revision.n, n->contents_generation);
	}
}

/* Checks a deletion: the session that deletes a lock may hold it, no other session may, and the
 * lock-delay is over. */
static void deletion_check(struct world *w, struct model *m, const struct entry *e,
			   const struct result *r)
{
	const struct model_lock *l = model_lock_find(m, e->node_delete.instance);
	bool barred;

	if (l == NULL) {
		if (sim_model_gone_at(m, e->node_delete.instance) != 0 && r->error == ERROR_OK)
			sim_fail(w, "a lock is deleted twice");
		return;
	}
	barred = l->delayed_after != LOCK_FREE || model_held_by_another(l, e->session);
	if ((r->error == ERROR_OK && barred) || (r->error == ERROR_LOCK_HELD && !barred))
		sim_fail(w, "lock %llu is %s, and its deletion %s", (unsigned long long)l->instance,
			 barred ? "held" : "nobody else's", barred ? "succeeds" : "is refused");
}

static void pruned_check(struct world *w, struct model *m, const struct outcome *o)
{
	sim_prune_check(w, o);
	for (uint32_t i = 0; i < o->effect_count; i++) {
		const struct model_lock *l = model_lock_find(m, o->effects[i].instance);

		if (l != NULL && l->delayed_after != LOCK_FREE)
			sim_fail(w, "lock %llu is pruned in its lock-delay",
				 (unsigned long long)l->instance);
	}
}

static void served_check(struct world *w, struct model *m, const struct cell *c)
{
	for (uint32_t i = 0; i < SIM_LOCKS; i++) {
		const struct model_lock *l = &m->locks[i];
		const struct node *n = l->instance == 0 ? NULL : cell_node(c, l->instance);
		uint32_t held = n == NULL || n->lock == NULL ? 0 : n->lock->holder_count;
		uint32_t waiting = n == NULL || n->lock == NULL ? 0 : n->lock->waiter_count;

		if (l->instance != 0 && n == NULL)
			sim_fail(w, "lock %u is gone, and nothing deleted it", i);
		else if (held != l->held || waiting != l->waiting)
			sim_fail(w, "lock %u has %u holders and %u in its queue, not %u and %u", i,
				 held, waiting, l->held, l->waiting);
	}
}

/* Returns whether the multi is about the nodes below /vw, which the model does not have. */
static bool is_of_a_watcher(const struct entry *e)
{
	struct bytes path = e->multi.ops[0].path;

	return path.size >= 3 && memcmp(path.data, "/vw", 3) == 0;
}

void sim_model_apply(struct world *w, struct model *m, const struct cell *c, const struct entry *e,
		     const struct outcome *o)
{
	const struct result *r = &o->result;

	model_past_check(w, m, c, e, o);
	if (o->repeated) {
		if (o->effect_count > 0)
			sim_fail(w, "a repeated command has effects");
		return;
	}
	model_ends_check(w, m, c, e, o);
	if (e->kind == ENTRY_MULTI && (is_of_a_watcher(e) || is_of_a_cacher(e->multi.ops[0].path)))
		return;
	if (e->kind == ENTRY_MULTI) {
		for (struct model_lock *l = m->locks; l < m->locks + SIM_LOCKS; l++)
			l->is_barred = cell_restore_wait_bars(c, cell_node(c, l->instance));
		model_multi(w, m, c, e, o);
		served_check(w, m, c);
		return;
	}
	if (r->error == ERROR_OK && e->kind == ENTRY_NODE_CREATE && r->created)
		model_node_created(w, m, c, cell_node(c, r->instance));
	/* A claim may create the node that it acquires. */
	if (e->kind == ENTRY_ACQUIRE && o->effect_count > 0 &&
	    o->effects[0].kind == EFFECT_NODE_CREATED)
		model_node_created(w, m, c, cell_node(c, e->acquire.instance));
	if (e->kind == ENTRY_ACQUIRE && (r->ticket.n != 0 || r->error == ERROR_DEADLOCK))
		model_circle_check(w, m, model_lock_find(m, e->acquire.instance), e, r->error);
	if (r->error == ERROR_OK && e->kind == ENTRY_ACQUIRE)
		acquired(w, m, c, e, r);
	if (r->error == ERROR_OK && e->kind == ENTRY_NODE_WRITE)
		model_written(w, m, c, e->node_write.instance);
	if (e->kind == ENTRY_NODE_DELETE)
		deletion_check(w, m, e, r);
	if (e->kind == ENTRY_PRUNE)
		pruned_check(w, m, o);
	absence_note(m, e, r);
	for (uint32_t i = 0; i < o->effect_count; i++)
		model_effect(w, m, c, &o->effects[i]);
	if (e->kind == ENTRY_NODE_DELETE)
		served_check(w, m, c);
}
