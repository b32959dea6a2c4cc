/*
 * Keeps the link to the master: attaches, sends KeepAlives, and follows the lease that their
 * answers tell.
 */
#include "session/calls.h"
#include "session/search.h"

#include "base/address.h"

#define NO_ROOM_FIRST_NS (100 * NS_PER_MS)
#define NO_ROOM_MOST_NS (4 * NS_PER_S)

/* ---- link ----------------------------------------------------------------------------------- */

void session_header(const struct session *s, struct request *r)
{
	r->session = s->id;
	r->epoch = s->epoch;
	r->cell = s->config.cell;
}

void link_send(struct session *s, uint64_t call_id, const struct request *r)
{
	struct session_action *a = action_add(s, SESSION_SEND);

	CHECK(s->link_state != LINK_NONE);
	a->link = s->link;
	a->call_id = call_id;
	a->request = *r;
}

void keepalive_send(struct session *s, bool immediate)
{
	struct request r = {.kind = MESSAGE_KEEP_ALIVE};

	session_header(s, &r);
	r.keep_alive.immediate = immediate;
	r.keep_alive.servers_hash = s->servers_hash != 0 ? s->servers_hash
							 : WIRE_SERVERS_HASH_UNKNOWN;
	cache_ask(s, &r);
	if (s->link_state == LINK_ATTACHING) {
		r.cell_id = cell_known(s);
		r.keep_alive.bookmark = s->bookmark;
	}
	s->keepalive_id = ++s->last_id;
	s->keepalive_sent_ns = s->now_ns;
	s->keepalive_immediate = immediate;
	link_send(s, s->keepalive_id, &r);
}

static void attach(struct session *s)
{
	struct request r = {.kind = MESSAGE_CREATE_SESSION,
			    .cell = s->config.cell,
			    .cell_id = cell_known(s)};

	if (s->id.n != 0) {
		keepalive_send(s, true);
		s->attach_id = s->keepalive_id;
		return;
	}
	r.create_session.lease_ns = s->config.lease_ns;
	r.create_session.host = s->config.host;
	r.create_session.command = s->config.command;
	r.create_session.pid = s->config.pid;
	r.create_session.within = session_around(s);
	r.create_session.nonce = s->config.nonce;
	s->attach_id = ++s->last_id;
	link_send(s, s->attach_id, &r);
}

static void link_begin(struct session *s, uint32_t server)
{
	struct session_action *a;

	CHECK(server < s->server_count && s->link_state == LINK_NONE);
	s->link = ++s->last_id;
	s->link_server = server;
	s->link_state = LINK_ATTACHING;
	s->link_began_ns = s->link_moved_ns = s->now_ns;
	s->quickest_ns = TIME_NEVER;
	s->race_again_ns = 0;
	crowd_note_use(s, &s->servers[server]);
	a = action_add(s, SESSION_CONNECT);
	a->server = server;
	a->link = s->link;
	attach(s);
}

void link_open(struct session *s, uint32_t server)
{
	link_drop(s);
	find_end(s);
	link_begin(s, server);
}

/* A search for the master goes on, since other servers may know of another one. */
void session_link_replaced(struct session *s, int64_t now_ns, uint64_t link)
{
	session_tick(s, now_ns);
	if (s->link_state == LINK_NONE || s->link != link)
		return;
	link_drop(s);
	link_begin(s, s->link_server);
	/* If the attach is late on a connection that has just worked, the server is slow. */
	s->race_again_ns = TIME_NEVER;
}

/* CreateSession waits for the disks, so its silence says nothing about the connection. */
int64_t link_race_at(const struct session *s)
{
	return s->id.n != 0 ? time_later(link_silent_at(s), s->race_again_ns) : TIME_NEVER;
}

void link_race(struct session *s)
{
	action_add(s, SESSION_RACE)->link = s->link;
	s->race_again_ns = s->now_ns +
			   crowd_bound_ns(s, SESSION_SILENT_NS + crowd_queue_ns(s, s->now_ns));
}

void link_timed(struct session *s, int64_t sent_ns)
{
	s->quickest_ns = time_earlier(s->quickest_ns, s->now_ns - sent_ns);
}

/* The only sample may be an attach that has spent seconds in a queue. The limit keeps it from
 * delaying the search for another master until the lease is over. */
