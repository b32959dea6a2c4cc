#include "net/accept/local_count.h"

#include "base/table.h"

#include <string.h>
#include <sys/stat.h>

#define ROOM_FIRST 4

struct local_client {
	uint32_t count, room;
	struct local_socket {
		int fd;
		ino_t socket;
	} * sockets; /* owned; some may be closed */
	int64_t full_until_ns;
	UT_hash_handle hh; /* in c->clients, by principal */
	char principal[];
};

void local_count_release(struct local_count *c)
{
	struct local_client *one, *next;

	HASH_ITER(hh, c->clients, one, next) {
		HASH_DEL(c->clients, one);
		free(one->sockets);
		free(one);
	}
}

static struct local_client *client_of(struct local_count *c, struct bytes principal)
{
	struct local_client *one;

	HASH_FIND(hh, c->clients, principal.data, principal.size, one);
	if (one != NULL)
		return one;
	one = mem_zalloc(sizeof(*one) + principal.size);
	memcpy(one->principal, principal.data, principal.size);
	HASH_ADD_KEYPTR(hh, c->clients, one->principal, principal.size, one);
	return one;
}

/* The number may be that of another socket by now. */
static bool is_open(const struct local_socket *s)
{
	struct stat now;

	return fstat(s->fd, &now) == 0 && S_ISSOCK(now.st_mode) && now.st_ino == s->socket;
}

static void forget_closed(struct local_client *one)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < one->count; i++)
		if (is_open(&one->sockets[i]))
			one->sockets[kept++] = one->sockets[i];
	one->count = kept;
}

bool local_count_admits(struct local_count *c, const struct client_identity *client, int64_t now_ns)
{
	struct local_client *one = client_of(c, client->principal);

	if (one->count < one->room)
		return true;
	if (now_ns < one->full_until_ns)
		return false;
	forget_closed(one);
	/* With as much room again as there are open ones, the next look is far enough away. */
	if (one->count >= one->room / 2 && one->room < c->max) {
		one->room = one->room == 0 ? ROOM_FIRST : one->room * 2;
		one->room = one->room < c->max ? one->room : c->max;
		one->sockets = mem_realloc_array(one->sockets, one->room, sizeof(one->sockets[0]));
	}
	if (one->count < one->room)
		return true;
	one->full_until_ns = now_ns + LOCAL_COUNT_EVERY_NS;
	return false;
}

void local_count_add(struct local_count *c, const struct client_identity *client, int fd,
		     ino_t socket)
{
	struct local_client *one = client_of(c, client->principal);

	CHECK(one->count < one->room);
	one->sockets[one->count++] = (struct local_socket){fd, socket};
}
