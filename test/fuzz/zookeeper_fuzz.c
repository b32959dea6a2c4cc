/*
 * The layer for ZooKeeper, fed with whatever clients send and a master answers.
 *
 * Every call that it makes fits the protocol, every frame that it sends is whole, and a client's
 * answers come in the order of its requests. At the end it holds nothing.
 */
#include "fuzz.h"

#include "zookeeper_fixture.h"

#define CLIENTS 3
#define STEPS_MAX 200

struct peer {
	struct zookeeper_client *c;
	bool is_framed; /* it has sent only whole requests, with the xids 1, 2, 3 and so on */
	int32_t sent, answered;
};

static void peer_read(struct gateway *g, struct peer *p)
{
	struct got got;

	if (!p->is_framed) {
		zookeeper_client_sent(p->c, zookeeper_client_unsent(p->c, g->now_ns).size);
		return;
	}
	while ((got = client_get(g, p->c)).is_there)
		CHECK(got.xid == ZK_EVENT_XID || got.xid == ++p->answered);
}

static void peer_renew(struct gateway *g, struct peer *p)
{
	if (p->c != NULL)
		zookeeper_client_free(p->c);
	p->is_framed = g->call_count == 0 && zookeeper_state(g->z) == ZOOKEEPER_SERVING;
	p->c = p->is_framed ? client_connected(g) : client_new(g);
	p->sent = p->answered = 0;
}

static void call_answer_any(struct gateway *g, struct feed *f)
{
	static const enum error errors[] = {ERROR_TOO_LARGE, ERROR_OUTCOME_UNKNOWN,
					    ERROR_UNAVAILABLE, ERROR_RESOURCE_EXHAUSTED};
	const enum message_kind kind = g->calls[feed_byte(f) % g->call_count].r.kind;
	const uint32_t n = feed_byte(f) % calls_of(g, kind), style = feed_below(f, 8);
	struct znode_view node = {0};
	struct reply r = {0};

	if (style == 1) {
		r.error = errors[feed_below(f, 4)];
	} else if (style == 2 && kind == MESSAGE_CHANGE) {
		r.znodes.refusal = error_from_number(1 + feed_below(f, 40));
		r.znodes.failed_op = feed_below(f, 4);
	} else if (style == 3 && kind == MESSAGE_LOOK) {
		node.instance = feed_below(f, 2);
		node.rights = feed_run(f);
		node.names = bytes_of_text("a");
		node.names.size += feed_below(f, 2); /* with its NUL, or cut short */
		r.znodes.count = 1;
		r.znodes.nodes = &node;
	} else if (kind == MESSAGE_VISIT) {
		r.visit.guest = style;
		r.visit.lease_ns = call_of(g, kind, n)->visit.lease_ns;
	} else if (kind == MESSAGE_CHANGE && call_of(g, kind, n)->change.count > 1) {
		const struct request *change = call_of(g, kind, n);
		const struct znode_op *last = &change->change.ops[change->change.count - 1];

		r.znodes.failed_op = change->change.count - 1;
		r.znodes.refusal = last->kind == ZNODE_CREATE && last->path.size == 1 ? ERROR_EXISTS
										      : ERROR_OK;
	}
	call_answer(g, kind, n, r);
}

static void step(struct gateway *g, struct peer *p, struct feed *f)
{
	static const char *const names[] = {"", "a", "a/b", "b", "zookeeper/import"};
	const uint32_t choice = feed_below(f, 12);
	uint32_t kind;

	if (choice < 5) {
		const int8_t opcode = (int8_t)feed_byte(f);

		zk_write_bytes(request_begin(g, ++p->sent, opcode), feed_run(f));
		request_send(g, p->c);
	} else if (choice < 8 && g->call_count > 0) {
		call_answer_any(g, f);
	} else if (choice == 8) {
		kind = 1 + feed_below(f, WIRE_EVENT_KIND_END - 1);
		event_push(g, (enum wire_event_kind)kind, names[feed_below(f, 5)], BYTES_NONE);
	} else if (choice == 9) {
		p->is_framed = false;
		zookeeper_client_received(p->c, g->now_ns, feed_run(f));
	} else if (choice == 10) {
		gateway_wait(g, feed_byte(f) * NS_PER_MS * 10);
	} else if (choice == 11) {
		peer_renew(g, p);
	}
	gateway_run(g);
	peer_read(g, p);
	gateway_run(g);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct gateway *g = gateway_start(&(struct zookeeper_config){.watches_max = 8});
	struct peer peers[CLIENTS] = {0};
	struct feed f = {data, size};

	for (int i = 0; i < CLIENTS; i++)
		peer_renew(g, &peers[i]);
	for (int i = 0; i < STEPS_MAX && f.left > 0; i++)
		step(g, &peers[feed_below(&f, CLIENTS)], &f);
	gateway_end(g);
	return 0;
}
