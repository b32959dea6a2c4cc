/* Makes backups, and the beginning of a restored cell: see restored.h. */
#include "world/restored.h"

#include "claims/claims.h"
#include "store/store.h"
#include "world/disk_damage.h"

#define BACKUP_PPM 250000 /* share of the seeds with a backup */
#define AGAIN_NS NS_PER_S
#define WAIT_MS 8000
#define AGE_MS (INT64_C(100) * 24 * 3600 * 1000) /* does not fit into 32 bits */

#define ID_FIRST 2u
#define ID_RESTORED 3u

static struct cell_genesis genesis_of(uint64_t id)
{
	return (struct cell_genesis){.cell_id_high = 1,
				     .cell_id_low = id,
				     .name = bytes_of_text("sim"),
				     .format = CELL_FORMAT};
}

struct cell_genesis sim_cell(const struct world *w)
{
	struct cell_genesis genesis = genesis_of(w->options->origin != NULL ? ID_RESTORED
									    : ID_FIRST);

	if (w->options->old_cell)
		genesis.format = 0;
	else if (w->options->profile->reaper && w->seed % 4 == 0)
		genesis.format = CELL_FORMAT_DEATHS - 1;
	else if (w->options->profile->claims && w->seed % 8 == 1)
		genesis.format = CELL_FORMAT_ABSENCE - 1;
	return genesis;
}

static void take_at(struct world *w, int64_t at_ns)
{
	sim_push(w, &(struct sim_event){.at_ns = at_ns, .kind = EVENT_BACKUP});
}

void sim_backup_schedule(struct world *w)
{
	const struct sim_profile *p = w->options->profile;

	if (w->options->origin != NULL ||
	    !(p->restores || p->restores_twice || rng_chance(&w->backup_rng, BACKUP_PPM)))
		return;
	for (int i = p->restores_twice ? 2 : 1; i > 0; i--)
		take_at(w, rng_between(&w->backup_rng, NS_PER_S, w->options->until_ns - NS_PER_S));
}

void sim_backup_take(struct world *w)
{
	const struct host *h = &w->hosts[rng_below(&w->backup_rng, w->host_count)];

	if (h->spare || h->disk.state.slot.n == 0 || sim_disk_is_damaged(&h->disk) ||
	    h->rolled_back) {
		take_at(w, w->now_ns + AGAIN_NS);
		return;
	}
	sim_trace(w, "r%u: its state of slot %llu is backed up", h->id.n,
		  (unsigned long long)h->disk.state.slot.n);
	w->older_backup = w->backup;
	sim_state_copy(&w->backup, &h->disk.state);
}

void sim_backup_pass_on(struct world *former, struct world *restored)
{
	restored->backup = former->older_backup;
	former->older_backup = (struct sim_state){0};
}

static uint64_t holder_count(const struct cell *c)
{
	uint64_t count = 0;

	for (const struct node *n = cell_locked_after(c, 0); n != NULL;
	     n = cell_locked_after(c, n->instance))
		count += n->lock->holder_count;
	return count;
}

/* The numbers continue from a clock that is ahead of the numbers of any cell. */
static void succeed_simply(struct cell *c)
{
	const struct cell_meta *m = cell_meta(c);
	struct cell_genesis genesis = genesis_of(ID_RESTORED);
	const int64_t now_s = m->wall_unix_ms / 1000 + 60;

	genesis.wall_unix_ms = now_s * 1000;
	cell_become_successor(c, &genesis, (struct revision){(uint64_t)now_s << 20},
			      (struct epoch){m->epoch.n + ((uint64_t)1 << 10)});
}

/* Returns the time of a restore, which no clock of the former cells has passed. */
static int64_t restore_unix_ms(const struct world *over)
{
	const struct sim_origin *origin = over->options->origin;
	int64_t latest_ms = origin != NULL ? origin->restored_unix_ms + over->now_ns / NS_PER_MS
					   : 0;

	for (uint32_t i = 0; i < over->host_count; i++)
		latest_ms = time_later(latest_ms, over->hosts[i].wall_latest_ms);
	return latest_ms;
}

