/*
 * `chubbyd dev`: runs a whole cell on loopback, for trying out and for tests. It is a supervisor in
 * the foreground: it makes the cell once, runs a process for each replica, restarts one that died
 * after half a second, and stops them all when it is told to.
 */
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/units.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/os/complain.h"
#include "config/config.h"
#include "support/log.h"
#include "base/time.h"
#include "commands/commands.h"
#include "commands/dev_internal.h"
#include "commands/dev_ports.h"
#include "wire/path.h"

#define RESTART_AFTER_NS (500 * NS_PER_MS)
#define STOP_WITHIN_NS (10 * NS_PER_S)
/* A replica that ends this soon after each of its first starts will never run. */
#define EARLY_NS (2 * NS_PER_S)
#define EARLY_ENDS_MAX 3

static const char dev_text[] =
	"usage: chubbyd dev --data DIR [--replicas N] [--port BASE|auto] [--cell NAME]\n"
	"                   [--tls] [--http[=PORT]] [--zookeeper[=PORT]] [--insecure-publish]\n"
	"                   [-- OPTIONS]\n"
	"\n"
	"Runs a development cell on loopback, in the foreground. To use it from a shell, run `.\n"
	"DIR/env`. SIGTERM or Ctrl-C stops all replicas. A replica that dies is restarted after\n"
	"half a second. If one fails three times without ever starting successfully, the\n"
	"command exits with status 1.\n"
	"\n"
	"  --data DIR             cell directory, created on first use; later starts need only\n"
	"                         this option\n"
	"  --replicas N           1 to 9 (default: 5); an even number tolerates no more failures\n"
	"                         than the odd number below it\n"
	"  --port BASE|auto       replica i uses BASE+i for clients, BASE+100+i for peers and\n"
	"                         BASE+200+i for its status page; auto picks free ports\n"
	"                         (default: 7400)\n"
	"  --cell NAME            cell name (default: local)\n"
	"  --tls                  encrypt all but the web ports, with certificates generated in\n"
	"                         DIR/tls; DIR/env selects an administrator certificate\n"
	"  --http[=PORT]          also serve the HTTP API for claims (default: 7480, or the next\n"
	"                         free port with --port auto); DIR/env sets CHUBBY_HTTP, and with\n"
	"                         --tls also CHUBBY_HTTP_SECRET\n"
	"  --zookeeper[=PORT]     also run a ZooKeeper gateway (default: 2181, or the next free\n"
	"                         port with --port auto); DIR/env sets CHUBBY_ZOOKEEPER\n"
	"  --insecure-publish     for a container: serve clients, the status page, HTTP and\n"
	"                         ZooKeeper on all IPv4 addresses; without --tls, anyone who can\n"
	"                         reach these ports has full access\n"
	"  -- OPTIONS             pass OPTIONS to each `chubbyd run`\n";

/* ---- the processes --------------------------------------------------------------------------- */

#define ARGUMENTS_MAX 72

/* Fills in the options of --insecure-publish, and returns their number. */
static int publish_arguments(const struct dev *d, const struct child *c, char **ret)
{
	const int port = d->base_port + (int)c->id;
	int n = 0;

	if (!d->tls)
		ret[n++] = mem_strdup("--insecure-plaintext-beyond-loopback=yes");
	if (c->id != 0) {
		ret[n++] = mem_format("--listen=0.0.0.0:%d", port);
		ret[n++] = mem_format("--listen-web=0.0.0.0:%d", port + WEB_PORT_OFFSET);
		ret[n++] = mem_strdup("--plaintext-web-beyond-loopback=yes");
	} else if (!d->tls) {
		ret[n++] = mem_strdup("--insecure-http-without-secrets=yes");
	}
	return n;
}

/* Fills in the command line of a child, which ends with NULL. The caller frees each word. */
static void child_arguments(const struct dev *d, const struct child *c, char *ret[ARGUMENTS_MAX])
{
	int n = 0;

	ret[n++] = mem_strdup(dev_program());
	ret[n++] = mem_strdup(c->id != 0 ? "run" : "gateway");
	if (c->id != 0) {
		ret[n++] = mem_strdup("--data");
		ret[n++] = mem_strdup(c->directory);
	} else {
		const char *host = d->publishes ? "0.0.0.0" : "127.0.0.1";
		char *servers = dev_servers(d);

		if (d->zookeeper.port != 0)
			ret[n++] = mem_format("--zookeeper=%s:%d", host, d->zookeeper.port);
		if (d->http.port != 0)
			ret[n++] = mem_format("--http=%s:%d", host, d->http.port);
		ret[n++] = mem_format("--servers=%s", servers);
		ret[n++] = mem_format("--cell=%s", d->cell);
		free(servers);
	}
	ret[n++] = mem_strdup("--die-with-parent");
	ret[n++] = mem_strdup("yes");
	if (d->tls && c->id != 0) {
		ret[n++] = dev_tls_option(d, c->id, "tls", "client-port");
		ret[n++] = dev_tls_option(d, c->id, "tls-peer", "peer-port");
	} else if (d->tls) {
		ret[n++] = dev_tls_option(d, 0, "tls", "administrator");
		if (d->zookeeper.port != 0) {
			ret[n++] = dev_tls_option(d, 1, "zookeeper-tls", "client-port");
			ret[n++] = mem_strdup("--root-acl=administer");
		}
		if (d->http.port != 0) {
			ret[n++] = dev_tls_option(d, 1, "http-tls", "client-port");
			ret[n++] = dev_tls_option(d, 0, "http-secrets", "http/secrets");
		}
	}
	if (d->publishes)
		n += publish_arguments(d, c, ret + n);
	for (int i = 0; c->id != 0 && i < d->extra_count && n < ARGUMENTS_MAX - 2; i++)
		ret[n++] = mem_strdup(d->extra[i]);
	ret[n] = NULL;
}

