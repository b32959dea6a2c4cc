/*
 * replica: what the engine of one replica cannot do itself: its clock, disk, network and threads.
 *
 *   net event ──► engine ──► answers, frames ──► net
 *                  ▲  │ writes, jobs
 *     posted back  │  ▼
 *                 store, worker threads
 *
 * One thread owns everything here. Work that may block runs on other threads, which post the result
 * back: the store's two writer threads, one that reads the log for peers, and one for snapshots.
 */
#ifndef CHUBBY_REPLICA_H
#define CHUBBY_REPLICA_H

#include "config/config.h"

struct web;

enum replica_exit {
	REPLICA_STOPPED, /* by SIGTERM or SIGINT, gracefully */
	REPLICA_REFUSED, /* could not start; the reason is in the log */
	REPLICA_RESTART, /* restart the process: to install a snapshot, or to listen */
	/* No lease can be measured here; the reason is in the log.
	 * Threads are left, so end by _exit(). */
	REPLICA_CLOCK_FAILED,
	REPLICA_STATE_GIVEN_UP, /* restart the process: it makes or gets another state */
	REPLICA_STORAGE_FAILED, /* restart the process: the disk is to be read and verified */
};

/* Runs until it is stopped; on SIGHUP it reads its settings again. The caller must have blocked
 * SIGTERM, SIGINT and SIGHUP in all threads, and must ignore SIGPIPE. The replica closes
 * `startup_web`, which may be NULL, when it opens its own pages. */
enum replica_exit replica_run(struct config *config, struct web *startup_web);

#endif
