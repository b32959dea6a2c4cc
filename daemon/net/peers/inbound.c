#include "support/log.h"
#include "net/peers/peers.h"
#include "net/accept/accept.h"

#include <stdio.h>
#include <string.h>
#include <utlist.h>

/*
 * A stream that a peer opened.
 *
 *   armed --> stranger --(right hello)--> known --> over
 *                 +-------(wrong hello, too many strangers)--^
 *
 * Its first frame must be a hello. That of this replica goes back, and lets the peer send.
 * A second stream of the same process replaces the first: it knows sooner than this replica does
 * that the first one is broken. Another process has to wait until that has been silent.
 */
enum inbound_state { INBOUND_STRANGER = 1, INBOUND_KNOWN, INBOUND_OVER };

/* The most inbound streams without a hello. */
#define STRANGERS_MAX 64
/* A replica that works says something each half second. */
#define SILENT_NS (2 * NS_PER_S)
#define ANY_REPLICA ((struct replica_id){0})

struct inbound {
	enum inbound_state state;
	bool bulk;
	struct peer *peer; /* NULL for a stranger */
	struct op arrived, received, sent, closed;
	grpc_call *call;
	gpr_timespec deadline;
	grpc_metadata_array metadata;
	grpc_byte_buffer *incoming;
	int cancelled;
	bool headers_sent, status_wanted, status_sent, sending, gone;
	bool unread; /* in n->peers->unread */
	struct inbound *next_unread;
	char *trouble;    /* owned; why it is refused */
	uint32_t batches; /* under way, apart from `arrived` */
};

static void inbound_free(struct net *n, struct inbound *i)
{
	if (i->unread)
		LL_DELETE2(n->peers->unread, i, next_unread);
	grpc_metadata_array_destroy(&i->metadata);
	if (i->call != NULL)
		grpc_call_unref(i->call);
	free(i->trouble);
	free(i);
}

static void inbound_settle(struct net *n, struct inbound *i)
{
	if (i->gone && i->batches == 0)
		inbound_free(n, i);
}

/* Takes it out of the places that count or name it. */
static void inbound_leave(struct net *n, struct inbound *i)
{
	if (i->state == INBOUND_STRANGER)
		n->peers->strangers--;
	if (i->peer != NULL && i->peer->inbound[i->bulk] == i)
		i->peer->inbound[i->bulk] = NULL;
	i->state = INBOUND_OVER;
}

static void inbound_send_status(struct net *n, struct inbound *i)
{
	grpc_op ops[2] = {0};
	grpc_slice text;
	size_t count = 0;

	if (i->sending || i->status_sent || i->gone)
		return;
	text = grpc_slice_from_copied_string(i->trouble != NULL ? i->trouble : "");
	if (!i->headers_sent)
		ops[count++].op = GRPC_OP_SEND_INITIAL_METADATA;
	i->headers_sent = true;
	ops[count].op = GRPC_OP_SEND_STATUS_FROM_SERVER;
	ops[count].data.send_status_from_server.status = i->trouble != NULL
								 ? GRPC_STATUS_FAILED_PRECONDITION
								 : GRPC_STATUS_OK;
	ops[count++].data.send_status_from_server.status_details = &text;
	i->status_sent = true;
	i->sending = true;
	i->batches++;
	net_batch(n, i->call, ops, count, &i->sent);
	grpc_slice_unref(text);
}

/* Ends the stream with a reason; NULL when the peer itself ended it. */
static void inbound_end(struct net *n, struct inbound *i, const char *trouble)
{
	if (i->state == INBOUND_OVER)
		return;
	inbound_leave(n, i);
	i->trouble = trouble != NULL ? mem_strdup(trouble) : NULL;
	i->status_wanted = true;
	inbound_send_status(n, i);
}

void inbound_end_peer(struct net *n, struct peer *p, bool bulk, const char *trouble)
{
	if (p->inbound[bulk] != NULL)
		inbound_end(n, p->inbound[bulk], trouble);
}

static void inbound_read(struct net *n, struct inbound *i)
{
	grpc_op op = {.op = GRPC_OP_RECV_MESSAGE};

	op.data.recv_message.recv_message = &i->incoming;
	i->batches++;
	net_batch(n, i->call, &op, 1, &i->received);
}

/* Arms the next read when the turn ends, as with the streams of clients: see stream_read_again().
 */
static void inbound_read_again(struct net *n, struct inbound *i)
{
	i->unread = true;
	LL_PREPEND2(n->peers->unread, i, next_unread);
}

void inbound_turn(struct net *n)
{
	while (n->peers->unread != NULL) {
		struct inbound *i = n->peers->unread;

		LL_DELETE2(n->peers->unread, i, next_unread);
		i->unread = false;
		if (i->state == INBOUND_KNOWN)
			inbound_read(n, i);
	}
}

