/*
 * Member calls: calls about members, between the tools and the replicas, in bytes. The caller goes
 * from replica to replica until a master answers, and repeats a call that is refused for the
 * moment, as libchubby/admin/operator.c and daemon/commands/join.c do.
 */
#include "members/members.h"
#include "scenario/scenario.h"

#include <string.h>

#include "wire/codec.h"

#define PATIENCE_NS (2 * NS_PER_S) /* how long a caller waits for one replica */
#define AGAIN_NS (500 * NS_PER_MS)
#define NOT_MASTER_PAUSE_NS (100 * NS_PER_MS)
#define GIVE_UP_NS (40 * NS_PER_S)
#define SETTLED_NS (5 * NS_PER_S) /* time for a master that knows which member is gone */
#define REPLY_MAX_BYTES ((size_t)1 << 20)

/* The number of a call at a replica: this bit, the caller, the attempt. */
#define IS_MEMBER_CALL (UINT64_C(1) << 62)
#define CALLER_SHIFT 48

static uint64_t call_of(uint32_t caller, uint64_t attempt)
{
	return IS_MEMBER_CALL | (uint64_t)caller << CALLER_SHIFT | attempt;
}

bool sim_is_member_call(struct call_id call)
{
	return (call.n & IS_MEMBER_CALL) != 0;
}

static struct sim_member_packet *packet_new(uint32_t caller, uint64_t attempt,
					    enum message_kind kind, const struct buffer *bytes)
{
	struct sim_member_packet *p = mem_zalloc(sizeof(*p) + bytes->size);

	p->caller = caller;
	p->attempt = attempt;
	p->kind = kind;
	p->size = bytes->size;
	if (bytes->size > 0)
		memcpy(p->data, bytes->data, bytes->size);
	return p;
}

/* ---- the caller ----------------------------------------------------------------------------- */

/* Draws whether a message is lost for good. A connection makes up for lost packets, as long as it
 * lasts. */
static bool is_lost(struct world *w)
{
	return !w->calm && rng_chance(&w->net_rng, w->net.loss_ppm / 4);
}

static void ask_later(struct world *w, uint32_t who, int64_t wait_ns)
{
	sim_push(w, &(struct sim_event){.at_ns = w->now_ns + wait_ns,
					.kind = EVENT_MEMBER_CALL,
					.target = who,
					.number = w->members->calls[who].attempt});
}

static void ask(struct world *w, uint32_t who)
{
	struct sim_member_call *e = &w->members->calls[who];
	struct buffer bytes;

	buffer_init(&bytes, WIRE_MESSAGE_MAX_BYTES);
	if (wire_encode_request(&e->request, &bytes) != ERROR_OK)
		sim_fail(w, "a call about members cannot be encoded");
	e->attempt = ++w->members->attempts;
	e->asked = true;
	if (!is_lost(w))
		sim_push(w, &(struct sim_event){.at_ns = sim_net_arrival(w, who, e->target),
						.kind = EVENT_MEMBER_CALL_TO_HOST,
						.target = e->target,
						.payload = packet_new(who, e->attempt,
								      e->request.kind, &bytes)});
	buffer_release(&bytes);
	ask_later(w, who,
		  sim_stretched(w, rng_between(&w->member_rng, PATIENCE_NS / 2, PATIENCE_NS)));
}

static void draw_bytes(struct world *w, uint8_t bytes[WIRE_INCARNATION_BYTES])
{
	for (int i = 0; i < WIRE_INCARNATION_BYTES; i++)
		bytes[i] = (uint8_t)rng_below(&w->member_rng, 256);
}

