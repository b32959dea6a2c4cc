/* Declares the replica's metrics, as web/metrics.h describes. */
#include "replica/report/metrics.h"

#include <math.h>
#include <string.h>

#include "replica/replica_internal.h"
#include "support/limit_report.h"

#define QUOTAS_NAMED_MAX 10

/* A directory's usage as a fraction of its size limit or node limit, whichever is higher. */
struct quota_reading {
	double ratio;
	struct bytes path; /* borrowed from the cell */
};

/* The values of the metrics, as the layers report them. */
struct readings {
	struct master_counters calls;
	struct net_counters net;
	struct store_counters disk;
	struct audit_counters audit;
	struct wire_resources resources;
	const struct meters *meters;
	struct survey_deadlocks deadlocks;
	struct wait_totals waits;
	struct hold_survey holds;
	struct directory_list wait_directories;
	const struct web_principals *principals;
	struct quota_reading fullest[QUOTAS_NAMED_MAX]; /* the fullest one comes first */
	uint32_t quotas_nearly_full;
	bool is_encrypted;
	uint64_t applied_slot, gateways, history_holds, history_bytes, history_limit_bytes;
	uint64_t backup_failures, damage_set_aside, capacity_bytes;
	int64_t disk_write_ns, longest_turn_ns, lease_ns, current_lease_ns;
	int64_t claim_next_expiry_s, clock_rate_ppm;
	bool is_issuer_broken, is_log_damaged, is_split;
};

static double seconds(int64_t ns)
{
	return (double)ns / (double)NS_PER_S;
}

static bool is_nearly_full(double ratio)
{
	return ratio >= WIRE_CAPACITY_WARNING_PERCENT / 100.0;
}

/* Manual: Cell health. */
static void add_health(const struct readings *v, struct web_metric_list *list)
{
	web_gauge(list, "disk_write_seconds",
		  "Current latency of a durable write, or the age of an overdue write. "
		  "Measured even while the cell is idle.",
		  seconds(v->disk_write_ns));
	web_counter(list, "elections_total", "Completed elections.", (double)v->meters->elections);
}

/* Manual: Locks and clients. */
static void add_locks(const struct readings *v, struct web_metric_list *list)
{
	web_counter(list, "lock_grants_total", "Lock acquisitions (master only).",
		    (double)v->meters->grants);
	web_counter(
		list, "locks_lost_total",
		"Locks lost through session failure or revocation, or reported lost by holders.",
		(double)v->meters->locks_lost);
	web_gauge(list, "history_holds", "Acquisitions recorded in the [lock history](history.md).",
		  (double)v->history_holds);
	web_gauge(list, "history_bytes", "Size of the lock history.", (double)v->history_bytes);
	web_gauge(list, "history_limit_bytes",
		  "Size at which the lock history drops its oldest records.",
		  (double)v->history_limit_bytes);
	web_counter(list, "claims_expired_total",
		    "Claims that expired while holding a lock. They do not count as lost locks.",
		    (double)v->meters->claims_expired);
	web_gauge(list, "claim_next_expiry_seconds",
		  "The shortest remaining time of any claim, or 0 if there are none. A "
		  "waiting claim has at most 10 seconds.",
		  (double)v->claim_next_expiry_s);
	web_counter(list, "sessions_expired_total", "Expired sessions.",
		    (double)v->meters->sessions_expired);
	web_counter(list, "sessions_died_total",
		    "Sessions that ended because `chubby reap` reported their process "
		    "dead. They do not count as expired.",
		    (double)v->meters->sessions_died);
	web_gauge(list, "gateways",
		  "On the master, the number of gateways that have renewed ZooKeeper "
		  "sessions with it.",
		  (double)v->gateways);
}

