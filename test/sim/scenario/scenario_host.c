/* Commands of a scenario about replicas, their disks, their clocks and the network between them. */
#include "scenario/scenario.h"
#include "world/unreached.h"

#include <stdlib.h>
#include <string.h>

#define HANG_DEFAULT_NS (3 * NS_PER_S)

/* ---- messages ------------------------------------------------------------------------------- */

bool sim_scenario_holds(struct host *from, struct host *to, const struct paxos_message *m)
{
	struct sim_scenario *s = from->world->scenario;

	for (uint32_t i = 0; s != NULL && i < s->rule_count; i++) {
		const struct scenario_rule *r = &s->rules[i];

		if ((r->from >> from->index & 1) == 0 || (r->to >> to->index & 1) == 0 ||
		    (r->kinds != 0 && (r->kinds >> m->kind & 1) == 0))
			continue;
		if (r->holds && s->held_count < SCENARIO_HELD_MAX)
			s->held[s->held_count++] = (struct scenario_held){from->index, to->index,
									  sim_message_copy(m)};
		return true;
	}
	return false;
}

void sim_scenario_held_drop(struct sim_scenario *s)
{
	for (uint32_t i = 0; i < s->held_count; i++) {
		paxos_message_release(s->held[i].message);
		free(s->held[i].message);
	}
	s->held_count = 0;
}

/* Sends what was held, and ends the rules: nothing is held or dropped any more. */
static void let_through(struct sim_scenario *s)
{
	struct world *w = s->world;

	s->rule_count = 0;
	for (uint32_t i = 0; i < s->held_count; i++)
		sim_push(w, &(struct sim_event){.at_ns = w->now_ns + (i + 1) * NS_PER_US,
						.kind = EVENT_MESSAGE,
						.target = s->held[i].to,
						.source = s->held[i].from,
						.payload = s->held[i].message});
	s->held_count = 0;
}

static bool rule_add(struct sim_scenario *s, struct words *t, bool holds)
{
	struct scenario_rule r = {.holds = holds};

	if (!words_kinds(t, &r.kinds) || !words_hosts(s, t, &r.from) || !words_next_is(t, ">") ||
	    !words_hosts(s, t, &r.to) || s->rule_count == SCENARIO_RULES_MAX)
		return false;
	s->rules[s->rule_count++] = r;
	return true;
}

/* Cuts links: "cut A": from all others; "cut A > B": one way; "cut A B": both. */
static bool cut(struct sim_scenario *s, struct words *t)
{
	uint32_t count = s->world->host_count, from, to;
	bool both;

	if (!words_hosts(s, t, &from))
		return false;
	both = !words_next_is(t, ">");
	if (t->at == t->count && both)
		to = ~from;
	else if (!words_hosts(s, t, &to))
		return false;
	for (uint32_t a = 0; a < count; a++) {
		for (uint32_t b = 0; b < count; b++) {
			if (a == b || (from >> a & 1) == 0 || (to >> b & 1) == 0)
				continue;
			s->world->net.cut[a][b]++;
			if (both)
				s->world->net.cut[b][a]++;
		}
	}
	return true;
}

void sim_scenario_faults_end(struct sim_scenario *s)
{
	let_through(s);
	for (uint32_t i = 0; i < SCENARIO_APPS; i++)
		if ((s->deaf >> i & 1) != 0)
			sim_pipes_app_cut_off(s->world, i);
	s->deaf = 0;
}

/* ---- processes and disks -------------------------------------------------------------------- */

static bool must_be(struct sim_scenario *s, const struct host *h, enum sim_host_state state)
{
	static const char *const names[] = {
		[HOST_DOWN] = "down", [HOST_UP] = "up", [HOST_PAUSED] = "paused"};

	if (h->state == state)
		return true;
	sim_scenario_fail(s, "r%u is %s, not %s", h->id.n, names[h->state], names[state]);
	return false;
}

static void crash(struct sim_scenario *s, struct host *h)
{
	if (h->state == HOST_DOWN)
		sim_scenario_fail(s, "r%u is down already", h->id.n);
	else
		sim_host_crash(h);
	/* The whole machine loses power. */
	h->disk.unsure = h->disk.unsure || s->profile.power_cut_ppm > 0;
}

static void restart(struct sim_scenario *s, struct host *h)
{
	if (must_be(s, h, HOST_DOWN))
		sim_host_start(h);
}

static void stop(struct sim_scenario *s, struct host *h)
{
	if (must_be(s, h, HOST_UP))
		h->state = HOST_PAUSED;
}

static void go_on(struct sim_scenario *s, struct host *h)
{
	if (!must_be(s, h, HOST_PAUSED))
		return;
	if ((s->ticked >> h->index & 1) != 0)
		sim_host_outputs(h);
	s->ticked &= ~(1u << h->index);
	sim_host_resume(h);
}

