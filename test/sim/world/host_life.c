/* Starts a host's process from what its disk holds, and ends it. */
#include "full.h"
#include "gray/gray.h"
#include "members/members.h"
#include "world/disk_damage.h"
#include "world/restored.h"
#include "world/rollback.h"
#include "world/wrong_state.h"

#include <stdio.h>
#include <string.h>

#include "engine/member_list.h"

#define HANDOVER_CHECK_NS (20 * NS_PER_MS)

/* Loads the cell as the disk has it: the saved rows, then the log from there on. */
static void state_recover(struct host *h, struct slot chosen)
{
	struct sim_disk *d = &h->disk;
	struct cell *cell = sim_disk_load(h->world, d);
	struct slot next = d->state.slot;

	/* A state from before the first change does not contain the members with which this replica
	 * joined. */
	if (cell_meta(cell)->members.size == 0 && d->identity.joined.size > 0)
		cell_set_members(cell, d->identity.joined);

	if (h->world->options->mutant == MUTANT_STATE_AHEAD && next.n > d->trimmed.n)
		next.n--;
	engine_load(h->engine, cell, next);
	h->cell = engine_cell(h->engine);
	if (h->world->failed)
		return;
	sim_check_loaded(h);
	while (next.n < chosen.n && !h->world->failed) {
		next = slot_next(next);
		if (next.n > d->newest.n || d->log[next.n].value == NULL)
			sim_fail(h->world, "r%u: slot %llu is chosen and not in its log", h->id.n,
				 (unsigned long long)next.n);
		else
			engine_replay(h->engine, next, d->log[next.n].value);
		sim_host_outputs(h);
	}
}

static void memory_recover(struct host *h, struct paxos_recovered *ret_recovered)
{
	struct sim_disk *d = &h->disk;
	enum sim_mutant mutant = h->world->options->mutant;

	memset(ret_recovered, 0, sizeof(*ret_recovered));
	/* A state above what the log knows as chosen proves that the log went back in time. */
	if (sim_disk_trim_below_state(d) && !d->doubtful)
		d->unsure = true;
	ret_recovered->durable = d->durable;
	ret_recovered->durable.trimmed = d->trimmed;
	ret_recovered->memory = d->blank      ? PAXOS_MEMORY_LOST
				: d->unsure   ? PAXOS_MEMORY_UNSURE
				: d->doubtful ? PAXOS_MEMORY_DOUBTFUL
					      : PAXOS_MEMORY_WHOLE;
	ret_recovered->newest = d->newest;
	ret_recovered->tail = mem_zalloc((d->newest.n + 1) * sizeof(*ret_recovered->tail));
	for (uint64_t n = d->durable.chosen.n; n <= d->newest.n; n++) {
		if (n <= d->trimmed.n || d->log[n].value == NULL)
			continue;
		ret_recovered->tail[ret_recovered->tail_count++] = (struct paxos_accepted){
			.slot = {n},
			.ballot = d->log[n].ballot,
			.value = value_ref(d->log[n].value),
		};
	}
	if (mutant == MUTANT_PROMISE_FORGOTTEN)
		ret_recovered->durable.promised = BALLOT_NONE;
	if (mutant == MUTANT_PROMISE_FORGOTTEN || mutant == MUTANT_NO_RESTART_WAIT)
		ret_recovered->durable.longest_lease_ns = 0;
}

static struct engine *engine_make(struct host *h)
{
	const struct sim_identity *id = &h->disk.identity;
	struct world *w = h->world;
	struct engine_config c = {
		.self = h->id,
		.cell = sim_cell(w),
		.limits = w->limits,
		.watch_limits = w->watch_limits,
		.cache_limits = w->cache_limits,
		.batch_max = w->batch_max,
		.visits_max = w->visits_max,
		.part_bytes = w->part_bytes,
		.chunk_bytes = w->chunk_bytes,
		.audit = true,
		.version = "simulated",
		.lease_ns = w->distance.lease_ns,
		.heartbeat_ns = SIM_HEARTBEAT_NS,
		.drift_ppm = DRIFT_PPM_DEFAULT,
		.stand_back = h->stands_back,
		.bare = !w->options->profile->full,
		.member_count = id->member_count,
	};

