/*
 * /metrics: the Prometheus text format. docs/metrics.md explains each name; no name is ever removed
 * or gets another meaning.
 */
#include "web/page.h"

#include <dirent.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/time.h"

__attribute__((format(printf, 2, 3))) static void add(struct buffer *b, const char *format, ...)
{
	char line[1024];
	va_list arguments;
	int size;

	va_start(arguments, format);
	size = vsnprintf(line, sizeof(line), format, arguments);
	va_end(arguments);
	if (size < 0)
		return;
	if ((size_t)size >= sizeof(line))
		size = (int)sizeof(line) - 1;
	if (!buffer_append(b, (struct bytes){(const uint8_t *)line, (size_t)size}))
		return; /* cut short, as page.h says */
}

static void add_head(struct buffer *b, const char *name, const char *type, const char *help)
{
	add(b, "# HELP chubby_%s %s\n# TYPE chubby_%s %s\n", name, help, name, type);
}

/* Adds metrics without a label. */
static void add_single(const struct web_snapshot *s, struct buffer *b)
{
	const struct {
		const char *name, *type, *help;
		uint64_t value;
	} rows[] = {
		{"healthy", "gauge", "1 while the replica takes part", s->healthy},
		{"is_master", "gauge", "1 on the master", s->master == s->replica},
		{"known_master", "gauge",
		 "number of the master, as far as this replica knows; 0: there is none", s->master},
		{"epoch", "gauge", "number of the mastership", s->epoch},
		{"revision", "gauge", "applied commands", s->revision},
		{"chosen_slot", "gauge", "log slots known as chosen", s->chosen_slot},
		{"applied_slot", "gauge", "log slots applied", s->applied_slot},
		{"trimmed_slot", "gauge", "log slots up to here are gone", s->trimmed_slot},
		{"nodes", "gauge", "files, directories and znodes", s->nodes},
		{"sessions", "gauge", "sessions", s->sessions},
		{"znodes", "gauge", "nodes of ZooKeeper's clients, among all nodes", s->znodes},
		{"guests", "gauge", "sessions of ZooKeeper's clients, among all sessions",
		 s->guests},
		{"gateways", "gauge", "gateways that have renewed guests at this master",
		 s->gateways},
		{"usage_bytes", "gauge", "size of the state, as it counts toward the capacity",
		 s->usage_bytes},
		{"capacity_bytes", "gauge",
		 "usage at which the cell refuses growth; 0: no limit yet", s->capacity_bytes},
		{"memory_limit_bytes", "gauge", "memory that this replica may use",
		 s->memory_limit_bytes},
		{"disk_limit_bytes", "gauge", "free disk space plus this replica's own files",
		 s->disk_limit_bytes},
		{"replica_capacity_bytes", "gauge",
		 "capacity that this replica's memory and disk support", s->replica_capacity_bytes},
		{"pending_calls", "gauge", "calls that wait for the log", s->pending_calls},
		{"held_calls", "gauge", "calls that wait for an event", s->held_calls},
		{"streams", "gauge", "open session streams", s->streams},
		{"requests_total", "counter", "client requests", s->requests},
		{"replies_total", "counter", "answers to clients", s->replies},
		{"pushes_total", "counter", "pushes to clients", s->pushes},
		{"malformed_total", "counter", "requests refused as malformed", s->malformed},
		{"log_commits_total", "counter", "log transactions", s->log_commits},
		{"log_rows_total", "counter", "log rows written", s->log_rows},
		{"log_bytes_total", "counter", "bytes of values logged", s->log_bytes},
		{"state_commits_total", "counter", "state transactions", s->state_commits},
		{"state_rows_total", "counter", "state rows written", s->state_rows},
		{"state_bytes_total", "counter", "bytes of state rows written", s->state_bytes},
		{"promise_syncs_total", "counter", "syncs of the promise file", s->promise_syncs},
		{"backup_last_success_timestamp_seconds", "gauge",
		 "when the last good backup by the clock was made; 0: there is none",
		 (uint64_t)s->backup_unix_ms / 1000},
		{"backup_last_size_bytes", "gauge", "its size", s->backup_bytes},
		{"backup_failures_total", "counter", "backups by the clock that failed",
		 s->backup_failures},
		{"limited_sessions_total", "counter",
		 "sessions refused since their client has too many", s->limited_sessions},
		{"limited_new_sessions_total", "counter",
		 "sessions refused since their client opens too many in a second",
		 s->limited_new_sessions},
		{"limited_handles_total", "counter",
		 "opens refused since their client has too many handles", s->limited_handles},
		{"limited_calls_total", "counter",
		 "calls refused since their client has too many under way", s->limited_calls},
		{"audit_lines_total", "counter", "lines for the audit log", s->audit_lines},
		{"audit_dropped_total", "counter", "lines that the audit log lacks",
		 s->audit_dropped},
		{"damage_set_aside", "gauge", "directories of damaged files that were replaced",
		 s->damage_set_aside},
		{"log_damaged", "gauge", "1 when the log was found damaged while the replica runs",
		 s->log_damaged},
		{"states_differ", "gauge",
		 "1 while this replica's state differs from another's, and no majority "
		 "agrees on a state",
		 s->states_differ},
		{"scrub_rounds_total", "counter", "times that all stored rows were read again",
		 s->scrub_rounds},
		{"peer_frames_sent_total", "counter", "frames to peers", s->peer_frames_sent},
		{"peer_frames_received_total", "counter", "frames from peers",
		 s->peer_frames_received},
		{"peer_bytes_sent_total", "counter", "bytes to peers", s->peer_bytes_sent},
		{"tls_connections", "gauge", "clients' connections over TLS", s->tls_connections},
		{"tls_handshakes_total", "counter", "connections that clients opened over TLS",
		 s->tls_handshakes},
		{"tls_handshakes_failed_total", "counter", "attempts that led to none",
		 s->tls_failed_handshakes},
		{"tls_slowed_total", "counter", "times that a client asked faster than one may",
		 s->tls_slowed},
		{"tls_closed_total", "counter",
		 "connections closed since their client had too many, or only reset streams",
		 s->tls_closed},
		{"failures_tolerated", "gauge",
		 "so many more replicas may fail before the cell stops", s->tolerates},
		{"cached_copies", "gauge", "copies that clients may have in their caches",
		 s->cached_copies},
		{"cache_leases_total", "counter", "cache leases given or extended",
		 s->cache_leases},
		{"invalidations_total", "counter", "copies that were made invalid",
		 s->invalidations},
		{"changes_waiting", "gauge", "entries that wait for readers", s->changes_waiting},
		{"changes_waited_total", "counter", "changes that had to wait for readers",
		 s->changes_waited},
		{"locks_held", "gauge", "locks that somebody holds", s->locks_held},
		{"lock_waiters", "gauge", "clients that wait for a lock", s->lock_waiters},
		{"lock_grants_total", "counter", "acquisitions, counted by the master",
		 s->lock_grants},
		{"locks_lost_total", "counter",
		 "locks taken from sessions that failed, or by an operator", s->locks_lost},
		{"claims", "gauge", "claims that hold or wait for a lock", s->claims},
		{"claims_expired_total", "counter", "claims that expired while holding a lock",
		 s->claims_expired},
		{"claim_next_expiry_seconds", "gauge", "shortest remaining time of a claim",
		 s->claim_next_expiry_s},
		{"history_holds", "gauge", "ended holds in the history of locks", s->history_holds},
		{"history_bytes", "gauge", "size of the history of locks", s->history_bytes},
		{"history_limit_bytes", "gauge", "size at which the history drops its oldest holds",
		 s->history_limit_bytes},
		{"sessions_expired_total", "counter", "sessions whose client was silent",
		 s->sessions_expired},
		{"sessions_died_total", "counter", "sessions whose process was reported dead",
		 s->sessions_died},
		{"elections_total", "counter", "masterships that began", s->elections},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		add(b, "# HELP chubby_%s %s\n# TYPE chubby_%s %s\nchubby_%s %llu\n", rows[i].name,
		    rows[i].help, rows[i].name, rows[i].type, rows[i].name,
		    (unsigned long long)rows[i].value);
}

static double seconds(int64_t ns)
{
	return (double)ns / (double)NS_PER_S;
}

static void add_histogram_lines(struct buffer *b, const char *name, const char *labels,
				const struct histogram *h)
{
	const bool has_labels = labels[0] != '\0';
	const char *comma = has_labels ? "," : "";
	const char *left = has_labels ? "{" : "", *right = has_labels ? "}" : "";
	unsigned long long count = 0;

	for (int i = 0; i < HISTOGRAM_BOUNDS; i++) {
		count += h->counts[i];
		add(b, "chubby_%s_bucket{%s%sle=\"%g\"} %llu\n", name, labels, comma,
		    seconds(histogram_bound_ns(h, i)), count);
	}
	count += h->counts[HISTOGRAM_BOUNDS];
	add(b, "chubby_%s_bucket{%s%sle=\"+Inf\"} %llu\n", name, labels, comma, count);
	add(b, "chubby_%s_sum%s%s%s %.6f\n", name, left, labels, right, seconds(h->sum_ns));
	add(b, "chubby_%s_count%s%s%s %llu\n", name, left, labels, right, count);
}

static void add_histogram(struct buffer *b, const char *name, const char *help,
			  const struct histogram *h)
{
	add_head(b, name, "histogram", help);
	add_histogram_lines(b, name, "", h);
}

static void add_histograms(const struct web_times *t, struct buffer *b)
{
	add_histogram(b, "commit_seconds",
		      "from a proposal of the master until its entry was applied", &t->commit);
	add_histogram(b, "log_sync_seconds", "until a write to the log was durable on this disk",
		      &t->log_sync);
	add_histogram(b, "lock_wait_seconds",
		      "how long clients waited in a queue before they got a lock; by the master",
		      &t->lock_wait);
	add_histogram(b, "loop_turn_seconds",
		      "iterations of the replica's event loop, without waiting", &t->turn);
}

/* Adds metrics for each other replica, with its number as the label. */
static void add_peers(const struct web_snapshot *s, struct buffer *b)
{
	const struct {
		const char *name, *help;
	} rows[] = {
		{"peer_up", "1 while that replica takes part, as far as this one knows"},
		{"peer_voting", "1 for members that vote"},
		{"peer_lag_slots", "slots of the log that it is behind this replica"},
		{"peer_silent_seconds", "since this replica heard of it last; -1: never"},
		{"peer_round_trip_seconds", "to that replica and back; 0: not known"},
	};

	for (size_t row = 0; row < sizeof(rows) / sizeof(rows[0]); row++) {
		add_head(b, rows[row].name, "gauge", rows[row].help);
		for (uint32_t i = 0; i < s->member_count; i++) {
			const struct web_member *m = &s->members[i];
			const double values[] = {
				m->takes_part,
				m->voting,
				(double)m->lag_slots,
				m->silent_ns < 0 ? -1 : seconds(m->silent_ns),
				seconds(m->round_trip_ns),
			};

			if (m->replica != s->replica)
				add(b, "chubby_%s{peer=\"%u\"} %.15g\n", rows[row].name, m->replica,
				    values[row]);
		}
	}
}

static void add_refusals(const struct web_snapshot *s, struct buffer *b)
{
	add_head(b, "refusals_total", "counter", "answers to clients other than success");
	for (int i = 1; i < WEB_REASONS_MAX; i++) {
		const char *name = error_name((enum error)i);

		if (strcmp(name, "UNKNOWN") != 0)
			add(b, "chubby_refusals_total{reason=\"%s\"} %llu\n", name,
			    (unsigned long long)s->refusals[i]);
	}
}

static unsigned count_open_files(void)
{
	DIR *directory = opendir("/proc/self/fd");
	unsigned count = 0;

	if (directory == NULL)
		return 0;
	while (readdir(directory) != NULL)
		count++;
	closedir(directory);
	return count > 3 ? count - 3 : 0; /* ".", "..", and the one for this directory */
}

static void add_files(struct buffer *b, const char *name, const char *limit_name)
{
	struct rlimit files;

	if (getrlimit(RLIMIT_NOFILE, &files) != 0)
		return;
	add_head(b, name, "gauge", "file descriptors in use");
	add(b, "chubby_%s %u\n", name, count_open_files());
	add_head(b, limit_name, "gauge", "so many there may be");
	add(b, "chubby_%s %llu\n", limit_name, (unsigned long long)files.rlim_cur);
}

/* Adds metrics of the machine. They are read here, on the web's thread, so that a file system that
 * hangs does not block the replica. */
static void add_machine(const struct web_snapshot *s, struct buffer *b)
{
	struct statvfs disk;

	add_head(b, "wall_clock_seconds", "gauge", "the time on this machine, since 1970");
	add(b, "chubby_wall_clock_seconds %.3f\n", (double)clock_wall_unix_ms() / 1000);
	add_head(b, "clock_rate_ppm", "gauge",
		 "how much faster the system's clock runs than the counter that measures leases");
	add(b, "chubby_clock_rate_ppm %lld\n", (long long)s->clock_rate_ppm);
	add_head(b, "loop_longest_seconds", "gauge",
		 "by how much the replica was late in hearing the others, at most, in the last "
		 "minute");
	add(b, "chubby_loop_longest_seconds %.6f\n", seconds(s->longest_turn_ns));
	add_head(b, "lease_seconds", "gauge", "how long a master here leads without an answer");
	add(b, "chubby_lease_seconds %.3f\n", seconds(s->lease_ns));
	add_head(b, "current_lease_seconds", "gauge",
		 "the master's current lease, which grows while replicas answer each other late");
	add(b, "chubby_current_lease_seconds %.3f\n", seconds(s->current_lease_ns));
	if (s->directory != NULL && statvfs(s->directory, &disk) == 0) {
		add_head(b, "disk_free_bytes", "gauge", "what this replica can still write");
		add(b, "chubby_disk_free_bytes %llu\n",
		    (unsigned long long)disk.f_bavail * disk.f_frsize);
		add_head(b, "disk_size_bytes", "gauge", "of the file system with its data");
		add(b, "chubby_disk_size_bytes %llu\n",
		    (unsigned long long)disk.f_blocks * disk.f_frsize);
	}
	add_files(b, "open_files", "open_files_limit");
}

static void add_progress(const struct web_snapshot *s, struct buffer *b)
{
	add_head(b, "ready", "gauge",
		 "1 while the replica votes, is caught up and hears from a master");
	add(b, "chubby_ready %d\n", s->healthy && s->why_unready == NULL);
	add_head(b, "commit_stalled", "gauge",
		 "1 while the cell is not committing, with the likely cause and replica");
	add(b, "chubby_commit_stalled{cause=\"%s\",suspect=\"%u\"} %d\n",
	    s->stall.cause != NULL ? s->stall.cause : "none", s->stall.suspect,
	    s->stall.cause != NULL);
	add_head(b, "commit_stall_seconds", "gauge", "how long the cell has not been committing");
	add(b, "chubby_commit_stall_seconds %.3f\n", seconds(s->stall.lasted_ns));
	add_head(b, "disk_write_seconds", "gauge", "how long a durable write currently takes");
	add(b, "chubby_disk_write_seconds %.6f\n", seconds(s->disk_write_ns));
}

void page_metrics(const struct web_snapshot *s, struct buffer *b)
{
	add_single(s, b);
	add_head(b, "issuer_broken", "gauge", "1 if a canary certificate is untrusted or expired");
	add(b, "chubby_issuer_broken %d\n", s->issuer_broken);
	if (s->encrypted) {
		add_head(b, "certificate_expires_seconds", "gauge",
			 "time until the certificate expires");
		add(b,
		    "chubby_certificate_expires_seconds{port=\"clients\"} %lld\n"
		    "chubby_certificate_expires_seconds{port=\"peers\"} %lld\n",
		    (long long)s->client_certificate_left_s, (long long)s->peer_certificate_left_s);
	}
	add_head(b, "info", "gauge", "who this is");
	add(b, "chubby_info{cell=\"%s\",replica=\"%u\",version=\"%s\"} 1\n", s->cell, s->replica,
	    s->version);
	add_histograms(&s->times, b);
	add_peers(s, b);
	add_progress(s, b);
	add_refusals(s, b);
	add_machine(s, b);
}

void page_gateway_metrics(const struct web_gateway *g, struct buffer *b)
{
	add_head(b, "gateway_ready", "gauge", "1 while the gateway serves, and reaches a master");
	add(b, "chubby_gateway_ready %d\n", g->trouble[0] == '\0');
	for (uint32_t i = 0; i < g->metric_count; i++) {
		const struct web_metric *m = &g->metrics[i];
		const bool has_labels = m->labels[0] != '\0';
		char name[64];

		snprintf(name, sizeof(name), "gateway_%s", m->name);
		if (i == 0 || strcmp(m->name, g->metrics[i - 1].name) != 0)
			add_head(b, name, m->type, m->help);
		add(b, "chubby_%s%s%s%s %.15g\n", name, has_labels ? "{" : "", m->labels,
		    has_labels ? "}" : "", m->value);
	}
	for (uint32_t i = 0; i < g->histogram_count; i++) {
		const struct web_histogram *h = &g->histograms[i];
		char name[64];

		snprintf(name, sizeof(name), "gateway_%s", h->name);
		if (i == 0 || strcmp(h->name, g->histograms[i - 1].name) != 0)
			add_head(b, name, "histogram", h->help);
		add_histogram_lines(b, name, h->labels, &h->values);
	}
	add_head(b, "gateway_request_seconds", "summary", "from a request until its answer");
	add(b,
	    "chubby_gateway_request_seconds_sum %.6f\nchubby_gateway_request_seconds_count %llu\n",
	    seconds((int64_t)g->requests_ns), (unsigned long long)g->requests);
	add_files(b, "gateway_open_files", "gateway_open_files_limit");
}
