/* `chubby cell`: reads the options and the addresses of the replicas. */
#include "admin.h"
#include "resize.h"

#include <stdlib.h>
#include <string.h>

#include "admin/cell_create.h"
#include "base/address.h"
#include "support/server_list.h"
#include "base/check.h"
#include "base/clock.h"
#include "admin/replicas/cell_plan.h"

#define INIT_TIMEOUT_DEFAULT_MS 60000

static struct {
	struct create_options create;
	bool single, numbered;
} options = {.create.lock_wait_ms = -1};

static const struct option_row option_rows[] = {
	OPTION_TEXT(options.create.from_backup, "from-backup", "FILE",
		    "restore FILE, - (standard input) or latest"),
	OPTION_NUMBER(options.create.above, "above", 0, REVISION_MAX,
		      "restore with fencing tokens greater than N"),
	OPTION_TIME(options.create.lock_wait_ms, "lock-wait", 0, CELL_PLAN_LOCK_WAIT_MAX_MS,
		    "restore: grant no locks for TIME (default: 27s)",
		    .want = "a time from 0 to 24h"),
	OPTION_FLAG(options.create.rename, "rename",
		    "restore a backup of a cell with another name"),
	OPTION_FLAG(options.create.empty, "empty", "create an empty cell even if backups exist"),
	OPTION_FLAG(options.single, "single", "allow a single-replica cell"),
	OPTION_FLAG(options.numbered, "numbered", "resize: the Nth address is replica N"),
	{0},
};

static int address_add(struct cell_calls *m, struct bytes name)
{
	struct address a;
	const char *trouble = name.size < WIRE_ADDRESS_MAX_BYTES ? address_parse(name, &a)
								 : "it is longer than 255 bytes";

	if (trouble == NULL)
		trouble = address_call_trouble(&a);
	if (trouble != NULL) {
		say("the address \"%.*s\": %s", (int)name.size, (const char *)name.data, trouble);
		return EXIT_USAGE;
	}
	if (m->count == MEMBERS_MAX) {
		say("a cell has at most %d replicas", MEMBERS_MAX);
		return EXIT_USAGE;
	}
	memcpy(m->names[m->count++], name.data, name.size);
	return 0;
}

static int name_add(struct cell_calls *m, struct bytes name)
{
	char *address = server_with_port(name);
	const int status = address_add(m, bytes_of_text(address));

	free(address);
	return status;
}

/* Reads the addresses. An argument may have several, as $CHUBBY_SERVERS does. */
static int names_read(struct cell_calls *m)
{
	for (int i = 1; i < m->cli->argument_count; i++) {
		for (const char *at = m->cli->arguments[i]; *at != '\0';) {
			const size_t size = strcspn(at, ", ");

			if (size > 0 && name_add(m, (struct bytes){(const uint8_t *)at, size}) != 0)
				return EXIT_USAGE;
			at += size > 0 ? size : 1;
		}
	}
	/* Typed on each machine, that would make several cells with one name. */
	if (m->count == 1 && !options.single) {
		say("name all replicas in one command; for a cell of one, which survives no "
		    "failure, add --single");
		return EXIT_USAGE;
	}
	if (m->count % 2 == 1)
		return 0;
	say("%s", m->count == 0 ? "name each replica: chubby cell init|resize HOST:PORT…"
				: "an even number of replicas survives no more failures than the "
				  "odd one below it: name three or five");
	return EXIT_USAGE;
}

/* Recovery commands may omit the addresses, and then use the configured servers. */
static int names_default(struct cell_calls *m)
{
	struct server_list list;
	struct chubby_error why;
	int status = 0;

	if (m->cli->argument_count > 1 || m->cli->settings.servers == NULL ||
	    (options.create.from_backup == NULL && !options.create.empty))
		return 0;
	if (server_list_parse(m->cli->settings.servers, &list, &why) != ERROR_OK)
		return failure(&why);
	for (uint32_t i = 0; status == 0 && i < list.count; i++)
		status = address_add(m, bytes_of_text(list.addresses[i]));
	server_list_release(&list);
	return status;
}

static const char *options_conflict(const struct cli *c)
{
	const struct create_options *o = &options.create;

	if (o->from_backup == NULL && (o->above != 0 || o->rename))
		return "--above and --rename require --from-backup";
	if (o->from_backup == NULL && o->lock_wait_ms >= 0)
		return "--lock-wait requires --from-backup";
	if (o->from_backup != NULL && o->empty)
		return "use either --from-backup or --empty";
	if ((o->from_backup != NULL || o->empty) && strcmp(c->arguments[0], "init") != 0)
		return "--from-backup and --empty are options of `chubby cell init`";
	return NULL;
}

static int resize(const struct cell_calls *m)
{
	struct resize_target target = {.count = m->count,
				       .is_numbered = options.numbered,
				       .until_ns = clock_now_ns() + m->timeout_ns};

	for (uint32_t i = 0; i < m->count; i++)
		target.names[i] = m->names[i];
	return resize_run(m->cli, &target);
}

static int cell_main(const struct cli *c)
{
	const int64_t given_ms = c->settings.timeout_ms;
	const bool is_resize = strcmp(c->arguments[0], "resize") == 0;
	struct cell_calls *m;
	int status;

	if (options_conflict(c) != NULL) {
		say("%s", options_conflict(c));
		return EXIT_USAGE;
	}
	if (!is_resize && strcmp(c->arguments[0], "init") != 0) {
		say("chubby cell knows init and resize, not \"%s\"", c->arguments[0]);
		return EXIT_USAGE;
	}
	m = mem_zalloc(sizeof(*m));
	m->cli = c;
	m->timeout_ns = (given_ms >= 0 ? given_ms : INIT_TIMEOUT_DEFAULT_MS) * NS_PER_MS;
	status = names_default(m);
	if (status == 0)
		status = names_read(m);
	if (status == 0)
		status = is_resize ? resize(m) : cell_create(m, &options.create);
	free(m);
	return status;
}

static const struct word verb_words[] = {
	{.name = "init", .help = "make a cell of blank replicas"},
	{.name = "resize", .help = "make the listed replicas the members"},
	{0},
};

const struct command command_cell = {
	.name = "cell",
	.group = "Cell",
	.synopsis = "VERB HOST:PORT…",
	.summary = "create or resize a cell",
	.details = "  init    create a cell from uninitialized replicas\n"
		   "  resize  add and remove replicas, one at a time, to match the list\n"
		   "\n"
		   "Start each replica with the setting new-cell = NAME, then list all their\n"
		   "client addresses here. The first becomes replica 1. All replicas must be\n"
		   "uninitialized and agree on the cell name, data format and time. It is\n"
		   "safe to interrupt, repeat or run the command concurrently. If the cell\n"
		   "already exists, init does nothing.\n"
		   "\n"
		   "--from-backup latest restores the newest intact backup in the replicas'\n"
		   "backup directories. The old cell must be stopped permanently. With\n"
		   "--from-backup or --empty, the addresses default to --servers. A restore\n"
		   "takes the replica IDs from the certificates. The restored cell grants no\n"
		   "locks for --lock-wait, so that holders of the old cell can stop. A warning\n"
		   "names a longer time if the backup shows longer leases or lock-delays.\n",
	.options = option_rows,
	.timeout_help = "maximum wait for the replicas (default: 1m)",
	.least = 1,
	.most = -1,
	.verbs = verb_words,
	.run = cell_main,
};
