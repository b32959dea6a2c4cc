/*
 * Session leases (Chubby section 2.8) and the clock on which they are counted.
 *
 * The session clock advances only by the time that the master lease covered. A master that was
 * stopped, or cut off from its majority, finds its sessions as it left them.
 */
#include "master/master_internal.h"
#include "wire/renewal.h"

#define HANDLES_FREED_IN_A_TICK 16384
/* A slot may end 128 sessions. */
#define HANDLES_FREED_AT_ONCE (HANDLES_FREED_IN_A_TICK / 128)
/* With more unsaved changes than this, session ends wait until the state is saved, but no longer
 * than this time. */
#define UNSAVED_MAX_BYTES ((size_t)1 << 20)
#define UNSAVED_TIMEOUT_NS (500 * NS_PER_MS)
/* The master proposes session ends for this long. Then it waits until the log has decided all of
 * them, and gives the replicas a rest. */
#define ENDING_MAX_NS (50 * NS_PER_MS)
/* Longest rest. Ends that took longer to decide were under way between distant replicas. */
#define REST_MAX_NS (250 * NS_PER_MS)
/* A KeepAlive that found the master without its lease is answered this long after it is back. */
#define REGAINED_NS (10 * NS_PER_MS)
/* The KeepAlive grid has a phase for this many sessions, of which a seventh are due at a time. */
#define PHASE_SESSIONS 128
#define PHASES_MAX 64

int64_t session_clock_at(const struct master *m, const struct moment *at)
{
	int64_t until = time_earlier(at->now_ns, at->lease_until_ns);

	if (!m->serving || until <= m->last_now_ns)
		return m->session_now_ns;
	return m->session_now_ns + (until - m->last_now_ns);
}

void session_clock_advance(struct master *m, const struct moment *at)
{
	m->session_now_ns = session_clock_at(m, at);
	if (at->now_ns > m->last_now_ns)
		m->last_now_ns = at->now_ns;
}

/* ---- how long ------------------------------------------------------------------------------ */

uint64_t own_session_count(const struct master *m)
{
	return cell_session_count(m->cell) - cell_guest_count(m->cell);
}

/* The cell's longest lease is the longest of all only if leases were once stretched (master.h). */
int64_t lease_longest(const struct cell *c, int64_t asked_ns)
{
	if (asked_ns < MASTER_LEASE_DEFAULT_NS ||
	    cell_meta(c)->longest_lease_ns < CELL_SESSION_LEASE_MAX_NS)
		return asked_ns;
	return time_later(asked_ns, CELL_SESSION_LEASE_MAX_NS);
}

/* Returns the longest lease that a former master may have given. */
static int64_t lease_given(const struct master *m, const struct session *s)
{
	return s->guest != NULL ? s->lease_ns : lease_longest(m->cell, s->lease_ns);
}

/* Makes a lease longer in a cell of many sessions. */
static int64_t lease_stretched(const struct master *m, int64_t lease_ns)
{
	int64_t count = (int64_t)own_session_count(m), enough = m->config.stretch_sessions;

	if (lease_ns < MASTER_LEASE_DEFAULT_NS || count <= enough)
		return lease_ns;
	lease_ns = lease_ns / NS_PER_MS * count / enough * NS_PER_MS;
	return time_earlier(lease_ns, CELL_SESSION_LEASE_MAX_NS);
}

static int64_t lease_grantable(struct master *m, const struct moment *at, const struct lease *l)
{
	int64_t lease_ns = lease_stretched(m, l->lease_ns);
	struct entry e = {
		.kind = ENTRY_LEASE_RAISE,
		.lease_raise = {.lease_ns = CELL_SESSION_LEASE_MAX_NS},
	};

	if (lease_ns <= l->lease_ns ||
	    cell_meta(m->cell)->longest_lease_ns >= CELL_SESSION_LEASE_MAX_NS)
		return lease_ns;
	/* A new master would not know of the longer lease before that entry is applied. */
	if (!m->sessions.raise_proposed) {
		m->sessions.raise_proposed = true;
		propose(m, at, &e);
	}
	return l->lease_ns;
}

