/*
 * Checks the invariants during a run. The first replica that applies a slot or a command writes the
 * canon; all other replicas, for ever, must agree with it.
 */
#include "apps/cacher.h"
#include "apps/locker.h"
#include "capacity/capacity.h"
#include "apps/watcher.h"
#include "apps/reaper.h"
#include "claims/claims.h"
#include "lines/lines.h"
#include "gateways/gateways.h"
#include "members/members.h"
#include "scenario/scenario.h"

#include <string.h>

#define CELL_CHECK_EVERY 400    /* commands between two checks of a whole cell */
#define MASTER_CHECK_EVERY 16   /* steps between two checks of a whole master */
#define VISITED_CHECK_FACTOR 20 /* with thousands of clients these checks take long: fewer */

struct canon_slot {
	bool known;
	uint64_t checksum;
};

struct canon_command {
	uint64_t revision;
	struct digest digest;
	uint64_t result_hash;
	uint64_t session, number;
	bool repeated;
	/* The host that applied it first, if its state may have been wrong; NULL: none. */
	struct host *doubted;
};

/* A numbered request that took effect, or was refused for good, at a revision. */
struct effected {
	struct {
		uint64_t session, number;
	} key;
	uint64_t revision;
	UT_hash_handle hh;
};

struct checker {
	struct world *world;
	struct canon_slot *slots; /* owned; indexed by slot */
	uint64_t slot_capacity;
	uint64_t origin;                /* the revision that the cell began with */
	struct canon_command *commands; /* owned; in the order of their revisions */
	uint64_t command_count, command_capacity;
	uint64_t head; /* newest revision of the canon */
	uint64_t acked_revision, acked_count;
	struct effected *effected; /* owned */
	uint8_t *answered;         /* owned; one for each attempt */
	uint64_t answered_capacity;
	struct model *model; /* owned */
};

struct checker *sim_checker_new(struct world *w)
{
	struct checker *k = mem_zalloc(sizeof(*k));

	k->world = w;
	k->model = sim_model_new();
	if (w->options->origin != NULL)
		sim_model_origin(k->model, w->options->origin);
	return k;
}

void sim_checker_free(struct checker *k)
{
	struct effected *f, *next;

	HASH_ITER(hh, k->effected, f, next) {
		HASH_DEL(k->effected, f);
		free(f);
	}
	sim_model_free(k->model);
	free(k->slots);
	free(k->commands);
	free(k->answered);
	free(k);
}

uint64_t sim_checker_acked_revision(const struct checker *k)
{
	return k->acked_revision;
}

uint64_t sim_checker_head(const struct checker *k)
{
	return k->head;
}

bool sim_checker_grant(const struct checker *k, const struct grant *g, struct sim_grant *ret_grant)
{
	return sim_model_grant(k->model, g, ret_grant);
}

uint64_t sim_checker_gone_at(const struct checker *k, uint64_t instance)
{
	return sim_model_gone_at(k->model, instance);
}

bool sim_checker_counter_at(const struct checker *k, uint32_t counter, uint64_t revision,
			    uint64_t *ret_value, uint64_t *ret_generation)
{
	return sim_model_counter_at(k->model, counter, revision, ret_value, ret_generation);
}

uint64_t sim_checker_last_token(const struct checker *k, uint32_t lock)
{
	return sim_model_last_token(k->model, lock);
}

uint64_t sim_checker_acked_count(const struct checker *k)
{
	return k->acked_count;
}

/* Makes zeroed room for `index`; returns the array, which may have moved. */
static void *array_grow(void *array, uint64_t *capacity, uint64_t index, size_t size)
{
	uint64_t wanted = index * 2 + 256;

	if (index < *capacity)
		return array;
	array = mem_realloc_array(array, wanted, size);
	memset((uint8_t *)array + *capacity * size, 0, (wanted - *capacity) * size);
	*capacity = wanted;
	return array;
}

static uint64_t fold(uint64_t hash, uint64_t n)
{
	hash = (hash ^ n) * UINT64_C(0x9e3779b97f4a7c15);
	return hash ^ hash >> 29;
}

/* Hashes field by field, since padding has no meaning. */
static uint64_t result_hash(const struct result *r)
{
	uint64_t hash = fold(1, (uint64_t)r->error);

	hash = fold(hash, r->revision.n);
	hash = fold(hash, r->instance);
	hash = fold(hash, r->generation);
	hash = fold(hash, r->session.n);
	hash = fold(hash, r->grant.revision.n);
	hash = fold(hash, r->grant.index);
	hash = fold(hash, r->token.n);
	hash = fold(hash, r->lock_generation);
	hash = fold(hash, r->ticket.n);
	hash = fold(hash, r->created);
	return fold(hash, (uint64_t)r->kind);
}

