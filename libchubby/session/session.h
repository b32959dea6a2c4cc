/*
 * The client's session core (Chubby sections 2.8 and 2.9; docs/design.md, 7): a pure state machine.
 *
 * The core decides, and a driver (session_driver.c, or the simulator) acts. The driver feeds it
 * calls, answers, lost links and ticks, each with the time, and after each input carries out
 * session_actions() in order. The core has no I/O, clock, thread or global.
 *
 *      connect            created                lease ran out
 *   o──────────► CONNECTING ────────► SAFE ◄─────────────────────► JEOPARDY
 *                   │                  │  │    the cell answered       │
 *      time is up,  │     told by the  │  │ close                      │ grace is over, or
 *      or refused   │     cell         ▼  │                            │ told by the cell
 *                   │             EXPIRED ◄────────────────────────────┘
 *                   ▼                  ▼  ▼
 *                 CLOSED ◄─────────────┴──┘
 *
 * A session without a handle loses nothing. If the cell ends it, it is RESTING instead of EXPIRED,
 * and the next call makes it CONNECTING again. From there it returns to RESTING if no master is
 * found in time. When its grace period is over it stays in JEOPARDY and goes on looking for a
 * master; each call waits for one as long as the grace period lasts.
 *
 * Vocabulary
 *   server    an address of the cell, by its index; more are learnt from answers
 *   question  one FindMaster to one server; a replica without a master holds it
 *   survey    questions to the application's other servers, before a session begins: whether all
 *             are of one cell
 *   link      one Session stream to the server that is believed to be master; at most one. A
 *             connection may fall silent although its server serves others: then a new one races it
 *   standby   an idle connection to another replica, which makes a failover cheap (standby.c)
 *   attach    the first envelope of a link: CreateSession, or an immediate KeepAlive; until it is
 *             answered nothing else is sent
 *   call      one request of the application, completed exactly once
 *   number    of a mutation: given when it is first sent, kept when it is sent again; the window is
 *             64 above the lowest that is unanswered
 *   change    a mutation or a Close; changes take effect in the order of their calls (order.c)
 *   copy      an answer that the driver keeps (docs/cache.md). The core has none: it says which
 *             answers may be kept, which copies to drop, and until when copies may be read
 *   lease     ends at (send time of the request + what the answer told), shortened for drift
 *
 * Invariants (session_invariants)
 *   S1  every call completes exactly once; after EXPIRED or CLOSED there are none
 *   S2  numbers in flight lie within the window; each belongs to one call
 *   S3  the lease never moves back
 *   S4  SAFE implies that the lease ran at the last input
 *   S5  a session rests without handles, calls, link and identity
 */
#ifndef CHUBBY_SESSION_H
#define CHUBBY_SESSION_H

#include "wire/reconnect.h"
#include "wire/trials.h"

#define SESSION_SERVERS_MAX TRIALS_SERVERS_MAX
#define SESSION_WINDOW 64
/* Most calls on the link at one time. Further ones wait. */
#define SESSION_IN_FLIGHT_MAX 512
/* Most places in queues that the client asks about at one time, after a change of the link. A
 * master holds only this many questions of a session, and other calls must get through. */
#define SESSION_ASKED_MAX 256
/* The master holds a cancelled Watch of a path for up to a minute, and a stream has room for 1,024
 * calls. Only the end of the stream frees them earlier, so the link is replaced after this many. */
#define SESSION_DROPPED_WATCHES_MAX 200
/* Most open calls, with those that wait for a lock. Further ones end with RESOURCE_EXHAUSTED. */
#define SESSION_CALLS_MAX 200000

/* Time without an answer to a call after which the session asks other replicas for the master. */
#define SESSION_SUSPECT_NS (200 * NS_PER_MS)
/* Time without an answer to a question that a master answers at once. After it a new connection
 * races that of the link, which something between the two may have forgotten. */
#define SESSION_SILENT_NS (400 * NS_PER_MS)
/* Longest wait for the answer to the first envelope of a link: since bytes last moved, and in
 * all. */
#define SESSION_ATTACH_PATIENCE_NS (2 * NS_PER_S)
#define SESSION_ATTACH_MOST_NS (10 * NS_PER_S)
/* Interval between the probes of a master that has yet to commit CreateSession or EndSession. */
#define SESSION_PROBE_NS (500 * NS_PER_MS)
/* Longest extension of the wait for EndSession, at a master that answers the probes. */
#define SESSION_CLOSE_EXTENSION_NS (8 * NS_PER_S)
/* How often both limits of an attach are doubled for a slow server. */
#define SESSION_SLOW_ATTACHES_MAX 2
/* Longest time for which a replica may hold the question for the master. */
#define SESSION_QUESTION_HOLD_NS (2 * NS_PER_S)
/* The session asks for cache leases until its cache was not used for this time. */
#define SESSION_CACHE_WANTED_NS (2 * NS_PER_S)
/* Longest wait of an acquire for the answer to its Cancel, after its deadline. */
#define SESSION_CANCEL_PATIENCE_NS (1 * NS_PER_S)