/* ---- life ---------------------------------------------------------------------------------- */

int64_t lease_ends_at(const struct lease *l)
{
	return l->deadline_ns > l->return_until_ns ? l->deadline_ns : l->return_until_ns;
}

static void lease_set(struct master *m, struct lease *l, int64_t left_ns)
{
	int64_t until_ns = m->session_now_ns + left_ns;

	/* The deadline never moves back, even when leases get shorter again. */
	if (until_ns > l->deadline_ns)
		l->deadline_ns = until_ns;
	l->granted_ns = l->deadline_ns - m->session_now_ns;
	timers_set(&m->sessions.expiries, &l->expiry, lease_ends_at(l));
}

static struct lease *lease_new(struct sessions *sessions, const struct session *s, int64_t now_ns)
{
	struct lease *l = mem_zalloc(sizeof(*l));

	l->session = s->id.n;
	l->lease_ns = s->lease_ns;
	l->heard_ns = l->called_ns = l->deadline_ns = now_ns;
	l->expiry.owner = l;
	l->answer.owner = l;
	l->answer.kind = TIMER_KEEPALIVE_ANSWER;
	l->marked = s->mark_left_ns >= 0;
	l->is_guest = s->guest != NULL;
	HASH_ADD(hh, sessions->leases, session, sizeof(l->session), l);
	if (!l->is_guest)
		silent_add(sessions, l);
	return l;
}

/*
 * Makes the lease of a session that a new master finds, as of the beginning of the mastership. It
 * lasts as long as the former master may have given, or as the session's mark says. That may be
 * more than a lease, since the session had extra time to return; but a marked session gets no more
 * of that.
 */
struct lease *lease_inherit(struct master *m, const struct session *s)
{
	int64_t began_ns = m->takeover.began_ns;
	struct lease *l = lease_new(&m->sessions, s, began_ns);
	int64_t given_ns = lease_given(m, s);
	int64_t left_ns = l->marked ? s->mark_left_ns : given_ns;

	l->deadline_ns = began_ns + time_earlier(left_ns, given_ns);
	l->granted_ns = l->deadline_ns - began_ns;
	l->return_until_ns = began_ns + left_ns;
	l->may_be_late = !l->marked && !l->is_guest && l->lease_ns >= MASTER_LEASE_DEFAULT_NS;
	/* Clients spread their return: before that time is over none of them is silent. */
	l->heard_ns += return_within_ns(m);
	former_lease_expect(&m->cache, l, s);
	timers_set(&m->sessions.expiries, &l->expiry, lease_ends_at(l));
	if (s->ended)
		lease_ended(m, l, s->end_reason);
	return l;
}

struct lease *lease_add(struct master *m, const struct moment *at, const struct session *s)
{
	struct lease *l = lease_new(&m->sessions, s, m->session_now_ns);

	l->created_here = true;
	lease_extend(m, at, l);
	return l;
}

struct open_call *lease_wait(const struct lease *l, uint64_t ticket)
{
	struct open_call *first;

	HASH_FIND(by_origin, l->waits, &ticket, sizeof(ticket), first);
	return first;
}

bool call_is_due(struct master *m, const struct open_call *c)
{
	const struct lease *l;

	if (c->state != CALL_HELD || c->kind != MESSAGE_WAIT)
		return c->state == CALL_DUE;
	l = lease_find(m, c->session);
	return l == NULL || lease_wait(l, c->ticket) == NULL;
}

void lease_hold_wait(struct lease *l, struct open_call *c)
{
	struct open_call *first = lease_wait(l, c->ticket);

	if (first == NULL)
		HASH_ADD(by_origin, l->waits, ticket, sizeof(c->ticket), c);
	DL_APPEND2(first, c, prev_held, next_held);
}

static void drop_wait(struct lease *l, struct open_call *c)
{
	struct open_call *first = lease_wait(l, c->ticket);
	bool was_first = first == c;

	CHECK(first != NULL);
	if (was_first)
		HASH_DELETE(by_origin, l->waits, c);
	DL_DELETE2(first, c, prev_held, next_held);
	if (was_first && first != NULL)
		HASH_ADD(by_origin, l->waits, ticket, sizeof(first->ticket), first);
}

