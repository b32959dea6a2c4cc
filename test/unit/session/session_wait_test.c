/*
 * The wait for a lock: whatever the question for a place in the queue, or the Cancel of it, is
 * answered with, the caller is told once and the truth. And a session that was waited for too long.
 */
#include "session_fixture.h"

struct asked {
	struct connected l;
	uint64_t wait; /* the question that is under way */
};

/* In the queue, and asking for the place on a new link. */
static struct asked asked(struct client *c, int64_t deadline_ns, void *context)
{
	struct reply r = {.kind = MESSAGE_ACQUIRE};
	struct asked q;

	begin(c);
	q.l = client_connect(c);
	r.acquire.ticket = 500;
	call(c, MESSAGE_ACQUIRE, deadline_ns, context);
	message(c, q.l.link, sent(c, MESSAGE_ACQUIRE)->call_id, &r);
	q.l = fail_over(c, q.l, "e:5", 4);
	kept_alive(c, &q.l, 0, LEASE, 4);
	q.wait = sent(c, MESSAGE_WAIT)->call_id;
	assert_null(done(c, context));
	return q;
}

static void push(struct client *c, uint64_t link, uint64_t ticket, uint64_t handle, enum error e,
		 bool granted)
{
	struct reply r = {.kind = MESSAGE_WAIT_ENDED, .error = e};

	r.wait_ended.ticket = ticket;
	r.wait_ended.handle_number.n = handle;
	r.wait_ended.grant.present = granted;
	message(c, link, 0, &r);
}

/* Held for long enough, or by a master of another epoch: it is asked again. */
static void asked_again(void **state)
{
	struct reply r = {.kind = MESSAGE_WAIT, .error = ERROR_DEADLINE_EXCEEDED};
	struct client c;
	struct asked q;
	int a;

	(void)state;
	q = asked(&c, TIME_NEVER, &a);
	message(&c, q.l.link, q.wait, &r);
	assert_int_equal(sent(&c, MESSAGE_WAIT)->request.wait.ticket, 500);
	r.error = ERROR_EPOCH_CHANGED;
	for (uint64_t epoch = 9; epoch > 7; epoch--) {
		r.epoch.n = epoch;
		message(&c, q.l.link, sent(&c, MESSAGE_WAIT)->call_id, &r);
		assert_int_equal(sent(&c, MESSAGE_WAIT)->request.epoch.n, 9);
		assert_int_equal(c.s->epoch.n, 9);
	}
	assert_null(done(&c, &a));
	end(&c);
}

/* Who is no master any more says who is. */
static void asked_elsewhere(void **state)
{
	struct reply r = {.kind = MESSAGE_WAIT, .error = ERROR_NOT_MASTER};
	struct client c;
	struct asked q;
	int a;

	(void)state;
	q = asked(&c, TIME_NEVER, &a);
	r.master_address = bytes_of_text("a:1");
	message(&c, q.l.link, q.wait, &r);
	assert_int_equal(find(&c, SESSION_DISCONNECT)->link, q.l.link);
	assert_string_equal(session_server(c.s, find(&c, SESSION_CONNECT)->server), "a:1");
	assert_null(done(&c, &a));
	end(&c);
}

/* What only says that the question is not held leaves the place; the push brings the lock. */
static void not_held_but_waiting(void **state)
{
	static const enum error errors[] = {ERROR_CANCELLED, ERROR_RESOURCE_EXHAUSTED,
					    ERROR_UNAVAILABLE};
	struct client c;
	int a;

	(void)state;
	for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++) {
		struct asked q = asked(&c, TIME_NEVER, &a);

		refuse(&c, q.l.link, q.wait, MESSAGE_WAIT, errors[i]);
		assert_null(find(&c, SESSION_SEND));
		/* News of other places are not about this one. */
		push(&c, q.l.link, 501, 9, ERROR_OK, true);
		push(&c, q.l.link, 500, 8, ERROR_OK, true);
		assert_null(done(&c, &a));
		push(&c, q.l.link, 500, 9, ERROR_OK, true);
		assert_int_equal(done(&c, &a)->reply.error, ERROR_OK);
		end(&c);
	}
}

