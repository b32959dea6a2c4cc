#include "gateway/http/server.h"

#include <limits.h>
#include <microhttpd.h>
#include <string.h>
#include <strings.h>
#include <sys/un.h>
#include <utlist.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/table.h"
#include "gateway/http/calls.h"
#include "support/log.h"
#include "support/log_limit.h"
#include "web/web.h"

#define CLAIMS_ROUTE "/v1/claims"
#define OPENAPI_ROUTE "/v1/openapi.json"
/* The library keeps a request's head in one half, and its index of the fields in the other. */
#define CONNECTION_MEMORY_BYTES ((size_t)16 << 10)
/* A bearer may have this many waiters for each place that stays free for other bearers. */
#define WAITERS_PER_FREE_PLACE 9

/* A caller that has waiting requests. The name follows in the same allocation. */
struct waiting_caller {
	uint64_t count;
	UT_hash_handle hh;
	char name[];
};

/* One request and its response. The library frees it through on_completed(), which cannot happen
 * while the request is suspended. It stays suspended for as long as it is due or has a call. */
struct exchange {
	struct MHD_Connection *library;
	struct http_connection *connection; /* NULL: the client is gone */
	char *url, *path, *caller;          /* owned; the call points into them */
	bool has_headers, is_due;
	struct http_call call;
	uint64_t call_id; /* 0: no call is open */
	struct http_response response;
	const char *allowed_methods;
	struct exchange *prev, *next;
};

struct http_server {
	struct http_port port;
	struct MHD_Daemon *daemon;
	struct http_connections *connections;
	struct http_secrets *secrets; /* NULL: none are required */
	struct exchange *due;         /* those whose call must begin, or be cancelled */
	bool has_resumed;
	struct waiting_caller *waiting_callers; /* owned */
	struct log_limit log_limit;
};

static const char *header(const struct exchange *x, const char *name)
{
	return MHD_lookup_connection_value(x->library, MHD_HEADER_KIND, name);
}

/* ---- suspended requests --------------------------------------------------------------------- */

static void due_set(struct http_server *s, struct exchange *x, bool is_due)
{
	if (is_due && !x->is_due)
		DL_APPEND(s->due, x);
	else if (!is_due && x->is_due)
		DL_DELETE(s->due, x);
	x->is_due = is_due;
}

/* Counts a waiting request of that caller, or returns false if there is no room for it. */
static bool waiter_admit(struct http_server *s, const char *name)
{
	struct http_figures *f = s->port.figures;
	struct waiting_caller *w;

	if (f->waiters >= f->waiters_limit)
		return false;
	HASH_FIND_STR(s->waiting_callers, name, w);
	if (w == NULL) {
		w = mem_zalloc(sizeof(*w) + strlen(name) + 1);
		memcpy(w->name, name, strlen(name) + 1);
		HASH_ADD_STR(s->waiting_callers, name, w);
	} else if (s->secrets != NULL && s->secrets->count > 1 &&
		   w->count >= WAITERS_PER_FREE_PLACE * (f->waiters_limit - f->waiters)) {
		return false;
	}
	w->count++;
	f->waiters++;
	return true;
}

static void waiter_remove(struct http_server *s, const char *name)
{
	struct waiting_caller *w;

	HASH_FIND_STR(s->waiting_callers, name, w);
	CHECK(w != NULL);
	s->port.figures->waiters--;
	if (--w->count > 0)
		return;
	HASH_DEL(s->waiting_callers, w);
	free(w);
}

static void suspend(struct http_server *s, struct exchange *x, const struct http_request *r)
{
	http_call_init(&x->call, r, r->claim.wait_ns > 0 && waiter_admit(s, x->caller),
		       clock_now_ns());
	MHD_suspend_connection(x->library);
	due_set(s, x, true);
}

static void resume(struct http_server *s, struct exchange *x)
{
	due_set(s, x, false);
	if (x->call.may_wait)
		waiter_remove(s, x->caller);
	MHD_resume_connection(x->library);
	s->has_resumed = true;
}

void http_server_call_done(struct http_server *s, void *context, const struct reply *r)
{
	struct exchange *x = context;

	x->call_id = 0;
	if (x->connection == NULL && x->call.step == HTTP_STEP_WAIT && s->connections != NULL) {
		x->call.step = HTTP_STEP_LEAVE;
		due_set(s, x, true);
	} else if (x->connection == NULL || http_call_finish(&x->call, r, &x->response)) {
		resume(s, x);
	} else {
		due_set(s, x, true);
	}
}