	c.cache_limits.lease_ns = w->cache_terms_ns[h->index];
	for (uint32_t i = 0; i < c.member_count; i++)
		c.members[i] = (struct engine_member){
			.replica = id->members[i].replica,
			.incarnation = id->members[i].incarnation,
			.address = sim_host(w, id->members[i].replica)->address,
			.peer_address = sim_host(w, id->members[i].replica)->address,
		};
	return engine_new(&c);
}

static void timers_start(struct host *h)
{
	struct world *w = h->world;

	if (h->server != NULL)
		return;
	sim_push(w, &(struct sim_event){.at_ns = w->now_ns +
						 rng_between(&w->host_rng, 0, 500 * NS_PER_MS),
					.kind = EVENT_MASTER_TIMERS,
					.target = h->index,
					.process = h->process});
}

void sim_host_start(struct host *h)
{
	struct world *w = h->world;
	struct paxos_recovered recovered;

	CHECK(h->state == HOST_DOWN && h->engine == NULL && !h->spare);
	h->process++;
	h->started_ns = w->now_ns;
	h->state = HOST_UP;
	h->tick_at_ns = TIME_NEVER;
	h->resigned = h->stopping = false;
	h->stands_back = h->storage_failed;
	h->storage_failed = false;
	h->epoch.n = 0;
	h->wall_offset_ms = INT64_C(1700000000000) + rng_between(&w->host_rng, -3600000, 3600000);
	if (w->options->profile->lines)
		h->wall_offset_ms = INT64_C(1700000000000) +
				    (w->now_ns - sim_host_now(h)) / NS_PER_MS;
	if (w->options->profile->rolls_all_back)
		sim_rollback_set_clock(h);
	sim_hash(w, h->index, h->process, h->disk.newest.n);
	sim_trace(w,
		  "r%u starts, life %u: promised %llu.%u, state %llu, chosen %llu, newest %llu%s",
		  h->id.n, h->process, (unsigned long long)h->disk.durable.promised.round,
		  h->disk.durable.promised.replica.n, (unsigned long long)h->disk.state.slot.n,
		  (unsigned long long)h->disk.durable.chosen.n,
		  (unsigned long long)h->disk.newest.n,
		  h->disk.unsure     ? ", unsure"
		  : h->disk.doubtful ? ", doubtful"
				     : "");
	sim_work_begin(h);
	if (sim_wrong_state_given_up(h))
		sim_host_state_reset(h);
	sim_snapshot_install(h);
	h->engine = engine_make(h);
	h->cell = engine_cell(h->engine);
	memory_recover(h, &recovered);
	if (sim_damage_found(h) && w->options->mutant != MUTANT_DAMAGE_UNSEEN) {
		recovered.memory = PAXOS_MEMORY_LOST;
	} else {
		state_recover(h, recovered.durable.chosen);
	}
	engine_start(h->engine, sim_host_time(h), &recovered, NULL, rng_next(&w->host_rng));
	h->paxos = engine_paxos(h->engine);
	h->cell = engine_cell(h->engine);
	h->applied = engine_applied(h->engine);
	h->revision = cell_meta(h->cell)->revision;
	sim_memory_found(h, &recovered);
	if (w->options->profile->full)
		sim_server_start(h);
	timers_start(h);
	sim_net_started(h);
	sim_host_drain(h);
}

static void process_release(struct host *h)
{
	sim_work_end(h);
	sim_server_release(h);
	sim_snapshot_release(h);
	engine_free(h->engine);
	h->engine = NULL;
	h->paxos = NULL;
	h->cell = NULL;
	h->pending_count = 0;
	for (uint32_t i = 0; i < h->backlog_count; i++)
		sim_event_release(&h->backlog[i]);
	h->backlog_count = 0;
}

