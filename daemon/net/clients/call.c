#include "net/clients/clients.h"
#include "net/queue/payload.h"

#include <utlist.h>

/* The most calls whose client has not sent its request yet. When there is another one the oldest is
 * cancelled: a request comes right behind its call, and anybody can open calls. */
#define SILENT_MAX 4096
/* Memory that gRPC needs for each call. */
#define CALL_BYTES ((size_t)11 << 10)
/* A call that is answered within this time costs no completion of its own for "client gone". */
#define WATCH_AFTER_NS (20 * NS_PER_MS)

/*
 * A unary call: armed -> arrived -> read -> (watched) -> answered or gone -> back to the pool.
 * Between `arrived` and `read` it is silent.
 *
 * Most calls cost three completions, arrived, read and answered: the batch that answers also takes
 * note of the call's end. Only a call that stays unanswered for WATCH_AFTER_NS gets a batch of
 * its own that reports when its client gives up; gRPC allows that batch once, so it is omitted then
 * later.
 */
struct unary {
	struct call head;
	struct method *method;
	struct op arrived, read, answered, closed;
	grpc_call *call;
	grpc_call_details details;
	grpc_metadata_array metadata;
	grpc_byte_buffer *payload; /* passes to n->borrowed when it is read */
	int cancelled;
	uint32_t batches; /* under way, apart from `arrived` */
	bool silent, watched;
	struct client_identity *client; /* owned; NULL before its request is there */
	struct client_usage *usage;     /* NULL: the client is anonymous, or not known yet */
	size_t unread;                  /* bytes of its answer */
	struct backlog backlog;
	struct connection_hold hold;
	int64_t arrived_ns;
	struct unary *prev, *next; /* in one of the lists below */
};

struct unary_calls {
	struct unary *silent; /* without a request, oldest first */
	struct unary *fresh;  /* not answered, and not watched; oldest first */
	struct unary *pool;
	uint32_t silent_count, pooled;
	uint32_t live; /* with a request, and not over */
};

struct unary_calls *unary_calls_new(void)
{
	return mem_zalloc(sizeof(struct unary_calls));
}

static void unary_free(struct unary *u)
{
	grpc_call_details_destroy(&u->details);
	grpc_metadata_array_destroy(&u->metadata);
	if (u->payload != NULL)
		grpc_byte_buffer_destroy(u->payload);
	if (u->call != NULL)
		grpc_call_unref(u->call);
	u->payload = NULL;
	u->call = NULL;
}

static void unary_recycle(struct net *n, struct unary *u)
{
	unary_free(u);
	client_usage_read(n, u->usage, u->unread);
	backlog_shrank(n, &u->backlog, 0);
	client_usage_end(n, u->usage);
	descriptors_release(n->descriptors, &u->hold);
	client_identity_unref(u->client);
	if (n->unary->pooled == NET_POOL_MAX) {
		free(u);
		return;
	}
	n->unary->pooled++;
	u->next = n->unary->pool;
	n->unary->pool = u;
}

void unary_calls_free(struct unary_calls *all)
{
	while (all->pool != NULL) {
		struct unary *u = all->pool;

		all->pool = u->next;
		free(u);
	}
	free(all);
}

bool unary_all_answered(const struct net *n)
{
	return n->unary->live == 0;
}

/* Ends a call that is answered or gone, once nothing of it is under way. */
static void unary_settle(struct net *n, struct unary *u)
{
	if (u->batches > 0 || u->head.id != 0)
		return;
	n->unary->live--;
	unary_recycle(n, u);
}

static void unary_answered(struct net *n, struct op *op, bool ok)
{
	struct unary *u = CONTAINER_OF(op, struct unary, answered);

	u->batches--;
	unary_settle(n, u);
}

static void unary_closed(struct net *n, struct op *op, bool ok)
{
	struct unary *u = CONTAINER_OF(op, struct unary, closed);

	u->batches--;
	if (u->head.id != 0) {
		struct net_event *event = net_emit(n, NET_CALL_GONE);

		event->call.n = u->head.id;
		id_table_remove(&n->calls, u->head.id);
		u->head.id = 0;
	}
	unary_settle(n, u);
}

static void unary_stalled(struct net *n, struct backlog *b)
{
	grpc_call *call = CONTAINER_OF(b, struct unary, backlog)->call;

	client_report_limit(n, call, HIT_UNREAD_RESPONSES, 0);
	(void)grpc_call_cancel_with_status(call, GRPC_STATUS_RESOURCE_EXHAUSTED,
					   "the client does not read", NULL);
}

