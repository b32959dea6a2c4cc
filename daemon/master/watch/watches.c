/*
 * Watches: clients that are notified when a node changes (Chubby section 2.5).
 *
 * Each replica keeps the latest changes (changes.h). A watch is a cursor in this list: all earlier
 * changes have been delivered. So nothing is queued for a client, and a client that goes on at a
 * new master names the last revision that it knows. If the list does not reach back so far, the
 * client gets EVENT_LOST, and reads again.
 *
 *   a handle's watch   gets its events pushed, on the stream of its session. It ends with the
 *                      handle, and when the session leaves the stream. A push may be lost with a
 *                      stream, so the client asks again by the new one
 *   a path's watch     is a call that is held until there are events
 *
 * A change of a file may concern ten thousand sessions. So a change only queues its path (struct
 * watched_path), and the sessions there are notified in batches. Before a session gets an answer,
 * it gets all that it watches: no answer overtakes the events of the changes that it shows.
 *
 * Rounds. The queue is processed in rounds, and a path that changes meanwhile belongs to the next
 * one. When a round is over, everybody has got the changes from before it
 * (m->watches.all_delivered). So a session that had no events for long need not look through all
 * changes since.
 *
 * A session is behind when its client has to say that the pushes arrive before it gets more. It
 * keeps its own cursor then, and the rounds pass it by. The feed of a gateway has a sliding window
 * instead of this stop-and-wait rule (proposals/feeds.h).
 */
#include "master/master_internal.h"

#include "master/access/handle.h"

/* The work of notifying is counted in looks at a change. Events and their names cost more. */
#define WORK_OF_EVENT 16u
#define WORK_OF_NAME_BYTES 16u
/* Work that one turn of the loop may take. */
#define WORK_BATCH 16384u
/* Most work for one session whose answer cannot wait. Beyond it the session gets EVENT_LOST. */
#define WORK_MAX 200000u
/* After so much work, watches_catch_up() takes no further entry. With the longest one, a session
 * that has one watch stays below WORK_MAX. */
#define WORK_OF_CATCHING_UP (2 * WORK_BATCH)
/* A feed has a backlog at this many bytes for each of `events_sent`: 512 KiB by default. */
#define FEED_BYTES_PER_EVENT 512u
/* An entry with more changes of znodes than these begins a new answer. */
#define CHANGES_OF_A_SHORT_ENTRY 64u
/* Watchers that are notified together with the writer's answer, which would wait for more. */
#define NOTIFIED_FIRST_MAX 8u
/* With more batches of watchers than these, the notifying begins after a pause. Notifying them
 * takes all processors, and the writer's answer needs one to leave. */
#define CROWD_BATCHES 8u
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
	if (limits->batch == 0)
		limits->batch = MASTER_BATCH;
	changes_init(&m->changes, own_since, meta->revision.n, limits->changes);
	m->changes.znodes_since = cell_znodes_changed_at(m->cell);
	m->cache.feeds.backlog_bytes = (size_t)limits->events_sent * FEED_BYTES_PER_EVENT;
}

void watch_locks_wanted(struct master *m)
{
	if (m->changes.locks_since == UINT64_MAX)
		m->changes.locks_since = cell_meta(m->cell)->revision.n;
	m->watches.locks_wanted_until_ns = m->session_now_ns + LOCKS_WANTED_NS;
}

/* Returns the first change that a watch may not know, which has got those before `cursor` itself,
 * and takes part in the rounds. */
static uint64_t first_unsent(const struct master *m, uint64_t cursor)
{
	if (watches_are_idle(&m->watches))
		return m->changes.end;
	return cursor > m->watches.all_delivered ? cursor : m->watches.all_delivered;
}

/* ---- paths --------------------------------------------------------------------------------- */

static struct watched_path *watched_find(const struct watches *all, uint64_t hash)
{
	struct watched_path *p;

	HASH_FIND(hh, all->paths, &hash, sizeof(hash), p);
	return p;
}

static struct watched_path *watched_ensure(struct watches *all, uint64_t hash)
{
	struct watched_path *p = watched_find(all, hash);

	if (p != NULL)
		return p;
	p = mem_zalloc(sizeof(*p));
	p->hash = hash;
	HASH_ADD(hh, all->paths, hash, sizeof(p->hash), p);
	return p;
}

static void watched_drop_unused(struct master *m, struct watched_path *p)
{
	if (p->watches != NULL || p->queued)
		return;
	HASH_DEL(m->watches.paths, p);
	free(p);
}

