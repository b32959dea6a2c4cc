/* chubby queue: adds jobs, lists them, and runs a command for one. */
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "locks.h"

static struct {
	struct holder_options holder;
} options = {.holder = HOLDER_DEFAULTS};

static const struct option_row option_rows[] = {
	OPTION_FLAG(options.holder.try_only, "try", "do not wait: status 75 if no job is free"),
	HOLDER_TIME_OPTIONS(options.holder),
	HOLDER_COMMAND_OPTIONS(options.holder),
	{0},
};

/* ---- taking --------------------------------------------------------------------------------- */

struct worker {
	struct chubby_queue *queue; /* owned */
	struct chubby_job *job;     /* owned; NULL: none was taken */
	struct chubby_acquire_options options;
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

static enum chubby_code job_consume(void *job, struct chubby_error *ret_error)
{
	return chubby_job_consume(job, ret_error);
}

static void job_consume_cancel(void *job)
{
	chubby_job_cancel(job);
}

static int job_print(struct holding *h, const struct chubby_job *job, struct bytes contents)
{
	sigset_t taken;
	int status;

	/* A reader that does not read must not keep a signal from ending this process. */
	holding_let_signals_act(h, &taken);
	signal(SIGPIPE, SIG_IGN);
	if (h->cli->json)
		status = print_json(json_pack("{s:o, s:I, s:I, s:o}", "path",
					      json_of_bytes(bytes_of_text(h->path)), "job",
					      (json_int_t)chubby_job_number(job), "token",
					      (json_int_t)chubby_token(h->handle), "contents",
					      json_of_bytes(contents)));
	else if (fwrite(contents.data, 1, contents.size, stdout) != contents.size ||
		 fflush(stdout) != 0)
		status = output_failed();
	else
		status = 0;
	pthread_sigmask(SIG_SETMASK, &taken, NULL);
	return status;
}

static int job_use(struct holding *h, void *worker, char *const command[])
{
	struct chubby_job *job = ((struct worker *)worker)->job;
	const struct blocking consume = {job_consume, job_consume_cancel, job};
	const struct chubby_contents *c = chubby_job_contents(job);
	const struct bytes contents = {c->data, c->size_bytes};
	struct chubby_error e;
	int status;

	run_set_number("CHUBBY_JOB", chubby_job_number(job));
	status = command[0] != NULL ? hold_for_command_fed(h, command, contents)
				    : job_print(h, job, contents);
	/* Many programs end with status 0 when they are told to stop, with their work half done. */
	if (status == 0 && !h->lost && signal_asks_to_end(h->asked_to_end)) {
		say("%s: this worker was asked to stop, so the job goes back to the queue",
		    h->path);
		h->ended_by = h->asked_to_end;
		return 128 + h->ended_by;
	}
	if (status != 0 || h->lost || holder_call(h, &consume, &e) == CHUBBY_OK)
		return status;
	say("the job was done, but it may still be in the queue: %s", e.message);
	return h->ended_by != 0 ? 128 + h->ended_by : error_exit_code((enum error)e.code);
}

static void job_release(void *worker)
{
	struct worker *w = worker;

	chubby_job_free(w->job);
	chubby_queue_free(w->queue);
	w->job = NULL;
	w->queue = NULL;
}

static int take(const struct cli *c)
{
	static const struct holder job = {job_obtain, job_use, job_release};
	struct worker w = {0};

	if (c->argument_count > 2 && (!c->separated || c->before_separator != 2)) {
		say("usage: chubby queue take [OPTION…] PATH [-- COMMAND…] (chubby help queue)");
		return EXIT_USAGE;
	}
	return holder_run(c, &options.holder, c->arguments[1], &c->arguments[2], &job, &w);
}

/* ---- putting and listing -------------------------------------------------------------------- */

static int put(const struct cli *c, struct chubby_queue *queue, struct bytes job)
{
	struct chubby_error e;
	uint64_t number;

	if (chubby_queue_put(queue, job.data, job.size, &number, &e) != CHUBBY_OK)
		return failure_at(&e, c->arguments[1], CHUBBY_CREATE);
	if (!c->json)
		return 0;
	return print_json(json_pack("{s:o, s:I}", "path",
				    json_of_bytes(bytes_of_text(c->arguments[1])), "job",
				    (json_int_t)number));
}

/* Prints a job, or adds it to the JSON array if there is one. */
static void job_show(void *array, uint64_t number, const char *path, const struct chubby_stat *s)
{
	const bool is_taken = s->lock_mode != CHUBBY_FREE;
	char added[32];

	if (array != NULL) {
		json_array_append_new(array,
				      json_pack("{s:I, s:o, s:b, s:I, s:I}", "job",
						(json_int_t)number, "path",
						json_of_bytes(bytes_of_text(path)), "taken",
						is_taken, "size_bytes", (json_int_t)s->size_bytes,
						"created_unix_ms", (json_int_t)s->created_unix_ms));
		return;
	}
	time_format(s->created_unix_ms, added, sizeof(added));
	printf("%-7s %s %6" PRIu32 " ", is_taken ? "taken" : "waiting", added, s->size_bytes);
	print_bytes(bytes_of_text(path));
	putchar('\n');
}

static int list(const struct cli *c, struct chubby_queue *queue)
{
	json_t *jobs = c->json ? json_array() : NULL;
	struct chubby_error e;

	if (chubby_queue_list(queue, job_show, jobs, &e) != CHUBBY_OK) {
		json_decref(jobs);
		return failure(&e);
	}
	if (c->json)
		return print_json(json_pack("{s:o, s:o}", "path",
					    json_of_bytes(bytes_of_text(c->arguments[1])), "jobs",
					    jobs));
	return fflush(stdout) != 0 || ferror(stdout) != 0 ? output_failed() : 0;
}

/* Puts the job, or lists the queue if that is NULL. */
static int put_or_list(const struct cli *c, const struct bytes *job)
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
		status = job != NULL ? put(c, queue, *job) : list(c, queue);
	chubby_queue_free(queue);
	chubby_disconnect(cell);
	return status;
}

