/*
 * What stands between a session and its master: connections that are forgotten, and addresses that
 * lead nowhere from here.
 */
#include "session_fixture.h"

/* The silent link is raced, and is kept until the new connection has won. */
static struct connected renewed(struct client *c, struct connected old)
{
	const struct session_action *gone, *new;
	struct connected to;

	assert_null(find(c, SESSION_DISCONNECT));
	assert_int_equal(find(c, SESSION_RACE)->link, old.link);
	session_link_replaced(c->s, c->now, old.link);
	look(c);
	gone = find(c, SESSION_DISCONNECT);
	new = find(c, SESSION_CONNECT);
	assert_non_null(gone);
	assert_int_equal(gone->link, old.link);
	assert_true(gone->silent);
	assert_non_null(new);
	assert_string_equal(session_server(c->s, new->server), "c:3");
	assert_true(sent(c, MESSAGE_KEEP_ALIVE)->request.keep_alive.immediate);
	to.link = new->link;
	to.keepalive = sent(c, MESSAGE_KEEP_ALIVE)->call_id;
	return to;
}

/* The lease is asked for on a new connection long before it is over. */
static void a_forgotten_connection_costs_no_lease(void **state)
{
	struct client c;
	struct connected l;

	begin(&c);
	l = client_connect(&c);
	opened(&c, l.link);
	for (int i = 0; i < 20; i++) {
		at(&c, LEASE / 3 * 2);
		assert_true(sent(&c, MESSAGE_KEEP_ALIVE)->request.keep_alive.immediate);
		assert_null(find(&c, SESSION_DISCONNECT));
		at(&c, SESSION_SILENT_NS);
		l = renewed(&c, l);
		assert_true(session_lease_end(c.s) - c.now > LEASE / 4);
		kept_alive(&c, &l, 0, LEASE, 3);
		assert_int_equal(session_state(c.s), SESSION_SAFE);
	}
	end(&c);
}

/* The link is kept, since it may be the master that stands still. The search for another master
 * continues. */
static void who_was_not_heard_is_not_called_again(void **state)
{
	struct client c;
	uint32_t connects = 0, asked = 0;

	begin(&c);
	(void)client_connect(&c);
	at(&c, LEASE / 3 * 2);
	for (int64_t ns = 0; ns < SESSION_ATTACH_PATIENCE_NS; ns += 10 * MS) {
		at(&c, 10 * MS);
		connects += count_of(&c, SESSION_CONNECT);
		asked += count_of(&c, SESSION_ASK);
	}
	assert_int_equal(connects, 0);
	assert_true(asked >= 4);
	end(&c);
}

/* A slow disk, or a reader that is stopped, delays a call, but not the answer to a KeepAlive. The
 * other replicas are asked only until that answer; the link is tested again now and then. */
static void a_slow_call_is_no_dead_master(void **state)
{
	struct client c;
	struct connected l;
	uint32_t questions = 0;
	int context;

	begin(&c);
	l = client_connect(&c);
	call(&c, MESSAGE_GET_STAT, TIME_NEVER, &context);
	for (int i = 0; i < 300; i++) {
		at(&c, 10 * MS);
		assert_null(find(&c, SESSION_DISCONNECT));
		assert_true(questions == 0 || find(&c, SESSION_ASK) == NULL);
		if (sent(&c, MESSAGE_KEEP_ALIVE) == NULL)
			continue;
		questions++;
		l.keepalive = sent(&c, MESSAGE_KEEP_ALIVE)->call_id;
		kept_alive(&c, &l, 0, LEASE, 3);
	}
	assert_int_equal(questions, 15);
	/* Then the master falls silent. */
	at(&c, SESSION_SUSPECT_NS);
	at(&c, SESSION_SUSPECT_NS);
	assert_non_null(find(&c, SESSION_ASK));
	end(&c);
}

/* A slow call has led to a test of the link, whose answer comes behind EndSession. A new link to a
 * distant master would take longer than the client waits. */
static void a_link_that_answers_is_kept_for_closing(void **state)
{
	struct client c;
	struct connected l;
	uint64_t end_call;
	int context;

	begin(&c);
	l = client_connect(&c);
	call(&c, MESSAGE_GET_STAT, TIME_NEVER, &context);
	at(&c, SESSION_SUSPECT_NS);
	l.keepalive = sent(&c, MESSAGE_KEEP_ALIVE)->call_id;
	session_close(c.s, c.now, c.now + 2 * NS_PER_S);
	look(&c);
	end_call = sent(&c, MESSAGE_END_SESSION)->call_id;
	message(&c, l.link, l.keepalive, &(struct reply){.kind = MESSAGE_KEEP_ALIVE});
	at(&c, 1200 * MS);
	assert_null(find(&c, SESSION_DISCONNECT));
	message(&c, l.link, end_call, &(struct reply){.kind = MESSAGE_END_SESSION});
	assert_true(session_end_is_known(c.s));
	end(&c);
}

