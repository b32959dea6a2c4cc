/* contract CASE: checks chubby_hold.h. hold_contract_test.py describes the cases. */
#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "holds/holds.h"
#include "want.h"

#define PATH "/ls/local/a/b/lock"
#define HANG_MS 30000
#define FOREVER CHUBBY_WAIT_FOREVER
#define WITH(...) (&(const struct chubby_hold_options){__VA_ARGS__})
#define WANT_STATE(hold, wait_ms, state, why)                                                      \
	WANT(chubby_hold_wait(hold, wait_ms, &error) == (state) && error.code == (why))

static struct chubby_client *client, *rival;

static struct chubby_hold *take(struct chubby_client *c, const char *path,
				const struct chubby_hold_options *o)
{
	struct chubby_hold *h;

	WANT_OK(chubby_hold_acquire(c, path, FOREVER, o, &h, &error));
	return h;
}

static enum chubby_code attempt(struct chubby_client *c, int64_t wait_ms,
				const struct chubby_hold_options *o)
{
	struct chubby_hold unset, *h = &unset;
	const enum chubby_code code = chubby_hold_acquire(c, PATH, wait_ms, o, &h, &error);

	WANT((code == CHUBBY_OK) == (h != NULL));
	chubby_hold_free(h);
	return code;
}

static bool is_readable(int fd, int wait_ms)
{
	WANT(fd >= 0);
	return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, wait_ms) == 1;
}

static void client_configure(const char *lease, const char *grace)
{
	struct chubby_config *config = chubby_config_new();

	WANT_OK(chubby_config_set(config, "lease", lease, &error));
	WANT_OK(chubby_config_set(config, "grace", grace, &error));
	chubby_client_free(client);
	client = chubby_client_new(config);
	chubby_config_free(config);
}

static void unheard_loss(void)
{
	struct chubby_hold *h = take(client, PATH, WITH(.lock_delay_ms = CHUBBY_NO_LOCK_DELAY));

	ask("stall");
	ask("exits 0 revoke --yes " PATH);
	WANT(chubby_hold_release(h, &error) != CHUBBY_OK);
	chubby_hold_free(h);
}

static void own_lock(void)
{
	struct chubby_hold *h = take(client, PATH, NULL);

	WANT_CODE(attempt(client, FOREVER, NULL), CHUBBY_ALREADY_HELD);
	WANT_CODE(attempt(client, 100, NULL), CHUBBY_DEADLINE_EXCEEDED);
	WANT(chubby_hold_is_held(h));
	chubby_hold_free(h);
}

static void arguments(void)
{
	struct chubby_hold *h;

	chubby_client_cancel(NULL);
	chubby_client_free(NULL);
	chubby_hold_cancel(NULL);
	WANT(chubby_hold_fd(NULL) == -1 && errno == EINVAL);
	WANT_CODE(attempt(NULL, 0, NULL), CHUBBY_INVALID_ARGUMENT);
	WANT_CODE(attempt(client, 0, WITH(.reserved[7] = 1)), CHUBBY_INVALID_ARGUMENT);
	WANT_CODE(attempt(client, 0, WITH(.lock_delay_ms = 60001)), CHUBBY_INVALID_ARGUMENT);
	WANT_CODE(attempt(client, 0, WITH(.address = "a", .shared = true)),
		  CHUBBY_INVALID_ARGUMENT);
	ask("sessions 0");
	WANT_CODE(chubby_hold_acquire(client, "job", FOREVER, NULL, &h, NULL), CHUBBY_INVALID_PATH);
	WANT_OK(attempt(client, INT64_MAX, NULL));
}

static void options(void)
{
	struct chubby_hold *h = take(client, PATH, WITH(.shared = true, .ephemeral = true));

	WANT_OK(attempt(rival, 0, WITH(.shared = true, .ephemeral = true)));
	WANT_CODE(attempt(rival, 0, NULL), CHUBBY_BUSY);
	WANT_CODE(attempt(rival, INT64_MIN, NULL), CHUBBY_BUSY);
	WANT_CODE(attempt(rival, 50, NULL), CHUBBY_DEADLINE_EXCEEDED);
	chubby_hold_free(h);
	ask("exits 2 stat " PATH);
	h = take(client, PATH, WITH(.owner = "billing"));
	WANT_CODE(attempt(client, 0, NULL), CHUBBY_BUSY);
	WANT(strcmp(chubby_hold_fence_name(h), PATH) == 0);
	ask("shows billing who " PATH);
	ask("exits 0 check %s", chubby_hold_sequencer(h));
	WANT_OK(chubby_hold_release(h, &error));
	WANT_OK(chubby_hold_release(h, NULL));
	WANT_STATE(h, FOREVER, CHUBBY_HOLD_ENDED, CHUBBY_NOT_HELD);
	ask("exits 3 check %s", chubby_hold_sequencer(h));
	ask("exits 0 stat " PATH);
	chubby_hold_free(h);
	for (int delay_s = 0; delay_s <= 60; delay_s += 60) {
		const char *path = delay_s == 0 ? PATH : PATH "2";

		h = take(client, path, WITH(.lock_delay_ms = delay_s * 1000L));
		ask("exits 0 revoke --yes %s", path);
		ask("shows %d.0 locks %s", delay_s == 0 ? 15 : delay_s, path);
		chubby_hold_free(h);
	}
}