/* Counts an answer. A client that asks on and on, and reads no answer, is cut off: it would fill
 * the memory. */
static void unary_is_sent(struct net *n, struct unary *u, size_t size)
{
	u->unread = size + CALL_BYTES;
	u->backlog.cut_off = unary_stalled;
	if (client_usage_send(n, u->usage, u->unread, 0))
		backlog_grew(n, &u->backlog, u->unread);
	else
		unary_stalled(n, &u->backlog);
}

/* Starts the one batch that ends the call. */
static void unary_answer(struct net *n, struct unary *u, const struct reply *r)
{
	struct reply too_large;
	struct refusal refusal;
	grpc_byte_buffer *message = NULL;
	grpc_op ops[4] = {0};
	size_t count = 0;

	ops[count++].op = GRPC_OP_SEND_INITIAL_METADATA;
	buffer_clear(&n->scratch);
	if (r->error == ERROR_OK && wire_encode_reply(r, &n->scratch) != ERROR_OK) {
		too_large = reply_refusing(ERROR_TOO_LARGE,
					   "the answer is too large; ask for less");
		r = &too_large;
	}
	if (r->error == ERROR_OK) {
		grpc_slice slice = net_scratch_slice(n);

		unary_is_sent(n, u, GRPC_SLICE_LENGTH(slice));
		message = grpc_raw_byte_buffer_create(&slice, 1);
		grpc_slice_unref(slice);
		ops[count].op = GRPC_OP_SEND_MESSAGE;
		ops[count++].data.send_message.send_message = message;
		ops[count++].op = GRPC_OP_SEND_STATUS_FROM_SERVER; /* GRPC_STATUS_OK is 0 */
	} else {
		refusal_init(n, r, &refusal);
		refusal_op(&refusal, &ops[count++]);
	}
	if (!u->watched) {
		ops[count].op = GRPC_OP_RECV_CLOSE_ON_SERVER;
		ops[count++].data.recv_close_on_server.cancelled = &u->cancelled;
	}
	u->batches++;
	net_batch(n, u->call, ops, count, &u->answered);
	n->counters.replies++;
	client_answered(n, u->client, u->head.kind, r->error);
	if (message != NULL)
		grpc_byte_buffer_destroy(message);
	else
		refusal_release(&refusal);
}

void unary_reply(struct net *n, struct call *c, const struct reply *r)
{
	struct unary *u = CONTAINER_OF(c, struct unary, head);

	CHECK(!c->on_stream);
	if (!u->watched)
		DL_DELETE(n->unary->fresh, u);
	id_table_remove(&n->calls, c->id);
	c->id = 0;
	unary_answer(n, u, r);
}

/* Refuses a call before the replica hears of it. */
static void unary_refuse(struct net *n, struct unary *u, enum error e, const char *message)
{
	const struct reply r = reply_refusing(e, message);

	unary_answer(n, u, &r);
}

static void unary_deliver(struct net *n, struct unary *u)
{
	const char *trouble = NULL;
	struct net_event *event;
	const char *refusal;
	struct bytes input;
	int connection;
	enum error e;

	u->client = client_of_call(n, u->call, &connection);
	refusal = client_refusal(n, u->client);
	if (refusal != NULL) {
		unary_refuse(n, u, ERROR_UNAUTHENTICATED, refusal);
		return;
	}
	u->usage = client_usage_begin(n, u->client->principal);
	if (u->payload == NULL) {
		n->counters.malformed++;
		unary_refuse(n, u, ERROR_MALFORMED, "the call carried no message");
		return;
	}
	input = net_borrow(n, u->payload);
	u->payload = NULL;
	e = wire_decode_request(u->head.kind, input, &n->arena, &n->request, &trouble);
	if (e != ERROR_OK) {
		n->counters.malformed++;
		unary_refuse(n, u, e, trouble);
		return;
	}
	if (!descriptors_admit(n->descriptors, connection, u->head.kind, &u->hold)) {
		client_report_limit(n, u->call, HIT_OPEN_FILES, descriptors_limit());
		unary_refuse(n, u, ERROR_RESOURCE_EXHAUSTED, CLIENT_NO_ROOM);
		return;
	}
	u->head.id = id_table_add(&n->calls, &u->head);
	if (u->head.id == 0) {
		client_report_limit(n, u->call, HIT_REPLICA_CALLS, ID_TABLE_MAX);
		unary_refuse(n, u, ERROR_RESOURCE_EXHAUSTED,
			     "this replica has too many calls open");
		return;
	}
	u->arrived_ns = clock_now_ns();
	DL_APPEND(n->unary->fresh, u);
	n->request.principal = u->client->principal;
	n->request.from = u->client->address;
	event = net_emit(n, NET_REQUEST);
	event->call.n = u->head.id;
	event->request = &n->request;
}

