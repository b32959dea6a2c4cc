/* What watchers ask, and what they do with the answers. */
#include "apps/watcher.h"
#include "scenario/scenario.h"

#include <string.h>

#include "wire/codec.h"

#define WATCHERS_PPM 250000 /* share of the lives of apps */
#define SMALL_LIMIT_PPM 600000
#define THINK_MAX_NS (1200 * NS_PER_MS)
#define REACT_MAX_NS (20 * NS_PER_MS)
/* A slow client asks again so late that the master has many events, or has forgotten some. */
#define SLOW_PPM 100000
#define SLOW_MAX_NS (2 * NS_PER_S)
#define NUMBERED_PPM 200000 /* share of the changes that a numbered create comes before */
#define BACK_MAX 40         /* changes by which a new watch goes back */

enum { ACT_DRAWN, ACT_DUE }; /* the `number` of EVENT_WATCHER_ACT */

/* The first ones are those that watchers make and delete, each after its directory. */
static const struct target {
	const char *path;
	bool is_directory;
} targets[] = {
	{"/vw", true},      {"/vw/a", false},      {"/vw/b", false}, {"/vw/d", true},
	{"/vw/d/x", false}, {WATCHER_LOCK, false}, {"/", true},      {"/c0", false},
	{"/l0", false},     {"/e0", false},
};
enum { TARGET_TOP, TARGET_INNER = 3, TARGET_INNER_FILE, TARGET_LOCK, TARGET_ROOT };
#define TARGETS (sizeof(targets) / sizeof(targets[0]))

static struct rng *rng(struct world *w)
{
	return &w->watch_rng;
}

static uint32_t small_or_usual(struct world *w, int64_t most)
{
	return rng_chance(rng(w), SMALL_LIMIT_PPM) ? (uint32_t)rng_between(rng(w), 1, most) : 0;
}

void sim_watch_limits_draw(struct world *w)
{
	w->watch_limits.changes = small_or_usual(w, 24);
	w->watch_limits.events_at_once = small_or_usual(w, 3);
	w->watch_limits.events_sent = small_or_usual(w, 4);
	w->watch_limits.batch = small_or_usual(w, 2);
	/* A backlog of the visitors' changes would become a thousand messages in one step. */
	if (w->options->profile->visitors > 0)
		w->watch_limits.events_at_once = 0;
	/* The window of a gateway's feed would shrink from 4 MiB to a few KiB. At a distance,
	 * that is far less than the rate which the master always allows to bulk writers. */
	if (w->options->profile->neighbours && w->distance.longest_ns > 0)
		w->watch_limits.events_sent = 0;
}

const char *sim_watcher_path(const char *text)
{
	for (size_t i = 0; i < TARGETS; i++)
		if (strcmp(targets[i].path, text) == 0)
			return targets[i].path;
	return NULL;
}

uint32_t sim_watcher_events(const char *path, bool locks)
{
	uint32_t events = EVENT_BIT(WIRE_EVENT_CONTENTS_MODIFIED) |
			  EVENT_BIT(WIRE_EVENT_CHILD_ADDED) | EVENT_BIT(WIRE_EVENT_CHILD_REMOVED) |
			  EVENT_BIT(WIRE_EVENT_CHILD_MODIFIED) |
			  EVENT_BIT(WIRE_EVENT_HANDLE_INVALID) | EVENT_BIT(WIRE_EVENT_CREATED) |
			  EVENT_BIT(WIRE_EVENT_DELETED) | EVENT_BIT(WIRE_EVENT_MASTER_FAILED_OVER);

	if (locks && (strcmp(path, "/l0") == 0 || strcmp(path, WATCHER_LOCK) == 0))
		events |= EVENT_BIT(WIRE_EVENT_LOCK_ACQUIRED) |
			  EVENT_BIT(WIRE_EVENT_CONFLICTING_LOCK_REQUEST);
	return events;
}

