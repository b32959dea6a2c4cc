/* Asks the master about space, and prints the usage of nodes. */
#include "space.h"

#include <inttypes.h>

#define REPLY_ARENA_BYTES ((size_t)8 << 20)

int space_ask(const struct cli *c, struct chubby_operator *o, const struct request *r,
	      struct arena *ret_arena, struct reply *ret_reply)
{
	struct chubby_error e;

	arena_init(ret_arena, REPLY_ARENA_BYTES);
	if (operator_call(o, r, false, timeout_ms(c) * NS_PER_MS, ret_arena, ret_reply, &e) ==
	    ERROR_OK)
		return 0;
	if (c->argument_count > 0 &&
	    (e.code == CHUBBY_NOT_FOUND || e.code == CHUBBY_NOT_DIRECTORY)) {
		say("%s: %s", c->arguments[0], e.message);
		return error_exit_code((enum error)e.code);
	}
	if (e.code != CHUBBY_UNIMPLEMENTED)
		return failure(&e);
	say("this cell does not support `chubby %s` yet: upgrade all replicas, then run `chubby "
	    "upgrade finish`",
	    c->command->name);
	return error_exit_code(ERROR_UNIMPLEMENTED);
}

int space_change_and_show(const struct cli *c, const struct request *change, struct bytes path,
			  int (*show)(const struct cli *c, const struct reply *r))
{
	const struct request question = {.kind = MESSAGE_USAGE, .usage.path = path};
	struct chubby_operator *o;
	struct arena arena;
	struct reply reply;
	int status = operator_connect(c, &o);

	if (status != 0)
		return status;
	if (change != NULL) {
		status = space_ask(c, o, change, &arena, &reply);
		arena_release(&arena);
	}
	if (status == 0) {
		status = space_ask(c, o, &question, &arena, &reply);
		if (status == 0)
			status = show(c, &reply);
		arena_release(&arena);
	}
	operator_close(o);
	return status;
}

json_t *json_of_limit(uint64_t limit)
{
	return limit != 0 ? json_integer((json_int_t)limit) : json_null();
}

json_t *json_of_usage(const struct wire_usage *u)
{
	return json_pack("{s:o, s:I, s:I, s:o, s:o}", "path", json_of_bytes(u->path), "bytes",
			 (json_int_t)u->bytes, "nodes", (json_int_t)u->nodes, "quota_bytes",
			 json_of_limit(u->quota_bytes), "quota_nodes",
			 json_of_limit(u->quota_nodes));
}

void usage_table_begin(struct table *t)
{
	static const struct column columns[] = {
		{.heading = "SIZE", .right = true},
		{.heading = "NODES", .right = true, .gap = 1},
		{.heading = "SIZE-QUOTA", .right = true, .gap = 1},
		{.heading = "NODE-QUOTA", .right = true, .gap = 1},
		{.heading = "PATH", .gap = 1},
	};

	table_begin(t, columns, sizeof(columns) / sizeof(columns[0]));
}

void usage_table_add(struct table *t, const struct wire_usage *u)
{
	char size[32], size_quota[32] = "-", node_quota[32] = "-";

	size_format(u->bytes, size, sizeof(size));
	if (u->quota_bytes != 0)
		size_format(u->quota_bytes, size_quota, sizeof(size_quota));
	if (u->quota_nodes != 0)
		snprintf(node_quota, sizeof(node_quota), "%" PRIu64, u->quota_nodes);
	fprintf(t->rows, "%s\t%" PRIu64 "\t%s\t%s\t", size, u->nodes, size_quota, node_quota);
	fprint_bytes(t->rows, u->path);
	fputc('\n', t->rows);
}
