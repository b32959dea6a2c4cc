/* Carries encoded messages. While there are faults, it loses, delays and repeats them. */
#include "world.h"

#include "base/check.h"
#include "wire/codec.h"

#define MESSAGE_MAX_BYTES ((size_t)64 << 10)
#define LATE_TICKS_MAX 300

static void enqueue(struct world *w, struct packet p, bool is_late)
{
	if (w->packet_count == PACKETS_MAX || (w->has_faults && world_one_in(w, 40))) {
		buffer_release(&p.bytes);
		return;
	}
	p.due_tick = w->tick + 1 + rng_below(&w->rng, is_late ? LATE_TICKS_MAX : 3);
	w->packets[w->packet_count++] = p;
}

void net_send_request(struct world *w, struct call call, const struct request *r)
{
	struct packet p = {.call = call};

	buffer_init(&p.bytes, MESSAGE_MAX_BYTES);
	world_require(w, wire_encode_request(r, &p.bytes) == ERROR_OK, "a request is not encoded");
	enqueue(w, p, w->has_faults && world_one_in(w, 20));
}

void net_send_reply(struct world *w, struct call call, const struct reply *r)
{
	struct packet p = {.call = call, .is_reply = true};

	buffer_init(&p.bytes, MESSAGE_MAX_BYTES);
	world_require(w, wire_encode_reply(r, &p.bytes) == ERROR_OK, "an answer is not encoded");
	enqueue(w, p, w->has_faults && world_one_in(w, 20));
}

static void deliver(struct world *w, const struct packet *p)
{
	const struct bytes b = buffer_view(&p->bytes);
	const char *trouble = NULL;
	struct request request;
	struct reply reply;
	struct arena arena;

	arena_init(&arena, MESSAGE_MAX_BYTES);
	if (p->is_reply &&
	    wire_decode_reply(MESSAGE_INIT_CELL, b, &arena, &reply, &trouble) == ERROR_OK)
		admin_reply(w, p->call, &reply);
	else if (!p->is_reply &&
		 wire_decode_request(MESSAGE_INIT_CELL, b, &arena, &request, &trouble) == ERROR_OK)
		machine_request(w, p->call, &request);
	else
		world_require(w, false, "a message is not decoded");
	arena_release(&arena);
}

void net_tick(struct world *w)
{
	for (uint32_t i = 0; i < w->packet_count;) {
		struct packet p = w->packets[i];
		const enum stage stage = w->machines[p.call.machine].stage;

		if (p.due_tick > w->tick ||
		    (!p.is_reply && stage != STAGE_WAIT && stage != STAGE_RUN)) {
			i++;
			continue;
		}
		w->packets[i] = w->packets[--w->packet_count];
		deliver(w, &p);
		if (w->has_faults && world_one_in(w, 6))
			enqueue(w, p, true);
		else
			buffer_release(&p.bytes);
	}
}
