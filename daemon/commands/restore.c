/*
 * `chubbyd restore`: makes a new cell with the nodes and contents of a backup, or of one replica
 * that is left of a cell.
 *
 * It is another cell, with an id, incarnations and a secret of its own: replicas and sessions of
 * the former one count for nothing in it. Only the fencing tokens must not begin anew.
 * store/successor.h says where they continue.
 */
#include "commands/restore.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/units.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/os/complain.h"
#include "base/os/directory.h"
#include "base/utf8.h"
#include "replica/common/clock_watch.h"
#include "commands/commands.h"
#include "master/master.h"
#include "admin/replicas/cell_plan.h"
#include "wire/path.h"

#define PROGRAM "chubbyd restore"

_Static_assert(CELL_PLAN_LOCK_WAIT_DEFAULT_MS ==
		       (MASTER_LEASE_DEFAULT_NS + CELL_LOCK_DELAY_DEFAULT_NS) / NS_PER_MS,
	       "a restored cell waits for the default lease and lock-delay");
_Static_assert(CELL_PLAN_FORMAT_LOCK_WAIT == CELL_FORMAT_RESTORE_WAIT, "they name one format");

static const char restore_text[] =
	"usage: chubbyd restore FILE --replica ID=CLIENT,PEER[,WEB] ... --out DIR\n"
	"       chubbyd restore --from-replica DIR --others-are-gone --replica ... --out DIR\n"
	"\n"
	"Creates a new cell from a backup, or from a surviving replica after permanent loss of\n"
	"quorum. Writes a data directory DIR/<id> for each replica; move each to its machine\n"
	"and start `chubbyd run` there. The old cell's sessions and locks end, but claims\n"
	"keep their locks. New fencing tokens are higher than any that the old cell issued.\n"
	"\n"
	"  --replica 1=host:port,host:port[,host:port]\n"
	"                         a replica's ID and addresses, as for `chubbyd init`\n"
	"  --out DIR              output directory, created if necessary\n"
	"  --cell NAME            rename the cell (default: keep the name)\n"
	"  --above N              ensure that new fencing tokens are greater than N\n"
	"  --lock-wait TIME       grant no locks for this time, so that holders of the old cell\n"
	"                         can stop (0 to 24h; default: 27s); a warning names a longer\n"
	"                         time if the backup shows longer leases or lock-delays\n"
	"  --from-replica DIR     restore from the data directory of a stopped replica\n"
	"  --others-are-gone      confirm that the disks of all other replicas are destroyed or\n"
	"                         wiped; restarting a majority of them would cause split brain\n"
	"  --without-log          ignore a corrupt log and use the replica's last saved state\n";

struct restore_options {
	const char *file, *from_replica, *out, *cell_name;
	bool others_are_gone, without_log;
	uint64_t above;
	int64_t lock_wait_ms;
	uint32_t count;
	struct store_member members[MEMBERS_MAX];
};

/* ---- the directories ------------------------------------------------------------------------ */

/* Returns the path of a replica's directory. Until it is whole, it has a name on which nobody
 * starts a replica. */
static char *path_of(const char *out, const struct store_member *m, bool whole)
{
	return mem_format("%s/%u%s", out, m->replica.n, whole ? "" : ".new");
}

static char *find_room(const char *out, const struct store_identity *identity)
{
	struct stat st;

	if (mkdir(out, 0700) != 0 && errno != EEXIST)
		return mem_format("cannot make %s: %s", out, strerror(errno));
	for (uint32_t i = 0; i < 2 * identity->member_count; i++) {
		char *path = path_of(out, &identity->members[i / 2], i % 2 == 0);
		char *trouble = NULL;

		if (lstat(path, &st) == 0)
			trouble = i % 2 == 0 ? mem_format("%s is there already: say another --out",
							  path)
					     : mem_format("%s is left from a restore that did not "
							  "finish: remove it",
							  path);
		free(path);
		if (trouble != NULL)
			return trouble;
	}
	return NULL;
}

static char *make(const char *out, const struct store_identity *identity, uint32_t i,
		  const struct cell *c)
{
	char *path = path_of(out, &identity->members[i], false), *trouble = NULL;
	char *first = path_of(out, &identity->members[0], false);
	struct store_identity own = *identity;

	own.self = identity->members[i].replica;
	own.incarnation = identity->members[i].incarnation;
	if (store_genesis_from(path, &own, c, i > 0 ? first : NULL, &trouble) == ERROR_OK)
		trouble = NULL;
	free(first);
	free(path);
	return trouble;
}

/* Makes all directories, or none. */
static char *make_all(const char *out, const struct store_identity *identity, const struct cell *c)
{
	char *trouble = find_room(out, identity);

	if (trouble != NULL)
		return trouble;
	for (uint32_t i = 0; i < identity->member_count && trouble == NULL; i++)
		trouble = make(out, identity, i, c);
	for (uint32_t i = 0; i < identity->member_count; i++) {
		char *from = path_of(out, &identity->members[i], false);
		char *to = path_of(out, &identity->members[i], true);

		if (trouble != NULL)
			store_genesis_undo(from);
		else if (rename(from, to) != 0)
			trouble = mem_format("cannot rename %s: %s", from, strerror(errno));
		free(from);
		free(to);
	}
	if (trouble == NULL && !directory_sync(out))
		trouble = mem_format("cannot sync %s: %s", out, strerror(errno));
	return trouble;
}

/* ---- the command ---------------------------------------------------------------------------- */

