/* One reading of "host:port" for all who take addresses, and what is said where there is none. */
#include "base/address.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static void what_people_write_is_understood(void **state)
{
	static const struct {
		const char *text, *host, *port;
		bool number, loopback;
	} rows[] = {
		{"127.0.0.1:7401", "127.0.0.1", "7401", true, true},
		{"127.9.9.9:1", "127.9.9.9", "1", true, true},
		{"[::1]:7401", "::1", "7401", true, true},
		{"[fe80::1%eth0]:7401", "fe80::1%eth0", "7401", true, false},
		{"0.0.0.0:65535", "0.0.0.0", "65535", true, false},
		{"localhost:0", "localhost", "0", false, true},
		{"LocalHost:7401", "LocalHost", "7401", false, true},
		{"lock1.example.com:7401", "lock1.example.com", "7401", false, false},
		{"lock_1:7401", "lock_1", "7401", false, false},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct address a;

		assert_null(address_parse(bytes_of_text(rows[i].text), &a));
		assert_string_equal(a.host, rows[i].host);
		assert_string_equal(a.port, rows[i].port);
		assert_int_equal(address_is_number(&a), rows[i].number);
		assert_int_equal(address_is_loopback(&a), rows[i].loopback);
	}
}

static void what_is_none_is_named(void **state)
{
	static const struct {
		const char *text, *says;
	} rows[] = {
		{"", "port is missing"},
		{"lock1", "port is missing"},
		{":7401", "host before the port is missing"},
		{"[]:7401", "host before the port is missing"},
		{"lock1:", "a port is a number"},
		{"lock1:http", "a port is a number"},
		{"lock1:65536", "a port is a number"},
		{"lock1:123456", "a port is a number"},
		{"lock1:-1", "a port is a number"},
		{"::1:7401", "goes in brackets"},
		{"fe80::1:7401", "goes in brackets"},
		{"[lock1]:7401", "no IPv6 address"},
		{"http://lock1:7401", "without blanks and slashes"},
		{"lock 1:7401", "without blanks and slashes"},
		{"lock1\t:7401", "without blanks and slashes"},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct address a = {.host = "as it was"};
		const char *trouble = address_parse(bytes_of_text(rows[i].text), &a);

		assert_non_null(trouble);
		assert_non_null(strstr(trouble, rows[i].says));
		assert_string_equal(a.host, "as it was");
	}
}

static void some_can_only_be_listened_at(void **state)
{
	const char *const none[] = {"0.0.0.0:7401", "[::]:7401", "[0::0]:7401", "lock1:0",
				    "lock1:000"},
			  *const good[] = {"127.0.0.1:7401", "[::1]:7401", "lock1:1", "0.0.0.1:1"};
	struct address a;

	for (size_t i = 0; i < sizeof(none) / sizeof(none[0]); i++) {
		assert_null(address_parse(bytes_of_text(none[i]), &a));
		assert_non_null(address_call_trouble(&a));
	}
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
		assert_null(address_parse(bytes_of_text(good[i]), &a));
		assert_null(address_call_trouble(&a));
	}
}

static void the_same_is_known_again(void **state)
{
	static const struct {
		const char *one, *other;
		bool same;
	} rows[] = {
		{"lock1:7401", "LOCK1:07401", true},
		{"lock1:7401", "lock1:7501", false},
		{"lock1:7401", "lock2:7401", false},
		{"[::1]:1", "[::1]:1", true},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct address a, b;

		assert_null(address_parse(bytes_of_text(rows[i].one), &a));
		assert_null(address_parse(bytes_of_text(rows[i].other), &b));
		assert_int_equal(address_equal(&a, &b), rows[i].same);
	}
}

static void a_host_has_a_limit(void **state)
{
	char text[ADDRESS_HOST_MAX_BYTES + 8];
	struct address a;

	memset(text, 'a', sizeof(text));
	memcpy(text + ADDRESS_HOST_MAX_BYTES - 1, ":1", 3);
	assert_null(address_parse(bytes_of_text(text), &a));
	memcpy(text + ADDRESS_HOST_MAX_BYTES, ":1", 3);
	text[ADDRESS_HOST_MAX_BYTES - 1] = 'a';
	assert_non_null(address_parse(bytes_of_text(text), &a));
}

static void sockets_of_this_machine(void **state)
{
	const char *const none[] = {"unix:", "unix:/", "unix:run/a", "/run/a", "unix", "a:1", ""};
	char longest[130] = "unix:/";

	assert_string_equal(address_unix_path(bytes_of_text("unix:/run/a b:c")), "/run/a b:c");
	for (size_t i = 0; i < sizeof(none) / sizeof(none[0]); i++)
		assert_null(address_unix_path(bytes_of_text(none[i])));
	memset(longest + 6, 'a', 106);
	assert_non_null(address_unix_path(bytes_of_text(longest)));
	longest[6 + 106] = 'a';
	assert_null(address_unix_path(bytes_of_text(longest)));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_people_write_is_understood),
		cmocka_unit_test(what_is_none_is_named),
		cmocka_unit_test(some_can_only_be_listened_at),
		cmocka_unit_test(the_same_is_known_again),
		cmocka_unit_test(a_host_has_a_limit),
		cmocka_unit_test(sockets_of_this_machine),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
