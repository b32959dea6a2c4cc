/*
 * The session core among servers that refuse its client, or that the client does not believe.
 */
#include "session_fixture.h"

static void answer(struct client *c, uint64_t question, bool answered, enum error e,
		   const char *text)
{
	const struct reply r = {.kind = MESSAGE_FIND_MASTER,
				.error = e,
				.message = bytes_of_text(text)};

	session_answer(c->s, c->now, question, answered, &r);
	look(c);
}

/* A cell that does not accept this client ends connecting, with its words. */
static void refused_client(void **state)
{
	struct client c;

	begin(&c);
	answer(&c, find(&c, SESSION_ASK)->question, true, ERROR_UNAUTHENTICATED, "it expired");
	assert_int_equal(session_state(c.s), SESSION_CLOSED);
	assert_int_equal(find(&c, SESSION_NEWS)->reason, ERROR_UNAUTHENTICATED);
	end(&c);
}

/* A session that stands is kept: another certificate may come in time. If none does, it ends with
 * the cell's words. */
static void refused_session(void **state)
{
	const struct reply refusal = {.error = ERROR_UNAUTHENTICATED,
				      .message = bytes_of_text("it expired")};
	const struct session_action *news = NULL;
	struct connected l;
	struct client c;

	begin(&c);
	l = client_connect(&c);
	session_link_lost(c.s, c.now, l.link, &refusal);
	look(&c);
	assert_int_equal(session_state(c.s), SESSION_SAFE);
	while (session_state(c.s) != SESSION_EXPIRED) {
		at(&c, NS_PER_S);
		news = find(&c, SESSION_NEWS);
	}
	assert_non_null(news);
	assert_int_equal(news->reason, ERROR_UNAVAILABLE);
	assert_non_null(strstr(c.s->reason_text, "it expired"));
	end(&c);
}

/* Connecting ends as soon as no server is left that could be believed, and names one of them. */
static void distrusted_servers(void **state)
{
	const char *const servers[] = {"a:1", "b:2"};
	uint64_t first, second;
	struct client c;

	for (int silent = 0; silent < 2; silent++) {
		begin_with(&c, servers, 2);
		first = c.got[0].question;
		second = c.got[1].question;
		answer(&c, first, false, ERROR_UNAUTHENTICATED, "it is a stranger");
		assert_int_equal(session_state(c.s), SESSION_CONNECTING);
		answer(&c, second, false, silent ? ERROR_UNAVAILABLE : ERROR_UNAUTHENTICATED,
		       "it is another stranger");
		assert_int_equal(session_state(c.s), silent ? SESSION_CONNECTING : SESSION_CLOSED);
		if (!silent)
			assert_non_null(strstr(c.s->reason_text, ":"));
		end(&c);
	}
}

/* A server that hangs up on plain text wants TLS, if it does so again. */
static void shut_servers(void **state)
{
	const char *const servers[] = {"a:1"};
	int64_t began_ns;
	struct client c;

	begin_with(&c, servers, 1);
	began_ns = c.now;
	while (session_state(c.s) == SESSION_CONNECTING && c.now < began_ns + 20 * NS_PER_S) {
		const struct session_action *asked = find(&c, SESSION_ASK);

		if (asked != NULL)
			answer(&c, asked->question, false, ERROR_PERMISSION_DENIED, "it hung up");
		if (session_state(c.s) == SESSION_CONNECTING)
			at(&c, 50 * NS_PER_MS);
	}
	assert_int_equal(session_state(c.s), SESSION_CLOSED);
	/* It may be a load balancer whose replicas come back. */
	assert_in_range(c.now - began_ns, 9 * NS_PER_S, 10 * NS_PER_S);
	assert_non_null(strstr(c.s->reason_text, "a:1: it hung up"));
	end(&c);
}

/* The socket on this machine is gone to when the master is behind it, and only if the application
 * named it: no server leads a client there. */
static void unix_sockets(void **state)
{
	const char *const servers[] = {"unix:/run/a"};
	struct reply r = {.kind = MESSAGE_FIND_MASTER, .epoch = {3}};
	struct client c;

	begin_with(&c, servers, 1);
	r.find_master.address = bytes_of_text("unix:/run/b");
	session_answer(c.s, c.now, find(&c, SESSION_ASK)->question, true, &r);
	look(&c);
	assert_null(find(&c, SESSION_CONNECT));
	assert_int_equal(c.s->server_count, 1);
	end(&c);
}

