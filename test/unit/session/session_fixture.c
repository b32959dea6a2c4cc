/* See session_fixture.h. */
#include "session_fixture.h"

void look(struct client *c)
{
	uint32_t count;
	const struct session_action *a = session_actions(c->s, &count);

	assert_true(count <= ACTIONS);
	if (count > 0)
		memcpy(c->got, a, count * sizeof(*a));
	c->count = count;
	session_actions_done(c->s);
	assert_null(session_invariants(c->s));
}

const struct session_action *find(const struct client *c, enum session_action_kind kind)
{
	for (uint32_t i = 0; i < c->count; i++) {
		if (c->got[i].kind == kind)
			return &c->got[i];
	}
	return NULL;
}

uint32_t count_of(const struct client *c, enum session_action_kind kind)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < c->count; i++)
		n += c->got[i].kind == kind ? 1 : 0;
	return n;
}

const struct session_action *sent(const struct client *c, enum message_kind kind)
{
	for (uint32_t i = 0; i < c->count; i++) {
		if (c->got[i].kind == SESSION_SEND && c->got[i].request.kind == kind)
			return &c->got[i];
	}
	return NULL;
}

const struct session_action *done(const struct client *c, const void *context)
{
	for (uint32_t i = 0; i < c->count; i++) {
		if (c->got[i].kind == SESSION_DONE && c->got[i].context == context)
			return &c->got[i];
	}
	return NULL;
}

void at(struct client *c, int64_t after_ns)
{
	c->now += after_ns;
	session_tick(c->s, c->now);
	look(c);
}

void begin_with(struct client *c, const char *const *servers, uint32_t count)
{
	struct session_config config = {
		.grace_ns = 45 * NS_PER_S,
		.connect_ns = 10 * NS_PER_S,
		.drift_ppm = DRIFT_PPM_DEFAULT,
		.seed = 7,
		.server_count = count,
		.servers = servers,
	};

	memset(c, 0, sizeof(*c));
	c->now = START;
	c->s = session_new(&config, c->now);
	look(c);
}

void begin(struct client *c)
{
	static const char *const servers[] = {"a:1", "b:2", "c:3", "d:4", "e:5"};

	begin_with(c, servers, 5);
}

void end(struct client *c)
{
	session_free(c->s);
}

void answer_question(struct client *c, uint64_t q, const char *address, uint64_t epoch)
{
	struct reply r = {.kind = MESSAGE_FIND_MASTER, .epoch = {epoch}};

	r.find_master.address = bytes_of_text(address);
	session_answer(c->s, c->now, q, true, &r);
	look(c);
}

void answer_unavailable(struct client *c, uint64_t q)
{
	struct reply r = {.kind = MESSAGE_FIND_MASTER, .error = ERROR_UNAVAILABLE};

	session_answer(c->s, c->now, q, false, &r);
	look(c);
}

void message(struct client *c, uint64_t link, uint64_t call_id, const struct reply *r)
{
	session_message(c->s, c->now, link, call_id, r);
	look(c);
}

void refuse(struct client *c, uint64_t link, uint64_t call_id, enum message_kind kind, enum error e)
{
	struct reply r = {.kind = kind, .error = e};

	message(c, link, call_id, &r);
}

struct connected client_connect(struct client *c)
{
	struct reply created = {.kind = MESSAGE_CREATE_SESSION, .epoch = {3}};
	struct connected to;
	uint64_t attach;

	answer_question(c, find(c, SESSION_ASK)->question, "c:3", 3);
	to.link = find(c, SESSION_CONNECT)->link;
	assert_string_equal(session_server(c->s, find(c, SESSION_CONNECT)->server), "c:3");
	attach = sent(c, MESSAGE_CREATE_SESSION)->call_id;
	created.create_session.session.n = 77;
	created.create_session.lease_ns = LEASE;
	message(c, to.link, attach, &created);
	assert_int_equal(session_state(c->s), SESSION_SAFE);
	to.keepalive = sent(c, MESSAGE_KEEP_ALIVE)->call_id;
	assert_false(sent(c, MESSAGE_KEEP_ALIVE)->request.keep_alive.immediate);
	return to;
}

void kept_alive(struct client *c, struct connected *at_link, int64_t held, int64_t left,
		uint64_t epoch)
{
	struct reply r = {.kind = MESSAGE_KEEP_ALIVE, .epoch = {epoch}};

	r.keep_alive.held_ns = held;
	r.keep_alive.left_ns = left;
	message(c, at_link->link, at_link->keepalive, &r);
	at_link->keepalive = sent(c, MESSAGE_KEEP_ALIVE)->call_id;
}

struct connected fail_over(struct client *c, struct connected from, const char *address,
			   uint64_t epoch)
{
	struct connected to;

	session_link_lost(c->s, c->now, from.link, NULL);
	look(c);
	answer_question(c, find(c, SESSION_ASK)->question, address, epoch);
	to.link = find(c, SESSION_CONNECT)->link;
	assert_true(sent(c, MESSAGE_KEEP_ALIVE)->request.keep_alive.immediate);
	assert_int_equal(sent(c, MESSAGE_KEEP_ALIVE)->request.session.n, 77);
	to.keepalive = sent(c, MESSAGE_KEEP_ALIVE)->call_id;
	return to;
}

struct wire_grant a_grant(void)
{
	return (struct wire_grant){
		.present = true,
		.sequencer = bytes_of_text("/ls/local/a|of a grant"),
		.fencing_token = 5,
	};
}

void call_by(struct client *c, uint32_t handle, enum message_kind kind, int64_t deadline_ns,
	     void *context)
{
	struct request r = {.kind = kind, .handle = {(const uint8_t *)&handle, sizeof(handle)}};
	struct session_request q = {
		.request = &r,
		.deadline_ns = deadline_ns,
		.handle_number = handle,
		.context = context,
	};

	session_call(c->s, c->now, &q);
	look(c);
}

void call(struct client *c, enum message_kind kind, int64_t deadline_ns, void *context)
{
	call_by(c, 9, kind, deadline_ns, context);
}

uint64_t call_multi(struct client *c, const struct wire_multi_op *ops, uint32_t count,
		    void *context)
{
	struct request r = {.kind = MESSAGE_MULTI, .multi = {.count = count, .ops = ops}};
	struct session_request q = {.request = &r, .deadline_ns = TIME_NEVER, .context = context};
	uint64_t id = session_call(c->s, c->now, &q);

	look(c);
	return id;
}

uint64_t call_open(struct client *c, enum wire_create create, int64_t deadline_ns, void *context)
{
	struct request r = {.kind = MESSAGE_OPEN};
	struct session_request q = {
		.request = &r,
		.deadline_ns = deadline_ns,
		.context = context,
	};
	uint64_t id;

	r.open.path = bytes_of_text("/ls/local/a");
	r.open.create = create;
	id = session_call(c->s, c->now, &q);
	look(c);
	return id;
}

void answer_open(struct client *c, uint64_t link, uint64_t call_id)
{
	static const uint8_t token[4] = {1, 2, 3, 4};
	struct reply r = {.kind = MESSAGE_OPEN};

	r.open.handle = (struct bytes){token, sizeof(token)};
	message(c, link, call_id, &r);
}

void opened(struct client *c, uint64_t link)
{
	int context;

	call_open(c, WIRE_CREATE_NEVER, TIME_NEVER, &context);
	answer_open(c, link, sent(c, MESSAGE_OPEN)->call_id);
	assert_int_equal(done(c, &context)->reply.error, ERROR_OK);
}
