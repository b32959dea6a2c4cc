/*
 * Takeover: a new master visits older sessions and locks in batches.
 *
 * It serves at once. Sessions get their leases, and lock-delays begin again, as of the moment at
 * which the mastership began, but some thousands of them in each tick. A cell may have a hundred
 * thousand sessions and a million locks: if the master visited them all at once, it would lose its
 * lease meanwhile. A session whose client comes sooner gets its lease then: see lease_find().
 */
#include "master/master_internal.h"

/* Batches for one tick. Checking one session or lock takes a microsecond at most. */
#define SESSIONS_IN_A_TICK 2048
#define LOCKS_IN_A_TICK 4096

void takeover_begin(struct master *m)
{
	m->takeover = (struct takeover){
		.phase = TAKEOVER_SESSIONS,
		.began_ns = m->session_now_ns,
		.revision = cell_meta(m->cell)->revision,
	};
}

bool takeover_is_over(const struct takeover *t)
{
	return t->phase == TAKEOVER_OVER;
}

static bool sessions_continue(struct master *m)
{
	for (uint32_t i = 0; i < visits_at_once(m, SESSIONS_IN_A_TICK); i++) {
		const struct session *s = cell_session_after(m->cell, m->takeover.session);

		if (s == NULL || s->id.n > m->takeover.revision.n)
			return false;
		(void)lease_find(m, s->id);
		m->takeover.session = s->id;
	}
	return true;
}

static bool locks_continue(struct master *m)
{
	for (uint32_t i = 0; i < visits_at_once(m, LOCKS_IN_A_TICK); i++) {
		const struct node *n = cell_locked_after(m->cell, m->takeover.lock);

		if (n == NULL || n->instance > m->takeover.revision.n)
			return false;
		if (n->lock->delay_ns > 0 && n->lock->delay_began.n <= m->takeover.revision.n)
			lock_delay_watch(m, n->instance, n->lock->delay_ns, n->lock->delay_began);
		m->takeover.lock = n->instance;
	}
	return true;
}

void takeover_continue(struct master *m, const struct moment *at)
{
	switch (m->takeover.phase) {
	case TAKEOVER_SESSIONS:
		if (sessions_continue(m))
			break;
		m->takeover.phase = TAKEOVER_LOCKS;
		former_leases_check(m, at->now_ns);
		/* fall through */
	case TAKEOVER_LOCKS:
		if (locks_continue(m))
			break;
		m->takeover.phase = TAKEOVER_OVER;
		/* The former master may have left ephemeral nodes without keepers. */
		reap_from(m, 0);
		reap_continue(m, at);
		break;
	case TAKEOVER_OVER:
		break;
	}
}
