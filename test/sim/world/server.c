/*
 * Does for the engine what daemon/net does: takes requests and gives answers, as envelopes in
 * bytes.
 */
#include "apps/cacher.h"
#include "apps/pruner.h"
#include "apps/watcher.h"
#include "apps/reaper.h"
#include "claims/claims.h"
#include "lines/lines.h"
#include "gateways/gateways.h"
#include "members/members.h"

#include <stdio.h>
#include <string.h>

#include "wire/codec.h"

#define ARENA_MAX_BYTES ((size_t)16 << 20)
#define LATE_PPM 300000     /* share of the entries that timers propose */
#define LATE_TURN_PPM 10000 /* share of a serving host's steps */
/* Questions are held for so long, and answered a little later. */
#define QUESTION_MAX_NS (SESSION_QUESTION_HOLD_NS + 500 * NS_PER_MS)
#define STOLEN_EVERY 32 /* one of so many requests is repeated by another client */
/* Lock-delays for which nobody waits end in groups of half this size (locks/delays.c). */
#define DELAY_ENDS_MAX 256

/* A call that the master still has to answer. */
struct server_call {
	uint64_t id;
	uint64_t pipe, call_id; /* of the stream that it came by; otherwise: */
	uint64_t question;
	uint32_t app, life;
	int64_t asked_ns;
	struct session_id reported; /* by a ReportDeath */
	uint64_t reported_nonce;
	bool stolen; /* it came from a client that does not own the session */
	UT_hash_handle hh;
};

struct sim_server {
	struct server_call *calls; /* owned */
	uint64_t last_call;
	struct sim_waits waits;
};

static bool is_operators(uint64_t question)
{
	return question == QUESTION_OF_OPERATOR || question == QUESTION_OF_EVICTION ||
	       question == QUESTION_OF_PRUNER || question == QUESTION_OF_HISTORY_LIMITS;
}

/* ---- out ------------------------------------------------------------------------------------ */

static void send_envelope(struct host *h, uint64_t pipe, uint64_t call_id, const struct reply *r)
{
	struct buffer bytes;

	buffer_init(&bytes, WIRE_MESSAGE_MAX_BYTES * 2);
	if (wire_encode_server_envelope(call_id, r, &bytes) != ERROR_OK)
		sim_fail(h->world, "r%u: an answer to %s cannot be encoded", h->id.n,
			 message_kind_name(r->kind));
	else
		sim_pipe_to_app(h->world, pipe, &bytes);
	buffer_release(&bytes);
}

static void send_answer(struct host *h, const struct server_call *c, const struct reply *r)
{
	struct buffer bytes;
	enum error e;

	buffer_init(&bytes, WIRE_MESSAGE_MAX_BYTES * 2);
	e = r->error == ERROR_OK ? wire_encode_reply(r, &bytes) : ERROR_OK;
	if (e != ERROR_OK)
		sim_fail(h->world, "r%u: an answer cannot be encoded", h->id.n);
	/* A refusal tells the session core nothing except that it was refused. */
	sim_answer(h, c->app, c->life, c->question, r->error == ERROR_OK, &bytes);
	buffer_release(&bytes);
}

static void send_reply(struct host *h, const struct engine_answer *out)
{
	struct server_call *c;

	HASH_FIND(hh, h->server->calls, &out->call.n, sizeof(out->call.n), c);
	if (c == NULL) {
		sim_fail(h->world, "r%u answers call %llu, which it does not owe an answer",
			 h->id.n, (unsigned long long)out->call.n);
		return;
	}
	sim_lines_reply(h, c->id, out->reply);
	if (c->stolen && out->reply->error == ERROR_OK)
		sim_fail(h->world, "r%u carries out %s for a client that does not own the session",
			 h->id.n, message_kind_name(out->reply->kind));
	else if (c->stolen)
		sim_hash(h->world, h->index, out->reply->error, c->id);
	else if (c->question == QUESTION_OF_REAPER)
		sim_reaper_replied(h->world, c->reported, c->reported_nonce, out->reply);
	else if (c->question != 0)
		send_answer(h, c, out->reply);
	else
		send_envelope(h, c->pipe, c->call_id, out->reply);
	HASH_DEL(h->server->calls, c);
	free(c);
}

/*
 * Keeps an entry that a mastership's timer proposed, so that a copy turns up again under a later
 * master. It must do no harm then: a stalled former master ends nothing. The order of the log
 * already rules most of that out; the guard in the entry must hold as well.
 */
