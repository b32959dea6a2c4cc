/*
 * The web pages of one replica: a connection serves many questions, a replica that hangs is not
 * called healthy, and whoever comes by a strange name is told what to do.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/time.h"
#include "web/lookups.h"
#include "web/web.h"

#define PORT_TRIES 100
#define ANSWER_MAX_BYTES ((size_t)1 << 20)

struct world {
	struct web *web;
	int fd; /* a connection to it */
	char answer[ANSWER_MAX_BYTES + 1];
};

/* One that is free, unless somebody takes it at once. */
static struct sockaddr_in free_place(void)
{
	struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	socklen_t size = sizeof(a);

	assert_int_equal(bind(fd, (const struct sockaddr *)&a, size), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)&a, &size), 0);
	close(fd);
	return a;
}

static int setup(void **state)
{
	struct world *w = mem_zalloc(sizeof(*w));
	struct sockaddr_in to = {0};

	for (int i = 0; w->web == NULL && i < PORT_TRIES; i++) {
		char address[32], *trouble = NULL;

		to = free_place();
		snprintf(address, sizeof(address), "127.0.0.1:%u", ntohs(to.sin_port));
		if (web_open(&(struct web_config){.address = address}, &w->web, &trouble) !=
		    ERROR_OK)
			free(trouble);
	}
	assert_non_null(w->web);
	w->fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	assert_int_equal(connect(w->fd, (const struct sockaddr *)&to, sizeof(to)), 0);
	*state = w;
	return 0;
}

static int teardown(void **state)
{
	struct world *w = *state;

	close(w->fd);
	web_close(w->web);
	free(w);
	return 0;
}

/* Asks over the connection that is open, and reads exactly one answer: its status. */
static int ask(struct world *w, const char *path, const char *host)
{
	char question[256];
	int size = snprintf(question, sizeof(question), "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", path,
			    host);
	size_t used = 0, wanted = ANSWER_MAX_BYTES;
	int status;

	assert_int_equal(send(w->fd, question, (size_t)size, MSG_NOSIGNAL), size);
	while (used < wanted) {
		ssize_t n = recv(w->fd, w->answer + used, wanted - used, 0);
		const char *length, *end;

		if (n <= 0)
			fail_msg("the connection ended before the answer to %s did", path);
		used += (size_t)n;
		w->answer[used] = '\0';
		end = strstr(w->answer, "\r\n\r\n");
		if (end == NULL || wanted < ANSWER_MAX_BYTES)
			continue;
		length = strstr(w->answer, "Content-Length: ");
		assert_non_null(length);
		wanted = (size_t)(end + 4 - w->answer) +
			 strtoul(length + strlen("Content-Length: "), NULL, 10);
		assert_true(wanted < ANSWER_MAX_BYTES);
	}
	assert_int_equal(sscanf(w->answer, "HTTP/1.1 %d", &status), 1);
	return status;
}

static void expect_words(const struct world *w, const char *words)
{
	if (strstr(w->answer, words) == NULL)
		fail_msg("\"%s\" is not in %s", words, w->answer);
}

static void publish(struct world *w, int64_t published_ns)
{
	struct web_snapshot s = {
		.cell = "c",
		.replica = 2,
		.master = 2,
		.version = "0",
		.healthy = true,
		.published_ns = published_ns,
	};

	web_publish(w->web, &s);
}

/* As a monitoring system does, which asks again and again. */
static void test_one_connection(void **state)
{
	struct world *w = *state;

	publish(w, clock_now_ns());
	for (int i = 0; i < 3; i++) {
		assert_int_equal(ask(w, "/metrics", "localhost"), 200);
		assert_int_equal(ask(w, "/healthz", "localhost"), 200);
		assert_int_equal(ask(w, "/nothing", "localhost"), 404);
	}
}

/* What a loop published that turns no more is not true for ever. */
static void test_hangs(void **state)
{
	struct world *w = *state;

	publish(w, clock_now_ns());
	assert_int_equal(ask(w, "/metrics", "localhost"), 200);
	expect_words(w, "\nchubby_healthy 1\n");
	expect_words(w, "\nchubby_is_master 1\n");
	expect_words(w, "\nchubby_known_master 2\n");
	publish(w, clock_now_ns() - 6 * NS_PER_S);
	assert_int_equal(ask(w, "/metrics", "localhost"), 200);
	expect_words(w, "\nchubby_healthy 0\n");
	expect_words(w, "\nchubby_is_master 0\n");
	expect_words(w, "\nchubby_known_master 0\n");
	assert_int_equal(ask(w, "/healthz", "localhost"), 503);
}

/* The snapshot names this replica as the master throughout, so only the lease decides. */
static void test_master_check(void **state)
{
	struct world *w = *state;
	const int64_t hour_ns = 3600 * NS_PER_S;

	publish(w, clock_now_ns());
	assert_int_equal(ask(w, "/master", "localhost"), 503);
	web_master_until_set(w->web, clock_now_ns() + hour_ns);
	assert_int_equal(ask(w, "/master", "locks.example.org"), 200);
	web_master_until_set(w->web, 0);
	assert_int_equal(ask(w, "/master", "localhost"), 503);
	web_master_until_set(w->web, clock_now_ns());
	assert_int_equal(ask(w, "/master", "localhost"), 503);
}

/* A proxy that passes on what the browser asked for. */
static void test_strange_host(void **state)
{
	struct world *w = *state;

	publish(w, clock_now_ns());
	for (int i = 0; i < 2; i++) {
		const char *path = i == 0 ? "/" : "/status.json";

		assert_int_equal(ask(w, path, "locks.example.org"), 403);
		expect_words(w, "\"Host: localhost\"");
		assert_int_equal(ask(w, path, "localhost:7601"), 200);
		assert_int_equal(ask(w, path, "127.0.0.1:7601"), 200);
	}
	assert_int_equal(ask(w, "/metrics", "locks.example.org"), 200);
}

/* A request each millisecond for ten seconds, for one path or for ever new ones. */
static void test_lookups_are_bounded(void **state)
{
	for (int paths = 1; paths <= 10000; paths *= 10000) {
		struct lookups l = {0};
		int made = 0;

		for (int i = 0; i < 10000; i++) {
			struct lookup *row;
			struct buffer text;
			char path[16];

			snprintf(path, sizeof(path), "/%d", i % paths);
			lookups_ask(&l, &(struct web_question){.subject = bytes_of_text(path)},
				    i * NS_PER_MS);
			row = lookups_next(&l);
			if (row == NULL)
				continue;
			buffer_init(&text, 16);
			assert_true(buffer_append(&text, bytes_of_text(path)));
			lookup_answer(row, true, text, i * NS_PER_MS);
			made++;
		}
		assert_int_equal(made, paths == 1 ? 5 : 5 * LOOKUPS_MAX);
		lookups_release(&l);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_one_connection, setup, teardown),
		cmocka_unit_test_setup_teardown(test_hangs, setup, teardown),
		cmocka_unit_test_setup_teardown(test_master_check, setup, teardown),
		cmocka_unit_test(test_lookups_are_bounded),
		cmocka_unit_test_setup_teardown(test_strange_host, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
