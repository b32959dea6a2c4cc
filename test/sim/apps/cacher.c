/* Makes the calls of cachers, and handles their answers. */
#include "apps/cacher.h"
#include "scenario/scenario.h"

#include <stdio.h>
#include <string.h>

#include "wire/codec.h"

#define SEEDS_PPM 800000   /* share of the seeds in which apps cache */
#define CACHERS_PPM 250000 /* share of the lives of apps in these */
#define SMALL_LIMIT_PPM 300000
#define TERM_MIN_NS (200 * NS_PER_MS)
#define THINK_MAX_NS (900 * NS_PER_MS)
#define STEADY_NS (250 * NS_PER_MS)
/* After a break this long the cache lease has run out, and the copies are still there. */
#define BREAK_PPM 30000
#define BREAK_MAX_NS (7 * NS_PER_S)
#define SLOW_PPM 200000 /* share of the reads whose thread stands still between its steps */
#define SLOW_MAX_NS (1500 * NS_PER_MS)
#define IMPATIENT_PPM 100000 /* share of the changes that their callers give up soon */
#define EVICT_PPM 3000
#define END_PPM 100000 /* share of one act in twenty */
#define EVICT_BEFORE_END_NS (26 * NS_PER_S)

const struct cached_name sim_cached[CACHED_TARGETS] = {
	{"/k", true, false},   {"/k/a", false, false},   {"/k/b", false, false},
	{"/k/d", true, false}, {"/k/d/x", false, false}, {"/k/e", false, true},
	{"/", true, false},    {"/c0", false, false},    {"/l0", false, false},
	{"/e0", false, true},  {"/vw", true, false},     {"/vw/a", false, false},
};

static struct rng *rng(struct world *w)
{
	return &w->cache_rng;
}

static int64_t small_or_usual(struct world *w, int64_t least, int64_t most)
{
	return rng_chance(rng(w), SMALL_LIMIT_PPM) ? rng_between(rng(w), least, most) : 0;
}

void sim_cache_limits_draw(struct world *w)
{
	struct master_cache_limits *limits = &w->cache_limits;
	bool terms_differ = rng_chance(rng(w), SMALL_LIMIT_PPM);

	for (uint32_t i = 0; i < MEMBERS_MAX; i++)
		w->cache_terms_ns[i] = MASTER_CACHE_LEASE_NS;
	if (w->scenario != NULL) {
		*limits = w->scenario->cache_limits;
		return;
	}
	for (uint32_t i = 0; terms_differ && i < MEMBERS_MAX; i++)
		w->cache_terms_ns[i] = rng_between(rng(w), TERM_MIN_NS, MASTER_CACHE_LEASE_NS);
	w->cachers_ppm = rng_chance(rng(w), SEEDS_PPM) ? CACHERS_PPM : 0;
	/* The rest of a path hides mistakes about changes that are under way. */
	limits->rest_ns = rng_chance(rng(w), 500000) ? 1 : 0;
	limits->review_ns = small_or_usual(w, 50 * NS_PER_MS, NS_PER_S);
	limits->copies = (uint32_t)small_or_usual(w, 4, 24);
	limits->copies_of_session = (uint32_t)small_or_usual(w, 2, 5);
	limits->invalidations = (uint32_t)small_or_usual(w, 1, 2);
	limits->woken = (uint32_t)small_or_usual(w, 1, 2);
	limits->waiting = w->options->profile->bystander ? 0 : (uint32_t)small_or_usual(w, 1, 6);
	/* No call of a visitor may be refused, and thousands of them create their locks at once. */
	if (w->options->profile->visitors > 0)
		limits->waiting = 0;
}

void sim_cacher_later(struct world *w, struct sim_app *a, uint64_t act, int64_t wait_ns)
{
	sim_push(w, &(struct sim_event){.at_ns = w->now_ns + wait_ns,
					.kind = EVENT_CACHER_ACT,
					.target = a->index,
					.process = a->life,
					.number = act});
}

