#include "support/route_refresh.h"

#include "base/os/names.h"
#include "base/time.h"

#define INTERVAL_NS (3 * NS_PER_S)
#define DNS_WAIT_MAX_NS NS_PER_S

static void lookup_drop(struct route_refresh *r)
{
	lookup_end(r->lookup);
	r->lookup = NULL;
}

void route_refresh_begin(struct route_refresh *r, int64_t at_ns, int64_t connect_ns,
			 bool has_servers)
{
	lookup_drop(r);
	r->has_servers = has_servers;
	r->due_ns = has_servers ? at_ns + INTERVAL_NS : at_ns;
	r->dns_wait_ns = time_earlier(connect_ns / 2, DNS_WAIT_MAX_NS);
}

void route_refresh_release(struct route_refresh *r)
{
	lookup_drop(r);
	cell_route_release(&r->route);
}

int64_t route_refresh_due_ns(const struct route_refresh *r)
{
	return r->route.is_listed ? r->due_ns : TIME_NEVER;
}

static enum route_news failed(const struct route_refresh *r)
{
	return r->has_servers ? ROUTE_NO_NEWS : ROUTE_MISSING;
}

static enum route_news servers_take(struct route_refresh *r, const char *text,
				    struct server_list *ret_servers, struct chubby_error *ret_error)
{
	if (server_list_parse(text, ret_servers, ret_error) != ERROR_OK)
		return failed(r);
	r->has_servers = true;
	return ROUTE_FOUND;
}

/* Prefers the answer of DNS, and uses the previous one if the query has failed or is overdue. */
static enum route_news lookup_take(struct route_refresh *r, int64_t now_ns,
				   struct server_list *ret_servers, struct chubby_error *ret_error)
{
	const struct service_found *found = lookup_service_look(r->lookup);
	enum route_news news = ROUTE_NO_NEWS;
	struct service_found last;

	if (found == NULL && now_ns < r->due_ns)
		return ROUTE_NO_NEWS;
	r->due_ns = now_ns + INTERVAL_NS;
	if (found != NULL && cell_service_check(r->route.service, found, ret_error) == CHUBBY_OK)
		news = servers_take(r, found->servers, ret_servers, ret_error);
	else if (service_remembered(r->route.service, &last))
		news = servers_take(r, last.servers, ret_servers, ret_error);
	else if (found != NULL)
		news = failed(r);
	if (found != NULL)
		lookup_drop(r);
	return news;
}

enum route_news route_refresh_step(struct route_refresh *r, int64_t now_ns, bool is_searching,
				   struct server_list *ret_servers, struct chubby_error *ret_error)
{
	if (r->lookup != NULL)
		return lookup_take(r, now_ns, ret_servers, ret_error);
	if (!is_searching || now_ns < route_refresh_due_ns(r))
		return ROUTE_NO_NEWS;
	cell_route_reread(&r->route);
	r->due_ns = now_ns + INTERVAL_NS;
	if (r->route.service == NULL)
		return servers_take(r, r->route.entry.servers, ret_servers, ret_error);
	if (!r->has_servers)
		r->due_ns = now_ns + r->dns_wait_ns;
	r->lookup = lookup_service_begin(r->route.service, r->wake, r->context);
	return lookup_take(r, now_ns, ret_servers, ret_error);
}
