/* `chubby handover`: moves the master to a replica, or away from one. */
#include "admin.h"

#include <string.h>

#include "base/clock.h"

#define REPLY_MAX_BYTES ((size_t)1 << 20)
/* Time for which a replica holds the question for the master. */
#define FIND_WAIT_NS (500 * NS_PER_MS)

/* Reads "to REPLICA", "from REPLICA", or nothing. */
static int parse(const struct cli *c, struct request *r)
{
	bool is_to = c->argument_count == 2 && strcmp(c->arguments[0], "to") == 0;
	bool is_from = c->argument_count == 2 && strcmp(c->arguments[0], "from") == 0;
	uint64_t n;

	if (c->argument_count == 0)
		return 0;
	if (!is_to && !is_from) {
		say("usage: chubby handover [to|from REPLICA]");
		return EXIT_USAGE;
	}
	if (!number_parse(c->arguments[1], &n) || n < 1 || n > REPLICA_ID_MAX) {
		say("\"%s\" is not a replica number; see `chubby member list`", c->arguments[1]);
		return EXIT_USAGE;
	}
	(is_to ? &r->transfer_master.to : &r->transfer_master.from)->n = (uint32_t)n;
	return 0;
}

static int refused(const struct chubby_error *e)
{
	if (e->code == CHUBBY_UNIMPLEMENTED)
		say("the master runs an older version, which cannot be asked to move: restart it, "
		    "and it hands over to another replica");
	else if (e->code == CHUBBY_UNAVAILABLE)
		say("%s. The master may move nevertheless: see `chubby status`", e->message);
	else if (e->code == CHUBBY_BUSY)
		say("%s", e->message); /* without the usual hint about locks */
	else
		return failure(e);
	return error_exit_code((enum error)e->code);
}

static int show(const struct cli *c, struct replica_id previous, struct replica_id master)
{
	if (c->json)
		return print_json(json_pack("{s:i, s:i}", "master", (int)master.n, "previous",
					    (int)previous.n));
	if (replica_equal(previous, master))
		printf("replica %u is the master already\n", master.n);
	else
		printf("replica %u is the master now, in place of replica %u\n", master.n,
		       previous.n);
	return 0;
}

static int64_t left_ns(int64_t until_ns)
{
	int64_t span_ns = until_ns - clock_now_ns();

	return span_ns > 0 ? span_ns : 1;
}

/* Finds out which replica leads, and waits for an election. Returns 0, or an exit code. */
static int find_master(struct chubby_operator *o, int64_t until_ns, struct replica_id *ret_master)
{
	const struct request r = {.kind = MESSAGE_FIND_MASTER, .find_master.wait_ns = FIND_WAIT_NS};
	struct reply reply = {0};
	struct chubby_error why;
	struct arena arena;
	enum error e;

	do {
		arena_init(&arena, REPLY_MAX_BYTES);
		e = operator_call(o, &r, false, left_ns(until_ns), &arena, &reply, &why);
		arena_release(&arena);
	} while (e == ERROR_UNAVAILABLE && left_ns(until_ns) > 2 * FIND_WAIT_NS);
	if (e != ERROR_OK)
		return failure(&why);
	*ret_master = reply.find_master.replica;
	return 0;
}

static int move(const struct cli *c, struct chubby_operator *o, struct request *r)
{
	int64_t until_ns = clock_now_ns() + timeout_ms(c) * NS_PER_MS;
	struct replica_id previous = {0};
	struct reply reply = {0};
	struct chubby_error why;
	struct arena arena;
	int status = find_master(o, until_ns, &previous);
	enum error e;

	if (status != 0)
		return status;
	/* A request that names no replica would move the master again if it is repeated. */
	if (r->transfer_master.to.n == 0 && r->transfer_master.from.n == 0)
		r->transfer_master.from = previous;
	arena_init(&arena, REPLY_MAX_BYTES);
	e = operator_call(o, r, false, left_ns(until_ns), &arena, &reply, &why);
	arena_release(&arena);
	return e == ERROR_OK ? show(c, previous, reply.transfer_master.master) : refused(&why);
}

static int handover_main(const struct cli *c)
{
	struct request r = {.kind = MESSAGE_TRANSFER_MASTER};
	struct chubby_operator *o;
	int status = parse(c, &r);

	if (status == 0)
		status = operator_connect(c, &o);
	if (status != 0)
		return status;
	status = move(c, o, &r);
	operator_close(o);
	return status;
}

static const struct word verb_words[] = {
	{.name = "to", .help = "the replica that is to lead"},
	{.name = "from", .help = "the replica that is not to lead"},
	{0},
};

const struct command command_handover = {
	.name = "handover",
	.group = "Cell",
	.synopsis = "[to|from REPLICA]",
	.summary = "transfer the master role to another replica",
	.details = "  to REPLICA    make REPLICA the master\n"
		   "  from REPLICA  move the master role off REPLICA, as for maintenance\n"
		   "\n"
		   "Without `to`, the nearest up-to-date voter takes over. Locks and\n"
		   "sessions are preserved. If the master already satisfies the request,\n"
		   "nothing changes. If the target cannot take over, the current master\n"
		   "continues.\n"
		   "\n"
		   "Exit status on failure: 75 if a retry may succeed, 2 if the replica does\n"
		   "not exist, otherwise 1.\n",
	.most = 2,
	.verbs = verb_words,
	.run = handover_main,
};