static void add_waits(const struct readings *v, struct web_metric_list *list)
{
	web_gauge(list, "semaphore_waiters",
		  "On the master, the number of clients waiting for a semaphore slot.",
		  v->waits.semaphore_waiters);
	web_gauge(list, "queue_waiters",
		  "On the master, the number of idle queue workers waiting for a job.",
		  v->waits.queue_waiters);
	web_gauge(list, "longest_wait_seconds",
		  "On the master, the longest current wait for a lock or a semaphore slot, "
		  "excluding [standbys and idle workers](alerts.md#chubbylongwait). An update "
		  "takes about a second for every 4,000 contended locks.",
		  (double)v->waits.longest_ms / 1000);
	for (uint32_t i = 0; i == 0 || i < v->wait_directories.count; i++) {
		struct web_metric *m = web_gauge(
			list, "directory_longest_wait_seconds",
			"On the master, the longest current wait in each directory of the setting "
			"`wait-alert-directories`. The `directory` label omits `/ls/CELL`. Without "
			"the setting, there is one series with an empty label and the value 0.",
			(double)v->waits.longest_below_ms[i] / 1000);

		web_metric_label(m, "directory", v->wait_directories.paths[i]);
	}
	for (uint32_t i = 0; i == 0 || i < v->wait_directories.count; i++) {
		struct web_metric *m = web_gauge(
			list, "directory_longest_hold_seconds",
			"On the master, the age of the oldest current hold in each directory of "
			"the setting `wait-alert-directories`, excluding [leaders and "
			"shards](alerts.md#chubbylonghold). The `directory` label omits "
			"`/ls/CELL`. An update takes about a second for every 4,000 held locks "
			"in these directories.",
			(double)v->holds.longest_ms[i] / 1000);

		web_metric_label(m, "directory", v->wait_directories.paths[i]);
	}
}

static void add_deadlocks(const struct survey_deadlocks *d, struct web_metric_list *list)
{
	const int64_t age_ms = d->count > 0 ? clock_wall_unix_ms() - d->oldest_unix_ms : 0;

	web_gauge(list, "deadlocks",
		  "On the master, the number of [deadlocks](deadlocks.md). The search "
		  "is repeated every five seconds, and takes longer if there are "
		  "thousands of waiters.",
		  d->count);
	web_gauge(list, "deadlock_oldest_seconds",
		  "On the master, the age of the oldest deadlock, or 0 if there is none.",
		  age_ms > 0 ? (double)age_ms / 1000 : 0);
	web_gauge(list, "deadlock_search_incomplete",
		  "1 if the master may have missed deadlocks, because the contended "
		  "locks have more than 262,144 holders and waiters.",
		  d->is_incomplete);
}

static void add_caches(const struct master_counters *calls, struct web_metric_list *list)
{
	web_gauge(list, "cached_copies",
		  "Entries in [client caches](cache.md) that the master is tracking.",
		  (double)calls->cached_copies);
	web_counter(list, "cache_leases_total", "Cache leases granted or extended.",
		    (double)calls->cache_leases);
	web_counter(list, "invalidations_total", "Cache entries invalidated.",
		    (double)calls->invalidations);
	web_gauge(list, "changes_waiting",
		  "Changes waiting for cache invalidation, including later changes of "
		  "the same sessions.",
		  (double)calls->changes_waiting);
	web_counter(list, "changes_waited_total",
		    "Changes that had to wait for cache invalidation.",
		    (double)calls->changes_waited);
}

static void add_calls(const struct readings *v, struct web_metric_list *list)
{
	web_gauge(list, "streams", "Open session streams.", (double)v->net.streams_open);
	web_counter(list, "replies_total", "Responses to client requests.", (double)v->net.replies);
	web_counter(list, "pushes_total", "Server-initiated messages to clients.",
		    (double)v->net.pushes);
	web_counter(list, "malformed_total", "Malformed requests.", (double)v->net.malformed);
	web_gauge(list, "pending_calls", "Calls waiting for their log entry to commit.",
		  (double)v->calls.pending);
	web_gauge(list, "held_calls",
		  "Long-polling calls that are waiting for an event at the master.",
		  (double)v->calls.held);
	for (int i = 1; i < WEB_REASONS_MAX; i++) {
		const char *reason = error_name((enum error)i);
		struct web_metric *m;

		if (strcmp(reason, "UNKNOWN") == 0)
			continue;
		m = web_counter(list, "refusals_total",
				"Error responses. The `reason` label is a protocol code such as "
				"`BUSY`, `PERMISSION_DENIED` or `NOT_MASTER`. Most occur in normal "
				"operation.",
				(double)v->meters->refusals[i]);
		web_metric_label(m, "reason", bytes_of_text(reason));
	}
}

