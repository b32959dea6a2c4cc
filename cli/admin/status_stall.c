/* Chooses among the replicas' reports of a cell that is not committing, and says what to do. */
#include "admin.h"

/* A replica that misses a quorum may only be partitioned itself, so its report says the least. */
static int rank_of(const struct wire_stall *s)
{
	return s->cause == WIRE_STALL_NO_QUORUM ? 0 : s->cause == WIRE_STALL_UNKNOWN ? 1 : 2;
}

const struct wire_stall *status_stall(const struct asked asked[], uint32_t count,
				      const struct asked *known)
{
	const bool has_master = known != NULL && status_leads(known);
	const struct wire_stall *best = NULL;
	bool is_followed = false;

	for (uint32_t i = 0; i < count; i++) {
		const struct asked *a = &asked[i];
		const struct wire_stall *s = &a->reply.status.stall;

		if (!a->answered || a->removed || (has_master && a != known))
			continue;
		if (s->cause == WIRE_STALL_NONE)
			is_followed = is_followed || a->reply.status.master.n != 0;
		else if (best == NULL || rank_of(s) > rank_of(best))
			best = s;
	}
	return best != NULL && best->cause == WIRE_STALL_NO_QUORUM && is_followed ? NULL : best;
}

const char *status_stall_advice(enum wire_stall_cause cause)
{
	switch (cause) {
	case WIRE_STALL_NO_QUORUM:
		return "start the missing replicas, or repair the network between the peer ports";
	case WIRE_STALL_DISK_HUNG:
	case WIRE_STALL_DISK_SLOW:
		return "check that volume with `iostat -x 1` and `dmesg`: it may be throttled, "
		       "frozen or failing";
	case WIRE_STALL_LARGE_MESSAGES:
		return "check the path MTU between the replicas with `tracepath`, then the "
		       "bandwidth of the link";
	case WIRE_STALL_LINK_SATURATED:
		return "reduce other traffic on that link, or increase its bandwidth";
	case WIRE_STALL_DISTANCE:
		return "set a longer lease-ms: see \"Replicas far apart\" in docs/sizing.md";
	default:
		return "read the logs of the replicas: see ChubbyNotCommitting in "
		       "docs/alerts.md";
	}
}

bool status_is_partitioned(const struct wire_replica_status *s)
{
	return s->voting && status_takes_part(s) && s->partitioned;
}

/* A partition or a hung disk is reported instead, as the cause. */
bool status_is_behind(const struct wire_replica_status *s)
{
	return s->voting && status_takes_part(s) && s->behind_ns > 0 && !s->partitioned &&
	       !s->disk_hung;
}
