/*
 * chubby reap: ends the sessions of dead processes without waiting for their leases to expire.
 *
 * A client keeps one file per session open for writing in $CHUBBY_SESSION_DIR. The main thread
 * finds the files that have lost their last writer, and reporter.h delivers the reports.
 *
 *   T1  No session is reported while its process, or a fork of it, can still run (proof.c).
 *   T2  A report does not shorten a lock-delay, unless the user has asked for that.
 *
 * After any failure, the session simply expires as it would without a reaper.
 */
#ifndef CHUBBY_CLI_REAP_H
#define CHUBBY_CLI_REAP_H

#include "child/child.h"
#include "reporter.h"

#define BOOT_ID_BYTES 36
#define PRIVATE_PREFIX "chubby-reap-" /* of the directories that wrappers create */

extern const struct command command_reap;

/* ---- proof.c: examines session files. The caller must ignore SIGIO meanwhile. --------------- */

struct reaper {
	struct reporter *reporter;       /* borrowed */
	char boot_id[BOOT_ID_BYTES + 1]; /* empty: unknown, so no file is examined */
	int locked_directory;            /* borrowed; -1 unless this process is a wrapper */
	unsigned depth;                  /* of the subdirectory that is being scanned */
	bool warned_of_owner, warned_of_error, warned_of_wrapper;
};

/* Returns false, after a message, if deaths cannot be proved on this system. */
bool reaper_init(struct reaper *r, struct reporter *reporter);
/* Reports the file's session if it is dead. Returns true if the file is still in use. */
bool reap_file(struct reaper *r, int directory, const char *name);
/* Does the same for all files of a directory. */
bool reap_files(struct reaper *r, int directory);
/* Reaps the private subdirectories of wrappers that were killed. */
void reap_abandoned(struct reaper *r, int directory);
/* Returns a descriptor, or -1 after a message. */
int session_directory_open(const char *path, bool create);

/* ---- follow.c and wrap.c: the long-running forms, which return the exit status -------------- */

int reap_follow(struct reaper *r, const struct cli *c, const char *path);
/* If `path` is NULL, the command gets a private directory. */
int reap_wrap(struct reaper *r, const struct cli *c, const char *path, int64_t kill_after_ms);

#endif
