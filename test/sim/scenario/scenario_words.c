/* Reads the words of a scenario's lines. */
#include "apps/cacher.h"
#include "claims/claims.h"
#include "scenario/scenario.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

bool words_next_is(struct words *t, const char *text)
{
	if (t->at == t->count || strcmp(t->word[t->at], text) != 0)
		return false;
	t->at++;
	return true;
}

const char *words_take(struct words *t)
{
	return t->at == t->count ? NULL : t->word[t->at++];
}

static bool number(const char *text, uint32_t most, const char **ret_end, uint32_t *ret_n)
{
	char *end;
	unsigned long n;

	if (*text < '0' || *text > '9')
		return false;
	n = strtoul(text, &end, 10);
	if (n > most)
		return false;
	*ret_end = end;
	*ret_n = (uint32_t)n;
	return true;
}

bool words_time(struct words *t, int64_t *ret_ns)
{
	const char *end;
	uint32_t n;

	if (t->at == t->count || !number(t->word[t->at], 3600000, &end, &n))
		return false;
	if (strcmp(end, "s") == 0)
		*ret_ns = n * NS_PER_S;
	else if (strcmp(end, "ms") == 0)
		*ret_ns = n * NS_PER_MS;
	else if (strcmp(end, "h") == 0)
		*ret_ns = n * 3600 * NS_PER_S;
	else
		return false;
	t->at++;
	return true;
}

bool words_rate(struct words *t, int32_t *ret_ppm)
{
	const char *end;
	uint32_t n;

	if (t->at == t->count || !number(t->word[t->at], 50, &end, &n) || strcmp(end, "%") != 0)
		return false;
	*ret_ppm = (int32_t)n * 10000;
	t->at++;
	return true;
}

/* ---- hosts ---------------------------------------------------------------------------------- */

/* Returns the host that serves, or else the one that leads. */
struct host *sim_scenario_master(struct world *w)
{
	for (uint32_t i = 0; i < w->host_count; i++)
		if (sim_host_serves(&w->hosts[i]))
			return &w->hosts[i];
	for (uint32_t i = 0; i < w->host_count; i++)
		if (w->hosts[i].state == HOST_UP && paxos_role(w->hosts[i].paxos) == PAXOS_MASTER)
			return &w->hosts[i];
	return NULL;
}

/* Finds a host: "r2", "master", a name that was given, and each of them with "+N": the host N
 * places after it. */
static bool host_named(struct sim_scenario *s, const char *text, uint32_t *ret_index)
{
	uint32_t replicas = s->world->host_count, n = 0, behind = 0;
	size_t size = strcspn(text, "+");
	const char *end = "";
	struct host *h;

	if (text[size] == '+' && (!number(text + size + 1, MEMBERS_MAX, &end, &behind) || *end))
		return false;
	if (text[0] == 'r' && number(text + 1, replicas, &end, &n) && end == text + size && n > 0) {
		*ret_index = (n - 1 + behind) % replicas;
		return true;
	}
	if (size == strlen("master") && strncmp(text, "master", size) == 0) {
		h = sim_scenario_master(s->world);
		if (h == NULL)
			sim_scenario_fail(s, "there is no master");
		*ret_index = ((h == NULL ? 0 : h->index) + behind) % replicas;
		return true;
	}
	for (uint32_t i = 0; i < s->name_count; i++) {
		if (strlen(s->names[i].name) != size || strncmp(s->names[i].name, text, size) != 0)
			continue;
		*ret_index = (s->names[i].host + behind) % replicas;
		return true;
	}
	return false;
}

bool words_host(struct sim_scenario *s, struct words *t, struct host **ret_host)
{
	uint32_t index;

	if (t->at == t->count || !host_named(s, t->word[t->at], &index))
		return false;
	*ret_host = &s->world->hosts[index];
	t->at++;
	return true;
}

bool words_hosts(struct sim_scenario *s, struct words *t, uint32_t *ret_hosts)
{
	const char *text = t->at == t->count ? "" : t->word[t->at];
	uint32_t hosts = 0, index;

	if (words_next_is(t, "all")) {
		*ret_hosts = (1u << s->world->host_count) - 1;
		return true;
	}
	while (*text != '\0') {
		char name[24];
		size_t size = strcspn(text, ",");

		if (size >= sizeof(name))
			return false;
		memcpy(name, text, size);
		name[size] = '\0';
		if (!host_named(s, name, &index))
			return false;
		hosts |= 1u << index;
		text += size + (text[size] == ',');
	}
	if (hosts == 0)
		return false;
	*ret_hosts = hosts;
	t->at++;
	return true;
}