static int put_value(const struct cli *c)
{
	struct bytes job = bytes_of_text(c->arguments[2]);
	uint8_t *input = NULL;
	int status = 0;

	if (strcmp(c->arguments[2], "-") == 0) {
		status = input_read(CHUBBY_JOB_MAX_BYTES, &input, &job.size);
		job.data = input;
	}
	if (status == 0)
		status = put_or_list(c, &job);
	free(input);
	return status;
}

static bool has_lock_options(const struct holder_options *o)
{
	return o->try_only || o->lock_delay_ms >= 0 || o->kill_after_ms != KILL_AFTER_DEFAULT_MS ||
	       o->conflict_status != EXIT_BUSY || o->parent != PARENT_AS_STARTED ||
	       o->wait_for_all || o->full_command || o->quiet;
}

static int queue_main(const struct cli *c)
{
	const char *verb = c->arguments[0];
	const bool is_put = strcmp(verb, "put") == 0;

	if (strcmp(verb, "take") == 0)
		return take(c);
	if (!is_put && strcmp(verb, "list") != 0) {
		say("queue: \"%.40s\": want put, take or list (chubby help queue)", verb);
		return EXIT_USAGE;
	}
	if (c->argument_count != (is_put ? 3 : 2) || has_lock_options(&options.holder)) {
		say("usage: chubby queue %s, without options about locks (chubby help queue)",
		    is_put ? "put PATH VALUE|-" : "list PATH");
		return EXIT_USAGE;
	}
	return is_put ? put_value(c) : put_or_list(c, NULL);
}

static const struct word verb_words[] = {
	{.name = "put", .help = "add a job"},
	{.name = "take", .help = "wait for a job, and run a command for it"},
	{.name = "list", .help = "show the jobs"},
	{0},
};

const struct command command_queue = {
	.name = "queue",
	.group = "Recipes",
	.synopsis = "put|take|list PATH …",
	.summary = "jobs that stay until a worker has finished them",
	.details = "  put PATH VALUE|-      add a job, up to 256 KiB; \"-\": standard input\n"
		   "  take PATH -- COMMAND  wait for the oldest free job; run the command\n"
		   "  take PATH             the same, but print the job and remove it\n"
		   "  list PATH             the jobs, oldest first\n"
		   "\n"
		   "The command gets the job on its standard input, and runs under the\n"
		   "job's lock, as with `chubby lock`. If it exits with status 0, the job is\n"
		   "removed. If it fails, or the worker dies or gets a stop signal, the job\n"
		   "goes back to the queue. Status 75: no job came in time. Status 76: the\n"
		   "lock was lost, and another worker may do the job again. Only `take` has\n"
		   "lock options.\n",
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
