/* Answers calls for the health of this replica, and for its methods, without asking the replica.
 * Any client may ask, also one that is refused otherwise. */
#include "net/clients/clients.h"

#include "base/table.h"
#include "net/queue/payload.h"

#include <string.h>
#include <utlist.h>

#include "standard/standard.h"

/* The most streams that are open at once. Any client may open some, so an address that has many
 * makes room for others. */
#define PROBE_STREAMS_MAX 1024
/* The most calls of Check whose question has not come yet. When there is another one the oldest is
 * cancelled. With its question such a call is over at once. */
#define PROBES_SILENT_MAX 1024

/*
 * One receive and one send are under way at most. The close is awaited from the beginning: the
 * object is freed when that has come, and all else.
 */
struct probe {
	enum standard_method method;
	grpc_call *call;
	struct op received, sent, closed;
	grpc_byte_buffer *incoming;
	int cancelled;
	uint32_t batches;
	bool silent; /* a Check without its question */
	bool headers_sent, sending, ended, over;
	bool watches; /* `service`, whose last status was `reported` */
	enum standard_service service;
	enum standard_status reported;
	struct probe *prev, *next; /* in n->probes->all */
	struct probe_host *by;     /* NULL: it takes no place */
	struct probe *by_prev, *by_next;
};

/* All streams from one address. */
struct probe_host {
	struct probe *streams; /* oldest first */
	uint32_t count;
	UT_hash_handle hh; /* in n->probes->hosts, by host */
	char host[];
};

struct probes {
	struct probe *all;
	struct probe_host *hosts; /* owned, as long as it has streams */
	uint32_t streams, silent;
	struct standard_health health;
};

struct probes *probes_new(void)
{
	return mem_zalloc(sizeof(struct probes));
}

/* ---- places for streams --------------------------------------------------------------------- */

static void place_leave(struct net *n, struct probe *p)
{
	struct probe_host *by = p->by;

	if (by == NULL)
		return;
	p->by = NULL;
	n->probes->streams--;
	by->count--;
	DL_DELETE2(by->streams, p, by_prev, by_next);
	if (by->count > 0)
		return;
	HASH_DEL(n->probes->hosts, by);
	free(by);
}

/* Ends the oldest stream of the address that has the most, if those are more than `wanted`. False:
 * there is none to end. */
static bool place_free(struct net *n, uint32_t wanted)
{
	struct probe_host *most = n->probes->hosts, *one, *next;
	struct probe *oldest;

	HASH_ITER(hh, n->probes->hosts, one, next) {
		if (one->count > most->count)
			most = one;
	}
	if (most->count <= wanted)
		return false;
	oldest = most->streams;
	place_leave(n, oldest);
	oldest->ended = true;
	(void)grpc_call_cancel_with_status(oldest->call, GRPC_STATUS_RESOURCE_EXHAUSTED,
					   "this stream is closed to make room for others", NULL);
	return true;
}

/* Gives a stream a place. False: there is none. */
static bool place_take(struct net *n, struct probe *p)
{
	int connection;
	struct client_identity *client = client_of_call(n, p->call, &connection);
	struct bytes host = client->host;
	struct probe_host *by;
	bool full;

	HASH_FIND(hh, n->probes->hosts, host.data, host.size, by);
	if (n->probes->streams == PROBE_STREAMS_MAX)
		client_report_limit(n, p->call, HIT_HEALTH_STREAMS, PROBE_STREAMS_MAX);
	full = n->probes->streams == PROBE_STREAMS_MAX &&
	       !place_free(n, by != NULL ? by->count + 1 : 1);
	if (!full && by == NULL) {
		by = mem_zalloc(sizeof(*by) + host.size);
		memcpy(by->host, host.data, host.size);
		HASH_ADD_KEYPTR(hh, n->probes->hosts, by->host, host.size, by);
	}
	client_identity_unref(client);
	if (full)
		return false;
	p->by = by;
	by->count++;
	DL_APPEND2(by->streams, p, by_prev, by_next);
	n->probes->streams++;
	return true;
}

