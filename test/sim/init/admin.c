/* The host of the command: it sends each request until there is an answer, or is interrupted. */
#include "world.h"

#define RESEND_TICKS 20
#define RUNS_MAX 4 /* among faults */
#define RUN_TICKS_MAX 10000

static const char *const step_names[STEPS] = {"ASK", "RESERVE", "MAKE", "STAGE"};

static void send_next(struct world *w, uint32_t who)
{
	struct admin *a = &w->admins[who];
	struct request r;

	if (!cell_init_next(&a->command, &a->position, &r)) {
		a->is_running = false;
		w->counts->results[a->command.result]++;
		world_trace(w, "command %u ends with %d %s", who, (int)a->command.result,
			    a->command.why);
		check_result(w, a);
		return;
	}
	a->call = (struct call){who, machine_of(a->list.names[a->position]), ++w->calls};
	a->is_delivered = false;
	a->resend_tick = w->tick + RESEND_TICKS;
	world_trace(w, "command %u sends %s to %s", who, step_names[r.init_cell.step],
		    a->list.names[a->position]);
	check_request(w, a, &r);
	net_send_request(w, a->call, &r);
}

void admin_start(struct world *w, uint32_t who)
{
	struct admin *a = &w->admins[who];
	uint8_t random[CELL_INIT_RANDOM_BYTES];
	const char *names[LIST_MAX];

	for (uint32_t i = 0; i < a->list.count; i++)
		names[i] = a->list.names[i];
	world_random(w, random, sizeof(random));
	world_trace(w, "command %u starts", who);
	cell_init_begin(&a->command, a->list.count, names, a->source, random);
	a->is_running = true;
	a->members = 0;
	send_next(w, who);
}

void admin_reply(struct world *w, struct call call, const struct reply *r)
{
	struct admin *a = &w->admins[call.admin];

	/* The transport drops the answer to a call that was given up. */
	if (!a->is_running || call.id != a->call.id)
		return;
	a->members &= ~(1u << a->position);
	a->members |= (uint32_t)(r->init_cell.state == WIRE_INIT_MEMBER) << a->position;
	cell_init_answer(&a->command, r, world_unix_ms(w));
	send_next(w, call.admin);
}

void admin_tick(struct world *w, uint32_t who)
{
	struct admin *a = &w->admins[who];

	if (!a->is_running) {
		if (w->has_faults && a->runs < RUNS_MAX && world_one_in(w, 15)) {
			a->runs++;
			admin_start(w, who);
		}
	} else if (w->has_faults && world_one_in(w, 70)) {
		world_trace(w, "command %u is interrupted", who);
		w->counts->interruptions[a->command.step][a->command.done][a->is_delivered]++;
		a->is_running = false;
	} else if (w->tick >= a->resend_tick) {
		send_next(w, who);
	}
}

bool admin_run(struct world *w, uint32_t who)
{
	const struct admin *a = &w->admins[who];

	if (!a->is_running)
		admin_start(w, who);
	for (uint32_t n = 0; a->is_running && w->failure == NULL; n++) {
		world_require(w, n < RUN_TICKS_MAX, "a command does not end");
		world_tick(w);
	}
	return a->command.result == CELL_INIT_MADE || a->command.result == CELL_INIT_EXISTED;
}
