/*
 * The library of a ZooKeeper client. It pings on one of the schedules that real libraries use,
 * and gives a connection up after two thirds without bytes. Then it goes to any gateway with its
 * session and its last zxid, and sets its watches again. Open requests are lost, and not repeated.
 */
#include "gateways/internal.h"

#include <string.h>

#define TIMEOUT_MAX_MS 9000
#define THINK_MAX_NS (1500 * NS_PER_MS)
#define RECONNECT_MAX_NS (300 * NS_PER_MS)
#define RESTART_MAX_NS (2 * NS_PER_S)
#define FAULT_PPM 6000 /* of each kind, in an act */
#define LEAVES_AT_ONCE_PPM 150000
#define INPUT_MAX_BYTES ((size_t)16 << 20)

enum { XID_EVENT = -1, XID_PING = -2, XID_SET_WATCHES = -8 };
enum { STATE_CONNECTED = 3, WATCH_RECURSIVE = 1, PART_ERROR = -1 };

/* ---- time ----------------------------------------------------------------------------------- */

static int64_t gives_up_ns(const struct zk_client *c)
{
	return c->heard_ns + (c->is_connected ? 2 * c->timeout_ns / 3 : c->timeout_ns / 3);
}

static int64_t pings_ns(const struct zk_client *c)
{
	const int64_t traffic_ns = c->heard_ns > c->sent_ns ? c->heard_ns : c->sent_ns;

	if (!c->is_connected || c->guest->closes)
		return TIME_NEVER;
	return time_earlier(c->sent_ns + c->silence_max_ns,
			    c->pings_when_idle ? traffic_ns + c->timeout_ns / 3 : TIME_NEVER);
}

/* Java's library pings after a third of the timeout, and others later. Kazoo postpones its ping
 * whenever it receives something. */
static void pings_choose(struct world *w, struct zk_client *c)
{
	const uint64_t library = rng_below(zk_rng(w), 4);

	c->pings_when_idle = library == 0;
	if (c->pings_when_idle)
		c->silence_max_ns = c->timeout_ns * 9 / 10;
	else
		c->silence_max_ns = library == 1 ? c->timeout_ns * 3 / 5 : c->timeout_ns / 3;
}

bool zk_client_believes(const struct world *w, const struct zk_client *c)
{
	return c->is_connected && !c->guest->closes && w->now_ns < gives_up_ns(c);
}

static void wake_schedule(struct world *w, struct zk_client *c)
{
	int64_t at_ns = c->connection == NULL ? c->connects_ns
					      : time_earlier(gives_up_ns(c), pings_ns(c));

	at_ns = time_earlier(at_ns, c->acts_ns);
	if (at_ns >= c->wake_ns)
		return;
	c->wake_ns = at_ns > w->now_ns ? at_ns : w->now_ns;
	sim_push(w, &(struct sim_event){.at_ns = c->wake_ns,
					.kind = EVENT_ZK_CLIENT,
					.target = c->index});
}

/* ---- life ----------------------------------------------------------------------------------- */

void zk_client_start(struct world *w, struct zk_client *c)
{
	const int64_t timeout_ms = rng_between(zk_rng(w), ZOOKEEPER_TIMEOUT_MIN_NS / NS_PER_MS,
					       TIMEOUT_MAX_MS);

	buffer_release(&c->input);
	*c = (struct zk_client){.index = c->index, .wake_ns = TIME_NEVER};
	buffer_init(&c->input, INPUT_MAX_BYTES);
	c->timeout_ns = sim_stretched(w, timeout_ms * NS_PER_MS) / NS_PER_MS * NS_PER_MS;
	pings_choose(w, c);
	c->is_follower = rng_chance(zk_rng(w), 250000);
	c->connects_ns = c->acts_ns = w->now_ns + rng_between(zk_rng(w), 1, RESTART_MAX_NS);
	wake_schedule(w, c);
}

static void disconnect(struct world *w, struct zk_client *c, bool silently)
{
	if (c->connection == NULL)
		return;
	sim_trace(w, "z%u leaves connection %llu", c->index, (unsigned long long)c->connection->id);
	zk_connection_client_closes(w, c->connection, silently);
	c->connection = NULL;
	c->is_connected = c->follows = c->lock.asks = false;
	c->pending_count = c->sure_write = 0;
	buffer_clear(&c->input);
	c->connects_ns = w->now_ns + rng_between(zk_rng(w), 1, sim_stretched(w, RECONNECT_MAX_NS));
}

