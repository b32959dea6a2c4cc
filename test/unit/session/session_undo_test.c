/*
 * Calls that the application ends, and sessions that rest: nothing stays behind in the cell that
 * nobody knows of, and nothing that was lost comes back.
 */
#include "session_fixture.h"

/* ---- cancel --------------------------------------------------------------------------------- */

static uint64_t begun(struct client *c, enum message_kind kind, void *context)
{
	static const uint8_t token[4] = {1, 2, 3, 4};
	struct request r = {.kind = kind, .handle = {token, sizeof(token)}};
	struct session_request q = {
		.request = &r,
		.deadline_ns = TIME_NEVER,
		.handle_number = 9,
		.context = context,
	};
	uint64_t id = session_call(c->s, c->now, &q);

	look(c);
	return id;
}

static void cancel(struct client *c, uint64_t call)
{
	session_cancel(c->s, c->now, call);
	look(c);
}

/* Only the call that is named ends, with CANCELLED, and once; its late answer is ignored. */
static void cancel_ends_one(void **state)
{
	struct client c;
	struct connected l;
	uint64_t a_id, b_id, a_sent;
	int a, b;

	begin(&c);
	l = client_connect(&c);
	a_id = begun(&c, MESSAGE_SET_CONTENTS, &a);
	a_sent = sent(&c, MESSAGE_SET_CONTENTS)->call_id;
	b_id = begun(&c, MESSAGE_GET_STAT, &b);
	cancel(&c, a_id);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_CANCELLED);
	assert_null(done(&c, &b));
	cancel(&c, a_id);
	assert_int_equal(c.count, 0);
	refuse(&c, l.link, a_sent, MESSAGE_SET_CONTENTS, ERROR_OK);
	assert_null(done(&c, &a));
	cancel(&c, b_id);
	assert_int_equal(done(&c, &b)->reply.error, ERROR_CANCELLED);
	cancel(&c, 12345);
	assert_int_equal(c.count, 0);
	end(&c);
}

/* A call that was not sent is forgotten: nothing goes to the cell. */
static void cancel_before_sending(void **state)
{
	struct client c;
	struct connected l;
	uint64_t id, question;
	int a;

	begin(&c);
	client_connect(&c);
	at(&c, LEASE);
	question = find(&c, SESSION_ASK)->question;
	id = call_open(&c, WIRE_CREATE_MAY, TIME_NEVER, &a);
	cancel(&c, id);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_CANCELLED);
	answer_question(&c, question, "d:4", 4);
	l.link = find(&c, SESSION_CONNECT)->link;
	l.keepalive = sent(&c, MESSAGE_KEEP_ALIVE)->call_id;
	kept_alive(&c, &l, 0, LEASE, 4);
	assert_int_equal(session_state(c.s), SESSION_SAFE);
	assert_null(sent(&c, MESSAGE_OPEN));
	end(&c);
}

/* An acquire that was cancelled before its answer: a grant is released, and until that is answered
 * the next acquire of the handle is not sent. */
static void cancelled_acquire_goes_first(void **state)
{
	struct reply granted = {.kind = MESSAGE_ACQUIRE};
	struct client c;
	struct connected l;
	uint64_t id, first;
	int a, b;

	granted.acquire.grant = a_grant();
	begin(&c);
	l = client_connect(&c);
	id = begun(&c, MESSAGE_ACQUIRE, &a);
	first = sent(&c, MESSAGE_ACQUIRE)->call_id;
	cancel(&c, id);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_CANCELLED);
	begun(&c, MESSAGE_ACQUIRE, &b);
	assert_null(sent(&c, MESSAGE_ACQUIRE));
	message(&c, l.link, first, &granted);
	assert_non_null(sent(&c, MESSAGE_RELEASE));
	assert_null(sent(&c, MESSAGE_ACQUIRE));
	refuse(&c, l.link, sent(&c, MESSAGE_RELEASE)->call_id, MESSAGE_RELEASE, ERROR_OK);
	assert_non_null(sent(&c, MESSAGE_ACQUIRE));
	message(&c, l.link, sent(&c, MESSAGE_ACQUIRE)->call_id, &granted);
	assert_int_equal(done(&c, &b)->reply.error, ERROR_OK);
	end(&c);
}

