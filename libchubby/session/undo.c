/*
 * Undoes calls that lost their caller, by a cancel, a poison or a deadline, and may have taken
 * effect. What they get is given back when their answer comes. Otherwise a lock without a known
 * holder would keep all clients waiting, and an unknown handle would keep its node, and the
 * session.
 *
 * The session asks about an acquire until its result is known (lock_wait.c). Other calls can only
 * be asked again with data that their callers owned. So when their link is lost, the session looks
 * for what they may have got: for a handle by its number, with an OPEN that makes nothing; for a
 * lock with a Cancel of no wait, which tells what the handle holds.
 *
 * A lock is given back by the name of its grant. For the handle may have released the lock since,
 * and hold it again by another call, whose caller relies on it.
 */
#include "session/calls.h"
#include "session/claim.h"
#include "session/offer.h"

#include <string.h>
#include <utlist.h>

/* No acquire ever gets this ticket. */
#define NO_TICKET UINT64_MAX

/* ---- handles with something under way ------------------------------------------------------- */

static struct claimed *claimed_find(const struct session *s, struct bytes handle)
{
	struct claimed *h;

	HASH_FIND(hh, s->claimed, handle.data, handle.size, h);
	return h;
}

static struct claimed *claimed_ensure(struct session *s, struct bytes handle)
{
	struct claimed *h = claimed_find(s, handle);

	if (h != NULL)
		return h;
	CHECK(handle.size <= sizeof(h->handle));
	h = mem_zalloc(sizeof(*h));
	if (handle.size > 0)
		memcpy(h->handle, handle.data, handle.size);
	HASH_ADD_KEYPTR(hh, s->claimed, h->handle, handle.size, h);
	return h;
}

static void claimed_drop_unused(struct session *s, struct claimed *h)
{
	if (h->undoing > 0 || h->claims != NULL)
		return;
	CHECK(s->claimed != NULL);
	HASH_DEL(s->claimed, h);
	free(h);
}

static void undone_add(struct session *s, struct bytes handle)
{
	claimed_ensure(s, handle)->undoing++;
}

static void undone_remove(struct session *s, struct bytes handle)
{
	struct claimed *h = claimed_find(s, handle);

	CHECK(h != NULL && h->undoing > 0);
	h->undoing--;
	claimed_drop_unused(s, h);
}

/* Calls the function for each handle whose lock the call concerns. */
static void each_claim(struct session *s, const struct request *r,
		       void (*what)(struct session *s, struct bytes handle))
{
	if (r->kind != MESSAGE_MULTI)
		what(s, r->handle);
	for (uint32_t i = 0; r->kind == MESSAGE_MULTI && i < r->multi.count; i++)
		what(s, r->multi.ops[i].handle);
}

void call_undoes(struct session *s, struct call *c)
{
	/* No other caller knows the handle of an ephemeral lock. */
	if (c->undoes || c->ephemeral != NULL)
		return;
	c->undoes = true;
	each_claim(s, &c->request, undone_add);
}

void undo_forget(struct session *s, struct call *c)
{
	if (c->undoes)
		each_claim(s, &c->request, undone_remove);
}

static bool is_undone(const struct session *s, struct bytes handle)
{
	const struct claimed *h = claimed_find(s, handle);

	return h != NULL && h->undoing > 0;
}

bool waits_for_undo(const struct session *s, const struct call *c)
{
	const struct request *r = &c->request;

	if (s->claimed == NULL || c->undoes)
		return false;
	if (r->kind == MESSAGE_ACQUIRE || r->kind == MESSAGE_RELEASE)
		return is_undone(s, r->handle);
	for (uint32_t i = 0; r->kind == MESSAGE_MULTI && i < r->multi.count; i++) {
		if (r->multi.ops[i].handle.size > 0 && is_undone(s, r->multi.ops[i].handle))
			return true;
	}
	return false;
}

/* ---- claims --------------------------------------------------------------------------------- */

void undo_claim_add(struct session *s, struct call *c)
{
	struct claimed *h = claimed_ensure(s, c->request.handle);

	DL_APPEND2(h->claims, c, previous_claim, next_claim);
}

void undo_claim_remove(struct session *s, struct call *c)
{
	struct claimed *h = claimed_find(s, c->request.handle);

	CHECK(h != NULL);
	DL_DELETE2(h->claims, c, previous_claim, next_claim);
	claimed_drop_unused(s, h);
}

/* Finds the first acquire of the handle that was made before that call. */
static struct call *acquire_before(const struct session *s, struct bytes handle, uint64_t id)
{
	const struct claimed *h = claimed_find(s, handle);

	for (struct call *c = h != NULL ? h->claims : NULL; c != NULL; c = c->next_claim) {
		if (!c->seeks && c->id < id)
			return c;
	}
	return NULL;
}

/* Ends an older acquire of the handle, since a handle has one claim at a time. The cell granted
 * that acquire, and its lock was released since; the message about the grant was lost. What the
 * handle holds now does not come from that acquire. */