/* Fires the timers of a paused replica, which is paused again before it can send their results. */
static void tick(struct sim_scenario *s, struct host *h)
{
	if (!must_be(s, h, HOST_PAUSED))
		return;
	engine_tick(h->engine, sim_host_time(h));
	s->ticked |= 1u << h->index;
}

static void resign(struct sim_scenario *s, struct host *h)
{
	if (must_be(s, h, HOST_UP))
		sim_host_resign(h);
}

static void hand_over(struct sim_scenario *s, struct host *h)
{
	if (must_be(s, h, HOST_UP))
		sim_host_hand_over(h);
}

static void terminate(struct sim_scenario *s, struct host *h)
{
	if (!must_be(s, h, HOST_UP))
		return;
	engine_stop_ask(h->engine, sim_host_time(h), 3600 * NS_PER_S, false);
	sim_host_drain(h);
}

static void blank(struct sim_scenario *s, struct host *h)
{
	if (!must_be(s, h, HOST_DOWN))
		return;
	h->rolled_back = true;
	sim_host_blank(h);
}

/* Removes from the log what the saved state covers: a replica that needs it then needs a
 * snapshot. */
static void trim(struct sim_scenario *s, struct host *h)
{
	if (!must_be(s, h, HOST_UP) || h->disk.state.slot.n <= h->disk.trimmed.n)
		return;
	sim_disk_trim(&h->disk, h->disk.state.slot);
	paxos_trimmed(h->paxos, h->disk.trimmed);
	sim_host_drain(h);
}

/* Lets a master propose 8 MiB at once, in writes that find no file. */
static void flood(struct sim_scenario *s, struct host *h)
{
	static const uint8_t zeros[CELL_CONTENTS_MAX_BYTES];
	const struct entry e = {.kind = ENTRY_NODE_WRITE,
				.node_write.contents = {zeros, sizeof(zeros)}};

	for (int i = 0; i < 32 && must_be(s, h, HOST_UP); i++) {
		if (engine_propose(h->engine, sim_host_time(h), &e) != ERROR_OK)
			sim_scenario_fail(s, "it proposes nothing");
	}
	sim_host_drain(h);
}

static bool each(struct sim_scenario *s, struct words *t,
		 void (*act)(struct sim_scenario *s, struct host *h))
{
	uint32_t hosts;

	if (!words_hosts(s, t, &hosts))
		return false;
	for (uint32_t i = 0; i < s->world->host_count && !s->world->failed; i++)
		if ((hosts >> i & 1) != 0)
			act(s, &s->world->hosts[i]);
	return true;
}

/* Makes a lying disk take back what it had synced. */
static bool forget(struct sim_scenario *s, struct words *t)
{
	int64_t span_ns;
	struct host *h;

	if (!words_host(s, t, &h) || !words_time(t, &span_ns))
		return false;
	if (s->profile.rollback_mean_ns == 0) {
		sim_scenario_fail(s, "disks that forget are announced first: disks lie");
	} else if (must_be(s, h, HOST_DOWN)) {
		h->rolled_back = true;
		if (!sim_disk_rollback(&h->disk, s->world->now_ns - span_ns))
			sim_scenario_fail(s, "there is nothing to forget");
		sim_host_state_reset(h);
	}
	return true;
}

/* Tears the last write, though the disk had reported it as durable. */
static void tear(struct sim_scenario *s, struct host *h)
{
	if (must_be(s, h, HOST_DOWN) && !sim_disk_tear(&h->disk))
		sim_scenario_fail(s, "there is no write that could be torn");
}

static bool disk(struct sim_scenario *s, struct words *t)
{
	int64_t span_ns = HANG_DEFAULT_NS;
	struct host *h;
	uint32_t hosts;

	if (words_next_is(t, "slow")) {
		if (!words_hosts(s, t, &hosts) || !words_time(t, &span_ns))
			return false;
		for (uint32_t i = 0; i < s->world->host_count; i++)
			if ((hosts >> i & 1) != 0)
				s->world->hosts[i].disk.delay_ns = span_ns;
		return true;
	}
	if (words_next_is(t, "hang")) {
		if (!words_host(s, t, &h) || (words_next_is(t, "for") && !words_time(t, &span_ns)))
			return false;
		h->disk.slow_until_ns = s->world->now_ns + span_ns;
		return true;
	}
	if (words_next_is(t, "fail") && words_host(s, t, &h)) {
		if (must_be(s, h, HOST_UP))
			sim_host_storage_failed(h);
		return true;
	}
	return false;
}

/* Changes clocks: "clock r1 fast 1%", "clock all slow 1%", "clock r1 wall + 1h",
 * "clock r1 wall - 1h". */
