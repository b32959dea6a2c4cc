/*
 * sim: runs seeds, and prints what they violated, or a hash of what happened.
 *
 * The last line of standard output is the trace hash for one seed, the totals for many. The exit
 * code is 1 when an invariant was violated, 2 for wrong arguments. With --mutant, a violation is
 * what is wanted: the exit code is 0 as soon as one is found. With --expect as well, the run
 * continues past violations that do not match the pattern, and lists them.
 */
#include "checks/progress.h"
#include "claims/claims.h"
#include "gateways/gateways.h"
#include "members/members.h"
#include "scenario/scenario.h"
#include "world/restored.h"

#include <ctype.h>
#include <fnmatch.h>
#include <getopt.h>
#include <inttypes.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#ifdef SIM_MUTANTS
#include "planted.h"
#endif

#define UNTIL_DEFAULT_NS (60 * NS_PER_S)
#define RESTORED_UNTIL_NS (25 * NS_PER_S)
/* The wait runs only while a master serves, so most of it may be left when the faults stop. */
#define RESTORED_WAITING_UNTIL_NS (120 * NS_PER_S)
#define UNTIL_MIN_S 20
#define UNTIL_MAX_S 3000
#define CLIENTS_DEFAULT 8 /* clients that speak to the cell itself */
#define APPS_DEFAULT 20
#define APPS_FEW 8 /* beside gateways, or with the bystander */
#define SPARES_DEFAULT 2
#define LISTED_MAX 1024

struct arguments {
	struct sim_options options;
	int mutant;
	const char *mutant_name; /* NULL: none is planted */
	const char *scenario;    /* a script; NULL: seeds */
	uint64_t first, last;
	bool is_batch; /* --seeds was given */
};

struct tally {
	uint64_t failovers;
	int64_t *failover_ns; /* owned */
	uint64_t passed, failed, steps, elections, snapshots, changes, acked, hash;
	uint64_t answered, granted, expired, lives, refused, judged, searched; /* of apps */
	uint64_t cache_hits, cache_misses, cache_drops, cache_waits;
	uint64_t events, events_lost, events_waited, locks_lost; /* of watchers */
	struct sim_gateway_tally gateways;
	struct sim_claim_tally claims;
	struct sim_progress progress;
	int64_t overtime_ns; /* the longest, without its stretch for distance */
	uint64_t undetectable, restored;
	int64_t simulated_ns, changed_ns; /* the latter: in worlds whose members changed */
};

#ifdef SIM_MUTANTS
#define PROGRAM "sim-mutants"
#else
#define PROGRAM "sim"
#endif

/* Printed when an assertion inside the libraries aborts the process. */
static char replay_command[512];
static char mutant_text[256];
static bool mutant_hunted;

static const char *expected; /* the pattern of --expect, or NULL */

/* Lists a violation, unless it differs from an earlier one only in its numbers. */
static void violation_list(const char *violation)
{
	static uint64_t listed[LISTED_MAX];
	uint64_t hash = 1;
	uint32_t i = 0;

	for (const char *c = violation; *c != '\0'; c++)
		if (!isdigit((unsigned char)*c))
			hash = hash * 31 + (unsigned char)*c;
	while (i < LISTED_MAX && listed[i] != 0 && listed[i] != hash)
		i++;
	if (i == LISTED_MAX || listed[i] == hash)
		return;
	listed[i] = hash;
	printf("continuing past: %s\n", violation);
	fflush(stdout); /* The run may still crash. */
}

static bool is_unexpected(const char *violation)
{
	if (fnmatch(expected, violation, 0) == 0)
		return false;
	violation_list(violation);
	return true;
}

static void on_abort(int signal_number)
{
	const char *text = "aborted; replay: ";

	(void)signal_number;
	if (mutant_hunted) {
		/* The code's own assertions caught a planted bug. */
		if (write(STDOUT_FILENO, mutant_text, strlen(mutant_text)) < 0)
			_exit(1);
		_exit(0);
	}
	if (write(STDOUT_FILENO, text, strlen(text)) < 0 ||
	    write(STDOUT_FILENO, replay_command, strlen(replay_command)) < 0 ||
	    write(STDOUT_FILENO, "\n", 1) < 0)
		_exit(1);
	_exit(1);
}

