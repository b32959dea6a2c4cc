/*
 * chubby queue work: a long-running worker that processes several jobs at once.
 *
 * Each job has a thread, called a runner, which takes the job, waits for the supervisor of its
 * command, and records the outcome in the cell. Only one runner waits for a job at a time. The main
 * thread starts runners, and acts on signals, time limits and lost locks. All runners share one
 * session, which the main thread replaces after it has expired and its runners have ended.
 */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "locks.h"
#include "support/session_file.h"

/* Each failed job adds this to the backoff. A few invalid jobs look like a broken worker, so the
 * backoff doubles only after a long run of them. */
#define BACKOFF_STEP_MS 100
#define BACKOFF_DOUBLES_FROM_MS 1500
/* A job that has failed before is probably at fault, so it raises the backoff only so far. */
#define BACKOFF_RETRIED_MS 400
#define RETRY_NS NS_PER_S
/* Wrappers and service managers may deliver one request to stop as several signals. */
#define SAME_REQUEST_NS NS_PER_S

enum phase { UNUSED, TAKING, RUNNING, RECORDING, ENDED };

struct runner {
	struct pool *pool;
	pthread_t thread;
	enum phase phase;
	struct chubby_queue *queue; /* owned */
	struct chubby_job *job;     /* owned; the main thread uses it in RUNNING and RECORDING */
	pid_t supervisor;           /* 0: there is none to signal */
	bool is_stopped;            /* its wait was cancelled, or its command was told to stop */
	bool has_started;           /* the job's command was started */
	uint64_t finished_before;   /* the pool's `finished` when the runner started */
};

struct pool {
	const struct cli *cli;
	const struct holder_options *holder;
	const struct work_options *options;
	const char *path;
	struct chubby *cell; /* owned */
	struct signals signals;
	int news, timer;           /* an eventfd and a timerfd, which wake the main thread */
	atomic_bool was_connected; /* so the settings are right, and outages are worth a wait */
	atomic_bool was_signalled;

	pthread_mutex_t mutex; /* guards the rest, with the runners */
	struct runner runners[WORK_JOBS_MAX];
	int64_t backoff_ms;  /* 0: the last job succeeded */
	int64_t take_at_ns;  /* no runner starts before this */
	int64_t drain_ns;    /* when the worker stopped taking jobs; 0: it has not */
	int64_t stop_at_ns;  /* when the remaining commands are stopped */
	int64_t leave_at_ns; /* when the worker stops waiting for the cell */
	uint64_t finished;   /* counts the jobs that runners have let go */
	bool found_none;     /* --try: no job was available after the last of those */
	enum chubby_code last_error;
	int status;
};

static void wake(struct pool *p)
{
	(void)eventfd_write(p->news, 1);
}

/* ---- decisions, which are made under the mutex ---------------------------------------------- */

static size_t runners_in(const struct pool *p, enum phase phase)
{
	size_t count = 0;

	for (size_t i = 0; i < p->options->jobs; i++)
		count += p->runners[i].phase == phase;
	return count;
}

static void taking_cancel(struct pool *p)
{
	for (struct runner *r = p->runners; r < p->runners + p->options->jobs; r++) {
		if (r->phase == TAKING) {
			r->is_stopped = true;
			chubby_queue_cancel(r->queue);
		}
	}
}

static void drain_begin(struct pool *p, int status)
{
	const size_t running = runners_in(p, RUNNING);

	if (p->drain_ns != 0)
		return;
	p->status = status;
	p->drain_ns = clock_now_ns();
	p->stop_at_ns = p->drain_ns + p->options->drain_ms * NS_PER_MS;
	taking_cancel(p);
	if (running > 0)
		say("%s: shutting down; waiting up to %gs for %zu running job%s", p->path,
		    (double)p->options->drain_ms / 1000, running, running > 1 ? "s" : "");
}

