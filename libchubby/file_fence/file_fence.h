/*
 * file_fence: the fence of a file, for chubby_file_read(), chubby_file_write() and `chubby fence`.
 * docs/fences.md has the format. Python's _fenced_file.py takes the same steps.
 *
 *   fence.c  locks FILE.fence, and compares and records the token and the lock's name
 *   part.c   the temporary file that replaces FILE
 *   calls.c  the functions of chubby_hold.h
 *
 * FILE.fence keeps the largest token, always as 20 digits at the same place, so that a crash does
 * not leave half of one. Its flock() makes one step of comparing the token and opening or replacing
 * FILE. The token is on the disk before FILE changes. The name of the lock is in a file of its own,
 * because earlier programs refuse a FILE.fence that has anything but a token.
 *
 * A network file system takes flock() away from a machine that is cut off, and still executes the
 * rename that this machine sends later. There, a writer puts its token into the name of its
 * temporary file before it locks the fence, and a successor removes that file before it records its
 * own token. The late rename then fails.
 *
 * Nothing here prints, or changes the umask. After a failure, `trouble` has the message.
 */
#ifndef CHUBBY_FILE_FENCE_H
#define CHUBBY_FILE_FENCE_H

#include <sys/stat.h>

#include "base/bytes.h"
#include "base/error.h"
#include "wire/path.h"

/* FILE with this suffix has the fence name of the lock that guards FILE. */
#define FENCE_NAME_SUFFIX ".fence-name"
#define FENCE_NAME_MAX_BYTES (sizeof("/ls/") + PATH_CELL_MAX_BYTES + PATH_INNER_MAX_BYTES)
#define FENCE_TOKEN_DIGITS 20

struct fence_hold {
	const char *name; /* NULL: the lock is not known */
	uint64_t token;
};

struct file_fence {
	const char *path; /* of FILE; borrowed */
	char *directory;  /* owned */
	char *fence_path; /* owned */
	char *name_path;  /* owned */
	char *trouble;    /* owned */
	bool is_network;

	int fd;                               /* of FILE.fence; -1 unless it is locked */
	uint64_t seen;                        /* the largest token; 0: the fence is new */
	char guard[FENCE_NAME_MAX_BYTES + 1]; /* the name of the lock; empty: none is stored */
};

/* ---- fence.c -------------------------------------------------------------------------------- */

bool fence_name_is_valid(const char *name);
/* Compares two valid names. Without a cell nobody knows which one "local" is, so it matches each.
 */
bool fence_names_match(const char *a, const char *b);

/* Checks the path. Release `f` in either case; that also unlocks the fence. */
MUST_USE enum error file_fence_init(struct file_fence *f, const char *path);
void file_fence_release(struct file_fence *f);
/* Locks the fence, and reads `seen` and `guard`. -1 waits without a limit. BUSY and
 * DEADLINE_EXCEEDED: another process is inside the fence. */
MUST_USE enum error file_fence_lock(struct file_fence *f, int64_t wait_ms);
/* Refuses the token, or makes it the largest one. The fence must be locked. LOCK_LOST: the token is
 * stale. INVALID_ARGUMENT: another lock guards the file. */
MUST_USE enum error file_fence_raise(struct file_fence *f, struct fence_hold hold);
/* Makes the token durable, as a reader must: an earlier process may have written the same token,
 * and ended before it was on the disk. */
MUST_USE enum error file_fence_sync(struct file_fence *f);
/* Does the same, opens FILE for reading, and unlocks the fence. Writers replace the file, so a slow
 * reader need not keep them out. NOT_FOUND: FILE does not exist. */
MUST_USE enum error file_fence_open(struct file_fence *f, int *ret_fd);
void file_fence_unlock(struct file_fence *f);

__attribute__((format(printf, 3, 4))) enum error file_fence_fail(struct file_fence *f, enum error e,
								 const char *format, ...);
/* Reports errno as "PATH: cannot WHAT: REASON". The result is never NOT_FOUND. */
enum error file_fence_fail_errno(struct file_fence *f, const char *path, const char *what);

/* ---- part.c --------------------------------------------------------------------------------- */

struct fence_part {
	struct file_fence *fence; /* borrowed */
	char *plain, *labelled;   /* owned; the names without and with the token */
	const char *path;         /* the one that exists, or NULL; valid until the release */
	int fd;
	bool has_old;
	struct stat old; /* of FILE */
};

/* Creates the temporary file. Release `p` in either case; that removes an uncommitted file. */
MUST_USE enum error fence_part_init(struct fence_part *p, struct file_fence *f);
void fence_part_release(struct fence_part *p);
MUST_USE enum error fence_part_add(struct fence_part *p, struct bytes data);
/* Brings the contents to the disk, before anybody has to wait for this process. */
MUST_USE enum error fence_part_close(struct fence_part *p);
/* Puts the token into the name, on a network file system. The fence must not be locked yet. */
MUST_USE enum error fence_part_label(struct fence_part *p, uint64_t token);
/* Replaces FILE, after file_fence_raise(). LOCK_LOST: a successor has removed the file. */
MUST_USE enum error fence_part_commit(struct fence_part *p);
/* Removes the labelled files of smaller tokens, as far as this process may. */
void fence_parts_remove_older(const struct file_fence *f, uint64_t token);

#endif
