#include "reporter.h"

#include <inttypes.h>
#include <poll.h>
#include <string.h>
#include <time.h>
#include <utlist.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/os/thread.h"

#define REPORT_MAX_MS 10000
#define QUEUED_MAX 100000 /* reports per cell */
#define THREADS_MAX 8     /* per cell; the master commits concurrent reports together */
/* An idle thread keeps its connections open, and a restored cell waits until they are closed. */
#define THREAD_IDLE_NS (5 * NS_PER_S)
#define TABLE_REREAD_NS NS_PER_S
#define SIGNAL_CHECK_NS (250 * NS_PER_MS)

struct report {
	struct dead_session dead;
	int64_t proved_ns, until_ns;
	uint32_t references; /* the last one frees the report */
	uint32_t senders;    /* several routes may lead to the session's cell */
	bool is_accepted, ended, is_printed;
	bool is_refused; /* `error` comes from the session's own cell */
	enum error error;
	char *message; /* owned; NULL: no cell has the id */
};

struct offer {
	struct offer *prev, *next;
	struct report *report;
};

/* The reports that are offered to one cell. */
struct outbox {
	struct outbox *prev, *next;
	struct reporter *reporter;
	struct cell_route route; /* owned, and constant */
	bool is_configured;      /* otherwise the outbox is freed once its threads have ended */
	struct offer *offers;
	uint32_t queued, threads;
	pthread_cond_t has_offer;
};

struct reporter {
	const struct cli *cli;
	bool skip_lock_delay;
	enum report_output output;
	pthread_mutex_t mutex; /* guards the following fields, the outboxes and the reports */
	pthread_cond_t is_idle;
	struct outbox *outboxes;
	int64_t reread_ns;
	size_t pending;
	int status;
};

static struct timespec deadline_after(int64_t wait_ns)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	wait_ns += now.tv_nsec;
	return (struct timespec){now.tv_sec + wait_ns / NS_PER_S, wait_ns % NS_PER_S};
}

/* ---- results -------------------------------------------------------------------------------- */

static void line_print(const struct reporter *r, const char *line)
{
	FILE *f = r->output == OUTPUT_MESSAGES ? stderr : stdout;
	struct pollfd p = {.fd = fileno(f), .events = POLLOUT};

	if (line == NULL || (r->output != OUTPUT_COMPLETE && poll(&p, 1, 0) != 1))
		return;
	fprintf(f, "%s\n", line);
	fflush(f);
}

static void report_print(const struct reporter *r, const struct report *p)
{
	const char *cause = p->message != NULL
				    ? p->message
				    : "no configured cell has this id; check --servers, --cell and "
				      "chubby-cells(5)";
	char id[2 * WIRE_CELL_ID_BYTES + 1], *line = NULL;

	for (size_t i = 0; i < WIRE_CELL_ID_BYTES; i++)
		snprintf(&id[2 * i], 3, "%02x", p->dead.cell_id[i]);
	if (r->cli->json) {
		json_t *j = json_pack("{s:s, s:I, s:b, s:o*}", "cell_id", id, "session",
				      (json_int_t)p->dead.session, "ended", p->ended, "error",
				      p->is_accepted ? NULL : json_of_bytes(bytes_of_text(cause)));

		line = json_dumps(j, JSON_COMPACT);
		json_decref(j);
	} else if (!p->is_accepted) {
		say("cannot report dead session %" PRIu64 " of cell %s, so it will expire: %s",
		    p->dead.session, id, cause);
	} else if (r->output != OUTPUT_MESSAGES) {
		line = mem_format("session %" PRIu64 " of cell %s: %s", p->dead.session, id,
				  p->ended ? "ended" : "already gone");
	} else if (p->ended) {
		say("ended session %" PRIu64 " of cell %s, whose process is dead", p->dead.session,
		    id);
	}
	line_print(r, line);
	free(line);
}

static void report_fail(struct report *p, enum error e, const char *message)
{
	if (p->is_refused)
		return;
	free(p->message);
	p->message = mem_strdup(message);
	p->error = e;
}

/* Drops a reference, and prints the result as soon as it is known. */
static void report_release(struct reporter *r, struct report *p)
{
	p->references--;
	if (!p->is_printed &&
	    (p->references == 0 || p->ended || (p->is_accepted && p->senders == 0))) {
		p->is_printed = true;
		report_print(r, p);
		if (!p->is_accepted && r->status == 0)
			r->status = error_exit_code(p->error);
		if (--r->pending == 0)
			pthread_cond_signal(&r->is_idle);
	}
	if (p->references == 0) {
		free(p->message);
		free(p);
	}
}

/* ---- the threads of a cell ------------------------------------------------------------------ */

static void *outbox_run(void *outbox);

static void outbox_add_thread(struct outbox *o)
{
	if (o->threads < THREADS_MAX && thread_begin(outbox_run, o, NULL))
		o->threads++;
}

/* The caller holds the mutex, which is released during the calls to the cell. */
static void deliver(struct outbox *o, struct target *t, struct report *p)
{
	struct reporter *r = o->reporter;
	struct chubby_error error;
	bool ended = false;
	enum error e;

	pthread_mutex_unlock(&r->mutex);
	e = target_match(t, &p->dead, p->proved_ns, p->until_ns, &error);
	pthread_mutex_lock(&r->mutex);
	if (e != ERROR_OK && e != ERROR_WRONG_CELL)
		report_fail(p, e, error.message);
	if (e != ERROR_OK || p->is_accepted)
		return;
	if (o->queued > o->threads)
		outbox_add_thread(o);
	p->senders++;
	pthread_mutex_unlock(&r->mutex);
	e = target_report(t, &p->dead, r->skip_lock_delay, p->until_ns, &ended, &error);
	pthread_mutex_lock(&r->mutex);
	p->senders--;
	p->ended |= ended;
	p->is_accepted |= e == ERROR_OK;
	if (e != ERROR_OK) {
		report_fail(p, e, error.message);
		p->is_refused = true;
	}
}