static void background(void)
{
	struct chubby_hold *first = take(rival, PATH, NULL), *h;
	int64_t began_ns;
	int fd;

	WANT_OK(chubby_hold_acquire(client, PATH, 0, WITH(.background = true), &h, &error));
	WANT_STATE(h, FOREVER, CHUBBY_HOLD_ENDED, CHUBBY_BUSY);
	WANT_CODE(chubby_hold_release(h, &error), CHUBBY_NOT_HELD);
	chubby_hold_free(h);
	h = take(client, PATH, WITH(.background = true));
	fd = chubby_hold_fd(h);
	WANT_STATE(h, 20, CHUBBY_HOLD_WAITING, CHUBBY_BUSY);
	WANT(!is_readable(fd, 0) && !chubby_hold_is_held(h) && chubby_hold_token(h) == 0);
	WANT(chubby_hold_fence_name(h)[0] == '\0' && chubby_hold_sequencer(h)[0] == '\0');
	WANT_OK(chubby_hold_release(first, &error));
	WANT(is_readable(fd, HANG_MS) && chubby_hold_token(h) > chubby_hold_token(first));
	WANT(chubby_hold_wait(h, FOREVER, NULL) == CHUBBY_HOLD_HELD);
	began_ns = clock_now_ns();
	WANT(!is_readable(fd, 0) && chubby_hold_wait(h, 50, NULL) == CHUBBY_HOLD_HELD);
	WANT(clock_now_ns() - began_ns >= 50 * NS_PER_MS && chubby_hold_fd(h) == fd);
	chubby_client_free(client);
	client = NULL;
	ask("sessions 2");
	WANT(chubby_hold_is_held(h));
	chubby_hold_free(h);
	ask("sessions 1");
	WANT_OK(attempt(rival, 0, NULL));
	chubby_hold_free(first);
}

static void on_signal(int number)
{
	(void)number;
	chubby_client_cancel(client);
}

static void *await_cancellation(void *unused)
{
	WANT_CODE(attempt(client, FOREVER, WITH(.owner = "blocked")), CHUBBY_CANCELLED);
	return unused;
}

static void cancellation(void)
{
	struct chubby_hold *h = take(client, PATH, NULL);
	struct chubby_hold *waiting = take(client, PATH, WITH(.background = true));
	const int fd = chubby_hold_fd(h), waiting_fd = chubby_hold_fd(waiting);
	pthread_t thread;

	chubby_hold_cancel(waiting);
	WANT(is_readable(waiting_fd, HANG_MS) && !is_readable(fd, 0));
	WANT_STATE(waiting, FOREVER, CHUBBY_HOLD_CANCELLED, CHUBBY_CANCELLED);
	WANT(sigaction(SIGUSR1, &(struct sigaction){.sa_handler = on_signal}, NULL) == 0);
	WANT(pthread_create(&thread, NULL, await_cancellation, NULL) == 0);
	ask("shows blocked who --json " PATH);
	pthread_kill(thread, SIGUSR1);
	pthread_join(thread, NULL);
	WANT(is_readable(fd, HANG_MS) && chubby_hold_is_held(h));
	WANT_STATE(h, FOREVER, CHUBBY_HOLD_CANCELLED, CHUBBY_CANCELLED);
	WANT_CODE(attempt(client, FOREVER, NULL), CHUBBY_CANCELLED);
	WANT_CODE(attempt(rival, 0, NULL), CHUBBY_BUSY);
	WANT_OK(chubby_hold_release(h, &error));
	ask("idle");
	chubby_hold_free(h);
	chubby_hold_free(waiting);
}

/* ---- losses --------------------------------------------------------------------------------- */

