/*
 * Watches: clients that are told when a node changes (Chubby section 2.5).
 *
 * Each replica keeps the latest changes (changes.h). A watch is a place in this list: what stands
 * before it has been told. So nothing is queued for a client, and a client that goes on at a new
 * master names the last revision that it knows. If the list does not reach back so far, the client
 * gets EVENT_LOST, and reads again.
 *
 *   a handle's watch   gets its events pushed, on the stream of its session. It ends with the
 *                      handle, and when the session leaves the stream. A push may be lost with a
 *                      stream, so the client asks again by the new one
 *   a path's watch     is a call that is held until there are events
 *
 * A change of a file may concern ten thousand sessions. So a change only queues its place (struct
 * watched_place), and the sessions there are told in portions. Before a session gets an answer, it
 * is told all that it watches: no answer overtakes the events of the changes that it shows.
 *
 * Rounds. The queue is worked off in rounds, and a place that changes meanwhile belongs to the next
 * one. When a round is over, everybody has been told the changes from before it (m->all_told). So a
 * session that had no events for long need not look through all changes since.
 *
 * A session is behind when its client has to say that the pushes arrive before it gets more. It
 * keeps its own place in the list then, and the rounds pass it by.
 */
#include "master/watch/watch.h"

#include "wire/handle.h"

/* The work of telling is counted in looks at a change. Events and their names cost more. */
#define WORK_OF_EVENT 16u
#define WORK_OF_NAME_BYTES 16u
/* Work that one turn of the loop may take. */
#define WORK_PORTION 16384u
/* Most work for one session whose answer cannot wait. Beyond it the session gets EVENT_LOST. */
#define WORK_MAX 200000u
/* Watchers that are told together with the writer's answer, which would wait for more. */
#define TOLD_FIRST_MAX 8u
/* With more portions of watchers than these, the telling begins after a pause. Telling them takes
 * all processors, and the writer's answer needs one to leave. */
#define CROWD_PORTIONS 8u
#define CROWD_PAUSE_NS (4 * NS_PER_MS)
/* This part of the urgent work is done for a session, however much others have cost. */
#define URGENT_PART_ALWAYS 12500u
/* With more changes than these for one session, it is as good to look at all. */
#define PICKED_MAX 512u
/* Changes of locks are noted for so long after their last watch, whose client may come back. */
#define LOCKS_WANTED_NS (60 * NS_PER_S)

void watches_init(struct master *m)
{
	struct master_watch_limits *limits = &m->config.watch_limits;
	const struct cell_meta *meta = cell_meta(m->cell);
	const uint64_t own_since = meta->epoch_began.n != 0 ? meta->epoch_began.n
							    : meta->revision.n;

	CHECK(limits->events_at_once <= MASTER_EVENTS_AT_ONCE);
	if (limits->changes == 0)
		limits->changes = MASTER_CHANGES_MAX;
	if (limits->events_at_once == 0)
		limits->events_at_once = MASTER_EVENTS_AT_ONCE;
	if (limits->events_sent == 0)
		limits->events_sent = MASTER_EVENTS_SENT_MAX;
	if (limits->urgent_work == 0)
		limits->urgent_work = MASTER_URGENT_WORK_MAX;
	if (limits->portion == 0)
		limits->portion = MASTER_PORTION;
	changes_init(&m->changes, own_since, meta->revision.n, limits->changes);
}

void watch_locks_wanted(struct master *m)
{
	if (m->changes.locks_since == UINT64_MAX)
		m->changes.locks_since = cell_meta(m->cell)->revision.n;
	m->locks_wanted_until_ns = m->session_now_ns + LOCKS_WANTED_NS;
}

/* Returns the first change that a watch may not know, which was told those before `told` itself,
 * and takes part in the rounds. */
static uint64_t first_untold(const struct master *m, uint64_t told)
{
	if (watches_are_told(m))
		return m->changes.end;
	return told > m->all_told ? told : m->all_told;
}

/* ---- places --------------------------------------------------------------------------------- */

static struct watched_place *place_find(const struct master *m, uint64_t place)
{
	struct watched_place *p;

	HASH_FIND(hh, m->watched, &place, sizeof(place), p);
	return p;
}

static struct watched_place *place_ensure(struct master *m, uint64_t place)
{
	struct watched_place *p = place_find(m, place);

	if (p != NULL)
		return p;
	p = mem_zalloc(sizeof(*p));
	p->place = place;
	HASH_ADD(hh, m->watched, place, sizeof(p->place), p);
	return p;
}

