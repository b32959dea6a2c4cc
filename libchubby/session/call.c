/*
 * Calls: numbered when first sent, sent again on a new link under the same number, completed once.
 */
#include "session/calls.h"
#include "session/claim.h"
#include "session/ephemeral.h"
#include "session/offer.h"
#include "session/search.h"

#define COME_BACK_NS (50 * NS_PER_MS)
/* Attempts to send a change again while the window has no room. They take some seconds. */
#define SENT_MOST 30u

/* ---- completion ----------------------------------------------------------------------------- */

static void caller_tell(struct session *s, struct call *c, const struct reply *r,
			bool takes_message)
{
	struct session_action *a;

	if (!c->caller_waits)
		return;
	c->caller_waits = false;
	/* The text was the caller's. An acquire without a caller is only sent to be undone. */
	if (c->request.kind == MESSAGE_ACQUIRE)
		c->request.acquire.owner = BYTES_NONE;
	a = action_add(s, SESSION_DONE);
	a->context = c->context;
	a->reply = *r;
	a->reply.cachable = cache_may_keep(s, c, r);
	a->takes_message = takes_message;
}

void caller_told(struct session *s, struct call *c, const struct reply *r)
{
	caller_tell(s, c, r, r->error == ERROR_OK);
}

void caller_told_ok(struct session *s, struct call *c)
{
	struct reply ok = {.kind = c->request.kind};

	if (ok.kind == MESSAGE_ACQUIRE)
		ok.acquire.grant.present = true;
	caller_tell(s, c, &ok, false);
}

void call_complete(struct session *s, struct call *c, const struct reply *r)
{
	caller_told(s, c, r);
	call_free(s, c);
}

void call_fail(struct session *s, struct call *c, enum error e, const char *text)
{
	struct reply r = {.kind = c->request.kind, .error = e};

	if (text != NULL)
		r.message = bytes_of_text(text);
	if (e == ERROR_OK)
		caller_told_ok(s, c);
	call_complete(s, c, &r);
}

bool request_is_numbered(const struct request *r)
{
	return message_is_numbered(r->kind) &&
	       (r->kind != MESSAGE_OPEN || r->open.create != WIRE_CREATE_NEVER);
}

enum error call_fate(const struct session *s, const struct call *c)
{
	if (c->request.kind == MESSAGE_CLOSE && !c->unlocks)
		return ERROR_OK; /* Close never fails; the session's end closes all */
	if (c->request.kind == MESSAGE_ACQUIRE && s->state == SESSION_EXPIRED)
		return s->reason; /* what the call got ended with the session */
	if (request_is_numbered(&c->request) && c->sent_count > 0)
		return ERROR_OUTCOME_UNKNOWN;
	if (c->claim.was_queued && s->now_ns >= c->wait_until_ns)
		return ERROR_DEADLINE_EXCEEDED;
	if (c->claim.was_sent && !c->claim.id_is_private)
		return ERROR_OUTCOME_UNKNOWN;
	return s->reason != ERROR_OK ? s->reason : ERROR_UNAVAILABLE;
}

/* Ends every call. `closing`: the application itself ends the session. */
void calls_fail_all(struct session *s, bool closing)
{
	while (s->calls != NULL) {
		struct call *c = s->calls;
		enum error e = call_fate(s, c);

		if (closing && e != ERROR_OK)
			e = ERROR_CANCELLED;
		call_fail(s, c, e, e == s->reason ? s->reason_text : NULL);
	}
}

/* ---- from the application ------------------------------------------------------------------- */

uint64_t session_call(struct session *s, int64_t now_ns, const struct session_request *r)
{
	struct call *c;
	uint64_t id;

	session_tick(s, now_ns);
	c = call_new(s, r->request, r->handle_number);
	id = c->id;
	c->context = r->context;
	c->caller_waits = true;
	c->unlocks = r->unlocks;
	c->wait_until_ns = r->wait_until_ns;
	if (r->ephemeral_path.size > 0)
		ephemeral_begin(s, c, r);
	if (call_is_about_claim(c))
		claim_call_begin(s, c, r);
	call_deadline_set(s, c, r->deadline_ns);
	if (r->request->kind == MESSAGE_CLOSE && s->handles > 0)
		s->may_hold = --s->handles > 0 && s->may_hold;
	if (r->request->kind == MESSAGE_CLOSE)
		watch_forget(s, r->request->handle);
	if (HASH_CNT(hh, s->calls) > SESSION_CALLS_MAX && r->request->kind != MESSAGE_CLOSE) {
		call_fail(s, c, ERROR_RESOURCE_EXHAUSTED, "this session has too many open calls");
		return id;
	}
	if (s->state == SESSION_EXPIRED || s->state == SESSION_CLOSED || s->closing) {
		enum error e = s->closing ? ERROR_CANCELLED : s->reason;

		call_fail(s, c, c->request.kind == MESSAGE_CLOSE && !c->unlocks ? ERROR_OK : e,
			  s->reason_text);
		return id;
	}
	if (s->state == SESSION_RESTING)
		rest_end(s);
	if (s->state == SESSION_JEOPARDY && s->grace_until_ns == TIME_NEVER)
		s->grace_until_ns = s->now_ns + s->config.grace_ns;
	calls_pump(s);
	return id;
}