/* Ends the process. Another one begins soon. */
static void restart(struct world *w, struct zk_client *c, bool silently)
{
	disconnect(w, c, silently);
	if (c->guest != NULL)
		c->guest->client = NULL;
	zk_client_start(w, c);
}

/* ---- sending -------------------------------------------------------------------------------- */

static void frame_send(struct world *w, struct zk_client *c, struct buffer *frame)
{
	jute_end(frame);
	c->sent_ns = w->now_ns;
	zk_connection_to_gateway(w, c->connection, buffer_view(frame));
	buffer_release(frame);
}

void zk_client_frame(struct zk_client *c, struct zk_request *r, struct buffer *ret_frame)
{
	if (r->opcode == ZK_PING)
		r->xid = XID_PING;
	else if (r->opcode == ZK_SET_WATCHES || r->opcode == ZK_SET_WATCHES2)
		r->xid = XID_SET_WATCHES;
	else
		r->xid = ++c->last_xid;
	jute_begin(ret_frame);
	jute_put_int(ret_frame, r->xid);
	jute_put_int(ret_frame, r->opcode);
}

void zk_client_send(struct world *w, struct zk_client *c, const struct zk_request *r,
		    struct buffer *frame)
{
	struct zk_request *sent;

	CHECK(c->is_connected && c->pending_count < ZK_PENDING_MAX);
	sent = &c->pending[c->pending_count++];
	*sent = *r;
	sent->writes_before = w->gateways->write_count;
	sent->floor = w->apps->floor;
	sent->sent_ns = w->now_ns;
	sim_trace(w, "z%u sends xid %d: opcode %d %s%s, write %u", c->index, r->xid, r->opcode,
		  r->node != NULL ? r->node->path : "", r->watches ? " with a watch" : "",
		  r->write);
	frame_send(w, c, frame);
	sent->arrives_ns = c->connection->loses_requests ? TIME_NEVER
							 : c->connection->to_gateway_ns;
}

static void send_bare(struct world *w, struct zk_client *c, enum zk_opcode opcode)
{
	struct zk_request r = {.opcode = opcode};
	struct buffer frame;

	zk_client_frame(c, &r, &frame);
	zk_client_send(w, c, &r, &frame);
}

static void connect_send(struct world *w, struct zk_client *c)
{
	const uint64_t gateway = zk_is_bystander(w, c->index)
					 ? c->index
					 : rng_below(zk_rng(w), w->options->profile->gateways);
	struct buffer frame;

	c->connection = zk_connection_open(w, c, &w->apps->apps[w->apps->count + gateway]);
	c->heard_ns = w->now_ns;
	sim_trace(w, "z%u opens connection %llu to a%u", c->index,
		  (unsigned long long)c->connection->id, w->apps->count + (uint32_t)gateway);
	jute_begin(&frame);
	jute_put_int(&frame, 0);
	jute_put_long(&frame, c->last_zxid);
	jute_put_int(&frame, (int32_t)(c->timeout_ns / NS_PER_MS));
	jute_put_long(&frame, c->guest != NULL ? c->guest->id : 0);
	jute_put_bytes(&frame, (struct bytes){c->password, sizeof(c->password)});
	frame_send(w, c, &frame);
}

static void watches_put(const struct zk_client *c, enum zk_watch_kind kind, struct buffer *frame)
{
	int32_t count = 0;

	for (uint32_t i = 0; i < c->watch_count; i++)
		count += c->watches[i].kind == kind;
	jute_put_int(frame, count);
	for (uint32_t i = 0; i < c->watch_count; i++) {
		if (c->watches[i].kind == kind)
			jute_put_text(frame, c->watches[i].node->path);
	}
}

