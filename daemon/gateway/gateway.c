#include "gateway/gateway.h"

#include <dirent.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/version.h"
#include "gateway/cell_link.h"
#include "gateway/figures.h"
#include "gateway/http/http.h"
#include "gateway/zookeeper/users_file.h"
#include "support/heap.h"
#include "support/service.h"
#include "support/log.h"
#include "support/log_limit.h"
#include "tls/tls.h"
#include "wire/path.h"

/* Replies are written when the input pauses, but a stream of input must not hold them back. */
#define WRITE_EVERY_NS (10 * NS_PER_MS)
#define TICK_NS (250 * NS_PER_MS)
/* A session that finds no master in this time says why, and the next one begins. */
#define CONNECT_NS (5 * NS_PER_S)
/* The pause after a session that never served: the cell may refuse each at once. */
#define RETRY_NS NS_PER_S
#define CLOSE_TIMEOUT_NS (2 * NS_PER_S)
/* After this time without a report from the HTTP thread, the watchdog gets no more pings. */
#define HTTP_HANGS_NS (5 * NS_PER_S)
#define TROUBLE_BYTES 512

_Static_assert(TLS_SHA1_TEXT_BYTES == ZOOKEEPER_DIGEST_BYTES, "both are the Base64 of a SHA-1");

/* The gateway owns all that it points to, except the settings. */
struct gateway {
	struct gateway_settings *settings;
	struct listener listener;
	struct tls_server *tls;    /* NULL: plaintext */
	struct web *web;           /* NULL: no pages */
	struct http_gateway *http; /* NULL: no HTTP API */
	struct sasl_users users;
	int signals;
	struct sockets *sockets;
	struct cell_link *link;
	struct session *session; /* the link's */
	struct zookeeper *layer;
	bool has_served; /* with this session */
	bool is_ready, is_stopping;
	char trouble[TROUBLE_BYTES]; /* why it is not ready */
	char host[256];
	int64_t tick_ns, started_ns;
	struct gateway_figures figures;
	struct service service;
	struct heap heap;
	struct log_limit log_limit, refusal_limit;
};

/* ---- the layer and its session -------------------------------------------------------------- */

static void carry_out(void *link, const struct session_action *a)
{
	cell_link_carry_out(link, a);
}

static void password_make(void *context, uint8_t ret_password[GUEST_PASSWORD_BYTES])
{
	clock_random_bytes(ret_password, GUEST_PASSWORD_BYTES);
}

static void digest_make(void *context, struct bytes secret, char ret_text[ZOOKEEPER_DIGEST_BYTES])
{
	tls_sha1_text(secret, ret_text);
}

static uint64_t open_file_count(void)
{
	uint64_t count = 0;
	DIR *directory;
	struct stat s;

	/* Since Linux 6.2 this size is the count, which saves a walk over all connections. */
	if (stat("/proc/self/fd", &s) == 0 && s.st_size > 0)
		return (uint64_t)s.st_size;
	directory = opendir("/proc/self/fd");
	if (directory == NULL)
		return 0;
	for (const struct dirent *e; (e = readdir(directory)) != NULL;)
		count += e->d_name[0] != '.';
	closedir(directory);
	return count;
}

static struct zookeeper_process process_describe(void)
{
	struct rlimit files = {0};

	(void)getrlimit(RLIMIT_NOFILE, &files);
	return (struct zookeeper_process){open_file_count(), files.rlim_cur};
}

static void refusal_log(void *limit, const char *address, const char *why, struct bytes path)
{
	char line[TROUBLE_BYTES];

	snprintf(line, sizeof(line), "refused a request of %s: %s", address, why);
	if (!log_limit_allows(limit, line, clock_now_ns()))
		return;
	path = text_shown(path, TROUBLE_BYTES);
	if (path.size > 0)
		log_warning("%s (%.*s)", line, (int)path.size, (const char *)path.data);
	else
		log_warning("%s", line);
}

