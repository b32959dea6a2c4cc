/* The answer to `chubby status`: this replica's own state, and what the others said last. */
#include "engine_internal.h"

#include <stdio.h>

#include "wire/path.h"

enum wire_replica_state engine_state(const struct engine *e)
{
	if (e->storage_failed || paxos_contradiction(e->paxos).n != 0)
		return WIRE_REPLICA_FAILED;
	switch (paxos_role(e->paxos)) {
	case PAXOS_LOST:
		return WIRE_REPLICA_LOST;
	case PAXOS_UNVETTED:
		return paxos_is_given_up(e->paxos) ? WIRE_REPLICA_LOST : WIRE_REPLICA_STARTING;
	case PAXOS_CANDIDATE:
		return WIRE_REPLICA_CANDIDATE;
	case PAXOS_MASTER:
		return WIRE_REPLICA_MASTER;
	case PAXOS_FOLLOWER:
		break;
	}
	/* A replica that was removed goes on listening, but other replicas must not count on it. */
	if (e->stateless || members_self_removed(e))
		return WIRE_REPLICA_STARTING;
	return WIRE_REPLICA_FOLLOWER;
}

bool state_takes_part(enum wire_replica_state state)
{
	return state == WIRE_REPLICA_FOLLOWER || state == WIRE_REPLICA_CANDIDATE ||
	       state == WIRE_REPLICA_MASTER;
}

bool engine_takes_part(const struct engine *e)
{
	return state_takes_part(engine_state(e)) && !e->diverged;
}

static void own_status(const struct engine *e, int64_t now_ns, struct wire_replica_status *s,
		       uint8_t digest[16])
{
	struct digest d = cell_digest(e->cell);
	const struct notice notice = notice_of(e);
	const struct codec_health health = health_own(e, now_ns);

	for (int i = 0; i < 8; i++) {
		digest[i] = (uint8_t)(d.high >> (56 - 8 * i));
		digest[8 + i] = (uint8_t)(d.low >> (56 - 8 * i));
	}
	s->state = engine_state(e);
	s->revision = cell_meta(e->cell)->revision.n;
	s->chosen_slot = paxos_chosen(e->paxos).n;
	s->digest = (struct bytes){digest, 16};
	s->version = bytes_of_text(e->config.version);
	s->disk_write_ns = health.disk_ns;
	s->disk_hung = health.disk_hung;
	s->behind_ns = health.behind_ns;
	s->resources = e->resources;
	s->stopping = e->stop_wait.phase != STOP_NONE;
	s->settling = engine_is_settling(e, now_ns);
	s->partitioned = e->health.partitioned && !health.hears_master;
	if (notice.text != NULL) {
		s->trouble = bytes_of_text(notice.text);
		s->trouble_kind = notice.kind;
	}
}

static void peer_status(const struct engine_peer *p, int64_t now_ns, struct wire_replica_status *s)
{
	s->heard_ns_ago = p->heard_ns == 0 ? -1 : now_ns - p->heard_ns;
	s->revision = p->gossip.revision;
	s->chosen_slot = p->gossip.chosen;
	s->trouble = bytes_of_text(p->trouble);
	s->version = bytes_of_text(p->version);
	s->state = WIRE_REPLICA_UNKNOWN;
	if (!engine_peer_is_alive(p, now_ns))
		return;
	s->state = (enum wire_replica_state)p->gossip.state;
	s->disk_write_ns = p->gossip.health.disk_ns;
	s->disk_hung = p->gossip.health.disk_hung;
	s->behind_ns = p->gossip.health.behind_ns;
	s->resources = p->gossip.resources;
	s->stopping = p->gossip.stop_asked;
	s->settling = p->gossip.settling;
	s->round_trip_us = (uint64_t)(distance_round_trip_ns(&p->distance) + NS_PER_US - 1) /
			   NS_PER_US;
}

