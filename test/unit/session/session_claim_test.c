/*
 * A session repeats a waiting Claim across holds and failovers, never overstates the time left, and
 * releases an abandoned claim only if nobody else can know its id.
 */
#include "session_fixture.h"

#define LIFE (60 * NS_PER_S)

struct scene {
	struct client c;
	struct connected l;
	uint64_t call;
};

static void claim(struct scene *s, int64_t wait_ns, int64_t deadline_ns, bool id_is_private)
{
	const struct request r = {.kind = MESSAGE_CLAIM,
				  .claim = {.path = bytes_of_text("/ls/local/a"),
					    .id = bytes_of_text("id"),
					    .life_ns = LIFE,
					    .wait_ns = wait_ns}};

	s->call = session_call(s->c.s, s->c.now,
			       &(struct session_request){.request = &r,
							 .deadline_ns = deadline_ns,
							 .context = s,
							 .claim_id_is_private = id_is_private});
	look(&s->c);
}

static int set_up(void **state)
{
	static struct scene s;

	begin(&s.c);
	s.l = client_connect(&s.c);
	*state = &s;
	return 0;
}

static int tear_down(void **state)
{
	end(&((struct scene *)*state)->c);
	return 0;
}

static void answer(struct scene *s, bool granted)
{
	struct reply r = {.kind = MESSAGE_CLAIM,
			  .claim = {.left_ns = LIFE, .already_held = granted}};

	if (granted)
		r.claim.grant = a_grant();
	message(&s->c, s->l.link, s->call, &r);
}

static int64_t hold_ns(const struct scene *s)
{
	assert_non_null(sent(&s->c, MESSAGE_CLAIM));
	return sent(&s->c, MESSAGE_CLAIM)->request.claim.wait_ns;
}

static void time_counts_from_sending(void **state)
{
	struct scene *s = *state;

	claim(s, TIME_NEVER, TIME_NEVER, false);
	at(&s->c, 100 * MS);
	answer(s, true);
	assert_true(done(&s->c, s)->reply.claim.already_held);
	assert_int_equal(s->c.now + done(&s->c, s)->reply.claim.left_ns,
			 lease_end(START, LIFE, DRIFT_PPM_DEFAULT));
}

static void repeats_until_the_wait_ends(void **state)
{
	struct scene *s = *state;

	claim(s, 7000 * MS, TIME_NEVER, false);
	assert_int_equal(hold_ns(s), 0);
	answer(s, false);
	assert_int_equal(hold_ns(s), 5000 * MS);
	assert_int_equal(session_calls_sent(s->c.s), 0);
	at(&s->c, 5000 * MS);
	assert_int_equal(s->c.count, 0);
	answer(s, false);
	assert_int_equal(hold_ns(s), 2000 * MS);
	at(&s->c, 2000 * MS);
	answer(s, false);
	assert_false(done(&s->c, s)->reply.claim.grant.present);
	assert_null(find(&s->c, SESSION_SEND));
}

static void survives_failover_and_deletion(void **state)
{
	struct scene *s = *state;

	claim(s, TIME_NEVER, TIME_NEVER, false);
	answer(s, false);
	s->l = fail_over(&s->c, s->l, "e:5", 4);
	kept_alive(&s->c, &s->l, 0, LEASE, 4);
	assert_int_equal(hold_ns(s), 0);
	refuse(&s->c, s->l.link, s->call, MESSAGE_NONE, ERROR_HANDLE_STALE);
	assert_int_equal(hold_ns(s), 0);
	answer(s, true);
	assert_true(done(&s->c, s)->reply.claim.grant.present);
	assert_false(done(&s->c, s)->reply.claim.already_held);
}

static void notices_a_silent_master(void **state)
{
	struct scene *s = *state;

	claim(s, TIME_NEVER, TIME_NEVER, false);
	answer(s, false);
	while (find(&s->c, SESSION_ASK) == NULL)
		at(&s->c, session_next_tick(s->c.s) - s->c.now);
	assert_in_range(s->c.now - START, 5000 * MS, 6000 * MS);
}

static void unanswered_claim_is_not_released(void **state)
{
	struct scene *s = *state;

	claim(s, 0, START + 100 * MS, false);
	at(&s->c, 100 * MS);
	assert_int_equal(done(&s->c, s)->reply.error, ERROR_OUTCOME_UNKNOWN);
	assert_null(sent(&s->c, MESSAGE_UNCLAIM));
	assert_int_equal(sent(&s->c, MESSAGE_EXTEND)->request.claim.fencing_token,
			 WIRE_CLAIM_LEAVE_TOKEN);
}

