/*
 * Gathers what the host must do.
 *
 * All that one turn of the host's loop must make durable is one write. An answer that says that
 * something is durable is held back here until its write is. Nothing else decides when it leaves,
 * so I2 is kept in one place.
 */
#include "paxos_internal.h"

#include <stdarg.h>
#include <stdio.h>

/* Largest number of messages, rows or chosen slots with which the arrays of an output are used
 * again. */
#define OUTPUT_KEPT 32

struct output_buffer *output_current(struct paxos *p)
{
	return &p->outputs[p->filling];
}

void output_buffer_release(struct output_buffer *g)
{
	for (uint32_t i = 0; i < g->message_count; i++)
		paxos_message_release(&g->messages[i].message);
	free(g->messages);
	for (uint32_t i = 0; i < g->write.accepted_count; i++)
		value_unref(g->write.accepted[i].value);
	free(g->write.accepted);
	for (uint32_t i = 0; i < g->chosen_count; i++)
		value_unref(g->chosen[i].value);
	free(g->chosen);
	*g = (struct output_buffer){0};
}

/* Empties an output for the next use: arrays of the usual size stay. */
static void output_buffer_clear(struct output_buffer *g)
{
	if (g->message_capacity > OUTPUT_KEPT || g->chosen_capacity > OUTPUT_KEPT ||
	    g->row_capacity > OUTPUT_KEPT) {
		output_buffer_release(g);
		return;
	}
	for (uint32_t i = 0; i < g->message_count; i++)
		paxos_message_release(&g->messages[i].message);
	for (uint32_t i = 0; i < g->chosen_count; i++)
		value_unref(g->chosen[i].value);
	for (uint32_t i = 0; i < g->write.accepted_count; i++)
		value_unref(g->write.accepted[i].value);
	g->view = (struct paxos_output){0};
	g->message_count = g->chosen_count = g->write.accepted_count = 0;
	g->write.promise_changed = g->write.unsure = g->write_open = false;
	g->note[0] = '\0';
}

static struct paxos_message message_begin(const struct paxos *p, enum paxos_kind kind)
{
	return (struct paxos_message){
		.kind = kind,
		.incarnation = p->config.incarnation,
		.chosen = p->durable.chosen,
	};
}

static struct paxos_envelope *output_add_message(struct output_buffer *g)
{
	GROW(g->messages, g->message_count, g->message_capacity);
	return &g->messages[g->message_count++];
}

/* Adds a message. The caller may fill it in until the next one is sent. */
struct paxos_message *send_now(struct paxos *p, uint32_t member, enum paxos_kind kind)
{
	CHECK(member != p->self);
	CHECK(!p->storage_failed);

	struct paxos_envelope *envelope = output_add_message(output_current(p));
	envelope->to = member_id(p, member);
	envelope->is_bulk = false;
	envelope->message = message_begin(p, kind);
	return &envelope->message;
}

struct paxos_message *send_after(struct paxos *p, uint64_t number, uint32_t member,
				 enum paxos_kind kind)
{
	CHECK(number <= p->sealed + 1);
	if (number <= p->persisted)
		return send_now(p, member, kind);

	CHECK(member != p->self);
	if (p->held_count == HELD_MAX) {
		/* The oldest answer counts as lost on the way: the replica that waits for it asks
		 * again. */
		paxos_message_release(&p->held[0].envelope.message);
		p->held_count--;
		for (uint32_t i = 0; i < p->held_count; i++)
			p->held[i] = p->held[i + 1];
	}
	GROW(p->held, p->held_count, p->held_capacity);
	struct held *held = &p->held[p->held_count++];
	held->number = number;
	held->envelope.to = member_id(p, member);
	held->envelope.is_bulk = false;
	held->envelope.message = message_begin(p, kind);
	return &held->envelope.message;
}

void send_as_bulk(struct paxos_message *m)
{
	struct paxos_envelope *envelope = (void *)((char *)m -
						   offsetof(struct paxos_envelope, message));

	envelope->is_bulk = true;
}

/* Moves messages whose write is durable to the output, in their order. */
void output_release_held(struct paxos *p)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < p->held_count; i++) {
		if (p->held[i].number > p->persisted) {
			p->held[kept++] = p->held[i];
			continue;
		}
		*output_add_message(output_current(p)) = p->held[i].envelope;
	}
	p->held_count = kept;
}

/* Drops what waits for a write, since the store failed: that write will never be durable. */
void output_drop_unwritten(struct paxos *p)
{
	struct output_buffer *g = output_current(p);

	for (uint32_t i = 0; i < p->held_count; i++)
		paxos_message_release(&p->held[i].envelope.message);
	p->held_count = 0;
	for (uint32_t i = 0; i < g->write.accepted_count; i++)
		value_unref(g->write.accepted[i].value);
	free(g->write.accepted);
	g->write = (struct paxos_write){0};
	g->row_capacity = 0;
	g->write_open = false;
}

