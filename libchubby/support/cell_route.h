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
};

struct default_cell default_cell_of_environment(void);
/* Reads the table if that is needed, and asks nobody. INVALID_ARGUMENT: the table is wrong.
 * WRONG_CELL: the table lacks the cell, and there are no default servers. */
MUST_USE enum chubby_code cell_route_find(const char *name, struct default_cell usual,
					  struct cell_route *ret_route,
					  struct chubby_error *ret_error);
void cell_route_release(struct cell_route *r);
/* Judges the answer of DNS. OK: it names the servers. */
MUST_USE enum chubby_code cell_service_check(const char *service, const struct service_found *found,
					     struct chubby_error *ret_error);

/* Makes every later connection of this process refuse cells with another id. It is for the tool,
 * which speaks with one cell, and must be called before any thread begins. */
void cell_id_require(const uint8_t id[WIRE_CELL_ID_BYTES]);
/* Returns that id; NULL: there is none. */
const uint8_t *cell_id_required(void);

#endif