/* ---- calls ---------------------------------------------------------------------------------- */

static void probe_settle(struct net *n, struct probe *p)
{
	if (p->batches > 0 || !p->over)
		return;
	DL_DELETE(n->probes->all, p);
	place_leave(n, p);
	grpc_call_unref(p->call);
	free(p);
}

/* Sends what is in n->scratch; `last`: and the end of the call, with OK. */
static void probe_send(struct net *n, struct probe *p, bool last)
{
	grpc_slice slice = net_scratch_slice(n);
	grpc_byte_buffer *message = grpc_raw_byte_buffer_create(&slice, 1);
	grpc_op ops[3] = {0};
	size_t count = 0;

	if (!p->headers_sent)
		ops[count++].op = GRPC_OP_SEND_INITIAL_METADATA;
	ops[count].op = GRPC_OP_SEND_MESSAGE;
	ops[count++].data.send_message.send_message = message;
	if (last)
		ops[count++].op = GRPC_OP_SEND_STATUS_FROM_SERVER;
	p->headers_sent = p->sending = true;
	p->ended = last;
	p->batches++;
	net_batch(n, p->call, ops, count, &p->sent);
	grpc_byte_buffer_destroy(message);
	grpc_slice_unref(slice);
}

/* Ends a call. ERROR_OK: there is nothing more to send. */
static void probe_end(struct net *n, struct probe *p, enum error e, const char *message)
{
	struct refusal refusal;
	grpc_op ops[2] = {0};
	size_t count = 0;

	if (p->ended)
		return;
	if (!p->headers_sent)
		ops[count++].op = GRPC_OP_SEND_INITIAL_METADATA;
	if (e == ERROR_OK) {
		ops[count++].op = GRPC_OP_SEND_STATUS_FROM_SERVER;
	} else {
		const struct reply r = reply_refusing(e, message);

		refusal_init(n, &r, &refusal);
		refusal_op(&refusal, &ops[count++]);
	}
	p->headers_sent = p->sending = p->ended = true;
	p->batches++;
	net_batch(n, p->call, ops, count, &p->sent);
	if (e != ERROR_OK)
		refusal_release(&refusal);
}

static void probe_read(struct net *n, struct probe *p)
{
	grpc_op op = {.op = GRPC_OP_RECV_MESSAGE};

	op.data.recv_message.recv_message = &p->incoming;
	p->batches++;
	net_batch(n, p->call, &op, 1, &p->received);
}

/* Reports to a watcher what is new. */
static void probe_look(struct net *n, struct probe *p)
{
	enum standard_status now;

	if (!p->watches || p->sending || p->ended)
		return;
	now = standard_status_of(p->service, n->probes->health);
	if (now != p->reported) {
		p->reported = now;
		buffer_clear(&n->scratch);
		standard_encode_status(now, &n->scratch);
		probe_send(n, p, false);
	} else if (n->draining) {
		probe_end(n, p, ERROR_UNAVAILABLE, "this replica is shutting down");
	}
}

static void probe_health(struct net *n, struct probe *p, struct bytes question)
{
	const char *trouble = NULL;
	enum error e = standard_parse_request(question, &n->arena, &p->service, &trouble);

	if (e != ERROR_OK) {
		probe_end(n, p, e, trouble);
	} else if (p->method == STANDARD_WATCH) {
		p->watches = true;
		probe_look(n, p);
	} else if (p->service == STANDARD_UNKNOWN) {
		probe_end(n, p, ERROR_NOT_FOUND,
			  "one can ask for the health of \"\", \"chubby.v1.Chubby\" and "
			  "\"process\"");
	} else {
		buffer_clear(&n->scratch);
		standard_encode_status(standard_status_of(p->service, n->probes->health),
				       &n->scratch);
		probe_send(n, p, true);
	}
}

