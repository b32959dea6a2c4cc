/* chubby barrier: waits until enough participants have arrived. */
#include "locks.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"

static struct {
	struct holder_options holder;
	const char *name; /* NULL: not given */
	bool resume;
} options = {.holder = HOLDER_DEFAULTS};

static const struct option_row option_rows[] = {
	OPTION_TEXT(options.name, "name", "TEXT", "participants with the same name count once"),
	OPTION_FLAG(options.resume, "resume",
		    "continue if this name was counted in the last 10 minutes"),
	HOLDER_LEASE_OPTION(options.holder),
	{0},
};

struct participant {
	struct chubby_barrier *barrier; /* owned */
	int64_t wait_ms;
	uint32_t count;
	bool has_arrived;
	uint64_t opened; /* the latest opening before it first arrived */
};

static enum chubby_code opening_await(void *participant, struct chubby_error *ret_error)
{
	struct participant *p = participant;

	return chubby_barrier_wait(p->barrier, p->wait_ms, ret_error);
}

static void opening_cancel(void *participant)
{
	chubby_barrier_cancel(((struct participant *)participant)->barrier);
}

/* Reads the number that each opening raises. */
static enum chubby_code opened_read(struct holding *h, uint32_t count, uint64_t *ret_opened,
				    struct chubby_error *ret_error)
{
	/* The session fails by itself if it finds no master, but not if it loses one. */
	const int64_t until_ns = h->cli->settings.timeout_ms < 0
					 ? TIME_NEVER
					 : clock_now_ns() + 2 * holder_connect_ms(h) * NS_PER_MS;
	char *path = mem_format("%s/opened-%" PRIu32, h->path, count);
	struct chubby_contents file;
	struct chubby_call *call;
	enum chubby_code code = chubby_read_start(h->cell, path, holder_on_done, h, &call,
						  ret_error);

	free(path);
	if (code == CHUBBY_OK && !holder_await_until(h, call, until_ns))
		return CHUBBY_CANCELLED;
	if (code == CHUBBY_OK && !chubby_call_is_done(call)) {
		snprintf(ret_error->message, sizeof(ret_error->message),
			 "%.300s: no master answered in time", h->path);
		return ret_error->code = CHUBBY_UNAVAILABLE;
	}
	if (code == CHUBBY_OK)
		code = chubby_read_finish(call, &file, NULL, ret_error);
	*ret_opened = code == CHUBBY_OK ? strtoull(file.data, NULL, 10) : 0;
	if (code == CHUBBY_OK)
		chubby_contents_free(&file);
	/* The wait itself makes the directory, or says what is wrong with its path. */
	return code == CHUBBY_NOT_FOUND || code == CHUBBY_NOT_DIRECTORY ? CHUBBY_OK : code;
}

/* A participant whose session has expired may arrive again only if no opening can have counted
 * it. Otherwise it would count for two openings. */
static enum chubby_code arrive(struct holding *h, struct participant *p,
			       struct chubby_error *ret_error)
{
	const struct blocking wait = {opening_await, opening_cancel, p};
	uint64_t opened;
	enum chubby_code code = opened_read(h, p->count, &opened, ret_error);

	if (code != CHUBBY_OK)
		return code;
	if (p->has_arrived && opened != p->opened) {
		snprintf(ret_error->message, sizeof(ret_error->message),
			 "%.300s: the barrier has opened while this participant was paused or cut "
			 "off, and may or may not have counted it",
			 h->path);
		return ret_error->code = CHUBBY_SESSION_EXPIRED;
	}
	p->has_arrived = true;
	p->opened = opened;
	p->wait_ms = h->cli->settings.timeout_ms > 0 ? holder_wait_left_ms(h)
						     : h->cli->settings.timeout_ms;
	return holder_call(h, &wait, ret_error);
}

static int take_part(struct holding *h, void *participant)
{
	struct participant *p = participant;
	const uint32_t count = p->count;
	struct chubby_error e;
	enum chubby_code code = chubby_barrier_new(h->cell, h->path, count, &p->barrier, &e);

	if (code != CHUBBY_OK)
		return failure(&e);
	chubby_barrier_set_resume(p->barrier, options.resume);
	code = chubby_barrier_set_name(p->barrier, options.name, &e);
	if (code == CHUBBY_OK)
		code = arrive(h, p, &e);
	chubby_barrier_free(p->barrier);
	if (h->ended_by != 0)
		return 128 + h->ended_by;
	if (code != CHUBBY_OK && code != CHUBBY_DEADLINE_EXCEEDED)
		return holder_failure(h, &e);
	if (h->cli->json &&
	    print_json(json_pack("{s:o, s:I, s:b}", "path", json_of_bytes(bytes_of_text(h->path)),
				 "count", (json_int_t)count, "opened", code == CHUBBY_OK)) != 0)
		return 1;
	if (code != CHUBBY_OK)
		say("%s", e.message);
	return error_exit_code((enum error)code);
}

static int barrier_main(const struct cli *c)
{
	static char *const no_command[] = {NULL};
	static const struct holder barrier = {.obtain = take_part};
	struct holding h;
	uint64_t count;
	int status;

	if (!number_parse(c->arguments[1], &count) || count < 1 ||
	    count > CHUBBY_BARRIER_MAX_COUNT) {
		say("barrier: \"%.40s\": expected a number of participants from 1 to %d",
		    c->arguments[1], CHUBBY_BARRIER_MAX_COUNT);
		return EXIT_USAGE;
	}
	/* An empty name is most likely an empty variable, and would not count once. */
	if (options.name != NULL &&
	    (options.name[0] == '\0' || strlen(options.name) > CHUBBY_OWNER_MAX_BYTES)) {
		say("--name needs a text of 1 to %d bytes", CHUBBY_OWNER_MAX_BYTES);
		return EXIT_USAGE;
	}
	if (options.resume && options.name == NULL) {
		say("--resume requires --name");
		return EXIT_USAGE;
	}
	/* The cell counts a participant as long as its session lives there. So the session must not
	 * be given up here, and followed by a second one. */
	options.holder.grace_ms = DURATION_MAX_MS;
	status = holder_begin(&h, c, &options.holder, c->arguments[0], no_command, true);
	if (status == 0)
		status = holder_obtain(&h, &barrier,
				       &(struct participant){.count = (uint32_t)count});
	return holder_end(&h, status);
}

const struct command command_barrier = {
	.name = "barrier",
	.group = "Recipes",
	.synopsis = "PATH N",
	.summary = "wait until N participants have arrived",
	.details = "When N participants have arrived, they all exit with status 0 and the\n"
		   "barrier resets. All must specify the same N, from 1 to 1000. A\n"
		   "participant stops counting when it is interrupted or its lease expires.\n"
		   "Use --name so that a restarted participant is not counted twice. If an\n"
		   "opening counted it while it was down, it continues, but only until its\n"
		   "earlier lease expires. --resume extends that to 10 minutes after the\n"
		   "opening, so use a new PATH for each run with that option. The\n"
		   "exit status is 75 if --timeout expires.\n",
	.options = option_rows,
	.timeout_help = "maximum wait for others (default: no limit) and the cell (10s)",
	.least = 2,
	.most = 2,
	.completes = {ARGUMENT_PATH},
	.run = barrier_main,
};
