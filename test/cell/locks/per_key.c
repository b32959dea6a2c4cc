/*
 * Ephemeral locks of the C library, on paths that begin with /ls/local/key.
 *   per_key costs   prints the requests and log entries of a free lock and of a contended one
 *   per_key ends    ends calls in all ways, prints "done", and keeps its session until end of file
 *   per_key memory  prints by how many bytes 2,000 further names grow the heap
 */
#include <inttypes.h>
#include <malloc.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "chubby.h"
#include "transport/transport.h"

#define KEY "/ls/local/key"
#define ROUNDS 200
#define OK(call) CHECK((call) == CHUBBY_OK)

static struct chubby *cell;
static atomic_uint requests;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
__typeof__(transport_send) __real_transport_send, __wrap_transport_send;

bool __wrap_transport_send(struct transport_user *user, uint64_t link, uint64_t call_id,
			   const struct request *r)
{
	requests += r->kind != MESSAGE_KEEP_ALIVE;
	return __real_transport_send(user, link, call_id, r);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static struct chubby_call *start(int64_t wait_ms)
{
	const struct chubby_acquire_options o = {.wait_ms = wait_ms};
	struct chubby_call *call;

	OK(chubby_lock_ephemeral_start(cell, KEY, "owner", 0, &o, NULL, NULL, &call, NULL));
	return call;
}

static struct chubby_lock *finish(struct chubby_call *call)
{
	struct chubby_lock *lock;

	OK(chubby_lock_ephemeral_finish(call, &lock, NULL));
	return lock;
}

/* Returns the last token, which is the number of the log entry that granted it. */
static uint64_t lock_new_names(int count)
{
	static unsigned number;
	uint64_t token = 0;

	while (count-- > 0) {
		struct chubby_lock *lock;
		char path[64];

		snprintf(path, sizeof(path), KEY "-%u", number++);
		OK(chubby_lock_ephemeral(cell, path, NULL, 0, NULL, &lock, NULL));
		token = chubby_lock_token(lock);
		chubby_unlock(lock);
	}
	return token;
}

static void costs_print(uint64_t entries)
{
	printf("%.2f %.2f\n", (double)requests / ROUNDS, (double)entries / ROUNDS);
}

static void costs(void)
{
	uint64_t token = lock_new_names(1);
	struct chubby_lock *lock;

	requests = 0;
	costs_print(lock_new_names(ROUNDS) - token);
	lock = finish(start(0));
	token = chubby_lock_token(lock);
	requests = 0;
	for (int i = 0; i < ROUNDS; i++) {
		struct chubby_call *waiter = start(60000); /* this is queued before the release */

		chubby_unlock(lock);
		lock = finish(waiter);
	}
	costs_print(chubby_lock_token(lock) - token);
	chubby_unlock(lock);
}

static void refusals(void)
{
	const struct chubby_acquire_options no_wait = {.wait_ms = -1};
	const char *const paths[] = {KEY, KEY "-b"};
	struct chubby_lock *held = finish(start(1)), *lock, *both[2];
	struct chubby_call *call;

	CHECK(chubby_lock_ephemeral(NULL, KEY, NULL, 0, NULL, &lock, NULL) ==
	      CHUBBY_INVALID_ARGUMENT);
	CHECK(chubby_lock_ephemeral(cell, NULL, NULL, 0, NULL, &lock, NULL) == CHUBBY_INVALID_PATH);
	CHECK(chubby_lock_ephemeral(cell, KEY, "\xff", 0, NULL, &lock, NULL) ==
	      CHUBBY_INVALID_ARGUMENT);
	CHECK(chubby_lock_ephemeral(cell, KEY, NULL, 3, NULL, &lock, NULL) ==
	      CHUBBY_INVALID_ARGUMENT);
	CHECK(chubby_lock_ephemeral(cell, KEY "-no/x", NULL, 0, NULL, &lock, NULL) ==
	      CHUBBY_NOT_FOUND);
	CHECK(chubby_lock_ephemeral(cell, KEY, NULL, 0, NULL, &lock, NULL) == CHUBBY_ALREADY_HELD);
	CHECK(chubby_lock_ephemeral_finish(start(-1), &lock, NULL) == CHUBBY_BUSY);
	call = start(1);
	CHECK(chubby_acquire_finish(call, NULL) == CHUBBY_INVALID_ARGUMENT);
	CHECK(chubby_lock_ephemeral_finish(call, &lock, NULL) == CHUBBY_DEADLINE_EXCEEDED);
	chubby_unlock(held);
	OK(chubby_lock_all_ephemeral(cell, paths, 2, NULL, both, NULL));
	chubby_unlock(both[0]);
	held = both[1];
	CHECK(chubby_lock_all_ephemeral(cell, paths, 2, &no_wait, both, NULL) == CHUBBY_BUSY);
	chubby_unlock(held);
}

/* Each round gets the lock only if the calls before it have given it back. */
static void abandoned_calls(void)
{
	for (int i = 0; i < 60; i++) {
		struct chubby_call *call = start(0);

		(void)chubby_call_wait(call, i % 3 - 1);
		chubby_call_discard(call);
		call = NULL;
		OK(chubby_unlock_start(finish(start(60000)), NULL, NULL, i % 4 == 0 ? NULL : &call,
				       NULL));
		if (i % 4 == 1)
			OK(chubby_unlock_finish(call, NULL));
		else
			chubby_call_discard(call);
	}
}

static void lost_before_finish(void)
{
	const struct chubby_op delete = {.kind = CHUBBY_OP_DELETE, .path = KEY};
	struct chubby_call *call = start(0);
	struct chubby_lock *lock;

	CHECK(chubby_call_wait(call, -1));
	OK(chubby_multi(cell, &delete, 1, NULL, NULL, NULL));
	lock = finish(call);
	CHECK(!chubby_lock_is_held(lock));
	chubby_unlock(lock);
}

int main(int argc, char **argv)
{
	CHECK(argc == 2);
	OK(chubby_connect(NULL, &cell, NULL));
	if (strcmp(argv[1], "costs") == 0) {
		costs();
	} else if (strcmp(argv[1], "memory") == 0) {
		size_t before;

		(void)lock_new_names(ROUNDS);
		before = mallinfo2().uordblks;
		(void)lock_new_names(2000);
		printf("%" PRId64 "\n", (int64_t)(mallinfo2().uordblks - before));
	} else {
		refusals();
		lost_before_finish();
		abandoned_calls();
		puts("done");
		fflush(stdout);
		(void)getchar();
	}
	chubby_disconnect(cell);
	return 0;
}
