/*
 * net, where it listens: on every address that the configured host has and on no other, or not at
 * all, with a sentence that names what is in the way.
 */
#include "net_fixture.h"

#include "base/os/place.h"

#include <errno.h>
#include <unistd.h>

/* A port that another replica holds is refused with a sentence that names it. */
static void test_busy_port(void **state)
{
	struct fixture *f = *state;
	struct net_config config = config_alone();
	char address[64], *trouble = NULL;
	struct net *second = NULL;

	snprintf(address, sizeof(address), "127.0.0.1:%d", net_client_port(f->net));
	config.listen_client = address;
	assert_int_equal(net_open(&config, &second, &trouble), ERROR_UNAVAILABLE);
	assert_null(second);
	assert_non_null(strstr(trouble, address));
	assert_non_null(strstr(trouble, "in use"));
	free(trouble);
	config.listen_client = "127.0.0.1:0";
	config.listen_peer = address;
	trouble = NULL;
	assert_int_equal(net_open(&config, &second, &trouble), ERROR_UNAVAILABLE);
	assert_non_null(strstr(trouble, "peers"));
	free(trouble);
}

/* Plaintext stays on loopback unless the operator insists; nonsense is named. */
static void test_addresses(void **state)
{
	static const char *const refused[] = {"0.0.0.0:0",     "[::]:0",
					      "10.1.2.3:4001", "::1:7401",
					      "127.0.0.1",     "127.0.0.1:70000",
					      "127.0.0.1:",    "",
					      "128.0.0.1:1",   "127.0.0.1:x",
					      "[127.0.0.1]:1"};
	struct net *n = NULL;
	char *trouble;

	for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++) {
		struct net_config config = config_alone();

		trouble = NULL;
		config.listen_client = refused[i];
		assert_int_equal(net_open(&config, &n, &trouble), ERROR_INVALID_ARGUMENT);
		assert_non_null(trouble);
		free(trouble);
		trouble = NULL;
		config = config_alone();
		config.peer_count = 1;
		config.peers[0] = (struct net_peer_config){{2}, refused[i], {0}};
		assert_int_equal(net_open(&config, &n, &trouble), ERROR_INVALID_ARGUMENT);
		free(trouble);
	}
	assert_null(n);
	for (int i = 0; i < 2; i++) {
		struct net_config config = config_alone();

		config.listen_client = i == 0 ? "0.0.0.0:0" : "localhost:0";
		config.insecure_plaintext_beyond_loopback = i == 0;
		n = open_net(&config);
		assert_true(net_client_port(n) > 0);
		net_close(n);
	}
}

/* Returns the first errno that another process gets when it listens at the host's addresses. */
static int try_listen(const char *host_and_port, int port)
{
	struct names_found found;
	struct address a;
	int fd, code = 0;

	assert_null(address_parse(bytes_of_text(host_and_port), &a));
	places_find(&a, 1, &found);
	assert_true(found.count > 0);
	for (uint32_t i = 0; code == 0 && i < found.count; i++) {
		place_set_port(&found.places[i], (uint16_t)port);
		code = place_listen(&found.places[i], true, &fd);
		if (code == 0)
			close(fd);
	}
	return code;
}

/* Each address that a host has is listened on, and no other: 0.0.0.0 is IPv4 alone. */
static void test_every_address(void **state)
{
	static const struct {
		const char *listen;
		int v4, v6; /* what others hear then */
	} rows[] = {
		{"0.0.0.0:0", EADDRINUSE, 0},
		{"[::]:0", EADDRINUSE, EADDRINUSE},
		{"127.0.0.1:0", EADDRINUSE, 0},
		{"[::1]:0", 0, EADDRINUSE},
	};
	struct net_config config = config_alone();
	struct net *n;

	if (place_is_elsewhere(try_listen("[::1]:0", 0))) {
		print_message("ok %s # SKIP this machine has no IPv6\n", __func__);
		skip();
	}
	config.insecure_plaintext_beyond_loopback = true;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		config.listen_client = rows[i].listen;
		n = open_net(&config);
		assert_int_equal(try_listen("127.0.0.1:0", net_client_port(n)), rows[i].v4);
		assert_int_equal(try_listen("[::1]:0", net_client_port(n)), rows[i].v6);
		net_close(n);
	}
	config.insecure_plaintext_beyond_loopback = false;
	config.listen_client = "localhost:0";
	n = open_net(&config);
	assert_int_equal(try_listen("localhost:0", net_client_port(n)), EADDRINUSE);
	net_close(n);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		WITH_NET(test_busy_port),
		cmocka_unit_test(test_addresses),
		cmocka_unit_test(test_every_address),
	};
	int failed;

	grpc_init();
	failed = cmocka_run_group_tests_name("net_listen", tests, NULL, NULL);
	grpc_shutdown();
	return failed;
}
