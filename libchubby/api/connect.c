/*
 * Connects and disconnects.
 */
#include "api/api.h"

#include <errno.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "support/config.h"
#include "driver/forks.h"
#include "api/tool.h"
#include "support/cancellation.h"
#include "support/destination.h"
#include "support/tls_choice.h"

#define GRACE_DEFAULT_MS 45000
#define CONNECT_DEFAULT_MS 10000
#define WITHIN_MAX_BYTES 4096 /* of the variable; sessions further out are forgotten */
#define COMMAND_MAX_BYTES ((size_t)128)

/* The public numbers must be those of the protocol. */
#define CODE_CHECK(name, number, grpc, exit_code, text)                                            \
	_Static_assert((int)CHUBBY_##name == (int)ERROR_##name, "chubby_code " #name);
ERROR_TABLE(CODE_CHECK)
#undef CODE_CHECK

/* Whether sessions that connect from now on have connections of their own; for the whole
 * process. */
static atomic_bool own_connections;

#define TEXT_OF(x) #x
#define VERSION_TEXT(major, minor, patch) TEXT_OF(major) "." TEXT_OF(minor) "." TEXT_OF(patch)

const char *chubby_version(void)
{
	return VERSION_TEXT(CHUBBY_VERSION_MAJOR, CHUBBY_VERSION_MINOR, CHUBBY_VERSION_PATCH);
}

const char *chubby_code_name(enum chubby_code code)
{
	return error_name((enum error)code);
}

const char *chubby_code_text(enum chubby_code code)
{
	return error_text((enum error)code);
}

void chubby_share_connections(bool share)
{
	atomic_store(&own_connections, !share);
}

/* ---- connecting ----------------------------------------------------------------------------- */

static char *own_host(void)
{
	char name[256] = "";

	if (gethostname(name, sizeof(name) - 1) != 0)
		name[0] = '\0';
	return mem_strdup(name);
}

/* The name that the cell keeps for people. The first bytes are enough. */
static char *own_command(const char *given)
{
	char *command = mem_strdup(given != NULL ? given : program_invocation_short_name);

	size_t size = strlen(command);

	if (size > COMMAND_MAX_BYTES)
		size = COMMAND_MAX_BYTES;
	/* The cut must not split a character. */
	while (size > 0 && (command[size] & 0xC0) == 0x80)
		size--;
	command[size] = '\0';
	if (!text_valid(bytes_of_text(command)))
		command[0] = '\0';
	return command;
}

static char *own_within(void)
{
	const char *text = secure_getenv(WITHIN_VARIABLE);
	char *within = mem_format("%.*s", WITHIN_MAX_BYTES, text != NULL ? text : "");
	char *comma = strrchr(within, ',');

	/* A part of a number would name another session. */
	if (strlen(within) == WITHIN_MAX_BYTES)
		*(comma != NULL ? comma : within) = '\0';
	return within;
}

static void cell_free(struct chubby *cell)
{
	client_calls_free(cell);
	locks_free(cell);
	handles_free(cell);
	cache_release(&cell->cache);
	session_free(cell->session);
	server_list_release(&cell->servers);
	sem_destroy(&cell->connected);
	pthread_mutex_destroy(&cell->inbox_mutex);
	pthread_mutex_destroy(&cell->users_mutex);
	pthread_mutex_destroy(&cell->calls_mutex);
	pthread_cond_destroy(&cell->users_changed);
	route_refresh_release(&cell->refresh);
	session_files_release(&cell->files);
	free(cell->cell);
	free(cell->host);
	free(cell->command);
	free(cell->tls);
	free(cell->within);
	free(cell->linked_server);
	free(cell->file_error);
	free(cell);
}

static int64_t connect_timeout_ns(const struct chubby_config *c)
{
	return (c->connect_ms != 0 ? c->connect_ms : CONNECT_DEFAULT_MS) * NS_PER_MS;
}

static struct session *session_begin(const struct chubby *cell, const struct chubby_config *c,
				     const struct cell_entry *e)
{
	struct session_config config = {
		/* "local" means the cell of these servers, whatever its name is. */
		.cell = strcmp(cell->cell, "local") == 0 ? BYTES_NONE : bytes_of_text(cell->cell),
		.host = bytes_of_text(cell->host),
		.command = bytes_of_text(cell->command),
		.within = bytes_of_text(cell->within),
		.pid = (uint32_t)cell->pid,
		.lease_ns = c->lease_ms * NS_PER_MS,
		.grace_ns = (c->grace_ms != 0 ? c->grace_ms : GRACE_DEFAULT_MS) * NS_PER_MS,
		.connect_ns = connect_timeout_ns(c),
		.drift_ppm = DRIFT_PPM_DEFAULT,
		.certified = cell->tls != NULL,
		.server_count = cell->servers.count,
		.servers = (const char *const *)cell->servers.addresses,
		.cell_id = e->has_id ? e->id : NULL,
		.begins_paused = cell->files.directory != NULL,
		.nonce = cell->files.nonce,
	};

	clock_random_bytes(&config.seed, sizeof(config.seed));
	return session_new(&config, clock_now_ns());
}

enum chubby_code chubby_config_covers(const struct chubby_config *config, const char *cell,
				      bool *ret_covers, struct chubby_error *ret_error)
{
	const struct chubby_config defaults = {0}, *c = config != NULL ? config : &defaults;
	struct cell_route named = {0}, own = {0};
	struct destination d;
	enum chubby_code code = CHUBBY_OK;

	if (cell == NULL || ret_covers == NULL)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT, "%s is NULL",
				    cell == NULL ? "the name of the cell" : "ret_covers");
	cancellation_disable();
	destination_init(&d, c);
	/* A malformed name is left to the calls, which say what is wrong with the path. */
	if (path_cell_name_valid(bytes_of_text(cell)) && strcmp(cell, "local") != 0 &&
	    strcmp(cell, d.cell) != 0) {
		code = destination_route(&d, cell, &named, ret_error);
		if (code == CHUBBY_OK && !named.is_listed)
			code = destination_route(&d, d.cell, &own, ret_error);
	}
	if (code == CHUBBY_OK)
		*ret_covers = !named.is_listed && !own.is_listed;
	cell_route_release(&named);
	cell_route_release(&own);
	destination_release(&d);
	cancellation_restore();
	return code;
}

