/* The verbs of `chubby queue` that list, retry and remove jobs, and set the retries. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "locks.h"

static json_t *json_of_path(const char *path)
{
	return json_of_bytes(bytes_of_text(path));
}

/* ---- listing -------------------------------------------------------------------------------- */

struct listing {
	struct chubby_queue *queue;
	bool is_dead;
	json_t *jobs; /* NULL: they are printed */
	enum chubby_code code;
	struct chubby_error error;
};

static void job_show(void *listing, uint64_t number, const char *path, const struct chubby_stat *s)
{
	const bool is_taken = s->lock_mode != CHUBBY_FREE;
	struct listing *l = listing;
	uint64_t tries = 0;
	char added[32];

	/* A long queue mostly has jobs that were never locked, and those cost no further call. */
	if (l->code == CHUBBY_OK && !l->is_dead && s->lock_generation != 0)
		l->code = chubby_queue_get_tries(l->queue, path, &tries, &l->error);
	if (l->code != CHUBBY_OK)
		return;
	if (l->jobs != NULL) {
		json_t *j = json_pack("{s:I, s:o, s:b, s:I, s:I}", "job", (json_int_t)number,
				      "path", json_of_path(path), "taken", is_taken, "size_bytes",
				      (json_int_t)s->size_bytes, "created_unix_ms",
				      (json_int_t)s->created_unix_ms);

		if (!l->is_dead)
			json_object_set_new(j, "tries", json_integer((json_int_t)tries));
		json_array_append_new(l->jobs, j);
		return;
	}
	time_format(s->created_unix_ms, added, sizeof(added));
	printf("%-7s %s %6" PRIu32 " ",
	       l->is_dead ? "dead"
	       : is_taken ? "taken"
			  : "waiting",
	       added, s->size_bytes);
	if (tries > (is_taken ? 1 : 0))
		printf("tries=%" PRIu64 " ", tries);
	print_bytes(bytes_of_text(path));
	putchar('\n');
}

static int list(const struct cli *c, struct chubby_queue *queue, bool is_dead)
{
	struct listing l = {.queue = queue,
			    .is_dead = is_dead,
			    .jobs = c->json ? json_array() : NULL};
	struct chubby_error e;
	enum chubby_code code = is_dead ? chubby_queue_list_dead(queue, job_show, &l, &e)
					: chubby_queue_list(queue, job_show, &l, &e);

	if (code != CHUBBY_OK || l.code != CHUBBY_OK) {
		json_decref(l.jobs);
		if (code == CHUBBY_NOT_FOUND) {
			say("%s (`chubby queue put` makes a queue)", e.message);
			return error_exit_code(ERROR_NOT_FOUND);
		}
		return failure(code != CHUBBY_OK ? &e : &l.error);
	}
	if (c->json)
		return print_json(json_pack("{s:o, s:o}", "path", json_of_path(c->arguments[1]),
					    "jobs", l.jobs));
	return fflush(stdout) != 0 || ferror(stdout) != 0 ? output_failed() : 0;
}

int queue_list(const struct cli *c, const struct queue_options *o, struct chubby_queue *queue)
{
	return list(c, queue, false);
}

int queue_list_dead(const struct cli *c, const struct queue_options *o, struct chubby_queue *queue)
{
	return list(c, queue, true);
}

/* ---- retrying and removing ------------------------------------------------------------------ */

bool job_number_parse(const char *text, uint64_t *ret_number)
{
	const char *slash = strrchr(text, '/'), *name = slash != NULL ? slash + 1 : text;
	const bool is_named = strncmp(name, "job-", strlen("job-")) == 0;

	if (number_parse(is_named ? name + strlen("job-") : text, ret_number))
		return true;
	say("queue: \"%.100s\": expected the number or the path of a job (chubby help queue)",
	    text);
	return false;
}

struct numbers {
	uint64_t *all; /* owned */
	size_t count, room;
};

static void number_add(void *numbers, uint64_t number, const char *path,
		       const struct chubby_stat *stat)
{
	struct numbers *n = numbers;

	GROW(n->all, n->count, n->room);
	n->all[n->count++] = number;
}

static enum chubby_code job_remove(const struct cli *c, struct chubby_queue *queue, uint64_t number,
				   struct chubby_error *ret_error)
{
	const int64_t wait_ms = c->settings.timeout_ms;
	enum chubby_code code = chubby_queue_remove(queue, number, 0, ret_error);

