/*
 * The session core sends changes in the order of their calls, also when it sends them again.
 */
#include "session_fixture.h"

#define DATA 3u
#define WRITES 3

static uint64_t write_begin(struct client *c, void *context)
{
	call_by(c, DATA, MESSAGE_SET_CONTENTS, TIME_NEVER, context);
	return sent(c, MESSAGE_SET_CONTENTS)->call_id;
}

/* The refusals name different times, so the changes become due in the opposite order. */
static void refused_changes_come_again_in_their_order(void **state)
{
	struct reply refusal = {.kind = MESSAGE_SET_CONTENTS, .error = ERROR_UNAVAILABLE};
	int writes[WRITES], close, release, read;
	uint64_t ids[WRITES + 1];
	struct client c;
	struct connected l;

	(void)state;
	begin(&c);
	l = client_connect(&c);
	for (int i = 0; i < WRITES; i++) {
		ids[i] = write_begin(&c, &writes[i]);
		assert_int_equal(sent(&c, MESSAGE_SET_CONTENTS)->request.after, i);
	}
	call(&c, MESSAGE_CLOSE, TIME_NEVER, &close);
	ids[WRITES] = sent(&c, MESSAGE_CLOSE)->call_id;
	for (int i = 0; i <= WRITES; i++) {
		refusal.retry_after_ns = (100 - 10 * i) * MS;
		message(&c, l.link, ids[i], &refusal);
	}
	call_by(&c, 4, MESSAGE_RELEASE, TIME_NEVER, &release);
	assert_null(find(&c, SESSION_SEND));
	call(&c, MESSAGE_GET_STAT, TIME_NEVER, &read);
	assert_non_null(sent(&c, MESSAGE_GET_STAT));
	for (int i = 0; i < 9; i++) {
		at(&c, 10 * MS);
		assert_null(find(&c, SESSION_SEND));
	}
	at(&c, 10 * MS);
	assert_int_equal(c.count, WRITES + 2);
	for (int i = 0; i <= WRITES; i++) {
		assert_int_equal(c.got[i].call_id, ids[i]);
		assert_int_equal(c.got[i].request.after, i);
	}
	assert_int_equal(sent(&c, MESSAGE_RELEASE)->request.after, WRITES);
	end(&c);
}

/* Only a change that follows answered ones may name none. */
static void refused_change_waits_for_earlier_answers(void **state)
{
	int first, second;
	uint64_t first_id;
	struct client c;
	struct connected l;

	(void)state;
	begin(&c);
	l = client_connect(&c);
	first_id = write_begin(&c, &first);
	refuse(&c, l.link, write_begin(&c, &second), MESSAGE_SET_CONTENTS, ERROR_UNAVAILABLE);
	at(&c, 100 * MS);
	assert_null(sent(&c, MESSAGE_SET_CONTENTS));
	refuse(&c, l.link, first_id, MESSAGE_SET_CONTENTS, ERROR_OK);
	assert_int_equal(sent(&c, MESSAGE_SET_CONTENTS)->request.number, 2);
	assert_int_equal(sent(&c, MESSAGE_SET_CONTENTS)->request.after, 0);
	/* Its first attempt had no effect, so the caller may hear of this refusal. */
	refuse(&c, l.link, sent(&c, MESSAGE_SET_CONTENTS)->call_id, MESSAGE_SET_CONTENTS,
	       ERROR_RESOURCE_EXHAUSTED);
	assert_int_equal(done(&c, &second)->reply.error, ERROR_RESOURCE_EXHAUSTED);
	end(&c);
}

/* A write would land after the lock is free. An acquire would get a lock for a closed handle, which
 * the next master rebuilds from its token. */
static void close_waits_behind_a_full_window(void **state)
{
	int writes[SESSION_WINDOW], acquire, close;
	uint64_t first_id;
	struct client c;
	struct connected l;

	(void)state;
	begin(&c);
	l = client_connect(&c);
	first_id = write_begin(&c, &writes[0]);
	for (int i = 1; i < SESSION_WINDOW; i++)
		(void)write_begin(&c, &writes[i]);
	call(&c, MESSAGE_ACQUIRE, TIME_NEVER, &acquire);
	call(&c, MESSAGE_CLOSE, TIME_NEVER, &close);
	assert_null(find(&c, SESSION_SEND));
	refuse(&c, l.link, first_id, MESSAGE_SET_CONTENTS, ERROR_OK);
	assert_true(sent(&c, MESSAGE_ACQUIRE) < sent(&c, MESSAGE_CLOSE));
	assert_int_equal(sent(&c, MESSAGE_CLOSE)->request.after,
			 sent(&c, MESSAGE_ACQUIRE)->request.number);
	end(&c);
}

