/*
 * Tells which files a program may rename or replace. Root could replace a device as well, and then
 * all programs of the machine would miss it.
 */
#ifndef CHUBBY_BASE_ORDINARY_H
#define CHUBBY_BASE_ORDINARY_H

#include <stdbool.h>

/* Whether the path names an ordinary file, or nothing. False for a device, a pipe, a directory,
 * and a link such as /dev/stdout, which leads to a file that another program has open. */
bool file_is_ordinary(const char *path);

#endif
