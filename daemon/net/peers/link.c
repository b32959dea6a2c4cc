#include "support/log.h"
#include "base/os/place.h"
#include "net/peers/peers.h"

#include <grpc/support/alloc.h>
#include <stdio.h>
#include <string.h>

/*
 * A stream that this replica opens to a peer, on a channel (so a connection) of its own.
 *
 *   DOWN --dial--> CALLING --(their hello)--> UP
 *     ^               |                       |
 *     +--- failed ----+------- broken --------+
 *
 * Each attempt is one call on a new channel to one address in digits. It fails as soon as the
 * channel does, so that the reason is known, and the next one begins without gRPC's back-off. An
 * attempt whose packets were dropped is given up soon, since the system would wait ever longer
 * before it sends others; but not before an answer can be there, and how far apart the replicas
 * may be is told by the lease. Pings find a peer that stopped without closing its connections.
 *
 * A TLS handshake takes CPU time on both event loops, even if the attempt is then abandoned. Where
 * CPU time is scarce, retries alone could make every later attempt time out. An attempt that times
 * out therefore raises the timeouts of the next one, and the Bulk link waits for the Exchange link.
 */
#define PING_EVERY_MS 1000
#define PING_TIMEOUT_LEAST_NS NS_PER_S
/* On the Bulk link a ping waits behind large messages. That link also ends with the other one. */
#define BULK_PING_EXTRA_MS 15000
/* After a network outage, the handshakes of the Bulk links would delay the election. Meanwhile the
 * Exchange link carries long messages too. */
#define BULK_AFTER_OUTAGE_NS (2 * NS_PER_S)
/* The factor by which an attempt that timed out raises the timeout of the next. */
#define TIMEOUT_GROWTH 4
/* News of another address interrupts an attempt whose timeout has grown beyond this. */
#define LONG_ATTEMPT_NS (2 * NS_PER_S)
/* A failure must last so long to be written to the log: a peer may only be starting anew. That its
 * first stream is broken may be noticed a little later than that the second one is. */
#define NEWS_AFTER_NS NS_PER_S
#define BULK_NEWS_AFTER_NS (10 * NS_PER_S)
/* The time from one round of attempts to the next doubles between these bounds. With TLS, each
 * attempt costs the event loop milliseconds, even if nothing listens. A peer that starts again need
 * not wait for the backoff, because its own call ends it. */
#define REDIAL_NS (200 * NS_PER_MS)
#define REDIAL_MAX_NS NS_PER_S
/* The most frames in one message; the receiver takes the concatenation for one frame. */
#define FRAMES_PER_MESSAGE_MAX 64

/* A peer that is slow to connect is also slow to answer pings. gRPC passes this value to the kernel
 * as TCP_USER_TIMEOUT, which ends an attempt whose packets are dropped. With half of a raised
 * timeout the kernel acts first, so a partition does not keep raising both. */
static int link_ping_timeout_ms(const struct net *n, const struct link *l)
{
	int64_t timeout_ns = time_later(n->peers->timeout_ns, l->timeout_ns / 2);

	return (int)(time_later(timeout_ns, PING_TIMEOUT_LEAST_NS) / NS_PER_MS) +
	       (l->bulk ? BULK_PING_EXTRA_MS : 0);
}