/* ---- apps, nodes, messages ------------------------------------------------------------------ */

bool words_app(struct sim_scenario *s, struct words *t, struct sim_app **ret_app)
{
	const char *text = t->at == t->count ? "" : t->word[t->at], *end;
	uint32_t n;

	if (text[0] != 'a' || !number(text + 1, SCENARIO_APPS - 1, &end, &n) || *end != '\0')
		return false;
	*ret_app = &s->world->apps->apps[n];
	t->at++;
	return true;
}

bool words_node(struct words *t, uint32_t *ret_node)
{
	const char *text = t->at == t->count ? "" : t->word[t->at];

	for (uint32_t node = 0; node < APP_NODES; node++) {
		if (strlen(text) != 2 || text[0] != sim_node_letter(node) ||
		    (uint32_t)(text[1] - '0') != sim_node_index(node))
			continue;
		*ret_node = node;
		t->at++;
		return true;
	}
	return false;
}

bool words_kinds(struct words *t, uint32_t *ret_kinds)
{
	const char *text = t->at == t->count ? "" : t->word[t->at];
	uint32_t kinds = 0;

	if (words_next_is(t, "everything")) {
		*ret_kinds = 0;
		return true;
	}
	while (*text != '\0') {
		size_t size = strcspn(text, ",");
		uint32_t before = kinds;

		for (enum paxos_kind kind = PAXOS_PROBE; kind < PAXOS_KIND_END; kind++)
			if (strlen(paxos_kind_name(kind)) == size &&
			    strncmp(paxos_kind_name(kind), text, size) == 0)
				kinds |= 1u << kind;
		if (kinds == before)
			return false;
		text += size + (text[size] == ',');
	}
	*ret_kinds = kinds;
	t->at++;
	return kinds != 0;
}

/* ---- conditions ----------------------------------------------------------------------------- */

static bool app_idle(const struct sim_app *a)
{
	for (uint32_t i = 0; i < APP_OPS_MAX; i++)
		if (a->ops[i].used)
			return false;
	for (uint32_t i = 0; a->cacher != NULL && i < CACHER_THREADS; i++)
		if (a->cacher->threads[i].busy && !a->cacher->threads[i].is_untold)
			return false;
	return true;
}

static bool all_idle(const struct world *w)
{
	for (uint32_t i = 0; i < SCENARIO_APPS; i++)
		if (w->apps->apps[i].alive && !app_idle(&w->apps->apps[i]))
			return false;
	return true;
}

static bool app_knows(const struct sim_app *a, const struct host *h)
{
	const char *servers[SESSION_SERVERS_MAX];
	const uint32_t count = a->alive ? session_needed_servers(a->session, servers) : 0;
	char address[16];

	snprintf(address, sizeof(address), "r%u:1", h->id.n);
	for (uint32_t i = 0; i < count; i++)
		if (strcmp(servers[i], address) == 0)
			return true;
	return false;
}

static bool app_condition(struct sim_scenario *s, const struct sim_app *a, struct words *t,
			  bool *ret_true)
{
	enum session_state state = a->alive ? session_state(a->session) : SESSION_CLOSED;
	const char *word = words_take(t);
	struct host *h;
	uint32_t node;

	if (word == NULL)
		return false;
	if (strcmp(word, "caches") == 0)
		return sim_scenario_has_copy(s->world, a, t, ret_true);
	if (strcmp(word, "holds") == 0 && words_node(t, &node))
		*ret_true = a->alive && sim_app_holds(a, node);
	else if (strcmp(word, "waits") == 0 && words_node(t, &node))
		*ret_true = a->alive && a->handles[node].busy && a->handles[node].acquires;
	else if (strcmp(word, "knows") == 0 && words_host(s, t, &h))
		*ret_true = app_knows(a, h);
	else if (strcmp(word, "claimed") == 0 && s->world->claims != NULL)
		*ret_true = s->world->claims->jobs[a->index % CLAIM_JOBS].token != 0;
	else if (strcmp(word, "idle") == 0)
		*ret_true = app_idle(a);
	else if (strcmp(word, "safe") == 0)
		*ret_true = sim_app_leased(s->world, a);
	else if (strcmp(word, "jeopardy") == 0)
		*ret_true = a->alive && state == SESSION_JEOPARDY;
	else if (strcmp(word, "expired") == 0)
		*ret_true = a->alive && state == SESSION_EXPIRED;
	else if (strcmp(word, "closed") == 0)
		*ret_true = state == SESSION_CLOSED;
	else
		return false;
	return true;
}