static void watches_send(struct world *w, struct zk_client *c)
{
	struct zk_request r = {.opcode = c->is_follower ? ZK_SET_WATCHES2 : ZK_SET_WATCHES};
	struct buffer frame;

	zk_client_frame(c, &r, &frame);
	jute_put_long(&frame, c->last_zxid);
	watches_put(c, ZK_WATCH_DATA, &frame);
	watches_put(c, ZK_WATCH_MISSING, &frame);
	watches_put(c, ZK_WATCH_CHILDREN, &frame);
	if (c->is_follower) {
		jute_put_int(&frame, 0);
		jute_put_int(&frame, 1);
		jute_put_text(&frame, ZK_FOLLOWED);
	}
	zk_client_send(w, c, &r, &frame);
}

static void add_watch_send(struct world *w, struct zk_client *c)
{
	struct zk_request r = {.opcode = ZK_ADD_WATCH};
	struct buffer frame;

	zk_client_frame(c, &r, &frame);
	jute_put_text(&frame, ZK_FOLLOWED);
	jute_put_int(&frame, WATCH_RECURSIVE);
	zk_client_send(w, c, &r, &frame);
}

/* ---- receiving ------------------------------------------------------------------------------ */

static void connect_answered(struct world *w, struct zk_client *c, struct jute_reader *in)
{
	const int32_t version = jute_int(in), timeout_ms = jute_int(in);
	struct zk_guest *guest = zk_guest_find(w, jute_long(in));
	const struct bytes password = jute_bytes(in);

	if (timeout_ms == 0) {
		sim_trace(w, "z%u is told that its session has expired", c->index);
		if (c->guest == NULL || c->guest->ended_ns == 0)
			sim_fail(w, "z%u is told that its session has expired, which lives",
				 c->index);
		restart(w, c, false);
		return;
	}
	if (version != 0 || timeout_ms * NS_PER_MS != c->timeout_ns || guest == NULL ||
	    password.size != sizeof(c->password) ||
	    guest->client != (c->guest != NULL ? c : NULL)) {
		sim_fail(w, "z%u gets another session than it asked for", c->index);
		return;
	}
	sim_trace(w, "z%u is connected: session %llu, timeout %d ms", c->index,
		  (unsigned long long)guest->id, timeout_ms);
	memcpy(c->password, password.data, sizeof(c->password));
	c->guest = c->connection->guest = guest;
	c->is_connected = true;
	guest->client = c;
	guest->last_connection = c->connection->id;
	zk_check_belief(w, c, c->sent_ns);
	zk_guarded_connected(w, c);
	if (c->watch_count > 0 || c->has_added_watch)
		watches_send(w, c);
	else if (c->is_follower)
		add_watch_send(w, c);
	zk_program_connected(w, c);
	/* Its first requests arrive when it has the next connection, with the same ordinals. */
	if (sim_apps_may_fail(w) && !zk_is_bystander(w, c->index) &&
	    rng_chance(zk_rng(w), LEAVES_AT_ONCE_PPM)) {
		zk_connection_delay(w, c->connection, NS_PER_S);
		zk_program_act(w, c);
		disconnect(w, c, true);
	}
}

static void event_received(struct world *w, struct zk_client *c, uint64_t zxid,
			   struct jute_reader *in)
{
	const int32_t change = jute_int(in), state = jute_int(in);
	const struct bytes path = jute_bytes(in);
	const struct zk_node *n;

	if (change < ZK_CREATED || change > ZK_CHILDREN || state != STATE_CONNECTED ||
	    path.size == 0 || path.size >= APP_PATH_BYTES) {
		sim_fail(w, "z%u gets a malformed event", c->index);
		return;
	}
	n = zk_past_node(&w->gateways->past, path);
	sim_trace(w, "z%u is notified of change %d at %s", c->index, change, n->path);
	zk_check_event(w, c, (enum zk_change)change, n, zxid);
	zk_check_belief(w, c, 0);
	zk_program_notified(w, c, n);
}

/* Returns the error of the part that was refused. */
static int32_t multi_read(struct jute_reader *in)
{
	int32_t refusal = ZK_OK;

	for (;;) {
		const int32_t opcode = jute_int(in);
		const bool is_end = jute_bool(in);
		const int32_t error = jute_int(in);

		if (is_end || in->cut_short)
			return refusal;
		if (opcode == PART_ERROR && jute_int(in) == error && refusal == ZK_OK)
			refusal = error;
		if (opcode == ZK_CREATE)
			(void)jute_bytes(in);
		if (opcode == ZK_SET_DATA)
			(void)jute_stat(in);
	}
}

