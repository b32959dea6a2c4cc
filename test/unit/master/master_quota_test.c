/*
 * What one client may have: beyond it he is refused, with a sentence that names the limit, and the
 * others are served as before. Where nobody has a name, this machine's clients are not told apart.
 */
#include <stdio.h>

#include "access_world.h"
#include "master/master_internal.h"

#define GREEDY "spiffe://local/client/greedy"
#define OTHER "spiffe://local/client/other"

static struct quota *quota_of(struct world *w, const char *name)
{
	struct quota *q;

	HASH_FIND(hh, w->master->quotas, name, strlen(name), q);
	assert_non_null(q);
	return q;
}

static void is_limited(struct world *w, struct request *r, const char *words)
{
	struct reply *a = ask(w, GREEDY, r);

	assert_int_equal(a->error, ERROR_RESOURCE_EXHAUSTED);
	assert_true(a->retry_after_ns > 0);
	assert_non_null(strstr(w->answers[w->answer_count - 1].message, words));
	assert_non_null(strstr(w->answers[w->answer_count - 1].message, "greedy"));
}

static void expect_hits(struct world *w, enum limit_kind kind, uint32_t count, uint32_t max)
{
	const struct limit_hit *h = &master_limit_hits(w->master)->of[kind];

	assert_int_equal(h->count, count);
	assert_int_equal(h->max, max);
	assert_string_equal(h->client, GREEDY);
}

static void new_sessions(void **state)
{
	struct request create = {.kind = MESSAGE_CREATE_SESSION};
	struct request end = {.kind = MESSAGE_END_SESSION};
	struct master_counters counters;
	struct world w;

	(void)state;
	access_world(&w);
	for (int i = 0; i < MASTER_NEW_SESSIONS_OF_ONE_BURST; i++) {
		end.session = session_of(&w, GREEDY);
		assert_int_equal(ask(&w, GREEDY, &end)->error, ERROR_OK);
	}
	is_limited(&w, &create, "1000 new sessions in a second");
	session_of(&w, OTHER);
	world_pass(&w, NS_PER_S);
	for (int i = 0; i < MASTER_NEW_SESSIONS_OF_ONE_PER_S; i++) {
		end.session = session_of(&w, GREEDY);
		assert_int_equal(ask(&w, GREEDY, &end)->error, ERROR_OK);
	}
	is_limited(&w, &create, "1000 new sessions in a second");
	master_counters(w.master, &counters);
	assert_int_equal(counters.limited_new_sessions, 2);
	expect_hits(&w, HIT_NEW_SESSIONS, 2, MASTER_NEW_SESSIONS_OF_ONE_PER_S);
	world_free(&w);
}

