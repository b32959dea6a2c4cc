/*
 * FindMaster: any replica answers it. If no replica knows a master, the question waits.
 *
 * A replica takes a dead master for alive until its lease is over. A client that was sent there
 * would come back and ask again, some twenty times in each failover. So a replica names only a
 * master that it heard a moment ago. A client that lost this very master gets its name only if the
 * replica hears from it after the question.
 *
 * The other replicas name an elected master before it has applied the entry that begins its
 * mastership. So sessions may come to it a moment too early. It keeps their first KeepAlive until
 * it or another replica serves. If it refused them, they would search for the master, and lose a
 * tenth of a second.
 */
#include "master/master_internal.h"

/* Heartbeats that a leader may miss before it may be dead. */
#define HEARTBEATS_MISSED 2
/* Locks in a KeepAlive whose check costs as much as an answer. */
#define LOCKS_OF_A_CALL 64u
/* A KeepAlive with so few locks may wait, however many the others name. */
#define LOCKS_ALWAYS 8u

static struct master_server *server_find(struct master *m, struct replica_id replica)
{
	for (uint32_t i = 0; i < m->config.server_count; i++) {
		if (replica_equal(m->config.servers[i].replica, replica))
			return &m->config.servers[i];
	}
	return NULL;
}

void master_set_servers(struct master *m, const struct master_server *servers, uint32_t count)
{
	CHECK(count >= 1 && count <= MEMBERS_MAX);
	for (uint32_t i = 0; i < m->config.server_count; i++)
		free((void *)(uintptr_t)m->config.servers[i].address.data);
	m->config.server_count = count;
	m->servers_hash = 0;
	for (uint32_t i = 0; i < count; i++) {
		struct bytes address = servers[i].address;

		m->config.servers[i].replica = servers[i].replica;
		m->config.servers[i].address = (struct bytes){mem_dup(address.data, address.size),
							      address.size};
	}
}

void master_server_moved(struct master *m, struct replica_id replica, struct bytes address)
{
	struct master_server *s = server_find(m, replica);

	if (s == NULL || bytes_equal(s->address, address))
		return;
	free((void *)(uintptr_t)s->address.data);
	s->address = (struct bytes){mem_dup(address.data, address.size), address.size};
	m->servers_hash = 0;
}

/* Returns the leader's address, copied, since a replica may move before the answer leaves. */
static struct bytes leader_address(struct master *m)
{
	const struct master_server *s = m->leader.n != 0 ? server_find(m, m->leader) : NULL;

	return s != NULL ? output_copy(m, s->address) : BYTES_NONE;
}

/* Returns whether this replica can name a master. If it leads but does not serve yet, it sends no
 * client to itself. */
static bool answer_known(const struct master *m)
{
	if (m->serving)
		return true;
	return m->leader.n != 0 && !replica_equal(m->leader, m->config.self);
}

/* Returns whether the epoch is that of the leader that this replica knows, or may be. */
static bool is_epoch_of_leader(const struct master *m, struct epoch epoch)
{
	const struct cell_meta *meta = cell_meta(m->cell);

	return epoch.n > meta->epoch.n ||
	       (epoch.n == meta->epoch.n && replica_equal(m->leader, meta->master));
}

/* Returns whether the leader can be named in answer to a question of that time. */
static bool leader_can_be_named(const struct master *m, struct epoch lost, int64_t asked_ns,
				int64_t now_ns)
{
	if (!answer_known(m) || m->serving)
		return m->serving;
	if (lost.n != 0 && is_epoch_of_leader(m, lost))
		return m->leader_heard_ns > asked_ns;
	return m->config.heartbeat_ns == 0 ||
	       now_ns - m->leader_heard_ns <= HEARTBEATS_MISSED * m->config.heartbeat_ns;
}

void not_master(struct master *m, struct call_id call, enum message_kind kind)
{
	struct reply r = {.kind = kind, .error = ERROR_NOT_MASTER};

	if (!m->serving && answer_known(m))
		r.master_address = leader_address(m);
	reply_with(m, call, false, &r);
}

struct epoch master_epoch(const struct cell_meta *meta, struct replica_id leader)
{
	return (struct epoch){meta->epoch.n + (replica_equal(leader, meta->master) ? 0 : 1)};
}

/* Returns an answer that names the master. It is only a hint, so it needs no lease: the replica
 * that it names knows whether it is master. */
static struct reply known_master(struct master *m)
{
	struct reply r = {.kind = MESSAGE_FIND_MASTER,
			  .epoch = master_epoch(cell_meta(m->cell), m->leader)};