static void a_grant_that_comes_too_late_is_undone(void **state)
{
	struct scene *s = *state;
	const struct reply granted = {.kind = MESSAGE_CLAIM,
				      .stamp = {.present = true, .count = 7},
				      .claim.grant = a_grant()};

	claim(s, TIME_NEVER, TIME_NEVER, false);
	session_cancel(s->c.s, s->c.now, s->call);
	look(&s->c);
	message(&s->c, s->l.link, s->call, &granted);
	assert_int_equal(sent(&s->c, MESSAGE_EXTEND)->request.claim.undoes.count, 7);
}

static void a_stale_stamp_costs_only_a_round_trip(void **state)
{
	struct scene *s = *state;
	struct reply stale = {.error = ERROR_UNAVAILABLE};

	claim(s, TIME_NEVER, TIME_NEVER, false);
	stale.stamp = sent(&s->c, MESSAGE_CLAIM)->request.claim.stamp;
	assert_true(stale.stamp.present && stale.stamp.epoch.n != 0);
	stale.stamp.count = 7;
	message(&s->c, s->l.link, s->call, &stale);
	assert_int_equal(sent(&s->c, MESSAGE_CLAIM)->request.claim.stamp.count, 7);
	answer(s, true);
	assert_true(done(&s->c, s)->reply.claim.already_held);
}

static void a_continued_wait_names_its_place_until_that_expires(void **state)
{
	struct scene *s = *state;

	claim(s, TIME_NEVER, TIME_NEVER, false);
	message(&s->c, s->l.link, s->call,
		&(struct reply){.kind = MESSAGE_CLAIM, .claim.place = 9});
	assert_int_equal(sent(&s->c, MESSAGE_CLAIM)->request.claim.place, 9);
	refuse(&s->c, s->l.link, s->call, MESSAGE_NONE, ERROR_LOCK_LOST);
	assert_int_equal(sent(&s->c, MESSAGE_CLAIM)->request.claim.place, 0);
}

static void a_grant_is_collected_after_the_end_of_the_wait(void **state)
{
	struct scene *s = *state;

	claim(s, 100 * MS, TIME_NEVER, false);
	answer(s, false);
	at(&s->c, 110 * MS);
	message(&s->c, s->l.link, s->call,
		&(struct reply){.kind = MESSAGE_CLAIM, .claim.is_next = true});
	assert_null(done(&s->c, s));
	answer(s, true);
	assert_true(done(&s->c, s)->reply.claim.grant.present);
}

static void closing_repeats_a_background_release_without_a_stamp(void **state)
{
	struct scene *s = *state;

	claim(s, TIME_NEVER, TIME_NEVER, true);
	session_cancel(s->c.s, s->c.now, s->call);
	look(&s->c);
	assert_true(sent(&s->c, MESSAGE_UNCLAIM)->request.claim.stamp.present);
	session_close(s->c.s, s->c.now, TIME_NEVER);
	look(&s->c);
	assert_false(sent(&s->c, MESSAGE_UNCLAIM)->request.claim.stamp.present);
}

static void private_claim_is_released_after_a_late_grant(void **state)
{
	struct scene *s = *state;
	const struct reply released = {.kind = MESSAGE_UNCLAIM};

	claim(s, TIME_NEVER, TIME_NEVER, true);
	session_cancel(s->c.s, s->c.now, s->call);
	look(&s->c);
	assert_int_equal(done(&s->c, s)->reply.error, ERROR_CANCELLED);
	message(&s->c, s->l.link, sent(&s->c, MESSAGE_UNCLAIM)->call_id, &released);
	answer(s, true);
	assert_null(done(&s->c, s));
	assert_memory_equal(sent(&s->c, MESSAGE_UNCLAIM)->request.claim.id.data, "id", 2);
	s->l = fail_over(&s->c, s->l, "e:5", 4);
	kept_alive(&s->c, &s->l, 0, LEASE, 4);
	assert_null(sent(&s->c, MESSAGE_CLAIM));
	message(&s->c, s->l.link, sent(&s->c, MESSAGE_UNCLAIM)->call_id, &released);
	assert_null(s->c.s->calls);
}

static uint64_t extend(struct scene *s, uint64_t token)
{
	const struct request r = {.kind = MESSAGE_EXTEND,
				  .claim = {.path = bytes_of_text("/ls/local/b"),
					    .id = bytes_of_text("holder"),
					    .life_ns = LIFE,
					    .fencing_token = token}};

	return session_call(s->c.s, s->c.now,
			    &(struct session_request){.request = &r,
						      .deadline_ns = TIME_NEVER,
						      .context = s});
}