static void probe_reflect(struct net *n, struct probe *p, struct bytes question)
{
	const char *trouble = NULL;
	enum error e;

	buffer_clear(&n->scratch);
	e = standard_reflect(question, &n->arena, &n->scratch, &trouble);
	if (e == ERROR_OK)
		probe_send(n, p, false);
	else
		probe_end(n, p, e, trouble);
}

static void probe_received(struct net *n, struct op *op, bool ok)
{
	struct probe *p = CONTAINER_OF(op, struct probe, received);
	grpc_byte_buffer *incoming = p->incoming;

	p->batches--;
	p->incoming = NULL;
	n->probes->silent -= p->silent;
	p->silent = false;
	n->counters.requests++;
	if (incoming == NULL && p->method == STANDARD_REFLECT)
		probe_end(n, p, ERROR_OK, NULL);
	else if (incoming == NULL)
		probe_end(n, p, ERROR_MALFORMED, "the call carried no message");
	else if (p->over)
		grpc_byte_buffer_destroy(incoming);
	else if (p->method == STANDARD_REFLECT)
		probe_reflect(n, p, net_borrow(n, incoming));
	else
		probe_health(n, p, net_borrow(n, incoming));
	probe_settle(n, p);
}

static void probe_sent(struct net *n, struct op *op, bool ok)
{
	struct probe *p = CONTAINER_OF(op, struct probe, sent);

	p->batches--;
	p->sending = false;
	/* The next question is read when this one is answered: a client that does not read gets no
	 * further. */
	if (p->method == STANDARD_REFLECT && !p->ended && !p->over)
		probe_read(n, p);
	if (!p->over)
		probe_look(n, p);
	probe_settle(n, p);
}

static void probe_closed(struct net *n, struct op *op, bool ok)
{
	struct probe *p = CONTAINER_OF(op, struct probe, closed);

	p->batches--;
	p->over = p->ended = true;
	probe_settle(n, p);
}

static void probe_await_question(struct net *n, struct probe *p)
{
	struct probe *oldest = n->probes->silent < PROBES_SILENT_MAX ? NULL : n->probes->all;

	while (oldest != NULL && (!oldest->silent || oldest->ended))
		oldest = oldest->next;
	if (oldest != NULL) {
		client_report_limit(n, oldest->call, HIT_SILENT_CALLS, PROBES_SILENT_MAX);
		oldest->ended = true;
		(void)grpc_call_cancel(oldest->call, NULL);
	}
	p->silent = true;
	n->probes->silent++;
}

bool probe_take(struct net *n, struct bytes path, grpc_call *call)
{
	enum standard_method method = standard_method_of(path);
	grpc_op close = {.op = GRPC_OP_RECV_CLOSE_ON_SERVER};
	struct probe *p;
	bool full;

	if (method == STANDARD_NONE)
		return false;
	p = mem_zalloc(sizeof(*p));
	p->method = method;
	p->call = call;
	p->received.done = probe_received;
	p->sent.done = probe_sent;
	p->closed.done = probe_closed;
	DL_APPEND(n->probes->all, p);
	full = method != STANDARD_CHECK && !place_take(n, p);
	if (method == STANDARD_CHECK)
		probe_await_question(n, p);
	close.data.recv_close_on_server.cancelled = &p->cancelled;
	p->batches++;
	net_batch(n, call, &close, 1, &p->closed);
	if (full)
		probe_end(n, p, ERROR_RESOURCE_EXHAUSTED,
			  "this replica has too many of these streams open");
	else
		probe_read(n, p);
	return true;
}

static void probes_look(struct net *n)
{
	struct probe *p, *later;

	DL_FOREACH_SAFE(n->probes->all, p, later)
		probe_look(n, p);
}

void probes_drain(struct net *n)
{
	n->probes->health = (struct standard_health){0};
	probes_look(n);
}

void net_health_set(struct net *n, bool takes_part, bool is_master)
{
	if (n->probes->health.takes_part == takes_part && n->probes->health.is_master == is_master)
		return;
	n->probes->health = (struct standard_health){takes_part, is_master};
	probes_look(n);
}
