/* Messages of peers beside those of paxos, and the log for peers that are behind. */
#include "engine_internal.h"

#include <string.h>

#include "base/address.h"
#include "wire/path.h"

/* Longest silence of a peer that still counts as alive. */
#define ALIVE_WITHIN_NS (1500 * NS_PER_MS)

struct engine_peer *engine_peer(struct engine *e, struct replica_id id)
{
	for (uint32_t i = 0; i < e->peer_count; i++) {
		if (replica_equal(e->peers[i].replica, id))
			return &e->peers[i];
	}
	return NULL;
}

bool engine_peer_is_alive(const struct engine_peer *p, int64_t now_ns)
{
	return p->connected && p->heard_ns != 0 && now_ns - p->heard_ns < ALIVE_WITHIN_NS;
}

bool engine_peer_is_absent(const struct engine *e, const struct engine_peer *p, int64_t now_ns)
{
	return !p->connected || now_ns - p->heard_ns > 2 * GOSSIP_EVERY_NS + e->round_trip_ns;
}

static void presence_update(struct engine *e, const struct engine_peer *p, int64_t now_ns)
{
	const uint32_t state = p->gossip.state;
	const bool votes = state == WIRE_REPLICA_FOLLOWER || state == WIRE_REPLICA_CANDIDATE ||
			   state == WIRE_REPLICA_MASTER;

	if (engine_peer_is_absent(e, p, now_ns))
		paxos_set_presence(e->paxos, p->replica, PAXOS_ABSENT);
	else
		paxos_set_presence(e->paxos, p->replica, votes ? PAXOS_ACTIVE : PAXOS_PASSIVE);
}

struct bytes engine_address(const struct engine *e, const struct engine_member *m)
{
	const char *told = NULL;

	if (replica_equal(m->replica, e->config.self))
		told = e->config.advertise;
	for (uint32_t i = 0; i < e->peer_count; i++) {
		if (replica_equal(e->peers[i].replica, m->replica) &&
		    e->peers[i].address[0] != '\0')
			told = e->peers[i].address;
	}
	return bytes_of_text(told != NULL ? told : m->address);
}

bool engine_speaks_with(const struct engine *e, struct replica_id replica)
{
	for (uint32_t i = 0; i < e->peer_count; i++) {
		if (replica_equal(e->peers[i].replica, replica))
			return true;
	}
	return false;
}

uint32_t engine_servers(const struct engine *e, struct master_server ret_servers[MEMBERS_MAX])
{
	for (uint32_t i = 0; i < e->member_list.count; i++)
		ret_servers[i] = (struct master_server){
			.replica = e->member_list.members[i].replica,
			.address = engine_address(e, &e->member_list.members[i]),
		};
	return e->member_list.count;
}

static bool is_peer(const struct engine *e, const struct paxos_membership *m,
		    struct replica_id replica)
{
	for (uint32_t i = 0; i < m->count; i++) {
		if (replica_equal(m->members[i].replica, replica))
			return !replica_equal(replica, e->config.self);
	}
	return false;
}

/* An ID that returns to the member list belongs to another machine. */
static void membership_note(const struct engine *e, struct engine_peer *p)
{
	const bool is_member = member_list_find(&e->member_list, p->replica) != NULL;

	if (p->has_left && is_member)
		p->address[0] = p->version[0] = p->trouble[0] = '\0';
	p->has_left = !is_member;
}

/* Updates the list of peers. A replica that left stays in it, to be told that it left, and to help
 * others that are behind, until a new replica needs its place. */
void engine_peers_update(struct engine *e)
{
	const struct paxos_history *h = &e->member_list.history;

	for (uint32_t i = 0; i < e->peer_count;) {
		struct replica_id replica = e->peers[i].replica;

		if (is_peer(e, &h->now, replica) || is_peer(e, &h->next, replica) ||
		    (h->next.count == 0 && is_peer(e, &h->before, replica))) {
			membership_note(e, &e->peers[i]);
			e->peers[i++].found_at[0] = '\0';
			continue;
		}
		snapshot_peer_lost(e, replica);
		e->peers[i] = e->peers[--e->peer_count];
	}
	for (uint32_t i = 0; i < e->member_list.count; i++) {
		struct replica_id replica = e->member_list.members[i].replica;

		if (replica_equal(replica, e->config.self) || engine_peer(e, replica) != NULL)
			continue;
		if (e->peer_count == MEMBERS_MAX)
			continue;
		e->peers[e->peer_count++] = (struct engine_peer){.replica = replica};
	}
}

