/*
 * race: a silent connection is replaced before the lease ends, but a fleet starts no handshakes
 * while its connections are only slow or about to recover.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "race/race.h"

#define NOW (1000 * NS_PER_S)

static const struct reconnect_pace large = {.lease_end_ns = NOW + 8 * NS_PER_S,
					    .is_large_cell = true};
static const struct reconnect_pace small = {.lease_end_ns = NOW + 8 * NS_PER_S};

static struct race_facts silent(struct reconnect_pace pace, bool has_unacknowledged)
{
	return (struct race_facts){.pace = pace,
				   .contact = CONTACT_ESTABLISHED,
				   .has_link = true,
				   .has_unacknowledged = has_unacknowledged,
				   .heard_ns = NOW - 4 * NS_PER_S,
				   .sent_ns = NOW - 2 * NS_PER_S};
}

static bool is_raced(struct race_facts c, const struct race_facts *rival, int64_t now_ns)
{
	const struct race_field field = {.incumbent = &c, .rival = rival};

	return race_begin(&(struct race){0}, &field, &c.pace, now_ns).opens_challenger;
}

static int64_t head_start_ns(struct reconnect_pace pace, int64_t reached_ns)
{
	const struct race_facts c = silent(pace, true);
	const struct race_facts challenger = {.pace = pace, .reached_ns = reached_ns};

	return race_handshake_at(&(struct race){.was_stalled = true}, &c, &challenger) - reached_ns;
}

static void test_a_slow_master_is_raced_last(void **state)
{
	struct reconnect_pace balanced = large, huge = large;

	balanced.may_use_balancer = true;
	huge.least_pause_ns = 5 * NS_PER_S;
	assert_false(is_raced(silent(large, false), NULL, NOW));
	assert_true(is_raced(silent(large, false), NULL, large.lease_end_ns - 3 * NS_PER_S));
	assert_true(is_raced(silent(large, true), NULL, NOW));
	assert_true(is_raced(silent(small, false), NULL, NOW));
	/* A balancer acknowledges on behalf of a frozen replica. */
	assert_true(is_raced(silent(balanced, false), NULL, NOW));
	/* The session's next check may come too late. */
	assert_true(is_raced(silent(huge, false), NULL, NOW));
}

/* The lease of a session with a broken standby connection never gets short. */
static void test_a_silent_standby_is_raced_despite_a_long_lease(void **state)
{
	struct race_facts c = silent(large, false);

	c.pace.lease_end_ns = NOW + 40 * NS_PER_S;
	assert_false(is_raced(c, NULL, c.sent_ns + 30 * NS_PER_S));
	c.has_link = false;
	assert_false(is_raced(c, NULL, c.sent_ns + 9 * NS_PER_S));
	assert_true(is_raced(c, NULL, c.sent_ns + 10 * NS_PER_S));
}

static void test_an_acknowledgement_after_an_outage_ends_the_race(void **state)
{
	struct race_facts c = silent(large, true);
	struct race r = {0};

	assert_true(race_begin(&r, &(struct race_field){.incumbent = &c}, &large, NOW)
			    .opens_challenger);
	assert_false(race_call_off(&r, &c));
	assert_true(r.is_silent);
	c.has_unacknowledged = false;
	assert_true(race_call_off(&r, &c));
	assert_false(r.is_silent);
}

static void test_the_head_start_leaves_time_for_a_handshake(void **state)
{
	struct reconnect_pace balanced = small;

	balanced.may_use_balancer = true;
	assert_int_equal(head_start_ns(small, NOW), 0);
	assert_int_equal(head_start_ns(large, NOW), RACE_HEAD_START_NS);
	assert_int_equal(head_start_ns(large, large.lease_end_ns - NS_PER_S), NS_PER_S / 2);
	assert_int_equal(head_start_ns(balanced, NOW), RACE_HEAD_START_NS);
}

/* During an outage, a fleet must not dial every replica, nor wait for one that is gone. */
static void test_standby_connections_take_turns(void **state)
{
	struct race_facts standby = silent(large, true), rival = {.created_ns = NOW};

	standby.has_link = false;
	assert_false(is_raced(standby, &rival, NOW + NS_PER_S));
	assert_true(is_raced(silent(large, true), &rival, NOW + NS_PER_S));
	assert_true(is_raced(standby, &rival, NOW + 2 * NS_PER_S));
	rival.reached_ns = NOW + NS_PER_S;
	assert_false(is_raced(standby, &rival, NOW + 2 * NS_PER_S));
}

static void test_a_stuck_challenger_is_replaced(void **state)
{
	const struct race_facts c = silent(small, true);
	const struct race_facts stuck = {.pace = small,
					 .contact = CONTACT_HANDSHAKE,
					 .connected_ns = NOW};
	const struct race_field field = {.incumbent = &c, .challenger = &stuck};
	struct race r = {0};
	struct race_actions a = race_begin(&r, &field, &small, NOW + NS_PER_S);

	assert_false(a.closes_challenger || a.opens_challenger);
	a = race_begin(&r, &field, &small, NOW + 2 * NS_PER_S);
	assert_true(a.closes_challenger && a.opens_challenger);
}

/* A large request on a thin link would otherwise start again on each new connection. */
static void test_a_connection_that_makes_progress_wins(void **state)
{
	const struct race_facts challenger = {.created_ns = NOW, .heard_ns = NOW + NS_PER_S};

	assert_true(race_is_won(&challenger, NOW - 1));
	assert_true(race_is_won(&challenger, NOW + 100 * NS_PER_MS));
	assert_false(race_is_won(&challenger, NOW + 900 * NS_PER_MS));
}

static void test_forgotten_standby_connections_go_together(void **state)
{
	struct race_facts lost = silent(large, true), other;

	lost.has_link = false;
	other = lost;
	other.kept_until_ns = NOW + 10 * NS_PER_S;
	assert_true(race_retires(&lost, &other));
	other.heard_ns = NOW;
	assert_false(race_retires(&lost, &other));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_slow_master_is_raced_last),
		cmocka_unit_test(test_a_silent_standby_is_raced_despite_a_long_lease),
		cmocka_unit_test(test_an_acknowledgement_after_an_outage_ends_the_race),
		cmocka_unit_test(test_the_head_start_leaves_time_for_a_handshake),
		cmocka_unit_test(test_standby_connections_take_turns),
		cmocka_unit_test(test_a_stuck_challenger_is_replaced),
		cmocka_unit_test(test_a_connection_that_makes_progress_wins),
		cmocka_unit_test(test_forgotten_standby_connections_go_together),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
