/*
 * Moves a session through its states, by its lease and its link to the master.
 */
#include "session/calls.h"
#include "session/claim.h"
#include "session/search.h"
#include "session/shared_search.h"

#include <stdio.h>
#include <string.h>

#include "wire/renewal.h"

#define ACTIONS_MAX 1000000u

/* The allowed moves, from each state (row) to each state (column). */
static const bool moves_allowed[SESSION_STATE_END][SESSION_STATE_END] = {
	[SESSION_CONNECTING] =
		{[SESSION_SAFE] = true, [SESSION_RESTING] = true, [SESSION_CLOSED] = true},
	[SESSION_SAFE] = {[SESSION_JEOPARDY] = true,
			  [SESSION_RESTING] = true,
			  [SESSION_EXPIRED] = true,
			  [SESSION_CLOSED] = true},
	[SESSION_JEOPARDY] = {[SESSION_SAFE] = true,
			      [SESSION_RESTING] = true,
			      [SESSION_EXPIRED] = true,
			      [SESSION_CLOSED] = true},
	[SESSION_RESTING] = {[SESSION_CONNECTING] = true, [SESSION_CLOSED] = true},
	[SESSION_EXPIRED] = {[SESSION_CLOSED] = true},
};

void session_move(struct session *s, enum session_state to, enum error reason)
{
	struct session_action *a;

	CHECK(moves_allowed[s->state][to]);
	s->state = to;
	s->connected = s->connected || to == SESSION_SAFE;
	if (to == SESSION_EXPIRED || (to == SESSION_CLOSED && s->reason == ERROR_OK))
		s->reason = reason;
	a = action_add(s, SESSION_NEWS);
	a->state = to;
	a->reason = reason;
	a->reply.message = bytes_of_text(s->reason_text);
}

/* ---- actions -------------------------------------------------------------------------------- */

struct session_action *action_add(struct session *s, enum session_action_kind kind)
{
	struct session_action *a;

	if (s->action_count == s->action_capacity) {
		s->action_capacity = s->action_capacity == 0 ? 16 : s->action_capacity * 2;
		CHECK(s->action_capacity <= ACTIONS_MAX);
		s->actions = mem_realloc_array(s->actions, s->action_capacity, sizeof(*s->actions));
	}
	a = &s->actions[s->action_count++];
	memset(a, 0, sizeof(*a));
	a->kind = kind;
	return a;
}

const struct session_action *session_actions(const struct session *s, uint32_t *ret_count)
{
	*ret_count = s->action_count;
	return s->actions;
}

void session_actions_done(struct session *s)
{
	s->action_count = 0;
	for (uint32_t i = 0; i < s->gone_count; i++) {
		free(s->gone[i]->copy);
		free(s->gone[i]->ephemeral);
		free(s->gone[i]);
	}
	s->gone_count = 0;
}

/* ---- life ----------------------------------------------------------------------------------- */

static void servers_take(struct session *s, const char *const *servers, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		uint32_t index;

		(void)server_learn(s, bytes_of_text(servers[i]), &index);
	}
	CHECK(s->server_count >= 1);
	s->given_count = s->server_count;
	find_begin(s);
}

struct session *session_new(const struct session_config *config, int64_t now_ns)
{
	struct session *s = mem_zalloc(sizeof(*s));

	CHECK(config->server_count <= SESSION_SERVERS_MAX);
	s->config = *config;
	s->config.servers = NULL;
	s->config.cell_id = NULL;
	s->state = SESSION_CONNECTING;
	s->now_ns = now_ns;
	s->connect_until_ns = now_ns + config->connect_ns;
	s->grace_until_ns = TIME_NEVER;
	s->close_at_ns = TIME_NEVER;
	s->next_number = s->lowest_number = 1;
	rng_init(&s->rng, config->seed);
	cell_want(s, config->cell_id);
	if (config->server_count > 0)
		servers_take(s, config->servers, config->server_count);
	return s;
}

void session_servers_missing(struct session *s, int64_t now_ns, enum error e, struct bytes why)
{
	session_tick(s, now_ns);
	if (s->state == SESSION_CONNECTING)
		session_refuse(s, &(struct reply){.error = e, .message = why});
}

