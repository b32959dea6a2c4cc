/* Shows waits and their circles as text and as JSON. */
#include <inttypes.h>

#include "inspect.h"
#include "line.h"
#include "waits.h"

#define ROW_INDENT 13

static const struct graph_session *session_behind(const struct waits *w,
						  const struct graph_cycle *c, uint32_t link)
{
	return &w->graph.sessions[c->links[(link + 1) % c->length].session];
}

/* Returns what is known of the session's process. NULL: it is no party of a listed lock. */
static const struct wire_lock_party *process_of(const struct waits *w,
						const struct graph_session *s)
{
	return s->first_party != GRAPH_NONE ? w->graph.parties[s->first_party].who : NULL;
}

static void print_session(const struct waits *w, const struct graph_session *s)
{
	line_add("session %" PRIu64, s->id);
	if (process_of(w, s) != NULL) {
		line_add(": ");
		line_add_process(process_of(w, s));
	}
	line_add("%s", s->in_cycle ? ", in a deadlock" : "");
	line_end(4);
}

/* Begins a line. */
static void print_claim(const struct waits *w, const struct graph_party *p)
{
	line_add("  %-9s  ", p->holds ? "holds" : "waits for");
	line_add_path(p->lock->path);
	line_add_mode(p->who, !p->holds, w->now_unix_ms);
	line_add_time_left(p->who);
	line_add_owner(p->who);
}

/* ---- circles -------------------------------------------------------------------------------- */

static void print_link(const struct waits *w, const struct graph_cycle *c, uint32_t i)
{
	const struct graph_link *link = &c->links[i];
	const uint32_t blocker = c->links[(i + c->length - 1) % c->length].blocker;
	const struct graph_party *parties = w->graph.parties;

	print_session(w, &w->graph.sessions[link->session]);
	if (blocker != GRAPH_NONE) {
		print_claim(w, &parties[blocker]);
		line_end(ROW_INDENT);
	}
	if (link->waiter == GRAPH_NONE) {
		line_add("  waits for  its command,");
	} else {
		print_claim(w, &parties[link->waiter]);
		line_add(", behind");
	}
	line_add(" session %" PRIu64, session_behind(w, c, i)->id);
	line_end(ROW_INDENT);
}

void print_circles(const struct waits *w)
{
	for (uint32_t i = 0; i < w->graph.cycle_count; i++) {
		const struct graph_cycle *c = &w->graph.cycles[i];
		char age[32];

		age_format(w->now_unix_ms - c->since_unix_ms, age, sizeof(age));
		printf("A deadlock of %" PRIu32 " sessions has lasted %s:\n", c->length, age);
		for (uint32_t k = 0; k < c->length; k++)
			print_link(w, c, k);
		line_add("To end it, stop one of these processes, "
			 "or run `chubby session end %" PRIu64 "`.",
			 w->graph.sessions[c->links[0].session].id);
		line_end(0);
		printf("\n");
	}
	line_add("To avoid deadlocks, take locks in the same order everywhere, or use `chubby lock "
		 "--no-deadlock`.");
	line_end(0);
}

static json_t *json_of_link(const struct waits *w, const struct graph_cycle *c, uint32_t i)
{
	static const struct wire_lock_party unknown = {0};
	const struct graph_link *link = &c->links[i];
	const struct graph_session *s = &w->graph.sessions[link->session];
	const struct wire_lock_party *p = process_of(w, s) != NULL ? process_of(w, s) : &unknown;
	json_t *path = json_null(), *waiter = json_null(), *behind = json_null();

	if (link->waiter != GRAPH_NONE) {
		const struct graph_party *blocker = &w->graph.parties[link->blocker];

		path = json_of_bytes(blocker->lock->path);
		waiter = json_of_party(w->graph.parties[link->waiter].who, w->now_unix_ms, false);
		behind = json_of_party(blocker->who, w->now_unix_ms, blocker->holds);
	}
	return json_pack("{s:I, s:o, s:o, s:I, s:o, s:I, s:o, s:o, s:o}", "session",
			 (json_int_t)s->id, "principal", json_of_bytes(p->principal), "host",
			 json_of_bytes(p->host), "pid", (json_int_t)p->pid, "command",
			 json_of_bytes(p->command), "waits_for",
			 (json_int_t)session_behind(w, c, i)->id, "path", path, "waiter", waiter,
			 "behind", behind);
}