void sim_cacher_begin(struct world *w, struct sim_app *a)
{
	free(a->cacher);
	a->cacher = NULL;
	if (a->visitor != NULL || (w->scenario == NULL && !rng_chance(rng(w), w->cachers_ppm)))
		return;
	a->cacher = mem_zalloc(sizeof(*a->cacher));
	if (w->scenario != NULL)
		return;
	a->cacher->favourite = (uint32_t)rng_below(rng(w), CACHED_OWN);
	sim_cacher_later(w, a, CACHER_ACT_DRAWN, rng_between(rng(w), 1, THINK_MAX_NS));
}

/* ---- calls ---------------------------------------------------------------------------------- */

struct cacher_thread *sim_cacher_thread(struct world *w, struct sim_app *a, uint32_t target)
{
	for (uint32_t i = 0; i < CACHER_THREADS; i++) {
		struct cacher_thread *t = &a->cacher->threads[i];

		if (t->busy)
			continue;
		*t = (struct cacher_thread){.read.target = target,
					    .head = sim_checker_head(w->checker),
					    .floor = w->apps->floor};
		return t;
	}
	return NULL;
}

static struct bytes full_path(struct cacher_thread *t, uint32_t at, const char *path)
{
	snprintf(t->paths[at], APP_PATH_BYTES, CACHER_CELL "%s", path[1] == '\0' ? "" : path);
	return bytes_of_text(t->paths[at]);
}

struct request *sim_cacher_request(struct sim_app *a, struct cacher_thread *t,
				   enum message_kind kind)
{
	const struct cacher_handle *h = &a->cacher->handles[t->read.target];
	const char *path = sim_cached[t->read.target].path;

	t->busy = true;
	t->request = (struct request){.kind = kind};
	memcpy(t->token, h->token, h->token_size);
	if (kind == MESSAGE_READ)
		t->request.read.path = full_path(t, 0, path);
	else if (kind == MESSAGE_OPEN)
		t->request.open.path = full_path(t, 0, path);
	else if (kind == MESSAGE_MULTI)
		t->request.multi.ops = t->ops;
	else
		t->request.handle = (struct bytes){t->token, h->token_size};
	return &t->request;
}

static bool is_change(enum message_kind kind)
{
	return kind == MESSAGE_MULTI || kind == MESSAGE_SET_CONTENTS || kind == MESSAGE_SET_ACL ||
	       kind == MESSAGE_DELETE;
}

void sim_cacher_send(struct world *w, struct sim_app *a, struct cacher_thread *t)
{
	struct session_request r = {.request = &t->request,
				    .deadline_ns = TIME_NEVER,
				    .context = t};

	sim_trace(w, "a%u: %s of %s", a->index, message_kind_name(t->request.kind),
		  sim_cached[t->read.target].path);
	if (w->scenario == NULL && is_change(t->request.kind) && rng_chance(rng(w), IMPATIENT_PPM))
		r.deadline_ns = sim_app_now(w, a) + rng_between(rng(w), NS_PER_MS, NS_PER_S);
	t->is_sent = true;
	(void)sim_app_call(w, a, &r);
	sim_app_carry_out(w, a);
}

void sim_cacher_open(struct world *w, struct sim_app *a, struct cacher_thread *t, bool may_change)
{
	const struct cached_name *name = &sim_cached[t->read.target];
	struct cacher_handle *h = &a->cacher->handles[t->read.target];
	struct request *r = sim_cacher_request(a, t, MESSAGE_OPEN);

	*h = (struct cacher_handle){.state = APP_OPENING,
				    .may_change = may_change,
				    .number = ++a->last_handle};
	r->cache = !may_change;
	r->open.handle_number.n = h->number;
	r->open.read = true;
	r->open.write = r->open.change_acl = may_change;
	if (may_change) {
		r->open.create = WIRE_CREATE_MAY;
		r->open.kind = name->is_directory ? WIRE_NODE_DIRECTORY : WIRE_NODE_FILE;
		r->open.ephemeral = name->is_ephemeral;
	}
	sim_cacher_send(w, a, t);
}