int64_t link_round_trip_ns(const struct session *s)
{
	const int64_t most_ns = s->lease_told_ns > 0 ? s->lease_told_ns / 8 : TIME_NEVER;

	return s->quickest_ns != TIME_NEVER ? time_earlier(s->quickest_ns, most_ns) : 0;
}

/* The time at which a link counts as silent. A master answers these questions at once, whatever
 * its disk does, but the answer of a distant master takes longer. */
int64_t link_silent_at(const struct session *s)
{
	int64_t since_ns = s->link_began_ns;

	if (s->link_state == LINK_NONE)
		return TIME_NEVER;
	if (s->link_state == LINK_LIVE) {
		if (s->keepalive_id == 0 || !s->keepalive_immediate)
			return TIME_NEVER;
		since_ns = s->keepalive_sent_ns;
	}
	if (since_ns < s->link_moved_ns)
		since_ns = s->link_moved_ns;
	return since_ns + SESSION_SILENT_NS + crowd_queue_ns(s, since_ns) + link_round_trip_ns(s);
}

bool session_doubts_link(const struct session *s, int64_t now_ns, uint64_t *ret_link)
{
	*ret_link = s->link;
	return now_ns >= link_silent_at(s);
}

void session_link_moved(struct session *s, uint64_t link, int64_t at_ns)
{
	if (s->link_state != LINK_NONE && s->link == link && at_ns > s->link_moved_ns)
		s->link_moved_ns = at_ns;
}

void link_drop(struct session *s)
{
	struct session_action *a;

	if (s->link_state == LINK_NONE)
		return;
	a = action_add(s, SESSION_DISCONNECT);
	a->link = s->link;
	a->silent = s->now_ns >= link_silent_at(s);
	s->link_state = LINK_NONE;
	s->link = 0;
	s->dropped_watches = 0;
	s->probe = (struct link_probe){0};
	s->attach_id = 0;
	s->keepalive_id = 0;
	s->end_call_id = 0;
	watches_link_lost(s);
	calls_requeue(s);
}

/* The server of this link is no master, or cannot be reached: looks for the master again. */
void link_failed(struct session *s)
{
	bool was_live = s->link_state == LINK_LIVE;

	s->servers[s->link_server].avoid_until_ns = s->now_ns + rng_between(&s->rng, 50 * NS_PER_MS,
									    100 * NS_PER_MS);
	link_drop(s);
	crowd_put_off(s, was_live);
	find_begin(s);
}

/* ---- lease ---------------------------------------------------------------------------------- */

static void lease_told(struct session *s, int64_t sent_ns, int64_t held_ns, int64_t left_ns)
{
	int64_t end_ns;

	if (held_ns < 0 || left_ns <= 0 || held_ns > 3600 * NS_PER_S || left_ns > 3600 * NS_PER_S)
		return;
	end_ns = lease_end(sent_ns, held_ns + left_ns, s->config.drift_ppm);
	s->lease_told_ns = left_ns;
	if (end_ns > s->lease_end_ns)
		s->lease_end_ns = end_ns;
	if (s->lease_end_ns > s->now_ns && s->state != SESSION_SAFE) {
		bool was_jeopardy = s->state == SESSION_JEOPARDY;

		s->grace_until_ns = TIME_NEVER;
		session_move(s, SESSION_SAFE, ERROR_OK);
		if (was_jeopardy && s->link_state == LINK_LIVE)
			waits_ask(s);
	}
}

/* Ends the grace period. A session without handles loses nothing, and goes on looking for a
 * master; only its callers hear that there is none. But a master that refuses this client has
 * answered. */
static void grace_over(struct session *s)
{
	if (!s->unauthenticated && session_has_nothing(s)) {
		s->grace_until_ns = TIME_NEVER;
		calls_give_up(s);
		return;
	}
	session_expire(s, ERROR_UNAVAILABLE,
		       bytes_of_text(s->unauthenticated ? s->trials.trouble : grace_text));
}

void lease_tick(struct session *s)
{
	if (s->state == SESSION_SAFE && s->now_ns >= s->lease_end_ns) {
		/* The grace period begins when the client notices the end of the lease: after a
		 * stop of this process, the cell is asked before the session is given up. */
		s->grace_until_ns = s->now_ns + s->config.grace_ns;
		session_move(s, SESSION_JEOPARDY, ERROR_OK);
		if (s->link_state == LINK_LIVE && !s->closing) {
			link_drop(s);
			find_begin(s);
		}
	}
	if (s->state == SESSION_JEOPARDY && s->now_ns >= s->grace_until_ns)
		grace_over(s);
}

