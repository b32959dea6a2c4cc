/*
 * audit: who did what, as lines of JSON in a file, written by a thread of its own.
 *
 * Callers never wait for the disk: lines gather in memory. Beyond AUDIT_QUEUE_MAX_BYTES they are
 * dropped and counted, and the file says how many are missing. A full file becomes FILE.1, that one
 * FILE.2, and so on. If somebody moves the file away, a new one is made.
 */
#ifndef CHUBBY_REPLICA_AUDIT_H
#define CHUBBY_REPLICA_AUDIT_H

#include "base/bytes.h"
#include "base/error.h"
#include "base/ids.h"
#include "master/master.h"

#define AUDIT_FILE_MAX_BYTES ((size_t)64 << 20)
#define AUDIT_QUEUE_MAX_BYTES ((size_t)8 << 20)

struct audit_config {
	const char *path; /* copied */
	uint32_t keep;    /* how many older files stay */
	struct replica_id replica;
	size_t file_max_bytes;  /* 0: AUDIT_FILE_MAX_BYTES */
	size_t queue_max_bytes; /* 0: AUDIT_QUEUE_MAX_BYTES */
};

struct audit;

/* Starts the thread, which opens the file. If the file cannot be written, the log says so, and the
 * thread tries again with later lines. */
struct audit *audit_open(const struct audit_config *config);
/* Changes the file, and how many older ones stay. */
void audit_reconfigure(struct audit *a, const char *path, uint32_t keep);
/* Writes what is left, and stops the thread. NULL is allowed. */
void audit_close(struct audit *a);

void audit_add(struct audit *a, const struct master_audit_record *deed, int64_t wall_unix_ms);

struct audit_counters {
	uint64_t lines;   /* accepted and not dropped */
	uint64_t dropped; /* there was no room, or they could not be written */
};
struct audit_counters audit_counters(struct audit *a);

/* Formats one line, with its newline. Pure. False: it is larger than the buffer's maximum. */
MUST_USE bool audit_line(const struct master_audit_record *deed, struct replica_id replica,
			 int64_t wall_unix_ms, struct buffer *ret_line);

#endif