void session_free(struct session *s)
{
	if (s == NULL)
		return;
	session_actions_done(s);
	while (s->calls != NULL)
		call_free(s, s->calls);
	session_actions_done(s);
	watches_forget(s);
	session_share_search(s, NULL);
	timers_release(&s->timers);
	survey_drop(s);
	free(s->gone);
	free(s->actions);
	free(s);
}

static void remember_reason(struct session *s, struct bytes text)
{
	size_t size = text.size < sizeof(s->reason_text) - 1 ? text.size
							     : sizeof(s->reason_text) - 1;

	if (size > 0)
		memcpy(s->reason_text, text.data, size);
	s->reason_text[size] = '\0';
}

void session_expire(struct session *s, enum error reason, struct bytes text)
{
	if (s->state == SESSION_CONNECTING || s->state == SESSION_EXPIRED ||
	    s->state == SESSION_CLOSED || s->state == SESSION_RESTING)
		return;
	if (reason == ERROR_SESSION_EXPIRED && session_has_nothing(s)) {
		rest_begin(s);
		return;
	}
	remember_reason(s, text);
	s->reason = reason;
	cache_forget(s);
	link_drop(s);
	find_end(s);
	/* The state changes first: a thread that is woken by a failed call should find the
	 * session expired. */
	session_move(s, SESSION_EXPIRED, reason);
	watches_forget(s);
	calls_fail_all(s, false);
}

/* Ends connecting: CreateSession was refused for good, or no master was found in time. */
void session_refuse(struct session *s, const struct reply *r)
{
	CHECK(s->state == SESSION_CONNECTING);
	link_drop(s);
	find_end(s);
	remember_reason(s, r->message);
	s->reason = r->error;
	session_move(s, s->connected ? SESSION_RESTING : SESSION_CLOSED, r->error);
	calls_fail_all(s, false);
	/* CreateSession may have been answered so late that its lease had already run out. */
	if (s->connected && s->id.n != 0)
		session_forget(s);
	if (s->connected)
		s->reason = ERROR_OK; /* the next call tries again */
}

/* Sends EndSession on the present link. */
void session_end_send(struct session *s)
{
	struct request end = {.kind = MESSAGE_END_SESSION, .report = s->end_report};

	s->end_call_id = ++s->last_id;
	s->end_sent_ns = s->now_ns;
	session_header(s, &end);
	link_send(s, s->end_call_id, &end);
}

void session_close_finish(struct session *s)
{
	link_drop(s);
	find_end(s);
	s->close_at_ns = TIME_NEVER;
	session_move(s, SESSION_CLOSED, ERROR_CANCELLED);
}

/* Fails all calls. Returns false if the session is already closing or closed. */
static bool close_begin(struct session *s, int64_t now_ns)
{
	if (s->closing || s->state == SESSION_CLOSED)
		return false;
	/* `closing` is set first: otherwise a lease that just ran out would end the link on
	 * which EndSession is to be sent. */
	s->closing = true;
	/* After the end of the session no change waits for its copies. */
	cache_forget(s);
	session_tick(s, now_ns);
	if (s->state == SESSION_CLOSED)
		return false;
	claim_calls_flush(s);
	for (const struct call *c = s->calls; c != NULL; c = c->hh.next)
		s->end_report.lost |= c->request.report.lost;
	calls_fail_all(s, true);
	return true;
}

void session_set_report(struct session *s, struct hold_report report)
{
	s->end_report = report;
}

void session_close(struct session *s, int64_t now_ns, int64_t deadline_ns)
{
	const bool had_something = !session_has_nothing(s) || s->ephemerals != NULL;

	if (!close_begin(s, now_ns))
		return;
	s->close_at_ns = s->close_limit_ns = deadline_ns;
	if (had_something && deadline_ns != TIME_NEVER)
		s->close_limit_ns += SESSION_CLOSE_EXTENSION_NS;
	if (s->link_state == LINK_LIVE && s->state != SESSION_EXPIRED)
		session_end_send(s);
	else if (!had_something || (s->state != SESSION_SAFE && s->state != SESSION_JEOPARDY))
		session_close_finish(s);
	/* Without a link the search for a master goes on. If no master heard of the end, other
	 * clients would wait for the locks until the session has run out in the cell. */
}

