/*
 * directory: makes the names in a directory durable. The contents of a new file may be on the disk
 * while its name is not. Then the file is lost when the power fails.
 */
#ifndef CHUBBY_BASE_DIRECTORY_H
#define CHUBBY_BASE_DIRECTORY_H

#include <stdbool.h>

/* Returns the path of the directory that contains this file; the caller frees it. */
char *directory_of(const char *file);

/* Syncs the directory itself, not the files in it. False: errno says why not. Some file systems,
 * on servers for instance, cannot do this; they are taken to need none. */
bool directory_sync(const char *path);
/* Does the same for the directory that contains this file. */
bool directory_sync_of(const char *file);

/* Do the same as rename(), in one step: the first fails if `to` exists, and the second exchanges
 * both names. They fail with EINVAL if the file system cannot do that. */
int rename_without_replacing(const char *from, const char *to);
int rename_exchanging(const char *from, const char *to);

#endif
