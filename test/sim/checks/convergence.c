#include "checks/convergence.h"

#include "apps/locker.h"
#include "apps/watcher.h"
#include "gateways/gateways.h"
#include "members/members.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#define LIMIT_NS (120 * NS_PER_S)
#define POLL_NS (100 * NS_PER_MS)

static bool is_overdue(const struct world *w)
{
	return w->overtime_ns >= sim_stretched(w, LIMIT_NS);
}

void sim_pending(struct world *w, const char *format, ...)
{
	char text[256];
	va_list arguments;

	w->is_pending = true;
	if (!is_overdue(w))
		return;
	va_start(arguments, format);
	vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	sim_fail(w, "stuck: %s", text);
}

/* ---- replicas ------------------------------------------------------------------------------- */

/* Returns whether the host is a member that can take part. Only an operator can readmit one that
 * has lost its disk or its Paxos state. */
static bool is_member(const struct world *w, const struct host *h)
{
	const struct paxos_member *m = sim_member_at(sim_members_of(w, w->members->known + 1), h);

	return m != NULL && sim_member_is_there(w, m) &&
	       (h->state != HOST_UP || !paxos_is_given_up(h->paxos));
}

static void member_pending(struct world *w, const struct host *h)
{
	struct master_counters counters = {0};

	if (h->state != HOST_UP) {
		sim_pending(w, "r%u does not run", h->id.n);
		return;
	}
	if (paxos_role(h->paxos) == PAXOS_UNVETTED)
		sim_pending(w, "r%u is not vetted", h->id.n);
	if (h->applied.n < w->members->known)
		sim_pending(w, "r%u has applied %" PRIu64 " of %" PRIu64 " slots", h->id.n,
			    h->applied.n, w->members->known);
	if (engine_master(h->engine) != NULL)
		sim_server_counters(h, &counters);
	if (h->pending_count > 0 || counters.pending > 0)
		sim_pending(w, "r%u has pending calls", h->id.n);
}

/* ---- clients -------------------------------------------------------------------------------- */

static void app_pending(struct world *w, const struct sim_app *a)
{
	const enum session_state state = session_state(a->session);
	/* A watch of a path is a call that stays open until the next change. */
	const uint32_t polls = a->watcher != NULL && a->watcher->slots[SLOT_OF_PATH].busy;

	if (state == SESSION_CONNECTING || state == SESSION_JEOPARDY)
		sim_pending(w, "a%u has no session lease", a->index);
	if (a->open_calls > polls)
		sim_pending(w, "a%u waits for an answer", a->index);
	if (a->watcher != NULL && sim_app_leased(w, a))
		sim_watcher_pending(w, a);
}

static void clients_pending(struct world *w)
{
	for (uint32_t i = 0; i < MEMBER_CALLS_MAX; i++)
		if (w->members->calls[i].open)
			sim_pending(w, "a call about members is not answered");
	for (uint32_t i = 0; w->apps == NULL && i < w->options->clients; i++)
		if (!sim_client_idle(&w->clients[i]))
			sim_pending(w, "c%u waits for an answer", i);
	for (uint32_t i = 0; w->apps != NULL && i < w->apps->count; i++)
		if (w->apps->apps[i].alive)
			app_pending(w, &w->apps->apps[i]);
	sim_gateways_pending(w);
}

/* ---- what dead clients leave ---------------------------------------------------------------- */

static bool has_client(const struct world *w, struct session_id id)
{
	for (uint32_t i = 0; i < w->apps->count; i++) {
		const struct sim_app *a = &w->apps->apps[i];

		if (a->alive && session_state(a->session) == SESSION_SAFE &&
		    session_identity(a->session).n == id.n)
			return true;
	}
	return sim_gateways_own(w, id);
}

static void leftovers_pending(struct world *w, const struct cell *c)
{
	const struct session *s = cell_session_after(c, (struct session_id){0});

	sim_lockers_pending(w, c);
	if (cell_claim_count(c) > 0)
		sim_pending(w, "a claim remains");
	/* The search is slow among thousands of sessions, so it runs only if it matters. */
	if (w->is_pending && !is_overdue(w))
		return;
	while (s != NULL && has_client(w, s->id))
		s = cell_session_after(c, s->id);
	if (s != NULL)
		sim_pending(w, "session %" PRIu64 " outlives its client", s->id.n);
}

/* ---- the end -------------------------------------------------------------------------------- */

static bool anything_is_pending(struct world *w)
{
	const struct host *master = sim_serving(w);

	w->is_pending = false;
	if (master == NULL) {
		sim_pending(w, "no master serves");
		return true;
	}
	if (cell_restore_wait_bars(master->cell, NULL))
		sim_pending(w, "the restored cell grants no locks");
	for (uint32_t i = 0; i < w->host_count; i++)
		if (is_member(w, &w->hosts[i]))
			member_pending(w, &w->hosts[i]);
	clients_pending(w);
	/* Without daemon/master, nothing expires. */
	if (w->apps != NULL)
		leftovers_pending(w, master->cell);
	return w->is_pending;
}

static void check_end(struct world *w)
{
	for (uint32_t i = 0; i < w->host_count; i++) {
		const struct host *h = &w->hosts[i];
		const char *trouble = is_member(w, h) && h->state == HOST_UP
					      ? cell_invariants(h->cell)
					      : NULL;

		if (trouble != NULL)
			sim_fail(w, "r%u cell at the end: %s", h->id.n, trouble);
	}
	if (w->apps != NULL)
		sim_history_judge(w);
}

static bool goes_on(const struct world *w)
{
	return !w->failed && w->undetectable == 0;
}

void sim_converge(struct world *w)
{
	while (goes_on(w) && anything_is_pending(w) && !is_overdue(w)) {
		w->overtime_ns += POLL_NS;
		while (goes_on(w) && sim_world_step(w, w->options->until_ns + w->overtime_ns))
			;
	}
	if (goes_on(w))
		check_end(w);
}
