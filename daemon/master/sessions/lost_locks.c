/*
 * Notifies holders that they lost their lock: an operator revoked it, or its node was deleted
 * (Chubby section 2.5). A holder need not ask for that.
 *
 * It is notified on the stream of its session. Without a stream the news waits for its KeepAlive.
 * Such a message may be lost with a stream or a master. So a client that comes back names the locks
 * that it believes to hold, and hears which of them it lost.
 *
 * News that waits counts for the quota of its client. Beyond that it is dropped, and the client
 * learns it when it names the lock again.
 *
 * Only the master that was asked tells the holder who revoked its lock, and why. The history has
 * that text too.
 */
#include "master/master_internal.h"

#include "wire/path.h"

#define REVOCATIONS_MAX 16384u
#define LOST_ALWAYS 4u    /* that wait for a session, whatever the quotas say */
#define LOST_AT_ONCE 512u /* in one message, each with its reason */

_Static_assert(WIRE_HELD_MAX >= MASTER_HANDLES_PER_SESSION_MAX, "a KeepAlive can name all locks");

static const char unknown_reason[] = "an operator revoked it, or its node was deleted";

struct revocation {
	struct hold_name hold; /* key */
	char *text;            /* owned */
	UT_hash_handle hh;
};

/* ---- why ------------------------------------------------------------------------------------ */

static struct revocation *revocation_find(const struct sessions *sessions,
					  const struct hold_name *hold)
{
	struct revocation *r;

	/* NOLINTNEXTLINE(clang-analyzer-core.UndefinedBinaryOperatorResult): all bytes are set */
	HASH_FIND(hh, sessions->revocations, hold, sizeof(*hold), r);
	return r;
}

static void revocation_free(struct sessions *sessions, struct revocation *r)
{
	HASH_DEL(sessions->revocations, r);
	free(r->text);
	free(r);
}

char *revocation_text(const struct request *r)
{
	struct bytes who = text_shown(r->principal, CELL_TEXT_MAX_BYTES);
	struct bytes why = r->revoke_lock.reason;

	if (who.size == 0)
		who = bytes_of_text("an operator");
	return mem_format("%.*s revoked it%s%.*s", (int)who.size, (const char *)who.data,
			  why.size > 0 ? ": " : "", (int)why.size,
			  why.size > 0 ? (const char *)why.data : "");
}

void revocation_note(struct sessions *sessions, const struct lock_holder *h, const char *text)
{
	const struct hold_name hold = {h->session.n, h->handle.n, h->grant.revision.n};
	struct revocation *r = revocation_find(sessions, &hold);

	if (r != NULL)
		revocation_free(sessions, r);
	if (HASH_COUNT(sessions->revocations) == REVOCATIONS_MAX)
		revocation_free(sessions, sessions->revocations); /* the oldest */
	r = mem_zalloc(sizeof(*r));
	r->hold = hold;
	r->text = mem_strdup(text);
	HASH_ADD(hh, sessions->revocations, hold, sizeof(r->hold), r);
}

void revocations_clear(struct sessions *sessions)
{
	while (sessions->revocations != NULL)
		revocation_free(sessions, sessions->revocations);
}

/* ---- notifying ------------------------------------------------------------------------------ */

/* News for a session with a stream leaves at once. */
static bool has_room(const struct sessions *sessions, const struct lease *l)
{
	if (l->stream.n != 0 || HASH_COUNT(l->lost) < LOST_ALWAYS)
		return HASH_COUNT(l->lost) < WIRE_HELD_MAX;
	return HASH_COUNT(l->lost) < WIRE_HELD_MAX && sessions->lost_count < MASTER_LOST_MAX &&
	       !quota_is_reached(l->quota, QUOTA_LOST);
}

static void lost_add(struct master *m, struct lease *l, struct hold_name hold, const char *reason)
{
	struct lost_lock *lost;

	HASH_FIND(hh, l->lost, &hold, sizeof(hold), lost);
	if (lost != NULL)
		return;
	if (!has_room(&m->sessions, l)) {
		hit_by_client(&m->limit_hits, HIT_LOST_LOCKS, 0, l->quota);
		l->got_all_pushes = false;
		return;
	}
	lost = mem_zalloc(sizeof(*lost));
	lost->hold = hold;
	lost->reason = reason;
	HASH_ADD(hh, l->lost, hold, sizeof(lost->hold), lost);
	m->sessions.lost_count++;
	quota_count(l, QUOTA_LOST, 1);
}

