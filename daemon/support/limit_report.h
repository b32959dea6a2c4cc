/* Counts how often clients reach each limit in this process, and logs each limit at most once a
 * minute. Any thread may call these functions. */
#ifndef CHUBBY_SUPPORT_LIMIT_REPORT_H
#define CHUBBY_SUPPORT_LIMIT_REPORT_H

#include "support/limit_hits.h"

/* `max` is the limit's value, or 0 if that varies. `client` is a principal or an address,
 * or empty if the client is not known. */
void limit_report(enum limit_kind kind, int64_t max, const char *client);
/* Reports the hits, and clears them. */
void limit_report_hits(struct limit_hits *hits, int64_t now_ns);
/* Counts a hit without logging it. */
void limit_count(enum limit_kind kind);

uint64_t limit_total(enum limit_kind kind);
/* Returns the limit's name in the log and in the metric. */
const char *limit_label(enum limit_kind kind);

#endif