/* A handle whose open was cancelled, or late, is closed when its answer comes. If the link was lost
 * before, the next one is used to look for the handle, with an open that makes nothing. */
static void handle_without_owner_is_closed(void **state)
{
	for (int row = 0; row < 4; row++) {
		bool by_deadline = row % 2 != 0, link_lost = row / 2 != 0;
		struct client c;
		struct connected l;
		uint64_t id, open_id;
		int a;

		begin(&c);
		l = client_connect(&c);
		id = call_open(&c, WIRE_CREATE_MAY, START + 100 * MS, &a);
		open_id = sent(&c, MESSAGE_OPEN)->call_id;
		if (by_deadline)
			at(&c, 100 * MS);
		else
			cancel(&c, id);
		assert_int_equal(done(&c, &a)->reply.error,
				 by_deadline ? ERROR_OUTCOME_UNKNOWN : ERROR_CANCELLED);
		if (link_lost) {
			l = fail_over(&c, l, "e:5", 4);
			kept_alive(&c, &l, 0, LEASE, 4);
			open_id = sent(&c, MESSAGE_OPEN)->call_id;
			assert_int_equal(sent(&c, MESSAGE_OPEN)->request.open.create,
					 WIRE_CREATE_NEVER);
			assert_int_equal(sent(&c, MESSAGE_OPEN)->request.number, 0);
			assert_int_equal(sent(&c, MESSAGE_OPEN)->request.open.path.size,
					 strlen("/ls/local/a"));
		}
		answer_open(&c, l.link, open_id);
		assert_null(done(&c, &a));
		assert_non_null(sent(&c, MESSAGE_CLOSE));
		end(&c);
	}
}

/* Several at once: the locks of a cancelled one are released, and only if it got them. */
static void multi_answered_with(struct client *c, uint64_t link, uint64_t call_id, enum error e)
{
	const struct wire_grant grants[] = {a_grant(), a_grant()};
	struct reply r = {.kind = MESSAGE_MULTI, .error = e};

	if (e == ERROR_OK) {
		r.multi.grant_count = 2;
		r.multi.grants = grants;
	}
	message(c, link, call_id, &r);
}

static void cancelled_multi_releases(void **state)
{
	static const uint8_t one[4] = {1}, two[4] = {2};

	for (int refused = 0; refused <= 1; refused++) {
		struct wire_multi_op ops[] = {
			{.kind = WIRE_MULTI_ACQUIRE, .handle = {one, 4}},
			{.kind = WIRE_MULTI_ACQUIRE - 1},
			{.kind = WIRE_MULTI_ACQUIRE, .handle = {two, 4}},
		};
		struct request r = {.kind = MESSAGE_MULTI};
		struct client c;
		int a;
		struct session_request q = {.request = &r,
					    .deadline_ns = TIME_NEVER,
					    .context = &a};
		struct connected l;
		uint64_t id, multi_id;

		r.multi.ops = ops;
		r.multi.count = 3;
		begin(&c);
		l = client_connect(&c);
		id = session_call(c.s, c.now, &q);
		look(&c);
		multi_id = sent(&c, MESSAGE_MULTI)->call_id;
		cancel(&c, id);
		assert_int_equal(done(&c, &a)->reply.error, ERROR_CANCELLED);
		memset(ops, 0xEE, sizeof(ops)); /* they were the caller's */
		multi_answered_with(&c, l.link, multi_id, refused ? ERROR_LOCK_HELD : ERROR_OK);
		assert_int_equal(count_of(&c, SESSION_SEND), refused ? 0 : 2);
		assert_true((sent(&c, MESSAGE_RELEASE) == NULL) == (refused != 0));
		end(&c);
	}
}

/* Until it is known what a cancelled multi got, and that is given back, nothing else is asked about
 * those locks: a release on its way would take what was acquired anew. */
