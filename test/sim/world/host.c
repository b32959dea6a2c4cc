/*
 * A replica's process: does for the engine what daemon/replica does, with simulated time, disk and
 * network.
 */
#include "full.h"
#include "gray/gray.h"
#include "lines/lines.h"
#include "members/members.h"
#include "world/disk_damage.h"
#include "world/wrong_state.h"

#include <string.h>

#define SERVE_MAX 64       /* slots in an answer to LEARN */
#define OUTPUTS_MAX 100000 /* after one event: more is an endless loop */

int64_t sim_host_now(const struct host *h)
{
	return sim_clock_local(&h->clock, h->world->now_ns);
}

struct engine_time sim_host_time(const struct host *h)
{
	int64_t now_ns = sim_host_now(h);

	return (struct engine_time){now_ns, h->wall_offset_ms + now_ns / NS_PER_MS};
}

bool sim_host_leased(const struct host *h)
{
	return h->state != HOST_DOWN && paxos_role(h->paxos) == PAXOS_MASTER &&
	       sim_host_now(h) < paxos_lease_until(h->paxos);
}

bool sim_host_serves(const struct host *h)
{
	return h->state == HOST_UP && engine_serves(h->engine, sim_host_now(h));
}

/* ---- what has happened ---------------------------------------------------------------------- */

static void failover_note(struct world *w)
{
	if (w->masterless_since_ns != 0 && w->failover_count < SIM_FAILOVERS_MAX)
		w->failover_ns[w->failover_count++] = w->now_ns - w->masterless_since_ns;
	w->masterless_since_ns = 0;
}

static void applied_check(struct host *h, const struct engine_applied *a)
{
	struct world *w = h->world;

	if (a->first) {
		sim_hash(w, h->index, a->slot.n, value_checksum(a->value));
		sim_trace(w, "r%u applies slot %llu (%u commands)", h->id.n,
			  (unsigned long long)a->slot.n, value_command_count(a->value));
		sim_check_chosen(h, a->slot, a->value);
	}
	if (a->entry == NULL)
		return;
	if (a->entry->kind == ENTRY_KIND_END)
		sim_fail(w, "r%u: a command in the log cannot be decoded", h->id.n);
	sim_check_applied(h, a->entry, a->outcome);
	if (a->entry->kind == ENTRY_EPOCH &&
	    engine_epoch(h->engine).n == a->outcome->result.revision.n)
		failover_note(w);
	if (h->server == NULL)
		sim_serve_applied(h, a->entry, a->outcome);
}

static void elected_note(struct host *h)
{
	sim_hash(h->world, h->index, paxos_ballot(h->paxos).round, 0);
	sim_trace(h->world, "r%u is elected", h->id.n);
	h->world->elections++;
	h->world->elected_ns = h->world->now_ns;
}

/* ---- what the engine asks for --------------------------------------------------------------- */

static void job_begin(struct host *h, const struct engine_job *job)
{
	struct world *w = h->world;

	sim_push(w, &(struct sim_event){.at_ns = w->now_ns +
						 rng_between(&w->disk_rng, 0, 5 * NS_PER_MS),
					.kind = EVENT_JOB,
					.target = h->index,
					.process = h->process,
					.payload = sim_job_copy(job)});
}

static void messages_send(struct host *h, const struct engine_output *out)
{
	for (uint32_t i = 0; i < out->message_count; i++) {
		const struct paxos_message *m = &out->messages[i].message;
		struct paxos_message mutated;

		if (h->world->options->mutant != MUTANT_NONE) {
			mutated = *m;
			sim_mutate_sent(h, &mutated);
			m = &mutated;
		}
		sim_memory_sent(h, m);
		sim_work_sent(h, m);
		sim_net_send(h, out->messages[i].to, m, out->messages[i].is_bulk);
	}
	for (uint32_t i = 0; i < out->peer_message_count; i++)
		sim_net_send_peer_message(h, &out->peer_messages[i]);
}

static void save(struct host *h)
{
	struct world *w = h->world;
	bool accepted = !h->disk.saving;

	if (accepted) {
		sim_disk_save_begin(&h->disk, h->cell, engine_applied(h->engine));
		sim_push(w, &(struct sim_event){.at_ns = w->now_ns + rng_between(&w->disk_rng,
										 NS_PER_MS,
										 50 * NS_PER_MS),
						.kind = EVENT_SAVED,
						.target = h->index,
						.process = h->process});
	}
	engine_saved(h->engine, sim_host_time(h), accepted, 0);
}

