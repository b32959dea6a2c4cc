/* requests: the handlers and replies that the rows of methods.c name, a file for each subject. */
#ifndef CHUBBY_MASTER_REQUESTS_H
#define CHUBBY_MASTER_REQUESTS_H

#include "master/sessions/sessions.h"

/* ---- request.c: what the handlers share */
extern const char only_gateways[]; /* tells the client why a znode is the WRONG_KIND */
/* Returns true if the request names no cell, or ours, by name and by id. Otherwise answers the
 * call. */
bool cell_matches(struct master *m, struct inbound *in);
/* Looks the number up. Returns true if the call is answered: as a repeat, outside the window, or
 * since the number belongs to another kind of request. */
bool request_repeated(struct master *m, struct inbound *in);
/* Answers a call whose entry was applied, now or long ago. */
void reply_to_result(struct master *m, const struct moment *at, const struct open_call *c,
		     const struct result *r);
/* Returns the answer that only passes the result on. */
struct reply plain_reply(struct master *m, const struct open_call *c, const struct result *r);
/* Proposes on behalf of the call and registers it as pending. Returns NULL if it was refused. */
struct open_call *propose_for(struct master *m, struct inbound *in, struct entry *e);
/* Returns the path inside the cell of a full one, checked against this cell. */
MUST_USE enum error path_inside(const struct master *m, struct bytes full, struct bytes *ret_inner,
				const char **ret_why);
/* Does the same; on failure it answers the call. */
bool path_resolve(struct master *m, struct inbound *in, struct bytes full, struct bytes *ret_inner);
/* Also accepts the long and abbreviated paths of znodes that replies contain. The result can exceed
 * CELL_PATH_MAX_BYTES, so it must not go into the log. */
bool path_resolve_shown(struct master *m, struct inbound *in, struct bytes full,
			struct bytes *ret_inner);

/* ---- sessions.c */
void create_session_request(struct master *m, struct inbound *in);
void create_session_applied(struct master *m, const struct moment *at, const struct open_call *c,
			    const struct result *r);
void end_session_request(struct master *m, struct inbound *in);
void keepalive_request(struct master *m, struct inbound *in);

/* ---- nodes.c */
extern const char too_many_handles[];

void open_request(struct master *m, struct inbound *in);
bool open_repeated(struct master *m, struct inbound *in, struct open_call *c);
void open_applied(struct master *m, const struct moment *at, const struct open_call *c,
		  const struct result *r);
void close_request(struct master *m, struct inbound *in);
void close_applied(struct master *m, const struct moment *at, const struct open_call *c,
		   const struct result *r);
void get_request(struct master *m, struct inbound *in);
void read_request(struct master *m, struct inbound *in);
void read_dir_request(struct master *m, struct inbound *in);
void set_contents_request(struct master *m, struct inbound *in);
void set_acl_request(struct master *m, struct inbound *in);
void delete_request(struct master *m, struct inbound *in);

/* ---- locks.c */
extern const char release_first[]; /* tells the client why an acquire is refused */
/* Returns whether a release by that handle waits for room in the log. If the session got a lock by
 * the same handle meanwhile, the release would end that too. */
bool release_is_delayed(const struct master *m, uint64_t session, uint64_t instance,
			struct handle_id handle);
void acquire_request(struct master *m, struct inbound *in);
void acquire_applied(struct master *m, const struct moment *at, const struct open_call *c,
		     const struct result *r);
bool lock_repeated(struct master *m, struct inbound *in, struct open_call *c); /* ACQUIRE, CANCEL */
void wait_request(struct master *m, struct inbound *in);
void wait_timeout(struct master *m, struct open_call *c);
void wait_answer_due(struct master *m, const struct open_call *c);
void cancel_request(struct master *m, struct inbound *in);
void cancel_applied(struct master *m, const struct moment *at, const struct open_call *c,
		    const struct result *r);
void release_request(struct master *m, struct inbound *in);
struct wire_grant holder_grant(struct master *m, uint64_t instance, const struct lock_holder *h);
void lock_granted(struct master *m, const struct effect *e);
void lock_wait_ended(struct master *m, const struct effect *e);

/* ---- deadlocks.c */
/* Returns the message for an acquire that the search for cycles has refused with `error`. */
const char *explain_deadlock(struct master *m, const struct open_call *c, enum error error);

/* ---- contenders.c */
struct contenders_page {
	uint32_t count, holder_count; /* the holders come first */
	struct wire_lock_party *parties;
	struct bytes next; /* mark of the last one; empty: there are no more */
};
/* Describes a holder, or behind the holders a waiter. */
struct wire_lock_party lock_party_at(struct master *m, const struct lock *lock, uint32_t position);
/* Makes the page behind the mark; `lock` may be NULL. On failure it answers the call. */
bool contenders_page(struct master *m, struct inbound *in, const struct lock *lock,
		     struct bytes after, struct contenders_page *ret_page);
void contenders_request(struct master *m, struct inbound *in);

/* ---- sequencers.c */
void check_sequencer_request(struct master *m, struct inbound *in);
/* Returns whether the request has no sequencer, or one whose grant is held; otherwise answers the
 * call. Entries of the request are bound to the same grant. */
bool sequencer_guards(struct master *m, struct inbound *in);

/* ---- multi.c */
void multi_request(struct master *m, struct inbound *in);
void multi_applied(struct master *m, const struct moment *at, const struct open_call *c,
		   const struct result *r);
/* Finds the locks that a repeated multi acquired; in the output's memory. */
bool multi_repeated(struct master *m, struct inbound *in, struct open_call *c);

/* ---- watch.c */
void watch_request(struct master *m, struct inbound *in);
/* Begins the watch of a handle that was opened for events. */
void watch_opened(struct master *m, struct lease *l, struct open_handle *h);

/* ---- history.c */
void history_request(struct master *m, struct inbound *in);
void set_history_limits_request(struct master *m, struct inbound *in);
void set_history_limits_applied(struct master *m, const struct moment *at,
				const struct open_call *c, const struct result *r);
/* Proposes an entry that removes old pages, if there are some. A busy cell needs none. */
void history_expire(struct master *m, const struct moment *at);
/* Goes on removing such pages at once, since they may have texts that an operator wants gone. */
void history_limits_applied(struct master *m, const struct moment *at, const struct entry *e);

/* ---- admin.c */
void check_access_request(struct master *m, struct inbound *in);
void list_locks_request(struct master *m, struct inbound *in);
void list_sessions_request(struct master *m, struct inbound *in);
void end_session_of_request(struct master *m, struct inbound *in);
void end_session_of_applied(struct master *m, const struct moment *at, const struct open_call *c,
			    const struct result *r);

/* ---- revoke.c */
void removed_holders_add(struct removed_holders *r, const struct session *s);
/* Returns for how long they can still rely on a lease or a claim, if they were not notified. */
int64_t removed_holders_left_ns(const struct master *m, const struct removed_holders *r);
/* Notes the final deadlines of the claims that the entry of an operator's call has ended. */
void removed_holders_applied(struct open_call *c, const struct outcome *outcome);
void revoke_lock_request(struct master *m, struct inbound *in);
/* Returns true if the call is a revocation that now waits for a further batch. */
bool revoke_goes_on(struct master *m, const struct moment *at, struct open_call *c,
		    const struct result *r);
void revoke_applied(struct master *m, const struct moment *at, const struct open_call *c,
		    const struct result *r);

#endif
