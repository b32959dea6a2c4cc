/*
 * peers: the other replicas. This replica opens two streams to each, its links, and each peer opens
 * two, which are inbound.
 *
 *   peers.c         which peers there are, and where each is dialled
 *   link.c          streams that this replica opens to peers: an Exchange and a Bulk link for each
 *   inbound.c       streams that peers opened
 *   resolver.c      looks up where a peer is
 *   peer_trouble.c  why a peer is not reached, for the log
 *   joined_frame.c  which frames for a peer may be put together
 *   peer_tls.c      TLS between replicas; peer_provider.c, refused_handshakes.c
 *   certificates.c  what operators learn of the certificates
 */
#ifndef CHUBBY_NET_PEERS_H
#define CHUBBY_NET_PEERS_H

#include "base/os/names.h"
#include "net/queue/payload.h"
#include "net/peers/peer_tls.h"
#include "net/peers/peer_trouble.h"

/* Peers, and those whose links are still ending after they left. */
#define NET_PEERS_MAX (4 * MEMBERS_MAX)

/* ---- resolver.c ----------------------------------------------------------------------------- */

struct resolver {
	struct address address;
	bool is_number;
	struct lookup *lookup; /* under way; NULL: none */
	int64_t asked_ns;
	int64_t answered_ns;   /* INT64_MIN: never */
	uint32_t timeout_step; /* with a lookup: a position in the table */
	struct names_found found;
	int64_t failing_since_ns; /* the first failed lookup in a row, while `found` has trouble */
};

void resolver_init(struct resolver *r, const char *address);
void resolver_release(struct resolver *r);
/* True: r->found says where to dial, or why that is not known. Else link_named() is called when it
 * does; asking again at *ret_again_ns finds where the peer was last. */
bool resolver_find(struct net *n, struct resolver *r, int64_t now_ns, int64_t *ret_again_ns);
/* "ipv4:127.0.0.1:7501", as gRPC dials it. */
#define RESOLVER_TARGET_BYTES 96
void resolver_target(const struct names_place *p, char ret_text[RESOLVER_TARGET_BYTES]);

/* ---- one peer ------------------------------------------------------------------------------- */

struct link {
	struct peer *peer;
	bool bulk;
	enum link_state { LINK_DOWN, LINK_CALLING, LINK_UP } state;
	grpc_channel *channel;
	struct peer_dial *dial; /* owned; of that channel. NULL: plaintext */
	grpc_call *call;
	struct op sent, received, ended;
	uint32_t batches;
	bool sending;
	bool reads_short_seen; /* by the last hello on this link */
	grpc_byte_buffer *incoming;
	grpc_metadata_array initial, trailing;
	grpc_status_code status;
	grpc_slice status_text;
	struct slice_queue queue;
	int64_t retry_ns;      /* TIME_NEVER: none */
	int64_t not_before_ns; /* the lower bound of that time */
	bool naming;           /* waits for the peer's address */
	/* Attempts go round the addresses of the peer. */
	uint32_t next_place, untried;
	int64_t round_ns;
	int64_t backoff_ns;       /* from the start of this round to that of the next */
	int64_t timeout_ns;       /* of an attempt */
	int64_t connect_by_ns;    /* the attempt's deadline; TIME_NEVER once it is checked */
	bool timed_out;           /* the attempt was cancelled at its deadline */
	struct names_place place; /* dialled last, */
	int64_t dialled_ns;       /* and when */
	const char *refusal;      /* constant; why this replica hung up */
	struct peer_trouble trouble;
};

struct peer {
	struct replica_id replica;
	bool left;           /* its links come to their end; then the entry is free */
	bool retired;        /* dialled only while it speaks with this replica */
	char *address;       /* owned; where it is dialled */
	char *other;         /* owned; where it is dialled in turn with that; NULL: nowhere else */
	bool strays;         /* `address` is a hint, and `other` what net_peer_set() said */
	uint32_t hint_turns; /* that the hint still has */
	int64_t hinted_ns;   /* when it came */
	struct incarnation incarnation; /* of the disk that the cell counts on */
	struct resolver resolver;
	struct link links[2]; /* Exchange, Bulk */
	struct inbound *inbound[2];
	uint32_t format;              /* that it can read, by its last hello */
	uint64_t process;             /* likewise */
	struct incarnation speaks_as; /* likewise */
	int64_t heard_ns;             /* the newest frame from it; 0: never */
};

