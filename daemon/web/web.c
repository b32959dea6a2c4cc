#include "web/web.h"

#include <errno.h>
#include <microhttpd.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/os/place.h"
#include "base/time.h"
#include "web/https.h"
#include "web/lookups.h"
#include "web/page.h"

#define PAGE_MAX_BYTES ((size_t)8 << 20)
/* Time for which a page that asked for a board counts as open. */
#define WATCHED_FOR_NS (10 * NS_PER_S)
/* While a page is open, an idle loop looks for its questions this often. */
#define LOOKUP_POLL_NS (25 * NS_PER_MS)
/* Nothing may come from elsewhere, no script or style inside a text may run, and no page may frame
 * this one. */
#define CONTENT_POLICY                                                                             \
	"default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "            \
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
#define LOOKUP_PATIENCE_S 5
/* Age from which the last snapshot says that the loop hangs: the loop publishes one each half
 * second. */
#define STALE_AFTER_NS (5 * NS_PER_S)

/* A board, shared by the web and the answers under way. The mutex protects it. */
struct board_text {
	uint32_t users;
	struct buffer text;
};

struct web {
	bool loopback_only, metrics_only, local_page, of_gateway;
	bool is_starting;
	struct https *https;     /* owned; NULL: `daemons` serve plain HTTP */
	struct viewers *viewers; /* owned; NULL without TLS, and while starting */
	uint32_t daemon_count;
	struct MHD_Daemon *daemons[NAMES_PLACES_MAX]; /* one for each address of the host */
	pthread_mutex_t mutex;
	struct web_snapshot snapshot;
	struct trends trends;
	struct web_gateway gateway;
	struct lookups lookups;
	atomic_bool has_lookups;  /* so that the loop takes no mutex in vain */
	struct board_text *board; /* NULL: none yet */
	_Atomic int64_t asked_ns; /* when a page last asked for a board; 0: never */
	_Atomic int64_t master_until_ns;
};

static enum MHD_Result respond_bytes(struct MHD_Connection *connection, unsigned status,
				     const char *type, struct bytes body,
				     enum MHD_ResponseMemoryMode memory)
{
	static const char *const headers[][2] = {
		{MHD_HTTP_HEADER_CACHE_CONTROL, "no-store"},
		{"Content-Security-Policy", CONTENT_POLICY},
		{"X-Content-Type-Options", "nosniff"},
		{"Referrer-Policy", "no-referrer"},
		{"Cross-Origin-Resource-Policy", "same-origin"},
	};
	struct MHD_Response *response =
		MHD_create_response_from_buffer(body.size, (void *)(uintptr_t)body.data, memory);
	enum MHD_Result result;

	if (response == NULL)
		return MHD_NO;
	MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, type);
	for (size_t i = 0; i < sizeof(headers) / sizeof(headers[0]); i++)
		MHD_add_response_header(response, headers[i][0], headers[i][1]);
	if (https_should_close(connection))
		MHD_add_response_header(response, MHD_HTTP_HEADER_CONNECTION, "close");
	result = MHD_queue_response(connection, status, response);
	MHD_destroy_response(response);
	return result;
}

static enum MHD_Result respond(struct MHD_Connection *connection, unsigned status, const char *type,
			       const char *text)
{
	return respond_bytes(connection, status, type, bytes_of_text(text), MHD_RESPMEM_MUST_COPY);
}

/* Returns whether the loop hangs, so that its last snapshot does not count any more. */
static bool loop_hangs(const struct web_snapshot *s)
{
	return clock_now_ns() - s->published_ns > STALE_AFTER_NS;
}

/* Answers a health check. `objection` is the reason against it; NULL: only the loop must turn. */
static enum MHD_Result health_check(struct MHD_Connection *connection, const struct web_snapshot *s,
				    const char *objection)
{
	char line[sizeof(s->trouble) + 1];

	if (loop_hangs(s))
		objection = "the replica's event loop hangs";
	if (objection == NULL)
		return respond(connection, MHD_HTTP_OK, "text/plain", "ok\n");
	snprintf(line, sizeof(line), "%s\n", objection);
	return respond(connection, MHD_HTTP_SERVICE_UNAVAILABLE, "text/plain", line);
}

/* Compares the lease with the clock, because a snapshot may be older than a whole lease. */
static enum MHD_Result master_check(struct web *w, struct MHD_Connection *connection)
{
	const int64_t until_ns = atomic_load(&w->master_until_ns);