static struct chubby *cell_new(const struct destination *d, struct server_list *servers, char *tls)
{
	const struct chubby_config *c = d->config;
	struct chubby *cell = mem_zalloc(sizeof(*cell));

	cell->pid = getpid();
	cell->own_connection = atomic_load(&own_connections);
	cell->servers = *servers;
	cell->tls = tls;
	cell->cell = mem_strdup(d->cell);
	cell->file_error = d->file_error != NULL ? mem_strdup(d->file_error) : NULL;
	cell->host = own_host();
	cell->command = own_command(c->command);
	cell->within = own_within();
	cell->refuses_deadlocks = c->deadlocks != NULL && strcmp(c->deadlocks, "refuse") == 0;
	cell->call_ns = c->call_ms == 0 ? TIME_NEVER : c->call_ms * NS_PER_MS;
	sem_init(&cell->connected, 0, 0);
	pthread_mutex_init(&cell->inbox_mutex, NULL);
	pthread_mutex_init(&cell->users_mutex, NULL);
	pthread_mutex_init(&cell->calls_mutex, NULL);
	clock_condition_init(&cell->users_changed);
	return cell;
}

/* Called when the last callback has returned. */
static void cell_callbacks_over(struct callbacks *c)
{
	cell_free((struct chubby *)(void *)((char *)c - offsetof(struct chubby, callbacks)));
}

/* The callback that gets the events of a session. */
struct listener {
	chubby_session_callback *function; /* may be NULL */
	void *context;
};

static void session_file_done(void *cell)
{
	library_thread_notify(cell);
}

/* Makes the connection and its session core. */
static enum chubby_code cell_make(const struct destination *d, const struct cell_route *r,
				  struct chubby **ret_cell, struct chubby_error *ret_error)
{
	const char *list = r->is_listed ? r->entry.servers : d->servers;
	struct server_list servers = {0};
	enum chubby_code code;
	struct chubby *cell;
	char *tls;