static char *load(const struct restore_options *w, struct cell **ret_cell)
{
	struct backup_about about;
	char *trouble = NULL;

	if (w->from_replica != NULL)
		return rescue_load(w->from_replica, w->without_log, ret_cell);
	if (backup_load(w->file, &about, ret_cell, &trouble) != ERROR_OK)
		return trouble;
	return NULL;
}

static void tell(const char *out, const struct store_identity *identity, const struct cell *c)
{
	char *text = mem_format("cell %s: %u replicas in %s, with %llu nodes; fencing tokens begin "
				"above %llu",
				identity->cell_name, identity->member_count, out,
				(unsigned long long)cell_node_count(c),
				(unsigned long long)cell_meta(c)->revision.n);

	text[utf8_make_printable(text, strlen(text))] = '\0';
	puts(text);
	free(text);
}

static char *restore(const struct restore_options *w, struct cell *c)
{
	struct store_identity identity;
	char *name = bytes_to_text(cell_meta(c)->name);
	char *trouble = clock_start_trouble(0);
	char *warning = successor_wait_warning(c, w->lock_wait_ms);

	init_identity(w->cell_name != NULL ? w->cell_name : name, w->count, w->members, &identity);
	free(name);
	if (trouble == NULL)
		trouble = successor_begin(c, &identity, w->above, w->lock_wait_ms);
	if (trouble == NULL)
		trouble = make_all(w->out, &identity, c);
	if (trouble == NULL)
		tell(w->out, &identity, c);
	if (trouble == NULL && w->lock_wait_ms > 0)
		printf("the cell grants no locks in its first %g s, so that earlier holders "
		       "can stop\n",
		       (double)w->lock_wait_ms / 1000);
	(void)fflush(stdout);
	if (trouble == NULL && warning != NULL)
		complain(PROGRAM, "warning: %s", warning);
	free(warning);
	return trouble;
}

static int wrong(const char *what)
{
	complain(PROGRAM, "%s", what);
	return EXIT_USAGE;
}

static int check(const struct restore_options *w)
{
	if ((w->file == NULL) == (w->from_replica == NULL))
		return wrong("say one backup, or --from-replica DIR; see --help");
	if (w->from_replica != NULL && !w->others_are_gone)
		return wrong("a majority of the former replicas that starts again would go on as "
			     "the old cell, beside the new one. Destroy or wipe the disks of all "
			     "others, and say --others-are-gone");
	if (w->out == NULL || w->count == 0)
		return wrong("say --replica for each replica, and --out DIR; see --help");
	if (w->count % 2 == 0)
		return wrong(INIT_EVEN_TEXT);
	if (w->cell_name != NULL && !path_cell_name_valid(bytes_of_text(w->cell_name)))
		return wrong("--cell NAME: 1..63 of a-z, 0-9, '-', '.', '_'");
	return 0;
}

static int take_number(const char *text, uint64_t *ret_number)
{
	if (!number_parse(text, ret_number) || *ret_number > CELL_REVISION_START_MAX)
		return wrong("--above wants a number that is far below 2^53");
	return 0;
}

static int take_option(struct restore_options *w, int c, char **argv, const struct option options[])
{
	char *trouble;

	switch (c) {
	case 'r':
		return init_member_add(PROGRAM, optarg, w->members, &w->count);
	case 'a':
		return take_number(optarg, &w->above);
	case 'w':
		if (!duration_parse(optarg, &w->lock_wait_ms) ||
		    w->lock_wait_ms > CELL_PLAN_LOCK_WAIT_MAX_MS)
			return wrong("--lock-wait wants a time from 0 to 24h, such as 90s");
		return 0;
	case 'o':
		w->out = optarg;
		return 0;
	case 'c':
		w->cell_name = optarg;
		return 0;
	case 'f':
		w->from_replica = optarg;
		return 0;
	case 'g':
		w->others_are_gone = true;
		return 0;
	case 'l':
		w->without_log = true;
		return 0;
	default:
		trouble = option_trouble(argv, options);
		complain(PROGRAM, "%s; see --help", trouble);
		free(trouble);
		return EXIT_USAGE;
	}
}

static int read_options(int argc, char **argv, struct restore_options *w)
{
	static const struct option options[] = {
		{"replica", required_argument, NULL, 'r'},
		{"out", required_argument, NULL, 'o'},
		{"cell", required_argument, NULL, 'c'},
		{"above", required_argument, NULL, 'a'},
		{"lock-wait", required_argument, NULL, 'w'},
		{"from-replica", required_argument, NULL, 'f'},
		{"others-are-gone", no_argument, NULL, 'g'},
		{"without-log", no_argument, NULL, 'l'},
		{"help", no_argument, NULL, 'h'},
		{NULL, 0, NULL, 0},
	};
	int c, status = 0;

	opterr = 0;
	while (status == 0 && (c = getopt_long(argc, argv, "h", options, NULL)) != -1) {
		if (c == 'h') {
			fputs(restore_text, stdout);
			exit(0);
		}
		status = take_option(w, c, argv, options);
	}
	if (status == 0 && optind < argc)
		w->file = argv[optind++];
	if (status == 0 && optind < argc)
		return wrong("say one backup; see --help");
	return status != 0 ? status : check(w);
}

int command_restore(int argc, char **argv)
{
	struct restore_options w = {.lock_wait_ms = CELL_PLAN_LOCK_WAIT_DEFAULT_MS};
	int status = read_options(argc, argv, &w);
	struct cell *c = NULL;
	char *trouble;

	if (status != 0)
		return status;
	trouble = load(&w, &c);
	if (trouble == NULL)
		trouble = restore(&w, c);
	cell_free(c);
	if (trouble == NULL)
		return 0;
	complain(PROGRAM, "%s", trouble);
	free(trouble);
	return 1;
}