/* Returns whether it is time for a check that is made every `every` times. */
static bool is_time(const struct world *w, uint64_t now, uint64_t every, uint64_t rest)
{
	if (w->apps != NULL && w->apps->count > w->options->clients)
		every *= VISITED_CHECK_FACTOR;
	return now % every == rest;
}

/* ---- agreement ------------------------------------------------------------------------------ */

/* Checks that a majority of disks hold a value, now and for ever, when the first replica knows it
 * as chosen. */
static void check_durable(struct host *h, struct slot slot, const struct value *v)
{
	struct world *w = h->world;
	const struct paxos_membership *m = sim_members_of(w, slot.n);
	uint32_t hold = 0;

	/* A lying disk may have forgotten it since. */
	if (w->options->profile->rollback_mean_ns > 0)
		return;
	for (uint32_t i = 0; i < m->count; i++) {
		const struct sim_disk *d = m->members[i].voting ? sim_member_disk(w, &m->members[i])
								: NULL;

		hold += d != NULL && slot.n < d->log_capacity && d->log[slot.n].value != NULL &&
			value_equal(d->log[slot.n].value, v);
	}
	if (hold <= membership_voters(m) / 2)
		sim_fail(w, "durability: slot %llu is chosen at r%u, and on %u disks only",
			 (unsigned long long)slot.n, h->id.n, hold);
}

void sim_check_chosen(struct host *h, struct slot slot, const struct value *v)
{
	struct checker *k = h->world->checker;
	struct canon_slot *canon;

	k->slots = array_grow(k->slots, &k->slot_capacity, slot.n, sizeof(*k->slots));
	canon = &k->slots[slot.n];
	if (!canon->known) {
		canon->known = true;
		canon->checksum = value_checksum(v);
		sim_members_chosen(h->world, slot, v);
		check_durable(h, slot, v);
	} else if (canon->checksum != value_checksum(v)) {
		sim_fail(h->world, "agreement: r%u has another value in slot %llu", h->id.n,
			 (unsigned long long)slot.n);
	}
}

/* Notes that a number took effect. It does so once: later entries with it must be told as
 * repeats. */
static void effected_note(struct checker *k, const struct entry *e, const struct outcome *o,
			  uint64_t revision)
{
	struct effected *f, key;

	if (e->number == 0 || o->repeated || o->result.error == ERROR_EPOCH_CHANGED ||
	    o->result.error == ERROR_REQUEST_OUT_OF_WINDOW ||
	    o->result.error == ERROR_SESSION_EXPIRED || o->result.error == ERROR_UNAVAILABLE)
		return;
	memset(&key, 0, sizeof(key));
	key.key.session = e->session.n;
	key.key.number = e->number;
	HASH_FIND(hh, k->effected, &key.key, sizeof(key.key), f);
	if (f != NULL) {
		sim_fail(k->world,
			 "exactly once: session %llu number %llu took effect at %llu and %llu",
			 (unsigned long long)e->session.n, (unsigned long long)e->number,
			 (unsigned long long)f->revision, (unsigned long long)revision);
		return;
	}
	f = mem_zalloc(sizeof(*f));
	f->key = key.key;
	f->revision = revision;
	HASH_ADD(hh, k->effected, key, sizeof(f->key), f);
}

/* Returns the command that ended at that revision, or else one that is all zero. */
static struct canon_command *command_at(struct checker *k, uint64_t revision)
{
	uint64_t low = 0, high = k->command_count;

	CHECK(revision >= k->origin);
	while (low < high) {
		uint64_t middle = low + (high - low) / 2;

		if (k->commands[middle].revision < revision)
			low = middle + 1;
		else
			high = middle;
	}
	return &k->commands[k->commands[low].revision == revision ? low : k->command_count];
}

/* Appends a command. The array always has one more, which is all zero. */
static void command_add(struct checker *k, const struct canon_command *command)
{
	k->commands = array_grow(k->commands, &k->command_capacity, k->command_count + 1,
				 sizeof(*k->commands));
	k->commands[k->command_count++] = *command;
}