	if (r->service == NULL && server_list_parse(list, &servers, ret_error) != ERROR_OK)
		return CHUBBY_INVALID_ARGUMENT;
	forks_watch(); /* this comes before any lock that a child would need */
	tls = destination_tls(d, r);
	code = (enum chubby_code)tls_choice_check(tls, &servers, ret_error);
	if (code != CHUBBY_OK) {
		server_list_release(&servers);
		free(tls);
		return code;
	}
	cache_exit_watch(); /* after OpenSSL is loaded, so that it runs before OpenSSL ends */
	cell = cell_new(d, &servers, tls);
	discovery_init(cell, r, clock_now_ns(), connect_timeout_ns(d->config));
	session_files_init(&cell->files, session_file_done, cell);
	cell->session = session_begin(cell, d->config, &r->entry);
	*ret_cell = cell;
	return CHUBBY_OK;
}

/* Makes the connection; its session opens in the background. `is_news`: callbacks report whether
 * it opens. */
static enum chubby_code connect_begin(const struct chubby_config *config, struct listener listener,
				      bool is_news, struct chubby **ret_cell,
				      struct chubby_error *ret_error)
{
	enum chubby_code code = config_check_times(config, ret_error);
	struct chubby *cell = NULL, *former;
	struct cell_route route = {0};
	struct destination d;
	size_t cache_bytes = 0;

	if (code != CHUBBY_OK)
		return code;
	if (library_thread_is_inherited())
		return error_report(ret_error, CHUBBY_INTERNAL,
				    "this process was made by a bare clone() of one that was "
				    "connected: use fork(), which the library notices");
	destination_init(&d, config);
	code = config_check_cell(d.cell, ret_error);
	if (code == CHUBBY_OK)
		code = config_cache_bytes(config, &cache_bytes, ret_error);
	if (code == CHUBBY_OK)
		code = destination_route(&d, d.cell, &route, ret_error);
	if (code == CHUBBY_OK)
		code = cell_make(&d, &route, &cell, ret_error);
	cell_route_release(&route);
	destination_release(&d);
	if (code != CHUBBY_OK)
		return code;
	cell->connect_is_news = is_news;
	cell->cache.limit_bytes = cache_bytes;
	memcpy(&former, ret_cell, sizeof(former));
	*ret_cell = cell; /* a callback may read it there */
	callbacks_init(&cell->callbacks, listener.function, listener.context, cell_callbacks_over);
	if (library_thread_add(cell) == ERROR_OK)
		return CHUBBY_OK;
	if (callbacks_stop(&cell->callbacks))
		cell_free(cell);
	*ret_cell = former;
	return error_report(ret_error, CHUBBY_RESOURCE_EXHAUSTED,
			    "the system gives this process no further thread or no further "
			    "descriptor: raise its limits (ulimit -u, ulimit -n, or those of its "
			    "container)");
}

/* Runs when the thread is cancelled while it waits. */
static void connect_abandon(void *cell)
{
	cancellation_forbid();
	chubby_disconnect(cell);
	cancellation_restore();
}

static void connect_await(struct chubby *cell)
{
	pthread_cleanup_push(connect_abandon, cell);
	cancellation_allow();
	while (sem_wait(&cell->connected) != 0)
		CHECK(errno == EINTR);
	cancellation_forbid();
	pthread_cleanup_pop(0);
}

static enum chubby_code connect_finish(struct chubby *cell, struct chubby **ret_cell,
				       struct chubby_error *ret_error)
{
	enum chubby_code code;

	connect_await(cell);
	session_files_await(&cell->files);
	if (cell->connect_error == ERROR_OK) {
		*ret_cell = cell;
		return CHUBBY_OK;
	}
	library_thread_remove(cell);
	code = (enum chubby_code)cell->connect_error;
	error_report(ret_error, code, "%s",
		     cell->connect_message[0] != '\0' ? cell->connect_message
						      : error_text(cell->connect_error));
	if (callbacks_stop(&cell->callbacks))
		cell_free(cell);
	return code;
}