/* Returns whether there is a master that this replica is connected to. */
static bool follows(struct engine *e, int64_t now_ns)
{
	struct replica_id master = paxos_leader(e->paxos, now_ns);
	const struct engine_peer *p = engine_peer(e, master);

	return replica_equal(master, e->config.self) || (p != NULL && p->connected);
}

void engine_peer_found_at(struct engine *e, struct engine_time at, struct replica_id who,
			  struct bytes peer_address)
{
	struct engine_peer *p = engine_peer(e, who);
	struct address a;

	if (who.n == 0 || who.n > REPLICA_ID_MAX || replica_equal(who, e->config.self) ||
	    (p != NULL && p->connected) || follows(e, at.now_ns) ||
	    address_parse(peer_address, &a) != NULL)
		return;
	if (p == NULL) {
		if (e->peer_count == MEMBERS_MAX)
			return;
		p = &e->peers[e->peer_count++];
		*p = (struct engine_peer){.replica = who};
	}
	engine_keep_text(p->found_at, sizeof(p->found_at), peer_address);
	e->peers_changed = true;
}

uint32_t engine_peers(const struct engine *e, struct engine_member ret_peers[MEMBERS_MAX])
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < e->peer_count; i++) {
		const struct engine_peer *p = &e->peers[i];
		const struct engine_member *known = member_list_find(&e->member_list, p->replica);
		struct engine_member m = {.replica = p->replica};

		if (known != NULL)
			m = *known;
		if (p->found_at[0] != '\0')
			m.peer_address = p->found_at;
		if (m.peer_address != NULL)
			ret_peers[count++] = m;
	}
	return count;
}

/* Returns how much longer than usual a client's answer may take. A master that is starved of CPU
 * time must not take its own delay for the silence of its clients. */
static int64_t answer_delay_ns(const struct engine *e)
{
	return e->round_trip_ns + paxos_lease_ns(e->paxos) - e->config.lease_ns;
}

/* Handles a replica's news about clients that ask it for the master. If this master hears no client
 * any more, it yields to that replica. */
static void clients_news_heard(struct engine *e, struct engine_time at, struct replica_id replica,
			       const struct codec_gossip *g)
{
	const struct referral_news news = {g->referred, g->moves, g->moves_left_ns};
	const struct engine_member *m = member_list_find(&e->member_list, replica);
	const bool may_lead = m != NULL && m->voting && g->state == WIRE_REPLICA_FOLLOWER;
	struct moment moment = engine_moment(e, at);
	bool yields = false;

	master_referral_news_heard(e->master, at.now_ns, &news);
	if (e->epoch.n == 0)
		return;
	if (g->master_sought)
		yields = master_is_unreachable(e->master, &moment, answer_delay_ns(e));
	else if (news.referred && may_lead)
		yields = master_misses_referred(e->master, &moment, answer_delay_ns(e));
	if (!yields)
		return;
	engine_note(e, ENGINE_WARNING,
		    "no client reaches this replica any more, and clients look for the master at "
		    "replica %u: it is to lead",
		    replica.n);
	e->epoch.n = 0;
	master_end(e->master, &moment);
	e->yields_to = replica;
}

/* Lets the timeouts follow the farthest peer. One that is silent counts too: it may come back. */
static void round_trip_update(struct engine *e)
{
	int64_t longest_ns = 0;

	for (uint32_t i = 0; i < e->peer_count; i++) {
		int64_t round_trip_ns = distance_round_trip_ns(&e->peers[i].distance);

		if (longest_ns < round_trip_ns)
			longest_ns = round_trip_ns;
	}
	e->round_trip_ns = time_earlier(longest_ns, paxos_lease_ns(e->paxos));
	paxos_set_round_trip(e->paxos, e->round_trip_ns);
}

/* Takes the time of day from the gossip of a peer. An absurd one counts as not told. */
static void wall_clock_heard(struct engine *e, int64_t now_ns, struct engine_peer *p)
{
	int64_t offsets_ms[MEMBERS_MAX];
	uint32_t count = 0;

	if (p->gossip.wall_unix_ms < 0 || p->gossip.wall_unix_ms > INT64_MAX / NS_PER_MS)
		p->gossip.wall_unix_ms = 0;
	p->wall_offset_ms = wall_clock_offset_ms(now_ns, p->gossip.wall_unix_ms);
	for (uint32_t i = 0; i < e->peer_count; i++) {
		if (e->peers[i].gossip.wall_unix_ms != 0)
			offsets_ms[count++] = e->peers[i].wall_offset_ms;
	}
	wall_clock_set(&e->wall_clock, offsets_ms, count);
}

