/*
 * Drives one session on the library thread: feeds the session core and carries out its actions.
 */
#include "driver/call.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"

/* Wait for the answer to EndSession if no master responds: longer than an election takes. */
#define CLOSE_TIMEOUT_NS (2 * NS_PER_S)
#define IGNORED_FILE "ignored invalid settings"

/* ---- the inbox ------------------------------------------------------------------------------ */

static bool post(struct chubby *cell, struct post *p, bool is_applications, bool is_first)
{
	struct library_thread *thread = NULL;
	bool taken;

	pthread_mutex_lock(&cell->inbox_mutex);
	taken = !cell->stopped;
	if (p->kind == POST_CLOSE) {
		/* This is the last post that is taken. */
		atomic_store(&cell->leaving, true);
		cell->stopped = true;
	}
	if (taken && is_applications)
		holds_asked(cell, p->call);
	if (taken) {
		p->next = is_first ? cell->inbox_head : NULL;
		if (is_first || cell->inbox_tail == NULL)
			cell->inbox_head = p;
		else
			cell->inbox_tail->next = p;
		if (p->next == NULL)
			cell->inbox_tail = p;
		thread = library_thread_ready(cell);
	}
	pthread_mutex_unlock(&cell->inbox_mutex);
	if (thread != NULL)
		library_thread_serve(thread);
	return taken;
}

bool session_driver_post(struct chubby *cell, struct post *p)
{
	return post(cell, p, false, false);
}

bool session_driver_call(struct chubby *cell, struct post *p)
{
	return post(cell, p, true, false);
}

bool session_driver_post_first(struct chubby *cell, struct post *p)
{
	return post(cell, p, false, true);
}

static struct post *inbox_take(struct chubby *cell)
{
	struct post *all;

	pthread_mutex_lock(&cell->inbox_mutex);
	all = cell->inbox_head;
	cell->inbox_head = cell->inbox_tail = NULL;
	pthread_mutex_unlock(&cell->inbox_mutex);
	return all;
}

/* ---- what the session decides --------------------------------------------------------------- */

/* An older master cannot name a request that it does not know, so the message is made here. */
static void unimplemented_explain(struct chubby_call *c)
{
	static const char *const lacks[MESSAGE_KIND_END] = {
		[MESSAGE_WATCH] = "reports no changes",
		[MESSAGE_READ] = "reads a file only by a handle",
		[MESSAGE_OFFER] = "keeps no line for slots and jobs",
		[MESSAGE_CONTENDERS] = "shows the queue of a lock only to `chubby who`",
	};

	if (c->request.kind == MESSAGE_CLAIM || c->request.kind == MESSAGE_EXTEND ||
	    c->request.kind == MESSAGE_UNCLAIM) {
		snprintf(c->message, sizeof(c->message), "%s", CLAIMS_UNSUPPORTED);
		c->says_all = true;
	}
	if (lacks[c->request.kind] == NULL)
		return;
	snprintf(c->message, sizeof(c->message),
		 "the master runs an older version, which %s: upgrade every replica",
		 lacks[c->request.kind]);
	c->says_all = true;
}

/* Returns the message of a failure. If no master answered since this process could not reach any,
 * or since a certificate was rejected, that is the cause to report. */
static struct bytes cause_of(const struct chubby *cell, enum error e, struct bytes message)
{
	const char *local = shortage_message(cell->shortage);
	const char *cause = local != NULL || cell->session == NULL ? local
								   : session_refusal(cell->session);
	const bool is_late = e == ERROR_UNAVAILABLE || e == ERROR_DEADLINE_EXCEEDED ||
			     e == ERROR_OUTCOME_UNKNOWN;

	return is_late && cause != NULL ? bytes_of_text(cause) : message;
}

static void message_keep(char to[CALL_MESSAGE_BYTES], struct bytes message)
{
	snprintf(to, CALL_MESSAGE_BYTES, "%.*s", (int)message.size,
		 message.size > 0 ? (const char *)message.data : "");
}

