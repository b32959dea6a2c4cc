/* tcp: the socket options of a connection between a client and a replica. */
#ifndef CHUBBY_BASE_OS_TCP_H
#define CHUBBY_BASE_OS_TCP_H

#define TCP_BACKOFF_CAP_MS 1000

/*
 * Disables Nagle's algorithm on a connected socket, limits its retransmission backoff, and makes it
 * fail when data stays unacknowledged for `unacknowledged_ms`. With exponential backoff, a
 * connection would remain silent for up to twice as long as a network outage.
 *
 * The backoff is capped at TCP_BACKOFF_CAP_MS only from Linux 6.15 on.
 */
void tcp_configure(int fd, int unacknowledged_ms);

#endif