/* Each of these holds is observed in one way only, so that one way cannot help another. */
enum { POLLED, AWAITED, TESTED, UNOBSERVED, WAYS };
static struct chubby_hold *victims[WAYS];
static char sequencers[WAYS][256];
static uint64_t tokens[WAYS];
static pthread_t awaiter;
static int polled_fd;

static void *await_loss(void *unused)
{
	WANT_STATE(victims[AWAITED], FOREVER, CHUBBY_HOLD_ENDED, CHUBBY_LOCK_LOST);
	return unused;
}

static void victims_take(int64_t lock_delay_ms)
{
	static const char *const paths[] = {PATH, PATH "1", PATH "2", PATH "3"};

	for (int i = 0; i < WAYS; i++) {
		victims[i] = take(client, paths[i], WITH(.lock_delay_ms = lock_delay_ms));
		tokens[i] = chubby_hold_token(victims[i]);
		snprintf(sequencers[i], sizeof(sequencers[i]), "%s",
			 chubby_hold_sequencer(victims[i]));
	}
	polled_fd = chubby_hold_fd(victims[POLLED]);
	WANT(!is_readable(polled_fd, 0) && pthread_create(&awaiter, NULL, await_loss, NULL) == 0);
}

static void victims_notice(void)
{
	WANT(is_readable(polled_fd, HANG_MS));
	pthread_join(awaiter, NULL);
	while (chubby_hold_is_held(victims[TESTED]))
		sched_yield();
}

static void victims_free(void)
{
	WANT_CODE(chubby_hold_release(victims[UNOBSERVED], &error), CHUBBY_LOCK_LOST);
	for (int i = 0; i < WAYS; i++) {
		struct chubby_hold *h = victims[i];

		WANT(!chubby_hold_is_held(h) && is_readable(chubby_hold_fd(h), 0));
		WANT_STATE(h, FOREVER, CHUBBY_HOLD_ENDED, CHUBBY_LOCK_LOST);
		WANT_CODE(chubby_hold_release(h, &error), CHUBBY_LOCK_LOST);
		WANT(chubby_hold_token(h) == tokens[i]);
		WANT(strcmp(chubby_hold_sequencer(h), sequencers[i]) == 0);
		chubby_hold_free(h);
	}
	WANT_OK(attempt(client, HANG_MS, NULL));
}

static void revocation(void)
{
	victims_take(CHUBBY_NO_LOCK_DELAY);
	for (int i = 0; i < WAYS; i++)
		ask("exits 0 revoke --yes --reason moving %s", chubby_hold_fence_name(victims[i]));
	victims_notice();
	WANT_STATE(victims[POLLED], 0, CHUBBY_HOLD_ENDED, CHUBBY_LOCK_LOST);
	WANT(strstr(error.message, "moving") != NULL);
	victims_free();
}

/* Only the holder's session may delete a locked node, and the interface does not expose it. */
static void deletion(void)
{
	victims_take(0);
	for (int i = 0; i < WAYS; i++) {
		struct chubby_handle *node;

		WANT_OK(chubby_open(client->connections->cell, chubby_hold_fence_name(victims[i]),
				    CHUBBY_WRITE, NULL, 0, &node, NULL, &error));
		WANT_OK(chubby_delete(node, &error));
		chubby_close(node);
	}
	victims_notice();
	victims_free();
}

static void ended_session(void)
{
	victims_take(1);
	ask("end");
	victims_notice();
	WANT_OK(attempt(client, HANG_MS, NULL));
	victims_free();
}

/* The mutex delays the thread of the second client, which therefore first examines `overlooked`
 * when its session has recovered. */
static void lapse(void)
{
	struct chubby_hold *overlooked;

	client_configure("4s", "2m");
	chubby_client_free(rival);
	rival = client;
	client = NULL;
	client_configure("4s", "2m");
	overlooked = take(rival, PATH "-overlooked", WITH(.lock_delay_ms = 60000));
	victims_take(60000);
	pthread_mutex_lock(&rival->mutex);
	ask("kill");
	victims_notice();
	while (atomic_load(&overlooked->connection->lapses) == 0)
		(void)poll(NULL, 0, 10);
	ask("start");
	while (!chubby_session_is_safe(overlooked->connection->cell))
		(void)poll(NULL, 0, 10);
	pthread_mutex_unlock(&rival->mutex);
	WANT(!chubby_hold_is_held(overlooked));
	chubby_hold_free(overlooked);
	ask("shows reported_lost history --abnormal --json " PATH "-overlooked");
	chubby_hold_free(take(client, PATH "-later", NULL));
	ask("exits 0 check %s", sequencers[POLLED]); /* The session has survived. */
	victims_free();
}

