/* net/accept/local_relay: bytes pass unchanged in both directions, a reader that stalls holds up
 * only its own pair, and what was sent before a close still arrives. */
#include "net/accept/local_relay.h"

#include <errno.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#define PATIENCE_MS 30000
#define PIECE_BYTES 50000

static void relay_between(struct local_relay *r, int ret_ends[2])
{
	int pairs[2][2];

	for (int i = 0; i < 2; i++) {
		assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pairs[i]), 0);
		ret_ends[i] = pairs[i][0];
	}
	local_relay_add(r, pairs[0][1], pairs[1][1]);
}

static uint8_t byte_at(size_t position)
{
	return (uint8_t)(position % 251);
}

/* Sends until the socket is full, and returns the new position in the stream. */
static size_t fill(int fd, size_t position)
{
	uint8_t piece[PIECE_BYTES];
	ssize_t n = 0;

	do {
		position += (size_t)n;
		for (size_t i = 0; i < sizeof(piece); i++)
			piece[i] = byte_at(position + i);
		n = send(fd, piece, sizeof(piece), MSG_NOSIGNAL);
	} while (n > 0);
	assert_int_equal(errno, EAGAIN);
	return position;
}

static size_t receive(int fd, uint8_t *piece, size_t room)
{
	ssize_t n;

	assert_int_equal(poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, PATIENCE_MS), 1);
	n = recv(fd, piece, room, 0);
	assert_true(n >= 0);
	return (size_t)n;
}

static void expect_bytes(int fd, size_t position, size_t end)
{
	uint8_t piece[PIECE_BYTES];

	while (position < end) {
		const size_t size = receive(fd, piece,
					    end - position < sizeof(piece) ? end - position
									   : sizeof(piece));

		assert_true(size > 0);
		for (size_t i = 0; i < size; i++)
			assert_int_equal(piece[i], byte_at(position++));
	}
}

static void test_beside_a_stalled_reader(void **state)
{
	struct local_relay *r = local_relay_new();
	int stalled[2], busy[2];
	size_t kept = 0, sent[2] = {0, 0};
	uint8_t byte;

	relay_between(r, stalled);
	relay_between(r, busy);
	for (int round = 0; round < 20; round++) {
		const size_t from[2] = {sent[0], sent[1]};

		kept = fill(stalled[0], kept);
		for (int i = 0; i < 2; i++)
			sent[i] = fill(busy[i], from[i]);
		for (int i = 0; i < 2; i++)
			expect_bytes(busy[1 - i], from[i], sent[i]);
	}
	assert_true(kept < sent[0]);

	close(stalled[0]);
	expect_bytes(stalled[1], 0, kept);
	assert_int_equal(receive(stalled[1], &byte, 1), 0);
	close(stalled[1]);

	local_relay_free(r);
	for (int i = 0; i < 2; i++) {
		assert_int_equal(receive(busy[i], &byte, 1), 0);
		close(busy[i]);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_beside_a_stalled_reader),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
