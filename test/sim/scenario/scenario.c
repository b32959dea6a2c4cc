/*
 * Runs a scenario's script: its lines one after the other, each until it is done; then the end of
 * every run. The output is the script again, with the story below its lines; if that differs from
 * the file, something has changed.
 */
#include "apps/cacher.h"
#include "apps/pruner.h"
#include "apps/watcher.h"
#include "checks/convergence.h"
#include "scenario/scenario.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define UNTIL_NS (10 * NS_PER_S) /* how long "until" waits at most */
#define AFTER_NS (15 * NS_PER_S) /* from the end of the script to that of the workload */
#define WIND_DOWN_NS (9 * NS_PER_S)
#define LINE_BYTES 256
#define SCRIPT_MAX_BYTES ((size_t)1 << 20)
#define SEEDS_MAX 1000
#define LEASE_NS (2 * NS_PER_S)
#define GRACE_NS (8 * NS_PER_S)

static const struct sim_profile quiet = {
	.name = "scenario",
	.delay_max_ns = 2 * NS_PER_MS,
	.sync_max_ns = 2 * NS_PER_MS,
	.full = true,
};

/* ---- time ----------------------------------------------------------------------------------- */

static bool step(struct sim_scenario *s, int64_t limit_ns)
{
	bool more = sim_world_step(s->world, limit_ns);

	if (!more)
		s->world->now_ns = limit_ns;
	sim_scenario_watch(s);
	return more && !s->world->failed;
}

static void run_for(struct sim_scenario *s, int64_t span_ns)
{
	int64_t limit_ns = s->world->now_ns + span_ns;

	while (step(s, limit_ns))
		;
}

static bool until(struct sim_scenario *s, struct words *t)
{
	uint32_t condition = t->at;
	int64_t within_ns = UNTIL_NS, limit_ns;
	bool holds;

	if (!words_condition(s, t, &holds) ||
	    (words_next_is(t, "within") && !words_time(t, &within_ns)))
		return false;
	limit_ns = s->world->now_ns + within_ns;
	while (!holds && step(s, limit_ns)) {
		uint32_t behind = t->at;

		t->at = condition;
		(void)words_condition(s, t, &holds);
		t->at = behind;
	}
	if (!holds)
		sim_scenario_fail(s, "it does not come to that");
	return true;
}

static bool expect(struct sim_scenario *s, struct words *t)
{
	bool holds;

	if (!words_condition(s, t, &holds))
		return false;
	if (!holds)
		sim_scenario_fail(s, "that is not so");
	return true;
}

/* Ends the run: the faults stop, apps close what they have, and no call is left waiting. */
static void finish(struct sim_scenario *s)
{
	struct world *w = s->world;

	sim_scenario_faults_end(s);
	s->over = true;
	s->options.until_ns = w->now_ns + sim_stretched(w, AFTER_NS);
	sim_world_calm_schedule(w);
	while (step(s, s->options.until_ns - sim_stretched(w, WIND_DOWN_NS)))
		;
	for (uint32_t i = 0; i < SCENARIO_APPS && !w->failed; i++)
		sim_push(w, &(struct sim_event){.at_ns = w->now_ns + (i + 1) * NS_PER_MS,
						.kind = EVENT_APP_ACT,
						.target = i,
						.process = w->apps->apps[i].life});
	while (!w->failed && step(s, s->options.until_ns))
		;
	sim_converge(w);
}

/* ---- lines ---------------------------------------------------------------------------------- */

static void split(char *line, struct words *ret_words)
{
	char *rest = NULL;

	memset(ret_words, 0, sizeof(*ret_words));
	for (char *word = strtok_r(line, " \t", &rest); word != NULL;
	     word = strtok_r(NULL, " \t", &rest)) {
		if (word[0] == '#' || ret_words->count == SCENARIO_WORDS_MAX)
			return;
		ret_words->word[ret_words->count++] = word;
	}
}

static bool command(struct sim_scenario *s, struct words *t)
{
	struct sim_app *a;
	int64_t span_ns;

	s->epoch_before = s->epoch;
	if (words_next_is(t, "run")) {
		if (!words_time(t, &span_ns))
			return false;
		run_for(s, span_ns);
		return true;
	}
	if (words_next_is(t, "until"))
		return until(s, t);
	if (words_next_is(t, "expect"))
		return expect(s, t);
	if (words_next_is(t, "revoke")) {
		sim_watcher_revoke(s->world);
		return true;
	}
	if (words_next_is(t, "prune")) {
		sim_prune(s->world);
		return true;
	}
	if (words_next_is(t, "short-history")) {
		sim_shorten_history(s->world);
		return true;
	}
	if (words_next_is(t, "evict")) {
		if (!words_app(s, t, &a) || !a->alive)
			return false;
		sim_cacher_evict(s->world, a);
		return true;
	}
	if (words_next_is(t, "count")) {
		s->elections_before = s->world->elections;
		return true;
	}
	return sim_scenario_app_command(s, t) || sim_scenario_member_command(s, t) ||
	       sim_scenario_host_command(s, t);
}

