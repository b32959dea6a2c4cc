/*
 * Does a listener still take connections? gRPC 1.51 gives a listener up for good when accept()
 * fails once for want of descriptors (CVE-2023-4785), and logs nothing: peers that are connected
 * already go on, a master stays master, and no client reaches it any more. So the replica calls
 * itself, as a client would, and listens for the first bytes that gRPC sends unasked; a listener
 * that closes the connection is alive as well. With TLS the client speaks first: there the call
 * says that nothing will come, and the listener hangs up.
 *
 * The timeout is short only after descriptors were seen to run out: then a needless restart costs
 * less than a replica that keeps its clients waiting. Else it is long. A machine with far more work
 * than processors answers after half a second and more, and replicas that start anew for this
 * reason add to its work, until no replica is left to be master. And only that time counts in which
 * the replica's own loop was not late: what keeps one from its work keeps the other as well.
 */
#ifndef CHUBBY_NET_LISTENER_WATCH_H
#define CHUBBY_NET_LISTENER_WATCH_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

#include "base/time.h"

#define WATCH_EVERY_NS NS_PER_S
#define WATCH_SCARCE_EVERY_NS (50 * NS_PER_MS)
/* How long a call waits for bytes, and how many calls in a row must get none. */
#define WATCH_TIMEOUT_NS (3 * NS_PER_S)
#define WATCH_UNANSWERED_MAX 3
#define WATCH_SCARCE_TIMEOUT_NS (150 * NS_PER_MS)
#define WATCH_SCARCE_UNANSWERED_MAX 2

struct listener_watch {
	struct sockaddr_storage address; /* of the listener */
	socklen_t address_size;          /* 0: nothing is watched */
	bool tls;
	int fd;           /* the call under way; -1: none */
	int64_t since_ns; /* when it began */
	int64_t next_ns;  /* when to call, or to look, again */
	int unanswered;   /* calls in a row without an answer */
	bool scarce;      /* descriptors ran out since the last answer */
	bool failed;
};

void listener_watch_init(struct listener_watch *w, const struct sockaddr *address, socklen_t size,
			 bool tls);
void listener_watch_release(struct listener_watch *w);

/* Calls, or looks for the answer. Returns when it wants to be called again. From the moment on at
 * which `failed` is true nothing else happens. */
int64_t listener_watch_tick(struct listener_watch *w, int64_t now_ns);

#endif
