/*
 * The files of transport/, and what they share:
 *
 *   transport.c          the queue of events: epoll, posts, timers; users
 *   dial.c               connects to an address
 *   connection.c         connections to servers: their sockets, what is sent and received
 *   pool.c               the connections that users share
 *   old_address.c        distrusts a remembered address until DNS confirms it
 *   racing.c             replaces a silent connection, if a new one is answered first
 *   http2.c              the gRPC calls on a connection, by nghttp2
 *   tls.c                TLS on a connection, by OpenSSL (openssl.c)
 *   credentials.c        the files for TLS: certificate, key, trusted authorities
 *   certificate_error.c  what is wrong with a server's certificate
 *   question.c           single requests
 *   shared_question.c    ... that several sessions ask at the same time
 *   mux.c                links, multiplexed over a stream that sessions share
 *   descriptors.c        the descriptors that a forked child closes
 */
#ifndef CHUBBY_TRANSPORT_TRANSPORT_INTERNAL_H
#define CHUBBY_TRANSPORT_TRANSPORT_INTERNAL_H

#include "transport/http2.h"
#include "transport/tls.h"
#include "transport/transport.h"

#include <pthread.h>
#include <stdatomic.h>
#include <sys/epoll.h>

#include "base/check.h"
#include "base/os/names.h"
#include "base/table.h"
#include "base/time.h"
#include "base/timers.h"
#include "race/race.h"

#define CONTAINER_OF(pointer, type, member)                                                        \
	((type *)(void *)((char *)(pointer)-offsetof(type, member)))

#define TROUBLE_BYTES TLS_TROUBLE_BYTES
/* Most bytes that are read from a socket at once. */
#define RECEIVE_BYTES ((size_t)64 << 10)
/* Most bytes that are gathered for one write. */
#define SEND_BYTES ((size_t)256 << 10)
#define EVENTS_AT_ONCE 64
#define GRPC_UNAUTHENTICATED 16

/* ---- transport.c ---- */

enum source_kind {
	SOURCE_POST = 1,
	SOURCE_ALARM,
	SOURCE_FOREIGN,
	SOURCE_ATTEMPT,
	SOURCE_CONNECTION
};

/* A descriptor that epoll watches. */
struct source {
	enum source_kind kind;
	int fd;                        /* -1: none */
	struct connection *connection; /* for the last two kinds */
};

enum timer_kind { TIMER_DIAL = 1, TIMER_CONNECTION, TIMER_QUESTION };

struct transport {
	pthread_mutex_t turn; /* guards all but the atomics */
	int epoll;
	struct source post, alarm, foreign;
	int64_t alarm_ns;          /* the time of the alarm; TIME_NEVER: it is not set */
	atomic_bool posted, named; /* events since the last look */
	atomic_bool stirred;       /* since the last return of transport_next() for this reason */
	atomic_bool waits;         /* a thread waits for events, or is about to */
	bool rang;                 /* the alarm rang since transport_next() returned */
	uint64_t removed;          /* number of sources that were removed */
	int64_t looked_ns;         /* the time at which epoll was last asked */
	uint32_t posts_in_a_row;   /* posts that were served since something was sent */
	bool changes, rested;      /* since then: there is a change to send; gather() has waited */
	struct timers timers;
	struct epoll_event events[EVENTS_AT_ONCE]; /* to handle from `event_next` on */
	uint32_t event_next, event_count;
	struct pool *pools;          /* owned */
	struct connection *dialling; /* those of all users that are not connected yet */
	struct connection *due;      /* with something to send */
	struct mux *unfolding;       /* its messages are being read */
	struct mux *breaking;        /* its links are being reported as lost */
	struct question *answered;   /* to be reported */
	struct buffer plain;         /* bytes to encrypt; empty between two uses */
	uint8_t received[RECEIVE_BYTES];
};

