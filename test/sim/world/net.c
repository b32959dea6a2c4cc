/*
 * The network: every ordered pair of hosts is a link that delays, drops, duplicates and reorders
 * messages, and that can be cut in one direction. Messages in flight outlive the process that sent
 * them.
 */
#include "gray/gray.h"
#include "scenario/scenario.h"

#include <string.h>

#define HEADER_BYTES 200
#define THIN_BYTE_NS 800 /* 10 Mbit/s */

/* How many messages in a million are encoded and decoded, to exercise the codec. */
#define CODEC_PPM 10000
/* A connection takes three round trips: TCP, TLS, and the hellos. */
#define CONNECT_WAYS 6

struct paxos_message *sim_message_copy(const struct paxos_message *m)
{
	struct paxos_message *copy = mem_alloc(sizeof(*copy));

	/* Copies only what is used: most messages are short, and there are many. */
	memcpy(copy, m, offsetof(struct paxos_message, seen) + m->seen_count * sizeof(m->seen[0]));
	if (m->value != NULL)
		value_ref(copy->value);
	copy->accepted = NULL;
	if (m->accepted_count > 0) {
		copy->accepted = mem_dup(m->accepted, m->accepted_count * sizeof(*m->accepted));
		for (uint32_t i = 0; i < m->accepted_count; i++)
			if (copy->accepted[i].value != NULL)
				value_ref(copy->accepted[i].value);
	}
	return copy;
}

/* Copies a message by encoding and decoding it as a peer frame. */
static struct paxos_message *message_through_codec(struct world *w, const struct paxos_message *m)
{
	struct paxos_message *copy = NULL;
	struct codec_frame frame;
	struct buffer bytes;
	struct arena arena;

	buffer_init(&bytes, CODEC_FRAME_MAX_BYTES);
	arena_init(&arena, CODEC_FRAME_MAX_BYTES * 4);
	memset(&frame, 0, sizeof(frame));
	if (codec_frame_short_message(&bytes, m) == ERROR_OK &&
	    codec_decode_frame(buffer_view(&bytes), &arena, &frame) == ERROR_OK &&
	    frame.message_count == 1)
		copy = sim_message_copy(&frame.messages[0]);
	else
		sim_fail(w, "a %s does not survive its encoding", paxos_kind_name(m->kind));
	codec_frame_release(&frame);
	arena_release(&arena);
	buffer_release(&bytes);
	return copy;
}

int64_t sim_net_arrival(struct world *w, uint32_t from, uint32_t to)
{
	const struct sim_profile *p = w->options->profile;
	int64_t at_ns = w->now_ns + sim_distance_ns(w, from, to) +
			rng_between(&w->net_rng, 20 * NS_PER_US, p->delay_max_ns);

	if (!w->calm && rng_chance(&w->net_rng, w->net.slow_ppm))
		at_ns += rng_between(&w->net_rng, 0, p->slow_max_ns);
	return at_ns;
}

static void deliver(struct host *from, struct host *to, const struct paxos_message *m,
		    int64_t queued_ns)
{
	struct world *w = from->world;
	struct paxos_message *copy;
	int64_t at_ns;

	copy = rng_chance(&w->net_rng, CODEC_PPM) ? message_through_codec(w, m)
						  : sim_message_copy(m);
	if (copy == NULL)
		return;
	at_ns = sim_net_arrival(w, from->index, to->index) + queued_ns;
	/* A replica discards a part that has overtaken another. A real connection keeps them in
	 * order, and dozens of them in a random order would never be complete. */
	if (w->options->tiny_parts && (m->kind == PAXOS_PROMISE || m->kind == PAXOS_RECALL)) {
		int64_t *latest_ns = &w->net.part_ns[from->index][to->index];

		at_ns = *latest_ns = m->part == 0 ? at_ns : time_later(at_ns, *latest_ns);
	}
	sim_push(w, &(struct sim_event){.at_ns = at_ns,
					.kind = EVENT_MESSAGE,
					.target = to->index,
					.source = from->index,
					.payload = copy});
}

