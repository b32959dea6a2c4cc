/*
 * /metrics: the Prometheus text format. This file declares the metrics whose values are in the
 * snapshot or are read from the machine; the replica publishes all others as a list (metrics.h).
 */
#include "web/page.h"

#include <dirent.h>
#include <math.h>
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

/* Omits the brackets and the targets of the Markdown links in `help`. */
static void add_head(struct buffer *b, const char *name, const char *type, const char *help)
{
	add(b, "# HELP chubby_%s ", name);
	while (*help != '\0') {
		const size_t plain = strcspn(help, "[]");

		add(b, "%.*s", (int)plain, help);
		help += plain;
		if (*help == ']')
			help += strcspn(help, ")");
		if (*help != '\0')
			help++;
	}
	add(b, "\n# TYPE chubby_%s %s\n", name, type);
}

static void add_rows(struct buffer *b, const char *prefix, const struct web_metric *rows,
		     uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		const struct web_metric *m = &rows[i];
		const bool has_labels = m->labels[0] != '\0';
		char name[64];

		snprintf(name, sizeof(name), "%s%s", prefix, m->name);
		if (i == 0 || strcmp(m->name, rows[i - 1].name) != 0)
			add_head(b, name, m->type, m->help);
		add(b, "chubby_%s%s%s%s ", name, has_labels ? "{" : "", m->labels,
		    has_labels ? "}" : "");
		if (isinf(m->value))
			add(b, "+Inf\n");
		else
			add(b, "%.16g\n", m->value);
	}
}

/* Revisions can exceed the precision of a double, so these values remain integers. */
static void gauge(struct buffer *b, const char *name, const char *help, uint64_t value)
{
	add_head(b, name, "gauge", help);
	add(b, "chubby_%s %llu\n", name, (unsigned long long)value);
}

static void counter(struct buffer *b, const char *name, const char *help, uint64_t value)
{
	add_head(b, name, "counter", help);
	add(b, "chubby_%s %llu\n", name, (unsigned long long)value);
}

