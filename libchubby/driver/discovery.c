/*
 * Gives a session the servers that DNS names. The session exists before that, so that
 * chubby_connect_start() does not wait for DNS, and calls wait as they do for a master.
 */
#include "driver/driver.h"

#include "base/check.h"
#include "base/os/names.h"
#include "support/cell_route.h"

static void lookup_done(void *cell)
{
	library_thread_notify(cell);
}

bool discovery_step(struct chubby *cell, int64_t now_ns)
{
	const struct service_found *found;
	struct chubby_error error;
	bool is_found;

	if (cell->lookup == NULL)
		cell->lookup = lookup_service_begin(cell->service, lookup_done, cell);
	found = lookup_service_look(cell->lookup);
	if (found == NULL)
		return false;
	is_found = cell_service_check(cell->service, found, &error) == CHUBBY_OK &&
		   server_list_parse(found->servers, &cell->servers, &error) == ERROR_OK;
	if (is_found)
		session_servers_found(cell->session, now_ns,
				      (const char *const *)cell->servers.addresses,
				      cell->servers.count);
	else
		session_servers_missing(cell->session, now_ns, (enum error)error.code,
					bytes_of_text(error.message));
	discovery_end(cell);
	return is_found;
}

void discovery_end(struct chubby *cell)
{
	lookup_end(cell->lookup);
	free(cell->service);
	cell->lookup = NULL;
	cell->service = NULL;
}
