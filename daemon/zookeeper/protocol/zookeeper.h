/*
 * ZooKeeper's protocol over one session of a cell (docs/zookeeper.md): a pure state machine.
 *
 * The host (daemon/gateway, or the simulator) owns the sockets, the clock and a session core. It
 * gives this layer the bytes of its clients, and gives the core what the transport reports. After
 * each input to the core, and after a batch of bytes, it calls zookeeper_run(). Then it takes the
 * clients that zookeeper_next_ready() returns, and sends their bytes. The layer stores nothing:
 * each client has a guest in the cell, with which it can go on at any gateway.
 *
 *            root open, feed begun                  own session over
 *   STARTING ─────────────────────► SERVING ─────────────────────────► ENDED
 *      │  ▲                            │        (also from STARTING)
 *      │  └────────────────────────────┘
 *      │     an import begins
 *      └──► REFUSED
 *
 * T is a client's timeout, and its guest's lease is T + 1 s. A client trusts its session for 2/3 T
 * after the last bytes that it got. "Renewed at" is the time at which the latest answered Renew of
 * that guest was sent, less its backdating. test/model/guests.c checks the rules of time and order.
 *
 * Invariants
 *   G1  a request begins only if the guest was renewed at most 1 s before the request arrived; so
 *       do the answer to the first frame, and pings unless T is below 6 s
 *   G2  only the client's close ends a guest; a silent client is renewed only if bytes wait for it,
 *       and no lease is requested beyond 5/3 T + 1 s after the client was last heard
 *   G3  every connection begins with a Visit, and is closed when the master reports that the visit
 *       is over. While the cell is unreachable, new connections are closed at their first frame
 *   G4  a client's requests begin and are answered in their order; reads and writes of one client
 *       are never under way together. Only a ping overtakes, if a request has waited for T/8
 *   G5  events and answers go to clients in the order in which the session core gave them
 *   G6  a watch is set when the answer to its read is handled, and ends with the connection
 *   G7  the zxid of an answer is the highest revision seen so far; a client that has seen more
 *       than its Visit gives is disconnected
 *   G8  no bytes go to a client later than 0.5 s + T/3 after it was renewed, or less if T is
 *       long: they wait for a Renew, which begins at once. Its connection is closed after T of
 *       silence, when a Renew is overdue, and when a call for it fails.
 *       Only a Visit says that a session has expired
 *   G9  when events are lost, a client's watches are compared with the cell before it gets another
 *       answer. It is disconnected only if a persistent watch may have missed a change. When the
 *       layer's own session ends, all connections are closed
 *   G10 the answers that are under way need at most 24 MiB
 *   G11 at most 448 calls of clients are under way, and clients take turns. Large calls in
 *       flight take the link about 150 ms, or are a single one, in each direction. Reads share a
 *       call only if each of them could have begun its own at that moment
 *   G12 a change waits for those of other clients only while many write, and for at most 5 ms
 *   G13 an address begins only a limited number of sessions. Each counts until it is closed, or
 *       until a lease after the end of its first connection
 *   G14 a large read waits while unsent answers fill most of the memory for clients. Meanwhile a
 *       client that reads nothing for 5 s is disconnected
 */
#ifndef CHUBBY_ZOOKEEPER_H
#define CHUBBY_ZOOKEEPER_H

#include "session/session.h"
#include "zookeeper/sasl/sasl.h"

#define ZOOKEEPER_FRAME_MAX_BYTES 1048575 /* by default */
#define ZOOKEEPER_FRAME_LIMIT_BYTES ZNODE_LARGE_CONTENTS_MAX_BYTES
#define ZOOKEEPER_UNSENT_MAX_BYTES ((size_t)32 << 20) /* for one client */
#define ZOOKEEPER_WATCHES_MAX 100000                  /* of one client, by default */
#define ZOOKEEPER_TIMEOUT_MIN_NS (4 * NS_PER_S)       /* this and the next one: by default */
#define ZOOKEEPER_TIMEOUT_MAX_NS (40 * NS_PER_S)
#define ZOOKEEPER_TIMEOUT_LIMIT_NS (120 * NS_PER_S)    /* the highest that may be configured */
#define ZOOKEEPER_FIRST_FRAME_NS (10 * NS_PER_S)       /* from the connection to its first answer */
#define ZOOKEEPER_BUFFERED_MAX_BYTES ((size_t)1 << 30) /* for all clients together, by default */
#define ZOOKEEPER_BATCH_WRITERS 8                      /* by default */
#define ZOOKEEPER_BATCH_DELAY_NS (5 * NS_PER_MS)
#define ZOOKEEPER_SHORT_TIMEOUT_NS (6 * NS_PER_S) /* see G1 */
#define ZOOKEEPER_DIGEST_BYTES 28
/* The four-letter words that are allowed by default. The others show sessions, and need consent. */
#define ZOOKEEPER_WORDS "ruok,isro,srvr,stat,mntr,conf,envi"
#define ZOOKEEPER_ALL_WORDS ZOOKEEPER_WORDS ",cons,dump,wchs"
/* While this znode exists, an import runs or was interrupted, and no client is served. */
#define ZOOKEEPER_IMPORT_PATH "/zookeeper/import"

