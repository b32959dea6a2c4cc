/* `chubbyd verify`: tells whether a backup is whole, and what is in it. */
#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/os/complain.h"
#include "base/units.h"
#include "commands/commands.h"
#include "store/store.h"

static const char verify_text[] =
	"usage: chubbyd verify [--json] FILE\n"
	"\n"
	"Checks a backup's integrity and prints a summary of its contents. Does not need a\n"
	"running cell, but uses as much memory as a replica.\n";

struct contents {
	uint64_t nodes, sessions, locks; /* locks: those that are held */
};

static struct contents count(const struct cell *c)
{
	return (struct contents){cell_node_count(c), cell_session_count(c),
				 cell_lock_totals(c).held};
}

static void show(const struct backup_about *a, const struct contents *found)
{
	char taken[UTC_TEXT_BYTES];

	utc_format(a->taken_unix_ms, UTC_ISO, taken, sizeof(taken));
	printf("whole\n"
	       "cell      %s (%016" PRIx64 "%016" PRIx64 ")\n"
	       "taken     %s from replica %" PRIu32 "\n"
	       "revision  %" PRIu64 "\n"
	       "slot      %" PRIu64 "\n"
	       "size      %" PRIu64 " bytes\n"
	       "digest    %016" PRIx64 "\n"
	       "holds     %" PRIu64 " nodes, %" PRIu64 " sessions, %" PRIu64 " held locks\n",
	       a->cell_name, a->cell_id_high, a->cell_id_low, taken, a->replica.n, a->revision.n,
	       a->slot.n, a->state_bytes + BACKUP_SEAL_BYTES, a->digest, found->nodes,
	       found->sessions, found->locks);
}

/* Prints JSON. The name of a cell needs no escapes. */
static void show_json(const struct backup_about *a, const struct contents *found)
{
	printf("{\"cell\": \"%s\", \"cell_id\": \"%016" PRIx64 "%016" PRIx64
	       "\", \"replica\": %" PRIu32 ", \"revision\": %" PRIu64 ", \"slot\": %" PRIu64
	       ", \"taken_unix_ms\": %" PRId64 ", \"bytes\": %" PRIu64 ", \"digest\": \"%016" PRIx64
	       "\", \"nodes\": %" PRIu64 ", \"sessions\": %" PRIu64 ", \"held_locks\": %" PRIu64
	       "}\n",
	       a->cell_name, a->cell_id_high, a->cell_id_low, a->replica.n, a->revision.n,
	       a->slot.n, a->taken_unix_ms, a->state_bytes + BACKUP_SEAL_BYTES, a->digest,
	       found->nodes, found->sessions, found->locks);
}

static int verify(const char *path, bool json)
{
	struct backup_about about;
	struct contents found;
	struct cell *cell;
	char *trouble;

	if (backup_load(path, &about, &cell, &trouble) != ERROR_OK) {
		complain("chubbyd verify", "%s", trouble);
		free(trouble);
		return 1;
	}
	found = count(cell);
	cell_free(cell);
	if (json)
		show_json(&about, &found);
	else
		show(&about, &found);
	return fflush(stdout) == 0 ? 0 : 1;
}

int command_verify(int argc, char **argv)
{
	static const struct option options[] = {
		{"json", no_argument, NULL, 'j'},
		{"help", no_argument, NULL, 'h'},
		{NULL, 0, NULL, 0},
	};
	bool json = false;
	char *trouble;
	int c;

	opterr = 0;
	while ((c = getopt_long(argc, argv, "h", options, NULL)) != -1) {
		if (c == 'h') {
			fputs(verify_text, stdout);
			return 0;
		}
		if (c != 'j') {
			trouble = option_trouble(argv, options);
			complain("chubbyd verify", "%s; see --help", trouble);
			free(trouble);
			return EXIT_USAGE;
		}
		json = true;
	}
	if (optind + 1 != argc) {
		complain("chubbyd verify", "say which file; see --help");
		return EXIT_USAGE;
	}
	return verify(argv[optind], json);
}
