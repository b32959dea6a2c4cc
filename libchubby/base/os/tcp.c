#include "base/os/tcp.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <sys/socket.h>

/* The kernel may be newer than the headers of the build. */
#ifndef TCP_RTO_MAX_MS
#define TCP_RTO_MAX_MS 44
#endif

static bool option_set(int fd, int option, int value)
{
	return setsockopt(fd, IPPROTO_TCP, option, &value, sizeof(value)) == 0;
}

void tcp_configure(int fd, int unacknowledged_ms)
{
	(void)option_set(fd, TCP_NODELAY, 1);
	(void)option_set(fd, TCP_USER_TIMEOUT, unacknowledged_ms);
	/* Older kernels can only postpone the backoff by six retransmissions. */
	if (!option_set(fd, TCP_RTO_MAX_MS, TCP_BACKOFF_CAP_MS))
		(void)option_set(fd, TCP_THIN_LINEAR_TIMEOUTS, 1);
}
