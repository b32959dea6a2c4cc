/*
 * net: gRPC at the rim (docs/design.md, 1 and 2). The only user of grpc in the daemon.
 *
 * One completion queue carries everything: client calls, session streams, peer streams, and what
 * other threads post. The replica's thread takes one event after the other with net_next(); its
 * deadline is the replica's timer. All functions belong to that thread, except those that post.
 *
 * Calls. A unary call, an envelope on a Session stream and one in a lane of a Sessions stream look
 * alike: a NET_REQUEST with a call id. The replica answers each exactly once with net_reply(), or
 * it is ended by a NET_CALL_GONE (its client cancelled, its deadline passed, or its stream broke),
 * after which net_reply() does nothing. Ids are never used twice.
 *
 * Malformed, oversized and unknown requests are answered here and never reach the replica.
 *
 * Clients. With certificates, the layer tls accepts their connections and knows who each one is. A
 * request has the principal, and a client that is refused never reaches the replica.
 *
 * Peers. Each replica dials each other: Exchange carries its own messages, Bulk (a channel of its
 * own) what is large. The first frame must be a Hello that names this cell, this receiver and a
 * known replica, whose version can read the cell's format; else the stream is refused with the
 * reason. A peer that comes back is connected again within 500 ms, or a lease if that is longer.
 * Frames to a peer that is not connected are dropped: the protocol repeats.
 *
 * Fairness. Each net_turn() arms the reads again: those of peers, and from a budget client calls
 * and the streams of clients, one message of each, so that a flood of clients never starves an
 * election. It does not do so earlier, because gRPC tells the sender at once that there is room
 * again, and what a message caused is to leave before that.
 *
 * Threads. gRPC starts threads of its own; net_open() sees to it that they take no signals. The
 * program ignores SIGPIPE.
 */
#ifndef CHUBBY_NET_NET_H
#define CHUBBY_NET_NET_H

#include "base/ids.h"
#include "codec/codec.h"
#include "wire/codec.h"

#define NET_TURN_BUDGET 256 /* messages and calls of clients that are taken in one turn */
#define NET_PEER_QUEUE_MAX_BYTES ((size_t)16 << 20)
/* A client that does not read its answers is cut off beyond it. */
#define NET_STREAM_QUEUE_MAX_BYTES ((size_t)4 << 20)
#define NET_CALLS_PER_STREAM_MAX 1024

struct net;

struct net_call {
	uint64_t n; /* 0: none */
};

/* A Session stream, or a lane of a Sessions stream; 0 for a unary call. */
struct net_stream {
	uint64_t n;
};

struct net_config {
	struct codec_hello self;   /* `to` is set for each peer, the text is copied */
	const char *listen_client; /* host:port; port 0 chooses one */
	const char *listen_peer;
	/* Directories with tls.crt, tls.key and ca.crt, for the port of clients and that of peers;
	 * NULL: plaintext. */
	const char *tls, *tls_peer;
	/* Clients without an accepted certificate fail the handshake, and never reach gRPC. */
	bool tls_refuse_in_handshake;
	const char *listen_unix; /* a UNIX socket for clients of this machine; NULL: none */
	/* In plaintext only loopback addresses are accepted, unless this is set. */
	bool insecure_plaintext_beyond_loopback;
	/* An attempt to connect to a peer may take three quarters of it: time for two round trips,
	 * and for one or two more with TLS. */
	int64_t lease_ns;
	uint32_t format; /* as for net_format_set() */
	uint32_t peer_count;
	struct net_peer_config {
		struct replica_id replica;
		const char *address; /* copied */
		struct incarnation incarnation;
	} peers[MEMBERS_MAX];
};

enum net_event_kind {
	NET_TIMEOUT = 1,     /* the deadline passed */
	NET_REQUEST,         /* call, stream, request, which has the client's principal */
	NET_CALL_GONE,       /* call */
	NET_STREAM_CLOSED,   /* stream: all its calls are gone */
	NET_PEER_CONNECTED,  /* replica: the stream to it is up (again) */
	NET_PEER_LOST,       /* replica: the stream to it broke */
	NET_PEER_FRAME,      /* replica, frame, bulk */
	NET_PEER_ELSEWHERE,  /* replica, peer_address: it dialled this one, and is no peer */
	NET_POSTED,          /* item */
	NET_LISTENER_FAILED, /* once: gRPC accepts no connections until the process is new */
	NET_DRAINED,         /* after net_shutdown_begin(): nothing is under way any more */
};

