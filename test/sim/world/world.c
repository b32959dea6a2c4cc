#include "apps/cacher.h"
#include "capacity/capacity.h"
#include "checks/convergence.h"
#include "apps/watcher.h"
#include "apps/reaper.h"
#include "claims/claims.h"
#include "lines/lines.h"
#include "fleet/fleet.h"
#include "gateways/gateways.h"
#include "gray/gray.h"
#include "members/members.h"
#include "scenario/scenario.h"
#include "world/restored.h"
#include "world/rollback.h"
#include "world/tiny_limits.h"
#include "world/unreached.h"
#include "world/wrong_state.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* The faults stop this long before the workload ends. */
#define CALM_BEFORE_END_NS (15 * NS_PER_S)
#define PROBE_MAX_NS (100 * NS_PER_MS)
#define SMALL_LIMIT_PPM 150000 /* share of the seeds in which one limit of the master is small */
#define SHORT_LOGS_PPM 250000  /* share of the seeds with a small keep-slots */
#define OUTCOMES_BYTES (128u << 10) /* the least, so that the ring of a long run is full */
#define CHANGES_PPM 700000          /* share of the seeds in which members change */
/* Ends a run with a loop that only a violation can stop. */
#define TOLERATED_MAX 100000

void sim_hash(struct world *w, uint64_t a, uint64_t b, uint64_t c)
{
	uint64_t hash = w->trace_hash;

	hash = (hash ^ a) * UINT64_C(0x9e3779b97f4a7c15);
	hash = (hash ^ hash >> 32 ^ b) * UINT64_C(0xbf58476d1ce4e5b9);
	hash = (hash ^ hash >> 29 ^ c) * UINT64_C(0x94d049bb133111eb);
	hash = (hash ^ hash >> 31 ^ (uint64_t)w->now_ns) * UINT64_C(0x9e3779b97f4a7c15);
	w->trace_hash = hash ^ hash >> 30;
}

void sim_trace(struct world *w, const char *format, ...)
{
	va_list arguments;

	if (!w->options->trace)
		return;
	printf("%11.6f ", (double)w->now_ns / 1e9);
	va_start(arguments, format);
	vprintf(format, arguments);
	va_end(arguments);
	putchar('\n');
}

void sim_fail(struct world *w, const char *format, ...)
{
	va_list arguments;

	if (w->failed)
		return;
	va_start(arguments, format);
	vsnprintf(w->failure, sizeof(w->failure), format, arguments);
	va_end(arguments);
	sim_trace(w, "VIOLATED %s", w->failure);
	w->failed = w->options->tolerates == NULL || !w->options->tolerates(w->failure) ||
		    ++w->tolerated > TOLERATED_MAX;
}

/* A master that started less than this long ago counts as young. A master takes no disk as gone
 * before the member was silent for ten seconds, as far as it knows itself, and a master that has
 * just started knows nothing. */
#define YOUNG_NS (12 * NS_PER_S)

/* Returns whether the cell must wait for a replica that is down, because the last write of a
 * majority may be torn (daemon/paxos/recovery/recall.c). */
static bool recall_waits(const struct world *w)
{
	uint32_t doubtful = 0, down = 0, count = 0;

	for (uint32_t i = 0; i < w->host_count; i++) {
		const struct host *h = &w->hosts[i];

		if (h->spare)
			continue;
		count++;
		doubtful += h->disk.doubtful;
		down += h->state == HOST_DOWN;
	}
	return down > 0 && doubtful > count / 2;
}

