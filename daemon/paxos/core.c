/* Life, roles and their moves; ticks and news from the disk. */
#include "paxos_internal.h"

#include <stdio.h>

static bool move_allowed(enum paxos_role from, enum paxos_role to)
{
	static const bool allowed[PAXOS_MASTER + 1][PAXOS_MASTER + 1] = {
		[PAXOS_UNVETTED] =
			{[PAXOS_LOST] = true, [PAXOS_UNVETTED] = true, [PAXOS_FOLLOWER] = true},
		[PAXOS_FOLLOWER] =
			{[PAXOS_LOST] = true, [PAXOS_UNVETTED] = true, [PAXOS_CANDIDATE] = true},
		[PAXOS_CANDIDATE] = {[PAXOS_LOST] = true,
				     [PAXOS_UNVETTED] = true,
				     [PAXOS_FOLLOWER] = true,
				     [PAXOS_MASTER] = true},
		/* To candidate: the master stands again above a ballot that some peer promised. */
		[PAXOS_MASTER] = {[PAXOS_LOST] = true,
				  [PAXOS_UNVETTED] = true,
				  [PAXOS_FOLLOWER] = true,
				  [PAXOS_CANDIDATE] = true},
	};

	return allowed[from][to];
}

static void leave_mastership(struct paxos *p)
{
	struct paxos_output *view = &output_current(p)->view;

	/* The host has not heard of this mastership, so it needs no end. */
	if (view->elected)
		view->elected = false;
	else
		view->deposed = true;
	proposer_drop_queue(p);
	value_unref(p->master.change);
	p->master.change = NULL;
	fanout_release(p);
	if (p->reports.highest.n == 0)
		p->led = p->master.ballot;
	reports_release(&p->reports);
	p->master.leaving = false;
	p->master.yield_to.n = 0;
	p->master.lease_until_ns = LEASE_NONE;
	/* Our own acceptor was bound to this replica only. */
	CHECK(ballot_equal(p->hold_ballot, p->master.ballot));
	CHECK(ballot_equal(p->grant_ballot, p->master.ballot));
	p->hold_until_ns = LEASE_NONE;
	p->grant_until_ns = LEASE_NONE;
}

/* Changes the role; nothing else does. */
void paxos_move(struct paxos *p, enum paxos_role to)
{
	CHECK(move_allowed(p->role, to));
	if (p->role == PAXOS_MASTER)
		leave_mastership(p);
	if (p->role == PAXOS_CANDIDATE && to != PAXOS_MASTER)
		reports_release(&p->reports);
	if (to == PAXOS_MASTER)
		output_current(p)->view.elected = true;
	if (to == PAXOS_LOST || to == PAXOS_UNVETTED) {
		output_drop_unwritten(p);
		p->grant_until_ns = LEASE_NONE;
	}
	p->role = to;
	CHECK(to == PAXOS_MASTER || paxos_lease_until(p) == LEASE_NONE);
}

/* Ends this replica's part for good: its memory is lost, and nothing is said in this incarnation
 * any more. */
void paxos_mark_lost(struct paxos *p, const char *why)
{
	CHECK(p->role != PAXOS_LOST);
	(void)snprintf(p->trouble, sizeof(p->trouble),
		       "Paxos state lost (%s); this replica takes no part until it is readmitted",
		       why);
	paxos_move(p, PAXOS_LOST);
	output_note(p, "%s", p->trouble);
}

bool paxos_takes_part(const struct paxos *p)
{
	return p->role != PAXOS_LOST && p->role != PAXOS_UNVETTED;
}

bool paxos_late(const struct paxos *p)
{
	return p->now_ns < p->late_until_ns;
}

int64_t paxos_jitter(struct paxos *p, int64_t bound_ns)
{
	CHECK(bound_ns > 0);
	return rng_between(&p->rng, 0, bound_ns);
}

/* No master can keep its lease over a longer round trip, so a longer timeout would not help. */
void paxos_set_round_trip(struct paxos *p, int64_t round_trip_ns)
{
	CHECK(round_trip_ns >= 0);
	p->round_trip_ns = time_earlier(round_trip_ns, paxos_lease_ns(p));
}

