/* The apps of lines.h. Those with an even index use the semaphore, and the others the queue. */
#include "lines/lines.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "gray/gray.h"

#define TAKE_NS (200 * NS_PER_MS)
#define LOCK_DELAY_NS (300 * NS_PER_MS)
#define JOB_FORMAT LINES_CELL LINES_BATCH "/job-%020" PRIu64

static const struct {
	const char *path, *contents; /* a directory has no contents */
} layout[] = {
	{LINES_SEMAPHORE, NULL}, {LINES_SEMAPHORE "/slots", "2"},   {LINES_QUEUE, NULL},
	{LINES_BATCH, NULL},     {LINES_QUEUE "/retries", "0 700"},
};

static bool one_in(struct world *w, uint32_t count)
{
	return rng_below(&w->client_rng, count) == 0;
}

static bool uses_queue(const struct sim_app *a)
{
	return a->index % 2 == 1;
}

void sim_lines_begin(struct world *w)
{
	if (!w->options->profile->lines)
		return;
	CHECK(w->options->clients <= SIM_CLIENTS_MAX);
	w->lines = mem_zalloc(sizeof(*w->lines));
}

void sim_lines_app_begin(struct world *w, const struct sim_app *a)
{
	w->lines->apps[a->index] = (struct lines_app){0};
}

/* ---- requests ------------------------------------------------------------------------------- */

static void prepare(struct sim_app *a, struct lines_app *p)
{
	const char *contents = layout[p->prepared].contents;

	snprintf(p->path, sizeof(p->path), LINES_CELL "%s", layout[p->prepared].path);
	p->request = gray_open_request(p->path, ++a->last_handle);
	if (contents == NULL)
		p->request.open.kind = WIRE_NODE_DIRECTORY;
	else
		p->request.open.contents = bytes_of_text(contents);
}

static void ask(struct world *w, const struct sim_app *a, struct lines_app *p)
{
	const int64_t now_ns = sim_app_now(w, a);

	if (p->began_ns == 0) {
		p->began_ns = w->now_ns;
		p->began_local_ns = now_ns;
	}
	p->request = (struct request){.kind = MESSAGE_OFFER};
	p->request.offer.path = bytes_of_text(uses_queue(a) ? LINES_CELL LINES_QUEUE
							    : LINES_CELL LINES_SEMAPHORE);
	p->request.offer.slots = uses_queue(a) ? 0 : LINES_SLOTS;
	p->request.offer.wait_ns = one_in(w, 20) ? 0
						 : rng_between(&w->client_rng, 1, 4000) * NS_PER_MS;
	p->request.offer.waited_ns = now_ns - p->began_local_ns;
	p->request.offer.take_ns = TAKE_NS;
}

static void lock(struct sim_app *a, struct lines_app *p)
{
	if (uses_queue(a))
		snprintf(p->path, sizeof(p->path), JOB_FORMAT, p->offer.number);
	else
		snprintf(p->path, sizeof(p->path), LINES_CELL LINES_SEMAPHORE "/slot-%" PRIu64,
			 p->offer.number);
	p->request = gray_open_request(p->path, ++a->last_handle);
	p->request.open.create = uses_queue(a) ? WIRE_CREATE_NEVER : WIRE_CREATE_MAY;
	p->request.open.acquires = true;
	p->request.open.acquire.mode = WIRE_LOCK_EXCLUSIVE;
	p->request.open.acquire.try_only = true;
	p->request.open.acquire.lock_delay_ns = LOCK_DELAY_NS;
}

static void call(struct world *w, struct sim_app *a, struct lines_app *p)
{
	struct session_request q = {.request = &p->request,
				    .deadline_ns = TIME_NEVER,
				    .context = p};

	if (p->step == LINES_PREPARES) {
		prepare(a, p);
	} else if (p->step == LINES_PUTS) {
		snprintf(p->path, sizeof(p->path), JOB_FORMAT,
			 (uint64_t)LINES_FIRST_JOB + w->lines->job_count++ % LINES_JOBS_MAX);
		p->request = gray_open_request(p->path, ++a->last_handle);
	} else if (p->step == LINES_ASKS) {
		ask(w, a, p);
		q.wait_until_ns = sim_app_now(w, a) + p->request.offer.wait_ns;
	} else if (p->step == LINES_LOCKS) {
		lock(a, p);
	} else if (p->step == LINES_ACQUIRES) {
		p->request = (struct request){.kind = MESSAGE_ACQUIRE,
					      .handle = {p->handle, p->handle_size},
					      .acquire = {.mode = WIRE_LOCK_EXCLUSIVE,
							  .try_only = true,
							  .lock_delay_ns = LOCK_DELAY_NS}};
	} else if (p->step == LINES_FAILS) {
		snprintf(p->path, sizeof(p->path), JOB_FORMAT ".failed-1", p->offer.number);
		p->request = gray_open_request(p->path, ++a->last_handle);
	} else {
		p->request = (struct request){.kind = p->step == LINES_FINISHES ? MESSAGE_DELETE
										: MESSAGE_CLOSE,
					      .handle = {p->handle, p->handle_size}};
	}
	if (p->request.kind != MESSAGE_OFFER)
		q.handle_number = p->request.kind == MESSAGE_OPEN ? a->last_handle
								  : p->handle_number;
	p->call = sim_app_call(w, a, &q);
}

