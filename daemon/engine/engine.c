/* The engine's life, events that have no file of their own, and timers. */
#include "engine_internal.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "wire/path.h"

/* Age of its oldest unfinished write at which a master steps down, if other disks are faster. */
#define STALL_NS (1 * NS_PER_S)
/* A failover takes one lease, and must end well within the 9 s that holders survive. */
#define LEASE_CAP_NS (3 * NS_PER_S)
/* Longest delay at which a replica still accepts new clients. */
#define BEHIND_NS (20 * NS_PER_MS)
/* Heartbeats that a master may miss before it may be dead. */
#define HEARTBEATS_MISSED 2
/* Elections are over after this time. Then clients may ask why there is no master. */
#define ELECTION_MAX_NS (3 * NS_PER_S)

struct moment engine_moment(const struct engine *e, struct engine_time at)
{
	return (struct moment){
		.now_ns = at.now_ns,
		.lease_until_ns = paxos_lease_until(e->paxos),
		.wall_unix_ms = wall_clock_read(&e->wall_clock, at.now_ns, at.wall_unix_ms),
		.unread_since_ns = e->unread_since_ns,
	};
}

/* ---- what gathers for the host -------------------------------------------------------------- */

void engine_note(struct engine *e, enum engine_weight weight, const char *format, ...)
{
	char text[1024];
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	GROW(e->notes, e->note_count, e->note_capacity);
	e->notes[e->note_count++] = (struct engine_note){weight, mem_strdup(text)};
}

struct engine_peer_message *engine_peer_message(struct engine *e, struct replica_id to,
						enum engine_peer_message_kind kind)
{
	struct engine_peer_message *l = &e->peer_messages[e->peer_message_count];

	CHECK(e->peer_message_count < PEER_MESSAGES_MAX);
	e->peer_message_count++;
	memset(l, 0, sizeof(*l));
	l->to = to;
	l->kind = kind;
	return l;
}

void engine_job(struct engine *e, const struct engine_job *job)
{
	CHECK(e->job_count < JOBS_MAX);
	e->jobs[e->job_count++] = *job;
}

/* ---- start ---------------------------------------------------------------------------------- */

struct engine *engine_new(const struct engine_config *config)
{
	struct engine *e = mem_zalloc(sizeof(*e));

	e->config = *config;
	e->cell = cell_new(&config->cell);
	engine_output_init(e);
	members_init(e);
	return e;
}

void engine_free(struct engine *e)
{
	if (e == NULL)
		return;
	engine_output_release(e);
	members_release(e);
	transfer_release(&e->transfer);
	master_free(e->master);
	paxos_free(e->paxos);
	cell_free(e->cell);
	free(e);
}

void engine_load(struct engine *e, struct cell *cell, struct slot applied)
{
	CHECK(e->paxos == NULL && e->chosen.next == e->chosen.count);
	cell_free(e->cell);
	e->cell = cell;
	e->applied = applied;
	members_loaded(e);
}

void engine_load_without_state(struct engine *e, struct slot chosen, struct bytes members,
			       const char *why)
{
	struct cell *cell = cell_new(&e->config.cell);
	char sentence[TROUBLE_BYTES];

	if (members.size > 0)
		cell_set_members(cell, members);
	engine_load(e, cell, chosen);
	e->stateless = true;
	snprintf(sentence, sizeof(sentence),
		 "it votes, but waits for the state of another replica: %s", why);
	engine_trouble_set(e, WIRE_TROUBLE_OTHER, sentence);
}

void engine_read_change(struct engine *e, struct slot slot, const struct value *value)
{
	CHECK(e->stateless && e->paxos == NULL);
	members_applied(e, slot, value);
}

struct incarnation engine_incarnation(const struct engine *e)
{
	const struct engine_config *c = &e->config;

	for (uint32_t i = 0; i < c->member_count; i++) {
		if (replica_equal(c->members[i].replica, c->self))
			return c->members[i].incarnation;
	}
	return (struct incarnation){0};
}

static struct paxos_config paxos_configuration(const struct engine *e)
{
	const struct engine_config *c = &e->config;
	struct paxos_config ret = {
		.self = c->self,
		.lease_ns = c->lease_ns,
		.lease_cap_ns = LEASE_CAP_NS,
		.heartbeat_ns = c->heartbeat_ns,
		.drift_ppm = c->drift_ppm,
		.stall_ns = STALL_NS,
		.part_bytes = c->part_bytes,
		.chunk_bytes = c->chunk_bytes,
		.stand_back_ns = c->stand_back ? PAXOS_ROTATION_NS : 0,
	};