/* Keeps the message of a failure. If no session was ever opened, an ignored chubby.conf is the
 * likely cause, so it comes first. */
static void failure_keep(const struct chubby *cell, char to[CALL_MESSAGE_BYTES],
			 struct bytes message)
{
	char *text;

	message_keep(to, message);
	if (cell->file_error == NULL || strncmp(to, IGNORED_FILE, strlen(IGNORED_FILE)) == 0)
		return;
	text = mem_format(IGNORED_FILE " (%.300s); %s", cell->file_error, to);
	message_keep(to, bytes_of_text(text));
	free(text);
}

/* Ends a call. `was_sent` is false if the session core has never seen it. */
static void call_done(struct chubby *cell, struct chubby_call *c, const struct reply *r,
		      bool was_sent)
{
	c->error = r->error;
	c->answered_ns = cell->input_ns;
	if (r->error == ERROR_OK) {
		c->reply = *r;
	} else {
		failure_keep(cell, c->message, cause_of(cell, r->error, r->message));
		c->failed_op = r->has_failed_op ? (int64_t)r->failed_op : -1;
	}
	if (r->error == ERROR_UNIMPLEMENTED)
		unimplemented_explain(c);
	cache_call_answered(c, r);
	lock_call_answered(c);
	holds_answered(cell, c, was_sent);
	client_call_answered(c); /* from here on the call may be gone */
}

static void connect_report(struct chubby *cell, enum error e, struct bytes message)
{
	if (cell->connect_reported)
		return;
	cell->connect_reported = true;
	cell->connect_error = e;
	if (e == ERROR_OK) {
		free(cell->file_error);
		cell->file_error = NULL;
	}
	failure_keep(cell, cell->connect_message, message);
	sem_post(&cell->connected);
}

static void refusal_publish(struct chubby *cell)
{
	const char *refusal = session_refusal(cell->session);

	/* Only this thread writes the text, so it may read it without the mutex. */
	if (refusal == NULL && cell->refusal[0] == '\0')
		return;
	pthread_mutex_lock(&cell->users_mutex);
	message_keep(cell->refusal, refusal != NULL ? bytes_of_text(refusal) : BYTES_NONE);
	pthread_mutex_unlock(&cell->users_mutex);
}

/* The text outlasts a session that never began, for callers that continue in a new one. */
static void connect_trouble_publish(struct chubby *cell)
{
	const enum session_state state = session_state(cell->session);

	if (state != SESSION_CONNECTING &&
	    (state == SESSION_CLOSED || cell->connect_trouble[0] == '\0'))
		return;
	pthread_mutex_lock(&cell->users_mutex);
	cell->connect_trouble[0] = '\0';
	if (state == SESSION_CONNECTING) {
		char text[CALL_MESSAGE_BYTES];

		session_trouble(cell->session, text, sizeof(text));
		failure_keep(cell, cell->connect_trouble, bytes_of_text(text));
	}
	pthread_mutex_unlock(&cell->users_mutex);
}

static void publish(struct chubby *cell)
{
	bool safe = session_state(cell->session) == SESSION_SAFE;

	if (safe && !atomic_load(&cell->has_name_prefix) &&
	    session_name_prefix(cell->session, cell->name_prefix))
		atomic_store(&cell->has_name_prefix, true);
	atomic_store(&cell->lease_end_ns, session_lease_end(cell->session));
	atomic_store(&cell->safe_until_ns, safe ? session_lease_end(cell->session) : 0);
	atomic_store(&cell->session_number, session_identity(cell->session).n);
	atomic_store_explicit(&cell->awaits_server, session_awaits_server(cell->session),
			      memory_order_relaxed);
	refusal_publish(cell);
	connect_trouble_publish(cell);
}

