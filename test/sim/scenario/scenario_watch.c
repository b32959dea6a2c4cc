/* Writes the story of a scenario: hosts and apps that changed, answers, and what the canon did. */
#include "scenario/scenario.h"

#include <stdarg.h>
#include <string.h>

void sim_scenario_say(struct sim_scenario *s, const char *format, ...)
{
	va_list arguments;
	char text[256];

	if (s->over)
		return;
	va_start(arguments, format);
	vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	sim_trace(s->world, "%s", text);
	if (s->story != NULL)
		fprintf(s->story, "  %4.1f  %s\n", (double)s->world->now_ns / 1e9, text);
}

void sim_scenario_fail(struct sim_scenario *s, const char *format, ...)
{
	va_list arguments;
	char text[256];

	va_start(arguments, format);
	vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	sim_fail(s->world, "line %u: %s", s->line, text);
}

/* ---- numbers -------------------------------------------------------------------------------- */

static const char *known(const struct scenario_numbers *k, uint64_t number)
{
	for (uint32_t i = k->count; i-- > 0;)
		if (k->known[i].number == number)
			return k->known[i].what;
	return NULL;
}

static void know(struct scenario_numbers *k, uint64_t number, const char *what)
{
	if (k->count == SCENARIO_KNOWN_MAX)
		return;
	k->known[k->count].number = number;
	snprintf(k->known[k->count].what, sizeof(k->known[0].what), "%s", what);
	k->count++;
}

/* Names a number by the order in which it came: a change that does not alter the story does not
 * alter its words. */
static const char *ordinal(struct scenario_numbers *k, uint64_t number)
{
	char text[16];

	if (known(k, number) == NULL) {
		snprintf(text, sizeof(text), "%u", k->count + 1);
		know(k, number, text);
	}
	return known(k, number) == NULL ? "many" : known(k, number);
}

static const char *app_of(const struct sim_scenario *s, struct session_id id)
{
	const char *name = known(&s->sessions, id.n);

	return name == NULL ? "an unknown application" : name;
}

static const char *node_of(const struct sim_scenario *s, uint64_t instance)
{
	const char *name = known(&s->nodes, instance);

	return name == NULL ? "a node" : name;
}

/* ---- after each event ----------------------------------------------------------------------- */

static void watch_host(struct sim_scenario *s, struct host *h)
{
	bool serves = sim_host_serves(h);
	bool lost = h->paxos != NULL && paxos_role(h->paxos) == PAXOS_LOST;
	/* The many short gaps in a slow master's lease would fill the story. */
	bool is_slow = s->world->net.congested.delay_ns > 0 || s->world->net.starved.delay_ns > 0;

	if (serves && !s->serves[h->index] && (!is_slow || h->epoch.n > s->epoch))
		sim_scenario_say(s, "r%u is master, epoch %s", h->id.n,
				 ordinal(&s->epochs, h->epoch.n));
	/* If the host is paused or down, the script has told it already. */
	if (!serves && s->serves[h->index] && h->state == HOST_UP && !is_slow)
		sim_scenario_say(s, "r%u is master no more", h->id.n);
	if (serves && h->epoch.n > s->epoch)
		s->epoch = h->epoch.n;
	if (lost && !s->lost[h->index])
		sim_scenario_say(s, "r%u finds that its memory is lost", h->id.n);
	s->serves[h->index] = serves;
	s->lost[h->index] = lost;
}

static const char *state_told(enum session_state was, enum session_state is)
{
	switch (is) {
	case SESSION_SAFE:
		return was == SESSION_JEOPARDY ? "its session is safe again" : "its session begins";
	case SESSION_JEOPARDY:
		return "its session is in jeopardy";
	case SESSION_EXPIRED:
		return "its session has expired";
	case SESSION_CLOSED:
		return "its session is closed";
	default:
		return NULL;
	}
}