static void backoff_raise(struct pool *p, bool is_first_attempt)
{
	if (is_first_attempt || p->backoff_ms < BACKOFF_RETRIED_MS)
		p->backoff_ms += p->backoff_ms < BACKOFF_DOUBLES_FROM_MS ? BACKOFF_STEP_MS
									 : p->backoff_ms;
	if (p->backoff_ms > p->options->max_backoff_ms)
		p->backoff_ms = p->options->max_backoff_ms;
	if (p->backoff_ms == 0)
		return;
	p->take_at_ns = clock_now_ns() + p->backoff_ms * NS_PER_MS;
	/* A runner that already waits would take the failed job again at once. */
	taking_cancel(p);
	if (p->backoff_ms > BACKOFF_RETRIED_MS && p->drain_ns == 0)
		say("%s: jobs keep failing on this worker; backing off for %gs", p->path,
		    (double)p->backoff_ms / 1000);
}

/* Tells whether an error will last until somebody corrects the settings or the queue. */
static bool is_permanent(enum chubby_code code)
{
	return code == CHUBBY_INVALID_ARGUMENT || code == CHUBBY_INVALID_PATH ||
	       code == CHUBBY_WRONG_CELL || code == CHUBBY_NOT_DIRECTORY ||
	       code == CHUBBY_IS_DIRECTORY || code == CHUBBY_PERMISSION_DENIED ||
	       code == CHUBBY_UNAUTHENTICATED || code == CHUBBY_UNIMPLEMENTED;
}

static void error_note(struct pool *p, struct chubby_error *e)
{
	/* Without a connection, the error concerns a settings file, which may be half written. A
	 * queue that is removed during a wait is created again, but a missing parent is not. */
	if (!atomic_load(&p->was_connected) || (p->cell != NULL && is_permanent(e->code)) ||
	    (e->code == CHUBBY_NOT_FOUND && p->last_error == CHUBBY_NOT_FOUND)) {
		drain_begin(p, failure_at(e, p->path, CHUBBY_CREATE));
		return;
	}
	if (e->code != p->last_error)
		say("%s; retrying", e->message);
	p->last_error = e->code;
	p->take_at_ns = clock_now_ns() + RETRY_NS;
}

/* ---- a runner ------------------------------------------------------------------------------- */

static bool job_take(struct runner *r)
{
	struct pool *p = r->pool;
	const struct chubby_acquire_options o = {.wait_ms = p->holder->try_only ? -1 : 0,
						 .lock_delay_ms = p->holder->lock_delay_ms};
	struct chubby_error e;
	const enum chubby_code code = chubby_queue_take(r->queue, &o, &r->job, &e);

	if (chubby_session_id(p->cell) != 0)
		atomic_store(&p->was_connected, true);
	pthread_mutex_lock(&p->mutex);
	if (code == CHUBBY_OK) {
		r->phase = RUNNING;
		p->last_error = CHUBBY_OK;
		/* Until a job succeeds, a failing worker does not fill all its runners at once. */
		if (p->backoff_ms > BACKOFF_RETRIED_MS)
			p->take_at_ns = clock_now_ns() + p->backoff_ms * NS_PER_MS;
	} else if (code == CHUBBY_BUSY && p->holder->try_only) {
		p->found_none = p->finished == r->finished_before;
	} else if (!r->is_stopped) {
		error_note(p, &e);
	}
	pthread_mutex_unlock(&p->mutex);
	wake(p);
	return code == CHUBBY_OK;
}

/* Starts the supervisor under the mutex, so that no request to stop is missed. Returns 0, or the
 * outcome of a job that does not start. */
