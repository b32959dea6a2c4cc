/*
 * The insides of the session core:
 *
 *   session.c    its states, and time
 *   find.c       finds the master
 *   servers.c    ... among the known addresses
 *   crowd.c      ... while thousands of clients do the same
 *   shared_search.c  ... together with the other sessions of its connections
 *   newcomer.c   ... before there is a session
 *   cell.c       ... and its cell
 *   standby.c    ... without a handshake
 *   link.c       the link to the master: KeepAlives, and the lease
 *   call.c       calls: sending, answers, time
 *   order.c      which change is sent next
 *   queue.c      the lists, timers and numbers of calls
 *   lock_wait.c  the wait for a lock
 *   ephemeral.c  an acquire that also opens its node
 *   claim.c      locks with a time to live
 *   undo.c       undoes calls that lost their caller
 *   watch.c      tells the application of changes
 *   cache.c      the cache lease, and invalidations
 *   redirect.c   follows a cell to new addresses
 *   rest.c       a session without handles
 *
 * search.h and calls.h declare the functions of the search and of calls.
 *
 * A session may have a hundred thousand calls that wait for locks. So no event may need a walk over
 * all of them.
 */
#ifndef CHUBBY_SESSION_INTERNAL_H
#define CHUBBY_SESSION_INTERNAL_H

#include "session/session.h"

#include "base/table.h"
#include "base/timers.h"

#include "base/check.h"
#include "base/rng.h"

enum call_state {
	CALL_QUEUED,     /* to be sent, or sent again */
	CALL_LATER,      /* the same, but not before its timer */
	CALL_SENT,       /* on the link, unanswered */
	CALL_HELD,       /* the same, but the master answers when something has changed */
	CALL_WAITING,    /* an acquire with a place in the queue */
	CALL_CANCELLING, /* an acquire whose deadline passed: Cancel is under way */
};

/* The progress of a Claim, an Extend or an Unclaim: see claim.h. */
struct claim_progress {
	int64_t sent_ns; /* of the latest attempt */
	bool was_sent, was_repeated, was_queued;
	bool is_one_step;     /* see struct session_request */
	bool may_hold;        /* the last attempt was answered with a place in the queue */
	bool id_is_private;   /* see struct session_request */
	bool answer_is_stale; /* the call lost its caller after its latest attempt was sent */
};

struct call {
	uint64_t id;
	enum call_state state;
	struct request request; /* `handle` points into `handle_copy` */
	uint8_t handle_copy[WIRE_HANDLE_MAX_BYTES];
	void *copy;                  /* owned; without a caller: its guard, or its path */
	struct ephemeral *ephemeral; /* owned; NULL: it is no ephemeral lock */
	bool unlocks;                /* see struct session_request */
	uint64_t handle_number;
	int64_t deadline_ns;
	int64_t wait_until_ns; /* see struct session_request */
	int64_t sent_ns;
	int64_t not_before_ns; /* LATER: the master asked the client to come back then */
	struct timer timer;    /* at the deadline or at not_before_ns, whichever is earlier */
	uint32_t sent_count;   /* attempts that may have taken effect */
	uint64_t position;     /* of a change, in the order of first attempts; 0: it had none */
	uint64_t cache_drops;  /* session->cache.drops when it was sent */
	bool unasked;          /* in the list session->unasked */
	bool abandoned;        /* the caller is gone: what the call gets is undone */
	bool again;            /* a multi that is counted in session->multis_again */
	bool undoes; /* calls for the lock of the same handle wait until this one is over */
	bool seeks;  /* it looks for what an abandoned call may have got */
	/* Revision of the latest grant that callers know of: of any grant, when the first link
	 * of this call was lost; since then, of a grant for the same handle. */
	uint64_t told;
	bool caller_waits; /* SESSION_DONE is owed to `context` */
	void *context;
	struct claim_progress claim; /* while HELD, its answer is due at not_before_ns */
	uint64_t ticket;
	uint64_t wait_id;    /* envelope of a Wait that asks for the ticket; 0: none */
	uint64_t acquire_id; /* of a Cancel: the acquire that it ends; 0: none */
	struct call *previous, *next;
	struct call *previous_claim, *next_claim; /* of its handle */
	UT_hash_handle hh;                        /* in session->calls, by id */
	UT_hash_handle hh_ticket;                 /* in session->tickets, once it has one */
	UT_hash_handle hh_wait;                   /* in session->waits, while wait_id is not 0 */
};

