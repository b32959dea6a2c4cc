/*
 * transport: carries the client library's requests to the replicas, and their answers back, as gRPC
 * over HTTP/2 on sockets of its own.
 *
 * The process has one transport for its sessions. The library thread takes one event after the
 * other with transport_next(): answers to questions, messages of links, and posts of other threads.
 * Each session is a user of the transport. The transport has no thread; only to look up a name it
 * uses one for that time (base/os/names.h).
 *
 * Only the thread that has the turn may call these functions, except transport_wake(), _post() and
 * _visit(). transport_next() gives up the turn while it waits. Then a thread that has something to
 * send may do so itself, instead of waking the library thread for it.
 *
 * Sessions whose links lead to the same server share a connection, and a stream on it. Their links
 * are lanes (wire/lanes.h). What they send before transport_next() has to wait travels in one
 * message. A user may have connections of its own instead.
 *
 * Each connection looks its server's name up again, since addresses change. For the same reason, a
 * connection that leads to another cell takes no further calls. A silent connection keeps its calls
 * and links until a new one is answered first (race/race.h).
 *
 * A disconnected link reports nothing any more. Every question is answered exactly once, unless its
 * user ends before.
 */
#ifndef CHUBBY_TRANSPORT_TRANSPORT_H
#define CHUBBY_TRANSPORT_TRANSPORT_H

#include "wire/reconnect.h"
#include "wire/trials.h"

/* Largest decoded message. */
#define TRANSPORT_ARENA_MAX_BYTES ((size_t)16 << 20)

struct transport;
struct transport_user;

enum transport_event_kind {
	TRANSPORT_TIMEOUT = 1, /* the deadline passed */
	TRANSPORT_POSTED,      /* transport_post() was called */
	TRANSPORT_ANSWER,      /* question, answered, reply */
	TRANSPORT_MESSAGE,     /* link, call_id, reply */
	TRANSPORT_LINK_LOST,   /* link, reply: why */
	TRANSPORT_READABLE,    /* the descriptor of transport_watch() can be read */
};

struct transport_event {
	enum transport_event_kind kind;
	void *owner; /* the owner of the user, for an answer, a message or a lost link */
	uint64_t question;
	/* False: the server was not reached, or did not answer in time. Then the reply's message
	 * is a sentence that says why. Its error is UNAVAILABLE; UNAUTHENTICATED if the server
	 * could not prove its identity, or refused the client's in the handshake; PERMISSION_DENIED
	 * if it hung up on plain text, as a server does that wants TLS; RESOURCE_EXHAUSTED if there
	 * is a shortage; or DEADLINE_EXCEEDED if it has sent something, but no answer in time. */
	bool answered;
	bool is_replaced;       /* the lost link can continue at once on a new connection */
	enum shortage shortage; /* why the question or the link has failed on this side */
	uint32_t places;        /* number of addresses that the server's name has; 0: not known */
	uint64_t link;
	uint64_t call_id;
	struct reply reply; /* points into `arena` */
	struct arena arena; /* owned by the caller, which releases it */
};

/* Makes a transport. NULL: the process has no descriptors left. */
struct transport *transport_new(void);
/* Frees the transport, whose users must have ended. NULL is allowed. */
void transport_free(struct transport *t);

/* A thread that only serves the transport calls this first, so that the kernel ends its waits
 * exactly in time. */
void transport_settle(void);
/* Take the turn, and give it up. */
void transport_enter(struct transport *t);
void transport_leave(struct transport *t);

/* Whether transport_next() has returned all events that it found when it last looked. */
bool transport_has_heard(const struct transport *t);
/* Returns the next event, and waits for it until `deadline_ns` on the clock of clock_now_ns().
 * TIMEOUT may come early, since another thread may have changed the deadlines. */
void transport_next(struct transport *t, int64_t deadline_ns, struct transport_event *ret_event);
/* Makes transport_next() return READABLE for as long as the descriptor can be read, for a program
 * that has no other loop. There may be one. Closing it ends the reports. */
void transport_watch(struct transport *t, int fd);
/* Notes that something is posted. Any thread may call this. The thread that has the turn will
 * see it, but no thread is woken. So a thread without the turn must then call one of the next
 * two. */
void transport_post(struct transport *t);
/* Makes transport_next() return POSTED. */
void transport_wake(struct transport *t);
/* Makes transport_next() return, also if another thread has served what was posted. */
void transport_stir(struct transport *t);
/* True: something is posted, no thread serves it, and the caller has the turn until
 * transport_visit_end(). False: the thread that has the turn will see what is posted. */
MUST_USE bool transport_visit(struct transport *t);
/* Sends what there is to send, and gives up the turn. transport_next() returns at `deadline_ns`,
 * if not sooner. */
void transport_visit_end(struct transport *t, int64_t deadline_ns);

/* Makes a user; its events name `owner`. */
struct transport_user *transport_user_new(struct transport *t, void *owner, bool own_connection);
/* Makes the connections of the user speak TLS, except those over UNIX sockets, with the files in
 * `directory` (credentials.h); NULL: no TLS. It applies to later questions and links. */
void transport_user_secure(struct transport_user *u, const char *directory);
/* Ends a user, and forgets its links and questions. NULL is allowed. */
void transport_user_end(struct transport_user *u);

/* Sends a single request to the server at `address`: "host:port", or "unix:/path". `place`
 * chooses one of the addresses of the host, from 1 on, in an order that stays the same; 0: any.
 * False: the request is too large to be sent. */
MUST_USE bool transport_ask(struct transport_user *u, const char *address, uint32_t place,
			    uint64_t number, const struct request *r, int64_t timeout_ns);
/* Keeps a connection to that server until `until_ns`, even without calls. A new or long idle one is
 * tested with `r`, whose answer is reported as that of question 0. A host name that has never had
 * an address is not dialled. */
void transport_standby(struct transport_user *u, const char *address, const struct request *r,
		       int64_t until_ns);
/* Returns the state of the connection that a call of `user`, a struct transport_user, would use. */
enum contact transport_contact(const void *user, const char *address);
/* Applies to the user's later questions and links. While its lease lasts, a question on a silent
 * connection outlasts its timeout. */
void transport_user_pace(struct transport_user *u, struct reconnect_pace pace);
/* Makes the next call to that address use a new connection, unless the present one is in use. */
void transport_redial(struct transport_user *u, const char *address);
/* Closes a TLS connection that still waits in that server's queue, unless another user needs it.
 * The server then skips its handshake. The user's questions on it fail. */
void transport_withdraw(struct transport_user *u, const char *address);
/* Races the connection of a silent link against a new one. Repeat this while the silence lasts. */
void transport_race(struct transport_user *u, uint64_t number);
void transport_connect(struct transport_user *u, const char *address, uint64_t number);
/* Ends a link. `silent`: the server did not answer on it in time. Something in between may have
 * forgotten its connection, so the next call on that connection starts a race. */
void transport_disconnect(struct transport_user *u, uint64_t number, bool silent);
/* The time at which bytes last moved on the link's connection, on the clock of clock_now_ns():
 * bytes that arrived, or that the other side confirmed while more was to be sent. Time in which
 * this process could neither send nor read counts as if bytes had moved. 0: not known. */
int64_t transport_moved(const struct transport_user *u, uint64_t number);
/* Sends a request on a link; on a lost link this does nothing. False: the request is too large. */
MUST_USE bool transport_send(struct transport_user *u, uint64_t number, uint64_t call_id,
			     const struct request *r);

#endif
