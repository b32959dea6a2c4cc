/*
 * session_file: a file that stays open for writing while a session's process lives. `chubby reap`
 * reports the session as dead if the file is not empty and no process has it open for writing.
 *
 * Invariants
 *   F1  the library closes a file only after emptying it
 *   F2  a file gets its contents only if it was open before the session's first call, so every
 *       process that is forked under a lock inherits it
 *   F3  only a separate thread accesses the disk, and every wait for that thread is bounded
 *
 * A forked child keeps the files of its parent open, and never changes them.
 */
#ifndef CHUBBY_SESSION_FILE_H
#define CHUBBY_SESSION_FILE_H

#include <stdbool.h>
#include <sys/stat.h>

#include "base/time.h"

#define SESSION_DIR_VARIABLE "CHUBBY_SESSION_DIR"
/* Longest wait for the creation or the removal of a file. */
#define SESSION_FILE_WAIT_NS (2 * NS_PER_S)

/* ---- session_file.c: one file; these functions block on the disk ----------------------------- */

struct session_file {
	char *path; /* owned and absolute; NULL: there is no file */
	int fd;
	void *mapping;
	struct stat identity;
};

/* Creates the file, unless opening it takes until `until_ns`. An `is_inherited` file stays open
 * across exec. Returns NULL, or the step that failed, with the cause in errno. */
const char *session_file_create(const char *directory, const char *name, bool is_inherited,
				int64_t until_ns, struct session_file *ret_file);
/* Empties, removes and closes the file, if there is one. */
void session_file_remove(struct session_file *f);

/* ---- session_files.c: the successive files of a connection, handled in the background -------- */

enum session_files_mode {
	SESSION_FILES_PRIVATE,   /* closed on exec; the default */
	SESSION_FILES_INHERITED, /* programs that this process starts keep them open */
	SESSION_FILES_OFF,
};

struct session_files {
	char *directory; /* owned and constant; NULL: the connection has no files */
	uint64_t nonce;  /* random and constant; 0 if the connection has no files */
	void (*wake)(void *context);
	void *context;
	/* A mutex in session_files.c guards the rest. */
	struct queued_file *current;
	uint64_t ticket;  /* of the latest task */
	int64_t until_ns; /* the end of the wait for that task */
};

/* Sets the mode for the whole process. Call this before connecting. */
void session_files_set_mode(enum session_files_mode mode);
/* Reads the environment. Another thread calls `wake` after each attempt to create a file. */
void session_files_init(struct session_files *s, void (*wake)(void *context), void *context);
/* Frees the memory. The connection must not have a current file. */
void session_files_release(struct session_files *s);
/* Starts to remove the current file, and to create `name`. If that is NULL, no file is created,
 * and `wake` is not called any more. */
void session_files_replace(struct session_files *s, const char *name);
/* Returns the time until which to wait for that change; 0: it is complete. */
int64_t session_files_due_ns(const struct session_files *s);
/* Blocks until then. */
void session_files_await(const struct session_files *s);
/* Call this in the child of a fork(). */
void session_files_forked(void);

#endif
