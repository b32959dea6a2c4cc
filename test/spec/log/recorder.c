/*
 * Prints the steps of log.h as the simulator runs, for trace.pml.
 *
 * The linker's --wrap redirects calls between the files of the product to this file, so neither the
 * product nor the simulator changes. The recorder only reports what the code did. Two facts come
 * from the simulator instead: the true time, and what the disks have made durable.
 */
#include "sim.h"

#include "engine/engine_internal.h"
#include "paxos/paxos_internal.h"

#include <inttypes.h>
#include <stdio.h>

#define REPLICAS 5 /* as in trace.pml */
#define MILLION INT64_C(1000000)

/* Declares the original function and its wrapper. */
#define WRAP(name) __typeof__(name) __real_##name, __wrap_##name

/* The arguments of an action in log.h, besides the replica. */
struct step {
	struct ballot ballot;
	struct slot slot;
	const struct value *value;
	uint32_t replicas; /* a set */
	int64_t time_us;
	struct ballot source; /* the ballot of a recovered value */
};

/* What has been printed about a replica, so that only changes are printed. */
struct printed {
	struct ballot promised, durable_promised;
	struct slot durable_learned;
	struct ballot durable_votes[TAIL_WINDOW]; /* a ring, for the slots above durable_learned */
	bool leads;
};

static struct {
	struct world *world; /* NULL: nothing is recorded */
	int64_t now_us;
	struct printed replicas[REPLICAS];
	const struct paxos_message *message; /* the one that a replica is handling */
	struct ballot recovered;             /* the ballot of the value that is proposed next */
	bool is_choosing;
} recorder;

/* Numbers the ballots in their order, such that owner() in log.h finds the replica. */
static uint64_t ballot_number(struct ballot b)
{
	return ballot_is_none(b) ? 0 : (b.round - 1) * REPLICAS + b.replica.n;
}

static uint64_t value_number(const struct value *v)
{
	return v == NULL ? 0 : value_checksum(v) % INT32_MAX + 1;
}

/* Returns the shortest true time that a replica's clock may take for this duration, rounded up. */
static int64_t true_us(int64_t duration_ns)
{
	return duration_ns * (MILLION / NS_PER_US) / (MILLION + DRIFT_PPM_DEFAULT) + 2;
}

static void print(const char *action, uint32_t r, struct step s)
{
	if (recorder.world == NULL)
		return;

	const int64_t now_us = recorder.world->now_ns / NS_PER_US;

	if (now_us > recorder.now_us)
		printf("@ tick 0 0 0 0 0 %" PRId64 "\n", now_us - recorder.now_us);
	recorder.now_us = now_us;
	printf("@ %s %" PRIu32 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu32 " %" PRId64
	       " %" PRIu64 " # r%" PRIu32 " at %" PRId64 ".%06" PRId64 " s\n",
	       action, r, ballot_number(s.ballot), s.slot.n, value_number(s.value), s.replicas,
	       s.time_us, ballot_number(s.source), r + 1, now_us / MILLION, now_us % MILLION);
}

static uint32_t index_of(const struct paxos *p)
{
	return p->config.self.n - 1;
}

/* Converts a set of places in the member table to a set of replicas. */
static uint32_t replicas_of(const struct paxos *p, uint32_t places)
{
	uint32_t replicas = 0;

	for (uint32_t i = 0; i < p->places.count; i++)
		if ((places & member_bit(i)) != 0)
			replicas |= member_bit(member_id(p, i).n - 1);
	return replicas;
}

static void mastership_end(uint32_t r)
{
	if (recorder.replicas[r].leads)
		print("step_down", r, (struct step){0});
	recorder.replicas[r].leads = false;
}

static void role_record(const struct paxos *p)
{
	if (p->role != PAXOS_MASTER)
		mastership_end(index_of(p));
}

static void record(const char *action, const struct paxos *p, struct step s)
{
	role_record(p);
	print(action, index_of(p), s);
}

/* ---- the cell, its disks and its restarts --------------------------------------------------- */

static bool is_specified(const struct world *w)
{
	const struct sim_profile *p = w->options->profile;

	return !w->changes && w->host_count <= REPLICAS && p->rollback_mean_ns == 0 &&
	       p->flip_mean_ns == 0 && !p->rolls_all_back && !p->leases_void;
}

WRAP(sim_host_init);
void __wrap_sim_host_init(struct host *h, struct world *w, uint32_t index)
{
	if (!is_specified(w)) {
		fputs("sim-log: use --spares 0, at most five replicas, and a profile whose "
		      "disks and clocks are reliable\n",
		      stderr);
		exit(2);
	}
	/* Some seeds continue with a cell that is restored from a backup. */
	recorder.world = w->options->origin == NULL ? w : NULL;
	if (index == 0)
		print("create_cell", 0, (struct step){.replicas = member_bit(w->host_count) - 1});
	__real_sim_host_init(h, w, index);
}

