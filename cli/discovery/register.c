/*
 * chubby register: publishes a member of a service while a command or this process runs. The main
 * thread handles signals and health checks. Another thread waits for the cell.
 */
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/time.h"
#include "discovery.h"
#include "discovery/registration.h"
#include "health_check.h"
#include "support/config.h"

#define RETRY_MS 1000
/* How long an outage of the cell can delay the start of the drain. */
#define WITHDRAW_WITHIN_NS (2 * NS_PER_S)

static struct {
	struct holder_options holder;
	const char *name, *check; /* NULL: not given */
	int64_t check_every_ms, drain_ms;
	bool start_anyway;
} options = {.holder = HOLDER_DEFAULTS, .check_every_ms = 2000};

static const struct option_row option_rows[] = {
	OPTION_TEXT(options.name, "name", "NAME", "member name (default: derived from VALUE)"),
	OPTION_TEXT(options.check, "check", "COMMAND",
		    "publish only while this shell command succeeds"),
	OPTION_TIME(options.check_every_ms, "check-every", 100, 3600000,
		    "interval between checks (default: 2s)", .want = "a time from 100ms to 1h"),
	OPTION_TIME(options.drain_ms, "drain", 0, 3600000,
		    "delay from withdrawal to the stop signal (default: 0)",
		    .want = "a time up to 1h, such as 2s"),
	OPTION_FLAG(options.start_anyway, "start-anyway",
		    "start without waiting for the cell, and publish later"),
	HOLDER_LEASE_OPTION(options.holder),
	OPTION_CHOICE(options.holder.parent, "die-with-parent", PARENT_DIE_WITH,
		      "exit when the parent process exits"),
	{0},
};

/* ---- the entry ------------------------------------------------------------------------------ */

static struct {
	struct chubby_config config;
	struct chubby_registration *registration; /* owned, by the thread if there is one */
	enum { ENTRY_IDLE, ENTRY_WANTED, ENTRY_WITHDRAWING } state; /* IDLE: there is no thread */
	pthread_t thread;
	int withdraw; /* eventfd: tells the thread to withdraw the entry and exit */
	atomic_bool is_published, is_withdrawn;
} entry;

static int entry_prepare(const struct cli *c)
{
	struct chubby_error e;

	if (chubby_registration_new(&entry.config, c->arguments[0], options.name, c->arguments[1],
				    &entry.registration, &e) != CHUBBY_OK)
		return failure(&e);
	chubby_registration_set_log(entry.registration, discovery_log, NULL);
	return 0;
}

static void *entry_keep(void *holding)
{
	const struct holding *h = holding;
	struct pollfd withdraw = {.fd = entry.withdraw, .events = POLLIN};
	enum chubby_code code, reported = CHUBBY_OK;
	struct chubby_error e;
	eventfd_t count;

	do {
		code = chubby_registration_publish(entry.registration, -1, &e);
		if (code == CHUBBY_OK) {
			atomic_store(&entry.is_published, true);
			(void)eventfd_write(h->news, 1);
		} else if (code != reported && code != CHUBBY_CANCELLED) {
			say("%s; retrying", e.message);
			reported = code;
		}
	} while (poll(&withdraw, 1, code == CHUBBY_OK ? -1 : RETRY_MS) != 1);
	(void)eventfd_read(entry.withdraw, &count);
	chubby_registration_free(entry.registration);
	entry.registration = NULL;
	atomic_store(&entry.is_published, false);
	atomic_store(&entry.is_withdrawn, true);
	(void)eventfd_write(h->news, 1);
	return NULL;
}

/* Begins to publish or withdraw the entry. Returns when to call it again, apart from news. */
static int64_t entry_step(struct holding *h, bool is_wanted)
{
	if (atomic_exchange(&entry.is_withdrawn, false)) {
		pthread_join(entry.thread, NULL);
		entry.state = ENTRY_IDLE;
	}
	/* An entry that was published before the command started needs the thread in any case. */
	if (entry.state == ENTRY_IDLE && (is_wanted || atomic_load(&entry.is_published))) {
		if (entry.registration == NULL)
			CHECK(entry_prepare(h->cli) == 0); /* The arguments were accepted before. */
		if ((errno = pthread_create(&entry.thread, NULL, entry_keep, h)) != 0) {
			say("cannot start a thread: %s; retrying", strerror(errno));
			return clock_now_ns() + RETRY_MS * NS_PER_MS;
		}
		entry.state = ENTRY_WANTED;
	}
	if (entry.state == ENTRY_WANTED && !is_wanted) {
		registration_cancel(entry.registration);
		(void)eventfd_write(entry.withdraw, 1);
		entry.state = ENTRY_WITHDRAWING;
	}
	return TIME_NEVER;
}

static void entry_end(struct holding *h)
{
	(void)entry_step(h, false);
	if (entry.state != ENTRY_IDLE)
		pthread_join(entry.thread, NULL);
	chubby_registration_free(entry.registration);
	close(entry.withdraw);
}

/* ---- serving and draining ------------------------------------------------------------------- */

static struct health_check check;

static int64_t serve_step(struct holding *h)
{
	const int64_t due_ns = options.check != NULL ? health_check_step(&check, h) : TIME_NEVER;

	return time_earlier(due_ns, entry_step(h, options.check == NULL || check.is_healthy));
}

