/*
 * The session core among cells of one name: a session begins in one cell alone, and stays there.
 */
#include "session_fixture.h"

static const uint8_t ids[3][WIRE_CELL_ID_BYTES] = {{0}, {1, 2, 3}, {1, 2, 4}};
#define OURS 1
#define OTHERS 2
#define UNTOLD 0 /* by a replica of an earlier version */

static const char *const five[] = {"a:1", "b:2", "c:3", "d:4", "e:5"};

static struct bytes id_bytes(int cell)
{
	return cell == UNTOLD ? BYTES_NONE : (struct bytes){ids[cell], WIRE_CELL_ID_BYTES};
}

/* A replica of that cell, whose members these are, names the master. */
static void names_master(struct client *c, uint64_t question, int cell, const char *master,
			 const char *const *members, uint32_t count)
{
	struct reply r = {.kind = MESSAGE_FIND_MASTER, .epoch = {3}, .cell_id = id_bytes(cell)};
	struct bytes servers[5];

	for (uint32_t i = 0; i < count; i++)
		servers[i] = bytes_of_text(members[i]);
	r.find_master.address = bytes_of_text(master);
	r.find_master.server_count = count;
	r.find_master.servers = servers;
	session_answer(c->s, c->now, question, true, &r);
	look(c);
}

static void refuses(struct client *c, uint64_t question, int cell, enum error e)
{
	const struct reply r = {.kind = MESSAGE_FIND_MASTER, .error = e, .cell_id = id_bytes(cell)};

	session_answer(c->s, c->now, question, true, &r);
	look(c);
}

/* The question to that server among the last actions; 0: none. */
static uint64_t question_to(const struct client *c, const char *server, uint32_t place)
{
	for (uint32_t i = 0; i < c->count; i++) {
		const struct session_action *a = &c->got[i];

		if (a->kind == SESSION_ASK && a->place == place &&
		    strcmp(session_server(c->s, a->server), server) == 0)
			return a->question;
	}
	return 0;
}

static void expect_id(const struct client *c, enum message_kind kind, int cell)
{
	assert_non_null(sent(c, kind));
	assert_true(bytes_equal(sent(c, kind)->request.cell_id, id_bytes(cell)));
}

/* The two servers of a list of which `first` is asked first. */
static const char *other_of(const char *const list[2], const char *first)
{
	return strcmp(list[0], first) == 0 ? list[1] : list[0];
}

static const char *asked_first(const struct client *c)
{
	return session_server(c->s, find(c, SESSION_ASK)->server);
}

/* ---- before a session begins ---------------------------------------------------------------- */

/* Thousands of clients ask no more than before: the first answer settles it. */
static void cell_that_names_all_servers_is_not_doubted(void **state)
{
	struct client c;

	(void)state;
	begin(&c);
	assert_int_equal(count_of(&c, SESSION_ASK), 2);
	names_master(&c, find(&c, SESSION_ASK)->question, OURS, "c:3", five, 5);
	assert_int_equal(count_of(&c, SESSION_ASK), 0);
	assert_non_null(find(&c, SESSION_CONNECT));
	expect_id(&c, MESSAGE_CREATE_SESSION, OURS);
	end(&c);
}

/* Replicas of earlier versions do not tell, so that nothing is known. */
static void untold_ids_are_no_evidence(void **state)
{
	static const char *const other[] = {"x:1"};
	struct client c;

	(void)state;
	begin(&c);
	names_master(&c, find(&c, SESSION_ASK)->question, UNTOLD, "x:1", other, 1);
	assert_non_null(find(&c, SESSION_CONNECT));
	expect_id(&c, MESSAGE_CREATE_SESSION, UNTOLD);
	end(&c);
}

/* A list of two servers; the one that is asked first answers as a cell that knows only itself. The
 * other one is asked which cell it is. Returns that question. */
static uint64_t begin_survey(struct client *c, const char **ret_first, const char **ret_other)
{
	static const char *const servers[] = {"a:1", "b:2"};
	uint64_t first;

	begin_with(c, servers, 2);
	first = find(c, SESSION_ASK)->question;
	*ret_first = asked_first(c);
	*ret_other = other_of(servers, *ret_first);
	names_master(c, first, OURS, *ret_first, ret_first, 1);
	assert_null(find(c, SESSION_CONNECT));
	assert_int_equal(count_of(c, SESSION_ASK), 1);
	assert_int_equal(find(c, SESSION_ASK)->request.find_master.wait_ns, 0);
	assert_int_not_equal(question_to(c, *ret_other, 0), 0);
	return question_to(c, *ret_other, 0);
}