/* The watch of a handle, which the session begins again on each new link. */
struct watch {
	uint8_t handle[WIRE_HANDLE_MAX_BYTES]; /* key */
	size_t handle_size;
	uint64_t handle_number;
	uint32_t event_mask;
	bool below;
	bool is_denied; /* the last master that was asked has refused it */
	enum watch_state {
		WATCH_UNASKED, /* the master does not know of it */
		WATCH_ASKED,   /* a Watch is under way: */
		WATCH_TOLD,    /* the master tells it what changes */
	} state;
	uint64_t ask_id;
	uint64_t after;     /* revision up to which its events have arrived */
	struct epoch epoch; /* of the master that told it last */
	UT_hash_handle hh;
	UT_hash_handle hh_number; /* in session->watches_numbered */
	UT_hash_handle hh_asked;  /* in session->watches_asked, while ASKED */
};

/* A handle for whose lock something is under way. */
struct claimed {
	uint8_t handle[WIRE_HANDLE_MAX_BYTES];
	uint32_t undoing;    /* number of calls that undo something */
	struct call *claims; /* a list: acquires with a ticket, and calls that seek a lock */
	UT_hash_handle hh;
};

/* The latest grant that a caller heard of by this handle, since a multi was sent again. */
struct regrant {
	uint8_t handle[WIRE_HANDLE_MAX_BYTES];
	uint64_t revision;
	UT_hash_handle hh;
};

struct call_list {
	struct call *head, *tail; /* the table owns the calls */
	uint32_t count;
};

struct cell_id {
	uint8_t bytes[WIRE_CELL_ID_BYTES];
	bool known;
};

struct server {
	char address[WIRE_ADDRESS_MAX_BYTES];
	/* The server with the address that the cell gives for the replica which answered here. */
	uint32_t replica;
	uint64_t question; /* under way; 0: none */
	int64_t asked_ns;  /* when the latest question was sent */
	int64_t ask_at_ns;
	int64_t avoid_until_ns; /* as a master: a link to it was lost or refused a moment ago */
	int64_t named_ns;       /* when it last answered, or a server named it */
	bool tried;
	bool timed_out;         /* it accepted the connection of its latest question, but no more */
	uint32_t vain;          /* number of its latest questions that led to nothing */
	struct cell_id cell_id; /* as it said in this search for a master */
	bool own;               /* the server belongs, or belonged, to the session's cell */
	bool member;            /* the last answer of that cell named it */
	bool foreign;           /* in this search it said that it belongs to another cell */
	/* The other server that it has named as the master since the last live link, or NULL. */
	const struct server *referral;
	uint32_t places; /* addresses of its name; 0: not known */
};

struct session_cache {
	bool has_copies;          /* the driver may have some */
	bool asked;               /* the KeepAlive under way asks for a cache lease */
	bool is_out;              /* some KeepAlive did, and the master has not heard of the end */
	bool has_ended, told_end; /* the latter: the KeepAlive under way says so */
	int64_t until_ns;         /* end of the cache lease, as the driver knows it */
	int64_t wanted_until_ns;  /* so long KeepAlives ask for one */
	uint64_t acked;           /* number of the latest invalidation of this epoch */
	uint64_t drops;           /* counts the times that copies became invalid */
	uint64_t hits, misses;
};

enum link_state { LINK_NONE, LINK_ATTACHING, LINK_LIVE };

/* The probes of the present link: see probe.c. */
struct link_probe {
	uint64_t id; /* 0: none under way */
	int64_t sent_ns;
	int64_t wait_until_ns; /* the pending request is not abandoned before this time */
	bool confirmed;        /* the latest answer came from a master */
};

struct standby {
	int64_t at_ns;    /* when the next replica is visited; 0: not planned */
	int64_t pause_ns; /* before the first visit after an interruption */
	uint32_t next;
	bool has_visited; /* it has asked for a standby connection */
	bool has_held;    /* since the last visit */
};

struct session {
	struct session_config config;
	enum session_state state;
	enum error reason; /* why EXPIRED or CLOSED */
	char reason_text[512];
	struct session_id id;
	struct epoch epoch;
	/* The latest state that an answer has shown. The next master checks that it has it. */
	struct wire_stamp claim_stamp; /* the latest that a master has given */
	struct wire_bookmark bookmark;
	int64_t now_ns; /* of the last input */
	int64_t lease_end_ns;
	int64_t lease_told_ns; /* the rest of the lease when the master last told it */
	int64_t connect_until_ns;
	int64_t grace_until_ns; /* TIME_NEVER in JEOPARDY: over, and no call came since */
	int64_t close_at_ns;
	int64_t close_limit_ns; /* the latest time to which probes may move close_at_ns */
	struct hold_report end_report;
	bool closing;
	bool connected; /* once, at least */
	bool is_paused; /* until session_resume() */
	bool end_answered;
	uint64_t end_call_id; /* the EndSession on this link; 0: none */
	int64_t end_sent_ns;
	struct rng rng;