	r.find_master.address = leader_address(m);
	r.find_master.replica = m->leader;
	r.find_master.server_count = m->config.server_count;
	r.find_master.servers = output_servers(m);
	r.find_master.self = m->serving;
	r.cell_id = output_cell_id(m);
	return r;
}

static void name_master(struct master *m, const struct moment *at, struct call_id call,
			struct epoch lost, const struct reply *known)
{
	const struct reply r = rollback_invite(m, at, lost, known);

	reply_with(m, call, false, &r);
}

/* Answers that there is no master. Even so the client learns to which cell this replica belongs. */
static void no_master(struct master *m, struct call_id call)
{
	struct reply r = {.kind = MESSAGE_FIND_MASTER,
			  .error = ERROR_UNAVAILABLE,
			  .cell_id = output_cell_id(m)};

	reply_with(m, call, false, &r);
}

static void seeker_remove(struct master *m, struct open_call *c)
{
	DL_DELETE2(m->finding, c, prev_held, next_held);
	m->find_count--;
	m->early_locks -= c->seeker.held_count;
}

static void seeker_release(const struct open_call *c)
{
	free((void *)(uintptr_t)c->seeker.principal.data);
	free(c->seeker.held);
}

void seeker_drop(struct master *m, struct open_call *c)
{
	seeker_remove(m, c);
	seeker_release(c);
	call_done(m, c);
}

/* Returns what the call counts for in a batch of MASTER_BATCH. */
static uint32_t seeker_cost(const struct open_call *c)
{
	return 1 + c->seeker.held_count / LOCKS_OF_A_CALL;
}

/* Copies what the request says about its caller, in one block. */
static void copy_caller(struct open_call *c, const struct request *r)
{
	uint8_t *kept;

	if (r->principal.size + r->from.size == 0)
		return;
	kept = mem_alloc(r->principal.size + r->from.size);
	if (r->principal.size > 0)
		memcpy(kept, r->principal.data, r->principal.size);
	c->seeker.principal = (struct bytes){kept, r->principal.size};
	kept += r->principal.size;
	if (r->from.size > 0)
		memcpy(kept, r->from.data, r->from.size);
	c->seeker.from = (struct bytes){kept, r->from.size};
}

/* Lets the call wait for a master. Calls stay in the order in which they came, so that of two
 * streams of a session the newer one counts. */
static void wait_for_master(struct master *m, struct inbound *in, int64_t wait_ns)
{
	const uint32_t locks = in->r->kind == MESSAGE_KEEP_ALIVE ? in->r->keep_alive.held_count : 0;
	struct open_call *c;

	if (m->find_count >= m->config.limits.held) {
		hit_by_request(&m->limit_hits, HIT_CELL_WAITING_CALLS, m->config.limits.held,
			       in->r);
		reply_error(m, in->call, in->r->kind, ERROR_RESOURCE_EXHAUSTED, NULL);
		return;
	}
	/* The client looks for the master again, as it would have done a moment earlier. */
	if (locks > LOCKS_ALWAYS && m->early_locks + locks > MASTER_EARLY_LOCKS_MAX) {
		hit_by_request(&m->limit_hits, HIT_EARLY_LOCKS, MASTER_EARLY_LOCKS_MAX, in->r);
		not_master(m, in->call, in->r->kind);
		return;
	}
	c = call_hold(m, in, CALL_SEEKING);
	c->seeker.lost = in->r->kind == MESSAGE_FIND_MASTER ? in->r->find_master.lost
							    : (struct epoch){0};
	if (in->r->kind == MESSAGE_KEEP_ALIVE)
		c->seeker.past = client_past_of(in->r);
	copy_caller(c, in->r);
	if (locks > 0) {
		c->seeker.held_count = locks;
		m->early_locks += locks;
		c->seeker.held = mem_dup(in->r->keep_alive.held,
					 c->seeker.held_count * sizeof(*c->seeker.held));
	}
	DL_APPEND2(m->finding, c, prev_held, next_held);
	m->find_count++;
	timers_set(&m->find_timers, &c->timer, in->at->now_ns + wait_ns);
}

/* Records that this replica sends the caller to another one. */
static void referral_note(struct master *m, const struct inbound *in)
{
	if (!m->serving && answer_known(m))
		m->referrals.made_ns = in->at->now_ns;
}

