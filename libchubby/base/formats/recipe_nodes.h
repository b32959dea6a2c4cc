/*
 * The names and contents of the nodes of recipes, and the rule that orders jobs.
 * docs/recipes/node-layouts.md specifies them. Clients write these nodes, and the master reads them
 * to decide what it can offer.
 *
 * The names are part of the data format. The replicated state machine uses them to decide which
 * files a prune keeps and what a full cell accepts, so replicas with different names would diverge.
 */
#ifndef CHUBBY_BASE_FORMATS_RECIPE_NODES_H
#define CHUBBY_BASE_FORMATS_RECIPE_NODES_H

#include "base/bytes.h"

/* ---- shards and barriers -------------------------------------------------------------------- */

#define SHARDS_NUMBER_FILE "shards"
#define SHARDS_GATE "gate"
#define SHARD_PREFIX "shard-"
#define BARRIER_OPENED_PREFIX "opened-"
#define BARRIER_LEFT_NAME "left"

/* ---- semaphores ----------------------------------------------------------------------------- */

#define SLOTS_MAX 256
#define SLOTS_NAME "slots"
#define SLOT_PREFIX "slot-"
#define SLOTS_CLOSED_PREFIX "0 then "

struct slot_count {
	uint32_t slots;
	bool is_closed; /* slots beyond the count may still be taken */
};

/* Parses the contents of the file SLOTS_NAME. */
bool slot_count_parse(struct bytes contents, struct slot_count *ret_count);
/* Returns the number in the name of a slot, or 0 for any other name. */
uint32_t slot_of_name(struct bytes name);

/* ---- queues --------------------------------------------------------------------------------- */

#define RETRIES_NAME "retries"
#define DEAD_NAME "dead"
#define TAKEN_NAME "taken"
#define QUEUE_CLOCK_NAME "clock"
#define BATCH_PREFIX "batch-"
#define JOB_PREFIX "job-"
#define TRIES_SUFFIX ".tries"
#define FAILED_SUFFIX ".failed-"
#define JOB_DIGITS 20
#define JOB_NAME_BYTES (sizeof(JOB_PREFIX) - 1 + JOB_DIGITS)
#define RETRIES_PAUSE_DEFAULT (-1)
#define RETRIES_PAUSE_MAX_MS (INT64_C(7) * 86400 * 1000)

struct job_id {
	uint64_t batch, number;
};

/* The retry policy of a queue. */
struct retries {
	uint32_t max_tries; /* 0: no limit */
	int64_t pause_ms;   /* or RETRIES_PAUSE_DEFAULT */
};

/* The retry state of a job, as read from the records beside it. */
struct tries {
	uint64_t count;   /* the attempts that have begun and were not returned */
	uint64_t returns; /* how often a worker has returned the job */
	bool has_file, has_failed;
	bool was_returned; /* the backoff after this failure has already been served */
	int64_t written_unix_ms, failed_unix_ms;
};

/* A job's position in its queue. Times are those of the cell's clock. */
struct job_schedule {
	/* A deferred job goes behind the jobs that were created before `due_ms`. All others keep
	 * the order of their numbers. */
	bool is_deferred;
	int64_t due_ms;
	int64_t pause_ms; /* if this is not 0, the job must not be taken before `due_ms` */
};

/* These return the number in the name of a batch or a job, or 0 for any other name. */
uint64_t batch_of_name(struct bytes name);
uint64_t job_of_name(struct bytes name);
/* Also accepts a name with a suffix, as the records of a job have. */
uint64_t job_of_record(struct bytes name);

/* Parses the contents of the file RETRIES_NAME. */
bool retries_parse(struct bytes contents, struct retries *ret_retries);
/* These two tell what follows after `count` attempts. */
bool retries_are_used_up(const struct retries *r, uint64_t count);
int64_t retries_pause_ms(const struct retries *r, uint64_t count);

/* Notes a node for which job_of_record() returns the job. Returns false if it is not a record. */
bool tries_note_record(struct tries *t, struct bytes name, size_t size_bytes,
		       int64_t modified_unix_ms);
/* Notes the contents of the file with TRIES_SUFFIX. The name of a failure has priority. */
void tries_note_contents(struct tries *t, struct bytes contents);

struct job_schedule job_schedule(uint64_t number, uint64_t instance, int64_t created_unix_ms,
				 const struct tries *t, const struct retries *r);
/* Returns how long the job's backoff still lasts. */
int64_t job_backoff_left_ms(const struct job_schedule *s, int64_t now_unix_ms);

#endif
