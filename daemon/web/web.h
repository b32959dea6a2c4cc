/*
 * web: pages for browsers and monitoring systems, which one replica serves over HTTP on a thread of
 * its own.
 *
 *   /healthz      200 "ok" while the replica takes part, is not partitioned, and its disk does not
 *                 hang; 503 and the reason otherwise
 *   /readyz       likewise, while it also votes, is caught up and hears from a master
 *   /livez        200 "ok" while the replica's loop turns
 *   /metrics      counters, gauges and histograms in the Prometheus text format
 *   /master       200 "ok" while the replica serves as master, and its lease runs; otherwise 503
 *   /             the status page for people; /locks, /lock, /sessions, /session and /space are
 *                 its other views
 *   /status.json  what the overview shows
 *   /NAME.json    a page of the view NAME, or for "history" the holds of one lock; 202 until the
 *                 loop has answered (lookups.h)
 *
 * A gateway has the first four.
 *
 * It never touches the replica's state. The loop publishes snapshots, and while the status page is
 * open also a board: a list of locks and sessions. Pages are made of the newest ones. Nothing can
 * be changed here.
 *
 * Plain HTTP has no identities, so it is served only on loopback, unless a flag allows more. With
 * TLS (https.h), everything but the health checks requires the role "look" (viewers.h).
 */
#ifndef CHUBBY_WEB_WEB_H
#define CHUBBY_WEB_WEB_H

#include "base/bytes.h"
#include "base/error.h"
#include "support/histogram.h"
#include "base/ids.h"
#include "principals/principals.h"
#include "web/metrics.h"
#include "tls/tls.h"
#include <stdbool.h>
#include <stdint.h>

#define WEB_EVENTS_MAX 64
/* More than the highest number in base/error.h. */
#define WEB_REASONS_MAX 64

/* An event that the replica saw. */
struct web_event {
	int64_t unix_ms;
	const char *kind; /* one word; a constant */
	char text[544];
};

/* A replica of the cell, as this one knows it. */
struct web_member {
	uint32_t replica;
	char address[128]; /* address for clients */
	char state[16];
	char version[32];
	char trouble[256];
	bool voting;
	bool takes_part;
	uint64_t revision;
	uint64_t lag_slots;    /* slots of the log by which it is behind this replica */
	int64_t silent_ns;     /* time since it was last heard; -1: never. 0 for this replica */
	int64_t round_trip_ns; /* 0: not known */
	int64_t disk_write_ns;
	bool disk_slow, disk_hung;
};

/* Why the cell is not committing. */
struct web_stall {
	const char *cause; /* one word; a constant. NULL: the cell is committing */
	uint32_t suspect;  /* a replica; 0: none */
	int64_t lasted_ns;
	char message[256];
};

#define WEB_PRINCIPALS_MAX 30

/* As in struct principals_report. There are no rows if this port must not name principals. */
struct web_principals {
	uint32_t tracked, refused, expiring, count;
	uint64_t evictions;
	struct principal_summary first_connected, rows[WEB_PRINCIPALS_MAX];
};

struct web_times {
	struct histogram commit, log_sync, lock_wait, turn;
};

struct web_snapshot {
	char cell[256];
	uint32_t replica;
	uint32_t master; /* 0: none known */
	char state[16];
	const char *version, *directory; /* valid as long as the web */
	bool healthy;                    /* it takes part */
	/* Further reasons against /healthz and /readyz; constants. NULL: there is none. */
	const char *why_unhealthy, *why_unready;
	struct web_stall stall;
	char trouble[512];
	uint64_t epoch, revision, chosen_slot;
	uint64_t nodes, sessions, znodes, guests;
	uint64_t usage_bytes, capacity_bytes; /* of the cell */
	uint64_t requests;
	int64_t backup_unix_ms; /* time of the last good scheduled backup; 0: none */
	uint64_t backup_bytes;
	int64_t backup_every_s; /* 0: this replica has no schedule */
	bool backup_failing;    /* the latest attempt failed */
	uint64_t applied_entries;
	bool encrypted;
	struct web_certificate {
		struct tls_expiry expiry;
		bool is_unusable;
	} certificates[2];              /* by enum tls_port */
	uint64_t certificates_rejected; /* by the web port, which fills this in */
	/* Clock_now_ns() at that moment. */
	int64_t published_ns;

	uint32_t tolerates; /* number of further replicas that may fail */
	uint32_t member_count;
	struct web_member members[MEMBERS_MAX];
	uint64_t locks_held, lock_waiters, claims;
	int64_t restore_wait_ms;        /* until a restored cell grants locks; 0: it does */
	struct web_metric_list metrics; /* those that only /metrics shows */
	struct web_principals principals;
	struct web_times times;
	uint64_t event_count; /* number of all events; `events` is a ring with the newest ones */
	struct web_event events[WEB_EVENTS_MAX];
};

