#include "config/run_settings.h"

#include <getopt.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/os/complain.h"

static const struct option options[] = {
	{"config", required_argument, NULL, 0},
	{"data", required_argument, NULL, 0},
	{"listen", required_argument, NULL, 0},
	{"listen-peer", required_argument, NULL, 0},
	{"listen-web", required_argument, NULL, 0},
	{"listen-unix", required_argument, NULL, 0},
	{"advertise", required_argument, NULL, 0},
	{"advertise-peer", required_argument, NULL, 0},
	{"join", required_argument, NULL, 0},
	{"new-cell", required_argument, NULL, 0},
	{"tls", required_argument, NULL, 0},
	{"tls-peer", required_argument, NULL, 0},
	{"tls-web", required_argument, NULL, 0},
	{"tls-refuse-in-handshake", required_argument, NULL, 0},
	{"lease-ms", required_argument, NULL, 0},
	{"heartbeat-ms", required_argument, NULL, 0},
	{"drift-ppm", required_argument, NULL, 0},
	{"keep-slots", required_argument, NULL, 0},
	{"trust-last-write", required_argument, NULL, 0},
	{"distrust-disk", required_argument, NULL, 0},
	{"backup-directory", required_argument, NULL, 0},
	{"backup-every", required_argument, NULL, 0},
	{"backup-keep", required_argument, NULL, 0},
	{"audit-log", required_argument, NULL, 0},
	{"audit-keep", required_argument, NULL, 0},
	{"log-level", required_argument, NULL, 0},
	{"log-format", required_argument, NULL, 0},
	{"slow-ms", required_argument, NULL, 0},
	{"web-principals", required_argument, NULL, 0},
	{"client-expiry-warning", required_argument, NULL, 0},
	{"wait-alert-directories", required_argument, NULL, 0},
	{"stop-wait", required_argument, NULL, 0},
	{"stop-wait-standbys", required_argument, NULL, 0},
	{"core-files", required_argument, NULL, 0},
	{"insecure-plaintext-beyond-loopback", required_argument, NULL, 0},
	{"plaintext-web-beyond-loopback", required_argument, NULL, 0},
	{"web-pages", required_argument, NULL, 0},
	{"die-with-parent", required_argument, NULL, 0},
	{"check", no_argument, NULL, 'c'},
	{"help", no_argument, NULL, 'h'},
	{NULL, 0, NULL, 0},
};

/* Takes one flag, "--name value" or "--name=value". The first pass reads the file, the second one
 * takes all other flags. */
static char *take(int c, int which, bool first, char **argv, struct config *config,
		  struct run_flags *flags)
{
	bool file = c == 0 && strcmp(options[which].name, "config") == 0;
	char *trouble = NULL;
	enum error e = ERROR_OK;

	if (c == 'h')
		flags->help = true;
	else if (c == 'c')
		flags->check = true;
	else if (c != 0)
		return option_trouble(argv, options);
	else if (first && file)
		e = config_read_file(config, optarg, &trouble);
	else if (!first && !file)
		e = config_set(config, options[which].name, optarg, &trouble);
	return e == ERROR_OK ? NULL : trouble;
}

char *run_settings(int argc, char **argv, struct config *config, struct run_flags *ret_flags)
{
	char *trouble = NULL;
	int which = 0, c;

	opterr = 0;
	config->argc = argc;
	config->argv = argv;
	for (int pass = 0; pass < 2; pass++) {
		optind = 1;
		config->given = 0;
		while ((c = getopt_long(argc, argv, "h", options, &which)) != -1) {
			trouble = take(c, which, pass == 0, argv, config, ret_flags);
			if (trouble != NULL || ret_flags->help)
				return trouble;
		}
	}
	if (optind < argc)
		return mem_format("\"%s\" is not understood", argv[optind]);
	return config_check(config, &trouble) == ERROR_OK ? NULL : trouble;
}
