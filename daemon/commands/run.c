/* `chubbyd run`: prepares the process, and runs one replica in the foreground. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/os/complain.h"
#include "blank/host.h"
#include "support/log.h"
#include "chubby.h"
#include "commands/commands.h"
#include "config/config.h"
#include "commands/process.h"
#include "commands/rejoin.h"
#include "blank/volume.h"
#include "commands/run_check.h"
#include "config/run_settings.h"
#include "commands/sandbox.h"
#include "replica/replica.h"
#include "replica/resources/memory_limit.h"
#include "support/service.h"
#include "tls/tls.h"
#include "web/web.h"

static const char run_text[] =
	"usage: chubbyd run --data DIR [options]\n"
	"\n"
	"Runs one replica in the foreground. SIGTERM and SIGINT stop it gracefully; a master\n"
	"first hands over to another replica. SIGHUP reloads the settings. Defaults are in\n"
	"parentheses. See chubbyd(8) for details.\n"
	"\n"
	"  --check                check whether the replica could start, then exit\n"
	"  --config FILE          read key = value settings under [chubbyd]; flags override them\n"
	"  --data DIR             data directory\n"
	"  --listen HOST:PORT     client listen address (as given to chubbyd init)\n"
	"  --listen-peer HOST:PORT, --listen-web HOST:PORT\n"
	"                         peer and web listen addresses (as given to chubbyd init)\n"
	"  --listen-unix PATH     UNIX socket for local clients, which are identified by user ID\n"
	"                         and need no certificate (disabled)\n"
	"  --advertise HOST:PORT  address announced to clients (as given to chubbyd init)\n"
	"  --new-cell NAME        if DIR has no replica data, wait for `chubby cell init` to\n"
	"                         create the cell NAME\n"
	"  --join HOST:PORT,...   client addresses of other replicas; if DIR has no replica data,\n"
	"                         assume that the disk was lost and rejoin through them\n"
	"  --advertise-peer HOST:PORT   address that other replicas connect to; identifies this\n"
	"                         member when it rejoins (same as --listen-peer)\n"
	"  --tls DIR              use TLS on the client port; DIR contains tls.crt, tls.key and\n"
	"                         ca.crt (the CAs trusted for client certificates)\n"
	"  --tls-peer DIR         use TLS on the peer port; requires a separate CA\n"
	"  --client-expiry-warning TIME\n"
	"                         report client certificates that expire within TIME (14d)\n"
	"  --tls-web yes          use TLS on the web port; pages and metrics then require a\n"
	"                         client certificate with the role look (no)\n"
	"  --web-principals yes   list principals on a web port without TLS (no)\n"
	"  --tls-refuse-in-handshake yes\n"
	"                         fail the TLS handshake of clients without an accepted\n"
	"                         certificate, including gRPC health checks (no)\n"
	"  --lease-ms N           least master lease, 100 to 10000; sets failover time (400)\n"
	"  --heartbeat-ms N       lease renewal interval, at most a third of the lease (100)\n"
	"  --drift-ppm N          maximum clock drift, in parts per million (10000)\n"
	"  --keep-slots N         log entries retained for lagging replicas (500000)\n"
	"  --trust-last-write yes do not wait for permanently lost replicas to confirm this\n"
	"                         replica's data; can lose acknowledged writes (no)\n"
	"  --distrust-disk yes    assume that a power failure can lose synced writes, and recover\n"
	"                         them from all other replicas before voting again (no)\n"
	"  --stop-wait TIME       after SIGTERM, keep serving for up to TIME while the quorum\n"
	"                         needs this replica; SIGINT or a second SIGTERM stops it (0)\n"
	"  --stop-wait-standbys yes\n"
	"                         within stop-wait, also wait until a large fleet has opened its\n"
	"                         standby connections to the other replicas (no)\n"
	"  --backup-directory DIR directory for scheduled backups (disabled)\n"
	"  --backup-every TIME    backup interval, such as 30m, 6h or 1d (1d)\n"
	"  --backup-keep N        number of backups to keep (7)\n"
	"  --audit-log FILE       record client operations and permission denials (disabled)\n"
	"  --audit-keep N         number of rotated audit logs to keep (5)\n"
	"  --log-level LEVEL      error, warning, info or debug (info)\n"
	"  --log-format FORMAT    text, json, or auto, which detects the systemd journal (auto)\n"
	"  --slow-ms N            log writes that take at least N milliseconds; 0 disables (500)\n"
	"  --wait-alert-directories PATH,...\n"
	"                         up to 16 directories in which long waits and holds raise alerts\n"
	"  --core-files yes       allow core dumps, which may contain private keys (no)\n"
	"  --insecure-plaintext-beyond-loopback yes\n"
	"                         allow non-loopback addresses without TLS; anyone who can reach\n"
	"                         the port has full access (no)\n"
	"  --plaintext-web-beyond-loopback yes\n"
	"                         allow a non-loopback address for the read-only web port, for\n"
	"                         remote monitoring (no)\n"
	"  --web-pages WHICH      all; metrics, for only /metrics and health checks; or local,\n"
	"                         which adds the status page for loopback connections; the\n"
	"                         status page is unauthenticated without --tls-web (all)\n";

/* Blocks SIGHUP, so that one that comes during the start also has the settings read again. It never
 * ends the replica, so a terminal may close. nohup leaves the signal ignored, but Linux keeps one
 * that is blocked all the same. */
static void block_sighup(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGHUP);
	pthread_sigmask(SIG_BLOCK, &set, NULL);
}