static void unary_silent_end(struct net *n, struct unary *u)
{
	if (!u->silent)
		return;
	u->silent = false;
	n->unary->silent_count--;
	DL_DELETE(n->unary->silent, u);
}

/* Begins to wait for the request. */
static void unary_silent_begin(struct net *n, struct unary *u)
{
	struct unary *oldest = n->unary->silent;

	if (n->unary->silent_count == SILENT_MAX) {
		client_report_limit(n, oldest->call, HIT_SILENT_CALLS, SILENT_MAX);
		unary_silent_end(n, oldest);
		(void)grpc_call_cancel_with_status(oldest->call, GRPC_STATUS_RESOURCE_EXHAUSTED,
						   "the call carried no message for too long",
						   NULL);
	}
	u->silent = true;
	n->unary->silent_count++;
	DL_APPEND(n->unary->silent, u);
}

static void unary_read(struct net *n, struct op *op, bool ok)
{
	struct unary *u = CONTAINER_OF(op, struct unary, read);

	u->batches--;
	unary_silent_end(n, u);
	n->counters.requests++;
	/* A call counts only from here on: a client that never sends its request must not hold up a
	 * drain. */
	n->unary->live++;
	unary_deliver(n, u);
}

static void unary_arrived(struct net *n, struct op *op, bool ok)
{
	struct unary *u = CONTAINER_OF(op, struct unary, arrived);
	grpc_op read = {.op = GRPC_OP_RECV_MESSAGE};
	const grpc_slice *path = &u->details.method;
	struct bytes name;

	if (!ok) {
		unary_recycle(n, u);
		return;
	}
	method_rearm(n, u->method);
	name = (struct bytes){GRPC_SLICE_START_PTR(*path), GRPC_SLICE_LENGTH(*path)};
	u->head.kind = wire_method_kind(name);
	if (u->head.kind == MESSAGE_NONE && probe_take(n, name, u->call)) {
		u->call = NULL;
		unary_recycle(n, u);
		return;
	}
	if (u->head.kind == MESSAGE_NONE) {
		n->counters.malformed++;
		n->unary->live++;
		unary_refuse(n, u, ERROR_UNIMPLEMENTED, NULL);
		return;
	}
	unary_silent_begin(n, u);
	read.data.recv_message.recv_message = &u->payload;
	u->batches++;
	net_batch(n, u->call, &read, 1, &u->read);
}

void unary_arm(struct net *n, struct method *m)
{
	struct unary *u = n->unary->pool;

	if (u != NULL) {
		n->unary->pool = u->next;
		n->unary->pooled--;
	} else {
		u = mem_alloc(sizeof(*u));
	}
	*u = (struct unary){
		.method = m,
		.arrived.done = unary_arrived,
		.read.done = unary_read,
		.answered.done = unary_answered,
		.closed.done = unary_closed,
	};
	grpc_call_details_init(&u->details);
	grpc_metadata_array_init(&u->metadata);
	CHECK(grpc_server_request_call(n->client_server->grpc, &u->call, &u->details, &u->metadata,
				       n->queue, n->queue, &u->arrived) == GRPC_CALL_OK);
	n->outstanding++;
}

int64_t unary_watch(struct net *n, int64_t now_ns)
{
	while (n->unary->fresh != NULL) {
		struct unary *u = n->unary->fresh;
		grpc_op op = {.op = GRPC_OP_RECV_CLOSE_ON_SERVER};

		if (u->arrived_ns + WATCH_AFTER_NS > now_ns)
			return u->arrived_ns + WATCH_AFTER_NS;
		DL_DELETE(n->unary->fresh, u);
		u->watched = true;
		u->batches++;
		op.data.recv_close_on_server.cancelled = &u->cancelled;
		net_batch(n, u->call, &op, 1, &u->closed);
	}
	return TIME_NEVER;
}

void unary_abandon(struct net *n)
{
	while (n->unary->fresh != NULL) {
		struct unary *u = n->unary->fresh;

		DL_DELETE(n->unary->fresh, u);
		id_table_remove(&n->calls, u->head.id);
		u->head.id = 0;
		unary_settle(n, u);
	}
}
