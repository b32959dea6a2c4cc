/* chubby queue: adds jobs, and runs a command for one. queue_manage.c has the other verbs. */
#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "locks.h"

#define DRAIN_DEFAULT_MS 20000
#define MAX_BACKOFF_DEFAULT_MS 10000
#define DAY_MS 86400000

static struct {
	struct holder_options holder;
	struct queue_options queue;
	struct work_options work;
} options = {.holder = HOLDER_DEFAULTS,
	     .queue = {.max_tries = UINT64_MAX},
	     .work = {1, DRAIN_DEFAULT_MS, MAX_BACKOFF_DEFAULT_MS}};

static int pause_take(const char *text)
{
	struct queue_options *o = &options.queue;

	o->has_pause = true;
	o->pause_ms = CHUBBY_QUEUE_PAUSE_DEFAULT;
	if (strcmp(text, "default") == 0 ||
	    (duration_parse(text, &o->pause_ms) && o->pause_ms <= CHUBBY_QUEUE_MAX_PAUSE_MS))
		return 0;
	say("--pause %.40s: expected a time up to 7d, such as 30s, or \"default\"", text);
	return EXIT_USAGE;
}

static const struct option_row option_rows[] = {
	OPTION_FLAG(options.holder.try_only, "try",
		    "do not wait; take exits with 75 if no job is available"),
	HOLDER_TIME_OPTIONS(options.holder),
	HOLDER_COMMAND_OPTIONS(options.holder),
	OPTION_NUMBER(options.work.jobs, "jobs", 1, WORK_JOBS_MAX,
		      "work: run up to N jobs at once, 1 to 256 (default: 1)", .letter = 'j'),
	OPTION_TIME(options.work.drain_ms, "drain-timeout", 0, DAY_MS,
		    "work: time to finish jobs after SIGTERM (default: 20s)",
		    .want = "a time up to 24h"),
	OPTION_TIME(options.work.max_backoff_ms, "max-backoff", 0, DAY_MS,
		    "work: longest wait after repeated failures (default: 10s)",
		    .want = "a time up to 24h"),
	OPTION_NUMBER(options.queue.max_tries, "max-tries", 0, UINT32_MAX,
		      "configure: dead-letter a job after N attempts; 0: never"),
	OPTION(TYPE_OTHER, "pause", "TIME", .take = pause_take,
	       .help = "configure: delay before a failed job is retried, or \"default\""),
	OPTION_FLAG(options.queue.all_dead, "all-dead",
		    "retry, remove: select all dead-letter jobs"),
	{0},
};

/* ---- taking --------------------------------------------------------------------------------- */

struct worker {
	struct chubby_queue *queue; /* owned */
	struct chubby_job *job;     /* owned; NULL: none was taken */
	struct chubby_acquire_options options;
	bool is_settled;  /* the job has succeeded or failed; any other job is given back */
	bool was_handled; /* a command has received the job */
	sem_t recorded;   /* the call that tells the cell of the outcome has returned */
};

static enum chubby_code job_await(void *worker, struct chubby_error *ret_error)
{
	struct worker *w = worker;

	return chubby_queue_take(w->queue, &w->options, &w->job, ret_error);
}

static void job_await_cancel(void *worker)
{
	chubby_queue_cancel(((struct worker *)worker)->queue);
}

static int job_obtain(struct holding *h, void *worker)
{
	const struct blocking wait = {job_await, job_await_cancel, worker};
	struct worker *w = worker;
	struct chubby_error e;
	int status = outer_locks_check(h, false);

	if (status != 0)
		return status;
	if (chubby_queue_new(h->cell, h->path, &w->queue, &e) != CHUBBY_OK)
		return failure(&e);
	w->options = holder_acquire_options(h);
	status = holder_wait_for(h, &wait);
	if (h->held)
		h->handle = chubby_job_handle(w->job);
	return status;
}

static enum chubby_code job_consume(void *worker, struct chubby_error *ret_error)
{
	struct worker *w = worker;
	const enum chubby_code code = chubby_job_consume(w->job, ret_error);

	sem_post(&w->recorded);
	return code;
}

static void *job_return(void *worker)
{
	struct worker *w = worker;

	job_give_back(w->job, w->was_handled);
	sem_post(&w->recorded);
	return NULL;
}

/* Waits for one of those two calls, and cancels it only after a while: the next worker would take
 * an outcome that was not recorded for a crash. */
static void record_await(void *worker)
{
	struct worker *w = worker;
	struct timespec until;

	clock_gettime(CLOCK_REALTIME, &until);
	until.tv_sec += JOB_RECORD_MS / 1000;
	while (sem_timedwait(&w->recorded, &until) != 0 && errno == EINTR)
		continue;
	chubby_job_cancel(w->job);
}

