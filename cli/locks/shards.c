/* chubby shards: runs a command for each shard that this worker holds. */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "inspect/inspect.h"
#include "locks.h"
#include "support/config.h"
#include "support/session_file.h"

static struct {
	struct holder_options holder;
	const char *name, *address; /* NULL: not given */
} options = {.holder = HOLDER_DEFAULTS};

static const struct option_row option_rows[] = {
	OPTION_TEXT(options.name, "name", "NAME",
		    "worker name, used to assign shards (default: HOST-PID-RANDOM)"),
	OPTION_TEXT(options.address, "address", "TEXT",
		    "address that `chubby shard-of` reports (default: worker name)"),
	OPTION_TIME(options.holder.lock_delay_ms, "lock-delay", 0, 60000,
		    "how long a failed worker's shards stay blocked (default: 15s)",
		    .want = "a time up to 60s, such as 5s or 250ms"),
	HOLDER_LEASE_OPTION(options.holder),
	OPTION_TIME(options.holder.kill_after_ms, "kill-after", 0, INT64_MAX,
		    "delay from SIGTERM to SIGKILL for a command (default: 5s)"),
	OPTION_FLAG(options.holder.full_command, "full-command",
		    "make the command's arguments visible to other users"),
	{0},
};

struct worker {
	const struct cli *cli;
	struct chubby_shards *shards; /* owned */
	uint32_t count;
	struct signals signals;
	int done;          /* eventfd: chubby_shards_run() has returned */
	atomic_int status; /* the exit status for a command that cannot be run; 0: there was none */
};

/* ---- one shard ------------------------------------------------------------------------------ */

static void on_stop(void *pid, enum chubby_shard_state state)
{
	(void)state;
	supervisor_stop(*(pid_t *)pid);
}

/* Returns what the supervisor exits with; 0 if it was killed. */
static int supervisor_await(struct chubby_shard *shard, pid_t pid)
{
	siginfo_t ended = {0};

	/* The number of the process stays its own until it is collected. */
	chubby_shard_on_stop(shard, on_stop, &pid);
	while (waitid(P_PID, (id_t)pid, &ended, WEXITED | WNOWAIT) != 0 && errno == EINTR)
		continue;
	chubby_shard_on_stop(shard, NULL, NULL);
	if (ended.si_code != CLD_EXITED || ended.si_status != 0)
		chubby_shard_fail(shard);
	return supervisor_collect(pid, chubby_path(shard->handle));
}

static void work(void *worker, struct chubby_shard *shard)
{
	struct worker *w = worker;
	char *within = operator_within(shard->cell), number[32], count[32];
	const struct supervised what = {
		.command = &w->cli->arguments[2],
		.variables = (char *const[]){number, count, NULL},
		.environment = {.path = chubby_path(shard->handle),
				.sequencer = shard->sequencer,
				.fence_name = shard->fence_name,
				.within = within,
				.fencing_token = shard->token},
		.kill_after_ms = options.holder.kill_after_ms,
		.pipe_ignored = w->cli->pipe_ignored,
	};
	int status = 0;
	pid_t pid;

	snprintf(number, sizeof(number), "CHUBBY_SHARD=%" PRIu32, shard->number);
	snprintf(count, sizeof(count), "CHUBBY_SHARDS=%" PRIu32, w->count);
	if (supervisor_start(&what, &pid))
		status = supervisor_await(shard, pid);
	else
		chubby_shard_fail(shard);
	free(within);
	/* A worker that cannot run its command would keep its shards from those who can. */
	if (status == EXIT_NOT_FOUND || status == EXIT_NOT_EXECUTABLE) {
		atomic_store(&w->status, status);
		chubby_shards_leave(w->shards);
		(void)chubby_shard_wait(shard, -1);
	}
}

/* ---- the worker ----------------------------------------------------------------------------- */

static void on_log(void *context, const char *message)
{
	(void)context;
	say("%s", message);
}

static void *signals_follow(void *worker)
{
	struct worker *w = worker;
	struct pollfd fds[2] = {{.fd = w->done, .events = POLLIN},
				{.fd = w->signals.fd, .events = POLLIN}};
	struct signalfd_siginfo info;
	int number;

	while (poll(fds, 2, -1) < 0 || fds[0].revents == 0) {
		while ((number = signals_next(&w->signals, &info)) != 0) {
			if (signal_asks_to_end(number))
				chubby_shards_leave(w->shards);
			else if (signal_effect(number) == SIGNAL_ENDS)
				supervisors_forward(&info);
			else if (signal_effect(number) == SIGNAL_STOPS)
				signal_act_by_default(number);
		}
	}
	return NULL;
}

