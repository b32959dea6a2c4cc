/* `chubbyd export-zookeeper`. Failures go to standard error, also beside JSON. */
#include <stdlib.h>

#include "base/check.h"
#include "base/formats/json.h"
#include "base/os/complain.h"
#include "base/units.h"
#include "commands/commands.h"
#include "zookeeper/export/export.h"
#include "zookeeper/import/progress.h"
#include "zookeeper/import/source_options.h"
#include "zookeeper/import/tree_report.h"
#include "zookeeper/protocol/zookeeper.h"

#define PROGRAM "chubbyd export-zookeeper"

static const char help_text[] =
	"usage: chubbyd export-zookeeper [options] HOST:PORT[,HOST:PORT...][/PATH] DIR\n"
	"\n"
	"Reads the persistent nodes from a ZooKeeper gateway (the source), and writes them to\n"
	"DIR/version-2 as a ZooKeeper snapshot, with their ACLs, versions, timestamps, zxids\n"
	"and sequence counters. Stop all clients first. Copy that directory into the dataDir\n"
	"of every ZooKeeper server. With /PATH, only that subtree is exported.\n"
	"\n" SOURCE_CREDENTIALS_HELP
	"  --timeout TIME         maximum wait for the source (default: 30s)\n"
	"  --json                 print the result as JSON\n"
	"  --quiet                do not show progress\n"
	"\n"
	"Exit status: 0 success; 1 a node is unreadable or DIR is unusable; 64 usage error; 69\n"
	"no response; 75 the source changed; 77 permission denied. See\n"
	"chubbyd-export-zookeeper(8) for details.\n";

enum { JSON = SOURCE_OPTION_END, QUIET };

static const struct option options[] = {
	SOURCE_OPTIONS,
	{"json", no_argument, NULL, JSON},
	{"quiet", no_argument, NULL, QUIET},
	{"help", no_argument, NULL, 'h'},
	{NULL, 0, NULL, 0},
};

struct export
{
	struct source_options from;
	struct progress progress;
	bool json, is_checking;
	const char *outcome;
	enum error error;
	struct tree *tree; /* these three are owned */
	char *trouble, *snapshot_path;
};

static bool goes_on(void *context)
{
	struct export *x = context;
	const struct tree_figures *f = tree_figures(x->tree);

	progress_count(&x->progress, x->is_checking ? f->checked : f->nodes,
		       x->is_checking ? f->nodes : 0);
	return true;
}

/* Makes one pass over the source, and returns whether all nodes are usable. */
static bool pass(struct export *x, const char *phase)
{
	const struct tree_figures *f = tree_figures(x->tree);

	progress_phase(&x->progress, phase);
	x->error = source_pass(&x->from.source, x->tree, &x->trouble);
	if (x->error == ERROR_OK && f->refused > f->changed) {
		x->outcome = "refused";
		x->error = ERROR_GUARD_FAILED;
		x->trouble = mem_format("%zu %s cannot be exported", f->refused - f->changed,
					f->refused - f->changed == 1 ? "node" : "nodes");
	} else if (x->error == ERROR_OK && f->changed > 0) {
		x->outcome = "changed";
		x->error = ERROR_BUSY;
		x->trouble = mem_strdup("the source has changed; stop its clients, and try again");
	}
	return x->error == ERROR_OK;
}

static void export_run(struct export *x, const char *directory)
{
	x->outcome = "failed";
	x->from.source.goes_on = goes_on;
	x->from.source.context = x;
	x->tree = tree_new(BYTES_NONE, x->from.source.subtree);
	x->trouble = data_directory_prepare(directory);
	if (x->trouble != NULL || !pass(x, "reading the source"))
		return;
	tree_check(x->tree);
	x->is_checking = true;
	if (!pass(x, "checking that the source has not changed"))
		return;
	progress_phase(&x->progress, "writing the snapshot");
	x->trouble = data_directory_write(directory, x->tree, &x->snapshot_path);
	if (x->trouble == NULL)
		x->outcome = "exported";
}

static void show_json(const struct export *x)
{
	const bool failed = x->trouble != NULL;
	struct buffer b;
	bool ok;

	buffer_init(&b, TREE_JSON_MAX_BYTES);
	ok = json_add(&b, "{\"outcome\": \"%s\", \"%s\": ", x->outcome,
		      failed ? "message" : "snapshot") &&
	     json_text(&b, bytes_of_text(failed ? x->trouble : x->snapshot_path)) &&
	     tree_json(x->tree, &b) && json_add(&b, "}\n");
	CHECK(ok);
	fwrite(b.data, 1, b.size, stdout);
	buffer_release(&b);
}

/* A server cannot load a snapshot with a node that is much larger than its limit. */
static void large_nodes_warn(struct tree *t)
{
	const struct tree_node *const *nodes = tree_nodes(t);
	size_t largest_bytes = 0;

	for (size_t i = 0; i < tree_figures(t)->nodes; i++) {
		if (nodes[i]->contents.size > largest_bytes)
			largest_bytes = nodes[i]->contents.size;
	}
	if (largest_bytes > ZOOKEEPER_FRAME_MAX_BYTES)
		complain(PROGRAM,
			 "the largest node has %zu bytes: set jute.maxbuffer above that "
			 "on all ZooKeeper servers",
			 largest_bytes);
}

static int export_report(const struct export *x)
{
	const struct tree_figures *f = tree_figures(x->tree);
	char size[32];

	tree_complain(x->tree, PROGRAM);
	if (x->trouble != NULL)
		complain(PROGRAM, "%s", x->trouble);
	else
		large_nodes_warn(x->tree);
	size_format(f->contents_bytes, size, sizeof(size));
	if (x->json)
		show_json(x);
	else if (x->trouble == NULL)
		printf("exported %zu %s with %s of contents to %s\n", f->nodes,
		       f->nodes == 1 ? "node" : "nodes", size, x->snapshot_path);
	if (x->error != ERROR_OK)
		return error_exit_code(x->error);
	return fflush(stdout) != 0 || x->trouble != NULL;
}

int command_export_zookeeper(int argc, char **argv)
{
	struct export *x = mem_zalloc(sizeof(*x));
	int option, code = EXIT_USAGE;
	char *trouble = NULL;
	bool help = false;

	source_options_init(&x->from);
	x->progress.program = PROGRAM;
	opterr = 0;
	while (trouble == NULL && (option = getopt_long(argc, argv, "h", options, NULL)) != -1) {
		help |= option == 'h';
		x->json |= option == JSON;
		x->progress.is_quiet |= option == QUIET;
		trouble = option == '?' ? option_trouble(argv, options)
					: source_option_take(&x->from, option, optarg);
	}
	if (trouble == NULL && !help)
		trouble = argc - optind == 2
				  ? source_options_finish(&x->from, argv[optind])
				  : mem_strdup("give a gateway's address and a directory");
	if (help) {
		code = fputs(help_text, stdout) < 0;
	} else if (trouble != NULL) {
		complain(PROGRAM, "%s; see --help", trouble);
	} else {
		export_run(x, argv[optind + 1]);
		code = export_report(x);
	}
	free(trouble);
	free(x->trouble);
	free(x->snapshot_path);
	tree_free(x->tree);
	source_options_release(&x->from);
	free(x);
	return code;
}