static void watch_app(struct sim_scenario *s, const struct sim_app *a)
{
	enum session_state now = a->session == NULL ? SESSION_CONNECTING
						    : session_state(a->session);
	struct session_id id = a->session == NULL ? (struct session_id){0}
						  : session_identity(a->session);
	const char *told = state_told(s->app_state[a->index], now);
	char name[16];

	snprintf(name, sizeof(name), "a%u", a->index);
	if (id.n != 0 && known(&s->sessions, id.n) == NULL)
		know(&s->sessions, id.n, name);
	if (now != s->app_state[a->index] && told != NULL)
		sim_scenario_say(s, "%s: %s", name, told);
	s->app_state[a->index] = now;
}

static void watch_storage(struct sim_scenario *s, uint32_t lock)
{
	const struct sim_storage *storage = &s->world->apps->storage[lock];

	if (storage->accepted > s->accepted[lock])
		sim_scenario_say(s, "the storage of l%u takes a write under token %s", lock,
				 ordinal(&s->tokens, storage->token));
	if (storage->refused > s->refused[lock])
		sim_scenario_say(s, "the storage of l%u refuses a write under an old token", lock);
	s->accepted[lock] = storage->accepted;
	s->refused[lock] = storage->refused;
}

void sim_scenario_watch(struct sim_scenario *s)
{
	struct world *w = s->world;

	for (uint32_t i = 0; i < w->host_count; i++)
		watch_host(s, &w->hosts[i]);
	for (uint32_t i = 0; i < SCENARIO_APPS; i++)
		watch_app(s, &w->apps->apps[i]);
	for (uint32_t i = 0; i < APP_LOCKS; i++)
		watch_storage(s, i);
	sim_scenario_members_watch(s);
	if (w->snapshots > s->snapshots)
		sim_scenario_say(s, "a snapshot is installed");
	s->snapshots = w->snapshots;
}

/* ---- answers -------------------------------------------------------------------------------- */

static void acquire_told(struct sim_scenario *s, const struct sim_app *a, const char *node,
			 const struct app_op *op, const struct reply *r)
{
	const struct wire_grant *g = &r->acquire.grant;
	const char *mode = op->request.acquire.mode == WIRE_LOCK_SHARED ? "shared" : "exclusive";

	if (r->error != ERROR_OK)
		sim_scenario_say(s, "a%u: acquire %s %s: %s", a->index, node, mode,
				 error_name(r->error));
	else if (g->sequencer.size == 0)
		sim_scenario_say(s, "a%u: acquire %s %s: had it, and has it no more", a->index,
				 node, mode);
	else
		sim_scenario_say(s, "a%u: acquire %s %s: token %s", a->index, node, mode,
				 ordinal(&s->tokens, g->fencing_token));
}

static const char *verb_name(enum app_verb verb)
{
	switch (verb) {
	case VERB_OPEN:
		return "open";
	case VERB_CLOSE:
		return "close";
	case VERB_RELEASE:
		return "release";
	case VERB_CHECK:
		return "check";
	case VERB_GET:
		return "read";
	case VERB_SET:
		return "add";
	case VERB_MULTI:
		return "take";
	case VERB_STAT:
		return "stat";
	default:
		return "call";
	}
}

void sim_scenario_answered(struct world *w, const struct sim_app *a, const struct app_op *op,
			   const struct reply *r)
{
	struct sim_scenario *s = w->scenario;
	const char *told = error_name(r->error);
	uint64_t value = 0;
	char node[8];

	if (s == NULL)
		return;
	snprintf(node, sizeof(node), "%c%u", sim_node_letter(op->node), sim_node_index(op->node));
	if (op->verb == VERB_ACQUIRE) {
		acquire_told(s, a, node, op, r);
		return;
	}
	if (op->verb == VERB_GET && r->error == ERROR_OK) {
		if (r->get_contents_and_stat.contents.size == sizeof(value))
			memcpy(&value, r->get_contents_and_stat.contents.data, sizeof(value));
		sim_scenario_say(s, "a%u: read %s: %llu", a->index, node,
				 (unsigned long long)value);
		return;
	}
	if (op->verb == VERB_CHECK && r->error == ERROR_OK)
		told = r->check_sequencer.valid ? "valid" : "not valid";
	sim_scenario_say(s, "a%u: %s %s: %s", a->index, verb_name(op->verb), node, told);
}