static grpc_channel *link_channel(const struct net *n, struct link *l)
{
	const int backoff_ms = (int)(2 * l->timeout_ns / NS_PER_MS);
	const grpc_arg args[] = {
		net_arg(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1),
		/* These set gRPC's own timeout for connecting, which must not end first: newer
		 * versions would dial again at once. See link_check_timeout(). */
		net_arg(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, backoff_ms),
		net_arg(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, backoff_ms),
		net_arg(GRPC_ARG_KEEPALIVE_TIME_MS, PING_EVERY_MS),
		net_arg(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, link_ping_timeout_ms(n, l)),
		net_arg(COMPAT_ARG_PING_TIMEOUT_MS, link_ping_timeout_ms(n, l)),
		net_arg(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1),
		net_arg(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0),
		net_arg(GRPC_ARG_HTTP2_BDP_PROBE, 0),
		net_arg(GRPC_ARG_ENABLE_CHANNELZ, 0),
		net_arg(GRPC_ARG_ENABLE_PER_MESSAGE_COMPRESSION, 0),
		net_arg(GRPC_ARG_ENABLE_PER_MESSAGE_DECOMPRESSION, 0),
		net_arg(COMPAT_ARG_DEADLINE_CHECKS, 0),
		net_arg(GRPC_ARG_MAX_RECEIVE_MESSAGE_LENGTH, 65536), /* hellos only */
		net_arg(GRPC_ARG_ENABLE_RETRIES, 0),
		/* Proxies that the environment names are not meant for replicas. */
		net_arg(GRPC_ARG_ENABLE_HTTP_PROXY, 0),
		net_arg(GRPC_ARG_SERVICE_CONFIG_DISABLE_RESOLUTION, 1),
		/* The peer's name, whatever the address that is dialled. */
		{.type = GRPC_ARG_STRING,
		 .key = (char *)(uintptr_t)GRPC_ARG_DEFAULT_AUTHORITY,
		 .value.string = l->peer->address},
	};
	const grpc_channel_args list = {
		.num_args = sizeof(args) / sizeof(args[0]),
		.args = (grpc_arg *)(uintptr_t)args,
	};
	grpc_channel_credentials *credentials = peer_tls_channel(n->peers->tls, l->peer->replica,
								 l->peer->resolver.address.host,
								 &l->dial);
	char target[RESOLVER_TARGET_BYTES];
	grpc_channel *channel;

	resolver_target(&l->place, target);
	channel = grpc_channel_create(target, credentials, &list);
	grpc_channel_credentials_release(credentials);
	return channel;
}

/* ---- sending -------------------------------------------------------------------------------- */

/* Takes a frame from the queue, and those behind it that may be put together with it. Bulk frames
 * are large already and go one by one. */
static uint32_t link_gather(struct link *l, grpc_slice slices[FRAMES_PER_MESSAGE_MAX])
{
	struct joined_frame joined = {0};
	uint32_t count = 0;
	bool joins = !l->bulk && l->queue.count > 1 &&
		     joined_frame_add(&joined, slice_queue_peek(&l->queue));

	do {
		slices[count++] = slice_queue_pop(&l->queue);
	} while (joins && l->queue.count > 0 && count < FRAMES_PER_MESSAGE_MAX &&
		 joined_frame_add(&joined, slice_queue_peek(&l->queue)));
	return count;
}

/* Sends what has gathered while the last message was under way. */
static void link_flush(struct net *n, struct link *l)
{
	grpc_slice slices[FRAMES_PER_MESSAGE_MAX];
	grpc_op op = {.op = GRPC_OP_SEND_MESSAGE};
	grpc_byte_buffer *message;
	uint32_t count;

	if (l->state != LINK_UP || l->sending || l->queue.count == 0)
		return;
	count = link_gather(l, slices);
	message = grpc_raw_byte_buffer_create(slices, count);
	n->counters.peer_bytes_sent += grpc_byte_buffer_length(message);
	op.data.send_message.send_message = message;
	l->sending = true;
	l->batches++;
	net_batch(n, l->call, &op, 1, &l->sent);
	grpc_byte_buffer_destroy(message);
	for (uint32_t i = 0; i < count; i++)
		grpc_slice_unref(slices[i]);
}

bool net_peer_send(struct net *n, struct replica_id to, struct bytes frame, bool bulk)
{
	struct peer *p = peer_find(n, to);
	struct link *l = p != NULL ? &p->links[bulk] : NULL;

	if (l == NULL || l->state != LINK_UP || frame.size == 0 ||
	    frame.size > CODEC_FRAME_MAX_BYTES ||
	    l->queue.bytes + frame.size > NET_PEER_QUEUE_MAX_BYTES) {
		n->counters.peer_frames_dropped++;
		return false;
	}
	slice_queue_push(&l->queue,
			 grpc_slice_from_copied_buffer((const char *)frame.data, frame.size));
	n->counters.peer_frames_sent++;
	link_flush(n, l);
	return true;
}