enum attempt {
	ATTEMPT_FIRST,
	ATTEMPT_HELD,
	ATTEMPT_HELD_BRIEFLY,
	ATTEMPT_AFTER_FAILOVER,
	ATTEMPT_EXTENSION,
	ATTEMPT_COUNT,
};

/* Brings a call to the moment at which it has sent this attempt. */
static void attempt_send(struct scene *s, enum attempt a)
{
	if (a == ATTEMPT_EXTENSION) {
		s->call = extend(s, 7);
		look(&s->c);
		return;
	}
	claim(s, a == ATTEMPT_HELD_BRIEFLY ? 300 * MS : TIME_NEVER, TIME_NEVER, false);
	if (a == ATTEMPT_FIRST)
		return;
	at(&s->c, 100 * MS);
	answer(s, false);
	if (a == ATTEMPT_AFTER_FAILOVER) {
		s->l = fail_over(&s->c, s->l, "e:5", 4);
		kept_alive(&s->c, &s->l, 0, LEASE, 4);
	}
	assert_int_equal(hold_ns(s) > 0, a != ATTEMPT_AFTER_FAILOVER);
}

/* Runs every timer on the way. The master confirms each time that it is still the master. */
static void time_pass(struct scene *s, int64_t until_ns)
{
	const uint64_t epoch = s->c.s->epoch.n;

	while (s->c.now < until_ns) {
		const struct session_action *question;

		at(&s->c, time_earlier(session_next_tick(s->c.s), until_ns) - s->c.now);
		question = find(&s->c, SESSION_ASK);
		if (question != NULL)
			answer_question(&s->c, question->question, epoch == 3 ? "c:3" : "e:5",
					epoch);
	}
}

static void late_answer_check(enum attempt a, int64_t delay_ns)
{
	const struct reply r = {.kind = a == ATTEMPT_EXTENSION ? MESSAGE_EXTEND : MESSAGE_CLAIM,
				.claim = {.grant = a_grant(),
					  .held_ns = delay_ns / 4,
					  .left_ns = LIFE}};
	const struct session_action *result;
	struct scene *s;
	int64_t sent_ns;
	void *state;

	set_up(&state);
	s = state;
	attempt_send(s, a);
	sent_ns = s->c.now;
	time_pass(s, sent_ns + delay_ns);
	message(&s->c, s->l.link, s->call, &r);
	result = done(&s->c, s);
	assert_non_null(result);
	assert_int_equal(s->c.now + result->reply.claim.held_ns + result->reply.claim.left_ns,
			 lease_end(sent_ns, r.claim.held_ns + LIFE, DRIFT_PPM_DEFAULT));
	tear_down(&state);
}

/* The delays reach beyond the longest hold, after which a held call is overdue. */
static void no_delay_of_an_answer_adds_time(void **state)
{
	(void)state;
	for (enum attempt a = 0; a < ATTEMPT_COUNT; a++)
		for (int64_t delay_ns = 0; delay_ns <= 6400 * MS; delay_ns += 400 * MS)
			late_answer_check(a, delay_ns);
}

/* The callers of an HTTP gateway share one session, so a burst must not delay another's Extend. */
static void extension_passes_a_backlog(void **state)
{
	struct scene *s = *state;
	uint64_t first, extension;

	claim(s, 0, TIME_NEVER, false);
	first = s->call;
	for (int i = 0; i < SESSION_IN_FLIGHT_MAX + 10; i++)
		claim(s, 0, TIME_NEVER, false);
	extend(s, INT64_MAX);
	extension = extend(s, 7);
	look(&s->c);
	assert_null(sent(&s->c, MESSAGE_EXTEND));
	s->call = first;
	answer(s, true);
	assert_non_null(sent(&s->c, MESSAGE_EXTEND));
	assert_int_equal(sent(&s->c, MESSAGE_EXTEND)->call_id, extension);
	assert_null(sent(&s->c, MESSAGE_CLAIM));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(time_counts_from_sending),
		cmocka_unit_test(no_delay_of_an_answer_adds_time),
		TEST(repeats_until_the_wait_ends),
		TEST(survives_failover_and_deletion),
		TEST(notices_a_silent_master),
		TEST(unanswered_claim_is_not_released),
		TEST(private_claim_is_released_after_a_late_grant),
		TEST(a_grant_that_comes_too_late_is_undone),
		TEST(a_stale_stamp_costs_only_a_round_trip),
		TEST(a_continued_wait_names_its_place_until_that_expires),
		TEST(a_grant_is_collected_after_the_end_of_the_wait),
		TEST(closing_repeats_a_background_release_without_a_stamp),
		TEST(extension_passes_a_backlog),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
