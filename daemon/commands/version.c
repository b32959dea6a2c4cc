/* chubbyd version: prints the version of this program, and of the libraries that it has loaded. */
#include "commands/commands.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/version.h"
#include "net/net.h"
#include "tls/tls.h"

static const char usage_text[] =
	"usage: chubbyd version [--verbose]\n"
	"\n"
	"Prints the version of chubbyd.\n"
	"\n"
	"  --verbose   also print the versions of the gRPC, OpenSSL and SQLite libraries in use\n";

static bool has_option(int argc, char **argv, const char *option)
{
	for (int i = 1; i < argc; i++) {
		if (strcmp(argv[i], option) == 0)
			return true;
	}
	return false;
}

/* Ignores unknown arguments, for compatibility with scripts that pass some. */
int command_version(int argc, char **argv)
{
	if (has_option(argc, argv, "--help")) {
		fputs(usage_text, stdout);
		return 0;
	}
	puts("chubbyd " PROJECT_VERSION);
	if (has_option(argc, argv, "--verbose")) {
		char *grpc = net_grpc_version();

		printf("gRPC %s\nOpenSSL %s\nSQLite %s\n", grpc, tls_openssl_version(),
		       store_sqlite_version);
		free(grpc);
	}
	/* Scripts parse standard output, and all the output of --version. */
	if (project_commit[0] != '\0' && argv[0][0] != '-' && fflush(stdout) == 0)
		fprintf(stderr, "commit %s\n", project_commit);
	return 0;
}