static int command_start(struct runner *r, int input)
{
	struct pool *p = r->pool;
	struct chubby_handle *lock = chubby_job_handle(r->job);
	char *within = operator_within(p->cell), number[40], attempt[40];
	const struct supervised what = {
		.command = &p->cli->arguments[2],
		.variables = (char *const[]){number, attempt, NULL},
		.environment = {.path = chubby_path(lock),
				.sequencer = chubby_sequencer(lock),
				.fence_name = chubby_fence_name(lock),
				.within = within,
				.fencing_token = chubby_token(lock),
				.input = input},
		.kill_after_ms = p->holder->kill_after_ms,
		.pipe_ignored = p->cli->pipe_ignored,
		.is_job = true,
	};
	int outcome = 0;
	pid_t pid;

	snprintf(number, sizeof(number), "CHUBBY_JOB=%" PRIu64, chubby_job_number(r->job));
	snprintf(attempt, sizeof(attempt), "CHUBBY_TRY=%" PRIu64, chubby_job_tries(r->job));
	pthread_mutex_lock(&p->mutex);
	if (r->is_stopped || what.environment.sequencer == NULL ||
	    what.environment.fence_name == NULL || !chubby_is_held(lock))
		outcome = JOB_INTERRUPTED;
	else if (supervisor_start(&what, &pid))
		r->supervisor = pid;
	else
		outcome = JOB_NOT_STARTED;
	pthread_mutex_unlock(&p->mutex);
	free(within);
	return outcome;
}

static int command_await(struct runner *r)
{
	const pid_t pid = r->supervisor;
	siginfo_t ended;

	/* The process ID is not reused until the process is collected. */
	while (waitid(P_PID, (id_t)pid, &ended, WEXITED | WNOWAIT) != 0 && errno == EINTR)
		continue;
	pthread_mutex_lock(&r->pool->mutex);
	r->supervisor = 0;
	pthread_mutex_unlock(&r->pool->mutex);
	return supervisor_collect(pid, chubby_path(chubby_job_handle(r->job)));
}

static void on_lost(void *pool, struct chubby_handle *handle, const struct chubby_event *event)
{
	(void)handle;
	(void)event;
	wake(pool);
}

/* Returns an enum job_outcome, or the exit status for a command that cannot be executed. */
static int job_run(struct runner *r)
{
	const int input = job_input_open(r->job);
	struct chubby_call *watch = NULL;
	struct chubby_error e;
	int outcome;

	if (input < 0)
		return JOB_NOT_STARTED;
	if (chubby_watch_start(chubby_job_handle(r->job), CHUBBY_WATCH_LOST, on_lost, r->pool, NULL,
			       NULL, &watch, &e) != CHUBBY_OK)
		say("%s", e.message);
	outcome = command_start(r, input);
	r->has_started = outcome == 0;
	if (r->has_started)
		outcome = command_await(r);
	if (outcome == JOB_TERMINATED) {
		(void)poll(NULL, 0, JOB_SIGNAL_SPREAD_MS);
		if (atomic_load(&r->pool->was_signalled))
			outcome = JOB_INTERRUPTED;
	}
	if ((outcome == JOB_EXITED_126 || outcome == JOB_EXITED_127) && !job_input_was_read(input))
		outcome = outcome == JOB_EXITED_126 ? EXIT_NOT_EXECUTABLE : EXIT_NOT_FOUND;
	chubby_call_discard(watch);
	close(input);
	return outcome;
}

static void outcome_record(struct runner *r, int outcome)
{
	const bool cannot_run = outcome == EXIT_NOT_FOUND || outcome == EXIT_NOT_EXECUTABLE;
	struct pool *p = r->pool;
	struct chubby_error e;

	pthread_mutex_lock(&p->mutex);
	r->phase = RECORDING;
	if (outcome == JOB_SUCCEEDED)
		p->backoff_ms = p->take_at_ns = 0;
	else if (cannot_run)
		drain_begin(p, outcome);
	else if (outcome != JOB_INTERRUPTED)
		backoff_raise(p, chubby_job_tries(r->job) == 1);
	pthread_mutex_unlock(&p->mutex);
	wake(p);
	if (cannot_run || outcome == JOB_INTERRUPTED || outcome == JOB_NOT_STARTED)
		job_give_back(r->job, outcome == JOB_INTERRUPTED && r->has_started);
	else if (outcome != JOB_SUCCEEDED)
		job_fail(r->job);
	else if (chubby_job_consume(r->job, &e) != CHUBBY_OK)
		say("the job was done, but it may still be in the queue: %s", e.message);
}