/* ---- answers -------------------------------------------------------------------------------- */

static void link_live(struct session *s)
{
	s->link_state = LINK_LIVE;
	s->attach_id = 0;
	s->slow_attaches = 0;
	s->named_again = 0;
	s->race_again_ns = s->dialled_ns = 0;
	s->vouched_ns = 0;
	s->trials.master_trouble[0] = '\0';
	for (uint32_t i = 0; i < s->server_count; i++) {
		s->trials.of[i].shortage = SHORTAGE_NONE;
		s->servers[i].referral = NULL;
	}
	s->cells_trouble[0] = '\0';
	s->unauthenticated = false;
	s->refusal[0] = s->no_room[0] = '\0';
	s->no_room_pause_ns = 0;
	find_end(s);
	keepalive_send(s, false);
	watches_ask(s);
	/* Calls go first, since the answer to a later call of a handle tells that an earlier
	 * wait is over. */
	calls_pump(s);
	waits_ask(s);
	if (s->closing)
		session_end_send(s);
}

static void created(struct session *s, const struct reply *r)
{
	link_timed(s, s->link_began_ns);
	if (r->create_session.session.n == 0) {
		link_failed(s);
		return;
	}
	s->id = r->create_session.session;
	s->is_paused = s->config.begins_paused;
	s->by_socket = address_unix_path(bytes_of_text(s->servers[s->link_server].address)) != NULL;
	s->epoch = r->epoch;
	cell_joined(s, r);
	s->return_within_ns = r->create_session.return_within_ns;
	lease_told(s, s->link_began_ns, 0, r->create_session.lease_ns);
	link_live(s);
}

/* A replica may become master again while the link stands. The new mastership knows none of the
 * watches, and locks may have been lost in between: an immediate KeepAlive names them. */
void link_epoch_told(struct session *s, struct epoch epoch)
{
	if (epoch.n <= s->epoch.n)
		return;
	/* A KeepAlive that names the epoch tells the master that no older copy is read any more. */
	cache_forget(s);
	s->epoch = epoch;
	if (s->link_state != LINK_LIVE)
		return;
	keepalive_send(s, true);
	watches_link_lost(s);
	watches_ask(s);
}

static void kept_alive(struct session *s, const struct reply *r)
{
	int64_t sent_ns = s->keepalive_sent_ns;
	bool attaching = s->link_state == LINK_ATTACHING;

	s->return_within_ns = r->keep_alive.return_within_ns;
	if (s->keepalive_immediate) {
		link_timed(s, sent_ns);
		s->vouched_ns = s->now_ns;
	}
	s->keepalive_id = 0;
	cell_kept_alive(s, r);
	link_epoch_told(s, r->epoch);
	shared_search_heard(s);
	cache_kept_alive(s, sent_ns, r);
	if (attaching) {
		/* The session becomes safe first, so that it asks about each wait only once. */
		lease_told(s, sent_ns, r->keep_alive.held_ns, r->keep_alive.left_ns);
		link_live(s);
		return;
	}
	if (s->keepalive_id == 0) {
		watches_kept_alive(s, r);
		keepalive_send(s, false);
	}
	/* A grant may have been pushed to a stream that this client has lost. */
	if (r->keep_alive.failed_over || s->waits_refused)
		waits_ask(s);
	lease_told(s, sent_ns, r->keep_alive.held_ns, r->keep_alive.left_ns);
	calls_pump(s);
}

/* The session ended while it was being closed: no server has to be told. */
static void ended_while_closing(struct session *s)
{
	s->end_answered = true;
	session_close_finish(s);
}

/* The cell has ended the session. This message overtakes no answer: calls that were sent only on
 * this link, and have no answer, took no effect. If the session had no handles, the next session
 * carries them out. */
static void ended_by_cell(struct session *s, const struct reply *r)
{
	bool had_something = !session_has_nothing(s);

	for (struct call *c = s->sent.head; c != NULL && !had_something; c = c->next) {
		if (c->sent_count == 1)
			c->sent_count = 0;
	}
	session_expire(s, ERROR_SESSION_EXPIRED, r->message);
}

/* The master has no room for another session. Each retry may cost it a handshake, so they use
 * exponential backoff. */