void session_close_by(struct session *s, int64_t now_ns, int64_t deadline_ns)
{
	session_close(s, now_ns, deadline_ns);
	s->close_limit_ns = deadline_ns;
}

void session_abandon(struct session *s, int64_t now_ns)
{
	if (close_begin(s, now_ns))
		session_close_finish(s);
}

/* ---- messages ---------------------------------------------------------------------------- */

/* Takes the answer to EndSession. */
static void session_end_told(struct session *s, const struct reply *r)
{
	if (r->error == ERROR_NOT_MASTER || r->error == ERROR_UNAVAILABLE) {
		link_failed(s);
		find_hint(s, r->master_address);
		return;
	}
	s->end_answered = r->error == ERROR_OK || r->error == ERROR_SESSION_EXPIRED;
	session_close_finish(s);
}

void session_message(struct session *s, int64_t now_ns, uint64_t link, uint64_t call_id,
		     const struct reply *r)
{
	struct call *c;

	session_tick(s, now_ns);
	if (s->link_state == LINK_NONE || s->link != link)
		return;
	if (r->bookmark.slot.n > s->bookmark.slot.n)
		s->bookmark = r->bookmark;
	if (call_id == 0) {
		link_pushed(s, r);
	} else if (call_id == s->probe.id) {
		probe_answered(s, r);
	} else if (s->closing && s->end_call_id != 0) {
		if (call_id == s->end_call_id)
			session_end_told(s, r);
		else if (call_id == s->keepalive_id && r->error == ERROR_OK)
			s->keepalive_immediate = false; /* the link is not silent */
	} else if (call_id == s->attach_id || call_id == s->keepalive_id) {
		link_answered(s, r);
	} else if ((c = call_find(s, call_id)) != NULL) {
		if (c->state == CALL_SENT || c->state == CALL_HELD)
			call_answered(s, c, r);
	} else if (!watch_answered(s, call_id, r)) {
		HASH_FIND(hh_wait, s->waits, &call_id, sizeof(call_id), c);
		if (c != NULL)
			wait_answered(s, c, r);
		else if (r->kind == MESSAGE_WATCH && s->dropped_watches > 0)
			s->dropped_watches--;
	}
	cache_lease_ask(s);
	calls_pump(s);
}

/* ---- time ----------------------------------------------------------------------------------- */

/* The time to wait for an answer that a near master gives within `near_ns`. A distant master
 * gets more. */
static int64_t patience_ns(const struct session *s, int64_t near_ns)
{
	return near_ns + link_round_trip_ns(s);
}

/* The master answers a held KeepAlive when the renewal is due. If that answer is late by a
 * 24th of the lease, the client asks for an immediate one. This also renews a holder's lease in
 * time at a master of release 0.5, which holds every KeepAlive for 7/12 of the lease. */
static int64_t keepalive_overdue_ns(const struct session *s)
{
	const int64_t soon_ns = s->keepalive_sent_ns + SESSION_SUSPECT_NS;
	const int64_t lease_ns = s->lease_told_ns;
	const int64_t relaxed_ns = renewal_interval_ns(lease_ns, false);
	const int64_t interval_ns = renewal_interval_ns(lease_ns, session_is_holder(s));
	const int64_t late_ns = interval_ns < relaxed_ns
					? patience_ns(s, interval_ns + lease_ns / 24)
					: lease_ns / 3 * 2;

	CHECK(s->keepalive_id != 0);
	if (s->keepalive_immediate)
		return s->keepalive_sent_ns + patience_ns(s, SESSION_SUSPECT_NS);
	/* The lease may end sooner on this side: if the last answer took long, the master counts
	 * from a later time, and would hold this KeepAlive beyond the lease. */
	return time_earlier(s->keepalive_sent_ns + late_ns,
			    time_later(s->lease_end_ns - lease_ns / 4, soon_ns));
}

/* The time at which the oldest call without an answer, or EndSession, was sent on the link. A call
 * does not count if the master has answered a KeepAlive since: a change may wait for readers. */