static void *runner_run(void *runner)
{
	struct runner *r = runner;
	struct pool *p = r->pool;

	if (job_take(r))
		outcome_record(r, job_run(r));
	pthread_mutex_lock(&p->mutex);
	r->phase = ENDED;
	pthread_mutex_unlock(&p->mutex);
	wake(p);
	return NULL;
}

/* ---- the main thread, which holds the mutex except while it waits --------------------------- */

static void on_session(void *pool, enum chubby_session_event event, enum chubby_code reason)
{
	struct pool *p = pool;

	(void)reason;
	if (event == CHUBBY_SESSION_SAFE)
		atomic_store(&p->was_connected, true);
	wake(p);
}

static enum chubby_code session_renew(struct pool *p, struct chubby_error *ret_error)
{
	struct chubby_options session = cell_options(p->cli);
	char shown[160];

	chubby_disconnect(p->cell);
	p->cell = NULL;
	command_describe(p->cli, p->holder, &p->cli->arguments[2], shown, sizeof(shown));
	session.command = shown;
	session.lease_ms = p->holder->lease_ms;
	session.call_ms = 0;
	session.on_session = on_session;
	session.context = p;
	session_files_set_mode(SESSION_FILES_INHERITED);
	return chubby_connect_start(&session, &p->cell, ret_error);
}

static bool needs_session(const struct pool *p)
{
	return p->cell == NULL || chubby_session_is_expired(p->cell);
}

static bool is_idle(const struct pool *p)
{
	return runners_in(p, UNUSED) == p->options->jobs;
}

static bool wants_job(const struct pool *p)
{
	return p->drain_ns == 0 && !p->found_none && runners_in(p, TAKING) == 0 &&
	       (needs_session(p) ? is_idle(p) : runners_in(p, UNUSED) > 0);
}

static void runner_start(struct pool *p)
{
	struct runner *r = p->runners;
	struct chubby_error e;
	int error;

	while (r->phase != UNUSED)
		r++;
	*r = (struct runner){.pool = p, .finished_before = p->finished};
	if ((is_idle(p) && needs_session(p) && session_renew(p, &e) != CHUBBY_OK) ||
	    chubby_queue_new(p->cell, p->path, &r->queue, &e) != CHUBBY_OK) {
		error_note(p, &e);
	} else if ((error = pthread_create(&r->thread, NULL, runner_run, r)) != 0) {
		say("no thread can be started: %s; retrying", strerror(error));
		chubby_queue_free(r->queue);
		p->take_at_ns = clock_now_ns() + RETRY_NS;
	} else {
		r->phase = TAKING;
	}
}

static void runner_advance(struct pool *p, struct runner *r, int64_t now_ns)
{
	if (r->phase == ENDED) {
		pthread_join(r->thread, NULL);
		if (r->job != NULL) {
			p->finished++;
			p->found_none = false;
		}
		chubby_job_free(r->job);
		chubby_queue_free(r->queue);
		r->phase = UNUSED;
	} else if (r->phase == RECORDING && now_ns >= p->leave_at_ns) {
		chubby_job_cancel(r->job);
	} else if (r->phase == RUNNING && !r->is_stopped) {
		struct chubby_handle *lock = chubby_job_handle(r->job);
		const bool is_held = chubby_is_held(lock);

		if (!is_held)
			chubby_mark_lost(lock);
		r->is_stopped = !is_held || now_ns >= p->stop_at_ns;
		if (r->is_stopped && r->supervisor != 0) {
			supervisor_stop(r->supervisor);
			say("%s: %s; stopping the command", chubby_path(lock),
			    is_held ? "the worker is shutting down" : "the lock may be lost");
		}
	}
}

static void signals_act(struct pool *p)
{
	struct signalfd_siginfo info;
	int number;

	while ((number = signals_next(&p->signals, &info)) != 0) {
		if (signal_effect(number) == SIGNAL_STOPS)
			signal_act_by_default(number);
		if (!signal_asks_to_end(number))
			continue;
		if (atomic_exchange(&p->was_signalled, true) &&
		    clock_now_ns() >= p->drain_ns + SAME_REQUEST_NS)
			p->stop_at_ns = clock_now_ns();
		drain_begin(p, 0);
	}
}