static void replay_prepare(const struct arguments *a, uint64_t seed)
{
	const struct sim_options *o = &a->options;
	char mutant[24] = "", distance[32] = "", expect[256] = "";

	if (a->mutant_name != NULL)
		snprintf(mutant, sizeof(mutant), " --mutant %d", a->mutant);
	if (expected != NULL)
		snprintf(expect, sizeof(expect), " --expect \"%s\"", expected);
	if (o->distance_is_given)
		snprintf(distance, sizeof(distance), " --distance %d",
			 (int)(o->distance_ns / NS_PER_MS));
	snprintf(replay_command, sizeof(replay_command),
		 "%s --seed %" PRIu64 " --profile %s --until %ds --replicas %u --spares %u "
		 "--clients %u%s%s%s%s%s",
		 PROGRAM, seed, o->profile->name, (int)(o->until_ns / NS_PER_S), o->replicas,
		 o->spares, o->clients, distance, o->tiny_parts ? " --tiny-parts" : "",
		 o->bounds ? " --bounds" : "", mutant, expect);
}

static void failovers_gather(struct tally *t, const struct world *w)
{
	if (w->failover_count == 0)
		return;
	t->failover_ns = mem_realloc_array(t->failover_ns, t->failovers + w->failover_count,
					   sizeof(*t->failover_ns));
	memcpy(t->failover_ns + t->failovers, w->failover_ns,
	       w->failover_count * sizeof(*w->failover_ns));
	t->failovers += w->failover_count;
}

static void apps_gather(struct tally *t, const struct sim_apps *apps)
{
	t->answered += apps->answered;
	t->granted += apps->granted;
	t->expired += apps->expired;
	t->lives += apps->lives;
	t->cache_hits += apps->cache_hits;
	t->cache_misses += apps->cache_misses;
	t->cache_drops += apps->cache_drops;
	t->cache_waits += apps->cache_waits;
	t->events += apps->events;
	t->events_lost += apps->events_lost;
	t->events_waited += apps->events_waited;
	t->locks_lost += apps->locks_lost;
	t->judged += apps->judged;
	t->searched += apps->searched;
	for (uint32_t i = 0; i < APP_LOCKS; i++)
		t->refused += apps->storage[i].refused;
}

static void apps_print(const struct tally *t)
{
	if (t->lives > 0)
		printf("%" PRIu64 " lives of apps, %" PRIu64 " calls answered, %" PRIu64
		       " locks granted, %" PRIu64 " sessions expired, %" PRIu64
		       " stale writes refused; %" PRIu64 " operations in histories, %" PRIu64
		       " beginnings searched\n",
		       t->lives, t->answered, t->granted, t->expired, t->refused, t->judged,
		       t->searched);
	if (t->lives > 0)
		printf("%" PRIu64 " events, %" PRIu64 " of them that events were lost, %" PRIu64
		       " that a lock was lost; %" PRIu64
		       " messages after which more events waited\n",
		       t->events, t->events_lost, t->locks_lost, t->events_waited);
	if (t->cache_misses > 0)
		printf("%" PRIu64 " reads from caches, %" PRIu64 " that missed, %" PRIu64
		       " invalidations, %" PRIu64 " requests that waited\n",
		       t->cache_hits, t->cache_misses, t->cache_drops, t->cache_waits);
}

static void gateways_print(const struct sim_gateway_tally *t)
{
	if (t->gateways > 0)
		printf("%" PRIu64 " lives of gateways, %" PRIu64 " connections, %" PRIu64
		       " guests, %" PRIu64 " expired, %" PRIu64
		       " of them under one master; %" PRIu64 " writes, %" PRIu64 " reads, %" PRIu64
		       " events, %" PRIu64 " locks held\n",
		       t->gateways, t->connections, t->sessions, t->expired, t->timed, t->writes,
		       t->reads, t->events, t->locks);
}

static int compare_ns(const void *a, const void *b)
{
	int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

	return x < y ? -1 : x > y;
}

static void failovers_print(struct tally *t)
{
	if (t->failovers == 0)
		return;
	qsort(t->failover_ns, t->failovers, sizeof(*t->failover_ns), compare_ns);
	printf("%" PRIu64 " crashes of a serving master; to the next epoch: median %" PRId64
	       " ms, 99 %% %" PRId64 " ms, longest %" PRId64 " ms\n",
	       t->failovers, t->failover_ns[t->failovers / 2] / NS_PER_MS,
	       t->failover_ns[t->failovers * 99 / 100] / NS_PER_MS,
	       t->failover_ns[t->failovers - 1] / NS_PER_MS);
	free(t->failover_ns);
}