void sim_cacher_change(struct world *w, struct sim_app *a, struct cacher_thread *t,
		       enum message_kind kind)
{
	struct request *r = sim_cacher_request(a, t, kind);

	t->contents = (uint64_t)w->now_ns;
	if (kind == MESSAGE_SET_CONTENTS)
		r->set_contents.contents = (struct bytes){(const uint8_t *)&t->contents,
							  sizeof(t->contents)};
	if (kind == MESSAGE_CLOSE)
		a->cacher->handles[t->read.target].state = APP_CLOSING;
	sim_cacher_send(w, a, t);
}

void sim_cacher_op(struct cacher_thread *t, uint32_t kind, uint32_t target)
{
	uint32_t i = t->request.multi.count;
	bool is_numbered = wire_multi_is_numbered(kind);

	if (i == APP_MULTI_MAX)
		return;
	t->request.multi.count++;
	t->ops[i] = (struct wire_multi_op){
		.kind = kind,
		.path = full_path(t, i, is_numbered ? "/k/n" : sim_cached[target].path)};
	if (kind != MULTI_WRITE && kind != MULTI_DELETE)
		t->ops[i].node_kind = !is_numbered && sim_cached[target].is_directory
					      ? WIRE_NODE_DIRECTORY
					      : WIRE_NODE_FILE;
}

void sim_cacher_end(struct world *w, struct sim_app *a)
{
	sim_trace(w, "a%u gives its cache up", a->index);
	session_cache_end(a->session, sim_app_now(w, a));
	sim_app_carry_out(w, a);
}

void sim_cacher_evict(struct world *w, struct sim_app *a)
{
	const struct host *master = sim_serving(w);
	struct request r = {.kind = MESSAGE_END_SESSION_OF};
	struct buffer bytes;

	r.end_session_of.session = session_identity(a->session);
	if (master == NULL || r.end_session_of.session.n == 0)
		return;
	sim_trace(w, "the operator ends the session of a%u", a->index);
	a->evicted = r.end_session_of.session;
	buffer_init(&bytes, WIRE_MESSAGE_MAX_BYTES);
	CHECK(wire_encode_request(&r, &bytes) == ERROR_OK);
	/* No app has the life 0, so nobody gets the answer. */
	sim_ask(w, 0, 0, QUESTION_OF_EVICTION, master->index, &bytes);
	buffer_release(&bytes);
}

/* ---- acting --------------------------------------------------------------------------------- */

/* Changes several nodes by their paths. The entry is refused if another app was faster. */
static void multi_draw(struct world *w, struct sim_app *a, struct cacher_thread *t)
{
	bool exists[CACHED_OWN];

	for (uint32_t i = 0; i < CACHED_OWN; i++)
		exists[i] = sim_cached_exists(w, i);
	(void)sim_cacher_request(a, t, MESSAGE_MULTI);
	if (!exists[CACHED_TOP])
		sim_cacher_op(t, MULTI_CREATE, CACHED_TOP);
	for (int64_t left = rng_between(rng(w), 1, 3); left > 0; left--) {
		uint32_t i = (uint32_t)rng_between(rng(w), CACHED_A, CACHED_INNER_FILE);
		uint32_t kind = rng_chance(rng(w), 300000) ? MULTI_DELETE : MULTI_WRITE;

		if (i == CACHED_INNER_FILE && !exists[CACHED_INNER])
			i = CACHED_INNER;
		else if (i == CACHED_INNER && exists[CACHED_INNER_FILE])
			i = CACHED_INNER_FILE;
		kind = !exists[i] ? MULTI_CREATE : i == CACHED_INNER ? MULTI_DELETE : kind;
		sim_cacher_op(t, kind, i);
		exists[i] = kind != MULTI_DELETE;
	}
	if (rng_chance(rng(w), 100000))
		sim_cacher_op(t, WIRE_MULTI_CREATE_EPHEMERAL_NUMBERED, CACHED_TOP);
	sim_cacher_send(w, a, t);
}