static void servers_of_one_cell_are_found_to_be(void **state)
{
	const char *first, *other;
	struct client c;
	uint64_t q;

	(void)state;
	q = begin_survey(&c, &first, &other);
	assert_null(session_agreed(c.s));
	refuses(&c, q, OURS, ERROR_UNAVAILABLE); /* it does not know the master yet */
	assert_string_equal(session_server(c.s, find(&c, SESSION_CONNECT)->server), first);
	expect_id(&c, MESSAGE_CREATE_SESSION, OURS);
	assert_memory_equal(session_agreed(c.s), ids[OURS], WIRE_CELL_ID_BYTES);
	end(&c);
}

static void servers_of_two_cells_get_no_session(void **state)
{
	const char *first, *other;
	struct client c;
	uint64_t q;

	(void)state;
	q = begin_survey(&c, &first, &other);
	names_master(&c, q, OTHERS, other, &other, 1);
	assert_null(find(&c, SESSION_CONNECT));
	assert_int_equal(session_state(c.s), SESSION_CLOSED);
	assert_int_equal(find(&c, SESSION_NEWS)->reason, ERROR_UNAVAILABLE);
	assert_non_null(strstr(c.s->reason_text, first));
	assert_non_null(strstr(c.s->reason_text, other));
	assert_non_null(strstr(c.s->reason_text, "`chubbyd init` once"));
	end(&c);
}

/* The cell that is meant elects a master: the session waits for it, as it would without the other
 * one. If none comes, it says why. */
static void other_cell_may_have_a_master_soon(void **state)
{
	static const char *const both[] = {"a:1", "b:2"};
	const char *first, *other;

	(void)state;
	for (int elected = 0; elected < 2; elected++) {
		struct client c;
		uint64_t q = begin_survey(&c, &first, &other);

		refuses(&c, q, OTHERS, ERROR_UNAVAILABLE);
		assert_int_equal(session_state(c.s), SESSION_CONNECTING);
		assert_int_equal(count_of(&c, SESSION_ASK) + count_of(&c, SESSION_CONNECT), 0);
		at(&c, 200 * MS);
		assert_int_equal(count_of(&c, SESSION_ASK), 2);
		if (elected) {
			names_master(&c, question_to(&c, other, 0), OTHERS, other, both, 2);
			expect_id(&c, MESSAGE_CREATE_SESSION, OTHERS);
		} else {
			at(&c, 10 * NS_PER_S);
			assert_int_equal(session_state(c.s), SESSION_CLOSED);
			assert_non_null(strstr(c.s->reason_text, "different cells"));
		}
		end(&c);
	}
}

/* One that is down costs no time when the system says so, and a second when nobody does. */
static void silent_servers_are_no_evidence(void **state)
{
	const char *first, *other;
	struct client c;
	uint64_t q;

	(void)state;
	q = begin_survey(&c, &first, &other);
	answer_unavailable(&c, q);
	assert_non_null(find(&c, SESSION_CONNECT));
	end(&c);
	begin_survey(&c, &first, &other);
	assert_true(session_next_tick(c.s) <= c.now + 5 * NS_PER_S);
	at(&c, 5 * NS_PER_S - 1);
	assert_null(find(&c, SESSION_CONNECT));
	at(&c, 1);
	assert_non_null(find(&c, SESSION_CONNECT));
	end(&c);
}

/* A new connection with TLS takes three round trips, here of 600 ms each. */
static void a_distant_server_of_another_cell_is_heard(void **state)
{
	const char *first, *other;
	struct client c;
	uint64_t q;

	(void)state;
	q = begin_survey(&c, &first, &other);
	at(&c, 1800 * MS);
	assert_null(find(&c, SESSION_CONNECT));
	names_master(&c, q, OTHERS, other, &other, 1);
	assert_int_equal(session_state(c.s), SESSION_CLOSED);
	end(&c);
}

/* Somebody made a cell on one machine of a good one: whoever asks that machine first gets to the
 * cell to which the others belong, as everybody else does. */