static void on_abandoned(void *server, void *request)
{
	struct exchange *x = request;

	x->connection = NULL;
	if (x->call_id != 0)
		due_set(server, x, true);
	else if (x->is_due)
		resume(server, x);
}

/* ---- routing -------------------------------------------------------------------------------- */

static void deny(struct http_server *s, struct exchange *x, unsigned status, const char *message)
{
	char *line = mem_format("refused an HTTP request of %s: %s",
				http_connection_address(x->connection), message);

	if (log_limit_allows(&s->log_limit, line, clock_now_ns()))
		log_warning("%s", line);
	free(line);
	x->response = http_response_error(status,
					  status == MHD_HTTP_UNAUTHORIZED ? ERROR_UNAUTHENTICATED
									  : ERROR_PERMISSION_DENIED,
					  message);
}

/* Browsers add these headers to the requests of a page, and scripts cannot remove them. */
static bool is_from_web_page(const struct exchange *x)
{
	const char *site = header(x, "Sec-Fetch-Site");

	return header(x, "Origin") != NULL || (site != NULL && strcmp(site, "none") != 0);
}

static enum http_method method_of(const char *name)
{
	static const char *const names[HTTP_METHOD_COUNT] = {[HTTP_GET] = "GET",
							     [HTTP_PUT] = "PUT",
							     [HTTP_PATCH] = "PATCH",
							     [HTTP_DELETE] = "DELETE"};
	enum http_method m = HTTP_GET;

	while (m < HTTP_METHOD_COUNT && strcmp(name, names[m]) != 0)
		m++;
	return strcmp(name, "HEAD") == 0 ? HTTP_GET : m;
}

static void claims_serve(struct http_server *s, struct exchange *x, enum http_method method)
{
	const struct http_bearer *bearer = s->secrets != NULL
						   ? http_secrets_find(s->secrets,
								       header(x, "Authorization"))
						   : NULL;
	struct http_request r;
	char *trouble = NULL;
	enum error e;

	if (s->secrets != NULL && bearer == NULL) {
		deny(s, x, MHD_HTTP_UNAUTHORIZED,
		     "the secret is missing or unknown: send the header `Authorization: Bearer "
		     "SECRET`, with a secret from the gateway's --http-secrets file");
		return;
	}
	e = http_request_parse(method, x->url + strlen(CLAIMS_ROUTE), &r, &trouble);
	if (e == ERROR_OK && bearer != NULL)
		x->path = http_bearer_confine(bearer, r.claim.path);
	if (e != ERROR_OK) {
		x->response = http_response_refusal(e, bytes_of_text(trouble));
	} else if (bearer != NULL && x->path == NULL) {
		trouble = mem_format("the secret of %s permits only paths in %s", bearer->name,
				     bearer->directory);
		deny(s, x, MHD_HTTP_FORBIDDEN, trouble);
	} else {
		x->caller = mem_strdup(bearer != NULL ? bearer->name
						      : http_connection_address(x->connection));
		r.claim.host = bytes_of_text(x->caller);
		r.claim.command = bytes_of_text("HTTP");
		if (bearer != NULL) {
			r.claim.realm = r.claim.host;
			r.claim.path = bytes_of_text(x->path);
		}
		suspend(s, x, &r);
	}
	free(trouble);
}

/* Returns whether the URL is the route, or continues it with one of the separators. */
static bool has_route(const char *url, const char *route, const char *separators)
{
	return strncmp(url, route, strlen(route)) == 0 &&
	       strchr(separators, url[strlen(route)]) != NULL;
}