static void change_draw(struct world *w, struct sim_app *a, struct cacher_thread *t)
{
	const struct cached_name *name = &sim_cached[t->read.target];
	const struct cacher_handle *h = &a->cacher->handles[t->read.target];
	uint64_t draw = rng_below(rng(w), 10);

	if (h->state == APP_CLOSED)
		sim_cacher_open(w, a, t, true);
	else if (h->state != APP_OPEN)
		return;
	else if (!h->may_change || draw < (name->is_ephemeral ? 7 : 1))
		sim_cacher_change(w, a, t, MESSAGE_CLOSE);
	else if (draw < 3 && t->read.target != CACHED_TOP)
		sim_cacher_change(w, a, t, MESSAGE_DELETE);
	else if (draw < 4 || name->is_directory)
		sim_cacher_change(w, a, t, MESSAGE_SET_ACL);
	else
		sim_cacher_change(w, a, t, MESSAGE_SET_CONTENTS);
}

static void read_draw(struct world *w, struct sim_app *a, struct cacher_thread *t)
{
	const struct cached_name *name = &sim_cached[t->read.target];
	const struct cacher_handle *h = &a->cacher->handles[t->read.target];
	struct cacher_read read = {.target = t->read.target, .aspect = ASPECT_CONTENTS};

	/* A handle of an ephemeral node would keep it. */
	if (h->state == APP_CLOSED && !name->is_ephemeral &&
	    rng_chance(rng(w), name->is_directory ? 700000 : 100000)) {
		sim_cacher_open(w, a, t, false);
		return;
	}
	read.by_handle = h->state == APP_OPEN && (name->is_directory || rng_chance(rng(w), 500000));
	if (read.by_handle && (name->path[1] == '\0' || rng_chance(rng(w), 300000)))
		read.aspect = ASPECT_METADATA;
	else if (read.by_handle && name->is_directory)
		read.aspect = ASPECT_NAMES;
	read.page = (uint32_t)rng_below(rng(w), 3);
	read.slow_ns = rng_chance(rng(w), SLOW_PPM) ? rng_between(rng(w), 1, SLOW_MAX_NS) : 0;
	sim_copies_read(w, a, t, &read);
}

static void act_drawn(struct world *w, struct sim_app *a)
{
	uint64_t draw = rng_below(rng(w), 20);
	uint32_t target = draw >= 12 ? a->cacher->favourite
				     : (uint32_t)rng_below(rng(w),
							   draw < 8 ? CACHED_OWN : CACHED_TARGETS);
	const struct cacher_handle *h = &a->cacher->handles[target];
	struct cacher_thread *t = sim_cacher_thread(w, a, target);

	if (w->now_ns < w->options->until_ns - sim_stretched(w, EVICT_BEFORE_END_NS) &&
	    rng_chance(rng(w), EVICT_PPM))
		sim_cacher_evict(w, a);
	if (draw == 19 && rng_chance(rng(w), END_PPM)) {
		sim_cacher_end(w, a);
		return;
	}
	if (t == NULL)
		return;
	if (h->state == APP_OPEN && h->is_dead)
		sim_cacher_change(w, a, t, MESSAGE_CLOSE);
	else if (draw < 1)
		multi_draw(w, a, t);
	else if (draw < 4)
		change_draw(w, a, t);
	else
		read_draw(w, a, t);
}

/* Reads something that the app has read before, as most reads of real applications do. */
static void read_again(struct world *w, struct sim_app *a)
{
	uint32_t first = (uint32_t)rng_below(rng(w), CACHED_TARGETS);

	for (uint32_t i = 0; i < CACHED_TARGETS; i++) {
		uint32_t target = (first + i) % CACHED_TARGETS;
		struct cacher_thread *t;

		if (!a->cacher->copies[target][ASPECT_METADATA].present)
			continue;
		t = sim_cacher_thread(w, a, target);
		if (t != NULL)
			read_draw(w, a, t);
		return;
	}
}

