/*
 * session: what servers answer, or do not answer, and what the application does at odd moments.
 * Every call ends once, with the truth; what makes no sense changes nothing.
 */
#include "session_fixture.h"

#include <stdio.h>

#include "chubby.h"

/* ---- calls ---------------------------------------------------------------------------------- */

/* Refused for now, a call is sent again under its number: soon, or when it was told to. */
static void comes_back_when_told(void **state)
{
	struct reply r = {.kind = MESSAGE_SET_CONTENTS, .error = ERROR_UNAVAILABLE};
	struct client c;
	struct connected l;
	int a;

	(void)state;
	begin(&c);
	l = client_connect(&c);
	call(&c, MESSAGE_SET_CONTENTS, TIME_NEVER, &a);
	for (int64_t pause = 50 * MS; pause <= 150 * MS; pause += 100 * MS) {
		uint64_t number = sent(&c, MESSAGE_SET_CONTENTS)->request.number;

		r.retry_after_ns = pause == 50 * MS ? 0 : pause;
		message(&c, l.link, sent(&c, MESSAGE_SET_CONTENTS)->call_id, &r);
		assert_null(sent(&c, MESSAGE_SET_CONTENTS));
		assert_int_equal(session_next_tick(c.s), c.now + pause);
		at(&c, pause - 1);
		assert_null(sent(&c, MESSAGE_SET_CONTENTS));
		at(&c, 1);
		assert_int_equal(sent(&c, MESSAGE_SET_CONTENTS)->request.number, number);
	}
	assert_null(done(&c, &a));
	end(&c);
}

/* A call that hears that the session is over had no effect at its first attempt; at a later one
 * nobody knows. To a question about a sequencer it is an answer like any other. */
static void told_by_a_call(void **state)
{
	struct client c;
	struct connected l;
	int a;

	(void)state;
	for (int attempt = 1; attempt <= 2; attempt++) {
		begin(&c);
		l = client_connect(&c);
		opened(&c, l.link);
		call(&c, MESSAGE_SET_CONTENTS, TIME_NEVER, &a);
		if (attempt == 2) {
			l = fail_over(&c, l, "e:5", 4);
			kept_alive(&c, &l, 0, LEASE, 4);
		}
		refuse(&c, l.link, sent(&c, MESSAGE_SET_CONTENTS)->call_id, MESSAGE_SET_CONTENTS,
		       ERROR_SESSION_EXPIRED);
		assert_int_equal(done(&c, &a)->reply.error,
				 attempt == 1 ? ERROR_SESSION_EXPIRED : ERROR_OUTCOME_UNKNOWN);
		assert_int_equal(session_state(c.s), SESSION_EXPIRED);
		assert_true(find(&c, SESSION_NEWS) < done(&c, &a));
		end(&c);
	}
	begin(&c);
	l = client_connect(&c);
	call(&c, MESSAGE_CHECK_SEQUENCER, TIME_NEVER, &a);
	refuse(&c, l.link, sent(&c, MESSAGE_CHECK_SEQUENCER)->call_id, MESSAGE_CHECK_SEQUENCER,
	       ERROR_SESSION_EXPIRED);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_SESSION_EXPIRED);
	assert_int_equal(session_state(c.s), SESSION_SAFE);
	end(&c);
}

/* Close never fails: not at its deadline, after which it goes on, nor when all is over. */
static void close_never_fails(void **state)
{
	struct client c;
	struct connected l;
	int a, b;

	(void)state;
	begin(&c);
	l = client_connect(&c);
	opened(&c, l.link);
	call(&c, MESSAGE_CLOSE, START + 100 * MS, &a);
	uint64_t close = sent(&c, MESSAGE_CLOSE)->call_id;
	at(&c, 100 * MS);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_OK);
	message(&c, l.link, close, &(struct reply){.kind = MESSAGE_CLOSE});
	assert_null(done(&c, &a));

	opened(&c, l.link);
	message(&c, l.link, 0, &(struct reply){.kind = MESSAGE_SESSION_ENDED});
	assert_int_equal(session_state(c.s), SESSION_EXPIRED);
	call(&c, MESSAGE_CLOSE, TIME_NEVER, &a);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_OK);
	call(&c, MESSAGE_GET_STAT, TIME_NEVER, &b);
	assert_int_equal(done(&c, &b)->reply.error, ERROR_SESSION_EXPIRED);
	session_close(c.s, c.now, c.now);
	session_close(c.s, c.now, c.now);
	look(&c);
	assert_int_equal(session_state(c.s), SESSION_CLOSED);
	call(&c, MESSAGE_GET_STAT, TIME_NEVER, &b);
	assert_int_equal(done(&c, &b)->reply.error, ERROR_CANCELLED);
	end(&c);
}