static void child_start(struct dev *d, struct child *c)
{
	char *output = mem_format("%s/log", c->directory);
	char *arguments[ARGUMENTS_MAX];
	posix_spawn_file_actions_t files;
	posix_spawnattr_t attributes;
	sigset_t none;
	int error;

	child_arguments(d, c, arguments);
	sigemptyset(&none);
	CHECK(posix_spawnattr_init(&attributes) == 0);
	posix_spawnattr_setsigmask(&attributes, &none);
	posix_spawnattr_setpgroup(&attributes, 0);
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETPGROUP);
	CHECK(posix_spawn_file_actions_init(&files) == 0);
	posix_spawn_file_actions_addopen(&files, 0, "/dev/null", O_RDONLY, 0);
	posix_spawn_file_actions_addopen(&files, 1, output, O_WRONLY | O_CREAT | O_APPEND, 0600);
	posix_spawn_file_actions_adddup2(&files, 1, 2);
	error = posix_spawn(&c->pid, arguments[0], &files, &attributes, arguments, environ);
	posix_spawn_file_actions_destroy(&files);
	posix_spawnattr_destroy(&attributes);
	if (error != 0) {
		log_error("cannot start %s: %s", c->name, strerror(error));
		c->pid = 0;
		c->start_at_ns = clock_now_ns() + RESTART_AFTER_NS;
	} else {
		char *pid = mem_format("%d\n", (int)c->pid);

		c->started_ns = clock_now_ns();
		dev_write_file(c->directory, "pid", pid);
		free(pid);
	}
	free(output);
	for (int i = 0; arguments[i] != NULL; i++)
		free(arguments[i]);
}

/* Returns the last line of a log that is not blank; the caller frees it. */
static char *last_line(const char *path)
{
	FILE *f = fopen(path, "re");
	char line[1024], last[1024] = "(its log is empty)";

	while (f != NULL && fgets(line, sizeof(line), f) != NULL) {
		line[strcspn(line, "\n")] = '\0';
		if (line[0] != '\0')
			memcpy(last, line, sizeof(last));
	}
	if (f != NULL)
		fclose(f);
	return mem_strdup(last);
}

/* Gives up when a replica fails at each start: another start does not help if the directory is no
 * replica's, or if another program has the port. */
static void judge_end(struct dev *d, struct child *c, int status)
{
	char *log, *words;

	if (!WIFEXITED(status) || clock_now_ns() - c->started_ns >= EARLY_NS)
		c->ran = true;
	if (c->ran || ++c->early_ends < EARLY_ENDS_MAX)
		return;
	log = mem_format("%s/log", c->directory);
	words = last_line(log);
	log_error("%s failed %d times at its start; its last message was: %s", c->name,
		  c->early_ends, words);
	free(words);
	free(log);
	d->hopeless = true;
}

static void child_ended(struct dev *d, pid_t pid, int status)
{
	for (uint32_t i = 0; i < d->child_count; i++) {
		struct child *c = &d->children[i];

		if (c->pid != pid)
			continue;
		c->pid = 0;
		c->start_at_ns = clock_now_ns() + RESTART_AFTER_NS;
		if (d->stopping)
			return;
		judge_end(d, c, status);
		if (WIFSIGNALED(status))
			log_warning("%s was killed by signal %d; it starts again in 0.5 s", c->name,
				    WTERMSIG(status));
		else if (!d->hopeless)
			log_warning(
				"%s exited with status %d (see %s/log); it starts again in 0.5 s",
				c->name, WEXITSTATUS(status), c->directory);
		return;
	}
}

static uint32_t running(const struct dev *d)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < d->child_count; i++)
		n += d->children[i].pid != 0;
	return n;
}

