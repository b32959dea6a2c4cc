/* chubby barrier: waits until enough participants have arrived. */
#include "locks.h"

static struct {
	struct holder_options holder;
} options = {.holder = HOLDER_DEFAULTS};

static const struct option_row option_rows[] = {
	HOLDER_LEASE_OPTION(options.holder),
	{0},
};

struct participant {
	struct chubby_barrier *barrier; /* owned */
	int64_t wait_ms;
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

static int take_part(struct holding *h, uint32_t count)
{
	struct participant p = {.wait_ms = h->cli->settings.timeout_ms};
	const struct blocking wait = {opening_await, opening_cancel, &p};
	struct chubby_error e;
	enum chubby_code code = chubby_barrier_new(h->cell, h->path, count, &p.barrier, &e);

	if (code != CHUBBY_OK)
		return failure(&e);
	code = holder_call(h, &wait, &e);
	chubby_barrier_free(p.barrier);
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
	struct holding h;
	uint64_t count;
	int status;

	if (!number_parse(c->arguments[1], &count) || count < 1 ||
	    count > CHUBBY_BARRIER_MAX_COUNT) {
		say("barrier: \"%.40s\": want a number of participants from 1 to %d",
		    c->arguments[1], CHUBBY_BARRIER_MAX_COUNT);
		return EXIT_USAGE;
	}
	status = holder_begin(&h, c, &options.holder, c->arguments[0], no_command, true);
	if (status == 0)
		status = take_part(&h, (uint32_t)count);
	return holder_end(&h, status);
}

const struct command command_barrier = {
	.name = "barrier",
	.group = "Recipes",
	.synopsis = "PATH N",
	.summary = "wait until N participants have arrived",
	.details = "Then these N exit with status 0, and the barrier is closed for the next\n"
		   "ones. N is 1 to 1000, and the same for all who wait together. A\n"
		   "participant that was interrupted does not count, nor does a dead one\n"
		   "after its lease. Exit status 75 if too few came within --timeout.\n",
	.options = option_rows,
	.timeout_help = "longest wait for the others (no limit), and for the cell (10s)",
	.least = 2,
	.most = 2,
	.completes = {ARGUMENT_PATH},
	.run = barrier_main,
};