static void act_later(struct world *w, struct sim_app *a, uint64_t act, int64_t most_ns)
{
	sim_push(w, &(struct sim_event){.at_ns = w->now_ns + rng_between(rng(w), 1, most_ns),
					.kind = EVENT_WATCHER_ACT,
					.target = a->index,
					.process = a->life,
					.number = act});
}

void sim_watcher_begin(struct world *w, struct sim_app *a)
{
	free(a->watcher);
	a->watcher = NULL;
	if (a->visitor != NULL || (w->scenario == NULL && !rng_chance(rng(w), WATCHERS_PPM)))
		return;
	/* Watchers are costly, so most runs with claims omit them. */
	if (w->claims != NULL && w->seed % 8 != 1)
		return;
	a->watcher = mem_zalloc(sizeof(*a->watcher));
	if (w->scenario == NULL)
		act_later(w, a, ACT_DRAWN, THINK_MAX_NS);
}

/* ---- calls ---------------------------------------------------------------------------------- */

static struct request *request_new(struct watcher_slot *s, enum message_kind kind)
{
	CHECK(!s->busy);
	s->request = (struct request){.kind = kind, .handle = {s->token, s->token_size}};
	return &s->request;
}

static struct bytes full_path(struct watcher_slot *s, uint32_t at, const char *path)
{
	snprintf(s->paths[at], APP_PATH_BYTES, "/ls/sim%s", path[1] == '\0' ? "" : path);
	return bytes_of_text(s->paths[at]);
}

static void send(struct world *w, struct sim_app *a, struct watcher_slot *s)
{
	const struct session_request r = {.request = &s->request,
					  .deadline_ns = TIME_NEVER,
					  .handle_number = s->number,
					  .context = s};

	sim_trace(w, "a%u: %s in slot %d", a->index, message_kind_name(s->request.kind),
		  (int)(s - a->watcher->slots));
	s->busy = true;
	s->floor = w->apps->floor;
	(void)sim_app_call(w, a, &r);
	sim_app_carry_out(w, a);
}

bool sim_watcher_open(struct world *w, struct sim_app *a, const struct sim_view *wanted)
{
	bool is_lock = strcmp(wanted->path, WATCHER_LOCK) == 0;
	struct watcher_slot *s = &a->watcher->slots[is_lock ? SLOT_OF_LOCK : SLOT_OF_LOCK + 1];
	struct request *r;

	while (!is_lock && s < &a->watcher->slots[SLOT_HANDLES - 1] &&
	       (s->state != SLOT_FREE || s->busy))
		s++;
	if (s->state != SLOT_FREE || s->busy)
		return false;
	*s = (struct watcher_slot){.view = *wanted, .number = ++a->last_handle};
	r = request_new(s, MESSAGE_OPEN);
	r->open.path = full_path(s, 0, wanted->path);
	r->open.handle_number.n = s->number;
	r->open.read = true;
	r->open.write = is_lock;
	r->open.create = WIRE_CREATE_NEVER;
	send(w, a, s);
	return true;
}

static void ask_watch(struct world *w, struct sim_app *a, struct watcher_slot *s)
{
	struct request *r = request_new(s, MESSAGE_WATCH);

	if (s->token_size == 0)
		r->watch.path = full_path(s, 0, s->view.path);
	r->watch.event_mask = s->view.events;
	r->watch.below = s->view.below;
	r->watch.after = s->after;
	r->watch.wait_ns = rng_chance(rng(w), 500000) ? rng_between(rng(w), 1, 3) * NS_PER_S : 0;
	send(w, a, s);
}

/* Returns a revision of the past, or now and then the present one. */
static uint64_t draw_after(struct world *w)
{
	uint64_t after = w->scenario == NULL && rng_chance(rng(w), 600000)
				 ? sim_changes_back(w, rng_below(rng(w), BACK_MAX))
				 : 0;

	return after != 0 ? after : sim_checker_head(w->checker);
}

static void watch_handle(struct world *w, struct sim_app *a, struct watcher_slot *s)
{
	uint64_t after = draw_after(w);

	s->after = after < s->view.instance || rng_chance(rng(w), 200000) ? 0 : after;
	sim_view_begin(w, &s->view, s->after);
	s->state = SLOT_ASKING;
	ask_watch(w, a, s);
}