enum session_state {
	SESSION_CONNECTING,
	SESSION_SAFE,
	SESSION_JEOPARDY,
	SESSION_RESTING,
	SESSION_EXPIRED,
	SESSION_CLOSED,
	SESSION_STATE_END,
};

struct session_config {
	struct bytes cell; /* these four are borrowed; cell may be empty */
	struct bytes host;
	struct bytes command;
	struct bytes within; /* names of the sessions around this one: see within.c */
	uint32_t pid;
	int64_t lease_ns; /* 0: the cell's default */
	int64_t grace_ns;
	int64_t connect_ns; /* longest time in CONNECTING at first; later grace_ns */
	int32_t drift_ppm;
	uint64_t seed;              /* of the jitter */
	uint32_t server_count;      /* to SESSION_SERVERS_MAX; 0: see session_redirect() */
	const char *const *servers; /* host:port or unix:/path; copied */
	/* The client has a certificate. A server that it reaches by a UNIX socket knows it by
	 * another name, to which other masters do not give its session. */
	bool certified;
	const uint8_t *cell_id; /* copied; no cell with another id gets a session; NULL: any */
	bool begins_paused;     /* each new session sends calls only after session_resume() */
	uint64_t nonce;         /* a death report about any of the sessions must repeat it */
};

enum session_action_kind {
	SESSION_ASK = 1,    /* FindMaster to `server`; the answer goes to session_answer() */
	SESSION_CONNECT,    /* open the Session stream `link` to `server` */
	SESSION_DISCONNECT, /* drop `link`, and report nothing from it any more */
	SESSION_SEND,       /* `request` as `call_id` on `link` */
	SESSION_DONE,       /* the call of `context` is over: `reply` */
	SESSION_NEWS,       /* the state is now `state`, because of `reason` */
	/* `reply.watch` has events; if it has none, `event` is one. They come before the result of
	 * a call that shows what they tell. With EVENT_LOST, `reason` says why the master refuses
	 * the watch, if it does. */
	SESSION_EVENTS,
	SESSION_CACHE_DROP,  /* drop the copies of `path`; if that is empty, all copies */
	SESSION_CACHE_LEASE, /* copies may be read until `until_ns`; 0: not at all */
	SESSION_VISITS_OVER, /* for gateways: `reply.renew` names visits that have ended */
	/* Keep a connection to `server` until `until_ns`, and open it with `request` if there is
	 * none. Nothing is reported back, and a driver may ignore this. */
	SESSION_STANDBY,
	/* Open a second connection beside that of the silent `link`. If the server answers on it
	 * first, call session_link_replaced(). The action is repeated while the silence lasts. */
	SESSION_RACE,
};

/* An action for the driver. Everything borrowed is valid until session_actions_done(). */
struct session_action {
	enum session_action_kind kind;
	uint32_t server;
	uint32_t place; /* ASK: 0, or the n-th address of the server's name: see session_places() */
	uint64_t question;
	uint64_t link;
	bool silent;  /* DISCONNECT: the link's connection may be dead */
	bool redials; /* ASK: use a new connection, which may lead to another replica */
	uint64_t call_id;
	struct request request;
	void *context;
	struct reply reply;
	/* DONE: `reply` points into the message that is being handled, and no later action does.
	 * So the caller may keep that memory. Other successful replies point to nothing. */
	bool takes_message;
	struct wire_event event;
	enum session_state state;
	enum error reason;
	struct bytes path;
	int64_t until_ns;
};

struct session;

/* Makes a session, which looks for the master at once: carry out its first actions. The caller
 * frees it. */
struct session *session_new(const struct session_config *config, int64_t now_ns);
/* Frees the session, and forgets calls that are not completed: close it first. NULL is allowed. */
void session_free(struct session *s);
/* Whether the session needs a master and has none that responds. */
bool session_is_searching(const struct session *s);
/* Tells the session where its cell is now. Only the servers (at least one), `certified` and
 * `cell_id` of `to` are used. Carry out all earlier actions first. True: the session has adopted
 * them. False: the session stays with its cell, and at most searches these servers too. */
bool session_redirect(struct session *s, int64_t now_ns, const struct session_config *to);
/* A session that began without servers learns why there are none. */
void session_servers_missing(struct session *s, int64_t now_ns, enum error e, struct bytes why);