	struct cell_id cell_id; /* of the cell whose session it is, or is about to be */
	struct cell_id agreed;  /* to which all servers of the application belong */
	struct cell_id mapped;  /* which has answered at an address that it does not advertise */
	struct cell_id wanted;  /* which the application has named */
	struct survey *survey;  /* owned; NULL: none is under way */
	char cells_trouble[TRIALS_TROUBLE_BYTES]; /* on servers of different cells; or empty */
	struct server servers[SESSION_SERVERS_MAX];
	struct trials trials;
	uint32_t server_count;
	uint32_t given_count;  /* the application named the first of them, the cell all others */
	uint64_t servers_hash; /* of the members, if a KeepAlive has named them last; else 0 */
	enum contact (*contact)(const void *context, const char *address); /* may be NULL */
	const void *contact_context;
	int64_t dialled_ns; /* when a question or a link last needed a new connection */
	bool seeking;
	struct shared_search *shared; /* borrowed; NULL: it searches alone */
	int64_t doubted_ns;           /* what other sessions heard before this time is outdated */
	uint32_t named_again; /* since a master answered: how often the silent one was named */
	int64_t deposed_ns;   /* when a replica last said that it is no master */
	/* The time over which clients spread their return, as the last master told; 0: it has
	 * few clients. */
	int64_t return_within_ns;
	int64_t return_at_ns; /* the time of the next attempt, */
	bool rests_calmly;    /* which begins sooner if a call comes */
	uint32_t vain;        /* attempts that led to nothing since the last link that worked */
	char refusal[TRIALS_TROUBLE_BYTES]; /* see session_refusal(); empty: there is none */
	bool unauthenticated; /* the last server refuses this client, since the last link */
	char no_room[TRIALS_TROUBLE_BYTES]; /* why the master has refused a new session; or empty */
	int64_t no_room_pause_ns;

	enum link_state link_state;
	uint64_t link;
	uint32_t dropped_watches; /* see SESSION_DROPPED_WATCHES_MAX */
	uint32_t link_server;
	bool by_socket; /* the session was made over a UNIX socket */
	int64_t link_began_ns;
	int64_t link_moved_ns;  /* the time at which bytes last moved on the link */
	int64_t race_again_ns;  /* the earliest time of the next SESSION_RACE */
	uint32_t slow_attaches; /* in a row: the server sent something, but late */
	int64_t quickest_ns;    /* the fastest answer on this link; TIME_NEVER: there was none */
	struct link_probe probe;
	struct standby standby;
	uint64_t attach_id;
	uint64_t keepalive_id; /* 0: none under way */
	int64_t keepalive_sent_ns;
	bool keepalive_immediate; /* the KeepAlive under way asks for an answer at once */
	/* The master last answered such a KeepAlive at this time, so older calls are only slow. */
	int64_t vouched_ns;
	struct session_cache cache;

	uint64_t last_id; /* of links, questions and envelopes */
	/* Numbers from `lowest_number` on may be unanswered. Bit i of `answered` is set when the
	 * i-th behind it has its answer. */
	uint64_t next_number, lowest_number, answered;
	struct call *calls;   /* owned; by id */
	struct call *tickets; /* by ticket */
	struct call *waits;   /* by wait_id */
	struct timers timers; /* of calls */
	/* Queued calls are changes, reads, extensions of claims, and changes that undo something
	 * and were never sent. */
	struct call_list changes, looks, extensions, undos, later, sent, held, waiting;
	uint64_t last_position;
	uint64_t last_sent; /* number that the next change has to name; 0: none */
	bool restarts;      /* no change is sent until all that are under way have come back */
	struct call_list unasked; /* calls that wait, and whose tickets the client must ask about */
	bool waits_refused;       /* ask about some waits again, with the next KeepAlive */
	uint64_t handles;         /* that the application has open */
	bool keeps_nodes;         /* a multi has made an ephemeral node */
	/* One of these handles may have a lock or keep an ephemeral node. */
	bool may_hold;
	struct claimed *claimed;  /* owned; by handle */
	uint64_t told;            /* revision of the latest grant that was told */
	bool granted;             /* a caller was told of a grant, perhaps without a revision */
	uint32_t multis_again;    /* number of multis that were sent before their link was lost */
	struct regrant *regrants; /* owned; by handle; while there are such multis */
	struct watch *watches;    /* owned; by handle */
	struct watch *watches_numbered; /* the same by handle_number */
	struct watch *watches_asked;    /* by ask_id */
	bool watches_refused;           /* ask about some again, with the next KeepAlive */
	uint64_t watched_until;         /* revision up to which those that are TOLD know all */
	/* The lock that was last told as lost: the answer that grants it may follow. */
	uint64_t lost_handle_number, lost_grant;
	struct ephemeral *ephemerals; /* of calls, by handle number */
	struct call **gone;           /* owned; freed when the actions are done */
	uint32_t gone_count, gone_capacity;