/* `config` may be NULL. */
static enum chubby_code connect_with(const struct chubby_config *config, struct listener listener,
				     bool blocks, struct chubby **ret_cell,
				     struct chubby_error *ret_error)
{
	const struct chubby_config defaults = {0};
	struct chubby *cell = NULL;
	enum chubby_code code;

	if (ret_cell == NULL)
		return error_report(
			ret_error, CHUBBY_INVALID_ARGUMENT,
			"ret_cell is NULL: it must point to the variable for the connection");
	cancellation_disable();
	code = connect_begin(config != NULL ? config : &defaults, listener, !blocks,
			     blocks ? &cell : ret_cell, ret_error);
	if (code == CHUBBY_OK && blocks) {
		CHECK(cell != NULL);
		code = connect_finish(cell, ret_cell, ret_error);
	}
	cancellation_restore();
	return code;
}

static struct listener listener_of(const struct chubby_options *options)
{
	return options != NULL ? (struct listener){options->on_session, options->context}
			       : (struct listener){NULL, NULL};
}

enum chubby_code chubby_connect(const struct chubby_options *options, struct chubby **ret_cell,
				struct chubby_error *ret_error)
{
	const struct chubby_config config = config_of_options(options);

	return connect_with(&config, listener_of(options), true, ret_cell, ret_error);
}

enum chubby_code chubby_connect_start(const struct chubby_options *options,
				      struct chubby **ret_cell, struct chubby_error *ret_error)
{
	const struct chubby_config config = config_of_options(options);

	return connect_with(&config, listener_of(options), false, ret_cell, ret_error);
}

enum chubby_code chubby_config_connect(const struct chubby_config *config,
				       chubby_session_callback *on_session, void *context,
				       struct chubby **ret_cell, struct chubby_error *ret_error)
{
	return connect_with(config, (struct listener){on_session, context}, true, ret_cell,
			    ret_error);
}

enum chubby_code chubby_config_connect_start(const struct chubby_config *config,
					     chubby_session_callback *on_session, void *context,
					     struct chubby **ret_cell,
					     struct chubby_error *ret_error)
{
	return connect_with(config, (struct listener){on_session, context}, false, ret_cell,
			    ret_error);
}

/* Waits until no thread is inside the library with this connection. False: one still is. */
static bool users_wait(struct chubby *cell, int64_t wait_ns)
{
	struct timespec until;
	bool left;

	cache_readers_await(&cell->cache);
	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec += (time_t)(wait_ns / NS_PER_S);
	pthread_mutex_lock(&cell->users_mutex);
	while (cell->users > 0 && wait_ns == TIME_NEVER)
		pthread_cond_wait(&cell->users_changed, &cell->users_mutex);
	while (cell->users > 0 &&
	       pthread_cond_timedwait(&cell->users_changed, &cell->users_mutex, &until) == 0)
		continue;
	left = cell->users == 0;
	pthread_mutex_unlock(&cell->users_mutex);
	return left;
}

/* Whether the connection can be freed here. Threads whose calls were just cancelled may still be
 * inside, or about to queue a callback; no new ones enter. After them the remaining callbacks
 * run. A callback, or an exit handler within one, cannot wait for its own end. Then the last
 * thread that is inside frees the connection. */
static bool is_left(struct chubby *cell)
{
	int64_t wait_ns = TIME_NEVER;

	if (callback_threads_is_within()) {
		wait_ns = CALLBACK_WITHIN_NS;
		callbacks_release_waiters(&cell->callbacks);
	}
	return users_wait(cell, wait_ns) && callbacks_stop(&cell->callbacks) &&
	       users_wait(cell, wait_ns);
}

bool operator_disconnect(struct chubby *cell)
{
	struct post *p;
	bool known;

	/* A callback that ends the program may come here while another thread waits here for
	 * that callback. */
	if (cell == NULL || cell->pid != getpid() || atomic_exchange(&cell->disconnecting, true))
		return true;
	cancellation_disable();
	session_report_decide(cell);
	p = mem_zalloc(sizeof(*p));
	p->kind = POST_CLOSE;
	if (!session_driver_post(cell, p))
		free(p);
	library_thread_remove(cell);
	session_files_await(&cell->files);
	known = session_end_is_known(cell->session);
	if (is_left(cell))
		cell_free(cell);
	cancellation_restore();
	return known;
}

