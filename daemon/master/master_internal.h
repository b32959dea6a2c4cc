/* The state of the master, and the functions of its top files. master.h lists the folders. */
#ifndef CHUBBY_MASTER_INTERNAL_H
#define CHUBBY_MASTER_INTERNAL_H

#include <string.h>

#include "base/check.h"
#include "master/access/access.h"
#include "master/cache/cache.h"
#include "master/calls/calls.h"
#include "master/calls/hits.h"
#include "master/calls/order.h"
#include "master/claims/claims.h"
#include "master/guests/guests.h"
#include "master/lines/lines.h"
#include "master/locks/locks.h"
#include "master/proposals/proposals.h"
#include "master/requests/requests.h"
#include "master/sessions/backlog.h"
#include "master/sessions/sessions.h"
#include "master/space/space.h"
#include "master/watch/watch.h"

#include <utlist.h>

#define OUTPUT_ARENA_MAX_BYTES ((size_t)64 << 20)
#define RETRY_AFTER_NS (100 * NS_PER_MS)

enum timer_kind {
	TIMER_KEEPALIVE_ANSWER, /* owner: struct lease */
	TIMER_HELD,             /* owner: struct open_call: Wait, on the session clock */
	TIMER_WATCH,            /* owner: struct open_call: Watch, likewise */
	TIMER_CLAIM,            /* owner: struct open_call: Claim, likewise */
	TIMER_CLAIM_CALLER,     /* owner: struct claim_waiter, likewise */
	TIMER_LINE_CALL,        /* owner: struct open_call: Offer, likewise */
	TIMER_RETRY,            /* owner: struct master: refused proposals that come again */
	TIMER_MARK,             /* owner: struct master */
	TIMER_CAPACITY,         /* owner: struct master */
	TIMER_CONTAINERS,       /* owner: struct master */
};

/* The part of a session that is not in the log. */
struct lease {
	uint64_t session;    /* key */
	int64_t lease_ns;    /* lease that the session was created with */
	int64_t granted_ns;  /* time from the last extension to the deadline */
	int64_t deadline_ns; /* this and the times below: session clock */
	/* The session does not end before this either, so that clients that queue for a new master
	 * are not late. No client is told: the next master may find fewer sessions, and give
	 * less. */
	int64_t return_until_ns;
	/* When the last message arrived, or the last KeepAlive ceased to be held. */
	int64_t heard_ns;
	int64_t called_ns;    /* when the last message but a KeepAlive arrived */
	bool expiry_proposed; /* or another end that the master decided on */
	uint32_t end_cost;    /* what it counts for in m->sessions.ending */
	bool ends_idle;       /* the proposed end is that of an idle session */
	/* Not 0: the session has ended, and the cell still removes what it had. */
	enum session_end_reason end_reason;
	struct open_call *ending_call; /* pending until that is done */
	bool got_all_pushes;           /* heard from this master, and got all pushes since */
	bool created_here; /* created in this mastership, which thus knows all its handles */
	bool keeps_nodes;  /* it may have made ephemeral nodes without a handle, by a multi */
	bool marked;       /* a mark may be in the log: see sessions/marks.c */
	bool unmark_proposed;
	bool has_returned; /* this master has accepted a request of it */
	bool may_be_late;  /* it gets extra time while clients queue for this master */
	bool polls;        /* its last KeepAlive asked for an immediate answer */
	bool is_relaxed;   /* its held KeepAlive is timed for a session that holds nothing */
	uint8_t phase;     /* a hash of its client's address and port: see keepalive_due_ns() */
	bool is_guest;
	bool is_gateway;       /* it has sent this master a Renew */
	uint64_t gateway_root; /* the instance that its latest Renew named */
	struct lease *next_gateway;
	/* The gateway that last renewed this guest here, or 0, and the visit that it named. */
	struct session_id gateway;
	uint64_t visit;
	/* Quota of its client; NULL: the client has not come to this master yet. */
	struct quota *quota;
	bool silent; /* no KeepAlive is held: it is in the list of silent sessions; never a guest */
	struct lease *prev, *next;
	struct stream_id stream;
	struct lease *prev_bound, *next_bound; /* links in the list of the stream's sessions */
	struct timer expiry;
	struct timer answer;
	struct open_call *keepalive; /* held */
	uint64_t servers_hash;       /* of its latest KeepAlive */
	struct open_call *waits;     /* held; the first call of each ticket, which heads a list */
	struct open_call *acquiring; /* pending calls that may get it a lock; a list */
	struct open_handle *handles; /* hash, owned */
	uint32_t open_handles;
	/* Watches of its handles, by the hash of the path; and those of whole directories. */
	struct watch *watches, *watches_below;
	uint32_t watch_count;
	uint64_t cursor;      /* number of the first change that it has not got, */
	bool is_behind;       /* if it is behind the others; see watches.c */
	uint32_t events_sent; /* since it last said that they arrive */
	struct lost_lock
		*lost; /* owned; locks that it lost, and has not got of: sessions/lost_locks.c */
	struct cache_reader cache;
	struct order order;
	struct admission admission;
	/* Handles that are dropped when there are too many, the oldest first: closed ones of this
	 * epoch, and rebuilt ones. */
	struct handle_queue {
		struct open_handle *head, *tail;
		uint32_t count;
	} closed, rebuilt;
	UT_hash_handle hh;
};

