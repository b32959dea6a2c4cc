#include "support/service.h"

#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/units.h"
#include "base/time.h"
#include "base/utf8.h"

/* Time between two messages, unless the watchdog wants pings more often. */
#define EVERY_NS NS_PER_S
/* Time after which the start counts as done in any case. It is longer than an election. A replica
 * that takes no part by then waits for something that a restart would not bring, and systemd should
 * not wait for it: neither at boot nor while a package is upgraded. */
#define STARTING_NS (30 * NS_PER_S)
/* Pings that may be lost, or late, before the watchdog kills the process. */
#define PINGS_SPARE 4

/* Sends lines to systemd, without waiting:
 * a supervisor that does not listen must not stop this process. */
static void send_lines(const char *lines)
{
	const char *path = getenv("NOTIFY_SOCKET");
	struct sockaddr_un to = {.sun_family = AF_UNIX};
	size_t size = path != NULL ? strlen(path) : 0;
	int fd;

	if (size < 2 || size >= sizeof(to.sun_path) || (path[0] != '/' && path[0] != '@'))
		return;
	memcpy(to.sun_path, path, size);
	if (path[0] == '@') /* an abstract name */
		to.sun_path[0] = '\0';
	fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return;
	(void)sendto(fd, lines, strlen(lines), MSG_NOSIGNAL, (const struct sockaddr *)&to,
		     (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size));
	close(fd);
}

static uint64_t number_in(const char *variable)
{
	const char *text = getenv(variable);
	uint64_t n;

	return text != NULL && number_parse(text, &n) ? n : 0;
}

/* Returns the watchdog's time; 0: there is none, or it is for another process. */
static uint64_t watchdog_us(void)
{
	uint64_t pid = number_in("WATCHDOG_PID");

	return pid == 0 || pid == (uint64_t)getpid() ? number_in("WATCHDOG_USEC") : 0;
}

void service_init(struct service *s, int64_t now_ns)
{
	uint64_t us = watchdog_us();

	*s = (struct service){
		.wanted = getenv("NOTIFY_SOCKET") != NULL,
		.watched = us != 0,
		.every_ns = EVERY_NS,
		.next_ns = now_ns,
		.starting_ns = now_ns + STARTING_NS,
	};
	if (us != 0 && us < (uint64_t)(EVERY_NS / NS_PER_US) * PINGS_SPARE)
		s->every_ns = (int64_t)us * NS_PER_US / PINGS_SPARE;
}

int64_t service_next_turn(const struct service *s)
{
	return s->wanted ? s->next_ns : INT64_MAX;
}

void service_turn(struct service *s, int64_t now_ns, bool takes_part, const char *status)
{
	char lines[SERVICE_STATUS_MAX_BYTES + 128] = "", clean[SERVICE_STATUS_MAX_BYTES];
	int size = 0;

	if (!s->ready && (takes_part || now_ns >= s->starting_ns)) {
		s->ready = true;
		size = snprintf(lines, sizeof(lines), "READY=1\n");
		if (s->watched) /* service_wait() may have switched it off */
			size += snprintf(lines + size, sizeof(lines) - (size_t)size,
					 "WATCHDOG_USEC=%" PRIu64 "\n", watchdog_us());
	}
	if (s->ready && s->watched)
		size += snprintf(lines + size, sizeof(lines) - (size_t)size, "WATCHDOG=1\n");
	/* The message may quote another program, which must not add lines of its own. */
	(void)snprintf(clean, sizeof(clean), "%s", status);
	clean[utf8_make_printable(clean, strlen(clean))] = '\0';
	if (strcmp(s->status, clean) != 0) {
		memcpy(s->status, clean, sizeof(clean));
		size += snprintf(lines + size, sizeof(lines) - (size_t)size, "STATUS=%s\n", clean);
	}
	if (size > 0)
		send_lines(lines);
	s->next_ns = now_ns + s->every_ns;
}

void service_stop(struct service *s)
{
	if (s->wanted && !s->stopping)
		send_lines("STOPPING=1\nSTATUS=Stops.\n");
	s->stopping = true;
}

void service_delay_stop(void)
{
	send_lines("EXTEND_TIMEOUT_USEC=30000000\n");
}

void service_wait(const char *status)
{
	char lines[SERVICE_STATUS_MAX_BYTES + 128];

	/* The largest number switches the watchdog off. */
	(void)snprintf(lines, sizeof(lines), "READY=1\n%sSTATUS=%.*s\n",
		       watchdog_us() != 0 ? "WATCHDOG_USEC=18446744073709551615\n" : "",
		       SERVICE_STATUS_MAX_BYTES - 1, status);
	send_lines(lines);
}