static void lost_free(struct sessions *sessions, struct lease *l, struct lost_lock *lost)
{
	HASH_DEL(l->lost, lost);
	free(lost);
	sessions->lost_count--;
	quota_count(l, QUOTA_LOST, -1);
}

void lost_locks_clear(struct sessions *sessions, struct lease *l)
{
	while (l->lost != NULL)
		lost_free(sessions, l, l->lost);
}

const struct wire_event *lost_locks_take(struct master *m, struct lease *l, uint32_t *ret_count)
{
	uint32_t count = HASH_COUNT(l->lost) < LOST_AT_ONCE ? HASH_COUNT(l->lost) : LOST_AT_ONCE;
	struct wire_event *events = count > 0 ? output_alloc(m, count * sizeof(*events)) : NULL;

	for (*ret_count = 0; *ret_count < count && l->lost != NULL;
	     lost_free(&m->sessions, l, l->lost)) {
		const struct revocation *r = revocation_find(&m->sessions, &l->lost->hold);

		events[(*ret_count)++] = (struct wire_event){
			.kind = WIRE_EVENT_LOCK_LOST,
			.handle_number = l->lost->hold.handle,
			.revision = cell_meta(m->cell)->revision.n,
			.message = r != NULL ? output_copy(m, bytes_of_text(r->text))
					     : bytes_of_text(l->lost->reason),
			.grant = l->lost->hold.grant,
		};
	}
	return events;
}

static void lost_push(struct master *m, struct lease *l)
{
	while (l->lost != NULL && l->stream.n != 0) {
		struct reply push = {.kind = MESSAGE_WATCH};

		watches_before_push(m, (struct session_id){l->session});
		push.watch.events = lost_locks_take(m, l, &push.watch.event_count);
		push_to(m, l->stream, &push);
	}
}

static void lost_notify(struct master *m, const struct moment *at, struct hold_name hold,
			const char *reason)
{
	struct lease *l = lease_find(m, (struct session_id){hold.session});

	if (l == NULL)
		return;
	lost_add(m, l, hold, reason);
	lost_push(m, l);
	if (l->lost != NULL && l->keepalive != NULL && !l->expiry_proposed && !l->marked)
		keepalive_answer(m, at, l);
}

void hold_ended(struct master *m, const struct moment *at, const struct effect *e,
		const struct effect *next)
{
	const struct hold_name hold = {e->session.n, e->handle.n, e->grant.revision.n};
	const char *reason = e->error == ERROR_LOCK_LOST ? "an operator revoked it"
							 : "its node was deleted";
	struct lease *l;

	/* Otherwise the holder released it, or its session ended. */
	if (e->error != ERROR_LOCK_LOST && e->error != ERROR_HANDLE_STALE)
		return;
	l = lease_find(m, e->session);
	/* A deletion may end thousands of holds of one session. They share their messages. */
	if (l != NULL && next != NULL && next->kind == e->kind && next->error == e->error &&
	    next->session.n == e->session.n && HASH_COUNT(l->lost) + 1 < LOST_AT_ONCE)
		lost_add(m, l, hold, reason);
	else
		lost_notify(m, at, hold, reason);
}

void repeated_grant_check(struct master *m, const struct moment *at, const struct open_call *c,
			  const struct result *r)
{
	const struct lock_holder *h = cell_holder(m->cell, c->instance, c->session, c->handle);

	if (r->error == ERROR_OK && r->grant.revision.n != 0 &&
	    (h == NULL || h->grant.revision.n != r->grant.revision.n))
		lost_notify(m, at,
			    (struct hold_name){c->session.n, c->handle.n, r->grant.revision.n},
			    unknown_reason);
}

void held_locks_check(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;

	for (uint32_t i = 0; i < r->keep_alive.held_count; i++) {
		const struct wire_held *held = &r->keep_alive.held[i];
		const struct lock_holder *h = cell_holder(m->cell, held->instance, r->session,
							  (struct handle_id){held->handle_number});

		/* A master that was replaced without knowing it has not seen newer grants. */
		if (held->revision > cell_meta(m->cell)->revision.n)
			continue;
		if (h == NULL || h->grant.revision.n != held->revision)
			lost_add(m, in->lease,
				 (struct hold_name){r->session.n, held->handle_number,
						    held->revision},
				 unknown_reason);
	}
	lost_push(m, in->lease);
}
