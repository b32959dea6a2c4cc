#include "zookeeper_fixture.h"

#include "wire/codec.h"

#include <string.h>

static void call_note(struct gateway *g, const struct session_action *a)
{
	struct sent_call *call = &g->calls[g->call_count];
	const char *trouble;
	struct buffer encoded;
	struct bytes kept;

	CHECK(g->call_count < sizeof(g->calls) / sizeof(g->calls[0]));
	buffer_init(&encoded, WIRE_MESSAGE_MAX_BYTES);
	CHECK(wire_encode_client_envelope(a->call_id, &a->request, &encoded) == ERROR_OK);
	CHECK(arena_copy(&g->arena, buffer_view(&encoded), &kept));
	CHECK(wire_decode_client_envelope(kept, &g->arena, &call->id, &call->r, &trouble) ==
	      ERROR_OK);
	buffer_release(&encoded);
	g->call_count++;
}

/* The master vouches for itself at once when the session core doubts it. */
static void carry_out(void *context, const struct session_action *a)
{
	struct gateway *g = context;

	if (a->kind == SESSION_ASK)
		g->question = a->question;
	else if (a->kind == SESSION_CONNECT)
		g->link = a->link;
	else if (a->kind == SESSION_DISCONNECT)
		g->call_count = 0;
	else if (a->kind == SESSION_SEND && a->request.kind != MESSAGE_KEEP_ALIVE)
		call_note(g, a);
	else if (a->request.keep_alive.immediate)
		g->keep_alive = a->call_id;
}

static void password(void *context, uint8_t ret_password[GUEST_PASSWORD_BYTES])
{
	(void)context;
	memset(ret_password, 7, GUEST_PASSWORD_BYTES);
}

/* The digest is the secret's last byte, 28 times. */
static void digest(void *context, struct bytes secret, char ret_text[ZOOKEEPER_DIGEST_BYTES])
{
	(void)context;
	memset(ret_text, secret.size > 0 ? secret.data[secret.size - 1] : '=',
	       ZOOKEEPER_DIGEST_BYTES);
}

void gateway_run(struct gateway *g)
{
	const struct reply alive = {.kind = MESSAGE_KEEP_ALIVE,
				    .epoch = {1},
				    .keep_alive.left_ns = 3000 * NS_PER_S};

	zookeeper_run(g->z, g->now_ns);
	while (g->keep_alive != 0 && !g->is_partitioned) {
		const uint64_t id = g->keep_alive;

		g->keep_alive = 0;
		session_message(g->session, g->now_ns, g->link, id, &alive);
		zookeeper_run(g->z, g->now_ns);
	}
	CHECK(session_invariants(g->session) == NULL);
	CHECK(zookeeper_next_tick(g->z) > g->now_ns);
}

void gateway_wait(struct gateway *g, int64_t duration_ns)
{
	const int64_t until_ns = g->now_ns + duration_ns;

	while (g->now_ns < until_ns) {
		g->now_ns = time_earlier(until_ns, zookeeper_next_tick(g->z));
		gateway_run(g);
	}
}

struct gateway *gateway_new(const struct zookeeper_config *limits)
{
	static const char *const servers[] = {"a:1"};
	const struct session_config config = {.grace_ns = 45 * NS_PER_S,
					      .connect_ns = 10 * NS_PER_S,
					      .server_count = 1,
					      .servers = servers};
	const struct reply master = {.kind = MESSAGE_FIND_MASTER,
				     .epoch = {1},
				     .find_master = {.address = bytes_of_text(servers[0]),
						     .self = true}};
	struct gateway *g = mem_zalloc(sizeof(*g));

	if (limits != NULL)
		g->config = *limits;
	g->config.root = bytes_of_text("/ls/local/zookeeper");
	g->config.figures = &g->figures;
	g->config.context = g;
	g->config.carry_out = carry_out;
	g->config.password = password;
	g->config.digest = digest;
	g->now_ns = 100 * NS_PER_S;
	g->revision = 1000;
	arena_init(&g->arena, SIZE_MAX);
	buffer_init(&g->record, (size_t)2 * ZOOKEEPER_FRAME_MAX_BYTES);
	g->session = session_new(&config, g->now_ns);
	g->z = zookeeper_new(&g->config, g->session);
	gateway_run(g);
	session_answer(g->session, g->now_ns, g->question, true, &master);
	gateway_run(g);
	call_answer(g, MESSAGE_CREATE_SESSION, 0,
		    (struct reply){.epoch = {1}, .create_session = {{5}, 3000 * NS_PER_S}});
	return g;
}

struct gateway *gateway_start(const struct zookeeper_config *limits)
{
	const struct znode_view first[4] = {{.instance = 1}, {.instance = 2}, {.instance = 3}};
	struct gateway *g = gateway_new(limits);

	call_answer(g, MESSAGE_OPEN, 0, (struct reply){.open.handle = bytes_of_text("handle")});
	call_ok(g, MESSAGE_WATCH);
	call_answer(g, MESSAGE_LOOK, 0, (struct reply){.znodes = {.count = 4, .nodes = first}});
	call_ok(g, MESSAGE_RENEW);
	CHECK(zookeeper_state(g->z) == ZOOKEEPER_SERVING && g->call_count == 0);
	return g;
}