struct session_request {
	/* A call. OPEN gives a handle to the application, which gives it back with one CLOSE.
	 * After a WATCH of a handle the session goes on to tell events until that CLOSE. */
	/* The paths and contents that the request points to are borrowed until the call is done;
	 * the handle token is copied. The session fills in the header fields. */
	const struct request *request;
	/* The time at which the caller stops waiting; TIME_NEVER: the end of the session. Then a
	 * mutation that was sent is OUTCOME_UNKNOWN, an acquire that the cell has queued
	 * DEADLINE_EXCEEDED, and any other call UNAVAILABLE. An acquire is undone. */
	int64_t deadline_ns;
	uint64_t handle_number; /* for session_poison(); 0: none */
	void *context;          /* opaque; comes back with SESSION_DONE */
	/* An ACQUIRE without a handle takes the ephemeral lock of this path, which is copied, under
	 * a new `handle_number`. Its result is that of an OPEN, with a grant. */
	struct bytes ephemeral_path;
	bool keeps_node; /* with that path: a new node is persistent */
	bool may_read;   /* with that path: the handle may read the node */
	/* Unless it is 0, this replaces `deadline_ns` once the cell has queued an ACQUIRE.
	 * offer.h describes its meaning for an OFFER. */
	int64_t wait_until_ns;
	/* A CLOSE that releases a lock. It succeeds only if the cell answers within the session. */
	bool unlocks;
	/* Only the caller knows the id of this CLAIM, so giving up the call releases the claim. For
	 * an UNCLAIM, it means that nobody awaits the result. */
	bool claim_id_is_private;
	/* This CLAIM is one step of a wait that the caller conducts, and ends with the first
	 * answer. */
	bool claim_is_one_step;
};

/* Takes a call. An ACQUIRE is done when the lock is granted or refused: the wait in the queue is
 * part of it. Returns the name of the call for session_cancel(). A read with `request->cache` asks
 * for a copy: the driver may keep the result if it is `cachable`, at its place in the actions.
 *
 * A CLAIM is repeated for its whole `wait_ns`, which may be TIME_NEVER; after that it succeeds
 * without a grant. In the result of a CLAIM or an EXTEND, `left_ns` counts from now. */
uint64_t session_call(struct session *s, int64_t now_ns, const struct session_request *r);
/* Lets a session that began paused send its calls. Its lease is renewed during the pause. */
void session_resume(struct session *s, int64_t now_ns);
/* Ends the call with CANCELLED, unless it is done already. What was sent may still take effect;
 * a lock or a handle that the call gets is given back. Until then, calls for the lock of the
 * same handle wait. */
void session_cancel(struct session *s, int64_t now_ns, uint64_t call);
/* Tells the master in the background that the caller of a queued claim has stopped waiting between
 * two steps. Cancelling an open CLAIM does the same. */
void session_claim_leave(struct session *s, int64_t now_ns, const struct wire_claim *claim);
/* Ends the calls with this handle number with CANCELLED, and undoes what they began where that
 * is possible. */
void session_poison(struct session *s, int64_t now_ns, uint64_t handle_number);
/* Sets what the end of the session reports. It also reports a loss if it replaces a release or a
 * close that does. */
void session_set_report(struct session *s, struct hold_report report);
/* Ends all calls with CANCELLED, and tells the cell that the session ends. The session is CLOSED
 * when the cell has answered, or at `deadline_ns`. If the session holds anything, a responsive
 * master gets up to SESSION_CLOSE_EXTENSION_NS more. */
void session_close(struct session *s, int64_t now_ns, int64_t deadline_ns);
/* Does the same, but never extends the deadline. */
void session_close_by(struct session *s, int64_t now_ns, int64_t deadline_ns);
/* Closes the session at once without telling the cell, where it lasts until its lease expires. */
void session_abandon(struct session *s, int64_t now_ns);

/* Tells that the application has read from the cache since the last such call. The driver does so
 * before it passes on the answer to a KeepAlive. The numbers are for operators. */
void session_cache_used(struct session *s, int64_t now_ns, uint64_t hits, uint64_t misses);
/* Gives the cache up for good, and tells the master. The session goes on without one. */
void session_cache_end(struct session *s, int64_t now_ns);
/* Whether changes may have to wait for the cache of this session. After session_cache_end() this
 * is false as soon as the master has answered, or cannot be reached. */
bool session_cache_is_out(const struct session *s);

/* Takes the answer to a question. `answered` is false if the server could not be reached. Then
 * the message of the reply says why, and its error is UNAUTHENTICATED if either side refused
 * the other's certificate, or RESOURCE_EXHAUSTED if this process lacks what it needs to ask. */
