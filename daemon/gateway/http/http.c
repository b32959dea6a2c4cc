#include "gateway/http/http.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/version.h"
#include "gateway/cell_link.h"
#include "gateway/http/secrets_file.h"
#include "gateway/http/server.h"
#include "support/log.h"
#include "support/log_limit.h"

#define TICK_NS (100 * NS_PER_MS)
/* Clients are served when the cell's replies pause, and at least this often. */
#define SERVE_EVERY_NS (5 * NS_PER_MS)
#define RELOAD_EVERY_NS (2 * NS_PER_S)
/* The latency buckets range from this bound to 10 seconds, the timeout of a request. */
#define LATENCY_LEAST_NS (NS_PER_MS / 10)
#define CONNECT_NS (5 * NS_PER_S)
#define RETRY_NS NS_PER_S
#define CLOSE_TIMEOUT_NS (2 * NS_PER_S)
/* The cell ends a session that is idle for a minute, and claims do not count as its activity. */
#define HEARTBEAT_EVERY_NS (20 * NS_PER_S)

struct http_gateway {
	/* Only the main thread uses these. */
	const struct gateway_settings *settings;
	struct secrets_file file;
	int64_t reload_ns;
	pthread_t thread;
	bool has_thread;

	/* The mutex protects the data that the threads exchange. */
	pthread_mutex_t mutex;
	struct {
		struct http_limits limits;
		struct http_secrets *secrets; /* owned until the HTTP thread takes them */
		struct http_figures figures;
		bool is_stopping;
	} shared;

	/* These belong to the HTTP thread while it runs. */
	struct listener listener;
	struct tls_server *tls;
	struct http_server *server;
	struct cell_link *link;
	struct session *session; /* the link's */
	struct http_limits limits;
	struct http_figures figures;
	int64_t heartbeat_ns; /* when the last one began */
	bool has_heartbeat, is_stopping;
	struct log_limit log_limit;
};

/* ---- the HTTP thread ------------------------------------------------------------------------ */

static void trouble_note(struct http_gateway *h, struct bytes text)
{
	char *trouble = h->figures.trouble;
	const bool was_ready = trouble[0] == '\0';

	snprintf(trouble, sizeof(h->figures.trouble), "%.*s", (int)text.size,
		 (const char *)text.data);
	if (was_ready || log_limit_allows(&h->log_limit, trouble, clock_now_ns()))
		log_warning("HTTP is %s ready: %s", was_ready ? "no longer" : "not", trouble);
}

/* A heartbeat also reveals why the session could not be created. */
static void heartbeat_done(struct http_gateway *h, const struct reply *r)
{
	h->has_heartbeat = false;
	if (r->error != ERROR_OK && session_state(h->session) != SESSION_SAFE && !h->is_stopping)
		trouble_note(h, r->message.size > 0 ? r->message
						    : bytes_of_text(error_text(r->error)));
}

static void actions_take(struct http_gateway *h)
{
	uint32_t count;
	const struct session_action *actions = session_actions(h->session, &count);

	for (uint32_t i = 0; i < count; i++) {
		const struct session_action *a = &actions[i];

		if (a->kind != SESSION_DONE)
			cell_link_carry_out(h->link, a);
		else if (a->context != NULL)
			http_server_call_done(h->server, a->context, &a->reply);
		else
			heartbeat_done(h, &a->reply);
	}
	session_actions_done(h->session);
}

static void session_maintain(struct http_gateway *h)
{
	const enum session_state state = session_state(h->session);
	const int64_t now_ns = cell_link_now(h->link);
	const struct request heartbeat = {.kind = MESSAGE_CONTENDERS,
					  .contenders.path = bytes_of_text("/ls/local")};

	if (state != SESSION_SAFE && h->figures.trouble[0] == '\0')
		trouble_note(h, bytes_of_text("no master of the cell answers"));
	if (state == SESSION_SAFE && h->figures.trouble[0] != '\0') {
		h->figures.trouble[0] = '\0';
		log_info("serves HTTP clients at %s%s", h->listener.address,
			 h->tls != NULL ? " with TLS" : "");
	}
	if (h->has_heartbeat ||
	    now_ns < h->heartbeat_ns + (state == SESSION_SAFE ? HEARTBEAT_EVERY_NS : RETRY_NS))
		return;
	if (state == SESSION_EXPIRED || state == SESSION_CLOSED)
		h->session = cell_link_begin(h->link, 0);
	h->has_heartbeat = true;
	h->heartbeat_ns = now_ns;
	(void)session_call(h->session, cell_link_now(h->link),
			   &(struct session_request){.request = &heartbeat,
						     .deadline_ns = TIME_NEVER});
	actions_take(h);
}

