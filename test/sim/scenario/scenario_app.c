/* Commands of a scenario about its applications: what they do, and what is done to them. */
#include "apps/locker.h"
#include "apps/watcher.h"
#include "claims/claims.h"
#include "scenario/scenario.h"

#include <stdio.h>
#include <string.h>

#define LEASE_NS (2 * NS_PER_S)
#define GRACE_NS (8 * NS_PER_S)
#define CLOSE_PATIENCE_NS NS_PER_S
#define CLAIM_NS (10 * NS_PER_S) /* both the longest wait and the time to live */

/* ---- calls ---------------------------------------------------------------------------------- */

/* Checks that the handle is in the state that the call needs. */
static bool handle_fits(struct sim_scenario *s, const struct sim_app *a, uint32_t node,
			enum app_verb verb)
{
	const struct app_handle *h = &a->handles[node];

	if (h->busy)
		sim_scenario_fail(s, "a%u still waits for an answer about that node", a->index);
	else if (verb == VERB_OPEN && h->state != APP_CLOSED)
		sim_scenario_fail(s, "a%u has that node open", a->index);
	else if (verb != VERB_OPEN && h->state != APP_OPEN)
		sim_scenario_fail(s, "a%u has to open that node first", a->index);
	else if (verb == VERB_SET && !h->counter_read)
		sim_scenario_fail(s, "a%u has to read that counter first", a->index);
	return !s->world->failed;
}

static struct app_op *ask(struct sim_scenario *s, struct sim_app *a, uint32_t node,
			  enum app_verb verb)
{
	struct app_op *op;

	if (!handle_fits(s, a, node, verb))
		return NULL;
	op = sim_app_ask(a, node, verb);
	if (op == NULL)
		sim_scenario_fail(s, "a%u has too many calls under way", a->index);
	return op;
}

static void send(struct sim_scenario *s, struct sim_app *a, struct app_op *op, int64_t within_ns)
{
	struct world *w = s->world;
	struct session_request r = {.context = op, .deadline_ns = TIME_NEVER};

	op->floor = w->apps->floor;
	op->asked_ns = w->now_ns;
	r.request = &op->request;
	r.handle_number = a->handles[op->node].number.n;
	if (within_ns > 0)
		r.deadline_ns = sim_app_now(w, a) + within_ns;
	op->call = sim_app_call(w, a, &r);
	sim_app_carry_out(w, a);
}

static bool acquire(struct sim_scenario *s, struct sim_app *a, struct words *t)
{
	struct request r = {.kind = MESSAGE_ACQUIRE};
	int64_t within_ns = 0;
	struct app_op *op;
	uint32_t node;

	r.acquire.mode = WIRE_LOCK_EXCLUSIVE;
	if (!words_node(t, &node))
		return false;
	while (t->at < t->count) {
		if (words_next_is(t, "shared"))
			r.acquire.mode = WIRE_LOCK_SHARED;
		else if (words_next_is(t, "try"))
			r.acquire.try_only = true;
		else if (!(words_next_is(t, "delay") && words_time(t, &r.acquire.lock_delay_ns)) &&
			 !(words_next_is(t, "within") && words_time(t, &within_ns)) &&
			 !(words_next_is(t, "queue") && words_time(t, &r.acquire.wait_ns)) &&
			 !words_next_is(t, "exclusive"))
			return false;
	}
	op = ask(s, a, node, VERB_ACQUIRE);
	if (op == NULL)
		return true;
	op->request.acquire = r.acquire;
	a->handles[node].acquires = true;
	send(s, a, op, within_ns);
	return true;
}

/* Handles "a1 take l0 l1": it takes all of them, or none. */
static bool take(struct sim_scenario *s, struct sim_app *a, struct words *t)
{
	uint32_t nodes[APP_MULTI_MAX], count = 0;
	int64_t within_ns = 0;
	struct app_op *op;

	while (count < APP_MULTI_MAX && t->at < t->count && words_node(t, &nodes[count]))
		if (!handle_fits(s, a, nodes[count++], VERB_MULTI))
			return true;
	if (count == 0 || (words_next_is(t, "within") && !words_time(t, &within_ns)))
		return false;
	op = sim_app_take(a, nodes, count);
	if (op == NULL)
		sim_scenario_fail(s, "a%u has too many calls under way", a->index);
	else
		send(s, a, op, within_ns);
	return true;
}

