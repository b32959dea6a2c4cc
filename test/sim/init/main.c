/*
 * usage: sim-init SEEDS              runs so many seeds, and checks that they reach everything
 *        sim-init --trace SEED       prints what happens in one seed
 *        sim-init-mutants SEEDS      checks that each bug of mutants.txt is found within so many
 */
#include "world.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#ifdef SIM_MUTANTS
#include "planted.h"
#endif

/* Returns the first seed that fails; 0: none does. */
static uint64_t run_seeds(uint64_t seeds, struct counts *counts, const char **ret_failure)
{
	for (uint64_t seed = 1; seed <= seeds; seed++) {
		*ret_failure = world_run(seed, false, counts);
		if (*ret_failure != NULL)
			return seed;
	}
	return 0;
}

#ifdef SIM_MUTANTS
static bool run(uint64_t seeds)
{
	bool are_all_found = true;

	for (const struct mutant *m = mutants_planted; m->number != 0; m++) {
		struct counts counts = {0};
		const char *failure = NULL;
		uint64_t seed;

		mutant_planted = m->number;
		seed = run_seeds(seeds, &counts, &failure);
		are_all_found &= seed != 0;
		if (seed == 0)
			printf("%2d %s: SURVIVED\n", m->number, m->what);
		else
			printf("%2d %s: seed %" PRIu64 ", %s\n", m->number, m->what, seed, failure);
	}
	return are_all_found;
}
#else
/* Prints counts, and returns whether none is zero. */
static bool report(const char *what, const uint64_t *counts, size_t count)
{
	bool are_all_reached = true;

	printf("%s:", what);
	for (size_t i = 0; i < count; i++) {
		printf(" %" PRIu64 "%s", counts[i], counts[i] == 0 ? " (NEVER)" : "");
		are_all_reached &= counts[i] != 0;
	}
	printf("\n");
	return are_all_reached;
}

static bool run(uint64_t seeds)
{
	static const char *const steps[STEPS] = {"ASK", "RESERVE", "MAKE", "STAGE"};
	const char *failure = NULL;
	struct counts c = {0};
	const uint64_t seed = run_seeds(seeds, &c, &failure);
	const uint64_t events[] = {c.lost_disks, c.lost_stores, c.made_by_join, c.readmissions};
	bool good = true;
	char what[80];

	if (seed != 0) {
		printf("%s: see sim-init --trace %" PRIu64 "\n", failure, seed);
		return false;
	}
	good &= report(
		"equal lists, other order, overlap, two names, beside a cell, misconfigured, "
		"restore",
		c.situations, SITUATIONS);
	for (int step = 0; step < STEPS; step++) {
		for (int i = 0; i < LIST_MAX; i++) {
			(void)snprintf(what, sizeof(what),
				       "interrupted before, after %s %d arrived", steps[step],
				       i + 1);
			good &= report(what, c.interruptions[step][i], 2);
		}
	}
	good &= report("crashes before saving, creating, deleting, answering; waiting, running",
		       c.crashes + STAGE_SAVE, STAGES - STAGE_SAVE);
	good &= report("lost disks, lost stores, made by join, readmitted", events, 4);
	good &= report(
		"made, existed, twice, disagree, beside a cell, reserved, beside backups, no "
		"backup, other source, changed",
		c.results + CELL_INIT_MADE, CELL_INIT_CHANGED);
	return good;
}
#endif

int main(int argc, char **argv)
{
	const bool traces = argc == 3 && strcmp(argv[1], "--trace") == 0;
	const uint64_t number = argc == 2 || traces ? strtoull(argv[argc - 1], NULL, 10) : 0;
	struct counts counts = {0};
	const char *failure;

	if (number == 0) {
		(void)fprintf(stderr, "usage: %s SEEDS | --trace SEED\n", argv[0]);
		return 64;
	}
	if (!traces)
		return run(number) ? 0 : 1;
	failure = world_run(number, true, &counts);
	printf("%s\n", failure != NULL ? failure : "no failure");
	return failure != NULL;
}
