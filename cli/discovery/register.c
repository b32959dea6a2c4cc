/* chubby register: publishes a member of a service while a command or this process runs. */
#include "base/time.h"
#include "discovery.h"
#include "support/config.h"

static struct {
	struct holder_options holder;
	const char *name; /* NULL: not given */
} options = {.holder = HOLDER_DEFAULTS};

static const struct option_row option_rows[] = {
	OPTION_TEXT(options.name, "name", "NAME", "member name (default: derived from VALUE)"),
	HOLDER_LEASE_OPTION(options.holder),
	OPTION_CHOICE(options.holder.parent, "die-with-parent", PARENT_DIE_WITH,
		      "exit when the parent process exits"),
	{0},
};

static int stay_until_interrupted(struct holding *h)
{
	const char *value = h->cli->arguments[1];

	if (h->cli->json)
		(void)print_json_line(json_pack("{s:s, s:s}", "path", h->path, "value", value));
	say("registered in %s until interrupted", h->path);
	for (holding_take_signals(h); h->ended_by == 0; holding_take_signals(h))
		holding_wait(h, TIME_NEVER);
	if (signal_asks_to_end(h->ended_by))
		h->ended_by = 0;
	return h->ended_by == 0 ? 0 : 128 + h->ended_by;
}

static int register_run(struct holding *h, struct chubby_registration *r, char *const command[])
{
	struct chubby_error e;
	enum chubby_code code;
	sigset_t taken;

	chubby_registration_set_log(r, discovery_log, NULL);
	/* This call blocks, and there is no command yet that a signal could be meant for. */
	holding_let_signals_act(h, &taken);
	code = chubby_registration_publish(r, h->cli->settings.timeout_ms, &e);
	pthread_sigmask(SIG_SETMASK, &taken, NULL);
	if (code == CHUBBY_BUSY) {
		say("%s: use another --name, or wait until that member is gone", e.message);
		return EXIT_BUSY;
	}
	if (code != CHUBBY_OK)
		return failure(&e);
	say_without_waiting();
	h->only_wraps = true;
	return command[0] != NULL ? hold_for_command(h, command, -1) : stay_until_interrupted(h);
}

static int register_main(const struct cli *c)
{
	char *const *command = &c->arguments[2];
	struct chubby_options session = cell_options(c);
	struct chubby_registration *r;
	struct chubby_config config;
	struct chubby_error e;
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
	config = config_of_options(&session);
	if (chubby_registration_new(&config, c->arguments[0], options.name, c->arguments[1], &r,
				    &e) != CHUBBY_OK)
		return failure(&e);
	holder_prepare(&h, c, &options.holder, c->arguments[0], command, true);
	status = register_run(&h, r, command);
	chubby_registration_free(r);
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
		   "gone. `chubby members PATH` lists the values.\n",
	.options = option_rows,
	.timeout_help = "maximum wait for the name (default: no limit) and the cell (10s)",
	.grammar = COMMAND_AFTER_DASHES,
	.least = 2,
	.most = -1,
	.completes = {ARGUMENT_PATH},
	.run = register_main,
};
