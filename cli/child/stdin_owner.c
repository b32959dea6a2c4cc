#include "child.h"

#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

/* Bytes and calls by which we know a shell's `read x`. It takes one byte at a time from a pipe, so
 * as to leave the rest, and a line with a path has at least this many. Output of commands, and
 * files, are read in larger pieces. */
#define LINE_MIN_BYTES 8
#define BYTES_PER_READ_MAX 2

static bool shares_input(pid_t pid)
{
	struct stat own, its;
	char path[64];

	snprintf(path, sizeof(path), "/proc/%ld/fd/0", (long)pid);
	return fstat(STDIN_FILENO, &own) == 0 && stat(path, &its) == 0 &&
	       own.st_dev == its.st_dev && own.st_ino == its.st_ino;
}

/* Reads how much the process has read since it was made, and by how many calls. */
static bool reads_of(pid_t pid, uint64_t *ret_bytes, uint64_t *ret_calls)
{
	char path[64];
	bool known;
	FILE *f;

	/* Take the first thread: the sum of the process includes its children. */
	snprintf(path, sizeof(path), "/proc/%ld/task/%ld/io", (long)pid, (long)pid);
	f = fopen(path, "re");
	if (f == NULL)
		return false;
	known = fscanf(f, "rchar: %" SCNu64 " wchar: %*s syscr: %" SCNu64, ret_bytes, ret_calls) ==
		2;
	fclose(f);
	return known;
}

bool stdin_belongs_to_caller(void)
{
	uint64_t bytes = 0, calls = 0;
	struct process caller;
	pid_t pid = getppid();

	if (!processes_can_be_found() || !shares_input(pid))
		return false;
	/* Processes that share a file also share the position in it. */
	if (lseek(STDIN_FILENO, 0, SEEK_CUR) > 0)
		return true;
	/* A shell makes a process of its own for a loop behind a pipe. Any other process has also
	 * read programs and libraries. */
	return process_read(pid, &caller) && caller.only_forked && reads_of(pid, &bytes, &calls) &&
	       bytes >= LINE_MIN_BYTES && bytes < calls * BYTES_PER_READ_MAX;
}
