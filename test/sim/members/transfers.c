/* Two operators who move the master, and what their answers must mean. */
#include "members/members.h"
#include "scenario/scenario.h"

bool sim_transfer_begin(struct world *w, struct replica_id to, struct replica_id from)
{
	const struct request r = {.kind = MESSAGE_TRANSFER_MASTER, .transfer_master = {to, from}};

	for (uint32_t who = CALL_OF_TRANSFER; who < MEMBER_CALLS_MAX; who++) {
		if (w->members->calls[who].open)
			continue;
		sim_member_call_begin(w, who, &r);
		return true;
	}
	return false;
}

/* Names any host, also one that is down or no member. */
void sim_transfer_at_random(struct world *w)
{
	const struct replica_id none = {0};
	const struct replica_id any = {1 + (uint32_t)rng_below(&w->fault_rng, w->host_count)};
	uint64_t form = rng_below(&w->fault_rng, 4);

	(void)sim_transfer_begin(w, form < 2 ? any : none, form == 2 ? any : none);
}

void sim_transfer_check(struct host *h, const struct request *r, const struct reply *reply)
{
	struct replica_id to = r->transfer_master.to, from = r->transfer_master.from;
	struct replica_id master = cell_meta(h->cell)->master;
	bool refused = reply->error == ERROR_BUSY || reply->error == ERROR_GUARD_FAILED ||
		       reply->error == ERROR_NOT_FOUND;

	if (refused && engine_epoch(h->engine).n == 0)
		sim_fail(h->world, "r%u refuses a transfer, but serves no more", h->id.n);
	if (reply->error != ERROR_OK)
		return;
	if (to.n == 0 && from.n == 0)
		from = h->id;
	if (!replica_equal(reply->transfer_master.master, master) ||
	    (to.n != 0 && !replica_equal(to, master)) || replica_equal(from, master))
		sim_fail(h->world, "r%u reports a transfer as done, but r%u is the master", h->id.n,
			 master.n);
}

void sim_transfer_answered(struct world *w, const struct request *r, enum error error)
{
	struct replica_id to = r->transfer_master.to, from = r->transfer_master.from;
	const char *how = to.n != 0 ? " to r" : from.n != 0 ? " from r" : "";

	sim_trace(w, "transfer%s%.0u: %s", how, to.n + from.n, error_name(error));
	if (w->scenario != NULL)
		sim_scenario_say(w->scenario, "the operator: transfer%s%.0u: %s", how,
				 to.n + from.n, error_name(error));
}