static void cancelled_multi_goes_first(void **state)
{
	static const uint8_t one[4] = {1, 2, 3, 4}, two[4] = {5};

	for (int refused = 0; refused <= 1; refused++) {
		struct wire_multi_op ops[] = {
			{.kind = WIRE_MULTI_ACQUIRE, .handle = {two, 4}},
			{.kind = WIRE_MULTI_ACQUIRE, .handle = {one, 4}},
		};
		struct request r = {.kind = MESSAGE_MULTI};
		struct client c;
		int a, b, d;
		struct session_request q = {.request = &r,
					    .deadline_ns = TIME_NEVER,
					    .context = &a};
		struct connected l;
		uint64_t id, multi_id, first, second;

		r.multi.ops = ops;
		r.multi.count = 2;
		begin(&c);
		l = client_connect(&c);
		id = session_call(c.s, c.now, &q);
		look(&c);
		multi_id = sent(&c, MESSAGE_MULTI)->call_id;
		cancel(&c, id);
		begun(&c, MESSAGE_RELEASE, &b);
		assert_null(sent(&c, MESSAGE_RELEASE));
		begun(&c, MESSAGE_ACQUIRE, &d);
		assert_null(sent(&c, MESSAGE_ACQUIRE));
		multi_answered_with(&c, l.link, multi_id, refused ? ERROR_BUSY : ERROR_OK);
		if (!refused) {
			assert_int_equal(count_of(&c, SESSION_SEND), 2);
			assert_null(sent(&c, MESSAGE_ACQUIRE));
			first = sent(&c, MESSAGE_RELEASE)->call_id;
			second = first + 1;
			refuse(&c, l.link, first, MESSAGE_RELEASE, ERROR_OK);
			assert_null(sent(&c, MESSAGE_ACQUIRE));
			refuse(&c, l.link, second, MESSAGE_RELEASE, ERROR_OK);
		}
		assert_non_null(sent(&c, MESSAGE_RELEASE));
		assert_non_null(sent(&c, MESSAGE_ACQUIRE));
		end(&c);
	}
}

/* The handle may have released what a cancelled call got, and hold the lock anew by the time that
 * it is given back: so the release names the grant, and ends no other. */
static void gives_back_that_grant(void **state)
{
	struct reply granted = {.kind = MESSAGE_ACQUIRE}, gone = {.kind = MESSAGE_ACQUIRE};
	const struct request *release;
	struct client c;
	struct connected l;
	uint64_t acquire;
	int a;

	(void)state;
	granted.acquire.grant = a_grant();
	gone.acquire.grant.present = true; /* a repeated answer, to a grant that is over */
	for (int over = 0; over <= 1; over++) {
		begin(&c);
		l = client_connect(&c);
		(void)begun(&c, MESSAGE_ACQUIRE, &a);
		message(&c, l.link, sent(&c, MESSAGE_ACQUIRE)->call_id, &granted);
		acquire = begun(&c, MESSAGE_ACQUIRE, &a);
		l.keepalive = sent(&c, MESSAGE_ACQUIRE)->call_id;
		cancel(&c, acquire);
		message(&c, l.link, l.keepalive, over ? &gone : &granted);
		assert_true((sent(&c, MESSAGE_RELEASE) == NULL) == (over != 0));
		release = over ? NULL : &sent(&c, MESSAGE_RELEASE)->request;
		assert_true(over || bytes_equal(release->guard_sequencer, a_grant().sequencer));
		end(&c);
	}
}

/* What gives back is not dropped when a server has no room for it: it would stay taken. */
static void given_back_in_the_end(void **state)
{
	static const enum message_kind kinds[] = {MESSAGE_CLOSE, MESSAGE_RELEASE};
	struct client c;
	struct connected l;
	int a;

	(void)state;
	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
		begin(&c);
		l = client_connect(&c);
		call(&c, kinds[i], TIME_NEVER, &a);
		refuse(&c, l.link, sent(&c, kinds[i])->call_id, kinds[i], ERROR_RESOURCE_EXHAUSTED);
		assert_null(done(&c, &a));
		at(&c, 150 * MS);
		refuse(&c, l.link, sent(&c, kinds[i])->call_id, kinds[i], ERROR_OK);
		assert_int_equal(done(&c, &a)->reply.error, ERROR_OK);
		end(&c);
	}
}

