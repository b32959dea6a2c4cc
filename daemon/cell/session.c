/*
 * Sessions: created, marked, ended (docs/design.md, 4).
 *
 * The end of a session leaves nothing behind. Its waiters leave their queues, its locks are freed
 * (after their lock-delay if it failed), its keepers are removed from the ephemeral nodes, and its
 * stored results are dropped. If that takes more than one batch, the session stays recorded as
 * ended until it is done. So no holder, waiter or keeper outlives the row of its session.
 */
#include "cell/claims/claims_internal.h"
#include "cell/znodes/znodes.h"
#include "cell/nodes.h"
#include "cell/locks.h"
#include "cell/space/space.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>
#include <utlist.h>

void session_link_outer(struct cell *c, struct session_entry *s)
{
	s->outer = s->session.within.n != 0 ? session_find(c, s->session.within) : NULL;
	if (s->outer == NULL)
		return;
	DL_APPEND2(s->outer->inner, s, prev_inner, next_inner);
	c->index->inner_sessions++;
}

struct session_entry *session_entry_new(bool is_guest)
{
	struct session_entry *s = mem_zalloc(sizeof(*s) + (is_guest ? sizeof(struct guest) : 0));

	if (is_guest)
		s->session.guest = (struct guest *)(s + 1);
	return s;
}

void session_entry_free(struct session_entry *s)
{
	if (s->outer != NULL)
		DL_DELETE2(s->outer->inner, s, prev_inner, next_inner);
	if (s->outer != NULL && s->outer->inner == NULL && s->outer->is_gone)
		free(s->outer);
	owned_free(&s->session.principal);
	owned_free(&s->session.host);
	owned_free(&s->session.command);
	if (s->session.guest != NULL)
		owned_free(&s->session.guest->staged);
	free(s->session.results);
	free(s->session.locks);
	s->is_gone = true;
	if (s->inner == NULL)
		free(s);
}

struct bytes command_for_display(struct bytes command)
{
	/* A newer client puts "--" before a command that may be shown as a whole. */
	static const char earlier[] = "chubby lock: ";
	const size_t begins = sizeof(earlier) - 1;

	if (command.size < begins || memcmp(command.data, earlier, begins) != 0)
		return command;
	for (size_t i = begins; i < command.size; i++) {
		if (command.data[i] == ' ')
			command.size = i;
	}
	return command;
}

int64_t session_clamp_lease(int64_t lease_ns)
{
	if (lease_ns < CELL_SESSION_LEASE_MIN_NS)
		return CELL_SESSION_LEASE_MIN_NS;
	if (lease_ns > CELL_SESSION_LEASE_MAX_NS)
		return CELL_SESSION_LEASE_MAX_NS;
	return lease_ns;
}

/* ---- its locks, as seen from outside ------------------------------------------------------- */

/* Returns the position after the last equal instance, where an insertion moves the fewest
 * elements. */