static void probe(struct world *w)
{
	int64_t bound_ns = w->options->profile->masterless_max_ns;

	if (w->scenario == NULL)
		bound_ns = sim_stretched(w, bound_ns);

	/* Allows a longer time without a master where members change: one fault may come on top of
	 * a disk that is gone. The time for which a recall must wait does not count either. */
	if ((w->changes && !sim_members_can_spare_one(w)) || recall_waits(w))
		w->excused_ns = w->now_ns;

	for (uint32_t i = 0; i < w->host_count; i++) {
		sim_server_check_questions(&w->hosts[i]);
		if (!sim_host_serves(&w->hosts[i]))
			continue;
		sim_check_read(&w->hosts[i], sim_checker_acked_revision(w->checker));
		w->served_ns = w->now_ns;
		if (w->now_ns - w->hosts[i].started_ns < YOUNG_NS)
			w->young_ns = w->now_ns;
	}
	sim_wrong_state_check(w);
	sim_unreached_check(w);
	sim_gateways_probe(w);
	sim_gray_probe(w);
	sim_capacity_probe(w);
	sim_claims_probe(w);
	sim_lines_probe(w);
	sim_reaper_probe(w);
	sim_scenario_starve(w);
	if (w->now_ns - w->served_ns > NS_PER_S)
		w->masterless_ns = w->now_ns;
	if (bound_ns > 0 && w->now_ns - w->served_ns > bound_ns &&
	    w->now_ns - w->excused_ns > bound_ns)
		sim_fail_bound(w, "liveness: no master for longer than %d ms",
			       (int)(bound_ns / NS_PER_MS));
	sim_push(w, &(struct sim_event){.at_ns = w->now_ns +
						 rng_between(&w->host_rng, 1, PROBE_MAX_NS),
					.kind = EVENT_PROBE});
}

static void start(struct host *h, uint32_t process)
{
	if (h->state == HOST_DOWN && h->process == process && !h->spare)
		sim_host_start(h);
}

static void resume(struct host *h, uint32_t process)
{
	if (h->state == HOST_PAUSED && h->process == process)
		sim_host_resume(h);
}

static void handle(struct world *w, struct sim_event *e)
{
	struct host *h = &w->hosts[e->target < MEMBERS_MAX ? e->target : 0];

	switch (e->kind) {
	case EVENT_CLIENT:
		sim_client_act(w, e->target);
		break;
	case EVENT_REPLY:
		sim_client_reply(w, e->payload);
		break;
	case EVENT_START:
		start(h, e->process);
		break;
	case EVENT_RESUME:
		resume(h, e->process);
		break;
	case EVENT_FAULT:
		sim_fault(w, e->number);
		break;
	case EVENT_HEAL:
		sim_net_heal(w, e->number);
		break;
	case EVENT_CALM:
		sim_faults_calm(w);
		break;
	case EVENT_PROBE:
		probe(w);
		break;
	case EVENT_BACKUP:
		sim_backup_take(w);
		break;
	case EVENT_PACKET_TO_HOST:
	case EVENT_PIPE_CLOSED:
		sim_pipe_event(w, e);
		break;
	case EVENT_PACKET_TO_APP:
	case EVENT_PIPE_LOST:
	case EVENT_RACE:
	case EVENT_ANSWER:
	case EVENT_APP_TICK:
	case EVENT_APP_ACT:
	case EVENT_WATCHER_ACT:
	case EVENT_CACHER_ACT:
	case EVENT_LOCKER_ACT:
	case EVENT_APP_START:
	case EVENT_APP_RESUME:
	case EVENT_BYTES_TO_GATEWAY:
		sim_app_event(w, e);
		break;
	case EVENT_BYTES_TO_ZK_CLIENT:
	case EVENT_ZK_CLIENT:
		sim_zk_client_event(w, e);
		break;
	case EVENT_FLEET:
		sim_fleet_event(w, e);
		break;
	case EVENT_EXODUS:
		sim_visitors_leave(w);
		break;
	case EVENT_OPERATOR:
		sim_operator_act(w);
		break;
	case EVENT_MEMBER_CALL:
	case EVENT_MEMBER_CALL_ANSWERED:
		sim_member_call_event(w, e);
		break;
	case EVENT_DISK_BACK:
		sim_operator_disk_back(w, h);
		break;
	case EVENT_STORAGE:
		sim_check_storage(w, e->payload);
		break;
	default:
		sim_host_event(h, e);
	}
}

/* Draws a rate below the profile's bound, so that every seed has a character of its own. */
static uint32_t draw_below(struct world *w, uint32_t bound_ppm)
{
	if (bound_ppm == 0 || rng_chance(&w->fault_rng, 250000))
		return 0;
	return (uint32_t)rng_below(&w->fault_rng, bound_ppm + 1);
}