static void gossip_heard(struct engine *e, struct engine_time at, struct engine_peer *p,
			 const struct codec_gossip *g)
{
	const struct engine_member *m = member_list_find(&e->member_list, p->replica);
	struct address a;

	consistency_compare_history(e, at.now_ns, p, &g->position);
	paxos_peer_knows(e->paxos, at.now_ns, p->replica, (struct slot){g->chosen});
	p->gossip = *g;
	p->told = true;
	presence_update(e, p, at.now_ns);
	paxos_set_peer_write(e->paxos, p->replica, g->write_ns, g->quorum_write_ns);
	placement_heard(e, p, at.now_ns);
	distance_heard(&p->distance, e->started_ns, at.now_ns, g);
	round_trip_update(e);
	wall_clock_heard(e, at.now_ns, p);
	epoch_clock_heard(e, at, p);
	health_heard(p);
	capacity_update(e, at.now_ns);
	consistency_heard(p, g);
	consistency_check(e, at.now_ns);
	p->gossip.trouble = p->gossip.version = p->gossip.address = BYTES_NONE;
	engine_keep_text(p->trouble, sizeof(p->trouble), g->trouble);
	engine_keep_text(p->version, sizeof(p->version), g->version);
	engine_keep_text(p->address, sizeof(p->address),
			 address_parse(g->address, &a) == NULL ? g->address : BYTES_NONE);
	if (m != NULL && e->master != NULL)
		master_server_moved(e->master, p->replica, engine_address(e, m));
	if (m != NULL && g->contradiction != 0)
		paxos_contradicted(e->paxos, at.now_ns, p->replica, g->incarnation,
				   (struct slot){g->contradiction});
	if (e->master != NULL)
		clients_news_heard(e, at, p->replica, g);
}

void engine_peer_frame(struct engine *e, struct engine_time at, struct replica_id from,
		       const struct codec_frame *frame)
{
	struct engine_peer *p = engine_peer(e, from);

	if (p == NULL)
		return;
	if (!engine_peer_is_alive(p, at.now_ns))
		p->returned_ns = at.now_ns;
	p->heard_ns = at.now_ns;
	for (uint32_t i = 0; i < frame->message_count; i++) {
		const struct paxos_message *m = &frame->messages[i];

		if (m->kind == PAXOS_PREPARE)
			paxos_set_wall_clock(e->paxos, epoch_clock_read(e, at));
		if (m->kind == PAXOS_HEARTBEAT)
			paxos_set_declines(e->paxos, transfer_is_declined(e, at.now_ns));
		if (m->kind == PAXOS_PROMISE)
			p->wall_unix_ms = m->wall_unix_ms;
		paxos_step(e->paxos, at.now_ns, from, m);
	}
	if (frame->has_learn)
		paxos_learned(e->paxos, at.now_ns, from, frame->learn.entries,
			      frame->learn.entry_count, frame->learn.chosen, frame->learn.trimmed);
	if (frame->has_snapshot_request)
		snapshot_asked(e, at.now_ns, p, &frame->snapshot_request);
	if (frame->has_snapshot)
		snapshot_piece(e, at.now_ns, from, &frame->snapshot);
	if (frame->has_gossip)
		gossip_heard(e, at, p, &frame->gossip);
}

void engine_peer_connected(struct engine *e, struct engine_time at, struct replica_id peer)
{
	struct engine_peer *p = engine_peer(e, peer);

	if (p == NULL)
		return;
	p->connected = true;
	p->gone = false;
	/* The peer may have come back as another version, or with another state. */
	p->told = false;
	p->distance.their_sent_ns = 0;
	memset(&p->checkpoints, 0, sizeof(p->checkpoints));
	engine_observe_lease_expiry(e, at);
	paxos_peer_connected(e->paxos, at.now_ns, peer);
	snapshot_peer_connected(e, at.now_ns, peer);
	e->gossip_at_ns = at.now_ns;
}

