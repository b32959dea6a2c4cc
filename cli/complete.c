/*
 * chubby .complete: lists what may follow on a command line that a shell is asked to complete.
 *
 * The arguments are the words behind `chubby`, up to the cursor; the last is the one to complete,
 * and may be empty. Each candidate is a line: the whole word, a tab, and what it is, if there is
 * something to say. A single line ".command N" says that the words from the N-th on (counted from
 * 1) are a command of their own, which the shell knows better. Without candidates it prints
 * nothing, and ends with status 0.
 *
 * Paths and sessions come from the cell, which has a moment to answer.
 */
#include "commands.h"

#include <dirent.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/utf8.h"
#include "files/multi_words.h"
#include "support/cell_table.h"
#include "wire/path.h"

#define TIMEOUT_MS 700
#define PAGES_MAX 4 /* of a directory; each has up to 512 names */
#define LAST_CHARACTER "\xf4\x8f\xbf\xbd"

/* The words before the one to complete. */
struct line {
	struct cli cli;
	const char *word;    /* the one to complete */
	const char *first;   /* the first argument; NULL: there is none yet */
	int arguments;       /* how many the command has already */
	bool no_options;     /* they have ended */
	bool wants_value;    /* the word is the value of an option */
	int command_line_at; /* where another program's command line begins; 0: nowhere */
};

static void offer(const struct line *l, const char *candidate, const char *what)
{
	if (strncmp(candidate, l->word, strlen(l->word)) == 0)
		printf("%s%s%s\n", candidate, what[0] != '\0' ? "\t" : "", what);
}

/* ---- reading the line ----------------------------------------------------------------------- */

/* Takes options that say which cell to ask. */
static void setting_take(struct line *l, const char *option, const char *value)
{
	if (strncmp(option, "--servers", 9) == 0)
		l->cli.settings.servers = value;
	else if (strncmp(option, "--cell", 6) == 0)
		l->cli.settings.cell = value;
	else if (strncmp(option, "--tls", 5) == 0)
		l->cli.settings.tls = value;
}

static void argument_take(struct line *l, const char *word)
{
	const struct command *m = l->cli.command;

	if (m == NULL) {
		l->cli.command = command_find(word);
		/* Nothing is known about the arguments of a command that does not exist. */
		l->no_options = l->cli.command == NULL;
		l->arguments = l->cli.command == NULL ? -1 : 0;
		return;
	}
	if (l->arguments++ == 0)
		l->first = word;
	l->no_options = l->no_options || m->grammar == OPTIONS_FIRST;
}

/* Tells whether another program's command line begins with this word. */
static bool begins_command_line(const struct line *l, const char *word)
{
	if (l->cli.command != NULL && l->cli.command->grammar == COMMAND_ONLY)
		return l->no_options || word[0] != '-';
	if (l->arguments <= 0)
		return false;
	if (l->cli.command->grammar == COMMAND_AFTER_DASHES)
		return l->no_options;
	/* Behind the path every word may begin the command, unless it looks like an option. */
	return l->cli.command->grammar == COMMAND_AFTER_PATH && (l->no_options || word[0] != '-');
}

static void line_read(struct line *l, int count, char **words)
{
	for (int i = 0; i + 1 < count && l->arguments >= 0; i++) {
		const char *equals = strchr(words[i], '=');

		if (begins_command_line(l, words[i])) {
			l->command_line_at = i + 1;
			return;
		}
		if (l->no_options || words[i][0] != '-' || words[i][1] == '\0') {
			argument_take(l, words[i]);
		} else if (strcmp(words[i], "--") == 0) {
			l->no_options = true;
		} else if (option_wants_value(l->cli.command, words[i])) {
			l->wants_value = i + 2 == count;
			if (!l->wants_value)
				setting_take(l, words[i], words[i + 1]);
			i++;
		} else if (equals != NULL) {
			setting_take(l, words[i], equals + 1);
		}
	}
	if (begins_command_line(l, l->word))
		l->command_line_at = count;
}

/* ---- what the cell knows -------------------------------------------------------------------- */

