#include "world/tiny_limits.h"

#include <stdio.h>
#include <string.h>

#include "cell/claims/claims.h"

#define ENTRIES_AT_ONCE 12
#define NAMES 12 /* of each pattern: more than the history treats as ordinary */
#define HANDLE ((struct handle_id){SIM_CLIENTS_MAX + 1}) /* no client has this one */
#define CLAIMS_OF_ONE 3
#define VISITS_MAX 3
#define CHUNK_BYTES_PER_MS 40
#define PART_MAX_BYTES 500 /* a few values */

struct bytes sim_tiny_limits_principal(const struct world *w, uint32_t client)
{
	static const char *const principals[] = {"alice", "bob", "carol"};

	return w->options->profile->tiny_limits ? bytes_of_text(principals[client % 3])
						: BYTES_NONE;
}

static uint32_t part_bytes_draw(struct rng *rng)
{
	return rng_chance(rng, 500000) ? 1 : (uint32_t)rng_between(rng, 2, PART_MAX_BYTES);
}

void sim_tiny_parts_draw(struct world *w)
{
	if (!w->options->tiny_parts)
		return;
	w->visits_max = (uint32_t)rng_between(&w->work_rng, 1, VISITS_MAX);
	w->part_bytes = part_bytes_draw(&w->work_rng);
	/* A replica fetches one chunk in each round trip, and must outpace the log. */
	w->chunk_bytes = part_bytes_draw(&w->work_rng) +
			 (uint32_t)(w->distance.longest_ns / NS_PER_MS) * CHUNK_BYTES_PER_MS;
	w->works = true;
	sim_trace(w, "tiny parts: %u visits, promises of %u bytes, chunks of %u bytes",
		  w->visits_max, w->part_bytes, w->chunk_bytes);
}

/* ---- limits --------------------------------------------------------------------------------- */

static struct entry history_entry(struct rng *rng)
{
	struct entry e = {.kind = ENTRY_HISTORY_LIMITS};
	struct history_limits *limits = &e.history_limits.limits;

	e.history_limits.has_holds = rng_chance(rng, 400000);
	limits->holds = (uint32_t)rng_between(rng, 4, 16);
	if (rng_chance(rng, 250000))
		limits->age_ms = rng_between(rng, HISTORY_AGE_MIN_MS, 10 * HISTORY_AGE_MIN_MS);
	if (rng_chance(rng, 750000))
		limits->size_bytes = HISTORY_SIZE_MIN_BYTES;
	return e;
}

static struct entry capacity_entry(struct rng *rng)
{
	struct entry e = {.kind = ENTRY_CAPACITY};

	e.capacity.is_override = rng_chance(rng, 500000);
	e.capacity.bytes = rng_chance(rng, 500000) ? CELL_CAPACITY_MIN_BYTES : 0;
	return e;
}

static struct entry quota_entry(struct rng *rng)
{
	struct entry e = {.kind = ENTRY_QUOTA, .quota.path = bytes_of_text("/")};

	e.quota.has_bytes = rng_chance(rng, 300000);
	e.quota.limit.bytes = (uint64_t)rng_between(rng, 2000, 20000);
	e.quota.has_nodes = rng_chance(rng, 300000);
	e.quota.limit.nodes = (uint64_t)rng_between(rng, 4, 3 * (int64_t)NAMES);
	return e;
}

/* The limits depend only on the seed, except that some seeds switch the history off and on. */
static void limits_set(struct host *h)
{
	struct entry entries[3];
	struct rng rng;

	rng_init(&rng, h->world->seed * 3);
	entries[0] = history_entry(&rng);
	entries[1] = capacity_entry(&rng);
	entries[2] = quota_entry(&rng);
	if (h->world->seed % 4 == 3) {
		entries[0].history_limits.has_holds = true;
		if (rng_chance(&h->world->client_rng, 300000))
			entries[0].history_limits.limits.holds = 0;
	}
	for (uint32_t i = 0; i < 3 && sim_host_serves(h); i++)
		sim_serve_propose(h, &entries[i]);
}

/* ---- holds ---------------------------------------------------------------------------------- */

static void acquire(struct host *h, struct session_id session, struct bytes path)
{
	struct rng *rng = &h->world->client_rng;
	struct entry e = {.kind = ENTRY_NODE_CREATE, .session = session};
	uint8_t owner[CELL_TEXT_MAX_BYTES];

	memset(owner, (int)rng_between(rng, 'a', 'z'), sizeof(owner));
	e.node_create.path = path;
	e.node_create.kind = NODE_FILE;
	e.node_create.handle = HANDLE;
	e.node_create.acquires = true;
	e.node_create.acquire = (struct acquisition){
		.handle = HANDLE,
		.mode = LOCK_EXCLUSIVE,
		.try_only = true,
		.owner = {owner, rng_below(rng, sizeof(owner) + 1)},
	};
	sim_serve_propose(h, &e);
}

