/* The loop of one replica, and its end. */
#include "replica/replica_internal.h"
#include "support/limit_report.h"

#include <signal.h>
#include <stdlib.h>

#define DRAIN_NS (500 * NS_PER_MS)
/* Time within which a state that is wrong again shows a mistake of the program, which the next
 * start would repeat. */
#define STATE_ANEW_NS (3600 * NS_PER_S)

/* ---- the loop ------------------------------------------------------------------------------- */

/* Tells `chubby cell init` to which cell this replica belongs. A replica that is out of service
 * may have been removed, so it also tells `chubby cell resize` how to add it again. */
static void answer_init(struct replica *r, struct net_call call, const struct request *request)
{
	const struct cell_meta meta = {.cell_id_high = r->identity->cell_id_high,
				       .cell_id_low = r->identity->cell_id_low};
	const struct config *c = r->config;
	uint8_t id[WIRE_CELL_ID_BYTES], token[WIRE_INCARNATION_BYTES];
	struct reply out = {.kind = MESSAGE_INIT_CELL, .cell_id = {id, sizeof(id)}};

	master_cell_id(&meta, id);
	out.init_cell.state = WIRE_INIT_MEMBER;
	out.init_cell.cell = bytes_of_text(r->identity->cell_name);
	out.init_cell.replica = r->identity->self;
	if (!engine_takes_part(r->engine) || r->master_changes.master.n == 0) {
		readmission_token(r, token);
		out.init_cell.incarnation = (struct bytes){token, sizeof(token)};
		out.init_cell.address = c->advertise != NULL ? bytes_of_text(c->advertise)
							     : request->init_cell.address;
		out.init_cell.peer_address = bytes_of_text(
			c->advertise_peer != NULL ? c->advertise_peer
						  : replica_own_member(r)->peer_address);
	}
	if (request->init_cell.replica.n == 0)
		readmission_invite(r);
	net_reply(r->net, call, &out);
}

static void handle_request(struct replica *r, const struct net_event *ev)
{
	char why[WIRE_TEXT_MAX_BYTES];
	struct reply refusal;

	if (master_request_layer(ev->request->kind) != REQUEST_OF_HOST) {
		engine_request(r->engine, replica_time(), (struct call_id){ev->call.n},
			       (struct stream_id){ev->stream.n}, ev->request);
	} else if (engine_refuses(r->engine, ev->request, &refusal, why)) {
		meters_answered(r->meters, refusal.error);
		net_reply(r->net, ev->call, &refusal);
	} else if (ev->request->kind == MESSAGE_STATUS) {
		replica_status(r, ev->call, ev->request);
	} else if (ev->request->kind == MESSAGE_INIT_CELL) {
		answer_init(r, ev->call, ev->request);
	} else {
		CHECK(ev->request->kind == MESSAGE_BACKUP);
		backups_request(r, ev->call, ev->request);
	}
}

static void handle_frame(struct replica *r, const struct net_event *ev)
{
	struct codec_frame frame = {0};

	if (codec_decode_frame(ev->frame, &r->frame_arena, &frame) == ERROR_OK)
		engine_peer_frame(r->engine, replica_time(), ev->replica, &frame);
	else
		log_warning("a frame from replica %u is malformed; it is ignored", ev->replica.n);
	replica_answer(r);
	codec_frame_release(&frame);
	arena_release(&r->frame_arena);
}

static void handle(struct replica *r, const struct net_event *ev)
{
	switch (ev->kind) {
	case NET_REQUEST:
		handle_request(r, ev);
		break;
	case NET_CALL_GONE:
		engine_call_gone(r->engine, (struct call_id){ev->call.n});
		break;
	case NET_STREAM_CLOSED:
		engine_stream_closed(r->engine, (struct stream_id){ev->stream.n});
		break;
	case NET_PEER_CONNECTED:
		engine_peer_connected(r->engine, replica_time(), ev->replica);
		break;
	case NET_PEER_LOST:
		engine_peer_lost(r->engine, ev->replica);
		break;
	case NET_PEER_FRAME:
		handle_frame(r, ev);
		return;
	case NET_PEER_ELSEWHERE:
		engine_peer_found_at(r->engine, replica_time(), ev->replica, ev->peer_address);
		break;
	case NET_POSTED:
		replica_handle_posted(r, ev->item);
		break;
	case NET_LISTENER_FAILED:
		log_error("gRPC accepts no more connections, as after file descriptors ran out: "
			  "this replica restarts");
		r->deaf = true;
		break;
	case NET_DRAINED:
		r->drained = true;
		break;
	case NET_TIMEOUT:
		return;
	}
	replica_answer(r);
}