/* Takes a held call out of the session's lists; the call itself stays. */
void lease_drop_held(struct master *m, struct lease *l, struct open_call *c)
{
	if (l->keepalive == c) {
		l->keepalive = NULL;
		l->heard_ns = m->session_now_ns;
		timers_cancel(&m->timers, &l->answer);
		silent_add(&m->sessions, l);
		return;
	}
	drop_wait(l, c);
}

static bool accepts_more_ends(const struct master *m)
{
	return m->sessions.ending == 0 ||
	       (m->sessions.ending < MASTER_ENDING_MAX &&
		m->session_now_ns - m->sessions.ending_ns < ENDING_MAX_NS);
}

/* Returns whether session ends may be proposed. They wait for a while if the replicas must still
 * save many changes. */
bool sessions_may_end(const struct master *m)
{
	return accepts_more_ends(m) && m->session_now_ns >= m->sessions.rest_until_ns &&
	       (cell_dirty_bytes(m->cell) < UNSAVED_MAX_BYTES ||
		m->session_now_ns - m->sessions.rest_until_ns >= UNSAVED_TIMEOUT_NS);
}

int64_t sessions_end_next(const struct master *m)
{
	int64_t at_ns = timers_next(&m->sessions.expiries);

	if (at_ns < m->sessions.rest_until_ns)
		at_ns = m->sessions.rest_until_ns;
	if (cell_dirty_bytes(m->cell) >= UNSAVED_MAX_BYTES &&
	    at_ns < m->sessions.rest_until_ns + UNSAVED_TIMEOUT_NS)
		at_ns = m->sessions.rest_until_ns + UNSAVED_TIMEOUT_NS;
	/* With more ends under way, the master first waits for the log. */
	return accepts_more_ends(m) ? at_ns : TIME_NEVER;
}

/* Counts an end that was decided. After the last one the replicas rest for twice as long as they
 * were busy, so that clients get most of their time. */
static void ending_decided(struct master *m, uint32_t cost)
{
	const int64_t busy_ns = m->session_now_ns - m->sessions.ending_ns;

	m->sessions.ending -= cost;
	if (m->sessions.ending == 0)
		m->sessions.rest_until_ns = m->session_now_ns +
					    time_earlier(2 * busy_ns, REST_MAX_NS);
}

void lease_retire(struct master *m, struct lease *l)
{
	CHECK(l->keepalive == NULL && l->waits == NULL && m->sessions.ending >= l->end_cost);
	lease_bind_stream(m, l, (struct stream_id){0});
	lost_locks_clear(&m->sessions, l);
	former_lease_over(m, l);
	l->cache.until_ns = 0;
	silent_remove(&m->sessions, l);
	timers_cancel(&m->sessions.expiries, &l->expiry);
	timers_cancel(&m->timers, &l->answer);
	quota_leave(l);
	if (l->is_gateway)
		ensemble_leave(m, l);
	if (l->end_cost > 0)
		ending_decided(m, l->end_cost);
	HASH_DELETE(hh, m->sessions.leases, l);
	LL_PREPEND(m->sessions.former, l);
}

/* Frees the lease that was retired last, and returns the number of its objects. */
static uint32_t lease_free_first(struct master *m)
{
	struct lease *l = m->sessions.former;
	const uint32_t count = 1 + HASH_COUNT(l->handles) + cache_notes_free(m, l);

	LL_DELETE(m->sessions.former, l);
	handles_clear(l);
	free(l);
	return count;
}

/* Frees a few leases at a time, since each may have thousands of handles and copies. */
void leases_free_some(struct master *m)
{
	for (uint32_t freed = 0; m->sessions.former != NULL && freed < HANDLES_FREED_IN_A_TICK;)
		freed += lease_free_first(m);
}

void lease_remove(struct master *m, struct lease *l)
{
	lease_retire(m, l);
	if (HASH_COUNT(l->handles) + cache_copy_count(&m->cache, l) + l->cache.invalid_count <=
	    HANDLES_FREED_AT_ONCE)
		(void)lease_free_first(m);
}