static void tick(struct http_gateway *h, int64_t now_ns)
{
	struct http_secrets *secrets;

	session_maintain(h);
	if (h->tls != NULL)
		h->figures.certificate = tls_server_renew(h->tls);
	h->figures.published_ns = now_ns;
	pthread_mutex_lock(&h->mutex);
	h->shared.figures = h->figures;
	h->limits = h->shared.limits;
	h->is_stopping = h->shared.is_stopping;
	secrets = h->shared.secrets;
	h->shared.secrets = NULL;
	pthread_mutex_unlock(&h->mutex);
	if (secrets != NULL) {
		log_info("read the HTTP secrets, and found %zu", secrets->count);
		http_server_set_secrets(h->server, secrets);
	}
	http_server_tick(h->server, now_ns);
}

static void serve(struct http_gateway *h)
{
	enum cell_link_news news = CELL_LINK_IDLE;
	int64_t tick_ns = 0, served_ns = 0;

	while (!h->is_stopping) {
		const int64_t now_ns = cell_link_now(h->link);
		int64_t deadline_ns = 0;

		if (now_ns >= session_next_tick(h->session))
			session_tick(h->session, now_ns);
		actions_take(h);
		/* The first tick installs the secrets, before any connection is accepted. */
		if (now_ns >= tick_ns) {
			tick(h, now_ns);
			tick_ns = now_ns + TICK_NS;
		}
		if (news != CELL_LINK_INPUT || now_ns >= served_ns + SERVE_EVERY_NS) {
			served_ns = cell_link_now(h->link);
			http_server_run(h->server, h->session, served_ns);
			actions_take(h);
			deadline_ns = http_server_has_work(h->server)
					      ? served_ns
					      : time_earlier(tick_ns,
							     session_next_tick(h->session));
		}
		news = cell_link_next(h->link, deadline_ns);
		actions_take(h);
	}
}

static void *thread_run(void *gateway)
{
	struct http_gateway *h = gateway;
	int64_t now_ns;

	cell_link_enter(h->link);
	cell_link_watch(h->link, http_server_descriptor(h->server));
	h->session = cell_link_begin(h->link, 0);
	serve(h);
	http_server_stop(h->server);
	listener_release(&h->listener);
	now_ns = cell_link_now(h->link);
	session_close(h->session, now_ns, now_ns + CLOSE_TIMEOUT_NS);
	actions_take(h);
	while (session_state(h->session) != SESSION_CLOSED) {
		(void)cell_link_next(h->link, session_next_tick(h->session));
		actions_take(h);
	}
	cell_link_leave(h->link);
	return NULL;
}

/* ---- the main thread ------------------------------------------------------------------------ */

static struct http_limits limits_of(const struct gateway_settings *s)
{
	return (struct http_limits){s->connections_max, s->address_connections_max,
				    s->http_waiters_max};
}

/* Returns why the API must stay on loopback, or NULL. */
static const char *exposure_of(const struct gateway_settings *s)
{
	if (s->http_secrets == NULL && s->insecure_http_without_secrets)
		return NULL;
	if (s->http_secrets == NULL)
		return "whoever reaches it could claim locks: it requires --http-secrets FILE and "
		       "--http-tls DIR";
	if (s->http_tls == NULL && !s->insecure_plaintext_beyond_loopback)
		return "secrets would cross the network unencrypted: it requires --http-tls DIR";
	return NULL;
}

