/*
 * What handles believe, while threads share them. Two sessions want the same few locks, each with
 * several threads, which play all calls that wait and that do not: acquires, releases and multis
 * that are finished, cancelled or discarded, closes and deletions. Meanwhile they look whether both
 * sessions believe in one lock. In the end all handles are closed, and nothing may be left held.
 *
 * usage: beliefs ROUNDS SEED      prints what happened; status 1: two believed, 2: a lock was left
 */
#include <chubby.h>

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#define LOCKS 3
#define SESSIONS 2
#define THREADS 3 /* of each session */

struct place {
	pthread_rwlock_t use; /* write: the handle is exchanged */
	struct chubby_handle *handle;
};

struct player {
	struct chubby *cell;
	struct place places[LOCKS];
};

struct thread {
	pthread_t thread;
	struct player *player;
	uint64_t random;
};

static struct player players[SESSIONS];
static atomic_long left, grants, given_up, deleted, two_holders, looks;

static uint64_t draw(uint64_t *random, uint64_t below)
{
	*random ^= *random << 13;
	*random ^= *random >> 7;
	*random ^= *random << 17;
	return *random % below;
}

static void path_of(size_t lock, char path[64])
{
	snprintf(path, 64, "/ls/local/belief-%zu", lock);
}

static struct chubby_handle *open_lock(struct chubby *cell, size_t lock)
{
	struct chubby_handle *h = NULL;
	struct chubby_error e;
	char path[64];

	path_of(lock, path);
	for (int i = 0; i < 10; i++) { /* each waits for a master for ten seconds */
		if (chubby_open(cell, path, CHUBBY_READ | CHUBBY_WRITE | CHUBBY_CREATE, NULL, 0, &h,
				NULL, &e) == CHUBBY_OK)
			return h;
	}
	fprintf(stderr, "open %s: %s\n", path, e.message);
	exit(3);
}

static void renew(struct player *p, size_t lock)
{
	struct place *place = &p->places[lock];

	pthread_rwlock_wrlock(&place->use);
	chubby_close(place->handle);
	place->handle = open_lock(p->cell, lock);
	pthread_rwlock_unlock(&place->use);
}

/* Finished, cancelled and finished, or discarded at some moment. */
static enum chubby_code end_acquire(struct chubby_call *call, uint64_t *random)
{
	struct chubby_error e;

	if (draw(random, 2) == 0)
		(void)chubby_call_wait(call, (int64_t)draw(random, 5));
	switch (draw(random, 3)) {
	case 0:
		atomic_fetch_add(&given_up, 1);
		chubby_call_discard(call);
		return CHUBBY_CANCELLED;
	case 1:
		atomic_fetch_add(&given_up, 1);
		chubby_call_cancel(call);
		break;
	default:
		break;
	}
	return chubby_acquire_finish(call, &e);
}

static enum chubby_code acquire(struct chubby_handle *h, uint64_t *random)
{
	struct chubby_acquire_options o = chubby_acquire_options_default();
	struct chubby_call *call;
	struct chubby_error e;

	o.wait_ms = draw(random, 3) == 0 ? -1 : 1 + (int64_t)draw(random, 20);
	if (draw(random, 2) == 0)
		return chubby_acquire(h, &o, &e);
	if (chubby_acquire_start(h, &o, NULL, NULL, &call, &e) != CHUBBY_OK)
		return CHUBBY_CANCELLED;
	return end_acquire(call, random);
}

static enum chubby_code release(struct chubby_handle *h, uint64_t *random)
{
	struct chubby_call *call;
	struct chubby_error e;

	if (draw(random, 2) == 0)
		return chubby_release(h, &e);
	if (chubby_release_start(h, NULL, NULL, &call, &e) != CHUBBY_OK)
		return CHUBBY_CANCELLED;
	return chubby_release_finish(call, &e);
}

static enum chubby_code several(struct player *p, struct chubby_handle *h, uint64_t *random)
{
	const struct chubby_op ops[] = {
		{.kind = CHUBBY_OP_ACQUIRE, .handle = h},
		{.kind = CHUBBY_OP_RELEASE, .handle = h},
		{.kind = CHUBBY_OP_ACQUIRE, .handle = h},
	};
	const size_t first = draw(random, 2), count = first == 0 ? 1 : 2;
	struct chubby_call *call;
	struct chubby_error e;

	if (chubby_multi_start(p->cell, &ops[first], count, NULL, NULL, &call, &e) != CHUBBY_OK)
		return CHUBBY_CANCELLED;
	if (draw(random, 3) == 0) {
		chubby_call_discard(call);
		return CHUBBY_CANCELLED;
	}
	if (draw(random, 2) == 0)
		chubby_call_cancel(call);
	return chubby_multi_finish(call, NULL, NULL, &e);
}

/* Its own handle lets go of a lock and takes it again, before the first call is over. */
static enum chubby_code change_of_mind(struct chubby_handle *h, uint64_t *random)
{
	struct chubby_acquire_options o = chubby_acquire_options_default();
	struct chubby_call *first, *release, *second;
	enum chubby_code code;
	struct chubby_error e;

	o.wait_ms = 50;
	if (chubby_acquire_start(h, &o, NULL, NULL, &first, &e) != CHUBBY_OK ||
	    chubby_release_start(h, NULL, NULL, &release, &e) != CHUBBY_OK ||
	    chubby_acquire_start(h, &o, NULL, NULL, &second, &e) != CHUBBY_OK)
		return CHUBBY_CANCELLED;
	if (draw(random, 2) == 0) {
		chubby_call_discard(first);
	} else {
		chubby_call_cancel(first);
		(void)!chubby_acquire_finish(first, &e);
	}
	(void)!chubby_release_finish(release, &e);
	code = chubby_acquire_finish(second, &e);
	return code;
}

