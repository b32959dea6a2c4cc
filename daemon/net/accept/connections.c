#include "net/accept/connections.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/os/place.h"
#include "base/table.h"
#include "net/compat/compat.h"
#include "support/limit_report.h"

#include <fcntl.h>
#include <grpc/grpc_posix.h>
#include <grpc/support/alloc.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

/* New numbers begin here at most. Their range grows with the connections, up to the limit of open
 * files, and has so many spare numbers. A wider range would only enlarge the kernel's table. */
#define FIRST_MAX 16384
#define SPARE_NUMBERS 65536
/* The most numbers of recently closed connections that are skipped for one new connection. */
#define SKIPS_MAX 64
#define NAME_BYTES (8 + PLACE_TEXT_BYTES)
#define ABSTRACT_SCHEME "unix-abstract:"

struct connection {
	int number;
	struct client_identity *identity; /* owned */
	UT_hash_handle by_number, by_name;
	char name[];
};

struct connections {
	enum connection_naming naming;
	struct descriptors *descriptors; /* NULL: nothing is counted */
	atomic_uint changes;
	pthread_mutex_t lock; /* guards the rest */
	int next;             /* where the search for a new number begins; 0: at the first one */
	struct connection *by_number, *by_name; /* owned; each is in both */
};

/* ---- the table ------------------------------------------------------------------------------ */

static struct connection *find_by_number(const struct connections *c, int number)
{
	struct connection *one;

	HASH_FIND(by_number, c->by_number, &number, sizeof(number), one);
	return one;
}

static struct connection *find_by_name(const struct connections *c, const char *name)
{
	struct connection *one;

	HASH_FIND(by_name, c->by_name, name, strlen(name), one);
	return one;
}

/* Removes a connection from the table, and frees it. NULL is allowed. */
static void forget(struct connections *c, struct connection *one)
{
	if (one == NULL)
		return;
	CHECK(c->by_number != NULL && c->by_name != NULL);
	HASH_DELETE(by_number, c->by_number, one);
	HASH_DELETE(by_name, c->by_name, one);
	client_identity_unref(one->identity);
	free(one);
}

/* Replaces any earlier connection that had the same number or name. */
static void remember(struct connections *c, int number, const char *name,
		     struct client_identity *identity)
{
	const size_t length = strlen(name);
	struct connection *one = mem_zalloc(sizeof(*one) + length + 1);

	one->number = number;
	one->identity = client_identity_ref(identity);
	memcpy(one->name, name, length + 1);
	pthread_mutex_lock(&c->lock);
	forget(c, find_by_number(c, number));
	forget(c, find_by_name(c, name));
	HASH_ADD(by_number, c->by_number, number, sizeof(number), one);
	HASH_ADD_KEYPTR(by_name, c->by_name, one->name, length, one);
	pthread_mutex_unlock(&c->lock);
}

struct connections *connections_new(enum connection_naming naming, struct descriptors *descriptors)
{
	struct connections *c = mem_zalloc(sizeof(*c));

	c->naming = naming;
	c->descriptors = descriptors;
	CHECK(pthread_mutex_init(&c->lock, NULL) == 0);
	return c;
}

void connections_free(struct connections *c)
{
	if (c == NULL)
		return;
	while (c->by_number != NULL)
		forget(c, c->by_number);
	pthread_mutex_destroy(&c->lock);
	free(c);
}

enum connection_naming connections_naming(const struct connections *c)
{
	return c->naming;
}

/* ---- to gRPC -------------------------------------------------------------------------------- */

/* Copies the descriptor to the next free number in the rotation; -1: there is none. */
static int copy_to_next(struct connections *c, int fd)
{
	const int half = (int)(descriptors_limit() / 2),
		  first = half < FIRST_MAX ? half : FIRST_MAX;
	int copy = c->next != 0 ? fcntl(fd, F_DUPFD_CLOEXEC, c->next) : -1;

	if (copy < 0)
		copy = fcntl(fd, F_DUPFD_CLOEXEC, first);
	if (copy < 0)
		copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
	c->next = copy + 1;
	if (c->descriptors != NULL &&
	    c->next - first - SPARE_NUMBERS >= (int64_t)descriptors_used(c->descriptors))
		c->next = 0;
	return copy;
}

/* Moves the socket to a number that was not used for long; -1: there is none, and it is closed.
 * Near the limit the rotation is short, so up to `skips` numbers that are still in the table are
 * passed over. */
static int renumber(struct connections *c, int fd, int skips)
{
	int moved;

	pthread_mutex_lock(&c->lock);
	while ((moved = copy_to_next(c, fd)) >= 0 && skips-- > 0 &&
	       find_by_number(c, moved) != NULL)
		close(moved);
	pthread_mutex_unlock(&c->lock);
	close(fd);
	return moved;
}

/* Records the client's identity, and gives the socket to gRPC. `uri` is the address of the socket's
 * other end. */
static void give(struct connections *c, grpc_server *server, int fd, uint32_t cost, const char *uri,
		 struct client_identity *identity)
{
	grpc_server_credentials *credentials = grpc_insecure_server_credentials_create();
	char descriptor[NAME_BYTES];