/* Closing may meet the end of the time for connecting, and a server that is gone. */
static void closing_at_odd_moments(void **state)
{
	struct client c;
	struct connected l;

	(void)state;
	begin(&c);
	c.now += 10 * NS_PER_S;
	session_close(c.s, c.now, c.now + NS_PER_S);
	look(&c);
	assert_int_equal(session_state(c.s), SESSION_CLOSED);
	assert_int_equal(count_of(&c, SESSION_NEWS), 1);
	session_close(c.s, c.now, c.now + NS_PER_S);
	end(&c);

	begin(&c);
	l = client_connect(&c);
	session_close(c.s, c.now, c.now + NS_PER_S);
	look(&c);
	assert_non_null(sent(&c, MESSAGE_END_SESSION));
	/* Nothing but the answer to the goodbye counts any more. */
	refuse(&c, l.link, l.keepalive, MESSAGE_KEEP_ALIVE, ERROR_SESSION_EXPIRED);
	assert_null(find(&c, SESSION_NEWS));
	session_link_lost(c.s, c.now, l.link,
			  &(struct reply){.kind = MESSAGE_KEEP_ALIVE,
					  .error = ERROR_SESSION_EXPIRED});
	look(&c);
	assert_int_equal(session_state(c.s), SESSION_CLOSED);
	end(&c);
	session_free(NULL);
}

/* Without a lease it is still connecting when it says goodbye. Both end at once: it closes once. */
static void closing_without_a_lease(void **state)
{
	struct reply created = {.kind = MESSAGE_CREATE_SESSION, .epoch = {3}};
	struct client c;

	(void)state;
	begin(&c);
	answer_question(&c, find(&c, SESSION_ASK)->question, "c:3", 3);
	created.create_session.session.n = 77;
	message(&c, find(&c, SESSION_CONNECT)->link, sent(&c, MESSAGE_CREATE_SESSION)->call_id,
		&created);
	session_close(c.s, c.now, c.now + NS_PER_S);
	look(&c);
	assert_non_null(sent(&c, MESSAGE_END_SESSION));
	at(&c, 10 * NS_PER_S);
	assert_int_equal(session_state(c.s), SESSION_CLOSED);
	assert_int_equal(count_of(&c, SESSION_NEWS), 1);
	end(&c);
}

/* A cancel of what nobody waits for, or nobody knows, does nothing; nor does an answer that comes
 * twice. What was cancelled on its way and took no effect is not sent again. */
static void cancelled_twice(void **state)
{
	struct reply queued = {.kind = MESSAGE_ACQUIRE};
	struct client c;
	struct connected l;
	uint64_t open, acquire;
	int a, b;

	(void)state;
	begin(&c);
	l = client_connect(&c);
	open = call_open(&c, WIRE_CREATE_MAY, TIME_NEVER, &a);
	for (int i = 0; i < 2; i++) {
		session_cancel(c.s, c.now, open);
		look(&c);
		assert_int_equal(done(&c, &a) != NULL, i == 0);
	}
	refuse(&c, l.link, open, MESSAGE_OPEN, ERROR_UNAVAILABLE);
	at(&c, 100 * MS);
	assert_null(find(&c, SESSION_SEND));
	session_cancel(c.s, c.now, 12345);

	call(&c, MESSAGE_ACQUIRE, TIME_NEVER, &b);
	acquire = sent(&c, MESSAGE_ACQUIRE)->call_id;
	queued.acquire.ticket = 500;
	message(&c, l.link, acquire, &queued);
	refuse(&c, l.link, acquire, MESSAGE_ACQUIRE, ERROR_HANDLE_STALE);
	message(&c, l.link, 12345, &queued);
	assert_null(done(&c, &b));
	end(&c);
}