/* ---- no room -------------------------------------------------------------------------------- */

/* A change that is sent again may be refused for want of room, while the log has what came first.
 * Nobody is told that it failed: it is asked about until the cell knows, but not for ever. */
static void refused_repeat_is_asked_again(void **state)
{
	struct reply granted = {.kind = MESSAGE_ACQUIRE};
	struct client c;
	struct connected l;
	int a, b, tries = 0;

	(void)state;
	granted.acquire.grant = a_grant();
	begin(&c);
	l = client_connect(&c);
	(void)begun(&c, MESSAGE_ACQUIRE, &a);
	l = fail_over(&c, l, "d:4", 4);
	kept_alive(&c, &l, 0, LEASE, 4);
	refuse(&c, l.link, sent(&c, MESSAGE_ACQUIRE)->call_id, MESSAGE_ACQUIRE,
	       ERROR_RESOURCE_EXHAUSTED);
	assert_null(done(&c, &a));
	at(&c, 50 * MS);
	assert_int_equal(sent(&c, MESSAGE_ACQUIRE)->request.number, 1);
	message(&c, l.link, sent(&c, MESSAGE_ACQUIRE)->call_id, &granted);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_OK);
	end(&c);

	begin(&c);
	l = client_connect(&c);
	(void)begun(&c, MESSAGE_SET_CONTENTS, &b);
	l = fail_over(&c, l, "d:4", 4);
	kept_alive(&c, &l, 0, LEASE, 4);
	while (done(&c, &b) == NULL && tries++ < 100) {
		if (sent(&c, MESSAGE_SET_CONTENTS) != NULL)
			refuse(&c, l.link, sent(&c, MESSAGE_SET_CONTENTS)->call_id,
			       MESSAGE_SET_CONTENTS, ERROR_RESOURCE_EXHAUSTED);
		else
			at(&c, 50 * MS);
	}
	assert_int_equal(done(&c, &b)->reply.error, ERROR_RESOURCE_EXHAUSTED);
	end(&c);
}

/* ---- rest ----------------------------------------------------------------------------------- */

static void told_idle(struct client *c, uint64_t link)
{
	refuse(c, link, 0, MESSAGE_SESSION_ENDED, ERROR_SESSION_EXPIRED);
}

/* A session that has nothing is ended by the cell: it rests, asks for nothing, and the next call
 * opens another one, under new numbers. */
static void rests_and_wakes(void **state)
{
	struct reply created = {.kind = MESSAGE_CREATE_SESSION, .epoch = {4}};
	struct client c;
	struct connected l;
	uint64_t link;
	int a, b;

	begin(&c);
	l = client_connect(&c);
	call_open(&c, WIRE_CREATE_MAY, TIME_NEVER, &b);
	assert_int_equal(sent(&c, MESSAGE_OPEN)->request.number, 1);
	answer_open(&c, l.link, sent(&c, MESSAGE_OPEN)->call_id);
	call(&c, MESSAGE_CLOSE, TIME_NEVER, &b);
	refuse(&c, l.link, sent(&c, MESSAGE_CLOSE)->call_id, MESSAGE_CLOSE, ERROR_OK);
	told_idle(&c, l.link);
	assert_int_equal(session_state(c.s), SESSION_RESTING);
	assert_int_equal(session_next_tick(c.s), TIME_NEVER);
	at(&c, 3600 * NS_PER_S);
	assert_int_equal(c.count, 0);
	call_open(&c, WIRE_CREATE_MAY, TIME_NEVER, &a);
	assert_int_equal(session_state(c.s), SESSION_CONNECTING);
	answer_question(&c, find(&c, SESSION_ASK)->question, "d:4", 4);
	link = find(&c, SESSION_CONNECT)->link;
	created.create_session.session.n = 78;
	created.create_session.lease_ns = LEASE;
	message(&c, link, sent(&c, MESSAGE_CREATE_SESSION)->call_id, &created);
	assert_int_equal(session_state(c.s), SESSION_SAFE);
	assert_int_equal(sent(&c, MESSAGE_OPEN)->request.session.n, 78);
	assert_int_equal(sent(&c, MESSAGE_OPEN)->request.number, 1);
	answer_open(&c, link, sent(&c, MESSAGE_OPEN)->call_id);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_OK);
	/* Now it has something. */
	told_idle(&c, link);
	assert_int_equal(session_state(c.s), SESSION_EXPIRED);
	end(&c);
}