/* Handles "a1 claim l0". The app's job releases the claim after the end of the script. */
static bool claim(struct sim_scenario *s, struct sim_app *a, struct words *t)
{
	struct world *w = s->world;
	const uint32_t job = a->index % CLAIM_JOBS;
	struct request r = {.kind = MESSAGE_CLAIM};
	struct session_request asked = {.request = &r, .deadline_ns = TIME_NEVER};
	struct claim_job *j;
	uint32_t node;

	if (w->claims == NULL || w->claims->jobs[job].app != NULL || !words_node(t, &node))
		return false;
	asked.context = j = &w->claims->jobs[job];
	*j = (struct claim_job){.name = {.job = job, .run = 1, .id = "1"},
				.step = MESSAGE_CLAIM,
				.app = a,
				.app_life = a->life,
				.sent_ns = w->now_ns,
				.life_ns = CLAIM_NS,
				.wait_ns = CLAIM_NS};
	snprintf(j->name.path, sizeof(j->name.path), LOCKER_CELL "/%s", t->word[t->at - 1]);
	r.claim = (struct wire_claim){.path = bytes_of_text(j->name.path),
				      .id = bytes_of_text(j->name.id),
				      .realm = claim_realm(job),
				      .mode = WIRE_LOCK_EXCLUSIVE,
				      .life_ns = CLAIM_NS,
				      .wait_ns = CLAIM_NS};
	j->call = sim_app_call(w, a, &asked);
	sim_app_carry_out(w, a);
	return true;
}

/* Handles "a1 unclaimed" and "a1 revoked": another process ends the claim of the app's job. */
static bool claim_end(struct sim_scenario *s, const struct sim_app *a, bool is_revoked)
{
	struct world *w = s->world;
	const struct claim_job *j = w->claims != NULL ? &w->claims->jobs[a->index % CLAIM_JOBS]
						      : NULL;
	struct request r = {.kind = MESSAGE_UNCLAIM};

	if (j == NULL || j->app != a)
		return false;
	r.claim = (struct wire_claim){.path = bytes_of_text(j->name.path),
				      .id = bytes_of_text(j->name.id),
				      .realm = claim_realm(j->name.job)};
	if (is_revoked)
		sim_operator_revoke(w, j->name.path);
	else
		claim_send_now(w, j->name.job, r);
	return true;
}

/* Writes one more than what the app read. */
static void add(struct sim_app *a, struct app_op *op)
{
	struct app_handle *h = &a->handles[op->node];

	h->counter_read = false;
	h->counter_value++;
	memcpy(op->contents, &h->counter_value, sizeof(op->contents));
	op->request.set_contents.contents = (struct bytes){op->contents, sizeof(op->contents)};
	op->request.set_contents.expected_generation = h->counter_generation;
}

static bool plain_call(struct sim_scenario *s, struct sim_app *a, struct words *t,
		       enum app_verb verb)
{
	struct app_op *op;
	uint32_t node;

	if (!words_node(t, &node))
		return false;
	op = ask(s, a, node, verb);
	if (op == NULL)
		return true;
	if (verb == VERB_SET)
		add(a, op);
	send(s, a, op, 0);
	return true;
}

/* Handles "a1 write l0", "a1 write l0 late 5s": a write to the storage that the lock guards. */
static bool write_to_storage(struct sim_scenario *s, struct sim_app *a, struct words *t)
{
	struct world *w = s->world;
	struct app_write write;
	const struct app_handle *h;
	int64_t late_ns = 0;
	uint32_t node;

	if (!words_node(t, &node) || (words_next_is(t, "late") && !words_time(t, &late_ns)))
		return false;
	h = &a->handles[node];
	if (!sim_app_holds(a, node) || !sim_app_leased(w, a)) {
		sim_scenario_fail(s, "a%u does not believe that it holds that lock", a->index);
		return true;
	}
	write = (struct app_write){.lock = sim_node_index(node),
				   .token = h->fencing_token,
				   .session = session_identity(a->session).n,
				   .mode = h->mode};
	sim_push(w, &(struct sim_event){.at_ns = w->now_ns + late_ns,
					.kind = EVENT_STORAGE,
					.target = a->index,
					.payload = mem_dup(&write, sizeof(write))});
	return true;
}

