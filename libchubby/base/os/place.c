#include "base/os/place.h"

#include <arpa/inet.h>
#include <errno.h>
#include <limits.h>
#include <linux/if_addr.h>
#include <netdb.h>
#include <semaphore.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/time.h"

/* "%" and the name of an interface, behind an address that is only valid there. */
#define SCOPE_BYTES 17
#define PORT_TRIES 16
/* Longest wait for an address that the kernel still checks; that takes a second or two. */
#define CHECKED_WITHIN_MS 5000
#define CHECKED_LOOK_MS 20

static const struct sockaddr_in *v4_of(const struct names_place *p)
{
	return (const struct sockaddr_in *)&p->address;
}

static const struct sockaddr_in6 *v6_of(const struct names_place *p)
{
	return (const struct sockaddr_in6 *)&p->address;
}

void place_format(const struct names_place *p, char ret_text[PLACE_TEXT_BYTES])
{
	char host[INET6_ADDRSTRLEN + SCOPE_BYTES] = "?";

	(void)getnameinfo((const struct sockaddr *)&p->address, p->size, host, sizeof(host), NULL,
			  0, NI_NUMERICHOST);
	snprintf(ret_text, PLACE_TEXT_BYTES, p->address.ss_family == AF_INET6 ? "[%s]:%u" : "%s:%u",
		 host, (unsigned)place_port(p));
}

bool place_is_loopback(const struct names_place *p)
{
	if (p->address.ss_family == AF_INET)
		return ntohl(v4_of(p)->sin_addr.s_addr) >> 24 == 127;
	return p->address.ss_family == AF_INET6 && IN6_IS_ADDR_LOOPBACK(&v6_of(p)->sin6_addr);
}

uint16_t place_port(const struct names_place *p)
{
	return ntohs(p->address.ss_family == AF_INET6 ? v6_of(p)->sin6_port : v4_of(p)->sin_port);
}

void place_set_port(struct names_place *p, uint16_t port)
{
	if (p->address.ss_family == AF_INET6)
		((struct sockaddr_in6 *)&p->address)->sin6_port = htons(port);
	else
		((struct sockaddr_in *)&p->address)->sin_port = htons(port);
}

int place_listen(const struct names_place *p, bool v6_only, int *ret_fd)
{
	int fd = socket(p->address.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	int one = 1, only = v6_only, code;

	if (fd < 0)
		return errno;
	/* Old connections of a process that has just ended must not keep this one from
	 * listening. The kernel reduces the backlog to net.core.somaxconn. */
	if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one)) == 0 &&
	    (p->address.ss_family != AF_INET6 ||
	     setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &only, sizeof(only)) == 0) &&
	    bind(fd, (const struct sockaddr *)&p->address, p->size) == 0 &&
	    listen(fd, INT_MAX) == 0) {
		*ret_fd = fd;
		return 0;
	}
	code = errno;
	close(fd);
	return code;
}

bool place_is_elsewhere(int listen_errno)
{
	return listen_errno == EADDRNOTAVAIL || listen_errno == EAFNOSUPPORT;
}

/* Takes one port at all addresses for a moment. 0: it is in use at one of them, or there is
 * none. */
static uint16_t port_try(const struct names_found *f)
{
	int held[NAMES_PLACES_MAX] = {0}, code = 0;
	uint32_t count = 0;
	uint16_t port = 0;

	for (uint32_t i = 0; i < f->count && code != EADDRINUSE; i++) {
		struct names_place p = f->places[i];

		place_set_port(&p, port);
		code = place_listen(&p, true, &held[count]);
		if (code != 0)
			continue;
		p.size = sizeof(p.address);
		CHECK(getsockname(held[count++], (struct sockaddr *)&p.address, &p.size) == 0);
		port = place_port(&p);
	}
	while (count > 0)
		close(held[--count]);
	return code == EADDRINUSE ? 0 : port;
}

void places_choose_port(struct names_found *f)
{
	uint16_t port = 0;

	if (f->count == 0 || place_port(&f->places[0]) != 0)
		return;
	for (int tries = 0; port == 0 && tries < PORT_TRIES; tries++)
		port = port_try(f);
	for (uint32_t i = 0; i < f->count; i++)
		place_set_port(&f->places[i], port);
}

/* Whether the kernel still checks this address. By RFC 4862 it asks its neighbours whether one
 * of them has it, and until then no program can listen there. A line of the file is an address,
 * its interface, the length of its prefix, its scope, its flags, and the interface's name. */
static bool is_being_checked(const struct names_place *p)
{
	FILE *f = p->address.ss_family == AF_INET6 ? fopen("/proc/net/if_inet6", "re") : NULL;
	char own[2 * sizeof(struct in6_addr) + 1], digits[sizeof(own)];
	bool found = false;
	unsigned flags;

	if (f == NULL)
		return false;
	for (size_t i = 0; i < sizeof(struct in6_addr); i++)
		snprintf(own + 2 * i, 3, "%02x", v6_of(p)->sin6_addr.s6_addr[i]);
	while (!found && fscanf(f, "%32s %*s %*s %*s %x %*s", digits, &flags) == 2)
		found = strcmp(digits, own) == 0 && (flags & IFA_F_TENTATIVE) != 0 &&
			(flags & (IFA_F_DADFAILED | IFA_F_OPTIMISTIC)) == 0;
	fclose(f);
	return found;
}

static void await_check(const struct names_found *f)
{
	const struct timespec pause = {.tv_nsec = CHECKED_LOOK_MS * NS_PER_MS};
	int left = CHECKED_WITHIN_MS / CHECKED_LOOK_MS;

	for (uint32_t i = 0; i < f->count; i++) {
		while (left > 0 && is_being_checked(&f->places[i])) {
			nanosleep(&pause, NULL);
			left--;
		}
	}
}

static void tell(void *context)
{
	sem_post(context);
}

/* [::] stands for every address of the machine, which is 0.0.0.0 if the kernel has no IPv6. */
static void narrow_wildcard(struct names_place *p)
{
	const struct sockaddr_in four = {.sin_family = AF_INET, .sin_port = htons(place_port(p))};
	int fd;

	if (p->address.ss_family != AF_INET6 || !IN6_IS_ADDR_UNSPECIFIED(&v6_of(p)->sin6_addr))
		return;
	fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd >= 0) {
		close(fd);
	} else if (errno == EAFNOSUPPORT) {
		*p = (struct names_place){.size = sizeof(four)};
		memcpy(&p->address, &four, sizeof(four));
	}
}

void places_find(const struct address *a, int timeout_s, struct names_found *ret_found)
{
	struct lookup *l;
	sem_t told;

	CHECK(sem_init(&told, 0, 0) == 0);
	l = lookup_begin(a, timeout_s, tell, &told);
	while (lookup_look(l) == NULL)
		(void)sem_wait(&told); /* a signal may end this early */
	*ret_found = *lookup_look(l);
	lookup_end(l);
	sem_destroy(&told);
	if (ret_found->count == 1)
		narrow_wildcard(&ret_found->places[0]);
	await_check(ret_found);
}

void place_unmap(struct names_place *p)
{
	const struct sockaddr_in6 *six = (const struct sockaddr_in6 *)&p->address;
	struct sockaddr_in four = {.sin_family = AF_INET};

	if (p->address.ss_family != AF_INET6 || !IN6_IS_ADDR_V4MAPPED(&six->sin6_addr))
		return;
	four.sin_port = six->sin6_port;
	memcpy(&four.sin_addr, &six->sin6_addr.s6_addr[12], sizeof(four.sin_addr));
	memcpy(&p->address, &four, sizeof(four));
	p->size = sizeof(four);
}