	snprintf(descriptor, sizeof(descriptor), "fd:%d", fd);
	remember(c, fd, c->naming == NAMING_BY_ADDRESS ? uri : descriptor, identity);
	if (c->descriptors != NULL)
		descriptors_add(c->descriptors, fd, cost);
	grpc_server_add_channel_from_fd(server, fd, credentials);
	grpc_server_credentials_release(credentials);
}

/* The address is random, so that it is never used again, and no other process can take it first.
 * Nobody can connect to it, because the socket does not listen. */
static bool bind_to_new_address(int fd, char ret_uri[NAME_BYTES])
{
	struct sockaddr_un a = {.sun_family = AF_UNIX};
	const char *name = ret_uri + strlen(ABSTRACT_SCHEME);
	uint64_t random[2];

	clock_random_bytes(random, sizeof(random));
	snprintf(ret_uri, NAME_BYTES, ABSTRACT_SCHEME "chubbyd%016" PRIx64 "%016" PRIx64, random[0],
		 random[1]);
	memcpy(a.sun_path + 1, name, strlen(name));
	return bind(fd, (const struct sockaddr *)&a,
		    (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + strlen(name))) == 0;
}

static int report_no_descriptors(const struct client_identity *identity)
{
	limit_report(HIT_OPEN_FILES, descriptors_limit(), (const char *)identity->address.data);
	return -1;
}

int connections_give_pair(struct connections *c, grpc_server *server,
			  struct client_identity *identity, int *ret_own_end)
{
	char uri[NAME_BYTES] = "";
	int pair[2], number = -1;

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair) != 0)
		return report_no_descriptors(identity);
	if (c->naming == NAMING_BY_DESCRIPTOR || bind_to_new_address(pair[0], uri))
		number = renumber(c, pair[1], c->naming == NAMING_BY_DESCRIPTOR ? SKIPS_MAX : 0);
	else
		close(pair[1]);
	if (number < 0) {
		close(pair[0]);
		return report_no_descriptors(identity);
	}
	give(c, server, number, DESCRIPTORS_RELAYED, uri, identity);
	*ret_own_end = pair[0];
	return number;
}

int connections_give(struct connections *c, grpc_server *server, int fd,
		     struct client_identity *identity)
{
	const int number = renumber(c, fd, 0);

	CHECK(c->naming == NAMING_BY_DESCRIPTOR);
	if (number < 0)
		return report_no_descriptors(identity);
	give(c, server, number, 1, "", identity);
	return number;
}

void connections_give_plain(struct connections *c, grpc_server *server, int fd,
			    struct client_identity *identity)
{
	const char *address = (const char *)identity->address.data;
	char uri[NAME_BYTES];

	CHECK(identity->principal.size == 0);
	snprintf(uri, sizeof(uri), "%s:%s", address[0] == '[' ? "ipv6" : "ipv4", address);
	give(c, server, fd, 1, uri, identity);
}

/* ---- whose they are ------------------------------------------------------------------------- */

void connections_identify(struct connections *c, int number, const struct client_identity *before,
			  struct client_identity *now)
{
	struct connection *one;

	pthread_mutex_lock(&c->lock);
	one = find_by_number(c, number);
	if (one != NULL && one->identity == before && now == NULL) {
		forget(c, one);
	} else if (one != NULL && one->identity == before) {
		client_identity_unref(one->identity);
		one->identity = client_identity_ref(now);
	}
	pthread_mutex_unlock(&c->lock);
	if (now != NULL)
		atomic_fetch_add(&c->changes, 1);
}

uint32_t connections_changes(const struct connections *c)
{
	return atomic_load(&c->changes);
}

uint32_t connections_count(struct connections *c)
{
	uint32_t count;

	pthread_mutex_lock(&c->lock);
	count = HASH_CNT(by_number, c->by_number);
	pthread_mutex_unlock(&c->lock);
	return count;
}

/* Removes the percent-encoding of a URI, as in "ipv6:%5B::1%5D:40000". */
static void percent_decode(char *uri)
{
	char *to = uri;

	for (const char *from = uri; *from != '\0'; from++) {
		const bool is_code = from[0] == '%' &&
				     strspn(from + 1, "0123456789ABCDEFabcdef") >= 2;

		if (is_code) {
			*to++ = (char)strtol((const char[]){from[1], from[2], '\0'}, NULL, 16);
			from += 2;
		} else {
			*to++ = *from;
		}
	}
	*to = '\0';
}

struct client_identity *connections_find(struct connections *c, grpc_call *call, int *ret_number)
{
	char *name = grpc_call_get_peer(call);
	struct client_identity *identity = NULL;
	const struct connection *one;

	percent_decode(name);
	pthread_mutex_lock(&c->lock);
	one = find_by_name(c, name);
	if (one != NULL)
		identity = client_identity_ref(one->identity);
	*ret_number = one != NULL ? one->number : -1;
	pthread_mutex_unlock(&c->lock);
	gpr_free(name);
	return identity;
}
