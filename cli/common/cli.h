/*
 * The command line tool: what its commands share.
 *
 * Data goes to standard output, messages to standard error. Exit codes are those of base/error.h;
 * `chubby lock -- command` returns the command's own.
 */
#ifndef CHUBBY_CLI_H
#define CHUBBY_CLI_H

#include <jansson.h>
#include <stdio.h>

#include "base/duration.h"
#include "base/error.h"
#include "chubby.h"
#include "moment.h"
#include "operator.h"

#define EXIT_USAGE 64
#define EXIT_NOBODY 1 /* `chubby who`: the lock is free */
#define EXIT_INVALID_SEQUENCER 3
#define EXIT_NO_HISTORY 4 /* the history does not reach back so far, or the cell has none */

/* Longest wait for the cell, unless told otherwise. */
#define TIMEOUT_DEFAULT_MS 10000
/* The same for `chubby lock --try`: a change of the master is over by then. */
#define TIMEOUT_TRY_MS 3000
#define KILL_AFTER_DEFAULT_MS 5000
#define CONTENTS_MAX_BYTES ((size_t)256 << 10) /* of a file */
#define SECONDS_DEFAULT 3
#define CLIENTS_DEFAULT 16

/* Settings from the command line, the environment or a file; texts live as long as the program. */
struct settings {
	const char *servers; /* NULL: the library's default */
	const char *cell;    /* NULL: the library's default */
	const char *tls;     /* a directory; empty: no TLS; NULL: the library's default */
	int64_t timeout_ms;  /* -1: not given */
};

struct command;

enum parent_tie { PARENT_AS_STARTED, PARENT_DIE_WITH, PARENT_OUTLIVE };

/* One call of the program. */
struct cli {
	const struct command *command;
	struct settings settings;
	bool json, help;
	bool try_only, shared, long_format, parents, all, recursive, ephemeral, force, learner;
	int64_t lock_delay_ms; /* -1: the cell's default */
	int64_t lease_ms;      /* 0: the library's default */
	int64_t kill_after_ms;
	int64_t once_per_ms; /* 0: not given */
	uint64_t generation; /* 0: not given */
	const char *acl[3];  /* to read, write, change; NULL: not given */
	uint64_t seconds, clients;
	const char *authority, *out; /* directories; NULL: not given */
	uint64_t days;               /* 0: not given */
	int conflict_status;         /* exit status when the lock is busy */
	enum parent_tie parent;      /* whether `chubby lock` ends with its parent */
	bool wait_for_all;    /* keep the lock until all that the command started has ended */
	bool quiet;           /* say nothing if the lock is busy */
	bool full_command;    /* operators see its arguments too */
	bool pipe_ignored;    /* SIGPIPE was ignored when this program was started */
	bool separated;       /* "--" stood before what follows the path */
	int before_separator; /* how many arguments stood before it */
	bool yes, now, follow, graph, dot, no_deadlock;
	const char *token;   /* NULL: not given */
	const char *lock;    /* NULL: not given */
	uint64_t slots;      /* 0: not given */
	const char *address; /* NULL: not given */
	const char *owner;   /* NULL: not given */
	const char *reason;  /* NULL: not given */
	struct moment when;  /* of --at or --since; 0: not given */
	bool has_holds;
	struct wire_history_limits limits; /* an age or a size of 0: not given */
	int argument_count;                /* arguments behind the options */
	char **arguments;
};

/* Options that a command takes besides those that all take. */
enum option_set {
	TAKES_TRY = 1,
	TAKES_SHARED = 2,
	TAKES_LOCK_DELAY = 4,
	TAKES_KILL_AFTER = 8,
	TAKES_LONG = 16,
	TAKES_PARENTS = 32,
	TAKES_GENERATION = 64,
	TAKES_ALL = 128,     /* --all, --graph, --dot */
	TAKES_COMMAND = 256, /* a command of its own follows the first argument */
	TAKES_LEASE = 512,
	TAKES_SIZE = 1024, /* --seconds, --clients: the size of a measurement */
	TAKES_RECURSIVE = 4096,
	TAKES_ONCE = 8192, /* --once-per, --ephemeral */
	TAKES_FORCE = 16384,
	TAKES_LEARNER = 32768,
	TAKES_PKI = 65536,     /* --pki, --out, --days */
	TAKES_ACL = 131072,    /* --read, --write, --change, --recursive */
	TAKES_WORDS = 2048,    /* options end at the first argument */
	TAKES_REVOKE = 262144, /* --yes, --reason */
	TAKES_WATCH = 524288,  /* --now, --recursive; a command may follow "--" */
	TAKES_SLOTS = 1 << 20,
	TAKES_ADDRESS = 1 << 21,
	TAKES_FOLLOW = 1 << 22,
	TAKES_TOKEN = 1 << 25,
	TAKES_VERB = 1 << 23, /* with TAKES_COMMAND: a verb comes first, and a command needs "--" */
	TAKES_AT = 1 << 26,
	TAKES_SINCE = 1 << 27,
	TAKES_OWNER = 1 << 28,
	TAKES_NO_DEADLOCK = 1 << 30,
	TAKES_LIMITS = 1 << 29, /* --holds, --age, --size, --yes */
	TAKES_WAIT = 1 << 24,   /* --timeout limits the wait for other participants */
};

