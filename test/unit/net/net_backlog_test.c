/* Many short backlogs of a stalled client make room for the responses of other clients. */
#include "net/clients/clients.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define STREAMS 100
#define RESPONSE_BYTES ((size_t)30000)

static void cut_off(struct net *n, struct backlog *b)
{
	client_usage_read(n, NULL, RESPONSE_BYTES);
	b->cut_off = NULL;
}

static void short_backlogs_do_not_keep_the_memory(void **state)
{
	struct net n = {.memory_limit_bytes = RESPONSE_BYTES * STREAMS * 4};
	struct backlog stalled[STREAMS], keep_alive = {.cut_off = cut_off};

	for (int i = 0; i < STREAMS; i++) {
		stalled[i] = (struct backlog){.cut_off = cut_off};
		assert_true(client_usage_send(&n, NULL, RESPONSE_BYTES, 0));
		backlog_grew(&n, &stalled[i], RESPONSE_BYTES);
		if (i == STREAMS / 3)
			backlog_grew(&n, &keep_alive, 100);
	}
	for (struct backlog *b = n.backlogs; b != NULL; b = b->next)
		b->moved_ns -= NS_PER_S;
	assert_true(client_usage_send(&n, NULL, 100000, 0));
	assert_true(keep_alive.cut_off != NULL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(short_backlogs_do_not_keep_the_memory),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
