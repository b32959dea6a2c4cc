/*
 * usage: client LEDGER SEED work | close | burst | setup | report
 *
 * `work` makes one connection after the other, until SIGTERM or until it chooses to exit. `close`
 * only reads beside closes, so that no other answers come between. `setup` makes the nodes, and
 * `report` prints what was counted. The exit status is 1 after a wrong answer.
 */
#include "client.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ARRAY_COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define STEP_MS 50
/* Times are counted in steps, so that they do not pass while the process is stopped. */
#define LIFE_STEPS_MAX (20000 / STEP_MS)
#define HANG_STEPS (60000 / STEP_MS)

enum role { READER, CACHER, WRITER, HOLDER, LOCKER, WATCHER };

static const enum role roles[] = {READER, READER, CACHER, CACHER, WRITER,
				  HOLDER, LOCKER, LOCKER, WATCHER};

#define ACTION(role, function)                                                                     \
	{                                                                                          \
		role, function, #function                                                          \
	}
static const struct action {
	enum role role;
	void (*take)(struct worker *w);
	const char *name;
} actions[] = {
	ACTION(READER, read_by_path),       ACTION(READER, read_by_handle),
	ACTION(READER, read_by_new_handle), ACTION(READER, read_in_background),
	ACTION(READER, name_read),          ACTION(CACHER, read_quiet_file),
	ACTION(WATCHER, read_beside_close), ACTION(WRITER, write_at_once),
	ACTION(WRITER, write_if_unchanged), ACTION(WRITER, write_and_cancel),
	ACTION(WRITER, name_raise),         ACTION(HOLDER, lock_by_path),
	ACTION(LOCKER, lock_and_write),     ACTION(LOCKER, lock_and_give_up),
	ACTION(WATCHER, watch_file),        ACTION(WATCHER, watch_directory),
	ACTION(WATCHER, follow_feed),
};
_Static_assert(COUNT_END + ARRAY_COUNT(actions) <= COUNTS_MAX, "the ledger counts each action");

static const char *const count_names[COUNT_END] = {
	"cache_hits",    "grants",       "cancelled", "events",
	"whole_watches", "burst_writes", "expired",   "exits",
};

static atomic_bool stop_asked;

/* ---- for the actions ------------------------------------------------------------------------ */

struct path file_path(uint64_t file)
{
	struct path p;

	snprintf(p.text, sizeof(p.text), "%s/%" PRIu64,
		 file < WATCHED_FILES ? WATCHED_DIRECTORY : "/ls/local", file);
	return p;
}

struct path lock_path(uint64_t lock)
{
	struct path p;

	snprintf(p.text, sizeof(p.text), "/ls/local/lock-%" PRIu64, lock);
	return p;
}

uint64_t draw(struct worker *w, uint64_t bound)
{
	return rng_below(&w->rng, bound);
}

void linger(struct worker *w, uint64_t most_ms)
{
	(void)poll(NULL, 0, (int)draw(w, most_ms + 1));
}

bool read_ok(struct worker *w, enum chubby_code code, uint64_t allowed)
{
	struct connection *c = w->connection;

	if (c->has_time_limit)
		allowed |= CODE(UNAVAILABLE);
	if (code == CHUBBY_SESSION_EXPIRED ||
	    (code == CHUBBY_OUTCOME_UNKNOWN && !c->has_time_limit))
		c->must_expire = c->is_over = true;
	if (((allowed | CODE(OK) | CODE(SESSION_EXPIRED)) >> code & 1) == 0)
		fail("%s: %s: %s", w->action, chubby_code_name(code), w->error.message);
	ledger->counts[COUNT_CANCELLED] += code == CHUBBY_CANCELLED;
	return code == CHUBBY_OK;
}

bool change_ok(struct worker *w, enum chubby_code code, uint64_t allowed)
{
	return read_ok(w, code, allowed | CODE(OUTCOME_UNKNOWN) | CODE(RESOURCE_EXHAUSTED));
}

void started(struct worker *w, enum chubby_code code)
{
	if (code != CHUBBY_OK)
		fail("%s: %s: %s", w->action, chubby_code_name(code), w->error.message);
}

struct chubby_handle *node_open(struct worker *w, const char *path, int flags)
{
	struct chubby_handle *h = NULL;

	(void)read_ok(w, chubby_open(w->cell, path, flags, NULL, 0, &h, NULL, &w->error), 0);
	return h;
}

/* ---- a connection --------------------------------------------------------------------------- */

static void on_session(void *context, enum chubby_session_event event, enum chubby_code reason)
{
	struct connection *c = context;
	const int before = atomic_exchange(&c->news, event);

	if (before == CHUBBY_SESSION_EXPIRED_EVENT || before == (int)event ||
	    (event == CHUBBY_SESSION_SAFE && before != CHUBBY_SESSION_JEOPARDY))
		wrong("the session has event %d after %d", (int)event, before);
	if (event != CHUBBY_SESSION_EXPIRED_EVENT)
		return;
	if (reason != CHUBBY_SESSION_EXPIRED)
		fail("the session has expired with %s", chubby_code_name(reason));
	ledger->counts[COUNT_EXPIRED]++;
	c->is_over = true;
}

