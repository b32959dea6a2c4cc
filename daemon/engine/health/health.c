/* Gathers the facts for the diagnosis of the cell, and judges the health of this replica. */
#include "engine_internal.h"

/* A replica is caught up if it has applied all that was known to be chosen this long ago. */
#define CAUGHT_UP_WITHIN_NS (2 * NS_PER_S)
/* A replica is reported once it has been behind for longer than an ordinary restart takes. */
#define BEHIND_REPORTED_NS (10 * NS_PER_S)
/* Time beyond the longest election after which a replica without a master counts as partitioned. */
#define PARTITION_MARGIN_NS (2 * NS_PER_S)
/* A link is congested if its round trip is twice the shortest one so far, plus this time. */
#define QUEUEING_NS (100 * NS_PER_MS)
/* Bound for durations that a peer tells. */
#define TOLD_MAX_NS (NS_PER_S * 86400 * 365)

void engine_disk_set(struct engine *e, int64_t write_ns, bool hung)
{
	e->health.disk_ns = write_ns;
	e->health.disk_hung = hung;
}

static int64_t bounded_ns(int64_t told_ns)
{
	return told_ns < 0 ? 0 : time_earlier(told_ns, TOLD_MAX_NS);
}

void health_heard(struct engine_peer *p)
{
	const int64_t round_trip_ns = distance_round_trip_ns(&p->distance);

	p->gossip.health.disk_ns = bounded_ns(p->gossip.health.disk_ns);
	p->gossip.health.waited_ns = bounded_ns(p->gossip.health.waited_ns);
	p->gossip.health.behind_ns = bounded_ns(p->gossip.health.behind_ns);
	if (round_trip_ns > 0 && (p->nearest_ns == 0 || round_trip_ns < p->nearest_ns))
		p->nearest_ns = round_trip_ns;
}

static const struct engine_peer *peer_of(const struct engine *e, struct replica_id replica)
{
	for (uint32_t i = 0; i < e->peer_count; i++) {
		if (replica_equal(e->peers[i].replica, replica))
			return &e->peers[i];
	}
	return NULL;
}

static bool hears_master(const struct engine *e, int64_t now_ns)
{
	if (paxos_role(e->paxos) == PAXOS_MASTER)
		return e->epoch.n != 0 && now_ns < paxos_lease_until(e->paxos);
	return paxos_leader(e->paxos, now_ns).n != 0;
}

/* Returns the fields that describe this replica's oldest open slot; zeros if there is none. */
static struct codec_health open_slot(const struct engine *e, int64_t now_ns)
{
	const struct paxos_stall stall = paxos_stall(e->paxos);
	struct codec_health h = {0};

	if (stall.since_ns == TIME_NEVER)
		return h;
	h.waited_ns = now_ns - stall.since_ns;
	h.waiting_bytes = stall.size_bytes;
	for (uint32_t i = 0; i < stall.count && !h.congested; i++) {
		const struct engine_peer *p = peer_of(e, stall.awaited[i]);
		const bool is_alive = p != NULL && engine_peer_is_alive(p, now_ns);

		if (is_alive || h.awaited.n == 0 || replica_equal(h.awaited, e->config.self))
			h.awaited = stall.awaited[i];
		h.congested = is_alive && distance_round_trip_ns(&p->distance) >
						  2 * p->nearest_ns + QUEUEING_NS;
	}
	return h;
}

/* Records a mastership that has just ended, unasked, while a large slot was open. */
static void failure_update(struct engine *e, int64_t now_ns)
{
	const struct codec_health slot = open_slot(e, now_ns);
	struct health *h = &e->health;
	const bool was_master = h->was_master;

	h->was_master = paxos_role(e->paxos) == PAXOS_MASTER;
	if (!was_master || h->was_master || slot.waiting_bytes < DIAGNOSIS_LARGE_BYTES ||
	    e->resigned || e->transfer.phase == TRANSFER_YIELDED)
		return;
	h->failed_ns[1] = h->failed_ns[0];
	h->failed_ns[0] = now_ns;
	h->failed_slot = slot;
	h->failed_slot.waited_ns = 0;
}

/* Returns the age of an event, which is 0 only if there was none. */
static int64_t age_ns(int64_t at_ns, int64_t now_ns)
{
	return at_ns != 0 ? now_ns - at_ns + 1 : 0;
}

static bool is_caught_up(const struct health *h, int64_t now_ns)
{
	return h->caught_up_ns != 0 && now_ns - h->caught_up_ns <= CAUGHT_UP_WITHIN_NS + h->disk_ns;
}

struct codec_health health_own(const struct engine *e, int64_t now_ns)
{
	struct codec_health h = open_slot(e, now_ns);

	if (h.waited_ns < DIAGNOSIS_WAIT_TOLD_NS)
		h = e->health.failed_slot;
	h.failed_ago_ns = age_ns(e->health.failed_ns[0], now_ns);
	h.failed_before_ago_ns = age_ns(e->health.failed_ns[1], now_ns);
	h.disk_ns = e->health.disk_ns;
	h.disk_hung = e->health.disk_hung;
	h.hears_master = hears_master(e, now_ns);
	h.too_far = e->too_far[0] != '\0';
	if (e->applied.n < e->health.known.n &&
	    age_ns(e->health.behind_since_ns, now_ns) > BEHIND_REPORTED_NS)
		h.behind_ns = now_ns - e->health.behind_since_ns;
	return h;
}