/* Returns NULL if the outbox stays empty for THREAD_IDLE_NS. */
static struct report *outbox_take(struct outbox *o)
{
	const struct timespec until = deadline_after(THREAD_IDLE_NS);
	struct offer *first;
	struct report *p;

	while (o->queued == 0 &&
	       pthread_cond_timedwait(&o->has_offer, &o->reporter->mutex, &until) == 0)
		continue;
	first = o->offers;
	if (first == NULL)
		return NULL;
	DL_DELETE(o->offers, first);
	o->queued--;
	p = first->report;
	free(first);
	return p;
}

static void *outbox_run(void *outbox)
{
	struct outbox *o = outbox;
	struct reporter *r = o->reporter;
	struct target t = {.cli = r->cli, .route = &o->route};
	struct report *p;

	pthread_mutex_lock(&r->mutex);
	while ((p = outbox_take(o)) != NULL) {
		if (!p->is_accepted)
			deliver(o, &t, p);
		report_release(r, p);
	}
	o->threads--;
	pthread_mutex_unlock(&r->mutex);
	target_disconnect(&t);
	return NULL;
}

/* ---- the main thread ------------------------------------------------------------------------ */

static void outbox_offer(struct outbox *o, struct report *p)
{
	const struct cell_entry *e = &o->route.entry;
	struct offer *offer;

	if (!o->is_configured || (e->has_id && memcmp(e->id, p->dead.cell_id, sizeof(e->id)) != 0))
		return;
	if (o->threads == 0)
		outbox_add_thread(o);
	if (o->threads == 0 || o->queued == QUEUED_MAX) {
		report_fail(p, ERROR_RESOURCE_EXHAUSTED,
			    o->threads == 0 ? "cannot start a thread" : "too many pending reports");
		return;
	}
	offer = mem_zalloc(sizeof(*offer));
	offer->report = p;
	p->references++;
	DL_APPEND(o->offers, offer);
	o->queued++;
	pthread_cond_signal(&o->has_offer);
}

static void outbox_configure(void *reporter, const struct cell_route *route)
{
	struct reporter *r = reporter;
	struct outbox *o = r->outboxes;

	while (o != NULL && !targets_equal(&o->route, route))
		o = o->next;
	if (o == NULL) {
		o = mem_zalloc(sizeof(*o));
		o->reporter = r;
		o->route = cell_route_copy(route);
		clock_condition_init(&o->has_offer);
		DL_PREPEND(r->outboxes, o);
	}
	o->is_configured = true;
}

/* A reaper may run for months, during which cells are added or moved. */
static void outboxes_update(struct reporter *r)
{
	for (struct outbox *o = r->outboxes, *next; o != NULL; o = next) {
		next = o->next;
		o->is_configured = false;
		if (o->threads > 0)
			continue;
		DL_DELETE(r->outboxes, o);
		pthread_cond_destroy(&o->has_offer);
		cell_route_release(&o->route);
		free(o);
	}
	targets_list(r->cli, outbox_configure, r);
	r->reread_ns = clock_now_ns() + TABLE_REREAD_NS;
}

struct reporter *reporter_new(const struct cli *c, bool skip_lock_delay, enum report_output output)
{
	struct reporter *r = mem_alloc(sizeof(*r));

	*r = (struct reporter){.cli = c, .skip_lock_delay = skip_lock_delay, .output = output};
	pthread_mutex_init(&r->mutex, NULL);
	clock_condition_init(&r->is_idle);
	return r;
}

void reporter_add(struct reporter *r, const struct dead_session *dead)
{
	const int64_t wait_ms = time_earlier(cell_options(r->cli).connect_ms, REPORT_MAX_MS);
	const int64_t now_ns = clock_now_ns();
	struct report *p = mem_alloc(sizeof(*p));

	*p = (struct report){.dead = *dead,
			     .proved_ns = now_ns,
			     .until_ns = now_ns + wait_ms * NS_PER_MS,
			     .references = 1,
			     .error = ERROR_WRONG_CELL};
	pthread_mutex_lock(&r->mutex);
	if (now_ns >= r->reread_ns)
		outboxes_update(r);
	r->pending++;
	for (struct outbox *o = r->outboxes; o != NULL; o = o->next)
		outbox_offer(o, p);
	report_release(r, p);
	pthread_mutex_unlock(&r->mutex);
}

bool reporter_wait(struct reporter *r, int64_t wait_ns)
{
	const struct timespec until = deadline_after(wait_ns);
	bool is_idle;

	pthread_mutex_lock(&r->mutex);
	while (r->pending > 0 && pthread_cond_timedwait(&r->is_idle, &r->mutex, &until) == 0)
		continue;
	is_idle = r->pending == 0;
	pthread_mutex_unlock(&r->mutex);
	return is_idle;
}

int reporter_finish(struct reporter *r, const struct signals *signals)
{
	if (signals != NULL)
		(void)signals_drain(signals);
	while (!reporter_wait(r, SIGNAL_CHECK_NS)) {
		if (signals != NULL && signals_drain(signals)) {
			say("interrupted; the sessions that were not reported will expire");
			return error_exit_code(ERROR_UNAVAILABLE);
		}
	}
	return r->status;
}
