/* chubby queue: adds jobs, lists them, and runs a command for one. */
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "child/holder.h"
#include "child/outer_locks.h"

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
	int status = outer_locks_check(h);

	if (status != 0)
		return status;
	if (chubby_queue_new(h->cell, h->path, &w->queue, &e) != CHUBBY_OK)
		return failure(&e);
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
}

static int take(const struct cli *c)
{
	static const struct holder job = {job_obtain, job_use, job_release};
	struct worker w = {.options = holder_options(c)};

	if (c->argument_count > 2 && (!c->separated || c->before_separator != 2)) {
		say("usage: chubby queue take [OPTION…] PATH [-- COMMAND…] (chubby help queue)");
		return EXIT_USAGE;
	}
	return holder_run(c, c->arguments[1], &c->arguments[2], &job, &w);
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
	/* These verbs wait for no lock, so --timeout limits each of their calls. */
	static const struct command quick = {.takes = 0};
	struct chubby_queue *queue = NULL;
	struct cli settings = *c;
	struct chubby_error e;
	struct chubby *cell;
	int status;

	settings.command = &quick;
	status = cell_connect(&settings, NULL, NULL, NULL, &cell);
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

static bool has_lock_options(const struct cli *c)
{
	return c->try_only || c->lock_delay_ms >= 0 || c->kill_after_ms != KILL_AFTER_DEFAULT_MS ||
	       c->conflict_status != error_exit_code(ERROR_BUSY) ||
	       c->parent != PARENT_AS_STARTED || c->wait_for_all || c->full_command || c->quiet;
}

int command_queue(const struct cli *c)
{
	const char *verb = c->arguments[0];
	const bool is_put = strcmp(verb, "put") == 0;

	if (strcmp(verb, "take") == 0)
		return take(c);
	if (!is_put && strcmp(verb, "list") != 0) {
		say("queue: \"%.40s\": want put, take or list (chubby help queue)", verb);
		return EXIT_USAGE;
	}
	if (c->argument_count != (is_put ? 3 : 2) || has_lock_options(c)) {
		say("usage: chubby queue %s, without options about locks (chubby help queue)",
		    is_put ? "put PATH VALUE|-" : "list PATH");
		return EXIT_USAGE;
	}
	return is_put ? put_value(c) : put_or_list(c, NULL);
}
