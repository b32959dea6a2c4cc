/* The reason why a peer cannot be reached is written to the log once, soon, then rarely. */
#include "net/peers/peer_trouble.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#define STEP_NS (200 * NS_PER_MS)

/* Attempts fail for so long, five times a second. Returns how often the log is told. */
static int fail_for(struct peer_trouble *t, int64_t *now_ns, int64_t ns, const char *why)
{
	int told = 0;

	for (int64_t end_ns = *now_ns + ns; *now_ns < end_ns; *now_ns += STEP_NS) {
		peer_trouble_add(t, why, "");
		if (!peer_trouble_round(t, *now_ns))
			continue;
		told++;
		assert_string_equal(t->written, why);
	}
	return told;
}

static void the_same_is_said_less_and_less_often(void **state)
{
	struct peer_trouble t;
	int64_t now_ns = 5 * NS_PER_S;

	(void)state;
	peer_trouble_init(&t, NS_PER_S);
	assert_int_equal(fail_for(&t, &now_ns, NS_PER_S, "connection refused"), 0);
	assert_int_equal(fail_for(&t, &now_ns, 59 * NS_PER_S, "connection refused"), 1);
	assert_int_equal(fail_for(&t, &now_ns, 3600 * NS_PER_S, "connection refused"), 5);
	assert_int_equal(fail_for(&t, &now_ns, INT64_C(24) * 3600 * NS_PER_S, "connection refused"),
			 24);
	peer_trouble_end(&t);
	assert_int_equal(fail_for(&t, &now_ns, 2 * NS_PER_S, "connection refused"), 1);
}

static void another_reason_is_said_soon(void **state)
{
	struct peer_trouble t;
	int64_t now_ns = NS_PER_S;

	(void)state;
	peer_trouble_init(&t, NS_PER_S);
	assert_int_equal(fail_for(&t, &now_ns, 2 * NS_PER_S, "no answer"), 1);
	assert_int_equal(fail_for(&t, &now_ns, 10 * NS_PER_S, "connection refused"), 1);
	/* Not each time if two take turns. */
	for (int i = 0; i < 50; i++) {
		(void)fail_for(&t, &now_ns, STEP_NS, "no answer");
		assert_in_range(fail_for(&t, &now_ns, STEP_NS, "connection refused"), 0, 1);
	}
	assert_in_range(t.pause.written_ns, now_ns - PEER_TROUBLE_CHANGE_NS - STEP_NS, now_ns);
}

static void addresses_of_one_peer_share_a_line(void **state)
{
	struct peer_trouble t;
	char endless[400];

	(void)state;
	peer_trouble_init(&t, 0);
	peer_trouble_add(&t, "Connection refused", "127.0.0.1:7501");
	peer_trouble_add(&t, "no answer", "[::1]:7501");
	assert_true(peer_trouble_round(&t, NS_PER_S));
	assert_string_equal(t.written,
			    "connection refused (127.0.0.1:7501); no answer ([::1]:7501)");
	memset(endless, 'x', sizeof(endless));
	endless[sizeof(endless) - 1] = '\0';
	for (int i = 0; i < 3; i++)
		peer_trouble_add(&t, endless, endless);
	assert_int_equal(strlen(t.round), sizeof(t.round) - 1);
}

/* The texts are those of gRPC 1.51. */
static void reasons_are_words_for_people(void **state)
{
	static const struct {
		const char *status, *reason;
		bool in_time;
	} rows[] = {
		{"failed to connect to all addresses; last error: UNKNOWN: ipv4:127.0.0.1:1: "
		 "Failed to connect to remote host: Connection refused",
		 "Connection refused", true},
		{"failed to connect to all addresses; last error: UNKNOWN: ipv4:10.0.0.1:7000: "
		 "Network is unreachable",
		 "Network is unreachable", true},
		{"failed to connect to all addresses; last error: UNKNOWN: ipv4:127.0.0.1:25002: "
		 "tcp handshaker shutdown",
		 "no answer", false},
		{"failed to connect to all addresses; last error: UNKNOWN: ipv4:127.0.0.1:25001: "
		 "connection attempt timed out before receiving SETTINGS frame",
		 "no answer", false},
		{"failed to connect to all addresses; last error: UNAVAILABLE: ipv4:127.0.0.1:1: "
		 "Socket closed",
		 "Socket closed", true},
		{"the replica belongs to another cell", "the replica belongs to another cell",
		 true},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		assert_string_equal(peer_trouble_reason(rows[i].status, rows[i].in_time),
				    rows[i].reason);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_same_is_said_less_and_less_often),
		cmocka_unit_test(another_reason_is_said_soon),
		cmocka_unit_test(addresses_of_one_peer_share_a_line),
		cmocka_unit_test(reasons_are_words_for_people),
	};

	return cmocka_run_group_tests_name("net_peer_trouble", tests, NULL, NULL);
}
