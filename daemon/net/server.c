#include "net/server.h"

#include "net/clients/clients.h"
#include "net/accept/connections.h"
#include "net/compat/compat.h"
#include "net/queue/payload.h"
#include "net/peers/peers.h"
#include "wire/lanes.h"

#include <stdio.h>

/* The size of any hello or frame with its envelope is less. */
#define PEER_RECEIVE_MAX_BYTES ((int)CODEC_FRAME_MAX_BYTES + 65536)
#define METADATA_MAX_BYTES 8192
/* Time for what gRPC does before a client's first call. The TLS handshake has its own timeout: see
 * tls.h. */
#define GREETING_TIMEOUT_MS 5000
#define CLIENT_PING_TIMEOUT_MS 10000
#define CLIENT_STREAMS_PER_CONNECTION 4096
#define PENDING_CALLS_MAX (1 << 18)
#define PEER_STREAMS_PER_CONNECTION 8
/* Calls waiting at gRPC for each way in, so that a burst finds them ready. */
#define ARMED_UNARY 64
#define ARMED_STREAM 32
#define ARMED_PEER 4

/* A method that the peers' server does not have. */
struct stray {
	struct op arrived, answered;
	grpc_call *call;
	grpc_call_details details;
	grpc_metadata_array metadata;
	int cancelled;
};

static void stray_free(struct stray *s)
{
	grpc_call_details_destroy(&s->details);
	grpc_metadata_array_destroy(&s->metadata);
	if (s->call != NULL)
		grpc_call_unref(s->call);
	free(s);
}

static void stray_answered(struct net *n, struct op *op, bool ok)
{
	stray_free(CONTAINER_OF(op, struct stray, answered));
}

static void stray_arm(struct net *n);

static void stray_arrived(struct net *n, struct op *op, bool ok)
{
	struct stray *s = CONTAINER_OF(op, struct stray, arrived);
	const struct reply r = reply_refusing(ERROR_UNIMPLEMENTED, NULL);
	struct refusal refusal;
	grpc_op ops[3] = {0};

	if (!ok) {
		stray_free(s);
		return;
	}
	if (!n->closing)
		stray_arm(n);
	n->counters.malformed++;
	refusal_init(n, &r, &refusal);
	ops[0].op = GRPC_OP_SEND_INITIAL_METADATA;
	refusal_op(&refusal, &ops[1]);
	ops[2].op = GRPC_OP_RECV_CLOSE_ON_SERVER;
	ops[2].data.recv_close_on_server.cancelled = &s->cancelled;
	net_batch(n, s->call, ops, 3, &s->answered);
	refusal_release(&refusal);
}

static void stray_arm(struct net *n)
{
	struct stray *s = mem_zalloc(sizeof(*s));

	s->arrived.done = stray_arrived;
	s->answered.done = stray_answered;
	grpc_call_details_init(&s->details);
	grpc_metadata_array_init(&s->metadata);
	CHECK(grpc_server_request_call(n->peer_server->grpc, &s->call, &s->details, &s->metadata,
				       n->queue, n->queue, &s->arrived) == GRPC_CALL_OK);
	n->outstanding++;
}

static grpc_server *server_create(struct net *n, const grpc_arg *args, size_t count)
{
	const grpc_channel_args list = {.num_args = count, .args = (grpc_arg *)(uintptr_t)args};
	grpc_server *server = grpc_server_create(&list, NULL);

	grpc_server_register_completion_queue(server, n->queue, NULL);
	return server;
}

