/*
 * An explicit-state model of a session file, its process with one forked child, and two reapers.
 *
 * The session's lease is left out, so only a report ends the session. No report may be applied
 * while a process of the session can still run, and no write of that process may arrive under the
 * next holder. The kernel grants a file lease only while the file is not open for writing, and a
 * new writer then waits in open().
 *
 * A rollback can make the cell forget the session at any time, and give its id to a living
 * stranger. The cell may or may not store a nonce for the stranger, whom no report may affect.
 *
 * usage: reap [NAME=NUMBER...], names as in the table `options`. Exit status 1: a violation.
 */
#include <stdbool.h>
#include <stdint.h>

#include "search.h"

static int empties = 1;  /* the library empties the file before it closes the file */
static int inherits = 1; /* a forked child keeps the descriptor */
static int leases = 1;   /* a reaper takes the file lease before it reads */
static int compares = 1; /* the contents must name the file's own inode */
static int removes = 1;  /* a reaper removes the file before it reports */
static int confirms = 1; /* a reaper requests the file lease again after the removal */
static int proves = 1;   /* a closed connection does not count as a death */
static int delays = 1;   /* a report keeps the lock-delay */
static int nonces = 1;   /* the master compares the report's nonce with the session's */
static int insists = 1;  /* a session without a stored nonce does not match the report */

static const struct search_option options[] = {
	{"empties", &empties, 1}, {"inherits", &inherits, 1},
	{"leases", &leases, 1},   {"compares", &compares, 1},
	{"removes", &removes, 1}, {"confirms", &confirms, 1},
	{"proves", &proves, 1},   {"delays", &delays, 1},
	{"nonces", &nonces, 1},   {"insists", &insists, 1},
	{NULL, NULL, 0},
};

enum { RUNNING, CHECKPOINTED, RESTORING, DEAD };
enum { UNBORN, FORKED, EXITED };
enum { NO_FILE, ORIGINAL, COPY };
enum { HELD, DELAYED, NEXT_HOLDER };
enum { OWN_NONCE, OTHER_NONCE, NO_NONCE };
/* The next steps of the library, and of a reaper. */
enum { CREATE, BEGIN_OPEN, END_OPEN, WRITE, EMPTY, UNLINK, CLOSE, CLOSED };
enum { OPEN, LEASE, READ, REMOVE, CONFIRM, REPORT, DONE };

struct reaper {
	uint8_t step, file, has_lease;
};

struct state {
	uint8_t process, step, child, is_open;
	uint8_t name, is_written; /* the directory entry, and the contents of the original */
	struct reaper reapers[2];
	uint8_t is_reported, lock, write_in_flight;
	uint8_t stored_nonce; /* of the session that has the id now */
};

/* Visits a copy of `s`, called `t`, after the given assignments. */
#define STEP(text, ...)                                                                            \
	do {                                                                                       \
		struct state t = *s;                                                               \
		__VA_ARGS__;                                                                       \
		search_visit(&t, "%s", text);                                                      \
	} while (0)

static bool is_leased(const struct state *s)
{
	return s->reapers[0].has_lease || s->reapers[1].has_lease;
}

/* From EMPTY on the library gives the session up, while the program's work may continue. */
static void library_acts(const struct state *s)
{
	if (s->step == CREATE)
		STEP("the library creates the file", t.step++, t.name = ORIGINAL);
	else if (s->step == BEGIN_OPEN)
		STEP("the kernel counts the writer", t.step++, t.is_open = true);
	else if (s->step == END_OPEN && !is_leased(s))
		STEP("open() returns", t.step++);
	else if (s->step == WRITE)
		STEP("the library writes the line", t.step++, t.is_written = true);
	else if (s->step == EMPTY)
		STEP("the library gives the session up", t.step++, t.is_written = !empties);
	else if (s->step == UNLINK)
		STEP("the library removes the file", t.step++, t.name = NO_FILE);
	else if (s->step == CLOSE)
		STEP("the library closes the file", t.step++, t.is_open = false);
}