void sim_host_carry_out(struct host *h, const struct engine_output *out)
{
	if (h->paxos != NULL && h->peak_chosen < paxos_chosen(h->paxos).n)
		h->peak_chosen = paxos_chosen(h->paxos).n;
	for (uint32_t i = 0; i < out->note_count; i++) {
		sim_trace(h->world, "r%u: %s", h->id.n, out->notes[i].text);
		sim_check_promotion(h, out->notes[i].text);
		sim_check_candidacy(h, out->notes[i].text);
	}
	for (uint32_t i = 0; i < out->answer_count; i++)
		if (sim_is_member_call(out->answers[i].call))
			sim_member_call_answer(h, &out->answers[i]);
	if (h->server != NULL)
		sim_server_carry_out(h, out);
	messages_send(h, out);
	for (uint32_t i = 0; i < out->write_count; i++)
		sim_disk_write(h, &out->writes[i]);
	for (uint32_t i = 0; i < out->job_count; i++)
		job_begin(h, &out->jobs[i]);
	if (out->peers_changed && h->paxos != NULL)
		sim_net_peers_changed(h);
	if (out->vetted)
		h->disk.doubtful = h->disk.unsure = false;
	if (out->save)
		save(h);
	if (out->elected)
		elected_note(h);
	if (out->deposed) {
		sim_serve_deposed(h);
		sim_gray_deposed(h);
	}
	if (out->applied.slot.n != 0)
		applied_check(h, &out->applied);
	h->applied = engine_applied(h->engine);
	h->epoch = engine_epoch(h->engine);
}

void sim_host_outputs(struct host *h)
{
	const struct engine_output *out;
	uint32_t count = 0;

	while (!h->world->failed && (out = engine_output(h->engine, sim_host_time(h))) != NULL) {
		sim_host_carry_out(h, out);
		if (++count > OUTPUTS_MAX)
			sim_fail(h->world, "r%u: its engine never comes to rest", h->id.n);
	}
}

static void tick_schedule(struct host *h)
{
	struct world *w = h->world;
	int64_t next_ns = engine_next_tick(h->engine, sim_host_time(h));
	int64_t at_ns = sim_clock_true(&h->clock, next_ns);

	if (at_ns < w->now_ns)
		at_ns = w->now_ns;
	if (at_ns >= h->tick_at_ns)
		return;
	h->tick_at_ns = at_ns;
	sim_push(w, &(struct sim_event){.at_ns = at_ns,
					.kind = EVENT_TICK,
					.target = h->index,
					.process = h->process});
}

/* Ends the process when another replica leads, or none will. */
static void resigned_check(struct host *h)
{
	struct world *w = h->world;

	if (!h->resigned || h->stopping || !engine_handed_over(h->engine, sim_host_time(h)))
		return;
	h->stopping = true;
	sim_push(w, &(struct sim_event){.at_ns = w->now_ns + rng_between(&w->host_rng, NS_PER_MS,
									 300 * NS_PER_MS),
					.kind = EVENT_STOP,
					.target = h->index,
					.process = h->process});
}

void sim_host_idle(struct host *h)
{
	sim_wrong_state_react(h);
	sim_lines_host_idle(h);
	resigned_check(h);
	tick_schedule(h);
	if (engine_wants_restart(h->engine) && !h->world->failed)
		sim_host_restart(h);
}

void sim_host_drain(struct host *h)
{
	if (h->work.slowness > 0) {
		sim_work_drain(h);
		return;
	}
	sim_host_outputs(h);
	if (h->server != NULL && h->state == HOST_UP && sim_server_late_entry(h))
		sim_host_outputs(h);
	/* The disk of this mutant reports its writes as durable too early. */
	if (h->world->options->mutant == MUTANT_PERSISTED_EARLY && !h->storage_failed &&
	    h->disk.submitted > h->disk.reported) {
		h->disk.reported = h->disk.submitted;
		engine_persisted(h->engine, sim_host_time(h), h->disk.submitted);
		sim_host_outputs(h);
	}
	sim_check_step(h);
	sim_host_idle(h);
}

/* ---- events --------------------------------------------------------------------------------- */