static void turned_away(struct session *s, const struct reply *r)
{
	trial_describe(s->servers[s->link_server].address, r, s->no_room);
	link_drop(s);
	find_end(s);
	s->rests_calmly = false;
	s->return_at_ns = s->now_ns +
			  rng_between(&s->rng, s->no_room_pause_ns / 2, s->no_room_pause_ns);
	s->no_room_pause_ns = time_earlier(2 * s->no_room_pause_ns + NO_ROOM_FIRST_NS,
					   NO_ROOM_MOST_NS);
	find_begin(s);
}

/* A refusal of the attach or of a KeepAlive. */
static void link_refused(struct session *s, const struct reply *r)
{
	/* The master's verdict applies only to this session, so the others must ask too. */
	if (r->error == ERROR_SESSION_EXPIRED)
		shared_search_heard(s);
	if (r->error == ERROR_SESSION_EXPIRED && s->closing) {
		ended_while_closing(s);
		return;
	}
	if (r->error == ERROR_SESSION_EXPIRED && s->state != SESSION_CONNECTING) {
		ended_by_cell(s, r);
		return;
	}
	if (r->error == ERROR_NOT_MASTER) {
		link_failed(s);
		find_hint(s, r->master_address);
		return;
	}
	/* Another cell has taken the place of this server since it was named as master. */
	if (r->error == ERROR_WRONG_CELL && s->cell_id.known) {
		if (s->id.n == 0)
			cell_forget(s);
		else if (cell_is_other(s, &s->servers[s->link_server], r) && cell_ends(s))
			return;
		link_failed(s);
		return;
	}
	/* The session ended before it was safe, since the answer that told of it came late. The
	 * client asks for another one, within the time for connecting. */
	if (r->error == ERROR_SESSION_EXPIRED && s->id.n != 0) {
		session_forget(s);
		link_failed(s);
		return;
	}
	if (s->state == SESSION_CONNECTING && r->error != ERROR_UNAVAILABLE &&
	    r->error != ERROR_RESOURCE_EXHAUSTED && r->error != ERROR_EPOCH_CHANGED &&
	    r->error != ERROR_CANCELLED) {
		session_refuse(s, r);
		return;
	}
	if (r->error == ERROR_RESOURCE_EXHAUSTED && s->id.n == 0) {
		turned_away(s, r);
		return;
	}
	if (r->error == ERROR_UNAUTHENTICATED) {
		trial_describe(s->servers[s->link_server].address, r, s->trials.trouble);
		trial_describe(s->servers[s->link_server].address, r, s->refusal);
		s->unauthenticated = true;
	}
	link_failed(s);
}

void session_link_lost(struct session *s, int64_t now_ns, uint64_t link, const struct reply *why)
{
	session_tick(s, now_ns);
	if (s->link_state == LINK_NONE || s->link != link)
		return;
	/* One of the application's own servers may have failed, while others still name it as
	 * master. */
	if (why != NULL && why->error == ERROR_UNAVAILABLE && s->link_state == LINK_ATTACHING &&
	    s->link_server >= s->given_count)
		trial_describe(s->servers[s->link_server].address, why, s->trials.master_trouble);
	if (why != NULL && why->error != ERROR_OK)
		link_refused(s, why);
	else
		link_failed(s);
}

void link_pushed(struct session *s, const struct reply *r)
{
	if (r->kind == MESSAGE_WAIT_ENDED)
		wait_ended(s, r);
	/* The master has ended the watches of this link. */
	if (r->kind == MESSAGE_NONE && r->error == ERROR_UNAVAILABLE)
		link_failed(s);
	/* A session that is closing drops answers, so its events would have gaps. */
	if (r->kind == MESSAGE_WATCH && !s->closing)
		watch_pushed(s, r);
	if (r->kind == MESSAGE_RENEW && r->error == ERROR_OK)
		action_add(s, SESSION_VISITS_OVER)->reply = *r;
	if (r->kind != MESSAGE_SESSION_ENDED)
		return;
	if (s->closing) {
		ended_while_closing(s);
		return;
	}
	ended_by_cell(s, r);
}

void link_answered(struct session *s, const struct reply *r)
{
	if (r->error != ERROR_OK)
		link_refused(s, r);
	else if (r->kind == MESSAGE_CREATE_SESSION)
		created(s, r);
	else
		kept_alive(s, r);
}
