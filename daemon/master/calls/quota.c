/*
 * Limits for one client, so that a mistake in one program does not take the cell from the others:
 * sessions, guests, handles, calls that wait, and new sessions in a second. Guests have a limit of
 * their own, so that they never keep their gateway from making its session.
 *
 * A client is a principal, or, without one, an address. Clients without a name that come from this
 * machine may use as much as the cell can bear: there, many clients are many programs of one user.
 * Requests that release something, KeepAlives and other replicas are not counted here.
 *
 * Calls are counted when they come, so calls that are under way already may exceed a limit a
 * little.
 */
#include "master/master_internal.h"

#include <inttypes.h>
#include <stdio.h>

#include "wire/path.h"

#define SWEEP_LEAST 1024u
#define FULL_RETRY_NS (1 * NS_PER_S)

static const struct limits {
	const char *what; /* "NAME has 1000 …" */
	uint32_t of_one, of_all;
	enum limit_kind hit;
} limits[QUOTA_KINDS] = {
	[QUOTA_SESSIONS] = {"sessions", MASTER_SESSIONS_OF_ONE_MAX, MASTER_SESSIONS_MAX,
			    HIT_SESSIONS},
	[QUOTA_GUESTS] = {"guests", MASTER_GUESTS_OF_ONE_MAX, MASTER_GUESTS_MAX,
			  HIT_ZOOKEEPER_SESSIONS},
	[QUOTA_HANDLES] = {"open handles", MASTER_HANDLES_OF_ONE_MAX, UINT32_MAX, HIT_HANDLES},
	[QUOTA_HELD] = {"calls that wait for a lock", MASTER_HELD_OF_ONE_MAX, MASTER_HELD_MAX,
			HIT_WAITING_CALLS},
	[QUOTA_PENDING] = {"changes under way", MASTER_PENDING_OF_ONE_MAX,
			   MASTER_PENDING_MAX + MASTER_PENDING_RESERVE, HIT_CHANGES},
	[QUOTA_LOST] = {"lost locks", MASTER_LOST_OF_ONE_MAX, MASTER_LOST_MAX, HIT_LOST_LOCKS},
};

/* Matches "127.0.0.1:4711", "[::1]:4711", and an empty text, if the host does not know the
 * address. */
static bool is_this_machine(struct bytes from)
{
	return from.size == 0 || (from.size > 4 && memcmp(from.data, "127.", 4) == 0) ||
	       (from.size > 5 && memcmp(from.data, "[::1]", 5) == 0);
}

/* Cuts off the port, which says nothing about the client. */
static struct bytes without_port(struct bytes from)
{
	size_t size = from.size;

	while (size > 0 && from.data[size - 1] != ':')
		size--;
	return size > 1 ? (struct bytes){from.data, size - 1} : from;
}

/* ---- the table ------------------------------------------------------------------------------ */

static bool is_idle(const struct quota *q, int64_t now_ns)
{
	for (int kind = 0; kind < QUOTA_KINDS; kind++) {
		if (q->used[kind] > 0)
			return false;
	}
	return q->paid_ns <= now_ns;
}

static void sweep(struct master *m, int64_t now_ns)
{
	struct quota *q, *next;

	HASH_ITER(hh, m->quotas, q, next) {
		if (!is_idle(q, now_ns))
			continue;
		HASH_DEL(m->quotas, q);
		free(q);
	}
	m->quota_sweep = HASH_COUNT(m->quotas) * 2;
	if (m->quota_sweep < SWEEP_LEAST)
		m->quota_sweep = SWEEP_LEAST;
}

static struct quota *find(struct master *m, int64_t now_ns, struct bytes principal,
			  struct bytes from)
{
	struct bytes name = principal.size > 0 ? principal : without_port(from);
	struct quota *q;

	if (name.size == 0)
		name = bytes_of_text(""); /* uthash needs an address even for an empty key */
	HASH_FIND(hh, m->quotas, name.data, name.size, q);
	if (q != NULL)
		return q;
	if (HASH_COUNT(m->quotas) >= m->quota_sweep)
		sweep(m, now_ns);
	q = mem_zalloc(sizeof(*q) + name.size);
	q->name_size = (uint32_t)name.size;
	memcpy(q->name, name.data, name.size);
	q->is_local_anonymous = principal.size == 0 && is_this_machine(from);
	HASH_ADD_KEYPTR(hh, m->quotas, q->name, name.size, q);
	return q;
}