static void add_client_limits(const struct readings *v, struct web_metric_list *list)
{
	for (enum limit_kind kind = 0; kind < LIMIT_KINDS; kind++) {
		struct web_metric *m =
			web_counter(list, "limit_reached_total",
				    "Times that a client reached a limit. The `limit` label "
				    "[names the limit](limits.md#reached-limits), "
				    "and the log names the client.",
				    (double)limit_total(kind));

		web_metric_label(m, "limit", bytes_of_text(limit_label(kind)));
	}
	web_counter(list, "limited_sessions_total",
		    "Sessions rejected by the [per-client "
		    "limit](limits.md#per-client-limits) on open sessions.",
		    (double)v->calls.limited_sessions);
	web_counter(list, "limited_new_sessions_total",
		    "Sessions rejected by the per-client limit on new sessions per second.",
		    (double)v->calls.limited_new_sessions);
	web_counter(list, "limited_handles_total",
		    "Requests rejected by the per-client limit on open handles.",
		    (double)v->calls.limited_handles);
	web_counter(list, "limited_calls_total",
		    "Requests rejected by the per-client limit on concurrent calls.",
		    (double)v->calls.limited_calls);
	web_gauge(list, "active_connections", "Client connections that carry a session or a call.",
		  (double)v->net.active_connections);
	web_gauge(list, "active_connections_limit",
		  "Active connections that the [limit of open files](limits.md#file-descriptors) "
		  "allows.",
		  (double)v->net.active_connections_limit);
	web_counter(list, "idle_connections_closed_total",
		    "Idle client connections closed at the limit of open files.",
		    (double)v->net.idle_closed);
	web_counter(list, "new_clients_refused_total",
		    "Requests for a session or a claim refused at the limit of open files.",
		    (double)v->net.newcomers_refused);
	web_gauge(list, "tls_connections", "Open TLS client connections.",
		  (double)v->net.tls_connections);
	web_counter(list, "tls_handshakes_total", "Completed TLS handshakes with clients.",
		    (double)v->net.tls_handshakes);
	web_counter(list, "tls_handshakes_failed_total", "Failed TLS handshakes with clients.",
		    (double)v->net.tls_failed_handshakes);
	web_counter(list, "tls_verifications_total", "Verifications of client certificates.",
		    (double)v->net.tls_verifications);
	web_counter(list, "tls_certificates_rejected_total",
		    "Client certificates that the client port rejected, for example "
		    "as expired or untrusted.",
		    (double)v->net.tls_rejected);
	web_counter(list, "tls_slowed_total",
		    "Times that a client was [throttled](limits.md#connection-limits).",
		    (double)v->net.tls_slowed);
	web_counter(list, "tls_closed_total",
		    "Connections closed because the client had too many, or did nothing "
		    "but reset streams.",
		    (double)v->net.tls_closed);
}

/* Manual: Latency and clocks. */
static void add_clocks(const struct readings *v, struct web_metric_list *list)
{
	web_gauge(list, "loop_longest_seconds",
		  "Longest iteration in the last minute, including time spent waiting for a CPU.",
		  seconds(v->longest_turn_ns));
	web_gauge(list, "lease_seconds",
		  "How long a master may normally serve without hearing from a quorum "
		  "(`lease-ms`). Event loop iterations must be much shorter than this.",
		  seconds(v->lease_ns));
	web_gauge(list, "current_lease_seconds",
		  "The lease that is in use. It exceeds `lease-ms` while [replicas "
		  "answer late](design.md#timeouts).",
		  seconds(v->current_lease_ns));
	web_gauge(list, "clock_rate_ppm",
		  "How much faster the system clock ran over the last hour than the "
		  "hardware counter that times leases, in parts per million. 0 until "
		  "enough data is available.",
		  (double)v->clock_rate_ppm);
}