void gateway_end(struct gateway *g)
{
	session_close(g->session, g->now_ns, g->now_ns);
	zookeeper_run(g->z, g->now_ns);
	session_free(g->session);
	zookeeper_free(g->z);
	CHECK(g->figures.connections == 0 && g->figures.watches == 0);
	CHECK(g->figures.open_requests == 0 && g->figures.buffered_bytes == 0);
	arena_release(&g->arena);
	buffer_release(&g->record);
	free(g);
}

/* ---- the master ----------------------------------------------------------------------------- */

uint32_t calls_of(const struct gateway *g, enum message_kind kind)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < g->call_count; i++)
		count += g->calls[i].r.kind == kind;
	return count;
}

static uint32_t place_of(const struct gateway *g, enum message_kind kind, uint32_t n)
{
	for (uint32_t i = 0; i < g->call_count; i++) {
		if (g->calls[i].r.kind == kind && n-- == 0)
			return i;
	}
	CHECK_UNREACHABLE("no such call waits");
}

const struct request *call_of(const struct gateway *g, enum message_kind kind, uint32_t n)
{
	return &g->calls[place_of(g, kind, n)].r;
}

void call_answer(struct gateway *g, enum message_kind kind, uint32_t n, struct reply r)
{
	const uint32_t place = place_of(g, kind, n);
	const struct sent_call call = g->calls[place];
	struct znode_view *nodes = NULL;

	memmove(&g->calls[place], &g->calls[place + 1], (--g->call_count - place) * sizeof(call));
	r.kind = kind;
	if (r.error == ERROR_OK && r.revision == 0 && kind != MESSAGE_RENEW)
		r.revision = ++g->revision;
	if ((kind == MESSAGE_LOOK || kind == MESSAGE_CHANGE) && r.znodes.nodes == NULL &&
	    r.znodes.refusal == ERROR_OK) {
		r.znodes.count = kind == MESSAGE_LOOK ? call.r.look.count : call.r.change.count;
		r.znodes.nodes = nodes = mem_zalloc((r.znodes.count + 1) * sizeof(*nodes));
		for (uint32_t i = 0; i < r.znodes.count; i++)
			nodes[i].instance = 1;
	}
	session_message(g->session, g->now_ns, g->link, call.id, &r);
	gateway_run(g);
	free(nodes);
}

void call_ok(struct gateway *g, enum message_kind kind)
{
	struct reply r = {0};

	if (kind == MESSAGE_VISIT) {
		r.visit.guest = g->revision;
		r.visit.lease_ns = call_of(g, kind, 0)->visit.lease_ns;
	}
	call_answer(g, kind, 0, r);
}

void event_push(struct gateway *g, enum wire_event_kind kind, const char *name, struct bytes rights)
{
	const struct wire_event e = {.kind = kind,
				     .handle_number = 1,
				     .name = bytes_of_text(name),
				     .revision = ++g->revision,
				     .rights = rights};
	const struct reply push = {.kind = MESSAGE_WATCH, .revision = e.revision, .watch = {1, &e}};

	session_message(g->session, g->now_ns, g->link, 0, &push);
	gateway_run(g);
}

/* ---- clients -------------------------------------------------------------------------------- */

struct zookeeper_client *client_new(struct gateway *g)
{
	return zookeeper_client_new(g->z, g->now_ns, bytes_of_text("10.0.0.1"), 4000, BYTES_NONE,
				    g);
}

struct zk_writer *request_begin(struct gateway *g, int32_t xid, int32_t opcode)
{
	buffer_clear(&g->record);
	g->w = (struct zk_writer){&g->record, false};
	(void)zk_write_later(&g->w);
	zk_write_int(&g->w, xid);
	zk_write_int(&g->w, opcode);
	return &g->w;
}

void request_send(struct gateway *g, struct zookeeper_client *c)
{
	zk_write_length(&g->w, 0);
	CHECK(!g->w.failed);
	zookeeper_client_received(c, g->now_ns, buffer_view(&g->record));
	gateway_run(g);
}

void client_greet(struct gateway *g, struct zookeeper_client *c, uint64_t guest, int64_t seen_zxid)
{
	/* The version of the protocol and the zxid stand where a request has its header. */
	struct zk_writer *w = request_begin(g, 0, (int32_t)(seen_zxid >> 32));

	zk_write_int(w, (int32_t)seen_zxid);
	zk_write_int(w, TIMEOUT_NS / NS_PER_MS);
	zk_write_long(w, (int64_t)guest);
	zk_write_text(w, bytes_of_text("sixteen letters."));
	request_send(g, c);
}

struct zookeeper_client *client_connected(struct gateway *g)
{
	struct zookeeper_client *c = client_new(g);

	client_greet(g, c, 0, 0);
	call_ok(g, MESSAGE_VISIT);
	call_ok(g, MESSAGE_RENEW);
	CHECK(client_get(g, c).is_there);
	return c;
}

struct got client_get(struct gateway *g, struct zookeeper_client *c)
{
	struct zk_reader unsent = {zookeeper_client_unsent(c, g->now_ns), false};
	struct got got = {.is_there = unsent.rest.size > 0};

	if (!got.is_there)
		return got;
	CHECK(arena_copy(&g->arena, zk_read_text(&unsent), &got.body.rest) && !unsent.failed);
	zookeeper_client_sent(c, 4 + got.body.rest.size);
	got.xid = zk_read_int(&got.body);
	got.zxid = zk_read_long(&got.body);
	got.error = zk_read_int(&got.body);
	CHECK(!got.body.failed);
	gateway_run(g);
	return got;
}
