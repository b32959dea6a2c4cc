/* Logs who the master is, since when there was none, and why there is none for long. The engine's
 * notes report the rest of an election. */
#include "replica/replica_internal.h"

#include <stdio.h>

/* Time without a master after which the log says so. Elections take half a second. */
#define NO_MASTER_NS (5 * NS_PER_S)
#define NO_MASTER_AGAIN_NS (60 * NS_PER_S)
/* A peer gossips twice a second. Its connection stays open long after a partition begins. */
#define SILENT_NS (2 * NS_PER_S)

static bool is_reached(const struct replica *r, struct replica_id peer)
{
	return net_peer_connected(r->net, peer) &&
	       clock_now_ns() - net_peer_heard_ns(r->net, peer) < SILENT_NS;
}

/* Lists the members that are not reached: "2, 4", or "none". */
static void list_missing(const struct replica *r, char *text, size_t size, uint32_t *ret_there,
			 uint32_t *ret_voters)
{
	uint32_t count;
	const struct engine_member *members = engine_members(r->engine, &count);
	size_t used = 0;

	snprintf(text, size, "none");
	*ret_there = *ret_voters = 0;
	for (uint32_t i = 0; i < count; i++) {
		bool there = replica_equal(members[i].replica, r->identity->self) ||
			     is_reached(r, members[i].replica);

		*ret_voters += members[i].voting;
		*ret_there += members[i].voting && there;
		if (!there && used + 16 < size)
			used += (size_t)snprintf(text + used, size - used, "%s%u",
						 used > 0 ? ", " : "", members[i].replica.n);
	}
}

static void log_no_master(struct replica *r, int64_t now_ns)
{
	struct master_changes *s = &r->master_changes;
	uint32_t there, voters;
	char missing[128];

	s->log_at_ns = now_ns + NO_MASTER_AGAIN_NS;
	list_missing(r, missing, sizeof(missing), &there, &voters);
	log_warning("there has been no master for %lld s: this replica reaches %u of %u voting "
		    "replicas, itself included, and %u are needed; not reached: %s%s",
		    (long long)((now_ns - s->since_ns) / NS_PER_S), there, voters, voters / 2 + 1,
		    missing,
		    there <= voters / 2 ? "; if they are at other addresses by now, name those in "
					  "the setting join"
					: "");
}

/* Returns the master that this replica knows. It counts itself only when it has begun to serve. */
static struct replica_id master_now(const struct replica *r, int64_t now_ns)
{
	struct replica_id leader = paxos_leader(engine_paxos(r->engine), now_ns);

	if (replica_equal(leader, r->identity->self) && engine_epoch(r->engine).n == 0)
		leader.n = 0;
	return leader;
}

static void log_lost_master(const struct replica *r, struct replica_id before)
{
	if (!replica_equal(before, r->identity->self))
		log_info("replica %u, the master, was last heard %lld ms ago: the replicas elect "
			 "another one",
			 before.n,
			 (long long)((clock_now_ns() - r->master_changes.since_ns) / NS_PER_MS));
}

static void log_new_master(const struct replica *r, struct replica_id master, int64_t now_ns)
{
	const struct cell_meta *meta = cell_meta(engine_cell(r->engine));
	char who[64] = "this replica";

	if (!replica_equal(master, r->identity->self))
		snprintf(who, sizeof(who), "replica %u", master.n);
	log_info("%s is the master now, in epoch %llu; there was none for %lld ms", who,
		 (unsigned long long)master_epoch(meta, master).n,
		 (long long)((now_ns - r->master_changes.since_ns) / NS_PER_MS));
}

void replica_log_master_changes(struct replica *r, int64_t now_ns)
{
	struct master_changes *s = &r->master_changes;
	struct replica_id master = master_now(r, now_ns), before = s->master;
	int64_t heard_ns = net_peer_heard_ns(r->net, before);

	if (s->since_ns == 0) {
		s->since_ns = now_ns;
		s->log_at_ns = now_ns + NO_MASTER_NS;
	}
	if (replica_equal(master, before)) {
		if (master.n == 0 && now_ns >= s->log_at_ns && engine_takes_part(r->engine))
			log_no_master(r, now_ns);
		return;
	}
	s->master = master;
	/* A master that is gone served until it was last heard, not until its lease ended. */
	if (before.n != 0)
		s->since_ns = heard_ns != 0 ? heard_ns : now_ns;
	s->log_at_ns = s->since_ns + NO_MASTER_NS;
	if (master.n == 0)
		log_lost_master(r, before);
	else
		log_new_master(r, master, now_ns);
}
