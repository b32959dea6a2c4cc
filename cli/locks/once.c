/*
 * chubby lock --once-per: if several machines start the same job, one of them runs it.
 *
 * The lock's node keeps when the last run that succeeded was asked for, by the master's clock: the
 * machines' own clocks differ, and may have started this. Each start notes its moment before it
 * waits for the lock. So a start that waited for an hour, while another one ran the job, knows that
 * this run was also its own.
 */
#include "common/cli.h"

#include <stdlib.h>

#include "base/check.h"
#include "child/signals.h"

#define STAMP_NAME "last_run_unix_ms"

int lock_node_flags(const struct cli *c)
{
	return CHUBBY_WRITE | CHUBBY_CREATE | (c->ephemeral ? CHUBBY_EPHEMERAL : 0) |
	       (c->once_per_ms > 0 ? CHUBBY_READ : 0);
}

int once_begin(const struct cli *c, int64_t *ret_asked_unix_ms)
{
	struct request r = {.kind = MESSAGE_LIST_LOCKS};
	struct chubby_operator *o;
	struct arena arena;
	struct reply reply;
	int status;

	if (c->once_per_ms == 0)
		return 0;
	if (c->argument_count < 2 || c->shared || c->ephemeral) {
		say("--once-per wants a command, and neither --shared nor --ephemeral");
		return EXIT_USAGE;
	}
	status = operator_connect(c, &o);
	if (status != 0)
		return status;
	signals_end_init(true);
	/* The answer has the master's time, whatever is locked. */
	r.list_locks.path = bytes_of_text(c->arguments[0]);
	r.list_locks.limit = 1;
	status = operator_ask(c, o, &r, &arena, &reply);
	if (status == 0)
		*ret_asked_unix_ms = reply.list_locks.now_unix_ms;
	arena_release(&arena);
	operator_close(o);
	signals_end_init(false);
	return status;
}

/* Reads when the last run was; 0: there was none. False if another program wrote the contents. */
static bool stamp_read(const struct chubby_contents *contents, int64_t *ret_unix_ms)
{
	json_t *j, *stamp;
	bool good;

	if (contents->size_bytes == 0) {
		*ret_unix_ms = 0;
		return true;
	}
	j = json_loadb(contents->data, contents->size_bytes, 0, NULL);
	stamp = json_object_get(j, STAMP_NAME);
	good = json_is_integer(stamp) && json_integer_value(stamp) > 0;
	if (good)
		*ret_unix_ms = json_integer_value(stamp);
	json_decref(j);
	return good;
}

bool once_is_over(const struct cli *c, const struct chubby_contents *contents,
		  int64_t asked_unix_ms, int *ret_status)
{
	int64_t last_unix_ms = 0;

	if (!stamp_read(contents, &last_unix_ms)) {
		say("%s has contents of its own, where --once-per keeps the time of the last run: "
		    "take another path",
		    c->arguments[0]);
		*ret_status = EXIT_USAGE;
		return true;
	}
	*ret_status = 0;
	/* Another start of the same run may have been asked for a moment later. */
	return llabs(asked_unix_ms - last_unix_ms) < c->once_per_ms;
}

char *once_stamp(int64_t asked_unix_ms)
{
	json_t *j = json_pack("{s:I}", STAMP_NAME, (json_int_t)asked_unix_ms);
	char *text = json_dumps(j, 0);

	CHECK(text != NULL);
	json_decref(j);
	return text;
}