void engine_peer_lost(struct engine *e, struct replica_id peer)
{
	struct engine_peer *p = engine_peer(e, peer);

	if (p == NULL)
		return;
	p->connected = false;
	paxos_set_presence(e->paxos, peer, PAXOS_ABSENT);
	snapshot_peer_lost(e, peer);
}

static void clients_news_tell(const struct master *m, int64_t now_ns, struct codec_gossip *g)
{
	const struct referral_news news = master_referral_news(m, now_ns);

	g->master_sought = master_clients_search_it(m, now_ns);
	g->referred = news.referred;
	g->moves = news.moves;
	g->moves_left_ns = news.moves_left_ns;
}

void engine_gossip(struct engine *e, struct engine_time at)
{
	const char *notice = engine_notice(e);
	const enum paxos_trouble_kind standing = paxos_trouble_kind(e->paxos);
	struct codec_gossip g = {
		.revision = cell_meta(e->cell)->revision.n,
		.chosen = paxos_chosen(e->paxos).n,
		.state = engine_state(e),
		.version = bytes_of_text(e->config.version),
		.format = ENGINE_FORMAT,
		.write_ns = paxos_write_ns(e->paxos, at.now_ns),
		.quorum_write_ns = paxos_quorum_write_ns(e->paxos),
		.health = health_own(e, at.now_ns),
		.resources = e->resources,
		.unheard = quorum_view_unheard(e, at.now_ns),
		.wall_unix_ms = at.wall_unix_ms,
	};

	consistency_tell(e, &g);
	placement_tell(e, at.now_ns, &g);
	epoch_clock_tell(e, at, &g);
	if (paxos_found_contradiction(e->paxos)) {
		g.contradiction = paxos_contradiction(e->paxos).n;
		g.incarnation = engine_incarnation(e);
	}
	if (e->master != NULL)
		clients_news_tell(e->master, at.now_ns, &g);
	if (notice != NULL)
		g.trouble = bytes_of_text(notice);
	/* The ID of a former member may belong to another machine by now. */
	if (e->config.advertise != NULL && standing != PAXOS_REMOVED && standing != PAXOS_REPLACED)
		g.address = bytes_of_text(e->config.advertise);
	for (uint32_t i = 0; i < e->peer_count; i++) {
		presence_update(e, &e->peers[i], at.now_ns);
		if (!e->peers[i].connected)
			continue;
		distance_tell(&e->peers[i].distance, at.now_ns, &g);
		horizon_tell(e, &e->peers[i], at.now_ns, &g);
		stop_wait_tell(e, &e->peers[i], at.now_ns, &g);
		engine_peer_message(e, e->peers[i].replica, PEER_GOSSIP)->gossip = g;
	}
}

/* ---- serving the log ------------------------------------------------------------------------ */

/* Returns the last slot of one answer: a frame holds only so many, however small their values
 * are. */
static struct slot serve_through(const struct paxos_serve *serve)
{
	uint64_t most = serve->from.n + CODEC_FRAME_ACCEPTED_MAX - 1;

	return (struct slot){serve->through.n < most ? serve->through.n : most};
}

void engine_serve_log(struct engine *e, const struct paxos_serve *serve)
{
	struct engine_peer *p = engine_peer(e, serve->to);

	/* One read at a time for each peer: it asks again if this request was dropped. */
	if (p == NULL || p->reading)
		return;
	p->reading = true;
	engine_job(e, &(struct engine_job){
			      .kind = JOB_READ_LOG,
			      .peer = p->replica,
			      .from = serve->from,
			      .through = serve_through(serve),
			      .size_bytes = serve->size_bytes,
		      });
}

void engine_log_read(struct engine *e, struct engine_time at, struct replica_id peer,
		     enum error error, struct paxos_accepted *entries, uint32_t count)
{
	struct engine_peer *p = engine_peer(e, peer);

	(void)at;
	if (p == NULL)
		return; /* the peer left meanwhile */
	p->reading = false;
	if (error != ERROR_OK) {
		engine_note(e, ENGINE_ERROR, "cannot read the log for replica %u: %s", peer.n,
			    error_text(error));
		return;
	}
	engine_peer_message(e, peer, PEER_LEARN)->learn = (struct codec_learn){
		.entry_count = count,
		.entries = entries,
		.chosen = paxos_chosen(e->paxos),
		.trimmed = paxos_durable(e->paxos)->trimmed,
	};
}