/* The two connections of a link share its bandwidth equally, and each is a queue. */
int64_t sim_net_queue(struct host *from, struct host *to, bool is_bulk, size_t size_bytes,
		      int64_t byte_ns)
{
	const int64_t now_ns = from->world->now_ns;
	int64_t *free_ns = from->world->net.free_ns[from->index][to->index];
	const int64_t begins_ns = time_later(now_ns, free_ns[is_bulk]);
	const int64_t takes_ns = (int64_t)(size_bytes + HEADER_BYTES) * byte_ns;
	const int64_t shared_ns = time_earlier(takes_ns,
					       time_later(free_ns[!is_bulk] - begins_ns, 0));

	free_ns[is_bulk] = begins_ns + takes_ns + shared_ns;
	free_ns[!is_bulk] += shared_ns;
	return free_ns[is_bulk] - now_ns;
}

/* Returns the delay that a degraded link adds to a message, or -1 if the message is lost. */
static int64_t transmit(struct host *from, struct host *to, bool is_bulk, size_t size_bytes)
{
	if ((from->world->net.thin & (1u << from->index | 1u << to->index)) != 0)
		return sim_net_queue(from, to, is_bulk, size_bytes, THIN_BYTE_NS);
	if (from->world->net.congested.delay_ns > 0)
		return sim_scenario_congestion_ns(from, to);
	return sim_gray_transmit(from, to, is_bulk, size_bytes);
}

void sim_net_send(struct host *from, struct replica_id to_id, const struct paxos_message *m,
		  bool is_long)
{
	struct world *w = from->world;
	struct host *to = sim_host(w, to_id);
	int64_t queued_ns;

	if (!engine_speaks_with(from->engine, to_id))
		return;
	sim_hash(w, (uint64_t)m->kind << 16 | from->index << 8 | to->index, m->slot.n,
		 m->ballot.round);
	sim_trace(w, "r%u -> r%u %s ballot %llu.%u slot %llu chosen %llu", from->id.n, to_id.n,
		  paxos_kind_name(m->kind), (unsigned long long)m->ballot.round,
		  m->ballot.replica.n, (unsigned long long)m->slot.n,
		  (unsigned long long)m->chosen.n);
	if (w->net.cut[from->index][to->index] > 0 || sim_scenario_holds(from, to, m))
		return;
	if (!w->calm && rng_chance(&w->net_rng, w->net.loss_ppm))
		return;
	queued_ns = transmit(from, to, is_long, paxos_message_value_bytes(m));
	if (queued_ns < 0)
		return;
	queued_ns += sim_line_takes_ns(w, from->index, to->index, is_long,
				       paxos_message_value_bytes(m));
	deliver(from, to, m, queued_ns);
	if (!w->calm && rng_chance(&w->net_rng, w->net.duplicate_ppm))
		deliver(from, to, m, queued_ns);
}

static enum error peer_message_encode(const struct engine_peer_message *l, struct buffer *frame)
{
	switch (l->kind) {
	case PEER_GOSSIP:
		return codec_frame_gossip(frame, &l->gossip);
	case PEER_LEARN:
		return codec_frame_learn(frame, &l->learn);
	case PEER_SNAPSHOT_REQUEST:
		return codec_frame_snapshot_request(frame, &l->snapshot_request);
	case PEER_SNAPSHOT:
		return codec_frame_snapshot(frame, &l->snapshot);
	}
	CHECK_UNREACHABLE("a peer message without a kind");
}

void sim_peer_frame_free(struct sim_peer_frame *l)
{
	codec_frame_release(&l->frame);
	arena_release(&l->arena);
	buffer_release(&l->bytes);
	free(l);
}

static struct bytes text_keep(struct sim_peer_frame *l, struct bytes text)
{
	struct bytes copy;

	CHECK(arena_copy(&l->arena, text, &copy));
	return copy;
}

/* Copies a message. Gossip is frequent and always alike, so most of it is copied as it is; all
 * other messages are encoded and decoded. */
static struct sim_peer_frame *peer_frame_new(struct world *w, const struct engine_peer_message *l)
{
	struct sim_peer_frame *copy = mem_zalloc(sizeof(*copy));

	buffer_init(&copy->bytes, CODEC_FRAME_MAX_BYTES);
	arena_init(&copy->arena, CODEC_FRAME_MAX_BYTES * 4);
	if (l->kind == PEER_GOSSIP && !rng_chance(&w->net_rng, CODEC_PPM)) {
		copy->frame.has_gossip = true;
		copy->frame.gossip = l->gossip;
		copy->frame.gossip.trouble = text_keep(copy, l->gossip.trouble);
		copy->frame.gossip.version = text_keep(copy, l->gossip.version);
		copy->frame.gossip.address = text_keep(copy, l->gossip.address);
	} else if (peer_message_encode(l, &copy->bytes) != ERROR_OK ||
		   codec_decode_frame(buffer_view(&copy->bytes), &copy->arena, &copy->frame) !=
			   ERROR_OK) {
		sim_fail(w, "a peer message does not survive its encoding");
	}
	return copy;
}

