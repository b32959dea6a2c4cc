/*
 * A follower keeps the latest value of a file, or the address of a leader, for the application. Its
 * thread waits with the steps that chubby_data_watch_new() and chubby_election_next_leader() use.
 */
#include "holds/errand.h"

#include <errno.h>

#include "api/api.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/os/thread.h"

/* After an error such as a missing permission, the follower tries again at this interval. */
#define RETRY_NS NS_PER_S

/* A version of the file or the leader, or the error that hides it. */
struct reading {
	struct chubby_contents value; /* owned */
	uint64_t version;
	struct chubby_error error;
};

struct chubby_follower {
	struct chubby_client *client;
	enum chubby_follow kind;
	struct errand errand;
	pthread_t thread;

	/* These belong to the thread. */
	struct reading found;
	uint64_t known, after; /* as in wait_file() */

	struct reading latest;
	bool has_news; /* The application has not taken `latest` yet. */
	struct hold_signal signal;
};

static bool is_cancelled(const struct chubby_follower *f)
{
	return atomic_load(&f->errand.is_cancelled) || atomic_load(&f->client->is_cancelled);
}

static void waiters_wake(struct chubby_follower *f)
{
	hold_signal_set(&f->signal, f->has_news || is_cancelled(f));
}

/* ---- the thread ----------------------------------------------------------------------------- */

static enum chubby_code follow_step(void *follower, struct attempt *a)
{
	struct chubby_follower *f = follower;
	struct chubby_stat s = {0};
	enum chubby_code code;

	if (f->kind == CHUBBY_FOLLOW_LEADER) {
		code = wait_leader(a, f->known, &f->found.value, &f->found.version);
	} else {
		code = wait_file(a, f->known, &f->after, &f->found.value, &s);
		f->found.version = s.contents_generation;
	}
	/* A new session may belong to a restored cell, so it begins with a read. */
	f->known = code == CHUBBY_OK ? f->found.version : VERSION_UNKNOWN;
	f->after = code == CHUBBY_OK ? f->after : 0;
	return code;
}

/* Keeps what the thread has found, unless the application knows that already. */
static void found_keep(struct chubby_follower *f)
{
	if (f->found.error.code != f->latest.error.code || f->found.version != f->latest.version) {
		const struct reading older = f->latest;

		f->latest = f->found;
		f->found = older;
		f->has_news = true;
	}
	chubby_contents_free(&f->found.value);
	f->found = (struct reading){0};
	waiters_wake(f);
}

static void *follower_run(void *follower)
{
	struct chubby_follower *f = follower;
	struct chubby_client *c = f->client;
	struct chubby_error error;
	enum chubby_code code;

	pthread_mutex_lock(&c->mutex);
	while ((code = errand_run(&f->errand, c, TIME_NEVER, follow_step, f, &error)) !=
	       CHUBBY_CANCELLED) {
		if (code != CHUBBY_OK)
			f->found = (struct reading){.error = error};
		else if (f->kind == CHUBBY_FOLLOW_FILE && f->found.version == 0)
			error_report(&f->found.error, CHUBBY_NOT_FOUND,
				     "follow %.100s: the file does not exist",
				     f->errand.recipe.path);
		found_keep(f);
		if (code != CHUBBY_OK)
			(void)errand_pause(&f->errand, c, RETRY_NS);
	}
	waiters_wake(f);
	pthread_mutex_unlock(&c->mutex);
	return NULL;
}

/* ---- the application's side ----------------------------------------------------------------- */

static void follower_destroy(struct chubby_follower *f)
{
	errand_end(&f->errand);
	hold_signal_release(&f->signal);
	chubby_contents_free(&f->latest.value);
	free(f);
}

enum chubby_code chubby_follower_new(struct chubby_client *c, enum chubby_follow kind,
				     const char *path, struct chubby_follower **ret_follower,
				     struct chubby_error *ret_error)
{
	enum chubby_code code = hold_client_check(c, ret_error);
	struct chubby_follower *f;
	int cancel_state;

