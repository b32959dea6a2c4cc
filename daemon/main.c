/*
 * chubbyd: one replica of a Chubby cell, and the commands that make one.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>

#include "base/check.h"
#include "base/os/complain.h"
#include "base/os/fatal_signal.h"
#include "commands/commands.h"

static const char usage_text[] =
	"usage: chubbyd run --data DIR [options]     run one replica in the foreground\n"
	"       chubbyd reload PID                   reload a replica's settings\n"
	"       chubbyd init --cell NAME --replica ID=CLIENT,PEER[,WEB] ... --out DIR\n"
	"                                            create a new cell's data directories\n"
	"       chubbyd join --data DIR --from HOST:PORT,... --token TOKEN\n"
	"                                            create a new member's data directory\n"
	"       chubbyd dev --data DIR [--replicas N] [--port BASE] [--cell NAME]\n"
	"                                            run a development cell on loopback\n"
	"       chubbyd gateway [--zookeeper HOST:PORT] [--http HOST:PORT] [options]\n"
	"                                            serve ZooKeeper or HTTP clients\n"
	"       chubbyd verify FILE                  check a backup's integrity\n"
	"       chubbyd restore FILE --replica ID=CLIENT,PEER[,WEB] ... --out DIR\n"
	"                                            create a new cell from a backup\n"
	"       chubbyd import-zookeeper HOST:PORT,...\n"
	"                                            copy ZooKeeper data into a cell\n"
	"       chubbyd export-zookeeper HOST:PORT,... DIR\n"
	"                                            write znodes as a ZooKeeper snapshot\n"
	"       chubbyd version [--verbose]\n"
	"\n"
	"See `chubbyd COMMAND --help` or chubbyd(8) for details.\n";

int main(int argc, char **argv)
{
	const char *command = argc > 1 ? argv[1] : "--help";
	char dev[] = "chubbyd dev";

	/* Otherwise `ps` and `pkill` would see "exe" after a restart through /proc/self/exe, or the
	 * name of the archive's dynamic loader. */
	(void)prctl(PR_SET_NAME, program_invocation_short_name);
	mem_avoid_pauses();
	fatal_signals_init();
	fatal_signal_report_no_memory();
	if (strcmp(command, "run") == 0)
		return command_run(argc - 1, argv + 1);
	if (strcmp(command, "init") == 0)
		return command_init(argc - 1, argv + 1);
	if (strcmp(command, "verify") == 0)
		return command_verify(argc - 1, argv + 1);
	if (strcmp(command, "restore") == 0)
		return command_restore(argc - 1, argv + 1);
	if (strcmp(command, "export-zookeeper") == 0)
		return command_export_zookeeper(argc - 1, argv + 1);
	if (strcmp(command, "import-zookeeper") == 0)
		return command_import_zookeeper(argc - 1, argv + 1);
	if (strcmp(command, "join") == 0)
		return command_join(argc - 1, argv + 1);
	if (strcmp(command, "reload") == 0)
		return command_reload(argc - 1, argv + 1);
	if (strcmp(command, "gateway") == 0)
		return command_gateway(argc - 1, argv + 1);
	if (strcmp(command, "dev") == 0) {
		argv[1] = dev;
		return command_dev(argc - 1, argv + 1);
	}
	if (strcmp(command, "version") == 0 || strcmp(command, "--version") == 0)
		return command_version(argc - 1, argv + 1);
	if (strcmp(command, "help") == 0 || strcmp(command, "--help") == 0) {
		fputs(usage_text, argc > 1 ? stdout : stderr);
		return argc > 1 ? 0 : EXIT_USAGE;
	}
	complain("chubbyd", "there is no command \"%s\"", command);
	fputs(usage_text, stderr);
	return EXIT_USAGE;
}
