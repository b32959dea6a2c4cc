/*
 * service: reports to systemd, or another supervisor that set NOTIFY_SOCKET, when
 * a replica or a gateway serves, what it does, that its loop still turns, and that it stops.
 *
 * The form is that of sd_notify(3): lines of NAME=VALUE in a datagram.
 * If nobody asked, nothing is sent.
 */
#ifndef CHUBBY_SERVICE_H
#define CHUBBY_SERVICE_H

#include <stdbool.h>
#include <stdint.h>

#define SERVICE_STATUS_MAX_BYTES 256

struct service {
	bool wanted; /* a supervisor listens */
	bool ready;
	bool stopping;
	bool watched; /* a watchdog restarts a process that does not ping in time */
	int64_t every_ns;
	int64_t next_ns;     /* when the next message is due */
	int64_t starting_ns; /* until then, a replica that takes no part is still starting */
	char status[SERVICE_STATUS_MAX_BYTES]; /* as it was sent last */
};

/* Reads from the environment what the supervisor wants. */
void service_init(struct service *s, int64_t now_ns);
/* Returns the latest time at which service_turn() must be called again; INT64_MAX: never. */
int64_t service_next_turn(const struct service *s);
/* Reports that the loop turns, whether its replica takes part, and one message about it. */
void service_turn(struct service *s, int64_t now_ns, bool takes_part, const char *status);
/* Reports, once, that the replica was asked to stop. */
void service_stop(struct service *s);
/* Asks for another 30 seconds before the supervisor kills a process that is slow to stop. */
void service_delay_stop(void);
/* Reports a wait without turns of the loop, such as for reading the disk. Call it before. The start
 * then counts as done, and the watchdog expects no pings until the loop turns. */
void service_wait(const char *status);

#endif