static void keep_for_later(struct host *h, const struct entry *e)
{
	struct sim_apps *apps = h->world->apps;
	struct sim_late *late;
	struct buffer bytes;

	if ((e->guard_epoch.n == 0 && e->kind != ENTRY_NODE_REAP) || h->world->calm ||
	    !rng_chance(&h->world->host_rng, LATE_PPM) || apps->late_count == LATE_MAX)
		return;
	buffer_init(&bytes, VALUE_MAX_BYTES);
	/* A large entry would count as the traffic of the next burst (gray/bounds.c). */
	if (codec_encode_entry(e, &bytes) == ERROR_OK &&
	    (h->world->gray == NULL || bytes.size <= 1024)) {
		late = &apps->late[apps->late_count++];
		late->epoch = h->epoch.n;
		late->size = bytes.size;
		late->bytes = mem_dup(bytes.data, bytes.size);
	}
	buffer_release(&bytes);
}

/* Leaves out entries of the same mastership, which may rely on its own order. */
bool sim_server_late_entry(struct host *h)
{
	struct sim_apps *apps = h->world->apps;
	struct sim_late *late;
	uint32_t at;

	if (apps->late_count == 0 || !sim_host_serves(h) ||
	    !rng_chance(&h->world->host_rng, LATE_TURN_PPM))
		return false;
	at = (uint32_t)rng_below(&h->world->host_rng, apps->late_count);
	late = &apps->late[at];
	if (late->epoch == h->epoch.n)
		return false;
	(void)!paxos_propose(h->paxos, sim_host_now(h), (struct bytes){late->bytes, late->size});
	free(late->bytes);
	*late = apps->late[--apps->late_count];
	return true;
}

static void send_pushes(struct host *h, const struct engine_output *out, bool early)
{
	for (uint32_t i = 0; i < out->push_count; i++)
		if (out->pushes[i].is_early == early)
			send_envelope(h, out->pushes[i].stream.n, 0, &out->pushes[i].reply);
}

static void delay_ends_check(struct host *h, const struct engine_output *out)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < out->proposal_count; i++) {
		const struct entry *e = &out->proposals[i];
		const struct node *n;

		if (e->kind != ENTRY_LOCK_DELAY_END)
			continue;
		n = cell_node(h->cell, e->lock_delay_end.instance);
		count += n != NULL && !n->ephemeral && n->lock != NULL &&
			 n->lock->waiter_count == 0;
	}
	if (count > DELAY_ENDS_MAX)
		sim_fail(h->world, "r%u ends %u lock-delays at once, though nobody waits for them",
			 h->id.n, count);
}

void sim_server_carry_out(struct host *h, const struct engine_output *out)
{
	delay_ends_check(h, out);
	sim_waits_output(h, &h->server->waits, out);
	send_pushes(h, out, true);
	for (uint32_t i = 0; i < out->answer_count; i++)
		if (!sim_is_member_call(out->answers[i].call))
			send_reply(h, &out->answers[i]);
	send_pushes(h, out, false);
	for (uint32_t i = 0; i < out->proposal_count; i++)
		keep_for_later(h, &out->proposals[i]);
}

/* ---- in ------------------------------------------------------------------------------------- */

static struct server_call *call_new(struct host *h, const struct sim_packet *p, uint64_t call_id)
{
	struct server_call *c = mem_zalloc(sizeof(*c));

	c->id = ++h->server->last_call;
	c->pipe = p->pipe;
	c->call_id = call_id;
	c->question = p->question;
	c->asked_ns = h->world->now_ns;
	c->app = p->app;
	c->life = p->life;
	HASH_ADD(hh, h->server->calls, id, sizeof(c->id), c);
	return c;
}

/*
 * Makes a request in the name of the app. Each client has a name, and a session serves no other
 * client: one that repeats a request that it has seen is refused, by a new master too.
 */
static void ask_as(struct host *h, const struct server_call *c, struct request *r)
{
	struct sim_packet nowhere = {0};
	struct server_call *stolen;
	const uint64_t id = c->id;
	char name[64];

	snprintf(name, sizeof(name), "spiffe://sim/client/%u", c->app);
	r->principal = bytes_of_text(is_operators(c->question) ? "uid:0" : name);
	sim_claims_request(c->app, r);
	sim_lines_request(h, id, c->app, c->life, r);
	sim_waits_request(h, &h->server->waits, c->app, r);
	sim_gateways_request(h->world, r);
	engine_request(h->engine, sim_host_time(h), (struct call_id){id},
		       (struct stream_id){c->pipe}, r);
	sim_host_drain(h);
	if (r->session.n == 0 || h->server == NULL || id % STOLEN_EVERY != 0)
		return;
	stolen = call_new(h, &nowhere, 0);
	stolen->stolen = true;
	r->principal = id / STOLEN_EVERY % 2 == 0 ? BYTES_NONE
						  : bytes_of_text("spiffe://sim/client/thief");
	engine_request(h->engine, sim_host_time(h), (struct call_id){stolen->id},
		       (struct stream_id){0}, r);
	sim_host_drain(h);
}

