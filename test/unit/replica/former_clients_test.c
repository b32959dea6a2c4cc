/*
 * Connections of a former server whose other end has not been closed: those at the given address
 * count, and no others.
 */
#include "replica/half_closed.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <string.h>

#include "base/bytes.h"

static const char v4[] =
	"  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid\n"
	"   0: 0100007F:1CE9 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0\n"
	"   1: 0100007F:1CE9 0100007F:8050 05 00000000:00000000 03:0000175C 00000000     0\n"
	"  12: 0100007F:1CE9 0200007F:8051 04 00000000:00000000 03:0000175C 00000000     0\n"
	"  13: 0100007F:1CE9 0200007F:8052 06 00000000:00000000 03:0000175C 00000000     0\n"
	"  14: 0100007F:1CE9 0200007F:8053 01 00000000:00000000 03:0000175C 00000000     0\n"
	" 100: 0200007F:1CE9 0100007F:8054 05 00000000:00000000 03:0000175C 00000000     0\n"
	" 101: 0100007F:1CEA 0100007F:8055 05 00000000:00000000 03:0000175C 00000000     0\n"
	" 102: 0100007F:8056 0100007F:1CE9 05 00000000:00000000 03:0000175C 00000000     0\n";
static const char v6[] =
	"  sl  local_address                         remote_address                        st\n"
	"   0: 00000000000000000000000001000000:1CE9 00000000000000000000000001000000:8050 05 0\n"
	"   1: 0000000000000000FFFF00000100007F:1CE9 0000000000000000FFFF00000100007F:8051 05 0\n";

static uint32_t count_in(const char *text, const char *where)
{
	FILE *table = fmemopen((void *)(uintptr_t)text, strlen(text), "r");
	struct address a;
	uint32_t count;

	assert_non_null(table);
	assert_null(address_parse(bytes_of_text(where), &a));
	count = half_closed_count(table, &a, 1);
	fclose(table);
	return count;
}

static void test_only_those_at_the_address_count(void **state)
{
	assert_int_equal(count_in(v4, "127.0.0.1:7401"), 2);
	assert_int_equal(count_in(v4, "127.0.0.2:7401"), 1);
	assert_int_equal(count_in(v4, "127.0.0.3:7401"), 0);
	assert_int_equal(count_in(v4, "127.0.0.1:7402"), 1);
	assert_int_equal(count_in(v6, "[::1]:7401"), 1);
	assert_int_equal(count_in(v6, "127.0.0.1:7401"), 1);
	assert_int_equal(count_in(v6, "127.0.0.2:7401"), 0);
}

static void test_a_name_or_a_wildcard_may_be_any_address(void **state)
{
	assert_int_equal(count_in(v4, "lock1:7401"), 3);
	assert_int_equal(count_in(v4, "0.0.0.0:7401"), 3);
	assert_int_equal(count_in(v6, "[::]:7401"), 2);
	assert_int_equal(count_in(v6, "lock1:7403"), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_only_those_at_the_address_count),
		cmocka_unit_test(test_a_name_or_a_wildcard_may_be_any_address),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
