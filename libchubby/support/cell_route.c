#include "support/cell_route.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "support/error_report.h"
#include "support/server_list.h"

_Static_assert(SERVICE_SERVERS_MAX == SERVER_LIST_MAX, "DNS may name as many as a list");

static bool has_required_id;
static uint8_t required_id[WIRE_CELL_ID_BYTES];

void cell_id_require(const uint8_t id[WIRE_CELL_ID_BYTES])
{
	memcpy(required_id, id, sizeof(required_id));
	has_required_id = true;
}

const uint8_t *cell_id_required(void)
{
	return has_required_id ? required_id : NULL;
}

struct default_cell default_cell_of_environment(void)
{
	const char *servers = secure_getenv("CHUBBY_SERVERS");

	return (struct default_cell){servers != NULL && servers[0] != '\0',
				     secure_getenv("CHUBBY_CELL")};
}

static struct cell_route route_of(const struct cell_table *t, const char *name)
{
	const struct cell_entry *e = cell_table_find(t, name);
	struct cell_route r = {.is_listed = true};

	if (e != NULL) {
		r.entry = *e;
		r.entry.servers = e->servers != NULL ? mem_strdup(e->servers) : NULL;
		r.entry.tls = e->tls != NULL ? mem_strdup(e->tls) : NULL;
	}
	snprintf(r.entry.name, sizeof(r.entry.name), "%s", name);
	if (r.entry.servers == NULL)
		r.service = mem_format("_chubby._tcp.%s.%s", name, t->domain);
	return r;
}

enum chubby_code cell_route_find(const char *name, struct default_cell usual,
				 struct cell_route *ret_route, struct chubby_error *ret_error)
{
	const struct cell_entry *e;
	enum chubby_code code;
	struct cell_table t;

	/* The checks of names and paths refuse a malformed name. */
	if (strcmp(name, "local") == 0 || !path_cell_name_valid(bytes_of_text(name)) ||
	    (usual.has_servers && usual.name != NULL && strcmp(usual.name, name) == 0)) {
		*ret_route = (struct cell_route){0};
		return CHUBBY_OK;
	}
	code = cell_table_read(&t, ret_error);
	if (code != CHUBBY_OK)
		return code;
	e = cell_table_find(&t, name);
	if (t.domain != NULL || (e != NULL && e->servers != NULL))
		*ret_route = route_of(&t, name);
	else if (e != NULL)
		code = error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "the table of cells has no servers for [%s]: add them, or a "
				    "domain for DNS",
				    name);
	else if (t.count > 0 && !usual.has_servers)
		code = error_report(ret_error, CHUBBY_WRONG_CELL,
				    "there is no cell %s in %.300s: correct the name, or add it",
				    name, t.file);
	else
		*ret_route = (struct cell_route){0};
	cell_table_release(&t);
	return code;
}

void cell_route_release(struct cell_route *r)
{
	free(r->entry.servers);
	free(r->entry.tls);
	free(r->service);
	*r = (struct cell_route){0};
}

enum chubby_code cell_service_check(const char *service, const struct service_found *found,
				    struct chubby_error *ret_error)
{
	switch (found->result) {
	case SERVICE_FOUND:
		return CHUBBY_OK;
	case SERVICE_UNKNOWN:
		return error_report(
			ret_error, CHUBBY_WRONG_CELL,
			"DNS has no SRV record %s: correct the name of the cell, or add "
			"its servers to DNS or to the table of cells",
			service);
	case SERVICE_TOO_MANY:
		return error_report(
			ret_error, CHUBBY_INVALID_ARGUMENT,
			"DNS has more than %d SRV records %s: keep one for each replica",
			SERVICE_SERVERS_MAX, service);
	case SERVICE_BAD_HOST:
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "an SRV record %s has port 0, or no name of a host: correct it",
				    service);
	case SERVICE_NO_THREAD:
		return error_report(ret_error, CHUBBY_UNAVAILABLE,
				    "%s cannot be resolved: the system gives no thread for it",
				    service);
	case SERVICE_UNANSWERED:
		break;
	}
	return error_report(ret_error, CHUBBY_UNAVAILABLE,
			    "DNS gave no answer for %s: try again, or add the servers to the table "
			    "of cells",
			    service);
}
