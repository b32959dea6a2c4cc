/*
 * events: watches of libchubby against a real cell. One argument: what to try. Exit status 1, and a
 * sentence, if something does not hold. lib/events.py runs it.
 */
#include "events.h"

#include <errno.h>
#include <stdarg.h>
#include <time.h>
#include <unistd.h>

const struct chubby_acquire_options no_delay = {.lock_delay_ms = 0};

/* ---- properties ----------------------------------------------------------------------------- */

uint64_t want_event(const char *file, int line, struct chubby_handle *h,
		    enum chubby_event_kind kind, const char *name)
{
	struct chubby_event *e;
	uint64_t revision;

	want_code(file, line, chubby_next_event(h, PATIENCE_MS, &e, &error), CHUBBY_OK);
	if (e->kind != kind || strcmp(e->name, name) != 0) {
		fprintf(stderr, "%s:%d: event %d \"%s\" instead of %d \"%s\"\n", file, line,
			e->kind, e->name, kind, name);
		_exit(1);
	}
	revision = e->revision;
	chubby_event_free(e);
	return revision;
}

enum chubby_code event_skip(struct chubby_handle *h, int64_t wait_ms)
{
	struct chubby_event *e = NULL;
	enum chubby_code code = chubby_next_event(h, wait_ms, &e, &error);

	WANT((e != NULL) == (code == CHUBBY_OK));
	chubby_event_free(e);
	return code;
}

/* ---- the cell ------------------------------------------------------------------------------- */

struct chubby *connected(void)
{
	struct chubby_options o = chubby_options_default();
	struct chubby *cell;

	o.connect_ms = PATIENCE_MS;
	o.lease_ms = 60000; /* some tests stop the program for a while */
	WANT_OK(chubby_connect(&o, &cell, &error));
	return cell;
}

static struct chubby_handle *node_at(struct chubby *cell, const char *path, int flags)
{
	struct chubby_handle *h;

	WANT_OK(chubby_open(cell, path, flags | CHUBBY_READ | CHUBBY_WRITE | CHUBBY_CREATE, NULL, 0,
			    &h, NULL, &error));
	return h;
}

struct chubby_handle *file_at(struct chubby *cell, const char *path)
{
	return node_at(cell, path, 0);
}

struct chubby_handle *directory_at(struct chubby *cell, const char *path)
{
	return node_at(cell, path, CHUBBY_DIRECTORY);
}

uint64_t written(struct chubby_handle *h)
{
	uint64_t generation;

	WANT_OK(chubby_set(h, "new", 3, 0, &generation, &error));
	return generation;
}

void settle(struct chubby *cell)
{
	struct chubby_contents contents;

	WANT_CODE(chubby_read_with(cell, ROOT "nothing", CHUBBY_FROM_MASTER, &contents, NULL,
				   &error),
		  CHUBBY_NOT_FOUND);
}

uint64_t present_revision(struct chubby *cell)
{
	struct chubby_changes changes;
	uint64_t revision;

	WANT_OK(chubby_changes(cell, ROOT "nothing", 0, 0, 0, &changes, &error));
	revision = changes.revision;
	WANT(changes.count == 0 && revision != 0);
	chubby_changes_free(&changes);
	return revision;
}

/* ---- callbacks ------------------------------------------------------------------------------ */

void await(sem_t *s)
{
	struct timespec until;

	clock_gettime(CLOCK_REALTIME, &until);
	until.tv_sec += PATIENCE_MS / 1000;
	while (sem_timedwait(s, &until) != 0)
		WANT(errno == EINTR);
}

struct heard *heard_new(bool blocks)
{
	struct heard *heard = calloc(1, sizeof(*heard));

	if (heard == NULL)
		abort();
	atomic_store(&heard->blocks, blocks);
	sem_init(&heard->entered, 0, 0);
	sem_init(&heard->go_on, 0, 0);
	return heard;
}

void heard_note(void *context, struct chubby_handle *h, const struct chubby_event *event)
{
	struct heard *heard = context;

	WANT(heard->count < HEARD_MAX);
	heard->events[heard->count] = *event;
	if (event->message[0] != '\0')
		snprintf(heard->message, sizeof(heard->message), "%s", event->message);
	heard->count++;
	sem_post(&heard->entered);
	if (heard->blocks)
		await(&heard->go_on);
	heard->returned++;
}

void heard_unblock(struct heard *heard)
{
	heard->blocks = false;
	sem_post(&heard->go_on);
}

static void post_done(void *done, struct chubby_call *call)
{
	sem_post(done);
}

void callbacks_settle(struct chubby *cell)
{
	struct chubby_call *call;
	sem_t done;

	sem_init(&done, 0, 0);
	WANT_OK(chubby_read_start(cell, ROOT "nothing", post_done, &done, &call, &error));
	await(&done);
	chubby_call_discard(call);
	sem_destroy(&done);
}

/* ---- the program ---------------------------------------------------------------------------- */

int main(int argc, char **argv)
{
	static const struct {
		const char *name;
		void (*run)(void);
	} modes[] = {
		{"kinds", run_kinds},       {"lost", run_lost},       {"slow", run_slow},
		{"threads", run_threads},   {"ends", run_ends},       {"feed", run_feed},
		{"failover", run_failover}, {"restart", run_restart}, {"names", run_names},
		{"restore", run_restore},   {"outage", run_outage},   {"rights", run_rights},
	};

	alarm(150); /* a hang ends the program */
	for (size_t i = 0; argc == 2 && i < sizeof(modes) / sizeof(modes[0]); i++) {
		if (strcmp(argv[1], modes[i].name) != 0)
			continue;
		modes[i].run();
		return 0;
	}
	fprintf(stderr, "usage: events MODE\n");
	return 64;
}