/* The kind of an argument, which the completion of the shells uses. */
enum argument_kind {
	ARGUMENT_FREE, /* cannot be guessed */
	ARGUMENT_PATH,
	ARGUMENT_COMMAND_LINE, /* another program's, up to the end */
	ARGUMENT_COMMAND_NAME, /* one of our commands */
	ARGUMENT_SESSION_VERB,
	ARGUMENT_SESSION_ID,
	ARGUMENT_MEMBER_VERB,
	ARGUMENT_UPGRADE_VERB,
	ARGUMENT_ACL_VERB,
	ARGUMENT_QUEUE_VERB,
	ARGUMENT_MULTI, /* the words of `chubby multi` */
	ARGUMENT_FILE,  /* of this machine */
	ARGUMENT_FENCE, /* the words of `chubby fence` */
	ARGUMENT_PKI,   /* the words of `chubby pki` */
};

struct command {
	const char *name;
	const char *group;
	const char *synopsis; /* after the name */
	const char *summary;
	const char *details; /* lines for --help */
	unsigned takes;      /* enum option_set, or-ed */
	int least, most;     /* number of arguments; most -1: any */
	enum argument_kind first, then;
	int (*run)(const struct cli *c);
};

/* ---- commands.c ---- */
const struct command *commands_all(size_t *ret_count);
const struct command *command_find(const char *name); /* NULL if there is none */
/* Says that there is no such command, and which may be meant. Returns EXIT_USAGE. */
int command_unknown(const char *name);
void print_overview(FILE *f);
void print_command(FILE *f, const struct command *m);
int command_version(const struct cli *c);

/* ---- options.c ---- */
/* One option, for the command line, --help and completion. */
struct option_row {
	int id; /* its letter, or a number beyond letters */
	const char *name;
	const char *value; /* NULL: it takes none */
	unsigned takes;    /* 0: every command has it; otherwise those that take one of these */
	unsigned unless;   /* … but not those that take one of these */
	const char *help;
};
/* Returns all options in the order of --help, *ret_count of them. */
const struct option_row *options_all(size_t *ret_count);
bool option_belongs(const struct option_row *o, const struct command *m);
/* Tells whether `word` is an option whose value is the next word: "--cell", but not "--cell=x". */
bool option_wants_value(const char *word);
/* Reads a decimal number and nothing else. */
bool number_parse(const char *text, uint64_t *ret_number);
/* Fills in the fields from the command's own arguments (argv[0] is its name).
 * Returns 0 or EXIT_USAGE. */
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
/* An object whose last member is an array of any length, which is printed as its elements come. */
struct json_list {
	const char *name; /* of the array */
	bool has_begun, has_elements;
};
/* These two take the reference. `head` has the other members, at least one. */
void json_list_begin(struct json_list *l, json_t *head);
void json_list_add(struct json_list *l, json_t *element);
int json_list_end(const struct json_list *l); /* returns what print_json() does */
json_t *json_of_bytes(struct bytes b);
/* Prints a name that comes from other people's processes:
 * what could move the cursor is shown as "?". */
void print_bytes(struct bytes b);
/* Returns the width of a UTF-8 text, if each code point takes one column. */
size_t text_columns(struct bytes b);
const char *mode_name(enum wire_lock_mode mode);
/* Writes "12s", "5m03s", "2h10m" or "3d04h" into `text`. */
void age_format(int64_t ms, char *text, size_t size_bytes);
/* Writes "2026-11-21T04:05:06Z" into `text`. */
void time_format(int64_t unix_ms, char *text, size_t size_bytes);

/* ---- connect.c ---- */
/* Opens a session by the settings. Returns 0, or an exit code after a message. `shown` is the
 * command that operators see; NULL: this program's name. */