/* Borrowed until the next net_next(), except `item`, which passes to the caller. */
struct net_event {
	enum net_event_kind kind;
	struct net_call call;
	struct net_stream stream;
	struct request *request;
	struct bytes peer_address; /* where the replica listens */
	struct replica_id replica;
	struct bytes frame;
	bool bulk;
	void *item;
};

/* Starts listening and dialling. *ret_trouble: a message that the caller frees (busy port, bad
 * address, plaintext beyond loopback …). INVALID_ARGUMENT, UNAVAILABLE. */
MUST_USE enum error net_open(const struct net_config *config, struct net **ret_net,
			     char **ret_trouble);
/* Return the ports at which it listens, also where the configuration says port 0. */
int net_client_port(const struct net *n);
int net_peer_port(const struct net *n);

/* Returns the next event. Waits until `deadline_ns` on the clock of clock_now_ns(), to the
 * millisecond and never less; a deadline in the past polls. NET_TIMEOUT comes early when net_turn()
 * is due: it reads on after what was refused here, without an event. */
void net_next(struct net *n, int64_t deadline_ns, struct net_event *ret_event);

/* Takes further messages and calls of clients, and sends what has gathered for Sessions streams. To
 * be called once in each turn of the loop. Other sending needs no turn: an answer leaves at once,
 * or right behind what is on its way. */
void net_turn(struct net *n);

/* Answers a call; a refusal becomes a gRPC status with details, or the envelope's error. Encodes
 * during the call; nothing is kept. */
void net_reply(struct net *n, struct net_call call, const struct reply *r);
/* Sends a push on a stream (0 or a closed one: dropped). */
void net_push(struct net *n, struct net_stream stream, const struct reply *r);
/* Ends a stream with a refusal, after what is queued. */
void net_stream_close(struct net *n, struct net_stream stream, const struct reply *r);

/* Queues a frame (built with codec_frame_…) for a peer. Copied. False if it was dropped: not
 * connected, larger than CODEC_FRAME_MAX_BYTES, or beyond NET_PEER_QUEUE_MAX_BYTES. Frames that
 * gather behind one that is on its way arrive as one, except on Bulk. */
bool net_peer_send(struct net *n, struct replica_id to, struct bytes frame, bool bulk);
/* Returns whether the connection for long messages to that peer stands. */
bool net_peer_takes_bulk(struct net *n, struct replica_id replica);
/* Returns what the peer's hello said on the connection for short messages. Frames that are queued
 * there are dropped when it ends, so they never reach another version of the peer. */
bool net_peer_reads_short_seen(struct net *n, struct replica_id replica);
bool net_peer_connected(const struct net *n, struct replica_id replica);

/* Returns when the last frame of that replica came; 0: never, or it is no peer. */
int64_t net_peer_heard_ns(struct net *n, struct replica_id replica);

/* Returns why a peer is not reached, in the words of the log; NULL: it is reached, or no attempt
 * has failed for long enough. Valid until the next event. */
const char *net_peer_trouble(struct net *n, struct replica_id replica);

/* Returns where the peer is reached, if that is not the address from net_peer_set(); else NULL.
 * Valid until the next event. */
const char *net_peer_strays(struct net *n, struct replica_id replica);

/* Hints that the replica may be at this address, too: it is dialled there in turn with its own one,
 * until it is reached or several attempts have failed. The hello of each replica has its number, so
 * a wrong hint does no harm. False: it is no peer. */
bool net_peer_hint(struct net *n, struct replica_id replica, struct bytes peer_address);

/* Adds or changes a peer. If it was known at another address, it is dialled at this one when the
 * connection breaks. A process with the disk of that incarnation takes the place of one that has
 * another disk. INVALID_ARGUMENT with a message that the caller frees. */
MUST_USE enum error net_peer_set(struct net *n, const struct net_peer_config *peer,
				 char **ret_trouble);
/* Notes that a replica is no member any more, but may not know it yet. It is answered when it dials
 * this one. Else it is not dialled, and the log does not miss it. net_peer_set() ends that. */
void net_peer_retire(struct net *n, struct replica_id replica);
/* Removes a peer. A replica that is not known is fine. */
void net_peer_remove(struct net *n, struct replica_id replica);
/* Lists the peers, and returns their number. */
uint32_t net_peers(const struct net *n, struct replica_id ret_peers[MEMBERS_MAX]);

/* Says at which address peers reach this replica now, for its hello. Copied. */
void net_address_set(struct net *n, const char *peer_address);

/* Says which format the cell uses from now on. Peers that cannot read it are refused, and told why.
 */