struct transport_user {
	struct transport *transport;
	void *owner;
	struct reconnect_pace pace;
	char *tls;                      /* owned: the directory of its files; NULL: none */
	struct pool *pool;              /* NULL: it has its own connections */
	struct connection *connections; /* owned: its own connections */
	struct question *questions;     /* owned: not reported yet */
	struct lane *lanes;             /* owned */
};

/* Adds a descriptor, which was opened between descriptor_open_begin() and _end(). */
void source_add(struct transport *t, struct source *s, int fd, uint32_t events);
void source_change(struct transport *t, struct source *s, uint32_t events);
/* Removes the source, and closes its descriptor unless `keep_open`. */
void source_remove(struct transport *t, struct source *s, bool keep_open);
/* Notes that a lookup has its answer. Any thread may call this. */
void transport_named(void *transport);

/* ---- pool.c ---- */

struct pool {
	char *name;                     /* owned: the TLS directory, or empty */
	struct connection *connections; /* owned */
	uint32_t references;            /* by users and by connections */
	UT_hash_handle hh;
};

/* Returns a reference to the pool of this directory; NULL means no TLS. */
struct pool *pool_join(struct transport *t, const char *tls_directory);
/* Drops a reference. NULL is allowed. */
void pool_leave(struct transport *t, struct pool *p);
/* Returns the first of the connections that the user may use. */
struct connection *user_connections(const struct transport_user *u);

/* ---- dial.c ---- */

#define DIAL_ATTEMPTS_MAX 16

struct connection;
struct attempt {
	struct source source;
	struct names_place place;
	int64_t began_ns;
	int64_t connected_ns; /* 0: not yet */
	struct tls *tls;      /* owned; NULL: none is wanted, or it is not connected */
	bool greeted;         /* the client's first bytes are sent */
};

/* A connection that is being made: a lookup, and attempts, of which the first that succeeds
 * counts. */
struct dial {
	const char *tls;       /* borrowed from the connection; NULL: none */
	struct bytes greeting; /* borrowed as well: the first bytes to send without TLS */
	bool greeted;          /* these were sent on the connected socket */
	const struct connection *connection;
	struct address address;
	struct lookup *lookup; /* owned; NULL: none is under way */
	struct names_found found;
	bool has_recalled;          /* it has used remembered addresses */
	struct names_place reached; /* by the connected socket */
	uint32_t place, places;     /* number of the wanted address, or 0; count of addresses */
	uint32_t tried;             /* attempts since `found` is known */
	int64_t began_ns;           /* see dial_began() */
	int64_t reached_ns;         /* when TCP first connected; 0: not yet */
	int64_t all_tried_ns;       /* the time at which the last address was first tried */
	struct attempt attempts[DIAL_ATTEMPTS_MAX]; /* under way */
	uint32_t under_way;
	int64_t next_ns, end_ns;
	char trouble[TROUBLE_BYTES];
	bool wants_tls; /* a server hung up on plain text */
	enum shortage shortage;
};

enum dial_state { DIAL_UNDER_WAY, DIAL_CONNECTED, DIAL_FAILED };

struct dial *dial_new(struct connection *c, int64_t now_ns);
/* Goes on with the dial. CONNECTED: the caller owns the socket, and the TLS that has begun on
 * it. FAILED: `trouble` says why. */
enum dial_state dial_step(struct transport *t, struct dial *d, int64_t now_ns, int *ret_fd,
			  struct tls **ret_tls);
int64_t dial_next_step(const struct dial *d);
/* The time at which the dial began the lookup or the latest attempt; 0: not yet. */
int64_t dial_began(const struct dial *d);
/* NULL is allowed. */
void dial_free(struct transport *t, struct dial *d);
/* The sentence about a server that hung up on plain text. */
extern const char dial_wants_tls[];
/* Writes a sentence about the server for an error of its socket. */
void socket_trouble(int error, char text[TROUBLE_BYTES]);

/* ---- connection.c ---- */

/* The last answer that other sessions may use as well; see shared_question.c. */
struct told {
	struct buffer asked, answer;
	int64_t at_ns;
};

/* The name and the address of a connection that was dialled without an answer from DNS. */
struct recalled {
	struct address name;
	struct names_place place;
};

