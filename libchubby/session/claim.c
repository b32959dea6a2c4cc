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
	const int64_t left_ns = c->wait_until_ns - s->now_ns;
	const bool is_held = c->claim.may_hold && left_ns > 0;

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

/* ---- releasing a claim whose id nobody else knows ------------------------------------------- */

static struct bytes text_move(uint8_t **at, struct bytes text)
{
	const struct bytes moved = {*at, text.size};

	if (text.size > 0)
		memcpy(*at, text.data, text.size);
	*at += text.size;
	return moved;
}

/* Turns a Claim without a caller into its Unclaim, which owns copies of the caller's texts. */
static void become_unclaim(struct session *s, struct call *c)
{
	const struct wire_claim lent = c->request.claim;
	uint8_t *at = mem_alloc(lent.path.size + lent.id.size + lent.realm.size);

	c->copy = at;
	c->request.kind = MESSAGE_UNCLAIM;
	c->request.claim = (struct wire_claim){0};
	c->request.claim.path = text_move(&at, lent.path);
	c->request.claim.id = text_move(&at, lent.id);
	c->request.claim.realm = text_move(&at, lent.realm);
	c->claim.may_hold = false;
	call_deadline_set(s, c, s->now_ns + s->config.grace_ns);
}

void claim_call_abandon(struct session *s, struct call *c, enum error e, const char *text)
{
	const struct reply r = {.kind = MESSAGE_CLAIM, .error = e, .message = bytes_of_text(text)};

	if (!c->claim.id_is_private || !c->claim.was_sent) {
		call_complete(s, c, &r);
		return;
	}
	caller_told(s, c, &r);
	/* One Unclaim ends the wait at once. It can overtake a Claim that is waiting for caches, so
	 * a second one follows the answer to the Claim. */
	if (c->state == CALL_SENT || c->state == CALL_HELD) {
		become_unclaim(s, call_new(s, &c->request, 0));
		c->claim.answer_is_stale = true;
	}
	become_unclaim(s, c);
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
	c->claim.was_queued = true;
	c->sent_count = 1;
	if (s->now_ns < c->wait_until_ns) {
		c->claim.may_hold = true;
		call_queue(s, c, s->now_ns);
		return;
	}
	if (c->claim.id_is_private)
		become_unclaim(s, call_new(s, &c->request, 0));
	call_complete(s, c, result);
}

void claim_call_answered(struct session *s, struct call *c, const struct reply *r)
{
	const enum message_kind kind = c->request.kind;

	/* Like chubby_lock(), a Claim creates the node again if it was deleted during the wait. */
	if (c->claim.answer_is_stale || (kind == MESSAGE_CLAIM && r->error == ERROR_HANDLE_STALE)) {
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