/* Draws how much of its log a replica keeps. Profiles that rebuild a state from the first slot on
 * need all of it. */
static void keep_slots_draw(struct world *w, uint64_t seed)
{
	const struct sim_profile *p = w->options->profile;
	struct rng rng;

	rng_init(&rng, ~seed);
	if (p->rollback_mean_ns == 0 && p->wrong_state_mean_ns == 0 && p->visitors == 0 &&
	    rng_chance(&rng, SHORT_LOGS_PPM))
		w->keep_slots = rng_between(&rng, 0, rng_chance(&rng, 500000) ? 3 : 40);
}

/* In half of the seeds the batches are so small that a few clients leave work unfinished. */
static uint32_t batch_max_draw(struct rng *rng)
{
	return rng_chance(rng, 500000) ? (uint32_t)rng_between(rng, 1, 2) : 0;
}

/* Draws limits that the apps reach, so that the master refuses some of their calls for now. */
static void limits_draw(struct world *w, uint64_t seed)
{
	const uint32_t gateways = w->options->profile->gateways;
	const uint32_t apps = w->options->clients + (gateways > 0 ? gateways + SIM_ZK_CLIENTS : 0);
	struct rng rng;

	rng_init(&rng, seed);
	/* A cell that is at its limits refuses bystanders too. */
	if (w->options->profile->neighbours)
		return;
	w->limits.outcomes_bytes = OUTCOMES_BYTES;
	if (w->options->profile->visitors > 0 || w->options->profile->bystander ||
	    w->options->profile->fills)
		return;
	if (rng_chance(&rng, SMALL_LIMIT_PPM))
		w->limits.pending = (uint32_t)rng_between(&rng, 1, 6);
	if (w->options->profile->pending_max != 0)
		w->limits.pending = w->options->profile->pending_max;
	if (rng_chance(&rng, SMALL_LIMIT_PPM))
		w->limits.held = (uint32_t)rng_between(&rng, apps, 2 * (int64_t)apps);
	if (rng_chance(&rng, SMALL_LIMIT_PPM))
		w->limits.sessions = (uint32_t)rng_between(&rng, apps, apps + 2);
}

void sim_world_begin(struct world *w, const struct sim_options *options, uint64_t seed)
{
	struct sim_scenario *scenario = w->scenario;
	struct rng root;

	memset(w, 0, sizeof(*w));
	w->scenario = scenario;
	w->options = options;
	w->seed = seed;
	rng_init(&root, seed);
	rng_init(&w->net_rng, rng_next(&root));
	rng_init(&w->disk_rng, rng_next(&root));
	rng_init(&w->fault_rng, rng_next(&root));
	rng_init(&w->client_rng, rng_next(&root));
	rng_init(&w->host_rng, rng_next(&root));
	rng_init(&w->member_rng, rng_next(&root));
	rng_init(&w->backup_rng, rng_next(&root));
	rng_init(&w->work_rng, rng_next(&root));
	rng_init(&w->watch_rng, rng_next(&root));
	rng_init(&w->cache_rng, rng_next(&root));
	sim_distance_draw(w, rng_next(&root));
	w->keep_slots = -1;
	sim_cache_limits_draw(w);
	w->batch_max = scenario != NULL ? scenario->batch_max : batch_max_draw(&root);
	if (options->draws_limits)
		limits_draw(w, rng_next(&root));
	else if (scenario != NULL)
		w->limits = scenario->limits;
	if (scenario == NULL)
		sim_watch_limits_draw(w);
	else
		w->watch_limits = scenario->watch_limits;
	w->watch_limits.urgent_work = w->cache_limits.invalidated = w->batch_max;
	w->works = scenario == NULL && rng_chance(&w->work_rng, options->profile->works_ppm);
	sim_tiny_parts_draw(w);
	/* A cell that has lost power waits for all its members: none may be gone for good. And a
	 * replica that gives up its state rebuilds it from its log, which begins later where
	 * members change. */
	w->changes = options->profile->power_cut_ppm == 0 && !options->profile->rolls_all_back &&
		     options->profile->wrong_state_mean_ns == 0 && options->spares > 0 &&
		     !options->profile->bystander && options->profile->fleet == FLEET_NONE &&
		     (scenario != NULL || rng_chance(&w->member_rng, CHANGES_PPM) ||
		      options->profile->replaces);
	w->host_count = options->replicas + (w->changes ? options->spares : 0);
	if (w->host_count > MEMBERS_MAX)
		w->host_count = MEMBERS_MAX;
	w->net.loss_ppm = draw_below(w, options->profile->loss_ppm);
	w->net.duplicate_ppm = draw_below(w, options->profile->duplicate_ppm);
	w->net.slow_ppm = draw_below(w, options->profile->slow_ppm);
	w->checker = sim_checker_new(w);
	for (uint32_t i = 0; i < w->host_count; i++) {
		sim_host_init(&w->hosts[i], w, i);
		w->hosts[i].clock.base_local_ns = rng_between(&w->host_rng, NS_PER_S,
							      1000 * NS_PER_S);
		sim_fault_clock(w, &w->hosts[i]);
	}
	sim_members_begin(w);
	sim_gray_begin(w);
	sim_capacity_begin(w);
	sim_claims_begin(w);
	sim_lines_begin(w);
	sim_reaper_begin(w);
	if (options->profile->full)
		sim_apps_start(w);
	for (uint32_t i = 0; i < options->replicas; i++)
		sim_host_start(&w->hosts[i]);
	for (uint32_t i = 0; i < options->clients && !options->profile->full; i++)
		sim_client_init(w, i);
}

