/* A file that appears only when it is whole: it is written beside its place under another name, and
 * renamed. If the program is interrupted, nothing is left behind. */
#ifndef CHUBBY_CLI_NEW_FILE_H
#define CHUBBY_CLI_NEW_FILE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"

struct atomic_file {
	const char *path; /* where the file is to be; the caller owns it */
	char *part;       /* owned; its name until then */
	int fd;
	bool replaces; /* a file that is at `path` */
};

/* Each of these says what is wrong and returns false.
 * One file at a time; only its owner may read it. */
bool atomic_file_begin(struct atomic_file *f, const char *path, bool replaces);
bool atomic_file_add(struct atomic_file *f, struct bytes data);
/* Empties the file, to begin anew. */
bool atomic_file_empty(struct atomic_file *f);
/* Syncs the file and puts it in its place. */
bool atomic_file_finish(struct atomic_file *f);
/* Removes a file that is not finished. */
void atomic_file_release(struct atomic_file *f);

/* Has another temporary file removed if a signal ends the program. The path must stay valid until
 * the next call; NULL: there is none. */
void remove_on_signal(const char *path);

#endif