static volatile sig_atomic_t print_ended_by, unwritable_fd;

/* Makes the present write and all later ones fail. */
static void print_end(int number)
{
	print_ended_by = number;
	(void)dup2(unwritable_fd, STDOUT_FILENO);
}

static void print_end_on_signals(const struct holding *h)
{
	const struct sigaction action = {.sa_handler = print_end};
	struct sigaction before;

	unwritable_fd = h->timer;
	for (int number = 1; number < NSIG; number++) {
		if (signal_asks_to_end(number) && sigaction(number, NULL, &before) == 0 &&
		    before.sa_handler != SIG_IGN)
			sigaction(number, &action, NULL);
	}
}

static int job_print(struct holding *h, const struct chubby_job *job, struct bytes contents)
{
	sigset_t taken;
	int status;

	/* A reader that does not read must not keep a signal from ending this process. */
	print_end_on_signals(h);
	holding_let_signals_act(h, &taken);
	signal(SIGPIPE, SIG_IGN);
	if (h->cli->json) {
		json_t *j = json_pack("{s:o, s:I, s:I, s:I}", "path",
				      json_of_bytes(bytes_of_text(h->path)), "job",
				      (json_int_t)chubby_job_number(job), "token",
				      (json_int_t)chubby_token(h->handle), "tries",
				      (json_int_t)chubby_job_tries(job));

		json_set_exact(j, "contents", contents);
		status = print_json(j);
	} else if (fwrite(contents.data, 1, contents.size, stdout) != contents.size ||
		   fflush(stdout) != 0) {
		status = print_ended_by != 0 ? 1 : output_failed();
	} else {
		status = 0;
	}
	pthread_sigmask(SIG_SETMASK, &taken, NULL);
	h->ended_by = print_ended_by;
	return status;
}

static bool was_interrupted(struct holding *h)
{
	const int64_t wait_ms = status_tells_of_stop(h->command_status) ? JOB_SIGNAL_SPREAD_MS : 0;
	const int64_t until_ns = clock_now_ns() + wait_ms * NS_PER_MS;
	struct signalfd_siginfo info;

	parent_forget(&h->parent);
	while (!signal_asks_to_end(h->asked_to_end)) {
		h->asked_to_end = signals_next(&h->signals, &info);
		if (h->asked_to_end == 0 && clock_now_ns() >= until_ns)
			return false;
		if (h->asked_to_end == 0)
			holding_wait(h, until_ns);
	}
	return true;
}

/* Returns the exit status, and settles a job whose command has failed. */
static int job_run(struct holding *h, struct worker *w, char *const command[])
{
	const int input = job_input_open(w->job);
	bool has_started;
	int status;

	if (input < 0)
		return 1;
	run_set_number("CHUBBY_JOB", chubby_job_number(w->job));
	run_set_number("CHUBBY_TRY", chubby_job_tries(w->job));
	status = hold_for_command(h, command, input);
	has_started = h->command_ended && !h->command.failed &&
		      ((status != EXIT_NOT_FOUND && status != EXIT_NOT_EXECUTABLE) ||
		       job_input_was_read(input));
	close(input);
	w->was_handled = has_started;
	if (h->lost || !has_started)
		return status;
	if (h->timed_out || !was_interrupted(h)) {
		w->is_settled = true;
		if (status != 0)
			job_fail(w->job);
	} else if (status == 0) {
		/* Many programs end with status 0 when they are told to stop, with their work half
		 * done. */
		say("%s: this worker was asked to stop, so the job goes back to the queue",
		    h->path);
		h->ended_by = h->asked_to_end;
		h->outcome = (struct hold_report){.signal = (uint32_t)h->ended_by};
		status = 128 + h->ended_by;
	}
	return status;
}

static int job_use(struct holding *h, void *worker, char *const command[])
{
	struct worker *w = worker;
	const struct blocking consume = {job_consume, record_await, w};
	const struct chubby_contents *c = chubby_job_contents(w->job);
	const struct bytes contents = {c->data, c->size_bytes};
	const int status = command[0] != NULL ? job_run(h, w, command)
					      : job_print(h, w->job, contents);
	struct chubby_error e;

	if (status != 0 || h->lost)
		return status;
	w->is_settled = true;
	if (holder_call(h, &consume, &e) == CHUBBY_OK)
		return 0;
	say("the job was done, but it may still be in the queue: %s", e.message);
	return h->ended_by != 0 ? 128 + h->ended_by : error_exit_code((enum error)e.code);
}

static void job_release(void *worker)
{
	struct worker *w = worker;
	pthread_t thread;

	if (w->job != NULL && !w->is_settled) {
		if (pthread_create(&thread, NULL, job_return, w) == 0) {
			record_await(w);
			pthread_join(thread, NULL);
		} else {
			job_give_back(w->job, w->was_handled);
		}
	}
	chubby_job_free(w->job);
	chubby_queue_free(w->queue);
	w->was_handled = false;
	w->job = NULL;
	w->queue = NULL;
}