	struct session_action *actions; /* owned */
	uint32_t action_count, action_capacity;
};

/* ---- session.c ---- */
struct session_action *action_add(struct session *s, enum session_action_kind kind);
void session_move(struct session *s, enum session_state to, enum error reason);
/* Ends the session and every call of it. `text` may be empty. */
void session_expire(struct session *s, enum error reason, struct bytes text);
void session_refuse(struct session *s, const struct reply *r);
void session_close_finish(struct session *s);
void session_end_send(struct session *s);

/* ---- link.c ---- */
void link_open(struct session *s, uint32_t server);
/* Returns when link_race() is due, since the link is silent. */
int64_t link_race_at(const struct session *s);
void link_race(struct session *s);
/* Takes the epoch that an answer on the link names. */
void link_epoch_told(struct session *s, struct epoch epoch);
/* Forgets the link, and queues what was sent on it again. The caller then looks for the master. */
void link_drop(struct session *s);
/* The server of this link is no master, or cannot be reached: looks for another one. */
void link_failed(struct session *s);
void link_send(struct session *s, uint64_t call_id, const struct request *r);
/* Fills in the header of a request within this session. */
void session_header(const struct session *s, struct request *r);
/* Sends a KeepAlive, which is answered at once or when the lease nears its end. It replaces an
 * older one. */
void keepalive_send(struct session *s, bool immediate);
/* The time at which the link counts as silent if nothing arrives before; TIME_NEVER: nothing has
 * to arrive. */
int64_t link_silent_at(const struct session *s);
/* Notes how long the master took for an answer that it gives at once. The question was sent at
 * `sent_ns`. */
void link_timed(struct session *s, int64_t sent_ns);
int64_t link_round_trip_ns(const struct session *s);
/* Takes the answer to the attach or to a KeepAlive. */
void link_answered(struct session *s, const struct reply *r);
void link_pushed(struct session *s, const struct reply *r);
/* Begins jeopardy, and ends the grace period. */
void lease_tick(struct session *s);

/* ---- watch.c ---- */
/* Whether the master holds this call until something has changed. */
bool watch_is_held(const struct call *c);
void watch_call_answered(struct session *s, struct call *c, const struct reply *r);
/* Asks about all watches, on a new link. The answers come before those of later calls. */
void watches_ask(struct session *s);
/* Whether the master of this link has still to answer about some watches. */
bool watches_are_asked(const struct session *s);
void watches_link_lost(struct session *s);
/* Handles a push of events. */
void watch_pushed(struct session *s, const struct reply *r);
/* Takes the answer to a Watch without a caller. False: it is another call's. */
bool watch_answered(struct session *s, uint64_t call_id, const struct reply *r);
/* Handles the answer to a KeepAlive. */
void watches_kept_alive(struct session *s, const struct reply *r);
/* The handle is closed. */
void watch_forget(struct session *s, struct bytes handle);
void watches_forget(struct session *s);

/* ---- cache.c ---- */
/* Fills in what a KeepAlive says about the cache. */
void cache_ask(struct session *s, struct request *r);
/* Takes the invalidations and the cache lease of the answer to a KeepAlive. */
void cache_kept_alive(struct session *s, int64_t sent_ns, const struct reply *r);
/* Returns whether the driver may keep the answer to this call. */
bool cache_may_keep(struct session *s, const struct call *c, const struct reply *r);
/* Asks for a cache lease, if one is wanted and the KeepAlive under way does not. */
void cache_lease_ask(struct session *s);
/* Gives up the cache lease, and drops all copies. */
void cache_forget(struct session *s);

/* ---- rest.c ---- */
/* Whether the session has neither a handle nor a call on one. */
bool session_has_nothing(const struct session *s);
/* Forgets the identity of the session in the cell. The session must have no link. */
void session_forget(struct session *s);
void rest_begin(struct session *s);
void rest_end(struct session *s);

/* ---- within.c ------------------------------------------------------------------------------- */
/* Returns the nearest session of this cell that is around this one, or 0. */
struct session_id session_around(const struct session *s);

#endif
