/* A client: its connections, and the thread that advances holds for which no other thread does. */
#include "holds/holds.h"

#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <sys/eventfd.h>
#include <unistd.h>
#include <utlist.h>

#include "api/api.h"
#include "api/tool.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/os/complain.h"
#include "base/os/thread.h"
#include "holds/errand.h"
#include "support/config.h"

#define CONFIRM_MS 2000
/* After one timeout, a program that is shutting down does not wait as long again. */
#define CONFIRM_AGAIN_MS 250
#define BACKOFF_MAX_NS NS_PER_S
/* A younger connection has not tried its servers yet, so its lack of a master means nothing. */
#define FIRST_ATTEMPT_NS (200 * NS_PER_MS)
#define SLEEP_MAX_NS (3600 * NS_PER_S)

static void bell_ring(struct chubby_client *c)
{
	const int bell = atomic_load(&c->bell);

	if (bell >= 0)
		(void)eventfd_write(bell, 1);
}

/* ---- connections ---------------------------------------------------------------------------- */

static void on_session(void *connection, enum chubby_session_event event, enum chubby_code reason)
{
	struct hold_connection *k = connection;

	(void)reason;
	if (event != CHUBBY_SESSION_SAFE)
		atomic_fetch_add(&k->lapses, 1);
	else
		atomic_store(&k->client->has_connected, true);
	atomic_store(&k->client->wants_scan, true);
	bell_ring(k->client);
}

enum chubby_code hold_connection_get(struct chubby_client *c,
				     struct hold_connection **ret_connection,
				     struct chubby_error *ret_error)
{
	struct hold_connection *k = c->connections;

	if (k == NULL || chubby_session_is_expired(k->cell)) {
		enum chubby_code code;

		k = mem_zalloc(sizeof(*k));
		k->client = c;
		k->began_ns = clock_now_ns();
		code = chubby_config_connect_start(c->config, on_session, k, &k->cell, ret_error);
		if (code != CHUBBY_OK) {
			free(k);
			return code;
		}
		LL_PREPEND(c->connections, k);
	}
	k->users++;
	*ret_connection = k;
	return CHUBBY_OK;
}

static bool connection_is_spent(const struct hold_connection *k)
{
	return k->users == 0 && chubby_session_is_expired(k->cell);
}

static void outage_note(struct hold_connection *k)
{
	struct chubby_error *outage = &k->client->outage;

	if (chubby_session_is_safe(k->cell) || clock_now_ns() - k->began_ns >= FIRST_ATTEMPT_NS)
		outage_explain(k->cell, outage->message, sizeof(outage->message));
}

void hold_connection_put(struct hold_connection *k)
{
	k->users--;
	if (!connection_is_spent(k))
		return;
	outage_note(k); /* A call may time out just after the next connection has begun. */
	bell_ring(k->client);
}

int64_t hold_connection_timeout_ms(const struct hold_connection *k)
{
	return clock_now_ns() < k->silent_until_ns ? CONFIRM_AGAIN_MS : CONFIRM_MS;
}

static struct hold_connection *connections_take_spent(struct chubby_client *c)
{
	struct hold_connection *spent = NULL, **at = &c->connections;

	while (*at != NULL) {
		struct hold_connection *k = *at;

		if (connection_is_spent(k)) {
			*at = k->next;
			LL_PREPEND(spent, k);
		} else {
			at = &k->next;
		}
	}
	return spent;
}

/* This waits for callbacks, so the caller must not have the mutex. */
static void connections_free(struct hold_connection *k)
{
	while (k != NULL) {
		struct hold_connection *next = k->next;

		disconnect_within(k->cell, hold_connection_timeout_ms(k) * NS_PER_MS);
		free(k);
		k = next;
	}
}

/* ---- retries -------------------------------------------------------------------------------- */

bool hold_client_retries(const struct chubby_client *c, enum chubby_code code, int64_t until_ns)
{
	/* A proxy without a backend looks like a server that requires TLS, and an expired
	 * certificate may be renewed. */
	if (code == CHUBBY_UNAUTHENTICATED)
		return until_ns == TIME_NEVER && atomic_load(&c->has_connected);
	return code == CHUBBY_UNAVAILABLE || code == CHUBBY_SESSION_EXPIRED ||
	       code == CHUBBY_OUTCOME_UNKNOWN || code == CHUBBY_HANDLE_STALE ||
	       code == CHUBBY_LOCK_LOST;
}