static void watch_clock(struct replica *r)
{
	char *trouble = clock_watch_tick(&r->clock_watch, clock_now_ns(),
					 (int32_t)r->config->drift_ppm);

	if (trouble == NULL)
		return;
	log_error("this replica stops: %s", trouble);
	free(trouble);
	r->clock_failed = true;
}

static void fire_timers(struct replica *r)
{
	watch_clock(r);
	if (r->clock_failed)
		return;
	engine_tick(r->engine, replica_time());
	replica_answer(r);
}

/* Sets the health that clients and load balancers see.
 * While the replica ends, none should come here. */
static void set_health(struct replica *r, int64_t now_ns)
{
	bool takes_part = engine_takes_part(r->engine) && !r->stop_asked;
	const struct paxos *paxos = engine_paxos(r->engine);
	struct replica_id leader = paxos_leader(paxos, now_ns);

	net_health_set(r->net, takes_part && leader.n != 0,
		       takes_part && replica_equal(leader, r->identity->self));
	/* /master succeeds until the handover, even if a stop was requested: a balancer that uses
	 * this check has no other replica to choose. */
	web_master_until_set(r->web,
			     engine_serves(r->engine, now_ns) ? paxos_lease_until(paxos) : 0);
}

/* In a new epoch, every session has to return to the master. */
static void expect_sessions(struct replica *r)
{
	const struct cell *cell = engine_cell(r->engine);
	struct replica_id leader;

	if (cell_meta(cell)->epoch.n == r->seen_epoch.n)
		return;
	r->seen_epoch = cell_meta(cell)->epoch;
	leader = paxos_leader(engine_paxos(r->engine), clock_now_ns());
	net_sessions_expect(r->net, replica_equal(leader, r->identity->self)
					    ? cell_session_count(cell)
					    : 0);
}

/* Runs one turn: waits for an event, takes what else is there, fires timers,
 * and sends what came of it. */
static void turn(struct replica *r)
{
	struct net_event ev;
	int64_t due_ns = engine_next_tick(r->engine, replica_time()), began_ns, now_ns;
	const int64_t page_ns = time_earlier(r->board_at_ns, web_next_turn(r->web, clock_now_ns()));
	bool fires;

	net_next(r->net,
		 r->gathering ? 0
			      : time_earlier(time_earlier(due_ns, page_ns),
					     service_next_turn(&r->service)),
		 &ev);
	began_ns = clock_now_ns();
	turn_begin(&r->turn, began_ns);
	while (ev.kind != NET_TIMEOUT) {
		handle(r, &ev);
		if (!turn_more_events(&r->turn, clock_now_ns()))
			break;
		net_next(r->net, 0, &ev);
	}
	fires = turn_timers_may_fire(&r->turn, clock_now_ns());
	engine_set_backlog(r->engine, r->turn.behind_since_ns, net_clients_wait_since(r->net));
	if (fires)
		fire_timers(r);
	r->stop_asked = engine_may_stop(r->engine);
	backups_turn(r);
	r->readmitted = readmission_turn(r);
	replica_flush(r);
	expect_sessions(r);
	/* A bad memory is not saved: what it holds was perhaps never chosen. */
	r->gathering = (r->gathering || store_wants_save(r->store, engine_applied(r->engine))) &&
		       engine_memory_is_good(r->engine);
	if (r->gathering)
		replica_save(r);
	now_ns = clock_now_ns();
	slow_loop(r, due_ns, began_ns, now_ns);
	set_health(r, now_ns);
	net_busy_set(r->net, !engine_accepts_clients(r->engine, replica_time()));
	replica_log_master_changes(r, now_ns);
	discovery_turn(r, now_ns);
	slow_turn(r, now_ns);
	if (engine_master(r->engine) != NULL)
		limit_report_hits(master_limit_hits(engine_master(r->engine)), now_ns);
	net_turn(r->net);
	reclaim_turn(&r->reclaim, r->engine, r->store, now_ns);
	replica_board_turn(r, began_ns);
	meters_turn(r->meters, clock_now_ns() - began_ns);
	replica_notify_service(r);
}

