/*
 * Keeps slots short (docs/design.md, 5). Every replica applies a slot in one go.
 *
 * Each proposal gets a weight: the steps that it will take. The log closes a slot when its weights
 * reach PAXOS_SLOT_WEIGHT. Work that can be divided is also limited by the entry's batch, so it
 * takes no longer if the state changes before the entry is applied. What is left over is done by
 * ENTRY_CONTINUE.
 */
#include "master/master_internal.h"

/* The batch of an entry that is expected to be small. A slot has room for 128 of them. */
#define BATCH_LEAST (CELL_BATCH_MAX / 128)
/* Objects of the master that are freed in the time of a step. */
#define OBJECTS_OF_A_STEP 16u

/* Requests that need large batches share one, so that a crowd of them delays no other request. */
static bool has_large_batch(const struct entry *e)
{
	return e->batch > BATCH_LEAST && e->kind != ENTRY_CONTINUE;
}

static bool ends_guest(const struct master *m, const struct entry *e)
{
	const struct session *s = e->kind == ENTRY_SESSION_END && cell_guest_count(m->cell) > 0
					  ? cell_session(m->cell, e->session)
					  : NULL;

	return (s != NULL && s->guest != NULL) || change_ends_guest(e);
}

static uint32_t batch_for(const struct master *m, const struct entry *e, uint32_t steps)
{
	/* The nodes of a guest go at one revision if they can, with some that are under way. */
	if (ends_guest(m, e))
		steps += BATCH_LEAST;
	else if (steps < BATCH_LEAST ||
		 (e->kind != ENTRY_CONTINUE && m->batches.steps_under_way >= CELL_BATCH_MAX))
		steps = BATCH_LEAST;
	return steps < m->config.batch_max ? steps : m->config.batch_max;
}

/* ---- steps that only the master knows -------------------------------------------------------- */

/* A deletion also ends the holds that its session is about to get. */
static uint32_t deleting_steps(const struct lease *l, const struct entry *e)
{
	bool deletes = e->kind == ENTRY_NODE_DELETE;
	uint32_t steps = 0;

	for (uint32_t i = 0; e->kind == ENTRY_MULTI && i < e->multi.count; i++)
		deletes = deletes || e->multi.ops[i].kind == MULTI_DELETE;
	for (const struct open_call *c = l->acquiring;
	     deletes && c != NULL && steps < CELL_BATCH_MAX; c = c->next_held)
		steps += c->kind == MESSAGE_MULTI ? c->multi.acquire_count : 1;
	return steps;
}

/* Nobody waits for a session that has no lock, is getting none, and is within no other one. */
static bool search_ends_at_once(const struct master *m, const struct lease *l)
{
	const struct session *s = cell_session(m->cell, (struct session_id){l->session});

	return s != NULL && s->lock_count == 0 && s->within.n == 0 && l->acquiring == NULL;
}

static uint32_t fixed_steps(struct master *m, const struct entry *e, uint32_t steps)
{
	const bool searches = e->kind == ENTRY_ACQUIRE && steps > 0;
	const struct lease *l = NULL;

	if (searches || e->kind == ENTRY_SESSION_END || e->kind == ENTRY_NODE_DELETE ||
	    e->kind == ENTRY_MULTI)
		l = lease_find(m, e->session);
	if (l == NULL)
		return steps;
	if (searches)
		return search_ends_at_once(m, l) ? 0 : steps;
	if (e->kind == ENTRY_SESSION_END)
		steps += (l->watch_count + HASH_COUNT(l->lost) + HASH_CNT(by_origin, l->waits)) /
			 OBJECTS_OF_A_STEP;
	return steps + deleting_steps(l, e);
}

/* ---- proposals ------------------------------------------------------------------------------- */

void batch_assign(struct master *m, struct entry *e, uint32_t access_steps)
{
	const struct entry_steps steps = cell_entry_steps(m->cell, e);

	if ((entry_has(e, ENTRY_BATCHED) || entry_acquisition(e) != NULL) &&
	    cell_meta(m->cell)->format >= CELL_FORMAT_BATCHES)
		e->batch = batch_for(m, e, steps.divisible);
	e->ends_guests_atomically = cell_meta(m->cell)->format >= CELL_FORMAT_PARTS &&
				    (e->kind == ENTRY_CONTINUE || ends_guest(m, e));
	if (has_large_batch(e))
		m->batches.steps_under_way += e->batch;
	e->weight = (e->batch != 0 ? e->batch : steps.divisible) + fixed_steps(m, e, steps.fixed) +
		    access_steps;
}

void batch_decided(struct batches *b, const struct entry *e)
{
	/* The host may give an entry to the log beside the master. */
	if (has_large_batch(e) && b->steps_under_way >= e->batch)
		b->steps_under_way -= e->batch;
}