static void expiry(void)
{
	struct chubby_hold *waiting;

	client_configure("4s", "1s");
	victims_take(1);
	waiting = take(client, PATH, WITH(.background = true));
	ask("kill");
	victims_notice();
	WANT_CODE(attempt(client, 0, NULL), CHUBBY_UNAVAILABLE);
	WANT_STATE(waiting, 0, CHUBBY_HOLD_WAITING, CHUBBY_UNAVAILABLE);
	ask("start");
	WANT(chubby_hold_wait(waiting, FOREVER, NULL) == CHUBBY_HOLD_HELD);
	chubby_hold_free(waiting);
	victims_free();
}

/* ---- other situations ----------------------------------------------------------------------- */

static void frozen_cell(void)
{
	struct chubby_hold *h, *other;

	client_configure("60s", "2m");
	h = take(client, PATH, NULL);
	other = take(client, PATH "1", WITH(.background = true));
	WANT(chubby_hold_wait(other, FOREVER, NULL) == CHUBBY_HOLD_HELD);
	ask("freeze");
	chubby_hold_free(other);
	WANT_CODE(chubby_hold_release(h, &error), CHUBBY_OUTCOME_UNKNOWN);
	WANT(!chubby_hold_is_held(h));
	WANT_CODE(attempt(client, 100, NULL), CHUBBY_UNAVAILABLE);
	ask("thaw");
	ask("idle");
	chubby_hold_free(h);
}

static void election(void)
{
	struct chubby_hold *h = take(client, PATH, WITH(.address = "one:1", .lock_delay_ms = 1));
	struct chubby_hold *next = take(rival, PATH, WITH(.address = "two:2", .background = true));

	ask("shows one:1 leader " PATH);
	ask("exits 0 revoke --yes " PATH);
	WANT(chubby_hold_wait(next, FOREVER, NULL) == CHUBBY_HOLD_HELD);
	chubby_hold_free(h);
	ask("shows two:2 leader " PATH);
	chubby_hold_free(next);
	ask("exits 1 leader " PATH);
}

static void forked(void)
{
	struct chubby_hold *h = take(client, PATH, NULL);
	const pid_t child = fork();
	int status;

	if (child == 0) {
		WANT(!chubby_hold_is_held(h) && chubby_hold_fd(h) == -1);
		WANT(attempt(client, 0, NULL) != CHUBBY_OK &&
		     strstr(error.message, "fork") != NULL);
		WANT(chubby_hold_release(h, NULL) != CHUBBY_OK);
		chubby_client_cancel(client);
		chubby_hold_free(h);
		chubby_client_free(client);
		WANT_CODE(attempt(rival, 0, NULL),
			  CHUBBY_BUSY); /* The parent has not used this one. */
		chubby_client_free(rival);
		_exit(0);
	}
	WANT(child > 0 && waitpid(child, &status, 0) == child && status == 0);
	WANT(chubby_hold_wait(h, 0, NULL) == CHUBBY_HOLD_HELD);
	WANT_OK(chubby_hold_release(h, &error));
	chubby_hold_free(h);
}

static void write_only(void)
{
	struct chubby_hold *h;

	WANT_CODE(chubby_hold_acquire(client, "/ls/local/closed/lock", FOREVER, NULL, &h, &error),
		  CHUBBY_PERMISSION_DENIED);
	revocation();
	chubby_hold_free(take(client, PATH "-key", WITH(.ephemeral = true)));
	h = take(client, PATH "-election", WITH(.address = "one:1"));
	WANT_OK(chubby_hold_write(h, "/ls/local/a/new/file", "1", 1, 0, &error));
	WANT_CODE(chubby_hold_write(h, "/ls/local/file", "1", 1, 0, &error),
		  CHUBBY_PERMISSION_DENIED);
	ask("shows one:1 leader " PATH "-election");
	chubby_hold_free(h);
}

/* ---- files and followers -------------------------------------------------------------------- */

#define SAVED "/ls/local/c/d/saved"

static enum chubby_code save(struct chubby_hold *h, const char *text)
{
	return chubby_hold_write(h, SAVED, text, strlen(text), FOREVER, &error);
}

static bool text_is(struct chubby_contents *c, const char *text)
{
	const bool is = c->size_bytes == strlen(text) && strcmp(c->data, text) == 0;

	chubby_contents_free(c);
	return is;
}

