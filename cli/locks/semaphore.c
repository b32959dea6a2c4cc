/* chubby semaphore: shows or changes the number of a semaphore's slots. */
#include <inttypes.h>

#include "locks.h"

static int usage_show(const struct cli *c, struct chubby_semaphore *s)
{
	const char *path = c->arguments[0];
	struct chubby_error e;
	uint32_t slots, taken;
	enum chubby_code code = chubby_semaphore_get_usage(s, &slots, &taken, &e);

	if (code == CHUBBY_NOT_FOUND) {
		say("%s (`chubby lock --slots N PATH` makes a semaphore)", e.message);
		return error_exit_code(ERROR_NOT_FOUND);
	}
	if (code != CHUBBY_OK)
		return failure(&e);
	if (c->json)
		return print_json(json_pack("{s:o, s:I, s:I}", "path",
					    json_of_bytes(bytes_of_text(path)), "slots",
					    (json_int_t)slots, "taken", (json_int_t)taken));
	printf("%" PRIu32 " slot%s, %" PRIu32 " taken\n", slots, slots == 1 ? "" : "s", taken);
	return 0;
}

static int semaphore_main(const struct cli *c)
{
	const bool resizes = c->argument_count == 2;
	struct chubby_semaphore *s = NULL;
	struct chubby_error e;
	struct chubby *cell;
	uint64_t slots = 1;
	int status;

	if (resizes && (!number_parse(c->arguments[1], &slots) || slots < 1 ||
			slots > CHUBBY_SEMAPHORE_MAX_SLOTS)) {
		say("semaphore: \"%.40s\": expected a number of slots from 1 to %d",
		    c->arguments[1], CHUBBY_SEMAPHORE_MAX_SLOTS);
		return EXIT_USAGE;
	}
	status = cell_connect(c, &cell);
	if (status != 0)
		return status;
	if (chubby_semaphore_new(cell, c->arguments[0], (uint32_t)slots, &s, &e) != CHUBBY_OK ||
	    (resizes && chubby_semaphore_resize(s, (uint32_t)slots, &e) != CHUBBY_OK))
		status = failure_at(&e, c->arguments[0], CHUBBY_CREATE);
	else
		status = usage_show(c, s);
	chubby_semaphore_free(s);
	chubby_disconnect(cell);
	return status;
}

const struct command command_semaphore = {
	.name = "semaphore",
	.group = "Recipes",
	.synopsis = "PATH [N]",
	.summary = "show or change a semaphore's slot count",
	.details = "Applies to semaphores used with `chubby lock --slots`. N is 1 to 256,\n"
		   "can be changed at any time, and overrides --slots from then on. Reducing\n"
		   "N does not interrupt current holders; new clients wait until fewer than\n"
		   "N remain. Clients of version 0.3 or earlier must specify the current N.\n",
	.least = 1,
	.most = 2,
	.completes = {ARGUMENT_PATH},
	.run = semaphore_main,
};
