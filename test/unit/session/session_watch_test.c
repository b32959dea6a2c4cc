/*
 * The watch of a handle is asked for on each new link until it is over, and never falls silent
 * without a word.
 */
#include "session_fixture.h"

#define HANDLE 9u /* the handle of call() */

static void watch_answer(struct client *c, uint64_t link, uint64_t call_id, uint64_t revision)
{
	message(c, link, call_id, &(struct reply){.kind = MESSAGE_WATCH, .revision = revision});
}

static struct connected watching(struct client *c)
{
	struct connected at_link;

	begin(c);
	at_link = client_connect(c);
	opened(c, at_link.link);
	call(c, MESSAGE_WATCH, TIME_NEVER, c);
	watch_answer(c, at_link.link, sent(c, MESSAGE_WATCH)->call_id, 100);
	return at_link;
}

static struct connected next_master(struct client *c, struct connected from, uint64_t epoch)
{
	struct connected to = fail_over(c, from, epoch % 2 == 0 ? "b:1" : "c:1", epoch);

	kept_alive(c, &to, 0, LEASE, epoch);
	return to;
}

/* After a rollback the master knows no watches. The application is told to read again after each
 * KeepAlive, and the next master goes on where the last one with watches stopped. */
static void an_older_master_is_no_silence(void **state)
{
	struct client c;
	struct connected at_link = next_master(&c, watching(&c), 20);

	(void)state;
	for (int i = 0; i < 3; i++) {
		refuse(&c, at_link.link, sent(&c, MESSAGE_WATCH)->call_id, MESSAGE_WATCH,
		       ERROR_UNIMPLEMENTED);
		assert_int_equal(count_of(&c, SESSION_EVENTS), 1);
		assert_int_equal(find(&c, SESSION_EVENTS)->event.kind, WIRE_EVENT_LOST);
		assert_int_equal(count_of(&c, SESSION_SEND), 0);
		kept_alive(&c, &at_link, 0, LEASE, 20);
	}
	(void)next_master(&c, at_link, 21);
	assert_int_equal(sent(&c, MESSAGE_WATCH)->request.watch.after, 100);
	end(&c);
}

static void a_watch_ends_with_its_node(void **state)
{
	const struct wire_event gone = {.kind = WIRE_EVENT_HANDLE_INVALID,
					.handle_number = HANDLE,
					.revision = 101};
	const struct reply push = {.kind = MESSAGE_WATCH,
				   .revision = 101,
				   .watch = {.event_count = 1, .events = &gone}};
	struct client c;
	struct connected at_link = watching(&c);

	(void)state;
	assert_non_null(c.s->watches);
	message(&c, at_link.link, 0, &push);
	assert_int_equal(count_of(&c, SESSION_EVENTS), 1);
	assert_null(c.s->watches);
	end(&c);
}

static void changes_before_an_unseen_deletion_are_lost(void **state)
{
	struct client c;
	struct connected at_link = next_master(&c, watching(&c), 20);

	(void)state;
	refuse(&c, at_link.link, sent(&c, MESSAGE_WATCH)->call_id, MESSAGE_WATCH,
	       ERROR_HANDLE_STALE);
	assert_int_equal(count_of(&c, SESSION_EVENTS), 2);
	assert_int_equal(find(&c, SESSION_EVENTS)->event.kind, WIRE_EVENT_LOST);
	assert_null(c.s->watches);
	end(&c);
}

/* The master that has refused is not asked again. The next one may find the right. */
static void a_lost_right_is_no_deletion(void **state)
{
	struct client c;
	struct connected at_link = next_master(&c, watching(&c), 20);

	(void)state;
	refuse(&c, at_link.link, sent(&c, MESSAGE_WATCH)->call_id, MESSAGE_WATCH,
	       ERROR_PERMISSION_DENIED);
	assert_int_equal(count_of(&c, SESSION_EVENTS), 1);
	assert_int_equal(find(&c, SESSION_EVENTS)->event.kind, WIRE_EVENT_LOST);
	assert_int_equal(find(&c, SESSION_EVENTS)->reason, ERROR_PERMISSION_DENIED);
	kept_alive(&c, &at_link, 0, LEASE, 20);
	assert_int_equal(c.s->watches->state, WATCH_UNASKED);
	at_link = next_master(&c, at_link, 21);
	watch_answer(&c, at_link.link, sent(&c, MESSAGE_WATCH)->call_id, 200);
	assert_int_equal(find(&c, SESSION_EVENTS)->event.kind, WIRE_EVENT_LOST);
	assert_int_equal(find(&c, SESSION_EVENTS)->reason, ERROR_OK);
	end(&c);
}