void sim_server_packet(struct host *h, const struct sim_packet *p)
{
	struct bytes b = {p->data, p->size};
	const char *trouble = NULL;
	struct request r = {0};
	uint64_t call_id = 0;
	struct arena arena;
	enum error e;

	if (!sim_pipe_reaches(h, p))
		return;
	arena_init(&arena, ARENA_MAX_BYTES);
	if (p->question == QUESTION_OF_OPERATOR)
		e = wire_decode_request(MESSAGE_REVOKE_LOCK, b, &arena, &r, &trouble);
	else if (p->question == QUESTION_OF_EVICTION)
		e = wire_decode_request(MESSAGE_END_SESSION_OF, b, &arena, &r, &trouble);
	else if (p->question == QUESTION_OF_PRUNER)
		e = wire_decode_request(MESSAGE_PRUNE, b, &arena, &r, &trouble);
	else if (p->question == QUESTION_OF_HISTORY_LIMITS)
		e = wire_decode_request(MESSAGE_SET_HISTORY_LIMITS, b, &arena, &r, &trouble);
	else if (p->question == QUESTION_OF_REAPER)
		e = wire_decode_request(MESSAGE_REPORT_DEATH, b, &arena, &r, &trouble);
	else if (p->question != 0)
		e = wire_decode_request(MESSAGE_FIND_MASTER, b, &arena, &r, &trouble);
	else
		e = wire_decode_client_envelope(b, &arena, &call_id, &r, &trouble);
	if (e != ERROR_OK) {
		sim_fail(h->world, "r%u: a request does not survive its encoding: %s", h->id.n,
			 trouble == NULL ? error_text(e) : trouble);
	} else {
		struct server_call *c = call_new(h, p, call_id);

		sim_hash(h->world, h->index, r.kind, r.session.n ^ r.number << 32);
		if (r.kind == MESSAGE_REPORT_DEATH) {
			c->reported = r.report_death.session;
			c->reported_nonce = r.report_death.nonce;
		}
		ask_as(h, c, &r);
	}
	arena_release(&arena);
}

void sim_server_pipe_closed(struct host *h, uint64_t pipe)
{
	struct server_call *c, *next;

	HASH_ITER(hh, h->server->calls, c, next) {
		if (c->pipe != pipe || c->question != 0)
			continue;
		sim_lines_reply(h, c->id, NULL);
		engine_call_gone(h->engine, (struct call_id){c->id});
		HASH_DEL(h->server->calls, c);
		free(c);
	}
	engine_stream_closed(h->engine, (struct stream_id){pipe});
	sim_host_drain(h);
}

/* ---- life ----------------------------------------------------------------------------------- */

void sim_server_start(struct host *h)
{
	h->server = mem_zalloc(sizeof(*h->server));
}

void sim_server_release(struct host *h)
{
	struct server_call *c, *next;

	if (h->server == NULL)
		return;
	HASH_ITER(hh, h->server->calls, c, next) {
		HASH_DEL(h->server->calls, c);
		free(c);
	}
	free(h->server);
	h->server = NULL;
}

void sim_server_check_questions(struct host *h)
{
	const struct world *w = h->world;

	if (h->server == NULL || h->state != HOST_UP || w->options->profile->leases_void)
		return;
	for (const struct server_call *c = h->server->calls; c != NULL; c = c->hh.next) {
		int64_t since_ns = c->asked_ns > h->resumed_ns ? c->asked_ns : h->resumed_ns;

		if (c->question != 0 && !is_operators(c->question) &&
		    c->question != QUESTION_OF_REAPER && w->now_ns - since_ns > QUESTION_MAX_NS)
			sim_fail(h->world, "r%u never answers the question of a%u", h->id.n,
				 c->app);
	}
}

const char *sim_server_invariants(const struct host *h)
{
	return master_invariants(engine_master(h->engine));
}

void sim_server_counters(const struct host *h, struct master_counters *ret_counters)
{
	master_counters(engine_master(h->engine), ret_counters);
}