void sim_member_call_begin(struct world *w, uint32_t who, const struct request *r)
{
	struct sim_member_call *e = &w->members->calls[who];

	CHECK(!e->open);
	e->open = true;
	e->request = *r;
	e->request.cell = bytes_of_text("sim");
	e->began_ns = w->now_ns;
	e->until_ns = w->now_ns + sim_stretched(w, GIVE_UP_NS);
	e->target = (uint32_t)rng_below(&w->member_rng, w->host_count);
	if (w->scenario != NULL && sim_scenario_master(w) != NULL)
		e->target = sim_scenario_master(w)->index;
	if (r->kind == MESSAGE_CHANGE_MEMBER && r->change_member.change == WIRE_MEMBER_ADD) {
		draw_bytes(w, e->token);
		e->request.change_member.token = (struct bytes){e->token, sizeof(e->token)};
	}
	ask(w, who);
}

void sim_member_call_join(struct world *w, struct host *h, const uint8_t *token)
{
	struct sim_member_call *e = &w->members->calls[h->index];
	struct request r = {.kind = MESSAGE_JOIN};

	CHECK(h->spare);
	draw_bytes(w, e->life);
	r.join.incarnation = (struct bytes){e->life, sizeof(e->life)};
	r.join.address = r.join.peer_address = bytes_of_text(h->address);
	if (token != NULL) {
		memcpy(e->token, token, sizeof(e->token));
		r.join.token = (struct bytes){e->token, sizeof(e->token)};
	}
	sim_member_call_begin(w, h->index, &r);
}

static struct incarnation incarnation_of(const uint8_t life[WIRE_INCARNATION_BYTES])
{
	struct incarnation i = {0};

	for (int k = 0; k < 8; k++) {
		i.high = i.high << 8 | life[k];
		i.low = i.low << 8 | life[8 + k];
	}
	return i;
}

static void over(struct world *w, uint32_t who, enum error error, const struct reply *r)
{
	struct sim_member_call *e = &w->members->calls[who];

	e->open = e->asked = false;
	sim_hash(w, who, (uint64_t)error, e->attempt);
	if (who >= CALL_OF_TRANSFER)
		sim_transfer_answered(w, &e->request, error);
	else if (who == CALL_OF_OPERATOR)
		sim_operator_answered(w, e, error);
	else if (error == ERROR_OK)
		sim_host_join(&w->hosts[who], r, incarnation_of(e->life));
}

/* Returns whether a refusal is only for the moment: the master may change, or another change may be
 * under way. */
static bool is_for_now(enum error e)
{
	return e == ERROR_BUSY || e == ERROR_UNAVAILABLE || e == ERROR_NOT_MASTER ||
	       e == ERROR_CANCELLED || e == ERROR_DEADLINE_EXCEEDED;
}

static void answered(struct world *w, uint32_t who, const struct sim_member_packet *p)
{
	struct sim_member_call *e = &w->members->calls[who];
	const char *trouble = NULL;
	struct reply r = {0};
	struct arena arena;

	if (!e->open || !e->asked || p->attempt != e->attempt)
		return;
	if (who >= CALL_OF_TRANSFER ? p->error == ERROR_NOT_MASTER : is_for_now(p->error)) {
		e->asked = false;
		if (p->master.n != 0)
			e->target = p->master.n - 1;
		else if (p->error == ERROR_NOT_MASTER)
			e->target = (e->target + 1) % w->host_count;
		e->attempt = ++w->members->attempts;
		ask_later(w, who, p->error == ERROR_NOT_MASTER ? NOT_MASTER_PAUSE_NS : AGAIN_NS);
		return;
	}
	arena_init(&arena, REPLY_MAX_BYTES);
	if (p->error == ERROR_OK && wire_decode_reply(p->kind, (struct bytes){p->data, p->size},
						      &arena, &r, &trouble) != ERROR_OK)
		sim_fail(w, "the answer to a call about members does not survive its encoding: %s",
			 trouble == NULL ? "" : trouble);
	else
		over(w, who, p->error, &r);
	arena_release(&arena);
}