/* Replaces the session and the layer. The clients come back with their guests. */
static void layer_begin(struct gateway *g, int64_t pause_ns)
{
	const struct gateway_settings *s = g->settings;
	const bool is_private = s->root_acl != NULL && cell_link_has_principal(g->link);
	const struct zookeeper_config config = {
		.root = bytes_of_text(s->root),
		.root_acl = is_private ? bytes_of_text(s->root_acl) : BYTES_NONE,
		.super_digest = bytes_of_text(s->super_digest != NULL ? s->super_digest : ""),
		.sasl_users = s->sasl_users != NULL ? &g->users : NULL,
		.sasl_super_users = bytes_of_text(s->sasl_super_users != NULL ? s->sasl_super_users
									      : ""),
		.md5 = tls_md5,
		.words = s->words,
		.reports_standalone = s->report_standalone,
		.started_ns = g->started_ns,
		.process = process_describe,
		.refused = refusal_log,
		.log = &g->refusal_limit,
		.timeout_min_ns = s->timeout_min_s * NS_PER_S,
		.timeout_max_ns = s->timeout_max_s * NS_PER_S,
		.quota_errors = s->quota_errors,
		.watches_max = (uint32_t)s->watches_max,
		.frame_max_bytes = (uint32_t)s->frame_max_bytes,
		.buffered_max_bytes = (size_t)s->buffered_max_mib << 20,
		.version = bytes_of_text(PROJECT_VERSION),
		.host = bytes_of_text(g->host),
		.port = g->listener.port,
		.figures = &g->figures.layer,
		.context = g->link,
		.carry_out = carry_out,
		.password = password_make,
		.digest = digest_make,
	};

	sockets_serve(g->sockets, NULL);
	g->session = cell_link_begin(g->link, pause_ns);
	zookeeper_free(g->layer);
	g->layer = zookeeper_new(&config, g->session);
	zookeeper_limit_sessions(g->layer, (uint32_t)s->address_connections_max);
	g->has_served = false;
	sockets_serve(g->sockets, g->layer);
	zookeeper_run(g->layer, cell_link_now(g->link));
}

/* ---- reports -------------------------------------------------------------------------------- */

static void publish(struct gateway *g, int64_t now_ns)
{
	const char *trouble = g->is_ready || g->sockets == NULL ? NULL : g->trouble;

	if (g->http != NULL)
		http_gateway_tick(g->http, now_ns, &g->figures.http);
	if (trouble == NULL && g->figures.http.trouble[0] != '\0')
		trouble = g->figures.http.trouble;
	if (g->web != NULL)
		gateway_figures_publish(g->web, &g->figures,
					g->sockets != NULL ? sockets_figures(g->sockets) : NULL,
					trouble);
	if (g->http != NULL && now_ns > g->figures.http.published_ns + HTTP_HANGS_NS)
		return;
	if (now_ns >= service_next_turn(&g->service) ||
	    (g->service.wanted && trouble == NULL && !g->service.ready))
		service_turn(&g->service, now_ns, trouble == NULL,
			     trouble == NULL ? "Serves." : trouble);
}

/* Notes why the gateway is not ready, and logs that, though not again and again. */
static void trouble_note(struct gateway *g, const char *text, int64_t now_ns)
{
	const bool is_same = !g->is_ready && strncmp(text, g->trouble, TROUBLE_BYTES - 1) == 0;

	snprintf(g->trouble, sizeof(g->trouble), "%s", text);
	if (g->is_ready || log_limit_allows(&g->log_limit, text, now_ns))
		log_warning("%s: %s", g->is_ready ? "no longer ready" : "not ready", text);
	g->is_ready = false;
	if (!is_same)
		publish(g, now_ns);
}

/* Follows the state of the layer. */
static void state_follow(struct gateway *g, int64_t now_ns)
{
	const enum zookeeper_state state = zookeeper_state(g->layer);
	const char *text = NULL;

	if (state == ZOOKEEPER_SERVING && session_state(g->session) == SESSION_SAFE) {
		if (g->is_ready)
			return;
		text = zookeeper_root_warning(g->layer);
		if (text != NULL && !g->has_served && cell_link_is_certified(g->link))
			log_warning("%s", text);
		g->is_ready = g->has_served = true;
		publish(g, now_ns);
		log_info("serves ZooKeeper's clients at %s%s from %s", g->listener.address,
			 g->tls != NULL ? " with TLS" : "", g->settings->root);
	} else if (state == ZOOKEEPER_SERVING) {
		if (g->is_ready)
			trouble_note(g, "no master of the cell answers", now_ns);
	} else if (zookeeper_trouble(g->layer, &text) != ERROR_OK || g->is_ready ||
		   state == ZOOKEEPER_ENDED) {
		trouble_note(g, text, now_ns);
	}
	if (state == ZOOKEEPER_ENDED) {
		g->figures.sessions_lost += g->has_served;
		layer_begin(g, g->has_served ? 0 : RETRY_NS);
	}
}

static enum gateway_exit refusal_of(const struct gateway *g, char **ret_trouble)
{
	const char *text = NULL, *root = g->settings->root;
	const enum error e = zookeeper_trouble(g->layer, &text);

