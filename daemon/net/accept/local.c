/*
 * The connections of clients on this machine, by a UNIX socket. The kernel says which user's
 * process each client is, so it needs no certificate. gRPC would not report that, so the plain
 * acceptor's thread accepts these connections too. They never wait in its queue.
 */
#include "net/accept/accept.h"

#include "support/limit_report.h"
#include "net/accept/connections.h"
#include "net/accept/local_count.h"
#include "net/accept/local_relay.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define BACKLOG 1024

struct local {
	char *path; /* owned */
	dev_t device;
	ino_t inode;
	int listener;
	struct connections *connections;
	struct local_relay *relay; /* owned; NULL: gRPC gets the clients' own sockets */
	struct local_count count;
};

/* Whether another process listens there. Removes the socket of a process that was killed. */
static bool is_taken(const struct sockaddr_un *a, const char **ret_why)
{
	struct stat there;
	int fd, code;

	if (lstat(a->sun_path, &there) != 0)
		return false;
	*ret_why = "there is another file";
	if (!S_ISSOCK(there.st_mode))
		return true;
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	code = fd >= 0 && connect(fd, (const struct sockaddr *)a, sizeof(*a)) == 0 ? 0 : errno;
	if (fd >= 0)
		close(fd);
	*ret_why = "another process listens there";
	if (code != ECONNREFUSED)
		return true;
	*ret_why = "an old socket there cannot be removed";
	return unlink(a->sun_path) != 0;
}

static enum error listen_at(struct local *l, const char *path, char **ret_trouble)
{
	struct sockaddr_un a = {.sun_family = AF_UNIX};
	const char *why = NULL;
	struct stat made;

	if (path[0] != '/' || strlen(path) >= sizeof(a.sun_path)) {
		*ret_trouble =
			mem_format("cannot listen on \"%s\": a UNIX socket needs an absolute "
				   "path of less than %zu bytes",
				   path, sizeof(a.sun_path));
		return ERROR_INVALID_ARGUMENT;
	}
	memcpy(a.sun_path, path, strlen(path));
	if (!is_taken(&a, &why)) {
		l->listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
		if (l->listener >= 0 &&
		    bind(l->listener, (const struct sockaddr *)&a, sizeof(a)) == 0 &&
		    chmod(path, 0666) == 0 && listen(l->listener, BACKLOG) == 0 &&
		    lstat(path, &made) == 0) {
			l->path = mem_strdup(path);
			l->device = made.st_dev;
			l->inode = made.st_ino;
			return ERROR_OK;
		}
		why = strerror(errno);
	}
	*ret_trouble = mem_format("cannot listen on %s: %s", path, why);
	return ERROR_UNAVAILABLE;
}

/* Refuses a user that has too many connections, so that descriptors are left for the others. */
static bool is_admitted(struct local *l, const struct client_identity *client)
{
	if (local_count_admits(&l->count, client, clock_now_ns()))
		return true;
	limit_report(HIT_LOCAL_CONNECTIONS, l->count.max, (const char *)client->principal.data);
	return false;
}

/* Takes the socket. Returns the descriptor under which it stays open, or -1. */
static int give(const struct local *l, grpc_server *server, int fd, struct client_identity *client)
{
	int own_end;

	if (l->relay == NULL)
		return connections_give(l->connections, server, fd, client);
	if (connections_give_pair(l->connections, server, client, &own_end) < 0) {
		close(fd);
		return -1;
	}
	local_relay_add(l->relay, fd, own_end);
	return fd;
}

void local_give(struct local *l, grpc_server *server, int fd)
{
	struct client_identity *client;
	struct ucred user;
	socklen_t size = sizeof(user);
	struct stat own;
	int number;

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &user, &size) != 0 || fstat(fd, &own) != 0) {
		close(fd);
		return;
	}
	client = client_identity_local(user.uid, user.pid);
	if (is_admitted(l, client)) {
		number = give(l, server, fd, client);
		if (number >= 0)
			local_count_add(&l->count, client, number, own.st_ino);
	} else {
		close(fd);
	}
	client_identity_unref(client);
}

/* One user may have a quarter of all descriptors. */
static uint32_t max_of_one_user(uint32_t descriptors_each)
{
	const uint32_t most = (uint32_t)client_limits[LIMIT_LOCAL_CONNECTIONS];
	const uint32_t share = descriptors_limit() / 4 / descriptors_each;

	return share < most ? share : most;
}

enum error local_open(const char *path, struct connections *connections, struct local **ret_local,
		      int *ret_listener, char **ret_trouble)
{
	struct local *l = mem_zalloc(sizeof(*l));
	enum error e;

	l->listener = -1;
	e = listen_at(l, path, ret_trouble);
	if (e != ERROR_OK) {
		if (l->listener >= 0)
			close(l->listener);
		free(l);
		return e;
	}
	l->connections = connections;
	if (connections_naming(connections) == NAMING_BY_ADDRESS)
		l->relay = local_relay_new();
	l->count.max = max_of_one_user(l->relay != NULL ? DESCRIPTORS_RELAYED : 1);
	*ret_local = l;
	*ret_listener = l->listener;
	return ERROR_OK;
}

void local_close(struct local *l)
{
	struct stat there;

	close(l->listener);
	/* Another process may have replaced the socket. */
	if (lstat(l->path, &there) == 0 && there.st_dev == l->device && there.st_ino == l->inode)
		(void)unlink(l->path);
}

void local_free(struct local *l)
{
	if (l == NULL)
		return;
	local_relay_free(l->relay);
	local_count_release(&l->count);
	free(l->path);
	free(l);
}