/* Starts to create or remove a session file if a session has begun or ended. */
static void file_update(struct chubby *cell)
{
	const enum session_state state = session_state(cell->session);
	const bool is_over = state == SESSION_EXPIRED || state == SESSION_CLOSED;
	const uint64_t number = is_over ? 0 : session_identity(cell->session).n;
	char prefix[SESSION_PREFIX_BYTES], name[SESSION_PREFIX_BYTES + 40];

	if (number == cell->file_session)
		return;
	cell->file_session = number;
	cell->awaits_file = number != 0;
	if (number == 0 || !session_name_prefix(cell->session, prefix)) {
		session_files_replace(&cell->files, NULL);
		return;
	}
	snprintf(name, sizeof(name), "%.*s-%016" PRIx64 "-%" PRIu64, 2 * WIRE_CELL_ID_BYTES, prefix,
		 cell->files.nonce, number);
	session_files_replace(&cell->files, name);
}

static void end_publish(struct chubby *cell, const struct session_action *a)
{
	const struct bytes why = cause_of(cell, a->reason, a->reply.message);

	if (!atomic_load(&cell->expired))
		failure_keep(cell, cell->end_message,
			     why.size > 0 ? why : bytes_of_text(error_text(a->reason)));
	atomic_store(&cell->expired, true);
}

static void state_report(struct chubby *cell, const struct session_action *a)
{
	switch (a->state) {
	case SESSION_SAFE:
		if (session_agreed(cell->session) != NULL)
			library_thread_agreed(cell, session_agreed(cell->session));
		if (cell->jeopardy_reported || (!cell->connect_reported && cell->connect_is_news))
			callbacks_add_event(&cell->callbacks, CHUBBY_SESSION_SAFE, CHUBBY_OK);
		cell->jeopardy_reported = false;
		connect_report(cell, ERROR_OK, BYTES_NONE);
		break;
	case SESSION_RESTING:
		/* The cell answered, and nothing was lost. */
		if (cell->jeopardy_reported)
			callbacks_add_event(&cell->callbacks, CHUBBY_SESSION_SAFE, CHUBBY_OK);
		cell->jeopardy_reported = false;
		break;
	case SESSION_JEOPARDY:
		cell->jeopardy_reported = true;
		callbacks_add_event(&cell->callbacks, CHUBBY_SESSION_JEOPARDY, CHUBBY_OK);
		break;
	case SESSION_EXPIRED:
		end_publish(cell, a);
		callbacks_add_event(&cell->callbacks, CHUBBY_SESSION_EXPIRED_EVENT,
				    (enum chubby_code)a->reason);
		break;
	case SESSION_CLOSED:
		end_publish(cell, a);
		if (cell->connect_is_news && !cell->connect_reported &&
		    !atomic_load(&cell->leaving))
			callbacks_add_event(&cell->callbacks, CHUBBY_SESSION_EXPIRED_EVENT,
					    (enum chubby_code)a->reason);
		connect_report(cell, a->reason, a->reply.message);
		break;
	default:
		break;
	}
}

static void request_send(struct chubby *cell, const struct session_action *a)
{
	struct request r = a->request;
	struct wire_held *held = NULL;

	/* On a new link the cell says which locks were lost meanwhile. */
	if (r.kind == MESSAGE_KEEP_ALIVE && r.keep_alive.immediate) {
		held = holds_list(cell, &r.keep_alive.held_count);
		r.keep_alive.held = held;
	}
	if (r.kind == MESSAGE_CLOSE)
		lock_call_close_sent(cell, r.handle);
	/* The functions of chubby.h have checked the size. */
	CHECK(transport_send(cell->member.user, a->link, a->call_id, &r));
	free(held);
}

/* Makes watches take effect that the cell has accepted. The core reports the events of such an
 * answer before it ends the call. */
static void watches_accept(struct chubby *cell, const struct session_action *actions,
			   uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		const struct chubby_call *c = actions[i].context;

		if (actions[i].kind == SESSION_DONE && actions[i].reply.error == ERROR_OK &&
		    c->watch.flags != 0)
			watch_accepted(cell, c);
	}
}

/* Gives the call the memory of the message that answers it. */
static void message_hand_over(struct chubby_call *c, struct arena *message)
{
	CHECK(message != NULL);
	c->arena = *message;
	arena_init(message, TRANSPORT_ARENA_MAX_BYTES);
}