bool inbound_needs_turn(const struct net *n)
{
	return n->peers->unread != NULL;
}

/* Sends the own hello, which tells the peer that it may send. */
static void inbound_confirm(struct net *n, struct inbound *i)
{
	struct codec_hello hello = n->peers->self;
	grpc_op ops[2] = {0};
	grpc_byte_buffer *message;
	grpc_slice slice;

	hello.to = i->peer->replica;
	buffer_clear(&n->scratch);
	CHECK(codec_frame_hello(&n->scratch, &hello) == ERROR_OK);
	slice = net_scratch_slice(n);
	message = grpc_raw_byte_buffer_create(&slice, 1);
	grpc_slice_unref(slice);
	ops[0].op = GRPC_OP_SEND_INITIAL_METADATA;
	ops[1].op = GRPC_OP_SEND_MESSAGE;
	ops[1].data.send_message.send_message = message;
	i->headers_sent = true;
	i->sending = true;
	i->batches++;
	net_batch(n, i->call, ops, 2, &i->sent);
	grpc_byte_buffer_destroy(message);
}

/* Both replicas write it to the log. */
const char hello_too_old[] =
	"one of the two runs an older version, which cannot take part any more since `chubby "
	"upgrade finish`: install the newer version there";

const char *hello_trouble(const struct net *n, const struct codec_hello *h)
{
	if (h->protocol != CODEC_PROTOCOL)
		return "the peers speak another version of the protocol";
	if (h->cell_id_high != n->peers->self.cell_id_high ||
	    h->cell_id_low != n->peers->self.cell_id_low)
		return "the replica belongs to another cell";
	if (h->to.n != n->peers->self.replica.n)
		return "the address leads to another replica than the one that was meant";
	if (h->format < n->peers->format)
		return hello_too_old;
	return NULL;
}

/* Whether the hello is that of a copied disk, or of one that was replaced, which must not take the
 * place of a replica that works. A replica that ended left no stream, and one whose machine failed
 * has been silent. A disk that was replaced may have come first, and goes when the one that counts
 * is there. */
static bool is_double(const struct peer *p, const struct codec_hello *h)
{
	if ((p->inbound[0] == NULL && p->inbound[1] == NULL) || h->process == p->process ||
	    h->process == 0 || p->process == 0 || clock_now_ns() - p->heard_ns >= SILENT_NS)
		return false;
	return !incarnation_equal(h->incarnation, p->incarnation) ||
	       incarnation_equal(p->speaks_as, p->incarnation);
}

/* Notifies the replica of an unknown one. The members may have changed while this replica was away,
 * and none may be left that it knows. The frame's bytes stay until the event was read. */
static void log_elsewhere(struct net *n, const struct codec_hello *h)
{
	struct net_event *event;

	if (h->peer_address.size == 0)
		return;
	event = net_emit(n, NET_PEER_ELSEWHERE);
	event->replica = h->replica;
	event->peer_address = h->peer_address;
}

static void inbound_frame(struct net *n, const struct inbound *i, struct bytes frame)
{
	struct net_event *event = net_emit(n, NET_PEER_FRAME);

	i->peer->heard_ns = n->waiting_ns;
	n->counters.peer_frames_received++;
	event->replica = i->peer->replica;
	event->frame = frame;
	event->bulk = i->bulk;
}

/* Verifies that the certificate is that of the replica which the hello names. A replica that is no
 * peer yet may say itself where it listens. Returns NULL, or a message that the caller frees. */
static char *certificate_trouble(const struct net *n, const struct inbound *i,
				 const struct peer *peer, const struct codec_hello *h)
{
	struct address a = {.host = ""};

	if (peer != NULL)
		a = peer->resolver.address;
	else
		(void)address_parse(h->peer_address, &a);
	return peer_tls_verify(n->peers->tls, i->call, h->replica, a.host, false,
			       clock_wall_unix_ms() / 1000);
}

static void inbound_refuse(struct net *n, struct inbound *i, const char *trouble)
{
	if (log_limit_allows(&n->refusals, trouble, clock_now_ns()))
		log_warning("net: refused the stream of a peer: %s", trouble);
	inbound_end(n, i, trouble);
}