	ret.history = e->member_list.history;
	ret.incarnation = engine_incarnation(e);
	return ret;
}

static struct master *master_start(const struct engine *e, int64_t now_ns, bool may_be_rolled_back)
{
	struct master_config config = {
		.self = e->config.self,
		.access = e->config.access,
		.limits = e->config.limits,
		.watch_limits = e->config.watch_limits,
		.cache_limits = e->config.cache_limits,
		.batch_max = e->config.batch_max,
		.visits_max = e->config.visits_max,
		.audit = e->config.audit,
		.started_ns = now_ns,
		.may_be_rolled_back = may_be_rolled_back,
		.heartbeat_ns = e->config.heartbeat_ns,
		.drift_ppm = e->config.drift_ppm,
	};

	config.server_count = engine_servers(e, config.servers);
	return master_new(&config, e->cell);
}

void engine_start(struct engine *e, struct engine_time at, struct paxos_recovered *recovered,
		  const char *trouble, uint64_t seed)
{
	const bool may_be_rolled_back = recovered->memory == PAXOS_MEMORY_UNSURE;
	struct paxos_config config;

	if (e->members_unknown) {
		/* A wrong member list gives a wrong majority. */
		recovered->memory = PAXOS_MEMORY_LOST;
		trouble = "its state does not say who belongs to the cell";
	}
	if (recovered->memory == PAXOS_MEMORY_LOST) {
		engine_load(e, cell_new(&e->config.cell), (struct slot){0});
		engine_trouble_set(e, WIRE_TROUBLE_OTHER,
				   trouble != NULL ? trouble : "its Paxos state is lost");
	}
	config = paxos_configuration(e);
	recovered->applied = e->applied;
	e->started_ns = at.now_ns;
	e->nonce = seed;
	epoch_clock_start(e, at, may_be_rolled_back);
	e->paxos = paxos_new(&config, recovered, seed, at.now_ns);
	if (e->stateless)
		paxos_resign(e->paxos, at.now_ns);
	if (!e->config.bare)
		e->master = master_start(e, at.now_ns, may_be_rolled_back);
}

/* ---- events --------------------------------------------------------------------------------- */

void engine_request(struct engine *e, struct engine_time at, struct call_id call,
		    struct stream_id stream, const struct request *r)
{
	struct moment moment = engine_moment(e, at);

	CHECK(master_request_layer(r->kind) != REQUEST_OF_HOST);
	if (e->master != NULL && master_request_layer(r->kind) != REQUEST_OF_MASTER)
		master_client_arrived(e->master, at.now_ns);
	if (master_request_layer(r->kind) == REQUEST_OF_MASTER)
		master_request(e->master, &moment, call, stream, r);
	else if (r->kind == MESSAGE_TRANSFER_MASTER)
		transfer_request(e, at, call, r);
	else
		members_request(e, at, call, r);
}

bool engine_refuses(struct engine *e, const struct request *r, struct reply *ret_refusal,
		    char ret_why[WIRE_TEXT_MAX_BYTES])
{
	bool refused = e->master != NULL && master_refuses(e->master, r, ret_refusal, ret_why);

	if (refused)
		master_audit(e->master, r, ret_refusal->error, ret_refusal->message);
	/* A backup consists of many calls; only the first one gets a record. */
	else if (e->master != NULL && r->kind == MESSAGE_BACKUP && r->backup.id == 0)
		master_audit(e->master, r, ERROR_OK, BYTES_NONE);
	return refused;
}

void engine_call_gone(struct engine *e, struct call_id call)
{
	members_call_gone(e, call);
	transfer_call_gone(&e->transfer, call);
	if (e->master != NULL)
		master_call_gone(e->master, call);
}

void engine_stream_closed(struct engine *e, struct stream_id stream)
{
	master_stream_closed(e->master, stream);
}

void engine_persisted(struct engine *e, struct engine_time at, uint64_t number)
{
	paxos_persisted(e->paxos, at.now_ns, number);
}