uint64_t watched_path_link(struct master *m, uint64_t hash, uint64_t number)
{
	struct watched_path *p = watched_find(&m->watches, hash);
	uint64_t previous;

	if (p == NULL)
		return 0;
	previous = p->last;
	p->last = number;
	return previous;
}

void watched_path_changed(struct master *m, uint64_t hash, uint64_t number)
{
	struct watched_path *p = watched_find(&m->watches, hash);

	if (p == NULL)
		return;
	if (watches_are_idle(&m->watches)) {
		m->watches.all_delivered = m->watches.round_began = number;
		if (p->watch_count > CROWD_BATCHES * m->config.watch_limits.batch)
			m->watches.notify_from_ns = m->session_now_ns + CROWD_PAUSE_NS;
	}
	if (p->queued) {
		/* Those that were notified in this round do not know the new change. */
		p->again = p->again || p->next != p->watches;
		return;
	}
	p->queued = true;
	p->next = p->watches;
	DL_APPEND2(m->watches.next_round, p, previous_queued, next_queued);
}

/* ---- one watch ------------------------------------------------------------------------------ */

/* Returns the first watch of the session at a path; the others follow by `same`. */
static struct watch *lease_watches_at(const struct lease *l, uint64_t hash)
{
	struct watch *w;

	HASH_FIND(hh, l->watches, &hash, sizeof(hash), w);
	return w;
}

static void lease_watch_add(struct master *m, struct lease *l, struct watch *w)
{
	struct watch *first = lease_watches_at(l, w->hash);

	if (l->watches == NULL) {
		l->cursor = m->changes.end;
		l->is_behind = false;
	}
	l->watch_count++;
	if (first == NULL) {
		HASH_ADD(hh, l->watches, hash, sizeof(w->hash), w);
	} else {
		w->same = first->same;
		first->same = w;
	}
	if (w->below)
		DL_APPEND2(l->watches_below, w, prev_below, next_below);
}

static void lease_watch_remove(struct lease *l, struct watch *w)
{
	struct watch *first = lease_watches_at(l, w->hash);

	l->watch_count--;
	if (first == w) {
		HASH_DEL(l->watches, w);
		if (w->same != NULL)
			HASH_ADD(hh, l->watches, hash, sizeof(w->hash), w->same);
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
	struct watched_path *p = watched_ensure(&m->watches, w->hash);

	DL_APPEND(p->watches, w);
	p->watch_count++;
	/* The path may be queued although all its earlier watches have left. */
	if (p->queued && p->next == NULL)
		p->next = w;
	w->is_active = true;
	m->watches.below_count += w->below;
	m->watches.below_of_size[w->path.size % CELL_PATH_MAX_BYTES] += w->below;
	m->watches.lock_watches += (w->events & WATCH_LOCK_EVENTS) != 0;
	if (w->lease != NULL)
		lease_watch_add(m, w->lease, w);
	if (w->handle != NULL)
		w->handle->watch = w;
	if (w->call != NULL)
		w->call->watch = w;
}

static void leave_tables(struct master *m, struct watch *w)
{
	struct watched_path *p = watched_find(&m->watches, w->hash);

	CHECK(p != NULL);
	if (p->next == w)
		p->next = w->next;
	DL_DELETE(p->watches, w);
	p->watch_count--;
	watched_drop_unused(m, p);
	m->watches.below_count -= w->below;
	m->watches.below_of_size[w->path.size % CELL_PATH_MAX_BYTES] -= w->below;
	if ((w->events & WATCH_LOCK_EVENTS) != 0 && --m->watches.lock_watches == 0)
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
	if (w->is_active)
		leave_tables(m, w);
	if (w->feed != NULL)
		feed_leave(&m->cache.feeds, w->feed);
	free(w->feed);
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
					   "this session has moved to another stream")};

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

/* Returns the session's feed, or NULL. Only a session that has sent Renew can have one, so a client
 * that may only read cannot slow writers down. */
static struct feed *feed_of(struct lease *l)
{
	struct watch *w = l->watches_below;

	if (!l->is_gateway || l->watch_count != 1 || w == NULL)
		return NULL;
	if (w->feed == NULL) {
		w->feed = mem_zalloc(sizeof(*w->feed));
		w->feed->root = w->instance;
	}
	return w->feed;
}

/* Pushes what has gathered. `revision`: everything up to there has been delivered; 0 says
 * nothing. */