bool sim_world_step(struct world *w, int64_t limit_ns)
{
	struct sim_event e;

	if (w->queue.count == 0 || w->queue.heap[0].at_ns > limit_ns)
		return false;
	sim_pop(w, &e);
	CHECK(e.at_ns >= w->now_ns);
	w->now_ns = e.at_ns;
	w->steps++;
	handle(w, &e);
	sim_event_release(&e);
	return true;
}

void sim_world_calm_schedule(struct world *w)
{
	const int64_t calm_ns = w->options->until_ns - sim_stretched(w, CALM_BEFORE_END_NS);

	CHECK(calm_ns >= w->now_ns);
	sim_push(w, &(struct sim_event){.at_ns = calm_ns, .kind = EVENT_CALM});
}

void sim_world_prepare(struct world *w, const struct sim_options *options, uint64_t seed)
{
	sim_world_begin(w, options, seed);
	keep_slots_draw(w, seed);
	w->stretched = *options;
	w->stretched.until_ns = sim_stretched(w, options->until_ns);
	w->options = &w->stretched;
	sim_trace(w, "%u sites, up to %lld ms apart; lease %lld ms; keep-slots %lld",
		  w->distance.sites, (long long)(w->distance.longest_ns / NS_PER_MS),
		  (long long)(w->distance.lease_ns / NS_PER_MS), (long long)w->keep_slots);
	sim_faults_schedule(w);
	sim_world_calm_schedule(w);
	if (w->changes)
		sim_operator_begin(w);
	sim_backup_schedule(w);
	sim_push(w, &(struct sim_event){.at_ns = 0, .kind = EVENT_PROBE});
}

void sim_world_run(struct world *w, const struct sim_options *options, uint64_t seed)
{
	sim_world_prepare(w, options, seed);
	if (options->profile->rolls_all_back)
		sim_rollback_play(w, options);
	options = w->options;
	while (!w->failed && w->undetectable == 0 && sim_world_step(w, options->until_ns))
		;
	sim_converge(w);
	sim_hash(w, w->steps, w->attempts, w->failed);
}

void sim_world_release(struct world *w)
{
	struct sim_event e;

	for (uint32_t i = 0; i < w->host_count; i++)
		sim_host_release(&w->hosts[i]);
	sim_apps_release(w);
	while (sim_pop(w, &e))
		sim_event_release(&e);
	free(w->queue.heap);
	free(w->gray);
	free(w->capacity);
	sim_claims_release(w);
	free(w->reaper);
	free(w->lines);
	sim_checker_free(w->checker);
	sim_members_release(w);
	sim_state_release(&w->backup);
	sim_state_release(&w->older_backup);
}