bool link_is_over(const struct link *l)
{
	return l->call == NULL && l->batches == 0;
}

bool link_all_sent(const struct net *n)
{
	for (uint32_t i = 0; i < n->peers->count; i++)
		for (int bulk = 0; bulk < 2; bulk++) {
			const struct link *l = &n->peers->all[i].links[bulk];

			if (l->state == LINK_UP && (l->sending || l->queue.count > 0))
				return false;
		}
	return true;
}

/* ---- life ----------------------------------------------------------------------------------- */

static void link_retry_at(struct net *n, struct link *l, int64_t at_ns)
{
	l->retry_ns = time_later(at_ns, l->not_before_ns);
	n->peers->links_due_ns = time_earlier(n->peers->links_due_ns, at_ns);
}

static void link_forget_call(struct link *l)
{
	grpc_metadata_array_destroy(&l->initial);
	grpc_metadata_array_destroy(&l->trailing);
	grpc_slice_unref(l->status_text);
	l->status_text = grpc_empty_slice();
	grpc_call_unref(l->call);
	grpc_channel_destroy(l->channel);
	peer_dial_unref(l->dial);
	l->dial = NULL;
	l->call = NULL;
	l->channel = NULL;
}

/* Plans the next attempt after the last batch of a broken call: at once where another address of
 * the peer is still to be tried, else after a backoff. */
static void link_settle(struct net *n, struct link *l)
{
	if (l->batches > 0 || l->state != LINK_DOWN || l->call == NULL)
		return;
	link_forget_call(l);
	if (n->closing || l->peer->left)
		return;
	if (l->untried > 0 || l->round_ns == 0) {
		link_retry_at(n, l, 0);
		return;
	}
	link_retry_at(n, l, l->round_ns + l->backoff_ns);
	l->backoff_ns = time_earlier(2 * l->backoff_ns, REDIAL_MAX_NS);
}

static void link_read(struct net *n, struct link *l, bool first)
{
	grpc_op ops[2] = {0};
	size_t count = 0;

	if (first) {
		ops[count].op = GRPC_OP_RECV_INITIAL_METADATA;
		ops[count++].data.recv_initial_metadata.recv_initial_metadata = &l->initial;
	}
	ops[count].op = GRPC_OP_RECV_MESSAGE;
	ops[count++].data.recv_message.recv_message = &l->incoming;
	l->batches++;
	net_batch(n, l->call, ops, count, &l->received);
}

/* Lets the Bulk link dial, if it has waited for this Exchange link. */
static void link_resume_bulk(struct net *n, const struct link *l)
{
	struct link *bulk = &l->peer->links[1];

	if (bulk->call != NULL || l->peer->left)
		return;
	bulk->timeout_ns = time_later(bulk->timeout_ns, l->timeout_ns);
	link_retry_at(n, bulk, 0);
}

/* Takes the first answer, which must be the hello of the replica that was meant. */
static void link_greeted(struct net *n, struct link *l, struct bytes frame)
{
	const char *trouble = "the first answer is no hello";
	struct codec_frame f = {0};

	if (codec_decode_frame(frame, &n->arena, &f) == ERROR_OK && f.has_hello) {
		trouble = hello_trouble(n, &f.hello);
		if (trouble == NULL && !replica_equal(f.hello.replica, l->peer->replica))
			trouble = "another replica answers at this address";
		if (trouble == NULL)
			l->peer->format = f.hello.format;
		l->reads_short_seen = f.hello.reads_short_seen;
	}
	codec_frame_release(&f);
	if (trouble != NULL) {
		l->refusal = trouble;
		(void)grpc_call_cancel(l->call, NULL);
		return;
	}
	l->state = LINK_UP;
	l->backoff_ns = REDIAL_NS;
	if (!l->bulk && peer_tls_is_on(n->peers->tls) && l->timeout_ns > n->peers->timeout_ns)
		l->peer->links[1].not_before_ns = clock_now_ns() + BULK_AFTER_OUTAGE_NS;
	/* A distant peer will take as long the next time. */
	l->timeout_ns = time_earlier(2 * (clock_now_ns() - l->dialled_ns), l->timeout_ns);
	if (l->timeout_ns < n->peers->timeout_ns)
		l->timeout_ns = n->peers->timeout_ns;
	peer_trouble_end(&l->trouble);
	if (!l->bulk) {
		peer_reached(l->peer);
		link_resume_bulk(n, l);
		log_info("net: connected to replica %u at %s", l->peer->replica.n,
			 l->peer->address);
		net_emit(n, NET_PEER_CONNECTED)->replica = l->peer->replica;
	}
	/* Since the handshake the authorities may have changed. */
	link_verify(n, l);
}