static size_t peer_message_bytes(const struct engine_peer_message *l)
{
	size_t size_bytes = l->kind == PEER_SNAPSHOT ? l->snapshot.data.size : 0;

	for (uint32_t i = 0; l->kind == PEER_LEARN && i < l->learn.entry_count; i++)
		size_bytes += value_bytes(l->learn.entries[i].value).size;
	return size_bytes;
}

/* Sends a message. Long ones have a connection of their own, which loses nothing until it
 * breaks. */
void sim_net_send_peer_message(struct host *from, const struct engine_peer_message *l)
{
	struct world *w = from->world;
	struct host *to = sim_host(w, l->to);
	int64_t queued_ns;

	if (w->net.cut[from->index][to->index] > 0)
		return;
	if (l->kind == PEER_GOSSIP && !w->calm && rng_chance(&w->net_rng, w->net.loss_ppm))
		return;
	queued_ns = transmit(from, to, l->kind != PEER_GOSSIP, peer_message_bytes(l));
	if (queued_ns < 0)
		return;
	sim_hash(w, from->index << 8 | to->index, l->kind, 0);
	sim_push(w, &(struct sim_event){.at_ns = sim_net_arrival(w, from->index, to->index) +
						 queued_ns,
					.kind = EVENT_PEER_FRAME,
					.target = to->index,
					.source = from->index,
					.payload = peer_frame_new(w, l)});
}

static bool speaks_with(const struct host *a, const struct host *b)
{
	return a->state != HOST_DOWN && engine_speaks_with(a->engine, b->id);
}

static void call_as_stranger(struct host *from, struct host *to)
{
	struct world *w = from->world;

	sim_push(w, &(struct sim_event){.at_ns = w->now_ns +
						 rng_between(&w->net_rng, NS_PER_MS, NS_PER_S),
					.kind = EVENT_STRANGER,
					.target = to->index,
					.source = from->index,
					.process = to->process});
}

/* Connects two hosts. Each of them refuses a host that it does not know as a member. */
static void connect(struct world *w, uint32_t a, uint32_t b)
{
	int64_t at_ns = w->now_ns + CONNECT_WAYS * sim_distance_ns(w, a, b) +
			rng_between(&w->net_rng, NS_PER_MS, 200 * NS_PER_MS);

	if (w->net.cut[a][b] > 0 || w->net.cut[b][a] > 0)
		return;
	if (!speaks_with(&w->hosts[a], &w->hosts[b]) || !speaks_with(&w->hosts[b], &w->hosts[a])) {
		if (speaks_with(&w->hosts[a], &w->hosts[b]) && w->hosts[b].state != HOST_DOWN)
			call_as_stranger(&w->hosts[a], &w->hosts[b]);
		if (speaks_with(&w->hosts[b], &w->hosts[a]) && w->hosts[a].state != HOST_DOWN)
			call_as_stranger(&w->hosts[b], &w->hosts[a]);
		return;
	}
	sim_push(w, &(struct sim_event){.at_ns = at_ns,
					.kind = EVENT_CONNECTED,
					.target = a,
					.source = b,
					.process = w->hosts[a].process});
	sim_push(w, &(struct sim_event){.at_ns = at_ns,
					.kind = EVENT_CONNECTED,
					.target = b,
					.source = a,
					.process = w->hosts[b].process});
}

void sim_net_started(struct host *h)
{
	h->peers = 0;
	for (uint32_t i = 0; i < h->world->host_count; i++) {
		if (i == h->index)
			continue;
		h->peers |= speaks_with(h, &h->world->hosts[i]) ? 1u << i : 0;
		connect(h->world, h->index, i);
	}
}

void sim_net_peers_changed(struct host *h)
{
	uint32_t before = h->peers;

	h->peers = 0;
	for (uint32_t i = 0; i < h->world->host_count; i++) {
		if (i == h->index || !speaks_with(h, &h->world->hosts[i]))
			continue;
		h->peers |= 1u << i;
		if ((before >> i & 1) == 0)
			connect(h->world, h->index, i);
	}
}