static void network_act(struct chubby *cell, const struct session_action *a)
{
	struct transport_user *user = cell->member.user;

	transport_user_pace(user, session_pace(cell->session));
	if (a->kind == SESSION_ASK) {
		if (a->redials)
			transport_redial(user, session_server(cell->session, a->server));
		/* The server may hold the answer for this time, and then it is under way. */
		CHECK(transport_ask(user, session_server(cell->session, a->server), a->place,
				    a->question, &a->request,
				    a->request.find_master.wait_ns + NS_PER_S));
	} else if (a->kind == SESSION_CONNECT) {
		pthread_mutex_lock(&cell->users_mutex);
		free(cell->linked_server);
		cell->linked_server = mem_strdup(session_server(cell->session, a->server));
		pthread_mutex_unlock(&cell->users_mutex);
		transport_connect(user, session_server(cell->session, a->server), a->link);
		for (uint32_t i = 0; i < SESSION_SERVERS_MAX; i++)
			if (session_spares_server(cell->session, i))
				transport_withdraw(user, session_server(cell->session, i));
	} else if (a->kind == SESSION_DISCONNECT) {
		transport_disconnect(user, a->link, a->silent);
	} else if (a->kind == SESSION_RACE) {
		transport_race(user, a->link);
	} else {
		transport_standby(user, session_server(cell->session, a->server), &a->request,
				  a->until_ns);
	}
}

/* Carries out the actions of the session core. `message` is the arena of the message that has led
 * to them; NULL: there was none. */
static void actions_carry_out(struct chubby *cell, struct arena *message)
{
	uint32_t count;
	const struct session_action *actions = session_actions(cell->session, &count);

	publish(cell);
	if (cell->files.directory != NULL)
		file_update(cell);
	watches_accept(cell, actions, count);
	for (uint32_t i = 0; i < count; i++) {
		const struct session_action *a = &actions[i];

		switch (a->kind) {
		case SESSION_ASK:
		case SESSION_CONNECT:
		case SESSION_DISCONNECT:
		case SESSION_STANDBY:
		case SESSION_RACE:
			network_act(cell, a);
			break;
		case SESSION_SEND:
			request_send(cell, a);
			break;
		case SESSION_DONE:
			if (a->takes_message)
				message_hand_over(a->context, message);
			call_done(cell, a->context, &a->reply, true);
			break;
		case SESSION_NEWS:
			state_report(cell, a);
			discovery_refresh_names(cell, cell->input_ns);
			if (atomic_load(&cell->expired))
				events_end(cell);
			break;
		case SESSION_EVENTS:
			if (a->reply.watch.event_count > 0)
				events_arrived(cell, a->reply.watch.events,
					       a->reply.watch.event_count, NULL);
			else
				events_arrived(cell, &a->event, 1,
					       &(enum chubby_code){(enum chubby_code)a->reason});
			break;
		case SESSION_CACHE_DROP:
			cache_drop(cell, a->path);
			break;
		case SESSION_CACHE_LEASE:
			cache_lease_set(cell, a->until_ns);
			break;
		case SESSION_VISITS_OVER:
			break;
		}
	}
	session_actions_done(cell->session);
}

static void watch_begin_here(struct chubby *cell, struct chubby_call *c)
{
	const struct reply accepted = {.kind = MESSAGE_WATCH};

	watch_accepted(cell, c);
	call_done(cell, c, &accepted, false);
}

static void call_begin(struct chubby *cell, int64_t now_ns, struct chubby_call *c)
{
	const struct reply cancelled = {.kind = c->request.kind, .error = ERROR_CANCELLED};
	struct session_request r = {
		.request = &c->request,
		.deadline_ns = c->deadline_ns,
		.handle_number = c->handle_number,
		.context = c,
		.ephemeral_path = c->lock.ephemeral_path,
		.wait_until_ns = c->lock.wait_until_ns,
		.keeps_node = c->lock.keeps_node,
		.may_read = c->lock.may_read,
		.unlocks = c->lock.unlocked != NULL,
		.claim_id_is_private = c->lock.claim_id_is_private,
	};

	cache_call_begins(c, now_ns);
	/* A call that was posted behind a poison is not ended by that, so this is checked here
	 * as well. */
	if (client_call_is_cancelled(c) && !r.unlocks)
		call_done(cell, c, &cancelled, false);
	else if (c->watch.flags != 0 && !watch_needs_cell(cell, c))
		watch_begin_here(cell, c);
	else
		c->session_call = session_call(cell->session, now_ns, &r);
}