void quotas_clear(struct master *m)
{
	struct quota *q, *next;

	HASH_ITER(hh, m->quotas, q, next) {
		HASH_DEL(m->quotas, q);
		free(q);
	}
	m->quota_sweep = 0;
}

/* ---- counting ------------------------------------------------------------------------------- */

static enum quota_kind kind_of(const struct lease *l)
{
	return l->is_guest ? QUOTA_GUESTS : QUOTA_SESSIONS;
}

uint32_t master_sessions_of(const struct master *m, struct bytes principal)
{
	const struct quota *q;

	HASH_FIND(hh, m->quotas, principal.data, principal.size, q);
	return q != NULL ? q->used[QUOTA_SESSIONS] + q->used[QUOTA_GUESTS] : 0;
}

void quota_attach(struct lease *l, struct quota *q)
{
	if (l->quota != NULL || q == NULL)
		return;
	l->quota = q;
	q->used[kind_of(l)]++;
	q->used[QUOTA_HANDLES] += l->open_handles;
	q->used[QUOTA_LOST] += HASH_COUNT(l->lost);
}

void quota_bind(struct master *m, struct lease *l, struct bytes principal, struct bytes from)
{
	if (l->quota == NULL)
		quota_attach(l, find(m, m->last_now_ns, principal, from));
}

void quota_leave(struct lease *l)
{
	if (l->quota == NULL)
		return;
	CHECK(l->quota->used[kind_of(l)] > 0 && l->quota->used[QUOTA_HANDLES] >= l->open_handles);
	l->quota->used[kind_of(l)]--;
	l->quota->used[QUOTA_HANDLES] -= l->open_handles;
	l->quota = NULL;
}

void quota_count(struct lease *l, enum quota_kind kind, int change)
{
	if (l->quota != NULL)
		l->quota->used[kind] += (uint32_t)change;
}

void quota_call(struct open_call *c, struct quota *q, enum quota_kind kind)
{
	c->quota = q;
	c->quota_kind = kind;
	if (q != NULL)
		q->used[kind]++;
}

void quota_call_done(struct open_call *c)
{
	if (c->quota == NULL)
		return;
	CHECK(c->quota->used[c->quota_kind] > 0);
	c->quota->used[c->quota_kind]--;
	c->quota = NULL;
}

/* ---- limits --------------------------------------------------------------------------------- */

static void refuse(struct master *m, struct inbound *in, const struct quota *q, uint32_t most,
		   const char *what, int64_t retry_ns)
{
	struct bytes name = text_shown((struct bytes){q->name, q->name_size}, CELL_TEXT_MAX_BYTES);
	struct reply r = {
		.kind = in->r->kind,
		.error = ERROR_RESOURCE_EXHAUSTED,
		.retry_after_ns = retry_ns,
	};
	const size_t size = 512;
	char *text = output_alloc(m, size);

	snprintf(text, size, "%.*s has %" PRIu32 " %s, the most that one client may have",
		 (int)name.size, name.size > 0 ? (const char *)name.data : "", most, what);
	r.message = bytes_of_text(text);
	reply_with(m, in->call, m->serving, &r);
}

struct quota *quota_of_caller(struct master *m, const struct inbound *in)
{
	return in->lease != NULL ? in->lease->quota
				 : find(m, in->at->now_ns, in->r->principal, in->r->from);
}

bool quota_allows(struct master *m, struct inbound *in, enum quota_kind kind)
{
	return quota_has_room(m, in, in->lease != NULL ? in->lease->quota : NULL, kind);
}

static uint32_t limit_of(const struct quota *q, enum quota_kind kind)
{
	return q->is_local_anonymous ? limits[kind].of_all : limits[kind].of_one;
}

bool quota_allows_giving_back(struct master *m, struct inbound *in)
{
	const struct quota *q = in->lease != NULL ? in->lease->quota : NULL;
	/* Each session of the client may release a lock and end at the same moment. */
	const uint32_t most = q != NULL ? 2 * limit_of(q, QUOTA_SESSIONS) : 0;

	if (q == NULL || q->used[QUOTA_PENDING] < most)
		return true;
	m->limited[QUOTA_PENDING]++;
	hit_by_client(&m->limit_hits, HIT_CHANGES, most, q);
	refuse(m, in, q, most, limits[QUOTA_PENDING].what, RETRY_AFTER_NS);
	return false;
}

