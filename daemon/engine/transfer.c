/*
 * Moves the master to another replica, as an operator asks (Admin.TransferMaster).
 *
 *   CHECKING ──a successor is fit, and no cache lease runs──► YIELDED ──a new epoch──► the answer
 *     │  ▲
 *     ▼  │ the cache leases are over
 *   PREPARING
 *
 * The handover is that of a master that stops, and is as safe with any successor. The checks only
 * keep the pause short: the master serves until a successor has answered a new heartbeat, and has
 * all that was chosen before it. Nothing of a transfer is in the log. If the mastership ends before
 * the handover, the caller asks the next master.
 *
 * The former master answers, since it alone knows whether the election went as planned. A transfer
 * goes on without its callers: one that has waited too long asks again, and waits for the same one.
 */
#include "engine_internal.h"

#include <string.h>

#define CHECK_EVERY_NS (5 * NS_PER_MS)
/* Longest wait for the next master, beside some leases and log writes. */
#define ELECTION_WAIT_NS (5 * NS_PER_S)
#define ELECTION_WAIT_LEASES 6
#define ELECTION_WAIT_WRITES 6

bool transfer_is_declined(struct engine *e, int64_t now_ns)
{
	uint32_t reached = 1;

	for (uint32_t i = 0; i < e->peer_count; i++) {
		const struct engine_member *m = member_list_find(&e->member_list,
								 e->peers[i].replica);

		reached += m != NULL && m->voting && engine_peer_is_alive(&e->peers[i], now_ns);
	}
	return e->stops || e->diverged || e->too_far[0] != '\0' ||
	       reached < membership_majority(&e->member_list.history.now);
}

/* ---- which replica may follow --------------------------------------------------------------- */

/* Returns OK, or why this replica cannot take over, as far as that is known without asking it. */
static enum error successor_check(struct engine *e, int64_t now_ns, struct replica_id id)
{
	const struct engine_member *m = member_list_find(&e->member_list, id);
	const struct engine_peer *p = engine_peer(e, id);

	if (m == NULL || p == NULL)
		return member_refuse(e, ERROR_NOT_FOUND,
				     "there is no replica %u: see `chubby member list`", id.n);
	if (!m->voting)
		return member_refuse(e, ERROR_GUARD_FAILED,
				     "replica %u has no vote, so it cannot lead: `chubby member "
				     "promote %u` gives it one",
				     id.n, id.n);
	if (!engine_peer_is_alive(p, now_ns))
		return member_refuse(e, ERROR_GUARD_FAILED,
				     "replica %u does not answer the master: start it, or name "
				     "another replica",
				     id.n);
	if (p->gossip.state == WIRE_REPLICA_LOST || p->gossip.state == WIRE_REPLICA_FAILED)
		return member_refuse(
			e, ERROR_GUARD_FAILED,
			"replica %u takes no part in the cell: see `chubby doctor`, or "
			"name another replica",
			id.n);
	return ERROR_OK;
}

/* Returns OK if the named replica, or else any other one, may be able to take over. */
static enum error transfer_check(struct engine *e, int64_t now_ns, struct replica_id to)
{
	if (!members_are_settled(e))
		return member_refuse(e, ERROR_BUSY,
				     "a change of the members is under way: ask again when it is "
				     "complete");
	if (to.n != 0)
		return successor_check(e, now_ns, to);
	for (uint32_t i = 0; i < e->peer_count; i++) {
		if (successor_check(e, now_ns, e->peers[i].replica) == ERROR_OK)
			return ERROR_OK;
	}
	return member_refuse(e, ERROR_GUARD_FAILED,
			     "the cell has no other voter that could lead: `chubby member add` "
			     "adds one");
}

static enum paxos_fitness fitness_of(const struct engine *e, struct replica_id id)
{
	return paxos_fitness(e->paxos, id, e->transfer.since_ns, e->transfer.chosen);
}

/* Returns the time that a replica's distance and disk would add to its election. */
static int64_t successor_cost_ns(const struct engine_peer *p)
{
	return distance_round_trip_ns(&p->distance) +
	       time_earlier(time_later(p->gossip.write_ns, 0), ELECTION_WAIT_NS);
}

/* Returns the fastest of the wanted replicas that are fit by now; NULL: none is. */
static const struct engine_peer *successor_find(struct engine *e, int64_t now_ns)
{
	struct replica_id to = e->transfer.request.transfer_master.to;
	const struct engine_peer *best = NULL;

	for (uint32_t i = 0; i < e->peer_count; i++) {
		const struct engine_peer *p = &e->peers[i];

		if ((to.n != 0 && !replica_equal(to, p->replica)) ||
		    fitness_of(e, p->replica) != PAXOS_FIT ||
		    successor_check(e, now_ns, p->replica) != ERROR_OK)
			continue;
		if (best == NULL || successor_cost_ns(p) < successor_cost_ns(best))
			best = p;
	}
	return best;
}

