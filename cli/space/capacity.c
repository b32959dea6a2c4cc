/* chubby capacity: shows the usage and the capacity of the cell, and overrides the capacity. */
#include "space.h"

static struct {
	uint64_t size_bytes; /* 0: not given */
	bool automatic;
} options;

static const struct option_row option_rows[] = {
	OPTION_SIZE(options.size_bytes, "size", 1 << 20, SPACE_LIMIT_MAX,
		    "override the capacity; at least 1M",
		    .want = "a size of at least 1M, such as 2G"),
	OPTION_FLAG(options.automatic, "auto", "derive it from the replicas' resources again"),
	{0},
};

static void size_show(const char *name, uint64_t bytes, const char *remark)
{
	char size[32];

	size_format(bytes, size, sizeof(size));
	printf("%-10s %11s%s%s\n", name, size, remark[0] != '\0' ? "  " : "", remark);
}

static int capacity_show(const struct cli *c, const struct reply *r)
{
	const uint64_t used = r->usage.node_bytes + r->usage.session_bytes + r->usage.history_bytes;
	const uint64_t capacity = r->usage.capacity_bytes, derived = r->usage.derived_bytes;
	char percent[32] = "";

	if (derived != 0 && capacity > derived)
		say("warning: the override exceeds the derived capacity, so replicas may run "
		    "out of memory or disk space");
	if (c->json)
		return print_json(
			json_pack("{s:o, s:o, s:b, s:I, s:I, s:I, s:I, s:I}", "capacity_bytes",
				  json_of_limit(capacity), "derived_bytes", json_of_limit(derived),
				  "overridden", r->usage.is_overridden, "reserve_bytes",
				  (json_int_t)r->usage.reserve_bytes, "usage_bytes",
				  (json_int_t)used, "node_bytes", (json_int_t)r->usage.node_bytes,
				  "session_bytes", (json_int_t)r->usage.session_bytes,
				  "history_bytes", (json_int_t)r->usage.history_bytes));
	if (capacity == 0) {
		puts("capacity   none yet; after an upgrade, run `chubby upgrade finish`");
	} else {
		size_show("capacity", capacity,
			  r->usage.is_overridden ? "set by an operator"
						 : "derived from memory and disk space");
		if (r->usage.is_overridden && derived != 0)
			size_show("derived", derived, "restored by --auto");
		size_show("reserve", r->usage.reserve_bytes, "for sessions and locks when full");
		snprintf(percent, sizeof(percent), "%.0f%%", 100 * (double)used / (double)capacity);
	}
	size_show("used", used, percent);
	size_show("  nodes", r->usage.node_bytes, "");
	size_show("  sessions", r->usage.session_bytes, "");
	size_show("  history", r->usage.history_bytes, capacity != 0 ? "set aside" : "");
	return output_status();
}

static int capacity_main(const struct cli *c)
{
	const struct request change = {.kind = MESSAGE_SET_CAPACITY,
				       .set_capacity.bytes = options.size_bytes};

	if (options.automatic && options.size_bytes != 0) {
		say("capacity: use either --size or --auto");
		return EXIT_USAGE;
	}
	return space_change_and_show(c,
				     options.automatic || options.size_bytes != 0 ? &change : NULL,
				     BYTES_NONE, capacity_show);
}

const struct command command_capacity = {
	.name = "capacity",
	.group = "Cell",
	.synopsis = "",
	.summary = "show or override the cell's capacity",
	.details = "A full cell refuses new data, but still serves sessions, locks and\n"
		   "deletions. An override requires the operate role. It never deletes nodes,\n"
		   "but the lock history is trimmed to an eighth of the capacity.\n",
	.options = option_rows,
	.run = capacity_main,
};
