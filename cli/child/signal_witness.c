#include "parts.h"

#include <dlfcn.h>
#include <errno.h>
#include <poll.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"

/* Longest wait for an answer: a witness that takes longer was stopped, or has no processor. */
#define ANSWER_WITHIN_MS 1000

#ifdef CHUBBY_STATIC
#define IS_STATIC true
#else
#define IS_STATIC false
#endif

/* ---- the wrapper's side --------------------------------------------------------------------- */

/* Returns the path of the dynamic linker that loaded this program; NULL if none did. */
static const char *linker_path(void)
{
	const void *base = (const void *)getauxval(AT_BASE);
	Dl_info info;

	return base != NULL && dladdr(base, &info) != 0 ? info.dli_fname : NULL;
}

const char *program_path(char *text, size_t size_bytes)
{
	const char *started_as = (const char *)getauxval(AT_EXECFN);

	snprintf(text, size_bytes, "/proc/%ld/exe", (long)getpid());
	return access(text, X_OK) == 0 || started_as == NULL ? text : started_as;
}

/* Without a linker this program is started itself. */
static int spawn(const char *linker, int line, char *const command[], pid_t *ret_pid)
{
	static char name[] = WITNESS_SHOWN, verb[] = WITNESS_NAME;
	size_t words = 0;
	char path[64], **argv, **next;
	const char *program = program_path(path, sizeof(path));
	posix_spawn_file_actions_t files;
	posix_spawnattr_t attributes;
	sigset_t all;
	int e;

	while (command[words] != NULL)
		words++;
	next = argv = mem_zalloc((words + 4) * sizeof(*argv));
	*next++ = name;
	if (linker != NULL)
		*next++ = (char *)(uintptr_t)program;
	*next++ = verb;
	memcpy(next, command, words * sizeof(*argv));
	sigfillset(&all);
	posix_spawnattr_init(&attributes);
	posix_spawnattr_setsigmask(&attributes, &all);
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
	posix_spawn_file_actions_init(&files);
	/* Close everything else: a reader of the wrapper's output must
	 * see its end when the command ends. */
	posix_spawn_file_actions_adddup2(&files, line, STDIN_FILENO);
#ifdef __GLIBC__
	posix_spawn_file_actions_addclosefrom_np(&files, STDIN_FILENO + 1);
#endif
	e = posix_spawn(ret_pid, linker != NULL ? linker : program, &files, &attributes, argv,
			environ);
	posix_spawn_file_actions_destroy(&files);
	posix_spawnattr_destroy(&attributes);
	free(argv);
	return e;
}

void signal_witness_start(struct signal_witness *w, char *const command[])
{
	const char *linker = IS_STATIC ? NULL : linker_path();
	int lines[2];

	*w = (struct signal_witness){.pid = 0};
	if ((linker == NULL && !IS_STATIC) ||
	    socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, lines) != 0)
		return;
	if (spawn(linker, lines[1], command, &w->pid) == 0) {
		w->line = lines[0];
	} else {
		w->pid = 0;
		close(lines[0]);
	}
	close(lines[1]);
}

bool signal_witness_ask(struct signal_witness *w, struct signals_seen *ret_seen)
{
	struct pollfd p = {.fd = w->line, .events = POLLIN};
	struct signals_seen seen;

	if (w->pid == 0)
		return false;
	/* A witness may be stopped for long. It gets no new question before its late answer is
	 * here, because the wrapper must also watch its lock. */
	if (w->late && recv(w->line, &seen, sizeof(seen), MSG_DONTWAIT) <= 0)
		return false;
	w->late = send(w->line, "?", 1, MSG_NOSIGNAL) != 1 || poll(&p, 1, ANSWER_WITHIN_MS) != 1 ||
		  recv(w->line, &seen, sizeof(seen), MSG_DONTWAIT) != (ssize_t)sizeof(seen);
	if (!w->late)
		*ret_seen = seen;
	return !w->late;
}

void signal_witness_end(struct signal_witness *w)
{
	if (w->pid == 0)
		return;
	/* The line is closed last. A witness that saw its end would begin to exit, and with a
	 * sanitizer that starts a process, which the kill would leave to us. */
	kill(w->pid, SIGKILL);
	while (waitpid(w->pid, NULL, 0) < 0 && errno == EINTR)
		continue;
	close(w->line);
	w->pid = 0;
}

/* ---- the witness ---------------------------------------------------------------------------- */

/* Tells the wrapper when each signal came. Returns false if the wrapper is gone. The answer holds
 * moments, because ages would grow while the answer is late. */
static bool answer(const struct signals_seen *seen)
{
	char asked;

	return recv(STDIN_FILENO, &asked, 1, 0) == 1 &&
	       send(STDIN_FILENO, seen, sizeof(*seen), MSG_NOSIGNAL) > 0;
}

int signal_witness_run(void)
{
	struct pollfd fds[2] = {{.fd = STDIN_FILENO, .events = POLLIN}, {.events = POLLIN}};
	struct signalfd_siginfo info;
	struct signals_seen seen = {0};
	sigset_t all;

	/* Needed if this process is stopped, and cannot see that the wrapper hung up. */
	(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
	(void)prctl(PR_SET_NAME, WITNESS_SHOWN);
	/* This hides /proc/PID/exe, by which the killall of BusyBox would find the witness. */
	if (IS_STATIC)
		(void)prctl(PR_SET_DUMPABLE, 0);
#ifndef __GLIBC__
	/* The posix_spawn() of musl could not do this. Linux before 5.9 lacks the last call. */
	close(STDOUT_FILENO);
	close(STDERR_FILENO);
	(void)syscall(SYS_close_range, STDIN_FILENO + 1, ~0U, 0);
#endif
	sigfillset(&all);
	fds[1].fd = signalfd(-1, &all, SFD_CLOEXEC | SFD_NONBLOCK);
	CHECK(fds[1].fd >= 0);
	do {
		(void)poll(fds, 2, -1);
		/* Signals that came before the question are in the answer. */
		while (read(fds[1].fd, &info, sizeof(info)) == (ssize_t)sizeof(info)) {
			if (info.ssi_signo < WITNESS_SIGNALS)
				seen.at_ns[info.ssi_signo] = clock_now_ns();
		}
	} while (fds[0].revents == 0 || answer(&seen));
	return 0;
}
