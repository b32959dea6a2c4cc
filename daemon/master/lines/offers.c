/* Offers the free nodes of each line to its waiters. lines.h has the rules. */
#include "master/lines/line.h"

#include <inttypes.h>

#include "master/access/handle.h"

#define STEPS_IN_A_TICK 4096
#define ANSWER_STEPS INT64_C(16)
/* A line without waiters keeps its index for this long. */
#define UNUSED_NS (60 * NS_PER_S)
/* From its second miss on, an offer goes to this many times more waiters. A frozen machine can
 * leave hundreds of them in a row. */
#define WIDTH_GROWTH 4u
#define WIDTH_MAX 64u
/* Older clients poll twice a second. One that misses its turn gets another one after a pause. */
#define OLDER_OFFER_NS NS_PER_S
#define OLDER_PAUSE_NS (10 * NS_PER_S)

static bool is_free(const struct master *m, const struct line *l, struct job_id node,
		    const struct line_search *s)
{
	return l->kind == LINE_OF_SLOTS ? slot_is_free(m->cell, l, node)
					: job_is_free(m->cell, l, node, s->now_unix_ms);
}

static struct offer *offer_new(struct line *l, struct job_id node)
{
	struct offer *o = mem_zalloc(sizeof(*o));

	o->node = node;
	o->line = l;
	o->timer = (struct timer){.kind = LINE_TIMER_OFFER, .owner = o};
	HASH_ADD(hh, l->offers, node, sizeof(o->node), o);
	return o;
}

void offer_end(struct master *m, struct offer *o)
{
	struct line *l;

	if (o == NULL)
		return;
	l = o->line;
	if (l->kept_for_older == o)
		l->kept_for_older = NULL;
	timers_cancel(&m->lines.timers, &o->timer);
	HASH_DEL(l->offers, o);
	if (l->jobs != NULL)
		job_index_update(m->cell, l, o->node);
	free(o);
	line_wake(&m->lines, l);
}

/* ---- answering ------------------------------------------------------------------------------ */

/* Refuses a waiter whose session is gone, or whose client has moved to another connection. */
static bool is_listening(struct master *m, struct line_waiter *w)
{
	const struct open_call *c = w->call;
	const struct session *s = cell_session(m->cell, c->session);

	if (s == NULL || s->ended)
		line_waiter_refuse(m, w, ERROR_SESSION_EXPIRED, NULL);
	else if (stream_is_left(&m->streams, c->stream, c->session))
		line_waiter_refuse(m, w, ERROR_UNAVAILABLE, "this session has another stream");
	else
		return true;
	return false;
}

/* Rights can be withdrawn during a wait, and a batch can have an ACL of its own. */
static bool may_see(struct master *m, const struct line_waiter *w, struct job_id node,
		    const char **ret_why)
{
	char text[LINE_PATH_BYTES];

	return path_allowed(m, w->principal, w->line->path, HANDLE_READ, ret_why) &&
	       (node.batch == 0 || path_allowed(m, w->principal,
						path_below(text, w->line->path,
							   BATCH_PREFIX "%020" PRIu64, node.batch),
						HANDLE_READ, ret_why));
}

/* Tells the waiter of the offer, which may be NULL. Returns false if it was refused instead. */
static bool answer(struct master *m, struct line_waiter *w, struct offer *o)
{
	const struct job_id node = o != NULL ? o->node : (struct job_id){0};
	struct reply out = {.kind = MESSAGE_OFFER,
			    .offer = {.batch = node.batch, .number = node.number}};
	struct open_call *c = w->call;
	struct line *l = w->line;
	const char *why = NULL;

	if (!is_listening(m, w))
		return false;
	if (!may_see(m, w, node, &why)) {
		line_waiter_refuse(m, w, ERROR_PERMISSION_DENIED, why);
		return false;
	}
	if (o != NULL && o->timer.position == 0)
		timers_set(&m->lines.timers, &o->timer, m->session_now_ns + w->offer_ns);
	out.offer.has_older_waiters = node_is_locked(cell_node_at(m->cell, l->path));
	if (l->jobs != NULL)
		jobs_describe(m, l, &out.offer);
	reply_with(m, c->call, true, &out);
	line_call_remove(m, c);
	call_done(m, c);
	return true;
}

void line_call_timeout(struct master *m, struct open_call *c)
{
	(void)answer(m, c->line_waiter, NULL);
}

/* ---- serving a line ------------------------------------------------------------------------- */

/* Returns the client of an older release that has arrived before this waiter, or NULL. */
static const struct lock_holder *older_before(struct master *m, const struct moment *at,
					      const struct line_waiter *w)
{
	const struct line *l = w->line;
	const struct node *n = cell_node_at(m->cell, l->path);
	uint32_t next;

	if (w->is_try || l->kept_for_older != NULL || !node_is_locked(n))
		return NULL;
	next = m->session_now_ns < l->passed_until_ns ? lock_holders_until(n->lock, l->passed) : 0;
	return next < n->lock->holder_count && lock_holder_at(n->lock, next)->since_unix_ms <=
						       line_waiter_since_unix_ms(m, at, w)
		       ? lock_holder_at(n->lock, next)
		       : NULL;
}

/* A client that does not wait takes whatever is free, so it competes for open offers too. */
static struct offer *offer_to_share(const struct master *m, const struct line *l,
				    struct line_search *s)
{
	struct offer *o = l->offers;

	for (; o != NULL && !is_free(m, l, o->node, s); o = o->hh.next)
		s->steps_left--;
	return o;
}

/* Serves the waiter if possible. Returns false if the caller should stop serving the line. */
static bool serve_first(struct master *m, const struct moment *at, struct line_waiter *w,
			struct line_search *s)
{
	const struct lock_holder *older = older_before(m, at, w);
	struct line *l = w->line;
	struct job_id node;
	struct offer *o;

