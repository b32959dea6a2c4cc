/*
 * Directed scenarios: schedules that random cuts and failures reach rarely or never. Each gives the
 * same result in every run, however the store's threads are scheduled.
 */
#ifndef CHUBBY_TEST_STORE_SCENARIOS_SCENARIOS_H
#define CHUBBY_TEST_STORE_SCENARIOS_SCENARIOS_H

#include "life.h"

#define SCENARIO_MUTANTS_MAX 2

struct scenario {
	const char *name;
	/* Plays with a cut or failure at call `n`, from 1 on. Sets *ret_more if there was such a
	 * call and the next one is worth a run. Returns NULL, or what is wrong. */
	const char *(*play)(struct life *l, uint64_t n, bool *ret_more);
	uint64_t seeds; /* more than one where the disk draws what a failed sync has written */
	int mutants[SCENARIO_MUTANTS_MAX]; /* bugs of mutants.txt that it must find; 0: none */
};

/* Ends with a name of NULL. */
extern const struct scenario scenarios[];

/* Plays a scenario for each of its calls and seeds, and prints one line.
 * Returns NULL, or what is wrong. */
const char *scenario_run(const struct scenario *s, const char *root,
			 struct life_snapshot *snapshots);

#endif
