/*
 * The proposer: puts commands into values and values into slots, and counts acknowledgements.
 *
 * A new mastership first proposes again what phase 1 reported, with no-ops in the holes; commands
 * follow. Accepts leave at once, beside our own write, to as many members as make a majority
 * (fanout.c). Any durable majority chooses, with or without this replica's disk.
 */
#include "paxos_internal.h"

#include <string.h>

/* Each chosen value lowers the peak of open commands by this fraction. */
#define PEAK_DECAY 32

uint64_t proposer_in_flight(const struct paxos *p)
{
	CHECK(p->role == PAXOS_MASTER);
	CHECK(p->master.next.n > p->durable.chosen.n);
	return p->master.next.n - 1 - p->durable.chosen.n;
}

void proposer_drop_queue(struct paxos *p)
{
	while (p->master.queue_head != NULL) {
		struct command *gone = p->master.queue_head;
		p->master.queue_head = gone->next;
		free(gone);
	}
	p->master.queue_end = &p->master.queue_head;
	p->master.queue_count = 0;
	p->master.queue_bytes = 0;
	p->master.queue_weight = 0;
	p->master.busy_values = 0;
	p->master.queue_due_ns = TIME_NEVER;
}

enum error paxos_propose_hinted(struct paxos *p, int64_t now_ns, struct bytes command,
				struct paxos_hints hints)
{
	const int64_t due_ns = hints.may_wait ? now_ns + PAXOS_BATCH_DELAY_NS : now_ns;

	p->now_ns = now_ns;
	if (p->role != PAXOS_MASTER || p->master.leaving)
		return ERROR_NOT_MASTER;
	if (command.size > VALUE_MAX_BYTES - VALUE_FRAME_BYTES)
		return ERROR_TOO_LARGE;
	size_t cost_bytes = command.size + sizeof(struct command);
	if (cost_bytes > PAXOS_QUEUE_MAX_BYTES - p->master.queue_bytes)
		return ERROR_RESOURCE_EXHAUSTED;

	if (p->master.queue_head == NULL)
		p->master.queue_since_ns = now_ns;
	p->master.queue_count++;
	struct command *c = mem_alloc(sizeof(*c) + command.size);
	c->next = NULL;
	c->size_bytes = (uint32_t)command.size;
	c->weight = hints.weight;
	p->master.queue_weight += hints.weight;
	if (command.size > 0)
		memcpy(c->data, command.data, command.size);
	*p->master.queue_end = c;
	p->master.queue_end = &c->next;
	p->master.queue_bytes += cost_bytes;
	CHECK(p->master.queue_bytes <= PAXOS_QUEUE_MAX_BYTES);
	p->master.queue_due_ns = time_earlier(p->master.queue_due_ns, due_ns);
	return ERROR_OK;
}

enum error paxos_propose(struct paxos *p, int64_t now_ns, struct bytes command)
{
	return paxos_propose_hinted(p, now_ns, command, (struct paxos_hints){0});
}

struct flow_path proposer_path(const struct paxos *p, uint32_t member)
{
	return (struct flow_path){
		.round_trip_ns = p->round_trip_ns,
		.write_ns = p->peers[member].write_ns,
		.queue_ns = p->config.lease_ns / 4,
	};
}

/* Selects the connection for an accept, and counts its bytes. An accept without room is sent later
 * if its slot is still open; otherwise the member fetches the slot. */
static enum flow_route proposer_route(struct paxos *p, struct slot slot, const struct value *value,
				      uint32_t member)
{
	struct peer *peer = &p->peers[member];
	struct tail_entry *e = tail_get(p, slot);
	const size_t size_bytes = value_bytes(value).size;
	enum flow_route route = flow_route(&peer->flow, p->round_trip_ns, size_bytes,
					   value_command_count(value));

	/* A member that is this far behind would discard the value. */
	if (route == FLOW_BULK && slot.n > peer->chosen.n + TAIL_WINDOW)
		route = FLOW_FULL;
	if (route != FLOW_FULL)
		flow_sent(&peer->flow, p->now_ns, route, slot, size_bytes);
	if (e != NULL && route == FLOW_FULL)
		e->withheld |= member_bit(member);
	else if (e != NULL)
		e->withheld &= ~member_bit(member);
	return route;
}

struct paxos_message *proposer_send_accept(struct paxos *p, struct slot slot, struct value *value,
					   uint32_t member)
{
	CHECK(slot.n > 0 && value != NULL);
	CHECK(p->master.sent_ns == p->now_ns);

	const enum flow_route route = proposer_route(p, slot, value, member);
	if (route == FLOW_FULL)
		return NULL;

	struct paxos_message *m = send_now(p, member, PAXOS_ACCEPT);
	if (route == FLOW_BULK)
		send_as_bulk(m);
	m->bound = flow_expected(&p->peers[member].flow);
	m->ballot = p->master.ballot;
	m->slot = slot;
	/* A late accept is followed by those of the next slots, so the member need not fetch
	 * them. */
	if (m->chosen.n > slot.n)
		m->chosen = slot;
	lease_ask(p, m);
	m->value = value_ref(value);
	fanout_sent(p, member, slot);
	return m;
}

