/* Creates and ends lines, and keeps their waiters in order. offers.c serves them. */
#include "master/lines/line.h"

#include "master/lines/by_session.h"

/* No client has waited for longer. The limit keeps the arithmetic in range. */
#define WAITED_MAX_NS (INT64_C(1) << 60)

const char line_does_not_fit[] = "this is neither a queue nor a semaphore with that many slots";

struct line *line_find(const struct lines *all, enum line_kind kind, struct bytes path)
{
	struct line *l;

	HASH_FIND(hh, all->by_path[kind], path.data, path.size, l);
	return l;
}

static struct line *line_ensure(struct lines *all, enum line_kind kind, struct bytes path)
{
	struct line *l = line_find(all, kind, path);

	if (l != NULL)
		return l;
	l = mem_zalloc(sizeof(*l) + path.size);
	l->kind = kind;
	l->path = (struct bytes){memcpy(l + 1, path.data, path.size), path.size};
	l->jobs = kind == LINE_OF_JOBS ? job_index_new() : NULL;
	l->timer = (struct timer){.kind = LINE_TIMER_LINE, .owner = l};
	HASH_ADD_KEYPTR(hh, all->by_path[kind], l->path.data, l->path.size, l);
	return l;
}

void line_free(struct master *m, struct line *l)
{
	struct lines *all = &m->lines;

	job_index_retire(all, l->jobs);
	l->jobs = NULL;
	while (l->offers != NULL)
		offer_end(m, l->offers);
	if (l->prev != NULL)
		DL_DELETE(all->due, l);
	timers_cancel(&all->timers, &l->timer);
	timers_release(&l->waiters);
	timers_release(&l->tries);
	HASH_DEL(all->by_path[l->kind], l);
	free(l);
}

void line_wake(struct lines *all, struct line *l)
{
	if (l->prev == NULL && l->waiters.count + l->tries.count > 0)
		DL_APPEND(all->due, l);
}

bool line_has_other_waiters(const struct lines *all, struct bytes path, struct session_id own)
{
	for (int kind = 0; kind < LINE_KINDS; kind++) {
		const struct line *l = line_find(all, (enum line_kind)kind, path);

		for (size_t i = 1; l != NULL && i <= l->waiters.count; i++) {
			const struct line_waiter *w = l->waiters.heap[i]->owner;

			if (w->key.session != own.n)
				return true;
		}
	}
	return false;
}

bool line_fits(const struct cell *cell, struct bytes path, uint32_t slots)
{
	const struct node *n = cell_node_at(cell, path);

	return n != NULL && n->kind == NODE_DIRECTORY && n->parent != 0 &&
	       (slots == 0 || slots_fit(cell, path, slots));
}

void lines_stop(struct master *m)
{
	/* There can be too many waiters to visit now. Each one is freed with its call. */
	HASH_CLEAR(hh, m->lines.by_key);
	RB_INIT(&m->lines.by_session);
	m->lines.waiter_count = 0;
	for (int kind = 0; kind < LINE_KINDS; kind++) {
		while (m->lines.by_path[kind] != NULL)
			line_free(m, m->lines.by_path[kind]);
	}
}

void lines_release(struct lines *all)
{
	while (all->retired != NULL)
		job_indexes_free_some(all);
	timers_release(&all->timers);
}

/* ---- waiters -------------------------------------------------------------------------------- */

static struct bytes text_store(uint8_t **at, struct bytes text)
{
	const struct bytes copy = {*at, text.size};

	if (text.size > 0)
		memcpy(*at, text.data, text.size);
	*at += text.size;
	return copy;
}