/* With a wrong address, the program would otherwise hang without any explanation. */
void hold_client_warn(struct chubby_client *c, const struct chubby_error *e, int64_t until_ns)
{
	if ((e->code == CHUBBY_UNAVAILABLE || e->code == CHUBBY_UNAUTHENTICATED) &&
	    until_ns == TIME_NEVER && !c->has_warned) {
		complain("libchubby", "%s (still trying)", e->message);
		c->has_warned = true;
	}
}

const char *hold_client_cause(struct chubby_client *c, const char *otherwise)
{
	if (c->connections != NULL)
		outage_note(c->connections);
	return c->outage.message[0] != '\0' ? c->outage.message : otherwise;
}

int64_t hold_backoff_next(int64_t backoff_ns)
{
	return time_earlier(2 * backoff_ns + HOLD_BACKOFF_MIN_NS, BACKOFF_MAX_NS);
}

/* ---- the thread ----------------------------------------------------------------------------- */

void hold_notify(struct chubby_hold *h)
{
	struct chubby_client *c = h->client;

	if (pthread_mutex_trylock(&c->mutex) == 0) {
		hold_advance(h);
		pthread_mutex_unlock(&c->mutex);
		return;
	}
	pthread_mutex_lock(&c->news_mutex);
	if (h->news_prev == NULL)
		DL_APPEND2(c->news, h, news_prev, news_next);
	pthread_mutex_unlock(&c->news_mutex);
	bell_ring(c);
}

/* Takes the hold off the list of news, or the first one if `h` is NULL, and returns it. */
static struct chubby_hold *news_take(struct chubby_client *c, struct chubby_hold *h)
{
	pthread_mutex_lock(&c->news_mutex);
	h = h != NULL ? h : c->news;
	if (h != NULL && h->news_prev != NULL) {
		DL_DELETE2(c->news, h, news_prev, news_next);
		h->news_prev = NULL;
	}
	pthread_mutex_unlock(&c->news_mutex);
	return h;
}

void hold_timer_set(struct chubby_hold *h, int64_t due_ns)
{
	h->due_ns = due_ns;
	if (due_ns < h->client->due_ns) {
		h->client->due_ns = due_ns;
		bell_ring(h->client);
	}
}

static void holds_serve(struct chubby_client *c)
{
	const bool scans = atomic_exchange(&c->wants_scan, false);
	const int64_t now_ns = clock_now_ns();
	int64_t due_ns = TIME_NEVER;
	struct chubby_hold *h;

	while ((h = news_take(c, NULL)) != NULL)
		hold_advance(h);
	if (scans)
		errands_cancel(c->errands, atomic_load(&c->is_cancelled));
	if (!scans && now_ns < c->due_ns)
		return;
	for (h = c->holds; h != NULL; h = h->next) {
		if (scans || h->due_ns <= now_ns)
			hold_advance(h);
		due_ns = time_earlier(due_ns, h->due_ns);
	}
	c->due_ns = due_ns;
}

static void bell_await(struct chubby_client *c, int64_t until_ns)
{
	struct pollfd bell = {.fd = atomic_load(&c->bell), .events = POLLIN};
	const int64_t now_ns = clock_now_ns();
	const int64_t step_ns = clock_step_ns(time_earlier(until_ns, now_ns + SLEEP_MAX_NS),
					      now_ns);
	eventfd_t rings;

	if (poll(&bell, 1, (int)((step_ns + NS_PER_MS - 1) / NS_PER_MS)) > 0)
		(void)eventfd_read(bell.fd, &rings);
}

static bool is_unused(const struct chubby_client *c)
{
	return c->is_freed && c->holds == NULL && c->errands == NULL;
}

static void *client_run(void *client)
{
	struct chubby_client *c = client;

	pthread_mutex_lock(&c->mutex);
	while (!is_unused(c)) {
		struct hold_connection *spent;
		int64_t due_ns;

		holds_serve(c);
		spent = connections_take_spent(c);
		due_ns = c->due_ns;
		pthread_mutex_unlock(&c->mutex);
		connections_free(spent);
		bell_await(c, due_ns);
		pthread_mutex_lock(&c->mutex);
	}
	pthread_mutex_unlock(&c->mutex);
	return NULL;
}