bool sim_watcher_follow(struct world *w, struct sim_app *a, const struct sim_view *wanted)
{
	struct watcher_slot *s = &a->watcher->slots[SLOT_OF_PATH];

	if (s->busy || sim_checker_head(w->checker) == 0)
		return false;
	*s = (struct watcher_slot){.state = SLOT_WATCHING, .view = *wanted, .after = draw_after(w)};
	sim_view_begin(w, &s->view, s->after);
	ask_watch(w, a, s);
	return true;
}

static void ask_close(struct world *w, struct sim_app *a, struct watcher_slot *s)
{
	s->state = SLOT_SPENT;
	s->grant = 0;
	(void)request_new(s, MESSAGE_CLOSE);
	send(w, a, s);
}

bool sim_watcher_lock(struct world *w, struct sim_app *a)
{
	struct watcher_slot *s = &a->watcher->slots[SLOT_OF_LOCK];
	struct request *r;

	if (s->state != SLOT_WATCHING || s->busy)
		return false;
	r = request_new(s, s->grant != 0 ? MESSAGE_RELEASE : MESSAGE_ACQUIRE);
	if (s->grant == 0) {
		r->acquire.mode = rng_chance(rng(w), 700000) ? WIRE_LOCK_SHARED
							     : WIRE_LOCK_EXCLUSIVE;
		r->acquire.try_only = true;
		r->acquire.lock_delay_ns = 10 * NS_PER_MS;
	}
	s->grant = 0;
	send(w, a, s);
	return true;
}

void sim_watcher_revoke(struct world *w)
{
	sim_operator_revoke(w, "/ls/sim" WATCHER_LOCK);
}

void sim_operator_revoke(struct world *w, const char *path)
{
	const struct host *master = sim_serving(w);
	struct request r = {.kind = MESSAGE_REVOKE_LOCK};
	struct buffer bytes;

	if (master == NULL)
		return;
	sim_trace(w, "the operator revokes %s", path);
	r.revoke_lock.path = bytes_of_text(path);
	r.revoke_lock.reason = bytes_of_text(WATCHER_REASON);
	buffer_init(&bytes, WIRE_MESSAGE_MAX_BYTES);
	CHECK(wire_encode_request(&r, &bytes) == ERROR_OK);
	/* No app has the life 0, so nobody gets the answer. */
	sim_ask(w, 0, 0, QUESTION_OF_OPERATOR, master->index, &bytes);
	buffer_release(&bytes);
}

static void ask_read(struct world *w, struct sim_app *a, const char *path)
{
	struct watcher_slot *s = &a->watcher->slots[SLOT_OF_READS];

	s->view.path = path;
	request_new(s, MESSAGE_READ)->read.path = full_path(s, 0, path);
	send(w, a, s);
}

/* ---- changes -------------------------------------------------------------------------------- */

static void op_add(struct watcher_slot *s, enum multi_kind kind, uint32_t target, bool *exists)
{
	uint32_t i = s->request.multi.count;

	if (i == APP_MULTI_MAX)
		return;
	s->request.multi.count++;
	s->ops[i] = (struct wire_multi_op){.kind = kind,
					   .path = full_path(s, i, targets[target].path)};
	if (kind == MULTI_CREATE)
		s->ops[i].node_kind = targets[target].is_directory ? WIRE_NODE_DIRECTORY
								   : WIRE_NODE_FILE;
	exists[target] = kind != MULTI_DELETE;
}