static void body_read(enum zk_opcode opcode, struct jute_reader *in, struct zk_answer *a)
{
	struct bytes contents;

	a->sight.exists = true;
	switch (opcode) {
	case ZK_GET_DATA:
		contents = jute_bytes(in);
		if (contents.size >= sizeof(a->sight.write))
			memcpy(&a->sight.write, contents.data, sizeof(a->sight.write));
		a->sight.mzxid = jute_stat(in);
		break;
	case ZK_EXISTS:
	case ZK_SET_DATA:
		a->sight.mzxid = jute_stat(in);
		break;
	case ZK_GET_CHILDREN:
		a->sight.lists = true;
		for (int32_t left = jute_int(in); left > 0 && !in->cut_short; left--)
			a->sight.children += bytes_hash(jute_bytes(in));
		break;
	case ZK_CREATE:
		(void)jute_bytes(in);
		break;
	case ZK_CREATE_CONTAINER:
		(void)jute_bytes(in);
		(void)jute_stat(in);
		break;
	case ZK_MULTI:
		a->error = multi_read(in);
		break;
	case ZK_ADD_WATCH:
		(void)jute_int(in);
		break;
	default:
		break;
	}
}

/* An answer promises a whole timeout, unless G1 exempts the request. */
static void answer_believe(struct world *w, struct zk_client *c, const struct zk_request *r)
{
	const bool is_exempt = r->xid == XID_PING && c->timeout_ns < ZOOKEEPER_SHORT_TIMEOUT_NS;

	if (is_exempt)
		c->guest->pinged_ns = r->sent_ns;
	zk_check_belief(w, c, is_exempt ? 0 : r->sent_ns);
}

/* Handles the answer to a ping that has overtaken delayed requests. False: no ping is open. */
static bool early_ping_take(struct world *w, struct zk_client *c)
{
	for (uint32_t i = c->pending_count; i-- > 0;) {
		const struct zk_request r = c->pending[i];

		/* The gateway answers the last ping that has reached it. */
		if (r.xid != XID_PING || r.arrives_ns > w->now_ns)
			continue;
		memmove(c->pending + i, c->pending + i + 1, (--c->pending_count - i) * sizeof(r));
		answer_believe(w, c, &r);
		return true;
	}
	return false;
}

static void frame_received(struct world *w, struct zk_client *c, struct jute_reader *in)
{
	const int32_t xid = jute_int(in);
	const struct zk_request r = c->pending[0];
	struct zk_answer a = {.zxid = jute_long(in)};

	a.error = jute_int(in);
	if (xid == XID_EVENT) {
		event_received(w, c, a.zxid, in);
		return;
	}
	if (xid == XID_PING && a.zxid == 0 && early_ping_take(w, c))
		return;
	if (c->pending_count == 0 || xid != r.xid) {
		sim_fail(w, "z%u gets the answer to xid %d out of its order", c->index, xid);
		return;
	}
	memmove(c->pending, c->pending + 1, --c->pending_count * sizeof(r));
	if (c->connection->peer->reads_are_large && r.write == 0 && r.opcode != ZK_PING)
		c->queued_read_ns = w->now_ns;
	a.body = *in;
	if (a.error == ZK_OK)
		body_read(r.opcode, in, &a);
	sim_trace(w, "z%u gets the answer to xid %d: zxid %llu, error %d", c->index, xid,
		  (unsigned long long)a.zxid, a.error);
	if (r.opcode == ZK_AUTH) {
		if (a.zxid != 0 || a.error != ZK_OK)
			sim_fail(w, "z%u gets a zxid or an error for its password", c->index);
		zk_check_belief(w, c, r.sent_ns);
		return;
	}
	zk_check_answer(w, c, &r, &a);
	c->last_zxid = a.zxid;
	if (r.opcode == ZK_CLOSE) {
		restart(w, c, false);
		return;
	}
	answer_believe(w, c, &r);
	if (!w->failed)
		zk_program_answered(w, c, &r, &a);
}