/* Says why no successor was found in time. */
static enum error refuse_unfit(struct engine *e, struct replica_id to)
{
	if (to.n == 0)
		return member_refuse(e, ERROR_BUSY,
				     "no other voter is ready to lead: see `chubby status`, and "
				     "ask again");
	if (fitness_of(e, to) == PAXOS_BEHIND)
		return member_refuse(e, ERROR_BUSY,
				     "replica %u is behind the master: ask again when `chubby "
				     "status` shows that it has caught up",
				     to.n);
	if (fitness_of(e, to) == PAXOS_SILENT)
		return member_refuse(e, ERROR_BUSY,
				     "replica %u does not follow the master at the moment: see "
				     "`chubby status`, and ask again",
				     to.n);
	return member_refuse(e, ERROR_BUSY,
			     "replica %u declines to lead: it is stopping, has just had trouble "
			     "with its disk or its clients, or does not reach a majority in time. "
			     "See `chubby status` and its log, or name another replica",
			     to.n);
}

/* ---- the phases ----------------------------------------------------------------------------- */

void transfer_release(struct transfer *t)
{
	free((void *)(uintptr_t)t->request.principal.data);
	free((void *)(uintptr_t)t->request.from.data);
	t->request.principal = t->request.from = BYTES_NONE;
}

static void preparation_end(struct engine *e)
{
	if (e->transfer.prepares && !e->stops && e->master != NULL)
		master_handover_end(e->master);
	e->transfer.prepares = false;
}

/* Ends the transfer, and answers all its calls. member_refuse() has the message of an error. */
static void finish(struct engine *e, enum error error)
{
	struct transfer *t = &e->transfer;

	CHECK(t->answer_count == 0);
	t->reply = (struct reply){.kind = MESSAGE_TRANSFER_MASTER, .error = error};
	if (error == ERROR_OK) {
		t->reply.transfer_master.master = cell_meta(e->cell)->master;
	} else {
		memcpy(t->why, e->member_call.why, sizeof(t->why));
		t->reply.message = bytes_of_text(t->why);
		engine_note(e, ENGINE_WARNING, "the master was not moved as asked: %s", t->why);
	}
	for (uint32_t i = 0; i < t->call_count; i++)
		t->answers[t->answer_count++] = (struct engine_answer){t->calls[i], &t->reply};
	t->call_count = 0;
	t->phase = TRANSFER_NONE;
	preparation_end(e);
	transfer_release(t);
}

static void checking_begin(struct engine *e, int64_t now_ns)
{
	struct transfer *t = &e->transfer;

	t->phase = TRANSFER_CHECKING;
	t->since_ns = now_ns;
	t->chosen = paxos_chosen(e->paxos);
	t->give_up_ns = now_ns + e->config.heartbeat_ns + paxos_lease_ns(e->paxos) +
			2 * e->round_trip_ns;
}

static void yield(struct engine *e, struct engine_time at, struct replica_id successor)
{
	struct moment moment = engine_moment(e, at);
	struct transfer *t = &e->transfer;

	engine_note(e, ENGINE_INFO, "handing mastership over to replica %u, as an operator asks",
		    successor.n);
	t->phase = TRANSFER_YIELDED;
	t->successor = successor;
	t->yield_now = true;
	t->give_up_ns = at.now_ns + ELECTION_WAIT_NS + ELECTION_WAIT_LEASES * e->config.lease_ns;
	e->epoch.n = 0;
	if (e->master != NULL) {
		struct request done = t->request;

		done.transfer_master.to = successor;
		master_audit(e->master, &done, ERROR_OK, BYTES_NONE);
		master_end(e->master, &moment);
	}
	preparation_end(e);
}

static void checking_tick(struct engine *e, struct engine_time at)
{
	struct transfer *t = &e->transfer;
	enum error error = transfer_check(e, at.now_ns, t->request.transfer_master.to);
	const struct engine_peer *successor;

	if (error != ERROR_OK) {
		finish(e, error);
		return;
	}
	successor = successor_find(e, at.now_ns);
	if (successor == NULL) {
		if (at.now_ns >= t->give_up_ns)
			finish(e, refuse_unfit(e, t->request.transfer_master.to));
		return;
	}
	/* Clients lose their caches only now, so a refusal costs them nothing. */
	if (!t->prepares && !e->stops)
		engine_cache_leases_end(e, at);
	t->prepares = true;
	if (engine_handover_is_prepared(e, at))
		yield(e, at, successor->replica);
	else
		t->phase = TRANSFER_PREPARING;
}