static void link_received(struct net *n, struct op *op, bool ok)
{
	struct link *l = CONTAINER_OF(op, struct link, received);
	grpc_byte_buffer *incoming = l->incoming;

	l->batches--;
	l->incoming = NULL;
	/* NULL: the call is over, and its status is about to say why. Later frames mean nothing. */
	if (incoming != NULL) {
		struct bytes frame = net_borrow(n, incoming);

		if (l->state == LINK_CALLING)
			link_greeted(n, l, frame);
		link_read(n, l, false);
	}
	link_settle(n, l);
}

static void link_sent(struct net *n, struct op *op, bool ok)
{
	struct link *l = CONTAINER_OF(op, struct link, sent);

	l->batches--;
	l->sending = false;
	link_flush(n, l);
	link_settle(n, l);
}

/* Notes that an attempt failed, for a reason in plain words or gRPC's. */
static void link_failed(struct net *n, struct link *l, const char *why)
{
	const struct resolver *r = &l->peer->resolver;
	int64_t now_ns = clock_now_ns();
	char where[PLACE_TEXT_BYTES] = "";
	const char *of_tls;
	bool in_time;

	if ((!r->is_number || l->peer->strays) && r->found.count > 0)
		place_format(&l->place, where);
	in_time = now_ns - l->dialled_ns < l->timeout_ns;
	if (!in_time && l->refusal == NULL)
		l->timeout_ns = time_earlier(TIMEOUT_GROWTH * l->timeout_ns,
					     peers_timeout_max_ns(n));
	of_tls = peer_dial_trouble(l->dial, in_time && l->refusal == NULL &&
						    l->status == GRPC_STATUS_UNAVAILABLE);
	if (of_tls == NULL && l->dial != NULL && l->status == GRPC_STATUS_UNAVAILABLE)
		of_tls = tls_plain_reason(why);
	peer_trouble_add(&l->trouble, of_tls != NULL ? of_tls : peer_trouble_reason(why, in_time),
			 where);
	if (l->untried > 0)
		return;
	if (r->found.count > 0 && r->found.trouble[0] != '\0')
		peer_trouble_add(&l->trouble, r->found.trouble, "");
	if (!l->bulk && peer_turn(n, l->peer))
		return;
	if (l->peer->retired) {
		peer_trouble_end(&l->trouble);
		return;
	}
	/* Where both links fail, the line of the first one is enough. */
	if (l->bulk && l->peer->links[0].state != LINK_UP)
		peer_trouble_end(&l->trouble);
	else if (peer_trouble_round(&l->trouble, now_ns))
		log_warning("net: cannot reach replica %u at %s: %s; trying again",
			    l->peer->replica.n, l->peer->address, l->trouble.written);
}

static void link_ended(struct net *n, struct op *op, bool ok)
{
	struct link *l = CONTAINER_OF(op, struct link, ended);
	bool was_up = l->state == LINK_UP;
	char *text = grpc_slice_to_c_string(l->status_text);

	l->batches--;
	l->state = LINK_DOWN;
	slice_queue_release(&l->queue);
	if (was_up) {
		/* Dials the peer again at once, at the same address. */
		l->round_ns = 0;
		l->untried = 0;
		l->next_place--;
	} else if (!n->closing && !l->peer->left) {
		link_failed(n, l,
			    l->refusal != NULL ? l->refusal
			    : l->timed_out     ? "no answer"
					       : text);
	}
	if (was_up && !l->bulk) {
		if (!n->closing)
			log_info("net: lost replica %u at %s: %s", l->peer->replica.n,
				 l->peer->address, text);
		if (l->peer->links[1].state == LINK_UP)
			link_cancel(&l->peer->links[1]);
		peer_lost(n, l->peer);
		net_emit(n, NET_PEER_LOST)->replica = l->peer->replica;
	}
	gpr_free(text);
	link_settle(n, l);
}