static grpc_server *server_create_clients(struct net *n)
{
	const grpc_arg args[] = {
		/* Two daemons on one port must be an error, not a coin toss. */
		net_arg(GRPC_ARG_ALLOW_REUSEPORT, 0),
		net_arg(GRPC_ARG_MAX_CONCURRENT_STREAMS, CLIENT_STREAMS_PER_CONNECTION),
		net_arg(GRPC_ARG_MAX_RECEIVE_MESSAGE_LENGTH, (int)WIRE_LANES_MAX_BYTES),
		net_arg(GRPC_ARG_MAX_METADATA_SIZE, METADATA_MAX_BYTES),
		net_arg(COMPAT_ARG_ABSOLUTE_MAX_METADATA_SIZE, METADATA_MAX_BYTES),
		/* Newer versions cancel calls once a thousand are waiting for the replica's thread.
		 * That happens in a failover, and includes KeepAlives. */
		net_arg(COMPAT_ARG_MAX_PENDING_REQUESTS, PENDING_CALLS_MAX),
		net_arg(COMPAT_ARG_MAX_PENDING_REQUESTS_HARD_LIMIT, PENDING_CALLS_MAX),
		net_arg(GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS, GREETING_TIMEOUT_MS),
		/* Bandwidth probes double the cost of a small message. */
		net_arg(GRPC_ARG_HTTP2_BDP_PROBE, 0),
		/* Unused things cost memory for each connection: statistics, compression, which is
		 * refused, and deadlines, which clients keep themselves. */
		net_arg(GRPC_ARG_ENABLE_CHANNELZ, 0),
		net_arg(GRPC_ARG_ENABLE_PER_MESSAGE_COMPRESSION, 0),
		net_arg(GRPC_ARG_ENABLE_PER_MESSAGE_DECOMPRESSION, 0),
		net_arg(COMPAT_ARG_DEADLINE_CHECKS, 0),
		net_arg(GRPC_ARG_HTTP2_STREAM_LOOKAHEAD_BYTES, 256 * 1024),
		/* A megabyte that unpacks to a gigabyte is no request: compression is refused. */
		net_arg(GRPC_COMPRESSION_CHANNEL_ENABLED_ALGORITHMS_BITSET,
			1 << GRPC_COMPRESS_NONE),
		/* Pings find clients that vanished; clients may ping too, to find a stopped
		 * replica. */
		net_arg(GRPC_ARG_KEEPALIVE_TIME_MS, 60000),
		net_arg(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, CLIENT_PING_TIMEOUT_MS),
		net_arg(COMPAT_ARG_PING_TIMEOUT_MS, CLIENT_PING_TIMEOUT_MS),
		net_arg(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1),
		net_arg(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0),
		net_arg(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, 300),
	};

	return server_create(n, args, sizeof(args) / sizeof(args[0]));
}

static grpc_server *server_create_peers(struct net *n)
{
	/* The dialling replica adapts its timeouts to the load. This side must wait as long. */
	const int timeout_ms = (int)(peers_timeout_max_ns(n) / NS_PER_MS);
	const grpc_arg args[] = {
		net_arg(GRPC_ARG_ALLOW_REUSEPORT, 0),
		net_arg(GRPC_ARG_MAX_CONCURRENT_STREAMS, PEER_STREAMS_PER_CONNECTION),
		net_arg(GRPC_ARG_MAX_RECEIVE_MESSAGE_LENGTH, PEER_RECEIVE_MAX_BYTES),
		net_arg(GRPC_ARG_MAX_METADATA_SIZE, METADATA_MAX_BYTES),
		net_arg(COMPAT_ARG_ABSOLUTE_MAX_METADATA_SIZE, METADATA_MAX_BYTES),
		net_arg(GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS, timeout_ms),
		net_arg(GRPC_ARG_HTTP2_BDP_PROBE, 0),
		net_arg(GRPC_ARG_ENABLE_CHANNELZ, 0),
		net_arg(GRPC_ARG_ENABLE_PER_MESSAGE_COMPRESSION, 0),
		net_arg(GRPC_ARG_ENABLE_PER_MESSAGE_DECOMPRESSION, 0),
		net_arg(COMPAT_ARG_DEADLINE_CHECKS, 0),
		net_arg(GRPC_ARG_HTTP2_STREAM_LOOKAHEAD_BYTES, 1 << 20),
		net_arg(GRPC_ARG_HTTP2_MAX_FRAME_SIZE, 256 * 1024),
		net_arg(GRPC_COMPRESSION_CHANNEL_ENABLED_ALGORITHMS_BITSET,
			1 << GRPC_COMPRESS_NONE),
		/* Peers ping each second (link.c). */
		net_arg(GRPC_ARG_KEEPALIVE_TIME_MS, 1000),
		net_arg(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, timeout_ms),
		net_arg(COMPAT_ARG_PING_TIMEOUT_MS, timeout_ms),
		net_arg(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1),
		net_arg(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0),
		net_arg(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, 100),
		net_arg(GRPC_ARG_HTTP2_MAX_PING_STRIKES, 0),
	};

	return server_create(n, args, sizeof(args) / sizeof(args[0]));
}