static void gather(struct tally *t, const struct world *w)
{
	t->steps += w->steps;
	t->elections += w->elections;
	t->snapshots += w->snapshots;
	t->changes += w->members->changes;
	t->undetectable += w->undetectable;
	t->acked += sim_checker_acked_count(w->checker);
	if (w->apps != NULL)
		apps_gather(t, w->apps);
	sim_gateways_gather(w, &t->gateways);
	sim_claims_gather(w, &t->claims);
	sim_progress_gather(w, &t->progress);
	t->overtime_ns = time_later(t->overtime_ns, w->overtime_ns * 100 / sim_stretched(w, 100));
	t->simulated_ns += w->now_ns;
	t->changed_ns += w->members->changes > 0 ? w->now_ns : 0;
	t->hash ^= w->trace_hash;
	failovers_gather(t, w);
}

/* Returns false if an invariant is violated. */
static bool verdict(const struct world *w, uint64_t seed)
{
	if (!w->failed)
		return true;
	printf("seed %" PRIu64 "%s violates at %.6f s: %s\n", seed,
	       w->options->origin != NULL ? ", restored," : "", (double)w->now_ns / 1e9,
	       w->failure);
	printf("replay: %s\n", replay_command);
	fflush(stdout);
	return false;
}

static bool run_world(struct world *w, const struct sim_options *o, uint64_t seed, struct tally *t)
{
	sim_world_run(w, o, seed);
	gather(t, w);
	return verdict(w, seed);
}

/* Lets another cell begin with a backup of the one that is over. */
static bool run_restored(const struct arguments *a, struct world *over, uint64_t seed,
			 struct tally *t)
{
	struct sim_options o = a->options;
	struct sim_origin origin = {0};
	struct world *w;
	bool passed;

	if (over->undetectable > 0 || !sim_origin_make(over, &origin))
		return true;
	/* Only daemon/master ends the wait of a restored cell. */
	if (!o.profile->restores_twice)
		o.profile = sim_profile_find(origin.wait_ms > 0 ? "crash" : "bare");
	o.clients = CLIENTS_DEFAULT;
	o.until_ns = origin.wait_ms > 0 ? RESTORED_WAITING_UNTIL_NS : RESTORED_UNTIL_NS;
	o.origin = &origin;
	w = mem_zalloc(sizeof(*w));
	passed = run_world(w, &o, seed, t) && verdict(over, seed);
	t->restored++;
	sim_backup_pass_on(over, w);
	passed = passed && run_restored(a, w, seed, t);
	sim_world_release(w);
	free(w);
	sim_origin_release(&origin);
	return passed;
}

static void run_seed(const struct arguments *a, uint64_t seed, struct tally *t)
{
	struct world *w = mem_zalloc(sizeof(*w));

	replay_prepare(a, seed);
	t->hash = 0;
	if (run_world(w, &a->options, seed, t) && run_restored(a, w, seed, t))
		t->passed++;
	else
		t->failed++;
	sim_world_release(w);
	free(w);
}

static void batch_judge(const struct arguments *a, struct tally *t)
{
	const char *missing = sim_progress_missing(&t->progress);

	if (!a->is_batch || t->failed > 0 || missing == NULL)
		return;
	printf("the batch violates its purpose: %s\n", missing);
	t->failed++;
}

static int usage(void)
{
	fprintf(stderr,
		"usage: sim --seed N | --seeds A..B  [--until 60s] [--profile P] [--trace]\n"
		"           [--replicas N] [--spares N] [--clients N] [--distance MS]\n"
		"           [--tiny-parts] [--bounds] [--mutant N [--expect PATTERN]]\n"
		"       sim --scenario FILE [--trace] [--mutant N [--expect PATTERN]]\n"
		"profiles, of the whole stack: chaos sessions crash lossy failover partial rot\n"
		"          replace rollback spoilt unreached transfer gateways guests\n"
		"          gray gray-chaos overload neighbours claims claims-chaos deaths lines\n"
		"          keys capacity starved crowd fleet fleet-restart fleet-outage stale\n"
		"          of the cell alone: bare calm liar busy wild power restore\n"
		"          restore-twice restore-aged limits\n"
		"--until is the end of the workload, at least 20s.\n"
		"--tiny-parts splits messages and the visits of a master into tiny parts.\n"
		"--bounds also checks latency, cost and fairness; scenarios always do.\n"
		"With --mutant, status 0 means that the bug was caught.\n");
	for (int i = 1; i < MUTANT_COUNT; i++) {
		if (sim_mutant_name((enum sim_mutant)i) != NULL)
			fprintf(stderr, "mutant %d: %s\n", i, sim_mutant_name((enum sim_mutant)i));
	}
#ifdef SIM_MUTANTS
	for (const struct mutant *m = mutants_planted; m->number != 0; m++)
		fprintf(stderr, "mutant %d: %s: %s\n", m->number, m->file, m->what);
#endif
	return 2;
}

