/*
 * Scenarios: a calm world of the whole stack in which nothing happens except what a script says,
 * and the story of what came of it. test/sim/scenarios/README.md explains the language.
 *
 * The lines of a script are commands; an indented line below a command is what happened in it, as
 * recorded (scenario.c). Numbers that a run makes up are told in the order in which they appear:
 * "token 2", "epoch 1". All of the checker's invariants and bounds hold in a scenario too, and it
 * ends like every run: the faults stop, and the world must converge.
 */
#ifndef CHUBBY_TEST_SIM_SCENARIO_H
#define CHUBBY_TEST_SIM_SCENARIO_H

#include "full.h"

#include <stdio.h>

#define SCENARIO_APPS 8
#define SCENARIO_WORDS_MAX 24
#define SCENARIO_RULES_MAX 8
#define SCENARIO_HELD_MAX 512
#define SCENARIO_NAMES_MAX 8
#define SCENARIO_KNOWN_MAX 512

/* ---- called by the rest of the simulator; without a scenario they do nothing ---------------- */

/* Takes a message out of the network, for a time or for ever; returns whether it did. */
bool sim_scenario_holds(struct host *from, struct host *to, const struct paxos_message *m);
/* Returns whether the app receives nothing of what hosts send it. */
bool sim_scenario_deaf(const struct world *w, uint32_t app);
/* Sets the lease of the app's next life, and a seed that depends on no other app. */
void sim_scenario_config(struct world *w, const struct sim_app *a, struct session_config *config);
void sim_scenario_answered(struct world *w, const struct sim_app *a, const struct app_op *op,
			   const struct reply *r);
/* Records an event about the watched path. */
void sim_scenario_told(struct world *w, const struct sim_app *a, const char *path,
		       const struct wire_event *e);
struct cacher_thread;
/* Records the answer to a cacher; NULL: it came from the cache. */
void sim_scenario_cached(struct world *w, const struct sim_app *a, const struct cacher_thread *t,
			 const struct reply *r);
/* Records a command; called after the canon has grown by it at this host. */
void sim_scenario_applied(struct host *h, const struct entry *e, const struct outcome *o);

struct sim_member_call;
/* Records what the operator was answered. */
void sim_scenario_operator_answered(struct world *w, const struct sim_member_call *e,
				    enum error error);

/* Runs a script, and prints it with its story. `options` has the mutant and the trace. */
enum sim_scenario_end {
	SIM_SCENARIO_AS_RECORDED,
	SIM_SCENARIO_VIOLATED, /* by the checker, or by what the script expects */
	SIM_SCENARIO_UNREADABLE,
	SIM_SCENARIO_OTHER_STORY,
};
enum sim_scenario_end sim_scenario_main(const struct sim_options *options, const char *path);

/* ---- internal ------------------------------------------------------------------------------- */

/* The words of a line; `at` is the next one. */
struct words {
	const char *word[SCENARIO_WORDS_MAX];
	uint32_t count, at;
};

/* Says which messages are dropped, or held back. */
struct scenario_rule {
	uint32_t kinds;    /* bits of enum paxos_kind; 0: all */
	uint32_t from, to; /* bits of hosts */
	bool holds;
};

struct scenario_held {
	uint32_t from, to;
	struct paxos_message *message; /* owned */
};

/* A number of the run, named by the order in which it appeared in the story. */
struct scenario_known {
	uint64_t number;
	char what[24];
};

struct scenario_numbers {
	uint32_t count;
	struct scenario_known known[SCENARIO_KNOWN_MAX];
};

