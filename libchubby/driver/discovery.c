/*
 * Gives a session the servers that DNS or the table of cells currently names. The session exists
 * before DNS has answered, so that chubby_connect_start() does not wait for DNS, and calls wait as
 * they do for a master. An open session resolves its servers' names in the background.
 */
#include "driver/driver.h"

#include "base/check.h"
#include "transport/transport.h"

static void lookup_done(void *cell)
{
	library_thread_notify(cell);
}

void discovery_init(struct chubby *cell, const struct cell_route *route, int64_t now_ns,
		    int64_t connect_ns)
{
	cell->refresh = (struct route_refresh){.route = cell_route_copy(route),
					       .wake = lookup_done,
					       .context = cell};
	cell->names = NAME_REFRESH_IDLE;
	route_refresh_begin(&cell->refresh, now_ns, connect_ns, route->service == NULL);
}

/* Takes ownership of the servers. */
static bool redirect(struct chubby *cell, int64_t now_ns, struct server_list *servers)
{
	const struct cell_entry *e = &cell->refresh.route.entry;
	const char *tls = cell_route_tls(&cell->refresh.route, cell->tls);
	const struct session_config to = {.server_count = servers->count,
					  .servers = (const char *const *)servers->addresses,
					  .certified = tls != NULL,
					  .cell_id = e->has_id ? e->id : NULL};

	if (!session_redirect(cell->session, now_ns, &to)) {
		server_list_release(servers);
		return false;
	}
	server_list_release(&cell->servers);
	cell->servers = *servers;
	transport_user_secure(cell->member.user, tls);
	return true;
}

bool discovery_step(struct chubby *cell, int64_t now_ns)
{
	struct server_list servers;
	struct chubby_error error;
	const enum route_news news = route_refresh_step(&cell->refresh, now_ns,
							session_is_searching(cell->session),
							&servers, &error);

	if (news == ROUTE_MISSING)
		session_servers_missing(cell->session, now_ns, (enum error)error.code,
					bytes_of_text(error.message));
	return news == ROUTE_FOUND && redirect(cell, now_ns, &servers);
}

int64_t discovery_due_ns(const struct chubby *cell)
{
	return cell->refresh.route.is_listed && session_is_searching(cell->session)
		       ? route_refresh_due_ns(&cell->refresh)
		       : TIME_NEVER;
}

void discovery_refresh_names(struct chubby *cell, int64_t now_ns)
{
	const char *servers[SESSION_SERVERS_MAX];
	const uint32_t count = session_needed_servers(cell->session, servers);

	name_refresh_step(&cell->names, now_ns, session_return_within_ns(cell->session), servers,
			  count);
}