/* Plants a bug of the host itself, or of the code that it hosts. */
static const char *mutant_plant(struct arguments *a, uint64_t number)
{
	a->mutant = (int)number;
	if (number > 0 && number < MUTANT_COUNT) {
		a->options.mutant = (enum sim_mutant)number;
		return sim_mutant_name(a->options.mutant);
	}
#ifdef SIM_MUTANTS
	for (const struct mutant *m = mutants_planted; m->number != 0; m++) {
		if ((uint64_t)m->number != number)
			continue;
		mutant_planted = m->number;
		return m->what;
	}
#endif
	return NULL;
}

static bool number_parse(const char *text, uint64_t high, uint64_t *ret_n, const char **ret_end)
{
	char *end;
	unsigned long long n;

	if (*text < '0' || *text > '9')
		return false;
	n = strtoull(text, &end, 10);
	if (n > high)
		return false;
	*ret_n = n;
	*ret_end = end;
	return true;
}

static bool seeds_parse(const char *text, struct arguments *a)
{
	const char *end;

	return number_parse(text, UINT64_MAX - 1, &a->first, &end) && strncmp(end, "..", 2) == 0 &&
	       number_parse(end + 2, UINT64_MAX - 1, &a->last, &end) && *end == '\0' &&
	       a->first <= a->last;
}

static bool option_parse(struct arguments *a, int option, const char *text)
{
	struct sim_options *o = &a->options;
	const char *end = "";
	uint64_t n = 0;

	switch (option) {
	case 's':
		if (!number_parse(text, UINT64_MAX - 1, &a->first, &end))
			return false;
		a->last = a->first;
		return *end == '\0';
	case 'S':
		a->is_batch = true;
		return seeds_parse(text, a);
	case 'p':
		o->profile = sim_profile_find(text);
		return o->profile != NULL;
	case 'u':
		if (!number_parse(text, UNTIL_MAX_S, &n, &end) || n < UNTIL_MIN_S)
			return false;
		o->until_ns = (int64_t)n * NS_PER_S;
		return *end == '\0' || strcmp(end, "s") == 0;
	case 'm':
		if (!number_parse(text, 999, &n, &end))
			return false;
		a->mutant_name = mutant_plant(a, n);
		return *end == '\0' && a->mutant_name != NULL;
	case 'e':
		expected = text;
		o->tolerates = is_unexpected;
		return true;
	case 'r':
		if (!number_parse(text, MEMBERS_MAX, &n, &end) || n < 2)
			return false;
		o->replicas = (uint32_t)n;
		return *end == '\0';
	case 'x':
		if (!number_parse(text, MEMBERS_MAX, &n, &end))
			return false;
		o->spares = (uint32_t)n;
		return *end == '\0';
	case 'c':
		if (!number_parse(text, SIM_CLIENTS_MAX, &n, &end) || n < 1)
			return false;
		o->clients = (uint32_t)n;
		return *end == '\0';
	case 'd':
		o->distance_is_given = number_parse(text, SIM_DISTANCE_MAX_NS / NS_PER_MS, &n,
						    &end);
		o->distance_ns = (int64_t)n * NS_PER_MS;
		return o->distance_is_given && *end == '\0';
	case 'b':
		o->bounds = true;
		return true;
	case 'P':
		o->tiny_parts = true;
		return true;
	case 't':
		o->trace = true;
		return true;
	case 'o':
		a->scenario = text;
		return true;
	default:
		return false;
	}
}

static bool arguments_parse(int argc, char **argv, struct arguments *a)
{
	static const struct option table[] = {
		{"seed", required_argument, NULL, 's'},
		{"seeds", required_argument, NULL, 'S'},
		{"profile", required_argument, NULL, 'p'},
		{"until", required_argument, NULL, 'u'},
		{"mutant", required_argument, NULL, 'm'},
		{"expect", required_argument, NULL, 'e'},
		{"bounds", no_argument, NULL, 'b'},
		{"tiny-parts", no_argument, NULL, 'P'},
		{"trace", no_argument, NULL, 't'},
		{"replicas", required_argument, NULL, 'r'},
		{"spares", required_argument, NULL, 'x'},
		{"clients", required_argument, NULL, 'c'},
		{"distance", required_argument, NULL, 'd'},
		{"scenario", required_argument, NULL, 'o'},
		{"help", no_argument, NULL, 'h'},
		{NULL, 0, NULL, 0},
	};
	int option;

	while ((option = getopt_long(argc, argv, "", table, NULL)) != -1) {
		if (option_parse(a, option, optarg))
			continue;
		if (optarg != NULL)
			fprintf(stderr, PROGRAM ": invalid value: %s\n", optarg);
		return false;
	}
	if (expected != NULL && a->mutant_name == NULL)
		return false;
	return optind == argc && (a->last > 0) != (a->scenario != NULL);
}

