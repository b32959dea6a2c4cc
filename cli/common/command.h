/*
 * A command is one file with a `struct command`, which its folder's header declares and commands.c
 * lists. The command's options are a static struct in that file, whose initial values are the
 * defaults, and a row for each. Parsing, --help, suggestions and completion read these rows.
 * files/mkdir.c is a short example.
 */
#ifndef CHUBBY_CLI_COMMAND_H
#define CHUBBY_CLI_COMMAND_H

#include "moment.h"

struct option_row {
	const char *name;
	char letter;       /* 0: it has none */
	const char *value; /* its name in --help; NULL: it takes none */
	const char *help;
	enum {
		TYPE_FLAG,
		TYPE_CHOICE, /* stores `least`; of several options for one field the last counts */
		TYPE_TEXT,
		TYPE_NUMBER,
		TYPE_SIZE,
		TYPE_TIME,
		TYPE_SPAN, /* a time that needs a unit, which may be days */
		TYPE_MOMENT,
		TYPE_OTHER,
	} type;
	union {
		bool *flag;
		int *choice;
		const char **text;
		uint64_t *number;
		int64_t *ms;
		struct moment *moment;
		int (*take)(const char *value); /* returns 0, or EXIT_USAGE after a message */
	};
	uint64_t least, most;
	const char *want; /* says what a valid value is; NULL: a number within the bounds */
};

/* The last argument of each is the help text, which `.letter = 'x'` or `.want = "…"` may follow. */
/* clang-format off */
#define OPTION(kind, option, shown, ...) \
	{.type = (kind), .name = (option), .value = (shown), __VA_ARGS__}
/* clang-format on */
#define OPTION_FLAG(field, option, ...)                                                            \
	OPTION(TYPE_FLAG, option, NULL, .flag = &(field), .help = __VA_ARGS__)
#define OPTION_CHOICE(field, option, n, ...)                                                       \
	OPTION(TYPE_CHOICE, option, NULL, .choice = &(field), .least = (n), .help = __VA_ARGS__)
#define OPTION_TEXT(field, option, shown, ...)                                                     \
	OPTION(TYPE_TEXT, option, shown, .text = &(field), .help = __VA_ARGS__)
#define OPTION_NUMBER(field, option, from, to, ...)                                                \
	OPTION(TYPE_NUMBER, option, "N", .number = &(field), .least = (from), .most = (to),        \
	       .help = __VA_ARGS__)
#define OPTION_SIZE(field, option, from, to, ...)                                                  \
	OPTION(TYPE_SIZE, option, "SIZE", .number = &(field), .least = (from), .most = (to),       \
	       .help = __VA_ARGS__)
#define OPTION_TIME(field, option, from, to, ...)                                                  \
	OPTION(TYPE_TIME, option, "TIME", .ms = &(field), .least = (from), .most = (to),           \
	       .help = __VA_ARGS__)
#define OPTION_AGE(field, option, from, to, ...)                                                   \
	OPTION(TYPE_SPAN, option, "AGE", .ms = &(field), .least = (from), .most = (to),            \
	       .help = __VA_ARGS__)
#define OPTION_MOMENT(field, option, ...)                                                          \
	OPTION(TYPE_MOMENT, option, "WHEN", .moment = &(field), .want = MOMENT_WANTED,             \
	       .help = __VA_ARGS__)

/* Where a command's options end. */
enum grammar {
	OPTIONS_ANYWHERE,
	OPTIONS_FIRST,        /* at the first argument */
	COMMAND_AFTER_PATH,   /* at the second argument, which begins another program's words */
	COMMAND_AFTER_DASHES, /* at "--", behind which another program's words may follow */
	COMMAND_ONLY,         /* at the first argument, which begins another program's words */
};

/* The kind of an argument, for completion. Paths and sequencers also choose the cell. */
enum argument_kind {
	ARGUMENT_FREE, /* nothing */
	ARGUMENT_PATH,
	ARGUMENT_SEQUENCER,
	ARGUMENT_FILE,         /* of this machine */
	ARGUMENT_COMMAND_NAME, /* one of our commands */
	ARGUMENT_SESSION_ID,
	ARGUMENT_MULTI, /* the words of `chubby multi` */
};

/* A fixed word that completion offers. */
struct word {
	const char *name, *help;
	const struct word *next; /* the words that may follow it; NULL: `completes` decides */
};

struct cli;

/* Its lists end with an empty row, and may be NULL. */
struct command {
	const char *name;
	const char *group;
	const char *synopsis; /* after the name */
	const char *summary;
	const char *details; /* lines for --help; may be NULL */
	const struct option_row *options;
	const char *timeout_help, *json_help; /* NULL: the usual texts */
	enum grammar grammar;
	bool holds_lock;          /* so output that is lost does not change its exit status */
	bool no_cell_choice;      /* it needs no cell, or calls cell_choose() itself */
	bool allows_slash;        /* at the end of its path; for read-only commands */
	bool allows_final_dashes; /* a "--" without a command behind it is ignored */
	int least, most;          /* number of arguments; most -1: any */
	const struct word *verbs; /* for the first argument */
	enum argument_kind completes[3]; /* the first argument, the second, and all later ones */
	int (*run)(const struct cli *c);
};

#endif