static void place_drop_unused(struct master *m, struct watched_place *p)
{
	if (p->watches != NULL || p->queued)
		return;
	HASH_DEL(m->watched, p);
	free(p);
}

uint64_t watched_place_link(struct master *m, uint64_t place, uint64_t number)
{
	struct watched_place *p = place_find(m, place);
	uint64_t previous;

	if (p == NULL)
		return 0;
	previous = p->last;
	p->last = number;
	return previous;
}

void watched_place_changed(struct master *m, uint64_t place, uint64_t number)
{
	struct watched_place *p = place_find(m, place);

	if (p == NULL)
		return;
	if (watches_are_told(m)) {
		m->all_told = m->round_began = number;
		if (p->watch_count > CROWD_PORTIONS * m->config.watch_limits.portion)
			m->tell_from_ns = m->session_now_ns + CROWD_PAUSE_NS;
	}
	if (p->queued) {
		/* Those that were told in this round do not know the new change. */
		p->again = p->again || p->next != p->watches;
		return;
	}
	p->queued = true;
	p->next = p->watches;
	DL_APPEND2(m->telling_next, p, previous_queued, next_queued);
}

/* ---- one watch ------------------------------------------------------------------------------ */

/* Returns the first watch of the session at a place; the others follow by `same`. */
static struct watch *lease_watches_at(const struct lease *l, uint64_t place)
{
	struct watch *w;

	HASH_FIND(hh, l->watches, &place, sizeof(place), w);
	return w;
}

static void lease_watch_add(struct master *m, struct lease *l, struct watch *w)
{
	struct watch *first = lease_watches_at(l, w->place);

	if (l->watches == NULL) {
		l->told = m->changes.end;
		l->is_behind = false;
	}
	l->watch_count++;
	if (first == NULL) {
		HASH_ADD(hh, l->watches, place, sizeof(w->place), w);
	} else {
		w->same = first->same;
		first->same = w;
	}
	if (w->below)
		DL_APPEND2(l->watches_below, w, prev_below, next_below);
}

static void lease_watch_remove(struct lease *l, struct watch *w)
{
	struct watch *first = lease_watches_at(l, w->place);

	l->watch_count--;
	if (first == w) {
		HASH_DEL(l->watches, w);
		if (w->same != NULL)
			HASH_ADD(hh, l->watches, place, sizeof(w->place), w->same);
	} else {
		while (first->same != w)
			first = first->same;
		first->same = w->same;
	}
	if (w->below)
		DL_DELETE2(l->watches_below, w, prev_below, next_below);
}

void watch_begin(struct master *m, struct watch *w)
{
	struct watched_place *p = place_ensure(m, w->place);

	DL_APPEND(p->watches, w);
	p->watch_count++;
	/* The place may be queued although all its earlier watches have left. */
	if (p->queued && p->next == NULL)
		p->next = w;
	w->is_told = true;
	m->below_count += w->below;
	m->lock_watches += (w->events & WATCH_LOCK_EVENTS) != 0;
	if (w->lease != NULL)
		lease_watch_add(m, w->lease, w);
	if (w->handle != NULL)
		w->handle->watch = w;
	if (w->call != NULL)
		w->call->watch = w;
}

static void leave_tables(struct master *m, struct watch *w)
{
	struct watched_place *p = place_find(m, w->place);

	CHECK(p != NULL);
	if (p->next == w)
		p->next = w->next;
	DL_DELETE(p->watches, w);
	p->watch_count--;
	place_drop_unused(m, p);
	m->below_count -= w->below;
	if ((w->events & WATCH_LOCK_EVENTS) != 0 && --m->lock_watches == 0)
		watch_locks_wanted(m);
	if (w->lease != NULL)
		lease_watch_remove(w->lease, w);
	if (w->handle != NULL)
		w->handle->watch = NULL;
	if (w->call != NULL)
		w->call->watch = NULL;
}

void watch_free(struct master *m, struct watch *w)
{
	if (w->is_told)
		leave_tables(m, w);
	free((void *)(uintptr_t)w->path.data);
	free((void *)(uintptr_t)w->principal.data);
	free(w);
}

void watch_end(struct master *m, struct open_handle *h)
{
	if (h->watch != NULL)
		watch_free(m, h->watch);
}

void watches_leave_stream(struct master *m, struct lease *l, bool for_another)
{
	const struct reply over = {.kind = MESSAGE_WATCH,
				   .error = ERROR_UNAVAILABLE,
				   .message = bytes_of_text(
					   "this session has another stream since")};

	/* The other stream may be an old one whose KeepAlive came late. Then the client still reads
	 * this one, and would take its answers without the events before them. */
	if (for_another && l->watches != NULL)
		push_to(m, l->stream, &over);
	while (l->watches != NULL)
		watch_free(m, l->watches);
	l->events_sent = 0;
	l->is_behind = false;
}