/* Handles the end of a wait: no replica answered in time, or it is time to ask again. */
static void wake(struct world *w, uint32_t who, uint64_t attempt)
{
	struct sim_member_call *e = &w->members->calls[who];

	if (!e->open || e->attempt != attempt)
		return;
	if (e->asked) {
		sim_push(w, &(struct sim_event){.at_ns = sim_net_arrival(w, who, e->target),
						.kind = EVENT_MEMBER_CALL_GONE,
						.target = e->target,
						.number = call_of(who, attempt)});
		e->target = (e->target + 1) % w->host_count;
	}
	if (w->now_ns >= e->until_ns && w->masterless_ns < e->began_ns &&
	    w->now_ns - w->young_ns > sim_stretched(w, SETTLED_NS))
		sim_fail_bound(
			w, "liveness: there is a master, and a call about members came to nothing");
	/* When the faults have stopped, a change of members must be answered in the end. */
	if (w->calm ? who < CALL_OF_TRANSFER : w->now_ns < e->until_ns)
		ask(w, who);
	else
		over(w, who, ERROR_DEADLINE_EXCEEDED, NULL);
}

void sim_member_call_event(struct world *w, struct sim_event *e)
{
	if (e->kind == EVENT_MEMBER_CALL)
		wake(w, e->target, e->number);
	else
		answered(w, e->target, e->payload);
}

/* ---- the replica ---------------------------------------------------------------------------- */

void sim_member_call_arrives(struct host *h, const struct sim_member_packet *p)
{
	const char *trouble = NULL;
	struct request r = {0};
	struct arena arena;

	arena_init(&arena, REPLY_MAX_BYTES);
	if (wire_decode_request(p->kind, (struct bytes){p->data, p->size}, &arena, &r, &trouble) !=
	    ERROR_OK) {
		sim_fail(h->world, "r%u: a call about members does not survive its encoding: %s",
			 h->id.n, trouble == NULL ? "" : trouble);
	} else {
		/* These calls pass the fault of unreached.c, so a client does reach this host. */
		h->wanted_ns = h->world->now_ns;
		r.principal = bytes_of_text("spiffe://sim/administrator/sim");
		engine_request(h->engine, sim_host_time(h),
			       (struct call_id){call_of(p->caller, p->attempt)},
			       (struct stream_id){0}, &r);
		sim_host_drain(h);
	}
	arena_release(&arena);
}

void sim_member_call_answer(struct host *h, const struct engine_answer *a)
{
	uint32_t who = (uint32_t)(a->call.n >> CALLER_SHIFT & 0xff);
	uint64_t attempt = a->call.n & ((UINT64_C(1) << CALLER_SHIFT) - 1);
	struct world *w = h->world;
	struct sim_member_packet *p;
	struct buffer bytes;

	buffer_init(&bytes, WIRE_MESSAGE_MAX_BYTES);
	if (a->reply->error == ERROR_OK && wire_encode_reply(a->reply, &bytes) != ERROR_OK)
		sim_fail(w, "r%u: the answer to a call about members cannot be encoded", h->id.n);
	if (a->reply->kind == MESSAGE_TRANSFER_MASTER && who >= CALL_OF_TRANSFER &&
	    who < MEMBER_CALLS_MAX && attempt == w->members->calls[who].attempt)
		sim_transfer_check(h, &w->members->calls[who].request, a->reply);
	p = packet_new(who, attempt, a->reply->kind, &bytes);
	buffer_release(&bytes);
	p->error = a->reply->error;
	if (a->reply->master_address.size > 1)
		p->master.n = (uint32_t)(a->reply->master_address.data[1] - '0');
	sim_trace(w, "r%u answers %s%.0u: %s %.*s", h->id.n,
		  who >= CALL_OF_OPERATOR ? "the operator" : "spare ",
		  who >= CALL_OF_OPERATOR ? 0 : who + 1, error_name(p->error),
		  (int)a->reply->message.size, (const char *)a->reply->message.data);
	if (is_lost(w)) {
		free(p);
		return;
	}
	sim_push(w, &(struct sim_event){.at_ns = sim_net_arrival(w, h->index, who),
					.kind = EVENT_MEMBER_CALL_ANSWERED,
					.target = who,
					.payload = p});
}
