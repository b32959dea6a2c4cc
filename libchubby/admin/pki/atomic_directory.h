/*
 * Writes directories of small files that appear, and change, as a whole: they are written beside
 * their place under another name, and then renamed. Signals wait meanwhile, so that no key stays
 * behind in a temporary directory.
 */
#ifndef CHUBBY_PKI_ATOMIC_DIRECTORY_H
#define CHUBBY_PKI_ATOMIC_DIRECTORY_H

#include <signal.h>
#include <stdbool.h>
#include <sys/stat.h>

#include "base/bytes.h"
#include "base/error.h"

#define WHOLE_FILE_MAX_BYTES ((size_t)1 << 20)

struct atomic_directory {
	char *path;     /* owned; where it is to be */
	char *part;     /* owned; where it is until then; NULL: it is there */
	size_t parents; /* parent directories that are longer than this were made for it */
	sigset_t signals;
};

/* Errors come with a sentence that the caller frees. */

/* Begins a new directory, with its parents. There may be nothing at `path`, or an empty
 * directory. */
MUST_USE enum error atomic_directory_begin(struct atomic_directory *w, const char *path,
					   char **ret_trouble);
/* Begins a directory that replaces the one at `path`. */
MUST_USE enum error atomic_directory_begin_anew(struct atomic_directory *w, const char *path,
						char **ret_trouble);
/* Adds a directory. */
MUST_USE enum error atomic_directory_add_directory(struct atomic_directory *w, const char *name,
						   char **ret_trouble);
/* Adds a file. It gets the owner and the mode of `like`; NULL: those of this process, and
 * `mode`. */
MUST_USE enum error atomic_directory_add(struct atomic_directory *w, const char *name,
					 struct bytes data, mode_t mode, const struct stat *like,
					 char **ret_trouble);
/* Syncs the directory, and puts it at its place. */
MUST_USE enum error atomic_directory_finish(struct atomic_directory *w, char **ret_trouble);
/* Does the same after atomic_directory_begin_anew(). If the file system cannot exchange two
 * directories, or other programs have put files into the old one, each file is replaced by
 * itself, one right after the other. */
MUST_USE enum error atomic_directory_finish_anew(struct atomic_directory *w,
						 const char *const names[], size_t count,
						 char **ret_trouble);
/* Removes what is not finished. */
void atomic_directory_release(struct atomic_directory *w);

/* Reads a whole file; the caller wipes and frees it. NOT_FOUND, or another error. */
MUST_USE enum error atomic_directory_read(const char *directory, const char *name,
					  struct buffer *ret_data, struct stat *ret_stat,
					  char **ret_trouble);

#endif