static bool poison(struct sim_scenario *s, struct sim_app *a, struct words *t)
{
	uint32_t node;

	if (!words_node(t, &node))
		return false;
	session_poison(a->session, sim_app_now(s->world, a), a->handles[node].number.n);
	sim_app_carry_out(s->world, a);
	return true;
}

/* Handles "a1 watch /c0", "a1 follow / below", "a1 watch /l0 locks". */
static bool watch(struct sim_scenario *s, struct sim_app *a, struct words *t, bool by_path)
{
	struct sim_view v = {.path = t->at < t->count ? sim_watcher_path(words_take(t)) : NULL};

	if (v.path == NULL)
		return false;
	v.below = words_next_is(t, "below");
	v.events = sim_watcher_events(v.path, words_next_is(t, "locks"));
	if (!(by_path ? sim_watcher_follow : sim_watcher_open)(s->world, a, &v))
		sim_scenario_fail(s, "a%u has too many watches", a->index);
	return true;
}

static bool watcher_command(struct sim_scenario *s, struct sim_app *a, struct words *t)
{
	if (words_next_is(t, "watch"))
		return watch(s, a, t, false);
	if (words_next_is(t, "follow"))
		return watch(s, a, t, true);
	if (words_next_is(t, "change")) {
		sim_watcher_change(s->world, a);
		return true;
	}
	if (!words_next_is(t, "hold"))
		return sim_scenario_cache_command(s, a, t);
	if (!sim_watcher_lock(s->world, a))
		sim_scenario_fail(s, "a%u has to watch %s first", a->index, WATCHER_LOCK);
	return true;
}

static bool call_command(struct sim_scenario *s, struct sim_app *a, struct words *t)
{
	static const struct {
		const char *word;
		enum app_verb verb;
	} plain[] = {
		{"open", VERB_OPEN},   {"close", VERB_CLOSE},   {"release", VERB_RELEASE},
		{"check", VERB_CHECK}, {"read", VERB_GET},      {"add", VERB_SET},
		{"stat", VERB_STAT},   {"delete", VERB_DELETE},
	};

	for (size_t i = 0; i < sizeof(plain) / sizeof(plain[0]); i++)
		if (words_next_is(t, plain[i].word))
			return plain_call(s, a, t, plain[i].verb);
	if (words_next_is(t, "acquire"))
		return acquire(s, a, t);
	if (words_next_is(t, "take"))
		return take(s, a, t);
	if (words_next_is(t, "claim"))
		return claim(s, a, t);
	if (words_next_is(t, "unclaimed"))
		return claim_end(s, a, false);
	if (words_next_is(t, "revoked"))
		return claim_end(s, a, true);
	if (words_next_is(t, "write"))
		return write_to_storage(s, a, t);
	if (words_next_is(t, "poison"))
		return poison(s, a, t);
	return watcher_command(s, a, t);
}

/* ---- life ----------------------------------------------------------------------------------- */

static bool start(struct sim_scenario *s, struct sim_app *a, struct words *t)
{
	int64_t lease_ns = LEASE_NS, grace_ns = GRACE_NS;

	if (words_next_is(t, "lease") && !words_time(t, &lease_ns))
		return false;
	if (words_next_is(t, "grace") && !words_time(t, &grace_ns))
		return false;
	if (a->alive && session_state(a->session) != SESSION_EXPIRED &&
	    session_state(a->session) != SESSION_CLOSED) {
		sim_scenario_fail(s, "a%u lives", a->index);
		return true;
	}
	if (a->alive)
		sim_app_end(s->world, a, false);
	s->lease_ns[a->index] = lease_ns;
	s->grace_ns[a->index] = grace_ns;
	s->knows_only_r1[a->index] = words_next_is(t, "with-r1");
	sim_app_begin(s->world, a);
	return true;
}