static void on_message(struct host *h, struct sim_event *e)
{
	struct paxos_message *m = e->payload;
	struct codec_frame frame = {.message_count = 1, .messages = m};

	sim_memory_delivered(&h->world->hosts[e->source], h, m);
	sim_mutate_received(h, e->source, m);
	engine_peer_frame(h->engine, sim_host_time(h), h->world->hosts[e->source].id, &frame);
	sim_host_drain(h);
}

static void on_peer_frame(struct host *h, struct sim_event *e)
{
	const struct sim_peer_frame *l = e->payload;

	engine_peer_frame(h->engine, sim_host_time(h), h->world->hosts[e->source].id, &l->frame);
	sim_host_drain(h);
}

/* Reads durable slots for a replica that catches up, apart from the loop, as the store does. */
static void log_read(struct host *h, const struct engine_job *job)
{
	struct paxos_accepted entries[SERVE_MAX];
	struct sim_disk *d = &h->disk;
	enum error error = ERROR_OK;
	uint32_t count = 0;
	size_t size_bytes = 0;

	if (sim_damage_read_fails(h, job->from, job->through))
		error = ERROR_STORAGE_CORRUPT;
	for (uint64_t n = job->from.n; n <= job->through.n && n <= d->newest.n; n++) {
		if (error != ERROR_OK || d->log[n].value == NULL || count == SERVE_MAX)
			break;
		size_bytes += value_bytes(d->log[n].value).size;
		if (count > 0 && size_bytes > job->size_bytes)
			break;
		entries[count++] = (struct paxos_accepted){
			.slot = {n},
			.ballot = d->log[n].ballot,
			.value = sim_damage_value(h, n),
		};
	}
	engine_log_read(h->engine, sim_host_time(h), job->peer, error, entries, count);
	sim_host_drain(h);
}

static void on_job(struct host *h, const struct engine_job *job)
{
	switch (job->kind) {
	case JOB_READ_LOG:
		log_read(h, job);
		break;
	case JOB_READ_SNAPSHOT:
		sim_snapshot_read(h, job);
		break;
	case JOB_TAKE_SNAPSHOT:
		sim_snapshot_take(h, job);
		break;
	}
}

/* Trims what the state covers; sometimes so much that other replicas need a snapshot. */
static void trim(struct host *h)
{
	struct world *w = h->world;
	uint64_t through = h->disk.state.slot.n;
	bool harsh = w->keep_slots >= 0 || rng_chance(&w->disk_rng, 500000);
	uint64_t keep = (uint64_t)(w->keep_slots >= 0
					   ? w->keep_slots
					   : rng_between(&w->disk_rng, 0, harsh ? 5 : 100));

	for (uint32_t i = 0; i < w->host_count && !harsh; i++)
		if (!w->hosts[i].spare && w->hosts[i].disk.durable.chosen.n < through)
			through = w->hosts[i].disk.durable.chosen.n;
	if (through <= keep || through - keep <= h->disk.trimmed.n)
		return;
	sim_disk_trim(&h->disk, (struct slot){through - keep});
	engine_trimmed(h->engine, h->disk.trimmed);
	sim_host_drain(h);
}

static void on_saved(struct host *h, struct sim_event *e)
{
	struct world *w = h->world;
	struct sim_event next = *e;

	if (h->disk.synced < h->disk.save_after) {
		next.at_ns = w->now_ns + 5 * NS_PER_MS;
		sim_push(w, &next);
		return;
	}
	sim_disk_watermark(h);
	sim_disk_save_end(&h->disk);
	if (w->keep_slots >= 0 || (w->options->profile->trims && rng_chance(&w->disk_rng, 300000)))
		trim(h);
}

static void on_disk(struct host *h, const struct sim_event *e)
{
	uint64_t number;

	/* A failed sync counts as if it had covered nothing. */
	if (h->storage_failed || e->number != h->disk.ends)
		return;
	number = sim_disk_synced(h);
	sim_hash(h->world, h->index, number, h->disk.newest.n);
	if (h->state == HOST_PAUSED || number <= h->disk.reported)
		return;
	h->disk.reported = number;
	sim_host_event(h, &(struct sim_event){.kind = EVENT_PERSISTED, .number = number});
}