/* Either sets the response, or suspends the request. */
static void route(struct http_server *s, struct exchange *x, enum http_method method)
{
	const bool is_openapi = has_route(x->url, OPENAPI_ROUTE, "?");

	if (is_from_web_page(x)) {
		deny(s, x, MHD_HTTP_FORBIDDEN,
		     "web pages may not use this API: call it from a server or a script, without "
		     "the headers Origin and Sec-Fetch-Site");
	} else if (s->secrets == NULL && !web_host_is_local(header(x, "Host"))) {
		deny(s, x, MHD_HTTP_FORBIDDEN,
		     "the Host header must be localhost or a loopback address, unless the gateway "
		     "runs with --http-secrets");
	} else if (!is_openapi && !has_route(x->url, CLAIMS_ROUTE, "/?")) {
		x->response = http_response_error(MHD_HTTP_NOT_FOUND, ERROR_NOT_FOUND,
						  "unknown URL: use " CLAIMS_ROUTE
						  "/ls/local/NAME, or see " OPENAPI_ROUTE);
	} else if (is_openapi ? method != HTTP_GET : method == HTTP_METHOD_COUNT) {
		x->allowed_methods = is_openapi ? "GET, HEAD" : "GET, HEAD, PUT, PATCH, DELETE";
		x->response = http_response_error(
			MHD_HTTP_METHOD_NOT_ALLOWED, ERROR_INVALID_ARGUMENT,
			"use PUT to claim a lock, PATCH to extend, DELETE to release, "
			"and GET to read");
	} else if (is_openapi) {
		x->response.status = MHD_HTTP_OK;
		buffer_init(&x->response.body, HTTP_BODY_MAX_BYTES);
		CHECK(buffer_append(&x->response.body, http_openapi));
	} else {
		claims_serve(s, x, method);
	}
}

/* ---- callbacks of libmicrohttpd ------------------------------------------------------------- */

static enum MHD_Result respond(struct http_server *s, struct exchange *x)
{
	const unsigned status = x->response.status;
	struct MHD_Response *r = MHD_create_response_from_buffer(x->response.body.size,
								 x->response.body.data,
								 MHD_RESPMEM_PERSISTENT);
	enum MHD_Result result;

	if (r == NULL)
		return MHD_NO;
	MHD_add_response_header(r, "Content-Type", "application/json");
	MHD_add_response_header(r, "Cache-Control", "no-store");
	MHD_add_response_header(r, "X-Content-Type-Options", "nosniff");
	if (x->allowed_methods != NULL)
		MHD_add_response_header(r, "Allow", x->allowed_methods);
	if (status == MHD_HTTP_UNAUTHORIZED)
		MHD_add_response_header(r, "WWW-Authenticate", "Bearer");
	if (status == MHD_HTTP_TOO_MANY_REQUESTS || status == MHD_HTTP_SERVICE_UNAVAILABLE)
		MHD_add_response_header(r, "Retry-After", "1");
	result = MHD_queue_response(x->library, status, r);
	MHD_destroy_response(r);
	s->port.figures->responses[http_outcome_of(status)]++;
	return result;
}