static void act_steady(struct world *w, struct sim_app *a)
{
	const struct cacher_read read = {.target = a->cacher->favourite, .aspect = ASPECT_CONTENTS};
	struct cacher_thread *t = sim_cacher_thread(w, a, read.target);

	if (t == NULL)
		return;
	t->is_untold = true;
	sim_copies_read(w, a, t, &read);
}

void sim_cacher_event(struct world *w, struct sim_app *a, const struct sim_event *e)
{
	enum session_state state = session_state(a->session);

	if (a->closing || state == SESSION_EXPIRED || state == SESSION_CLOSED)
		return;
	if (e->number < CACHER_THREADS) {
		sim_copies_read_on(w, a, &a->cacher->threads[e->number]);
	} else if (e->number == CACHER_ACT_PAGES) {
		sim_copies_pages_ask(w, a);
	} else if (e->number == CACHER_ACT_STEADY && !sim_winding_down(w)) {
		act_steady(w, a);
		sim_cacher_later(w, a, CACHER_ACT_STEADY, STEADY_NS);
	} else if (!sim_winding_down(w)) {
		int64_t most_ns = rng_chance(rng(w), BREAK_PPM) ? BREAK_MAX_NS : THINK_MAX_NS;

		read_again(w, a);
		act_drawn(w, a);
		sim_cacher_later(w, a, CACHER_ACT_DRAWN, rng_between(rng(w), 1, most_ns));
	}
}

/* ---- answers -------------------------------------------------------------------------------- */

static void opened(struct cacher_handle *h, const struct reply *r)
{
	h->state = r->error == ERROR_OK ? APP_OPEN : APP_CLOSED;
	if (r->error != ERROR_OK)
		return;
	CHECK(r->open.handle.size <= sizeof(h->token));
	h->token_size = r->open.handle.size;
	memcpy(h->token, r->open.handle.data, h->token_size);
	h->instance = r->open.stat.instance;
}

bool sim_cacher_done(struct world *w, struct sim_app *a, void *context, const struct reply *r)
{
	struct cacher_thread *t = NULL;
	struct cacher_handle *h;
	enum message_kind kind;

	for (uint32_t i = 0; a->cacher != NULL && i < CACHER_THREADS; i++)
		t = context == &a->cacher->threads[i] ? context : t;
	if (t == NULL)
		return false;
	kind = t->request.kind;
	h = &a->cacher->handles[t->read.target];
	sim_hash(w, a->index, (uint64_t)kind << 32 | (uint64_t)r->error, r->revision);
	sim_trace(w, "a%u: %s of %s answered at revision %llu: %s", a->index,
		  message_kind_name(kind), sim_cached[t->read.target].path,
		  (unsigned long long)r->revision, error_name(r->error));
	if (!t->is_sent || sim_is_unexpected(r->error) || r->error == ERROR_PERMISSION_DENIED)
		sim_fail(w, "a%u: a cacher's %s ends with %s", a->index, message_kind_name(kind),
			 t->is_sent ? error_name(r->error) : "a second answer");
	t->busy = t->is_sent = false;
	sim_scenario_cached(w, a, t, r);
	if (kind == MESSAGE_OPEN)
		opened(h, r);
	else if (kind == MESSAGE_CLOSE)
		h->state = APP_CLOSED;
	else if (t->request.handle.size > 0 && sim_handle_is_dead(r->error))
		h->is_dead = true;
	if (t->request.cache)
		sim_copies_answered(w, a, t, r);
	else if (is_change(kind) && r->error == ERROR_OK)
		sim_check_revision(w, a, r->revision, t->floor, "a change");
	return true;
}