struct connection {
	struct transport *transport;
	struct pool *pool;         /* NULL: it belongs to one user */
	struct connection **list;  /* the list that contains it: of its pool, or of its only user */
	char *address;             /* owned */
	uint32_t place;            /* number of the address that is wanted; 0: any */
	uint32_t places;           /* number of addresses of the name; 0: not known yet */
	char *tls_directory;       /* owned; NULL: it speaks plain text */
	struct tls *tls;           /* owned; NULL as well until it is connected */
	struct http2 *http2;       /* owned */
	struct dial *dial;         /* owned; NULL: connected, or failed */
	struct recalled *recalled; /* owned; NULL unless its address is unconfirmed */
	struct source source;
	struct reconnect_pace pace;                /* of its latest user */
	struct connection *challenger, *incumbent; /* its opponent in a race; at most one is set */
	int64_t created_ns;
	struct race race;
	bool is_replaced; /* it has lost a race */
	bool retired;     /* it takes no new calls and links */
	bool served;      /* a question was answered on it */
	bool failed;
	int64_t failed_ns;           /* the time at which it failed */
	char trouble[TROUBLE_BYTES]; /* why it failed */
	enum error cause;            /* of that, as in a TRANSPORT_ANSWER; OK: no special one */
	enum shortage shortage;      /* it failed for this local cause */
	int64_t connected_ns;        /* when its socket was connected; then, its first bytes came */
	int64_t heard_ns;            /* 0: nothing yet */
	int64_t sent_ns;             /* the time of the first bytes sent after that; 0: none yet */
	int64_t kept_until_ns;       /* it is a standby connection until then */
	bool doubted;                /* something sent before that got no answer */
	bool greeted;                /* with TLS: the server sent something behind it */
	struct mux *mux;             /* owned; NULL: none */
	struct question *questions;
	struct told told;
	struct buffer unsent;
	size_t unsent_taken;
	bool blocked; /* the socket takes no more */
	bool due;
	struct timer timer; /* for the dial; later for the time without calls */
	struct connection *previous, *next, *next_due;
	struct connection *previous_dialling, *next_dialling; /* while there is a dial */
};

/* Returns a connection to this server that takes calls, and that has room for a link if one is
 * wanted. It may have failed a moment ago. */
struct connection *connection_to(struct transport_user *u, const char *address, uint32_t place,
				 bool for_link);
/* See transport_moved(). */
int64_t connection_moved(const struct connection *c);
/* Notes that there is something to send. */
void connection_due(struct connection *c);
/* Notes that a call of this user got no answer. The next call starts a race, or gets a new
 * connection if the user has no session, unless the server may still have to finish the handshake.
 */
void connection_doubt(struct connection *c, const struct transport_user *u);
bool connection_has_unacknowledged(const struct connection *c);
struct connection *connection_new(struct transport_user *u, const char *address, uint32_t place);
void connection_fail(struct connection *c, const char *trouble);
/* Returns how far the connection has got, whether or not it is silent now. */
enum contact connection_contact(const struct connection *c);
int64_t connection_progress_ns(const struct connection *c);
/* Notes that the server refuses this client. Returns whether the certificate files have changed.
 * If so, it retires this connection, and the other outdated ones that have no link. */
bool connection_refused(struct connection *c);
/* Retires the connection if the reply comes from another cell, which may have taken over an old
 * address. The next call then looks the name up again. NULL is allowed. */
void connection_check_cell(struct connection *c, const struct reply *r);
/* Frees the connection if it is not needed any more. Call this after a call on it has ended, or
 * after it was retired. */
void connection_settle(struct connection *c);
void connection_event(struct connection *c, uint32_t events);
void connection_tick(struct connection *c, int64_t now_ns);
/* Goes on with the dial, since an attempt or a lookup may have its result. */
void connection_dial_on(struct connection *c, int64_t now_ns);
void connection_free(struct connection *c);
/* Sends on all connections that have something to send. */
void connections_flush(struct transport *t);

