/*
 * What all commands of the tool share: options, settings, the connection and the output.
 * command.h shows how to write a command.
 *
 * Data goes to standard output, messages to standard error. Exit codes are those of base/error.h;
 * `chubby lock -- command` returns the command's own.
 */
#ifndef CHUBBY_CLI_H
#define CHUBBY_CLI_H

#include <jansson.h>
#include <stdio.h>

#include "base/units.h"
#include "base/error.h"
#include "chubby.h"
#include "command.h"
#include "moment.h"
#include "admin/operator.h"
#include "api/tool.h"

#define EXIT_USAGE 64
#define EXIT_NOBODY 1 /* `chubby who`: the lock is free */
#define EXIT_INVALID_SEQUENCER 3
#define EXIT_NO_HISTORY 4 /* the history does not reach back so far, or the cell has none */

#define TIMEOUT_DEFAULT_MS 10000 /* longest wait for the cell */
/* However short --timeout is, a command that takes a lock waits this long for the cell. A change of
 * the master is over by then. */
#define TIMEOUT_TRY_MS 3000
#define CONTENTS_MAX_BYTES ((size_t)256 << 10) /* of a file */

/* Settings from the command line, the environment or a file; texts live as long as the program. */
struct settings {
	const char *servers; /* NULL: the library's default */
	const char *cell;    /* NULL: the library's default */
	const char *tls;     /* a directory; empty: no TLS; NULL: the library's default */
	int64_t timeout_ms;  /* -1: not given */
	bool servers_are_option, tls_is_option; /* so that the table of cells does not count */
	/* The cell that the source of `servers` names, or a later source; empty: none. */
	char servers_cell[64];
};

/* One call of the program. The options that only its command has are in that command's file. */
struct cli {
	const struct command *command;
	struct settings settings;
	bool json, help;
	bool pipe_ignored;    /* SIGPIPE was ignored when this program was started */
	bool separated;       /* "--" stood before what follows the path */
	int before_separator; /* how many arguments stood before it */
	int argument_count;   /* arguments behind the options */
	char **arguments;
};

/* ---- options.c ---- */
#define OPTIONS_MAX 64
/* Lists the options of the command, if there is one, and then those of all commands, whose rows
 * point into `c`. Returns how many there are. */
size_t options_list(struct cli *c, struct option_row ret_rows[OPTIONS_MAX]);
/* Fills in `c` and the command's options (argv[0] is its name). Returns 0 or EXIT_USAGE. */
int options_parse(struct cli *c, int argc, char **argv);

/* ---- suggest.c ---- */
#define SUGGESTIONS_MAX 3
/* Finds which of the `count` names may be meant by `word`: those that begin with it, or else those
 * that differ in a letter or two. Returns how many there are,
 * at most SUGGESTIONS_MAX, the best first. */
size_t suggest(const char *word, const char *const names[], size_t count,
	       const char *ret_names[SUGGESTIONS_MAX]);
/* Writes "; did you mean A, B or C?", or nothing. */
void suggestions_format(const char *const names[], size_t count, const char *dashes, char *text,
			size_t size_bytes);

/* ---- settings.c ---- */
/* Fills in what the command line left open: from the environment, then from ~/.config/chubby.conf,
 * then from /etc/chubby/chubby.conf. Returns 0, or EXIT_USAGE after a message. */
int settings_complete(struct settings *s);
/* Reads one file; false if it is there and cannot be understood. Fields that are set stay. */
bool settings_read_file(struct settings *s, const char *path);

/* ---- output.c ---- */
__attribute__((format(printf, 1, 2))) void say(const char *format, ...); /* to standard error */
/* Makes say() drop messages from here on if standard error cannot take them at once: there is more
 * important work. */
void say_without_waiting(void);
/* Prints the error and what to do about it; returns the exit code. */
int failure(const struct chubby_error *e);
/* Does the same for chubby_open() with these flags: it also names the directory that is missing. */
int failure_at(const struct chubby_error *e, const char *path, int flags);
/* Does the same for a command that has the option --parents, which it suggests. */
int failure_without_parents(const struct chubby_error *e, const char *path);
/* Creates the missing directories above the path, in a session of its own. Returns 0, or an exit
 * code after a message. */
int parents_create(const struct cli *c, const char *path);
/* A command gives up if another client keeps deleting the directories. */
#define PARENTS_TRIES_MAX 8
#define OPTION_PARENTS(field)                                                                      \
	OPTION_FLAG(field, "parents", "create missing parent directories", .letter = 'p')
/* Reads all of standard input, with room for one byte behind it; the caller frees it. Returns 0, or
 * an exit code after a message. */
