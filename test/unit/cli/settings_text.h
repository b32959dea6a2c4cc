/*
 * Settings of the command line tool, read from a file that holds this text.
 */
#ifndef CHUBBY_TEST_SETTINGS_TEXT_H
#define CHUBBY_TEST_SETTINGS_TEXT_H

#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/check.h"
#include "common/cli.h"

static inline bool settings_read_text(struct settings *s, const char *text)
{
	int fd = memfd_create("settings", MFD_CLOEXEC);
	ssize_t written = write(fd, text, strlen(text));
	char path[64];
	bool read;

	CHECK(fd >= 0 && written == (ssize_t)strlen(text));
	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	read = settings_read_file(s, path);
	close(fd);
	return read;
}

#endif
