/* chubby fence: makes storage refuse a holder whose lock has gone to another one. None of this
 * talks to a cell. */
#ifndef CHUBBY_CLI_FENCE_H
#define CHUBBY_CLI_FENCE_H

#include "common/cli.h"
#include "file_fence/file_fence.h"

extern const struct command command_fence;

/* The storage has seen a larger token. It is the status of a sequencer that is no longer valid. */
#define EXIT_FENCED EXIT_INVALID_SEQUENCER

/* The build makes these from deploy/fencing. */
extern const char fence_script_postgresql[], fence_script_mariadb[], fence_script_sqlite[],
	fence_script_redis[];
/* The same statements between the DELIMITER commands of MariaDB's own client. */
extern const char fence_script_mariadb_client[];

/* ---- fence_url.c ---- */

#define FENCE_URL_PARAMETERS_MAX 64

/* Who wrote the URL: anybody, a user of SCHEME+DRIVER://, or one of jdbc:SCHEME://. */
enum fence_url_style { FENCE_URL_PLAIN, FENCE_URL_DRIVER, FENCE_URL_JDBC };

/* SCHEME://[USER[:PASSWORD]@][HOST][:PORT][,…][/DATABASE][?NAME=VALUE&…], with %XX decoded. A part
 * that is absent is empty. Several hosts and their ports are two lists with commas, as in libpq.
 * The struct owns `text`, `host` and `port`; the other parts are constant or point into `text`. */
struct fence_url {
	enum fence_url_style style;
	char *text, *host, *port;
	const char *user, *password, *database;
	bool has_one_word; /* there was no colon before "@" */
	struct fence_parameter {
		const char *name, *value;
	} parameters[FENCE_URL_PARAMETERS_MAX];
	size_t parameter_count;
};

/* Reads what follows "://". Returns NULL, or a message that says what is wrong. The message never
 * quotes the URL, since any part of a malformed one may be a password. Release `u` in either case.
 */
const char *fence_url_init(struct fence_url *u, const char *rest, enum fence_url_style style);
void fence_url_release(struct fence_url *u);
/* Returns the last value of the parameter, or NULL. */
const char *fence_url_parameter(const struct fence_url *u, const char *name);
/* Decodes %XX in place, unless a "%" of the text is no such escape. */
void fence_url_decode(char *text);

/* ---- fence_drivers.c ---- */
bool fence_driver_is_known(const char *name, size_t size);
/* Renames the parameters of drivers for the client of this kind of storage, and drops those that
 * mean nothing for an installation. Those that might matter stay. */
void fence_parameters_translate(struct fence_url *u, const char *kind);

/* ---- fence_sqlite.c ---- */
/* Reads what follows "sqlite:". Returns NULL and a path that the caller frees, or what is wrong. */
const char *fence_sqlite_find(const char *rest, char **ret_path);

/* ---- fence_password.c ---- */
/* Returns the value for --defaults-file, which the caller frees; NULL on failure. */
char *fence_mariadb_options(const char *password);
/* Hides the passwords in the user's service file from psql. Returns false on failure. */
bool fence_postgresql_services_hide(void);

/* ---- fence_locks.c ---- */

struct fence_locks {
	struct fence_hold given;  /* what the user has chosen; token 0: nothing */
	struct fence_hold *holds; /* owned; those of the environment, the innermost first */
	size_t count;
	char *sequencers; /* owned; the names point into it */
};

/* Reads the options and the environment. Returns 0, or the exit status after a message. Release `l`
 * in either case. */
int fence_locks_init(struct fence_locks *l, const char *given_token, const char *given_lock);
void fence_locks_release(struct fence_locks *l);
/* Chooses the hold for a file that the lock `guard` guards; NULL: the file does not know its lock.
 * If no hold is of that lock, the fence will refuse the choice. Returns 0, or the exit status after
 * a message. */
int fence_locks_choose(const struct fence_locks *l, const char *file, const char *guard,
		       struct fence_hold *ret_hold);

/* ---- fence_install.c; these and the next return the exit status ---- */
int fence_install(const struct cli *c);
int fence_show(const struct cli *c);

/* ---- fence_command.c ---- */
/* Adds the command's output to the file. Returns 0 only if the output is complete. */
int fence_command_run(const struct cli *c, char *const command[], struct fence_part *part);

/* ---- fence_mount.c ---- */
void fence_mount_warn(const struct file_fence *f);

/* ---- fence_file.c ---- */
/* Returns the exit status for a result of the fence, after its message. */
int fence_file_status(const struct file_fence *f, enum error e);
int fence_read(const struct cli *c, const char *token, const char *lock);
int fence_write(const struct cli *c, const char *token, const char *lock);

#endif