/* Adds what changes one node, with what its directory or its child needs. */
static void change_add(struct world *w, struct watcher_slot *s, uint32_t target, bool *exists)
{
	if (!exists[target]) {
		if (target == TARGET_INNER_FILE && !exists[TARGET_INNER])
			op_add(s, MULTI_CREATE, TARGET_INNER, exists);
		op_add(s, MULTI_CREATE, target, exists);
	} else if (target == TARGET_INNER || target == TARGET_LOCK) {
		if (!rng_chance(rng(w), 200000))
			return;
		if (target == TARGET_INNER && exists[TARGET_INNER_FILE])
			op_add(s, MULTI_DELETE, TARGET_INNER_FILE, exists);
		op_add(s, MULTI_DELETE, target, exists);
	} else {
		op_add(s, rng_chance(rng(w), 150000) ? MULTI_DELETE : MULTI_WRITE, target, exists);
	}
}

static void numbered_add(struct world *w, struct sim_app *a, struct watcher_slot *s)
{
	uint32_t i = s->request.multi.count;

	if (i == APP_MULTI_MAX)
		return;
	s->request.multi.count++;
	s->marks[i] = (struct numbered_mark){a->index, (uint32_t)a->life, ++a->watcher->serial};
	s->ops[i] = (struct wire_multi_op){
		.kind = rng_chance(rng(w), 700000) ? WIRE_MULTI_CREATE_EPHEMERAL_NUMBERED
						   : WIRE_MULTI_CREATE_NUMBERED,
		.path = full_path(s, i, WATCHER_NUMBERED),
		.node_kind = WIRE_NODE_FILE,
		.contents = {(const uint8_t *)&s->marks[i], sizeof(s->marks[i])},
	};
}

void sim_watcher_change(struct world *w, struct sim_app *a)
{
	struct watcher_slot *s = &a->watcher->slots[SLOT_OF_CHANGES];
	bool exists[TARGET_ROOT];

	if (s->busy)
		return;
	for (uint32_t i = 0; i < TARGET_ROOT; i++)
		exists[i] = sim_changes_exists(w, targets[i].path);
	request_new(s, MESSAGE_MULTI)->multi.ops = s->ops;
	if (!exists[TARGET_TOP])
		op_add(s, MULTI_CREATE, TARGET_TOP, exists);
	if (!exists[TARGET_LOCK])
		op_add(s, MULTI_CREATE, TARGET_LOCK, exists);
	for (int64_t left = rng_between(rng(w), 1, 4); left > 0; left--) {
		/* The stories of scenarios have no numbered nodes. */
		if (w->scenario == NULL && rng_chance(rng(w), NUMBERED_PPM))
			numbered_add(w, a, s);
		change_add(w, s, (uint32_t)rng_between(rng(w), TARGET_TOP + 1, TARGET_LOCK),
			   exists);
	}
	if (s->request.multi.count > 0)
		send(w, a, s);
}

/* ---- acting --------------------------------------------------------------------------------- */

static struct sim_view draw_view(struct world *w, uint64_t among)
{
	/* Directories have most of the events. */
	const struct target *t = &targets[rng_chance(rng(w), 600000)   ? rng_below(rng(w), among)
					  : rng_chance(rng(w), 500000) ? TARGET_TOP
								       : TARGET_ROOT];
	struct sim_view v = {.path = t->path};

	v.below = t->is_directory && rng_chance(rng(w), 600000);
	v.events = sim_watcher_events(v.path, rng_chance(rng(w), 800000));
	return v;
}

static void act_on_lock(struct world *w, struct sim_app *a)
{
	const struct sim_view v = {.path = WATCHER_LOCK,
				   .events = sim_watcher_events(WATCHER_LOCK, true)};

	if (a->watcher->slots[SLOT_OF_LOCK].grant != 0 && rng_chance(rng(w), 700000))
		return;
	if (!sim_watcher_open(w, a, &v))
		(void)sim_watcher_lock(w, a);
}

static void act_drawn(struct world *w, struct sim_app *a)
{
	struct watcher_slot *s = &a->watcher->slots[rng_below(rng(w), SLOT_HANDLES)];
	uint64_t draw = rng_below(rng(w), 20);
	struct sim_view v;

	if (draw < 6) {
		sim_watcher_change(w, a);
	} else if (draw < 11) {
		/* A handle of an ephemeral node would keep it. */
		v = draw_view(w, TARGETS - 1);
		(void)sim_watcher_open(w, a, &v);
	} else if (draw < 13) {
		v = draw_view(w, TARGETS);
		(void)sim_watcher_follow(w, a, &v);
	} else if (draw < 18) {
		act_on_lock(w, a);
	} else if (draw < 19) {
		sim_watcher_revoke(w);
	} else if (s->state == SLOT_WATCHING && !s->busy) {
		ask_close(w, a, s);
	}
}

