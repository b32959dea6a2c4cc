#include "master/order.h"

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

void order_answered(struct order *o, const struct request *r, enum error error)
{
	if ((r->number != 0 || r->after != 0) &&
	    (error == ERROR_RESOURCE_EXHAUSTED || error == ERROR_UNAVAILABLE))
		o->taken = 0;
}

void order_chain(struct order *o, const struct request *r, struct entry *e)
{
	if (r->after != 0)
		e->after = o->proposed;
	if (e->number != 0)
		o->proposed = e->number;
}