void sim_lines_app_act(struct world *w, struct sim_app *a)
{
	struct lines_app *p = &w->lines->apps[a->index];
	const enum session_state state = session_state(a->session);

	if (state == SESSION_EXPIRED || (sim_apps_may_fail(w) && one_in(w, 1000))) {
		sim_trace(w, "a%u vanishes", a->index);
		sim_app_vanish(w, a);
		return;
	}
	gray_act_after(w, a, rng_between(&w->client_rng, 1, 80) * NS_PER_MS);
	if (sim_apps_may_fail(w) && one_in(w, 300)) {
		(void)sim_app_pause(w, a);
		return;
	}
	if (p->call != 0 && p->step == LINES_ASKS && one_in(w, 100)) {
		session_cancel(a->session, sim_app_now(w, a), p->call);
	} else if (p->call == 0 && !sim_winding_down(w)) {
		if (p->step == LINES_ASKS && one_in(w, 6))
			p->step = LINES_PUTS;
		/* A holder works for a while. */
		if (p->step <= LINES_ACQUIRES || one_in(w, 4))
			call(w, a, p);
	}
	sim_app_carry_out(w, a);
}

void sim_lines_app_sent(struct world *w, const struct sim_app *a, const struct request *r)
{
	if (w->lines != NULL && r->kind == MESSAGE_OFFER && !r->offer.withdraws)
		w->lines->apps[a->index].sent_ns = w->now_ns;
}

/* ---- answers -------------------------------------------------------------------------------- */

static enum lines_step offered(struct world *w, const struct sim_app *a, struct lines_app *p,
			       const struct reply *r)
{
	if (r->error == ERROR_CANCELLED)
		p->began_ns = 0;
	else if (r->error != ERROR_OK && session_state(a->session) != SESSION_EXPIRED &&
		 r->error != ERROR_RESOURCE_EXHAUSTED) /* some seeds draw tiny limits */
		sim_fail(w, "an Offer ends with %s", error_name(r->error));
	if (r->error != ERROR_OK || r->offer.number == 0)
		return LINES_ASKS;
	p->offer = (struct wire_offer){.number = r->offer.number,
				       .failed_try = r->offer.failed_try};
	return one_in(w, 10) ? LINES_ASKS : LINES_LOCKS;
}

static enum lines_step granted(struct world *w, const struct sim_app *a, struct lines_app *p)
{
	w->apps->granted++;
	p->began_ns = 0;
	if (!uses_queue(a) || one_in(w, 8))
		return LINES_CLOSES;
	return p->offer.failed_try == 0 && one_in(w, 3) ? LINES_FAILS : LINES_FINISHES;
}

static enum lines_step opened(struct world *w, const struct sim_app *a, struct lines_app *p,
			      const struct reply *r)
{
	if (r->error != ERROR_OK)
		return LINES_ASKS;
	p->handle_number = a->last_handle;
	p->handle_size = r->open.handle.size;
	memcpy(p->handle, r->open.handle.data, p->handle_size);
	return r->open.grant.present ? granted(w, a, p) : LINES_ACQUIRES;
}

void sim_lines_app_done(struct world *w, struct sim_app *a, const struct reply *r)
{
	struct lines_app *p = &w->lines->apps[a->index];

	sim_hash(w, a->index, r->revision, (uint64_t)r->error);
	sim_trace(w, "a%u: step %d: %s", a->index, (int)p->step, error_name(r->error));
	w->apps->answered++;
	p->call = 0;
	if (p->step == LINES_PREPARES) {
		p->prepared += r->error == ERROR_OK;
		if (p->prepared == sizeof(layout) / sizeof(layout[0]))
			p->step = LINES_ASKS;
	} else if (p->step == LINES_ASKS) {
		p->step = offered(w, a, p, r);
	} else if (p->step == LINES_LOCKS) {
		p->step = opened(w, a, p, r);
	} else if (p->step == LINES_ACQUIRES) {
		p->step = r->error == ERROR_OK && r->acquire.grant.present ? granted(w, a, p)
									   : LINES_CLOSES;
	} else {
		p->step = p->step == LINES_FAILS || p->step == LINES_FINISHES ? LINES_CLOSES
									      : LINES_ASKS;
	}
}
