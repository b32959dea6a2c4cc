#include "session/hold.h"

#include "base/check.h"

static void judge(struct hold *h)
{
	h->held = h->grant.answered != 0 && h->undecided == 0 && h->grant.asked >= h->ended_asked &&
		  h->grant.answered >= h->ended_answered;
}

struct hold_mark hold_look(const struct hold *h)
{
	return (struct hold_mark){.held = h->held, .asked = h->count};
}

struct hold_mark hold_leave(struct hold *h)
{
	struct hold_mark mark = {.held = h->held, .may_end = true, .asked = ++h->count};

	h->undecided++;
	judge(h);
	return mark;
}

void hold_answered(struct hold *h, struct hold_mark *asked, enum hold_fate fate)
{
	asked->answered = ++h->count;
	if (!asked->may_end)
		return;
	CHECK(h->undecided > 0);
	h->undecided--;
	if (fate != HOLD_STANDS)
		h->ended_answered = asked->answered;
	if ((fate == HOLD_OVER || fate == HOLD_UNSURE) && asked->asked > h->ended_asked)
		h->ended_asked = asked->asked;
	judge(h);
}

bool hold_begin(struct hold *h, struct hold_mark asked)
{
	if (asked.answered == 0 || asked.answered < h->grant.answered)
		return false;
	h->grant = asked;
	judge(h);
	return true;
}

/* Whether the cell refused the request before it changed anything, at any attempt. */
static bool never_began(enum error e)
{
	return e == ERROR_INVALID_ARGUMENT || e == ERROR_PERMISSION_DENIED ||
	       e == ERROR_SEQUENCER_INVALID || e == ERROR_TOO_LARGE || e == ERROR_UNAVAILABLE;
}

static enum hold_fate release_fate(enum error e)
{
	if (e == ERROR_NOT_HELD)
		return HOLD_MISSED;
	if (e == ERROR_OK || e == ERROR_HANDLE_STALE)
		return HOLD_OVER;
	return never_began(e) ? HOLD_STANDS : HOLD_UNSURE;
}

static enum hold_fate delete_fate(enum error e)
{
	if (e == ERROR_OK || e == ERROR_HANDLE_STALE)
		return HOLD_OVER;
	if (e == ERROR_LOCK_HELD || e == ERROR_NOT_EMPTY || e == ERROR_GENERATION_MISMATCH)
		return HOLD_STANDS;
	return never_began(e) ? HOLD_STANDS : HOLD_UNSURE;
}

/* Whether a refusal of this operation tells how the handle was before the multi. Behind another
 * operation that changes its hold, or its node, a refusal tells what that operation did, which
 * is undone. */
static bool tells_of_before(const struct request *r, uint32_t at)
{
	const struct wire_multi_op *ops = r->multi.ops;

	for (uint32_t i = 0; i < at; i++) {
		if (ops[i].kind == WIRE_MULTI_DELETE ||
		    ((ops[i].kind == WIRE_MULTI_RELEASE || ops[i].kind == WIRE_MULTI_ACQUIRE) &&
		     bytes_equal(ops[i].handle, ops[at].handle)))
			return false;
	}
	return true;
}

static enum hold_fate multi_fate(const struct request *r, struct bytes handle, enum error e,
				 int64_t failed_op)
{
	const struct wire_multi_op *op;

	if (e == ERROR_OK)
		return HOLD_OVER;
	if (failed_op < 0 || failed_op >= (int64_t)r->multi.count)
		return never_began(e) ? HOLD_STANDS : HOLD_UNSURE;
	op = &r->multi.ops[failed_op];
	if (!bytes_equal(op->handle, handle) || !tells_of_before(r, (uint32_t)failed_op))
		return HOLD_STANDS;
	if (e == ERROR_NOT_HELD && op->kind == WIRE_MULTI_RELEASE)
		return HOLD_MISSED;
	return e == ERROR_HANDLE_STALE ? HOLD_OVER : HOLD_STANDS;
}

enum hold_fate hold_fate(const struct request *r, struct bytes handle, enum error e,
			 int64_t failed_op)
{
	switch (r->kind) {
	case MESSAGE_RELEASE:
		return release_fate(e);
	case MESSAGE_DELETE:
		return delete_fate(e);
	case MESSAGE_MULTI:
		return multi_fate(r, handle, e, failed_op);
	default:
		return HOLD_STANDS;
	}
}
