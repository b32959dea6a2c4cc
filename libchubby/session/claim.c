#include "session/claim.h"

#include <string.h>

/* The time beyond its hold after which the answer to a held call counts as late. */
#define HELD_SLACK_NS (500 * NS_PER_MS)

bool call_is_about_claim(const struct call *c)
{
	return c->request.kind == MESSAGE_CLAIM || c->request.kind == MESSAGE_EXTEND ||
	       c->request.kind == MESSAGE_UNCLAIM;
}

void claim_call_begin(struct session *s, struct call *c, const struct session_request *r)
{
	struct wire_claim *claim = &c->request.claim;

	c->claim.id_is_private = r->claim_id_is_private;
	c->claim.is_one_step = r->claim_is_one_step;
	c->claim.may_hold = c->claim.was_queued = r->claim_is_one_step && claim->wait_ns > 0;
	if (c->request.kind != MESSAGE_CLAIM)
		return;
	if (__builtin_add_overflow(s->now_ns, claim->wait_ns, &c->wait_until_ns))
		c->wait_until_ns = TIME_NEVER;
	if (claim->host.size == 0) {
		claim->host = s->config.host;
		claim->pid = s->config.pid;
	}
	if (claim->command.size == 0)
		claim->command = s->config.command;
}

void claim_call_place(struct session *s, struct call *c)
{
	/* Even a very short hold tells the master that the wait ends with this attempt. */
	const int64_t left_ns = time_later(c->wait_until_ns - s->now_ns, NS_PER_MS);
	const bool is_held = c->claim.may_hold;

	if (s->claim_stamp.epoch.n < s->epoch.n)
		s->claim_stamp = (struct wire_stamp){.epoch = s->epoch};
	c->request.claim.stamp = s->claim_stamp;
	c->request.claim.stamp.present = true;
	c->claim.may_hold = c->claim.answer_is_stale = false;
	c->claim.was_repeated = c->claim.was_sent;
	c->claim.was_sent = true;
	c->claim.sent_ns = s->now_ns;
	c->request.claim.wait_ns = is_held ? time_earlier(left_ns, WIRE_CLAIM_WAIT_MAX_NS) : 0;
	c->not_before_ns = s->now_ns + c->request.claim.wait_ns + HELD_SLACK_NS;
	call_place(s, c, is_held ? CALL_HELD : CALL_SENT);
	call_deadline_set(s, c, c->deadline_ns);
}

void claim_call_overdue(struct session *s, struct call *c)
{
	if (c->state == CALL_HELD) {
		call_place(s, c, CALL_SENT);
		c->sent_ns = s->now_ns;
	}
	call_deadline_set(s, c, c->deadline_ns);
}

/* ---- giving up ------------------------------------------------------------------------------ */

static struct bytes text_move(uint8_t **at, struct bytes text)
{
	const struct bytes moved = {*at, text.size};

	if (text.size > 0)
		memcpy(*at, text.data, text.size);
	*at += text.size;
	return moved;
}

/* Lets a call continue without its caller, who owned the texts. */
static void detach(struct session *s, struct call *c)
{
	struct wire_claim *claim = &c->request.claim;
	uint8_t *at = mem_alloc(claim->path.size + claim->id.size + claim->realm.size);

	c->copy = at;
	claim->path = text_move(&at, claim->path);
	claim->id = text_move(&at, claim->id);
	claim->realm = text_move(&at, claim->realm);
	call_deadline_set(s, c, s->now_ns + s->config.grace_ns);
}

/* Returns the request that ends the wait of a Claim. A claim whose id others may know is not
 * released, but the master learns that this caller will not collect a grant. */
static struct request leave_of(const struct wire_claim *claim, bool id_is_private)
{
	struct request r = {.kind = MESSAGE_UNCLAIM,
			    .claim = {.path = claim->path, .id = claim->id, .realm = claim->realm}};

	if (id_is_private)
		return r;
	r.kind = MESSAGE_EXTEND;
	r.claim.life_ns = WIRE_CLAIM_LIFE_MIN_NS;
	r.claim.fencing_token = WIRE_CLAIM_LEAVE_TOKEN;
	return r;
}

static void wait_leave(struct session *s, const struct call *c)
{
	const struct request r = leave_of(&c->request.claim, c->claim.id_is_private);

	detach(s, call_new(s, &r, 0));
}

void session_claim_leave(struct session *s, int64_t now_ns, const struct wire_claim *claim)
{
	const struct request r = leave_of(claim, false);

	session_tick(s, now_ns);
	if (s->closing || (s->state != SESSION_SAFE && s->state != SESSION_JEOPARDY))
		return;
	detach(s, call_new(s, &r, 0));
	calls_pump(s);
}