static void claim_over(struct session *s, const struct call *later, struct bytes handle)
{
	struct call *c;

	while ((c = acquire_before(s, handle, later->id)) != NULL) {
		caller_told_ok(s, c);
		call_free(s, c);
	}
}

void claims_over(struct session *s, const struct call *later)
{
	const struct request *r = &later->request;

	if (s->claimed == NULL)
		return;
	if (r->kind == MESSAGE_ACQUIRE || r->kind == MESSAGE_RELEASE)
		claim_over(s, later, r->handle);
	for (uint32_t i = 0; r->kind == MESSAGE_MULTI && i < r->multi.count; i++) {
		const struct wire_multi_op *op = &r->multi.ops[i];

		if (op->kind == WIRE_MULTI_ACQUIRE || op->kind == WIRE_MULTI_RELEASE)
			claim_over(s, later, op->handle);
	}
}

static uint64_t regranted(const struct session *s, struct bytes handle)
{
	const struct regrant *g;

	HASH_FIND(hh, s->regrants, handle.data, handle.size, g);
	return g != NULL ? g->revision : 0;
}

static void regrant_note(struct session *s, struct bytes handle, uint64_t revision)
{
	struct regrant *g;

	if (s->multis_again == 0 || handle.size == 0 || handle.size > sizeof(g->handle))
		return;
	HASH_FIND(hh, s->regrants, handle.data, handle.size, g);
	if (g == NULL) {
		g = mem_zalloc(sizeof(*g));
		memcpy(g->handle, handle.data, handle.size);
		HASH_ADD_KEYPTR(hh, s->regrants, g->handle, handle.size, g);
	}
	g->revision = revision;
}

void multi_again(struct session *s, struct call *c)
{
	if (c->request.kind != MESSAGE_MULTI || c->again)
		return;
	c->again = true;
	s->multis_again++;
}

void multi_again_over(struct session *s, struct call *c)
{
	struct regrant *g, *next;

	if (!c->again)
		return;
	c->again = false;
	if (--s->multis_again > 0)
		return;
	HASH_ITER(hh, s->regrants, g, next) {
		HASH_DEL(s->regrants, g);
		free(g);
	}
}

void claim_told(struct session *s, struct bytes handle, const struct wire_grant *grant)
{
	const struct claimed *h = claimed_find(s, handle);

	regrant_note(s, handle, grant->revision);
	s->granted = s->may_hold = true;
	if (grant->revision > s->told)
		s->told = grant->revision;
	for (struct call *c = h != NULL ? h->claims : NULL; c != NULL; c = c->next_claim) {
		if (c->told < grant->revision)
			c->told = grant->revision;
	}
}

/* ---- calls that undo ------------------------------------------------------------------------ */

struct call *call_follow_up(struct session *s, struct bytes handle, uint64_t handle_number,
			    enum message_kind kind)
{
	struct request r = {.kind = kind, .handle = handle};
	struct call *c = call_new(s, &r, handle_number);

	call_undoes_first(s, c);
	return c;
}

void call_give_back(struct session *s, struct bytes handle, uint64_t handle_number,
		    const struct wire_grant *grant)
{
	struct call *c;

	/* A repeated answer for a grant that has ended names no grant. What the handle holds
	 * then comes from another call, whose caller relies on it, unless no caller heard of a
	 * grant. */
	if (grant->sequencer.size == 0 && s->granted)
		return;
	c = call_follow_up(s, handle, handle_number, MESSAGE_RELEASE);
	if (grant->sequencer.size == 0)
		return;
	c->copy = mem_dup(grant->sequencer.data, grant->sequencer.size);
	c->request.guard_sequencer = (struct bytes){c->copy, grant->sequencer.size};
}

/* ---- several at once ------------------------------------------------------------------------ */

/* Copies the operations that acquire, since the caller owned the request's operations. */
static void multi_remember(struct call *c)
{
	const struct request *r = &c->request;
	struct wire_multi_op *kept = mem_zalloc(r->multi.count * sizeof(*kept));
	uint32_t count = 0;

	for (uint32_t i = 0; i < r->multi.count; i++) {
		struct bytes handle = r->multi.ops[i].handle;
		uint8_t *copy;

		if (r->multi.ops[i].kind != WIRE_MULTI_ACQUIRE || handle.size == 0 ||
		    handle.size > WIRE_HANDLE_MAX_BYTES)
			continue;
		copy = mem_alloc(handle.size);
		memcpy(copy, handle.data, handle.size);
		kept[count].kind = WIRE_MULTI_ACQUIRE;
		kept[count].handle = (struct bytes){copy, handle.size};
		count++;
	}
	c->request.multi.ops = kept;
	c->request.multi.count = count;
}

void multi_forget(struct call *c)
{
	if (!c->abandoned || c->request.kind != MESSAGE_MULTI)
		return;
	for (uint32_t i = 0; i < c->request.multi.count; i++)
		free((void *)(uintptr_t)c->request.multi.ops[i].handle.data);
	free((void *)(uintptr_t)c->request.multi.ops);
}

