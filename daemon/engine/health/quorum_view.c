/* Describes the replicas to admin/replicas/quorum.h, from this replica's own state and from
 * gossip. */
#include "engine_internal.h"

/* Versions that can read this format also gossip their health. */
#define FORMAT_WITH_HEALTH 8
/* After a replica returns, the gossip of the others may report it as unheard for this long. */
#define LINK_NEWS_NS (3 * GOSSIP_EVERY_NS)

_Static_assert(MEMBERS_MAX - 1 <= sizeof(uint64_t) && REPLICA_ID_MAX <= UINT8_MAX,
	       "Gossip.unheard has one byte for each other member");

uint64_t quorum_view_unheard(const struct engine *e, int64_t now_ns)
{
	uint64_t ids = 0;

	for (uint32_t i = 0; i < e->peer_count; i++) {
		const struct engine_peer *p = &e->peers[i];

		if (!engine_peer_is_alive(p, now_ns) &&
		    member_list_find(&e->member_list, p->replica) != NULL)
			ids = ids << 8 | p->replica.n;
	}
	return ids;
}

static uint32_t set_of_ids(const struct quorum_view *view, uint64_t ids)
{
	uint32_t set = 0;

	for (; ids != 0; ids >>= 8)
		set |= quorum_set_of(view, (struct replica_id){(uint32_t)(ids & UINT8_MAX)});
	return set;
}

uint32_t quorum_view_voters(const struct quorum_view *view, const struct paxos_membership *m)
{
	uint32_t voters = 0;

	for (uint32_t i = 0; i < m->count; i++)
		voters |= m->members[i].voting ? quorum_set_of(view, m->members[i].replica) : 0;
	return voters;
}

/* `log_write_ns` stands in for a host that does not measure its disk. */
static void describe_health(struct quorum_replica *r, const struct codec_health *h,
			    int64_t log_write_ns)
{
	r->disk_hung = h->disk_hung;
	r->disk_ns = h->disk_ns != 0 ? h->disk_ns : log_write_ns;
	r->behind = h->behind_ns > 0;
}

/* The peers that this replica does not hear are unreachable in its view, so `unheard` stays
 * empty. */
static void describe_self(const struct engine *e, int64_t now_ns, struct quorum_replica *r)
{
	const struct codec_health health = health_own(e, now_ns);

	describe_health(r, &health, paxos_write_ns(e->paxos, now_ns));
	r->unreachable = false;
	r->passive = !engine_takes_part(e);
	r->lacks_master = !health.hears_master;
	r->stopping = e->stop_wait.phase != STOP_NONE;
}

static void describe_peer(const struct engine *e, int64_t now_ns, const struct engine_peer *p,
			  const struct quorum_view *view, struct quorum_replica *r)
{
	const struct codec_gossip *g = &p->gossip;
	const bool follows = paxos_is_followed_by(e->paxos, p->replica);

	/* Until the first gossip of a connection, only a master knows anything about the peer. */
	r->unreachable = p->told ? !engine_peer_is_alive(p, now_ns) : !follows;
	if (!p->told || r->unreachable)
		return;
	describe_health(r, &g->health, g->write_ns);
	r->passive = !state_takes_part((enum wire_replica_state)g->state);
	/* A new master knows who follows it before their next gossip says so. */
	r->lacks_master = g->format >= FORMAT_WITH_HEALTH && !g->health.hears_master && !follows;
	r->stopping = g->stop_asked;
	r->unheard = set_of_ids(view, g->unheard);
}

/* An older peer only says that it reaches no quorum without this replica. Unless the failures that
 * this replica sees explain that, none of the peer's other links is relied on. */
static void assume_broken_links(const struct engine *e, struct quorum_view *view)
{
	const uint32_t self = quorum_set_of(view, e->config.self);
	uint32_t others = 0;

	for (uint32_t i = 0; i < view->count; i++)
		others += view->replicas[i].voting && !view->replicas[i].unreachable &&
			  self != 1u << i;
	if (others < membership_majority(&e->member_list.history.now))
		return;
	for (uint32_t i = 0; i < e->peer_count; i++) {
		const struct engine_peer *p = &e->peers[i];
		const uint32_t set = quorum_set_of(view, p->replica);

		if (set != 0 && p->gossip.needs_receiver && p->gossip.unheard == 0)
			view->replicas[__builtin_ctz(set)].unheard = quorum_voters(view) & ~self;
	}
}

struct quorum_view quorum_view_of(const struct engine *e, int64_t now_ns)
{
	const struct paxos_history *h = &e->member_list.history;
	struct quorum_view view = {.master = paxos_leader(e->paxos, now_ns)};

	for (uint32_t i = 0; i < h->now.count; i++)
		view.replicas[view.count++] = (struct quorum_replica){
			.id = h->now.members[i].replica,
			.voting = h->now.members[i].voting,
			.unreachable = true,
		};
	/* A new member begins without a vote, so the view has every voter of the next change. */
	for (uint32_t i = 0; i < view.count; i++) {
		struct quorum_replica *r = &view.replicas[i];

		if (replica_equal(r->id, e->config.self))
			describe_self(e, now_ns, r);
		for (const struct engine_peer *p = e->peers; p < e->peers + e->peer_count; p++) {
			if (replica_equal(p->replica, r->id))
				describe_peer(e, now_ns, p, &view, r);
		}
	}
	assume_broken_links(e, &view);
	return view;
}

/* Returns whether the cell already commits without this voter, so that its removal costs
 * nothing. */
static bool is_dispensable(const struct quorum_view *view, struct replica_id id)
{
	const enum quorum_defect defect = quorum_defect_of(view, id);

	return !replica_equal(id, view->master) &&
	       (defect == QUORUM_UNREACHABLE || defect == QUORUM_PASSIVE ||
		defect == QUORUM_DISK_HUNG || defect == QUORUM_DISK_SLOW);
}

static bool links_are_in_doubt(const struct engine *e, int64_t now_ns)
{
	for (uint32_t i = 0; i < e->peer_count; i++) {
		if (now_ns - e->peers[i].returned_ns < LINK_NEWS_NS)
			return true;
	}
	return false;
}

enum error quorum_view_check_change(struct engine *e, int64_t now_ns,
				    const struct paxos_membership *next)
{
	struct quorum_view view = quorum_view_of(e, now_ns);
	const uint32_t before = quorum_voters(&view), after = quorum_view_voters(&view, next);
	const uint32_t removed = before & ~after;
	struct quorum_verdict v;

	if (after == before || after == 0 ||
	    (removed != 0 && is_dispensable(&view, view.replicas[__builtin_ctz(removed)].id)))
		return ERROR_OK;
	/* A replica that delays its shutdown continues to serve while the quorum needs it, and may
	 * be waiting for this very change. */
	for (uint32_t i = 0; i < view.count; i++) {
		const struct engine_peer *p = engine_peer(e, view.replicas[i].id);

		view.replicas[i].stopping = p != NULL ? p->told && p->gossip.stop_claimed
						      : e->stop_wait.phase >= STOP_CLAIMED;
	}
	v = quorum_judge(&view, after, 0);
	if (v.holds)
		return ERROR_OK;
	return member_refuse(
		e,
		v.links_matter && links_are_in_doubt(e, now_ns) ? ERROR_BUSY : ERROR_GUARD_FAILED,
		"no healthy majority would remain: %s; see `chubby doctor`, and repair "
		"the fault or remove the faulty replica first",
		v.reason);
}
