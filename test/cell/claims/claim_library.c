/* Checks the claim functions of the C library against the cell in the environment. */
#include <pthread.h>
#include <string.h>

#include "base/check.h"
#include "chubby.h"

#define PATH "/ls/local/claimed"
#define LIFE_MS 3600000
#define OK(call) CHECK((call) == CHUBBY_OK)

static struct chubby *cell;

static enum chubby_code claim(const char *id, int64_t wait_ms, struct chubby_claim **ret_claim)
{
	const struct chubby_acquire_options o = {.wait_ms = wait_ms};

	return chubby_claim(cell, PATH, id, LIFE_MS, "owner", 0, &o, ret_claim, NULL);
}

static bool release(const char *id)
{
	bool released = false;

	OK(chubby_claim_release(cell, PATH, id, &released, NULL));
	return released;
}

static void contenders_await(size_t count)
{
	struct chubby_handle *h;
	size_t found;

	OK(chubby_open(cell, PATH, CHUBBY_READ, NULL, 0, &h, NULL, NULL));
	do {
		struct chubby_contenders list;

		OK(chubby_contenders(h, &list, NULL));
		found = list.count;
		CHECK(found == 0 || chubby_contender_claim_left_ms(list.items[0]) > 0);
		chubby_contenders_free(&list);
	} while (found != count);
	chubby_close(h);
}

static void bad_arguments(void)
{
	char long_id[CHUBBY_CLAIM_ID_MAX_BYTES + 2] = "";

	memset(long_id, 'x', sizeof(long_id) - 1);
	CHECK(claim("", 0, NULL) == CHUBBY_INVALID_ARGUMENT);
	CHECK(claim("\xff", 0, NULL) == CHUBBY_INVALID_ARGUMENT);
	CHECK(claim(long_id, 0, NULL) == CHUBBY_INVALID_ARGUMENT && !release(long_id + 1));
	CHECK(claim("a", INT64_MAX, NULL) == CHUBBY_INVALID_ARGUMENT);
	CHECK(chubby_claim(NULL, PATH, "a", LIFE_MS, NULL, 0, NULL, NULL, NULL) ==
	      CHUBBY_INVALID_ARGUMENT);
	CHECK(chubby_claim(cell, PATH, "a", LIFE_MS, NULL, CHUBBY_READ, NULL, NULL, NULL) ==
	      CHUBBY_INVALID_ARGUMENT);
	CHECK(chubby_claim_extend(cell, PATH, "a", 999, 0, NULL, NULL) == CHUBBY_INVALID_ARGUMENT);
	CHECK(chubby_claim_extend(cell, PATH, "a", INT64_MAX, 0, NULL, NULL) ==
	      CHUBBY_INVALID_ARGUMENT);
	CHECK(chubby_claim_release(cell, PATH, NULL, NULL, NULL) == CHUBBY_INVALID_ARGUMENT);
	CHECK(chubby_claim_release(cell, NULL, "a", NULL, NULL) == CHUBBY_INVALID_PATH);
}

static void outlasts_its_connection(void)
{
	struct chubby_claim *first, *again;
	struct chubby_call *call;
	uint64_t token;
	const char *id;

	OK(claim(NULL, 0, &first));
	chubby_disconnect(cell);
	OK(chubby_connect(NULL, &cell, NULL));
	id = chubby_claim_id(first);
	OK(chubby_check_sequencer(cell, chubby_claim_sequencer(first), &token, NULL));
	CHECK(token == chubby_claim_token(first) && !chubby_claim_was_held(first));
	CHECK(chubby_claim_left_ms(first) > LIFE_MS / 2 && chubby_claim_left_ms(first) < LIFE_MS);
	CHECK(strstr(chubby_claim_fence_name(first), "/claimed") != NULL);
	OK(claim(id, 0, &again));
	CHECK(chubby_claim_token(again) == token && chubby_claim_was_held(again));
	chubby_claim_free(again);
	CHECK(chubby_claim_extend(cell, PATH, id, LIFE_MS, token + 1, NULL, NULL) ==
	      CHUBBY_LOCK_LOST);
	OK(chubby_claim_extend_start(cell, PATH, id, CHUBBY_CLAIM_LIFE_MAX_MS, token, NULL, NULL,
				     &call, NULL));
	OK(chubby_claim_extend_finish(call, &again, NULL));
	CHECK(chubby_claim_left_ms(again) > LIFE_MS && !release("another"));
	OK(chubby_claim_release_start(cell, PATH, id, NULL, NULL, &call, NULL));
	OK(chubby_claim_release_finish(call, NULL, NULL));
	CHECK(!release(id));
	chubby_claim_free(first);
	chubby_claim_free(again);
}

static void *waiter_run(void *unused)
{
	OK(claim(NULL, 0, NULL));
	return unused;
}

static void abandoned_calls(void)
{
	struct chubby_call *call;
	pthread_t waiter;

	OK(claim("holder", 0, NULL));
	CHECK(claim(NULL, -1, NULL) == CHUBBY_BUSY);
	CHECK(claim("known", 50, NULL) == CHUBBY_DEADLINE_EXCEEDED && release("known"));
	CHECK(claim(NULL, 50, NULL) == CHUBBY_DEADLINE_EXCEEDED);
	contenders_await(1);
	CHECK(pthread_create(&waiter, NULL, waiter_run, NULL) == 0);
	contenders_await(2);
	CHECK(pthread_cancel(waiter) == 0 && pthread_join(waiter, NULL) == 0);
	contenders_await(1);
	OK(chubby_claim_start(cell, PATH, NULL, LIFE_MS, NULL, 0, NULL, NULL, NULL, &call, NULL));
	contenders_await(2);
	OK(chubby_claim_release_start(cell, PATH, "holder", NULL, NULL, NULL, NULL));
	CHECK(chubby_call_wait(call, -1));
	contenders_await(1);
	chubby_call_discard(call);
	contenders_await(0);
}

int main(void)
{
	OK(chubby_connect(NULL, &cell, NULL));
	bad_arguments();
	outlasts_its_connection();
	abandoned_calls();
	chubby_disconnect(cell);
	return 0;
}
