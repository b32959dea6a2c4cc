/* Locks and the threads of a program. */
#include "guest.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#define BUSY "/ls/local/guest-busy"
#define OWN "/ls/local/guest-own"
/* Longer than a wait for a lock of one's own is not looked at. */
#define LONG_MS 1500
#define ROUNDS 50

static struct chubby *cell;
static struct chubby_handle *busy;

/* ---- cancelled ------------------------------------------------------------------------------ */

static void *waits_by_path(void *unused)
{
	(void)locked(cell, BUSY);
	return unused;
}

static void *waits_for_several(void *unused)
{
	const char *const paths[] = {"/ls/local/guest-another", BUSY};
	struct chubby_lock *locks[2];
	struct chubby_error e;

	if (chubby_lock_all(cell, paths, 2, NULL, locks, &e) != CHUBBY_OK)
		exit(complain("lock all", &e));
	return unused;
}

static void *waits_by_handle(void *unused)
{
	struct chubby_error e;

	if (chubby_acquire(busy, NULL, &e) != CHUBBY_OK)
		exit(complain("acquire", &e));
	return unused;
}

static void *waits_for_a_call(void *call)
{
	(void)chubby_call_wait(call, -1);
	return NULL;
}

static void *reads(void *handle)
{
	struct chubby_stat s;

	while (chubby_stat(handle, &s, NULL) == CHUBBY_OK)
		pthread_testcancel();
	exit(1);
}

static void cancel(void *(*run)(void *), void *argument, bool waits)
{
	struct chubby_handle *look = opened(cell, BUSY);
	pthread_t thread;
	void *result;

	if (pthread_create(&thread, NULL, run, argument) != 0)
		exit(1);
	if (waits)
		until_waiting(look, 1);
	pthread_cancel(thread);
	pthread_join(thread, &result); /* while somebody else holds the lock */
	if (result != PTHREAD_CANCELED)
		exit(1);
	if (waits)
		until_waiting(look, 0);
	chubby_close(look);
}

int guest_cancels(const char *how)
{
	struct chubby *other = connected(NULL, NULL);
	struct chubby_lock *theirs = locked(other, BUSY), *mine;
	struct chubby_call *call = NULL;
	struct chubby_error e;

	cell = connected(NULL, NULL);
	mine = locked(cell, OWN);
	busy = opened(cell, BUSY);
	if (strcmp(how, "lock") == 0)
		cancel(waits_by_path, NULL, true);
	else if (strcmp(how, "all") == 0)
		cancel(waits_for_several, NULL, true);
	else if (strcmp(how, "acquire") == 0)
		cancel(waits_by_handle, NULL, true);
	else if (strcmp(how, "wait") == 0 &&
		 chubby_acquire_start(busy, NULL, NULL, NULL, &call, &e) == CHUBBY_OK)
		cancel(waits_for_a_call, call, false);
	for (int i = 0; i < ROUNDS && strcmp(how, "reads") == 0; i++)
		cancel(reads, busy, false);
	chubby_unlock(theirs);
	if (call != NULL && chubby_acquire_finish(call, &e) != CHUBBY_OK)
		return complain("finish", &e);
	if (call == NULL) /* nothing of what was cancelled holds it */
		chubby_unlock(locked(cell, BUSY));
	/* Sessions live on. */
	for (int64_t end = now_ms() + LEASE_MS + 500; now_ms() < end;)
		until_waiting(busy, 0);
	if (!chubby_lock_is_held(mine))
		return 1;
	chubby_disconnect(cell);
	chubby_disconnect(other);
	return 0;
}

/* ---- twice ---------------------------------------------------------------------------------- */

static void wants_refusal(enum chubby_code code, const struct chubby_error *e)
{
	if (code == CHUBBY_ALREADY_HELD && strstr(e->message, "holds the lock itself") != NULL)
		return;
	fprintf(stderr, "%s: %s\n", chubby_code_name(code), e->message);
	exit(1);
}

/* Holds it beyond the time at which the one that waits is looked at. */
static void *releases_later(void *lock)
{
	struct chubby_handle *look = opened(cell, OWN);

	until_waiting(look, 1);
	for (int64_t end = now_ms() + LONG_MS; now_ms() < end;)
		until_waiting(look, 1);
	chubby_unlock(lock);
	return NULL;
}