static void durable_learned_set(struct printed *known, struct slot learned)
{
	for (uint64_t n = known->durable_learned.n + 1; n <= learned.n; n++)
		known->durable_votes[n % TAIL_WINDOW] = BALLOT_NONE;
	known->durable_learned = learned;
}

static void disk_record(const struct host *h)
{
	const struct sim_disk *d = &h->disk;
	struct printed *known = &recorder.replicas[h->index];

	if (!ballot_equal(known->durable_promised, d->durable.promised))
		print("sync_promise", h->index, (struct step){.ballot = d->durable.promised});
	known->durable_promised = d->durable.promised;
	if (known->durable_learned.n != d->durable.chosen.n)
		print("sync_learned", h->index, (struct step){.slot = d->durable.chosen});
	durable_learned_set(known, d->durable.chosen);
	for (uint64_t n = d->durable.chosen.n + 1; n <= d->newest.n; n++) {
		struct ballot *vote = &known->durable_votes[n % TAIL_WINDOW];

		if (d->log[n].value == NULL || ballot_equal(*vote, d->log[n].ballot))
			continue;
		*vote = d->log[n].ballot;
		print("sync_vote", h->index, (struct step){.ballot = *vote, .slot = {n}});
	}
}

WRAP(sim_disk_synced);
uint64_t __wrap_sim_disk_synced(struct host *h)
{
	const uint64_t number = __real_sim_disk_synced(h);

	disk_record(h);
	return number;
}

WRAP(sim_disk_crash);
void __wrap_sim_disk_crash(struct host *h)
{
	__real_sim_disk_crash(h);
	disk_record(h);
	mastership_end(h->index);
}

WRAP(paxos_new);
struct paxos *__wrap_paxos_new(const struct paxos_config *config, struct paxos_recovered *recovered,
			       uint64_t seed, int64_t now_ns)
{
	struct paxos *p = __real_paxos_new(config, recovered, seed, now_ns);
	struct printed *known = &recorder.replicas[index_of(p)];

	known->promised = p->durable.promised;
	record("restart", p,
	       (struct step){.ballot = p->durable.promised,
			     .time_us = true_us(p->restart_until_ns - now_ns)});
	if (p->durable.chosen.n > known->durable_learned.n) {
		record("install", p, (struct step){.slot = p->durable.chosen});
		durable_learned_set(known, p->durable.chosen);
	}
	return p;
}

/* ---- messages ------------------------------------------------------------------------------- */

WRAP(paxos_step);
void __wrap_paxos_step(struct paxos *p, int64_t now_ns, struct replica_id from,
		       const struct paxos_message *m)
{
	recorder.message = m;
	__real_paxos_step(p, now_ns, from, m);
	recorder.message = NULL;
}

/* An answer counts as sent when the host receives it from paxos. */
WRAP(paxos_output);
const struct paxos_output *__wrap_paxos_output(struct paxos *p)
{
	const struct paxos_output *out = __real_paxos_output(p);

	role_record(p);
	for (uint32_t i = 0; i < out->message_count; i++) {
		const struct paxos_message *m = &out->messages[i].message;
		const struct step s = {.ballot = m->ballot};

		if (m->kind == PAXOS_PREPARE)
			record("prepare", p, s);
		if (m->kind == PAXOS_PROMISE)
			record("answer_promise", p, s);
		if (m->kind == PAXOS_ACCEPTED)
			record("answer_accept", p,
			       (struct step){.ballot = m->ballot, .slot = m->slot});
		if (m->kind == PAXOS_ACCEPTED || m->kind == PAXOS_HEARTBEAT_ACK)
			record("answer_grant", p, s);
	}
	return out;
}

/* ---- elections ------------------------------------------------------------------------------ */

WRAP(write_promise);
uint64_t __wrap_write_promise(struct paxos *p)
{
	const struct ballot b = p->durable.promised;
	struct printed *known = &recorder.replicas[index_of(p)];

	if (!ballot_equal(b, known->promised))
		record(replica_equal(b.replica, p->config.self) ? "stand" : "promise", p,
		       (struct step){.ballot = b});
	known->promised = b;
	return __real_write_promise(p);
}

WRAP(lead_start);
void __wrap_lead_start(struct paxos *p, struct ballot ballot, struct slot reported_chosen)
{
	const uint32_t counted = p->candidate.promised | member_bit(p->self);

	record("elect", p, (struct step){.ballot = ballot, .replicas = replicas_of(p, counted)});
	recorder.replicas[index_of(p)].leads = true;
	__real_lead_start(p, ballot, reported_chosen);
}

/* ---- replication ---------------------------------------------------------------------------- */

WRAP(reports_get);
const struct report *__wrap_reports_get(const struct reports *r, struct slot slot)
{
	const struct report *report = __real_reports_get(r, slot);

	recorder.recovered = report != NULL ? report->ballot : BALLOT_NONE;
	return report;
}

