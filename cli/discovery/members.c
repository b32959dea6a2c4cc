/* chubby members: lists the members of a service, once or after each change. */
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "discovery.h"
#include "roster.h"
#include "support/config.h"

/* A command that has failed runs again after this time, because its work may be half done. */
#define RETRY_MS 5000
#define KEEP_MAX_MS INT64_C(86400000)

static struct {
	struct holder_options holder;
	bool watch;
	int64_t keep_ms;
} options = {.holder = HOLDER_DEFAULTS};

static const struct option_row option_rows[] = {
	OPTION_FLAG(options.watch, "watch", "print the list again after each change"),
	OPTION_TIME(options.keep_ms, "keep-vanished", 0, KEEP_MAX_MS,
		    "if most members vanish, list them for up to TIME",
		    .want = "a time of at most 24h, such as 10m"),
	{0},
};

struct following {
	struct holding holding;
	struct chubby_members *members; /* owned */
	struct roster roster;
	int64_t due_ns; /* when to show the list or retry the command, or TIME_NEVER */
};

static json_t *list_as_json(const struct following *f)
{
	json_t *list = json_array();

	for (size_t i = 0; i < f->roster.shown.count; i++) {
		const struct bytes name = bytes_of_text(f->roster.shown.items[i].name);
		const struct bytes value = bytes_of_text(f->roster.shown.items[i].value);

		json_array_append_new(list, json_pack("{s:o, s:o}", "name", json_of_bytes(name),
						      "value", json_of_bytes(value)));
	}
	return json_pack("{s:s, s:o}", "path", f->holding.path, "members", list);
}

static void list_write(const struct following *f, FILE *out)
{
	if (f->holding.cli->json) {
		json_t *list = list_as_json(f);

		(void)json_dumpf(list, out, JSON_COMPACT);
		fputc('\n', out);
		json_decref(list);
		return;
	}
	for (size_t i = 0; i < f->roster.shown.count; i++) {
		fprint_bytes(out, bytes_of_text(f->roster.shown.items[i].name));
		fputc('\t', out);
		fprint_bytes(out, bytes_of_text(f->roster.shown.items[i].value));
		fputc('\n', out);
	}
}

static int list_print(const struct following *f)
{
	list_write(f, stdout);
	if (options.watch && !f->holding.cli->json)
		putchar('\n');
	return fflush(stdout) != 0 ? output_failed() : output_status();
}

/* Returns 0 if the watch is to go on. */
static int command_run(struct following *f, char *const command[])
{
	struct holding *h = &f->holding;
	size_t size_bytes;
	char *text;
	FILE *input = open_memstream(&text, &size_bytes);
	int status;

	CHECK(input != NULL);
	list_write(f, input);
	CHECK(fclose(input) == 0);
	status = hold_for_command_fed(h, command, (struct bytes){(uint8_t *)text, size_bytes});
	free(text);
	/* A signal that was meant for the command alone does not end the watch. */
	h->ended_by = h->asked_to_end;
	if (h->ended_by != 0)
		return 128 + h->ended_by;
	/* After SIGPIPE, nobody reads the output any more. */
	if (!h->command_ended || h->command.failed || status == 128 + SIGPIPE)
		return status;
	if (status != 0)
		say("%s: the command exited with status %d; running it again in %d seconds",
		    h->path, status, RETRY_MS / 1000);
	f->due_ns = status != 0 ? clock_now_ns() + RETRY_MS * NS_PER_MS : TIME_NEVER;
	return 0;
}

static enum chubby_code list_await(void *following, struct chubby_error *ret_error)
{
	struct following *f = following;
	const int64_t until_ns = time_earlier(f->due_ns,
					      f->roster.peak > 0 ? f->roster.until_ns : TIME_NEVER);
	const int64_t wait_ms = time_later(until_ns - clock_now_ns(), 0) / NS_PER_MS + 1;

	return chubby_members_next(f->members, until_ns == TIME_NEVER ? -1 : wait_ms, ret_error);
}