int input_read(size_t max_bytes, uint8_t **ret_data, size_t *ret_size);
/* Tells whether a person is at standard input, and says so if not. */
bool can_ask(const char *about);
/* Tells whether that person answers yes. If not, it says that nothing was changed. */
bool is_confirmed(const char *question);
/* Says that standard output cannot be written, unless its reader has seen enough, as `head` does.
 * Returns the exit code. */
int output_failed(void);
int print_json(json_t *value); /* takes the reference; returns 0, or 1 if it cannot be written */
int print_json_line(json_t *value); /* does the same on one line, for a stream of values */
/* Returns 0, or the result of output_failed() if a write has failed. A long list ends then. */
int output_status(void);
/* Tells whether listings show the node with a "/": a directory, or a znode that has children. */
bool looks_like_directory(const struct chubby_stat *s);
/* An object whose last member is an array of any length, which is printed as its elements come. */
struct json_list {
	const char *name; /* of the array */
	bool has_begun, has_elements;
};
/* These two take the reference. `head` has the other members, at least one. */
void json_list_begin(struct json_list *l, json_t *head);
void json_list_add(struct json_list *l, json_t *element);
int json_list_end(const struct json_list *l); /* returns what print_json() does */
/* Bytes that are no UTF-8 become the code points of the same numbers, so this is not exact. */
json_t *json_of_bytes(struct bytes b);
/* Sets the member `name` to that text, and "NAME_base64" to the exact bytes. */
void json_set_exact(json_t *object, const char *name, struct bytes b);
/* Prints a name that comes from other people's processes:
 * what could move the cursor is shown as "?". */
void print_bytes(struct bytes b);
void fprint_bytes(FILE *f, struct bytes b);
/* Returns the width of a UTF-8 text, if each code point takes one column. */
size_t text_columns(struct bytes b);
/* Returns the width of the terminal at `fd`, or 80 if it does not report one. */
size_t terminal_columns(int fd);
const char *mode_name(enum wire_lock_mode mode);
/* Writes "2026-11-21T04:05:06Z" into `text`. */
void time_format(int64_t unix_ms, char *text, size_t size_bytes);

/* ---- table.c ---- */
#define TABLE_COLUMNS_MAX 8
struct column {
	const char *heading; /* NULL in all columns: the table has none */
	int width;           /* the least */
	bool right;          /* its values are aligned at the right */
	int gap;             /* blanks before it, besides the one between all columns */
};
/* The caller writes lines to `rows`, with a tab between two values, and other people's text by
 * fprint_bytes(). A line may have fewer values, and its last one may reach beyond its column. */
struct table {
	FILE *rows;
	struct column columns[TABLE_COLUMNS_MAX];
	size_t count, size_bytes;
	char *text;
};
void table_begin(struct table *t, const struct column columns[], size_t count);
/* Prints the rows so far, for a list that comes in pages. Later rows may widen a column. */
void table_flush(struct table *t);
void table_end(struct table *t); /* prints the rest */

/* ---- cell_choice.c ---- */
/* Changes the settings to those of the cell of these paths, or of --cell if there are none. Call it
 * once. WRONG_CELL: the paths are of several cells. */
MUST_USE enum chubby_code cell_choose(struct cli *c, const char *const paths[], size_t count,
				      struct chubby_error *ret_error);
/* Does that for the command's arguments. Returns 0, or an exit code after a message. */
int cell_choose_by_arguments(struct cli *c);
struct cell_route;
/* Fills in the servers that DNS names for `r->service`. Any thread may call this. */
MUST_USE enum chubby_code cell_servers_look_up(struct cell_route *r, int64_t wait_ms,
					       struct chubby_error *ret_error);

/* ---- connect.c ---- */
/* Opens a session by the settings. Returns 0, or an exit code after a message. */
int cell_connect(const struct cli *c, struct chubby **ret_cell);
/* These are its two steps, for a caller that changes the options. */
struct chubby_options cell_options(const struct cli *c);
int cell_connect_with(const struct chubby_options *o, struct chubby **ret_cell);
int64_t timeout_ms(const struct cli *c);
/* Tells whether two paths name one node. The cell spells its own name, whatever a caller wrote, so
 * only the path inside counts. */
bool same_node(struct bytes a, struct bytes b);
/* Returns the cell's name as it stands in paths: "local" if none is given, or an empty one. */
const char *cell_in_paths(const struct settings *s);
/* Connects without a session, for the questions of operators. */
int operator_connect(const struct cli *c, struct chubby_operator **ret_operator);
/* Asks the master. Returns 0, or an exit code after a message. `arena` is made here; the caller
 * owns it in either case. */
int operator_ask(const struct cli *c, struct chubby_operator *o, const struct request *r,
		 struct arena *ret_arena, struct reply *ret_reply);

#endif