/* Whoever rests may wake to a cell that was made anew, and counts its epochs from the beginning. */
static void wakes_in_a_new_cell(void **state)
{
	struct client c;
	struct connected l;
	int a;

	(void)state;
	begin(&c);
	l = client_connect(&c);
	told_idle(&c, l.link);
	assert_int_equal(session_state(c.s), SESSION_RESTING);
	call_open(&c, WIRE_CREATE_MAY, TIME_NEVER, &a);
	answer_question(&c, find(&c, SESSION_ASK)->question, "d:4", 1);
	assert_non_null(find(&c, SESSION_CONNECT));
	end(&c);
}

/* The call that met the end of its idle session goes to the next one: refused, or without an
 * answer, which would have come before that news. */
static void call_meets_the_end(void **state)
{
	for (int refused = 0; refused <= 1; refused++) {
		struct client c;
		struct connected l;
		int a;

		begin(&c);
		l = client_connect(&c);
		call_open(&c, WIRE_CREATE_MUST, TIME_NEVER, &a);
		if (refused)
			refuse(&c, l.link, sent(&c, MESSAGE_OPEN)->call_id, MESSAGE_OPEN,
			       ERROR_SESSION_EXPIRED);
		else
			told_idle(&c, l.link);
		assert_null(done(&c, &a));
		assert_int_equal(session_state(c.s), SESSION_CONNECTING);
		assert_non_null(find(&c, SESSION_ASK));
		end(&c);
	}
}

/* One that was sent before by another connection may have been carried out then: nobody knows, and
 * it is not done twice. */
static void repeated_call_meets_the_end(void **state)
{
	struct client c;
	struct connected l;
	int a;

	(void)state;
	begin(&c);
	l = client_connect(&c);
	call_open(&c, WIRE_CREATE_MUST, TIME_NEVER, &a);
	l = fail_over(&c, l, "d:4", 4);
	kept_alive(&c, &l, 0, LEASE, 4);
	assert_non_null(sent(&c, MESSAGE_OPEN));
	told_idle(&c, l.link);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_OUTCOME_UNKNOWN);
	assert_int_equal(session_state(c.s), SESSION_RESTING);
	end(&c);
}

/* Several go there in the order of their coming. */
static void calls_meet_the_end_in_order(void **state)
{
	struct reply created = {.kind = MESSAGE_CREATE_SESSION, .epoch = {4}};
	uint64_t last = 0, link;
	struct client c;
	struct connected l;
	int calls[3];

	(void)state;
	begin(&c);
	l = client_connect(&c);
	for (int i = 0; i < 3; i++)
		call_open(&c, WIRE_CREATE_MUST, TIME_NEVER, &calls[i]);
	told_idle(&c, l.link);
	answer_question(&c, find(&c, SESSION_ASK)->question, "d:4", 4);
	link = find(&c, SESSION_CONNECT)->link;
	created.create_session.session.n = 78;
	created.create_session.lease_ns = LEASE;
	message(&c, link, sent(&c, MESSAGE_CREATE_SESSION)->call_id, &created);
	for (uint32_t i = 0; i < c.count; i++) {
		if (c.got[i].kind != SESSION_SEND || c.got[i].request.kind != MESSAGE_OPEN)
			continue;
		assert_true(c.got[i].call_id > last);
		last = c.got[i].call_id;
	}
	assert_int_not_equal(last, 0);
	end(&c);
}

/* A release, which has the lowest number, and a cancelled acquire of the same lock are sent again
 * on a new link, and more changes wait than the window has room for: undoing needs one of its
 * numbers, so that the release must not wait for it. */