static void *work(void *argument)
{
	struct worker *w = argument;

	while (!w->connection->is_over) {
		const struct action *a = &actions[draw(w, ARRAY_COUNT(actions))];

		if ((int)a->role != w->role)
			continue;
		w->action = a->name;
		a->take(w);
		ledger->counts[COUNT_END + (a - actions)]++;
		linger(w, a->role <= CACHER ? 10 : 60);
	}
	w->action = NULL;
	return NULL;
}

static void workers_run(struct worker *first)
{
	static struct worker workers[ARRAY_COUNT(roles)];
	struct connection *c = first->connection;

	for (size_t i = 0; i < ARRAY_COUNT(roles); i++) {
		struct worker *w = &workers[i];

		*w = (struct worker){.connection = c,
				     .cell = c->cell,
				     .role = roles[i],
				     .action = ""};
		rng_init(&w->rng, rng_next(&first->rng));
		if (pthread_create(&w->thread, NULL, work, w) != 0)
			fail("no thread");
	}
	for (uint64_t left = draw(first, LIFE_STEPS_MAX); left > 0 && !c->is_over && !stop_asked;
	     left--)
		(void)poll(NULL, 0, STEP_MS);
	ledger->counts[COUNT_CACHE_HITS] += chubby_cache_statistic(c->cell, CHUBBY_CACHE_HITS);
	/* The threads go on judging their reads while the process gives its cache up. */
	if (draw(first, 4) == 0) {
		ledger->counts[COUNT_EXITS]++;
		exit(0);
	}
	c->is_over = true;
	for (size_t i = 0, steps = 0; i < ARRAY_COUNT(roles); i++) {
		for (; workers[i].action != NULL; steps++) {
			if (steps == HANG_STEPS)
				fail("%s hangs", workers[i].action);
			(void)poll(NULL, 0, STEP_MS);
		}
		pthread_join(workers[i].thread, NULL);
	}
}

static void connection_live(struct worker *w, void (*live)(struct worker *w), bool is_patient)
{
	struct chubby_options options = chubby_options_default();
	struct connection *c = w->connection;
	bool is_open = true;

	*c = (struct connection){.has_time_limit = !is_patient && draw(w, 3) == 0};
	options.lease_ms = is_patient ? 30000 : draw(w, 2) == 0 ? 2000 : 8000;
	options.call_ms = c->has_time_limit ? 200 + (int64_t)draw(w, 1500) : 0;
	options.connect_ms = 60000;
	options.on_session = on_session;
	options.context = c;
	started(w, chubby_connect(&options, &c->cell, &w->error));
	w->cell = c->cell;
	for (uint64_t i = 0; !is_patient && is_open && i < ARRAY_COUNT(c->files); i++) {
		c->files[i] = node_open(w, file_path(i).text, CHUBBY_READ | CHUBBY_WRITE);
		is_open = c->files[i] != NULL;
	}
	if (is_open)
		live(w);
	chubby_disconnect(c->cell);
	if (c->must_expire && c->news != CHUBBY_SESSION_EXPIRED_EVENT)
		fail("a call has ended like one of an expired session, and no event said so");
}

/* ---- the process ---------------------------------------------------------------------------- */

static void on_signal(int number)
{
	stop_asked = true;
}

static void closes_run(struct worker *w)
{
	w->action = "close";
	while (!stop_asked)
		read_beside_close(w);
}

static void report(void)
{
	for (size_t i = 0; i < COUNT_END + ARRAY_COUNT(actions); i++)
		printf("%s %" PRIu64 "\n",
		       i < COUNT_END ? count_names[i] : actions[i - COUNT_END].name,
		       ledger->counts[i]);
}

int main(int argc, char **argv)
{
	static struct connection connection;
	struct worker first = {.connection = &connection, .action = "connect"};

	if (argc != 4) {
		fprintf(stderr,
			"usage: client LEDGER SEED work | close | burst | setup | report\n");
		return 64;
	}
	signal(SIGTERM, on_signal);
	ledger_open(argv[1]);
	rng_init(&first.rng, strtoull(argv[2], NULL, 10));
	if (strcmp(argv[3], "report") == 0)
		report();
	else if (strcmp(argv[3], "setup") == 0)
		connection_live(&first, nodes_make, true);
	else if (strcmp(argv[3], "close") == 0)
		connection_live(&first, closes_run, true);
	else if (strcmp(argv[3], "burst") == 0)
		connection_live(&first, burst, true);
	while (strcmp(argv[3], "work") == 0 && !stop_asked)
		connection_live(&first, workers_run, false);
	return 0;
}