/* A client that may not lock any more may not ask about its place in the queue either. But it still
 * has the place, and gets the lock in its turn: it gives both back. */
static void right_lost_meanwhile(void **state)
{
	struct reply granted = {.kind = MESSAGE_CANCEL};
	struct client c;
	struct asked q;
	int a;

	(void)state;
	granted.wait.grant = a_grant();
	q = asked(&c, TIME_NEVER, &a);
	refuse(&c, q.l.link, q.wait, MESSAGE_WAIT, ERROR_PERMISSION_DENIED);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_PERMISSION_DENIED);
	assert_non_null(sent(&c, MESSAGE_CANCEL));
	assert_int_equal(sent(&c, MESSAGE_CANCEL)->request.cancel.ticket, 500);
	message(&c, q.l.link, sent(&c, MESSAGE_CANCEL)->call_id, &granted);
	assert_non_null(sent(&c, MESSAGE_RELEASE));
	assert_null(done(&c, &a));
	end(&c);
}

/* What ends the wait ends it with its reason; no reason at all is told as a cancel. */
static void ended(void **state)
{
	static const struct {
		enum error said, told;
	} cases[] = {
		{ERROR_NOT_HELD, ERROR_CANCELLED},
		{ERROR_HANDLE_STALE, ERROR_HANDLE_STALE},
		{ERROR_SESSION_EXPIRED, ERROR_SESSION_EXPIRED},
		{ERROR_OK, ERROR_CANCELLED},
	};
	struct client c;
	int a;

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct asked q = asked(&c, TIME_NEVER, &a);

		refuse(&c, q.l.link, q.wait, MESSAGE_WAIT, cases[i].said);
		assert_int_equal(done(&c, &a)->reply.error, cases[i].told);
		end(&c);
	}
	for (int said = 0; said < 2; said++) {
		struct asked q = asked(&c, TIME_NEVER, &a);

		push(&c, q.l.link, 500, 9, said ? ERROR_DEADLINE_EXCEEDED : ERROR_OK, false);
		assert_int_equal(done(&c, &a)->reply.error,
				 said ? ERROR_DEADLINE_EXCEEDED : ERROR_CANCELLED);
		end(&c);
	}
}

/* A caller whose wait ends with the session finds the session expired. */
static void ended_with_the_session(void **state)
{
	struct client c;
	int a;
	struct asked q = asked(&c, TIME_NEVER, &a);

	(void)state;
	push(&c, q.l.link, 500, 9, ERROR_SESSION_EXPIRED, false);
	assert_null(done(&c, &a));
	refuse(&c, q.l.link, 0, MESSAGE_SESSION_ENDED, ERROR_SESSION_EXPIRED);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_SESSION_EXPIRED);
	assert_true(find(&c, SESSION_NEWS) < done(&c, &a));
	end(&c);
}

/* After its deadline a place that is gone is a wait that was not granted in time. */
static void ended_late(void **state)
{
	static const struct {
		enum error said, told;
	} cases[] = {
		{ERROR_NOT_HELD, ERROR_DEADLINE_EXCEEDED},
		{ERROR_OK, ERROR_DEADLINE_EXCEEDED},
		{ERROR_HANDLE_STALE, ERROR_HANDLE_STALE},
	};
	struct client c;
	int a;

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct asked q = asked(&c, START + 500 * MS, &a);
		uint64_t cancel;

		at(&c, 500 * MS);
		cancel = sent(&c, MESSAGE_CANCEL)->call_id;
		assert_null(done(&c, &a));
		refuse(&c, q.l.link, cancel, MESSAGE_CANCEL, cases[i].said);
		assert_int_equal(done(&c, &a)->reply.error, cases[i].told);
		end(&c);
	}
	struct asked q = asked(&c, START + 500 * MS, &a);
	at(&c, 500 * MS);
	refuse(&c, q.l.link, q.wait, MESSAGE_WAIT, ERROR_NOT_HELD);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_DEADLINE_EXCEEDED);
	end(&c);
}