static void canon_append(struct host *h, const struct entry *e, const struct outcome *o,
			 const struct canon_command *now)
{
	struct checker *k = h->world->checker;
	struct claim_acquire acquire;

	k->head = cell_meta(h->cell)->revision.n;
	command_add(k, now);
	sim_hash(h->world, k->head, now->digest.high, now->result_hash);
	sim_trace(h->world, "revision %llu: entry of kind %d, session %llu, number %llu: %s",
		  (unsigned long long)k->head, (int)e->kind, (unsigned long long)e->session.n,
		  (unsigned long long)e->number, error_name(o->result.error));
	effected_note(k, e, o, k->head);
	sim_check_epoch_clock(h, e);
	sim_reaper_applied(h->world, h->cell, e, o);
	sim_claims_applied(h->world, h->cell, e, o);
	sim_lines_applied(h->world, h->cell, e, o);
	if (sim_claim_as_acquire(h->world, e, o, &acquire)) {
		e = &acquire.entry;
		o = &acquire.outcome;
	}
	sim_model_apply(h->world, k->model, h->cell, e, o);
	sim_history_applied(h->world, h->cell, e, o);
	sim_changes_applied(h->world, h->cell, e, o);
	sim_cache_applied(h->world, h->cell, e, o);
	sim_lockers_applied(h->world, h->cell, o);
	sim_gateways_applied(h->world, h->cell, e, o);
	sim_capacity_applied(h->world, h->cell, e, o);
	sim_scenario_applied(h, e, o);
	sim_check_beliefs(h->world, h->cell);
}

static void canon_compare(struct host *h, uint64_t revision, const struct canon_command *now)
{
	struct canon_command *canon = command_at(h->world->checker, revision);
	bool same = digest_equal(canon->digest, now->digest);

	if (canon->doubted != NULL && !h->wrong) {
		canon->doubted->wrong = canon->doubted->wrong && !same;
		canon->digest = now->digest;
		canon->doubted = NULL;
	} else if (h->wrong) {
		h->wrong = canon->doubted != NULL || !same;
	} else if (!same)
		sim_fail(h->world, "digest: r%u differs at revision %llu", h->id.n,
			 (unsigned long long)revision);
	if (canon->result_hash != now->result_hash || canon->session != now->session ||
	    canon->number != now->number || canon->repeated != now->repeated)
		sim_fail(h->world, "history: r%u has another result at revision %llu", h->id.n,
			 (unsigned long long)revision);
}

void sim_check_applied(struct host *h, const struct entry *e, const struct outcome *o)
{
	struct checker *k = h->world->checker;
	uint64_t revision = cell_meta(h->cell)->revision.n;
	struct canon_command now = {
		.revision = revision,
		.digest = cell_digest(h->cell),
		.result_hash = result_hash(&o->result),
		.session = e->session.n,
		.number = e->number,
		.repeated = o->repeated,
		.doubted = h->wrong ? h : NULL,
	};
	const char *trouble;

	for (uint32_t i = 0; i < o->effect_count && h->world->wrong_states == 0; i++)
		if (o->effects[i].kind == EFFECT_DIGEST_DIFFERS)
			sim_fail(h->world, "digest: r%u says so itself", h->id.n);
	/* A multi or an epoch may take several revisions. */
	if (revision > k->head && h->revision.n != k->head)
		sim_fail(h->world, "history: r%u is at revision %llu, the canon at %llu", h->id.n,
			 (unsigned long long)revision, (unsigned long long)k->head);
	else if (revision > k->head)
		canon_append(h, e, o, &now);
	else
		canon_compare(h, revision, &now);
	h->revision.n = revision;
	if (!is_time(h->world, revision, CELL_CHECK_EVERY, h->index))
		return;
	trouble = cell_invariants(h->cell);
	if (trouble != NULL)
		sim_fail(h->world, "r%u cell: %s", h->id.n, trouble);
}

void sim_check_loaded(struct host *h)
{
	struct checker *k = h->world->checker;
	uint64_t revision = cell_meta(h->cell)->revision.n;
	struct digest now = cell_digest(h->cell);
	const char *trouble = cell_invariants(h->cell);

	h->revision.n = revision;
	if (trouble != NULL)
		sim_fail(h->world, "r%u cell after its start: %s", h->id.n, trouble);
	if (k->head == 0) {
		/* The canon begins with what genesis wrote, or a restore. */
		k->head = k->origin = revision;
		command_add(k, &(struct canon_command){.revision = revision, .digest = now});
	}
	if (revision > k->head)
		sim_fail(h->world, "r%u starts beyond the canon", h->id.n);
	/* A replica that joins a restored cell begins with an empty one. */
	else if (revision >= k->origin && command_at(k, revision)->doubted == NULL && !h->wrong &&
		 !digest_equal(command_at(k, revision)->digest, now))
		sim_fail(h->world, "digest: r%u loads another state at revision %llu", h->id.n,
			 (unsigned long long)revision);
}

/* ---- masters -------------------------------------------------------------------------------- */

struct host *sim_serving(struct world *w)
{
	for (uint32_t i = 0; i < w->host_count; i++)
		if (sim_host_serves(&w->hosts[i]))
			return &w->hosts[i];
	return NULL;
}

static void check_masters(struct host *h)
{
	struct world *w = h->world;

	if (!sim_host_leased(h) || w->options->profile->leases_void)
		return;
	for (uint32_t i = 0; i < w->host_count; i++)
		if (i != h->index && sim_host_leased(&w->hosts[i]))
			sim_fail(w, "two leased masters: r%u and r%u", h->id.n, w->hosts[i].id.n);
}