static int take(const struct cli *c, bool repeats)
{
	static const struct holder job = {job_obtain, job_use, job_release};
	struct worker w = {0};
	/* A mistyped command is reported before the wait for a job. */
	int status = c->argument_count > 2 ? run_find(c->arguments[2]) : 0;

	if (status != 0)
		return status;
	if (repeats)
		return queue_worker_run(c, &options.holder, &options.work);
	sem_init(&w.recorded, 0, 0);
	status = holder_run(c, &options.holder, c->arguments[1], &c->arguments[2], &job, &w);
	sem_destroy(&w.recorded);
	return status;
}

/* ---- putting -------------------------------------------------------------------------------- */

static struct bytes job_to_put;

static int put(const struct cli *c, const struct queue_options *o, struct chubby_queue *queue)
{
	struct chubby_error e;
	uint64_t number;

	if (chubby_queue_put(queue, job_to_put.data, job_to_put.size, &number, &e) != CHUBBY_OK)
		return failure_at(&e, c->arguments[1], CHUBBY_CREATE);
	if (!c->json)
		return 0;
	return print_json(json_pack("{s:o, s:I}", "path",
				    json_of_bytes(bytes_of_text(c->arguments[1])), "job",
				    (json_int_t)number));
}

static int with_queue(const struct cli *c, queue_work *work)
{
	struct chubby_queue *queue = NULL;
	struct chubby_options o = cell_options(c);
	struct chubby_error e;
	struct chubby *cell;
	int status;

	o.lease_ms = options.holder.lease_ms;
	status = cell_connect_with(&o, &cell);
	if (status != 0)
		return status;
	if (chubby_queue_new(cell, c->arguments[1], &queue, &e) != CHUBBY_OK)
		status = failure(&e);
	else
		status = work(c, &options.queue, queue);
	chubby_queue_free(queue);
	chubby_disconnect(cell);
	return status;
}

static int put_value(const struct cli *c)
{
	uint8_t *input = NULL;
	int status = 0;

	job_to_put = bytes_of_text(c->arguments[2]);
	if (strcmp(c->arguments[2], "-") == 0) {
		status = input_read(CHUBBY_JOB_MAX_BYTES, &input, &job_to_put.size);
		job_to_put.data = input;
	}
	if (status == 0)
		status = with_queue(c, put);
	free(input);
	return status;
}

/* ---- the command ---------------------------------------------------------------------------- */

static const struct verb {
	const char *name, *synopsis;
	queue_work *work; /* NULL: it is `take` or `work` */
	enum { NOTHING, VALUE, JOBS, SETTINGS, COMMAND } behind_path;
} verbs[] = {
	{"put", "PATH VALUE|-", put, VALUE},
	{"take", "[OPTION…] PATH [-- COMMAND…]", NULL, NOTHING},
	{"work", "[OPTION…] PATH -- COMMAND…", NULL, COMMAND},
	{"list", "PATH", queue_list, NOTHING},
	{"remove", "PATH JOB…|--all-dead", queue_remove, JOBS},
	{"configure", "PATH [--max-tries N] [--pause TIME]", queue_configure, SETTINGS},
	{"dead", "PATH", queue_list_dead, NOTHING},
	{"retry", "PATH JOB…|--all-dead", queue_retry, JOBS},
};

static bool has_take_options(const struct holder_options *o)
{
	return o->conflict_status != EXIT_BUSY || o->parent != PARENT_AS_STARTED ||
	       o->wait_for_all || o->quiet;
}

static bool has_lock_options(const struct holder_options *o)
{
	return o->try_only || o->lock_delay_ms >= 0 || o->kill_after_ms != KILL_AFTER_DEFAULT_MS ||
	       o->full_command || has_take_options(o);
}

static bool has_work_options(const struct work_options *o)
{
	return o->jobs != 1 || o->drain_ms != DRAIN_DEFAULT_MS ||
	       o->max_backoff_ms != MAX_BACKOFF_DEFAULT_MS;
}

/* Returns a sentence about an option that belongs to another verb, or NULL. */
static const char *misplaced_option(const struct verb *v)
{
	const struct queue_options *o = &options.queue;

	if (v->behind_path != SETTINGS && (o->has_pause || o->max_tries != UINT64_MAX))
		return "set --max-tries and --pause with `chubby queue configure`, for all workers";
	if (v->behind_path != JOBS && o->all_dead)
		return "only retry and remove have --all-dead";
	if (v->work != NULL && has_lock_options(&options.holder))
		return "only take and work have the options of a lock";
	if (v->behind_path != COMMAND && has_work_options(&options.work))
		return "only work has --jobs, --drain-timeout and --max-backoff";
	if (v->behind_path == COMMAND && has_take_options(&options.holder))
		return "only take has -E, --quiet, --wait-for-all and the options about the parent";
	return NULL;
}

