/*
 * Waits for any one of several locks: a slot of a semaphore, or a job of a queue.
 *
 * Clients take turns by the lock of the directory. Only the one that holds it looks at the nodes,
 * so clients are served in order, and a free node wakes one client, however many wait. That lock
 * protects nothing: a client that looks without it is only less fair.
 *
 * If no node is free, the client puts a probe into the queue of each busy lock. A probe has no
 * lock-delay, and is given back as soon as it is granted. Otherwise a client that died while it
 * waited would be granted every node, and each would stay taken for a lock-delay.
 */
#include "recipes/recipe.h"

#include "base/check.h"

/* The calls that end a wait: one for each handle, and perhaps one for changes behind them. */
struct probes {
	struct chubby_handle *handles[BUSY_MAX]; /* owned */
	struct chubby_call *calls[BUSY_MAX + 1]; /* owned; NULL: finished */
	size_t handle_count, call_count;
	bool has_news; /* a probe was granted, or something has changed */
};

void busy_add(struct busy *b, const char *path)
{
	if (b->count < BUSY_MAX)
		b->paths[b->count++] = mem_strdup(path);
}

static void busy_clear(struct busy *b)
{
	while (b->count > 0)
		free(b->paths[--b->count]);
	b->again_ns = 0;
}

static enum chubby_code probe_add(struct attempt *a, struct probes *p, const char *path)
{
	const struct chubby_acquire_options o = {.lock_delay_ms = 0};
	struct chubby_handle *h;
	enum chubby_code code = step_open(a, path, CHUBBY_WRITE, NULL, &h);

	if (code != CHUBBY_OK)
		return code;
	p->handles[p->handle_count++] = h;
	code = chubby_set_wait_flags(h, CHUBBY_PROBE, &a->error);
	if (code == CHUBBY_OK)
		code = chubby_acquire_start(h, &o, recipe_on_done, a->recipe,
					    &p->calls[p->call_count], &a->error);
	p->call_count += code == CHUBBY_OK ? 1 : 0;
	return code;
}

/* Gives a granted probe back, and waits for that: the next look must find the lock free. */
static enum chubby_code probe_finish(struct attempt *a, struct chubby_handle *h,
				     struct chubby_call *call)
{
	enum chubby_code code = chubby_acquire_finish(call, &a->error);

	if (code == CHUBBY_OK)
		code = chubby_release_start(h, NULL, NULL, &call, &a->error);
	if (code == CHUBBY_OK)
		code = attempt_step(a, call);
	if (code == CHUBBY_OK)
		code = chubby_release_finish(call, &a->error);
	return code == CHUBBY_HANDLE_STALE || code == CHUBBY_LOCK_LOST ? CHUBBY_OK : code;
}

static enum chubby_code changes_start(struct attempt *a, const struct search *s, struct probes *p,
				      uint64_t after)
{
	struct recipe *r = a->recipe;
	enum chubby_code code = chubby_changes_start(r->cell, s->watches ? r->path : s->file,
						     s->watches ? CHUBBY_WATCH_BELOW : 0, after,
						     recipe_on_done, r, &p->calls[p->call_count],
						     &a->error);

	p->call_count += code == CHUBBY_OK ? 1 : 0;
	return code;
}

/* The cell also answers after a minute without changes. Who watches one file then keeps its probes,
 * since new ones would cost log entries. */
static enum chubby_code changes_finish(struct attempt *a, const struct search *s, struct probes *p,
				       uint64_t *after)
{
	struct chubby_changes changes;
	enum chubby_code code = chubby_changes_finish(p->calls[--p->call_count], &changes,
						      &a->error);

	if (code != CHUBBY_OK)
		return code;
	*after = changes.revision;
	p->has_news |= s->watches || changes.count > 0;
	chubby_changes_free(&changes);
	return p->has_news ? CHUBBY_OK : changes_start(a, s, p, *after);
}

static enum chubby_code probes_await(struct attempt *a, const struct search *s, struct probes *p,
				     int64_t again_ns, uint64_t *after)
{
	const int64_t until_ns = again_ns != 0 ? time_earlier(again_ns, a->until_ns) : a->until_ns;
	enum chubby_code code = recipe_sleep(a->recipe, p->calls, p->call_count, until_ns);

	if (code == CHUBBY_DEADLINE_EXCEEDED && until_ns < a->until_ns) {
		p->has_news = true;
		return CHUBBY_OK;
	}
	if (code != CHUBBY_OK)
		return attempt_fail(a, code, "the wait was cancelled, or timed out");
	for (size_t i = 0; i < p->call_count && code == CHUBBY_OK; i++) {
		struct chubby_call *call = p->calls[i];

		if (!chubby_call_is_done(call))
			continue;
		if (i == p->handle_count)
			return changes_finish(a, s, p, after);
		p->calls[i] = NULL;
		p->has_news = true;
		code = probe_finish(a, p->handles[i], call);
	}
	return code;
}

/* Waits until there is a reason to look again. */
static enum chubby_code busy_await(struct attempt *a, const struct search *s,
				   const struct busy *busy, uint64_t *after)
{
	enum chubby_code code = CHUBBY_OK;
	struct probes p = {0};

	for (size_t i = 0; i < busy->count && code == CHUBBY_OK; i++)
		code = probe_add(a, &p, busy->paths[i]);
	if (code == CHUBBY_OK && (s->watches || s->file != NULL))
		code = changes_start(a, s, &p, *after);
	while (code == CHUBBY_OK && !p.has_news)
		code = probes_await(a, s, &p, busy->again_ns, after);
	for (size_t i = 0; i < p.call_count; i++)
		chubby_call_discard(p.calls[i]);
	for (size_t i = 0; i < p.handle_count; i++)
		chubby_close_start(p.handles[i]);
	/* A node that is gone since the look is such a reason too. */
	return code == CHUBBY_NOT_FOUND ? CHUBBY_OK : code;
}

static enum chubby_code search_in_turn(struct attempt *a, struct chubby_handle *directory,
				       const struct search *s, struct busy *busy)
{
	enum chubby_code code = wait_lock(a, directory, 0);
	/* A token is the revision of its grant, so every look is at least as new. */
	uint64_t after = chubby_token(directory);

	while (code == CHUBBY_OK) {
		code = s->look(s->context, a, directory, busy);
		if (code != CHUBBY_BUSY)
			break;
		code = busy_await(a, s, busy, &after);
		busy_clear(busy);
	}
	return code;
}

enum chubby_code turn_search(struct attempt *a, struct chubby_handle *directory,
			     const struct search *s)
{
	struct busy busy = {0};
	enum chubby_code code = a->is_try ? CHUBBY_DEADLINE_EXCEEDED
					  : search_in_turn(a, directory, s, &busy);

	/* A client that has no time left for its turn still takes what is free. */
	if (code == CHUBBY_DEADLINE_EXCEEDED)
		code = s->look(s->context, a, directory, &busy);
	busy_clear(&busy);
	if (code != CHUBBY_BUSY)
		return code;
	if (a->is_try)
		return attempt_fail(a, CHUBBY_BUSY, "%s", s->nothing);
	return attempt_fail(a, CHUBBY_DEADLINE_EXCEEDED, "%s, and the wait timed out", s->nothing);
}