static uint64_t most_applied(const struct world *w)
{
	uint64_t most = 0;

	for (uint32_t i = 0; i < w->host_count; i++)
		if (w->hosts[i].applied.n > most)
			most = w->hosts[i].applied.n;
	return most;
}

static bool host_condition(const struct sim_scenario *s, const struct host *h, struct words *t,
			   bool *ret_true)
{
	enum paxos_role role = h->paxos == NULL ? PAXOS_UNVETTED : paxos_role(h->paxos);
	const char *word = words_take(t);

	if (word == NULL)
		return false;
	if (strcmp(word, "serves") == 0)
		*ret_true = sim_host_serves(h);
	else if (strcmp(word, "leased") == 0)
		*ret_true = sim_host_leased(h);
	else if (strcmp(word, "released") == 0)
		*ret_true = h->state == HOST_UP && engine_may_stop(h->engine);
	else if (strcmp(word, "lost") == 0)
		*ret_true = role == PAXOS_LOST;
	else if (strcmp(word, "vetted") == 0)
		*ret_true = h->state == HOST_UP && role > PAXOS_UNVETTED;
	else if (strcmp(word, "votes") == 0)
		*ret_true = sim_scenario_votes(s->world, h);
	else if (strcmp(word, "equal") == 0)
		*ret_true = h->state == HOST_UP && h->applied.n == most_applied(s->world);
	else if (strcmp(word, "saved") == 0)
		*ret_true = h->disk.state.slot.n == most_applied(s->world);
	else
		return false;
	return true;
}

static bool node_stands(const struct sim_scenario *s, const char *path)
{
	const struct host *h = sim_scenario_master(s->world);

	return h != NULL && cell_node_at(h->cell, bytes_of_text(path)) != NULL;
}

static bool counted(const struct sim_scenario *s, struct words *t, bool *ret_true)
{
	uint64_t elections = s->world->elections - s->elections_before;
	const char *word = words_take(t), *end;
	uint32_t most;

	if (word == NULL || !number(word, 1000, &end, &most) || *end != '\0')
		return false;
	*ret_true = elections <= most;
	return true;
}

bool words_condition(struct sim_scenario *s, struct words *t, bool *ret_true)
{
	bool negated = words_next_is(t, "no") || words_next_is(t, "not");
	const struct host *serving = sim_scenario_master(s->world);
	struct sim_app *a;
	struct host *h;
	uint32_t node;
	char path[4];

	if (serving != NULL && !sim_host_serves(serving))
		serving = NULL;
	if (words_next_is(t, "master")) {
		*ret_true = serving != NULL;
	} else if (words_next_is(t, "new")) {
		if (!words_next_is(t, "master"))
			return false;
		*ret_true = serving != NULL && serving->epoch.n > s->epoch_before;
	} else if (words_next_is(t, "members")) {
		if (!words_next_is(t, "answered"))
			return false;
		*ret_true = sim_scenario_members_answered(s->world);
	} else if (words_next_is(t, "idle")) {
		*ret_true = all_idle(s->world);
	} else if (words_next_is(t, "elections")) {
		if (!counted(s, t, ret_true))
			return false;
	} else if (words_app(s, t, &a)) {
		if (!app_condition(s, a, t, ret_true))
			return false;
	} else if (words_node(t, &node)) {
		snprintf(path, sizeof(path), "/%c%u", sim_node_letter(node), sim_node_index(node));
		if (!words_next_is(t, "stands"))
			return false;
		*ret_true = node_stands(s, path);
	} else if (words_host(s, t, &h)) {
		if (!host_condition(s, h, t, ret_true))
			return false;
	} else {
		return false;
	}
	*ret_true = *ret_true != negated;
	return true;
}