/* Why a connection ended. */
enum zookeeper_end {
	ZOOKEEPER_END_NONE,      /* it goes on */
	ZOOKEEPER_END_CLOSED,    /* the client closed its session, or asked a four-letter word */
	ZOOKEEPER_END_GONE,      /* the host lost the connection */
	ZOOKEEPER_END_EXPIRED,   /* the client was told that its session has expired */
	ZOOKEEPER_END_SILENT,    /* the client was silent, or no master renewed its guest in time */
	ZOOKEEPER_END_MOVED,     /* its visit is over: it uses another connection, or has ended */
	ZOOKEEPER_END_AHEAD,     /* it has seen a later zxid than the cell has */
	ZOOKEEPER_END_MALFORMED, /* a frame is malformed or too large */
	ZOOKEEPER_END_UNREAD,    /* it does not read its answers, or holds too much memory */
	ZOOKEEPER_END_WATCHES,   /* it has too many watches */
	ZOOKEEPER_END_SESSIONS,  /* it wants a new session, and its address has too many */
	ZOOKEEPER_END_AUTH,      /* it failed to authenticate, or has too many identities */
	ZOOKEEPER_END_FAILED,    /* the cell refused a call, or its outcome is unknown */
	ZOOKEEPER_END_NOT_READY, /* the layer is not SERVING, or no longer */
	ZOOKEEPER_END_COUNT,
};

/* Figures for metrics and for the four-letter words. They outlive the layer. */
struct zookeeper_figures {
	uint64_t connections, watches, open_requests, buffered_bytes; /* now */
	uint64_t frames_received, frames_sent;                        /* since the start */
	uint64_t reads, writes, pings, events, renewals, feed_losses;
	uint64_t answered, latency_sum_ns, latency_max_ns; /* of requests */
	uint64_t ends[ZOOKEEPER_END_COUNT];
};

struct zookeeper_process {
	uint64_t open_files, open_files_max;
};

/* Everything here is borrowed until zookeeper_free(). */
struct zookeeper_config {
	struct bytes root;         /* such as /ls/local/zookeeper; it is made if it is missing */
	struct bytes root_acl;     /* the name of the cell's ACL for the root; empty: it inherits */
	struct bytes super_digest; /* "USER:BASE64", which gets all rights; empty: nobody does */
	int64_t timeout_min_ns, timeout_max_ns; /* these five: 0 means the default */
	uint32_t watches_max;
	uint32_t batch_writers;     /* from so many clients that write, changes leave in batches */
	size_t buffered_max_bytes;  /* beyond it, stalled or large clients are disconnected */
	bool quota_errors;          /* all clients know QuotaExceeded */
	struct bytes version, host; /* these three are only shown by four-letter words */
	uint16_t port;
	uint32_t frame_max_bytes; /* of a request; 0 means the default */
	uint32_t part_bytes;      /* for tests: every larger change is sent in at least two parts */
	bool pages_all_reads;  /* for the simulator: reads use snapshots, with the smallest pages */
	bool queues_all_reads; /* for the simulator: every read counts as large, to be shared */
	struct zookeeper_figures *figures;

	const char *words;       /* the allowed four-letter words, or "*"; NULL: ZOOKEEPER_WORDS */
	bool reports_standalone; /* even if the root has other gateways */
	int64_t started_ns;
	struct zookeeper_process (*process)(void); /* may be NULL */

	const struct sasl_users *sasl_users; /* NULL: no SASL; the host may change the users */
	struct bytes sasl_super_users;       /* names, separated by commas, that get all rights */
	sasl_md5 *md5;
	/* Logs why a request was refused, unless it is NULL. The path may be empty. */
	void (*refused)(void *log, const char *address, const char *why, struct bytes path);
	void *log;