/* Waits for news, a signal, or the first time limit after `now_ns`. */
static void news_await(struct pool *p, int64_t now_ns)
{
	struct pollfd fds[] = {{.fd = p->news, .events = POLLIN},
			       {.fd = p->timer, .events = POLLIN},
			       {.fd = p->signals.fd, .events = POLLIN}};
	int64_t until_ns = wants_job(p) ? time_later(p->take_at_ns, now_ns) : TIME_NEVER;
	eventfd_t unused;

	if (p->stop_at_ns > now_ns)
		until_ns = time_earlier(until_ns, p->stop_at_ns);
	if (p->leave_at_ns > now_ns)
		until_ns = time_earlier(until_ns, p->leave_at_ns);
	/* The library may report the end of the lease late after the machine was suspended. */
	if (runners_in(p, RUNNING) > 0 && chubby_session_is_safe(p->cell)) {
		const int64_t left_ms = chubby_session_lease_left_ms(p->cell) + 1;

		until_ns = time_earlier(until_ns, now_ns + left_ms * NS_PER_MS);
	}
	pthread_mutex_unlock(&p->mutex);
	clock_timer_set(p->timer, until_ns, clock_now_ns());
	(void)poll(fds, 3, -1);
	(void)eventfd_read(p->news, &unused);
	(void)eventfd_read(p->timer, &unused);
	pthread_mutex_lock(&p->mutex);
}

static void pool_run(struct pool *p)
{
	for (;;) {
		int64_t now_ns;

		signals_act(p);
		now_ns = clock_now_ns();
		for (size_t i = 0; i < p->options->jobs; i++)
			runner_advance(p, &p->runners[i], now_ns);
		if (wants_job(p) && now_ns >= p->take_at_ns)
			runner_start(p);
		if ((p->drain_ns != 0 || p->found_none) && is_idle(p))
			return;
		if (p->drain_ns != 0 && p->leave_at_ns == TIME_NEVER && runners_in(p, RUNNING) == 0)
			p->leave_at_ns = time_later(p->stop_at_ns,
						    now_ns + JOB_RECORD_MS * NS_PER_MS);
		news_await(p, now_ns);
	}
}

/* Disconnecting gives up sooner than a slow failover ends. A job that a cancelled runner had just
 * locked would then stay blocked for the lease and the lock-delay, so this waits for any answer. */
static void master_await(const struct pool *p)
{
	const int64_t now_ns = clock_now_ns();
	const int64_t until_ns = time_earlier(p->leave_at_ns, now_ns + JOB_RECORD_MS * NS_PER_MS);
	struct chubby_call *call;

	if (p->cell == NULL || !chubby_session_is_safe(p->cell) || until_ns <= now_ns ||
	    chubby_open_start(p->cell, p->path, CHUBBY_READ, NULL, 0, NULL, NULL, &call, NULL) !=
		    CHUBBY_OK)
		return;
	(void)chubby_call_wait(call, (until_ns - now_ns) / NS_PER_MS);
	chubby_call_discard(call);
}

int queue_worker_run(const struct cli *c, const struct holder_options *holder,
		     const struct work_options *o)
{
	struct pool *p = mem_zalloc(sizeof(*p));
	int status;

	p->cli = c;
	p->holder = holder;
	p->options = o;
	p->path = c->arguments[1];
	p->stop_at_ns = p->leave_at_ns = TIME_NEVER;
	signals_take(&p->signals, c->pipe_ignored);
	p->news = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	p->timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
	CHECK(p->news >= 0 && p->timer >= 0);
	say_without_waiting();
	pthread_mutex_init(&p->mutex, NULL);
	pthread_mutex_lock(&p->mutex);
	pool_run(p);
	pthread_mutex_unlock(&p->mutex);
	master_await(p);
	chubby_disconnect(p->cell);
	pthread_mutex_destroy(&p->mutex);
	close(p->news);
	close(p->timer);
	close(p->signals.fd);
	status = p->status;
	free(p);
	return status;
}