static void perform(struct sim_scenario *s, struct words *t)
{
	if (!command(s, t) || t->at != t->count)
		sim_scenario_fail(s, "this cannot be read");
	if (!s->world->failed)
		sim_scenario_watch(s);
}

/* Reads a setting of the world, before it begins: "seeds 1..20", "replicas 3", "spares 2",
 * "disks lie", "disks distrusted", "masterless 2s", "changes 2", "rest 1ms", "distance 80ms",
 * "lease 2s", "claims". */
static bool setting(struct sim_scenario *s, struct words *t)
{
	unsigned long long first, last;
	unsigned replicas;
	int64_t span_ns;

	if (words_next_is(t, "seed") && t->at < t->count &&
	    sscanf(words_take(t), "%llu", &first) == 1) {
		s->first_seed = s->last_seed = first;
		return true;
	}
	if (words_next_is(t, "seeds") && t->at < t->count &&
	    sscanf(words_take(t), "%llu..%llu", &first, &last) == 2) {
		s->first_seed = first;
		s->last_seed = last;
		return first <= last && last - first < SEEDS_MAX;
	}
	if (words_next_is(t, "replicas") && t->at < t->count &&
	    sscanf(words_take(t), "%u", &replicas) == 1) {
		s->options.replicas = replicas;
		return replicas >= 2 && replicas <= MEMBERS_MAX;
	}
	if (words_next_is(t, "spares") && t->at < t->count &&
	    sscanf(words_take(t), "%u", &replicas) == 1) {
		s->options.spares = replicas;
		return replicas < MEMBERS_MAX;
	}
	if (words_next_is(t, "changes") && t->at < t->count)
		return sscanf(words_take(t), "%u", &s->watch_limits.changes) == 1;
	if (words_next_is(t, "distance")) {
		s->options.distance_is_given = true;
		return words_time(t, &s->options.distance_ns);
	}
	if (words_next_is(t, "lease"))
		return words_time(t, &s->options.lease_ns);
	if (words_next_is(t, "waiting") && t->at < t->count)
		return sscanf(words_take(t), "%u", &s->cache_limits.waiting) == 1;
	if (words_next_is(t, "pending") && t->at < t->count)
		return sscanf(words_take(t), "%u", &s->limits.pending) == 1;
	if (words_next_is(t, "batch") && t->at < t->count)
		return sscanf(words_take(t), "%u", &s->batch_max) == 1;
	if (words_next_is(t, "rest"))
		return words_time(t, &s->cache_limits.rest_ns);
	if (words_next_is(t, "masterless") && words_time(t, &span_ns)) {
		s->profile.masterless_max_ns = span_ns;
		return true;
	}
	if (words_next_is(t, "disks") && words_next_is(t, "lie")) {
		s->profile.rollback_mean_ns = 1;
		return true;
	}
	if (words_next_is(t, "claims")) {
		s->profile.claims = true;
		return true;
	}
	if (words_next_is(t, "distrusted")) {
		s->profile.power_cut_ppm = 1000000;
		return true;
	}
	return false;
}

/* ---- the script ----------------------------------------------------------------------------- */

/* Copies the next line, without its end, and returns the text after it; NULL at the end of the
 * text. */
static const char *line_next(const char *text, char *line)
{
	size_t size = strcspn(text, "\n");

	if (*text == '\0')
		return NULL;
	snprintf(line, LINE_BYTES, "%.*s", (int)size, text);
	return text + size + (text[size] == '\n');
}

/* Returns whether the line is part of the story, or continues a comment: such lines are
 * indented. */
static bool is_recorded(const char *line)
{
	return line[0] == ' ' || line[0] == '\t';
}

static void world_begin(struct sim_scenario *s, uint64_t seed)
{
	struct world *w = s->world;

	memset(w, 0, sizeof(*w));
	w->scenario = s;
	rng_init(&s->rng, seed);
	sim_world_begin(w, &s->options, seed);
	sim_push(w, &(struct sim_event){.at_ns = 0, .kind = EVENT_PROBE});
}

