/* Problems that a person should look at, although this replica takes part. */
#include "engine_internal.h"

#include <stdio.h>

static const char majority_lost[] =
	"a majority of the replicas lost its Paxos state, so the cell stops instead of losing "
	"acknowledged writes. Keep all data directories as they are, and restore a backup";

/* Counts the voters that lost their memory, this one included. What a silent replica said last
 * still holds. */
static uint32_t count_lost(const struct engine *e, uint32_t *ret_voters)
{
	const struct paxos_membership *now = &e->member_list.history.now;
	uint32_t lost = 0;

	*ret_voters = 0;
	for (uint32_t i = 0; i < now->count; i++) {
		struct replica_id replica = now->members[i].replica;

		if (!now->members[i].voting)
			continue;
		++*ret_voters;
		if (replica_equal(replica, e->config.self))
			lost += engine_state(e) == WIRE_REPLICA_LOST;
		for (uint32_t k = 0; k < e->peer_count; k++)
			lost += replica_equal(e->peers[k].replica, replica) &&
				e->peers[k].gossip.state == WIRE_REPLICA_LOST;
	}
	return lost;
}

/* Returns the round trip to the peer if it votes and answers; otherwise 0. */
static int64_t voter_round_trip_ns(const struct engine *e, const struct engine_peer *p,
				   int64_t now_ns)
{
	const struct engine_member *m = member_list_find(&e->member_list, p->replica);

	if (m == NULL || !m->voting || !engine_peer_is_alive(p, now_ns) ||
	    !distance_is_steady(&p->distance))
		return 0;
	return distance_round_trip_ns(&p->distance);
}

/* Returns the peer that completes the nearest majority of this replica; NULL: it needs none, or too
 * few are measured. */
static const struct engine_peer *majority_ends_at(const struct engine *e, int64_t now_ns)
{
	const struct engine_member *self = member_list_find(&e->member_list, e->config.self);
	uint32_t needed = membership_majority(&e->member_list.history.now) - 1;
	const struct engine_peer *found = NULL;

	for (uint32_t i = 0; self != NULL && self->voting && needed > 0 && i < e->peer_count; i++) {
		int64_t own_ns = voter_round_trip_ns(e, &e->peers[i], now_ns);
		uint32_t within = 0;

		for (uint32_t k = 0; k < e->peer_count; k++) {
			int64_t other_ns = voter_round_trip_ns(e, &e->peers[k], now_ns);

			within += other_ns > 0 && other_ns <= own_ns;
		}
		if (within >= needed &&
		    (found == NULL || own_ns < distance_round_trip_ns(&found->distance)))
			found = &e->peers[i];
	}
	return found;
}

/* Reports a replica whose majority is too far away for the configured lease. */
static void distance_check(struct engine *e, int64_t now_ns)
{
	const struct engine_peer *p = majority_ends_at(e, now_ns);
	int64_t round_trip_ns = p != NULL ? distance_round_trip_ns(&p->distance) : 0;
	int64_t limit_ns = distance_limit_ns(e->config.lease_ns, e->config.heartbeat_ns);
	bool was_too_far = e->too_far[0] != '\0';

	e->quorum_round_trip_ns = round_trip_ns;
	/* A round trip near the limit must not fill the log. */
	if (p == NULL || round_trip_ns <= limit_ns - (was_too_far ? limit_ns / 10 : 0)) {
		e->too_far[0] = '\0';
		return;
	}
	e->lease_needed_ns = distance_lease_ns(round_trip_ns, e->config.heartbeat_ns);
	(void)snprintf(
		e->too_far, sizeof(e->too_far),
		"the round trip to replica %u takes %lld ms, which is too long for lease-ms = "
		"%lld: set lease-ms = %lld on all replicas",
		p->replica.n, (long long)(round_trip_ns / NS_PER_MS),
		(long long)(e->config.lease_ns / NS_PER_MS),
		(long long)(e->lease_needed_ns / NS_PER_MS));
	if (!was_too_far)
		engine_note(e, ENGINE_WARNING, "%s", e->too_far);
}

void notice_update(struct engine *e, int64_t now_ns)
{
	uint32_t voters, lost = count_lost(e, &voters);
	bool majority = voters - lost < voters / 2 + 1;

	if (majority && !e->majority_lost)
		engine_note(e, ENGINE_ERROR, "%u of %u: %s", lost, voters, majority_lost);
	e->majority_lost = majority;
	distance_check(e, now_ns);
}

void engine_notice_set(struct engine *e, enum wire_trouble kind, const char *notice)
{
	e->notice_kind = kind;
	engine_keep_text(e->notice, sizeof(e->notice),
			 notice != NULL ? bytes_of_text(notice) : BYTES_NONE);
}

void engine_hidden_set(struct engine *e, const char *why)
{
	engine_keep_text(e->hidden, sizeof(e->hidden),
			 why != NULL ? bytes_of_text(why) : BYTES_NONE);
}

static struct notice trouble_of(const struct engine *e)
{
	static const enum wire_trouble kinds[] = {
		[PAXOS_OTHER] = WIRE_TROUBLE_OTHER,
		[PAXOS_LOGS_DIVERGED] = WIRE_TROUBLE_LOGS_DIVERGED,
		[PAXOS_REPLACED] = WIRE_TROUBLE_REPLACED,
		[PAXOS_REMOVED] = WIRE_TROUBLE_REMOVED,
	};

	if (e->trouble[0] != '\0' && (!e->stateless || paxos_role(e->paxos) != PAXOS_LOST))
		return (struct notice){e->trouble_kind, e->trouble};
	if (e->diverged)
		return (struct notice){WIRE_TROUBLE_STATE_DIFFERS,
				       "its state differs from the other replicas' digest"};
	return (struct notice){kinds[paxos_trouble_kind(e->paxos)], paxos_trouble(e->paxos)};
}

const char *engine_trouble(const struct engine *e)
{
	return trouble_of(e).text;
}

struct notice notice_of(const struct engine *e)
{
	const struct notice trouble = trouble_of(e);
	bool waits = trouble.text == NULL || paxos_role(e->paxos) == PAXOS_UNVETTED;

	if (waits && e->hidden[0] != '\0')
		return (struct notice){WIRE_TROUBLE_ADDRESS, e->hidden};
	if (trouble.text != NULL)
		return trouble;
	if (e->majority_lost)
		return (struct notice){WIRE_TROUBLE_MAJORITY_LOST, majority_lost};
	if (engine_is_split(e))
		return (struct notice){WIRE_TROUBLE_STATES_SPLIT, e->split};
	if (e->too_far[0] != '\0')
		return (struct notice){WIRE_TROUBLE_OTHER, e->too_far};
	if (e->stop_wait.why[0] != '\0')
		return (struct notice){WIRE_TROUBLE_OTHER, e->stop_wait.why};
	return (struct notice){e->notice_kind, e->notice[0] != '\0' ? e->notice : NULL};
}

const char *engine_notice(const struct engine *e)
{
	return notice_of(e).text;
}
