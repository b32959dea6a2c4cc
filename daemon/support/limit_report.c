#include "support/limit_report.h"

#include "base/clock.h"
#include "support/log.h"
#include "support/log_limit.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>

static const struct limit_text {
	const char *label;
	enum log_level level; /* a warning if clients are refused */
	const char *what, *advice;
} texts[LIMIT_KINDS] = {
	[HIT_CONNECTIONS] = {"connections", LOG_LEVEL_WARNING, "TLS connections per principal",
			     "spread the clients over more principals"},
	[HIT_REFUSED_CONNECTIONS] = {"refused_connections", LOG_LEVEL_WARNING,
				     "TLS connections per address without a valid certificate",
				     "give the clients valid certificates"},
	[HIT_LOCAL_CONNECTIONS] = {"local_connections", LOG_LEVEL_WARNING,
				   "UNIX socket connections per user",
				   "share connections, or raise LimitNOFILE"},
	[HIT_OPEN_FILES] = {"open_files", LOG_LEVEL_WARNING, "open files",
			    "raise LimitNOFILE or `ulimit -n`, and check fs.file-max"},
	[HIT_ACCEPT_QUEUE] = {"accept_queue", LOG_LEVEL_INFO,
			      "plaintext connections waiting to be served",
			      "start the clients more gradually"},
	[HIT_HANDSHAKES] = {"handshakes", LOG_LEVEL_WARNING, "TLS handshakes in progress",
			    "start the clients more gradually"},
	[HIT_HANDSHAKE_TIME] = {"handshake_time", LOG_LEVEL_INFO,
				"seconds for a step of a TLS handshake",
				"check the client's CPU load and network"},
	[HIT_HANDSHAKE_RATE] = {"handshake_rate", LOG_LEVEL_INFO,
				"TLS handshakes per second per address",
				"reuse connections, or connect from more addresses"},
	[HIT_CALL_RATE] = {"call_rate", LOG_LEVEL_INFO,
			   "calls per second per principal, or the equivalent traffic",
			   "use session streams, or spread the clients over more principals"},
	[HIT_RESETS] = {"resets", LOG_LEVEL_WARNING, "stream resets per second per principal",
			"make the client cancel fewer calls"},
	[HIT_STREAMS] = {"streams", LOG_LEVEL_WARNING, "streams per principal",
			 "spread the clients over more principals"},
	[HIT_STREAM_SESSIONS] = {"stream_sessions", LOG_LEVEL_WARNING, "sessions per shared stream",
				 "use more streams"},
	[HIT_STREAM_CALLS] = {"stream_calls", LOG_LEVEL_WARNING, "open calls per session stream",
			      "make fewer calls at once, or use more sessions"},
	[HIT_REPLICA_STREAMS] = {"replica_streams", LOG_LEVEL_WARNING, "streams per replica",
				 "split the clients among several cells"},
	[HIT_REPLICA_CALLS] = {"replica_calls", LOG_LEVEL_WARNING, "open calls per replica",
			       "split the clients among several cells"},
	[HIT_SILENT_CALLS] = {"silent_calls", LOG_LEVEL_WARNING,
			      "calls or streams without a first message",
			      "make the client send its request when it opens a call"},
	[HIT_HEALTH_STREAMS] = {"health_streams", LOG_LEVEL_WARNING,
				"health and reflection streams",
				"use Health/Check instead of Health/Watch"},
	[HIT_UNREAD_RESPONSES] =
		{"unread_responses", LOG_LEVEL_WARNING, "memory for unread responses",
		 "make the client read its responses, or give the replica more memory"},
	[HIT_SESSIONS] = {"sessions", LOG_LEVEL_WARNING, "sessions per principal",
			  "close unused sessions, or spread the clients over more principals"},
	[HIT_NEW_SESSIONS] = {"new_sessions", LOG_LEVEL_WARNING,
			      "new sessions per second per principal",
			      "reuse sessions, or spread the clients over more principals"},
	[HIT_ZOOKEEPER_SESSIONS] = {"zookeeper_sessions", LOG_LEVEL_WARNING,
				    "ZooKeeper sessions per principal",
				    "give each gateway its own principal"},
	[HIT_HANDLES] = {"handles", LOG_LEVEL_WARNING, "open handles per principal",
			 "close unused handles, or spread the clients over more principals"},
	[HIT_WAITING_CALLS] = {"waiting_calls", LOG_LEVEL_WARNING,
			       "waiting calls per principal or claim",
			       "spread the clients over more principals"},
	[HIT_CHANGES] = {"changes", LOG_LEVEL_WARNING, "changes in flight per principal",
			 "send fewer changes at once, or spread the clients over more principals"},
	[HIT_SESSION_HANDLES] = {"session_handles", LOG_LEVEL_WARNING, "open handles per session",
				 "close unused handles, or use more sessions"},
	[HIT_CELL_SESSIONS] = {"cell_sessions", LOG_LEVEL_WARNING,
			       "sessions per cell, with ZooKeeper sessions counted separately",
			       "close unused sessions, or split the clients among several cells"},
	[HIT_CELL_WAITING_CALLS] = {"cell_waiting_calls", LOG_LEVEL_WARNING,
				    "waiting calls per cell",
				    "split the clients among several cells"},
	[HIT_CELL_CHANGES] =
		{"cell_changes", LOG_LEVEL_WARNING, "changes in flight per cell",
		 "send fewer changes at once, and check the disks with `chubby doctor`"},
	[HIT_QUEUED_CHANGES] = {"queued_changes", LOG_LEVEL_WARNING,
				"changes waiting for cache invalidations or for the log",
				"write cached or large files less often"},
	[HIT_NODE_USERS] =
		{"node_users", LOG_LEVEL_WARNING,
		 "holders, waiters or ephemeral handles per node, or ephemeral znodes per session",
		 "spread the load over more nodes or sessions"},
	[HIT_CLAIMS] = {"claims", LOG_LEVEL_WARNING, "claims per principal, realm, lock or cell",
			"release unused claims"},
	[HIT_LOST_LOCKS] = {"lost_locks", LOG_LEVEL_INFO, "undelivered lost-lock notifications",
			    "make the client keep a session stream open"},
	[HIT_EARLY_LOCKS] = {"early_locks", LOG_LEVEL_INFO,
			     "locks listed by KeepAlives that wait for a new master",
			     "no action is needed, because the client retries"},
	[HIT_CACHED_COPIES] = {"cached_copies", LOG_LEVEL_INFO,
			       "tracked cache entries per session or cell", "cache fewer nodes"},
};