/* So many calls are on the link at one time, and the next goes when one is answered. */
static void calls_wait_their_turn(void **state)
{
	static int contexts[SESSION_IN_FLIGHT_MAX + 1];
	struct client c;
	struct connected l;
	uint64_t first = 0;

	(void)state;
	begin(&c);
	l = client_connect(&c);
	for (uint32_t i = 0; i <= SESSION_IN_FLIGHT_MAX; i++) {
		call(&c, MESSAGE_GET_STAT, TIME_NEVER, &contexts[i]);
		assert_int_equal(sent(&c, MESSAGE_GET_STAT) != NULL, i < SESSION_IN_FLIGHT_MAX);
		if (i == 0)
			first = sent(&c, MESSAGE_GET_STAT)->call_id;
	}
	refuse(&c, l.link, first, MESSAGE_GET_STAT, ERROR_HANDLE_STALE);
	assert_non_null(sent(&c, MESSAGE_GET_STAT));
	end(&c);
}

/* A handle that is too long to be one is not closed by itself, nor released. */
static void handles_too_long(void **state)
{
	static uint8_t large[WIRE_HANDLE_MAX_BYTES + 1];
	const struct wire_multi_op ops[] = {
		{.kind = CHUBBY_OP_ACQUIRE, .handle = {large, sizeof(large)}},
		{.kind = CHUBBY_OP_ACQUIRE},
	};
	struct request r = {.kind = MESSAGE_MULTI, .multi = {.count = 2, .ops = ops}};
	struct session_request q = {.request = &r, .deadline_ns = TIME_NEVER};
	struct reply opened_late = {.kind = MESSAGE_OPEN};
	struct client c;
	struct connected l;
	uint64_t id;
	int a, b;

	(void)state;
	begin(&c);
	l = client_connect(&c);
	id = call_open(&c, WIRE_CREATE_MAY, TIME_NEVER, &a);
	session_cancel(c.s, c.now, id);
	look(&c);
	opened_late.open.handle = (struct bytes){large, sizeof(large)};
	message(&c, l.link, id, &opened_late);
	assert_null(find(&c, SESSION_SEND));

	q.context = &b;
	id = session_call(c.s, c.now, &q);
	session_cancel(c.s, c.now, id);
	look(&c);
	/* It undoes nothing, and so keeps nobody waiting. */
	call(&c, MESSAGE_ACQUIRE, TIME_NEVER, &a);
	assert_non_null(sent(&c, MESSAGE_ACQUIRE));
	message(&c, l.link, id, &(struct reply){.kind = MESSAGE_MULTI});
	assert_null(find(&c, SESSION_SEND));
	end(&c);
}

/* ---- the link ------------------------------------------------------------------------------- */

/* What a server refuses for now is tried elsewhere; what it refuses for good ends connecting. */
static void refused_while_connecting(void **state)
{
	static const struct {
		enum error error;
		bool final;
	} cases[] = {
		{ERROR_UNAVAILABLE, false},      {ERROR_RESOURCE_EXHAUSTED, false},
		{ERROR_EPOCH_CHANGED, false},    {ERROR_CANCELLED, false},
		{ERROR_NOT_MASTER, false},       {ERROR_INVALID_ARGUMENT, true},
		{ERROR_PERMISSION_DENIED, true},
	};
	struct client c;

	(void)state;
	for (size_t i = 0; i < 2 * sizeof(cases) / sizeof(cases[0]); i++) {
		enum error error = cases[i / 2].error;
		uint64_t link;

		begin(&c);
		answer_question(&c, find(&c, SESSION_ASK)->question, "c:3", 3);
		link = find(&c, SESSION_CONNECT)->link;
		if (i % 2 == 0) {
			refuse(&c, link, sent(&c, MESSAGE_CREATE_SESSION)->call_id,
			       MESSAGE_CREATE_SESSION, error);
		} else {
			session_link_lost(c.s, c.now, link, &(struct reply){.error = error});
			look(&c);
		}
		assert_int_equal(session_state(c.s),
				 cases[i / 2].final ? SESSION_CLOSED : SESSION_CONNECTING);
		assert_int_equal(find(&c, SESSION_ASK) != NULL, !cases[i / 2].final);
		end(&c);
	}
}