static atomic_bool taken;

static void *takes(void *unused)
{
	struct chubby_lock *lock = locked(cell, OWN);

	atomic_store(&taken, true);
	return releases_later(lock);
}

static int with_another(bool handed)
{
	struct chubby_handle *h = opened(cell, OWN);
	pthread_t thread;

	if (pthread_create(&thread, NULL, handed ? releases_later : takes,
			   handed ? locked(cell, OWN) : NULL) != 0)
		return 1;
	while (!handed && !atomic_load(&taken))
		until_waiting(h, 0);
	chubby_unlock(locked(cell, OWN));
	pthread_join(thread, NULL);
	chubby_disconnect(cell);
	return 0;
}

int guest_twice(const char *how)
{
	const char *const paths[] = {"/ls/local/guest-another", OWN};
	struct chubby_acquire_options shared = chubby_acquire_options_default();
	struct chubby_lock *first, *second, *several[2];
	struct chubby_error e = {CHUBBY_OK, ""};
	struct chubby *other;

	cell = connected(NULL, NULL);
	if (strcmp(how, "other") == 0 || strcmp(how, "handed") == 0)
		return with_another(strcmp(how, "handed") == 0);
	other = strcmp(how, "sessions") == 0 ? connected(NULL, NULL) : cell;
	shared.mode = CHUBBY_SHARED;
	if (chubby_lock(cell, OWN, strcmp(how, "shared") == 0 ? &shared : NULL, &first, &e) !=
	    CHUBBY_OK)
		return complain("lock", &e);
	/* Two that share it do not wait for each other. */
	if (strcmp(how, "shared") == 0 && chubby_lock(cell, OWN, &shared, &second, &e) != CHUBBY_OK)
		return complain("share", &e);
	if (strcmp(how, "all") == 0)
		wants_refusal(chubby_lock_all(cell, paths, 2, NULL, several, &e), &e);
	else
		wants_refusal(chubby_lock(other, OWN, NULL, &second, &e), &e);
	if (!chubby_lock_is_held(first))
		return 1;
	if (strcmp(how, "shared") == 0)
		return 0;
	chubby_unlock(first);
	chubby_unlock(locked(other, OWN)); /* it is free now */
	return 0;
}

/* ---- removed -------------------------------------------------------------------------------- */

static atomic_bool over;

static void *removes(void *path)
{
	struct chubby *own = connected(NULL, NULL);
	struct chubby_handle *h;

	while (!atomic_load(&over)) {
		if (chubby_open(own, path, CHUBBY_WRITE, NULL, 0, &h, NULL, NULL) != CHUBBY_OK)
			continue;
		(void)!chubby_delete(h, NULL);
		chubby_close(h);
	}
	chubby_disconnect(own);
	return NULL;
}

int guest_removes(const char *how)
{
	const char *const paths[] = {"/ls/local/guest-a", "/ls/local/guest-b"};
	struct chubby_acquire_options o = chubby_acquire_options_default();
	struct chubby_lock *locks[2];
	struct chubby_error e;
	pthread_t threads[2];

	cell = connected(NULL, NULL);
	o.lock_delay_ms = 0;
	o.wait_ms = 20000;
	for (int i = 0; i < 2; i++) {
		if (pthread_create(&threads[i], NULL, removes, (void *)(uintptr_t)paths[i]) != 0)
			return 1;
	}
	for (int i = 0; i < ROUNDS; i++) {
		if (chubby_lock(cell, paths[0], &o, &locks[0], &e) != CHUBBY_OK)
			return complain("lock", &e);
		chubby_unlock(locks[0]);
		if (chubby_lock_all(cell, paths, 2, &o, locks, &e) != CHUBBY_OK)
			return complain("lock all", &e);
		chubby_unlock(locks[0]);
		chubby_unlock(locks[1]);
	}
	atomic_store(&over, true);
	for (int i = 0; i < 2; i++)
		pthread_join(threads[i], NULL);
	chubby_disconnect(cell);
	return 0;
}