static void cell_that_names_all_servers_is_meant(void **state)
{
	static const char *const both[] = {"a:1", "b:2"};
	const char *first, *other;
	struct client c;
	uint64_t q;

	(void)state;
	q = begin_survey(&c, &first, &other);
	names_master(&c, q, OTHERS, other, both, 2);
	assert_string_equal(session_server(c.s, find(&c, SESSION_CONNECT)->server), other);
	expect_id(&c, MESSAGE_CREATE_SESSION, OTHERS);
	end(&c);
}

/* What one session of a process has found out, the others need not ask. */
static void known_servers_are_not_asked_again(void **state)
{
	static const char *const servers[] = {"a:1", "b:2"};

	(void)state;
	for (int cell = OURS; cell <= OTHERS; cell++) {
		struct client c;
		const char *first;

		begin_with(&c, servers, 2);
		session_agree(c.s, ids[OURS]);
		first = asked_first(&c);
		names_master(&c, find(&c, SESSION_ASK)->question, cell, first, &first, 1);
		assert_int_equal(find(&c, SESSION_CONNECT) != NULL, cell == OURS);
		assert_int_equal(count_of(&c, SESSION_ASK), cell == OURS ? 0 : 1);
		end(&c);
	}
}

/* Behind each address of a name there may be another machine. */
static void each_address_of_a_name_is_asked(void **state)
{
	static const char *const servers[] = {"cell.test:1"}, *const itself[] = {"10.0.0.1:1"};

	(void)state;
	for (int last = OURS; last <= OTHERS; last++) {
		struct client c;
		uint64_t q[3];

		begin_with(&c, servers, 1);
		q[0] = find(&c, SESSION_ASK)->question;
		session_places(c.s, q[0], 3);
		names_master(&c, q[0], OURS, itself[0], itself, 1);
		assert_int_equal(count_of(&c, SESSION_ASK), 3);
		for (uint32_t i = 0; i < 3; i++) {
			q[i] = question_to(&c, servers[0], i + 1);
			assert_int_not_equal(q[i], 0);
		}
		names_master(&c, q[0], OURS, itself[0], itself, 1);
		answer_unavailable(&c, q[1]);
		assert_null(find(&c, SESSION_CONNECT));
		names_master(&c, q[2], last, itself[0], itself, 1);
		assert_int_equal(find(&c, SESSION_CONNECT) != NULL, last == OURS);
		assert_int_equal(session_state(c.s),
				 last == OURS ? SESSION_CONNECTING : SESSION_CLOSED);
		if (last == OTHERS)
			assert_non_null(strstr(c.s->reason_text, "the addresses of cell.test:1"));
		end(&c);
	}
}

/* No master, and replicas of two cells: each waits for the others for ever. */
static void no_master_for_that_reason(void **state)
{
	static const char *const servers[] = {"a:1", "b:2"};
	uint64_t q[2];
	struct client c;

	(void)state;
	begin_with(&c, servers, 2);
	for (int i = 0; i < 2; i++)
		q[i] = question_to(&c, servers[i], 0);
	refuses(&c, q[0], OURS, ERROR_UNAVAILABLE);
	refuses(&c, q[1], OTHERS, ERROR_UNAVAILABLE);
	at(&c, 10 * NS_PER_S);
	assert_int_equal(session_state(c.s), SESSION_CLOSED);
	assert_non_null(strstr(c.s->reason_text, "different cells"));
	end(&c);
}

/* ---- a session that stands ------------------------------------------------------------------ */

/* In the cell of five servers, with a file open. */
static struct connected begin_session(struct client *c)
{
	struct reply created = {.kind = MESSAGE_CREATE_SESSION,
				.epoch = {3},
				.cell_id = id_bytes(OURS)};
	struct connected to;

	begin(c);
	names_master(c, find(c, SESSION_ASK)->question, OURS, "c:3", five, 5);
	to.link = find(c, SESSION_CONNECT)->link;
	created.create_session.session.n = 77;
	created.create_session.lease_ns = LEASE;
	message(c, to.link, sent(c, MESSAGE_CREATE_SESSION)->call_id, &created);
	to.keepalive = sent(c, MESSAGE_KEEP_ALIVE)->call_id;
	expect_id(c, MESSAGE_KEEP_ALIVE, UNTOLD); /* it need not be said again on this link */
	opened(c, to.link);
	return to;
}

