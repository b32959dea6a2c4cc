/*
 * Watches of handles (Chubby section 2.5). The master pushes events on the link. What it pushed on
 * a link that is lost may not have arrived. So on each new link the session asks again about every
 * watch, and names the revision up to which it knows all. The master tells what changed since, or
 * that it does not know any more.
 *
 *   UNASKED --(a link)--> ASKED --(answered)--> TOLD
 *      ^                    |                     |
 *      +----- link lost ----+---------------------+
 *
 * A watch that is TOLD may still be behind. The master then says `more`, and pushes the rest when
 * the session has said what has arrived, or before it answers a call.
 *
 * A watch that a master refuses stays UNASKED until the next link. The application hears of the
 * refusal, and of its end, by EVENT_LOST.
 *
 * A watch of a path is an ordinary call, which the master holds until there are events.
 */
#include "session/calls.h"
#include "session/ephemeral.h"
#include "session/search.h"

#include <string.h>

#define EVENT_BIT(kind) (UINT32_C(1) << (kind))

bool watch_is_held(const struct call *c)
{
	return c->request.kind == MESSAGE_WATCH && c->request.watch.path.size > 0;
}

static struct watch *watch_find(const struct session *s, struct bytes handle)
{
	struct watch *w;

	HASH_FIND(hh, s->watches, handle.data, handle.size, w);
	return w;
}

/* ---- events for the application ------------------------------------------------------------- */

/* Ends a watch whose node is gone, so that the next master is not asked about it. */
static void watch_ended(struct session *s, uint64_t handle_number)
{
	struct watch *w;

	HASH_FIND(hh_number, s->watches_numbered, &handle_number, sizeof(handle_number), w);
	if (w != NULL)
		watch_forget(s, (struct bytes){w->handle, w->handle_size});
}

/* Tells the events of a message; watches may be freed. */
static void events_tell(struct session *s, const struct reply *r)
{
	if (r->watch.event_count > 0)
		action_add(s, SESSION_EVENTS)->reply = *r;
	for (uint32_t i = 0; i < r->watch.event_count; i++) {
		const struct wire_event *e = &r->watch.events[i];

		if (e->kind == WIRE_EVENT_HANDLE_INVALID)
			watch_ended(s, e->handle_number);
		if (e->kind == WIRE_EVENT_LOCK_LOST) {
			s->lost_handle_number = e->handle_number;
			s->lost_grant = e->grant;
			ephemeral_lost(s, e);
		}
	}
}

static struct session_action *event_tell(struct session *s, const struct watch *w, uint32_t kind,
					 uint64_t revision, struct bytes message)
{
	struct session_action *a = action_add(s, SESSION_EVENTS);

	a->event = (struct wire_event){
		.kind = kind,
		.handle_number = w->handle_number,
		.revision = revision,
		.message = message,
	};
	return a;
}

/* The master waits to hear that its events arrive. Its answer says nothing new. */
static void arrived_send(struct session *s, uint64_t revision)
{
	struct request arrived = {.kind = MESSAGE_WATCH};

	session_header(s, &arrived);
	arrived.watch.after = revision;
	link_send(s, ++s->last_id, &arrived);
}

void watch_pushed(struct session *s, const struct reply *r)
{
	events_tell(s, r);
	if (r->revision > s->watched_until)
		s->watched_until = r->revision;
	if (r->watch.more)
		arrived_send(s, r->revision);
}

/* ---- questions ------------------------------------------------------------------------------ */

static void asked_remove(struct session *s, struct watch *w)
{
	if (w->state == WATCH_ASKED) {
		CHECK(s->watches_asked != NULL);
		HASH_DELETE(hh_asked, s->watches_asked, w);
	}
	w->state = WATCH_UNASKED;
}

static void watch_ask(struct session *s, struct watch *w)
{
	struct request r = {.kind = MESSAGE_WATCH, .handle = {w->handle, w->handle_size}};

	session_header(s, &r);
	r.watch.event_mask = w->event_mask;
	r.watch.below = w->below;
	r.watch.after = w->after;
	asked_remove(s, w);
	w->state = WATCH_ASKED;
	w->ask_id = ++s->last_id;
	HASH_ADD(hh_asked, s->watches_asked, ask_id, sizeof(w->ask_id), w);
	link_send(s, w->ask_id, &r);
}

void watches_ask(struct session *s)
{
	struct watch *w, *next;

	s->watches_refused = false;
	HASH_ITER(hh, s->watches, w, next) {
		if (w->state == WATCH_UNASKED)
			watch_ask(s, w);
	}
}

bool watches_are_asked(const struct session *s)
{
	return s->watches_asked != NULL || (s->watches != NULL && s->link_state != LINK_LIVE);
}

void watches_kept_alive(struct session *s, const struct reply *r)
{
	if (r->revision > s->watched_until)
		s->watched_until = r->revision;
	if (s->watches_refused)
		watches_ask(s);
}