	if (e == ERROR_WRONG_KIND)
		*ret_trouble = mem_format("%s is an ordinary node, or lies below another root: "
					  "choose another path with --zookeeper-root",
					  root);
	else if (e == ERROR_UNIMPLEMENTED)
		*ret_trouble = mem_format("the cell has no znodes yet: upgrade every replica, and "
					  "run `chubby upgrade finish` (%s)",
					  text);
	else
		*ret_trouble = mem_format("the cell refuses %s as --zookeeper-root: %s", root,
					  text);
	return e == ERROR_WRONG_KIND ? GATEWAY_WRONG_SETTINGS : GATEWAY_FAILED;
}

/* ---- the loop ------------------------------------------------------------------------------- */

static void signals_take(struct gateway *g)
{
	struct signalfd_siginfo info;

	while (read(g->signals, &info, sizeof(info)) == (ssize_t)sizeof(info)) {
		if (info.ssi_signo == SIGHUP) {
			gateway_settings_reload(g->settings);
			users_file_reload(g->settings->sasl_users, &g->users);
			if (g->http != NULL)
				http_gateway_reload(g->http);
		} else {
			g->is_stopping = true;
		}
		g->tick_ns = 0;
	}
	if (g->layer != NULL)
		zookeeper_limit_sessions(g->layer, (uint32_t)g->settings->address_connections_max);
}

static void tick(struct gateway *g, int64_t now_ns)
{
	if (g->tls != NULL)
		g->figures.certificate = tls_server_renew(g->tls);
	zookeeper_refresh(g->layer);
	sockets_tick(g->sockets, now_ns);
	heap_turn(&g->heap, 0, clock_now_ns());
	publish(g, now_ns);
	g->tick_ns = time_earlier(now_ns + TICK_NS, service_next_turn(&g->service));
}

static void serve(struct gateway *g)
{
	/* With work left, the loop goes on without a wait. */
	bool has_work = true;
	int64_t written_ns = 0;

	while (!g->is_stopping && zookeeper_state(g->layer) != ZOOKEEPER_REFUSED) {
		const enum cell_link_news news = cell_link_next(
			g->link,
			has_work ? 0 : time_earlier(zookeeper_next_tick(g->layer), g->tick_ns));
		int64_t now_ns;

		if (news == CELL_LINK_READABLE && sockets_read(g->sockets))
			signals_take(g);
		now_ns = cell_link_now(g->link);
		zookeeper_run(g->layer, now_ns);
		has_work = news != CELL_LINK_IDLE;
		if (has_work && now_ns < written_ns + WRITE_EVERY_NS)
			continue;
		if (now_ns >= g->tick_ns)
			tick(g, now_ns);
		has_work |= sockets_write(g->sockets);
		written_ns = now_ns;
		if (zookeeper_state(g->layer) != ZOOKEEPER_REFUSED)
			state_follow(g, now_ns);
	}
}

/* Without ZooKeeper's clients, this thread only handles signals and reports. */
static void supervise_http(struct gateway *g)
{
	while (!g->is_stopping) {
		heap_turn(&g->heap, 0, clock_now_ns());
		publish(g, clock_now_ns());
		if (poll(&(struct pollfd){.fd = g->signals, .events = POLLIN}, 1,
			 TICK_NS / NS_PER_MS) > 0)
			signals_take(g);
	}
	service_stop(&g->service);
}

/* Closes the connections and the gateway's own session. The guests live on. */
static void leave(struct gateway *g)
{
	int64_t now_ns = cell_link_now(g->link);

	service_stop(&g->service);
	sockets_free(g->sockets); /* which also takes its descriptor out of the transport */
	g->sockets = NULL;
	listener_release(&g->listener);
	session_close(g->session, now_ns, now_ns + CLOSE_TIMEOUT_NS);
	zookeeper_run(g->layer, now_ns);
	while (session_state(g->session) != SESSION_CLOSED) {
		(void)cell_link_next(g->link, session_next_tick(g->session));
		zookeeper_run(g->layer, cell_link_now(g->link));
	}
}

/* ---- start and end -------------------------------------------------------------------------- */

/* Threads that begin later inherit the mask. */
static int signals_open(void)
{
	sigset_t set;

	signal(SIGPIPE, SIG_IGN);
	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGHUP);
	pthread_sigmask(SIG_BLOCK, &set, NULL);
	return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

static struct web_config web_config_of(const struct gateway_settings *s)
{
	return (struct web_config){
		.address = s->listen_web != NULL && s->listen_web[0] != '\0' ? s->listen_web : NULL,
		.beyond_loopback = s->plaintext_web_beyond_loopback ||
				   s->insecure_plaintext_beyond_loopback,
		.of_gateway = true,
	};
}