/* A link that is up while the lease is not: a grant on it may be long gone. When there is a lease
 * again the place is asked for, and what is said then is believed. */
static void grant_before_the_lease(void **state)
{
	struct reply granted = {.kind = MESSAGE_WAIT};
	struct reply short_lease = {.kind = MESSAGE_KEEP_ALIVE, .epoch = {5}};
	struct client c;
	struct asked q;
	int a;

	(void)state;
	q = asked(&c, TIME_NEVER, &a);
	granted.wait.grant = a_grant();
	at(&c, LEASE);
	assert_int_equal(session_state(c.s), SESSION_JEOPARDY);
	answer_question(&c, find(&c, SESSION_ASK)->question, "a:1", 5);
	q.l.link = find(&c, SESSION_CONNECT)->link;
	q.l.keepalive = sent(&c, MESSAGE_KEEP_ALIVE)->call_id;
	c.now += 100 * MS;
	short_lease.keep_alive.left_ns = 1;
	message(&c, q.l.link, q.l.keepalive, &short_lease);
	assert_int_equal(session_state(c.s), SESSION_JEOPARDY);
	message(&c, q.l.link, sent(&c, MESSAGE_WAIT)->call_id, &granted);
	assert_null(done(&c, &a));
	/* So short a lease has it ask for more at once. */
	q.l.keepalive = sent(&c, MESSAGE_KEEP_ALIVE)->call_id;
	kept_alive(&c, &q.l, 0, LEASE, 5);
	assert_int_equal(session_state(c.s), SESSION_SAFE);
	message(&c, q.l.link, sent(&c, MESSAGE_WAIT)->call_id, &granted);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_OK);
	end(&c);
}

/* A late message of an old connection may take the session's pushes away, and with them the grant
 * (grant_to_a_dead_stream in test/sim/scenarios/seeds.txt). The master says that this may be so. */
static void push_was_lost(void **state)
{
	struct reply told = {.kind = MESSAGE_KEEP_ALIVE, .epoch = {4}};
	struct reply granted = {.kind = MESSAGE_WAIT};
	struct client c;
	struct asked q;
	int a;

	(void)state;
	q = asked(&c, TIME_NEVER, &a);
	refuse(&c, q.l.link, q.wait, MESSAGE_WAIT, ERROR_RESOURCE_EXHAUSTED);
	told.keep_alive.left_ns = LEASE;
	told.keep_alive.failed_over = true;
	message(&c, q.l.link, q.l.keepalive, &told);
	assert_int_equal(sent(&c, MESSAGE_WAIT)->request.wait.ticket, 500);
	granted.wait.grant = a_grant();
	message(&c, q.l.link, sent(&c, MESSAGE_WAIT)->call_id, &granted);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_OK);
	end(&c);
}

/* A session that was over before the answer that made it came is forgotten, and another is asked
 * for: kept, it would be the session of every later attempt. */
static void made_too_late(void **state)
{
	struct reply created = {.kind = MESSAGE_CREATE_SESSION, .epoch = {3}};
	struct client c;
	uint64_t link;

	(void)state;
	begin(&c);
	answer_question(&c, find(&c, SESSION_ASK)->question, "c:3", 3);
	link = find(&c, SESSION_CONNECT)->link;
	created.create_session.session.n = 77;
	created.create_session.lease_ns = MS;
	c.now += 5 * MS;
	message(&c, link, sent(&c, MESSAGE_CREATE_SESSION)->call_id, &created);
	assert_int_equal(session_state(c.s), SESSION_CONNECTING);
	refuse(&c, link, sent(&c, MESSAGE_KEEP_ALIVE)->call_id, MESSAGE_KEEP_ALIVE,
	       ERROR_SESSION_EXPIRED);
	assert_int_equal(session_state(c.s), SESSION_CONNECTING);
	assert_int_equal(session_identity(c.s).n, 0);
	assert_int_equal(find(&c, SESSION_DISCONNECT)->link, link);
	at(&c, 200 * MS);
	(void)client_connect(&c);
	assert_null(session_invariants(c.s));
	end(&c);
}