static uint32_t position_after(const struct session *s, uint64_t instance)
{
	uint32_t low = 0, high = s->lock_count;

	while (low < high) {
		uint32_t middle = low + (high - low) / 2;

		if (s->locks[middle] <= instance)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

void session_insert_lock(struct session_entry *s, uint64_t instance)
{
	struct session *session = &s->session;
	uint32_t at = position_after(session, instance);

	CHECK(!s->drops_locks);
	if (session->lock_count == s->lock_capacity) {
		s->lock_capacity = grown_capacity(s->lock_capacity, session->lock_count + 1);
		session->locks = mem_realloc_array(session->locks, s->lock_capacity,
						   sizeof(session->locks[0]));
	}
	memmove(session->locks + at + 1, session->locks + at,
		(session->lock_count - at) * sizeof(session->locks[0]));
	session->locks[at] = instance;
	session->lock_count++;
}

void session_remove_lock(struct session_entry *s, uint64_t instance)
{
	struct session *session = &s->session;
	uint32_t at;

	if (s->drops_locks)
		return;
	if (session->lock_count > 0 && session->locks[session->lock_count - 1] == instance) {
		session->lock_count--;
		return;
	}
	at = position_after(session, instance);
	CHECK(at > 0 && session->locks[at - 1] == instance);
	at--;
	session->lock_count--;
	memmove(session->locks + at, session->locks + at + 1,
		(session->lock_count - at) * sizeof(session->locks[0]));
}

/* ---- creation ------------------------------------------------------------------------------ */

static struct bytes cut_text(struct bytes text)
{
	if (text.size > CELL_TEXT_MAX_BYTES)
		text.size = CELL_TEXT_MAX_BYTES;
	return owned_copy(text);
}

uint32_t cell_sessions_around(const struct cell *c, struct session_id id,
			      uint64_t ret_sessions[CELL_WITHIN_MAX])
{
	const struct session *s = cell_session(c, id);
	uint32_t count = 0;

	while (s != NULL && s->within.n != 0 && count < CELL_WITHIN_MAX) {
		s = cell_session(c, s->within);
		if (s != NULL)
			ret_sessions[count++] = s->id.n;
	}
	return count;
}

/* A session of another principal could make the outer one seem to wait, and so have its acquires
 * refused. */
static bool may_be_within(const struct cell *c, const struct session *inner, struct session_id id)
{
	const struct session *outer = id.n != 0 ? cell_session(c, id) : NULL;
	uint64_t around[CELL_WITHIN_MAX];

	return outer != NULL && outer->guest == NULL && outer->claim == NULL &&
	       bytes_equal(outer->principal, inner->principal) &&
	       cell_sessions_around(c, id, around) < CELL_WITHIN_MAX;
}

void session_begin(struct cell *c, struct session_entry *s, struct bytes principal,
		   struct bytes host, struct bytes command)
{
	struct session *session = &s->session;

	session->id = (struct session_id){c->meta.revision.n};
	session->principal = cut_text(principal);
	session->host = cut_text(host);
	session->command = cut_text(command);
	session->created_unix_ms = c->meta.wall_unix_ms;
	session->mark_left_ns = -1;
	session->lowest_unanswered = 1;
	CHECK(RB_INSERT(session_tree, &c->index->sessions, s) == NULL);
	c->session_count++;
	effect_add(c, EFFECT_SESSION_CREATED)->session = session->id;
}

#define LEAK_SAMPLE_SESSIONS 64

/* Returns whether the process that asks for a session has half of the newest ones. */
static bool process_leaks_sessions(const struct cell *c, const struct entry *e)
{
	struct session_entry *s = RB_MAX(session_tree, &c->index->sessions);
	uint32_t own = 0;

	for (uint32_t i = 0; i < LEAK_SAMPLE_SESSIONS && s != NULL; i++) {
		own += s->session.pid == e->session_create.pid &&
		       bytes_equal(s->session.host, e->session_create.host) &&
		       bytes_equal(s->session.principal, e->session_create.principal);
		s = RB_PREV(session_tree, NULL, s);
	}
	return e->session_create.pid != 0 && own >= LEAK_SAMPLE_SESSIONS / 2;
}

enum error apply_session_create(struct cell *c, const struct entry *e, struct result *r)
{
	struct session_entry *s;
	struct session *session;

	/* The first check spares a cell with room the search. */
	if (space_admit_session(c, true) != ERROR_OK &&
	    space_admit_session(c, process_leaks_sessions(c, e)) != ERROR_OK)
		return ERROR_STORAGE_FULL;
	s = session_entry_new(false);
	session = &s->session;
	session_begin(c, s, e->session_create.principal, e->session_create.host,
		      e->session_create.command);
	session->pid = e->session_create.pid;
	session->lease_ns = session_clamp_lease(e->session_create.lease_ns);
	session->caches = e->session_create.caches;
	session->nonce = e->session_create.nonce;
	if (e->session_create.within.n < session->id.n &&
	    may_be_within(c, session, e->session_create.within))
		session->within = e->session_create.within;
	session_link_outer(c, s);
	if (session->lease_ns > c->meta.longest_lease_ns)
		c->meta.longest_lease_ns = session->lease_ns;
	session_touch(c, s);
	r->session = session->id;
	return ERROR_OK;
}

/* ---- end ----------------------------------------------------------------------------------- */

static enum hold_end hold_end_of(enum session_end_reason reason)
{
	if (reason == SESSION_END_CLOSED)
		return HOLD_SESSION_CLOSED;
	if (reason == SESSION_END_REVOKED)
		return HOLD_SESSION_ENDED;
	return session_end_is_death(reason) ? HOLD_DIED : HOLD_SESSION_EXPIRED;
}

static bool starts_lock_delay(enum session_end_reason reason)
{
	return reason != SESSION_END_CLOSED && reason != SESSION_END_DIED_NO_DELAY;
}

static void drop_hold(struct cell *c, const struct lock_user *user, const struct session *s,
		      struct pending_drops *gaps)
{
	const enum session_end_reason reason = s->end_reason;
	const enum hold_end end = hold_end_of(reason);
	struct node_entry *n = user->node;
	const struct lock *l = n->node.lock;
	const uint32_t at = lock_holder_position(l, user->grant);
	struct past_hold hold = hold_describe(c, l, lock_holder_at(l, at), gaps);

	hold.report = s->end_report;
	history_add(c, &n->node, &hold, end);
	lock_drop_holder_later(c, n, at, starts_lock_delay(reason), ERROR_SESSION_EXPIRED, gaps);
}

/* Drops holds and waits of the session until the batch is over, but grants nothing yet. Returns
 * each node once, so that the caller need not look for any of them again. */
static uint32_t drop_locks(struct cell *c, struct session_entry *s, struct node_entry **ret_nodes)
{
	struct lock_user *user = lock_user_from(c, s->session.id, 0, (struct handle_id){0});
	struct pending_drops gaps = {0};
	uint32_t count = 0, dropped = 0;

	s->drops_locks = true;
	while (user != NULL && c->steps_left > 0) {
		struct lock_user *next = lock_user_next(user);
		struct node_entry *n = user->node;
		const struct lock *l = n->node.lock;

		if (user->holds)
			drop_hold(c, user, &s->session, &gaps);
		else
			lock_drop_waiter_later(c, n, lock_waiter_position(l, user->ticket),
					       ERROR_SESSION_EXPIRED, &gaps);
		dropped++;
		user = next;
		if (--c->steps_left == 0 || user == NULL || user->node != n) {
			lock_finish_drops(c, lock_of(n), &gaps);
			ret_nodes[count++] = n;
		}
	}
	s->drops_locks = false;
	s->session.lock_count -= dropped;
	if (dropped > 0)
		memmove(s->session.locks, s->session.locks + dropped,
			s->session.lock_count * sizeof(s->session.locks[0]));
	return count;
}

static void drop_keepers(struct cell *c, struct session_id id)
{
	struct keep *k;

	while (c->steps_left > 0 && (k = keep_first(c, id)) != NULL) {
		struct node_entry *n = node_find_also_deleted(c, k->instance);

		node_remove_keepers_of(c, n, id);
		node_touch(c, n);
		node_update_reapable(c, n);
	}
}

static void end_effect(struct cell *c, enum effect_kind kind, const struct session *s)
{
	struct effect *f = effect_add(c, kind);

	f->session = s->id;
	f->reason = s->end_reason;
}

static void session_destroy(struct cell *c, struct session_entry *s)
{
	const struct session_id id = s->session.id;

	end_effect(c, EFFECT_SESSION_ENDED, &s->session);
	unfinished_set(c, UNFINISHED_SESSION, id.n, false);
	for (uint32_t i = 0; i < s->session.result_count; i++)
		digest_subtract(&c->digest, digest_of_result(id, &s->session.results[i]));
	row_forget(c, ROW_SESSION, id.n, &s->row);
	RB_REMOVE(session_tree, &c->index->sessions, s);
	c->session_count--;
	if (s->session.guest != NULL)
		guest_detach(c, s->session.guest);
	c->index->inner_sessions -= s->outer != NULL;
	session_entry_free(s);
}

static void drop_locks_and_keepers(struct cell *c, struct session_entry *s)
{
	const struct session_id id = s->session.id;
	struct node_entry **nodes = mem_alloc((s->session.lock_count + 1) *
					      sizeof(struct node_entry *));
	const uint32_t count = drop_locks(c, s, nodes);

	/* From here on lock_settle() passes over the waiters that the session has left. */
	if (s->session.lock_count > 0)
		unfinished_set(c, UNFINISHED_SESSION, id.n, true);
	for (uint32_t i = 0; i < count; i++)
		lock_settle(c, nodes[i]);
	free(nodes);
	drop_keepers(c, id);
}

void session_end_continue(struct cell *c, struct session_entry *s)
{
	const struct session_id id = s->session.id;

	if (s->session.guest != NULL)
		guest_delete_nodes(c, s, hold_end_of(s->session.end_reason));
	else
		drop_locks_and_keepers(c, s);
	if (s->session.lock_count == 0 && keep_first(c, id) == NULL) {
		session_destroy(c, s);
		return;
	}
	unfinished_set(c, UNFINISHED_SESSION, id.n, true);
	session_touch(c, s);
}

void session_end(struct cell *c, struct session_entry *s, enum session_end_reason reason)
{
	const struct session_id id = s->session.id;

	s->session.ended = true;
	s->session.end_reason = reason;
	session_end_continue(c, s);
	s = session_find(c, id);
	if (s != NULL)
		end_effect(c, EFFECT_SESSION_ENDING, &s->session);
}

enum error apply_session_end(struct cell *c, const struct entry *e, struct result *r)
{
	struct session_entry *s = session_find(c, e->session);
	const enum session_end_reason reason = e->session_end.reason;

	if (reason < SESSION_END_CLOSED || reason > SESSION_END_LAST)
		return ERROR_MALFORMED;
	r->session = e->session;
	if (s->session.ended)
		return s->session.end_reason == reason ? ERROR_OK : ERROR_SESSION_EXPIRED;
	if (reason == SESSION_END_CLOSED)
		s->session.end_report = entry_report(c, e);
	if (s->session.claim != NULL)
		claim_end_by_operator(c, &s->session);
	else
		session_end(c, s, reason);
	return ERROR_OK;
}

/* ---- marks and traits ---------------------------------------------------------------------- */

static bool marks_are_sound(const struct entry *e)
{
	if (e->session_mark.count > 0 && e->session_mark.marks == NULL)
		return false;
	for (uint32_t i = 0; i < e->session_mark.count; i++)
		if (e->session_mark.marks[i].left_ns < 0)
			return false;
	return true;
}

static void mark(struct cell *c, struct session_id id, int64_t left_ns, struct epoch epoch)
{
	struct session_entry *s = session_find(c, id);

	/* The session may have ended since the master looked. Guests and claims have no marks. */
	if (s == NULL || s->session.guest != NULL || s->session.claim != NULL)
		return;
	s->session.mark_left_ns = left_ns;
	s->session.mark_epoch = epoch;
	session_touch(c, s);
}

enum error apply_session_mark(struct cell *c, const struct entry *e, struct result *r)
{
	(void)r;
	if (!marks_are_sound(e))
		return ERROR_MALFORMED;
	for (uint32_t i = 0; i < e->session_mark.count; i++)
		mark(c, e->session_mark.marks[i].session, e->session_mark.marks[i].left_ns,
		     c->meta.epoch);
	return ERROR_OK;
}

enum error apply_session_unmark(struct cell *c, const struct entry *e, struct result *r)
{
	(void)r;
	mark(c, e->session, -1, (struct epoch){0});
	return ERROR_OK;
}

enum error apply_session_caches(struct cell *c, const struct entry *e, struct result *r)
{
	struct session_entry *s = session_find(c, e->session);

	(void)r;
	s->session.caches = e->kind == ENTRY_SESSION_CACHES;
	session_touch(c, s);
	return ERROR_OK;
}

/* ---- lookups from outside ------------------------------------------------------------------ */

const struct session *cell_session(const struct cell *c, struct session_id id)
{
	struct session_entry *s = session_find(c, id);

	return s == NULL ? NULL : &s->session;
}

bool cell_session_holds(const struct cell *c, struct session_id id)
{
	const struct session_entry *s = session_find(c, id);

	return s != NULL && (s->session.lock_count > 0 || s->keeper_count > 0);
}

const struct session *cell_session_after(const struct cell *c, struct session_id after)
{
	struct session_entry *s = after.n == UINT64_MAX
					  ? NULL
					  : session_from(c, (struct session_id){after.n + 1});

	return s == NULL ? NULL : &s->session;
}

uint64_t cell_session_count(const struct cell *c)
{
	return c->session_count;
}