/* ---- the end -------------------------------------------------------------------------------- */

/* Hands over the mastership, and notifies the clients. */
static void resign(struct replica *r)
{
	engine_resign(r->engine, replica_time());
	replica_flush_all(r);
	net_turn(r->net);
}

static void finish(struct replica *r)
{
	int64_t until = clock_now_ns() + 2 * DRAIN_NS;

	net_shutdown_begin(r->net, DRAIN_NS);
	while (!r->drained && !r->clock_failed && clock_now_ns() < until)
		turn(r);
	replica_flush_all(r);
	if (engine_memory_is_good(r->engine))
		(void)!store_save_state(r->store, engine_cell(r->engine),
					engine_applied(r->engine));
}

static void release(struct replica *r)
{
	struct net_event ev;

	if (r->reader.thread != 0)
		worker_stop(&r->reader);
	if (r->snapshots.thread != 0)
		worker_stop(&r->snapshots);
	backups_stop(r->backups);
	disk_watch_release(&r->slow.disk_watch);
	resources_release(&r->resources);
	audit_close(r->audit);
	store_close(r->store);
	/* Events that the store's threads posted last still own memory. */
	if (r->net != NULL) {
		for (net_next(r->net, 0, &ev); ev.kind != NET_TIMEOUT; net_next(r->net, 0, &ev)) {
			if (ev.kind == NET_POSTED)
				replica_drop_posted(ev.item);
		}
	}
	engine_free(r->engine);
	web_close(r->web);
	if (r->net != NULL)
		net_close(r->net);
	for (uint32_t i = 0; i < r->frame_count; i++)
		buffer_release(&r->frames[i].bytes);
	arena_release(&r->frame_arena);
	board_free(r->board);
	free(r->meters);
	free(r->damage_notice);
	survey_release(&r->survey);
	wait_survey_release(&r->wait_survey);
	free(r->machine_notice);
}

/* Returns whether the signal thread goes on. SIGUSR1 from another process means nothing;
 * end_signals() sends it when the loop has ended. */
static bool goes_on_after(const struct replica *r, int number)
{
	return number != SIGUSR1 || !atomic_load(&r->loop_ended);
}

/* Handles signals. Returns the replica if it was asked to stop, otherwise NULL. */
static void *signal_main(void *argument)
{
	struct replica *r = argument;
	sigset_t set;
	int number = 0;
	bool is_asked = false;

	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGHUP);
	sigaddset(&set, SIGUSR1);
	while (sigwait(&set, &number) == 0 && goes_on_after(r, number)) {
		if (number == SIGHUP)
			replica_post(r, (struct posted_event){.kind = POST_RELOAD});
		else if (number == SIGTERM)
			replica_post(r, (struct posted_event){.kind = POST_STOP});
		else if (number == SIGINT)
			replica_post(r, (struct posted_event){.kind = POST_STOP_NOW});
		is_asked = is_asked || number == SIGTERM || number == SIGINT;
	}
	return is_asked ? r : NULL;
}

/* Ends the signal thread, after the loop. A signal to stop that came after the last turn is noticed
 * here: otherwise the replica would restart. */
static enum replica_exit end_signals(struct replica *r, pthread_t signals, enum replica_exit result)
{
	void *asked_to_stop = NULL;

	atomic_store(&r->loop_ended, true);
	pthread_kill(signals, SIGUSR1);
	pthread_join(signals, &asked_to_stop);
	if (asked_to_stop != NULL &&
	    (result == REPLICA_RESTART || result == REPLICA_STORAGE_FAILED ||
	     result == REPLICA_STATE_GIVEN_UP))
		return REPLICA_STOPPED;
	return result;
}

/* Runs on without taking part, and says so, until the disk works again.
 * Then everything is read anew. */
static enum replica_exit wait_for_storage(struct replica *r)
{
	bool back = false;