void paxos_set_wall_clock(struct paxos *p, int64_t wall_unix_ms)
{
	p->wall_unix_ms = wall_unix_ms;
}

int64_t paxos_after(const struct paxos *p, int64_t timeout_ns, int round_trips)
{
	return p->now_ns + timeout_ns + round_trips * p->round_trip_ns;
}

/*
 * Every call begins here. After a late turn of the loop (a stopped process, a busy machine), no
 * timeout fires for the time of a heartbeat, so that what peers and disk sent meanwhile is read
 * first. This is not done again and again, or a loop that is always late would never notice
 * anything.
 */
void paxos_begin_call(struct paxos *p, int64_t now_ns)
{
	int64_t due_ns = paxos_next_tick(p);

	p->now_ns = now_ns;
	if (due_ns != TIME_NEVER && now_ns - due_ns > p->config.heartbeat_ns &&
	    (p->late_until_ns == LEASE_NONE || now_ns - p->late_until_ns > p->config.lease_ns))
		p->late_until_ns = now_ns + p->config.heartbeat_ns;
}

void paxos_note_round(struct paxos *p, struct ballot ballot)
{
	if (ballot.round <= ROUND_MAX && p->highest_round < ballot.round)
		p->highest_round = ballot.round;
}

static void paxos_init_timers(struct paxos *p)
{
	p->grant_until_ns = LEASE_NONE;
	p->hold_until_ns = LEASE_NONE;
	p->master.lease_until_ns = LEASE_NONE;
	p->master.queue_end = &p->master.queue_head;
	p->master.queue_due_ns = TIME_NEVER;
	p->stall.since_ns = TIME_NEVER;
	fetch_init(&p->fetch);
	p->started_ns = p->now_ns;
	p->restart_until_ns = p->now_ns + p->durable.longest_lease_ns;
	p->restart_wait.durable_ns = p->durable.longest_lease_ns;
	/* A disk that went back may have forgotten any lease that it granted. */
	if (p->memory == PAXOS_MEMORY_UNSURE)
		lease_may_be_forgotten(p, p->now_ns, timescale_longest_lease_ns(&p->config));
	election_stand_back(p, p->config.stand_back_ns);
	p->election_due_ns = TIME_NEVER;
	p->greet_due_ns = TIME_NEVER;
	p->asked_again_ns = p->unsure_ns = p->now_ns;
	p->late_until_ns = LEASE_NONE;
	p->stand_again_due_ns = p->now_ns;
	p->written_ns = p->now_ns;
}

struct paxos *paxos_new(const struct paxos_config *config, struct paxos_recovered *recovered,
			uint64_t seed, int64_t now_ns)
{
	struct paxos *p = mem_zalloc(sizeof(*p));

	CHECK(config->lease_ns > 0 && config->lease_ns <= LEASE_MAX_NS);
	CHECK(config->heartbeat_ns > 0 && config->heartbeat_ns <= config->lease_ns / 3);
	CHECK(config->history.now.count >= 1 && config->history.now.count <= MEMBERS_MAX);
	p->config = *config;
	p->now_ns = now_ns;
	rng_init(&p->rng, seed);
	/* The number fits a slot on the wire, and is never 0. */
	p->life = (rng_next(&p->rng) >> 12) | 1;
	p->role = PAXOS_UNVETTED;
	membership_init(p);
	p->memory = recovered->memory;
	p->durable = recovered->durable;
	/* The state never holds more than what was chosen. */
	if (p->durable.chosen.n < recovered->applied.n)
		p->durable.chosen = recovered->applied;
	p->persisted_chosen = recovered->durable.chosen;
	paxos_init_timers(p);
	paxos_note_round(p, p->durable.promised);

	const char *trouble = tail_load(p, recovered);
	if (trouble == NULL && recovered->memory == PAXOS_MEMORY_LOST)
		trouble = "blank, rolled back or damaged";
	if (p->durable.longest_lease_ns < 0 || p->durable.longest_lease_ns > LEASE_MAX_NS ||
	    p->durable.promised.round > ROUND_MAX || p->durable.seen_count > MEMBERS_MAX)
		trouble = "the stored state is out of bounds";
	if (trouble != NULL) {
		paxos_mark_lost(p, trouble);
		return p;
	}
	vetting_start(p);
	return p;
}