/* Does what answers and events have made due. */
static void act_due(struct world *w, struct sim_app *a)
{
	struct sim_watcher *k = a->watcher;
	const char *to_read = k->to_read;

	for (struct watcher_slot *s = k->slots; s <= &k->slots[SLOT_OF_PATH]; s++) {
		if (s->busy)
			continue;
		if (s->state == SLOT_OPEN)
			watch_handle(w, a, s);
		else if (s->state == SLOT_SPENT || (s->state == SLOT_WATCHING && s->view.is_over))
			ask_close(w, a, s);
		else if (s->state == SLOT_WATCHING && s->token_size == 0)
			ask_watch(w, a, s);
	}
	k->to_read = NULL;
	if (to_read != NULL && !k->slots[SLOT_OF_READS].busy)
		ask_read(w, a, to_read);
}

void sim_watcher_event(struct world *w, struct sim_app *a, const struct sim_event *e)
{
	enum session_state state = session_state(a->session);

	if (a->closing || state == SESSION_EXPIRED || state == SESSION_CLOSED)
		return;
	if (e->number == ACT_DUE) {
		act_due(w, a);
	} else if (!sim_winding_down(w)) {
		act_drawn(w, a);
		act_later(w, a, ACT_DRAWN, THINK_MAX_NS);
	}
}

/* ---- answers and events --------------------------------------------------------------------- */

static void events_take(struct world *w, struct sim_app *a, struct watcher_slot *s,
			const struct wire_event *events, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		const struct wire_event *e = &events[i];

		if (e->handle_number != s->number)
			continue;
		sim_hash(w, a->index, e->kind, e->revision);
		sim_trace(w, "a%u: event %u of %s %.*s at revision %llu", a->index, e->kind,
			  s->view.path, (int)e->name.size,
			  e->name.size > 0 ? (const char *)e->name.data : "",
			  (unsigned long long)e->revision);
		sim_scenario_told(w, a, s->view.path, e);
		w->apps->events++;
		w->apps->events_lost += e->kind == WIRE_EVENT_LOST;
		if (e->kind == WIRE_EVENT_CONTENTS_MODIFIED && w->scenario == NULL)
			a->watcher->to_read = s->view.path;
	}
}

void sim_watcher_told(struct world *w, struct sim_app *a, const struct session_action *action)
{
	const struct reply *r = &action->reply;
	bool is_own = r->watch.event_count == 0, due = false;
	const struct wire_event *events = is_own ? &action->event : r->watch.events;
	uint32_t count = is_own ? 1 : r->watch.event_count;

	if (a->watcher == NULL)
		return;
	w->apps->events_waited += r->watch.more;
	for (uint32_t i = 0; i < SLOT_HANDLES; i++) {
		struct watcher_slot *s = &a->watcher->slots[i];

		if (s->state != SLOT_ASKING && s->state != SLOT_WATCHING)
			continue;
		events_take(w, a, s, events, count);
		if (!is_own)
			sim_check_events(w, a, s, events, count);
		else if (events->handle_number == s->number)
			sim_check_own_event(w, a, s, events);
		due = due || s->view.is_over;
	}
	if (due || a->watcher->to_read != NULL)
		act_later(w, a, ACT_DUE, REACT_MAX_NS);
}

static void opened(struct watcher_slot *s, const struct reply *r)
{
	if (r->error != ERROR_OK)
		return;
	CHECK(r->open.handle.size <= sizeof(s->token));
	s->state = SLOT_OPEN;
	s->token_size = r->open.handle.size;
	memcpy(s->token, r->open.handle.data, s->token_size);
	s->view.instance = r->open.stat.instance;
}