static json_t *json_of_cycles(const struct waits *w, const struct graph_cycle *cycles,
			      uint32_t count)
{
	json_t *all = json_array();

	for (uint32_t i = 0; i < count; i++) {
		const struct graph_cycle *c = &cycles[i];
		const int64_t age_ms = w->now_unix_ms - c->since_unix_ms;
		json_t *links = json_array();

		for (uint32_t k = 0; k < c->length; k++)
			json_array_append_new(links, json_of_link(w, c, k));
		json_array_append_new(all, json_pack("{s:I, s:I, s:o}", "since_unix_ms",
						     (json_int_t)c->since_unix_ms, "age_ms",
						     (json_int_t)(age_ms > 0 ? age_ms : 0),
						     "sessions", links));
	}
	return all;
}

json_t *json_of_circles(const struct waits *w)
{
	return json_of_cycles(w, w->graph.cycles, w->graph.cycle_count);
}

/* ---- cycles within one session -------------------------------------------------------------- */

void print_own_cycles(const struct waits *w)
{
	for (uint32_t i = 0; i < w->graph.own_cycle_count; i++) {
		const struct graph_cycle *c = &w->graph.own_cycles[i];
		char age[32];

		age_format(w->now_unix_ms - c->since_unix_ms, age, sizeof(age));
		printf("\nA possible deadlock within one session has lasted %s:\n", age);
		print_session(w, &w->graph.sessions[c->links[0].session]);
		for (uint32_t k = 0; k < c->length; k++) {
			print_claim(w, &w->graph.parties[c->links[k].blocker]);
			line_end(ROW_INDENT);
			print_claim(w, &w->graph.parties[c->links[k].waiter]);
			line_end(ROW_INDENT);
		}
		if (c->length > 1)
			continue;
		line_add("  Its second request is queued behind a writer, which is waiting for it "
			 "to release the lock. Shared locks are not reentrant.");
		line_end(2);
	}
	if (w->graph.own_cycle_count == 0)
		return;
	line_add("The cell cannot see threads, so this may only be a long hold. If the process is "
		 "stuck, examine its threads.");
	line_end(0);
}

json_t *json_of_own_cycles(const struct waits *w)
{
	return json_of_cycles(w, w->graph.own_cycles, w->graph.own_cycle_count);
}

/* ---- the whole graph ------------------------------------------------------------------------ */

static void print_place(const struct graph_party *p)
{
	const struct wire_lock_status *l = p->lock;

	line_add(", position %td in the queue, ", p->who - l->waiters + 1);
	if (l->holder_count == 0)
		line_add("in lock-delay");
	else
		line_add("held by session %" PRIu64, l->holders[0].session.n);
	if (l->holder_count > 1)
		line_add(" and %" PRIu32 " more", l->holder_count - 1);
	if (p->who->probe)
		line_add(" (the waiter is a standby, or needs any one of several locks)");
	else if (p->takes_turns)
		line_add(" (behind another request of the same session)");
}

void print_graph(const struct waits *w)
{
	const struct wait_graph *g = &w->graph;

	if (g->session_count == 0)
		printf("no session is waiting for a lock\n");
	for (uint32_t i = 0; i < g->session_count; i++) {
		const struct graph_session *s = &g->sessions[i];

		print_session(w, s);
		if (s->outer != GRAPH_NONE)
			printf("  runs under session %" PRIu64 ", which waits for it\n",
			       g->sessions[s->outer].id);
		for (uint32_t k = s->first_party; k != GRAPH_NONE;
		     k = g->parties[k].next_of_session) {
			print_claim(w, &g->parties[k]);
			if (!g->parties[k].holds)
				print_place(&g->parties[k]);
			line_end(ROW_INDENT);
		}
	}
	if (g->cycle_count > 0)
		printf("\n%" PRIu32 " %s: `chubby deadlocks` shows the details\n", g->cycle_count,
		       g->cycle_count == 1 ? "deadlock" : "deadlocks");
}