/* Takes the first frame: a hello, and perhaps more behind it. */
static void inbound_greet(struct net *n, struct inbound *i, struct bytes frame)
{
	const char *trouble = "the first frame is no hello";
	struct codec_frame f = {0};
	struct peer *peer = NULL;
	struct codec_hello hello = {0};
	char *certificate = NULL;
	bool more = false;

	if (codec_decode_frame(frame, &n->arena, &f) == ERROR_OK && f.has_hello) {
		peer = peer_find(n, f.hello.replica);
		certificate = certificate_trouble(n, i, peer, &f.hello);
		trouble = certificate != NULL ? certificate : hello_trouble(n, &f.hello);
		if (trouble == NULL && peer == NULL) {
			trouble = "the replica is not a member of this cell";
			log_elsewhere(n, &f.hello);
		}
		if (trouble == NULL && is_double(peer, &f.hello))
			trouble = "another process is connected as the same replica; is this a "
				  "copy of its disk?";
		more = f.message_count > 0 || f.has_learn || f.has_gossip;
		hello = f.hello;
	}
	codec_frame_release(&f);
	if (trouble != NULL) {
		inbound_refuse(n, i, trouble);
		free(certificate);
		return;
	}
	if (peer->inbound[i->bulk] != NULL)
		inbound_end(n, peer->inbound[i->bulk], "a newer stream replaced this one");
	n->peers->strangers--;
	i->state = INBOUND_KNOWN;
	i->peer = peer;
	peer->inbound[i->bulk] = i;
	peer->format = hello.format;
	peer->process = hello.process;
	peer->speaks_as = hello.incarnation;
	peer->heard_ns = clock_now_ns();
	link_wake(n, peer);
	inbound_confirm(n, i);
	if (more)
		inbound_frame(n, i, frame);
	peer_hint(n, peer, hello.peer_address);
}

void inbound_verify(struct net *n, struct inbound *i)
{
	char *refusal = peer_tls_verify(n->peers->tls, i->call, i->peer->replica,
					i->peer->resolver.address.host, false, TLS_ANY_TIME);

	if (refusal != NULL)
		inbound_end(n, i, refusal);
	free(refusal);
}

static void inbound_received(struct net *n, struct op *op, bool ok)
{
	struct inbound *i = CONTAINER_OF(op, struct inbound, received);
	grpc_byte_buffer *incoming = i->incoming;

	i->batches--;
	i->incoming = NULL;
	if (incoming == NULL) {
		inbound_end(n, i, NULL);
	} else if (i->state == INBOUND_OVER || i->gone) {
		grpc_byte_buffer_destroy(incoming);
	} else {
		struct bytes frame = net_borrow(n, incoming);

		if (i->state == INBOUND_STRANGER)
			inbound_greet(n, i, frame);
		else
			inbound_frame(n, i, frame);
		if (i->state == INBOUND_KNOWN)
			inbound_read_again(n, i);
	}
	inbound_settle(n, i);
}

static void inbound_sent(struct net *n, struct op *op, bool ok)
{
	struct inbound *i = CONTAINER_OF(op, struct inbound, sent);

	i->batches--;
	i->sending = false;
	if (i->status_wanted)
		inbound_send_status(n, i);
	inbound_settle(n, i);
}

static void inbound_closed(struct net *n, struct op *op, bool ok)
{
	struct inbound *i = CONTAINER_OF(op, struct inbound, closed);

	i->batches--;
	if (i->state != INBOUND_OVER)
		inbound_leave(n, i);
	i->gone = true;
	inbound_settle(n, i);
}

static void inbound_arrived(struct net *n, struct op *op, bool ok)
{
	struct inbound *i = CONTAINER_OF(op, struct inbound, arrived);
	grpc_op close = {.op = GRPC_OP_RECV_CLOSE_ON_SERVER};
	char *refusal;

	if (!ok) {
		inbound_free(n, i);
		return;
	}
	if (!n->closing)
		inbound_arm(n, i->bulk);
	i->state = INBOUND_STRANGER;
	n->peers->strangers++;
	close.data.recv_close_on_server.cancelled = &i->cancelled;
	i->batches++;
	net_batch(n, i->call, &close, 1, &i->closed);
	/* The certificate may have expired or lost its authority since the handshake. */
	refusal = peer_tls_verify(n->peers->tls, i->call, ANY_REPLICA, "", false,
				  clock_wall_unix_ms() / 1000);
	if (n->peers->strangers > STRANGERS_MAX)
		inbound_end(n, i, "too many streams that have not said hello");
	else if (refusal != NULL)
		inbound_refuse(n, i, refusal);
	else
		inbound_read(n, i);
	free(refusal);
}

void inbound_arm(struct net *n, bool bulk)
{
	struct inbound *i = mem_zalloc(sizeof(*i));

	i->bulk = bulk;
	i->arrived.done = inbound_arrived;
	i->received.done = inbound_received;
	i->sent.done = inbound_sent;
	i->closed.done = inbound_closed;
	grpc_metadata_array_init(&i->metadata);
	CHECK(grpc_server_request_registered_call(n->peer_server->grpc, n->peers->methods[bulk],
						  &i->call, &i->deadline, &i->metadata, NULL,
						  n->queue, n->queue, &i->arrived) == GRPC_CALL_OK);
	n->outstanding++;
}
