/* Makes backups, and the beginning of a restored cell: see restored.h. */
#include "world/restored.h"

#include "claims/claims.h"
#include "world/disk_damage.h"

#define BACKUP_PPM 250000 /* share of the seeds with a backup */
#define AGAIN_NS NS_PER_S
#define WAIT_MS 8000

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
	if (w->options->origin == NULL &&
	    (w->options->profile->restores || rng_chance(&w->backup_rng, BACKUP_PPM)))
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
	sim_state_copy(&w->backup, &h->disk.state);
}

static uint64_t holder_count(const struct cell *c)
{
	uint64_t count = 0;

	for (const struct node *n = cell_locked_after(c, 0); n != NULL;
	     n = cell_locked_after(c, n->instance))
		count += n->lock->holder_count;
	return count;
}

/* Makes a restored cell. Its numbers continue from the clock, which is ahead of the numbers of any
 * cell: daemon/store/backup/successor.c. */
static void restored_begin(struct world *over, struct cell *c)
{
	const struct cell_meta *m = cell_meta(c);
	struct cell_genesis genesis = genesis_of(ID_RESTORED);
	int64_t now_s = m->wall_unix_ms / 1000 + 60;
	const uint64_t holds = m->history.last_number + holder_count(c);
	const bool has_history = m->format >= CELL_FORMAT_HISTORY;
	const uint64_t claims = sim_claims_fingerprint(c);

	genesis.wall_unix_ms = now_s * 1000;
	cell_become_successor(c, &genesis, (struct revision){(uint64_t)now_s << 20},
			      (struct epoch){m->epoch.n + ((uint64_t)1 << 10)});
	if (sim_claims_fingerprint(c) != claims)
		sim_fail(over, "C1: a restore changes a claim, or its remaining time");
	if (has_history && m->history.last_number + cell_claim_count(c) != holds)
		sim_fail(over, "a restore ends other holds than those of the backup");
	/* The first election would hide this, but it raises nothing in a cell of one replica. */
	for (uint32_t i = 0; i < SIM_LOCKS; i++) {
		if (sim_checker_last_token(over->checker, i) > m->revision.n)
			sim_fail(over, "a restored cell begins below a token of the former one");
	}
}

bool sim_origin_make(struct world *over, struct sim_origin *ret_origin)
{
	struct sim_disk d;

	if (over->backup.slot.n == 0)
		return false;
	sim_disk_init(&d);
	sim_state_copy(&d.state, &over->backup);
	ret_origin->cell = sim_disk_load(over, &d);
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
