/*
 * session: how one of thousands comes back to its cell. Its master told it over how much time all
 * of them are to spread their return.
 */
#include "session/search.h"
#include "session_fixture.h"

#define WITHIN (4 * NS_PER_S)
#define CLIENTS 200

/* A client that was told so, and loses its master `after` its last KeepAlive. Returns when. */
static int64_t lose(struct client *c, uint64_t seed, int64_t after)
{
	struct reply r = {.kind = MESSAGE_KEEP_ALIVE, .epoch = {3}};
	struct connected l;

	begin(c);
	rng_init(&c->s->rng, seed);
	l = client_connect(c);
	r.keep_alive.left_ns = LEASE;
	r.keep_alive.return_within_ns = WITHIN;
	message(c, l.link, l.keepalive, &r);
	at(c, after);
	session_link_lost(c->s, c->now, l.link, NULL);
	look(c);
	return c->now;
}

/* Lets time pass until it asks; returns how long that was. */
static int64_t until_asked(struct client *c)
{
	int64_t from = c->now;

	while (count_of(c, SESSION_ASK) == 0)
		at(c, session_next_tick(c->s) - c->now);
	return c->now - from;
}

/* They spread over the whole time, one question each, and name the master that they lost. */
static void spread(void **state)
{
	int quarters[4] = {0};

	(void)state;
	for (uint64_t i = 0; i < CLIENTS; i++) {
		struct client c;
		int64_t waited;

		(void)lose(&c, i, NS_PER_S);
		waited = until_asked(&c);
		/* Nobody asks while a new master is elected. */
		assert_in_range(waited, 500 * MS, WITHIN);
		quarters[waited * 4 / (WITHIN + 1)]++;
		assert_int_equal(count_of(&c, SESSION_ASK), 1);
		assert_int_equal(find(&c, SESSION_ASK)->request.find_master.lost.n, 3);
		end(&c);
	}
	for (int i = 0; i < 4; i++)
		assert_in_range(quarters[i], CLIENTS / 20, CLIENTS / 2);
}

/* With little left of its lease a client comes sooner, and asks the next replica in time: some may
 * be gone for good. */
static void in_time(void **state)
{
	(void)state;
	for (uint64_t i = 0; i < CLIENTS; i++) {
		struct client c;
		int64_t lost, left = 2 * NS_PER_S, end_ns;
		uint32_t asked = 0;

		lost = lose(&c, i, LEASE - left);
		end_ns = session_lease_end(c.s);
		while (asked < 3) {
			at(&c, session_next_tick(c.s) - c.now);
			asked += count_of(&c, SESSION_ASK);
		}
		assert_true(c.now < lost + (end_ns - lost) * 3 / 4);
		end(&c);
	}
}

/* While the whole cell is down, the retries of all its clients must not keep it from starting. */
static void retries_follow_the_size(void **state)
{
	const struct reply refused = {.kind = MESSAGE_FIND_MASTER, .error = ERROR_UNAVAILABLE};
	struct client c;
	int64_t began;
	uint32_t asked = 0;

	(void)state;
	began = lose(&c, 1, NS_PER_S);
	c.s->lease_end_ns += 4 * LEASE; /* A shorter lease would limit the pauses. */
	while (c.now - began < 2 * WITHIN) {
		const struct session_action *a = find(&c, SESSION_ASK);

		if (a == NULL) {
			at(&c, session_next_tick(c.s) - c.now);
			continue;
		}
		asked++;
		session_answer(c.s, c.now, a->question, false, &refused);
		look(&c);
	}
	assert_in_range(asked, c.s->server_count, 3 * c.s->server_count);
	end(&c);
}

/* Every attempt also queries DNS, so a long outage must not keep the rate of the lease. */
static void retries_slow_down_after_the_lease(void **state)
{
	struct client c;

	(void)state;
	(void)lose(&c, 1, NS_PER_S);
	assert_int_equal(crowd_retry_ns(c.s), WITHIN);
	c.s->lease_end_ns = c.now;
	assert_int_equal(crowd_retry_ns(c.s), 2 * WITHIN);
	end(&c);
}

/* A pause is at most a quarter of the remaining lease, or the least pause for the cell's size. */
static void pauses_end_within_the_lease(void **state)
{
	const struct reply refused = {.kind = MESSAGE_FIND_MASTER, .error = ERROR_UNAVAILABLE};
	struct client c;

	(void)lose(&c, 1, NS_PER_S);
	while (until_asked(&c) >= 0 && c.now < session_lease_end(c.s) - NS_PER_S) {
		const struct session_action a = *find(&c, SESSION_ASK);

		session_answer(c.s, c.now, a.question, false, &refused);
		assert_true(c.s->servers[a.server].ask_at_ns - c.now <=
			    time_later((session_lease_end(c.s) - c.now) / 4, WITHIN / 10));
		look(&c);
	}
	end(&c);
}