/* ---- old_address.c ---- */

/* Whether DNS has not confirmed the connection's address. If the name has other addresses now, this
 * retires the connection. `knows_cell`: the caller asks for a cell by its ID. */
bool old_address_is_possible(struct connection *c, bool knows_cell);
/* Whether this answer to FindMaster comes from another cell at an unconfirmed address. If so, this
 * retires the connection. */
bool old_address_rejects(struct connection *c, bool knows_cell, const struct reply *r);
extern const char old_address_trouble[];

/* ---- racing.c ---- */

/* Starts or continues the race of an established connection. */
void racing_begin(struct connection *c, struct transport_user *u);
/* See race_call_off(). */
bool racing_call_off(struct connection *c);
/* Notes that bytes have arrived, which may decide a race. */
void racing_heard(struct connection *c);
/* Call this when a connection ends. */
void racing_leave(struct connection *c);
/* Returns when a connection that TCP has made may begin its TLS handshake. */
int64_t racing_handshake_at(const struct connection *c);
/* Whether a handshake has used up its share of the lease. */
bool racing_handshake_is_overdue(const struct connection *c, int64_t now_ns);

/* ---- question.c ---- */

struct question {
	struct http2_call call;
	struct transport_user *user;
	struct connection *connection; /* NULL: the question has its result */
	uint64_t number;
	enum message_kind kind;
	bool knows_cell; /* the request has a cell ID */
	int64_t asked_ns, timeout_ns;
	int64_t lease_end_ns; /* of its user, when it was asked */
	struct timer timer;
	bool over;                   /* in transport->answered */
	char trouble[TROUBLE_BYTES]; /* why there is no answer */
	enum shortage shortage;
	enum error cause;                                 /* see struct connection */
	struct question *previous, *next;                 /* in connection->questions */
	struct question *previous_of_user, *next_of_user; /* in user->questions */
	struct question *previous_answered, *next_answered;
	/* shared_question.c */
	struct buffer asked; /* the request, if others may ask the same; else empty */
	struct epoch lost;
	struct question *asker;     /* the question that stands for this one too; NULL: none */
	struct question *followers; /* the questions for which it stands */
	struct question *previous_follower, *next_follower;
	struct buffer answer; /* the answer to `asker`; empty: `call` has the answer */
	uint32_t places;      /* number of addresses of the server that answered that */
};

void question_tick(struct question *q);
/* Ends the question, since its connection failed. */
void question_fail(struct question *q, const struct connection *why);
bool questions_take(struct transport *t, struct transport_event *ret);
/* Notes that the question has its result, which will be reported. */
void question_over(struct question *q);
/* Sends the request on the connection, which may have failed a moment ago. */
void question_send(struct question *q, struct connection *c, struct buffer *message,
		   int64_t timeout_ns);
void questions_forget(struct transport_user *u);

/* ---- shared_question.c ---- */

/* True: the same question was asked a moment ago, and its answer is used for this one too. */
bool question_joins(struct question *q, struct connection *c, const struct request *r,
		    struct bytes request);
/* Gives the result to the questions for which this one stands: a message, or none. */
void question_share(struct question *q, struct bytes message);
/* See struct transport_event. */
uint32_t question_places(const struct question *q);
/* Keeps the answer for others, for a moment. */
void question_remember(struct question *q, struct bytes message, const struct reply *r);
/* Call this before the question is freed. */
void question_leave(struct question *q);
void told_release(struct told *t);

/* ---- mux.c ---- */

/* The number of links on the connection, and whether it has messages to send for them. */
uint32_t connection_links(const struct connection *c);
bool mux_waits(const struct mux *k);
/* Gives the next message to the stream, if the stream takes one. */
void mux_send(struct mux *k);
/* Breaks the mux, since its connection failed. */
void mux_fail(struct mux *k);
/* Takes the next part of a received message, or the next lost link. True: there is something to
 * report. */
bool muxes_take(struct transport *t, struct transport_event *ret);
void lanes_forget(struct transport_user *u);

#endif
