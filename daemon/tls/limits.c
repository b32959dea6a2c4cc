#include "tls/tls.h"

/* To add a limit: a value in `enum client_limit`, a row here, and a comparison and a
 * limit_report() where it is used. */
const int64_t client_limits[CLIENT_LIMITS] = {
	/* Connections over TLS of one principal. */
	[LIMIT_CONNECTIONS] = 20000,
	/* Connections over TLS from one address, of clients whose certificates are refused. */
	[LIMIT_REFUSED_CONNECTIONS] = 256,
	/* Connections of one user by the UNIX socket; but no more than a quarter of all
	 * descriptors. */
	[LIMIT_LOCAL_CONNECTIONS] = 20000,

	/* Frames of HTTP/2 that cost the replica something, such as those that open or reset a
	 * stream, pings and settings, and new keys of TLS. Messages on an open stream are free. */
	[LIMIT_FRAMES_PER_S] = 2500,
	[LIMIT_BYTES_PER_S] = INT64_C(128) << 20,
	/* Streams that a client resets: any client gives up a call now and then, and only a bad one
	 * does nothing else. */
	[LIMIT_RESETS_AT_ONCE] = 1000,
	[LIMIT_RESETS_PER_S] = 100,

	/* Streams of gRPC and sessions that share one: a quarter of what a replica has room for. A
	 * client may have 50,000 sessions, and connections may break several times before the first
	 * is found dead. */
	[LIMIT_STREAMS] = 1 << 18,
	/* Answers that the client does not read: thousands of its programs may read a file at the
	 * same time. */
	[LIMIT_UNREAD_BYTES] = INT64_C(1) << 30,
};