static void push_batch(struct master *m, struct lease *l, uint64_t revision, bool more)
{
	struct reply push = {.kind = MESSAGE_WATCH, .revision = revision};
	struct feed *feed = feed_of(l);

	if (feed != NULL) {
		more = feed_pushed(&m->cache.feeds, feed, m->last_now_ns, m->watches.batch->bytes,
				   more);
		if (feed_review(&m->cache.feeds, feed, l->is_behind))
			changes_may_go_on(m);
	}
	if (m->watches.batch->count == 0 && !more)
		return;
	l->events_sent += m->watches.batch->count;
	push.watch.event_count = m->watches.batch->count;
	push.watch.events = batch_take(m, m->watches.batch);
	push.watch.more = more;
	push_to(m, l->stream, &push);
}

/* Adds what a change means to one watch of a session. Returns the work. */
static uint32_t add_change(struct master *m, struct watch *w, uint64_t number)
{
	size_t bytes;

	if (number < w->cursor)
		return 1;
	/* One session may have thousands of handles for one node. */
	if (batch_is_full(m->watches.batch))
		push_batch(m, w->lease, changes_revision_before(&m->changes, number), false);
	bytes = m->watches.batch->bytes;
	m->watches.batch->unseen = 0;
	batch_add_change(m, m->watches.batch, w, change_at(&m->changes, number));
	if (m->watches.batch->bytes == bytes && m->watches.batch->unseen == 0)
		return 1;
	return WORK_OF_EVENT * (m->watches.batch->unseen + (m->watches.batch->bytes != bytes)) +
	       (uint32_t)(m->watches.batch->bytes - bytes) / WORK_OF_NAME_BYTES;
}

/* Does the same for all watches of the session. */
static uint32_t add_change_for(struct master *m, struct lease *l, uint64_t number)
{
	const struct change *c = change_at(&m->changes, number);
	uint32_t work = 1;
	struct watch *w;

	for (w = lease_watches_at(l, c->hash); w != NULL; w = w->same)
		work += add_change(m, w, number);
	for (w = lease_watches_at(l, c->directory); w != NULL; w = w->same)
		work += w->below ? 1 : add_change(m, w, number);
	for (w = l->watches_below; w != NULL; w = w->next_below)
		work += w->hash == c->hash ? 1 : add_change(m, w, number);
	return work;
}

static void add_lost(struct master *m, struct watch *w, uint32_t kind)
{
	/* Such a push names no revision, since other watches have not got their word yet. */
	if (batch_is_full(m->watches.batch))
		push_batch(m, w->lease, 0, false);
	batch_add(m->watches.batch, w, kind, cell_meta(m->cell)->revision.n);
}

/* Notifies the session that changes are missing. The end of a watched node may be among them. */
static void notify_lost(struct master *m, struct lease *l)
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

