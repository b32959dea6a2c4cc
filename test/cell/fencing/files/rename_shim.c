/* Preloaded into a writer, this stops the process just before it renames a file to a name that
 * ends with "state". */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

__attribute__((visibility("default"))) int rename(const char *old, const char *new)
{
	const size_t size = strlen(new), suffix_size = strlen("state");

	if (size >= suffix_size && strcmp(new + size - suffix_size, "state") == 0)
		(void)raise(SIGSTOP);
	return renameat(AT_FDCWD, old, AT_FDCWD, new);
}