/* Withdraws the entry. Returns when the drain ends, which news can bring forward. */
static int64_t drain_step(struct holding *h)
{
	static int64_t begins_ns = TIME_NEVER;

	health_check_kill(&check, h);
	(void)entry_step(h, false);
	begins_ns = time_earlier(begins_ns,
				 clock_now_ns() +
					 (entry.state == ENTRY_IDLE ? 0 : WITHDRAW_WITHIN_NS));
	return begins_ns + options.drain_ms * NS_PER_MS;
}

static int64_t command_step(struct holding *h)
{
	int64_t until_ns;

	if (!h->forward.is_terminating)
		return serve_step(h);
	until_ns = drain_step(h);
	if (clock_now_ns() < until_ns)
		return until_ns;
	forward_release(&h->forward);
	return TIME_NEVER;
}

static int stay_until_interrupted(struct holding *h)
{
	const char *value = h->cli->arguments[1];
	bool is_announced = false;

	while (h->ended_by == 0) {
		if (!is_announced && atomic_load(&entry.is_published)) {
			is_announced = true;
			if (h->cli->json)
				(void)print_json_line(
					json_pack("{s:s, s:s}", "path", h->path, "value", value));
			say("registered in %s until interrupted", h->path);
		}
		holding_wait(h, serve_step(h));
		holding_take_signals(h);
	}
	if (signal_asks_to_end(h->ended_by))
		h->ended_by = 0;
	for (; h->ended_by == 0; holding_take_signals(h)) {
		const int64_t until_ns = drain_step(h);

		if (clock_now_ns() >= until_ns)
			break;
		holding_wait(h, until_ns);
	}
	if (signal_asks_to_end(h->ended_by))
		h->ended_by = 0;
	return h->ended_by == 0 ? 0 : 128 + h->ended_by;
}

/* Publishes the entry. If that must wait for a check, only verifies that the cell answers. */
static int cell_await(const struct cli *c)
{
	struct chubby_error e;
	enum chubby_code code;

	if (options.check != NULL) {
		struct chubby *cell = NULL;
		const int status = cell_connect(c, &cell);

		chubby_disconnect(cell);
		return status;
	}
	code = chubby_registration_publish(entry.registration, c->settings.timeout_ms, &e);
	if (code == CHUBBY_BUSY) {
		say("%s: use another --name, or wait until that member is gone", e.message);
		return EXIT_BUSY;
	}
	atomic_store(&entry.is_published, code == CHUBBY_OK);
	return code == CHUBBY_OK ? 0 : failure(&e);
}

static int register_run(struct holding *h, char *const command[])
{
	sigset_t taken;
	int status;

	/* This call blocks, and there is no command yet that a signal could be meant for. */
	holding_let_signals_act(h, &taken);
	status = options.start_anyway ? 0 : cell_await(h->cli);
	pthread_sigmask(SIG_SETMASK, &taken, NULL);
	if (status != 0)
		return status;
	say_without_waiting();
	h->only_wraps = true;
	h->step = command_step;
	return command[0] != NULL ? hold_for_command(h, command, -1) : stay_until_interrupted(h);
}

static int register_main(const struct cli *c)
{
	char *const *command = &c->arguments[2];
	struct chubby_options session = cell_options(c);
	struct holding h;
	char shown[160];
	int status;

	if ((c->separated ? c->before_separator : c->argument_count) != 2) {
		say("usage: chubby register PATH VALUE [-- COMMAND…] (chubby help register)");
		return EXIT_USAGE;
	}
	command_describe(c, &options.holder, command, shown, sizeof(shown));
	session.command = shown;
	session.lease_ms = options.holder.lease_ms;
	session.call_ms = 0;
	entry.config = config_of_options(&session);
	status = entry_prepare(c);
	if (status != 0)
		return status;
	entry.withdraw = eventfd(0, EFD_CLOEXEC);
	CHECK(entry.withdraw >= 0);
	holder_prepare(&h, c, &options.holder, c->arguments[0], command, true);
	check.command = options.check;
	check.every_ns = options.check_every_ms * NS_PER_MS;
	status = register_run(&h, command);
	health_check_kill(&check, &h);
	entry_end(&h);
	return holder_end(&h, status);
}

const struct command command_register = {
	.name = "register",
	.group = "Recipes",
	.synopsis = "PATH VALUE [-- COMMAND…]",
	.summary = "publish an instance of a service",
	.details = "Publishes VALUE, such as an address, in the directory PATH until COMMAND\n"
		   "exits, or without COMMAND until interrupted. After a lost session, the\n"
		   "value is published again, and COMMAND keeps running. If another process\n"
		   "has registered NAME with a different value, waits until that entry is\n"
		   "gone. `chubby members PATH` lists the values. SIGTERM, SIGINT and SIGQUIT\n"
		   "withdraw the entry before they are forwarded to COMMAND.\n",
	.options = option_rows,
	.timeout_help = "maximum wait for the name (default: no limit) and the cell (10s)",
	.grammar = COMMAND_AFTER_DASHES,
	.least = 2,
	.most = -1,
	.completes = {ARGUMENT_PATH},
	.run = register_main,
};