void chubby_disconnect(struct chubby *cell)
{
	(void)operator_disconnect(cell);
}

void operator_report(struct chubby *cell, struct hold_report report)
{
	pthread_mutex_lock(&cell->users_mutex);
	cell->report = report;
	cell->has_report = true;
	pthread_mutex_unlock(&cell->users_mutex);
}

void disconnect_within(struct chubby *cell, int64_t wait_ns)
{
	cell->close_within_ns = wait_ns;
	chubby_disconnect(cell);
}

void chubby_abandon(struct chubby *cell)
{
	if (cell != NULL)
		atomic_store(&cell->abandoned, true);
	chubby_disconnect(cell);
}

/* ---- for those who look --------------------------------------------------------------------- */

uint64_t chubby_session_id(const struct chubby *cell)
{
	return atomic_load(&cell->session_number);
}

char *operator_within(struct chubby *cell)
{
	if (!atomic_load(&cell->has_name_prefix))
		return mem_strdup(cell->within);
	return mem_format("%.*s%" PRIu64 "%s%s", (int)sizeof(cell->name_prefix), cell->name_prefix,
			  chubby_session_id(cell), cell->within[0] != '\0' ? "," : "",
			  cell->within);
}

char *operator_master_address(struct chubby *cell)
{
	char *address;

	pthread_mutex_lock(&cell->users_mutex);
	address = cell->linked_server != NULL ? mem_strdup(cell->linked_server) : NULL;
	pthread_mutex_unlock(&cell->users_mutex);
	return address;
}

const char *operator_trouble(const struct chubby *cell)
{
	return atomic_load(&cell->expired) ? cell->end_message : shortage_message(cell->shortage);
}

void outage_explain(struct chubby *cell, char *text, size_t size_bytes)
{
	const char *cause = shortage_message(cell->shortage);

	pthread_mutex_lock(&cell->users_mutex);
	if (cause == NULL)
		cause = cell->refusal[0] != '\0' ? cell->refusal : cell->connect_trouble;
	snprintf(text, size_bytes, "%s", cause);
	pthread_mutex_unlock(&cell->users_mutex);
}

bool operator_awaits_server(const struct chubby *cell)
{
	return atomic_load(&cell->awaits_server);
}

int64_t chubby_session_lease_left_ms(const struct chubby *cell)
{
	int64_t until_ns = atomic_load(&cell->safe_until_ns), now_ns = clock_now_ns();

	return cell->pid == getpid() && until_ns > now_ns ? (until_ns - now_ns) / NS_PER_MS : 0;
}

int64_t chubby_session_lease_overdue_ms(const struct chubby *cell)
{
	int64_t end_ns = atomic_load(&cell->lease_end_ns), now_ns = clock_now_ns();

	return end_ns != 0 && now_ns >= end_ns ? (now_ns - end_ns) / NS_PER_MS + 1 : 0;
}

bool chubby_session_is_refused(struct chubby *cell, struct chubby_error *ret_error)
{
	struct chubby_error e = {.code = CHUBBY_UNAUTHENTICATED};

	/* After a fork, the mutex may belong to a thread that does not exist here. */
	if (cell->pid != getpid())
		return false;
	pthread_mutex_lock(&cell->users_mutex);
	snprintf(e.message, sizeof(e.message), "%.*s", (int)sizeof(e.message) - 1, cell->refusal);
	pthread_mutex_unlock(&cell->users_mutex);
	if (e.message[0] == '\0')
		return false;
	if (ret_error != NULL)
		*ret_error = e;
	return true;
}

bool chubby_session_is_expired(const struct chubby *cell)
{
	return atomic_load(&cell->expired);
}

bool chubby_session_is_safe(const struct chubby *cell)
{
	return cell->pid == getpid() && atomic_load(&cell->safe_until_ns) > clock_now_ns();
}