void lease_extend(struct master *m, const struct moment *at, struct lease *l)
{
	CHECK(!l->expiry_proposed && !l->marked);
	lease_set(m, l, l->is_guest ? l->lease_ns : lease_grantable(m, at, l));
}

void lease_extend_backdated(struct master *m, struct lease *l, int64_t backdate_ns)
{
	const int64_t left_ns = l->lease_ns - backdate_ns;

	CHECK(l->is_guest && !l->expiry_proposed);
	if (left_ns > 0 && m->session_now_ns + left_ns > l->deadline_ns)
		lease_set(m, l, left_ns);
}

/* Returns by how much the grid of a session's connection is shifted. */
static int64_t grid_shift_ns(const struct master *m, const struct lease *l, int64_t grid_ns)
{
	uint32_t phases = 1;

	while (phases < PHASES_MAX && own_session_count(m) > (uint64_t)phases * PHASE_SESSIONS)
		phases *= 2;
	return grid_ns / phases * (l->phase % phases);
}

/*
 * The time is rounded down to a grid, a 32nd of the lease at most. KeepAlives that are due together
 * cost one turn of the loop, and sessions that share a connection get them in one message. A large
 * cell spreads its connections over several phases of the grid, because other requests would
 * otherwise wait behind a burst of hundreds of renewals.
 */
int64_t keepalive_due_ns(const struct master *m, struct lease *l)
{
	int64_t at_ns, grid_ns = MASTER_KEEPALIVE_GRID_NS;

	l->is_relaxed = !cell_session_holds(m->cell, (struct session_id){l->session});
	at_ns = l->deadline_ns - l->granted_ns + renewal_interval_ns(l->granted_ns, !l->is_relaxed);
	while (grid_ns > l->granted_ns / 32 && grid_ns > NS_PER_MS)
		grid_ns /= 2;
	return at_ns - (at_ns + grid_shift_ns(m, l, grid_ns)) % grid_ns;
}

void keepalive_review(struct master *m, struct session_id session)
{
	struct lease *l;

	HASH_FIND(hh, m->sessions.leases, &session.n, sizeof(session.n), l);
	if (l == NULL || !l->is_relaxed || l->answer.position == 0)
		return;

	const int64_t due_ns = keepalive_due_ns(m, l);

	if (due_ns < l->answer.at_ns)
		timers_set(&m->timers, &l->answer, due_ns);
}

/* The result is the same on every replica that knows the same addresses, in any order. */
static uint64_t servers_hash_compute(const struct master_config *config)
{
	uint64_t hash = 0;

	for (uint32_t i = 0; i < config->server_count; i++)
		hash += bytes_hash(config->servers[i].address);
	return hash > WIRE_SERVERS_HASH_UNKNOWN ? hash : WIRE_SERVERS_HASH_UNKNOWN + 1;
}

/* The client repeats its hash until it has the list, so an answer may be lost, or omit the list. */
static void servers_answer(struct master *m, uint64_t known_hash, struct reply *r)
{
	if (m->servers_hash == 0)
		m->servers_hash = servers_hash_compute(&m->config);
	if (known_hash == 0 || known_hash == m->servers_hash || output_is_full(m))
		return;
	r->keep_alive.server_count = m->config.server_count;
	r->keep_alive.servers = output_servers(m);
	r->keep_alive.servers_hash = m->servers_hash;
}

/*
 * Extends the lease and answers. The client's lease ends at its send time plus what the answer
 * says; the deadline here is counted from now, which is later. The answer needs the master lease: a
 * deposed master extends nothing.
 */