static void server_register(struct net *n)
{
	static const char *const stream_paths[METHOD_USES] = {
		[METHOD_SESSION] = "/chubby.v1.Chubby/Session",
		[METHOD_SESSIONS] = "/chubby.v1.Chubby/Sessions",
	};
	static const char *const peer_paths[2] = {"/chubby.internal.Peer/Exchange",
						  "/chubby.internal.Peer/Bulk"};

	for (enum method_use use = 0; use < METHOD_USES; use++) {
		n->methods->all[use].use = use;
		if (stream_paths[use] != NULL)
			n->methods->all[use].registration = grpc_server_register_method(
				n->client_server->grpc, stream_paths[use], NULL,
				GRPC_SRM_PAYLOAD_NONE, 0);
	}
	for (int bulk = 0; bulk < 2; bulk++)
		n->peers->methods[bulk] = grpc_server_register_method(n->peer_server->grpc,
								      peer_paths[bulk], NULL,
								      GRPC_SRM_PAYLOAD_NONE, 0);
}

/* A client's connection over TLS is open. */
static int client_opened(void *context, struct client_identity *client, int *ret_fd)
{
	struct net *n = context;

	return connections_give_pair(n->connections, n->client_server->grpc, client, ret_fd);
}

static void client_identified(void *context, int connection, struct client_identity *before,
			      struct client_identity *now)
{
	const struct net *n = context;

	connections_identify(n->connections, connection, before, now);
}

static bool client_has_room(void *context, uint32_t pending)
{
	const struct net *n = context;

	return descriptors_have_room(n->descriptors, ACCEPTOR_TLS, pending);
}

static void client_make_room(void *context)
{
	const struct net *n = context;

	descriptors_make_room(n->descriptors);
}

/* Creates the table of client identities. A replica without TLS or a UNIX socket has only anonymous
 * clients, so it starts even if the naming check fails. */
static enum error connections_open(struct net *n, const struct net_config *config,
				   char **ret_trouble)
{
	enum connection_naming naming = NAMING_BY_ADDRESS;
	char *trouble = NULL;
	const enum error e = connection_naming_check(&naming, &trouble);

	if (e != ERROR_OK && (config->tls != NULL || config->listen_unix != NULL)) {
		*ret_trouble = trouble;
		return e;
	}
	free(trouble);
	n->descriptors = descriptors_new(config->tls != NULL ? DESCRIPTORS_RELAYED : 1);
	n->connections = connections_new(naming, n->descriptors);
	return ERROR_OK;
}

enum error server_open(struct net *n, const struct net_config *config, char **ret_trouble)
{
	bool beyond_loopback = config->insecure_plaintext_beyond_loopback;
	bool clients_anywhere = beyond_loopback || config->tls != NULL;
	bool peers_anywhere = beyond_loopback || config->tls_peer != NULL;
	struct tls_callbacks callbacks = {
		n,    client_opened, client_identified, client_has_room, client_make_room,
		NULL, n->principals};
	enum error e = connections_open(n, config, ret_trouble);

	if (e != ERROR_OK)
		return e;
	n->client_server = mem_zalloc(sizeof(*n->client_server));
	callbacks.load = &n->client_server->load;
	n->client_server->has_identities = config->tls != NULL || config->listen_unix != NULL;
	n->peer_server = mem_zalloc(sizeof(*n->peer_server));
	n->methods = mem_zalloc(sizeof(*n->methods));
	n->client_server->grpc = server_create_clients(n);
	n->peer_server->grpc = server_create_peers(n);
	if (config->tls != NULL)
		n->client_server->tls = tls_acceptor_new(n->tls, config->tls_refuse_in_handshake,
							 &callbacks);
	if (config->tls == NULL || config->listen_unix != NULL)
		n->client_server->plain = plain_acceptor_new(n->connections, n->descriptors,
							     callbacks.load);
	e = server_listen(n, n->client_server, "clients", config->listen_client, clients_anywhere,
			  ret_trouble);
	if (e == ERROR_OK)
		e = server_listen(n, n->peer_server, "peers", config->listen_peer, peers_anywhere,
				  ret_trouble);
	if (e == ERROR_OK)
		server_register(n);
	if (e == ERROR_OK && config->tls_peer != NULL)
		refused_handshakes_watch(n->peer_server->port);
	if (e == ERROR_OK && config->listen_unix != NULL)
		e = plain_acceptor_listen_local(n->client_server->plain, config->listen_unix,
						ret_trouble);
	return e;
}