/* Handles a post. True: it belongs to its sender again, and may be gone. */
static bool post_handle(struct chubby *cell, int64_t now_ns, struct post *p)
{
	switch (p->kind) {
	case POST_CALL:
		call_begin(cell, now_ns, p->call);
		return true;
	case POST_CANCEL:
		session_cancel(cell->session, now_ns, p->call->session_call);
		client_call_cancel_answered(p->call);
		return true;
	case POST_POISON:
		session_poison(cell->session, now_ns, p->handle_number);
		return false;
	case POST_CLOSE:
		session_set_report(cell->session, cell->report);
		if (atomic_load(&cell->abandoned))
			session_abandon(cell->session, now_ns);
		else if (cell->close_within_ns != 0)
			session_close_by(cell->session, now_ns, now_ns + cell->close_within_ns);
		else
			session_close(cell->session, now_ns, now_ns + CLOSE_TIMEOUT_NS);
		return false;
	}
	return false;
}

/* Returns the time for the next input of the core. If the cache lease is over by then, the spare
 * handles are closed first, and as of its end: the process may have stood still for so long that
 * the core would let a session with handles expire. */
static int64_t input_time(struct chubby *cell)
{
	const int64_t due_ns = spare_handles_due_ns(cell), now_ns = clock_now_ns();
	struct chubby_call *c;

	while (now_ns >= due_ns && (c = spare_handle_closing(cell)) != NULL) {
		/* The core's time must not go back. */
		call_begin(cell, due_ns > cell->input_ns ? due_ns : cell->input_ns, c);
		actions_carry_out(cell, NULL);
	}
	cell->input_ns = now_ns;
	return now_ns;
}

static void posts_handle(struct chubby *cell)
{
	struct post *p = inbox_take(cell);

	while (p != NULL) {
		struct post *next = p->next; /* the post of a call is freed with the call */

		if (!post_handle(cell, input_time(cell), p))
			free(p);
		actions_carry_out(cell, NULL);
		p = next;
	}
}

/* ---- what the library thread calls ---------------------------------------------------------- */

/* Reports to the session when bytes last moved on its link. This comes before any input with the
 * time. */
static void link_activity_report(struct chubby *cell, int64_t now_ns)
{
	uint64_t link;

	if (session_doubts_link(cell->session, now_ns, &link))
		session_link_moved(cell->session, link, transport_moved(cell->member.user, link));
}

/* Connects the session with what the process knows about its servers. */
static void servers_adopt(struct chubby *cell)
{
	uint8_t cell_id[WIRE_CELL_ID_BYTES];

	library_thread_share_search(cell);
	if (library_thread_recall(cell, cell_id))
		session_agree(cell->session, cell_id);
}

static void route_follow(struct chubby *cell)
{
	if (cell->refresh.lookup == NULL && discovery_due_ns(cell) == TIME_NEVER)
		return;
	if (discovery_step(cell, input_time(cell)))
		servers_adopt(cell);
	actions_carry_out(cell, NULL);
}

/* A new session renews its lease at once, but sends calls only after the wait for its file. */
static void file_follow(struct chubby *cell)
{
	if (!cell->awaits_file || clock_now_ns() < session_files_due_ns(&cell->files))
		return;
	cell->awaits_file = false;
	session_resume(cell->session, input_time(cell));
	actions_carry_out(cell, NULL);
}