void engine_keep_text(char *to, size_t size, struct bytes from)
{
	struct bytes shown = text_shown(from, size - 1);

	if (shown.size > 0)
		memcpy(to, shown.data, shown.size);
	to[shown.size] = '\0';
}

void engine_trouble_set(struct engine *e, enum wire_trouble kind, const char *trouble)
{
	e->trouble_kind = kind;
	engine_keep_text(e->trouble, sizeof(e->trouble), bytes_of_text(trouble));
}

void engine_storage_failed(struct engine *e, struct engine_time at, enum error error,
			   const char *trouble)
{
	const enum wire_trouble kind = error == ERROR_STORAGE_FULL ? WIRE_TROUBLE_DISK_FULL
								   : WIRE_TROUBLE_OTHER;
	struct moment moment = engine_moment(e, at);
	char sentence[TROUBLE_BYTES];

	snprintf(sentence, sizeof(sentence), "storage: %s", trouble);
	if (e->storage_failed) {
		if (strcmp(sentence, e->trouble) == 0)
			return;
		engine_trouble_set(e, kind, sentence);
		engine_note(e, ENGINE_ERROR, "%s", e->trouble);
		return;
	}
	e->storage_failed = true;
	e->epoch.n = 0;
	engine_trouble_set(e, kind, sentence);
	engine_note(e, ENGINE_ERROR,
		    "%s; this replica promises and accepts nothing until its disk has been read "
		    "and verified again",
		    e->trouble);
	if (e->master != NULL)
		master_end(e->master, &moment);
	paxos_storage_failed(e->paxos, at.now_ns);
}

void engine_trimmed(struct engine *e, struct slot slot)
{
	paxos_trimmed(e->paxos, slot);
}

void engine_cache_leases_end(struct engine *e, struct engine_time at)
{
	struct moment moment = engine_moment(e, at);

	if (e->master == NULL)
		return;
	e->prepared_at_ns = at.now_ns + cell_meta(e->cell)->cache.lease_ns + ENGINE_HANDOVER_NS +
			    2 * e->round_trip_ns;
	master_handover_prepare(e->master, &moment);
}

void engine_handover_prepare(struct engine *e, struct engine_time at)
{
	e->stops = true;
	engine_cache_leases_end(e, at);
}

bool engine_handover_is_prepared(const struct engine *e, struct engine_time at)
{
	return e->master == NULL || master_handover_is_prepared(e->master) ||
	       at.now_ns >= e->prepared_at_ns;
}

void engine_resign(struct engine *e, struct engine_time at)
{
	struct moment moment = engine_moment(e, at);

	engine_note(e, ENGINE_INFO, "stopping%s",
		    e->epoch.n != 0 ? ", handing mastership over" : "");
	e->resigned = e->resign_now = true;
	e->epoch.n = 0;
	/* The last values, the release, the probe and phase 1 take a round trip each. */
	e->stop_at_ns = at.now_ns + ENGINE_HANDOVER_NS + 4 * e->round_trip_ns;
	if (e->master != NULL)
		master_end(e->master, &moment);
}

bool engine_handed_over(const struct engine *e, struct engine_time at)
{
	struct replica_id leader = paxos_leader(e->paxos, at.now_ns);

	return at.now_ns >= e->stop_at_ns ||
	       (leader.n != 0 && !replica_equal(leader, e->config.self)) ||
	       paxos_role(e->paxos) == PAXOS_LOST;
}

/* ---- timers --------------------------------------------------------------------------------- */

static void save_if_due(struct engine *e, int64_t now_ns)
{
	size_t new_bytes = cell_dirty_bytes(e->cell);

	if (!save_schedule_due(&e->save_schedule, now_ns, new_bytes))
		return;
	if (!engine_memory_is_good(e))
		save_schedule_refused(&e->save_schedule, now_ns);
	else if (new_bytes == 0)
		save_schedule_saved(&e->save_schedule, now_ns, 0);
	else
		e->save = true;
}

void engine_saved(struct engine *e, struct engine_time at, bool accepted, size_t written_bytes)
{
	if (accepted)
		save_schedule_saved(&e->save_schedule, at.now_ns, written_bytes);
	else
		save_schedule_refused(&e->save_schedule, at.now_ns);
}

void engine_observe_lease_expiry(struct engine *e, struct engine_time at)
{
	struct moment moment = engine_moment(e, at);

	if (e->master != NULL && e->epoch.n != 0 && at.now_ns >= moment.lease_until_ns)
		master_tick(e->master, &moment);
}

