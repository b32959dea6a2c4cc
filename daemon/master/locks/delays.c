/*
 * Lock-delays: how long the locks of a failed session are still barred (Chubby section 2.4).
 *
 * The master ends each delay with an entry. While delays run, it also logs the claim clock and
 * marks when they began (claims/expiry.c), so that a new master continues them. The time since the
 * last logged reading is lost, so a delay may last longer, but never less.
 *
 * The holders of a million locks may die together. So there is no timer for each delay, but one
 * heap of small records. A delay that is over ends at once if a client waits for the lock or asks
 * for it, or if its ephemeral node can be deleted. All others end in the background, some thousands
 * a second.
 */
#include "master/master_internal.h"

/* Delays that are handled in one tick. */
#define DUE_IN_A_TICK 1024u
/* Most urgent ends that the log has not decided yet: those for which a client waits. */
#define URGENT_MAX 1024u
/* Ends in the background: how many at a time, how many under way, and the pause between them. */
#define BACKGROUND_AT_ONCE 128u
#define BACKGROUND_UNDER_WAY_MAX (URGENT_MAX / 4)
#define BACKGROUND_EVERY_NS (10 * NS_PER_MS)
/* Beginnings that are closer to each other than this count as one. */
#define BEGINNINGS_APART_NS (10 * NS_PER_MS)

static bool is_before(const struct lock_delay *a, const struct lock_delay *b)
{
	return a->due_ns != b->due_ns ? a->due_ns < b->due_ns : a->began.n < b->began.n;
}

static void heap_push(struct lock_delays *d, struct lock_delay delay)
{
	uint32_t at = d->count++;

	GROW(d->heap, at, d->capacity);
	for (; at > 0 && is_before(&delay, &d->heap[(at - 1) / 2]); at = (at - 1) / 2)
		d->heap[at] = d->heap[(at - 1) / 2];
	d->heap[at] = delay;
}

static struct lock_delay heap_pop(struct lock_delays *d)
{
	struct lock_delay first = d->heap[0], last;
	uint32_t at = 0;

	CHECK(d->count > 0);
	last = d->heap[--d->count];
	for (;;) {
		uint32_t child = 2 * at + 1;

		if (child + 1 < d->count && is_before(&d->heap[child + 1], &d->heap[child]))
			child++;
		if (child >= d->count || !is_before(&d->heap[child], &last))
			break;
		d->heap[at] = d->heap[child];
		at = child;
	}
	d->heap[at] = last;
	return first;
}

/* ---- when they began ------------------------------------------------------------------------ */

int64_t master_claim_clock_ms(const struct master *m)
{
	return m->serving ? claim_clock_ms(&m->claims.clock, m->session_now_ns)
			  : cell_meta(m->cell)->claim_clock_ms;
}

static void beginning_note(struct master *m, struct revision began)
{
	struct lock_delays *d = &m->delays;
	uint64_t last = d->beginning_count - 1;

	if (d->beginnings == NULL)
		d->beginnings = mem_zalloc(LOCK_BEGINNINGS_MAX * sizeof(d->beginnings[0]));
	else if (m->session_now_ns - d->beginnings[last % LOCK_BEGINNINGS_MAX].at_ns <
		 BEGINNINGS_APART_NS)
		return;
	d->beginnings[d->beginning_count++ % LOCK_BEGINNINGS_MAX] =
		(struct lock_beginning){began, m->session_now_ns};
}

/* Returns when a delay of a former mastership had begun. Both readings were rounded. */
static int64_t inherited_began_at(const struct master *m, struct revision began)
{
	const int64_t elapsed_ms = m->claims.clock.began_ms -
				   cell_delay_began_ms(cell_meta(m->cell), began) - 2;

	return m->takeover.began_ns -
	       time_earlier(time_later(elapsed_ms, 0) * NS_PER_MS, CELL_LOCK_DELAY_MAX_NS);
}

/* Returns a time at which the delay had begun for certain. */
static int64_t began_at(const struct master *m, struct revision began)
{
	const struct lock_delays *d = &m->delays;
	uint64_t low = d->beginning_count > LOCK_BEGINNINGS_MAX
			       ? d->beginning_count - LOCK_BEGINNINGS_MAX
			       : 0;
	uint64_t high = d->beginning_count, first = low;

	if (began.n <= m->takeover.revision.n)
		return inherited_began_at(m, began);
	while (low < high) {
		uint64_t middle = low + (high - low) / 2;

		if (d->beginnings[middle % LOCK_BEGINNINGS_MAX].revision.n <= began.n)
			low = middle + 1;
		else
			high = middle;
	}
	/* A time before the remembered ones is so long ago that even the longest delay is over. */
	return low == first ? m->takeover.began_ns
			    : d->beginnings[(low - 1) % LOCK_BEGINNINGS_MAX].at_ns +
				      BEGINNINGS_APART_NS - 1;
}