static int64_t unanswered_since_ns(const struct session *s)
{
	if (s->end_call_id != 0)
		return s->end_sent_ns;
	if (s->sent.head == NULL || s->sent.head->sent_ns < s->vouched_ns)
		return TIME_NEVER;
	return s->sent.head->sent_ns;
}

/* The time at which the client tests the link, since a call has no answer yet. */
static int64_t doubt_at_ns(const struct session *s)
{
	if (s->sent.head == NULL)
		return TIME_NEVER;
	if (s->sent.head->sent_ns < s->vouched_ns)
		return s->vouched_ns + patience_ns(s, SESSION_SUSPECT_NS);
	return s->sent.head->sent_ns + patience_ns(s, SESSION_SUSPECT_NS);
}

/* The time at which the client asks other replicas for the master, since this one is silent. */
static int64_t suspect_at_ns(const struct session *s)
{
	int64_t since_ns = unanswered_since_ns(s), at_ns = TIME_NEVER;

	if (s->seeking || s->link_state == LINK_NONE)
		return TIME_NEVER;
	if (s->link_state == LINK_ATTACHING)
		return s->link_began_ns + SESSION_SUSPECT_NS + crowd_queue_ns(s, s->link_began_ns);
	if (since_ns != TIME_NEVER)
		at_ns = since_ns + patience_ns(s, SESSION_SUSPECT_NS);
	return time_earlier(at_ns, keepalive_overdue_ns(s));
}

/* The time at which silence_tick() has something to do. */
static int64_t silence_at_ns(const struct session *s)
{
	if (s->end_call_id != 0 && s->probe.confirmed && s->probe.sent_ns > s->end_sent_ns)
		return TIME_NEVER; /* the probes test the link */
	if (s->keepalive_immediate)
		return link_race_at(s);
	return time_earlier(keepalive_overdue_ns(s), doubt_at_ns(s));
}

static bool call_is_overdue(const struct session *s)
{
	int64_t since_ns = unanswered_since_ns(s);

	return since_ns != TIME_NEVER && s->now_ns >= since_ns + patience_ns(s, SESSION_SUSPECT_NS);
}

/*
 * Checks a silent link. If a KeepAlive or a call is late, the client asks a question on the link,
 * which a master answers at once, whatever its disk does. Without that answer, a new connection
 * races the old one.
 */
static void silence_tick(struct session *s)
{
	if (s->now_ns < silence_at_ns(s))
		return;
	if (s->keepalive_immediate)
		link_race(s);
	else
		keepalive_send(s, true);
}

/* The time at which the answer to the attach is late. The end of a handshake that had to wait
 * for its turn is no answer, but shows that one is on its way. */
static int64_t attach_late_at(const struct session *s)
{
	int64_t since_ns = s->link_began_ns > s->link_moved_ns ? s->link_began_ns
							       : s->link_moved_ns;
	const int64_t most_ns = s->link_began_ns + (SESSION_ATTACH_MOST_NS << s->slow_attaches);

	if (s->probe.wait_until_ns != 0)
		return crowd_queue_ns(s, since_ns) + s->probe.wait_until_ns;
	/* In a large cell, another attach would only join the end of the master's queue. The race
	 * detects a dead connection meanwhile, and the search detects another master. */
	if (crowd_is_there(s) && link_race_at(s) != TIME_NEVER &&
	    !server_may_be_balancer(s, &s->servers[s->link_server]))
		return crowd_queue_ns(s, since_ns) + most_ns;
	return crowd_queue_ns(s, since_ns) +
	       time_earlier(since_ns + (SESSION_ATTACH_PATIENCE_NS << s->slow_attaches), most_ns);
}

/* Handles a late answer to the attach. A server that sends something, but late, has many clients
 * to answer. Clients that connect again and again would make it slower still. */
static void attach_late(struct session *s)
{
	if (s->link_moved_ns > s->link_began_ns && s->slow_attaches < SESSION_SLOW_ATTACHES_MAX)
		s->slow_attaches++;
	link_failed(s);
}