uint64_t write_touch(struct paxos *p)
{
	CHECK(!p->storage_failed);
	output_current(p)->write_open = true;
	return p->sealed + 1;
}

uint64_t write_row(struct paxos *p, struct slot slot, struct ballot ballot, struct value *value)
{
	struct output_buffer *g = output_current(p);
	uint64_t number = write_touch(p);

	GROW(g->write.accepted, g->write.accepted_count, g->row_capacity);
	g->write.accepted[g->write.accepted_count++] = (struct paxos_accepted){
		.slot = slot,
		.ballot = ballot,
		.value = value_ref(value),
	};
	return number;
}

uint64_t write_promise(struct paxos *p)
{
	uint64_t number = write_touch(p);

	output_current(p)->write.promise_changed = true;
	p->promise_write = number;
	return number;
}

void write_unsure(struct paxos *p)
{
	(void)write_touch(p);
	output_current(p)->write.unsure = true;
}

bool write_room(const struct paxos *p)
{
	/* One write may be open, and a few may come from calls that cannot be refused. */
	return p->sealed - p->persisted < WRITES_MAX - 8;
}

int64_t write_oldest_ns(const struct paxos *p)
{
	if (p->sealed == p->persisted)
		return TIME_NEVER;
	return p->issued[(p->persisted + 1) % WRITES_MAX].issued_ns;
}

static void write_seal(struct paxos *p, struct output_buffer *g)
{
	if (!g->write_open)
		return;
	CHECK(p->sealed - p->persisted < WRITES_MAX);
	p->sealed++;
	g->write.number = p->sealed;
	g->write.durable = p->durable;
	p->issued[p->sealed % WRITES_MAX] = (struct issued){p->now_ns, p->durable.chosen};
	p->written_ns = p->now_ns;
}

/* Hands a chosen value to the host. Takes over the reference to `value`. */
void output_choose(struct paxos *p, struct slot slot, struct ballot ballot, struct value *value)
{
	struct output_buffer *g = output_current(p);

	CHECK(slot.n == p->durable.chosen.n + 1);
	GROW(g->chosen, g->chosen_count, g->chosen_capacity);
	g->chosen[g->chosen_count++] = (struct paxos_accepted){slot, ballot, value};
	p->durable.chosen = slot;
	value_unref(p->newest.value);
	p->newest = (struct paxos_accepted){slot, ballot, value_ref(value)};
	stall_chosen(p, value);
	membership_chosen(p, slot, value);
}

void output_serve(struct paxos *p, struct paxos_serve serve)
{
	struct paxos_output *view = &output_current(p)->view;
	uint32_t i = 0;

	while (i < view->serve_count && !replica_equal(view->serve_log[i].to, serve.to))
		i++;
	CHECK(i < MEMBERS_MAX);
	CHECK(serve.from.n <= p->persisted_chosen.n);
	if (serve.through.n > p->persisted_chosen.n)
		serve.through = p->persisted_chosen;
	view->serve_log[i] = serve;
	if (i == view->serve_count)
		view->serve_count++;
}

void output_note(struct paxos *p, const char *format, ...)
{
	va_list arguments;
	struct output_buffer *g = output_current(p);

	va_start(arguments, format);
	(void)vsnprintf(g->note, sizeof(g->note), format, arguments);
	va_end(arguments);
}

void output_note_minor(struct paxos *p, const char *format, ...)
{
	va_list arguments;
	struct output_buffer *g = output_current(p);

	if (g->note[0] != '\0')
		return;
	va_start(arguments, format);
	(void)vsnprintf(g->note, sizeof(g->note), format, arguments);
	va_end(arguments);
}

const struct paxos_output *paxos_output(struct paxos *p)
{
	/* Commands of one turn of the loop go together, so values are made only here. */
	proposer_pump(p);
	if (p->role == PAXOS_MASTER && p->now_ns >= fanout_due_ns(p))
		fanout_send_all(p);

	struct output_buffer *full = output_current(p);
	write_seal(p, full);
	full->view.write_count = full->write_open ? 1 : 0;
	full->view.writes = &full->write;
	full->view.message_count = full->message_count;
	full->view.messages = full->messages;
	full->view.chosen_count = full->chosen_count;
	full->view.chosen = full->chosen;
	full->view.note = full->note[0] != '\0' ? full->note : NULL;

	p->filling = 1 - p->filling;
	output_buffer_clear(output_current(p));
	return &full->view;
}