/* Progress of a new master with older sessions and locks: see takeover.c. */
struct takeover {
	enum takeover_phase { TAKEOVER_OVER, TAKEOVER_SESSIONS, TAKEOVER_LOCKS } phase;
	int64_t began_ns; /* on the session clock */
	/* Revision of the cell then; the master has seen itself what is newer. */
	struct revision revision;
	struct session_id session;
	uint64_t lock;
	/* No session up to this one can have a handle of an earlier master on a file. */
	struct session_id handles_known_until;
	int64_t backlog_until_ns; /* see sessions/backlog.c */
};

/* Whether clients reach this replica: see reachability.c. All times are on the host's clock; 0:
 * never. */
struct reachability {
	int64_t heard_ns;           /* as the master: when any session was heard */
	int64_t searched_ns;        /* as another replica: when a client asked for the master */
	int64_t began_ns, ended_ns; /* beginning and end of the mastership */
	int64_t tested_ns;          /* when the master last tested its clients */
	int64_t polls_due_ns;       /* until then, a client that polls is not late */
	/* When it asked them, if no answer has come yet; 0: none is expected. */
	int64_t asked_ns;
};

struct master {
	struct master_config config; /* texts owned */
	uint64_t servers_hash;       /* of the addresses in `config`; 0: not computed yet */
	const struct cell *cell;
	bool serving;
	struct epoch epoch;
	struct wire_bookmark bookmark; /* of the state: see sessions/rollback.c */
	struct replica_id leader;
	int64_t leader_heard_ns; /* when this replica last heard from it; on the host's clock */

	/* The session clock: see leases.c. */
	int64_t session_now_ns;
	int64_t last_now_ns;

	struct timers timers; /* on the session clock */
	/* FindMaster calls that wait for a master; on the host's clock. */
	struct timers find_timers;
	uint64_t next_origin;
	struct open_call *finding; /* calls that wait for a master, oldest first */
	uint32_t find_count;
	uint32_t early_locks; /* that the KeepAlives among these calls name */
	bool waiting_left;    /* more of them can be answered in the next tick */
	struct takeover takeover;
	struct reachability reachability;
	struct referrals referrals;
	bool reap_left; /* ephemeral nodes above `reap_after` must be checked, and deleted */
	uint64_t reap_after;
	uint32_t reaped;  /* deletions since the last tick */
	uint32_t reaping; /* deletions that the log has not decided yet */
	/* Refused proposals that come again, and how many of them are releases. */
	uint32_t retry_count, delayed_releases;
	struct entry *retries; /* owned */
	struct timer retry;
	uint64_t history_batch; /* origin number of the latest entry of history_expire() */
	const struct inbound *current_request; /* request that is handled now; NULL: none */
	/* Caller of the request that the log has decided, and that is answered now; likewise. */
	const struct subject *current_subject;
	uint64_t audit_records_lost;
	int64_t slow_ns; /* 0: slow changes are not noted */
	struct master_slow slow;
	struct acl_index *acls;            /* owned */
	struct quota *quotas;              /* by name, owned */
	uint32_t quota_sweep;              /* size of `quotas` from which idle ones are removed */
	uint64_t limited[QUOTA_KINDS + 1]; /* refusals; the last one counts those of new sessions */
	struct limit_hits limit_hits;

