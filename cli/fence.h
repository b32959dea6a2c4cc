/* chubby fence: makes storage refuse a holder whose lock has gone to another one. None of this
 * talks to a cell. */
#ifndef CHUBBY_CLI_FENCE_H
#define CHUBBY_CLI_FENCE_H

#include "cli.h"

/* The storage has seen a larger token. It is the status of a sequencer that is no longer valid. */
#define EXIT_FENCED EXIT_INVALID_SEQUENCER

/* The build makes these from deploy/fencing. */
extern const char fence_script_postgresql[], fence_script_mariadb[], fence_script_sqlite[],
	fence_script_redis[];

/* ---- fence_url.c ---- */

#define FENCE_URL_PARAMETERS_MAX 16

/* SCHEME://[USER[:PASSWORD]@][HOST][:PORT][/DATABASE][?NAME=VALUE&…], with %XX decoded. A part that
 * is absent is empty. All parts point into `text`, which the struct owns. */
struct fence_url {
	char *text;
	const char *user, *password, *host, *port, *database;
	struct fence_parameter {
		const char *name, *value;
	} parameters[FENCE_URL_PARAMETERS_MAX];
	size_t parameter_count;
};

/* Reads what follows "://". Returns NULL, or a sentence that says what is wrong. The sentence never
 * quotes the URL, since any part of a malformed one may be a password. Release `u` in either case.
 */
const char *fence_url_init(struct fence_url *u, const char *rest);
void fence_url_release(struct fence_url *u);

/* ---- fence_install.c; these and the next return the exit status ---- */
int fence_install(const struct cli *c);
int fence_show(const struct cli *c);

/* ---- fence_file.c ---- */
int fence_read(const struct cli *c);
int fence_write(const struct cli *c);

#endif