void server_start(struct net *n)
{
	grpc_server_start(n->client_server->grpc);
	n->client_server->started = true;
	if (n->client_server->tls != NULL)
		tls_acceptor_start(n->client_server->tls);
	if (n->client_server->plain != NULL)
		plain_acceptor_start(n->client_server->plain, n->client_server->grpc);
	grpc_server_start(n->peer_server->grpc);
	n->peer_server->started = true;
	for (enum method_use use = 0; use < METHOD_USES; use++)
		for (int k = 0; k < (use == METHOD_UNARY ? ARMED_UNARY : ARMED_STREAM); k++)
			method_arm(n, &n->methods->all[use]);
	for (int k = 0; k < ARMED_PEER; k++) {
		inbound_arm(n, false);
		inbound_arm(n, true);
		stray_arm(n);
	}
}

static void server_stopped(struct net *n, struct op *op, bool ok)
{
	CONTAINER_OF(op, struct server, stopped_op)->stopped = true;
}

void server_stop(struct net *n, struct server *s)
{
	if (s == NULL || s->stopping)
		return;
	s->stopping = true;
	if (s->tls != NULL)
		tls_acceptor_stop(s->tls);
	if (s->plain != NULL)
		plain_acceptor_stop(s->plain);
	s->stopped_op.done = server_stopped;
	n->outstanding++;
	grpc_server_shutdown_and_notify(s->grpc, n->queue, &s->stopped_op);
}

void server_cancel_calls(struct net *n)
{
	if (n->client_server != NULL)
		grpc_server_cancel_all_calls(n->client_server->grpc);
	if (n->peer_server != NULL)
		grpc_server_cancel_all_calls(n->peer_server->grpc);
}

static void free_one(struct server *s)
{
	if (s == NULL)
		return;
	grpc_server_destroy(s->grpc);
	/* After gRPC has closed its ends: its last answers are on their way here. */
	tls_acceptor_free(s->tls);
	plain_acceptor_free(s->plain);
#ifdef GRPC_IS_OLD
	while (s->watch_count > 0)
		listener_watch_release(&s->watches[--s->watch_count]);
#endif
	free(s);
}

void server_free(struct net *n)
{
	free_one(n->client_server);
	free_one(n->peer_server);
	free(n->methods);
}

int net_client_port(const struct net *n)
{
	return n->client_server->port;
}

int net_peer_port(const struct net *n)
{
	return n->peer_server->port;
}

/* ---- how they are --------------------------------------------------------------------------- */

int64_t server_watch(struct net *n, int64_t now_ns)
{
	int64_t due_ns = TIME_NEVER;
#ifdef GRPC_IS_OLD
	struct server *s = n->peer_server;

	if (n->draining || n->closing || n->listener_failed)
		return TIME_NEVER;
	for (uint32_t i = 0; i < s->watch_count; i++) {
		due_ns = time_earlier(due_ns, listener_watch_tick(&s->watches[i], now_ns));
		n->listener_failed = n->listener_failed || s->watches[i].failed;
	}
	if (n->listener_failed)
		net_emit(n, NET_LISTENER_FAILED);
#endif
	return due_ns;
}

void server_expect_event(const struct net *n, int64_t at_ns)
{
	if (n->client_server != NULL)
		atomic_store(&n->client_server->load.due_ns, at_ns);
}

void net_busy_set(struct net *n, bool busy)
{
	atomic_store(&n->client_server->load.is_busy, busy);
}

/* With TLS, the plain acceptor serves only the UNIX socket, which has no queue. */
int64_t net_clients_wait_since(const struct net *n)
{
	const struct server *s = n->client_server;

	return s->tls != NULL ? tls_acceptor_waits_since(s->tls)
			      : plain_acceptor_waits_since(s->plain);
}

void net_sessions_expect(struct net *n, uint64_t sessions)
{
	descriptors_expect(n->descriptors, sessions);
}

char *net_descriptor_notice(struct net *n)
{
	return descriptors_notice(n->descriptors);
}

void server_count_tls(const struct net *n, struct net_counters *counters)
{
	struct tls_counters tls = {0};

	if (n->client_server->tls != NULL)
		tls_acceptor_counters(n->client_server->tls, &tls);
	counters->tls_connections = tls.connections;
	counters->tls_handshakes = tls.handshakes;
	counters->tls_failed_handshakes = tls.failed_handshakes;
	counters->tls_verifications = tls.verifications;
	counters->tls_rejected = tls.rejected;
	counters->tls_slowed = tls.slowed;
	counters->tls_closed = tls.closed;
}

struct principals *net_principals(const struct net *n)
{
	return n->principals;
}
