/*
 * metrics: a list of metrics, which a replica or a gateway fills and /metrics shows.
 *
 * A metric is declared once, by a call that gives its name, its description and its value. No name
 * is ever removed or gets another meaning. A description may contain Markdown links to the manual,
 * of which /metrics shows only the text. deploy/monitoring/metric_tables writes the replica's
 * tables in docs/metrics.md from these calls.
 */
#ifndef CHUBBY_WEB_METRICS_H
#define CHUBBY_WEB_METRICS_H

#include "base/bytes.h"

#define WEB_LIST_ROWS_MAX 360
#define WEB_LABELS_BYTES 208

/* One line of /metrics. Lines of one name follow each other. */
struct web_metric {
	/* These are constants. The name lacks the prefix "chubby_" or "chubby_gateway_". */
	const char *name, *type, *help;
	char labels[WEB_LABELS_BYTES]; /* such as reason="limit"; may be empty */
	double value;
};

struct web_metric_list {
	uint32_t count;
	struct web_metric rows[WEB_LIST_ROWS_MAX];
};

/* These functions append a row, for which the list must have room, and return it. */
struct web_metric *web_gauge(struct web_metric_list *list, const char *name, const char *help,
			     double value);
struct web_metric *web_counter(struct web_metric_list *list, const char *name, const char *help,
			       double value);
/* Gives the row its only label. The value may be any bytes. If it is too long or is not text, its
 * end is replaced by "..." and a hash, so that different values remain different series. */
void web_metric_label(struct web_metric *m, const char *name, struct bytes value);

#endif