static void signal_all(const struct dev *d, int number)
{
	for (uint32_t i = 0; i < d->child_count; i++) {
		if (d->children[i].pid != 0)
			kill(d->children[i].pid, number);
	}
}

/* Starts the replicas that are due.
 * Returns how long to wait for the next, in milliseconds, -1: for ever. */
static int start_due(struct dev *d)
{
	int64_t now = clock_now_ns(), next = TIME_NEVER;

	for (uint32_t i = 0; i < d->child_count; i++) {
		struct child *c = &d->children[i];

		if (c->pid == 0 && c->start_at_ns <= now)
			child_start(d, c);
		if (c->pid == 0)
			next = time_earlier(next, c->start_at_ns);
	}
	return next == TIME_NEVER ? -1 : (int)((next - now) / NS_PER_MS) + 1;
}

static void reap(struct dev *d)
{
	int status;
	pid_t pid;

	while ((pid = waitpid(-1, &status, WNOHANG)) > 0)
		child_ended(d, pid, status);
}

/* Returns true when a signal asks to stop. */
static bool take_signals(struct dev *d, int signals, int wait_ms)
{
	struct pollfd p = {.fd = signals, .events = POLLIN};
	struct signalfd_siginfo info;

	if (poll(&p, 1, wait_ms) <= 0)
		return false;
	if (read(signals, &info, sizeof(info)) != (ssize_t)sizeof(info))
		return false;
	if (info.ssi_signo == SIGCHLD)
		reap(d);
	return info.ssi_signo != SIGCHLD;
}

static void stop_all(struct dev *d, int signals)
{
	int64_t until = clock_now_ns() + STOP_WITHIN_NS;

	d->stopping = true;
	signal_all(d, SIGTERM);
	/* A stopped process cannot act on SIGTERM. */
	signal_all(d, SIGCONT);
	while (running(d) > 0 && clock_now_ns() < until) {
		take_signals(d, signals, 100);
		reap(d);
	}
	if (running(d) > 0) {
		log_warning("%u replicas did not stop within 10 s; they are killed", running(d));
		signal_all(d, SIGKILL);
		while (running(d) > 0)
			child_ended(d, waitpid(-1, NULL, 0), 0);
	}
}

static int signals_open(void)
{
	struct sigaction on_hangup;
	sigset_t set;
	int signals;

	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGCHLD);
	/* nohup leaves SIGHUP ignored. If we blocked it, we would receive it all the same. */
	if (sigaction(SIGHUP, NULL, &on_hangup) == 0 && on_hangup.sa_handler != SIG_IGN)
		sigaddset(&set, SIGHUP);
	/* A parent may have left SIGCHLD ignored:
	 * then the kernel would not say which child died. */
	signal(SIGCHLD, SIG_DFL);
	sigprocmask(SIG_BLOCK, &set, NULL);
	signals = signalfd(-1, &set, SFD_CLOEXEC);
	CHECK(signals >= 0);
	return signals;
}

static int supervise(struct dev *d)
{
	int signals = signals_open();

	log_info("cell %s, %u replicas, clients on 127.0.0.1:%d and up%s; . %s/env", d->cell,
		 d->count, d->base_port + 1, d->tls ? " with TLS" : "", d->data);
	if (d->zookeeper.port != 0)
		log_info("a gateway for ZooKeeper's clients on 127.0.0.1:%d", d->zookeeper.port);
	if (d->http.port != 0)
		log_info("the HTTP API on 127.0.0.1:%d", d->http.port);
	if (d->publishes)
		log_warning(
			"--insecure-publish: these ports listen on all addresses, and anyone who "
			"can reach them can %s",
			d->tls ? "see all locks on the status page"
			       : "read and change all data and locks; publish them only to "
				 "127.0.0.1 or a private network");
	/* The gateway of a cell in plaintext must not take the user's certificate. */
	unsetenv("CHUBBY_TLS");
	while (!d->hopeless && !take_signals(d, signals, start_due(d)))
		reap(d);
	stop_all(d, signals);
	close(signals);
	return d->hopeless ? 1 : 0;
}

/* Locks the directory: two supervisors would fight over its ports. */
static bool lock_directory(const struct dev *d)
{
	char *path = mem_format("%s/dev.lock", d->data);
	int fd;

	if (mkdir(d->data, 0700) != 0 && errno != EEXIST) {
		complain("chubbyd dev", "cannot make %s: %s", d->data, strerror(errno));
		free(path);
		return false;
	}
	fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	free(path);
	if (fd < 0) {
		complain("chubbyd dev", "cannot write to %s: %s", d->data, strerror(errno));
		return false;
	}
	if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
		complain("chubbyd dev", "%s is in use by another chubbyd dev", d->data);
		return false;
	}
	return true; /* held until the process ends */
}

static int dev_usage(const char *what)
{
	complain("chubbyd dev", "%s; see --help", what);
	return EXIT_USAGE;
}