static void a_full_window_is_no_end(void **state)
{
	struct reply granted = {.kind = MESSAGE_ACQUIRE}, ok = {.error = ERROR_OK};
	struct session_action under_way[2 * SESSION_WINDOW];
	int release, acquire, others[SESSION_WINDOW + 6];
	uint32_t ended = 0;
	struct client c;
	struct connected l;
	uint64_t id;

	granted.acquire.grant = a_grant();
	granted.acquire.grant.fencing_token = 5;
	begin(&c);
	l = client_connect(&c);
	(void)begun(&c, MESSAGE_RELEASE, &release);
	id = begun(&c, MESSAGE_ACQUIRE, &acquire);
	l = fail_over(&c, l, "d:4", 4);
	cancel(&c, id);
	for (uint32_t i = 0; i < SESSION_WINDOW + 6; i++)
		(void)begun(&c, MESSAGE_SET_CONTENTS, &others[i]);
	kept_alive(&c, &l, 0, LEASE, 4);
	for (uint32_t next = 0, asked = 0;; next++) {
		for (uint32_t i = 0; i < c.count; i++) {
			const struct session_action *a = &c.got[i];

			ended += a->kind == SESSION_DONE ? 1 : 0;
			if (a->kind == SESSION_SEND && a->request.kind != MESSAGE_KEEP_ALIVE)
				under_way[asked++] = *a;
		}
		if (next == asked)
			break;
		ok.kind = under_way[next].request.kind;
		message(&c, l.link, under_way[next].call_id,
			ok.kind == MESSAGE_ACQUIRE ? &granted : &ok);
	}
	assert_int_equal(ended, SESSION_WINDOW + 7);
	end(&c);
}

/* Nobody is there when it wakes: the call waits as in jeopardy, and fails; the next tries again. */
static void wakes_without_a_master(void **state)
{
	struct client c;
	struct connected l;
	int a, b;

	begin(&c);
	l = client_connect(&c);
	told_idle(&c, l.link);
	call_open(&c, WIRE_CREATE_NEVER, TIME_NEVER, &a);
	at(&c, 45 * NS_PER_S - 1);
	assert_null(done(&c, &a));
	at(&c, 1);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_UNAVAILABLE);
	assert_int_equal(session_state(c.s), SESSION_RESTING);
	call_open(&c, WIRE_CREATE_NEVER, TIME_NEVER, &b);
	assert_int_equal(session_state(c.s), SESSION_CONNECTING);
	assert_non_null(find(&c, SESSION_ASK));
	session_close(c.s, c.now, c.now + NS_PER_S);
	look(&c);
	assert_int_equal(done(&c, &b)->reply.error, ERROR_CANCELLED);
	assert_int_equal(session_state(c.s), SESSION_CLOSED);
	end(&c);
}

/* Whoever had a handle when the grace ran out, or was told so in jeopardy, has lost it for good. */
static void what_had_a_handle_stays_expired(void **state)
{
	struct client c;
	struct connected l;
	int a;

	begin(&c);
	l = client_connect(&c);
	opened(&c, l.link);
	l = fail_over(&c, l, "e:5", 4);
	refuse(&c, l.link, l.keepalive, MESSAGE_KEEP_ALIVE, ERROR_SESSION_EXPIRED);
	assert_int_equal(session_state(c.s), SESSION_EXPIRED);
	call(&c, MESSAGE_CLOSE, TIME_NEVER, &a);
	call_open(&c, WIRE_CREATE_MAY, TIME_NEVER, &a);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_SESSION_EXPIRED);
	assert_int_equal(session_state(c.s), SESSION_EXPIRED);
	assert_null(find(&c, SESSION_ASK));
	end(&c);
}

/* A connection that could not be opened the first time ends with the reason, for its calls too. */
static void first_refusal_is_final(void **state)
{
	struct client c;
	int a;

	begin(&c);
	call_open(&c, WIRE_CREATE_NEVER, TIME_NEVER, &a);
	at(&c, 10 * NS_PER_S);
	assert_int_equal(done(&c, &a)->reply.error, ERROR_UNAVAILABLE);
	assert_int_equal(session_state(c.s), SESSION_CLOSED);
	assert_int_equal(find(&c, SESSION_NEWS)->reason, ERROR_UNAVAILABLE);
	end(&c);
}

