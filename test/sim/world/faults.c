/* Decides what goes wrong, and when. */
#include "full.h"
#include "gray/gray.h"
#include "members/members.h"
#include "world/disk_damage.h"
#include "world/unreached.h"
#include "world/wrong_state.h"

enum sim_fault {
	FAULT_CRASH,
	FAULT_PAUSE,
	FAULT_CUT,
	FAULT_SLOW_DISK,
	FAULT_DISK_ERROR,
	FAULT_RESIGN,
	FAULT_ROLLBACK,
	FAULT_RESTART_OTHERS,
	FAULT_CLOCK,
	FAULT_WALL,
	FAULT_FLIP,
	FAULT_UNREADABLE,
	FAULT_FULL,
	FAULT_WRONG_STATE,
	FAULT_UNREACHED,
	FAULT_TRANSFER,
	FAULT_COUNT,
};

#define CLOCK_MEAN_NS (10 * NS_PER_S)
#define WALL_STEP_MS INT64_C(3600000)
/* How old the writes are, at least, that a lying disk may take back: the others have surely heard
 * of them, and by that they vet a replica after a start (docs/design.md, 3). */
#define ROLLBACK_KNOWN_NS (1500 * NS_PER_MS)
#define ROLLBACK_MAX_NS (6 * NS_PER_S)
#define POWER_CUT_LOSES_NS (2 * NS_PER_S)

static int64_t mean_of(const struct world *w, enum sim_fault fault)
{
	const struct sim_profile *p = w->options->profile;

	switch (fault) {
	case FAULT_CRASH:
		return p->crash_mean_ns;
	case FAULT_PAUSE:
		return p->pause_mean_ns;
	case FAULT_CUT:
		return p->cut_mean_ns;
	case FAULT_SLOW_DISK:
		return p->slow_disk_mean_ns;
	case FAULT_DISK_ERROR:
		return p->disk_error_mean_ns;
	case FAULT_RESIGN:
		return p->resign_mean_ns;
	case FAULT_ROLLBACK:
		return p->rollback_mean_ns;
	case FAULT_RESTART_OTHERS:
		return p->restart_others_mean_ns;
	case FAULT_FLIP:
		return p->flip_mean_ns;
	case FAULT_UNREADABLE:
		return p->unreadable_mean_ns;
	case FAULT_FULL:
		return p->full_mean_ns;
	case FAULT_WRONG_STATE:
		return p->wrong_state_mean_ns;
	case FAULT_UNREACHED:
		return p->unreached_mean_ns;
	case FAULT_TRANSFER:
		return p->transfer_mean_ns;
	case FAULT_CLOCK:
		return CLOCK_MEAN_NS;
	case FAULT_WALL:
		return p->rolls_all_back ? 0 : CLOCK_MEAN_NS;
	case FAULT_COUNT:
		break;
	}
	return 0;
}

static void schedule(struct world *w, enum sim_fault fault)
{
	int64_t mean_ns = sim_stretched(w, mean_of(w, fault));

	if (mean_ns == 0)
		return;
	sim_push(w,
		 &(struct sim_event){
			 .at_ns = w->now_ns + rng_between(&w->fault_rng, mean_ns / 20, 2 * mean_ns),
			 .kind = EVENT_FAULT,
			 .number = fault,
		 });
}

void sim_faults_schedule(struct world *w)
{
	for (enum sim_fault fault = 0; fault < FAULT_COUNT; fault++)
		schedule(w, fault);
}

/* Returns a host that is up; rather often the one that leads, since a fault does most harm
 * there. */
static struct host *victim(struct world *w)
{
	uint32_t first = (uint32_t)rng_below(&w->fault_rng, w->host_count);
	bool master = rng_chance(&w->fault_rng, 400000) || w->options->profile->masters_only;

	for (uint32_t i = 0; master && i < w->host_count; i++)
		if (w->hosts[i].state == HOST_UP && paxos_role(w->hosts[i].paxos) == PAXOS_MASTER)
			return &w->hosts[i];
	for (uint32_t i = 0; i < w->host_count; i++) {
		struct host *h = &w->hosts[(first + i) % w->host_count];

		if (h->state == HOST_UP)
			return h;
	}
	return NULL;
}

static void start_after(struct world *w, struct host *h, int64_t wait_ns)
{
	sim_push(w, &(struct sim_event){.at_ns = w->now_ns + wait_ns,
					.kind = EVENT_START,
					.target = h->index,
					.process = h->process});
}

static void start_later(struct world *w, struct host *h)
{
	struct rng *rng = &w->fault_rng;
	uint64_t kind = rng_below(rng, 10);
	int64_t wait_ns = kind < 3 || w->calm ? rng_between(rng, NS_PER_MS, 50 * NS_PER_MS)
			  : kind < 8          ? rng_between(rng, 50 * NS_PER_MS, 2 * NS_PER_S)
					      : rng_between(rng, NS_PER_S, 10 * NS_PER_S);

	start_after(w, h, wait_ns);
}