static void only_undoing_passes_a_change_that_waits_for_it(void **state)
{
	const uint32_t handle = 9;
	const struct wire_multi_op op = {
		.kind = WIRE_MULTI_ACQUIRE,
		.handle = {(const uint8_t *)&handle, sizeof(handle)},
	};
	struct reply granted = {.kind = MESSAGE_ACQUIRE};
	int acquire, multi, release;
	struct client c;
	struct connected l;
	uint64_t id;

	(void)state;
	granted.acquire.grant = a_grant();
	begin(&c);
	l = client_connect(&c);
	call_by(&c, handle, MESSAGE_ACQUIRE, TIME_NEVER, &acquire);
	id = sent(&c, MESSAGE_ACQUIRE)->call_id;
	session_cancel(c.s, c.now, id);
	(void)call_multi(&c, &op, 1, &multi);
	call_by(&c, 4, MESSAGE_RELEASE, TIME_NEVER, &release);
	assert_null(find(&c, SESSION_SEND));
	message(&c, l.link, id, &granted);
	assert_int_equal(count_of(&c, SESSION_SEND), 1);
	refuse(&c, l.link, sent(&c, MESSAGE_RELEASE)->call_id, MESSAGE_RELEASE, ERROR_OK);
	assert_non_null(sent(&c, MESSAGE_MULTI));
	assert_true(sent(&c, MESSAGE_MULTI) < sent(&c, MESSAGE_RELEASE));
	end(&c);
}

/* A master takes a Close behind a change that its log has refused, and an older master takes every
 * Close. The next master rebuilds the handle for that change, and grants it the lock. */
static void close_that_has_overtaken_an_acquire_comes_again(void **state)
{
	const uint32_t handle = 9;
	const struct wire_multi_op op = {
		.kind = WIRE_MULTI_ACQUIRE,
		.handle = {(const uint8_t *)&handle, sizeof(handle)},
	};

	(void)state;
	for (int is_multi = 0; is_multi < 2; is_multi++) {
		const enum message_kind kind = is_multi ? MESSAGE_MULTI : MESSAGE_ACQUIRE;
		uint64_t acquire_id, close_id;
		int acquire, close;
		struct client c;
		struct connected l;

		begin(&c);
		l = client_connect(&c);
		opened(&c, l.link);
		if (is_multi)
			(void)call_multi(&c, &op, 1, &acquire);
		else
			call_by(&c, handle, kind, TIME_NEVER, &acquire);
		acquire_id = sent(&c, kind)->call_id;
		call_by(&c, handle, MESSAGE_CLOSE, TIME_NEVER, &close);
		close_id = sent(&c, MESSAGE_CLOSE)->call_id;
		refuse(&c, l.link, acquire_id, kind, ERROR_UNAVAILABLE);
		refuse(&c, l.link, close_id, MESSAGE_CLOSE, ERROR_OK);
		l = fail_over(&c, l, "b:2", 5);
		kept_alive(&c, &l, 0, LEASE, 5);
		at(&c, 100 * MS);
		assert_non_null(sent(&c, kind));
		assert_non_null(sent(&c, MESSAGE_CLOSE));
		assert_true(sent(&c, kind) < sent(&c, MESSAGE_CLOSE));
		refuse(&c, l.link, acquire_id, kind, ERROR_BUSY);
		refuse(&c, l.link, close_id, MESSAGE_CLOSE, ERROR_OK);
		assert_non_null(done(&c, &close));
		end(&c);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(refused_changes_come_again_in_their_order),
		cmocka_unit_test(refused_change_waits_for_earlier_answers),
		cmocka_unit_test(close_waits_behind_a_full_window),
		cmocka_unit_test(only_undoing_passes_a_change_that_waits_for_it),
		cmocka_unit_test(close_that_has_overtaken_an_acquire_comes_again),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