static void succeed_as_chubbyd(struct world *over, struct cell *c)
{
	const struct cell_genesis genesis = genesis_of(ID_RESTORED);
	const struct store_identity identity = {.cell_id_high = genesis.cell_id_high,
						.cell_id_low = genesis.cell_id_low,
						.cell_name = "sim",
						.created_unix_ms = restore_unix_ms(over),
						.format = genesis.format};
	char *refusal = successor_begin(c, &identity, 0, 0);

	if (refusal != NULL)
		sim_fail(over, "a restore is refused: %s", refusal);
	free(refusal);
}

/* Returns the number of locks that are in a lock-delay, or would be if their sessions ended. */
static uint64_t delay_count(const struct cell *c)
{
	uint64_t count = 0;

	for (const struct node *n = cell_locked_after(c, 0); n != NULL;
	     n = cell_locked_after(c, n->instance)) {
		bool has_delay = n->lock->delay_ns > 0;

		for (uint32_t i = 0; i < n->lock->holder_count; i++)
			has_delay = has_delay || lock_holder_at(n->lock, i)->lock_delay_ns > 0;
		count += has_delay;
	}
	return count;
}

static void restored_begin(struct world *over, struct cell *c)
{
	const struct cell_meta *m = cell_meta(c);
	const uint64_t delays = delay_count(c);
	const uint64_t holds = m->history.last_number + holder_count(c);
	const bool has_history = m->format >= CELL_FORMAT_HISTORY &&
				 cell_history_limits(c).holds > 0;
	const uint64_t claims = sim_claims_fingerprint(c);

	if (over->options->profile->restores_twice)
		succeed_as_chubbyd(over, c);
	else
		succeed_simply(c);
	if (delay_count(c) < delays)
		sim_fail(over, "a restore frees a lock without its lock-delay");
	if (sim_claims_fingerprint(c) != claims)
		sim_fail(over, "C1: a restore changes a claim, or its remaining time");
	if (has_history && m->history.last_number + cell_claim_count(c) != holds)
		sim_fail(over, "a restore ends other holds than those of the backup");
	/* The first election would hide this, but it raises nothing in a cell of one replica. */
	for (uint32_t i = 0; i < SIM_LOCKS; i++) {
		if (sim_checker_last_token(over->checker, i) > m->revision.n)
			sim_fail(over, "a %s cell begins below a token of the former one",
				 over->options->origin != NULL ? "second restored" : "restored");
	}
}

static void claim_clock_age(struct cell *c)
{
	const struct entry e = {.kind = ENTRY_CLAIM_CLOCK,
				.guard_epoch = cell_meta(c)->epoch,
				.claim.clock_ms = AGE_MS};
	struct outcome o;

	cell_apply(c, &e, &o);
	CHECK(cell_meta(c)->claim_clock_ms == AGE_MS);
}

bool sim_origin_make(struct world *over, struct sim_origin *ret_origin)
{
	struct sim_disk d;

	if (over->backup.slot.n == 0)
		return false;
	sim_disk_init(&d);
	sim_state_copy(&d.state, &over->backup);
	ret_origin->cell = sim_disk_load(over, &d);
	ret_origin->restored_unix_ms = restore_unix_ms(over);
	if (over->options->profile->ages_backup)
		claim_clock_age(ret_origin->cell);
	restored_begin(over, ret_origin->cell);
	if (over->options->profile->restores) {
		ret_origin->wait_ms = WAIT_MS;
		cell_restore_wait_begin(ret_origin->cell, WAIT_MS);
	}
	/* The log begins after slot 1. */
	d.state.slot.n = 0;
	sim_disk_save_begin(&d, ret_origin->cell, (struct slot){1});
	sim_disk_save_end(&d);
	sim_state_copy(&ret_origin->state, &d.state);
	sim_disk_release(&d);
	for (uint32_t i = 0; i < SIM_LOCKS; i++)
		ret_origin->tokens[i] = sim_checker_last_token(over->checker, i);
	return true;
}

void sim_origin_release(struct sim_origin *o)
{
	sim_state_release(&o->state);
	cell_free(o->cell);
}