void session_cancel(struct session *s, int64_t now_ns, uint64_t call)
{
	struct call *c;

	session_tick(s, now_ns);
	c = call_find(s, call);
	if (c == NULL || !c->caller_waits)
		return;
	if (c->state == CALL_HELD && watch_is_held(c))
		s->dropped_watches++;
	call_abandon(s, c, ERROR_CANCELLED, "the application asked for that");
	if (s->dropped_watches >= SESSION_DROPPED_WATCHES_MAX) {
		link_drop(s);
		find_begin(s);
	}
	calls_pump(s);
}

void session_poison(struct session *s, int64_t now_ns, uint64_t handle_number)
{
	struct call *c, *next;

	session_tick(s, now_ns);
	HASH_ITER(hh, s->calls, c, next) {
		if (c->handle_number == handle_number && c->caller_waits)
			call_abandon(s, c, ERROR_CANCELLED, "the handle was poisoned");
	}
	calls_pump(s);
}

/* ---- sending -------------------------------------------------------------------------------- */

static void call_send(struct session *s, struct call *c)
{
	/* The next master holds a watch only for the rest of its time; 0 would be the longest. */
	if (watch_is_held(c) && c->sent_ns != 0 && c->request.watch.wait_ns > 0) {
		int64_t left_ns = c->request.watch.wait_ns - (s->now_ns - c->sent_ns);

		c->request.watch.wait_ns = left_ns > NS_PER_MS ? left_ns : NS_PER_MS;
	}
	if (call_is_about_claim(c))
		claim_call_place(s, c);
	else
		call_place(s, c, watch_is_held(c) || call_wants_offer(c) ? CALL_HELD : CALL_SENT);
	c->sent_ns = s->now_ns;
	c->sent_count++;
	c->cache_drops = s->cache.drops;
	if (request_is_change(&c->request))
		order_send(s, c);
	session_header(s, &c->request);
	c->request.lowest_unanswered = s->lowest_number;
	if (ephemeral_is_opening(c))
		ephemeral_send_open(s, c);
	else if (call_wants_offer(c))
		offer_send(s, c);
	else
		link_send(s, c->id, &c->request);
}

/* Calls go in the order in which the application made them, but reads pass changes that have to
 * wait. Extensions go first, because a claim is lost if they wait too long. */
static struct call *call_next(struct session *s)
{
	struct call *change, *look = s->looks.head;

	if (s->extensions.head != NULL)
		return s->extensions.head;
	change = order_next(s);
	return look == NULL || (change != NULL && change->id < look->id) ? change : look;
}

void calls_pump(struct session *s)
{
	if (s->link_state != LINK_LIVE || s->state != SESSION_SAFE || s->is_paused)
		return;
	while (s->sent.count < SESSION_IN_FLIGHT_MAX) {
		struct call *next = call_next(s);

		if (next == NULL)
			return;
		CHECK(!s->closing);
		call_send(s, next);
	}
}

void session_resume(struct session *s, int64_t now_ns)
{
	s->is_paused = false;
	session_tick(s, now_ns);
}

/* Queues the calls of a lost link again. They go first on the next link, in their old order. */
void calls_requeue(struct session *s)
{
	struct call *c, *next;

	order_restart(s);
	while (s->held.tail != NULL)
		call_place(s, s->held.tail, CALL_QUEUED);
	for (c = s->sent.tail; c != NULL; c = next) {
		next = c->previous;
		if (c->sent_count == 1)
			c->told = s->told;
		multi_again(s, c);
		if (c->abandoned && c->request.kind != MESSAGE_ACQUIRE)
			undo_seek(s, c);
		else
			call_place(s, c, CALL_QUEUED);
	}
	while (s->waits != NULL)
		call_wait_set(s, s->waits, 0);
}

/* ---- answers -------------------------------------------------------------------------------- */

static void call_again(struct session *s, struct call *c, const struct reply *r,
		       int64_t not_before_ns)
{
	bool undone = c->abandoned && !c->seeks && c->request.kind != MESSAGE_ACQUIRE;

	if (request_is_change(&c->request))
		order_restart(s);
	if (undone && c->sent_count == 1)
		call_free(s, c); /* it took no effect */
	else if (undone)
		undo_seek(s, c);
	else {
		if (c->sent_count == 1)
			c->told = s->told;
		multi_again(s, c);
		call_queue(s, c, not_before_ns);
		/* This attempt does not count: the change may only have followed a refused one. */
		if (r->error == ERROR_UNAVAILABLE && c->position != 0)
			c->sent_count--;
	}
}

/* Whether an earlier attempt of this call may be in the log. Then the caller must not hear that
 * nothing happened, although the last attempt found no room. */
static bool may_have_begun(const struct call *c)
{
	return (request_is_numbered(&c->request) || call_is_about_claim(c)) && c->sent_count > 1 &&
	       c->sent_count < SENT_MOST;
}

