/*
 * The tail: what this replica accepted above its watermark.
 *
 * It is a ring of TAIL_WINDOW slots. What lies at or below the watermark was handed to apply, and
 * is read from the disk when it is needed, so memory is bounded however long the log is.
 */
#include "paxos_internal.h"

static bool tail_in_window(const struct paxos *p, struct slot slot)
{
	return slot.n > p->durable.chosen.n && slot.n - p->durable.chosen.n <= TAIL_WINDOW;
}

const struct tail_entry *tail_peek(const struct paxos *p, struct slot slot)
{
	if (!tail_in_window(p, slot))
		return NULL;

	const struct tail_entry *e = &p->tail[slot.n % TAIL_WINDOW];
	if (!e->present)
		return NULL;
	CHECK(e->slot.n == slot.n);
	return e;
}

struct tail_entry *tail_get(struct paxos *p, struct slot slot)
{
	if (tail_peek(p, slot) == NULL)
		return NULL;
	return &p->tail[slot.n % TAIL_WINDOW];
}

struct tail_entry *tail_put(struct paxos *p, struct slot slot, struct ballot ballot,
			    struct value *value)
{
	CHECK(tail_in_window(p, slot));
	CHECK(!ballot_less(p->durable.promised, ballot));

	struct tail_entry *e = &p->tail[slot.n % TAIL_WINDOW];
	CHECK(!e->present || (e->slot.n == slot.n && !ballot_less(ballot, e->ballot)));
	struct value *kept = value_ref(value);
	tail_clear(p, e);
	e->present = true;
	p->tail_count++;
	p->tail_bytes += value_bytes(kept).size;
	e->slot = slot;
	e->ballot = ballot;
	e->value = kept;
	return e;
}

void tail_clear(struct paxos *p, struct tail_entry *e)
{
	if (e->present) {
		p->tail_count--;
		p->tail_bytes -= value_bytes(e->value).size;
	}
	value_unref(e->value);
	*e = (struct tail_entry){0};
}

void tail_release(struct paxos *p)
{
	for (uint32_t i = 0; i < TAIL_WINDOW; i++)
		tail_clear(p, &p->tail[i]);
}

size_t tail_bytes_from(const struct paxos *p, struct slot first)
{
	size_t size_bytes = p->tail_bytes;

	for (struct slot s = slot_next(p->durable.chosen); s.n < first.n && tail_in_window(p, s);
	     s = slot_next(s)) {
		const struct tail_entry *e = tail_peek(p, s);

		size_bytes -= e != NULL ? value_bytes(e->value).size : 0;
	}
	return size_bytes;
}

int64_t tail_transfer_ns(const struct paxos *p, size_t size_bytes)
{
	if (size_bytes <= PAXOS_BULK_BYTES)
		return 0;
	return flow_transfer_ns(size_bytes) + PAXOS_BULK_ROUND_TRIPS * p->round_trip_ns;
}

const char *tail_load(struct paxos *p, struct paxos_recovered *recovered)
{
	const char *trouble = NULL;
	struct slot last = {0};

	for (uint32_t i = 0; i < recovered->tail_count; i++) {
		struct paxos_accepted *row = &recovered->tail[i];

		if (row->slot.n <= last.n)
			trouble = "the log's newest slots are out of order";
		else if (row->value == NULL)
			trouble = "a slot of the log has no value";
		else if (row->slot.n == recovered->durable.chosen.n &&
			 row->slot.n == p->durable.chosen.n)
			p->newest = (struct paxos_accepted){row->slot, row->ballot,
							    value_ref(row->value)};
		else if (ballot_less(p->durable.promised, row->ballot))
			trouble = "the log holds an acceptance above the promise";
		else if (row->slot.n > p->durable.chosen.n && !tail_in_window(p, row->slot))
			trouble = "the log reaches too far above its watermark";
		else if (row->slot.n > p->durable.chosen.n)
			(void)tail_put(p, row->slot, row->ballot, row->value);
		last = row->slot;
		value_unref(row->value);
		row->value = NULL;
	}
	return trouble;
}
