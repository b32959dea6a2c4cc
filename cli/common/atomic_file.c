#include "atomic_file.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/os/directory.h"
#include "base/os/fatal_signal.h"
#include "base/os/ordinary.h"
#include "cli.h"

static const int ends[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT};

/* The signal handler reads this; it is written while those signals are blocked. */
static const char *unfinished;

static void on_signal(int number)
{
	if (unfinished != NULL)
		unlink(unfinished);
	fatal_signal_die(number);
}

static void remember(const char *part)
{
	sigset_t set, before;

	sigemptyset(&set);
	for (size_t i = 0; i < sizeof(ends) / sizeof(ends[0]); i++)
		sigaddset(&set, ends[i]);
	pthread_sigmask(SIG_BLOCK, &set, &before);
	unfinished = part;
	pthread_sigmask(SIG_SETMASK, &before, NULL);
}

/* Catches the signals that are not ignored. nohup, for example, ignores one. */
static void catch_signals(void)
{
	for (size_t i = 0; i < sizeof(ends) / sizeof(ends[0]); i++) {
		struct sigaction a = {.sa_handler = on_signal}, before;

		if (sigaction(ends[i], NULL, &before) == 0 && before.sa_handler != SIG_IGN)
			sigaction(ends[i], &a, NULL);
	}
}

void remove_on_signal(const char *path)
{
	remember(path);
	if (path != NULL)
		catch_signals();
}

static bool failed(const struct atomic_file *f, const char *what)
{
	say("%s: cannot %s: %s", f->path, what, strerror(errno));
	return false;
}

bool atomic_file_begin(struct atomic_file *f, const char *path, bool replaces)
{
	*f = (struct atomic_file){.path = path, .fd = -1, .replaces = replaces};
	if (!file_is_ordinary(path)) {
		say("%s is no ordinary file, and is not replaced: name another one", path);
		return false;
	}
	if (!replaces && access(path, F_OK) == 0) {
		say("%s is there already; --force replaces it", path);
		return false;
	}
	f->part = mem_format("%s.part-XXXXXX", path);
	f->fd = mkostemp(f->part, O_CLOEXEC); /* mode 0600 */
	if (f->fd < 0) {
		free(f->part);
		f->part = NULL;
		return failed(f, "write");
	}
	remove_on_signal(f->part);
	return true;
}

bool atomic_file_add(struct atomic_file *f, struct bytes data)
{
	while (data.size > 0) {
		ssize_t n = write(f->fd, data.data, data.size);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return failed(f, "write");
		data.data += n;
		data.size -= (size_t)n;
	}
	return true;
}

bool atomic_file_empty(struct atomic_file *f)
{
	if (ftruncate(f->fd, 0) != 0 || lseek(f->fd, 0, SEEK_SET) != 0)
		return failed(f, "write");
	return true;
}

static int take_place(const struct atomic_file *f)
{
	if (f->replaces)
		return rename(f->part, f->path);
	if (rename_without_replacing(f->part, f->path) == 0)
		return 0;
	/* This file system cannot do it in one call. */
	if (errno != EINVAL || access(f->path, F_OK) == 0)
		return -1;
	return rename(f->part, f->path);
}

bool atomic_file_finish(struct atomic_file *f)
{
	int synced = fsync(f->fd), closed = close(f->fd);

	f->fd = -1;
	if (synced != 0 || closed != 0)
		return failed(f, "write");
	if (take_place(f) != 0)
		return failed(f, "make the file");
	remember(NULL);
	free(f->part);
	f->part = NULL;
	return directory_sync_of(f->path) || failed(f, "sync its directory");
}

void atomic_file_release(struct atomic_file *f)
{
	if (f->fd >= 0)
		close(f->fd);
	if (f->part == NULL)
		return;
	unlink(f->part);
	remember(NULL);
	free(f->part);
	f->part = NULL;
}