static void revoke(struct host *h, const struct node *n)
{
	struct entry e = {.kind = ENTRY_REVOKE};

	e.revoke.instance = n->instance;
	e.revoke.grant = lock_holder_at(n->lock, 0)->grant;
	sim_serve_propose(h, &e);
}

static void release(struct host *h, const struct node *n)
{
	struct entry e = {.kind = ENTRY_RELEASE, .session = lock_holder_at(n->lock, 0)->session};

	e.release.instance = n->instance;
	e.release.handle = HANDLE;
	sim_serve_propose(h, &e);
}

static const struct node *held_node(const struct cell *c, const char *path)
{
	const struct node *n = cell_node_at(c, bytes_of_text(path));

	return n != NULL && n->lock != NULL && n->lock->holder_count > 0 ? n : NULL;
}

/* Begins or ends a hold. The model of the locks ignores names that begin with "/v". */
static void hold_toggle(struct host *h, struct session_id session)
{
	struct rng *rng = &h->world->client_rng;
	const char pattern = (char)rng_between(rng, 'a', 'b');
	const struct node *n;
	char path[SIM_PATH_BYTES];

	snprintf(path, sizeof(path), "/v%c%u", pattern, (uint8_t)rng_below(rng, NAMES));
	n = held_node(h->cell, path);
	if (n == NULL)
		acquire(h, session, bytes_of_text(path));
	else if (rng_chance(rng, 100000))
		revoke(h, n);
	else
		release(h, n);
}

/* ---- claims --------------------------------------------------------------------------------- */

/* Begins or ends a claim. Each principal wants more of them than it may have. */
static void claim_toggle(struct host *h)
{
	struct rng *rng = &h->world->client_rng;
	const uint8_t path[] = {'/', 'v', 'j', (uint8_t)rng_between(rng, '0', '7')};
	struct entry e = {.kind = rng_chance(rng, 600000) ? ENTRY_CLAIM : ENTRY_UNCLAIM};
	struct claim_change *claim = &e.claim;
	const struct node *n;

	claim->path = (struct bytes){path, sizeof(path)};
	claim->principal = sim_tiny_limits_principal(h->world, (uint32_t)rng_below(rng, 3));
	claim->id = bytes_of_text("job");
	if (cell_claim_count_of(h->cell, claim->principal) > CLAIMS_OF_ONE)
		sim_fail(h->world, "a principal has more claims than its limit");
	if (e.kind == ENTRY_CLAIM) {
		n = cell_node_at(h->cell, claim->path);
		claim->instance = n != NULL ? n->instance : 0;
		claim->creates = claim->try_only = true;
		claim->mode = LOCK_SHARED;
		claim->life_ms = CLAIM_LIFE_MAX_MS;
		claim->principal_max = CLAIMS_OF_ONE;
	}
	sim_serve_propose(h, &e);
}

/* ---- the operator --------------------------------------------------------------------------- */

/* Revokes one of the clients' locks, or ends its holder's session. */
static void operator_act(struct host *h)
{
	struct rng *rng = &h->world->client_rng;
	const char path[] = {'/', 'l', (char)('0' + rng_below(rng, SIM_LOCKS)), '\0'};
	const struct node *n = held_node(h->cell, path);
	struct entry end = {.kind = ENTRY_SESSION_END, .session_end.reason = SESSION_END_REVOKED};

	if (n == NULL)
		return;
	end.session = lock_holder_at(n->lock, 0)->session;
	if (rng_chance(rng, 800000))
		revoke(h, n);
	else
		sim_serve_propose(h, &end);
}

void sim_tiny_limits_act(struct host *h)
{
	struct world *w = h->world;
	struct rng *rng = &w->client_rng;

	if (!w->options->profile->tiny_limits || w->calm)
		return;
	if (sim_host_serves(h) && rng_chance(rng, 200000))
		limits_set(h);
	if (sim_host_serves(h) && rng_chance(rng, 400000))
		operator_act(h);
	if (sim_host_serves(h))
		claim_toggle(h);
	for (uint32_t i = 0; i < ENTRIES_AT_ONCE && sim_host_serves(h); i++) {
		const struct sim_client *c = &w->clients[rng_below(rng, w->options->clients)];

		if (c->session.n != 0)
			hold_toggle(h, c->session);
	}
}
