/* `chubbyd import-zookeeper`: its options. */
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/os/complain.h"
#include "commands/commands.h"
#include "zookeeper/import/import.h"
#include "zookeeper/import/progress.h"
#include "zookeeper/import/source_options.h"
#include "wire/path.h"

static const char help_text[] =
	"usage: chubbyd import-zookeeper [options] HOST:PORT[,HOST:PORT...][/PATH]\n"
	"       chubbyd import-zookeeper [options] --remove-remains\n"
	"\n"
	"Copies the persistent nodes of a running ZooKeeper ensemble into a cell, with their\n"
	"ACLs, versions, timestamps and sequence counters. Container and TTL nodes become\n"
	"ordinary nodes. Stop all ZooKeeper clients first. The destination root must be empty,\n"
	"and its gateways reject clients during the import. A failure or Ctrl-C rolls the\n"
	"import back. With /PATH, only that subtree is copied, to the same path, and only its\n"
	"clients must be stopped.\n"
	"\n"
	"  --zookeeper-root PATH  destination for ZooKeeper's / (default: the root that the\n"
	"                         gateways serve, or /ls/local/zookeeper)\n" SOURCE_CREDENTIALS_HELP
	"  --dry-run              check that a running source fits, without writing\n"
	"  --remove-remains       remove an unfinished import, then exit\n"
	"  --timeout TIME         maximum wait for the source or the cell (default: 30s)\n"
	"  --json                 print the result as JSON\n"
	"  --quiet                do not show progress\n" CELL_LINK_HELP "\n"
	"Exit status: 0 success; 1 the source exceeds a limit or the root is not empty; 64\n"
	"usage error; 69 no response; 75 the source changed or another import is running; 77\n"
	"permission denied. See chubbyd-import-zookeeper(8) for details.\n";

enum { ROOT = SOURCE_OPTION_END, DRY_RUN, REMOVE, JSON, QUIET, SERVERS, CELL, TLS };

static const struct option options[] = {
	{"zookeeper-root", required_argument, NULL, ROOT},
	SOURCE_OPTIONS,
	{"dry-run", no_argument, NULL, DRY_RUN},
	{"remove-remains", no_argument, NULL, REMOVE},
	{"json", no_argument, NULL, JSON},
	{"quiet", no_argument, NULL, QUIET},
	{"servers", required_argument, NULL, SERVERS},
	{"cell", required_argument, NULL, CELL},
	{"tls", required_argument, NULL, TLS},
	{"help", no_argument, NULL, 'h'},
	{NULL, 0, NULL, 0},
};

struct arguments {
	struct import_settings settings;
	struct source_options from;
	bool json, help;
};

/* These functions return NULL, or a sentence that the caller frees. */

static char *option_take(struct arguments *a, int option, char **argv)
{
	struct import_settings *s = &a->settings;

	a->help |= option == 'h';
	a->json |= option == JSON;
	s->is_dry_run |= option == DRY_RUN;
	s->only_removes |= option == REMOVE;
	s->is_quiet |= option == QUIET;
	switch (option) {
	case ROOT:
		s->root = optarg;
		s->has_default_root = false;
		return NULL;
	case SERVERS:
		s->cell.servers = optarg;
		return NULL;
	case CELL:
		s->cell.cell = optarg;
		return NULL;
	case TLS:
		s->cell.tls = optarg;
		return NULL;
	default:
		return option == '?' ? option_trouble(argv, options)
				     : source_option_take(&a->from, option, optarg);
	}
}

static char *arguments_check(struct arguments *a, int count, char **words)
{
	struct import_settings *s = &a->settings;
	const char *trouble;
	struct bytes cell, inner;

	if (path_parse(bytes_of_text(s->root), &cell, &inner, &trouble) != ERROR_OK)
		return mem_format("--zookeeper-root %s: %s", s->root, trouble);
	if (inner.size == 1)
		return mem_strdup("--zookeeper-root is a path below the cell's root");
	if (s->only_removes)
		return count == 0 && !s->is_dry_run
			       ? NULL
			       : mem_strdup("--remove-remains takes no source, and no --dry-run");
	if (count != 1)
		return mem_strdup("name the servers of one ZooKeeper, with commas between them");
	return source_options_finish(&a->from, words[0]);
}

static int run(struct arguments *a)
{
	struct import_result result;
	int code;

	/* A reader of the progress that has gone must not leave the import half done. */
	signal(SIGPIPE, SIG_IGN);
	a->settings.source = a->from.source;
	a->settings.cell.command = IMPORT_PROGRAM;
	a->settings.cell.connect_ns = a->settings.source.timeout_ns;
	import_run(&a->settings, &result);
	code = import_report(&result, a->json);
	tree_free(result.tree);
	free(result.trouble);
	free(result.root);
	free(result.root_note);
	free(result.room_note);
	free(result.undo_trouble);
	/* A shell stops its script only if the signal has ended the command. */
	if (result.outcome == IMPORT_INTERRUPTED && progress_signal() != 0)
		raise(progress_signal());
	return code;
}

int command_import_zookeeper(int argc, char **argv)
{
	struct arguments *a = mem_zalloc(sizeof(*a));
	int option, code = EXIT_USAGE;
	char *trouble = NULL;

	a->settings.root = "/ls/local/zookeeper";
	a->settings.has_default_root = true;
	source_options_init(&a->from);
	opterr = 0;
	while (trouble == NULL && (option = getopt_long(argc, argv, "h", options, NULL)) != -1)
		trouble = option_take(a, option, argv);
	if (trouble == NULL && !a->help)
		trouble = arguments_check(a, argc - optind, argv + optind);
	if (a->help)
		code = fputs(help_text, stdout) < 0;
	else if (trouble != NULL)
		complain(IMPORT_PROGRAM, "%s; see --help", trouble);
	else
		code = run(a);
	free(trouble);
	source_options_release(&a->from);
	free(a);
	return code;
}