/* Ends or begins the questions about a silent master. */
static void suspect_tick(struct session *s)
{
	if (s->link_state == LINK_ATTACHING && s->now_ns >= attach_late_at(s)) {
		attach_late(s);
		return;
	}
	if (s->link_state == LINK_LIVE && s->seeking && !call_is_overdue(s) &&
	    s->now_ns < keepalive_overdue_ns(s))
		find_end(s);
	if (s->link_state == LINK_LIVE)
		silence_tick(s);
	else if (s->now_ns >= link_race_at(s))
		link_race(s);
	if (s->now_ns >= suspect_at_ns(s))
		find_begin(s);
}

void session_tick(struct session *s, int64_t now_ns)
{
	s->now_ns = now_ns;
	if (s->state == SESSION_CONNECTING && now_ns >= s->connect_until_ns) {
		struct reply late = {.error = ERROR_UNAVAILABLE};
		char text[sizeof(s->reason_text)];

		session_trouble(s, text, sizeof(text));
		late.message = bytes_of_text(text);
		session_refuse(s, &late);
	}
	if (s->closing && s->state != SESSION_CLOSED && now_ns >= s->close_at_ns)
		session_close_finish(s);
	lease_tick(s);
	calls_tick(s);
	if (s->state == SESSION_EXPIRED || s->state == SESSION_CLOSED)
		return;
	if (s->closing && s->close_at_ns == TIME_NEVER)
		return; /* the cell is told first, on whatever link there is */
	suspect_tick(s);
	probe_tick(s);
	find_tick(s);
	standby_tick(s);
	calls_pump(s);
}

int64_t session_next_tick(const struct session *s)
{
	int64_t at_ns = time_earlier(calls_next_tick(s), s->close_at_ns);

	if (s->state == SESSION_CONNECTING)
		at_ns = time_earlier(at_ns, s->connect_until_ns);
	if (s->state == SESSION_SAFE)
		at_ns = time_earlier(at_ns, s->lease_end_ns);
	if (s->state == SESSION_JEOPARDY)
		at_ns = time_earlier(at_ns, s->grace_until_ns);
	if (s->state == SESSION_EXPIRED || s->state == SESSION_CLOSED)
		return at_ns;
	if (s->link_state == LINK_ATTACHING)
		at_ns = time_earlier(at_ns, time_earlier(attach_late_at(s), link_race_at(s)));
	if (s->link_state == LINK_LIVE)
		at_ns = time_earlier(at_ns, silence_at_ns(s));
	at_ns = time_earlier(at_ns, time_earlier(probe_next_tick(s), standby_next_tick(s)));
	return time_earlier(at_ns, time_earlier(suspect_at_ns(s), find_next_tick(s)));
}

/* ---- for those who look --------------------------------------------------------------------- */

bool session_end_is_known(const struct session *s)
{
	return s->end_answered || s->id.n == 0 || s->reason == ERROR_SESSION_EXPIRED;
}

enum session_state session_state(const struct session *s)
{
	return s->state;
}

struct session_id session_identity(const struct session *s)
{
	return s->id;
}

uint32_t session_calls_sent(const struct session *s)
{
	return s->sent.count;
}

int64_t session_lease_end(const struct session *s)
{
	return s->lease_end_ns;
}

const char *session_invariants(const struct session *s)
{
	uint64_t lowest = UINT64_MAX, highest = 0;

	if ((s->state == SESSION_EXPIRED || s->state == SESSION_CLOSED) && s->calls != NULL)
		return "S1: a call outlives the session";
	if (s->state == SESSION_RESTING &&
	    (s->calls != NULL || s->handles > 0 || s->id.n != 0 || s->link_state != LINK_NONE))
		return "S5: a session rests that has something";
	if (find_is_stuck(s))
		return "S6: no link, and nobody is asked for the master";
	for (const struct call *c = s->calls; c != NULL; c = c->hh.next) {
		if (c->request.number == 0 || c->state > CALL_SENT)
			continue;
		lowest = c->request.number < lowest ? c->request.number : lowest;
		highest = c->request.number > highest ? c->request.number : highest;
	}
	if (highest != 0 && highest - lowest >= SESSION_WINDOW)
		return "S2: numbers in flight exceed the window";
	if (s->state == SESSION_SAFE && s->lease_end_ns <= s->now_ns && s->action_count == 0)
		return "S4: safe without a lease";
	return NULL;
}
