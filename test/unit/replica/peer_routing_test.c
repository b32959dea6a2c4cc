/*
 * Everything that belongs on the Bulk link uses the Exchange link while the Bulk link is down, as
 * it is after a network outage. Otherwise a follower would accept new slots without being able to
 * fetch a missing one, and a candidate could not catch up.
 *
 * The two links are mocked.
 */
#include "replica/replica_internal.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum bulk_state { BULK_UP, BULK_FULL, BULK_DOWN };

static enum bulk_state bulk_state;
static uint32_t frames_sent[2]; /* Exchange, Bulk */

bool net_peer_send(struct net *n, struct replica_id to, struct bytes frame, bool bulk)
{
	assert_int_equal(to.n, 2);
	assert_true(frame.size > 0);
	if (bulk && bulk_state != BULK_UP)
		return false;
	frames_sent[bulk]++;
	return true;
}

bool net_peer_reads_short_seen(struct net *n, struct replica_id replica)
{
	return true;
}

bool net_peer_takes_bulk(struct net *n, struct replica_id replica)
{
	return bulk_state != BULK_DOWN;
}

/* The routing is private to this file. The linker discards the rest of it. */
#include "replica/engine_output.c" // NOLINT(bugprone-suspicious-include)

static void expect_frames(enum bulk_state state, uint32_t on_exchange, uint32_t on_bulk)
{
	static struct replica r;
	struct engine_peer_message messages[] = {
		{.to = {2}, .kind = PEER_LEARN, .learn = {.chosen = {1}}},
		{.to = {2}, .kind = PEER_SNAPSHOT_REQUEST, .snapshot_request = {.size_bytes = 1}},
		{.to = {2}, .kind = PEER_SNAPSHOT, .snapshot = {.id = 1}},
	};

	bulk_state = state;
	frames_sent[0] = frames_sent[1] = 0;
	send_to_peers(&r,
		      &(struct engine_output){.peer_messages = messages, .peer_message_count = 3});
	assert_int_equal(frames_sent[0], on_exchange);
	assert_int_equal(frames_sent[1], on_bulk);
}

static void catch_up_uses_the_bulk_link(void **state)
{
	expect_frames(BULK_UP, 0, 3);
}

static void catch_up_falls_back_to_the_exchange_link(void **state)
{
	expect_frames(BULK_DOWN, 3, 0);
}

static void a_full_bulk_link_does_not_delay_heartbeats(void **state)
{
	expect_frames(BULK_FULL, 0, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(catch_up_uses_the_bulk_link),
		cmocka_unit_test(catch_up_falls_back_to_the_exchange_link),
		cmocka_unit_test(a_full_bulk_link_does_not_delay_heartbeats),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