/* Handles a caller that this host does not know: it is refused, and calls again as long as it takes
 * this host for a member. */
void sim_net_stranger(struct host *h, struct host *caller)
{
	if (!speaks_with(caller, h) || speaks_with(h, caller))
		return;
	if (h->world->net.cut[caller->index][h->index] == 0)
		engine_peer_found_at(h->engine, sim_host_time(h), caller->id,
				     bytes_of_text("caller:1"));
	if (!speaks_with(h, caller))
		call_as_stranger(caller, h);
	sim_host_drain(h);
}

/* ---- cuts ----------------------------------------------------------------------------------- */

static uint32_t cut_shape(const struct world *w, uint64_t cut)
{
	uint32_t shapes = w->options->profile->cut_shapes;

	return (uint32_t)(cut % 256 % (shapes == 0 ? 6 : shapes));
}

/* Returns whether the cut blocks the link. A cut is a number, from which its links are drawn again
 * when it heals. */
static bool cut_takes(struct world *w, uint64_t cut, uint32_t from, uint32_t to)
{
	uint32_t count = w->host_count;
	uint64_t draw = cut >> 8;
	uint32_t a = (uint32_t)(draw % count), b = (uint32_t)(draw / count % (count - 1));
	uint32_t sides = (uint32_t)(draw % (1u << count));

	if (b >= a)
		b++;
	switch (cut_shape(w, cut)) {
	case 0: /* one link, one way */
		return from == a && to == b;
	case 1: /* one link, both ways */
		return (from == a && to == b) || (from == b && to == a);
	case 2: /* one host receives nothing */
		return to == a;
	case 3: /* nothing arrives from one host */
		return from == a;
	case 4: /* one host alone */
		return from == a || to == a;
	default: /* two sides */
		return (sides >> from & 1) != (sides >> to & 1);
	}
}

static void cut_change(struct world *w, uint64_t cut, bool on)
{
	for (uint32_t from = 0; from < w->host_count; from++) {
		for (uint32_t to = 0; to < w->host_count; to++) {
			if (from == to || !cut_takes(w, cut, from, to))
				continue;
			if (on)
				w->net.cut[from][to]++;
			else if (--w->net.cut[from][to] == 0)
				connect(w, from, to);
		}
	}
}

void sim_net_fault(struct world *w)
{
	uint64_t cut = rng_next(&w->fault_rng);
	int64_t long_ns = rng_chance(&w->fault_rng, 500000) ? 600 * NS_PER_MS : 6 * NS_PER_S;

	sim_trace(w, "cut of shape %u", cut_shape(w, cut));
	w->net.cuts++;
	cut_change(w, cut, true);
	sim_push(w, &(struct sim_event){.at_ns = w->now_ns +
						 rng_between(&w->fault_rng, NS_PER_MS, long_ns),
					.kind = EVENT_HEAL,
					.number = cut});
}

void sim_net_heal(struct world *w, uint64_t cut)
{
	if (w->calm)
		return;
	sim_trace(w, "a cut of shape %u heals", cut_shape(w, cut));
	cut_change(w, cut, false);
}

void sim_net_calm(struct world *w)
{
	memset(w->net.cut, 0, sizeof(w->net.cut));
	w->net.thin = 0;
	w->net.congested = w->net.starved = (struct sim_slowness){0};
	for (uint32_t a = 0; a < w->host_count; a++)
		for (uint32_t b = a + 1; b < w->host_count; b++)
			connect(w, a, b);
}

/* ---- clients' connections ------------------------------------------------------------------- */

void sim_net_to_host(struct world *w, uint32_t target, const struct sim_request *r)
{
	if (!w->calm && rng_chance(&w->net_rng, w->net.loss_ppm))
		return;
	sim_push(w, &(struct sim_event){.at_ns = sim_net_arrival(w, r->client, target),
					.kind = EVENT_REQUEST,
					.target = target,
					.payload = mem_dup(r, sizeof(*r))});
}

void sim_net_to_client(struct world *w, const struct sim_reply *r)
{
	sim_check_answered(w, r->attempt);
	if (!w->calm && rng_chance(&w->net_rng, w->net.loss_ppm))
		return;
	sim_push(w, &(struct sim_event){.at_ns = sim_net_arrival(w, w->clients[r->client].target,
								 r->client),
					.kind = EVENT_REPLY,
					.target = r->client,
					.payload = mem_dup(r, sizeof(*r))});
}