static int not_understood(char *trouble)
{
	dev_usage(trouble);
	free(trouble);
	return EXIT_USAGE;
}

/* Reads "auto", or a base that leaves room for all ports. */
static bool parse_port(struct dev *d, const char *text)
{
	int64_t n = 0;

	d->any_ports = strcmp(text, "auto") == 0;
	if (!d->any_ports && !integer_parse(text, 1, 65535 - WEB_PORT_OFFSET - MEMBERS_MAX, &n))
		return false;
	d->base_port = (int)n;
	return true;
}

/* `text` is NULL if the option names no port. */
static bool parse_listener(struct dev_listener *l, const char *text)
{
	int64_t n = 0;

	if (text != NULL && !integer_parse(text, 1, 65535, &n))
		return false;
	l->requested = true;
	l->port = (int)n;
	return true;
}

static int read_options(struct dev *d, int argc, char **argv)
{
	static const struct option options[] = {
		{"data", required_argument, NULL, 'd'},
		{"cell", required_argument, NULL, 'c'},
		{"replicas", required_argument, NULL, 'n'},
		{"port", required_argument, NULL, 'p'},
		{"tls", no_argument, NULL, 't'},
		{"zookeeper", optional_argument, NULL, 'z'},
		{"http", optional_argument, NULL, 'w'},
		{"insecure-publish", no_argument, NULL, 'P'},
		{"help", no_argument, NULL, 'h'},
		{NULL, 0, NULL, 0},
	};
	int64_t n;
	int c;

	opterr = 0;
	while ((c = getopt_long(argc, argv, "h", options, NULL)) != -1) {
		switch (c) {
		case 'h':
			fputs(dev_text, stdout);
			exit(0);
		case 'd':
			d->data = optarg;
			break;
		case 'c':
			free(d->cell);
			d->cell = mem_strdup(optarg);
			break;
		case 'n':
			if (!integer_parse(optarg, 1, MEMBERS_MAX, &n))
				return dev_usage("--replicas is 1..9");
			d->count = (uint32_t)n;
			break;
		case 't':
			d->tls = true;
			break;
		case 'P':
			d->publishes = true;
			break;
		case 'z':
			if (!parse_listener(&d->zookeeper, optarg))
				return dev_usage("--zookeeper=PORT is 1..65535");
			break;
		case 'w':
			if (!parse_listener(&d->http, optarg))
				return dev_usage("--http=PORT is 1..65535");
			break;
		case 'p':
			if (!parse_port(d, optarg))
				return dev_usage("--port is no port that leaves room for all");
			break;
		default:
			return not_understood(option_trouble(argv, options));
		}
	}
	if (d->data == NULL)
		return dev_usage("say --data DIR");
	if (d->cell != NULL && !path_cell_name_valid(bytes_of_text(d->cell)))
		return dev_usage("the cell's name is invalid");
	d->extra = argv + optind;
	d->extra_count = argc - optind;
	return 0;
}

/* Adds a replica, or with 0 the gateway. */
static void child_add(struct dev *d, uint32_t id)
{
	struct child *c = &d->children[d->child_count++];

	c->id = id;
	c->name = id != 0 ? mem_format("replica %u", id) : mem_strdup("the gateway");
	c->directory = id != 0 ? mem_format("%s/%u", d->data, id)
			       : mem_format("%s/gateway", d->data);
	if (id == 0)
		(void)mkdir(c->directory, 0700); /* its start fails without it, and says so */
}

/* Tells the replicas that each may count on only its share of the machine. */
static void share_machine(uint32_t count)
{
	char *text = mem_format("%u", count);

	setenv(CONFIG_SHARED_BY_VARIABLE, text, 0);
	free(text);
}

int command_dev(int argc, char **argv)
{
	struct dev d = {.data = NULL};
	int status = read_options(&d, argc, argv);
	char *pid;

	if (status == 0) {
		log_configure(LOG_LEVEL_INFO, NULL);
		status = lock_directory(&d) && dev_cell_open(&d) ? 0 : 1;
	}
	if (status == 0) {
		if (d.count % 2 == 0)
			log_warning("%u replicas survive no more failures than %u", d.count,
				    d.count - 1);
		for (uint32_t i = 0; i < d.count; i++)
			child_add(&d, i + 1);
		if (d.zookeeper.port != 0 || d.http.port != 0)
			child_add(&d, 0);
		pid = mem_format("%d\n", (int)getpid());
		dev_write_file(d.data, "dev.pid", pid);
		free(pid);
		share_machine(d.count);
		status = supervise(&d);
		dev_cell_gone(&d);
	}
	for (uint32_t i = 0; i < d.child_count; i++) {
		free(d.children[i].name);
		free(d.children[i].directory);
	}
	free(d.cell);
	return status;
}