/* Sets the cursor just before the names that begin with `begun`. */
static void cursor_before(const char *begun, struct dir_cursor *at)
{
	const size_t size = strlen(begun);
	size_t last = size - 1;

	*at = (struct dir_cursor){.after = ""};
	if (size == 0 || size >= sizeof(at->after))
		return;
	memcpy(at->after, begun, size);
	/* Put the character before the last one in its place, as UTF-8 counts. */
	while (last > 0 && (uint8_t)begun[last] == 0x80)
		at->after[last--] = (char)0xBF;
	at->after[last]--;
	if (size + sizeof(LAST_CHARACTER) <= sizeof(at->after))
		memcpy(at->after + size, LAST_CHARACTER, sizeof(LAST_CHARACTER));
	if (!text_valid(bytes_of_text(at->after)))
		at->after[0] = '\0';
}

/* Offers the entries whose names begin with `begun`. It reads a few pages at most. */
static void offer_entries(const struct line *l, struct chubby_handle *h, const char *begun)
{
	struct dir_cursor at;
	struct chubby_dir d;

	cursor_before(begun, &at);
	for (int pages = 0; pages < PAGES_MAX; pages++) {
		if (operator_read_dir_page(h, &at, &d, NULL) != CHUBBY_OK)
			return;
		for (size_t i = 0; i < d.count; i++) {
			const bool inner = looks_like_directory(&d.entries[i].stat);
			char *candidate = mem_format("%s/%s%s", chubby_path(h), d.entries[i].name,
						     inner ? "/" : "");

			offer(l, candidate, inner ? "directory" : "file");
			free(candidate);
		}
		chubby_dir_free(&d);
		if (at.is_over || strncmp(at.after, begun, strlen(begun)) > 0)
			return;
	}
	/* Otherwise the shell would add what only these first names have in common. */
	offer(l, l->word, "there are more names");
}

static void offer_root(const struct line *l, const char *cell, const char *what)
{
	char *root = mem_format("/ls/%s/", cell);

	offer(l, root, what);
	free(root);
}

static void offer_roots(const struct line *l)
{
	const char *own = cell_in_paths(&l->cli.settings);
	struct cell_table t;

	offer_root(l, own, "the cell");
	if (l->cli.settings.servers_are_option || cell_table_read(&t, NULL) != CHUBBY_OK)
		return;
	for (uint32_t i = 0; i < t.count; i++) {
		if (strcmp(t.entries[i].name, own) != 0)
			offer_root(l, t.entries[i].name, "a cell of the table");
	}
	cell_table_release(&t);
}

/* Offers paths: for "/ls/local/a/b" what is in /ls/local/a. */
static void offer_paths(struct line *l)
{
	const char *slash = strrchr(l->word, '/');
	struct chubby_handle *h;
	struct chubby *cell;
	char *directory;

	if (strncmp(l->word, "/ls/", 4) != 0 || slash - l->word < 4) {
		offer_roots(l);
		return;
	}
	directory = mem_format("%.*s", (int)(slash - l->word), l->word);
	if (cell_choose(&l->cli, (const char *[]){directory}, 1, NULL) == CHUBBY_OK &&
	    cell_connect(&l->cli, &cell) == 0) {
		if (chubby_open(cell, directory, CHUBBY_READ, NULL, 0, &h, NULL, NULL) == CHUBBY_OK)
			offer_entries(l, h, slash + 1);
		chubby_disconnect(cell);
	}
	free(directory);
}

static void offer_sessions(struct line *l)
{
	struct request r = {.kind = MESSAGE_LIST_SESSIONS};
	struct reply reply = {0};
	struct chubby_operator *o;
	struct arena arena;

	if (cell_choose(&l->cli, NULL, 0, NULL) != CHUBBY_OK || operator_connect(&l->cli, &o) != 0)
		return;
	if (operator_ask(&l->cli, o, &r, &arena, &reply) == 0) {
		for (uint32_t i = 0; i < reply.list_sessions.count; i++) {
			const struct wire_session_status *s = &reply.list_sessions.sessions[i];
			char id[24], what[200];

			snprintf(id, sizeof(id), "%" PRIu64, s->session.n);
			snprintf(what, sizeof(what), "%.*s: %.*s", (int)s->host.size,
				 s->host.size > 0 ? (const char *)s->host.data : "",
				 (int)s->command.size,
				 s->command.size > 0 ? (const char *)s->command.data : "");
			/* Other people's processes wrote this, and the shell shows it as it is. */
			what[utf8_make_printable(what, strlen(what))] = '\0';
			offer(l, id, what);
		}
	}
	arena_release(&arena);
	operator_close(o);
}

/* ---- what the tool knows -------------------------------------------------------------------- */

