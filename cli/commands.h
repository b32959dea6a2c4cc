/* The top of the tool: main.c runs a command of the list in commands.c. */
#ifndef CHUBBY_CLI_COMMANDS_H
#define CHUBBY_CLI_COMMANDS_H

#include "common/cli.h"

extern const struct command command_version, command_help;
/* All commands in the order of --help, and NULL. */
extern const struct command *const commands[];

const struct command *command_find(const char *name); /* NULL if there is none */
/* Says that there is no such command, and which may be meant. Returns EXIT_USAGE. */
int command_unknown(const char *name);
/* Tells whether `word` is an option whose value is the next word: "--cell", but not "--cell=x".
 * If `m` is NULL or lacks that option, the other commands decide. */
bool option_wants_value(const struct command *m, const char *word);
void print_overview(FILE *f);
void print_command(FILE *f, const struct command *m);

/* Completes a command line for a shell: `chubby .complete WORDS…`. */
int complete(int argc, char **argv);
#define COMPLETE_NAME ".complete"

#endif