/* A session of no number is none, a link that is silent for too long is given up, one that was
 * lost without a reason or with none is looked for again; other links' news are old. */
static void links_that_are_none(void **state)
{
	struct reply nobody = {.kind = MESSAGE_CREATE_SESSION, .epoch = {3}};
	struct client c;
	uint64_t link;

	(void)state;
	for (int damage = 0; damage < 4; damage++) {
		begin(&c);
		answer_question(&c, find(&c, SESSION_ASK)->question, "c:3", 3);
		link = find(&c, SESSION_CONNECT)->link;
		uint64_t attach = sent(&c, MESSAGE_CREATE_SESSION)->call_id;
		session_link_lost(c.s, c.now, link + 1, NULL);
		message(&c, link + 1, attach, &nobody);
		assert_null(find(&c, SESSION_DISCONNECT));
		/* Nor is there a session yet that could end. */
		message(&c, link, 0, &(struct reply){.kind = MESSAGE_SESSION_ENDED});
		message(&c, link, 0, &(struct reply){.kind = MESSAGE_OPEN});
		assert_int_equal(session_state(c.s), SESSION_CONNECTING);
		if (damage == 0)
			message(&c, link, attach, &nobody);
		if (damage == 1)
			at(&c, SESSION_ATTACH_PATIENCE_NS);
		if (damage >= 2) {
			session_link_lost(c.s, c.now, link,
					  damage == 2 ? NULL : &(struct reply){.error = ERROR_OK});
			look(&c);
		}
		assert_non_null(find(&c, SESSION_DISCONNECT));
		assert_non_null(find(&c, SESSION_ASK));
		end(&c);
	}
}

/* Times that make no sense extend nothing. */
static void leases_that_are_none(void **state)
{
	struct client c;
	struct connected l;
	int64_t before;

	(void)state;
	begin(&c);
	l = client_connect(&c);
	before = session_lease_end(c.s);
	at(&c, NS_PER_S);
	kept_alive(&c, &l, -1, LEASE, 3);
	kept_alive(&c, &l, 0, 0, 3);
	kept_alive(&c, &l, INT64_MAX, LEASE, 3);
	kept_alive(&c, &l, 0, INT64_MAX, 3);
	assert_int_equal(session_lease_end(c.s), before);
	kept_alive(&c, &l, 0, LEASE, 2);
	assert_true(session_lease_end(c.s) > before);
	assert_int_equal(c.s->epoch.n, 3);
	end(&c);
}

/* ---- finding the master --------------------------------------------------------------------- */

/* Addresses that are none are not learnt, nor more than there is room for. */
static void addresses(void **state)
{
	static char many[SESSION_SERVERS_MAX + 8][16];
	static uint8_t endless[WIRE_ADDRESS_MAX_BYTES];
	struct bytes servers[SESSION_SERVERS_MAX + 8 + 2];
	struct reply r = {.kind = MESSAGE_FIND_MASTER};
	struct client c;
	uint64_t question;

	(void)state;
	memset(endless, 'a', sizeof(endless));
	begin(&c);
	servers[0] = (struct bytes){endless, sizeof(endless)};
	servers[1] = (struct bytes){(const uint8_t *)"a\0b", 3};
	for (uint32_t i = 0; i < SESSION_SERVERS_MAX + 8; i++) {
		snprintf(many[i], sizeof(many[i]), "host-%u:1", (unsigned)i);
		servers[i + 2] = bytes_of_text(many[i]);
	}
	r.find_master.servers = servers;
	r.find_master.server_count = sizeof(servers) / sizeof(servers[0]);
	r.find_master.address = servers[1];
	question = find(&c, SESSION_ASK)->question;
	session_answer(c.s, c.now, question, true, &r);
	session_answer(c.s, c.now, question, true, &r); /* once is enough */
	session_answer(c.s, c.now, 0, true, &r);
	look(&c);
	assert_null(find(&c, SESSION_CONNECT));
	assert_string_equal(session_server(c.s, 5), "host-0:1");
	assert_string_equal(session_server(c.s, SESSION_SERVERS_MAX - 1), "host-26:1");
	/* The one without room is no master to go to. */
	at(&c, 400 * MS);
	r.find_master.address = bytes_of_text("host-39:1");
	session_answer(c.s, c.now, find(&c, SESSION_ASK)->question, true, &r);
	look(&c);
	assert_null(find(&c, SESSION_CONNECT));
	end(&c);
}