	if (clock_now_ns() < until_ns)
		return respond(connection, MHD_HTTP_OK, "text/plain", "ok\n");
	return respond(connection, MHD_HTTP_SERVICE_UNAVAILABLE, "text/plain",
		       "this replica is not the master\n");
}

/* Returns why the replica takes no part, or `otherwise` if it does. */
static const char *objection_of(const struct web_snapshot *s, const char *otherwise)
{
	if (s->healthy)
		return otherwise;
	return s->trouble[0] != '\0' ? s->trouble : "takes no part";
}

static enum MHD_Result metrics(struct MHD_Connection *connection, struct web_snapshot *s)
{
	struct buffer b;
	enum MHD_Result result;

	if (loop_hangs(s)) {
		s->healthy = false;
		s->master = 0;
	}
	buffer_init(&b, PAGE_MAX_BYTES);
	page_metrics(s, &b);
	result = respond_bytes(connection, MHD_HTTP_OK, "text/plain; version=0.0.4",
			       buffer_view(&b), MHD_RESPMEM_MUST_COPY);
	buffer_release(&b);
	return result;
}

static enum MHD_Result gateway_answer(struct web *w, struct MHD_Connection *connection,
				      const char *url)
{
	struct web_gateway g;
	enum MHD_Result result;
	struct buffer b;

	pthread_mutex_lock(&w->mutex);
	g = w->gateway;
	pthread_mutex_unlock(&w->mutex);
	if (clock_now_ns() - g.published_ns > STALE_AFTER_NS)
		snprintf(g.trouble, sizeof(g.trouble), "the gateway's event loop hangs\n");
	else if (strcmp(url, "/livez") == 0)
		g.trouble[0] = '\0';
	if (strcmp(url, "/healthz") == 0 || strcmp(url, "/readyz") == 0 ||
	    strcmp(url, "/livez") == 0)
		return g.trouble[0] == '\0' ? respond(connection, MHD_HTTP_OK, "text/plain", "ok\n")
					    : respond(connection, MHD_HTTP_SERVICE_UNAVAILABLE,
						      "text/plain", g.trouble);
	if (strcmp(url, "/metrics") != 0)
		return respond(connection, MHD_HTTP_NOT_FOUND, "text/plain",
			       "a gateway has only /readyz, /healthz, /livez and /metrics\n");
	buffer_init(&b, PAGE_MAX_BYTES);
	page_gateway_metrics(&g, &b);
	result = respond_bytes(connection, MHD_HTTP_OK, "text/plain; version=0.0.4",
			       buffer_view(&b), MHD_RESPMEM_MUST_COPY);
	buffer_release(&b);
	return result;
}

/* ---- the board ------------------------------------------------------------------------------ */

static struct board_text *board_use(struct web *w)
{
	struct board_text *t;

	pthread_mutex_lock(&w->mutex);
	t = w->board;
	if (t != NULL)
		t->users++;
	pthread_mutex_unlock(&w->mutex);
	return t;
}

static void board_leave(struct web *w, struct board_text *t)
{
	bool last;

	if (t == NULL)
		return;
	pthread_mutex_lock(&w->mutex);
	last = --t->users == 0;
	pthread_mutex_unlock(&w->mutex);
	if (!last)
		return;
	buffer_release(&t->text);
	free(t);
}

void web_board(struct web *w, struct buffer *text)
{
	struct board_text *t = mem_zalloc(sizeof(*t)), *before;

	t->users = 1;
	t->text = *text;
	*text = (struct buffer){0};
	pthread_mutex_lock(&w->mutex);
	before = w->board;
	w->board = t;
	pthread_mutex_unlock(&w->mutex);
	board_leave(w, before);
}

bool web_watched(struct web *w, int64_t now_ns)
{
	int64_t asked_ns = w != NULL ? atomic_load_explicit(&w->asked_ns, memory_order_relaxed) : 0;

	return asked_ns != 0 && now_ns - asked_ns < WATCHED_FOR_NS;
}

/* A listener on [::] sees IPv4 connections with mapped addresses. */
static bool end_is_loopback(const struct names_place *p)
{
	const struct in6_addr *v6 = &((const struct sockaddr_in6 *)&p->address)->sin6_addr;

	if (p->address.ss_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(v6))
		return v6->s6_addr[12] == IN_LOOPBACKNET;
	return place_is_loopback(p);
}

/* Both ends count, because a sidecar proxy may pass other pods' requests from a loopback address
 * to the pod's address. */