/* Cuts the power: the disk may have lost any number of its last writes, the promise among them. */
static void power_cut(struct world *w, struct host *h)
{
	int64_t span_ns = rng_between(&w->fault_rng, 0, POWER_CUT_LOSES_NS);

	h->disk.unsure = true;
	if (sim_damage_at_limit(w, NULL) || rng_chance(&w->fault_rng, 400000))
		return;
	h->rolled_back = true;
	sim_trace(w, "r%u loses power, and its last writes", h->id.n);
	(void)sim_disk_rollback(&h->disk, w->now_ns - span_ns);
}

static void crash(struct world *w, struct host *h)
{
	if (h == NULL)
		return;
	sim_host_crash(h);
	if (w->options->profile->power_cut_ppm > 0 &&
	    rng_chance(&w->fault_rng, w->options->profile->power_cut_ppm))
		power_cut(w, h);
	/* Sometimes the whole machine restarts, and its clock with it. */
	if (rng_chance(&w->fault_rng, 200000)) {
		h->clock.base_true_ns = h->horizon.booted_ns = w->now_ns;
		h->clock.base_local_ns = rng_between(&w->fault_rng, NS_PER_S, 100 * NS_PER_S);
	}
	start_later(w, h);
}

/* Returns whether a majority is needed now, to elect a master within the time that the profile
 * allows. */
static bool majority_needed(struct world *w)
{
	const struct paxos_membership *lists[2];
	uint32_t count = sim_members_now(w, lists);
	bool needed = false;

	for (uint32_t i = 0; i < count; i++) {
		/* One host that is up may be about to lose its vote. */
		int32_t down = 0, others = w->changes ? -2 : -1;

		for (uint32_t k = 0; k < lists[i]->count; k++) {
			const struct paxos_member *m = &lists[i]->members[k];

			others += m->voting;
			down += m->voting && (sim_host(w, m->replica)->state != HOST_UP ||
					      !sim_member_is_there(w, m));
		}
		needed = needed || down >= others / 2;
	}
	return w->options->profile->masterless_max_ns > 0 && needed;
}

static void crash_some(struct world *w)
{
	uint32_t count = 1;
	bool alone = w->options->profile->masters_only;

	if (majority_needed(w))
		return;
	if (!alone && rng_chance(&w->fault_rng, 150000))
		count = (uint32_t)rng_between(&w->fault_rng, 2, w->host_count);
	for (uint32_t i = 0; i < count; i++)
		crash(w, victim(w));
}

static void pause_host(struct world *w, struct host *h)
{
	int64_t long_ns = rng_chance(&w->fault_rng, 600000) ? 800 * NS_PER_MS : 8 * NS_PER_S;

	if (h == NULL)
		return;
	sim_trace(w, "r%u is paused", h->id.n);
	h->state = HOST_PAUSED;
	sim_push(w, &(struct sim_event){.at_ns = w->now_ns +
						 rng_between(&w->fault_rng, NS_PER_MS, long_ns),
					.kind = EVENT_RESUME,
					.target = h->index,
					.process = h->process});
}

/* Pauses the master, which keeps its lease, and restarts all other replicas at once: one that
 * forgets what it promised elects a second master. */
static void restart_others(struct world *w)
{
	struct host *master = NULL;

	for (uint32_t i = 0; i < w->host_count; i++)
		if (sim_host_serves(&w->hosts[i]))
			master = &w->hosts[i];
	if (master == NULL)
		return;
	pause_host(w, master);
	for (uint32_t i = 0; i < w->host_count; i++) {
		struct host *h = &w->hosts[i];

		if (h == master || h->state != HOST_UP)
			continue;
		sim_host_crash(h);
		start_after(w, h, rng_between(&w->fault_rng, NS_PER_MS, 20 * NS_PER_MS));
	}
}

static void slow_disk(struct world *w)
{
	struct host *h = victim(w);

	if (h == NULL)
		return;
	h->disk.slow_until_ns = w->now_ns + rng_between(&w->fault_rng, NS_PER_MS, 4 * NS_PER_S);
	sim_trace(w, "r%u: its disk hangs", h->id.n);
}

static void disk_error(struct world *w)
{
	struct host *h = victim(w);

	if (h == NULL || h->storage_failed)
		return;
	sim_host_storage_failed(h);
	sim_push(w, &(struct sim_event){.at_ns = w->now_ns + rng_between(&w->fault_rng, NS_PER_MS,
									 500 * NS_PER_MS),
					.kind = EVENT_STOP,
					.target = h->index,
					.process = h->process});
}

static void resign(struct world *w)
{
	struct host *h = victim(w);

	if (h == NULL || h->resigned)
		return;
	/* An operator who is in a hurry does not wait for the preparation. */
	if (w->apps != NULL && rng_chance(&w->cache_rng, 700000))
		sim_host_hand_over(h);
	else
		sim_host_resign(h);
}

void sim_fault_stopped(struct world *w, struct host *h)
{
	sim_host_crash(h);
	start_later(w, h);
}