static int worker_run(struct worker *w)
{
	struct chubby_options session = cell_options(w->cli);
	struct chubby_config config;
	struct chubby_error e;
	enum chubby_code code;
	pthread_t thread;
	char shown[160];

	command_describe(w->cli, &options.holder, &w->cli->arguments[2], shown, sizeof(shown));
	session.command = shown;
	session.lease_ms = options.holder.lease_ms;
	session.call_ms = 0;
	config = config_of_options(&session);
	signals_take(&w->signals, w->cli->pipe_ignored);
	w->done = eventfd(0, EFD_CLOEXEC);
	CHECK(w->done >= 0);
	if ((errno = pthread_create(&thread, NULL, signals_follow, w)) != 0) {
		say("no thread can be started: %s", strerror(errno));
		return error_exit_code(ERROR_RESOURCE_EXHAUSTED);
	}
	say_without_waiting();
	code = chubby_shards_run(w->shards, &config, work, w, &e);
	CHECK(eventfd_write(w->done, 1) == 0);
	pthread_join(thread, NULL);
	close(w->done);
	close(w->signals.fd);
	return code == CHUBBY_OK ? atomic_load(&w->status)
				 : failure_at(&e, w->cli->arguments[0], CHUBBY_CREATE);
}

static int shards_main(const struct cli *c)
{
	struct worker w = {.cli = c};
	struct chubby_error e;
	uint64_t count;
	int status;

	if (c->argument_count == 1)
		return shards_show(c);
	if (!c->separated || c->before_separator != 2) {
		say("usage: chubby shards PATH N -- COMMAND…, or chubby shards PATH to see who has "
		    "which (chubby help shards)");
		return EXIT_USAGE;
	}
	if (!number_parse(c->arguments[1], &count) || count < 1 ||
	    count > CHUBBY_SHARDS_MAX_COUNT) {
		say("shards: \"%.40s\": expected a number of shards from 1 to %d; "
		    "for more work let "
		    "each shard have more keys, or make several groups",
		    c->arguments[1], CHUBBY_SHARDS_MAX_COUNT);
		return EXIT_USAGE;
	}
	w.count = (uint32_t)count;
	session_files_set_mode(SESSION_FILES_INHERITED);
	if (chubby_shards_new(c->arguments[0], w.count, &w.shards, &e) != CHUBBY_OK)
		return failure(&e);
	chubby_shards_set_log(w.shards, on_log, NULL);
	if (chubby_shards_set_name(w.shards, options.name, &e) != CHUBBY_OK ||
	    chubby_shards_set_address(w.shards, options.address, &e) != CHUBBY_OK ||
	    chubby_shards_set_lock_delay(w.shards, options.holder.lock_delay_ms, &e) != CHUBBY_OK) {
		say("%s", e.message);
		status = EXIT_USAGE;
	} else {
		status = worker_run(&w);
	}
	chubby_shards_free(w.shards);
	return status;
}

const struct command command_shards = {
	.name = "shards",
	.group = "Recipes",
	.synopsis = "PATH [N -- COMMAND…]",
	.summary = "distribute shards among workers, or list them",
	.details = "All workers must specify the same N, at most 1024. A worker runs one\n"
		   "instance of COMMAND per shard it holds, with CHUBBY_SHARD (0 to N-1) and\n"
		   "the environment variables of `chubby lock`. When a shard moves or is\n"
		   "lost, its command receives SIGTERM. A command that exits is restarted\n"
		   "after a delay, with a new fencing token. A worker whose commands keep\n"
		   "failing leaves its shards to the others for a while. On SIGTERM or\n"
		   "SIGINT, the worker stops its commands, leaves the group and exits with 0.\n"
		   "Signals such as SIGUSR1 are forwarded to the commands.\n"
		   "\n"
		   "To change N, stop all workers and run `chubby rm PATH/shards`.\n"
		   "With only PATH, lists the shards, and exits with 1 if any has no holder.\n",
	.options = option_rows,
	.grammar = COMMAND_AFTER_DASHES,
	.least = 1,
	.most = -1,
	.completes = {ARGUMENT_PATH},
	.run = shards_main,
};