static void link_call(struct net *n, struct link *l)
{
	struct codec_hello hello = n->peers->self;
	grpc_op ops[2] = {0};
	grpc_op status = {.op = GRPC_OP_RECV_STATUS_ON_CLIENT};
	grpc_byte_buffer *message;
	grpc_slice slice;

	hello.to = l->peer->replica;
	buffer_clear(&n->scratch);
	CHECK(codec_frame_hello(&n->scratch, &hello) == ERROR_OK);
	slice = net_scratch_slice(n);
	message = grpc_raw_byte_buffer_create(&slice, 1);
	grpc_slice_unref(slice);

	l->state = LINK_CALLING;
	l->channel = link_channel(n, l);
	l->call = grpc_channel_create_call(l->channel, NULL, GRPC_PROPAGATE_DEFAULTS, n->queue,
					   grpc_slice_from_static_string(
						   l->bulk ? "/chubby.internal.Peer/Bulk"
							   : "/chubby.internal.Peer/Exchange"),
					   NULL, gpr_inf_future(GPR_CLOCK_REALTIME), NULL);
	grpc_metadata_array_init(&l->initial);
	grpc_metadata_array_init(&l->trailing);
	status.data.recv_status_on_client.trailing_metadata = &l->trailing;
	status.data.recv_status_on_client.status = &l->status;
	status.data.recv_status_on_client.status_details = &l->status_text;
	l->batches += 2;
	net_batch(n, l->call, &status, 1, &l->ended);
	ops[0].op = GRPC_OP_SEND_INITIAL_METADATA;
	ops[1].op = GRPC_OP_SEND_MESSAGE;
	ops[1].data.send_message.send_message = message;
	l->sending = true;
	net_batch(n, l->call, ops, 2, &l->sent);
	grpc_byte_buffer_destroy(message);
	link_read(n, l, true);
}

/* Dials the peer's next address, as soon as one is known. */
static void link_dial(struct net *n, struct link *l, int64_t now_ns)
{
	struct resolver *r = &l->peer->resolver;
	int64_t again_ns;

	l->naming = !resolver_find(n, r, now_ns, &again_ns);
	if (l->naming) {
		link_retry_at(n, l, again_ns);
		return;
	}
	if (l->untried == 0 || l->untried > r->found.count) {
		l->untried = r->found.count;
		l->round_ns = now_ns;
	}
	l->retry_ns = TIME_NEVER;
	l->dialled_ns = now_ns;
	l->refusal = NULL;
	if (r->found.count == 0) {
		link_failed(n, l, r->found.trouble);
		link_retry_at(n, l, now_ns + REDIAL_NS);
		return;
	}
	l->untried--;
	l->place = r->found.places[l->next_place++ % r->found.count];
	l->timed_out = false;
	l->connect_by_ns = now_ns + l->timeout_ns;
	link_call(n, l);
}

/* Gives up an attempt whose connection, including the greeting of HTTP/2, is late. */
static void link_check_timeout(struct net *n, struct link *l, int64_t now_ns)
{
	if (l->state != LINK_CALLING)
		return;
	if (now_ns >= l->connect_by_ns) {
		l->connect_by_ns = TIME_NEVER;
		l->timed_out = grpc_channel_check_connectivity_state(l->channel, 0) !=
			       GRPC_CHANNEL_READY;
		if (l->timed_out)
			link_cancel(l);
	}
	n->peers->links_due_ns = time_earlier(n->peers->links_due_ns, l->connect_by_ns);
}