void sim_check_step(struct host *h)
{
	struct world *w = h->world;
	const char *trouble = paxos_invariants(h->paxos);

	if (trouble != NULL)
		sim_fail(w, "r%u paxos: %s", h->id.n, trouble);
	trouble = h->server != NULL && is_time(w, w->steps, MASTER_CHECK_EVERY, 0)
			  ? sim_server_invariants(h)
			  : NULL;
	if (trouble != NULL)
		sim_fail(w, "r%u master: %s", h->id.n, trouble);
	check_masters(h);
	sim_check_horizon(h);
	sim_wall_clock_note(h);
	sim_check_members(h);
	/* The canon has one history: a run ends when a loss goes unnoticed. */
	if (paxos_contradiction(h->paxos).n != 0 && w->undetectable == 0)
		sim_fail(w, "r%u stops by mistake: %s", h->id.n, paxos_trouble(h->paxos));
	if (paxos_role(h->paxos) == PAXOS_LOST && !h->rolled_back && !h->unread)
		sim_fail(w, "r%u says that it lost its memory, and did not: %s", h->id.n,
			 paxos_trouble(h->paxos) == NULL ? "" : paxos_trouble(h->paxos));
	sim_check_memory(h);
	if (paxos_chosen(h->paxos).n < h->applied.n)
		sim_fail(w, "r%u applied %llu, but knows %llu as chosen", h->id.n,
			 (unsigned long long)h->applied.n,
			 (unsigned long long)paxos_chosen(h->paxos).n);
}

/* ---- what clients were told ----------------------------------------------------------------- */

void sim_check_acked(struct host *h, const struct sim_request *r, const struct result *result)
{
	struct checker *k = h->world->checker;
	uint64_t revision = result->revision.n;
	const struct canon_command *canon;

	k->acked_count++;
	if (revision > k->acked_revision)
		k->acked_revision = revision;
	if (revision < k->origin || revision > k->head) {
		sim_fail(h->world, "r%u acknowledges revision %llu, the canon ends at %llu",
			 h->id.n, (unsigned long long)revision, (unsigned long long)k->head);
		return;
	}
	canon = command_at(k, revision);
	if (canon->session != r->entry.session.n || canon->number != r->entry.number)
		sim_fail(h->world,
			 "r%u acknowledges session %llu number %llu at revision %llu, where the "
			 "canon has session %llu number %llu",
			 h->id.n, (unsigned long long)r->entry.session.n,
			 (unsigned long long)r->entry.number, (unsigned long long)revision,
			 (unsigned long long)canon->session, (unsigned long long)canon->number);
	else if (canon->result_hash != result_hash(result))
		sim_fail(h->world, "r%u acknowledges another result at revision %llu", h->id.n,
			 (unsigned long long)revision);
}

void sim_check_read(struct host *h, uint64_t acked_before)
{
	uint64_t revision = cell_meta(h->cell)->revision.n;

	/* This asks for more than the caller may: no newer revision is acknowledged anywhere,
	 * now. */
	CHECK(acked_before <= h->world->checker->acked_revision);
	if (h->world->options->profile->leases_void)
		return;
	if (revision < h->world->checker->acked_revision)
		sim_fail(h->world, "stale read: r%u answers at revision %llu, %llu is acknowledged",
			 h->id.n, (unsigned long long)revision,
			 (unsigned long long)h->world->checker->acked_revision);
}

void sim_check_answered(struct world *w, uint64_t attempt)
{
	struct checker *k = w->checker;

	k->answered = array_grow(k->answered, &k->answered_capacity, attempt, 1);
	if (k->answered[attempt]++ > 0)
		sim_fail(w, "call %llu is answered twice", (unsigned long long)attempt);
}

/* ---- elections and promotions --------------------------------------------------------------- */

void sim_check_promotion(struct host *master, const char *note)
{
	struct replica_id id;

	if (strstr(note, "it gets a vote") == NULL)
		return;
	id.n = (uint32_t)strtoul(note + strlen("replica "), NULL, 10);
	if (sim_host(master->world, id)->peak_chosen < paxos_durable(master->paxos)->trimmed.n)
		sim_fail(master->world, "r%u gets a vote although it needs a snapshot", id.n);
}

void sim_check_candidacy(const struct host *h, const char *note)
{
	struct world *w = h->world;

	/* Unlike a real network, the simulated one delivers Paxos messages during the handshake.
	 * The round trip is measured only after it, so this replica could not allow for it. */
	if (w->distance.longest_ns > 0 && strstr(note, "no majority answered in time") != NULL &&
	    w->now_ns - h->started_ns < 10 * w->distance.longest_ns)
		w->excused_ns = w->now_ns;
}