/* Returns false if no whole frame has arrived. */
static bool frame_take(struct world *w, struct zk_client *c)
{
	struct jute_reader input = {buffer_view(&c->input), false};
	const struct bytes frame = jute_bytes(&input);
	struct jute_reader in = {0};
	uint8_t *copy;

	if (input.cut_short)
		return false;
	/* The client may drop its input while it handles the frame. */
	copy = mem_dup(frame.data, frame.size);
	in.left = (struct bytes){copy, frame.size};
	memmove(c->input.data, input.left.data, input.left.size);
	c->input.size = input.left.size;
	if (c->is_connected)
		frame_received(w, c, &in);
	else
		connect_answered(w, c, &in);
	if (in.cut_short || in.left.size > 0)
		sim_fail(w, "z%u gets a frame of the wrong size", c->index);
	free(copy);
	return true;
}

/* Handles a connection that is lost. A client that is closing does not come back. */
static void connection_lost(struct world *w, struct zk_client *c)
{
	zk_check_bystander(w, c);
	if (c->guest != NULL && c->guest->closes)
		restart(w, c, false);
	else
		disconnect(w, c, false);
}

static void bytes_received(struct world *w, struct zk_client *c, const struct sim_packet *p)
{
	bool fits;

	if (c->connection == NULL || c->connection->id != p->pipe)
		return;
	if (p->size == 0) {
		connection_lost(w, c);
		return;
	}
	fits = buffer_append(&c->input, (struct bytes){p->data, p->size});
	CHECK(fits);
	c->heard_ns = w->now_ns;
	while (!w->failed && frame_take(w, c))
		;
}

/* ---- acting --------------------------------------------------------------------------------- */

/* Returns whether something went wrong. */
static bool fault(struct world *w, struct zk_client *c)
{
	const bool silently = rng_chance(zk_rng(w), 500000);

	if (zk_is_bystander(w, c->index))
		return false;
	if (rng_chance(zk_rng(w), FAULT_PPM)) {
		sim_trace(w, "z%u vanishes", c->index);
		restart(w, c, silently);
	} else if (rng_chance(zk_rng(w), FAULT_PPM)) {
		sim_trace(w, "z%u is cut off", c->index);
		disconnect(w, c, silently);
		/* It often returns just when its session ends. */
		c->connects_ns = w->now_ns + c->timeout_ns +
				 rng_between(zk_rng(w), -NS_PER_S, 3 * NS_PER_S / 2);
	} else if (rng_chance(zk_rng(w), 4 * FAULT_PPM)) {
		disconnect(w, c, silently);
	} else if (rng_chance(zk_rng(w), 3 * FAULT_PPM)) {
		zk_connection_fault(w, c->connection);
	} else if (rng_chance(zk_rng(w), FAULT_PPM)) {
		c->guest->closes = true;
		send_bare(w, c, ZK_CLOSE);
	} else {
		return false;
	}
	return true;
}

static void act(struct world *w, struct zk_client *c)
{
	/* Some pauses are so long that only pings keep the session. */
	const int64_t most_ns = rng_chance(zk_rng(w), 30000) ? 2 * c->timeout_ns
							     : sim_stretched(w, THINK_MAX_NS);

	c->acts_ns = w->now_ns + rng_between(zk_rng(w), 1, most_ns);
	if (!zk_client_believes(w, c) || sim_winding_down(w))
		return;
	/* A fault may come before the requests, or while they are under way. */
	if (sim_apps_may_fail(w) && fault(w, c))
		return;
	zk_neighbour_act(w, c);
	zk_program_act(w, c);
	if (sim_apps_may_fail(w))
		(void)fault(w, c);
}

static void wake(struct world *w, struct zk_client *c)
{
	c->wake_ns = TIME_NEVER;
	if (c->connection != NULL && w->now_ns >= gives_up_ns(c))
		connection_lost(w, c);
	if (c->connection == NULL && w->now_ns >= c->connects_ns)
		connect_send(w, c);
	if (w->now_ns >= c->acts_ns)
		act(w, c);
	if (w->now_ns >= pings_ns(c))
		send_bare(w, c, ZK_PING);
}

void sim_zk_client_event(struct world *w, const struct sim_event *e)
{
	struct zk_client *c = &w->gateways->clients[e->target];

	if (e->kind == EVENT_BYTES_TO_ZK_CLIENT)
		bytes_received(w, c, e->payload);
	else if (e->at_ns == c->wake_ns)
		wake(w, c);
	wake_schedule(w, c);
}