enum chubby_code hold_client_start(struct chubby_client *c, struct chubby_error *ret_error)
{
	if (atomic_load(&c->bell) < 0) {
		const int bell = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);

		if (bell < 0 || !thread_begin(client_run, c, &c->thread)) {
			if (bell >= 0)
				close(bell);
			return error_report(
				ret_error, CHUBBY_RESOURCE_EXHAUSTED,
				"cannot create a thread or a file descriptor: raise the "
				"limits of this process (ulimit -u, ulimit -n)");
		}
		atomic_store(&c->bell, bell);
	}
	return CHUBBY_OK;
}

enum chubby_code hold_client_add(struct chubby_hold *h, struct chubby_error *ret_error)
{
	const enum chubby_code code = hold_client_start(h->client, ret_error);

	if (code == CHUBBY_OK)
		DL_APPEND(h->client->holds, h);
	return code;
}

void hold_client_remove(struct chubby_hold *h)
{
	(void)news_take(h->client, h);
	DL_DELETE(h->client->holds, h);
}

/* ---- the application's side ----------------------------------------------------------------- */

struct chubby_client *chubby_client_new(const struct chubby_config *config)
{
	struct chubby_client *c = mem_zalloc(sizeof(*c));

	c->config = config_copy(config);
	c->config->call_ms = 0; /* Each acquire and release has its own limit. */
	c->bell = -1;
	c->due_ns = TIME_NEVER;
	pthread_mutex_init(&c->mutex, NULL);
	pthread_mutex_init(&c->news_mutex, NULL);
	return c;
}

bool hold_client_is_inherited(const struct chubby_client *c)
{
	const pid_t pid = atomic_load(&c->pid);

	return pid != 0 && pid != getpid();
}

enum chubby_code hold_client_check(const struct chubby_client *c, struct chubby_error *ret_error)
{
	if (c == NULL)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "the client, hold or follower is NULL");
	if (hold_client_is_inherited(c))
		return error_report(ret_error, CHUBBY_INTERNAL,
				    "this client and its holds belong to the parent process: call "
				    "chubby_client_new() after fork()");
	return CHUBBY_OK;
}

void hold_client_cancel(struct chubby_client *c, atomic_bool *flag)
{
	const int saved_errno = errno;

	if (hold_client_is_inherited(c))
		return;
	atomic_fetch_add(&c->cancellers, 1);
	atomic_store(flag, true);
	atomic_store(&c->wants_scan, true);
	bell_ring(c);
	atomic_fetch_sub(&c->cancellers, 1);
	errno = saved_errno;
}

void chubby_client_cancel(struct chubby_client *c)
{
	if (c != NULL)
		hold_client_cancel(c, &c->is_cancelled);
}

static void client_destroy(struct chubby_client *c)
{
	const int bell = atomic_load(&c->bell);

	bell_ring(c);
	if (bell >= 0)
		pthread_join(c->thread, NULL);
	connections_free(c->connections);
	while (atomic_load(&c->cancellers) > 0)
		sched_yield();
	if (bell >= 0)
		close(bell);
	chubby_config_free(c->config);
	pthread_mutex_destroy(&c->mutex);
	pthread_mutex_destroy(&c->news_mutex);
	free(c);
}

int hold_client_enter(struct chubby_client *c)
{
	int cancel_state;

	pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
	pthread_mutex_lock(&c->mutex);
	return cancel_state;
}

int hold_client_adopt(struct chubby_client *c)
{
	/* A program may daemonize between creating its client and using it. */
	if (atomic_load(&c->pid) == 0)
		atomic_store(&c->pid, getpid());
	return hold_client_enter(c);
}

void hold_client_leave(struct chubby_client *c, int cancel_state)
{
	const bool is_last = is_unused(c);

	pthread_mutex_unlock(&c->mutex);
	if (is_last)
		client_destroy(c);
	pthread_setcancelstate(cancel_state, NULL);
}

void chubby_client_free(struct chubby_client *c)
{
	int cancel_state;

	if (c == NULL || hold_client_is_inherited(c))
		return;
	cancel_state = hold_client_enter(c);
	c->is_freed = true;
	hold_client_leave(c, cancel_state);
}
