/*
 * The longest wait of an acquire: its wait_ms.
 *
 * Every replica counts it on its own clock, from the moment at which it applied the entry. So a new
 * master knows how much of it is over, and has nothing to prepare. Nothing about it is stored, and
 * clocks are not compared: a replica that started since counts from its start.
 */
#include "master/master_internal.h"

/* Pause before the end is proposed again: after a change of the master the first proposal is
 * void. */
#define AGAIN_NS (1 * NS_PER_S)

static struct lock_wait *wait_find(struct lock_waits *waits, uint64_t instance, uint64_t ticket)
{
	struct lock_wait *w, key;

	/* clang-tidy takes an initializer for half of the key. */
	memset(&key, 0, sizeof(key));
	key.key.instance = instance;
	key.key.ticket = ticket;
	HASH_FIND(hh, waits->by_key, &key.key, sizeof(key.key), w);
	return w;
}

static void wait_drop(struct lock_waits *waits, struct lock_wait *w)
{
	timers_cancel(&waits->timers, &w->timer);
	HASH_DEL(waits->by_key, w);
	free(w);
}

static void wait_count(struct master *m, uint64_t instance, const struct lock_waiter *waiter,
		       int64_t since_ns)
{
	struct lock_wait *w;

	if (waiter->wait_ns <= 0 || wait_find(&m->waits, instance, waiter->ticket.n) != NULL)
		return;
	w = mem_zalloc(sizeof(*w));
	w->key.instance = instance;
	w->key.ticket = waiter->ticket.n;
	w->session = waiter->session;
	w->handle = waiter->handle;
	w->timer.owner = w;
	HASH_ADD(hh, m->waits.by_key, key, sizeof(w->key), w);
	timers_set(&m->waits.timers, &w->timer, since_ns + waiter->wait_ns);
}

void lock_waits_load(struct master *m)
{
	const struct node *n = NULL;

	while ((n = cell_used_lock_after(m->cell, n == NULL ? BYTES_NONE : n->path, true)) !=
	       NULL) {
		for (uint32_t i = 0; i < n->lock->waiter_count; i++)
			wait_count(m, n->instance, lock_waiter_at(n->lock, i),
				   m->config.started_ns);
	}
}

void lock_waits_applied(struct master *m, const struct moment *at, const struct entry *e,
			const struct outcome *o)
{
	const struct acquisition *a = entry_acquisition(e);
	const struct lock_waiter *waiter;

	for (uint32_t i = 0; i < o->effect_count; i++) {
		const struct effect *f = &o->effects[i];
		struct lock_wait *w = f->kind == EFFECT_GRANTED || f->kind == EFFECT_WAIT_ENDED
					      ? wait_find(&m->waits, f->instance, f->ticket.n)
					      : NULL;

		if (w != NULL)
			wait_drop(&m->waits, w);
	}
	if (a == NULL || o->repeated || o->result.error != ERROR_OK || o->result.ticket.n == 0)
		return;
	waiter = cell_waiter(m->cell, o->result.instance, e->session, a->handle);
	if (waiter != NULL)
		wait_count(m, o->result.instance, waiter, at->now_ns);
}

/*
 * The proposals name the epoch and the ticket, so that they are void if a new master decides
 * otherwise, or if the wait ended by itself. Without the master's lease no wait runs out.
 */
void lock_waits_end(struct master *m, const struct moment *at)
{
	struct timer *t;

	for (uint32_t i = 0; i < MASTER_BATCH && at->now_ns < at->lease_until_ns &&
			     (t = timers_expire(&m->waits.timers, at->now_ns)) != NULL;
	     i++) {
		struct lock_wait *w = t->owner;
		struct entry e = {
			.kind = ENTRY_CANCEL,
			.guard_epoch = m->epoch,
			.session = w->session,
			.cancel = {.instance = w->key.instance,
				   .handle = w->handle,
				   .ticket = {w->key.ticket},
				   .expired = true},
		};

		propose(m, at, &e);
		timers_set(&m->waits.timers, t, at->now_ns + AGAIN_NS);
	}
}

int64_t lock_waits_next(const struct lock_waits *waits, const struct moment *at)
{
	return at->now_ns < at->lease_until_ns ? timers_next(&waits->timers) : TIME_NEVER;
}

void lock_waits_free(struct lock_waits *waits)
{
	struct lock_wait *w, *next;

	HASH_ITER(hh, waits->by_key, w, next)
		wait_drop(waits, w);
	timers_release(&waits->timers);
}

const char *lock_waits_invariants(const struct master *m)
{
	const struct lock_wait *w, *next;

	HASH_ITER(hh, m->waits.by_key, w, next) {
		const struct lock_waiter *waiter = cell_waiter(m->cell, w->key.instance, w->session,
							       w->handle);

		if (waiter == NULL || waiter->ticket.n != w->key.ticket)
			return "M6: a wait is counted that is over";
	}
	return NULL;
}