static bool is_over_loopback(int fd)
{
	struct names_place own = {.size = sizeof(own.address)}, peer = own;

	return getsockname(fd, (struct sockaddr *)&own.address, &own.size) == 0 &&
	       getpeername(fd, (struct sockaddr *)&peer.address, &peer.size) == 0 &&
	       end_is_loopback(&own) && end_is_loopback(&peer);
}

/* Returns whether the request names this host by number, or as localhost, if the page is only for
 * loopback. This protects from DNS rebinding: an outside page whose host name points to this
 * machine would otherwise be allowed to read the answers. With TLS, the browser checks the name. */
static bool host_header_is_local(const struct web *w, struct MHD_Connection *connection)
{
	const char *host = MHD_lookup_connection_value(connection, MHD_HEADER_KIND,
						       MHD_HTTP_HEADER_HOST);

	return web_is_authenticated(w) || web_page_is_open(w) || web_host_is_local(host);
}

static enum MHD_Result refuse_host_header(struct MHD_Connection *connection)
{
	return respond(connection, MHD_HTTP_FORBIDDEN, "text/plain",
		       "This page is served only if the URL's host is localhost or an IP address.\n"
		       "If you use a proxy, configure it to send the header \"Host: localhost\". "
		       "See docs/status-page.md\n");
}

static enum MHD_Result status(struct web *w, struct MHD_Connection *connection,
			      const struct web_snapshot *s)
{
	struct board_text *board;
	struct trends trends;
	struct buffer b;
	enum MHD_Result result;

	if (!host_header_is_local(w, connection))
		return refuse_host_header(connection);
	atomic_store_explicit(&w->asked_ns, clock_now_ns(), memory_order_relaxed);
	pthread_mutex_lock(&w->mutex);
	trends = w->trends;
	pthread_mutex_unlock(&w->mutex);
	board = board_use(w);
	buffer_init(&b, PAGE_MAX_BYTES);
	page_status(s, &trends, board != NULL ? buffer_view(&board->text) : BYTES_NONE, &b);
	board_leave(w, board);
	result = respond_bytes(connection, MHD_HTTP_OK, "application/json", buffer_view(&b),
			       MHD_RESPMEM_MUST_COPY);
	buffer_release(&b);
	return result;
}

/* ---- lookups -------------------------------------------------------------------------------- */

static const struct lookup_route {
	const char *url;
	const char *view;             /* the URL of the view that shows the answer; NULL: none */
	const char *subject, *filter; /* names of arguments; there may be no filter */
	enum web_question_kind kind;
	bool needs_subject;
} lookup_routes[] = {
	{"/history.json", NULL, "path", NULL, WEB_HISTORY, true},
	{"/lock.json", "/lock", "path", NULL, WEB_LOCK, true},
	{"/locks.json", "/locks", "search", "awaited", WEB_LOCKS, false},
	{"/session.json", "/session", "id", NULL, WEB_SESSION, true},
	{"/sessions.json", "/sessions", "search", NULL, WEB_SESSIONS, false},
	{"/space.json", "/space", "search", "full", WEB_SPACE, false},
};

/* A missing argument is empty. */
static struct bytes argument(struct MHD_Connection *connection, const char *name)
{
	const char *text = NULL;
	size_t size = 0;

	if (name != NULL)
		MHD_lookup_connection_value_n(connection, MHD_GET_ARGUMENT_KIND, name, strlen(name),
					      &text, &size);
	return text != NULL ? (struct bytes){(const uint8_t *)text, size} : bytes_of_text("");
}

static bool argument_is_sound(struct bytes text)
{
	return text.size <= WEB_ARGUMENT_MAX_BYTES && memchr(text.data, 0, text.size) == NULL;
}

static enum MHD_Result refuse_argument(struct MHD_Connection *connection, const char *name)
{
	char text[160];

	snprintf(text, sizeof(text),
		 "{\"error\":\"the argument %s must have 1 to %d bytes, and no zero byte\"}\n",
		 name, WEB_ARGUMENT_MAX_BYTES);
	return respond(connection, MHD_HTTP_BAD_REQUEST, "application/json", text);
}

