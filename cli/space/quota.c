/* chubby quota: shows and sets the limits of directories. */
#include "space.h"

static struct {
	uint64_t size_bytes, nodes; /* 0: not given */
	bool clear;
} options;

static const struct option_row option_rows[] = {
	OPTION_SIZE(options.size_bytes, "size", 1, SPACE_LIMIT_MAX, "limit the space below PATH",
		    .want = "a size above zero, such as 64M"),
	OPTION_NUMBER(options.nodes, "nodes", 1, SPACE_LIMIT_MAX,
		      "limit the number of nodes below PATH"),
	OPTION_FLAG(options.clear, "clear", "remove the limits that you do not specify"),
	{0},
};

static int quotas_show(const struct cli *c, const struct reply *r)
{
	const bool is_one = r->usage.node.path.size > 0;
	const struct wire_usage *quotas = is_one ? &r->usage.node : r->usage.entries;
	const uint32_t count = is_one ? 1 : r->usage.count;
	struct table t;

	if (c->json) {
		json_t *list = json_array();

		for (uint32_t i = 0; i < count; i++)
			json_array_append_new(list, json_of_usage(&quotas[i]));
		return print_json(json_pack("{s:o}", "quotas", list));
	}
	if (count == 0) {
		say("no directory has a quota");
		return 0;
	}
	usage_table_begin(&t);
	for (uint32_t i = 0; i < count; i++)
		usage_table_add(&t, &quotas[i]);
	table_end(&t);
	return output_status();
}

/* Clearing is idempotent, so a mistyped path would otherwise look like a success. */
static int absence_report(const struct cli *c, const struct reply *r)
{
	for (uint32_t i = 0; i < r->usage.count; i++) {
		if (same_node(r->usage.entries[i].path, bytes_of_text(c->arguments[0])))
			return 0;
	}
	say("%s: there is no quota to clear", c->arguments[0]);
	return 0;
}

static int quota_main(const struct cli *c)
{
	const struct bytes path = bytes_of_text(c->argument_count > 0 ? c->arguments[0] : "");
	const bool sets = options.size_bytes != 0 || options.nodes != 0;
	const struct request change = {
		.kind = MESSAGE_SET_QUOTA,
		.set_quota = {.path = path,
			      .has_bytes = options.clear || options.size_bytes != 0,
			      .has_nodes = options.clear || options.nodes != 0,
			      .bytes = options.size_bytes,
			      .nodes = options.nodes}};
	int status;

	if (path.size == 0 && (sets || options.clear || c->argument_count > 0)) {
		say("quota: name a directory, as in `chubby quota /ls/local/app --size 64M`");
		return EXIT_USAGE;
	}
	if (!sets && !options.clear)
		return space_change_and_show(c, NULL, path, quotas_show);
	status = sets ? 0 : space_change_and_show(c, NULL, BYTES_NONE, absence_report);
	if (status != 0)
		return status;
	/* After a removal it lists the remaining quotas: the directory may not exist any more. */
	return space_change_and_show(c, &change, sets ? path : BYTES_NONE, quotas_show);
}

const struct command command_quota = {
	.name = "quota",
	.group = "Cell",
	.synopsis = "[PATH]",
	.summary = "show or set directory quotas",
	.details = "A quota limits everything below a directory or a ZooKeeper node. Without\n"
		   "PATH, lists all quotas. Setting a quota requires the operate role, and\n"
		   "never deletes data.\n",
	.options = option_rows,
	.most = 1,
	.completes = {ARGUMENT_PATH},
	.run = quota_main,
};
