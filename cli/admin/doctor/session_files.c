/* chubby doctor: tries the steps that clients and `chubby reap` take in the session directory. */
#include "doctor.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/os/thread.h"
#include "support/session_file.h"

#define PROBE_TIMEOUT_S 10

const char doctor_session_files_advice[] =
	"set " SESSION_DIR_VARIABLE " to an existing, writable directory on a local file system, "
	"such as one in /run; until then, a crashed holder keeps its locks until its lease expires";

/* Checks that the kernel refuses a lease while the file has a writer, and grants one afterwards. */
static char *lease_probe(struct session_file *f)
{
	const int fd = open(f->path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	char *problem = NULL;

	if (fd < 0)
		problem = mem_format("cannot read a file: %s", strerror(errno));
	else if (fcntl(fd, F_SETLEASE, F_RDLCK) == 0)
		problem = mem_strdup("file leases ignore writers, so `chubby reap` is unsafe here");
	(void)fcntl(fd, F_SETLEASE, F_UNLCK);
	session_file_remove(f);
	if (problem == NULL && fcntl(fd, F_SETLEASE, F_RDLCK) != 0)
		problem = mem_format("cannot take a file lease: %s", strerror(errno));
	if (fd >= 0)
		close(fd);
	return problem;
}

static void *probe(void *directory)
{
	struct session_file f;
	const char *step;
	uint64_t number;
	char name[32];

	clock_random_bytes(&number, sizeof(number));
	snprintf(name, sizeof(name), "doctor-%016" PRIx64, number);
	step = session_file_create(directory, name, false, clock_now_ns() + SESSION_FILE_WAIT_NS,
				   &f);
	return step != NULL ? mem_format("cannot %s: %s", step, strerror(errno)) : lease_probe(&f);
}

char *doctor_session_files_problem(char *directory)
{
	const struct timespec until = {.tv_sec = time(NULL) + PROBE_TIMEOUT_S};
	pthread_t thread;
	void *problem;

	(void)signal(SIGIO, SIG_IGN); /* the kernel sends it when it breaks a lease */
	if (!thread_begin(probe, directory, &thread))
		return mem_strdup("cannot start a thread");
	if (pthread_timedjoin_np(thread, &problem, &until) == 0)
		return problem;
	pthread_detach(thread);
	return mem_strdup("the file system does not respond");
}