static struct diagnosis_voter voter_facts(const struct engine *e, int64_t now_ns,
					  struct replica_id replica)
{
	const struct engine_peer *p = peer_of(e, replica);
	struct diagnosis_voter v = {.replica = replica, .silent_ns = TIME_NEVER};

	if (replica_equal(replica, e->config.self) && engine_takes_part(e)) {
		v.participates = true;
		v.silent_ns = 0;
		v.chosen = paxos_chosen(e->paxos).n;
		v.health = health_own(e, now_ns);
	} else if (p != NULL && state_takes_part((enum wire_replica_state)p->gossip.state)) {
		v.participates = engine_peer_is_alive(p, now_ns);
		v.silent_ns = now_ns - p->heard_ns;
		v.chosen = p->gossip.chosen;
		v.health = p->gossip.health;
	}
	return v;
}

static void facts_gather(const struct engine *e, int64_t now_ns, struct diagnosis_facts *f)
{
	const struct paxos_membership *members = &e->member_list.history.now;

	*f = (struct diagnosis_facts){
		.now_ns = now_ns,
		.epoch = cell_meta(e->cell)->epoch,
		.lease_ns = paxos_lease_ns(e->paxos),
		.round_trip_ns = e->round_trip_ns,
		.leader = paxos_leader(e->paxos, now_ns),
		.has_master = hears_master(e, now_ns),
		.chosen = paxos_chosen(e->paxos).n,
	};
	for (uint32_t i = 0; i < members->count; i++) {
		const struct diagnosis_voter v = voter_facts(e, now_ns,
							     members->members[i].replica);

		if (members->members[i].voting)
			f->voters[f->voter_count++] = v;
		if (v.participates && v.health.hears_master)
			f->has_master = true;
		if (v.participates && v.chosen > f->chosen)
			f->chosen = v.chosen;
	}
}

/* Under load a follower never has the very latest slot. So this sets a goal, and remembers how old
 * the last goal is that the replica has reached. */
static void catch_up_update(struct engine *e, const struct diagnosis_facts *f)
{
	const struct engine_peer *master = peer_of(e, paxos_leader(e->paxos, f->now_ns));
	struct health *h = &e->health;

	if (!hears_master(e, f->now_ns) || (master != NULL && !master->told))
		return;
	if (e->applied.n >= f->chosen)
		h->caught_up_ns = f->now_ns;
	else if (e->applied.n >= h->goal.n)
		h->caught_up_ns = h->goal_ns;
	else
		return;
	h->goal.n = f->chosen;
	h->goal_ns = f->now_ns;
}

/* The watermark is remembered, because a bad link also interrupts the gossip that reports it. */
static void behind_update(struct engine *e, const struct diagnosis_facts *f)
{
	struct health *h = &e->health;

	if (f->chosen > h->known.n)
		h->known.n = f->chosen;
	if (e->applied.n >= h->known.n || is_caught_up(h, f->now_ns))
		h->behind_since_ns = 0;
	else if (h->behind_since_ns == 0)
		h->behind_since_ns = f->now_ns;
}

void health_update(struct engine *e, int64_t now_ns)
{
	struct health *h = &e->health;
	struct diagnosis_facts f;
	struct diagnosis d;

	failure_update(e, now_ns);
	facts_gather(e, now_ns, &f);
	diagnose(&h->memory, &f, &d);
	catch_up_update(e, &f);
	behind_update(e, &f);
	if (hears_master(e, now_ns) && d.cause == WIRE_STALL_NONE)
		h->committing_ns = now_ns;
	/* A quorum that cannot elect a master is not partitioned. It stays healthy, so that
	 * an orchestrator can roll out the setting or version that repairs the cell. */
	if (hears_master(e, now_ns) || (!f.has_master && diagnosis_has_quorum(&f)) ||
	    h->connected_ns == 0)
		h->connected_ns = now_ns;
	h->partitioned = now_ns - h->connected_ns > diagnosis_election_ns(&f) + PARTITION_MARGIN_NS;
}

void engine_diagnose(const struct engine *e, int64_t now_ns, struct diagnosis *ret_diagnosis)
{
	struct diagnosis_memory memory = e->health.memory;
	struct diagnosis_facts f;

	facts_gather(e, now_ns, &f);
	diagnose(&memory, &f, ret_diagnosis);
	/* A replica that may not hear the master reports its own problem instead. */
	if (!engine_takes_part(e) && ret_diagnosis->cause != WIRE_STALL_NO_QUORUM)
		*ret_diagnosis = (struct diagnosis){0};
}

const char *engine_why_unhealthy(const struct engine *e)
{
	if (e->health.partitioned)
		return "this replica is partitioned: it reaches no master, and cannot elect one";
	return e->health.disk_hung ? "the disk of this replica hangs" : NULL;
}

const char *engine_why_unready(const struct engine *e, int64_t now_ns)
{
	const struct engine_member *self = member_list_find(&e->member_list, e->config.self);
	const struct health *h = &e->health;
	struct diagnosis d;

	if (!engine_takes_part(e))
		return "this replica does not participate in the cell";
	if (engine_why_unhealthy(e) != NULL)
		return engine_why_unhealthy(e);
	if (e->stops || e->resigned || e->stop_wait.phase != STOP_NONE)
		return "this replica is stopping";
	if (self == NULL || !self->voting)
		return "this replica does not vote";
	if (!hears_master(e, now_ns))
		return "this replica does not hear from a master";
	if (!is_caught_up(h, now_ns))
		return "this replica is catching up";
	engine_diagnose(e, now_ns, &d);
	return d.cause != WIRE_STALL_NONE ? "the cell is not committing" : NULL;
}
