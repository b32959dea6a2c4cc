/* The checks that lines.h lists. They read the cell, and use none of the master's code. */
#include "lines/lines.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "master/lines/lines.h"

/* This covers the distance between two probes. */
#define LATE_NS (150 * NS_PER_MS)
#define PATH_BYTES 96

/* Returns by how much two clocks can disagree about this duration, which travels in ms. */
static int64_t error_of(const struct world *w, int64_t duration_ns)
{
	return duration_ns / 1000000 * 3 * w->options->profile->drift_ppm + 3 * NS_PER_MS;
}

static struct lines_node *node_of(struct sim_lines *k, bool is_job, uint64_t number)
{
	const uint64_t index = number - (is_job ? LINES_FIRST_JOB : 1);

	if (index >= (is_job ? LINES_JOBS_MAX : LINES_SLOTS))
		return NULL;
	return is_job ? &k->jobs[index] : &k->slots[index];
}

static const struct node *stored(const struct cell *c, bool is_job, uint64_t number,
				 const char *suffix)
{
	char path[PATH_BYTES];

	if (is_job)
		snprintf(path, sizeof(path), LINES_BATCH "/job-%020" PRIu64 "%s", number, suffix);
	else
		snprintf(path, sizeof(path), LINES_SEMAPHORE "/slot-%" PRIu64, number);
	return cell_node_at(c, bytes_of_text(path));
}

static bool is_in_backoff(struct host *h, uint64_t job)
{
	const struct node *record = stored(h->cell, true, job, ".failed-1");
	const int64_t now_ms = time_later(sim_host_time(h).wall_unix_ms,
					  cell_meta(h->cell)->wall_unix_ms);

	return record != NULL && now_ms < record->modified_unix_ms + LINES_PAUSE_MS;
}

static bool is_waiting_at(const struct lines_held *c, const struct host *h, bool is_of_jobs)
{
	return c->host == h->index && c->process == h->process && c->is_of_jobs == is_of_jobs &&
	       !c->is_try;
}

static int64_t lapsed_of(const struct host *h)
{
	const struct lines_lease *l = &h->world->lines->leases[h->index];

	return l->lapsed_ns + time_later(h->world->now_ns - l->counted_ns, 0);
}

void sim_lines_host_idle(const struct host *h)
{
	const struct world *w = h->world;

	if (w->lines == NULL || h->paxos == NULL)
		return;
	w->lines->leases[h->index] = (struct lines_lease){
		.lapsed_ns = lapsed_of(h),
		.counted_ns = time_later(w->now_ns,
					 sim_clock_true(&h->clock, paxos_lease_until(h->paxos)))};
}

/* ---- calls ---------------------------------------------------------------------------------- */

void sim_lines_request(struct host *h, uint64_t call, uint32_t app, uint32_t life,
		       const struct request *r)
{
	const struct world *w = h->world;
	struct sim_lines *k = w->lines;
	const struct lines_app *p;
	bool is_current;

	if (k == NULL || r->kind != MESSAGE_OFFER || r->offer.withdraws)
		return;
	p = &k->apps[app];
	is_current = w->apps->apps[app].life == life && p->call == r->offer.waiter;
	for (uint32_t i = k->held_count; i-- > 0;) {
		if (w->hosts[k->held[i].host].process != k->held[i].process)
			k->held[i] = k->held[--k->held_count];
	}
	CHECK(k->held_count < LINES_HELD_MAX);
	k->held[k->held_count++] = (struct lines_held){
		.host = h->index,
		.process = h->process,
		.call = call,
		.is_of_jobs = r->offer.slots == 0,
		.is_try = r->offer.wait_ns == 0,
		.arrived_ns = w->now_ns,
		.take_ns = r->offer.take_ns,
		.lapsed_ns = lapsed_of(h),
		.began_ns = is_current ? p->began_ns + w->now_ns - p->sent_ns : 0};
}

static void check_turn(struct host *h, const struct lines_held *served)
{
	struct world *w = h->world;
	const struct sim_lines *k = w->lines;

	if (w->now_ns - k->elected_ns < LINE_GATHER_NS - error_of(w, LINE_GATHER_NS))
		sim_fail(w, "L5: r%u serves a waiter before the others could return", h->id.n);
	for (uint32_t i = 0; i < k->held_count; i++) {
		const struct lines_held *c = &k->held[i];

		if (is_waiting_at(c, h, served->is_of_jobs) && c->began_ns != 0 &&
		    served->began_ns - c->began_ns >
			    error_of(w, w->now_ns - c->began_ns) + lapsed_of(h) - c->lapsed_ns)
			sim_fail_bound(w,
				       "L3: r%u passes a waiter that began %" PRId64 " ms earlier",
				       h->id.n, (served->began_ns - c->began_ns) / NS_PER_MS);
	}
}