static void path_answered(struct world *w, struct sim_app *a, struct watcher_slot *s,
			  const struct reply *r)
{
	uint64_t least = s->after;

	if (r->error != ERROR_OK)
		return;
	/* draw_after() may pick a revision that only followers have applied, and that no client has
	 * seen. The master then reports lost events at its own revision. */
	if (s->after > s->floor && r->watch.event_count > 0 &&
	    r->watch.events[0].kind == WIRE_EVENT_LOST)
		least = s->floor > 0 ? s->floor : 1;
	w->apps->events_waited += r->watch.more;
	events_take(w, a, s, r->watch.events, r->watch.event_count);
	sim_check_events(w, a, s, r->watch.events, r->watch.event_count);
	sim_check_revision(w, a, r->revision, least - 1, "a watch");
	sim_check_view(w, a, &s->view, r->revision, "its Watch is answered");
	s->after = r->revision;
}

static void handle_answered(struct world *w, struct watcher_slot *s, const struct reply *r)
{
	s->state = r->error == ERROR_OK ? SLOT_WATCHING : SLOT_SPENT;
	if (r->error == ERROR_OK && s->after == 0)
		sim_view_begin(w, &s->view, r->revision);
}

bool sim_watcher_done(struct world *w, struct sim_app *a, void *context, const struct reply *r)
{
	struct watcher_slot *s = NULL;
	enum message_kind kind;

	for (uint32_t i = 0; a->watcher != NULL && i < SLOTS; i++)
		s = context == &a->watcher->slots[i] ? context : s;
	if (s == NULL || s->request.kind != MESSAGE_WATCH || s->token_size == 0)
		sim_check_told_before(w, a, r);
	if (s == NULL)
		return false;
	kind = s->request.kind;
	sim_hash(w, a->index, (uint64_t)kind << 32 | (uint64_t)r->error, r->revision);
	sim_trace(w, "a%u: %s in slot %d answered at revision %llu: %s", a->index,
		  message_kind_name(kind), (int)(s - a->watcher->slots),
		  (unsigned long long)r->revision, error_name(r->error));
	if (!s->busy || sim_is_unexpected(r->error))
		sim_fail(w, "a%u: a watcher's %s ends with %s", a->index, message_kind_name(kind),
			 s->busy ? error_name(r->error) : "a second answer");
	s->busy = false;
	if (kind == MESSAGE_OPEN)
		opened(s, r);
	else if (kind == MESSAGE_CLOSE)
		s->state = SLOT_FREE;
	else if (kind == MESSAGE_WATCH && s->token_size == 0)
		path_answered(w, a, s, r);
	else if (kind == MESSAGE_WATCH)
		handle_answered(w, s, r);
	else if (kind == MESSAGE_READ)
		sim_check_path_read(w, a, s, r);
	else if (kind == MESSAGE_MULTI)
		sim_check_numbers(w, a, s, r);
	else if (kind == MESSAGE_ACQUIRE && r->error == ERROR_OK &&
		 r->acquire.grant.sequencer.size > 0)
		s->grant = r->acquire.grant.revision;
	if (kind != MESSAGE_MULTI && kind != MESSAGE_READ && kind != MESSAGE_CLOSE)
		act_later(w, a, ACT_DUE,
			  !w->calm && w->scenario == NULL && rng_chance(rng(w), SLOW_PPM)
				  ? SLOW_MAX_NS
				  : REACT_MAX_NS);
	return true;
}

void sim_watcher_name_held(struct sim_app *a, struct request *r)
{
	const struct watcher_slot *s = a->watcher != NULL ? &a->watcher->slots[SLOT_OF_LOCK] : NULL;

	if (s == NULL || s->grant == 0 || r->kind != MESSAGE_KEEP_ALIVE || !r->keep_alive.immediate)
		return;
	a->watcher->held = (struct wire_held){s->view.instance, s->number, s->grant};
	r->keep_alive.held = &a->watcher->held;
	r->keep_alive.held_count = 1;
}