/* ---- sessions ------------------------------------------------------------------------------- */

/* Pushes what has gathered. `revision`: everything up to there has been told; 0 says nothing. */
static void push_batch(struct master *m, struct lease *l, uint64_t revision, bool more)
{
	struct reply push = {.kind = MESSAGE_WATCH, .revision = revision};

	if (m->batch->count == 0 && !more)
		return;
	l->events_sent += m->batch->count;
	push.watch.event_count = m->batch->count;
	push.watch.events = batch_take(m, m->batch);
	push.watch.more = more;
	push_to(m, l->stream, &push);
}

/* Adds what a change means to one watch of a session. Returns the work. */
static uint32_t add_change(struct master *m, struct watch *w, uint64_t number)
{
	size_t bytes;

	if (number < w->told)
		return 1;
	/* One session may have thousands of handles for one node. */
	if (batch_is_full(m->batch))
		push_batch(m, w->lease, changes_revision_before(&m->changes, number), false);
	bytes = m->batch->bytes;
	m->batch->unseen = 0;
	batch_add_change(m, m->batch, w, change_at(&m->changes, number));
	if (m->batch->bytes == bytes && m->batch->unseen == 0)
		return 1;
	return WORK_OF_EVENT * (m->batch->unseen + (m->batch->bytes != bytes)) +
	       (uint32_t)(m->batch->bytes - bytes) / WORK_OF_NAME_BYTES;
}

/* Does the same for all watches of the session. */
static uint32_t add_change_for(struct master *m, struct lease *l, uint64_t number)
{
	const struct change *c = change_at(&m->changes, number);
	uint32_t work = 1;
	struct watch *w;

	for (w = lease_watches_at(l, c->place); w != NULL; w = w->same)
		work += add_change(m, w, number);
	for (w = lease_watches_at(l, c->directory); w != NULL; w = w->same)
		work += w->below ? 1 : add_change(m, w, number);
	for (w = l->watches_below; w != NULL; w = w->next_below)
		work += w->place == c->place ? 1 : add_change(m, w, number);
	return work;
}

static void add_lost(struct master *m, struct watch *w, uint32_t kind)
{
	/* Such a push names no revision, since other watches have not got their word yet. */
	if (batch_is_full(m->batch))
		push_batch(m, w->lease, 0, false);
	batch_add(m->batch, w, kind, cell_meta(m->cell)->revision.n);
}

/* Tells the session that changes are missing. The end of a watched node may be among them. */
static void tell_lost(struct master *m, struct lease *l)
{
	for (struct watch *first = l->watches; first != NULL; first = first->hh.next) {
		for (struct watch *w = first; w != NULL; w = w->same) {
			if (w->is_over)
				continue;
			add_lost(m, w, WIRE_EVENT_LOST);
			w->is_over = cell_node(m->cell, w->instance) == NULL;
			if (w->is_over)
				add_lost(m, w, WIRE_EVENT_HANDLE_INVALID);
		}
	}
	push_batch(m, l, cell_meta(m->cell)->revision.n, false);
}

static uint64_t lease_first_untold(const struct master *m, const struct lease *l)
{
	return l->is_behind ? l->told : first_untold(m, l->told);
}

/* The changes that concern a session, the newest first. A busy cell has thousands of others during
 * one round, and each session of the round would look at all of them. */
struct picked {
	bool is_known; /* false: every change has to be looked at */
	uint32_t count;
	uint64_t numbers[PICKED_MAX];
};

static int newest_first(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return x > y ? -1 : x < y;
}

/* Picks the changes from that number on. The changes at a place are linked only since it is
 * watched, which is not enough for a session that is behind. */
static void pick(const struct master *m, const struct lease *l, uint64_t from,
		 struct picked *picked)
{
	picked->is_known = false;
	picked->count = 0;
	if (l->is_behind || l->watches_below != NULL || from < m->changes.first ||
	    HASH_COUNT(l->watches) > m->changes.end - from)
		return;
	for (const struct watch *w = l->watches; w != NULL; w = w->hh.next) {
		const struct watched_place *p = place_find(m, w->place);

		CHECK(p != NULL);
		for (uint64_t number = p->last; number >= from;) {
			const struct change *c = change_at(&m->changes, number);

			if (picked->count == PICKED_MAX)
				return;
			picked->numbers[picked->count++] = number;
			number = c->place == w->place ? c->previous_at_place
						      : c->previous_at_directory;
		}
	}
	qsort(picked->numbers, picked->count, sizeof(picked->numbers[0]), newest_first);
	picked->is_known = true;
}

