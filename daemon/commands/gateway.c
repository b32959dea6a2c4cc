/* `chubbyd gateway`: prepares the process, and runs one gateway in the foreground. */
#include <stdio.h>
#include <stdlib.h>

#include "base/os/complain.h"
#include "commands/commands.h"
#include "commands/process.h"
#include "config/config.h"
#include "gateway/cell_link.h"
#include "gateway/gateway.h"

#define PROGRAM "chubbyd gateway"

static const char gateway_text[] =
	"usage: chubbyd gateway [--zookeeper HOST:PORT] [options]\n"
	"\n"
	"Serves ZooKeeper's clients from a cell. It stores nothing: run several, and give the\n"
	"clients all their addresses. Stops on SIGTERM and SIGINT; the clients' sessions go on at\n"
	"another gateway. On SIGHUP it reads the settings again.\n"
	"\n"
	"  --check                say whether the settings and their files can be used\n"
	"  --config FILE          settings, key = value under [gateway]; flags win over it. Only\n"
	"                         the file may have super-digest = USER:HASH, for all rights\n"
	"  --zookeeper HOST:PORT  where clients come in; auto: a free port (127.0.0.1:2181)\n"
	"  --zookeeper-root PATH  the node that clients see as / (/ls/local/zookeeper)\n"
	"  --zookeeper-tls DIR    encrypt that port: DIR holds tls.crt, tls.key and ca.crt, the\n"
	"                         authorities of the clients' certificates\n"
	"  --client-certificates WORD   required or optional (required)\n" CELL_LINK_HELP
	"  --min-session-timeout TIME, --max-session-timeout TIME\n"
	"                         the timeouts that clients get, up to 2m (4s, 40s)\n"
	"  --max-connections N    in all (50000)\n"
	"  --max-connections-per-address N   (15000)\n"
	"  --max-watches N        of one client (100000)\n"
	"  --max-buffered-mib N   for the requests and answers of all clients (1024)\n"
	"  --listen-web HOST:PORT   serve /metrics and the health checks there (default: nowhere)\n"
	"  --log-level LEVEL      error, warning, info or debug (info)\n"
	"  --log-format FORMAT    text, json, or auto (auto)\n"
	"  --core-files yes       leave core files although they may hold keys\n"
	"  --insecure-plaintext-beyond-loopback yes\n"
	"                         listen elsewhere than on loopback without encryption\n"
	"  --plaintext-web-beyond-loopback yes\n"
	"                         the same for the web pages alone\n";

static bool has_keys(const struct gateway_settings *s)
{
	const char *usual = getenv("CHUBBY_TLS");

	return s->zookeeper_tls != NULL || s->tls != NULL || (usual != NULL && usual[0] != '\0');
}

int command_gateway(int argc, char **argv)
{
	struct gateway_settings s;
	char *trouble = gateway_settings_read(argc, argv, &s);
	enum gateway_exit result = trouble != NULL ? GATEWAY_WRONG_SETTINGS : GATEWAY_STOPPED;

	if (trouble == NULL && s.help) {
		fputs(gateway_text, stdout);
	} else if (trouble == NULL) {
		config_log_set(s.log_level, s.log_format);
		process_prepare(s.die_with_parent, has_keys(&s) && !s.core_files);
		result = gateway_run(&s, &trouble);
	}
	if (trouble != NULL)
		complain(PROGRAM, "%s", trouble);
	else if (s.check && !s.help)
		puts("the settings can be used");
	free(trouble);
	gateway_settings_release(&s);
	return result == GATEWAY_STOPPED ? 0 : result == GATEWAY_WRONG_SETTINGS ? EXIT_USAGE : 1;
}