static void check_offer(struct host *h, const struct lines_held *c, uint64_t number)
{
	struct world *w = h->world;
	struct lines_node *n = node_of(w->lines, c->is_of_jobs, number);

	sim_trace(w, "r%u offers %" PRIu64 " to call %" PRIu64, h->id.n, number, c->call);
	if (n == NULL) {
		sim_fail(w, "r%u offers %" PRIu64 ", which cannot exist", h->id.n, number);
		return;
	}
	if (c->is_of_jobs && is_in_backoff(h, number))
		sim_fail(w, "L4: job %" PRIu64 " is offered during its backoff", number);
	if (!c->is_try) {
		check_turn(h, c);
		if (n->offers == 1 &&
		    w->now_ns - n->offered_ns < n->take_ns - error_of(w, n->take_ns))
			sim_fail(w, "L2: %" PRIu64 " is offered to two waiters at once", number);
	}
	/* An offer lasts for as long as its first caller has asked, even if others share it. */
	if (n->offers > 0 && n->offered_ns == w->now_ns) {
		n->offers++;
	} else if (!c->is_try || n->offers == 0) {
		n->offered_ns = w->now_ns;
		n->take_ns = c->take_ns;
		n->offers++;
	} else {
		n->excused_ns = w->now_ns + c->take_ns;
	}
	*(c->is_of_jobs ? &w->lines->job_offers : &w->lines->slot_offers) += 1;
}

void sim_lines_reply(struct host *h, uint64_t call, const struct reply *r)
{
	struct sim_lines *k = h->world->lines;

	for (uint32_t i = 0; k != NULL && i < k->held_count; i++) {
		const struct lines_held c = k->held[i];

		if (c.host != h->index || c.process != h->process || c.call != call)
			continue;
		k->held[i] = k->held[--k->held_count];
		if (r != NULL && r->error == ERROR_OK && r->offer.number != 0)
			check_offer(h, &c, r->offer.number);
		return;
	}
}

/* ---- nodes ---------------------------------------------------------------------------------- */

static struct lines_node *node_at(struct sim_lines *k, struct bytes path)
{
	char text[PATH_BYTES];
	const char *dash;

	snprintf(text, sizeof(text), "%.*s", (int)path.size, (const char *)path.data);
	dash = strrchr(text, '-');
	return dash != NULL
		       ? node_of(k, strstr(text, "/job-") != NULL, strtoull(dash + 1, NULL, 10))
		       : NULL;
}

void sim_lines_applied(struct world *w, const struct cell *c, const struct entry *e,
		       const struct outcome *o)
{
	struct sim_lines *k = w->lines;

	if (k == NULL)
		return;
	if (e->kind == ENTRY_EPOCH) {
		k->elected_ns = w->now_ns;
		memset(k->slots, 0, sizeof(k->slots));
		memset(k->jobs, 0, sizeof(k->jobs));
	}
	for (uint32_t i = 0; i < o->effect_count; i++) {
		const struct effect *f = &o->effects[i];
		const bool frees = f->kind == EFFECT_HOLD_ENDED ||
				   f->kind == EFFECT_LOCK_DELAY_ENDED;
		const struct node *changed = frees || f->kind == EFFECT_NODE_CREATED
						     ? cell_node(c, f->instance)
						     : NULL;
		struct lines_node *n = changed != NULL ? node_at(k, changed->path) : NULL;

		if (n == NULL)
			continue;
		n->excused_ns = w->now_ns;
		n->offers = frees ? 0 : n->offers;
	}
}

static void check_offered_in_time(struct host *h, bool is_job, uint64_t number, int64_t since_ns)
{
	struct world *w = h->world;
	struct lines_node *n = node_of(w->lines, is_job, number);
	const struct node *file = stored(h->cell, is_job, number, "");
	int64_t due_ns;

	if (file == NULL && is_job)
		return;
	if (file != NULL && file->lock != NULL && lock_is_in_use(file->lock))
		n->excused_ns = w->now_ns;
	if (is_job && is_in_backoff(h, number))
		n->excused_ns = w->now_ns;
	due_ns = time_later(time_later(n->offered_ns, n->excused_ns) + n->take_ns, since_ns);
	if (w->now_ns > due_ns + error_of(w, n->take_ns) + LATE_NS)
		sim_fail_bound(w, "L1: r%u holds a waiter, but does not offer %s %" PRIu64, h->id.n,
			       is_job ? "job" : "slot", number);
}

static void probe_line(struct host *h, bool is_job)
{
	const struct sim_lines *k = h->world->lines;
	int64_t since_ns = TIME_NEVER;

	for (uint32_t i = 0; i < k->held_count; i++) {
		if (is_waiting_at(&k->held[i], h, is_job))
			since_ns = time_earlier(since_ns, k->held[i].arrived_ns);
	}
	if (since_ns == TIME_NEVER)
		return;
	since_ns = time_later(since_ns, time_later(k->elected_ns, k->unserved_ns) + LINE_GATHER_NS);
	for (uint32_t i = 0; i < (is_job ? k->job_count : LINES_SLOTS) && i < LINES_JOBS_MAX; i++)
		check_offered_in_time(h, is_job, i + (is_job ? LINES_FIRST_JOB : 1), since_ns);
}

void sim_lines_probe(struct world *w)
{
	if (w->lines == NULL)
		return;
	if (w->served_ns != w->now_ns)
		w->lines->unserved_ns = w->now_ns;
	for (uint32_t i = 0; i < w->host_count; i++) {
		if (!sim_host_serves(&w->hosts[i]))
			continue;
		probe_line(&w->hosts[i], false);
		probe_line(&w->hosts[i], true);
	}
}
