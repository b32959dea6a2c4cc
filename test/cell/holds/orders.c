/* orders SEED ROUNDS: threads use shared clients, holds and followers at random. The seed fixes the
 * choices of each thread, but not how the threads interleave. */
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "chubby_hold.h"
#include "want.h"

enum { THREADS = 4, CLIENTS = 3, HOLDS = 10, STEPS = 250, PATH_BYTES = 64, HANG_S = 120 };
#define SAVED "/ls/local/saved/file"

/* A thread has the read lock to use an object, and the write lock to create or free it. */
static struct client_entry {
	pthread_rwlock_t guard;
	struct chubby_client *client;
} clients[CLIENTS];
static struct hold_entry {
	pthread_rwlock_t guard;
	struct chubby_hold *hold;
	struct chubby_follower *follower;
	char path[PATH_BYTES];
	_Atomic(uint64_t) token;
	atomic_bool has_ended;
} holds[HOLDS];

static pthread_mutex_t asking = PTHREAD_MUTEX_INITIALIZER;
static _Thread_local unsigned seed;
static unsigned round_number;
static atomic_uint grants, losses, forks, writes, values;

static unsigned below(unsigned count)
{
	return (unsigned)rand_r(&seed) % count;
}

/* A request of its own lets the cancellation race with the answer to the other thread. */
static void *cancel_soon(void *client)
{
	struct chubby_hold *hold;

	if (chubby_hold_acquire(client, "/ls/local/canceller", 0, NULL, &hold, NULL) == CHUBBY_OK)
		chubby_hold_cancel(hold);
	chubby_client_cancel(client);
	chubby_hold_free(hold);
	return NULL;
}

static void client_replace(struct client_entry *c)
{
	if (pthread_rwlock_trywrlock(&c->guard) != 0)
		return;
	chubby_client_free(c->client);
	c->client = chubby_client_new(NULL);
	pthread_rwlock_unlock(&c->guard);
}

/* The first client is never cancelled or replaced, so its session shows what was left behind. */
static void acquire(struct hold_entry *e)
{
	static const int64_t delays_ms[] = {CHUBBY_NO_LOCK_DELAY, 1, 20, 0};
	static const int64_t waits_ms[] = {0, -5, 1, 20, CHUBBY_WAIT_FOREVER};
	struct client_entry *c = &clients[below(CLIENTS)];
	const unsigned kind = below(3);
	struct chubby_hold_options o = {.ephemeral = kind == 1,
					.address = kind == 2 ? "a:1" : NULL};
	const int64_t wait_ms = waits_ms[below(5)];
	enum chubby_code code;
	pthread_t canceller;
	bool cancels;

	o.shared = kind != 2 && below(2);
	o.background = below(2) || (wait_ms == CHUBBY_WAIT_FOREVER && c == clients);
	o.owner = below(2) ? "owner" : NULL;
	o.lock_delay_ms = delays_ms[below(4)];
	cancels = wait_ms == CHUBBY_WAIT_FOREVER && !o.background;
	snprintf(e->path, PATH_BYTES, "/ls/local/%u/%u/%u", round_number, kind, below(3));
	pthread_rwlock_rdlock(&c->guard);
	if (cancels)
		WANT(pthread_create(&canceller, NULL, cancel_soon, c->client) == 0);
	code = chubby_hold_acquire(c->client, e->path, wait_ms, &o, &e->hold, &error);
	if (cancels)
		pthread_join(canceller, NULL);
	if (below(2) == 0)
		WANT_OK(chubby_follower_new(c->client,
					    kind == 2 ? CHUBBY_FOLLOW_LEADER : CHUBBY_FOLLOW_FILE,
					    kind == 2 ? e->path : SAVED, &e->follower, NULL));
	pthread_rwlock_unlock(&c->guard);
	WANT((code == CHUBBY_OK) == (e->hold != NULL));
	if (code == CHUBBY_CANCELLED && c != clients)
		client_replace(c);
	else if (code != CHUBBY_BUSY && code != CHUBBY_DEADLINE_EXCEEDED &&
		 code != CHUBBY_UNAVAILABLE)
		WANT_OK(code);
}