/* Property: at each limit the greedy one is refused, and nobody else; what gives back is served. */
static void all_limits(void **state)
{
	struct request create = {.kind = MESSAGE_CREATE_SESSION};
	struct request acquire = {.kind = MESSAGE_ACQUIRE,
				  .acquire = {.mode = WIRE_LOCK_EXCLUSIVE, .lock_delay_ns = -1}};
	struct request wait = {.kind = MESSAGE_WAIT}, release = {.kind = MESSAGE_RELEASE};
	struct request open = {.kind = MESSAGE_OPEN,
			       .open = {.path = bytes_of_text("/ls/local/x"),
					.handle_number = {9},
					.read = true}};
	struct request alive = {.kind = MESSAGE_KEEP_ALIVE, .keep_alive = {.immediate = true}};
	uint8_t first[HANDLE_TOKEN_BYTES], second[HANDLE_TOKEN_BYTES];
	struct world w;
	struct quota *q;
	uint32_t *used;

	(void)state;
	access_world(&w);
	make_node(&w, "/ls/local/x", "");
	open.session = acquire.session = wait.session = release.session = alive.session =
		session_of(&w, GREEDY);
	memcpy(first,
	       open_as(&w, GREEDY, open.session, "/ls/local/x", 1, HANDLE_WRITE, WIRE_CREATE_NEVER)
		       ->open.handle.data,
	       sizeof(first));
	memcpy(second,
	       open_as(&w, GREEDY, open.session, "/ls/local/x", 2, HANDLE_WRITE, WIRE_CREATE_NEVER)
		       ->open.handle.data,
	       sizeof(second));
	acquire.handle = (struct bytes){first, sizeof(first)};
	assert_int_equal(ask(&w, GREEDY, &acquire)->error, ERROR_OK);
	acquire.handle = wait.handle = (struct bytes){second, sizeof(second)};
	assert_true(ask(&w, GREEDY, &acquire)->acquire.ticket != 0);
	release.handle = (struct bytes){first, sizeof(first)};
	q = quota_of(&w, GREEDY);
	used = q->used;
	assert_int_equal(used[QUOTA_SESSIONS], 1);
	assert_int_equal(used[QUOTA_HANDLES], 2);

	used[QUOTA_HELD] += MASTER_HELD_OF_ONE_MAX;
	is_limited(&w, &wait, "100000 calls that wait for a lock");
	used[QUOTA_HELD] -= MASTER_HELD_OF_ONE_MAX;
	used[QUOTA_PENDING] += MASTER_PENDING_OF_ONE_MAX;
	is_limited(&w, &acquire, "10000 changes under way");
	assert_int_equal(ask(&w, GREEDY, &alive)->error, ERROR_OK);
	assert_int_equal(ask(&w, GREEDY, &release)->error, ERROR_OK);
	used[QUOTA_PENDING] -= MASTER_PENDING_OF_ONE_MAX;

	/* The invariants count these two, so the limits are met between two looks at them. */
	used[QUOTA_HANDLES] += MASTER_HANDLES_OF_ONE_MAX;
	open.principal = create.principal = bytes_of_text(GREEDY);
	master_request(w.master, &w.at, (struct call_id){w.next_call++}, (struct stream_id){0},
		       &open);
	used[QUOTA_HANDLES] -= MASTER_HANDLES_OF_ONE_MAX;
	used[QUOTA_SESSIONS] += MASTER_SESSIONS_OF_ONE_MAX;
	master_request(w.master, &w.at, (struct call_id){w.next_call++}, (struct stream_id){0},
		       &create);
	used[QUOTA_SESSIONS] -= MASTER_SESSIONS_OF_ONE_MAX;
	assert_int_equal(w.log_count, 0);
	world_collect(&w);
	assert_non_null(strstr(w.answers[w.answer_count - 2].message, "1000000 open handles"));
	assert_non_null(strstr(w.answers[w.answer_count - 1].message, "50000 sessions"));
	session_of(&w, OTHER);
	expect_hits(&w, HIT_WAITING_CALLS, 1, MASTER_HELD_OF_ONE_MAX);
	expect_hits(&w, HIT_CHANGES, 1, MASTER_PENDING_OF_ONE_MAX);
	expect_hits(&w, HIT_HANDLES, 1, MASTER_HANDLES_OF_ONE_MAX);
	expect_hits(&w, HIT_SESSIONS, 1, MASTER_SESSIONS_OF_ONE_MAX);
	w.master->config.limits.sessions = 2;
	assert_int_equal(ask(&w, GREEDY, &create)->error, ERROR_RESOURCE_EXHAUSTED);
	expect_hits(&w, HIT_CELL_SESSIONS, 1, 2);
	world_free(&w);
}

static uint32_t sessions_from(struct world *w, const char *address, uint32_t count)
{
	struct request create = {.kind = MESSAGE_CREATE_SESSION, .from = bytes_of_text(address)};
	uint32_t made = 0;

	for (uint32_t i = 0; i < count; i++) {
		const struct reply *a = ask(w, "", &create);
		struct request end = {.kind = MESSAGE_END_SESSION};

		if (a->error != ERROR_OK)
			continue;
		made++;
		end.session = a->create_session.session;
		assert_int_equal(ask(w, "", &end)->error, ERROR_OK);
	}
	return made;
}

/* Property: what worked on loopback works; other addresses are clients, whatever their ports. */
static void without_names(void **state)
{
	const uint32_t burst = MASTER_NEW_SESSIONS_OF_ONE_BURST;
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	assert_int_equal(sessions_from(&w, "10.0.0.7:1", burst / 2), burst / 2);
	assert_int_equal(sessions_from(&w, "10.0.0.7:2", burst), burst / 2);
	assert_int_equal(sessions_from(&w, "10.0.0.8:1", 1), 1);
	assert_int_equal(sessions_from(&w, "127.0.0.1:1", burst + 1), burst + 1);
	world_free(&w);
}

/* Property: a new master counts who shows himself, and who is gone needs no memory. */
static void new_masters(void **state)
{
	struct request alive = {.kind = MESSAGE_KEEP_ALIVE, .keep_alive = {.immediate = true}};
	struct world w;

	(void)state;
	access_world(&w);
	alive.session = session_of(&w, GREEDY);
	assert_int_equal(quota_of(&w, GREEDY)->used[QUOTA_SESSIONS], 1);
	world_fail_over(&w);
	assert_null(w.master->quotas);
	assert_int_equal(ask(&w, GREEDY, &alive)->error, ERROR_OK);
	assert_int_equal(quota_of(&w, GREEDY)->used[QUOTA_SESSIONS], 1);
	for (int i = 0; i < 5000; i++) {
		char name[64];
		struct request end = {.kind = MESSAGE_END_SESSION};

		snprintf(name, sizeof(name), "spiffe://local/client/%d", i);
		end.session = session_of(&w, name);
		assert_int_equal(ask(&w, name, &end)->error, ERROR_OK);
		w.at.now_ns += NS_PER_MS;
	}
	assert_true(HASH_COUNT(w.master->quotas) < 2000);
	world_free(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(new_sessions),
		cmocka_unit_test(all_limits),
		cmocka_unit_test(without_names),
		cmocka_unit_test(new_masters),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