static void prepare_signals(void)
{
	sigset_t set;

	signal(SIGPIPE, SIG_IGN);
	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGUSR1);
	pthread_sigmask(SIG_BLOCK, &set, NULL);
}

static int refuse(char *trouble)
{
	complain("chubbyd run", "%s", trouble);
	free(trouble);
	return EXIT_USAGE;
}

static int help(void)
{
	fputs(run_text, stdout);
	return 0;
}

/* Logs that the sandbox hides the data directory, since the system then says that the directory
 * does not exist. */
static void log_sandbox(const struct config *config)
{
	bool is_service = getppid() == 1 && getenv("NOTIFY_SOCKET") != NULL;
	char *trouble = is_service && access(config->data, W_OK | X_OK) != 0
				? sandbox_trouble(config->data)
				: NULL;

	if (trouble != NULL)
		log_error("%s", trouble);
	free(trouble);
}

/* Leaves the time for the next start of this process. */
static void note_state_anew(void)
{
	char text[24];

	snprintf(text, sizeof(text), "%lld", (long long)clock_now_ns());
	setenv(CONFIG_STATE_ANEW_VARIABLE, text, 1);
}

/* Tells whether it is useless to start this again, as systemd would. Supervisors other than systemd
 * only know status 1. */
static bool is_restart_useless(const char *data)
{
	char *place = NULL;
	bool late;

	if (store_is_there(data) || getenv("NOTIFY_SOCKET") == NULL)
		return false;
	late = volume_check(data, VOLUME_FSTAB, &place) == VOLUME_MISSING;
	if (late)
		log_error("no volume is mounted at %s, as " VOLUME_FSTAB " wants it", place);
	free(place);
	return !late;
}

/* Answers liveness probes while the replica waits for admission, a volume or disk space, or reads
 * its data: a restart would speed up none of these. Returns NULL if there is no usable address; the
 * replica reports that when it opens its own pages. */
static struct web *open_startup_web(const struct config *c)
{
	const struct web_config config = {
		.address = c->listen_web,
		.beyond_loopback = c->insecure_plaintext_beyond_loopback ||
				   c->plaintext_web_beyond_loopback,
		.is_starting = true,
		.tls = c->tls_web ? c->tls : NULL,
	};
	struct web *web = NULL;
	char *trouble = NULL;

	if (c->listen_web != NULL && c->listen_web[0] != '\0' &&
	    web_open(&config, &web, &trouble) != ERROR_OK)
		free(trouble);
	return web;
}

/* Lets an empty directory become that of a member, if the settings say how. False: the process ends
 * with *ret_code. */
static bool await_store(const struct config *config, struct web **ret_web, int *ret_code)
{
	enum blank_end end = BLANK_END_GO_ON;
	struct web *web;

	/* Threads inherit the signal mask. */
	prepare_signals();
	if (config->new_cell != NULL && !store_is_there(config->data))
		end = blank_run(config);
	*ret_code = end == BLANK_END_STOPPED ? 0 : 1;
	if (end != BLANK_END_GO_ON)
		return false;
	web = open_startup_web(config);
	if (!rejoin_cell(config)) {
		web_close(web);
		return false;
	}
	*ret_web = web;
	return true;
}

int command_run(int argc, char **argv)
{
	struct run_flags flags = {0};
	const char *state_anew;
	char *trouble;
	struct config config;
	enum replica_exit result;
	struct web *web = NULL;
	int code;

	block_sighup();
	/* With tls-web, the web port uses OpenSSL before net_open() does. */
	tls_keep_until_exit();
	config_init(&config);
	trouble = run_settings(argc, argv, &config, &flags);
	if (trouble != NULL || flags.help || flags.check) {
		code = trouble != NULL ? refuse(trouble) : flags.help ? help() : run_check(&config);
		config_release(&config);
		return code;
	}
	memory_limit_prepare();
	config_apply_log(&config);
	config.stand_back = getenv(CONFIG_STAND_BACK_VARIABLE) != NULL;
	unsetenv(CONFIG_STAND_BACK_VARIABLE);
	state_anew = getenv(CONFIG_STATE_ANEW_VARIABLE);
	if (state_anew != NULL)
		config.state_anew_ns = strtoll(state_anew, NULL, 10);
	process_prepare(config.die_with_parent, config.tls != NULL && !config.core_files);
	/* This replica may have to ask the others, as their client, to admit it again. */
	chubby_use_tls(config.tls != NULL ? config.tls : "");
	log_sandbox(&config);
	if (!await_store(&config, &web, &code)) {
		config_release(&config);
		return code;
	}
	prepare_signals();
	result = replica_run(&config, web);
	if (result == REPLICA_CLOCK_FAILED)
		_exit(EXIT_FAILURE);
	code = result == REPLICA_REFUSED && is_restart_useless(config.data) ? EXIT_USAGE : 1;
	config_release(&config);
	if (result == REPLICA_STORAGE_FAILED || result == REPLICA_RESTART ||
	    result == REPLICA_STATE_GIVEN_UP) {
		/* Start from the beginning, so that nothing in memory
		 * outlives what was on the disk. */
		log_info("reading the disk again");
		service_wait("Reads its disk again.");
		if (result == REPLICA_STORAGE_FAILED)
			setenv(CONFIG_STAND_BACK_VARIABLE, "1", 1);
		if (result == REPLICA_STATE_GIVEN_UP)
			note_state_anew();
		execv(process_program(), argv - 1);
		log_error("cannot start again: %s", strerror(errno));
		return 1;
	}
	return result == REPLICA_STOPPED ? 0 : code;
}