/* Runs the script. Settings come first: the first command begins the world. */
static void script_run(struct sim_scenario *s, const char *text, uint64_t seed)
{
	char line[LINE_BYTES], words[LINE_BYTES];
	bool begun = false;
	struct words t;

	world_begin(s, seed);
	s->line = 0;
	while (!s->world->failed && (text = line_next(text, line)) != NULL) {
		s->line++;
		if (is_recorded(line))
			continue;
		if (s->story != NULL)
			fprintf(s->story, "%s\n", line);
		snprintf(words, sizeof(words), "%s", line);
		split(words, &t);
		if (t.count == 0 || (!begun && setting(s, &t)))
			continue;
		begun = true;
		t.at = 0;
		perform(s, &t);
	}
	if (!s->world->failed)
		finish(s);
	if (s->story != NULL && s->world->failed)
		fprintf(s->story, "  VIOLATED %s\n", s->world->failure);
}

static bool settings_read(struct sim_scenario *s, const char *text)
{
	char line[LINE_BYTES];
	struct words t;

	while ((text = line_next(text, line)) != NULL) {
		if (is_recorded(line))
			continue;
		split(line, &t);
		if (t.count > 0 && !setting(s, &t))
			return true;
	}
	return false;
}

static void scenario_init(struct sim_scenario *s, const struct sim_options *options)
{
	memset(s, 0, sizeof(*s));
	s->options = *options;
	s->profile = quiet;
	s->options.profile = &s->profile;
	s->options.clients = SCENARIO_APPS;
	s->options.replicas = 5;
	s->options.spares = 0;
	s->options.bounds = true;
	s->options.until_ns = 3000 * NS_PER_S;
	s->first_seed = s->last_seed = 1;
	for (uint32_t i = 0; i < SCENARIO_APPS; i++) {
		s->lease_ns[i] = LEASE_NS;
		s->grace_ns[i] = GRACE_NS;
	}
}

/* Runs one seed in a world of its own; returns NULL, or what failed, which the caller frees. */
static char *seed_run(const struct sim_options *options, const char *text, uint64_t seed,
		      FILE *story)
{
	struct sim_scenario *s = mem_zalloc(sizeof(*s));
	char *failure = NULL;

	scenario_init(s, options);
	(void)settings_read(s, text);
	s->story = story;
	s->world = mem_zalloc(sizeof(*s->world));
	script_run(s, text, seed);
	if (s->world->failed)
		failure = mem_dup(s->world->failure, sizeof(s->world->failure));
	sim_scenario_held_drop(s);
	sim_world_release(s->world);
	free(s->world);
	free(s);
	return failure;
}

static char *file_read(const char *path)
{
	FILE *f = fopen(path, "r");
	char *text;
	size_t size;

	if (f == NULL)
		return NULL;
	text = mem_zalloc(SCRIPT_MAX_BYTES + 1);
	size = fread(text, 1, SCRIPT_MAX_BYTES, f);
	fclose(f);
	text[size] = '\0';
	return text;
}

enum sim_scenario_end sim_scenario_main(const struct sim_options *options, const char *path)
{
	char *text = file_read(path), *told = NULL, *failure = NULL;
	struct sim_scenario *s;
	enum sim_scenario_end end;
	size_t told_size = 0;
	bool same;
	FILE *story;

	if (text == NULL) {
		fprintf(stderr, "%s: %s\n", path, strerror(errno));
		return SIM_SCENARIO_UNREADABLE;
	}
	s = mem_zalloc(sizeof(*s));
	scenario_init(s, options);
	if (!settings_read(s, text))
		fprintf(stderr, "%s: no line of it does anything\n", path);
	story = open_memstream(&told, &told_size);
	CHECK(story != NULL);
	for (uint64_t seed = s->first_seed; seed <= s->last_seed && failure == NULL; seed++) {
		failure = seed_run(options, text, seed, seed == s->first_seed ? story : NULL);
		if (failure != NULL)
			fprintf(stderr, "%s: seed %" PRIu64 ": %s\n", path, seed, failure);
	}
	fclose(story);
	fputs(told, stdout);
	same = strcmp(told, text) == 0;
	if (failure == NULL && !same)
		fprintf(stderr, "%s: another story than the recorded one\n", path);
	end = failure != NULL ? SIM_SCENARIO_VIOLATED
	      : same          ? SIM_SCENARIO_AS_RECORDED
			      : SIM_SCENARIO_OTHER_STORY;
	free(failure);
	free(told);
	free(text);
	free(s);
	return end;
}