/* Whether the second session believes in the lock while the first one does, before and after, under
 * one token. */
static bool both_believe(struct chubby_handle *one, struct chubby_handle *two, uint64_t *ret_token)
{
	uint64_t token = chubby_is_held(one) ? chubby_token(one) : 0;
	bool second = token != 0 && chubby_is_held(two);

	*ret_token = token;
	return second && chubby_is_held(one) && chubby_token(one) == token;
}

static void look(size_t lock)
{
	struct place *one = &players[0].places[lock], *two = &players[1].places[lock];
	uint64_t token = 0;

	if (pthread_rwlock_tryrdlock(&one->use) != 0)
		return;
	if (pthread_rwlock_tryrdlock(&two->use) == 0) {
		atomic_fetch_add(&looks, 1);
		if (both_believe(one->handle, two->handle, &token)) {
			fprintf(stderr,
				"VIOLATED both hold lock %zu: tokens %" PRIu64 ", %" PRIu64 "\n",
				lock, token, chubby_token(two->handle));
			atomic_fetch_add(&two_holders, 1);
		}
		pthread_rwlock_unlock(&two->use);
	}
	pthread_rwlock_unlock(&one->use);
}

static enum chubby_code play(struct player *p, size_t lock, uint64_t *random)
{
	struct chubby_handle *h = p->places[lock].handle;
	struct chubby_error e;
	enum chubby_code code;

	switch (draw(random, 40)) {
	case 0:
		code = chubby_delete(h, &e);
		atomic_fetch_add(&deleted, code == CHUBBY_OK ? 1 : 0);
		return code;
	case 1:
	case 2:
	case 3:
		return several(p, h, random);
	case 4:
	case 5:
	case 6:
	case 7:
	case 8:
	case 9:
		code = change_of_mind(h, random);
		break;
	case 10:
	case 11:
	case 12:
	case 13:
	case 14:
	case 15:
	case 16:
	case 17:
	case 18:
	case 19:
		return release(h, random);
	default:
		code = acquire(h, random);
		break;
	}
	if (code == CHUBBY_OK) {
		atomic_fetch_add(&grants, 1);
		for (uint64_t work = draw(random, 3000); work > 0; work--)
			look(work % LOCKS);
	}
	return code;
}

static void *thread_main(void *context)
{
	struct thread *t = context;

	while (atomic_fetch_sub(&left, 1) > 0) {
		size_t lock = draw(&t->random, LOCKS);
		struct place *place = &t->player->places[lock];
		enum chubby_code code;

		pthread_rwlock_rdlock(&place->use);
		code = play(t->player, lock, &t->random);
		pthread_rwlock_unlock(&place->use);
		for (size_t i = 0; i < LOCKS; i++)
			look(i);
		if (code == CHUBBY_HANDLE_STALE || draw(&t->random, 50) == 0)
			renew(t->player, lock);
	}
	return NULL;
}

static struct chubby *connect_to_cell(void)
{
	struct chubby_error e;
	struct chubby *cell;

	if (chubby_connect(NULL, &cell, &e) == CHUBBY_OK)
		return cell;
	fprintf(stderr, "connect: %s\n", e.message);
	exit(3);
}

/* Another session gets each lock, now that nobody has a handle. */
static int left_held(void)
{
	struct chubby_acquire_options o = chubby_acquire_options_default();
	struct chubby *cell = connect_to_cell();
	int count = 0;

	o.wait_ms = 5000;
	for (size_t i = 0; i < LOCKS; i++) {
		struct chubby_handle *h = open_lock(cell, i);
		struct chubby_error e;

		if (chubby_acquire(h, &o, &e) != CHUBBY_OK) {
			fprintf(stderr, "lock %zu is left: %s\n", i, e.message);
			count++;
		}
	}
	chubby_disconnect(cell);
	return count;
}

int main(int argc, char **argv)
{
	struct thread threads[SESSIONS * THREADS];
	uint64_t seed = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;
	int held;

	atomic_store(&left, argc > 1 ? (long)strtoull(argv[1], NULL, 10) : 1000);
	for (size_t i = 0; i < SESSIONS; i++) {
		players[i].cell = connect_to_cell();
		for (size_t k = 0; k < LOCKS; k++) {
			pthread_rwlock_init(&players[i].places[k].use, NULL);
			players[i].places[k].handle = open_lock(players[i].cell, k);
		}
	}
	for (size_t i = 0; i < SESSIONS * THREADS; i++) {
		threads[i].player = &players[i % SESSIONS];
		threads[i].random = (seed * 1000 + i + 1) * UINT64_C(0x9E3779B97F4A7C15);
		pthread_create(&threads[i].thread, NULL, thread_main, &threads[i]);
	}
	for (size_t i = 0; i < SESSIONS * THREADS; i++)
		pthread_join(threads[i].thread, NULL);
	for (size_t i = 0; i < SESSIONS; i++) {
		for (size_t k = 0; k < LOCKS; k++)
			chubby_close(players[i].places[k].handle);
	}
	held = left_held(); /* while both sessions live */
	for (size_t i = 0; i < SESSIONS; i++)
		chubby_disconnect(players[i].cell);
	printf("%ld acquired, %ld given up, %ld deleted, %ld looks, %ld believed by both, "
	       "%d left\n",
	       atomic_load(&grants), atomic_load(&given_up), atomic_load(&deleted),
	       atomic_load(&looks), atomic_load(&two_holders), held);
	return atomic_load(&two_holders) != 0 ? 1 : held != 0 ? 2 : 0;
}