static void on_tick(struct host *h, const struct sim_event *e)
{
	/* Ignores the tick if an earlier one was scheduled since. */
	if (e->at_ns != h->tick_at_ns)
		return;
	h->tick_at_ns = TIME_NEVER;
	engine_tick(h->engine, sim_host_time(h));
	sim_host_drain(h);
}

static void backlog_push(struct host *h, struct sim_event *e)
{
	if (h->backlog_count == h->backlog_capacity) {
		h->backlog_capacity = h->backlog_capacity * 2 + 64;
		h->backlog = mem_realloc_array(h->backlog, h->backlog_capacity,
					       sizeof(*h->backlog));
	}
	h->backlog[h->backlog_count++] = *e;
	e->payload = NULL;
}

void sim_host_event(struct host *h, struct sim_event *e)
{
	if (h->state == HOST_DOWN || (e->process != 0 && e->process != h->process))
		return;
	/* The disk of a stopped process goes on; the process is told later. */
	if (h->state == HOST_PAUSED && e->kind != EVENT_DISK) {
		backlog_push(h, e);
		return;
	}
	if (e->kind == EVENT_WORK)
		sim_work_step(h);
	else if (h->work.slowness == 0 || !sim_work_takes(h, e))
		sim_host_handle(h, e);
}

void sim_host_handle(struct host *h, struct sim_event *e)
{
	switch (e->kind) {
	case EVENT_MESSAGE:
		on_message(h, e);
		break;
	case EVENT_PEER_FRAME:
		on_peer_frame(h, e);
		break;
	case EVENT_JOB:
		on_job(h, e->payload);
		break;
	case EVENT_DISK:
		on_disk(h, e);
		break;
	case EVENT_PERSISTED:
		engine_persisted(h->engine, sim_host_time(h), e->number);
		sim_host_drain(h);
		break;
	case EVENT_TICK:
		on_tick(h, e);
		break;
	case EVENT_REQUEST:
		sim_serve_request(h, e->payload);
		break;
	case EVENT_SAVED:
		on_saved(h, e);
		break;
	case EVENT_MASTER_TIMERS:
		sim_serve_timers(h);
		break;
	case EVENT_PACKET_TO_HOST:
		sim_server_packet(h, e->payload);
		break;
	case EVENT_PIPE_CLOSED:
		sim_server_pipe_closed(h, e->number);
		break;
	case EVENT_MEMBER_CALL_TO_HOST:
		sim_member_call_arrives(h, e->payload);
		break;
	case EVENT_MEMBER_CALL_GONE:
		engine_call_gone(h->engine, (struct call_id){e->number});
		sim_host_drain(h);
		break;
	case EVENT_HANDOVER:
		sim_host_handover_check(h);
		break;
	case EVENT_STOP:
		sim_fault_stopped(h->world, h);
		break;
	case EVENT_CONNECTED:
		engine_peer_connected(h->engine, sim_host_time(h), h->world->hosts[e->source].id);
		sim_host_drain(h);
		break;
	case EVENT_STRANGER:
		sim_net_stranger(h, &h->world->hosts[e->source]);
		break;
	default:
		CHECK_UNREACHABLE("an event that is not a host's");
	}
}

/* Handles events that waited: a loop that was late reads what its peers sent before it looks at its
 * timers. */
static void backlog_handle(struct host *h, struct sim_event *events, uint32_t count, bool ticks)
{
	for (uint32_t i = 0; i < count; i++) {
		if ((events[i].kind == EVENT_TICK) != ticks)
			continue;
		if (!h->world->failed)
			sim_host_event(h, &events[i]);
		sim_event_release(&events[i]);
	}
}

void sim_host_resume(struct host *h)
{
	struct sim_event *events = h->backlog;
	uint32_t count = h->backlog_count;

	CHECK(h->state == HOST_PAUSED);
	sim_trace(h->world, "r%u goes on, %u events late", h->id.n, count);
	h->state = HOST_UP;
	h->resumed_ns = h->world->now_ns;
	sim_work_resumed(h);
	h->backlog = NULL;
	h->backlog_count = 0;
	h->backlog_capacity = 0;
	backlog_handle(h, events, count, false);
	if (h->state == HOST_UP && h->disk.synced > h->disk.reported) {
		h->disk.reported = h->disk.synced;
		engine_persisted(h->engine, sim_host_time(h), h->disk.synced);
		sim_host_drain(h);
	}
	backlog_handle(h, events, count, true);
	free(events);
}
