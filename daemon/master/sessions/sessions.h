/* sessions: what the master knows of each session beside the log. It is kept in struct lease. */
#ifndef CHUBBY_MASTER_SESSIONS_H
#define CHUBBY_MASTER_SESSIONS_H

#include "master/calls/calls.h"

#include <bsd/sys/tree.h>

RB_HEAD(handle_tree, open_handle);

struct open_handle {
	uint64_t number; /* key */
	uint64_t instance;
	uint32_t uses;
	uint32_t denied; /* part of `uses` that was found denied when the handle was rebuilt */
	uint32_t event_mask;
	struct watch *watch; /* NULL: its client is not notified of changes */
	bool rebuilt;        /* from a token of an older epoch */
	bool closed;
	struct open_handle *next_oldest; /* next one to be dropped from its queue */
	uint64_t session;
	struct epoch epoch; /* the leases of an earlier mastership may still await being freed */
	struct handle_tree *index; /* sessions.open, which has it while it is open */
	RB_ENTRY(open_handle) by_node;
	UT_hash_handle hh;
};

struct hold_name {
	uint64_t session, handle;
	uint64_t grant; /* its revision */
};

struct lost_lock {
	struct hold_name hold; /* key */
	const char *reason;    /* a constant; for a revocation that is not known any more */
	UT_hash_handle hh;
};

/* A stream that a session left for another one. */
struct stream_left {
	uint64_t session; /* key in stream->left */
	struct stream *stream;
	struct stream_left *previous, *next; /* of the same session */
	UT_hash_handle hh;
};

struct session_left {
	uint64_t session;        /* key in master->streams.left */
	struct stream_left *all; /* a list; owned */
	UT_hash_handle hh;
};

struct sessions {
	struct lease *leases;   /* owned; by session */
	struct lease *former;   /* owned; retired ones, to be freed */
	struct timers expiries; /* on the session clock */
	/* Cost of the session ends that the log has not decided yet, when the first of them was
	 * proposed, and the time before which no others are. */
	uint32_t ending;
	int64_t ending_ns, rest_until_ns;
	bool raise_proposed;
	struct lease *silent;              /* leases without a KeepAlive; a list */
	uint32_t silent_count, marks_left; /* and those that this round of marks has not seen */
	int64_t marks_round_ns;            /* when that round began */
	struct timer mark;
	struct revocation *revocations; /* owned; the latest ones */
	uint32_t lost_count;            /* lost locks that are still to be reported */
	struct handle_tree open;        /* the open handles of all leases, by their nodes */
	uint32_t gateway_count;
	struct lease *gateways; /* a list */
};

/* ---- leases.c: the session clock, leases and their expiry */
/* Returns whether the call is in m->calls.due. A Wait there may still have the state HELD. */
bool call_is_due(struct master *m, const struct open_call *c);
/* Return what the session clock shows at that moment, and set it to that. */
int64_t session_clock_at(const struct master *m, const struct moment *at);
void session_clock_advance(struct master *m, const struct moment *at);
/* Returns the number of the sessions that are no guests. Only these send KeepAlives. */
uint64_t own_session_count(const struct master *m);
/* Returns the longest lease that any master may have granted to a session that asked for this. */
int64_t lease_longest(const struct cell *c, int64_t asked_ns);
/* Makes the lease of a session that is older than this mastership. Only for lease_find(). */
struct lease *lease_inherit(struct master *m, const struct session *s);
/* Makes the lease of a session that was created just now. */
struct lease *lease_add(struct master *m, const struct moment *at, const struct session *s);
/* Returns when the session ends, on the session clock, unless it is extended. */
int64_t lease_ends_at(const struct lease *l);
/* Return whether the end of another session may be proposed, and when to ask again. */
bool sessions_may_end(const struct master *m);
int64_t sessions_end_next(const struct master *m);
/* Frees some of the leases of a mastership that is over. */
void leases_free_some(struct master *m);
void lease_remove(struct master *m, struct lease *l);
/* Does the same, but the lease is freed later. */
void lease_retire(struct master *m, struct lease *l);
void lease_extend(struct master *m, const struct moment *at, struct lease *l);
/* Extends a guest's lease as if it had been renewed that long ago. */
void lease_extend_backdated(struct master *m, struct lease *l, int64_t backdate_ns);
void lease_expire(struct master *m, const struct moment *at, struct lease *l);
/* Notes that the session has ended, although the cell still has it. */
void lease_ended(struct master *m, struct lease *l, enum session_end_reason reason);
bool lease_is_idle(const struct master *m, const struct moment *at, const struct lease *l);
void lease_end_idle(struct master *m, const struct moment *at, struct lease *l);
/* Explains to a client why it lost its session; empty: the error's own text is enough. */
const char *session_end_text(enum session_end_reason reason);
/* Returns the first of the session's Wait calls with that ticket, or NULL. */
struct open_call *lease_wait(const struct lease *l, uint64_t ticket);
void lease_hold_wait(struct lease *l, struct open_call *c);
void lease_drop_held(struct master *m, struct lease *l, struct open_call *c);
void keepalive_answer(struct master *m, const struct moment *at, struct lease *l);