static enum error zookeeper_prepare(struct gateway *g, char **ret_trouble)
{
	const struct gateway_settings *s = g->settings;
	const struct cell_link_settings cell = {s->servers, s->cell, s->tls, WIRE_GATEWAY_COMMAND,
						CONNECT_NS};
	const char *exposure = "whoever reaches it could read and change znodes: say "
			       "--zookeeper-tls DIR, or --insecure-plaintext-beyond-loopback yes";
	enum error e = cell_link_open(&cell, &g->link, ret_trouble);

	if (e == ERROR_OK && s->zookeeper_tls != NULL)
		e = tls_server_open(s->zookeeper_tls,
				    s->client_certificates == CERTIFICATES_REQUIRED, &g->tls,
				    ret_trouble);
	g->figures.is_encrypted = g->tls != NULL;
	if (e != ERROR_OK)
		return e;
	*ret_trouble = users_file_read(s->sasl_users, &g->users);
	if (*ret_trouble != NULL)
		return ERROR_INVALID_ARGUMENT;
	if (g->tls != NULL || s->insecure_plaintext_beyond_loopback)
		exposure = NULL;
	return listener_find(&g->listener, "--zookeeper", s->address, exposure, ret_trouble);
}

/* Reads the files and looks up the addresses, which is all that --check does. */
static enum error prepare(struct gateway *g, char **ret_trouble)
{
	const struct gateway_settings *s = g->settings;
	const struct web_config web = web_config_of(s);
	enum error e = s->address != NULL ? zookeeper_prepare(g, ret_trouble) : ERROR_OK;

	if (e == ERROR_OK && s->http != NULL)
		e = http_gateway_open(s, &g->http, ret_trouble);
	g->figures.has_http = g->http != NULL;
	return e == ERROR_OK && web.address != NULL ? web_check(&web, ret_trouble) : e;
}

static enum error ports_open(struct gateway *g, char **ret_trouble)
{
	const struct gateway_settings *s = g->settings;
	const struct web_config web = web_config_of(s);
	enum error e = s->address != NULL ? listener_listen(&g->listener, ret_trouble) : ERROR_OK;

	if (e == ERROR_OK && web.address != NULL)
		e = web_open(&web, &g->web, ret_trouble);
	if (e == ERROR_OK && g->http != NULL)
		e = http_gateway_start(g->http, ret_trouble);
	if (e != ERROR_OK || s->address == NULL)
		return e;
	g->sockets = sockets_new(s, &g->listener, g->tls, g->signals);
	if (g->sockets != NULL)
		return ERROR_OK;
	*ret_trouble = mem_strdup("this process can open no further file");
	return ERROR_RESOURCE_EXHAUSTED;
}

static enum gateway_exit run(struct gateway *g, char **ret_trouble)
{
	enum gateway_exit result = GATEWAY_STOPPED;

	if (gethostname(g->host, sizeof(g->host) - 1) != 0)
		g->host[0] = '\0';
	snprintf(g->trouble, sizeof(g->trouble), "the gateway waits for the cell");
	service_init(&g->service, clock_now_ns());
	if (g->sockets == NULL) {
		supervise_http(g);
		return result;
	}
	log_info("chubbyd " PROJECT_VERSION " listens at %s as a gateway, and looks for the cell",
		 g->listener.address);
	cell_link_watch(g->link, sockets_descriptor(g->sockets));
	g->started_ns = clock_now_ns();
	layer_begin(g, 0);
	serve(g);
	if (!g->is_stopping)
		result = refusal_of(g, ret_trouble);
	leave(g);
	return result;
}

enum gateway_exit gateway_run(struct gateway_settings *s, char **ret_trouble)
{
	struct gateway *g = mem_zalloc(sizeof(*g));
	enum gateway_exit result = GATEWAY_STOPPED;
	enum error e;

	heap_use_one_arena();
	g->settings = s;
	g->signals = signals_open();
	tls_keep_until_exit();
	e = prepare(g, ret_trouble);
	if (e == ERROR_OK && !s->check)
		e = ports_open(g, ret_trouble);
	if (e == ERROR_INVALID_ARGUMENT || e == ERROR_WRONG_CELL)
		result = GATEWAY_WRONG_SETTINGS;
	else if (e != ERROR_OK)
		result = GATEWAY_FAILED;
	else if (!s->check)
		result = run(g, ret_trouble);
	http_gateway_free(g->http);
	if (result == GATEWAY_STOPPED && !s->check)
		log_info("stopped");
	cell_link_free(g->link);
	zookeeper_free(g->layer);
	sasl_users_release(&g->users);
	web_close(g->web);
	tls_server_free(g->tls);
	listener_release(&g->listener);
	if (g->signals >= 0)
		close(g->signals);
	free(g);
	return result;
}
