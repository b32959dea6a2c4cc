/*
 * The session core: what a call that is tried again does to other calls of the same handle.
 */
#include "session_fixture.h"

#define HANDLE 9u

static struct wire_grant grant_at(uint64_t revision)
{
	struct wire_grant g = a_grant();

	g.revision = revision;
	return g;
}

static struct connected back(struct client *c, struct connected l, const char *address,
			     uint64_t epoch)
{
	l = fail_over(c, l, address, epoch);
	kept_alive(c, &l, 0, LEASE, epoch);
	return l;
}

/* A multi is sent again after a change of the master, and finds no room there. An older master
 * still grants the lock to a later acquire by the same handle. Then the multi is cancelled: the
 * grant that somebody believes in is none of its own. */
static void grant_told_while_a_multi_waits_to_be_retried(void **state)
{
	const uint32_t handle = HANDLE;
	const struct wire_multi_op op = {
		.kind = WIRE_MULTI_ACQUIRE,
		.handle = {(const uint8_t *)&handle, sizeof(handle)},
	};
	struct reply granted = {.kind = MESSAGE_ACQUIRE}, found = {.kind = MESSAGE_CANCEL};
	struct client c;
	struct connected l;
	int multi, acquire;
	uint64_t id, acquire_id;

	(void)state;
	granted.acquire.grant = found.wait.grant = grant_at(8);
	begin(&c);
	l = client_connect(&c);
	opened(&c, l.link);
	id = call_multi(&c, &op, 1, &multi);
	l = back(&c, l, "d:4", 4);
	call(&c, MESSAGE_ACQUIRE, TIME_NEVER, &acquire);
	acquire_id = sent(&c, MESSAGE_ACQUIRE)->call_id;
	refuse(&c, l.link, id, MESSAGE_MULTI, ERROR_RESOURCE_EXHAUSTED);
	assert_null(done(&c, &multi));
	message(&c, l.link, acquire_id, &granted);
	assert_int_equal(done(&c, &acquire)->reply.error, ERROR_OK);
	session_cancel(c.s, c.now, id);
	look(&c);
	if (sent(&c, MESSAGE_CANCEL) != NULL)
		message(&c, l.link, sent(&c, MESSAGE_CANCEL)->call_id, &found);
	assert_null(sent(&c, MESSAGE_RELEASE));
	end(&c);
}

/* An acquire waits in a queue, and is let in while there is no link: no push tells of it. The next
 * master has no room for the question. It must be asked again some time. */
static void grant_of_the_gap_is_asked_for_again(void **state)
{
	struct reply ticket = {.kind = MESSAGE_ACQUIRE};
	struct client c;
	struct connected l;
	int acquire;
	bool again = false;

	(void)state;
	ticket.acquire.ticket = 5;
	begin(&c);
	l = client_connect(&c);
	opened(&c, l.link);
	call(&c, MESSAGE_ACQUIRE, TIME_NEVER, &acquire);
	message(&c, l.link, sent(&c, MESSAGE_ACQUIRE)->call_id, &ticket);
	l = back(&c, l, "d:4", 4);
	refuse(&c, l.link, sent(&c, MESSAGE_WAIT)->call_id, MESSAGE_WAIT, ERROR_RESOURCE_EXHAUSTED);
	for (int i = 0; i < 50 && !again; i++) {
		at(&c, 2 * NS_PER_S);
		again = sent(&c, MESSAGE_WAIT) != NULL;
		kept_alive(&c, &l, 2 * NS_PER_S, LEASE, 4);
		again = again || sent(&c, MESSAGE_WAIT) != NULL;
	}
	assert_int_equal(session_state(c.s), SESSION_SAFE);
	assert_true(again);
	end(&c);
}

/* The same from the client's side: a release whose caller is gone may still be on its way. Nothing
 * that gets the lock by the same handle may be asked in a way that lets the cell carry out that
 * release afterwards: either it waits, or the window of numbers has left the release behind. */
static void acquire_behind_a_release_that_was_given_up(void **state)
{
	int set, first, second, acquire;
	uint64_t number;
	struct client c;
	struct connected l;

	(void)state;
	begin(&c);
	l = client_connect(&c);
	opened(&c, l.link);
	call_by(&c, 3, MESSAGE_SET_CONTENTS, TIME_NEVER, &set); /* unanswered */
	call(&c, MESSAGE_RELEASE, c.now + 100 * MS, &first);
	number = sent(&c, MESSAGE_RELEASE)->request.number;
	at(&c, 100 * MS);
	assert_int_equal(done(&c, &first)->reply.error, ERROR_OUTCOME_UNKNOWN);
	call(&c, MESSAGE_RELEASE, TIME_NEVER, &second);
	if (sent(&c, MESSAGE_RELEASE) != NULL)
		refuse(&c, l.link, sent(&c, MESSAGE_RELEASE)->call_id, MESSAGE_RELEASE, ERROR_OK);
	call(&c, MESSAGE_ACQUIRE, TIME_NEVER, &acquire);
	if (sent(&c, MESSAGE_ACQUIRE) != NULL)
		assert_true(sent(&c, MESSAGE_ACQUIRE)->request.lowest_unanswered > number);
	end(&c);
}

/* A watch of a path that is sent again does not begin its time anew, or its caller's deadline would
 * end it although a master is there. */
static void held_watch_keeps_its_end(void **state)
{
	struct request watch = {.kind = MESSAGE_WATCH};
	const struct session_request q = {.request = &watch, .deadline_ns = TIME_NEVER};
	struct client c;
	struct connected l;
	int64_t end_ns;

	(void)state;
	watch.watch.path = bytes_of_text("/ls/local/a");
	watch.watch.wait_ns = 3 * NS_PER_S;
	begin(&c);
	l = client_connect(&c);
	end_ns = c.now + watch.watch.wait_ns;
	session_call(c.s, c.now, &q);
	look(&c);
	c.now += 2 * NS_PER_S;
	l = back(&c, l, "d:4", 4);
	assert_int_equal(sent(&c, MESSAGE_WATCH)->request.watch.wait_ns, end_ns - c.now);
	c.now += 2 * NS_PER_S;
	(void)back(&c, l, "e:5", 5);
	assert_int_equal(sent(&c, MESSAGE_WATCH)->request.watch.wait_ns, NS_PER_MS);
	end(&c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(held_watch_keeps_its_end),
		cmocka_unit_test(grant_told_while_a_multi_waits_to_be_retried),
		cmocka_unit_test(grant_of_the_gap_is_asked_for_again),
		cmocka_unit_test(acquire_behind_a_release_that_was_given_up),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