/* ---- all of them ---------------------------------------------------------------------------- */

struct peers {
	struct peer all[NET_PEERS_MAX];
	uint32_t count;
	struct codec_hello self;
	char *own_address;    /* owned; what `self` tells as its peer_address */
	uint32_t format;      /* that peers must be able to read */
	int64_t timeout_ns;   /* of an attempt to connect */
	bool beyond_loopback; /* peers may be there */
	struct peer_tls *tls; /* owned */
	int64_t links_due_ns;

	void *methods[2];       /* Exchange, Bulk */
	uint32_t strangers;     /* inbound streams without a hello */
	struct inbound *unread; /* to be armed when the turn ends */
};

struct peers *peers_new(const struct net_config *config);
void peers_free(struct peers *p);
/* Checks the addresses. INVALID_ARGUMENT with a message that the caller frees. */
MUST_USE enum error peers_check(const struct net_config *config, char **ret_trouble);
void peers_add(struct net *n, const struct net_config *config);
/* Cancels all links, and frees them when nothing of them is under way any more. */
void peers_cancel(struct net *n);
void peers_release_links(struct net *n);
/* Another thread has something new: an address that was looked up, or certificates. */
void peers_woken(struct net *n);
/* Returns the longest time that an attempt to connect to a peer is given. */
int64_t peers_timeout_max_ns(const struct net *n);

struct peer *peer_find(struct net *n, struct replica_id replica);
/* There was no answer where the peer was dialled. True: it is to be dialled where a hint says, and
 * the round is not over. */
bool peer_turn(struct net *n, struct peer *p);
/* Notes that the peer was reached, or was lost. A lost peer is tried first at the address from
 * net_peer_set(), then at the hint. */
void peer_reached(struct peer *p);
void peer_lost(struct net *n, struct peer *p);
/* Notes another address at which the peer may be. */
void peer_hint(struct net *n, struct peer *p, struct bytes address);

/* ---- link.c --------------------------------------------------------------------------------- */

void peer_link_open(struct net *n, struct peer *p, bool bulk);
/* Dials links whose time has come. Returns when the next one is due. */
int64_t link_tick(struct net *n, int64_t now_ns);
/* Ends the backoff or the rest of a peer's links, because it may be reachable now. */
void link_wake(struct net *n, struct peer *p);
/* The peer may have another address: stops waiting long for one that does not answer. */
void link_reset_timeouts(struct net *n, struct peer *p);
/* Dials the links that wait for an address: one that was looked up may be there. */
void link_named(struct net *n);
void link_cancel(struct link *l);
/* Cancels it if its certificate is refused now. */
void link_verify(struct net *n, struct link *l);
void link_release(struct link *l);
/* Whether every link has sent what it had. */
bool link_all_sent(const struct net *n);
/* Whether nothing of it is under way. */
bool link_is_over(const struct link *l);

/* joined_frame.c: what has been put together so far. */
struct joined_frame {
	size_t bytes;
	uint32_t messages, singles;
};

/* Counts a frame in; false, and nothing changed, if it must not be put behind the others. */
bool joined_frame_add(struct joined_frame *j, struct bytes frame);

/* ---- inbound.c ------------------------------------------------------------------------------ */

void inbound_arm(struct net *n, bool bulk);
/* Arms the reads of peers' frames: all of them, whatever clients do. */
void inbound_turn(struct net *n);
bool inbound_needs_turn(const struct net *n);
/* Ends the stream of a peer, if there is one; the reason is a constant. */
void inbound_end_peer(struct net *n, struct peer *p, bool bulk, const char *trouble);
/* Ends the stream if its certificate is refused now. */
void inbound_verify(struct net *n, struct inbound *i);
/* Why a peer is refused that cannot read the cell's format. */
extern const char hello_too_old[];
/* Returns NULL when the hello is right for this replica; else the reason. */
const char *hello_trouble(const struct net *n, const struct codec_hello *h);

#endif