static enum MHD_Result look_up(struct web *w, struct MHD_Connection *connection,
			       const struct lookup_route *route)
{
	const struct web_question q = {
		.kind = route->kind,
		.subject = argument(connection, route->subject),
		.after = argument(connection, "after"),
		.filtered = bytes_equal(argument(connection, route->filter), bytes_of_text("1")),
	};
	const struct lookup *row;
	enum MHD_Result result;

	if (!host_header_is_local(w, connection))
		return refuse_host_header(connection);
	if (!argument_is_sound(q.subject) || (route->needs_subject && q.subject.size == 0))
		return refuse_argument(connection, route->subject);
	if (!argument_is_sound(q.after))
		return refuse_argument(connection, "after");
	pthread_mutex_lock(&w->mutex);
	row = lookups_ask(&w->lookups, &q, clock_now_ns());
	if (row == NULL) {
		result = respond(connection, MHD_HTTP_TOO_MANY_REQUESTS, "application/json",
				 "{}\n");
	} else if (row->state == LOOKUP_ASKED) {
		atomic_store(&w->has_lookups, true);
		result = respond(connection, MHD_HTTP_ACCEPTED, "application/json", "{}\n");
	} else {
		result = respond_bytes(connection, row->good ? MHD_HTTP_OK : MHD_HTTP_BAD_REQUEST,
				       "application/json", buffer_view(&row->text),
				       MHD_RESPMEM_MUST_COPY);
	}
	pthread_mutex_unlock(&w->mutex);
	return result;
}

int64_t web_next_turn(struct web *w, int64_t now_ns)
{
	const bool is_wanted = w != NULL &&
			       (web_watched(w, now_ns) || atomic_load(&w->has_lookups));

	return is_wanted ? now_ns + LOOKUP_POLL_NS : TIME_NEVER;
}

void web_answer_lookup(struct web *w, web_answer_maker *make, void *context)
{
	struct lookup *row;
	struct buffer text;
	bool good;

	/* The loop never waits for a page: it comes back in its next turn. */
	if (w == NULL || !atomic_load(&w->has_lookups) || pthread_mutex_trylock(&w->mutex) != 0)
		return;
	row = lookups_next(&w->lookups);
	if (row != NULL) {
		good = make(context, &row->question, &text);
		lookup_answer(row, good, text, clock_now_ns());
	}
	atomic_store(&w->has_lookups, lookups_next(&w->lookups) != NULL);
	pthread_mutex_unlock(&w->mutex);
}

/* ---- requests ------------------------------------------------------------------------------- */

/* Without TLS, every caller is allowed. */
static struct https_caller caller_of(struct web *w, struct MHD_Connection *connection)
{
	const union MHD_ConnectionInfo *info;

	if (w->https != NULL)
		return https_caller(w->https, connection);
	info = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD);
	return (struct https_caller){.access = VIEWER_ALLOWED,
				     .fd = info != NULL ? info->connect_fd : -1};
}

static enum MHD_Result refuse_caller(struct MHD_Connection *connection,
				     const struct https_caller *caller, const char *cell)
{
	const unsigned code = caller->access == VIEWER_UNDECIDED ? MHD_HTTP_SERVICE_UNAVAILABLE
								 : MHD_HTTP_FORBIDDEN;
	char *text = https_refusal(caller, cell);
	const enum MHD_Result result = respond(connection, code, "text/plain", text);

	free(text);
	return result;
}

static enum MHD_Result answer(struct web *w, struct MHD_Connection *connection, const char *url)
{
	const struct https_caller caller = caller_of(w, connection);
	struct web_snapshot s;

