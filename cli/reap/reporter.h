/*
 * Delivers reports of dead sessions, and prints the results.
 *
 * A session file names only the id of its cell, so a report is offered to every configured cell
 * that may have this id. Each cell has its own queue and threads, so that an unreachable cell does
 * not delay the others. Nothing is contacted before the first report.
 */
#ifndef CHUBBY_CLI_REAP_REPORTER_H
#define CHUBBY_CLI_REAP_REPORTER_H

#include "child/parts.h"
#include "target.h"

struct reporter; /* opaque */

enum report_output {
	OUTPUT_COMPLETE, /* to standard output */
	OUTPUT_LOG,      /* likewise, but lines are dropped while the reader is stalled */
	OUTPUT_MESSAGES, /* a log on standard error, because a command owns standard output */
};

struct reporter *reporter_new(const struct cli *c, bool skip_lock_delay, enum report_output output);
/* Queues a report without waiting for the network. */
void reporter_add(struct reporter *r, const struct dead_session *dead);
/* Waits until every report has succeeded or failed. Returns false if `wait_ns` passes first. */
bool reporter_wait(struct reporter *r, int64_t wait_ns);
/* Waits likewise, until a new signal asks this process to end. `signals` may be NULL. Returns the
 * exit status of the first report that failed, or 0. */
int reporter_finish(struct reporter *r, const struct signals *signals);

#endif