void net_format_set(struct net *n, uint32_t format);

/* Says what probes and load balancers are told: whether this replica takes part in a cell that has
 * a master, and whether it is the master. Cheap when nothing has changed. */
void net_health_set(struct net *n, bool takes_part, bool is_master);

/* Says whether this replica has no time for new clients now. Then nearly all of them wait before
 * gRPC. */
void net_busy_set(struct net *n, bool busy);
/* Returns since when some have always waited there; 0: there are none. */
int64_t net_clients_wait_since(const struct net *n);
/* Says how many sessions this replica has inherited as the new master, or 0 when it is master no
 * more. For a while, newcomers do not get the file descriptors that those sessions may need. */
void net_sessions_expect(struct net *n, uint64_t sessions);
/* Returns a message if clients have recently reached the limit of open files, and logs it once a
 * minute; else NULL. The caller frees it. */
char *net_descriptor_notice(struct net *n);
/* Sets the replica's memory limit, a share of which may hold responses that are not read yet. */
void net_memory_limit_set(struct net *n, uint64_t bytes);

/* Makes net_next() return `item` as NET_POSTED, in order for each thread. Any thread. */
void net_post(struct net *n, void *item);
/* Does the same without waking the replica's thread. A call of net_post() must follow. */
void net_post_quietly(struct net *n, void *item);

/* Begins a graceful end: no further connections are accepted. The caller answers what it holds,
 * then takes events until NET_DRAINED. That comes after `grace_ns` at most, when the rest is cut
 * off. */
void net_shutdown_begin(struct net *n, int64_t grace_ns);
/* Closes everything. To be called after NET_DRAINED, or at once to abandon what is under way; NULL
 * is allowed. No thread may post any more. What was posted and not taken is dropped, so take events
 * until NET_TIMEOUT first. */
void net_close(struct net *n);

/* Reads the certificates as net_open() does, with `tls`, `tls_peer` and `self.replica` alone.
 * *ret_notice: what an operator should know of them, or NULL. The caller frees both messages; the
 * addresses may be NULL. */
MUST_USE enum error net_certificates_check(const struct net_config *config, const char *clients_at,
					   const char *peers_at, char **ret_notice,
					   char **ret_trouble);
/* Writes to the log if the own certificates do not fit the cell's name, or the addresses that
 * clients and peers are told to dial: others would refuse this replica, and their logs are
 * elsewhere. */
void net_certificates_review(const struct net *n, struct bytes cell, const char *clients_at,
			     const char *peers_at);
/* Changes those addresses, for the later checks. */
void net_certificates_expect(const struct net *n, const char *clients_at, const char *peers_at);
/* Returns why the others would refuse this replica under that number and address; NULL: they would
 * not. The caller frees it. */
char *net_certificate_misfit(const struct net *n, struct replica_id self, const char *peers_at);
/* Returns the certificates, which the web port may borrow until net_close(). */
struct tls_ports *net_certificates(const struct net *n);
/* Returns the replica that the certificate of the peers' port names; 0: it names none. */
struct replica_id net_certified_replica(const struct net *n);
/* Returns false if the ports speak plaintext. */
struct tls_health;
bool net_certificate_health(const struct net *n, struct tls_health *ret_health);
/* Returns what to do about an invalid canary.crt, or certificates that are unusable or end soon;
 * NULL: nothing. The caller frees it. */
char *net_certificate_notice(const struct net *n);
/* Whether the canary.crt of either port is invalid. */
bool net_issuer_is_broken(const struct net *n);

/* Returns the table of principals, which lives as long as `n`. */
struct principals *net_principals(const struct net *n);

/* Describes the gRPC library that is loaded, as in "1.51 (core 29.0.0)". The caller frees it. */
char *net_grpc_version(void);

struct net_counters {
	uint64_t requests, replies, pushes, malformed;
	uint64_t peer_frames_sent, peer_frames_received, peer_frames_dropped, peer_bytes_sent;
	uint64_t streams_open, calls_open;
	/* The next four are explained in accept/descriptors.h. */
	uint64_t active_connections, active_connections_limit, idle_closed, newcomers_refused;
	/* The next five are about clients over TLS, and 0 without it. */
	uint64_t tls_connections; /* that are open now */
	uint64_t tls_handshakes, tls_failed_handshakes, tls_verifications, tls_rejected;
	uint64_t tls_slowed; /* times that a client was over its rate */
	uint64_t tls_closed; /* connections of clients that had too many, or only reset streams */
};
void net_counters(const struct net *n, struct net_counters *ret_counters);

#endif