void lock_delay_watch(struct master *m, uint64_t instance, int64_t delay_ns, struct revision began)
{
	int64_t began_ns = m->session_now_ns;

	if (began.n <= m->takeover.revision.n)
		began_ns = inherited_began_at(m, began);
	else
		beginning_note(m, began);
	if (m->delays.newest.n < began.n)
		m->delays.newest = began;
	heap_push(&m->delays, (struct lock_delay){began_ns + delay_ns, delay_ns, instance, began});
}

int64_t lock_delay_left_ns(const struct master *m, const struct node *n)
{
	int64_t left_ns;

	CHECK(n->lock != NULL);
	if (n->lock->delay_ns <= 0)
		return 0;
	left_ns = began_at(m, n->lock->delay_began) + n->lock->delay_ns - m->session_now_ns;
	return left_ns < 0 ? 0 : time_earlier(left_ns, n->lock->delay_ns);
}

/* Queues the delay again, since a session waits for the lock from now on. If the delay was over
 * when the session asked, it may be in the background list. */
void lock_delay_has_waiter(struct master *m, const struct node *n)
{
	if (n != NULL && n->lock != NULL && n->lock->delay_ns > 0 &&
	    lock_delay_left_ns(m, n) <= BEGINNINGS_APART_NS)
		heap_push(&m->delays,
			  (struct lock_delay){began_at(m, n->lock->delay_began) + n->lock->delay_ns,
					      n->lock->delay_ns, n->instance,
					      n->lock->delay_began});
}

/* ---- their end ------------------------------------------------------------------------------ */

/* Returns the node of a delay that is still in force, or NULL. A deleted node took its delay along,
 * and a second failed shared hold begins it again. Of several holds that failed at once the longest
 * delay counts. */
static const struct node *node_of(const struct master *m, const struct lock_delay *d)
{
	const struct node *n = cell_node(m->cell, d->instance);

	return n != NULL && n->lock != NULL && n->lock->delay_ns > 0 &&
			       n->lock->delay_began.n == d->began.n &&
			       n->lock->delay_ns == d->delay_ns
		       ? n
		       : NULL;
}

/* Proposes the end. The entry names the epoch and the delay, so that it is void if a new master
 * decides otherwise. */
static void end_propose(struct master *m, const struct moment *at, uint64_t instance,
			struct revision began)
{
	struct entry e = {
		.kind = ENTRY_LOCK_DELAY_END,
		.guard_epoch = m->epoch,
		.lock_delay_end = {.instance = instance, .began = began},
	};

	m->delays.ending++;
	propose(m, at, &e);
}

void lock_delay_end_applied(struct lock_delays *d)
{
	if (d->ending > 0)
		d->ending--;
}

void lock_delay_end_if_over(struct master *m, const struct moment *at, const struct node *n)
{
	if (n != NULL && n->lock != NULL && n->lock->delay_ns > 0 && lock_delay_left_ns(m, n) == 0)
		end_propose(m, at, n->instance, n->lock->delay_began);
}

static bool is_urgent(const struct node *n)
{
	return n->lock->waiter_count > 0 || (n->ephemeral && n->keeper_count == 0);
}

static void background_add(struct lock_delays *d, struct lock_delay delay)
{
	GROW(d->background, d->background_count, d->background_capacity);
	d->background[d->background_count++] = delay;
}

static void background_end(struct master *m, const struct moment *at)
{
	struct lock_delays *d = &m->delays;

	if (d->background_count == 0 || m->session_now_ns < d->background_ns ||
	    d->ending >= BACKGROUND_UNDER_WAY_MAX)
		return;
	for (uint32_t i = 0; i < BACKGROUND_AT_ONCE && d->background_count > 0; i++) {
		const struct lock_delay *delay = &d->background[--d->background_count];

		if (node_of(m, delay) != NULL)
			end_propose(m, at, delay->instance, delay->began);
	}
	d->background_ns = m->session_now_ns + BACKGROUND_EVERY_NS;
}

void lock_delays_end(struct master *m, const struct moment *at)
{
	struct lock_delays *d = &m->delays;

	for (uint32_t i = 0; i < DUE_IN_A_TICK && d->ending < URGENT_MAX && d->count > 0 &&
			     d->heap[0].due_ns <= m->session_now_ns;
	     i++) {
		const struct lock_delay delay = heap_pop(d);
		const struct node *n = node_of(m, &delay);

		if (n == NULL)
			continue;
		if (is_urgent(n))
			end_propose(m, at, delay.instance, delay.began);
		else
			background_add(d, delay);
	}
	background_end(m, at);
}

int64_t lock_delays_next(const struct lock_delays *d)
{
	int64_t next_ns = d->background_count > 0 && d->ending < BACKGROUND_UNDER_WAY_MAX
				  ? d->background_ns
				  : TIME_NEVER;

	/* With more ends under way, the master first waits for the log. */
	if (d->count > 0 && d->ending < URGENT_MAX)
		next_ns = time_earlier(next_ns, d->heap[0].due_ns);
	return next_ns;
}

void lock_delays_stop(struct lock_delays *d)
{
	free(d->heap);
	free(d->background);
	free(d->beginnings);
	*d = (struct lock_delays){0};
}