int cell_connect(const struct cli *c, const char *shown, chubby_session_callback *on_session,
		 void *context, struct chubby **ret_cell);
/* Does the same without waiting, as chubby_connect_start() does. */
int cell_connect_start(const struct cli *c, const char *shown, chubby_session_callback *on_session,
		       void *context, struct chubby **ret_cell);
int64_t timeout_ms(const struct cli *c);
/* Returns how long connecting may take:
 * "do not wait for the lock" does not mean that the cell need not be found. */
int64_t connect_timeout_ms(const struct cli *c);
/* Tells whether the command takes a lock, and does not wait for it. */
bool lock_is_tried(const struct cli *c);
/* Returns the cell's name as it stands in paths: "local" if none is given, or an empty one. */
const char *cell_in_paths(const struct settings *s);
/* Connects without a session, for the questions of operators. */
int operator_connect(const struct cli *c, struct chubby_operator **ret_operator);
/* Asks the master. Returns 0, or an exit code after a message. `arena` is made here; the caller
 * owns it in either case. */
int operator_ask(const struct cli *c, struct chubby_operator *o, const struct request *r,
		 struct arena *ret_arena, struct reply *ret_reply);

/* ---- the commands ---- */
int command_ls(const struct cli *c); /* nodes.c */
int command_cat(const struct cli *c);
int command_put(const struct cli *c);
int command_mkdir(const struct cli *c);
int command_rm(const struct cli *c);
int command_stat(const struct cli *c);
int remove_tree(const struct cli *c, const char *path); /* remove.c */
int command_lock(const struct cli *c);                  /* lock.c */
int command_status(const struct cli *c);                /* status.c */
int command_doctor(const struct cli *c);                /* doctor.c */
int command_locks(const struct cli *c);                 /* locks.c */
int command_who(const struct cli *c);
/* Looks for the node of the first argument: one that was never locked is in no list. Returns 0, or
 * an exit code after a message. */
int node_there(const struct cli *c);
/* Points to `chubby locks` if the first argument is a directory with children. `also_free`
 * adds --all to that advice. */
void hint_at_locks_below(const struct cli *c, bool also_free);
/* Tells whether two paths name one node. The cell spells its own name, whatever a caller wrote, so
 * only the path inside counts. */
bool same_node(struct bytes a, struct bytes b);
int command_check(const struct cli *c);
int command_history(const struct cli *c); /* history.c */
int who_at(const struct cli *c);
int command_history_limits(const struct cli *c); /* history_limits.c */
int command_deadlocks(const struct cli *c);      /* deadlocks.c */
int locks_graph(const struct cli *c);
int command_fence(const struct cli *c);  /* fence.c */
int command_watch(const struct cli *c);  /* watch.c */
int command_revoke(const struct cli *c); /* revoke.c */
int lock_slot(const struct cli *c);      /* slots.c */
int command_elect(const struct cli *c);  /* elect.c */
int command_leader(const struct cli *c);
int command_queue(const struct cli *c);    /* queue.c */
int command_barrier(const struct cli *c);  /* barrier.c */
int command_sessions(const struct cli *c); /* sessions.c */
int command_session(const struct cli *c);
int command_multi(const struct cli *c);  /* multi.c */
int command_bench(const struct cli *c);  /* bench.c */
int command_backup(const struct cli *c); /* backup.c */
int command_member(const struct cli *c); /* member.c */
int command_upgrade(const struct cli *c);
int command_acl(const struct cli *c); /* acl.c */
int command_pki(const struct cli *c); /* pki.c */
/* Completes a command line for a shell: `chubby .complete WORDS…`. */
int complete(int argc, char **argv); /* complete.c */
#define COMPLETE_NAME ".complete"

/* ---- once.c: one run for all machines ---- */

/* Returns the flags with which `chubby lock` opens its node. */
int lock_node_flags(const struct cli *c);
/* Returns the moment of this start, by the master's clock, or 0 if --once-per was not given. Call
 * it before waiting for the lock, and before signals are blocked.
 * Returns 0, or an exit code after a message. */
int once_begin(const struct cli *c, int64_t *ret_asked_unix_ms);
/* Tells whether the run was done already, by the contents of the lock's node. Then *ret_status is
 * the exit status. It is also over, with an error, if another program wrote the contents. */
bool once_is_over(const struct cli *c, const struct chubby_contents *contents,
		  int64_t asked_unix_ms, int *ret_status);
/* Returns what the node is to contain once the command has succeeded; the caller frees it. */
char *once_stamp(int64_t asked_unix_ms);

#endif
