/*
 * Decides where a connection of the library goes: to which cell, at which servers, and with which
 * certificates. The program's options come first, then the environment. chubby.conf is read only
 * if they name neither servers nor a cell, so that the file never redirects a configured program.
 */
#ifndef CHUBBY_DESTINATION_H
#define CHUBBY_DESTINATION_H

#include "support/cell_route.h"
#include "support/config.h"
#include "support/settings_file.h"

/* Constant pointers are borrowed from the configuration, the environment or `files`. */
struct destination {
	const struct chubby_config *config;
	const char *cell;    /* never NULL */
	const char *servers; /* NULL: the default of server_list_parse() */
	const char *tls_of_file;
	char *file_error; /* owned; why a file was ignored, or NULL */
	char *variables;  /* owned; a copy of the setting `environment`, or NULL */
	const char *servers_variable, *tls_variable; /* from `variables`, or NULL */
	struct cell_files table;
	struct default_cell usual;
	struct settings_file files[2]; /* the user's and the system's */
};

void destination_init(struct destination *d, const struct chubby_config *config);
void destination_release(struct destination *d);
/* Finds the cell with this name, as cell_route_find() does, unless the program names servers. */
MUST_USE enum chubby_code destination_route(const struct destination *d, const char *name,
					    struct cell_route *ret_route,
					    struct chubby_error *ret_error);
/* Returns the directory of the certificates, which the caller frees. NULL: no TLS. */
char *destination_tls(const struct destination *d, const struct cell_route *route);

#endif