	struct lock_waits waits;
	struct lock_delays delays;
	struct sessions sessions;
	struct streams streams;
	struct changes changes; /* every replica notes them */
	struct watches watches;
	struct derived_capacity capacity;
	struct guests guests;
	struct master_claims claims;
	struct lines lines;
	struct master_cache cache;
	struct calls calls;
	struct batches batches;
	struct output out;
};

/* Returns the remaining time of a claim, which has a deadline instead of a lease. */
static inline int64_t claim_left_ns(const struct master *m, const struct session *s)
{
	return claim_clock_left_ns(&m->claims.clock, m->session_now_ns, s->claim->deadline_ms);
}

/* A request while it passes the checks. */
struct inbound {
	struct call_id call;
	struct stream_id stream;
	const struct request *r;
	const struct method *method;
	const struct moment *at;
	int64_t received_ns;
	struct grant_guard guard;   /* grant of its sequencer, if it has one */
	struct lease *lease;        /* lease of its session */
	struct open_handle *handle; /* handle of its token */
	const struct node *node;    /* node of that handle */
	struct bytes path;          /* path in the cell that it is about; for the audit */
	/* Set for a KeepAlive that has waited for the mastership; NULL: see the request. */
	const struct client_past *past;
};

/* Returns how many sessions, locks or claims one part of a longer visit handles. The simulator
 * lowers the usual number, so that its few clients need several parts. */
static inline uint32_t visits_at_once(const struct master *m, uint32_t usual)
{
	const uint32_t most = m->config.visits_max;

	return most != 0 && most < usual ? most : usual;
}

/* ---- dispatch.c: the checks that all requests share */
/* Handles a request while this replica serves. */
void request_serve(struct master *m, struct inbound *in);

/* ---- find.c: FindMaster, and calls that come before this replica serves */
/* Frees a call that waits for a master, without an answer. */
void seeker_drop(struct master *m, struct open_call *c);
void find_master_request(struct master *m, struct inbound *in);
/* Handles any other request that comes while this replica does not serve. */
void find_master_early(struct master *m, struct inbound *in);
/* Queues a KeepAlive behind others that still wait from before the mastership, since one of the
 * same session may be among them. A session that this master has answered on the same stream does
 * not queue. */
bool find_master_queue(struct master *m, struct inbound *in);
void find_master_answer_waiting(struct master *m, const struct moment *at);
void find_master_timeout(struct master *m, const struct moment *at);
void not_master(struct master *m, struct call_id call, enum message_kind kind);

/* ---- applied.c: what follows from applied entries */
/* Proposes to continue the work that the cell has left unfinished. `applied` may be NULL. */
void batches_continue(struct master *m, const struct moment *at, const struct entry *applied);
/* Checks the ephemeral nodes above `after` again, and deletes those without keepers. */
void reap_from(struct master *m, uint64_t after);
void reap_continue(struct master *m, const struct moment *at);
/* Returns whether reap_continue() has something to do now. */
bool reap_may_continue(const struct master *m);

/* ---- takeover.c: a new master visits older sessions and locks */
void takeover_begin(struct master *m);
/* Handles the next batch; call it until takeover_is_over(). */
void takeover_continue(struct master *m, const struct moment *at);
bool takeover_is_over(const struct takeover *t);

/* ---- retries.c: proposals that the log has refused */
void retry_now(struct master *m, const struct moment *at);
void retries_clear(struct master *m);

/* ---- due.c: calls that are answered in batches */
/* Make calls due: those of a mastership that is over, or the Wait calls of one ticket, of which
 * `first` is the first. */
void calls_refuse_begin(struct master *m);
/* Answers a batch of the calls that are due. */
void calls_answer_due(struct master *m);

/* ---- reachability.c: whether clients reach the master */
void reachability_begin(struct reachability *r, const struct moment *at);

#endif
