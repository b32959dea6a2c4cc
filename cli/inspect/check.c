/* chubby check: asks the master whether a sequencer is still valid. */
#include "inspect.h"

#include <inttypes.h>
#include <string.h>

#include "base/clock.h"

#define CHECK_ARENA_BYTES ((size_t)1 << 20)

static int check_show(const struct cli *c, const struct reply *r)
{
	bool valid = r->check_sequencer.valid;
	int status = valid ? 0 : EXIT_INVALID_SEQUENCER;

	if (c->json) {
		(void)print_json(json_pack("{s:b, s:I, s:o, s:s}", "valid", valid, "token",
					   (json_int_t)r->check_sequencer.fencing_token, "path",
					   json_of_bytes(r->check_sequencer.path), "mode",
					   mode_name(r->check_sequencer.mode)));
		return status;
	}
	printf("%s: ", valid ? "valid" : "invalid");
	print_bytes(r->check_sequencer.path);
	printf(" %s, fencing token %" PRIu64 "%s\n", mode_name(r->check_sequencer.mode),
	       r->check_sequencer.fencing_token,
	       valid ? "" : ": the lock has since been released, lost or taken over");
	return status;
}

static int check_main(const struct cli *c)
{
	struct request r = {.kind = MESSAGE_CHECK_SEQUENCER};
	struct reply reply = {0};
	struct chubby_operator *o;
	struct chubby_error e;
	struct arena arena;
	int status = operator_connect(c, &o);

	if (status != 0)
		return status;
	if (strlen(c->arguments[0]) > WIRE_SEQUENCER_MAX_BYTES) {
		operator_close(o);
		say("the argument is too long to be a sequencer");
		return EXIT_INVALID_SEQUENCER;
	}
	r.check_sequencer.sequencer = bytes_of_text(c->arguments[0]);
	arena_init(&arena, CHECK_ARENA_BYTES);
	if (operator_call(o, &r, false, timeout_ms(c) * NS_PER_MS, &arena, &reply, &e) == ERROR_OK)
		status = check_show(c, &reply);
	else
		status = failure(&e);
	/* Our argument is no sequencer. But a wrong --cell says nothing about it. */
	if (status == EXIT_USAGE && e.code != CHUBBY_WRONG_CELL)
		status = EXIT_INVALID_SEQUENCER;
	arena_release(&arena);
	operator_close(o);
	return status;
}

const struct command command_check = {
	.name = "check",
	.group = "Locks",
	.synopsis = "SEQUENCER",
	.summary = "check whether a sequencer is still valid",
	.details = "A sequencer identifies one acquisition of a lock ($CHUBBY_SEQUENCER).\n"
		   "The exit status is 0 if that lock is still held, and 3 otherwise.\n",
	.least = 1,
	.most = 1,
	.completes = {ARGUMENT_SEQUENCER},
	.run = check_main,
};
