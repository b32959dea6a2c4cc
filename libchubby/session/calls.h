/* The calls of the session core, from their queues to their answers. */
#ifndef CHUBBY_SESSION_CALLS_H
#define CHUBBY_SESSION_CALLS_H

#include "session/session_internal.h"

/* ---- queue.c ---- */
struct call *call_find(const struct session *s, uint64_t id);
struct call *call_new(struct session *s, const struct request *r, uint64_t handle_number);
void call_free(struct session *s, struct call *c);
/* Moves the call to the list of its state. */
void call_place(struct session *s, struct call *c, enum call_state state);
/* Moves a call that waits between the lists `waiting` and `unasked`. */
void call_unasked_set(struct session *s, struct call *c, bool unasked);
/* Makes the call QUEUED, or LATER if `not_before_ns` is in the future. A change that was sent
 * before gets its old position. */
void call_queue(struct session *s, struct call *c, int64_t not_before_ns);
void call_deadline_set(struct session *s, struct call *c, int64_t deadline_ns);
void call_ticket_set(struct session *s, struct call *c, uint64_t ticket);
void call_wait_set(struct session *s, struct call *c, uint64_t wait_id);
/* Changes an OPEN whose link is lost, and which is queued again: it opens the node, and does not
 * make one. */
void call_only_looks(struct session *s, struct call *c);
/* Queues an answered change again, as a request that was never sent. */
void call_queue_as_new(struct session *s, struct call *c);
/* Moves a new call to the list `undos`. */
void call_undoes_first(struct session *s, struct call *c);
/* Numbers start again, since this is another session. */
void numbers_forget(struct session *s);

/* ---- call.c ---- */
/* Tells the caller, and ends the call. */
void call_complete(struct session *s, struct call *c, const struct reply *r);
void call_fail(struct session *s, struct call *c, enum error e, const char *text);
/* Tells the caller alone. A successful reply must come from the message that is being handled. */
void caller_told(struct session *s, struct call *c, const struct reply *r);
/* Tells the caller of a success that no message has brought. An acquire gets a grant without a
 * name. */
void caller_told_ok(struct session *s, struct call *c);
bool request_is_numbered(const struct request *r);
/* The error for the caller if the result of the call will not be known. */
enum error call_fate(const struct session *s, const struct call *c);
void calls_pump(struct session *s);
void calls_requeue(struct session *s);
void calls_fail_all(struct session *s, bool closing);
/* Ends the calls when the grace period is over and the session goes on. */
void calls_give_up(struct session *s);
extern const char grace_text[];
void calls_tick(struct session *s);
int64_t calls_next_tick(const struct session *s);
void call_answered(struct session *s, struct call *c, const struct reply *r);

/* ---- order.c ---- */
/* Whether the request keeps its order among the changes: it has a number, or is a Close. */
bool request_is_change(const struct request *r);
/* Returns the change that may be sent now; NULL: none. */
struct call *order_next(struct session *s);
/* Gives that change its number, and makes it name the change before it. */
void order_send(struct session *s, struct call *c);
/* Whether the Close was answered, although an earlier change that may get a lock has to be sent
 * again. A master takes such a Close if only its log has refused that change, and an older master
 * always does. */
bool order_close_was_early(const struct session *s, const struct call *close);
/* Notes that a change has to be sent again, or that the link is lost. */
void order_restart(struct session *s);

/* ---- lock_wait.c ---- */
void acquire_answered(struct session *s, struct call *c, const struct reply *r);
void acquire_deadline(struct session *s, struct call *c);
/* call_abandon() of an acquire. */
void acquire_abandon(struct session *s, struct call *c, enum error e, const char *text);
void cancel_answered(struct session *s, struct call *c, const struct reply *r);
void wait_ended(struct session *s, const struct reply *push);
void wait_answered(struct session *s, struct call *c, const struct reply *r);
/* Asks about every ticket, a few at a time. Called on a new link, and when jeopardy ends. */
void waits_ask(struct session *s);

/* ---- undo.c ---- */
/* Ends the call for its caller with `e`. A lock or a handle that the call may get is given back. */
void call_abandon(struct session *s, struct call *c, enum error e, const char *text);
void call_undoes(struct session *s, struct call *c);
/* Makes an internal call on a handle, without a caller, that undoes what another call did. */
struct call *call_follow_up(struct session *s, struct bytes handle, uint64_t handle_number,
			    enum message_kind kind);
/* Releases the lock if the handle still holds it under this grant. The handle may have released
 * it since, and hold it again. */
void call_give_back(struct session *s, struct bytes handle, uint64_t handle_number,
		    const struct wire_grant *grant);
/* Whether the call must wait, since something on the lock of its handle is being undone. */
bool waits_for_undo(const struct session *s, const struct call *c);
/* Call this before the call is freed. */
void undo_forget(struct session *s, struct call *c);
/* Looks on the next link for what an abandoned call may have got, since its link is lost. */
void undo_seek(struct session *s, struct call *c);
/* Notes that the acquire has a ticket, or that it has none any more. */
void undo_claim_add(struct session *s, struct call *c);
void undo_claim_remove(struct session *s, struct call *c);
/* Ends what the handles of this call asked for before, since the call has succeeded. */
void claims_over(struct session *s, const struct call *later);
/* Notes that a caller is told that the handle holds the lock. */
void claim_told(struct session *s, struct bytes handle, const struct wire_grant *grant);
void seek_answered(struct session *s, struct call *c, const struct reply *r);
void open_answered(struct session *s, struct call *c, const struct reply *r);
void multi_answered(struct session *s, struct call *c, const struct reply *r);
/* Call this before the call is freed. */
void multi_forget(struct call *c);
/* Notes that a multi is sent again. From here on the session notes each grant that it tells to a
 * caller. */
void multi_again(struct session *s, struct call *c);
void multi_again_over(struct session *s, struct call *c);

#endif