static void end_session(struct world *w, struct sim_app *a)
{
	int64_t now_ns = sim_app_now(w, a);

	a->closing = true;
	session_close(a->session, now_ns, now_ns + CLOSE_PATIENCE_NS);
	sim_app_carry_out(w, a);
}

/* Handles "a1 resume", and "a1 resume end": the app ends its session before it has looked at
 * anything that came meanwhile. */
static void go_on(struct sim_scenario *s, struct sim_app *a, struct words *t)
{
	if (!a->paused)
		sim_scenario_fail(s, "a%u is not paused", a->index);
	else if (words_next_is(t, "end"))
		end_session(s->world, a);
	sim_push(s->world, &(struct sim_event){.at_ns = s->world->now_ns,
					       .kind = EVENT_APP_RESUME,
					       .target = a->index,
					       .process = a->life});
}

static bool cut_off(struct sim_scenario *s, struct sim_app *a, struct words *t)
{
	int64_t span_ns;

	if (!words_time(t, &span_ns))
		return false;
	a->cut_off_until_ns = s->world->now_ns + span_ns;
	sim_pipes_app_cut_off(s->world, a->index);
	return true;
}

/* Delays what the app sends on its present connections until then, or what it gets. */
static bool be_late(struct sim_scenario *s, struct sim_app *a, struct words *t, bool sends)
{
	int64_t span_ns;

	if (!words_time(t, &span_ns))
		return false;
	(sends ? sim_pipes_app_late : sim_pipes_app_lags)(s->world, a->index,
							  s->world->now_ns + span_ns);
	return true;
}

static bool clock_change(struct sim_scenario *s, struct sim_app *a, struct words *t)
{
	int32_t ppm, sign = 1;

	if (words_next_is(t, "slow"))
		sign = -1;
	else if (!words_next_is(t, "fast"))
		return false;
	if (!words_rate(t, &ppm))
		return false;
	sim_clock_change_rate(&a->clock, s->world->now_ns, sign * ppm);
	return true;
}

static void hear(struct sim_scenario *s, struct sim_app *a)
{
	s->deaf &= ~(1u << a->index);
	/* Breaks the connections: nothing may follow on one that lost a part. */
	sim_pipes_app_cut_off(s->world, a->index);
}

bool sim_scenario_app_command(struct sim_scenario *s, struct words *t)
{
	struct sim_app *a;

	if (!words_app(s, t, &a))
		return false;
	if (words_next_is(t, "start"))
		return start(s, a, t);
	if (words_next_is(t, "clock"))
		return clock_change(s, a, t);
	if (!a->alive) {
		sim_scenario_fail(s, "a%u has to start first", a->index);
		return true;
	}
	if (words_next_is(t, "resume")) {
		go_on(s, a, t);
		return true;
	}
	if (a->paused) {
		sim_scenario_fail(s, "a%u is paused", a->index);
		return true;
	}
	if (words_next_is(t, "pause"))
		a->paused = true;
	else if (words_next_is(t, "vanish"))
		sim_app_end(s->world, a, true);
	else if (words_next_is(t, "exit"))
		sim_app_end(s->world, a, false);
	else if (words_next_is(t, "end"))
		end_session(s->world, a);
	else if (words_next_is(t, "deaf"))
		s->deaf |= 1u << a->index;
	else if (words_next_is(t, "hear"))
		hear(s, a);
	else if (words_next_is(t, "cut"))
		return cut_off(s, a, t);
	else if (words_next_is(t, "forgotten"))
		sim_pipes_app_forgotten(s->world, a->index);
	else if (words_next_is(t, "late"))
		return be_late(s, a, t, true);
	else if (words_next_is(t, "lags"))
		return be_late(s, a, t, false);
	else
		return call_command(s, a, t);
	return true;
}