void sim_scenario_told(struct world *w, const struct sim_app *a, const char *path,
		       const struct wire_event *e)
{
	static const char *const kinds[WIRE_EVENT_KIND_END] = {
		[WIRE_EVENT_CONTENTS_MODIFIED] = "written",
		[WIRE_EVENT_CHILD_ADDED] = "added",
		[WIRE_EVENT_CHILD_REMOVED] = "removed",
		[WIRE_EVENT_CHILD_MODIFIED] = "written",
		[WIRE_EVENT_MASTER_FAILED_OVER] = "there is another master",
		[WIRE_EVENT_HANDLE_INVALID] = "its node is gone",
		[WIRE_EVENT_LOCK_ACQUIRED] = "locked",
		[WIRE_EVENT_CONFLICTING_LOCK_REQUEST] = "another client wants the lock",
		[WIRE_EVENT_LOST] = "events were lost",
		[WIRE_EVENT_LOCK_LOST] = "its lock is lost:",
		[WIRE_EVENT_CREATED] = "created",
		[WIRE_EVENT_DELETED] = "deleted",
	};
	struct bytes more = e->kind == WIRE_EVENT_LOCK_LOST ? e->message : e->name;

	if (w->scenario != NULL)
		sim_scenario_say(w->scenario, "a%u: event of %s: %s%s%.*s", a->index, path,
				 kinds[e->kind], more.size > 0 ? " " : "", (int)more.size,
				 more.size > 0 ? (const char *)more.data : "");
}

/* ---- the canon ------------------------------------------------------------------------------ */

static const char *reason_name(enum session_end_reason reason)
{
	switch (reason) {
	case SESSION_END_CLOSED:
		return "closed by itself";
	case SESSION_END_EXPIRED:
		return "expired";
	case SESSION_END_REVOKED:
		return "revoked";
	default:
		return "idle";
	}
}

static void effect_told(struct sim_scenario *s, const struct effect *f)
{
	switch (f->kind) {
	case EFFECT_GRANTED:
		sim_scenario_say(s, "the cell: %s goes to %s, token %s", node_of(s, f->instance),
				 app_of(s, f->session), ordinal(&s->tokens, f->token.n));
		break;
	case EFFECT_SESSION_ENDED:
		sim_scenario_say(s, "the cell: the session of %s ends, %s", app_of(s, f->session),
				 reason_name(f->reason));
		break;
	case EFFECT_LOCK_DELAY_BEGAN:
		sim_scenario_say(s, "the cell: a lock-delay of %s begins", node_of(s, f->instance));
		break;
	case EFFECT_LOCK_DELAY_ENDED:
		sim_scenario_say(s, "the cell: the lock-delay of %s ends", node_of(s, f->instance));
		break;
	case EFFECT_NODE_DELETED:
		sim_scenario_say(s, "the cell: %s is gone", node_of(s, f->instance));
		break;
	default:
		break;
	}
}

void sim_scenario_applied(struct host *h, const struct entry *e, const struct outcome *o)
{
	struct sim_scenario *s = h->world->scenario;
	char name[8];

	if (s == NULL || o->repeated)
		return;
	if (e->kind == ENTRY_NODE_CREATE && o->result.error == ERROR_OK && o->result.created &&
	    e->node_create.path.size == 3) {
		snprintf(name, sizeof(name), "%c%c", e->node_create.path.data[1],
			 e->node_create.path.data[2]);
		know(&s->nodes, o->result.instance, name);
	}
	for (uint32_t i = 0; i < o->effect_count; i++)
		effect_told(s, &o->effects[i]);
}

/* ---- what the simulator asks ---------------------------------------------------------------- */

bool sim_scenario_deaf(const struct world *w, uint32_t app)
{
	return w->scenario != NULL && (w->scenario->deaf >> app & 1) != 0;
}

void sim_scenario_config(struct world *w, const struct sim_app *a, struct session_config *config)
{
	struct sim_scenario *s = w->scenario;

	if (s == NULL)
		return;
	config->lease_ns = s->lease_ns[a->index];
	config->grace_ns = s->grace_ns[a->index];
	if (s->knows_only_r1[a->index])
		config->server_count = 1;
	config->seed = rng_next(&s->rng);
}
