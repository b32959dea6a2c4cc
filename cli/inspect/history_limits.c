/* chubby history-limits: shows and sets how much history the cell keeps. */
#include <inttypes.h>

#include "inspect.h"

#define HOLDS_NOT_GIVEN UINT64_MAX

static struct {
	uint64_t holds;
	int64_t age_ms;      /* 0: not given */
	uint64_t size_bytes; /* 0: not given */
	bool yes;
} options = {.holds = HOLDS_NOT_GIVEN};

static const struct option_row option_rows[] = {
	OPTION_NUMBER(options.holds, "holds", 0, 100000,
		      "records to keep per lock, up to 100000; 0 disables history"),
	OPTION_AGE(options.age_ms, "age", 1000, 10 * DURATION_MAX_MS,
		   "how long to keep each record, 1s to 3650d",
		   .want = "a time from 1s to 3650d, such as 12h or 30d"),
	OPTION_SIZE(options.size_bytes, "size", 64 << 10, 1 << 30,
		    "total size for all locks, 64K to 1G",
		    .want = "a size from 64K to 1G, such as 32M"),
	OPTION_FLAG(options.yes, "yes", "do not ask for confirmation"),
	{0},
};

static int limits_show(const struct cli *c, const struct reply *r)
{
	const struct wire_history_limits *l = &r->history.limits;
	char age[32], size[32], used[32];

	if (c->json)
		return print_json(json_pack("{s:I, s:I, s:I, s:I, s:I}", "holds",
					    (json_int_t)l->holds, "age_ms", (json_int_t)l->age_ms,
					    "size_bytes", (json_int_t)l->size_bytes, "total_holds",
					    (json_int_t)r->history.total_holds, "total_bytes",
					    (json_int_t)r->history.total_bytes));
	age_format(l->age_ms, age, sizeof(age));
	size_format(l->size_bytes, size, sizeof(size));
	size_format(r->history.total_bytes, used, sizeof(used));
	printf("holds  %" PRIu32 "%s\n"
	       "age    %s\n"
	       "size   %s for all locks\n"
	       "used   %s, by %" PRIu64 " %s\n",
	       l->holds, l->holds > 0 ? " of each lock" : ": the history is off", age, size, used,
	       r->history.total_holds, r->history.total_holds == 1 ? "hold" : "holds");
	return 0;
}

static bool is_lower(const struct wire_history_limits *now)
{
	return options.holds < now->holds ||
	       (options.age_ms != 0 && options.age_ms < now->age_ms) ||
	       (options.size_bytes != 0 && options.size_bytes < now->size_bytes);
}

/* Returns 0 if the new limits erase nothing, or if a person agrees. */
static int erasure_confirm(const struct cli *c, const struct reply *now)
{
	if (options.yes || !is_lower(&now->history.limits))
		return 0;
	if (!can_ask("history-limits: a lower limit erases history"))
		return EXIT_USAGE;
	say("the history has %" PRIu64 " holds; those beyond a lower limit are erased for ever",
	    now->history.total_holds);
	return is_confirmed("Lower the limits?") ? 0 : 1;
}

/* Asks for the limits and the use, and gives the answer to `take`. */
static int with_limits(const struct cli *c, struct chubby_operator *o,
		       int (*take)(const struct cli *c, const struct reply *r))
{
	const struct request r = {.kind = MESSAGE_HISTORY};
	struct arena arena;
	struct reply reply;
	int status = history_ask(c, o, &r, &arena, &reply);

	if (status == 0)
		status = take(c, &reply);
	arena_release(&arena);
	return status;
}

static int limits_set(const struct cli *c, struct chubby_operator *o)
{
	const bool has_holds = options.holds != HOLDS_NOT_GIVEN;
	const struct request r = {
		.kind = MESSAGE_SET_HISTORY_LIMITS,
		.set_history_limits = {has_holds,
				       {.holds = has_holds ? (uint32_t)options.holds : 0,
					.age_ms = options.age_ms,
					.size_bytes = options.size_bytes}}};
	struct arena arena;
	struct reply reply;
	int status = with_limits(c, o, erasure_confirm);

	/* Each answer follows a batch of erased holds, so this ends. */
	for (bool more = true; status == 0 && more;) {
		status = history_ask(c, o, &r, &arena, &reply);
		more = status == 0 && reply.set_history_limits.more;
		arena_release(&arena);
	}
	return status;
}

static int history_limits_main(const struct cli *c)
{
	struct chubby_operator *o;
	int status = operator_connect(c, &o);

	if (status != 0)
		return status;
	if (options.holds != HOLDS_NOT_GIVEN || options.age_ms != 0 || options.size_bytes != 0)
		status = limits_set(c, o);
	if (status == 0)
		status = with_limits(c, o, limits_show);
	operator_close(o);
	return status;
}

const struct command command_history_limits = {
	.name = "history-limits",
	.group = "Cell",
	.synopsis = "",
	.summary = "show or set lock history retention",
	.details = "Limits that you omit are unchanged. Lowering a limit permanently deletes\n"
		   "records, so the command asks for confirmation. The exit status is 1 if\n"
		   "you decline.\n",
	.options = option_rows,
	.run = history_limits_main,
};
