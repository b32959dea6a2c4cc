/*
 * Decides where a cell is found by its name: in the table of cells, in DNS, or at the default
 * servers. The library and the tool both follow this one rule. Servers that a program or an option
 * names come before all of it.
 */
#ifndef CHUBBY_CELL_ROUTE_H
#define CHUBBY_CELL_ROUTE_H

#include "base/os/service.h"
#include "support/cell_table.h"

/* The settings from the environment and the files. */
struct default_cell {
	bool has_servers;
	const char *name; /* of the cell of these servers; NULL: not said */
};

struct cell_route {
	bool is_listed; /* false: the cell is at the default servers, and the rest is zero */
	struct cell_entry entry; /* owned */
	char *service; /* owned; the name of its SRV records, if the entry has no servers */
	struct cell_files files; /* owned; where the entry came from */
	bool tls_is_overridden;  /* an option takes precedence over `entry.tls` */
};

struct default_cell default_cell_of_environment(void);
/* Reads the table if that is needed, and asks nobody. INVALID_ARGUMENT: the table is wrong.
 * WRONG_CELL: the table lacks the cell, and there are no default servers. */
MUST_USE enum chubby_code cell_route_find(const char *name, struct default_cell usual,
					  struct cell_route *ret_route,
					  struct chubby_error *ret_error);
/* Does the same with these files instead of those that the environment selects. */
MUST_USE enum chubby_code cell_route_find_in(const struct cell_files *files, const char *name,
					     struct default_cell usual,
					     struct cell_route *ret_route,
					     struct chubby_error *ret_error);
/* Updates a listed route. It stays unchanged if the table is invalid or no longer has the cell. */
void cell_route_reread(struct cell_route *r);
struct cell_route cell_route_copy(const struct cell_route *r);
/* Returns the route's certificate directory, or `otherwise` if it sets none. NULL means no TLS. */
const char *cell_route_tls(const struct cell_route *r, const char *otherwise);
void cell_route_release(struct cell_route *r);
/* Judges the answer of DNS. OK: it names the servers. */
MUST_USE enum chubby_code cell_service_check(const char *service, const struct service_found *found,
					     struct chubby_error *ret_error);

/* Makes every later session of this process follow a copy of this listed route. It is for the tool,
 * which speaks with one cell, and must be called before any thread begins. */
void cell_route_pin(const struct cell_route *r);
/* Rereads the pinned route, and returns a copy of it. False: no route is pinned. */
bool cell_route_pinned(struct cell_route *ret_route);
/* Returns the id that the route had when it was pinned; NULL: there is none. */
const uint8_t *cell_id_required(void);

#endif