/* Questions that wait for their answers, the oldest first. */
struct open_questions {
	uint64_t numbers[64];
	uint32_t count, answered;
};

static uint64_t next_question(struct client *c, struct open_questions *q)
{
	for (;;) {
		for (uint32_t i = 0; i < c->count; i++) {
			if (c->got[i].kind == SESSION_ASK)
				q->numbers[q->count++] = c->got[i].question;
		}
		c->count = 0;
		assert_true(q->count < 60);
		if (q->answered < q->count)
			return q->numbers[q->answered++];
		at(c, session_next_tick(c->s) - c->now);
	}
}

/* Answers the next question as a replica of another cell does. */
static void meet_other(struct client *c, struct open_questions *q)
{
	refuses(c, next_question(c, q), OTHERS, ERROR_WRONG_CELL);
}

/* Two of five machines belong to another cell by now: they are passed over. */
static void other_cells_do_not_end_a_session(void **state)
{
	struct connected l;
	struct client c;
	uint64_t second;

	(void)state;
	l = begin_session(&c);
	session_link_lost(c.s, c.now, l.link, NULL);
	look(&c);
	assert_true(bytes_equal(find(&c, SESSION_ASK)->request.cell_id, id_bytes(OURS)));
	second = c.got[c.count - 1].question;
	refuses(&c, find(&c, SESSION_ASK)->question, OTHERS, ERROR_WRONG_CELL);
	assert_int_equal(session_state(c.s), SESSION_SAFE);
	/* The next one is asked at once. */
	assert_non_null(find(&c, SESSION_ASK));
	refuses(&c, second, OTHERS, ERROR_WRONG_CELL);
	assert_int_equal(session_state(c.s), SESSION_SAFE);
	names_master(&c, find(&c, SESSION_ASK)->question, OURS, "d:4", five, 5);
	expect_id(&c, MESSAGE_KEEP_ALIVE, OURS);
	assert_int_equal(sent(&c, MESSAGE_KEEP_ALIVE)->request.session.n, 77);
	end(&c);
}

/* The cell was deleted, and made again at its old addresses. */
static void session_ends_with_its_cell(void **state)
{
	struct open_questions q = {.count = 0};
	struct connected l;
	struct client c;

	(void)state;
	l = begin_session(&c);
	session_link_lost(c.s, c.now, l.link, NULL);
	look(&c);
	while (session_state(c.s) == SESSION_SAFE)
		meet_other(&c, &q);
	assert_int_equal(q.answered, 5); /* one that answers as itself would have a master soon */
	assert_int_equal(session_state(c.s), SESSION_EXPIRED);
	assert_int_equal(find(&c, SESSION_NEWS)->reason, ERROR_SESSION_EXPIRED);
	assert_non_null(strstr(c.s->reason_text, "the cell is gone"));
	assert_true(c.now - START < NS_PER_S);
	end(&c);
}

/* One replica took the place of five, as after the loss of a majority: the others are silent. */
static void session_ends_where_fewer_machines_are_left(void **state)
{
	(void)state;
	for (uint32_t nth = 1; nth <= 5; nth++) { /* of the answers is the other cell's */
		struct open_questions q = {.count = 0};
		struct connected l;
		struct client c;

		l = begin_session(&c);
		session_link_lost(c.s, c.now, l.link, NULL);
		look(&c);
		while (session_state(c.s) == SESSION_SAFE) {
			uint64_t question = next_question(&c, &q);

			if (q.answered == nth)
				refuses(&c, question, OTHERS, ERROR_WRONG_CELL);
			else
				answer_unavailable(&c, question);
		}
		assert_int_equal(session_state(c.s), SESSION_EXPIRED);
		assert_int_equal(q.answered, 5);
		assert_non_null(strstr(c.s->reason_text, "the cell is gone"));
		end(&c);
	}
}

/* Whoever named the master did not know yet that another cell has taken its place. */
static void link_to_another_cell_is_given_up(void **state)
{
	struct connected l;
	struct client c;

	(void)state;
	l = begin_session(&c);
	session_link_lost(c.s, c.now, l.link, NULL);
	look(&c);
	names_master(&c, find(&c, SESSION_ASK)->question, OURS, "d:4", five, 5);
	refuse(&c, find(&c, SESSION_CONNECT)->link, sent(&c, MESSAGE_KEEP_ALIVE)->call_id,
	       MESSAGE_KEEP_ALIVE, ERROR_WRONG_CELL);
	assert_int_equal(session_state(c.s), SESSION_SAFE);
	assert_non_null(find(&c, SESSION_DISCONNECT));
	assert_non_null(find(&c, SESSION_ASK));
	end(&c);
}