static bool saved_is(const char *text)
{
	struct chubby_contents c;

	WANT_OK(chubby_client_read(rival, SAVED, FOREVER, &c, &error));
	return text_is(&c, text);
}

static void files(void)
{
	static char large[256 * 1024 + 1];
	struct chubby_hold *h = take(client, PATH, WITH(.lock_delay_ms = CHUBBY_NO_LOCK_DELAY));
	struct chubby_hold *waiting = take(rival, PATH, WITH(.background = true));
	struct chubby_contents c;

	WANT_CODE(chubby_client_read(client, SAVED, 0, &c, &error), CHUBBY_NOT_FOUND);
	WANT_CODE(chubby_client_read(client, "saved", 0, &c, &error), CHUBBY_INVALID_PATH);
	WANT_CODE(save(waiting, "early"), CHUBBY_NOT_HELD);
	WANT_CODE(chubby_hold_write(h, SAVED, large, sizeof(large), 0, &error), CHUBBY_TOO_LARGE);
	WANT(save(h, "first") == CHUBBY_OK && saved_is("first"));
	ask("freeze");
	WANT_CODE(chubby_hold_write(h, SAVED, "late", 4, 0, &error), CHUBBY_OUTCOME_UNKNOWN);
	ask("thaw");
	chubby_client_cancel(client);
	WANT_CODE(chubby_client_read(client, SAVED, FOREVER, &c, &error), CHUBBY_CANCELLED);
	WANT(save(h, "") == CHUBBY_OK && saved_is(""));
	ask("exits 0 revoke --yes " PATH);
	WANT(chubby_hold_wait(waiting, FOREVER, NULL) == CHUBBY_HOLD_HELD);
	WANT_OK(save(waiting, "successor"));
	WANT_CODE(save(h, "former"), CHUBBY_LOCK_LOST);
	WANT(chubby_hold_release(waiting, NULL) != CHUBBY_LOCK_LOST);
	WANT_CODE(save(waiting, "released"), CHUBBY_NOT_HELD);
	WANT(saved_is("successor"));
	chubby_hold_free(waiting);
	chubby_hold_free(h);
}

/* Waits for the descriptor, and returns the version. */
static uint64_t next_is(struct chubby_follower *f, const char *text)
{
	struct chubby_contents c;
	uint64_t version;

	WANT(is_readable(chubby_follower_fd(f), HANG_MS));
	WANT_OK(chubby_follower_next(f, 0, &c, &version, &error));
	WANT(text_is(&c, text) && !is_readable(chubby_follower_fd(f), 0));
	return version;
}

static void followers(void)
{
	struct chubby_follower *file, *leader;
	struct chubby_contents c;
	struct chubby_hold *h;
	uint64_t version;

	client_configure("4s", "1s");
	ask("kill");
	WANT_OK(chubby_follower_new(client, CHUBBY_FOLLOW_FILE, SAVED, &file, &error));
	WANT_OK(chubby_follower_new(client, CHUBBY_FOLLOW_LEADER, PATH, &leader, &error));
	WANT_CODE(chubby_client_read(client, SAVED, 0, &c, &error), CHUBBY_UNAVAILABLE);
	WANT_CODE(chubby_follower_next(file, 0, &c, NULL, &error), CHUBBY_DEADLINE_EXCEEDED);
	ask("start");
	WANT_CODE(chubby_follower_next(file, FOREVER, &c, NULL, &error), CHUBBY_NOT_FOUND);
	WANT(next_is(leader, "") == 0);
	ask("sessions 1");
	h = take(rival, PATH, WITH(.address = "one:1"));
	WANT(next_is(leader, "one:1") == chubby_hold_token(h));
	WANT_OK(save(h, "first"));
	version = next_is(file, "first");
	chubby_hold_free(h);
	WANT(next_is(leader, "") == 0);
	ask("end"); /* The new session must not repeat the value. */
	ask("exits 0 put " SAVED " second");
	WANT(next_is(file, "second") > version);
	ask("exits 0 rm " SAVED);
	WANT_CODE(chubby_follower_next(file, FOREVER, &c, NULL, &error), CHUBBY_NOT_FOUND);
	WANT_CODE(chubby_follower_next(file, 50, &c, NULL, &error), CHUBBY_DEADLINE_EXCEEDED);
	chubby_follower_cancel(leader);
	WANT(is_readable(chubby_follower_fd(leader), HANG_MS));
	WANT_CODE(chubby_follower_next(leader, FOREVER, &c, NULL, &error), CHUBBY_CANCELLED);
	client_configure("4s", "1s"); /* The followers outlive their client. */
	ask("exits 0 put " SAVED " third");
	next_is(file, "third");
	chubby_follower_free(leader);
	chubby_follower_free(file);
}