static atomic_ullong totals[LIMIT_KINDS];
static atomic_llong log_again_ns[LIMIT_KINDS];

static void log_if_due(enum limit_kind kind, int64_t max, const char *client, int64_t now_ns)
{
	const struct limit_text *t = &texts[kind];
	long long due_ns = atomic_load(&log_again_ns[kind]);
	char value[24] = "";

	if (now_ns < due_ns || !atomic_compare_exchange_strong(&log_again_ns[kind], &due_ns,
							       now_ns + LOG_PAUSE_FIRST_NS))
		return;
	if (max != 0)
		(void)snprintf(value, sizeof(value), "%" PRId64 " ", max);
	log_write(t->level, "limit: %s reached the limit `%s` (%s%s): %s",
		  client[0] != '\0' ? client : "a client", t->label, value, t->what, t->advice);
}

void limit_report(enum limit_kind kind, int64_t max, const char *client)
{
	limit_count(kind);
	log_if_due(kind, max, client, clock_now_ns());
}

void limit_report_hits(struct limit_hits *hits, int64_t now_ns)
{
	if (!hits->any)
		return;
	hits->any = false;
	for (enum limit_kind kind = 0; kind < LIMIT_KINDS; kind++) {
		struct limit_hit *h = &hits->of[kind];

		if (h->count == 0)
			continue;
		atomic_fetch_add(&totals[kind], h->count);
		log_if_due(kind, h->max, h->client, now_ns);
		h->count = 0;
	}
}

void limit_count(enum limit_kind kind)
{
	atomic_fetch_add(&totals[kind], 1);
}

uint64_t limit_total(enum limit_kind kind)
{
	return atomic_load(&totals[kind]);
}

const char *limit_label(enum limit_kind kind)
{
	return texts[kind].label;
}
