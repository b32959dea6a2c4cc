/* The limits that clients can reach. A pure layer collects its hits in a struct limit_hits, which
 * its host passes to limit_report.h. */
#ifndef CHUBBY_SUPPORT_LIMIT_HITS_H
#define CHUBBY_SUPPORT_LIMIT_HITS_H

#include <stdbool.h>
#include <stdint.h>

/* Each has a row in limit_report.c and in docs/limits.md. */
enum limit_kind {
	HIT_CONNECTIONS,
	HIT_REFUSED_CONNECTIONS,
	HIT_LOCAL_CONNECTIONS,
	HIT_OPEN_FILES,
	HIT_ACCEPT_QUEUE,
	HIT_HANDSHAKES,
	HIT_HANDSHAKE_TIME,
	HIT_HANDSHAKE_RATE,
	HIT_CALL_RATE,
	HIT_RESETS,
	HIT_STREAMS,
	HIT_STREAM_SESSIONS,
	HIT_STREAM_CALLS,
	HIT_REPLICA_STREAMS,
	HIT_REPLICA_CALLS,
	HIT_SILENT_CALLS,
	HIT_HEALTH_STREAMS,
	HIT_UNREAD_RESPONSES,
	HIT_SESSIONS,
	HIT_NEW_SESSIONS,
	HIT_ZOOKEEPER_SESSIONS,
	HIT_HANDLES,
	HIT_WAITING_CALLS,
	HIT_CHANGES,
	HIT_SESSION_HANDLES,
	HIT_CELL_SESSIONS,
	HIT_CELL_WAITING_CALLS,
	HIT_CELL_CHANGES,
	HIT_QUEUED_CHANGES,
	HIT_NODE_USERS,
	HIT_CLAIMS,
	HIT_LOST_LOCKS,
	HIT_EARLY_LOCKS,
	HIT_CACHED_COPIES,
	LIMIT_KINDS
};

struct limit_hits {
	bool any;
	struct limit_hit {
		uint32_t count;
		uint32_t max; /* this and the next are of the first hit; see limit_report() */
		char client[264];
	} of[LIMIT_KINDS];
};

#endif