/* Begins a gauge whose lines the caller adds, and returns its name. */
static const char *begin_gauge(struct buffer *b, const char *name, const char *help)
{
	add_head(b, name, "gauge", help);
	return name;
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

static void histogram(struct buffer *b, const char *name, const char *help,
		      const struct histogram *h)
{
	add_head(b, name, "histogram", help);
	add_histogram_lines(b, name, "", h);
}

/* Manual: Cell health. */
static void add_health(const struct web_snapshot *s, struct buffer *b)
{
	const char *name = begin_gauge(
		b, "info", "Always 1. The labels give the cell, the replica and the version.");

	add(b, "chubby_%s{cell=\"%s\",replica=\"%u\",version=\"%s\"} 1\n", name, s->cell,
	    s->replica, s->version);
	gauge(b, "healthy",
	      "1 while the replica participates in the cell and its event loop is "
	      "responsive. Unlike `/healthz`, it stays 1 if the replica is "
	      "partitioned or its disk hangs; `chubby_ready` is 0 in those cases.",
	      s->healthy);
	gauge(b, "ready", "1 while [`/readyz`](probes.md) returns 200.",
	      s->healthy && s->why_unready == NULL);
	gauge(b, "is_master", "1 on the master.", s->master == s->replica);
	gauge(b, "known_master",
	      "ID of the master according to this replica. If it is 0 on all "
	      "replicas, the cell is unavailable.",
	      s->master);
	gauge(b, "epoch",
	      "The current epoch, which increases with each new master, like a term in Raft.",
	      s->epoch);
	gauge(b, "restore_wait_seconds",
	      "Time until a [restored cell](backup.md#the-wait-after-a-restore) grants locks, "
	      "or 0.",
	      (uint64_t)(s->restore_wait_ms + 999) / 1000);
	gauge(b, "failures_tolerated",
	      "How many more replicas can fail without loss of quorum. The master's "
	      "value is the most accurate.",
	      s->tolerates);
	name = begin_gauge(b, "commit_stalled",
			   "1 while this replica observes that the cell is [not "
			   "committing](alerts.md#chubbynotcommitting). The `cause` label is the "
			   "likely cause, or `none`. The `suspect` label is the replica to "
			   "examine, or 0.");
	add(b, "chubby_%s{cause=\"%s\",suspect=\"%u\"} %d\n", name,
	    s->stall.cause != NULL ? s->stall.cause : "none", s->stall.suspect,
	    s->stall.cause != NULL);
	name = begin_gauge(b, "commit_stall_seconds", "Duration of the current stall, or 0.");
	add(b, "chubby_%s %.3f\n", name, seconds(s->stall.lasted_ns));
}

enum peer_value { PEER_UP, PEER_VOTING, PEER_LAG, PEER_SILENCE, PEER_ROUND_TRIP };

/* Adds a line for each other replica, with its number as the label. */
static void peer_gauge(struct buffer *b, const char *name, const char *help,
		       const struct web_snapshot *s, enum peer_value which)
{
	add_head(b, name, "gauge", help);
	for (uint32_t i = 0; i < s->member_count; i++) {
		const struct web_member *m = &s->members[i];
		const double values[] = {
			[PEER_UP] = m->takes_part,
			[PEER_VOTING] = m->voting,
			[PEER_LAG] = (double)m->lag_slots,
			[PEER_SILENCE] = m->silent_ns < 0 ? -1 : seconds(m->silent_ns),
			[PEER_ROUND_TRIP] = seconds(m->round_trip_ns),
		};

		if (m->replica != s->replica)
			add(b, "chubby_%s{peer=\"%u\"} %.15g\n", name, m->replica, values[which]);
	}
}

/* Manual: Other replicas. */
static void add_peers(const struct web_snapshot *s, struct buffer *b)
{
	peer_gauge(b, "peer_up", "1 while the peer participates in the cell.", s, PEER_UP);
	peer_gauge(b, "peer_voting",
		   "1 if the peer votes. A new replica starts voting once it has caught up.", s,
		   PEER_VOTING);
	peer_gauge(b, "peer_lag_slots",
		   "The peer's replication lag in log entries, as of half a second ago. "
		   "A few hundred is normal under load.",
		   s, PEER_LAG);
	peer_gauge(b, "peer_silent_seconds",
		   "Time since the last message from the peer, or -1 if there has been none.", s,
		   PEER_SILENCE);
	peer_gauge(b, "peer_round_trip_seconds",
		   "Minimum round-trip time over the last three seconds, or 0 if unknown.", s,
		   PEER_ROUND_TRIP);
}

/* Manual: Locks and clients. */
static void add_locks(const struct web_snapshot *s, struct buffer *b)
{
	gauge(b, "locks_held", "Locks currently held.", s->locks_held);
	gauge(b, "lock_waiters", "Clients waiting for a lock.", s->lock_waiters);
	histogram(b, "lock_wait_seconds",
		  "Histogram of wait times for acquisitions that had to queue (master only).",
		  &s->times.lock_wait);
	gauge(b, "claims",
	      "[Claims](claims.md) that hold or wait for a lock. They do not count as sessions.",
	      s->claims);
	gauge(b, "sessions", "Open sessions.", s->sessions);
	gauge(b, "nodes", "Files, directories and ZooKeeper nodes (znodes).", s->nodes);
	gauge(b, "znodes", "[ZooKeeper](zookeeper.md) nodes.", s->znodes);
	gauge(b, "guests", "ZooKeeper client sessions.", s->guests);
	counter(b, "requests_total", "Client requests.", s->requests);
}

/* Manual: Latency and clocks. */
static void add_latencies(const struct web_snapshot *s, struct buffer *b)
{
	const char *name;

	histogram(b, "commit_seconds",
		  "Histogram of commit latency, from proposing a log entry to applying "
		  "it (master only).",
		  &s->times.commit);
	histogram(b, "log_sync_seconds",
		  "Histogram of the time to make a log write durable on this replica's disk.",
		  &s->times.log_sync);
	histogram(b, "loop_turn_seconds",
		  "Histogram of event loop iteration times. A long iteration delays all responses.",
		  &s->times.turn);
	name = begin_gauge(b, "wall_clock_seconds", "This machine's wall clock, as Unix time.");
	add(b, "chubby_%s %.3f\n", name, (double)clock_wall_unix_ms() / 1000);
}

/* Manual: The replicated log. */
static void add_log(const struct web_snapshot *s, struct buffer *b)
{
	gauge(b, "revision", "Revision number of the last applied command.", s->revision);
	gauge(b, "chosen_slot", "Log position up to which entries have been committed.",
	      s->chosen_slot);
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

static void add_ports(struct buffer *b, const char *name, int64_t clients, int64_t peers)
{
	add(b, "chubby_%s{port=\"clients\"} %lld\n", name, (long long)clients);
	add(b, "chubby_%s{port=\"peers\"} %lld\n", name, (long long)peers);
}

/* Manual: Disk, files, certificates. */
static void add_storage(const struct web_snapshot *s, struct buffer *b)
{
	const struct web_certificate *clients = &s->certificates[TLS_CLIENTS];
	const struct web_certificate *peers = &s->certificates[TLS_PEERS];
	const char *name;

	gauge(b, "usage_bytes", "Size of the cell's state, as it counts toward the capacity.",
	      s->usage_bytes);
	gauge(b, "capacity_bytes",
	      "The cell's [capacity](sizing.md#capacity), or 0 if no limit applies yet.",
	      s->capacity_bytes);
	gauge(b, "backup_last_success_timestamp_seconds",
	      "Unix time of the last successful [scheduled "
	      "backup](backup.md#scheduled-backups), or 0 if there is none.",
	      (uint64_t)s->backup_unix_ms / 1000);
	gauge(b, "backup_last_size_bytes", "Size of the last successful scheduled backup.",
	      s->backup_bytes);
	if (!s->encrypted)
		return;
	name = begin_gauge(b, "certificate_expires_seconds",
			   "Time until the certificate, or a CA in its chain, expires. The `port` "
			   "label is `clients` or `peers`. Exported only with TLS, like the next "
			   "three.");
	add_ports(b, name, clients->expiry.left_s, peers->expiry.left_s);
	name = begin_gauge(b, "certificate_warning_seconds",
			   "The remaining time below which that expiry is urgent: seven days, or a "
			   "twelfth of the certificate's lifetime if that is less.");
	add_ports(b, name, clients->expiry.warning_s, peers->expiry.warning_s);
	name = begin_gauge(b, "certificate_unusable",
			   "1 if the port's certificate files would [fail on a new "
			   "connection](security.md#check-a-renewal) or after a restart.");
	add_ports(b, name, clients->is_unusable, peers->is_unusable);
	counter(b, "web_certificates_rejected_total",
		"Connections that the web port has closed because it rejected their certificate.",
		s->certificates_rejected);
}

/* These values are read on the web's thread, so a file system that hangs does not block the
 * replica. */
static void add_machine(const struct web_snapshot *s, struct buffer *b)
{
	struct statvfs disk;
	struct rlimit files;

	if (s->directory != NULL && statvfs(s->directory, &disk) == 0) {
		gauge(b, "disk_free_bytes", "Free space on the data directory's file system.",
		      (uint64_t)disk.f_bavail * disk.f_frsize);
		gauge(b, "disk_size_bytes", "Total size of the data directory's file system.",
		      (uint64_t)disk.f_blocks * disk.f_frsize);
	}
	if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
		gauge(b, "open_files", "Open file descriptors.", count_open_files());
		gauge(b, "open_files_limit", "Maximum number of open file descriptors.",
		      files.rlim_cur);
	}
}

void page_metrics(const struct web_snapshot *s, struct buffer *b)
{
	add_health(s, b);
	add_peers(s, b);
	add_locks(s, b);
	add_latencies(s, b);
	add_log(s, b);
	add_storage(s, b);
	add_machine(s, b);
	add_rows(b, "", s->metrics.rows, s->metrics.count);
}

void page_gateway_metrics(const struct web_gateway *g, struct buffer *b)
{
	struct rlimit files;

	gauge(b, "gateway_ready",
	      "1 while the gateway is serving and its own session with the cell has a valid lease.",
	      g->trouble[0] == '\0');
	add_rows(b, "gateway_", g->metrics, g->metric_count);
	for (uint32_t i = 0; i < g->histogram_count; i++) {
		const struct web_histogram *h = &g->histograms[i];
		char name[64];

		snprintf(name, sizeof(name), "gateway_%s", h->name);
		if (i == 0 || strcmp(h->name, g->histograms[i - 1].name) != 0)
			add_head(b, name, "histogram", h->help);
		add_histogram_lines(b, name, h->labels, &h->values);
	}
	add_head(b, "gateway_request_seconds", "summary", "Request latency.");
	add(b,
	    "chubby_gateway_request_seconds_sum %.6f\nchubby_gateway_request_seconds_count %llu\n",
	    seconds((int64_t)g->requests_ns), (unsigned long long)g->requests);
	if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
		gauge(b, "gateway_open_files", "Open file descriptors.", count_open_files());
		gauge(b, "gateway_open_files_limit", "Maximum number of open file descriptors.",
		      files.rlim_cur);
	}
}