static bool arguments_fit(const struct cli *c, const struct verb *v)
{
	if (v->behind_path == COMMAND && c->argument_count == 2)
		return false;
	if (v->work == NULL)
		return c->argument_count == 2 || (c->separated && c->before_separator == 2);
	if (v->behind_path == JOBS)
		return options.queue.all_dead == (c->argument_count == 2);
	return c->argument_count == (v->behind_path == VALUE ? 3 : 2);
}

static int verb_run(const struct cli *c, const struct verb *v)
{
	const char *misplaced = misplaced_option(v);
	uint64_t number;

	if (misplaced != NULL || !arguments_fit(c, v)) {
		say("usage: chubby queue %s %s%s%s (chubby help queue)", v->name, v->synopsis,
		    misplaced != NULL ? "; " : "", misplaced != NULL ? misplaced : "");
		return EXIT_USAGE;
	}
	for (int i = 2; v->behind_path == JOBS && i < c->argument_count; i++) {
		if (!job_number_parse(c->arguments[i], &number))
			return EXIT_USAGE;
	}
	if (v->work == NULL)
		return take(c, v->behind_path == COMMAND);
	return v->behind_path == VALUE ? put_value(c) : with_queue(c, v->work);
}

static int queue_main(const struct cli *c)
{
	for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++) {
		if (strcmp(c->arguments[0], verbs[i].name) == 0)
			return verb_run(c, &verbs[i]);
	}
	say("queue: \"%.40s\": expected put, take or list; work, remove, configure, dead or retry "
	    "(chubby help queue)",
	    c->arguments[0]);
	return EXIT_USAGE;
}

static const struct word verb_words[] = {
	{.name = "put", .help = "add a job"},
	{.name = "take", .help = "wait for a job, and run a command for it"},
	{.name = "work", .help = "run a command for each job, until stopped"},
	{.name = "list", .help = "show the jobs"},
	{.name = "remove", .help = "remove jobs, also while workers run"},
	{.name = "configure", .help = "show or set the limit of tries, and the pause"},
	{.name = "dead", .help = "show the jobs that have used up their tries"},
	{.name = "retry", .help = "requeue dead-letter jobs"},
	{0},
};

const struct command command_queue = {
	.name = "queue",
	.group = "Recipes",
	.synopsis = "put|take|work|… PATH …",
	.summary = "use a job queue with at-least-once delivery",
	.details = "  put PATH VALUE|-      add a job, up to 256 KiB; \"-\": standard input\n"
		   "  take PATH -- COMMAND  run COMMAND on the next available job\n"
		   "  take PATH             print and remove the next available job\n"
		   "  work PATH -- COMMAND  run COMMAND on each job, until stopped\n"
		   "  list PATH             list jobs, oldest first\n"
		   "  remove PATH JOB…      remove jobs, waiting for running attempts to end\n"
		   "  configure PATH        show or set the queue's --max-tries and --pause\n"
		   "  dead PATH             list dead-letter jobs, which reached --max-tries\n"
		   "  retry PATH JOB…       move dead-letter jobs to the end of the queue\n"
		   "\n"
		   "JOB is a job's number or path. Lock options apply to `take` and `work`.\n"
		   "\n"
		   "`take` waits for a job, locks it as `chubby lock` does, and passes it to\n"
		   "COMMAND on standard input. The job is removed if COMMAND exits with 0.\n"
		   "It returns to the queue if COMMAND fails, or the worker crashes or is\n"
		   "terminated. The exit status is 75 if no job arrives in time, and 76 if\n"
		   "the lock is lost, in which case another worker may run the job again.\n"
		   "\n"
		   "`work` keeps taking jobs, also after an outage. On SIGTERM it finishes\n"
		   "its running jobs and exits with 0, as it does when --try finds no job.\n"
		   "\n"
		   "A failure or a crash uses an attempt, numbered in CHUBBY_TRY; a job that\n"
		   "is interrupted, or whose COMMAND cannot start, does not. By default\n"
		   "attempts are unlimited, and from the third failure retries back off from\n"
		   "1 second to 1 minute. A job in backoff is listed as waiting.\n",
	.options = option_rows,
	.timeout_help = HOLDER_TIMEOUT_HELP,
	.holds_lock = true,
	.grammar = COMMAND_AFTER_DASHES,
	.least = 2,
	.most = -1,
	.verbs = verb_words,
	.completes = {ARGUMENT_FREE, ARGUMENT_PATH},
	.run = queue_main,
};