static void yielded_tick(struct engine *e, int64_t now_ns)
{
	const struct cell_meta *meta = cell_meta(e->cell);
	const struct transfer *t = &e->transfer;
	struct replica_id to = t->request.transfer_master.to;

	if (meta->epoch.n == t->epoch.n) {
		if (now_ns >=
		    t->give_up_ns + ELECTION_WAIT_WRITES * paxos_quorum_write_ns(e->paxos))
			finish(e, member_refuse(e, ERROR_OUTCOME_UNKNOWN,
						"replica %u has handed over, and knows of no new "
						"master: see `chubby status`",
						e->config.self.n));
	} else if (to.n != 0 ? replica_equal(meta->master, to)
			     : !replica_equal(meta->master, e->config.self)) {
		finish(e, ERROR_OK);
	} else {
		finish(e, member_refuse(e, ERROR_CANCELLED,
					"replica %u did not take over, and replica %u was elected: "
					"see `chubby status`, and ask again",
					t->successor.n, meta->master.n));
	}
}

void transfer_tick(struct engine *e, struct engine_time at)
{
	struct transfer *t = &e->transfer;

	if (at.now_ns < transfer_next_tick(t))
		return;
	t->check_at_ns = at.now_ns + CHECK_EVERY_NS;
	if (t->phase == TRANSFER_YIELDED)
		yielded_tick(e, at.now_ns);
	else if (e->epoch.n != t->epoch.n || !engine_serves(e, at.now_ns))
		finish(e, member_refuse(e, ERROR_NOT_MASTER, "this replica serves no more"));
	else if (t->phase == TRANSFER_CHECKING)
		checking_tick(e, at);
	else if (engine_handover_is_prepared(e, at))
		checking_begin(e, at.now_ns); /* the successor may have failed meanwhile */
}

int64_t transfer_next_tick(const struct transfer *t)
{
	return t->phase == TRANSFER_NONE ? TIME_NEVER : t->check_at_ns;
}

/* ---- calls ---------------------------------------------------------------------------------- */

static struct bytes copy_of(struct bytes b)
{
	return b.size > 0 ? (struct bytes){mem_dup(b.data, b.size), b.size} : BYTES_NONE;
}

/* Returns OK if the call is to wait for a transfer. EXISTS: the master is where it is wanted. */
static enum error request_check(struct engine *e, int64_t now_ns, const struct request *r)
{
	struct replica_id to = r->transfer_master.to, from = r->transfer_master.from;
	const struct transfer *t = &e->transfer;

	if (to.n != 0 && from.n != 0)
		return member_refuse(e, ERROR_INVALID_ARGUMENT,
				     "name the replica that is to lead, or the one that is not, "
				     "but not both");
	if (from.n != 0 && member_list_find(&e->member_list, from) == NULL)
		return successor_check(e, now_ns, from);
	/* This comes first: a master that is about to move is not where anybody wants it. */
	if (t->phase != TRANSFER_NONE && (!replica_equal(to, t->request.transfer_master.to) ||
					  (from.n != 0 && !replica_equal(from, e->config.self)) ||
					  t->call_count == TRANSFER_CALLS_MAX))
		return member_refuse(e, ERROR_BUSY,
				     "another move of the master is under way: see `chubby status` "
				     "in a moment, and ask again");
	if (replica_equal(to, e->config.self) ||
	    (from.n != 0 && !replica_equal(from, e->config.self)))
		return ERROR_EXISTS;
	return transfer_check(e, now_ns, to);
}

void transfer_request(struct engine *e, struct engine_time at, struct call_id call,
		      const struct request *r)
{
	struct transfer *t = &e->transfer;
	struct reply reply = {.kind = r->kind};
	enum error error;

	if (!members_admit(e, at, call, r))
		return;
	error = request_check(e, at.now_ns, r);
	if (error == ERROR_EXISTS) {
		reply.transfer_master.master = e->config.self;
	} else if (error != ERROR_OK) {
		reply.error = error;
		reply.message = bytes_of_text(e->member_call.why);
	}
	if (error != ERROR_OK) {
		members_reply(e, call, &reply);
		return;
	}
	t->calls[t->call_count++] = call;
	if (t->phase != TRANSFER_NONE)
		return;
	t->request = (struct request){.kind = r->kind,
				      .principal = copy_of(r->principal),
				      .from = copy_of(r->from),
				      .transfer_master = r->transfer_master};
	t->epoch = e->epoch;
	t->check_at_ns = at.now_ns + CHECK_EVERY_NS;
	checking_begin(e, at.now_ns);
}

void transfer_call_gone(struct transfer *t, struct call_id call)
{
	for (uint32_t i = 0; i < t->call_count; i++) {
		if (t->calls[i].n == call.n)
			t->calls[i] = t->calls[--t->call_count];
	}
}

bool transfer_answers(struct transfer *t, struct engine_output *out)
{
	if (t->answer_count == 0)
		return false;
	out->answer_count = t->answer_count;
	out->answers = t->answers;
	t->answer_count = 0;
	return true;
}