struct sim_scenario {
	struct world *world;
	struct sim_options options;
	struct sim_profile profile;
	struct master_limits limits;
	struct master_watch_limits watch_limits;
	struct master_cache_limits cache_limits;
	uint32_t batch_max;
	uint64_t first_seed, last_seed;
	FILE *story; /* NULL: only the first seed's story is written */
	uint32_t line;
	struct rng rng;
	struct scenario_rule rules[SCENARIO_RULES_MAX];
	uint32_t rule_count;
	struct scenario_held held[SCENARIO_HELD_MAX];
	uint32_t held_count;
	uint32_t deaf;   /* bits of apps */
	uint32_t ticked; /* bits of paused hosts whose timers have fired */
	struct {
		char name[16];
		uint32_t host;
	} names[SCENARIO_NAMES_MAX];
	uint32_t name_count;
	int64_t lease_ns[SCENARIO_APPS], grace_ns[SCENARIO_APPS];
	bool knows_only_r1[SCENARIO_APPS];
	uint64_t epoch_before; /* when the running command began */
	uint64_t elections_before;
	/* What was told last. */
	struct scenario_numbers tokens, epochs, sessions, nodes;
	uint64_t epoch;
	bool serves[MEMBERS_MAX], lost[MEMBERS_MAX];
	enum session_state app_state[SCENARIO_APPS];
	uint64_t snapshots, changes, accepted[APP_LOCKS], refused[APP_LOCKS];
	bool over; /* the script has ended: what follows is not told */
};

/* scenario_watch.c: writes a line of the story; tells what changed since the last event. */
__attribute__((format(printf, 2, 3))) void sim_scenario_say(struct sim_scenario *s,
							    const char *format, ...);
void sim_scenario_watch(struct sim_scenario *s);
/* Fails the world: the script asks for the impossible, or an expectation of it is not met. */
__attribute__((format(printf, 2, 3))) void sim_scenario_fail(struct sim_scenario *s,
							     const char *format, ...);

/* scenario_words.c. Each function reads words and moves behind them; false: the words mean
 * nothing. */
bool words_next_is(struct words *t, const char *text);
const char *words_take(struct words *t);
bool words_time(struct words *t, int64_t *ret_ns);
/* Read one host, or several as bits: "r1", "master", "m+1", "r1,r3", "all". */
bool words_host(struct sim_scenario *s, struct words *t, struct host **ret_host);
bool words_hosts(struct sim_scenario *s, struct words *t, uint32_t *ret_hosts);
bool words_app(struct sim_scenario *s, struct words *t, struct sim_app **ret_app);
bool words_node(struct words *t, uint32_t *ret_node);
bool words_kinds(struct words *t, uint32_t *ret_kinds);
/* Reads "1%" as parts in a million. */
bool words_rate(struct words *t, int32_t *ret_ppm);
bool words_condition(struct sim_scenario *s, struct words *t, bool *ret_true);
struct host *sim_scenario_master(struct world *w);

/* Carry out commands; false if they cannot be read. A command that is impossible fails the
 * world. */
bool sim_scenario_host_command(struct sim_scenario *s, struct words *t);   /* scenario_host.c */
bool sim_scenario_app_command(struct sim_scenario *s, struct words *t);    /* scenario_app.c */
bool sim_scenario_member_command(struct sim_scenario *s, struct words *t); /* scenario_members.c */
/* scenario_cache.c: carries out a command of the app; reads the condition that the app can read a
 * path from its cache. */
bool sim_scenario_cache_command(struct sim_scenario *s, struct sim_app *a, struct words *t);
bool sim_scenario_has_copy(const struct world *w, const struct sim_app *a, struct words *t,
			   bool *ret_true);
void sim_scenario_members_watch(struct sim_scenario *s);
/* Returns whether the host votes on the next slot, with the disk that it has. */
bool sim_scenario_votes(const struct world *w, const struct host *h);
/* Returns whether no caller waits for an answer about members. */
bool sim_scenario_members_answered(const struct world *w);
void sim_scenario_faults_end(struct sim_scenario *s);
void sim_scenario_held_drop(struct sim_scenario *s);

/* scenario_slow.c */
bool sim_scenario_slow(struct sim_scenario *s, struct words *t, struct sim_slowness *ret_slowness);
/* Returns the delay that `congest` adds to a message. */
int64_t sim_scenario_congestion_ns(const struct host *from, const struct host *to);
/* Pauses the hosts that `starve` has named, once they have run for a moment. */
void sim_scenario_starve(struct world *w);

#endif
