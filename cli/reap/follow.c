/*
 * chubby reap --follow: examines a file as soon as inotify reports that a writer has closed it.
 * A periodic scan covers lost events, removes litter, and notices a replaced directory.
 */
#include "reap.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/inotify.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"

#define SCAN_PAUSE_NS NS_PER_S
#define SCAN_PAUSE_FACTOR 100 /* so that scans of a large directory use at most 1% of a CPU */
#define RECHECKS_MAX 256      /* further files wait for the next scan */
#define NAME_MAX_BYTES 64

/* The kernel reports a close before it stops counting the writer, so a file that still seems to
 * have one is examined again, with exponential backoff. */
struct recheck {
	char name[NAME_MAX_BYTES];
	int64_t due_ns, pause_ns;
};

struct follower {
	struct reaper *reaper;
	const char *path;
	int directory, inotify, watch; /* each may be -1 */
	bool warned_of_polling;
	int64_t scan_ns;
	struct recheck rechecks[RECHECKS_MAX];
	size_t recheck_count;
};

/* systemd replaces a RuntimeDirectory when its service restarts, so the path is resolved anew. */
static void directory_reopen(struct follower *f)
{
	const int former = f->watch;

	if (f->directory >= 0)
		close(f->directory);
	f->directory = open(f->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (f->directory < 0)
		return;
	if (f->inotify < 0)
		f->inotify = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
	if (f->inotify >= 0)
		f->watch = inotify_add_watch(f->inotify, f->path, IN_CLOSE_WRITE | IN_EXCL_UNLINK);
	if (f->watch < 0 && !f->warned_of_polling) {
		f->warned_of_polling = true;
		say("cannot watch %s: %s; polling instead (check the fs.inotify limits)", f->path,
		    strerror(errno));
	}
	if (former >= 0 && former != f->watch)
		(void)inotify_rm_watch(f->inotify, former);
}

static int64_t cpu_time_ns(void)
{
	struct timespec used;

	clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
	return used.tv_sec * NS_PER_S + used.tv_nsec;
}

static void scan(struct follower *f)
{
	const int64_t began_ns = cpu_time_ns();
	int64_t pause_ns;

	directory_reopen(f);
	if (f->directory >= 0) {
		(void)reap_files(f->reaper, f->directory);
		reap_abandoned(f->reaper, f->directory);
	}
	pause_ns = (cpu_time_ns() - began_ns) * SCAN_PAUSE_FACTOR;
	f->scan_ns = clock_now_ns() + (pause_ns > SCAN_PAUSE_NS ? pause_ns : SCAN_PAUSE_NS);
}

static void file_closed(struct follower *f, const char *name)
{
	struct recheck *c;

	if (!reap_file(f->reaper, f->directory, name) || f->recheck_count == RECHECKS_MAX)
		return;
	c = &f->rechecks[f->recheck_count++];
	*c = (struct recheck){.due_ns = clock_now_ns() + NS_PER_MS, .pause_ns = NS_PER_MS};
	snprintf(c->name, sizeof(c->name), "%.*s", NAME_MAX_BYTES - 1, name);
}

static void events_read(struct follower *f)
{
	char events[16384];
	const ssize_t size = read(f->inotify, events, sizeof(events));
	struct inotify_event e;

	for (size_t at = 0; (ssize_t)at < size; at += sizeof(e) + e.len) {
		memcpy(&e, &events[at], sizeof(e));
		if ((e.mask & IN_Q_OVERFLOW) != 0)
			f->scan_ns = 0;
		else if (e.len > 0)
			file_closed(f, &events[at + sizeof(e)]);
	}
}

/* Returns when the next recheck is due. */
static int64_t rechecks_run(struct follower *f)
{
	const int64_t now_ns = clock_now_ns();
	int64_t next_ns = TIME_NEVER;
	size_t kept = 0;

	for (size_t i = 0; i < f->recheck_count; i++) {
		struct recheck c = f->rechecks[i];

		if (c.due_ns <= now_ns) {
			c.pause_ns *= 2;
			c.due_ns = now_ns + c.pause_ns;
			if (!reap_file(f->reaper, f->directory, c.name) ||
			    c.pause_ns > SCAN_PAUSE_NS)
				continue;
		}
		f->rechecks[kept++] = c;
		next_ns = time_earlier(next_ns, c.due_ns);
	}
	f->recheck_count = kept;
	return next_ns;
}

static void follow_step(struct follower *f, const struct signals *s)
{
	struct pollfd fds[] = {{.fd = f->inotify, .events = POLLIN},
			       {.fd = s->fd, .events = POLLIN}};
	const int64_t until_ns = time_earlier(rechecks_run(f), f->scan_ns);
	const int64_t step_ns = clock_step_ns(until_ns, clock_now_ns());
	const struct timespec step = {step_ns / NS_PER_S, step_ns % NS_PER_S};

	if (ppoll(fds, 2, &step, NULL) > 0 && fds[0].revents != 0)
		events_read(f);
	if (clock_now_ns() >= f->scan_ns)
		scan(f);
}

int reap_follow(struct reaper *r, const struct cli *c, const char *path)
{
	struct follower f = {.reaper = r, .path = path, .inotify = -1, .watch = -1};
	struct signals signals;

	f.directory = session_directory_open(path, true);
	if (f.directory < 0)
		return 1;
	signals_take(&signals, c->pipe_ignored);
	scan(&f);
	say("following %s until interrupted", path);
	while (!signals_drain(&signals))
		follow_step(&f, &signals);
	/* A sidecar is usually stopped right after the program that it serves. */
	scan(&f);
	(void)reporter_finish(r->reporter, &signals);
	return 0;
}