void link_named(struct net *n)
{
	for (uint32_t i = 0; i < n->peers->count; i++)
		for (int bulk = 0; bulk < 2; bulk++) {
			struct link *l = &n->peers->all[i].links[bulk];

			if (l->naming)
				link_retry_at(n, l, 0);
		}
}

void link_wake(struct net *n, struct peer *p)
{
	for (int bulk = 0; bulk < 2; bulk++) {
		struct link *l = &p->links[bulk];

		l->backoff_ns = REDIAL_NS;
		/* The shortest backoff still applies. Otherwise two replicas that reject each
		 * other's answers would wake each other in a busy loop. */
		if (l->call == NULL)
			link_retry_at(n, l, time_earlier(l->retry_ns, l->round_ns + REDIAL_NS));
	}
}

void link_reset_timeouts(struct net *n, struct peer *p)
{
	for (int bulk = 0; bulk < 2; bulk++) {
		struct link *l = &p->links[bulk];

		if (l->timeout_ns <= time_later(n->peers->timeout_ns, LONG_ATTEMPT_NS))
			continue;
		l->timeout_ns = n->peers->timeout_ns;
		if (l->state == LINK_CALLING) {
			l->refusal = "no answer";
			link_cancel(l);
		}
	}
}

/* Whether the peer is a former member: it is answered, but not looked for. */
static bool link_rests(const struct link *l)
{
	const struct peer *p = l->peer;

	return p->retired && p->inbound[0] == NULL && p->inbound[1] == NULL;
}

/* Whether this is a Bulk link that would compete with a slow handshake of the Exchange link. */
static bool link_yields(const struct net *n, const struct link *l)
{
	const struct link *exchange = &l->peer->links[0];

	return l->bulk && exchange->state != LINK_UP && exchange->timeout_ns > n->peers->timeout_ns;
}

int64_t link_tick(struct net *n, int64_t now_ns)
{
	if (now_ns < n->peers->links_due_ns)
		return n->peers->links_due_ns;
	n->peers->links_due_ns = TIME_NEVER;
	if (n->closing)
		return TIME_NEVER;
	for (uint32_t i = 0; i < n->peers->count; i++)
		for (int bulk = 0; bulk < 2; bulk++) {
			struct link *l = &n->peers->all[i].links[bulk];

			if (l->retry_ns <= now_ns && (link_rests(l) || link_yields(n, l)))
				l->retry_ns = TIME_NEVER;
			else if (l->retry_ns <= now_ns)
				link_dial(n, l, now_ns);
			else
				n->peers->links_due_ns = time_earlier(n->peers->links_due_ns,
								      l->retry_ns);
			link_check_timeout(n, l, now_ns);
		}
	return n->peers->links_due_ns;
}

void peer_link_open(struct net *n, struct peer *p, bool bulk)
{
	struct link *l = &p->links[bulk];

	*l = (struct link){
		.peer = p,
		.bulk = bulk,
		.sent.done = link_sent,
		.received.done = link_received,
		.ended.done = link_ended,
		.status_text = grpc_empty_slice(),
		.backoff_ns = REDIAL_NS,
		.timeout_ns = n->peers->timeout_ns,
	};
	peer_trouble_init(&l->trouble, bulk ? BULK_NEWS_AFTER_NS : NEWS_AFTER_NS);
	link_retry_at(n, l, 0);
}

void link_cancel(struct link *l)
{
	if (l->call != NULL)
		(void)grpc_call_cancel(l->call, NULL);
}

void link_verify(struct net *n, struct link *l)
{
	char *refusal;

	if (l->state != LINK_UP)
		return;
	refusal = peer_tls_verify(n->peers->tls, l->call, l->peer->replica,
				  l->peer->resolver.address.host, true, TLS_ANY_TIME);
	if (refusal == NULL)
		return;
	/* The peer may have another certificate by now. If not, the next attempt logs that. */
	if (!l->bulk)
		log_info("net: hung up on replica %u at %s: %s", l->peer->replica.n,
			 l->peer->address, refusal);
	free(refusal);
	link_cancel(l);
}

void link_release(struct link *l)
{
	CHECK(l->call == NULL);
	slice_queue_release(&l->queue);
}