static void hold_free(struct hold_entry *e)
{
	grants += chubby_hold_token(e->hold) != 0;
	losses += chubby_hold_wait(e->hold, 0, &error) == CHUBBY_HOLD_ENDED &&
		  error.code == CHUBBY_LOCK_LOST;
	chubby_hold_free(e->hold);
	chubby_follower_free(e->follower);
	e->hold = NULL;
	e->follower = NULL;
	e->token = 0;
	e->has_ended = false;
}

static void observe(struct hold_entry *e)
{
	const bool had_ended = e->has_ended;
	const uint64_t token = e->token;
	struct pollfd fd = {.fd = chubby_hold_fd(e->hold), .events = POLLIN};
	enum chubby_hold_state state;

	WANT(fd.fd >= 0);
	WANT(!had_ended || (poll(&fd, 1, 0) == 1 && !chubby_hold_is_held(e->hold)));
	state = chubby_hold_wait(e->hold, below(3), &error);
	WANT(!had_ended || state >= CHUBBY_HOLD_CANCELLED);
	WANT(token == 0 || token == chubby_hold_token(e->hold));
	if (state == CHUBBY_HOLD_HELD) {
		e->token = chubby_hold_token(e->hold);
		WANT(e->token != 0 && chubby_hold_sequencer(e->hold)[0] != '\0');
	} else if (state == CHUBBY_HOLD_ENDED) {
		e->has_ended = true;
	}
}

static void release(struct hold_entry *e)
{
	const enum chubby_code code = chubby_hold_release(e->hold, &error);

	e->has_ended = true;
	if (chubby_hold_token(e->hold) == 0)
		WANT_CODE(code, CHUBBY_NOT_HELD);
	else if (code != CHUBBY_OUTCOME_UNKNOWN && code != CHUBBY_LOCK_LOST)
		WANT_OK(code);
}

static void save(struct hold_entry *e)
{
	const bool had_ended = e->has_ended;
	const enum chubby_code code = chubby_hold_write(e->hold, SAVED, "text", 4,
							CHUBBY_WAIT_FOREVER, &error);

	if (code == CHUBBY_LOCK_LOST || code == CHUBBY_NOT_HELD)
		return;
	WANT(!had_ended && chubby_hold_token(e->hold) != 0);
	if (code != CHUBBY_OUTCOME_UNKNOWN)
		WANT_OK(code);
	writes += code == CHUBBY_OK;
}

static void load(struct client_entry *c)
{
	struct chubby_contents contents;
	enum chubby_code code;

	pthread_rwlock_rdlock(&c->guard);
	code = chubby_client_read(c->client, SAVED, CHUBBY_WAIT_FOREVER, &contents, &error);
	pthread_rwlock_unlock(&c->guard);
	if (code != CHUBBY_NOT_FOUND && (code != CHUBBY_CANCELLED || c == clients))
		WANT(code == CHUBBY_OK && contents.size_bytes == 4);
	chubby_contents_free(&contents);
}

static void follow(struct chubby_follower *f)
{
	const bool cancels = below(10) == 0;
	struct chubby_contents value;
	enum chubby_code code;

	WANT(chubby_follower_fd(f) >= 0);
	if (cancels)
		chubby_follower_cancel(f);
	code = chubby_follower_next(f, cancels ? CHUBBY_WAIT_FOREVER : (int64_t)below(3), &value,
				    NULL, &error);
	if (cancels)
		WANT_CODE(code, CHUBBY_CANCELLED);
	else if (code != CHUBBY_CANCELLED && code != CHUBBY_DEADLINE_EXCEEDED &&
		 code != CHUBBY_NOT_FOUND)
		WANT_OK(code);
	values += code == CHUBBY_OK;
	chubby_contents_free(&value);
}