/* Nobody has to be told goodbye. */
static void closing_ends_with_the_cell(void **state)
{
	struct open_questions q = {.count = 0};
	struct connected l;
	struct client c;

	(void)state;
	l = begin_session(&c);
	session_link_lost(c.s, c.now, l.link, NULL);
	session_close(c.s, c.now, c.now + 2 * NS_PER_S);
	look(&c);
	for (int i = 0; i < 5; i++) {
		assert_int_not_equal(session_state(c.s), SESSION_CLOSED);
		meet_other(&c, &q);
	}
	assert_int_equal(session_state(c.s), SESSION_CLOSED);
	assert_true(session_end_is_known(c.s));
	end(&c);
}

static void begin_wanting(struct client *c, const char *const *servers, uint32_t count)
{
	const struct session_config config = {.grace_ns = 45 * NS_PER_S,
					      .connect_ns = 10 * NS_PER_S,
					      .server_count = count,
					      .servers = servers,
					      .cell_id = ids[OURS]};

	*c = (struct client){.s = session_new(&config, START), .now = START};
	look(c);
}

static void other_ids_than_the_wanted_one_are_passed_over(void **state)
{
	for (int second = UNTOLD; second <= OTHERS; second++) {
		struct client c;
		uint64_t a, b;

		begin_wanting(&c, five, 2);
		a = question_to(&c, "a:1", 0);
		b = question_to(&c, "b:2", 0);
		names_master(&c, a, OTHERS, "a:1", five, 2);
		assert_null(find(&c, SESSION_CONNECT));
		assert_int_equal(session_state(c.s), SESSION_CONNECTING);
		names_master(&c, b, second, "b:2", &five[1], 1);
		if (second == OURS) {
			expect_id(&c, MESSAGE_CREATE_SESSION, OURS);
		} else {
			assert_int_equal(session_state(c.s), SESSION_CLOSED);
			assert_int_equal(c.s->reason, ERROR_WRONG_CELL);
		}
		end(&c);
	}
}

/* The session that follows an idle one is bound to the id as well. */
static void wanted_id_outlasts_the_session(void **state)
{
	struct reply created = {.kind = MESSAGE_CREATE_SESSION, .epoch = {3}};
	const struct reply ended = {.kind = MESSAGE_SESSION_ENDED};
	struct client c;
	uint64_t link;

	begin_wanting(&c, five, 1);
	names_master(&c, question_to(&c, "a:1", 0), OURS, "a:1", five, 1);
	link = sent(&c, MESSAGE_CREATE_SESSION)->link;
	created.create_session.session.n = 7;
	created.create_session.lease_ns = LEASE;
	message(&c, link, sent(&c, MESSAGE_CREATE_SESSION)->call_id, &created);
	message(&c, link, 0, &ended);
	assert_int_equal(session_state(c.s), SESSION_RESTING);
	(void)call_open(&c, WIRE_CREATE_NEVER, TIME_NEVER, &c);
	names_master(&c, question_to(&c, "a:1", 0), OTHERS, "a:1", five, 1);
	assert_null(find(&c, SESSION_CONNECT));
	assert_int_equal(done(&c, &c)->reply.error, ERROR_WRONG_CELL);
	end(&c);
}

static const struct session_config only_a = {.server_count = 1,
					     .servers = five,
					     .cell_id = ids[OURS]};

static void calls_wait_for_the_servers_from_dns(void **state)
{
	struct client c;

	begin_wanting(&c, NULL, 0);
	(void)call_open(&c, WIRE_CREATE_NEVER, TIME_NEVER, &c);
	assert_int_equal(c.count, 0);
	assert_true(session_redirect(c.s, c.now, &only_a));
	look(&c);
	assert_int_not_equal(question_to(&c, "a:1", 0), 0);
	end(&c);

	begin_wanting(&c, NULL, 0);
	(void)call_open(&c, WIRE_CREATE_NEVER, TIME_NEVER, &c);
	assert_false(session_redirect(c.s, START + 10 * NS_PER_S, &only_a));
	look(&c);
	assert_null(find(&c, SESSION_ASK));
	assert_int_equal(done(&c, &c)->reply.error, ERROR_UNAVAILABLE);
	end(&c);
}