static void a_watch_under_way_ends_with_its_handle(void **state)
{
	struct client c;
	struct connected at_link = watching(&c);
	uint64_t watch, close;

	(void)state;
	call(&c, MESSAGE_WATCH, TIME_NEVER, &watch);
	watch = sent(&c, MESSAGE_WATCH)->call_id;
	call(&c, MESSAGE_CLOSE, TIME_NEVER, &close);
	close = sent(&c, MESSAGE_CLOSE)->call_id;
	watch_answer(&c, at_link.link, watch, 101);
	message(&c, at_link.link, close, &(struct reply){.kind = MESSAGE_CLOSE});
	assert_null(c.s->watches);
	end(&c);
}

/* The same replica is master again, and the link has stood all the time. */
static void a_new_epoch_is_asked_again(void **state)
{
	struct client c;
	struct connected at_link = watching(&c);

	(void)state;
	message(&c, at_link.link, 0, &(struct reply){.kind = MESSAGE_WATCH, .revision = 120});
	kept_alive(&c, &at_link, 0, LEASE, 20);
	assert_true(sent(&c, MESSAGE_KEEP_ALIVE)->request.keep_alive.immediate);
	assert_int_equal(sent(&c, MESSAGE_WATCH)->request.watch.after, 120);
	assert_int_equal(sent(&c, MESSAGE_WATCH)->request.epoch.n, 20);
	end(&c);
}

/* A wait is being cancelled, and its grant is pushed on a new link before the watch stands there.
 * The caller gets the grant with the answer to the Cancel, behind the events. */
static void a_late_grant_overtakes_no_event(void **state)
{
	struct reply push = {.kind = MESSAGE_WAIT_ENDED}, cancelled = {.kind = MESSAGE_CANCEL};
	const struct reply queued = {.kind = MESSAGE_ACQUIRE, .acquire.ticket = 500};
	struct client c;
	struct connected at_link = watching(&c);
	uint64_t watch, cancel;
	int acquire;

	(void)state;
	call(&c, MESSAGE_ACQUIRE, c.now + 500 * MS, &acquire);
	message(&c, at_link.link, sent(&c, MESSAGE_ACQUIRE)->call_id, &queued);
	at(&c, 500 * MS);
	assert_non_null(sent(&c, MESSAGE_CANCEL));
	at_link = next_master(&c, at_link, 20);
	watch = sent(&c, MESSAGE_WATCH)->call_id;
	cancel = sent(&c, MESSAGE_CANCEL)->call_id;
	push.wait_ended.ticket = 500;
	push.wait_ended.handle_number.n = HANDLE;
	push.wait_ended.grant = cancelled.wait.grant = a_grant();
	message(&c, at_link.link, 0, &push);
	assert_null(done(&c, &acquire));
	watch_answer(&c, at_link.link, watch, 120);
	message(&c, at_link.link, cancel, &cancelled);
	assert_int_equal(done(&c, &acquire)->reply.error, ERROR_OK);
	end(&c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_older_master_is_no_silence),
		cmocka_unit_test(a_watch_ends_with_its_node),
		cmocka_unit_test(changes_before_an_unseen_deletion_are_lost),
		cmocka_unit_test(a_lost_right_is_no_deletion),
		cmocka_unit_test(a_watch_under_way_ends_with_its_handle),
		cmocka_unit_test(a_new_epoch_is_asked_again),
		cmocka_unit_test(a_late_grant_overtakes_no_event),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