/* Manual: Disk, files, certificates. */
static void add_storage(const struct readings *v, struct web_metric_list *list)
{
	web_gauge(list, "memory_limit_bytes", "Memory that this replica may use.",
		  (double)v->resources.memory_limit_bytes);
	web_gauge(list, "disk_limit_bytes",
		  "Disk space that this replica may use: the free space plus its own files.",
		  (double)v->resources.disk_limit_bytes);
	web_gauge(list, "replica_capacity_bytes",
		  "Capacity that this replica's memory and disk space support.",
		  (double)v->capacity_bytes);
	web_counter(list, "backup_failures_total", "Failed scheduled backups.",
		    (double)v->backup_failures);
	web_gauge(list, "damage_set_aside",
		  "Number of [`damaged-…` directories](damage.md), counted at startup "
		  "and whenever damage is found.",
		  (double)v->damage_set_aside);
	web_gauge(list, "log_damaged", "1 if the running replica has found corruption in its log.",
		  (double)v->is_log_damaged);
	web_gauge(list, "states_differ",
		  "1 while the replicas' [states are "
		  "inconsistent](damage.md#inconsistent-state) and no majority agrees.",
		  (double)v->is_split);
	web_counter(list, "scrub_rounds_total",
		    "Completed [scrubbing](damage.md#background-scrubbing) passes.",
		    (double)v->disk.scrub_rounds);
	web_counter(list, "audit_lines_total",
		    "[Audit log](access.md#the-audit-log) records produced.",
		    (double)v->audit.lines);
	web_counter(list, "audit_dropped_total", "Audit log records dropped.",
		    (double)v->audit.dropped);
	web_gauge(list, "issuer_broken",
		  "1 if a [canary certificate](security.md#detect-a-replaced-ca) is "
		  "untrusted or expired.",
		  (double)v->is_issuer_broken);
}

/* Directories and clients are named only when they need attention, so that labels rarely change. */
static void add_quotas(const struct readings *v, struct web_metric_list *list)
{
	web_gauge(list, "quotas_nearly_full",
		  "Directories that use at least 80% of a [quota](capacity.md).",
		  v->quotas_nearly_full);
	for (uint32_t i = 0; i < QUOTAS_NAMED_MAX && (i == 0 || i < v->quotas_nearly_full); i++) {
		struct web_metric *m = web_gauge(
			list, "quota_usage_ratio",
			"A directory's usage divided by its size quota or node quota, "
			"whichever ratio is higher. The `directory` label names the ten "
			"fullest directories at 0.8 or above, without `/ls/CELL`. If there "
			"are none, one series with an empty label gives the highest ratio.",
			v->fullest[i].ratio);

		web_metric_label(m, "directory",
				 i < v->quotas_nearly_full ? v->fullest[i].path : BYTES_NONE);
	}
}

static void add_expiring_client(const struct principal_summary *c, struct web_metric_list *list)
{
	const int64_t left_s = c->certificate.until_unix_s - clock_wall_unix_ms() / 1000;
	struct web_metric *m =
		web_gauge(list, "client_certificate_expires_seconds",
			  "Time until the first certificate of a connected client expires, or "
			  "+Inf without clients. The `principal` label names the client if the "
			  "time is below `client-expiry-warning`, and is empty otherwise. "
			  "Exported only with TLS.",
			  c->certificate.until_unix_s != 0 ? (double)left_s : (double)INFINITY);

	web_metric_label(m, "principal", c->is_expiring ? bytes_of_text(c->name) : BYTES_NONE);
}

static void name_principal(const struct principal_summary *s, struct web_metric *m)
{
	web_metric_label(m, "principal", bytes_of_text(s->name));
}

