/* The driver of libchubby: see ../driver.md. Each attempt has a thread. */
#include <chubby.h>

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "c_claims.h"
#include "c_recipes.h"
#include "c_service.h"

struct connection {
	struct connection *older;
	struct chubby *cell;
};

struct attempt {
	struct attempt *older;
	char name[64], path[1100], form[16];
	char argument[4096]; /* the timeout of a try, or the text of a write */
	struct claim_command claim;
	pthread_t thread;
	pthread_cond_t changed;
	struct connection *connection;
	struct chubby_handle *handle;
	struct chubby_lock *lock; /* owns the handle of an ephemeral lock */
	struct chubby_call *call; /* for which the thread waits */
	bool is_cancelled, is_held, is_unlocked, is_detached;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* guards all of this */
static struct connection *connections;
static struct attempt *attempts;
static bool is_ending;

static void *zeroed(size_t size_bytes)
{
	void *memory = calloc(1, size_bytes);

	if (memory == NULL)
		abort();
	return memory;
}

static void lose(struct attempt *a)
{
	if (a->is_held)
		printf("%s lost\n", a->name);
	a->is_held = false;
}

static void on_session(void *context, enum chubby_session_event event, enum chubby_code reason)
{
	(void)reason;
	pthread_mutex_lock(&mutex);
	for (struct attempt *a = attempts; a != NULL; a = a->older) {
		if (a->connection == context && event != CHUBBY_SESSION_SAFE)
			lose(a);
	}
	pthread_mutex_unlock(&mutex);
}

static void on_lost(void *context, struct chubby_handle *handle, const struct chubby_event *event)
{
	struct attempt *a = context;

	pthread_mutex_lock(&mutex);
	if (event->kind == CHUBBY_EVENT_LOCK_LOST && a->handle == handle)
		lose(a);
	pthread_mutex_unlock(&mutex);
}

/* Connects again after an expiry. The old connection stays, since attempts have its handles. */
static struct connection *connection_now(void)
{
	struct chubby_options options = chubby_options_default();
	const char *lease_ms = getenv("LEASE_MS"), *call_ms = getenv("CALL_MS");
	struct connection *c;

	if (connections != NULL && !chubby_session_is_expired(connections->cell))
		return connections;
	c = zeroed(sizeof(*c));
	options.lease_ms = lease_ms != NULL ? strtoll(lease_ms, NULL, 10) : 0;
	options.call_ms = call_ms != NULL ? strtoll(call_ms, NULL, 10) : 0;
	options.connect_ms = 45000;
	options.on_session = on_session;
	options.context = c;
	if (chubby_connect_start(&options, &c->cell, NULL) != CHUBBY_OK)
		abort();
	c->older = connections;
	connections = c;
	return c;
}

static struct chubby_call *awaited(struct attempt *a, struct chubby_call *call)
{
	a->call = call;
	if (a->is_cancelled)
		chubby_call_cancel(call);
	pthread_mutex_unlock(&mutex);
	(void)chubby_call_wait(call, -1);
	pthread_mutex_lock(&mutex);
	a->call = NULL;
	return call;
}

static enum chubby_code take_ephemeral(struct attempt *a,
				       const struct chubby_acquire_options *options,
				       struct chubby_error *ret_error)
{
	struct chubby_call *call;
	enum chubby_code code = chubby_lock_ephemeral_start(a->connection->cell, a->path, NULL, 0,
							    options, NULL, NULL, &call, ret_error);

	if (code == CHUBBY_OK)
		code = chubby_lock_ephemeral_finish(awaited(a, call), &a->lock, ret_error);
	if (code != CHUBBY_OK)
		return code;
	a->handle = chubby_lock_handle(a->lock);
	code = chubby_watch_start(a->handle, CHUBBY_WATCH_LOST, on_lost, a, NULL, NULL, &call,
				  ret_error);
	return code == CHUBBY_OK ? chubby_watch_finish(awaited(a, call), ret_error) : code;
}

static enum chubby_code take(struct attempt *a, struct chubby_error *ret_error)
{
	struct chubby_acquire_options options = chubby_acquire_options_default();
	struct chubby_call *call;
	enum chubby_code code;