void sim_host_crash(struct host *h)
{
	struct world *w = h->world;

	CHECK(h->state != HOST_DOWN);
	sim_hash(w, h->index, h->process, h->disk.queued);
	sim_trace(w, "r%u crashes", h->id.n);
	if (sim_host_serves(h))
		w->masterless_since_ns = w->now_ns;
	if (h->server != NULL)
		sim_pipes_host_gone(h);
	process_release(h);
	h->state = HOST_DOWN;
	h->granted_until_ns = 0;
	sim_gray_disrupted(w);
	sim_memory_ended(h);
	sim_disk_crash(h);
	if (w->options->mutant == MUTANT_ACCEPTS_LOST) {
		struct ballot promised = h->disk.durable.promised;

		sim_disk_rollback(&h->disk, w->now_ns - 300 * NS_PER_MS);
		h->disk.durable.promised = promised;
		if (h->disk.state.slot.n > h->disk.newest.n)
			h->disk.newest = h->disk.state.slot;
	}
}

void sim_host_state_reset(struct host *h)
{
	struct cell_genesis genesis = sim_cell(h->world);
	struct cell *c;

	CHECK(h->disk.trimmed.n == 0);
	sim_disk_state_clear(&h->disk);
	c = cell_new(&genesis);
	sim_disk_save_begin(&h->disk, c, (struct slot){0});
	sim_disk_save_end(&h->disk);
	cell_free(c);
}

void sim_host_blank(struct host *h)
{
	struct sim_identity id = h->disk.identity;

	CHECK(h->state == HOST_DOWN);
	h->disk.identity.joined = BYTES_NONE;
	sim_disk_release(&h->disk);
	sim_disk_init(&h->disk);
	h->disk.identity = id;
	sim_host_state_reset(h);
	h->disk.blank = true;
}

/* ---- disks that come and go ----------------------------------------------------------------- */

/* Forgets what was remembered of the disk before: it says nothing about this one. */
static void other_disk(struct host *h)
{
	free(h->memory.found.tail);
	h->memory = (struct sim_memory){0};
	h->rolled_back = h->unread = h->storage_failed = false;
	h->applied.n = 0;
}

void sim_host_take_out(struct host *h)
{
	CHECK(!h->spare);
	if (h->state != HOST_DOWN)
		sim_host_crash(h);
	sim_trace(h->world, "r%u: its disk is taken out", h->id.n);
	sim_disk_release(&h->removed_disk);
	h->removed_disk = h->disk;
	h->removed_disk_lost = h->rolled_back || h->unread;
	sim_disk_init(&h->disk);
	h->spare = true;
	other_disk(h);
}

void sim_host_swap(struct host *h)
{
	struct sim_disk disk = h->disk;
	bool lost = h->rolled_back || h->unread;

	CHECK(h->state == HOST_DOWN && h->removed_disk.identity.member_count > 0);
	sim_trace(h->world, "r%u: the removed disk is plugged in", h->id.n);
	h->disk = h->removed_disk;
	h->removed_disk = disk;
	h->spare = false;
	other_disk(h);
	h->removed_disk_lost = lost;
}

/* Reads an identity from the master's answer; returns false if the answer makes no sense. */
static bool identity_read(const struct reply *r, struct incarnation life,
			  struct sim_identity *ret_identity)
{
	struct engine_member nobody = {.replica = {1}, .address = "", .peer_address = ""};
	const struct engine_member *self;
	struct sim_identity id = {.incarnation = life};
	struct member_list list;
	bool sound;