/* Keeps the URL before the library decodes it. */
static void *on_url(void *server, const char *url, struct MHD_Connection *library)
{
	const struct http_server *s = server;
	const int fd =
		MHD_get_connection_info(library, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
	struct exchange *x = mem_zalloc(sizeof(*x));

	x->library = library;
	x->url = mem_strdup(url != NULL ? url : "");
	if (s->connections != NULL)
		x->connection = http_connection_attach(s->connections, fd, x);
	return x;
}

/* Looks at every header, because a repeated Content-Length must not hide a body. */
static enum MHD_Result body_detect(void *has_body, enum MHD_ValueKind kind, const char *name,
				   const char *value)
{
	if ((strcasecmp(name, "Content-Length") == 0 && value[strspn(value, "0 \t")] != '\0') ||
	    (strcasecmp(name, "Transfer-Encoding") == 0 && strcasecmp(value, "chunked") != 0))
		*(bool *)has_body = true;
	return MHD_YES;
}

/* The library calls this after the headers, for each part of a body, at the end of the request, and
 * again after the request is resumed. */
static enum MHD_Result on_request(void *server, struct MHD_Connection *library, const char *url,
				  const char *method, const char *version, const char *upload,
				  size_t *upload_size, void **state)
{
	struct exchange *x = *state;
	bool has_body = *upload_size > 0;

	if (x == NULL || x->connection == NULL)
		return MHD_NO;
	if (!x->has_headers)
		MHD_get_connection_values(library, MHD_HEADER_KIND, body_detect, &has_body);
	if (has_body) {
		http_connection_refuse_body(x->connection);
		return MHD_NO;
	}
	if (!x->has_headers) {
		x->has_headers = true;
		/* Some clients and proxies send an empty body in the chunked encoding. */
		if (header(x, "Transfer-Encoding") != NULL)
			http_connection_read_more(x->connection);
		return MHD_YES;
	}
	if (x->response.status == 0) {
		http_connection_await(x->connection);
		route(server, x, method_of(method));
	}
	return x->response.status != 0 ? respond(server, x) : MHD_YES;
}

static void on_completed(void *server, struct MHD_Connection *library, void **state,
			 enum MHD_RequestTerminationCode code)
{
	struct exchange *x = *state;

	if (x == NULL)
		return;
	CHECK(x->call_id == 0 && !x->is_due);
	if (x->connection != NULL)
		http_connection_detach(x->connection, code == MHD_REQUEST_TERMINATED_COMPLETED_OK);
	http_call_release(&x->call);
	buffer_release(&x->response.body);
	free(x->url);
	free(x->path);
	free(x->caller);
	free(x);
	*state = NULL;
}

/* ---- the server ----------------------------------------------------------------------------- */

static bool on_opened(void *server, int fd)
{
	const struct http_server *s = server;
	const struct sockaddr_un address = {.sun_family = AF_UNIX};

	return MHD_add_connection(s->daemon, fd, (const struct sockaddr *)&address,
				  sizeof(address)) == MHD_YES;
}

struct http_server *http_server_new(const struct http_port *port)
{
	struct http_server *s = mem_zalloc(sizeof(*s));

	s->port = *port;
	s->daemon = MHD_start_daemon(MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET |
					     MHD_ALLOW_SUSPEND_RESUME,
				     0, NULL, NULL, on_request, s, MHD_OPTION_URI_LOG_CALLBACK,
				     on_url, s, MHD_OPTION_NOTIFY_COMPLETED, on_completed, s,
				     MHD_OPTION_CONNECTION_LIMIT, (unsigned)INT_MAX,
				     MHD_OPTION_CONNECTION_MEMORY_LIMIT, CONNECTION_MEMORY_BYTES,
				     MHD_OPTION_END);
	if (s->daemon != NULL)
		s->connections = http_connections_new(
			port, &(struct http_callbacks){s, on_opened, on_abandoned},
			MHD_get_daemon_info(s->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd);
	if (s->connections != NULL)
		return s;
	http_server_free(s);
	return NULL;
}

void http_server_stop(struct http_server *s)
{
	struct exchange *x, *next;

	http_connections_free(s->connections);
	s->connections = NULL;
	DL_FOREACH_SAFE(s->due, x, next) {
		if (x->call_id == 0)
			resume(s, x);
	}
}

void http_server_free(struct http_server *s)
{
	if (s == NULL)
		return;
	http_server_stop(s);
	if (s->daemon != NULL) {
		(void)MHD_run(s->daemon);
		MHD_stop_daemon(s->daemon);
	}
	http_secrets_free(s->secrets);
	free(s);
}

void http_server_set_secrets(struct http_server *s, struct http_secrets *secrets)
{
	http_secrets_free(s->secrets);
	s->secrets = secrets;
}

int http_server_descriptor(const struct http_server *s)
{
	return http_connections_descriptor(s->connections);
}

bool http_server_has_work(const struct http_server *s)
{
	MHD_UNSIGNED_LONG_LONG timeout_ms;

	return s->due != NULL || s->has_resumed ||
	       (MHD_get_timeout(s->daemon, &timeout_ms) == MHD_YES && timeout_ms == 0);
}

void http_server_run(struct http_server *s, struct session *session, int64_t now_ns)
{
	http_connections_run(s->connections);
	s->has_resumed = false;
	(void)MHD_run(s->daemon);
	while (s->due != NULL) {
		struct exchange *x = s->due;

		due_set(s, x, false);
		if (x->call_id == 0)
			x->call_id = http_call_send(&x->call, session, now_ns, x);
		else
			session_cancel(session, now_ns, x->call_id);
	}
}

void http_server_tick(struct http_server *s, int64_t now_ns)
{
	const uint64_t wanted = (uint64_t)s->port.limits->waiters_max;
	uint64_t possible;

	http_connections_tick(s->connections, now_ns);
	/* Waiters must leave connections for the holders that they wait for. */
	possible = s->port.figures->connections_limit * 9 / 10;
	s->port.figures->waiters_limit = possible < wanted ? possible : wanted;
}