static double expiring_seconds(const struct principal_summary *s)
{
	const int64_t left_s = s->certificate.until_unix_s - clock_wall_unix_ms() / 1000;

	return s->is_expiring ? (double)left_s : (double)INFINITY;
}

/* Manual: Principals. */
static void add_principals(const struct web_principals *p, struct web_metric_list *list)
{
	/* Without names, the zeroed first row gives each metric one series with an empty label. */
	const struct principal_summary *s, *end = p->rows + (p->count > 0 ? p->count : 1);

	web_gauge(list, "principals", "Principals in this replica's table.", p->tracked);
	web_counter(list, "principals_evicted_total", "Rows evicted from that table.",
		    (double)p->evictions);
	web_gauge(list, "principals_refused",
		  "Principals that are [persistently refused](alerts.md#chubbyclientrefused).",
		  p->refused);
	web_gauge(list, "principals_expiring",
		  "Principals whose certificate expires within `client-expiry-warning`. The "
		  "master includes those that are no longer connected.",
		  p->expiring);
	for (s = p->rows; s < end; s++)
		name_principal(s, web_gauge(list, "principal_sessions",
					    "Sessions of the principal; 0 on followers.",
					    s->sessions));
	for (s = p->rows; s < end; s++)
		name_principal(s, web_counter(list, "principal_requests_total",
					      "Answered requests of the principal.",
					      (double)s->requests));
	for (s = p->rows; s < end; s++)
		name_principal(s, web_counter(list, "principal_refusals_total",
					      "Requests refused by an ACL, a quota or a limit.",
					      (double)s->refusals));
	for (s = p->rows; s < end; s++)
		name_principal(s, web_gauge(list, "principal_refused",
					    "1 if the principal is persistently refused.",
					    s->is_refused));
	for (s = p->rows; s < end; s++)
		name_principal(s,
			       web_gauge(list, "principal_expiring_seconds",
					 "Time until the principal's certificate expires, or +Inf "
					 "if it does not count as expiring.",
					 expiring_seconds(s)));
}

/* Manual: The replicated log. */
static void add_log(const struct readings *v, struct web_metric_list *list)
{
	web_gauge(list, "applied_slot", "Log position up to which entries have been applied.",
		  (double)v->applied_slot);
	web_gauge(list, "trimmed_slot", "Log position up to which entries have been deleted.",
		  (double)v->disk.trimmed.n);
	web_counter(list, "log_commits_total", "Transactions written to `log.db`.",
		    (double)v->disk.log_commits);
	web_counter(list, "log_rows_total", "Rows written to `log.db`.", (double)v->disk.log_rows);
	web_counter(list, "log_bytes_total", "Bytes written to `log.db`.",
		    (double)v->disk.log_bytes);
	web_counter(list, "state_commits_total", "Transactions written to `state.db`.",
		    (double)v->disk.state_commits);
	web_counter(list, "state_rows_total", "Rows written to `state.db`.",
		    (double)v->disk.state_rows);
	web_counter(list, "state_bytes_total", "Bytes written to `state.db`.",
		    (double)v->disk.state_bytes);
	web_counter(list, "promise_syncs_total",
		    "Writes to the `promise` file, which records the replica's vote in elections.",
		    (double)v->disk.promise_syncs);
	web_counter(list, "peer_frames_sent_total", "Messages sent to other replicas.",
		    (double)v->net.peer_frames_sent);
	web_counter(list, "peer_frames_received_total", "Messages received from other replicas.",
		    (double)v->net.peer_frames_received);
	web_counter(list, "peer_bytes_sent_total", "Bytes sent to other replicas.",
		    (double)v->net.peer_bytes_sent);
}

static void add_all(const struct readings *v, struct web_metric_list *list)
{
	add_health(v, list);
	add_locks(v, list);
	add_waits(v, list);
	add_deadlocks(&v->deadlocks, list);
	add_caches(&v->calls, list);
	add_calls(v, list);
	add_client_limits(v, list);
	add_clocks(v, list);
	add_storage(v, list);
	add_quotas(v, list);
	if (v->is_encrypted)
		add_expiring_client(&v->principals->first_connected, list);
	add_principals(v->principals, list);
	add_log(v, list);
}