/* The case `lapse` has the last row for holds. */
static bool names_cause(void)
{
	const char *cause = getenv("CAUSE");

	return cause != NULL && strstr(error.message, cause) != NULL;
}

static void wrong_address(void)
{
	struct chubby_contents value;
	struct chubby_follower *f;
	struct chubby_hold *h;

	h = take(client, PATH, WITH(.background = true));
	WANT_OK(chubby_follower_new(client, CHUBBY_FOLLOW_FILE, PATH, &f, &error));
	WANT_CODE(chubby_client_read(client, PATH, 0, &value, &error), CHUBBY_UNAVAILABLE);
	WANT(names_cause());
	WANT_STATE(h, 0, CHUBBY_HOLD_WAITING, CHUBBY_UNAVAILABLE);
	WANT(names_cause());
	WANT_CODE(chubby_follower_next(f, 0, &value, NULL, &error), CHUBBY_DEADLINE_EXCEEDED);
	WANT(names_cause());
	chubby_follower_free(f);
	chubby_hold_free(h);
	WANT_CODE(attempt(rival, 0, WITH(.address = "a")), CHUBBY_UNAVAILABLE);
	WANT(names_cause());
}

static void opposite_values(void)
{
	struct chubby_acquire_options o = {.wait_ms = CHUBBY_WAIT_FOREVER};
	struct chubby_options connection = chubby_options_default();
	struct chubby_lock *lock;
	struct chubby_call *call;
	struct chubby_hold *h;
	struct chubby *cell;

	connection.lease_ms = 2000;
	WANT_OK(chubby_connect(&connection, &cell, &error));
	WANT_CODE(chubby_lock(cell, PATH, &o, &lock, &error), CHUBBY_NOT_FOUND);
	h = take(client, PATH, WITH(.lock_delay_ms = 0));
	WANT(h->options.lock_delay_ms == 15000);
	WANT_CODE(chubby_lock(cell, PATH, &o, &lock, &error), CHUBBY_BUSY);
	WANT_CODE(attempt(rival, 0, NULL), CHUBBY_BUSY);
	o.wait_ms = 0;
	WANT_OK(chubby_open_locked_start(cell, PATH, NULL, &o, NULL, NULL, &call, &error));
	WANT(!chubby_call_wait(call, 300));
	chubby_hold_free(h);
	WANT(chubby_call_wait(call, HANG_MS));
	WANT_OK(chubby_open_locked_finish(call, &lock, &error));
	ask("kill");
	while (chubby_lock_is_held(lock))
		poll(NULL, 0, 20);
	ask("start");
	while (!chubby_lock_is_held(lock))
		poll(NULL, 0, 20);
	h = take(rival, PATH, WITH(.background = true));
	ask("exits 0 revoke --yes " PATH);
	WANT(chubby_hold_wait(h, 10000, NULL) == CHUBBY_HOLD_HELD); /* There was no lock-delay. */
	chubby_hold_free(h);
	chubby_disconnect(cell);
}

int main(int argc, char **argv)
{
	static const struct {
		const char *name;
		void (*run)(void);
	} cases[] = {
		{"arguments", arguments},
		{"files", files},
		{"wrong_address", wrong_address},
		{"followers", followers},
		{"opposite_values", opposite_values},
		{"options", options},
		{"background", background},
		{"cancellation", cancellation},
		{"revocation", revocation},
		{"deletion", deletion},
		{"ended_session", ended_session},
		{"lapse", lapse},
		{"expiry", expiry},
		{"frozen_cell", frozen_cell},
		{"election", election},
		{"unheard_loss", unheard_loss},
		{"own_lock", own_lock},
		{"forked", forked},
		{"write_only", write_only},
	};
	size_t i = 0;

	WANT(argc == 2);
	while (strcmp(cases[i].name, argv[1]) != 0)
		WANT(++i < sizeof(cases) / sizeof(cases[0]));
	alarm(3 * HANG_MS / 1000);
	client = chubby_client_new(NULL);
	rival = chubby_client_new(NULL);
	cases[i].run();
	ask("idle");
	chubby_client_free(client);
	chubby_client_free(rival);
	ask("sessions 0");
	return 0;
}