/* Measures the processor's time, so that other programs on the machine do not count. */
static void rate_print(const struct tally *t)
{
	int64_t ms = (int64_t)clock() / (CLOCKS_PER_SEC / 1000) + 1;

	printf("%" PRId64 " simulated seconds, %" PRId64
	       " of them in cells whose members changed, %" PRIu64 " steps, %" PRIu64
	       " elections, %" PRIu64 " snapshots, %" PRIu64 " changes of members, %" PRIu64
	       " cells restored, %" PRIu64 " commands acknowledged; %" PRId64
	       " simulated seconds, %" PRId64 " steps a second of one core\n",
	       t->simulated_ns / NS_PER_S, t->changed_ns / NS_PER_S, t->steps, t->elections,
	       t->snapshots, t->changes, t->restored, t->acked, t->simulated_ns / NS_PER_MS / ms,
	       (int64_t)t->steps * 1000 / ms);
}

/* Runs a scenario. With a mutant a violation is what is wanted; a different story alone says
 * little. */
static int scenario_run(const struct arguments *a)
{
	int code;

	snprintf(replay_command, sizeof(replay_command), PROGRAM " --scenario %s", a->scenario);
	if (a->mutant_name != NULL)
		snprintf(mutant_text, sizeof(mutant_text),
			 "mutant %d (%s): caught by an assertion in %s\n", a->mutant,
			 a->mutant_name, a->scenario);
	code = sim_scenario_main(&a->options, a->scenario);
	if (a->mutant_name == NULL || code == SIM_SCENARIO_UNREADABLE)
		return code;
	printf("mutant %d (%s): %s in %s\n", a->mutant, a->mutant_name,
	       code == SIM_SCENARIO_VIOLATED ? "caught" : "survived", a->scenario);
	return code == SIM_SCENARIO_VIOLATED ? 0 : 1;
}

int main(int argc, char **argv)
{
	struct arguments a = {
		.options = {.profile = sim_profile_find("chaos"),
			    .replicas = 5,
			    .spares = SPARES_DEFAULT,
			    .until_ns = UNTIL_DEFAULT_NS},
	};
	struct tally t = {0};
	bool mutant;

	/* Keeps freed memory: large values come and go all the time, and the kernel need not hand
	 * out their pages each time. */
	mallopt(M_MMAP_THRESHOLD, 32 << 20);
	mallopt(M_TRIM_THRESHOLD, 512 << 20);
	if (!arguments_parse(argc, argv, &a))
		return usage();
	if (a.options.clients == 0 &&
	    (a.options.profile->gateways > 0 || a.options.profile->claims ||
	     a.options.profile->bystander || a.options.profile->fills))
		a.options.clients = APPS_FEW;
	if (a.options.clients == 0)
		a.options.clients = a.options.profile->full ? APPS_DEFAULT : CLIENTS_DEFAULT;
	a.options.draws_limits = a.scenario == NULL;
	mutant = a.mutant_name != NULL;
	signal(SIGABRT, on_abort);
	signal(SIGSEGV, on_abort);
	mutant_hunted = mutant;
	if (a.scenario != NULL)
		return scenario_run(&a);
	for (uint64_t seed = a.first; seed <= a.last; seed++) {
		if (mutant)
			snprintf(mutant_text, sizeof(mutant_text),
				 "mutant %d (%s): caught by an assertion after %" PRIu64 " seeds\n",
				 a.mutant, a.mutant_name, seed - a.first + 1);
		run_seed(&a, seed, &t);
		if (mutant && t.failed > 0)
			break;
	}
	batch_judge(&a, &t);
	failovers_print(&t);
	if (t.undetectable > 0)
		printf("%" PRIu64 " losses that nobody could tell\n", t.undetectable);
	apps_print(&t);
	gateways_print(&t.gateways);
	sim_claims_print(&t.claims);
	printf("the slowest convergence took %" PRId64 " ms, scaled for distance\n",
	       t.overtime_ns / NS_PER_MS);
	rate_print(&t);
	if (mutant)
		printf("mutant %d (%s): %s after %" PRIu64 " seeds\n", a.mutant, a.mutant_name,
		       t.failed > 0 ? "caught" : "survived", t.passed + t.failed);
	else if (a.first == a.last)
		printf("%016" PRIx64 "\n", t.hash);
	else
		printf("%" PRIu64 " seeds passed, %" PRIu64 " failed\n", t.passed, t.failed);
	return (t.failed > 0) == mutant ? 0 : 1;
}