static int64_t claim_next_expiry_s(const struct cell *cell)
{
	const struct session *next = cell_claim_earliest(cell);
	const int64_t next_ms = next != NULL
					? next->claim->deadline_ms - cell_meta(cell)->claim_clock_ms
					: 0;

	return next_ms > 0 ? (next_ms + 999) / 1000 : 0;
}

static double ratio_of(uint64_t used, uint64_t limit)
{
	return limit != 0 ? (double)used / (double)limit : 0;
}

/* This takes at most CELL_QUOTAS_MAX lookups, because the cell keeps each directory's totals. */
static void read_quotas(const struct cell *cell, struct readings *v)
{
	const struct space_meta *space = &cell_meta(cell)->space;

	for (uint32_t i = 0; i < space->quota_count; i++) {
		const struct directory_quota *q = &space->quotas[i];
		const struct space_use use = cell_use_below(cell, cell_node_at(cell, q->path));
		const double size = ratio_of(use.bytes, q->limit.bytes);
		const double nodes = ratio_of(use.nodes, q->limit.nodes);
		const struct quota_reading reading = {size > nodes ? size : nodes, q->path};

		v->quotas_nearly_full += is_nearly_full(reading.ratio);
		for (int k = QUOTAS_NAMED_MAX - 1; k >= 0 && v->fullest[k].ratio < reading.ratio;
		     k--) {
			if (k + 1 < QUOTAS_NAMED_MAX)
				v->fullest[k + 1] = v->fullest[k];
			v->fullest[k] = reading;
		}
	}
}

void replica_metrics(const struct replica *r, const struct web_principals *principals,
		     struct web_metric_list *list)
{
	const struct cell *cell = engine_cell(r->engine);
	struct readings v = {
		.deadlocks = r->survey.deadlocks,
		.waits = r->wait_survey.totals,
		.holds = r->wait_survey.holds,
		.wait_directories = r->wait_survey.directories,
		.principals = principals,
		.is_encrypted = r->config->tls != NULL,
		.resources = r->resources.latest,
		.meters = r->meters,
		.applied_slot = engine_applied(r->engine).n,
		.gateways = master_gateway_count(engine_master(r->engine)),
		.history_holds = cell_history_totals(cell).holds,
		.history_bytes = cell_history_totals(cell).size_bytes,
		.history_limit_bytes = cell_history_limits(cell).size_bytes,
		.backup_failures = r->backups != NULL ? backups_figures(r->backups).failures : 0,
		.damage_set_aside = r->damage_set_aside,
		.capacity_bytes = wire_resources_capacity(&r->resources.latest),
		.disk_write_ns = r->slow.disk_watch.write_ns,
		.longest_turn_ns = slow_longest_turn_ns(r),
		.lease_ns = r->config->lease_ms * NS_PER_MS,
		.current_lease_ns = paxos_lease_ns(engine_paxos(r->engine)),
		.claim_next_expiry_s = claim_next_expiry_s(cell),
		.clock_rate_ppm = clock_watch_rate_ppm(&r->clock_watch),
		.is_issuer_broken = net_issuer_is_broken(r->net),
		.is_log_damaged = r->log_damaged,
		.is_split = engine_is_split(r->engine),
	};

	master_counters(engine_master(r->engine), &v.calls);
	net_counters(r->net, &v.net);
	store_counters(r->store, &v.disk);
	if (r->audit != NULL) {
		v.audit = audit_counters(r->audit);
		v.audit.dropped += v.calls.audit_records_lost;
	}
	read_quotas(cell, &v);
	add_all(&v, list);
}

void replica_blank_metrics(struct web_metric_list *list)
{
	struct meters *none = mem_zalloc(sizeof(*none));

	add_all(&(struct readings){.meters = none, .principals = &(struct web_principals){0}},
		list);
	free(none);
}
