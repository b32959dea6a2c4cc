/*
 * A TLS client without a session opens few connections, and reports a cell that keeps it waiting.
 */
#include "session_fixture.h"

static enum contact contacts[5];

static enum contact contact_of(const void *context, const char *address)
{
	(void)context;
	return contacts[address[0] - 'a'];
}

/* Returns the only question among the latest actions, whose server accepts the connection. */
static struct session_action accept_question(const struct client *c)
{
	assert_int_equal(count_of(c, SESSION_ASK), 1);
	contacts[find(c, SESSION_ASK)->server] = CONTACT_HANDSHAKE;
	return *find(c, SESSION_ASK);
}

static void begin_with_tls(struct client *c, uint32_t count)
{
	static const char *const servers[] = {"a:1", "b:2", "c:3", "d:4", "e:5"};
	const struct session_config config = {.connect_ns = 10 * NS_PER_S,
					      .certified = true,
					      .server_count = count,
					      .servers = servers};

	memset(contacts, 0, sizeof(contacts));
	memset(c, 0, sizeof(*c));
	c->now = START;
	c->s = session_new(&config, c->now);
	session_observe(c->s, contact_of, NULL);
	look(c);
}

/* Returns the time from the start until the next question. */
static int64_t next_question_ns(struct client *c)
{
	do {
		c->now = session_next_tick(c->s);
		session_tick(c->s, c->now);
		look(c);
		assert_int_equal(session_state(c->s), SESSION_CONNECTING);
	} while (count_of(c, SESSION_ASK) == 0);
	return c->now - START;
}

static void expect_trouble(const struct client *c, const char *words)
{
	char text[512];

	session_trouble(c->s, text, sizeof(text));
	assert_non_null(strstr(text, words));
}

static void waits_for_a_majority_that_has_accepted(void **state)
{
	struct client c;

	(void)state;
	begin_with_tls(&c, 5);
	(void)accept_question(&c);
	assert_int_equal(next_question_ns(&c), 15 * MS);
	(void)accept_question(&c);
	assert_int_equal(next_question_ns(&c), 200 * MS);
	(void)accept_question(&c);
	assert_in_range(next_question_ns(&c), 5200 * MS, 5500 * MS);
	assert_true(session_pace(c.s).keeps_handshake);
	expect_trouble(&c, "overloaded");
	end(&c);
}

static void three_addresses_may_be_balancers(void **state)
{
	struct client c;

	(void)state;
	begin_with_tls(&c, 3);
	for (int i = 0; i < 2; i++) {
		(void)accept_question(&c);
		assert_true(next_question_ns(&c) <= 200 * MS);
	}
	assert_true(session_pace(c.s).keeps_handshake);
	at(&c, 2500 * MS);
	assert_false(session_pace(c.s).keeps_handshake);
	end(&c);
}

static void does_not_wait_for_unreachable_replicas(void **state)
{
	const struct reply refused = {.error = ERROR_UNAVAILABLE};
	struct client c;

	(void)state;
	begin_with_tls(&c, 3);
	session_answer(c.s, c.now, find(&c, SESSION_ASK)->question, false, &refused);
	look(&c);
	assert_int_equal(count_of(&c, SESSION_ASK), 1);
	assert_true(next_question_ns(&c) <= 200 * MS);
	expect_trouble(&c, "is the cell running");
	end(&c);
}

static void names_the_slow_master(void **state)
{
	struct client c;

	(void)state;
	begin_with_tls(&c, 3);
	answer_question(&c, accept_question(&c).question, "a:1", 3);
	assert_int_equal(count_of(&c, SESSION_ASK), 0);
	assert_false(session_awaits_server(c.s));
	contacts[0] = CONTACT_HANDSHAKE;
	expect_trouble(&c, "a:1 accepted the connection");
	end(&c);
}

static void missing_quorum_is_not_overload(void **state)
{
	const struct reply no_master = {.kind = MESSAGE_FIND_MASTER, .error = ERROR_UNAVAILABLE};
	struct client c;

	(void)state;
	begin_with_tls(&c, 3);
	session_answer(c.s, c.now, accept_question(&c).question, true, &no_master);
	look(&c);
	(void)accept_question(&c);
	expect_trouble(&c, "a majority of the replicas must run");
	end(&c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(waits_for_a_majority_that_has_accepted),
		cmocka_unit_test(three_addresses_may_be_balancers),
		cmocka_unit_test(does_not_wait_for_unreachable_replicas),
		cmocka_unit_test(names_the_slow_master),
		cmocka_unit_test(missing_quorum_is_not_overload),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