void find_master_request(struct master *m, struct inbound *in)
{
	int64_t wait_ns = in->r->find_master.wait_ns;
	struct reply known;

	if (!cell_matches(m, in) || !caller_admitted(m, in))
		return;
	if (in->r->find_master.lost.n != 0 && answer_known(m) &&
	    in->r->find_master.lost.n == master_epoch(cell_meta(m->cell), m->leader).n)
		m->reachability.searched_ns = in->at->now_ns;
	referral_note(m, in);
	if (wait_ns <= 0 ? answer_known(m)
			 : leader_can_be_named(m, in->r->find_master.lost, in->at->now_ns,
					       in->at->now_ns)) {
		known = known_master(m);
		name_master(m, in->at, in->call, in->r->find_master.lost, &known);
	} else if (wait_ns <= 0) {
		no_master(m, in->call);
	} else {
		wait_for_master(m, in, time_earlier(wait_ns, MASTER_FIND_HOLD_MAX_NS));
	}
}

void find_master_early(struct master *m, struct inbound *in)
{
	if (!caller_named(m, in))
		return;
	referral_note(m, in);
	if (in->r->kind != MESSAGE_KEEP_ALIVE || !replica_equal(m->leader, m->config.self))
		not_master(m, in->call, in->r->kind);
	else if (cell_matches(m, in))
		wait_for_master(m, in, MASTER_EARLY_HOLD_NS);
}

bool find_master_queue(struct master *m, struct inbound *in)
{
	const struct lease *l;

	if (!m->waiting_left || in->r->kind != MESSAGE_KEEP_ALIVE)
		return false;
	/* A queued KeepAlive is answered without being held, and the client then sends the next.
	 * If that one were queued too, a large fleet would keep the queue full forever. */
	l = lease_find(m, in->r->session);
	if (l != NULL && l->got_all_pushes && l->stream.n == in->stream.n)
		return false;
	if (caller_named(m, in) && cell_matches(m, in))
		wait_for_master(m, in, MASTER_EARLY_HOLD_NS);
	return true;
}

/* Handles a call that came too early: serves it, or says which replica is master. */
static void handle_early(struct master *m, const struct moment *at, const struct open_call *c)
{
	struct request r = {.kind = MESSAGE_KEEP_ALIVE,
			    .session = c->session,
			    .principal = c->seeker.principal,
			    .from = c->seeker.from};
	struct inbound in = {.call = c->call,
			     .stream = c->stream,
			     .r = &r,
			     .method = c->method,
			     .at = at,
			     .past = &c->seeker.past,
			     .received_ns = c->received_ns};

	r.keep_alive.immediate = true;
	r.keep_alive.held = c->seeker.held;
	r.keep_alive.held_count = c->seeker.held_count;
	if (m->serving)
		request_serve(m, &in);
	else
		not_master(m, c->call, c->kind);
}

/* Answers the calls that wait, in the order in which they came: news that answers one of them
 * answers all before it. */
void find_master_answer_waiting(struct master *m, const struct moment *at)
{
	uint32_t done = 0;
	struct reply known;

	m->waiting_left = false;
	if (!answer_known(m) || m->finding == NULL)
		return;
	known = known_master(m); /* one for all: the output has no room for one each */
	while (m->finding != NULL) {
		struct open_call *c = m->finding, was = *c;

		if (c->kind == MESSAGE_FIND_MASTER &&
		    !leader_can_be_named(m, c->seeker.lost, c->received_ns, at->now_ns))
			return;
		if (done >= MASTER_BATCH) {
			m->waiting_left = true;
			return;
		}
		done += seeker_cost(c);
		seeker_remove(m, c);
		call_done(m, c);
		if (was.kind == MESSAGE_FIND_MASTER)
			name_master(m, at, was.call, was.seeker.lost, &known);
		else
			handle_early(m, at, &was);
		seeker_release(&was);
	}
}

void find_master_timeout(struct master *m, const struct moment *at)
{
	bool is_known = answer_known(m);
	struct reply known = {0};
	uint32_t done = 0;
	struct timer *t;

	while (done < MASTER_BATCH && (t = timers_expire(&m->find_timers, at->now_ns)) != NULL) {
		struct open_call *c = t->owner, was = *c;

		done += seeker_cost(c);
		seeker_remove(m, c);
		call_done(m, c);
		if (was.kind != MESSAGE_FIND_MASTER) {
			handle_early(m, at, &was);
		} else if (is_known) {
			/* Perhaps only this client does not reach a good master. */
			if (known.kind == 0)
				known = known_master(m);
			name_master(m, at, was.call, was.seeker.lost, &known);
		} else {
			no_master(m, was.call);
		}
		seeker_release(&was);
	}
}

void master_set_leader(struct master *m, const struct moment *at, struct replica_id leader)
{
	m->leader = leader;
	m->leader_heard_ns = at->now_ns;
	find_master_answer_waiting(m, at);
}