	member_list_init(&list, 1, &nobody);
	sound = member_list_load(&list, r->join.members);
	self = sound ? member_list_find(&list, r->join.replica) : NULL;
	sound = self != NULL && incarnation_equal(self->incarnation, life);
	for (uint32_t i = 0; sound && i < list.count; i++)
		id.members[id.member_count++] = (struct paxos_member){
			.replica = list.members[i].replica,
			.incarnation = list.members[i].incarnation,
		};
	member_list_release(&list);
	*ret_identity = id;
	return sound;
}

void sim_host_join(struct host *h, const struct reply *r, struct incarnation life)
{
	struct sim_identity id;

	CHECK(h->spare && h->state == HOST_DOWN);
	if (!replica_equal(r->join.replica, h->id) || !identity_read(r, life, &id)) {
		sim_fail(h->world, "r%u: what it is told of the cell makes no sense", h->id.n);
		return;
	}
	id.joined = (struct bytes){mem_dup(r->join.members.data, r->join.members.size),
				   r->join.members.size};
	h->disk.identity = id;
	h->spare = false;
	sim_host_state_reset(h);
	sim_trace(h->world, "r%u joins the cell", h->id.n);
	sim_host_start(h);
}

void sim_host_init(struct host *h, struct world *w, uint32_t index)
{
	memset(h, 0, sizeof(*h));
	h->world = w;
	h->index = index;
	h->id.n = index + 1;
	(void)snprintf(h->address, sizeof(h->address), "r%u:1", h->id.n);
	sim_disk_init(&h->disk);
	sim_disk_init(&h->removed_disk);
	h->spare = index >= w->options->replicas;
	if (h->spare)
		return;
	h->disk.identity.incarnation = (struct incarnation){rng_next(&w->host_rng),
							    rng_next(&w->host_rng)};
	sim_host_state_reset(h);
	if (w->options->origin != NULL)
		sim_disk_install(&h->disk, &w->options->origin->state);
}

void sim_host_release(struct host *h)
{
	process_release(h);
	free(h->memory.found.tail);
	free(h->pending);
	free(h->backlog);
	sim_disk_release(&h->disk);
	sim_disk_release(&h->removed_disk);
}

void sim_host_resign(struct host *h)
{
	CHECK(h->state == HOST_UP);
	sim_trace(h->world, "r%u resigns", h->id.n);
	h->resigned = true;
	sim_gray_disrupted(h->world);
	sim_serve_deposed(h);
	engine_resign(h->engine, sim_host_time(h));
	sim_host_drain(h);
}

void sim_host_handover_check(struct host *h)
{
	if (h->resigned)
		return;
	if (engine_handover_is_prepared(h->engine, sim_host_time(h)))
		sim_host_resign(h);
	else
		sim_push(h->world,
			 &(struct sim_event){.at_ns = h->world->now_ns + HANDOVER_CHECK_NS,
					     .kind = EVENT_HANDOVER,
					     .target = h->index,
					     .process = h->process});
}

void sim_host_hand_over(struct host *h)
{
	CHECK(h->state == HOST_UP);
	sim_trace(h->world, "r%u prepares a handover", h->id.n);
	engine_handover_prepare(h->engine, sim_host_time(h));
	sim_host_drain(h);
	if (h->state == HOST_UP)
		sim_host_handover_check(h);
}

void sim_host_storage_failed(struct host *h)
{
	CHECK(h->state == HOST_UP);
	sim_trace(h->world, "r%u: its storage fails", h->id.n);
	h->storage_failed = true;
	engine_storage_failed(h->engine, sim_host_time(h), ERROR_STORAGE_IO, "a write failed");
	sim_host_drain(h);
}

void sim_host_restart(struct host *h)
{
	struct world *w = h->world;

	sim_host_crash(h);
	sim_push(w, &(struct sim_event){.at_ns = w->now_ns + rng_between(&w->disk_rng, NS_PER_MS,
									 100 * NS_PER_MS),
					.kind = EVENT_START,
					.target = h->index,
					.process = h->process});
}