static void what_was_lost_on_the_way_is_sent_again(void **state)
{
	struct client c;
	struct connected l;
	uint64_t number;
	int context;

	begin(&c);
	l = client_connect(&c);
	call(&c, MESSAGE_ACQUIRE, TIME_NEVER, &context);
	number = sent(&c, MESSAGE_ACQUIRE)->request.number;
	at(&c, SESSION_SUSPECT_NS);
	at(&c, SESSION_SILENT_NS);
	l = renewed(&c, l);
	assert_null(sent(&c, MESSAGE_ACQUIRE));
	kept_alive(&c, &l, 0, LEASE, 3);
	/* In the same breath as the next KeepAlive. */
	assert_int_equal(sent(&c, MESSAGE_ACQUIRE)->request.number, number);
	assert_int_equal(sent(&c, MESSAGE_ACQUIRE)->link, l.link);
	end(&c);
}

/* The only server is not asked about itself while it is linked, but as soon as the link is lost. */
static void the_only_server_is_asked_again(void **state)
{
	static const char *const servers[] = {"c:3"};
	struct client c;
	struct connected l;
	int slow;

	begin_with(&c, servers, 1);
	l = client_connect(&c);
	call(&c, MESSAGE_SET_CONTENTS, TIME_NEVER, &slow);
	at(&c, SESSION_SUSPECT_NS);
	at(&c, SESSION_SUSPECT_NS);
	assert_null(find(&c, SESSION_ASK));
	session_link_lost(c.s, c.now, l.link, NULL);
	look(&c);
	if (find(&c, SESSION_ASK) == NULL)
		at(&c, 100 * MS);
	assert_non_null(find(&c, SESSION_ASK));
	end(&c);
}

/* As long as bytes move, what was asked behind them is on its way. */
static void a_slow_line_is_not_silent(void **state)
{
	struct client c;
	struct connected l;
	uint64_t link;

	begin(&c);
	l = client_connect(&c);
	at(&c, LEASE / 3 * 2);
	assert_false(session_doubts_link(c.s, c.now, &link));
	for (int i = 0; i < 8; i++) {
		c.now += SESSION_SILENT_NS;
		assert_true(session_doubts_link(c.s, c.now, &link));
		assert_int_equal(link, l.link);
		session_link_moved(c.s, link, c.now - 100 * MS);
		at(&c, 0);
		assert_null(find(&c, SESSION_RACE));
	}
	at(&c, SESSION_SILENT_NS);
	assert_non_null(find(&c, SESSION_RACE));
	end(&c);
}

/* ---- addresses ------------------------------------------------------------------------------ */

/* The servers that the application gives, and the cell, may have two addresses for one replica: who
 * answers at the one is the master that is linked by the other. */
static void a_replica_with_two_addresses_is_one(void **state)
{
	struct reply r = {.kind = MESSAGE_FIND_MASTER, .epoch = {3}};
	struct reply created = {.kind = MESSAGE_CREATE_SESSION, .epoch = {3}};
	struct client c;
	uint32_t connects = 0;
	uint64_t link, attach;
	int slow;

	begin(&c);
	r.find_master.address = bytes_of_text("10.0.0.7:7401");
	r.find_master.self = true;
	session_answer(c.s, c.now, find(&c, SESSION_ASK)->question, true, &r);
	look(&c);
	link = find(&c, SESSION_CONNECT)->link;
	attach = sent(&c, MESSAGE_CREATE_SESSION)->call_id;
	created.create_session.session.n = 77;
	created.create_session.lease_ns = LEASE;
	message(&c, link, attach, &created);
	call(&c, MESSAGE_SET_CONTENTS, TIME_NEVER, &slow);
	for (int64_t ns = 0; ns < NS_PER_S; ns += 10 * MS) {
		struct client was;

		at(&c, 10 * MS);
		was = c;
		for (uint32_t i = 0; i < was.count; i++) {
			const struct session_action *a = &was.got[i];
			struct reply alive = {.kind = MESSAGE_KEEP_ALIVE, .epoch = {3}};

			connects += a->kind == SESSION_CONNECT ? 1 : 0;
			alive.keep_alive.left_ns = LEASE;
			if (a->kind == SESSION_ASK) {
				r.find_master.self = strcmp(session_server(c.s, a->server),
							    "10.0.0.7:7401") == 0;
				session_answer(c.s, c.now, a->question, true, &r);
			} else if (a->kind == SESSION_SEND &&
				   a->request.kind == MESSAGE_KEEP_ALIVE &&
				   a->request.keep_alive.immediate) {
				session_message(c.s, c.now, link, a->call_id, &alive);
			}
		}
	}
	assert_int_equal(connects, 0);
	end(&c);
}

