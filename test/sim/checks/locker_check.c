/* Checks ephemeral locks against the canon: see apps/locker.h. */
#include "apps/locker.h"
#include "checks/convergence.h"

#include <inttypes.h>
#include <string.h>

static struct bytes name_of(const struct node *n)
{
	size_t at = n->path.size;

	while (at > 0 && n->path.data[at - 1] != '/')
		at--;
	return (struct bytes){n->path.data + at, n->path.size - at};
}

bool sim_is_lockers_node(const struct node *n)
{
	return n != NULL && name_of(n).size > 2 && memcmp(name_of(n).data, "vy", 2) == 0;
}

static void key_check(struct world *w, const struct cell *c, const struct outcome *o, uint32_t key)
{
	struct locker_key *k = &w->apps->lockers->keys[key];
	const struct locker_key before = *k;
	const struct node *n = cell_node_at(c, bytes_of_text(sim_keys[key]));
	const struct lock *l = n != NULL ? n->lock : NULL;
	const uint32_t holders = l != NULL ? l->holder_count : 0;

	for (uint32_t i = 0; i < o->effect_count; i++) {
		const struct effect *f = &o->effects[i];

		if (f->instance == k->instance &&
		    (f->kind == EFFECT_LOCK_DELAY_BEGAN || f->kind == EFFECT_LOCK_DELAY_ENDED))
			k->is_delayed = f->kind == EFFECT_LOCK_DELAY_BEGAN;
	}
	if (n == NULL && k->is_delayed)
		sim_fail(w, "%s is deleted within its lock-delay", sim_keys[key]);
	k->instance = n != NULL ? n->instance : 0;
	k->is_shared = holders > 0 && l->mode == LOCK_SHARED;
	if (holders > 1 && !k->is_shared)
		sim_fail(w, "%s has %u exclusive holders", sim_keys[key], holders);
	for (uint32_t i = 0; i < holders; i++) {
		const bool joins = before.is_shared && k->is_shared;

		if (lock_holder_at(l, i)->grant.revision.n <= before.grant)
			continue;
		k->grant = lock_holder_at(l, i)->grant.revision.n;
		k->token = l->period.n;
		if (joins ? k->token < before.token : k->token <= before.token)
			sim_fail(w, "%s: token %" PRIu64 " after %" PRIu64, sim_keys[key], k->token,
				 before.token);
	}
}

/* The node is found by its path, so that two nodes of one name cannot both have a believer. */
static void belief_check(struct world *w, const struct cell *c, const struct sim_app *a,
			 const struct locker_thread *t)
{
	const struct node *n = cell_node_at(c, bytes_of_text(t->path + strlen(LOCKER_CELL)));

	if (n == NULL || cell_holder(c, n->instance, session_identity(a->session),
				     (struct handle_id){t->number}) == NULL)
		sim_fail(w, "a%u believes that it holds %s, and does not", a->index, t->path);
	else if (n->lock->period.n != t->fencing_token ||
		 (n->lock->mode == LOCK_SHARED) != t->is_shared)
		sim_fail(w, "a%u holds %s with another token or mode", a->index, t->path);
}

void sim_lockers_applied(struct world *w, const struct cell *c, const struct outcome *o)
{
	if (w->apps == NULL || w->apps->lockers == NULL)
		return;
	for (uint32_t key = 0; key < LOCKER_KEYS; key++)
		key_check(w, c, o, key);
	for (uint32_t i = 0; i < w->options->clients; i++) {
		for (uint32_t j = 0; j < LOCKER_THREADS; j++) {
			const struct locker_thread *t = &w->apps->lockers->threads[i][j];

			if (t->state == LOCKER_HOLDS && t->key != LOCKER_REVOKED_KEY &&
			    sim_app_leased(w, &w->apps->apps[i]))
				belief_check(w, c, &w->apps->apps[i], t);
		}
	}
}

static void directory_pending(struct world *w, const struct cell *c, const char *path)
{
	const struct node *directory = cell_node_at(c, bytes_of_text(path)), *n;
	struct bytes name = BYTES_NONE;

	while (directory != NULL && (n = cell_child_after(c, directory->instance, name)) != NULL) {
		name = name_of(n);
		if (sim_is_lockers_node(n))
			sim_pending(w, "the node of the ephemeral lock %.*s remains",
				    (int)n->path.size, (const char *)n->path.data);
	}
}

void sim_lockers_pending(struct world *w, const struct cell *c)
{
	if (w->apps->lockers == NULL)
		return;
	directory_pending(w, c, "/");
	directory_pending(w, c, "/k");
}