/* Replaces the disk by an empty one, or makes it forget what it had synced. */
static void rollback(struct world *w)
{
	struct host *h = victim(w);
	uint32_t i;
	int64_t since_ns = w->now_ns - rng_between(&w->fault_rng, ROLLBACK_KNOWN_NS + NS_PER_S,
						   ROLLBACK_MAX_NS);

	if (h == NULL || h->rolled_back || sim_damage_at_limit(w, NULL) ||
	    paxos_role(h->paxos) == PAXOS_MASTER || paxos_role(h->paxos) == PAXOS_UNVETTED)
		return;
	i = h->disk.undo_count;
	while (i > 0 && h->disk.undo[i - 1].at_ns > since_ns)
		i--;
	if (i == h->disk.undo_count || h->disk.undo[i].at_ns > w->now_ns - ROLLBACK_KNOWN_NS)
		return;
	crash(w, h);
	h->rolled_back = true;
	h->disk.doubtful = false;
	if (rng_chance(&w->fault_rng, 300000)) {
		sim_trace(w, "r%u: its disk is blank", h->id.n);
		sim_host_blank(h);
	} else {
		/* If state.db stayed as it was, a state above the log would reveal the loss. */
		bool state_too = rng_chance(&w->fault_rng, 700000);

		sim_trace(w, "r%u: its disk goes back in time", h->id.n);
		sim_disk_rollback(&h->disk, since_ns);
		if (state_too && h->disk.trimmed.n == 0)
			sim_host_state_reset(h);
	}
}

static int32_t draw_rate(struct world *w)
{
	int32_t bound = w->options->profile->drift_ppm;

	if (w->options->mutant == MUTANT_WILD_CLOCK)
		bound = 200000;
	/* Prefers the extremes, which are most likely to do harm. */
	if (rng_chance(&w->fault_rng, 500000))
		return rng_chance(&w->fault_rng, 500000) ? bound : -bound;
	return (int32_t)rng_between(&w->fault_rng, -bound, bound);
}

void sim_fault_clock(struct world *w, struct host *h)
{
	sim_clock_change_rate(&h->clock, w->now_ns, draw_rate(w));
}

void sim_fault(struct world *w, uint64_t fault)
{
	if (w->calm)
		return;
	sim_hash(w, fault, w->queue.count, 0);
	switch ((enum sim_fault)fault) {
	case FAULT_CRASH:
		crash_some(w);
		break;
	case FAULT_PAUSE:
		if (!majority_needed(w))
			pause_host(w, victim(w));
		break;
	case FAULT_CUT:
		sim_net_fault(w);
		break;
	case FAULT_SLOW_DISK:
		slow_disk(w);
		break;
	case FAULT_DISK_ERROR:
		disk_error(w);
		break;
	case FAULT_RESIGN:
		resign(w);
		break;
	case FAULT_ROLLBACK:
		rollback(w);
		break;
	case FAULT_RESTART_OTHERS:
		restart_others(w);
		break;
	case FAULT_CLOCK:
		/* A tick in the queue comes when the old rate said: early or late. */
		sim_fault_clock(w, &w->hosts[rng_below(&w->fault_rng, w->host_count)]);
		break;
	case FAULT_WALL:
		/* Moves the wall clock by up to an hour, forward or back: only what is displayed
		 * and the first revision of an epoch may change. */
		if (w->lines != NULL)
			break;
		w->hosts[rng_below(&w->fault_rng, w->host_count)].wall_offset_ms +=
			rng_between(&w->fault_rng, -WALL_STEP_MS, WALL_STEP_MS);
		break;
	case FAULT_FLIP:
		sim_damage_flip_bit(w);
		break;
	case FAULT_UNREADABLE:
		sim_damage_unreadable(w);
		break;
	case FAULT_FULL:
		sim_damage_disk_full(w, victim(w));
		break;
	case FAULT_WRONG_STATE:
		sim_wrong_state_cause(w, victim(w));
		break;
	case FAULT_UNREACHED:
		sim_unreached(w, victim(w));
		break;
	case FAULT_TRANSFER:
		sim_transfer_at_random(w);
		break;
	case FAULT_COUNT:
		CHECK_UNREACHABLE("no fault");
	}
	schedule(w, (enum sim_fault)fault);
}

void sim_faults_calm(struct world *w)
{
	sim_trace(w, "the faults stop");
	sim_replace_check(w);
	w->calm = true;
	sim_net_calm(w);
	sim_gray_calm(w);
	if (w->apps != NULL)
		sim_apps_calm(w);
	for (uint32_t i = 0; i < w->host_count; i++) {
		struct host *h = &w->hosts[i];

		sim_disk_calm(h);
		h->unreached_until_ns = 0;
		if (h->state == HOST_PAUSED)
			sim_host_resume(h);
		/* A full disk has space again, and its daemon restarts at once. */
		if (h->state == HOST_UP && h->storage_failed)
			sim_host_crash(h);
		sim_operator_disk_back(w, h);
		if (h->state == HOST_DOWN && !h->spare)
			sim_host_start(h);
	}
}
