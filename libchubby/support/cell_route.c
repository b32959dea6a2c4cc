#include "support/cell_route.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "support/error_report.h"
#include "support/server_list.h"

_Static_assert(SERVICE_SERVERS_MAX == SERVER_LIST_MAX, "DNS may name as many as a list");

static bool is_pinned, has_required_id;
static uint8_t required_id[WIRE_CELL_ID_BYTES];
static pthread_mutex_t pinned_mutex = PTHREAD_MUTEX_INITIALIZER;
static struct cell_route pinned; /* guarded by the mutex */

void cell_route_pin(const struct cell_route *r)
{
	cell_route_release(&pinned);
	pinned = cell_route_copy(r);
	is_pinned = true;
	memcpy(required_id, r->entry.id, sizeof(required_id));
	has_required_id = r->entry.has_id;
}

bool cell_route_pinned(struct cell_route *ret_route)
{
	if (!is_pinned)
		return false;
	pthread_mutex_lock(&pinned_mutex);
	cell_route_reread(&pinned);
	*ret_route = cell_route_copy(&pinned);
	pthread_mutex_unlock(&pinned_mutex);
	return true;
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

static char *copy_of(const char *text)
{
	return text != NULL ? mem_strdup(text) : NULL;
}

struct cell_route cell_route_copy(const struct cell_route *r)
{
	struct cell_route copy = *r;

	copy.entry.servers = copy_of(r->entry.servers);
	copy.entry.tls = copy_of(r->entry.tls);
	copy.service = copy_of(r->service);
	copy.files = (struct cell_files){copy_of(r->files.named), copy_of(r->files.own)};
	return copy;
}

const char *cell_route_tls(const struct cell_route *r, const char *otherwise)
{
	if (r->tls_is_overridden || r->entry.tls == NULL)
		return otherwise;
	return r->entry.tls[0] != '\0' ? r->entry.tls : NULL;
}

static bool has_route(const struct cell_table *t, const char *name)
{
	const struct cell_entry *e = cell_table_find(t, name);

	return t->domain != NULL || (e != NULL && e->servers != NULL);
}

/* Takes ownership of `files`. */
static struct cell_route route_of(const struct cell_table *t, const char *name,
				  struct cell_files files)
{
	const struct cell_entry *e = cell_table_find(t, name);
	struct cell_route r = {.is_listed = true, .files = files};

	if (e != NULL) {
		r.entry = *e;
		r.entry.servers = copy_of(e->servers);
		r.entry.tls = copy_of(e->tls);
	}
	snprintf(r.entry.name, sizeof(r.entry.name), "%s", name);
	if (r.entry.servers == NULL)
		r.service = mem_format("_chubby._tcp.%s.%s", name, t->domain);
	return r;
}

enum chubby_code cell_route_find(const char *name, struct default_cell usual,
				 struct cell_route *ret_route, struct chubby_error *ret_error)
{
	struct cell_files files = cell_files_of_environment();
	const enum chubby_code code = cell_route_find_in(&files, name, usual, ret_route, ret_error);

	cell_files_release(&files);
	return code;
}

enum chubby_code cell_route_find_in(const struct cell_files *files, const char *name,
				    struct default_cell usual, struct cell_route *ret_route,
				    struct chubby_error *ret_error)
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
	code = cell_table_read_files(files, &t, ret_error);
	if (code != CHUBBY_OK)
		return code;
	e = cell_table_find(&t, name);
	if (has_route(&t, name))
		*ret_route = route_of(&t, name,
				      (struct cell_files){copy_of(files->named),
							  copy_of(files->own)});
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

void cell_route_reread(struct cell_route *r)
{
	struct cell_table t;

	if (!cell_table_reread(&r->files, &t))
		return;
	if (has_route(&t, r->entry.name)) {
		struct cell_route current = route_of(&t, r->entry.name, r->files);

		current.tls_is_overridden = r->tls_is_overridden;
		r->files = (struct cell_files){0};
		cell_route_release(r);
		*r = current;
	}
	cell_table_release(&t);
}

void cell_route_release(struct cell_route *r)
{
	cell_files_release(&r->files);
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
