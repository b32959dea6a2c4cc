/* chubby stat: shows a node's metadata. */
#include "files.h"

#include <inttypes.h>

static int show_stat(const struct cli *c, struct chubby_handle *h, const void *context)
{
	struct chubby_error e;
	struct chubby_stat s;
	char created[32], modified[32];

	if (chubby_stat(h, &s, &e) != CHUBBY_OK)
		return node_refused(&e);
	if (c->json) {
		json_t *j = json_of_stat(&s);

		json_object_set_new(j, "path", json_string(chubby_path(h)));
		return print_json(j);
	}
	time_format(s.created_unix_ms, created, sizeof(created));
	time_format(s.modified_unix_ms, modified, sizeof(modified));
	printf("path                 %s\n"
	       "kind                 %s%s\n"
	       "instance             %" PRIu64 "\n"
	       "contents generation  %" PRIu64 "\n"
	       "lock generation      %" PRIu64 "\n"
	       "ACL generation       %" PRIu64 "\n"
	       "size                 %" PRIu32 "\n"
	       "children             %" PRIu32 "\n"
	       "checksum             %016" PRIx64 "\n"
	       "lock                 %s (%" PRIu32 " holding, %" PRIu32 " waiting)\n"
	       "created              %s\n"
	       "modified             %s\n",
	       chubby_path(h), kind_name(&s), s.ephemeral ? ", ephemeral" : "", s.instance,
	       s.contents_generation, s.lock_generation, s.acl_generation, s.size_bytes,
	       s.child_count, s.checksum, mode_name((enum wire_lock_mode)s.lock_mode),
	       s.lock_holders, s.lock_waiters, created, modified);
	return 0;
}

static int stat_main(const struct cli *c)
{
	return with_handle(c, c->arguments[0], CHUBBY_READ, NULL, show_stat);
}

const struct command command_stat = {
	.name = "stat",
	.group = "Nodes",
	.synopsis = "PATH",
	.summary = "show a node's metadata",
	.least = 1,
	.most = 1,
	.completes = {ARGUMENT_PATH},
	.run = stat_main,
};