void multi_answered(struct session *s, struct call *c, const struct reply *r)
{
	const uint32_t count = r->error == ERROR_OK ? c->request.multi.count : 0;
	const struct wire_grant *grant = r->multi.grants;
	uint32_t left = r->multi.grant_count;

	for (uint32_t i = 0; i < count; i++)
		s->keeps_nodes = s->keeps_nodes ||
				 wire_multi_is_ephemeral(c->request.multi.ops[i].kind);
	/* There is one grant for each operation that acquires, in their order. */
	for (uint32_t i = 0; i < count && left > 0; i++) {
		const struct wire_multi_op *op = &c->request.multi.ops[i];

		if (op->kind != WIRE_MULTI_ACQUIRE)
			continue;
		if (c->abandoned)
			call_give_back(s, op->handle, 0, grant);
		else
			claim_told(s, op->handle, grant);
		grant++;
		left--;
	}
	call_complete(s, c, r);
}

/* Looks whether a lock comes from the multi, which is in the log by now, or never will be. It
 * does if the grant is younger than all that callers know of. */
static void lock_seek(struct session *s, const struct call *multi, struct bytes handle)
{
	struct call *c = call_follow_up(s, handle, 0, MESSAGE_CANCEL);

	c->request.cancel.ticket = NO_TICKET;
	c->told = multi->told > regranted(s, handle) ? multi->told : regranted(s, handle);
	c->seeks = true;
	undo_claim_add(s, c);
}

void seek_answered(struct session *s, struct call *c, const struct reply *r)
{
	const struct wire_grant *grant = &r->wait.grant;

	if (r->error == ERROR_OK && grant->present && grant->revision > c->told)
		call_give_back(s, c->request.handle, 0, grant);
	call_complete(s, c, r);
}

/* ---- open ----------------------------------------------------------------------------------- */

void open_answered(struct session *s, struct call *c, const struct reply *r)
{
	if (r->error == ERROR_OK && c->caller_waits) {
		s->handles++;
		s->may_hold = s->may_hold || r->open.stat.ephemeral;
	} else if (r->error == ERROR_OK && r->open.handle.size <= WIRE_HANDLE_MAX_BYTES) {
		(void)call_follow_up(s, r->open.handle, 0, MESSAGE_CLOSE);
	}
	call_complete(s, c, r);
}

static void open_remember(struct call *c)
{
	struct request *r = &c->request;

	c->copy = mem_dup(r->open.path.data, r->open.path.size);
	r->open.path.data = c->copy;
	r->open.contents = BYTES_NONE;
	memset(r->open.acl, 0, sizeof(r->open.acl));
}

/* ---- any ------------------------------------------------------------------------------------ */

void undo_seek(struct session *s, struct call *c)
{
	CHECK(c->abandoned && c->request.kind != MESSAGE_ACQUIRE);
	if (c->request.kind == MESSAGE_OPEN && c->request.open.relative_to.size == 0) {
		call_only_looks(s, c);
		return;
	}
	for (uint32_t i = 0; c->request.kind == MESSAGE_MULTI && i < c->request.multi.count; i++)
		lock_seek(s, c, c->request.multi.ops[i].handle);
	call_free(s, c);
}

/* Abandons a RELEASE. The master may still carry it out, and must not end a hold that the handle
 * gets by a later call. So such calls wait for its answer. */
static void release_abandon(struct session *s, struct call *c, const struct reply *r)
{
	struct bytes guard = c->request.guard_sequencer;

	caller_told(s, c, r);
	call_undoes(s, c);
	c->copy = guard.size > 0 ? mem_dup(guard.data, guard.size) : NULL;
	c->request.guard_sequencer.data = c->copy; /* the caller owned the memory */
	call_deadline_set(s, c, TIME_NEVER);
}

void call_abandon(struct session *s, struct call *c, enum error e, const char *text)
{
	struct reply r = {.kind = c->request.kind, .error = e, .message = bytes_of_text(text)};
	bool gets = c->request.kind == MESSAGE_OPEN || c->request.kind == MESSAGE_MULTI;

	if (c->request.kind == MESSAGE_ACQUIRE) {
		acquire_abandon(s, c, e, text);
		return;
	}
	if (c->request.kind == MESSAGE_CLAIM) {
		claim_call_abandon(s, c, e, text);
		return;
	}
	if (call_wants_offer(c))
		offer_abandon(s, c);
	if (c->request.kind == MESSAGE_RELEASE && c->sent_count > 0) {
		release_abandon(s, c, &r);
		return;
	}
	if (c->unlocks) { /* the Close goes on without its caller */
		caller_told(s, c, &r);
		call_deadline_set(s, c, TIME_NEVER);
		return;
	}
	if (!gets || c->sent_count == 0) {
		call_fail(s, c, e, text);
		return;
	}
	caller_told(s, c, &r);
	if (c->request.kind == MESSAGE_MULTI) {
		multi_remember(c);
		call_undoes(s, c);
	} else {
		open_remember(c);
	}
	c->request.guard_sequencer = BYTES_NONE;
	c->abandoned = true;
	call_deadline_set(s, c, TIME_NEVER);
	if (c->state != CALL_SENT)
		undo_seek(s, c);
}