static enum contact in_handshake_if_asked(const void *context, const char *address)
{
	const struct session *s = context;

	return s->servers[address[0] - 'a'].question != 0 ? CONTACT_HANDSHAKE : CONTACT_NONE;
}

/* A frozen replica costs half of the lease. A third silent one means that the cell is slow. */
static void one_handshake_at_a_time(void **state)
{
	struct client c;
	int64_t half;

	(void)lose(&c, 1, NS_PER_S);
	session_observe(c.s, in_handshake_if_asked, c.s);
	(void)until_asked(&c);
	half = (session_lease_end(c.s) - c.now) / 2;
	look(&c);
	assert_in_range(until_asked(&c), half, half + 200 * MS);
	assert_int_equal(count_of(&c, SESSION_ASK), 1);
	assert_string_not_equal(session_server(c.s, find(&c, SESSION_ASK)->server), "c:3");
	look(&c);
	assert_in_range(until_asked(&c), half / 2 - 100 * MS, half / 2 + 200 * MS);
	look(&c);
	assert_true(until_asked(&c) >= 8 * NS_PER_S);
	end(&c);
}

static enum contact only_a_is_ready(const void *context, const char *address)
{
	return address[0] == 'a'   ? CONTACT_ESTABLISHED
	       : address[0] == 'b' ? CONTACT_HANDSHAKE
				   : CONTACT_NONE;
}

static enum contact all_in_handshake(const void *context, const char *address)
{
	return CONTACT_HANDSHAKE;
}

/* A restarted cell has long queues. A client without a pending question would learn of the master
 * only after the other replicas that it has dialled had done their handshakes too. */
static void a_question_waits_for_its_handshake(void **state)
{
	struct client c;
	struct session_action asked;

	(void)lose(&c, 1, NS_PER_S);
	(void)until_asked(&c);
	asked = *find(&c, SESSION_ASK);
	session_observe(c.s, all_in_handshake, NULL);
	at(&c, 300 * MS);
	answer_unavailable(&c, asked.question);
	assert_int_equal(count_of(&c, SESSION_ASK), 1);
	assert_int_equal(find(&c, SESSION_ASK)->server, asked.server);

	/* A question that fails at once is not repeated in a loop. */
	answer_unavailable(&c, find(&c, SESSION_ASK)->question);
	assert_true(c.s->servers[asked.server].ask_at_ns > c.now);
	assert_int_equal(c.s->servers[asked.server].question, 0);

	/* A handshake that a proxy never answers must not cost a long lease. */
	assert_false(session_pace(c.s).keeps_handshake);
	at(&c, LEASE);
	assert_true(session_pace(c.s).keeps_handshake);
	end(&c);
}

/* While the client queues at the master, it asks a connected replica rarely, but before the
 * transport closes their idle connection after 10 seconds. It dials no other replica. */
static void queueing_costs_no_further_handshake(void **state)
{
	struct client c;
	int64_t began;
	uint32_t asked = 0;

	(void)lose(&c, 1, NS_PER_S);
	c.s->return_within_ns = 60 * NS_PER_S;
	session_observe(c.s, only_a_is_ready, NULL);
	at(&c, LEASE);
	for (began = c.now; c.now - began < 30 * NS_PER_S;) {
		const struct client before = c;

		for (uint32_t i = 0; i < before.count; i++) {
			if (before.got[i].kind != SESSION_ASK || before.got[i].server != 0)
				continue;
			asked++;
			answer_question(&c, before.got[i].question, "b:2", 4);
		}
		assert_true(asked == 0 || c.now - c.s->servers[0].named_ns < 10 * NS_PER_S);
		at(&c, session_next_tick(c.s) - c.now);
	}
	assert_in_range(asked, 3, 9);
	end(&c);
}

/* Returns how often the client attaches in 8 seconds to a master that refuses it. */
static uint32_t attaches_in_vain(bool has_call)
{
	struct client c;
	uint32_t attaches = 0;
	int context;

	(void)lose(&c, 1, NS_PER_S);
	c.s->lease_end_ns += 4 * LEASE; /* A shorter lease would limit the pauses. */
	if (has_call)
		call(&c, MESSAGE_SET_CONTENTS, TIME_NEVER, &context);
	(void)until_asked(&c);
	for (const int64_t began = c.now; c.now - began < 8 * NS_PER_S; (void)until_asked(&c)) {
		answer_question(&c, find(&c, SESSION_ASK)->question, "b:2", 4);
		if (find(&c, SESSION_CONNECT) == NULL)
			continue;
		attaches++;
		session_link_lost(c.s, c.now, find(&c, SESSION_CONNECT)->link, NULL);
		look(&c);
	}
	end(&c);
	return attaches;
}

