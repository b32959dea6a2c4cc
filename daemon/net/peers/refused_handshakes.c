/*
 * Writes to the log that a connection to the port for peers was refused in the TLS handshake.
 *
 * The reason comes from the verifier of certificates. Other causes, such as plaintext or an old TLS
 * version, are known only from the log of a gRPC that passes it on. Neither has the address. The
 * connection is still open, so the address is that of the connection which received something last.
 * Only the log depends on this guess.
 */
#include "net/peers/peer_tls.h"

#include "base/check.h"
#include "base/clock.h"
#include "support/log.h"
#include "support/log_limit.h"
#include "base/os/place.h"

#include <dirent.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

/* To look through all connections takes time. */
#define LOOK_EVERY_NS NS_PER_S
/* The most that a connection receives whose handshake fails; others are older. */
#define HANDSHAKE_MAX_BYTES 65536
#define REASON_BYTES 160

/* gRPC has one log for the whole process. */
static struct {
	pthread_mutex_t lock; /* guards the rest */
	int port;             /* for peers; 0: plaintext */
	int64_t looked_ns;
	struct log_limit lines;
} refused = {.lock = PTHREAD_MUTEX_INITIALIZER};

void refused_handshakes_watch(int port)
{
	pthread_mutex_lock(&refused.lock);
	refused.port = port;
	pthread_mutex_unlock(&refused.lock);
}

/* ---- whose connection ----------------------------------------------------------------------- */

struct candidate {
	bool found;
	uint32_t silent_ms;
	uint64_t bytes;
	struct names_place place;
};

/* Keeps the connection if it received something later than the one before. */
static void consider(int fd, struct candidate *c)
{
	struct names_place own = {.size = sizeof(own.address)},
			   other = {.size = sizeof(other.address)};
	struct tcp_info info = {0};
	socklen_t size = sizeof(info);

	if (getsockname(fd, (struct sockaddr *)&own.address, &own.size) != 0 ||
	    (own.address.ss_family != AF_INET && own.address.ss_family != AF_INET6))
		return;
	if (place_port(&own) != refused.port ||
	    getpeername(fd, (struct sockaddr *)&other.address, &other.size) != 0 ||
	    getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0)
		return;
	if (info.tcpi_bytes_received == 0 || info.tcpi_bytes_received > HANDSHAKE_MAX_BYTES ||
	    (c->found &&
	     (info.tcpi_last_data_recv > c->silent_ms ||
	      (info.tcpi_last_data_recv == c->silent_ms && info.tcpi_bytes_received >= c->bytes))))
		return;
	*c = (struct candidate){
		.found = true,
		.silent_ms = info.tcpi_last_data_recv,
		.bytes = info.tcpi_bytes_received,
		.place = other,
	};
}

static struct candidate find_connection(void)
{
	struct candidate c = {.found = false};
	DIR *all = opendir("/proc/self/fd");
	const struct dirent *one;

	while (all != NULL && (one = readdir(all)) != NULL) {
		if (one->d_name[0] != '.')
			consider((int)strtol(one->d_name, NULL, 10), &c);
	}
	if (all != NULL)
		closedir(all);
	return c;
}

/* ---- the log -------------------------------------------------------------------------------- */

static void log_refusal(const char *reason)
{
	char text[PLACE_TEXT_BYTES], line[REASON_BYTES + PLACE_TEXT_BYTES];
	struct candidate c = find_connection();
	size_t host;

	/* There is none where this replica dialled: link.c logs that. */
	if (!c.found)
		return;
	place_unmap(&c.place);
	place_format(&c.place, text);
	host = (size_t)(strrchr(text, ':') - text);
	snprintf(line, sizeof(line), "%.*s: %s", (int)host, text, reason);
	if (log_limit_allows(&refused.lines, line, clock_now_ns()))
		log_warning("net: refused a connection of %s to the port for peers: %s", text,
			    reason);
}

void refused_handshakes_log(const char *reason)
{
	const int64_t now_ns = clock_now_ns();

	pthread_mutex_lock(&refused.lock);
	if (refused.looked_ns == 0 || now_ns - refused.looked_ns >= LOOK_EVERY_NS) {
		refused.looked_ns = now_ns;
		log_refusal(reason);
	}
	pthread_mutex_unlock(&refused.lock);
}