void claim_call_abandon(struct session *s, struct call *c, enum error e, const char *text)
{
	const struct reply r = {.kind = MESSAGE_CLAIM, .error = e, .message = bytes_of_text(text)};

	if (!c->claim.was_sent) {
		call_complete(s, c, &r);
		return;
	}
	caller_told(s, c, &r);
	/* One request ends the wait at once. It can overtake a Claim that is waiting for caches,
	 * and it cannot undo a grant for an id that others may know. So a second one may follow the
	 * answer. */
	if (c->state == CALL_SENT || c->state == CALL_HELD) {
		wait_leave(s, c);
		c->claim.answer_is_stale = true;
	}
	c->request = leave_of(&c->request.claim, c->claim.id_is_private);
	c->claim.may_hold = false;
	detach(s, c);
}

void claim_calls_flush(struct session *s)
{
	for (const struct call *c = s->calls; c != NULL; c = c->hh.next) {
		struct request r = c->request;

		if (r.kind != MESSAGE_UNCLAIM || !c->claim.was_sent || s->link_state != LINK_LIVE)
			continue;
		if (c->caller_waits && !c->claim.id_is_private)
			continue;
		r.claim.stamp = (struct wire_stamp){0};
		link_send(s, ++s->last_id, &r);
	}
}

/* ---- answers -------------------------------------------------------------------------------- */

/* Returns the reply with its times converted to the time that is certainly left from now. */
static struct reply result_of(const struct session *s, const struct call *c, const struct reply *r)
{
	const int64_t end_ns = lease_end(c->claim.sent_ns, r->claim.held_ns + r->claim.left_ns,
					 s->config.drift_ppm);
	struct reply result = *r;

	result.claim.held_ns = 0;
	result.claim.left_ns = time_later(end_ns - s->now_ns, 0);
	result.claim.already_held = r->claim.already_held && !c->claim.was_repeated;
	return result;
}

static void queued(struct session *s, struct call *c, const struct reply *result)
{
	const int64_t asked_ns = c->request.claim.wait_ns;
	const bool was_last = asked_ns > 0 && asked_ns < WIRE_CLAIM_WAIT_MAX_NS;

	c->claim.was_queued = true;
	c->sent_count = 1;
	if (result->claim.place != 0)
		c->request.claim.place = result->claim.place;
	if (c->claim.is_one_step) {
		call_complete(s, c, result);
		return;
	}
	if (s->now_ns < c->wait_until_ns || result->claim.is_next) {
		c->claim.may_hold = true;
		call_queue(s, c, s->now_ns);
		return;
	}
	if (c->claim.id_is_private || !was_last)
		wait_leave(s, c);
	call_complete(s, c, result);
}

bool claim_call_stamped(struct session *s, struct call *c, const struct reply *r)
{
	if (r->stamp.present)
		s->claim_stamp = r->stamp;
	if (!r->stamp.present || r->error == ERROR_OK)
		return false;
	/* The attempt had no effect, so it does not count. */
	c->claim.may_hold = c->request.claim.wait_ns > 0;
	c->claim.was_sent = c->claim.was_repeated;
	c->sent_count -= c->sent_count > 0;
	call_queue(s, c, s->now_ns);
	return true;
}

/* Takes the answer to a Claim whose caller has gone, and whose id others may know. */
static void unheard(struct session *s, struct call *c, const struct reply *r)
{
	if (r->error != ERROR_OK || !r->claim.grant.present || r->claim.already_held ||
	    !r->stamp.present) {
		call_free(s, c);
		return;
	}
	c->request.claim.undoes = r->stamp;
	call_queue(s, c, s->now_ns);
}

void claim_call_answered(struct session *s, struct call *c, const struct reply *r)
{
	const enum message_kind kind = c->request.kind;
	const bool lost_place = kind == MESSAGE_CLAIM && !c->claim.is_one_step &&
				(r->error == ERROR_HANDLE_STALE || r->error == ERROR_LOCK_LOST);

	if (c->claim.answer_is_stale && !c->claim.id_is_private) {
		unheard(s, c, r);
	} else if (c->claim.answer_is_stale || lost_place) {
		/* A Claim joins the queue again if its place has expired, or its node was
		 * deleted. */
		c->request.claim.place = 0;
		call_queue(s, c, s->now_ns);
	} else if (r->error == ERROR_OK && r->kind != kind) {
		call_fail(s, c, ERROR_MALFORMED, "the reply belongs to another method");
	} else if (r->error != ERROR_OK || kind == MESSAGE_UNCLAIM) {
		call_complete(s, c, r);
	} else {
		const struct reply result = result_of(s, c, r);

		if (kind == MESSAGE_CLAIM && !r->claim.grant.present)
			queued(s, c, &result);
		else
			call_complete(s, c, &result);
	}
}
