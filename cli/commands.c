/* The list of commands, and what --help says about them. */
#include "commands.h"

#include <string.h>

#include "admin/admin.h"
#include "base/version.h"
#include "claims/claims.h"
#include "discovery/discovery.h"
#include "fence/fence.h"
#include "files/files.h"
#include "inspect/inspect.h"
#include "locks/locks.h"
#include "reap/reap.h"
#include "space/space.h"

/* Columns that a synopsis may take in the overview, beside its summary. */
#define SYNOPSIS_COLUMNS 26u
#define NAME_COLUMNS 8

/* clang-format off */
const struct command *const commands[] = {
	&command_lock,
	&command_claim,
	&command_extend,
	&command_release,
	&command_locks,
	&command_who,
	&command_history,
	&command_top,
	&command_deadlocks,
	&command_revoke,
	&command_reap,
	&command_check,
	&command_fence,
	&command_key_name,
	&command_ls,
	&command_watch,
	&command_wait,
	&command_cat,
	&command_put,
	&command_mkdir,
	&command_rm,
	&command_prune,
	&command_stat,
	&command_du,
	&command_acl,
	&command_multi,
	&command_elect,
	&command_leader,
	&command_semaphore,
	&command_queue,
	&command_barrier,
	&command_shards,
	&command_shard_of,
	&command_register,
	&command_members,
	&command_status,
	&command_doctor,
	&command_sessions,
	&command_session,
	&command_history_limits,
	&command_capacity,
	&command_quota,
	&command_cell,
	&command_member,
	&command_handover,
	&command_upgrade,
	&command_backup,
	&command_pki,
	&command_bench,
	&command_version,
	&command_help,
	NULL,
};
/* clang-format on */

#define COMMAND_COUNT (sizeof(commands) / sizeof(commands[0]) - 1)

const struct command *command_find(const char *name)
{
	for (size_t i = 0; i < COMMAND_COUNT; i++) {
		if (strcmp(commands[i]->name, name) == 0)
			return commands[i];
	}
	return NULL;
}

int command_unknown(const char *name)
{
	const char *names[COMMAND_COUNT], *found[SUGGESTIONS_MAX];
	char meant[160];

	if (strcmp(name, "unlock") == 0) {
		say("there is no command \"unlock\": `chubby lock` releases when it exits");
		say("`chubby release` ends your claim; `chubby revoke` takes a lock away");
		return EXIT_USAGE;
	}
	if (strcmp(name, "get") == 0) {
		say("there is no command \"get\": `chubby cat` prints a file's contents");
		return EXIT_USAGE;
	}
	for (size_t i = 0; i < COMMAND_COUNT; i++)
		names[i] = commands[i]->name;
	suggestions_format(found, suggest(name, names, COMMAND_COUNT, found), "", meant,
			   sizeof(meant));
	say("there is no command \"%s\"%s (`chubby help` lists them)", name, meant);
	return EXIT_USAGE;
}

/* Returns 1 if the word is an option of `m` with a value, 0 if it is one without, or else -1. */
static int values_of(const struct command *m, const char *word)
{
	struct option_row rows[OPTIONS_MAX];
	struct cli c = {.command = m};

	for (size_t i = 0, count = options_list(&c, rows); i < count; i++) {
		const char letter[] = {'-', rows[i].letter, '\0'};

		if ((strncmp(word, "--", 2) == 0 && strcmp(word + 2, rows[i].name) == 0) ||
		    (rows[i].letter != '\0' && strcmp(word, letter) == 0))
			return rows[i].value != NULL ? 1 : 0;
	}
	return -1;
}

bool option_wants_value(const struct command *m, const char *word)
{
	int values = values_of(m, word);

	for (size_t i = 0; values < 0 && i < COMMAND_COUNT; i++)
		values = values_of(commands[i], word);
	return values > 0;
}