/* A place in the queue is an answer: however many calls wait, others are sent. */
static void waiting_calls_hold_up_no_other(void **state)
{
	struct client c;
	struct connected l;
	int context;

	(void)state;
	begin(&c);
	l = client_connect(&c);
	for (uint64_t i = 1; i <= 2 * SESSION_WINDOW; i++) {
		struct reply r = {.kind = MESSAGE_ACQUIRE};

		r.acquire.ticket = i;
		call_by(&c, 1000 + (uint32_t)i, MESSAGE_ACQUIRE, TIME_NEVER, &context);
		assert_non_null(sent(&c, MESSAGE_ACQUIRE));
		message(&c, l.link, sent(&c, MESSAGE_ACQUIRE)->call_id, &r);
	}
	call_open(&c, WIRE_CREATE_MAY, TIME_NEVER, &context);
	assert_int_equal(sent(&c, MESSAGE_OPEN)->request.lowest_unanswered,
			 sent(&c, MESSAGE_OPEN)->request.number);
	end(&c);
}

/* A master holds a thousand calls of a session at most, and others want to get through. Each place
 * is asked about once; a grant that comes later is pushed on this link. */
static void many_are_asked_about_in_turns(void **state)
{
	static struct session_action under_way[10 * SESSION_ASKED_MAX];
	struct reply held = {.kind = MESSAGE_WAIT, .error = ERROR_DEADLINE_EXCEEDED};
	struct client c;
	struct connected l;
	uint32_t asked = 0;
	int context;

	(void)state;
	begin(&c);
	l = client_connect(&c);
	for (uint64_t i = 1; i <= 10 * SESSION_ASKED_MAX; i++) {
		struct reply r = {.kind = MESSAGE_ACQUIRE};

		r.acquire.ticket = i;
		call_by(&c, 1000 + (uint32_t)i, MESSAGE_ACQUIRE, TIME_NEVER, &context);
		message(&c, l.link, sent(&c, MESSAGE_ACQUIRE)->call_id, &r);
	}
	l = fail_over(&c, l, "d:4", 4);
	kept_alive(&c, &l, 0, LEASE, 4);
	for (uint32_t answered = 0;; answered++) {
		for (uint32_t i = 0; i < c.count; i++) {
			if (c.got[i].kind != SESSION_SEND || c.got[i].request.kind != MESSAGE_WAIT)
				continue;
			assert_true(asked < 10 * SESSION_ASKED_MAX);
			under_way[asked++] = c.got[i];
		}
		assert_true(asked - answered <= SESSION_ASKED_MAX);
		if (answered == asked)
			break;
		message(&c, l.link, under_way[answered].call_id, &held);
	}
	assert_int_equal(asked, 10 * SESSION_ASKED_MAX);
	end(&c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(waiting_calls_hold_up_no_other),
		cmocka_unit_test(right_lost_meanwhile),
		cmocka_unit_test(asked_again),
		cmocka_unit_test(asked_elsewhere),
		cmocka_unit_test(not_held_but_waiting),
		cmocka_unit_test(ended),
		cmocka_unit_test(ended_with_the_session),
		cmocka_unit_test(ended_late),
		cmocka_unit_test(grant_before_the_lease),
		cmocka_unit_test(made_too_late),
		cmocka_unit_test(push_was_lost),
		cmocka_unit_test(many_are_asked_about_in_turns),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
