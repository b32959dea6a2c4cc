#include "net/queue/queue.h"

#include "support/log.h"
#include "net/clients/clients.h"
#include "net/accept/connections.h"
#include "net/compat/compat.h"
#include "net/peers/peers.h"
#include "net/server.h"

#include <grpc/support/time.h>
#include <signal.h>

/* How long net_close() waits for gRPC to give everything back. */
#define CLOSE_TIMEOUT_NS (10 * NS_PER_S)
/* So many completions may bring no event before net_next() returns: what is refused or answered
 * here must not keep the replica from its timers. Those of one turn's calls are fewer. */
#define WITHOUT_EVENT_MAX (4 * NET_TURN_BUDGET)
#define ARENA_MAX_BYTES ((size_t)8 << 20)
/* An answer may exceed what a request may hold by its frame. */
#define SCRATCH_MAX_BYTES ((size_t)8 << 20)

/* ---- the queue ------------------------------------------------------------------------------ */

/* gRPC has clocks of its own: only the distance is carried over. */
static gpr_timespec instant(int64_t until_ns, int64_t now_ns)
{
	if (until_ns == TIME_NEVER)
		return gpr_inf_future(GPR_CLOCK_MONOTONIC);
	if (until_ns <= now_ns)
		return gpr_time_0(GPR_CLOCK_MONOTONIC);
	return gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
			    gpr_time_from_nanos(clock_step_ns(until_ns, now_ns), GPR_TIMESPAN));
}

static void release_borrowed(struct net *n)
{
	if (n->borrowed != NULL) {
		grpc_byte_buffer_destroy(n->borrowed);
		grpc_slice_unref(n->borrowed_flat);
		n->borrowed_flat = grpc_empty_slice();
		n->borrowed = NULL;
	}
	arena_release(&n->arena);
}

/* Takes one completion and lets its owner handle it; false: there was none in time. */
static bool take_completion(struct net *n, int64_t until_ns, int64_t now_ns)
{
	grpc_event e;
	struct op *op;

	release_borrowed(n);
	server_expect_event(n, until_ns);
	e = grpc_completion_queue_next(n->queue, instant(until_ns, now_ns), NULL);
	if (e.type != GRPC_OP_COMPLETE)
		return false;
	if (until_ns > now_ns)
		server_expect_event(n, clock_now_ns()); /* it was woken */
	op = e.tag;
	if (!posts_own(n->posts, op))
		n->outstanding--;
	op->done(n, op, e.success != 0);
	return true;
}

/* True once nothing of a client is under way and the peers have what they were sent. */
static bool all_is_answered(const struct net *n)
{
	return unary_all_answered(n) && streams_all_ended(n) && link_all_sent(n);
}

/* Does what is due apart from completions. Returns when something will be. */
static int64_t tick(struct net *n, int64_t now_ns)
{
	int64_t due_ns = unary_watch(n, now_ns);

	due_ns = time_earlier(due_ns, link_tick(n, now_ns));
	due_ns = time_earlier(due_ns, server_watch(n, now_ns));
	if (!n->draining || n->drain.over)
		return due_ns;
	if (!n->drain.begun)
		stream_drain(n);
	n->drain.begun = true;
	if (all_is_answered(n) || now_ns >= n->drain.end_ns) {
		n->drain.over = true;
		net_emit(n, NET_DRAINED);
	}
	return time_earlier(due_ns, n->drain.end_ns);
}

/* Whether something waits that only net_turn() does. */
static bool turn_is_due(const struct net *n)
{
	return streams_need_turn(n) || inbound_needs_turn(n) || methods_need_turn(n);
}

void net_next(struct net *n, int64_t deadline_ns, struct net_event *ret_event)
{
	uint32_t without_event = 0;

	release_borrowed(n);
	n->event = (struct net_event){0};
	while (n->event.kind == 0) {
		int64_t now_ns, due_ns;

		if (posts_emit(n) || lanes_emit_over(n))
			break;
		if (lanes_part_is_next(n)) {
			release_borrowed(n);
			lanes_unfold(n);
			continue;
		}
		now_ns = n->waiting_ns = clock_now_ns();
		due_ns = tick(n, now_ns);
		if (n->event.kind != 0)
			break;
		if (turn_is_due(n))
			deadline_ns = now_ns;
		due_ns = lanes_have_parts(n) ? now_ns : time_earlier(due_ns, deadline_ns);
		if (take_completion(n, due_ns, now_ns)) {
			if (++without_event >= WITHOUT_EVENT_MAX && n->event.kind == 0 &&
			    deadline_ns <= now_ns)
				net_emit(n, NET_TIMEOUT);
			continue;
		}
		if (lanes_have_parts(n))
			lanes_go_on(n);
		else if (deadline_ns <= now_ns || clock_now_ns() >= deadline_ns)
			net_emit(n, NET_TIMEOUT);
	}
	*ret_event = n->event;
}

void net_turn(struct net *n)
{
	n->budget = NET_TURN_BUDGET;
	lanes_flush(n);
	inbound_turn(n);
	methods_turn(n);
	stream_turn(n);
}

