/* Converts the results of entries about claims into replies. */
#include "master/master_internal.h"
#include "master/requests/acquisition.h"

const char claim_no_directory[] =
	"the lock's directory does not exist: create it with `chubby mkdir -p`";
const char claim_was_released[] = "the claim was released or revoked while it was waiting";
const char claim_was_deleted[] = "the lock's node was deleted while the claim was waiting";

/* A place is the earliest reading of the claim clock at which the claim can expire. That is sooner
 * if the next request collects a grant for a short life. Before CELL_FORMAT_ABSENCE, a waiter can
 * be skipped at any time. */
static uint64_t place_of(const struct master *m, const struct open_call *c, const struct session *s,
			 bool is_next)
{
	const int64_t life_ms = is_next ? c->claim.life_ms : CLAIM_WAIT_MS;

	if (cell_meta(m->cell)->format < CELL_FORMAT_ABSENCE)
		return 1;
	return (uint64_t)time_earlier(s->claim->deadline_ms, master_claim_clock_ms(m) + life_ms);
}

/* Returns whether a missing claim cannot have expired. A place that is too far ahead comes from
 * before a restore. */
static bool place_is_valid(const struct master *m, uint64_t place)
{
	const uint64_t clock_ms = (uint64_t)cell_meta(m->cell)->claim_clock_ms;

	return place > clock_ms && place <= clock_ms + CLAIM_WAIT_MS;
}

struct reply claim_reply(const struct master *m, const struct moment *at, const struct open_call *c,
			 struct session_id claim)
{
	const struct session *s = cell_session(m->cell, claim);
	struct reply out = {.kind = c->kind, .revision = cell_meta(m->cell)->revision.n};

	out.claim.held_ns = at->now_ns - c->received_ns;
	out.stamp = claim_stamp_now(&m->claims.stamps);
	if (s == NULL)
		return out;
	out.claim.left_ns = claim_left_ns(m, s);
	if (!s->claim->collected) {
		out.claim.is_next = cell_holder(m->cell, s->claim->instance, claim, CLAIM_HANDLE) !=
				    NULL;
		out.claim.place = place_of(m, c, s, out.claim.is_next);
	}
	return out;
}

void claim_reply_stale(struct master *m, struct call_id call, enum message_kind kind)
{
	reply_with(
		m, call, true,
		&(struct reply){
			.kind = kind,
			.error = ERROR_UNAVAILABLE,
			.message = bytes_of_text(
				"the request may be a late copy; send it again with the new stamp"),
			.stamp = claim_stamp_now(&m->claims.stamps)});
}

void claim_reply_retry(struct master *m, struct call_id call, enum message_kind kind,
		       const char *why)
{
	reply_with(m, call, true,
		   &(struct reply){.kind = kind,
				   .error = ERROR_UNAVAILABLE,
				   .message = bytes_of_text(why),
				   .retry_after_ns = RETRY_AFTER_NS});
}

static const char *limit_text(const struct cell *cell)
{
	if (cell_claim_count(cell) >= CLAIMS_MAX)
		return "the cell has reached its limit of 100,000 claims: release some, or wait "
		       "until they expire";
	return "this principal has reached its limit of 50,000 claims, this HTTP bearer or realm "
	       "has used its share, or the lock's queue is full: release some claims, or try again "
	       "later";
}

/* Answers a request that continues a wait, and whose claim has ended before it could expire. */
static void refuse_ended(struct master *m, const struct open_call *c)
{
	const enum claim_fate fate = claim_fate(&m->claims.stamps, c->claim.key);

	if (fate == CLAIM_FATE_DELETED)
		reply_error(m, c->call, c->kind, ERROR_HANDLE_STALE, claim_was_deleted);
	else
		reply_error(m, c->call, c->kind, ERROR_CANCELLED,
			    fate == CLAIM_FATE_OTHER
				    ? claim_was_released
				    : "the claim was released or revoked while it was waiting, or "
				      "the lock's node was deleted");
}

static void refuse(struct master *m, const struct open_call *c, enum error error)
{
	const char *why = NULL;

	switch (error) {
	case ERROR_HANDLE_STALE:
		if (place_is_valid(m, c->claim.place)) {
			refuse_ended(m, c);
			return;
		}
		if (c->claim.place != 0) {
			error = ERROR_LOCK_LOST;
			why = "the claim no longer has a place in the queue: join it again";
			break;
		}
		claim_reply_retry(m, c->call, c->kind,
				  "the lock's node has just changed; send the request again");
		return;
	case ERROR_ALREADY_HELD:
		error = ERROR_INVALID_ARGUMENT;
		why = "this id already claims the lock in the other mode: release that claim, or "
		      "use a new id";
		break;
	case ERROR_LOCK_LOST:
		why = "the claim does not hold the lock: it has expired, was released or revoked, "
		      "or the id or token is wrong";
		break;
	case ERROR_NOT_FOUND:
		why = claim_no_directory;
		break;
	case ERROR_RESOURCE_EXHAUSTED:
		why = limit_text(m->cell);
		break;
	case ERROR_BUSY:
	case ERROR_WRONG_KIND:
		why = acquire_refusal(m, c, error);
		break;
	default:
		break;
	}
	reply_error(m, c->call, c->kind, error, why);
}

void claim_applied(struct master *m, const struct moment *at, const struct open_call *c,
		   const struct result *r)
{
	const struct lock_holder *h;
	struct reply out;

	if (r->error != ERROR_OK) {
		refuse(m, c, r->error);
		return;
	}
	h = cell_holder(m->cell, r->instance, r->session, CLAIM_HANDLE);
	CHECK(h != NULL);
	out = claim_reply(m, at, c, r->session);
	out.claim.grant = holder_grant(m, r->instance, h);
	out.stamp = c->claim.stamp; /* With it, a caller that has gone can undo this grant. */
	out.claim.already_held = c->kind == MESSAGE_CLAIM && !r->created;
	/* The remaining time is valid only if no other master has advanced the clock. */
	reply_with(m, c->call, true, &out);
}

void unclaim_applied(struct master *m, const struct moment *at, const struct open_call *c,
		     const struct result *r)
{
	struct reply out = plain_reply(m, c, r);

	out.stamp = claim_stamp_now(&m->claims.stamps);
	out.unclaim.released = r->session.n != 0;
	reply_with(m, c->call, false, &out);
}