/* Returns whether the list to show has changed. */
static bool list_update(struct following *f, bool has_new_list)
{
	struct roster *r = &f->roster;
	const size_t peak = r->peak;
	struct roster_list exact = {0};
	bool has_changed;

	for (size_t i = 0; has_new_list && i < chubby_members_count(f->members); i++)
		roster_list_add(&exact, chubby_members_name(f->members, i),
				chubby_members_value(f->members, i));
	has_changed = roster_update(r, has_new_list ? &exact : NULL, clock_now_ns());
	if (r->peak != peak)
		say("%s: %zu of %zu members are registered; %s the vanished members",
		    f->holding.path, r->exact.count, peak == 0 ? r->peak : peak,
		    peak == 0 ? "keeping" : "no longer keeping");
	return has_changed;
}

static void list_cancel(void *following)
{
	chubby_members_cancel(((struct following *)following)->members);
}

static int lists_show(struct following *f, char *const command[])
{
	const struct blocking next = {list_await, list_cancel, f};
	struct chubby_error e;
	bool is_first = true;
	int status = 0;

	do {
		const enum chubby_code code = holder_call(&f->holding, &next, &e);

		if (f->holding.ended_by != 0)
			return 128 + f->holding.ended_by;
		if (code != CHUBBY_OK && (code != CHUBBY_DEADLINE_EXCEEDED || is_first))
			return failure(&e);
		if (list_update(f, code == CHUBBY_OK) || is_first)
			f->due_ns = f->roster.settled_ns;
		is_first = false;
		if (clock_now_ns() < f->due_ns)
			continue;
		f->due_ns = TIME_NEVER;
		status = command[0] != NULL ? command_run(f, command) : list_print(f);
	} while (status == 0 && (options.watch || command[0] != NULL));
	return status;
}

static int members_main(const struct cli *c)
{
	char *const *command = &c->arguments[1];
	struct chubby_options session = cell_options(c);
	struct following f = {.roster.keep_ns = options.keep_ms * NS_PER_MS, .due_ns = TIME_NEVER};
	struct chubby_config config;
	struct chubby_error e;
	int status;

	if ((c->separated ? c->before_separator : c->argument_count) != 1) {
		say("usage: chubby members PATH [-- COMMAND…] (chubby help members)");
		return EXIT_USAGE;
	}
	if (options.keep_ms > 0 && !options.watch && command[0] == NULL) {
		say("--keep-vanished requires --watch or a command");
		return EXIT_USAGE;
	}
	session.command = "chubby members";
	config = config_of_options(&session);
	if (chubby_members_new(&config, c->arguments[0], &f.members, &e) != CHUBBY_OK)
		return failure(&e);
	chubby_members_set_log(f.members, discovery_log, NULL);
	holder_prepare(&f.holding, c, &options.holder, c->arguments[0], command,
		       command[0] != NULL);
	f.holding.only_wraps = true;
	f.holding.needs_reader = options.watch && command[0] == NULL;
	status = lists_show(&f, command);
	chubby_members_free(f.members);
	roster_release(&f.roster);
	return holder_end(&f.holding, status);
}

const struct command command_members = {
	.name = "members",
	.group = "Recipes",
	.synopsis = "PATH [-- COMMAND…]",
	.summary = "list or watch the instances of a service",
	.details = "Prints the name and value of each instance that `chubby register` or a\n"
		   "library has published in PATH, separated by a tab. With --watch, an empty\n"
		   "line ends each list. With COMMAND, runs it at the start and after each\n"
		   "change, with the list on standard input. A watch outlasts outages.\n"
		   "\n"
		   "For the replicas of the cell itself, see `chubby member`.\n",
	.options = option_rows,
	.json_help = "print each list as one line of JSON",
	.grammar = COMMAND_AFTER_DASHES,
	.least = 1,
	.most = -1,
	.completes = {ARGUMENT_PATH},
	.run = members_main,
};