void line_join(struct master *m, const struct inbound *in, struct open_call *c)
{
	const struct request *r = in->r;
	struct line *l = line_ensure(&m->lines, r->offer.slots != 0 ? LINE_OF_SLOTS : LINE_OF_JOBS,
				     in->path);
	struct line_waiter *w = mem_zalloc(sizeof(*w) + r->principal.size + r->offer.owner.size);
	uint8_t *texts = (uint8_t *)(w + 1);

	w->key = (struct line_waiter_key){r->session.n, r->offer.waiter};
	w->call = c;
	w->line = l;
	w->place.owner = w;
	w->offer_ns = time_earlier(r->offer.take_ns > 0 ? r->offer.take_ns : LINE_OFFER_DEFAULT_NS,
				   LINE_OFFER_MAX_NS);
	w->is_try = r->offer.wait_ns == 0;
	w->principal = text_store(&texts, r->principal);
	w->owner = text_store(&texts, r->offer.owner);
	c->line_waiter = w;
	line_index_add(&m->lines, w);
	m->lines.waiter_count++;
	if (w->key.id != 0)
		HASH_ADD(hh, m->lines.by_key, key, sizeof(w->key), w);
	timers_set(w->is_try ? &l->tries : &l->waiters, &w->place,
		   m->session_now_ns - time_earlier(r->offer.waited_ns, WAITED_MAX_NS));
	c->timer.kind = TIMER_LINE_CALL;
	if (!w->is_try)
		timers_set(&m->timers, &c->timer,
			   m->session_now_ns + time_earlier(r->offer.wait_ns, LINE_HOLD_MAX_NS));
	l->used_ns = m->session_now_ns;
	line_wake(&m->lines, l);
}

void line_call_remove(struct master *m, struct open_call *c)
{
	struct line_waiter *w = c->line_waiter;

	timers_cancel(w->is_try ? &w->line->tries : &w->line->waiters, &w->place);
	if (w->key.id != 0)
		HASH_DEL(m->lines.by_key, w);
	line_index_remove(&m->lines, w);
	m->lines.waiter_count--;
	c->line_waiter = NULL;
	free(w);
}

void line_waiter_refuse(struct master *m, struct line_waiter *w, enum error error, const char *why)
{
	struct open_call *c = w->call;

	reply_error(m, c->call, MESSAGE_OFFER, error, why);
	line_call_remove(m, c);
	call_done(m, c);
}

void line_withdraw(struct master *m, struct session_id session, uint64_t id)
{
	const struct line_waiter_key key = {session.n, id};
	struct line_waiter *w;

	/* NOLINTNEXTLINE(clang-analyzer-core.UndefinedBinaryOperatorResult): all bytes are set */
	HASH_FIND(hh, m->lines.by_key, &key, sizeof(key), w);
	if (w != NULL)
		line_waiter_refuse(m, w, ERROR_CANCELLED, "the waiter has left the line");
}

uint32_t line_waiters_list(struct master *m, struct bytes path,
			   const struct line_waiter *ret_waiters[LINE_SHOWN_MAX])
{
	uint32_t count = 0;

	for (int kind = 0; kind < LINE_KINDS; kind++) {
		struct line *l = line_find(&m->lines, (enum line_kind)kind, path);
		const uint32_t first = count;
		struct timer *t;

		/* A heap shows its order only when it is taken apart. */
		while (l != NULL && count < LINE_SHOWN_MAX &&
		       (t = timers_expire(&l->waiters, TIME_NEVER)) != NULL)
			ret_waiters[count++] = t->owner;
		for (uint32_t i = first; i < count; i++)
			timers_put_back(&l->waiters, &ret_waiters[i]->call->line_waiter->place);
	}
	return count;
}

int64_t line_now_unix_ms(const struct master *m, const struct moment *at)
{
	return time_later(at->wall_unix_ms, cell_meta(m->cell)->wall_unix_ms);
}

int64_t line_waiter_since_unix_ms(const struct master *m, const struct moment *at,
				  const struct line_waiter *w)
{
	return time_later(line_now_unix_ms(m, at) -
				  (m->session_now_ns - w->place.at_ns) / NS_PER_MS,
			  0);
}