	if (w->is_starting && strcmp(url, "/livez") == 0)
		return respond(connection, MHD_HTTP_OK, "text/plain", "ok\n");
	if (w->is_starting)
		return respond(connection, MHD_HTTP_SERVICE_UNAVAILABLE, "text/plain",
			       "this replica is starting; its log says what it is waiting for\n");
	if (w->of_gateway)
		return gateway_answer(w, connection, url);
	if (strcmp(url, "/master") == 0)
		return master_check(w, connection);
	pthread_mutex_lock(&w->mutex);
	s = w->snapshot;
	pthread_mutex_unlock(&w->mutex);
	/* The message may contain paths, addresses and principals. */
	if (caller.access != VIEWER_ALLOWED)
		snprintf(s.trouble, sizeof(s.trouble),
			 "this replica does not participate in the cell; see its log");
	if (strcmp(url, "/healthz") == 0)
		return health_check(connection, &s, objection_of(&s, s.why_unhealthy));
	if (strcmp(url, "/readyz") == 0)
		return health_check(connection, &s, objection_of(&s, s.why_unready));
	/* A restart repairs a loop that hangs, and nothing else. */
	if (strcmp(url, "/livez") == 0)
		return health_check(connection, &s, NULL);
	if (caller.access != VIEWER_ALLOWED)
		return refuse_caller(connection, &caller, s.cell);
	s.certificates_rejected = w->https != NULL ? https_rejected(w->https) : 0;
	if (strcmp(url, "/metrics") == 0)
		return metrics(connection, &s);
	if (w->metrics_only)
		return respond(
			connection, MHD_HTTP_NOT_FOUND, "text/plain",
			"this port serves only /readyz, /healthz, /livez, /master and /metrics, "
			"because this replica has the setting web-pages = metrics\n");
	if (w->local_page && !is_over_loopback(caller.fd))
		return respond(
			connection, MHD_HTTP_NOT_FOUND, "text/plain",
			"the status page is served only over loopback (web-pages = local): use "
			"`kubectl port-forward` or an SSH tunnel\n");
	if (strcmp(url, "/status.json") == 0)
		return status(w, connection, &s);
	for (size_t i = 0; i < sizeof(lookup_routes) / sizeof(lookup_routes[0]); i++) {
		const struct lookup_route *route = &lookup_routes[i];

		if (strcmp(url, route->url) == 0)
			return look_up(w, connection, route);
		/* All views are one document, whose script reads the URL. */
		if (route->view != NULL && strcmp(url, route->view) == 0)
			url = "/";
	}
	for (size_t i = 0; i < page_file_count; i++) {
		const struct page_file *f = &page_files[i];

		if (strcmp(url, f->url) != 0)
			continue;
		/* Without its contents the page is of no use. */
		if (!host_header_is_local(w, connection))
			return refuse_host_header(connection);
		return respond_bytes(connection, MHD_HTTP_OK, f->type,
				     (struct bytes){f->data, f->size}, MHD_RESPMEM_PERSISTENT);
	}
	return respond(
		connection, MHD_HTTP_NOT_FOUND, "text/plain",
		"not found; this port serves /, /locks, /sessions, /space, /readyz, /healthz, "
		"/livez, /master, /metrics, /status.json and /history.json\n");
}

/* Called when the headers are complete, then for each part of a body, and at its end. A client that
 * gets its answer before that end cannot use the connection again. */
static enum MHD_Result on_request(void *context, struct MHD_Connection *connection, const char *url,
				  const char *method, const char *version, const char *upload,
				  size_t *upload_size, void **state)
{
	(void)version;
	(void)upload;
	if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0)
		return respond(connection, MHD_HTTP_METHOD_NOT_ALLOWED, "text/plain",
			       "only GET is served here\n");
	if (*state == NULL || *upload_size > 0) {
		*state = context;
		*upload_size = 0; /* the body is not read */
		return MHD_YES;
	}
	return answer(context, connection, url);
}

/* Serves at one address. Returns 0, or the errno that says why not. */
static int serve(struct web *w, const struct names_place *p)
{
	struct MHD_Daemon *d;
	int fd, code = place_listen(p, false, &fd);

	if (code != 0)
		return code;
	if (w->https != NULL) {
		https_listen(w->https, fd);
		return 0;
	}
	d = MHD_start_daemon(MHD_USE_EPOLL_INTERNAL_THREAD, 0, NULL, NULL, on_request, w,
			     MHD_OPTION_LISTEN_SOCKET, fd, MHD_OPTION_CONNECTION_LIMIT,
			     (unsigned)WEB_CONNECTIONS_MAX, MHD_OPTION_CONNECTION_TIMEOUT,
			     (unsigned)WEB_CONNECTION_TIMEOUT_S, MHD_OPTION_END);
	if (d == NULL)
		return errno != 0 ? errno : EAGAIN;
	w->daemons[w->daemon_count++] = d;
	return 0;
}

/* Serves at each address of the host. Addresses of a family that the machine does not have are
 * skipped, as long as one is left. */
static enum error serve_all(struct web *w, const char *address, const struct names_found *f,
			    char **ret_trouble)
{
	char where[PLACE_TEXT_BYTES];
	bool listens = false;
	int failure = 0;

	for (uint32_t i = 0; i < f->count; i++) {
		int code = serve(w, &f->places[i]);

		listens |= code == 0;
		if (place_is_elsewhere(code)) {
			failure = code;
		} else if (code != 0) {
			place_format(&f->places[i], where);
			*ret_trouble = mem_format("cannot listen on %s for web pages: %s", where,
						  strerror(code));
			return ERROR_UNAVAILABLE;
		}
	}
	if (listens)
		failure = w->https != NULL ? https_start(w->https, on_request, w) : 0;
	if (failure == 0)
		return ERROR_OK;
	*ret_trouble = mem_format("cannot listen on %s for web pages: %s", address,
				  strerror(failure));
	return ERROR_UNAVAILABLE;
}