	options.lock_delay_ms = 0;
	a->connection = connection_now();
	if (strcmp(a->form, "ephemeral") == 0)
		return take_ephemeral(a, &options, ret_error);
	code = chubby_open_start(a->connection->cell, a->path, CHUBBY_WRITE | CHUBBY_CREATE, NULL,
				 0, NULL, NULL, &call, ret_error);
	if (code == CHUBBY_OK)
		code = chubby_open_finish(awaited(a, call), &a->handle, NULL, ret_error);
	if (code == CHUBBY_OK)
		code = chubby_watch_start(a->handle, CHUBBY_WATCH_LOST, on_lost, a, NULL, NULL,
					  &call, ret_error);
	if (code == CHUBBY_OK)
		code = chubby_watch_finish(awaited(a, call), ret_error);
	if (code == CHUBBY_OK)
		code = chubby_acquire_start(a->handle, &options, NULL, NULL, &call, ret_error);
	if (code == CHUBBY_OK)
		code = chubby_acquire_finish(awaited(a, call), ret_error);
	return code;
}

/* Closing waits for a callback of the handle, which may wait for the mutex. */
static void close_handle(struct attempt *a, void (*close)(struct chubby_handle *))
{
	struct chubby_handle *handle = a->handle;

	a->handle = NULL;
	pthread_mutex_unlock(&mutex);
	if (a->lock != NULL)
		chubby_unlock(a->lock);
	else
		close(handle);
	a->lock = NULL;
	pthread_mutex_lock(&mutex);
}

static void hold(struct attempt *a)
{
	printf("%s granted %" PRIu64 "\n", a->name, chubby_token(a->handle));
	a->is_held = true;
	if (!chubby_is_held(a->handle))
		lose(a);
	while (!a->is_unlocked && !is_ending)
		pthread_cond_wait(&a->changed, &mutex);
	a->is_held = false;
	if (a->is_unlocked) {
		close_handle(a, chubby_close);
		printf("%s released\n", a->name);
	}
}

static void *attempt_run(void *context)
{
	struct attempt *a = context;
	struct chubby_error error;
	enum chubby_code code;

	pthread_mutex_lock(&mutex);
	while ((code = take(a, &error)) != CHUBBY_OK) {
		struct chubby *cell = a->connection->cell;

		close_handle(a, chubby_close_start);
		if (a->is_cancelled || !chubby_session_is_expired(cell) ||
		    chubby_session_id(cell) == 0)
			break;
	}
	if (code == CHUBBY_OK)
		hold(a);
	else
		printf("%s failed %s\n", a->name, error.message);
	pthread_mutex_unlock(&mutex);
	return NULL;
}

static void *try_run(void *context)
{
	struct attempt *a = context;
	struct chubby_acquire_options options = {.wait_ms = strtoll(a->argument, NULL, 10)};
	struct chubby_error error;
	struct chubby_lock *lock;
	struct chubby *cell;
	enum chubby_code code;

	if (options.wait_ms == 0)
		options.wait_ms = -1;
	pthread_mutex_lock(&mutex);
	cell = connection_now()->cell;
	pthread_mutex_unlock(&mutex);
	if (strcmp(a->form, "ephemeral") == 0)
		code = chubby_lock_ephemeral(cell, a->path, NULL, 0, &options, &lock, &error);
	else
		code = chubby_lock(cell, a->path, &options, &lock, &error);
	if (code == CHUBBY_OK)
		printf("%s granted %" PRIu64 "\n", a->name, chubby_lock_token(lock));
	else if (code == CHUBBY_BUSY || code == CHUBBY_DEADLINE_EXCEEDED)
		printf("%s busy\n", a->name);
	else
		printf("%s failed %s\n", a->name, error.message);
	return NULL;
}

/* This uses a transaction, because the Python driver already covers chubby_set_start(). */
static void *write_run(void *context)
{
	struct attempt *a = context;
	const struct chubby_op op = {.kind = CHUBBY_OP_WRITE,
				     .path = a->path,
				     .data = a->argument,
				     .size_bytes = strlen(a->argument)};
	struct chubby_error error;
	struct chubby_call *call;
	enum chubby_code code;

	pthread_mutex_lock(&mutex);
	code = chubby_multi_start(connection_now()->cell, &op, 1, NULL, NULL, &call, &error);
	if (code == CHUBBY_OK)
		code = chubby_multi_finish(awaited(a, call), NULL, NULL, &error);
	if (code == CHUBBY_OK)
		printf("%s written\n", a->name);
	else
		printf("%s failed %s\n", a->name, error.message);
	pthread_mutex_unlock(&mutex);
	return NULL;
}

static void *claim_run(void *context)
{
	struct attempt *a = context;
	struct chubby_error error;
	struct chubby_call *call;
	struct chubby *cell;
	enum chubby_code code;

	pthread_mutex_lock(&mutex);
	do {
		cell = connection_now()->cell;
		code = claim_command_start(&a->claim, cell, &call, &error);
		if (code == CHUBBY_OK)
			code = claim_command_finish(&a->claim, a->name, awaited(a, call), &error);
	} while (code != CHUBBY_OK && !a->is_cancelled && chubby_session_is_expired(cell) &&
		 chubby_session_id(cell) != 0);
	if (code != CHUBBY_OK)
		printf("%s failed %s\n", a->name, error.message);
	/* A long run makes thousands of these calls, whose stacks must not accumulate. */
	a->is_detached = !is_ending && pthread_detach(pthread_self()) == 0;
	pthread_mutex_unlock(&mutex);
	return NULL;
}

static void cancel(struct attempt *a)
{
	a->is_cancelled = true;
	if (a->call != NULL)
		chubby_call_cancel(a->call);
	pthread_cond_signal(&a->changed);
}

static void obey(const char *line)
{
	struct attempt *a = zeroed(sizeof(*a));
	char command[16], name[sizeof(a->name)];
	void *(*run)(void *) = NULL;

	if (sscanf(line, "lock %63s %1099s %15s", a->name, a->path, a->form) >= 2)
		run = attempt_run;
	if (sscanf(line, "try %63s %1099s %15s %15s", a->name, a->path, a->argument, a->form) >= 3)
		run = try_run;
	if (sscanf(line, "write %63s %1099s %4095s", a->name, a->path, a->argument) == 3)
		run = write_run;
	if (claim_command_parse(&a->claim, line) && sscanf(line, "%*s %63s", a->name) == 1)
		run = claim_run;
	if (run != NULL) {
		a->older = attempts;
		attempts = a;
		if (pthread_cond_init(&a->changed, NULL) != 0 ||
		    pthread_create(&a->thread, NULL, run, a) != 0)
			abort();
		return;
	}
	free(a);
	if (sscanf(line, "%15s %63s", command, name) != 2)
		abort();
	if (strcmp(command, "left") == 0) {
		claim_left_print(name);
		return;
	}
	for (a = attempts; a != NULL && strcmp(a->name, name) != 0;)
		a = a->older;
	if (a == NULL)
		abort();
	if (strcmp(command, "held") == 0) {
		printf("%s held %s\n", name, chubby_is_held(a->handle) ? "true" : "false");
		return;
	}
	a->is_unlocked = strcmp(command, "unlock") == 0;
	cancel(a);
}

int main(int argc, char **argv)
{
	char line[5400];

	setvbuf(stdout, NULL, _IOLBF, 0);
	puts("- ready");
	if (argc == 4)
		return service_run(argv[1], argv[2], argv[3]);
	while (fgets(line, sizeof(line), stdin) != NULL) {
		if (recipes_obey(line))
			continue;
		pthread_mutex_lock(&mutex);
		obey(line);
		pthread_mutex_unlock(&mutex);
	}
	recipes_end();
	pthread_mutex_lock(&mutex);
	is_ending = true;
	for (struct attempt *a = attempts; a != NULL; a = a->older)
		cancel(a);
	pthread_mutex_unlock(&mutex);
	for (struct attempt *a = attempts; a != NULL; a = a->older) {
		if (!a->is_detached)
			pthread_join(a->thread, NULL);
	}
	for (struct connection *c = connections; c != NULL; c = c->older)
		chubby_disconnect(c->cell);
	return 0;
}
