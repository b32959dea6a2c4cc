/* Only the limit of open files bounds the TLS connections. The descriptor table is simulated,
 * because a test may not raise its hard limit. */
#include "net/accept/connections.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include <cmocka.h>

#define NUMBERS (1 << 20)

static struct {
	int limit, lowest_free;
	ino_t inodes[NUMBERS], last_inode; /* 0: the number is free */
} table;

int __wrap_close(int fd);
int __wrap_fcntl64(int fd, int command, ...);
int __wrap_fstat64(int fd, struct stat *ret);
int __wrap_getrlimit64(int resource, struct rlimit *ret);
int __wrap_socketpair(int domain, int type, int protocol, int ret[2]);
void __wrap_grpc_server_add_channel_from_fd(grpc_server *server, int fd, void *credentials);

static int open_from(int first)
{
	int fd = first > table.lowest_free ? first : table.lowest_free;

	while (fd < NUMBERS && table.inodes[fd] != 0)
		fd++;
	if (fd >= table.limit)
		return -1;
	/* The kernel's table grows with the highest number. */
	assert_true(fd < NUMBERS);
	if (first <= table.lowest_free)
		table.lowest_free = fd + 1;
	table.inodes[fd] = ++table.last_inode;
	return fd;
}

int __wrap_close(int fd)
{
	table.inodes[fd] = 0;
	if (fd < table.lowest_free)
		table.lowest_free = fd;
	return 0;
}

int __wrap_fcntl64(int fd, int command, ...)
{
	va_list arguments;
	int first;

	va_start(arguments, command);
	first = va_arg(arguments, int);
	va_end(arguments);
	return open_from(first);
}

int __wrap_fstat64(int fd, struct stat *ret)
{
	*ret = (struct stat){.st_mode = S_IFSOCK, .st_ino = table.inodes[fd]};
	return table.inodes[fd] != 0 ? 0 : -1;
}

int __wrap_getrlimit64(int resource, struct rlimit *ret)
{
	ret->rlim_cur = ret->rlim_max = (rlim_t)table.limit;
	return 0;
}

int __wrap_socketpair(int domain, int type, int protocol, int ret[2])
{
	ret[0] = open_from(0);
	ret[1] = open_from(0);
	return ret[1] >= 0 ? 0 : -1;
}

void __wrap_grpc_server_add_channel_from_fd(grpc_server *server, int fd, void *credentials)
{
}

/* Connects clients that each create a session, and returns how many were admitted. */
static int admitted(int limit, int clients)
{
	struct descriptors *d = descriptors_new(DESCRIPTORS_RELAYED);
	struct connections *c = connections_new(NAMING_BY_DESCRIPTOR, d);
	struct client_identity *client = client_identity_new("dns:a", "192.0.2.1:1", NULL,
							     INT64_MAX);
	int count = 0;

	memset(&table, 0, sizeof(table));
	table.limit = limit;
	for (int i = 0; i < clients; i++) {
		struct connection_hold hold = {0};
		int own_end, number;

		assert_true(descriptors_have_room(d, ACCEPTOR_TLS, 0));
		assert_true(open_from(0) >= 0); /* the TCP socket */
		number = connections_give_pair(c, NULL, client, &own_end);
		assert_true(number >= 0);
		count += descriptors_admit(d, number, MESSAGE_CREATE_SESSION, &hold);
	}
	assert_int_equal(connections_count(c), clients);
	client_identity_unref(client);
	connections_free(c);
	descriptors_free(d);
	return count;
}

static void the_packaged_limit_admits_the_documented_number(void **state)
{
	assert_int_equal(admitted(524288, 174200), 174080);
}

static void the_largest_limit_admits_all_sessions_of_a_cell(void **state)
{
	assert_int_equal(admitted(1073741816, 200000), 200000);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_packaged_limit_admits_the_documented_number),
		cmocka_unit_test(the_largest_limit_admits_all_sessions_of_a_cell),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