static void proposer_propose(struct paxos *p, struct slot slot, struct value *value)
{
	CHECK(slot.n == p->master.next.n);
	CHECK(slot.n > p->master.reported_chosen.n && slot.n > p->durable.chosen.n);
	CHECK(slot.n <= p->durable.chosen.n + PAXOS_ALPHA);
	CHECK(ballot_equal(p->durable.promised, p->master.ballot));

	struct bytes payload;
	if (value_is_change(value, &payload))
		p->master.change_slot = slot;
	struct tail_entry *e = tail_put(p, slot, p->master.ballot, value);
	e->own_write = write_row(p, slot, e->ballot, e->value);
	e->sent_ns = p->now_ns;
	p->master.next = slot_next(slot);
	stall_proposed(p, slot);
	lead_mark_sent(p);
	fanout_propose(p, slot, value);
}

size_t paxos_window_bytes(const struct paxos *p)
{
	const int64_t factor = 1 + paxos_quorum_write_ns(p) / OPEN_WRITE_NS;
	const size_t most_bytes = OPEN_MAX_BYTES * (size_t)time_earlier(factor, OPEN_FACTOR_MAX);
	/* A successor recovers the open slots without this replica. The extra room for slow disks
	 * must therefore fit the windows of a quorum of the others. */
	const bool has_successor = membership_voters(&p->history.now) > 2;
	const size_t own_bytes = has_successor ? OPEN_MAX_BYTES : most_bytes;
	int64_t negated[MEMBERS_MAX];

	for (uint32_t i = 0; i < p->places.count; i++)
		negated[i] = -(int64_t)(i == p->self ? own_bytes
						     : flow_window_bytes(&p->peers[i].flow));

	const size_t quorum_bytes =
		(size_t)-membership_quorum_within(p, member_bit(p->places.count) - 1, negated);
	return quorum_bytes < most_bytes ? quorum_bytes : most_bytes;
}

/* Returns the same, without the computation if the smallest window has room for everything. */
static size_t open_limit_bytes(const struct paxos *p)
{
	return p->tail_bytes + p->master.queue_bytes <= FLOW_WINDOW_MIN_BYTES
		       ? FLOW_WINDOW_MIN_BYTES
		       : paxos_window_bytes(p);
}

/* Two batches fit the window, so that one is in transit while the other is written. */
static size_t batch_limit_bytes(size_t open_bytes)
{
	return (open_bytes < OPEN_MAX_BYTES ? open_bytes : OPEN_MAX_BYTES) / 2;
}

/* Makes a value of as many waiting commands as fit a batch; the first one always fits. */
static struct value *proposer_next_value(struct paxos *p)
{
	const size_t batch_bytes = batch_limit_bytes(open_limit_bytes(p));
	struct value_builder builder;
	size_t taken_bytes = 0;
	uint64_t weight = 0;
	uint32_t taken = 0;

	CHECK(p->master.queue_head != NULL);
	p->master.has_proposed = true;
	value_builder_init(&builder);
	while (p->master.queue_head != NULL && taken++ < BATCH_COMMANDS) {
		struct command *c = p->master.queue_head;
		size_t more_bytes = c->size_bytes + VALUE_FRAME_BYTES;

		weight += c->weight;
		if (taken_bytes > 0 &&
		    (taken_bytes + more_bytes > batch_bytes || weight > PAXOS_SLOT_WEIGHT))
			break;
		bool fits = value_builder_add(&builder, (struct bytes){c->data, c->size_bytes});
		CHECK(fits);
		taken_bytes += more_bytes;
		p->master.queue_head = c->next;
		p->master.queue_count--;
		p->master.queue_weight -= c->weight;
		p->master.queue_bytes -= c->size_bytes + sizeof(*c);
		free(c);
	}
	if (p->master.queue_head == NULL) {
		p->master.queue_end = &p->master.queue_head;
		p->master.queue_due_ns = TIME_NEVER;
	}
	struct value *value = value_builder_finish(&builder);
	value_builder_release(&builder);
	return value;
}

/* Proposes the next value that phase 1 reported, in the order of the slots. Returns true if there
 * was one. */