void paxos_free(struct paxos *p)
{
	if (p == NULL)
		return;
	proposer_drop_queue(p);
	value_unref(p->master.change);
	fanout_release(p);
	reports_release(&p->reports);
	reports_release(&p->recalled);
	paxos_message_release(&p->memory_state);
	value_unref(p->newest.value);
	tail_release(p);
	for (uint32_t i = 0; i < p->held_count; i++)
		paxos_message_release(&p->held[i].envelope.message);
	free(p->held);
	output_buffer_release(&p->outputs[0]);
	output_buffer_release(&p->outputs[1]);
	free(p);
}

void paxos_tick(struct paxos *p, int64_t now_ns)
{
	paxos_begin_call(p, now_ns);
	if (p->role == PAXOS_LOST || p->storage_failed)
		return;
	if (!paxos_late(p) && storage_stalled(p))
		election_stand_back(p, STAND_BACK_NS);

	fetch_tick(p);
	if (p->role == PAXOS_UNVETTED)
		vetting_tick(p);
	else if (p->role == PAXOS_MASTER)
		lead_tick(p);
	else if (!paxos_late(p))
		election_tick(p);
}

int64_t paxos_next_tick(const struct paxos *p)
{
	if (p->role == PAXOS_LOST || p->storage_failed)
		return TIME_NEVER;

	int64_t due_ns = TIME_NEVER;
	if (p->role == PAXOS_UNVETTED)
		due_ns = p->greet_due_ns;
	else if (p->role == PAXOS_MASTER)
		due_ns = lead_next_tick(p);
	else
		due_ns = election_next_tick(p);
	if ((p->role == PAXOS_FOLLOWER || p->role == PAXOS_CANDIDATE) && due_ns < p->late_until_ns)
		due_ns = p->late_until_ns;
	return time_earlier(due_ns, fetch_next_tick(p));
}

void paxos_persisted(struct paxos *p, int64_t now_ns, uint64_t number)
{
	CHECK(number <= p->sealed);
	paxos_begin_call(p, now_ns);
	if (number <= p->persisted || p->storage_failed)
		return;
	/* A disk that took so long is not one to lead with, though it has finished now. */
	if (!paxos_late(p) && storage_stalled(p))
		election_stand_back(p, STAND_BACK_NS);
	disk_measure(p);
	p->persisted = number;
	lease_persisted(p);
	struct slot chosen = p->issued[number % WRITES_MAX].chosen;
	if (p->persisted_chosen.n < chosen.n)
		p->persisted_chosen = chosen;
	if (p->role != PAXOS_LOST)
		learner_serve_durable(p);
	if (p->role == PAXOS_UNVETTED)
		vetting_check(p);
	if (!paxos_takes_part(p))
		return;
	output_release_held(p);
	if (p->role == PAXOS_MASTER) {
		fanout_durable(p, p->self, p->issued[number % WRITES_MAX].issued_ns);
		proposer_own_durable(p);
	}
	election_check(p);
}

void paxos_storage_failed(struct paxos *p, int64_t now_ns)
{
	p->now_ns = now_ns;
	if (p->role == PAXOS_LOST || p->storage_failed)
		return;
	paxos_move(p, PAXOS_UNVETTED);
	p->storage_failed = true;
	(void)snprintf(p->trouble, sizeof(p->trouble),
		       "the store failed; this replica takes no part until it is read again");
	output_note(p, "%s", p->trouble);
}

