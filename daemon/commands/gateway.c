/* `chubbyd gateway`: prepares the process, and runs one gateway in the foreground. */
#include <stdio.h>
#include <stdlib.h>

#include "base/os/complain.h"
#include "commands/commands.h"
#include "commands/process.h"
#include "config/config.h"
#include "gateway/cell_link.h"
#include "gateway/gateway.h"
#include "replica/resources/memory_limit.h"

#define PROGRAM "chubbyd gateway"

static const char gateway_text[] =
	"usage: chubbyd gateway [--zookeeper HOST:PORT] [--http HOST:PORT] [options]\n"
	"\n"
	"Serves ZooKeeper clients, the HTTP API for claims, or both, from a cell. Gateways are\n"
	"stateless: run several, and give clients all their addresses. SIGTERM and SIGINT stop\n"
	"the gateway, and its clients continue on another. SIGHUP reloads the settings.\n"
	"Defaults are in parentheses.\n"
	"\n"
	"  --check                validate the settings and certificates, then exit\n"
	"  --config FILE          read key = value settings under [gateway]; flags override them.\n"
	"                         The superuser (super-digest = USER:HASH) can only be set there\n"
	"  --http HOST:PORT       serve the HTTP API; auto picks a free port (disabled).\n"
	"                         To serve ZooKeeper clients as well, also give --zookeeper\n"
	"  --http-tls DIR         serve HTTPS; DIR contains tls.crt and tls.key\n"
	"  --http-secrets FILE    require bearer secrets; FILE has lines NAME DIRECTORY SECRET\n"
	"  --http-max-waiters N   maximum number of requests that wait for a lock (10000)\n"
	"  --zookeeper HOST:PORT  client listen address, or auto for a free port (127.0.0.1:2181)\n"
	"  --zookeeper-root PATH  the node that clients see as / (/ls/local/zookeeper)\n"
	"  --root-acl NAME        make the root private to the principals in /ls/CELL/acl/NAME\n"
	"                         (the root inherits the ACLs of its parent)\n"
	"  --zookeeper-tls DIR    use TLS on the client port; DIR contains tls.crt, tls.key and\n"
	"                         ca.crt (the CAs trusted for client certificates)\n"
	"  --sasl-users FILE      enable SASL DIGEST-MD5; FILE has lines NAME = PASSWORD, or is\n"
	"                         a JAAS file with a Server section (disabled)\n"
	"  --sasl-super-users LIST   SASL users who bypass all znode ACLs (none)\n"
	"  --client-certificates WORD   required or optional (required)\n" CELL_LINK_HELP
	"  --min-session-timeout TIME, --max-session-timeout TIME\n"
	"                         range of client session timeouts, up to 2m (4s, 40s)\n"
	"  --max-connections N    maximum number of client connections (50000)\n"
	"  --max-connections-per-address N   maximum connections from one IP address (15000)\n"
	"  --max-watches N        maximum watches per client (100000)\n"
	"  --max-frame-bytes N    maximum request size, like jute.maxbuffer (1048575)\n"
	"  --max-buffered-mib N   total buffer limit for requests and responses, in MiB\n"
	"                         (a third of the memory limit, at most 1024)\n"
	"  --four-letter-words LIST   allowed commands, or * for all\n"
	"                         (ruok,isro,srvr,stat,mntr,conf,envi)\n"
	"  --report-standalone yes    do not report a leader and followers to monitors (no)\n"
	"  --listen-web HOST:PORT   listen address for /metrics and health checks (disabled)\n"
	"  --log-level LEVEL      error, warning, info or debug (info)\n"
	"  --log-format FORMAT    text, json or auto (auto)\n"
	"  --core-files yes       allow core dumps, which may contain private keys (no)\n"
	"  --quota-errors yes     report a full cell as QuotaExceeded (no)\n"
	"  --insecure-plaintext-beyond-loopback yes\n"
	"                         allow non-loopback addresses without TLS (no)\n"
	"  --insecure-http-without-secrets yes\n"
	"                         serve the HTTP API on any address without authentication (no)\n"
	"  --plaintext-web-beyond-loopback yes\n"
	"                         allow a non-loopback address for the web port only (no)\n";

static bool has_keys(const struct gateway_settings *s)
{
	const char *usual = getenv("CHUBBY_TLS");

	return s->zookeeper_tls != NULL || s->sasl_users != NULL || s->tls != NULL ||
	       s->http_tls != NULL || s->http_secrets != NULL ||
	       (usual != NULL && usual[0] != '\0');
}

int command_gateway(int argc, char **argv)
{
	struct gateway_settings s;
	char *trouble = gateway_settings_read(argc, argv, memory_limit(1), &s);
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