	void *context; /* of the next three functions, none of which may call this layer */
	/* Carries out an action of the session core: ASK, CONNECT, DISCONNECT or SEND. */
	void (*carry_out)(void *context, const struct session_action *a);
	/* Makes a password that nobody can guess. */
	void (*password)(void *context, uint8_t ret_password[GUEST_PASSWORD_BYTES]);
	/* Writes the Base64 of the SHA-1 of the secret, without a NUL. */
	void (*digest)(void *context, struct bytes secret, char ret_text[ZOOKEEPER_DIGEST_BYTES]);
};

enum zookeeper_state {
	ZOOKEEPER_STARTING, /* it answers four-letter words, and disconnects other clients */
	ZOOKEEPER_SERVING,
	ZOOKEEPER_ENDED,   /* the session is over: the host makes a new one, and a new layer */
	ZOOKEEPER_REFUSED, /* the cell refuses the root, and an operator must act */
};

struct zookeeper;
struct zookeeper_client;

/* Makes the layer for a session that is new. The host frees both, the session first. */
struct zookeeper *zookeeper_new(const struct zookeeper_config *config, struct session *s);
/* Frees the layer with all its clients. NULL is allowed. */
void zookeeper_free(struct zookeeper *z);
/* Sets the limit of G13 at any time; sessions beyond it stay. A new layer has 0, which is none. */
void zookeeper_limit_sessions(struct zookeeper *z, uint32_t of_one_address);

/* Takes the actions of the session core, begins requests, and does what is due, also for the core.
 * Afterwards nothing points into the message that the core was given. */
void zookeeper_run(struct zookeeper *z, int64_t now_ns);
/* The time at which zookeeper_run() must be called, also for the core; TIME_NEVER: not at all. */
int64_t zookeeper_next_tick(const struct zookeeper *z);

/* Asks the master for the figures of the four-letter words, if they are a second old. */
void zookeeper_refresh(struct zookeeper *z);

enum zookeeper_state zookeeper_state(const struct zookeeper *z);
/* Returns why the layer is not SERVING, and a sentence that is valid until the next call. REFUSED
 * has WRONG_KIND for a root that is a user's own node. STARTING has BUSY during an import, and OK
 * if it only waits for the cell. */
enum error zookeeper_trouble(const struct zookeeper *z, const char **ret_text);
/* Returns NULL, or a warning about the root's ACLs, which applies if the cell has certificates. */
const char *zookeeper_root_warning(const struct zookeeper *z);

/* Takes a connection. `address` has no port and no brackets; `subject` is that of the client's
 * certificate, or empty. Both are copied. The host ends each client by zookeeper_client_free(). */
struct zookeeper_client *zookeeper_client_new(struct zookeeper *z, int64_t now_ns,
					      struct bytes address, uint16_t port,
					      struct bytes subject, void *context);
/* Forgets the client, whose connection is closed. Its guest lives on. */
void zookeeper_client_free(struct zookeeper_client *c);
/* Takes bytes from the connection, and copies what it needs. Pass at most 64 KiB at a time. */
void zookeeper_client_received(struct zookeeper_client *c, int64_t now_ns, struct bytes b);

/* Returns the context of a client for which the answer of one of the next three functions may have
 * changed, or NULL. */
void *zookeeper_next_ready(struct zookeeper *z);
/* Whether the host should read from the connection. If not, enough requests are waiting. */
bool zookeeper_client_wants_bytes(const struct zookeeper_client *c);
/* Returns the bytes that may be sent now, which are valid until the next call of this layer. They
 * can also become none without having been sent (G8), so take the time just before sending. */
struct bytes zookeeper_client_unsent(struct zookeeper_client *c, int64_t now_ns);
/* Not NONE: the host tries once to send what is unsent, closes the connection, and frees the
 * client. */
enum zookeeper_end zookeeper_client_end(const struct zookeeper_client *c);
/* Notes that the first `size` unsent bytes are sent. */
void zookeeper_client_sent(struct zookeeper_client *c, size_t size);

/* Whether the client has sent a four-letter word, whose answer may still be to come. */
bool zookeeper_client_has_word(const struct zookeeper_client *c);
/* Returns the client's session, or 0, and a sentence about its end for the log, or NULL. */
uint64_t zookeeper_client_guest(const struct zookeeper_client *c);
const char *zookeeper_client_why(const struct zookeeper_client *c);
/* Returns one word in lower case, for a label of a metric. */
const char *zookeeper_end_name(enum zookeeper_end end);

#endif
