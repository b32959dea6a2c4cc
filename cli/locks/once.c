/*
 * chubby lock --once-per: if several machines start the same job, one of them runs it.
 *
 * The lock's node keeps when the last successful run began, by the master's clock: the machines'
 * own clocks differ. Each start notes its own moment before it waits for the lock, and is skipped
 * unless that is a whole period after the beginning of that run. So a start that has waited for an
 * hour, while another one ran the job, knows that this run was also its own. And of the starts that
 * piled up behind a long run, only the first one runs.
 */
#include "locks.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"

/* When the start of the last run was made. Versions up to 0.3.0 read and write only this field. */
#define ASKED_FIELD "last_run_unix_ms"
/* When its command began, after the wait for the lock. */
#define BEGAN_FIELD "began_unix_ms"
/* A start is a near miss if it is early by at most a tenth of the period, and by at most this. */
#define NEAR_MISS_MAX_MS 300000

int once_begin(const struct cli *c, struct once *o)
{
	struct request r = {.kind = MESSAGE_LIST_LOCKS};
	struct chubby_operator *master;
	struct cli patient = *c;
	struct arena arena;
	struct reply reply;
	int status = operator_connect(c, &master);

	if (status != 0)
		return status;
	/* The answer has the master's time, whatever is locked. */
	r.list_locks.path = bytes_of_text(c->arguments[0]);
	r.list_locks.limit = 1;
	patient.settings.timeout_ms = time_later(timeout_ms(c), TIMEOUT_TRY_MS);
	status = operator_ask(&patient, master, &r, &arena, &reply);
	if (status == 0)
		o->asked_unix_ms = reply.list_locks.now_unix_ms;
	o->asked_ns = clock_now_ns();
	arena_release(&arena);
	operator_close(master);
	return status;
}

static int64_t master_unix_ms(const struct once *o)
{
	return o->asked_unix_ms + (clock_now_ns() - o->asked_ns) / NS_PER_MS;
}

/* ---- whether the job is due ----------------------------------------------------------------- */

/* Reads when the last run began; 0: there was none. False if another program wrote the contents. */
static bool record_parse(const struct chubby_contents *contents, int64_t *ret_unix_ms)
{
	json_t *j = json_loadb(contents->data, contents->size_bytes, 0, NULL);
	const int64_t asked = json_integer_value(json_object_get(j, ASKED_FIELD));
	const int64_t began = json_integer_value(json_object_get(j, BEGAN_FIELD));

	json_decref(j);
	if (asked <= 0 && contents->size_bytes > 0)
		return false;
	*ret_unix_ms = began > asked ? began : asked;
	return true;
}

/* Returns 0, or an exit status. That of a wait that goes on in a new session does not count. */
static int record_read(struct holding *h, int64_t until_ns, int64_t *ret_began_unix_ms,
		       uint64_t *ret_generation)
{
	struct chubby_contents contents;
	struct chubby_call *call;
	struct chubby_error e;
	struct chubby_stat s;
	bool is_ours;

	if (chubby_get_start(h->handle, holder_on_done, h, &call, &e) != CHUBBY_OK)
		return holder_failure(h, &e);
	if (!holder_await_until(h, call, until_ns))
		return 128 + h->ended_by;
	if (!chubby_call_is_done(call)) {
		say("%s: no master answered in time", h->path);
		return error_exit_code(ERROR_UNAVAILABLE);
	}
	if (chubby_get_finish(call, &contents, &s, &e) != CHUBBY_OK) {
		/* A node that was removed has no record, and the acquire makes it anew. */
		return e.code == CHUBBY_HANDLE_STALE && !h->held ? 0 : holder_failure(h, &e);
	}
	is_ours = record_parse(&contents, ret_began_unix_ms);
	*ret_generation = s.contents_generation;
	chubby_contents_free(&contents);
	if (is_ours)
		return 0;
	say("%s has contents of its own, where --once-per keeps the time of the last run: take "
	    "another path",
	    h->path);
	return EXIT_USAGE;
}

/* Cron mails what a job prints, so only a person at a terminal is told of an ordinary skip. A near
 * miss suggests that the period equals the schedule, which loses about every second run. */
