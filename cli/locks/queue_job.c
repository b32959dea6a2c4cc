/* The steps that `queue take` and `queue work` share: a job's input, and the end of an attempt. */
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "locks.h"

int job_input_open(const struct chubby_job *job)
{
	const struct timespec never_read[2] = {{0}, {.tv_nsec = UTIME_OMIT}};
	const struct chubby_contents *c = chubby_job_contents(job);
	const int fd = memfd_create("contents", MFD_CLOEXEC);

	if (fd >= 0 && pwrite(fd, c->data, c->size_bytes, 0) == (ssize_t)c->size_bytes) {
		(void)futimens(fd, never_read);
		return fd;
	}
	say("%s: no memory for the command's standard input: %s",
	    chubby_path(chubby_job_handle(job)), strerror(errno));
	if (fd >= 0)
		close(fd);
	return -1;
}

bool job_input_was_read(int input)
{
	struct stat s;

	/* The offset does not move if the job is empty, or if the command opens /dev/stdin. */
	return lseek(input, 0, SEEK_CUR) != 0 || fstat(input, &s) != 0 || s.st_atime != 0;
}

void job_fail(struct chubby_job *job)
{
	bool is_dead = false;

	if (chubby_job_fail(job, &is_dead, NULL) == CHUBBY_OK && is_dead)
		say("%s: try %" PRIu64 " was the last one, so the job is now among the dead ones "
		    "(`chubby queue dead` lists them)",
		    chubby_path(chubby_job_handle(job)), chubby_job_tries(job));
}

void job_give_back(struct chubby_job *job, bool was_handled)
{
	struct chubby_error e;

	if ((was_handled ? chubby_job_return : chubby_job_return_unread)(job, &e) != CHUBBY_OK)
		say("the job was not completed, and its attempt may count: %s", e.message);
}
