#include "master/calls/order.h"

#include "base/check.h"

bool order_takes(struct order *o, const struct request *r)
{
	if (r->after != 0 && r->after != o->taken)
		return false;
	if (r->number == 0)
		return true;
	o->taken = r->number;
	if (r->after == 0)
		o->proposed = 0;
	return true;
}

/* Returns whether the request may succeed if it comes again, as it does when this answer is lost.
 * An Open is left out: programs often open a node to see whether it is there. */
static bool may_succeed_later(const struct request *r, enum error error)
{
	if (error == ERROR_RESOURCE_EXHAUSTED || error == ERROR_UNAVAILABLE)
		return true;
	return r->kind != MESSAGE_OPEN &&
	       (error == ERROR_NOT_FOUND || error == ERROR_PERMISSION_DENIED ||
		error == ERROR_INVALID_ARGUMENT);
}

void order_answered(struct order *o, const struct request *r, enum error error)
{
	if ((r->number != 0 || r->after != 0) && may_succeed_later(r, error))
		o->taken = 0;
}

void order_chain(struct order *o, const struct request *r, struct entry *e)
{
	if (r->after != 0)
		e->after = o->proposed;
	if (e->number != 0)
		o->proposed = e->number;
}

void order_entry_begins(struct order *o, uint64_t number)
{
	o->undecided++;
	if (number > o->highest)
		o->highest = number;
}

void order_entry_ends(struct order *o)
{
	CHECK(o->undecided > 0);
	o->undecided--;
}

bool order_may_repeat(const struct order *o, uint64_t number)
{
	return number != 0 && number <= o->highest && o->undecided > 0;
}