/* Returns the first change from that number on that has to be looked at; UINT64_MAX: none. */
static uint64_t picked_from(struct picked *picked, uint64_t number)
{
	if (!picked->is_known)
		return number;
	while (picked->count > 0 && picked->numbers[picked->count - 1] < number)
		picked->count--;
	return picked->count > 0 ? picked->numbers[picked->count - 1] : UINT64_MAX;
}

/* Tells a session the changes that it watches, and returns the work. If there are many, the others
 * wait until it says that the pushes arrive, unless `everything` is to be told. */
static uint32_t tell(struct master *m, struct lease *l, bool everything)
{
	uint64_t number = lease_first_untold(m, l), last = 0;
	struct picked picked;
	uint32_t work;

	pick(m, l, number, &picked);
	work = picked.count + (picked.is_known ? HASH_COUNT(l->watches) : 0);
	l->is_behind = false;
	l->told = m->changes.end;
	for (; (number = picked_from(&picked, number)) < m->changes.end; number++) {
		bool is_much = work >= WORK_PORTION || l->events_sent + m->batch->count >=
							       m->config.watch_limits.events_sent;
		uint64_t revision;

		if (number < m->changes.first || work >= WORK_MAX) {
			tell_lost(m, l);
			return work + HASH_COUNT(l->handles) * WORK_OF_EVENT;
		}
		revision = change_at(&m->changes, number)->revision;
		if (revision != last && is_much && !everything) {
			l->is_behind = true;
			l->told = number;
			push_batch(m, l, changes_revision_before(&m->changes, number), true);
			return work;
		}
		if (revision != last && batch_is_enough(m))
			push_batch(m, l, last, false);
		last = revision;
		work += add_change_for(m, l, number);
	}
	push_batch(m, l, cell_meta(m->cell)->revision.n, false);
	return work;
}

void watches_before_answer(struct master *m, struct lease *l)
{
	if (l->watches != NULL && lease_first_untold(m, l) < m->changes.end)
		(void)tell(m, l, true);
}

/* Makes the client connect again, and ask for its events from where it is. It ignores what else
 * comes on this stream, so nothing overtakes these events. */
static void stream_give_up(struct master *m, struct lease *l)
{
	const struct reply over = {
		.kind = MESSAGE_WATCH,
		.error = ERROR_UNAVAILABLE,
		.message = bytes_of_text("the master is too busy for the events of this session: "
					 "open a new stream, and watch again"),
	};

	l->told = lease_first_untold(m, l);
	l->is_behind = true;
	push_to(m, l->stream, &over);
}

void watches_before_push(struct master *m, struct session_id session)
{
	struct lease *l = m->watched != NULL && session.n != 0 ? lease_find(m, session) : NULL;
	const uint32_t most = m->config.watch_limits.urgent_work;
	const uint64_t untold = l != NULL && l->watches != NULL
					? m->changes.end - lease_first_untold(m, l)
					: 0;

	/* One slot may concern a thousand sessions, with ten thousand watches each. */
	if (untold == 0)
		return;
	if (output_is_full(m) ||
	    (m->urgent_work >= most && untold * l->watch_count > most / URGENT_PART_ALWAYS))
		stream_give_up(m, l);
	else
		m->urgent_work += tell(m, l, true);
}

void watch_is_behind(struct master *m, const struct watch *w)
{
	struct lease *l = w->lease;
	uint64_t number = lease_first_untold(m, l);

	/* The other watches must not be told again what the session goes back to. */
	for (struct watch *first = l->watches; first != NULL; first = first->hh.next) {
		for (struct watch *other = first; other != NULL; other = other->same) {
			if (other != w && other->told < number)
				other->told = number;
		}
	}
	l->told = w->told < number ? w->told : number;
	l->is_behind = true;
}

void watches_go_on(struct master *m, struct lease *l)
{
	l->events_sent = 0;
	if (l->is_behind)
		(void)tell(m, l, false);
}

uint64_t watches_told_until(const struct master *m, const struct lease *l)
{
	uint64_t number = lease_first_untold(m, l);

	if (l->watches == NULL)
		return 0;
	return number == m->changes.end ? cell_meta(m->cell)->revision.n
					: changes_revision_before(&m->changes, number);
}

/* ---- calls ---------------------------------------------------------------------------------- */