void session_answer(struct session *s, int64_t now_ns, uint64_t question, bool answered,
		    const struct reply *r);
/* Tells, before the answer, that the server's name has `count` addresses, each of which may be
 * another machine. The driver need not call this for one address. */
void session_places(struct session *s, uint64_t question, uint32_t count);
/* Takes a message of a link; call_id 0 is a push. Messages of older links are ignored. */
void session_message(struct session *s, int64_t now_ns, uint64_t link, uint64_t call_id,
		     const struct reply *r);
/* The link is lost. `why` is the refusal with which the server ended it; UNAVAILABLE: a sentence
 * about the server. NULL: the reason is not known. */
void session_link_lost(struct session *s, int64_t now_ns, uint64_t link, const struct reply *why);
/* Whether the session is about to give up its link as silent. Then the driver first tells, if it
 * knows, when bytes last moved on the link: a large request may take seconds on a slow line, and
 * so does the question behind it. */
bool session_doubts_link(const struct session *s, int64_t now_ns, uint64_t *ret_link);
void session_link_moved(struct session *s, uint64_t link, int64_t at_ns);
/* A new connection to the same server has won the race, or will present a renewed certificate. The
 * session continues on a new link. */
void session_link_replaced(struct session *s, int64_t now_ns, uint64_t link);
/* Lets the session query the driver's connections. Without this, it assumes that there are none. */
void session_observe(struct session *s,
		     enum contact (*contact)(const void *context, const char *address),
		     const void *context);
struct reconnect_pace session_pace(const struct session *s);
void session_tick(struct session *s, int64_t now_ns);
/* The time at which session_tick() must be called; TIME_NEVER: not at all. */
int64_t session_next_tick(const struct session *s);

const struct session_action *session_actions(const struct session *s, uint32_t *ret_count);
void session_actions_done(struct session *s);

enum session_state session_state(const struct session *s);
struct session_id session_identity(const struct session *s);
#define SESSION_PREFIX_BYTES (2 * WIRE_CELL_ID_BYTES + 1)
/* Writes what stands before the number in the name of the session, without a NUL. False: the id of
 * the cell is not known. */
bool session_name_prefix(const struct session *s, char ret_text[SESSION_PREFIX_BYTES]);
/* Number of calls without an answer. Calls that wait for a lock have theirs. */
uint32_t session_calls_sent(const struct session *s);
/* The end of the lease on this side; 0 before there is one. */
int64_t session_lease_end(const struct session *s);
const char *session_server(const struct session *s, uint32_t server);
/* Lists the addresses that the session may need in a failover, and returns their number, which is 0
 * unless the session exists. The list changes only with a new state, the answer to a question, or
 * a KeepAlive reply that names the members. */
uint32_t session_needed_servers(const struct session *s,
				const char *ret_addresses[SESSION_SERVERS_MAX]);
/* Returns the time over which the master asks its clients to spread their return, which grows with
 * their number (wire/renewal.h). */
int64_t session_return_within_ns(const struct session *s);
/* After SESSION_CONNECT, returns whether an unanswered handshake with that server has become
 * unnecessary. Any index is allowed. */
bool session_spares_server(const struct session *s, uint32_t server);
/* The id (WIRE_CELL_ID_BYTES) of the cell to which all servers of the application belong, as far
 * as they answered; NULL: not known. */
const uint8_t *session_agreed(const struct session *s);
/* Tells the session that id, which another session with the same servers has found: this one
 * need not ask. */
void session_agree(struct session *s, const uint8_t cell_id[WIRE_CELL_ID_BYTES]);
/* Whether the cell knows that this closed session is over. If not, its locks stay taken until
 * its lease has run out in the cell. */
bool session_end_is_known(const struct session *s);
/* Notes that a question or a link has failed for a local cause. The driver calls this before
 * session_answer() or session_link_lost(). */
void session_lacks(struct session *s, uint64_t id, enum shortage shortage);
/* Returns the local cause for which the session has no link, if there is one. */
enum shortage session_shortage(const struct session *s);
/* Returns why a certificate was rejected, if that has happened since an established session lost
 * its link; otherwise NULL. The text is valid until the next input. */
const char *session_refusal(const struct session *s);
/* Whether the session cannot begin because a server has accepted its connection, but has not
 * responded yet. If that lasts, the cell is probably overloaded. */
bool session_awaits_server(const struct session *s);
/* Writes for a person why no master was found. */
void session_trouble(const struct session *s, char *text, size_t size_bytes);

/* NULL, or the invariant that does not hold. */
const char *session_invariants(const struct session *s);

#endif