	if (code != CHUBBY_DEADLINE_EXCEEDED || wait_ms == 0)
		return code;
	say("%s: waiting for the end of its try (`chubby revoke` of the job stops that worker)",
	    ret_error->message);
	return chubby_queue_remove(queue, number, wait_ms, ret_error);
}

/* Goes on after a job that is not found, or that a worker keeps. */
static int jobs_change(const struct cli *c, const struct queue_options *o,
		       struct chubby_queue *queue, const struct numbers *n, bool retries)
{
	json_t *jobs = json_array(), *result;
	struct chubby_error e;
	int status = 0;

	for (size_t i = 0; i < n->count; i++) {
		uint64_t number = n->all[i];
		enum chubby_code code = retries ? chubby_queue_retry(queue, number, &number, &e)
						: job_remove(c, queue, number, &e);

		if (code == CHUBBY_OK)
			json_array_append_new(jobs, json_integer((json_int_t)number));
		else if (code != CHUBBY_NOT_FOUND || !o->all_dead)
			status = failure(&e);
		if (code != CHUBBY_OK && code != CHUBBY_NOT_FOUND &&
		    code != CHUBBY_DEADLINE_EXCEEDED)
			break;
	}
	result = json_pack("{s:o, s:o}", "path", json_of_path(c->arguments[1]), "jobs", jobs);
	if (c->json)
		return print_json(result) != 0 ? 1 : status;
	json_decref(result);
	return status;
}

static int named_jobs_change(const struct cli *c, const struct queue_options *o,
			     struct chubby_queue *queue, bool retries)
{
	struct numbers n = {0};
	struct chubby_error e;
	int status;

	for (int i = 2; i < c->argument_count; i++) {
		uint64_t number;

		CHECK(job_number_parse(c->arguments[i], &number));
		number_add(&n, number, NULL, NULL);
	}
	if (o->all_dead && chubby_queue_list_dead(queue, number_add, &n, &e) != CHUBBY_OK)
		status = failure(&e);
	else
		status = jobs_change(c, o, queue, &n, retries);
	free(n.all);
	return status;
}

int queue_retry(const struct cli *c, const struct queue_options *o, struct chubby_queue *queue)
{
	return named_jobs_change(c, o, queue, true);
}

int queue_remove(const struct cli *c, const struct queue_options *o, struct chubby_queue *queue)
{
	return named_jobs_change(c, o, queue, false);
}

/* ---- the settings --------------------------------------------------------------------------- */

static int retries_show(const struct cli *c, uint32_t max_tries, int64_t pause_ms)
{
	const bool is_default = pause_ms == CHUBBY_QUEUE_PAUSE_DEFAULT;
	char pause[MOMENT_TEXT_BYTES] = "default";

	if (c->json)
		return print_json(json_pack("{s:o, s:I, s:o}", "path",
					    json_of_path(c->arguments[1]), "max_tries",
					    (json_int_t)max_tries, "pause_ms",
					    is_default ? json_null() : json_integer(pause_ms)));
	if (!is_default)
		span_format(pause_ms, pause);
	printf("max-tries %" PRIu32 "%s\npause     %s\n", max_tries,
	       max_tries == 0 ? " (no limit)" : "", pause);
	return 0;
}

int queue_configure(const struct cli *c, const struct queue_options *o, struct chubby_queue *queue)
{
	const bool has_max_tries = o->max_tries != UINT64_MAX;
	struct chubby_error e;
	uint32_t max_tries = 0;
	int64_t pause_ms = 0;

	if ((!has_max_tries || !o->has_pause) &&
	    chubby_queue_get_retries(queue, &max_tries, &pause_ms, &e) != CHUBBY_OK)
		return failure(&e);
	max_tries = has_max_tries ? (uint32_t)o->max_tries : max_tries;
	pause_ms = o->has_pause ? o->pause_ms : pause_ms;
	if ((has_max_tries || o->has_pause) &&
	    chubby_queue_set_retries(queue, max_tries, pause_ms, &e) != CHUBBY_OK)
		return failure_at(&e, c->arguments[1], CHUBBY_CREATE);
	return retries_show(c, max_tries, pause_ms);
}