uint64_t watch_gather(struct master *m, struct watch *w, bool *ret_more)
{
	uint64_t last = 0;

	*ret_more = false;
	m->batch->unseen = 0;
	for (; w->told < m->changes.end; w->told++) {
		const struct change *c = change_at(&m->changes, w->told);

		if (c->revision != last &&
		    (batch_is_enough(m) || m->batch->unseen >= WORK_PORTION / WORK_OF_EVENT)) {
			*ret_more = true;
			return last;
		}
		last = c->revision;
		if (w->below || c->place == w->place || c->directory == w->place)
			batch_add_change(m, m->batch, w, c);
	}
	return cell_meta(m->cell)->revision.n;
}

void watch_answer(struct master *m, struct call_id call, uint64_t revision, bool more)
{
	struct reply r = {.kind = MESSAGE_WATCH, .revision = revision};

	r.watch.event_count = m->batch->count;
	r.watch.events = batch_take(m, m->batch);
	r.watch.more = more;
	reply_with(m, call, true, &r);
}

/* Answers a held call, if there are events for it, or if its time is over. Returns the work. */
static uint32_t answer_held(struct master *m, struct watch *w, bool is_late)
{
	struct open_call *c = w->call;
	const char *why = NULL;
	uint64_t revision;
	uint32_t work;
	bool more;

	/* A handle keeps its rights. A path has those of this moment. */
	if (w->instance == 0 && !path_allowed(m, w->principal, w->path, HANDLE_READ, &why)) {
		reply_error(m, c->call, MESSAGE_WATCH, ERROR_PERMISSION_DENIED, why);
		watch_free(m, w);
		call_done(m, c);
		return 0;
	}
	watches_before_push(m, c->session);
	w->told = first_untold(m, w->told);
	if (w->told < m->changes.first) {
		batch_add(m->batch, w, WIRE_EVENT_LOST, cell_meta(m->cell)->revision.n);
		w->told = m->changes.end;
	}
	work = (uint32_t)(m->changes.end - w->told);
	revision = watch_gather(m, w, &more);
	if (m->batch->count == 0 && !more && !is_late)
		return work;
	work += m->batch->count * WORK_OF_EVENT;
	watch_answer(m, c->call, revision, more);
	watch_free(m, w);
	call_done(m, c);
	return work;
}

void watch_timeout(struct master *m, struct open_call *c)
{
	(void)answer_held(m, c->watch, true);
}

/* ---- telling -------------------------------------------------------------------------------- */

static void round_begin(struct master *m)
{
	m->all_told = m->round_began;
	m->round_began = m->changes.end;
	m->telling = m->telling_next;
	m->telling_next = NULL;
}

/* All watches of the place were told. If it changed meanwhile, they are told again. */
static void place_finish(struct master *m, struct watched_place *p)
{
	bool again = p->again && p->watches != NULL;

	DL_DELETE2(m->telling, p, previous_queued, next_queued);
	p->again = false;
	p->queued = again;
	p->next = p->watches;
	if (again)
		DL_APPEND2(m->telling_next, p, previous_queued, next_queued);
	place_drop_unused(m, p);
}

static void tell_next(struct master *m, struct watched_place *p)
{
	struct watch *w = p->next;
	uint32_t work = 0;

	p->next = w->next;
	if (w->lease == NULL)
		work = answer_held(m, w, false);
	else if (!w->lease->is_behind)
		work = tell(m, w->lease, false);
	m->told_now += 1 + work / (WORK_PORTION / MASTER_PORTION);
}

static void tell_until(struct master *m, uint32_t most)
{
	if (m->session_now_ns < m->tell_from_ns)
		return;
	while (m->told_now < most && !output_is_full(m) && !watches_are_told(m)) {
		if (m->telling == NULL)
			round_begin(m);
		if (m->telling->next != NULL)
			tell_next(m, m->telling);
		else
			place_finish(m, m->telling);
	}
}

void watches_tell_first(struct master *m)
{
	uint32_t portion = m->config.watch_limits.portion;

	tell_until(m, portion < TOLD_FIRST_MAX ? portion : TOLD_FIRST_MAX);
}

void watches_tell_some(struct master *m)
{
	tell_until(m, m->config.watch_limits.portion);
}

bool watches_are_told(const struct master *m)
{
	return m->telling == NULL && m->telling_next == NULL;
}

int64_t watches_next(const struct master *m)
{
	return watches_are_told(m) ? TIME_NEVER : m->tell_from_ns;
}

void watches_stop(struct master *m)
{
	struct watched_place *p, *next;

	HASH_ITER(hh, m->watched, p, next) {
		p->queued = false;
		place_drop_unused(m, p);
	}
	m->telling = m->telling_next = NULL;
	m->changes.locks_since = UINT64_MAX;
}