void keepalive_answer(struct master *m, const struct moment *at, struct lease *l)
{
	struct open_call *c = l->keepalive;
	struct reply r = {.kind = MESSAGE_KEEP_ALIVE, .epoch = m->epoch};

	CHECK(c != NULL);
	if (lease_is_idle(m, at, l)) {
		lease_end_idle(m, at, l);
		return; /* answered when the session has ended */
	}
	lease_extend(m, at, l);
	/* A master that was paused either regains its lease in a moment, or steps down. A refusal
	 * now would make all its clients reconnect. The session clock runs only under the lease. */
	if (at->now_ns >= at->lease_until_ns) {
		timers_set(&m->timers, &l->answer, m->session_now_ns + REGAINED_NS);
		return;
	}
	r.keep_alive.held_ns = at->now_ns - c->received_ns;
	r.keep_alive.left_ns = l->deadline_ns - m->session_now_ns;
	r.keep_alive.failed_over = !l->got_all_pushes;
	r.keep_alive.return_within_ns = return_within_ns(m);
	r.keep_alive.events = lost_locks_take(m, l, &r.keep_alive.event_count);
	cache_answer(m, at, l, &r);
	servers_answer(m, l->servers_hash, &r);
	if (c->stream.n == l->stream.n)
		r.revision = watches_delivered_until(m, l);
	l->got_all_pushes = true;
	reply_with(m, c->call, true, &r);
	lease_drop_held(m, l, c);
	call_done(m, c);
}

/* ---- end ----------------------------------------------------------------------------------- */

/* Proposes the end of the session, which is never extended from here on. */
void lease_expire(struct master *m, const struct moment *at, struct lease *l)
{
	struct entry e = {
		.kind = ENTRY_SESSION_END,
		.session = {l->session},
		.guard_epoch = m->epoch,
		.session_end = {.reason = SESSION_END_EXPIRED},
	};
	const struct session *s = cell_session(m->cell, e.session);

	CHECK(!l->expiry_proposed && lease_ends_at(l) <= m->session_now_ns);
	/* The client came in time: the session is extended as soon as its mark is removed. */
	if (l->unmark_proposed)
		return;
	if (backlog_excuses(m, l)) {
		l->return_until_ns = m->takeover.backlog_until_ns;
		timers_set(&m->sessions.expiries, &l->expiry, lease_ends_at(l));
		return;
	}
	l->expiry_proposed = true;
	l->end_cost = 1 + (s->guest != NULL ? s->guest->ephemeral_count : s->lock_count);
	if (m->sessions.ending == 0)
		m->sessions.ending_ns = m->session_now_ns;
	m->sessions.ending += l->end_cost;
	propose(m, at, &e);
}

void lease_ended(struct master *m, struct lease *l, enum session_end_reason reason)
{
	l->end_reason = reason;
	l->expiry_proposed = true;
	timers_cancel(&m->sessions.expiries, &l->expiry);
	timers_cancel(&m->timers, &l->answer);
}

bool lease_is_idle(const struct master *m, const struct moment *at, const struct lease *l)
{
	const struct session *s = cell_session(m->cell, (struct session_id){l->session});

	CHECK(s != NULL);
	return l->created_here && l->open_handles == 0 && !l->keeps_nodes && s->lock_count == 0 &&
	       !l->cache.wants_lease && l->cache.until_ns <= at->now_ns &&
	       m->session_now_ns - lease_called_ns(&m->streams, l) >= MASTER_IDLE_NS;
}

/* Proposes the end of an idle session, which is never extended from here on. */
void lease_end_idle(struct master *m, const struct moment *at, struct lease *l)
{
	struct entry e = {
		.kind = ENTRY_SESSION_END,
		.session = {l->session},
		.guard_epoch = m->epoch,
		.session_end = {.reason = SESSION_END_IDLE},
	};

	CHECK(!l->expiry_proposed);
	l->expiry_proposed = l->ends_idle = true;
	timers_cancel(&m->sessions.expiries, &l->expiry);
	timers_cancel(&m->timers, &l->answer);
	propose(m, at, &e);
}

const char *session_end_text(enum session_end_reason reason)
{
	switch (reason) {
	case SESSION_END_REVOKED:
		return "the session was ended by an operator";
	case SESSION_END_IDLE:
		return "the session was idle for a minute: no open handle, no call; make a new one";
	case SESSION_END_DIED:
	case SESSION_END_DIED_NO_DELAY:
		return "the session was ended because its process was reported dead";
	case SESSION_END_CLOSED:
	case SESSION_END_EXPIRED:
		break;
	}
	return "";
}