static void fork_with(struct chubby_hold *hold, struct chubby_follower *follower)
{
	const pid_t child = fork();
	int status;

	if (child == 0) {
		WANT(!chubby_hold_is_held(hold));
		WANT(chubby_hold_wait(hold, CHUBBY_WAIT_FOREVER, NULL) == CHUBBY_HOLD_ENDED);
		chubby_hold_cancel(hold);
		WANT(chubby_hold_write(hold, SAVED, "", 0, 0, NULL) == CHUBBY_INTERNAL);
		chubby_hold_free(hold);
		chubby_follower_free(follower);
		/* At an exit, the thread sanitizer would report the parent's threads. */
		execlp("true", "true", NULL);
		_exit(1);
	}
	WANT(child > 0 && waitpid(child, &status, 0) == child && status == 0);
	forks++;
}

static void use(struct hold_entry *e)
{
	const unsigned choice = below(100);

	if (choice < 2) {
		pthread_mutex_lock(&asking);
		if (round_number % 2 == 1 && below(4) == 0)
			ask("end");
		else
			ask("exits 0,1,2 revoke --yes %s", e->path);
		pthread_mutex_unlock(&asking);
	} else if (choice < 3) {
		fork_with(e->hold, e->follower);
	} else if (choice < 5) {
		client_replace(&clients[1 + below(CLIENTS - 1)]);
	} else if (choice < 15) {
		chubby_hold_cancel(e->hold);
	} else if (choice < 30) {
		release(e);
	} else if (choice < 45) {
		save(e);
	} else if (choice < 50) {
		load(&clients[below(CLIENTS)]);
	} else if (choice < 70 && e->follower != NULL) {
		follow(e->follower);
	} else {
		observe(e);
	}
}

static void *run(void *own_seed)
{
	seed = *(unsigned *)own_seed;
	for (int i = 0; i < STEPS; i++) {
		struct hold_entry *e = &holds[below(HOLDS)];

		if (below(3) == 0) {
			pthread_rwlock_wrlock(&e->guard);
			hold_free(e);
			acquire(e);
			if (below(8) == 0)
				hold_free(e);
		} else {
			pthread_rwlock_rdlock(&e->guard);
			if (e->hold != NULL)
				use(e);
		}
		pthread_rwlock_unlock(&e->guard);
	}
	return NULL;
}

static void round_play(void)
{
	pthread_t threads[THREADS];
	unsigned seeds[THREADS];

	alarm(HANG_S);
	for (int i = 0; i < THREADS; i++) {
		seeds[i] = below(RAND_MAX);
		WANT(pthread_create(&threads[i], NULL, run, &seeds[i]) == 0);
	}
	for (int i = 0; i < THREADS; i++)
		pthread_join(threads[i], NULL);
	for (int i = 0; i < HOLDS; i++)
		hold_free(&holds[i]);
	ask("idle");
}

static int descriptors(void)
{
	int count = 0;

	for (int fd = 0; fd < 1024; fd++)
		count += fcntl(fd, F_GETFD) >= 0;
	return count;
}

int main(int argc, char **argv)
{
	const int before = descriptors();

	WANT(argc == 3);
	seed = (unsigned)strtoul(argv[1], NULL, 10);
	for (int i = 0; i < HOLDS; i++)
		pthread_rwlock_init(&holds[i].guard, NULL);
	for (int i = 0; i < CLIENTS; i++) {
		pthread_rwlock_init(&clients[i].guard, NULL);
		client_replace(&clients[i]);
	}
	for (; round_number < strtoul(argv[2], NULL, 10) || losses == 0; round_number++)
		round_play();
	for (int i = 0; i < CLIENTS; i++) {
		chubby_client_free(clients[i].client);
		clients[i].client = NULL; /* The leak checker ignores what is still reachable. */
	}
	ask("sessions 0");
	ask("print %u grants, %u losses, %u forks, %u writes, %u values", grants, losses, forks,
	    writes, values);
	WANT(writes > 0 && values > 0);
	WANT(descriptors() == before);
	return 0;
}