enum error http_gateway_open(const struct gateway_settings *s, struct http_gateway **ret_gateway,
			     char **ret_trouble)
{
	const struct cell_link_settings cell = {s->servers, s->cell, s->tls,
						WIRE_GATEWAY_COMMAND " --http", CONNECT_NS};
	struct http_gateway *h = mem_zalloc(sizeof(*h));
	enum error e = listener_find(&h->listener, "--http", s->http, exposure_of(s), ret_trouble);

	CHECK(pthread_mutex_init(&h->mutex, NULL) == 0);
	h->settings = s;
	h->file.path = s->http_secrets;
	if (e == ERROR_OK && s->http_secrets != NULL) {
		*ret_trouble = secrets_file_read(&h->file, &h->shared.secrets);
		e = *ret_trouble != NULL ? ERROR_INVALID_ARGUMENT : ERROR_OK;
	}
	if (e == ERROR_OK && s->http_tls != NULL)
		e = tls_server_open_https(s->http_tls, &h->tls, ret_trouble);
	if (e == ERROR_OK)
		e = cell_link_open(&cell, &h->link, ret_trouble);
	if (e != ERROR_OK) {
		http_gateway_free(h);
		return e;
	}
	cell_link_leave(h->link);
	*ret_gateway = h;
	return ERROR_OK;
}

enum error http_gateway_start(struct http_gateway *h, char **ret_trouble)
{
	const enum error e = listener_listen(&h->listener, ret_trouble);

	if (e != ERROR_OK)
		return e;
	h->figures = (struct http_figures){
		.published_ns = clock_now_ns(),
		.trouble = "the gateway waits for the cell",
		.is_encrypted = h->tls != NULL,
		.certificate = h->tls != NULL ? tls_server_renew(h->tls) : (struct tls_expiry){0},
	};
	for (enum http_method m = HTTP_GET; m < HTTP_METHOD_COUNT; m++)
		h->figures.latencies[m].least_ns = LATENCY_LEAST_NS;
	h->shared.figures = h->figures;
	h->shared.limits = limits_of(h->settings);
	h->server = http_server_new(
		&(struct http_port){&h->listener, h->tls, &h->limits, &h->figures,
				    h->settings->insecure_http_without_secrets});
	if (h->settings->insecure_http_without_secrets && h->settings->http_secrets == NULL)
		log_warning("anyone who can reach %s can claim and release locks",
			    h->listener.address);
	log_info("chubbyd " PROJECT_VERSION " listens at %s for HTTP, and looks for the cell",
		 h->listener.address);
	h->has_thread = h->server != NULL && pthread_create(&h->thread, NULL, thread_run, h) == 0;
	if (h->has_thread)
		return ERROR_OK;
	*ret_trouble = mem_strdup("cannot serve HTTP: raise the limits of open files and threads");
	return ERROR_RESOURCE_EXHAUSTED;
}

void http_gateway_reload(struct http_gateway *h)
{
	h->file.last_state = 0;
	h->reload_ns = 0;
}

void http_gateway_tick(struct http_gateway *h, int64_t now_ns, struct http_figures *ret_figures)
{
	struct http_secrets *secrets = NULL;

	if (h->file.path != NULL && now_ns >= h->reload_ns) {
		secrets = secrets_file_reload(&h->file);
		h->reload_ns = now_ns + RELOAD_EVERY_NS;
	}
	pthread_mutex_lock(&h->mutex);
	if (secrets != NULL) {
		http_secrets_free(h->shared.secrets);
		h->shared.secrets = secrets;
	}
	h->shared.limits = limits_of(h->settings);
	*ret_figures = h->shared.figures;
	pthread_mutex_unlock(&h->mutex);
	ret_figures->secrets_have_failed = h->file.has_failed;
}

void http_gateway_free(struct http_gateway *h)
{
	if (h == NULL)
		return;
	pthread_mutex_lock(&h->mutex);
	h->shared.is_stopping = true;
	pthread_mutex_unlock(&h->mutex);
	if (h->has_thread)
		pthread_join(h->thread, NULL);
	if (h->link != NULL)
		cell_link_enter(h->link);
	cell_link_free(h->link);
	http_server_free(h->server);
	http_secrets_free(h->shared.secrets);
	tls_server_free(h->tls);
	listener_release(&h->listener);
	pthread_mutex_destroy(&h->mutex);
	free(h);
}