static bool proposer_recover_one(struct paxos *p)
{
	struct slot slot = p->master.next;

	if (slot.n > p->reports.highest.n) {
		reports_release(&p->reports);
		return false;
	}
	const struct report *report = reports_get(&p->reports, slot);
	struct value *value = report != NULL ? value_ref(report->value) : value_noop();
	proposer_propose(p, slot, value);
	value_unref(value);
	return true;
}

/* Tracks the number of open commands, which are queued or under way, whenever a value is chosen.
 * The peak decays slowly, so that the batches shrink with the load. */
static void concurrency_note(struct paxos *p)
{
	struct master *m = &p->master;
	uint32_t open = m->queue_count;

	for (uint64_t n = p->durable.chosen.n + 1; n < m->next.n; n++)
		open += value_command_count(tail_peek(p, (struct slot){n})->value);
	m->open_peak -= (m->open_peak + PEAK_DECAY - 1) / PEAK_DECAY;
	if (open > m->open_peak || open < PAXOS_BUSY_COMMANDS)
		m->open_peak = open;
	if (open < PAXOS_BUSY_COMMANDS)
		m->busy_values = 0;
	else if (m->busy_values < PAXOS_BUSY_VALUES)
		m->busy_values++;
}

/*
 * Returns when the queue may leave, if the window allows it. Behind a value under way the queue
 * waits until it is as large. The answers to that value bring the next commands of many clients
 * within moments, and the first of these alone is not worth a write on every disk.
 *
 * A busy master also waits for half of its concurrent commands. Clients on separate connections
 * return one by one, and would otherwise keep all replicas busy with small values. With half, two
 * groups of clients take turns, so no client waits for a whole commit of the others.
 */
static int64_t queue_ready_ns(const struct paxos *p)
{
	const struct master *m = &p->master;
	const struct tail_entry *last = tail_peek(p, (struct slot){m->next.n - 1});

	if (m->busy_values == PAXOS_BUSY_VALUES && m->queue_count < m->open_peak / 2 &&
	    p->round_trip_ns < PAXOS_DISTANT_NS)
		return m->queue_since_ns + PAXOS_BUSY_DELAY_NS;
	if (m->next.n - 1 == p->durable.chosen.n || last == NULL ||
	    m->queue_count >= value_command_count(last->value))
		return m->queue_due_ns;
	return m->queue_since_ns + PAXOS_BATCH_DELAY_NS;
}

/* Returns when a value may leave although the window is full. Among distant replicas a command
 * would otherwise wait for up to a round trip before its own one begins. */
static int64_t window_opens_ns(const struct paxos *p)
{
	const struct tail_entry *last = tail_peek(p, (struct slot){p->master.next.n - 1});

	if (last == NULL || p->round_trip_ns < PAXOS_DISTANT_NS)
		return TIME_NEVER;
	return last->sent_ns + p->round_trip_ns / PAXOS_DISTANT_WINDOW;
}

/* Returns whether commands wait for others to share their value. A full batch waits only for
 * room in the window. */
static bool queue_waits_for_more(const struct paxos *p, uint64_t in_flight)
{
	const size_t limit_bytes = open_limit_bytes(p);

	/* A new master serves only after its first command, so that command shares the disk writes
	 * of the recovered values. */
	if (in_flight > 0 && !p->master.has_proposed && p->master.queue_bytes <= FLOW_PACKET_BYTES)
		return false;
	if (in_flight > 0 && p->tail_bytes + p->master.queue_head->size_bytes > limit_bytes)
		return true;
	if (p->master.queue_bytes >= batch_limit_bytes(limit_bytes) ||
	    p->master.queue_count >= BATCH_COMMANDS || p->master.queue_weight >= PAXOS_SLOT_WEIGHT)
		return false;
	return p->now_ns < (in_flight >= PAXOS_WINDOW ? window_opens_ns(p) : queue_ready_ns(p));
}

int64_t proposer_due_ns(const struct paxos *p)
{
	if (p->master.queue_head == NULL)
		return TIME_NEVER;

	int64_t ready_ns = queue_ready_ns(p);
	if (ready_ns <= p->now_ns && proposer_in_flight(p) >= PAXOS_WINDOW)
		ready_ns = window_opens_ns(p);
	/* If the queue is ready already, it waits for an event, not for a time. */
	return ready_ns > p->now_ns ? ready_ns : TIME_NEVER;
}

/* Fills a slot before one at which a change of members comes into force, with commands if there are
 * some. All members get it at once. */
static void proposer_fill(struct paxos *p)
{
	struct value *value = p->master.queue_head != NULL ? proposer_next_value(p) : value_noop();

	proposer_propose(p, p->master.next, value);
	value_unref(value);
	fanout_send_all(p);
}

static void proposer_propose_change(struct paxos *p)
{
	proposer_propose(p, p->master.next, p->master.change);
	value_unref(p->master.change);
	p->master.change = NULL;
	fanout_send_all(p);
}

