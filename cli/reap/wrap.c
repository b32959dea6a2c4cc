/*
 * chubby reap -- COMMAND: reaps before the command starts, and again when the command and all its
 * descendants have exited. Nothing is reaped in between, because a program that a dead holder
 * started may still be doing the holder's work.
 */
#include "reap.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <poll.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "support/session_file.h"

/* A command that only tries a lock should find it released by its predecessor. Reports that take
 * longer than this continue in the background. */
#define START_WAIT_NS (250 * NS_PER_MS)
#define RECHECK_MAX_MS 16

/* The directory for the command's session files. */
struct workplace {
	int fd;             /* -1: there is none */
	char *private_path; /* owned; NULL: the directory is the user's */
};

static bool private_create(struct workplace *w, const char *parent)
{
	char *absolute = parent != NULL ? realpath(parent, NULL) : NULL, *path;

	if (absolute == NULL)
		return false;
	path = mem_format("%s/" PRIVATE_PREFIX "XXXXXX", absolute);
	free(absolute);
	if (mkdtemp(path) == NULL) {
		free(path);
		return false;
	}
	*w = (struct workplace){session_directory_open(path, false), path};
	(void)flock(w->fd, LOCK_EX);
	CHECK(setenv(SESSION_DIR_VARIABLE, path, 1) == 0);
	return true;
}

/* The command may change its working directory. */
static void variable_make_absolute(const char *path)
{
	char *absolute = path[0] != '/' ? realpath(path, NULL) : NULL;

	if (absolute != NULL)
		CHECK(setenv(SESSION_DIR_VARIABLE, absolute, 1) == 0);
	free(absolute);
}

/*
 * Chooses the directory, and reaps what predecessors have left. Two wrappers must not share one
 * directory: either would report the other's dead holder while that holder's children still run.
 * The first wrapper therefore locks the directory, and the others use subdirectories.
 */
static struct workplace workplace_open(struct reaper *r, const char *path)
{
	const int given = path != NULL ? session_directory_open(path, true) : -1;
	struct workplace w = {.fd = -1};

	if (given >= 0 && (flock(given, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK)) {
		w.fd = given;
		variable_make_absolute(path);
	} else if (!private_create(&w, given >= 0 ? path : NULL) &&
		   !private_create(&w, secure_getenv("TMPDIR")) &&
		   !private_create(&w, "/dev/shm") && !private_create(&w, "/tmp")) {
		say("cannot create a directory for session files: %s; set " SESSION_DIR_VARIABLE
		    " to a writable directory",
		    strerror(errno));
		CHECK(unsetenv(SESSION_DIR_VARIABLE) == 0);
	}
	r->locked_directory = w.fd;
	if (w.fd >= 0)
		(void)reap_files(r, w.fd);
	if (given >= 0)
		reap_abandoned(r, given);
	if (given >= 0 && given != w.fd)
		close(given);
	return w;
}

static void directory_reap(struct reaper *r, int fd)
{
	/* A reader of /proc, such as ps, can keep a dead process's files open for a moment. */
	for (int pause_ms = 1; reap_files(r, fd) && pause_ms <= RECHECK_MAX_MS; pause_ms *= 2)
		(void)poll(NULL, 0, pause_ms);
	reap_abandoned(r, fd);
}

/* A start script may have removed the directory and created a new one at the same path. */
static void workplace_reap(const struct workplace *w, struct reaper *r)
{
	const char *path = secure_getenv(SESSION_DIR_VARIABLE);
	const int fd = path != NULL ? open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
	struct stat former, current;

	directory_reap(r, w->fd);
	if (fd < 0)
		return;
	if (fstat(w->fd, &former) == 0 && fstat(fd, &current) == 0 &&
	    (former.st_dev != current.st_dev || former.st_ino != current.st_ino))
		directory_reap(r, fd);
	close(fd);
}

static int entry_remove(const char *path, const struct stat *about, int type, struct FTW *place)
{
	(void)about;
	(void)type;
	(void)place;
	(void)remove(path);
	return 0;
}

static void workplace_close(struct workplace *w)
{
	if (w->private_path != NULL)
		(void)nftw(w->private_path, entry_remove, 4, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
	free(w->private_path);
	if (w->fd >= 0)
		close(w->fd);
}

static bool children_remain(void)
{
	while (waitpid(-1, NULL, WNOHANG) > 0)
		continue;
	return has_child();
}

/* Stops what the command left behind. If a process survives SIGKILL, as another user's does, a
 * signal can end the wait; the result is then false. */
static bool leftovers_stop(struct holding *h)
{
	const int64_t kill_after_ns = h->options->kill_after_ms * NS_PER_MS;
	const int64_t killed_ns = clock_now_ns() + kill_after_ns + NS_PER_S;

	if (h->command.pid == 0 || !children_remain())
		return true;
	stop_begin(&h->stop, &h->command, true, 0, kill_after_ns);
	for (;;) {
		const bool is_interrupted = signals_drain(&h->signals);

		if (!children_remain())
			return true;
		stop_continue(&h->stop, 0, true);
		if (h->stop.over || (is_interrupted && clock_now_ns() > killed_ns))
			return h->stop.over;
		holding_wait(h, h->stop.next_ns);
	}
}

int reap_wrap(struct reaper *r, const struct cli *c, const char *path, int64_t kill_after_ms)
{
	const struct holder_options options = {.kill_after_ms = kill_after_ms};
	void (*const on_io)(int) = signal(SIGIO, SIG_IGN);
	struct workplace w = workplace_open(r, path);
	struct holding h;
	int status;

	signal(SIGIO, on_io); /* the command inherits it */
	holder_prepare(&h, c, &options, c->arguments[0], c->arguments, true);
	h.only_wraps = true;
	(void)reporter_wait(r->reporter, START_WAIT_NS);
	status = hold_for_command(&h, c->arguments, -1);
	signal(SIGIO, SIG_IGN);
	if (leftovers_stop(&h) && w.fd >= 0)
		workplace_reap(&w, r);
	workplace_close(&w);
	(void)reporter_finish(r->reporter, &h.signals);
	return holder_end(&h, status);
}
