/*
 * The learner: the watermark, and chosen values from and for peers.
 *
 * A watermark told under ballot b makes chosen what this replica accepted in b, and nothing else: a
 * value of an older ballot may have lost. That holds because a master's watermark never covers a
 * slot in which its own proposal lost: it steps down when it learns of one. The rest is asked for
 * from a peer that knows it as chosen (fetch.c).
 */
#include "paxos_internal.h"

void learner_choose_next(struct paxos *p)
{
	struct tail_entry *e = tail_get(p, slot_next(p->durable.chosen));

	CHECK(e != NULL);
	struct slot slot = e->slot;
	struct ballot ballot = e->ballot;
	struct value *value = value_ref(e->value);
	tail_clear(p, e);
	output_choose(p, slot, ballot, value);
}

static void learner_choose_covered(struct paxos *p, struct ballot ballot, struct slot watermark)
{
	/* A master counts acceptances itself. What an older master says adds nothing to that. */
	while (p->role != PAXOS_MASTER && p->durable.chosen.n < watermark.n) {
		const struct tail_entry *e = tail_peek(p, slot_next(p->durable.chosen));
		if (e == NULL || !ballot_equal(e->ballot, ballot))
			break;
		learner_choose_next(p);
	}
}

/* A message on the bulk connection may arrive after newer ones. */
static void told_update(struct told *t, const struct paxos_message *m)
{
	if (ballot_less(t->ballot, m->ballot))
		*t = (struct told){.ballot = m->ballot};
	if (!ballot_equal(t->ballot, m->ballot))
		return;
	if (t->chosen.n < m->chosen.n)
		t->chosen = m->chosen;
	if (t->sequence <= m->sequence) {
		t->sequence = m->sequence;
		t->bound = m->bound;
	}
}

void learner_on_watermark(struct paxos *p, const struct paxos_message *m)
{
	struct slot before = p->durable.chosen;

	told_update(&p->told, m);
	learner_choose_covered(p, m->ballot, m->chosen);
	learner_choose_covered(p, p->told.ballot, p->told.chosen);
	if (p->durable.chosen.n < m->chosen.n)
		fetch_want(p, true);
	if (p->durable.chosen.n == before.n)
		return;
	if (p->role == PAXOS_UNVETTED)
		vetting_check(p);
	election_check(p);
}

/*
 * Answers a request for chosen slots. The host reads them from its disk. A slot there may still
 * hold a value that lost, while the chosen one is on its way; so only slots that are durable as
 * chosen are served. When the log is at rest its last slots are not durable as chosen, so a write
 * is made for the peer that asks.
 */
void learner_on_learn(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	const struct paxos_serve serve = {
		.to = member_id(p, from),
		.from = m->slot,
		.through = {m->bound.n > m->slot.n ? m->bound.n - 1 : SLOT_MAX},
		.size_bytes = m->part != 0 && m->part < CHUNK_MAX_BYTES ? m->part : CHUNK_MAX_BYTES,
	};

	CHECK(p->role != PAXOS_LOST);
	if (m->slot.n == 0 || m->slot.n > p->durable.chosen.n)
		return;
	if (m->slot.n <= p->persisted_chosen.n) {
		output_serve(p, serve);
	} else if (write_room(p)) {
		p->peers[from].wants = serve;
		(void)write_touch(p);
	}
}

void learner_serve_durable(struct paxos *p)
{
	for (uint32_t i = 0; i < p->places.count; i++) {
		struct paxos_serve *wants = &p->peers[i].wants;
		if (wants->from.n == 0 || wants->from.n > p->persisted_chosen.n)
			continue;
		output_serve(p, *wants);
		wants->from = (struct slot){0};
	}
}

/* Takes the next chosen value. Returns false if it contradicts what this replica knows. */
static bool learner_take(struct paxos *p, const struct paxos_accepted *entry)
{
	struct tail_entry *e = tail_get(p, entry->slot);

	CHECK(entry->slot.n == p->durable.chosen.n + 1);
	if (e != NULL && value_equal(e->value, entry->value)) {
		learner_choose_next(p);
		return true;
	}
	if (e != NULL && ballot_equal(e->ballot, entry->ballot)) {
		/* One ballot never proposes two values: some replica's memory is wrong. */
		paxos_mark_lost(p,
				"a chosen value contradicts the one accepted here in its ballot");
		return false;
	}
	/* The value that this master proposed here has lost: a newer ballot decides. The master
	 * must not tell its own followers this watermark, or they would take the losing value,
	 * which they accepted, for chosen. */
	if (p->role == PAXOS_MASTER && entry->slot.n < p->master.next.n)
		lead_step_down(p, "a newer master had another value chosen");
	/* A value that was accepted here in another ballot has lost against this one. */
	(void)write_row(p, entry->slot, entry->ballot, entry->value);
	if (e != NULL)
		tail_clear(p, e);
	output_choose(p, entry->slot, entry->ballot, value_ref(entry->value));
	return true;
}

static uint32_t learner_take_all(struct paxos *p, uint32_t member,
				 const struct paxos_accepted *entries, uint32_t count,
				 struct slot peer_chosen)
{
	uint32_t taken = 0;

	for (uint32_t i = 0; i < count; i++) {
		if (entries[i].slot.n <= p->durable.chosen.n) {
			if (entries[i].value != NULL && entries[i].slot.n <= peer_chosen.n &&
			    contradiction_found(p, member, entries[i].slot, entries[i].value))
				break;
			continue;
		}
		if (entries[i].slot.n != p->durable.chosen.n + 1 || entries[i].value == NULL ||
		    entries[i].slot.n > peer_chosen.n)
			break;
		if (!learner_take(p, &entries[i]))
			break;
		taken++;
	}
	return taken;
}

void paxos_learned(struct paxos *p, int64_t now_ns, struct replica_id from,
		   const struct paxos_accepted *entries, uint32_t count, struct slot peer_chosen,
		   struct slot peer_trimmed)
{
	uint32_t member = place_find(p, from);

	paxos_begin_call(p, now_ns);
	if (member == MEMBER_NONE || member == p->self || p->role == PAXOS_LOST ||
	    p->storage_failed || !write_room(p))
		return;
	p->peers[member].chosen = peer_chosen;
	p->peers[member].trimmed = peer_trimmed;

	uint32_t taken = learner_take_all(p, member, entries, count, peer_chosen);
	if (p->role == PAXOS_LOST)
		return;
	bool compared = !p->peers[member].compared;
	p->peers[member].compared = true; /* or the peer's log does not reach back so far */
	if (p->role == PAXOS_MASTER)
		proposer_learned(p);
	learner_choose_covered(p, p->told.ballot, p->told.chosen);
	fetch_answered(p, member, entries, count, taken > 0 || compared);
	if (p->role == PAXOS_UNVETTED)
		vetting_check(p);
	election_check(p);
}