void net_reply(struct net *n, struct net_call call, const struct reply *r)
{
	struct call *c = call.n != 0 ? id_table_find(&n->calls, call.n) : NULL;

	if (c == NULL)
		return;
	CHECK(r->error != ERROR_OK || r->kind == c->kind);
	if (c->on_stream)
		envelope_reply(n, c, r);
	else
		unary_reply(n, c, r);
}

void net_counters(const struct net *n, struct net_counters *ret_counters)
{
	*ret_counters = n->counters;
	ret_counters->calls_open = n->calls.used;
	ret_counters->streams_open = lanes_open(n);
	server_count_tls(n, ret_counters);
	descriptors_count(n->descriptors, ret_counters);
}

/* ---- opening and closing -------------------------------------------------------------------- */

/* The replica's thread takes them over when it wakes up. */
static void certificates_changed(void *context)
{
	net_wake(context);
}

static struct net *net_alloc(const struct net_config *config)
{
	struct net *n = mem_zalloc(sizeof(*n));

	n->budget = NET_TURN_BUDGET;
	n->borrowed_flat = grpc_empty_slice();
	arena_init(&n->arena, ARENA_MAX_BYTES);
	buffer_init(&n->scratch, SCRATCH_MAX_BYTES);
	/* gRPC's threads may still end a connection when the program ends. */
	tls_keep_until_exit();
	compat_configure(refused_handshakes_log);
	peer_tls_obey_system();
	grpc_init();
	n->queue = grpc_completion_queue_create_for_next(NULL);
	n->posts = posts_new(n, peers_woken);
	n->unary = unary_calls_new();
	n->streams = streams_new();
	n->probes = probes_new();
	n->principals = principals_new(clock_wall_unix_ms() / 1000);
	n->peers = peers_new(config);
	return n;
}

enum error net_open(const struct net_config *config, struct net **ret_net, char **ret_trouble)
{
	enum error e = peers_check(config, ret_trouble);
	sigset_t all, before;
	struct net *n;

	if (e != ERROR_OK)
		return e;
	/* gRPC's threads inherit the mask: signals stay with the program's own. A blocked SIGSEGV
	 * would kill without running the handler of fatal_signal_report_no_memory(). */
	sigfillset(&all);
	sigdelset(&all, SIGSEGV);
	CHECK(pthread_sigmask(SIG_SETMASK, &all, &before) == 0);
	n = net_alloc(config);
	e = tls_ports_open(config->tls, config->tls_peer, &n->tls, ret_trouble);
	if (e == ERROR_OK) {
		n->peers->tls = peer_tls_new(n->tls);
		e = server_open(n, config, ret_trouble);
	}
	if (e == ERROR_OK) {
		server_start(n);
		tls_ports_watch(n->tls, certificates_changed, n);
		peers_add(n, config);
	}
	CHECK(pthread_sigmask(SIG_SETMASK, &before, NULL) == 0);
	if (e != ERROR_OK) {
		net_close(n);
		return e;
	}
	*ret_net = n;
	return ERROR_OK;
}

void net_shutdown_begin(struct net *n, int64_t grace_ns)
{
	if (n->draining)
		return;
	n->draining = true;
	n->drain.end_ns = clock_now_ns() + grace_ns;
	server_stop(n, n->client_server);
	probes_drain(n);
}

/* Cuts everything off and takes the completions that this brings. */
static bool abort_all(struct net *n)
{
	int64_t end_ns = clock_now_ns() + CLOSE_TIMEOUT_NS;

	n->closing = true;
	if (n->tls != NULL)
		tls_ports_unwatch(n->tls);
	server_stop(n, n->client_server);
	server_stop(n, n->peer_server);
	server_cancel_calls(n);
	peers_cancel(n);
	while (posts_drop(n) || n->outstanding > 0) {
		int64_t now_ns = clock_now_ns();

		unary_abandon(n);
		n->event = (struct net_event){0};
		if (!take_completion(n, end_ns, now_ns) && now_ns >= end_ns)
			return false;
	}
	unary_abandon(n);
	release_borrowed(n);
	return true;
}

static void net_free(struct net *n)
{
	peers_release_links(n);
	server_free(n);
	posts_free(n->posts);
	grpc_completion_queue_shutdown(n->queue);
	while (grpc_completion_queue_next(n->queue, gpr_inf_future(GPR_CLOCK_MONOTONIC), NULL)
		       .type != GRPC_QUEUE_SHUTDOWN)
		;
	grpc_completion_queue_destroy(n->queue);
	unary_calls_free(n->unary);
	streams_free(n->streams);
	free(n->probes);
	connections_free(n->connections);
	descriptors_free(n->descriptors);
	id_table_release(&n->calls);
	arena_release(&n->arena);
	buffer_release(&n->scratch);
	peers_free(n->peers);
	tls_ports_free(n->tls);
	principals_free(n->principals);
	free(n);
	grpc_shutdown();
}

void net_close(struct net *n)
{
	if (n == NULL)
		return;
	if (!abort_all(n)) {
		/* The process is about to end: a leak is better than waiting for ever. */
		log_error("net: gRPC holds on to %llu operations; left as they are",
			  (unsigned long long)n->outstanding);
		return;
	}
	net_free(n);
}