/* Whether the call gives something back. Such calls are sent until they succeed, since a lock
 * that stays taken keeps all other clients waiting. */
static bool gives_back(const struct call *c)
{
	return c->request.kind == MESSAGE_CLOSE || c->request.kind == MESSAGE_RELEASE ||
	       c->request.kind == MESSAGE_UNCLAIM || c->request.kind == MESSAGE_CANCEL ||
	       (c->seeks && c->sent_count < SENT_MOST);
}

static void call_comes_back(struct session *s, struct call *c, const struct reply *r)
{
	/* A change that has followed a refused one only waits for that. */
	const int64_t least_ns = r->error == ERROR_UNAVAILABLE && c->request.after != 0
					 ? 0
					 : COME_BACK_NS;

	call_again(s, c, r,
		   s->now_ns + (r->retry_after_ns > least_ns ? r->retry_after_ns : least_ns));
}

void call_answered(struct session *s, struct call *c, const struct reply *r)
{
	if (c->state != CALL_HELD && !c->claim.was_queued)
		link_timed(s, c->sent_ns);
	if (call_is_about_claim(c) && claim_call_stamped(s, c, r))
		return;
	switch (r->error) {
	case ERROR_NOT_MASTER:
		link_failed(s);
		find_hint(s, r->master_address);
		return;
	case ERROR_EPOCH_CHANGED:
		link_epoch_told(s, r->epoch);
		call_again(s, c, r, s->now_ns);
		return;
	case ERROR_UNAVAILABLE:
		/* The call took no effect at that master; the same number may be sent again. */
		call_comes_back(s, c, r);
		return;
	case ERROR_RESOURCE_EXHAUSTED:
		if (!may_have_begun(c) && !gives_back(c))
			break;
		call_comes_back(s, c, r);
		return;
	case ERROR_SESSION_EXPIRED:
		if (c->request.kind == MESSAGE_CHECK_SEQUENCER)
			break;
		/* A call that was refused at its first attempt took no effect. It ends with the
		 * others, so that its caller finds the session expired. */
		if (c->sent_count == 1)
			c->sent_count = 0;
		session_expire(s, ERROR_SESSION_EXPIRED, r->message);
		return;
	default:
		break;
	}
	/* The next master would rebuild the handle, and grant it a lock that nobody releases. */
	if (c->request.kind == MESSAGE_CLOSE && order_close_was_early(s, c)) {
		call_again(s, c, r, s->now_ns);
		return;
	}
	if (r->error == ERROR_OK)
		claims_over(s, c);
	/* A Watch may have been under way when the handle was closed. */
	if (c->request.kind == MESSAGE_CLOSE)
		watch_forget(s, c->request.handle);
	if (r->error == ERROR_OK && ephemeral_is_opening(c))
		ephemeral_opened(s, c, r);
	else if (c->unlocks && r->error == ERROR_HANDLE_CLOSED)
		call_fail(s, c, ERROR_OK, NULL); /* an earlier attempt has closed it */
	else if (c->request.kind == MESSAGE_ACQUIRE)
		acquire_answered(s, c, r);
	else if (c->request.kind == MESSAGE_CANCEL)
		cancel_answered(s, c, r);
	else if (c->request.kind == MESSAGE_OPEN)
		open_answered(s, c, r);
	else if (c->request.kind == MESSAGE_MULTI)
		multi_answered(s, c, r);
	else if (c->request.kind == MESSAGE_WATCH)
		watch_call_answered(s, c, r);
	else if (call_is_about_claim(c))
		claim_call_answered(s, c, r);
	else
		call_complete(s, c, r);
}

/* ---- time ----------------------------------------------------------------------------------- */

const char grace_text[] = "no master answered within the grace period";

static void call_deadline(struct session *s, struct call *c, const char *text)
{
	if (c->request.kind == MESSAGE_ACQUIRE) {
		acquire_deadline(s, c);
	} else if (c->request.kind == MESSAGE_CLOSE && !c->unlocks) {
		/* The caller gets its answer now, and the Close goes on without it. */
		caller_told_ok(s, c);
		call_deadline_set(s, c, TIME_NEVER);
	} else {
		call_abandon(s, c, call_fate(s, c), text);
	}
}

void calls_give_up(struct session *s)
{
	struct call *c, *next;

	HASH_ITER(hh, s->calls, c, next) {
		if (c->caller_waits)
			call_deadline(s, c, grace_text);
	}
}

void calls_tick(struct session *s)
{
	struct timer *timer;

	while ((timer = timers_expire(&s->timers, s->now_ns)) != NULL) {
		struct call *c = timer->owner;

		if (s->now_ns >= c->deadline_ns)
			call_deadline(s, c, "no master answered in time");
		else if (c->state != CALL_LATER && call_is_about_claim(c))
			claim_call_overdue(s, c);
		else
			call_queue(s, c, c->not_before_ns);
	}
}

int64_t calls_next_tick(const struct session *s)
{
	return timers_next(&s->timers);
}