void engine_set_backlog(struct engine *e, int64_t since_ns, int64_t outside_since_ns)
{
	e->behind_since_ns = since_ns;
	e->unread_since_ns = since_ns == 0           ? outside_since_ns
			     : outside_since_ns == 0 ? since_ns
						     : time_earlier(since_ns, outside_since_ns);
}

static bool is_election(const struct engine *e, int64_t now_ns)
{
	int64_t heard_ns = paxos_leader_heard(e->paxos), silent_ns = now_ns - heard_ns;

	return heard_ns != 0 && paxos_role(e->paxos) != PAXOS_MASTER &&
	       silent_ns > HEARTBEATS_MISSED * e->config.heartbeat_ns &&
	       silent_ns < ELECTION_MAX_NS;
}

bool engine_accepts_clients(const struct engine *e, struct engine_time at)
{
	bool behind = e->behind_since_ns != 0 && at.now_ns - e->behind_since_ns > BEHIND_NS;

	return !behind && !is_election(e, at.now_ns);
}

void engine_tick(struct engine *e, struct engine_time at)
{
	struct moment moment;

	engine_observe_lease_expiry(e, at);
	if (at.now_ns >= paxos_next_tick(e->paxos))
		paxos_tick(e->paxos, at.now_ns);
	moment = engine_moment(e, at);
	if (e->master != NULL && at.now_ns >= master_next_tick(e->master, &moment))
		master_tick(e->master, &moment);
	snapshot_tick(e, at.now_ns);
	stop_wait_tick(e, at.now_ns);
	/* The master counts which replicas can follow it, so a change of state is told at once. */
	if (at.now_ns >= e->gossip_at_ns || engine_state(e) != e->gossip_state) {
		e->gossip_at_ns = at.now_ns + GOSSIP_EVERY_NS;
		e->gossip_state = engine_state(e);
		notice_update(e, at.now_ns);
		placement_check(e, at);
		health_update(e, at.now_ns);
		capacity_update(e, at.now_ns);
		engine_gossip(e, at);
		consistency_check(e, at.now_ns);
		e->status_changed = true;
	}
	members_tick(e, at);
	transfer_tick(e, at);
	save_if_due(e, at.now_ns);
}

int64_t engine_next_tick(const struct engine *e, struct engine_time at)
{
	struct moment moment = engine_moment(e, at);
	int64_t next_ns = e->paused ? at.now_ns : paxos_next_tick(e->paxos);

	if (e->master != NULL)
		next_ns = time_earlier(next_ns, master_next_tick(e->master, &moment));
	next_ns = time_earlier(next_ns, e->gossip_at_ns);
	next_ns = time_earlier(next_ns, e->save_schedule.at_ns);
	next_ns = time_earlier(next_ns, snapshot_next_tick(e));
	next_ns = time_earlier(next_ns, members_next_tick(e));
	next_ns = time_earlier(next_ns, transfer_next_tick(&e->transfer));
	next_ns = time_earlier(next_ns, stop_wait_next_tick(&e->stop_wait));
	if (e->resigned && at.now_ns < e->stop_at_ns)
		next_ns = time_earlier(next_ns, e->stop_at_ns);
	return next_ns;
}

/* ---- what a host may ask -------------------------------------------------------------------- */

struct paxos *engine_paxos(const struct engine *e)
{
	return e->paxos;
}

struct cell *engine_cell(const struct engine *e)
{
	return e->cell;
}

struct master *engine_master(const struct engine *e)
{
	return e->master;
}

struct slot engine_applied(const struct engine *e)
{
	return e->applied;
}

struct epoch engine_epoch(const struct engine *e)
{
	return e->epoch;
}

bool engine_diverged(const struct engine *e)
{
	return e->diverged;
}

bool engine_outvoted(const struct engine *e)
{
	return e->outvoted;
}

bool engine_is_split(const struct engine *e)
{
	return e->split[0] != '\0';
}

bool engine_wants_restart(const struct engine *e)
{
	return e->restart;
}

bool engine_memory_is_good(const struct engine *e)
{
	return !e->storage_failed && !e->stateless && !e->diverged &&
	       paxos_role(e->paxos) != PAXOS_LOST;
}