	if (master_restore_wait_ns(m) > 0) {
		(void)answer(m, w, NULL); /* Only tries are served in that time. */
		return true;
	}
	if (!(l->kind == LINE_OF_SLOTS ? slots_find(m->cell, l, s, &node)
				       : jobs_find(m->cell, l, s, &node))) {
		if (s->is_unfinished || !w->is_try)
			return false;
		(void)answer(m, w, offer_to_share(m, l, s));
		return true;
	}
	o = offer_new(l, node);
	if (older != NULL) {
		l->kept_for_older = o;
		l->passed = older->grant;
		l->passed_until_ns = m->session_now_ns + OLDER_PAUSE_NS;
		timers_set(&m->lines.timers, &o->timer, m->session_now_ns + OLDER_OFFER_NS);
	} else if (!answer(m, w, o)) {
		offer_end(m, o);
	}
	return true;
}

static bool still_fits(const struct master *m, const struct line *l)
{
	return line_fits(m->cell, l->path, 0) &&
	       (l->kind == LINE_OF_JOBS || slots_fit(m->cell, l->path, 0));
}

/* A restored cell also makes no offers while it grants no locks. */
static int64_t gathered_at(const struct master *m)
{
	const int64_t left_ns = master_restore_wait_ns(m);

	if (left_ns > 0)
		return m->session_now_ns + time_later(left_ns, LINE_GATHER_NS);
	return m->takeover.began_ns + LINE_GATHER_NS;
}

static void line_serve(struct master *m, const struct moment *at, struct line *l,
		       struct line_search *s)
{
	const int64_t gathered_ns = gathered_at(m);
	const bool is_gathering = m->session_now_ns < gathered_ns, fits = still_fits(m, l);
	int64_t wake_ns = is_gathering ? gathered_ns : m->session_now_ns + UNUSED_NS;
	struct line_waiter *w;

	s->is_unfinished = false;
	s->again_in_ms = 0;
	while ((w = line_first(&l->tries)) != NULL ||
	       (!is_gathering && (w = line_first(&l->waiters)) != NULL)) {
		s->is_unfinished = s->steps_left <= ANSWER_STEPS;
		if (s->is_unfinished)
			break;
		if (!fits)
			line_waiter_refuse(m, w, ERROR_NOT_FOUND, line_does_not_fit);
		else if (!serve_first(m, at, w, s))
			break;
		s->steps_left -= ANSWER_STEPS;
	}
	if (s->is_unfinished)
		line_wake(&m->lines, l);
	if (s->again_in_ms > 0)
		wake_ns = time_earlier(wake_ns, m->session_now_ns + s->again_in_ms * NS_PER_MS);
	timers_set(&m->lines.timers, &l->timer, wake_ns);
}

/* ---- time ----------------------------------------------------------------------------------- */

/* Returns whether a missed offer may go straight to the next waiters. Otherwise it ends, and
 * line_serve() decides who gets the node. */
static bool may_pass_on(struct master *m, const struct moment *at, const struct offer *o,
			struct line_search *s)
{
	const struct line *l = o->line;
	const struct line_waiter *next = line_first(&l->waiters);

	return next != NULL && o != l->kept_for_older && m->session_now_ns >= gathered_at(m) &&
	       older_before(m, at, next) == NULL && is_free(m, l, o->node, s) &&
	       (l->kind == LINE_OF_JOBS || slots_cover_offers(m->cell, l, s));
}

static void offer_expired(struct master *m, const struct moment *at, struct offer *o,
			  struct line_search *s)
{
	struct line *l = o->line;
	uint32_t width = may_pass_on(m, at, o, s) ? 1 : 0;
	struct line_waiter *w;

	for (uint32_t i = 0; i < o->misses && width > 0 && width < WIDTH_MAX; i++)
		width *= WIDTH_GROWTH;
	o->misses++;
	for (; width > 0 && (w = line_first(&l->waiters)) != NULL; width--) {
		(void)answer(m, w, o);
		s->steps_left -= ANSWER_STEPS;
	}
	if (o->timer.position == 0)
		offer_end(m, o);
}

static void line_timer_fired(struct master *m, struct line *l)
{
	if (l->waiters.count + l->tries.count > 0)
		line_wake(&m->lines, l);
	else if (m->session_now_ns - l->used_ns >= UNUSED_NS)
		line_free(m, l);
	else
		timers_set(&m->lines.timers, &l->timer, l->used_ns + UNUSED_NS);
}

bool lines_are_due(const struct lines *all)
{
	return all->due != NULL || all->retired != NULL;
}

void lines_tick(struct master *m, const struct moment *at)
{
	struct line_search s = {.now_unix_ms = line_now_unix_ms(m, at),
				.steps_left = STEPS_IN_A_TICK};
	struct timer *t;

	job_indexes_free_some(&m->lines);
	/* Expiries leave half of the steps to the lines that are due. */
	for (; s.steps_left > STEPS_IN_A_TICK / 2 &&
	       (t = timers_expire(&m->lines.timers, m->session_now_ns)) != NULL;
	     s.steps_left -= ANSWER_STEPS) {
		if (t->kind == LINE_TIMER_OFFER)
			offer_expired(m, at, t->owner, &s);
		else
			line_timer_fired(m, t->owner);
	}
	for (; s.steps_left > 2 * ANSWER_STEPS && m->lines.due != NULL;
	     s.steps_left -= ANSWER_STEPS) {
		struct line *l = m->lines.due;

		DL_DELETE(m->lines.due, l);
		l->prev = l->next = NULL;
		line_serve(m, at, l, &s);
	}
}