void print_overview(FILE *f)
{
	const char *group = "";
	size_t columns;

	fputs("usage: chubby COMMAND [OPTION…] [ARGUMENT…]\n"
	      "\n"
	      "Example: chubby lock /ls/local/job -- echo alone\n"
	      "This waits for the lock, runs the command, and releases the lock.\n",
	      f);
	for (size_t i = 0; i < COMMAND_COUNT; i++) {
		if (strcmp(group, commands[i]->group) != 0)
			fprintf(f, "\n%s\n", commands[i]->group);
		group = commands[i]->group;
		columns = text_columns(bytes_of_text(commands[i]->synopsis));
		if (strlen(commands[i]->name) > NAME_COLUMNS)
			columns += strlen(commands[i]->name) - NAME_COLUMNS;
		fprintf(f, "  %-*s %s%*s %s\n", NAME_COLUMNS, commands[i]->name,
			commands[i]->synopsis,
			columns < SYNOPSIS_COLUMNS ? (int)(SYNOPSIS_COLUMNS - columns) : 0, "",
			commands[i]->summary);
	}
	fputs("\n"
	      "Every command accepts --servers, --cell, --timeout, --json and --help. A\n"
	      "cell is a cluster of replicas. Paths have the form /ls/CELL/NAME/…,\n"
	      "where /ls/local is the default cell.\n"
	      "See `chubby help COMMAND` or chubby(1) for details.\n",
	      f);
}

void print_command(FILE *f, const struct command *m)
{
	struct option_row rows[OPTIONS_MAX];
	struct cli c = {.command = m};
	const size_t count = options_list(&c, rows);
	bool has_size = false;

	fprintf(f, "usage: chubby %s [OPTION…]%s%s\n\n%c%s%s\n%s\nOptions\n", m->name,
		m->synopsis[0] != '\0' ? " " : "", m->synopsis,
		m->summary[0] - (m->summary[0] >= 'a' && m->summary[0] <= 'z' ? 'a' - 'A' : 0),
		m->summary + 1, m->summary[strlen(m->summary) - 1] == '?' ? "" : ".",
		m->details != NULL ? m->details : "");
	for (size_t i = 0; i < count; i++) {
		char left[40], letter[8] = "";

		if (rows[i].letter != '\0')
			snprintf(letter, sizeof(letter), "-%c, ", rows[i].letter);
		snprintf(left, sizeof(left), "%s--%s%s%s", letter, rows[i].name,
			 rows[i].value != NULL ? " " : "",
			 rows[i].value != NULL ? rows[i].value : "");
		fprintf(f, "  %-20s %s\n", left, rows[i].help);
		has_size = has_size || rows[i].type == TYPE_SIZE;
	}
	if (has_size)
		fputs("SIZE is a whole number of bytes, or of K, M or G (powers of 1024), "
		      "such as 64M.\n",
		      f);
	fputs("TIME is a duration, such as 5 (seconds), 5s, 250ms, 2m or 1h30m.\n", f);
}

static int help_main(const struct cli *c)
{
	const struct command *m;

	if (c->argument_count == 0) {
		print_overview(stdout);
		return 0;
	}
	m = command_find(c->arguments[0]);
	if (m == NULL)
		return command_unknown(c->arguments[0]);
	print_command(stdout, m);
	return 0;
}

static int version_main(const struct cli *c)
{
	const char *commit = project_commit[0] != '\0' ? project_commit : NULL;

	if (c->json)
		return print_json(
			json_pack("{s:s,s:s*}", "version", chubby_version(), "commit", commit));
	printf("chubby %s\n", chubby_version());
	/* Scripts parse standard output, and all the output of --version, which sets no command. */
	if (commit != NULL && c->command != NULL && fflush(stdout) == 0)
		fprintf(stderr, "commit %s\n", commit);
	return 0;
}

const struct command command_version = {
	.name = "version",
	.group = "Cell",
	.synopsis = "",
	.summary = "print the version",
	.no_cell_choice = true,
	.run = version_main,
};

const struct command command_help = {
	.name = "help",
	.group = "Cell",
	.synopsis = "[COMMAND]",
	.summary = "show help for a command",
	.most = 1,
	.completes = {ARGUMENT_COMMAND_NAME},
	.no_cell_choice = true,
	.run = help_main,
};
