#include "net/accept/connections.h"

#include "base/check.h"

#include <fcntl.h>
#include <grpc/grpc_posix.h>
#include <grpc/grpc_security.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

/* New numbers begin here at most, and there are so many of them at most. */
#define FIRST_MAX 16384
#define COUNT_MAX 65536
#define DESCRIPTORS_MAX (1 << 20)

struct connections {
	atomic_uint changes;
	pthread_mutex_t lock;                /* guards the rest */
	int first, count, next;              /* the new numbers */
	int descriptors;                     /* so many have an entry in the next */
	struct client_identity **identities; /* owned; by number */
};

struct connections *connections_new(void)
{
	struct connections *c = mem_zalloc(sizeof(*c));
	struct rlimit limit = {0};
	int most;

	CHECK(getrlimit(RLIMIT_NOFILE, &limit) == 0);
	c->descriptors = limit.rlim_cur < DESCRIPTORS_MAX ? (int)limit.rlim_cur : DESCRIPTORS_MAX;
	most = c->descriptors < FIRST_MAX + COUNT_MAX ? c->descriptors : FIRST_MAX + COUNT_MAX;
	c->first = most / 2 < FIRST_MAX ? most / 2 : FIRST_MAX;
	c->count = most - c->first;
	c->identities = mem_zalloc((size_t)c->descriptors * sizeof(c->identities[0]));
	CHECK(pthread_mutex_init(&c->lock, NULL) == 0);
	return c;
}

void connections_free(struct connections *c)
{
	if (c == NULL)
		return;
	for (int i = 0; i < c->descriptors; i++)
		client_identity_unref(c->identities[i]);
	pthread_mutex_destroy(&c->lock);
	free(c->identities);
	free(c);
}

/* Gives the socket a number that was not used for long; -1: there is none. */
static int renumber(struct connections *c, int fd)
{
	int moved = -1;

	for (int pass = 0; pass < 2 && moved < 0; pass++) {
		moved = fcntl(fd, F_DUPFD_CLOEXEC, c->first + c->next);
		if (moved >= c->first + c->count) {
			close(moved);
			moved = -1;
		}
		if (moved < 0)
			c->next = 0;
	}
	if (moved >= 0)
		c->next = (moved - c->first + 1) % c->count;
	return moved;
}

/* Returns the former identity, whose reference is the caller's to give up. */
static struct client_identity *replace(struct connections *c, int number,
				       struct client_identity *identity)
{
	struct client_identity *before = c->identities[number];

	c->identities[number] = identity != NULL ? client_identity_ref(identity) : NULL;
	return before;
}

static void give(grpc_server *server, int fd)
{
	grpc_server_credentials *credentials = grpc_insecure_server_credentials_create();

	grpc_server_add_channel_from_fd(server, fd, credentials);
	grpc_server_credentials_release(credentials);
}

int connections_give(struct connections *c, grpc_server *server, int fd,
		     struct client_identity *identity)
{
	struct client_identity *before = NULL;
	int number;

	pthread_mutex_lock(&c->lock);
	number = renumber(c, fd);
	if (number >= 0)
		before = replace(c, number, identity);
	pthread_mutex_unlock(&c->lock);
	close(fd);
	client_identity_unref(before);
	if (number >= 0)
		give(server, number);
	return number;
}

void connections_give_plain(struct connections *c, grpc_server *server, int fd,
			    struct client_identity *identity)
{
	struct client_identity *before = NULL;

	if (fd < c->descriptors) {
		pthread_mutex_lock(&c->lock);
		before = replace(c, fd, identity);
		pthread_mutex_unlock(&c->lock);
	}
	client_identity_unref(before);
	give(server, fd);
}

void connections_identify(struct connections *c, int number, const struct client_identity *before,
			  struct client_identity *now)
{
	struct client_identity *replaced = NULL;

	pthread_mutex_lock(&c->lock);
	if (c->identities[number] == before)
		replaced = replace(c, number, now);
	pthread_mutex_unlock(&c->lock);
	client_identity_unref(replaced);
	if (now != NULL)
		atomic_fetch_add(&c->changes, 1);
}

uint32_t connections_changes(const struct connections *c)
{
	return atomic_load(&c->changes);
}

struct client_identity *connections_find(struct connections *c, const char *name, int *ret_number)
{
	struct client_identity *i = NULL;
	int number = -1;

	if (sscanf(name, "fd:%d", &number) == 1 && number >= 0 && number < c->descriptors) {
		pthread_mutex_lock(&c->lock);
		if (c->identities[number] != NULL)
			i = client_identity_ref(c->identities[number]);
		pthread_mutex_unlock(&c->lock);
	}
	*ret_number = number;
	return i;
}