void session_driver_posted(struct chubby *cell)
{
	if (cell->member.user == NULL) {
		cell->member.user = transport_user_new(library_thread_transport(cell), cell,
						       cell->own_connection);
		transport_user_secure(cell->member.user, cell->tls);
		session_observe(cell->session, transport_contact, cell->member.user);
		servers_adopt(cell);
		actions_carry_out(cell, NULL);
	}
	route_follow(cell);
	link_activity_report(cell, clock_now_ns());
	posts_handle(cell);
	file_follow(cell);
}

void session_driver_event(struct chubby *cell, struct transport_event *ev)
{
	int64_t now_ns = input_time(cell);

	link_activity_report(cell, now_ns);
	if (ev->shortage != SHORTAGE_NONE)
		session_lacks(cell->session, ev->kind == TRANSPORT_ANSWER ? ev->question : ev->link,
			      ev->shortage);
	switch (ev->kind) {
	case TRANSPORT_ANSWER:
		if (ev->places > 1)
			session_places(cell->session, ev->question, ev->places);
		session_answer(cell->session, now_ns, ev->question, ev->answered, &ev->reply);
		if (ev->answered)
			discovery_refresh_names(cell, now_ns);
		break;
	case TRANSPORT_MESSAGE:
		if (ev->reply.kind == MESSAGE_KEEP_ALIVE)
			cache_use_report(cell, now_ns);
		session_message(cell->session, now_ns, ev->link, ev->call_id, &ev->reply);
		if (ev->reply.kind == MESSAGE_KEEP_ALIVE && ev->reply.keep_alive.server_count > 0)
			discovery_refresh_names(cell, now_ns);
		break;
	case TRANSPORT_LINK_LOST:
		if (ev->is_replaced)
			session_link_replaced(cell->session, now_ns, ev->link);
		else
			session_link_lost(cell->session, now_ns, ev->link, &ev->reply);
		break;
	case TRANSPORT_TIMEOUT:
	case TRANSPORT_POSTED:
	case TRANSPORT_READABLE:
		break;
	}
	if (ev->shortage != SHORTAGE_NONE || cell->shortage != SHORTAGE_NONE)
		cell->shortage = session_shortage(cell->session);
	actions_carry_out(cell, &ev->arena);
}

void session_driver_tick(struct chubby *cell)
{
	int64_t now_ns = input_time(cell);

	link_activity_report(cell, now_ns);
	session_tick(cell->session, now_ns);
	actions_carry_out(cell, NULL);
	route_follow(cell);
	file_follow(cell);
	if (now_ns >= cell->names.due_ns)
		discovery_refresh_names(cell, now_ns);
}

void session_driver_cache_end(struct chubby *cell)
{
	int64_t now_ns = input_time(cell);

	link_activity_report(cell, now_ns);
	session_cache_end(cell->session, now_ns);
	actions_carry_out(cell, NULL);
}

int64_t session_driver_next_tick(const struct chubby *cell)
{
	const int64_t file_ns = cell->awaits_file ? session_files_due_ns(&cell->files) : TIME_NEVER;
	const int64_t names_ns = time_earlier(discovery_due_ns(cell), cell->names.due_ns);

	return time_earlier(time_earlier(session_next_tick(cell->session), file_ns),
			    time_earlier(spare_handles_due_ns(cell), names_ns));
}

bool session_driver_is_over(const struct chubby *cell)
{
	return session_state(cell->session) == SESSION_CLOSED;
}

void session_driver_end(struct chubby *cell)
{
	struct post *p;

	route_refresh_release(&cell->refresh);
	pthread_mutex_lock(&cell->inbox_mutex);
	cell->stopped = true;
	pthread_mutex_unlock(&cell->inbox_mutex);
	p = inbox_take(cell);
	while (p != NULL) {
		struct post *next = p->next;
		struct reply late = {.error = cell->connect_error,
				     .message = bytes_of_text(cell->connect_message)};

		if (late.error == ERROR_OK)
			late.error = ERROR_CANCELLED;
		if (p->kind == POST_CALL)
			call_done(cell, p->call, &late, false);
		else if (p->kind == POST_CANCEL)
			client_call_cancel_answered(p->call);
		else
			free(p);
		p = next;
	}
}