bool quota_is_reached(const struct quota *q, enum quota_kind kind)
{
	return q != NULL && q->used[kind] >= limit_of(q, kind);
}

bool quota_has_room(struct master *m, struct inbound *in, const struct quota *q,
		    enum quota_kind kind)
{
	if (!quota_is_reached(q, kind))
		return true;
	m->limited[kind]++;
	hit_by_client(&m->limit_hits, limits[kind].hit, limit_of(q, kind), q);
	refuse(m, in, q, limit_of(q, kind), limits[kind].what, FULL_RETRY_NS);
	return false;
}

/*
 * A token bucket: each new session costs a moment of time, which can be saved up to a burst. After
 * a failure all clients of one principal may come at once.
 */
/* The last quarter of a full cell's reserve is not for the client that has most of the sessions. */
static bool crowds_out_others(const struct cell *c, const struct quota *q)
{
	const struct cell_space space = cell_space(c);
	const uint32_t sessions = q->used[QUOTA_SESSIONS];

	return space.capacity_bytes != 0 && sessions >= 64 &&
	       sessions > cell_session_count(c) / 2 &&
	       space.usage_bytes > space.reserve_from_bytes + space.reserve_bytes / 4 * 3;
}

struct quota *quota_for_session(struct master *m, struct inbound *in)
{
	const int64_t price_ns = NS_PER_S / MASTER_NEW_SESSIONS_OF_ONE_PER_S;
	const int64_t burst_ns = price_ns * MASTER_NEW_SESSIONS_OF_ONE_BURST;
	struct quota *q = find(m, in->at->now_ns, in->r->principal, in->r->from);

	if (q->is_local_anonymous)
		return q; /* the cell's own limit is checked as well */
	if (q->used[QUOTA_SESSIONS] >= limits[QUOTA_SESSIONS].of_one) {
		m->limited[QUOTA_SESSIONS]++;
		hit_by_client(&m->limit_hits, HIT_SESSIONS, limits[QUOTA_SESSIONS].of_one, q);
		refuse(m, in, q, limits[QUOTA_SESSIONS].of_one, limits[QUOTA_SESSIONS].what,
		       FULL_RETRY_NS);
		return NULL;
	}
	if (crowds_out_others(m->cell, q)) {
		m->limited[QUOTA_SESSIONS]++;
		hit_by_client(&m->limit_hits, HIT_SESSIONS, 0, q);
		reply_error(m, in->call, in->r->kind, ERROR_STORAGE_FULL,
			    "the cell has reached its capacity, and this client has most of its "
			    "sessions: close some of them, or delete nodes (see `chubby du`)");
		return NULL;
	}
	if (q->paid_ns < in->at->now_ns)
		q->paid_ns = in->at->now_ns;
	if (q->paid_ns + price_ns > in->at->now_ns + burst_ns) {
		m->limited[QUOTA_KINDS]++;
		hit_by_client(&m->limit_hits, HIT_NEW_SESSIONS, MASTER_NEW_SESSIONS_OF_ONE_PER_S,
			      q);
		refuse(m, in, q, MASTER_NEW_SESSIONS_OF_ONE_PER_S, "new sessions in a second",
		       q->paid_ns + price_ns - in->at->now_ns - burst_ns);
		return NULL;
	}
	q->paid_ns += price_ns;
	return q;
}

const char *quota_invariants(const struct master *m)
{
	const struct lease *l, *next_lease;
	const struct quota *q, *next;
	uint64_t sessions = 0, handles = 0, counted_sessions = 0, counted_handles = 0;

	HASH_ITER(hh, m->sessions.leases, l, next_lease) {
		sessions += l->quota != NULL ? 1 : 0;
		handles += l->quota != NULL ? l->open_handles : 0;
	}
	HASH_ITER(hh, m->quotas, q, next) {
		counted_sessions += q->used[QUOTA_SESSIONS] + q->used[QUOTA_GUESTS];
		counted_handles += q->used[QUOTA_HANDLES];
	}
	return sessions == counted_sessions && handles == counted_handles
		       ? NULL
		       : "M7: what clients have is counted wrongly";
}
