/*
 * Visitors: clients by the thousand, as a large cell has them. Each takes some locks that no other
 * client wants, and then only keeps its session. All of them lose their master at one moment, and
 * come back at one moment; now and then half of them vanish together, with all that they held.
 *
 * No visitor does anything to lose its session, so none may lose it.
 */
#include "fleet/fleet.h"

#include <stdio.h>
#include <string.h>

#define VISITORS_MIN_PART 3 /* at least a third of the profile's maximum come */
#define VISITOR_LEASE_MIN_NS (5 * NS_PER_S)
#define VISITOR_LEASE_MAX_NS (12 * NS_PER_S)
#define VISITOR_GRACE_NS (45 * NS_PER_S)
/* The next master counts all of these lock-delays from the same moment on, so they end together. */
#define VISITOR_DELAY_NS (12 * NS_PER_S)
/* They vanish early enough that their sessions end in time. */
#define EXODUS_FROM_NS (6 * NS_PER_S)
#define EXODUS_BEFORE_END_NS (40 * NS_PER_S)

struct sim_visitor {
	uint32_t locks; /* that it holds */
	bool opened;    /* it has a handle for the next one */
	struct request request;
	char path[APP_PATH_BYTES];
	uint8_t token[WIRE_HANDLE_MAX_BYTES];
};

uint32_t sim_visitors_draw(struct world *w)
{
	uint32_t most = w->options->profile->visitors;

	if (most == 0 || w->scenario != NULL)
		return 0;
	if (w->options->profile->fleet != FLEET_NONE)
		return most;
	return (uint32_t)rng_between(&w->client_rng, most / VISITORS_MIN_PART, most);
}

void sim_visitors_start(struct world *w)
{
	int64_t last_ns = w->options->until_ns - EXODUS_BEFORE_END_NS;

	for (uint32_t i = w->options->clients; i < w->apps->count; i++)
		w->apps->apps[i].visitor = mem_zalloc(sizeof(struct sim_visitor));
	if (w->options->profile->fleet != FLEET_NONE)
		sim_fleet_start(w);
	else if (w->apps->count > w->options->clients && last_ns > EXODUS_FROM_NS)
		sim_push(w, &(struct sim_event){.at_ns = rng_between(&w->client_rng, EXODUS_FROM_NS,
								     last_ns),
						.kind = EVENT_EXODUS});
}

void sim_visitor_begin(struct world *w, struct sim_app *a, struct session_config *config)
{
	a->visitor->locks = 0;
	a->visitor->opened = false;
	config->lease_ns = rng_between(&w->client_rng, VISITOR_LEASE_MIN_NS, VISITOR_LEASE_MAX_NS);
	if (w->options->profile->fleet != FLEET_NONE)
		config->lease_ns = MASTER_LEASE_DEFAULT_NS;
	config->grace_ns = VISITOR_GRACE_NS;
}

void sim_visitors_leave(struct world *w)
{
	uint32_t gone = 0;

	for (uint32_t i = w->options->clients; i < w->apps->count && !w->calm; i++) {
		struct sim_app *a = &w->apps->apps[i];

		if (!a->alive || rng_chance(&w->client_rng, 500000))
			continue;
		sim_app_vanish(w, a);
		gone++;
	}
	sim_trace(w, "%u visitors vanish together", gone);
}

bool sim_is_visitors_node(const struct cell *c, uint64_t instance)
{
	const struct node *n = cell_node(c, instance);

	return n != NULL && n->path.size > 2 && n->path.data[1] == 'v';
}

/* ---- its calls, one after the other --------------------------------------------------------- */

static void ask_open(struct sim_app *a)
{
	struct sim_visitor *v = a->visitor;
	struct request *r = &v->request;

	snprintf(v->path, sizeof(v->path), "/ls/sim/v%u.%u", a->index, v->locks);
	*r = (struct request){.kind = MESSAGE_OPEN};
	r->open.path = bytes_of_text(v->path);
	r->open.handle_number.n = v->locks + 1;
	r->open.write = true;
	r->open.create = WIRE_CREATE_MAY;
}

static void ask_acquire(struct sim_visitor *v)
{
	struct request *r = &v->request;
	struct bytes handle = r->handle;

	*r = (struct request){.kind = MESSAGE_ACQUIRE, .handle = handle};
	r->acquire.mode = WIRE_LOCK_EXCLUSIVE;
	r->acquire.lock_delay_ns = VISITOR_DELAY_NS;
}

void sim_visitor_act(struct world *w, struct sim_app *a)
{
	struct sim_visitor *v = a->visitor;
	struct session_request r = {.request = &v->request,
				    .deadline_ns = TIME_NEVER,
				    .handle_number = v->locks + 1,
				    .context = v};

	if (v->opened)
		ask_acquire(v);
	else
		ask_open(a);
	(void)sim_app_call(w, a, &r);
	sim_app_carry_out(w, a);
}

void sim_visitor_done(struct world *w, struct sim_app *a, const struct reply *r)
{
	struct sim_visitor *v = a->visitor;

	sim_hash(w, a->index, v->locks, (uint64_t)r->error);
	if (r->error != ERROR_OK) {
		sim_fail(w, "a%u: a visitor's call ends with %s", a->index, error_name(r->error));
		return;
	}
	if (v->opened) {
		v->locks++;
	} else {
		CHECK(r->open.handle.size <= sizeof(v->token));
		memcpy(v->token, r->open.handle.data, r->open.handle.size);
		v->request.handle = (struct bytes){v->token, r->open.handle.size};
	}
	v->opened = !v->opened;
	if (v->locks < w->options->profile->visitor_locks)
		sim_push(w, &(struct sim_event){.at_ns = w->now_ns + NS_PER_US,
						.kind = EVENT_APP_ACT,
						.target = a->index,
						.process = a->life});
}