/* Behind forwarded ports a replica has another address than the cell knows. */
static void a_master_is_reached_where_it_answered(void **state)
{
	struct reply r = {.kind = MESSAGE_FIND_MASTER, .epoch = {3}};
	const struct session_action *asked;
	struct client c;
	uint32_t server;

	begin(&c);
	asked = find(&c, SESSION_ASK);
	server = asked->server;
	r.find_master.address = bytes_of_text("10.0.0.7:7401");
	r.find_master.self = true;
	session_answer(c.s, c.now, asked->question, true, &r);
	look(&c);
	assert_int_equal(find(&c, SESSION_CONNECT)->server, server);
	end(&c);
}

/* Whoever reads it knows which address to mend. */
static void an_address_that_leads_nowhere_is_named(void **state)
{
	struct reply why = {.error = ERROR_UNAVAILABLE,
			    .message = bytes_of_text("nothing listens there")};
	struct client c;
	int64_t until;
	char text[400];

	begin(&c);
	until = c.now + 10 * NS_PER_S;
	while (c.now < until) {
		const struct session_action *asked = find(&c, SESSION_ASK);

		if (asked != NULL)
			answer_question(&c, asked->question, "10.0.0.7:7401", 3);
		if (find(&c, SESSION_CONNECT) != NULL) {
			session_link_lost(c.s, c.now, find(&c, SESSION_CONNECT)->link, &why);
			look(&c);
		}
		if (find(&c, SESSION_ASK) == NULL)
			at(&c, 10 * MS);
	}
	assert_int_equal(session_state(c.s), SESSION_CLOSED);
	assert_int_equal(find(&c, SESSION_NEWS)->reason, ERROR_UNAVAILABLE);
	session_trouble(c.s, text, sizeof(text));
	assert_non_null(strstr(text, "10.0.0.7:7401: nothing listens there"));
	end(&c);
}

static void the_last_word_of_a_server_is_passed_on(void **state)
{
	struct reply why = {.error = ERROR_UNAVAILABLE,
			    .message = bytes_of_text("its name cannot be resolved")};
	struct client c;
	char text[400];

	begin(&c);
	session_answer(c.s, c.now, find(&c, SESSION_ASK)->question, false, &why);
	session_trouble(c.s, text, sizeof(text));
	assert_non_null(strstr(text, "0 of 5 servers answer; is the cell running"));
	assert_non_null(strstr(text, ": its name cannot be resolved"));
	end(&c);
}

/* A busy master answers late, and counts the new lease from then on; here it began with the
 * question. So the master would hold the next KeepAlive for too long: the session asks before its
 * lease ends. */
static void a_late_answer_costs_no_lease(void **state)
{
	struct connected l;
	struct client c;

	begin(&c);
	l = client_connect(&c);
	at(&c, 7 * NS_PER_S);
	l = fail_over(&c, l, "d:4", 4);
	for (int i = 0; i < 6; i++) {
		c.now += NS_PER_S;
		session_link_moved(c.s, l.link, c.now);
		at(&c, 0);
	}
	kept_alive(&c, &l, 0, LEASE, 4);
	assert_int_equal(session_state(c.s), SESSION_SAFE);
	at(&c, session_next_tick(c.s) - c.now);
	assert_non_null(sent(&c, MESSAGE_KEEP_ALIVE));
	assert_int_equal(session_state(c.s), SESSION_SAFE);
	assert_true(sent(&c, MESSAGE_KEEP_ALIVE)->request.keep_alive.immediate);
	assert_true(session_lease_end(c.s) - c.now > 2 * NS_PER_S);
	end(&c);
}

/* ---- slow commits --------------------------------------------------------------------------- */