	if (ret_follower == NULL)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT, "ret_follower is NULL");
	*ret_follower = NULL;
	if (kind != CHUBBY_FOLLOW_FILE && kind != CHUBBY_FOLLOW_LEADER)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "the kind must be CHUBBY_FOLLOW_FILE or CHUBBY_FOLLOW_LEADER");
	if (code == CHUBBY_OK)
		code = path_argument_check("follow", path, ret_error);
	if (code != CHUBBY_OK)
		return code;
	f = mem_alloc(sizeof(*f));
	*f = (struct chubby_follower){.client = c,
				      .kind = kind,
				      .known = VERSION_UNKNOWN,
				      .latest.version = VERSION_UNKNOWN};
	hold_signal_init(&f->signal);
	cancel_state = hold_client_adopt(c);
	errand_begin(&f->errand, &c->errands, "follow", path);
	code = hold_client_start(c, ret_error);
	if (code == CHUBBY_OK && !thread_begin(follower_run, f, &f->thread))
		code = error_report(ret_error, CHUBBY_RESOURCE_EXHAUSTED,
				    "cannot create a thread: raise the limit of this process "
				    "(ulimit -u)");
	if (code == CHUBBY_OK)
		*ret_follower = f;
	else
		follower_destroy(f);
	hold_client_leave(c, cancel_state);
	return code;
}

static enum chubby_code news_take(struct chubby_follower *f, struct chubby_contents *ret_value,
				  uint64_t *ret_version, struct chubby_error *ret_error)
{
	const struct hold_connection *k = f->client->connections;
	const char *path = f->errand.recipe.path;

	if (is_cancelled(f))
		return error_report(ret_error, CHUBBY_CANCELLED,
				    "follow %.100s: the wait was cancelled", path);
	if (!f->has_news)
		return error_report(ret_error, CHUBBY_DEADLINE_EXCEEDED, "follow %.100s: %s", path,
				    k != NULL && chubby_session_is_safe(k->cell)
					    ? "no change in that time"
					    : hold_client_cause(f->client, "waiting for a master"));
	f->has_news = false;
	if (f->latest.error.code != CHUBBY_OK)
		return error_report(ret_error, f->latest.error.code, "%s", f->latest.error.message);
	*ret_value = f->latest.value;
	f->latest.value = (struct chubby_contents){0};
	if (ret_version != NULL)
		*ret_version = f->latest.version;
	return CHUBBY_OK;
}

enum chubby_code chubby_follower_next(struct chubby_follower *f, int64_t wait_ms,
				      struct chubby_contents *ret_value, uint64_t *ret_version,
				      struct chubby_error *ret_error)
{
	const struct timespec until = client_wait_until(wait_ms);
	enum chubby_code code = hold_client_check(f != NULL ? f->client : NULL, ret_error);
	int cancel_state;

	if (ret_value == NULL)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT, "ret_value is NULL");
	*ret_value = (struct chubby_contents){0};
	if (f == NULL || code != CHUBBY_OK)
		return code;
	cancel_state = hold_client_enter(f->client);
	while (!f->has_news && !is_cancelled(f) &&
	       hold_signal_await(&f->signal, f->client, wait_ms, &until))
		continue;
	code = news_take(f, ret_value, ret_version, ret_error);
	waiters_wake(f);
	hold_client_leave(f->client, cancel_state);
	return code;
}

int chubby_follower_fd(struct chubby_follower *f)
{
	int cancel_state, fd, failure;

	if (f == NULL || hold_client_is_inherited(f->client)) {
		errno = EINVAL;
		return -1;
	}
	cancel_state = hold_client_enter(f->client);
	fd = hold_signal_fd(&f->signal);
	failure = errno;
	waiters_wake(f);
	hold_client_leave(f->client, cancel_state);
	errno = failure;
	return fd;
}

void chubby_follower_cancel(struct chubby_follower *f)
{
	if (f != NULL)
		hold_client_cancel(f->client, &f->errand.is_cancelled);
}

void chubby_follower_free(struct chubby_follower *f)
{
	struct chubby_client *c;
	int cancel_state;

	if (f == NULL || hold_client_is_inherited(f->client))
		return;
	c = f->client;
	cancel_state = hold_client_enter(c);
	atomic_store(&f->errand.is_cancelled, true);
	recipe_cancel(&f->errand.recipe);
	pthread_mutex_unlock(&c->mutex);
	pthread_join(f->thread, NULL);
	pthread_mutex_lock(&c->mutex);
	follower_destroy(f);
	hold_client_leave(c, cancel_state);
}