	while (!back && !r->stop_asked && !r->clock_failed) {
		turn(r);
		back = replica_disk_works_again(r);
	}
	replica_disk_test_end(r);
	if (r->clock_failed)
		return REPLICA_CLOCK_FAILED;
	return r->stop_asked ? REPLICA_STOPPED : REPLICA_STORAGE_FAILED;
}

/* Returns whether to drop the state, since a majority has another one. Without its own the replica
 * votes, and leads only when it has made or received a new one. */
static bool gives_state_up(const struct replica *r)
{
	int64_t anew_ns = r->config->state_anew_ns;

	return engine_outvoted(r->engine) &&
	       (anew_ns == 0 || clock_now_ns() - anew_ns > STATE_ANEW_NS);
}

/* Sets the wrong state aside, after the store is closed. If that fails, the next start has the same
 * state, and compares it again. */
static void state_set_aside(const struct replica *r)
{
	char *where = NULL, *trouble = NULL;

	if (store_set_state_aside(r->config->data,
				  "the state differed from that of a majority of the replicas",
				  &where, &trouble) == ERROR_OK)
		log_warning("the state that differed is in %s; this replica rebuilds it", where);
	else
		log_error("the state that differs cannot be set aside: %s", trouble);
	free(where);
	free(trouble);
}

/* Returns whether only a new process helps: a snapshot is to be installed, gRPC accepts no
 * connections, or the disk begins anew. */
static bool starts_anew(const struct replica *r)
{
	return r->deaf || r->readmitted || engine_wants_restart(r->engine);
}

/* Runs until the replica has to end. If the clock fails it ends at once, since it must not act on
 * what it promised by that clock.
 * Besides, no timer fires any more, so further turns would not wait. */
static enum replica_exit loop(struct replica *r)
{
	bool resigned = false, stops = false;

	while (!starts_anew(r) && !gives_state_up(r) && !r->clock_failed && !r->storage_failed) {
		if (r->stop_asked && !stops) {
			engine_handover_prepare(r->engine, replica_time());
			replica_flush_all(r);
			stops = true;
		}
		if (stops && engine_handover_is_prepared(r->engine, replica_time()))
			break;
		turn(r);
		if (engine_diverged(r->engine) && !resigned) {
			resign(r);
			resigned = true;
		}
	}
	if (r->clock_failed)
		return REPLICA_CLOCK_FAILED;
	if (r->storage_failed)
		return wait_for_storage(r);
	if (!resigned)
		resign(r);
	while (!r->clock_failed && !engine_handed_over(r->engine, replica_time()))
		turn(r);
	if (r->clock_failed)
		return REPLICA_CLOCK_FAILED;
	finish(r);
	if (r->stop_asked)
		return REPLICA_STOPPED;
	return gives_state_up(r) ? REPLICA_STATE_GIVEN_UP : REPLICA_RESTART;
}

enum replica_exit replica_run(struct config *config, struct web *startup_web)
{
	struct replica *r = mem_zalloc(sizeof(*r));
	enum replica_exit result = REPLICA_REFUSED;
	pthread_t signals;

	r->config = config;
	r->web = startup_web;
	arena_init(&r->frame_arena, FRAME_ARENA_MAX_BYTES);
	r->meters = mem_zalloc(sizeof(*r->meters));
	meters_init(r->meters);
	r->board_at_ns = TIME_NEVER;
	if (replica_start(r)) {
		service_init(&r->service, clock_now_ns());
		CHECK(pthread_create(&signals, NULL, signal_main, r) == 0);
		result = end_signals(r, signals, loop(r));
	} else if (r->stop_asked) {
		result = REPLICA_STOPPED;
	} else if (r->disk_full) {
		result = replica_await_room(r);
	}
	/* Other threads wait by the clock that failed, so nothing may wait for them. */
	if (result == REPLICA_CLOCK_FAILED)
		return result;
	release(r);
	if (result == REPLICA_STATE_GIVEN_UP)
		state_set_aside(r);
	if (r->readmitted && !readmission_create_store(r))
		result = REPLICA_REFUSED;
	readmission_end(r);
	discovery_end(r);
	free(r);
	return result;
}