/* Answers probes for `most_ns`, or until the link is dropped. Returns the time that has passed. */
static int64_t probes_answer(struct client *c, int64_t most_ns, bool is_master)
{
	const struct reply r = {.kind = MESSAGE_FIND_MASTER, .find_master.self = is_master};
	const int64_t began_ns = c->now;

	while (c->now - began_ns < most_ns && find(c, SESSION_DISCONNECT) == NULL) {
		const struct session_action *probe;

		at(c, 10 * MS);
		probe = sent(c, MESSAGE_FIND_MASTER);
		if (probe != NULL)
			message(c, probe->link, probe->call_id, &r);
	}
	return c->now - began_ns;
}

static void creation_begin(struct client *c)
{
	begin(c);
	answer_question(c, find(c, SESSION_ASK)->question, "c:3", 3);
	assert_non_null(sent(c, MESSAGE_CREATE_SESSION));
}

static void a_slow_creation_is_not_repeated(void **state)
{
	struct client c;

	creation_begin(&c);
	assert_int_equal(probes_answer(&c, 6 * NS_PER_S, true), 6 * NS_PER_S);
	assert_int_equal(probes_answer(&c, LEASE, false), SESSION_ATTACH_PATIENCE_NS);
	end(&c);
}

static void a_creation_leaves_a_master_that_falls_silent(void **state)
{
	struct client c;

	creation_begin(&c);
	assert_int_equal(probes_answer(&c, 3 * NS_PER_S, true), 3 * NS_PER_S);
	at(&c, SESSION_ATTACH_PATIENCE_NS);
	assert_non_null(find(&c, SESSION_DISCONNECT));
	end(&c);
}

static void a_late_creation_names_the_master(void **state)
{
	struct client c;

	creation_begin(&c);
	(void)probes_answer(&c, 10 * LEASE, true);
	assert_int_equal(find(&c, SESSION_NEWS)->reason, ERROR_UNAVAILABLE);
	assert_non_null(strstr(c.s->reason_text, "the master at c:3 did not complete"));
	end(&c);
}

static void closing_waits_for_a_responsive_master(void **state)
{
	for (int is_master = 0; is_master <= 1; is_master++) {
		struct client c;
		struct connected l;

		begin(&c);
		l = client_connect(&c);
		opened(&c, l.link);
		session_close(c.s, c.now, c.now + NS_PER_S);
		look(&c);
		assert_int_equal(probes_answer(&c, LEASE, is_master),
				 NS_PER_S + (is_master ? SESSION_CLOSE_EXTENSION_NS : 0));
		assert_int_equal(session_state(c.s), SESSION_CLOSED);
		end(&c);
	}
}

/* ---- many calls ----------------------------------------------------------------------------- */

static void open_calls_have_a_limit(void **state)
{
	struct request r = {.kind = MESSAGE_GET_STAT};
	struct session_request q = {.request = &r, .deadline_ns = TIME_NEVER, .context = &r};
	struct client c;

	begin(&c);
	for (uint32_t i = 0; i < SESSION_CALLS_MAX; i++)
		(void)session_call(c.s, c.now, &q);
	look(&c);
	assert_null(find(&c, SESSION_DONE));
	(void)session_call(c.s, c.now, &q);
	look(&c);
	assert_int_equal(done(&c, &r)->reply.error, ERROR_RESOURCE_EXHAUSTED);
	end(&c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_forgotten_connection_costs_no_lease),
		cmocka_unit_test(who_was_not_heard_is_not_called_again),
		cmocka_unit_test(a_slow_call_is_no_dead_master),
		cmocka_unit_test(a_link_that_answers_is_kept_for_closing),
		cmocka_unit_test(what_was_lost_on_the_way_is_sent_again),
		cmocka_unit_test(the_only_server_is_asked_again),
		cmocka_unit_test(a_slow_line_is_not_silent),
		cmocka_unit_test(a_replica_with_two_addresses_is_one),
		cmocka_unit_test(a_master_is_reached_where_it_answered),
		cmocka_unit_test(an_address_that_leads_nowhere_is_named),
		cmocka_unit_test(the_last_word_of_a_server_is_passed_on),
		cmocka_unit_test(a_late_answer_costs_no_lease),
		cmocka_unit_test(a_slow_creation_is_not_repeated),
		cmocka_unit_test(a_creation_leaves_a_master_that_falls_silent),
		cmocka_unit_test(a_late_creation_names_the_master),
		cmocka_unit_test(closing_waits_for_a_responsive_master),
		cmocka_unit_test(open_calls_have_a_limit),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