static void failed_attaches_back_off(void **state)
{
	assert_in_range(attaches_in_vain(false), 3, 10);
	assert_in_range(attaches_in_vain(true), 11, 25);
}

/* Another attach would join the end of the master's queue. */
static void awaits_a_slow_master(void **state)
{
	struct client c;
	int64_t began;

	(void)lose(&c, 1, NS_PER_S);
	(void)until_asked(&c);
	answer_question(&c, find(&c, SESSION_ASK)->question, "b:2", 4);
	assert_non_null(find(&c, SESSION_CONNECT));
	for (began = c.now; count_of(&c, SESSION_DISCONNECT) == 0;)
		at(&c, session_next_tick(c.s) - c.now);
	assert_in_range(c.now - began, SESSION_ATTACH_MOST_NS, SESSION_ATTACH_MOST_NS + WITHIN);
	end(&c);
}

/* However long its attach has queued, a session leaves a silent master while its lease lasts. */
static void after_a_slow_attach(void **state)
{
	for (int i = 0; i < 2 * 8; i++) {
		struct client c;
		struct connected l;

		(void)lose(&c, 1, NS_PER_S);
		(void)until_asked(&c);
		answer_question(&c, find(&c, SESSION_ASK)->question, "b:2", 4);
		l.link = find(&c, SESSION_CONNECT)->link;
		l.keepalive = sent(&c, MESSAGE_KEEP_ALIVE)->call_id;
		c.s->may_hold = i % 2 == 1;
		c.now += i / 2 * NS_PER_S;
		kept_alive(&c, &l, 0, LEASE, 4);
		(void)until_asked(&c);
		assert_true(c.now < session_lease_end(c.s) - NS_PER_S);
		end(&c);
	}
}

/* Whoever has a call under way, or begins one, does not wait. */
static void with_a_call(void **state)
{
	struct client c;
	int a;

	(void)state;
	for (uint64_t i = 0; i < CLIENTS; i++) {
		(void)lose(&c, i, NS_PER_S);
		if (count_of(&c, SESSION_ASK) == 0) {
			call(&c, MESSAGE_SET_CONTENTS, TIME_NEVER, &a);
			assert_true(until_asked(&c) <= NS_PER_MS);
		}
		end(&c);
	}
}

/* A few clients are no crowd: they ask at once, and two replicas. */
static void a_few(void **state)
{
	struct client c;
	struct connected l;

	(void)state;
	begin(&c);
	l = client_connect(&c);
	session_link_lost(c.s, c.now, l.link, NULL);
	look(&c);
	assert_int_equal(count_of(&c, SESSION_ASK), 2);
	end(&c);
}

/* Clients that find nobody ask less and less often: else they would keep a slow cell from coming
 * back. */
static void less_and_less(void **state)
{
	uint32_t asked[2] = {0};
	struct client c;

	(void)state;
	begin(&c);
	for (int half = 0; half < 2; half++) {
		int64_t end_ns = c.now + 4 * NS_PER_S;

		while (c.now < end_ns) {
			struct client now = c;

			asked[half] += count_of(&now, SESSION_ASK);
			for (uint32_t i = 0; i < now.count; i++)
				if (now.got[i].kind == SESSION_ASK)
					answer_unavailable(&c, now.got[i].question);
			at(&c, session_next_tick(c.s) - c.now);
		}
	}
	assert_true(asked[0] > 20);
	assert_true(asked[1] < asked[0] / 2);
	end(&c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(spread),
		cmocka_unit_test(in_time),
		cmocka_unit_test(retries_follow_the_size),
		cmocka_unit_test(retries_slow_down_after_the_lease),
		cmocka_unit_test(pauses_end_within_the_lease),
		cmocka_unit_test(one_handshake_at_a_time),
		cmocka_unit_test(a_question_waits_for_its_handshake),
		cmocka_unit_test(queueing_costs_no_further_handshake),
		cmocka_unit_test(failed_attaches_back_off),
		cmocka_unit_test(awaits_a_slow_master),
		cmocka_unit_test(after_a_slow_attach),
		cmocka_unit_test(with_a_call),
		cmocka_unit_test(a_few),
		cmocka_unit_test(less_and_less),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