/* ---- members that change -------------------------------------------------------------------- */

static bool needs(const struct client *c, const char *address)
{
	const char *needed[SESSION_SERVERS_MAX];
	const uint32_t count = session_needed_servers(c->s, needed);

	for (uint32_t i = 0; i < count; i++) {
		if (strcmp(needed[i], address) == 0)
			return true;
	}
	return false;
}

static void members_follow_the_latest_answer(void **state)
{
	const struct bytes members[] = {bytes_of_text("a:1"), bytes_of_text("f:6")};
	const char *const same[] = {"f:6", "a:1"};
	const char *const lagging[] = {"a:1", "g:7"};
	struct reply r = {.kind = MESSAGE_KEEP_ALIVE,
			  .epoch = {3},
			  .keep_alive = {.left_ns = LEASE,
					 .server_count = 2,
					 .servers = members,
					 .servers_hash = 99}};
	struct connected l;
	struct client c;

	(void)state;
	l = begin_session(&c);
	message(&c, l.link, l.keepalive, &r);
	assert_true(needs(&c, "f:6"));
	assert_true(needs(&c, "e:5")); /* The application has named it. */
	assert_int_equal(c.count, 1);  /* The link only carries the next KeepAlive. */
	assert_int_equal(sent(&c, MESSAGE_KEEP_ALIVE)->request.keep_alive.servers_hash, 99);

	r.keep_alive.server_count = 0;
	r.keep_alive.servers_hash = 0;
	message(&c, l.link, sent(&c, MESSAGE_KEEP_ALIVE)->call_id, &r);
	assert_true(needs(&c, "f:6"));
	assert_int_equal(sent(&c, MESSAGE_KEEP_ALIVE)->request.keep_alive.servers_hash, 99);

	/* A failover does not make the master send the same list to each session again. */
	session_link_lost(c.s, c.now, l.link, NULL);
	look(&c);
	names_master(&c, find(&c, SESSION_ASK)->question, OURS, "f:6", same, 2);
	assert_int_equal(sent(&c, MESSAGE_KEEP_ALIVE)->request.keep_alive.servers_hash, 99);

	/* A search takes the list of any replica, so the master must send its own again. */
	session_link_lost(c.s, c.now, find(&c, SESSION_CONNECT)->link, NULL);
	c.now += NS_PER_S;
	session_tick(c.s, c.now);
	look(&c);
	names_master(&c, find(&c, SESSION_ASK)->question, OURS, "g:7", lagging, 2);
	assert_true(needs(&c, "g:7"));
	assert_false(needs(&c, "f:6"));
	assert_int_equal(sent(&c, MESSAGE_KEEP_ALIVE)->request.keep_alive.servers_hash,
			 WIRE_SERVERS_HASH_UNKNOWN);
	end(&c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(cell_that_names_all_servers_is_not_doubted),
		cmocka_unit_test(untold_ids_are_no_evidence),
		cmocka_unit_test(servers_of_one_cell_are_found_to_be),
		cmocka_unit_test(servers_of_two_cells_get_no_session),
		cmocka_unit_test(other_cell_may_have_a_master_soon),
		cmocka_unit_test(silent_servers_are_no_evidence),
		cmocka_unit_test(a_distant_server_of_another_cell_is_heard),
		cmocka_unit_test(cell_that_names_all_servers_is_meant),
		cmocka_unit_test(known_servers_are_not_asked_again),
		cmocka_unit_test(each_address_of_a_name_is_asked),
		cmocka_unit_test(no_master_for_that_reason),
		cmocka_unit_test(other_cells_do_not_end_a_session),
		cmocka_unit_test(session_ends_with_its_cell),
		cmocka_unit_test(session_ends_where_fewer_machines_are_left),
		cmocka_unit_test(link_to_another_cell_is_given_up),
		cmocka_unit_test(closing_ends_with_the_cell),
		cmocka_unit_test(other_ids_than_the_wanted_one_are_passed_over),
		cmocka_unit_test(wanted_id_outlasts_the_session),
		cmocka_unit_test(calls_wait_for_the_servers_from_dns),
		cmocka_unit_test(members_follow_the_latest_answer),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