void paxos_trimmed(struct paxos *p, struct slot slot)
{
	/* The host trims what it has applied. The trim point becomes durable with the next
	 * write. */
	CHECK(slot.n <= p->durable.chosen.n);
	if (p->durable.trimmed.n < slot.n)
		p->durable.trimmed = slot;
}

void paxos_resign(struct paxos *p, int64_t now_ns)
{
	p->now_ns = now_ns;
	p->resigned = true;
	if (p->storage_failed)
		return;
	if (p->role == PAXOS_CANDIDATE)
		election_step_back(p, now_ns + p->config.heartbeat_ns);
	lead_leave(p);
}

void paxos_yield(struct paxos *p, int64_t now_ns, struct replica_id successor)
{
	p->now_ns = now_ns;
	if (p->role != PAXOS_MASTER || p->storage_failed)
		return;
	election_stand_back(p, STAND_BACK_NS);
	p->master.yield_to = successor;
	lead_leave(p);
}

void paxos_transfer(struct paxos *p, int64_t now_ns, struct replica_id successor)
{
	bool leads = p->role == PAXOS_MASTER;

	paxos_yield(p, now_ns, successor);
	if (leads)
		p->stands_back_once = true;
}

void paxos_set_declines(struct paxos *p, bool declines)
{
	p->declines = declines;
}

void paxos_set_presence(struct paxos *p, struct replica_id peer, enum paxos_presence presence)
{
	const uint32_t member = place_find(p, peer);

	if (member == MEMBER_NONE)
		return;
	if (presence == PAXOS_ACTIVE && p->peers[member].presence != PAXOS_ACTIVE)
		p->peer_returned_ns = p->now_ns;
	p->peers[member].presence = presence;
}

void paxos_peer_connected(struct paxos *p, int64_t now_ns, struct replica_id peer)
{
	uint32_t member = place_find(p, peer);

	p->now_ns = now_ns;
	if (member == MEMBER_NONE || member == p->self || p->storage_failed)
		return;
	/* The peer may have come back with another log. */
	p->peers[member].compared = false;
	p->peer_returned_ns = now_ns;
	p->peers[member].tail_until_ns = 0;
	vetting_ask(p, member);
	if (p->role == PAXOS_CANDIDATE)
		election_resend(p, member);
	if (p->role == PAXOS_MASTER)
		lead_resend(p, member);
}

bool paxos_is_given_up(const struct paxos *p)
{
	return p->role == PAXOS_LOST || (p->role == PAXOS_UNVETTED && p->gave_up);
}

enum paxos_memory paxos_memory(const struct paxos *p)
{
	return p->memory;
}

enum paxos_role paxos_role(const struct paxos *p)
{
	return p->role;
}

struct ballot paxos_ballot(const struct paxos *p)
{
	return p->role == PAXOS_MASTER ? p->master.ballot : p->following;
}

struct replica_id paxos_leader(const struct paxos *p, int64_t now_ns)
{
	if (p->role == PAXOS_MASTER)
		return p->config.self;
	if (p->contact_ns == 0 || now_ns - p->contact_ns > 2 * paxos_lease_ns(p) ||
	    replica_equal(p->following.replica, p->config.self))
		return (struct replica_id){0};
	return p->following.replica;
}

int64_t paxos_leader_heard(const struct paxos *p)
{
	return p->contact_ns;
}

int64_t paxos_lease_until(const struct paxos *p)
{
	return p->role == PAXOS_MASTER ? p->master.lease_until_ns : LEASE_NONE;
}

struct slot paxos_chosen(const struct paxos *p)
{
	return p->durable.chosen;
}

const struct paxos_durable *paxos_durable(const struct paxos *p)
{
	return &p->durable;
}

const char *paxos_trouble(const struct paxos *p)
{
	if (p->trouble[0] != '\0')
		return p->trouble;
	if (membership_trouble(p) != NULL)
		return membership_trouble(p);
	if (p->role == PAXOS_UNVETTED && p->doubt[0] != '\0')
		return p->doubt;
	if (p->role == PAXOS_UNVETTED)
		return "waits for a majority to confirm that its Paxos state is intact";
	return NULL;
}
