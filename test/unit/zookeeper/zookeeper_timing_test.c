/* Lease extensions, pauses, sessions that end elsewhere, and a gateway without its cell. */
#include "zookeeper_fixture.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define assert_end(c, end) assert_int_equal(zookeeper_client_end(c), ZOOKEEPER_END_##end)
#define LEASE_NS (TIMEOUT_NS + NS_PER_S)
#define STEP_NS (100 * NS_PER_MS)

static struct wire_guest renewal_answer(struct gateway *g, bool backdates)
{
	const struct wire_guest guest = call_of(g, MESSAGE_RENEW, 0)->renew.guests[0];

	call_answer(g, MESSAGE_RENEW, 0, (struct reply){.renew.backdates = backdates});
	return guest;
}

static void ping(struct gateway *g, struct zookeeper_client *c)
{
	(void)request_begin(g, -2, ZK_PING);
	request_send(g, c);
}

/* Sets a persistent watch on /a, and returns the client's guest, which was renewed just now. */
static struct wire_guest watch(struct gateway *g, struct zookeeper_client *c, bool backdates)
{
	struct wire_guest guest;

	gateway_wait(g, 2 * NS_PER_S);
	zk_write_text(request_begin(g, 1, ZK_ADD_WATCH), bytes_of_text("/a"));
	zk_write_int(&g->w, 0);
	request_send(g, c);
	guest = renewal_answer(g, backdates);
	assert_int_equal(guest.backdate_ns, 0);
	assert_true(client_get(g, c).is_there);
	return guest;
}

static void events_reach_a_silent_client(bool backdates, int64_t duration_ns)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);
	int64_t lease_ns = LEASE_NS;

	(void)watch(g, c, backdates);
	for (int64_t silent_ns = STEP_NS; silent_ns < TIMEOUT_NS; silent_ns += STEP_NS) {
		gateway_wait(g, STEP_NS);
		event_push(g, WIRE_EVENT_CHILD_MODIFIED, "a", BYTES_NONE);
		(void)zookeeper_client_unsent(c, g->now_ns);
		gateway_run(g);
		if (calls_of(g, MESSAGE_RENEW) > 0) {
			assert_false(client_get(g, c).is_there);
			lease_ns = silent_ns + LEASE_NS -
				   renewal_answer(g, backdates).backdate_ns * backdates;
		}
		if (client_get(g, c).is_there)
			assert_true(lease_ns > silent_ns + TIMEOUT_NS * 2 / 3);
		else
			assert_true(silent_ns > duration_ns);
		assert_true(lease_ns <= TIMEOUT_NS * 5 / 3 + NS_PER_S);
	}
	gateway_wait(g, STEP_NS);
	assert_end(c, SILENT);
	gateway_end(g);
}

static void lease_is_extended_before_sending_and_within_its_bound(void **state)
{
	(void)state;
	events_reach_a_silent_client(true, TIMEOUT_NS);
}

static void bound_also_holds_at_an_older_master(void **state)
{
	(void)state;
	events_reach_a_silent_client(false, TIMEOUT_NS * 2 / 3);
}

static void pause_within_the_timeout_keeps_the_connection(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	gateway_wait(g, TIMEOUT_NS - 1);
	ping(g, c);
	gateway_wait(g, 4 * STEP_NS);
	assert_int_equal(renewal_answer(g, true).backdate_ns, 0);
	assert_true(client_get(g, c).is_there);
	gateway_wait(g, TIMEOUT_NS / 2);
	assert_end(c, NONE);
	gateway_end(g);
}

static void unrenewed_client_is_disconnected_in_time_to_move(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	gateway_wait(g, TIMEOUT_NS / 3);
	ping(g, c);
	gateway_wait(g, TIMEOUT_NS / 3 + NS_PER_S - 1);
	assert_end(c, NONE);
	gateway_wait(g, 1);
	assert_end(c, SILENT);
	gateway_end(g);
}

static void visit_end_push(struct gateway *g, struct wire_guest over)
{
	const struct reply push = {.kind = MESSAGE_RENEW, .renew = {.count = 1, .refused = &over}};

	session_message(g->session, g->now_ns, g->link, 0, &push);
	gateway_run(g);
}

static void only_the_visit_that_ended_is_disconnected(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *other = client_connected(g), *c = client_connected(g);
	const struct wire_guest guest = watch(g, c, true);

	(void)state;
	visit_end_push(g, (struct wire_guest){.guest = guest.guest, .visit = guest.visit - 1});
	assert_end(c, NONE);
	visit_end_push(g, guest);
	assert_end(c, MOVED);
	assert_end(other, NONE);
	gateway_end(g);
}

static void partitioned_gateway_refuses_new_clients_and_then_checks_old_ones(void **state)
{
	const struct reply master = {.kind = MESSAGE_FIND_MASTER,
				     .epoch = {1},
				     .find_master = {.address = bytes_of_text("a:1"),
						     .self = true}};
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);
	struct zookeeper_client *early = client_new(g), *late = client_new(g);

	(void)state;
	g->is_partitioned = true;
	session_link_lost(g->session, g->now_ns, g->link, NULL);
	client_greet(g, early, 77, 0);
	gateway_wait(g, NS_PER_S);
	assert_end(early, NONE);
	gateway_wait(g, NS_PER_S / 2);
	assert_end(early, NOT_READY);
	zookeeper_client_free(early);
	client_greet(g, late, 77, 0);
	assert_end(late, NOT_READY);
	assert_end(c, NONE);

	g->is_partitioned = false;
	session_answer(g->session, g->now_ns, g->question, true, &master);
	gateway_wait(g, STEP_NS);
	if (calls_of(g, MESSAGE_WATCH) > 0)
		call_ok(g, MESSAGE_WATCH);
	call_answer(g, MESSAGE_RENEW, 0, (struct reply){.renew.backdates = true});
	assert_int_equal(renewal_answer(g, true).backdate_ns, LEASE_NS);
	assert_end(client_connected(g), NONE);
	gateway_end(g);
}

static void short_session_gets_pings_answered_while_its_lease_covers_them(void **state)
{
	const struct zookeeper_config limits = {.timeout_max_ns = 4 * NS_PER_S};
	struct gateway *g = gateway_start(&limits);
	struct zookeeper_client *c = client_connected(g);

	gateway_wait(g, limits.timeout_max_ns / 3);
	ping(g, c);
	assert_int_equal(client_get(g, c).xid, -2);
	gateway_wait(g, limits.timeout_max_ns / 3);
	ping(g, c);
	assert_false(client_get(g, c).is_there);
	while (calls_of(g, MESSAGE_RENEW) > 0)
		call_ok(g, MESSAGE_RENEW);
	assert_int_equal(client_get(g, c).xid, -2);
	gateway_end(g);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(lease_is_extended_before_sending_and_within_its_bound),
		cmocka_unit_test(bound_also_holds_at_an_older_master),
		cmocka_unit_test(pause_within_the_timeout_keeps_the_connection),
		cmocka_unit_test(unrenewed_client_is_disconnected_in_time_to_move),
		cmocka_unit_test(short_session_gets_pings_answered_while_its_lease_covers_them),
		cmocka_unit_test(only_the_visit_that_ended_is_disconnected),
		cmocka_unit_test(partitioned_gateway_refuses_new_clients_and_then_checks_old_ones),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