#define WEB_METRICS_MAX 64
#define WEB_HISTOGRAMS_MAX 4

/* One histogram of /metrics. Histograms of one name follow each other. */
struct web_histogram {
	const char *name, *help; /* as in struct web_metric */
	char labels[32];
	struct histogram values;
};

/* A gateway publishes this in place of a replica's snapshot. */
struct web_gateway {
	char trouble[512]; /* why it is not ready; empty: it is */
	uint64_t requests; /* answered ones, and the time that they took together */
	uint64_t requests_ns;
	uint32_t metric_count;
	struct web_metric metrics[WEB_METRICS_MAX];
	uint32_t histogram_count;
	struct web_histogram histograms[WEB_HISTOGRAMS_MAX];
	int64_t published_ns;
};

struct web;

struct web_config {
	const char *address;  /* host:port */
	bool beyond_loopback; /* is allowed */
	bool metrics_only;    /* no status page: only the metrics and the health checks */
	bool is_starting;     /* nothing is published: /livez succeeds, and all other pages fail */
	bool of_gateway;      /* the same, and they show what web_publish_gateway() takes */
	bool local_page;      /* the status page is served only to connections over loopback */
	const char *tls;      /* the client port's certificate directory; NULL: plain HTTP */
	/* Borrowed from the client port once that is open; NULL: the web reads `tls` itself. */
	struct tls_ports *certificates;
};

/* Listens on every address of the host. *ret_trouble: a sentence that the caller frees. */
MUST_USE enum error web_open(const struct web_config *config, struct web **ret_web,
			     char **ret_trouble);
/* Says whether the address is allowed, and does not listen. */
MUST_USE enum error web_check(const struct web_config *config, char **ret_trouble);
/* Returns whether other machines may read the status page anonymously. `w` may be NULL: then no. */
bool web_page_is_open(const struct web *w);
/* Returns whether pages and metrics require the role "look". `w` may be NULL: then no. */
bool web_is_authenticated(const struct web *w);
typedef bool web_role_check(void *context, struct bytes principal);
/* Decides again which recent callers have the role "look". Call it with each snapshot. `w` may be
 * NULL. */
void web_review_roles(struct web *w, web_role_check *may_look, void *context);
/* Copies the snapshot for the next pages. Any thread. */
void web_publish(struct web *w, const struct web_snapshot *snapshot);
void web_publish_gateway(struct web *w, const struct web_gateway *gateway);
/* Sets the time of clock_now_ns() until which /master succeeds; 0: it fails. The time passes even
 * if the loop hangs. This takes no lock, so the loop calls it in every turn. `w` may be NULL. */
void web_master_until_set(struct web *w, int64_t until_ns);
/* Returns whether a status page asked lately for what web_board() takes. `w` may be NULL: then
 * no. */
bool web_watched(struct web *w, int64_t now_ns);
/* Takes a board: locks and sessions as a JSON object. The buffer passes to the web. */
void web_board(struct web *w, struct buffer *text);

#define WEB_ARGUMENT_MAX_BYTES 1100 /* more than any path */

/* A query from a view to the replica's loop. Its strings have at most WEB_ARGUMENT_MAX_BYTES, and
 * no zero byte. */
struct web_question {
	enum web_question_kind {
		WEB_HISTORY,
		WEB_LOCK,
		WEB_LOCKS,
		WEB_SESSION,
		WEB_SESSIONS,
		WEB_SPACE,
	} kind;
	struct bytes subject; /* a path, the id of a session, or the search in a list */
	struct bytes after;   /* where the previous page ended; empty: this is the first page */
	bool filtered;        /* only locks with waiters, or only quotas that are nearly full */
};

/* Makes the JSON that answers a question. False: the text is a refusal. */
typedef bool web_answer_maker(void *context, const struct web_question *q, struct buffer *ret_text);
/* Answers one question, if one waits. `w` may be NULL. */
void web_answer_lookup(struct web *w, web_answer_maker *make, void *context);
/* Returns when an idle loop should next call web_answer_lookup(), or TIME_NEVER. `w` may be
 * NULL. */
int64_t web_next_turn(struct web *w, int64_t now_ns);
/* Closes it; NULL is allowed. */
void web_close(struct web *w);

/* Returns whether a Host header names localhost or a loopback address, which protects a port from
 * DNS rebinding. A missing header (NULL) is accepted, because browsers always send one. */
bool web_host_is_local(const char *host);

#endif