WRAP(tail_put);
struct tail_entry *__wrap_tail_put(struct paxos *p, struct slot slot, struct ballot ballot,
				   struct value *value)
{
	const struct step s = {.ballot = ballot,
			       .slot = slot,
			       .value = value,
			       .source = recorder.recovered};

	if (p->role == PAXOS_MASTER)
		record(ballot_is_none(s.source) ? "propose" : "recover", p, s);
	if (p->role == PAXOS_UNVETTED)
		record("recall", p, s);
	recorder.recovered = BALLOT_NONE;
	return __real_tail_put(p, slot, ballot, value);
}

/* A follower has accepted a value when it prepares the answer, with or without a new vote. */
WRAP(send_after);
struct paxos_message *__wrap_send_after(struct paxos *p, uint64_t number, uint32_t member,
					enum paxos_kind kind)
{
	const struct paxos_message *m = recorder.message;

	if (kind == PAXOS_ACCEPTED)
		record("accept", p,
		       (struct step){.ballot = m->ballot, .slot = m->slot, .value = m->value});
	return __real_send_after(p, number, member, kind);
}

/* Only the call from proposer_advance() comes here, since the others are within learner.c. */
WRAP(learner_choose_next);
void __wrap_learner_choose_next(struct paxos *p)
{
	const struct tail_entry *e = tail_peek(p, slot_next(p->durable.chosen));
	const struct step s = {.ballot = e->ballot,
			       .slot = e->slot,
			       .value = e->value,
			       .replicas = replicas_of(p, e->acks)};

	if ((e->acks & member_bit(p->self)) != 0)
		record("answer_accept", p, s);
	record("choose", p, s);
	recorder.is_choosing = true;
	__real_learner_choose_next(p);
	recorder.is_choosing = false;
}

WRAP(output_choose);
void __wrap_output_choose(struct paxos *p, struct slot slot, struct ballot ballot,
			  struct value *value)
{
	if (!recorder.is_choosing)
		record("learn", p, (struct step){.slot = slot, .value = value});
	__real_output_choose(p, slot, ballot, value);
}

/* ---- the master's lease --------------------------------------------------------------------- */

/* Only a follower's call comes here, since the master's is within lease.c. */
WRAP(lease_grant);
int64_t __wrap_lease_grant(struct paxos *p, struct ballot ballot, int64_t lease_ns,
			   int64_t wanted_ns)
{
	const int64_t granted_ns = __real_lease_grant(p, ballot, lease_ns, wanted_ns);

	record("grant", p, (struct step){.ballot = ballot, .time_us = true_us(granted_ns)});
	return granted_ns;
}

WRAP(acceptor_on_release);
void __wrap_acceptor_on_release(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	const bool was_bound = p->grant_until_ns > p->now_ns;

	/* A successor only probes within this call, so no other step comes before this one. */
	__real_acceptor_on_release(p, from, m);
	if (was_bound && p->grant_until_ns <= p->now_ns)
		record("release", p, (struct step){.ballot = m->ballot});
}

/* The most important reads count even if the master does not mark them. */
static bool is_read(const struct master_reply *r)
{
	const enum message_kind kind = r->reply.kind;

	return r->needs_lease || (r->reply.error == ERROR_OK &&
				  (kind == MESSAGE_READ || kind == MESSAGE_GET_CONTENTS_AND_STAT ||
				   kind == MESSAGE_GET_STAT || kind == MESSAGE_READ_DIR ||
				   kind == MESSAGE_CHECK_SEQUENCER || kind == MESSAGE_KEEP_ALIVE));
}

static void reads_record(struct engine *e, const struct engine_output *out)
{
	if (out == NULL || !e->master_given)
		return;

	const struct master_reply *replies = master_output(e->master)->replies;

	for (uint32_t i = 0; i < out->answer_count; i++)
		if (is_read(&replies[i]) && out->answers[i].reply == &replies[i].reply)
			record("read", e->paxos, (struct step){.slot = e->applied});
}

WRAP(engine_output);
const struct engine_output *__wrap_engine_output(struct engine *e, struct engine_time at)
{
	const struct engine_output *out = __real_engine_output(e, at);

	reads_record(e, out);
	return out;
}

WRAP(engine_answers);
const struct engine_output *__wrap_engine_answers(struct engine *e, struct engine_time at)
{
	const struct engine_output *out = __real_engine_answers(e, at);

	reads_record(e, out);
	return out;
}

/* In profiles without daemon/master, the simulator answers reads if engine_serves() allows it. */
WRAP(sim_check_read);
void __wrap_sim_check_read(struct host *h, uint64_t acked_revision)
{
	record("read", h->paxos, (struct step){.slot = engine_applied(h->engine)});
	__real_sim_check_read(h, acked_revision);
}
