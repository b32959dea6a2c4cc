/*
 * The cause of a failure reaches the user, once: what this process lacks is not blamed on servers.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "admin/operator.h"
#include "base/time.h"
#include "support/error_report.h"

#define LIMIT 64
/* What a transport takes before it opens a socket. */
#define TRANSPORT_DESCRIPTORS 3

static int fillers[LIMIT], filler_count;
static int port; /* of a socket of this test, on which nothing listens */

static int port_take(void **state)
{
	struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	const struct rlimit limit = {LIMIT, LIMIT};
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	socklen_t size = sizeof(a);

	if (bind(fd, (struct sockaddr *)&a, size) != 0 ||
	    getsockname(fd, (struct sockaddr *)&a, &size) != 0)
		return -1;
	port = ntohs(a.sin_port);
	return setrlimit(RLIMIT_NOFILE, &limit);
}

static void leave_free(int count)
{
	for (int fd; (fd = dup(STDERR_FILENO)) >= 0;)
		fillers[filler_count++] = fd;
	for (int i = 0; i < count; i++)
		close(fillers[--filler_count]);
}

static int free_all(void **state)
{
	while (filler_count > 0)
		close(fillers[--filler_count]);
	return 0;
}

static void says(const struct chubby_error *e, enum chubby_code code, const char *words)
{
	if (e->code != code || strstr(e->message, words) == NULL)
		fail_msg("%s: \"%s\" does not say \"%s\"", chubby_code_name(e->code), e->message,
			 words);
}

static void lacks_descriptors(const struct chubby_error *e)
{
	says(e, CHUBBY_UNAVAILABLE, "this process has no descriptor left");
	assert_null(strstr(e->message, "answer"));
}

static struct chubby_error connect_error(const char *host)
{
	struct chubby_options o = chubby_options_default();
	struct chubby_error e = {0};
	struct chubby *cell;
	char address[64];

	snprintf(address, sizeof(address), "%s:%d", host, port);
	o.servers = address;
	o.connect_ms = 500;
	assert_int_not_equal(chubby_connect(&o, &cell, &e), CHUBBY_OK);
	return e;
}

/* OpenSSL is not said to be missing, and is loaded once there are descriptors. */
static void tls_without_descriptor(void **state)
{
	struct chubby_error e;

	chubby_use_tls("/nowhere");
	leave_free(0);
	e = connect_error("127.0.0.1");
	lacks_descriptors(&e);
	free_all(state);
	e = connect_error("127.0.0.1");
	says(&e, CHUBBY_INVALID_ARGUMENT, "tls.crt: No such file");
	chubby_use_tls("");
}

static void operator_without_descriptor(void **state)
{
	const struct request r = {.kind = MESSAGE_STATUS};
	struct chubby_operator *o;
	struct chubby_error e;
	struct reply reply;
	struct arena arena;
	char address[64];

	arena_init(&arena, 4096);
	for (int i = 0; i < 3; i++) {
		snprintf(address, sizeof(address), "%s:%d", i == 2 ? "localhost" : "127.0.0.1",
			 port);
		assert_int_equal(operator_open(address, NULL, &o, &e), ERROR_OK);
		leave_free(i == 0 ? 0 : TRANSPORT_DESCRIPTORS);
		assert_int_equal(operator_call_server(o, 0, &r, 30 * NS_PER_S, &arena, &reply, &e),
				 ERROR_UNAVAILABLE);
		lacks_descriptors(&e);
		assert_int_equal(operator_shortage(o, 0), SHORTAGE_DESCRIPTORS);
		if (i == 0) {
			assert_int_equal(operator_call(o, &r, true, 200 * NS_PER_MS, &arena, &reply,
						       &e),
					 ERROR_UNAVAILABLE);
			lacks_descriptors(&e);
		}
		free_all(state);
		operator_close(o);
	}
	arena_release(&arena);
}

static void session_without_descriptor(void **state)
{
	struct chubby_error e;

	leave_free(TRANSPORT_DESCRIPTORS);
	e = connect_error("127.0.0.1");
	lacks_descriptors(&e);
}

static void shortages_have_codes(void **state)
{
	assert_int_equal(shortage_of(ENFILE), SHORTAGE_SYSTEM_FILES);
	assert_int_equal(shortage_of(ENOBUFS), SHORTAGE_MEMORY);
	assert_int_equal(shortage_of(ECONNREFUSED), SHORTAGE_NONE);
	assert_null(shortage_message(SHORTAGE_NONE));
}

/* The words of a message, such as those of a path in it, do not decide how it is shown. */
static void code_is_named_once(void **state)
{
	static const struct {
		enum error error;
		const char *message, *shown;
	} rows[] = {
		{ERROR_NOT_FOUND, "", "get: not found"},
		{ERROR_NOT_FOUND, "not found", "get: not found"},
		{ERROR_NOT_FOUND, "operation 1: not found", "get: operation 1: not found"},
		{ERROR_NOT_FOUND, "/not found/a is gone", "get: not found: /not found/a is gone"},
		{ERROR_UNAVAILABLE, "it is shutting down", "get: it is shutting down"},
	};
	struct chubby_error e;

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		error_report_refusal(&e, "get", rows[i].error, bytes_of_text(rows[i].message),
				     false);
		assert_string_equal(e.message, rows[i].shown);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(tls_without_descriptor, free_all),
		cmocka_unit_test_teardown(operator_without_descriptor, free_all),
		cmocka_unit_test_teardown(session_without_descriptor, free_all),
		cmocka_unit_test(shortages_have_codes),
		cmocka_unit_test(code_is_named_once),
	};

	return cmocka_run_group_tests(tests, port_take, NULL);
}