/* The cell knows a client by its certificate, wherever the master is, unless the client names
 * sockets alone. */
static void one_name(void **state)
{
	static const struct {
		const char *servers[2];
		bool self, certified;
		const char *wanted;
	} rows[] = {
		{{"unix:/run/a"}, false, false, "a:1"},
		{{"unix:/run/a"}, true, false, "unix:/run/a"},
		{{"unix:/run/a"}, true, true, "unix:/run/a"},
		{{"unix:/run/a", "b:2"}, true, false, "unix:/run/a"},
		{{"unix:/run/a", "b:2"}, true, true, "a:1"},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct reply r = {.kind = MESSAGE_FIND_MASTER, .epoch = {3}};
		const struct session_action *asked = NULL;
		struct client c;

		begin_with(&c, rows[i].servers, rows[i].servers[1] != NULL ? 2 : 1);
		c.s->config.certified = rows[i].certified;
		r.find_master.address = bytes_of_text("a:1");
		r.find_master.self = rows[i].self;
		for (uint32_t k = 0; k < c.count; k++) {
			if (c.got[k].kind == SESSION_ASK && c.got[k].server == 0)
				asked = &c.got[k];
		}
		assert_non_null(asked);
		session_answer(c.s, c.now, asked->question, true, &r);
		look(&c);
		assert_string_equal(session_server(c.s, find(&c, SESSION_CONNECT)->server),
				    rows[i].wanted);
		end(&c);
	}
}

/* A master that was named, but to which this process cannot open a link, is not blamed. */
static void link_without_descriptor(void **state)
{
	const struct reply why = {.error = ERROR_UNAVAILABLE};
	uint64_t link;
	struct client c;

	begin(&c);
	answer_question(&c, find(&c, SESSION_ASK)->question, "z:9", 1);
	link = find(&c, SESSION_CONNECT)->link;
	session_lacks(c.s, link, SHORTAGE_DESCRIPTORS);
	session_link_lost(c.s, c.now, link, &why);
	while (session_state(c.s) == SESSION_CONNECTING)
		at(&c, NS_PER_S);
	assert_int_equal(find(&c, SESSION_NEWS)->reason, ERROR_UNAVAILABLE);
	assert_string_equal(c.s->reason_text, shortage_message(SHORTAGE_DESCRIPTORS));
	end(&c);
}

/* A shortage counts until that server was asked, or the session has a link. */
static void shortage_ends(void **state)
{
	const char *const servers[] = {"a:1", "b:2"};
	uint64_t first, second;
	struct client c;

	begin_with(&c, servers, 2);
	first = c.got[0].question;
	second = c.got[1].question;
	session_lacks(c.s, first, SHORTAGE_PORTS);
	answer(&c, first, false, ERROR_RESOURCE_EXHAUSTED, "no port");
	answer(&c, second, false, ERROR_UNAVAILABLE, "nothing listens there");
	assert_int_equal(session_shortage(c.s), SHORTAGE_PORTS);
	at(&c, NS_PER_S);
	first = c.got[0].question;
	second = c.got[1].question;
	answer(&c, first, false, ERROR_UNAVAILABLE, "nothing listens there");
	answer(&c, second, false, ERROR_UNAVAILABLE, "nothing listens there");
	assert_int_equal(session_shortage(c.s), SHORTAGE_NONE);
	end(&c);

	begin(&c);
	c.s->trials.of[4].shortage = SHORTAGE_PORTS;
	(void)client_connect(&c);
	assert_int_equal(session_shortage(c.s), SHORTAGE_NONE);
	end(&c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(refused_client),
		cmocka_unit_test(refused_session),
		cmocka_unit_test(distrusted_servers),
		cmocka_unit_test(shut_servers),
		cmocka_unit_test(unix_sockets),
		cmocka_unit_test(one_name),
		cmocka_unit_test(link_without_descriptor),
		cmocka_unit_test(shortage_ends),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
