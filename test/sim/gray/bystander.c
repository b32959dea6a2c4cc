/* The bystander: holds one lock, takes and releases another one every second, and is timed. */
#include "gray/gray.h"

#include <string.h>

#define LONG_LEASE_NS (40 * NS_PER_S)
#define GRACE_NS (600 * NS_PER_S)

bool sim_is_gray_app(const struct world *w, uint32_t index)
{
	return w->options->profile->bystander && index < GRAY_APPS;
}

void sim_gray_app_begin(struct world *w, struct sim_app *a, struct session_config *config)
{
	const bool is_long = a->index == GRAY_NEIGHBOUR || rng_chance(&w->gray->rng, 300000);

	config->lease_ns = is_long ? LONG_LEASE_NS : MASTER_LEASE_DEFAULT_NS;
	config->grace_ns = config->connect_ns = GRACE_NS;
}

struct request gray_open_request(const char *path, uint64_t handle_number)
{
	return (struct request){.kind = MESSAGE_OPEN,
				.open = {.path = bytes_of_text(path),
					 .handle_number = {handle_number},
					 .write = true,
					 .create = WIRE_CREATE_MAY}};
}

void gray_call(struct world *w, struct sim_app *a, struct request *r, uint64_t handle_number)
{
	const struct session_request call = {.request = r,
					     .deadline_ns = TIME_NEVER,
					     .handle_number = handle_number,
					     .context = r};

	(void)sim_app_call(w, a, &call);
	sim_app_carry_out(w, a);
}

void gray_act_after(struct world *w, const struct sim_app *a, int64_t wait_ns)
{
	sim_push(w, &(struct sim_event){.at_ns = w->now_ns + wait_ns,
					.kind = EVENT_APP_ACT,
					.target = a->index,
					.process = a->life});
}

static void bystander_act(struct world *w, struct sim_app *a)
{
	struct gray_bystander *b = &w->gray->bystander;
	const uint64_t number = b->step < OPENS_OTHER ? 1 : 2;
	const struct bytes handle = {b->handle.token, b->handle.size};

	if (b->step == TAKES_OTHER && sim_winding_down(w) && b->locks > 0)
		return;
	if (b->step == OPENS_KEPT || b->step == OPENS_OTHER)
		b->request = gray_open_request(number == 1 ? "/ls/sim/v-kept" : "/ls/sim/v-other",
					       number);
	else if (b->step == RELEASES_OTHER)
		b->request = (struct request){.kind = MESSAGE_RELEASE, .handle = handle};
	else
		b->request = (struct request){.kind = MESSAGE_ACQUIRE,
					      .handle = handle,
					      .acquire.mode = WIRE_LOCK_EXCLUSIVE};
	b->asked_ns = w->now_ns;
	b->bound_ns = gray_commit_bound_ns(w);
	sim_trace(w, "gray: the bystander begins step %d", (int)b->step);
	gray_call(w, a, &b->request, number);
}

void sim_gray_app_act(struct world *w, struct sim_app *a)
{
	if (a->index == GRAY_NEIGHBOUR)
		gray_neighbour_act(w, a);
	else
		bystander_act(w, a);
}

void sim_gray_app_done(struct world *w, struct sim_app *a, const struct reply *r)
{
	struct gray_bystander *b = &w->gray->bystander;
	struct gray_handle *h = a->index == GRAY_NEIGHBOUR ? &w->gray->neighbour.handle
							   : &b->handle;

	sim_hash(w, a->index, r->revision, (uint64_t)r->error);
	w->apps->answered++;
	if (r->error != ERROR_OK) {
		sim_fail(w, "gray: a call of a%u ends with %s", a->index, error_name(r->error));
		return;
	}
	if (r->kind == MESSAGE_OPEN) {
		h->size = r->open.handle.size;
		memcpy(h->token, r->open.handle.data, h->size);
	}
	if (a->index == GRAY_NEIGHBOUR) {
		gray_neighbour_done(w, a, r);
		return;
	}
	if (b->asked_ns > w->gray->disrupted_ns)
		w->gray->outage_until_ns = time_earlier(w->gray->outage_until_ns, w->now_ns);
	b->asked_ns = 0;
	b->locks += b->step == TAKES_OTHER;
	w->apps->granted += b->step == TAKES_OTHER;
	gray_act_after(w, a, b->step == RELEASES_OTHER ? NS_PER_S : NS_PER_US);
	b->step = b->step == RELEASES_OTHER ? TAKES_OTHER : b->step + 1;
}

void gray_bystander_check(struct world *w)
{
	struct gray_bystander *b = &w->gray->bystander;
	const int64_t outage_until_ns = w->gray->outage_until_ns;

	b->bound_ns = time_later(b->bound_ns, gray_commit_bound_ns(w));
	if (b->asked_ns != 0 && w->now_ns > time_later(b->asked_ns, outage_until_ns) + b->bound_ns)
		sim_fail_bound(
			w, "gray: the bystander has waited %lld ms, and a commit may take %lld ms",
			(long long)((w->now_ns - b->asked_ns) / NS_PER_MS),
			(long long)(b->bound_ns / NS_PER_MS));
	/* Its lease may run out only in an outage that is allowed to be longer than the lease. */
	if (b->step > TAKES_KEPT && w->now_ns > outage_until_ns &&
	    !sim_app_leased(w, &w->apps->apps[GRAY_BYSTANDER]))
		sim_fail_bound(w, "gray: the bystander's lease has run out");
}
