#include "gateway/figures.h"

#include <stdio.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/version.h"

static struct web_metric *add(struct web_gateway *w, const char *name, const char *type,
			      const char *help, double value)
{
	CHECK(w->metric_count < WEB_METRICS_MAX);
	w->metrics[w->metric_count] = (struct web_metric){name, type, help, "", value};
	return &w->metrics[w->metric_count++];
}

static void label(struct web_metric *m, const char *name, const char *word)
{
	snprintf(m->labels, sizeof(m->labels), "%s=\"%s\"", name, word);
}

static void add_single(struct web_gateway *w, const struct gateway_figures *g,
		       const struct sockets_figures *s)
{
	const struct zookeeper_figures *z = &g->layer;
	const struct {
		const char *name, *type, *help;
		uint64_t value;
	} rows[] = {
		{"connections", "gauge", "connections of clients", s->connections},
		{"connections_limit", "gauge", "so many there may be", s->connections_limit},
		{"watches", "gauge", "watches of all clients", z->watches},
		{"open_requests", "gauge", "requests without an answer", z->open_requests},
		{"buffered_bytes", "gauge", "requests and unsent answers", z->buffered_bytes},
		{"frames_received_total", "counter", "frames from clients", z->frames_received},
		{"frames_sent_total", "counter", "frames to clients", z->frames_sent},
		{"reads_total", "counter", "requests that read", z->reads},
		{"writes_total", "counter", "requests that change something", z->writes},
		{"pings_total", "counter", "pings of clients", z->pings},
		{"events_total", "counter", "events sent to clients", z->events},
		{"renewals_total", "counter", "calls that renew clients' sessions", z->renewals},
		{"feed_losses_total", "counter", "times that the gateway missed events",
		 z->feed_losses},
		{"sessions_lost_total", "counter", "times that the gateway lost its own session",
		 g->sessions_lost},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		add(w, rows[i].name, rows[i].type, rows[i].help, (double)rows[i].value);
}

static void add_reasons(struct web_gateway *w, const struct zookeeper_figures *z,
			const struct sockets_figures *s)
{
	static const char *const refusals[REFUSED_COUNT] = {
		[REFUSED_LIMIT] = "limit",
		[REFUSED_ADDRESS_LIMIT] = "address_limit",
		[REFUSED_FILES] = "files",
		[REFUSED_TLS] = "tls",
	};

	for (int end = ZOOKEEPER_END_NONE + 1; end < ZOOKEEPER_END_COUNT; end++)
		label(add(w, "disconnects_total", "counter", "connections that ended",
			  (double)z->ends[end]),
		      "reason", zookeeper_end_name((enum zookeeper_end)end));
	for (int i = 0; i < REFUSED_COUNT; i++)
		label(add(w, "refused_connections_total", "counter",
			  "connections that were refused", (double)s->refused[i]),
		      "reason", refusals[i]);
}

static void add_http_latencies(struct web_gateway *w, const struct http_figures *h)
{
	for (enum http_method m = HTTP_GET; m < HTTP_METHOD_COUNT; m++) {
		struct web_histogram *row;

		CHECK(w->histogram_count < WEB_HISTOGRAMS_MAX);
		row = &w->histograms[w->histogram_count++];
		row->name = "http_request_seconds";
		row->help = "latency of HTTP requests that did not wait for a busy lock";
		row->values = h->latencies[m];
		snprintf(row->labels, sizeof(row->labels), "method=\"%s\"", http_method_name(m));
	}
}

static void add_http(struct web_gateway *w, const struct http_figures *h)
{
	add(w, "http_connections", "gauge", "open HTTP connections", (double)h->connections);
	add(w, "http_connections_limit", "gauge", "maximum number of HTTP connections",
	    (double)h->connections_limit);
	add(w, "http_waiters", "gauge", "HTTP requests that wait for a lock", (double)h->waiters);
	add(w, "http_waiters_limit", "gauge", "maximum number of waiting HTTP requests",
	    (double)h->waiters_limit);
	add(w, "http_secrets_load_failed", "gauge",
	    "1 while the file of HTTP secrets is unreadable or invalid", h->secrets_have_failed);
	for (enum http_outcome o = HTTP_OUTCOME_OK; o < HTTP_OUTCOME_COUNT; o++)
		label(add(w, "http_responses_total", "counter", "HTTP responses",
			  (double)h->responses[o]),
		      "result", http_outcome_name(o));
	add_http_latencies(w, h);
}

void gateway_figures_publish(struct web *web, const struct gateway_figures *g,
			     const struct sockets_figures *sockets, const char *trouble)
{
	struct web_gateway w = {
		.requests = g->layer.answered,
		.requests_ns = g->layer.latency_sum_ns,
		/* The liveness check must fail if either thread hangs. */
		.published_ns = g->has_http ? g->http.published_ns : clock_now_ns(),
	};
	const struct tls_expiry *expiry = g->is_encrypted ? &g->certificate : NULL;

	if (trouble != NULL)
		snprintf(w.trouble, sizeof(w.trouble), "%.500s\n", trouble);
	label(add(&w, "info", "gauge", "what this is", 1), "version", PROJECT_VERSION);
	if (sockets != NULL) {
		add_single(&w, g, sockets);
		add_reasons(&w, &g->layer, sockets);
	}
	if (g->has_http)
		add_http(&w, &g->http);
	if (g->http.is_encrypted && (expiry == NULL || g->http.certificate.left_s < expiry->left_s))
		expiry = &g->http.certificate;
	if (expiry != NULL) {
		add(&w, "certificate_expires_seconds", "gauge",
		    "time until the certificate expires", (double)expiry->left_s);
		add(&w, "certificate_warning_seconds", "gauge",
		    "remaining time below which that expiry is urgent", (double)expiry->warning_s);
	}
	web_publish_gateway(web, &w);
}