static void skip_explain(const struct holding *h, const struct once *o, int64_t began_unix_ms)
{
	const int64_t elapsed_ms = o->asked_unix_ms - began_unix_ms;
	const bool is_near_miss = elapsed_ms >= o->period_ms - o->period_ms / 10 &&
				  elapsed_ms >= o->period_ms - NEAR_MISS_MAX_MS;
	char began[MOMENT_TEXT_BYTES], due[MOMENT_TEXT_BYTES];

	if (h->options->quiet || (!is_near_miss && isatty(STDERR_FILENO) == 0))
		return;
	moment_format(began_unix_ms, began);
	moment_format(began_unix_ms + o->period_ms, due);
	say("%s: skipped: a successful run began at %s, so --once-per skips the starts before %s "
	    "(`chubby rm %s` allows a run now)",
	    h->path, began, due, h->path);
	if (is_near_miss)
		say("%s: this start was only %.3f s too early; if every scheduled start should "
		    "run, set --once-per to half the interval between starts",
		    h->path, (double)(o->period_ms - elapsed_ms) / 1000);
}

/* `chubby history` knows a skipped start by this release: a run closes its session instead. */
static void lock_return(struct holding *h)
{
	struct chubby_call *call;

	h->held = false;
	if (chubby_release_start(h->handle, holder_on_done, h, &call, NULL) == CHUBBY_OK)
		(void)holder_await_until(h, call,
					 clock_now_ns() + holder_connect_ms(h) * NS_PER_MS);
}

bool once_is_due(struct holding *h, struct once *o, int64_t until_ns, int *ret_status)
{
	int64_t began_unix_ms = 0;
	uint64_t generation = 0;
	bool is_done;

	*ret_status = record_read(h, until_ns, &began_unix_ms, &generation);
	if (o->first_generation == 0)
		o->first_generation = generation;
	/* A record that was there at the start, and is far in the future, comes from a wrong clock.
	 * It must not block the job. */
	is_done = began_unix_ms != 0 && o->asked_unix_ms - began_unix_ms < o->period_ms &&
		  (generation != o->first_generation ||
		   began_unix_ms - o->asked_unix_ms < o->period_ms);
	if (*ret_status == 0 && !is_done)
		return true;
	if (is_done)
		skip_explain(h, o, began_unix_ms);
	if (h->held)
		lock_return(h);
	return false;
}

/* ---- the run -------------------------------------------------------------------------------- */

/* Notes the run, but only while the lock is held: a successor may have noted a later one. */
static void record_write(struct holding *h, const struct once *o, int64_t began_unix_ms)
{
	json_t *j = json_pack("{s:I, s:I}", ASKED_FIELD, (json_int_t)o->asked_unix_ms, BEGAN_FIELD,
			      (json_int_t)began_unix_ms);
	char *text = json_dumps(j, 0);
	struct chubby_call *call;
	struct chubby_error e;

	CHECK(text != NULL);
	if (chubby_set_sequencer(h->handle, h->sequencer, &e) != CHUBBY_OK ||
	    chubby_set_start(h->handle, text, strlen(text), 0, holder_on_done, h, &call, &e) !=
		    CHUBBY_OK ||
	    (holder_await(h, call) && chubby_set_finish(call, NULL, &e) != CHUBBY_OK))
		say("the command succeeded, but the cell could not note it, so it may run once "
		    "more: %s",
		    e.message);
	free(text);
	json_decref(j);
}

int once_run(struct holding *h, const struct once *o, char *const command[])
{
	const int64_t began_unix_ms = master_unix_ms(o);
	const int status = hold_for_command(h, command, -1);

	if (status != 0 || h->lost)
		return status;
	/* Many programs exit with 0 when they are told to stop, with their work half done. */
	if (signal_asks_to_end(h->asked_to_end)) {
		say("%s: the command was asked to stop, so this run does not count for --once-per",
		    h->path);
		h->ended_by = h->asked_to_end;
		h->outcome = (struct hold_report){.signal = (uint32_t)h->ended_by};
		return 128 + h->ended_by;
	}
	record_write(h, o, began_unix_ms);
	return 0;
}