/* Returns when to answer the session's KeepAlive, on the session clock. */
int64_t keepalive_due_ns(const struct master *m, struct lease *l);
/* Brings the answer forward if the session has become a holder since its KeepAlive arrived. */
void keepalive_review(struct master *m, struct session_id session);

/* ---- marks.c: remaining lease time of silent sessions, in the log */
void silent_add(struct sessions *sessions, struct lease *l);
void silent_remove(struct sessions *sessions, struct lease *l);
/* Marks a batch of the silent sessions. Returns true after the last batch of a round. */
bool marks_write(struct master *m, const struct moment *at);
void unmark_propose(struct master *m, const struct moment *at, struct lease *l);
void unmark_applied(struct master *m, const struct moment *at, const struct entry *e,
		    const struct result *r);

/* ---- handles.c: handle tokens and the table of open ones */
/* Finds or rebuilds the open handle of a token; its node may be gone. `gives_back`: the request
 * releases something, so it is not refused for want of room. `ret_why` may be set on failure, to a
 * constant message. */
MUST_USE enum error handle_lookup(struct master *m, struct lease *l, struct bytes token,
				  uint32_t uses, bool gives_back, struct open_handle **ret_handle,
				  const char **ret_why);
/* Returns whether the handle still has the right to these uses. */
bool handle_allows(const struct open_handle *h, uint32_t uses, const char **ret_why);
/* Finds or rebuilds the handle of the request. On failure it answers the call and returns false. */
bool handle_resolve(struct master *m, struct inbound *in, uint32_t uses);
/* Does the same, for the uses that the method needs. */
bool handle_of_method(struct master *m, struct inbound *in);
struct open_handle *handle_find(struct lease *l, struct handle_id number);
MUST_USE enum error handle_add(struct master *m, struct lease *l, struct handle_id number,
			       uint64_t instance, uint32_t uses, uint32_t event_mask,
			       struct bytes *ret_token);
/* Notes which rights a handle has lost, if this master may not have checked its open. Its node may
 * be gone. */
void handle_check_rights(struct master *m, struct lease *l, struct open_handle *h);
/* Returns whether the node has an open handle other than `except`, which may be NULL. */
bool node_has_handle(struct handle_tree *open, uint64_t instance, const struct open_handle *except);
void handle_close(struct lease *l, struct open_handle *h);
void handles_clear(struct lease *l);

/* ---- streams.c: the stream on which a session gets its pushes */
/* Notes a call by that stream that names no session: the session that is bound to the stream is in
 * use. */
void stream_used(struct master *m, struct stream_id stream);
/* Returns when something but a KeepAlive arrived last, from the session or beside it on its
 * stream. */
int64_t lease_called_ns(const struct streams *streams, const struct lease *l);
/* Sends pushes for the session to this stream from now on; 0: to none. */
void lease_bind_stream(struct master *m, struct lease *l, struct stream_id stream);
/* Frees the streams of a master that is freed: only those are left that sessions have left. */
void streams_clear(struct streams *streams);
/* Returns whether the session has had another stream since this one. What comes by this one is
 * late. */
bool stream_is_left(struct streams *streams, struct stream_id stream, struct session_id session);
void closed_streams_continue(struct master *m);
void streams_session_ended(struct master *m, struct session_id session);
/* Takes a batch of sessions off a closed stream, and frees it after the last one. Until then their
 * pushes are lost, as they were before the master heard of the close. Returns the work. */
uint32_t closed_stream_clear_some(struct master *m, struct stream *s);

/* ---- rollback.c: detects clients that have seen a history that the cell has lost */
struct client_past client_past_of(const struct request *keepalive);
/* Returns false, and answers the KeepAlive, if its session must not continue. */
bool rollback_admits(struct master *m, const struct inbound *in);
/* Returns the answer to a FindMaster whose client has lost a master of that epoch. */
struct reply rollback_invite(const struct master *m, const struct moment *at, struct epoch lost,
			     const struct reply *answer);

/* ---- lost_locks.c: notifies holders that they lost their lock */
/* Returns why the request takes grants away; the caller frees it. */
char *revocation_text(const struct request *r);
/* Notes that reason for one grant. */
void revocation_note(struct sessions *sessions, const struct lock_holder *h, const char *text);
void revocations_clear(struct sessions *sessions);
/* Notifies the holder, unless it ended the hold itself. `next` is the effect behind it, or NULL. */
void hold_ended(struct master *m, const struct moment *at, const struct effect *e,
		const struct effect *next);
/* Notifies the client of an acquire that was sent again, if the grant that it gets is over. */
void repeated_grant_check(struct master *m, const struct moment *at, const struct open_call *c,
			  const struct result *r);
/* Notes which of the locks that a KeepAlive names are lost, and reports them if there is a
 * stream. */
void held_locks_check(struct master *m, struct inbound *in);
/* Takes lost locks that are still to be delivered, as events in the output's memory. */
const struct wire_event *lost_locks_take(struct master *m, struct lease *l, uint32_t *ret_count);
void lost_locks_clear(struct sessions *sessions, struct lease *l);

#endif