static void list_replicas(const struct engine *e, int64_t now_ns, struct engine_status *ret)
{
	for (uint32_t i = 0; i < e->member_list.count; i++) {
		const struct engine_member *m = &e->member_list.members[i];
		struct wire_replica_status *s = &ret->replicas[i];

		*s = (struct wire_replica_status){
			.id = m->replica,
			.address = engine_address(e, m),
			.peer_address = bytes_of_text(m->peer_address),
		};
		if (replica_equal(m->replica, e->config.self))
			own_status(e, now_ns, s, ret->digest);
		for (uint32_t k = 0; k < e->peer_count; k++) {
			if (replica_equal(m->replica, e->peers[k].replica))
				peer_status(&e->peers[k], now_ns, s);
		}
		s->voting = m->voting && s->state != WIRE_REPLICA_LOST;
	}
}

static void refuse_other_cell(const struct engine *e, struct bytes asked, struct engine_status *ret)
{
	struct bytes shown = text_shown(asked, 64);

	snprintf(ret->why, sizeof(ret->why), "this is cell %.*s, not %.*s",
		 (int)e->config.cell.name.size, (const char *)e->config.cell.name.data,
		 (int)shown.size, (const char *)shown.data);
	ret->reply.error = ERROR_WRONG_CELL;
	ret->reply.message = bytes_of_text(ret->why);
}

void engine_status(const struct engine *e, struct engine_time at, const struct request *r,
		   struct engine_status *ret_status)
{
	struct replica_id leader = paxos_leader(e->paxos, at.now_ns);
	struct reply *out = &ret_status->reply;
	struct diagnosis *d = &ret_status->diagnosis;
	const struct cell_space space = cell_space(e->cell);
	const struct quorum_view view = quorum_view_of(e, at.now_ns);

	*out = (struct reply){.kind = MESSAGE_STATUS, .epoch = cell_meta(e->cell)->epoch};
	if (r->cell.size > 0 && !bytes_equal(r->cell, e->config.cell.name)) {
		refuse_other_cell(e, r->cell, ret_status);
		return;
	}
	if (replica_equal(leader, e->config.self) && e->epoch.n == 0)
		leader.n = 0; /* elected, but its epoch entry is not applied */
	list_replicas(e, at.now_ns, ret_status);
	out->status.tolerates = quorum_judge(&view, quorum_voters(&view), 0).tolerates;
	out->status.cell = e->config.cell.name;
	master_cell_id(cell_meta(e->cell), ret_status->cell_id);
	out->cell_id = (struct bytes){ret_status->cell_id, sizeof(ret_status->cell_id)};
	out->status.replica = e->config.self;
	out->status.master = leader;
	if (leader.n != 0 && member_list_find(&e->member_list, leader) != NULL)
		out->status.master_address = engine_address(e, member_list_find(&e->member_list,
										leader));
	out->status.replica_count = e->member_list.count;
	out->status.replicas = ret_status->replicas;
	out->status.node_count = cell_node_count(e->cell);
	out->status.session_count = cell_session_count(e->cell);
	out->status.znode_count = cell_znode_count(e->cell);
	out->status.guest_count = cell_guest_count(e->cell);
	out->status.claim_count = cell_claim_count(e->cell);
	out->status.restore_wait_ns = e->master != NULL ? master_restore_wait_ns(e->master) : 0;
	out->status.usage_bytes = space.usage_bytes;
	out->status.capacity_bytes = space.capacity_bytes;
	out->status.capacity_overridden = space.is_overridden;
	if (e->master != NULL)
		out->status.gateway_count = master_gateway_count(e->master);
	if (engine_notice(e) == e->too_far)
		out->status.lease_needed_ns = e->lease_needed_ns;
	out->status.current_lease_ns = paxos_lease_ns(e->paxos);
	out->status.uptime_ns = at.now_ns - e->started_ns;
	engine_diagnose(e, at.now_ns, d);
	out->status.stall = (struct wire_stall){d->cause, d->suspect, d->lasted_ns,
						bytes_of_text(d->message)};
}
