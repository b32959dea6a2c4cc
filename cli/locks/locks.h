/* The commands that wait for a lock or a change, and may run another program then. child/
 * supervises that program. */
#ifndef CHUBBY_CLI_LOCKS_H
#define CHUBBY_CLI_LOCKS_H

#include "child/child.h"

extern const struct command command_lock, command_watch, command_wait, command_elect,
	command_leader, command_queue, command_semaphore, command_barrier, command_shards,
	command_key_name;

/* ---- once.c: one run for all machines ------------------------------------------------------- */

struct once {
	int64_t period_ms;
	int64_t asked_unix_ms;     /* the moment of this start by the master's clock */
	int64_t asked_ns;          /* the same by the clock of this process */
	uint64_t first_generation; /* of the node's contents, when they were first read */
};

/* Notes the moment of this start. Call it before signals are blocked. Returns 0, or an exit code
 * after a message. */
int once_begin(const struct cli *c, struct once *o);
/* Reads the node, at most until `until_ns`, and tells whether the command is to run. If not, it
 * releases the lock if that is held, and *ret_status is the exit status. */
bool once_is_due(struct holding *h, struct once *o, int64_t until_ns, int *ret_status);
/* Runs the command under the lock, and notes a success. Returns the exit status. */
int once_run(struct holding *h, const struct once *o, char *const command[]);

/* ---- queue.c has the command, and queue_manage.c what operators do -------------------------- */

struct queue_options {
	uint64_t max_tries; /* UINT64_MAX: not given */
	bool has_pause, all_dead;
	int64_t pause_ms;
};

/* They return the exit status. The arguments are those of the command, with the verb first. */
typedef int queue_work(const struct cli *c, const struct queue_options *o,
		       struct chubby_queue *queue);
queue_work queue_list, queue_list_dead, queue_retry, queue_remove, queue_configure;
/* Reads a job's number, name or path. Returns false after a message. */
bool job_number_parse(const char *text, uint64_t *ret_number);

/* ---- queue_job.c: what `queue take` and `queue work` share ---------------------------------- */

/* A service manager signals one process after the other. If a signal has ended a command, its
 * worker waits so long for the same request before it counts the attempt as failed. */
#define JOB_SIGNAL_SPREAD_MS 250
/* How long an exiting worker waits for the cell to record an outcome. It covers a failover. */
#define JOB_RECORD_MS 15000

/* Returns a file with the job's contents, or -1 after a message. */
int job_input_open(const struct chubby_job *job);
/* A job that was never read cannot be the reason why a shell or a loader exits with 126 or 127. */
bool job_input_was_read(int input);
/* Counts the attempt as failed. If the cell cannot be told, the next worker does that. */
void job_fail(struct chubby_job *job);
/* Restores the attempt. It waits for the cell until the session ends or the job is cancelled. */
void job_give_back(struct chubby_job *job, bool was_handled);

/* ---- queue_work.c --------------------------------------------------------------------------- */

#define WORK_JOBS_MAX 256

struct work_options {
	uint64_t jobs;
	int64_t drain_ms, max_backoff_ms;
};

/* Returns the exit status. */
int queue_worker_run(const struct cli *c, const struct holder_options *holder,
		     const struct work_options *o);

/* ---- watch.c finds the changes, and watch_show.c shows them --------------------------------- */

enum change_kind {
	CHANGE_PRESENT, /* no change: the node is there at the start, or after changes were lost */
	CHANGE_CREATED,
	CHANGE_WRITTEN,
	CHANGE_DELETED,
	CHANGE_LOST, /* the cell does not know all changes up to this revision */
};

/* A change that is still to be shown. */
struct change {
	char *path; /* owned */
	enum change_kind kind;
	uint64_t revision;
	uint64_t missed; /* earlier changes of this node for which it stands too */
	struct change *prev, *next;
};

/* Prints the change, or runs the command for it if that is not empty. `file` is NULL if there are
 * no contents. Returns 0 if the watch is to go on, or else the exit status. */
int change_show(struct holding *h, char *const command[], const struct change *c,
		const struct chubby_contents *file, uint64_t generation);

/* ---- watch_burst.c -------------------------------------------------------------------------- */

/* The changes for which the command has not run yet. */
struct burst {
	int64_t quiet_ms; /* the pause that ends a burst */
	uint64_t count;
	int64_t first_ns, last_ns;
	struct change last;
	struct chubby_contents file; /* owned; of the last change; data NULL: it has none */
};

void burst_add(struct burst *b, const struct change *c, const struct chubby_contents *file);
/* Returns when the burst ends unless another change comes; TIME_NEVER: there is none. */
int64_t burst_quiet_at_ns(const struct burst *b);
/* Tells whether the burst has lasted so long that it must end without a pause. */
bool burst_is_overdue(const struct burst *b);
/* Runs the command, and ends the burst. Returns what change_show() does. */
int burst_run(struct burst *b, struct holding *h, char *const command[]);
void burst_release(struct burst *b);

#endif
