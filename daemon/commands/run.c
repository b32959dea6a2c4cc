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
#include "support/service.h"

static const char run_text[] =
	"usage: chubbyd run --data DIR [options]\n"
	"\n"
	"Runs one replica on the data directory DIR. Stops gracefully on SIGTERM and SIGINT: a\n"
	"master hands over first. On SIGHUP it reads the settings again.\n"
	"\n"
	"  --check                say whether it would start, and change nothing\n"
	"  --config FILE          settings, key = value under [chubbyd]; flags win over it\n"
	"  --data DIR             the data directory\n"
	"  --listen HOST:PORT     where clients come in (default: as given to chubbyd init)\n"
	"  --listen-peer HOST:PORT, --listen-web HOST:PORT   likewise\n"
	"  --listen-unix PATH     a UNIX socket for clients of this machine, who are known by\n"
	"                         their user and need no certificate\n"
	"  --advertise HOST:PORT  where clients reach it, if elsewhere: by a forwarded port\n"
	"  --new-cell NAME        if DIR holds no store, wait until `chubby cell init` makes this\n"
	"                         replica a member of the new cell NAME\n"
	"  --join HOST:PORT,...   where clients reach some of the other replicas: if DIR holds no\n"
	"                         store, this member lost its disk, and asks them to admit it\n"
	"  --advertise-peer HOST:PORT   which member it is then: where the others reach it\n"
	"                         (default: --listen-peer)\n"
	"  --tls DIR              encrypt the port for clients: DIR holds tls.crt, tls.key and\n"
	"                         ca.crt, the authorities of the clients' certificates\n"
	"  --tls-peer DIR         the same for the port for replicas, with another authority\n"
	"  --lease-ms N           master lease, 100..10000 (400)\n"
	"  --heartbeat-ms N       at most a third of the lease (100)\n"
	"  --drift-ppm N          bound of each clock's rate error (10000)\n"
	"  --keep-slots N         slots kept for replicas that were away (500000)\n"
	"  --trust-last-write yes start although this replica may have forgotten something, when\n"
	"                         the replicas that know what it was are gone for ever\n"
	"  --distrust-disk yes    after a power cut wait until all other replicas have sent what\n"
	"                         this disk may have lost, although it had been synced\n"
	"  --backup-directory DIR make scheduled backups there (default: none)\n"
	"  --backup-every TIME    how often, such as 30m, 6h or 1d (1d)\n"
	"  --backup-keep N        how many backups to keep (7)\n"
	"  --audit-log FILE       write down who does what, and what is refused\n"
	"  --audit-keep N         how many full files of it to keep (5)\n"
	"  --log-level LEVEL      error, warning, info or debug (info)\n"
	"  --log-format FORMAT    text, json, or auto: text, or what systemd's journal\n"
	"                         wants (auto)\n"
	"  --slow-ms N            log changes that take longer, and what they waited for; 0: none\n"
	"                         (500)\n"
	"  --core-files yes       leave core files although they may hold keys\n"
	"  --insecure-plaintext-beyond-loopback yes\n"
	"                         listen elsewhere than on loopback without encryption and\n"
	"                         authentication: whoever reaches the port may do anything\n"
	"  --plaintext-web-beyond-loopback yes\n"
	"                         the same for the web pages alone, which can change nothing:\n"
	"                         for a monitoring system on another machine\n"
	"  --web-pages WHICH      all, or metrics: only /metrics and the health checks, and no\n"
	"                         status page, which shows all locks to everybody (all)\n";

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

/* Lets an empty directory become that of a member, if the settings say how. False: the process ends
 * with *ret_code. */
static bool await_store(const struct config *config, int *ret_code)
{
	enum blank_end end = BLANK_END_GO_ON;

	if (config->new_cell != NULL && !store_is_there(config->data)) {
		prepare_signals();
		end = blank_run(config);
	}
	*ret_code = end == BLANK_END_STOPPED ? 0 : 1;
	return end == BLANK_END_GO_ON && rejoin_cell(config);
}

int command_run(int argc, char **argv)
{
	struct run_flags flags = {0};
	const char *state_anew;
	char *trouble;
	struct config config;
	enum replica_exit result;
	int code;

	block_sighup();
	config_init(&config);
	trouble = run_settings(argc, argv, &config, &flags);
	if (trouble != NULL || flags.help || flags.check) {
		code = trouble != NULL ? refuse(trouble) : flags.help ? help() : run_check(&config);
		config_release(&config);
		return code;
	}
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
	if (!await_store(&config, &code)) {
		config_release(&config);
		return code;
	}
	prepare_signals();
	result = replica_run(&config);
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
		execv("/proc/self/exe", argv - 1);
		log_error("cannot start again: %s", strerror(errno));
		return 1;
	}
	return result == REPLICA_STOPPED ? 0 : code;
}