/* Another cell's server ends connecting, with its words; later it is only no help. */
static void another_cell(void **state)
{
	struct reply r = {.kind = MESSAGE_FIND_MASTER, .error = ERROR_WRONG_CELL};
	struct client c;
	struct connected l;

	(void)state;
	begin(&c);
	r.message = bytes_of_text("this is cell b");
	session_answer(c.s, c.now, find(&c, SESSION_ASK)->question, true, &r);
	assert_int_equal(session_state(c.s), SESSION_CLOSED);
	look(&c);
	assert_int_equal(find(&c, SESSION_NEWS)->reason, ERROR_WRONG_CELL);
	end(&c);

	begin(&c);
	l = client_connect(&c);
	session_link_lost(c.s, c.now, l.link, NULL);
	look(&c);
	session_answer(c.s, c.now, find(&c, SESSION_ASK)->question, true, &r);
	look(&c);
	assert_int_equal(session_state(c.s), SESSION_SAFE);
	end(&c);
}

/* A master that is silent, and named again and again, is asked about less often in the end; one
 * that was none a moment ago is not gone to before that moment is over. */
static void named_again(void **state)
{
	struct client c;
	struct connected l;
	uint32_t early = 0, late = 0;
	int a;

	(void)state;
	begin(&c);
	l = client_connect(&c);
	kept_alive(&c, &l, 0, 5 * LEASE, 3); /* A shorter lease would limit the pauses. */
	call(&c, MESSAGE_GET_STAT, TIME_NEVER, &a);
	for (int64_t passed = 0; passed < 10 * NS_PER_S; passed += 10 * MS) {
		at(&c, 10 * MS);
		for (uint32_t i = 0; i < c.count; i++) {
			if (c.got[i].kind != SESSION_ASK)
				continue;
			early += passed < 2 * NS_PER_S ? 1 : 0;
			late += passed >= 8 * NS_PER_S ? 1 : 0;
			struct reply r = {.kind = MESSAGE_FIND_MASTER, .epoch = {3}};
			r.find_master.address = bytes_of_text("c:3");
			session_answer(c.s, c.now, c.got[i].question, true, &r);
		}
		if (sent(&c, MESSAGE_KEEP_ALIVE) != NULL)
			l.keepalive = sent(&c, MESSAGE_KEEP_ALIVE)->call_id;
	}
	assert_true(late > 0 && late * 3 < early);
	end(&c);

	begin(&c);
	l = client_connect(&c);
	session_link_lost(c.s, c.now, l.link,
			  &(struct reply){.error = ERROR_NOT_MASTER,
					  .master_address = bytes_of_text("c:3")});
	look(&c);
	assert_null(find(&c, SESSION_CONNECT));
	answer_question(&c, find(&c, SESSION_ASK)->question, "c:3", 3);
	assert_null(find(&c, SESSION_CONNECT));
	end(&c);
}

/* The words for a person fit whatever room there is. */
static void words_fit(void **state)
{
	struct client c;
	char text[256], small[10];

	(void)state;
	begin(&c);
	session_trouble(c.s, text, sizeof(text));
	assert_non_null(strstr(text, "0 of 5 servers answer; is the cell running"));
	session_trouble(c.s, small, sizeof(small));
	assert_string_equal(small, "no master");
	end(&c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(comes_back_when_told),
		cmocka_unit_test(told_by_a_call),
		cmocka_unit_test(close_never_fails),
		cmocka_unit_test(closing_at_odd_moments),
		cmocka_unit_test(closing_without_a_lease),
		cmocka_unit_test(cancelled_twice),
		cmocka_unit_test(calls_wait_their_turn),
		cmocka_unit_test(handles_too_long),
		cmocka_unit_test(refused_while_connecting),
		cmocka_unit_test(links_that_are_none),
		cmocka_unit_test(leases_that_are_none),
		cmocka_unit_test(addresses),
		cmocka_unit_test(another_cell),
		cmocka_unit_test(named_again),
		cmocka_unit_test(words_fit),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