/* Notes in each watch how far it is told. Watches that begin later may know less. */
static void watches_settle(struct session *s)
{
	for (struct watch *w = s->watches; w != NULL; w = w->hh.next) {
		if (w->state == WATCH_TOLD && w->after < s->watched_until)
			w->after = s->watched_until;
	}
	s->watched_until = 0;
}

void watches_link_lost(struct session *s)
{
	watches_settle(s);
	for (struct watch *w = s->watches; w != NULL; w = w->hh.next)
		asked_remove(s, w);
}

/* Takes the events since the revision that was asked about. */
static void watch_told(struct session *s, struct watch *w, const struct reply *r)
{
	if (w->epoch.n != 0 && w->epoch.n != s->epoch.n &&
	    (w->event_mask & EVENT_BIT(WIRE_EVENT_MASTER_FAILED_OVER)) != 0)
		event_tell(s, w, WIRE_EVENT_MASTER_FAILED_OVER, w->after, BYTES_NONE);
	if (w->is_denied)
		event_tell(s, w, WIRE_EVENT_LOST, w->after, BYTES_NONE);
	w->is_denied = false;
	if (r->watch.more) {
		watches_settle(s);
		arrived_send(s, r->revision);
	}
	w->epoch = s->epoch;
	w->after = r->revision;
	w->state = WATCH_TOLD;
	events_tell(s, r);
}

/* ---- answers -------------------------------------------------------------------------------- */

void watch_call_answered(struct session *s, struct call *c, const struct reply *r)
{
	struct bytes handle = c->request.handle;
	struct watch *w;

	if (r->error == ERROR_OK && handle.size > 0) {
		watch_forget(s, handle);
		if (!c->request.watch.end) {
			w = mem_zalloc(sizeof(*w));
			w->handle_number = c->handle_number;
			w->handle_size = handle.size;
			memcpy(w->handle, handle.data, handle.size);
			w->event_mask = c->request.watch.event_mask;
			w->below = c->request.watch.below;
			HASH_ADD_KEYPTR(hh, s->watches, w->handle, handle.size, w);
			HASH_ADD(hh_number, s->watches_numbered, handle_number,
				 sizeof(w->handle_number), w);
			watch_told(s, w, r);
		}
	}
	call_complete(s, c, r);
}

/* The node was deleted while no master knew the watch. The answer does not say what had changed
 * before that. */
static void watch_over(struct session *s, struct watch *w, const struct reply *r)
{
	event_tell(s, w, WIRE_EVENT_LOST, w->after, BYTES_NONE);
	event_tell(s, w, WIRE_EVENT_HANDLE_INVALID, w->after, r->message);
	watch_forget(s, (struct bytes){w->handle, w->handle_size});
}

bool watch_answered(struct session *s, uint64_t call_id, const struct reply *r)
{
	struct watch *w;

	HASH_FIND(hh_asked, s->watches_asked, &call_id, sizeof(call_id), w);
	if (w == NULL)
		return false;
	asked_remove(s, w);
	switch (r->error) {
	case ERROR_OK:
		watch_told(s, w, r);
		break;
	case ERROR_NOT_MASTER:
		link_failed(s);
		find_hint(s, r->master_address);
		break;
	case ERROR_EPOCH_CHANGED:
		link_epoch_told(s, r->epoch);
		if (w->state == WATCH_UNASKED)
			watch_ask(s, w);
		break;
	case ERROR_SESSION_EXPIRED:
		session_expire(s, ERROR_SESSION_EXPIRED, r->message);
		break;
	case ERROR_UNAVAILABLE:
	case ERROR_RESOURCE_EXHAUSTED:
		s->watches_refused = true;
		break;
	case ERROR_UNIMPLEMENTED:
		/* A master of an older version tells nothing. So the application is told to read
		 * again, now and after each KeepAlive, until a master knows watches. */
		event_tell(s, w, WIRE_EVENT_LOST, w->after,
			   bytes_of_text(
				   "the master is of an older version, which sends no events"));
		s->watches_refused = true;
		break;
	case ERROR_HANDLE_STALE:
		watch_over(s, w, r);
		break;
	default:
		/* Mostly the right to read is gone. This master keeps to that; the next one checks
		 * it again. */
		event_tell(s, w, WIRE_EVENT_LOST, w->after, r->message)->reason = r->error;
		w->is_denied = true;
		break;
	}
	return true;
}

/* ---- end ------------------------------------------------------------------------------------ */

static void watch_free(struct session *s, struct watch *w)
{
	CHECK(s->watches_numbered != NULL);
	asked_remove(s, w);
	HASH_DEL(s->watches, w);
	HASH_DELETE(hh_number, s->watches_numbered, w);
	free(w);
}

void watch_forget(struct session *s, struct bytes handle)
{
	struct watch *w = watch_find(s, handle);

	if (w != NULL)
		watch_free(s, w);
}

void watches_forget(struct session *s)
{
	while (s->watches != NULL)
		watch_free(s, s->watches);
	s->watched_until = 0;
}
