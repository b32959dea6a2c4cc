/*
 * The wait for a lock in the client's session core: one answer to the caller, whatever comes first.
 */
#include "session_fixture.h"

#include "chubby.h"

static struct connected queued(struct client *c, int64_t deadline_ns, void *context)
{
	struct reply r = {.kind = MESSAGE_ACQUIRE};
	struct connected l = client_connect(c);

	r.acquire.ticket = 500;
	call(c, MESSAGE_ACQUIRE, deadline_ns, context);
	message(c, l.link, sent(c, MESSAGE_ACQUIRE)->call_id, &r);
	assert_null(done(c, context));
	return l;
}

static void push_grant(struct client *c, uint64_t link)
{
	struct reply r = {.kind = MESSAGE_WAIT_ENDED};

	r.wait_ended.ticket = 500;
	r.wait_ended.handle_number.n = 9;
	r.wait_ended.grant = a_grant();
	r.wait_ended.grant.fencing_token = 41;
	message(c, link, 0, &r);
}

/* A place in the queue, then the pushed grant: one answer to the caller. */
static void grant_is_pushed(void **state)
{
	struct client c;
	struct connected l;
	int a;

	begin(&c);
	l = queued(&c, TIME_NEVER, &a);
	push_grant(&c, l.link);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_OK);
	assert_int_equal(done(&c, &a)->reply.acquire.grant.fencing_token, 41);
	push_grant(&c, l.link);
	assert_null(done(&c, &a));
	end(&c);
}

/* The push may have gone to the old link: on the new one the ticket is asked for. */
static void ticket_is_asked_for(void **state)
{
	struct reply r = {.kind = MESSAGE_WAIT};
	struct client c;
	struct connected l;
	int a;

	begin(&c);
	l = queued(&c, TIME_NEVER, &a);
	l = fail_over(&c, l, "e:5", 4);
	kept_alive(&c, &l, 0, LEASE, 4);
	assert_null(sent(&c, MESSAGE_ACQUIRE));
	assert_int_equal(sent(&c, MESSAGE_WAIT)->request.wait.ticket, 500);
	r.wait.grant = a_grant();
	message(&c, l.link, sent(&c, MESSAGE_WAIT)->call_id, &r);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_OK);
	end(&c);
}

/* At the deadline the place is given up; the answer to the Cancel decides. */
static void deadline_cancels(void **state)
{
	struct client c;
	struct connected l;
	int a;

	for (int granted = 0; granted <= 1; granted++) {
		struct reply r = {.kind = MESSAGE_CANCEL};

		begin(&c);
		l = queued(&c, START + 500 * MS, &a);
		at(&c, 500 * MS);
		assert_null(done(&c, &a));
		assert_int_equal(sent(&c, MESSAGE_CANCEL)->request.cancel.ticket, 500);
		r.wait.grant.present = granted != 0;
		message(&c, l.link, sent(&c, MESSAGE_CANCEL)->call_id, &r);
		assert_int_equal(done(&c, &a)->reply.error,
				 granted ? ERROR_OK : ERROR_DEADLINE_EXCEEDED);
		end(&c);
	}
}

/* The cell tells that the place was given up before it answers the Cancel: to the caller it is the
 * deadline all the same. */
static void deadline_cancels_and_hears_it(void **state)
{
	struct reply r = {.kind = MESSAGE_WAIT_ENDED, .error = ERROR_CANCELLED};
	struct client c;
	struct connected l;
	int a;

	begin(&c);
	l = queued(&c, START + 500 * MS, &a);
	at(&c, 500 * MS);
	assert_non_null(sent(&c, MESSAGE_CANCEL));
	r.wait_ended.ticket = 500;
	r.wait_ended.handle_number.n = 9;
	message(&c, l.link, 0, &r);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_DEADLINE_EXCEEDED);
	end(&c);
}

/* Poison ends the wait at once; a grant that was faster than the Cancel is given back. */
static void poison_undoes(void **state)
{
	struct client c;
	struct connected l;
	int a;

	begin(&c);
	l = queued(&c, TIME_NEVER, &a);
	session_poison(c.s, c.now, 9);
	look(&c);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_CANCELLED);
	assert_non_null(sent(&c, MESSAGE_CANCEL));
	push_grant(&c, l.link);
	assert_null(done(&c, &a));
	assert_non_null(sent(&c, MESSAGE_RELEASE));
	end(&c);
}

/* While a place in the queue is given back, what claims the lock by the same handle waits, alone
 * or in a multi; what claims another one does not. */
static void claims_wait_for_undo(void **state)
{
	static const uint8_t token[4] = {9}, other[4] = {8}; /* the first: as call() has it */
	const struct wire_multi_op same = {.kind = CHUBBY_OP_ACQUIRE,
					   .handle = {token, sizeof(token)}};
	const struct wire_multi_op another = {.kind = CHUBBY_OP_ACQUIRE,
					      .handle = {other, sizeof(other)}};
	struct reply r = {.kind = MESSAGE_CANCEL};
	struct client c;
	struct connected l;
	uint64_t cancel;
	int a, b;

	for (int multi = 0; multi <= 1; multi++) {
		begin(&c);
		l = queued(&c, TIME_NEVER, &a);
		session_poison(c.s, c.now, 9);
		look(&c);
		cancel = sent(&c, MESSAGE_CANCEL)->call_id;
		call_multi(&c, &another, 1, &b);
		assert_non_null(sent(&c, MESSAGE_MULTI));
		if (multi)
			call_multi(&c, &same, 1, &b);
		else
			call(&c, MESSAGE_ACQUIRE, TIME_NEVER, &b);
		assert_null(find(&c, SESSION_SEND));
		message(&c, l.link, cancel, &r);
		assert_non_null(sent(&c, multi ? MESSAGE_MULTI : MESSAGE_ACQUIRE));
		end(&c);
	}
}