static void processes_act(const struct state *s)
{
	if (s->process == RUNNING) {
		library_acts(s);
		STEP("the process crashes", t.process = DEAD, t.is_open = false);
	}
	if (s->process == RUNNING && s->step == EMPTY && s->child == UNBORN) {
		STEP("the process forks", t.child = FORKED);
		STEP("the process is checkpointed", t.process = CHECKPOINTED, t.is_open = false);
	}
	/* Restoring a process with a copy of its file is not supported. */
	if (s->process == CHECKPOINTED && s->name == ORIGINAL)
		STEP("a restore opens the file", t.process = RESTORING, t.is_open = true);
	if (s->process == RESTORING && !is_leased(s))
		STEP("the process is restored", t.process = RUNNING);
	if (s->child == FORKED)
		STEP("the child exits", t.child = EXITED);
}

static bool lease_take(const struct state *s, struct reaper *r)
{
	r->has_lease = r->file == ORIGINAL;
	return r->file == COPY || !(s->is_open || (inherits && s->child == FORKED));
}

/* Performs the reaper's next step, and returns its description, or NULL if the step fails. */
static const char *reaper_step(struct state *s, struct reaper *r)
{
	switch (r->step++) {
	case OPEN:
		r->file = s->name;
		return s->name != NO_FILE ? "opens the file" : NULL;
	case LEASE:
		if (!leases)
			return "skips the file lease";
		return lease_take(s, r) ? "takes the file lease" : NULL;
	case READ:
		return (r->file == ORIGINAL ? s->is_written : !compares) ? "accepts the line"
									 : NULL;
	case REMOVE:
		if (!removes)
			return "leaves the file";
		if (s->name == NO_FILE)
			return NULL;
		s->name = NO_FILE;
		return "removes the file";
	case CONFIRM:
		if (!confirms)
			return "skips the confirmation";
		return lease_take(s, r) ? "confirms the file lease" : NULL;
	case REPORT:
		s->is_reported = true;
		return "reports the death";
	default:
		return NULL;
	}
}

static void reaper_acts(const struct state *s, int i)
{
	struct state next = *s;
	const char *text = reaper_step(&next, &next.reapers[i]);

	if (text != NULL)
		search_visit(&next, "reaper %d %s", i, text);
	next = *s;
	next.reapers[i] = (struct reaper){0};
	search_visit(&next, "reaper %d starts again", i);
}

static bool report_matches(const struct state *s)
{
	return s->stored_nonce == OWN_NONCE || !nonces || (s->stored_nonce == NO_NONCE && !insists);
}

static void expand(const void *state)
{
	const struct state *s = state;

	if (s->process == RUNNING || s->child == FORKED) {
		STEP("the holder sends a write", t.write_in_flight = true);
		if (s->lock != HELD)
			search_violation("a living holder has lost its lock");
	}
	if (s->write_in_flight) {
		STEP("the write arrives", t.write_in_flight = false);
		if (s->lock == NEXT_HOLDER)
			search_violation("a write arrives under the next holder");
	}
	processes_act(s);
	reaper_acts(s, 0);
	reaper_acts(s, 1);
	STEP("a cleaner removes the file", t.name = NO_FILE);
	if (s->step > WRITE)
		STEP("a copy replaces the file", t.name = COPY);
	if (!proves)
		STEP("a proxy resets the connection", t.is_reported = true);
	STEP("a rollback reuses the id", t.stored_nonce = OTHER_NONCE, t.lock = HELD);
	STEP("id reused without a nonce", t.stored_nonce = NO_NONCE, t.lock = HELD);
	if (s->stored_nonce != OWN_NONCE && s->lock != HELD)
		search_violation("a living stranger has lost its lock");
	if (s->is_reported && s->lock == HELD && report_matches(s))
		STEP("the report is applied", t.lock = delays ? DELAYED : NEXT_HOLDER);
	if (s->lock == DELAYED && !s->write_in_flight)
		STEP("the lock-delay ends", t.lock = NEXT_HOLDER);
}

/* The remaining steps of a dead process do not matter, except that its file can be copied. */
static void normalize(void *state)
{
	struct state *s = state;

	if (s->process == DEAD)
		s->step = s->step > WRITE ? CLOSED : CREATE;
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
