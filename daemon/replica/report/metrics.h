/* metrics: the replica's metrics that the status page and the health checks do not need. */
#ifndef CHUBBY_REPLICA_METRICS_H
#define CHUBBY_REPLICA_METRICS_H

#include "web/web.h"

struct replica;

/* Appends the metrics to an empty list. */
void replica_metrics(const struct replica *r, const struct web_principals *principals,
		     struct web_metric_list *list);
/* Appends the same metrics for a replica that awaits cell initialization. Their values are 0. */
void replica_blank_metrics(struct web_metric_list *list);

#endif
