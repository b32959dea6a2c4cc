/*
 * Waits for any one of several locks: a slot of a semaphore, or a job of a queue.
 *
 * The master keeps the waiters in order, and offers each free node to one of them. The waiter then
 * tries that node's lock, and asks again if another client was faster. No waiter queues for the
 * lock of a node: the cell would grant it even if the waiter were stopped or dead.
 *
 * An older master keeps no line. Then each waiter looks for a free node itself, after every change
 * and with backoff in between, and the fastest one wins. python/chubby/_semaphore.py does the same.
 */
#include "recipes/recipe.h"

#include "base/clock.h"

#define POLL_MIN_NS (10 * NS_PER_MS)
#define POLL_MAX_NS (500 * NS_PER_MS)
/* A waiter spends at most this fraction of its time on polling a large queue. */
#define POLL_DUTY_DIVISOR 10

struct waiter {
	struct attempt *attempt;
	const struct search *search;
	int64_t arrived_ns;
	uint32_t misses;
	/* These are for an older master. */
	struct chubby_call *feed; /* owned; waits for changes below the directory */
	uint64_t after;
	int64_t poll_ns;
};

static enum chubby_code offer_await(struct waiter *w, bool waits, struct offer *ret_offer)
{
	struct attempt *a = w->attempt;
	const struct recipe *r = a->recipe;
	struct chubby_call *call;
	enum chubby_code code = offer_start(r->cell, r->path, w->search->slots, r->owner,
					    waits ? -1 : 0,
					    (clock_now_ns() - w->arrived_ns) / NS_PER_MS, w->misses,
					    NULL, NULL, &call, &a->error);

	if (code == CHUBBY_OK)
		code = waits ? attempt_wait(a, call) : attempt_step(a, call);
	return code == CHUBBY_OK ? offer_finish(call, ret_offer, &a->error) : code;
}

/* Waits for a reason to repeat a search that has taken `search_ns`, and has found nothing. */
static enum chubby_code change_await(struct waiter *w, int64_t search_ns)
{
	struct attempt *a = w->attempt;
	struct chubby_changes changes;
	enum chubby_code code = CHUBBY_OK;
	int64_t until_ns;

	if (w->feed == NULL)
		code = chubby_changes_start(a->recipe->cell, a->recipe->path, CHUBBY_WATCH_BELOW,
					    w->after, recipe_on_done, a->recipe, &w->feed,
					    &a->error);
	if (code != CHUBBY_OK)
		return code;
	until_ns = clock_now_ns() + time_later(w->poll_ns, POLL_DUTY_DIVISOR * search_ns);
	w->poll_ns = time_earlier(2 * w->poll_ns, POLL_MAX_NS);
	code = recipe_sleep(a->recipe, &w->feed, 1, time_earlier(until_ns, a->until_ns));
	if (code == CHUBBY_CANCELLED)
		return attempt_fail(a, code, "it was cancelled");
	if (!chubby_call_is_done(w->feed))
		return CHUBBY_OK;
	code = chubby_changes_finish(w->feed, &changes, &a->error);
	w->feed = NULL;
	w->poll_ns = POLL_MIN_NS;
	if (code == CHUBBY_OK) {
		w->after = changes.revision;
		chubby_changes_free(&changes);
	}
	return code;
}

/* These return BUSY if another round may bring a node, and DEADLINE_EXCEEDED if none is free. */

static enum chubby_code round_without_master(struct waiter *w, bool waits)
{
	const int64_t start_ns = clock_now_ns();
	enum chubby_code code = w->search->look(w->search->context, w->attempt);

	if (code != CHUBBY_BUSY)
		return code;
	code = waits ? change_await(w, clock_now_ns() - start_ns) : CHUBBY_DEADLINE_EXCEEDED;
	return code == CHUBBY_OK ? CHUBBY_BUSY : code;
}

static enum chubby_code round_run(struct waiter *w)
{
	/* A client that has no time left for its turn still takes what is free. */
	const bool waits = clock_now_ns() < w->attempt->until_ns;
	const struct search *s = w->search;
	struct offer offer = {0};
	enum chubby_code code = offer_await(w, waits, &offer);

	if (code == CHUBBY_OK) {
		code = s->take(s->context, w->attempt, &offer);
		w->misses += offer.node.number != 0;
		return code == CHUBBY_BUSY && !waits && offer.node.number == 0
			       ? CHUBBY_DEADLINE_EXCEEDED
			       : code;
	}
	if (code == CHUBBY_UNIMPLEMENTED)
		code = round_without_master(w, waits);
	if (code != CHUBBY_NOT_FOUND)
		return code == CHUBBY_DEADLINE_EXCEEDED && waits ? CHUBBY_BUSY : code;
	code = s->check(s->context, w->attempt);
	return code == CHUBBY_OK ? CHUBBY_BUSY : code;
}

enum chubby_code line_wait(struct attempt *a, const struct search *s)
{
	struct waiter w = {.attempt = a,
			   .search = s,
			   .arrived_ns = clock_now_ns(),
			   .poll_ns = POLL_MIN_NS};
	enum chubby_code code;

	do
		code = round_run(&w);
	while (code == CHUBBY_BUSY);
	chubby_call_discard(w.feed);
	if (code != CHUBBY_DEADLINE_EXCEEDED)
		return code;
	if (a->is_try)
		return attempt_fail(a, CHUBBY_BUSY, "%s", s->nothing);
	return attempt_fail(a, code, "%s, and the wait timed out", s->nothing);
}