void proposer_pump(struct paxos *p)
{
	while (p->role == PAXOS_MASTER && !p->master.leaving && write_room(p)) {
		uint64_t in_flight = proposer_in_flight(p);

		if (in_flight >= PAXOS_ALPHA || p->master.next.n >= membership_border(p).n)
			break;
		if (p->reports.highest.n != 0) {
			(void)proposer_recover_one(p);
			continue;
		}
		if (p->master.change != NULL) {
			proposer_propose_change(p);
			continue;
		}
		if (p->master.next.n < history_border(&p->history).n && p->history.next.count > 0) {
			proposer_fill(p);
			continue;
		}
		if (p->master.queue_head == NULL || queue_waits_for_more(p, in_flight))
			break;
		struct value *value = proposer_next_value(p);
		proposer_propose(p, p->master.next, value);
		value_unref(value);
	}
}

void proposer_advance(struct paxos *p)
{
	CHECK(p->role == PAXOS_MASTER);
	for (;;) {
		struct slot slot = slot_next(p->durable.chosen);
		const struct tail_entry *e = tail_peek(p, slot);

		if (slot.n >= p->master.next.n)
			break;
		CHECK(e != NULL && ballot_equal(e->ballot, p->master.ballot));
		if (!membership_quorum(p, e->acks))
			break;
		concurrency_note(p);
		learner_choose_next(p);
	}
	lead_progress(p);
	if (p->role == PAXOS_MASTER && p->master.voters_version != p->voters_version)
		lead_cross_border(p);
}

static void proposer_acknowledge(struct paxos *p, struct slot slot, uint32_t member)
{
	struct tail_entry *e = tail_get(p, slot);

	CHECK(slot.n < p->master.next.n);
	if (e == NULL)
		return; /* already chosen */
	CHECK(ballot_equal(e->ballot, p->master.ballot));
	e->acks |= member_bit(member);
}

/* Frees the room of an accept in the member's window, and sends the open slots that lacked it. */
static void proposer_refill(struct paxos *p, uint32_t member, const struct paxos_message *m)
{
	const struct flow_path path = proposer_path(p, member);

	flow_accepted(&p->peers[member].flow, &path, p->now_ns, m->slot, (int64_t)m->sequence);
	for (uint64_t n = p->durable.chosen.n + 1; n < p->master.next.n && !p->master.leaving;
	     n++) {
		const struct tail_entry *e = tail_peek(p, (struct slot){n});

		if (e == NULL || (e->withheld & ~e->acks & member_bit(member)) == 0)
			continue;
		lead_mark_sent(p);
		if (proposer_send_accept(p, e->slot, e->value, member) == NULL)
			break;
	}
}

void proposer_on_accepted(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	if (p->role != PAXOS_MASTER || !ballot_equal(m->ballot, p->master.ballot))
		return;
	if (m->slot.n == 0 || m->slot.n >= p->master.next.n) {
		output_note_minor(p,
				  "replica %u accepts slot %llu, which was never proposed; ignored",
				  (unsigned)member_id(p, from).n, (unsigned long long)m->slot.n);
		return;
	}
	p->peers[from].refused_since_ns = TIME_NEVER;
	if (lease_acknowledged(p, from, m))
		fanout_accepted(p, from, m->slot, (int64_t)m->sequence);
	seen_accepted(p, from, m->ballot, m->slot);
	proposer_acknowledge(p, m->slot, from);
	if (p->peers[from].flow.count > 0)
		proposer_refill(p, from, m);
	proposer_advance(p);
}

/* Counts our own disk. It is one acceptor like the others: it counts when it has written. */
void proposer_own_durable(struct paxos *p)
{
	CHECK(p->role == PAXOS_MASTER);
	for (uint64_t n = p->durable.chosen.n + 1; n < p->master.next.n; n++) {
		struct tail_entry *e = tail_get(p, (struct slot){n});

		CHECK(e != NULL);
		if (e->own_write > p->persisted)
			continue;
		if ((e->acks & member_bit(p->self)) == 0)
			seen_accepted(p, p->self, e->ballot, e->slot);
		e->acks |= member_bit(p->self);
	}
	proposer_advance(p);
}

void proposer_learned(struct paxos *p)
{
	CHECK(p->role == PAXOS_MASTER);
	if (p->durable.chosen.n >= p->master.next.n) {
		/* If these slots were chosen in an older ballot, phase 1 reported them; otherwise a
		 * newer master exists. */
		if (p->durable.chosen.n > p->reports.highest.n) {
			lead_step_down(p, "a peer knows slots as chosen that were never "
					  "proposed here; a newer master exists");
			return;
		}
		fanout_send_all(p);
		p->master.next = slot_next(p->durable.chosen);
	}
	proposer_advance(p);
}