static bool clock_change(struct sim_scenario *s, struct words *t)
{
	bool wall, less;
	uint32_t hosts;
	int64_t span_ns = 0;
	int32_t ppm = 0;

	if (!words_hosts(s, t, &hosts))
		return false;
	wall = words_next_is(t, "wall");
	less = words_next_is(t, wall ? "-" : "slow");
	if (!less && !words_next_is(t, wall ? "+" : "fast"))
		return false;
	if (wall ? !words_time(t, &span_ns) : !words_rate(t, &ppm))
		return false;
	for (uint32_t i = 0; i < s->world->host_count; i++) {
		struct host *h = &s->world->hosts[i];

		if ((hosts >> i & 1) == 0)
			continue;
		if (wall)
			h->wall_offset_ms += (less ? -1 : 1) * (span_ns / NS_PER_MS);
		else
			sim_clock_change_rate(&h->clock, s->world->now_ns, less ? -ppm : ppm);
	}
	return true;
}

/* Handles "term r1 500ms": the length of the cache leases of the host, from its next start on. */
static bool term(struct sim_scenario *s, struct words *t)
{
	uint32_t hosts;
	int64_t span_ns;

	if (!words_hosts(s, t, &hosts) || !words_time(t, &span_ns) || span_ns == 0 ||
	    span_ns > CELL_CACHE_LEASE_MAX_NS)
		return false;
	for (uint32_t i = 0; i < s->world->host_count; i++) {
		if ((hosts >> i & 1) != 0)
			s->world->cache_terms_ns[i] = span_ns;
	}
	return true;
}

static bool unreached(struct sim_scenario *s, struct words *t)
{
	int64_t span_ns;
	struct host *h;

	if (!words_host(s, t, &h) || !words_time(t, &span_ns))
		return false;
	h->unreached_until_ns = s->world->now_ns + span_ns;
	return true;
}

static bool misconfigured(struct sim_scenario *s, struct words *t)
{
	int64_t span_ns;

	if (!words_time(t, &span_ns))
		return false;
	sim_misconfigured_client(s->world, span_ns);
	return true;
}

static bool call(struct sim_scenario *s, struct words *t)
{
	const char *name;
	struct host *h;

	if (!words_host(s, t, &h))
		return false;
	name = words_take(t);
	if (name == NULL || strlen(name) >= sizeof(s->names[0].name) ||
	    s->name_count == SCENARIO_NAMES_MAX)
		return false;
	snprintf(s->names[s->name_count].name, sizeof(s->names[0].name), "%s", name);
	s->names[s->name_count++].host = h->index;
	return true;
}

bool sim_scenario_host_command(struct sim_scenario *s, struct words *t)
{
	if (words_next_is(t, "call"))
		return call(s, t);
	if (words_next_is(t, "cut"))
		return cut(s, t);
	if (words_next_is(t, "thin"))
		return words_hosts(s, t, &s->world->net.thin);
	if (words_next_is(t, "congest"))
		return sim_scenario_slow(s, t, &s->world->net.congested);
	if (words_next_is(t, "starve"))
		return sim_scenario_slow(s, t, &s->world->net.starved);
	if (words_next_is(t, "unreached"))
		return unreached(s, t);
	if (words_next_is(t, "misconfigured"))
		return misconfigured(s, t);
	if (words_next_is(t, "heal")) {
		sim_net_calm(s->world);
		return true;
	}
	if (words_next_is(t, "drop"))
		return rule_add(s, t, false);
	if (words_next_is(t, "hold"))
		return rule_add(s, t, true);
	if (words_next_is(t, "deliver")) {
		let_through(s);
		return true;
	}
	if (words_next_is(t, "crash"))
		return each(s, t, crash);
	if (words_next_is(t, "restart"))
		return each(s, t, restart);
	if (words_next_is(t, "pause"))
		return each(s, t, stop);
	if (words_next_is(t, "resume"))
		return each(s, t, go_on);
	if (words_next_is(t, "tick"))
		return each(s, t, tick);
	if (words_next_is(t, "resign"))
		return each(s, t, resign);
	if (words_next_is(t, "handover"))
		return each(s, t, hand_over);
	if (words_next_is(t, "terminate"))
		return each(s, t, terminate);
	if (words_next_is(t, "term"))
		return term(s, t);
	if (words_next_is(t, "blank"))
		return each(s, t, blank);
	if (words_next_is(t, "tear"))
		return each(s, t, tear);
	if (words_next_is(t, "trim"))
		return each(s, t, trim);
	if (words_next_is(t, "flood"))
		return each(s, t, flood);
	if (words_next_is(t, "forget"))
		return forget(s, t);
	if (words_next_is(t, "disk"))
		return disk(s, t);
	if (words_next_is(t, "clock"))
		return clock_change(s, t);
	return false;
}
