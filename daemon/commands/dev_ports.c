#include "commands/dev_ports.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/ids.h"
#include "commands/dev_internal.h"

#define LOOK_AGAIN_MS 50
/* Bases that are tried: the ports of one never meet those of the next, and all stay below the ports
 * that the kernel gives to connections. */
#define BASE_STEP 300
#define BASE_MAX 32000
#define MOVES_MAX 100

/* The names that this process holds for the ports of a cell. */
struct claim {
	int names[3 * MEMBERS_MAX];
	uint32_t count;
};

/* Claims a port. False: another supervisor has it. */
static bool claim_add(struct claim *c, int port)
{
	struct sockaddr_un a = {.sun_family = AF_UNIX};
	int size = snprintf(a.sun_path + 1, sizeof(a.sun_path) - 1, "chubbyd-dev-port-%d", port);
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	bool taken;

	if (fd < 0)
		return true; /* the replicas will say what is wrong here */
	taken = bind(fd, (struct sockaddr *)&a,
		     (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)size)) != 0 &&
		errno == EADDRINUSE;
	c->names[c->count++] = fd;
	return !taken;
}

static void claim_release(struct claim *c)
{
	while (c->count > 0)
		close(c->names[--c->count]);
}

static bool port_free(int port)
{
	struct sockaddr_in a = {
		.sin_family = AF_INET,
		.sin_port = htons((uint16_t)port),
		.sin_addr.s_addr = htonl(INADDR_LOOPBACK),
	};
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), yes = 1;
	bool taken;

	if (fd < 0)
		return true; /* the replica will say why */
	/* Connections that were closed a moment ago do not count. */
	setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes));
	taken = bind(fd, (struct sockaddr *)&a, sizeof(a)) != 0 && errno == EADDRINUSE;
	close(fd);
	return !taken;
}

/* Takes all ports or none. Returns the first that is taken, or 0. */
static int take(int base_port, uint32_t count)
{
	struct claim c = {.count = 0};

	for (int i = 1; i <= (int)count; i++) {
		const int ports[] = {base_port + i, base_port + PEER_PORT_OFFSET + i,
				     base_port + WEB_PORT_OFFSET + i};

		for (int k = 0; k < 3; k++) {
			if (claim_add(&c, ports[k]) && port_free(ports[k]))
				continue;
			claim_release(&c);
			return ports[k];
		}
	}
	return 0; /* the names are kept until this process ends */
}

int dev_ports_take(int base_port, uint32_t count, int64_t patience_ns)
{
	int64_t until_ns = clock_now_ns() + patience_ns;
	int taken;

	while ((taken = take(base_port, count)) != 0 && clock_now_ns() < until_ns)
		poll(NULL, 0, LOOK_AGAIN_MS);
	return taken;
}

int dev_ports_choose(uint32_t count)
{
	for (int base = DEV_PORT_DEFAULT; base < BASE_MAX; base += BASE_STEP) {
		if (take(base, count) == 0)
			return base;
	}
	return 0;
}

static bool take_one(int port)
{
	struct claim c = {.count = 0};

	if (claim_add(&c, port) && port_free(port))
		return true;
	claim_release(&c);
	return false;
}

int dev_port_take(int port, bool may_move, int64_t patience_ns)
{
	const int64_t until_ns = clock_now_ns() + patience_ns;
	const int last = port + MOVES_MAX < UINT16_MAX ? port + MOVES_MAX : UINT16_MAX;

	while (!take_one(port)) {
		if (may_move ? port++ == last : clock_now_ns() >= until_ns)
			return 0;
		if (!may_move)
			poll(NULL, 0, LOOK_AGAIN_MS);
	}
	return port;
}