/* A grant that arrives after the lease ran out is not believed, but asked for again. */
static void grant_in_jeopardy_is_not_believed(void **state)
{
	struct reply r = {.kind = MESSAGE_WAIT, .error = ERROR_SESSION_EXPIRED};
	struct client c;
	struct connected l, old;
	int a;

	begin(&c);
	old = queued(&c, TIME_NEVER, &a);
	c.now += LEASE; /* the process was stopped: the push has lain in the socket */
	push_grant(&c, old.link);
	assert_int_equal(session_state(c.s), SESSION_JEOPARDY);
	assert_null(done(&c, &a));
	answer_question(&c, find(&c, SESSION_ASK)->question, "e:5", 4);
	l.link = find(&c, SESSION_CONNECT)->link;
	l.keepalive = sent(&c, MESSAGE_KEEP_ALIVE)->call_id;
	refuse(&c, l.link, l.keepalive, MESSAGE_KEEP_ALIVE, ERROR_SESSION_EXPIRED);
	assert_int_equal(done(&c, &a)->reply.error, r.error);
	end(&c);
}

/* Property: who does not want to wait for the lock, and waits for a master in vain, is told so and
 * not that the lock is taken. The lock that was granted after all is given back. */
static void try_without_an_answer(void **state)
{
	struct request r = {.kind = MESSAGE_ACQUIRE, .acquire = {.try_only = true}};
	struct reply granted = {.kind = MESSAGE_ACQUIRE};
	struct session_request q = {.request = &r};
	struct connected l;
	struct client c;
	uint64_t id;
	int a;

	(void)state;
	begin(&c);
	l = client_connect(&c);
	q.context = &a;
	q.deadline_ns = c.now + 100 * MS;
	session_call(c.s, c.now, &q);
	look(&c);
	id = sent(&c, MESSAGE_ACQUIRE)->call_id;
	at(&c, 101 * MS);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_UNAVAILABLE);
	granted.acquire.grant = a_grant();
	message(&c, l.link, id, &granted);
	assert_null(done(&c, &a));
	assert_non_null(sent(&c, MESSAGE_RELEASE));
	end(&c);
}

/* A close gives up in the tick that comes with the answer to another call. */
static void close_that_gives_up_takes_no_message(void **state)
{
	struct client c;
	struct connected l;
	int read, close;
	uint64_t id;

	(void)state;
	begin(&c);
	l = client_connect(&c);
	call(&c, MESSAGE_GET_CONTENTS_AND_STAT, TIME_NEVER, &read);
	id = sent(&c, MESSAGE_GET_CONTENTS_AND_STAT)->call_id;
	call_by(&c, 3, MESSAGE_CLOSE, c.now + 100 * MS, &close);
	c.now += 100 * MS;
	refuse(&c, l.link, id, MESSAGE_GET_CONTENTS_AND_STAT, ERROR_OK);
	assert_int_equal(done(&c, &close)->reply.error, ERROR_OK);
	assert_false(done(&c, &close)->takes_message);
	assert_true(done(&c, &read)->takes_message);
	end(&c);
}

/* The grant of a later acquire shows that an earlier wait of the handle is over. */
static void wait_that_is_over_takes_no_message(void **state)
{
	struct reply granted = {.kind = MESSAGE_ACQUIRE};
	struct client c;
	struct connected l;
	int first, second;

	(void)state;
	granted.acquire.grant = a_grant();
	begin(&c);
	l = queued(&c, TIME_NEVER, &first);
	call(&c, MESSAGE_ACQUIRE, TIME_NEVER, &second);
	message(&c, l.link, sent(&c, MESSAGE_ACQUIRE)->call_id, &granted);
	assert_int_equal(done(&c, &first)->reply.error, ERROR_OK);
	assert_false(done(&c, &first)->takes_message);
	assert_true(done(&c, &second)->takes_message);
	end(&c);
}

/* The end of a session ends its closes with OK. */
static void close_in_an_ended_session_takes_no_message(void **state)
{
	struct client c;
	struct connected l;
	int close;

	(void)state;
	begin(&c);
	l = client_connect(&c);
	opened(&c, l.link);
	opened(&c, l.link);
	call(&c, MESSAGE_CLOSE, TIME_NEVER, &close);
	refuse(&c, l.link, 0, MESSAGE_SESSION_ENDED, ERROR_SESSION_EXPIRED);
	assert_int_equal(done(&c, &close)->reply.error, ERROR_OK);
	assert_false(done(&c, &close)->takes_message);
	end(&c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(grant_is_pushed),
		cmocka_unit_test(ticket_is_asked_for),
		cmocka_unit_test(deadline_cancels),
		cmocka_unit_test(deadline_cancels_and_hears_it),
		cmocka_unit_test(poison_undoes),
		cmocka_unit_test(claims_wait_for_undo),
		cmocka_unit_test(grant_in_jeopardy_is_not_believed),
		cmocka_unit_test(try_without_an_answer),
		cmocka_unit_test(close_that_gives_up_takes_no_message),
		cmocka_unit_test(wait_that_is_over_takes_no_message),
		cmocka_unit_test(close_in_an_ended_session_takes_no_message),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