/* The master was killed a moment ago: whoever follows it is told, or others would wait for the
 * locks until the session has run out. Who has nothing has nothing to say. */
static void a_goodbye_finds_the_next_master(void **state)
{
	struct client c;
	struct connected l;

	(void)state;
	for (int has_handle = 0; has_handle < 2; has_handle++) {
		begin(&c);
		l = client_connect(&c);
		if (has_handle)
			opened(&c, l.link);
		session_link_lost(c.s, c.now, l.link, NULL);
		look(&c);
		session_close(c.s, c.now, c.now + 2 * NS_PER_S);
		if (!has_handle) {
			look(&c);
			assert_int_equal(session_state(c.s), SESSION_CLOSED);
			end(&c);
			continue;
		}
		assert_int_equal(session_state(c.s), SESSION_SAFE);
		if (find(&c, SESSION_ASK) == NULL)
			at(&c, 100 * MS);
		answer_question(&c, find(&c, SESSION_ASK)->question, "d:4", 4);
		l.link = find(&c, SESSION_CONNECT)->link;
		l.keepalive = sent(&c, MESSAGE_KEEP_ALIVE)->call_id;
		kept_alive(&c, &l, 0, LEASE, 4);
		refuse(&c, l.link, sent(&c, MESSAGE_END_SESSION)->call_id, MESSAGE_END_SESSION,
		       ERROR_OK);
		assert_int_equal(session_state(c.s), SESSION_CLOSED);
		assert_true(session_end_is_known(c.s));
		end(&c);
	}
}

/* The master stands still, and says nothing to the goodbye: others are asked for the next one. */
static void a_goodbye_is_not_left_to_a_silent_master(void **state)
{
	struct client c;
	struct connected l;
	uint64_t silent;

	(void)state;
	begin(&c);
	l = client_connect(&c);
	opened(&c, l.link);
	silent = l.link;
	session_close(c.s, c.now, c.now + 2 * NS_PER_S);
	look(&c);
	assert_non_null(sent(&c, MESSAGE_END_SESSION));
	for (int i = 0; i < 10 && find(&c, SESSION_ASK) == NULL; i++)
		at(&c, 50 * MS);
	answer_question(&c, find(&c, SESSION_ASK)->question, "d:4", 4);
	l.link = find(&c, SESSION_CONNECT)->link;
	assert_int_not_equal(l.link, silent);
	l.keepalive = sent(&c, MESSAGE_KEEP_ALIVE)->call_id;
	kept_alive(&c, &l, 0, LEASE, 4);
	refuse(&c, l.link, sent(&c, MESSAGE_END_SESSION)->call_id, MESSAGE_END_SESSION, ERROR_OK);
	assert_true(session_end_is_known(c.s));
	end(&c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(cancel_ends_one),
		cmocka_unit_test(cancel_before_sending),
		cmocka_unit_test(cancelled_acquire_goes_first),
		cmocka_unit_test(handle_without_owner_is_closed),
		cmocka_unit_test(cancelled_multi_releases),
		cmocka_unit_test(cancelled_multi_goes_first),
		cmocka_unit_test(gives_back_that_grant),
		cmocka_unit_test(given_back_in_the_end),
		cmocka_unit_test(a_full_window_is_no_end),
		cmocka_unit_test(a_goodbye_finds_the_next_master),
		cmocka_unit_test(a_goodbye_is_not_left_to_a_silent_master),
		cmocka_unit_test(refused_repeat_is_asked_again),
		cmocka_unit_test(rests_and_wakes),
		cmocka_unit_test(wakes_in_a_new_cell),
		cmocka_unit_test(call_meets_the_end),
		cmocka_unit_test(repeated_call_meets_the_end),
		cmocka_unit_test(calls_meet_the_end_in_order),
		cmocka_unit_test(wakes_without_a_master),
		cmocka_unit_test(what_had_a_handle_stays_expired),
		cmocka_unit_test(first_refusal_is_final),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