static uint64_t lease_first_unsent(const struct master *m, const struct lease *l)
{
	return l->is_behind ? l->cursor : first_unsent(m, l->cursor);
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

/* Picks the changes from that number on. The changes at a path are linked only since it is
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
		const struct watched_path *p = watched_find(&m->watches, w->hash);

		CHECK(p != NULL);
		for (uint64_t number = p->last; number >= from;) {
			const struct change *c = change_at(&m->changes, number);

			if (picked->count == PICKED_MAX)
				return;
			picked->numbers[picked->count++] = number;
			number = c->hash == w->hash ? c->previous_at_path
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

enum amount { DELIVER_SOME, DELIVER_MANY, DELIVER_ALL };

static bool is_enough(const struct master *m, const struct lease *l, enum amount amount,
		      uint32_t work)
{
	if (amount != DELIVER_SOME)
		return amount == DELIVER_MANY && work >= WORK_OF_CATCHING_UP;
	return work >= WORK_BATCH ||
	       l->events_sent + m->watches.batch->count >= m->config.watch_limits.events_sent;
}

/* A feed may pause inside an entry, whose events can exceed any window. It pauses before one more
 * event could take the work to WORK_MAX. */
static bool feed_must_pause(const struct master *m, const struct feed *feed, uint32_t work)
{
	return work >= WORK_MAX - WORK_BATCH ||
	       !feed_has_room(&m->cache.feeds, feed, m->watches.batch->bytes);
}

/* Delivers to a session the changes that it watches, and returns the work. Those beyond the amount
 * wait until it says that the pushes arrive. */
static uint32_t notify(struct master *m, struct lease *l, enum amount amount)
{
	uint64_t number = lease_first_unsent(m, l), last = 0;
	const struct feed *feed = amount != DELIVER_ALL ? feed_of(l) : NULL;
	struct picked picked;
	uint32_t work;

	pick(m, l, number, &picked);
	work = picked.count + (picked.is_known ? HASH_COUNT(l->watches) : 0);
	l->is_behind = false;
	l->cursor = m->changes.end;
	for (; (number = picked_from(&picked, number)) < m->changes.end; number++) {
		uint64_t revision;

		if (number < m->changes.first || work >= WORK_MAX) {
			notify_lost(m, l);
			return work + HASH_COUNT(l->handles) * WORK_OF_EVENT;
		}
		revision = change_at(&m->changes, number)->revision;
		if (feed != NULL ? feed_must_pause(m, feed, work)
				 : revision != last && is_enough(m, l, amount, work)) {
			l->is_behind = true;
			l->cursor = number;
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
	if (l->watches != NULL && lease_first_unsent(m, l) < m->changes.end)
		(void)notify(m, l, DELIVER_ALL);
}

bool watches_catch_up(struct master *m, struct lease *l)
{
	/* The entries have paid for the events of one watch that keeps up with them. */
	const bool is_urgent_work = l->is_behind || l->watch_count > 1;
	uint32_t work;

	if (l->watches == NULL || lease_first_unsent(m, l) == m->changes.end)
		return true;
	if (output_is_full(m) || (is_urgent_work && m->current_request == NULL &&
				  m->watches.urgent_work >= m->config.watch_limits.urgent_work))
		return false;
	work = notify(m, l, DELIVER_MANY);
	if (is_urgent_work && m->current_request == NULL)
		m->watches.urgent_work += work;
	return !l->is_behind;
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

	l->cursor = lease_first_unsent(m, l);
	l->is_behind = true;
	push_to(m, l->stream, &over);
}

void watches_before_push(struct master *m, struct session_id session)
{
	struct lease *l = m->watches.paths != NULL && session.n != 0 ? lease_find(m, session)
								     : NULL;
	const uint32_t most = m->config.watch_limits.urgent_work;
	const uint64_t unsent = l != NULL && l->watches != NULL
					? m->changes.end - lease_first_unsent(m, l)
					: 0;

	/* One slot may concern a thousand sessions, with ten thousand watches each. */
	if (unsent == 0)
		return;
	if (output_is_full(m) ||
	    (m->watches.urgent_work >= most && unsent * l->watch_count > most / URGENT_PART_ALWAYS))
		stream_give_up(m, l);
	else
		m->watches.urgent_work += notify(m, l, DELIVER_ALL);
}

void watch_is_behind(struct master *m, const struct watch *w)
{
	struct lease *l = w->lease;
	uint64_t number = lease_first_unsent(m, l);

	/* The other watches must not get again what the session goes back to. */
	for (struct watch *first = l->watches; first != NULL; first = first->hh.next) {
		for (struct watch *other = first; other != NULL; other = other->same) {
			if (other != w && other->cursor < number)
				other->cursor = number;
		}
	}
	l->cursor = w->cursor < number ? w->cursor : number;
	l->is_behind = true;
}

void watches_go_on(struct master *m, struct lease *l)
{
	struct feed *feed = feed_of(l);

	if (feed != NULL)
		feed_acknowledged(feed, m->last_now_ns);
	l->events_sent = 0;
	if (l->is_behind)
		(void)notify(m, l, DELIVER_SOME);
	if (feed != NULL && feed_review(&m->cache.feeds, feed, l->is_behind))
		changes_may_go_on(m);
}

uint64_t watches_delivered_until(const struct master *m, const struct lease *l)
{
	uint64_t number = lease_first_unsent(m, l);

	if (l->watches == NULL)
		return 0;
	return number == m->changes.end ? cell_meta(m->cell)->revision.n
					: changes_revision_before(&m->changes, number);
}

/* ---- calls ---------------------------------------------------------------------------------- */

static bool begins_long_entry(const struct changes *all, uint64_t number)
{
	const uint64_t later = number + CHANGES_OF_A_SHORT_ENTRY;

	return later < all->end && change_at(all, later)->is_znode &&
	       change_at(all, later)->revision == change_at(all, number)->revision;
}

/* Ends the gathering within an entry, since the message is full. */
static uint64_t gather_overflow(struct master *m, struct watch *w, bool *ret_more)
{
	const uint64_t now = cell_meta(m->cell)->revision.n;

	/* The other events are pushed. A call can only go on at a revision. */
	*ret_more = w->lease != NULL;
	if (*ret_more)
		return changes_revision_before(&m->changes, w->cursor);
	m->watches.batch->count = 0;
	batch_add(m->watches.batch, w, WIRE_EVENT_LOST, now);
	w->cursor = m->changes.end;
	return now;
}

uint64_t watch_gather(struct master *m, struct watch *w, bool *ret_more)
{
	uint64_t last = 0;

	*ret_more = false;
	m->watches.batch->unseen = 0;
	for (; w->cursor < m->changes.end; w->cursor++) {
		const struct change *c = change_at(&m->changes, w->cursor);

		if (c->revision != last &&
		    (batch_is_enough(m) ||
		     (m->watches.batch->count > 0 && begins_long_entry(&m->changes, w->cursor)) ||
		     m->watches.batch->unseen >= WORK_BATCH / WORK_OF_EVENT)) {
			*ret_more = true;
			return last;
		}
		last = c->revision;
		if (!w->below && c->hash != w->hash && c->directory != w->hash)
			continue;
		if (batch_is_full(m->watches.batch))
			return gather_overflow(m, w, ret_more);
		batch_add_change(m, m->watches.batch, w, c);
	}
	return cell_meta(m->cell)->revision.n;
}

void watch_answer(struct master *m, struct call_id call, uint64_t revision, bool more)
{
	struct reply r = {.kind = MESSAGE_WATCH, .revision = revision};

	r.watch.event_count = m->watches.batch->count;
	r.watch.events = batch_take(m, m->watches.batch);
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
	w->cursor = first_unsent(m, w->cursor);
	if (w->cursor < m->changes.first) {
		batch_add(m->watches.batch, w, WIRE_EVENT_LOST, cell_meta(m->cell)->revision.n);
		w->cursor = m->changes.end;
	}
	work = (uint32_t)(m->changes.end - w->cursor);
	revision = watch_gather(m, w, &more);
	if (m->watches.batch->count == 0 && !more && !is_late)
		return work;
	work += m->watches.batch->count * WORK_OF_EVENT;
	watch_answer(m, c->call, revision, more);
	watch_free(m, w);
	call_done(m, c);
	return work;
}

void watch_timeout(struct master *m, struct open_call *c)
{
	(void)answer_held(m, c->watch, true);
}

/* ---- notifying ------------------------------------------------------------------------------ */

static void round_begin(struct master *m)
{
	m->watches.all_delivered = m->watches.round_began;
	m->watches.round_began = m->changes.end;
	m->watches.round = m->watches.next_round;
	m->watches.next_round = NULL;
}

/* All watches of the path were notified. If it changed meanwhile, they are notified again. */
static void watched_finish(struct master *m, struct watched_path *p)
{
	bool again = p->again && p->watches != NULL;

	DL_DELETE2(m->watches.round, p, previous_queued, next_queued);
	p->again = false;
	p->queued = again;
	p->next = p->watches;
	if (again)
		DL_APPEND2(m->watches.next_round, p, previous_queued, next_queued);
	watched_drop_unused(m, p);
}

static void notify_next(struct master *m, struct watched_path *p)
{
	struct watch *w = p->next;
	uint32_t work = 0;

	p->next = w->next;
	if (w->lease == NULL)
		work = answer_held(m, w, false);
	else if (!w->lease->is_behind)
		work = notify(m, w->lease, DELIVER_SOME);
	m->watches.notified_now += 1 + work / (WORK_BATCH / MASTER_BATCH);
}

static void notify_until(struct master *m, uint32_t most)
{
	if (m->session_now_ns < m->watches.notify_from_ns)
		return;
	while (m->watches.notified_now < most && !output_is_full(m) &&
	       !watches_are_idle(&m->watches)) {
		if (m->watches.round == NULL)
			round_begin(m);
		if (m->watches.round->next != NULL)
			notify_next(m, m->watches.round);
		else
			watched_finish(m, m->watches.round);
	}
}

void watches_notify_first(struct master *m)
{
	uint32_t batch = m->config.watch_limits.batch;

	notify_until(m, batch < NOTIFIED_FIRST_MAX ? batch : NOTIFIED_FIRST_MAX);
}

void watches_notify_some(struct master *m)
{
	notify_until(m, m->config.watch_limits.batch);
}

bool watches_are_idle(const struct watches *all)
{
	return all->round == NULL && all->next_round == NULL;
}

int64_t watches_next(const struct watches *all)
{
	return watches_are_idle(all) ? TIME_NEVER : all->notify_from_ns;
}

void watches_stop(struct master *m)
{
	struct watched_path *p, *next;

	HASH_ITER(hh, m->watches.paths, p, next) {
		p->queued = false;
		watched_drop_unused(m, p);
	}
	m->watches.round = m->watches.next_round = NULL;
	m->changes.locks_since = UINT64_MAX;
}