static void offer_options(struct line *l)
{
	struct option_row rows[OPTIONS_MAX];
	char candidate[40];

	for (size_t i = 0, count = options_list(&l->cli, rows); i < count; i++) {
		snprintf(candidate, sizeof(candidate), "--%s", rows[i].name);
		offer(l, candidate, rows[i].help);
	}
}

static void offer_commands(const struct line *l)
{
	for (size_t i = 0; commands[i] != NULL; i++)
		offer(l, commands[i]->name, commands[i]->summary);
}

/* Offers files: for "backups/mo" what is in backups.
 * Hidden ones only if the word begins with a dot. */
static void offer_files(const struct line *l)
{
	const char *slash = strrchr(l->word, '/'), *begun = slash != NULL ? slash + 1 : l->word;
	int size = (int)(begun - l->word);
	char *directory = mem_format("%.*s", size, l->word);
	DIR *d = opendir(size > 0 ? directory : ".");
	const struct dirent *entry;

	while (d != NULL && (entry = readdir(d)) != NULL) {
		char *candidate;

		if ((entry->d_name[0] == '.' && *begun != '.') ||
		    strpbrk(entry->d_name, "\n\t") != NULL)
			continue;
		candidate = mem_format("%s%s%s", directory, entry->d_name,
				       entry->d_type == DT_DIR ? "/" : "");
		offer(l, candidate, "");
		free(candidate);
	}
	if (d != NULL)
		closedir(d);
	free(directory);
}

/* Offers a word of `chubby multi`: behind a guard or an operation comes its path, then its values,
 * then the next one. */
static void offer_multi(struct line *l, int count, char **words)
{
	int at = 0;

	while (at < count && strcmp(words[at], "multi") != 0)
		at++;
	CHECK(at + 1 < count);
	switch (multi_word_wanted(&words[at + 1], (size_t)(count - at - 2))) {
	case MULTI_WANTS_PATH:
		offer_paths(l);
		break;
	case MULTI_WANTS_KIND:
		for (size_t i = 0; multi_kind_name(i) != NULL; i++)
			offer(l, multi_kind_name(i), multi_kind_help(i));
		break;
	case MULTI_WANTS_VALUE:
		break; /* nothing to guess */
	}
}

/* Returns the fixed words that may stand next; NULL: the argument is no fixed word. */
static const struct word *words_wanted(const struct line *l)
{
	const struct word *verb = l->cli.command->verbs;

	if (verb == NULL || l->arguments == 0)
		return verb;
	while (verb->name != NULL && strcmp(verb->name, l->first) != 0)
		verb++;
	return l->arguments == 1 ? verb->next : NULL;
}

static void offer_argument(struct line *l, int count, char **words)
{
	const struct command *m = l->cli.command;
	const struct word *fixed = words_wanted(l);

	if (m->most >= 0 && l->arguments >= m->most)
		return;
	if (fixed != NULL) {
		for (; fixed->name != NULL; fixed++)
			offer(l, fixed->name, fixed->help);
		return;
	}
	switch (m->completes[l->arguments < 2 ? l->arguments : 2]) {
	case ARGUMENT_FREE:
	case ARGUMENT_SEQUENCER:
		break;
	case ARGUMENT_PATH:
		offer_paths(l);
		break;
	case ARGUMENT_COMMAND_NAME:
		offer_commands(l);
		break;
	case ARGUMENT_SESSION_ID:
		offer_sessions(l);
		break;
	case ARGUMENT_MULTI:
		offer_multi(l, count, words);
		break;
	case ARGUMENT_FILE:
		offer_files(l);
		break;
	}
}

int complete(int argc, char **argv)
{
	struct line l = {.word = argc > 0 ? argv[argc - 1] : "",
			 .cli.settings.timeout_ms = TIMEOUT_MS};

	line_read(&l, argc, argv);
	/* Settings that cannot be understood are for other commands to complain of. */
	if (l.arguments < 0 || l.wants_value || settings_complete(&l.cli.settings) != 0)
		return 0;
	chubby_use_tls(l.cli.settings.tls);
	if (l.command_line_at > 0)
		printf(".command %d\n", l.command_line_at);
	else if (!l.no_options && l.word[0] == '-')
		offer_options(&l);
	else if (l.cli.command == NULL)
		offer_commands(&l);
	else
		offer_argument(&l, argc, argv);
	return fflush(stdout) != 0 ? 1 : 0;
}