static enum error find(const struct web_config *config, struct names_found *ret_found,
		       char **ret_trouble)
{
	const bool beyond_loopback = config->beyond_loopback || config->tls != NULL;
	const char *address = config->address;
	struct address a;
	const char *wrong = address_parse(bytes_of_text(address), &a);

	if (wrong != NULL) {
		*ret_trouble = mem_format("cannot listen on \"%s\" for web pages: %s", address,
					  wrong);
		return ERROR_INVALID_ARGUMENT;
	}
	places_find(&a, LOOKUP_PATIENCE_S, ret_found);
	if (ret_found->count == 0) {
		*ret_trouble = mem_format("cannot listen on %s for web pages: %s", address,
					  ret_found->trouble);
		return ERROR_UNAVAILABLE;
	}
	for (uint32_t i = 0; i < ret_found->count; i++) {
		if (beyond_loopback || place_is_loopback(&ret_found->places[i]))
			continue;
		*ret_trouble = mem_format(
			"web address %s is not loopback, and pages are sent in plain text; see "
			"%s--plaintext-web-beyond-loopback",
			address, config->of_gateway ? "" : "--tls-web or ");
		return ERROR_INVALID_ARGUMENT;
	}
	return ERROR_OK;
}

enum error web_check(const struct web_config *config, char **ret_trouble)
{
	struct names_found found;

	return find(config, &found, ret_trouble);
}

enum error web_open(const struct web_config *config, struct web **ret_web, char **ret_trouble)
{
	struct names_found found;
	enum error e = find(config, &found, ret_trouble);
	struct tls_server *tls = NULL;
	struct web *w;

	if (e == ERROR_OK && config->tls != NULL)
		e = tls_server_open_web(config->tls, config->certificates, &tls, ret_trouble);
	if (e != ERROR_OK)
		return e;
	places_choose_port(&found);
	w = mem_zalloc(sizeof(*w));
	CHECK(pthread_mutex_init(&w->mutex, NULL) == 0);
	w->metrics_only = config->metrics_only;
	w->local_page = config->local_page;
	w->of_gateway = config->of_gateway;
	w->is_starting = config->is_starting;
	if (tls != NULL) {
		w->viewers = config->is_starting ? NULL : viewers_new();
		w->https = https_new(tls, w->viewers);
	}
	w->loopback_only = true;
	for (uint32_t i = 0; i < found.count; i++)
		w->loopback_only &= place_is_loopback(&found.places[i]);
	e = serve_all(w, config->address, &found, ret_trouble);
	if (e != ERROR_OK) {
		web_close(w);
		return e;
	}
	*ret_web = w;
	return ERROR_OK;
}

bool web_page_is_open(const struct web *w)
{
	return w != NULL && w->https == NULL && !w->loopback_only && !w->metrics_only &&
	       !w->local_page;
}

bool web_is_authenticated(const struct web *w)
{
	return w != NULL && w->https != NULL;
}

void web_review_roles(struct web *w, web_role_check *may_look, void *context)
{
	if (w != NULL && w->viewers != NULL)
		viewers_review(w->viewers, may_look, context);
}

void web_publish(struct web *w, const struct web_snapshot *snapshot)
{
	if (w == NULL)
		return;
	pthread_mutex_lock(&w->mutex);
	w->snapshot = *snapshot;
	trends_observe(&w->trends, snapshot);
	pthread_mutex_unlock(&w->mutex);
}

void web_publish_gateway(struct web *w, const struct web_gateway *gateway)
{
	pthread_mutex_lock(&w->mutex);
	w->gateway = *gateway;
	pthread_mutex_unlock(&w->mutex);
}

void web_master_until_set(struct web *w, int64_t until_ns)
{
	if (w != NULL)
		atomic_store(&w->master_until_ns, until_ns);
}

void web_close(struct web *w)
{
	if (w == NULL)
		return;
	https_free(w->https);
	viewers_free(w->viewers);
	while (w->daemon_count > 0)
		MHD_stop_daemon(w->daemons[--w->daemon_count]);
	board_leave(w, w->board);
	lookups_release(&w->lookups);
	pthread_mutex_destroy(&w->mutex);
	free(w);
}
